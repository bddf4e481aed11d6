//! Decides when a relapse is notified: a failure during the flapping hold, after a recovery.
//!
//! - After "up for now", a relapse is due after a short delay, or once shorter failures total
//!   [`LASTING_RELAPSE`].
//! - Otherwise it is due after [`LASTING_RELAPSE`], unless a notification or an acknowledgment has
//!   followed its start.
//!
//! A notified relapse clears the acknowledgment. A recovery does not, because a crash loop recovers
//! every few minutes. Both "up for now" and a relapse are `flapping` transitions.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::time::Time;

use super::{
    Evidence, Incident, IncidentStatus, ScheduledKind, Scope, Transition, TransitionKind, VoteState,
};
use crate::heartbeat::HeartbeatStatus;

/// Longer than the five-minute backoff of a Kubernetes crash loop.
pub(crate) const LASTING_RELAPSE: Duration = Duration::from_mins(10);

/// The note of a relapse, which is due either by its own duration or by the total of shorter ones.
pub(crate) fn relapse_note(is_staying_down: bool) -> String {
    match is_staying_down {
        true => "down again and staying down".to_owned(),
        false => format!(
            "down again; repeated failures total {}",
            duration::format(LASTING_RELAPSE)
        ),
    }
}

impl Incident {
    /// When the failures since "up for now" will total [`LASTING_RELAPSE`], counting the current one
    /// from `detected_at` at the earliest. `None` unless the subject is failing after "up for now".
    pub(crate) fn total_reached_at(&self, detected_at: Time) -> Option<Time> {
        let from = self.time_of(self.up_for_now()?).max(self.counted_from());
        let mut remaining = LASTING_RELAPSE;
        for (start, end) in self.up_spans.cut_from((from, None)) {
            match end {
                Some(end) => remaining = remaining.saturating_sub(end.since(start)),
                None => return Some(start.max(detected_at) + remaining),
            }
        }
        None
    }

    /// The time limit of a relapse that no notification or acknowledgment has followed.
    pub(crate) fn unreported_until(&self) -> Option<Time> {
        let &(_, began) = self.up_spans.ended.last()?;
        let last = self.transitions.iter().rfind(|it| {
            it.kind.sets_scope() || it.kind == TransitionKind::Acknowledged || it.is_relapse()
        })?;
        (!self.up_spans.is_up() && began > self.time_of(last))
            .then(|| began.max(self.counted_from()) + LASTING_RELAPSE)
    }

    /// The last automatic transition, if it is "up for now".
    pub(crate) fn up_for_now(&self) -> Option<&Transition> {
        let last = self.transitions.iter().rfind(|it| it.by.is_none());
        last.filter(|it| it.kind == TransitionKind::Flapping && !it.is_relapse())
    }

    /// Whether this open incident reports an ongoing global outage, or its relapse is not due yet.
    #[must_use]
    pub fn reports_outage(&self, now: Time) -> bool {
        self.scope == Scope::Global
            && !self.up_spans.is_up()
            && self.up_for_now().is_none()
            && self.unreported_until().is_none_or(|at| now < at)
    }

    /// The transitions that select channels and schedule escalation steps and reminders: those that
    /// changed the scope or cleared an acknowledgment. Other pages would postpone the pending steps, and
    /// a recurring outage could do so forever.
    pub(crate) fn alerts(&self) -> impl Iterator<Item = &Transition> {
        let (mut is_acknowledged, mut scope) = (false, None);
        self.transitions.iter().filter(move |it| {
            let clears = is_acknowledged && it.pages_again();
            is_acknowledged =
                it.kind == TransitionKind::Acknowledged || (is_acknowledged && !clears);
            let changes_scope = it.kind.sets_scope() && scope.replace(it.scope) != Some(it.scope);
            clears || changes_scope
        })
    }

    /// The last of [`Self::alerts`]. It cancels the waiting notifications of earlier ones.
    pub(crate) fn last_alert(&self) -> Option<&Transition> {
        self.alerts().last()
    }

    /// The last transition that set the scope or reported a relapse.
    pub(crate) fn last_failure(&self) -> Option<&Transition> {
        self.transitions
            .iter()
            .rfind(|it| it.kind.sets_scope() || it.is_relapse())
    }

    /// Clears an acknowledgment that a relapse has followed. Call it after each relapse, and after
    /// loading, because data formats before 30 stored such acknowledgments.
    pub fn clear_outdated_acknowledgment(&mut self) {
        let newest_first = self.transitions.iter().rev();
        let mut since = newest_first.take_while(|it| it.kind != TransitionKind::Acknowledged);
        if self.status != IncidentStatus::Acknowledged || !since.any(Transition::is_relapse) {
            return;
        }
        self.status = IncidentStatus::Open;
        self.acknowledged_by = None;
        // Only a held relapse is still valid. Rerouting replaces what the acknowledgment canceled.
        let is_notified = |channel| self.notified.iter().any(|it| it.channel == channel);
        self.scheduled
            .entries
            .retain(|row| row.kind == ScheduledKind::Held && is_notified(row.channel));
    }
}

impl Transition {
    /// Whether it is a widening or a relapse.
    pub(crate) fn pages_again(&self) -> bool {
        self.kind == TransitionKind::Widened || self.is_relapse()
    }

    /// Whether it reports that a flapping monitor or heartbeat is down again.
    #[must_use]
    pub fn is_relapse(&self) -> bool {
        let is_down = |evidence: &Evidence| {
            if let Some(details) = &evidence.heartbeat {
                return details.state == HeartbeatStatus::Down;
            }
            let regions = evidence.regions.iter();
            let failing = regions.filter(|it| it.vote_state == VoteState::Failing);
            match self.scope {
                Scope::Global | Scope::System => failing.count() >= evidence.required.into(),
                Scope::Regional => failing.count() > 0,
            }
        };
        self.kind == TransitionKind::Flapping && self.evidence.as_ref().is_some_and(is_down)
    }
}

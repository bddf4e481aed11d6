//! Keeps the open incident's reason and votes current between transitions.

use std::time::Duration;

use vigilmon_model::monitor::MonitorSpec;
use vigilmon_model::outcome::Reason;
use vigilmon_model::time::Time;

use super::MonitorState;
use super::scope::severity_in;
use super::voter::Streak;
use crate::incident::Incident;

/// How many changes of an incident's reason are committed promptly.
const PROMPT_SAVES: u8 = 3;
/// The interval between prompt commits, unless the reason code or the status code has changed.
const PROMPT_SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// The interval between all later commits.
const SAVE_INTERVAL: Duration = Duration::from_mins(5);

/// Limits the commits of a reason or snapshot that keeps changing, such as a reason that contains a
/// measurement. Notifications and readers use the value in memory.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct ReasonChanges {
    pub(super) is_unsaved: bool,
    pub(super) is_unpublished: bool,
    saves: u8,
    saved_at: Time,
}

impl ReasonChanges {
    pub(super) const NONE: Self = Self {
        is_unsaved: false,
        is_unpublished: false,
        saves: 0,
        saved_at: Time::EPOCH,
    };

    pub(super) const fn time(&mut self) -> &mut Time {
        let Self {
            is_unsaved: _,
            is_unpublished: _,
            saves: _,
            saved_at,
        } = self;
        saved_at
    }

    /// Whether to commit the reason now. If so, the commit is counted.
    fn take_save(&mut self, is_new_cause: bool, now: Time) -> bool {
        let interval = match (self.saves < PROMPT_SAVES, is_new_cause) {
            (true, true) => Duration::ZERO,
            (true, false) => PROMPT_SAVE_INTERVAL,
            (false, _) => SAVE_INTERVAL,
        };
        let is_due = self.is_unsaved && now >= self.saved_at + interval;
        if is_due {
            self.is_unsaved = false;
            self.saves = self.saves.saturating_add(1);
            self.saved_at = now;
        }
        is_due
    }
}

impl MonitorState {
    /// Records the current votes in the open incident. Call it before a notification that is not
    /// caused by a transition, and commit the incident with that notification.
    pub fn refresh_incident(&mut self, now: Time) {
        if self.count.down == 0 {
            return;
        }
        let evidence = self.votes(now);
        if let Some(incident) = &mut self.durable.incidents.open {
            incident.latest.evidence = Some(evidence);
        }
    }

    /// The open incident, if an older version stored it without its waiting notifications, and a copy
    /// with the edits that such versions did not apply.
    pub(crate) fn legacy_incident(
        &mut self,
        spec: &MonitorSpec,
    ) -> Option<(&mut Incident, Incident)> {
        let stored = self
            .durable
            .incidents
            .open
            .as_deref_mut()
            .filter(|open| open.scheduled.is_missing)?;
        let mut edited = stored.clone();
        edited.set_subject(
            self.facts.expand(),
            severity_in(stored.scope, spec.severity),
        );
        Some((stored, edited))
    }

    /// Updates the open incident's reason. It is unchanged while no agent is failing.
    pub(super) fn update_reason(&mut self, now: Time) {
        let reason = self.prevailing_reason(now).cloned();
        let Some(incident) = &mut self.durable.incidents.open else {
            self.reason_changes = ReasonChanges::NONE;
            return;
        };
        let mut is_new_cause = false;
        if let Some(reason) = reason {
            let before = incident.current_reason();
            is_new_cause = (before.code, before.status_code) != (reason.code, reason.status_code);
            if incident.set_reason(&reason) {
                self.reason_changes.is_unsaved = true;
                self.reason_changes.is_unpublished = true;
            }
        }
        self.unsaved |= self.reason_changes.take_save(is_new_cause, now);
    }

    /// Whether the open incident's reason or snapshot has changed since the last call. Not every
    /// change is committed, so the caller must publish the incident to its readers.
    pub fn take_reason_change(&mut self) -> bool {
        std::mem::take(&mut self.reason_changes.is_unpublished)
    }

    /// The reason that most failing agents in the affected regions report. A tie goes to the
    /// incident's current reason and then to the newest, so regions that disagree do not alternate.
    fn prevailing_reason(&self, now: Time) -> Option<&Reason> {
        let incident = self.incident()?;
        let window = self.rules.window();
        let failing = self.voters.iter().filter(|voter| {
            let region = voter
                .region_index()
                .and_then(|index| self.regions.get(index));
            voter.is_failing(now, window)
                && region
                    .is_some_and(|it| it.is_down() && incident.affected_regions.contains(&it.name))
        });
        let streaks = failing.filter_map(|voter| voter.streak.as_ref());
        let rank = |streak: &&Streak| {
            let agreeing = streaks.clone().filter(|it| it.reason == streak.reason);
            let is_current = streak.reason.as_deref() == Some(incident.current_reason());
            (agreeing.count(), is_current, streak.started)
        };
        streaks.clone().max_by_key(rank)?.reason.as_deref()
    }
}

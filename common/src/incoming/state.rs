//! The rules for one incoming alert.
//!
//! A firing opens an incident, and a resolution resolves it. If the alert is [flapping](Flapping), the
//! resolution is held instead. A firing during that hold is a relapse, which is notified once it lasts.
//!
//! The shorter delays of monitors and their "up for now" do not apply, because Alertmanager can stretch a
//! short firing to ten minutes.

use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::id::IncidentId;
use vigilmon_model::monitor::Severity;
use vigilmon_model::time::Time;

use super::Alert;
use crate::decide::{Constants, Flapping};
use crate::incident::{
    ActionKind, Author, Evidence, Incident, IncidentLogOf, Resolution, Scope, Subject,
    TransitionKind,
};

const RELAPSE_DELAY_MAX: Duration = Duration::from_mins(20);
/// Longer than a `repeat_interval` of one day.
const EXPIRES_AFTER: Duration = Duration::from_hours(25);
/// Redundant senders start the same alert at slightly different times.
const START_TOLERANCE: Duration = Duration::from_mins(2);
/// After this time without a firing, one without a start is a new occurrence.
const PAUSE_MIN: Duration = Duration::from_mins(20);
/// How long a resolved alert's openings count toward flapping.
const KEPT_FOR: Duration = Duration::from_hours(1);

#[derive(Clone, Copy, Debug)]
pub struct Now {
    pub wall: Time,
    /// The wall time at startup, advanced by the monotonic clock. All deadlines use it.
    pub steady: Time,
}

/// A change of the incident.
#[derive(Debug)]
pub enum Effect {
    /// Commit it with its notifications, and pass the result to [`AlertState::merge_committed`].
    Transition(Box<Incident>),
    /// A hold has begun. Commit the open incident.
    Held,
    /// A hold has ended. Commit the open incident, and release the notifications that waited.
    Relapsed,
    /// A repeat has changed the text, which need not be stored.
    Text,
}

/// An alert that has an open incident, or had one within the last hour.
#[derive(Debug)]
pub struct AlertState {
    pub(super) severity: Severity,
    log: IncidentLogOf<Box<Incident>>,
    flapping: Flapping,
    /// The greatest start of the incident's firings since startup.
    known_start: Option<Time>,
    /// The last firing since startup.
    fired_at: Option<Time>,
    /// The last request about the open incident, or else its resolution. The startup at the earliest.
    seen_at: Time,
    /// When the hold ends, or the relapse is notified.
    deadline: Option<Time>,
    /// Why the resolution that began the current hold is not a recovery. It is not stored.
    unobserved_rule: Option<String>,
}

/// When the hold of an alert's open incident ends, or its relapse is notified.
#[must_use]
pub fn deadline(incident: &Incident, constants: &Constants) -> Option<Time> {
    if let Some(since) = incident.up_since() {
        return Some(since + constants.flap_hold);
    }
    let is_unreported = incident.is_open() && incident.unreported_until().is_some();
    let &(_, began) = incident.up_spans.ended.last().filter(|_| is_unreported)?;
    Some(began + relapse_delay(constants))
}

fn relapse_delay(constants: &Constants) -> Duration {
    constants.flap_hold.min(RELAPSE_DELAY_MAX)
}

impl AlertState {
    #[must_use]
    pub fn new(severity: Severity, now: Now) -> Self {
        Self {
            severity,
            log: IncidentLogOf::default(),
            flapping: Flapping::default(),
            known_start: None,
            fired_at: None,
            seen_at: now.steady,
            deadline: None,
            unobserved_rule: None,
        }
    }

    /// Adds a stored incident at startup. Pass those of one alert oldest first.
    pub fn adopt(&mut self, incident: &Incident, constants: &Constants, now: Now) {
        let relapses = incident.up_spans.ended.iter().map(|&(_, at)| at);
        for at in [incident.decided_at].into_iter().chain(relapses) {
            self.flapping.count(at.min(now.steady), constants);
        }
        if incident.is_open() {
            // The clock may have been set back.
            let longest = match incident.up_since() {
                Some(_) => constants.flap_hold,
                None => relapse_delay(constants),
            };
            self.deadline = deadline(incident, constants).map(|at| at.min(now.steady + longest));
            self.log.open = Some(Box::new(incident.clone()));
        }
    }

    /// Whether a stored incident is open, or recent enough to count toward flapping.
    #[must_use]
    pub fn is_relevant(incident: &Incident, now: Time) -> bool {
        incident.is_incoming() && incident.resolved_at.is_none_or(|at| now < at + KEPT_FOR)
    }

    #[must_use]
    pub fn incident(&self) -> Option<&Incident> {
        self.log.open.as_deref()
    }

    /// The open incident, unless it is held.
    #[must_use]
    pub fn firing(&self) -> Option<&Incident> {
        self.incident().filter(|it| it.up_since().is_none())
    }

    /// Whether the state can be dropped.
    #[must_use]
    pub fn is_obsolete(&self, now: Now) -> bool {
        self.log.open.is_none() && now.steady >= self.seen_at + KEPT_FOR
    }

    /// See [`IncidentLogOf::merge_committed`].
    pub fn merge_committed(&mut self, committed: &Incident) {
        self.log.merge_committed(committed);
    }

    /// Applies a firing or a resolution. `next_id` is called if an incident opens.
    pub fn receive(
        &mut self,
        alert: &Alert,
        next_id: impl FnOnce() -> IncidentId,
        constants: &Constants,
        now: Now,
    ) -> Vec<Effect> {
        let mut effects = Vec::new();
        if self.log.open.is_some() {
            self.seen_at = now.steady;
        }
        if !alert.is_firing {
            let is_outdated = alert.ends_at.is_some_and(|at| Some(at) < self.known_start);
            if self.firing().is_some() && !is_outdated {
                let (resolution, rule) = match &alert.state_reason {
                    Some(state) => (
                        Resolution::Unobserved,
                        format!(
                            "the sender ended the alert with the reason \"{state}\", so recovery is unconfirmed"
                        ),
                    ),
                    None => (
                        Resolution::Recovered,
                        "the sender reported the alert as resolved".to_owned(),
                    ),
                };
                effects.extend(self.end(resolution, &rule, constants, now));
            }
            return effects;
        }
        if self.is_new_occurrence(alert, now) {
            let rule = "the alert fired again with a new start, so its resolution was lost";
            effects.extend(self.end(Resolution::Unobserved, rule, constants, now));
        }
        match &mut self.log.open {
            None => effects.extend(self.open(alert, next_id(), constants, now)),
            Some(open) => {
                let has_changed = open.set_reason(&alert.reason)
                    | open.set_subject(alert.details.clone(), alert.severity);
                if open.up_spans.is_up() {
                    open.up_spans.relapse(now.wall);
                    self.flapping.count(now.steady, constants);
                    self.deadline = Some(now.steady + relapse_delay(constants));
                    effects.push(Effect::Relapsed);
                } else if has_changed {
                    effects.push(Effect::Text);
                }
            }
        }
        self.known_start = self.known_start.max(alert.starts_at);
        (self.fired_at, self.seen_at) = (Some(now.steady), now.steady);
        effects
    }

    /// Applies the passage of time.
    pub fn tick(&mut self, constants: &Constants, now: Now) -> Option<Effect> {
        let held_since = self.incident()?.up_since();
        if self.deadline.take_if(|at| *at <= now.steady).is_none() {
            let is_expired = held_since.is_none() && now.steady >= self.seen_at + EXPIRES_AFTER;
            let rule = "the sender has not repeated the alert for 25 hours";
            return is_expired.then(|| self.close(Resolution::Unobserved, now.wall, rule, now))?;
        }
        if let Some(since) = held_since {
            if let Some(rule) = self.unobserved_rule.take() {
                return self.close(Resolution::Unobserved, since, &rule, now);
            }
            let hold = duration::format(constants.flap_hold);
            let rule = format!("the flapping alert has stayed resolved for {hold}");
            return self.close(Resolution::Recovered, since, &rule, now);
        }
        let delay = duration::format(relapse_delay(constants));
        let evidence = evidence(&format!(
            "the flapping alert has been firing again for {delay}"
        ));
        let note = format!("firing again for {delay}");
        self.log
            .flapped(note, evidence, now.wall)
            .map(Effect::Transition)
    }

    /// Applies a manual action. The caller must first check that a resolution is allowed.
    pub fn act(&mut self, by: String, action: ActionKind, now: Now) -> Option<Effect> {
        match action {
            ActionKind::Acknowledge(_) if self.firing().is_some() => self.deadline = None,
            ActionKind::Resolve { .. } => self.forget_incident(now),
            ActionKind::Acknowledge(_) | ActionKind::Comment(_) => {}
        }
        self.log.act(by, action, now.wall).map(Effect::Transition)
    }

    /// Whether a firing implies that a resolution was lost.
    fn is_new_occurrence(&self, alert: &Alert, now: Now) -> bool {
        self.firing().is_some_and(|open| match alert.starts_at {
            Some(start) => start > self.known_start.unwrap_or(open.failed_at()) + START_TOLERANCE,
            None => self.fired_at.is_none_or(|at| now.steady >= at + PAUSE_MIN),
        })
    }

    fn open(
        &mut self,
        alert: &Alert,
        id: IncidentId,
        constants: &Constants,
        now: Now,
    ) -> Option<Effect> {
        self.flapping.count(now.steady, constants);
        let note = match self.flapping.hold(now.steady, constants) {
            Duration::ZERO => String::new(),
            hold => format!(
                "flapping; the incident resolves once the alert stays resolved for {}, and pages again only \
                 if a later firing lasts for {}",
                duration::format(hold),
                duration::format(relapse_delay(constants)),
            ),
        };
        let (subject, reason) = (
            Subject::Monitor(alert.details.clone()),
            alert.reason.clone(),
        );
        let incident = Incident::new(
            id,
            Scope::Global,
            alert.severity,
            subject,
            reason,
            now.wall,
            now.wall,
        );
        self.log.open = Some(Box::new(incident));
        let (author, evidence) = (
            Author { by: None, note },
            evidence("the sender reported the alert as firing"),
        );
        let opened = self
            .log
            .transition(TransitionKind::Opened, author, Some(evidence), now.wall);
        opened.map(Effect::Transition)
    }

    /// Resolves the incident, or holds it if the alert is flapping.
    fn end(
        &mut self,
        resolution: Resolution,
        rule: &str,
        constants: &Constants,
        now: Now,
    ) -> Option<Effect> {
        let hold = self.flapping.hold(now.steady, constants);
        if hold.is_zero() {
            return self.close(resolution, now.wall, rule, now);
        }
        self.log.open.as_mut()?.up_spans.begin(now.wall);
        self.deadline = Some(now.steady + hold);
        self.unobserved_rule = (resolution == Resolution::Unobserved).then(|| rule.to_owned());
        Some(Effect::Held)
    }

    fn close(
        &mut self,
        resolution: Resolution,
        ended_at: Time,
        rule: &str,
        now: Now,
    ) -> Option<Effect> {
        self.forget_incident(now);
        // Notifications have no evidence, and must explain an unconfirmed resolution.
        let note = if resolution == Resolution::Unobserved {
            rule
        } else {
            ""
        };
        let author = Author {
            by: None,
            note: note.to_owned(),
        };
        let closed = self
            .log
            .close(resolution, ended_at, author, Some(evidence(rule)), now.wall);
        closed.map(Effect::Transition)
    }

    const fn forget_incident(&mut self, now: Now) {
        (self.known_start, self.deadline, self.seen_at) = (None, None, now.steady);
    }
}

/// Without regions and with a quorum of zero, a `flapping` transition counts as a relapse.
fn evidence(rule: &str) -> Evidence {
    Evidence {
        rule: rule.to_owned(),
        policy: String::new(),
        required: 0,
        counterfactual: String::new(),
        regions: Vec::new(),
        heartbeat: None,
    }
}

#[cfg(test)]
mod tests;

//! The result of a simulation, and the text about it that all interfaces show.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::num::NonZeroU8;
use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::monitor::MonitorSpec;
use vigilmon_model::plural::pluralize;
use vigilmon_model::quorum::Policy;
use vigilmon_model::time::Time;

use crate::incident::Scope;
use crate::uptime::Span;

/// The maximum number of incidents that are listed for one policy. Totals include all incidents.
pub const INCIDENTS_MAX: usize = 1000;

/// The outcome of both policies.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Report {
    /// The simulated period.
    pub period: Span,
    /// Whether the period starts later than requested, because no earlier results are stored.
    pub is_shortened: bool,
    /// The number of stored results in the period.
    pub results: u64,
    /// Whether any channel is notified of the monitor's incidents. If not, notifications are counted
    /// for one channel with the default routing.
    pub is_routed: bool,
    pub current: PolicyOutcome,
    pub proposed: PolicyOutcome,
}

/// A policy, and the incidents that it causes in the simulated period.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PolicyOutcome {
    /// The number of regions that must agree.
    pub quorum: Policy,
    /// The consecutive failures before an agent votes down.
    pub failures: NonZeroU8,
    /// The consecutive successes before an agent votes up again.
    pub successes: NonZeroU8,
    /// The delay before a regional incident opens.
    pub regional_after: Duration,
    /// How long an outage must last before an incident opens.
    pub down_after: Duration,
    /// The latest [`INCIDENTS_MAX`] incidents, oldest first.
    pub incidents: VecDeque<SimulatedIncident>,
    /// The number of incidents, including those that are not listed.
    pub incident_count: u32,
    /// The number of notifications about all incidents.
    pub notifications: u32,
    total_detection_delay: Duration,
}

/// An incident that a policy would have opened.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SimulatedIncident {
    /// Its last scope.
    pub scope: Scope,
    pub was_global: bool,
    /// The start of the failure.
    pub started_at: Time,
    /// The time at which the incident would have opened.
    pub decided_at: Time,
    /// The start of the recovery. `None` if it is still open at the end of the period.
    pub ended_at: Option<Time>,
    /// The number of notifications about it in the period.
    pub notifications: u32,
}

impl SimulatedIncident {
    /// The time from the first failed check until the incident opens.
    #[must_use]
    pub fn detection_delay(&self) -> Duration {
        self.decided_at.since(self.started_at)
    }

    /// `None` while it is open.
    #[must_use]
    pub fn duration(&self) -> Option<Duration> {
        self.ended_at.map(|end| end.since(self.started_at))
    }
}

impl PolicyOutcome {
    pub(super) const fn new(spec: &MonitorSpec) -> Self {
        Self {
            quorum: spec.quorum,
            failures: spec.failures,
            successes: spec.successes,
            regional_after: spec.regional_after,
            down_after: spec.down_after,
            incidents: VecDeque::new(),
            incident_count: 0,
            notifications: 0,
            total_detection_delay: Duration::ZERO,
        }
    }

    pub(super) fn add(&mut self, incident: SimulatedIncident) {
        if self.incidents.len() == INCIDENTS_MAX {
            self.incidents.pop_front();
        }
        self.incidents.push_back(incident);
        self.incident_count = self.incident_count.saturating_add(1);
        self.notifications = self.notifications.saturating_add(incident.notifications);
        self.total_detection_delay += incident.detection_delay();
    }

    /// `None` if there are no incidents.
    #[must_use]
    pub fn mean_detection_delay(&self) -> Option<Duration> {
        self.total_detection_delay.checked_div(self.incident_count)
    }
}

impl Report {
    /// Compares the policies in one line.
    #[must_use]
    pub fn comparison(&self) -> String {
        let (current, proposed) = (&self.current, &self.proposed);
        let totals = |one: &PolicyOutcome| (one.incident_count, one.notifications);
        if current.incidents == proposed.incidents && totals(current) == totals(proposed) {
            let same = format!(
                "{} and {} with either policy",
                pluralize(current.incident_count, "incident"),
                pluralize(current.notifications, "notification"),
            );
            // Stored results can be too far apart to show the effect of another deadline.
            let direction = match proposed.down_after.cmp(&current.down_after) {
                Ordering::Equal => return format!("No difference: {same}."),
                Ordering::Less => "earlier",
                Ordering::Greater => "later",
            };
            let shift = duration::format(proposed.down_after.abs_diff(current.down_after));
            return format!("{same}, but the proposed policy alerts up to {shift} {direction}.");
        }
        let delays = current.mean_detection_delay();
        let delays = delays.zip(proposed.mean_detection_delay());
        let delays = delays.map(|(a, b)| format!(", mean delay {} → {}", short(a), short(b)));
        format!(
            "Incidents {} → {}, notifications {} → {}{}.",
            current.incident_count,
            proposed.incident_count,
            current.notifications,
            proposed.notifications,
            delays.unwrap_or_default(),
        )
    }

    /// What a reader must know to interpret the report, as complete sentences.
    #[must_use]
    pub fn notes(&self) -> Vec<&'static str> {
        let has_results = self.results > 0;
        let notes = [
            (
                !has_results,
                "No check results are stored for this period, so there is nothing to replay.",
            ),
            (
                has_results && self.is_shortened,
                "The period starts at the first stored result.",
            ),
            (
                true,
                "Detection delays are upper bounds, because confirmation checks that never ran \
                 cannot be replayed.",
            ),
            (
                has_results,
                "Notification counts ignore silences, maintenance windows and dependencies.",
            ),
            (
                has_results && self.proposed.failures > self.current.failures,
                "The proposed policy runs more confirmation checks, so it may detect short outages \
                 that this simulation misses.",
            ),
            (
                has_results
                    && self.proposed.down_after != self.current.down_after
                    && !self.proposed.down_after.is_zero(),
                "The checks at the proposed deadline never ran, so the next stored check decides \
                 instead. This can add up to one interval to a delay, or miss an outage.",
            ),
            (
                has_results && !self.is_routed,
                "No channel is notified of this monitor's incidents. The counts assume one channel \
                 that receives global incidents.",
            ),
        ];
        let applicable = notes.into_iter().filter(|(applies, _)| *applies);
        applicable.map(|(_, note)| note).collect()
    }
}

/// Rounds to whole seconds, except below one second.
fn short(span: Duration) -> String {
    match span.as_secs() {
        0 => duration::rounded(span),
        seconds => duration::format(Duration::from_secs(seconds)),
    }
}

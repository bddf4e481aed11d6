//! The incident for a period in which the store was unavailable, and monitoring therefore stopped.
//!
//! It cannot be stored when it opens, so its first notifications bypass the outbox. After recovery
//! it is stored under the same ID and resolved, which also resolves alerts in paging services.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::id::{ChannelId, Epoch, IncidentId, MonitorId, ProjectId};
use vigilmon_model::identity::system_incident_id;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::plural::pluralize;
use vigilmon_model::time::Time;

use super::timestamp;
use crate::cluster::Identity;
use crate::fleet::system::{self, Cause, cause_key};
use crate::incident::{Author, Incident, IncidentLog, Resolution, TransitionKind};
use crate::notify::delivery::unstored::mark_fallbacks;
use crate::notify::outbox::{OutboxEntry, OutboxEntryState};
use crate::notify::plan::plan;
use crate::notify::routing::Routing;
use crate::notify::system::recipients;

const ABOUT: &str = "store";

/// The cause key of outage incidents.
#[must_use]
pub fn key() -> String {
    cause_key(ReasonCode::StoreFailing, ABOUT)
}

fn cause(summary: String, affected: Vec<String>, since: Time) -> Cause {
    Cause {
        code: ReasonCode::StoreFailing,
        resource: ABOUT.to_owned(),
        summary,
        affected,
        since,
        project: ProjectId::DEFAULT,
    }
}

/// One outage of the store.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StoreOutage {
    /// The ID of its incident.
    pub id: IncidentId,
    pub since: Time,
}

/// The progress of the recovery from an outage.
#[derive(Clone, Copy, Debug)]
pub struct Recovery {
    /// When monitoring last resumed.
    pub resumed_at: Time,
    /// See [`super::timers`].
    pub is_settled: bool,
}

/// How far a coordinator has reported an outage. Coordinators exchange this, so that only one notifies.
#[derive(
    Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, serde::Deserialize, serde::Serialize,
)]
#[serde(rename_all = "lowercase")]
pub enum AlertState {
    /// The outage has an incident ID.
    Known,
    /// The coordinator is about to notify the channels, unless another one claims that too.
    Claimed,
    /// A coordinator has notified the channels.
    Notified,
}

impl StoreOutage {
    /// `number` identifies the outage to every process that reports it: the interrupted leadership
    /// term, or the time of the failure. The epoch is not used, because a failover can change it.
    #[must_use]
    pub fn new(number: i64, since: Time) -> Self {
        let id = system_incident_id(Epoch::default(), &key(), number.cast_unsigned());
        Self { id, since }
    }

    /// Returns the open incident and its notifications. Escalation steps, reminders and silenced
    /// notifications are omitted, because they need the outbox.
    #[must_use]
    pub fn open(self, error: &str, routing: &Routing, now: Time) -> (Incident, Vec<OutboxEntry>) {
        let summary = format!("monitoring has stopped, and no alerts are sent: {error}");
        self.open_with(summary, routing, now)
    }

    /// Like [`Self::open`], for a coordinator that cannot rule out that another one leads.
    #[must_use]
    pub fn open_uncertain(
        self,
        sender: &Identity,
        error: &str,
        routing: &Routing,
        now: Time,
    ) -> (Incident, Vec<OutboxEntry>) {
        let Identity { name, address } = sender;
        let summary = format!(
            "monitoring may have stopped, because coordinator {name} ({address}) cannot reach a leader: {error}"
        );
        self.open_with(summary, routing, now)
    }

    /// Like [`Self::open`], for tasks that do not respond. Other tasks may still send alerts.
    #[must_use]
    pub fn open_stalled(
        self,
        tasks: &[&str],
        lasted: Duration,
        routing: &Routing,
        now: Time,
    ) -> (Incident, Vec<OutboxEntry>) {
        let summary = format!(
            "monitoring has stalled, and alerts may not be sent: the {} {} not responded for {}; \
             check the coordinator's storage and load",
            tasks.join(" and the "),
            if tasks.len() == 1 { "has" } else { "have" },
            duration::format(lasted),
        );
        self.open_with(summary, routing, now)
    }

    /// The outage whose incident is open, if it is among these.
    pub fn find_open<'a>(incidents: impl IntoIterator<Item = &'a Incident>) -> Option<Self> {
        let mut open = incidents.into_iter().filter(|it| it.is_open());
        let incident = open.find(|it| system::key_of(it).is_some_and(|it| it == key()))?;
        let (id, since) = (incident.id, incident.started_at);
        Some(Self { id, since })
    }

    fn open_with(
        self,
        summary: String,
        routing: &Routing,
        now: Time,
    ) -> (Incident, Vec<OutboxEntry>) {
        let cause = cause(summary, Vec::new(), self.since);
        let mut incident = *system::open(&mut IncidentLog::default(), cause, routing.epoch, now);
        incident.id = self.id;
        // The default channels replace disabled recipients, but not failing ones. Those may have
        // recovered when the leader plans this again to find the recipients of the resolution.
        let routing = Routing {
            failing: BTreeSet::new(),
            ..routing.clone()
        };
        let to = recipients(&incident, None, &routing);
        let entries = immediate_entries(&mut incident, &to, &routing, now);
        mark_fallbacks(&mut incident, &entries);
        (incident, entries)
    }
}

/// Returns the notifications that resolve an incident that no leader has stored.
#[must_use]
pub fn resolve_unstored(mut incident: Incident, routing: &Routing, now: Time) -> Vec<OutboxEntry> {
    let summary = "monitoring is running".to_owned();
    system::revise(&mut incident, cause(summary, Vec::new(), now));
    incident.end(Resolution::Recovered, now, now);
    incident.add(TransitionKind::Resolved, Author::default(), None, now);
    // The leader may resolve the same incident with a different body, which needs a different key.
    let routing = Routing {
        epoch: Epoch::from_bytes(*incident.id.as_bytes()),
        ..routing.clone()
    };
    immediate_entries(&mut incident, &[], &routing, now)
}

fn immediate_entries(
    incident: &mut Incident,
    to: &[ChannelId],
    routing: &Routing,
    now: Time,
) -> Vec<OutboxEntry> {
    let mut entries = plan(incident, to, routing, now, &mut || 0);
    entries.retain(|entry| entry.state == OutboxEntryState::Pending && !entry.is_waiting());
    entries
}

/// The checks that failed during an outage, with at most one entry per monitor.
#[derive(Debug)]
pub struct Report {
    from: Time,
    to: Time,
    has_results: bool,
    is_incomplete: bool,
    failures: HashMap<MonitorId, Failures>,
}

#[derive(Debug)]
struct Failures {
    regions: BTreeSet<Region>,
    first: Time,
    last: Time,
}

impl Report {
    /// Creates an empty report for a period.
    #[must_use]
    pub fn new(from: Time, to: Time) -> Self {
        Self {
            from,
            to,
            has_results: false,
            is_incomplete: false,
            failures: HashMap::new(),
        }
    }

    /// Adds the result of a check that started `at`. Returns whether it belongs to the period.
    pub fn add(
        &mut self,
        monitor: MonitorId,
        region: &Region,
        at: Time,
        outcome: &Outcome,
    ) -> bool {
        if !(self.from..self.to).contains(&at) {
            return false;
        }
        self.has_results = true;
        if matches!(outcome, Outcome::Down(_)) {
            let failures = self.failures.entry(monitor).or_insert(Failures {
                regions: BTreeSet::new(),
                first: at,
                last: at,
            });
            failures.regions.insert(region.clone());
            failures.first = failures.first.min(at);
            failures.last = failures.last.max(at);
        }
        true
    }

    /// Moves the end of the period after a relapse. Returns whether it has changed, in which case the
    /// results must be added again.
    pub fn extend_to(&mut self, to: Time) -> bool {
        std::mem::replace(&mut self.to, to) != to
    }

    /// Records that some results could not be read.
    pub const fn mark_incomplete(&mut self) {
        self.is_incomplete = true;
    }

    /// Returns the final text of the incident. Monitors that failed in the most regions come first,
    /// and monitors without a name are omitted.
    #[must_use]
    pub fn cause(&self, name_of: impl Fn(MonitorId) -> Option<String>) -> Cause {
        let failures = self.failures.iter();
        let mut named: Vec<_> = failures
            .filter_map(|(id, failures)| Some((name_of(*id)?, failures)))
            .collect();
        named.sort_by(|(a, of_a), (b, of_b)| (of_b.regions.len(), a).cmp(&(of_a.regions.len(), b)));
        let finding = match named.len() {
            0 if self.is_incomplete => "the results for that period could not be read".to_owned(),
            count if self.is_incomplete => {
                format!("at least {} had failed checks", pluralize(count, "monitor"))
            }
            0 if self.has_results => "no reported check failed in that period".to_owned(),
            // Agents may have reported results that were compacted since, which the report omits.
            0 => "no results for that period were available for this report".to_owned(),
            count => format!("{} had failed checks", pluralize(count, "monitor")),
        };
        let summary = format!(
            "monitoring was interrupted from {} to {} UTC because the store or the coordinator was \
             unavailable or too slow; {finding}",
            timestamp(self.from),
            timestamp(self.to),
        );
        let describe = |(name, failures): (String, &Failures)| {
            format!(
                "{name} (failed in {} between {} and {} UTC)",
                pluralize(failures.regions.len(), "region"),
                timestamp(failures.first),
                timestamp(failures.last),
            )
        };
        let affected = named.into_iter().map(describe).collect();
        cause(summary, affected, self.from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use vigilmon_model::outcome::Reason;

    #[test]
    fn the_report_lists_failures_within_the_period_widest_first() {
        let down = Outcome::Down(Reason::new(ReasonCode::StoreFailing, "any"));
        let mut report = Report::new(Time::from_secs(10), Time::from_secs(20));
        let name = |id: MonitorId| Some(format!("m{}", id.as_bytes()[0]));
        assert!(report.cause(name).summary.contains("no results"));
        for (monitor, region, at, outcome) in [
            (1, "us-east", 11, &down),
            (2, "us-east", 15, &down),
            (2, "eu-west", 12, &down),
            (3, "us-east", 9, &down),
            (3, "us-east", 15, &Outcome::Up),
            (3, "us-east", 20, &down),
        ] {
            let (id, region) = (MonitorId::from_bytes([monitor; 16]), Region::parse(region));
            report.add(id, &region.unwrap(), Time::from_secs(at), outcome);
        }
        let cause = report.cause(name);
        assert!(cause.summary.ends_with("2 monitors had failed checks"));
        assert_eq!(
            cause.affected,
            [
                "m2 (failed in 2 regions between 1970-01-01 00:00:12 and 1970-01-01 00:00:15 UTC)",
                "m1 (failed in 1 region between 1970-01-01 00:00:11 and 1970-01-01 00:00:11 UTC)",
            ]
        );
    }

    #[test]
    fn an_incomplete_report_does_not_claim_that_nothing_failed() {
        let mut report = Report::new(Time::from_secs(10), Time::from_secs(20));
        let (id, region) = (MonitorId::from_bytes([1; 16]), Region::parse("us-east"));
        report.add(id, &region.unwrap(), Time::from_secs(15), &Outcome::Up);
        report.mark_incomplete();
        assert!(
            report
                .cause(|_| None)
                .summary
                .ends_with("could not be read")
        );
    }

    #[test]
    fn an_unresolved_outage_is_found_among_the_incidents() {
        let now = Time::from_secs(10);
        assert!(StoreOutage::find_open([].iter()).is_none());
        let (incident, _) = StoreOutage::new(1, now).open("disk full", &Routing::default(), now);
        assert!(StoreOutage::find_open([incident].iter()).is_some());
    }
}

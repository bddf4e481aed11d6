//! Incidents: periods of failure, with every transition and its evidence.
//!
//! [`crate::decide`] decides the transitions, and [`crate::notify`] routes their notifications.
//!
//! | From        | Transition   | To                                       |
//! |-------------|--------------|------------------------------------------|
//! | —           | opened       | open                                     |
//! | open, acked | widened      | open (clears the acknowledgment)         |
//! | open, acked | narrowed     | unchanged                                |
//! | open, acked | up for now   | unchanged                                |
//! | open, acked | relapse      | open (clears the acknowledgment)         |
//! | open, acked | acknowledged | acknowledged (replaces the previous one) |
//! | open, acked | commented    | unchanged                                |
//! | open, acked | resolved     | resolved                                 |
//! | resolved    | commented    | resolved                                 |

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::annotations::Annotations;
use vigilmon_model::id::{AgentId, ChannelId, IncidentId, MonitorId, ProjectId};
use vigilmon_model::monitor::Severity;
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{OutcomeKind, Reason};
use vigilmon_model::problem::InvalidKeyword;
use vigilmon_model::time::Time;
use vigilmon_model::trace::CheckTrace;

use crate::heartbeat::HeartbeatDetails;

pub mod comparison;
pub mod context;
mod dependencies;
pub mod failures;
mod filter;
mod jumps;
mod latest;
mod log;
mod relapse;
mod scheduled;
pub(crate) mod snapshot;
mod up_spans;

pub use dependencies::{Confirmation, Dependencies, Hold, HoldPhase};
pub use filter::IncidentFilter;
pub use jumps::Jumps;
pub use latest::Latest;
pub use log::{ActionKind, IncidentLog, IncidentLogOf, Rejection};
pub(crate) use relapse::{LASTING_RELAPSE, relapse_note};
pub use scheduled::Handoffs;
pub use scheduled::{Scheduled, ScheduledEntry, ScheduledKind};
pub use snapshot::Snapshot;
pub use up_spans::UpSpans;

vigilmon_model::keyword_enum! {
    /// How widely an incident applies.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum Scope {
        /// The quorum agrees that the monitor is down.
        Global = "global";
        /// Some regions report a sustained failure, but too few for a quorum.
        Regional = "regional";
        /// A problem in Vigilmon itself, such as a lost region or a failing channel.
        System = "system";
    }
}

impl FromStr for Scope {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(text).ok_or_else(|| InvalidKeyword {
            value: text.to_owned(),
            allowed: "global, regional or system",
        })
    }
}

vigilmon_model::keyword_enum! {
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum IncidentStatus {
        /// Not acknowledged yet.
        Open = "open";
        Acknowledged = "acknowledged";
        Resolved = "resolved";
    }
}

impl FromStr for IncidentStatus {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(text).ok_or_else(|| InvalidKeyword {
            value: text.to_owned(),
            allowed: "open, acknowledged or resolved",
        })
    }
}

vigilmon_model::keyword_enum! {
    /// Why an incident ended.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum Resolution {
        /// Every affected region reported the monitor as up again.
        Recovered = "recovered";
        /// The outage has ended, although regions may still fail.
        Refuted = "refuted";
        /// The incident stopped waiting for regions without a vote, so recovery is unconfirmed.
        Unobserved = "unobserved";
        /// Resolved manually.
        Forced = "forced";
        Paused = "paused";
        Removed = "removed";
        /// None of the affected regions is assigned any more.
        Reassigned = "reassigned";
    }
}

impl FromStr for Resolution {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(text).ok_or_else(|| InvalidKeyword {
            value: text.to_owned(),
            allowed: "recovered, refuted, unobserved, forced, paused, removed or reassigned",
        })
    }
}

vigilmon_model::keyword_enum! {
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum TransitionKind {
        Opened = "opened";
        /// From regional to global, or from global to global when the outage becomes total.
        Widened = "widened";
        /// From global to regional.
        Narrowed = "narrowed";
        Acknowledged = "acknowledged";
        Commented = "commented";
        /// The monitor changes state too often. Resolution is deferred until it is stable.
        Flapping = "flapping";
        Resolved = "resolved";
    }
}

impl FromStr for TransitionKind {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(text).ok_or_else(|| InvalidKeyword {
            value: text.to_owned(),
            allowed: "opened, widened, narrowed, acknowledged, commented, flapping or resolved",
        })
    }
}

/// A period in which a monitor, a heartbeat or Vigilmon itself was failing.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Incident {
    /// Derived from epoch, monitor and generation.
    pub id: IncidentId,
    pub scope: Scope,
    /// The monitor's severity, one lower while regional.
    pub severity: Severity,
    pub status: IncidentStatus,
    /// Edits of the monitor update the subject until the incident is resolved.
    pub subject: Subject,
    /// The affected regions, sorted. All must vote Up to resolve the incident.
    pub affected_regions: Vec<Region>,
    /// The reason with which it opened. See also [`Self::current_reason`].
    pub reason: Reason,
    /// The start of the earliest failure streak among the deciding regions.
    pub started_at: Time,
    /// When the coordinator opened the incident.
    pub decided_at: Time,
    /// The start of the earliest success streak of the recovery.
    pub ended_at: Option<Time>,
    /// When the coordinator resolved the incident.
    pub resolved_at: Option<Time>,
    pub resolution: Option<Resolution>,
    pub acknowledged_by: Option<String>,
    /// In chronological order, numbered from 1.
    pub transitions: Vec<Transition>,
    /// The notified channels and their event filters.
    pub notified: Vec<NotifiedChannel>,
    /// When the monitor was up while flapping kept the incident open. Boxed because each monitor
    /// and heartbeat stores an incident inline.
    pub up_spans: Box<UpSpans>,
    /// Observations made after the incident opened.
    pub latest: Box<Latest>,
    /// The notifications that wait in the outbox.
    pub scheduled: Box<Scheduled>,
}

impl Incident {
    #[must_use]
    pub const fn project(&self) -> ProjectId {
        match &self.subject {
            Subject::Monitor(details) => details.project,
            Subject::System(details) => details.project,
        }
    }

    /// Whether it is about an [incoming alert](crate::incoming), which is not downtime.
    #[must_use]
    pub const fn is_incoming(&self) -> bool {
        matches!(&self.subject, Subject::Monitor(details) if details.is_incoming())
    }

    /// The incoming alert, if the incident is open and not only because the alert is flapping.
    #[must_use]
    pub fn firing_alert(&self) -> Option<&MonitorDetails> {
        let Subject::Monitor(details) = &self.subject else {
            return None;
        };
        (details.is_incoming() && self.is_open() && self.up_since().is_none()).then_some(details)
    }

    /// As [`Self::firing_alert`], but only if it is critical. Summaries treat these like outages.
    #[must_use]
    pub fn firing_critical_alert(&self) -> Option<&MonitorDetails> {
        self.firing_alert()
            .filter(|_| self.severity == Severity::Critical)
    }

    /// Creates an open incident without regions or transitions.
    #[must_use]
    pub fn new(
        id: IncidentId,
        scope: Scope,
        severity: Severity,
        subject: Subject,
        reason: Reason,
        started_at: Time,
        now: Time,
    ) -> Self {
        Self {
            id,
            scope,
            severity,
            status: IncidentStatus::Open,
            subject,
            affected_regions: Vec::new(),
            reason,
            started_at,
            decided_at: now,
            ended_at: None,
            resolved_at: None,
            resolution: None,
            acknowledged_by: None,
            transitions: Vec::new(),
            notified: Vec::new(),
            up_spans: Box::default(),
            latest: Box::default(),
            scheduled: Box::default(),
        }
    }

    /// The time from start to end, or `None` while the incident is open.
    #[must_use]
    pub fn duration(&self) -> Option<Duration> {
        self.ended_at.map(|end| end.since(self.started_at))
    }

    /// When the monitor recovered, if only flapping keeps the incident open.
    #[must_use]
    pub fn up_since(&self) -> Option<Time> {
        self.up_spans.since.filter(|_| self.is_open())
    }

    /// The start of the current failure: that of the incident, of its scope, or of a relapse during flapping.
    pub(crate) fn failing_since(&self) -> Time {
        let scoped = self.last_scoped().and_then(|it| it.since);
        let relapsed = self.up_spans.ended.last().map(|&(_, at)| at);
        scoped.max(relapsed).unwrap_or(self.started_at)
    }

    /// The opening, or the last widening or relapse that was notified.
    pub(crate) fn last_page(&self) -> Option<&Transition> {
        let is_page = |it: &&Transition| it.kind == TransitionKind::Opened || it.pages_again();
        self.transitions.iter().rfind(is_page)
    }

    /// When it opened, or last widened or relapsed. This includes a relapse that was not notified.
    #[must_use]
    pub fn failed_at(&self) -> Time {
        self.failed_at_given(self.last_page().map(|it| it.at))
    }

    /// Like [`Self::failed_at`], but not in the future after the clock was set back.
    pub(crate) fn failed_at_on_current_clock(&self) -> Time {
        self.failed_at_given(self.last_page().map(|it| self.time_of(it)))
    }

    fn failed_at_given(&self, paged_at: Option<Time>) -> Time {
        let relapsed_at = self.up_spans.ended.last().map(|&(_, at)| at);
        paged_at.max(relapsed_at).unwrap_or(self.decided_at)
    }

    /// How much of its duration the monitor was up; `None` unless it flapped and has ended.
    #[must_use]
    pub fn up_duration(&self) -> Option<Duration> {
        self.up_spans.total(self.ended_at?)
    }

    /// Whether the incident is unresolved, acknowledged or not.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.status != IncidentStatus::Resolved
    }

    /// Whether a channel was sent the opening, or a copy as a fallback channel.
    #[must_use]
    pub fn has_alerted(&self, channel: ChannelId) -> bool {
        self.notified
            .iter()
            .any(|it| it.channel == channel && it.opened)
            || self
                .scheduled
                .handoffs
                .copies
                .iter()
                .any(|(to, _)| *to == channel)
    }

    /// The number of the last transition; 0 before the first.
    #[must_use]
    pub fn seq(&self) -> u32 {
        self.transitions.last().map_or(0, |t| t.seq)
    }

    /// Resolves the incident, clamping `at` between its start and `now`. The caller must then
    /// [`add`](Self::add) the transition.
    pub fn end(&mut self, resolution: Resolution, at: Time, now: Time) {
        self.status = IncidentStatus::Resolved;
        self.resolution = Some(resolution);
        self.ended_at = Some(at.min(now).max(self.started_at));
        self.resolved_at = Some(now);
        if let Some(jumps) = &mut self.latest.jumps {
            jumps.ended_at = Some(at.min(now).max(jumps.resumed_at));
        }
    }

    /// Appends a transition with the current scope. The caller must first update the status, the
    /// scope and any other affected fields.
    pub fn add(
        &mut self,
        kind: TransitionKind,
        author: Author,
        evidence: Option<Evidence>,
        now: Time,
    ) {
        if evidence.is_some() || kind == TransitionKind::Resolved {
            self.latest.evidence = None;
        }
        let transition = Transition {
            seq: self.seq() + 1,
            kind,
            at: now,
            by: author.by,
            note: author.note,
            scope: self.scope,
            since: None,
            evidence,
        };
        if transition.failing_votes().is_some() {
            self.latest.snapshot = None;
        }
        self.transitions.push(transition);
    }

    /// The last transition that set the scope.
    #[must_use]
    pub fn last_scoped(&self) -> Option<&Transition> {
        let mut newest_first = self.transitions.iter().rev();
        newest_first.find(|t| t.kind.sets_scope())
    }

    /// The last transition that set the scope, if it is a narrowing.
    pub(crate) fn last_narrowing(&self) -> Option<&Transition> {
        self.last_scoped()
            .filter(|it| it.kind == TransitionKind::Narrowed)
    }

    /// The first transition since which the scope has not changed.
    pub(crate) fn last_scope_change(&self) -> Option<&Transition> {
        let newest_first = self.transitions.iter().rev();
        newest_first.take_while(|t| t.scope == self.scope).last()
    }
}

impl TransitionKind {
    #[must_use]
    pub const fn sets_scope(self) -> bool {
        matches!(self, Self::Opened | Self::Widened | Self::Narrowed)
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Subject {
    /// A monitor, a heartbeat or an incoming alert.
    Monitor(MonitorDetails),
    /// A cause in Vigilmon itself, such as `region_lost:us-east`.
    System(SystemDetails),
}

/// The monitor details shown in notifications and on pages.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MonitorDetails {
    pub id: MonitorId,
    pub name: String,
    /// The name of the check type.
    pub kind: String,
    /// The target without user info and with query values replaced by `…`. Empty for a heartbeat.
    pub target: String,
    pub invert: bool,
    pub labels: BTreeMap<String, String>,
    pub annotations: Annotations,
    pub project: ProjectId,
}

impl MonitorDetails {
    /// The `kind` of a heartbeat.
    pub const HEARTBEAT: &str = "heartbeat";

    #[must_use]
    pub fn is_heartbeat(&self) -> bool {
        self.kind == Self::HEARTBEAT
    }

    /// The `kind` of an incoming alert.
    pub(crate) const INCOMING: &str = "alert";

    #[must_use]
    pub const fn is_incoming(&self) -> bool {
        self.kind.as_str().eq_ignore_ascii_case(Self::INCOMING)
    }
}

/// The details of a system incident shown in notifications and on pages.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SystemDetails {
    /// The region, channel name or directory that the reason code refers to.
    pub resource: String,
    /// One human-readable line.
    pub summary: String,
    /// Names of the affected objects, worst first, limited to [`AFFECTED_MAX`].
    pub affected: Vec<String>,
    pub project: ProjectId,
}

/// The maximum number of affected names in a system incident.
pub const AFFECTED_MAX: usize = 50;

/// An event in an incident's timeline.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Transition {
    /// From 1, without gaps.
    pub seq: u32,
    pub kind: TransitionKind,
    /// When the transition was decided.
    pub at: Time,
    /// The author of a manual action.
    pub by: Option<String>,
    /// The author's note.
    pub note: String,
    /// The scope after the transition.
    pub scope: Scope,
    /// For a scope change, when its condition began, which is before the decision. `None` for other
    /// transitions and in incidents stored by the first release.
    pub since: Option<Time>,
    /// `None` for system incidents and operator actions that decide nothing.
    pub evidence: Option<Evidence>,
}

/// The author and note of a manual action. Automatic transitions use the default.
#[derive(Clone, Debug, Default)]
pub struct Author {
    pub by: Option<String>,
    pub note: String,
}

impl Author {
    /// Creates an author with a note, which may be empty.
    #[must_use]
    pub fn of(by: String, note: impl Into<String>) -> Self {
        Self {
            by: Some(by),
            note: note.into(),
        }
    }
}

/// The basis of a transition: a permanent answer to "why was I paged?".
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Evidence {
    /// The deciding rule, as one human-readable line.
    pub rule: String,
    /// The quorum policy: `majority`, `any`, `all` or a number.
    pub policy: String,
    /// How many regions must agree.
    pub required: u8,
    /// What would have changed the decision, as one human-readable line.
    pub counterfactual: String,
    /// Every assigned region with its vote, sorted. Empty for a heartbeat.
    pub regions: Vec<RegionEvidence>,
    /// `None` for monitors that agents check.
    pub heartbeat: Option<HeartbeatDetails>,
}

vigilmon_model::keyword_enum! {
    /// The state of a region's vote when a transition was decided.
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum VoteState {
        /// Voted Down.
        Failing = "failing";
        /// Voted Up.
        Passing = "passing";
        /// The vote was older than the window, or the region's agents are gone.
        Stale = "stale";
        /// No vote yet, inconclusive, blind or quarantined.
        Abstaining = "abstaining";
    }
}

impl FromStr for VoteState {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(text).ok_or_else(|| InvalidKeyword {
            value: text.to_owned(),
            allowed: "failing, passing, stale or abstaining",
        })
    }
}

/// One region's part in a decision.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RegionEvidence {
    pub region: Region,
    pub vote_state: VoteState,
    /// Whether the Down vote was confirmed.
    pub confirmed: bool,
    /// Why the region abstains or is stale. Empty if it voted.
    pub no_vote_reason: String,
    /// The newest result of each agent.
    pub agents: Vec<AgentEvidence>,
}

/// One agent's part in a decision.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AgentEvidence {
    pub agent: AgentId,
    /// The outcome of the newest result, if any.
    pub outcome: Option<OutcomeKind>,
    /// Why the outcome was not Up.
    pub reason: Option<Reason>,
    /// The age of its newest result when the transition was decided.
    pub age: Duration,
    /// The start of the current streak of results with the same outcome.
    pub streak_started_at: Option<Time>,
    /// The length of that streak.
    pub streak_length: u32,
    /// The trace of the newest check, if known.
    pub trace: Option<Arc<CheckTrace>>,
}

/// A channel that was notified of an incident. It receives the resolution even if the routes
/// change.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NotifiedChannel {
    pub channel: ChannelId,
    /// The event filter of the matching route at the time of the notification. Empty means all.
    pub events: Vec<String>,
    /// Whether `incident.opened` was put in its outbox.
    pub opened: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_status_or_scope_is_rejected_with_the_allowed_words() {
        assert_eq!(
            "gone".parse::<IncidentStatus>().unwrap_err().to_string(),
            "invalid value `gone` (expected open, acknowledged or resolved)"
        );
        let error = "local".parse::<Scope>().unwrap_err();
        assert_eq!(error.allowed, "global, regional or system");
    }
}

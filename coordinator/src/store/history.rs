//! The history: what is appended to it and asked of it.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use vigilmon_common::heartbeat::{PINGS_KEPT, Ping};
use vigilmon_common::id::{AgentId, ChannelId, IncidentId, MonitorId, ProjectId};
use vigilmon_common::incident::Incident;
use vigilmon_common::name::Region;
use vigilmon_common::response_times::{HOUR, Timing};
use vigilmon_common::result::{CheckResult, Run};
use vigilmon_common::simulation::RecordedResult;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Mark, Marked, Span};

use super::CommitNo;

/// How old a group of results is before it is sorted by monitor. A reader looks through all that are
/// younger, and through those that came since the last sorting.
pub const SEAL_AGE: Duration = Duration::from_mins(6);

/// Numbers groups of results, from 1, over restarts.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct HistoryNo(pub u64);

/// A result and the region that it votes for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RegionResult {
    /// The region of the agent.
    pub region: Region,
    /// What the check saw.
    pub result: CheckResult,
}

impl RegionResult {
    /// The key under which it is stored once.
    #[must_use]
    pub fn natural_key(&self) -> (MonitorId, AgentId, Run) {
        (self.result.monitor, self.result.agent, self.result.run)
    }

    pub(super) fn recorded(self, backfilled: bool) -> RecordedResult {
        RecordedResult {
            region: self.region,
            result: self.result,
            backfilled,
        }
    }

    /// What summaries take of it.
    pub(super) fn timing(&self) -> Timing {
        Timing {
            agent: self.result.agent,
            run: self.result.run,
            region: self.region.clone(),
            started: self.result.started,
            outcome: self.result.outcome.kind(),
            took: self.result.took,
            phases: self.result.phases,
        }
    }
}

/// A group of results as it was appended.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Chunk {
    /// Its number.
    pub no: HistoryNo,
    /// Whether it came by a Backfill: its results make no votes.
    pub back_filled: bool,
    /// The results, in the order of the call.
    pub results: Vec<RegionResult>,
}

/// A ping and what is kept of its body.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StoredPing {
    /// The ping.
    pub ping: Ping,
    /// Its body; `None` where it had none, or none of it is kept.
    pub body: Option<Bytes>,
}

/// In which of its heartbeat's places a ping lies: the newest takes that of the oldest.
pub(super) fn ping_place(ping: &Ping) -> u8 {
    u8::try_from(ping.n % PINGS_KEPT as u64).expect("fewer than 256 are kept")
}

/// Which results of a monitor are wanted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ResultQuery {
    /// The monitor.
    pub monitor: MonitorId,
    /// Only of this region.
    pub region: Option<Region>,
    /// Started at or after this.
    pub from: Time,
    /// Started before this.
    pub to: Time,
    /// At most this many.
    pub limit: usize,
}

impl ResultQuery {
    /// All results of a monitor that started in a period.
    pub(super) const fn all(monitor: MonitorId, period: Span) -> Self {
        Self {
            monitor,
            region: None,
            from: period.from,
            to: period.to,
            limit: usize::MAX,
        }
    }

    /// Whether a result is one of those wanted, the limit aside.
    pub(super) fn takes(&self, found: &RegionResult) -> bool {
        found.result.monitor == self.monitor
            && (self.from..self.to).contains(&found.result.started)
            && self.region.as_ref().is_none_or(|r| *r == found.region)
    }

    /// Newest first, each natural key once (the earliest start of it), no more than the limit.
    pub(super) fn select(&self, mut found: Vec<RegionResult>) -> Vec<RegionResult> {
        found.sort_by_key(|r| (r.result.agent, r.result.run, r.result.started));
        found.dedup_by_key(|r| r.natural_key());
        found.sort_by_key(|r| (Reverse(r.result.started), r.result.agent, r.result.run));
        found.truncate(self.limit);
        found
    }
}

/// Keeps one copy of each of a monitor's results. A result that arrived both live and backfilled was a vote.
pub(super) fn deduplicate(found: &mut Vec<RecordedResult>) {
    found.sort_by_cached_key(|r| (r.result.agent, r.result.run, r.backfilled, r.result.started));
    found.dedup_by_key(|r| (r.result.agent, r.result.run));
}

/// Days since the Unix epoch, UTC: results are dropped by the day on which they started.
pub(super) fn day_of(time: Time) -> i64 {
    time.as_millis().div_euclid(DAY_MILLIS)
}

const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;

/// The time under which a mark is kept: its end. That the engine ran is marked again every minute
/// with a later end, so it lies under its begin.
pub(super) fn kept_under(mark: &Mark) -> Time {
    match mark.what {
        Marked::Running => mark.from,
        Marked::Unjudged(_) | Marked::Down(..) => mark.to.unwrap_or(Time::FAR_FUTURE),
    }
}

/// The hour of its day, UTC.
pub(super) fn hour_of_day(time: Time) -> u8 {
    let hour = time.as_millis().rem_euclid(DAY_MILLIS) / (60 * 60 * 1000);
    u8::try_from(hour).expect("a day has 24 hours")
}

/// Months since the begin of year 0, UTC: summaries are dropped by the month of their hour.
pub(super) fn month_of(time: Time) -> i32 {
    let at = jiff::Timestamp::from_millisecond(time.as_millis());
    let date = at.map(|at| at.to_zoned(jiff::tz::TimeZone::UTC).date());
    date.map_or(0, |date| {
        i32::from(date.year()) * 12 + i32::from(date.month()) - 1
    })
}

/// How long after its end an hour is summarised: by then its results are sealed, save late ones, which
/// have it summarised again.
pub const SUMMARY_AGE: Duration = Duration::from_mins(20);

/// Whether an hour is old enough to be summarised.
pub(super) fn is_due(hour: Time, now: Time) -> bool {
    hour + HOUR + SUMMARY_AGE <= now
}

/// One thing for the history, beside results.
#[derive(Clone, Debug, PartialEq)]
pub enum HistoryRecord {
    /// Somebody did something.
    Audit(AuditEntry),
    /// A notification was tried.
    Delivery(DeliveryRecord),
    /// An agent was, or is, assigned to a monitor.
    Span(AssignmentSpan),
    /// A closed incident leaves the state.
    Incident(Box<Incident>),
    /// Watchers are told of a transition.
    Event(EventRecord),
}

impl HistoryRecord {
    /// As it is kept: an event and an audit entry know the commit that brought them, which tells
    /// in which order those of one millisecond came.
    pub(super) fn placed(mut self, id: PendingId) -> Self {
        match &mut self {
            Self::Event(event) => event.cursor = id,
            Self::Audit(entry) => entry.place = id,
            Self::Delivery(_) | Self::Span(_) | Self::Incident(_) => {}
        }
        self
    }
}

/// Where a record waits in the state: its commit and its place within it.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct PendingId {
    /// The commit that brought it.
    pub commit: CommitNo,
    /// Its place among the changes of that commit.
    pub place: u32,
}

impl PendingId {
    /// Before every record.
    pub const START: Self = Self {
        commit: CommitNo(0),
        place: 0,
    };

    /// Behind every record of a commit.
    #[must_use]
    pub const fn end_of(commit: CommitNo) -> Self {
        let place = u32::MAX;
        Self { commit, place }
    }
}

/// A record on its way from the state to the history.
#[derive(Clone, Debug, PartialEq)]
pub struct PendingRecord {
    /// Where it waits.
    pub id: PendingId,
    /// What it is.
    pub record: HistoryRecord,
}

/// That somebody did something.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AuditEntry {
    /// Where it stands among entries of one moment; [`PendingId::START`] until it is committed.
    pub place: PendingId,
    /// When.
    pub at: Time,
    /// Who: a token's label or id, or a part of Vigilmon.
    pub actor: String,
    /// What, such as `monitor.create`.
    pub action: String,
    /// To what, by kind and id: `monitor 0192…`.
    pub object: String,
    /// What it is called.
    pub name: String,
    /// What changed, in one line; carries no secret.
    pub detail: String,
    /// The project that it belongs to.
    pub project: ProjectId,
}

/// What watchers are told of a transition.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EventRecord {
    /// Where it stands among all events; [`PendingId::START`] until it is committed.
    pub cursor: PendingId,
    /// When it was decided.
    pub at: Time,
    /// Its type, such as `incident.opened`.
    pub event: String,
    /// What it is about: the `data` of webhooks, as JSON.
    pub data: String,
    /// The project that it belongs to.
    pub project: ProjectId,
}

/// One attempt to deliver a notification, or that it was settled without one.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DeliveryRecord {
    /// The outbox row.
    pub row: u64,
    /// The notification's key.
    pub key: String,
    /// The channel.
    pub channel: ChannelId,
    /// The incident, when it is about one.
    pub incident: Option<IncidentId>,
    /// The event's type, such as `incident.opened`.
    pub event: String,
    /// Which attempt, from 1; 0 when it was settled without one.
    pub attempt: u32,
    /// When the attempt began.
    pub at: Time,
    /// How long it took.
    pub took: Duration,
    /// What became of it.
    pub result: DeliveryResult,
    /// One line for people: `204 No Content`, `connection refused`; carries no secret.
    pub detail: String,
    /// What the message says first; empty in records of before it was kept.
    pub subject: String,
    /// The message itself, once it is settled, so that it can be sent again.
    pub message: Option<KeptMessage>,
    /// The one receiver of the channel that it went to; `None`: the channel as a whole.
    pub receiver: Option<String>,
    /// Which of several receivers did not take it.
    pub refusals: Vec<RefusalRecord>,
}

/// That a receiver of a channel with several did not take a message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RefusalRecord {
    /// Who.
    pub receiver: String,
    /// What was answered.
    pub detail: String,
    /// Whether it is not asked again about this message.
    pub is_final: bool,
}

impl DeliveryRecord {
    /// Whether it is of a `channel test`.
    #[must_use]
    pub fn is_test(&self) -> bool {
        self.event == "test"
    }

    /// Its place among those of its channel.
    #[must_use]
    pub const fn place(&self) -> DeliveryPlace {
        DeliveryPlace {
            at: self.at,
            row: self.row,
            attempt: self.attempt,
        }
    }
}

/// A delivery's place among those of its channel, by time.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct DeliveryPlace {
    /// When the attempt began.
    pub at: Time,
    /// The outbox row.
    pub row: u64,
    /// Which attempt.
    pub attempt: u32,
}

impl DeliveryPlace {
    /// Behind all of them.
    pub const END: Self = Self {
        at: Time::FAR_FUTURE,
        row: 0,
        attempt: 0,
    };
}

/// What of a settled row is kept beside its record.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct KeptMessage {
    /// The transition's number within its subject.
    pub seq: u32,
    /// Of which channel's undelivered message it is a copy.
    pub copy_of: Option<ChannelId>,
    /// The webhook body.
    pub body: String,
    /// Display names of regions, as they were.
    pub region_names: BTreeMap<Region, String>,
}

/// What became of an attempt.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum DeliveryResult {
    /// The receiver took it.
    Sent,
    /// It failed and is tried again.
    Failed,
    /// It is given up.
    Dead,
    /// It was not to be sent.
    Suppressed,
    /// A later message says it.
    Superseded,
}

impl DeliveryResult {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::Sent,
        Self::Failed,
        Self::Dead,
        Self::Suppressed,
        Self::Superseded,
    ];

    /// The word for it in all interfaces.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Sent => "sent",
            Self::Failed => "failed",
            Self::Dead => "dead",
            Self::Suppressed => "suppressed",
            Self::Superseded => "superseded",
        }
    }
}

/// A span in which an agent was to check a monitor. What was observed is judged against these.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AssignmentSpan {
    /// The monitor.
    pub monitor: MonitorId,
    /// The agent.
    pub agent: AgentId,
    /// The agent's region.
    pub region: Region,
    /// The interval during it.
    pub interval: Duration,
    /// Its begin; with monitor and agent its key.
    pub from: Time,
    /// Its end; `None` while it lasts. Recorded again when it ends.
    pub until: Option<Time>,
}

impl AssignmentSpan {
    /// Whether a part of it lies in `from..to`.
    pub(super) fn touches(&self, from: Time, to: Time) -> bool {
        self.from < to && self.until.is_none_or(|until| until > from)
    }
}

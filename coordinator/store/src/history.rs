//! The record and query types of the history store.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use vigilmon_common::heartbeat::{PINGS_KEPT, Ping};
use vigilmon_common::id::{AgentId, ChannelId, IncidentId, MonitorId, ProjectId};
use vigilmon_common::incident::{Incident, IncidentFilter};
use vigilmon_common::name::Region;
use vigilmon_common::response_times::HOUR;
use vigilmon_common::result::{CheckResult, Run};
use vigilmon_common::simulation::RecordedResult;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, Span, UptimeMark};

use super::CommitNo;

/// The minimum age at which a result group is compacted into per-monitor blocks. Readers scan all
/// groups that are not yet compacted.
pub const COMPACTION_AGE: Duration = Duration::from_mins(6);

/// How long raw results and events are kept.
pub const RAW_RETENTION: Duration = Duration::from_hours(7 * 24);

/// Whether compaction waits for a group whose newest result started at `latest`. It does not wait for a
/// group from a clock that was ahead, which would block all later groups until that date.
pub(super) fn is_too_recent(latest: Time, now: Time) -> bool {
    now < latest + COMPACTION_AGE && latest < now + COMPACTION_AGE
}

/// Finds the newest event to delete, given the events in cursor order. Deletion stops at the first
/// current event. An event that is dated in the future is deleted only with a later, expired one,
/// because a clock that is behind makes all events look like that.
pub(super) struct EventExpiry {
    expired_before: Time,
    pub(super) last: Option<PendingId>,
}

impl EventExpiry {
    pub(super) const fn new(expired_before: Time) -> Self {
        Self {
            expired_before,
            last: None,
        }
    }

    pub(super) fn visit(&mut self, event: &EventRecord) -> ControlFlow<()> {
        if event.at < self.expired_before {
            self.last = Some(event.cursor);
        } else if event.at <= self.expired_before + RAW_RETENTION {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }
}

/// The sequence number of a result group. It starts at 1 and continues across restarts.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct HistoryNo(pub u64);

/// A result and the region that it votes for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RegionResult {
    /// The region of the agent.
    pub region: Region,
    pub result: CheckResult,
}

impl RegionResult {
    /// The key by which results are deduplicated.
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
}

/// A group of results as it was appended.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Chunk {
    pub no: HistoryNo,
    /// Whether the results were backfilled, and therefore do not count as votes.
    pub back_filled: bool,
    /// The results, in the order in which they were appended.
    pub results: Vec<RegionResult>,
}

/// A ping and the retained part of its body.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StoredPing {
    pub ping: Ping,
    /// `None` if the ping had no body or none of it is retained.
    pub body: Option<Bytes>,
}

/// The index of a ping in its heartbeat's ring buffer.
pub(super) fn ring_index(ping: &Ping) -> u8 {
    u8::try_from(ping.n % PINGS_KEPT as u64).expect("the ring buffer has at most 256 slots")
}

/// A query for a project's archived incidents.
#[derive(Clone, Debug)]
pub struct IncidentQuery {
    pub project: ProjectId,
    /// When the coordinator opened them. Only this range of keys is scanned.
    pub decided: Span,
    /// Its monitor, period and labels apply before the limit. Its statuses are ignored.
    pub filter: Arc<IncidentFilter>,
    pub limit: usize,
}

impl IncidentQuery {
    /// All archived incidents of a project, for tests.
    #[must_use]
    pub fn all(project: ProjectId) -> Self {
        Self {
            project,
            decided: Span {
                from: Time::EPOCH,
                to: Time::FAR_FUTURE,
            },
            filter: Arc::default(),
            limit: usize::MAX,
        }
    }
}

/// A query for a monitor's results.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ResultQuery {
    pub monitor: MonitorId,
    /// `None` matches all regions.
    pub region: Option<Region>,
    /// The earliest start time, inclusive.
    pub from: Time,
    /// The latest start time, exclusive.
    pub to: Time,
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

    /// Whether a result matches the query, ignoring the limit.
    pub(super) fn matches(&self, found: &RegionResult) -> bool {
        found.result.monitor == self.monitor
            && (self.from..self.to).contains(&found.result.started)
            && self.region.as_ref().is_none_or(|r| *r == found.region)
    }

    /// Deduplicates by natural key (keeping the earliest start), sorts newest first, and applies
    /// the limit.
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
pub(super) const fn day_of(time: Time) -> i64 {
    time.as_millis().div_euclid(DAY_MILLIS)
}

pub(super) const fn start_of_day(day: i64) -> Time {
    Time::from_millis(day.saturating_mul(DAY_MILLIS))
}

const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;

/// The time by which a mark is indexed, normally its end. A `Running` mark is rewritten every
/// minute with a later end, so it is indexed by its start.
pub(super) fn index_time(mark: &UptimeMark) -> Time {
    match mark.state {
        MarkState::Running if mark.to.is_some() => mark.from,
        MarkState::Running | MarkState::Unevaluated(_) | MarkState::Down(..) => {
            mark.to.unwrap_or(Time::FAR_FUTURE)
        }
    }
}

/// The hour of the day in UTC.
pub(super) fn hour_of_day(time: Time) -> u8 {
    let hour = time.as_millis().rem_euclid(DAY_MILLIS) / (60 * 60 * 1000);
    u8::try_from(hour).expect("a day has 24 hours")
}

/// Months since the start of year 0, in UTC. Summaries expire by month.
pub(super) fn month_of(time: Time) -> i32 {
    let at = jiff::Timestamp::from_millisecond(time.as_millis());
    let date = at.map(|at| at.to_zoned_datetime(jiff::tz::TimeZone::UTC).date());
    date.map_or(0, |date| {
        i32::from(date.year()) * 12 + i32::from(date.month()) - 1
    })
}

/// The delay between the end of an hour and its summary, by which time its results are compacted.
/// Late results cause the summary to be recomputed.
pub const SUMMARY_AGE: Duration = Duration::from_mins(20);

/// Whether an hour is old enough to be summarised.
pub(super) fn is_due(hour: Time, now: Time) -> bool {
    hour + HOUR + SUMMARY_AGE <= now
}

/// A record for the history store, other than a result.
#[derive(Clone, Debug, PartialEq)]
pub enum HistoryRecord {
    Audit(AuditEntry),
    Delivery(DeliveryRecord),
    Span(AssignmentSpan),
    /// A closed incident that is archived from the state store.
    Incident(Box<Incident>),
    Event(EventRecord),
    Change(Box<crate::undo::ChangeRecord>),
}

impl HistoryRecord {
    /// Assigns events and audit entries their commit position, which orders records with the same
    /// timestamp.
    pub(super) fn with_position(mut self, id: PendingId) -> Self {
        match &mut self {
            Self::Event(event) => event.cursor = id,
            Self::Audit(entry) => entry.place = id,
            Self::Delivery(_) | Self::Span(_) | Self::Incident(_) | Self::Change(_) => {}
        }
        self
    }
}

/// The position of a pending history record: its commit and its index in that commit.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct PendingId {
    pub commit: CommitNo,
    /// The index among the commit's changes.
    pub place: u32,
}

impl PendingId {
    /// Before every record.
    pub const START: Self = Self {
        commit: CommitNo(0),
        place: 0,
    };

    /// The position after every record of a commit.
    #[must_use]
    pub const fn end_of(commit: CommitNo) -> Self {
        let place = u32::MAX;
        Self { commit, place }
    }
}

/// A record that is committed to the state store and not yet moved to the history store.
#[derive(Clone, Debug, PartialEq)]
pub struct PendingRecord {
    pub id: PendingId,
    pub record: HistoryRecord,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AuditEntry {
    /// Orders entries with the same timestamp. [`PendingId::START`] until the entry is committed.
    pub place: PendingId,
    pub at: Time,
    /// A token's label or ID, or a Vigilmon component.
    pub actor: String,
    /// For example `monitor.create`.
    pub action: String,
    /// The type and ID of the affected object: `monitor 0192…`.
    pub object: String,
    /// The object's name.
    pub name: String,
    /// A one-line description of the change, without secrets.
    pub detail: String,
    pub project: ProjectId,
}

/// A transition in the event stream.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EventRecord {
    /// The position in the stream. [`PendingId::START`] until the event is committed.
    pub cursor: PendingId,
    /// When the transition was decided.
    pub at: Time,
    /// The event type, such as `incident.opened`.
    pub event: String,
    /// The JSON payload, as in the `data` field of webhooks.
    pub data: String,
    pub project: ProjectId,
}

/// A delivery attempt, or the final outcome of a notification that was never attempted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DeliveryRecord {
    /// The ID of the outbox entry.
    pub entry_id: u64,
    /// The notification's idempotency key.
    pub key: String,
    pub channel: ChannelId,
    pub incident: Option<IncidentId>,
    /// The event's type, such as `incident.opened`.
    pub event: String,
    /// The attempt number, starting at 1, or 0 if there was no attempt.
    pub attempt: u32,
    /// When the attempt began.
    pub at: Time,
    /// The duration of the attempt.
    pub duration: Duration,
    pub result: DeliveryResult,
    /// One human-readable line without secrets, such as `204 No Content` or `connection refused`.
    pub detail: String,
    /// The notification's subject line. Empty in records from older versions.
    pub subject: String,
    /// The notification, kept for resending once its outcome is final.
    pub message: Option<StoredMessage>,
    /// The single recipient addressed, or `None` for the whole channel.
    pub receiver: Option<String>,
    /// Rejections by individual recipients.
    pub rejected_recipients: Vec<RejectedRecipientRecord>,
}

/// A rejection by one of a channel's recipients.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RejectedRecipientRecord {
    /// The recipient.
    pub receiver: String,
    /// The server's response.
    pub detail: String,
    /// Whether the notification will not be retried for this recipient.
    pub is_final: bool,
}

impl DeliveryRecord {
    /// Whether the delivery came from `channel test`.
    #[must_use]
    pub fn is_test(&self) -> bool {
        self.event == "test"
    }

    /// The position in the channel's delivery log.
    #[must_use]
    pub const fn cursor(&self) -> DeliveryCursor {
        DeliveryCursor {
            at: self.at,
            entry_id: self.entry_id,
            attempt: self.attempt,
        }
    }
}

/// A position in a channel's delivery log, ordered by time.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct DeliveryCursor {
    /// When the attempt began.
    pub at: Time,
    /// The ID of the outbox entry.
    pub entry_id: u64,
    pub attempt: u32,
}

impl DeliveryCursor {
    /// The position after all deliveries.
    pub const END: Self = Self {
        at: Time::FAR_FUTURE,
        entry_id: 0,
        attempt: 0,
    };
}

/// The content of a finished outbox entry, stored with its delivery record.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StoredMessage {
    /// The transition's number within its subject.
    pub seq: u32,
    /// For a copy of an undelivered notification, the original channel.
    pub copy_of: Option<ChannelId>,
    /// The webhook body.
    pub body: String,
    /// The regions' display names at the time.
    pub region_names: BTreeMap<Region, String>,
}

vigilmon_common::keyword_enum! {
    #[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
    pub enum DeliveryResult {
        /// The recipient accepted the notification.
        Sent = "sent";
        /// The attempt failed and will be retried.
        Failed = "failed";
        /// Delivery was abandoned.
        Dead = "dead";
        /// The notification was deliberately not sent.
        Suppressed = "suppressed";
        /// A later notification replaced this one.
        Superseded = "superseded";
    }
}

/// A period in which an agent was assigned to a monitor. Observed results are compared with these
/// periods.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AssignmentSpan {
    pub monitor: MonitorId,
    pub agent: AgentId,
    /// The agent's region.
    pub region: Region,
    /// The check interval during the span.
    pub interval: Duration,
    /// The start. The monitor, the agent and this time form the key.
    pub from: Time,
    /// The end, or `None` while ongoing. The span is stored again when it ends.
    pub until: Option<Time>,
}

impl AssignmentSpan {
    /// Whether the span overlaps `from..to`.
    pub(super) fn overlaps(&self, from: Time, to: Time) -> bool {
        self.from < to && self.until.is_none_or(|until| until > from)
    }
}

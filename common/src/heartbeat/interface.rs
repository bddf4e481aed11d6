//! The inputs, effects, durable state and views of a heartbeat's state machine.

use std::time::Duration;

use vigilmon_model::id::IncidentId;
use vigilmon_model::time::Time;

use super::{EarlyEnds, Heartbeat, HeartbeatStatus, Ping, Schedule, Signal};
use crate::incident::{ActionKind, Incident, IncidentLog};

/// An event for a heartbeat's state machine.
#[derive(Clone, Debug)]
pub enum Input<'a> {
    /// A stored ping. Ignored unless its sequence number is above the last one applied.
    Ping(&'a Ping),
    /// The heartbeat was saved: its specification, pause or labels may have changed.
    Saved(&'a Heartbeat),
    /// The heartbeat is being removed, which closes its open incident.
    Removed,
    /// The coordinator could not receive pings for a while.
    Downtime(Downtime),
    /// The wall clock was set back by this much, which must not lengthen intervals.
    SetBack(Duration),
    /// A user's name and their action on the open incident.
    Action(String, ActionKind),
    /// Fires due deadlines. Send it only after applying every ping that was read before the
    /// deadline.
    Tick,
}

/// A period of coordinator downtime, in which no pings could be received. Uses wall time.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Downtime {
    pub from: Time,
    pub to: Time,
    /// The part that did not elapse on the monotonic clock, because of a forward clock step or a
    /// suspend.
    pub stepped: Duration,
}

impl Downtime {
    #[must_use]
    pub fn length(&self) -> Duration {
        self.to.since(self.from)
    }

    /// Whether the downtime overlaps `from..=to`.
    #[must_use]
    pub fn touches(&self, from: Time, to: Time) -> bool {
        self.from <= to && self.to >= from
    }
}

/// A side effect for the caller to perform.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Commit the incident and send the notifications for its last transition. This is a copy from
    /// right after that transition.
    Transition(Box<Incident>),
    /// The status changed; for pages, events and metrics.
    Status {
        from: HeartbeatStatus,
        to: HeartbeatStatus,
    },
    /// [`super::HeartbeatState::unobserved`] was set or cleared, which may affect the
    /// `own_downtime` system incident.
    Unobserved,
    /// Commit [`super::HeartbeatState::durable`], which has a change that replaying pings would not
    /// restore.
    Save,
}

/// The heartbeat state that survives a restart. Replaying the stored pings after `seq` brings it up
/// to date.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Durable {
    /// The open incident, and the bookkeeping for earlier ones.
    pub incidents: IncidentLog,
    /// The sequence number of the last applied ping.
    pub seq: u64,
    /// The number of ping records so far, which is also the number of the newest.
    pub n: u64,
    /// The total number of pings, including aggregated ones.
    pub pings: u64,
    /// The latest ping other than `log`.
    pub last_ping: Option<LastPing>,
    pub last_success: Option<Time>,
    pub since: Option<Time>,
    /// The time from which the next deadline is calculated: the last ping, creation, resumption or
    /// schedule change. `None` if no deadline is armed yet.
    pub anchor: Option<Time>,
    /// How far short coordinator downtimes have postponed the current deadline.
    pub deadline_extension: Duration,
    /// The latest coordinator downtime within the window of the expected ping. Only a long one
    /// excuses a miss.
    pub downtime: Option<Downtime>,
    /// A missed ping that coordinator downtime may explain. Cleared by the next ping.
    pub unobserved: Option<Unobserved>,
    /// The runs in progress, oldest first.
    pub runs: Vec<OpenRun>,
    /// Ends that arrived without a start. Boxed, because most heartbeats have none.
    pub early_ends: Option<Box<EarlyEnds>>,
    pub last_run: Option<Duration>,
    /// The number of abandoned runs.
    pub never_finished: u64,
    /// The record numbers of the retained start pings of abandoned runs.
    pub abandoned_starts: Vec<u64>,
    /// Set by a manual resolution while pings are missing. The status stays down, and a miss alerts no sooner
    /// than an hour after the resolution.
    pub muted: bool,
    /// The time of the latest success or failure ping. Older ones that arrive later do not affect
    /// incidents.
    pub last_finished_at: Option<Time>,
    /// The heartbeat version that this state is based on, or 0 if none is recorded.
    pub version: u64,
    /// The stored bodies, oldest first. At most [`super::BODIES_KEPT`], and the newest failure's.
    pub bodies: Vec<StoredBody>,
}

/// A reference to a stored ping body.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StoredBody {
    /// The ping's store-wide sequence number.
    pub seq: u64,
    /// The ping's record number within the heartbeat.
    pub n: u64,
    /// The stored size, in bytes.
    pub size: u32,
    pub is_failure: bool,
}

/// The latest ping other than `log`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct LastPing {
    /// When its request was read.
    pub at: Time,
    pub signal: Signal,
}

/// A ping that was due during coordinator downtime.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Unobserved {
    pub due: Time,
    pub downtime: Downtime,
}

/// A run in progress.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OpenRun {
    /// The run ID, if the job sent one.
    pub rid: Option<Box<str>>,
    /// The record number of the start ping.
    pub n: u64,
    pub started: Time,
    /// Extra time allowed, because the run may have ended during coordinator downtime.
    pub extra_grace: Duration,
    /// Whether the run overlaps a long coordinator downtime, so that even a retried end ping may be
    /// lost.
    pub end_may_be_lost: bool,
    /// Whether the run has exceeded the maximum run time.
    pub overrun: bool,
    /// Whether a closed incident already covered this run, so that its overrun opens no new one.
    pub is_reported: bool,
}

/// The heartbeat details that accompany an incident transition.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct HeartbeatDetails {
    /// The state after the transition.
    pub state: HeartbeatStatus,
    /// When pings are expected.
    pub schedule: Schedule,
    /// How late a ping may be.
    pub grace: Duration,
    /// The time of the latest ping other than `log`.
    pub last_ping_at: Option<Time>,
    /// When the missing ping was due.
    pub due_at: Option<Time>,
    /// How overdue the ping was at the transition.
    pub late: Option<Duration>,
}

/// The compact part of a heartbeat's state that lists sort and count by.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StatusSummary {
    pub status: HeartbeatStatus,
    pub since: Time,
    /// The time of the latest ping other than `log`.
    pub last_ping: Option<Time>,
    /// When the next ping is expected.
    pub due: Option<Time>,
    /// The time of the forced resolution, while it is still down without an open incident.
    pub muted_since: Option<Time>,
}

/// A heartbeat's detailed state, for display.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct View {
    pub status: HeartbeatStatus,
    pub since: Time,
    /// A one-line explanation of the status. May be empty.
    pub reason: String,
    /// When the next ping is expected. `None` if never pinged or paused.
    pub due: Option<Time>,
    /// When a missing ping opens an incident.
    pub deadline: Option<Time>,
    pub last_ping: Option<LastPing>,
    pub last_success: Option<Time>,
    pub last_run: Option<Duration>,
    /// The runs in progress, oldest first.
    pub runs: Vec<OpenRun>,
    /// The number of abandoned runs.
    pub never_finished: u64,
    /// The record numbers of the retained start pings of abandoned runs.
    pub abandoned_starts: Vec<u64>,
    /// A missed ping that coordinator downtime may explain.
    pub unobserved: Option<Unobserved>,
    pub pings: u64,
    /// The open incident.
    pub incident: Option<IncidentId>,
}

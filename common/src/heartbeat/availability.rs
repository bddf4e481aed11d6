//! Detects coordinator downtime, during which pings could not be received.
//!
//! The heartbeat owner polls at least every second. A gap of more than [`GAP_MAX`] between two
//! polls with open intake is downtime: the process was stopped, suspended, unable to commit or at
//! its connection limit, or the wall clock was set forward. The monotonic clock reveals when the
//! wall clock was set back. `state/downtime.rs` adjusts the deadlines.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::interface::Downtime;

/// How often the last time of availability is stored, for use after a restart.
pub const MARK_EVERY: Duration = Duration::from_secs(5);
/// A longer gap between two polls is downtime.
pub const GAP_MAX: Duration = Duration::from_secs(6);
/// A larger backward difference is a clock step rather than drift.
const SET_BACK_MIN: Duration = Duration::from_secs(1);
/// How long the server must stay below its connection limit, so that queued pings have been read.
const BACKLOG_DRAIN_TIME: Duration = Duration::from_secs(1);

/// Whether the servers can accept pings.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Intake {
    Open,
    /// The connection limit is reached, so pings may be queued unread.
    Full,
    /// The servers are starting or shutting down.
    Closed,
}

/// A discontinuity found by a poll.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Gap {
    /// Pings could not be received for a while.
    Downtime(Downtime),
    /// The wall clock was set back by this much.
    SetBack(Duration),
}

/// Tracks when pings could last be received.
#[derive(Clone, Debug)]
pub struct Availability {
    /// The wall time, and the monotonic time unless it predates the restart. `None` before the
    /// first poll ever.
    last_open: Option<(Time, Option<Duration>)>,
    /// When the connection limit was last reached, by the monotonic clock.
    last_full: Option<Duration>,
    intake: Intake,
}

impl Availability {
    /// Resumes from the stored time of availability.
    #[must_use]
    pub fn new(last_open: Option<Time>) -> Self {
        Self {
            last_open: last_open.map(|at| (at, None)),
            last_full: None,
            intake: Intake::Open,
        }
    }

    /// Compares the clocks with the previous poll. Call it on each wake-up, before processing pings
    /// and deadlines.
    pub fn look(&mut self, intake: Intake, wall: Time, monotonic: Duration) -> Option<Gap> {
        let since = |at: Duration| monotonic.saturating_sub(at);
        if intake == Intake::Full {
            self.last_full = Some(monotonic);
        }
        let was_full = self
            .last_full
            .is_some_and(|at| since(at) < BACKLOG_DRAIN_TIME);
        self.intake = match was_full && intake == Intake::Open {
            true => Intake::Full,
            false => intake,
        };
        let Some((last, last_monotonic)) = self.last_open else {
            self.last_open = Some((wall, Some(monotonic)));
            return None;
        };
        let expected = last + last_monotonic.map_or(Duration::ZERO, since);
        let back = expected.since(wall);
        if back > SET_BACK_MIN {
            self.last_open = Some((last - back, last_monotonic.or(Some(monotonic))));
            return Some(Gap::SetBack(back));
        }
        if self.intake != Intake::Open {
            return None;
        }
        self.last_open = Some((wall, Some(monotonic)));
        // A restart is always downtime, however short.
        let (gap_max, stepped) = match last_monotonic {
            Some(_) => (GAP_MAX, wall.since(expected)),
            None => (Duration::ZERO, Duration::ZERO),
        };
        (wall.since(last) > gap_max).then_some(Gap::Downtime(Downtime {
            from: last,
            to: wall,
            stepped,
        }))
    }

    /// The intake state at the last poll.
    #[must_use]
    pub const fn intake(&self) -> Intake {
        self.intake
    }

    /// The time of the last poll with open intake.
    #[must_use]
    pub fn last_open(&self) -> Time {
        self.last_open.map_or(Time::EPOCH, |(at, _)| at)
    }
}

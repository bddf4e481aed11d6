//! Whether pings could come in: own downtime, found by looking at two clocks.
//!
//! The owner of heartbeats looks at least every second. Where more than [`GAP_MAX`] lies between
//! two looks at which pings could come in, none could for a while: the process was down, stopped,
//! suspended or could not commit, the wall clock was set forward, or the server had no connection
//! free. The monotonic clock tells apart what the wall clock alone cannot: that it was set back.
//! `state/downtime.rs` says what follows for deadlines.

use std::time::Duration;

use super::interface::Downtime;
use crate::time::Time;

/// How often it is stored when pings could last come in, for the next start.
pub const MARK_EVERY: Duration = Duration::from_secs(5);
/// More between two looks is downtime.
pub const GAP_MAX: Duration = Duration::from_secs(6);
/// A clock that goes back by more was set; less is how clocks are.
pub const SET_BACK_MIN: Duration = Duration::from_secs(1);
/// The connection limit counts as reached until connections were free for so long: what waited for
/// one is read by then.
const FREE_FOR: Duration = Duration::from_secs(1);

/// Whether pings can come in, as the servers say.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Intake {
    /// They can.
    Open,
    /// The connection limit is reached: they may wait in connections that nobody reads yet.
    Full,
    /// The servers are not open yet, or close.
    Closed,
}

/// What a look found.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Gap {
    /// For a while no ping could come in.
    Downtime(Downtime),
    /// The wall clock was set back by so much.
    SetBack(Duration),
}

/// When pings could last come in.
#[derive(Clone, Debug)]
pub struct Availability {
    /// By the wall clock, and by the monotonic one unless that was before this start. `None`:
    /// nobody has looked yet.
    last_open: Option<(Time, Option<Duration>)>,
    /// When the connection limit was last reached, by the monotonic clock.
    last_full: Option<Duration>,
    intake: Intake,
}

impl Availability {
    /// Continues from what was stored before this start.
    #[must_use]
    pub fn new(last_open: Option<Time>) -> Self {
        Self {
            last_open: last_open.map(|at| (at, None)),
            last_full: None,
            intake: Intake::Open,
        }
    }

    /// Compares the clocks with the last look. Must be asked before pings and deadlines of each
    /// wake.
    pub fn look(&mut self, intake: Intake, wall: Time, monotonic: Duration) -> Option<Gap> {
        let since = |at: Duration| monotonic.saturating_sub(at);
        if intake == Intake::Full {
            self.last_full = Some(monotonic);
        }
        let was_full = self.last_full.is_some_and(|at| since(at) < FREE_FOR);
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
        // Before a start we were down, however short that was.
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

    /// Whether pings could come in at the last look.
    #[must_use]
    pub const fn intake(&self) -> Intake {
        self.intake
    }

    /// The last look at which they could.
    #[must_use]
    pub fn last_open(&self) -> Time {
        self.last_open.map_or(Time::EPOCH, |(at, _)| at)
    }
}

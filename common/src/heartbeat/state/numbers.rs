//! Assigns record numbers to pings, and aggregates those above the rate limit.
//!
//! Each second has [`STORED_A_SECOND`] individual records, plus one shared record per [`Kind`]. The
//! current second follows the pings' timestamps and never goes back, so a ping that a slow body
//! delays counts in the current one. A restart resets the count.

use vigilmon_model::time::Time;

use super::HeartbeatState;
use crate::heartbeat::{Ping, STORED_A_SECOND, Signal};

/// Only pings of the same type share a record.
#[derive(Clone, Copy, Debug)]
enum Kind {
    Success,
    Start,
    Failure,
    Log,
}

const KINDS: usize = 4;

impl Kind {
    const fn of(signal: Signal) -> Self {
        match signal {
            Signal::Success | Signal::Exit(0) => Self::Success,
            Signal::Start => Self::Start,
            Signal::Fail | Signal::Exit(_) => Self::Failure,
            Signal::Log => Self::Log,
        }
    }
}

/// An aggregate record. `n` is 0 until it is first used.
#[derive(Clone, Copy, Debug, Default)]
struct Shared {
    n: u64,
    count: u32,
}

/// The records of the current second.
#[derive(Clone, Debug, Default)]
pub(super) struct RecordCounter {
    /// Seconds since the Unix epoch.
    second: u32,
    stored: u32,
    shared: Option<Box<[Shared; KINDS]>>,
}

impl HeartbeatState {
    /// Assigns a ping its own record, or returns `false` if the rate limit is reached.
    pub(in crate::heartbeat) fn number(&mut self, ping: &mut Ping) -> bool {
        let second = u32::try_from(second(ping.at)).unwrap_or_default();
        if second > self.numbers.second {
            self.numbers = RecordCounter {
                second,
                ..RecordCounter::default()
            };
        }
        if self.numbers.stored >= STORED_A_SECOND {
            return false;
        }
        self.numbers.stored += 1;
        self.number_anyway(ping);
        true
    }

    /// Assigns a ping its own record, regardless of the rate limit.
    pub(in crate::heartbeat) fn number_anyway(&mut self, ping: &mut Ping) {
        self.durable.n += 1;
        self.durable.pings += 1;
        ping.n = self.durable.n;
        ping.total = self.durable.pings;
    }

    /// Adds a ping to this second's shared record for its type, discarding its run ID and body.
    pub(in crate::heartbeat) fn share(&mut self, ping: &mut Ping) {
        let shared = self.numbers.shared.get_or_insert_default();
        let row = &mut shared[Kind::of(ping.signal) as usize];
        if row.n == 0 {
            self.durable.n += 1;
            row.n = self.durable.n;
        }
        row.count = row.count.saturating_add(1);
        self.durable.pings += 1;
        ping.n = row.n;
        ping.count = row.count;
        ping.total = self.durable.pings;
        ping.shared = true;
        ping.rid = None;
        (ping.body_kept, ping.body_size) = (0, 0);
    }
}

/// Whole seconds since the Unix epoch.
pub(in crate::heartbeat) fn second(at: Time) -> i64 {
    at.as_millis().div_euclid(1000)
}

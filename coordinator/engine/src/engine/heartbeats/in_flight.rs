//! Tracks in-flight pings, so that a deadline waits for those that arrived in time.
//!
//! A ping is timestamped under the lock. A query made after a given time therefore sees every
//! unapplied ping from before that time, so a deadline cannot overtake a ping with a slow body.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SharedClock;

/// The timestamps of the unapplied pings of each heartbeat.
#[derive(Clone, Default)]
pub(crate) struct InFlightPings(Arc<Mutex<HashMap<MonitorId, Vec<Time>>>>);

impl InFlightPings {
    /// Registers a ping whose request headers were just read.
    pub(crate) fn begin(&self, heartbeat: MonitorId, clock: &SharedClock) -> InFlightPing {
        let mut all = self.0.lock();
        let at = clock.now();
        all.entry(heartbeat).or_default().push(at);
        drop(all);
        InFlightPing {
            all: self.clone(),
            heartbeat,
            at,
        }
    }

    /// Whether the heartbeat has an unapplied ping that was read by `time`. Call this only after
    /// the clock has reached `time`.
    pub(crate) fn any_read_by(&self, heartbeat: MonitorId, time: Time) -> bool {
        let all = self.0.lock();
        let times = all.get(&heartbeat);
        times.is_some_and(|times| times.iter().any(|at| *at <= time))
    }

    /// The timestamp of the oldest unapplied ping.
    pub(crate) fn oldest(&self) -> Option<Time> {
        self.0.lock().values().flatten().min().copied()
    }
}

/// A guard for a ping that is being read or stored. Drop it once the ping is applied or abandoned.
pub struct InFlightPing {
    all: InFlightPings,
    heartbeat: MonitorId,
    at: Time,
}

impl InFlightPing {
    #[must_use]
    pub const fn heartbeat(&self) -> MonitorId {
        self.heartbeat
    }

    /// The ping's timestamp: when its request headers were read.
    #[must_use]
    pub const fn at(&self) -> Time {
        self.at
    }
}

impl Drop for InFlightPing {
    fn drop(&mut self) {
        let mut all = self.all.0.lock();
        let Some(times) = all.get_mut(&self.heartbeat) else {
            return;
        };
        if let Some(index) = times.iter().position(|at| *at == self.at) {
            times.swap_remove(index);
        }
        if times.is_empty() {
            all.remove(&self.heartbeat);
        }
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_runtime::clock::SystemClock;

    use super::*;

    #[test]
    fn a_ping_holds_its_deadline_until_it_is_applied() {
        let clock = SystemClock::shared();
        let pings = InFlightPings::default();
        let (one, other) = (
            MonitorId::from_bytes([1; 16]),
            MonitorId::from_bytes([2; 16]),
        );
        let first = pings.begin(one, &clock);
        let second = pings.begin(one, &clock);
        let at = second.at();
        assert!(pings.any_read_by(one, at));
        assert!(!pings.any_read_by(one, first.at() - std::time::Duration::from_millis(1)));
        assert!(!pings.any_read_by(other, at));
        drop(first);
        assert!(pings.any_read_by(one, at));
        assert_eq!(pings.oldest(), Some(at));
        drop(second);
        assert!(!pings.any_read_by(one, at));
        assert!(pings.0.lock().is_empty());
    }
}

//! Decides when a stalled task or a failing leader is an [outage](super::outage), and when that ends.
//!
//! An outage ends only after a settling time without a relapse, so that a store that alternates between
//! failing and working causes one notification.

use std::time::Duration;

use crate::cluster::HOLD;

/// The time between two calls of [`StallTimer::tick`].
pub const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// A probe that takes this long restarts the settling time.
const PROBE_SLOW: Duration = Duration::from_secs(10);
const SETTLING_MAX: Duration = Duration::from_mins(1);

/// Times the probes of a running engine. It counts ticks instead of reading a clock, so that a suspended
/// process does not look stalled.
#[derive(Clone, Copy, Debug)]
pub struct StallTimer {
    alert_after: Duration,
    pending_for: Duration,
    healthy_for: Duration,
}

impl StallTimer {
    /// A timer whose settling time starts now.
    #[must_use]
    pub const fn new(alert_after: Duration) -> Self {
        Self {
            alert_after,
            pending_for: Duration::ZERO,
            healthy_for: Duration::ZERO,
        }
    }

    /// A timer that is settled until the first slow probe.
    #[must_use]
    pub const fn settled(alert_after: Duration) -> Self {
        Self {
            healthy_for: SETTLING_MAX,
            ..Self::new(alert_after)
        }
    }

    /// Records whether all tasks have responded to the current probe.
    pub fn tick(&mut self, have_responded: bool) {
        if have_responded {
            self.healthy_for = match self.is_slow() {
                true => Duration::ZERO,
                false => self.healthy_for + self.pending_for + PROBE_INTERVAL,
            };
            self.pending_for = Duration::ZERO;
        } else {
            self.pending_for += PROBE_INTERVAL;
        }
    }

    #[must_use]
    pub fn is_slow(&self) -> bool {
        self.pending_for >= PROBE_SLOW
    }

    /// The age of the current probe, if a notification is due.
    #[must_use]
    pub fn due(&self) -> Option<Duration> {
        (self.pending_for >= self.alert_after).then_some(self.pending_for)
    }

    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.pending_for.is_zero() && self.healthy_for >= self.alert_after.min(SETTLING_MAX)
    }
}

/// Adds up the time without a working leader since a failure. A leadership term only pauses it.
/// All times are monotonic.
#[derive(Clone, Copy, Debug)]
pub struct LeaderTimer {
    /// The time without a leader before `since`.
    earlier: Duration,
    /// When `has_leader` last changed.
    since: Duration,
    has_leader: bool,
}

impl LeaderTimer {
    /// Starts at the first database error.
    #[must_use]
    pub const fn start(now: Duration) -> Self {
        // A leader notices a failure up to `HOLD` after it began.
        Self::start_at(now.saturating_sub(HOLD))
    }

    pub(super) const fn start_at(since: Duration) -> Self {
        Self {
            earlier: Duration::ZERO,
            since,
            has_leader: false,
        }
    }

    pub(super) const fn is_running(&self) -> bool {
        !self.has_leader
    }

    /// Records that no leader works.
    pub fn resume(&mut self, now: Duration) {
        if std::mem::take(&mut self.has_leader) {
            self.since = self.since.max(now.saturating_sub(HOLD));
        }
    }

    /// Records that a leader works.
    pub fn pause(&mut self, now: Duration) {
        if !self.has_leader {
            (self.earlier, self.since, self.has_leader) = (self.total(now), now, true);
        }
    }

    /// The time without a leader.
    #[must_use]
    pub fn total(&self, now: Duration) -> Duration {
        match self.has_leader {
            true => self.earlier,
            false => self.earlier + now.saturating_sub(self.since),
        }
    }

    /// Whether the current term has lasted the settling time.
    #[must_use]
    pub fn is_settled(&self, alert_after: Duration, now: Duration) -> bool {
        self.has_leader && now >= self.since + alert_after.min(SETTLING_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(n: u64) -> Duration {
        Duration::from_secs(n)
    }

    /// Records the times at which an outage is notified and resolved, alternately.
    fn record(events: &mut Vec<u64>, is_due: bool, is_settled: bool, now: u64) {
        let is_open = !events.len().is_multiple_of(2);
        if is_open && is_settled || !is_open && is_due {
            events.push(now);
        }
    }

    #[test]
    fn a_stall_is_notified_once_and_resolved_after_the_settling_time() {
        // The delay, the durations of consecutive probes before the repair, and the events.
        let cases: [(u64, &[u64], &[u64]); 7] = [
            (60, &[58, 58, 58], &[]),
            (60, &[276], &[60, 336]),
            (60, &[70, 2, 2, 70], &[60, 204]),
            (60, &[70, 10, 10, 10, 10, 10, 10], &[60, 130]),
            (60, &[70, 10, 10, 10, 10, 10, 12], &[60, 192]),
            (10, &[12, 10, 12], &[10, 22, 32, 44]),
            (300, &[200, 400], &[500, 660]),
        ];
        for (delay, probes, expected) in cases {
            let (mut timer, mut events, mut now) = (StallTimer::settled(secs(delay)), vec![], 0);
            for &duration in probes.iter().chain(&[2; 100]) {
                for age in (2..=duration).step_by(2) {
                    now += 2;
                    timer.tick(age == duration);
                    record(&mut events, timer.due().is_some(), timer.is_settled(), now);
                }
            }
            assert_eq!(events, expected, "{probes:?}");
        }
    }

    #[test]
    fn a_term_only_pauses_the_outage() {
        // The seconds without and then with a leader, their repetitions before the repair, and the events.
        let cases: [(u64, u64, u64, &[u64]); 7] = [
            (1, 1, 1, &[]),
            (10, 5, 2, &[]),
            (30, 70, 5, &[]),
            (100, 1, 1, &[54, 160]),
            (1, 1, 100, &[54, 259]),
            (32, 9, 4, &[57, 215]),
            (2, 20, 10, &[154, 260]),
        ];
        for (without, with, repetitions, expected) in cases {
            let (mut running, mut events) = (None::<LeaderTimer>, Vec::new());
            for second in 0..1000 {
                let (now, cycle) = (secs(100 + second), without + with);
                if second / cycle < repetitions && second % cycle < without {
                    let timer = running.get_or_insert(LeaderTimer::start(now));
                    timer.resume(now);
                    record(&mut events, timer.total(now) >= secs(60), false, second);
                } else if let Some(timer) = &mut running {
                    timer.pause(now);
                    let ended = running.take_if(|it| it.is_settled(secs(60), now));
                    record(&mut events, false, ended.is_some(), second);
                }
            }
            assert_eq!(
                events, expected,
                "{without} s without, {with} s with a leader"
            );
        }
    }
}

//! Detection of agents whose system clock differs from the coordinator's.
//!
//! A timestamp that arrives late looks the same as one from a clock that is behind. Each keepalive
//! therefore yields two limits: the agent's timestamp gives a lower limit for the skew, and the
//! agent's reading of the coordinator's timestamp gives an upper limit. Network delay and paused
//! processes only widen this range, and a clock is skewed only if the whole range is out of tolerance.
//!
//! This module does not correct timestamps: see [`vigilmon_model::session::clock`].

use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::plural::pluralize;
use vigilmon_model::session::agent::KEEPALIVES_MISSED;
use vigilmon_model::session::clock::TOLERATED;
use vigilmon_model::session::coordinator::KEEPALIVE_INTERVAL;
use vigilmon_model::session::messages::Keepalive;
use vigilmon_model::time::Time;

use super::system::Cause;

/// The subject of the `clock_off` incident. All agents share one incident, because a wrong clock on
/// the coordinator affects all of them.
pub const ABOUT: &str = "agents";
/// A skewed clock counts as corrected within this limit. The margin to [`TOLERATED`] prevents flapping.
const CORRECTED: Duration = Duration::from_secs(4);
/// How long readings must agree. This outlasts a burst of keepalives that were queued during a stall.
const CONFIRM_AFTER: Duration = Duration::from_secs(12);
/// The longest delay assumed for older agents, which report no upper limit. A longer stall ends the
/// session.
const DELAY_MAX: Duration = KEEPALIVE_INTERVAL.saturating_mul(KEEPALIVES_MISSED);

/// What one keepalive shows about an agent's clock.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Reading {
    /// The clock is ahead by at least this many milliseconds, or behind if negative.
    Skewed(i64),
    /// The clock agrees with the coordinator's.
    InSync,
    /// The keepalive was delayed, or the skew is close to the limit.
    Inconclusive,
}

impl Reading {
    /// Evaluates a keepalive that arrived at `now`.
    #[must_use]
    pub fn of(keepalive: &Keepalive, now: Time) -> Self {
        let report = keepalive.health.clock;
        let agent_time = report.map_or(keepalive.clock, |report| report.system_time);
        let lower = agent_time.as_millis().saturating_sub(now.as_millis());
        let upper = report.map(|report| report.lead_millis);
        if lower > millis(TOLERATED) {
            Self::Skewed(lower)
        } else if upper.unwrap_or(lower + millis(DELAY_MAX)) < -millis(TOLERATED) {
            Self::Skewed(upper.unwrap_or(lower))
        } else if lower >= -millis(CORRECTED) && upper.unwrap_or(lower) <= millis(CORRECTED) {
            Self::InSync
        } else {
            Self::Inconclusive
        }
    }
}

/// A confirmed difference between an agent's clock and the coordinator's.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Skew {
    /// How far the agent's clock was ahead when the skew was confirmed. Negative if it was behind.
    pub ahead_millis: i64,
    /// When the skew was confirmed.
    pub since: Time,
}

impl Skew {
    /// When the skew began, or [`Time::EPOCH`] if that is unknown. Skew is not stored, so one that
    /// was confirmed during the warm-up may date from before the coordinator started.
    #[must_use]
    pub fn began(&self, warm_up_end: Time) -> Time {
        if self.since < warm_up_end {
            Time::EPOCH
        } else {
            self.since
        }
    }
}

/// The state of one agent's clock, which changes only after several readings agree.
#[derive(Clone, Copy, Debug, Default)]
pub struct SkewTracker {
    skew: Option<Skew>,
    /// The monotonic time since which all readings have contradicted `skew`.
    changing_since: Option<Duration>,
}

impl SkewTracker {
    pub fn on(&mut self, reading: Reading, now: Time, monotonic: Duration) {
        let next = match (reading, self.skew) {
            (Reading::Skewed(ahead_millis), None) => Some(Skew {
                ahead_millis,
                since: now,
            }),
            (Reading::InSync, Some(_)) => None,
            (Reading::Skewed(_), Some(_))
            | (Reading::InSync, None)
            | (Reading::Inconclusive, _) => {
                self.changing_since = None;
                return;
            }
        };
        let since = *self.changing_since.get_or_insert(monotonic);
        if monotonic.saturating_sub(since) >= CONFIRM_AFTER {
            self.skew = next;
            self.changing_since = None;
        }
    }

    /// Keeps the confirmed state for a new session, and discards unconfirmed readings.
    pub const fn reconnected(&mut self) {
        self.changing_since = None;
    }

    #[must_use]
    pub const fn skew(&self) -> Option<Skew> {
        self.skew
    }
}

/// The cause of the `clock_off` incident for these agents, given by name. `None` if there are none.
#[must_use]
pub fn cause(mut skewed: Vec<(String, Skew)>) -> Option<Cause> {
    let since = skewed.iter().map(|(_, skew)| skew.since).min()?;
    skewed.sort_by_key(|(_, skew)| std::cmp::Reverse(skew.ahead_millis.unsigned_abs()));
    let (name, worst) = skewed.first()?;
    let seconds = worst.ahead_millis.unsigned_abs().saturating_add(500) / 1000;
    let amount = vigilmon_model::duration::format(Duration::from_secs(seconds));
    let direction = match worst.ahead_millis > 0 {
        true => "ahead of",
        false => "behind",
    };
    let others = match skewed.len() - 1 {
        0 => String::new(),
        count => format!(" ({} also affected)", pluralize(count, "other agent")),
    };
    Some(Cause {
        code: ReasonCode::ClockOff,
        resource: ABOUT.to_owned(),
        summary: format!(
            "the clock of agent {name} is {amount} {direction} the coordinator's{others}; \
             synchronize the clocks with NTP"
        ),
        affected: skewed.into_iter().map(|(name, _)| name).collect(),
        since,
        project: ProjectId::DEFAULT,
    })
}

fn millis(span: Duration) -> i64 {
    i64::try_from(span.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use vigilmon_model::session::messages::{ClockReport, Health};

    const NOW: Time = Time::from_secs(1_000_000);

    /// A keepalive of an agent that is `skew` ms ahead, with these delays to and from the coordinator.
    fn keepalive(skew: i64, upstream: i64, downstream: i64) -> Keepalive {
        let clock = NOW.moved(skew - upstream);
        let report = ClockReport {
            system_time: clock,
            lead_millis: skew + downstream,
        };
        let health = Health {
            clock: Some(report),
            ..Health::default()
        };
        Keepalive {
            clock,
            have: None,
            health,
        }
    }

    #[test]
    fn a_skew_confirmed_during_the_warm_up_has_no_known_beginning() {
        let skew = Skew {
            ahead_millis: 30_000,
            since: NOW,
        };
        assert_eq!(skew.began(NOW.moved(1)), Time::EPOCH);
        assert_eq!(skew.began(NOW), NOW);
    }

    #[test]
    fn delay_is_never_mistaken_for_skew_or_for_its_correction() {
        let delays = [0, 900, 6_000, 600_000];
        for (up, down) in delays
            .into_iter()
            .flat_map(|up| delays.map(|down| (up, down)))
        {
            for skew in [-5_000, 0, 5_000] {
                let reading = Reading::of(&keepalive(skew, up, down), NOW);
                assert!(!matches!(reading, Reading::Skewed(_)), "{skew} {up} {down}");
            }
            for skew in [-4_001, 4_001] {
                assert_ne!(
                    Reading::of(&keepalive(skew, up, down), NOW),
                    Reading::InSync
                );
            }
        }
        for skew in [-5_001, 5_001] {
            assert_eq!(
                Reading::of(&keepalive(skew, 0, 0), NOW),
                Reading::Skewed(skew)
            );
        }
    }

    #[test]
    fn a_corrected_system_clock_is_in_sync_without_a_restart() {
        let mut keepalive = keepalive(0, 10, 10);
        keepalive.clock = NOW.moved(60_000);
        assert_eq!(Reading::of(&keepalive, NOW), Reading::InSync);
    }

    #[test]
    fn an_older_agent_is_behind_only_by_more_than_a_session_can_stall() {
        let read = |skew| {
            let mut keepalive = keepalive(skew, 0, 0);
            keepalive.health.clock = None;
            Reading::of(&keepalive, NOW)
        };
        assert_eq!(read(6_000), Reading::Skewed(6_000));
        assert_eq!(read(0), Reading::InSync);
        assert_eq!(read(-19_000), Reading::Inconclusive);
        assert_eq!(read(-21_000), Reading::Skewed(-21_000));
    }

    #[test]
    fn the_state_changes_only_after_readings_agree_for_a_while() {
        let (mut tracker, mut monotonic) = (SkewTracker::default(), Duration::ZERO);
        let mut feed = |reading, count| {
            for _ in 0..count {
                monotonic += KEEPALIVE_INTERVAL;
                tracker.on(reading, NOW, monotonic);
            }
            tracker.skew().is_some()
        };
        assert!(!feed(Reading::Skewed(9_000), 3));
        assert!(!feed(Reading::Inconclusive, 1));
        assert!(!feed(Reading::Skewed(9_000), 3));
        assert!(feed(Reading::Skewed(9_000), 1));
        assert!(feed(Reading::Inconclusive, 100));
        assert!(feed(Reading::InSync, 3));
        assert!(!feed(Reading::InSync, 1));
    }
}

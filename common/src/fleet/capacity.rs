//! Compares the number of monitors assigned to a region's agents with an agent's limit.
//!
//! The assignment ignores the limit, and an agent rejects the excess itself (see
//! [`vigilmon_model::session::agent`]). This module only decides what to report about it.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::name::Region;
use vigilmon_model::session::agent::MONITORS_MAX;

use super::assignment::REPLICAS;

/// The number of monitors from which an agent is near its limit: 90%.
const NEAR_LIMIT: usize = MONITORS_MAX / 10 * 9;
/// How often the coordinator logs that a region is over capacity.
const LOG_INTERVAL: Duration = Duration::from_secs(3600);

/// How the busiest agent of a region compares with the limit.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Level {
    /// Below 90% of the limit.
    Normal,
    /// From 90% of the limit up to the limit.
    Near,
    /// Above the limit, so it rejects monitors.
    Over,
}

/// The monitors of all projects that are assigned to the agents of one region.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Load {
    agents: usize,
    busiest: usize,
    total: usize,
}

impl Load {
    /// Adds an agent with this number of assigned monitors.
    pub fn add_agent(&mut self, monitors: usize) {
        self.agents += 1;
        self.busiest = self.busiest.max(monitors);
        self.total += monitors;
    }

    /// The estimated load after the region's number of active monitors has changed by `growth`.
    /// It is exact for up to [`REPLICAS`] agents with the same capabilities.
    #[must_use]
    pub fn after(self, growth: isize) -> Self {
        let Ok(agents @ 1..) = isize::try_from(self.agents) else {
            return self;
        };
        let assignments = growth.saturating_mul(self.replicas().cast_signed());
        Self {
            agents: self.agents,
            busiest: self.busiest.saturating_add_signed(assignments / agents),
            total: self.total.saturating_add_signed(assignments),
        }
    }

    /// The number of monitors assigned to the busiest agent.
    #[must_use]
    pub const fn busiest(self) -> usize {
        self.busiest
    }

    /// How the busiest agent compares with the limit.
    #[must_use]
    pub const fn level(self) -> Level {
        match self.busiest {
            ..NEAR_LIMIT => Level::Normal,
            NEAR_LIMIT..=MONITORS_MAX => Level::Near,
            _ => Level::Over,
        }
    }

    /// The number of agents with which a region at a higher level returns to [`Level::Normal`].
    #[must_use]
    pub fn agents_needed(self) -> usize {
        let monitors = self.total / self.replicas().max(1);
        (monitors * REPLICAS / NEAR_LIMIT + 1).max(self.agents.max(REPLICAS) + 1)
    }

    /// The warning for a save, if the region is over capacity. It has no counts, because they can
    /// include other projects. `is_shared` means that the region belongs to another project.
    #[must_use]
    pub fn warning(self, region: &Region, is_shared: bool) -> Option<String> {
        (self.level() == Level::Over).then(|| {
            let fix = if is_shared {
                "ask the operator to add agents to the region, or use another region".to_owned()
            } else {
                format!(
                    "add agents to the region (each monitor runs on {REPLICAS} of them, so it \
                     needs at least {})",
                    REPLICAS + 1
                )
            };
            format!(
                "region {region} exceeds the limit of {MONITORS_MAX} monitors per agent, so some \
                 monitors may not be checked there; {fix}"
            )
        })
    }

    fn replicas(self) -> usize {
        self.agents.min(REPLICAS)
    }
}

/// Limits the log to one warning per region and hour.
#[derive(Debug, Default)]
pub struct LogLimiter {
    logged_at: BTreeMap<Region, Duration>,
}

impl LogLimiter {
    /// Whether to log a warning about the region now. `now` is monotonic.
    pub fn should_log(&mut self, region: &Region, load: Load, now: Duration) -> bool {
        if load.level() != Level::Over {
            return false;
        }
        self.logged_at.retain(|_, at| now < *at + LOG_INTERVAL);
        let is_due = !self.logged_at.contains_key(region);
        if is_due {
            self.logged_at.insert(region.clone(), now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(agents: &[usize]) -> Load {
        let mut load = Load::default();
        for &monitors in agents {
            load.add_agent(monitors);
        }
        load
    }

    #[test]
    fn the_busiest_agent_determines_the_level() {
        assert_eq!(load(&[89_999, 5]).level(), Level::Normal);
        assert_eq!(load(&[5, 90_000]).level(), Level::Near);
        assert_eq!(load(&[100_000]).level(), Level::Near);
        assert_eq!(load(&[100_001, 5, 5]).level(), Level::Over);
    }

    #[test]
    fn new_monitors_are_divided_only_among_three_or_more_agents() {
        assert_eq!(load(&[]).after(200_000).level(), Level::Normal);
        assert_eq!(load(&[10]).after(60).busiest(), 70);
        assert_eq!(load(&[10, 10]).after(60).busiest(), 70);
        assert_eq!(load(&[10, 10, 10]).after(60).busiest(), 50);
        assert_eq!(load(&[100_001]).after(-1).level(), Level::Near);
    }

    #[test]
    fn the_number_of_agents_needed_accounts_for_replicas() {
        assert_eq!(load(&[100_001]).agents_needed(), 3);
        assert_eq!(load(&[100_001, 100_001]).agents_needed(), 3);
        assert_eq!(load(&[200_000]).agents_needed(), 5);
        assert_eq!(load(&[100_001, 5, 5]).agents_needed(), 4);
    }

    #[test]
    fn each_region_is_logged_once_per_interval() {
        let (a, b) = (Region::parse("a").unwrap(), Region::parse("b").unwrap());
        let (mut limiter, over) = (LogLimiter::default(), load(&[100_001]));
        assert!(!limiter.should_log(&a, load(&[100_000]), Duration::ZERO));
        assert!(limiter.should_log(&a, over, Duration::ZERO));
        assert!(!limiter.should_log(&a, over, LOG_INTERVAL / 2));
        assert!(limiter.should_log(&b, over, LOG_INTERVAL / 2));
        assert!(limiter.should_log(&a, over, LOG_INTERVAL));
    }
}

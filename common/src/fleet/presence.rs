//! Detects regions without agents. A region that has monitors but no agent for [`LOST_AFTER`] gets
//! one system incident, whether or not its monitors can still reach a quorum.
//!
//! Nothing is reported during the [`WARM_UP`] after startup, while agents reconnect.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::name::Region;
use crate::time::Time;

/// How long a region can have no agent before an incident opens.
pub const LOST_AFTER: Duration = Duration::from_secs(60);
/// How long reports are suppressed after startup.
pub const WARM_UP: Duration = Duration::from_secs(90);

/// A change in a region.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Input {
    /// The new number of connected agents.
    Agents(u32),
    /// The new number of assigned monitors, excluding paused ones.
    Monitors(u32),
}

/// A change for the caller to make to a region's incident.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Effect {
    /// The region is lost: open its incident.
    Lost {
        region: Region,
        /// When the last agent disconnected.
        since: Time,
    },
    /// An agent has connected, or no monitors remain: resolve the incident.
    Back {
        region: Region,
    },
}

#[derive(Debug, Default)]
struct Seen {
    agents: u32,
    monitors: u32,
    empty_since: Option<Time>,
    said: bool,
}

/// Tracks which regions have connected agents.
#[derive(Debug)]
pub struct Presence {
    quiet_until: Time,
    regions: BTreeMap<Region, Seen>,
}

impl Presence {
    /// `reported` lists the regions that already have an open incident.
    #[must_use]
    pub fn new(now: Time, reported: impl IntoIterator<Item = Region>) -> Self {
        let known = |region| {
            (
                region,
                Seen {
                    empty_since: Some(now),
                    said: true,
                    ..Seen::default()
                },
            )
        };
        Self {
            quiet_until: now + WARM_UP,
            regions: reported.into_iter().map(known).collect(),
        }
    }

    /// Shifts all timestamps after a wall clock step, so that no region is reported early.
    pub fn clock_set(&mut self, by_millis: i64) {
        self.quiet_until = self.quiet_until.moved(by_millis);
        for state in self.regions.values_mut() {
            state.empty_since = state.empty_since.map(|at| at.moved(by_millis));
        }
    }

    /// Applies a change in a region.
    pub fn on(&mut self, region: &Region, input: Input, now: Time) -> Vec<Effect> {
        let state = self.regions.entry(region.clone()).or_default();
        match input {
            Input::Agents(count) => state.agents = count,
            Input::Monitors(count) => state.monitors = count,
        }
        if state.agents > 0 {
            state.empty_since = None;
        } else if state.empty_since.is_none() {
            state.empty_since = Some(now);
        }
        self.due(now)
    }

    /// Returns the effects that are due at `now`.
    pub fn due(&mut self, now: Time) -> Vec<Effect> {
        let mut effects = Vec::new();
        for (region, state) in &mut self.regions {
            let is_warming_up = now < self.quiet_until;
            let since = state.empty_since.filter(|_| state.monitors > 0);
            match since {
                Some(since) if !state.said && !is_warming_up && now.since(since) >= LOST_AFTER => {
                    state.said = true;
                    effects.push(Effect::Lost {
                        region: region.clone(),
                        since,
                    });
                }
                None if state.said && (state.agents > 0 || !is_warming_up) => {
                    state.said = false;
                    effects.push(Effect::Back {
                        region: region.clone(),
                    });
                }
                _ => {}
            }
        }
        effects
    }

    /// When to call `due` next.
    #[must_use]
    pub fn next_wake(&self) -> Option<Time> {
        let deadline = |state: &Seen| {
            let since = state
                .empty_since
                .filter(|_| state.monitors > 0 && !state.said)?;
            Some((since + LOST_AFTER).max(self.quiet_until))
        };
        self.regions.values().filter_map(deadline).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn east() -> Region {
        Region::parse("us-east").unwrap()
    }

    fn at(secs: i64) -> Time {
        Time::from_secs(secs)
    }

    fn running() -> Presence {
        let mut presence = Presence::new(at(0), []);
        assert!(presence.on(&east(), Input::Agents(1), at(1)).is_empty());
        assert!(presence.on(&east(), Input::Monitors(5), at(1)).is_empty());
        presence
    }

    #[test]
    fn a_region_without_agents_for_a_minute_is_lost_once() {
        let mut presence = running();
        assert!(presence.on(&east(), Input::Agents(0), at(1000)).is_empty());
        assert_eq!(presence.next_wake(), Some(at(1060)));
        assert!(presence.due(at(1059)).is_empty());
        let lost = Effect::Lost {
            region: east(),
            since: at(1000),
        };
        assert_eq!(presence.due(at(1060)), [lost]);
        assert!(presence.due(at(5000)).is_empty());
        assert_eq!(presence.next_wake(), None);
        let back = Effect::Back { region: east() };
        assert_eq!(presence.on(&east(), Input::Agents(1), at(5001)), [back]);
    }

    #[test]
    fn a_short_reconnect_says_nothing() {
        let mut presence = running();
        presence.on(&east(), Input::Agents(0), at(1000));
        assert!(presence.on(&east(), Input::Agents(1), at(1050)).is_empty());
        assert!(presence.due(at(2000)).is_empty());
    }

    #[test]
    fn a_clock_that_is_set_loses_no_region_early_nor_late() {
        for by in [-600, 600] {
            let mut presence = running();
            presence.on(&east(), Input::Agents(0), at(1000));
            presence.clock_set(by * 1000);
            assert!(presence.due(at(1059 + by)).is_empty());
            assert_eq!(presence.due(at(1060 + by)).len(), 1);
        }
    }

    #[test]
    fn a_region_without_monitors_is_not_missed() {
        let mut presence = Presence::new(at(0), []);
        presence.on(&east(), Input::Agents(0), at(1));
        assert!(presence.due(at(1000)).is_empty());
    }

    #[test]
    fn a_start_waits_for_the_agents_before_it_speaks() {
        let mut presence = Presence::new(at(0), []);
        presence.on(&east(), Input::Monitors(5), at(0));
        assert!(presence.due(at(89)).is_empty());
        assert_eq!(presence.due(at(90)).len(), 1);
    }

    #[test]
    fn an_incident_from_before_a_restart_is_not_told_twice() {
        let mut presence = Presence::new(at(0), [east()]);
        presence.on(&east(), Input::Monitors(5), at(0));
        assert!(presence.due(at(1000)).is_empty());
        assert_eq!(presence.on(&east(), Input::Agents(1), at(1001)).len(), 1);
    }
}

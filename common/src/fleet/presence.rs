//! Detects regions without agents. A region that has monitors but no agent for [`LOST_AFTER`] gets
//! one system incident, whether or not its monitors can still reach a quorum. The exception is a shared
//! region in an untrusted project, which is reported only when a monitor needs it.
//!
//! Nothing is reported during the [`WARM_UP`] after startup, while agents reconnect. A monitor that is
//! [overdue](crate::decide::Unreported) shortens both waits.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::name::Region;
use vigilmon_model::time::Time;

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
    Back { region: Region },
}

#[derive(Debug, Default)]
struct RegionPresence {
    agents: u32,
    monitors: u32,
    empty_since: Option<Time>,
    is_reported: bool,
}

/// Tracks which regions have connected agents.
#[derive(Debug)]
pub struct Presence {
    warm_up_end: Time,
    regions: BTreeMap<Region, RegionPresence>,
}

impl Presence {
    /// `reported` lists the regions that already have an open incident.
    #[must_use]
    pub fn new(now: Time, reported: impl IntoIterator<Item = Region>) -> Self {
        let known = |region| {
            (
                region,
                RegionPresence {
                    empty_since: Some(now),
                    is_reported: true,
                    ..RegionPresence::default()
                },
            )
        };
        Self {
            warm_up_end: now + WARM_UP,
            regions: reported.into_iter().map(known).collect(),
        }
    }

    /// Shifts all timestamps after a wall clock step, so that no region is reported early.
    pub fn clock_set(&mut self, by_millis: i64) {
        let Self {
            warm_up_end,
            regions,
        } = self;
        *warm_up_end = warm_up_end.moved(by_millis);
        for state in regions.values_mut() {
            let RegionPresence {
                agents: _,
                monitors: _,
                empty_since,
                is_reported: _,
            } = state;
            *empty_since = empty_since.map(|at| at.moved(by_millis));
        }
    }

    /// Records a change in a region. Call [`Self::due`] for its effects.
    pub fn on(&mut self, region: &Region, input: Input, now: Time) {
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
    }

    /// Returns the effects that are due at `now`. Only [`Self::report_now`] reports an optional region.
    pub fn due(&mut self, is_optional: impl Fn(&Region) -> bool, now: Time) -> Vec<Effect> {
        let mut effects = Vec::new();
        for (region, state) in &mut self.regions {
            let is_warming_up = now < self.warm_up_end;
            let since = state.empty_since.filter(|_| state.monitors > 0);
            match since {
                Some(since)
                    if !state.is_reported
                        && !is_warming_up
                        && now.since(since) >= LOST_AFTER
                        && !is_optional(region) =>
                {
                    state.is_reported = true;
                    effects.push(Effect::Lost {
                        region: region.clone(),
                        since,
                    });
                }
                None if state.is_reported && (state.agents > 0 || !is_warming_up) => {
                    state.is_reported = false;
                    effects.push(Effect::Back {
                        region: region.clone(),
                    });
                }
                _ => {}
            }
        }
        effects
    }

    /// Whether a region is reported as lost, or has had no agent for long enough to
    /// [report it now](Self::report_now).
    #[must_use]
    pub fn is_absent(&self, region: &Region, now: Time) -> bool {
        self.regions.get(region).is_some_and(|state| {
            state
                .empty_since
                .is_some_and(|at| state.is_reported || now.since(at) >= LOST_AFTER / 2)
        })
    }

    /// Reports a region without agents ahead of time, because a monitor needs it.
    pub fn report_now(&mut self, region: &Region) -> Option<Effect> {
        let state = self.regions.get_mut(region).filter(|it| !it.is_reported)?;
        let since = state.empty_since?;
        state.is_reported = true;
        let region = region.clone();
        Some(Effect::Lost { region, since })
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

    fn on(presence: &mut Presence, input: Input, now: Time) -> Vec<Effect> {
        presence.on(&east(), input, now);
        presence.due(|_| false, now)
    }

    fn running() -> Presence {
        let mut presence = Presence::new(at(0), []);
        assert!(on(&mut presence, Input::Agents(1), at(1)).is_empty());
        assert!(on(&mut presence, Input::Monitors(5), at(1)).is_empty());
        presence
    }

    #[test]
    fn a_region_without_agents_for_a_minute_is_lost_once() {
        let mut presence = running();
        assert!(on(&mut presence, Input::Agents(0), at(1000)).is_empty());
        assert!(presence.due(|_| false, at(1059)).is_empty());
        let lost = Effect::Lost {
            region: east(),
            since: at(1000),
        };
        assert_eq!(presence.due(|_| false, at(1060)), [lost]);
        assert!(presence.due(|_| false, at(5000)).is_empty());
        let back = Effect::Back { region: east() };
        assert_eq!(on(&mut presence, Input::Agents(1), at(5001)), [back]);
    }

    #[test]
    fn an_optional_region_is_lost_only_when_it_is_needed() {
        let mut presence = running();
        presence.on(&east(), Input::Agents(0), at(1000));
        assert!(presence.due(|_| true, at(5000)).is_empty());
        assert!(presence.report_now(&east()).is_some());
        presence.on(&east(), Input::Agents(1), at(5001));
        let back = Effect::Back { region: east() };
        assert_eq!(presence.due(|_| true, at(5001)), [back]);
    }

    #[test]
    fn a_brief_disconnection_is_not_reported() {
        let mut presence = running();
        on(&mut presence, Input::Agents(0), at(1000));
        assert!(on(&mut presence, Input::Agents(1), at(1050)).is_empty());
        assert!(presence.due(|_| false, at(2000)).is_empty());
    }

    #[test]
    fn a_clock_step_does_not_change_when_a_region_is_lost() {
        for by in [-600, 600] {
            let mut presence = running();
            on(&mut presence, Input::Agents(0), at(1000));
            presence.clock_set(by * 1000);
            assert!(presence.due(|_| false, at(1059 + by)).is_empty());
            assert_eq!(presence.due(|_| false, at(1060 + by)).len(), 1);
        }
    }

    #[test]
    fn a_region_without_monitors_is_not_reported() {
        let mut presence = Presence::new(at(0), []);
        on(&mut presence, Input::Agents(0), at(1));
        assert!(presence.due(|_| false, at(1000)).is_empty());
    }

    #[test]
    fn nothing_is_reported_during_the_warm_up() {
        let mut presence = Presence::new(at(0), []);
        on(&mut presence, Input::Monitors(5), at(0));
        assert!(presence.due(|_| false, at(89)).is_empty());
        assert_eq!(presence.due(|_| false, at(90)).len(), 1);
    }

    #[test]
    fn an_open_incident_is_not_reported_again_after_a_restart() {
        let mut presence = Presence::new(at(0), [east()]);
        on(&mut presence, Input::Monitors(5), at(0));
        assert!(presence.due(|_| false, at(1000)).is_empty());
        assert_eq!(on(&mut presence, Input::Agents(1), at(1001)).len(), 1);
    }
}

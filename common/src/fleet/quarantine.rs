//! Detects regions whose own network is broken. Each gets a `region_quarantined` system incident.
//!
//! - A region is *quarantined* when many of its monitors start failing together while other regions
//!   report them as up. It then abstains (`decide::outvoted`).
//! - A region is *blind* when none of its agents can reach their reference targets. The agents
//!   abstain on their own, so this module only reports it.
//!
//! Times are monotonic, except failure times, which are compared only with each other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::time::Time;

use crate::incident::{Incident, Subject, SystemDetails};

const CONNECTIVITY_KNOWN_AFTER: Duration = Duration::from_secs(60);

/// The thresholds for starting and ending a quarantine.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Thresholds {
    /// Failures count together if they began within this window.
    pub window: Duration,
    /// A quarantine starts if more than this percentage of the region's monitors fail.
    pub begin_percent: usize,
    /// The minimum number of failing monitors.
    pub monitors_min: usize,
    /// The minimum number of failing hosts. A few hosts may simply have blocked the region.
    pub hosts_min: usize,
    /// At most one in this many regions is quarantined.
    pub one_in: usize,
    /// A quarantine ends if less than this percentage fails.
    pub end_percent: usize,
    /// How long failures must stay below `end_percent`.
    pub end_after: Duration,
    /// How long a region must be blind before an incident opens.
    pub blind_after: Duration,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self {
            window: Duration::from_secs(60),
            begin_percent: 30,
            monitors_min: 5,
            hosts_min: 3,
            one_in: 3,
            end_percent: 10,
            end_after: Duration::from_secs(300),
            blind_after: Duration::from_secs(60),
        }
    }
}

/// The current observations of a region that has monitors.
#[derive(Clone, Debug, Default)]
pub struct RegionObservations<'a> {
    /// The number of monitors, excluding paused ones.
    pub monitors: usize,
    /// The monitors that fail here while other regions report them as up.
    pub failures: Vec<Failing<'a>>,
    /// The best connectivity among the agents, or `None` without agents.
    pub connectivity: Option<Connectivity>,
}

/// An agent's connectivity to its reference targets.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Connectivity {
    /// The agent cannot reach them.
    Blind,
    /// The agent connected recently, so its checks may not have timed out yet.
    Unsure,
    /// The agent reports no connectivity problem.
    Sees,
}

impl Connectivity {
    /// Classifies an agent by its reported faults and how long it has been connected.
    #[must_use]
    pub fn of(faults: &[Reason], connected: Duration) -> Self {
        if faults
            .iter()
            .any(|fault| fault.code == ReasonCode::AgentBlind)
        {
            Self::Blind
        } else if connected < CONNECTIVITY_KNOWN_AFTER {
            Self::Unsure
        } else {
            Self::Sees
        }
    }
}

/// A monitor that fails in one region.
#[derive(Clone, Copy, Debug)]
pub struct Failing<'a> {
    pub name: &'a str,
    pub host: &'a str,
    pub since: Time,
}

/// The new state of a region's incident.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Effect {
    /// The region is quarantined because of these monitors.
    Quarantined(Vec<String>),
    /// The region has been blind for this long.
    Blind(Duration),
    /// Resolve the incident.
    Over,
}

#[derive(Debug, Default)]
enum Trust {
    #[default]
    Trusted,
    Blind,
    Quarantined {
        listed: BTreeSet<String>,
    },
    /// The quarantine was lifted manually. No incident opens until the region has been healthy.
    Dismissed,
}

#[derive(Debug, Default)]
struct RegionState {
    trust: Trust,
    blind_since: Option<Duration>,
    healthy_since: Option<Duration>,
}

/// Tracks which regions are quarantined or blind.
#[derive(Debug)]
pub struct Quarantine {
    thresholds: Thresholds,
    regions: BTreeMap<Region, RegionState>,
}

impl Quarantine {
    /// Restores the state from the open incidents.
    pub fn new<'a>(thresholds: Thresholds, incidents: impl Iterator<Item = &'a Incident>) -> Self {
        let state = |incident: &Incident| {
            let (region, details) = region_of(incident)?;
            let trust = match is_about_blindness(incident) {
                true => Trust::Blind,
                false => Trust::Quarantined {
                    listed: details.affected.iter().cloned().collect(),
                },
            };
            Some((
                region,
                RegionState {
                    trust,
                    ..RegionState::default()
                },
            ))
        };
        let regions = incidents
            .filter(|it| it.is_open())
            .filter_map(state)
            .collect();
        Self {
            thresholds,
            regions,
        }
    }

    /// The quarantined regions, sorted.
    #[must_use]
    pub fn regions(&self) -> Vec<Region> {
        let quarantined = self
            .regions
            .iter()
            .filter(|(_, state)| matches!(state.trust, Trust::Quarantined { .. }));
        quarantined.map(|(region, _)| region.clone()).collect()
    }

    /// Whether a region has been reported as blind or quarantined.
    #[must_use]
    pub fn has_reported(&self, region: &Region) -> bool {
        let trust = self.regions.get(region).map(|state| &state.trust);
        matches!(trust, Some(Trust::Blind | Trust::Quarantined { .. }))
    }

    /// Lifts a quarantine whose incident was resolved manually.
    pub fn dismiss(&mut self, incident: &Incident) {
        // A blind region stays `Blind`, so that it is reported only once.
        if let Some((region, _)) = region_of(incident)
            && !is_about_blindness(incident)
        {
            self.regions.entry(region).or_default().trust = Trust::Dismissed;
        }
    }

    /// Evaluates the observations, which must cover every region that has monitors.
    pub fn on(
        &mut self,
        observed: BTreeMap<&Region, RegionObservations<'_>>,
        now: Duration,
    ) -> Vec<(Region, Effect)> {
        let gone = self
            .regions
            .extract_if(.., |region, _| !observed.contains_key(region));
        let mut effects: Vec<_> = gone.map(|(region, _)| (region, Effect::Over)).collect();
        let max_quarantined = observed.len() / self.thresholds.one_in;
        for (region, observed) in observed {
            let others = self
                .regions()
                .iter()
                .filter(|other| *other != region)
                .count();
            let state = self.regions.entry(region.clone()).or_default();
            let effect = state.on(observed, others < max_quarantined, &self.thresholds, now);
            effects.extend(effect.map(|effect| (region.clone(), effect)));
        }
        effects
    }
}

impl RegionState {
    fn on(
        &mut self,
        mut observed: RegionObservations<'_>,
        is_within_limit: bool,
        limits: &Thresholds,
        now: Duration,
    ) -> Option<Effect> {
        // A region without agents has no failures, but that does not make it healthy.
        let is_healthy = observed.connectivity.is_some()
            && observed.failures.len() * 100 < observed.monitors * limits.end_percent;
        self.healthy_since = is_healthy.then(|| self.healthy_since.unwrap_or(now));
        self.blind_since = (observed.connectivity == Some(Connectivity::Blind))
            .then(|| self.blind_since.unwrap_or(now));
        let is_over = self
            .healthy_since
            .is_some_and(|since| now >= since + limits.end_after);
        let blind_for = self.blind_since.map(|since| now.saturating_sub(since));
        let may_begin = is_within_limit && matches!(self.trust, Trust::Trusted | Trust::Blind);
        let begins = may_begin && fail_together(&mut observed, limits);
        let names = observed.failures.iter().map(|it| it.name);
        let (trust, effect) = match (&mut self.trust, blind_for) {
            (Trust::Dismissed, _) if is_healthy => (Trust::Trusted, None),
            (Trust::Quarantined { listed }, _) if is_within_limit && !is_over => {
                // The list only grows, so that the resolution covers every affected monitor.
                let before = listed.len();
                for name in names {
                    if !listed.contains(name) {
                        listed.insert(name.to_owned());
                    }
                }
                return (listed.len() > before)
                    .then(|| Effect::Quarantined(listed.iter().cloned().collect()));
            }
            _ if begins => {
                let listed: BTreeSet<String> = names.map(str::to_owned).collect();
                let effect = Effect::Quarantined(listed.iter().cloned().collect());
                (Trust::Quarantined { listed }, Some(effect))
            }
            (Trust::Trusted | Trust::Quarantined { .. }, Some(lasted))
                if lasted >= limits.blind_after =>
            {
                (Trust::Blind, Some(Effect::Blind(lasted)))
            }
            (Trust::Quarantined { .. }, _) => (Trust::Trusted, Some(Effect::Over)),
            (Trust::Blind, _) if observed.connectivity == Some(Connectivity::Sees) => {
                (Trust::Trusted, Some(Effect::Over))
            }
            (Trust::Trusted | Trust::Blind | Trust::Dismissed, _) => return None,
        };
        self.trust = trust;
        effect
    }
}

/// Whether enough failures, on enough hosts, began within one window.
fn fail_together(observed: &mut RegionObservations<'_>, limits: &Thresholds) -> bool {
    let needed = (observed.monitors * limits.begin_percent / 100 + 1).max(limits.monitors_min);
    observed.failures.sort_unstable_by_key(|it| it.since);
    // The index of each host's last failure in the window.
    let mut hosts = BTreeMap::new();
    let mut first = 0;
    for (last, failing) in observed.failures.iter().enumerate() {
        hosts.insert(failing.host, last);
        while observed.failures[first].since + limits.window < failing.since {
            let host = observed.failures[first].host;
            if hosts[host] == first {
                hosts.remove(host);
            }
            first += 1;
        }
        if last - first + 1 >= needed && hosts.len() >= limits.hosts_min {
            return true;
        }
    }
    false
}

/// The region whose quarantine an incident reports. `None` for other incidents, including those of
/// blind regions, which have the same reason code.
#[must_use]
pub fn quarantined_region(incident: &Incident) -> Option<Region> {
    let (region, _) = region_of(incident)?;
    (!is_about_blindness(incident)).then_some(region)
}

/// Only the incident of a quarantined region lists the region in `affected_regions`.
pub(super) fn is_about_blindness(incident: &Incident) -> bool {
    incident.affected_regions.is_empty()
}

fn region_of(incident: &Incident) -> Option<(Region, &SystemDetails)> {
    match &incident.subject {
        Subject::System(details) if incident.reason.code == ReasonCode::RegionQuarantined => {
            Some((Region::parse(&details.resource).ok()?, details))
        }
        Subject::System(_) | Subject::Monitor(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An observation in which `count` of `monitors` monitors fail on `hosts` hosts, `apart`
    /// seconds apart.
    fn failing(
        count: i64,
        monitors: usize,
        hosts: usize,
        apart: i64,
    ) -> RegionObservations<'static> {
        let hosts = ["a", "b", "c"][..hosts].iter().cycle();
        let failures = (0..count).zip(hosts).map(|(n, host)| Failing {
            name: host,
            host,
            since: Time::from_secs(n * apart),
        });
        RegionObservations {
            monitors,
            failures: failures.collect(),
            connectivity: Some(Connectivity::Sees),
        }
    }

    #[test]
    fn quarantine_requires_over_30_percent_5_monitors_and_3_hosts_within_a_minute() {
        let begins = |mut observed| fail_together(&mut observed, &Thresholds::default());
        assert!(begins(failing(5, 16, 3, 15)));
        assert!(!begins(failing(5, 16, 3, 16)));
        assert!(!begins(failing(4, 4, 3, 0)));
        assert!(!begins(failing(9, 9, 2, 0)));
        assert!(!begins(failing(6, 20, 3, 0)));
        assert!(begins(failing(7, 20, 3, 0)));
    }

    #[test]
    fn quarantine_covers_one_in_three_regions_and_ends_after_five_minutes_below_10_percent() {
        let regions = ["ap", "eu", "us"].map(|name| Region::parse(name).unwrap());
        let mut quarantine = Quarantine::new(Thresholds::default(), [].iter());
        let mut look = |at, counts: [i64; 3]| {
            let observed = regions
                .iter()
                .zip(counts.map(|count| failing(count, 20, 3, 0)));
            quarantine.on(observed.collect(), Duration::from_secs(at));
            quarantine.regions()
        };
        for (at, count) in [(0, 9), (10, 2), (400, 1), (699, 1)] {
            assert_eq!(look(at, [count, 9, 0]), regions[..1]);
        }
        assert_eq!(look(700, [1, 9, 0]), regions[1..2]);
    }
}

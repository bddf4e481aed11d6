//! Regions whose own network is broken. Each is one system incident, `region_quarantined`.
//!
//! - A region is *quarantined* when many of its monitors begin to fail together while the other regions see them up.
//!   It abstains then (`decide::outvoted`).
//! - A region is *blind* when all its agents say so. They abstain by themselves; here it is only told.
//!
//! Times are monotonic, but for those of failures, which are compared with each other alone.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::incident::{Incident, Subject, SystemFacts};
use crate::name::Region;
use crate::outcome::{Reason, ReasonCode};
use crate::time::Time;

const SURE_AFTER: Duration = Duration::from_secs(60);

/// When a quarantine begins and ends.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Thresholds {
    /// Failures count together that began within this.
    pub window: Duration,
    /// It begins above this share of the region's monitors.
    pub begin_percent: usize,
    /// Fewer monitors say too little.
    pub monitors_min: usize,
    /// Fewer hosts may have blocked the region.
    pub hosts_min: usize,
    /// At most one of so many regions is quarantined.
    pub one_in: usize,
    /// It ends below this share.
    pub end_percent: usize,
    /// How long the share must have been so low.
    pub end_after: Duration,
    /// How long a region is blind before people are told.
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

/// How a region with monitors stands.
#[derive(Clone, Debug, Default)]
pub struct Seen<'a> {
    /// Its monitors that are not paused.
    pub monitors: usize,
    /// Those that fail there while the other regions see them up.
    pub failures: Vec<Failing<'a>>,
    /// The best that one of its agents has; `None` without agents.
    pub sight: Option<Sight>,
}

/// Whether an agent reaches its references.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Sight {
    /// It says that it does not.
    Blind,
    /// It may have just started, and have had no check time out yet.
    Unsure,
    /// It has no complaint.
    Sees,
}

impl Sight {
    /// Of an agent that has been connected for so long and reports these faults.
    #[must_use]
    pub fn of(faults: &[Reason], connected: Duration) -> Self {
        if faults
            .iter()
            .any(|fault| fault.code == ReasonCode::AgentBlind)
        {
            Self::Blind
        } else if connected < SURE_AFTER {
            Self::Unsure
        } else {
            Self::Sees
        }
    }
}

/// A monitor that fails in one region.
#[derive(Clone, Copy, Debug)]
pub struct Failing<'a> {
    /// Its name.
    pub name: &'a str,
    /// The host of its target.
    pub host: &'a str,
    /// Since when.
    pub since: Time,
}

/// What the incident of a region is to say from now on.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Effect {
    /// It is quarantined for these monitors.
    Quarantined(Vec<String>),
    /// It has been blind for so long.
    Blind(Duration),
    /// Nothing: it closes.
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
    /// A quarantine was lifted by hand: nothing opens until the region was well once.
    Dismissed,
}

#[derive(Debug, Default)]
struct RegionState {
    trust: Trust,
    blind_since: Option<Duration>,
    calm_since: Option<Duration>,
}

/// Which regions are trusted.
#[derive(Debug)]
pub struct Quarantine {
    thresholds: Thresholds,
    regions: BTreeMap<Region, RegionState>,
}

impl Quarantine {
    /// Goes on from the open incidents.
    pub fn new<'a>(thresholds: Thresholds, incidents: impl Iterator<Item = &'a Incident>) -> Self {
        let state = |incident: &Incident| {
            let (region, facts) = region_of(incident)?;
            let trust = match is_about_blindness(incident) {
                true => Trust::Blind,
                false => Trust::Quarantined {
                    listed: facts.affected.iter().cloned().collect(),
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
            .filter(|one| one.is_open())
            .filter_map(state)
            .collect();
        Self {
            thresholds,
            regions,
        }
    }

    /// The regions that abstain, sorted.
    #[must_use]
    pub fn regions(&self) -> Vec<Region> {
        let quarantined = self
            .regions
            .iter()
            .filter(|(_, state)| matches!(state.trust, Trust::Quarantined { .. }));
        quarantined.map(|(region, _)| region.clone()).collect()
    }

    /// Whether people were told that a region is blind or quarantined.
    #[must_use]
    pub fn is_told(&self, region: &Region) -> bool {
        let trust = self.regions.get(region).map(|state| &state.trust);
        matches!(trust, Some(Trust::Blind | Trust::Quarantined { .. }))
    }

    /// A system incident was closed by hand; if it was a quarantine, that region votes again.
    pub fn dismiss(&mut self, incident: &Incident) {
        // A blind region stays `Blind`, which is told only once.
        if let Some((region, _)) = region_of(incident)
            && !is_about_blindness(incident)
        {
            self.regions.entry(region).or_default().trust = Trust::Dismissed;
        }
    }

    /// Takes all regions that have monitors.
    pub fn on(
        &mut self,
        seen: BTreeMap<&Region, Seen<'_>>,
        now: Duration,
    ) -> Vec<(Region, Effect)> {
        let gone = self
            .regions
            .extract_if(.., |region, _| !seen.contains_key(region));
        let mut effects: Vec<_> = gone.map(|(region, _)| (region, Effect::Over)).collect();
        let most = seen.len() / self.thresholds.one_in;
        for (region, seen) in seen {
            let others = self
                .regions()
                .iter()
                .filter(|other| *other != region)
                .count();
            let state = self.regions.entry(region.clone()).or_default();
            let effect = state.on(seen, others < most, &self.thresholds, now);
            effects.extend(effect.map(|effect| (region.clone(), effect)));
        }
        effects
    }
}

impl RegionState {
    fn on(
        &mut self,
        mut seen: Seen<'_>,
        has_room: bool,
        limits: &Thresholds,
        now: Duration,
    ) -> Option<Effect> {
        // Without agents nothing fails there, but silence ends nothing.
        let is_calm =
            seen.sight.is_some() && seen.failures.len() * 100 < seen.monitors * limits.end_percent;
        self.calm_since = is_calm.then(|| self.calm_since.unwrap_or(now));
        self.blind_since =
            (seen.sight == Some(Sight::Blind)).then(|| self.blind_since.unwrap_or(now));
        let is_over = self
            .calm_since
            .is_some_and(|since| now >= since + limits.end_after);
        let blind_for = self.blind_since.map(|since| now.saturating_sub(since));
        let may_begin = has_room && matches!(self.trust, Trust::Trusted | Trust::Blind);
        let begins = may_begin && fail_together(&mut seen, limits);
        let names = seen.failures.iter().map(|one| one.name);
        let (trust, effect) = match (&mut self.trust, blind_for) {
            (Trust::Dismissed, _) if is_calm => (Trust::Trusted, None),
            (Trust::Quarantined { listed }, _) if has_room && !is_over => {
                // The list only grows: the last message says what the incident was about.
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
            (Trust::Blind, _) if seen.sight == Some(Sight::Sees) => {
                (Trust::Trusted, Some(Effect::Over))
            }
            (Trust::Trusted | Trust::Blind | Trust::Dismissed, _) => return None,
        };
        self.trust = trust;
        effect
    }
}

/// Whether enough failures, on enough hosts, began within one window.
fn fail_together(seen: &mut Seen<'_>, limits: &Thresholds) -> bool {
    let needed = (seen.monitors * limits.begin_percent / 100 + 1).max(limits.monitors_min);
    seen.failures.sort_unstable_by_key(|one| one.since);
    // Where in the window each host fails last.
    let mut hosts = BTreeMap::new();
    let mut first = 0;
    for (last, failing) in seen.failures.iter().enumerate() {
        hosts.insert(failing.host, last);
        while seen.failures[first].since + limits.window < failing.since {
            let host = seen.failures[first].host;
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

/// The incident of a quarantined region names it; that of a blind one does not.
fn is_about_blindness(incident: &Incident) -> bool {
    incident.named.is_empty()
}

fn region_of(incident: &Incident) -> Option<(Region, &SystemFacts)> {
    match &incident.subject {
        Subject::System(facts) if incident.reason.code == ReasonCode::RegionQuarantined => {
            Some((Region::parse(&facts.about).ok()?, facts))
        }
        Subject::System(_) | Subject::Monitor(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// So many of so many monitors fail, on so many hosts, so many seconds apart.
    fn failing(count: i64, monitors: usize, hosts: usize, apart: i64) -> Seen<'static> {
        let hosts = ["a", "b", "c"][..hosts].iter().cycle();
        let failures = (0..count).zip(hosts).map(|(n, host)| Failing {
            name: host,
            host,
            since: Time::from_secs(n * apart),
        });
        Seen {
            monitors,
            failures: failures.collect(),
            sight: Some(Sight::Sees),
        }
    }

    #[test]
    fn it_takes_more_than_30_percent_5_monitors_and_3_hosts_within_a_minute() {
        let begins = |mut seen| fail_together(&mut seen, &Thresholds::default());
        assert!(begins(failing(5, 16, 3, 15)));
        assert!(!begins(failing(5, 16, 3, 16)));
        assert!(!begins(failing(4, 4, 3, 0)));
        assert!(!begins(failing(9, 9, 2, 0)));
        assert!(!begins(failing(6, 20, 3, 0)));
        assert!(begins(failing(7, 20, 3, 0)));
    }

    #[test]
    fn one_of_three_regions_at_most_and_until_five_minutes_below_10_percent() {
        let regions = ["ap", "eu", "us"].map(|name| Region::parse(name).unwrap());
        let mut quarantine = Quarantine::new(Thresholds::default(), [].iter());
        let mut look = |at, counts: [i64; 3]| {
            let seen = regions
                .iter()
                .zip(counts.map(|count| failing(count, 20, 3, 0)));
            quarantine.on(seen.collect(), Duration::from_secs(at));
            quarantine.regions()
        };
        for (at, count) in [(0, 9), (10, 2), (400, 1), (699, 1)] {
            assert_eq!(look(at, [count, 9, 0]), regions[..1]);
        }
        assert_eq!(look(700, [1, 9, 0]), regions[1..2]);
    }
}

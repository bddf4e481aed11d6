//! Fixed sequences in which agents are lost during an outage of the first host. They replace all other faults.
//!
//! Each region has one agent, with the same number.

use std::time::Duration;

use super::{FOREVER, Fault, KillPoint, Kind, Link};
use crate::rng::Rng;
use crate::world::{World, secs};

/// The worlds with three regions in which missing votes alone could keep an incident global.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum MissingVotes {
    /// Regions that could form this quorum are lost. The outage then ends and recurs.
    Repair(&'static str),
    /// With `any`, the only failing region is lost. All regions fail 15 minutes later.
    Silence,
    /// With `majority`, both failing regions are cut off for 30 minutes.
    Partition,
}

impl MissingVotes {
    pub(crate) fn quorum(self) -> &'static str {
        match self {
            Self::Repair(quorum) => quorum,
            Self::Silence => "any",
            Self::Partition => "majority",
        }
    }
}

/// The start, end and type of each fault. The fault phase ends with the last outage.
type Sequence = Vec<(Duration, Duration, Kind)>;

pub(crate) fn replace(world: &mut World, rng: &mut Rng) {
    let first = secs(120) + rng.span(secs(60));
    let lost = first + secs(300);
    let regions = world.regions.len();
    let mut faults = match World::missing_votes(world.seed) {
        // The other regions have no quorum, but their passes rule it out.
        None => recurring_outage(regions - regions / 2..regions, (first, lost), false, rng),
        Some(MissingVotes::Repair("any")) => recurring_outage(2..3, (first, lost), true, rng),
        Some(MissingVotes::Repair(_)) => recurring_outage(1..3, (first, lost), true, rng),
        Some(MissingVotes::Silence) => silence(first, lost, rng),
        Some(MissingVotes::Partition) => partition(first, lost, world.seed % 10 == 9, rng),
    };
    faults.sort_by_key(|(at, ..)| *at);
    let outages = faults
        .iter()
        .filter(|it| matches!(it.2, Kind::Outage { .. }));
    world.fault_phase = outages.map(|(_, until, _)| *until).max().unwrap();
    let fault = |(at, until, kind)| Fault { at, until, kind };
    world.faults = faults.into_iter().map(fault).collect();
}

fn outage(region: Option<usize>, rng: &mut Rng) -> Kind {
    Kind::Outage {
        host: 0,
        region,
        silent: rng.percent(40),
    }
}

/// Kills an agent or cuts its link. Without `restored`, a link is repaired at `end`.
fn loss(
    agent: usize,
    (lost, end): (Duration, Duration),
    restored: Option<Duration>,
    rng: &mut Rng,
) -> (Duration, Duration, Kind) {
    let how = Link::Cut;
    match rng.percent(50) {
        true => (
            lost,
            restored.unwrap_or(FOREVER),
            Kind::AgentKilled { agent },
        ),
        false => (lost, restored.unwrap_or(end), Kind::Link { agent, how }),
    }
}

/// Two outages. With `awaits_end`, the second follows both the repair and any restart by at least five minutes.
fn recurring_outage(
    agents: std::ops::Range<usize>,
    (first, lost): (Duration, Duration),
    awaits_end: bool,
    rng: &mut Rng,
) -> Sequence {
    let repaired = lost + rng.span(secs(180));
    let quiet_from = repaired + secs(3 * 60) + rng.span(secs(12 * 60));
    let second = quiet_from
        + if awaits_end {
            secs(5 * 60)
        } else {
            Duration::ZERO
        };
    let end = second + secs(600);
    let outage = outage(None, rng);
    let mut faults = vec![(first, repaired, outage), (second, end, outage)];
    if rng.percent(50) {
        faults.push((lost, lost, Kind::Acknowledge));
    }
    let restored = rng.percent(50).then(|| second + rng.span(secs(600)));
    faults.extend(agents.map(|agent| loss(agent, (lost, end), restored, rng)));
    if rng.percent(33) {
        let at = repaired + rng.span(quiet_from - repaired);
        faults.push((at, at + secs(2), Kind::CoordinatorKilled(KillPoint::Now)));
    }
    faults
}

fn silence(first: Duration, lost: Duration, rng: &mut Rng) -> Sequence {
    let second = lost + secs(15 * 60);
    let (region, end) = (rng.below(3), second + secs(600));
    vec![
        (first, end, outage(Some(region), rng)),
        (lost, lost, Kind::Acknowledge),
        loss(region, (lost, end), None, rng),
        (second, end, outage(None, rng)),
    ]
}

/// With `is_final`, the agents die instead of returning, so the drill begins during a global incident.
fn partition(first: Duration, lost: Duration, is_final: bool, rng: &mut Rng) -> Sequence {
    let restored = lost + secs(30 * 60);
    let (how, end) = (Link::Cut, restored + secs(300));
    let mut faults = Vec::new();
    for agent in 0..2 {
        faults.push((first, end, outage(Some(agent), rng)));
        faults.push((lost, restored, Kind::Link { agent, how }));
        faults.extend(is_final.then_some((restored, FOREVER, Kind::AgentKilled { agent })));
    }
    faults
}

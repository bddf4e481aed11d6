//! Plans the faults of a world. Each world uses only some fault types, because all of them together
//! would mask each other.

pub(crate) mod ambiguous;
pub(crate) mod block;
pub(crate) mod holds;
pub(crate) mod lost_regions;

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use crate::rng::Rng;
use crate::world::{RECEIVERS, REPLACEMENTS_MAX, World, secs};

pub(crate) const FOREVER: Duration = secs(1_000_000);

#[derive(Clone, Copy)]
pub(crate) struct Fault {
    pub(crate) at: Duration,
    pub(crate) until: Duration,
    pub(crate) kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    /// A host returns 503, or times out if `silent`. Without a region, it fails in all regions.
    Outage {
        host: usize,
        region: Option<usize>,
        silent: bool,
    },
    /// A host is down for the first half of each period.
    Flapping {
        host: usize,
        period: Duration,
    },
    LostResponses {
        region: usize,
        percent: usize,
    },
    /// The region can reach neither targets nor reference servers.
    Blind {
        region: usize,
    },
    /// All targets fail in the region, but reference servers respond.
    Broken {
        region: usize,
    },
    Link {
        agent: usize,
        how: Link,
    },
    AgentKilled {
        agent: usize,
    },
    /// A graceful shutdown, as on SIGTERM.
    AgentStopped {
        agent: usize,
    },
    /// A replacement starts under a new name.
    AgentAdded {
        agent: usize,
    },
    AgentFrozen {
        agent: usize,
    },
    AgentRevoked {
        agent: usize,
    },
    CoordinatorKilled(KillPoint),
    /// Steps the coordinator's clock. Agents read their wall clock only at startup, often with
    /// skew.
    ClockSet {
        seconds: i64,
    },
    Receiver {
        receiver: usize,
        how: Receiver,
    },
    Edit {
        monitor: usize,
        new_check_hash: bool,
    },
    Pause {
        monitor: usize,
    },
    Remove {
        monitor: usize,
    },
    Acknowledge,
    JobStops {
        job: usize,
    },
    /// An operator creates a maintenance window, and removes it at the end of the fault, unless that has no duration.
    Maintenance {
        /// `None` for all nodes.
        node: Option<usize>,
        /// `None` for all receivers.
        receiver: Option<usize>,
        /// In seconds. A negative value tries to backdate the window.
        starts_in: i64,
        lasts: Duration,
    },
    /// The checks of one host, or of all, are inconclusive.
    CannotCheck {
        agents: Agents,
        host: Option<usize>,
        why: Obstacle,
    },
    /// A host is down and then up for these times, repeatedly.
    CrashLoop {
        host: usize,
        down: Duration,
        up: Duration,
    },
    /// An operator overrides the rotation, and removes the override at the end of the fault, unless that has no duration.
    Override {
        member: usize,
        starts_in: Duration,
        lasts: Duration,
    },
    /// Each request to a host reaches a random backend, one of which fails.
    BrokenBackend {
        host: usize,
        backends: usize,
    },
    /// The coordinator is cut off from all agents and receivers. Jobs still reach it.
    UplinkLost,
    /// An operator resolves the incidents of all monitors, and the outages without a quorum.
    Resolve {
        force: bool,
    },
}

/// A selection of agents, by number or by region.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Agents {
    One(usize),
    In(usize),
    Outside(usize),
    All,
}

impl Agents {
    pub(crate) fn contains(self, world: &World, agent: usize) -> bool {
        match self {
            Self::One(it) => it == agent,
            Self::In(region) => world.agents[agent] == region,
            Self::Outside(region) => world.agents[agent] != region,
            Self::All => true,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Obstacle {
    DeadResolver,
    Overload,
    AddressDenied,
}

impl Kind {
    /// How this fault affects the deliveries to a receiver.
    pub(crate) fn receiver_fault(self, to: usize) -> Option<Receiver> {
        match self {
            Self::Receiver { receiver, how } if receiver == to => Some(how),
            Self::UplinkLost => Some(Receiver::Unreachable),
            _ => None,
        }
    }

    /// What this fault puts in the way of an agent's checks of a host.
    pub(crate) fn obstacle(self, world: &World, agent: usize, target: usize) -> Option<Obstacle> {
        let Self::CannotCheck { agents, host, why } = self else {
            return None;
        };
        (agents.contains(world, agent) && host.is_none_or(|it| it == target)).then_some(why)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Link {
    Cut,
    CutToAgent,
    CutToCoordinator,
    Slow,
    Reset,
    LosesDeltas,
}

/// When the coordinator is killed: immediately, or at the next commit of an incident.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum KillPoint {
    Now,
    BeforeCommit,
    AfterCommit,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Receiver {
    Fails,
    LimitsRate,
    AcceptsThenResets,
    Unreachable,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:9.3} {:?}", self.at.as_secs_f64(), self.kind)?;
        match self.until {
            FOREVER => write!(f, " forever"),
            until if until > self.at => write!(f, " for {:.1?}", until - self.at),
            _ => Ok(()),
        }
    }
}

const SCENARIOS: usize = 22;

pub(crate) fn plan(world: &World, rng: &mut Rng) -> Vec<Fault> {
    let mut faults = Vec::new();
    for scenario in 0..SCENARIOS {
        for _ in 0..rng.pick(&[0, 0, 0, 0, 1, 1, 3]) {
            add(scenario, world, rng, &mut faults);
        }
    }
    faults.retain(|fault| fault.at < world.fault_phase);
    faults.sort_by_key(|fault| fault.at);
    faults
}

/// Replaces all faults with one loss of the uplink for 12 to 20 minutes.
pub(crate) fn replace_with_lost_uplink(world: &mut World, rng: &mut Rng) {
    let at = secs(120) + rng.span(secs(120));
    let until = at + secs(12 * 60) + rng.span(secs(8 * 60));
    let kind = Kind::UplinkLost;
    world.faults = vec![Fault { at, until, kind }];
    // The outbox must drain before the faults of the recovery phase can justify further pages.
    world.fault_phase = until + secs(300);
}

/// Adds outages during which an operator resolves all incidents, often after the loss of an agent.
pub(crate) fn add_manual_resolutions(world: &mut World, rng: &mut Rng) {
    let mut faults = std::mem::take(&mut world.faults);
    let mut inject = |at, until, kind| faults.push(Fault { at, until, kind });
    for _ in 0..=rng.below(3) {
        let at = rng.span(world.fault_phase / 2);
        let until = world.fault_phase.min(at + secs(60) + rng.span(secs(500)));
        let agent = rng.below(world.initial_agents);
        let outage = Kind::Outage {
            host: rng.below(world.hosts),
            region: rng.percent(25).then_some(world.agents[agent]),
            silent: rng.percent(40),
        };
        inject(at, until, outage);
        if rng.percent(40) {
            let lost = at + rng.span(until - at);
            let restored = rng.pick(&[FOREVER, world.fault_phase]);
            inject(lost, restored, Kind::AgentKilled { agent });
        }
        let resolved = at + secs(30) + rng.span(until - at);
        let force = rng.percent(60);
        inject(resolved, resolved, Kind::Resolve { force });
    }
    faults.retain(|fault| fault.at < world.fault_phase);
    faults.sort_by_key(|fault| fault.at);
    world.faults = faults;
}

/// Adds graceful restarts and rollouts, which overlap with the other faults of the world.
pub(crate) fn add_rollouts(world: &mut World, rng: &mut Rng) {
    let mut faults = std::mem::take(&mut world.faults);
    // Most begin close to another fault.
    let times: Vec<Duration> = faults.iter().map(|fault| fault.at).collect();
    let fault_phase = world.fault_phase;
    let pick_time = |rng: &mut Rng| match !times.is_empty() && rng.percent(70) {
        true => (rng.pick(&times) + rng.span(secs(40))).saturating_sub(secs(20)),
        false => rng.span(fault_phase),
    };
    for _ in 0..rng.below(3) {
        let (at, agent) = (pick_time(rng), rng.below(world.initial_agents));
        let longest = secs(rng.pick(&[5, 20, 90]));
        faults.push(Fault {
            at,
            until: fault_phase.min(at + rng.span(longest)),
            kind: Kind::AgentStopped { agent },
        });
    }
    let common_start = pick_time(rng);
    for region in 0..world.regions.len() {
        let mut at = match rng.below(4) {
            0 => continue,
            1 => pick_time(rng),
            _ => common_start,
        };
        let mut running: VecDeque<usize> = world.agents_in(region).collect();
        for _ in 0..=rng.below(REPLACEMENTS_MAX) {
            running.push_back(world.agents.len());
            let added = Kind::AgentAdded {
                agent: world.agents.len(),
            };
            world.agents.push(region);
            let agent = running.pop_front().unwrap();
            let stopped = match rng.percent(75) {
                true => Kind::AgentStopped { agent },
                false => Kind::AgentKilled { agent },
            };
            for kind in rng.pick(&[[added, stopped], [stopped, added]]) {
                faults.push(Fault {
                    at,
                    until: FOREVER,
                    kind,
                });
                let longest = secs(rng.pick(&[1, 10, 30]));
                at += rng.span(longest);
            }
        }
    }
    faults.retain(|fault| fault.at < fault_phase);
    faults.sort_by_key(|fault| fault.at);
    world.faults = faults;
}

fn add(scenario: usize, world: &World, rng: &mut Rng, faults: &mut Vec<Fault>) {
    let mut strike = |at: Duration, lasts: Duration, kind| {
        let until = if lasts == FOREVER {
            lasts
        } else {
            world.fault_phase.min(at + lasts)
        };
        faults.push(Fault { at, until, kind });
    };
    // Half of the faults are clustered in the same minute.
    let at = match rng.percent(50) {
        true => world.fault_phase / 2 + rng.span(secs(60)),
        false => rng.span(world.fault_phase),
    };
    let longest = secs(rng.pick(&[5, 20, 90, 400, 900]));
    let (lasts, once) = (rng.span(longest), Duration::ZERO);
    let (agent, monitor) = (
        rng.below(world.agents.len()),
        rng.below(world.monitors.len()),
    );
    let (region, host, silent) = (world.agents[agent], world.host(monitor), rng.percent(40));
    let others = (0..world.regions.len()).filter(|&other| other != region);
    let outage = |region| Kind::Outage {
        host,
        region,
        silent,
    };
    match scenario {
        0 | 1 => strike(at, lasts, outage(None)),
        2 => strike(at, lasts * 2, outage(Some(region))),
        3 => strike(
            at,
            lasts * 4,
            Kind::Flapping {
                host,
                period: secs(rng.pick(&[7, 45, 130])),
            },
        ),
        4 => strike(
            at,
            lasts * 4,
            Kind::LostResponses {
                region,
                percent: rng.pick(&[5, 30]),
            },
        ),
        5 => strike(at, lasts, Kind::Blind { region }),
        6 => strike(at, lasts, Kind::Broken { region }),
        7 | 8 => {
            use Link::{Cut, CutToAgent, CutToCoordinator, LosesDeltas, Reset, Slow};
            let how = rng.pick(&[Cut, CutToAgent, CutToCoordinator, Slow, Reset, LosesDeltas]);
            strike(
                at,
                if how == Reset { once } else { lasts },
                Kind::Link { agent, how },
            );
        }
        9 => match rng.below(8) {
            0 => strike(at, once, Kind::AgentRevoked { agent }),
            1 => strike(at, FOREVER, Kind::AgentKilled { agent }),
            2 | 3 => strike(at, lasts, Kind::AgentFrozen { agent }),
            _ => strike(at, lasts, Kind::AgentKilled { agent }),
        },
        10 => {
            let moment = rng.pick(&[
                KillPoint::Now,
                KillPoint::BeforeCommit,
                KillPoint::AfterCommit,
            ]);
            strike(at, lasts / 3, Kind::CoordinatorKilled(moment));
        }
        11 => strike(
            at,
            once,
            Kind::ClockSet {
                seconds: rng.pick(&[3, 45, 600, 7200]) * rng.pick(&[-1, 1]),
            },
        ),
        12 => {
            let how = rng.pick(&[
                Receiver::Fails,
                Receiver::LimitsRate,
                Receiver::AcceptsThenResets,
            ]);
            strike(
                at,
                lasts / 2,
                Kind::Receiver {
                    receiver: rng.below(RECEIVERS.len()),
                    how,
                },
            );
        }
        13 => match rng.below(8) {
            0 => strike(at, once, Kind::Remove { monitor }),
            1 | 2 => strike(at, lasts, Kind::Pause { monitor }),
            _ => strike(
                at,
                once,
                Kind::Edit {
                    monitor,
                    new_check_hash: rng.percent(50),
                },
            ),
        },
        14 => strike(at, once, Kind::Acknowledge),
        15 if !world.jobs.is_empty() => strike(
            at,
            lasts,
            Kind::JobStops {
                job: rng.below(world.jobs.len()),
            },
        ),
        // The remaining scenarios are too rare to arise by chance. A region that was never up, and
        // lost responses elsewhere after a restart:
        16 if rng.percent(30) => {
            strike(Duration::ZERO, world.fault_phase, outage(Some(region)));
            strike(
                at,
                secs(2),
                rng.pick(&[
                    Kind::CoordinatorKilled(KillPoint::Now),
                    Kind::AgentKilled { agent },
                ]),
            );
            others.for_each(|region| {
                strike(
                    at,
                    secs(90),
                    Kind::LostResponses {
                        region,
                        percent: 25,
                    },
                )
            });
        }
        // A region recovers first and dies, and the coordinator restarts:
        17 if rng.percent(20) => {
            strike(at, secs(60), outage(None));
            others.for_each(|other| strike(at, secs(200), outage(Some(other))));
            strike(at + secs(130), secs(400), Kind::AgentKilled { agent });
            strike(
                at + secs(140),
                secs(2),
                Kind::CoordinatorKilled(KillPoint::Now),
            );
        }
        // An agent reconnects over a slow link while an outage ends:
        18 if rng.percent(30) => {
            strike(at, secs(40), outage(None));
            others.for_each(|other| strike(at, secs(80), outage(Some(other))));
            strike(
                at + secs(70),
                secs(40),
                Kind::Link {
                    agent,
                    how: Link::Slow,
                },
            );
            strike(
                at + secs(75) + rng.span(secs(10)),
                once,
                Kind::Link {
                    agent,
                    how: Link::Reset,
                },
            );
        }
        // The results of a short outage and its recovery are delayed in a link, and arrive
        // together:
        19 if rng.percent(30) => {
            strike(
                at,
                secs(13),
                Kind::Link {
                    agent,
                    how: Link::CutToCoordinator,
                },
            );
            strike(at, secs(4), outage(None));
            others.for_each(|other| strike(at + secs(13), secs(20), outage(Some(other))));
        }
        // An agent is frozen from before an outage until its vote is stale:
        20 if rng.percent(20) => {
            strike(at, secs(170), Kind::AgentFrozen { agent });
            strike(at + secs(5), secs(300), outage(None));
        }
        // A region fails alone, and its agent dies:
        21 if rng.percent(10) => {
            strike(at / 2, secs(400), outage(Some(region)));
            strike(at / 2 + secs(350), FOREVER, Kind::AgentKilled { agent });
        }
        _ => {}
    }
}

//! What goes wrong, and when. Each world has some sorts of faults often and others never: with all at once, they would
//! hide each other.

pub(crate) mod holds;

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use crate::dice::Dice;
use crate::world::{RECEIVERS, REPLACEMENTS_MAX, World, secs};

pub(crate) const FOR_EVER: Duration = secs(1_000_000);

#[derive(Clone, Copy)]
pub(crate) struct Fault {
    pub(crate) at: Duration,
    pub(crate) until: Duration,
    pub(crate) kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    /// A host answers 503, or not at all; without a region, everywhere.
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
    LostAnswers {
        region: usize,
        percent: usize,
    },
    /// Nothing answers there, references included.
    Blind {
        region: usize,
    },
    /// All targets fail there, while references answer.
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
    CoordinatorKilled(Moment),
    /// That of the coordinator. An agent reads its wall clock once, at its start, and it is often wrong then.
    ClockSet {
        seconds: i64,
    },
    Receiver {
        receiver: usize,
        how: Receiver,
    },
    Edit {
        monitor: usize,
        new_meaning: bool,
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
        /// `None` for all of them.
        node: Option<usize>,
        /// `None` for all of them.
        receiver: Option<usize>,
        /// In seconds. A negative value tries to backdate the window.
        starts_in: i64,
        lasts: Duration,
    },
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

/// Now, or at the next commit of an incident.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Moment {
    Now,
    BeforeCommit,
    AfterCommit,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Receiver {
    Fails,
    LimitsRate,
    TakesAndDies,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:9.3} {:?}", self.at.as_secs_f64(), self.kind)?;
        match self.until {
            FOR_EVER => write!(f, " forever"),
            until if until > self.at => write!(f, " for {:.1?}", until - self.at),
            _ => Ok(()),
        }
    }
}

const SORTS: usize = 22;

pub(crate) fn plan(world: &World, dice: &mut Dice) -> Vec<Fault> {
    let mut faults = Vec::new();
    for sort in 0..SORTS {
        for _ in 0..dice.pick(&[0, 0, 0, 0, 1, 1, 3]) {
            add(sort, world, dice, &mut faults);
        }
    }
    faults.retain(|fault| fault.at < world.trouble);
    faults.sort_by_key(|fault| fault.at);
    faults
}

/// Adds graceful restarts and rollouts, which overlap with the other faults of the world.
pub(crate) fn add_rollouts(world: &mut World, dice: &mut Dice) {
    let mut faults = std::mem::take(&mut world.faults);
    // Most begin close to another fault.
    let times: Vec<Duration> = faults.iter().map(|fault| fault.at).collect();
    let trouble = world.trouble;
    let pick_time = |dice: &mut Dice| match !times.is_empty() && dice.percent(70) {
        true => (dice.pick(&times) + dice.span(secs(40))).saturating_sub(secs(20)),
        false => dice.span(trouble),
    };
    for _ in 0..dice.below(3) {
        let (at, agent) = (pick_time(dice), dice.below(world.initial_agents));
        let longest = secs(dice.pick(&[5, 20, 90]));
        faults.push(Fault {
            at,
            until: trouble.min(at + dice.span(longest)),
            kind: Kind::AgentStopped { agent },
        });
    }
    let common_start = pick_time(dice);
    for region in 0..world.regions.len() {
        let mut at = match dice.below(4) {
            0 => continue,
            1 => pick_time(dice),
            _ => common_start,
        };
        let mut running: VecDeque<usize> = world.agents_in(region).collect();
        for _ in 0..=dice.below(REPLACEMENTS_MAX) {
            running.push_back(world.agents.len());
            let added = Kind::AgentAdded {
                agent: world.agents.len(),
            };
            world.agents.push(region);
            let agent = running.pop_front().unwrap();
            let stopped = match dice.percent(75) {
                true => Kind::AgentStopped { agent },
                false => Kind::AgentKilled { agent },
            };
            for kind in dice.pick(&[[added, stopped], [stopped, added]]) {
                faults.push(Fault {
                    at,
                    until: FOR_EVER,
                    kind,
                });
                let longest = secs(dice.pick(&[1, 10, 30]));
                at += dice.span(longest);
            }
        }
    }
    faults.retain(|fault| fault.at < trouble);
    faults.sort_by_key(|fault| fault.at);
    world.faults = faults;
}

fn add(sort: usize, world: &World, dice: &mut Dice, faults: &mut Vec<Fault>) {
    let mut strike = |at: Duration, lasts: Duration, kind| {
        let until = if lasts == FOR_EVER {
            lasts
        } else {
            world.trouble.min(at + lasts)
        };
        faults.push(Fault { at, until, kind });
    };
    // Half of them come close to another one.
    let at = match dice.percent(50) {
        true => world.trouble / 2 + dice.span(secs(60)),
        false => dice.span(world.trouble),
    };
    let longest = secs(dice.pick(&[5, 20, 90, 400, 900]));
    let (lasts, once) = (dice.span(longest), Duration::ZERO);
    let (agent, monitor) = (
        dice.below(world.agents.len()),
        dice.below(world.monitors.len()),
    );
    let (region, host, silent) = (world.agents[agent], world.host(monitor), dice.percent(40));
    let others = (0..world.regions.len()).filter(|&other| other != region);
    let outage = |region| Kind::Outage {
        host,
        region,
        silent,
    };
    match sort {
        0 | 1 => strike(at, lasts, outage(None)),
        2 => strike(at, lasts * 2, outage(Some(region))),
        3 => strike(
            at,
            lasts * 4,
            Kind::Flapping {
                host,
                period: secs(dice.pick(&[7, 45, 130])),
            },
        ),
        4 => strike(
            at,
            lasts * 4,
            Kind::LostAnswers {
                region,
                percent: dice.pick(&[5, 30]),
            },
        ),
        5 => strike(at, lasts, Kind::Blind { region }),
        6 => strike(at, lasts, Kind::Broken { region }),
        7 | 8 => {
            use Link::{Cut, CutToAgent, CutToCoordinator, LosesDeltas, Reset, Slow};
            let how = dice.pick(&[Cut, CutToAgent, CutToCoordinator, Slow, Reset, LosesDeltas]);
            strike(
                at,
                if how == Reset { once } else { lasts },
                Kind::Link { agent, how },
            );
        }
        9 => match dice.below(8) {
            0 => strike(at, once, Kind::AgentRevoked { agent }),
            1 => strike(at, FOR_EVER, Kind::AgentKilled { agent }),
            2 | 3 => strike(at, lasts, Kind::AgentFrozen { agent }),
            _ => strike(at, lasts, Kind::AgentKilled { agent }),
        },
        10 => {
            let moment = dice.pick(&[Moment::Now, Moment::BeforeCommit, Moment::AfterCommit]);
            strike(at, lasts / 3, Kind::CoordinatorKilled(moment));
        }
        11 => strike(
            at,
            once,
            Kind::ClockSet {
                seconds: dice.pick(&[3, 45, 600, 7200]) * dice.pick(&[-1, 1]),
            },
        ),
        12 => {
            let how = dice.pick(&[
                Receiver::Fails,
                Receiver::LimitsRate,
                Receiver::TakesAndDies,
            ]);
            strike(
                at,
                lasts / 2,
                Kind::Receiver {
                    receiver: dice.below(RECEIVERS.len()),
                    how,
                },
            );
        }
        13 => match dice.below(8) {
            0 => strike(at, once, Kind::Remove { monitor }),
            1 | 2 => strike(at, lasts, Kind::Pause { monitor }),
            _ => strike(
                at,
                once,
                Kind::Edit {
                    monitor,
                    new_meaning: dice.percent(50),
                },
            ),
        },
        14 => strike(at, once, Kind::Acknowledge),
        15 if !world.jobs.is_empty() => strike(
            at,
            lasts,
            Kind::JobStops {
                job: dice.below(world.jobs.len()),
            },
        ),
        // Coincidences that chance alone brings too seldom. A region that was never up, and lost answers elsewhere after a start:
        16 if dice.percent(30) => {
            strike(Duration::ZERO, world.trouble, outage(Some(region)));
            strike(
                at,
                secs(2),
                dice.pick(&[
                    Kind::CoordinatorKilled(Moment::Now),
                    Kind::AgentKilled { agent },
                ]),
            );
            others.for_each(|region| {
                strike(
                    at,
                    secs(90),
                    Kind::LostAnswers {
                        region,
                        percent: 25,
                    },
                )
            });
        }
        // A region recovers first and dies, and the coordinator restarts:
        17 if dice.percent(20) => {
            strike(at, secs(60), outage(None));
            others.for_each(|other| strike(at, secs(200), outage(Some(other))));
            strike(at + secs(130), secs(400), Kind::AgentKilled { agent });
            strike(
                at + secs(140),
                secs(2),
                Kind::CoordinatorKilled(Moment::Now),
            );
        }
        // An agent reconnects over a slow link while an outage ends:
        18 if dice.percent(30) => {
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
                at + secs(75) + dice.span(secs(10)),
                once,
                Kind::Link {
                    agent,
                    how: Link::Reset,
                },
            );
        }
        // Results of a short outage and of its end wait in a link, and come together:
        19 if dice.percent(30) => {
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
        // An agent stands still while an outage begins, until its vote is stale:
        20 if dice.percent(20) => {
            strike(at, secs(170), Kind::AgentFrozen { agent });
            strike(at + secs(5), secs(300), outage(None));
        }
        // A region fails alone, and its agent dies:
        21 if dice.percent(10) => {
            strike(at / 2, secs(400), outage(Some(region)));
            strike(at / 2 + secs(350), FOR_EVER, Kind::AgentKilled { agent });
        }
        _ => {}
    }
}

//! Faults that make notifications wait: outages that spread to dependents, and maintenance windows.

use std::time::Duration;

use super::{Fault, KillPoint, Kind};
use crate::rng::Rng;
use crate::world::{RECEIVERS, World, secs};

struct Planner<'a> {
    world: &'a World,
    rng: &'a mut Rng,
    faults: Vec<Fault>,
}

/// Adds the faults for the world's dependencies and maintenance windows.
pub(crate) fn add(world: &mut World, rng: &mut Rng) {
    let mut planner = Planner {
        faults: world.faults.clone(),
        world: &*world,
        rng,
    };
    if World::has_dependencies(world.seed) {
        for _ in 0..=planner.rng.below(2) {
            planner.cascade();
        }
    }
    if World::has_windows(world.seed) {
        for _ in 0..=planner.rng.below(4) {
            planner.window();
        }
    }
    let mut faults = planner.faults;
    faults.retain(|fault| fault.at < world.fault_phase);
    faults.sort_by_key(|fault| fault.at);
    world.faults = faults;
}

impl Planner<'_> {
    fn inject(&mut self, at: Duration, until: Duration, kind: Kind) {
        let until = until.max(at).min(self.world.fault_phase);
        self.faults.push(Fault { at, until, kind });
    }

    /// A random duration up to one of these limits, in seconds.
    fn span(&mut self, limits: &[u64]) -> Duration {
        let limit = secs(self.rng.pick(limits));
        self.rng.span(limit)
    }

    fn near(&mut self, at: Duration, seconds: u64) -> Duration {
        (at + self.span(&[seconds * 2])).saturating_sub(secs(seconds))
    }

    fn outage(&mut self, node: usize, at: Duration, until: Duration) {
        let host = self.world.host(node);
        let kind = match node.checked_sub(self.world.monitors.len()) {
            Some(job) => Kind::JobStops { job },
            None if self.rng.percent(15) => Kind::Flapping {
                host,
                period: secs(self.rng.pick(&[45, 130])),
            },
            None => Kind::Outage {
                host,
                region: None,
                silent: self.rng.percent(40),
            },
        };
        self.inject(at, until, kind);
    }

    /// An ancestor fails, and so do most of its dependents.
    fn cascade(&mut self) {
        let world = self.world;
        let root = self.rng.pick(&world.graph.parents.concat());
        let at = self.rng.span(world.fault_phase / 2);
        let until = at + secs(30) + self.span(&[60, 200, 400]);
        self.outage(root, at, until);
        let dependents = world.graph.dependents(root);
        for &node in &dependents {
            let begins = match self.rng.below(6) {
                0 => continue,
                1 => at.saturating_sub(self.span(&[10, 150])),
                2 => at + self.span(&[10, 60]),
                _ => at,
            };
            let ends = match self.rng.below(4) {
                0 => until.saturating_sub(self.span(&[30])),
                1 => until + self.span(&[25]),
                _ => until + secs(30) + self.span(&[30, 300]),
            };
            self.outage(node, begins, ends);
        }
        let dependent = self.rng.pick(&dependents);
        for _ in 0..self.rng.below(3) {
            let node = self.rng.pick(&[root, root, dependent]);
            self.disrupt(node, at, until);
        }
    }

    /// A maintenance window around the start or the end of an outage.
    fn window(&mut self) {
        let world = self.world;
        let node = self.rng.below(world.nodes());
        let begins = self.rng.span(world.fault_phase * 2 / 3);
        let ends = begins + secs(20) + self.span(&[60, 200, 400]);
        self.outage(node, begins, ends);
        let anchor = self.rng.pick(&[begins, begins, begins, ends]);
        let at = self.near(anchor, 60);
        let lasts = self.span(&[30, 120, 400, 900]);
        let kind = Kind::Maintenance {
            node: self.rng.percent(70).then_some(node),
            receiver: self
                .rng
                .percent(20)
                .then(|| self.rng.below(RECEIVERS.len())),
            starts_in: self.rng.pick(&[0, 0, 0, 20, 90, -20]),
            lasts,
        };
        let removed = match self.rng.percent(50) {
            true => at + self.rng.span(lasts),
            false => at,
        };
        self.inject(at, removed, kind);
        if self.rng.percent(50) {
            self.disrupt(node, at, at + lasts);
        }
    }

    /// Another fault while notifications are held from `from` to `to`, often just as the hold begins or ends.
    fn disrupt(&mut self, node: usize, from: Duration, to: Duration) {
        let world = self.world;
        let at = match self.rng.below(3) {
            0 => from + self.span(&[30]),
            1 => self.near(to + secs(15), 30),
            _ => from + self.rng.span(to - from),
        };
        let monitor = node % world.monitors.len();
        let (lasts, once) = (self.span(&[5, 40, 200]), Duration::ZERO);
        let (lasts, kind) = match self.rng.below(10) {
            0 => (lasts, Kind::Pause { monitor }),
            1 => (once, Kind::Remove { monitor }),
            2 | 3 => {
                let changes_check = self.rng.percent(50);
                let edit = Kind::Edit {
                    monitor,
                    new_check_hash: changes_check,
                };
                (once, edit)
            }
            4 => (once, Kind::Acknowledge),
            5 => {
                let seconds = self.rng.pick(&[45, 600, 7200]) * self.rng.pick(&[-1, 1]);
                (once, Kind::ClockSet { seconds })
            }
            // Long enough for monitors to become unknown.
            6 => {
                let extra_grace = self.rng.below(world.regions.len() + 1);
                for agent in (0..world.agents.len()).filter(|&it| world.agents[it] != extra_grace) {
                    self.inject(at, at + secs(60) + lasts, Kind::AgentKilled { agent });
                }
                return;
            }
            _ => {
                let moments = [
                    KillPoint::Now,
                    KillPoint::BeforeCommit,
                    KillPoint::AfterCommit,
                ];
                (lasts / 3, Kind::CoordinatorKilled(self.rng.pick(&moments)))
            }
        };
        self.inject(at, at + lasts, kind);
    }
}

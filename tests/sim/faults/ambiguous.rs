//! Faults that leave the evidence ambiguous: agents that cannot check, and outages that are interrupted.

use std::time::Duration;

use super::{Agents, Fault, KillPoint, Kind, Obstacle};
use crate::rng::Rng;
use crate::world::{HOOK, World, secs};

struct Planner<'a> {
    world: &'a World,
    rng: &'a mut Rng,
    faults: Vec<Fault>,
}

pub(crate) fn add(world: &mut World, rng: &mut Rng) {
    let mut planner = Planner {
        faults: world.faults.clone(),
        world: &*world,
        rng,
    };
    if World::has_obstacles(world.seed) {
        for _ in 0..=planner.rng.below(4) {
            planner.obstacle();
        }
    }
    if World::has_relapses(world.seed) {
        planner.relapse();
    }
    if World::has_old_acknowledgment(world.seed) {
        planner.old_acknowledgment();
    }
    if World::has_crash_loops(world.seed) {
        planner.crash_loop();
    }
    if World::has_built_in_regions(world.seed) {
        planner.one_sided_outage();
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

    fn outage(&mut self, host: usize, region: Option<usize>, at: Duration, until: Duration) {
        let silent = self.rng.percent(40);
        let kind = Kind::Outage {
            host,
            region,
            silent,
        };
        self.inject(at, until, kind);
    }

    /// Some agents cannot check, often while the target is down.
    fn obstacle(&mut self) {
        let world = self.world;
        let at = match self.rng.percent(15) {
            true => Duration::ZERO,
            false => self.rng.span(world.fault_phase * 2 / 3),
        };
        let until = (at + self.span(&[15, 200, 900, 900])).min(world.fault_phase - secs(10));
        let (host, agent) = (
            self.rng.below(world.hosts),
            self.rng.below(world.agents.len()),
        );
        let region = world.agents[agent];
        let agents = self.rng.pick(&[
            Agents::One(agent),
            Agents::In(region),
            Agents::Outside(region),
            Agents::All,
        ]);
        let why = self.rng.pick(&[
            Obstacle::DeadResolver,
            Obstacle::DeadResolver,
            Obstacle::Overload,
            Obstacle::AddressDenied,
            Obstacle::AddressDenied,
        ]);
        let kind = Kind::CannotCheck {
            agents,
            host: self.rng.percent(60).then_some(host),
            why,
        };
        self.inject(at, until, kind);
        // An agent reads its address policy at startup.
        if why == Obstacle::AddressDenied && world.rejects_assignments() {
            for agent in (0..world.agents.len()).filter(|&it| agents.contains(world, it)) {
                for at in [at, until] {
                    self.inject(at, at + secs(1), Kind::AgentKilled { agent });
                }
            }
        }
        if self.rng.percent(60) {
            let begins = (at + self.span(&[60, 200])).saturating_sub(secs(30));
            let ends = begins + self.span(&[200, 900]);
            self.outage(host, None, begins, ends);
        }
        if self.rng.percent(20) {
            let at = at + self.span(&[200]);
            self.inject(at, at + secs(2), Kind::CoordinatorKilled(KillPoint::Now));
        }
    }

    /// A host flaps and then stays down. Its dependents fail at the same time.
    fn relapse(&mut self) {
        let world = self.world;
        let monitor = self.rng.below(world.monitors.len());
        let (host, period) = (world.host(monitor), secs(self.rng.pick(&[90, 130])));
        let at = self.span(&[100]);
        let relapse = at + period * self.rng.pick(&[3, 4]);
        self.inject(at, relapse, Kind::Flapping { host, period });
        let until = relapse + secs(60) + self.span(&[200, 600, 600]);
        self.outage_with_dependents(monitor, relapse, until);
    }

    /// A host flaps, is acknowledged, recovers and then fails for good.
    fn old_acknowledgment(&mut self) {
        let world = self.world;
        let monitor = self.rng.below(world.monitors.len());
        let (host, end) = (world.host(monitor), world.fault_phase);
        // A fourth outage is a relapse, so the last failure then follows no "up for now".
        let mut at = secs(30);
        for _ in 0..self.rng.pick(&[3, 4, 4]) {
            self.outage(host, None, at, at + secs(150));
            at += secs(240);
        }
        self.inject(at - secs(95), Duration::ZERO, Kind::Acknowledge);
        if World::has_windows(world.seed) {
            let window = Kind::Maintenance {
                node: Some(monitor),
                receiver: Some(HOOK),
                starts_in: 0,
                lasts: at,
            };
            self.inject(secs(1), secs(1), window);
        }
        at += self.span(&[200]);
        self.outage_with_dependents(monitor, at, end);
        let later = at + self.span(&[500]);
        let inconclusive = Kind::CannotCheck {
            agents: Agents::All,
            host: Some(host),
            why: Obstacle::DeadResolver,
        };
        match self.rng.below(6) {
            0 => self.inject(at, end, inconclusive),
            1 => self.inject(later, end, inconclusive),
            2 => self.inject(
                later,
                later + secs(2),
                Kind::CoordinatorKilled(KillPoint::Now),
            ),
            3 => {
                let seconds = self.rng.pick(&[-7200, -600, 7200]);
                self.inject(later, later, Kind::ClockSet { seconds });
            }
            _ => {}
        }
    }

    fn outage_with_dependents(&mut self, monitor: usize, at: Duration, until: Duration) {
        let world = self.world;
        let dependents = world.graph.dependents(monitor).into_iter();
        for node in dependents.chain([monitor]) {
            if node < world.monitors.len() {
                self.outage(world.host(node), None, at, until);
            }
        }
    }

    fn crash_loop(&mut self) {
        let kind = Kind::CrashLoop {
            host: self.rng.below(self.world.hosts),
            down: secs(self.rng.pick(&[20, 40, 170])),
            up: secs(self.rng.pick(&[6, 15, 40])),
        };
        let at = self.span(&[200]);
        self.inject(at, self.world.fault_phase, kind);
    }

    /// A host fails in all built-in regions, or in all the others.
    fn one_sided_outage(&mut self) {
        let world = self.world;
        let (host, is_local) = (self.rng.below(world.hosts), self.rng.percent(50));
        let at = match self.rng.percent(20) {
            true => Duration::ZERO,
            false => self.rng.span(world.fault_phase / 2),
        };
        let until = at + self.span(&[200, 600]);
        for region in (0..world.regions.len()).filter(|&it| world.is_built_in(it) == is_local) {
            self.outage(host, Some(region), at, until);
        }
    }
}

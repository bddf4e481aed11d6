//! Randomized scenarios for one monitor, with outages, latency, packet loss, disconnections,
//! coordinator restarts, edits and manual actions. The invariants are checked after every input. At
//! the end, all faults are removed and the final state is checked.
//!
//! A failing run prints its seed. `SEEDS` runs in order, so failures are reproducible.

use std::collections::{BTreeMap, BTreeSet};

use super::*;

mod agents;
mod oracle;

use agents::{Event, SimAgent};
use oracle::Oracle;

/// The number of scenarios per test run.
const SEEDS: u64 = 120;

/// A deterministic pseudorandom number generator (`SplitMix64`).
#[derive(Clone)]
struct Rng(u64);

impl Rng {
    fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn below(&mut self, n: u64) -> u64 {
        self.next_u64() % n
    }

    fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    fn choose<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.below(choices.len() as u64)).unwrap()]
    }
}

/// Counts how often each edge case occurred, so that the test can require all of them.
#[derive(Debug, Default)]
struct Coverage(BTreeMap<&'static str, u32>);

const EDGE_CASES: [&str; 16] = [
    "opened global",
    "opened regional",
    "widened",
    "narrowed",
    "recovered",
    "refuted",
    "unobserved",
    "forced",
    "paused",
    "the floor was lost during a round",
    "a vote turned up during a round",
    "a result of a broken session was lost",
    "a start with an incident open",
    "a start while a round ran",
    "a summary turned a vote down",
    "a result came after a newer one",
];

impl Coverage {
    fn record(&mut self, case: &'static str) {
        *self.0.entry(case).or_default() += 1;
    }
}

/// The faults that a scenario injects.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum FaultMode {
    /// Outages in any number of regions, lost results, edits and operator actions.
    All,
    /// The target is always up, but the agents of region 0 report false failures.
    OneFaultyRegion,
}

struct Sim {
    world: World,
    rng: Rng,
    faults: FaultMode,
    /// Per region, whether the target is down as seen from there.
    target_down: Vec<bool>,
    agents: Vec<SimAgent>,
    queue: BTreeMap<(Time, u64), Event>,
    queued: u64,
    healed: bool,
    oracle: Oracle,
    coverage: Coverage,
}

impl Sim {
    fn new(seed: u64, faults: FaultMode) -> Self {
        let mut rng = Rng(seed);
        let monitor = Self::monitor(&mut rng, faults);
        let regions = monitor.spec.regions.len();
        let world = World::without_agents(monitor, Durable::default());
        let mut sim = Self {
            world,
            rng,
            faults,
            target_down: vec![false; regions],
            agents: Vec::new(),
            queue: BTreeMap::new(),
            queued: 0,
            healed: false,
            oracle: Oracle::default(),
            coverage: Coverage::default(),
        };
        for r in 0..regions {
            let replicas = if sim.rng.one_in(3) { 2 } else { 1 };
            for replica in 0..replicas {
                sim.agents.push(SimAgent::new(agent(r, replica)));
                let at = sim.agents.len() - 1;
                sim.connect(at);
                sim.schedule(sim.phase(at), Event::Slot(at));
            }
        }
        sim
    }

    fn monitor(rng: &mut Rng, faults: FaultMode) -> Monitor {
        let minimum = if faults == FaultMode::OneFaultyRegion {
            2
        } else {
            1
        };
        let regions = minimum + usize::try_from(rng.below(5)).unwrap();
        let mut monitor = monitor(regions);
        let spec = &mut monitor.spec;
        spec.interval = secs(rng.choose(&[10, 30, 60, 300]));
        spec.timeout = secs(rng.choose(&[2, 5, 10]));
        spec.failures = NonZeroU8::new(rng.choose(&[1, 1, 2, 3])).unwrap();
        spec.successes = NonZeroU8::new(rng.choose(&[1, 1, 2])).unwrap();
        spec.regional_after = secs(rng.choose(&[0, 60, 300]));
        spec.quorum = match (faults, rng.below(4)) {
            (FaultMode::All, 0) => Policy::Any,
            (_, 1) => Policy::All,
            _ => Policy::Majority,
        };
        monitor
    }

    /// Spreads the regions evenly over the interval, with second agents halfway between regions.
    fn phase(&self, at: usize) -> Duration {
        let regions = u32::try_from(self.target_down.len()).unwrap();
        let replica = u32::from(self.agents[at].id.as_bytes()[1]);
        let rank = u32::try_from(self.agents[at].region()).unwrap();
        self.world.monitor.spec.interval * (rank * 2 + replica) / (regions * 2)
    }

    fn schedule(&mut self, wait: Duration, event: Event) {
        self.queued += 1;
        self.queue
            .insert((self.world.now + wait, self.queued), event);
    }

    /// Advances time by `span`, processing events and timers in order.
    fn run(&mut self, span: Duration) {
        let until = self.world.now + span;
        while let Some((&(at, n), _)) = self.queue.iter().next() {
            if at > until {
                break;
            }
            let wake = self.world.state.next_wake().filter(|&wake| wake < at);
            if let Some(wake) = wake {
                // Sometimes skip the timer, as if it were late. The next input must then catch up.
                let late = !self.healed && self.rng.one_in(4);
                if !late {
                    self.world.now = wake;
                    self.apply(Input::Tick);
                    continue;
                }
            }
            let event = self.queue.remove(&(at, n)).unwrap();
            self.world.now = at;
            self.handle_event(event);
        }
        self.world.advance(until.since(self.world.now));
        self.handle_effects(0);
    }

    fn apply(&mut self, input: Input<'_>) {
        let round_ran = self.world.state.round.is_some();
        let before = self.world.votes();
        let seen = self.world.effects.len();
        let _ = self.world.on(input);
        let after = self.world.votes();
        let required = self.world.state.rules.quorum.required();
        if round_ran && before.0 + before.1 >= required && after.0 + after.1 < required {
            self.coverage.record("the floor was lost during a round");
        }
        if round_ran && after.0 < before.0 && after.1 > before.1 {
            self.coverage.record("a vote turned up during a round");
        }
        self.handle_effects(seen);
    }

    /// Executes the effects from index `from`, and verifies incident transitions.
    fn handle_effects(&mut self, from: usize) {
        let effects: Vec<Effect> = self.world.effects.drain(from..).collect();
        for effect in effects {
            match effect {
                Effect::CheckNow(check) => self.handle_request(&check),
                Effect::Transition(incident) => self.check_transition(&incident),
                Effect::Warning(_) | Effect::Status { .. } | Effect::Save => {}
            }
        }
    }

    fn check_transition(&mut self, incident: &Incident) {
        let last = incident.transitions.last().unwrap();
        let case = match (last.kind, incident.scope, incident.resolution) {
            (TransitionKind::Opened, Scope::Global, _) => Some("opened global"),
            (TransitionKind::Opened, _, _) => Some("opened regional"),
            (TransitionKind::Widened, _, _) => Some("widened"),
            (TransitionKind::Narrowed, _, _) => Some("narrowed"),
            (_, _, Some(resolution)) => Some(resolution.as_str()),
            (_, _, None) => None,
        };
        case.into_iter().for_each(|case| self.coverage.record(case));
        if self.faults == FaultMode::OneFaultyRegion && !self.healed {
            assert_eq!(
                incident.scope,
                Scope::Regional,
                "a failure in one of several regions opened a global incident"
            );
        }
        self.oracle.verify(&self.world, &self.agents, incident);
    }
}

/// Injects 40 to 119 random faults at random times.
fn inject_faults(sim: &mut Sim) {
    let steps = 40 + sim.rng.below(80);
    for _ in 0..steps {
        let wait = sim.rng.choose(&[1, 5, 20, 60, 200, 700]);
        let wait = wait * 1000 + sim.rng.below(1000);
        sim.run(Duration::from_millis(wait));
        match sim.faults {
            FaultMode::All => sim.inject_any_fault(),
            FaultMode::OneFaultyRegion => sim.inject_false_failure(),
        }
    }
}

/// Stops all faults and checks liveness: any open incident resolves, a real outage opens and
/// resolves an incident in time, and disconnecting all agents opens none.
fn healed(sim: &mut Sim) {
    sim.world.without_flap_hold();
    sim.heal();
    let rules = sim.world.state.rules.clone();
    let regions = u32::try_from(sim.target_down.len()).unwrap();
    // Round-trip network latency, which the rules' time limits exclude.
    let latency = secs(2);
    let closes = rules.interval
        + rules.timeout * 2
        + (rules.timeout + secs(1)) * rules.successes
        + secs(5)
        + latency;
    // Wait until delayed results have arrived and old votes have expired.
    sim.run(rules.window() * 2 + rules.silence_timeout());
    assert_eq!(
        (sim.world.scope(), sim.world.status()),
        (None, Status::Up),
        "no incident is open and the monitor is up"
    );
    let down_since = sim.world.now;
    sim.target_down.fill(true);
    let opens = rules.interval / regions
        + rules.timeout
        + rules::round_duration(rules.timeout, rules.failures)
        + latency;
    sim.run(opens);
    assert_eq!(
        sim.world.scope(),
        Some(Scope::Global),
        "the outage since {down_since} was not detected"
    );
    sim.run(secs(300));
    sim.target_down.fill(false);
    sim.run(closes);
    assert_eq!(
        (sim.world.scope(), sim.world.status()),
        (None, Status::Up),
        "the recovery was not detected"
    );
    let generation = sim.world.state.durable().incidents.generation;
    for at in 0..sim.agents.len() {
        sim.disconnect(at);
    }
    sim.run(secs(3600));
    for at in 0..sim.agents.len() {
        sim.connect(at);
    }
    sim.run(rules.window() * 2);
    assert_eq!(sim.world.status(), Status::Up);
    assert_eq!(
        sim.world.state.durable().incidents.generation,
        generation,
        "a gap in results opens no incident"
    );
}

fn run(seed: u64, faults: FaultMode) -> Coverage {
    println!("seed {seed} {faults:?}");
    let mut sim = Sim::new(seed, faults);
    inject_faults(&mut sim);
    healed(&mut sim);
    sim.coverage
}

#[test]
fn random_scenarios_preserve_the_invariants_and_cover_the_edge_cases() {
    let mut total = Coverage::default();
    for seed in 0..SEEDS {
        for (case, n) in run(seed, FaultMode::All).0 {
            *total.0.entry(case).or_default() += n;
        }
    }
    println!("{total:#?}");
    let missed: Vec<_> = EDGE_CASES
        .iter()
        .filter(|case| !total.0.contains_key(*case))
        .collect();
    assert!(missed.is_empty(), "cases that never occurred: {missed:?}");
}

#[test]
fn one_faulty_region_never_opens_a_global_incident() {
    for seed in 1000..1000 + SEEDS / 2 {
        run(seed, FaultMode::OneFaultyRegion);
    }
}

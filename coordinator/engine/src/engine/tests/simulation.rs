//! With an unchanged policy, a simulation reproduces the incidents that the engine stored.

use std::collections::BTreeSet;

use vigilmon_common::simulation::Report;
use vigilmon_common::uptime::Span;

use super::*;

const INTERVAL: Duration = secs(30);

/// A xorshift generator.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % limit
    }
}

/// Agents that run their scheduled checks and all requested confirmation checks.
struct Checker {
    world: World,
    /// The time and agent of each upcoming check, and whether it is a scheduled one.
    due: BTreeSet<(Time, usize, bool)>,
}

impl Checker {
    async fn start(draft: MonitorDraft, agents_per_region: u8) -> Self {
        let mut world = World::start(draft).await;
        for number in 2..=agents_per_region {
            for region in REGIONS {
                world
                    .agents
                    .push(connect(&world.fixture, region, number).await);
            }
        }
        world.fixture.channel("ops").await;
        world.fixture.channel("chat").await;
        let now = world.fixture.now();
        let slots = (0..world.agents.len()).zip((1..).map(|n| now + secs(4 * n)));
        let due = slots.map(|(agent, at)| (at, agent, true)).collect();
        Self { world, due }
    }

    /// Lets time pass. Bit `n` of `failing` is set if the target is down in region `n`.
    async fn run(&mut self, span: Duration, failing: u64) {
        let until = self.world.fixture.now() + span;
        while self.due.first().is_some_and(|(at, ..)| *at < until) {
            let (at, agent, is_scheduled) = self.due.pop_first().unwrap();
            // The order of results with the same time is not stored, so each has its own.
            let wait = at
                .since(self.world.fixture.now())
                .max(Duration::from_millis(1));
            self.world.fixture.clock.advance(wait);
            let is_down = (failing >> (agent % REGIONS.len())) & 1 == 1;
            self.world
                .report(agent, &if is_down { down() } else { UP })
                .await;
            if is_scheduled {
                self.due.insert((at + INTERVAL, agent, true));
            }
            let now = self.world.fixture.now();
            for (index, agent) in self.world.agents.iter_mut().enumerate() {
                for check in agent.take_requests() {
                    let starts = (0..check.count).map(|n| now + check.delay + check.spacing * n);
                    self.due.extend(starts.map(|at| (at, index, false)));
                }
            }
        }
    }

    async fn simulate(&self, from: Time) -> Report {
        let engine = &self.world.fixture.engine;
        let monitor = engine.monitor("api").unwrap();
        let to = self.world.fixture.now() + Duration::from_millis(1);
        let proposed = monitor.spec.clone();
        let permit = engine.admit_simulation().await.unwrap();
        let report = engine.simulate_policy(permit, &monitor, proposed, Span { from, to });
        Box::pin(report).await.unwrap()
    }

    /// Returns the number of incidents.
    async fn assert_reproduced(&self, case: &str) -> usize {
        let fixture = &self.world.fixture;
        let mut stored = fixture.engine.incidents(false);
        stored.retain(|one| one.scope != Scope::System);
        let stored = stored.iter().rev();
        let stored = stored.map(|one| (one.scope, one.started_at, one.ended_at));
        let report = self.simulate(Time::EPOCH).await;
        let replayed = report.current.incidents.iter();
        let replayed = replayed.map(|one| (one.scope, one.started_at, one.ended_at));
        assert_eq!(Vec::from_iter(replayed), Vec::from_iter(stored), "{case}");
        assert_eq!(report.current, report.proposed, "{case}");
        let mut sent = fixture.notifications();
        sent.retain(|event| event.starts_with("incident."));
        assert_eq!(report.current.notifications as usize, sent.len(), "{case}");
        report.current.incidents.len()
    }
}

#[tokio::test]
async fn an_unchanged_policy_reproduces_the_incidents_of_random_outages() {
    let mut incidents = 0;
    for seed in 1..=12_u64 {
        let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let draft = MonitorDraft {
            quorum: Some(["majority", "any", "all"][seed as usize % 3].to_owned()),
            failures: Some(1 + random.below(3) as u32),
            successes: Some(1 + random.below(3) as u32),
            regional_after: Some(secs(100 * random.below(3))),
            ..MonitorDraft::default()
        };
        let mut checker = Checker::start(draft, 1 + u8::from(seed > 9)).await;
        for _ in 0..12 {
            checker.run(secs(60 + random.below(2000)), 0).await;
            for _ in 0..=random.below(2) {
                let failing = [7, 1 + random.below(7)][random.below(2) as usize];
                checker.run(secs(5 + random.below(400)), failing).await;
            }
        }
        let fixture = &checker.world.fixture;
        let history = &fixture.stores.history;
        history
            .compact_results(history.last(), fixture.now())
            .await
            .unwrap();
        incidents += checker.assert_reproduced(&format!("seed {seed}")).await;
    }
    assert!(incidents > 50, "only {incidents} incidents");
}

#[tokio::test]
async fn an_unchanged_policy_reproduces_incidents_across_a_pause_and_a_long_outage() {
    let mut checker = Checker::start(MonitorDraft::default(), 1).await;
    checker.run(secs(120), 0).await;
    checker.run(secs(120), 7).await;
    for paused in [true, false] {
        let fixture = &checker.world.fixture;
        fixture.clock.advance(secs(1));
        fixture
            .engine
            .pause_monitor(by(), "api", paused)
            .await
            .unwrap();
        // The monitor's owner has applied the edit once it responds.
        checker.world.status().await;
    }
    checker.run(secs(5 * 3600), 7).await;
    assert_eq!(checker.assert_reproduced("pause").await, 2);

    let last_minute = checker
        .simulate(checker.world.fixture.now() - secs(60))
        .await;
    let stored = &checker.world.fixture.engine.incidents(true)[0];
    let starts = last_minute
        .current
        .incidents
        .iter()
        .map(|one| one.started_at);
    assert_eq!(Vec::from_iter(starts), [stored.started_at]);

    checker.run(secs(120), 0).await;
    let fixture = &checker.world.fixture;
    let from = fixture.now() - secs(180);
    let before = checker.simulate(from).await.current.incidents;
    fixture.displace_incidents().await;
    assert_eq!(before.len(), 1);
    assert_eq!(checker.simulate(from).await.current.incidents, before);
}

#[tokio::test(start_paused = true)]
async fn a_project_runs_one_simulation_at_a_time() {
    let fixture = Fixture::start().await;
    let running = fixture.engine.admit_simulation().await.unwrap();
    assert!(fixture.engine.admit_simulation().await.is_err());
    drop(running);
    assert!(fixture.engine.admit_simulation().await.is_ok());
}

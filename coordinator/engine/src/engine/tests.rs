//! Monitors on the whole engine, with a manual clock and scripted agents.

use std::time::Duration;

use tokio::sync::mpsc;
use vigilmon_common::decide::Status;
use vigilmon_common::id::{AgentId, BootId, MonitorId, SessionId, TokenId};
use vigilmon_common::incident::Scope;
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft};
use vigilmon_common::monitor::{CheckHash, CompactMonitor};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::result::{CheckResult, Phases, Run};
use vigilmon_common::session::messages::CheckNow;
use vigilmon_common::time::Time;
use vigilmon_store::RegionResult;

use super::testkit::{Fixture, by, secs};
use super::{ConnectingAgent, SESSION_QUEUE, ToAgent};

mod accounts;
mod ack_links;
mod archive;
mod channels;
mod dependencies;
mod expiry;
mod intermittent;
mod maintenance;
mod open_incidents;
mod recent_history;
mod reports;
mod response_times;
mod restoration;
mod rotations;
mod simulation;
mod subscribers;
mod unrouted_alerts;
mod uptime;

const REGIONS: [&str; 3] = ["ap-east", "eu-west", "us-east"];
const UP: Outcome = Outcome::Up;

fn down() -> Outcome {
    Outcome::Down(Reason::new(ReasonCode::TcpRefused, "refused"))
}

/// A connected agent.
struct Agent {
    id: AgentId,
    token: TokenId,
    region: Region,
    inbox: mpsc::Receiver<ToAgent>,
}

impl Agent {
    /// The checks that were requested from the agent since the last call.
    fn take_requests(&mut self) -> Vec<CheckNow> {
        let mut requests = Vec::new();
        while let Ok(message) = self.inbox.try_recv() {
            if let ToAgent::CheckNow(check) = message {
                requests.push(check);
            }
        }
        requests
    }
}

/// An engine with one monitor and an agent in each region.
struct World {
    fixture: Fixture,
    agents: Vec<Agent>,
    monitor: MonitorId,
    check_hash: CheckHash,
}

impl World {
    async fn start(draft: MonitorDraft) -> Self {
        Self::start_on(Fixture::start().await, draft).await
    }

    async fn start_on(fixture: Fixture, draft: MonitorDraft) -> Self {
        let mut agents = Vec::new();
        for region in REGIONS {
            agents.push(connect(&fixture, region, 1).await);
        }
        let draft = MonitorDraft {
            name: Some("api".to_owned()),
            kind: Some(
                HttpDraft {
                    url: Some("https://api.example.com/health".to_owned()),
                    ..HttpDraft::default()
                }
                .into(),
            ),
            ..draft
        };
        let created = fixture.engine.create_monitor(by(), draft).await.unwrap();
        Self {
            fixture,
            agents,
            monitor: created.id,
            check_hash: created.spec.check_hash(),
        }
    }

    /// Restarts the coordinator and all agents, which discards their in-memory results.
    async fn restart(self) -> Self {
        let fixture = self.fixture.restart(secs(5)).await;
        let mut agents = Vec::new();
        for region in REGIONS {
            agents.push(connect(&fixture, region, 1).await);
        }
        Self {
            fixture,
            agents,
            ..self
        }
    }

    fn result(&self, agent: usize, outcome: &Outcome) -> CheckResult {
        let started = self.fixture.now();
        CheckResult {
            monitor: self.monitor,
            agent: self.agents[agent].id,
            run: Run::Slot(started),
            check_hash: self.check_hash,
            started,
            duration: Duration::ZERO,
            lateness: Duration::ZERO,
            outcome: outcome.clone(),
            phases: Phases::default(),
            observation: None,
            certificate: None,
            trace: None,
        }
    }

    async fn report(&self, agent: usize, outcome: &Outcome) {
        let results = vec![self.result(agent, outcome)];
        let stored = self
            .fixture
            .engine
            .results(&self.agents[agent].region, results);
        stored.await.unwrap().durable().await.unwrap();
    }

    /// Advances the clock by `span` while each agent reports its outcome every 30 s.
    async fn report_for(&self, span: Duration, outcomes: &[Outcome]) {
        let until = self.fixture.now() + span;
        while self.fixture.now() < until {
            for (agent, outcome) in outcomes.iter().enumerate() {
                self.report(agent, outcome).await;
            }
            self.fixture.clock.advance(secs(30));
        }
    }

    async fn status(&self) -> (Status, Time) {
        let views = self.fixture.engine.views(Some(&[self.monitor])).await;
        let view = &views.unwrap()[&self.monitor];
        (view.status, view.since)
    }

    fn scopes(&self) -> Vec<Scope> {
        let all = self.fixture.engine.incidents(false);
        all.iter().map(|incident| incident.scope).collect()
    }
}

async fn connect(fixture: &Fixture, region: &str, number: u8) -> Agent {
    let region = Region::parse(region).unwrap();
    let created = fixture
        .engine
        .create_agent_token(by(), region.clone(), String::new(), None)
        .await;
    connect_with(fixture, created.unwrap().0.id, region, number).await
}

async fn connect_with(fixture: &Fixture, token: TokenId, region: Region, number: u8) -> Agent {
    let connecting = ConnectingAgent {
        token,
        name: Name::parse(&format!("{region}-{number}")).unwrap(),
        region: region.clone(),
        boot: BootId::from_bytes([number; 16]),
        build: "test".to_owned(),
        capabilities: Vec::new(),
        session: SessionId::from_bytes([number; 16]),
    };
    let id = connecting.agent();
    let (sender, inbox) = mpsc::channel(SESSION_QUEUE);
    fixture
        .engine
        .connect(connecting, None, sender)
        .await
        .unwrap();
    Agent {
        id,
        token,
        region,
        inbox,
    }
}

#[tokio::test]
async fn with_one_region_always_down_a_lost_response_after_a_restart_does_not_alert() {
    let draft = MonitorDraft {
        regional_after: Some(Duration::ZERO),
        ..MonitorDraft::default()
    };
    let world = World::start(draft).await;
    world.report_for(secs(600), &[down(), UP, UP]).await;
    let mut world = world.restart().await;
    world.report_for(secs(30), &[down(), UP, UP]).await;
    world.report(0, &down()).await;
    world.report(1, &down()).await;
    world.fixture.clock.advance(secs(1));
    world.report(1, &UP).await;
    assert_eq!(world.scopes(), []);

    // The same when a second agent joins the region that is down.
    let second = connect(&world.fixture, REGIONS[0], 2).await;
    world.agents.push(second);
    world.report_for(secs(30), &[down(), UP, UP, down()]).await;
    world.report(0, &down()).await;
    world.report(3, &down()).await;
    world.report(2, &down()).await;
    world.fixture.clock.advance(secs(1));
    world.report(2, &UP).await;
    assert_eq!(world.scopes(), []);
    world.fixture.stop().await;
}

#[tokio::test]
async fn replayed_results_advance_the_watermark_without_new_results() {
    let world = World::start(MonitorDraft::default()).await;
    // As after a crash, the result is stored but was never applied.
    let results = [RegionResult {
        region: world.agents[0].region.clone(),
        result: world.result(0, &UP),
    }];
    let history = &world.fixture.engine.context.stores.history;
    let last = history.append(&results).await.unwrap();

    let world = world.restart().await;
    let watermark = world.fixture.engine.context.applied.clone();
    world.fixture.stop().await;
    assert_eq!(watermark.stored(), last);
}

#[tokio::test]
async fn clock_steps_neither_hide_nor_lengthen_an_outage() {
    let world = World::start(MonitorDraft::default()).await;
    world.report_for(secs(60), &[UP, UP, UP]).await;
    world.fixture.clock.step(600_000);
    world.report(0, &down()).await;
    world.fixture.clock.advance(secs(8));
    world.fixture.clock.step(600_000);
    world.report(0, &down()).await;
    assert_eq!(
        world.scopes(),
        [],
        "a wall clock step does not count as time spent down"
    );
    world.report_for(secs(30), &[UP, UP, UP]).await;

    world.fixture.clock.step(-120_000);
    for agent in 0..3 {
        world.report(agent, &down()).await;
    }
    assert_eq!(world.status().await.0, Status::Down);
    assert_eq!(world.scopes(), [Scope::Global]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_high_failure_threshold_still_gets_immediate_confirmation_checks() {
    let draft = MonitorDraft {
        failures: Some(12),
        ..MonitorDraft::default()
    };
    let mut world = World::start(draft).await;
    world.report_for(secs(60), &[UP, UP, UP]).await;
    for agent in &mut world.agents {
        agent.take_requests();
    }
    world.report(0, &down()).await;
    for agent in &mut world.agents {
        let counts: Vec<u32> = agent
            .take_requests()
            .iter()
            .map(|check| check.count)
            .collect();
        assert_eq!(counts, [12], "{}", agent.region);
    }
    world.fixture.stop().await;
}

#[tokio::test]
async fn the_lookups_return_the_current_monitor() {
    let world = World::start(MonitorDraft::default()).await;
    let engine = &world.fixture.engine;
    let before = engine.monitor("api").unwrap();
    let paused = engine.pause_monitor(by(), "api", true).await.unwrap();
    let paused = CompactMonitor::shared(&paused);
    assert!(!before.paused && paused.paused);
    {
        let directory = engine.directory().read();
        assert_eq!(directory.monitor("api"), Some(&paused));
        assert_eq!(directory.monitor_by_id(paused.id), Some(&paused));
        assert_eq!(directory.monitor_named(&paused.spec.name), Some(&paused));
        assert!(directory.monitors().eq([&paused]));
    }
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_restart_preserves_a_status_and_its_start_time() {
    let world = World::start(MonitorDraft::default()).await;
    world.report_for(secs(60), &[UP, UP, UP]).await;
    let before = world.status().await;
    assert_eq!(before.0, Status::Up);
    let world = world.restart().await;
    world.report_for(secs(30), &[UP, UP, UP]).await;
    assert_eq!(world.status().await, before);
    world.fixture.stop().await;
}

//! Monitors without a quorum or a verdict, on the whole engine. Only one of three regions has an agent.

use std::sync::Arc;

use tokio::sync::mpsc;
use vigilmon_common::fleet::unevaluated::outages;
use vigilmon_common::id::{AgentId, BootId, MonitorId, SessionId, TokenId};
use vigilmon_common::incident::{Incident, Resolution};
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::outbox::{OutboxEntryState, OutboxEntrySubject};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::result::{CheckResult, Phases, Run};
use vigilmon_common::session::messages::{CheckNow, Target};
use vigilmon_common::silence::SilenceDraft;

use crate::engine::testkit::{Fixture, by, secs};
use crate::engine::{ConnectingAgent, SESSION_QUEUE, ToAgent};

mod audiences;
mod holds;
mod overdue;

const MONITORS: [&str; 3] = ["api", "db", "web"];

struct World {
    fixture: Fixture,
    token: TokenId,
    agent: AgentId,
    inbox: mpsc::Receiver<ToAgent>,
}

fn region(name: &str) -> Region {
    Region::parse(name).unwrap()
}

fn draft(name: &str) -> MonitorDraft {
    let http = HttpDraft {
        url: Some(format!("https://{name}.example.com")),
        ..HttpDraft::default()
    };
    MonitorDraft {
        name: Some(name.to_owned()),
        kind: Some(http.into()),
        ..MonitorDraft::default()
    }
}

fn connecting(token: TokenId) -> ConnectingAgent {
    ConnectingAgent {
        token,
        name: Name::parse("a-1").unwrap(),
        region: region("a"),
        boot: BootId::from_bytes([1; 16]),
        build: "test".to_owned(),
        capabilities: (vigilmon_common::monitor::CAPABILITIES.iter())
            .map(ToString::to_string)
            .collect(),
        session: SessionId::from_bytes([2; 16]),
    }
}

impl World {
    async fn start() -> Self {
        Self::with_regions(&["b", "c"]).await
    }

    /// The regions in addition to `a` have no agent.
    async fn with_regions(others: &[&str]) -> Self {
        let fixture = Fixture::start().await;
        fixture.channel("ops").await;
        let engine = &fixture.engine;
        for name in others.iter().chain(&["a"]) {
            engine.add_region(by(), region(name)).await.unwrap();
        }
        let token = engine.create_agent_token(by(), region("a"), String::new(), None);
        let token = token.await.unwrap().0.id;
        for name in MONITORS {
            engine.create_monitor(by(), draft(name)).await.unwrap();
        }
        Self::connect(fixture, token).await
    }

    async fn connect(fixture: Fixture, token: TokenId) -> Self {
        let connecting = connecting(token);
        let agent = connecting.agent();
        let (sender, inbox) = mpsc::channel(SESSION_QUEUE);
        fixture
            .engine
            .connect(connecting, None, sender)
            .await
            .unwrap();
        Self {
            fixture,
            token,
            agent,
            inbox,
        }
    }

    async fn restart(self) -> Self {
        Self::connect(self.fixture.restart(secs(5)).await, self.token).await
    }

    /// Two minutes pass, in which the agent reports these monitors as down and the others as up.
    async fn run(&mut self, down: &[&str]) {
        let outcome = |name: &str| match down.contains(&name) {
            true => Outcome::Down(Reason::new(ReasonCode::TcpRefused, "refused")),
            false => Outcome::Up,
        };
        self.report(120, outcome).await;
    }

    /// Time passes, in which the agent reports each monitor every five seconds.
    async fn report(&mut self, seconds: u64, outcome: impl Fn(&str) -> Outcome) {
        for _ in 0..seconds / 5 {
            let results = {
                let directory = self.fixture.engine.directory.read();
                let names = directory.monitors().map(|it| it.spec.name.as_str());
                names.map(|name| (name.to_owned(), outcome(name))).collect()
            };
            self.send("a", self.agent, results).await;
            self.idle(5).await;
        }
    }

    /// An agent reports these monitors.
    async fn send(&self, from: &str, agent: AgentId, outcomes: Vec<(String, Outcome)>) {
        let (engine, started) = (&self.fixture.engine, self.fixture.now());
        let result = |(name, outcome): (String, Outcome)| {
            let monitor = engine.monitor(&name).unwrap();
            CheckResult {
                monitor: monitor.id,
                agent,
                run: Run::Slot(started),
                check_hash: monitor.spec.check_hash(),
                started,
                duration: secs(0),
                lateness: secs(0),
                outcome,
                phases: Phases::default(),
                observation: None,
                certificate: None,
                trace: None,
            }
        };
        let results = outcomes.into_iter().map(result).collect();
        let stored = engine.results(&region(from), results).await.unwrap();
        stored.durable().await.unwrap();
        engine.views(None).await.unwrap();
    }

    /// Time passes without results. Returns the monitors whose checks were requested.
    async fn idle(&mut self, seconds: u64) -> Vec<MonitorId> {
        let mut requested = Vec::new();
        for _ in 0..seconds / 5 {
            self.fixture.clock.advance(secs(5));
            self.fixture.engine.review_unevaluated().await;
            self.fixture.engine.views(None).await.unwrap();
            while let Ok(message) = self.inbox.try_recv() {
                if let ToAgent::CheckNow(CheckNow {
                    target: Target::Monitor { monitor, .. },
                    ..
                }) = message
                {
                    requested.push(monitor);
                }
            }
        }
        requested
    }

    /// Connects the agent of another region.
    async fn add_agent(&self, name: &str) -> (AgentId, mpsc::Receiver<ToAgent>) {
        let engine = &self.fixture.engine;
        let token = engine.create_agent_token(by(), region(name), String::new(), None);
        let connecting = ConnectingAgent {
            name: Name::parse(&format!("{name}-1")).unwrap(),
            region: region(name),
            ..connecting(token.await.unwrap().0.id)
        };
        let (agent, (sender, inbox)) = (connecting.agent(), mpsc::channel(SESSION_QUEUE));
        engine.connect(connecting, None, sender).await.unwrap();
        (agent, inbox)
    }

    /// Replaces the settings of a monitor.
    async fn edit(&self, name: &str, change: impl FnOnce(&mut MonitorDraft)) {
        let mut edited = draft(name);
        change(&mut edited);
        let saved = self
            .fixture
            .engine
            .update_monitor(by(), name, None, |_| Ok(edited));
        saved.await.unwrap();
    }

    /// Adds a route with the name of its channel.
    async fn route(&self, to: &str, change: impl FnOnce(&mut RouteDraft)) {
        let mut route = RouteDraft {
            name: to.to_owned(),
            to: vec![to.to_owned()],
            ..RouteDraft::default()
        };
        change(&mut route);
        self.fixture
            .engine
            .save_route(by(), route, None)
            .await
            .unwrap();
    }

    /// The outage incidents, oldest first.
    fn incidents(&self) -> Vec<Arc<Incident>> {
        let mut all = self.fixture.engine.incidents(false);
        all.retain(|incident| outages::monitors_of(incident).is_some());
        all.reverse();
        all
    }

    /// The notifications of outage incidents, each as the event and the monitors in its title.
    fn notifications(&self) -> Vec<String> {
        let incidents = self.incidents();
        let entries = self.fixture.outbox().into_iter();
        entries
            .filter_map(|entry| {
                let mut incidents = incidents.iter();
                let incident =
                    incidents.find(|one| entry.subject == OutboxEntrySubject::Incident(one.id))?;
                let (monitors, _) = incident.reason.text.split_once(" down")?;
                Some(format!("{}: {monitors}", entry.event))
            })
            .collect()
    }
}

#[tokio::test]
async fn each_outage_is_notified_once_in_groups_and_resolved_on_recovery() {
    let mut world = World::start().await;
    world.run(&[]).await;
    assert!(world.notifications().is_empty());
    world.run(&["api", "db"]).await;
    let first = world.incidents()[0].id;
    let acknowledged = world.fixture.engine.acknowledge(by(), first, String::new());
    acknowledged.await.unwrap();
    world.run(&["api", "db", "web"]).await;
    let mut expected = vec!["system.opened: api, db are", "system.opened: web is"];
    assert_eq!(world.notifications(), expected);

    let mut world = world.restart().await;
    world.run(&["api", "db", "web"]).await;
    world.run(&["db", "web"]).await;
    assert_eq!(world.notifications(), expected);
    world.run(&["api", "web"]).await;
    expected.extend(["system.opened: api is", "system.resolved: api, db are"]);
    assert_eq!(world.notifications(), expected);
    assert_eq!(world.incidents()[0].resolution, Some(Resolution::Recovered));
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_manually_resolved_outage_is_notified_again_only_after_a_recovery() {
    let mut world = World::start().await;
    world.run(&["api"]).await;
    let id = world.incidents()[0].id;
    world.fixture.engine.resolve(by(), id, true).await.unwrap();
    world.run(&["api"]).await;
    let mut world = world.restart().await;
    world.run(&["api"]).await;
    assert_eq!(world.incidents().len(), 1);
    world.run(&[]).await;
    let mut world = world.restart().await;
    world.run(&["api"]).await;
    assert_eq!(world.incidents().len(), 2);
    world.fixture.stop().await;
}

#[tokio::test]
async fn missing_results_do_not_resolve_an_outage_but_pausing_closes_it() {
    let mut world = World::start().await;
    world.run(&["api"]).await;
    let engine = &world.fixture.engine;
    for _ in 0..3 {
        world.fixture.clock.advance(secs(600));
        engine.views(None).await.unwrap();
        engine.review_unevaluated().await;
    }
    assert!(world.incidents()[0].is_open());
    engine.pause_monitor(by(), "api", true).await.unwrap();
    world.run(&[]).await;
    assert_eq!(world.incidents()[0].resolution, Some(Resolution::Paused));
    world.fixture.stop().await;
}

#[tokio::test]
async fn the_routes_and_silences_of_the_monitor_apply() {
    let mut world = World::start().await;
    let engine = world.fixture.engine.clone();
    let team = world.fixture.channel("team").await;
    let route = RouteDraft {
        name: "team".to_owned(),
        monitors: vec!["api".to_owned()],
        to: vec!["team".to_owned()],
        ..RouteDraft::default()
    };
    engine.save_route(by(), route, None).await.unwrap();
    let silence = SilenceDraft {
        reason: "deployment".to_owned(),
        monitors: vec!["api".to_owned()],
        span: Some(secs(150)),
        ..SilenceDraft::default()
    };
    engine.create_silence(by(), silence).await.unwrap();
    world.run(&["api"]).await;
    assert!(world.notifications().is_empty());
    world.run(&["api"]).await;
    assert_eq!(world.notifications(), ["system.opened: api is"]);
    assert_eq!(world.incidents()[0].notified[0].channel, team.id);
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_silenced_channel_is_notified_of_an_outage_when_its_silence_ends() {
    for ends_in_silence in [false, true] {
        let mut world = World::start().await;
        let quiet = world.fixture.channel("quiet").await;
        let silence = SilenceDraft {
            reason: "night".to_owned(),
            channels: vec!["quiet".to_owned()],
            span: Some(secs(300)),
            ..SilenceDraft::default()
        };
        let engine = &world.fixture.engine;
        engine.create_silence(by(), silence).await.unwrap();
        let outage = |world: &World| {
            let subject = OutboxEntrySubject::Incident(world.incidents()[0].id);
            let mut entries = world.fixture.outbox();
            entries.retain(|entry| entry.subject == subject && entry.channel == quiet.id);
            entries.retain(|entry| entry.state == OutboxEntryState::Pending && !entry.is_waiting());
            entries
                .into_iter()
                .map(|entry| entry.event)
                .collect::<Vec<_>>()
        };
        world.run(&["api"]).await;
        world.fixture.dispatch_due().await;
        assert!(outage(&world).is_empty());
        let mut world = world.restart().await;
        for _ in 0..3 {
            world
                .run(if ends_in_silence { &[] } else { &["api"] })
                .await;
            world.fixture.dispatch_due().await;
        }
        world.run(&[]).await;
        match ends_in_silence {
            true => assert!(outage(&world).is_empty()),
            false => assert_eq!(outage(&world), ["system.opened", "system.resolved"]),
        }
        world.fixture.stop().await;
    }
}

//! System incidents with several projects, on the whole engine. `default` shares three regions.

use tokio::sync::mpsc;
use vigilmon_common::fleet::skew::Reading;
use vigilmon_common::heartbeat::{HeartbeatDraft, Signal};
use vigilmon_common::id::{AgentId, BootId, SessionId, TokenId};
use vigilmon_common::monitor::CAPABILITIES;
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft};
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::ChannelKind;
use vigilmon_common::outcome::{Outcome, Reason};
use vigilmon_common::project::{Project, ProjectName};
use vigilmon_common::result::{CheckResult, Phases, Run};
use vigilmon_common::session::assignment::{MonitorRejectionReason, Reject};

use super::*;
use crate::engine::fleet::{self, Failure};
use crate::engine::testkit::{Fixture, by, every, secs, token_of};
use crate::engine::{ConnectingAgent, Handle, SESSION_QUEUE, ToAgent};
use crate::notify::Channels;

mod tenants;

const SHARED: [&str; 3] = ["a", "b", "c"];
const SESSION: SessionId = SessionId::from_bytes([2; 16]);
const NONE: [&str; 0] = [];

struct Agent {
    project: &'static str,
    token: TokenId,
    id: AgentId,
    inbox: mpsc::Receiver<ToAgent>,
}

struct World {
    fixture: Fixture,
    /// The connected agents, by region.
    agents: BTreeMap<&'static str, Agent>,
}

fn region(name: &str) -> Region {
    Region::parse(name).unwrap()
}

impl World {
    /// `acme` is untrusted, `team` is trusted, and `idle` never has a monitor.
    async fn start() -> Self {
        let mut world = Self {
            fixture: Fixture::start().await,
            agents: BTreeMap::new(),
        };
        for (n, name) in (1..).zip(["acme", "team", "idle"]) {
            let project = Project {
                id: ProjectId::from_bytes([n; 16]),
                name: ProjectName::parse(name).unwrap(),
                trusted: name == "team",
                ..Project::default_project()
            };
            let engine = &world.fixture.engine;
            engine.create_project(by(), project).await.unwrap();
        }
        for name in SHARED {
            world.add_agent("default", name).await;
        }
        world
    }

    fn project(&self, name: &str) -> Handle {
        self.fixture.engine.in_project(name).unwrap()
    }

    async fn add_agent(&mut self, project: &'static str, name: &'static str) {
        let engine = self.project(project);
        let token = engine.create_agent_token(by(), region(name), String::new(), None);
        self.connect(project, name, token.await.unwrap().0.id).await;
    }

    async fn connect(&mut self, project: &'static str, name: &'static str, token: TokenId) {
        let connecting = ConnectingAgent {
            token,
            name: Name::parse("probe").unwrap(),
            region: region(name),
            boot: BootId::from_bytes([1; 16]),
            build: "test".to_owned(),
            capabilities: CAPABILITIES.iter().map(ToString::to_string).collect(),
            session: SESSION,
        };
        let (id, (sender, inbox)) = (connecting.agent(), mpsc::channel(SESSION_QUEUE));
        let engine = self.project(project);
        engine.connect(connecting, None, sender).await.unwrap();
        let agent = Agent {
            project,
            token,
            id,
            inbox,
        };
        self.agents.insert(name, agent);
    }

    async fn disconnect(&mut self, name: &str) -> TokenId {
        let agent = self.agents.remove(name).unwrap();
        let engine = self.project(agent.project);
        engine.disconnect(agent.id, SESSION).await;
        self.tick().await;
        agent.token
    }

    async fn restart(self) -> Self {
        let mut world = Self {
            fixture: self.fixture.restart(secs(5)).await,
            agents: BTreeMap::new(),
        };
        for (name, agent) in self.agents {
            world.connect(agent.project, name, agent.token).await;
        }
        world
    }

    /// Adds monitors named `PROJECT-0`, `PROJECT-1` and so on, each with a host of its own.
    async fn add_monitors(&self, project: &str, count: usize, regions: &[&str]) {
        self.add_with_quorum(project, count, regions, "majority")
            .await;
    }

    async fn add_with_quorum(&self, project: &str, count: usize, regions: &[&str], quorum: &str) {
        let engine = self.project(project);
        for n in 0..count {
            let http = HttpDraft {
                url: Some(format!("https://{project}-{n}.example.com")),
                ..HttpDraft::default()
            };
            let draft = MonitorDraft {
                name: Some(format!("{project}-{n}")),
                kind: Some(http.into()),
                regions: Some(regions.iter().map(ToString::to_string).collect()),
                quorum: Some(quorum.to_owned()),
                ..MonitorDraft::default()
            };
            engine.create_monitor(by(), draft).await.unwrap();
        }
    }

    async fn add_failing_channel(&self, project: &str, name: &str) {
        let (engine, name) = (self.project(project), Name::parse(name).unwrap());
        let channel = engine.create_channel(by(), name, ChannelKind::Inbox, None);
        let (id, error) = (channel.await.unwrap().id, format!("{project} error"));
        Channels::failing(&self.fixture.engine, id, Some(error)).await;
        self.tick().await;
    }

    async fn repair_channel(&self, project: &str, name: &str) {
        let engine = self.project(project);
        let id = engine.directory().read().channel(name).unwrap().id;
        Channels::failing(&self.fixture.engine, id, None).await;
        self.tick().await;
    }

    async fn tick(&self) {
        let (command, done) = fleet::command(&self.fixture.engine.project, |fleet| {
            Box::pin(async move { fleet.tick().await.map_err(Failure::Store) })
        });
        assert!(self.fixture.engine.fleet.send(command).await.is_ok());
        done.await.unwrap().unwrap();
    }

    /// Lets time pass while the agents report the outcome for each project and region, if any.
    async fn run(&mut self, seconds: u64, outcome: impl Fn(&str, &str) -> Option<Outcome>) {
        for _ in 0..seconds / 10 {
            for (name, agent) in &self.agents {
                let mut results = Vec::new();
                for project in ["default", "acme", "team"] {
                    if let Some(outcome) = outcome(project, name) {
                        results.extend(self.results(project, name, agent.id, &outcome));
                    }
                }
                let stored = self.fixture.engine.results(&region(name), results).await;
                stored.unwrap().durable().await.unwrap();
            }
            self.fixture.pass(secs(10)).await;
            self.fixture.engine.views(None).await.unwrap();
            self.tick().await;
            for agent in self.agents.values_mut() {
                while agent.inbox.try_recv().is_ok() {}
            }
        }
    }

    fn results(
        &self,
        project: &str,
        name: &str,
        agent: AgentId,
        outcome: &Outcome,
    ) -> Vec<CheckResult> {
        let (engine, started) = (self.project(project), self.fixture.now());
        let directory = engine.directory().read();
        let monitors = directory.monitors();
        let monitors = monitors.filter(|it| it.spec.regions.contains(&region(name)));
        monitors
            .map(|monitor| CheckResult {
                monitor: monitor.id,
                agent,
                run: Run::Slot(started),
                check_hash: monitor.spec.check_hash(),
                started,
                duration: secs(0),
                lateness: secs(0),
                outcome: outcome.clone(),
                phases: Phases::default(),
                observation: None,
                certificate: None,
                trace: None,
            })
            .collect()
    }

    /// The project's open system incidents, each as `SUMMARY [AFFECTED]`, sorted.
    fn open(&self, project: &str) -> Vec<String> {
        let incidents = self.project(project).incidents(true);
        let mut all: Vec<String> = incidents
            .iter()
            .filter_map(|incident| match &incident.subject {
                Subject::System(it) => Some(format!("{} [{}]", it.summary, it.affected.join(" "))),
                Subject::Monitor(_) => None,
            })
            .collect();
        all.sort();
        all
    }

    fn quarantine_incident(&self, project: &str) -> Option<Arc<Incident>> {
        let mut all = self.project(project).incidents(true).into_iter();
        all.find(|it| it.reason.code == ReasonCode::RegionQuarantined)
    }

    /// Whether region `a` abstains from voting on the monitor.
    async fn abstains(&self, project: &str) -> bool {
        let engine = self.project(project);
        let monitor = engine.monitor(&format!("{project}-0")).unwrap();
        let view = engine.view(monitor.id).await.unwrap();
        view.regions[0].vote_state == vigilmon_common::incident::VoteState::Abstaining
    }
}

fn up(_: &str, _: &str) -> Option<Outcome> {
    Some(Outcome::Up)
}

fn down_if(is_down: bool) -> Option<Outcome> {
    let down = Outcome::Down(Reason::new(ReasonCode::TcpRefused, "refused"));
    Some(if is_down { down } else { Outcome::Up })
}

#[tokio::test]
async fn a_lost_region_opens_one_incident_for_its_owner_and_each_trusted_project_that_uses_it() {
    let mut world = World::start().await;
    world.add_agent("team", "lab").await;
    world.add_monitors("default", 1, &SHARED).await;
    world.add_monitors("acme", 2, &SHARED).await;
    world.add_monitors("team", 3, &["b", "c", "lab"]).await;
    world.run(100, up).await;
    assert_eq!(world.open("acme"), NONE);

    let (shared, own) = (world.disconnect("a").await, world.disconnect("lab").await);
    world.run(70, up).await;
    for _ in 0..2 {
        assert_eq!(
            world.open("default"),
            ["A has no agent; 3 monitors assigned to it []"]
        );
        assert_eq!(world.open("acme"), NONE);
        assert_eq!(world.open("team").len(), 1);
        assert!(world.open("team")[0].contains("has no agent; 3 monitors"));
        assert_eq!(world.open("idle"), NONE);
        world = world.restart().await;
        world.run(100, up).await;
    }

    world.connect("default", "a", shared).await;
    world.connect("team", "lab", own).await;
    world.tick().await;
    for (project, count) in [("default", 1), ("acme", 0), ("team", 1)] {
        assert_eq!(world.open(project), NONE, "{project}");
        assert_eq!(
            world.project(project).incidents(false).len(),
            count,
            "{project}"
        );
    }
}

#[tokio::test]
async fn an_outage_below_the_quorum_is_reported_only_in_its_project() {
    let mut world = World::start().await;
    for project in ["default", "acme", "team"] {
        world.add_monitors(project, 1, &SHARED).await;
    }
    world.run(100, up).await;
    world.disconnect("b").await;
    world.disconnect("c").await;
    world.run(400, up).await;
    world
        .run(200, |project, _| down_if(project != "default"))
        .await;
    let outages = |project| {
        let mut open = world.open(project);
        open.retain(|summary| summary.contains("no quorum"));
        open
    };
    assert_eq!(outages("default"), NONE);
    for project in ["acme", "team"] {
        let summary = "is down in every reporting region (no quorum: no agent in b, c): refused";
        assert_eq!(
            outages(project),
            [format!("{project}-0 {summary} [{project}-0]")]
        );
    }
}

#[tokio::test]
async fn only_trusted_monitors_quarantine_a_shared_region() {
    let mut world = World::start().await;
    world.add_monitors("default", 1, &SHARED).await;
    world.add_monitors("team", 5, &SHARED).await;
    // Enough to trigger a quarantine, and to hide the trusted monitors if these counted.
    world.add_monitors("acme", 20, &SHARED).await;
    world.run(100, up).await;

    world
        .run(120, |project, at| down_if(at == "a" && project == "acme"))
        .await;
    assert!(!world.abstains("default").await);
    assert_eq!(world.open("acme"), NONE);

    let failing = |project: &str, at: &str| down_if(at == "a" && project != "default");
    world.run(120, failing).await;
    let summary = "failed there while up in the other regions";
    assert_eq!(
        world.open("default"),
        [format!(
            "A is quarantined: monitors of other projects {summary} []"
        )]
    );
    let names = "[team-0 team-1 team-2 team-3 team-4]";
    assert_eq!(
        world.open("team"),
        [format!("A is quarantined: 5 monitors {summary} {names}")]
    );
    assert!(world.open("acme")[0].contains("20 monitors failed"));
    assert_eq!(world.open("idle"), NONE);

    let own = world.quarantine_incident("acme").unwrap();
    world
        .project("acme")
        .resolve(by(), own.id, true)
        .await
        .unwrap();
    world.run(20, failing).await;
    assert!(world.abstains("default").await && world.abstains("acme").await);
    assert_eq!(world.open("acme"), NONE);

    let before = world.quarantine_incident("team").unwrap().id;
    let mut world = world.restart().await;
    world.run(20, failing).await;
    assert!(world.abstains("team").await);
    assert_eq!(world.quarantine_incident("team").unwrap().id, before);

    world.run(400, up).await;
    for project in ["default", "acme", "team"] {
        assert_eq!(world.open(project), NONE, "{project}");
        assert!(!world.abstains(project).await);
    }
}

#[tokio::test]
async fn an_untrusted_project_can_quarantine_its_own_region() {
    let mut world = World::start().await;
    world.add_agent("acme", "a-lab").await;
    world.add_monitors("acme", 5, &["a-lab", "b", "c"]).await;
    world.run(100, up).await;
    world.run(120, |_, at| down_if(at == "a-lab")).await;
    assert!(world.quarantine_incident("acme").is_some());
    assert!(world.abstains("acme").await);
    assert_eq!(world.open("default"), NONE);
}

#[tokio::test]
async fn a_monitor_that_a_shared_agent_rejects_is_reported_only_in_its_project() {
    let mut world = World::start().await;
    world.add_monitors("default", 1, &["a"]).await;
    world.add_monitors("acme", 1, &["a"]).await;
    let reject = Reject {
        monitor: world.project("acme").monitor("acme-0").unwrap().id,
        reason: MonitorRejectionReason::AddressDenied,
        text: "not allowed".to_owned(),
    };
    let (default, agent) = (world.project("default"), world.agents["a"].id);
    default.record_agent_status(agent, None, Some(vec![reject]));
    world
        .run(360, |project, _| {
            (project == "default").then_some(Outcome::Up)
        })
        .await;

    let open = world.open("acme");
    assert!(
        open[0].ends_with("not allowed (acme-0) [acme-0]"),
        "{open:?}"
    );
    assert_eq!(world.open("default"), NONE);
    let directory = default.directory().read();
    assert!(
        directory
            .rejected_by(&directory.agents()[&agent])
            .is_empty()
    );
}

#[tokio::test]
async fn a_skewed_clock_is_reported_in_the_project_of_its_agent() {
    let mut world = World::start().await;
    world.add_agent("acme", "lab").await;
    let (acme, agent) = (world.project("acme"), world.agents["lab"].id);
    for _ in 0..3 {
        acme.record_agent_clock(agent, Reading::Skewed(60_000));
        world.run(10, up).await;
    }
    assert!(world.open("acme")[0].ends_with("[probe in lab]"));
    assert_eq!(world.open("default"), NONE);
}

#[tokio::test]
async fn each_project_lists_its_own_heartbeats_after_a_coordinator_downtime() {
    let mut world = World::start().await;
    for project in ["default", "acme"] {
        let draft = HeartbeatDraft {
            name: Some(format!("{project}-job")),
            ..every(60)
        };
        let engine = world.project(project);
        let job = engine
            .create_heartbeat(by(), draft, token_of(project))
            .await;
        world.fixture.ping(job.unwrap().id, Signal::Success).await;
    }
    world.fixture.pass(secs(20)).await;
    world.fixture = world.fixture.crash_and_restart(secs(300)).await;
    world.fixture.fire_deadline().await;
    for project in ["default", "acme"] {
        let is_listed = || !world.open(project).is_empty();
        world
            .fixture
            .until("the heartbeat is listed", is_listed)
            .await;
        let open = world.open(project);
        assert!(open[0].contains("heartbeats that were due"), "{open:?}");
        assert!(open[0].ends_with(&format!("[{project}-job]")), "{open:?}");
    }
    assert_eq!(world.open("team"), NONE);
}

#[tokio::test]
async fn failing_channels_with_the_same_name_have_separate_incidents() {
    let world = World::start().await;
    for project in ["default", "acme", "team"] {
        world.add_failing_channel(project, "ops").await;
    }
    let world = world.restart().await;
    world.repair_channel("acme", "ops").await;
    assert_eq!(world.open("acme"), NONE);
    for project in ["default", "team"] {
        let expected = format!("channel ops is failing: {project} error []");
        assert_eq!(world.open(project), [expected]);
    }
}

#[tokio::test]
async fn a_project_stores_one_counter_and_never_reuses_an_incident_id() {
    let mut world = World::start().await;
    for name in ["one", "two"] {
        world.add_failing_channel("acme", name).await;
        world.repair_channel("acme", name).await;
        world = world.restart().await;
    }
    let acme = world.project("acme");
    let id = acme.directory().read().channel("one").unwrap().id;
    Channels::failing(&acme, id, Some("again".to_owned())).await;
    world.tick().await;
    assert_eq!(acme.incidents(false).len(), 3);
    let stored = world.fixture.stores.state.load().await.unwrap();
    assert_eq!(Vec::from_iter(stored.generations.into_values()), [3]);
}

#[tokio::test]
async fn the_counters_of_the_causes_of_default_are_merged_into_one() {
    let mut world = World::start().await;
    let earlier = [("channel_failing:one", 2), ("region_lost:removed", 7)];
    let earlier =
        earlier.map(|(key, count)| vigilmon_store::Change::PutGeneration(key.to_owned(), count));
    let state = &world.fixture.stores.state;
    state.commit(earlier.into()).await.unwrap();
    world.add_failing_channel("acme", "one").await;
    for name in ["one", "two"] {
        world = world.restart().await;
        world.add_failing_channel("default", name).await;
        world.repair_channel("default", name).await;
    }
    assert_eq!(world.project("default").incidents(false).len(), 2);
    assert_eq!(world.open("acme").len(), 1);
    let stored = world.fixture.stores.state.load().await.unwrap();
    assert_eq!(Vec::from_iter(stored.generations.into_values()), [9, 1]);
}

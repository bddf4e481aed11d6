//! A simulated coordinator process: the production engine on in-memory stores that survive
//! restarts.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use vigilmon_common::decide::Constants;
use vigilmon_common::heartbeat::{BODIES_TOTAL_MAX, Heartbeat, HeartbeatDraft, PingToken};
use vigilmon_common::id::{ChannelId, Epoch, RouteId, TokenId};
use vigilmon_common::incident::Scope;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, ChannelKind, Route, Step};
use vigilmon_common::session::admission::Fences;
use vigilmon_common::storage::retention::Retention;
use vigilmon_engine::engine::{self, Handle, IntakeStatus, ToAgent};
use vigilmon_engine::metrics::Metrics;
use vigilmon_runtime::supervisor::Supervisor;
use vigilmon_store::{AgentTokenRecord, Change, RegionRecord, Stores, memory};

use crate::mutants::{Defect, Mutant};
use crate::outbox;
use crate::rotation::{self, Selector};
use crate::simulation::{CoordinatorClock, Sim};
use crate::store::WatchedState;
use crate::world::{
    BEGIN, CHANNELS, ESCALATE_AFTER, HOOK, JOB_EVERY, JOB_GRACE, MAIL, OPS, PAGER, World, secs,
};

pub(crate) const STORE_EPOCH: Epoch = Epoch::from_bytes([1; 16]);

pub(crate) struct Coordinator {
    pub(crate) sim: Arc<Sim>,
    pub(crate) engine: Handle,
    pub(crate) state: Arc<WatchedState>,
    pub(crate) fences: Mutex<Fences>,
    /// For a mutant: sessions whose end was not reported to the engine.
    pub(crate) unnoticed: Mutex<BTreeMap<usize, mpsc::Receiver<ToAgent>>>,
    tasks: Supervisor,
}

impl Coordinator {
    pub(crate) async fn start(sim: &Arc<Sim>, stores: &Stores) -> Arc<Self> {
        sim.record().coordinator_starts(sim);
        let mut constants = Constants {
            flap_hold: sim.world.flap_hold,
            ..Constants::default()
        };
        if let Some(Mutant::Number(change)) = sim.mutant {
            change(&mut constants);
        }
        let state = Arc::new(WatchedState::new(sim, &stores.state));
        let (mailbox, inputs) = mpsc::unbounded_channel();
        let options = engine::Options {
            stores: Stores::new(state.clone(), stores.history.clone()),
            clock: Arc::new(CoordinatorClock(sim.clone())),
            notifier: Arc::new(outbox::Mailbox(mailbox)),
            metrics: Arc::new(Metrics::new()),
            owners: sim.world.owners,
            public_url: "https://vigilmon.example.com".to_owned(),
            probe_addresses: None,
            intake: IntakeStatus::default(),
            bodies_max: BODIES_TOTAL_MAX,
        };
        let tasks = Supervisor::new(CancellationToken::new());
        let built_in = (0..sim.world.regions.len())
            .filter(|&it| sim.world.is_built_in(it) && !sim.has(Defect::BuiltInRegionsUnknown))
            .map(|it| sim.world.regions[it].clone());
        let (built_in, retention) = (built_in.collect(), Retention::default());
        let loaded = options.stores.state.load().await.unwrap();
        let coordinator = Arc::new(Self {
            sim: sim.clone(),
            engine: engine::start(loaded, options, constants, built_in, retention, &tasks)
                .await
                .unwrap(),
            state,
            fences: Mutex::default(),
            unnoticed: Mutex::default(),
            tasks,
        });
        coordinator.spawn(outbox::run(coordinator.clone(), inputs));
        *sim.coordinator.lock().unwrap() = Some(coordinator.clone());
        coordinator
    }

    /// Spawns a task that is canceled when the process is killed.
    pub(crate) fn spawn(&self, task: impl Future<Output = Option<()>> + Send + 'static) {
        let killed = self.state.killed.clone();
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = killed.cancelled() => {}
                _ = task => {}
            }
        });
    }

    pub(crate) async fn kill(&self) {
        self.sim.trace(format_args!("the coordinator is killed"));
        self.sim.coordinator.lock().unwrap().take();
        self.sim.record().killed_at.push(self.sim.now());
        self.state.killed.cancel();
        assert!(self.tasks.shut_down(secs(10)).await);
    }
}

pub(crate) fn token(region: usize) -> TokenId {
    TokenId::from_bytes([region as u8; 16])
}

pub(crate) fn channel(receiver: usize) -> ChannelId {
    ChannelId::from_bytes([receiver as u8; 16])
}

pub(crate) fn receiver(channel: ChannelId) -> usize {
    channel.as_bytes()[0].into()
}

/// Stores with the world's configuration. Bypasses the engine, which would generate random IDs.
pub(crate) async fn configured_stores(world: &World) -> Stores {
    let mut changes: Vec<_> = world
        .monitors
        .iter()
        .cloned()
        .map(Box::new)
        .map(Change::PutMonitor)
        .collect();
    for (number, region) in world.regions.iter().enumerate() {
        changes.push(Change::PutRegion(RegionRecord {
            region: region.clone(),
            display_name: None,
            created_at: BEGIN,
            project: Default::default(),
            private: false,
        }));
        changes.push(Change::PutAgentToken(AgentTokenRecord {
            project: Default::default(),
            id: token(number),
            digest: [number as u8; 32],
            region: region.clone(),
            agent_name: None,
            label: String::new(),
            created_at: BEGIN,
            expires_at: None,
            revoked_at: None,
        }));
    }
    for (job, &id) in world.jobs.iter().enumerate() {
        let draft = HeartbeatDraft {
            name: Some(format!("job{job}")),
            every: Some(JOB_EVERY),
            grace: Some(JOB_GRACE),
            ..HeartbeatDraft::default()
        };
        let mut spec = draft.check(&Default::default()).unwrap();
        spec.depends_on = world.parent_ids(world.node(id));
        if world.selects_rotation_by(Selector::Notify) {
            spec.notify = vec![rotation::ID];
        }
        let token = PingToken {
            digest: [job as u8; 32],
            sealed: Vec::new(),
            until: None,
        };
        changes.push(Change::PutHeartbeat(Box::new(Heartbeat::new(
            id, spec, token, BEGIN,
        ))));
    }
    let has_system_route = World::has_audiences(world.seed);
    let inboxes = world
        .receivers()
        .chain(has_system_route.then_some(OPS))
        .map(|it| (channel(it), CHANNELS[it], ChannelKind::Inbox));
    let rotations = world.rotation.map(|plan| {
        let kind = ChannelKind::Rotation(Box::new(plan.rotation()));
        (rotation::ID, rotation::NAME, kind)
    });
    for (id, name, kind) in inboxes.chain(rotations) {
        changes.push(Change::PutChannel(Box::new(Channel {
            id,
            name: Name::parse(name).unwrap(),
            kind,
            fallback: None,
            time_zone: Default::default(),
            disabled: None,
            created_at: BEGIN,
            version: 1,
            project: Default::default(),
        })));
    }
    let recipient = |role| match world.is_member(role) {
        true => rotation::ID,
        false => channel(role),
    };
    let mut all = Route {
        id: RouteId::from_bytes([1; 16]),
        name: Name::parse("all").unwrap(),
        severity: Vec::new(),
        labels: Default::default(),
        monitors: Vec::new(),
        events: Vec::new(),
        scopes: vec![Scope::Global, Scope::Regional],
        to: vec![recipient(HOOK)],
        then: Vec::new(),
        remind: None,
        created_at: BEGIN,
        version: 1,
        project: Default::default(),
    };
    // An empty list matches all monitors.
    let routed = (0..world.nodes())
        .filter(|&node| !world.hook_only.is_empty() && world.is_routed(node, MAIL));
    let on_call = Route {
        id: RouteId::from_bytes([2; 16]),
        name: Name::parse("on-call").unwrap(),
        monitors: routed
            .map(|node| Name::parse(&world.name(node)).unwrap())
            .collect(),
        events: match World::has_event_filter(world.seed) {
            true => vec!["opened".to_owned(), "resolved".to_owned()],
            false => Vec::new(),
        },
        scopes: match world.blocked_region {
            Some(_) => vec![Scope::Global],
            None => all.scopes.clone(),
        },
        to: vec![channel(MAIL)],
        then: vec![Step {
            after: ESCALATE_AFTER,
            to: vec![recipient(PAGER)],
        }],
        ..all.clone()
    };
    if has_system_route {
        changes.push(Change::PutRoute(Box::new(Route {
            id: RouteId::from_bytes([3; 16]),
            name: Name::parse("system").unwrap(),
            events: vec!["system".to_owned()],
            to: vec![channel(OPS)],
            ..all.clone()
        })));
    }
    if world.selects_rotation_by(Selector::Notify) {
        all.scopes = vec![Scope::Regional];
    }
    if !world.selects_rotation_by(Selector::Default) {
        changes.extend([all, on_call].map(Box::new).map(Change::PutRoute));
    }
    let stores = memory::stores(STORE_EPOCH);
    stores.state.commit(changes).await.unwrap();
    stores
}

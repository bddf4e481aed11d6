//! The state store of one coordinator process. Commits take time, are passed to the oracles, and
//! fail once the process is killed.

use std::sync::{Arc, Mutex};

use tokio_util::sync::CancellationToken;
use vigilmon_common::incident::Scope;
use vigilmon_common::monitor::{CompactMonitor, Monitor, Severity};
use vigilmon_common::notify::channel::{ChannelKind, Sealed};
use vigilmon_store::{
    Change, CommitNo, Entry, Health, PendingRecord, State, StateStore, StoreError,
};

use crate::faults::KillPoint;
use crate::mutants::Defect;
use crate::simulation::Sim;
use crate::world::{millis, secs};

pub(crate) struct WatchedState {
    sim: Arc<Sim>,
    disk: Arc<dyn StateStore>,
    pub(crate) dies_at: Mutex<Option<KillPoint>>,
    pub(crate) killed: CancellationToken,
}

impl WatchedState {
    pub(crate) fn new(sim: &Arc<Sim>, disk: &Arc<dyn StateStore>) -> Self {
        Self {
            sim: sim.clone(),
            disk: disk.clone(),
            dies_at: Mutex::default(),
            killed: CancellationToken::new(),
        }
    }

    fn survive(&self, dies: bool) -> Result<(), StoreError> {
        if dies {
            self.sim.count("kills at the commit of an incident");
            self.killed.cancel();
        }
        match self.killed.is_cancelled() {
            true => Err(StoreError::Closed { store: "state" }),
            false => Ok(()),
        }
    }
}

fn edit_monitors(state: &mut State, edit: impl Fn(&mut Monitor)) {
    for stored in state.monitors.values_mut() {
        let mut monitor = stored.expand();
        edit(&mut monitor);
        *stored = CompactMonitor::shared(&monitor);
    }
}

#[tonic::async_trait]
impl StateStore for WatchedState {
    fn encryption(&self) -> Arc<dyn vigilmon_store::Seal> {
        self.disk.encryption()
    }

    async fn commit(&self, mut changes: Vec<Change>) -> Result<CommitNo, StoreError> {
        let sim = &self.sim;
        let mut dies_at = None;
        for change in &mut changes {
            if let Change::PutIncident(incident) = change {
                dies_at = *self.dies_at.lock().unwrap();
                if sim.has(Defect::UpSpansNotStored) && !incident.is_open() {
                    *incident.up_spans = Default::default();
                }
            }
            if let Change::PutOutboxEntry(entry) = change
                && sim.has(Defect::HeldStepsReleased)
                && entry.is_held()
            {
                // A step with a body is ready to be sent.
                entry.body = "{}".to_owned();
            }
        }
        if dies_at.is_some() && sim.has(Defect::StateAcknowledgesEarly) {
            let killed = self.killed.clone();
            tokio::spawn(async move {
                tokio::time::sleep(secs(1)).await;
                killed.cancel();
            });
            return self.disk.commit(Vec::new()).await;
        }
        self.survive(dies_at == Some(KillPoint::BeforeCommit))?;
        sim.record().committed(sim, &changes);
        sim.changed.notify_waiters();
        let commit = self.disk.commit(changes).await?;
        tokio::time::sleep(millis(1 + commit.0 % 7)).await;
        self.survive(dies_at == Some(KillPoint::AfterCommit))?;
        Ok(commit)
    }

    async fn load(&self) -> Result<State, StoreError> {
        let mut state = self.disk.load().await?;
        for durable in state.durables.values_mut() {
            if self.sim.has(Defect::RecoveryNotStored) {
                durable.recovered.clear();
            }
            if let Some(incident) = &mut durable.incidents.open
                && self.sim.has(Defect::RelapsesNotStored)
            {
                incident.up_spans.ended.clear();
            }
            if self.sim.has(Defect::FlappingNotStored) {
                durable.flapping = Default::default();
            }
        }
        for incident in state.incidents.values_mut() {
            if incident.scope == Scope::System && self.sim.has(Defect::QuarantineNotStored) {
                incident.affected_regions.clear();
            }
        }
        if self.sim.has(Defect::DependenciesNotStored) {
            edit_monitors(&mut state, |it| it.spec.depends_on.clear());
        }
        if self.sim.has(Defect::SeverityIgnored) {
            edit_monitors(&mut state, |it| it.spec.severity = Severity::Critical);
        }
        if self.sim.has(Defect::WarningsNotStored) {
            state.partial_warnings.clear();
        }
        if self.sim.has(Defect::RouteMatchersIgnored) {
            for route in state.routes.values_mut() {
                route.monitors.clear();
            }
        }
        for channel in state.channels.values_mut() {
            if let ChannelKind::Rotation(rotation) = &mut channel.kind
                && self.sim.has(Defect::HandoffsMissed)
            {
                rotation.shift *= 1000;
            }
            if channel.kind == ChannelKind::Inbox && self.sim.has(Defect::EveryChannelIsAWebhook) {
                channel.kind = ChannelKind::Webhook {
                    shown: String::new(),
                    url: Sealed(Vec::new()),
                    secret: Sealed(Vec::new()),
                    template: None,
                    headers: Default::default(),
                };
            }
        }
        if self.sim.has(Defect::WindowsNotStored) {
            state.silences.clear();
        }
        if self.sim.has(Defect::MaintenanceNotStored) {
            state.maintenance = Default::default();
        }
        if self.sim.has(Defect::OutboxNotReloaded) {
            state.outbox.clear();
        }
        Ok(state)
    }

    async fn export(&self) -> Result<Vec<Entry>, StoreError> {
        self.disk.export().await
    }

    async fn pending(&self, limit: usize) -> Result<Vec<PendingRecord>, StoreError> {
        self.disk.pending(limit).await
    }

    async fn size(&self) -> Result<u64, StoreError> {
        self.disk.size().await
    }

    fn health(&self) -> &Health {
        self.disk.health()
    }

    async fn close(&self) -> Result<(), StoreError> {
        self.disk.close().await
    }
}

//! Handle methods for event streams, metrics, liveness checks and draining agent sessions.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use tokio::sync::oneshot;
use vigilmon_common::id::{ChannelId, Epoch};
use vigilmon_common::incident::{Incident, Subject};
use vigilmon_common::name::Region;
use vigilmon_common::project::ProjectName;
use vigilmon_common::session::messages::CloseReason;
use vigilmon_runtime::exposition::Format;
use vigilmon_store::PendingId;

use super::Handle;
use crate::engine::command::CommandError;
use crate::engine::directory::AgentState;
use crate::engine::events::{WatchError, Watcher};
use crate::engine::incoming::IncomingMessage;
use crate::engine::owner::ShardMessage;
use crate::metrics::Snapshot;

/// What `doctor` reports about a project other than `default`.
pub struct ProjectSummary {
    pub name: ProjectName,
    /// The number of its active monitors in each shared region that it uses. Zero if all are paused.
    pub shared_regions: BTreeMap<Region, usize>,
    pub open_system_incidents: Vec<Arc<Incident>>,
}

/// Why an installation whose tasks all work can still alert nobody.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct AlertingFault {
    pub reason: &'static str,
    pub remedy: &'static str,
}

impl Handle {
    /// All projects except `default`, sorted by name.
    pub fn other_projects(&self) -> Vec<ProjectSummary> {
        let mut summaries = Vec::new();
        for project in self
            .context
            .projects
            .all()
            .iter()
            .filter(|it| !it.id.is_default())
        {
            let mut incidents = project.incidents.open();
            incidents.retain(|it| matches!(it.subject, Subject::System(_)));
            let directory = project.directory.read();
            let counts = directory.region_counts().iter();
            let shared = counts.filter(|(region, _)| directory.is_shared(region));
            let shared_regions = shared
                .map(|(region, count)| (region.clone(), count.active))
                .collect();
            summaries.push(ProjectSummary {
                name: project.settings().name.clone(),
                shared_regions,
                open_system_incidents: incidents,
            });
        }
        summaries
    }

    /// Streams the project's events after a cursor, or its new events if there is none.
    ///
    /// # Errors
    /// The cursor is too old or unknown, or there are too many watchers.
    pub async fn watch(&self, cursor: Option<PendingId>) -> Result<Watcher, WatchError> {
        let context = &self.context;
        Watcher::from(&context.events, &context.stores, self.project.id, cursor).await
    }

    #[must_use]
    pub const fn epoch(&self) -> Epoch {
        self.context.store_epoch
    }

    /// The encoded metrics. This never waits for an owner, so that scrapes succeed while
    /// commits are slow. Totals cover all projects, but only this project's names appear.
    pub async fn render_metrics(&self, format: Format) -> Result<String, CommandError> {
        if self.owners.iter().any(|owner| owner.is_closed()) {
            return Err(CommandError::stopping());
        }
        // A rule on this metric would otherwise keep its own alert firing.
        let incidents = self
            .incidents(true)
            .into_iter()
            .filter(|it| !it.is_incoming());
        let (check_now_refused, check_now_undelivered) = self.context.dispatch.dropped_checks();
        let mut snapshot = Snapshot {
            open_incidents: incidents.map(|open| (open.scope, open.severity)).collect(),
            check_now_refused,
            check_now_undelivered,
            ..Snapshot::default()
        };
        for project in self.context.projects.all() {
            let monitors = project.statuses.read();
            snapshot
                .monitors
                .extend(monitors.values().map(|it| it.status));
            drop(monitors);
            let heartbeats = project.heartbeat_statuses.read();
            snapshot
                .heartbeats
                .extend(heartbeats.values().map(|it| it.status));
            drop(heartbeats);
            if project.id != self.project.id {
                let directory = project.directory.read();
                let regions = directory.regions().keys();
                snapshot
                    .other_regions
                    .extend(regions.map(ToString::to_string));
            }
        }
        self.add_directory_to(&mut snapshot);
        Ok(self.context.metrics.render_snapshot(&snapshot, format))
    }

    fn add_directory_to(&self, snapshot: &mut Snapshot) {
        let directory = self.directory.read();
        for channel in directory.channels().values() {
            snapshot.channels.insert(channel.name.to_string());
        }
        for region in directory.regions().keys() {
            snapshot.regions.entry(region.to_string()).or_default();
        }
        for agent in directory.agents().values() {
            if let Some(counts) = snapshot.regions.get_mut(agent.record.region.as_str()) {
                match agent.state() {
                    AgentState::Connected => counts.connected += 1,
                    AgentState::Lost => counts.lost += 1,
                    AgentState::Revoked => counts.revoked += 1,
                }
            }
            if let Some(health) = agent.health.as_ref().filter(|_| agent.session.is_some()) {
                snapshot.lateness = snapshot.lateness.max(health.lateness_max);
            }
        }
    }

    /// Liveness check: whether every owner task responds, after processing its queued messages.
    pub async fn is_responsive(&self) -> bool {
        let probes = self.probe_owners().map(|(_, probe)| probe);
        !join_all(probes).await.contains(&false)
    }

    /// The name of each task that alerts depend on, and a future that ends when it responds or stops.
    #[must_use]
    pub fn probe_tasks(&self) -> Vec<(&'static str, BoxFuture<'_, bool>)> {
        let notifier = self.context.notifier.probe().map(|()| true).boxed();
        let owners = self.probe_owners().into_iter();
        owners.chain([("notifier", notifier)]).collect()
    }

    fn probe_owners(&self) -> [(&'static str, BoxFuture<'_, bool>); 4] {
        let shards = join_all(self.owners.iter().map(|owner| async move {
            let (reply, response) = oneshot::channel();
            let of = Some(Vec::new());
            let sent = owner.send(ShardMessage::Views { of, reply }).await;
            sent.is_ok() && response.await.is_ok()
        }));
        let heartbeats = async { self.heartbeat_views(Some(Vec::new())).await.is_ok() };
        let incoming = async {
            let (done, response) = oneshot::channel();
            self.incoming
                .send(IncomingMessage::Probe(done))
                .await
                .is_ok()
                && response.await.is_ok()
        };
        let fleet = async { self.fleet(|_| Box::pin(async { Ok(()) })).await.is_ok() };
        [
            (
                "shard owner",
                shards.map(|all| !all.contains(&false)).boxed(),
            ),
            ("heartbeat owner", heartbeats.boxed()),
            ("incoming owner", incoming.boxed()),
            ("fleet owner", fleet.boxed()),
        ]
    }

    /// Whether alerting works: all owners respond, a commit syncs, and the notifier responds.
    pub async fn can_alert(&self) -> bool {
        let no_channel = ChannelId::from_bytes([0; 16]);
        self.is_responsive().await
            && self.context.stores.state.commit(Vec::new()).await.is_ok()
            && self.context.stores.failure().is_none()
            && self.context.notifier.waiting(no_channel).await.is_some()
    }

    /// Why the dead man's switch must alert although [`Self::can_alert`] holds. Only the channels of
    /// `default` count, so that a tenant can neither trigger nor satisfy the switch.
    #[must_use]
    pub fn alerting_fault(&self) -> Option<AlertingFault> {
        let routing = self.context.projects.default_project().routing();
        if routing.has_alert_channels() {
            return (!routing.has_working_alert_channel()).then_some(AlertingFault {
                reason: "every alert channel is disabled or failing",
                remedy: "repair a channel; then enable it with `vigilmon channel edit`, or run `vigilmon channel test`",
            });
        }
        // An installation without channels may alert through its metrics.
        self.is_installation_empty().then_some(AlertingFault {
            reason: "there is no monitor, heartbeat or alert channel",
            remedy: "check the data directory or database, or add a channel",
        })
    }

    /// Whether no project has a monitor or heartbeat, or uses incoming alerts. Their key counts only together
    /// with a channel, because viewing a page creates it.
    #[must_use]
    pub fn is_installation_empty(&self) -> bool {
        self.context.projects.all().iter().all(|project| {
            let directory = project.directory.read();
            directory.monitor_count() + directory.heartbeat_count() == 0
                && (directory.incoming_key().is_none() || directory.channels().is_empty())
                && project
                    .incidents
                    .find(None, None, false, Incident::is_incoming, 1)
                    .is_empty()
        })
    }

    /// Closes all agent sessions for shutdown.
    pub fn close_sessions(&self) {
        self.context.dispatch.close_all(CloseReason::Drain);
    }
}

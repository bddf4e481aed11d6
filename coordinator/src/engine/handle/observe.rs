//! What the engine shows of itself, and how it lets agents go.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::oneshot;
use vigilmon_common::id::ChannelId;
use vigilmon_common::id::Epoch;
use vigilmon_common::session::messages::Leave;

use super::Handle;
use crate::engine::command::CommandError;
use crate::engine::events::{WatchError, Watcher};
use crate::engine::owner::ShardMessage;
use crate::metrics::{AgentLabels, IncidentLabels, StatusLabel};
use crate::store::PendingId;

impl Handle {
    /// Watches transitions from behind a cursor on; `None`: from now on.
    ///
    /// # Errors
    /// The cursor is too old or unknown, or there are too many watchers.
    pub async fn watch(&self, cursor: Option<PendingId>) -> Result<Watcher, WatchError> {
        Watcher::from(&self.context.events, &self.context.stores, cursor).await
    }

    /// The present life of the stores.
    #[must_use]
    pub const fn epoch(&self) -> Epoch {
        self.context.epoch
    }

    /// The metrics as text, gauges as of now.
    ///
    /// # Errors
    /// The engine is stopping.
    pub async fn render_metrics(&self) -> Result<String, CommandError> {
        let metrics = &self.context.metrics;
        let mut monitors: BTreeMap<&'static str, i64> = BTreeMap::new();
        for view in self.views(None).await?.values() {
            *monitors.entry(view.status.as_str()).or_default() += 1;
        }
        metrics.monitors.clear();
        for (status, count) in monitors {
            metrics
                .monitors
                .get_or_create(&StatusLabel { status })
                .set(count);
        }
        let heartbeats = &metrics.heartbeats.by_status;
        heartbeats.clear();
        for summary in self.heartbeats.statuses.read().values() {
            let status = summary.status.as_str();
            heartbeats.get_or_create(&StatusLabel { status }).inc();
        }
        metrics.incidents.clear();
        for incident in self.incidents(true) {
            let labels = IncidentLabels {
                scope: incident.scope.as_str(),
                severity: incident.severity.as_str(),
            };
            metrics.incidents.get_or_create(&labels).inc();
        }
        metrics.agents.clear();
        let mut lateness = Duration::ZERO;
        for agent in self.directory.read().agents().values() {
            let health = agent.health.as_ref().filter(|_| agent.session.is_some());
            lateness = lateness.max(health.map_or(Duration::ZERO, |health| health.lateness_max));
            let state = if agent.session.is_some() {
                "connected"
            } else {
                "lost"
            };
            let region = agent.record.region.as_str().to_owned();
            metrics
                .agents
                .get_or_create(&AgentLabels { region, state })
                .inc();
        }
        metrics.lateness.set(lateness.as_secs_f64());
        let (refused, undelivered) = self.context.dispatch.refused();
        metrics
            .check_now_refused
            .set(i64::try_from(refused).unwrap_or(i64::MAX));
        metrics
            .check_now_undelivered
            .set(i64::try_from(undelivered).unwrap_or(i64::MAX));
        Ok(metrics.render())
    }

    /// Whether everything that decides still answers: asked of each owner, after what waits there.
    pub async fn answers(&self) -> bool {
        for owner in self.owners.iter() {
            let (reply, answer) = oneshot::channel();
            let of = Some(Vec::new());
            let asked = owner.send(ShardMessage::Views { of, reply }).await;
            if asked.is_err() || answer.await.is_err() {
                return false;
            }
        }
        if self.heartbeat_views(Some(Vec::new())).await.is_err() {
            return false;
        }
        self.fleet(|_| Box::pin(async { Ok(()) })).await.is_ok()
    }

    /// Whether an outage would be told now: all that decides answers, a commit is synced, the notifier answers.
    pub(crate) async fn can_alert(&self) -> bool {
        let no_channel = ChannelId::from_bytes([0; 16]);
        self.answers().await
            && self.context.stores.state.commit(Vec::new()).await.is_ok()
            && self.context.stores.failure().is_none()
            && self.context.notifier.waiting(no_channel).await.is_some()
    }

    /// Closes every agent's session: the coordinator stops.
    pub fn close_sessions(&self) {
        self.context.dispatch.close_all(Leave::Drain);
    }
}

//! State shared by the owner tasks: stores, clock, session table, notifier and event stream.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwapOption;
use async_trait::async_trait;
use tokio::sync::{Notify, watch};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::decide::{Constants, Durable, MonitorState, Outvoted};
use vigilmon_common::fleet::smtp_failing::SmtpFailures;
use vigilmon_common::id::{ChannelId, Epoch, IncidentId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::name::Region;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::delivery::Retries;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::server_settings::StoredSettings;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SharedClock;
use vigilmon_store::Stores;

use super::accounts::SharedAccounts;
use super::applied::AppliedWatermark;
use super::dependencies::Ancestors;
use super::dispatch::Dispatch;
use super::erasures::Erasures;
use super::events::Events;
use super::mailings::SharedMailings;
use super::older_uptime_marks::OlderUptimeMarksCache;
use super::projects::Projects;
use super::statuses::StatusCache;
use super::uptime::SharedUptime;
use crate::metrics::Metrics;
use crate::notify::PendingNotification;

/// Receives outbox entries once they are committed.
#[async_trait]
pub trait Notifier: Send + Sync {
    /// These entries are new, or their channel can be retried. Must not block.
    fn added(&self, entries: Vec<OutboxEntry>);

    /// A channel's settings or enabled state may have changed. Must not block.
    fn channel_changed(&self, channel: &Channel);

    /// A silence may have ended early. Must not block.
    fn silence_ended(&self) {}

    /// Dependency holds on these incidents' pending entries may have ended. Must not block.
    fn holds_changed(&self, _incidents: Vec<IncidentId>) {}

    /// A channel's pending entries, ordered by due time. `None` if the notifier does not respond.
    async fn waiting(&self, channel: ChannelId) -> Option<Vec<PendingNotification>>;

    /// An incident's escalation steps that have not fired. `None` if the notifier does not respond.
    async fn waiting_steps(&self, _incident: IncidentId) -> Option<Vec<OutboxEntry>> {
        None
    }

    /// The retries of all channels. `None` if the notifier does not respond.
    async fn retries(&self) -> Option<Retries> {
        None
    }

    /// Waits without a timeout until the notifier has processed its queued events, or has stopped.
    async fn probe(&self) {}
}

/// Discards outbox entries, for tests that do not involve notifications.
pub struct NoopNotifier;

#[async_trait]
impl Notifier for NoopNotifier {
    fn added(&self, _entries: Vec<OutboxEntry>) {}

    fn channel_changed(&self, _channel: &Channel) {}

    async fn waiting(&self, _channel: ChannelId) -> Option<Vec<PendingNotification>> {
        Some(Vec::new())
    }
}

/// Allocates outbox entry IDs, which keep increasing across restarts.
#[derive(Debug)]
pub(crate) struct OutboxIds(AtomicU64);

impl OutboxIds {
    /// Continues after the highest ID ever stored.
    pub(crate) fn above(newest: u64) -> Self {
        Self(AtomicU64::new(newest + 1))
    }

    pub(crate) fn next(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

#[derive(Clone)]
pub(crate) struct EngineContext {
    pub(crate) stores: Stores,
    pub(crate) clock: SharedClock,
    pub(crate) store_epoch: Epoch,
    pub(crate) constants: Arc<Constants>,
    /// The regions whose agents run in this process, sorted.
    pub(crate) built_in: Arc<[Region]>,
    pub(crate) dispatch: Arc<Dispatch>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) applied: AppliedWatermark,
    pub(crate) outbox_ids: Arc<OutboxIds>,
    pub(crate) notifier: Arc<dyn Notifier>,
    pub(crate) projects: Projects,
    pub(crate) accounts: SharedAccounts,
    pub(crate) mailings: SharedMailings,
    /// Monitors whose failing regions are outvoted by the others. Usually empty.
    pub(crate) outvoted: StatusCache<Vec<Outvoted>>,
    /// The state of the monitors that others may depend on.
    pub(crate) ancestors: Ancestors,
    /// Observed time and downtime of the last 90 days.
    pub(crate) uptime: SharedUptime,
    pub(super) older_uptime_marks: OlderUptimeMarksCache,
    /// The agents' address policy, if the coordinator knows it.
    pub(crate) probe_addresses: Arc<ArcSwapOption<AddressPolicy>>,
    /// The stored server settings, as last committed.
    pub(crate) settings: watch::Sender<Arc<StoredSettings>>,
    pub(crate) smtp_failures: Arc<tokio::sync::Mutex<SmtpFailures>>,
    pub(crate) erasures: Erasures,
    pub(crate) events: Events,
    /// Signaled periodically while any channel has a report.
    pub(crate) has_reports: Arc<Notify>,
    /// How long changes are kept.
    pub(crate) change_retention: std::time::Duration,
}

impl EngineContext {
    /// Whether an account, a monitor or a heartbeat exists.
    pub(crate) fn is_in_use(&self) -> bool {
        let has_accounts = self.accounts.read().all().next().is_some();
        has_accounts
            || self.projects.all().iter().any(|project| {
                let directory = project.directory.read();
                directory.monitor_count() > 0 || directory.heartbeat_count() > 0
            })
    }

    pub(crate) fn monitor_state(
        &self,
        monitor: &Arc<CompactMonitor>,
        durable: Durable,
        now: Time,
    ) -> MonitorState {
        let mut state = MonitorState::new(
            monitor,
            durable,
            self.projects.start_epoch(),
            Arc::clone(&self.constants),
            now,
        );
        state.set_built_in(&self.built_in);
        state
    }
}

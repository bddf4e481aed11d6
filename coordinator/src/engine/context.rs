//! What the owners share: stores, clocks, the session table, and where things leave.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::decide::{Constants, Durable, MonitorState, Outvoted};
use vigilmon_common::id::{ChannelId, Epoch, IncidentId};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::row::Row;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SharedClock;

use super::accounts::SharedAccounts;
use super::applied::Applied;
use super::dependencies::Ancestors;
use super::dispatch::Dispatch;
use super::events::Events;
use super::mailings::SharedMailings;
use super::older_marks::OlderMarksCache;
use super::projects::Projects;
use super::statuses::StatusCache;
use super::uptime::SharedUptime;
use crate::metrics::Metrics;
use crate::notify::Waiting;
use crate::store::Stores;

/// Gets outbox rows once they are committed.
#[async_trait]
pub trait Notifier: Send + Sync {
    /// These rows are new, or their channel may be tried again. Must not block.
    fn added(&self, rows: Vec<Row>);

    /// A channel was saved: what it is, or whether it is enabled, may have changed. Must not block.
    fn channel_changed(&self, channel: &Channel);

    /// A silence may have ended early. Must not block.
    fn silence_ended(&self) {}

    /// Dependencies may no longer hold the waiting rows of these incidents. Must not block.
    fn holds_changed(&self, _incidents: Vec<IncidentId>) {}

    /// What waits for a channel, the row that is due first in front; `None` when the notifier does
    /// not answer.
    async fn waiting(&self, channel: ChannelId) -> Option<Vec<Waiting>>;
}

/// Takes rows and tells nobody: for tests of what is not about messages.
pub(crate) struct NoopNotifier;

#[async_trait]
impl Notifier for NoopNotifier {
    fn added(&self, _rows: Vec<Row>) {}

    fn channel_changed(&self, _channel: &Channel) {}

    async fn waiting(&self, _channel: ChannelId) -> Option<Vec<Waiting>> {
        Some(Vec::new())
    }
}

/// Numbers outbox rows, growing over restarts.
#[derive(Debug)]
pub(crate) struct RowIds(AtomicU64);

impl RowIds {
    /// Goes on above the newest number that was ever stored.
    pub(crate) fn above(newest: u64) -> Self {
        Self(AtomicU64::new(newest + 1))
    }

    /// The next number.
    pub(crate) fn next(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

/// See the module.
#[derive(Clone)]
pub(crate) struct EngineContext {
    pub(crate) stores: Stores,
    pub(crate) clock: SharedClock,
    pub(crate) epoch: Epoch,
    pub(crate) constants: Arc<Constants>,
    pub(crate) dispatch: Arc<Dispatch>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) applied: Applied,
    pub(crate) rows: Arc<RowIds>,
    pub(crate) notifier: Arc<dyn Notifier>,
    pub(crate) projects: Projects,
    pub(crate) accounts: SharedAccounts,
    pub(crate) mailings: SharedMailings,
    /// The monitors that fail in some regions against the others; mostly none.
    pub(crate) outvoted: StatusCache<Vec<Outvoted>>,
    /// The state of the monitors that others may depend on.
    pub(crate) ancestors: Ancestors,
    /// What was observed and what was down in the last 90 days.
    pub(crate) uptime: SharedUptime,
    pub(super) older_marks: OlderMarksCache,
    /// What the agents may reach, where that is known here.
    pub(crate) probe_addresses: Option<Arc<AddressPolicy>>,
    /// What watchers are told.
    pub(crate) events: Events,
}

impl EngineContext {
    pub(crate) fn monitor_state(
        &self,
        monitor: &Monitor,
        durable: Durable,
        now: Time,
    ) -> MonitorState {
        MonitorState::with_constants(
            monitor,
            durable,
            self.epoch,
            Arc::clone(&self.constants),
            now,
        )
    }
}

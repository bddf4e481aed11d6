//! The read operations that every role has in the selected project.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RwLockReadGuard;
use tokio::sync::watch;
use vigilmon_common::cluster::CoordinatorRecord;
use vigilmon_common::decide::{StatusNotes, View};
use vigilmon_common::heartbeat::{self, Heartbeat, Ping};
use vigilmon_common::id::{ChannelId, Epoch, IncidentId, MonitorId, StatusPageId};
use vigilmon_common::incident::{Incident, IncidentFilter};
use vigilmon_common::monitor::{Monitor, MonitorSpec};
use vigilmon_common::name::{Name, Region};
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::delivery::{EXPIRY, Retries};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::project::quota::Usage;
use vigilmon_common::response_times::{Points, SteppedSpan};
use vigilmon_common::simulation::Report;
use vigilmon_common::status_page::EntryStatus;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::Month;
use vigilmon_common::uptime::{CountedOutages, Span, Uptime};
use vigilmon_engine::engine::{
    CommandError, Configuration, Directory, HeartbeatStatuses, IncidentCursor, MailingStatus,
    MonitorHistory, MonitorReadings, MonitorStatuses, ObjectiveResults, PendingNotification,
    PublicPage, RecentUptimes, SimulationPermit, StatusCache, StreamPermit, Throttled, WatchError,
    Watched, Watcher,
};
use vigilmon_store::{DeliveryCursor, DeliveryRecord, PendingId, RegionResult, ResultQuery};

use super::{Editor, Resources, Viewer};
use crate::api::fleet::BUILT_IN_LABEL;
use crate::api::{Object, Result, not_found};

impl Viewer {
    pub fn resources(&self) -> Resources<'_> {
        Resources(self.directory())
    }

    /// Drop the guard before awaiting or taking another one.
    pub(in crate::api) fn directory(&self) -> RwLockReadGuard<'_, Directory> {
        self.engine().directory().read()
    }

    /// Fails once the selected project has been removed, even if its name is in use again.
    pub(in crate::api) fn require_project(&self) -> Result<()> {
        match self.engine().is_removed() {
            true => Err(not_found(Object::Project, self.project())),
            false => Ok(()),
        }
    }

    pub(crate) fn is_trusted(&self) -> bool {
        self.project.trusted
    }

    /// The regions that `vigilmon up` simulates on one machine: those whose connected agents are all
    /// built in. Empty unless there are several.
    pub fn simulated_regions(&self) -> Vec<Region> {
        let directory = self.directory();
        let mut built_in = directory.agent_tokens();
        built_in.retain(|token| token.label == BUILT_IN_LABEL);
        let mut regions: BTreeMap<&Region, bool> = BTreeMap::new();
        let agents = directory.agents().values();
        for agent in agents.filter(|agent| agent.session.is_some()) {
            let is_built_in = built_in.iter().any(|it| it.id == agent.record.token);
            *regions.entry(&agent.record.region).or_insert(true) &= is_built_in;
        }
        regions.retain(|_, is_built_in| *is_built_in);
        match regions.len() {
            0 | 1 => Vec::new(),
            _ => regions.into_keys().cloned().collect(),
        }
    }

    /// Whether the project can receive incoming alerts.
    pub(in crate::api) fn has_incoming_key(&self) -> bool {
        self.engine().incoming_key().is_some()
    }

    pub fn channel_name(&self, id: ChannelId) -> Option<Name> {
        Some(self.directory().channels().get(&id)?.name.clone())
    }

    delegate! {
        pub fn monitor(reference: &str) -> Result<Arc<Monitor>, CommandError>;
        pub fn heartbeat(reference: &str) -> Result<Arc<Heartbeat>, CommandError>;
        pub fn status_page(reference: &str) -> Result<Arc<PublicPage>, CommandError>;
        pub fn incidents(only_open: bool) -> Vec<Arc<Incident>>;
        pub fn resolved_while_down() -> HashSet<MonitorId>;
        pub fn is_excluded(incident: &Incident) -> bool;
        pub fn built_in_regions() -> &[Region];
        pub fn routing() -> Arc<Routing>;
        pub fn effective_routing() -> Routing;
        pub fn effective_channel(channel: Channel) -> Channel;
        pub fn statuses() -> &MonitorStatuses;
        pub fn status_notes() -> &StatusCache<StatusNotes>;
        pub fn readings() -> &MonitorReadings;
        pub fn heartbeat_statuses() -> &HeartbeatStatuses;
        pub fn entry_statuses(of: &[MonitorId]) -> Vec<Option<EntryStatus>>;
        pub fn is_any_down(of: &[MonitorId]) -> bool;
        pub fn recent_uptimes(of: &[MonitorId]) -> HashMap<MonitorId, RecentUptimes>;
        pub fn recent_uptime(of: &[(MonitorId, Time)], period: Duration) -> Vec<Uptime>;
        pub fn open_stream() -> Result<StreamPermit, Throttled>;
        pub fn usage() -> Usage;
        pub fn changes() -> watch::Receiver<u64>;
        pub(in crate::api) fn incident(id: IncidentId) -> Result<Arc<Incident>, CommandError>;
        pub(in crate::api) fn watched(reference: &str) -> Option<Watched>;
        pub(in crate::api) fn watched_with_labels(labels: &BTreeMap<String, String>) -> Vec<Watched>;
        pub(in crate::api) fn watched_after(name: &str, limit: usize) -> Vec<Watched>;
        pub(in crate::api) fn configuration() -> Configuration;
        pub(in crate::api) fn epoch() -> Epoch;
        pub(in crate::api) fn mailing_status(page: StatusPageId) -> Option<MailingStatus>;
    }

    delegate! {
        pub async fn next_escalation(incident: &Incident) -> Option<(Time, Vec<ChannelId>)>;
        pub async fn retries() -> Retries;
        pub async fn measure_objectives(month: Option<Month>) -> Result<ObjectiveResults, CommandError>;
        pub async fn expiring(of: &[MonitorId]) -> Result<HashMap<MonitorId, bool>, CommandError>;
        pub async fn view(monitor: MonitorId) -> Result<View, CommandError>;
        pub async fn views(of: Option<&[MonitorId]>) -> Result<HashMap<MonitorId, View>, CommandError>;
        pub async fn recent_history(of: &[MonitorId]) -> Result<HashMap<MonitorId, MonitorHistory>, CommandError>;
        pub async fn heartbeat_views(of: Option<Vec<MonitorId>>)
            -> Result<HashMap<MonitorId, heartbeat::View>, CommandError>;
        pub async fn pings(heartbeat: MonitorId, limit: usize) -> Result<Vec<Ping>, CommandError>;
        pub async fn incidents_behind(
            monitor: Option<MonitorId>, cursor: Option<IncidentCursor>, only_open: bool, limit: usize
        ) -> Result<Vec<Arc<Incident>>, CommandError>;
        pub async fn find_incidents(
            filter: &IncidentFilter, cursor: Option<IncidentCursor>, limit: usize
        ) -> Result<Vec<Arc<Incident>>, CommandError>;
        pub(in crate::api) async fn incident_ever(id: IncidentId) -> Result<Arc<Incident>, CommandError>;
        pub(in crate::api) async fn incidents_beginning(prefix: &str) -> Result<Vec<IncidentId>, CommandError>;
        pub(in crate::api) async fn uptime(of: &[Watched], span: Span) -> Result<Vec<Uptime>, CommandError>;
        pub(in crate::api) async fn uptime_with_outages(of: &[Watched], span: Span) -> Result<(Vec<Uptime>, CountedOutages), CommandError>;
        pub(in crate::api) async fn uptime_page(of: &[Watched], span: Span, is_continued: bool) -> Result<Vec<Uptime>, CommandError>;
        pub(in crate::api) async fn admit_simulation() -> Result<SimulationPermit, Throttled>;
        pub(in crate::api) async fn simulate_policy(
            permit: SimulationPermit, monitor: &Monitor, proposed: MonitorSpec, period: Span
        ) -> Result<Report, CommandError>;
        pub(in crate::api) async fn watch(cursor: Option<PendingId>) -> Result<Watcher, WatchError>;
    }

    /// A ping's stored body. A job's log can contain its ping URL, which only editors may see.
    pub async fn ping_body(&self, id: MonitorId, number: u64) -> Result<Option<Bytes>> {
        let body = self.engine().ping_body(id, number).await?;
        Ok(match Editor::try_from(self) {
            Ok(_) => body,
            Err(_) => body.map(|it| heartbeat::redacted_output(&it).into()),
        })
    }

    /// A monitor's results that started in `from..to`, newest first.
    pub async fn results(
        &self,
        monitor: &Monitor,
        region: Option<Region>,
        (from, to): (Time, Time),
        limit: usize,
    ) -> Result<Vec<RegionResult>> {
        let query = ResultQuery {
            monitor: monitor.id,
            region,
            from,
            to,
            limit,
        };
        Ok(self.engine().stores().history.results(&query).await?)
    }

    pub async fn response_times(&self, monitor: &Monitor, span: SteppedSpan) -> Result<Points> {
        let history = &self.engine().stores().history;
        Ok(history.response_times(monitor.id, span).await?)
    }

    /// A channel's notifications that are still in the outbox.
    pub(in crate::api) async fn pending_deliveries(
        &self,
        channel: &Channel,
    ) -> Result<Vec<PendingNotification>> {
        Ok(self.engine().waiting_for(channel.id).await?)
    }

    /// A channel's delivery attempts, newest first.
    pub async fn deliveries(
        &self,
        channel: &Channel,
        before: DeliveryCursor,
        limit: usize,
    ) -> Result<Vec<DeliveryRecord>> {
        let stores = self.engine().stores();
        // Attempts are committed with the outbox and move to the history from there.
        stores.settle().await?;
        Ok(stores.history.deliveries(channel.id, before, limit).await?)
    }

    /// An incident's delivery attempts, newest first.
    pub async fn incident_deliveries(&self, incident: &Incident) -> Result<Vec<DeliveryRecord>> {
        // A storm of other incidents can put thousands of attempts after this incident's.
        const PAGE_SIZE: usize = 500;
        const PAGES_MAX: usize = 10;
        let stores = self.engine().stores();
        stores.settle().await?;
        let channels: Vec<ChannelId> = self.directory().channels().keys().copied().collect();
        // All of its notifications have expired by then.
        let end = incident.resolved_at.map(|at| at + EXPIRY * 2);
        let mut found = Vec::new();
        for channel in channels {
            let mut before = DeliveryCursor {
                at: end.unwrap_or(Time::FAR_FUTURE),
                ..DeliveryCursor::END
            };
            for _ in 0..PAGES_MAX {
                let page = stores
                    .history
                    .deliveries(channel, before, PAGE_SIZE)
                    .await?;
                let oldest = page.get(PAGE_SIZE - 1).map(DeliveryRecord::cursor);
                found.extend(
                    page.into_iter()
                        .filter(|it| it.incident == Some(incident.id)),
                );
                match oldest {
                    Some(oldest) if oldest.at >= incident.decided_at => before = oldest,
                    _ => break,
                }
            }
        }
        found.sort_by_key(|it| Reverse((it.at, it.attempt)));
        Ok(found)
    }

    /// The cursor in front of the oldest retained event.
    pub(in crate::api) async fn oldest_cursor(&self) -> Result<PendingId> {
        let history = &self.engine().stores().history;
        Ok(history.events_dropped(self.project_settings().id).await?)
    }

    pub(in crate::api) async fn coordinators(&self) -> Result<Vec<CoordinatorRecord>> {
        self.api().server_info.coordinators().await
    }
}

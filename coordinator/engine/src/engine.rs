//! The engine: the single-writer tasks (owners) that hold all state, their commit order, and the
//! handle through which the API layer reaches them.
//!
//! ```text
//! API ──► Handle ──► fleet owner ─────► configuration, assignments, system incidents
//!               ├──► shard owners ────► votes, confirmation rounds, monitor incidents
//!               ├──► heartbeat owner ─► pings, deadlines, heartbeat incidents
//!               └──► incoming owner ──► incoming alerts and their incidents
//! ```
//!
//! The decision logic is in `vigilmon_common`. This module connects it to stores, clocks and
//! sessions.

mod accounts;
mod applied;
mod archive;
mod audit;
mod changes;
mod command;
mod configuration;
mod context;
mod dependencies;
mod directory;
mod dispatch;
mod erasures;
mod events;
mod fleet;
mod handle;
mod heartbeats;
mod incidents;
mod incoming;
mod janitor;
mod jumps;
mod keepalives;
mod mailings;
mod maintenance;
mod notifier;
mod older_uptime_marks;
mod owner;
mod pending_commit;
mod projects;
mod replay;
mod reports;
mod reroutes;
mod response_times;
mod round_trip;
pub mod start;
mod statuses;
#[cfg(test)]
mod testkit;
#[cfg(test)]
mod tests;
mod trust;
mod uptime;

pub use command::{Actor, CommandError, ConnectingAgent, Object, check_etag};
pub use configuration::{
    Configuration, DesiredChannel, DesiredConfiguration, DesiredMonitors, DesiredRegion,
    MonitorOutline, Plan, PlanExtras, Save,
};
pub use context::{NoopNotifier, Notifier};
pub use directory::{
    AgentState, AgentView, CREATED_BY, Catalog, CatalogEntry, Directory, Key, Labeled, PingTarget,
    PublicPage, RegionCount, SlugRejection, alphabetical, contains_folded,
};
pub use dispatch::{SESSION_QUEUE, ToAgent};
pub use events::{WatchError, Watcher};
pub use fleet::{
    CREATED_BY_SLUG_MAX, NewApiToken, NewInvitation, OVERLAP_MAX, RegionSettings, UserAccess,
};
pub use handle::{
    AlertingFault, BlockedChannel, CheckRow, CheckTarget, Handle, IncidentCursor, MonitorHistory,
    ObjectiveResults, ProjectSummary, RecentUptimes, SimulationPermit, SubmittedResults, Watched,
};
pub use heartbeats::{InFlightPing, IntakeStatus, PingRejection, PingRequest};
pub use incoming::IncomingError;
pub(crate) use mailings::{EmailResult, SubscriberEmail};
pub use mailings::{MailingStatus, StalledPage};
pub use start::{Options, start};
pub use statuses::{HeartbeatStatuses, MonitorReadings, MonitorStatuses, StatusCache};
pub use trust::{StreamPermit, Throttled};
pub use vigilmon_common::status_page::PageEntryStatus;

pub use crate::notify::PendingNotification;

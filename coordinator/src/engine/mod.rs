//! The engine: the single-writer tasks (owners) that hold all state, their commit order, and the
//! handle through which the API layer reaches them.
//!
//! ```text
//! API ──► Handle ──► fleet owner ─────► configuration, assignments, system incidents
//!               ├──► shard owners ────► votes, confirmation rounds, monitor incidents
//!               └──► heartbeat owner ─► pings, deadlines, heartbeat incidents
//! ```
//!
//! The decision logic is in `vigilmon_common`. This module connects it to stores, clocks and
//! sessions.

mod accounts;
mod applied;
mod audit;
mod command;
mod configuration;
mod context;
mod dependencies;
mod directory;
mod dispatch;
mod events;
mod fleet;
mod handle;
mod heartbeats;
mod incidents;
mod janitor;
mod mailings;
mod maintenance;
mod notifier;
mod older_marks;
mod owner;
mod pending_commit;
mod projects;
mod reroutes;
mod start;
mod statuses;
#[cfg(test)]
mod testkit;
#[cfg(test)]
mod tests;
mod trust;
mod uptime;

pub(crate) use command::check_etag;
pub use command::{Actor, Arrival, CommandError, Object};
pub use configuration::{Configuration, Plan, Save, Wanted, WantedChannel, WantedRegion};
pub(crate) use context::NoopNotifier;
pub use context::Notifier;
pub use directory::{
    AgentState, AgentView, CREATED_BY, Directory, PingTarget, PublicPage, SharedDirectory,
    SlugRefusal,
};
pub(crate) use directory::{Catalog, CatalogEntry, Key, Labeled, alphabetical};
pub use dispatch::{SESSION_QUEUE, ToAgent};
pub use events::{WatchError, Watcher};
pub(crate) use fleet::RegionSettings;
pub use fleet::{CREATED_BY_SLUG_MAX, NewApiToken, NewInvitation, OVERLAP_DEFAULT, OVERLAP_MAX};
pub use handle::{CheckRow, CheckTarget, Handle, IncidentPlace, UptimeLately, Watched};
pub(crate) use handle::{HandedOver, MonitorHistory, ProjectSummary, SimulationPermit};
pub use heartbeats::{InFlightPing, IntakeStatus, LimitReached, PingRefusal, PingRequest};
pub use incidents::SharedIncidents;
pub(crate) use mailings::{EmailResult, MailingStatus, StalledPage, SubscriberEmail};
pub(crate) use start::start_from;
pub use start::{Options, start, start_with};
pub(crate) use statuses::MonitorReadings;
pub use statuses::{HeartbeatStatuses, MonitorStatuses, StatusCache};
pub(crate) use trust::{StreamPermit, Throttled};
pub use vigilmon_common::status_page::Standing;

pub use crate::notify::Waiting;

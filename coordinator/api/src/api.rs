//! The API layer: the only path from the servers to the engine and the stores.
//!
//! A server holds a [`Gateway`], which exchanges a token or a session for a role-typed context
//! (`context`). Each resource module has one function per RPC, which takes the context of the role
//! that it requires. gRPC and REST call these functions through one table (`methods`), and the
//! dashboard calls them directly.
//!
//! This layer authorizes, validates and converts. It does not depend on a transport, and it leaves
//! all decisions to the engine.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use vigilmon_engine::channels::Checker;
use vigilmon_engine::demo::DemoSite;
use vigilmon_engine::engine::Handle;
use vigilmon_store::secret::SecretKey;

use crate::web_sessions::WebSessions;

#[macro_use]
mod delegate;

pub mod access;
pub mod audit;
mod backup;
mod blocked_channels;
pub mod channel;
pub mod config;
mod context;
mod created_access;
pub mod delivery;
mod demo;
pub mod dependency;
pub mod diagnose;
mod error;
mod event;
mod filter;
pub mod fleet;
mod hasher;
pub mod heartbeat;
mod holds;
pub mod incident;
pub mod incident_context;
pub mod incoming;
pub mod mailing;
pub mod member;
mod method;
mod methods;
pub mod monitor;
mod names;
pub mod objective;
mod page;
pub mod ping;
mod ping_token;
pub mod policy;
pub mod project;
pub mod removal;
mod result;
mod retry;
pub mod rotation;
pub mod route;
mod server_info;
mod server_settings;
pub mod settings;
mod sign_in;
pub mod silence;
pub mod status_page;
mod status_page_draft;
pub mod subjects;
pub mod subscriber;
pub mod token;
mod trust;
pub mod uptime;
mod user;
mod warnings;

pub use context::{Admin, Editor, Gateway, Operator, RequiredRole, Resources, Viewer};
pub use error::{ApiError, Result, combine_problems, merge_problems, not_found};
pub(crate) use method::Streaming;
pub use method::{Method, Reply};
pub(crate) use page::SIZE_MAX as PAGE_SIZE_MAX;
pub use server_info::{Coordinators, Enrollment, ServerInfo};
pub use server_settings::{ServerSettings, Setup};
pub use vigilmon_engine::engine::StreamPermit;

pub use vigilmon_engine::engine::{
    AgentView, Catalog, CatalogEntry, CheckRow, IncidentCursor, MonitorHistory, Object,
    PendingNotification, PublicPage, RecentUptimes, alphabetical, contains_folded,
};
pub use vigilmon_store::{DeliveryCursor, DeliveryRecord, DeliveryResult, RegionResult};

/// The dependencies of the API layer.
#[derive(Clone)]
pub struct Api {
    pub engine: Handle,
    /// The URL with which links begin.
    pub public_url: Arc<str>,
    /// Encrypts and decrypts the tokens of ping URLs.
    pub key: SecretKey,
    /// Validates channel settings and encrypts their secrets.
    pub channels: Arc<Checker>,
    /// The coordinator's environment, for diagnostics and join tokens.
    pub server_info: ServerInfo,
    /// Ends open streams.
    pub stop: CancellationToken,
    /// Dashboard sessions and sign-in links.
    pub web_sessions: WebSessions,
    pub demo: Option<DemoSite>,
}

/// The version in an etag. A malformed etag becomes 0, which matches no object.
fn etag(text: &str) -> Option<u64> {
    (!text.is_empty()).then(|| text.parse().unwrap_or(0))
}

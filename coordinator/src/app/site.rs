//! Constructor inputs of the HTTP routers.
//!
//! They hold the engine, so they are defined outside `http`. A router converts them to the types of
//! the API layer when it is built.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use url::Url;
use vigilmon_common::heartbeat::Heartbeat;

use crate::api::access::health::HealthAccess;
use crate::api::{Api, Gateway, Surroundings};
use crate::channels::Checker;
use crate::engine::Handle;
use crate::http::{Hosts, PublicPages, Readiness};
use crate::secret::{OpenError, SecretKey};
use crate::web_sessions::WebSessions;

/// Input of [`crate::http::router`] and [`crate::http::metrics_router`].
#[derive(Clone)]
pub struct Site {
    /// The engine.
    pub engine: Handle,
    /// Whether the coordinator is ready.
    pub readiness: Readiness,
    /// Allowed values of the `Host` header.
    pub hosts: Arc<Hosts>,
    /// The URL at which users reach the dashboard.
    pub public_url: Arc<Url>,
    /// Dashboard sessions.
    pub web_sessions: WebSessions,
    /// Encrypts and decrypts ping tokens.
    pub key: SecretKey,
    /// Validates channels and encrypts their secrets.
    pub channels: Arc<Checker>,
    /// The public status pages.
    pub status_pages: PublicPages,
    /// Ends event streams.
    pub stop: CancellationToken,
}

impl Site {
    /// A gateway without the parts that a `Site` lacks, such as the data directory and join tokens.
    pub(crate) fn gateway(&self) -> Gateway {
        Gateway::new(Api {
            engine: self.engine.clone(),
            public_url: self.public_url.as_str().trim_end_matches('/').into(),
            key: self.key.clone(),
            channels: Arc::clone(&self.channels),
            surroundings: Surroundings {
                smtp: self.channels.mail.clone(),
                ..Surroundings::default()
            },
            stop: self.stop.clone(),
            web_sessions: self.web_sessions.clone(),
            demo: None,
        })
    }

    pub(crate) fn health_access(&self) -> HealthAccess {
        self.engine.clone().into()
    }
}

/// The current ping URL of a heartbeat below `base`.
pub(crate) fn ping_url(
    base: &str,
    key: &SecretKey,
    heartbeat: &Heartbeat,
) -> Result<String, OpenError> {
    let mut tokens = heartbeat.tokens.iter();
    let present = tokens.find(|token| token.until.is_none());
    let token = key.unseal_text(present.map_or(&[], |token| &token.sealed))?;
    Ok(format!("{}/ping/{}", base.trim_end_matches('/'), *token))
}

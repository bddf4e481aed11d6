//! Constructor inputs of the HTTP routers.
//!
//! They hold the engine, so they are defined outside `http`. A router converts them to the types of
//! the API layer when it is built.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use url::Url;
use vigilmon_api::api::access::ack::AckAccess;
use vigilmon_api::api::access::feed::FeedAccess;
use vigilmon_api::api::access::health::HealthAccess;
use vigilmon_api::api::access::session::SessionAccess;
use vigilmon_api::api::ping;
use vigilmon_api::web_sessions::WebSessions;
use vigilmon_common::heartbeat::{Heartbeat, PingToken};
use vigilmon_common::id::StatusPageId;
use vigilmon_engine::channels::Checker;
use vigilmon_engine::demo::DemoSite;
use vigilmon_engine::demo::inbox::Inbox;
use vigilmon_engine::engine::Handle;
use vigilmon_store::secret::{OpenError, SecretKey};
use vigilmon_store::token;
use vigilmon_web::demo_page::DemoPage;
use vigilmon_web::hosts::Hosts;

use crate::http::{PublicPages, Readiness};

/// Input of [`crate::http::router`] and [`crate::http::metrics_router`].
#[derive(Clone)]
pub struct Site {
    pub engine: Handle,
    pub readiness: Readiness,
    /// Allowed values of the `Host` header.
    pub hosts: Arc<Hosts>,
    /// The URL at which users reach the dashboard.
    pub public_url: Arc<Url>,
    pub web_sessions: WebSessions,
    /// Encrypts and decrypts ping tokens.
    pub key: SecretKey,
    /// Validates channels and encrypts their secrets.
    pub channels: Arc<Checker>,
    pub status_pages: PublicPages,
}

impl Site {
    pub(crate) fn health_access(&self) -> HealthAccess {
        self.engine.clone().into()
    }

    pub(crate) fn session_access(&self) -> SessionAccess {
        SessionAccess::new(self.engine.clone(), self.web_sessions.clone())
    }

    pub(crate) fn feed_access(&self) -> FeedAccess {
        FeedAccess::new(self.engine.clone(), self.key.clone())
    }

    pub(crate) fn ack_access(&self) -> AckAccess {
        AckAccess::new(self.engine.clone(), self.key.clone())
    }
}

/// Input of the demo page.
#[derive(Clone)]
pub struct Demo {
    pub engine: Handle,
    /// The monitored site.
    pub site: DemoSite,
    pub site_address: SocketAddr,
    /// The coordinator's HTTP address, which the demo job pings.
    pub http: SocketAddr,
    /// Encrypts and decrypts ping tokens.
    pub key: SecretKey,
    /// Notifications that the demo channel received.
    pub inbox: Inbox,
    /// The demo's status page, once it exists.
    pub status_page: Arc<OnceLock<StatusPageId>>,
    /// One permit per open event stream.
    pub places: Arc<Semaphore>,
    /// Ends event streams.
    pub stop: CancellationToken,
}

impl Demo {
    #[must_use]
    pub fn new_ping_token(&self) -> PingToken {
        token::for_pings(&self.key).1
    }

    /// The ping URL of a heartbeat on this machine.
    ///
    /// # Errors
    /// The key cannot decrypt the heartbeat's token.
    pub fn ping_url(&self, heartbeat: &Heartbeat) -> Result<String, OpenError> {
        ping::url_with_base(&format!("http://{}", self.http), &self.key, heartbeat)
    }

    pub(crate) fn into_page(self) -> DemoPage {
        DemoPage {
            access: self.engine.into(),
            site: self.site,
            site_address: self.site_address,
            inbox: self.inbox,
            status_page: self.status_page,
            stream_permits: self.places,
            stop: self.stop,
        }
    }
}

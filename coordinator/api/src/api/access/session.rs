//! Access for visitors who sign in to the dashboard or sign out.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::TokenId;
use vigilmon_common::project::Project;
use vigilmon_common::time::Time;
use vigilmon_common::web_session::LinkRejection;
use vigilmon_engine::engine::Handle;
use vigilmon_store::Role;

use crate::web_sessions::{Permissions, WebSessions};

/// Starts a session in exchange for an API token or a sign-in link, and ends it.
#[derive(Clone)]
pub struct SessionAccess {
    engine: Handle,
    sessions: WebSessions,
}

pub enum TokenRejected {
    /// The token is unknown, expired or revoked.
    Unknown,
    IngestOnly,
}

impl SessionAccess {
    pub const fn new(engine: Handle, sessions: WebSessions) -> Self {
        Self { engine, sessions }
    }

    /// Returns the token's ID and the session's secret.
    pub fn sign_in(&self, token: &str) -> Result<(TokenId, String), TokenRejected> {
        let token = self.engine.api_token(token).ok_or(TokenRejected::Unknown)?;
        if token.role == Role::Ingest {
            return Err(TokenRejected::IngestOnly);
        }
        let engine = self.engine.in_project(&token.project);
        let project = engine.ok_or(TokenRejected::Unknown)?.project();
        let permissions = Permissions::of(&token, token.role).in_project(project.id);
        Ok((token.id, self.sessions.begin(permissions, self.now())))
    }

    /// Checks a link without using it.
    pub fn check_link(&self, link: &str) -> Result<(), LinkRejection> {
        self.sessions.look(link, self.now())
    }

    /// The project that a link signs in to.
    pub fn link_project(&self, link: &str) -> Option<Arc<Project>> {
        self.engine.project_by_id(self.sessions.link_project(link)?)
    }

    /// Uses a link, and returns the session's secret.
    pub fn follow_link(&self, link: &str) -> Result<String, LinkRejection> {
        self.sessions.follow(link, self.now())
    }

    pub fn sign_out(&self, secret: &str) {
        self.sessions.end(secret);
    }

    /// Counts a failed sign-in. Fails with the time to wait if the peer is rate-limited.
    pub fn count_failure(&self, peer: IpAddr) -> Result<(), Duration> {
        self.sessions.may_try(peer, self.now())?;
        self.sessions.failed(peer, self.now());
        Ok(())
    }

    fn now(&self) -> Time {
        self.engine.clock().now()
    }
}

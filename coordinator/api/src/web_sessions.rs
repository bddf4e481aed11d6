//! The dashboard's sign-in links and token sessions, shared by the servers.
//!
//! Each session is tied to an API token by its digest. It ends when the token is revoked or
//! expires, and never has more privileges than the token. Account sessions are stored by the
//! engine.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use vigilmon_common::id::ProjectId;
use vigilmon_common::time::Time;
use vigilmon_common::web_session::{self, Attempts, LinkRejection};
use vigilmon_engine::engine::Handle;
use vigilmon_runtime::random;
use vigilmon_store::{ApiTokenRecord, Role, token};

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Permissions {
    token: [u8; 32],
    role: Role,
    /// The project that the session acts in. `None` means the token's.
    project: Option<ProjectId>,
}

impl Permissions {
    /// Grants `role`, capped at the token's role.
    #[must_use]
    pub fn of(token: &ApiTokenRecord, role: Role) -> Self {
        let token_digest = token.digest;
        Self {
            token: token_digest,
            // Roles are ordered from most to least privileged.
            role: role.max(token.role),
            project: None,
        }
    }

    /// Treats the token as one of this project. The caller checks that the token can select it.
    pub(crate) const fn in_project(self, project: ProjectId) -> Self {
        Self {
            project: Some(project),
            ..self
        }
    }
}

#[must_use]
pub fn link_url(public_url: &str, secret: &str) -> String {
    let base = public_url.trim_end_matches('/');
    format!("{base}/sign-in/{secret}")
}

/// The authenticated user of a request.
#[derive(Clone, Debug)]
pub struct SignedIn {
    /// The token that the session is tied to. If an operator created the session's link for another
    /// project, `token.project` is that project.
    pub token: ApiTokenRecord,
    /// The effective role.
    pub role: Role,
}

impl SignedIn {
    /// The name used in the audit log and in transitions: the token's label, or else its ID.
    #[must_use]
    pub fn name(&self) -> String {
        match self.token.label.as_str() {
            "" => self.token.id.to_string(),
            label => label.to_owned(),
        }
    }
}

/// A shared handle to the sign-in links, sessions and attempt limits. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct WebSessions(Arc<Mutex<Inner>>);

#[derive(Debug)]
struct Inner {
    web_sessions: web_session::WebSessions<Permissions>,
    attempts: Attempts,
}

impl Default for Inner {
    fn default() -> Self {
        let project_of = |it: &Permissions| it.project.unwrap_or(ProjectId::DEFAULT);
        Self {
            web_sessions: web_session::WebSessions::by_project(project_of),
            attempts: Attempts::default(),
        }
    }
}

impl WebSessions {
    /// Creates a sign-in link and returns its secret.
    #[must_use]
    pub fn link(&self, permissions: Permissions, now: Time) -> String {
        let secret = random::token("");
        self.0
            .lock()
            .web_sessions
            .link(token::digest(&secret), permissions, now);
        secret
    }

    /// Validates a link without consuming it.
    pub fn look(&self, secret: &str, now: Time) -> Result<(), LinkRejection> {
        self.0.lock().web_sessions.look(&token::digest(secret), now)
    }

    /// The project that a link signs in to.
    pub(crate) fn link_project(&self, secret: &str) -> Option<ProjectId> {
        let digest = token::digest(secret);
        self.0.lock().web_sessions.link_project(&digest)
    }

    /// Consumes a link, starts a session and returns the session's secret.
    pub fn follow(&self, secret: &str, now: Time) -> Result<String, LinkRejection> {
        let permissions = self
            .0
            .lock()
            .web_sessions
            .follow(&token::digest(secret), now)?;
        Ok(self.begin(permissions, now))
    }

    /// Starts a session and returns its secret.
    #[must_use]
    pub fn begin(&self, permissions: Permissions, now: Time) -> String {
        let secret = random::token("");
        self.0
            .lock()
            .web_sessions
            .begin(token::digest(&secret), permissions, now);
        secret
    }

    /// The session's user, if the session and its token are still valid.
    #[must_use]
    pub fn user(&self, secret: &str, engine: &Handle, now: Time) -> Option<SignedIn> {
        let digest = token::digest(secret);
        let permissions = self.0.lock().web_sessions.request(&digest, now)?;
        let token = engine
            .api_token_of(&permissions.token)
            .and_then(|mut token| {
                if let Some(project) = permissions.project {
                    token.project = engine.project_by_id(project)?.name.to_string();
                }
                Some(token)
            });
        let Some(token) = token else {
            self.0.lock().web_sessions.end(&digest);
            return None;
        };
        let role = permissions.role.max(token.role);
        Some(SignedIn { token, role })
    }

    pub fn end(&self, secret: &str) {
        self.0.lock().web_sessions.end(&token::digest(secret));
    }

    /// Checks a peer's sign-in rate limit.
    ///
    /// # Errors
    /// The time until the next attempt is allowed.
    pub fn may_try(&self, peer: IpAddr, now: Time) -> Result<(), Duration> {
        self.0.lock().attempts.may_try(peer, now)
    }

    pub fn failed(&self, peer: IpAddr, now: Time) {
        self.0.lock().attempts.failed(peer, now);
    }
}

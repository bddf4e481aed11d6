//! Who is signed in to the dashboard: sign-in links and sessions, shared by the servers.
//!
//! A session rests on a token of the API, by its digest: it ends when the token is revoked or
//! expires, and may never do more than the token. The sessions of accounts are stored by the engine.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use vigilmon_common::id::ProjectId;
use vigilmon_common::time::Time;
use vigilmon_common::web_session::{self, Attempts, LinkRefused};
use vigilmon_runtime::random;

use crate::engine::Handle;
use crate::store::{ApiTokenRecord, Role};
use crate::token;

/// What a session may do.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Permissions {
    token: [u8; 32],
    role: Role,
    /// The project that the session acts in. `None` means the token's.
    project: Option<ProjectId>,
}

impl Permissions {
    /// As much as a token may do, or less.
    #[must_use]
    pub fn of(token: &ApiTokenRecord, role: Role) -> Self {
        let token_digest = token.digest;
        Self {
            token: token_digest,
            // Roles are sorted from the one that may do most.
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

/// The address that a link's secret makes.
#[must_use]
pub fn link_url(public_url: &str, secret: &str) -> String {
    let base = public_url.trim_end_matches('/');
    format!("{base}/sign-in/{secret}")
}

/// Somebody who signed in, at one request.
#[derive(Clone, Debug)]
pub struct SignedIn {
    /// The token that the session is tied to. If an operator created the session's link for another
    /// project, `token.project` is that project.
    pub token: ApiTokenRecord,
    /// What they may do.
    pub role: Role,
}

impl SignedIn {
    /// As the audit log and transitions name them: by their token.
    #[must_use]
    pub fn name(&self) -> String {
        match self.token.label.as_str() {
            "" => self.token.id.to_string(),
            label => label.to_owned(),
        }
    }

    /// Whether they may change anything.
    #[must_use]
    pub fn may_act(&self) -> bool {
        matches!(self.role, Role::Admin | Role::Editor)
    }
}

/// See the module; cheap to clone.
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
    /// Makes a link; its secret.
    #[must_use]
    pub fn link(&self, permissions: Permissions, now: Time) -> String {
        let secret = random::token("");
        self.lock()
            .web_sessions
            .link(token::digest(&secret), permissions, now);
        secret
    }

    /// Whether a link would let somebody in; it stays unused.
    ///
    /// # Errors
    /// It would not.
    pub fn look(&self, secret: &str, now: Time) -> Result<(), LinkRefused> {
        self.lock().web_sessions.look(&token::digest(secret), now)
    }

    /// The project that a link signs in to.
    pub(crate) fn link_project(&self, secret: &str) -> Option<ProjectId> {
        let digest = token::digest(secret);
        self.lock().web_sessions.link_project(&digest)
    }

    /// Follows a link; the secret of the session that begins.
    ///
    /// # Errors
    /// It lets nobody in.
    pub fn follow(&self, secret: &str, now: Time) -> Result<String, LinkRefused> {
        let permissions = self
            .lock()
            .web_sessions
            .follow(&token::digest(secret), now)?;
        Ok(self.begin(permissions, now))
    }

    /// A session begins; its secret.
    #[must_use]
    pub fn begin(&self, permissions: Permissions, now: Time) -> String {
        let secret = random::token("");
        self.lock()
            .web_sessions
            .begin(token::digest(&secret), permissions, now);
        secret
    }

    /// Who asks, if the session and its token are still good.
    #[must_use]
    pub fn user(&self, secret: &str, engine: &Handle, now: Time) -> Option<SignedIn> {
        let digest = token::digest(secret);
        let permissions = self.lock().web_sessions.request(&digest, now)?;
        let token = engine
            .api_token_of(&permissions.token)
            .and_then(|mut token| {
                if let Some(project) = permissions.project {
                    token.project = engine.project_by_id(project)?.name.to_string();
                }
                Some(token)
            });
        let Some(token) = token else {
            self.lock().web_sessions.end(&digest);
            return None;
        };
        let role = permissions.role.max(token.role);
        Some(SignedIn { token, role })
    }

    /// A session ends.
    pub fn end(&self, secret: &str) {
        self.lock().web_sessions.end(&token::digest(secret));
    }

    /// Whether a peer may try to sign in.
    ///
    /// # Errors
    /// It may not before this time has passed.
    pub fn may_try(&self, peer: IpAddr, now: Time) -> Result<(), Duration> {
        self.lock().attempts.may_try(peer, now)
    }

    /// A peer tried and failed.
    pub fn failed(&self, peer: IpAddr, now: Time) {
        self.lock().attempts.failed(peer, now);
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

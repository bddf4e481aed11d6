//! The identity of a caller, and its role in a project.

use vigilmon_common::account::Email;
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_common::web_session::Digest;
use vigilmon_engine::engine::Handle;
use vigilmon_store::Role;

use crate::api::{ApiError, Result};
use crate::web_sessions::SignedIn;

pub(super) enum Caller {
    /// An API token, or a dashboard session that is tied to one.
    Token(SignedIn),
    /// A dashboard session of an account.
    Account { email: Email, session: Digest },
}

/// A caller's access to one project.
#[derive(Clone, Copy)]
pub(super) struct Grant {
    pub(super) role: Role,
    pub(super) is_operator: bool,
}

impl Caller {
    /// The caller's current access to the engine's project.
    pub(super) fn grant(&self, engine: &Handle) -> Option<Grant> {
        let (role, is_operator) = match self {
            Self::Token(SignedIn { token, role }) => (
                (token.project == engine.project().name.as_str()).then_some(*role),
                token.project == DEFAULT_PROJECT && *role == Role::Admin,
            ),
            Self::Account { email, .. } => (
                engine.member_role(email).map(Role::from),
                engine.is_operator(email),
            ),
        };
        let role = if is_operator { Role::Admin } else { role? };
        Some(Grant { role, is_operator })
    }

    /// Fails once the token or the session has ended.
    pub(super) fn check_valid(&self, engine: &Handle) -> Result<()> {
        let (is_valid, error) = match self {
            Self::Token(user) => (
                engine.api_token_of(&user.token.digest).is_some(),
                "this token is expired or revoked",
            ),
            Self::Account { session, .. } => (
                engine.account_session_of(session).is_some(),
                "this session has ended",
            ),
        };
        is_valid.ok_or(ApiError::Unauthenticated(error))
    }
}

impl Grant {
    /// Whether this allows everything that `other` allows.
    pub(super) fn includes(self, other: Self) -> bool {
        // Roles are ordered from the most privileged one.
        self.role <= other.role && (self.is_operator || !other.is_operator)
    }
}

//! User accounts, their roles in projects, their sessions and their one-time links.
//!
//! [`Accounts`] holds the records. Its commands do not modify it: each returns an [`Update`], which the
//! caller stores and then applies. Secrets never enter this module, only their digests and hashes.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::time::Time;

use crate::web_session::{Digest, IDLE_FOR, SESSION_FOR};

mod credentials;
mod directory;
mod email;
mod error;
mod links;
mod members;
mod offboarding;
mod sessions;
#[cfg(test)]
mod tests;
mod update;

pub use directory::Accounts;
pub use email::{Email, InvalidEmail};
pub use error::AccountError;
pub use links::{Invitee, LinkTarget};
pub use update::{AccountChange, AuditEvent, Update};

pub const INVITATION_LIFETIME: Duration = Duration::from_hours(7 * 24);
/// How long a sign-up link or a password reset link is valid.
pub const LINK_LIFETIME: Duration = Duration::from_hours(1);
pub const ACCOUNTS_MAX: usize = 100_000;
/// The maximum number of members and invitations in a project, whatever its plan.
pub const MEMBERS_MAX: usize = 10_000;
/// The maximum number of sessions per account. A new one replaces the least recently used.
pub const SESSIONS_MAX: usize = 50;
/// The maximum number of pending sign-up and password reset links.
pub const LINKS_MAX: usize = 10_000;

/// The URL of a one-time link of any kind.
#[must_use]
pub fn link_url(public_url: &str, secret: &str) -> String {
    let base = public_url.trim_end_matches('/');
    format!("{base}/account/join/{secret}")
}

/// A user's account. It is identified by its email address.
#[derive(Clone, Eq, PartialEq)]
pub struct Account {
    pub email: Email,
    /// In the PHC string format. `None` for single sign-on only, and after `user reset`.
    pub password_hash: Option<String>,
    pub totp: Option<Totp>,
    pub identity: Option<Identity>,
    /// False if the account was created from a link that a project admin could see, so that it may
    /// belong to that admin and not to the owner of the address.
    pub email_verified: bool,
    pub created_at: Time,
    /// Increases whenever a credential changes.
    pub version: u64,
}

impl Account {
    /// Identifies the current credentials, so that a command can detect a change that happened while
    /// a password was being verified.
    #[must_use]
    pub fn credentials(&self) -> Credentials {
        Credentials {
            email: self.email.clone(),
            created_at: self.created_at,
            version: self.version,
        }
    }
}

impl fmt::Debug for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Account")
            .field("email", &self.email)
            .field("version", &self.version)
            .finish_non_exhaustive()
    }
}

/// One version of an account's credentials. See [`Account::credentials`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Credentials {
    email: Email,
    /// Distinguishes an account from a removed one with the same address.
    created_at: Time,
    version: u64,
}

impl Credentials {
    #[must_use]
    pub const fn email(&self) -> &Email {
        &self.email
    }
}

/// An account's second factor.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Totp {
    /// The shared secret, encrypted with the coordinator's key.
    pub sealed_secret: Vec<u8>,
    /// The time step of the last accepted code. Only codes of later steps are accepted.
    pub last_step: u64,
}

/// A user of an OpenID Connect provider.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Identity {
    pub issuer: String,
    /// The `sub` claim.
    pub subject: String,
}

impl Identity {
    const ISSUER_MAX: usize = 2048;
    /// The limit of OpenID Connect Core, section 2.
    const SUBJECT_MAX: usize = 255;

    fn is_valid(&self) -> bool {
        (1..=Self::ISSUER_MAX).contains(&self.issuer.len())
            && (1..=Self::SUBJECT_MAX).contains(&self.subject.len())
    }
}

vigilmon_model::keyword_enum! {
    /// A member's role in a project, ordered from the most to the least privileged.
    #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
    pub enum MemberRole {
        Admin = "admin";
        Editor = "editor";
        Viewer = "viewer";
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("the role must be admin, editor or viewer")]
pub struct InvalidRole;

impl FromStr for MemberRole {
    type Err = InvalidRole;

    fn from_str(text: &str) -> Result<Self, InvalidRole> {
        Self::from_name(&text.trim().to_ascii_lowercase()).ok_or(InvalidRole)
    }
}

/// An address's role in a project, or its invitation to that role.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Member {
    pub project: ProjectId,
    pub email: Email,
    pub role: MemberRole,
    /// `None` once the member has joined. Until then, the role grants nothing.
    pub invitation: Option<Invitation>,
    pub created_at: Time,
}

impl Member {
    /// Whether the member has joined.
    #[must_use]
    pub const fn is_active(&self) -> bool {
        self.invitation.is_none()
    }

    /// Whether this is an invitation that can no longer be accepted.
    #[must_use]
    pub fn is_expired(&self, now: Time) -> bool {
        self.invitation.is_some_and(|it| it.expires_at <= now)
    }
}

/// The link with which an invited member joins.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Invitation {
    pub digest: Digest,
    pub expires_at: Time,
    /// Whether the link went only to the address itself or to an operator.
    pub verifies_email: bool,
}

/// A signed-in browser.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Session {
    /// The digest of the cookie's value.
    pub digest: Digest,
    pub email: Email,
    pub created_at: Time,
    /// The time of a recent request. See [`Session::needs_refresh`].
    pub used_at: Time,
}

impl Session {
    const REFRESH_INTERVAL: Duration = Duration::from_hours(1);

    #[must_use]
    pub fn is_expired(&self, now: Time) -> bool {
        now.since(self.used_at) >= IDLE_FOR || now.since(self.created_at) >= SESSION_FOR
    }

    /// Whether a request should update `used_at`. This limits the store writes to one per hour.
    #[must_use]
    pub fn needs_refresh(&self, now: Time) -> bool {
        now.since(self.used_at) >= Self::REFRESH_INTERVAL
    }
}

/// A one-time link other than an invitation. An address has at most one for each purpose.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Link {
    pub digest: Digest,
    pub email: Email,
    pub purpose: LinkPurpose,
    pub expires_at: Time,
}

vigilmon_model::keyword_enum! {
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub enum LinkPurpose {
        SignUp = "sign_up";
        /// Anyone can request this link, so it must not replace an operator's.
        ForgottenPassword = "forgotten_password";
        OperatorReset = "operator_reset";
    }
}

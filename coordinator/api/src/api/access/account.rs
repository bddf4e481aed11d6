//! Access for visitors who sign in to an account, create one, or manage their own.
//!
//! This module verifies passwords and codes, and applies the rate limits. The engine stores the
//! accounts, and rejects a command if the credentials changed while they were being verified.

use std::sync::Arc;

use parking_lot::Mutex;
use vigilmon_common::account::{Account, Email, MemberRole};
use vigilmon_common::project::{Project, ProjectName};
use vigilmon_common::sign_in::mail_limit::MailLimit;
use vigilmon_common::sign_in::throttle::Throttle;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::metrics::HttpMetrics;
use vigilmon_store::secret::SecretKey;

use crate::account_mail::AccountMailer;
use crate::api::Api;
use crate::api::hasher::Hasher;

mod links;
mod rejection;
mod settings;
mod setup;
mod sign_in;
mod totp;

pub use links::LinkRequest;
pub use rejection::{Rejection, Rejections};
pub use setup::FirstRun;
pub use sign_in::{CHALLENGE_LIFETIME, NextStep};

type Result<T, E = Rejections> = std::result::Result<T, E>;

/// The operations of the sign-in and account pages. Clones share the rate limits.
#[derive(Clone)]
pub struct AccountAccess {
    engine: Handle,
    key: SecretKey,
    mailer: Option<AccountMailer>,
    sign_up: bool,
    /// Names that sign-up rejects, because single sign-on would add users to the new project.
    reserved_names: Arc<[ProjectName]>,
    hasher: Hasher,
    limits: Arc<Mutex<Limits>>,
}

#[derive(Default)]
struct Limits {
    attempts: Throttle,
    sign_ups: MailLimit,
    /// Separate, so that a user who mistypes the password at sign-up can reset it.
    resets: MailLimit,
}

/// A valid account session. Its account need not belong to any project.
pub struct SignedIn {
    pub account: Arc<Account>,
    secret: String,
}

impl AccountAccess {
    pub(in crate::api) fn new(
        api: &Api,
        mailer: Option<AccountMailer>,
        hasher: Hasher,
        reserved_names: Arc<[ProjectName]>,
    ) -> Self {
        Self {
            engine: api.engine.clone(),
            key: api.key.clone(),
            mailer,
            sign_up: api.server_info.sign_up,
            reserved_names,
            hasher,
            limits: Arc::default(),
        }
    }

    pub fn has_accounts(&self) -> bool {
        self.engine.has_accounts()
    }

    pub fn session(&self, secret: &str) -> Option<SignedIn> {
        Some(SignedIn {
            account: self.engine.account_session(secret)?,
            secret: secret.to_owned(),
        })
    }

    /// Ends an account session. Other secrets are ignored.
    pub async fn sign_out(&self, secret: &str) -> Result<()> {
        Ok(self.engine.end_session(secret).await?)
    }

    pub fn memberships(&self, user: &SignedIn) -> Vec<(Arc<Project>, MemberRole)> {
        self.engine.memberships(&user.account.email)
    }

    /// Forgets the failed attempts of a user who has completed a sign-in.
    fn reset_attempts(&self, email: &Email) {
        self.limits.lock().attempts.reset(email.as_str());
    }

    fn metrics(&self) -> &HttpMetrics {
        &self.engine.metrics().http
    }

    fn now(&self) -> Time {
        self.engine.clock().now()
    }
}

//! Self-service account operations. These methods do not depend on the handle's project.
//!
//! Callers verify passwords and codes, and pass only hashes. Each command is one commit, and checks
//! its preconditions again in the fleet owner.

use std::sync::Arc;

use vigilmon_common::account::{
    Account, AccountError, Accounts, Credentials, Email, Identity, Invitee, LinkTarget, MemberRole,
    Totp, Update,
};
use vigilmon_common::id::ProjectId;
use vigilmon_common::project::{Overrides, Plan, Project, ProjectName};
use vigilmon_common::time::Time;
use vigilmon_common::web_session::Digest;
use vigilmon_runtime::random;
use vigilmon_store::token;

use super::Handle;
use crate::engine::command::{Actor, CommandError};
use crate::engine::fleet;

type Result<T> = std::result::Result<T, AccountError>;

/// A secret for a session or a link, and its digest.
pub(super) fn new_secret() -> (String, Digest) {
    let secret = random::token("");
    let digest = token::digest(&secret);
    (secret, digest)
}

impl Handle {
    #[must_use]
    pub fn has_accounts(&self) -> bool {
        self.context.accounts.read().all().next().is_some()
    }

    #[must_use]
    pub fn account(&self, email: &Email) -> Option<Arc<Account>> {
        self.context.accounts.read().account(email).cloned()
    }

    #[must_use]
    pub fn account_by_identity(&self, identity: &Identity) -> Option<Arc<Account>> {
        let accounts = self.context.accounts.read();
        accounts.account_by_identity(identity).cloned()
    }

    /// The account of a valid session. This counts as a use of the session.
    #[must_use]
    pub fn account_session(&self, secret: &str) -> Option<Arc<Account>> {
        self.account_session_of(&token::digest(secret))
    }

    /// Like [`Self::account_session`], for the digest of the secret.
    pub fn account_session_of(&self, digest: &Digest) -> Option<Arc<Account>> {
        let now = self.context.clock.now();
        let accounts = self.context.accounts.read();
        let session = accounts.session(digest, now)?;
        if session.needs_refresh(now) {
            self.refresh_session(*digest);
        }
        accounts.account(&session.email).cloned()
    }

    /// What a valid one-time link allows. The link is not consumed.
    #[must_use]
    pub fn account_link(&self, secret: &str) -> Option<LinkTarget> {
        let (digest, now) = (token::digest(secret), self.context.clock.now());
        self.context.accounts.read().link_target(&digest, now)
    }

    /// The projects that an address has joined, sorted by name.
    #[must_use]
    pub fn memberships(&self, email: &Email) -> Vec<(Arc<Project>, MemberRole)> {
        let accounts = self.context.accounts.read();
        let active = accounts.memberships(email).filter(|it| it.is_active());
        let roles: Vec<_> = active.map(|it| (it.project, it.role)).collect();
        drop(accounts);
        let resolve = |(id, role)| Some((self.project_by_id(id)?, role));
        let mut projects: Vec<_> = roles.into_iter().filter_map(resolve).collect();
        projects.sort_by(|(a, _), (b, _)| a.name.cmp(&b.name));
        projects
    }

    /// Creates the first account as an operator, and returns the secret of its session.
    ///
    /// # Errors
    /// An account exists.
    pub async fn set_up_account(&self, email: Email, password_hash: String) -> Result<String> {
        let (secret, session) = new_secret();
        self.as_user(move |accounts, now| accounts.set_up(email, password_hash, session, now))
            .await?;
        Ok(secret)
    }

    /// Starts a session, and returns its secret. The caller decides whether a TOTP code is required.
    ///
    /// # Errors
    /// The credentials are stale, or the code has been used before.
    pub async fn start_session(
        &self,
        credentials: Credentials,
        totp_step: Option<u64>,
    ) -> Result<String> {
        let (secret, session) = new_secret();
        self.as_user(move |accounts, now| {
            accounts.start_session(&credentials, totp_step, session, now)
        })
        .await?;
        Ok(secret)
    }

    /// Ends an account's session. Any other secret is ignored.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn end_session(&self, secret: &str) -> Result<()> {
        let (session, now) = (token::digest(secret), self.context.clock.now());
        if self
            .context
            .accounts
            .read()
            .session(&session, now)
            .is_none()
        {
            return Ok(());
        }
        self.as_user(move |accounts, _| Ok(accounts.end_session(&session)))
            .await
    }

    /// Accepts an invitation. Returns its project and, for a new account, the secret of its session.
    ///
    /// # Errors
    /// The link is not a valid invitation, or the joiner does not match the invited address.
    pub async fn accept_invitation(
        &self,
        secret: &str,
        invitee: Invitee,
    ) -> Result<(ProjectId, Option<String>)> {
        let Some(LinkTarget::Invitation { project, .. }) = self.account_link(secret) else {
            return Err(AccountError::InvalidLink);
        };
        let link = token::digest(secret);
        let (secret, session) = new_secret();
        let is_new = !matches!(invitee, Invitee::Account(_));
        self.as_user(move |accounts, now| accounts.accept_invitation(&link, invitee, session, now))
            .await?;
        Ok((project, is_new.then_some(secret)))
    }

    /// Creates a sign-up link, and returns its secret. `None` if the address has an account.
    ///
    /// # Errors
    /// Too many links are pending.
    pub async fn create_sign_up_link(&self, email: Email) -> Result<Option<String>> {
        let (secret, link) = new_secret();
        let created = self.as_user(move |accounts, now| accounts.request_sign_up(email, link, now));
        match created.await {
            Err(AccountError::AccountExists) => Ok(None),
            created => created.map(|()| Some(secret)),
        }
    }

    /// Creates an account with a free, untrusted project. Returns the project and the secret of the
    /// account's session.
    ///
    /// # Errors
    /// The link is not a valid sign-up link, or the project name is taken.
    pub async fn sign_up(
        &self,
        secret: &str,
        password_hash: String,
        project: ProjectName,
    ) -> Result<(ProjectId, String)> {
        let link = token::digest(secret);
        let (secret, session) = new_secret();
        let now = self.context.clock.now();
        let (at, bytes) = random::for_id(now);
        let id = ProjectId::new(at, bytes);
        let project = Project {
            id,
            name: project,
            plan: Plan::Free,
            overrides: Overrides::default(),
            trusted: false,
            suspension: None,
            created_at: now,
        };
        let command = move |accounts: &Accounts, now| {
            accounts.sign_up(&link, password_hash, id, session, now)
        };
        let default = self.in_project_of(ProjectId::DEFAULT);
        let created = default.fleet(move |fleet| Box::pin(fleet.sign_up(project, command)));
        created.await.map_err(account_error)??;
        Ok((id, secret))
    }

    /// Creates a password reset link, and returns its secret. `None` if the address has no account.
    ///
    /// # Errors
    /// Too many links are pending.
    pub async fn create_reset_link(&self, email: Email) -> Result<Option<String>> {
        let (secret, link) = new_secret();
        let created = self.as_user(move |accounts, now| accounts.request_reset(email, link, now));
        match created.await {
            Err(AccountError::UnknownAccount) => Ok(None),
            created => created.map(|()| Some(secret)),
        }
    }

    /// Sets a new password and ends all sessions. Returns the account as this command left it.
    ///
    /// # Errors
    /// The link is not a valid password reset link.
    pub async fn reset_password(
        &self,
        secret: &str,
        password_hash: String,
    ) -> Result<Arc<Account>> {
        let link = token::digest(secret);
        let default = self.in_project_of(ProjectId::DEFAULT);
        let reset = default.update_accounts(None, move |accounts, now| {
            let update = accounts.reset_password(&link, password_hash, now)?;
            let account = update.account().cloned().ok_or(AccountError::InvalidLink)?;
            Ok((update, Arc::new(account)))
        });
        reset.await.map_err(account_error)?
    }

    /// Whether the secret belongs to a valid link from `user reset`.
    #[must_use]
    pub fn is_operator_reset(&self, secret: &str) -> bool {
        let (digest, now) = (token::digest(secret), self.context.clock.now());
        let accounts = self.context.accounts.read();
        accounts.operator_reset(&digest, now).is_some()
    }

    /// Links an identity with a link from `user reset`, and returns the secret of a new session.
    ///
    /// # Errors
    /// The link is not valid, or the identity belongs to another account.
    pub async fn reset_identity(&self, secret: &str, identity: Identity) -> Result<String> {
        let link = token::digest(secret);
        let (secret, session) = new_secret();
        self.as_user(move |accounts, now| accounts.reset_identity(&link, identity, session, now))
            .await?;
        Ok(secret)
    }

    /// Sets the password, and ends all sessions except the one with the secret `keep_session`.
    ///
    /// # Errors
    /// The credentials are stale.
    pub async fn change_password(
        &self,
        credentials: Credentials,
        password_hash: String,
        keep_session: &str,
    ) -> Result<()> {
        let keep = token::digest(keep_session);
        self.as_user(move |accounts, _| {
            accounts.change_password(&credentials, password_hash, &keep)
        })
        .await
    }

    /// # Errors
    /// The credentials are stale.
    pub async fn enable_totp(&self, credentials: Credentials, totp: Totp) -> Result<()> {
        self.as_user(move |accounts, _| accounts.enable_totp(&credentials, totp))
            .await
    }

    /// # Errors
    /// The credentials are stale, or the code has been used before.
    pub async fn disable_totp(
        &self,
        credentials: Credentials,
        totp_step: Option<u64>,
    ) -> Result<()> {
        self.as_user(move |accounts, _| accounts.disable_totp(&credentials, totp_step))
            .await
    }

    /// Links an identity to an account, in place of its previous one.
    ///
    /// # Errors
    /// The credentials are stale, or the identity belongs to another account.
    pub async fn link_identity(&self, credentials: Credentials, identity: Identity) -> Result<()> {
        self.as_user(move |accounts, _| accounts.link_identity(&credentials, identity))
            .await
    }

    /// Creates an account with roles in those of the projects that exist, and returns the secret of
    /// its session.
    ///
    /// # Errors
    /// The address or the identity belongs to an account, or a project has no room for a member.
    pub async fn create_account_from_identity(
        &self,
        email: Email,
        identity: Identity,
        mut roles: Vec<(ProjectId, MemberRole)>,
    ) -> Result<String> {
        let (secret, session) = new_secret();
        let projects = self.context.projects.clone();
        self.as_user(move |accounts, now| {
            roles.retain(|(id, _)| projects.find(*id).is_some());
            for (id, _) in &roles {
                fleet::check_member_quota(accounts, &projects.get(*id).settings(), &email, now)
                    .map_err(|exceeded| AccountError::Limit(exceeded.message))?;
            }
            accounts.create_from_identity(email, identity, &roles, session, now)
        })
        .await?;
        Ok(secret)
    }

    /// Runs an account command on the fleet owner. The outer error is the engine's.
    pub(super) async fn update_accounts<T: Send + 'static>(
        &self,
        by: Option<Actor>,
        command: impl FnOnce(&Accounts, Time) -> Result<(Update, T)> + Send + 'static,
    ) -> std::result::Result<Result<T>, CommandError> {
        self.fleet(move |fleet| Box::pin(fleet.update_accounts(by, command)))
            .await
    }

    /// Runs a command whose actor is the affected user.
    async fn as_user(
        &self,
        command: impl FnOnce(&Accounts, Time) -> Result<Update> + Send + 'static,
    ) -> Result<()> {
        let default = self.in_project_of(ProjectId::DEFAULT);
        let updated =
            default.update_accounts(None, |accounts, now| Ok((command(accounts, now)?, ())));
        updated.await.map_err(account_error)?
    }

    /// Does not wait for the commit. If the mailbox is full, the next request tries again.
    fn refresh_session(&self, session: Digest) {
        let refresh =
            move |accounts: &Accounts, now| Ok((accounts.refresh_session(&session, now), ()));
        let (command, _) = fleet::command(self.context.projects.default_project(), move |fleet| {
            Box::pin(fleet.update_accounts(None, refresh))
        });
        let _ = self.fleet.try_send(command);
    }
}

pub(super) fn account_error(error: CommandError) -> AccountError {
    match error {
        CommandError::Exists { .. } => AccountError::ProjectExists,
        CommandError::Unavailable(_) => AccountError::Unavailable(error.to_string()),
        error => AccountError::Limit(error.to_string()),
    }
}

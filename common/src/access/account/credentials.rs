//! Creating accounts, and changing their passwords, second factors and identities.

use vigilmon_model::id::ProjectId;
use vigilmon_model::time::Time;

use super::{
    ACCOUNTS_MAX, Account, AccountError, Accounts, Credentials, Email, Identity, Member,
    MemberRole, Totp, Update,
};
use crate::web_session::Digest;

impl Account {
    /// A verified account without credentials.
    pub(super) const fn new(email: Email, now: Time) -> Self {
        Self {
            email,
            password_hash: None,
            totp: None,
            identity: None,
            email_verified: true,
            created_at: now,
            version: 0,
        }
    }

    /// Whether only the identity provider or an operator's reset link can grant access. The identity of
    /// an unverified account may not belong to the owner of the address.
    #[must_use]
    pub const fn is_sso_only(&self) -> bool {
        self.email_verified && self.password_hash.is_none()
    }

    /// A copy to modify, for which earlier [`Credentials`] are stale.
    pub(super) fn next_version(&self) -> Self {
        Self {
            version: self.version + 1,
            ..self.clone()
        }
    }

    pub(super) fn use_totp_step(&mut self, step: u64) -> Result<(), AccountError> {
        let totp = self.totp.as_mut().ok_or(AccountError::StaleCredentials)?;
        if step <= totp.last_step {
            return Err(AccountError::CodeUsed);
        }
        totp.last_step = step;
        Ok(())
    }
}

impl Accounts {
    /// Creates the first account as an admin of `default`, and signs it in.
    ///
    /// # Errors
    /// An account exists.
    pub fn set_up(
        &self,
        email: Email,
        password_hash: String,
        session: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        if !self.accounts.is_empty() {
            return Err(AccountError::SetupDone);
        }
        let account = Account {
            password_hash: Some(password_hash),
            ..Account::new(email, now)
        };
        let roles = [(ProjectId::DEFAULT, MemberRole::Admin)];
        self.create(account, "setup", &roles, session)
    }

    /// Creates an account for an address that the identity provider has verified, and signs it in.
    /// If a project is listed several times, its first role applies. A pending invitation to a listed
    /// project overrides that role.
    ///
    /// # Errors
    /// The address or the identity belongs to an account.
    pub fn create_from_identity(
        &self,
        email: Email,
        identity: Identity,
        roles: &[(ProjectId, MemberRole)],
        session: Digest,
        now: Time,
    ) -> Result<Update, AccountError> {
        let invited = |project| self.member(project, &email, now).map(|it| it.role);
        let roles: Vec<_> = roles
            .iter()
            .map(|&(project, role)| (project, invited(project).unwrap_or(role)))
            .collect();
        let account = Account {
            identity: Some(identity),
            ..Account::new(email, now)
        };
        self.create(account, "single sign-on", &roles, session)
    }

    /// Sets the password, and ends all sessions except `keep`.
    ///
    /// # Errors
    /// The credentials are stale.
    pub fn change_password(
        &self,
        credentials: &Credentials,
        password_hash: String,
        keep: &Digest,
    ) -> Result<Update, AccountError> {
        let mut account = self.current(credentials)?.next_version();
        account.password_hash = Some(password_hash);
        let mut update = Update::default();
        self.revoke_access(&mut update, &account.email, Some(keep));
        update.put_account(account, "user.password_change", "");
        Ok(update)
    }

    /// # Errors
    /// The credentials are stale.
    pub fn enable_totp(
        &self,
        credentials: &Credentials,
        totp: Totp,
    ) -> Result<Update, AccountError> {
        let mut account = self.current(credentials)?.next_version();
        account.totp = Some(totp);
        let mut update = Update::default();
        update.put_account(account, "user.totp_enable", "");
        Ok(update)
    }

    /// # Errors
    /// The credentials are stale, or the code has been used before.
    pub fn disable_totp(
        &self,
        credentials: &Credentials,
        totp_step: Option<u64>,
    ) -> Result<Update, AccountError> {
        let mut account = self.current(credentials)?.next_version();
        if let Some(step) = totp_step {
            account.use_totp_step(step)?;
        }
        account.totp = None;
        let mut update = Update::default();
        update.put_account(account, "user.totp_disable", "");
        Ok(update)
    }

    /// Links an identity to an account, in place of its previous one.
    ///
    /// # Errors
    /// The credentials are stale, or the identity belongs to another account.
    pub fn link_identity(
        &self,
        credentials: &Credentials,
        identity: Identity,
    ) -> Result<Update, AccountError> {
        let mut account = self.current(credentials)?.next_version();
        let mut update = Update::default();
        if account.identity.as_ref() != Some(&identity) {
            self.check_unused(&identity)?;
            account.identity = Some(identity);
            update.put_account(account, "user.sso_link", "");
        }
        Ok(update)
    }

    /// A copy of the account, if its credentials have not changed.
    pub(super) fn current(&self, credentials: &Credentials) -> Result<Account, AccountError> {
        let account = self.account(credentials.email());
        let account = account.filter(|it| it.credentials() == *credentials);
        Ok(Account::clone(
            account.ok_or(AccountError::StaleCredentials)?,
        ))
    }

    /// Stores a new account with its roles and its first session. `origin` is for the audit log.
    pub(super) fn create(
        &self,
        account: Account,
        origin: &str,
        roles: &[(ProjectId, MemberRole)],
        session: Digest,
    ) -> Result<Update, AccountError> {
        if self.accounts.contains_key(&account.email) {
            return Err(AccountError::AccountExists);
        }
        if let Some(identity) = &account.identity {
            self.check_unused(identity)?;
        }
        if self.accounts.len() >= ACCOUNTS_MAX {
            return Err(AccountError::Limit(format!(
                "this installation has reached its limit of {ACCOUNTS_MAX} accounts; contact its \
                 operator"
            )));
        }
        let (email, now) = (account.email.clone(), account.created_at);
        let mut update = Update::default();
        self.revoke_access(&mut update, &email, None);
        update.put_account(account, "user.create", origin);
        for (index, &(project, role)) in roles.iter().enumerate() {
            if roles[..index].iter().all(|(other, _)| *other != project) {
                self.check_capacity(project, &email)?;
                let member = Member {
                    project,
                    email: email.clone(),
                    role,
                    invitation: None,
                    created_at: now,
                };
                update.put_member(member, "member.join");
            }
        }
        self.add_session(&mut update, &email, session, now);
        Ok(update)
    }

    pub(super) fn check_unused(&self, identity: &Identity) -> Result<(), AccountError> {
        if !identity.is_valid() {
            return Err(AccountError::InvalidIdentity);
        }
        match self.account_by_identity(identity) {
            Some(_) => Err(AccountError::IdentityInUse),
            None => Ok(()),
        }
    }
}

//! Creating accounts and setting passwords: setup, and the one-time links for invitations, sign-up and
//! password reset. A rejected form does not consume its link.

use std::sync::Arc;

use vigilmon_common::account::{Account, AccountError, Email, Invitee, LinkTarget};
use vigilmon_common::heartbeat::slug;
use vigilmon_common::id::ProjectId;
use vigilmon_common::project::{Project, ProjectName};
use vigilmon_common::sign_in::password::Password;

use super::{AccountAccess, NextStep, Rejection, Rejections, Result, SignedIn};
use crate::api::Operator;

/// A link that anonymous visitors can request by email.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LinkRequest {
    SignUp,
    PasswordReset,
}

impl AccountAccess {
    /// Creates the first account, and returns the secret of its session.
    pub async fn set_up(&self, _: &Operator, email: &str, password: &str) -> Result<String> {
        let mut problems = Rejections::default();
        let email = problems.check(Email::parse(email));
        let password = problems.check(Password::parse(password));
        let (email, password) = email.zip(password).ok_or(problems)?;
        let hash = self.hash(password).await?;
        let session = self.engine.set_up_account(email.clone(), hash).await?;
        self.reset_attempts(&email);
        Ok(session)
    }

    pub const fn offers(&self, request: LinkRequest) -> bool {
        match request {
            LinkRequest::SignUp => self.sign_up && self.mailer.is_some(),
            LinkRequest::PasswordReset => self.mailer.is_some(),
        }
    }

    /// Whether the account can get a password by email. That must not bypass the identity provider.
    pub const fn offers_reset(&self, account: &Account, has_sso: bool) -> bool {
        self.offers(LinkRequest::PasswordReset) && !(has_sso && account.is_sso_only())
    }

    /// Whether a link is from `user reset`, and can therefore also link an identity.
    pub fn is_operator_reset(&self, secret: &str) -> bool {
        self.engine.is_operator_reset(secret)
    }

    /// Emails a link if the address qualifies and the limits allow it. Neither the result nor the use of
    /// the total reveals whether an account exists.
    pub fn request_link(&self, request: LinkRequest, address: &str, has_sso: bool) -> Result<()> {
        let email = Email::parse(address)?;
        let Some(mailer) = self.mailer.as_ref().filter(|_| self.offers(request)) else {
            return Ok(());
        };
        let (account, now) = (self.engine.account(&email), self.now());
        let (access, key) = (self.clone(), email.to_string());
        match request {
            LinkRequest::SignUp => {
                if self.admit_sign_up(&email)? && account.is_none() {
                    let on_failure = move || access.limits.lock().sign_ups.record_failure(&key);
                    mailer.send_sign_up_link(email, on_failure);
                }
            }
            LinkRequest::PasswordReset => {
                let qualifies = account.is_some_and(|it| self.offers_reset(&it, has_sso));
                if qualifies && self.limits.lock().resets.admit(&key, now) {
                    let on_failure = move || access.limits.lock().resets.record_failure(&key);
                    mailer.send_reset_link(email, on_failure);
                }
            }
        }
        Ok(())
    }

    /// Counts a sign-up, and returns whether the address may receive another email.
    fn admit_sign_up(&self, email: &Email) -> Result<bool, Rejection> {
        let (mut limits, now) = (self.limits.lock(), self.now());
        if let Some(wait) = limits.sign_ups.total_exhausted_for(now) {
            self.metrics().sign_in_mail_limited.inc();
            return Err(Rejection::TooManySignUps(wait));
        }
        Ok(limits.sign_ups.admit(email.as_str(), now))
    }

    /// What a valid link is for. Disabling sign-up invalidates the sign-up links.
    pub fn link(&self, secret: &str) -> Option<LinkTarget> {
        let target = self.engine.account_link(secret);
        target.filter(|target| self.sign_up || !matches!(target, LinkTarget::SignUp { .. }))
    }

    /// The project of an invitation.
    pub fn project(&self, id: ProjectId) -> Arc<Project> {
        self.engine.in_project_of(id).project()
    }

    /// Accepts an invitation by creating an account, and returns the secret of its session.
    pub async fn join(&self, link: &str, email: &Email, password: &str) -> Result<String> {
        let invitee = Invitee::Password(self.hash(Password::parse(password)?).await?);
        let (_, session) = self.engine.accept_invitation(link, invitee).await?;
        self.reset_attempts(email);
        Ok(session.ok_or(AccountError::InvalidLink)?)
    }

    /// Accepts an invitation with an existing account.
    pub async fn join_as(&self, link: &str, user: &SignedIn) -> Result<()> {
        let invitee = Invitee::Account(user.account.email.clone());
        self.engine.accept_invitation(link, invitee).await?;
        Ok(())
    }

    /// Creates an account and its project, and returns the project's ID and the session's secret.
    pub async fn sign_up(
        &self,
        link: &str,
        email: &Email,
        password: &str,
        project: &str,
    ) -> Result<(ProjectId, String)> {
        let mut problems = Rejections::default();
        let password = problems.check(Password::parse(password));
        let project = problems.check(self.available_name(project));
        let (password, project) = password.zip(project).ok_or(problems)?;
        let hash = self.hash(password).await?;
        let created = self.engine.sign_up(link, hash, project).await?;
        self.reset_attempts(email);
        Ok(created)
    }

    /// Sets a new password and ends the account's sessions. TOTP is still required to sign in.
    pub async fn reset_password(&self, link: &str, password: &str) -> Result<NextStep> {
        let hash = self.hash(Password::parse(password)?).await?;
        let account = self.engine.reset_password(link, hash).await?;
        self.after_password(&account).await
    }

    fn available_name(&self, text: &str) -> Result<ProjectName, Rejection> {
        let name = ProjectName::parse(text).or_else(|_| ProjectName::parse(&slug(text)))?;
        let exists = self.engine.in_project(name.as_str()).is_some();
        if exists || self.reserved_names.contains(&name) {
            return Err(AccountError::ProjectExists.into());
        }
        Ok(name)
    }
}

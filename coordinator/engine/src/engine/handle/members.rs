//! Handle methods with which admins manage a project's members, and operators manage accounts.

use std::sync::Arc;

use vigilmon_common::account::{
    Account, AccountError, Accounts, Email, Member, MemberRole, Update,
};
use vigilmon_common::id::{ProjectId, TokenId};
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::email::removal_warning;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::time::Time;
use vigilmon_store::ApiTokenRecord;

use super::Handle;
use super::accounts::new_secret;
use crate::engine::command::{Actor, CommandError, Object, not_found};
use crate::engine::fleet::{NewInvitation, UserAccess};
use crate::engine::projects::lacks_member;

impl Handle {
    /// Whether the address is an active member of this project.
    #[must_use]
    pub fn is_member(&self, address: &str) -> bool {
        Email::parse(address).is_ok_and(|email| self.member_role(&email).is_some())
    }

    /// The channel for display: disabled while the project may email none of its recipients. That is
    /// not stored, so it ends when a recipient joins.
    pub fn effective_channel(&self, mut channel: Channel) -> Channel {
        if !self.project.settings().trusted
            && lacks_member(&channel, self.project.id, &self.context.accounts.read())
        {
            channel.disabled = Some("no recipient is a member of the project".to_owned());
        }
        channel
    }

    /// The routing for display, with [`Self::effective_channel`] applied. It keeps the published
    /// `on_call`, because that determines who is notified.
    pub fn effective_routing(&self) -> Routing {
        let mut routing = Routing::clone(&self.project.routing());
        let channels = routing.channels.into_iter();
        routing.channels = channels
            .map(|(id, it)| (id, self.effective_channel(it)))
            .collect();
        routing
    }

    /// A warning for each channel that lists the address of a member who is being removed.
    pub fn removal_warnings(&self, email: &Email) -> Vec<String> {
        let (is_trusted, now) = (self.project.settings().trusted, self.context.clock.now());
        let overrides = self.project.directory.read().overrides().clone();
        let routing = self.project.routing();
        let warning = |channel: &Channel| {
            let all = routing.channels.values();
            let rotations =
                all.filter(|it| it.can_put_on_call(channel.id, overrides.get(&it.id), now));
            let is_member = |to: &Email| self.member_role(to).is_some();
            removal_warning(channel, rotations, email, is_trusted, is_member)
        };
        routing.channels.values().filter_map(warning).collect()
    }

    /// Like [`Self::removal_warnings`], for all projects, because trusted ones also email non-members.
    pub fn account_removal_warnings(&self, email: &Email) -> Vec<String> {
        let mut warnings = Vec::new();
        for state in self.context.projects.all() {
            let project = state.settings();
            for warning in self.in_project_of(project.id).removal_warnings(email) {
                warnings.push(format!("in project `{}`, {warning}", project.name));
            }
        }
        warnings
    }

    /// Those of the `candidates` that a member would lose with the new `role`, or with a removal.
    pub fn lost_tokens(
        &self,
        email: &Email,
        role: Option<MemberRole>,
        candidates: &[TokenId],
    ) -> Vec<ApiTokenRecord> {
        let (accounts, now) = (self.context.accounts.read(), self.context.clock.now());
        let update = match role {
            Some(role) => accounts.set_role(self.project.id, email, role, now),
            None => accounts.remove_member(self.project.id, email, now),
        };
        let Ok(update) = update else {
            return Vec::new();
        };
        let is_lost = |project, role| accounts.loses_role(&update, project, email, role);
        let lost = self.context.projects.lost_tokens(candidates, is_lost, now);
        lost.into_iter().map(|(_, token)| token).collect()
    }

    /// The role of an active member of this project.
    #[must_use]
    pub fn member_role(&self, email: &Email) -> Option<MemberRole> {
        self.context.accounts.read().role(self.project.id, email)
    }

    /// Whether the address is an active admin of `default`.
    #[must_use]
    pub fn is_operator(&self, email: &Email) -> bool {
        self.context.accounts.read().role(ProjectId::DEFAULT, email) == Some(MemberRole::Admin)
    }

    /// Up to `limit` of this project's members and unexpired invitations that sort after `address`.
    pub fn members_after(&self, address: &str, limit: usize) -> Vec<Member> {
        let (accounts, now) = (self.context.accounts.read(), self.context.clock.now());
        let members = accounts.members_after(self.project.id, address);
        let current = members.filter(|it| !it.is_expired(now));
        current.take(limit).cloned().collect()
    }

    /// Up to `limit` of the installation's accounts that sort after `address`.
    pub fn accounts_after(&self, address: &str, limit: usize) -> Vec<Arc<Account>> {
        let accounts = self.context.accounts.read();
        accounts.all_after(address).take(limit).cloned().collect()
    }

    /// Invites an address, and returns the link's secret and the time at which it expires.
    ///
    /// # Errors
    /// The address is an active member, or a quota is exceeded.
    pub async fn invite_member(
        &self,
        by: Actor,
        new: NewInvitation,
    ) -> Result<(String, Time), CommandError> {
        let (secret, digest) = new_secret();
        let email = new.email.clone();
        let invited = self.fleet(move |fleet| Box::pin(fleet.invite_member(by, new, digest)));
        match invited.await? {
            Ok(expires_at) => Ok((secret, expires_at)),
            Err(error) => Err(command_error(error, Object::Member, &email)),
        }
    }

    /// Changes the role of a member or an invitation. Only an operator may demote the last admin.
    /// Also returns the part of `access` that was revoked.
    ///
    /// # Errors
    /// There is no such member, or the project would lose its last admin.
    pub async fn set_member_role(
        &self,
        by: Actor,
        email: Email,
        role: MemberRole,
        by_operator: bool,
        access: UserAccess,
    ) -> Result<(Member, UserAccess), CommandError> {
        let project = self.project.id;
        let command = move |accounts: &Accounts, email: &Email, now: Time| {
            let update = accounts.set_role(project, email, role, now)?;
            let member = accounts.member(project, email, now).cloned();
            let member = member.ok_or(AccountError::UnknownMember)?;
            Ok((update, Member { role, ..member }))
        };
        self.offboard(by, Object::Member, email, by_operator, access, command)
            .await
    }

    /// Removes a member or cancels an invitation. Returns the part of `access` that was revoked.
    ///
    /// # Errors
    /// There is no such member, or the project would lose its last admin.
    pub async fn remove_member(
        &self,
        by: Actor,
        email: Email,
        by_operator: bool,
        access: UserAccess,
    ) -> Result<UserAccess, CommandError> {
        let project = self.project.id;
        let command = move |accounts: &Accounts, email: &Email, now: Time| {
            Ok((accounts.remove_member(project, email, now)?, ()))
        };
        let removed = self.offboard(by, Object::Member, email, by_operator, access, command);
        Ok(removed.await?.1)
    }

    /// Clears an account's credentials and sessions. Returns the secret of a link that sets a new
    /// password, and the time at which the link was created.
    ///
    /// # Errors
    /// There is no such account.
    pub async fn reset_account(
        &self,
        by: Actor,
        email: Email,
    ) -> Result<(String, Time), CommandError> {
        let (secret, link) = new_secret();
        let address = email.clone();
        let reset = self.update_accounts(Some(by), move |accounts, now| {
            Ok((accounts.reset_account(&address, link, now)?, (secret, now)))
        });
        let result = reset.await?;
        result.map_err(|error| command_error(error, Object::User, &email))
    }

    /// Removes an account from the installation and from all projects. Returns the part of `access`
    /// that was revoked.
    ///
    /// # Errors
    /// There is no such account, or it is the last operator.
    pub async fn remove_account(
        &self,
        by: Actor,
        email: Email,
        access: UserAccess,
    ) -> Result<UserAccess, CommandError> {
        let default = self.in_project_of(ProjectId::DEFAULT);
        let command =
            |accounts: &Accounts, email: &Email, _: Time| Ok((accounts.remove_account(email)?, ()));
        let removed = default.offboard(by, Object::User, email, true, access, command);
        Ok(removed.await?.1)
    }

    async fn offboard<T: Send + 'static>(
        &self,
        by: Actor,
        object: Object,
        email: Email,
        by_operator: bool,
        access: UserAccess,
        command: impl FnOnce(&Accounts, &Email, Time) -> Result<(Update, T), AccountError>
        + Send
        + 'static,
    ) -> Result<(T, UserAccess), CommandError> {
        let user = email.clone();
        let done = self
            .fleet(move |fleet| Box::pin(fleet.offboard(by, user, by_operator, access, command)));
        let result = done.await?;
        result.map_err(|error| command_error(error, object, &email))
    }
}

fn command_error(error: AccountError, object: Object, email: &Email) -> CommandError {
    match error {
        AccountError::UnknownMember | AccountError::UnknownAccount => {
            not_found(object, email.as_str())
        }
        AccountError::AlreadyMember => CommandError::Exists {
            object,
            name: email.to_string(),
        },
        AccountError::LastAdmin => CommandError::Rejected {
            message: format!("{email} is the last admin"),
            hint: "give another member the admin role first".to_owned(),
        },
        error => CommandError::Rejected {
            message: error.to_string(),
            hint: String::new(),
        },
    }
}

//! Inviting, changing and removing members, and removing accounts.

use vigilmon_model::id::ProjectId;
use vigilmon_model::time::Time;

use super::{
    AccountChange, AccountError, Accounts, Email, Invitation, MEMBERS_MAX, Member, MemberRole,
    Update,
};

impl Accounts {
    /// Invites an address, replacing its pending invitation. The result does not depend on whether the
    /// address has an account.
    ///
    /// # Errors
    /// The address is an active member, or the project is full.
    pub fn invite(
        &self,
        project: ProjectId,
        email: Email,
        role: MemberRole,
        invitation: Invitation,
        now: Time,
    ) -> Result<Update, AccountError> {
        if self.role(project, &email).is_some() {
            return Err(AccountError::AlreadyMember);
        }
        self.check_capacity(project, &email)?;
        let member = Member {
            project,
            email,
            role,
            invitation: Some(invitation),
            created_at: now,
        };
        let mut update = Update::default();
        update.put_member(member, "member.invite");
        Ok(update)
    }

    /// Changes the role of a member or of a pending invitation, whose link stays valid.
    ///
    /// # Errors
    /// The project has no such member.
    pub fn set_role(
        &self,
        project: ProjectId,
        email: &Email,
        role: MemberRole,
        now: Time,
    ) -> Result<Update, AccountError> {
        let member = self.member(project, email, now);
        let mut member = member.cloned().ok_or(AccountError::UnknownMember)?;
        let mut update = Update::default();
        if member.role != role {
            member.role = role;
            update.put_member(member, "member.update");
        }
        Ok(update)
    }

    /// Removes a member or cancels an invitation. The account remains.
    ///
    /// # Errors
    /// The project has no such member.
    pub fn remove_member(
        &self,
        project: ProjectId,
        email: &Email,
        now: Time,
    ) -> Result<Update, AccountError> {
        let member = self.member(project, email, now);
        let mut update = Update::default();
        update.remove_member(member.ok_or(AccountError::UnknownMember)?);
        Ok(update)
    }

    /// Removes an account with its memberships, invitations, sessions and links.
    ///
    /// # Errors
    /// The address has no account.
    pub fn remove_account(&self, email: &Email) -> Result<Update, AccountError> {
        self.account(email).ok_or(AccountError::UnknownAccount)?;
        let mut update = Update::from(vec![AccountChange::RemoveAccount(email.clone())]);
        update.audit(ProjectId::DEFAULT, "user.remove", email, "");
        self.revoke_access(&mut update, email, None);
        for member in self.memberships(email) {
            update.remove_member(member);
        }
        Ok(update)
    }

    /// Removes a project's members and invitations. Their accounts remain.
    #[must_use]
    pub fn remove_project(&self, project: ProjectId) -> Vec<AccountChange> {
        self.members(project).map(Member::removal).collect()
    }

    /// Whether the address is the project's only active admin.
    #[must_use]
    pub fn is_only_admin(&self, project: ProjectId, email: &Email) -> bool {
        let is_admin = |member: &&Member| member.is_active() && member.role == MemberRole::Admin;
        let admins = self.members(project).filter(is_admin);
        admins.map(|member| &member.email).eq([email])
    }

    pub(super) fn check_capacity(
        &self,
        project: ProjectId,
        email: &Email,
    ) -> Result<(), AccountError> {
        let others = self.members(project).filter(|it| it.email != *email);
        if others.count() < MEMBERS_MAX {
            return Ok(());
        }
        Err(AccountError::Limit(format!(
            "a project can have at most {MEMBERS_MAX} members and invitations; remove one first"
        )))
    }
}

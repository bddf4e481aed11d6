//! Decides which roles a user loses by a removal or demotion, and with them their tokens and
//! invitations.

use vigilmon_model::id::ProjectId;
use vigilmon_model::time::Time;

use super::{AccountChange, Accounts, Email, Member, MemberRole, Update};

impl Accounts {
    /// The role of an active member once `update` is applied.
    #[must_use]
    pub fn role_after(
        &self,
        update: &Update,
        project: ProjectId,
        email: &Email,
    ) -> Option<MemberRole> {
        let mut role = self.role(project, email);
        for change in &update.changes {
            if let AccountChange::PutMember(it) = change
                && (it.project, &it.email) == (project, email)
            {
                role = it.is_active().then_some(it.role);
            } else if *change == AccountChange::RemoveMember(project, email.clone()) {
                role = None;
            }
        }
        role
    }

    /// Whether `update` lowers the user's access to a project, and leaves less than `role`. An operator
    /// is an admin of every project. The removal of an account applies to all projects.
    #[must_use]
    pub fn loses_role(
        &self,
        update: &Update,
        project: ProjectId,
        email: &Email,
        role: MemberRole,
    ) -> bool {
        let [before, after] = [&Update::default(), update].map(|update| {
            match self.role_after(update, ProjectId::DEFAULT, email) {
                Some(MemberRole::Admin) => Some(MemberRole::Admin),
                _ => self.role_after(update, project, email),
            }
        });
        // Roles are ordered from the most privileged one.
        let lacks = |role| after.is_none_or(|after| after > role);
        let removal = AccountChange::RemoveAccount(email.clone());
        update.changes.contains(&removal) || (before.is_some_and(lacks) && lacks(role))
    }

    /// Adds to `update` the cancellation of the user's `sent` invitations in the projects where it
    /// removes their admin role, and returns those invitations.
    pub fn cancel_invitations(
        &self,
        update: &mut Update,
        email: &Email,
        mut sent: Vec<Member>,
        now: Time,
    ) -> Vec<Member> {
        sent.retain(|it| {
            let current = self.member(it.project, &it.email, now);
            // It may have been accepted or replaced since it was found.
            current.is_some_and(|current| current.invitation == it.invitation)
                && !update.changes.contains(&it.removal())
                && self.loses_role(update, it.project, email, MemberRole::Admin)
        });
        for member in &sent {
            update.remove_member(member);
        }
        sent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_role_is_lost_only_where_the_effective_role_falls_below_it() {
        use MemberRole::{Admin, Editor, Viewer};
        let (default, acme) = (ProjectId::DEFAULT, ProjectId::from_bytes([1; 16]));
        let email = Email::parse("dev@example.com").unwrap();
        let set = |project, role: Option<MemberRole>| match role {
            Some(role) => AccountChange::PutMember(Member {
                project,
                email: email.clone(),
                role,
                invitation: None,
                created_at: Time::EPOCH,
            }),
            None => AccountChange::RemoveMember(project, email.clone()),
        };
        let remove_account = AccountChange::RemoveAccount(email.clone());
        // The roles in `default` and `acme`, a change, and how many roles it removes in `acme`.
        for (in_default, in_acme, change, lost) in [
            (None, Some(Admin), set(acme, Some(Editor)), 1),
            (None, Some(Editor), set(acme, Some(Viewer)), 2),
            (None, Some(Viewer), set(acme, None), 3),
            (None, Some(Viewer), set(acme, Some(Editor)), 0),
            (None, None, set(acme, None), 0),
            (Some(Admin), Some(Admin), set(acme, None), 0),
            (Some(Admin), Some(Admin), set(default, None), 0),
            (Some(Admin), Some(Editor), set(default, None), 1),
            (Some(Admin), None, set(default, Some(Editor)), 3),
            (Some(Editor), Some(Viewer), set(default, None), 0),
            (None, None, remove_account, 3),
        ] {
            let mut accounts = Accounts::default();
            accounts.apply(set(default, in_default));
            accounts.apply(set(acme, in_acme));
            let update = Update::from(vec![change]);
            let actual = MemberRole::ALL.map(|it| accounts.loses_role(&update, acme, &email, it));
            let expected = [0, 1, 2].map(|index| index < lost);
            assert_eq!(actual, expected, "{in_default:?} {in_acme:?} {update:?}");
        }
    }
}

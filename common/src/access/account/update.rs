//! The result of a command: the records to store, and the entries for the audit log.

use vigilmon_model::id::ProjectId;

use super::{Account, Email, Link, Member, Session};
use crate::web_session::Digest;

/// A change to one record. A `Put` replaces the record with the same key.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum AccountChange {
    PutAccount(Box<Account>),
    RemoveAccount(Email),
    PutMember(Member),
    RemoveMember(ProjectId, Email),
    PutSession(Session),
    RemoveSession(Digest),
    PutLink(Link),
    RemoveLink(Digest),
}

/// An entry for the audit log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AuditEvent {
    /// The project of the membership. Changes to an account itself belong to `default`.
    pub project: ProjectId,
    /// The type of the object, a dot and the operation, such as `member.invite`.
    pub action: &'static str,
    pub email: Email,
    pub detail: String,
}

/// Everything that one command changes. It must be stored in a single commit.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[must_use]
pub struct Update {
    pub changes: Vec<AccountChange>,
    pub events: Vec<AuditEvent>,
}

impl Update {
    /// The account that this update stores, if any.
    #[must_use]
    pub fn account(&self) -> Option<&Account> {
        self.changes.iter().find_map(|change| {
            let AccountChange::PutAccount(account) = change else {
                return None;
            };
            Some(&**account)
        })
    }

    pub(super) fn put_account(&mut self, account: Account, action: &'static str, detail: &str) {
        self.audit(ProjectId::DEFAULT, action, &account.email, detail);
        self.changes.push(AccountChange::PutAccount(account.into()));
    }

    pub(super) fn put_member(&mut self, member: Member, action: &'static str) {
        let detail = format!("role {}", member.role);
        self.audit(member.project, action, &member.email, &detail);
        self.changes.push(AccountChange::PutMember(member));
    }

    pub(super) fn remove_member(&mut self, member: &Member) {
        self.audit(member.project, "member.remove", &member.email, "");
        self.changes.push(member.removal());
    }

    pub(super) fn audit(
        &mut self,
        project: ProjectId,
        action: &'static str,
        email: &Email,
        detail: &str,
    ) {
        self.events.push(AuditEvent {
            project,
            action,
            email: email.clone(),
            detail: detail.to_owned(),
        });
    }
}

impl From<Vec<AccountChange>> for Update {
    fn from(changes: Vec<AccountChange>) -> Self {
        Self {
            changes,
            events: Vec::new(),
        }
    }
}

impl Member {
    pub(super) fn removal(&self) -> AccountChange {
        AccountChange::RemoveMember(self.project, self.email.clone())
    }
}

//! The records in memory, their indexes and their lookups.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use vigilmon_model::id::ProjectId;
use vigilmon_model::time::Time;

use super::{Account, AccountChange, Email, Identity, Link, Member, MemberRole, Session};
use crate::web_session::Digest;

/// All accounts, memberships, sessions and links of an installation.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Accounts {
    pub(super) accounts: BTreeMap<Email, Arc<Account>>,
    pub(super) members: BTreeMap<(ProjectId, Email), Member>,
    pub(super) sessions: BTreeMap<Digest, Session>,
    pub(super) links: BTreeMap<Digest, Link>,
    // Indexes, which `apply` derives from the records.
    identities: BTreeMap<Identity, Email>,
    invitations: BTreeMap<Digest, (ProjectId, Email)>,
    projects_by_email: BTreeSet<(Email, ProjectId)>,
    sessions_by_email: BTreeSet<(Email, Digest)>,
}

impl Accounts {
    /// Applies a change that has been stored.
    pub fn apply(&mut self, change: AccountChange) {
        match change {
            AccountChange::PutAccount(account) => {
                let email = account.email.clone();
                self.unindex_account(&email);
                if let Some(identity) = &account.identity {
                    self.identities.insert(identity.clone(), email.clone());
                }
                self.accounts.insert(email, account.into());
            }
            AccountChange::RemoveAccount(email) => {
                self.unindex_account(&email);
                self.accounts.remove(&email);
            }
            AccountChange::PutMember(member) => {
                self.apply(member.removal());
                let (project, email) = (member.project, member.email.clone());
                if let Some(invitation) = member.invitation {
                    let key = (project, email.clone());
                    self.invitations.insert(invitation.digest, key);
                }
                self.projects_by_email.insert((email.clone(), project));
                self.members.insert((project, email), member);
            }
            AccountChange::RemoveMember(project, email) => {
                let removed = self.members.remove(&(project, email.clone()));
                if let Some(invitation) = removed.and_then(|member| member.invitation) {
                    self.invitations.remove(&invitation.digest);
                }
                self.projects_by_email.remove(&(email, project));
            }
            AccountChange::PutSession(session) => {
                let key = (session.email.clone(), session.digest);
                self.sessions_by_email.insert(key);
                self.sessions.insert(session.digest, session);
            }
            AccountChange::RemoveSession(digest) => {
                if let Some(session) = self.sessions.remove(&digest) {
                    self.sessions_by_email.remove(&(session.email, digest));
                }
            }
            AccountChange::PutLink(link) => {
                self.links.insert(link.digest, link);
            }
            AccountChange::RemoveLink(digest) => {
                self.links.remove(&digest);
            }
        }
    }

    fn unindex_account(&mut self, email: &Email) {
        let account = self.accounts.get(email);
        if let Some(identity) = account.and_then(|account| account.identity.as_ref()) {
            self.identities.remove(identity);
        }
    }

    /// All accounts, sorted by address.
    pub fn all(&self) -> impl Iterator<Item = &Arc<Account>> {
        self.all_after("")
    }

    /// The part of [`Self::all`] that sorts after `address`.
    pub fn all_after(&self, address: &str) -> impl Iterator<Item = &Arc<Account>> {
        let range = (Excluded(Email::bound(address)), Unbounded);
        self.accounts.range(range).map(|(_, account)| account)
    }

    #[must_use]
    pub fn account(&self, email: &Email) -> Option<&Arc<Account>> {
        self.accounts.get(email)
    }

    #[must_use]
    pub fn account_by_identity(&self, identity: &Identity) -> Option<&Arc<Account>> {
        self.account(self.identities.get(identity)?)
    }

    /// The role of an active member.
    #[must_use]
    pub fn role(&self, project: ProjectId, email: &Email) -> Option<MemberRole> {
        let member = self.members.get(&(project, email.clone()))?;
        member.is_active().then_some(member.role)
    }

    /// An active member or an unexpired invitation.
    #[must_use]
    pub fn member(&self, project: ProjectId, email: &Email, now: Time) -> Option<&Member> {
        let member = self.members.get(&(project, email.clone()));
        member.filter(|member| !member.is_expired(now))
    }

    /// A project's members and invitations, sorted by address. Expired invitations are included until
    /// they are pruned.
    pub fn members(&self, project: ProjectId) -> impl Iterator<Item = &Member> {
        self.members_after(project, "")
    }

    /// The part of [`Self::members`] that sorts after `address`.
    pub fn members_after(
        &self,
        project: ProjectId,
        address: &str,
    ) -> impl Iterator<Item = &Member> {
        let range = (Excluded((project, Email::bound(address))), Unbounded);
        let members = self.members.range(range).map(|(_, member)| member);
        members.take_while(move |member| member.project == project)
    }

    /// The number of a project's members and unexpired invitations.
    #[must_use]
    pub fn member_count(&self, project: ProjectId, now: Time) -> usize {
        let members = self.members(project);
        members.filter(|it| !it.is_expired(now)).count()
    }

    /// An address's memberships and invitations in all projects.
    pub fn memberships(&self, email: &Email) -> impl Iterator<Item = &Member> {
        let [first, last] =
            [0, u8::MAX].map(|byte| (email.clone(), ProjectId::from_bytes([byte; 16])));
        let keys = self.projects_by_email.range(first..=last);
        keys.filter_map(|(email, project)| self.members.get(&(*project, email.clone())))
    }

    /// The member whose unexpired invitation has this digest.
    pub(super) fn invited(&self, digest: &Digest, now: Time) -> Option<&Member> {
        let (project, email) = self.invitations.get(digest)?;
        self.member(*project, email, now)
    }

    pub(super) fn sessions_of(&self, email: &Email) -> impl Iterator<Item = &Session> {
        let [first, last] = [0, u8::MAX].map(|byte| (email.clone(), [byte; 32]));
        let keys = self.sessions_by_email.range(first..=last);
        keys.filter_map(|(_, digest)| self.sessions.get(digest))
    }

    /// Deletes up to `limit` expired sessions, links and invitations.
    #[must_use]
    pub fn prune(&self, now: Time, limit: usize) -> Vec<AccountChange> {
        let sessions = self.sessions.values().filter(|it| it.is_expired(now));
        let sessions = sessions.map(|it| AccountChange::RemoveSession(it.digest));
        let links = self.links.values().filter(|it| it.expires_at <= now);
        let links = links.map(|it| AccountChange::RemoveLink(it.digest));
        let invitations = self.members.values().filter(|it| it.is_expired(now));
        let expired = links.chain(invitations.map(Member::removal));
        expired.chain(sessions).take(limit).collect()
    }
}

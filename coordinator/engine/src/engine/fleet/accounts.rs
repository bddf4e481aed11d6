//! Commits updates of accounts. [`vigilmon_common::account`] decides what they contain.

use std::collections::BTreeSet;
use std::slice;
use std::time::Duration;

use vigilmon_common::account::{
    AccountChange, AccountError, Accounts, AuditEvent, Email, INVITATION_LIFETIME, Invitation,
    MemberRole, Update,
};
use vigilmon_common::problem::Problems;
use vigilmon_common::project::Project;
use vigilmon_common::project::quota::{QuotaExceeded, Resource};
use vigilmon_common::server_settings::StoredSettings;
use vigilmon_common::time::Time;
use vigilmon_common::web_session::Digest;
use vigilmon_store::Change;

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::Actor;
use crate::settings::Revision;

/// How often expired sessions, links and invitations are deleted.
pub(super) const PRUNE_INTERVAL: Duration = Duration::from_mins(1);
/// The maximum number of records that one commit prunes.
const PRUNE_BATCH: usize = 1000;

#[derive(Clone, Debug)]
pub struct NewInvitation {
    pub email: Email,
    pub role: MemberRole,
    /// See [`Invitation::verifies_email`].
    pub verifies_email: bool,
    /// Whether the link will be emailed, which counts against the project's quota.
    pub emailed: bool,
}

impl ProjectFleet<'_> {
    /// Runs a command and commits its update. Without `by`, the actor is the affected user.
    pub(crate) async fn update_accounts<T>(
        &mut self,
        by: Option<Actor>,
        command: impl FnOnce(&Accounts, Time) -> Result<(Update, T), AccountError>,
    ) -> Result<Result<T, AccountError>, Failure> {
        let now = self.context.clock.now();
        let decided = command(&self.context.accounts.read(), now);
        let (update, output) = match decided {
            Ok(decided) => decided,
            Err(error) => return Ok(Err(error)),
        };
        self.commit_accounts(by, update, now).await?;
        Ok(Ok(output))
    }

    /// Invites an address to this project, and returns the time at which the link expires.
    pub(crate) async fn invite_member(
        &mut self,
        by: Actor,
        new: NewInvitation,
        digest: Digest,
    ) -> Result<Result<Time, AccountError>, Failure> {
        let (project, now) = (self.project.settings(), self.context.clock.now());
        let invitation = Invitation {
            digest,
            expires_at: now + INVITATION_LIFETIME,
            verifies_email: new.verifies_email,
        };
        let decided = {
            let accounts = self.context.accounts.read();
            check_member_quota(&accounts, &project, &new.email, now)?;
            accounts.invite(project.id, new.email, new.role, invitation, now)
        };
        let update = match decided {
            Ok(update) => update,
            Err(error) => return Ok(Err(error)),
        };
        if new.emailed {
            let count = self.directory.read().emails();
            self.save_email_count(project.reserve_subscriber_email(count, now)?)
                .await?;
        }
        self.commit_accounts(Some(by), update, now).await?;
        Ok(Ok(invitation.expires_at))
    }

    /// Creates a project in the same commit as the update that creates its admin.
    pub(crate) async fn sign_up(
        &mut self,
        project: Project,
        command: impl FnOnce(&Accounts, Time) -> Result<Update, AccountError>,
    ) -> Result<Result<(), AccountError>, Failure> {
        let now = self.context.clock.now();
        let decided = command(&self.context.accounts.read(), now);
        let update = match decided {
            Ok(update) => update,
            Err(error) => return Ok(Err(error)),
        };
        let by = update.events.first().map_or_else(Actor::coordinator, user);
        let changes = store_changes(&update, None, now);
        self.create_project_with(&by, project, changes).await?;
        self.apply_accounts(update);
        Ok(Ok(()))
    }

    /// Creates the first account in the same commit as the settings, and returns their version.
    pub(crate) async fn set_up(
        &mut self,
        command: impl FnOnce(&Accounts, Time) -> Result<Update, AccountError>,
        revise: impl FnOnce(&StoredSettings) -> Result<Revision, Problems>,
    ) -> Result<Result<u64, AccountError>, Failure> {
        let now = self.context.clock.now();
        let decided = match self.context.is_in_use() {
            true => Err(AccountError::SetupDone),
            false => command(&self.context.accounts.read(), now),
        };
        let update = match decided {
            Ok(update) => update,
            Err(error) => return Ok(Err(error)),
        };
        let by = update.events.first().map_or_else(Actor::coordinator, user);
        let changes = store_changes(&update, None, now);
        let version = self.change_settings(&by, revise, changes).await?;
        self.apply_accounts(update);
        Ok(Ok(version))
    }

    pub(super) async fn prune_accounts(&mut self) -> Result<(), Failure> {
        let prune = |accounts: &Accounts, now| Ok((accounts.prune(now, PRUNE_BATCH).into(), ()));
        self.update_accounts(None, prune).await.map(drop)
    }

    async fn commit_accounts(
        &mut self,
        by: Option<Actor>,
        update: Update,
        now: Time,
    ) -> Result<(), Failure> {
        if !update.changes.is_empty() {
            // The audit entries can belong to several projects.
            let changes = store_changes(&update, by.as_ref(), now);
            self.fleet.commit(changes).await?;
            self.apply_accounts(update);
        }
        Ok(())
    }

    pub(super) fn apply_accounts(&self, update: Update) {
        let projects = update.changes.iter().filter_map(|change| match change {
            AccountChange::PutMember(member) => Some(member.project),
            AccountChange::RemoveMember(project, _) => Some(*project),
            _ => None,
        });
        let projects: BTreeSet<_> = projects.collect();
        self.context.accounts.apply(update.changes);
        // An untrusted project emails only its members.
        for project in projects {
            if let Some(project) = self.context.projects.find(project) {
                self.context.projects.publish_failing(&project);
            }
        }
        for event in update.events {
            self.context.projects.get(event.project).notify_pages();
        }
    }
}

/// Fails if the address would be one member more than the project's plan allows.
pub(crate) fn check_member_quota(
    accounts: &Accounts,
    project: &Project,
    email: &Email,
    now: Time,
) -> Result<(), QuotaExceeded> {
    let count = accounts.member_count(project.id, now);
    let added = usize::from(accounts.member(project.id, email, now).is_none());
    project.check_count(Resource::Members, count, count + added)
}

pub(super) fn store_changes(update: &Update, by: Option<&Actor>, now: Time) -> Vec<Change> {
    let entries = update.events.iter().map(|event| {
        let by = by.cloned().unwrap_or_else(|| user(event));
        let kind = event.action.split('.').next().unwrap_or_default();
        let (object, name) = (format!("{kind} {}", event.email), event.email.as_str());
        let mut entry = audit::entry(&by, event.action, &object, name, &event.detail, now);
        audit::assign(slice::from_mut(&mut entry), event.project);
        entry
    });
    let records = update.changes.iter().cloned().map(Change::Account);
    records.chain(entries).collect()
}

fn user(event: &AuditEvent) -> Actor {
    Actor {
        name: event.email.to_string(),
    }
}

//! Commits the removal or demotion of a user together with the revocation of their access.
//!
//! The caller finds the user's tokens and invitations, which needs the audit log. Those that depend on a
//! lost role are revoked. No project loses its last way to be administered.

use std::slice;

use vigilmon_common::account::{AccountError, Accounts, Email, Member, MemberRole, Update};
use vigilmon_common::id::{ProjectId, TokenId};
use vigilmon_common::time::Time;
use vigilmon_store::{ApiTokenRecord, Role};

use super::accounts::store_changes;
use super::api_tokens::token_changes;
use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::Actor;
use crate::engine::projects::Projects;

/// API tokens and pending invitations that depend on a user's roles.
#[derive(Clone, Debug, Default)]
pub struct UserAccess {
    pub tokens: Vec<TokenId>,
    pub invitations: Vec<Member>,
}

impl ProjectFleet<'_> {
    /// Runs a command that may lower a user's roles. Returns its output, and the part of `access` that
    /// was revoked.
    pub(crate) async fn offboard<T>(
        &mut self,
        by: Actor,
        email: Email,
        by_operator: bool,
        access: UserAccess,
        command: impl FnOnce(&Accounts, &Email, Time) -> Result<(Update, T), AccountError>,
    ) -> Result<Result<(T, UserAccess), AccountError>, Failure> {
        let now = self.context.clock.now();
        let (update, output, tokens, invitations) = {
            let accounts = self.context.accounts.read();
            let (mut update, output) = match command(&accounts, &email, now) {
                Ok(decided) => decided,
                Err(error) => return Ok(Err(error)),
            };
            let is_lost = |project, role| accounts.loses_role(&update, project, &email, role);
            let tokens = self
                .context
                .projects
                .lost_tokens(&access.tokens, is_lost, now);
            let project = self.project.id;
            // Operators can always administer the other projects. Members who act on themselves
            // may not have any of the tokens.
            if (project.is_default() || !by_operator)
                && accounts.is_only_admin(project, &email)
                && accounts.role_after(&update, project, &email) != Some(MemberRole::Admin)
                && (by.name == email.as_str() || !self.keeps_admin_token(&tokens, now))
            {
                return Ok(Err(AccountError::LastAdmin));
            }
            let canceled =
                accounts.cancel_invitations(&mut update, &email, access.invitations, now);
            (update, output, tokens, canceled)
        };
        let mut changes = store_changes(&update, Some(&by), now);
        let detail = format!("{email} was removed or demoted");
        for (project, token) in &tokens {
            let [record, mut entry] = token_changes(&by, "token.revoke", token, &detail, now);
            audit::assign(slice::from_mut(&mut entry), *project);
            changes.extend([record, entry]);
        }
        if !changes.is_empty() {
            self.fleet.commit(changes).await?;
        }
        let revoked = UserAccess {
            tokens: tokens.iter().map(|(_, token)| token.id).collect(),
            invitations,
        };
        for (project, token) in tokens {
            let project = self.context.projects.get(project);
            project.directory.write().put_api_token(token);
        }
        self.apply_accounts(update);
        Ok(Ok((output, revoked)))
    }

    fn keeps_admin_token(&self, revoked: &[(ProjectId, ApiTokenRecord)], now: Time) -> bool {
        let tokens = self.directory.read().api_tokens();
        let mut admins = tokens
            .iter()
            .filter(|it| it.role == Role::Admin && it.is_valid(now));
        admins.any(|token| revoked.iter().all(|(_, it)| it.id != token.id))
    }
}

impl Projects {
    /// The revoked records of the tokens whose role is lost in their project. If `default` would have
    /// no admin token left, the one that expires last stays valid.
    pub(crate) fn lost_tokens(
        &self,
        candidates: &[TokenId],
        is_lost: impl Fn(ProjectId, MemberRole) -> bool,
        now: Time,
    ) -> Vec<(ProjectId, ApiTokenRecord)> {
        let mut revoked = Vec::new();
        // Whoever loses any role in a project also lacks the admin role there.
        let affected = self.all().into_iter();
        for project in affected.filter(|it| is_lost(it.id, MemberRole::Admin)) {
            let mut valid = project.directory.read().api_tokens();
            valid.retain(|it| it.is_valid(now));
            let (mut lost, kept): (Vec<_>, Vec<_>) = valid.into_iter().partition(|it| {
                candidates.contains(&it.id) && is_lost(project.id, member_role(it.role))
            });
            if project.id.is_default() && !kept.iter().any(|it| it.role == Role::Admin) {
                let admins = lost.iter().filter(|it| it.role == Role::Admin);
                let last = admins.max_by_key(|it| it.expires_at.unwrap_or(Time::FAR_FUTURE));
                let last = last.map(|it| it.id);
                lost.retain(|it| Some(it.id) != last);
            }
            for mut token in lost {
                token.revoked_at = Some(now);
                revoked.push((project.id, token));
            }
        }
        revoked
    }
}

/// The lowest role of a member that includes a token's role.
const fn member_role(role: Role) -> MemberRole {
    match role {
        Role::Admin => MemberRole::Admin,
        Role::Editor => MemberRole::Editor,
        Role::Viewer | Role::Ingest => MemberRole::Viewer,
    }
}

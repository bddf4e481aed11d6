//! Finds the access that remains after a user is removed or demoted: the valid tokens and pending
//! invitations that the user created, directly or with one of those tokens.
//!
//! Nothing is revoked, because pipelines use such tokens.

use std::time::Duration;

use vigilmon_common::account::{Email, Member, MemberRole};
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_common::time::Time;
use vigilmon_store::{ApiTokenRecord, PendingId};

use super::{Admin, Result, Viewer};

/// The number of audit entries that are searched for one invitation, starting at its time.
const ENTRIES_MAX: usize = 32;

/// The role that a user loses.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Loss {
    /// The role in the selected project. In `default`, it can have applied to every project.
    Role,
    /// The roles in all projects.
    Account,
}

/// A warning for each token and invitation. Call this first, because callers can remove themselves.
pub(super) async fn warnings(ctx: &Admin, email: &Email, loss: Loss) -> Vec<String> {
    let projects = affected_projects(ctx, email, loss);
    let tokens = projects.iter().flat_map(|it| it.directory().api_tokens());
    let creator = Creator::new(email, tokens.collect());
    let valid = creator.tokens.iter().filter(|it| it.is_good(ctx.now()));
    let mut warnings: Vec<_> = valid.map(|token| token_warning(token, email)).collect();
    for ctx in &projects {
        let project = ctx.project();
        // An unreadable audit log must not prevent a removal.
        match invitations(ctx, &creator).await {
            Ok(invited) => warnings.extend(invited.iter().map(|it| {
                format!(
                    "{email} invited {invited} to `{project}` as {role}, and the link is still \
                     valid; cancel it with `vigilmon --project {project} member remove {invited}`",
                    invited = it.email,
                    role = it.role,
                )
            })),
            Err(error) => warnings.push(format!(
                "cannot list the invitations of {email}: {error}; review `vigilmon --project \
                 {project} member list`"
            )),
        }
    }
    warnings
}

fn affected_projects(ctx: &Admin, email: &Email, loss: Loss) -> Vec<Admin> {
    let names = match ctx.project() {
        DEFAULT_PROJECT => Vec::from_iter(ctx.projects().iter().map(|it| it.0.name.to_string())),
        name => vec![name.to_owned()],
    };
    let select = |name: &String| Admin::try_from(&Viewer::clone(ctx).in_project(name).ok()?).ok();
    let is_affected = |it: &Admin| {
        loss == Loss::Account
            || it.project() == ctx.project()
            || it.member_role(email) != Some(MemberRole::Admin)
    };
    let projects = names.iter().filter_map(select);
    projects.filter(is_affected).collect()
}

/// Only the audit log records who sent an invitation.
async fn invitations(ctx: &Admin, creator: &Creator<'_>) -> Result<Vec<Member>> {
    let mut found = Vec::new();
    for member in ctx.members_after("", usize::MAX) {
        if member.is_active() || member.email == *creator.email {
            continue;
        }
        let after = member.created_at + Duration::from_millis(1);
        let entries = ctx.audit((after, PendingId::START), ENTRIES_MAX).await?;
        let entry = entries
            .iter()
            .find(|it| it.action == "member.invite" && it.name == member.email.as_str());
        if entry.is_some_and(|it| creator.acted_as(&it.actor, ctx.project(), it.at)) {
            found.push(member);
        }
    }
    Ok(found)
}

fn token_warning(token: &ApiTokenRecord, email: &Email) -> String {
    let (id, role, project) = (token.id, token.role.as_str(), &token.project);
    let name = match token.label.as_str() {
        "" => id.to_string(),
        label => format!("`{label}`"),
    };
    format!(
        "{email} created the {role} token {name} in `{project}`, which is still valid; revoke it \
         with `vigilmon --project {project} token revoke {id}`"
    )
}

/// A user and the tokens that originate from them, including those that are no longer valid.
struct Creator<'a> {
    email: &'a Email,
    tokens: Vec<ApiTokenRecord>,
}

impl<'a> Creator<'a> {
    fn new(email: &'a Email, mut all: Vec<ApiTokenRecord>) -> Self {
        let tokens = Vec::new();
        let mut creator = Self { email, tokens };
        all.sort_by_key(|token| token.created_at);
        for token in all {
            if creator.acted_as(&token.created_by, &token.project, token.created_at) {
                creator.tokens.push(token);
            }
        }
        creator
    }

    /// Whether a name in a project's audit log meant this user. Labels can be reused after a revocation.
    fn acted_as(&self, actor: &str, project: &str, at: Time) -> bool {
        let is_actor = |token: &ApiTokenRecord| {
            let is_named = match token.label.as_str() {
                "" => actor == token.id.to_string(),
                label => actor == label || actor.strip_suffix(" (token)") == Some(label),
            };
            let end = token.revoked_at.or(token.expires_at);
            is_named
                && [project, DEFAULT_PROJECT].contains(&token.project.as_str())
                && (token.created_at..=end.unwrap_or(Time::FAR_FUTURE)).contains(&at)
        };
        actor == self.email.as_str() || self.tokens.iter().any(is_actor)
    }
}

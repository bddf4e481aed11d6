//! Finds the access that remains after a user is removed or demoted: the valid tokens and pending
//! invitations that the user created, directly or with one of those tokens.
//!
//! Nothing is revoked, because pipelines and agents use such tokens.

use std::time::Duration;

use vigilmon_common::account::{Email, Member, MemberRole};
use vigilmon_common::id::TokenId;
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_common::time::Time;
use vigilmon_store::{AgentTokenRecord, ApiTokenRecord, AuditEntry, PendingId};

use super::{Admin, Result, Viewer};

/// The number of audit entries in one read.
const ENTRIES_MAX: usize = 32;

/// How much later than an agent token its audit entry can be. A new region is committed in between.
const AUDIT_DELAY_MAX: Duration = Duration::from_secs(90);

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
        match agent_tokens(ctx, &creator).await {
            Ok(tokens) => warnings.extend(
                tokens
                    .iter()
                    .map(|it| agent_token_warning(it, email, project)),
            ),
            Err(error) => warnings.push(format!(
                "cannot list the agent tokens of {email}: {error}; review `vigilmon --project \
                 {project} agent token list`"
            )),
        }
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

/// Only the audit log records who created an agent token.
async fn agent_tokens(ctx: &Admin, creator: &Creator<'_>) -> Result<Vec<AgentTokenRecord>> {
    let mut valid = ctx.directory().agent_tokens();
    valid.retain(|it| it.is_good(ctx.now()));
    let mut found = Vec::new();
    for token in valid {
        let entry = creation_entry(ctx, &token).await?;
        if entry.is_some_and(|it| creator.acted_as(&it.actor, ctx.project(), it.at)) {
            found.push(token);
        }
    }
    Ok(found)
}

async fn creation_entry(ctx: &Admin, token: &AgentTokenRecord) -> Result<Option<AuditEntry>> {
    let object = format!("agent_token {}", token.id);
    // A token's time can be advanced by 1 ms, to differ from that of its region.
    let earliest = token.created_at.moved(-1);
    let mut before = (token.created_at + AUDIT_DELAY_MAX, PendingId::START);
    while before.0 >= earliest {
        let entries = ctx.audit(before, ENTRIES_MAX).await?;
        let Some(oldest) = entries.last() else { break };
        before = (oldest.at, oldest.place);
        let entry = entries
            .into_iter()
            .find(|it| it.action == "agent_token.create" && it.object == object);
        if entry.is_some() {
            return Ok(entry);
        }
    }
    Ok(None)
}

fn token_name(id: TokenId, label: &str) -> String {
    match label {
        "" => id.to_string(),
        label => format!("`{label}`"),
    }
}

fn agent_token_warning(token: &AgentTokenRecord, email: &Email, project: &str) -> String {
    let (id, region) = (token.id, &token.region);
    let name = token_name(id, &token.label);
    format!(
        "{email} created the agent token {name} for region `{region}` in `{project}`, which is \
         still valid; give its agents a new token first, then revoke it with `vigilmon --project \
         {project} agent token revoke {id}`"
    )
}

fn token_warning(token: &ApiTokenRecord, email: &Email) -> String {
    let (id, role, project) = (token.id, token.role.as_str(), &token.project);
    let name = token_name(id, &token.label);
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

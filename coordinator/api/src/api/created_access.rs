//! Finds the access that would outlast a user's removal or demotion: the tokens that have their address
//! as the label, and the tokens and invitations that they created, directly or with one of those tokens.
//!
//! Of the created tokens, only admin tokens are revoked. One admin has often created those of all
//! pipelines, agents and colleagues, and these cannot export secrets or grant access.

use std::time::Duration;

use vigilmon_common::account::{Email, Member, MemberRole};
use vigilmon_common::id::TokenId;
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::UserAccess;
use vigilmon_store::{AgentTokenRecord, ApiTokenRecord, AuditEntry, PendingId, Role};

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

/// The valid access that originates from a user.
#[derive(Default)]
pub(super) struct CreatedAccess {
    tokens: Vec<(ApiTokenRecord, Origin)>,
    /// The IDs of the `tokens` that end with the user's role.
    revocable: Vec<TokenId>,
    /// Each with the name of its project.
    invitations: Vec<(String, Invitation)>,
    /// About agent tokens and failed searches.
    other_warnings: Vec<String>,
}

impl CreatedAccess {
    /// Call this before the change, because callers can remove themselves.
    pub(super) async fn find(ctx: &Admin, email: &Email, loss: Loss) -> Self {
        let projects = affected_projects(ctx, email, loss);
        let creator = Creator::new(email, oldest_tokens_first(ctx, &projects));
        let (mut sent, mut other_warnings) = (Vec::new(), Vec::new());
        for ctx in &projects {
            let project = ctx.project();
            // An unreadable audit log must not prevent a removal.
            match agent_tokens(ctx, &creator).await {
                Ok(tokens) => other_warnings.extend(
                    tokens
                        .iter()
                        .map(|(it, creator)| agent_token_warning(it, creator, project)),
                ),
                Err(error) => other_warnings.push(format!(
                    "cannot list the agent tokens of {email}: {error}; review `vigilmon --project \
                     {project} agent token list`"
                )),
            }
            match invitations(ctx, &creator).await {
                Ok(invited) => sent.extend(invited.into_iter().map(|it| (project.to_owned(), it))),
                Err(error) => other_warnings.push(format!(
                    "cannot list the invitations of {email}: {error}; review `vigilmon --project \
                     {project} member list`"
                )),
            }
        }
        Self {
            invitations: sent,
            other_warnings,
            ..Self::of_tokens(ctx, creator, &projects)
        }
    }

    /// Only the API tokens, which need no search of the audit log.
    fn of_tokens(ctx: &Admin, creator: Creator<'_>, projects: &[Admin]) -> Self {
        let is_affected = |name: &str| projects.iter().any(|it| it.project() == name);
        let Creator { email, mut tokens } = creator;
        tokens.retain(|(it, origin)| {
            *origin != Origin::Other && it.is_valid(ctx.now()) && is_affected(&it.project)
        });
        let own = ctx.token().map(|it| it.id);
        let revocable = tokens.iter().filter(|(it, origin)| {
            *origin == Origin::User
                && Some(it.id) != own
                && (it.role == Role::Admin || is_personal(it, email))
        });
        let revocable = revocable.map(|it| it.0.id).collect();
        Self {
            tokens,
            revocable,
            ..Self::default()
        }
    }

    /// What the engine revokes in the projects where the user loses the role for it.
    pub(super) fn revocable(&self) -> UserAccess {
        let sent = self.invitations.iter().map(|(_, it)| it);
        let sent = sent.filter(|it| it.origin == Origin::User);
        UserAccess {
            tokens: self.revocable.clone(),
            invitations: sent.map(|it| it.member.clone()).collect(),
        }
    }

    /// A warning for each token and invitation, whether it was revoked or remains.
    pub(super) fn warnings(self, email: &Email, revoked: &UserAccess) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.tokens.iter().map(|(it, origin)| {
            token_warning(it, email, *origin, revoked.tokens.contains(&it.id))
        }));
        for (project, Invitation { member, sender, .. }) in &self.invitations {
            let (invited, role) = (&member.email, member.role);
            if revoked.invitations.contains(member) {
                warnings.push(format!(
                    "canceled the invitation of {invited} to `{project}` as {role}, which {sender} \
                     sent; invite the address again if necessary"
                ));
            } else if invited != email {
                warnings.push(format!(
                    "{sender} invited {invited} to `{project}` as {role}, and the link is still \
                     valid; cancel it with `vigilmon --project {project} member remove {invited}`"
                ));
            }
        }
        warnings.extend(self.other_warnings);
        warnings
    }
}

/// Returns a function that describes each API token that a member's new role or removal would revoke.
/// The projects and tokens are read once, because a page lists many members.
pub fn revocation_preview(ctx: &Admin) -> impl Fn(&Email, Option<MemberRole>) -> Vec<String> {
    let projects = administered_projects(ctx);
    let tokens = oldest_tokens_first(ctx, &projects);
    move |email, role| {
        let is_direct =
            |it: &ApiTokenRecord| it.created_by == email.as_str() || is_personal(it, email);
        if !tokens.iter().any(is_direct) {
            return Vec::new();
        }
        let creator = Creator::new(email, tokens.clone());
        let candidates = CreatedAccess::of_tokens(ctx, creator, &projects).revocable;
        let lost = ctx.lost_tokens(email, role, &candidates);
        lost.iter().map(token_subject).collect()
    }
}

/// The tokens of `projects` and of `default`.
fn oldest_tokens_first(ctx: &Admin, projects: &[Admin]) -> Vec<ApiTokenRecord> {
    let others = projects.iter().filter(|it| it.project() != DEFAULT_PROJECT);
    let mut all = ctx.default_project_tokens();
    all.extend(others.flat_map(|it| it.directory().api_tokens()));
    all.sort_by_key(|token| token.created_at);
    all
}

/// The projects to which a role in the selected project can apply.
fn administered_projects(ctx: &Admin) -> Vec<Admin> {
    let names = match ctx.project() {
        DEFAULT_PROJECT => Vec::from_iter(ctx.projects().iter().map(|it| it.0.name.to_string())),
        name => vec![name.to_owned()],
    };
    let select = |name: &String| Admin::try_from(&Viewer::clone(ctx).in_project(name).ok()?).ok();
    names.iter().filter_map(select).collect()
}

fn affected_projects(ctx: &Admin, email: &Email, loss: Loss) -> Vec<Admin> {
    let is_affected = |it: &Admin| {
        loss == Loss::Account
            || it.project() == ctx.project()
            || it.member_role(email) != Some(MemberRole::Admin)
    };
    let projects = administered_projects(ctx).into_iter();
    projects.filter(is_affected).collect()
}

struct Invitation {
    member: Member,
    origin: Origin,
    /// See [`Origin::subject`].
    sender: String,
}

/// Only the audit log records who sent an invitation.
async fn invitations(ctx: &Admin, creator: &Creator<'_>) -> Result<Vec<Invitation>> {
    let mut found = Vec::new();
    for member in ctx.members_after("", usize::MAX) {
        if member.is_active() {
            continue;
        }
        let after = member.created_at + Duration::from_millis(1);
        let entries = ctx.audit((after, PendingId::START), ENTRIES_MAX).await?;
        let entry = entries
            .iter()
            .find(|it| it.action == "member.invite" && it.name == member.email.as_str());
        if let Some((origin, sender)) = entry.and_then(|it| creator.author(it, ctx.project())) {
            found.push(Invitation {
                member,
                origin,
                sender,
            });
        }
    }
    Ok(found)
}

/// Only the audit log records who created an agent token.
async fn agent_tokens(
    ctx: &Admin,
    creator: &Creator<'_>,
) -> Result<Vec<(AgentTokenRecord, String)>> {
    let mut valid = ctx.directory().agent_tokens();
    valid.retain(|it| it.is_valid(ctx.now()));
    let mut found = Vec::new();
    for token in valid {
        let entry = creation_entry(ctx, &token).await?;
        if let Some((_, author)) = entry.and_then(|it| creator.author(&it, ctx.project())) {
            found.push((token, author));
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

fn agent_token_warning(token: &AgentTokenRecord, creator: &str, project: &str) -> String {
    let (id, region) = (token.id, &token.region);
    let name = token_name(id, &token.label);
    format!(
        "{creator} created the agent token {name} for region `{region}` in `{project}`, which is \
         still valid; give its agents a new token first, then revoke it with `vigilmon --project \
         {project} agent token revoke {id}`"
    )
}

fn token_subject(token: &ApiTokenRecord) -> String {
    let (role, name) = (token.role.as_str(), token_name(token.id, &token.label));
    format!("the {role} token {name} in `{}`", token.project)
}

fn token_warning(
    token: &ApiTokenRecord,
    email: &Email,
    origin: Origin,
    is_revoked: bool,
) -> String {
    let (id, project, subject) = (token.id, &token.project, token_subject(token));
    let creator = origin.subject(email, &token.created_by);
    let replace = "create a new token for any script that uses it";
    let revoke = format!("revoke it with `vigilmon --project {project} token revoke {id}`");
    match (is_revoked, is_personal(token, email)) {
        (true, true) => format!("revoked {subject}; {replace}"),
        (true, false) if token.created_by == email.as_str() => {
            format!("revoked {subject}, which {email} created; {replace}")
        }
        (true, false) => format!("revoked {subject}, which was created with {creator}; {replace}"),
        (false, true) => format!("{subject} is still valid; {revoke}"),
        (false, false) => format!("{creator} created {subject}, which is still valid; {revoke}"),
    }
}

/// Whether the token's label starts with the user's address. Later in a label, as in `prometheus
/// (lead@example.org)`, an address names the owner of a service that must keep working.
fn is_personal(token: &ApiTokenRecord, email: &Email) -> bool {
    let first_word = token.label.split_whitespace().next().unwrap_or_default();
    Email::parse(first_word.trim_end_matches([':', ','])).is_ok_and(|it| it == *email)
}

/// Whether a token or an invitation originates from the user.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Origin {
    User,
    /// Its creator's label belonged both to a token of the user and to someone else's, one of them in
    /// `default`. It is only listed, because a revocation cannot be undone.
    Ambiguous,
    Other,
}

impl Origin {
    /// The subject of a sentence about a creation by `actor`.
    fn subject(self, email: &Email, actor: &str) -> String {
        match self {
            Self::User if actor == email.as_str() => email.to_string(),
            Self::User => format!("the token `{}`", actor.trim_suffix(" (token)")),
            Self::Ambiguous | Self::Other => format!("{email} may have"),
        }
    }
}

/// A user, and the origin of each token, even if it is no longer valid.
struct Creator<'a> {
    email: &'a Email,
    tokens: Vec<(ApiTokenRecord, Origin)>,
}

impl<'a> Creator<'a> {
    fn new(email: &'a Email, oldest_first: Vec<ApiTokenRecord>) -> Self {
        let tokens = Vec::new();
        let mut creator = Self { email, tokens };
        for token in oldest_first {
            let origin = match is_personal(&token, email) {
                true => Origin::User,
                false => creator.origin(&token.created_by, &token.project, token.created_at),
            };
            creator.tokens.push((token, origin));
        }
        creator
    }

    /// The origin and the [subject](Origin::subject) of an action, unless it was someone else's.
    fn author(&self, entry: &AuditEntry, project: &str) -> Option<(Origin, String)> {
        let origin = self.origin(&entry.actor, project, entry.at);
        (origin != Origin::Other).then(|| (origin, origin.subject(self.email, &entry.actor)))
    }

    /// Whom a name in a project's audit log meant. Labels can be reused after a revocation.
    fn origin(&self, actor: &str, project: &str, at: Time) -> Origin {
        if actor == self.email.as_str() {
            return Origin::User;
        }
        let is_actor = |token: &ApiTokenRecord| {
            let is_named = match token.label.as_str() {
                "" => actor == token.id.to_string(),
                label => actor == label || actor.strip_suffix(" (token)") == Some(label),
            };
            let end = token.revoked_at.or(token.expires_at);
            is_named
                && token.role == Role::Admin
                && [project, DEFAULT_PROJECT].contains(&token.project.as_str())
                && (token.created_at..=end.unwrap_or(Time::FAR_FUTURE)).contains(&at)
        };
        let actors = self.tokens.iter().filter(|it| is_actor(&it.0));
        let merge = |one: Origin, other: Origin| if one == other { one } else { Origin::Ambiguous };
        actors.map(|it| it.1).reduce(merge).unwrap_or(Origin::Other)
    }
}

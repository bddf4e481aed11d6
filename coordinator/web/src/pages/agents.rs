//! The project's agents by region, with problems first.

use std::collections::{BTreeMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use askama::Template;
use axum::extract::State;
use vigilmon_api::api;
use vigilmon_api::api::{Admin, AgentView, Resources, Viewer};
use vigilmon_common::id::IncidentId;
use vigilmon_common::name::Region;
use vigilmon_common::plural::pluralize;
use vigilmon_common::project::Project;
use vigilmon_common::time::Time;
use vigilmon_proto::{convert, v1};

use self::condition::{AgentState, Problem, Quarantines};
use self::revoke::{Confirmation, RegionUse};
use super::{Frame, PageResult, Pages, RenderMode};
use crate::pages::components::code_spans::CodeSpans;
use crate::pages::components::format::HtmlTime;

pub(super) mod add;
mod condition;
mod handoff;
pub(super) mod region;
pub(super) mod revoke;

/// New join tokens that have not been displayed yet.
pub(super) type JoinTokens = handoff::Handoff<add::Instructions>;

/// The entry in the navigation.
const HERE: &str = "agents";
/// The most unused tokens that are listed.
const UNUSED_TOKENS_MAX: usize = 50;

#[derive(Template)]
#[template(path = "pages/agents.html", blocks = ["main"])]
struct AgentsPage {
    frame: Frame,
    /// The REST URL that creates an agent token in this project.
    token_url: String,
    example_region: String,
    verdict: (&'static str, String),
    regions: Vec<RegionCard>,
    shared: Vec<SharedRegion>,
    /// The names of the regions that `vigilmon up` simulates.
    simulated: Vec<String>,
    /// A warning if the built-in regions can form a quorum without a remote region.
    outvoted: Option<CodeSpans>,
    /// The number of the project's monitors, including paused ones.
    monitors: usize,
    /// Valid tokens that no agent uses, newest first. Empty unless the user is an admin.
    unused_tokens: Vec<AgentToken>,
    unlisted_tokens: usize,
}

/// A region that the operator shares with this project. Its agents are hidden.
struct SharedRegion {
    id: Region,
    name: String,
    quarantine: Option<IncidentId>,
}

struct RegionCard {
    id: String,
    name: String,
    summary: String,
    /// `shared` or `private`. Empty outside `default`, where no region can be shared.
    sharing: &'static str,
    /// The state by which regions are sorted.
    worst: AgentState,
    /// The number of monitors that use it, including paused ones.
    monitors: usize,
    /// Whether it has an agent that is not revoked, or a valid token.
    has_credentials: bool,
    would_make_two_regions: bool,
    agents: Vec<AgentRow>,
}

struct AgentRow {
    id: String,
    name: String,
    state: AgentState,
    is_connected: bool,
    since: HtmlTime,
    monitors: String,
    build: String,
    /// `None` unless the agent is connected and the user is an admin.
    peer_address: Option<IpAddr>,
    load: String,
    problems: Vec<Problem>,
    /// `None` if the agent is already revoked.
    revoke: Option<Confirmation>,
}

struct AgentToken {
    id: String,
    region: String,
    /// Empty if any name can use the token.
    agent_name: String,
    label: String,
    created: Option<HtmlTime>,
    is_valid: bool,
}

impl AgentToken {
    /// The project's agent tokens, newest first.
    async fn list(ctx: &Admin) -> api::Result<Vec<Self>> {
        let request = v1::ListAgentTokensRequest::default();
        let tokens = api::fleet::list_agent_tokens(ctx, request).await?.tokens;
        let now = ctx.now();
        let of = |token: v1::AgentToken| Self {
            is_valid: token.revoke_time.is_none()
                && token.expire_time.is_none_or(|at| convert::time(&at) > now),
            created: token
                .create_time
                .as_ref()
                .map(convert::time)
                .map(HtmlTime::ago),
            id: token.id,
            region: token.region,
            agent_name: token.agent_name,
            label: token.label,
        };
        Ok(tokens.into_iter().map(of).collect())
    }
}

pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, HERE, "Agents");
    let admin = Admin::try_from(&ctx).ok();
    let mut tokens = match &admin {
        Some(admin) => AgentToken::list(admin).await?,
        None => Vec::new(),
    };
    tokens.retain(|token| token.is_valid);
    let simulated = ctx.simulated_regions();
    let outvoted = api::fleet::outvoted_regions(&ctx).await?;
    let (quarantines, now) = (condition::quarantines(&ctx), ctx.now());
    let fleet = Fleet {
        resources: ctx.resources(),
        admin: admin.as_ref(),
        tokens: tokens.iter().map(|it| (it.id.as_str(), it)).collect(),
        quarantines,
        now,
    };
    let (regions, shared, used) = (fleet.cards(), fleet.shared(), fleet.used_tokens());
    let simulated = simulated.iter().map(|id| fleet.resources.display_name(id));
    let (simulated, monitors) = (simulated.collect(), fleet.resources.monitor_count());
    drop(fleet);

    tokens.retain(|token| !used.contains(&token.id));
    let unlisted_tokens = tokens.len().saturating_sub(UNUSED_TOKENS_MAX);
    tokens.truncate(UNUSED_TOKENS_MAX);
    let public_url = pages.public_url.as_str().trim_end_matches('/');
    let project = &frame.project.name;
    let page = AgentsPage {
        token_url: format!("{public_url}/api/v1/agent-tokens?project={project}"),
        example_region: example_region(&frame.project),
        frame,
        verdict: verdict(&regions, shared.len()),
        regions,
        shared,
        simulated,
        outvoted: outvoted.map(|(problem, fix)| CodeSpans::sentence(&format!("{problem}; {fix}"))),
        monitors,
        unused_tokens: tokens,
        unlisted_tokens,
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

/// A region ID that is probably free. Region IDs are unique across projects.
fn example_region(project: &Project) -> String {
    if project.id.is_default() {
        return "frankfurt".to_owned();
    }
    let id = format!("{}-office", project.name);
    Region::parse(&id).map_or_else(|_| project.name.to_string(), |_| id)
}

const fn sharing(is_private: bool) -> &'static str {
    if is_private { "private" } else { "shared" }
}

fn verdict(regions: &[RegionCard], shared: usize) -> (&'static str, String) {
    let agents = regions.iter().flat_map(|region| &region.agents);
    let agents = agents.filter(|agent| agent.state != AgentState::Revoked);
    let total = agents.clone().count();
    let connected = agents.clone().filter(|agent| agent.is_connected).count();
    let impaired = agents.filter(|it| it.state < AgentState::Connected).count();
    let all = pluralize(total, "agent");
    match total {
        0 if shared > 0 => ("unknown", pluralize(shared, "shared region")),
        0 => ("unknown", "No agents yet".to_owned()),
        _ if connected < total => ("degraded", format!("{connected} of {all} connected")),
        _ if impaired > 0 => (
            "degraded",
            format!("{all} connected, {impaired} with problems"),
        ),
        _ => ("up", format!("{all} connected")),
    }
}

/// Everything that the list is built from.
struct Fleet<'a> {
    resources: Resources<'a>,
    admin: Option<&'a Admin>,
    /// The valid tokens by ID.
    tokens: BTreeMap<&'a str, &'a AgentToken>,
    quarantines: Quarantines,
    now: Time,
}

impl Fleet<'_> {
    fn shared(&self) -> Vec<SharedRegion> {
        let region = |id: Region| SharedRegion {
            name: self.resources.display_name(&id),
            quarantine: self.quarantines.get(&id).copied(),
            id,
        };
        let ids = self.resources.shared_region_ids();
        ids.into_iter().map(region).collect()
    }

    /// The IDs of the tokens of agents that are not revoked.
    fn used_tokens(&self) -> HashSet<String> {
        let records = self.resources.agents().values().map(|agent| &agent.record);
        let active = records.filter(|record| record.revoked_at.is_none());
        active.map(|record| record.token.to_string()).collect()
    }

    fn cards(&self) -> Vec<RegionCard> {
        let card = |region| self.card(region);
        let mut cards: Vec<RegionCard> = self.resources.regions().keys().map(card).collect();
        cards.sort_by_key(|card| card.worst);
        cards
    }

    fn card(&self, region: &Region) -> RegionCard {
        let count = self
            .resources
            .region_counts()
            .get(region)
            .copied()
            .unwrap_or_default();
        let monitors = count.active;
        let agents = self.resources.agents().values();
        let agents = agents.filter(|agent| agent.record.region == *region);
        let active = agents.clone().filter(|it| it.record.revoked_at.is_none());
        let usage = RegionUse {
            agents: active.collect(),
            monitors,
        };
        let mut rows: Vec<AgentRow> = agents.map(|agent| self.row(agent, &usage)).collect();
        rows.sort_by(|a, b| (a.state, &a.name).cmp(&(b.state, &b.name)));
        let connected = rows.iter().filter(|row| row.is_connected).count();
        let has_token = self.tokens.values().any(|it| it.region == region.as_str());
        let record = self.resources.regions().get(region);
        RegionCard {
            sharing: record
                .filter(|it| it.project.is_default())
                .map_or("", |it| sharing(it.private)),
            monitors: count.monitors,
            has_credentials: has_token || !usage.agents.is_empty(),
            would_make_two_regions: count.monitors < self.resources.monitor_count()
                && region::would_make_two_regions(&self.resources, region.as_str()),
            id: region.to_string(),
            name: self.resources.display_name(region),
            summary: match connected {
                0 if rows.is_empty() && monitors == 0 => String::new(),
                0 => "no agents connected, so this region cannot vote".to_owned(),
                count => format!("{} connected", pluralize(count, "agent")),
            },
            worst: match rows.first() {
                _ if connected == 0 && monitors > 0 => AgentState::Disconnected,
                Some(row) => row.state,
                None => AgentState::Revoked,
            },
            agents: rows,
        }
    }

    fn row(&self, agent: &AgentView, region: &RegionUse) -> AgentRow {
        let record = &agent.record;
        let problems = condition::problems(agent, &self.resources, &self.quarantines, self.now);
        let token = self.tokens.get(record.token.to_string().as_str()).copied();
        let is_active = record.revoked_at.is_none();
        AgentRow {
            id: record.id.to_string(),
            name: record.name.to_string(),
            state: problems
                .first()
                .map_or(AgentState::Connected, |it| it.state),
            is_connected: agent.session.is_some(),
            since: record
                .revoked_at
                .map_or(HtmlTime::ongoing(agent.since), HtmlTime::ago),
            monitors: pluralize(agent.monitors, "monitor"),
            build: record.build.clone(),
            peer_address: self.admin.and_then(|admin| admin.peer_address(agent)),
            load: load(agent).unwrap_or_default(),
            problems,
            revoke: is_active.then(|| Confirmation::of(agent, region, token)),
        }
    }
}

/// Leaves out short delays and results in transit, which every healthy agent has.
fn load(agent: &AgentView) -> Option<String> {
    const DELAY_MIN: Duration = Duration::from_secs(1);
    const BACKLOG_MIN: u64 = 1000;
    let health = agent.health.as_ref().filter(|_| agent.session.is_some())?;
    let mut load = if health.lateness_max < DELAY_MIN {
        "Checks start on time".to_owned()
    } else {
        let delay = vigilmon_common::duration::rounded(health.lateness_max);
        format!("Checks start up to {delay} late")
    };
    if health.skipped > 0 {
        load += &format!(", {} skipped", health.skipped);
    }
    if health.unacked >= BACKLOG_MIN {
        load += &format!(", {} not yet stored", pluralize(health.unacked, "result"));
    }
    Some(load)
}

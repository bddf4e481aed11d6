//! The API methods for agents, regions, agent tokens and coordinators.

use vigilmon_common::cluster::CoordinatorRecord;
use vigilmon_common::fleet::built_in::{self, BuiltInQuorum};
use vigilmon_common::fleet::coverage;
use vigilmon_common::id::TokenId;
use vigilmon_common::name::{self, Region};
use vigilmon_common::problem::Problems;
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_common::session::assignment::{MonitorRejectionReason, Reject};
use vigilmon_engine::engine::{AgentState, AgentView, Directory, RegionSettings};
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;
use vigilmon_store::{AgentTokenRecord, RegionRecord};

use super::warnings::add_warning;
use super::{Admin, ApiError, Object, Result, Viewer, error, names};

mod enrollment;

use enrollment::TokenRequest;
pub use enrollment::default_join_addresses;

/// The label of the tokens that `vigilmon up` creates for its own agents. When it starts, it replaces
/// those that are revoked.
pub const BUILT_IN_LABEL: &str = "vigilmon up";

/// The maximum number of rejected monitors per agent in a response.
const REJECTED_MAX: usize = 100;
/// The most monitors whose votes [`outvoted_regions`] reads, because a live page calls it.
const VIEWS_MAX: usize = 1000;

pub(crate) async fn list_agents(
    ctx: &Viewer,
    request: v1::ListAgentsRequest,
) -> Result<v1::ListAgentsResponse> {
    let (region, admin) = (request.region, Admin::try_from(ctx).ok());
    let directory = ctx.directory();
    let in_region =
        |agent: &&AgentView| region.is_empty() || agent.record.region.as_str() == region;
    let mut agents: Vec<&AgentView> = directory.agents().values().filter(in_region).collect();
    agents.sort_by_key(|agent| (&agent.record.region, &agent.record.name, agent.record.id));
    let agents = agents
        .into_iter()
        .map(|agent| agent_to_wire(&directory, agent, admin.as_ref()));
    let agents = agents.collect();
    Ok(v1::ListAgentsResponse { agents })
}

pub(crate) async fn list_coordinators(
    ctx: &Viewer,
    _: v1::ListCoordinatorsRequest,
) -> Result<v1::ListCoordinatorsResponse> {
    require_default_project(ctx, "list coordinators")?;
    let all = ctx.coordinators().await?;
    let coordinators = all.into_iter().map(coordinator_to_wire).collect();
    Ok(v1::ListCoordinatorsResponse { coordinators })
}

pub(crate) async fn get_agent(ctx: &Viewer, request: v1::GetAgentRequest) -> Result<v1::Agent> {
    let admin = Admin::try_from(ctx).ok();
    let directory = ctx.directory();
    let agent = directory.find_agent(&request.r#ref)?;
    Ok(agent_to_wire(&directory, agent, admin.as_ref()))
}

pub(crate) async fn list_regions(
    ctx: &Viewer,
    _: v1::ListRegionsRequest,
) -> Result<v1::ListRegionsResponse> {
    let directory = ctx.directory();
    let mut regions: Vec<&RegionRecord> = directory.usable_regions().collect();
    regions.sort_by_key(|record| &record.region);
    let regions = regions
        .into_iter()
        .map(|region| region_to_wire(&directory, region));
    Ok(v1::ListRegionsResponse {
        regions: regions.collect(),
    })
}

pub(crate) async fn create_region(
    ctx: &Admin,
    request: v1::CreateRegionRequest,
) -> Result<v1::Region> {
    let (region, shown) = new_region(&request)?;
    let settings = RegionSettings {
        display_name: Some(shown),
        private: Some(request.private),
    };
    let created = ctx.create_region(region, settings).await?;
    Ok(region_to_wire(&ctx.directory(), &created))
}

pub(crate) async fn validate_create_region(
    ctx: &Admin,
    request: v1::CreateRegionRequest,
) -> Result<()> {
    let taken = names::in_use(ctx, Object::Region, &request.id, "");
    error::combine_problems(taken, new_region(&request))
}

pub async fn update_region(ctx: &Admin, request: v1::UpdateRegionRequest) -> Result<v1::Region> {
    let region = own_region(ctx, &request.id)?;
    let after = ctx
        .change_region(region, changed_settings(&request)?)
        .await?;
    Ok(region_to_wire(&ctx.directory(), &after))
}

pub(crate) async fn validate_update_region(
    _: &Admin,
    request: v1::UpdateRegionRequest,
) -> Result<()> {
    changed_settings(&request).map(drop)
}

pub async fn delete_region(
    ctx: &Admin,
    request: v1::DeleteRegionRequest,
) -> Result<v1::DeleteRegionResponse> {
    let region = own_region(ctx, &request.id)?;
    ctx.remove_region(region).await?;
    Ok(v1::DeleteRegionResponse {})
}

pub async fn revoke_agent(ctx: &Admin, request: v1::RevokeAgentRequest) -> Result<v1::Agent> {
    let agent = ctx.revoke_agent(&request.r#ref).await?;
    let warning = vacancy_warning(ctx, &agent.record.region);
    let directory = ctx.directory();
    Ok(v1::Agent {
        warning,
        ..agent_to_wire(&directory, &agent, Some(ctx))
    })
}

pub(crate) async fn create_agent_token(
    ctx: &Admin,
    request: v1::CreateAgentTokenRequest,
) -> Result<v1::CreateAgentTokenResponse> {
    create_agent_token_with_sharing(ctx, request, false).await
}

/// Creates an agent token, and its region if necessary. `private` applies only to a new region.
pub async fn create_agent_token_with_sharing(
    ctx: &Admin,
    request: v1::CreateAgentTokenRequest,
    private: bool,
) -> Result<v1::CreateAgentTokenResponse> {
    let valid = TokenRequest::validate(ctx, &request).await?;
    let (region, agent_name) = (valid.region.clone(), valid.agent_name.clone());
    let (label, ttl) = (valid.label.clone(), valid.ttl);
    let (record, secret) = ctx
        .create_agent_token_for(region, agent_name, label, ttl, private)
        .await?;
    let mut warning = idle_warning(ctx, &record.region);
    if let Some(built_in) = built_in::name_warning(ctx.built_in_regions(), &record.region) {
        add_warning(&mut warning, &built_in);
    }
    let token = Some(v1::AgentToken {
        warning,
        ..token_to_wire(&record)
    });
    Ok(v1::CreateAgentTokenResponse {
        token,
        join_token: valid.join_token(&secret)?,
        secret,
    })
}

pub async fn validate_agent_token(ctx: &Admin, request: v1::CreateAgentTokenRequest) -> Result<()> {
    TokenRequest::validate(ctx, &request).await.map(drop)
}

pub async fn list_agent_tokens(
    ctx: &Admin,
    _: v1::ListAgentTokensRequest,
) -> Result<v1::ListAgentTokensResponse> {
    let tokens = ctx.directory().agent_tokens();
    let tokens = tokens.iter().map(token_to_wire).collect();
    Ok(v1::ListAgentTokensResponse { tokens })
}

pub async fn revoke_agent_token(
    ctx: &Admin,
    request: v1::RevokeAgentTokenRequest,
) -> Result<v1::AgentToken> {
    let reference = request.r#ref;
    if reference.parse::<TokenId>().is_err() {
        return Err(error::not_found(Object::AgentToken, &reference));
    }
    let (record, disconnected) = ctx.revoke_agent_token(&reference).await?;
    Ok(v1::AgentToken {
        warning: vacancy_warning(ctx, &record.region),
        disconnected_agents: disconnected.iter().map(ToString::to_string).collect(),
        ..token_to_wire(&record)
    })
}

/// The problem and its fix, if the built-in regions can form a quorum without a monitor's remote region.
pub async fn outvoted_regions(ctx: &Viewer) -> Result<Option<(String, String)>> {
    let built_in = ctx.built_in_regions();
    if built_in.len() < 2 {
        return Ok(None);
    }
    let candidates: Vec<_> = {
        let directory = ctx.directory();
        let active = directory.monitors().filter(|it| !it.paused);
        let found =
            active.filter(|it| built_in::can_outvote(built_in, it.spec.quorum, &it.spec.regions));
        found.cloned().collect()
    };
    let ids: Vec<_> = candidates.iter().take(VIEWS_MAX).map(|it| it.id).collect();
    let views = ctx.views(Some(&ids)).await?;
    let mut outvoted = BuiltInQuorum::new(built_in);
    for monitor in &candidates {
        let spec = &monitor.spec;
        outvoted.add(
            &spec.name,
            spec.quorum,
            &spec.regions,
            views.get(&monitor.id),
        );
    }
    Ok(outvoted.warning())
}

/// Empty unless active monitors use the region and it has no agent.
fn vacancy_warning(ctx: &Viewer, region: &Region) -> String {
    let directory = ctx.directory();
    let with_agents = directory.regions_with_agents(ctx.now());
    let all = directory.monitors();
    let users = all.filter(|it| !it.paused && it.spec.regions.contains(region));
    let users = users.map(|monitor| monitor.spec.expand());
    coverage::vacancy_warning(region, users, &with_agents).unwrap_or_default()
}

/// Empty unless monitors exist and none of them uses the region.
fn idle_warning(ctx: &Viewer, region: &Region) -> String {
    let directory = ctx.directory();
    if directory.monitor_count() == 0 || directory.region_counts().contains_key(region) {
        return String::new();
    }
    format!(
        "no existing monitor uses {region}; after its agent has connected, and if it can reach \
         the targets, run `vigilmon region assign {region}`"
    )
}

/// The ID and display name of a new region.
fn new_region(request: &v1::CreateRegionRequest) -> Result<(Region, Option<String>)> {
    let shown = display_name(&request.display_name);
    match Region::parse(&request.id) {
        Ok(region) => Ok((region, shown?)),
        Err(cause) => {
            let mut problems = Problems::none();
            problems.add("name", "is not a valid region name", cause.to_string());
            Err(error::merge_problems(problems, shown).into())
        }
    }
}

/// The ID of a region to change. A malformed ID and a shared region are reported as not found.
fn own_region(ctx: &Viewer, text: &str) -> Result<Region> {
    let region = Region::parse(text).map_err(|_| error::not_found(Object::Region, text))?;
    if !ctx.directory().is_shared(&region) {
        return Ok(region);
    }
    Err(ApiError::NotFound {
        object: Object::Region,
        reference: region.to_string(),
        message: format!(
            "`{region}` is a shared region; only operators can change it, in project `{DEFAULT_PROJECT}`"
        ),
    })
}

/// The settings that the request's update mask selects. An empty mask selects the display name.
fn changed_settings(request: &v1::UpdateRegionRequest) -> Result<RegionSettings> {
    let paths = request
        .update_mask
        .as_ref()
        .map_or(&[][..], |mask| &mask.paths);
    let selects = |field: &str| paths.iter().any(|path| path == field);
    let mut problems = Problems::none();
    if paths
        .iter()
        .any(|path| !["display_name", "private"].contains(&path.as_str()))
    {
        problems.add(
            "update_mask",
            "contains an unknown field",
            "use display_name or private",
        );
    }
    let shown =
        (paths.is_empty() || selects("display_name")).then(|| display_name(&request.display_name));
    if !problems.is_empty() {
        return Err(error::merge_problems(problems, shown.transpose()).into());
    }
    Ok(RegionSettings {
        display_name: shown.transpose()?,
        private: selects("private").then_some(request.private),
    })
}

/// Restricts an action that concerns the whole installation to the `default` project.
pub(super) fn require_default_project(ctx: &Viewer, action: &str) -> Result<()> {
    if ctx.project() == DEFAULT_PROJECT {
        return Ok(());
    }
    Err(ApiError::Denied {
        message: format!("only project `{DEFAULT_PROJECT}` can {action}"),
        hint: "use a token of that project",
    })
}

fn display_name(text: &str) -> Result<Option<String>> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    name::display_name(text).map(Some).map_err(|error| {
        error::invalid_field(
            "display_name",
            "is not a valid display name",
            &error.to_string(),
        )
    })
}

fn region_to_wire(directory: &Directory, record: &RegionRecord) -> v1::Region {
    let (agents_connected, agents_lost) = directory.agent_counts(&record.region);
    v1::Region {
        id: record.region.to_string(),
        display_name: directory.display_name(&record.region),
        agents_connected,
        agents_lost,
        private: record.private || !record.project.is_default(),
    }
}

fn coordinator_to_wire(one: CoordinatorRecord) -> v1::Coordinator {
    let role = if one.leads {
        v1::CoordinatorRole::Leader
    } else {
        v1::CoordinatorRole::Standby
    };
    v1::Coordinator {
        gone: one.is_gone(),
        name: one.member.identity.name,
        address: one.member.identity.address,
        version: one.member.version,
        role: role.into(),
        since: Some(timestamp(one.since)),
        last_seen: Some(timestamp(one.last_seen)),
    }
}

/// Includes the peer address only if the caller is an admin.
fn agent_to_wire(directory: &Directory, agent: &AgentView, admin: Option<&Admin>) -> v1::Agent {
    let state = match agent.state() {
        AgentState::Revoked => v1::AgentState::Revoked,
        AgentState::Connected => v1::AgentState::Connected,
        AgentState::Lost => v1::AgentState::Lost,
    };
    let rejected = directory.rejected_by(agent);
    let peer = admin.and_then(|admin| admin.peer_address(agent));
    let faults = agent.health.iter().flat_map(|health| &health.faults);
    v1::Agent {
        id: agent.record.id.to_string(),
        name: agent.record.name.to_string(),
        region: agent.record.region.to_string(),
        state: state.into(),
        since: Some(timestamp(agent.record.revoked_at.unwrap_or(agent.since))),
        build: agent.record.build.clone(),
        monitors: count(agent.monitors),
        rejected: rejected
            .iter()
            .take(REJECTED_MAX)
            .map(|reject| rejected_to_wire(directory, reject))
            .collect(),
        faults: faults.map(Into::into).collect(),
        token: agent.record.token.to_string(),
        peer_address: peer.map(|peer| peer.to_string()).unwrap_or_default(),
        rejected_total: count(rejected.len()),
        warning: String::new(),
    }
}

fn rejected_to_wire(directory: &Directory, reject: &Reject) -> v1::RejectedMonitor {
    let reason = match reject.reason {
        MonitorRejectionReason::Unsupported => v1::RejectionReason::Unsupported,
        MonitorRejectionReason::AddressDenied => v1::RejectionReason::AddressDenied,
        MonitorRejectionReason::Limit => v1::RejectionReason::Limit,
        MonitorRejectionReason::Invalid => v1::RejectionReason::Invalid,
    };
    let monitor = directory.monitor_by_id(reject.monitor);
    v1::RejectedMonitor {
        name: monitor
            .map(|monitor| monitor.spec.name.to_string())
            .unwrap_or_default(),
        monitor: reject.monitor.to_string(),
        reason: reason.into(),
        text: reject.text.clone(),
    }
}

fn token_to_wire(token: &AgentTokenRecord) -> v1::AgentToken {
    v1::AgentToken {
        id: token.id.to_string(),
        region: token.region.to_string(),
        create_time: Some(timestamp(token.created_at)),
        revoke_time: token.revoked_at.map(timestamp),
        expire_time: token.expires_at.map(timestamp),
        label: token.label.clone(),
        agent_name: token
            .agent_name
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default(),
        warning: String::new(),
        disconnected_agents: Vec::new(),
    }
}

fn count(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}

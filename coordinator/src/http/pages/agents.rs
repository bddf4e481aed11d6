//! Agents, by region: who is here, who is not, and how they fare.

use askama::Template;
use axum::extract::State;
use axum::response::Response;
use vigilmon_common::name::Region;
use vigilmon_common::plural::counted;

use super::format::When;
use super::{Frame, Pages, Wanted};
use crate::api::{AgentView, Resources, Viewer};

/// Monitors that an agent cannot check, of which it is said why.
const REJECTS: usize = 5;

struct AgentRow {
    id: String,
    name: String,
    state: &'static str,
    since: When,
    monitors: String,
    build: String,
    load: String,
    faults: Vec<String>,
}

struct RegionCard {
    id: String,
    name: String,
    summary: String,
    agents: Vec<AgentRow>,
}

#[derive(Template)]
#[template(path = "pages/agents.html", blocks = ["main"])]
struct AgentsPage {
    frame: Frame,
    /// The REST URL that creates an agent token in this project.
    token_url: String,
    verdict: (&'static str, String),
    regions: Vec<RegionCard>,
    /// The ID and display name of each region that the operator shares with this project.
    shared: Vec<(Region, String)>,
}

impl AgentsPage {
    /// An ID that is probably free. Region IDs are unique across projects.
    fn example_region(&self) -> String {
        let name = &self.frame.project.name;
        let id = format!("{name}-office");
        Region::parse(&id).map_or_else(|_| name.to_string(), |_| id)
    }
}

/// The page of agents.
pub(super) async fn page(State(pages): State<Pages>, ctx: Viewer, wanted: Wanted) -> Response {
    let frame = Frame::new(&pages, &ctx, "agents", "Agents");
    let page = {
        let directory = ctx.resources();
        let regions = directory.regions().keys();
        let shared = directory.shared_region_ids().into_iter();
        let shared: Vec<_> = shared
            .map(|id| (id.clone(), directory.display_name(&id)))
            .collect();
        let public_url = pages.public_url.as_str().trim_end_matches('/');
        let project = &frame.project.name;
        let token_url = format!("{public_url}/api/v1/agent-tokens?project={project}");
        AgentsPage {
            token_url,
            frame,
            verdict: verdict(&directory, shared.len()),
            shared,
            regions: regions.map(|region| card(region, &directory)).collect(),
        }
    };
    wanted.answer(&page.frame, &page, &page.as_main())
}

fn state(agent: &AgentView) -> &'static str {
    match (agent.record.revoked_at, agent.session) {
        (Some(_), _) => "revoked",
        (None, Some(_)) => "connected",
        (None, None) => "lost",
    }
}

fn verdict(directory: &Resources, shared: usize) -> (&'static str, String) {
    let agents = directory.agents().values();
    let (mut here, mut lost) = (0, 0);
    for agent in agents {
        here += usize::from(state(agent) == "connected");
        lost += usize::from(state(agent) == "lost");
    }
    match (here, lost) {
        (0, 0) if shared > 0 => ("unknown", counted(shared, "shared region")),
        (0, 0) => ("unknown", "No agents yet".to_owned()),
        (here, 0) => ("up", format!("{} connected", counted(here, "agent"))),
        (here, lost) => {
            let all = counted(here + lost, "agent");
            ("degraded", format!("{here} of {all} connected"))
        }
    }
}

fn card(region: &Region, directory: &Resources) -> RegionCard {
    let agents = directory.agents().values();
    let mut agents: Vec<&AgentView> = agents.filter(|a| a.record.region == *region).collect();
    // Who is missing comes first; who may not come back comes last.
    agents.sort_by_key(|a| {
        let place = match state(a) {
            "lost" => 0,
            "connected" => 1,
            _ => 2,
        };
        (place, a.record.name.clone())
    });
    let here = agents.iter().filter(|a| a.session.is_some()).count();
    RegionCard {
        id: region.to_string(),
        name: directory.display_name(region),
        summary: match here {
            0 if agents.is_empty() => String::new(),
            0 => "no agents connected, so this region cannot vote".to_owned(),
            here => format!("{} connected", counted(here, "agent")),
        },
        agents: agents.into_iter().map(|a| row(a, directory)).collect(),
    }
}

fn row(agent: &AgentView, directory: &Resources) -> AgentRow {
    let health = agent.health.as_ref().filter(|_| agent.session.is_some());
    let mut faults: Vec<String> = health
        .map(|health| health.faults.iter().map(ToString::to_string).collect())
        .unwrap_or_default();
    let rejected = directory.rejected_by(agent);
    for reject in rejected.iter().take(REJECTS) {
        let monitor = directory.monitor_by_id(reject.monitor);
        let name = monitor.map_or_else(
            || reject.monitor.to_string(),
            |monitor| monitor.spec.name.to_string(),
        );
        faults.push(format!("cannot check {name}: {}", reject.text));
    }
    if rejected.len() > REJECTS {
        let more = rejected.len() - REJECTS;
        faults.push(format!("and {}", counted(more, "more monitor")));
    }
    let load = health.map(|health| {
        let late = vigilmon_common::duration::rounded(health.lateness_max);
        let mut load = format!(
            "{} running, maximum start delay {late}",
            counted(health.running, "check")
        );
        if health.skipped > 0 {
            load.push_str(&format!(", {} skipped", health.skipped));
        }
        if health.unacked > 0 {
            load.push_str(&format!(
                ", {} not yet stored",
                counted(health.unacked, "result")
            ));
        }
        load
    });
    AgentRow {
        id: agent.record.id.to_string(),
        name: agent.record.name.to_string(),
        state: state(agent),
        since: When::ago(agent.since),
        monitors: counted(agent.monitors, "monitor"),
        build: agent.record.build.clone(),
        load: load.unwrap_or_default(),
        faults,
    }
}

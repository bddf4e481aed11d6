//! The dependencies of monitors and heartbeats, as responses and pages show them.

use std::collections::HashMap;
use std::sync::Arc;

use vigilmon_common::decide::Status;
use vigilmon_common::dependency::Graph;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::{Incident, Scope, Subject};
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use super::{Result, Viewer};

/// Most names in a list of dependents or ancestors.
const NAMES_MAX: usize = 100;
/// Most incidents of ancestors in a response.
const OUTAGES_MAX: usize = 10;

/// Everything that depends on a monitor or heartbeat, directly or indirectly.
pub(super) fn dependents(ctx: &Viewer, id: MonitorId) -> Option<v1::Dependents> {
    summary(ctx, &graph(ctx).dependents(id))
}

pub(super) fn summary(ctx: &Viewer, dependents: &[MonitorId]) -> Option<v1::Dependents> {
    let mut names = ctx.directory().names_of(dependents);
    let count = u32::try_from(names.len()).unwrap_or(u32::MAX);
    names.sort();
    names.truncate(NAMES_MAX);
    (count > 0).then_some(v1::Dependents { names, count })
}

/// The names of everything that a monitor or heartbeat depends on, nearest first.
pub(super) fn ancestors(ctx: &Viewer, reference: &str) -> Vec<String> {
    let directory = ctx.directory();
    let Some((id, _)) = directory.find_watched(reference) else {
        return Vec::new();
    };
    let mut ancestors = directory.dependencies().ancestors(id);
    ancestors.truncate(NAMES_MAX);
    directory.names_of(&ancestors)
}

/// Whether a monitor or heartbeat has the status `down`.
pub(crate) fn is_down(ctx: &Viewer, id: MonitorId) -> bool {
    let monitor = ctx.statuses().read().get(&id).map(|it| it.status);
    let heartbeat = ctx.heartbeat_statuses().read().get(&id).map(|it| it.status);
    monitor == Some(Status::Down) || heartbeat == Some(HeartbeatStatus::Down)
}

/// The dependents of an open global incident's subject that have an open incident too.
pub(crate) fn affected(ctx: &Viewer, incident: &Incident) -> Vec<MonitorId> {
    let is_outage = incident.is_open() && incident.scope == Scope::Global;
    let id = subject(incident).filter(|_| is_outage);
    let mut dependents = id.map(|id| graph(ctx).dependents(id)).unwrap_or_default();
    if !dependents.is_empty() {
        let open = open_incidents(ctx);
        dependents.retain(|id| open.contains_key(id));
    }
    dependents
}

/// The outages of the ancestors of a monitor or heartbeat, and the channels that they would hold.
pub(crate) fn current_outages(ctx: &Viewer, reference: &str) -> Vec<v1::AncestorIncident> {
    let Some((id, _)) = ctx.directory().find_watched(reference) else {
        return Vec::new();
    };
    let outages = open_outages(ctx, id);
    outages.iter().map(|(_, outage)| to_wire(outage)).collect()
}

/// The outages of ancestors that concern an incident.
pub(crate) async fn down_ancestors(
    ctx: &Viewer,
    incident: &Incident,
) -> Result<Vec<v1::AncestorIncident>> {
    let id = subject(incident).filter(|_| incident.is_open());
    let outages = id.map(|id| open_outages(ctx, id)).unwrap_or_default();
    Ok(outages.iter().map(|(_, outage)| to_wire(outage)).collect())
}

/// The ancestors that are down and their global incidents, the root causes first.
fn open_outages(ctx: &Viewer, id: MonitorId) -> Vec<(MonitorId, Arc<Incident>)> {
    let graph = graph(ctx);
    let mut ancestors = graph.ancestors(id);
    ancestors.retain(|id| is_down(ctx, *id));
    if ancestors.is_empty() {
        return Vec::new();
    }
    let mut open = open_incidents(ctx);
    open.retain(|_, incident| incident.scope == Scope::Global);
    let caused = graph.root_causes(ancestors.iter().copied(), &|id| is_down(ctx, id));
    ancestors.sort_by_key(|id| caused.contains_key(id));
    let outages = ancestors
        .into_iter()
        .filter_map(|id| open.remove_entry(&id));
    outages.take(OUTAGES_MAX).collect()
}

fn to_wire(outage: &Incident) -> v1::AncestorIncident {
    v1::AncestorIncident {
        name: match &outage.subject {
            Subject::Monitor(facts) => facts.name.clone(),
            Subject::System(_) => String::new(),
        },
        incident: outage.id.to_string(),
        start_time: Some(timestamp(outage.started_at)),
        end_time: outage.ended_at.map(timestamp),
        ..Default::default()
    }
}

fn graph(ctx: &Viewer) -> Arc<Graph> {
    Arc::clone(ctx.directory().dependencies())
}

fn open_incidents(ctx: &Viewer) -> HashMap<MonitorId, Arc<Incident>> {
    let open = ctx.incidents(true).into_iter();
    open.filter_map(|one| Some((subject(&one)?, one))).collect()
}

fn subject(incident: &Incident) -> Option<MonitorId> {
    match &incident.subject {
        Subject::Monitor(facts) => Some(facts.id),
        Subject::System(_) => None,
    }
}

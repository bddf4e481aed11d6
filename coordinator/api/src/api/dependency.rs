//! The dependencies of monitors and heartbeats, as responses and pages show them.

use std::collections::BTreeSet;
use std::sync::Arc;

use vigilmon_common::decide::Status;
use vigilmon_common::dependency::Graph;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::incident::{Hold, HoldPhase, Incident, IncidentFilter, Scope, Subject};
use vigilmon_common::notify::dependencies::is_released_without;
use vigilmon_common::notify::explain::explain_incident;
use vigilmon_common::notify::routing::Routing;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use super::holds::Holds;
use super::{Result, Viewer, route};

/// The maximum number of names in a list of dependents or ancestors.
const NAMES_MAX: usize = 100;
/// The maximum number of ancestor incidents in a response.
const OUTAGES_MAX: usize = 10;

/// Everything that depends on a monitor or heartbeat, directly or indirectly.
pub(super) fn dependents(ctx: &Viewer, id: MonitorId) -> Option<v1::Dependents> {
    summary(ctx, id, &graph(ctx).dependents(id))
}

/// Summarizes [`affected`].
pub(super) fn affected_summary(ctx: &Viewer, incident: &Incident) -> Option<v1::Dependents> {
    summary(ctx, subject(incident)?, &affected(ctx, incident))
}

/// The number of dependents whose notifications only this ancestor's outage holds.
pub fn held_count(ctx: &Viewer, ancestor: MonitorId) -> u32 {
    if !is_down(ctx, ancestor) {
        return 0;
    }
    let open = ctx.incidents(true);
    open.iter()
        .map(|it| u32::from(is_released_without(it, |id| id == ancestor)))
        .sum()
}

/// Whether an edit of its parents has released the notifications of an incident, as it was before the edit.
pub(super) fn is_detached(ctx: &Viewer, id: MonitorId, incident: &Incident) -> bool {
    let ancestors = graph(ctx).ancestors(id);
    is_released_without(incident, |id| !ancestors.contains(&id))
}

fn summary(ctx: &Viewer, ancestor: MonitorId, dependents: &[MonitorId]) -> Option<v1::Dependents> {
    let mut names = ctx.directory().names_of(dependents);
    let count = u32::try_from(names.len()).unwrap_or(u32::MAX);
    names.sort();
    names.truncate(NAMES_MAX);
    (count > 0).then(|| v1::Dependents {
        names,
        count,
        held_count: held_count(ctx, ancestor),
    })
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
pub fn is_down(ctx: &Viewer, id: MonitorId) -> bool {
    let monitor = ctx.statuses().read().get(&id).map(|it| it.status);
    let heartbeat = ctx.heartbeat_statuses().read().get(&id).map(|it| it.status);
    monitor == Some(Status::Down) || heartbeat == Some(HeartbeatStatus::Down)
}

/// The dependents of an open global incident's subject that have an open incident too.
pub fn affected(ctx: &Viewer, incident: &Incident) -> Vec<MonitorId> {
    let is_outage = incident.is_open() && incident.scope == Scope::Global;
    let id = subject(incident).filter(|_| is_outage);
    let mut dependents = id.map(|id| graph(ctx).dependents(id)).unwrap_or_default();
    dependents.retain(|id| ctx.open_incident_of(*id).is_some());
    dependents
}

/// The outages of the ancestors of a monitor or heartbeat, and the channels that they would hold.
pub fn current_outages(ctx: &Viewer, reference: &str) -> Vec<v1::AncestorIncident> {
    let Some((id, _)) = ctx.directory().find_watched(reference) else {
        return Vec::new();
    };
    let routing = ctx.routing();
    let explained = route::explanations(ctx, reference, &routing);
    let scopes = explained.map(|(_, scopes, _)| scopes).unwrap_or_default();
    let holds = Holds::of(ctx, reference)
        .map(|it| it.dependencies.holds)
        .unwrap_or_default();
    let describe = |(ancestor, incident): &(MonitorId, Arc<Incident>)| {
        let mut held = Vec::new();
        if let Some(hold) = holds
            .iter()
            .find(|it| it.ancestor == *ancestor && it.is_active())
        {
            for scope in &scopes {
                held.extend(scope.held_by(&hold.channels, &hold.escalation));
            }
        }
        v1::AncestorIncident {
            holding: !held.is_empty(),
            held_channels: channel_names(&held, &routing),
            ..to_wire(incident)
        }
    };
    open_outages(ctx, id).iter().map(describe).collect()
}

/// The ancestors that hold or held an incident's notifications. While it is open, also the others that
/// are down.
pub async fn down_ancestors(
    ctx: &Viewer,
    incident: &Incident,
) -> Result<Vec<v1::AncestorIncident>> {
    let Some(id) = subject(incident) else {
        return Ok(Vec::new());
    };
    let outages = match incident.is_open() {
        true => open_outages(ctx, id),
        false => Vec::new(),
    };
    let mut found = Vec::new();
    let holds = &incident.scheduled.dependencies.holds;
    for (ancestor, outage) in &outages {
        let hold = holds.iter().find(|hold| hold.ancestor == *ancestor);
        found.push((to_wire(outage), hold));
    }
    let past = holds
        .iter()
        .filter(|hold| outages.iter().all(|(id, _)| *id != hold.ancestor));
    let past: Vec<&Hold> = past.take(OUTAGES_MAX - outages.len()).collect();
    for hold in past {
        found.push((past_outage(ctx, incident, hold).await?, Some(hold)));
    }
    for (wire, hold) in &mut found {
        if let Some(hold) = hold {
            wire.held_channels = held_channels(ctx, incident, id, hold);
            wire.holding = incident.is_open() && hold.is_active() && !wire.held_channels.is_empty();
        }
    }
    Ok(found.into_iter().map(|(wire, _)| wire).collect())
}

/// The ancestor's last incident that started before the hold ended.
async fn past_outage(
    ctx: &Viewer,
    incident: &Incident,
    hold: &Hold,
) -> Result<v1::AncestorIncident> {
    let filter = IncidentFilter {
        monitor: Some(hold.ancestor),
        until: match hold.phase {
            HoldPhase::Released(at) => Some(at),
            HoldPhase::Down | HoldPhase::Grace(_) | HoldPhase::Recheck(_) => incident.resolved_at,
        },
        ..IncidentFilter::default()
    };
    let found = ctx.find_incidents(&filter, None, 1).await?;
    Ok(v1::AncestorIncident {
        name: hold.name.clone(),
        ..found
            .first()
            .map(|outage| to_wire(outage))
            .unwrap_or_default()
    })
}

/// A hold lists all channels of the ancestor. Only those that the dependent `id` notifies are held.
fn held_channels(ctx: &Viewer, incident: &Incident, id: MonitorId, hold: &Hold) -> Vec<String> {
    let notify = {
        let directory = ctx.directory();
        let monitor = directory.monitor_by_id(id).map(|it| &it.spec.notify);
        let notify = monitor.or_else(|| Some(&directory.heartbeat_by_id(id)?.spec.notify));
        notify.cloned().unwrap_or_default()
    };
    let routing = ctx.routing();
    let explanation = explain_incident(incident, &notify, &routing);
    let mut held = explanation.held_by(&hold.channels, &hold.escalation);
    if hold.is_active() {
        // These were notified before the ancestor failed.
        held.retain(|id| {
            !incident
                .notified
                .iter()
                .any(|it| it.opened && it.channel == *id)
        });
    }
    channel_names(&held, &routing)
}

fn channel_names(ids: &[ChannelId], routing: &Routing) -> Vec<String> {
    let channels = ids.iter().filter_map(|id| routing.channels.get(id));
    let names: BTreeSet<String> = channels.map(|channel| channel.name.to_string()).collect();
    names.into_iter().collect()
}

/// The ancestors that are down and their global incidents, the root causes first.
pub(super) fn open_outages(ctx: &Viewer, id: MonitorId) -> Vec<(MonitorId, Arc<Incident>)> {
    let graph = graph(ctx);
    let mut ancestors = graph.ancestors(id);
    ancestors.retain(|id| is_down(ctx, *id));
    if ancestors.is_empty() {
        return Vec::new();
    }
    let caused = graph.root_causes(ancestors.iter().copied(), &|id| is_down(ctx, id));
    ancestors.sort_by_key(|id| caused.contains_key(id));
    let outages = ancestors
        .into_iter()
        .filter_map(|id| Some((id, ctx.open_incident_of(id)?)))
        .filter(|(_, incident)| incident.scope == Scope::Global);
    outages.take(OUTAGES_MAX).collect()
}

fn to_wire(outage: &Incident) -> v1::AncestorIncident {
    v1::AncestorIncident {
        name: match &outage.subject {
            Subject::Monitor(details) => details.name.clone(),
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

fn subject(incident: &Incident) -> Option<MonitorId> {
    match &incident.subject {
        Subject::Monitor(details) => Some(details.id),
        Subject::System(_) => None,
    }
}

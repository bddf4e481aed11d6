//! Reads the records from which `vigilmon_common::incident::context` selects what led to an incident.
//!
//! Every read is limited, and goes through the caller's project. If the history is unavailable, its
//! facts are omitted, because the rest of an incident is still needed.

use vigilmon_common::id::MonitorId;
use vigilmon_common::incident::Incident;
use vigilmon_common::incident::context::{
    AuditRecord, Concurrent, Context, EARLIER_MAX, EDIT_WINDOW, Edit, EndpointChange, Recurrence,
    monitor_of,
};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::IncidentCursor;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use super::{RequiredRole, Viewer};

/// The sizes of the successive reads of the audit log. Only bulk changes fill the first.
const AUDIT_READS: [usize; 2] = [100, 2000];

/// What led to an incident. Empty for a system incident.
pub async fn of(ctx: &Viewer, incident: &Incident) -> Context {
    let Some(monitor) = monitor_of(incident) else {
        return Context::default();
    };
    let place = Some(IncidentCursor::of(incident));
    let earlier = ctx.incidents_behind(Some(monitor), place, false, EARLIER_MAX);
    let earlier = earlier.await.unwrap_or_default();
    Context {
        edit: edit(ctx, incident, monitor).await,
        changes: EndpointChange::select(incident),
        concurrent: ctx.concurrent_incidents(incident),
        recurrence: Recurrence::select(incident, &earlier),
    }
}

/// `None` if no fact applies.
pub(super) fn to_wire(context: Context) -> Option<v1::IncidentContext> {
    if context.is_empty() {
        return None;
    }
    let count = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    let edit = |edit: Edit| v1::PrecedingEdit {
        summary: edit.summary(),
        action: edit.kind.as_str().to_owned(),
        time: Some(timestamp(edit.at)),
        by: edit.by.unwrap_or_default(),
    };
    let change = |change: EndpointChange| v1::EndpointChange {
        summary: change.summary(ToString::to_string),
        fact: change.fact.to_owned(),
        regions: change.regions.iter().map(ToString::to_string).collect(),
        before: change.from,
        after: change.to,
    };
    let concurrent = |all: Concurrent| v1::ConcurrentIncidents {
        summary: all.summary(),
        more: count(all.more),
        incidents: all
            .listed
            .into_iter()
            .map(|one| v1::ConcurrentIncident {
                incident: one.id.to_string(),
                name: one.name,
                relation: one.relation.as_str().to_owned(),
            })
            .collect(),
    };
    let recurrence = |recurrence: Recurrence| v1::IncidentRecurrence {
        summary: recurrence.summary(),
        count: count(recurrence.count),
        incident: recurrence.previous.to_string(),
        start_time: Some(timestamp(recurrence.previous_started_at)),
        comment: recurrence.comment.unwrap_or_default(),
    };
    Some(v1::IncidentContext {
        edit: context.edit.map(edit),
        changes: context.changes.into_iter().map(change).collect(),
        concurrent: context.concurrent.map(concurrent),
        recurrence: context.recurrence.map(recurrence),
    })
}

async fn edit(ctx: &Viewer, incident: &Incident, monitor: MonitorId) -> Option<Edit> {
    let since = incident.started_at - EDIT_WINDOW;
    let saved = timestamps(ctx, monitor);
    if saved.is_some_and(|(_, updated)| updated < since) {
        return None;
    }
    let fallback =
        saved.and_then(|(created, updated)| Edit::from_timestamps(incident, created, updated));
    let was_never_edited = saved.is_some_and(|(created, updated)| created == updated);
    let shows_author = ctx.has_role(RequiredRole::Admin);
    for limit in AUDIT_READS {
        let Ok(entries) = ctx.audit_until(incident.started_at, limit).await else {
            break;
        };
        let records = entries.iter().map(|entry| AuditRecord {
            at: entry.at,
            actor: &entry.actor,
            action: &entry.action,
            object: &entry.object,
            detail: &entry.detail,
        });
        let found = Edit::from_audit(incident, records, shows_author);
        let is_complete = entries.get(limit - 1).is_none_or(|last| last.at < since);
        if found.is_some() || is_complete {
            return found;
        }
        // A longer read could add only the author.
        if was_never_edited {
            break;
        }
    }
    fallback
}

/// When a monitor or heartbeat was created and last saved, unless it was deleted.
fn timestamps(ctx: &Viewer, id: MonitorId) -> Option<(Time, Time)> {
    let directory = ctx.directory();
    let monitor = directory.monitor_by_id(id);
    let heartbeat = directory.heartbeat_by_id(id);
    let times = monitor.map(|it| (it.created_at, it.updated_at));
    times.or(heartbeat.map(|it| (it.created_at, it.updated_at)))
}

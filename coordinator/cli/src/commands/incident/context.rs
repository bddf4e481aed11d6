//! The section of `incident why` that shows what led to the incident.

use serde_json::{Value, json};
use vigilmon_proto::v1;

use crate::format;

pub(super) fn lines(context: &v1::IncidentContext) -> Vec<String> {
    let mut facts: Vec<&str> = Vec::new();
    facts.extend(context.edit.iter().map(|it| it.summary.as_str()));
    facts.extend(context.changes.iter().map(|it| it.summary.as_str()));
    facts.extend(context.concurrent.iter().map(|it| it.summary.as_str()));
    facts.extend(context.recurrence.iter().map(|it| it.summary.as_str()));
    let mut lines = vec!["What led to it".to_owned()];
    lines.extend(facts.iter().flat_map(|fact| format::wrapped("  ", fact)));
    if let Some(last) = &context.recurrence {
        let started = format::zoned_text(last.start_time.as_ref());
        let previous = format!("{}, {started}", last.incident);
        lines.extend(format::wrapped("    Previous  ", &previous));
        if !last.comment.is_empty() {
            lines.extend(format::wrapped("    Comment   ", &last.comment));
        }
    }
    lines
}

pub(super) fn to_json(context: &v1::IncidentContext) -> Value {
    let edit = |edit: &v1::PrecedingEdit| {
        json!({
            "summary": edit.summary,
            "action": edit.action,
            "at": format::time_json(edit.time.as_ref()),
            "by": format::text(&edit.by),
        })
    };
    let change = |change: &v1::EndpointChange| {
        json!({
            "summary": change.summary,
            "fact": change.fact,
            "before": change.before,
            "after": change.after,
            "regions": change.regions,
        })
    };
    let other = |other: &v1::ConcurrentIncident| json!({ "incident": other.incident, "name": other.name, "relation": other.relation });
    let concurrent = |all: &v1::ConcurrentIncidents| {
        json!({
            "summary": all.summary,
            "incidents": all.incidents.iter().map(other).collect::<Value>(),
            "more": all.more,
        })
    };
    let recurrence = |recurrence: &v1::IncidentRecurrence| {
        json!({
            "summary": recurrence.summary,
            "count": recurrence.count,
            "incident": recurrence.incident,
            "started_at": format::time_json(recurrence.start_time.as_ref()),
            "comment": format::text(&recurrence.comment),
        })
    };
    json!({
        "edit": context.edit.as_ref().map(edit),
        "changes": context.changes.iter().map(change).collect::<Value>(),
        "concurrent": context.concurrent.as_ref().map(concurrent),
        "recurrence": context.recurrence.as_ref().map(recurrence),
    })
}

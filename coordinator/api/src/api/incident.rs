//! The API methods that list, explain, acknowledge, resolve, comment on and exclude incidents.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::{IncidentId, MonitorId};
use vigilmon_common::incident::failures::{Failures, RegionCheck};
use vigilmon_common::incident::{Incident, IncidentFilter, IncidentStatus, Subject};
use vigilmon_common::problem::Problems;
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::IncidentCursor;
use vigilmon_proto::convert::incident::{Detail, incident_to_wire};
use vigilmon_proto::convert::{time, timestamp};
use vigilmon_proto::v1;

use super::{Editor, Object, Result, Viewer, dependency, error, incident_context, page};

/// The maximum length of a note or comment, in characters.
pub const NOTE_MAX: usize = 2000;
/// The minimum length of an abbreviated incident ID.
const PREFIX_MIN: usize = 4;
/// How many results are searched for the failure that opened an incident, and for its other failures.
const OPENING_RESULTS_MAX: usize = 500;
const LAST_RESULTS_MAX: usize = 50;

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListIncidentsRequest,
) -> Result<v1::ListIncidentsResponse> {
    let size = page::size(request.page_size)?;
    let mut skip = page::skip(request.skip)?;
    let mut position = page::token(&request.page_token, IncidentCursor::read)?;
    let filter = filter(ctx, &request).await?;
    // Skip in steps, so that a large `skip` does not load the whole history at once.
    while skip > 0 {
        let step = skip.min(page::SIZE_MAX);
        let skipped = ctx.find_incidents(&filter, position, step).await?;
        position = skipped
            .last()
            .map(|last| IncidentCursor::of(last))
            .or(position);
        skip = if skipped.len() == step {
            skip - step
        } else {
            0
        };
    }
    let found = ctx.find_incidents(&filter, position, size + 1).await?;
    let (incidents, next_page_token) = page::fill_with_token(
        size,
        &found,
        |one| to_wire(ctx, one, Detail::WithoutTransitions),
        |one| IncidentCursor::of(one).write(),
    );
    Ok(v1::ListIncidentsResponse {
        incidents,
        next_page_token,
    })
}

pub async fn filter(ctx: &Viewer, request: &v1::ListIncidentsRequest) -> Result<IncidentFilter> {
    let mut problems = Problems::none();
    let mut statuses = Vec::new();
    for (index, &number) in request.statuses.iter().enumerate() {
        let status = v1::IncidentStatus::try_from(number).unwrap_or_default();
        match IncidentStatus::try_from(status) {
            Ok(status) => statuses.push(status),
            Err(_) => problems.add(
                format!("statuses[{index}]"),
                format!("{number} is not a valid status"),
                "omit the filter to include every status",
            ),
        }
    }
    let [since, until] = [&request.since, &request.until].map(|at| at.as_ref().map(time));
    if since
        .zip(until)
        .is_some_and(|(since, until)| since >= until)
    {
        let remedy = "specify an earlier start or a later end";
        problems.add("since", "the start is not before the end", remedy);
    }
    problems.or(())?;

    let monitor = monitor_id(ctx, &request.monitor)?;
    // A deleted monitor keeps its incidents. Any other unknown ID is not found, except in `default`,
    // where earlier versions returned an empty list.
    if monitor.is_some()
        && ctx.project() != DEFAULT_PROJECT
        && ctx.watched(&request.monitor).is_none()
        && ctx
            .incidents_behind(monitor, None, false, 1)
            .await?
            .is_empty()
    {
        return Err(error::not_found(Object::Monitor, &request.monitor));
    }
    let labeled = match request.labels.is_empty() {
        true => HashSet::new(),
        false => ctx.directory().labeled(&request.labels).ids.clone(),
    };
    Ok(IncidentFilter {
        monitor,
        labels: request.labels.clone().into_iter().collect(),
        labeled,
        statuses,
        open_only: request.open_only,
        since,
        until,
    })
}

pub(crate) async fn get(ctx: &Viewer, request: v1::GetIncidentRequest) -> Result<v1::Incident> {
    let incident = find(ctx, &request.r#ref).await?;
    with_lookups(ctx, &incident, Detail::Transitions).await
}

pub async fn acknowledge(
    ctx: &Editor,
    request: v1::AcknowledgeIncidentRequest,
) -> Result<v1::Incident> {
    let id = find_id(ctx, &request.r#ref).await?;
    let note = note("note", request.note)?;
    let incident = ctx.acknowledge(id, note).await?;
    Ok(to_wire(ctx, &incident, Detail::Transitions))
}

pub async fn resolve(ctx: &Editor, request: v1::ResolveIncidentRequest) -> Result<v1::Incident> {
    let id = find_id(ctx, &request.r#ref).await?;
    let before = find(ctx, &request.r#ref).await?;
    let affected_dependents = dependency::affected_summary(ctx, &before);
    let incident = ctx.resolve(id, request.force).await?;
    Ok(v1::Incident {
        affected_dependents,
        ..to_wire(ctx, &incident, Detail::Transitions)
    })
}

pub async fn comment(ctx: &Editor, request: v1::CommentIncidentRequest) -> Result<v1::Incident> {
    let id = find_id(ctx, &request.r#ref).await?;
    let text = note("text", request.text)?;
    if text.is_empty() {
        return Err(error::absent("text"));
    }
    let incident = ctx.comment(id, text).await?;
    Ok(to_wire(ctx, &incident, Detail::Transitions))
}

pub async fn exclude(ctx: &Editor, request: v1::ExcludeIncidentRequest) -> Result<v1::Incident> {
    let incident = find(ctx, &request.r#ref).await?;
    ctx.set_excluded(Arc::clone(&incident), !request.undo)
        .await?;
    Ok(to_wire(ctx, &incident, Detail::Transitions))
}

/// Whether an incident has moved to the history store, and therefore accepts no comments.
pub fn is_archived(ctx: &Viewer, incident: &Incident) -> bool {
    ctx.incident(incident.id).is_err()
}

pub(crate) async fn explain(
    ctx: &Viewer,
    request: v1::ExplainIncidentRequest,
) -> Result<v1::ExplainIncidentResponse> {
    let incident = find(ctx, &request.r#ref).await?;
    let context = incident_context::of(ctx, &incident).await;
    Ok(v1::ExplainIncidentResponse {
        context: incident_context::to_wire(context),
        incident: Some(with_lookups(ctx, &incident, Detail::Evidence).await?),
    })
}

/// The failed checks of an incident. They are omitted if the history is unavailable.
pub async fn failures(ctx: &Viewer, incident: &Incident) -> Failures {
    let Subject::Monitor(details) = &incident.subject else {
        return Failures::default();
    };
    let Some(monitor) = &ctx
        .resources()
        .monitor_by_id(details.id)
        .map(|it| it.expand())
    else {
        return Failures::default();
    };
    let results = |end: Time, limit| async move {
        let found = ctx
            .results(monitor, None, (incident.started_at, end), limit)
            .await;
        found
            .into_iter()
            .flatten()
            .map(|it| (it.region, it.result))
            .collect::<Vec<_>>()
    };
    let until_opening = results(
        incident.decided_at + Duration::from_millis(1),
        OPENING_RESULTS_MAX,
    )
    .await;
    let last = results(
        incident.ended_at.unwrap_or(Time::FAR_FUTURE),
        LAST_RESULTS_MAX,
    )
    .await;
    Failures::select(&incident.reason, until_opening, last)
}

/// Adds the fields that would be too expensive for a list.
async fn with_lookups(ctx: &Viewer, incident: &Incident, detail: Detail) -> Result<v1::Incident> {
    let down_ancestors = dependency::down_ancestors(ctx, incident).await?;
    let failures = failures(ctx, incident).await;
    let failure_to_wire = |(region, result): &RegionCheck| v1::FailedCheck {
        region: region.to_string(),
        start_time: Some(timestamp(result.started)),
        reason: result.outcome.reason().map(Into::into),
        observation: result.observation.as_deref().map(Into::into),
    };
    Ok(v1::Incident {
        opening_failure: failures.opening.as_ref().map(failure_to_wire),
        other_failures: failures.others.iter().map(failure_to_wire).collect(),
        down_ancestors,
        affected_dependents: dependency::affected_summary(ctx, incident),
        ..to_wire(ctx, incident, detail)
    })
}

fn to_wire(ctx: &Viewer, incident: &Incident, detail: Detail) -> v1::Incident {
    let project_path = ctx.project_settings().dashboard_path();
    let url = format!(
        "{}{project_path}/incidents/{}",
        ctx.public_url(),
        incident.id
    );
    v1::Incident {
        excluded: ctx.is_excluded(incident),
        ..incident_to_wire(incident, ctx.project(), url, detail)
    }
}

/// Finds an incident by its ID or an unambiguous prefix of it.
pub async fn find(ctx: &Viewer, reference: &str) -> Result<Arc<Incident>> {
    Ok(ctx.incident_ever(find_id(ctx, reference).await?).await?)
}

async fn find_id(ctx: &Viewer, text: &str) -> Result<IncidentId> {
    if let Ok(id) = text.parse() {
        return Ok(id);
    }
    let prefix = text.to_ascii_lowercase();
    if prefix.len() < PREFIX_MIN {
        let hint = format!("specify at least {PREFIX_MIN} characters of the incident ID");
        return Err(error::not_found(Object::Incident, text).with_hint(&hint));
    }
    let found = ctx.incidents_beginning(&prefix).await;
    match found?[..] {
        [] => Err(error::not_found(Object::Incident, text)),
        [only] => Ok(only),
        _ => Err(error::rejected(
            format!("more than one incident ID starts with `{prefix}`"),
            "specify more characters of the ID",
        )),
    }
}

/// The monitor or heartbeat that a filter selects. A deleted one can be selected by its ID.
fn monitor_id(ctx: &Viewer, reference: &str) -> Result<Option<MonitorId>> {
    if reference.is_empty() {
        return Ok(None);
    }
    match (ctx.monitor(reference), reference.parse()) {
        (Ok(monitor), _) => Ok(Some(monitor.id)),
        (Err(_), Ok(id)) => Ok(Some(id)),
        (Err(error), Err(_)) => Ok(Some(ctx.heartbeat(reference).map_err(|_| error)?.id)),
    }
}

fn note(field: &str, text: String) -> Result<String> {
    if text.chars().count() > NOTE_MAX {
        let remedy = format!("use at most {NOTE_MAX} characters");
        return Err(error::invalid_field(field, "is too long", &remedy));
    }
    Ok(text.trim().to_owned())
}

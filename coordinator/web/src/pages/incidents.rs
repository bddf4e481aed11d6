//! The incident list. Incidents are sorted newest first, but the first page starts with the open
//! ones regardless of age.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::State;
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor, IncidentCursor, Viewer};
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{Incident, IncidentFilter, IncidentStatus, Subject};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::mask_tokens;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::UPTIME_PERIODS;

pub(super) use self::row::IncidentRow;
use self::view::{STATES, View};
use super::{Frame, PageResult, Pages, RenderMode, see_other};
use crate::pages::components::format::format_duration;
use crate::pages::components::params::Params;
use crate::pages::components::uptime::PERIOD_LABELS as PERIOD_NAMES;
use crate::pages::forms::fields::FormValues;
use crate::pages::forms::filter_form::{FilterErrors, suggested_names};

pub(super) mod recent;
mod row;
mod view;

/// Incidents per page.
const PAGE: usize = 50;
/// How often live updates repeat a search of the history while no open incident changes.
const SEARCH_INTERVAL: Duration = Duration::from_secs(60);

/// Whether several regions voted on the incident. If not, pages do not mention regions or quorums.
pub(super) fn has_quorum(incident: &Incident) -> bool {
    let mut evidence = incident.transitions.iter().flat_map(|it| &it.evidence);
    evidence.any(|it| it.regions.len() > 1)
}

/// The open incidents that are acknowledged.
pub(super) fn acknowledged(ctx: &Viewer) -> HashSet<IncidentId> {
    ids_where(&ctx.incidents(true), |it| {
        it.status == IncidentStatus::Acknowledged
    })
    .collect()
}

/// The number of unacknowledged incidents, other than `except`.
pub(super) fn unacknowledged_count(ctx: &Viewer, except: Option<IncidentId>) -> usize {
    let open = ctx.incidents(true);
    let ids = ids_where(&open, is_unacknowledged);
    ids.filter(|id| Some(*id) != except).count()
}

fn is_unacknowledged(incident: &Incident) -> bool {
    incident.status == IncidentStatus::Open
}

fn ids_where(
    incidents: &[Arc<Incident>],
    matches: fn(&Incident) -> bool,
) -> impl Iterator<Item = IncidentId> {
    let found = incidents.iter().filter(move |it| matches(it));
    found.map(|it| it.id)
}

/// The incident's title.
pub(super) fn what(incident: &Incident) -> String {
    match &incident.subject {
        Subject::Monitor(details) => details.name.clone(),
        Subject::System(details) => details.summary.clone(),
    }
}

/// A link that filters by state.
struct Chip {
    state: &'static str,
    path: String,
    is_current: bool,
    /// Only open incidents are counted, because they are all in memory.
    count: Option<usize>,
}

struct Period {
    value: &'static str,
    name: &'static str,
    is_selected: bool,
}

#[derive(Template)]
#[template(path = "pages/incidents.html", blocks = ["main"])]
struct IncidentsPage {
    frame: Frame,
    view: View,
    errors: FilterErrors,
    /// The number of open incidents that match the filters, whatever the state filter is.
    matching: usize,
    is_state_valid: bool,
    chips: Vec<Chip>,
    periods: Vec<Period>,
    /// The suggestions for the monitor and label filters.
    names: Vec<String>,
    labels: Vec<String>,
    rows: Vec<IncidentRow>,
    /// The incidents that match the filters and can be acknowledged.
    unacknowledged: Vec<IncidentId>,
    /// Whether this is the first page.
    first: bool,
    after: Option<String>,
}

pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    params: Params,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "incidents", "Incidents");
    let view = View::read(&ctx, &params);
    let cursor = IncidentCursor::read(params.one("behind"));
    let mut problems = Problems::none();
    let filter = validate(&ctx, &view, &mut problems).await?;
    let (mut found, mut open, mut open_count) = (Vec::new(), Vec::new(), None);
    let mut version = None;
    if let Some(filter) = filter {
        let any_state = IncidentFilter {
            statuses: Vec::new(),
            ..filter.clone()
        };
        open = ctx.incidents(true);
        open.retain(|one| any_state.matches(one));
        open_count = Some(open.len());
        open.retain(|one| cursor.is_none() && filter.accepts(one.status));
        // These filters can read the whole history.
        if !filter.labels.is_empty() || filter.since.is_some() || filter.until.is_some() {
            let path = view.path(params.one("behind"));
            let current = live_version(&path, frame.open, &open, ctx.now());
            if let Some(response) = render_mode.unchanged(&frame, &current) {
                return Ok(response);
            }
            version = Some(current);
        }
        found = ctx.find_incidents(&filter, cursor, PAGE + 1).await?;
    }
    let last = found.get(PAGE - 1).filter(|_| found.len() > PAGE);
    let chips = STATES.iter().map(|&(state, _)| Chip {
        state,
        path: view.with_state(state).path(""),
        is_current: view.state == state,
        count: open_count.filter(|_| state == "open"),
    });
    let chips: Vec<Chip> = chips.collect();
    let periods = UPTIME_PERIODS
        .iter()
        .zip(PERIOD_NAMES)
        .map(|(&(value, _), name)| Period {
            value,
            name,
            is_selected: view.period == value,
        });
    let page = {
        let directory = ctx.resources();
        let shown = open_first(&open, found.get(..PAGE).unwrap_or(&found));
        IncidentsPage {
            matching: open_count.unwrap_or(frame.open),
            frame,
            errors: FilterErrors(problems),
            is_state_valid: chips.iter().any(|chip| chip.is_current),
            chips,
            periods: periods.collect(),
            names: suggested_names(&directory),
            labels: directory.suggested_labels().to_vec(),
            rows: shown.map(|one| IncidentRow::of(one, &directory)).collect(),
            unacknowledged: ids_where(&open, is_unacknowledged).collect(),
            first: cursor.is_none(),
            after: last.map(|last| view.path(&IncidentCursor::of(last).write())),
            view,
        }
    };
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok(render_mode.versioned(response, version.as_deref()))
}

/// Acknowledges the incidents that the page listed, but none that opened after it was rendered.
pub(super) async fn acknowledge(ctx: Editor, params: Params, values: FormValues) -> PageResult {
    for r#ref in values.lines("incident").into_iter().take(PAGE) {
        let request = request!(AcknowledgeIncidentRequest { r#ref });
        match api::incident::acknowledge(&ctx, request).await {
            // An incident that was resolved in the meantime is rejected.
            Ok(_) | Err(ApiError::Rejected { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(see_other(&View::read(&ctx, &params).path("")))
}

/// Changes with the number of open incidents, with those on the page, and once per [`SEARCH_INTERVAL`].
fn live_version(path: &str, open_count: usize, shown: &[Arc<Incident>], now: Time) -> String {
    let row = |one: &Arc<Incident>| {
        format!(
            "{} {} {}",
            one.id,
            one.status.as_str(),
            one.current_reason()
        )
    };
    let rows: Vec<String> = shown.iter().take(PAGE).map(row).collect();
    format!(
        "{path} {open_count} {} {}",
        now.floor(SEARCH_INTERVAL),
        rows.join("\n")
    )
}

/// The filter of a view. `None` if it is invalid, with the reasons in `problems`.
async fn validate(
    ctx: &Viewer,
    view: &View,
    problems: &mut Problems,
) -> api::Result<Option<IncidentFilter>> {
    let request = view.request(ctx.now(), problems);
    match api::incident::filter(ctx, &request).await {
        Ok(filter) => return Ok(problems.is_empty().then_some(filter)),
        Err(ApiError::Invalid(found)) => problems.extend(found),
        Err(ApiError::NotFound { .. }) => {
            let message = format!("no monitor or heartbeat is named “{}”", view.monitor);
            problems.add("monitor", mask_tokens(&message), "check the spelling");
        }
        Err(error) => return Err(error),
    }
    Ok(None)
}

/// The open incidents, followed by the others in `newest`.
fn open_first<'a>(
    open: &'a [Arc<Incident>],
    newest: &'a [Arc<Incident>],
) -> impl Iterator<Item = &'a Incident> {
    let open = &open[..open.len().min(PAGE)];
    let is_shown = |one: &&Arc<Incident>| !open.iter().any(|shown| shown.id == one.id);
    open.iter()
        .chain(newest.iter().filter(is_shown))
        .map(Arc::as_ref)
}

/// The incident's duration, up to `now` if it is open.
pub(super) fn span(incident: &Incident, now: Time) -> String {
    let end = incident.ended_at.unwrap_or(now);
    format_duration(end.since(incident.started_at))
}

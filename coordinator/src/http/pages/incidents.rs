//! The list of incidents, and the rows in which other pages show some: the newest first, and before
//! them on the first page what is open, however old it is.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Query, State};
use serde::Deserialize;
use vigilmon_common::incident::{Incident, Scope, Subject};
use vigilmon_common::time::Time;

use super::format::{When, lasting};
use super::{Frame, PageResult, Pages, Wanted};
use crate::api::{IncidentPlace, Resources, Viewer};

/// Incidents on a page.
const PAGE: usize = 50;

/// Which incidents are wanted; whatever cannot be read counts as absent.
#[derive(Deserialize)]
pub(super) struct Asked {
    #[serde(default)]
    only: String,
    #[serde(default)]
    behind: String,
}

/// An incident in a list.
pub(super) struct IncidentRow {
    pub(super) id: String,
    pub(super) what: String,
    pub(super) status: &'static str,
    pub(super) scope: &'static str,
    pub(super) severity: &'static str,
    pub(super) why: String,
    pub(super) started: When,
    pub(super) lasted: Option<String>,
}

impl IncidentRow {
    pub(super) fn of(incident: &Incident, directory: &Resources) -> Self {
        let names = incident.named.iter().map(|r| directory.display_name(r));
        let names: Vec<String> = names.collect();
        let why = match (&incident.subject, names.join(", ")) {
            // Its summary is what it is called.
            (Subject::System(_), _) => String::new(),
            (Subject::Monitor(_), names) if names.is_empty() => {
                incident.current_reason().to_string()
            }
            (Subject::Monitor(_), names) => format!("{} — {names}", incident.current_reason()),
        };
        Self {
            id: incident.id.to_string(),
            what: what(incident),
            status: incident.status.as_str(),
            scope: incident.scope.as_str(),
            severity: incident.severity.as_str(),
            why,
            started: When::at(incident.started_at),
            lasted: incident.duration().map(lasting),
        }
    }

    /// Whether the scope is worth a word: most are global.
    pub(super) fn special(&self) -> bool {
        self.scope != Scope::Global.as_str()
    }
}

/// What an incident is about.
pub(super) fn what(incident: &Incident) -> String {
    match &incident.subject {
        Subject::Monitor(facts) => facts.name.clone(),
        Subject::System(facts) => facts.summary.clone(),
    }
}

#[derive(Template)]
#[template(path = "pages/incidents.html", blocks = ["main"])]
struct IncidentsPage {
    frame: Frame,
    only_open: bool,
    rows: Vec<IncidentRow>,
    /// Whether the list begins with the newest.
    first: bool,
    after: Option<String>,
}

/// The list.
pub(super) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    wanted: Wanted,
    Query(asked): Query<Asked>,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, "incidents", "Incidents");
    let only_open = asked.only == "open";
    let place = IncidentPlace::read(&asked.behind);
    let found = ctx
        .incidents_behind(None, place, only_open, PAGE + 1)
        .await?;
    let only = if only_open { "only=open&" } else { "" };
    let last = found.get(PAGE - 1).filter(|_| found.len() > PAGE);
    let after = last.map(|last| {
        let place = IncidentPlace::of(last).write();
        format!("/incidents?{only}behind={place}")
    });
    let page = {
        let open = match place {
            None => ctx.incidents(true),
            Some(_) => Vec::new(),
        };
        let directory = ctx.resources();
        let shown = open_first(&open, found.get(..PAGE).unwrap_or(&found));
        IncidentsPage {
            frame,
            only_open,
            rows: shown.map(|one| IncidentRow::of(one, &directory)).collect(),
            first: place.is_none(),
            after,
        }
    };
    Ok(wanted.answer(&page.frame, &page, &page.as_main()))
}

/// The newest of a page, with what is open before them.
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

/// How long an incident has lasted by now, or did.
pub(super) fn span(incident: &Incident, now: Time) -> String {
    let end = incident.ended_at.unwrap_or(now);
    lasting(end.since(incident.started_at))
}

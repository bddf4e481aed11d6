//! The page behind a message's link. Mail scanners open links and may run scripts, so only a button
//! that somebody presses acknowledges.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::ACCESS_CONTROL_ALLOW_ORIGIN;
use axum::response::{Html, IntoResponse, Response};
use vigilmon_common::incident::{Incident, IncidentStatus, Subject};
use vigilmon_common::notify::ack;
use vigilmon_common::public_url::BasePath;

use super::format::When;
use super::{Pages, failed, no, refused};
use crate::engine::Actor;

#[derive(Template)]
#[template(path = "pages/ack.html")]
struct AckPage<'a> {
    base: &'a BasePath,
    incident: &'a Incident,
    what: &'a str,
    started: When,
    is_taken: bool,
}

enum DeadLink {
    Unknown,
    Over,
}

impl IntoResponse for DeadLink {
    fn into_response(self) -> Response {
        match self {
            Self::Unknown => refused(
                StatusCode::NOT_FOUND,
                "Not found",
                "This link is incomplete, or its channel was deleted.",
                "Sign in to acknowledge the incident.",
            ),
            Self::Over => refused(
                StatusCode::GONE,
                "This incident is resolved",
                "It no longer needs to be acknowledged.",
                "",
            ),
        }
    }
}

pub(super) async fn page(State(pages): State<Pages>, Path(token): Path<String>) -> Response {
    let found = find(&pages, &token);
    found
        .map(|(incident, _)| shown(&pages, &incident))
        .into_response()
}

pub(super) async fn press(State(pages): State<Pages>, Path(token): Path<String>) -> Response {
    // ntfy's web app presses from its own origin, and reports a failure unless it sees the answer.
    let readable = [(ACCESS_CONTROL_ALLOW_ORIGIN, "*")];
    (readable, acknowledge(&pages, &token).await).into_response()
}

async fn acknowledge(pages: &Pages, token: &str) -> Result<Response, DeadLink> {
    let (incident, by) = find(pages, token)?;
    if is_taken(&incident) {
        return Ok(shown(pages, &incident));
    }
    let engine = &pages.site.engine;
    Ok(
        match engine.acknowledge(by, incident.id, String::new()).await {
            Ok(incident) => shown(pages, &incident),
            // It may have ended or been taken meanwhile.
            Err(error) => match find(pages, token)? {
                (incident, _) if is_taken(&incident) => shown(pages, &incident),
                _ => no(&error),
            },
        },
    )
}

fn find(pages: &Pages, token: &str) -> Result<(Arc<Incident>, Actor), DeadLink> {
    let site = &pages.site;
    let named = ack::verify(token, |text| site.key.derive(text));
    let (incident, channel) = named.ok_or(DeadLink::Unknown)?;
    let incident = site.engine.incident(incident).ok();
    let incident = incident.filter(|it| it.is_open()).ok_or(DeadLink::Over)?;
    let directory = site.engine.directory().read();
    let channel = directory
        .channels()
        .get(&channel)
        .ok_or(DeadLink::Unknown)?;
    let name = format!("link in {}", channel.name);
    Ok((incident, Actor { name }))
}

fn is_taken(incident: &Incident) -> bool {
    incident.status == IncidentStatus::Acknowledged
}

fn shown(pages: &Pages, incident: &Incident) -> Response {
    let page = AckPage {
        base: &pages.base,
        incident,
        what: match &incident.subject {
            Subject::Monitor(facts) => &facts.name,
            Subject::System(facts) => &facts.summary,
        },
        started: When::at(incident.started_at),
        is_taken: is_taken(incident),
    };
    match page.render() {
        Ok(page) => Html(page).into_response(),
        Err(_) => failed(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    }
}

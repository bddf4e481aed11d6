//! The page of a notification's acknowledgment link. Email scanners open links and may run scripts,
//! so only pressing the button acknowledges the incident.

use askama::Template;
use axum::extract::{Path, State};
use axum::http::header::ACCESS_CONTROL_ALLOW_ORIGIN;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use vigilmon_api::api::access::ack::InvalidLink;
use vigilmon_common::incident::{Incident, IncidentStatus, Subject};
use vigilmon_common::public_url::BasePath;

use super::{PageError, Pages, error_page, plain_error};
use crate::pages::auth::guard;
use crate::pages::components::format::HtmlTime;

#[derive(Template)]
#[template(path = "pages/ack.html")]
struct AckPage<'a> {
    base: &'a BasePath,
    project_path: String,
    incident: &'a Incident,
    what: &'a str,
    started: HtmlTime,
    is_acknowledged: bool,
}

fn invalid_link(error: InvalidLink) -> Response {
    match error {
        InvalidLink::Unknown => error_page(
            StatusCode::NOT_FOUND,
            "Not found",
            "This link is incomplete, or its channel was deleted.",
            "Sign in to acknowledge the incident.",
        ),
        InvalidLink::Resolved => error_page(
            StatusCode::GONE,
            "This incident is resolved",
            "It no longer needs to be acknowledged.",
            "",
        ),
    }
}

pub(super) async fn page(State(pages): State<Pages>, Path(token): Path<String>) -> Response {
    let link = pages.ack_links.verify(&token);
    link.map(|link| render_page(&pages, link.incident()))
        .unwrap_or_else(invalid_link)
}

pub(super) async fn press(
    State(pages): State<Pages>,
    Path(token): Path<String>,
    headers: HeaderMap,
) -> Response {
    // ntfy's web app posts cross-origin, and reports a failure unless it can read the response.
    let readable = [(ACCESS_CONTROL_ALLOW_ORIGIN, "*")];
    let page = acknowledge(&pages, &token, &headers).await;
    (readable, page.unwrap_or_else(invalid_link)).into_response()
}

async fn acknowledge(
    pages: &Pages,
    token: &str,
    headers: &HeaderMap,
) -> Result<Response, InvalidLink> {
    let link = pages.ack_links.verify(token)?;
    if is_acknowledged(link.incident()) {
        return Ok(render_page(pages, link.incident()));
    }
    // Another site must not be able to acknowledge in the name of a signed-in user (CSRF).
    let is_same_origin = guard::is_same_origin(headers, &pages.public_url);
    let user = guard::user(pages, headers).filter(|_| is_same_origin);
    Ok(match pages.ack_links.acknowledge(link, user).await {
        Ok(incident) => render_page(pages, &incident),
        // It may have been resolved or acknowledged in the meantime.
        Err(error) => match pages.ack_links.verify(token)?.incident() {
            incident if is_acknowledged(incident) => render_page(pages, incident),
            _ => PageError::from(error).into_response(),
        },
    })
}

fn is_acknowledged(incident: &Incident) -> bool {
    incident.status == IncidentStatus::Acknowledged
}

fn render_page(pages: &Pages, incident: &Incident) -> Response {
    let page = AckPage {
        base: &pages.base,
        project_path: pages.ack_links.dashboard_path(incident),
        incident,
        what: match &incident.subject {
            Subject::Monitor(facts) => &facts.name,
            Subject::System(facts) => &facts.summary,
        },
        started: HtmlTime::at(incident.started_at),
        is_acknowledged: is_acknowledged(incident),
    };
    match page.render() {
        Ok(page) => Html(page).into_response(),
        Err(_) => plain_error(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    }
}

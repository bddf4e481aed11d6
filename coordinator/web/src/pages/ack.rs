//! The page of a notification's acknowledgment link. Email scanners open links and may run scripts,
//! so only pressing the button acknowledges an incident.

use askama::Template;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::header::ACCESS_CONTROL_ALLOW_ORIGIN;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use vigilmon_api::api::Viewer;
use vigilmon_api::api::access::ack::{AckLink, LinkError};
use vigilmon_common::incident::{Incident, IncidentStatus};
use vigilmon_common::plural::pluralize;
use vigilmon_common::public_url::BasePath;
use vigilmon_common::time::Time;

use self::callbacks::Callback;
use super::incidents::what;
use super::{PageError, Pages, error_page, plain_error};
use crate::pages::auth::guard;
use crate::pages::components::format::HtmlTime;

mod callbacks;

/// The size limit of a request's body. Twilio's form has about 1 kB.
pub(super) const BODY_MAX: usize = 16 * 1024;
/// The maximum number of incidents on a digest's page.
const LISTED_MAX: usize = 50;

#[derive(Template)]
#[template(path = "pages/ack.html")]
struct AlertPage<'a> {
    base: &'a BasePath,
    project_path: String,
    incident: &'a Incident,
    started: HtmlTime,
}

#[derive(Template)]
#[template(path = "pages/ack_digest.html")]
struct DigestPage<'a> {
    base: &'a BasePath,
    project_path: String,
    /// The unacknowledged ones are first.
    listed: Vec<&'a Incident>,
    total: usize,
    unacknowledged: usize,
}

/// Who acknowledged the incident's current failure, if anyone has.
fn acknowledged_by(incident: &Incident) -> Option<&str> {
    let name = incident.acknowledged_by.as_deref().unwrap_or_default();
    (incident.status == IncidentStatus::Acknowledged).then_some(name)
}

fn error_response(error: LinkError) -> Response {
    match error {
        LinkError::InvalidToken | LinkError::ChannelDeleted => error_page(
            StatusCode::NOT_FOUND,
            "Not found",
            "This link is incomplete, or its channel was deleted.",
            "Sign in to acknowledge the incident.",
        ),
        LinkError::Resolved => error_page(
            StatusCode::GONE,
            "This incident is resolved",
            "It no longer needs to be acknowledged.",
            "",
        ),
        LinkError::Outdated => error_page(
            StatusCode::GONE,
            "Nothing to acknowledge",
            "This link no longer covers an open incident.",
            "Use a newer notification, or sign in to see the open incidents.",
        ),
        LinkError::Unavailable(error) => PageError::from(error).into_response(),
    }
}

pub(super) async fn page(State(pages): State<Pages>, Path(token): Path<String>) -> Response {
    render_page(&pages, pages.ack_links.verify(&token).await)
}

pub(super) async fn submit(
    State(pages): State<Pages>,
    Path(token): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    if let Some(callback) = Callback::read(&body) {
        return callback.respond(&pages, &token).await;
    }
    // Another site must not be able to acknowledge in the name of a signed-in user (CSRF).
    let is_same_origin = guard::is_same_origin(&headers, &pages.public_url);
    let user = guard::user(&pages, &headers).filter(|_| is_same_origin);
    let link = acknowledge(&pages, &token, user, Time::FAR_FUTURE).await;
    // ntfy's web app posts cross-origin, and reports a failure unless it can read the response.
    let readable = [(ACCESS_CONTROL_ALLOW_ORIGIN, "*")];
    (readable, render_page(&pages, link)).into_response()
}

/// Returns the link with the resulting state of its incidents.
async fn acknowledge(
    pages: &Pages,
    token: &str,
    user: Option<Viewer>,
    seen_at: Time,
) -> Result<AckLink, LinkError> {
    let link = pages.ack_links.verify(token).await?;
    link.acknowledge(user, seen_at).await?;
    pages.ack_links.verify(token).await
}

fn render_page(pages: &Pages, link: Result<AckLink, LinkError>) -> Response {
    let link = match link {
        Ok(link) => link,
        Err(error) => return error_response(error),
    };
    let (base, project_path) = (&pages.base, link.dashboard_path());
    let page = match link.incidents() {
        [incident] if !link.is_digest() => AlertPage {
            base,
            project_path,
            incident,
            started: HtmlTime::at(incident.started_at),
        }
        .render(),
        incidents => {
            let mut listed = Vec::from_iter(incidents.iter().map(AsRef::as_ref));
            listed.sort_by_cached_key(|it: &&Incident| (acknowledged_by(it).is_some(), what(it)));
            listed.truncate(LISTED_MAX);
            DigestPage {
                base,
                project_path,
                listed,
                total: incidents.len(),
                unacknowledged: link.unacknowledged().count(),
            }
            .render()
        }
    };
    match page {
        Ok(page) => Html(page).into_response(),
        Err(_) => plain_error(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    }
}

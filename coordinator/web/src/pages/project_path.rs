//! Serves the pages of a project under `/projects/NAME`.
//!
//! The prefix is removed from the request and added to redirects and error pages, so handlers work
//! with unprefixed paths. Access to the project is checked in [`guard`](crate::pages::auth::guard).

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::LOCATION;
use axum::http::{Extensions, HeaderValue};
use axum::response::Response;
use axum::routing::any;
use tower::ServiceExt;
use vigilmon_common::project::DEFAULT_PROJECT;

use super::{ErrorDetails, Pages, not_found};

const PREFIX: &str = "/projects/";

/// The project name in a request's path. It is not validated.
#[derive(Clone)]
struct Selected(String);

/// Marks a response whose redirect or error page must not lead into the requested project.
#[derive(Clone, Copy)]
pub(super) struct LeavesProject;

/// The name of the project that a request selects.
pub(super) fn selected(extensions: &Extensions) -> &str {
    extensions
        .get()
        .map_or(DEFAULT_PROJECT, |Selected(name)| name)
}

/// The prefix that was removed from a request's path. Empty if it had none.
pub(super) fn removed_prefix(extensions: &Extensions) -> String {
    let prefix = |Selected(name): &Selected| format!("{PREFIX}{name}");
    extensions.get().map(prefix).unwrap_or_default()
}

/// Passes requests with the prefix to `pages`.
pub(super) fn router(pages: Router) -> Router<Pages> {
    Router::new()
        .route("/projects/{project}", any(forward))
        .route("/projects/{project}/", any(forward))
        .route("/projects/{project}/{*page}", any(forward))
        .with_state(pages)
}

async fn forward(State(pages): State<Router>, request: Request) -> Response {
    let (mut head, body) = request.into_parts();
    let path = head.uri.path().strip_prefix(PREFIX).unwrap_or_default();
    let (name, page) = path.split_once('/').unwrap_or((path, ""));
    let query = head.uri.query().map(|query| format!("?{query}"));
    let Ok(uri) = format!("/{page}{}", query.unwrap_or_default()).parse() else {
        return not_found::page();
    };
    // Drops the path parameters of this route, which would precede those of the page.
    head.extensions.clear();
    head.extensions.insert(Selected(name.to_owned()));
    head.uri = uri;
    let prefix = removed_prefix(&head.extensions);

    let Ok(mut response) = pages.oneshot(Request::from_parts(head, body)).await;
    if response.extensions().get::<LeavesProject>().is_none() {
        add_prefix(&mut response, prefix);
    }
    response
}

fn add_prefix(response: &mut Response, prefix: String) {
    let headers = response.headers_mut();
    let to = headers.get(LOCATION).and_then(|path| path.to_str().ok());
    if let Some(Ok(to)) = to.map(|path| HeaderValue::from_str(&format!("{prefix}{path}"))) {
        headers.insert(LOCATION, to);
    }
    if let Some(details) = response.extensions_mut().get_mut::<ErrorDetails>() {
        details.project_path = prefix;
    }
}

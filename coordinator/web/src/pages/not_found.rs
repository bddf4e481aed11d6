//! Responses to requests that match no route. They do not require a session, and they are the same
//! whether or not a project in the path exists.

use axum::Extension;
use axum::extract::{MatchedPath, Path, Request, State};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};

use super::project_path::{self, LeavesProject};
use super::routes::PROJECT_PAGES;
use super::{Pages, assets, error_page};
use crate::pages::auth::guard;

/// The pages outside of [`PROJECT_PAGES`] whose URLs people type.
const GLOBAL_PAGES: [&str; 2] = ["/account", "/sign-in"];
/// The values of `{action}` in [`PROJECT_PAGES`].
const ACTIONS: [&str; 12] = [
    "acknowledge",
    "comment",
    "pause",
    "private",
    "remove",
    "resend",
    "resolve",
    "resume",
    "rotate",
    "share",
    "silence",
    "test",
];

/// Handles a path that has no route.
pub(super) async fn unknown_path(State(pages): State<Pages>, request: Request) -> Response {
    let (head, _) = request.into_parts();
    if matches!(head.method, Method::GET | Method::HEAD) {
        let path = head.uri.path();
        if path == "/favicon.ico" {
            return assets::serve(Path("icon.svg".to_owned()), head.headers).await;
        }
        let trimmed = path.trim_end_matches('/');
        if trimmed != path && is_page(trimmed) {
            let query = head.uri.query().map(|query| format!("?{query}"));
            let location = format!("{trimmed}{}", query.unwrap_or_default());
            return Redirect::temporary(&location).into_response();
        }
    }
    let project = project_path::selected(&head.extensions);
    let viewer = guard::user(&pages, &head.headers).and_then(|user| guard::select(user, project));
    let leaves_project = viewer.is_none().then_some(Extension(LeavesProject));
    (leaves_project, page()).into_response()
}

/// Handles a route that does not support the request's method. The router adds the `Allow` header.
pub(super) async fn wrong_method(request: Request) -> Response {
    let route = request.extensions().get::<MatchedPath>();
    let last_segment = request.uri().path().rsplit('/').next().unwrap_or_default();
    let is_action = route.is_some_and(|route| route.as_str().ends_with("{action}"));
    if is_action && !ACTIONS.contains(&last_segment) {
        return page();
    }
    let text = match *request.method() {
        Method::GET | Method::HEAD => "This URL only accepts a form from the dashboard.",
        _ => "This URL does not support the method of the request.",
    };
    let status = StatusCode::METHOD_NOT_ALLOWED;
    error_page(status, "Method not allowed", text, "Nothing was changed.")
}

pub(super) fn page() -> Response {
    error_page(
        StatusCode::NOT_FOUND,
        "Page not found",
        "There is no page at this URL (error 404).",
        "Check the URL for typos. If you followed a link, it may be out of date.",
    )
}

fn is_page(path: &str) -> bool {
    let matches = |route: &str| {
        route.split('/').count() == path.split('/').count()
            && route
                .split('/')
                .zip(path.split('/'))
                .all(|(expected, found)| {
                    expected == found || (expected.starts_with('{') && !found.is_empty())
                })
    };
    let mut pages = PROJECT_PAGES.iter();
    GLOBAL_PAGES.contains(&path)
        || pages.any(|page| page.method == super::routes::Method::Get && matches(page.path))
}

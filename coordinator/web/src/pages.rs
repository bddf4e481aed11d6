//! The dashboard: server-rendered pages for signed-in users, with live updates.
//!
//! Every page works without scripts. With them, it listens to `/live`, fetches its main part again
//! and patches the differences in place. Pages load nothing from other sites, and contain no inline
//! scripts, inline styles or secrets.
//!
//! Paths in the code are those of [`routes`]. Templates prefix them with the path of the public URL
//! and the project (`{{ frame.base }}/agents`), or with the former alone for pages that belong to
//! no project (`{{ frame.root }}/sign-in`). For redirects, [`project_path`] and [`finish`] add the
//! prefixes.

use std::ops::Deref;
use std::sync::Arc;

use askama::Template;
use axum::extract::{DefaultBodyLimit, FromRequestParts, Request, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_LENGTH, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, HOST, HeaderName,
    HeaderValue, IF_NONE_MATCH, LOCATION, REFERER, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::{self, Next};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use tokio::sync::Semaphore;
use url::{Position, Url};
use vigilmon_api::api::access::account::AccountAccess;
use vigilmon_api::api::access::ack::AckAccess;
use vigilmon_api::api::access::feed::FeedAccess;
use vigilmon_api::api::access::oidc::OidcAccess;
use vigilmon_api::api::access::session::SessionAccess;
use vigilmon_api::api::{ApiError, Gateway, RequiredRole, ServerSettings, Viewer};
use vigilmon_api::markdown::Markdown;
use vigilmon_common::project::Project;
use vigilmon_common::public_url::BasePath;
use vigilmon_runtime::random;

use crate::erased::erase;
use crate::response::entity_tag;

/// An API request with the listed fields. All others have their default values.
macro_rules! request {
    ($type:ident { $($field:ident $(: $value:expr)?),* }) => {
        vigilmon_proto::v1::$type { $($field $(: $value)?,)* ..Default::default() }
    };
}

mod ack;
mod agents;
mod alerts;
mod assets;
pub(crate) mod auth;
mod changes;
mod components;
mod favicon;
mod feed;
mod forms;
mod heartbeat;
mod heartbeats;
mod incident;
mod incidents;
mod live;
mod manual;
mod monitors;
mod not_found;
mod project_path;
mod reports;
pub mod routes;
mod settings;
mod status_pages;

use auth::{account, guard, oidc, sign_in};
use components::alert_problems::{AlertProblems, track_changes};
use components::code_spans::CodeSpans;
use components::{response_times, switcher};

/// The header that requests only a page's main part.
const PART_HEADER: &str = "x-vigilmon-part";
/// The content security policy: same-origin resources only, and no framing.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; \
                      connect-src 'self'; img-src 'self' data:; form-action 'self'; \
                      base-uri 'none'; frame-ancestors 'none'";

/// The router's state. It is shared, because the router keeps a clone for each route and layer.
#[derive(Clone)]
pub(crate) struct Pages(Arc<PagesState>);

impl Deref for Pages {
    type Target = PagesState;

    fn deref(&self) -> &PagesState {
        &self.0
    }
}

pub(crate) struct PagesState {
    gateway: Gateway,
    sessions: SessionAccess,
    accounts: AccountAccess,
    oidc: Option<OidcAccess>,
    ack_links: AckAccess,
    feeds: FeedAccess,
    public_url: Arc<Url>,
    /// The path of the public URL, which prefixes all routes.
    base: BasePath,
    streams: Arc<Semaphore>,
    join_tokens: agents::JoinTokens,
    charts: response_times::Charts,
    alert_problems: AlertProblems,
    /// A random ID that changes with each restart.
    boot_id: Arc<str>,
    /// Whether the routes of [`crate::demo_page`] are served too.
    is_demo: bool,
}

impl PagesState {
    const fn has_sso(&self) -> bool {
        self.oidc.is_some()
    }

    /// The operator's text for the bottom of the dashboard and the account pages.
    fn footer(&self) -> Markdown {
        let settings = self.gateway.server_settings();
        Markdown::parse(&settings.map_or_default(ServerSettings::footer))
    }
}

pub fn router(
    gateway: Gateway,
    sessions: SessionAccess,
    oidc: Option<OidcAccess>,
    ack_links: AckAccess,
    feeds: FeedAccess,
    public_url: Arc<Url>,
    is_demo: bool,
) -> Router {
    let reserved_names = oidc.as_ref().map(OidcAccess::join_projects);
    let pages = Pages(Arc::new(PagesState {
        base: BasePath::of(&public_url),
        accounts: gateway.new_account_access(reserved_names.unwrap_or_default()),
        oidc,
        ack_links,
        feeds,
        sessions,
        public_url,
        gateway,
        streams: Arc::new(Semaphore::new(live::STREAMS_MAX)),
        charts: response_times::Charts::default(),
        alert_problems: AlertProblems::default(),
        join_tokens: agents::JoinTokens::default(),
        boot_id: format!("{:x}", random::number()).into(),
        is_demo,
    }));
    let same_origin = middleware::from_fn_with_state(pages.clone(), guard::same_origin);
    // Fallbacks change nothing, so they are added after the guard.
    let with_fallbacks = |router: Router<Pages>| {
        router
            .fallback(not_found::unknown_path)
            .method_not_allowed_fallback(not_found::wrong_method)
    };
    let project_pages =
        routes::router().layer(middleware::from_fn_with_state(pages.clone(), track_changes));
    let in_project = with_fallbacks(project_pages.clone().layer(same_origin.clone()));
    let router = project_pages
        .route("/projects", get(erase(switcher::redirect)))
        .route("/projects/", get(erase(switcher::redirect)))
        .route(
            "/sign-in",
            get(erase(sign_in::page)).post(erase(sign_in::submit)),
        )
        .route(
            "/sign-in/{link}",
            get(erase(sign_in::link)).post(erase(sign_in::by_link)),
        )
        .route("/sign-in/demo", post(erase(auth::demo::sign_in)))
        .route("/sign-out", post(erase(sign_in::sign_out)))
        .merge(account::routes())
        .route("/account/oidc", get(erase(oidc::start)))
        .route("/account/oidc/callback", get(erase(oidc::callback)))
        .route("/manual", get(async || Redirect::to("/manual/")))
        .route("/manual/", get(erase(manual::serve)))
        .route("/manual/search", get(erase(manual::serve_search)))
        .route("/manual/{*path}", get(erase(manual::serve)))
        .route("/on-call/{file}", get(erase(feed::serve)))
        .route("/assets/down.svg", get(erase(favicon::serve)))
        .route("/assets/{name}", get(erase(assets::serve)))
        .layer(same_origin)
        // Outside the guard: apps send no `Origin`, and the link is the proof, not a cookie.
        .route(
            "/ack/{token}",
            get(erase(ack::page))
                .post(erase(ack::submit))
                .layer(DefaultBodyLimit::max(ack::BODY_MAX)),
        );
    with_fallbacks(router)
        .merge(project_path::router(in_project.with_state(pages.clone())))
        .layer(middleware::from_fn_with_state(pages.clone(), finish))
        .with_state(pages)
}

/// Renders error pages, prefixes redirects with the base path, and adds security and cache headers.
async fn finish(State(pages): State<Pages>, request: Request, next: Next) -> Response {
    let is_post = request.method() == Method::POST;
    let back = is_post.then(|| referring_page(request.headers(), &pages.public_url));
    let mut response = next.run(request).await;
    if let Some(details) = response.extensions_mut().remove::<ErrorDetails>() {
        let page = details.page(response.status(), &pages.base, back.flatten());
        let (head, body) = page.into_parts();
        *response.body_mut() = body;
        response.headers_mut().remove(CONTENT_LENGTH);
        response.headers_mut().extend(head.headers);
    }
    let headers = response.headers_mut();
    let to = headers.get(LOCATION).and_then(|path| path.to_str().ok());
    // A redirect to the OIDC provider is an absolute URL.
    let to = to.filter(|to| to.starts_with('/'));
    if let Some(Ok(to)) = to.map(|path| HeaderValue::from_str(&pages.base.link(path))) {
        headers.insert(LOCATION, to);
    }
    let fixed = [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        // With `no-referrer`, forms would not send their origin.
        (REFERRER_POLICY, "same-origin"),
        (
            HeaderName::from_static("cross-origin-opener-policy"),
            "same-origin",
        ),
        (
            HeaderName::from_static("cross-origin-resource-policy"),
            "same-origin",
        ),
    ];
    for (name, value) in fixed {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers
        .entry(CACHE_CONTROL)
        .or_insert(HeaderValue::from_static("no-store"));
    response
}

/// The path and query of the `Referer`, if it is a page of this site. It includes the base path.
fn referring_page(headers: &HeaderMap, public_url: &Url) -> Option<String> {
    let referer = Url::parse(headers.get(REFERER)?.to_str().ok()?).ok()?;
    let host = &referer[Position::BeforeHost..Position::AfterPort];
    // A reverse proxy may replace the `Host` header.
    let is_own =
        headers.get(HOST).is_some_and(|it| it == host) || referer.origin() == public_url.origin();
    let page = &referer[Position::BeforePath..Position::AfterQuery];
    (is_own && guard::safe_redirect_path(page) == page).then(|| page.to_owned())
}

/// The data for the layout around every page's main part.
struct Frame {
    /// The prefix of pages that belong to no project: the path of the public URL.
    root: BasePath,
    /// The prefix of the project's pages.
    base: String,
    project: Arc<Project>,
    title: String,
    nav_item: &'static str,
    user_name: String,
    role: &'static str,
    may_act: bool,
    is_admin: bool,
    is_operator: bool,
    /// Whether the user signed in with an account, and not with a token or a sign-in link.
    has_account: bool,
    /// Whether the user can create the installation's first account.
    offers_setup: bool,
    /// Whether the page has the buttons that break and fix the demo site.
    has_demo_bar: bool,
    /// The projects that the user can switch to.
    projects: switcher::ProjectList,
    /// The number of open incidents.
    open: usize,
    /// The number of heartbeats in each status.
    heartbeats: heartbeats::Counts,
    /// The number of monitors and heartbeats that are down, for the title and the favicon.
    down: usize,
    /// The change marker at the time of rendering.
    mark: String,
    footer: Markdown,
}

impl Frame {
    /// Call this before reading any other data, so that every later change triggers a live update.
    fn new(pages: &Pages, ctx: &Viewer, nav_item: &'static str, title: &str) -> Self {
        let mark = live::mark(pages, ctx);
        let project = ctx.project_settings();
        let heartbeats = heartbeats::counts(ctx);
        Self {
            root: pages.base.clone(),
            base: pages.base.link(&project.dashboard_path()),
            has_demo_bar: pages.is_demo && project.id.is_default() && nav_item != "wall",
            project,
            title: title.to_owned(),
            nav_item,
            user_name: ctx.name(),
            role: ctx.role().as_str(),
            may_act: ctx.has_role(RequiredRole::Editor),
            is_admin: ctx.has_role(RequiredRole::Admin),
            is_operator: ctx.has_role(RequiredRole::Operator),
            has_account: ctx.email().is_some(),
            offers_setup: ctx.has_role(RequiredRole::Operator) && !pages.accounts.has_accounts(),
            projects: switcher::ProjectList::for_menu(ctx),
            open: ctx.open_incident_count(),
            heartbeats,
            down: live::down_count(ctx),
            mark,
            footer: pages.footer(),
        }
    }

    /// The end of the page title, which distinguishes the browser tabs of different projects.
    fn title_suffix(&self) -> String {
        match self.project.id.is_default() {
            true => "Vigilmon".to_owned(),
            false => format!("{} · Vigilmon", self.project.name),
        }
    }

    /// The start of a CLI command that acts on this project.
    fn cli(&self) -> String {
        match self.project.id.is_default() {
            true => "vigilmon".to_owned(),
            false => format!("vigilmon --project {}", self.project.name),
        }
    }

    fn down_or_late(&self) -> usize {
        heartbeats::down_or_late(&self.heartbeats)
    }
}

/// Whether to render the whole page, or only its main part if that has changed.
struct RenderMode {
    part: bool,
    known: Option<String>,
}

impl<S: Sync> FromRequestParts<S> for RenderMode {
    type Rejection = !;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Self::Rejection> {
        let known = parts.headers.get(IF_NONE_MATCH);
        Ok(Self {
            part: parts.headers.contains_key(PART_HEADER),
            known: known.and_then(|k| k.to_str().ok()).map(str::to_owned),
        })
    }
}

impl RenderMode {
    /// Responds with the page or its main part.
    fn respond(&self, frame: &Frame, page: &impl Template, main: &impl Template) -> Response {
        let counts = live::count_headers(frame.down, &frame.heartbeats, frame.open);
        (counts, self.rendered(page, main)).into_response()
    }

    /// Responds with 304 to a live update that already has this version, so that a costly page need
    /// not be calculated. See [`Self::versioned`].
    fn unchanged(&self, frame: &Frame, version: &str) -> Option<Response> {
        let counts = live::count_headers(frame.down, &frame.heartbeats, frame.open);
        let is_known = self.part && self.known == Some(entity_tag(version));
        is_known.then(|| (StatusCode::NOT_MODIFIED, counts).into_response())
    }

    /// Identifies a live update by `version`, if there is one, instead of by its content.
    fn versioned(&self, mut response: Response, version: Option<&str>) -> Response {
        let tag = version.filter(|_| self.part).map(entity_tag);
        if let Some(Ok(tag)) = tag.map(HeaderValue::try_from) {
            response.headers_mut().insert(ETAG, tag);
        }
        response
    }

    fn rendered(&self, page: &impl Template, main: &impl Template) -> Response {
        let rendered = if self.part {
            main.render()
        } else {
            page.render()
        };
        let Ok(text) = rendered else {
            return plain_error(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page");
        };
        if !self.part {
            return Html(text).into_response();
        }
        let tag = entity_tag(&text);
        if self.known.as_deref() == Some(tag.as_str()) {
            return StatusCode::NOT_MODIFIED.into_response();
        }
        let mut response = Html(text).into_response();
        if let Ok(tag) = HeaderValue::from_str(&tag) {
            response.headers_mut().insert(ETAG, tag);
        }
        response
    }
}

#[derive(Template)]
#[template(path = "pages/refused.html")]
struct ErrorPage<'a> {
    base: &'a BasePath,
    project_path: &'a str,
    title: &'a str,
    text: CodeSpans,
    hint: Option<CodeSpans>,
    /// The page with the form that failed.
    back_url: Option<String>,
}

#[derive(Clone)]
struct ErrorDetails {
    title: String,
    text: String,
    hint: String,
    /// The prefix of the overview that the page links to.
    project_path: String,
}

impl ErrorDetails {
    fn page(&self, status: StatusCode, base: &BasePath, back_url: Option<String>) -> Response {
        let page = ErrorPage {
            base,
            project_path: &self.project_path,
            title: &self.title,
            text: CodeSpans::sentence(&self.text),
            hint: (!self.hint.is_empty()).then(|| CodeSpans::sentence(&self.hint)),
            back_url,
        };
        match page.render() {
            Ok(page) => (status, Html(page)).into_response(),
            Err(_) => plain_error(status, &self.text),
        }
    }
}

/// An error response that [`finish`] renders as a page.
fn error_page(status: StatusCode, title: &str, text: &str, hint: &str) -> Response {
    let details = ErrorDetails {
        title: title.to_owned(),
        text: text.to_owned(),
        hint: hint.to_owned(),
        project_path: String::new(),
    };
    (status, Extension(details)).into_response()
}

fn plain_error(status: StatusCode, text: &str) -> Response {
    let kind = [(CONTENT_TYPE, "text/plain; charset=utf-8")];
    (status, kind, format!("{text}\n")).into_response()
}

/// The request is well-formed, but lacks a confirmation or has an invalid value.
fn unprocessable(text: &str) -> Response {
    error_page(StatusCode::UNPROCESSABLE_ENTITY, "Request failed", text, "")
}

fn unconfirmed(deleted: &str) -> Response {
    unprocessable(&format!(
        "Select the confirmation checkbox to delete this {deleted}."
    ))
}

/// The path has a segment, such as an action, that the dashboard does not know.
fn unknown(what: &str) -> Response {
    error_page(
        StatusCode::NOT_FOUND,
        "Not found",
        &format!("Unknown {what}."),
        "",
    )
}

type PageResult = Result<Response, PageError>;

/// An error of the API layer, shown as a page.
struct PageError(ApiError);

impl<E: Into<ApiError>> From<E> for PageError {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

impl IntoResponse for PageError {
    fn into_response(self) -> Response {
        const FAILED: &str = "Request failed";
        let (status, title, hint) = match &self.0 {
            ApiError::NotFound {
                object, reference, ..
            } => {
                let text = match reference.as_str() {
                    "" => format!("This {} does not exist.", object.as_str()),
                    name => format!("The {} “{name}” does not exist.", object.as_str()),
                };
                let hint = "Check the URL. It may have been renamed or deleted.";
                return error_page(StatusCode::NOT_FOUND, "Not found", &text, hint);
            }
            ApiError::Rejected { hint, .. } => (StatusCode::CONFLICT, FAILED, hint.as_str()),
            ApiError::Exhausted(_) => (StatusCode::TOO_MANY_REQUESTS, "Too many requests", ""),
            ApiError::Unavailable(_) => (
                StatusCode::SERVICE_UNAVAILABLE,
                "Service unavailable",
                "Try again in a moment.",
            ),
            ApiError::Invalid(_)
            | ApiError::Exists { .. }
            | ApiError::Conflict { .. }
            | ApiError::CursorOutOfRange { .. } => (StatusCode::UNPROCESSABLE_ENTITY, FAILED, ""),
            ApiError::Unauthenticated(_) => (StatusCode::UNAUTHORIZED, "Sign-in required", ""),
            ApiError::Denied { message, hint } => {
                let text = message.trim_start_matches("permission denied: ");
                let hint = hint.replace("use a", "sign in with a");
                return error_page(StatusCode::FORBIDDEN, "Permission denied", text, &hint);
            }
            ApiError::Unimplemented(_) | ApiError::Internal(_) => {
                (StatusCode::INTERNAL_SERVER_ERROR, FAILED, "")
            }
        };
        error_page(status, title, &self.0.to_string(), hint)
    }
}

/// Redirects to a dashboard page. [`finish`] adds the base path.
fn see_other(path: &str) -> Response {
    Redirect::to(path).into_response()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    /// Whether a path in a template or an asset begins at the root of the host.
    fn leaves_the_base(line: &str) -> bool {
        let line = line.replace("/>", ">").replace("/**", "");
        let line = line.replace("key !== \"/\"", "");
        let starts = ["=\"/", "='/", "(/", "\"/", "'/", "`/"];
        // An interpolated path must start with the base path.
        let written = ["href=\"{{", "src=\"{{", "action=\"{{"];
        let bases = ["{{ base }}", "{{ frame.base }}", "{{ frame.root }}"];
        // Variables whose names end in `url` hold absolute URLs.
        let is_url = |rest: &str| {
            let name = rest.split_once(" }}").map(|(name, _)| name);
            name.is_some_and(|name| name.ends_with("url"))
        };
        let is_based = |rest: &str| is_url(rest) || bases.iter().any(|base| rest.starts_with(base));
        let mut put_together = written.iter().flat_map(|start| {
            line.match_indices(start)
                .map(|(at, _)| at + start.len() - 2)
        });
        starts.iter().any(|start| line.contains(start))
            || put_together.any(|at| !is_based(&line[at..]))
    }

    #[test]
    fn no_path_in_a_page_forgets_that_of_the_public_url() {
        let package = Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut found = Vec::new();
        let mut pending = vec![package.join("templates/pages"), package.join("assets")];
        while let Some(path) = pending.pop() {
            if path.is_dir() {
                pending.extend(
                    fs::read_dir(path)
                        .unwrap()
                        .map(|entry| entry.unwrap().path()),
                );
                continue;
            }
            let text = fs::read_to_string(&path).unwrap();
            let lines = text.lines().filter(|line| leaves_the_base(line));
            found.extend(lines.map(|line| format!("{}: {line}", path.display())));
        }
        assert!(
            found.is_empty(),
            "write {{{{ frame.base }}}} before it:\n{}",
            found.join("\n")
        );
        assert!(leaves_the_base("<a href=\"/agents\">"));
        assert!(leaves_the_base("<a href=\"{{ path }}\">"));
        assert!(!leaves_the_base("<a href=\"{{ row.url }}\">"));
        assert!(leaves_the_base("fetch(`/live`)"));
        assert!(leaves_the_base("background: url(/assets/icon.svg)"));
    }
}

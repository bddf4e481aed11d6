//! The HTTP server: pings, health checks, metrics and web pages.
//!
//! Except for pings and health checks, the `Host` header must be an IP address or a known hostname.
//! This prevents DNS rebinding, which needs a hostname that the attacker controls. The setup page is
//! also exempt, because it requires the setup code.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use vigilmon_api::api::Gateway;
use vigilmon_api::api::access::health::HealthAccess;
use vigilmon_api::api::access::oidc::OidcAccess;
use vigilmon_common::project::DEFAULT_PROJECT;
use vigilmon_common::public_url::BasePath;
use vigilmon_engine::metrics::{metrics_page, requested_format};
use vigilmon_web::response::alive;
use vigilmon_web::{demo_page, hosts, pages, status};

pub use crate::app::site::Site;

pub mod demo {
    pub use crate::app::site::Demo;
    pub use vigilmon_web::demo_page::PAGES_MAX;
}
mod ping;
pub mod readiness;
mod routes;
mod serve;
#[cfg(test)]
mod testkit;

pub use ping::Pings;
pub(crate) use ping::{BufferedPing, PingBodySize};
pub use readiness::Readiness;
pub(crate) use routes::{Client, Handler, Routes};
pub(crate) use serve::Admission;
pub use serve::{HttpServer, serve};
pub use vigilmon_web::hosts::Hosts;
pub use vigilmon_web::status::PublicPages;

/// Timeout for page and health check requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum request body size, in bytes.
const BODY_MAX: usize = 64 * 1024;

/// State of the health checks and `/metrics`.
#[derive(Clone)]
struct Health {
    access: HealthAccess,
    readiness: Readiness,
}

impl Health {
    fn of(site: &Site) -> Self {
        Self {
            access: site.health_access(),
            readiness: site.readiness.clone(),
        }
    }
}

/// The router for all web pages, health checks and metrics, with the gateway that the gRPC server
/// also uses, and optional single sign-on.
pub(crate) fn router(
    gateway: Gateway,
    site: Site,
    oidc: Option<OidcAccess>,
    demo: Option<demo::Demo>,
) -> Router {
    let health = Health::of(&site);
    let (sessions, ack_links) = (site.session_access(), site.ack_access());
    let host_check = (
        Arc::clone(&site.hosts),
        gateway.clone(),
        BasePath::of(&site.public_url),
    );
    let guarded = Router::new()
        .route("/metrics", get(metrics))
        .with_state((gateway.clone(), health.clone()))
        .merge(pages::router(
            gateway,
            sessions,
            oidc,
            ack_links,
            site.feed_access(),
            Arc::clone(&site.public_url),
            demo.is_some(),
        ))
        .merge(status::router(site.status_pages.clone()));
    let guarded = match demo {
        Some(demo) => guarded.merge(demo_page::router(demo.into_page())),
        None => guarded,
    };
    let guarded = match BasePath::of(&site.public_url) {
        // The account pages have routes that equal such a path.
        base if base == BasePath::default() || base.link("/").starts_with("/account/") => guarded,
        base => guarded.route(&base.to_string(), get(add_slash)),
    };
    let guarded = guarded.layer(middleware::from_fn_with_state(host_check, check_host));
    Router::new()
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .with_state(health)
        .merge(guarded)
        .layer(axum::extract::DefaultBodyLimit::max(BODY_MAX))
        .layer(middleware::from_fn(enforce_timeout))
}

/// The router of the separate metrics listener. It requires no token, so it is for trusted
/// networks.
pub fn metrics_router(site: Site) -> Router {
    Router::new()
        .route("/metrics", get(metrics_text))
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .with_state(Health::of(&site))
}

async fn enforce_timeout(request: Request, next: Next) -> Response {
    match tokio::time::timeout(REQUEST_TIMEOUT, next.run(request)).await {
        Ok(response) => response,
        Err(_) => (StatusCode::GATEWAY_TIMEOUT, "request timed out\n").into_response(),
    }
}

async fn check_host(
    State((hosts, gateway, base)): State<(Arc<Hosts>, Gateway, BasePath)>,
    request: Request,
    next: Next,
) -> Response {
    let path = request.uri().path();
    // The assets are static, and the error page needs them.
    let is_allowed = hosts.allow_request(&request)
        || path.starts_with("/assets/")
        || (matches!(path, "/" | "/account/setup") && gateway.offers_setup());
    match is_allowed {
        true => next.run(request).await,
        false => hosts::unknown_host(request.headers(), &base),
    }
}

/// Redirects the base path to the same path with a trailing slash.
async fn add_slash(uri: Uri) -> Redirect {
    let query = uri.query().map(|query| format!("?{query}"));
    Redirect::temporary(&format!("{}/{}", uri.path(), query.unwrap_or_default()))
}

async fn live() -> impl IntoResponse {
    alive()
}

async fn ready(State(health): State<Health>) -> impl IntoResponse {
    let mut missing = health.readiness.missing();
    missing.extend(health.access.store_failure());
    readiness_page(&missing)
}

pub(crate) fn readiness_page(missing: &[String]) -> Response {
    if missing.is_empty() {
        return axum::Json(serde_json::json!({ "status": "ready" })).into_response();
    }
    let body = serde_json::json!({ "status": "not_ready", "missing": missing });
    (StatusCode::SERVICE_UNAVAILABLE, axum::Json(body)).into_response()
}

async fn metrics(
    State((gateway, health)): State<(Gateway, Health)>,
    headers: HeaderMap,
) -> Response {
    let Ok(caller) = gateway.authenticate(&headers) else {
        let text = "metrics require an API token: send `Authorization: Bearer vtk_…`\n";
        return (StatusCode::UNAUTHORIZED, text).into_response();
    };
    if caller.project() != DEFAULT_PROJECT {
        let text =
            "these metrics require a token of project `default`; use /api/v1/metrics instead\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    metrics_text(State(health), headers).await
}

async fn metrics_text(State(health): State<Health>, headers: HeaderMap) -> Response {
    let format = requested_format(&headers);
    match health.access.render_metrics(format).await {
        Ok(text) => metrics_page(format, text),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")).into_response(),
    }
}

#[cfg(test)]
mod tests;

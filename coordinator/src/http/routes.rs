//! Dispatches each request to a status page's custom domain, the ping handler or the main router.

use std::net::IpAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router, middleware};
use futures_util::future::BoxFuture;
use http::header::{CACHE_CONTROL, X_CONTENT_TYPE_OPTIONS};
use http::{StatusCode, Uri};
use tower::ServiceExt;
use vigilmon_common::public_url::BasePath;
use vigilmon_web::hosts::{Hosts, Peer};
use vigilmon_web::response::CloseWhenBusy;
use vigilmon_web::status;

use super::serve::Ping;
use super::{Pings, PublicPages};

/// Handles the requests of an HTTP server.
pub(crate) trait Handler: Send + Sync {
    fn respond(&self, request: Request, client: Client) -> BoxFuture<'static, Response>;
}

pub(crate) struct Client {
    pub(crate) address: IpAddr,
    /// Keeps a ping's connection open until the response is ready.
    pub(super) ping: Option<Ping>,
}

impl Client {
    /// A client whose request another coordinator forwarded.
    pub(crate) const fn at(address: IpAddr) -> Self {
        Self {
            address,
            ping: None,
        }
    }

    pub(crate) const fn is_ping(&self) -> bool {
        self.ping.is_some()
    }

    /// Resolves when a ping's client stops sending. Never resolves for other requests.
    pub(super) async fn ended(&self) {
        match &self.ping {
            Some(ping) => ping.ended().await,
            None => std::future::pending().await,
        }
    }
}

pub(crate) struct Routes {
    pub(crate) pages: Router,
    /// Handles ping URLs, bypassing the middleware of `pages`.
    pub(crate) pings: Option<Pings>,
    /// Handles custom domains, which take precedence over all routes but Uptime Kuma's push URLs.
    pub(crate) status_pages: Option<PublicPages>,
    /// The optional prefix of all paths.
    pub(crate) base: BasePath,
}

impl Routes {
    pub(crate) fn is_ping(&self, request: &Request) -> bool {
        Pings::is_ping_path(self.base.inside(request.uri().path()))
    }

    /// Adds the REST API. It has its own limits on time and size, so it bypasses those of the pages.
    pub(crate) fn with_api(self, api: Router, hosts: Arc<Hosts>) -> Self {
        let api = api.route_layer(middleware::map_request_with_state(hosts, check_api_host));
        Self {
            pages: self.pages.merge(api),
            ..self
        }
    }

    /// Adds the endpoint for incoming alerts. Like a ping URL, it accepts any hostname.
    pub(crate) fn with_incoming_alerts(self, endpoint: Router) -> Self {
        Self {
            pages: self.pages.merge(endpoint),
            ..self
        }
    }
}

#[expect(clippy::result_large_err, reason = "the request in `Ok` is larger")]
async fn check_api_host(
    State(hosts): State<Arc<Hosts>>,
    request: Request,
) -> Result<Request, impl IntoResponse> {
    if hosts.allow_request(&request) {
        return Ok(request);
    }
    let message = "unknown hostname; use the coordinator's IP address, or set --public-url to the \
                   URL that clients use";
    let body = Json(serde_json::json!({ "message": message, "errors": {} }));
    let headers = [
        (CACHE_CONTROL, "no-store"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    Err((StatusCode::MISDIRECTED_REQUEST, headers, body))
}

impl Handler for Routes {
    fn respond(&self, mut request: Request, client: Client) -> BoxFuture<'static, Response> {
        // No base path starts with `/api`, so a push always reaches `pings`, never the router.
        let is_push = self.pings.is_some() && Pings::is_push_path(request.uri().path());
        let pages = self.status_pages.as_ref().filter(|_| !is_push);
        if let Some(domain) = pages.and_then(|pages| pages.custom_domain(&request)) {
            return Box::pin(async move {
                let mut page = domain.respond(request, client.address).await;
                page.extensions_mut().insert(CloseWhenBusy);
                page
            });
        }
        if let Some(uri) = without_base(request.uri(), &self.base) {
            *request.uri_mut() = uri;
        }
        if let Some(pings) = &self.pings
            && Pings::is_ping_path(request.uri().path())
        {
            let pings = pings.clone();
            return Box::pin(async move {
                let response = pings.handle(request, client.address, client.ended()).await;
                response.map(Body::new)
            });
        }
        request
            .extensions_mut()
            .insert(ConnectInfo(Peer(client.address)));
        let is_public = status::is_page_path(request.uri().path());
        let page = self.pages.clone().oneshot(request);
        Box::pin(async move {
            let Ok(mut page) = page.await;
            if is_public {
                page.extensions_mut().insert(CloseWhenBusy);
            }
            page
        })
    }
}

/// Strips the base path from `uri`. `None` if it has no such prefix.
pub(super) fn without_base(uri: &Uri, base: &BasePath) -> Option<Uri> {
    let inside = base.inside(uri.path());
    if inside.len() == uri.path().len() {
        return None;
    }
    let query = uri.query().map(|query| format!("?{query}"));
    let text = format!("{inside}{}", query.unwrap_or_default());
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = text.parse().ok();
    Uri::from_parts(parts).ok()
}

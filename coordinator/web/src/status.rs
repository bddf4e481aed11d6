//! Routes the requests for status pages and their JSON summary, feed and badges. None of them needs
//! a script, and only a private page needs a password.
//!
//! | Path                             | Content                                             |
//! |----------------------------------|-----------------------------------------------------|
//! | `/status/SLUG`                   | The page                                            |
//! | `…/notices/NUMBER`               | One notice                                          |
//! | `…/history`                      | Links to all resolved notices                       |
//! | `…/summary.json`, `…/feed.atom`  | Machine-readable versions                           |
//! | `…/badge/PUBLIC NAME.svg`        | An entry's status, or its uptime with `?uptime=30d` |
//! | `…/logo`                         | The logo                                            |
//! | `…/live`                         | Change events for an open page                      |
//! | `…/subscribe`                    | The target of the subscription form                 |
//! | `…/confirm/…`, `…/unsubscribe/…` | The links in emails to subscribers                  |
//! | `/api/status-page/…`, `…/rss`    | Uptime Kuma's API and feed URL                      |
//!
//! A custom domain serves its page at `/`, and nothing else except `/health/live` and Uptime
//! Kuma's paths.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use axum::Router;
use axum::extract::{ConnectInfo, Path, Request, State};
use axum::http::header::{
    ALLOW, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::any;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use vigilmon_api::api::access::status_page::{PublicPage, StatusPageAccess};
use vigilmon_api::secret::SecretKey;
use vigilmon_common::duration;
use vigilmon_common::status_page::subscriber::LinkPurpose;
use vigilmon_common::uptime::DAY;

use self::cache::{Cache, DocumentKey};
use self::page::not_found;
use self::password::PasswordGate;
use self::request::{Mount, PageRequest};
use self::view::DAYS;
use super::forwarded_host;
use crate::forwarded_host::forwarded_hosts;
use crate::hosts::{Hosts, Peer, host_of, request_host};
use crate::response::alive;

mod badge;
mod bar;
mod cache;
mod cors;
mod document;
mod feed;
mod group;
mod kuma;
pub mod live;
mod maintenance;
mod notice;
mod page;
mod password;
mod request;
mod response_times;
mod simple_page;
mod subscribe;
mod view;
mod workers;

/// The path prefix of status pages, except on custom domains.
const PATH_PREFIX: &str = "/status/";
/// The maximum number of event streams across all pages. Further clients poll.
const STREAMS_MAX: usize = 256;

/// The status pages; cheap to clone.
#[derive(Clone)]
pub struct PublicPages(Arc<Inner>);

struct Inner {
    access: StatusPageAccess,
    public_url: String,
    /// The dashboard's host names.
    hosts: Arc<Hosts>,
    cache: Cache,
    gate: PasswordGate,
    streams: Arc<Semaphore>,
    stop: CancellationToken,
}

/// The custom domain that a request is for.
pub struct CustomDomain {
    pages: PublicPages,
    public: Arc<PublicPage>,
    /// Whether a reverse proxy reported the domain, instead of passing it in `Host`.
    is_forwarded: bool,
}

impl CustomDomain {
    pub async fn respond(self, request: Request, client: IpAddr) -> Response {
        let path = request.uri().path().trim_start_matches('/');
        let mut visit = PageRequest::new(self.public, Mount::CustomDomain, path, client);
        let mut response = match kuma::parse(path) {
            // The domain of a suspended project must not serve the dashboard either.
            _ if !self.pages.0.access.is_public(visit.public.page.id) => not_found(None),
            Some((endpoint, slug)) if slug == visit.public.page.slug.as_str() => {
                visit.kuma = Some(endpoint);
                self.pages.respond(visit, request).await
            }
            Some(_) => kuma::not_found(request.method()),
            None if visit.path == "health/live" => alive().into_response(),
            None => self.pages.respond(visit, request).await,
        };
        if self.is_forwarded {
            // A shared cache must not serve this response for the dashboard's URL.
            let headers = HeaderValue::from_static(forwarded_host::HEADERS);
            response.headers_mut().append(VARY, headers);
        }
        response
    }
}

impl PublicPages {
    /// The pages of an engine, served below `public_url`. `key` signs the sessions of private pages, and
    /// `http_connections` is the HTTP server's connection limit.
    pub fn new(
        access: StatusPageAccess,
        key: SecretKey,
        http_connections: Option<usize>,
        public_url: &str,
        hosts: Arc<Hosts>,
        stop: CancellationToken,
    ) -> Self {
        let passwords = access.new_password_access(key, http_connections);
        Self(Arc::new(Inner {
            access,
            public_url: public_url.to_owned(),
            hosts,
            cache: Cache::new(),
            gate: PasswordGate::new(passwords, public_url),
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            stop,
        }))
    }

    /// The custom domain in a request's `Host` header, or the one that a reverse proxy reported.
    pub fn custom_domain<B>(&self, request: &Request<B>) -> Option<CustomDomain> {
        let direct = request_host(request).and_then(|host| self.page_of_host(host));
        let is_forwarded = direct.is_none();
        let public = direct.or_else(|| {
            forwarded_hosts(request.headers()).find_map(|host| self.page_of_host(host))
        })?;
        Some(CustomDomain {
            pages: self.clone(),
            public,
            is_forwarded,
        })
    }

    fn page_of_host(&self, host: &str) -> Option<Arc<PublicPage>> {
        // The public URL may have changed since the page was saved. The dashboard takes precedence.
        if self.0.hosts.allow(host) {
            return None;
        }
        self.0.access.find_by_host(host_of(host))
    }

    /// Handles every request for a page or for a path below it.
    async fn respond(&self, mut visit: PageRequest, request: Request) -> Response {
        // The target of a redirect enforces the password.
        if let Some(redirect) = kuma::redirect(&visit) {
            return redirect;
        }
        if visit.path == "subscribe" || LinkPurpose::split_path(&visit.path).is_some() {
            let details = self.0.access.details(&visit.public);
            visit.website = details.website().map(str::to_owned);
        }
        // The links in emails and the password form are served without the password.
        if let Some(link) = LinkPurpose::split_path(&visit.path) {
            return subscribe::link(&self.0.access, &visit, request.method(), link).await;
        }
        let is_private = visit.is_private();
        let is_post = request.method() == Method::POST;
        let is_html = visit.html_path().is_some();
        let mut response = match is_private && is_post && is_html {
            true => self.0.gate.sign_in(&visit, request).await,
            false => self.respond_protected(visit, request).await,
        };
        if is_private {
            let private = HeaderValue::from_static("private");
            response.headers_mut().insert(CACHE_CONTROL, private);
        }
        response
    }

    /// Handles the paths that require the password if the page has one.
    async fn respond_protected(&self, mut visit: PageRequest, request: Request) -> Response {
        if visit.is_locked {
            let headers = request.headers();
            if let Some(rejection) = self.0.gate.reject(&visit, headers).await {
                return rejection;
            }
            visit.is_locked = false;
        }
        if visit.path == "subscribe" {
            return subscribe::form(&self.0.access, &visit, request).await;
        }
        let (request, _) = request.into_parts();
        let response = self.content(&visit, &request).await;
        let response =
            response.unwrap_or_else(|| not_found(Some((&visit.public.page, &visit.page_link()))));
        let is_shared = visit.is_for_machines() && !visit.is_private();
        cors::apply(&request.method, is_shared, response)
    }

    /// `None` if the page has no such path.
    async fn content(&self, visit: &PageRequest, request: &Parts) -> Option<Response> {
        let (public, path) = (&visit.public, visit.path.as_str());
        if !matches!(request.method, Method::GET | Method::HEAD) {
            let allowed = [(ALLOW, "GET, HEAD")];
            return Some((StatusCode::METHOD_NOT_ALLOWED, allowed).into_response());
        }
        let key = match (visit.kuma, path) {
            (Some(endpoint), _) => DocumentKey::Kuma(endpoint),
            (None, "") => DocumentKey::Page(visit.mount),
            (None, page::HISTORY) => DocumentKey::History(visit.mount),
            (None, "summary.json") => DocumentKey::Summary,
            (None, "feed.atom") => DocumentKey::Feed,
            (None, "logo") => return logo(public),
            (None, "live") => return Some(live::stream(self, public, &request.uri)),
            (None, _) => match notice::number(path) {
                Some(number) => DocumentKey::Notice(visit.mount, number),
                None => return self.badge(visit, request).await,
            },
        };
        Some(self.document(public, key).await?.respond(&request.headers))
    }

    async fn badge(&self, visit: &PageRequest, request: &Parts) -> Option<Response> {
        let name = visit.path.strip_circumfix("badge/", ".svg")?;
        let days = match badge_days(&request.uri) {
            Ok(days) => days,
            Err(reason) => return Some((StatusCode::BAD_REQUEST, reason).into_response()),
        };
        let group = parameter(&request.uri, "group");
        let rendered = self.current(&visit.public).await;
        let badge = rendered.badge(name, group.as_deref(), days)?;
        Some(badge.respond(&request.headers))
    }
}

/// Parses the optional `?uptime=` parameter as a number of days.
fn badge_days(uri: &Uri) -> Result<Option<usize>, String> {
    let Some(span) = parameter(uri, "uptime") else {
        return Ok(None);
    };
    let span = duration::parse(&span).ok();
    let span = span.filter(|span| (DAY..=DAY * DAYS).contains(span));
    let days = span.and_then(|span| usize::try_from(span.as_secs().div_ceil(DAY.as_secs())).ok());
    let reason = || format!("uptime: use a duration from 1d to {DAYS}d, such as ?uptime=30d\n");
    days.map(Some).ok_or_else(reason)
}

fn parameter(uri: &Uri, name: &str) -> Option<String> {
    let query = uri.query().unwrap_or_default().as_bytes();
    let mut query = url::form_urlencoded::parse(query);
    let found = query.find(|(key, _)| key == name);
    found.map(|(_, value)| value.into_owned())
}

/// Whether a path belongs to [`router`].
#[must_use]
pub fn is_page_path(path: &str) -> bool {
    path.starts_with(PATH_PREFIX) || kuma::parse(path).is_some()
}

/// All status pages below the dashboard's path.
pub fn router(pages: PublicPages) -> Router {
    Router::new()
        .route("/status/{slug}", any(serve))
        .route("/status/{slug}/{*path}", any(serve))
        .route("/status/{slug}/", any(without_slash))
        .route("/api/status-page/{*path}", any(serve_kuma))
        .with_state(pages)
}

async fn serve(State(pages): State<PublicPages>, request: Request) -> Response {
    let path = request.uri().path().trim_start_matches(PATH_PREFIX);
    let (slug, path) = path.split_once('/').unwrap_or((path, ""));
    let access = &pages.0.access;
    let renamed = || access.find(&subscribe::linked_page(path)?.to_string());
    let Some(public) = access.find(slug).or_else(renamed) else {
        // Uptime Kuma ignores the case of slugs. The cookie path of a private page does not.
        if let Some(public) = access.find(&slug.to_ascii_lowercase()) {
            let page = Mount::Path.page_link(&public.page.slug, path);
            let separator = if path.is_empty() { "" } else { "/" };
            let query = request.uri().query().map(|query| format!("?{query}"));
            let target = format!("{page}{separator}{path}{}", query.unwrap_or_default());
            return Redirect::temporary(&target).into_response();
        }
        let is_for_machines = cors::is_machine_readable(path);
        return cors::apply(request.method(), is_for_machines, not_found(None));
    };
    let visit = PageRequest::new(public, Mount::Path, path, client_address(&request));
    pages.respond(visit, request).await
}

async fn serve_kuma(State(pages): State<PublicPages>, request: Request) -> Response {
    let path = request.uri().path();
    let found = kuma::parse(path)
        .and_then(|(endpoint, slug)| Some((endpoint, pages.0.access.find(&slug)?)));
    let Some((endpoint, public)) = found else {
        return kuma::not_found(request.method());
    };
    let mut visit = PageRequest::new(public, Mount::Path, path, client_address(&request));
    visit.kuma = Some(endpoint);
    pages.respond(visit, request).await
}

fn client_address(request: &Request) -> IpAddr {
    let peer = request.extensions().get::<ConnectInfo<Peer>>();
    peer.map_or(Ipv4Addr::UNSPECIFIED.into(), |ConnectInfo(Peer(ip))| *ip)
}

/// The redirect is relative, so that it works with any base path.
async fn without_slash(Path(slug): Path<String>) -> Response {
    let to = HeaderValue::from_str(&format!("../{slug}"));
    match to {
        Ok(to) => (StatusCode::PERMANENT_REDIRECT, [(LOCATION, to)]).into_response(),
        Err(_) => not_found(None),
    }
}

/// Serves the logo in a sandbox, so that an SVG cannot run scripts even if opened directly.
fn logo(public: &PublicPage) -> Option<Response> {
    let logo = public.page.logo.as_ref()?;
    let headers = [
        (CONTENT_TYPE, logo.kind.media_type()),
        (CACHE_CONTROL, "public, max-age=60"),
        (
            CONTENT_SECURITY_POLICY,
            "default-src 'none'; style-src 'unsafe-inline'; img-src data:; font-src data:; sandbox",
        ),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    let bytes = bytes::Bytes::copy_from_slice(&logo.bytes);
    Some((headers, bytes).into_response())
}

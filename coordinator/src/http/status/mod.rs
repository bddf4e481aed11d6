//! Public status pages with their JSON summary, feed and badges. They need no sign-in, cookie or script.
//!
//! | path                                | what                                             |
//! |-------------------------------------|--------------------------------------------------|
//! | `/status/SLUG`                      | the page                                         |
//! | `…/summary.json`, `…/feed.atom`     | the same for machines                            |
//! | `…/badge/PUBLIC NAME.svg`           | how an entry stands; `?uptime=30d`: its uptime   |
//! | `…/logo`                            | its picture                                      |
//! | `…/live`                            | tells an open page that it changed               |
//!
//! A page with a host name of its own is the same at `/` there, and nothing else is.
//!
//! A page is rendered when something on it changed, at most a minute late for what time alone changes, and
//! served from memory: an outage brings everybody at once. The engine's counter of changes grows with each
//! group of results, so it only says when to look again ([`PublicPages::current`]).

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::header::{
    ALLOW, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderValue, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use percent_encoding::percent_decode_str;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use vigilmon_common::duration;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::name::composed;
use vigilmon_common::uptime::DAY;
use vigilmon_runtime::random;

use self::document::Document;
use self::page::not_found;
use self::texts::Texts;
use self::view::{DAYS, View};
use super::{Hosts, alive, forwarded_host, forwarded_hosts, host_of, named_host};
use crate::api::access::status_page::{PublicPage, Standing, StatusPageAccess};

mod badge;
mod cors;
mod document;
mod feed;
mod live;
mod page;
mod texts;
mod view;

/// What paths of pages begin with, save at hosts of their own.
pub(super) const BELOW: &str = "/status/";
/// What time alone changes, such as the uptime of a day, is shown at most so late.
const FRESH: Duration = Duration::from_secs(60);
/// Readers of all pages that are told of changes at once; further ones ask by themselves.
const STREAMS_MAX: usize = 256;

/// The status pages; cheap to clone.
#[derive(Clone)]
pub struct PublicPages(Arc<Inner>);

struct Inner {
    access: StatusPageAccess,
    public_url: String,
    /// Those of the dashboard.
    hosts: Arc<Hosts>,
    rendered: Mutex<HashMap<StatusPageId, Arc<Rendered>>>,
    /// Tells marks of this run of the process from those of others.
    boot: u64,
    marks: AtomicU64,
    streams: Arc<Semaphore>,
    stop: CancellationToken,
}

/// A page as it was when something on it changed last.
struct Rendered {
    one: Arc<PublicPage>,
    standing: Vec<Option<Standing>>,
    mark: String,
    view: View,
    /// When it was made, by the monotonic clock.
    at: Duration,
    /// The engine's counter when it was last found to be as it is.
    seen: AtomicU64,
    /// Below the path of the dashboard, and at a host of its own.
    html: [OnceLock<Option<Document>>; 2],
    summary: OnceLock<Option<Document>>,
    feed: OnceLock<Option<Document>>,
}

/// Where a page is seen.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Place {
    /// At `/status/SLUG`.
    Below,
    /// At `/` of a host of its own.
    OwnHost,
}

impl PublicPages {
    /// The pages of an engine, which people reach below this URL.
    #[must_use]
    pub fn new(
        engine: impl Into<StatusPageAccess>,
        public_url: &str,
        hosts: Arc<Hosts>,
        stop: CancellationToken,
    ) -> Self {
        let access = engine.into();
        Self(Arc::new(Inner {
            access,
            public_url: public_url.to_owned(),
            hosts,
            rendered: Mutex::default(),
            boot: random::number(),
            marks: AtomicU64::new(0),
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            stop,
        }))
    }

    /// Responds to any request for the custom domain of a page, whether the domain is in `Host` or was
    /// reported by a reverse proxy. Returns `None` for other requests.
    pub(super) fn at_own_host<B>(&self, request: &Request<B>) -> Option<Response> {
        let direct = named_host(request).and_then(|host| self.page_of_host(host));
        let is_forwarded = direct.is_none();
        let one = direct.or_else(|| {
            forwarded_hosts(request.headers()).find_map(|host| self.page_of_host(host))
        })?;
        let mut response = match request.uri().path().trim_start_matches('/') {
            "health/live" => alive().into_response(),
            path => cors::apply(request.method(), path, || {
                self.answer(&one, Place::OwnHost, path, request)
            }),
        };
        if is_forwarded {
            // A shared cache must not serve this response for the dashboard's URL.
            let headers = HeaderValue::from_static(forwarded_host::HEADERS);
            response.headers_mut().append(VARY, headers);
        }
        Some(response)
    }

    fn page_of_host(&self, host: &str) -> Option<Arc<PublicPage>> {
        // The public URL may have changed since the page was saved. The dashboard takes precedence.
        if self.0.hosts.allow(host) {
            return None;
        }
        self.0.access.find_by_host(host_of(host))
    }

    /// The page as it stands now.
    fn current(&self, one: &Arc<PublicPage>) -> Arc<Rendered> {
        let inner = &self.0;
        let change = *inner.access.changes(one).borrow();
        let now = inner.access.clock().monotonic();
        let id = one.page.id;
        let mut all = inner
            .rendered
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let last = all.get(&id).filter(|last| Arc::ptr_eq(&last.one, one));
        let is_fresh = |last: &&Arc<Rendered>| now.saturating_sub(last.at) < FRESH;
        if let Some(last) = last.filter(is_fresh)
            && last.seen.load(Ordering::Relaxed) == change
        {
            return Arc::clone(last);
        }
        let standing = inner.access.standing(one);
        let last = last.filter(|last| last.standing == standing);
        if let Some(last) = last.filter(is_fresh) {
            last.seen.store(change, Ordering::Relaxed);
            return Arc::clone(last);
        }
        let mark = match last {
            Some(last) => last.mark.clone(),
            None => {
                let number = inner.marks.fetch_add(1, Ordering::Relaxed);
                format!("{:x}-{number}", inner.boot)
            }
        };
        let rendered = Arc::new(Rendered {
            view: View::of(one, &standing, &inner.access),
            one: Arc::clone(one),
            standing,
            mark,
            at: now,
            seen: AtomicU64::new(change),
            html: [OnceLock::new(), OnceLock::new()],
            summary: OnceLock::new(),
            feed: OnceLock::new(),
        });
        all.retain(|id, _| inner.access.exists(*id));
        all.insert(id, Arc::clone(&rendered));
        rendered
    }

    fn answer<B>(
        &self,
        one: &Arc<PublicPage>,
        place: Place,
        path: &str,
        request: &Request<B>,
    ) -> Response {
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            let allowed = [(ALLOW, "GET, HEAD")];
            return (StatusCode::METHOD_NOT_ALLOWED, allowed).into_response();
        }
        let asked = request.headers();
        let now = || self.current(one);
        let send = |document: Option<&Document>| document.map(|document| document.answer(asked));
        let found = match path {
            "" => send(now().html(place)),
            "summary.json" => send(now().summary()),
            "feed.atom" => send(now().feed(&self.0.public_url)),
            "logo" => logo(one),
            "live" => return live::stream(self, one, request.uri()),
            _ => {
                let group = parameter(request.uri(), "group");
                let badge = path.strip_prefix("badge/");
                let badge = badge.and_then(|name| name.strip_suffix(".svg"));
                badge.and_then(|name| match badge_days(request.uri()) {
                    Ok(days) => send(now().badge(name, group.as_deref(), days).as_ref()),
                    Err(reason) => Some((StatusCode::BAD_REQUEST, reason).into_response()),
                })
            }
        };
        found.unwrap_or_else(|| {
            let up = "../".repeat(path.matches('/').count());
            let back = match place {
                Place::Below => format!("{up}../{}", one.page.slug),
                Place::OwnHost => format!("{up}./"),
            };
            not_found(Some((&one.page, &back)))
        })
    }
}

impl Rendered {
    fn html(&self, place: Place) -> Option<&Document> {
        let below = match place {
            Place::Below => format!("{}/", self.one.page.slug),
            Place::OwnHost => String::new(),
        };
        let render = || page::page(&self.one, &self.view, &below, &self.mark);
        self.html[place as usize].get_or_init(render).as_ref()
    }

    fn summary(&self) -> Option<&Document> {
        let render = || feed::summary(&self.one, &self.view);
        self.summary.get_or_init(render).as_ref()
    }

    fn feed(&self, public_url: &str) -> Option<&Document> {
        let render = || feed::feed(&self.one, &self.view, &self.one.page.url(public_url));
        self.feed.get_or_init(render).as_ref()
    }

    /// The badge of the first entry with this percent-encoded name, in `group` if one is specified. It
    /// shows the state, or the uptime over `days`.
    fn badge(&self, name: &str, group: Option<&str>, days: Option<usize>) -> Option<Document> {
        let name = percent_decode_str(name).decode_utf8().ok()?;
        let name = composed(name.trim());
        let group = group.map(|group| composed(group.trim()));
        let entry = self.view.entries.iter().find(|entry| {
            entry.name == name && group.as_ref().is_none_or(|group| entry.group == *group)
        })?;
        let uptime = days.map(|days| entry.daily.uptime(days));
        badge::badge(entry, Texts::of(self.one.page.language), uptime)
    }
}

/// The days that `?uptime=` asks for, if it is given; or why it is refused.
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

/// A parameter of the query of a URL.
fn parameter(uri: &Uri, name: &str) -> Option<String> {
    let query = uri.query().unwrap_or_default().as_bytes();
    let mut query = url::form_urlencoded::parse(query);
    let found = query.find(|(key, _)| key == name);
    found.map(|(_, value)| value.into_owned())
}

/// All status pages below the dashboard's path.
pub(super) fn router(pages: PublicPages) -> Router {
    Router::new()
        .route("/status/{slug}", any(serve))
        .route("/status/{slug}/{*path}", any(serve))
        .route("/status/{slug}/", any(without_slash))
        .with_state(pages)
}

async fn serve(State(pages): State<PublicPages>, request: Request) -> Response {
    let path = request.uri().path().trim_start_matches(BELOW);
    let (slug, path) = path.split_once('/').unwrap_or((path, ""));
    let found = pages.0.access.find(slug);
    cors::apply(request.method(), path, || match found {
        Some(one) => pages.answer(&one, Place::Below, path, &request),
        None => not_found(None),
    })
}

/// Relative, so that it holds below every base.
async fn without_slash(Path(slug): Path<String>) -> Response {
    let to = HeaderValue::from_str(&format!("../{slug}"));
    match to {
        Ok(to) => (StatusCode::PERMANENT_REDIRECT, [(LOCATION, to)]).into_response(),
        Err(_) => not_found(None),
    }
}

/// The picture of a page. Opened by itself it can do nothing either.
fn logo(one: &PublicPage) -> Option<Response> {
    let logo = one.page.logo.as_ref()?;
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

#[cfg(test)]
mod tests;

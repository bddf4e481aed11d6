//! The ping endpoint: passes requests to ping URLs to the engine, and responds with `OK` once they
//! are durable.
//!
//! Pings arrive in bursts from anywhere, and a lost one causes a false alert. They therefore bypass
//! the dashboard's middleware. The host name is not checked, because the token authorizes the ping
//! and jobs may use internal names. Cookies are not needed. A ping counts with any body, even if
//! the client disconnects after sending it.
//!
//! This module makes no decisions about heartbeats. It logs no requests, because the URL is a
//! secret.

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{
    ALLOW, CACHE_CONTROL, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, EXPECT, HeaderMap, HeaderValue,
    RETRY_AFTER, USER_AGENT,
};
use http::request::Parts;
use http::{Request, Response, StatusCode, Version};
use http_body_util::Full;
use hyper::body::Body;
use tokio::time::timeout;
use vigilmon_api::api::access::ping::{
    CommandError, InFlightPing, IntakeStatus, PingAccess, PingRejection, PingRequest, PingTarget,
    SlugRejection,
};
use vigilmon_common::address::AddressClass;
use vigilmon_common::heartbeat::{
    AGENT_MAX, IgnoredInput, Method, Report, Signal, failure_message, is_uuid, output_excerpt,
    slug, stored_output, unrecognized_message,
};
use vigilmon_common::name::Name;
use vigilmon_engine::metrics::HttpMetrics;
use vigilmon_store::secret::SecretKey;

mod body;
mod buffered;
mod ping_path;

pub(crate) use buffered::{BufferedPing, PingBodySize};
use ping_path::{HeartbeatRef, PingPath, Suffix, has_create_flag};

/// The timeout for storing a ping or creating its heartbeat. The client then receives a 503.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_AFTER_SECONDS: HeaderValue = HeaderValue::from_static("5");

const METHODS: &str = "GET, HEAD, POST, PUT";
const BAD_SIGNAL: &str =
    "invalid ping URL suffix; use start, fail, log or an exit code from 0 to 255";
const BAD_SLUG: &str = "invalid slug; use up to 100 letters, digits, hyphens and underscores";
const TOO_SLOW: &str = "request timed out; try again";
const NO_SLUG: &str = "unknown heartbeat slug; add ?create=1 to create the heartbeat";
const PREVIEW: &str = "link previews are not counted; use POST or another User-Agent";

/// Parts of the `User-Agent` of the services that fetch a URL when someone pastes it. Their case matters,
/// because a job may have a similar name.
const PREVIEW_AGENTS: [&str; 11] = [
    "Slackbot-LinkExpanding",
    "Discordbot/",
    "TelegramBot (",
    "SkypeUriPreview",
    "Mattermost-Bot/",
    "facebookexternalhit/",
    "WhatsApp/2",
    "MicrosoftPreview/",
    "LinkedInBot/",
    "ZulipURLPreview",
    "Synapse (bot;",
];

/// The handler for ping requests. Cheap to clone.
#[derive(Clone)]
pub struct Pings(Arc<Inner>);

struct Inner {
    access: PingAccess,
    key: SecretKey,
}

/// A ping with a valid URL and method, whose body has not been read yet.
struct AcceptedPing<'a> {
    ping: InFlightPing,
    /// The token or key in the path.
    secret: Cow<'a, str>,
    signal: Option<Signal>,
    /// The values from the query string.
    report: Report,
    /// Whether the body is never read as parameters.
    is_body_log: bool,
    method: Method,
    created: bool,
}

/// The combined parameters of a ping's path, query and body.
struct MergedReport {
    signal: Signal,
    rid: Option<Box<str>>,
    /// The message for a failure.
    message: Option<Box<str>>,
    unclear: Vec<IgnoredInput>,
}

struct StoredPing {
    created: bool,
    /// Values that could not be interpreted. They are reported, but the ping still counts.
    unclear: Vec<IgnoredInput>,
}

enum PingError {
    /// The URL matches no heartbeat.
    Unknown,
    /// The method is not allowed. Contains the allowed methods.
    Method(&'static str),
    /// Malformed, or not allowed.
    Rejected(StatusCode, Cow<'static, str>),
    /// The ping cannot be stored now, and the client should retry.
    Unavailable(Cow<'static, str>),
}

impl Pings {
    /// Creates a handler for `engine`. `key` encrypts the tokens of heartbeats that pings create.
    #[must_use]
    pub fn new(engine: impl Into<PingAccess>, key: SecretKey) -> Self {
        let access = engine.into();
        Self(Arc::new(Inner { access, key }))
    }

    /// The handle through which the server reports whether it can accept pings.
    pub(super) fn intake(&self) -> IntakeStatus {
        self.0.access.intake().clone()
    }

    pub(super) fn counters(&self) -> Arc<HttpMetrics> {
        Arc::clone(self.0.access.http_metrics())
    }

    pub(super) fn is_ping_path(path: &str) -> bool {
        PingPath::parse(path).is_some()
    }

    /// Whether the path is a ping URL below `/api/push/`.
    pub(super) fn is_push_path(path: &str) -> bool {
        let segments = path.split('/').filter(|segment| !segment.is_empty());
        segments.take(2).eq(["api", "push"]) && Self::is_ping_path(path)
    }

    /// Handles a request to a ping URL. `ended` resolves when the connection can deliver no more
    /// data.
    pub(super) async fn handle<B>(
        &self,
        request: Request<B>,
        from: IpAddr,
        ended: impl Future<Output = ()>,
    ) -> Response<Full<Bytes>>
    where
        B: Body<Data = Bytes> + Unpin,
    {
        let (head, body) = request.into_parts();
        let call = PingPath::parse_with(head.uri.path(), |it| self.find_token(it).is_some());
        let is_kuma = call.as_ref().is_some_and(|call| call.is_kuma);
        let done = match self.begin(&head, call).await {
            Ok(accepted) => {
                let mut read = body::read(body, ended).await;
                if let Some(PingBodySize(size)) = head.extensions.get() {
                    read.size = read.size.max(*size);
                }
                let is_complete = read.is_complete;
                let stored = self
                    .store(accepted, &head.headers, sender(from, &head.headers), read)
                    .await;
                (stored, is_complete)
            }
            // With `Expect`, reject before the body is sent. Otherwise drain it, so that the client
            // reads the error.
            Err(error) if head.headers.contains_key(EXPECT) => (Err(error), body.is_end_stream()),
            Err(error) => (Err(error), body::drain(body, ended).await),
        };
        let (result, is_complete) = done;
        if let Err(error) = &result {
            self.count_error(error);
        }
        response(&head, result, is_complete, is_kuma)
    }

    async fn begin<'a>(
        &self,
        head: &Parts,
        call: Option<PingPath<'a>>,
    ) -> Result<AcceptedPing<'a>, PingError> {
        let call = call.ok_or(PingError::Unknown)?;
        let method = method(&head.method).ok_or(PingError::Method(METHODS))?;
        if matches!(method, Method::Get | Method::Head) && is_link_preview(&head.headers) {
            // A browser would show a prefetched `OK` for the real visit.
            return Err(PingError::Rejected(StatusCode::FORBIDDEN, PREVIEW.into()));
        }
        let query = head.uri.query().unwrap_or_default();
        let (secret, found) = match &call.heartbeat {
            HeartbeatRef::Token(token) => (
                token,
                self.find_token(token).ok_or(SlugRejection::UnknownKey),
            ),
            HeartbeatRef::Slug { key, slug: text } => {
                (key, self.0.access.find_slug(key, &slug(text)))
            }
            HeartbeatRef::Invalid => return Err(PingError::Unknown),
        };
        // Reveal nothing else to unauthorized callers.
        if found == Err(SlugRejection::UnknownKey) {
            return Err(PingError::Unknown);
        }
        let signal = match call.suffix {
            Suffix::Absent => None,
            Suffix::Signal(signal) => Some(signal),
            Suffix::Malformed => return Err(malformed(BAD_SIGNAL)),
        };
        let (target, created) = match (found, &call.heartbeat) {
            (Ok(target), _) => (target, false),
            (Err(SlugRejection::Unknown), HeartbeatRef::Slug { key, slug })
                if has_create_flag(query) =>
            {
                let created = timeout(STORE_TIMEOUT, self.create_heartbeat(key, slug)).await;
                created.map_err(|_| PingError::Unavailable(TOO_SLOW.into()))??
            }
            (Err(SlugRejection::Unknown), _) => {
                return Err(PingError::Rejected(StatusCode::NOT_FOUND, NO_SLUG.into()));
            }
            (Err(rejection), _) => {
                return Err(PingError::Rejected(
                    StatusCode::CONFLICT,
                    rejection.to_string().into(),
                ));
            }
        };
        if target.post_only && method != Method::Post {
            return Err(PingError::Method("POST"));
        }
        let is_body_log = call.is_healthchecks
            || matches!(&call.heartbeat, HeartbeatRef::Slug { key, .. }
                if self.0.access.has_uuid_token(key, target.id, &self.0.key));
        Ok(AcceptedPing {
            is_body_log,
            ping: self.0.access.begin_ping(target.id),
            secret: secret.clone(),
            signal,
            report: match call.is_kuma {
                true => Report::of_kuma_query(query),
                false => Report::of_query(query),
            },
            method,
            created,
        })
    }

    /// Tokens are case-sensitive, except that clients format a UUID in either case.
    fn find_token(&self, token: &str) -> Option<PingTarget> {
        let find = |token: &str| self.0.access.find_ping(token);
        match find(token) {
            None if is_uuid(token) => {
                find(&token.to_ascii_lowercase()).or_else(|| find(&token.to_ascii_uppercase()))
            }
            found => found,
        }
    }

    /// Creates the heartbeat for a slug. The flag is `false` if it was created concurrently.
    async fn create_heartbeat(
        &self,
        key: &str,
        text: &str,
    ) -> Result<(PingTarget, bool), PingError> {
        let slug = slug(text);
        let name = Name::verbatim(text).or_else(|| Name::verbatim(&slug));
        let name = name.ok_or_else(|| malformed(BAD_SLUG))?;
        let access = &self.0.access;
        let error = match access
            .create_heartbeat(key, name.as_str(), &self.0.key)
            .await
        {
            Ok(target) => return Ok((target, true)),
            Err(error) => error,
        };
        let text = error.to_string();
        Err(match error {
            // A heartbeat with this name or slug may exist by now.
            CommandError::Exists { .. } | CommandError::Invalid(_) => {
                match access.find_slug(key, &slug) {
                    Ok(target) => return Ok((target, false)),
                    Err(_) => PingError::Rejected(StatusCode::CONFLICT, text.into()),
                }
            }
            CommandError::Rejected { hint, .. } => {
                PingError::Rejected(StatusCode::FORBIDDEN, format!("{text}; {hint}").into())
            }
            CommandError::Unavailable(_) => PingError::Unavailable(text.into()),
            _ => PingError::Rejected(StatusCode::BAD_REQUEST, text.into()),
        })
    }

    async fn store(
        &self,
        accepted: AcceptedPing<'_>,
        headers: &HeaderMap,
        from: IpAddr,
        read: body::ReceivedBody,
    ) -> Result<StoredPing, PingError> {
        let read = read.into_utf8();
        let content_type = headers.get(CONTENT_TYPE);
        let content_type = content_type.and_then(|value| value.to_str().ok());
        let of_body = match accepted.is_body_log {
            true => Report::default(),
            false => Report::of_body(content_type.unwrap_or_default(), &read.held),
        };
        // After parsing, which the mask could affect, and before a cut could leave part of the secret.
        let [of_query, of_body] =
            [accepted.report, of_body].map(|it| it.without_secret(&accepted.secret));
        let read = read.without_secret(&accepted.secret);
        let merged = merge_reports(accepted.signal, &of_query, of_body);
        let excerpt = || output_excerpt(&read.held);
        let message = merged
            .signal
            .is_failure()
            .then(|| merged.message.or_else(excerpt))
            .flatten();
        let (body, body_size) = body_to_store(of_query.message, &read);
        let request = PingRequest {
            signal: merged.signal,
            rid: merged.rid,
            method: accepted.method,
            from: Some(from),
            agent: user_agent(headers),
            body: Some(body).filter(|kept| !kept.is_empty()),
            body_size,
            message,
        };
        let stored = self.0.access.ping(accepted.ping, request);
        match timeout(STORE_TIMEOUT, stored).await {
            Ok(Ok(())) => Ok(StoredPing {
                created: accepted.created,
                unclear: merged.unclear,
            }),
            Ok(Err(PingRejection::Gone)) => Err(PingError::Unknown),
            Ok(Err(rejection)) => Err(PingError::Unavailable(rejection.to_string().into())),
            Err(_) => Err(PingError::Unavailable(TOO_SLOW.into())),
        }
    }

    fn count_error(&self, error: &PingError) {
        let counters = self.0.access.counters();
        match error {
            PingError::Unknown => counters.unknown.inc(),
            PingError::Method(_) | PingError::Rejected(..) => counters.refused.inc(),
            PingError::Unavailable(_) => counters.overloaded.inc(),
        };
    }
}

/// The path overrides the query, which overrides the body. Without a signal, the ping is a success,
/// unless it has an unrecognized result.
fn merge_reports(path: Option<Signal>, query: &Report, body: Report) -> MergedReport {
    let signal = path.or(query.signal).or(body.signal);
    // An unrecognized status matters only if nothing else set the signal.
    let unrecognized = query.unrecognized.as_deref();
    let unrecognized = unrecognized.or(body.unrecognized.as_deref());
    let unrecognized = unrecognized.filter(|_| signal.is_none());
    let matters = |unclear: &IgnoredInput| unclear.is_of_run() || signal.is_none();
    let default = unrecognized.map_or(Signal::Success, |_| Signal::Fail);
    let message = query.message.as_deref().or(body.message.as_deref());
    let unclear = query.unclear.iter().copied().chain(body.unclear);
    MergedReport {
        signal: signal.unwrap_or(default),
        rid: query.rid.clone().or(body.rid),
        message: match unrecognized {
            Some(result) => failure_message(&unrecognized_message(result, message)),
            None => message.and_then(failure_message),
        },
        unclear: unclear.filter(matters).collect(),
    }
}

/// The body to store and its full size. The query's message becomes the first line.
fn body_to_store(message: Option<String>, read: &body::ReceivedBody) -> (Bytes, u64) {
    let mut body = message.unwrap_or_default().into_bytes();
    if !body.is_empty() && !read.held.is_empty() {
        body.push(b'\n');
    }
    let prefix = u64::try_from(body.len()).unwrap_or(u64::MAX);
    let size = prefix.saturating_add(read.size);
    body.extend_from_slice(&read.held);
    if read.size > body::BODY_READ_MAX {
        body.extend_from_slice(
            b"\n[... the rest of the body exceeded 16 MiB and was not read ...]\n",
        );
    }
    (stored_output(&body, size).into(), size)
}

fn malformed(text: &'static str) -> PingError {
    PingError::Rejected(StatusCode::BAD_REQUEST, text.into())
}

/// The address that a reverse proxy on a local network reports, or else the peer's. A client on such
/// a network can forge it, so it is only for display.
fn sender(peer: IpAddr, headers: &HeaderMap) -> IpAddr {
    let forwarded = || {
        let list = headers.get_all("x-forwarded-for").iter().next_back()?;
        let last = list.to_str().ok()?.rsplit(',').next()?.trim();
        // Azure Application Gateway and IIS add the port.
        last.parse()
            .ok()
            .or_else(|| Some(last.parse::<std::net::SocketAddr>().ok()?.ip()))
    };
    let is_local = || {
        matches!(
            AddressClass::of(peer.to_canonical()),
            Some(AddressClass::Loopback | AddressClass::Private)
        )
    };
    forwarded().filter(|_| is_local()).unwrap_or(peer)
}

fn is_link_preview(headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).and_then(|it| it.to_str().ok());
    text("sec-purpose").is_some_and(|it| it.starts_with("prefetch"))
        || text("user-agent").is_some_and(|it| PREVIEW_AGENTS.iter().any(|part| it.contains(part)))
}

fn method(of: &http::Method) -> Option<Method> {
    Method::from_name(of.as_str())
}

/// The `User-Agent` header, truncated and without control characters.
fn user_agent(headers: &HeaderMap) -> Box<str> {
    let Some(value) = headers.get(USER_AGENT) else {
        return Box::default();
    };
    let text = String::from_utf8_lossy(value.as_bytes());
    let plain = text.chars().filter(|c| !c.is_control());
    plain.take(AGENT_MAX).collect::<String>().into()
}

/// Builds the response. It closes an HTTP/1 connection whose request body was not fully read.
fn response(
    head: &Parts,
    result: Result<StoredPing, PingError>,
    is_complete: bool,
    is_kuma: bool,
) -> Response<Full<Bytes>> {
    let text = |text| Bytes::from_static(text);
    let mut allow = None;
    let mut is_retryable = false;
    let (status, text) = match result {
        Ok(stored) => {
            let (status, word) = match stored.created {
                false => (StatusCode::OK, "OK"),
                true => (StatusCode::CREATED, "Created"),
            };
            let more = stored.unclear.iter().map(|unclear| format!("; {unclear}"));
            (status, format!("{word}{}", more.collect::<String>()).into())
        }
        Err(PingError::Unknown) => (StatusCode::NOT_FOUND, text(b"not found")),
        Err(PingError::Method(methods)) => {
            allow = Some(HeaderValue::from_static(methods));
            let text = format!("method not allowed; use {methods}");
            (StatusCode::METHOD_NOT_ALLOWED, text.into())
        }
        Err(PingError::Rejected(status, text)) => (status, text.into_owned().into()),
        Err(PingError::Unavailable(text)) => {
            is_retryable = true;
            (StatusCode::SERVICE_UNAVAILABLE, text.into_owned().into())
        }
    };
    let (content_type, text) = match is_kuma {
        true => ("application/json", kuma_body(status, &text)),
        false => ("text/plain; charset=utf-8", text),
    };
    let is_head = head.method == http::Method::HEAD;
    let length = text.len();
    let mut response = Response::new(Full::new(if is_head { Bytes::new() } else { text }));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    if is_head {
        headers.insert(CONTENT_LENGTH, length.into());
    }
    if let Some(methods) = allow {
        headers.insert(ALLOW, methods);
    }
    if is_retryable {
        headers.insert(RETRY_AFTER, RETRY_AFTER_SECONDS);
    }
    if !is_complete && head.version < Version::HTTP_2 {
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// A response body in Uptime Kuma's format.
fn kuma_body(status: StatusCode, text: &[u8]) -> Bytes {
    if status.is_success() {
        return Bytes::from_static(br#"{"ok":true}"#);
    }
    let body = serde_json::json!({ "ok": false, "msg": String::from_utf8_lossy(text) });
    body.to_string().into()
}

#[cfg(test)]
mod tests;

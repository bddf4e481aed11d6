//! A mock of Discord's webhooks that rejects what Discord rejects.
//!
//! It follows Discord's documentation of Execute Webhook, embeds, API versions and rate limits:
//! - A message needs content or embeds: at most 10, with 6000 characters in total.
//! - Each part has its own limit and must not be empty. Links are HTTP or HTTPS.
//! - Errors are JSON with `message` and `code`.
//! - Success is 204, or with `wait=true`, 200 and the message.
//! - The default version is 6, and older ones are discontinued.
//! - `Retry-After` and `retry_after` are milliseconds up to version 7, and seconds from version 8.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use bytes::Bytes;
use http::StatusCode;
use serde_json::{Value, json};

use crate::background::{Served, Shared};
use crate::wait;

/// The ID and secret of the only webhook.
const HOOK: (&str, &str) = ("123456789012345678", "canary5f1cdiscordsecret");
/// The API version for a path without one.
const DEFAULT_VERSION: u32 = 6;
/// The first version that reports retry delays in seconds.
const SECONDS_SINCE: u32 = 8;
/// The versions that are served.
const VERSIONS: std::ops::RangeInclusive<u32> = 6..=10;
/// The maximum number of characters in all embeds of a message.
const TOTAL_MAX: usize = 6000;

/// A recorded request.
#[derive(Clone, Debug)]
pub struct Post {
    pub at: Instant,
    pub body: Value,
    /// The API version in the path.
    pub version: Option<u32>,
    /// Whether the query had `wait=true`.
    pub waits: bool,
    /// The status of the response.
    pub status: u16,
}

impl Post {
    /// The title of the first embed.
    #[must_use]
    pub fn title(&self) -> &str {
        self.body["embeds"][0]["title"].as_str().unwrap_or_default()
    }

    /// The value of a field of the first embed, or an empty string.
    #[must_use]
    pub fn field(&self, name: &str) -> &str {
        let fields = self.body["embeds"][0]["fields"].as_array();
        let mut fields = fields.into_iter().flatten();
        let field = fields.find(|field| field["name"] == name);
        field
            .and_then(|field| field["value"].as_str())
            .unwrap_or_default()
    }
}

#[derive(Default)]
struct MockState {
    posts: Vec<Post>,
    /// The retry delays in seconds for upcoming requests that will be rate-limited.
    limits: Vec<f64>,
    /// Whether the webhook was deleted.
    is_deleted: bool,
}

/// The mock server, which stops when it is dropped.
pub struct Discord {
    served: Served<MockState>,
}

impl Discord {
    /// Starts a server with one webhook.
    #[must_use]
    pub fn start() -> Self {
        let router = axum::Router::new()
            .route("/api/webhooks/{id}/{secret}", post(by_default))
            .route("/api/{version}/webhooks/{id}/{secret}", post(by_version));
        Self {
            served: Served::start(router),
        }
    }

    /// The webhook's URL, as Discord's client copies it.
    #[must_use]
    pub fn url(&self) -> String {
        self.url_of(HOOK.1)
    }

    /// The webhook's URL at a version of the API.
    #[must_use]
    pub fn url_at(&self, version: u32) -> String {
        self.url().replace("/api/", &format!("/api/v{version}/"))
    }

    /// The webhook's URL with the specified secret.
    #[must_use]
    pub fn url_of(&self, secret: &str) -> String {
        format!(
            "http://{}/api/webhooks/{}/{secret}",
            self.served.address(),
            HOOK.0
        )
    }

    /// Makes the next request return 429 with this retry delay.
    pub fn limit(&self, seconds: f64) {
        let mut state = self.served.lock();
        state.limits.push(seconds);
    }

    /// Deletes the webhook.
    pub fn delete(&self) {
        self.served.lock().is_deleted = true;
    }

    /// Every request so far.
    #[must_use]
    pub fn posts(&self) -> Vec<Post> {
        let state = self.served.lock();
        state.posts.clone()
    }

    /// Waits for an accepted message whose title has this prefix.
    #[track_caller]
    pub fn wait_for(&self, prefix: &str, timeout: Duration) -> Post {
        wait::until(&format!("{prefix}… in Discord"), timeout, || {
            let matches = |post: &Post| post.status < 300 && post.title().starts_with(prefix);
            self.posts().into_iter().find(matches)
        })
    }
}

async fn by_default(
    state: State<Shared<MockState>>,
    Path((id, secret)): Path<(String, String)>,
    query: Query<HashMap<String, String>>,
    raw: Bytes,
) -> Response {
    receive(&state, None, (&id, &secret), &query, &raw)
}

async fn by_version(
    state: State<Shared<MockState>>,
    Path((version, id, secret)): Path<(String, String, String)>,
    query: Query<HashMap<String, String>>,
    raw: Bytes,
) -> Response {
    let version = version.strip_prefix('v').and_then(|n| n.parse().ok());
    match version.filter(|version| VERSIONS.contains(version)) {
        Some(version) => receive(&state, Some(version), (&id, &secret), &query, &raw),
        None => {
            let body = json!({ "message": "Invalid API version", "code": 50041 });
            (StatusCode::BAD_REQUEST, Json(body)).into_response()
        }
    }
}

fn receive(
    state: &Shared<MockState>,
    version: Option<u32>,
    hook: (&str, &str),
    query: &HashMap<String, String>,
    raw: &[u8],
) -> Response {
    let body = serde_json::from_slice(raw).unwrap_or(Value::Null);
    let waits = query.get("wait").is_some_and(|wait| wait == "true");
    let mut state = state.lock();
    let validation = match state.is_deleted {
        true => Err(Rejection::UnknownWebhook),
        false => validate(hook, &body),
    };
    let response = match state.limits.is_empty() {
        false => rate_limit_response(state.limits.remove(0), version.unwrap_or(DEFAULT_VERSION)),
        true => match validation {
            Ok(()) if waits => Json(json!({ "id": "1", "type": 0 })).into_response(),
            Ok(()) => StatusCode::NO_CONTENT.into_response(),
            Err(rejection) => error_response(&rejection),
        },
    };
    state.posts.push(Post {
        at: Instant::now(),
        body,
        version,
        waits,
        status: response.status().as_u16(),
    });
    response
}

/// The response to a rate-limited request.
fn rate_limit_response(seconds: f64, version: u32) -> Response {
    // The header is a whole number. In later versions, the body has the exact delay.
    let (header, exact) = match version {
        SECONDS_SINCE.. => (seconds.ceil(), json!(seconds)),
        _ => {
            let millis = Duration::from_secs_f64(seconds).as_millis();
            let millis = u32::try_from(millis).expect("the delay in milliseconds fits in a u32");
            (f64::from(millis), json!(millis))
        }
    };
    let body = json!({
        "message": "You are being rate limited.",
        "retry_after": exact,
        "global": false,
    });
    let mut response = (StatusCode::TOO_MANY_REQUESTS, Json(body)).into_response();
    let since_1970 = std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .expect("the clock is after 1970");
    let headers = response.headers_mut();
    for (name, value) in [
        ("retry-after", format!("{header:.0}")),
        ("x-ratelimit-limit", "5".to_owned()),
        ("x-ratelimit-remaining", "0".to_owned()),
        (
            "x-ratelimit-reset",
            format!("{:.3}", since_1970.as_secs_f64() + seconds),
        ),
        ("x-ratelimit-reset-after", format!("{seconds:.3}")),
        ("x-ratelimit-bucket", "abcd1234".to_owned()),
        ("x-ratelimit-scope", "user".to_owned()),
    ] {
        let value = value.parse().expect("the header value is valid");
        headers.insert(name, value);
    }
    response
}

#[derive(Debug, Eq, PartialEq)]
enum Rejection {
    UnknownWebhook,
    EmptyMessage,
    Invalid(&'static str),
}

fn error_response(rejection: &Rejection) -> Response {
    let (status, message, code) = match rejection {
        Rejection::UnknownWebhook => (StatusCode::NOT_FOUND, "Unknown Webhook", 10015),
        Rejection::EmptyMessage => (
            StatusCode::BAD_REQUEST,
            "Cannot send an empty message",
            50006,
        ),
        Rejection::Invalid(_) => (StatusCode::BAD_REQUEST, "Invalid Form Body", 50035),
    };
    let mut body = json!({ "message": message, "code": code });
    if let Rejection::Invalid(field) = rejection {
        body["errors"] = json!({ "embeds": { "0": { *field: { "_errors": [{
            "code": "BASE_TYPE_BAD_LENGTH",
            "message": "Must be within its limits in length.",
        }] } } } });
    }
    (status, Json(body)).into_response()
}

/// Validates a message as Discord would.
fn validate((id, secret): (&str, &str), body: &Value) -> Result<(), Rejection> {
    if (id, secret) != HOOK {
        return Err(Rejection::UnknownWebhook);
    }
    let content = body["content"].as_str().unwrap_or_default();
    let embeds = body["embeds"].as_array().cloned().unwrap_or_default();
    if content.is_empty() && embeds.is_empty() {
        return Err(Rejection::EmptyMessage);
    }
    if size(content) > 2000 {
        return Err(Rejection::Invalid("content"));
    }
    if embeds.len() > 10 {
        return Err(Rejection::Invalid("embeds"));
    }
    let mut total = 0;
    for embed in &embeds {
        total += embed_size(embed)?;
    }
    if total > TOTAL_MAX {
        return Err(Rejection::Invalid("total"));
    }
    Ok(())
}

/// Counts the characters of an embed, and checks the limit of each part.
fn embed_size(embed: &Value) -> Result<usize, Rejection> {
    let part = |value: Option<&Value>, field: &'static str, max: usize| match value {
        None => Ok(0),
        Some(value) => {
            let text = value.as_str().ok_or(Rejection::Invalid(field))?;
            let length = size(text);
            if (1..=max).contains(&length) {
                Ok(length)
            } else {
                Err(Rejection::Invalid(field))
            }
        }
    };
    let fields = embed["fields"].as_array().cloned().unwrap_or_default();
    if fields.len() > 25 {
        return Err(Rejection::Invalid("fields"));
    }
    let color = embed.get("color").is_none_or(|color| {
        let color = color.as_u64();
        color.is_some_and(|color| color <= 0x00ff_ffff)
    });
    let is_web = |url: &str| url.starts_with("http://") || url.starts_with("https://");
    let url = embed["url"].as_str().is_none_or(is_web);
    if !color || !url {
        return Err(Rejection::Invalid("color"));
    }
    let mut total = part(embed.get("title"), "title", 256)?;
    total += part(embed.get("description"), "description", 4096)?;
    total += part(embed["footer"].get("text"), "footer", 2048)?;
    for field in &fields {
        let needed = |name| field.get(name).or(Some(&Value::Null));
        total += part(needed("name"), "name", 256)?;
        total += part(needed("value"), "value", 1024)?;
    }
    if total == 0 {
        return Err(Rejection::EmptyMessage);
    }
    Ok(total)
}

/// The length in UTF-16 code units, without surrounding whitespace.
fn size(text: &str) -> usize {
    text.trim().encode_utf16().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn validate_body(body: &Value) -> Result<(), Rejection> {
        validate(HOOK, body)
    }

    fn embed(title: usize, fields: usize, value: usize) -> Value {
        let field = json!({ "name": "n", "value": "v".repeat(value) });
        json!({ "title": "t".repeat(title), "fields": vec![field; fields] })
    }

    #[test]
    fn the_retry_delay_unit_depends_on_the_api_version() {
        let retry_delays = |version| {
            let response = rate_limit_response(1.25, version);
            let header = response.headers()["retry-after"]
                .to_str()
                .unwrap()
                .to_owned();
            let body = axum::body::to_bytes(response.into_body(), usize::MAX);
            let body: Value =
                serde_json::from_slice(&crate::background::wait_for(body).unwrap()).unwrap();
            (header, body["retry_after"].to_string())
        };
        assert_eq!(retry_delays(7), ("1250".to_owned(), "1250".to_owned()));
        assert_eq!(retry_delays(8), ("2".to_owned(), "1.25".to_owned()));
    }

    #[test]
    fn invalid_messages_are_rejected_as_by_discord() {
        let embeds = |embeds: Vec<Value>| validate_body(&json!({ "embeds": embeds }));
        assert_eq!(validate_body(&json!({ "content": "x" })), Ok(()));
        assert_eq!(validate_body(&json!({})), Err(Rejection::EmptyMessage));
        assert_eq!(embeds(vec![json!({})]), Err(Rejection::EmptyMessage));
        assert_eq!(embeds(vec![embed(256, 5, 1024)]), Ok(()));
        for (bad, field) in [
            (vec![embed(257, 0, 1)], "title"),
            (vec![embed(1, 26, 1)], "fields"),
            (vec![embed(1, 1, 1025)], "value"),
            (vec![embed(1, 1, 0)], "value"),
            (vec![embed(256, 6, 1000)], "total"),
            (vec![embed(1, 0, 1); 11], "embeds"),
            (
                vec![json!({ "description": "d".repeat(4097) })],
                "description",
            ),
        ] {
            assert_eq!(embeds(bad), Err(Rejection::Invalid(field)), "{field}");
        }
        let other = ("1", "2");
        assert_eq!(validate(other, &json!({})), Err(Rejection::UnknownWebhook));
    }
}

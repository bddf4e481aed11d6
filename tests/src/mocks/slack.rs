//! A mock of Slack's incoming webhooks that rejects what Slack rejects.
//!
//! It follows Slack's documentation of incoming webhooks, Block Kit and rate limits:
//! - The payload is JSON with text, blocks or attachments.
//! - There are at most 50 blocks, all of known types.
//! - A header is plain text of at most 150 characters, and a section has at most 3000.
//! - An invalid payload gets 400 and an error code. Success is 200 and `ok`.

use std::time::{Duration, Instant};

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use bytes::Bytes;
use http::{HeaderMap, StatusCode, header};
use serde_json::Value;

use crate::background::{Served, Shared};
use crate::wait;

/// The maximum number of blocks in a message or attachment.
const BLOCKS_MAX: usize = 50;
/// Longest text of a block.
const TEXT_MAX: usize = 3000;
/// Longest header.
const HEADER_MAX: usize = 150;
/// Block types that a message may have.
const BLOCKS: [&str; 8] = [
    "actions",
    "context",
    "divider",
    "header",
    "image",
    "rich_text",
    "section",
    "video",
];
/// The path of the only webhook. The last segment is its secret.
const HOOK: &str = "/services/T0000/B0000/canary5f1cslacksecret";

/// A recorded request.
#[derive(Clone, Debug)]
pub struct Post {
    pub at: Instant,
    pub body: Value,
    /// The status of the response.
    pub status: u16,
}

impl Post {
    /// The text that notifications show.
    #[must_use]
    pub fn text(&self) -> &str {
        self.body["text"].as_str().unwrap_or_default()
    }

    /// The text of all blocks, one per line.
    #[must_use]
    pub fn blocks(&self) -> String {
        let attached = self.body["attachments"][0]["blocks"].as_array();
        let blocks = self.body["blocks"].as_array().into_iter().flatten();
        let blocks = blocks.chain(attached.into_iter().flatten());
        let texts = blocks.filter_map(|block| block["text"]["text"].as_str());
        texts.collect::<Vec<_>>().join("\n")
    }
}

#[derive(Default)]
struct MockState {
    posts: Vec<Post>,
    /// Queued error responses: the status, the body and `Retry-After` in seconds.
    rejections: Vec<(u16, &'static str, Option<u64>)>,
}

/// The mock server, which stops when it is dropped.
pub struct Slack {
    served: Served<MockState>,
}

impl Slack {
    /// Starts a server with one webhook.
    #[must_use]
    pub fn start() -> Self {
        let router = axum::Router::new().route("/{*path}", post(receive));
        Self {
            served: Served::start(router),
        }
    }

    /// The webhook's URL.
    #[must_use]
    pub fn url(&self) -> String {
        self.url_of(HOOK)
    }

    /// The URL of a path, for webhooks that do not exist.
    #[must_use]
    pub fn url_of(&self, path: &str) -> String {
        format!("http://{}{path}", self.served.address())
    }

    /// Rejects the next request with this response. `retry_after` is in seconds.
    pub fn refuse(&self, status: u16, reply: &'static str, retry_after: Option<u64>) {
        let mut state = self.served.lock();
        state.rejections.push((status, reply, retry_after));
    }

    /// Every request so far.
    #[must_use]
    pub fn posts(&self) -> Vec<Post> {
        let state = self.served.lock();
        state.posts.clone()
    }

    /// Waits for an accepted message whose text has this prefix.
    #[track_caller]
    pub fn wait_for(&self, prefix: &str, timeout: Duration) -> Post {
        wait::until(&format!("{prefix}… in Slack"), timeout, || {
            let matches = |post: &Post| post.status == 200 && post.text().starts_with(prefix);
            self.posts().into_iter().find(matches)
        })
    }
}

async fn receive(
    State(state): State<Shared<MockState>>,
    Path(path): Path<String>,
    headers: HeaderMap,
    raw: Bytes,
) -> Response {
    let body = serde_json::from_slice(&raw).unwrap_or(Value::Null);
    let mut state = state.lock();
    let (status, reply, retry_after) = match state.rejections.is_empty() {
        false => state.rejections.remove(0),
        true => match validate(&path, &headers, &body) {
            Ok(()) => (200, "ok", None),
            Err((status, reply)) => (status, reply, None),
        },
    };
    state.posts.push(Post {
        at: Instant::now(),
        body,
        status,
    });
    let code = StatusCode::from_u16(status).expect("the status code is valid");
    let mut response = (code, reply).into_response();
    if let Some(seconds) = retry_after {
        response
            .headers_mut()
            .insert(header::RETRY_AFTER, seconds.into());
    }
    response
}

/// Validates a payload as Slack would.
fn validate(path: &str, headers: &HeaderMap, body: &Value) -> Result<(), (u16, &'static str)> {
    if format!("/{path}") != HOOK {
        return Err((404, "no_service"));
    }
    let is_json = headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    if !is_json || !body.is_object() {
        return Err((400, "invalid_payload"));
    }
    let text = body["text"].as_str().unwrap_or_default();
    let attachments = body["attachments"].as_array().cloned().unwrap_or_default();
    if text.is_empty() && attachments.is_empty() && body.get("blocks").is_none() {
        return Err((400, "no_text"));
    }
    if text.chars().count() > 40_000 {
        return Err((400, "msg_too_long"));
    }
    if attachments.len() > 100 {
        return Err((400, "too_many_attachments"));
    }
    let owners = std::iter::once(body).chain(&attachments);
    if owners
        .filter_map(|owner| owner.get("blocks"))
        .all(are_blocks)
    {
        Ok(())
    } else {
        Err((400, "invalid_blocks"))
    }
}

fn are_blocks(blocks: &Value) -> bool {
    let Some(blocks) = blocks.as_array() else {
        return false;
    };
    (1..=BLOCKS_MAX).contains(&blocks.len()) && blocks.iter().all(is_block)
}

fn is_block(block: &Value) -> bool {
    let kind = block["type"].as_str().unwrap_or_default();
    match kind {
        "header" => block["text"]["type"] == "plain_text" && is_text(&block["text"], HEADER_MAX),
        "section" => match block.get("fields").and_then(Value::as_array) {
            Some(fields) => fields.len() <= 10 && fields.iter().all(|f| is_text(f, 2000)),
            None => is_text(&block["text"], TEXT_MAX),
        },
        kind => BLOCKS.contains(&kind),
    }
}

fn is_text(text: &Value, max: usize) -> bool {
    let content = text["text"].as_str().unwrap_or_default();
    let kind = text["type"].as_str().unwrap_or_default();
    // `emoji` is valid only for plain text, and `verbatim` only for mrkdwn.
    let has_valid_keys = match kind {
        "plain_text" => text.get("verbatim").is_none(),
        "mrkdwn" => text.get("emoji").is_none(),
        _ => false,
    };
    has_valid_keys && (1..=max).contains(&content.encode_utf16().count())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn validate_body(body: Value) -> Result<(), (u16, &'static str)> {
        let mut headers = HeaderMap::new();
        headers.insert(header::CONTENT_TYPE, "application/json".parse().unwrap());
        validate(HOOK.trim_start_matches('/'), &headers, &body)
    }

    fn section(length: usize) -> Value {
        json!({ "type": "section", "text": { "type": "mrkdwn", "text": "x".repeat(length) } })
    }

    fn header(length: usize) -> Value {
        json!({ "type": "header", "text": { "type": "plain_text", "text": "x".repeat(length) } })
    }

    #[test]
    fn invalid_payloads_are_rejected_as_by_slack() {
        let blocks = |blocks: Vec<Value>| validate_body(json!({ "text": "x", "blocks": blocks }));
        assert_eq!(validate_body(json!({ "text": "x" })), Ok(()));
        assert_eq!(validate_body(json!({})), Err((400, "no_text")));
        assert_eq!(validate_body(json!("x")), Err((400, "invalid_payload")));
        let invalid = Err((400, "invalid_blocks"));
        assert_eq!(blocks(vec![section(3000); 50]), Ok(()));
        assert_eq!(blocks(vec![section(1); 51]), invalid);
        assert_eq!(blocks(vec![section(3001)]), invalid);
        assert_eq!(blocks(vec![section(0)]), invalid);
        assert_eq!(blocks(vec![header(150)]), Ok(()));
        assert_eq!(blocks(vec![header(151)]), invalid);
        assert_eq!(blocks(vec![json!({ "type": "banner" })]), invalid);
        assert_eq!(blocks(vec![]), invalid);
        let attached = json!({ "attachments": [{ "blocks": [section(3001)] }] });
        assert_eq!(validate_body(attached), invalid);
    }
}

//! Mocks of notification services, which reject what the services document that they reject.
//!
//! [`Services`] serves PagerDuty, Telegram, Teams and ntfy. Each other service is a module with a
//! function for [`Mock::start`].

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use http::{StatusCode, Uri};
use serde_json::{Value, json};

use crate::background::{Served, Shared};
use crate::wait;

pub mod apprise;
pub mod google_chat;
pub mod gotify;
pub mod home_assistant;
pub mod jira;
mod mock;
pub mod pushover;
pub mod signal;
pub mod twilio;

pub use mock::{Mock, Received, Response};

/// A marker in every secret of these mocks, for detecting leaks.
pub const CANARY: &str = "canary5f1c";
pub const PAGERDUTY_KEY: &str = "canary5f1c0123456789abcdef012345";
pub const TELEGRAM_TOKEN: &str = "123456:canary5f1c-x_y";
/// A group that became [`SUPERGROUP`].
pub const GROUP: i64 = -42;
pub const SUPERGROUP: i64 = -1_001_557_912_345;

/// The accepted payloads, each with its service.
type Accepted = Vec<(&'static str, Value)>;

/// The mock server, which stops when it is dropped.
pub struct Services(Served<Accepted>);

impl Services {
    #[must_use]
    pub fn start() -> Self {
        Self(Served::start(
            axum::Router::new().fallback(axum::routing::post(receive)),
        ))
    }

    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.0.address())
    }

    /// The payloads that a service has accepted, once there are at least `count`.
    #[track_caller]
    pub fn wait_for(&self, service: &str, count: usize, timeout: Duration) -> Vec<Value> {
        wait::until(
            &format!("{service} has accepted {count} requests"),
            timeout,
            || {
                let all = self.0.lock();
                let payloads = all.iter().filter(|(by, _)| *by == service);
                let payloads: Vec<Value> = payloads.map(|(_, body)| body.clone()).collect();
                (payloads.len() >= count).then_some(payloads)
            },
        )
    }
}

async fn receive(
    State(accepted): State<Shared<Accepted>>,
    uri: Uri,
    Json(body): Json<Value>,
) -> (StatusCode, Json<Value>) {
    let (service, (status, response)) = match uri.path() {
        "/v2/enqueue" => ("pagerduty", pagerduty(&body)),
        "/" => ("ntfy", ntfy(&body)),
        "/workflows/usual" => (teams("teams", attachment(&body)), (202, Value::Null)),
        "/workflows/bare" => (teams("bare", &body), (202, Value::Null)),
        path if path.starts_with("/bot") => ("telegram", telegram(path, &body)),
        path => ("", (404, json!({ "error": format!("{path} not found") }))),
    };
    if status < 300 {
        accepted.lock().push((service, body));
    }
    (
        StatusCode::from_u16(status).expect("the status code is valid"),
        Json(response),
    )
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn has_up_to(value: &Value, max: usize) -> bool {
    (1..=max).contains(&text(value).chars().count())
}

fn pagerduty(event: &Value) -> (u16, Value) {
    let payload = &event["payload"];
    let is_complete = match text(&event["event_action"]) {
        "trigger" => {
            has_up_to(&payload["summary"], 1024)
                && !text(&payload["source"]).is_empty()
                && ["critical", "error", "warning", "info"].contains(&text(&payload["severity"]))
        }
        "acknowledge" | "resolve" => has_up_to(&event["dedup_key"], 255),
        _ => false,
    };
    let error = match text(&event["routing_key"]).len() {
        32 if is_complete => return (202, json!({ "status": "success" })),
        32 => "Event object is invalid",
        _ => "Length of 'routing_key' is incorrect (should be 32 characters)",
    };
    (400, json!({ "status": "invalid event", "errors": [error] }))
}

fn telegram(path: &str, message: &Value) -> (u16, Value) {
    let no = |code: u16, why: &str| {
        (
            code,
            json!({ "ok": false, "error_code": code, "description": why }),
        )
    };
    if path != format!("/bot{TELEGRAM_TOKEN}/sendMessage") {
        return no(401, "Unauthorized");
    }
    let chat = &message["chat_id"];
    match chat.as_i64().or(text(chat).parse().ok()) {
        Some(SUPERGROUP) if has_up_to(&message["text"], 4096) => (200, json!({ "ok": true })),
        Some(SUPERGROUP) => no(400, "Bad Request: message is too long"),
        Some(GROUP) => {
            let mut moved = no(
                400,
                "Bad Request: group chat was upgraded to a supergroup chat",
            );
            moved.1["parameters"] = json!({ "migrate_to_chat_id": SUPERGROUP });
            moved
        }
        _ => no(400, "Bad Request: chat not found"),
    }
}

fn attachment(message: &Value) -> &Value {
    let first = &message["attachments"][0];
    match (text(&message["type"]), text(&first["contentType"])) {
        ("message", "application/vnd.microsoft.card.adaptive") => &first["content"],
        _ => &Value::Null,
    }
}

/// A workflow accepts anything, and fails afterwards.
fn teams(workflow: &'static str, card: &Value) -> &'static str {
    let is_card = card["type"] == "AdaptiveCard" && card["version"].is_string();
    if is_card && card.to_string().len() <= 28_000 {
        workflow
    } else {
        "a failed run"
    }
}

fn ntfy(message: &Value) -> (u16, Value) {
    let has_priority = matches!(message["priority"].as_u64(), Some(1..=5));
    if has_up_to(&message["topic"], 64) && has_priority && text(&message["message"]).len() <= 4096 {
        return (200, json!({ "event": "message" }));
    }
    (400, json!({ "http": 400, "error": "invalid request" }))
}

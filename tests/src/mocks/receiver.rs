//! A webhook receiver that verifies every signature with the Standard Webhooks library, and can
//! simulate failures.

use std::collections::HashMap;
use std::time::{Duration, Instant, UNIX_EPOCH};

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use bytes::Bytes;
use http::{HeaderMap, StatusCode, header};
use serde_json::Value;

use crate::background::{Served, Shared};
use crate::wait;

/// The secret that tests share with their channels.
pub const SECRET: &str = "whsec_dmlnaWxtb24tdGVzdHMtc2hhcmUtdGhpcy1zZWNyZXQ=";

/// The receiver's response behavior.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub enum Manner {
    /// Returns 204.
    #[default]
    Accept,
    /// Returns this status.
    Status(u16),
    /// Redirects to `/elsewhere`.
    Redirect,
    /// Never responds.
    Hang,
    /// Returns 429 with this `Retry-After`, in seconds.
    Busy(u64),
    /// Returns 200 with an endless body.
    Endless,
}

/// A recorded request.
#[derive(Clone, Debug)]
pub struct Delivery {
    pub at: Instant,
    pub inbox: String,
    /// The `webhook-id`.
    pub id: String,
    pub headers: HeaderMap,
    /// The raw body.
    pub raw: Bytes,
    /// The parsed body.
    pub body: Value,
    /// Whether the receiver accepted the request.
    pub accepted: bool,
}

impl Delivery {
    /// The event type, such as `incident.opened`.
    #[must_use]
    pub fn kind(&self) -> &str {
        self.body["type"].as_str().unwrap_or_default()
    }

    /// The monitor's name.
    #[must_use]
    pub fn monitor(&self) -> &str {
        self.body["data"]["monitor"]["name"]
            .as_str()
            .unwrap_or_default()
    }

    /// The incident's id.
    #[must_use]
    pub fn incident(&self) -> &str {
        self.body["data"]["incident"]["id"]
            .as_str()
            .unwrap_or_default()
    }

    /// One of the lists of regions, sorted.
    #[must_use]
    pub fn regions(&self, list: &str) -> Vec<String> {
        let regions = self.body["data"]["regions"][list]
            .as_array()
            .into_iter()
            .flatten();
        let mut regions: Vec<String> = regions
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect();
        regions.sort();
        regions
    }
}

#[derive(Default)]
struct ReceiverState {
    behaviors: HashMap<String, Manner>,
    deliveries: Vec<Delivery>,
    signature_errors: Vec<String>,
    clock_behind: Duration,
}

/// A receiver with one inbox per URL path. It stops when it is dropped.
pub struct Receiver {
    served: Served<ReceiverState>,
}

impl Receiver {
    /// Starts a receiver that accepts everything.
    #[must_use]
    pub fn start() -> Self {
        let router = axum::Router::new().route("/{inbox}", any(receive));
        Self {
            served: Served::start(router),
        }
    }

    /// The URL of an inbox.
    #[must_use]
    pub fn url(&self, inbox: &str) -> String {
        format!("http://{}/{inbox}", self.served.address())
    }

    /// Sets how an inbox responds.
    pub fn behave(&self, inbox: &str, behavior: Manner) {
        let mut state = self.served.lock();
        state.behaviors.insert(inbox.to_owned(), behavior);
    }

    /// Sets the clock back, to accept the signatures of a sender whose clock is behind.
    pub fn set_clock_behind(&self, behind: Duration) {
        self.served.lock().clock_behind = behind;
    }

    /// All requests to an inbox so far. Panics if any request had an invalid signature.
    #[track_caller]
    #[must_use]
    pub fn attempts(&self, inbox: &str) -> Vec<Delivery> {
        let state = self.served.lock();
        assert!(
            state.signature_errors.is_empty(),
            "signatures do not verify: {:?}",
            state.signature_errors
        );
        state
            .deliveries
            .iter()
            .filter(|delivery| delivery.inbox == inbox)
            .cloned()
            .collect()
    }

    /// The accepted requests, deduplicated by `webhook-id`. Panics if duplicates have different
    /// bodies.
    #[track_caller]
    #[must_use]
    pub fn messages(&self, inbox: &str) -> Vec<Delivery> {
        let mut messages: Vec<Delivery> = Vec::new();
        for delivery in self
            .attempts(inbox)
            .into_iter()
            .filter(|delivery| delivery.accepted)
        {
            match messages.iter().find(|known| known.id == delivery.id) {
                Some(known) => assert_eq!(
                    known.raw, delivery.raw,
                    "deliveries with the same ID have the same body"
                ),
                None => messages.push(delivery),
            }
        }
        messages
    }

    /// Waits for a matching message in an inbox.
    #[track_caller]
    pub fn wait_for(
        &self,
        inbox: &str,
        description: &str,
        timeout: Duration,
        is_it: impl Fn(&Delivery) -> bool,
    ) -> Delivery {
        wait::until(&format!("{description} in inbox {inbox}"), timeout, || {
            self.messages(inbox)
                .into_iter()
                .find(|delivery| is_it(delivery))
        })
    }
}

async fn receive(
    State(state): State<Shared<ReceiverState>>,
    Path(inbox): Path<String>,
    headers: HeaderMap,
    raw: Bytes,
) -> Response {
    let behavior = {
        let mut state = state.lock();
        let behavior = state.behaviors.get(&inbox).cloned().unwrap_or_default();
        let verifier = standardwebhooks::Webhook::new(SECRET).expect("the webhook secret is valid");
        let id = headers
            .get("webhook-id")
            .and_then(|id| id.to_str().ok())
            .unwrap_or_default();
        let body = serde_json::from_slice(&raw).unwrap_or(Value::Null);
        let now = (UNIX_EPOCH + state.clock_behind).elapsed();
        let now = now
            .expect("the clock is after the Unix epoch")
            .as_secs()
            .cast_signed();
        if let Err(error) = verifier.verify_with_timestamp(&raw, &headers, now) {
            state
                .signature_errors
                .push(format!("{inbox} {id}: {error}"));
        }
        state.deliveries.push(Delivery {
            at: Instant::now(),
            id: id.to_owned(),
            inbox,
            headers,
            raw,
            body,
            accepted: matches!(behavior, Manner::Accept | Manner::Endless),
        });
        behavior
    };
    match behavior {
        Manner::Accept => StatusCode::NO_CONTENT.into_response(),
        Manner::Status(status) => StatusCode::from_u16(status)
            .expect("the status code is valid")
            .into_response(),
        Manner::Redirect => (StatusCode::FOUND, [(header::LOCATION, "/elsewhere")]).into_response(),
        Manner::Hang => std::future::pending().await,
        Manner::Busy(seconds) => {
            let wait = [(header::RETRY_AFTER, seconds.to_string())];
            (StatusCode::TOO_MANY_REQUESTS, wait).into_response()
        }
        Manner::Endless => {
            let endless = tokio_stream::iter(std::iter::repeat_with(|| {
                Ok::<_, std::io::Error>(Bytes::from_static(&[b'x'; 4096]))
            }));
            axum::body::Body::from_stream(endless).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unsigned_request_is_detected() {
        let receiver = Receiver::start();
        let _ = crate::background::get(&receiver.url("ops"));
        let result = std::panic::catch_unwind(|| receiver.attempts("ops").len());
        assert!(result.is_err());
    }
}

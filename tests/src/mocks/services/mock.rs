//! An HTTP server that records requests and responds like one service.

use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::State;
use axum::response::IntoResponse;
use http::{HeaderMap, Method, StatusCode, Uri, header};
use serde_json::Value;

use crate::background::{Served, Shared};
use crate::wait;

/// A status and a JSON body. `Null` sends no body.
pub type Response = (u16, Value);

/// A recorded request.
#[derive(Clone, Debug)]
pub struct Received {
    pub at: Instant,
    pub method: Method,
    pub uri: Uri,
    pub headers: HeaderMap,
    pub raw: String,
    /// JSON, or a form as an object, according to the content type. Otherwise `Null`.
    pub body: Value,
    /// The status of the response, or 0 while it is being computed.
    pub status: u16,
}

impl Received {
    #[must_use]
    pub fn path(&self) -> &str {
        self.uri.path()
    }

    /// Empty if the header is missing.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name).and_then(|it| it.to_str().ok());
        value.unwrap_or_default()
    }

    #[must_use]
    pub fn query(&self, name: &str) -> Option<String> {
        Some(form(self.uri.query()?)[name].as_str()?.to_owned())
    }

    /// The string at a JSON pointer in the body. Empty if there is none.
    #[must_use]
    pub fn text(&self, pointer: &str) -> &str {
        let value = self.body.pointer(pointer).and_then(Value::as_str);
        value.unwrap_or_default()
    }

    #[must_use]
    pub fn is_accepted(&self) -> bool {
        (200..300).contains(&self.status)
    }
}

/// The server, which stops when it is dropped.
pub struct Mock(Served<Vec<Received>>);

impl Mock {
    /// `respond` is called with each request and the earlier ones.
    #[must_use]
    pub fn start(respond: fn(&Received, &[Received]) -> Response) -> Self {
        let handler = move |State(log): State<Shared<Vec<Received>>>,
                            method: Method,
                            uri: Uri,
                            headers: HeaderMap,
                            raw: String| async move {
            let mut request = Received {
                at: Instant::now(),
                body: parse(&headers, &raw),
                status: 0,
                method,
                uri,
                headers,
                raw,
            };
            let mut log = log.lock();
            let (status, body) = respond(&request, &log);
            request.status = status;
            log.push(request);
            let status = StatusCode::from_u16(status).expect("a mock returns valid statuses");
            match body {
                Value::Null => status.into_response(),
                body => (status, Json(body)).into_response(),
            }
        };
        Self(Served::start(axum::Router::new().fallback(handler)))
    }

    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.0.address())
    }

    /// All requests so far, including the rejected ones.
    #[must_use]
    pub fn requests(&self) -> Vec<Received> {
        self.0.lock().clone()
    }

    /// The accepted requests, once there are at least `count`.
    #[track_caller]
    pub fn wait_for(&self, count: usize, within: Duration) -> Vec<Received> {
        wait::until(&format!("{count} requests are accepted"), within, || {
            let mut accepted = self.requests();
            accepted.retain(Received::is_accepted);
            (accepted.len() >= count).then_some(accepted)
        })
    }
}

fn parse(headers: &HeaderMap, raw: &str) -> Value {
    let content_type = headers.get(header::CONTENT_TYPE);
    match content_type.and_then(|it| it.to_str().ok()?.split(';').next()) {
        Some("application/json") => serde_json::from_str(raw).unwrap_or_default(),
        Some("application/x-www-form-urlencoded") => form(raw),
        _ => Value::Null,
    }
}

fn form(encoded: &str) -> Value {
    let mut url = reqwest::Url::parse("http://localhost").expect("the URL is valid");
    url.set_query(Some(encoded));
    url.query_pairs().into_owned().collect()
}

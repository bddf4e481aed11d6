//! A blocking client for the REST API.

use std::time::Duration;

use http::HeaderMap;
use serde_json::Value;

use crate::background::wait_for;
use crate::up::Up;

/// Longer than the slowest call, a channel test.
const TIMEOUT: Duration = Duration::from_secs(40);

/// Sends requests with one token. Paths are relative to `/api/v1`.
#[derive(Clone)]
pub struct Rest {
    client: reqwest::Client,
    base: String,
    token: String,
}

/// A complete response.
#[derive(Debug)]
pub struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    pub bytes: Vec<u8>,
    /// The parsed body, or null if it is not JSON.
    pub json: Value,
}

impl Rest {
    /// A client with the admin token of a coordinator.
    #[must_use]
    pub fn admin(up: &Up) -> Self {
        let context = up.context();
        let token = context["token"].as_str().expect("the context has a token");
        Self::new(&up.url(""), token)
    }

    /// A client for the coordinator at a URL. An empty token sends no `Authorization` header.
    #[must_use]
    pub fn new(url: &str, token: &str) -> Self {
        let client = reqwest::Client::builder().no_proxy().timeout(TIMEOUT);
        // Plain HTTP needs no CA certificates, and loading them is slow.
        let client = client.tls_certs_only([]).pool_max_idle_per_host(0).build();
        Self {
            client: client.expect("a client can be created"),
            base: format!("{url}/api/v1"),
            token: token.to_owned(),
        }
    }

    /// The same client with another token.
    #[must_use]
    pub fn with_token(&self, token: &str) -> Self {
        Self {
            token: token.to_owned(),
            ..self.clone()
        }
    }

    /// Creates a token with a role, and returns a client that uses it.
    #[track_caller]
    #[must_use]
    pub fn with_role(&self, role: &str) -> Self {
        let created = self.post("/tokens", &serde_json::json!({ "role": role }));
        self.with_token(
            created.data(201)["secret"]
                .as_str()
                .expect("the field is a string"),
        )
    }

    #[must_use]
    pub fn token(&self) -> &str {
        &self.token
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Response {
        self.send("GET", path, &[], "")
    }

    #[track_caller]
    pub fn post(&self, path: &str, body: &Value) -> Response {
        self.send("POST", path, &[], body.to_string())
    }

    #[track_caller]
    pub fn patch(&self, path: &str, body: &Value) -> Response {
        self.send("PATCH", path, &[], body.to_string())
    }

    #[track_caller]
    pub fn delete(&self, path: &str) -> Response {
        self.send("DELETE", path, &[], "")
    }

    /// Sends any request.
    #[track_caller]
    pub fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Vec<u8>>,
    ) -> Response {
        let response = self.start(method, path, headers, body.into());
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let bytes = wait_for(response.bytes()).expect("the body is complete");
        Response {
            status,
            headers,
            json: serde_json::from_slice(&bytes).unwrap_or_default(),
            bytes: bytes.into(),
        }
    }

    /// Opens a stream of server-sent events.
    #[track_caller]
    #[must_use]
    pub fn events(&self, path: &str, headers: &[(&str, &str)]) -> Events {
        let response = self.start("GET", path, headers, Vec::new());
        assert_eq!(response.status(), 200);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        assert_eq!(response.headers()["x-accel-buffering"], "no");
        Events {
            response,
            buffer: Vec::new(),
        }
    }

    #[track_caller]
    fn start(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: Vec<u8>,
    ) -> reqwest::Response {
        let method = method.parse().expect("the HTTP method is valid");
        let mut request = self.client.request(method, format!("{}{path}", self.base));
        if !self.token.is_empty() {
            request = request.bearer_auth(&self.token);
        }
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        wait_for(async { request.body(body).send().await }).expect("the coordinator responds")
    }
}

impl Response {
    /// Asserts the status and returns `data`.
    #[track_caller]
    pub fn data(&self, status: u16) -> Value {
        assert_eq!(self.status, status, "{}", self.text());
        let data = self.json.get("data").cloned();
        data.unwrap_or_else(|| panic!("no `data` in {}", self.text()))
    }

    /// Asserts the status and the shape of an error, and returns its message.
    #[track_caller]
    pub fn error(&self, status: u16) -> String {
        assert_eq!(self.status, status, "{}", self.text());
        assert_eq!(self.headers["content-type"], "application/json");
        assert!(self.json["errors"].is_object(), "{}", self.text());
        let message = self.json["message"].as_str();
        message.expect("an error has a message").to_owned()
    }

    /// Asserts status 422 and returns the keys of the field errors, sorted.
    #[track_caller]
    #[must_use]
    pub fn invalid_keys(&self) -> Vec<String> {
        self.error(422);
        let errors = self.json["errors"].as_object().into_iter().flatten();
        let mut keys: Vec<_> = errors.map(|(key, _)| key.clone()).collect();
        keys.sort();
        keys
    }

    #[must_use]
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes).into_owned()
    }
}

/// A stream of server-sent events, without its comments. It ends when the server ends it.
pub struct Events {
    response: reqwest::Response,
    buffer: Vec<u8>,
}

/// One block of the stream. Absent fields are empty or null.
#[derive(Debug, Default, PartialEq)]
pub struct Event {
    pub id: String,
    pub event: String,
    pub data: Value,
}

impl Iterator for Events {
    type Item = Event;

    fn next(&mut self) -> Option<Event> {
        loop {
            let Some(end) = self.buffer.windows(2).position(|pair| pair == b"\n\n") else {
                let chunk = wait_for(self.response.chunk()).expect("the stream has no error");
                self.buffer.extend(chunk?);
                continue;
            };
            let block = String::from_utf8(self.buffer.drain(..end + 2).collect());
            let mut event = Event::default();
            for line in block.expect("events are UTF-8").lines() {
                match line.split_once(": ") {
                    Some(("id", id)) => id.clone_into(&mut event.id),
                    Some(("event", name)) => name.clone_into(&mut event.event),
                    Some(("data", data)) => event.data = data.parse().expect("data is JSON"),
                    _ => {}
                }
            }
            if event != Event::default() {
                return Some(event);
            }
        }
    }
}

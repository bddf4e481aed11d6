//! An RDAP server (RFC 7480, 9082 and 9083) for the domains that a test registers.

use std::collections::HashMap;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode, header};
use serde_json::json;

use crate::background::{Served, Shared};

const MEDIA_TYPE: &str = "application/rdap+json";

/// How the server responds for a domain. It returns 404 for all others.
#[derive(Clone, Copy, Debug)]
pub enum Record<'a> {
    /// A domain object.
    Registered {
        /// The date of the `expiration` event.
        expires: Option<&'a str>,
        /// The domain's status.
        status: &'a str,
    },
    /// Status 429.
    RateLimited,
    /// No response.
    Stalled,
}

#[derive(Default)]
struct Registry {
    /// `None` for no response.
    responses: HashMap<String, Option<(StatusCode, String)>>,
    lookups: Vec<String>,
}

/// The running server.
pub struct RdapServer(Served<Registry>);

impl RdapServer {
    /// Starts a server with these domains.
    #[must_use]
    pub fn start(records: &[(&str, Record<'_>)]) -> Self {
        let router = axum::Router::new().route("/v1/domain/{name}", axum::routing::get(look_up));
        let served: Served<Registry> = Served::start(router);
        for &(name, record) in records {
            let response = match record {
                Record::Registered { expires, status } => Some(domain(name, expires, status)),
                Record::RateLimited => Some(error(StatusCode::TOO_MANY_REQUESTS)),
                Record::Stalled => None,
            };
            served.lock().responses.insert(name.to_owned(), response);
        }
        Self(served)
    }

    /// The base URL.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}/v1/", self.0.address())
    }

    /// The number of requests for a domain so far.
    #[must_use]
    pub fn lookups(&self, name: &str) -> usize {
        self.0
            .lock()
            .lookups
            .iter()
            .filter(|it| *it == name)
            .count()
    }
}

async fn look_up(
    State(registry): State<Shared<Registry>>,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Response {
    let accept = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok());
    if !accept.is_some_and(|accept| accept.contains(MEDIA_TYPE)) || !name.is_ascii() {
        return StatusCode::BAD_REQUEST.into_response();
    }
    let response = {
        let mut registry = registry.lock();
        registry.lookups.push(name.clone());
        registry.responses.get(&name).cloned()
    };
    match response.unwrap_or_else(|| Some(error(StatusCode::NOT_FOUND))) {
        Some((status, body)) => {
            (status, [(header::CONTENT_TYPE, MEDIA_TYPE)], body).into_response()
        }
        None => std::future::pending().await,
    }
}

fn domain(name: &str, expires: Option<&str>, status: &str) -> (StatusCode, String) {
    let events = [
        ("registration", Some("2001-02-03T04:05:06Z")),
        ("expiration", expires),
    ];
    let events = events
        .into_iter()
        .filter_map(|(action, date)| Some(json!({"eventAction": action, "eventDate": date?})));
    let body = json!({
        "rdapConformance": ["rdap_level_0"],
        "objectClassName": "domain",
        "ldhName": name.to_uppercase(),
        "status": [status],
        "events": events.collect::<Vec<_>>(),
    });
    (StatusCode::OK, body.to_string())
}

fn error(status: StatusCode) -> (StatusCode, String) {
    let body = json!({
        "rdapConformance": ["rdap_level_0"],
        "errorCode": status.as_u16(),
        "title": status.canonical_reason(),
    });
    (status, body.to_string())
}

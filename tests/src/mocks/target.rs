//! An HTTP target whose responses a test can configure per region.
//!
//! It identifies the region by the agent's `User-Agent`.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use axum::body::{Bytes, to_bytes};
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode, header};

use crate::background::{Served, Shared};
use crate::wait;

/// How the site responds.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Behaviour {
    pub status: u16,
    pub body: String,
    /// The delay before the response.
    pub after: Duration,
}

impl Behaviour {
    /// A healthy response: 200, immediately.
    #[must_use]
    pub fn healthy() -> Self {
        Self::status(200)
    }

    /// Returns this status immediately.
    #[must_use]
    pub fn status(status: u16) -> Self {
        let body = format!("status {status}\n");
        Self {
            status,
            body,
            after: Duration::ZERO,
        }
    }

    /// Hangs for longer than any check's timeout.
    #[must_use]
    pub fn silent() -> Self {
        Self {
            after: Duration::from_secs(3600),
            ..Self::healthy()
        }
    }

    /// Returns 200 with this body.
    #[must_use]
    pub fn body(body: &str) -> Self {
        Self {
            body: body.to_owned(),
            ..Self::healthy()
        }
    }
}

/// A recorded request.
#[derive(Clone, Debug)]
pub struct Hit {
    pub at: Instant,
    /// Empty if the `User-Agent` has no region.
    pub region: String,
    pub path: String,
    pub query: String,
    pub headers: HeaderMap,
    pub body: Bytes,
    /// The status of the response.
    pub status: u16,
}

/// A rate limit. Excess requests get 429.
#[derive(Clone, Copy, Debug)]
pub struct RateLimit {
    /// Requests per second.
    pub each_second: f64,
    /// The burst size.
    pub at_once: f64,
}

struct TokenBucket {
    limit: RateLimit,
    tokens: f64,
    at: Instant,
}

impl TokenBucket {
    fn try_acquire(&mut self, now: Instant) -> bool {
        let refilled = (now - self.at).as_secs_f64() * self.limit.each_second;
        self.tokens = (self.tokens + refilled).min(self.limit.at_once);
        self.at = now;
        let is_allowed = self.tokens >= 1.0;
        if is_allowed {
            self.tokens -= 1.0;
        }
        is_allowed
    }
}

#[derive(Default)]
struct Site {
    rate_limiter: Option<TokenBucket>,
    everywhere: Option<Behaviour>,
    regions: HashMap<String, Behaviour>,
    once: HashMap<String, Behaviour>,
    hits: Vec<Hit>,
}

/// The site, which stops when it is dropped.
pub struct Target {
    served: Served<Site>,
}

impl Target {
    /// Starts a healthy site.
    #[must_use]
    pub fn start() -> Self {
        Self::start_at(Ipv4Addr::LOCALHOST)
    }

    /// Starts a healthy site on a local address.
    #[must_use]
    pub fn start_at(ip: impl Into<IpAddr>) -> Self {
        let router = axum::Router::new().fallback(respond);
        Self {
            served: Served::start_at(ip, router),
        }
    }

    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}/health", self.served.address())
    }

    /// Sets the rate limit.
    pub fn limit(&self, limit: RateLimit) {
        self.served.lock().rate_limiter = Some(TokenBucket {
            limit,
            tokens: limit.at_once,
            at: Instant::now(),
        });
    }

    /// Sets the response for all regions, and clears per-region overrides.
    pub fn behave(&self, behaviour: Behaviour) {
        let mut site = self.served.lock();
        site.regions.clear();
        site.once.clear();
        site.everywhere = Some(behaviour);
    }

    /// Sets the response for one region.
    pub fn behave_in(&self, region: &str, behaviour: Behaviour) {
        let mut site = self.served.lock();
        site.regions.insert(region.to_owned(), behaviour);
    }

    /// Sets the response to only the next request from one region.
    pub fn behave_once_in(&self, region: &str, behaviour: Behaviour) {
        let mut site = self.served.lock();
        site.once.insert(region.to_owned(), behaviour);
    }

    /// All requests so far.
    #[must_use]
    pub fn hits(&self) -> Vec<Hit> {
        self.served.lock().hits.clone()
    }

    /// How many requests a region has made.
    #[must_use]
    pub fn hits_from(&self, region: &str) -> usize {
        let site = self.served.lock();
        site.hits.iter().filter(|hit| hit.region == region).count()
    }

    /// Waits for `more` additional requests from each of these regions.
    #[track_caller]
    pub fn wait_for_hits(&self, regions: &[&str], more: usize, timeout: Duration) {
        let before: Vec<usize> = regions
            .iter()
            .map(|region| self.hits_from(region))
            .collect();
        let description = format!("{regions:?} each ask {more} times more");
        wait::until_true(&description, timeout, || {
            let mut each = regions.iter().zip(&before);
            each.all(|(region, before)| self.hits_from(region) >= before + more)
        });
    }
}

async fn respond(State(site): State<Shared<Site>>, request: Request) -> Response {
    let (request, body) = request.into_parts();
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let region = region(&request.headers);
    let behaviour = {
        let mut site = site.lock();
        let once = site.once.remove(&region);
        let usual = site.regions.get(&region).or(site.everywhere.as_ref());
        let behaviour = once.or_else(|| usual.cloned());
        let now = Instant::now();
        let is_allowed = site
            .rate_limiter
            .as_mut()
            .is_none_or(|bucket| bucket.try_acquire(now));
        let behaviour = match is_allowed {
            true => behaviour.unwrap_or_else(Behaviour::healthy),
            false => Behaviour::status(429),
        };
        site.hits.push(Hit {
            at: now,
            region,
            path: request.uri.path().to_owned(),
            query: request.uri.query().unwrap_or_default().to_owned(),
            headers: request.headers,
            body,
            status: behaviour.status,
        });
        behaviour
    };
    tokio::time::sleep(behaviour.after).await;
    let status = StatusCode::from_u16(behaviour.status).expect("the status code is valid");
    (status, behaviour.body).into_response()
}

/// Extracts `us-east` from `Vigilmon/1.0 (region=us-east; +https://…)`.
fn region(headers: &HeaderMap) -> String {
    let agent = headers
        .get(header::USER_AGENT)
        .and_then(|value| value.to_str().ok());
    let after = agent
        .and_then(|agent| agent.split_once("region="))
        .map(|(_, after)| after);
    let end = |c: char| !(c.is_ascii_alphanumeric() || c == '-' || c == '_');
    after
        .and_then(|after| after.split(end).next())
        .unwrap_or_default()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_is_read_from_the_user_agent() {
        let mut headers = HeaderMap::new();
        assert_eq!(region(&headers), "");
        headers.insert(
            header::USER_AGENT,
            "Vigilmon/0.1.0 (region=us-east; +https://example.org)"
                .parse()
                .unwrap(),
        );
        assert_eq!(region(&headers), "us-east");
    }

    #[test]
    fn responses_are_configurable_per_region() {
        let target = Target::start();
        target.behave_in("us-east", Behaviour::status(503));
        let response = crate::background::get(&target.url()).unwrap();
        assert_eq!(response.status, 200);
        target.behave(Behaviour::status(500));
        let response = crate::background::get(&target.url()).unwrap();
        assert_eq!((response.status, target.hits().len()), (500, 2));
        // Requests without a region match the empty region name.
        target.behave_once_in("", Behaviour::status(503));
        let statuses = [(); 2].map(|()| crate::background::get(&target.url()).unwrap().status);
        assert_eq!(statuses, [503, 500]);
    }
}

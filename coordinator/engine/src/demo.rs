//! The demo site: a small HTTP server on loopback that can be made to fail for all regions or for
//! some. Only the outage is simulated, not the monitoring. The site identifies a region by the
//! check's `User-Agent`.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header::USER_AGENT;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use vigilmon_common::name::Region;
use vigilmon_runtime::random;

pub mod inbox;
pub mod job;

/// The demo's monitors that stay up when the site is broken. The demo page omits them.
pub const UNAFFECTED_MONITORS: [&str; 3] = ["demo-certificate", "demo-grpc", "demo-port"];

/// Maximum number of individually failing regions. Beyond that, the site fails for all.
const REGIONS_MAX: usize = 100;

/// The monitored demo site. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct DemoSite(Arc<Mutex<Broken>>);

/// The scope of the simulated outage.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Broken {
    /// Whether all requests fail.
    pub everywhere: bool,
    /// The regions whose checks fail.
    pub regions: BTreeSet<Region>,
}

impl DemoSite {
    /// Serves the site until `stop` is canceled.
    pub async fn serve(self, listener: TcpListener, stop: CancellationToken) -> anyhow::Result<()> {
        let router = Router::new()
            .route("/", get(shop))
            .route("/health", get(health))
            .with_state(self);
        let served = axum::serve(listener, router).with_graceful_shutdown(stop.cancelled_owned());
        Ok(served.await?)
    }

    /// Makes the site fail for a region, or for all if `None`.
    pub fn break_for(&self, region: Option<Region>) {
        let mut broken = self.0.lock();
        match region {
            Some(region) if broken.regions.len() < REGIONS_MAX => {
                broken.regions.insert(region);
            }
            Some(_) | None => broken.everywhere = true,
        }
    }

    /// Restores the site for an individually broken region, or for all if `None`.
    pub fn repair_for(&self, region: Option<&Region>) {
        let mut broken = self.0.lock();
        match region {
            Some(region) => {
                broken.regions.remove(region);
            }
            None => *broken = Broken::default(),
        }
    }

    /// The current scope of the outage.
    #[must_use]
    pub fn broken(&self) -> Broken {
        self.0.lock().clone()
    }

    fn is_broken_for(&self, headers: &HeaderMap) -> bool {
        let agent = headers
            .get(USER_AGENT)
            .and_then(|agent| agent.to_str().ok());
        let region = agent.and_then(region_of);
        let broken = self.0.lock();
        broken.everywhere || region.is_some_and(|region| broken.regions.contains(&region))
    }
}

/// Parses the region from a user agent such as `Vigilmon/1.0 (region=us-east; …)`.
fn region_of(agent: &str) -> Option<Region> {
    let (_, rest) = agent.split_once("(region=")?;
    let region = rest.split([';', ')']).next()?;
    Region::parse(region).ok()
}

fn request_id() -> [(&'static str, String); 1] {
    [("x-request-id", format!("{:016x}", random::number()))]
}

async fn shop(State(site): State<DemoSite>, headers: HeaderMap) -> Response {
    if site.is_broken_for(&headers) {
        return (
            StatusCode::INTERNAL_SERVER_ERROR,
            request_id(),
            "out of order\n",
        )
            .into_response();
    }
    "the demo shop is open\n".into_response()
}

async fn health(State(site): State<DemoSite>, headers: HeaderMap) -> Response {
    let (code, status, database) = match site.is_broken_for(&headers) {
        true => (StatusCode::SERVICE_UNAVAILABLE, "degraded", "unreachable"),
        false => (StatusCode::OK, "ok", "ok"),
    };
    let body = serde_json::json!({ "status": status, "checks": { "database": database } });
    (code, request_id(), axum::Json(body)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_site_fails_only_for_checks_from_a_broken_region() {
        let site = DemoSite::default();
        let broken_for = |agent: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(USER_AGENT, agent.parse().unwrap());
            site.is_broken_for(&headers)
        };
        let us_east = "Vigilmon/1.0 (region=us-east; +https://vigilmon.org)";
        let eu_west = "Vigilmon/1.0 (region=eu-west; +https://vigilmon.org)";
        let region = Region::parse("us-east").unwrap();
        site.break_for(Some(region.clone()));
        assert!(broken_for(us_east));
        assert!(!broken_for(eu_west) && !broken_for("curl/8"));
        site.repair_for(Some(&region));
        assert!(!broken_for(us_east));
        site.break_for(None);
        assert!(broken_for(eu_west) && broken_for("curl/8"));
        site.repair_for(None);
        assert_eq!(site.broken(), Broken::default());
    }
}

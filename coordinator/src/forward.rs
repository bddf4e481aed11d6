//! Dispatches requests: the leader serves them, and a standby forwards them to the leader's gRPC
//! port. Health checks are handled locally.
//!
//! A request is forwarded at most once, so that coordinators with stale leader information cannot
//! form a loop. Requests wait while there is no leader. A request that may have reached a leader is
//! not retried, except for pings, which are delivered at least once.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use http::StatusCode;
use http::header::RETRY_AFTER;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, sleep, timeout_at};
use tower::ServiceExt;
use vigilmon_api::rest;
use vigilmon_common::cluster::Identity;
use vigilmon_common::public_url::BasePath;
use vigilmon_common::storage::outage::{AlertState, StoreOutage};
use vigilmon_common::time::Time;
use vigilmon_engine::metrics::{HttpMetrics, metrics_page, requested_format};
use vigilmon_runtime::clock::tokio_now;
use vigilmon_web::forwarded_host::forwarded_hosts;
use vigilmon_web::hosts::{Hosts, KnownHost, request_host};
use vigilmon_web::response::{CloseWhenBusy, alive};

use crate::http::{Admission, BufferedPing, Client, Handler, Routes, readiness_page};

mod envelope;
mod health;
mod link;
mod probes;

use envelope::Kind;
pub(crate) use envelope::Proof;
pub(crate) use link::{Link, Peers};

/// How long a request waits for a leader; agents and `curl -m 10` give up after ten seconds.
const WAIT_MAX: Duration = Duration::from_secs(9);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of requests waiting for a leader or its response.
const WAITING_MAX: usize = 4096;

const NO_LEADER: &str = "no leader is available; try again in a few seconds";

#[derive(Clone)]
pub(crate) enum Role {
    Leader(Arc<Services>),
    Standby(Arc<Link>),
    /// Neither the leader nor connected to one.
    Waiting {
        reason: String,
        since: Time,
    },
}

/// The services that handle requests on the leader.
pub(crate) struct Services {
    pub(crate) http: Routes,
    pub(crate) grpc: Router,
    pub(crate) metrics: Router,
    /// Queues the HTTP requests that standbys forward.
    pub(crate) forwarded: Admission,
}

/// Serves or forwards requests, depending on the role. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Dispatcher(Arc<Inner>);

struct Inner {
    role: watch::Sender<Role>,
    has_served: AtomicBool,
    /// Known once the database was reached.
    identity: OnceLock<Identity>,
    /// Why the latest attempt to read the lease failed, if it did.
    database_error: watch::Sender<Option<String>>,
    outage: watch::Sender<Option<(StoreOutage, AlertState)>>,
    peers: watch::Sender<Vec<Identity>>,
    probes: AtomicU64,
    connection_test: OnceLock<probes::ConnectionTest>,
    hosts: Arc<Hosts>,
    base: BasePath,
    counters: Arc<HttpMetrics>,
    waiting: Semaphore,
}

impl Dispatcher {
    pub(crate) fn new(
        hosts: Arc<Hosts>,
        base: BasePath,
        counters: Arc<HttpMetrics>,
        now: Time,
    ) -> Self {
        let reason = "the coordinator is starting".to_owned();
        Self(Arc::new(Inner {
            role: watch::Sender::new(Role::Waiting { reason, since: now }),
            has_served: AtomicBool::new(false),
            identity: OnceLock::new(),
            database_error: watch::Sender::new(None),
            outage: watch::Sender::new(None),
            peers: watch::Sender::default(),
            probes: AtomicU64::new(0),
            connection_test: OnceLock::new(),
            hosts,
            base,
            counters,
            waiting: Semaphore::new(WAITING_MAX),
        }))
    }

    pub(crate) fn role(&self) -> Role {
        self.0.role.borrow().clone()
    }

    /// Waits until requests can be served, and returns whether this coordinator is a standby.
    pub(crate) async fn stands_by(&self) -> bool {
        let mut roles = self.0.role.subscribe();
        let role = roles
            .wait_for(|role| !matches!(role, Role::Waiting { .. }))
            .await;
        matches!(role.as_deref(), Ok(Role::Standby(_)))
    }

    /// Whether this coordinator has ever been the leader or a standby.
    pub(crate) fn has_served(&self) -> bool {
        self.0.has_served.load(Ordering::Relaxed)
    }

    pub(crate) fn set_role(&self, role: Role) {
        let serves = !matches!(role, Role::Waiting { .. });
        self.0.has_served.fetch_or(serves, Ordering::Relaxed);
        self.0.role.send_replace(role);
    }

    /// Replaces the leader's services, unless this coordinator has stopped leading.
    pub(crate) fn replace_services(&self, services: Services) {
        self.0.role.send_if_modified(|role| {
            let Role::Leader(current) = role else {
                return false;
            };
            *current = Arc::new(services);
            true
        });
    }

    /// Makes requests wait. Returns whether the reason changed.
    pub(crate) fn set_waiting(&self, reason: &str, now: Time) -> bool {
        let since = match self.role() {
            Role::Waiting { reason: former, .. } if former == reason => return false,
            Role::Waiting { since, .. } => since,
            Role::Leader(_) | Role::Standby(_) => now,
        };
        self.set_role(Role::Waiting {
            reason: reason.to_owned(),
            since,
        });
        true
    }

    /// Records or clears a database failure. It does not affect readiness while a leader responds.
    pub(crate) fn set_database_error(&self, error: Option<String>) {
        let is_new = self.0.database_error.send_replace(error.clone()) != error;
        // Without a leader, the error is logged as the reason for not being ready.
        if is_new && error.is_some() && matches!(self.role(), Role::Standby(_)) {
            tracing::warn!(error, "this standby cannot take over");
        }
    }

    /// The store outage that is reported to other coordinators.
    pub(crate) fn outage(&self) -> Option<(StoreOutage, AlertState)> {
        *self.0.outage.borrow()
    }

    pub(crate) fn set_outage(&self, outage: Option<(StoreOutage, AlertState)>) {
        self.0.outage.send_replace(outage);
    }

    pub(crate) fn set_identity(&self, identity: Identity) {
        let _ = self.0.identity.set(identity);
    }

    /// Handles a request on the gRPC port, from a client or another coordinator.
    pub(crate) async fn grpc(self, mut request: Request, proof: Proof) -> Response {
        match (proof.open(&mut request), self.role()) {
            (Err(envelope::Forged), _) => (
                StatusCode::FORBIDDEN,
                "only coordinators can forward requests\n",
            )
                .into_response(),
            (Ok(Some(Kind::Probe)), role) => Box::pin(self.respond_to_probe(request, role)).await,
            (Ok(None), _) if health::matches(&request) => {
                health::respond(self.0.role.subscribe(), request).await
            }
            (Ok(kind), Role::Leader(services)) => {
                services.handle(request, kind.unwrap_or(Kind::Grpc)).await
            }
            (Ok(Some(kind)), _) => self.unavailable(kind),
            (Ok(None), _) => {
                let Ok(_permit) = self.0.waiting.try_acquire() else {
                    return self.unavailable(Kind::Grpc);
                };
                let response = self
                    .send_to_leader(request, Kind::Grpc, tokio_now() + WAIT_MAX)
                    .await;
                response.unwrap_or_else(|| self.unavailable(Kind::Grpc))
            }
        }
    }

    /// Handles a request on the metrics port. These are never forwarded.
    pub(crate) async fn metrics(self, request: Request) -> Response {
        match (self.role(), request.uri().path()) {
            (Role::Leader(services), _) => services
                .metrics
                .clone()
                .oneshot(request)
                .await
                .into_response(),
            (_, "/metrics") => {
                let format = requested_format(request.headers());
                metrics_page(format, self.0.counters.render_standby(format))
            }
            (_, path) => self
                .health(path)
                .unwrap_or_else(|| StatusCode::NOT_FOUND.into_response()),
        }
    }

    fn health(&self, path: &str) -> Option<Response> {
        let missing = match (path, self.role()) {
            ("/health/live", _) => return Some(alive().into_response()),
            ("/health/ready", Role::Waiting { reason, since }) => {
                // Without the database there can be no leader, so any other reason is only a symptom.
                let reason = self.0.database_error.borrow().clone().unwrap_or(reason);
                vec![format!("since {}: {reason}", since.to_rfc3339())]
            }
            ("/health/ready", _) => Vec::new(),
            _ => return None,
        };
        Some(readiness_page(&missing))
    }

    async fn forward_http(self, mut request: Request, client: Client) -> Response {
        let host = request_host(&request).unwrap_or_default();
        let is_known = self.0.hosts.allow(host);
        let path = self.0.base.inside(request.uri().path());
        // An unknown host may be a custom domain, which serves only its status page. Only the
        // leader knows the custom domains.
        let may_be_custom_domain = forwarded_hosts(request.headers())
            .chain([host])
            .any(|host| !self.0.hosts.allow(host) && is_hostname(host));
        if path == "/health/ready" && may_be_custom_domain {
            if matches!(self.role(), Role::Waiting { .. }) {
                return readiness_page(&["a leader".to_owned()]);
            }
        } else if let Some(health) = self.health(path) {
            return health;
        }
        let is_rest = rest::serves(path);
        if is_known {
            request.extensions_mut().insert(KnownHost);
        }
        let (kind, until) = (Kind::Http(client.address), tokio_now() + WAIT_MAX);
        let unavailable = || match is_rest {
            true => {
                self.0.counters.without_leader.inc();
                rest::unavailable(NO_LEADER)
            }
            false => self.unavailable(kind),
        };
        let Ok(_permit) = self.0.waiting.try_acquire() else {
            return unavailable();
        };
        if client.is_ping() {
            let ping = BufferedPing::read(request, &client).await;
            return self.forward_ping(&ping, client.address, until).await;
        }
        let response = self.send_to_leader(request, kind, until).await;
        let mut response = response.unwrap_or_else(unavailable);
        response.extensions_mut().insert(CloseWhenBusy);
        response
    }

    async fn forward_ping(&self, ping: &BufferedPing, from: IpAddr, until: Instant) -> Response {
        loop {
            let response = self
                .send_to_leader(ping.request(), Kind::Http(from), until)
                .await;
            match response.filter(|response| response.status() != StatusCode::SERVICE_UNAVAILABLE) {
                Some(response) => {
                    // The leader may fail between the response headers and the body.
                    if let Some(whole) = link::buffered(response).await {
                        return whole;
                    }
                }
                None if tokio_now() >= until => return self.unavailable(Kind::Http(from)),
                None => sleep(RETRY_PAUSE).await,
            }
        }
    }

    /// Sends a request to the leader at most once, waiting for one until the deadline.
    async fn send_to_leader(
        &self,
        mut request: Request,
        kind: Kind,
        until: Instant,
    ) -> Option<Response> {
        let mut roles = self.0.role.subscribe();
        while tokio_now() < until {
            let role = roles.borrow_and_update().clone();
            match role {
                Role::Leader(services) => return Some(services.handle(request, kind).await),
                Role::Standby(link) => match link.send(request, kind, until).await {
                    Ok(response) => return Some(response),
                    Err(unsent) => {
                        request = *unsent?;
                        sleep(RETRY_PAUSE).await;
                    }
                },
                Role::Waiting { .. } => timeout_at(until, roles.changed()).await.ok()?.ok()?,
            }
        }
        None
    }

    fn unavailable(&self, kind: Kind) -> Response {
        self.0.counters.without_leader.inc();
        match kind {
            Kind::Grpc => tonic::Status::unavailable(NO_LEADER).into_http(),
            Kind::Http(_) | Kind::Probe => (
                StatusCode::SERVICE_UNAVAILABLE,
                [(RETRY_AFTER, "2")],
                NO_LEADER,
            )
                .into_response(),
        }
    }
}

impl Handler for Dispatcher {
    fn respond(&self, request: Request, client: Client) -> BoxFuture<'static, Response> {
        match self.role() {
            Role::Leader(services) => services.http.respond(request, client),
            Role::Standby(_) | Role::Waiting { .. } => {
                Box::pin(self.clone().forward_http(request, client))
            }
        }
    }
}

impl Services {
    async fn handle(&self, request: Request, kind: Kind) -> Response {
        match kind {
            Kind::Http(from) => {
                if !self.http.is_ping(&request) {
                    self.forwarded.wait().await;
                }
                self.http.respond(request, Client::at(from)).await
            }
            Kind::Grpc | Kind::Probe => self.grpc.clone().oneshot(request).await.into_response(),
        }
    }
}

/// Whether a `Host` header contains a hostname rather than an IP address.
fn is_hostname(host: &str) -> bool {
    !host.starts_with('[') && host.contains(char::is_alphabetic)
}

#[cfg(test)]
mod tests;

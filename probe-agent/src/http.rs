//! Serves the agent's health probes and metrics on a listener for operators. Also contains the
//! client for container health checks.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use axum::extract::State;
use axum::http::header::{ACCEPT, CONTENT_TYPE, VARY};
use axum::http::{HeaderMap, StatusCode};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Json, Router};
use bytes::Bytes;
use http_body_util::Empty;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use vigilmon_runtime::exposition::Format;
use vigilmon_runtime::supervisor::{Policy, Supervisor};

use crate::Agent;
use crate::metrics::Metrics;
use crate::runner::Status;

/// The timeout of `--health`.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
struct AppState {
    status: watch::Receiver<Status>,
    metrics: Arc<Metrics>,
}

/// Serves `/metrics`, `/health/live` and `/health/ready` of an agent until `tasks` stop.
pub fn open(listener: TcpListener, agent: &Agent, tasks: &Supervisor) {
    let state = AppState {
        status: agent.status(),
        metrics: agent.metrics(),
    };
    let router = Router::new()
        .route("/metrics", get(metrics))
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .with_state(state);
    let stop = tasks.stop_token();
    tasks.spawn("HTTP server", Policy::BestEffort, async move {
        axum::serve(listener, router)
            .with_graceful_shutdown(stop.cancelled_owned())
            .await?;
        Ok(())
    });
}

async fn live() -> impl IntoResponse {
    Json(serde_json::json!({ "status": "live" }))
}

async fn ready(State(state): State<AppState>) -> impl IntoResponse {
    if state.status.borrow().connected {
        return (
            StatusCode::OK,
            Json(serde_json::json!({ "status": "ready" })),
        );
    }
    let missing = ["a session with a coordinator"];
    let body = serde_json::json!({ "status": "not_ready", "missing": missing });
    (StatusCode::SERVICE_UNAVAILABLE, Json(body))
}

async fn metrics(State(state): State<AppState>, request: HeaderMap) -> impl IntoResponse {
    let accept = request.get_all(ACCEPT).iter();
    let format = Format::negotiate(accept.filter_map(|value| value.to_str().ok()));
    let headers = [(CONTENT_TYPE, format.content_type()), (VARY, "accept")];
    (headers, state.metrics.render(format))
}

/// Queries the liveness endpoint of the agent at `listen`.
///
/// # Errors
/// The agent does not respond, or returns an error status.
pub async fn check_liveness(listen: SocketAddr) -> anyhow::Result<()> {
    let address = local_address(listen);
    let result = tokio::time::timeout(HEALTH_TIMEOUT, status(address)).await;
    let timeout_message = format!(
        "no response from {address} within {}s",
        HEALTH_TIMEOUT.as_secs()
    );
    let status = result.context(timeout_message)??;
    anyhow::ensure!(status.is_success(), "{address} returned {status}");
    Ok(())
}

async fn status(address: SocketAddr) -> anyhow::Result<StatusCode> {
    let stream = TcpStream::connect(address).await;
    let stream = stream.with_context(|| format!("cannot connect to {address}"))?;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let request = http::Request::get("/health/live")
        .header(http::header::HOST, address.to_string())
        .body(Empty::<Bytes>::new())?;
    tokio::select! {
        response = sender.send_request(request) => Ok(response?.status()),
        ended = connection => {
            ended?;
            anyhow::bail!("{address} closed the connection")
        }
    }
}

fn local_address(listen: SocketAddr) -> SocketAddr {
    let ip = match listen.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, listen.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_accept_header_selects_the_metrics_format() {
        let state = AppState {
            status: watch::channel(Status::default()).1,
            metrics: Arc::new(Metrics::new("eu-west")),
        };
        for (accept, format, line) in [
            (
                "*/*",
                Format::Prometheus,
                "# TYPE vigilmon_build_info gauge\n",
            ),
            (
                "application/openmetrics-text",
                Format::OpenMetrics,
                "# EOF\n",
            ),
        ] {
            let request = HeaderMap::from_iter([(ACCEPT, accept.parse().unwrap())]);
            let response = metrics(State(state.clone()), request).await.into_response();
            assert_eq!(response.headers()[CONTENT_TYPE], format.content_type());
            let body = axum::body::to_bytes(response.into_body(), usize::MAX).await;
            let body = String::from_utf8(body.unwrap().into()).unwrap();
            assert!(body.contains(line), "{body}");
        }
    }
}

//! The gRPC server: agents and the public API on one port.
//!
//! The public API is the method table of the API layer (`methods`). Every call requires an API token,
//! except health checks and the agents' service, which checks agent tokens itself.
//!
//! This module opens no socket and handles no certificate: its streams are already accepted and
//! decrypted.

use std::future::Future;
use std::io;
use std::sync::LazyLock;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use futures_util::FutureExt;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_stream::Stream;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::{Connected, TcpConnectInfo};
use tower::ServiceExt;
use vigilmon_api::api::{Gateway, Method};
use vigilmon_proto::limits::AGENT_MESSAGE_MAX;
use vigilmon_proto::v1::agent_service_server::{AgentService, AgentServiceServer};

use crate::listener::Usage;

pub mod agent;
mod error;
mod methods;

/// The services that do not require an API token.
const OPEN: [&str; 2] = ["/grpc.health.v1.Health/", "/vigilmon.v1.AgentService/"];
const KEEPALIVE_EVERY: Duration = Duration::from_secs(20);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a new connection may stay open without a call.
pub(crate) const FIRST_CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum number of concurrent calls on one connection.
const STREAMS_MAX: u32 = 256;
/// Maximum header size in bytes. It must fit any request that the HTTP server forwards.
const HEADERS_MAX: u32 = 80 * 1024;

/// The reflection services. Their indexes take more than a megabyte, so the first request builds them.
static REFLECTION: LazyLock<Routes> = LazyLock::new(|| {
    let valid = "the build scripts wrote valid descriptors";
    Routes::new(descriptors().build_v1().expect(valid))
        .add_service(descriptors().build_v1alpha().expect(valid))
        .prepare()
});

pub use vigilmon_api::api::{Api, Coordinators, Enrollment, ServerInfo};

/// Serves requests with `handler` until `stop`, then waits for in-flight calls.
pub(crate) async fn serve<F, IO>(
    handler: impl Fn(Request) -> F + Clone + Send + 'static,
    incoming: impl Stream<Item = io::Result<IO>>,
    stop: impl Future<Output = ()>,
) -> anyhow::Result<()>
where
    F: Future<Output = Response> + Send + 'static,
    IO: AsyncRead + AsyncWrite + Connected + Unpin + Send + 'static,
{
    let service = tower::service_fn(move |mut request: Request<tonic::body::Body>| {
        let extensions = request.extensions_mut();
        let (usage, addresses) = extensions.remove::<(Usage, TcpConnectInfo)>().unzip();
        if let Some(addresses) = addresses {
            // `tonic::Request::remote_addr` reads this extension.
            extensions.insert(addresses);
        }
        // A health watch needs no token and never ends, so it must not prevent eviction.
        let is_health = request.uri().path().starts_with("/grpc.health.v1.Health/");
        let in_flight = usage.map(|usage| usage.begin_request());
        let in_flight = in_flight.filter(|_| !is_health);
        handler(request.map(Body::new)).map(move |response| {
            Ok::<_, !>(match in_flight {
                Some(in_flight) => response.map(|body| in_flight.attach(body)),
                None => response,
            })
        })
    });
    Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE_EVERY))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .max_concurrent_streams(STREAMS_MAX)
        .http2_max_header_list_size(HEADERS_MAX)
        .serve_with_incoming_shutdown(service, incoming, stop)
        .await?;
    Ok(())
}

/// All services. Except for those in [`OPEN`], they require an API token.
pub(crate) async fn router(
    gateway: Gateway,
    agents: impl AgentService,
    reflection: bool,
) -> anyhow::Result<Router> {
    let (health, health_service) = tonic_health::server::health_reporter();
    health
        .set_service_status("", tonic_health::ServingStatus::Serving)
        .await;
    let agents = AgentServiceServer::new(agents)
        .max_decoding_message_size(AGENT_MESSAGE_MAX)
        .max_encoding_message_size(AGENT_MESSAGE_MAX);
    let others = Routes::new(health_service).add_service(agents).prepare();
    let service = move |request| dispatch(gateway.clone(), others.clone(), reflection, request);
    Ok(Router::new().fallback_service(tower::service_fn(service)))
}

/// `others` are the services outside the method table. They also reject unknown methods.
async fn dispatch(
    gateway: Gateway,
    others: Routes,
    reflection: bool,
    request: Request,
) -> Result<http::Response<tonic::body::Body>, !> {
    let path = request.uri().path();
    if !OPEN.iter().any(|open| path.starts_with(open)) {
        let viewer = match gateway.authenticate(request.headers()) {
            Ok(viewer) => viewer,
            Err(error) => return Ok(error::status(error).into_http()),
        };
        if let Some(method) = path.strip_prefix("/vigilmon.v1.").and_then(Method::find) {
            return Ok(methods::serve(method, viewer, request).await);
        }
        if reflection && path.starts_with("/grpc.reflection.") {
            return Routes::clone(&REFLECTION).oneshot(request).await;
        }
    }
    others.oneshot(request).await
}

fn descriptors() -> tonic_reflection::server::Builder<'static> {
    tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(vigilmon_proto::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        // Error detail types. No service refers to them, so clients would otherwise not find them.
        .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
}

#[cfg(test)]
pub(crate) mod tests;

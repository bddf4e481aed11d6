//! A gRPC client for the public API.

use std::fs;

use tokio::task::JoinSet;
use tonic::metadata::MetadataValue;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};
use vigilmon_proto::v1;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;
use vigilmon_tests::up::Up;

const CONCURRENT_CALLS: usize = 32;

/// Connects over TLS, trusting the CA that the coordinator generated.
pub(crate) async fn connect(up: &Up) -> Channel {
    let ca = fs::read(up.authority()).expect("`vigilmon up` writes the CA certificate");
    let tls = ClientTlsConfig::new()
        .ca_certificate(Certificate::from_pem(ca))
        .domain_name("localhost");
    let endpoint =
        Endpoint::from_shared(format!("https://{}", up.grpc())).expect("the gRPC URL is valid");
    let endpoint = endpoint
        .tls_config(tls)
        .expect("the CA certificate is valid");
    endpoint.connect().await.expect("the coordinator listens")
}

/// Reads the token from the coordinator's context file.
pub(crate) fn token(up: &Up) -> String {
    let context = up.context();
    let token = context["token"].as_str().expect("the context has a token");
    token.to_owned()
}

/// Builds a request with a bearer token.
pub(crate) fn authorized<T>(message: T, token: &str) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    let value: MetadataValue<_> = format!("Bearer {token}").parse().expect("tokens are ASCII");
    request.metadata_mut().insert("authorization", value);
    request
}

/// An HTTP monitor with default settings, for a coordinator without agents.
pub(crate) fn http_spec(number: usize) -> v1::MonitorSpec {
    let http = v1::HttpSpec {
        url: format!("http://127.0.0.1:9/{number}"),
        ..Default::default()
    };
    v1::MonitorSpec {
        kind: Some(v1::monitor_spec::Kind::Http(http)),
        ..Default::default()
    }
}

/// Creates monitors from (name, specification) pairs.
pub(crate) async fn add_monitors(
    channel: Channel,
    token: &str,
    specs: impl Iterator<Item = (String, v1::MonitorSpec)>,
) {
    let in_default = specs.map(|(name, spec)| (String::new(), name, spec));
    add_monitors_to_projects(channel, token, in_default).await;
}

/// Creates monitors from (project, name, specification) tuples.
pub(crate) async fn add_monitors_to_projects(
    channel: Channel,
    token: &str,
    specs: impl Iterator<Item = (String, String, v1::MonitorSpec)>,
) {
    let calls = specs.map(|(project, name, spec)| {
        let monitor = v1::Monitor {
            name,
            spec: Some(spec),
            ..Default::default()
        };
        let request = v1::CreateMonitorRequest {
            project,
            monitor: Some(monitor),
            ..Default::default()
        };
        let request = authorized(request, token);
        let mut monitors = MonitorServiceClient::new(channel.clone());
        async move { monitors.create_monitor(request).await.map(drop) }
    });
    run_concurrently(calls).await;
}

/// Runs the calls with limited concurrency, and returns the responses in order of completion.
pub(crate) async fn run_concurrently<T: Send + 'static>(
    calls: impl Iterator<Item = impl Future<Output = Result<T, tonic::Status>> + Send + 'static>,
) -> Vec<T> {
    let mut responses = Vec::new();
    let mut in_flight = JoinSet::new();
    for call in calls {
        if in_flight.len() >= CONCURRENT_CALLS {
            responses.push(unwrap_response(in_flight.join_next().await));
        }
        in_flight.spawn(call);
    }
    while !in_flight.is_empty() {
        responses.push(unwrap_response(in_flight.join_next().await));
    }
    responses
}

fn unwrap_response<T>(call: Option<Result<Result<T, tonic::Status>, tokio::task::JoinError>>) -> T {
    let response = call
        .expect("a call is in flight")
        .expect("the task does not panic");
    response.expect("the call succeeds")
}

//! gRPC checks: calls `grpc.health.v1.Health/Check`, which must return SERVING.

use std::pin::pin;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use http::header::{AUTHORIZATION, CONTENT_TYPE, TE, USER_AGENT};
use http::{HeaderMap, Request, Response, StatusCode, Version};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::TokioIo;
use prost::Message;
use tokio::time::timeout;
use tonic::{Code, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use vigilmon_model::monitor::GrpcSpec;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::phrase::{GRPC_ERROR, GRPC_SERVING_STATUS};
use vigilmon_model::redact::SentSecrets;
use vigilmon_runtime::clock;

use crate::check::driver::{Exchange, Session, Target};
use crate::check::failure::Failure;
use crate::check::http_client::exchange::Tasks;
use crate::check::http_client::exchange_error;
use crate::check::protocol;
use crate::check::protocol::Protocol;
use crate::check::trace::{Phase, Trace};

/// The maximum response size in bytes. A normal health response has seven.
const RESPONSE_MAX: usize = 1024 * 1024;
/// The limit for the connection, which also carries headers and frames.
const READ_LIMIT: usize = 4 * RESPONSE_MAX;
/// The maximum size of the response headers, in bytes.
const HEADERS_MAX: u32 = 64 * 1024;
/// The size of a message's compression flag and length (gRPC over HTTP/2,
/// "Length-Prefixed-Message").
const PREFIX: usize = 5;
const CLOSE_TIMEOUT: Duration = Duration::from_millis(250);
/// The maximum length of quoted server text, in characters.
const QUOTED_MAX: usize = 200;

impl Exchange for GrpcSpec {
    fn target(&self) -> Target<'_> {
        Target {
            over_tls: self.over_tls,
            alpn: &[b"h2"],
            read_limit: READ_LIMIT,
            disable_tls_hint: "if the server does not use TLS, set --over-tls=false",
            ..Target::new(&self.address, &self.options, ReasonCode::HttpProtocol)
        }
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        session.trace.secrets.add_secret_headers(&self.headers);
        if let Some(token) = &self.bearer {
            session.trace.secrets.add(token.expose());
        }
        session.connect().await?;
        session.waiting_for("the gRPC response");
        let tasks = Tasks::default();
        let mut builder = http2::Builder::new(tasks.executor());
        builder.max_header_list_size(HEADERS_MAX);
        let stream = TokioIo::new(session.stream());
        let handshake = builder.handshake(stream).await;
        let (mut sender, connection) = handshake.map_err(|error| broken(&error, self, session))?;
        let mut connection = pin!(connection);
        let request = request(self, &session.checker.user_agent)?;
        let (result, is_closed) = {
            let mut call = pin!(async {
                let sent = sender.send_request(request).await;
                let response = sent.map_err(|error| broken(&error, self, session))?;
                // The first byte is that of the response, not of the server's settings.
                session.trace.leave();
                session.trace.enter(Phase::Transfer);
                let read = read(response, self, &session.trace).await;
                session.trace.leave();
                read
            });
            tokio::select! {
                biased;
                result = &mut call => (result, false),
                // The request fails by itself when the connection ends.
                _ = &mut connection => (call.await, true),
            }
        };
        session.stop_latency();
        // Dropping the sender triggers GOAWAY. Servers log connections that end without it.
        drop(sender);
        if !is_closed {
            let left = session
                .deadline
                .saturating_duration_since(clock::tokio_now());
            let _ = timeout(CLOSE_TIMEOUT.min(left / 2), connection).await;
        }
        result
    }
}

/// The failure for a connection that ended before the response headers.
fn broken(error: &hyper::Error, spec: &GrpcSpec, session: &Session<'_>) -> Failure {
    let other = other_protocol(&session.received(), spec, &session.trace);
    let failure = other.unwrap_or_else(|| exchange_error::describe(error, &session.trace));
    match failure.outcome.is_down() && failure.hint.is_empty() {
        true => failure.with_hint(check_port(spec)),
        false => failure,
    }
}

fn request(spec: &GrpcSpec, user_agent: &str) -> Result<Request<Full<Bytes>>, Failure> {
    let message = HealthCheckRequest {
        service: spec.service.clone(),
    };
    let length = message.encoded_len();
    let mut body = BytesMut::with_capacity(PREFIX + length);
    body.put_u8(0);
    body.put_u32(u32::try_from(length).expect("a service's name is below 4 GiB"));
    body.put(message.encode_to_vec().as_slice());
    let scheme = if spec.over_tls { "https" } else { "http" };
    let own = |name: &str| spec.headers.iter().find(|header| header.name == name);
    let authority = own("host").map_or_else(|| spec.address.to_string(), |host| host.value.clone());
    let mut request = Request::post(format!(
        "{scheme}://{authority}/grpc.health.v1.Health/Check"
    ))
    .version(Version::HTTP_2)
    .header(CONTENT_TYPE, "application/grpc")
    .header(TE, "trailers");
    if own("user-agent").is_none() {
        request = request.header(USER_AGENT, user_agent);
    }
    if let Some(token) = &spec.bearer {
        request = request.header(AUTHORIZATION, format!("Bearer {}", token.expose()));
    }
    for header in spec.headers.iter().filter(|header| header.name != "host") {
        request = request.header(header.name.as_str(), header.value.as_str());
    }
    request.body(Full::new(body.freeze())).map_err(|_| {
        let text = "cannot send the request: invalid address or `Host` header";
        Failure::inconclusive(ReasonCode::AgentCapability, text)
    })
}

/// Reads and evaluates the response.
async fn read(response: Response<Incoming>, spec: &GrpcSpec, trace: &Trace) -> Result<(), Failure> {
    let (head, body) = response.into_parts();
    let kind = head.headers.get(CONTENT_TYPE).map(|kind| kind.as_bytes());
    let is_grpc = kind.is_some_and(|kind| kind.starts_with(b"application/grpc"));
    if !is_grpc {
        return Err(not_grpc(head.status));
    }
    let body = Limited::new(body, RESPONSE_MAX).collect().await;
    let body = body.map_err(|error| match error.downcast_ref::<hyper::Error>() {
        Some(error) => exchange_error::describe(error, trace),
        // The only other error is the size limit.
        None => {
            let size = RESPONSE_MAX / 1024;
            malformed(&format!("larger than {size} KiB"))
        }
    })?;
    // A trailers-only response has its status in the headers.
    let trailers = body.trailers().unwrap_or(&head.headers);
    let Some(status) = status(trailers) else {
        return Err(malformed("ended without a status"));
    };
    if status.code() != Code::Ok {
        return Err(status_failure(&status, spec, &trace.secrets));
    }
    let body = body.to_bytes();
    let Some((&[is_compressed, a, b, c, d], message)) = body.split_first_chunk::<PREFIX>() else {
        return Err(malformed("no message"));
    };
    let length = u32::from_be_bytes([a, b, c, d]);
    if is_compressed != 0 {
        return Err(malformed(
            "the message is compressed, which the request did not allow",
        ));
    }
    if usize::try_from(length) != Ok(message.len()) {
        let text = format!(
            "declared message length is {length}, received {}",
            message.len()
        );
        return Err(malformed(&text));
    }
    let message = HealthCheckResponse::decode(message);
    let message = message.map_err(|_| malformed("the message is not a HealthCheckResponse"))?;
    match message.status() {
        ServingStatus::Serving => Ok(()),
        status => {
            let what = match spec.service.as_str() {
                "" => "the server".to_owned(),
                service => service.to_owned(),
            };
            let text = format!("{what}{GRPC_SERVING_STATUS}{}", status.as_str_name());
            let hint = "the server reported this status; check its logs and its dependencies";
            Err(Failure::down(ReasonCode::GrpcStatus, text).with_hint(hint))
        }
    }
}

/// The status of a response. `tonic` is not used to parse it: it panics on invalid details, and
/// replaces a message that is not UTF-8 with its own error.
fn status(trailers: &HeaderMap) -> Option<Status> {
    let code = Code::from_bytes(trailers.get("grpc-status")?.as_bytes());
    let encoded = trailers
        .get("grpc-message")
        .map(|message| message.as_bytes());
    // The message is percent-encoded, but the separators of a form have no meaning in it.
    let encoded = String::from_utf8_lossy(encoded.unwrap_or_default())
        .replace('+', "%2B")
        .replace('&', "%26");
    let form = format!("message={encoded}");
    let (_, message) = url::form_urlencoded::parse(form.as_bytes()).next()?;
    Some(Status::new(code, message))
}

fn not_grpc(status: StatusCode) -> Failure {
    let phrase = status.canonical_reason().unwrap_or_default();
    let text = format!(
        "expected a gRPC response, got HTTP {} {phrase}",
        status.as_u16()
    );
    let hint = match status.as_u16() {
        502..=504 => "a proxy could not reach the gRPC server; check its backend",
        _ => {
            "check that a gRPC server listens on this port, and that any proxy forwards /grpc.health.v1.Health/Check to it"
        }
    };
    let reason = Reason::new(ReasonCode::HttpProtocol, text.trim_end());
    Failure {
        outcome: Outcome::Down(reason.with_status(status.as_u16())),
        hint: hint.to_owned(),
    }
}

fn status_failure(status: &Status, spec: &GrpcSpec, secrets: &SentSecrets) -> Failure {
    let down =
        |text: String, hint: &str| Failure::down(ReasonCode::GrpcStatus, text).with_hint(hint);
    match status.code() {
        Code::Unimplemented => down(
            "the server has no health service (grpc.health.v1)".to_owned(),
            "register the health service in the server, or monitor the port with --tcp",
        ),
        Code::NotFound if !spec.service.is_empty() => down(
            format!("the health service does not recognize {}", spec.service),
            "set --service to the name that the server registers, or omit it to check the whole server",
        ),
        code => {
            let message = secrets.quote(status.message(), QUOTED_MAX);
            let text = match message.replace(char::is_control, " ").trim() {
                "" => format!("{GRPC_ERROR}{code:?}"),
                message => format!("{GRPC_ERROR}{code:?}: {message}"),
            };
            let hint = match code {
                Code::Unauthenticated | Code::PermissionDenied => {
                    "set valid credentials with --bearer, --client-cert or --header (in an edit, \
                     use --add-header)"
                }
                _ => "check the server's logs",
            };
            down(text, hint)
        }
    }
}

fn malformed(detail: &str) -> Failure {
    let text = format!("invalid gRPC response: {detail}");
    Failure::down(ReasonCode::HttpProtocol, text)
}

/// The failure for a server whose first bytes are not HTTP/2.
fn other_protocol(greeting: &[u8], spec: &GrpcSpec, trace: &Trace) -> Option<Failure> {
    let down = |text: String| Failure::down(ReasonCode::HttpProtocol, text);
    let received = protocol::quote(greeting, &trace.secrets);
    Some(match Protocol::of(greeting) {
        Protocol::Http2 => return None,
        Protocol::Unknown if !Protocol::is_decided(greeting) => return None,
        Protocol::Http1 => down(format!(
            "the server responded with HTTP/1, but gRPC requires HTTP/2; received {received}"
        )),
        Protocol::Tls if !spec.over_tls => {
            down("the server expects TLS on this port".to_owned()).with_hint("set --over-tls")
        }
        Protocol::Tls | Protocol::Unknown => {
            down(format!("the response is not HTTP/2; received {received}"))
        }
    })
}

const fn check_port(spec: &GrpcSpec) -> &'static str {
    match spec.over_tls {
        true => {
            "check that a gRPC server listens on this port; if it requires a client certificate, \
             set --client-cert"
        }
        false => "check that a gRPC server listens on this port; if it uses TLS, set --over-tls",
    }
}

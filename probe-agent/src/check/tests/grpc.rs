use std::io::{Read, Write};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Response};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic_health::ServingStatus;
use vigilmon_model::monitor::GrpcDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::support::*;
use crate::probe::CheckOutput;

async fn run_check(address: SocketAddr, service: &str, timeout: Duration) -> CheckOutput {
    let draft = GrpcDraft {
        address: Some(address.to_string()),
        service: Some(service.to_owned()),
        ..GrpcDraft::default()
    };
    checker().check_once(&spec_of(draft), timeout).await
}

/// Serves the routes until `servers` is dropped.
async fn server(routes: Routes, servers: &mut JoinSet<()>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = Server::builder().add_routes(routes);
    let served = server.serve_with_incoming(TcpListenerStream::new(listener));
    servers.spawn(async { served.await.unwrap() });
    address
}

#[tokio::test]
async fn only_serving_is_up_and_every_other_response_has_a_hint() {
    let mut servers = JoinSet::new();
    let (reporter, health) = tonic_health::server::health_reporter();
    reporter
        .set_service_status("shop.v1.Cart", ServingStatus::Serving)
        .await;
    reporter
        .set_service_status("shop.v1.Stock", ServingStatus::NotServing)
        .await;
    let address = server(Routes::new(health), &mut servers).await;
    for service in ["", "shop.v1.Cart"] {
        let checked = run_check(address, service, TEST_TIMEOUT).await;
        assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
        let phases = checked.phases;
        assert!(phases.connect.is_some() && phases.first_byte.is_some());
        assert!(phases.transfer.is_some() && checked.duration.is_some());
    }
    let without = server(Routes::default(), &mut servers).await;
    for (address, service, expected, hint) in [
        (
            address,
            "shop.v1.Stock",
            "shop.v1.Stock is NOT_SERVING",
            "its log",
        ),
        (
            address,
            "shop.v1.Till",
            "does not recognize shop.v1.Till",
            "--service",
        ),
        (without, "", "no health service", "--tcp"),
    ] {
        let checked = run_check(address, service, TEST_TIMEOUT).await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::GrpcStatus, "{text}");
        assert!(text.contains(expected), "{text}");
        let seen = checked.observation.unwrap();
        assert!(seen.hint.contains(hint), "{}", seen.hint);
    }
}

/// Responds to every call with this body and these trailers.
async fn serve_fixed_reply(
    body: &'static [u8],
    trailers: &'static [(&'static str, &'static str)],
    servers: &mut JoinSet<()>,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    servers.spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mut connection = h2::server::handshake(stream).await.unwrap();
            while let Some(Ok((_, mut respond))) = connection.accept().await {
                let head = Response::builder().header("content-type", "application/grpc");
                let mut sent = respond
                    .send_response(head.body(()).unwrap(), false)
                    .unwrap();
                sent.send_data(Bytes::from_static(body), trailers.is_empty())
                    .unwrap();
                if !trailers.is_empty() {
                    let trailers = trailers
                        .iter()
                        .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
                    sent.send_trailers(trailers.collect::<HeaderMap>()).unwrap();
                }
            }
        }
    });
    address
}

#[tokio::test]
async fn an_inverted_check_is_up_by_the_status_and_not_by_the_message() {
    let mut servers = JoinSet::new();
    let not_serving: &[u8] = &[0, 0, 0, 0, 2, 8, 2];
    for (status, message, is_up) in [
        ("0", "", true),
        ("14", "", true),
        ("14", "lookup failed", true),
        ("13", "lookup failed", false),
        ("13", "backend returned Unavailable", false),
        ("13", "the health service returned Unavailable", false),
        ("13", "the backend is NOT_SERVING", false),
    ] {
        let trailers = vec![("grpc-status", status), ("grpc-message", message)];
        let address = serve_fixed_reply(not_serving, trailers.leak(), &mut servers).await;
        let spec = spec_of(GrpcDraft {
            address: Some(address.to_string()),
            ..GrpcDraft::default()
        });
        let checked = checker().check_once(&spec, TEST_TIMEOUT).await;
        let outcome = checked.inverted(&spec.kind).outcome;
        let verdict = (outcome == Outcome::Up, outcome.is_down());
        assert_eq!(verdict, (is_up, !is_up), "{status} {message}: {outcome:?}");
    }
}

#[tokio::test]
async fn malformed_responses_are_down_with_a_readable_reason() {
    let mut servers = JoinSet::new();
    let ok: &[(&str, &str)] = &[("grpc-status", "0")];
    let serving = [0, 0, 0, 0, 2, 8, 1];
    let serving: &'static [u8] = Box::leak(Box::new(serving));
    let address = serve_fixed_reply(serving, ok, &mut servers).await;
    assert_eq!(
        run_check(address, "", TEST_TIMEOUT).await.outcome,
        Outcome::Up
    );
    // The status details are not valid Base64.
    let invalid_details: &[(&str, &str)] = &[
        ("grpc-status", "14"),
        ("grpc-message", "not%20now"),
        ("grpc-status-details-bin", "***"),
    ];
    for (body, trailers, code, expected) in [
        (
            &[0, 255, 255, 255, 255, 8, 1][..],
            ok,
            ReasonCode::HttpProtocol,
            "declared message length",
        ),
        (
            &[0, 0, 0, 0, 9, 8, 1][..],
            ok,
            ReasonCode::HttpProtocol,
            "declared message length is 9, received 2",
        ),
        (
            &[1, 0, 0, 0, 2, 8, 1][..],
            ok,
            ReasonCode::HttpProtocol,
            "the message is compressed",
        ),
        (&[0, 0][..], ok, ReasonCode::HttpProtocol, "no message"),
        (
            &[0, 0, 0, 0, 2, 255, 255][..],
            ok,
            ReasonCode::HttpProtocol,
            "invalid gRPC response: the message is not a HealthCheckResponse",
        ),
        (
            serving,
            &[][..],
            ReasonCode::HttpProtocol,
            "without a status",
        ),
        (
            &[0; 2 * 1024 * 1024][..],
            ok,
            ReasonCode::HttpProtocol,
            "larger than 1024 KiB",
        ),
        (
            &[][..],
            invalid_details,
            ReasonCode::GrpcStatus,
            "Unavailable: not now",
        ),
        (
            &[][..],
            &[("grpc-status", "16"), ("grpc-message", "a+b&c=%FF")][..],
            ReasonCode::GrpcStatus,
            "Unauthenticated: a+b&c=\u{fffd}",
        ),
    ] {
        let body: &'static [u8] = Box::leak(body.to_vec().into_boxed_slice());
        let address = serve_fixed_reply(body, trailers, &mut servers).await;
        let checked = run_check(address, "", TEST_TIMEOUT).await;
        let (seen, text) = down(&checked);
        assert_eq!(seen, code, "{text}");
        assert!(text.contains(expected), "{text}");
    }
}

#[tokio::test]
async fn non_grpc_servers_are_recognized() {
    let web = serve(|mut stream| {
        let mut preface = [0; 24];
        let _ = stream.read(&mut preface);
        let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n");
        let _ = stream.read_to_end(&mut Vec::new());
    });
    // A SETTINGS frame, then a frame with a declared length of 16 MiB.
    let false_length = serve(|mut stream| {
        let _ = stream.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]);
        let _ = stream.write_all(&[255, 255, 255, 0, 0, 0, 0, 0, 1]);
        let _ = stream.read_to_end(&mut Vec::new());
    });
    for address in [web, false_length] {
        let checked = run_check(address, "", TEST_TIMEOUT).await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::HttpProtocol, "{text}");
        let hint = checked.observation.as_ref().unwrap().hint.as_str();
        assert!(hint.contains("--over-tls"), "{hint}");
    }
    let silent = serve(|mut stream| {
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let checked = run_check(silent, "", Duration::from_millis(500)).await;
    assert_eq!(down(&checked).0, ReasonCode::Timeout);
}

#[tokio::test]
async fn tls_to_a_plain_server_hints_at_the_flag() {
    let plain = serve(|mut stream| {
        let _ = stream.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]);
        let _ = stream.read_to_end(&mut Vec::new());
    });
    let draft = GrpcDraft {
        address: Some(plain.to_string()),
        over_tls: Some(true),
        ..GrpcDraft::default()
    };
    let checked = checker().check_once(&spec_of(draft), TEST_TIMEOUT).await;
    assert_eq!(down(&checked).0, ReasonCode::TlsHandshake);
    let hint = checked.observation.unwrap().hint;
    assert_eq!(hint, "if the server does not use TLS, set --over-tls=false");
}

#[tokio::test]
async fn another_protocol_on_the_port_is_named() {
    for (greeting, reason) in [
        (
            &b"HTTP/1.1 505 No\r\n\r\n"[..],
            "but gRPC requires HTTP/2; received `HTTP/1.1 505 No`",
        ),
        (
            b"SSH-2.0-test\r\n",
            "the response is not HTTP/2; received `SSH-2.0-test`",
        ),
        (
            &[0x15, 3, 3, 0, 2, 2, 70],
            "the server expects TLS on this port",
        ),
    ] {
        let address = serve(move |mut stream| {
            let _ = stream.write_all(greeting);
            let _ = stream.shutdown(std::net::Shutdown::Write);
            let _ = stream.read_to_end(&mut Vec::new());
        });
        let checked = run_check(address, "", TEST_TIMEOUT).await;
        assert!(down(&checked).1.ends_with(reason), "{checked:?}");
    }
}

#[tokio::test]
async fn an_http2_reset_is_reported_with_its_error_code() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let mut servers = JoinSet::new();
    servers.spawn(async move {
        let (stream, _) = listener.accept().await.unwrap();
        let mut connection = h2::server::handshake(stream).await.unwrap();
        while let Some(Ok((_, mut respond))) = connection.accept().await {
            respond.send_reset(h2::Reason::INTERNAL_ERROR);
        }
    });
    let checked = run_check(address, "", TEST_TIMEOUT).await;
    let reason =
        "the server aborted the HTTP/2 request before a response was received (INTERNAL_ERROR)";
    assert_eq!(down(&checked).1, reason);
    assert!(checked.observation.unwrap().hint.contains("logs"));
}

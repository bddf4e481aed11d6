use super::*;
use crate::notify::testkit::{Planned, Receiver, now};

mod certificates;
mod services;

fn client(policy: AddressPolicy) -> NotificationClient {
    vigilmon_runtime::tls::install_provider();
    NotificationClient::new(Arc::new(policy)).unwrap()
}

async fn send_by(client: &NotificationClient, url: &str) -> Attempted {
    let outcome = |reply: &Reply| reply.outcome("");
    client
        .post(url, HeaderMap::new(), "{}".to_owned(), now(), outcome)
        .await
}

async fn send(url: &str) -> Attempted {
    send_by(&client(AddressPolicy::local()), url).await
}

fn failure(attempted: Attempted) -> Failure {
    match attempted.outcome {
        DeliveryOutcome::Failed(failure) => failure,
        DeliveryOutcome::Delivered
        | DeliveryOutcome::ByReceiver { .. }
        | DeliveryOutcome::Withheld(_)
        | DeliveryOutcome::Skipped(_) => {
            panic!("{attempted:?}")
        }
    }
}

#[tokio::test]
async fn an_error_response_determines_whether_and_when_to_retry() {
    let receiver = Receiver::start().await;
    let busy = Planned {
        headers: vec![("retry-after", "17".to_owned())],
        ..Planned::status(503)
    };
    receiver.plan([busy, Planned::status(410)]);
    let error = failure(send(&receiver.url()).await);
    assert_eq!(error.kind, FailureKind::ServerError);
    assert_eq!(error.retry_after, Some(Duration::from_secs(17)));
    let gone = failure(send(&receiver.url()).await);
    assert_eq!(gone.kind, FailureKind::Gone);
}

#[tokio::test]
async fn a_redirect_is_not_followed() {
    let (receiver, other) = (Receiver::start().await, Receiver::start().await);
    receiver.plan([Planned {
        headers: vec![("location", other.url())],
        ..Planned::status(307)
    }]);
    let error = failure(send(&receiver.url()).await);
    assert!(
        error.text.contains("redirects are not followed"),
        "{}",
        error.text
    );
    assert!(other.received().is_empty());
}

#[tokio::test]
async fn an_endless_response_is_truncated() {
    let receiver = Receiver::start().await;
    receiver.plan([Planned {
        body: vec![b'x'; 64 * 1024 * 1024],
        ..Planned::status(200)
    }]);
    let attempted = send(&receiver.url()).await;
    assert_eq!(attempted, Attempted::delivered("200 OK"));
}

#[tokio::test]
async fn denied_addresses_are_blocked_by_ip_and_by_hostname() {
    let receiver = Receiver::start().await;
    let port = receiver.address.port();
    let strict = client(AddressPolicy::new(Vec::new()));
    for host in ["127.0.0.1", "localhost", "[::ffff:127.0.0.1]", "2130706433"] {
        let url = format!("http://{host}:{port}/");
        let error = failure(send_by(&strict, &url).await);
        assert!(
            error.text.starts_with("address not allowed: "),
            "{host}: {}",
            error.text
        );
        assert_eq!(error.kind, FailureKind::ConfigError);
    }
    assert!(receiver.received().is_empty());
}

#[tokio::test]
async fn a_server_that_refuses_connections_is_unreachable() {
    // Bind without listening, so that no other process gets the port.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = socket.local_addr().unwrap();
    let error = failure(send(&format!("http://{address}/secret-path")).await);
    assert_eq!(error.kind, FailureKind::Unreachable);
    assert!(
        error
            .text
            .starts_with("cannot connect: connection refused; "),
        "{}",
        error.text
    );
    assert!(!error.text.contains("secret-path"), "{}", error.text);
}

#[tokio::test]
async fn a_timeout_means_unreachable_only_before_the_request_is_sent() {
    use tokio::io::AsyncReadExt;
    for (scheme, kind) in [
        ("https", FailureKind::Unreachable),
        ("http", FailureKind::Transient),
    ] {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("{scheme}://{}/", listener.local_addr().unwrap());
        let silent_server = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_u8().await.unwrap();
            tokio::time::pause();
            stream
        };
        let (attempted, _stream) = tokio::join!(send(&url), silent_server);
        tokio::time::resume();
        let error = failure(attempted);
        assert_eq!(error.kind, kind, "{}", error.text);
    }
}

/// Posts to a server that reads the request, responds with these bytes and disconnects.
async fn send_with_response(response: &[u8]) -> Attempted {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let receiver = async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        while !request.ends_with(b"{}") {
            assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0);
        }
        stream.write_all(response).await.unwrap();
    };
    tokio::join!(send(&url), receiver).0
}

#[tokio::test]
async fn a_truncated_response_is_classified_by_its_status() {
    let cut_off = send_with_response(b"HTTP/1.1 200 OK\r\ncontent-length: 99\r\n\r\nhalf an").await;
    assert_eq!(cut_off, Attempted::delivered("200 OK"));
    for response in [&b""[..], b"HTTP/1.1 20"] {
        let error = failure(send_with_response(response).await);
        assert_eq!(error.kind, FailureKind::Transient);
        assert!(
            error.text.starts_with("request failed: the server closed "),
            "{}",
            error.text
        );
    }
}

use std::assert_matches;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::name::{Name, Region};
use vigilmon_model::redact::Secret;
use vigilmon_model::schedule::Limits;
use vigilmon_runtime::supervisor::Supervisor;

use super::*;
use crate::options::{Coordinators, Options};
use crate::tests::fake::{Fake, TOKEN, WAIT_TIMEOUT};

/// A loopback connection that takes longer than this will never be established.
const LOOPBACK_TIMEOUT: Duration = Duration::from_millis(300);

fn options(urls: &[String], ca: &[u8], token: &str) -> Options {
    Options {
        coordinators: Coordinators::parse(urls).unwrap(),
        region: Region::parse("eu-west").unwrap(),
        name: Name::parse("eu-west-1").unwrap(),
        token: Secret::new(token),
        ca: Some(ca.to_vec()),
        addresses: AddressPolicy::new(Vec::new()),
        references: Vec::new(),
        limits: Limits::default(),
    }
}

#[tokio::test]
async fn coordinators_are_tried_in_turn_and_the_root_cause_is_reported() {
    let fake = Fake::start().await;
    // Bound to reserve the port, but not listening.
    let reserved = TcpSocket::new_v4().unwrap();
    reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let port = reserved.local_addr().unwrap().port();
    let urls = [format!("https://localhost:{port}"), fake.url()];
    let mut dialer = Dialer::new(&options(&urls, &fake.ca, TOKEN)).unwrap();
    let error = dialer.next().open().await.unwrap_err();
    assert!(error.contains("refused"), "{error}");
    assert!(dialer.next().open().await.is_ok());
    assert!(
        dialer.next().open().await.is_err(),
        "the dialer wraps around to the first address"
    );
}

/// Opens a port that neither accepts nor refuses connections, like an unreachable host.
async fn unresponsive_port() -> (TcpListener, Vec<TcpStream>, u16) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = socket.listen(1).unwrap();
    let address = listener.local_addr().unwrap();
    let mut waiting = Vec::new();
    while let Ok(stream) = tokio::time::timeout(LOOPBACK_TIMEOUT, TcpStream::connect(address)).await
    {
        waiting.push(stream.unwrap());
    }
    (listener, waiting, address.port())
}

#[tokio::test]
async fn connecting_to_an_unresponsive_coordinator_times_out_quickly() {
    vigilmon_runtime::tls::install_provider();
    let self_signed = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    let (_listener, _waiting, port) = unresponsive_port().await;
    let urls = [format!("https://127.0.0.1:{port}")];
    let mut dialer =
        Dialer::new(&options(&urls, self_signed.cert.pem().as_bytes(), TOKEN)).unwrap();
    let open = dialer.next().open().await;
    assert_eq!(open.unwrap_err(), "connection timed out after 2s");
}

#[tokio::test]
async fn a_coordinator_with_an_untrusted_ca_is_rejected() {
    let fake = Fake::start().await;
    let other = Fake::start().await;
    let mut dialer = Dialer::new(&options(&[fake.url()], &other.ca, TOKEN)).unwrap();
    let error = dialer.next().open().await.unwrap_err();
    assert!(error.contains("certificate"), "{error}");
    assert!(error.contains("--ca-file to `ca.pem`"), "{error}");
}

#[tokio::test]
async fn a_plaintext_port_is_reported_with_the_correct_port() {
    let fake = Fake::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let page = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let response = b"HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n";
        stream.write_all(response).await.unwrap();
        // Kept open until the agent has read it.
        let _ = stream.read_to_end(&mut Vec::new()).await;
    };
    let urls = [format!("https://localhost:{port}")];
    let mut dialer = Dialer::new(&options(&urls, &fake.ca, TOKEN)).unwrap();
    let attempt = dialer.next();
    let (error, ()) = tokio::join!(attempt.open(), page);
    let error = error.unwrap_err();
    assert!(
        error.contains("the server does not use TLS on this port") && error.contains("8441"),
        "{error}"
    );
}

#[tokio::test]
async fn a_hostname_mismatch_is_reported_with_the_fix() {
    let fake = Fake::start_named(&["localhost"]).await;
    let by_address = fake.url().replace("localhost", "127.0.0.1");
    let mut dialer = Dialer::new(&options(&[by_address], &fake.ca, TOKEN)).unwrap();
    let error = dialer.next().open().await.unwrap_err();
    assert!(error.contains("is not valid for 127.0.0.1"), "{error}");
    assert!(error.contains("VIGILMON_GRPC_NAMES"), "{error}");
}

#[tokio::test]
async fn an_unknown_token_is_reported_as_a_rejection() {
    let fake = Fake::start().await;
    let mut dialer = Dialer::new(&options(&[fake.url()], &fake.ca, "vta_unknown")).unwrap();
    let (report, mut events) = mpsc::channel(8);
    let supervisor = Supervisor::new(Default::default());
    let mut connection = Connection::open(1, dialer.next(), report, &supervisor);
    connection.finish();
    let ended = async {
        loop {
            if let StreamEventKind::Ended { cause, error } = events.recv().await.unwrap().kind {
                return (cause, error);
            }
        }
    };
    let ended = tokio::time::timeout(WAIT_TIMEOUT, ended).await.unwrap();
    assert_eq!(
        ended,
        (super::Cause::Token, "unknown agent token".to_owned())
    );
    drop(connection);
    assert!(supervisor.shut_down(Duration::from_secs(5)).await);
}

#[test]
fn a_token_with_invalid_characters_is_rejected_at_startup() {
    let urls = ["https://localhost:8441".to_owned()];
    let error = Dialer::new(&options(&urls, b"", "vta_\n")).unwrap_err();
    assert_matches!(error, InvalidLink::Token);
}

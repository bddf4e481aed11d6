//! Tests of HTTPS exchanges that end without `close_notify`, or with `HTTP_1_1_REQUIRED`.

use std::io::{Read, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use rcgen::CertifiedKey;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::support::*;
use crate::probe::CheckOutput;

fn config(alpn: &[&[u8]]) -> Arc<ServerConfig> {
    let CertifiedKey { cert, signing_key } =
        rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
    let key = rustls_pki_types::PrivateKeyDer::Pkcs8(signing_key.serialize_der().into());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![cert.der().clone()], key)
        .unwrap();
    config.alpn_protocols = alpn.iter().map(|protocol| protocol.to_vec()).collect();
    Arc::new(config)
}

async fn check_tls(address: SocketAddr, http: HttpDraft) -> CheckOutput {
    let http = HttpDraft {
        insecure: Some(true),
        ..http
    };
    check(&format!("https://{address}/"), http).await
}

#[tokio::test]
async fn a_missing_close_notify_is_accepted_unless_the_body_is_incomplete() {
    for (rest, is_complete) in [
        ("\r\nhello", true),
        ("content-length: 5\r\n\r\nhello", true),
        ("content-length: 6\r\n\r\nhello", false),
        (
            "transfer-encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
            true,
        ),
        ("transfer-encoding: chunked\r\n\r\n5\r\nhello\r\n", false),
    ] {
        let config = config(&[]);
        let address = serve(move |stream| {
            let tls = ServerConnection::new(Arc::clone(&config)).unwrap();
            let mut stream = StreamOwned::new(tls, stream);
            read_request(&mut stream);
            let _ = write!(stream, "HTTP/1.1 200 OK\r\n{rest}");
        });
        for http in [HttpDraft::default(), contains("hello"), contains("bye")] {
            let keywords = http.contains.clone().unwrap_or_default();
            let checked = check_tls(address, http).await;
            if !is_complete {
                assert_eq!(
                    down(&checked),
                    (
                        ReasonCode::HttpProtocol,
                        "connection closed before the body was complete"
                    ),
                    "{rest} {keywords:?}"
                );
            } else if keywords == ["bye"] {
                assert_eq!(down(&checked).0, ReasonCode::HttpBody);
            } else {
                assert_eq!(checked.outcome, Outcome::Up, "{rest} {keywords:?}");
            }
        }
    }
}

/// How a server signals `HTTP_1_1_REQUIRED`.
#[derive(Clone, Copy, Debug)]
enum Downgrade {
    /// Resets the request's stream.
    Reset,
    /// Sends GOAWAY, before or after the request.
    GoAway { at_once: bool },
}

/// Starts a server that rejects HTTP/2 with `HTTP_1_1_REQUIRED`, and responds over HTTP/1.1 if
/// `serves_http1` is set. The receiver yields the protocol of each connection.
fn serve_downgrade(
    downgrade: Downgrade,
    serves_http1: bool,
) -> (SocketAddr, Receiver<&'static str>) {
    let required = h2::Reason::HTTP_1_1_REQUIRED;
    let (sender, protocols) = channel();
    let config = config(&[b"h2", b"http/1.1"]);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let address = serve(move |stream| {
        let acceptor = tokio_rustls::TlsAcceptor::from(Arc::clone(&config));
        // Keeps the connection open to drain it: closing with unread bytes would reset it.
        let mut rest = stream.try_clone().unwrap();
        runtime.block_on(async {
            stream.set_nonblocking(true).unwrap();
            let stream = tokio::net::TcpStream::from_std(stream).unwrap();
            let mut stream = acceptor.accept(stream).await.unwrap();
            if stream.get_ref().1.alpn_protocol() != Some(b"h2") {
                sender.send("http/1.1").unwrap();
                let _ = stream.read(&mut [0; 4096]).await;
                if serves_http1 {
                    let _ = stream.write_all(&ok("at last")).await;
                }
                let _ = stream.shutdown().await;
                return;
            }
            sender.send("h2").unwrap();
            let mut connection = h2::server::handshake(stream).await.unwrap();
            if let Downgrade::GoAway { at_once: true } = downgrade {
                connection.abrupt_shutdown(required);
            }
            while let Some(Ok((_, mut respond))) = connection.accept().await {
                match downgrade {
                    Downgrade::Reset => respond.send_reset(required),
                    Downgrade::GoAway { .. } => connection.abrupt_shutdown(required),
                }
            }
        });
        rest.set_nonblocking(false).unwrap();
        let _ = rest.read_to_end(&mut Vec::new());
    });
    (address, protocols)
}

#[tokio::test]
async fn a_request_is_retried_once_if_the_server_requires_http_1_1() {
    for downgrade in [
        Downgrade::Reset,
        Downgrade::GoAway { at_once: false },
        Downgrade::GoAway { at_once: true },
    ] {
        let (address, protocols) = serve_downgrade(downgrade, true);
        let checked = check_tls(address, contains("at last")).await;
        assert_eq!(checked.outcome, Outcome::Up, "{downgrade:?}: {checked:?}");
        let negotiated: Vec<_> = protocols.try_iter().collect();
        assert_eq!(negotiated, ["h2", "http/1.1"], "{downgrade:?}");

        let (address, protocols) = serve_downgrade(downgrade, false);
        let checked = check_tls(address, HttpDraft::default()).await;
        assert_eq!(down(&checked).0, ReasonCode::HttpProtocol, "{downgrade:?}");
        assert_eq!(protocols.try_iter().count(), 2, "{downgrade:?}");
    }
}

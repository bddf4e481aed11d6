use reqwest::header::HeaderMap;
use rustls_pki_types::PrivateKeyDer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::notify::delivery::Attempted;
use vigilmon_common::notify::service::Reply;
use vigilmon_common::proxy::ProxySettings;

use super::*;
use crate::notify::testkit::now;

/// A poster and the listener of its proxy. The tests play the proxy and the destination.
async fn client(policy: AddressPolicy, remote_dns: bool) -> (NotificationClient, TcpListener) {
    vigilmon_runtime::tls::install_provider();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://ann:hunter2@{}", listener.local_addr().unwrap());
    let settings = ProxySettings {
        proxy: Some(Proxy::parse(&url).unwrap()),
        no_proxy: Vec::new(),
        remote_dns,
    };
    (
        NotificationClient::new(Arc::new(policy))
            .unwrap()
            .with_proxy(settings),
        listener,
    )
}

async fn post(client: &NotificationClient, url: &str) -> Attempted {
    let outcome = |reply: &Reply| reply.outcome(&String::from_utf8_lossy(&reply.body));
    client
        .post(url, HeaderMap::new(), "{}".to_owned(), now(), outcome)
        .await
}

async fn respond(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    request_end: &str,
    response: &str,
) -> String {
    let mut request = Vec::new();
    while !request.ends_with(request_end.as_bytes()) {
        request.push(stream.read_u8().await.unwrap());
    }
    stream.write_all(response.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    String::from_utf8(request).unwrap()
}

async fn accept_connect(listener: &TcpListener, status: u16) -> (TcpStream, String) {
    let (mut stream, _) = listener.accept().await.unwrap();
    let request = respond(
        &mut stream,
        "\r\n\r\n",
        &format!("HTTP/1.1 {status} x\r\n\r\n"),
    )
    .await;
    (stream, request)
}

#[tokio::test]
async fn the_tunnel_leads_to_the_checked_address_and_tls_verifies_the_hostname() {
    let (mut client, listener) = client(AddressPolicy::local(), false).await;
    let self_signed = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(self_signed.signing_key.serialize_der().into());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let server = rustls::ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let acceptor = TlsAcceptor::from(Arc::new(
        server
            .with_single_cert(vec![self_signed.cert.der().clone()], key)
            .unwrap(),
    ));
    let mut roots = rustls::RootCertStore::empty();
    roots.add(self_signed.cert.der().clone()).unwrap();
    client.tls = Arc::new(
        rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth(),
    );

    let serve = async {
        let (stream, connect) = accept_connect(&listener, 200).await;
        let mut stream = acceptor.accept(stream).await.unwrap();
        let response = "HTTP/1.1 400 Bad Request\r\ncontent-length: 7\r\n\r\nno text";
        (connect, respond(&mut stream, "{}", response).await, stream)
    };
    let (attempted, (connect, request, _stream)) = tokio::join!(
        Box::pin(post(&client, "https://u:p@localhost/hook?a=b#c")),
        Box::pin(serve)
    );
    assert_eq!(attempted.detail, "HTTP 400: no text");
    assert!(connect.starts_with("CONNECT 127.0.0.1:443 "), "{connect}");
    assert!(connect.contains("Proxy-Authorization: Basic YW5uOmh1bnRlcjI=\r\n"));
    assert!(
        request.starts_with("POST /hook?a=b HTTP/1.1\r\n"),
        "{request}"
    );
    for header in [
        "host: localhost",
        "authorization: Basic dTpw",
        "content-type: application/json",
        "content-length: 2",
    ] {
        assert!(request.contains(&format!("\r\n{header}\r\n")), "{request}");
    }
    assert!(!request.contains("YW5u"), "{request}");

    let serve = async {
        acceptor
            .accept(accept_connect(&listener, 200).await.0)
            .await
            .is_err()
    };
    let (attempted, is_aborted) = tokio::join!(
        Box::pin(post(&client, "https://127.0.0.1/")),
        Box::pin(serve)
    );
    assert!(
        is_aborted && attempted.detail.contains("certificate"),
        "{attempted:?}"
    );
    assert!(
        attempted.detail.contains("through proxy 127.0.0.1:"),
        "{attempted:?}"
    );
}

#[tokio::test]
async fn the_address_policy_applies_before_the_proxy_is_contacted() {
    for remote_dns in [false, true] {
        let (client, listener) = client(AddressPolicy::new(Vec::new()), remote_dns).await;
        for host in ["127.0.0.1", "localhost", "[::1]", "2130706433"] {
            let detail = post(&client, &format!("https://{host}/")).await.detail;
            assert!(
                detail.starts_with("address not allowed: "),
                "{host}: {detail}"
            );
        }
        assert!(listener.into_std().unwrap().accept().is_err());
    }
}

#[tokio::test]
async fn remote_dns_sends_the_hostname_and_is_suggested_after_a_403() {
    for (remote_dns, target) in [(false, "127.0.0.1:443"), (true, "localhost:443")] {
        let (client, listener) = client(AddressPolicy::local(), remote_dns).await;
        let (Attempted { detail, .. }, (_stream, connect)) = tokio::join!(
            post(&client, "https://localhost/secret"),
            accept_connect(&listener, 403)
        );
        assert!(
            connect.starts_with(&format!("CONNECT {target} ")),
            "{connect}"
        );
        assert!(
            detail.contains("HTTP 403") && !detail.contains("secret"),
            "{detail}"
        );
        assert_eq!(detail.contains("--proxy-remote-dns"), !remote_dns);
    }
}

#[tokio::test]
async fn an_untrusted_project_gets_no_tunnel_to_a_local_host_even_with_remote_dns() {
    let (client, listener) = client(AddressPolicy::public_only(), true).await;
    for host in ["localhost", "hooks.localhost"] {
        let detail = post(&client, &format!("http://{host}/")).await.detail;
        let expected = format!("address not allowed: {host} does not resolve to a public address");
        assert!(detail.starts_with(&expected), "{detail}");
    }
    assert!(listener.into_std().unwrap().accept().is_err());
}

#[tokio::test]
async fn an_untrusted_project_does_not_learn_the_address_of_the_proxy() {
    let (client, listener) = client(AddressPolicy::public_only(), true).await;
    // Only the test's proxy is contacted, and it opens no tunnel.
    let url = Url::parse("http://93.184.215.14/").unwrap();
    let opening = client.open_tunnel(client.proxy.proxy.as_ref().unwrap(), &url);
    let (opened, _) = tokio::join!(opening, accept_connect(&listener, 403));
    let detail = opened.unwrap_err().text;
    assert!(detail.contains("through the outbound proxy"), "{detail}");
    assert!(!detail.contains("127.0.0.1"), "{detail}");
}

#[tokio::test]
async fn a_failed_tunnel_means_unreachable_unless_the_credentials_are_wrong() {
    for (status, kind) in [
        (503, FailureKind::Unreachable),
        (407, FailureKind::Transient),
    ] {
        let (client, listener) = client(AddressPolicy::local(), false).await;
        let url = Url::parse("http://127.0.0.1/").unwrap();
        let opening = client.open_tunnel(client.proxy.proxy.as_ref().unwrap(), &url);
        let (opened, _) = tokio::join!(opening, accept_connect(&listener, status));
        assert_eq!(opened.unwrap_err().kind, kind);
    }
}

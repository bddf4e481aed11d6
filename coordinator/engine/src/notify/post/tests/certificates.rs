//! Certificate verification against real TLS servers, directly and through a proxy.

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls_pki_types::PrivateKeyDer;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use vigilmon_common::proxy::Proxy;

use super::*;

struct Identity {
    certificate: CertificateDer<'static>,
    key: KeyPair,
}

fn params(name: &str, is_ca: bool) -> CertificateParams {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    if is_ca {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }
    params
}

fn self_signed(params: &CertificateParams) -> Identity {
    let key = KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap().der().clone();
    Identity { certificate, key }
}

async fn respond(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), request_end: &[u8]) {
    let mut request = Vec::new();
    while !request.ends_with(request_end) {
        request.push(stream.read_u8().await.unwrap());
    }
    stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
    stream.flush().await.unwrap();
}

/// Posts to a server with this identity, directly and through a proxy, and expects each of `parts`
/// in both results.
async fn expect(server: &Identity, trusted: &[CertificateDer<'static>], parts: &[&str]) {
    vigilmon_runtime::tls::install_provider();
    let key = PrivateKeyDer::Pkcs8(server.key.serialize_der().into());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let config = config.with_single_cert(vec![server.certificate.clone()], key);
    let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
    for is_proxied in [false, true] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let proxy = ProxySettings {
            proxy: is_proxied.then(|| Proxy::parse(&format!("http://{address}")).unwrap()),
            ..ProxySettings::default()
        };
        let client = client(AddressPolicy::local()).with_proxy(proxy);
        let client = client.with_certificates(trusted).unwrap();
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            if is_proxied {
                respond(&mut stream, b"\r\n\r\n").await;
            }
            if let Ok(mut stream) = acceptor.accept(stream).await {
                respond(&mut stream, b"{}").await;
            }
        };
        let url = format!("https://{address}/secret-path");
        let (Attempted { detail, .. }, ()) =
            tokio::join!(Box::pin(send_by(&client, &url)), Box::pin(serve));
        assert!(parts.iter().all(|part| detail.contains(part)), "{detail}");
        assert!(
            !detail.contains("peer") && !detail.contains("secret"),
            "{detail}"
        );
    }
}

const UNTRUSTED: [&str; 2] = [
    "certificate is not trusted",
    "to the file in --channel-ca-file",
];

#[tokio::test]
async fn a_private_ca_is_trusted_only_if_it_is_configured() {
    let ca_params = params("ca.test", true);
    let (ca, key) = (self_signed(&ca_params), KeyPair::generate().unwrap());
    let issuer = Issuer::from_params(&ca_params, &ca.key);
    let signed = params("127.0.0.1", false).signed_by(&key, &issuer).unwrap();
    let certificate = signed.der().clone();
    let server = Identity { certificate, key };
    expect(&server, &[], &UNTRUSTED).await;
    expect(&server, &[ca.certificate], &["200 OK"]).await;
}

#[tokio::test]
async fn a_self_signed_certificate_is_trusted_only_if_it_is_configured() {
    for is_ca in [false, true] {
        let [server, other] = [(); 2].map(|()| self_signed(&params("127.0.0.1", is_ca)));
        expect(&server, &[other.certificate], &UNTRUSTED).await;
        expect(
            &server,
            std::slice::from_ref(&server.certificate),
            &["200 OK"],
        )
        .await;
    }
}

#[tokio::test]
async fn a_configured_certificate_must_still_be_current_and_match_the_host() {
    for is_ca in [false, true] {
        let mut expired = params("127.0.0.1", is_ca);
        expired.not_after = date_time_ymd(2020, 2, 3);
        let mut early = params("127.0.0.1", is_ca);
        early.not_before = date_time_ymd(3000, 1, 1);
        for (params, cause) in [
            (expired, "expired at 2020-02-03T00:00:00Z"),
            (early, "is not valid until 3000-01-01"),
            (
                params("other.test", is_ca),
                "is not valid for the name 127.0.0.1",
            ),
        ] {
            let server = self_signed(&params);
            expect(&server, std::slice::from_ref(&server.certificate), &[cause]).await;
        }
    }
}

#[tokio::test]
async fn a_protocol_mismatch_is_reported_with_a_hint() {
    let receiver = Receiver::start().await;
    let detail = send(&format!("https://{}/", receiver.address)).await.detail;
    assert!(
        detail.contains("did not respond with TLS; check the scheme"),
        "{detail}"
    );
    let detail = send_with_response(b"220 mail.test ready\r\n").await.detail;
    assert!(
        detail.contains("not valid HTTP; check the scheme"),
        "{detail}"
    );
}

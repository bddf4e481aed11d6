//! Tests with legacy certificates, directly trusted certificates and incomplete chains.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd,
};
use rustls::server::{ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, Signer, SigningKey, SingleCertAndKey};
use rustls::{RootCertStore, ServerConfig, ServerConnection, SignatureAlgorithm, SignatureScheme};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use vigilmon_model::monitor::HttpDraft;
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::secure::{Issuer, authority, check_tls, config, identity, insecure, serve_tls};
use super::support::*;

/// A self-signed server certificate with the CA flag set, as `openssl req -x509` creates.
fn self_signed(name: &str, change: impl FnOnce(&mut CertificateParams)) -> Issuer {
    let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    change(&mut params);
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

fn served(own: &Issuer) -> ServerConfig {
    let key = PrivateKeyDer::Pkcs8(own.key().serialize_der().into());
    config((own.der().clone(), key), &[])
}

#[tokio::test]
async fn a_self_signed_certificate_is_untrusted_unless_it_is_in_the_trust_store() {
    let own = self_signed("localhost", |_| {});
    let (address, _) = serve_tls(served(&own));
    let checked = check_tls(address, &authority(), HttpDraft::default()).await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::TlsUntrusted,
            "certificate is self-signed and not trusted"
        )
    );
    let hint = checked.observation.unwrap().hint;
    assert!(
        hint.contains("--insecure") && hint.contains("--tls-ca"),
        "{hint}"
    );
    let checked = check_tls(address, &own, HttpDraft::default()).await;
    assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
}

#[tokio::test]
async fn a_directly_trusted_certificate_must_be_current_and_match_the_host() {
    let other = self_signed("other.example", |_| {});
    let (address, _) = serve_tls(served(&other));
    let checked = check_tls(address, &other, HttpDraft::default()).await;
    assert_eq!(
        down(&checked),
        (
            ReasonCode::TlsWrongHost,
            "certificate is for other.example, not localhost"
        )
    );
    let expired = self_signed("localhost", |p| p.not_after = date_time_ymd(2020, 3, 1));
    let (address, _) = serve_tls(served(&expired));
    let checked = check_tls(address, &expired, HttpDraft::default()).await;
    assert_eq!(
        down(&checked),
        (ReasonCode::TlsExpired, "certificate expired on 2020-03-01")
    );
    // A different certificate with the same name is not trusted.
    let (address, _) = serve_tls(served(&self_signed("localhost", |_| {})));
    let trusted = self_signed("localhost", |_| {});
    let checked = check_tls(address, &trusted, HttpDraft::default()).await;
    assert_eq!(down(&checked).0, ReasonCode::TlsUntrusted);
}

#[tokio::test]
async fn the_minimum_validity_applies_to_the_final_response_even_without_verification() {
    let draft = HttpDraft {
        cert_min_validity: Some(Duration::from_hours(72)),
        ..insecure()
    };
    let (valid, _) = serve_tls(served(&self_signed("localhost", |_| {})));
    let expired = self_signed("localhost", |p| p.not_after = date_time_ymd(2020, 3, 1));
    let (expired, _) = serve_tls(served(&expired));
    let plain = |status: &str, headers: &[&str]| {
        format!(
            "http://{}/",
            serve_response(response(status, headers, b"")).0
        )
    };
    let redirect = |to: SocketAddr| {
        let location = format!("location: https://localhost:{}/", to.port());
        plain("302 Found", &[&location])
    };
    let checker = checker();
    let check = async |url: String| {
        checker
            .check_once(&spec(&url, draft.clone()), TEST_TIMEOUT)
            .await
    };

    assert_eq!(check(redirect(valid)).await.outcome, Outcome::Up);
    let text = "certificate has expired (2020-03-01), but must be valid for 3d";
    let checked = check(redirect(expired)).await;
    assert_eq!(down(&checked), (ReasonCode::TlsMinValidity, text));
    let checked = check(plain("200 OK", &[])).await;
    assert_eq!(down(&checked).0, ReasonCode::TlsMinValidity);
    assert!(down(&checked).1.starts_with("no readable certificate"));
    let checked = check(plain("202 Accepted", &["x-amzn-waf-action: challenge"])).await;
    assert_eq!(down(&checked).0, ReasonCode::TlsMinValidity);
    // Another failure takes precedence.
    let checked = check(plain("500 Error", &[])).await;
    assert_eq!(down(&checked).0, ReasonCode::HttpStatus);
}

#[tokio::test]
async fn a_missing_intermediate_is_named() {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
        .distinguished_name
        .push(DnType::CommonName, "Example Intermediate R3");
    let root = authority();
    let intermediate =
        CertifiedIssuer::signed_by(params, KeyPair::generate().unwrap(), &root).unwrap();
    let leaf = identity(&intermediate, "localhost", |_| {});
    let (address, _) = serve_tls(config(leaf, &[]));
    let checked = check_tls(address, &root, HttpDraft::default()).await;
    let (code, text) = down(&checked);
    assert_eq!(code, ReasonCode::TlsUntrusted);
    assert_eq!(
        text,
        "certificate is not trusted: Example Intermediate R3 is a private root CA or an \
         intermediate CA that the server does not send"
    );
    assert!(checked.observation.unwrap().hint.contains("fullchain.pem"));
}

/// The parts of a DER sequence, each with its header.
fn parts(sequence: &[u8]) -> Vec<&[u8]> {
    let header = |bytes: &[u8]| match usize::from(bytes[1]) {
        short @ 0..=0x7f => (2, short),
        long => {
            let count = long & 0x7f;
            let length = bytes[2..2 + count].iter();
            (
                2 + count,
                length.fold(0, |sum, byte| sum << 8 | usize::from(*byte)),
            )
        }
    };
    let (begin, length) = header(sequence);
    let mut rest = &sequence[begin..begin + length];
    let mut parts = Vec::new();
    while !rest.is_empty() {
        let (begin, length) = header(rest);
        let (part, others) = rest.split_at(begin + length);
        parts.push(part);
        rest = others;
    }
    parts
}

fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = u16::try_from(content.len()).unwrap().to_be_bytes();
    [&[tag, 0x82][..], &length, &content].concat()
}

/// Rewrites the fields of a certificate. This invalidates its signature, which an insecure check
/// ignores.
fn rebuilt(
    certificate: &CertificateDer<'_>,
    change: impl Fn(usize, &[u8]) -> Option<Vec<u8>>,
) -> CertificateDer<'static> {
    let outer = parts(certificate);
    let inner = parts(outer[0]).into_iter().enumerate();
    let inner: Vec<Vec<u8>> = inner.filter_map(|(at, part)| change(at, part)).collect();
    let inner: Vec<&[u8]> = inner.iter().map(Vec::as_slice).collect();
    der(0x30, &[&der(0x30, &inner), outer[1], outer[2]]).into()
}

/// Converts a certificate to X.509 version 1 by removing the version field and the extensions.
fn version_1(certificate: &CertificateDer<'_>) -> CertificateDer<'static> {
    let is_old = |part: &[u8]| !matches!(part[0], 0xa0 | 0xa3);
    rebuilt(certificate, |_, part| is_old(part).then(|| part.to_vec()))
}

/// Replaces the public key with a 1024-bit RSA key.
fn short_key(certificate: &CertificateDer<'_>) -> CertificateDer<'static> {
    const KEY_INDEX: usize = 6;
    const RSA: &[u8] = &[
        0x30, 13, 6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 13, 1, 1, 1, 5, 0,
    ];
    let modulus = der(0x02, &[&[0], &[0xc5; 128]]);
    let key = der(0x30, &[&modulus, &[2, 3, 1, 0, 1]]);
    let key = der(0x30, &[RSA, &der(0x03, &[&[0], &key])]);
    rebuilt(certificate, |at, part| {
        Some(if at == KEY_INDEX {
            key.clone()
        } else {
            part.to_vec()
        })
    })
}

/// Produces invalid signatures, because the crypto libraries do not sign with short keys.
#[derive(Debug)]
struct FakeSigner(SignatureScheme);

impl SigningKey for FakeSigner {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered
            .contains(&self.0)
            .then(|| Box::new(Self(self.0)) as _)
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        match self.0 {
            SignatureScheme::RSA_PSS_SHA256 => SignatureAlgorithm::RSA,
            _ => SignatureAlgorithm::ECDSA,
        }
    }
}

impl Signer for FakeSigner {
    fn sign(&self, _: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        Ok(vec![1; 128])
    }

    fn scheme(&self) -> SignatureScheme {
        self.0
    }
}

/// Serves a certificate that the library would not load.
fn serving(
    certificate: CertificateDer<'static>,
    key: Arc<dyn SigningKey>,
    version: &'static rustls::SupportedProtocolVersion,
) -> ServerConfig {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let own = SingleCertAndKey::from(CertifiedKey::new(vec![certificate], key));
    let resolver: Arc<dyn ResolvesServerCert> = Arc::new(own);
    ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[version])
        .unwrap()
        .with_no_client_auth()
        .with_cert_resolver(resolver)
}

#[tokio::test]
async fn an_insecure_check_accepts_version_1_certificates_and_short_keys() {
    let root = authority();
    let (certificate, key) = identity(&root, "localhost", |_| {});
    let key = rustls::crypto::aws_lc_rs::sign::any_supported_type(&key).unwrap();
    let signer = Arc::new(FakeSigner(SignatureScheme::RSA_PSS_SHA256));
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        let old = serving(version_1(&certificate), Arc::clone(&key), version);
        let short = serving(
            short_key(&certificate),
            Arc::<FakeSigner>::clone(&signer),
            version,
        );
        for (config, expected) in [(old, "outdated version"), (short, "1024 bits")] {
            let (address, _) = serve_tls(config);
            let checked = check_tls(address, &root, insecure()).await;
            assert_eq!(
                checked.outcome,
                Outcome::Up,
                "{expected} {version:?}: {checked:?}"
            );
            let checked = check_tls(address, &root, HttpDraft::default()).await;
            let (code, text) = down(&checked);
            assert_eq!(code, ReasonCode::TlsUntrusted);
            assert!(text.contains(expected), "{text}");
        }
    }
}

#[tokio::test]
async fn a_mismatched_server_key_fails_even_an_insecure_check() {
    let root = authority();
    let (certificate, _) = identity(&root, "localhost", |_| {});
    for (certificate, http) in [
        (version_1(&certificate), insecure()),
        (certificate.clone(), insecure()),
        (certificate, HttpDraft::default()),
    ] {
        let other = Arc::new(FakeSigner(SignatureScheme::ECDSA_NISTP256_SHA256));
        let (address, _) = serve_tls(serving(certificate, other, &rustls::version::TLS13));
        let checked = check_tls(address, &root, http).await;
        assert_eq!(
            down(&checked),
            (
                ReasonCode::TlsHandshake,
                "the server's private key does not match its certificate"
            )
        );
    }
}

#[tokio::test]
async fn a_required_client_certificate_is_reported() {
    let root = authority();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        let mut roots = RootCertStore::empty();
        roots.add(root.der().clone()).unwrap();
        let clients =
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
        let (certificate, key) = identity(&root, "localhost", |_| {});
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[version])
            .unwrap()
            .with_client_cert_verifier(clients.build().unwrap())
            .with_single_cert(vec![certificate], key)
            .unwrap();
        let config = Arc::new(config);
        let address = serve(move |mut stream| {
            let mut tls = ServerConnection::new(Arc::clone(&config)).unwrap();
            assert!(tls.complete_io(&mut stream).is_err());
            // Unread bytes would reset the connection, and the reason would be lost.
            let _ = stream.shutdown(Shutdown::Write);
            let _ = stream.read_to_end(&mut Vec::new());
        });
        let checked = check_tls(address, &root, HttpDraft::default()).await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::TlsHandshake, "{version:?}: {text}");
        assert!(
            text.contains("requires a trusted client certificate"),
            "{text}"
        );
    }
}

#[tokio::test]
async fn outdated_tls_support_is_reported() {
    /// A fatal TLS alert without its description byte, as sent when there is no common version or
    /// cipher.
    const ALERT: [u8; 6] = [21, 3, 1, 0, 2, 2];
    for (alert, expected) in [(70, "1.1 or older"), (40, "outdated ciphers")] {
        let address = serve(move |mut stream| {
            let _ = stream.read(&mut [0; 4096]);
            let _ = stream.write_all(&[&ALERT[..], &[alert]].concat());
            let _ = stream.read_to_end(&mut Vec::new());
        });
        let checked = check(&format!("https://{address}/"), HttpDraft::default()).await;
        let (code, text) = down(&checked);
        assert_eq!(code, ReasonCode::TlsHandshake);
        assert!(text.contains(expected), "{text}");
        assert!(checked.observation.unwrap().hint.contains("TLS 1.2 or 1.3"));
    }
}

#[tokio::test]
async fn other_handshake_failures_have_readable_reasons() {
    for (response, text, hint) in [
        (
            &[21, 3, 3, 0, 2, 2, 47][..],
            "the server aborted the TLS handshake with alert 47 (illegal parameter)",
            "logs",
        ),
        (
            &[21, 3, 3, 0, 2, 2, 120],
            "the server supports none of the offered application protocols (ALPN)",
            "protocol",
        ),
        (
            &[23, 3, 3, 0, 1, 0],
            "the server sent an unexpected or malformed TLS handshake message",
            "s_client",
        ),
        (
            b"HTTP/1.1 400 Bad Request\r\n\r\n",
            "the server did not respond with TLS",
            "use http://",
        ),
    ] {
        let address = serve(move |mut stream| {
            let _ = stream.read(&mut [0; 4096]);
            let _ = stream.write_all(response);
            let _ = stream.read_to_end(&mut Vec::new());
        });
        let checked = check(&format!("https://{address}/"), HttpDraft::default()).await;
        assert_eq!(down(&checked), (ReasonCode::TlsHandshake, text));
        assert!(checked.observation.unwrap().hint.contains(hint), "{text}");
    }
}

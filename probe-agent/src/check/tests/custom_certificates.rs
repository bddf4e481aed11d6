//! Tests of a monitor's custom CAs and client certificate.

use std::sync::Arc;

use rcgen::{CertificateParams, KeyPair};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::monitor::{CustomCertificatesDraft, HttpDraft};
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::secure::{Issuer, authority, config, identity, serve_tls};
use super::support::*;
use crate::probe::CheckOutput;

/// A server configuration that requires a client certificate issued by `clients`.
fn serving_clients_of(clients: &Issuer, root: &Issuer) -> ServerConfig {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let mut roots = RootCertStore::empty();
    roots.add(clients.der().clone()).unwrap();
    let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
    let (certificate, key) = identity(root, "localhost", |_| {});
    ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(verifier.build().unwrap())
        .with_single_cert(vec![certificate], key)
        .unwrap()
}

/// A client certificate and its key, in PEM format.
fn client_of(issuer: &Issuer) -> (String, String) {
    let key = KeyPair::generate().unwrap();
    let params = CertificateParams::new(vec!["check".to_owned()]).unwrap();
    let certificate = params.signed_by(&key, issuer).unwrap();
    (certificate.pem(), key.serialize_pem())
}

async fn check(port: u16, own: CustomCertificatesDraft) -> CheckOutput {
    let checker = checker_of(AddressPolicy::local(), Vec::new());
    let http = HttpDraft {
        certificates: own,
        ..HttpDraft::default()
    };
    let url = format!("https://localhost:{port}/");
    let spec = spec(&url, http);
    // The second check reuses the certificates that the first one parsed.
    let first = checker.check_once(&spec, TEST_TIMEOUT).await;
    let second = checker.check_once(&spec, TEST_TIMEOUT).await;
    assert_eq!(first.outcome, second.outcome);
    second
}

#[tokio::test]
async fn a_custom_ca_is_trusted_only_for_its_monitor() {
    let root = authority();
    let (address, _) = serve_tls(config(identity(&root, "localhost", |_| {}), &[b"http/1.1"]));
    let trusting = CustomCertificatesDraft {
        authorities: Some(root.pem()),
        ..CustomCertificatesDraft::default()
    };
    let up = check(address.port(), trusting).await;
    assert_eq!(up.outcome, Outcome::Up, "{up:?}");
    assert!(
        up.certificate.is_some(),
        "the result includes the certificate"
    );
    let down = check(address.port(), CustomCertificatesDraft::default()).await;
    let code = down.outcome.reason().map(|reason| reason.code);
    assert_eq!(code, Some(ReasonCode::TlsUntrusted), "{down:?}");
}

#[tokio::test]
async fn the_client_certificate_is_sent_on_request() {
    let (root, clients) = (authority(), authority());
    let (address, _) = serve_tls(serving_clients_of(&clients, &root));
    let showing = |(certificate, key): (String, String)| CustomCertificatesDraft {
        authorities: Some(root.pem()),
        certificate: Some(certificate),
        key: Some(key.into()),
    };
    let known = check(address.port(), showing(client_of(&clients))).await;
    assert_eq!(known.outcome, Outcome::Up, "{known:?}");
    let untrusted = check(address.port(), showing(client_of(&authority()))).await;
    assert!(untrusted.outcome.is_down(), "{untrusted:?}");
}

#[tokio::test]
async fn a_redirect_to_another_host_keeps_the_ca_and_drops_the_client_certificate() {
    let (root, clients) = (authority(), authority());
    let (strict, _) = serve_tls(serving_clients_of(&clients, &root));
    let (open, _) = serve_tls(config(identity(&root, "localhost", |_| {}), &[]));
    for (host, to, is_up) in [
        ("localhost", strict, true),
        ("127.0.0.1", strict, false),
        ("127.0.0.1", open, true),
    ] {
        let location = format!("location: https://localhost:{}/", to.port());
        let (from, _) = serve_response(response("302 Found", &[location.as_str()], b""));
        let (certificate, key) = client_of(&clients);
        let http = HttpDraft {
            certificates: CustomCertificatesDraft {
                authorities: Some(root.pem()),
                certificate: Some(certificate),
                key: Some(key.into()),
            },
            ..HttpDraft::default()
        };
        let url = format!("http://{host}:{}/", from.port());
        let checked = checker().check_once(&spec(&url, http), TEST_TIMEOUT).await;
        assert_eq!(checked.outcome == Outcome::Up, is_up, "{host}: {checked:?}");
    }
}

/// A server whose handshakes must fail.
fn serve_rejections(clients: &Issuer, root: &Issuer) -> std::net::SocketAddr {
    use std::io::Read;

    let config = Arc::new(serving_clients_of(clients, root));
    serve(move |mut stream| {
        let mut tls = rustls::ServerConnection::new(Arc::clone(&config)).unwrap();
        assert!(tls.complete_io(&mut stream).is_err());
        // Unread bytes would reset the connection before the client has read the alert.
        let _ = stream.shutdown(std::net::Shutdown::Write);
        let _ = stream.read_to_end(&mut Vec::new());
    })
}

#[tokio::test]
async fn a_rejected_client_certificate_is_explained() {
    let (root, clients) = (authority(), authority());
    let address = serve_rejections(&clients, &root);
    for (from, until, expected) in [
        (
            2019,
            2020,
            "the monitor's client certificate has expired (valid until 2020-01-01): ",
        ),
        (
            2190,
            2191,
            "the monitor's client certificate is not valid before 2190-01-01: ",
        ),
    ] {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec!["check".to_owned()]).unwrap();
        params.not_before = rcgen::date_time_ymd(from, 1, 1);
        params.not_after = rcgen::date_time_ymd(until, 1, 1);
        let own = CustomCertificatesDraft {
            authorities: Some(root.pem()),
            certificate: Some(params.signed_by(&key, &clients).unwrap().pem()),
            key: Some(key.serialize_pem().into()),
        };
        let checked = check(address.port(), own).await;
        assert!(down(&checked).1.starts_with(expected), "{checked:?}");
    }
}

#[tokio::test]
async fn a_client_certificate_without_the_client_usage_is_explained() {
    use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};

    let root = authority();
    let address = serve_rejections(&authority(), &root);
    for (usages, is_blamed) in [
        (vec![ServerAuth], true),
        (vec![ServerAuth, ClientAuth], false),
        (Vec::new(), false),
    ] {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(vec!["check".to_owned()]).unwrap();
        params.extended_key_usages = usages;
        let own = CustomCertificatesDraft {
            authorities: Some(root.pem()),
            certificate: Some(params.signed_by(&key, &root).unwrap().pem()),
            key: Some(key.serialize_pem().into()),
        };
        let hint = check(address.port(), own).await.observation.unwrap().hint;
        assert_eq!(hint.contains("clientAuth"), is_blamed, "{hint}");
        assert_eq!(hint.contains("trusts the issuer"), !is_blamed, "{hint}");
    }
}

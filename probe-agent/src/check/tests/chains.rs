//! Certificate chains: which certificate expires first, and which one is at fault.

use std::net::SocketAddr;
use std::sync::Arc;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, date_time_ymd,
};
use rustls::ServerConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use vigilmon_model::monitor::{CustomCertificatesDraft, HttpDraft};
use vigilmon_model::outcome::{Outcome, ReasonCode};

use super::secure::{Issuer, check_tls, identity, serve_tls};
use super::support::*;
use crate::check::Checker;
use crate::probe::CheckOutput;

type Identity = (CertificateDer<'static>, PrivateKeyDer<'static>);

/// A CA that expires at the start of `year`. Without an issuer, it is self-signed.
fn ca_with(name: &str, year: i32, key: KeyPair, issuer: Option<&Issuer>) -> Issuer {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_after = date_time_ymd(year, 1, 1);
    match issuer {
        Some(issuer) => CertifiedIssuer::signed_by(params, key, issuer).unwrap(),
        None => CertifiedIssuer::self_signed(params, key).unwrap(),
    }
}

fn ca(name: &str, year: i32, issuer: Option<&Issuer>) -> Issuer {
    ca_with(name, year, KeyPair::generate().unwrap(), issuer)
}

fn key_of(ca: &Issuer) -> KeyPair {
    KeyPair::from_pem(&ca.key().serialize_pem()).unwrap()
}

/// A server certificate that expires in 2200.
fn leaf(issuer: &Issuer) -> Identity {
    identity(issuer, "localhost", |params| {
        params.not_after = date_time_ymd(2200, 1, 1)
    })
}

fn serve_chain((leaf, key): Identity, cas: &[&Issuer]) -> SocketAddr {
    let cas = cas.iter().map(|ca| ca.der().clone());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    // `with_single_cert` would reject a key that does not match.
    let key = provider.key_provider.load_private_key(key).unwrap();
    let chain = CertifiedKey::new(std::iter::once(leaf).chain(cas).collect(), key);
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(chain)));
    serve_tls(config).0
}

fn trusting(pem: String) -> HttpDraft {
    HttpDraft {
        certificates: CustomCertificatesDraft {
            authorities: Some(pem),
            ..CustomCertificatesDraft::default()
        },
        ..HttpDraft::default()
    }
}

async fn check_trusting(server: SocketAddr, cas: &[&Issuer]) -> CheckOutput {
    let pem = cas.iter().map(|ca| ca.pem()).collect();
    check(
        &format!("https://localhost:{}/", server.port()),
        trusting(pem),
    )
    .await
}

/// The year and name of the earliest expiry of a successful check.
#[track_caller]
fn earliest(checked: &CheckOutput) -> (i32, Option<&str>) {
    assert_eq!(checked.outcome, Outcome::Up, "{checked:?}");
    expiry(checked)
}

#[track_caller]
fn expiry(checked: &CheckOutput) -> (i32, Option<&str>) {
    let expiry = checked.certificate.as_ref().unwrap();
    let year = expiry.validity.not_after.to_rfc3339()[..4].parse().unwrap();
    (year, expiry.name())
}

fn hint(checked: &CheckOutput) -> &str {
    &checked.observation.as_ref().unwrap().hint
}

#[tokio::test]
async fn the_earliest_expiry_on_the_verified_path_is_reported() {
    for (root_year, issuing_year, expected) in [
        (
            2300,
            2100,
            (2100, Some("intermediate CA Issuing for localhost")),
        ),
        (2100, 2300, (2100, Some("root CA Root for localhost"))),
        (2200, 2200, (2200, None)),
    ] {
        let root = ca("Root", root_year, None);
        let issuing = ca("Issuing", issuing_year, Some(&root));
        let server = serve_chain(leaf(&issuing), &[&issuing]);
        assert_eq!(earliest(&check_trusting(server, &[&root]).await), expected);
    }
}

#[tokio::test]
async fn certificates_that_are_not_needed_are_ignored() {
    let (root, legacy) = (ca("Root", 2300, None), ca("Legacy", 2300, None));
    let issuing = ca("Issuing", 2300, Some(&root));
    for year in [2020, 2100] {
        let unrelated = ca("Unrelated", year, None);
        let cross_signed = ca_with("Root", year, key_of(&root), Some(&legacy));
        let old_issuing = ca_with("Issuing", year, key_of(&issuing), Some(&root));
        let old_root = ca_with("Root", year, key_of(&root), None);
        let sent = [&unrelated, &old_issuing, &cross_signed, &issuing];
        let server = serve_chain(leaf(&issuing), &sent);
        let checked = check_trusting(server, &[&legacy, &old_root, &root]).await;
        assert_eq!(earliest(&checked), (2200, None), "{year}");
    }
}

#[tokio::test]
async fn a_cross_signed_root_counts_if_the_path_needs_it() {
    let (root, legacy) = (ca("Root", 2300, None), ca("Legacy", 2300, None));
    let cross_signed = ca_with("Root", 2100, key_of(&root), Some(&legacy));
    let server = serve_chain(leaf(&root), &[&cross_signed]);
    assert_eq!(
        earliest(&check_trusting(server, &[&legacy]).await),
        (2100, Some("intermediate CA Root for localhost"))
    );
}

#[tokio::test]
async fn an_expired_ca_is_named() {
    for (root_year, issuing_year, name, fix) in [
        (
            2300,
            2020,
            "intermediate CA Issuing",
            "configure the server",
        ),
        (2020, 2300, "root CA Root", "--tls-ca"),
    ] {
        let root = ca("Root", root_year, None);
        let issuing = ca("Issuing", issuing_year, Some(&root));
        let unrelated = ca("Unrelated", 2020, None);
        let server = serve_chain(leaf(&issuing), &[&unrelated, &issuing, &root]);
        let checked = check_trusting(server, &[&root]).await;
        let text = format!("the certificate of {name} expired on 2020-01-01");
        assert_eq!(down(&checked), (ReasonCode::TlsExpired, text.as_str()));
        assert!(hint(&checked).contains(fix), "{checked:?}");
        let name = format!("{name} for localhost");
        assert_eq!(expiry(&checked), (2020, Some(name.as_str())));
    }
}

#[tokio::test]
async fn an_expired_certificate_reports_its_date_also_behind_a_redirect() {
    let root = ca("Root", 2300, None);
    // The second period ends before it starts.
    for start in [2019, 2021] {
        let expired = identity(&root, "localhost", |params| {
            params.not_before = date_time_ymd(start, 1, 1);
            params.not_after = date_time_ymd(2020, 1, 1);
        });
        let server = serve_chain(expired, &[]);
        let checked = check_trusting(server, &[&root]).await;
        assert_eq!(down(&checked).0, ReasonCode::TlsExpired);
        assert_eq!(expiry(&checked), (2020, None));

        let name = format!("localhost:{}", server.port());
        let location = format!("location: https://{name}/");
        let (first, _) = serve_response(response("302 Found", &[location.as_str()], b""));
        let checked = check(&format!("http://{first}/"), trusting(root.pem())).await;
        assert_eq!(expiry(&checked), (2020, Some(name.as_str())));
    }
}

#[tokio::test]
async fn an_unusable_intermediate_is_named() {
    type Change = fn(&mut CertificateParams);
    let cases: [(Change, &str); 3] = [
        (
            |params| params.not_before = date_time_ymd(2190, 1, 1),
            "the certificate of intermediate CA Issuing is not valid before 2190-01-01",
        ),
        (
            |params| params.is_ca = IsCa::ExplicitNoCa,
            "certificate is not trusted: its issuer Issuing is not a CA",
        ),
        (
            |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth],
            "the certificate of intermediate CA Issuing is not valid for server authentication",
        ),
    ];
    let root = ca("Root", 2300, None);
    for (change, text) in cases {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
            .distinguished_name
            .push(DnType::CommonName, "Issuing");
        change(&mut params);
        let issuing =
            CertifiedIssuer::signed_by(params, KeyPair::generate().unwrap(), &root).unwrap();
        let server = serve_chain(leaf(&issuing), &[&issuing]);
        assert_eq!(down(&check_trusting(server, &[&root]).await).1, text);
    }
}

#[tokio::test]
async fn a_certificate_behind_a_redirect_is_named_by_its_host() {
    let root = ca("Root", 2300, None);
    let port = serve_chain(leaf(&root), &[]).port();
    let location = format!("location: https://localhost:{port}/");
    let (first, _) = serve_response(response("302 Found", &[location.as_str()], b""));
    let checked = check(&format!("http://{first}/"), trusting(root.pem())).await;
    let name = format!("localhost:{port}");
    assert_eq!(earliest(&checked), (2200, Some(name.as_str())));
}

#[tokio::test]
async fn a_wrong_host_lists_hostnames_and_addresses_as_text() {
    let root = ca("Root", 2300, None);
    let names = [
        "192.0.2.1",
        "2001:db8::1",
        "a.example",
        "b.example",
        "c.example",
    ];
    let names = CertificateParams::new(names.map(str::to_owned)).unwrap();
    let identity = identity(&root, "unused", |params| {
        params.subject_alt_names = names.subject_alt_names
    });
    let checked = check_trusting(serve_chain(identity, &[]), &[&root]).await;
    assert_eq!(
        down(&checked).1,
        "certificate is for 192.0.2.1, 2001:db8::1, a.example and 2 more, not localhost"
    );
}

fn own_identity(certificate: &Issuer) -> Identity {
    let key = PrivateKeyDer::Pkcs8(certificate.key().serialize_der().into());
    (certificate.der().clone(), key)
}

#[tokio::test]
async fn the_common_name_counts_only_if_the_monitor_trusts_that_certificate() {
    let own = ca("localhost", 2200, None);
    let server = serve_chain(own_identity(&own), &[]);
    assert_eq!(
        earliest(&check_trusting(server, &[&own]).await),
        (2200, None)
    );

    let missing = (
        ReasonCode::TlsWrongHost,
        "certificate has no subjectAltName, only the common name localhost",
    );
    let by_the_agent = check_tls(server, &own, HttpDraft::default()).await;
    assert_eq!(down(&by_the_agent), missing);

    let root = ca("Root", 2300, None);
    let issued = identity(&root, "unused", |params| {
        params.subject_alt_names.clear();
        params
            .distinguished_name
            .push(DnType::CommonName, "localhost");
    });
    let by_its_ca = check_trusting(serve_chain(issued, &[]), &[&root]).await;
    assert_eq!(down(&by_its_ca), missing);
    assert!(hint(&by_its_ca).contains("subjectAltName=DNS:"));
}

#[tokio::test]
async fn the_common_name_overrides_no_other_rule() {
    let mut params = CertificateParams::new(vec!["other.example".to_owned()]).unwrap();
    params
        .distinguished_name
        .push(DnType::CommonName, "localhost");
    let with_alt_name = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    for (own, code) in [
        (with_alt_name, ReasonCode::TlsWrongHost),
        (ca("other.example", 2200, None), ReasonCode::TlsWrongHost),
        (ca("localhost", 2020, None), ReasonCode::TlsExpired),
    ] {
        let server = serve_chain(own_identity(&own), &[]);
        assert_eq!(down(&check_trusting(server, &[&own]).await).0, code);
    }
}

/// A checker that has verified a chain, and the parts of that chain.
struct Verified {
    checker: Checker,
    root: Issuer,
    issuing: Issuer,
    leaf: Identity,
    server: SocketAddr,
}

impl Verified {
    async fn new() -> Self {
        let root = ca("Root", 2300, None);
        let issuing = ca("Issuing", 2300, Some(&root));
        let leaf = leaf(&issuing);
        let verified = Self {
            checker: checker(),
            server: serve_chain((leaf.0.clone(), leaf.1.clone_key()), &[&issuing]),
            root,
            issuing,
            leaf,
        };
        assert_eq!(
            earliest(&verified.check(verified.server).await),
            (2200, None)
        );
        verified
    }

    fn identity(&self) -> Identity {
        (self.leaf.0.clone(), self.leaf.1.clone_key())
    }

    async fn check(&self, server: SocketAddr) -> CheckOutput {
        let http = trusting(self.root.pem());
        self.check_with("localhost", server, http).await
    }

    async fn check_with(&self, host: &str, server: SocketAddr, http: HttpDraft) -> CheckOutput {
        let spec = spec(&format!("https://{host}:{}/", server.port()), http);
        self.checker.check_once(&spec, TEST_TIMEOUT).await
    }
}

#[tokio::test]
async fn a_cached_chain_still_requires_its_name_and_its_key() {
    let verified = Verified::new().await;
    let http = trusting(verified.root.pem());
    let other_name = verified
        .check_with("127.0.0.1", verified.server, http)
        .await;
    assert_eq!(down(&other_name).0, ReasonCode::TlsWrongHost);

    let other_key = (verified.identity().0, leaf(&verified.issuing).1);
    let impostor = serve_chain(other_key, &[&verified.issuing]);
    let text = "the server's private key does not match its certificate";
    assert_eq!(
        down(&verified.check(impostor).await),
        (ReasonCode::TlsHandshake, text)
    );
}

#[tokio::test]
async fn a_change_to_a_cached_chain_takes_effect_on_the_next_check() {
    let verified = Verified::new().await;
    let (root, issuing) = (&verified.root, &verified.issuing);
    let renewed = identity(issuing, "localhost", |params| {
        params.not_after = date_time_ymd(2250, 1, 1)
    });
    let checked = verified.check(serve_chain(renewed, &[issuing])).await;
    assert_eq!(earliest(&checked), (2250, None));

    let reissued = |year, root| ca_with("Issuing", year, key_of(issuing), Some(root));
    let other_root = ca("Root", 2300, None);
    let other_issuing = ca("Issuing", 2300, Some(root));
    let (expired, forged) = (reissued(2020, root), reissued(2300, &other_root));
    for (identity, sent, code) in [
        (
            leaf(&other_issuing),
            vec![issuing],
            ReasonCode::TlsUntrusted,
        ),
        (verified.identity(), vec![], ReasonCode::TlsUntrusted),
        (
            verified.identity(),
            vec![&other_issuing],
            ReasonCode::TlsUntrusted,
        ),
        (verified.identity(), vec![&forged], ReasonCode::TlsUntrusted),
        (verified.identity(), vec![&expired], ReasonCode::TlsExpired),
    ] {
        let checked = verified.check(serve_chain(identity, &sent)).await;
        assert_eq!(down(&checked).0, code);
    }
}

#[tokio::test]
async fn a_cached_chain_is_trusted_only_by_monitors_that_have_its_ca() {
    let verified = Verified::new().await;
    let expired = ca_with("Root", 2020, key_of(&verified.root), None);
    for (http, code) in [
        (HttpDraft::default(), ReasonCode::TlsUntrusted),
        (
            trusting(ca("Root", 2300, None).pem()),
            ReasonCode::TlsUntrusted,
        ),
        (trusting(expired.pem()), ReasonCode::TlsExpired),
    ] {
        let checked = verified
            .check_with("localhost", verified.server, http)
            .await;
        assert_eq!(down(&checked).0, code);
        assert_eq!(verified.check(verified.server).await.outcome, Outcome::Up);
    }
}

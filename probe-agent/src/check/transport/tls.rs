//! The TLS handshake of a check (TLS 1.2 and 1.3 only).
//!
//! Each handshake has its own verifier, which records the server's certificate before verifying it,
//! so that an expired or untrusted one can be described. Session resumption is disabled, because it
//! would skip the certificate.
//!
//! [`trust`] verifies certificates. A check that disables verification accepts every certificate,
//! including those that `webpki` cannot parse.

mod certificate;
mod client_auth;
mod handshake_error;
mod monitor_certificates;
mod p521;
mod signature_cache;
mod trust;
mod trust_store;
mod unsupported;
mod unverified;
mod verifier;

use std::sync::Arc;

use rustls::client::Resumption;
use rustls::{CipherSuite, ClientConfig, NamedGroup};
use rustls_pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tracing::warn;
use vigilmon_model::certificate::{Expiry, Revocation};
use vigilmon_model::monitor::CustomCertificates;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

pub(in crate::check) use self::certificate::{identify, not_after};
pub(in crate::check) use self::client_auth::ClientAuth;
pub(in crate::check) use self::handshake_error::{STARTTLS_HINT, client_certificate_alert};
use self::monitor_certificates::Cache;
use self::trust::{Earliest, Trust};
use self::trust_store::TrustStore;
use self::verifier::Verifier;
use crate::check::failure::Failure;
use crate::check::revocation::Revocations;
use crate::check::trace::{Phase, Trace};

const HTTPS_PORT: u16 = 443;

/// The TLS configuration shared by all checks.
#[derive(Debug)]
pub(crate) struct Tls {
    base: ClientConfig,
    trust: Arc<Trust>,
    monitor_certificates: Cache,
}

/// The server of a handshake, and the monitor's TLS settings.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Peer<'a> {
    /// The name that the certificate must cover.
    pub(crate) host: &'a str,
    /// The target's port, also if the connection goes to a proxy.
    pub(crate) port: u16,
    /// Whether certificate verification is skipped.
    pub(crate) insecure: bool,
    /// Whether a trusted certificate is accepted for any hostname.
    pub(crate) accepts_any_host: bool,
    /// The monitor's CAs and client certificate.
    pub(crate) certificates: &'a CustomCertificates,
    /// Where to look up the server's certificate after a successful handshake.
    pub(crate) revocations: Option<&'a Revocations>,
}

impl Tls {
    /// Trusts `extra_roots` and the system's CAs. Uses Mozilla's CAs if the system has none, as in
    /// an empty container.
    pub(crate) fn new(extra_roots: Vec<CertificateDer<'static>>) -> Result<Self, rustls::Error> {
        let mut provider = rustls::crypto::aws_lc_rs::default_provider();
        // Prefer X25519, as browsers do. rustls lists P-384 first, which costs several times as much.
        let groups = &mut provider.kx_groups;
        groups.sort_by_key(|group| group.name() == NamedGroup::secp384r1);
        groups.push(&p521::P521);
        // As in browsers. Processors accelerate its hash, SHA-256, but not SHA-384.
        let suites = &mut provider.cipher_suites;
        suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
        let provider = Arc::new(provider);
        let mut store = TrustStore::default();
        for certificate in rustls_native_certs::load_native_certs().certs {
            store.add(certificate);
        }
        if store.anchors().is_empty() {
            warn!("no system CA certificates found, using the built-in ones");
            store.add_built_in();
        }
        for root in extra_roots {
            if !store.add(root) {
                return Err(rustls::CertificateError::BadEncoding.into());
            }
        }
        let trust = Arc::new(Trust::new(store, Arc::clone(&provider))?);
        let verifier = Verifier::new(&trust, false, false);
        let mut base = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth();
        base.resumption = Resumption::disabled();
        base.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(Self {
            base,
            trust,
            monitor_certificates: Cache::default(),
        })
    }

    pub(in crate::check) fn signature_algorithms(
        &self,
    ) -> &'static [&'static dyn SignatureVerificationAlgorithm] {
        self.trust.provider.signature_verification_algorithms.all
    }

    /// Performs a handshake for HTTP.
    pub(crate) async fn handshake(
        &self,
        stream: TcpStream,
        peer: Peer<'_>,
        trace: &mut Trace,
    ) -> Result<TlsStream<TcpStream>, Failure> {
        let protocols = match trace.http1_only {
            true => vec![b"http/1.1".to_vec()],
            false => self.base.alpn_protocols.clone(),
        };
        let connected = self.handshake_for(protocols, stream, peer, trace).await;
        // HTTP has no STARTTLS.
        connected.map_err(|failure| match failure.hint == STARTTLS_HINT {
            true => failure.with_hint("if the server does not use TLS on this port, use http://"),
            false => failure,
        })
    }

    /// Performs a handshake that offers `protocols` with ALPN (RFC 7301). With an empty list, the
    /// server uses its default protocol.
    pub(crate) async fn handshake_for(
        &self,
        protocols: Vec<Vec<u8>>,
        stream: TcpStream,
        peer: Peer<'_>,
        trace: &mut Trace,
    ) -> Result<TlsStream<TcpStream>, Failure> {
        let own = self
            .monitor_certificates
            .read(peer.certificates, &self.trust)?;
        let host = peer.host;
        trace.enter(Phase::Tls);
        // IPv6 addresses are bracketed in URLs, but not in certificates.
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        let name = ServerName::try_from(bare.to_owned()).map_err(|_| {
            let text = format!("{host} is not a valid TLS server name");
            Failure::down(ReasonCode::TlsHandshake, text)
        })?;
        // Nagle's algorithm would delay the handshake's small consecutive records.
        let _ = stream.set_nodelay(true);
        let trust = own.trust.as_ref().unwrap_or(&self.trust);
        let verifier = Arc::new(Verifier::new(trust, peer.insecure, peer.accepts_any_host));
        let after_redirect = !trace.redirects.is_empty();
        let client_auth = Arc::new(ClientAuth::new(own.client, after_redirect));
        trace.client_auth = Some(Arc::clone(&client_auth));
        let mut config = self.base.clone();
        config.client_auth_cert_resolver = Arc::<ClientAuth>::clone(&client_auth);
        config
            .dangerous()
            .set_certificate_verifier(Arc::<Verifier>::clone(&verifier));
        config.alpn_protocols = protocols;
        let connected = TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await;
        trace.certificate = verifier.leaf.get().cloned();
        let connected = connected.map_err(|error| {
            let rejection = verifier.rejection.get().cloned();
            rejection.unwrap_or_else(|| {
                let is_https_port = peer.port == HTTPS_PORT;
                handshake_error::failed(&error, bare, is_https_port, client_auth.was_requested())
            })
        });
        if connected.as_ref().err().is_none_or(is_expired) {
            let earliest = verifier.earliest.get();
            let listed = verifier.listed.get().filter(|_| connected.is_ok());
            let revoked_at = listed.and_then(|it| peer.revocations?.look_up(it));
            let expiry = earliest.map(|earliest| expiry(earliest, revoked_at, host, trace));
            let all = trace.expiry.take().into_iter().chain(expiry);
            trace.expiry = all.reduce(Expiry::earliest);
        }
        let stream = connected?;
        trace.leave();
        Ok(stream)
    }
}

fn is_expired(failure: &Failure) -> bool {
    let reason = failure.outcome.reason();
    reason.is_some_and(|reason| reason.code == ReasonCode::TlsExpired)
}

/// Names the certificate, unless it is the server certificate of the monitor's own target.
fn expiry(earliest: &Earliest, revoked_at: Option<Time>, host: &str, trace: &Trace) -> Expiry {
    let after_redirect = !trace.redirects.is_empty();
    let server = match trace.address.map(|address| address.port()) {
        _ if !after_redirect => host.to_owned(),
        // The host comes from a response, which may repeat a secret.
        None | Some(HTTPS_PORT) => trace.secrets.mask(host),
        Some(port) => format!("{}:{port}", trace.secrets.mask(host)),
    };
    let expiry = match &earliest.ca {
        Some(ca) => Expiry::new(earliest.validity, &format!("{ca} for {server}"), true),
        None if after_redirect => Expiry::new(earliest.validity, &server, false),
        None => earliest.validity.into(),
    };
    expiry.with_revocation(revoked_at.map(|at| Revocation::new(at, &server)).as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn x25519_is_the_preferred_classical_key_exchange() {
        use NamedGroup::{X25519, X25519MLKEM768, secp256r1, secp384r1, secp521r1};
        let tls = Tls::new(Vec::new()).unwrap();
        let groups = tls.base.crypto_provider().kx_groups.iter();
        assert_eq!(
            Vec::from_iter(groups.map(|it| it.name())),
            [X25519MLKEM768, X25519, secp256r1, secp384r1, secp521r1]
        );
    }
}

//! The TLS handshake, with the certificate recorded whatever it is.
//!
//! A verifier of its own per handshake notes the server's certificate before it is judged, so
//! that an expired or foreign one can be described. There is no session resumption: a resumed
//! session would skip the certificate. TLS 1.2 and 1.3 only.
//!
//! Two rules go beyond those of `webpki`. A certificate that is itself in the trust store is
//! trusted, although it may be that of an authority: that is what `openssl req -x509` makes and
//! what people add for a server of their own. And a check that verifies no certificate takes every
//! one, also those that `webpki` cannot read.

mod certificate;
mod own;
mod refused;

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tracing::warn;
use vigilmon_common::monitor::{HostPort, Options, OwnCertificates};
use vigilmon_common::outcome::ReasonCode;

pub(super) use self::certificate::not_after;
use self::own::Cache;
pub(super) use self::refused::{PLAIN_FIRST, wants_certificate};
use super::failure::Failure;
use super::trace::{Phase, Trace};

/// What every handshake shares.
#[derive(Debug)]
pub(super) struct Tls {
    base: ClientConfig,
    roots: RootCertStore,
    trust: Arc<Trust>,
    own: Cache,
}

/// Whom a handshake is made with, and what the monitor says of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Peer<'a> {
    /// The name that its certificate must have.
    pub(super) host: &'a str,
    /// Whether its certificate is taken as it is.
    pub(super) insecure: bool,
    /// The certificates that the check brings along.
    pub(super) own: &'a OwnCertificates,
}

impl<'a> Peer<'a> {
    /// The server of a monitor that is no HTTP check.
    pub(super) fn of(address: &'a HostPort, options: &'a Options) -> Self {
        Self {
            host: address.host_str(),
            insecure: options.insecure,
            own: &options.own,
        }
    }
}

/// Whom the agent trusts.
#[derive(Debug)]
struct Trust {
    verifier: Arc<WebPkiServerVerifier>,
    /// The certificates of the store themselves.
    certificates: HashSet<CertificateDer<'static>>,
    provider: Arc<CryptoProvider>,
}

impl Tls {
    /// Trusts the system's authorities, or those of Mozilla where the system has none (an empty
    /// container), and the given ones.
    pub(super) fn new(extra_roots: Vec<CertificateDer<'static>>) -> Result<Self, rustls::Error> {
        let mut roots = RootCertStore::empty();
        let native = rustls_native_certs::load_native_certs().certs;
        let certificates = native.iter().chain(&extra_roots).cloned().collect();
        roots.add_parsable_certificates(native);
        if roots.is_empty() {
            warn!("no system CA certificates found, using the built-in ones");
            roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
        }
        for root in extra_roots {
            roots.add(root)?;
        }
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let trust = Arc::new(Trust::new(roots.clone(), certificates, &provider)?);
        let recorder = Recorder::new(&trust, false);
        let mut base = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(recorder))
            .with_no_client_auth();
        base.resumption = Resumption::disabled();
        base.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(Self {
            base,
            roots,
            trust,
            own: Cache::default(),
        })
    }

    /// Makes the handshake, to speak HTTP.
    pub(super) async fn handshake(
        &self,
        stream: TcpStream,
        peer: Peer<'_>,
        trace: &mut Trace,
    ) -> Result<TlsStream<TcpStream>, Failure> {
        let protocols = match trace.http1_only {
            true => vec![b"http/1.1".to_vec()],
            false => self.base.alpn_protocols.clone(),
        };
        self.handshake_for(protocols, stream, peer, trace).await
    }

    /// Makes the handshake, to speak one of these protocols (RFC 7301). Without any the server speaks
    /// what it always does.
    pub(super) async fn handshake_for(
        &self,
        protocols: Vec<Vec<u8>>,
        stream: TcpStream,
        peer: Peer<'_>,
        trace: &mut Trace,
    ) -> Result<TlsStream<TcpStream>, Failure> {
        let own = self.own.read(peer.own, &self.roots, &self.trust)?;
        let host = peer.host;
        trace.enter(Phase::Tls);
        // Literal IPv6 addresses stand in brackets in URLs, but not in certificates.
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        let name = ServerName::try_from(bare.to_owned()).map_err(|_| {
            let text = format!("{host} is not a valid TLS server name");
            Failure::down(ReasonCode::TlsHandshake, text)
        })?;
        // Small records follow each other here; none is to wait for an acknowledgement.
        let _ = stream.set_nodelay(true);
        let trust = own.trust.as_ref().unwrap_or(&self.trust);
        let recorder = Arc::new(Recorder::new(trust, peer.insecure));
        let mut config = self.base.clone();
        if let Some(client) = own.client {
            config.client_auth_cert_resolver = client;
        }
        config
            .dangerous()
            .set_certificate_verifier(Arc::<Recorder>::clone(&recorder));
        config.alpn_protocols = protocols;
        let connected = TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await;
        let sent = recorder.sent.get().map(Vec::as_slice).unwrap_or_default();
        trace.certificate = sent.first().cloned();
        let stream = connected.map_err(|error| refused::failed(&error, bare, sent))?;
        let validity = sent.first().and_then(certificate::validity);
        trace.validity = trace.validity.into_iter().chain(validity).min();
        trace.leave();
        Ok(stream)
    }
}

/// Notes the certificates, then judges them; or takes them as they are.
#[derive(Debug)]
struct Recorder {
    trust: Arc<Trust>,
    insecure: bool,
    /// What the server sent: its own certificate, then the others.
    sent: OnceLock<Vec<CertificateDer<'static>>>,
}

impl Recorder {
    fn new(trust: &Arc<Trust>, insecure: bool) -> Self {
        Self {
            trust: Arc::clone(trust),
            insecure,
            sent: OnceLock::new(),
        }
    }

    /// The verdict on a signature of the handshake, by which the server shows that it holds the key
    /// of its certificate. `webpki` reads no certificate of version 1 and no short key; where
    /// nothing is verified these are taken, and the signature is checked as far as that can be done.
    fn signature(
        &self,
        verdict: Result<HandshakeSignatureValid, rustls::Error>,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        if verdict.is_ok() {
            return verdict;
        }
        if !self.insecure {
            let is_readable = certificate::read(certificate)
                .is_some_and(|certificate| certificate::short_key(&certificate).is_none());
            return if is_readable {
                Err(not_its_key())
            } else {
                verdict
            };
        }
        let mapping = self.trust.provider.signature_verification_algorithms;
        let mapping = mapping.mapping.iter();
        let algorithms = mapping
            .filter(|(scheme, _)| *scheme == signed.scheme)
            .flat_map(|(_, algorithms)| *algorithms);
        let verifies = |key: &[u8]| {
            algorithms.clone().any(|algorithm| {
                let verified = algorithm.verify_signature(key, message, signed.signature());
                verified.is_ok()
            })
        };
        if certificate::is_key_proven(certificate, verifies) {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(not_its_key())
        }
    }
}

fn not_its_key() -> rustls::Error {
    rustls::Error::General("the server's private key does not match its certificate".to_owned())
}

impl Trust {
    /// Trusts these authorities, and servers that show one of these certificates.
    fn new(
        roots: RootCertStore,
        certificates: HashSet<CertificateDer<'static>>,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Self, rustls::Error> {
        let builder =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider));
        let verifier = builder.build();
        Ok(Self {
            verifier: verifier.map_err(|error| rustls::Error::General(error.to_string()))?,
            certificates,
            provider: Arc::clone(provider),
        })
    }

    /// Judges a certificate of the store that a server shows as its own: it must be in date and
    /// for the server's name.
    fn judge_own(
        certificate: &CertificateDer<'_>,
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let validity = certificate::validity(certificate).ok_or(CertificateError::BadEncoding)?;
        let now = certificate::time(now);
        if now < validity.not_before {
            return Err(CertificateError::NotValidYet.into());
        }
        if now > validity.not_after {
            return Err(CertificateError::Expired.into());
        }
        verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
        Ok(ServerCertVerified::assertion())
    }
}

impl ServerCertVerifier for Recorder {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let sent = std::iter::once(end_entity).chain(intermediates);
        let _ = self
            .sent
            .set(sent.map(|one| one.clone().into_owned()).collect());
        if self.insecure {
            return Ok(ServerCertVerified::assertion());
        }
        let trust = &self.trust;
        if trust.certificates.contains(end_entity) {
            return Trust::judge_own(end_entity, server_name, now);
        }
        trust.verifier.verify_server_cert(
            end_entity,
            intermediates,
            server_name,
            ocsp_response,
            now,
        )
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let verdict = self
            .trust
            .verifier
            .verify_tls12_signature(message, cert, dss);
        self.signature(verdict, message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let verdict = self
            .trust
            .verifier
            .verify_tls13_signature(message, cert, dss);
        self.signature(verdict, message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust
            .provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}

//! Selects the certificate that a server presents: the operator's, which can be reloaded at
//! runtime, or the one from the built-in CA.
//!
//! The gRPC server uses both. It presents the operator's certificate if that covers the client's
//! SNI name, and the built-in one otherwise. The local CLI and agents that trust `ca.pem` can
//! therefore connect regardless of the operator's certificate.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::ServerConfig;
use rustls::client::verify_server_name;
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::version::{TLS12, TLS13};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use vigilmon_common::certificate::{Expiry, Validity};
use vigilmon_common::join_token::SERVER_NAME;
use vigilmon_common::time::Time;
use vigilmon_runtime::tls::{self, InvalidPem};

/// A certificate chain and its matching key.
#[derive(Clone, Debug)]
pub struct Certificate(Arc<CertifiedKey>);

/// The operator's certificate or key file is invalid.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The certificate file cannot be read or parsed.
    #[error("{0}")]
    Certificate(InvalidPem),
    /// The key file cannot be read or parsed.
    #[error("{0}")]
    Key(InvalidPem),
    /// The key does not match the certificate, or their type is unsupported.
    #[error("{} and {} are not a valid certificate and key pair: {error}", .cert.display(), .key.display())]
    KeyMismatch {
        cert: PathBuf,
        key: PathBuf,
        error: rustls::Error,
    },
}

impl CertificateError {
    /// Whether the error concerns the key file.
    #[must_use]
    pub const fn is_of_key(&self) -> bool {
        matches!(self, Self::Key(_))
    }

    #[must_use]
    pub const fn remedy(&self) -> &'static str {
        match self {
            Self::Certificate(_) => {
                "specify a PEM certificate chain, with the server certificate first"
            }
            Self::Key(_) => "specify the certificate's private key as unencrypted PEM",
            Self::KeyMismatch { .. } => "specify a certificate and its matching private key",
        }
    }
}

impl Certificate {
    /// Combines a chain, leaf first, with its key.
    ///
    /// # Errors
    /// The key does not match the certificate.
    pub fn new(
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
    ) -> Result<Self, rustls::Error> {
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let key = CertifiedKey::from_der(chain, key, &provider)?;
        ParsedCertificate::try_from(key.end_entity_cert()?)?;
        Ok(Self(Arc::new(key)))
    }

    /// Reads both files.
    ///
    /// # Errors
    /// A file cannot be read, or the key does not match the certificate.
    pub fn read(cert: &Path, key: &Path) -> Result<Self, CertificateError> {
        Self::read_with(cert, key, Self::new)
    }

    /// Reads a client certificate, which may also be X.509 version 1.
    pub(crate) fn read_client(cert: &Path, key: &Path) -> Result<Self, CertificateError> {
        Self::read_with(cert, key, |chain, key| {
            super::client_certificate::pair(chain, key).map(|pair| Self(Arc::new(pair)))
        })
    }

    fn read_with(
        cert: &Path,
        key: &Path,
        build: impl FnOnce(
            Vec<CertificateDer<'static>>,
            PrivateKeyDer<'static>,
        ) -> Result<Self, rustls::Error>,
    ) -> Result<Self, CertificateError> {
        let chain = tls::read(cert)
            .and_then(|pem| tls::certificates(&pem, &cert.display().to_string()))
            .map_err(CertificateError::Certificate)?;
        let private = tls::read(key)
            .and_then(|pem| tls::private_key(&pem, &key.display().to_string()))
            .map_err(CertificateError::Key)?;
        build(chain, private).map_err(|error| CertificateError::KeyMismatch {
            cert: cert.to_owned(),
            key: key.to_owned(),
            error,
        })
    }

    pub(crate) fn certified(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.0)
    }

    /// The [warning period](Expiry::warning_period) of the certificate, or of its issuer if that expires
    /// first. Clients may ignore the rest of the chain.
    pub fn warning_period(&self) -> Option<Validity> {
        let expiries = self
            .0
            .cert
            .iter()
            .zip([false, true])
            .filter_map(|(der, is_ca)| {
                let (_, parsed) = x509_parser::parse_x509_certificate(der).ok()?;
                let validity = Validity {
                    not_after: Time::from_secs(parsed.validity().not_after.timestamp()),
                    not_before: Time::from_secs(parsed.validity().not_before.timestamp()),
                };
                Some(Expiry::new(validity, "", is_ca))
            });
        Some(expiries.reduce(Expiry::earliest)?.warning_period())
    }

    pub(super) fn is_for(&self, name: &str) -> bool {
        let Ok(cert) = self
            .0
            .end_entity_cert()
            .and_then(ParsedCertificate::try_from)
        else {
            return false;
        };
        ServerName::try_from(name).is_ok_and(|name| verify_server_name(&cert, &name).is_ok())
    }
}

/// A server's certificate resolver. Clones share their certificates.
#[derive(Clone, Debug)]
pub struct ServerTls(Arc<Certificates>);

#[derive(Debug)]
struct Certificates {
    built_in: Option<Certificate>,
    custom: ArcSwap<Option<Certificate>>,
}

impl ServerTls {
    /// Presents the operator's `custom` certificate for the names that it covers, and `built_in`
    /// otherwise. Without `built_in`, always presents `custom`.
    #[must_use]
    pub fn new(built_in: Option<Certificate>, custom: Option<Certificate>) -> Self {
        let custom = ArcSwap::from_pointee(custom);
        Self(Arc::new(Certificates { built_in, custom }))
    }

    /// Replaces the operator's certificate for new connections.
    pub fn change(&self, custom: Option<Certificate>) {
        self.0.custom.store(Arc::new(custom));
    }

    /// The server configuration for gRPC. It allows only TLS 1.3, because both ends are Vigilmon.
    ///
    /// # Errors
    /// No TLS provider is available.
    pub fn grpc(&self) -> Result<Arc<ServerConfig>, rustls::Error> {
        self.config(&[&TLS13], &[b"h2"])
    }

    /// The server configuration for HTTPS.
    ///
    /// # Errors
    /// No TLS provider is available.
    pub fn https(&self) -> Result<Arc<ServerConfig>, rustls::Error> {
        self.config(&[&TLS13, &TLS12], &[b"h2", b"http/1.1"])
    }

    fn config(
        &self,
        versions: &[&'static rustls::SupportedProtocolVersion],
        protocols: &[&[u8]],
    ) -> Result<Arc<ServerConfig>, rustls::Error> {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(versions)?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(self.clone()));
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        Ok(Arc::new(config))
    }

    fn choose(&self, name: Option<&str>) -> Option<Certificate> {
        let custom = self.0.custom.load();
        let Some(built_in) = &self.0.built_in else {
            return custom.as_ref().clone();
        };
        let requested = name.filter(|name| *name != SERVER_NAME);
        let matching =
            requested.and_then(|name| custom.as_ref().clone().filter(|custom| custom.is_for(name)));
        Some(matching.unwrap_or_else(|| built_in.clone()))
    }
}

impl ResolvesServerCert for ServerTls {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.choose(hello.server_name())
            .map(|certificate| certificate.0)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn self_signed(name: &str) -> rcgen::CertifiedKey<rcgen::KeyPair> {
        rcgen::generate_simple_self_signed([name.to_owned()]).unwrap()
    }

    fn certificate(name: &str) -> Certificate {
        let made = self_signed(name);
        let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).unwrap();
        Certificate::new(vec![made.cert.der().clone()], key).unwrap()
    }

    fn selects_built_in(tls: &ServerTls, name: Option<&str>) -> bool {
        let chosen = tls.choose(name).unwrap();
        Arc::ptr_eq(&chosen.0, &tls.0.built_in.as_ref().unwrap().0)
    }

    #[test]
    fn sni_selects_between_the_custom_and_the_built_in_certificate() {
        let tls = ServerTls::new(
            Some(certificate("localhost")),
            Some(certificate("*.example.org")),
        );
        assert!(!selects_built_in(&tls, Some("mon.example.org")));
        assert!(selects_built_in(&tls, Some("coordinator")));
        assert!(selects_built_in(&tls, Some("localhost")));
        assert!(
            selects_built_in(&tls, None),
            "a connection without SNI uses the built-in certificate"
        );
        tls.change(Some(certificate("coordinator")));
        assert!(!selects_built_in(&tls, Some("coordinator")));
        tls.change(None);
        assert!(selects_built_in(&tls, Some("coordinator")));
    }

    #[test]
    fn the_error_for_a_mismatched_pair_lists_both_files() {
        let directory = tempfile::tempdir().unwrap();
        let [cert, key, other] =
            ["cert.pem", "key.pem", "other.pem"].map(|f| directory.path().join(f));
        let (a, b) = (self_signed("a.example"), self_signed("b.example"));
        std::fs::write(&cert, a.cert.pem()).unwrap();
        std::fs::write(&key, a.signing_key.serialize_pem()).unwrap();
        std::fs::write(&other, b.signing_key.serialize_pem()).unwrap();
        Certificate::read(&cert, &key).unwrap();
        let mismatch = Certificate::read(&cert, &other).unwrap_err();
        assert_matches!(mismatch, CertificateError::KeyMismatch { .. }, "{mismatch}");
        assert!(mismatch.to_string().contains("other.pem"), "{mismatch}");
        assert!(Certificate::read(&cert, &cert).unwrap_err().is_of_key());
        assert!(!Certificate::read(&key, &key).unwrap_err().is_of_key());
    }
}

//! TLS to the database: what each `sslmode` of libpq verifies.

use std::path::Path;
use std::sync::{Arc, LazyLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::server::ParsedCertificate;
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use vigilmon_common::problem::Problems;
use vigilmon_runtime::tls;

use crate::tls::Certificate;

/// The authorities of the system, or those of Mozilla where it has none.
static SYSTEM: LazyLock<RootCertStore> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    }
    roots
});

/// How much TLS, or channel binding, is wanted.
#[derive(Clone, Copy, Debug)]
pub(super) enum Demand {
    Disable,
    Prefer,
    Require,
}

impl Demand {
    pub(super) fn of(word: &str) -> Self {
        match word {
            "disable" => Self::Disable,
            "allow" | "prefer" => Self::Prefer,
            _ => Self::Require,
        }
    }
}

/// TLS to one server.
#[derive(Clone, Debug)]
pub(super) struct Tls {
    pub(super) demand: Demand,
    pub(super) config: ClientConfig,
}

/// What the files of a URL hold.
#[derive(Default)]
pub(super) struct Files {
    /// `sslrootcert`; empty for `system`.
    trusted: Option<Vec<CertificateDer<'static>>>,
    client: Option<Certificate>,
}

impl Files {
    pub(super) fn read(
        roots: Option<&str>,
        cert: Option<&str>,
        key: Option<&str>,
        place: &str,
        problems: &mut Problems,
    ) -> Self {
        let mut files = Self::default();
        let trusted = roots.map(|file| match file {
            "system" => Ok(Vec::new()),
            _ => tls::read(Path::new(file)).and_then(|pem| tls::certificates(&pem, file)),
        });
        match trusted.transpose() {
            Ok(trusted) => files.trusted = trusted,
            Err(error) => problems.add(
                place,
                format!("sslrootcert: {error}"),
                "specify the PEM file of the CA that signed the database's certificate",
            ),
        }
        match (cert, key) {
            (None, None) => {}
            (Some(cert), Some(key)) => match Certificate::read(Path::new(cert), Path::new(key)) {
                Ok(client) => files.client = Some(client),
                Err(error) => problems.add(
                    place,
                    format!("sslcert and sslkey: {error}"),
                    error.remedy(),
                ),
            },
            _ => problems.add(place, "has only one of sslcert and sslkey", "specify both"),
        }
        files
    }

    pub(super) fn tls(&self, mode: &str) -> Tls {
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let trusted = self
            .trusted
            .clone()
            .or(mode.starts_with("verify").then(Vec::new));
        let verifier = Verifier {
            // Anybody gets a certificate of the system's authorities for some name.
            checks_name: mode == "verify-full" || trusted.as_ref().is_some_and(Vec::is_empty),
            trusted,
            algorithms: provider.signature_verification_algorithms,
        };
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()
            .expect("the default provider has the default versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = match &self.client {
            Some(client) => builder
                .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(client.certified()))),
            None => builder.with_no_client_auth(),
        };
        Tls {
            demand: Demand::of(mode),
            config,
        }
    }
}

#[derive(Debug)]
struct Verifier {
    /// `None`: any certificate will do. Empty: the system's authorities.
    trusted: Option<Vec<CertificateDer<'static>>>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(shown)?;
        // A self-signed certificate is trusted by being named: webpki takes no authority for a server.
        if let Some(trusted) = self
            .trusted
            .as_ref()
            .filter(|all| all.iter().all(|one| **one != **shown))
        {
            let mut own = RootCertStore::empty();
            own.add_parsable_certificates(trusted.iter().cloned());
            let roots = if trusted.is_empty() { &*SYSTEM } else { &own };
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }
        if self.checks_name {
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, shown, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, shown, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

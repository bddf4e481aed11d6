//! TLS for database connections, with the verification that each libpq `sslmode` requires.

use std::path::Path;
use std::sync::{Arc, LazyLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::server::ParsedCertificate;
use rustls::sign::{SingleCertAndKey, public_key_to_spki};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use rustls_pki_types::{AlgorithmIdentifier, CertificateDer, ServerName, UnixTime};
use vigilmon_common::problem::Problems;
use vigilmon_runtime::tls;

use crate::tls::Certificate;

/// DER tags.
const BIT_STRING: u8 = 0x03;
const SEQUENCE: u8 = 0x30;

/// The system's root CAs, or Mozilla's if the system has none.
static SYSTEM: LazyLock<RootCertStore> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    }
    roots
});

/// Whether TLS or channel binding is used.
#[derive(Clone, Copy, Debug)]
pub(super) enum Requirement {
    Disable,
    Prefer,
    Require,
}

impl Requirement {
    pub(super) fn from_mode(mode: &str) -> Self {
        match mode {
            "disable" => Self::Disable,
            "allow" | "prefer" => Self::Prefer,
            _ => Self::Require,
        }
    }
}

/// The TLS settings for one server.
#[derive(Clone, Debug)]
pub(super) struct Tls {
    pub(super) requirement: Requirement,
    /// `sslnegotiation=direct`: start the handshake without an `SSLRequest`.
    pub(super) direct: bool,
    pub(super) config: ClientConfig,
}

/// The certificates loaded from the files that a URL specifies.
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
            (Some(cert), Some(key)) => {
                match Certificate::read_client(Path::new(cert), Path::new(key)) {
                    Ok(client) => files.client = Some(client),
                    Err(error) => problems.add(
                        place,
                        format!("sslcert and sslkey: {error}"),
                        error.remedy(),
                    ),
                }
            }
            _ => problems.add(place, "has only one of sslcert and sslkey", "specify both"),
        }
        files
    }

    /// The trusted certificates, followed by the client's.
    pub(super) fn certificates(&self) -> Vec<CertificateDer<'static>> {
        let client = self
            .client
            .iter()
            .flat_map(|it| it.certified().cert.clone());
        self.trusted
            .iter()
            .flatten()
            .cloned()
            .chain(client)
            .collect()
    }

    pub(super) fn tls(&self, mode: &str, direct: bool) -> Tls {
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let trusted = self
            .trusted
            .clone()
            .or(mode.starts_with("verify").then(Vec::new));
        let verifier = Verifier {
            // Anyone can get a certificate from a public CA, so system roots need a hostname check.
            checks_name: mode == "verify-full" || trusted.as_ref().is_some_and(Vec::is_empty),
            trusted,
            algorithms: provider.signature_verification_algorithms,
        };
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()
            .expect("the default provider has the default versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match &self.client {
            Some(client) => builder
                .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(client.certified()))),
            None => builder.with_no_client_auth(),
        };
        if direct {
            // PostgreSQL rejects a direct handshake without ALPN.
            config.alpn_protocols = vec![b"postgresql".to_vec()];
        }
        Tls {
            requirement: Requirement::from_mode(mode),
            direct,
            config,
        }
    }
}

#[derive(Debug)]
struct Verifier {
    /// `None` accepts any certificate. An empty list selects the system's CAs.
    trusted: Option<Vec<CertificateDer<'static>>>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    /// The public key of a certificate that webpki cannot parse as a server's, such as X.509
    /// version 1. Channel binding and pinning depend on verifying the handshake with this key.
    fn fallback_key(
        &self,
        certificate: &CertificateDer<'_>,
    ) -> Option<(AlgorithmIdentifier, Vec<u8>)> {
        if ParsedCertificate::try_from(certificate).is_ok() {
            return None;
        }
        // The parser for trust anchors supports version 1. Nothing is trusted through this store.
        let mut store = RootCertStore::empty();
        store.add(certificate.clone()).ok()?;
        let anchor = store.roots.pop()?;
        let (algorithm, rest) = split_der(SEQUENCE, &anchor.subject_public_key_info)?;
        let (bits, _) = split_der(BIT_STRING, rest)?;
        let mut key_types = self
            .algorithms
            .all
            .iter()
            .map(|one| one.public_key_alg_id());
        let key_type = key_types.find(|key_type| **key_type == *algorithm)?;
        // A bit string starts with its number of unused bits.
        Some((key_type, bits.strip_prefix(&[0])?.to_vec()))
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // Parsing rejects X.509 version 1, so parse only if there is something to verify.
        let parsed = || ParsedCertificate::try_from(end_entity);
        // Trust a listed self-signed certificate directly, because webpki rejects a CA certificate
        // as a server certificate.
        if let Some(trusted) = self
            .trusted
            .as_ref()
            .filter(|all| all.iter().all(|one| **one != **end_entity))
        {
            let mut custom_roots = RootCertStore::empty();
            custom_roots.add_parsable_certificates(trusted.iter().cloned());
            let roots = if trusted.is_empty() {
                &*SYSTEM
            } else {
                &custom_roots
            };
            verify_server_cert_signed_by_trust_anchor(
                &parsed()?,
                roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }
        if self.checks_name {
            verify_server_name(&parsed()?, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        end_entity: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some((key_type, key)) = self.fallback_key(end_entity) else {
            return verify_tls12_signature(message, end_entity, signature, &self.algorithms);
        };
        // rustls has no raw-key variant for TLS 1.2, where a scheme can map to several curves.
        let is_valid = self
            .algorithms
            .mapping
            .iter()
            .filter(|(scheme, _)| *scheme == signature.scheme)
            .flat_map(|(_, algorithms)| *algorithms)
            .filter(|algorithm| algorithm.public_key_alg_id() == key_type)
            .any(|algorithm| {
                algorithm
                    .verify_signature(&key, message, signature.signature())
                    .is_ok()
            });
        match is_valid {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        end_entity: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some((key_type, key)) = self.fallback_key(end_entity) else {
            return verify_tls13_signature(message, end_entity, signature, &self.algorithms);
        };
        let spki = public_key_to_spki(&key_type, key);
        verify_tls13_signature_with_raw_key(message, &spki, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The contents of the first DER element, which must have this tag, and the bytes after it.
fn split_der(tag: u8, der: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = match der.strip_prefix(&[tag])? {
        [length @ ..=0x7f, rest @ ..] | [0x81, length, rest @ ..] => (u16::from(*length), rest),
        [0x82, high, low, rest @ ..] => (u16::from_be_bytes([*high, *low]), rest),
        _ => return None,
    };
    rest.split_at_checked(length.into())
}

#[cfg(test)]
mod tests {
    use rcgen::{KeyPair, PublicKeyData};
    use rustls::sign::CertifiedKey;
    use rustls::version::{TLS12, TLS13};
    use rustls::{ServerConfig, SupportedProtocolVersion};
    use rustls_pki_types::PrivateKeyDer;
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    /// An X.509 version 1 certificate with only a serial number and a key.
    fn version_1(key: &KeyPair) -> CertificateDer<'static> {
        let sequence = |parts: &[&[u8]]| {
            let contents = parts.concat();
            [
                vec![SEQUENCE, u8::try_from(contents.len()).unwrap()],
                contents,
            ]
            .concat()
        };
        let (empty, spki) = (sequence(&[]), key.subject_public_key_info());
        let body = sequence(&[&[2, 1, 1], &empty.repeat(4), &spki]);
        sequence(&[&body, &empty, &[BIT_STRING, 1, 0]]).into()
    }

    async fn connects(
        tls: Tls,
        certificate: &CertificateDer<'static>,
        key: &KeyPair,
        version: &'static SupportedProtocolVersion,
    ) -> bool {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let key = provider.key_provider.load_private_key(key).unwrap();
        let pair = CertifiedKey::new(vec![certificate.clone()], key);
        let server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[version])
            .unwrap()
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(pair)));
        let (near, far) = tokio::io::duplex(1 << 16);
        let name = ServerName::try_from("localhost").unwrap();
        let (connected, _) = tokio::join!(
            TlsConnector::from(Arc::new(tls.config)).connect(name, near),
            TlsAcceptor::from(Arc::new(server)).accept(far),
        );
        connected.is_ok()
    }

    #[tokio::test]
    async fn a_version_1_certificate_needs_its_private_key_and_never_bypasses_verification() {
        // The one-byte lengths of `version_1` leave no room for a longer key.
        let generate = |()| KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let [key, other] = [(); 2].map(generate);
        let certificate = version_1(&key);
        let (pinned, foreign) = (vec![certificate.clone()], vec![version_1(&other)]);
        for version in [&TLS12, &TLS13] {
            for (mode, trusted, key, expected) in [
                ("require", None, &key, true),
                ("require", None, &other, false),
                ("verify-ca", Some(&pinned), &key, true),
                ("verify-ca", Some(&pinned), &other, false),
                ("require", Some(&foreign), &key, false),
                ("verify-full", Some(&pinned), &key, false),
            ] {
                let files = Files {
                    trusted: trusted.cloned(),
                    client: None,
                };
                let connected = connects(files.tls(mode, false), &certificate, key, version).await;
                assert_eq!(connected, expected, "{mode}, {version:?}");
            }
        }
    }
}

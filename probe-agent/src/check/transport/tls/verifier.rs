//! The certificate verifier of one handshake. It records its findings, because rustls errors cannot
//! carry them.

use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::{CertificateError, DigitallySignedStruct, SignatureScheme};
use rustls_pki_types::{
    CertificateDer, ServerName, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime,
};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::revocation::Listed;
use webpki::{EndEntityCert, RawPublicKeyEntity};

use super::trust::{Earliest, Trust};
use super::{certificate, unverified};
use crate::check::failure::Failure;

#[derive(Debug)]
pub(super) struct Verifier {
    trust: Arc<Trust>,
    insecure: bool,
    accepts_any_host: bool,
    /// The server's certificate, whether or not it was accepted.
    pub(super) leaf: OnceLock<CertificateDer<'static>>,
    pub(super) earliest: OnceLock<Earliest>,
    pub(super) listed: OnceLock<Listed>,
    pub(super) rejection: OnceLock<Failure>,
}

impl Verifier {
    pub(super) fn new(trust: &Arc<Trust>, insecure: bool, accepts_any_host: bool) -> Self {
        Self {
            trust: Arc::clone(trust),
            insecure,
            accepts_any_host,
            leaf: OnceLock::new(),
            earliest: OnceLock::new(),
            listed: OnceLock::new(),
            rejection: OnceLock::new(),
        }
    }

    fn algorithms(&self) -> &WebPkiSupportedAlgorithms {
        &self.trust.provider.signature_verification_algorithms
    }

    fn algorithms_of(
        &self,
        scheme: SignatureScheme,
    ) -> &'static [&'static dyn SignatureVerificationAlgorithm] {
        let mut mapping = self.algorithms().mapping.iter();
        match mapping.find(|(other, _)| *other == scheme) {
            Some((_, algorithms)) => algorithms,
            None => &[],
        }
    }

    /// Records the failure, and returns the error that selects the alert for the server.
    fn reject(&self, failure: Failure) -> rustls::Error {
        let error = match failure.outcome.reason().map(|reason| reason.code) {
            Some(ReasonCode::TlsExpired) => CertificateError::Expired,
            Some(ReasonCode::TlsNotYetValid) => CertificateError::NotValidYet,
            Some(ReasonCode::TlsWrongHost) => CertificateError::NotValidForName,
            Some(ReasonCode::TlsUntrusted) => CertificateError::UnknownIssuer,
            _ => CertificateError::BadSignature,
        };
        let _ = self.rejection.set(failure);
        error.into()
    }

    /// Decides on the handshake signature, which proves that the server has its certificate's key.
    /// An insecure check also accepts keys whose signatures cannot be verified.
    fn signature(
        &self,
        is_verified: bool,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let verifies = |key: &[u8]| {
            let mut algorithms = self.algorithms_of(signed.scheme).iter();
            algorithms.any(|algorithm| {
                algorithm
                    .verify_signature(key, message, signed.signature())
                    .is_ok()
            })
        };
        if is_verified || (self.insecure && certificate::is_key_proven(der, verifies)) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        let unsupported = certificate::read(der).and_then(|leaf| unverified::key_size(&leaf));
        Err(self.reject(unsupported.unwrap_or_else(|| {
            let text = "the server's private key does not match its certificate";
            Failure::down(ReasonCode::TlsHandshake, text)
                .with_hint("configure the server with a matching certificate and private key")
        })))
    }
}

/// The key of a certificate that `webpki` cannot parse, such as a directly trusted one of X.509
/// version 1.
fn raw_key(der: &CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'static>> {
    if EndEntityCert::try_from(der).is_ok() {
        return None;
    }
    let parsed = certificate::read(der)?;
    Some(parsed.public_key().raw.to_vec().into())
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let _ = self.leaf.set(leaf.clone().into_owned());
        let earliest = if self.insecure {
            certificate::validity(leaf).map(|validity| Earliest { validity, ca: None })
        } else {
            let name = (!self.accepts_any_host).then_some(server_name);
            let verified = self.trust.verify(leaf, intermediates, name, now);
            let (earliest, listed) = verified.map_err(|rejection| {
                if let Some(expired) = rejection.expired {
                    let _ = self.earliest.set(*expired);
                }
                self.reject(rejection.failure)
            })?;
            if let Some(listed) = listed {
                let _ = self.listed.set(listed);
            }
            Some(earliest)
        };
        if let Some(earliest) = earliest {
            let _ = self.earliest.set(earliest);
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let is_verified = match raw_key(der) {
            None => crypto::verify_tls12_signature(message, der, signed, self.algorithms()).is_ok(),
            Some(key) => RawPublicKeyEntity::try_from(&key).is_ok_and(|key| {
                let mut algorithms = self.algorithms_of(signed.scheme).iter();
                algorithms.any(|algorithm| {
                    key.verify_signature(*algorithm, message, signed.signature())
                        .is_ok()
                })
            }),
        };
        self.signature(is_verified, message, der, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = self.algorithms();
        let verified = match raw_key(der) {
            None => crypto::verify_tls13_signature(message, der, signed, algorithms),
            Some(key) => {
                crypto::verify_tls13_signature_with_raw_key(message, &key, signed, algorithms)
            }
        };
        self.signature(verified.is_ok(), message, der, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms().supported_schemes()
    }
}

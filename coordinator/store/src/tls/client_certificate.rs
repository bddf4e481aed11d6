//! Verifies that a client certificate matches its key, so that a mismatch is reported when the
//! monitor is saved instead of when its checks fail.

use rustls::crypto::aws_lc_rs;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, InconsistentKeys};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use vigilmon_common::monitor::ClientCertificate;

/// Validates a certificate and its key.
///
/// # Errors
/// Either cannot be parsed, or they do not match. The one-line message quotes neither.
pub fn check(client: &ClientCertificate) -> Result<(), String> {
    let certificates = CertificateDer::pem_slice_iter(client.certificate.as_bytes());
    let certificates = certificates.collect::<Result<Vec<_>, _>>();
    let certificates = certificates.map_err(|_| "the certificate cannot be read".to_owned())?;
    let key = PrivateKeyDer::from_pem_slice(client.key.expose().as_bytes());
    let key = key.map_err(|_| "the key cannot be read".to_owned())?;
    match pair(certificates, key) {
        Ok(_) => Ok(()),
        Err(rustls::Error::InconsistentKeys(_)) => {
            Err("the key does not match the certificate".to_owned())
        }
        Err(_) => Err("the certificate and key cannot be used for TLS".to_owned()),
    }
}

/// Combines a client certificate of any X.509 version with its key, if they match.
pub(super) fn pair(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, rustls::Error> {
    let key = aws_lc_rs::default_provider()
        .key_provider
        .load_private_key(key)?;
    let pair = CertifiedKey::new(chain, key);
    match pair.keys_match() {
        Ok(()) | Err(rustls::Error::InconsistentKeys(InconsistentKeys::Unknown)) => Ok(pair),
        // `webpki` reads only X.509 version 3. `openssl x509 -req` before 3.2 makes version 1, which servers accept.
        Err(rustls::Error::InvalidCertificate(CertificateError::Other(_))) => {
            match contains_public_key(&pair) {
                true => Ok(pair),
                false => Err(InconsistentKeys::KeyMismatch.into()),
            }
        }
        Err(error) => Err(error),
    }
}

/// Certificates of every version contain the DER of their `SubjectPublicKeyInfo` unchanged.
fn contains_public_key(pair: &CertifiedKey) -> bool {
    let (Some(certificate), Some(key)) = (pair.cert.first(), pair.key.public_key()) else {
        return false;
    };
    let key: &[u8] = key.as_ref();
    certificate.windows(key.len()).any(|part| part == key)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn self_signed_pem() -> (String, String) {
        let generated = rcgen::generate_simple_self_signed(["check".to_owned()]).unwrap();
        (generated.cert.pem(), generated.signing_key.serialize_pem())
    }

    #[test]
    fn a_mismatched_key_is_rejected() {
        let ((certificate, key), (_, other)) = (self_signed_pem(), self_signed_pem());
        let with = |key: String| ClientCertificate {
            certificate: certificate.clone(),
            key: key.into(),
        };
        assert_eq!(check(&with(key)), Ok(()));
        let error = check(&with(other)).unwrap_err();
        assert_eq!(error, "the key does not match the certificate");
    }
}

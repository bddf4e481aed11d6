//! A private CA that issues test certificates.

use std::fs;
use std::path::{Path, PathBuf};

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

/// A CA with a newly generated key.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

impl Authority {
    #[must_use]
    pub fn new() -> Self {
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key =
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key can be generated");
        let signed = authority
            .self_signed(&key)
            .expect("the certificate can be signed");
        Self {
            issuer: Issuer::new(authority, key),
            pem: signed.pem(),
        }
    }

    /// The CA certificate.
    #[must_use]
    pub fn pem(&self) -> &str {
        &self.pem
    }

    /// Writes a loopback certificate, customized by `change`, and its key to a directory.
    pub fn issue(
        &self,
        directory: &Path,
        change: impl FnOnce(&mut CertificateParams),
    ) -> [PathBuf; 2] {
        let names = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
        let mut params = CertificateParams::new(names).expect("the names are valid");
        change(&mut params);
        let key =
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key can be generated");
        let signed = params.signed_by(&key, &self.issuer);
        let signed = signed.expect("the certificate can be signed");
        let write = |name: &str, text: String| {
            let file = directory.join(name);
            fs::write(&file, text).expect("the directory is writable");
            file
        };
        [
            write("cert.pem", signed.pem()),
            write("key.pem", key.serialize_pem()),
        ]
    }
}

impl Default for Authority {
    fn default() -> Self {
        Self::new()
    }
}

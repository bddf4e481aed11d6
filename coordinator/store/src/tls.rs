//! The coordinator's built-in CA, created at the first start, and the server certificate that it
//! issues.
//!
//! Agents and the CLI trust `DATA/ca.pem`. `DATA/ca.key` (0600) signs the server certificate, which
//! is stored in `DATA/server.pem` (0600) and reissued when its names or the CA change. `machine`
//! determines the names, and `server_tls` selects between this certificate and the operator's.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::{fs, io};

use data_encoding::HEXLOWER;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};
use rustls_pki_types::CertificateDer;
use sha2::{Digest, Sha256};
use vigilmon_runtime::{files, volume};

pub mod client_certificate;
mod machine;
mod server_tls;

pub use machine::{host_name, server_names};
pub use server_tls::{Certificate, ServerTls};

/// The CA certificate's file in the data directory.
pub const CA_FILE: &str = "ca.pem";
pub const CA_KEY_FILE: &str = "ca.key";
/// The file with the generated server certificate and its key.
const SERVER_FILE: &str = "server.pem";
/// Increment this when the server certificate's contents change, so that stored ones are replaced.
const SERVER_PROFILE: u32 = 3;

/// The built-in CA cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read or written.
    #[error("cannot use {path}: {}", volume::explain_unreadable(.path, .error))]
    File { path: PathBuf, error: io::Error },
    /// A file cannot be parsed.
    #[error(
        "{path} is corrupt: {error}; restore it from a backup, or delete ca.pem and ca.key to \
         create a new CA, and then give the new CA certificate to every agent and CLI client"
    )]
    Damaged { path: PathBuf, error: String },
    /// Certificate generation failed.
    #[error("cannot create a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    /// rustls rejected the certificate.
    #[error("cannot use the certificate: {0}")]
    Rejected(#[from] rustls::Error),
}

/// The coordinator's built-in CA.
pub struct CertificateAuthority {
    pem: String,
    key: KeyPair,
}

impl CertificateAuthority {
    /// Loads the CA from a data directory, or creates it.
    ///
    /// # Errors
    /// A file cannot be read, written or parsed.
    pub fn open(data: &Path) -> Result<Self, TlsError> {
        let (cert_path, key_path) = (data.join(CA_FILE), data.join(CA_KEY_FILE));
        if !key_path.exists() && !cert_path.exists() {
            write(&key_path, new_ca_key()?.as_bytes(), 0o600)?;
        }
        let key_pem = read(&key_path)?;
        let damaged = |path: &Path, error: String| TlsError::Damaged {
            path: path.to_owned(),
            error,
        };
        let key = KeyPair::from_pem(&key_pem).map_err(|e| damaged(&key_path, e.to_string()))?;
        if !cert_path.exists() {
            // This is the first start, or that start was interrupted before writing the
            // certificate.
            write(
                &cert_path,
                new_ca_certificate(&key_pem)?.pem().as_bytes(),
                0o644,
            )?;
        }
        let pem = read(&cert_path)?;
        vigilmon_runtime::tls::certificates(pem.as_bytes(), CA_FILE)
            .map_err(|e| damaged(&cert_path, e.to_string()))?;
        Ok(Self { pem, key })
    }

    /// The CA certificate, which clients must trust.
    #[must_use]
    pub fn pem(&self) -> &str {
        &self.pem
    }

    /// The certificate that matches the CA key, in DER format, if the file contains one.
    pub fn der(&self) -> Option<Vec<u8>> {
        certificate_for_key(&self.pem, &self.key)
    }

    /// The CA's certificates and public key, independent of their file encoding.
    pub(crate) fn public_parts(&self) -> Vec<u8> {
        let certificates = vigilmon_runtime::tls::certificates(self.pem.as_bytes(), CA_FILE);
        let certificates = certificates.iter().flatten().flat_map(|one| one.iter());
        certificates
            .chain(self.key.public_key_raw())
            .copied()
            .collect()
    }

    /// Returns the stored server certificate if it is for exactly these names and addresses.
    /// Otherwise issues and stores a new one.
    ///
    /// # Errors
    /// The certificate cannot be created or written.
    pub fn kept_certificate(&self, data: &Path, names: &[String]) -> Result<Certificate, TlsError> {
        let path = data.join(SERVER_FILE);
        // PEM parsers ignore text before the first block. The next start compares this header.
        let authority = HEXLOWER.encode(&Sha256::digest(self.pem.as_bytes()));
        let header = format!(
            "Names: {}\nAuthority: {authority}\nProfile: {SERVER_PROFILE}\n",
            names.join(" ")
        );
        if let Some(kept) = load_stored(&path, &header) {
            return Ok(kept);
        }
        let (cert, key) = self.sign(names)?;
        let text = format!("{header}{}{}", cert.pem(), key.serialize_pem());
        write(&path, text.as_bytes(), 0o600)?;
        tracing::info!(names = names.join(" "), "gRPC certificate created");
        server_certificate(&cert, &key)
    }

    fn sign(&self, names: &[String]) -> Result<(rcgen::Certificate, KeyPair), TlsError> {
        let mut leaf = CertificateParams::new(Vec::new())?;
        for name in names {
            leaf.subject_alt_names.push(match name.parse::<IpAddr>() {
                Ok(address) => SanType::IpAddress(address),
                Err(_) => SanType::DnsName(name.as_str().try_into()?),
            });
        }
        leaf.distinguished_name = DistinguishedName::new();
        leaf.distinguished_name
            .push(DnType::CommonName, "vigilmon coordinator");
        leaf.extended_key_usages
            .push(rcgen::ExtendedKeyUsagePurpose::ServerAuth);
        // A host without a real-time clock starts in 1970, and its agents must still connect.
        leaf.not_before = rcgen::date_time_ymd(1970, 1, 1);
        // RFC 5280 requires it, and strict verifiers reject a certificate without it.
        leaf.use_authority_key_identifier_extension = true;
        let key = new_key()?;
        let issuer = Issuer::new(params(), &self.key);
        let cert = leaf.signed_by(&key, &issuer)?;
        Ok((cert, key))
    }
}

/// The curve is explicit, because rcgen's default changes between versions. P-256 has the fastest handshakes.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

/// A new CA key in PEM format.
pub fn new_ca_key() -> Result<String, rcgen::Error> {
    Ok(new_key()?.serialize_pem())
}

/// A self-signed certificate for a CA key in PEM format.
pub fn new_ca_certificate(key: &str) -> Result<rcgen::Certificate, rcgen::Error> {
    params().self_signed(&KeyPair::from_pem(key)?)
}

/// The certificate in a PEM file that belongs to a CA key, in DER format. The file may also
/// contain other certificates, in any order.
pub fn certificate_for_key(pem: &str, key: &KeyPair) -> Option<Vec<u8>> {
    find_ca(pem, params().self_signed(key).ok()?.der())
}

/// Whether a PEM file contains a certificate that is interchangeable with `der`.
pub fn contains_ca(pem: &str, der: &[u8]) -> bool {
    find_ca(pem, der).is_some()
}

/// Compares the subject and the public key, so that a certificate that was signed again matches.
fn find_ca(pem: &str, der: &[u8]) -> Option<Vec<u8>> {
    let anchor = |der: &[u8]| {
        let mut store = rustls::RootCertStore::empty();
        store.add(CertificateDer::from(der)).ok()?;
        store.roots.pop()
    };
    let expected = anchor(der)?;
    let in_file = vigilmon_runtime::tls::certificates(pem.as_bytes(), CA_FILE).ok()?;
    let mut in_file = in_file.iter().map(|certificate| certificate.to_vec());
    in_file.find(|der| anchor(der).as_ref() == Some(&expected))
}

/// Loads the certificate if its file starts with `header`. A corrupt file counts as missing.
fn load_stored(path: &Path, header: &str) -> Option<Certificate> {
    let text = fs::read_to_string(path).ok()?;
    let pem = text.strip_prefix(header)?.as_bytes();
    let chain = vigilmon_runtime::tls::certificates(pem, SERVER_FILE).ok()?;
    let key = vigilmon_runtime::tls::private_key(pem, SERVER_FILE).ok()?;
    Certificate::new(chain, key).ok()
}

fn server_certificate(cert: &rcgen::Certificate, key: &KeyPair) -> Result<Certificate, TlsError> {
    let key = rustls_pki_types::PrivateKeyDer::try_from(key.serialize_der())
        .map_err(|e| rustls::Error::General(e.to_owned()))?;
    Ok(Certificate::new(vec![cert.der().clone()], key)?)
}

/// The CA's parameters. They are constant, so signing does not need to parse its certificate.
fn params() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::CommonName, "Vigilmon coordinator authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn read(path: &Path) -> Result<String, TlsError> {
    fs::read_to_string(path).map_err(|error| TlsError::File {
        path: path.to_owned(),
        error,
    })
}

fn write(path: &Path, bytes: &[u8], mode: u32) -> Result<(), TlsError> {
    files::replace(path, bytes, mode).map_err(|error| TlsError::File {
        path: path.to_owned(),
        error,
    })
}

/// The coordinator's basic names: loopback, `host` and the listen address.
#[must_use]
pub fn own_names(listen: SocketAddr, host: Option<String>) -> Vec<String> {
    let mut names = vec![
        "localhost".to_owned(),
        "127.0.0.1".to_owned(),
        "::1".to_owned(),
    ];
    names.extend(host.filter(|h| !h.is_empty()));
    if !listen.ip().is_unspecified() {
        names.push(listen.ip().to_string());
    }
    names.sort();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_server_certificate_is_valid_for_a_clock_that_starts_in_1970() {
        let directory = tempfile::tempdir().unwrap();
        let authority = CertificateAuthority::open(directory.path()).unwrap();
        let (leaf, _) = authority.sign(&["localhost".to_owned()]).unwrap();
        let (_, parsed) = x509_parser::parse_x509_certificate(leaf.der()).unwrap();
        assert_eq!(parsed.validity().not_before.timestamp(), 0);
    }

    #[test]
    fn the_ca_is_created_once_and_reused() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        let created = CertificateAuthority::open(dir.path()).unwrap();
        let reopened = CertificateAuthority::open(dir.path()).unwrap();
        assert_eq!(created.pem(), reopened.pem());
        reopened
            .kept_certificate(dir.path(), &["localhost".to_owned(), "::1".to_owned()])
            .unwrap();
        use std::os::unix::fs::PermissionsExt;
        let mode = fs::metadata(dir.path().join(CA_KEY_FILE))
            .unwrap()
            .permissions()
            .mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn the_server_certificate_is_reused_until_its_names_or_the_ca_change() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(SERVER_FILE);
        let start = |names: &[&str]| {
            let names: Vec<_> = names.iter().map(|name| (*name).to_owned()).collect();
            let authority = CertificateAuthority::open(dir.path()).unwrap();
            let certificate = authority.kept_certificate(dir.path(), &names).unwrap();
            assert!(names.iter().all(|name| certificate.is_for(name)));
            fs::read(&file).unwrap()
        };
        let first = start(&["10.0.0.5", "::1", "mon.example.org"]);
        assert_eq!(start(&["10.0.0.5", "::1", "mon.example.org"]), first);
        let changed = start(&["10.0.0.6"]);
        assert_ne!(changed, first);

        fs::write(&file, &changed[..changed.len() / 2]).unwrap();
        let repaired = start(&["10.0.0.6"]);
        assert_ne!(repaired, changed, "a damaged certificate is regenerated");
        fs::remove_file(dir.path().join(CA_FILE)).unwrap();
        fs::remove_file(dir.path().join(CA_KEY_FILE)).unwrap();
        assert_ne!(
            start(&["10.0.0.6"]),
            repaired,
            "the new CA issues a new certificate"
        );
        use std::os::unix::fs::PermissionsExt;
        let mode = fs::metadata(&file).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn the_built_in_ca_certificate_is_selected_from_a_bundle() {
        let dir = tempfile::tempdir().unwrap();
        let own = CertificateAuthority::open(dir.path()).unwrap();
        let other = new_ca_certificate(&new_ca_key().unwrap()).unwrap().pem();
        let der_with = |pem: &str| {
            fs::write(dir.path().join(CA_FILE), pem).unwrap();
            CertificateAuthority::open(dir.path()).unwrap().der()
        };
        assert_eq!(
            der_with(&format!("{other}{}", own.pem())).unwrap(),
            own.der().unwrap()
        );
        assert_eq!(der_with(&other), None);
    }

    #[test]
    fn an_interrupted_first_start_is_completed() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        CertificateAuthority::open(dir.path()).unwrap();
        fs::remove_file(dir.path().join(CA_FILE)).unwrap();
        let again = CertificateAuthority::open(dir.path()).unwrap();
        again
            .kept_certificate(dir.path(), &["localhost".to_owned()])
            .unwrap();
        assert!(dir.path().join(CA_FILE).exists());
    }

    #[test]
    fn the_error_for_a_corrupt_ca_includes_the_file_and_the_fix() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(CA_FILE), "no certificate").unwrap();
        fs::write(dir.path().join(CA_KEY_FILE), "no key").unwrap();
        let error = CertificateAuthority::open(dir.path())
            .err()
            .unwrap()
            .to_string();
        assert!(
            error.contains("ca.key") && error.contains("backup"),
            "{error}"
        );
    }

    #[test]
    fn the_server_certificate_passes_strict_verification_with_openssl() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        let authority = CertificateAuthority::open(dir.path()).unwrap();
        let names = ["localhost".to_owned()];
        authority.kept_certificate(dir.path(), &names).unwrap();
        let verified = std::process::Command::new(vigilmon_tests::programs::system("openssl"))
            .args(["verify", "-x509_strict", "-purpose", "sslserver"])
            .args(["-CAfile", CA_FILE, SERVER_FILE])
            .current_dir(dir.path())
            .output()
            .unwrap();
        assert!(verified.status.success(), "{verified:?}");
    }

    #[test]
    fn a_server_certificate_from_an_earlier_version_is_replaced() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(SERVER_FILE);
        let authority = CertificateAuthority::open(dir.path()).unwrap();
        let start = || {
            let names = ["localhost".to_owned()];
            authority.kept_certificate(dir.path(), &names).unwrap();
            fs::read_to_string(&file).unwrap()
        };
        let earlier = start().replace(&format!("Profile: {SERVER_PROFILE}\n"), "");
        fs::write(&file, &earlier).unwrap();
        assert_ne!(start(), earlier);
    }
}

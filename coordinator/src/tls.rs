//! TLS of the coordinator's servers: an authority of its own, made at the first start.
//!
//! `DATA/ca.pem` is what agents and the CLI trust; `DATA/ca.key` (0600) signs the server's certificate.
//! That one is kept in `DATA/server.pem` (0600) and made anew when its names or the authority are others.
//! What names it has is `machine`'s. The operator's certificates and what a server shows are `server_tls`'s, the
//! accept loop is `accept`'s.

use std::fs;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};
use rustls_pki_types::CertificateDer;
use sha2::{Digest, Sha256};
use vigilmon_runtime::{files, volume};

mod accept;
pub(crate) mod client_certificate;
mod machine;
mod server_tls;

pub use accept::{Secure, accept};
pub(crate) use machine::host_name;
pub use machine::server_names;
pub use server_tls::{Certificate, CertificateError, ServerTls};

/// The file of the authority's certificate within the data folder.
pub const CA_FILE: &str = "ca.pem";
pub(crate) const CA_KEY_FILE: &str = "ca.key";
/// The file of the server's own certificate and its key.
const SERVER_FILE: &str = "server.pem";
/// Increment this when the server certificate's extensions change, so that stored ones are replaced.
const SERVER_PROFILE: u32 = 2;

/// The coordinator's authority cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read or written.
    #[error("cannot use {path}: {}", volume::explain_unreadable(.path, .error))]
    File {
        /// Which.
        path: PathBuf,
        /// What is wrong.
        error: io::Error,
    },
    /// A file holds something else.
    #[error(
        "{path} is corrupt: {error}; restore it from a backup, or delete ca.pem and ca.key to \
         create a new CA, and then give the new CA certificate to every agent and CLI client"
    )]
    Damaged {
        /// Which.
        path: PathBuf,
        /// What is wrong.
        error: String,
    },
    /// No certificate could be made.
    #[error("cannot create a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    /// The certificate was refused.
    #[error("cannot use the certificate: {0}")]
    Refused(#[from] rustls::Error),
}

/// The coordinator's own authority.
pub struct Authority {
    pem: String,
    key: KeyPair,
}

impl Authority {
    /// The authority of a data folder; made when there is none.
    ///
    /// # Errors
    /// A file cannot be read, written or understood.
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
            // The first start, or one that was cut off before anybody could be given it.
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

    /// The authority's certificate: what the other end must trust.
    #[must_use]
    pub fn pem(&self) -> &str {
        &self.pem
    }

    /// The certificate that belongs to its key, in DER format, if the file contains one.
    pub(crate) fn der(&self) -> Option<Vec<u8>> {
        certificate_for_key(&self.pem, &self.key)
    }

    /// Its certificate and the public half of its key, however their files are encoded.
    pub(crate) fn public_parts(&self) -> Vec<u8> {
        let certificates = vigilmon_runtime::tls::certificates(self.pem.as_bytes(), CA_FILE);
        let certificates = certificates.iter().flatten().flat_map(|one| one.iter());
        certificates
            .chain(self.key.public_key_raw())
            .copied()
            .collect()
    }

    /// The server's certificate for these names and addresses: the one of before while it is for the
    /// same ones, else a new one in its place.
    ///
    /// # Errors
    /// The certificate cannot be made or written.
    pub fn kept_certificate(&self, data: &Path, names: &[String]) -> Result<Certificate, TlsError> {
        let path = data.join(SERVER_FILE);
        // What stands before the blocks of a PEM file is for people; here also for the next start.
        let authority = Sha256::digest(self.pem.as_bytes());
        let authority: String = authority.iter().map(|b| format!("{b:02x}")).collect();
        let head = format!(
            "Names: {}\nAuthority: {authority}\nProfile: {SERVER_PROFILE}\n",
            names.join(" ")
        );
        if let Some(kept) = kept(&path, &head) {
            return Ok(kept);
        }
        let (cert, key) = self.sign(names)?;
        let text = format!("{head}{}{}", cert.pem(), key.serialize_pem());
        write(&path, text.as_bytes(), 0o600)?;
        tracing::info!(names = names.join(" "), "gRPC certificate created");
        served(&cert, &key)
    }

    /// A new certificate for these names and addresses.
    ///
    /// # Errors
    /// The certificate cannot be made.
    pub fn certificate(&self, names: &[String]) -> Result<Certificate, TlsError> {
        let (cert, key) = self.sign(names)?;
        served(&cert, &key)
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
        // RFC 5280 requires it, and strict verifiers reject a certificate without it.
        leaf.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate()?;
        let issuer = Issuer::new(params(), &self.key);
        let cert = leaf.signed_by(&key, &issuer)?;
        Ok((cert, key))
    }
}

/// A new CA key in PEM format.
pub(crate) fn new_ca_key() -> Result<String, rcgen::Error> {
    Ok(KeyPair::generate()?.serialize_pem())
}

/// A self-signed certificate for a CA key in PEM format.
pub(crate) fn new_ca_certificate(key: &str) -> Result<rcgen::Certificate, rcgen::Error> {
    params().self_signed(&KeyPair::from_pem(key)?)
}

/// The certificate in a PEM file that belongs to a CA key, in DER format. The file may also
/// contain other certificates, in any order.
pub(crate) fn certificate_for_key(pem: &str, key: &KeyPair) -> Option<Vec<u8>> {
    find_ca(pem, params().self_signed(key).ok()?.der())
}

/// Whether a PEM file contains a certificate that is interchangeable with `der`.
pub(crate) fn contains_ca(pem: &str, der: &[u8]) -> bool {
    find_ca(pem, der).is_some()
}

/// Compares the subject and the public key, so that a certificate that was signed again matches.
fn find_ca(pem: &str, der: &[u8]) -> Option<Vec<u8>> {
    let anchor = |der: &[u8]| {
        let mut store = rustls::RootCertStore::empty();
        store.add(CertificateDer::from(der)).ok()?;
        store.roots.pop()
    };
    let wanted = anchor(der)?;
    let in_file = vigilmon_runtime::tls::certificates(pem.as_bytes(), CA_FILE).ok()?;
    let mut in_file = in_file.iter().map(|certificate| certificate.to_vec());
    in_file.find(|der| anchor(der).as_ref() == Some(&wanted))
}

/// The certificate in a file that begins so; one that is damaged is as good as none.
fn kept(path: &Path, head: &str) -> Option<Certificate> {
    let text = fs::read_to_string(path).ok()?;
    let pem = text.strip_prefix(head)?.as_bytes();
    let chain = vigilmon_runtime::tls::certificates(pem, SERVER_FILE).ok()?;
    let key = vigilmon_runtime::tls::private_key(pem, SERVER_FILE).ok()?;
    Certificate::new(chain, key).ok()
}

fn served(cert: &rcgen::Certificate, key: &KeyPair) -> Result<Certificate, TlsError> {
    let key = rustls_pki_types::PrivateKeyDer::try_from(key.serialize_der())
        .map_err(|e| rustls::Error::General(e.to_owned()))?;
    Ok(Certificate::new(vec![cert.der().clone()], key)?)
}

/// The authority's parameters; always the same, so that its certificate need not be parsed to sign.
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

/// The names that a coordinator answers to: this machine's and those of its listener.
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
    fn an_authority_is_made_once_and_kept() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        let made = Authority::open(dir.path()).unwrap();
        let kept = Authority::open(dir.path()).unwrap();
        assert_eq!(made.pem(), kept.pem());
        kept.certificate(&["localhost".to_owned(), "::1".to_owned()])
            .unwrap();
        use std::os::unix::fs::PermissionsExt;
        let mode = fs::metadata(dir.path().join(CA_KEY_FILE))
            .unwrap()
            .permissions()
            .mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn the_servers_certificate_is_kept_until_its_names_or_the_authority_change() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(SERVER_FILE);
        let start = |names: &[&str]| {
            let names: Vec<_> = names.iter().map(|name| (*name).to_owned()).collect();
            let authority = Authority::open(dir.path()).unwrap();
            let shown = authority.kept_certificate(dir.path(), &names).unwrap();
            assert!(names.iter().all(|name| shown.is_for(name)));
            fs::read(&file).unwrap()
        };
        let first = start(&["10.0.0.5", "::1", "mon.example.org"]);
        assert_eq!(start(&["10.0.0.5", "::1", "mon.example.org"]), first);
        let changed = start(&["10.0.0.6"]);
        assert_ne!(changed, first);

        fs::write(&file, &changed[..changed.len() / 2]).unwrap();
        let mended = start(&["10.0.0.6"]);
        assert_ne!(mended, changed, "a damaged file is no reason not to start");
        fs::remove_file(dir.path().join(CA_FILE)).unwrap();
        fs::remove_file(dir.path().join(CA_KEY_FILE)).unwrap();
        assert_ne!(start(&["10.0.0.6"]), mended, "by the new authority");
        use std::os::unix::fs::PermissionsExt;
        let mode = fs::metadata(&file).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn the_own_certificate_is_selected_from_a_bundle() {
        let dir = tempfile::tempdir().unwrap();
        let own = Authority::open(dir.path()).unwrap();
        let other = new_ca_certificate(&new_ca_key().unwrap()).unwrap().pem();
        let der_with = |pem: &str| {
            fs::write(dir.path().join(CA_FILE), pem).unwrap();
            Authority::open(dir.path()).unwrap().der()
        };
        assert_eq!(
            der_with(&format!("{other}{}", own.pem())).unwrap(),
            own.der().unwrap()
        );
        assert_eq!(der_with(&other), None);
    }

    #[test]
    fn a_first_start_that_was_cut_off_is_made_good() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        Authority::open(dir.path()).unwrap();
        fs::remove_file(dir.path().join(CA_FILE)).unwrap();
        let again = Authority::open(dir.path()).unwrap();
        again.certificate(&["localhost".to_owned()]).unwrap();
        assert!(dir.path().join(CA_FILE).exists());
    }

    #[test]
    fn a_damaged_authority_is_named_with_the_remedy() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(CA_FILE), "no certificate").unwrap();
        fs::write(dir.path().join(CA_KEY_FILE), "no key").unwrap();
        let error = Authority::open(dir.path()).err().unwrap().to_string();
        assert!(
            error.contains("ca.key") && error.contains("backup"),
            "{error}"
        );
    }

    #[test]
    fn the_server_certificate_passes_strict_verification_with_openssl() {
        vigilmon_runtime::tls::install_provider();
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::open(dir.path()).unwrap();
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
        let authority = Authority::open(dir.path()).unwrap();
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

//! TLS: one provider for the whole process, and files of certificates and keys.

use std::error::Error;
use std::io;
use std::path::{Path, PathBuf};

use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use vigilmon_common::text;

/// Makes aws-lc-rs the provider of the process. Every start calls it first; more calls are
/// harmless.
pub fn install_provider() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
}

/// What to do where [`refused_name`] finds one.
pub const NAME_REMEDY: &str = "add the name to `names` in the [grpc] section of the coordinator's config file (or to \
     VIGILMON_GRPC_NAMES) and restart the coordinator, or connect using a name that is in its \
     certificate";

/// What to do where [`is_plain`] holds of a coordinator.
pub const PLAIN_REMEDY: &str =
    "check that this is the gRPC port (8441 by default), not the HTTP port";

/// The name or address by which a server was called and that its certificate does not have, where that
/// is why a connection failed.
#[must_use]
pub fn refused_name(error: &(dyn Error + 'static)) -> Option<String> {
    use rustls::CertificateError::{NotValidForName, NotValidForNameContext};
    match of_tls(error)? {
        rustls::Error::InvalidCertificate(NotValidForNameContext { expected, .. }) => {
            Some(expected.to_str().into_owned())
        }
        rustls::Error::InvalidCertificate(NotValidForName) => {
            Some("the requested hostname".to_owned())
        }
        _ => None,
    }
}

/// Whether a connection failed because the other side speaks no TLS.
#[must_use]
pub fn is_plain(error: &(dyn Error + 'static)) -> bool {
    matches!(of_tls(error), Some(rustls::Error::InvalidMessage(_)))
}

/// Whether a connection failed because no authority that is trusted here vouches for the server.
#[must_use]
pub fn is_of_unknown_authority(error: &(dyn Error + 'static)) -> bool {
    use rustls::CertificateError::{BadSignature, UnknownIssuer};
    matches!(
        of_tls(error),
        Some(rustls::Error::InvalidCertificate(
            UnknownIssuer | BadSignature
        ))
    )
}

/// What TLS said, among the causes of an error.
fn of_tls<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    let mut next = Some(error);
    while let Some(error) = next {
        // An I/O error hides the one that it was made of from those who ask for its source.
        let inner = error
            .downcast_ref::<io::Error>()
            .and_then(io::Error::get_ref);
        let of_tls = match inner {
            Some(inner) => inner.downcast_ref(),
            None => error.downcast_ref(),
        };
        if of_tls.is_some() {
            return of_tls;
        }
        next = error.source();
    }
    None
}

/// A certificate or key that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum InvalidPem {
    /// The file cannot be read.
    #[error("cannot read {path}: {error}")]
    Unreadable {
        /// Which file.
        path: PathBuf,
        /// What is wrong.
        error: std::io::Error,
    },
    /// It holds no PEM block of that sort.
    #[error("{what} contains no PEM-encoded {sort}")]
    Empty {
        /// Which file or setting.
        what: String,
        /// `certificate` or `private key`.
        sort: &'static str,
    },
}

/// Reads all of a file as text of PEM blocks, in UTF-8 whatever an editor or a shell made of it.
///
/// # Errors
/// It cannot be read.
pub fn read(path: &Path) -> Result<Vec<u8>, InvalidPem> {
    let bytes = std::fs::read(path).map_err(|error| InvalidPem::Unreadable {
        path: path.to_owned(),
        error,
    })?;
    let text = text::decode(&bytes).map(|text| text.into_owned().into_bytes());
    Ok(text.unwrap_or(bytes))
}

/// The certificates in `pem`; `what` names it in errors.
///
/// # Errors
/// There is none, or one is malformed.
pub fn certificates(pem: &[u8], what: &str) -> Result<Vec<CertificateDer<'static>>, InvalidPem> {
    let empty = || InvalidPem::Empty {
        what: what.to_owned(),
        sort: "certificate",
    };
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let found = found.map_err(|_| empty())?;
    if found.is_empty() {
        Err(empty())
    } else {
        Ok(found)
    }
}

/// The private key in `pem`; `what` names it in errors.
///
/// # Errors
/// There is none, or it is malformed.
pub fn private_key(pem: &[u8], what: &str) -> Result<PrivateKeyDer<'static>, InvalidPem> {
    PrivateKeyDer::from_pem_slice(pem).map_err(|_| InvalidPem::Empty {
        what: what.to_owned(),
        sort: "private key",
    })
}

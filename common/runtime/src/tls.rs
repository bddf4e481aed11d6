//! Installs the TLS crypto provider, classifies TLS errors, and loads PEM certificates and keys.

use std::error::Error;
use std::io;
use std::path::{Path, PathBuf};

use rustls::AlertDescription;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use vigilmon_model::text;

use crate::tls_failure::causes;

/// Installs aws-lc-rs as the process-wide provider. Call it first at startup. Idempotent.
pub fn install_provider() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
}

/// The hint for a hostname mismatch found by [`refused_name`].
pub const NAME_REMEDY: &str = "add the name to `names` in the [grpc] section of the coordinator's config file (or to \
     VIGILMON_GRPC_NAMES) and restart the coordinator, or connect using a name that is in its \
     certificate (behind a proxy, in the proxy's certificate)";

/// The hint for a coordinator connection error that matches [`is_plain`].
pub const PLAIN_REMEDY: &str =
    "check that this is the gRPC port (8441 by default), not the HTTP port";

/// The hint for a coordinator connection error that matches [`lacks_http2`].
pub const HTTP2_REMEDY: &str =
    "enable HTTP/2 in the reverse proxy, or connect to the gRPC port (8441 by default)";

/// The requested hostname or address, if the connection failed because the certificate does not
/// cover it.
#[must_use]
pub fn refused_name(error: &(dyn Error + 'static)) -> Option<String> {
    use rustls::CertificateError::{NotValidForName, NotValidForNameContext};
    match find_tls_error(error)? {
        rustls::Error::InvalidCertificate(NotValidForNameContext { expected, .. }) => {
            Some(expected.to_str().into_owned())
        }
        rustls::Error::InvalidCertificate(NotValidForName) => {
            Some("the requested hostname".to_owned())
        }
        _ => None,
    }
}

/// Whether a connection failed because the peer does not use TLS.
#[must_use]
pub fn is_plain(error: &(dyn Error + 'static)) -> bool {
    matches!(
        find_tls_error(error),
        Some(rustls::Error::InvalidMessage(_))
    )
}

/// Whether a connection failed because no trusted CA signed the server's certificate.
#[must_use]
pub fn is_of_unknown_authority(error: &(dyn Error + 'static)) -> bool {
    use rustls::CertificateError::{BadSignature, UnknownIssuer};
    matches!(
        find_tls_error(error),
        Some(rustls::Error::InvalidCertificate(
            UnknownIssuer | BadSignature
        ))
    )
}

/// Whether a connection failed because of any fault in the server's certificate.
#[must_use]
pub fn has_invalid_certificate(error: &(dyn Error + 'static)) -> bool {
    matches!(
        find_tls_error(error),
        Some(rustls::Error::InvalidCertificate(_))
    )
}

/// Whether a gRPC connection failed because the server rejected or ignored the request for HTTP/2
/// (ALPN).
#[must_use]
pub fn lacks_http2(error: &(dyn Error + 'static)) -> bool {
    // tonic does not export the type of this error.
    const IGNORED: &str = "HTTP/2 was not negotiated.";
    received_alert(error) == Some(AlertDescription::NoApplicationProtocol)
        || causes(error).any(|cause| cause.to_string() == IGNORED)
}

/// The TLS alert with which the server ended the connection, if any.
#[must_use]
pub fn received_alert(error: &(dyn Error + 'static)) -> Option<AlertDescription> {
    match find_tls_error(error)? {
        rustls::Error::AlertReceived(alert) => Some(*alert),
        _ => None,
    }
}

/// Finds the TLS error among the causes of `error`.
fn find_tls_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    let mut next = Some(error);
    while let Some(error) = next {
        // `io::Error::source` skips the error that it wraps.
        let inner = error
            .downcast_ref::<io::Error>()
            .and_then(io::Error::get_ref);
        let tls_error = match inner {
            Some(inner) => inner.downcast_ref(),
            None => error.downcast_ref(),
        };
        if tls_error.is_some() {
            return tls_error;
        }
        next = error.source();
    }
    None
}

/// A certificate or key that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum InvalidPem {
    #[error("cannot read {path}: {error}")]
    Unreadable {
        path: PathBuf,
        error: std::io::Error,
    },
    /// The input has no PEM block of the expected type.
    #[error("{what} contains no PEM-encoded {sort}")]
    Empty {
        /// The name of the file or setting.
        what: String,
        /// `certificate` or `private key`.
        sort: &'static str,
    },
}

/// Reads a PEM file, and converts it to UTF-8 if it was saved in another encoding.
pub fn read(path: &Path) -> Result<Vec<u8>, InvalidPem> {
    let bytes = std::fs::read(path).map_err(|error| InvalidPem::Unreadable {
        path: path.to_owned(),
        error,
    })?;
    let text = text::decode(&bytes).map(|text| text.into_owned().into_bytes());
    Ok(text.unwrap_or(bytes))
}

/// Parses the certificates in `pem`. `origin` identifies the input in errors.
///
/// # Errors
/// There is no certificate, or one is malformed.
pub fn certificates(pem: &[u8], origin: &str) -> Result<Vec<CertificateDer<'static>>, InvalidPem> {
    let empty = || InvalidPem::Empty {
        what: origin.to_owned(),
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

/// Parses the private key in `pem`. `origin` identifies the input in errors.
///
/// # Errors
/// The key is missing or malformed.
pub fn private_key(pem: &[u8], origin: &str) -> Result<PrivateKeyDer<'static>, InvalidPem> {
    PrivateKeyDer::from_pem_slice(pem).map_err(|_| InvalidPem::Empty {
        what: origin.to_owned(),
        sort: "private key",
    })
}

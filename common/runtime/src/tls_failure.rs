//! Describes TLS errors of outgoing notifications in plain words. The messages of rustls contain
//! debug output, such as `UnknownIssuer`.

use std::error::Error;
use std::io;
use std::iter::successors;

use rustls::{AlertDescription, CertificateError};
use rustls_pki_types::UnixTime;
use vigilmon_model::time::Time;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TlsFailure {
    pub cause: String,
    pub remedy: &'static str,
}

impl TlsFailure {
    /// Describes the TLS error among the causes of `error`, if there is one. `trust_remedy` explains
    /// how to trust a certificate for this kind of connection.
    #[must_use]
    pub fn of(error: &(dyn Error + 'static), trust_remedy: &'static str) -> Option<Self> {
        let error = causes(error).find_map(|it| it.downcast_ref::<rustls::Error>())?;
        let (cause, remedy) = match error {
            rustls::Error::InvalidCertificate(error) => {
                let (problem, remedy) = certificate_problem(error, trust_remedy);
                let cause = format!("the server's certificate {problem}");
                return Some(Self { cause, remedy });
            }
            rustls::Error::InvalidMessage(_) => (
                "the server did not respond with TLS",
                "check the scheme and the port of the URL",
            ),
            rustls::Error::AlertReceived(AlertDescription::CertificateRequired) => (
                "the server requires a client certificate",
                "use an endpoint that does not require mTLS",
            ),
            rustls::Error::AlertReceived(AlertDescription::UnrecognisedName) => (
                "the server has no certificate for this hostname",
                "check the hostname of the URL",
            ),
            _ => (
                "the TLS handshake failed",
                "check that the server supports TLS 1.2 or 1.3, has a certificate for this \
                 hostname and does not require a client certificate",
            ),
        };
        let cause = cause.to_owned();
        Some(Self { cause, remedy })
    }
}

/// An error followed by its causes, including those that an I/O error hides from `source`.
pub fn causes<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    successors(Some(error), |&error| {
        match error
            .downcast_ref::<io::Error>()
            .and_then(io::Error::get_ref)
        {
            Some(inner) => Some(inner as &(dyn Error + 'static)),
            None => error.source(),
        }
    })
}

/// Whether the server's own certificate is marked as a CA, as `openssl req -x509` does by default.
#[must_use]
pub fn is_ca_certificate(error: &CertificateError) -> bool {
    // rustls does not export the type of this error.
    matches!(error, CertificateError::Other(other) if other.to_string().contains("CaUsedAsEndEntity"))
}

fn certificate_problem(
    error: &CertificateError,
    trust_remedy: &'static str,
) -> (String, &'static str) {
    const RENEW: &str = "renew the certificate, or correct the coordinator's clock";
    const CLOCKS: &str = "check the clocks of the coordinator and the certificate's issuer";
    const NAME: &str = "use a hostname that the certificate lists as a subject alternative name \
        (SAN), or reissue the certificate with this one";
    match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => (
            "is not trusted: it is self-signed, its CA is unknown, or an intermediate certificate \
             is missing"
                .to_owned(),
            trust_remedy,
        ),
        _ if is_ca_certificate(error) => (
            "is not trusted: it is a self-signed or CA certificate".to_owned(),
            trust_remedy,
        ),
        CertificateError::ExpiredContext { not_after, .. } => {
            (format!("expired at {}", timestamp(*not_after)), RENEW)
        }
        CertificateError::Expired => ("has expired".to_owned(), RENEW),
        CertificateError::NotValidYetContext { not_before, .. } => (
            format!("is not valid until {}", timestamp(*not_before)),
            CLOCKS,
        ),
        CertificateError::NotValidYet => ("is not valid yet".to_owned(), CLOCKS),
        CertificateError::NotValidForNameContext { expected, .. } => (
            format!("is not valid for the name {}", expected.to_str()),
            NAME,
        ),
        CertificateError::NotValidForName => ("is not valid for this name".to_owned(), NAME),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => (
            "is not a server certificate".to_owned(),
            "reissue it with the serverAuth extended key usage",
        ),
        _ => (
            "or its chain is malformed or uses an unsupported feature".to_owned(),
            "reissue it as an X.509 version 3 certificate with a subject alternative name (SAN), \
             a SHA-256 signature, and an ECDSA key or an RSA key of at least 2048 bits",
        ),
    }
}

fn timestamp(at: UnixTime) -> String {
    let seconds = i64::try_from(at.as_secs()).unwrap_or_default();
    Time::from_secs(seconds).to_rfc3339().replace(".000Z", "Z")
}

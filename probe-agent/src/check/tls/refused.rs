//! Why a handshake failed, in words and with a remedy.
//!
//! The libraries' own errors name internal states ("CaUsedAsEndEntity"); whoever runs the server
//! needs to know what to change there.

use std::io;

use rustls::{AlertDescription, CertificateError, PeerIncompatible};
use rustls_pki_types::CertificateDer;
use vigilmon_common::certificate::Validity;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;
use x509_parser::certificate::X509Certificate;
use x509_parser::x509::X509Version;

use super::certificate::{read, short_key, shown, time, validity};
use crate::check::failure::{self, Failure};

/// What switches the verification off.
const TAKE_ANY: &str = "to skip verification, use --insecure";
/// What a server must speak.
const MODERN: &str = "enable TLS 1.2 or 1.3 on the server, with ECDHE and AES-GCM or ChaCha20";

/// What to do about a server that may speak TLS only after a word without it.
pub(in crate::check) const PLAIN_FIRST: &str = "if this port uses STARTTLS, monitor the server's \
    implicit TLS port, such as 465 or 993";

/// The outcome of a handshake that failed. `sent` are the certificates of the server.
pub(super) fn failed(error: &io::Error, host: &str, sent: &[CertificateDer<'_>]) -> Failure {
    let inner = error
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<rustls::Error>());
    let Some(inner) = inner else {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            return handshake("connection closed during the TLS handshake").with_hint(PLAIN_FIRST);
        }
        return failure::broken(error, "during the TLS handshake");
    };
    if let Some(failure) = wants_certificate(error) {
        return failure;
    }
    match inner {
        rustls::Error::InvalidCertificate(error) => certificate(error, host, sent),
        rustls::Error::InvalidMessage(_) => {
            handshake("the server did not respond with TLS").with_hint(PLAIN_FIRST)
        }
        // After its certificate came, ciphers are settled: what is missing is ours.
        rustls::Error::AlertReceived(AlertDescription::HandshakeFailure) if !sent.is_empty() => {
            no_client_certificate()
        }
        rustls::Error::AlertReceived(alert) => alerted(*alert, host),
        rustls::Error::PeerIncompatible(
            PeerIncompatible::ServerDoesNotSupportTls12Or13
            | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig,
        ) => old_version(),
        rustls::Error::PeerIncompatible(_) | rustls::Error::PeerMisbehaved(_) => {
            handshake("the server does not comply with TLS 1.2 or 1.3").with_hint(MODERN)
        }
        // Written by us, in words.
        rustls::Error::General(text) => handshake(text.as_str())
            .with_hint("configure the server with a matching certificate and private key"),
        other => handshake(format!("the TLS handshake failed: {other}")),
    }
}

/// Whether a connection ended because the server wants to know its clients. Over TLS 1.3 it says so
/// after the handshake, when the client has sent its request already.
pub(in crate::check) fn wants_certificate(error: &io::Error) -> Option<Failure> {
    let inner = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    let rustls::Error::AlertReceived(alert) = inner else {
        return None;
    };
    match alert {
        AlertDescription::CertificateRequired
        | AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::UnknownCA
        | AlertDescription::AccessDenied => Some(no_client_certificate()),
        AlertDescription::CertificateExpired => Some(refused_client("has expired")),
        AlertDescription::CertificateRevoked => Some(refused_client("was revoked")),
        _ => None,
    }
}

fn no_client_certificate() -> Failure {
    handshake("the server requires a trusted client certificate").with_hint(
        "set --client-cert and --client-key to a certificate that the server trusts, or monitor \
         a port that does not require mTLS",
    )
}

/// The server took a look at the certificate of the check.
fn refused_client(why: &str) -> Failure {
    handshake(format!(
        "the server rejected the client certificate because it {why}"
    ))
    .with_hint("specify a new certificate with --client-cert and --client-key")
}

fn handshake(text: impl Into<String>) -> Failure {
    Failure::down(ReasonCode::TlsHandshake, text)
}

fn old_version() -> Failure {
    handshake("the server supports only TLS 1.1 or older, which browsers reject").with_hint(MODERN)
}

/// What the server said when it ended the handshake.
fn alerted(alert: AlertDescription, host: &str) -> Failure {
    match alert {
        AlertDescription::ProtocolVersion => old_version(),
        // Servers say the same for a name that they do not know and for want of a common cipher.
        AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity => {
            let text = format!(
                "the server rejected the TLS handshake: it has only outdated ciphers or no \
                 certificate for {host}"
            );
            handshake(text).with_hint(MODERN)
        }
        AlertDescription::UnrecognisedName => handshake(format!(
            "the server does not recognize the name {host} (SNI)"
        ))
        .with_hint("use the site's hostname in the URL, and select the address with --connect-to"),
        AlertDescription::InternalError => {
            handshake("the server reported an internal error during the TLS handshake")
                .with_hint("check the server's logs")
        }
        other => handshake(format!("the server aborted the TLS handshake: {other:?}")),
    }
}

/// Why a certificate was refused.
fn certificate(error: &CertificateError, host: &str, sent: &[CertificateDer<'_>]) -> Failure {
    let leaf = sent.first();
    let valid = leaf.and_then(validity);
    match error {
        CertificateError::Expired => expired(valid.map(|valid| valid.not_after), valid),
        CertificateError::ExpiredContext { not_after, .. } => {
            expired(Some(time(*not_after)), valid)
        }
        CertificateError::NotValidYet => early(valid.map(|valid| valid.not_before)),
        CertificateError::NotValidYetContext { not_before, .. } => early(Some(time(*not_before))),
        CertificateError::NotValidForNameContext { presented, .. } => {
            let names = presented.iter().take(3).map(|name| plain_name(name));
            let names = names.collect::<Vec<_>>().join(", ");
            let names = if names.is_empty() {
                "no hostname".to_owned()
            } else {
                names
            };
            let text = format!("certificate is for {names}, not {host}");
            Failure::down(ReasonCode::TlsWrongHost, text)
        }
        CertificateError::NotValidForName => {
            let text = format!("certificate is not valid for {host}");
            Failure::down(ReasonCode::TlsWrongHost, text)
        }
        other => match leaf.and_then(read) {
            Some(leaf) => untrusted(other, &leaf, sent.get(1..).unwrap_or_default()),
            None => handshake("certificate cannot be parsed").with_hint(TAKE_ANY),
        },
    }
}

fn expired(at: Option<Time>, own: Option<Validity>) -> Failure {
    let on = at.map(|at| format!(" on {}", day(at))).unwrap_or_default();
    let is_own = at.is_none() || at == own.map(|own| own.not_after);
    let text = match is_own {
        true => format!("certificate expired{on}"),
        false => format!("a CA certificate in the server's chain expired{on}"),
    };
    Failure::down(ReasonCode::TlsExpired, text)
}

fn early(at: Option<Time>) -> Failure {
    let before = at.map(|at| format!(" before {}", day(at)));
    let text = format!("certificate is not valid{}", before.unwrap_or_default());
    Failure::down(ReasonCode::TlsNotYetValid, text)
}

/// Why nobody who is trusted vouches for a certificate that can be read.
fn untrusted(
    error: &CertificateError,
    leaf: &X509Certificate<'_>,
    others: &[CertificateDer<'_>],
) -> Failure {
    let untrusted = |text: String, hint: &str| {
        Failure::down(ReasonCode::TlsUntrusted, text).with_hint(format!("{hint}; {TAKE_ANY}"))
    };
    if leaf.version() != X509Version::V3 {
        let text = "certificate uses an outdated version of X.509 that cannot list hostnames";
        return untrusted(text.to_owned(), "obtain a new certificate");
    }
    if let Some(bits) = short_key(leaf) {
        let text = format!("certificate key is too short ({bits} bits)");
        return untrusted(
            text,
            "obtain a certificate with a key of at least 2048 bits",
        );
    }
    if leaf.issuer() == leaf.subject() {
        let text = "certificate is self-signed and not trusted";
        return untrusted(text.to_owned(), "trust it with --tls-ca FILE");
    }
    match error {
        CertificateError::UnknownIssuer => {}
        // An authority of a trusted one's name but not its key is a stranger as well.
        CertificateError::BadSignature => {
            let issuer = shown(leaf.issuer());
            let text = format!("certificate signature does not match the trusted CA {issuer}");
            return untrusted(text, "obtain a certificate from a trusted CA");
        }
        CertificateError::Revoked => {
            return untrusted(
                "certificate was revoked".to_owned(),
                "obtain a new certificate",
            );
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            let text = "certificate is not valid for server authentication".to_owned();
            return untrusted(text, "obtain a server certificate");
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. } => {
            let text = "certificate uses an outdated signature algorithm, such as SHA-1".to_owned();
            return untrusted(text, "obtain a new certificate");
        }
        _ if leaf.is_ca() => {
            let text = "certificate is a CA certificate, not a server certificate".to_owned();
            return untrusted(text, "obtain a server certificate");
        }
        other => {
            return untrusted(
                format!("certificate is not trusted: {other}"),
                "renew the certificate",
            );
        }
    }
    match last_issuer(leaf, others) {
        Issuer::Sent(root) => {
            let text = format!("certificate is not trusted: unknown root CA {root}");
            untrusted(text, "trust this CA with --tls-ca FILE")
        }
        Issuer::Missing(name) => {
            let text = format!(
                "certificate is not trusted: {name} is a private root CA or an intermediate CA \
                 that the server does not send"
            );
            let hint = "configure the server with the full chain (often fullchain.pem), or trust \
                your private CA with --tls-ca FILE";
            untrusted(text, hint)
        }
    }
}

/// Where the way from a certificate to its authorities ends.
enum Issuer {
    /// At a root that the server sent.
    Sent(String),
    /// At one that it did not send.
    Missing(String),
}

fn last_issuer(leaf: &X509Certificate<'_>, others: &[CertificateDer<'_>]) -> Issuer {
    let others: Vec<X509Certificate<'_>> = others.iter().filter_map(read).collect();
    let mut last = leaf;
    // Each certificate is passed once at most, so a circle ends too.
    for _ in 0..=others.len() {
        if last.issuer() == last.subject() {
            return Issuer::Sent(shown(last.subject()));
        }
        match others.iter().find(|other| other.subject() == last.issuer()) {
            Some(issuer) => last = issuer,
            None => break,
        }
    }
    Issuer::Missing(shown(last.issuer()))
}

fn day(at: Time) -> String {
    at.to_rfc3339().chars().take(10).collect()
}

/// `DnsName("a.example")` as people write it.
fn plain_name(presented: &str) -> &str {
    let quoted = presented.split('"').nth(1);
    quoted.unwrap_or(presented)
}

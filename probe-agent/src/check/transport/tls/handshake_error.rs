//! Translates TLS handshake errors into readable reasons with a fix.
//!
//! Library errors such as `CaUsedAsEndEntity` describe internal states, but the server's operator
//! needs to know what to change.

use std::io;

use rustls::{AlertDescription, PeerIncompatible};
use vigilmon_model::outcome::ReasonCode;

use crate::check::failure::{self, Failure};

/// The reason for an alert that rejects a missing or untrusted client certificate.
pub(super) const CERTIFICATE_REQUIRED: &str = "the server requires a trusted client certificate";
/// The hint for an unsupported TLS version or cipher.
const MODERN_TLS_HINT: &str =
    "enable TLS 1.2 or 1.3 on the server, with ECDHE and AES-GCM or ChaCha20";

/// The hint for a server that may require STARTTLS.
pub(in crate::check) const STARTTLS_HINT: &str = "if this port uses STARTTLS, use --smtp, --imap or \
    --pop3 with --starttls";

/// Port 443 uses TLS, and a proxy that routes by SNI closes the connection for an unknown name.
const SNI_ROUTING_HINT: &str =
    "if a proxy routes by SNI, check its route and backend for this hostname";

/// The outcome of a handshake that failed. `requested` is whether the server had requested a client
/// certificate. Rejected server certificates are explained by [`super::unverified`].
pub(super) fn failed(
    error: &io::Error,
    host: &str,
    is_https_port: bool,
    requested: bool,
) -> Failure {
    let inner = error
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<rustls::Error>());
    let Some(inner) = inner else {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            let hint = if is_https_port {
                SNI_ROUTING_HINT
            } else {
                STARTTLS_HINT
            };
            return handshake("connection closed during the TLS handshake").with_hint(hint);
        }
        let broken = failure::broken(error, "during the TLS handshake");
        // A proxy that closes without reading the ClientHello resets the connection.
        return match is_https_port && error.kind() == io::ErrorKind::ConnectionReset {
            true => broken.with_hint(SNI_ROUTING_HINT),
            false => broken,
        };
    };
    if let Some(failure) = client_certificate_alert(error).filter(|_| requested) {
        return failure;
    }
    match inner {
        rustls::Error::NoCertificatesPresented => handshake("the server sent no certificate")
            .with_hint("configure the server with a certificate"),
        rustls::Error::InvalidMessage(_) => {
            handshake("the server did not respond with TLS").with_hint(STARTTLS_HINT)
        }
        // Ciphers were already negotiated, so the cause must be the client certificate.
        rustls::Error::AlertReceived(AlertDescription::HandshakeFailure) if requested => {
            no_client_certificate()
        }
        rustls::Error::AlertReceived(alert) => alert_failure(*alert, host),
        rustls::Error::PeerIncompatible(
            PeerIncompatible::ServerDoesNotSupportTls12Or13
            | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig,
        ) => old_version(),
        rustls::Error::PeerIncompatible(_) | rustls::Error::PeerMisbehaved(_) => {
            handshake("the server does not comply with TLS 1.2 or 1.3").with_hint(MODERN_TLS_HINT)
        }
        rustls::Error::DecryptError => {
            handshake("a TLS record from the server cannot be decrypted")
                .with_hint("check for a proxy or firewall that modifies TLS traffic")
        }
        _ => handshake("the server sent an unexpected or malformed TLS handshake message")
            .with_hint("inspect the handshake with `openssl s_client`"),
    }
}

/// The failure for an alert about a missing or rejected client certificate. With TLS 1.3, that
/// alert arrives after the handshake, when the client has already sent its request.
pub(in crate::check) fn client_certificate_alert(error: &io::Error) -> Option<Failure> {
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
        AlertDescription::CertificateExpired => Some(client_certificate_rejected("has expired")),
        AlertDescription::CertificateRevoked => Some(client_certificate_rejected("was revoked")),
        _ => None,
    }
}

fn no_client_certificate() -> Failure {
    handshake(CERTIFICATE_REQUIRED).with_hint(
        "set --client-cert and --client-key to a certificate that the server trusts, or monitor \
         a port that does not require mTLS",
    )
}

/// The failure for a client certificate that the server rejected for a stated reason.
fn client_certificate_rejected(reason: &str) -> Failure {
    handshake(format!(
        "the server rejected the client certificate because it {reason}"
    ))
    .with_hint("specify a new certificate with --client-cert and --client-key")
}

fn handshake(text: impl Into<String>) -> Failure {
    Failure::down(ReasonCode::TlsHandshake, text)
}

fn old_version() -> Failure {
    handshake("the server supports only TLS 1.1 or older, which browsers reject")
        .with_hint(MODERN_TLS_HINT)
}

/// The failure for the alert with which the server aborted the handshake.
fn alert_failure(alert: AlertDescription, host: &str) -> Failure {
    match alert {
        AlertDescription::ProtocolVersion => old_version(),
        // Servers send the same alert for an unknown name and for no shared cipher.
        AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity => {
            let text = format!(
                "the server rejected the TLS handshake: it has no certificate for {host}, an \
                 unsupported key type or curve, or only outdated ciphers"
            );
            handshake(text).with_hint(
                "see what the server negotiates with `openssl s_client`; the agent supports TLS 1.2 \
                 or 1.3 with AES-GCM or ChaCha20, ECDHE on X25519, P-256, P-384 or P-521, and RSA, \
                 ECDSA or Ed25519 keys, but not DHE, X448, Ed448, Brainpool or RSA-PSS keys",
            )
        }
        AlertDescription::UnrecognisedName => handshake(format!(
            "the server does not recognize the name {host} (SNI)"
        ))
        .with_hint("use the site's hostname in the URL, and select the address with --connect-to"),
        AlertDescription::InternalError => {
            handshake("the server reported an internal error during the TLS handshake")
                .with_hint("check the server's logs")
        }
        AlertDescription::NoApplicationProtocol => {
            handshake("the server supports none of the offered application protocols (ALPN)")
                .with_hint(
                    "check that the port serves the monitor's protocol; gRPC requires HTTP/2",
                )
        }
        other => {
            let text = format!(
                "the server aborted the TLS handshake with {}",
                alert_name(other)
            );
            handshake(text).with_hint("check the server's logs")
        }
    }
}

/// An alert's number, with its description if it is a common one (RFC 8446, section 6).
fn alert_name(alert: AlertDescription) -> String {
    let description = match alert {
        AlertDescription::UnexpectedMessage => " (unexpected message)",
        AlertDescription::BadRecordMac => " (bad record MAC)",
        AlertDescription::IllegalParameter => " (illegal parameter)",
        AlertDescription::AccessDenied => " (access denied)",
        AlertDescription::DecodeError => " (decode error)",
        AlertDescription::DecryptError => " (decrypt error)",
        AlertDescription::MissingExtension => " (missing extension)",
        AlertDescription::UnsupportedExtension => " (unsupported extension)",
        _ => "",
    };
    format!("alert {}{description}", u8::from(alert))
}

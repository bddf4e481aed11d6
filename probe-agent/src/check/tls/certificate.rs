//! What a certificate says about itself.
//!
//! Reads any certificate, also of versions and with keys that the verifier refuses. Nothing here
//! trusts what it reads.

use rustls_pki_types::{CertificateDer, UnixTime};
use vigilmon_common::certificate::Validity;
use vigilmon_common::time::Time;
use x509_parser::certificate::X509Certificate;
use x509_parser::public_key::PublicKey;
use x509_parser::x509::X509Name;

/// Sizes of RSA keys, in bits, whose signatures can be verified.
const RSA_VERIFIED: std::ops::RangeInclusive<usize> = 2048..=8192;
/// Longest name of an authority in a reason, in characters.
const NAME_MAX: usize = 60;

/// The end of a certificate's validity; `None` for one that cannot be read.
pub(in crate::check) fn not_after(certificate: &CertificateDer<'_>) -> Option<Time> {
    validity(certificate).map(|validity| validity.not_after)
}

/// From when to when a certificate is valid; `None` for one that cannot be read.
pub(super) fn validity(certificate: &CertificateDer<'_>) -> Option<Validity> {
    let validity = read(certificate)?.validity().clone();
    let time = |at: x509_parser::time::ASN1Time| Time::from_secs(at.timestamp());
    Some(Validity {
        not_before: time(validity.not_before),
        not_after: time(validity.not_after),
    })
}

/// A time of the TLS library.
pub(super) fn time(at: UnixTime) -> Time {
    Time::from_secs(i64::try_from(at.as_secs()).unwrap_or(i64::MAX))
}

/// A certificate's parts; `None` for one that cannot be read.
pub(super) fn read<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    let parsed = x509_parser::parse_x509_certificate(certificate);
    parsed.ok().map(|(_, parsed)| parsed)
}

/// Whether the server has shown that it holds the key of its certificate, or cannot be asked to:
/// signatures by short or unusual keys are not verified by any library in use.
pub(super) fn is_key_proven(
    certificate: &CertificateDer<'_>,
    verifies: impl Fn(&[u8]) -> bool,
) -> bool {
    let Some(certificate) = read(certificate) else {
        return true;
    };
    let key = certificate.public_key();
    verifies(&key.subject_public_key.data)
        || match key.parsed() {
            Ok(PublicKey::RSA(rsa)) => !RSA_VERIFIED.contains(&rsa.key_size()),
            Ok(PublicKey::EC(_)) => false,
            _ => true,
        }
}

/// The size in bits of an RSA key that is too short for the verifier.
pub(super) fn short_key(certificate: &X509Certificate<'_>) -> Option<usize> {
    match certificate.public_key().parsed() {
        Ok(PublicKey::RSA(rsa)) => Some(rsa.key_size()).filter(|bits| bits < RSA_VERIFIED.start()),
        _ => None,
    }
}

/// How people call an authority: its common name, else its organisation, else all that it says.
pub(super) fn shown(name: &X509Name<'_>) -> String {
    let mut parts = name.iter_common_name().chain(name.iter_organization());
    let part = parts.find_map(|part| part.as_str().ok());
    let text = part.map_or_else(|| name.to_string(), str::to_owned);
    let clean = |c: char| if c.is_control() { '\u{fffd}' } else { c };
    let mut shown: String = text.chars().map(clean).take(NAME_MAX).collect();
    if text.chars().nth(NAME_MAX).is_some() {
        shown.push('…');
    }
    if shown.is_empty() {
        shown.push_str("an unnamed CA");
    }
    shown
}

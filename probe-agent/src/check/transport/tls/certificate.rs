//! Extracts names, validity and key details from X.509 certificates.
//!
//! It also parses versions and key types that the verifier rejects, and makes no trust decisions.

use std::net::IpAddr;

use aws_lc_rs::digest;
use rustls_pki_types::{CertificateDer, UnixTime};
use vigilmon_model::certificate::Validity;
use vigilmon_model::text::truncate_after;
use vigilmon_model::time::Time;
use vigilmon_model::trace::ServerCertificate;
use x509_parser::asn1_rs::FromDer;
use x509_parser::certificate::{X509Certificate, X509CertificateParser};
use x509_parser::extensions::{CRLDistributionPoints, DistributionPointName, GeneralName};
use x509_parser::nom::Parser;
use x509_parser::oid_registry::OID_X509_EXT_CRL_DISTRIBUTION_POINTS;
use x509_parser::public_key::PublicKey;
use x509_parser::x509::X509Name;

/// Sizes of RSA keys, in bits, whose signatures can be verified.
const RSA_VERIFIED: std::ops::RangeInclusive<usize> = 2048..=8192;
/// The maximum length of a name quoted from a certificate, in characters.
const NAME_MAX: usize = 60;

pub(super) type Parsed<'a> = X509Certificate<'a>;

/// The end of a certificate's validity; `None` for one that cannot be read.
pub(in crate::check) fn not_after(certificate: &CertificateDer<'_>) -> Option<Time> {
    validity(certificate).map(|validity| validity.not_after)
}

/// A certificate's fingerprint, names and expiry. `None` if it cannot be parsed.
pub(in crate::check) fn identify(der: &CertificateDer<'_>) -> Option<ServerCertificate> {
    let parsed = skim(der)?;
    let hash = digest::digest(&digest::SHA256, der);
    let subject = common_name(&parsed).map(printable);
    let subject = subject.or_else(|| alt_names(&read(der)?).into_iter().next());
    Some(ServerCertificate {
        fingerprint: u64::from_be_bytes(*hash.as_ref().first_chunk()?),
        subject: subject.unwrap_or_else(|| display_name(parsed.subject())),
        issuer: display_name(parsed.issuer()),
        not_after: period(&parsed).not_after,
    })
}

/// A certificate's validity period. `None` if it cannot be parsed.
pub(super) fn validity(certificate: &CertificateDer<'_>) -> Option<Validity> {
    skim(certificate).as_ref().map(period)
}

pub(super) fn period(certificate: &Parsed<'_>) -> Validity {
    let validity = certificate.validity();
    Validity {
        not_before: Time::from_secs(validity.not_before.timestamp()),
        not_after: Time::from_secs(validity.not_after.timestamp()),
    }
}

/// Converts a rustls timestamp.
pub(super) fn time(at: UnixTime) -> Time {
    Time::from_secs(i64::try_from(at.as_secs()).unwrap_or(i64::MAX))
}

/// Parses a certificate.
pub(super) fn read<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    let parsed = x509_parser::parse_x509_certificate(certificate);
    parsed.ok().map(|(_, parsed)| parsed)
}

/// Like [`read`], without decoding the contents of extensions, which a successful check does not need.
pub(super) fn skim<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    let mut parser = X509CertificateParser::new().with_deep_parse_extensions(false);
    parser.parse(certificate).ok().map(|(_, parsed)| parsed)
}

/// Whether the server proved possession of its private key. Also true for short or unusual keys,
/// whose signatures no library in use can verify.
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

/// The size in bits of an RSA key that is too short or too long for the verifier.
pub(super) fn unsupported_key_size(certificate: &Parsed<'_>) -> Option<usize> {
    match certificate.public_key().parsed() {
        Ok(PublicKey::RSA(rsa)) => Some(rsa.key_size()).filter(|bits| !RSA_VERIFIED.contains(bits)),
        _ => None,
    }
}

pub(super) fn is_self_issued(certificate: &Parsed<'_>) -> bool {
    certificate.issuer() == certificate.subject()
}

/// Such as `intermediate CA R3`.
pub(super) fn ca_name(ca: &Parsed<'_>) -> String {
    let role = if is_self_issued(ca) {
        "root"
    } else {
        "intermediate"
    };
    format!("{role} CA {}", display_name(ca.subject()))
}

/// Whether there is a subjectAltName extension, even a malformed one.
pub(super) fn has_alt_names(certificate: &Parsed<'_>) -> bool {
    !matches!(certificate.subject_alternative_name(), Ok(None))
}

/// The hostnames and IP addresses in subjectAltName.
pub(super) fn alt_names(certificate: &Parsed<'_>) -> Vec<String> {
    let Ok(Some(extension)) = certificate.subject_alternative_name() else {
        return Vec::new();
    };
    let names = extension.value.general_names.iter();
    let names = names.filter_map(|name| match name {
        GeneralName::DNSName(name) => Some(printable(name)),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let ip = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            ip.ok().map(|ip| ip.to_string())
        }
        _ => None,
    });
    names.collect()
}

/// The first `http://` URL of a revocation list. It also works after [`skim`].
pub(super) fn list_url(certificate: &Parsed<'_>) -> Option<String> {
    let mut extensions = certificate.extensions().iter();
    let extension = extensions.find(|it| it.oid == OID_X509_EXT_CRL_DISTRIBUTION_POINTS)?;
    let (_, points) = CRLDistributionPoints::from_der(extension.value).ok()?;
    let names = points
        .iter()
        .filter_map(|it| match it.distribution_point.as_ref()? {
            DistributionPointName::FullName(names) => Some(names),
            DistributionPointName::NameRelativeToCRLIssuer(_) => None,
        });
    names.flatten().find_map(|name| {
        let GeneralName::URI(url) = name else {
            return None;
        };
        let is_http = url.split_once("://")?.0.eq_ignore_ascii_case("http");
        is_http.then(|| (*url).to_owned())
    })
}

/// The last common name, which is the most specific one.
pub(super) fn common_name<'a>(certificate: &'a Parsed<'_>) -> Option<&'a str> {
    certificate
        .subject()
        .iter_common_name()
        .last()?
        .as_str()
        .ok()
}

pub(super) fn common_name_matches(certificate: &Parsed<'_>, host: &str) -> bool {
    common_name(certificate).is_some_and(|pattern| matches_host(pattern, host))
}

/// As in curl, a wildcard matches exactly one label, needs two more, and matches no IP address.
fn matches_host(pattern: &str, host: &str) -> bool {
    let [pattern, host] = [pattern, host].map(|name| name.trim_suffix('.'));
    if let Ok(ip) = host.parse::<IpAddr>() {
        return pattern.parse() == Ok(ip);
    }
    match (pattern.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, parent))) => {
            domain.contains('.') && domain.eq_ignore_ascii_case(parent)
        }
        _ => pattern.eq_ignore_ascii_case(host),
    }
}

/// A display name: the common name, else the organization, else the full distinguished name.
pub(super) fn display_name(name: &X509Name<'_>) -> String {
    let mut parts = name.iter_common_name().chain(name.iter_organization());
    let part = parts.find_map(|part| part.as_str().ok());
    let text = part.map_or_else(|| name.to_string(), str::to_owned);
    match text.is_empty() {
        true => "(unnamed)".to_owned(),
        false => printable(&text),
    }
}

/// Text from a certificate, truncated and without control characters.
pub(super) fn printable(text: &str) -> String {
    truncate_after(text, NAME_MAX).replace(char::is_control, "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_common_name_matches_only_its_host() {
        for (pattern, host, expected) in [
            ("NAS.example", "nas.example.", true),
            ("*.lab.example", "nas.lab.example", true),
            ("192.0.2.1", "192.0.2.1", true),
            ("*.lab.example", "a.nas.lab.example", false),
            ("*.lab.example", "lab.example", false),
            ("*.example", "nas.example", false),
            ("*.0.2.1", "192.0.2.1", false),
            ("nas.example\0.test", "nas.example", false),
        ] {
            assert_eq!(matches_host(pattern, host), expected, "{pattern} {host}");
        }
    }
}

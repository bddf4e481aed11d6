//! Explains why a server's certificate was rejected: which certificate is at fault, and the fix.

use rustls_pki_types::CertificateDer;
use vigilmon_model::certificate::Validity;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::text::abbreviated_to;
use vigilmon_model::time::Time;
use webpki::{EndEntityCert, Error};
use x509_parser::x509::{X509Name, X509Version};

use super::certificate::{
    Parsed, alt_names, ca_name, common_name, common_name_matches, display_name, has_alt_names,
    is_self_issued, period, printable, time, unsupported_key_size,
};
use super::trust::{Earliest, Rejection};
use super::trust_store::is_built_in;
use super::unsupported::{constrains_directory_names, critical_policy, excludes_hostname};
use crate::check::failure::Failure;

const SKIP_VERIFICATION: &str = "to skip verification, use --insecure";
/// Maximum number of a certificate's hostnames in a reason.
const NAMES_SHOWN: usize = 3;

pub(super) fn unparsable() -> Failure {
    Failure::down(ReasonCode::TlsHandshake, "certificate cannot be parsed")
        .with_hint(SKIP_VERIFICATION)
}

/// The failure for a trusted certificate that is not valid for `host`.
pub(super) fn wrong_host(leaf: &Parsed<'_>, host: &str) -> Failure {
    let wrong_host = |text: String| Failure::down(ReasonCode::TlsWrongHost, text);
    if !has_alt_names(leaf) {
        let text = "certificate has no subjectAltName";
        let reissue = "reissue it with the host in subjectAltName (openssl: -addext subjectAltName=DNS:NAME, or IP:ADDRESS)";
        return match common_name(leaf).map(printable) {
            Some(name) if common_name_matches(leaf, host) => {
                wrong_host(format!("{text}, only the common name {name}")).with_hint(format!(
                    "{reissue}, or pass the server's own certificate to --tls-ca"
                ))
            }
            Some(name) => wrong_host(format!("{text}, and its common name is {name}, not {host}"))
                .with_hint(reissue),
            None => wrong_host(text.to_owned()).with_hint(reissue),
        };
    }
    let all = alt_names(leaf);
    let names = match all.len() {
        0 => "no hostname".to_owned(),
        _ => abbreviated_to(all.iter().map(String::as_str), NAMES_SHOWN),
    };
    wrong_host(format!("certificate is for {names}, not {host}")).with_hint(
        "add the host to the certificate's subjectAltName, or monitor one of the certificate's \
         names and select the server with --connect-to",
    )
}

/// The failure for a server certificate whose key cannot be verified.
pub(super) fn key_size(leaf: &Parsed<'_>) -> Option<Failure> {
    let bits = unsupported_key_size(leaf)?;
    Some(untrusted(
        format!("certificate key is too {} ({bits} bits)", extreme(bits)),
        "obtain a certificate with an RSA key of 2048 to 8192 bits",
    ))
}

/// The failure for a certificate without a valid path. `sent` are the server's other certificates,
/// and `trusted` are the trusted CAs that any of them names as its issuer.
pub(super) fn chain<'a>(
    error: &Error,
    leaf: &Parsed<'a>,
    sent: &[Parsed<'a>],
    trusted: &[Parsed<'a>],
) -> Rejection {
    let chain = Chain::new(leaf, sent, trusted);
    match error {
        Error::CertExpired { not_after, .. } => chain.expired(time(*not_after)),
        Error::CertNotValidYet { not_before, .. } => chain.not_yet_valid(time(*not_before)).into(),
        // The validity period ends before it starts, as with `openssl x509 -days -1`.
        Error::InvalidCertValidity => {
            let mut periods = std::iter::once(leaf).chain(chain.cas()).map(period);
            let empty = periods.find(|period| period.not_after < period.not_before);
            chain.expired(empty.unwrap_or_else(|| period(leaf)).not_after)
        }
        _ => key_size(leaf)
            .unwrap_or_else(|| chain.untrusted(error))
            .into(),
    }
}

/// A server's certificate and the CAs that it leads to by name. Nothing here is verified.
struct Chain<'a> {
    leaf: &'a Parsed<'a>,
    /// The CAs that the server sent, closest to the leaf first, without unrelated certificates.
    sent: Vec<&'a Parsed<'a>>,
    trusted: Vec<&'a Parsed<'a>>,
}

impl<'a> Chain<'a> {
    fn new(leaf: &'a Parsed<'a>, sent: &'a [Parsed<'a>], trusted: &'a [Parsed<'a>]) -> Self {
        let mut related = vec![leaf];
        let mut unused: Vec<_> = sent.iter().collect();
        let mut next = 0;
        while let Some(&issued) = related.get(next) {
            related.extend(unused.extract_if(.., |ca| ca.subject() == issued.issuer()));
            next += 1;
        }
        let is_issuer = |ca: &&Parsed<'a>| related.iter().any(|one| one.issuer() == ca.subject());
        Self {
            leaf,
            trusted: trusted.iter().filter(is_issuer).collect(),
            sent: related.split_off(1),
        }
    }

    fn cas(&self) -> impl Iterator<Item = &'a Parsed<'a>> {
        self.sent.iter().chain(&self.trusted).copied()
    }

    /// The certificate that `is_at_fault`, and where to replace it.
    fn culprit(&self, is_at_fault: impl Fn(&Parsed<'_>) -> bool) -> (String, &'static str) {
        if is_at_fault(self.leaf) {
            return ("certificate".to_owned(), "renew the server's certificate");
        }
        let of = |ca: &Parsed<'_>| format!("the certificate of {}", ca_name(ca));
        if let Some(ca) = self.trusted.iter().find(|ca| is_at_fault(ca)) {
            let fix = "replace that CA certificate in --tls-ca or in the agent's trust store";
            return (of(ca), fix);
        }
        let sent = self.sent.iter().find(|ca| is_at_fault(ca));
        let name = sent.map_or_else(|| "a CA certificate in the chain".to_owned(), |ca| of(ca));
        (
            name,
            "configure the server with the CA's current certificate chain",
        )
    }

    fn expired(&self, at: Time) -> Rejection {
        let is_expired = |one: &Parsed<'_>| period(one).not_after == at;
        let (name, fix) = self.culprit(is_expired);
        let text = format!("{name} expired on {}", at.to_date());
        let mut cas = self.trusted.iter().chain(&self.sent);
        let (validity, ca) = match cas.find(|ca| is_expired(ca)) {
            _ if is_expired(self.leaf) => (period(self.leaf), None),
            Some(ca) => (period(ca), Some(ca_name(ca))),
            None => {
                let validity = Validity {
                    not_after: at,
                    not_before: Time::EPOCH,
                };
                (validity, Some("a CA".to_owned()))
            }
        };
        Rejection {
            failure: Failure::down(ReasonCode::TlsExpired, text).with_hint(fix),
            expired: Some(Box::new(Earliest { validity, ca })),
        }
    }

    fn not_yet_valid(&self, at: Time) -> Failure {
        let (name, _) = self.culprit(|one| period(one).not_before == at);
        let text = format!("{name} is not valid before {}", at.to_date());
        Failure::down(ReasonCode::TlsNotYetValid, text).with_hint(format!(
            "its validity starts at {}; check the clocks of the agent and the CA",
            at.to_rfc3339()
        ))
    }

    fn untrusted(&self, error: &Error) -> Failure {
        let leaf = self.leaf;
        if is_self_issued(leaf) {
            return untrusted(
                "certificate is self-signed and not trusted",
                "trust it with --tls-ca FILE",
            );
        }
        if leaf.version() != X509Version::V3 {
            return untrusted(
                "certificate uses an outdated version of X.509 that has no subjectAltName",
                "reissue it with the host in subjectAltName",
            );
        }
        match error {
            Error::UnknownIssuer => self.unknown_issuer(),
            Error::InvalidSignatureForPublicKey => self.bad_signature(),
            Error::UnsupportedSignatureAlgorithmContext(_)
            | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
                self.unsupported_signature()
            }
            Error::CaUsedAsEndEntity => untrusted(
                "certificate is a CA certificate, not a server certificate",
                "reissue it with basicConstraints=CA:FALSE",
            ),
            Error::EndEntityUsedAsCa => {
                let issuer = self.sent.iter().find(|ca| !ca.is_ca());
                let issuer = display_name(issuer.map_or(leaf.issuer(), |ca| ca.subject()));
                untrusted(
                    format!("certificate is not trusted: its issuer {issuer} is not a CA"),
                    "reissue the issuer's certificate with basicConstraints=CA:TRUE",
                )
            }
            Error::RequiredEkuNotFoundContext(_) | Error::EmptyEkuExtension => {
                let (name, _) = self.culprit(|one| {
                    matches!(one.extended_key_usage(), Ok(Some(usage)) if !usage.value.server_auth)
                });
                untrusted(
                    format!("{name} is not valid for server authentication"),
                    "reissue it with extendedKeyUsage=serverAuth",
                )
            }
            Error::NameConstraintViolation => self.name_constraints(),
            Error::PathLenConstraintViolated | Error::MaximumPathDepthExceeded => untrusted(
                "certificate chain has more intermediate CAs than are permitted",
                "obtain a certificate with a shorter chain, or raise the CA's pathlen",
            ),
            Error::UnsupportedCriticalExtension => self.critical_extension(),
            Error::CertDistrusted => untrusted(
                "a certificate in the chain has a key that is no longer trusted",
                "obtain a certificate from another CA",
            ),
            _ => untrusted(
                "a certificate in the chain is malformed or uses an unsupported feature",
                "inspect the chain with `openssl s_client -showcerts`",
            ),
        }
    }

    fn unknown_issuer(&self) -> Failure {
        let mut issuers = std::iter::once(self.leaf)
            .chain(self.sent.iter().copied())
            .map(|it| it.issuer());
        let is_trusted = |name: &X509Name<'_>| {
            self.trusted
                .iter()
                .any(|ca| ca.subject().as_raw() == name.as_raw())
        };
        if let Some(root) = issuers.find(|it| is_built_in(it) && !is_trusted(it)) {
            let name = display_name(root);
            return untrusted(
                format!(
                    "certificate is not trusted: the agent's trust store lacks the public root CA {name}"
                ),
                "update ca-certificates and restart the agent, or trust this CA with --tls-ca FILE",
            );
        }
        let last = self.sent.last().copied().unwrap_or(self.leaf);
        let name = display_name(last.issuer());
        if is_self_issued(last) {
            let text = format!("certificate is not trusted: unknown root CA {name}");
            return untrusted(text, "trust this CA with --tls-ca FILE");
        }
        let text = format!(
            "certificate is not trusted: {name} is a private root CA or an intermediate CA that \
             the server does not send"
        );
        let hint = "configure the server with the full chain (often fullchain.pem), or trust your \
            private CA with --tls-ca FILE";
        untrusted(text, hint)
    }

    fn name_constraints(&self) -> Failure {
        let is_violated = self.cas().any(|ca| excludes_hostname(ca, self.leaf));
        match self.cas().find(|ca| constrains_directory_names(ca)) {
            Some(ca) if !is_violated => untrusted(
                format!(
                    "{} constrains directory names, which the agent cannot verify",
                    ca_name(ca)
                ),
                "pass the server's own certificate to --tls-ca, and again after each renewal",
            ),
            _ => untrusted(
                "certificate has a name that the name constraints of its CA do not permit",
                "reissue it with permitted names only, or use another CA",
            ),
        }
    }

    /// The extensions of a trusted CA are not evaluated, but those of the server's certificate are.
    fn critical_extension(&self) -> Failure {
        let is_leaf_supported =
            EndEntityCert::try_from(&CertificateDer::from(self.leaf.as_raw())).is_ok();
        match self
            .sent
            .iter()
            .filter(|ca| !is_self_issued(ca))
            .find_map(|ca| Some((ca_name(ca), critical_policy(ca)?)))
        {
            Some((ca, extension)) if is_leaf_supported => untrusted(
                format!("{ca} has a critical {extension} extension, which the agent cannot verify"),
                "pass the certificate of that CA to --tls-ca",
            ),
            _ => untrusted(
                "a certificate in the chain has an unsupported critical extension",
                "reissue it without marking that extension as critical",
            ),
        }
    }

    fn bad_signature(&self) -> Failure {
        if let Some((ca, bits)) = self
            .cas()
            .find_map(|ca| Some((ca, unsupported_key_size(ca)?)))
        {
            return untrusted(
                format!(
                    "the key of {} is too {} ({bits} bits)",
                    ca_name(ca),
                    extreme(bits)
                ),
                "use a CA with an RSA key of 2048 to 8192 bits",
            );
        }
        let trusted = self
            .trusted
            .first()
            .map_or(self.leaf.issuer(), |ca| ca.subject());
        let trusted = display_name(trusted);
        match self.sent.iter().find(|ca| !is_self_issued(ca)) {
            None => untrusted(
                format!("certificate signature does not match the trusted CA {trusted}"),
                "the CA has the issuer's name but another key; pass the current CA certificate to --tls-ca",
            ),
            Some(ca) => untrusted(
                format!(
                    "a signature in the chain through {} to the trusted CA {trusted} does not match",
                    ca_name(ca)
                ),
                "one of these CAs has the issuer's name but another key; update the server's chain or --tls-ca",
            ),
        }
    }

    fn unsupported_signature(&self) -> Failure {
        let signed = std::iter::once(self.leaf).chain(self.sent.iter().copied());
        let algorithm = signed
            .filter(|one| !is_self_issued(one))
            .find_map(|one| Some((one, unsupported_algorithm(one)?)));
        let text = match algorithm {
            Some((one, algorithm)) => {
                let (name, _) = self.culprit(|other| {
                    other.raw_serial() == one.raw_serial() && other.subject() == one.subject()
                });
                format!("{name} uses an unsupported signature algorithm: {algorithm}")
            }
            None => "a CA in the chain uses an unsupported key type, curve or signature algorithm"
                .to_owned(),
        };
        untrusted(
            text,
            "use a chain that is signed with Ed25519, or with SHA-256, SHA-384 or SHA-512 and RSA \
             (PKCS #1), P-256, P-384 or P-521",
        )
    }
}

/// The name of a certificate's signature algorithm, if it is a well-known unsupported one.
fn unsupported_algorithm(certificate: &Parsed<'_>) -> Option<&'static str> {
    match certificate
        .signature_algorithm
        .algorithm
        .to_id_string()
        .as_str()
    {
        "1.2.840.113549.1.1.4" => Some("MD5"),
        "1.2.840.113549.1.1.5" | "1.2.840.10045.4.1" => Some("SHA-1"),
        "1.2.840.113549.1.1.14" | "1.2.840.10045.4.3.1" => Some("SHA-224"),
        "1.2.840.113549.1.1.10" => Some("RSA-PSS with a PSS-only key or a nonstandard salt length"),
        "1.3.101.113" => Some("Ed448"),
        _ => None,
    }
}

const fn extreme(bits: usize) -> &'static str {
    if bits < 2048 { "short" } else { "long" }
}

fn untrusted(text: impl Into<String>, hint: &str) -> Failure {
    Failure::down(ReasonCode::TlsUntrusted, text).with_hint(format!("{hint}; {SKIP_VERIFICATION}"))
}

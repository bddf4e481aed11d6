//! Validates a monitor's custom CA certificates and its client certificate and key for mTLS.
//!
//! Only the relevant PEM sections are stored, so a key in the same file as its certificate is never
//! displayed with it. Verifying that a key matches its certificate requires cryptography, which the
//! caller provides ([`ValidationContext`](crate::monitor::ValidationContext)).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls_pki_types::pem::{PemObject, SectionKind};

use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;
use crate::redact::Secret;

/// Maximum size of each PEM field, in bytes.
const PEM_MAX: usize = 16 * 1024;

/// Unvalidated custom certificates. Empty strings count as absent.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct CustomCertificatesDraft {
    /// `--tls-ca FILE`.
    pub authorities: Option<String>,
    /// `--client-cert FILE`.
    pub certificate: Option<String>,
    /// `--client-key FILE`.
    pub key: Option<Secret>,
}

/// A monitor's custom CA and client certificates, in PEM format.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct CustomCertificates {
    /// CAs that are trusted in addition to the agent's system trust store.
    pub authorities: Option<String>,
    /// The client certificate for mTLS.
    pub client: Option<ClientCertificate>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct ClientCertificate {
    /// The certificate chain, leaf first.
    pub certificate: String,
    /// The private key.
    pub key: Secret,
}

impl CustomCertificatesDraft {
    /// Each field name, and whether the field is set.
    pub(super) fn field_presence(&self) -> [(&'static str, bool); 3] {
        let is_set = |text: Option<&str>| text.is_some_and(|text| !text.trim().is_empty());
        let key = self.key.as_ref().map(Secret::expose);
        [
            ("tls_ca", is_set(self.authorities.as_deref())),
            ("client_cert", is_set(self.certificate.as_deref())),
            ("client_key", is_set(key)),
        ]
    }

    /// Validates the certificates and adds all errors to `problems`.
    pub(super) fn check(&self, problems: &mut Problems) -> CustomCertificates {
        let authorities = certificates("tls_ca", self.authorities.as_deref(), problems);
        let certificate = certificates("client_cert", self.certificate.as_deref(), problems);
        let [_, (_, has_certificate), (_, has_key)] = self.field_presence();
        match (has_certificate, has_key) {
            (true, false) => {
                let message = "a client certificate requires a private key";
                let remedy =
                    "add --client-key FILE, or remove the stored certificate with --client-cert ''";
                problems.add("client_key", message, remedy);
            }
            (false, true) => {
                let message = "a private key requires a client certificate";
                let remedy =
                    "add --client-cert FILE, or remove the stored key with --client-key ''";
                problems.add("client_cert", message, remedy);
            }
            (true, true) | (false, false) => {}
        }
        let key = self.key.as_ref().filter(|_| has_key);
        let key = key.and_then(|key| private_key("client_key", key.expose(), problems));
        let client = certificate.zip(key);
        CustomCertificates {
            authorities,
            client: client.map(|(certificate, key)| ClientCertificate { certificate, key }),
        }
    }
}

impl CustomCertificates {
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.authorities.is_none() && self.client.is_none()
    }

    /// The CA, client certificate and client key as fields with these names.
    pub(super) fn fields(&self, names: [&'static str; 3]) -> [Field; 3] {
        let client = self.client.as_ref();
        let texts = [
            self.authorities.as_deref(),
            client.map(|client| client.certificate.as_str()),
            client.map(|client| client.key.expose()),
        ];
        // Certificates are too long to display, so a plan shows only that they changed.
        std::array::from_fn(|index| Field::hidden(names[index], texts[index]))
    }

    /// Writes the check hash input under three consecutive tags, starting at `first`. Uses digests
    /// because the values are long and the key is secret.
    pub(super) fn update_hash(&self, fields: &mut CheckHasher, first: u8) {
        let client = self.client.as_ref();
        let all = [
            self.authorities.as_deref(),
            client.map(|client| client.certificate.as_str()),
            client.map(|client| client.key.expose()),
        ];
        for (tag, pem) in (first..).zip(all) {
            if let Some(pem) = pem {
                fields.digest(tag, pem.as_bytes());
            }
        }
    }
}

/// Extracts the certificates from PEM data.
fn certificates(field: &str, input: Option<&str>, problems: &mut Problems) -> Option<String> {
    let sections = sections(field, input?, problems)?;
    let is_certificate = |section: &&Section| section.0 == SectionKind::Certificate;
    let found: Vec<&Section> = sections.iter().filter(is_certificate).collect();
    if found.is_empty() {
        let message = match sections.first() {
            Some(_) => "the PEM data contains no certificate, only other blocks such as a key",
            None => "not a PEM-encoded certificate",
        };
        let remedy = "use a file that starts with -----BEGIN CERTIFICATE-----; convert a DER file with \
             `openssl x509 -inform der`";
        problems.add(field, message, remedy);
        return None;
    }
    let pem: String = found.into_iter().map(to_pem).collect();
    // Rewrapping can add lines, and the result must pass validation again in agents and stores.
    check_pem_size(field, &pem, problems).then_some(pem)
}

/// Extracts the private key from PEM data. Errors never quote the input.
fn private_key(field: &str, input: &str, problems: &mut Problems) -> Option<Secret> {
    let sections = sections(field, input, problems)?;
    let key = sections
        .iter()
        .find(|(kind, _)| label(*kind).ends_with("PRIVATE KEY"))
        // OpenSSL's traditional format keeps the label of an unencrypted key.
        .filter(|_| !input.contains("Proc-Type: 4,ENCRYPTED"));
    if key.is_none() {
        let (message, remedy) = match input.contains("ENCRYPTED") {
            true => (
                "the key is encrypted, and passphrase-protected keys are not supported",
                "remove the passphrase: openssl pkey -in KEY -out PLAIN",
            ),
            false => (
                "no PEM-encoded private key found",
                "use a file that contains -----BEGIN PRIVATE KEY-----",
            ),
        };
        problems.add(field, message, remedy);
    }
    let pem = to_pem(key?);
    check_pem_size(field, &pem, problems).then(|| Secret::new(pem))
}

/// Whether the PEM data is within the size limit. Adds a problem if not.
fn check_pem_size(field: &str, pem: &str, problems: &mut Problems) -> bool {
    let is_within = pem.len() <= PEM_MAX;
    if !is_within {
        let message = format!("the PEM data is too large ({} bytes)", pem.len());
        let remedy =
            format!("the limit is {PEM_MAX} bytes; include only what this server requires");
        problems.add(field, message, remedy);
    }
    is_within
}

type Section = (SectionKind, Vec<u8>);

/// Parses all PEM sections. Returns `None` for empty input, or after adding a problem.
fn sections(field: &str, input: &str, problems: &mut Problems) -> Option<Vec<Section>> {
    if input.trim().is_empty() || !check_pem_size(field, input, problems) {
        return None;
    }
    // Lines copied from an indented file or an email have surrounding whitespace.
    let lines = input.lines().map(str::trim);
    // The parser rejects the headers of an encrypted key.
    let is_header = |line: &str| line.starts_with("Proc-Type:") || line.starts_with("DEK-Info:");
    let lines: Vec<&str> = lines.filter(|line| !is_header(line)).collect();
    let text = lines.join("\n");
    let read: Result<Vec<Section>, _> = Section::pem_slice_iter(text.as_bytes()).collect();
    if read.is_err() {
        let message = "the PEM data is malformed";
        let remedy = "copy the entire block, including the -----BEGIN and -----END lines";
        problems.add(field, message, remedy);
    }
    read.ok()
}

fn to_pem((kind, der): &Section) -> String {
    const WIDTH: usize = 64;
    let label = label(*kind);
    let text = STANDARD.encode(der);
    let mut pem = format!("-----BEGIN {label}-----\n");
    let mut rest = text.as_str();
    while !rest.is_empty() {
        // Base64 is ASCII, so every index is a character boundary.
        let (line, more) = rest.split_at(WIDTH.min(rest.len()));
        pem.extend([line, "\n"]);
        rest = more;
    }
    pem + &format!("-----END {label}-----\n")
}

/// The label after `BEGIN` and `END`. Empty for section types that are discarded.
fn label(kind: SectionKind) -> &'static str {
    const KEPT: [(SectionKind, &str); 4] = [
        (SectionKind::Certificate, "CERTIFICATE"),
        (SectionKind::PrivateKey, "PRIVATE KEY"),
        (SectionKind::RsaPrivateKey, "RSA PRIVATE KEY"),
        (SectionKind::EcPrivateKey, "EC PRIVATE KEY"),
    ];
    let kept = KEPT.iter().find(|(kept, _)| *kept == kind);
    kept.map_or("", |(_, label)| label)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pem(kind: SectionKind, der: &[u8]) -> String {
        to_pem(&(kind, der.to_vec()))
    }

    fn checked(
        draft: &CustomCertificatesDraft,
    ) -> Result<CustomCertificates, Vec<(String, String)>> {
        let mut problems = Problems::none();
        let own = draft.check(&mut problems);
        let to_pairs = |problems: Problems| {
            let all = problems.as_slice().iter();
            all.map(|one| (one.field.clone(), one.message.clone()))
                .collect()
        };
        problems.or(own).map_err(to_pairs)
    }

    #[test]
    fn the_key_of_a_combined_pem_file_is_removed_from_the_certificates() {
        let (one, two) = (
            pem(SectionKind::Certificate, b"one"),
            pem(SectionKind::Certificate, &[7; 90]),
        );
        let key = pem(SectionKind::EcPrivateKey, b"secret");
        let both = format!(
            "Bag Attributes\n  friendlyName: x\r\n{key}{one}\r\n   {}",
            two.replace('\n', "\r\n   ")
        );
        let own = checked(&CustomCertificatesDraft {
            authorities: Some(both.clone()),
            certificate: Some(both.clone()),
            key: Some(both.into()),
        });
        let own = own.unwrap();
        let client = own.client.unwrap();
        assert_eq!(client.certificate, format!("{one}{two}"));
        assert_eq!(own.authorities, Some(client.certificate));
        assert_eq!(client.key.expose(), key);
    }

    #[test]
    fn errors_are_reported_per_file_without_key_material() {
        let encrypted = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nc2VjcmV0\n-----END ENCRYPTED PRIVATE KEY-----\n";
        let errors = checked(&CustomCertificatesDraft {
            authorities: Some(pem(SectionKind::PrivateKey, b"secret")),
            certificate: Some("-----BEGIN CERTIFICATE-----\nc2VjcmV0\n".to_owned()),
            key: Some(encrypted.into()),
        });
        let errors = errors.unwrap_err();
        let fields: Vec<&str> = errors.iter().map(|(field, _)| field.as_str()).collect();
        assert_eq!(fields, ["tls_ca", "client_cert", "client_key"]);
        assert!(
            errors[1].1.contains("malformed") && errors[2].1.contains("passphrase"),
            "{errors:?}"
        );
        assert!(!format!("{errors:?}").contains("c2VjcmV0"));
    }

    #[test]
    fn a_key_in_the_traditional_encrypted_format_is_reported_as_encrypted() {
        for kind in [SectionKind::EcPrivateKey, SectionKind::RsaPrivateKey] {
            let headers = "-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00FF\n\n";
            let key = pem(kind, b"secret").replacen("-----\n", headers, 1);
            let both = pem(SectionKind::Certificate, b"one") + &key;
            let errors = checked(&CustomCertificatesDraft {
                authorities: None,
                certificate: Some(both.clone()),
                key: Some(both.into()),
            });
            let errors = errors.unwrap_err();
            assert_eq!(errors.len(), 1, "{errors:?}");
            assert!(errors[0].1.contains("is encrypted"), "{errors:?}");
        }
    }

    #[test]
    fn certificate_and_key_require_each_other_and_have_a_size_limit() {
        let certificate = Some(pem(SectionKind::Certificate, b"one"));
        let alone = CustomCertificatesDraft {
            certificate: certificate.clone(),
            ..Default::default()
        };
        assert_eq!(checked(&alone).unwrap_err()[0].0, "client_key");
        let key = CustomCertificatesDraft {
            key: Some(pem(SectionKind::PrivateKey, b"one").into()),
            ..Default::default()
        };
        assert_eq!(checked(&key).unwrap_err()[0].0, "client_cert");
        let blank_key = CustomCertificatesDraft {
            key: Some(" ".into()),
            ..alone
        };
        assert_eq!(checked(&blank_key).unwrap_err()[0].0, "client_key");
        let large = CustomCertificatesDraft {
            authorities: certificate.map(|one| one.repeat(400)),
            ..Default::default()
        };
        assert!(checked(&large).unwrap_err()[0].1.contains("too large"));
        let text = STANDARD.encode([7; 12_200]);
        let in_one_line = CustomCertificatesDraft {
            authorities: Some(format!(
                "-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n"
            )),
            ..Default::default()
        };
        assert!(
            checked(&in_one_line).unwrap_err()[0]
                .1
                .contains("too large")
        );
        let empty = CustomCertificatesDraft {
            authorities: Some(" \n".to_owned()),
            key: Some("".into()),
            ..Default::default()
        };
        assert!(checked(&empty).unwrap().is_empty());
    }

    #[test]
    fn the_error_for_an_orphaned_key_names_the_flag_that_removes_it() {
        let draft = CustomCertificatesDraft {
            key: Some(pem(SectionKind::PrivateKey, b"one").into()),
            ..Default::default()
        };
        let mut problems = Problems::none();
        draft.check(&mut problems);
        let error = problems.to_string();
        assert!(
            error.contains("remove the stored key with --client-key ''"),
            "{error}"
        );
    }
}

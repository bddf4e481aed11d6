//! Verifies a server's certificate, and finds the certificate on its path that expires first.
//!
//! `webpki` builds the path. Three rules are added to agree with OpenSSL:
//!
//! - A trusted CA must be within its validity period.
//! - A certificate that is itself trusted needs no path, and may be a CA certificate, which is what
//!   `openssl req -x509` creates.
//! - If the monitor trusts that certificate and it has no subjectAltName, its common name is used.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::CryptoProvider;
use rustls_pki_types::{CertificateDer, ServerName, TrustAnchor, UnixTime};
use vigilmon_model::certificate::Validity;
use vigilmon_model::time::Time;
use webpki::{EndEntityCert, KeyUsage, VerifiedPath};

use super::certificate::{self, Parsed};
use super::unverified;
use crate::check::failure::Failure;

/// Maximum number of times to look for a path that outlives the current one.
const ALTERNATIVE_PATHS_MAX: usize = 4;

/// The trust store of the agent, or of one monitor.
#[derive(Clone, Debug)]
pub(super) struct Trust {
    anchors: Vec<TrustAnchor<'static>>,
    /// Each trusted certificate, with the index of its anchor. Built-in anchors have none.
    certificates: HashMap<CertificateDer<'static>, Option<usize>>,
    /// The certificates of `--tls-ca`.
    of_monitor: Vec<CertificateDer<'static>>,
    pub(super) provider: Arc<CryptoProvider>,
}

/// The certificate that expires first on a verified path.
#[derive(Debug)]
pub(super) struct Earliest {
    pub(super) validity: Validity,
    /// Such as `intermediate CA R3`. `None` for the server's certificate.
    pub(super) ca: Option<String>,
}

impl Trust {
    pub(super) fn new(provider: Arc<CryptoProvider>) -> Self {
        Self {
            anchors: Vec::new(),
            certificates: HashMap::new(),
            of_monitor: Vec::new(),
            provider,
        }
    }

    /// Trusts a certificate. Returns whether it can be used as a CA.
    pub(super) fn add(&mut self, certificate: CertificateDer<'static>) -> bool {
        let anchor = webpki::anchor_from_trusted_cert(&certificate).ok();
        let anchor = anchor.map(|anchor| anchor.to_owned());
        let index = anchor.is_some().then_some(self.anchors.len());
        self.anchors.extend(anchor);
        self.certificates.insert(certificate, index);
        index.is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.anchors.is_empty()
    }

    /// Trusts Mozilla's root CAs.
    pub(super) fn add_built_in(&mut self) {
        self.anchors
            .extend_from_slice(webpki_roots::TLS_SERVER_ROOTS);
    }

    /// This store with the certificates of a monitor's `--tls-ca`.
    pub(super) fn for_monitor(&self, certificates: Vec<CertificateDer<'static>>) -> Self {
        let mut trust = self.clone();
        for certificate in &certificates {
            trust.add(certificate.clone());
        }
        trust.of_monitor = certificates;
        trust
    }

    /// Verifies the certificates that a server sent. Without a `name`, only the chain is verified.
    pub(super) fn verify(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: Option<&ServerName<'_>>,
        now: UnixTime,
    ) -> Result<Earliest, Failure> {
        let leaf = certificate::read(der).ok_or_else(unverified::unparsable)?;
        let rejected = |error| {
            let sent: Vec<_> = intermediates.iter().filter_map(certificate::read).collect();
            let trusted = self.issuers_of(std::iter::once(&leaf).chain(&sent));
            unverified::chain(&error, &leaf, &sent, &trusted)
        };
        let validity = certificate::period(&leaf);
        let earliest = if self.certificates.contains_key(der) {
            check_period(validity, now).map_err(rejected)?;
            Earliest { validity, ca: None }
        } else {
            let path = self.longest_lived_path(der, validity, intermediates, now);
            path.map_err(rejected)?
        };
        let Some(name) = name else {
            return Ok(earliest);
        };
        let host = name.to_str();
        let matches = if certificate::has_alt_names(&leaf) {
            let parsed = EndEntityCert::try_from(der).map_err(rejected)?;
            parsed.verify_is_valid_for_subject_name(name).is_ok()
        } else {
            self.of_monitor
                .iter()
                .any(|trusted| trusted.as_ref() == der.as_ref())
                && certificate::common_name_matches(&leaf, &host)
        };
        match matches {
            true => Ok(earliest),
            false => Err(unverified::wrong_host(&leaf, &host)),
        }
    }

    /// A CA's expiry does not matter if another path remains valid afterwards, such as one through a
    /// reissued or cross-signed certificate.
    fn longest_lived_path(
        &self,
        leaf: &CertificateDer<'_>,
        validity: Validity,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<Earliest, webpki::Error> {
        let leaf = EndEntityCert::try_from(leaf)?;
        let mut earliest = self.path(&leaf, validity, intermediates, now)?;
        for _ in 0..ALTERNATIVE_PATHS_MAX {
            if earliest.ca.is_none() {
                break;
            }
            let afterwards = unix(earliest.validity.not_after + Duration::from_secs(1));
            match self.path(&leaf, validity, intermediates, afterwards) {
                Ok(later) => earliest = later,
                Err(_) => break,
            }
        }
        Ok(earliest)
    }

    fn path(
        &self,
        leaf: &EndEntityCert<'_>,
        validity: Validity,
        intermediates: &[CertificateDer<'_>],
        at: UnixTime,
    ) -> Result<Earliest, webpki::Error> {
        let check_anchor =
            |path: &VerifiedPath<'_>| self.certificate_of(path.anchor(), at).map(drop);
        let path = leaf.verify_for_usage(
            self.provider.signature_verification_algorithms.all,
            &self.anchors,
            intermediates,
            at,
            KeyUsage::server_auth(),
            None,
            Some(&check_anchor),
        )?;
        let used: Vec<_> = path
            .intermediate_certificates()
            .map(|ca| ca.der())
            .collect();
        let anchor = self.certificate_of(path.anchor(), at)?;
        let mut earliest = Earliest { validity, ca: None };
        for ca in used.iter().filter_map(certificate::read).chain(anchor) {
            let validity = certificate::period(&ca);
            if validity.not_after < earliest.validity.not_after {
                let ca = Some(certificate::ca_name(&ca));
                earliest = Earliest { validity, ca };
            }
        }
        Ok(earliest)
    }

    /// A currently valid certificate of an anchor. A reissued CA has several, and a built-in one none.
    fn certificate_of(
        &self,
        anchor: &TrustAnchor<'_>,
        at: UnixTime,
    ) -> Result<Option<Parsed<'_>>, webpki::Error> {
        let is_same = |other: &TrustAnchor<'_>| {
            other.subject.as_ref() == anchor.subject.as_ref()
                && other.subject_public_key_info.as_ref() == anchor.subject_public_key_info.as_ref()
        };
        let mut result = Ok(None);
        for ca in self.cas(is_same) {
            match check_period(certificate::period(&ca), at) {
                Ok(()) => return Ok(Some(ca)),
                Err(error) => result = Err(error),
            }
        }
        result
    }

    /// The trusted CAs that these certificates name as their issuers.
    fn issuers_of<'a>(&self, issued: impl Iterator<Item = &'a Parsed<'a>>) -> Vec<Parsed<'_>> {
        // An anchor's subject lacks the header of the DER sequence.
        let issuers: Vec<&[u8]> = issued.map(|one| one.issuer().as_raw()).collect();
        self.cas(|anchor| {
            issuers
                .iter()
                .any(|issuer| issuer.ends_with(anchor.subject.as_ref()))
        })
    }

    fn cas(&self, matches: impl Fn(&TrustAnchor<'_>) -> bool) -> Vec<Parsed<'_>> {
        let all = self.certificates.iter();
        all.filter(|(_, index)| index.is_some_and(|index| matches(&self.anchors[index])))
            .filter_map(|(der, _)| certificate::read(der))
            .collect()
    }
}

fn check_period(validity: Validity, time: UnixTime) -> Result<(), webpki::Error> {
    let (not_before, not_after) = (unix(validity.not_before), unix(validity.not_after));
    if time < not_before {
        return Err(webpki::Error::CertNotValidYet { time, not_before });
    }
    if time > not_after {
        return Err(webpki::Error::CertExpired { time, not_after });
    }
    Ok(())
}

fn unix(at: Time) -> UnixTime {
    UnixTime::since_unix_epoch(at.since(Time::EPOCH))
}

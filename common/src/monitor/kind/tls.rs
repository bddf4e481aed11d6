//! What a monitor of a certificate asks: a handshake with a certificate that is trusted, for the name, and in date.

use std::net::IpAddr;

use super::address::HostPort;
use super::certificates::OwnCertificates;
use super::options::{DegradedLatency, Options, OptionsDraft, SpeaksTls, option_names};
use super::{Check, address_of};
use crate::address::AddressPolicy;
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::monitor::meaning::MeaningBytes;
use crate::problem::Problems;

/// The flags of kind `tls` as a user gives them.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct TlsDraft {
    /// `--tls HOST:PORT`.
    pub address: Option<String>,
    /// What it has in common with other kinds.
    pub options: OptionsDraft,
}

impl std::fmt::Debug for TlsDraft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The address may be a connection string with a password.
        f.debug_struct("TlsDraft").finish_non_exhaustive()
    }
}

/// A handshake.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct TlsSpec {
    /// Where the server listens.
    pub address: HostPort,
    /// What it has in common with other kinds.
    pub options: Options,
}

impl TlsDraft {
    /// Makes a specification, or says everything that is wrong, by the names below `tls`.
    ///
    /// # Errors
    /// Something is malformed, out of bounds, or names an address that is denied.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<TlsSpec, Problems> {
        let mut problems = Problems::none();
        let address = address_of(
            self.address.as_deref(),
            true,
            &self.options,
            policy,
            &mut problems,
        );
        let options = self.options.check(SpeaksTls::Always, policy, &mut problems);
        let Some(address) = address else {
            return Err(problems);
        };
        problems.or(TlsSpec { address, options })
    }
}

impl Check for TlsSpec {
    fn as_str(&self) -> &'static str {
        "tls"
    }

    fn host(&self) -> &str {
        self.address.host_str()
    }

    fn address(&self) -> Option<IpAddr> {
        self.options.address(&self.address)
    }

    fn target(&self) -> String {
        self.address.to_string()
    }

    fn needs(&self) -> Vec<&'static str> {
        vec!["tls"]
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.options.degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        self.options.expiry_warnings(true)
    }

    fn own_certificates(&self) -> Option<&OwnCertificates> {
        Some(&self.options.own)
    }

    fn meaning(&self, fields: &mut MeaningBytes) {
        fields.text(16, &self.address.to_string());
        self.options.meaning(fields);
    }

    fn fields(&self) -> Vec<Field> {
        let mut fields = vec![Field::new("tls.address", self.address.to_string())];
        fields.extend(self.options.fields(option_names!("tls")));
        fields
    }
}

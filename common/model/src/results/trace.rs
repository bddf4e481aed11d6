//! What a check reached: the address, the certificate and the status.
//!
//! Agents send a trace with every result, healthy or not, so that failing regions can be compared
//! with healthy ones. Traces are stored only as part of an incident's evidence.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use crate::result::Observation;
use crate::time::Time;

/// A part of a check that is timed separately.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Phase {
    #[default]
    Dns,
    Connect,
    Tls,
    /// From sending the request to the first byte of the response.
    FirstByte,
    /// From the first byte to the end of the response.
    Transfer,
}

/// What one check reached. After redirects, it describes the last request.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct CheckTrace {
    /// The address that the agent connected to, or tried first. The port is 0 for a ping.
    pub address: Option<SocketAddr>,
    /// The server's certificate, whether or not it was accepted.
    pub certificate: Option<ServerCertificate>,
    pub status: Option<u16>,
    /// The number of redirects that were followed.
    pub redirects: u32,
    /// The last phase that was started. `None` if the agent is too old to report it.
    pub phase: Option<Phase>,
}

/// What agents without trace support report about a failed check.
impl From<&Observation> for CheckTrace {
    fn from(observation: &Observation) -> Self {
        let without_port = || {
            let ip: IpAddr = observation.address.parse().ok()?;
            Some(SocketAddr::new(ip, 0))
        };
        Self {
            address: observation.address.parse().ok().or_else(without_port),
            certificate: None,
            status: observation.status_code,
            redirects: u32::try_from(observation.redirects.len()).unwrap_or(u32::MAX),
            phase: None,
        }
    }
}

/// Identifies a server's certificate for display. Nothing is trusted on the basis of it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ServerCertificate {
    /// The first 8 bytes of the SHA-256 fingerprint, big-endian.
    pub fingerprint: u64,
    /// The name that it was issued for.
    pub subject: String,
    /// The name of the CA.
    pub issuer: String,
    /// The end of its validity.
    pub not_after: Time,
}

impl fmt::Display for ServerCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let date = self.not_after.to_date();
        write!(
            f,
            "{}, issued by {}, expires {date}, SHA-256 {:016x}",
            self.subject, self.issuer, self.fingerprint
        )
    }
}

/// An address as text, without the port if that is 0.
#[must_use]
pub fn address_text(address: SocketAddr) -> String {
    match address.port() {
        0 => address.ip().to_string(),
        _ => address.to_string(),
    }
}

//! DNS checks: the query and the evaluation of the response.
//!
//! Records may be in any order, and additional records are allowed.
//!
//! | Response                              | Outcome                       |
//! |---------------------------------------|-------------------------------|
//! | An unexpected response code           | `dns_nxdomain` or `dns_rcode` |
//! | REFUSED from the agent's own resolver | Inconclusive                  |
//! | No record of the queried type         | `dns_answer`                  |
//! | An expected record is missing         | `dns_answer`                  |
//! | Anything else                         | Depends on the latency        |

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;

use super::Check;
use super::address::HostPort;
use super::certificates::CustomCertificates;
use super::options::{ConnectTo, DegradedLatency, Options, joined, option_names};
use crate::assertion::{self, Verdict};
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::outcome::{Outcome, Reason, ReasonCode};
use crate::phrase::INSTEAD_OF;
use crate::problem::InvalidKeyword;
use crate::text::excerpt;

mod draft;
mod explain;
mod record;

pub use draft::DnsDraft;
pub use record::{Data, ExpectedRecord, Record};

pub(super) const PORT: u16 = 53;
/// The capability to query a server that is specified by its hostname.
pub(super) const SERVER_HOSTNAME: &str = "dns.server_hostname";

/// Why an untrusted project needs `server`: the agent's own resolver knows internal names.
pub const SERVER_REQUIRED: &str =
    "an untrusted project cannot query the DNS resolver of a shared region";
/// The fix for [`SERVER_REQUIRED`].
pub const SERVER_REQUIRED_REMEDY: &str =
    "specify a public DNS server with --server, or select only the project's own regions";

/// A query to one name server, and the assertions on the response.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct DnsSpec {
    /// The queried name, in ASCII and without a trailing dot. `.` is the root.
    pub name: String,
    pub record: Record,
    /// The name server, if it is specified by its IP address.
    pub server: Option<ConnectTo>,
    /// The name server, if it is specified by its hostname. Without either, the check queries the
    /// agent's first system resolver.
    pub named_server: Option<HostPort>,
    pub transport: Transport,
    /// Records that must be among the answers.
    pub answers: Vec<ExpectedRecord>,
    /// The expected response code. Only `NOERROR` responses have records.
    pub rcode: Rcode,
    /// Connection options and latency limits.
    pub options: Options,
}

/// A DNS response.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct DnsResponse {
    pub rcode: Rcode,
    /// The records of the queried type.
    pub records: Vec<Data>,
    /// The targets of the CNAME chain that starts at the queried name, in order. If the chain is a
    /// loop, the last target repeats an earlier name.
    pub aliases: Vec<String>,
    /// The name servers that the response refers to, if it is a referral instead of an answer.
    pub referral: Vec<String>,
}

impl DnsSpec {
    #[must_use]
    pub fn server_address(&self) -> Option<SocketAddr> {
        let address = |server: ConnectTo| SocketAddr::new(server.ip, server.port.unwrap_or(PORT));
        self.server.map(address)
    }

    /// The server in its input syntax, without the default port. `None` for the system resolver.
    #[must_use]
    pub fn server_text(&self) -> Option<String> {
        match &self.named_server {
            Some(server) if server.port() == PORT => Some(server.host_str().to_owned()),
            Some(server) => Some(server.to_string()),
            None => self.server.map(|server| server.to_string()),
        }
    }

    /// Whether the check queries the agent's system resolver.
    #[must_use]
    pub const fn uses_system_resolver(&self) -> bool {
        self.server.is_none() && self.named_server.is_none()
    }

    /// Evaluates a response and its latency.
    #[must_use]
    pub fn evaluate(&self, response: &DnsResponse, latency: Duration) -> Verdict {
        let Err(outcome) = self.check_assertions(response) else {
            return assertion::evaluate_latency(&self.options, latency);
        };
        let line = |expected: &ExpectedRecord| {
            let is_met = response.records.iter().any(|data| expected.is_met_by(data));
            let status = if is_met {
                "ok"
            } else {
                "failed, not in the response"
            };
            format!("answer {expected}: {status}")
        };
        let rcode = match response.rcode == self.rcode {
            true => format!("rcode {}: ok", self.rcode),
            false => format!("rcode {}: failed, got {}", self.rcode, response.rcode),
        };
        Verdict {
            outcome,
            assertions: std::iter::once(rcode)
                .chain(self.answers.iter().map(line))
                .collect(),
            hint: self.hint(response),
        }
    }

    /// Returns the outcome of the first failed assertion.
    fn check_assertions(&self, response: &DnsResponse) -> Result<(), Outcome> {
        let name = &self.name;
        let down = |code, text: String| Err(Outcome::Down(Reason::new(code, text)));
        let records = &response.records;
        let is_missing =
            |expected: &&ExpectedRecord| !records.iter().any(|data| expected.is_met_by(data));
        match response.rcode {
            rcode if rcode == self.rcode => {}
            Rcode::NXDOMAIN => {
                return down(ReasonCode::DnsNxdomain, self.nonexistent(response));
            }
            // This is a problem with the agent's resolver, not with the name.
            Rcode::REFUSED if self.uses_system_resolver() => {
                let text = "the agent's resolver refused the query";
                let reason = Reason::new(ReasonCode::AgentResolver, text);
                return Err(Outcome::Inconclusive(reason));
            }
            rcode => {
                let text = format!("{name}: {rcode}{INSTEAD_OF}{}", self.rcode);
                return down(ReasonCode::DnsRcode, text);
            }
        }
        if self.rcode != Rcode::NOERROR {
            return Ok(());
        }
        if records.is_empty() {
            return down(ReasonCode::DnsAnswer, self.no_records(response));
        }
        let Some(missing) = self.answers.iter().find(is_missing) else {
            return Ok(());
        };
        down(ReasonCode::DnsAnswer, self.mismatch(missing, response))
    }
}

impl Check for DnsSpec {
    fn as_str(&self) -> &'static str {
        "dns"
    }

    /// The queried name, not the server. One server may serve thousands of names, whose checks must
    /// not queue behind each other while it is unresponsive.
    fn host(&self) -> &str {
        &self.name
    }

    fn address(&self) -> Option<IpAddr> {
        self.server.map(|server| server.ip)
    }

    /// Uses the argument syntax of `dig`.
    fn target(&self) -> String {
        let server = self.server_text().map(|server| format!(" @{server}"));
        format!(
            "{} {}{}",
            self.name,
            self.record,
            server.unwrap_or_default()
        )
    }

    fn required_capabilities(&self) -> Vec<&'static str> {
        let hostname = self.named_server.as_ref().map(|_| SERVER_HOSTNAME);
        std::iter::once("dns").chain(hostname).collect()
    }

    fn degraded_latency(&self) -> Option<DegradedLatency> {
        self.options.degraded_latency
    }

    fn expiry_warnings(&self) -> Option<&ExpiryWarnings> {
        None
    }

    fn custom_certificates(&self) -> Option<&CustomCertificates> {
        None
    }

    fn update_hash(&self, fields: &mut CheckHasher) {
        fields.text(16, &self.name);
        fields.text(17, self.record.as_str());
        if let Some(server) = self.server_text() {
            fields.text(18, &server);
        }
        if self.transport != Transport::default() {
            fields.text(19, self.transport.as_str());
        }
        for expected in &self.answers {
            fields.text(20, &expected.to_string());
        }
        if self.rcode != Rcode::default() {
            fields.text(21, &self.rcode.to_string());
        }
        self.options.update_hash(fields);
    }

    fn fields(&self) -> Vec<Field> {
        let server = self.server_text();
        let expected_records = self.answers.iter().map(ToString::to_string);
        let mut fields = vec![
            Field::new("dns.name", self.name.as_str()),
            Field::new("dns.record", self.record.as_str()),
            Field::new("dns.server", server.unwrap_or_default()),
            Field::new("dns.transport", self.transport.as_str()),
            Field::new("dns.answer", joined(", ", expected_records)),
            Field::new("dns.rcode", self.rcode.to_string()),
        ];
        fields.extend(self.options.fields(option_names!("dns")));
        fields
    }
}

crate::keyword_enum! {
    /// The transport of the initial query. A truncated UDP response is always retried over TCP.
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
    pub enum Transport {
        #[default]
        Udp = "udp";
        Tcp = "tcp";
    }
}

impl FromStr for Transport {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(&text.trim().to_ascii_lowercase()).ok_or_else(|| InvalidKeyword {
            value: excerpt(text),
            allowed: "udp or tcp",
        })
    }
}

#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct Rcode(pub u16);

impl Rcode {
    /// The name exists.
    pub const NOERROR: Self = Self(0);
    /// The server could not parse the query.
    pub const FORMERR: Self = Self(1);
    /// The server could not resolve the name.
    pub const SERVFAIL: Self = Self(2);
    /// The name does not exist.
    pub const NXDOMAIN: Self = Self(3);
    /// The server refuses this query from this client.
    pub const REFUSED: Self = Self(5);

    /// The names of the codes that a check can expect, indexed by number (RFC 1035, section 4.1.1).
    const NAMES: [&str; 6] = [
        "NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED",
    ];
}

impl fmt::Display for Rcode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Self::NAMES.get(usize::from(self.0)) {
            Some(word) => f.pad(word),
            None => write!(f, "RCODE {}", self.0),
        }
    }
}

impl FromStr for Rcode {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        let is_match = |code: &Self| code.to_string().eq_ignore_ascii_case(text.trim());
        let mut known = (0..).take(Self::NAMES.len()).map(Self);
        known.find(is_match).ok_or_else(|| InvalidKeyword {
            value: excerpt(text),
            allowed: "NOERROR, FORMERR, SERVFAIL, NXDOMAIN, NOTIMP or REFUSED",
        })
    }
}

#[cfg(test)]
mod tests;

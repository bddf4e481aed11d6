//! Validates the settings of a DNS check.

use std::net::IpAddr;

use super::{
    ConnectTo, DnsSpec, ExpectedRecord, PORT, Rcode, Record, SERVER_REQUIRED,
    SERVER_REQUIRED_REMEDY,
};
use crate::address::AddressPolicy;
use crate::monitor::kind::address::{HostName, HostPort};
use crate::monitor::kind::options::{self, IpFamily, OptionsDraft, UsesTls};
use crate::problem::{InvalidKeyword, Problems};
use crate::redact;
use crate::text::excerpt;

const ANSWERS_MAX: usize = 32;

/// An unvalidated `dns` check. Empty strings and lists count as absent.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct DnsDraft {
    /// `--dns NAME`, `dns.name`.
    pub name: Option<String>,
    pub record: Option<String>,
    /// `--server HOST[:PORT]`.
    pub server: Option<String>,
    /// `--transport udp|tcp`.
    pub transport: Option<String>,
    pub answer: Option<Vec<String>>,
    pub rcode: Option<String>,
    pub options: OptionsDraft,
}

impl DnsDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// Every field below `dns` that is malformed, out of range, or a denied address.
    pub fn check(&self, addresses: Option<&AddressPolicy>) -> Result<DnsSpec, Problems> {
        let mut problems = Problems::none();
        let record = parse_or_default("record", self.record.as_deref(), &mut problems);
        let name = self.check_name(record, &mut problems);
        let options = self.options.check(UsesTls::Never, addresses, &mut problems);
        self.options
            .reject_resolver("use `server` instead", &mut problems);
        let (server, named_server) = self.check_server(options.ip, addresses, &mut problems);
        let rcode =
            parse_or_default("rcode", self.rcode.as_deref(), &mut problems).unwrap_or_default();
        let spec = DnsSpec {
            name: name.unwrap_or_default(),
            server,
            named_server,
            transport: parse_or_default("transport", self.transport.as_deref(), &mut problems)
                .unwrap_or_default(),
            // Expected records cannot be validated without a valid record type.
            answers: record
                .map(|record| self.check_answers(record, &mut problems))
                .unwrap_or_default(),
            record: record.unwrap_or_default(),
            rcode,
            options,
        };
        if rcode != Rcode::NOERROR && !spec.answers.is_empty() {
            let message = format!("a response with rcode {rcode} has no records");
            problems.add("answer", message, "remove either `answer` or `rcode`");
        }
        problems.or(spec)
    }

    /// Returns the server as either an IP address or a hostname.
    fn check_server(
        &self,
        family: IpFamily,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> (Option<ConnectTo>, Option<HostPort>) {
        const FIELD: &str = "server";
        const REMEDY: &str = "specify a hostname or IP address with an optional port (default: \
            53), such as ns1.example.com or 192.0.2.53:5353";
        let Some(text) = options::non_empty(self.server.as_deref()) else {
            if policy.is_some_and(AddressPolicy::is_public_only) {
                problems.add(FIELD, SERVER_REQUIRED, SERVER_REQUIRED_REMEDY);
            }
            return (None, None);
        };
        if text.parse::<ConnectTo>().is_ok() {
            let server = options::server(FIELD, REMEDY, Some(text), family, policy, problems);
            let without_default_port = |server: ConnectTo| ConnectTo {
                port: server.port.filter(|port| *port != PORT),
                ..server
            };
            return (server.map(without_default_port), None);
        }
        let server = named_server(text);
        match (&server, policy) {
            (Some(server), Some(policy)) => {
                options::check_host(FIELD, &server.host(), policy, problems);
            }
            (Some(_), None) => {}
            (None, _) => {
                // A URL that was entered by mistake can contain a password.
                let shown = redact::url_like(text);
                let message = format!("`{}` is not a valid server address", excerpt(&shown));
                problems.add(FIELD, message, REMEDY);
            }
        }
        (None, server)
    }

    fn check_name(&self, record: Option<Record>, problems: &mut Problems) -> Option<String> {
        const FIELD: &str = "name";
        let input = self.name.as_deref().unwrap_or_default().trim();
        if input == "." {
            return Some(input.to_owned());
        }
        let host = HostName::check(FIELD, Some(input), problems)?;
        let Some(ip) = host.ip() else {
            let name = host.as_str();
            return Some(name.trim_suffix('.').to_owned());
        };
        if record == Some(Record::Ptr) {
            return Some(reverse_lookup_name(ip));
        }
        let message = format!("{ip} is an IP address, not a domain name");
        let remedy = "specify a domain name, or add --record PTR for a reverse lookup";
        problems.add(FIELD, message, remedy);
        None
    }

    fn check_answers(&self, record: Record, problems: &mut Problems) -> Vec<ExpectedRecord> {
        const FIELD: &str = "answer";
        let input = self.answer.as_deref().unwrap_or_default();
        if input.len() > ANSWERS_MAX {
            let message = format!("too many answers ({})", input.len());
            problems.add(FIELD, message, format!("specify at most {ANSWERS_MAX}"));
        }
        let mut expected_records: Vec<ExpectedRecord> = Vec::with_capacity(input.len());
        for text in input {
            match ExpectedRecord::parse(record, text) {
                Some(expected) if expected_records.contains(&expected) => {}
                Some(expected) => expected_records.push(expected),
                None => {
                    let message =
                        format!("`{}` is not a valid {record} record value", excerpt(text));
                    let other = match text.trim().parse::<IpAddr>() {
                        Ok(IpAddr::V6(_)) if record == Record::A => ", or use --record AAAA",
                        Ok(IpAddr::V4(_)) if record == Record::Aaaa => ", or use --record A",
                        Ok(_) | Err(_) => "",
                    };
                    problems.add(
                        FIELD,
                        message,
                        format!("specify {}{other}", record.example()),
                    );
                }
            }
        }
        expected_records
    }
}

/// Parses `HOSTNAME[:PORT]`, without a scheme, login or path that the check would ignore.
fn named_server(text: &str) -> Option<HostPort> {
    let (host, port) = match text.split_once(':') {
        Some((host, port)) => (host, port.parse().ok()?),
        None => (text, PORT),
    };
    let server = HostPort::from_parts("", host, port, &mut Problems::none())?;
    // URL syntax reads an incomplete address such as 192.0.2 as 192.0.0.2.
    server.ip().is_none().then_some(server)
}

/// Parses an enum field. Returns the default if it is absent, and `None` if it is invalid.
fn parse_or_default<T>(field: &str, input: Option<&str>, problems: &mut Problems) -> Option<T>
where
    T: Default + std::str::FromStr<Err = InvalidKeyword>,
{
    let Some(text) = input.filter(|text| !text.trim().is_empty()) else {
        return Some(T::default());
    };
    let reject = |error: InvalidKeyword| problems.add(field, error.to_string(), "");
    text.parse().map_err(reject).ok()
}

/// The name for a reverse lookup (RFC 1035, section 3.5; RFC 3596, section 2.5).
fn reverse_lookup_name(ip: IpAddr) -> String {
    match ip {
        IpAddr::V4(ip) => {
            let [a, b, c, d] = ip.octets();
            format!("{d}.{c}.{b}.{a}.in-addr.arpa")
        }
        IpAddr::V6(ip) => {
            let digits = ip.octets().into_iter().rev();
            let digits = digits.map(|byte| format!("{:x}.{:x}.", byte & 15, byte >> 4));
            digits.collect::<String>() + "ip6.arpa"
        }
    }
}

//! Validates the settings of a DNS check.

use std::net::IpAddr;

use super::{
    Answer, ConnectTo, DnsSpec, PORT, Rcode, Record, SERVER_REQUIRED, SERVER_REQUIRED_REMEDY,
};
use crate::address::AddressPolicy;
use crate::monitor::draft::bounds::cut;
use crate::monitor::kind::address::HostName;
use crate::monitor::kind::options::{self, OptionsDraft, SpeaksTls};
use crate::problem::{InvalidWord, Problems};

const ANSWERS_MAX: usize = 32;

/// An unvalidated `dns` check. Empty strings and lists count as absent.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct DnsDraft {
    /// `--dns NAME`, `dns.name`.
    pub name: Option<String>,
    pub record: Option<String>,
    /// `--server IP[:PORT]`.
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
        let options = self
            .options
            .check(SpeaksTls::Never, addresses, &mut problems);
        self.options
            .reject_resolver("use `server` instead", &mut problems);
        let remedy =
            "specify an IP address with an optional port (default: 53), such as 192.0.2.53:5353";
        let server = self.server.as_deref();
        if options::non_empty(server).is_none()
            && addresses.is_some_and(AddressPolicy::is_public_only)
        {
            problems.add("server", SERVER_REQUIRED, SERVER_REQUIRED_REMEDY);
        }
        let server = options::server(
            "server",
            remedy,
            server,
            options.ip,
            addresses,
            &mut problems,
        );
        let rcode =
            parse_or_default("rcode", self.rcode.as_deref(), &mut problems).unwrap_or_default();
        let spec = DnsSpec {
            name: name.unwrap_or_default(),
            server: server.map(|server| ConnectTo {
                port: server.port.filter(|port| *port != PORT),
                ..server
            }),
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

    fn check_name(&self, record: Option<Record>, problems: &mut Problems) -> Option<String> {
        const FIELD: &str = "name";
        let input = self.name.as_deref().unwrap_or_default().trim();
        if input == "." {
            return Some(input.to_owned());
        }
        let host = HostName::check(FIELD, Some(input), problems)?;
        let Some(ip) = host.ip() else {
            let name = host.as_str();
            return Some(name.strip_suffix('.').unwrap_or(name).to_owned());
        };
        if record == Some(Record::Ptr) {
            return Some(reverse_lookup_name(ip));
        }
        let message = format!("{ip} is an IP address, not a domain name");
        let remedy = "specify a domain name, or add --record PTR for a reverse lookup";
        problems.add(FIELD, message, remedy);
        None
    }

    fn check_answers(&self, record: Record, problems: &mut Problems) -> Vec<Answer> {
        const FIELD: &str = "answer";
        let input = self.answer.as_deref().unwrap_or_default();
        if input.len() > ANSWERS_MAX {
            let message = format!("too many answers ({})", input.len());
            problems.add(FIELD, message, format!("specify at most {ANSWERS_MAX}"));
        }
        let mut answers: Vec<Answer> = Vec::with_capacity(input.len());
        for text in input {
            match Answer::parse(record, text) {
                Some(answer) if answers.contains(&answer) => {}
                Some(answer) => answers.push(answer),
                None => {
                    let message = format!("`{}` is not a valid {record} record value", cut(text));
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
        answers
    }
}

/// Parses an enum field. Returns the default if it is absent, and `None` if it is invalid.
fn parse_or_default<T>(field: &str, input: Option<&str>, problems: &mut Problems) -> Option<T>
where
    T: Default + std::str::FromStr<Err = InvalidWord>,
{
    let Some(text) = input.filter(|text| !text.trim().is_empty()) else {
        return Some(T::default());
    };
    let reject = |error: InvalidWord| problems.add(field, error.to_string(), "");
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

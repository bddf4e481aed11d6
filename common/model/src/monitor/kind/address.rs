//! Parses server addresses in the forms that users type or paste.
//!
//! | Input                             | Result                                       |
//! |-----------------------------------|----------------------------------------------|
//! | `db.internal:5432`                | unchanged                                    |
//! | ` db.internal : 5432 `, `db 5432` | whitespace is removed                        |
//! | `[2001:db8::1]:22`                | unchanged; brackets are required with a port |
//! | `tcp://db:5432/`                  | `db:5432`                                    |
//! | `postgres://me:secret@db/shop`    | `db:5432`, with a warning about the rest     |
//! | `bücher.example:443`              | `xn--bcher-kva.example:443`                  |

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

use url::Host;

use self::tls_request::{TLS_SCHEMES, TlsRequest, requested_mode};
use super::options::check_host;
use super::server_url::parts::is_parameter_name;
use crate::address::AddressPolicy;
use crate::monitor::{CHECK_TYPES, SslMode};
use crate::problem::Problems;
use crate::redact;
use crate::text::excerpt;
use crate::text::{Lookalike, is_paste_artifact};

pub(in crate::monitor) mod tls_request;

/// Maximum input length, in bytes. Connection strings can exceed the 253 bytes of a hostname.
const ADDRESS_MAX: usize = 2048;
/// Maximum lengths of a hostname and of a label, in bytes (RFC 1035, section 2.3.4).
const NAME_MAX: usize = 253;
const LABEL_MAX: usize = 63;

/// Default ports by URL scheme.
const PORTS: [(&str, u16); 23] = [
    ("http", 80),
    ("https", 443),
    ("postgres", 5432),
    ("postgresql", 5432),
    ("mysql", 3306),
    ("mariadb", 3306),
    ("redis", 6379),
    ("rediss", 6379),
    ("mongodb", 27017),
    ("amqp", 5672),
    ("amqps", 5671),
    ("mqtt", 1883),
    ("mqtts", 8883),
    ("nats", 4222),
    ("ldap", 389),
    ("ldaps", 636),
    ("smtp", 25),
    ("smtps", 465),
    ("imap", 143),
    ("imaps", 993),
    ("pop3", 110),
    ("pop3s", 995),
    ("ssh", 22),
];

/// Schemes that run over UDP.
const UDP_SCHEMES: [&str; 5] = ["udp", "udp4", "udp6", "dtls", "quic"];

/// How a check uses its address, which determines the schemes that it accepts.
#[derive(Clone, Copy, Debug)]
pub(super) struct AddressUse {
    over_tls: bool,
    over_udp: bool,
    /// The port that is suggested when it is missing.
    usual_port: u16,
    /// The schemes that describe the check. Others cause a warning.
    schemes: &'static [&'static str],
}

impl AddressUse {
    pub(super) const UDP: Self = Self {
        over_tls: false,
        over_udp: true,
        usual_port: 123,
        schemes: &["udp"],
    };

    pub(super) const fn tcp(over_tls: bool) -> Self {
        Self {
            over_tls,
            over_udp: false,
            usual_port: 443,
            schemes: &["tcp", "tls", "ssl"],
        }
    }

    pub(super) const fn usual_port(mut self, port: u16) -> Self {
        self.usual_port = port;
        self
    }

    pub(super) const fn schemes(mut self, schemes: &'static [&'static str]) -> Self {
        self.schemes = schemes;
        self
    }
}

/// A warning about input that parsing discarded. It is not stored, so comparisons ignore it.
#[derive(Clone, Debug, Default)]
struct Discarded(Option<Box<str>>);

impl PartialEq for Discarded {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Discarded {}

/// A host: `db.internal`, `192.0.2.1`, `2001:db8::1`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct HostName {
    host: Host,
    /// The host in URL syntax.
    text: String,
    discarded: Discarded,
}

impl HostName {
    /// An ASCII hostname or an IP address.
    #[must_use]
    pub fn host(&self) -> Host<&str> {
        match &self.host {
            Host::Domain(name) => Host::Domain(name),
            Host::Ipv4(ip) => Host::Ipv4(*ip),
            Host::Ipv6(ip) => Host::Ipv6(*ip),
        }
    }

    /// The host in URL syntax, with brackets around an IPv6 address.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    #[must_use]
    pub const fn ip(&self) -> Option<IpAddr> {
        match self.host {
            Host::Domain(_) => None,
            Host::Ipv4(ip) => Some(IpAddr::V4(ip)),
            Host::Ipv6(ip) => Some(IpAddr::V6(ip)),
        }
    }

    /// The warning about discarded parts of the input, if there is one.
    pub(super) fn warnings(&self) -> Vec<String> {
        Vec::from_iter(self.discarded.0.as_deref().map(str::to_owned))
    }

    /// Validates a draft field that must contain only a host.
    pub(super) fn check(field: &str, input: Option<&str>, problems: &mut Problems) -> Option<Self> {
        let host = Self::parse_host_only(field, input.unwrap_or_default());
        host.map_err(|error| error.add_to(field, problems)).ok()
    }

    fn parse_host_only(field: &str, input: &str) -> Result<Self, AddressError> {
        let remedy = "use a name such as example.com";
        let parts = AddressParts::read(input, field, remedy)?;
        let (shown, path) = (&parts.shown, parts.path);
        let (host, port) = split(parts.authority);
        let mut host = Self::parse(&host, shown, remedy)?;
        host.discarded = parts.discarded(&["icmp", "ping"], false);
        if port.is_some() || !matches!(path, "" | "/") {
            let message = format!("`{shown}` contains more than a {field}");
            return Err(AddressError::new(message, format!("use {host}")));
        }
        Ok(host)
    }

    fn parse(host: &str, shown: &str, remedy: &str) -> Result<Self, AddressError> {
        let no_host = |why: &dyn fmt::Display| {
            let message = format!("`{}` has no valid host: {why}", excerpt(shown));
            AddressError::new(message, remedy)
        };
        let host = Host::parse(host).map_err(|error| no_host(&error))?;
        if let Host::Domain(name) = &host {
            let mut labels = name.trim_suffix('.').split('.');
            let is_known = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_');
            let is_label =
                |label: &str| (1..=LABEL_MAX).contains(&label.len()) && label.bytes().all(is_known);
            if name.len() > NAME_MAX || !labels.all(is_label) {
                return Err(no_host(&"malformed hostname"));
            }
        }
        Ok(Self {
            text: host.to_string(),
            host,
            discarded: Discarded::default(),
        })
    }
}

impl fmt::Display for HostName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.ip() {
            Some(ip) => ip.fmt(f),
            None => f.pad(&self.text),
        }
    }
}

/// A host and a port: `db.internal:5432`, `192.0.2.1:22`, `[2001:db8::1]:443`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct HostPort {
    name: HostName,
    port: u16,
}

impl HostPort {
    /// An ASCII hostname or an IP address.
    #[must_use]
    pub fn host(&self) -> Host<&str> {
        self.name.host()
    }

    /// The host in URL syntax, with brackets around an IPv6 address.
    #[must_use]
    pub fn host_str(&self) -> &str {
        self.name.as_str()
    }

    /// Never 0.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    #[must_use]
    pub const fn ip(&self) -> Option<IpAddr> {
        self.name.ip()
    }

    /// The warning about discarded parts of the input, if there is one.
    pub(in crate::monitor) fn warnings(&self) -> Vec<String> {
        self.name.warnings()
    }

    /// Adds to that warning, for the address of a URL.
    pub(super) fn warn(&mut self, warning: &str) {
        let mut warnings = self.warnings();
        warnings.push(warning.to_owned());
        self.name.discarded = Discarded(Some(warnings.join("; also, ").into()));
    }

    /// Parses a host and port in any supported form. Problems are added under `field`.
    pub fn read(field: &str, input: &str, problems: &mut Problems) -> Option<Self> {
        Self::parse(input, AddressUse::tcp(true))
            .map_err(|error| error.add_to(field, problems))
            .ok()
    }

    /// Validates a host, written as in a URL, and a port. Problems are added under `field`.
    pub fn from_parts(field: &str, host: &str, port: u16, problems: &mut Problems) -> Option<Self> {
        let name = HostName::parse(host, host, "use a name such as example.com");
        let address = name.and_then(|name| {
            let port = read_port(&port.to_string())?;
            Ok(Self { name, port })
        });
        address.map_err(|error| error.add_to(field, problems)).ok()
    }

    /// Validates a draft's `address`. `policy` is `None` if the check does not connect to the host.
    pub(super) fn check(
        input: Option<&str>,
        usage: AddressUse,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> Option<Self> {
        const FIELD: &str = "address";
        match Self::parse(input.unwrap_or_default(), usage) {
            Ok(address) => {
                if let Some(policy) = policy {
                    check_host(FIELD, &address.host(), policy, problems);
                }
                Some(address)
            }
            Err(error) => {
                error.add_to(FIELD, problems);
                None
            }
        }
    }

    fn parse(input: &str, usage: AddressUse) -> Result<Self, AddressError> {
        let remedy = "specify a host and port, such as db.internal:5432";
        let parts = AddressParts::read(input, "address", remedy)?;
        let discarded = parts.discarded(usage.schemes, usage.over_tls);
        let known = parts.default_port();
        let AddressParts {
            shown,
            scheme,
            authority: place,
            path,
            ..
        } = parts;
        let (host, port) = split(place);
        let port = match port {
            Some(port) => read_port(&port)?,
            None => known.ok_or_else(|| no_port(&shown, &host, usage.usual_port))?,
        };
        if host.is_empty() {
            let message = format!("`{shown}` has no host before the port");
            return Err(AddressError::new(message, remedy));
        }
        if host.parse::<Ipv6Addr>().is_ok() {
            let message = "an IPv6 address with a port must be in brackets";
            return Err(AddressError::new(message, format!("use [{host}]:{port}")));
        }
        let mut name = HostName::parse(&host, &shown, remedy)?;
        name.discarded = discarded;
        let address = Self { name, port };
        // A database name can be ignored, but a web path is probably what the user wants to check.
        if matches!(scheme.as_str(), "" | "http" | "https") && !matches!(path, "" | "/") {
            let message = format!("`{shown}` contains more than a host and port");
            let remedy = format!(
                "use {address}; to check a path use --http, and to select a gRPC service use \
                 --service"
            );
            return Err(AddressError::new(message, remedy));
        }
        // The scheme is discarded, so it must not imply a different check from the one that runs.
        let implies_udp = UDP_SCHEMES.contains(&scheme.as_str());
        if usage.over_udp && !implies_udp && !scheme.is_empty() {
            let message = format!("`{shown}` is not a UDP address");
            return Err(AddressError::new(
                message,
                format!("use {address} to check the UDP port"),
            ));
        }
        if !usage.over_udp && implies_udp {
            let message = format!("`{scheme}://` implies UDP, but this check connects over TCP");
            let remedy = format!(
                "use {address} to check the TCP port, --udp to send a datagram, or --dns to query \
                 a DNS server"
            );
            return Err(AddressError::new(message, remedy));
        }
        if !usage.over_tls && TLS_SCHEMES.contains(&scheme.as_str()) {
            let message = format!("`{scheme}://` implies TLS, but this check does not use TLS");
            let remedy = format!("use --tls, or use {address} to check without TLS");
            return Err(AddressError::new(message, remedy));
        }
        Ok(address)
    }
}

/// The components of an unvalidated address.
struct AddressParts<'a> {
    /// The input without surrounding copy-and-paste artifacts.
    text: &'a str,
    /// The redacted input, for errors.
    shown: String,
    /// Lowercase. Empty if absent.
    scheme: String,
    has_login: bool,
    /// Host and port.
    authority: &'a str,
    /// Includes the query and the fragment.
    path: &'a str,
}

impl<'a> AddressParts<'a> {
    /// Splits the input. `what` is its name in errors.
    fn read(input: &'a str, what: &str, remedy: &str) -> Result<Self, AddressError> {
        let text = input.trim_matches(|c| is_paste_artifact(c) || matches!(c, '<' | '>'));
        if text.is_empty() {
            return Err(AddressError::new(format!("the {what} is missing"), remedy));
        }
        if text.len() > ADDRESS_MAX {
            let message = format!("the {what} is too long ({} bytes)", text.len());
            return Err(AddressError::new(message, remedy));
        }
        if let Some((at, unseen)) = Lookalike::first_invisible(text) {
            let message = format!("the {what} contains {unseen} at position {}", at + 1);
            return Err(AddressError::new(message, unseen.remedy()));
        }
        let (scheme, rest) = match text.split_once("://") {
            Some((scheme, rest)) => (scheme.trim().to_ascii_lowercase(), rest),
            None => (String::new(), text),
        };
        let (place, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        Ok(Self {
            text,
            shown: redact::url_like(text),
            scheme,
            has_login: place.contains('@'),
            authority: place.rsplit_once('@').map_or(place, |(_, place)| place),
            path,
        })
    }

    fn parameters(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let without_fragment = self.path.split('#').next().unwrap_or_default();
        let (_, query) = without_fragment.split_once('?').unwrap_or_default();
        let pairs = query.split('&').filter(|pair| !pair.is_empty());
        pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")))
    }

    /// The scheme without a suffix such as `+tls`.
    fn protocol(&self) -> &str {
        self.scheme.split('+').next().unwrap_or_default()
    }

    fn tls_request(&self) -> Option<TlsRequest> {
        let parameters = self.parameters();
        let requests = parameters.filter_map(|(name, value)| TlsRequest::of_parameter(name, value));
        requests.chain(TlsRequest::of_scheme(&self.scheme)).max()
    }

    fn default_port(&self) -> Option<u16> {
        let port = |name: &str| PORTS.iter().find(|it| it.0 == name).map(|it| it.1);
        let is_implicit = TlsRequest::is_immediate(Some(self.text))
            || self.tls_request() == Some(TlsRequest::Ssl);
        let secure = port(&format!("{}s", self.protocol())).filter(|_| is_implicit);
        secure.or_else(|| port(self.protocol()))
    }

    /// Lists the parts that a check does not use. It quotes no values, because they may be secret.
    fn discarded(&self, own_schemes: &[&str], uses_tls: bool) -> Discarded {
        let (protocol, mut parts) = (self.protocol(), Vec::new());
        let is_own =
            |word: &str| own_schemes.contains(&word) || matches!(word, "tls" | "ssl") && uses_tls;
        let is_other_scheme = !self.scheme.is_empty() && !self.scheme.split('+').all(is_own);
        if is_other_scheme {
            parts.push("the scheme".to_owned());
        }
        if self.has_login {
            parts.push("the login".to_owned());
        }
        if !matches!(self.path.split(['?', '#']).next(), Some("" | "/")) {
            parts.push("the path".to_owned());
        }
        for (name, value) in self.parameters() {
            let is_used = match requested_mode(name, value) {
                Some(SslMode::Disable) => !uses_tls,
                Some(mode) => mode.requires_tls() && uses_tls,
                None => false,
            };
            if !is_used && is_parameter_name(name) {
                parts.push(format!("the parameter `{}`", excerpt(name)));
            } else if !is_used {
                parts.push("a parameter".to_owned());
            }
        }
        if self.path.contains('#') {
            parts.push("the fragment".to_owned());
        }
        if parts.is_empty() {
            return Discarded::default();
        }
        let tls = match self.tls_request() {
            Some(_) if !uses_tls => ", so it does not use TLS",
            _ => "",
        };
        let is_type = |name: &&&str| is_other_scheme && protocol.starts_with(**name);
        let remedy = match CHECK_TYPES.iter().find(is_type) {
            Some(name) if !own_schemes.contains(name) => {
                format!("; consider the `{name}` check type")
            }
            _ => String::new(),
        };
        let last = parts.pop().unwrap_or_default();
        let parts = match parts.is_empty() {
            true => last,
            false => format!("{} and {last}", parts.join(", ")),
        };
        let warning = format!("this check ignores {parts} of the address{tls}{remedy}");
        Discarded(Some(warning.into()))
    }
}

/// Splits host and port without validating them. Adds brackets to a bare IPv6 address.
fn split(authority: &str) -> (String, Option<String>) {
    let authority = authority.trim();
    if authority.parse::<Ipv6Addr>().is_ok() {
        return (format!("[{authority}]"), None);
    }
    let is_port = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let parts = match authority.rsplit_once(':') {
        // This colon is part of an IPv6 address.
        Some((_, after)) if after.ends_with(']') => None,
        Some(parts) => Some(parts),
        // `HOST PORT`, as for `telnet` and `nc`.
        None => authority
            .rsplit_once(char::is_whitespace)
            .filter(|(_, port)| is_port(port)),
    };
    match parts {
        Some((host, port)) => (host.trim().to_owned(), Some(port.trim().to_owned())),
        None => (authority.to_owned(), None),
    }
}

/// Errors quote only a short number, because in `USER:PASSWORD` the text is a password.
fn read_port(text: &str) -> Result<u16, AddressError> {
    text.parse().ok().filter(|port| *port != 0).ok_or_else(|| {
        let message = match text {
            "" => "the port is missing after `:`".to_owned(),
            _ if text.len() <= 5 && text.parse::<u32>().is_ok() => {
                format!("`{text}` is not a valid port")
            }
            _ => "the text after `:` is not a valid port".to_owned(),
        };
        AddressError::new(message, "use a number from 1 to 65535")
    })
}

fn no_port(shown: &str, host: &str, usual_port: u16) -> AddressError {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    // `::1:6379` is a valid IPv6 address, but the last part is probably meant as a port.
    let meant = bare.rsplit_once(':').filter(|(ip, port)| {
        ip.parse::<Ipv6Addr>().is_ok() && port.parse::<u16>().is_ok_and(|port| port != 0)
    });
    let remedy = match meant {
        Some((ip, port)) => format!("use [{ip}]:{port} or {host}:PORT"),
        None => format!("use {host}:PORT, such as {host}:{usual_port}"),
    };
    AddressError::new(format!("`{shown}` has no port"), excerpt(&remedy))
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host_str(), self.port)
    }
}

#[derive(Debug)]
struct AddressError {
    message: String,
    remedy: String,
}

impl AddressError {
    fn new(message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            remedy: remedy.into(),
        }
    }

    fn add_to(self, field: &str, problems: &mut Problems) {
        problems.add(field, self.message, self.remedy);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn parse_error(text: &str) -> String {
        let AddressError { message, remedy } =
            HostPort::parse(text, AddressUse::tcp(true)).unwrap_err();
        format!("{message}; {remedy}")
    }

    #[test]
    fn typed_and_pasted_address_forms_are_parsed() {
        for (input, canonical) in [
            ("db.internal:5432", "db.internal:5432"),
            ("  db.internal : 5432\n", "db.internal:5432"),
            ("db 5432", "db:5432"),
            ("\"DB.Internal:5432\"", "db.internal:5432"),
            ("192.0.2.1:22", "192.0.2.1:22"),
            ("[2001:DB8::1]:22", "[2001:db8::1]:22"),
            ("tcp://host:1/", "host:1"),
            ("example.com:443/", "example.com:443"),
            ("https://example.com", "example.com:443"),
            ("https://example.com:8443/", "example.com:8443"),
            ("postgres://me:p%40ss@db/shop?sslmode=require", "db:5432"),
            ("redis://:hunter2@cache:6380/0", "cache:6380"),
            ("git@example.com:22", "example.com:22"),
            ("bücher.example:443", "xn--bcher-kva.example:443"),
            ("_sip._tcp.example.com.:5060", "_sip._tcp.example.com.:5060"),
        ] {
            let address = HostPort::parse(input, AddressUse::tcp(true))
                .unwrap_or_else(|e| panic!("{input}: {e:?}"));
            assert_eq!(address.to_string(), canonical);
            assert_eq!(
                HostPort::parse(canonical, AddressUse::tcp(true)).unwrap(),
                address
            );
        }
    }

    #[test]
    fn errors_name_the_problem_and_the_fix() {
        for (input, expected) in [
            ("", "the address is missing; specify a host"),
            ("db", "`db` has no port; use db:PORT"),
            ("tcp://db", "`tcp://db` has no port; use db:PORT"),
            ("2001:db8::1", "has no port; use [2001:db8::1]:PORT"),
            ("[2001:db8::1]", "has no port; use [2001:db8::1]:PORT"),
            (":5432", "`:5432` has no host before the port"),
            ("db:", "the port is missing after `:`; use a number"),
            ("udp://db:53", "connects over TCP; use db:53 to check"),
            ("::1:31110", "must be in brackets; use [::1]:31110"),
            ("db:0", "is not a valid port"),
            ("db:65536", "`65536` is not a valid port"),
            ("db:postgres", "is not a valid port"),
            ("db,db2:5432", "has no valid host"),
            ("a b:5432", "has no valid host"),
            ("a..b:5432", "malformed hostname"),
            (
                "example.com:80/health",
                "use example.com:80; to check a path use --http",
            ),
            (
                "https://example.com/a",
                "use example.com:443; to check a path use --http",
            ),
            ("exa\u{ad}mple.com:80", "a soft hyphen"),
        ] {
            let refused = parse_error(input);
            assert!(refused.contains(expected), "{input}: {refused}");
        }
        assert!(parse_error(&"a".repeat(5000)).contains("5000 bytes"));
        assert!(parse_error(&format!("{}:80", "a".repeat(64))).contains("malformed hostname"));
    }

    #[test]
    fn errors_never_contain_a_password() {
        for input in [
            "app://me:hunter2@db/shop",
            "https://me:hunter2@db/shop",
            "me:hunter2@:5432",
            "redis://:hunter2/@cache:6379",
        ] {
            assert!(!parse_error(input).contains("hunter2"), "{input}");
        }
    }
}

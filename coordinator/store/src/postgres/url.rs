//! Parses PostgreSQL connection URLs in the format of libpq and hosting providers.
//!
//! Errors never quote the user, host, port or database, because in a mistyped URL any of them may
//! contain part of the password.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;

use super::credentials::Source;
use super::tls::{self, Requirement, Tls};

const PORT: u16 = 5432;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const FORMAT_HINT: &str = "use postgres://USER:PASSWORD@HOST:PORT/DATABASE";
/// Characters that are percent-encoded when a socket directory is displayed.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// The supported parameters and their allowed values. An empty list allows any value.
const PARAMETERS: [(&str, &[&str]); 24] = [
    (
        "sslmode",
        &[
            "disable",
            "allow",
            "prefer",
            "require",
            "verify-ca",
            "verify-full",
        ],
    ),
    ("ssl", &["true"]),
    ("sslnegotiation", &["postgres", "direct"]),
    ("sslrootcert", &[]),
    ("sslcert", &[]),
    ("sslkey", &[]),
    ("channel_binding", &["disable", "prefer", "require"]),
    ("host", &[]),
    ("port", &[]),
    ("user", &[]),
    ("password", &[]),
    ("dbname", &[]),
    ("connect_timeout", &[]),
    ("application_name", &[]),
    ("options", &[]),
    // These two have no effect: the client always uses the primary and unnamed statements.
    ("target_session_attrs", &["any", "read-write", "primary"]),
    ("pgbouncer", &["true", "false"]),
    // Only values that allow what the client always does: no GSSAPI encryption, and UTF-8.
    ("gssencmode", &["disable", "prefer"]),
    ("client_encoding", &["utf8", "utf-8", "unicode", "auto"]),
    // Ignored: statement timeouts already detect a dead connection.
    ("keepalives", &[]),
    ("keepalives_idle", &[]),
    ("keepalives_interval", &[]),
    ("keepalives_count", &[]),
    ("tcp_user_timeout", &[]),
];

/// A database's addresses and credentials. Neither `Display` nor `Debug` shows the password.
#[derive(Clone, Debug)]
pub struct DatabaseUrl {
    pub(super) servers: Vec<Server>,
    pub(super) user: Option<String>,
    pub(super) password: Option<Secret>,
    pub(super) database: Option<String>,
    pub(super) application_name: String,
    pub(super) options: Option<String>,
    pub(super) channel_binding: Requirement,
    pub(super) connect_timeout: Duration,
    pub(super) source: Source,
}

#[derive(Clone, Debug)]
pub(super) struct Server {
    /// A hostname, an IP address, or the directory of a Unix socket.
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) tls: Tls,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, .. } = self;
        if host.starts_with('/') {
            write!(f, "{}:{port}", utf8_percent_encode(host, ENCODED))
        } else if host.contains(':') {
            write!(f, "[{host}]:{port}")
        } else {
            write!(f, "{host}:{port}")
        }
    }
}

impl DatabaseUrl {
    /// Parses a URL and loads the files that it specifies. `place` names the setting in errors.
    ///
    /// # Errors
    /// All problems found in the URL.
    pub fn parse(text: &str, place: &str) -> Result<Self, Problems> {
        let mut problems = Problems::none();
        let text = text.trim().trim_matches(['"', '\'']);
        let (scheme, rest) = text.split_once("://").unwrap_or_default();
        if !["postgres", "postgresql"].contains(&scheme.to_ascii_lowercase().as_str()) {
            problems.add(
                place,
                "must start with postgres:// or postgresql://",
                FORMAT_HINT,
            );
            return Err(problems);
        }
        let (credentials, rest) = split_credentials(rest);
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, database) = rest.split_once('/').unwrap_or((rest, ""));
        let mut params = parameters(query, place, &mut problems);
        let addresses = addresses(hosts, params.get("host").map(String::as_str));
        for (name, part) in [
            ("user", user),
            ("password", password),
            ("host", hosts),
            ("dbname", database),
        ] {
            params.entry(name).or_insert_with(|| decoded(part));
        }
        if params
            .iter()
            .any(|(name, value)| *name != "password" && value.contains("password="))
        {
            problems.add(
                place,
                "has password= inside another part of the URL",
                "put ? before the first parameter and & between parameters",
            );
            return Err(problems);
        }
        let get = |name| {
            params
                .get(name)
                .map(String::as_str)
                .filter(|value| !value.is_empty())
        };

        let files = tls::Files::read(
            get("sslrootcert"),
            get("sslcert"),
            get("sslkey"),
            place,
            &mut problems,
        );
        let direct = get("sslnegotiation") == Some("direct");
        let requires_tls = direct || get("ssl").is_some();
        let mode = get("sslmode");
        if requires_tls && let Some(weak @ ("disable" | "allow" | "prefer")) = mode {
            let parameter = if direct {
                "sslnegotiation=direct"
            } else {
                "ssl=true"
            };
            problems.add(
                place,
                format!("{parameter} conflicts with sslmode={weak}"),
                format!("remove {parameter}, or use sslmode=require, verify-ca or verify-full"),
            );
        }
        let mut ports = get("port").unwrap_or_default().split(',').cycle();
        let mut servers = Vec::new();
        for (address, port) in addresses {
            let default_port = ports.next().unwrap_or_default();
            match host_and_port(address.trim(), port.unwrap_or(default_port)) {
                Ok((host, port)) => {
                    let mode = match ssl_mode(mode, &host) {
                        "prefer" if requires_tls => "require",
                        mode => mode,
                    };
                    let tls = files.tls(mode, direct);
                    servers.push(Server { host, port, tls });
                }
                Err(message) => problems.add(place, message, FORMAT_HINT),
            }
        }
        let connect_timeout = match get("connect_timeout").map(str::parse::<u16>) {
            None | Some(Ok(0)) => CONNECT_TIMEOUT,
            Some(Ok(seconds)) => Duration::from_secs(seconds.into()),
            Some(Err(_)) => {
                problems.add(
                    place,
                    "connect_timeout is not a valid number of seconds",
                    "use a value such as connect_timeout=10",
                );
                CONNECT_TIMEOUT
            }
        };
        problems.or(Self {
            servers,
            user: get("user").map(str::to_owned),
            password: get("password").map(Secret::new),
            database: get("dbname").or(get("user")).map(str::to_owned),
            application_name: get("application_name").unwrap_or("vigilmon").to_owned(),
            options: get("options").map(str::to_owned),
            channel_binding: Requirement::from_mode(get("channel_binding").unwrap_or("prefer")),
            connect_timeout,
            source: Source {
                text: Secret::new(text),
                file: None,
                tls_files: ["sslrootcert", "sslcert", "sslkey"]
                    .into_iter()
                    .filter_map(get)
                    .map(PathBuf::from)
                    .collect(),
                certificates: files.certificates(),
                parameters: params
                    .into_iter()
                    .filter(|(name, _)| !["user", "password"].contains(name))
                    .collect(),
            },
        })
    }

    /// Records the file that contains this URL, from which rotated credentials are read.
    #[must_use]
    pub fn with_file(mut self, file: Option<PathBuf>) -> Self {
        self.source.file = file;
        self
    }

    /// The role and the database as quoted SQL identifiers, for error hints.
    pub(super) fn sql_names(&self) -> [String; 2] {
        let quoted = |name: &String| format!("\"{}\"", name.replace('"', "\"\""));
        [&self.user, &self.database].map(|name| name.as_ref().map_or("NAME".to_owned(), quoted))
    }
}

impl fmt::Display for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let servers: Vec<String> = self.servers.iter().map(Server::to_string).collect();
        let database = self.database.as_deref().unwrap_or_default();
        write!(f, "postgres://{}/{database}", servers.join(","))
    }
}

/// Splits at the last `@` before the parameters, so that a password may have `@ / ? #` unescaped.
fn split_credentials(text: &str) -> (&str, &str) {
    let query = PARAMETERS
        .iter()
        .flat_map(|(name, _)| [format!("?{name}="), format!("&{name}=")]);
    let query = query.filter_map(|start| text.find(&start)).min();
    match text[..query.unwrap_or(text.len())].rfind('@') {
        Some(at) => (&text[..at], &text[at + 1..]),
        None => ("", text),
    }
}

fn parameters(query: &str, place: &str, problems: &mut Problems) -> BTreeMap<&'static str, String> {
    let mut params = BTreeMap::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let Some((name, value)) = pair.split_once('=') else {
            problems.add(
                place,
                "has a parameter without a value",
                "use NAME=VALUE, and encode & in a value as %26",
            );
            continue;
        };
        let Some((name, allowed)) = PARAMETERS.into_iter().find(|(known, _)| *known == name) else {
            let known = PARAMETERS.map(|(name, _)| name).join(", ");
            problems.add(
                place,
                format!("unknown parameter `{name}`"),
                format!("remove it; the supported parameters are {known}"),
            );
            continue;
        };
        let value = decoded(value);
        if allowed.is_empty() {
            params.insert(name, value);
        } else if let Some(word) = allowed
            .iter()
            .find(|word| word.eq_ignore_ascii_case(&value))
        {
            params.insert(name, (*word).to_owned());
        } else {
            // What follows a wrong separator may be the password.
            let word = value.split(['?', ';', ' ', '=']).next().unwrap_or_default();
            let more = if word.len() < value.len() { "…" } else { "" };
            problems.add(
                place,
                format!("`{word}{more}` is not a valid value for {name}"),
                format!("use one of {}", allowed.join(", ")),
            );
        }
    }
    params
}

/// The decoded addresses, each with its port if that had to be split off before decoding.
/// `parameter` is the decoded `host` parameter, which overrides the hosts in `authority`.
fn addresses<'a>(authority: &'a str, parameter: Option<&str>) -> Vec<(String, Option<&'a str>)> {
    let list = |hosts: &str, port: Option<&'a str>| -> Vec<_> {
        let port = port.filter(|port| !port.is_empty());
        hosts
            .split(',')
            .map(|host| (host.to_owned(), port))
            .collect()
    };
    if let Some(hosts) = parameter {
        // As in `postgres://user@:5433/db?host=/run/postgresql`.
        return list(hosts, authority.strip_prefix(':'));
    }
    // A socket directory may contain colons. Only an unencoded one before digits starts the port.
    let split = |entry: &'a str| match entry.trim().rsplit_once(':') {
        Some((host, port))
            if decoded(host).starts_with('/') && port.bytes().all(|b| b.is_ascii_digit()) =>
        {
            list(&decoded(host), Some(port))
        }
        _ => list(&decoded(entry), None),
    };
    authority.split(',').flat_map(split).collect()
}

fn host_and_port(text: &str, default_port: &str) -> Result<(String, u16), &'static str> {
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port))
            if !text.starts_with('/') && (host.ends_with(']') || !host.contains(':')) =>
        {
            (host, port)
        }
        _ => (text, default_port),
    };
    let host = host.trim_matches(['[', ']']);
    let is_name = !host.is_empty()
        && host
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    if !(is_name || host.starts_with('/') || host.parse::<IpAddr>().is_ok()) {
        return Err("has a host that is not a hostname, IP address or socket directory");
    }
    match port.parse() {
        _ if port.is_empty() => Ok((host.to_owned(), PORT)),
        Ok(port @ 1..) => Ok((host.to_owned(), port)),
        _ => Err("has a port that is not a number from 1 to 65535"),
    }
}

/// Unlike libpq, defaults to full verification for remote hosts.
fn ssl_mode<'a>(configured: Option<&'a str>, host: &str) -> &'a str {
    let is_loopback = host.eq_ignore_ascii_case("localhost")
        || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    match configured {
        _ if host.starts_with('/') => "disable",
        Some(mode) => mode,
        None if is_loopback => "prefer",
        None => "verify-full",
    }
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests;

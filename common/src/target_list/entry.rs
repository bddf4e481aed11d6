//! Interprets the cells of one row. Their values include those of UptimeRobot's exports and API.

use std::time::Duration;

use url::Url;
use vigilmon_model::duration;
use vigilmon_model::monitor::has_misread_login;

use super::columns::{Cells, Column, lookup, word};
use super::{is_ip, is_target};

pub(super) const NO_TARGET: &str = "it is neither a URL nor HOST:PORT";

/// A check type and the key of its target.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Check {
    /// The name of the type, such as `tcp`.
    pub name: &'static str,
    /// The key of the target, such as `address`.
    pub key: &'static str,
}

const fn check(name: &'static str, key: &'static str) -> Check {
    Check { name, key }
}

const HTTP: Check = check("http", "url");
const TCP: Check = check("tcp", "address");
const PING: Check = check("ping", "host");
/// The URL schemes of each check type, and its other names in a type column.
const CHECKS: [(Check, &str); 17] = [
    (HTTP, "http https website keyword 1 2"),
    (PING, "ping icmp 3"),
    (TCP, "tcp port 4"),
    (check("ws", "url"), "ws wss websocket"),
    (check("tls", "address"), "tls ssl certificate"),
    (check("udp", "address"), "udp"),
    (check("ssh", "address"), "ssh"),
    (check("smtp", "address"), "smtp smtps"),
    (check("imap", "address"), "imap imaps"),
    (check("pop3", "address"), "pop3 pop3s pop"),
    (check("grpc", "address"), "grpc grpcs"),
    (check("dns", "name"), "dns"),
    (check("domain", "name"), "domain"),
    (check("postgres", "url"), "postgres postgresql"),
    (check("mysql", "url"), "mysql mariadb"),
    (check("redis", "url"), "redis rediss"),
    (check("mqtt", "url"), "mqtt mqtts"),
];
const HEARTBEAT_TYPES: [&str; 5] = ["heartbeat", "cron", "cronjob", "push", "5"];
const KEYWORD_TYPES: [&str; 2] = ["keyword", "2"];
/// UptimeRobot's keyword type is the condition for an alert, so `exists` requires absence.
const ALERT_CONDITIONS: [(&str, &str); 2] = [
    ("not_contains", "exists exist alertexists 1"),
    (
        "contains",
        "notexists notexist doesnotexist alertnotexists 2",
    ),
];
const ASSERTIONS: [(&str, &str); 2] = [
    ("contains", "contains"),
    ("not_contains", "notcontains doesnotcontain"),
];
/// Whether a status means that the check is paused.
const STATUSES: [(bool, &str); 2] = [
    (true, "paused disabled inactive 0"),
    (
        false,
        "up down seemsdown looksdown notcheckedyet started active enabled 1 2 8 9",
    ),
];
const BOOLEANS: [(bool, &str); 2] = [(true, "true yes y on x 1"), (false, "false no n off 0")];

/// The settings of a valid row.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct Entry {
    /// `None` for a heartbeat.
    pub check: Option<Check>,
    /// Empty for a heartbeat.
    pub target: String,
    /// The interval.
    pub every: Option<Duration>,
    /// The timeout of a check.
    pub timeout: Option<Duration>,
    /// Other keys of the check type, with their values.
    pub options: Vec<(&'static str, String)>,
    /// Whether it is paused.
    pub paused: bool,
    /// Empty if there is none.
    pub description: String,
    /// Assumptions, and values that are not used.
    pub warnings: Vec<String>,
    /// A keyword that the check type cannot search for.
    pub unchecked_keyword: Option<String>,
}

impl Entry {
    pub(super) fn read(cells: &Cells<'_>) -> Result<Self, String> {
        let mut entry = Self {
            every: span(cells, Column::Interval, "interval")?,
            description: cells
                .get(Column::Description)
                .unwrap_or_default()
                .to_owned(),
            ..Self::default()
        };
        entry.read_state(cells);
        let kind = cells.get(Column::Type).map(word).unwrap_or_default();
        let port = cells.get(Column::Port).map(port).transpose()?;
        let mut port = port.filter(|port| *port != 0);
        if !HEARTBEAT_TYPES.contains(&kind.as_str()) {
            entry.read_target(cells, &mut port)?;
            entry.timeout = span(cells, Column::Timeout, "timeout")?;
        } else if entry.every.is_some() {
            entry.warn("it gets a new ping URL; update the job, and set `grace`");
            entry.warn_if_unused(cells.get(Column::Timeout), "timeout");
        } else {
            return Err("a heartbeat needs an interval; add an `Interval` column".to_owned());
        }
        entry.warn_if_unused(port, "port");
        let (keyword, method) = (cells.get(Column::Keyword), cells.get(Column::Method));
        if entry.check != Some(HTTP) {
            entry.warn_if_unused(keyword, "keyword");
            entry.unchecked_keyword = entry.check.and(keyword).map(str::to_owned);
            entry.warn_if_unused(method, "method");
            return Ok(entry);
        }
        entry
            .options
            .extend(method.map(|it| ("method", it.to_uppercase())));
        match keyword {
            Some(keyword) => entry.read_keyword(keyword, cells.get(Column::KeywordType))?,
            None if KEYWORD_TYPES.contains(&kind.as_str()) => {
                return Err("its type is keyword, but it has no keyword".to_owned());
            }
            None => {}
        }
        Ok(entry)
    }

    pub(super) fn warn(&mut self, text: impl Into<String>) {
        self.warnings.push(text.into());
    }

    fn warn_if_unused<T>(&mut self, value: Option<T>, noun: &str) {
        if value.is_some() {
            self.warn(format!(
                "the {noun} does not apply to its type and is not imported"
            ));
        }
    }

    fn read_state(&mut self, cells: &Cells<'_>) {
        for (column, words, paused) in [
            (Column::Status, &STATUSES, true),
            (Column::Paused, &BOOLEANS, true),
            (Column::Enabled, &BOOLEANS, false),
        ] {
            let Some(text) = cells.get(column) else {
                continue;
            };
            match lookup(words, &word(text)) {
                Some(value) => self.paused |= value == paused,
                None => self.warn(format!(
                    "the state {} is unknown and is ignored",
                    quoted(text)
                )),
            }
        }
    }

    fn read_keyword(&mut self, keyword: &str, condition: Option<&str>) -> Result<(), String> {
        let text = condition.unwrap_or("contains");
        let key = match lookup(&ALERT_CONDITIONS, &word(text)) {
            Some(key) => {
                self.warn(
                    "the keyword type is read as UptimeRobot's condition for an alert, and the \
                     keyword is case-sensitive; to ignore case, use a regular expression with (?i)",
                );
                key
            }
            None => lookup(&ASSERTIONS, &word(text)).ok_or_else(|| {
                let text = quoted(text);
                format!("unknown keyword type {text}; use `contains` or `not contains`")
            })?,
        };
        self.options.push((key, keyword.to_owned()));
        Ok(())
    }

    /// Sets the check type and the target. It takes `port` if the type has one.
    fn read_target(&mut self, cells: &Cells<'_>, port: &mut Option<u16>) -> Result<(), String> {
        let text = cells.get(Column::Url).ok_or("it has no URL")?;
        let (scheme, rest) = text.split_once("://").unwrap_or(("", text));
        let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let address = authority.rsplit('@').next().unwrap_or_default();
        let (host, own_port) = split_port(address);
        let named = |text: &str, noun: &str| {
            let unsupported = || format!("the {noun} {} is not supported", quoted(text));
            lookup(&CHECKS, &word(text)).ok_or_else(unsupported)
        };
        let kind = cells.get(Column::Type);
        let of_type = kind.map(|it| named(it, "type")).transpose()?;
        let of_scheme = Some(scheme).filter(|it| !it.is_empty());
        let of_scheme = of_scheme.map(|it| named(it, "scheme")).transpose()?;
        let check = match (of_type, of_scheme) {
            // Lists often have a website's URL for a check of its host.
            (Some(check), Some(other))
                if check != other && (other != HTTP || check.key == "url") =>
            {
                return Err(format!(
                    "its type is {}, but its scheme is {scheme}",
                    check.name
                ));
            }
            (Some(check), _) | (None, Some(check)) => check,
            _ if !is_target(text) && port.is_none() => return Err(NO_TARGET.to_owned()),
            _ if !path.is_empty() || cells.get(Column::Keyword).is_some() => HTTP,
            _ if own_port.or(*port).is_some() => TCP,
            _ if is_ip(host) => {
                self.warn("it has no scheme or port, so it is checked with ping");
                PING
            }
            _ => HTTP,
        };
        if check.key != "url" && has_misread_login(text) {
            return Err("the meaning of `@` is ambiguous; remove the login".to_owned());
        }
        self.check = Some(check);
        let has_port = matches!(check.key, "url" | "address");
        let extra = port.take_if(|_| has_port);
        if own_port.zip(extra).is_some_and(|(own, extra)| own != extra) {
            return Err("its URL and its port column have different ports".to_owned());
        }
        let bracketed = match host.contains(':') && is_ip(host) && !host.starts_with('[') {
            true => format!("[{host}]"),
            false => host.to_owned(),
        };
        let login = &authority[..authority.len() - address.len()];
        let port = own_port.or(extra);
        let with_port =
            |port: Option<u16>| port.map_or(bracketed.clone(), |it| format!("{bracketed}:{it}"));
        let is_own_url = of_scheme == Some(check) && !scheme.eq_ignore_ascii_case(check.name);
        self.target = if check.key == "url" || (is_own_url && has_port && check != TCP) {
            let scheme = match scheme {
                "" => self.assume_scheme(check, kind, port),
                scheme => scheme.to_owned(),
            };
            format!("{scheme}://{login}{}{path}", with_port(port))
        } else {
            if !login.is_empty() || path.len() > 1 || (own_port.is_some() && !has_port) {
                let used = if has_port { "host and port" } else { "host" };
                self.warn(format!(
                    "a {} check uses only the {used} of its URL",
                    check.name
                ));
            }
            let default = match check.name {
                "tcp" => Url::parse(text)
                    .ok()
                    .and_then(|url| url.port_or_known_default()),
                "tls" => Some(443),
                "ssh" => Some(22),
                _ => None,
            };
            match has_port {
                true => with_port(port.or(default)),
                false => host.trim_matches(['[', ']']).to_owned(),
            }
        };
        Ok(())
    }

    fn assume_scheme(&mut self, check: Check, kind: Option<&str>, port: Option<u16>) -> String {
        let kind = kind.unwrap_or_default().to_ascii_lowercase();
        let scheme = match (check.name, kind.as_str()) {
            (_, "https" | "wss" | "rediss" | "mqtts") => return kind,
            ("http", _) if port.is_none_or(|port| port % 1000 == 443) => "https",
            (name, _) => name,
        };
        self.warn(format!("its URL has no scheme, so {scheme}:// is assumed"));
        scheme.to_owned()
    }
}

/// Splits a valid port from an address. An IPv6 address has one only if it is in brackets.
pub(super) fn split_port(address: &str) -> (&str, Option<u16>) {
    let parts = address.rsplit_once(':').filter(|_| !is_ip(address));
    let parts = parts.and_then(|(host, port)| Some((host, Some(port.parse().ok()?))));
    parts.unwrap_or((address, None))
}

/// A number with an optional decimal point or comma. Three digits after it could be thousands.
pub(super) fn number(text: &str) -> Option<f64> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, "0"));
    let is_plain = fraction.len() != 3 && whole.bytes().all(|it| it.is_ascii_digit());
    let number = format!("{whole}.{fraction}").parse().ok();
    number.filter(|_| is_plain && !whole.is_empty())
}

fn port(text: &str) -> Result<u16, String> {
    let port = number(text).and_then(|it| it.to_string().parse().ok());
    port.ok_or_else(|| format!("the port {} is not a number up to 65535", quoted(text)))
}

fn span(cells: &Cells<'_>, column: Column, noun: &str) -> Result<Option<Duration>, String> {
    let Some(text) = cells.get(column) else {
        return Ok(None);
    };
    let (amount, suffix) = text.split_at(text.trim_end_matches(char::is_alphabetic).len());
    let unit_millis = match suffix {
        "" => cells.units.get(&column).map(|it| f64::from(*it)),
        _ => (duration::parse(&format!("1{suffix}")).ok()).map(|it| it.as_secs_f64() * 1e3),
    };
    let span = match number(amount.trim_end()).zip(unit_millis) {
        Some((number, unit)) => duration::parse(&format!("{:.0}ms", number * unit)),
        None => duration::parse(text),
    };
    let invalid = || {
        format!(
            "invalid {noun} {}; use a value such as 30s or 5m",
            quoted(text)
        )
    };
    let span = span.ok().filter(|span| !span.is_zero());
    span.map(Some).ok_or_else(invalid)
}

/// A cell for a message. A shifted column can hold a URL with credentials, which is left out.
fn quoted(text: &str) -> String {
    match text.len() > 40 || text.contains(['@', '?', '/']) {
        true => "`…`".to_owned(),
        false => format!("`{text}`"),
    }
}

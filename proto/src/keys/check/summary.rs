//! Describes a check's assertions and settings for `monitor show` and the monitor page, without secrets.

use vigilmon_common::plural::pluralize;
use vigilmon_common::text::truncate_after;

use super::{CheckType, SpecKey};
use crate::keys::{Summary, ValueType};
use crate::v1;
use crate::v1::check_kind::Kind as WireKind;
use crate::v1::monitor_spec::Kind::{Check, Http};

/// Longer values are truncated, in characters.
const VALUE_MAX: usize = 200;

/// The label of [`assertions`]. An inverted monitor is down while they hold.
#[must_use]
pub fn assertions_label(spec: &v1::MonitorSpec) -> &'static str {
    match spec.invert() {
        true => "Down if",
        false => "Assertions",
    }
}

/// The conditions under which the check succeeds, in the order in which they are evaluated.
#[must_use]
pub fn assertions(spec: &v1::MonitorSpec) -> Vec<String> {
    let Some(check_type) = CheckType::of(spec) else {
        return Vec::new();
    };
    let texts = |name: &str| {
        let key = check_type.table.key(name);
        key.map(|key| key.texts(spec)).unwrap_or_default()
    };
    let mut phrases = basic_assertions(spec);
    if check_type.name == "tls" || !texts("over_tls").is_empty() {
        let verifies = texts("insecure").is_empty();
        let certificate = if verifies { "a valid" } else { "any" };
        phrases.push(format!("TLS with {certificate} certificate"));
    }
    for key in check_type.table.keys {
        let (phrase, quote) = match key.presentation.summary {
            Summary::Assertion(phrase) => (phrase, "\""),
            Summary::Expression(phrase) => (phrase, ""),
            Summary::Setting | Summary::Sensitive | Summary::Omitted => continue,
        };
        let values = key.texts(spec).into_iter();
        phrases.extend(values.map(|value| format!("{phrase} {quote}{}{quote}", printable(&value))));
    }
    let limit = texts("max_latency").into_iter();
    phrases.extend(limit.map(|limit| format!("latency at most {limit}")));
    let levels = ["degraded", "critically degraded"];
    let limits = texts("degraded_latency").into_iter().zip(levels);
    phrases.extend(limits.map(|(limit, level)| format!("{level} above {limit}")));
    phrases
}

/// The other keys that differ from their defaults, with their values. The target is not included.
#[must_use]
pub fn settings(spec: &v1::MonitorSpec) -> Vec<(&'static SpecKey, String)> {
    let keys = CheckType::of(spec).map_or(&[][..], |one| one.table.keys);
    let setting = |key: &'static SpecKey| {
        let texts = key.texts(spec);
        let is_listed = matches!(
            key.presentation.summary,
            Summary::Setting | Summary::Sensitive
        );
        if !is_listed || texts.is_empty() || texts == [(key.default)(spec)] {
            return None;
        }
        let value = match key.value {
            _ if is_confidential(key) => "set".to_owned(),
            ValueType::Boolean(_) => "yes".to_owned(),
            _ => truncate_after(&printable(&texts.join(", ")), VALUE_MAX).into_owned(),
        };
        Some((key, value))
    };
    keys.iter().skip(1).filter_map(setting).collect()
}

/// Whether the key's value is, or may contain, a secret.
#[must_use]
pub fn is_confidential(key: &SpecKey) -> bool {
    key.presentation.summary == Summary::Sensitive
        || matches!(
            key.value,
            ValueType::Secret(_)
                | ValueType::SecretBody(_)
                | ValueType::PrivateKey(_)
                | ValueType::Basic(_)
                | ValueType::RequestHeaders(_)
                | ValueType::Secrets(_)
        )
}

/// The assertions that no single key expresses. A check type does not need an entry.
fn basic_assertions(spec: &v1::MonitorSpec) -> Vec<String> {
    let kind = match &spec.kind {
        Some(Http(http)) => {
            let headers = http.expect_headers.iter();
            let headers = headers.map(|header| format!("header {}", header.name));
            let status = format!("status {}", http.expect_status);
            return std::iter::once(status).chain(headers).collect();
        }
        Some(Check(check)) => check.kind.as_ref(),
        None => None,
    };
    vec![match kind {
        Some(WireKind::Tcp(_)) => "connection succeeds".to_owned(),
        Some(WireKind::Tls(_)) => "handshake succeeds".to_owned(),
        Some(WireKind::Smtp(_) | WireKind::Imap(_) | WireKind::Pop3(_)) => {
            "server accepts the session".to_owned()
        }
        Some(WireKind::Grpc(_)) => "SERVING".to_owned(),
        Some(WireKind::Postgres(_) | WireKind::Mysql(_)) => "login and query succeed".to_owned(),
        Some(WireKind::Redis(_)) => "PING succeeds".to_owned(),
        Some(WireKind::Script(_)) => "exit code 0".to_owned(),
        Some(WireKind::Ping(ping)) => {
            let packets = ping
                .packets
                .map(|n| format!(" ({})", pluralize(n, "packet")));
            let packets = packets.unwrap_or_default();
            format!("packet loss at most {}{packets}", ping.max_loss)
        }
        Some(WireKind::Dns(dns)) => {
            let rcode = dns.rcode().as_str_name().trim_start_matches("DNS_RCODE_");
            let answers = dns.answers.iter().map(|answer| printable(answer));
            let parts: Vec<_> = std::iter::once(rcode.to_owned()).chain(answers).collect();
            parts.join(", ")
        }
        _ => return Vec::new(),
    }]
}

/// Escapes control characters, so that the text fits on one line.
fn printable(text: &str) -> String {
    let mut shown = String::new();
    for character in text.chars() {
        if character.is_control() {
            shown.extend(character.escape_default());
        } else {
            shown.push(character);
        }
    }
    shown
}

//! Durations and addresses as other tools write them.

use std::fmt::Display;
use std::time::Duration;

/// Parses a duration of Go (`1h30m`, `1.5s`, `0`) or Prometheus (`2d`, `1w`, `1y`).
pub(crate) fn go_duration(text: &str) -> Option<Duration> {
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut rest = text.trim().trim_start_matches('+');
    if rest == "0" {
        return Some(Duration::ZERO);
    }
    let mut total = Duration::ZERO;
    loop {
        let (number, after) = rest.split_at(rest.find(|c| !is_numeric(c))?);
        let (unit, after) = after.split_at(after.find(is_numeric).unwrap_or(after.len()));
        let unit_seconds = match unit {
            "ns" => 1e-9,
            "us" | "µs" | "μs" => 1e-6,
            "ms" => 1e-3,
            "s" => 1.0,
            "m" => 60.0,
            "h" => 3600.0,
            "d" => 86_400.0,
            "w" => 7.0 * 86_400.0,
            "y" => 365.0 * 86_400.0,
            _ => return None,
        };
        let seconds = number.parse::<f64>().ok()? * unit_seconds;
        total = total.checked_add(Duration::try_from_secs_f64(seconds).ok()?)?;
        if after.is_empty() {
            return Some(total);
        }
        rest = after;
    }
}

/// Joins a host and a port, with brackets around an IPv6 address.
pub(crate) fn host_port(host: &str, port: impl Display) -> String {
    match host.contains(':') && !host.starts_with('[') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    }
}

/// Splits an address into its host, without brackets, and its port.
pub(crate) fn split_host_port(address: &str) -> (&str, Option<&str>) {
    if let Some((host, rest)) = address.strip_prefix('[').and_then(|it| it.split_once(']')) {
        return (host, rest.strip_prefix(':'));
    }
    match address.split_once(':') {
        Some((host, port)) if !port.contains(':') => (host, Some(port)),
        Some(_) | None => (address, None),
    }
}

/// The check type of the protocol that uses STARTTLS on a well-known port.
pub(crate) const fn starttls_type(port: i64) -> Option<&'static str> {
    match port {
        143 => Some("imap"),
        25 | 587 | 2525 => Some("smtp"),
        _ => None,
    }
}

/// The host of a URL or of an address without a scheme.
pub(crate) fn url_host(url: &str) -> &str {
    let url = url.split(['?', '#']).next().unwrap_or(url);
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split('/').next().unwrap_or(rest);
    let address = authority.rsplit('@').next().unwrap_or(authority);
    // The default of a variable starts with a colon, but is not a port.
    if !address.contains(":-") {
        return split_host_port(address).0;
    }
    match address.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => address,
    }
}

/// The domain that a host is registered under. A variable is assumed to hold it.
pub(crate) fn registered_domain(host: &str) -> String {
    /// Labels below which country-code registries commonly register domains, as in `co.uk`.
    const SECOND_LEVELS: [&str; 12] = [
        "ac", "co", "com", "edu", "go", "gov", "ltd", "me", "ne", "net", "or", "org",
    ];
    let labels: Vec<_> = host.trim_end_matches('.').split('.').collect();
    let count = match labels.as_slice() {
        [.., last] if last.contains('$') => 1,
        [.., second, last] if last.len() == 2 && SECOND_LEVELS.contains(second) => 3,
        _ => 2,
    };
    labels[labels.len().saturating_sub(count)..].join(".")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_need_a_unit_unless_they_are_zero() {
        for (text, millis) in [
            ("1h30m", 5_400_000),
            ("1.5s", 1500),
            ("300ms", 300),
            ("0", 0),
        ] {
            assert_eq!(go_duration(text), Some(Duration::from_millis(millis)));
        }
        for invalid in ["", "5", "s", "-1s", "1m5", "1x", "99999999999999999999y"] {
            assert_eq!(go_duration(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn the_host_of_a_url_has_no_credentials_or_port() {
        for (url, host) in [
            ("https://u:p@a.test:8443/x?to=b@c", "a.test"),
            ("[::1]:22", "::1"),
            ("https://${A:-b}.a.test:1/", "${A:-b}.a.test"),
            ("https://${A:-b}.a.test", "${A:-b}.a.test"),
        ] {
            assert_eq!(url_host(url), host);
        }
    }

    #[test]
    fn ipv6_addresses_have_brackets_only_with_a_port() {
        assert_eq!(host_port("::1", 53), "[::1]:53");
        assert_eq!(split_host_port("[::1]:53"), ("::1", Some("53")));
        assert_eq!(split_host_port("::1"), ("::1", None));
        assert_eq!(split_host_port("db:5432"), ("db", Some("5432")));
    }
}

//! Converts one entry of `sites` to a monitor.

use std::net::IpAddr;
use std::time::Duration;

use super::{trimmed, variables};
use crate::import::statuses::Statuses;
use crate::import::{Import, Object, Text, Value, units};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);
const DEFAULT_REDIRECTS: u32 = 3;
/// An `ssl` check is down if the certificate expires sooner.
const CERTIFICATE_VALIDITY: Duration = Duration::from_hours(7 * 24);

const DOWN_IF_FOUND: &str = "__dangerous__body_down";
const DOWN_IF_MISSING: &str = "__dangerous__body_down_if_text_missing";
const DEGRADED_IF_FOUND: &str = "__dangerous__body_degraded";
const DEGRADED_IF_MISSING: &str = "__dangerous__body_degraded_if_text_missing";
const INSECURE_KEYS: [&str; 3] = [
    "__dangerous__insecure",
    "__dangerous__disable_verify_peer",
    "__dangerous__disable_verify_host",
];

/// The monitor for a site, or the reason to skip it.
pub(super) fn monitor(
    site: &Value,
    title: &str,
    every: Duration,
    import: &mut Import,
) -> Result<Object, &'static str> {
    let url = trimmed(site.get("url")).ok_or("it has no `url`")?;
    let is_globalping = trimmed(site.get("type")) == Some("globalping");
    let timeout = positive(site.get("requestTimeout"), 1000.0).unwrap_or(DEFAULT_TIMEOUT);
    let mut monitor = Object::monitor(title, "http");
    monitor.fields.set("every", every);
    monitor.fields.set("timeout", timeout);
    monitor.fields.set("failures", 1_u32);

    let check = trimmed(site.get("check")).unwrap_or("http");
    match check {
        "tcp-ping" if is_globalping => ping(site, url, &mut monitor),
        "tcp-ping" => tcp(site, url, &mut monitor),
        "ssl" => certificate(site, url, &mut monitor),
        "ws" => websocket(url, &mut monitor),
        "http" | "https" => http(site, url, &mut monitor, import),
        unknown => {
            http(site, url, &mut monitor, import);
            monitor.warn(format!(
                "`check: {unknown}` is unknown, so an HTTP request is sent, as in Upptime; change \
                 the check type if that is not intended"
            ));
        }
    }
    // curl fails if the body is incomplete. A latency limit makes the check read the body.
    if monitor.type_name == Some("http") && !monitor.fields.has("invert") {
        monitor.options.set("max_latency", timeout.min(every));
    }
    // Upptime does not measure the response time of these types.
    if !matches!(check, "ssl" | "ws")
        && let Some(limit) = positive(site.get("maxResponseTime"), 1.0)
        && limit < timeout.min(every)
    {
        monitor.options.push("degraded_latency", limit);
    }
    if positive(site.get("connectTimeout"), 1000.0).is_some_and(|limit| limit < timeout) {
        monitor.warn(
            "`connectTimeout` has no equivalent, so a slow connection fails only after `timeout`; \
             lower `timeout` if necessary",
        );
    }
    if is_globalping {
        monitor.warn(
            "it runs on your agents instead of a Globalping probe; set `regions` to choose the \
             location",
        );
    }
    let headers = site.get("headers").items().iter();
    let request = headers.chain([site.get("url"), site.get("body")]);
    let mut texts = request.filter_map(Value::text);
    if let Some(name) = texts.find_map(variables::random_placeholder) {
        monitor.warn(format!(
            "`${name}` is replaced with a constant, so a cache may respond instead of the target; \
             send a `Cache-Control: no-cache` header if necessary"
        ));
    }
    for tag in site.get("tags").items().iter().filter_map(trimmed) {
        monitor.label(tag, "");
    }
    Ok(monitor)
}

/// A positive duration in a unit of `unit_millis` milliseconds. Upptime treats 0 as absent.
fn positive(value: &Value, unit_millis: f64) -> Option<Duration> {
    let millis = (value.number::<f64>()? * unit_millis).round();
    (1.0..=f64::from(u32::MAX))
        .contains(&millis)
        .then(|| Duration::from_millis(millis as u64))
}

fn keyword<'a>(site: &'a Value, key: &str) -> Option<&'a str> {
    site.get(key).text().filter(|text| !text.is_empty())
}

fn http(site: &Value, url: &str, monitor: &mut Object, import: &mut Import) {
    let target = variables::parse(url);
    // A leading variable can contain the scheme, and a query can contain another URL.
    let start = url.split('/').next().unwrap_or_default();
    let scheme = match trimmed(site.get("type")) {
        _ if url.starts_with('$') || url[start.len()..].starts_with("//") => "",
        Some("globalping") => "https://",
        _ => "http://",
    };
    monitor.options.set("url", Text::from(scheme).then(target));
    let method = trimmed(site.get("method")).unwrap_or("GET").to_uppercase();
    let redirects = site.get("maxRedirects").number::<u32>();
    let redirects = redirects.unwrap_or(DEFAULT_REDIRECTS);
    if method == "POST" && redirects > 0 {
        monitor.warn(
            "after a 301, 302 or 303 redirect, the request continues with GET, whereas Upptime \
             keeps POST; make sure that `url` is the final URL",
        );
    }
    if method != "GET" {
        monitor.options.set("method", method);
    }
    monitor.options.set("follow_redirects", redirects);
    let secret_lines = headers(site, monitor);
    body(site, monitor);
    monitor.options.add_header_lines(secret_lines);
    statuses(site, monitor);
    keywords(site, monitor);
    if monitor.options.has("contains") || monitor.options.has("not_contains") {
        import.note("keywords are not searched in the response headers; use `expect_header`");
    }
    if (INSECURE_KEYS.iter()).any(|key| site.get(key).boolean() == Some(true)) {
        monitor.options.set("insecure", true);
    }
}

/// Sets the headers, and returns the lines whose name is in a secret.
fn headers(site: &Value, monitor: &mut Object) -> Vec<Text> {
    let (mut headers, mut secret_lines) = (Vec::<(&str, Text)>::new(), Vec::new());
    for item in site.get("headers").items() {
        if let Some(line) = item.text()
            && variables::parse(line.split(':').next().unwrap_or(line)).has_variables()
        {
            secret_lines.push(variables::parse(line.trim()));
            continue;
        }
        // YAML reads an unquoted `- Name: value` as a map.
        let entries = item.entries().iter();
        let entries = entries.map(|(name, value)| Some((name.as_str(), value.text()?)));
        let line = item.text().map(|line| line.split_once(':'));
        for header in entries.chain(line) {
            let Some((name, value)) = header.filter(|(name, _)| !name.contains('$')) else {
                monitor.warn(
                    "a header is not sent because it is not written as `Name: value` with a \
                     literal name; add it under `header`",
                );
                continue;
            };
            let (name, value) = (name.trim(), variables::parse(value.trim()));
            let mut known = headers.iter_mut();
            match known.find(|(known, _)| known.eq_ignore_ascii_case(name)) {
                Some((_, earlier)) => {
                    let is_cookie = name.eq_ignore_ascii_case("cookie");
                    let separator = if is_cookie { "; " } else { ", " };
                    *earlier = earlier.clone().then(separator).then(value);
                }
                None => headers.push((name, value)),
            }
        }
    }
    for (name, value) in headers {
        // curl omits a header without a value.
        if !value.is_empty() {
            monitor.request_header(name, value);
        }
    }
    secret_lines
}

fn body(site: &Value, monitor: &mut Object) {
    if matches!(site.get("body"), Value::List(_) | Value::Map(_)) {
        monitor.warn("`body` is not a string, so no body is sent; set `body`");
    }
    if let Some(body) = keyword(site, "body") {
        monitor.options.set("body", variables::parse(body));
        if !monitor.options.has_header("Content-Type") {
            let form = "application/x-www-form-urlencoded";
            monitor.options.header("Content-Type", form);
        }
    }
}

fn statuses(site: &Value, monitor: &mut Object) {
    let listed = site.get("expectedStatusCodes");
    if matches!(listed.items(), [only] if only.number::<u16>() == Some(0)) {
        monitor.fields.set("invert", true);
        monitor.options.set("expect_status", &Statuses::all());
        monitor.warn(
            "`expectedStatusCodes` accepts only 0, so the monitor is inverted and is up only while \
             the target sends no HTTP response; use a `tcp` check for a port with another protocol",
        );
        return;
    }
    let mut codes = Vec::new();
    for item in listed.items() {
        match item.number::<u16>() {
            Some(code @ 100..=999) => codes.push(code),
            Some(0) => monitor.warn(
                "`expectedStatusCodes` includes 0, which accepts a failed connection, but Vigilmon \
                 reports that as down; use a `tcp` check for a port with another protocol",
            ),
            _ => monitor.warn(format!(
                "`{}` in `expectedStatusCodes` is ignored because it is not a status code from 100 \
                 to 999; review `expect_status`",
                item.text().unwrap_or("null")
            )),
        }
    }
    if codes.is_empty() && !listed.is_null() {
        monitor.warn(
            "`expectedStatusCodes` has no usable code, so Upptime's default codes are expected; \
             review `expect_status`",
        );
    }
    let expected = Statuses::matching(|code| match codes.is_empty() {
        true => matches!(code, 200..=208 | 226 | 300..=308),
        false => codes.contains(&code),
    });
    monitor.options.set("expect_status", &expected);
}

fn keywords(site: &Value, monitor: &mut Object) {
    for (key, value) in site.entries() {
        if !key.starts_with("__dangerous__") || INSECURE_KEYS.contains(&key.as_str()) {
            continue;
        }
        let Some(text) = value.text().filter(|text| !text.is_empty()) else {
            if !value.is_null() && value.text().is_none() {
                let items = Vec::from_iter(value.items().iter().filter_map(Value::text));
                monitor.drop_assertion(
                    &format!("{key}: {}", items.join(", ")),
                    format!(
                        "`{key}` is ignored because it is not a string; set `contains` or \
                     `not_contains`"
                    ),
                );
            }
            continue;
        };
        match key.as_str() {
            DOWN_IF_FOUND => monitor.options.push("not_contains", variables::parse(text)),
            DOWN_IF_MISSING => monitor.options.push("contains", variables::parse(text)),
            DEGRADED_IF_FOUND => drop_degraded_state(key, text, "not_contains", monitor),
            DEGRADED_IF_MISSING => drop_degraded_state(key, text, "contains", monitor),
            _ => monitor.warn(format!("`{key}` is unknown and is ignored")),
        }
    }
}

fn drop_degraded_state(key: &str, text: &str, assertion: &str, monitor: &mut Object) {
    let warning = format!(
        "`{key}` has no equivalent, so the monitor stays up instead of becoming degraded; add a \
         second monitor with `{assertion}` and `severity: warning`"
    );
    monitor.drop_assertion(&format!("{key}: {text}"), warning);
}

/// The host and port of a URL, or the text itself if it has no scheme or path.
pub(super) fn authority(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

/// Sets `address` and returns the host.
fn address<'a>(site: &Value, url: &'a str, default_port: &str, monitor: &mut Object) -> &'a str {
    let (host, port_in_url) = units::split_host_port(authority(url));
    let port = trimmed(site.get("port")).or(port_in_url);
    let address = units::host_port(host, port.unwrap_or(default_port));
    monitor.options.set("address", variables::parse(&address));
    if host != url {
        monitor.warn(
            "`url` is not a bare hostname, which Upptime cannot resolve and reports as down; \
             Vigilmon connects to its host",
        );
    }
    host
}

/// Upptime resolves a hostname to one IP version. A variable can contain an address of either.
fn ip_version(site: &Value, host: &str, monitor: &mut Object) {
    if site.get("ipv6").boolean() == Some(true) {
        monitor.options.set("ip", 6_u32);
    } else if host.parse::<IpAddr>().is_err() && !host.starts_with('$') {
        monitor.options.set("ip", 4_u32);
    }
}

fn tcp(site: &Value, url: &str, monitor: &mut Object) {
    monitor.set_type("tcp");
    let host = address(site, url, "80", monitor);
    ip_version(site, host, monitor);
}

/// Globalping sends ICMP echo requests for `tcp-ping`.
fn ping(site: &Value, url: &str, monitor: &mut Object) {
    monitor.set_type("ping");
    let (host, _) = units::split_host_port(authority(url));
    monitor.options.set("host", variables::parse(host));
    ip_version(site, host, monitor);
}

fn certificate(site: &Value, url: &str, monitor: &mut Object) {
    monitor.set_type("tls");
    address(site, url, "443", monitor);
    // Upptime reads the expiry date without verifying the certificate.
    monitor.options.set("insecure", true);
    monitor
        .options
        .set("cert_min_validity", CERTIFICATE_VALIDITY);
}

/// Upptime sends no headers, and the check passes as soon as the connection is open.
fn websocket(url: &str, monitor: &mut Object) {
    monitor.set_type("ws");
    let url = match url.split_once("://") {
        Some(("http", rest)) => format!("ws://{rest}"),
        Some(("https", rest)) => format!("wss://{rest}"),
        _ => url.to_owned(),
    };
    monitor.options.set("url", variables::parse(&url));
}

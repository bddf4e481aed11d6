//! Turns an endpoint into monitors: the check type, the target and the request.

use std::net::IpAddr;
use std::time::Duration;

use vigilmon_common::rdap;

use super::condition::{Condition, Subject};
use super::{assertions, client, duration, flag, raw, text};
use crate::import::{Import, Object, Text, Value, json, pattern, units};

const DEFAULT_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone, Copy)]
pub(super) struct Target {
    pub(super) check_type: &'static str,
    pub(super) uses_tls: bool,
}

/// Returns the endpoint's monitor, followed by a `domain` monitor if it also checks the expiry of
/// its domain. `Err` is the reason to skip the endpoint.
pub(super) fn monitors(
    title: &str,
    endpoint: &Value,
    import: &mut Import,
) -> Result<Vec<Object>, String> {
    let url = text(endpoint.get("url"))
        .ok_or("it has no `url`")?
        .encoded();
    let mut monitor = Object::monitor(title, "http");
    let entries = endpoint.get("conditions").items();
    if entries.is_empty() {
        monitor.warn(
            "it has no `conditions`, which Gatus requires, so any response is up; check that the \
             file is complete",
        );
    }
    let mut conditions = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let source = entry.text().unwrap_or_default();
        conditions.extend(Condition::parse_entry(source, index + 1, &mut monitor));
    }
    let is_domain = |it: &&Condition| it.subject == Subject::DomainExpiration;
    let domain: Vec<_> = conditions.iter().filter(is_domain).collect();
    if !domain.is_empty() && domain.len() == conditions.len() {
        set_domain(&url, &domain, endpoint, &mut monitor, import);
        return Ok(vec![monitor]);
    }

    let target = set_target(&url, endpoint, &mut monitor)?;
    if url.contains("$${") {
        monitor.warn(
            "its `url` contains a literal `${`; if a deployment tool replaces that expression, \
             change it to a plain `${NAME}`",
        );
    }
    set_schedule(endpoint, &mut monitor);
    client::apply(endpoint.get("client"), target, &mut monitor);
    if monitor.options.has("proxy") {
        import.note(
            "a failure of a proxy is inconclusive and sends no alert; add a `tcp` monitor for each \
             proxy",
        );
    }
    set_request(endpoint, target, &mut monitor);
    assertions::apply(&conditions, target, &mut monitor, import);
    warn_about_replies(target, &mut monitor);
    if target.check_type == "grpc"
        && !conditions
            .iter()
            .any(|it| matches!(it.subject, Subject::Body(_)))
    {
        monitor.warn(
            "it is down unless the status is SERVING, whereas Gatus accepts any status without a \
             condition on `[BODY].status`",
        );
    }
    let mut monitors = vec![monitor];
    if !domain.is_empty() {
        let mut monitor = Object::monitor(&format!("{title} domain"), "domain");
        set_domain(&url, &domain, endpoint, &mut monitor, import);
        monitors.push(monitor);
    }
    Ok(monitors)
}

fn set_schedule(endpoint: &Value, monitor: &mut Object) {
    let every = duration(endpoint.get("interval"), "interval", monitor);
    let every = every.unwrap_or_else(|| DEFAULT_INTERVAL.into());
    monitor.fields.set("every", every);
    client::set_timeout(endpoint.get("client"), monitor);
}

/// `url` is in the form of `Text::encoded`.
fn set_target(url: &str, endpoint: &Value, monitor: &mut Object) -> Result<Target, String> {
    if !endpoint.get("dns").is_null() {
        return set_dns(url, endpoint.get("dns"), monitor);
    }
    let (scheme, rest) = match url.split_once("://") {
        Some((scheme, rest)) if !scheme.contains('$') => (scheme.to_ascii_lowercase(), rest),
        _ if url.starts_with("${") => {
            let mut conditions = endpoint.get("conditions").items().iter().filter_map(raw);
            if !conditions.any(|it| it.contains("[STATUS]")) {
                monitor.warn("its scheme is in a variable and is assumed to be HTTP or HTTPS");
            }
            ("https".to_owned(), url)
        }
        _ => return Err("its `url` has no scheme, such as https:// or tcp://".to_owned()),
    };
    let has_body = body(endpoint).is_some();
    let (check_type, uses_tls, option) = match scheme.as_str() {
        "http" => ("http", false, None),
        "https" => ("http", true, None),
        "ws" => ("ws", false, None),
        "wss" => ("ws", true, None),
        "tcp" => ("tcp", false, None),
        "tls" if has_body => ("tcp", true, Some("over_tls")),
        "tls" => ("tls", true, None),
        "starttls" => (starttls_type(rest, monitor), true, Some("starttls")),
        "grpc" => ("grpc", false, None),
        "grpcs" => ("grpc", true, Some("over_tls")),
        "icmp" => ("ping", false, None),
        "ssh" => ("ssh", false, None),
        "udp" if has_body => ("udp", false, None),
        "udp" => {
            let reason = "without a `body`, Gatus sends nothing and cannot detect a UDP outage; \
                          create a `udp` monitor with a request in `send`";
            return Err(reason.to_owned());
        }
        "sctp" => return Err("SCTP is not supported".to_owned()),
        _ => return Err("the scheme of its `url` is unknown".to_owned()),
    };
    monitor.set_type(check_type);
    let address = Text::with_variables(rest.trim_end_matches('/'));
    let options = &mut monitor.options;
    match check_type {
        "http" | "ws" => options.set("url", Text::with_variables(url)),
        "ping" => {
            options.set("host", address);
            options.set("packets", 1_u32);
        }
        "ssh" if !rest.contains(':') => options.set("address", address.then(":22")),
        _ => options.set("address", address),
    }
    if let Some(option) = option {
        options.set(option, true);
    }
    Ok(Target {
        check_type,
        uses_tls,
    })
}

/// Gatus detects the protocol from the server's greeting.
fn starttls_type(address: &str, monitor: &mut Object) -> &'static str {
    let (_, port) = units::split_host_port(address.trim_end_matches('/'));
    let known = port.and_then(|it| units::starttls_type(it.parse().ok()?));
    known.unwrap_or_else(|| {
        monitor.warn(
            "its protocol is assumed to be SMTP; for an IMAP server, change the type to `imap`",
        );
        "smtp"
    })
}

fn set_dns(server: &str, dns: &Value, monitor: &mut Object) -> Result<Target, String> {
    let name = text(dns.get("query-name")).ok_or("it has no `dns.query-name`")?;
    let record = text(dns.get("query-type")).ok_or("it has no `dns.query-type`")?;
    monitor.set_type("dns");
    monitor.options.set("name", name);
    let record = record.map_literals(str::to_ascii_uppercase);
    monitor.options.set("record", record);
    monitor.options.set("server", Text::with_variables(server));
    Ok(Target {
        check_type: "dns",
        uses_tls: false,
    })
}

pub(super) fn is_ip_address(address: &str) -> bool {
    units::split_host_port(address).0.parse::<IpAddr>().is_ok()
}

fn set_request(endpoint: &Value, target: Target, monitor: &mut Object) {
    if matches!(target.check_type, "http" | "ws") {
        // An OAuth2 token replaces the header.
        let has_token = monitor.options.has("oauth_client");
        for (name, value) in endpoint.get("headers").entries() {
            if !(has_token && name.eq_ignore_ascii_case("authorization")) {
                monitor.request_header(name, text(value).unwrap_or_default());
            }
        }
    }
    let body = body(endpoint);
    let source = body.as_ref().map(Text::encoded).unwrap_or_default();
    if source.contains("[RANDOM_STRING_") || source.contains("[LOCAL_ADDRESS]") {
        monitor.warn("`[RANDOM_STRING_n]` and `[LOCAL_ADDRESS]` in its body are sent literally");
    }
    match (target.check_type, body) {
        ("http", body) => set_http_request(endpoint, body, monitor),
        ("tcp" | "udp" | "ws", Some(body)) => {
            let escaped = body.map_literals(pattern::escape_bytes);
            monitor.options.set("send", escaped);
        }
        ("ssh", _) if raw(endpoint.get("ssh").get("username")).is_some() => monitor.drop_assertion(
            "the SSH login and the exit code of its command",
            "only the SSH greeting is checked, without a login or a command; run the command as \
             a job that pings a heartbeat",
        ),
        _ => {}
    }
}

fn set_http_request(endpoint: &Value, mut body: Option<Text>, monitor: &mut Object) {
    let method = text(endpoint.get("method")).map(|it| it.map_literals(str::to_ascii_uppercase));
    if let Some(method) = method.filter(|it| it.literal() != Some("GET")) {
        monitor.options.set("method", method);
    }
    if flag(endpoint, "graphql", monitor) == Some(true) {
        let query = json::string(&body.unwrap_or_default());
        body = Some(Text::from(r#"{"query":"#).then(query).then("}"));
        if !monitor.options.has_header("Content-Type") {
            monitor.options.header("Content-Type", "application/json");
        }
    }
    if let Some(body) = body {
        monitor.options.set("body", body);
    }
}

/// The request body, with the endpoint's own placeholders filled in.
fn body(endpoint: &Value) -> Option<Text> {
    let body = endpoint.get("body").text().filter(|it| !it.is_empty())?;
    let setting = |key: &str| endpoint.get(key).text().unwrap_or_default();
    let body = body
        .replace("[ENDPOINT_NAME]", setting("name"))
        .replace("[ENDPOINT_GROUP]", setting("group"))
        .replace("[ENDPOINT_URL]", setting("url"));
    Some(Text::with_variables(&body))
}

/// Gatus waits for a reply to whatever it sends, and for a WebSocket message in any case. A monitor
/// does so only with `expect`.
fn warn_about_replies(target: Target, monitor: &mut Object) {
    let waits = match target.check_type {
        "tcp" => monitor.options.has("send"),
        other => other == "ws",
    };
    if waits && !monitor.options.has("expect") && !monitor.fields.has("invert") {
        monitor.warn("it does not wait for a reply, unlike in Gatus; set `expect` to require one");
    }
}

fn set_domain(
    url: &str,
    conditions: &[&Condition],
    endpoint: &Value,
    monitor: &mut Object,
    import: &mut Import,
) {
    monitor.set_type("domain");
    set_schedule(endpoint, monitor);
    let domain = units::registered_domain(units::url_host(url));
    let name = Text::with_variables(&domain);
    let tld = domain.rsplit('.').next().unwrap_or_default();
    if !tld.contains('$') && !rdap::has_known_service(&tld.to_ascii_lowercase()) {
        monitor.warn(format!(
            "no RDAP service is known for .{tld}, so the monitor will probably remain unknown; \
             set `rdap_url` if the registry has one"
        ));
    }
    monitor.options.set("name", name);
    // Gatus sends no expiry warnings.
    monitor.options.set("expiry_warn", Duration::ZERO);
    assertions::min_validity(conditions, "min_validity", monitor);
    import.note(
        "domain monitors use only RDAP, not WHOIS; they are inconclusive instead of down while \
         the registry does not respond",
    );
}

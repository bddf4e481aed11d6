//! Converts HTTP, keyword, JSON query and WebSocket monitors.

use serde_json::Value;
use url::Url;

use super::checks::{disable_cert_warn, enable_cert_warn, required};
use super::tables::{Row, Tables};
use super::{json_query, keyword};
use crate::import::statuses::Statuses;
use crate::import::{Import, Object, json, units};

/// Uptime Kuma prefers HTML, like a browser. Some servers select the response by this header.
const ACCEPT: &str = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";
const DEFAULT_REDIRECTS: u32 = 10;

pub(super) fn request(
    tables: &Tables,
    row: &Row,
    title: &str,
    import: &mut Import,
) -> Result<Object, String> {
    let url = required(row, "url")?;
    let mut monitor = Object::monitor(title, "http");
    monitor.options.set("url", &url);
    let method = row.trimmed("method").map(|it| it.to_ascii_uppercase());
    if let Some(method) = method.filter(|method| method != "GET") {
        monitor.options.set("method", method);
    }
    monitor.options.header("Accept", ACCEPT);
    body(row, &mut monitor);
    headers_and_credentials(row, &url, &mut monitor);
    let redirects = row.number("maxredirects");
    let redirects = redirects.map_or(DEFAULT_REDIRECTS, |count| count as u32);
    monitor.options.set("follow_redirects", redirects);
    if row.flag("ignore_tls") {
        monitor.options.set("insecure", true);
    }
    let warns = if row.flag("expiry_notification") && !row.flag("ignore_tls") {
        enable_cert_warn(tables, &mut monitor)
    } else {
        disable_cert_warn(&mut monitor);
        false
    };
    let is_https = url.to_ascii_lowercase().starts_with("https:");
    if is_https && !warns && !row.flag("ignore_tls") {
        import.note(
            "HTTPS monitors without expiry notifications in Uptime Kuma send no certificate warnings; \
             to enable them, remove `cert_warn: 0s`",
        );
    }
    match row.text("ip_family").as_deref() {
        Some("ipv4") => monitor.options.set("ip", 4_u32),
        Some("ipv6") => monitor.options.set("ip", 6_u32),
        _ => {}
    }
    if row.flag("cache_bust") {
        if !monitor.options.has_header("Cache-Control") {
            monitor.options.header("Cache-Control", "no-cache");
        }
        monitor.warn(
            "`Cache-Control: no-cache` replaces the random cache-busting parameter, so a cache \
             that ignores this header can hide an outage",
        );
    }
    proxy(tables, row, &mut monitor);
    // Node.js takes the TLS server name from the `Host` header.
    if let Some(host) = host_header(row).filter(|_| is_https) {
        monitor.use_server_name(&url, units::split_host_port(host.trim()).0);
    }
    assertions(row, &mut monitor, import)?;
    Ok(monitor)
}

pub(super) fn websocket(row: &Row, title: &str) -> Result<Object, String> {
    let original = required(row, "url")?;
    let url = match original.strip_prefix("http") {
        Some(rest) => format!("ws{rest}"),
        None => original,
    };
    let mut monitor = Object::monitor(title, "ws");
    monitor.options.set("url", &url);
    headers_and_credentials(row, &url, &mut monitor);
    if let Some(protocols) = row.trimmed("ws_subprotocol") {
        monitor.options.header("Sec-WebSocket-Protocol", protocols);
    }
    if url.to_ascii_lowercase().starts_with("wss:") {
        disable_cert_warn(&mut monitor);
        if row.flag("ignore_tls") {
            monitor.options.set("insecure", true);
        }
    }
    if row.flag("ws_ignore_sec_websocket_accept_header") {
        monitor.warn("it is down if the server sends an invalid `Sec-WebSocket-Accept` header");
    }
    if accepted_codes(row).iter().any(|code| code != "1000") {
        monitor.warn("its accepted close codes are not checked, only that the upgrade succeeds");
    }
    Ok(monitor)
}

fn assertions(row: &Row, monitor: &mut Object, import: &mut Import) -> Result<(), String> {
    let mut statuses = Statuses::none();
    for code in accepted_codes(row) {
        match Statuses::parse(&code).filter(|range| !range.is_empty()) {
            Some(range) => statuses = statuses.union(&range),
            None => monitor.warn(format!("the invalid accepted status `{code}` is ignored")),
        }
    }
    if statuses.is_empty() {
        statuses = Statuses::range(200, 299);
        monitor.warn("it accepts no valid status, so 2xx is expected; set `expect_status`");
    }
    if row.text("auth_method").as_deref() == Some("ntlm") {
        if row.flag("upside_down") {
            return Err("NTLM authentication is not supported".to_owned());
        }
        let statuses = statuses.union(&Statuses::range(401, 401));
        monitor.options.set("expect_status", &statuses);
        let warning = "NTLM authentication is not supported, so status 401 is accepted and the body is not \
             checked";
        match row.text("type").as_deref() {
            Some("keyword") => monitor.drop_assertion(&keyword::original(row), warning),
            Some("json-query") => monitor.drop_assertion(&json_query::original(row), warning),
            _ => monitor.warn(warning),
        }
        return Ok(());
    }
    monitor.options.set("expect_status", &statuses);
    match row.text("type").as_deref() {
        Some("keyword") => keyword::convert(row, monitor),
        Some("json-query") => json_query::convert(row, monitor, import)?,
        _ => {}
    }
    Ok(())
}

fn accepted_codes(row: &Row) -> Vec<String> {
    match row.json("accepted_statuscodes_json") {
        Some(Value::Array(codes)) => codes.iter().map(plain).collect(),
        _ => vec!["200-299".to_owned()],
    }
}

fn body(row: &Row, monitor: &mut Object) {
    let Some(body) = row.text("body").filter(|body| !body.trim().is_empty()) else {
        return;
    };
    let content_type = match row.text("http_body_encoding").as_deref() {
        Some("form") => "application/x-www-form-urlencoded",
        Some("xml") => "text/xml; charset=utf-8",
        _ => {
            if json::parse(&body).is_none() {
                monitor.warn(
                    "its request body is not valid JSON, so it always failed in Uptime Kuma; the \
                     body is now sent unchanged",
                );
            }
            "application/json"
        }
    };
    monitor.options.header("Content-Type", content_type);
    monitor.options.set("body", &*body);
}

fn headers_and_credentials(row: &Row, url: &str, monitor: &mut Object) {
    // Credentials in the URL override an `Authorization` header, which overrides the method.
    let url_has_credentials = url.contains('@')
        && Url::parse(url).is_ok_and(|url| !url.username().is_empty() || url.password().is_some());
    match row.json("headers") {
        Some(Value::Object(headers)) => {
            for (name, value) in headers.iter().filter(|(_, value)| !value.is_null()) {
                match name.to_ascii_lowercase().as_str() {
                    "authorization" if url_has_credentials => {}
                    // The check negotiates the encoding itself.
                    "accept-encoding" => {}
                    _ => monitor.request_header(name, plain(value)),
                }
            }
        }
        Some(_) => {}
        None if row.trimmed("headers").is_none() => {}
        None => monitor.warn(
            "its headers are not valid JSON, so it always failed in Uptime Kuma; add them to \
             `header`",
        ),
    }
    let text = |column: &str| row.text(column).unwrap_or_default();
    let is_overridden = url_has_credentials || monitor.options.has_header("Authorization");
    match &*text("auth_method") {
        "" | "ntlm" => {}
        "basic" | "bearer" | "oauth2-cc" if is_overridden => {}
        "basic" => {
            let login = format!("{}:{}", text("basic_auth_user"), text("basic_auth_pass"));
            monitor.options.set("basic", login);
        }
        "bearer" => monitor.options.set("bearer", text("bearer_token").trim()),
        "oauth2-cc" => oauth(row, monitor),
        "mtls" => certificates(row, monitor),
        other => monitor.warn(format!(
            "the authentication method `{other}` is not supported, so no credentials are sent"
        )),
    }
}

fn host_header(row: &Row) -> Option<String> {
    let headers = row.json("headers")?;
    let (_, value) = headers
        .as_object()?
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case("host"))?;
    value
        .as_str()
        .filter(|it| !it.trim().is_empty())
        .map(str::to_owned)
}

fn oauth(row: &Row, monitor: &mut Object) {
    let text = |column: &str| row.text(column).unwrap_or_default();
    let (id, secret) = (text("oauth_client_id"), text("oauth_client_secret"));
    if row.flag("upside_down") {
        monitor.warn("it is upside down, and a failed token request no longer counts as up");
    }
    if id.contains(':') {
        monitor.warn("its OAuth2 client ID contains `:`, so token requests fail; use another ID");
    }
    monitor
        .options
        .set("oauth_client", format!("{id}:{secret}"));
    if text("oauth_auth_method") == "client_secret_post" {
        monitor.options.set("oauth_auth", "body");
    }
    let keys = [
        ("oauth_token_url", "oauth_token_url"),
        ("oauth_scopes", "oauth_scope"),
        ("oauth_audience", "oauth_audience"),
    ];
    for (column, key) in keys {
        if let Some(value) = row.trimmed(column) {
            monitor.options.set(key, value);
        }
    }
}

/// Copies only PEM, because `apply` reads any other text as a path and quotes it in its error.
fn certificates(row: &Row, monitor: &mut Object) {
    for (column, key) in [
        ("tls_ca", "tls_ca"),
        ("tls_cert", "client_cert"),
        ("tls_key", "client_key"),
    ] {
        let Some(text) = row.trimmed(column) else {
            continue;
        };
        match text.find("-----BEGIN") {
            Some(start) => monitor.options.set(key, &text[start..]),
            None => monitor.warn(format!("`{key}` is not imported, because it is not PEM")),
        }
    }
}

fn proxy(tables: &Tables, row: &Row, monitor: &mut Object) {
    let Some(id) = row.integer("proxy_id").filter(|id| *id != 0) else {
        return;
    };
    let Some(proxy) = tables.by_id("proxy", id) else {
        monitor.warn("its proxy is not in the file, so it connects directly; set `proxy`");
        return;
    };
    if proxy.integer("active") == Some(0) {
        return;
    }
    let Some(url) = proxy_url(proxy) else {
        monitor
            .warn("its proxy is not an HTTP or SOCKS5 proxy, so it connects directly; set `proxy`");
        return;
    };
    monitor.use_proxy(&url);
}

fn proxy_url(proxy: &Row) -> Option<String> {
    let scheme = match &*proxy.text("protocol")? {
        "http" => "http",
        "socks" | "socks5" | "socks5h" => "socks5",
        _ => return None,
    };
    let address = units::host_port(&proxy.trimmed("host")?, proxy.integer("port")?);
    if !proxy.flag("auth") {
        return Some(format!("{scheme}://{address}"));
    }
    let part = |column: &str| percent_encode(&proxy.text(column).unwrap_or_default());
    let (user, password) = (part("username"), part("password"));
    Some(format!("{scheme}://{user}:{password}@{address}"))
}

/// Encodes text for any component of a URL.
pub(super) fn percent_encode(text: &str) -> String {
    let encoded: String = url::form_urlencoded::byte_serialize(text.as_bytes()).collect();
    encoded.replace('+', "%20")
}

/// A JSON value as the text of a header.
fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

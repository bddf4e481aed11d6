//! The `http` prober.

use super::literal::{Extent, Literal};
use super::scrape::Probe;
use super::{connection, is_true, nonempty, strings, target_text, warn_unsupported};
use crate::import::statuses::Statuses;
use crate::import::{Object, Value, pattern, units};

const MAX_REDIRECTS: u32 = 10;

const HANDLED: &[&str] = &[
    "method",
    "headers",
    "http_headers",
    "body",
    "body_file",
    "valid_status_codes",
    "valid_http_versions",
    "enable_http2",
    "follow_redirects",
    "no_follow_redirects",
    "fail_if_ssl",
    "fail_if_not_ssl",
    "fail_if_body_matches_regexp",
    "fail_if_body_not_matches_regexp",
    "fail_if_matches_regexp",
    "fail_if_not_matches_regexp",
    "fail_if_header_matches",
    "fail_if_header_not_matches",
    "compression",
    "basic_auth",
    "bearer_token",
    "bearer_token_file",
    "authorization",
    "oauth2",
    "proxy_url",
    "skip_resolve_phase_with_proxy",
    "tls_config",
];

pub(super) fn monitor(probe: &Probe, settings: &Value) -> Object {
    let mut monitor = Object::monitor(&probe.title(), "http");
    let lowercase = probe.target.to_ascii_lowercase();
    let is_https = lowercase.starts_with("https://");
    let url = if is_https || lowercase.starts_with("http://") {
        probe.target.clone()
    } else {
        format!("http://{}", probe.target)
    };
    let follows = match settings.get("no_follow_redirects").boolean() {
        Some(stops) => !stops,
        None => settings.get("follow_redirects").boolean().unwrap_or(true),
    };
    monitor.options.set("url", target_text(&url));
    if probe.target.starts_with('$') {
        monitor.warn("the URL starts with http://; remove that if the variable includes a scheme");
    }
    monitor
        .options
        .set("follow_redirects", if follows { MAX_REDIRECTS } else { 0 });

    let host_header = request(&mut monitor, settings).or(probe.hostname.as_deref());
    if let Some(host) = host_header {
        monitor.options.header("Host", host);
    }
    authentication(&mut monitor, settings);
    if is_https || follows {
        connection::tls(&mut monitor, settings.get("tls_config"));
    }
    if is_https {
        server_name(&mut monitor, settings, &url, host_header);
    }

    statuses(&mut monitor, settings);
    body_assertions(&mut monitor, settings);
    header_assertions(&mut monitor, settings);
    // After a redirect, the final response can use either scheme.
    let (may_use_tls, may_skip_tls) = (is_https || follows, !is_https || follows);
    if is_true(settings.get("fail_if_not_ssl")) && may_skip_tls {
        let warning = "`fail_if_not_ssl` is not supported, so a final response over plain HTTP is up; use an \
             https:// URL with `follow_redirects: 0` to require TLS";
        // A probe of an http:// URL exists to detect a missing redirect.
        match is_https {
            true => monitor.warn(warning),
            false => monitor.drop_assertion("fail_if_not_ssl: true", warning),
        }
    }
    if is_true(settings.get("fail_if_ssl")) && may_use_tls {
        monitor.warn("`fail_if_ssl` is not supported, so a final response over HTTPS is up");
    }
    versions(&mut monitor, settings, is_https, may_use_tls);
    warn_unsupported(&mut monitor, settings, &[HANDLED, connection::IP_KEYS]);
    monitor
}

/// Converts the method, headers, body and proxy. Returns the `Host` header, which it does not set.
fn request<'a>(monitor: &mut Object, settings: &'a Value) -> Option<&'a str> {
    if let Some(method) = nonempty(settings.get("method")).filter(|method| *method != "GET") {
        monitor.options.set("method", method);
    }
    let mut host = None;
    for (name, value) in settings.get("headers").entries() {
        let value = value.text().unwrap_or_default();
        if name.eq_ignore_ascii_case("host") {
            host = Some(value).filter(|value| !value.is_empty());
        } else {
            monitor.request_header(name, value);
        }
    }
    for (name, header) in settings.get("http_headers").entries() {
        let values = strings(header.get("values")).chain(strings(header.get("secrets")));
        let values: Vec<&str> = values.collect();
        if !values.is_empty() {
            monitor.request_header(name, values.join(", "));
        }
        for path in strings(header.get("files")) {
            monitor.warn(format!(
                "the `{name}` header is not read from a file; add it with the contents of {path}"
            ));
        }
    }
    if let Some(body) = nonempty(settings.get("body")) {
        monitor.options.set("body", body);
    }
    warn_file(monitor, settings, "body_file", "body");
    if let Some(proxy) = nonempty(settings.get("proxy_url")) {
        monitor.use_proxy(proxy);
    }
    host
}

/// Warns about a setting that names a file on the exporter's host. Returns whether it is set.
fn warn_file(monitor: &mut Object, settings: &Value, key: &str, option: &str) -> bool {
    let path = nonempty(settings.get(key));
    if let Some(path) = path {
        monitor.warn(format!(
            "`{key}` is not imported, so the request can fail; set `{option}` using the contents \
             of {path}"
        ));
    }
    path.is_some()
}

fn authentication(monitor: &mut Object, settings: &Value) {
    let basic = settings.get("basic_auth");
    let uses_files = warn_file(monitor, basic, "username_file", "basic")
        | warn_file(monitor, basic, "password_file", "basic");
    let login = nonempty(basic.get("username")).or(nonempty(basic.get("password")));
    if login.is_some() && !uses_files {
        monitor
            .options
            .set("basic", pair(basic, "username", "password"));
    }
    let handled = ["username", "username_file", "password", "password_file"];
    warn_unsupported(monitor, basic, &[&handled]);

    warn_file(monitor, settings, "bearer_token_file", "bearer");
    if let Some(token) = nonempty(settings.get("bearer_token")) {
        monitor.options.set("bearer", token);
    }

    let authorization = settings.get("authorization");
    let scheme = nonempty(authorization.get("type")).unwrap_or("Bearer");
    let is_bearer = scheme.eq_ignore_ascii_case("bearer");
    let option = if is_bearer { "bearer" } else { "header" };
    warn_file(monitor, authorization, "credentials_file", option);
    match nonempty(authorization.get("credentials")) {
        Some(token) if is_bearer => monitor.options.set("bearer", token),
        Some(credentials) => monitor
            .options
            .header("Authorization", format!("{scheme} {credentials}")),
        None => {}
    }
    warn_unsupported(
        monitor,
        authorization,
        &[&["type", "credentials", "credentials_file"]],
    );
    oauth2(monitor, settings.get("oauth2"));
}

fn oauth2(monitor: &mut Object, oauth: &Value) {
    let Some(token_url) = nonempty(oauth.get("token_url")) else {
        return;
    };
    if let Some(path) = nonempty(oauth.get("client_secret_file")) {
        monitor.warn(format!(
            "`oauth2` is not imported, because its secret is in {path}; set `oauth_token_url` and \
             `oauth_client`"
        ));
        return;
    }
    monitor.options.set("oauth_token_url", token_url);
    monitor
        .options
        .set("oauth_client", pair(oauth, "client_id", "client_secret"));
    let scopes: Vec<&str> = strings(oauth.get("scopes")).collect();
    if !scopes.is_empty() {
        monitor.options.set("oauth_scope", scopes.join(" "));
    }
    for (name, value) in oauth.get("endpoint_params").entries() {
        match (name.as_str(), value.text()) {
            ("audience", Some(audience)) => monitor.options.set("oauth_audience", audience),
            ("grant_type", Some("client_credentials")) => {}
            _ => monitor.warn(format!("the OAuth2 parameter `{name}` is not sent")),
        }
    }
    let handled = [
        "token_url",
        "client_id",
        "client_secret",
        "scopes",
        "endpoint_params",
    ];
    warn_unsupported(monitor, oauth, &[&handled]);
}

fn pair(settings: &Value, user: &str, secret: &str) -> String {
    [user, secret]
        .map(|key| settings.get(key).text().unwrap_or_default())
        .join(":")
}

/// The exporter takes the TLS server name from `server_name`, or else from the `Host` header.
fn server_name(monitor: &mut Object, settings: &Value, url: &str, host_header: Option<&str>) {
    let name = nonempty(settings.get("tls_config").get("server_name"))
        .or(host_header.map(|host| units::split_host_port(host).0));
    let authority = name.and_then(|name| monitor.use_server_name(url, name));
    if let (Some(authority), None) = (authority, host_header) {
        monitor.options.header("Host", authority);
    }
}

fn statuses(monitor: &mut Object, settings: &Value) {
    let listed = settings.get("valid_status_codes").items();
    let mut statuses = Statuses::none();
    for code in listed {
        let status = code.number().map(|code| Statuses::range(code, code));
        match status.filter(|status| !status.is_empty()) {
            Some(status) => statuses = statuses.union(&status),
            None => monitor.warn(format!(
                "the invalid status `{}` is not accepted",
                code.text().unwrap_or_default()
            )),
        }
    }
    if statuses.is_empty() {
        statuses = Statuses::range(200, 299);
    }
    monitor.options.set("expect_status", &statuses);
}

fn body_assertions(monitor: &mut Object, settings: &Value) {
    for (key, option) in [
        ("fail_if_body_not_matches_regexp", "matches"),
        ("fail_if_body_matches_regexp", "not_matches"),
        // The names before version 0.14.
        ("fail_if_not_matches_regexp", "matches"),
        ("fail_if_matches_regexp", "not_matches"),
    ] {
        for regex in strings(settings.get(key)) {
            // Vigilmon rejects an empty expression.
            match pattern::from_go(if regex.is_empty() { "^" } else { regex }) {
                Ok(regex) => monitor.options.push(option, regex),
                Err(reason) => {
                    monitor.drop_assertion(
                        &format!("{key}: {regex}"),
                        format!("`{regex}` in `{key}` is not checked: {reason}"),
                    );
                }
            }
        }
    }
    if let Some(encoding) = nonempty(settings.get("compression")).filter(|it| *it != "identity") {
        monitor.warn(format!(
            "`compression` is not supported, so the response is not required to use {encoding}"
        ));
    }
}

fn header_assertions(monitor: &mut Object, settings: &Value) {
    for (key, must_match) in [
        ("fail_if_header_not_matches", true),
        ("fail_if_header_matches", false),
    ] {
        for assertion in settings.get(key).items() {
            let name = assertion.get("header").text().unwrap_or_default();
            let regex = assertion.get("regexp").text().unwrap_or_default();
            let literal = Literal::of(regex);
            let is_required = !is_true(assertion.get("allow_missing"));
            let is_exact = literal.extent == Extent::Whole && !literal.text.is_empty();
            if must_match && is_required && is_exact {
                monitor
                    .options
                    .push("expect_header", format!("{name}: {}", literal.text));
                if name.eq_ignore_ascii_case("content-type") && !literal.text.contains(';') {
                    monitor.warn(format!(
                        "`{name}` is also accepted with parameters such as a charset"
                    ));
                }
                continue;
            }
            if is_required {
                monitor.options.push("expect_header", format!("{name}:"));
            }
            if !(must_match && literal.matches_everything()) {
                monitor.drop_assertion(&format!("{key}: {name}: {regex}{}", if is_required { "" } else { " (allow_missing)" }), format!(
                    "`{key}` is not supported, so the value of the `{name}` header is not checked; \
                     `expect_header` can require an exact value"
                ));
            }
        }
    }
}

fn versions(monitor: &mut Object, settings: &Value, is_https: bool, may_use_tls: bool) {
    let versions: Vec<&str> = strings(settings.get("valid_http_versions")).collect();
    if versions.is_empty() {
        return;
    }
    let may_use_http2 = may_use_tls && settings.get("enable_http2").boolean() != Some(false);
    if may_use_http2 && versions.contains(&"HTTP/2") && !versions.contains(&"HTTP/2.0") {
        monitor.warn(
            "`valid_http_versions` lists HTTP/2 instead of HTTP/2.0, so the exporter rejected \
             HTTP/2 responses; the check accepts every version",
        );
    } else if !versions.contains(&"HTTP/1.1") || (may_use_http2 && !versions.contains(&"HTTP/2.0"))
    {
        monitor.warn(format!(
            "`valid_http_versions` is not supported, so every version is up, not only {}",
            versions.join(" and ")
        ));
    } else if !is_https && !versions.contains(&"HTTP/1.0") {
        // HTTP/1.0 remains common only in embedded and development servers without TLS.
        monitor.warn("an HTTP/1.0 response is up, although `valid_http_versions` omits it");
    }
}

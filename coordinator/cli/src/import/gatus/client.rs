//! The `client` settings of an endpoint. Gatus applies most of them only to some protocols.

use std::time::Duration;

use super::endpoint::{Target, is_ip_address};
use super::{duration, flag, plain, raw, text};
use crate::import::{Object, Text, Value};

pub(super) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// Gatus ignores `client.timeout` for DNS queries.
const DNS_TIMEOUT: Duration = Duration::from_secs(2);
/// Gatus has no limit, and this is the highest one here.
const MAX_REDIRECTS: u32 = 20;

pub(super) fn set_timeout(client: &Value, monitor: &mut Object) {
    if monitor.type_name == Some("dns") {
        return monitor.fields.set("timeout", DNS_TIMEOUT);
    }
    let timeout = duration(client.get("timeout"), "client.timeout", monitor);
    let timeout = timeout.unwrap_or_else(|| DEFAULT_TIMEOUT.into());
    monitor.fields.set("timeout", timeout);
}

pub(super) fn apply(client: &Value, target: Target, monitor: &mut Object) {
    let is_http = target.check_type == "http";
    // An HTTP URL can redirect to HTTPS.
    if (is_http || target.uses_tls) && flag(client, "insecure", monitor) == Some(true) {
        monitor.options.set("insecure", true);
    }
    if target.uses_tls {
        // Gatus sends no expiry warnings.
        monitor.options.set("cert_warn", Duration::ZERO);
    }
    if target.check_type == "ping" {
        match plain(client.get("network")).as_deref() {
            Some("ip4") => monitor.options.set("ip", 4_u32),
            Some("ip6") => monitor.options.set("ip", 6_u32),
            None | Some("ip") => {}
            Some(_) => monitor.warn("`client.network` is not imported; set `ip` to 4 or 6"),
        }
    }
    if is_http {
        let ignores = flag(client, "ignore-redirect", monitor) == Some(true);
        let redirects = if ignores { 0 } else { MAX_REDIRECTS };
        monitor.options.set("follow_redirects", redirects);
        proxy(client, monitor);
        oauth2(client.get("oauth2"), monitor);
        for key in ["identity-aware-proxy", "kerberos"] {
            if !client.get(key).is_null() {
                monitor.warn(format!(
                    "`client.{key}` is not supported, so no token is sent"
                ));
            }
        }
    }
    if matches!(target.check_type, "http" | "grpc" | "smtp" | "imap") {
        resolver(client, monitor);
    }
    let files = ["certificate-file", "private-key-file"].map(|key| raw(client.get("tls").get(key)));
    if let [Some(certificate), Some(key)] = files
        && (is_http || target.uses_tls)
    {
        // `apply` reads these files, and the paths of the Gatus host rarely exist where it runs.
        monitor.warn(format!(
            "`client.tls` is not imported, so no client certificate is sent; set `client_cert` to \
             a copy of {certificate}, and `client_key` to a copy of {key}"
        ));
    }
    if raw(client.get("tunnel")).is_some() {
        monitor.warn(
            "`client.tunnel` is not supported, so the target is checked directly; run an agent in \
             its network and set `regions`",
        );
    }
}

fn proxy(client: &Value, monitor: &mut Object) {
    match raw(client.get("proxy-url")) {
        Some(url) if url.starts_with("https://") => monitor.warn(
            "HTTPS proxies are not supported, so the target is checked directly; set `proxy` to \
             an http:// or socks5:// URL",
        ),
        Some(url) => monitor.options.set("proxy", Text::with_variables(url)),
        None => {}
    }
}

fn resolver(client: &Value, monitor: &mut Object) {
    let Some(resolver) = text(client.get("dns-resolver")) else {
        return;
    };
    let is_hostname = resolver.literal().is_some_and(|url| {
        let address = url.split_once("://").map_or(url, |(_, address)| address);
        !is_ip_address(address)
    });
    if monitor.options.has("proxy") {
        monitor.warn("`client.dns-resolver` is not used to resolve the proxy's hostname");
    } else if is_hostname {
        monitor.warn(
            "`client.dns-resolver` is not an IP address, so the agent's resolver is used; set \
             `resolver` to the server's address",
        );
    } else {
        monitor.options.set("resolver", resolver);
    }
}

fn oauth2(config: &Value, monitor: &mut Object) {
    if config.is_null() {
        return;
    }
    let settings = ["token-url", "client-id", "client-secret"].map(|key| text(config.get(key)));
    let [Some(url), Some(id), Some(secret)] = settings else {
        return monitor.warn("`client.oauth2` is incomplete, so no token is sent");
    };
    let options = &mut monitor.options;
    options.set("oauth_token_url", url);
    options.set("oauth_client", id.then(":").then(secret));
    let scopes: Vec<_> = config
        .get("scopes")
        .items()
        .iter()
        .filter_map(raw)
        .collect();
    if !scopes.is_empty() {
        options.set("oauth_scope", Text::with_variables(&scopes.join(" ")));
    }
}

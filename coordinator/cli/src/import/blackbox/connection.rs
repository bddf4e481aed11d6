//! The IP and TLS settings that several probers share.

use std::net::IpAddr;

use super::{is_true, nonempty, warn_unsupported};
use crate::import::{Import, Object, Value, units};

pub(super) const IP_KEYS: &[&str] = &["preferred_ip_protocol", "ip_protocol_fallback"];

/// Restricts the IP version if the module selects one. The exporter falls back only if the name has
/// no address of that version, but an agent would also fall back if the connection fails.
pub(super) fn ip_version(
    monitor: &mut Object,
    settings: &Value,
    target: &str,
    import: &mut Import,
) {
    let preferred = settings.get("preferred_ip_protocol").text();
    let version = if preferred == Some("ip4") { 4_u32 } else { 6 };
    if settings.get("ip_protocol_fallback").boolean() == Some(false) {
        return monitor.options.set("ip", version);
    }
    // With a proxy, `ip` would select the address of the proxy.
    if units::url_host(target).parse::<IpAddr>().is_ok() || monitor.options.has("proxy") {
        return;
    }
    match preferred {
        Some("ip4") => import.note(
            "`preferred_ip_protocol: ip4` becomes `ip: 4`; remove that if a name has only IPv6 \
             addresses",
        ),
        Some("ip6") => monitor.warn(
            "`ip: 6` does not fall back, so the check is down if the name or a redirect target \
             has no IPv6 address; remove `ip` in that case",
        ),
        _ => {
            return monitor.warn(
                "it is up if any address responds, whereas the exporter prefers IPv6; if the name \
                 has an IPv6 address, set `ip: 6` to detect an outage of IPv6 alone",
            );
        }
    }
    monitor.options.set("ip", version);
}

/// Converts a `tls_config`, except for `server_name`.
pub(super) fn tls(monitor: &mut Object, config: &Value) {
    let is_insecure = is_true(config.get("insecure_skip_verify"));
    if is_insecure {
        monitor.options.set("insecure", true);
    }
    let mut handled = vec!["insecure_skip_verify", "server_name", "ca", "ca_file"];
    let credentials = [
        ("ca", "ca_file", "tls_ca"),
        ("cert", "cert_file", "client_cert"),
        ("key", "key_file", "client_key"),
    ];
    // A certificate is invalid without its key, so both must be inline.
    let has_identity = ["cert", "key"]
        .iter()
        .all(|key| nonempty(config.get(key)).is_some());
    for (inline, file, option) in credentials {
        handled.extend([inline, file]);
        if inline == "ca" && is_insecure {
            continue;
        }
        if let Some(pem) = nonempty(config.get(inline)) {
            if inline == "ca" || has_identity {
                monitor.options.set(option, pem);
            } else {
                monitor.warn(format!(
                    "`{inline}` is not imported; set `{option}` to its value"
                ));
            }
        } else if let Some(path) = nonempty(config.get(file)) {
            monitor.warn(format!(
                "`{file}` is not imported, so the TLS handshake can fail; set `{option}` to a copy \
                 of {path}"
            ));
        }
    }
    // Agents negotiate TLS 1.2 or 1.3.
    for (key, version) in [("min_version", "TLS12"), ("max_version", "TLS13")] {
        if config.get(key).text() == Some(version) {
            handled.push(key);
        }
    }
    warn_unsupported(monitor, config, &[&handled]);
}

/// Converts the `tls_config` of a check that has an `address`.
pub(super) fn tls_to_address(
    monitor: &mut Object,
    config: &Value,
    address: &str,
    hostname: Option<&str>,
) {
    tls(monitor, config);
    let name = nonempty(config.get("server_name")).or(hostname);
    if let (Some(name), (host, Some(port))) = (name, units::split_host_port(address))
        && monitor.connect_as(host, name)
    {
        monitor.options.set("address", units::host_port(name, port));
    }
}

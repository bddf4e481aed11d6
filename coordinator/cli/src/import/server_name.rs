//! Keeps the TLS server name of a check whose target is an IP address. Agents take it from the target.

use std::net::IpAddr;

use url::{Position, Url};

use super::{Object, units};

impl Object {
    /// Arranges a connection to `host` with the TLS server name `name`. Returns whether the caller
    /// must put `name` in place of `host`.
    pub(super) fn connect_as(&mut self, host: &str, name: &str) -> bool {
        if host.eq_ignore_ascii_case(name) {
            return false;
        }
        if host.parse::<IpAddr>().is_ok() && !self.options.has("proxy") {
            self.options.set("connect_to", host);
            return true;
        }
        self.warn(format!(
            "the TLS server name is {host} instead of {name}; to keep it, make {name} the target \
             and set `connect_to` to the server's IP address"
        ));
        false
    }

    /// Makes `name` the host of an HTTPS monitor's `url`. If it does, it returns the previous host and port.
    pub(super) fn use_server_name(&mut self, url: &str, name: &str) -> Option<String> {
        let mut url = Url::parse(url).ok()?;
        let authority = url[Position::BeforeHost..Position::AfterPort].to_owned();
        if !self.connect_as(units::split_host_port(&authority).0, name) {
            return None;
        }
        if url.set_host(Some(name)).is_err() {
            self.warn(format!(
                "the TLS server name `{name}` is not a hostname, and is not sent"
            ));
        }
        self.options.set("url", url.as_str());
        Some(authority)
    }
}

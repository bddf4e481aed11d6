//! Discovers this host's names and IP addresses for the server certificate.

use std::fs;
use std::net::{IpAddr, SocketAddr};

use url::Url;
use vigilmon_common::server_names::{self, NAMES_MAX, NameCandidates};
use vigilmon_runtime::environment;

/// The hostname for the next boot, on Linux.
const HOST_NAME_FILE: &str = "/etc/hostname";
const HOSTS_FILE: &str = "/etc/hosts";

/// The names for the generated server certificate: this host's names and addresses, the host of the
/// public URL, and the `configured` names.
#[must_use]
pub fn server_names(listen: SocketAddr, public_url: &Url, configured: &[String]) -> Vec<String> {
    let mut host_names = host_names();
    host_names.extend(super::own_names(listen, None));
    let chosen = server_names::choose(&NameCandidates {
        configured: configured.to_vec(),
        public_host: public_url.host_str().map(str::to_owned),
        host_names,
        addresses: addresses(),
    });
    if chosen.left_out > 0 {
        tracing::warn!(
            left_out = chosen.left_out,
            most = NAMES_MAX,
            "the certificate omits some addresses of this host; set grpc.names to the addresses \
             that agents use"
        );
    }
    chosen.names
}

pub fn host_name() -> String {
    host_names()
        .into_iter()
        .next()
        .unwrap_or_else(|| vigilmon_common::join_token::SERVER_NAME.to_owned())
}

fn addresses() -> Vec<IpAddr> {
    match if_addrs::get_if_addrs() {
        Ok(interfaces) => interfaces.iter().map(if_addrs::Interface::ip).collect(),
        Err(error) => {
            tracing::warn!(%error, "cannot list the addresses of this host; set grpc.names to the addresses that \
                 agents use");
            Vec::new()
        }
    }
}

fn host_names() -> Vec<String> {
    let mut names: Vec<String> = environment::host_name().into_iter().collect();
    let configured = fs::read_to_string(HOST_NAME_FILE).unwrap_or_default();
    names.push(configured.trim().to_owned());
    names.retain(|name| !name.is_empty());
    let hosts = fs::read_to_string(HOSTS_FILE).unwrap_or_default();
    let aliases = server_names::aliases(&hosts, &names);
    names.extend(aliases);
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_listener_includes_every_address_of_the_host() {
        let url = Url::parse("https://status.example.org").unwrap();
        let configured = ["203.0.113.5".to_owned()];
        let names = server_names("0.0.0.0:8441".parse().unwrap(), &url, &configured);
        for interface in if_addrs::get_if_addrs().unwrap() {
            let address = interface.ip().to_string();
            assert!(names.contains(&address), "{address} in {names:?}");
        }
        for name in ["localhost", "status.example.org", "203.0.113.5"] {
            assert!(names.iter().any(|one| one == name), "{name} in {names:?}");
        }
        assert!(!names.iter().any(|one| one == "0.0.0.0"), "{names:?}");
    }
}

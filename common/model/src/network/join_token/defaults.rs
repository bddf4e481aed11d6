//! Chooses the addresses for a join token when the operator specifies none.
//!
//! An agent tries the addresses in turn, so an extra one costs a connection attempt, whereas a
//! missing one leaves the agent unable to connect.

use std::net::{IpAddr, SocketAddr};

use url::Url;

use super::address::{class, is_local_only};
use super::{ADDRESSES_MAX, parse_address};
use crate::address::{AddressClass, KEEP_LOCAL_ACCESS};

/// The maximum number of interface addresses in a token.
const INTERFACES_MAX: usize = 4;
/// Name prefixes of the interfaces that only lead to a host's own containers and virtual machines.
const BRIDGES: [&str; 7] = ["docker", "br-", "veth", "virbr", "podman", "cni", "lxdbr"];

/// What a coordinator knows about how it can be reached.
#[derive(Clone, Debug)]
pub struct Reachability {
    /// The address of its gRPC listener.
    pub listen: SocketAddr,
    /// The URL at which the caller reached the API. May be empty.
    pub caller_endpoint: String,
    /// The host of the public URL. May be empty.
    pub public_host: String,
    /// The advertised `HOST:PORT` of each coordinator.
    pub advertised: Vec<String>,
    /// The name and address of each network interface.
    pub interfaces: Vec<(String, IpAddr)>,
}

impl Reachability {
    /// The addresses that agents are most likely to reach, best first. There is at least one.
    #[must_use]
    pub fn default_addresses(&self) -> Vec<Url> {
        let known = [&self.caller_endpoint, &self.public_host].into_iter();
        let (_, mut addresses) = self.split_local(known.chain(&self.advertised));
        if self.listen.ip().is_unspecified() && addresses.is_empty() {
            addresses = self.interface_addresses();
        }
        if self.listens_on_loopback() || addresses.is_empty() {
            let own = match self.listen.ip().is_unspecified() {
                true => "localhost".to_owned(),
                false => SocketAddr::new(self.listen.ip(), self.listen.port()).to_string(),
            };
            let (local, remote) = self.split_local([&own].into_iter().chain(&self.advertised));
            addresses = [local, remote, addresses].concat();
        }
        let mut unique = Vec::new();
        for address in addresses {
            if !unique.contains(&address) && unique.len() < ADDRESSES_MAX {
                unique.push(address);
            }
        }
        unique
    }

    /// Why agents on other hosts may be unable to use `addresses`, and what to do about it.
    #[must_use]
    pub fn warning(&self, addresses: &[Url], are_defaults: bool) -> Option<String> {
        let port = self.listen.port();
        let is_internal = |url: &Url| {
            is_local_only(url)
                || class(url) == Some(AddressClass::Private)
                || url.domain().is_some_and(|name| !name.contains('.'))
        };
        let are_local = addresses.iter().all(is_local_only);
        if are_local && !are_defaults {
            // The operator chose them for an agent on this host.
            None
        } else if self.listens_on_loopback() {
            let then = match are_local {
                true => " and create another token",
                false => "",
            };
            Some(format!(
                "the coordinator listens only on the loopback address {}. For agents on other \
                 hosts, restart it with --grpc 0.0.0.0:{port}{then} ({KEEP_LOCAL_ACCESS}). Behind a \
                 reverse proxy, create the token with --system-ca instead",
                self.listen
            ))
        } else if are_local {
            Some(
                "the token contains only loopback or link-local addresses; for agents on other \
                 hosts, create a token with --address HOST[:PORT]"
                    .to_owned(),
            )
        } else if are_defaults && addresses.iter().all(is_internal) {
            Some(
                "the token contains only private addresses; for agents outside that network, \
                 create a token with --address HOST[:PORT] (if the coordinator runs in a \
                 container, use its host and the published gRPC port)"
                    .to_owned(),
            )
        } else {
            None
        }
    }

    fn listens_on_loopback(&self) -> bool {
        self.listen.ip().to_canonical().is_loopback()
    }

    /// The usable addresses among `texts`: first the local-only ones, then the others.
    fn split_local<'a>(&self, texts: impl Iterator<Item = &'a String>) -> (Vec<Url>, Vec<Url>) {
        texts
            .filter_map(|text| parse_address(text, self.listen.port()).ok())
            .partition(is_local_only)
    }

    /// Uses IPv6 only on a host without IPv4, because IPv6 addresses are often temporary.
    fn interface_addresses(&self) -> Vec<Url> {
        let of_family = |is_ipv4: bool| {
            let is_bridge = |name: &str| BRIDGES.iter().any(|prefix| name.starts_with(prefix));
            let interfaces = self.interfaces.iter();
            let usable =
                interfaces.filter(|(name, ip)| ip.is_ipv4() == is_ipv4 && !is_bridge(name));
            let texts: Vec<_> = usable.map(|(_, ip)| ip.to_string()).collect();
            self.split_local(texts.iter()).1
        };
        let mut addresses = of_family(true);
        if addresses.is_empty() && self.listen.is_ipv6() {
            addresses = of_family(false);
        }
        addresses.truncate(INTERFACES_MAX);
        addresses
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proxy::authority;

    fn coordinator(listen: &str) -> Reachability {
        let interfaces = [
            ("lo", "127.0.0.1"),
            ("docker0", "172.17.0.1"),
            ("eth0", "fe80::1"),
            ("eth0", "fd00::5"),
            ("eth0", "10.0.0.5"),
        ];
        let interfaces = interfaces.map(|(name, ip)| (name.to_owned(), ip.parse().unwrap()));
        Reachability {
            listen: listen.parse().unwrap(),
            caller_endpoint: "https://localhost:18441".to_owned(),
            public_host: "localhost".to_owned(),
            advertised: vec![listen.to_owned()],
            interfaces: interfaces.to_vec(),
        }
    }

    /// The default addresses, and the warning about them.
    fn defaults(coordinator: &Reachability) -> (String, String) {
        let addresses = coordinator.default_addresses();
        let texts: Vec<_> = addresses.iter().map(authority).collect();
        let warning = coordinator.warning(&addresses, true);
        (texts.join(" "), warning.unwrap_or_default())
    }

    #[test]
    fn a_wildcard_listener_falls_back_to_its_interfaces_and_then_to_localhost() {
        let mut coordinator = coordinator("[::]:9000");
        for (expected, cause) in [
            ("10.0.0.5:9000", "only private"),
            ("[fd00::5]:9000", "only private"),
            ("localhost:9000", "only loopback"),
        ] {
            let (addresses, warning) = defaults(&coordinator);
            assert_eq!(addresses, expected);
            assert!(warning.contains(cause) && warning.contains("--address"));
            coordinator.interfaces.pop();
        }
    }

    #[test]
    fn a_loopback_listener_is_reported_with_the_flag_to_change() {
        let (addresses, warning) = defaults(&coordinator("127.0.0.1:8441"));
        assert_eq!(addresses, "127.0.0.1:8441");
        assert!(warning.contains("--grpc 0.0.0.0:8441"), "{warning}");
    }

    #[test]
    fn the_callers_endpoint_the_public_host_and_every_coordinator_are_included_once() {
        let cluster = Reachability {
            caller_endpoint: "https://mon.example.org:18441".to_owned(),
            public_host: "mon.example.org".to_owned(),
            advertised: ["10.0.0.6:8441", "mon.example.org:8441"]
                .map(String::from)
                .to_vec(),
            ..coordinator("0.0.0.0:8441")
        };
        let expected = "mon.example.org:18441 mon.example.org:8441 10.0.0.6:8441";
        assert_eq!(defaults(&cluster), (expected.to_owned(), String::new()));
    }

    #[test]
    fn a_private_address_that_the_operator_chose_causes_no_warning() {
        let chosen = [parse_address("10.0.0.5", 8441).unwrap()];
        assert_eq!(coordinator("0.0.0.0:8441").warning(&chosen, false), None);
    }

    #[test]
    fn a_loopback_address_that_the_operator_chose_causes_no_warning() {
        let chosen = [parse_address("127.0.0.1", 8441).unwrap()];
        for listen in ["127.0.0.1:8441", "0.0.0.0:8441"] {
            assert_eq!(coordinator(listen).warning(&chosen, false), None);
        }
    }
}

//! Chooses the subject alternative names of the coordinator's self-issued certificate.
//!
//! Clients verify the hostname, so the certificate lists all locally discoverable names and
//! addresses. The operator must configure those of NAT gateways, container hosts and load
//! balancers.

use std::net::{IpAddr, Ipv6Addr};

use url::Host;

/// The maximum number of names. The certificate is sent in every handshake and must fit into one
/// message.
pub const NAMES_MAX: usize = 100;
/// The maximum number of configured names. The rest is reserved for discovered ones.
pub const CONFIGURED_MAX: usize = 50;
/// Longest name, and longest label in it (RFC 1035).
const NAME_LEN_MAX: usize = 253;
const LABEL_LEN_MAX: usize = 63;

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidName {
    /// A URL, or a host with its port.
    #[error("contains more than a hostname")]
    NotAlone,
    /// `0.0.0.0` or `::`.
    #[error("is a listen address that clients cannot connect to")]
    Unspecified,
    /// A wildcard that is not of the form `*.example.org`.
    #[error("is too broad a wildcard")]
    Wildcard,
    #[error("is not a valid hostname or IP address")]
    Malformed,
}

impl InvalidName {
    #[must_use]
    pub const fn remedy(self) -> &'static str {
        match self {
            Self::NotAlone => "specify only the host, without a scheme, port or path",
            Self::Unspecified => "specify the address that agents connect to",
            Self::Wildcard => {
                "put *. before a domain with at least two labels, or use the exact hostname"
            }
            Self::Malformed => "use a hostname, such as mon.example.org, or an IP address",
        }
    }
}

/// Normalizes a name to lowercase Punycode, or an address to its form without brackets, zone or
/// redundant zeros.
///
/// # Errors
/// The name is not valid in a certificate.
pub fn canonical(text: &str) -> Result<String, InvalidName> {
    let text = text.trim();
    let bare = text.strip_circumfix('[', ']');
    let bare = bare.unwrap_or(text);
    if let Some(address) = address(bare) {
        return match address.is_unspecified() {
            true => Err(InvalidName::Unspecified),
            false => Ok(address.to_string()),
        };
    }
    if text.contains(['/', ':', '@', '?', '#']) {
        return Err(InvalidName::NotAlone);
    }
    let (wildcard, host) = match text.strip_prefix('*') {
        Some(rest) => ("*.", rest.strip_prefix('.').ok_or(InvalidName::Wildcard)?),
        None => ("", text),
    };
    let host = host.trim_suffix('.');
    let Ok(Host::Domain(host)) = Host::parse(host) else {
        return Err(InvalidName::Malformed);
    };
    if !is_host_name(&host) {
        return Err(InvalidName::Malformed);
    }
    if !wildcard.is_empty() && !host.contains('.') {
        return Err(InvalidName::Wildcard);
    }
    Ok(format!("{wildcard}{host}"))
}

/// Parses an IP address and drops its IPv6 zone, which has only local meaning.
fn address(text: &str) -> Option<IpAddr> {
    if let Some((address, _zone)) = text.split_once('%') {
        return address.parse::<Ipv6Addr>().ok().map(IpAddr::V6);
    }
    text.parse()
        .ok()
        .map(|address: IpAddr| address.to_canonical())
}

/// Whether `name` is an ASCII hostname. Underscores are allowed, because some machines have them.
/// One invalid name can make TLS clients reject the entire certificate.
#[must_use]
pub fn is_host_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=LABEL_LEN_MAX).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
    };
    let last = name.rsplit('.').next().unwrap_or_default();
    name.len() <= NAME_LEN_MAX
        && name.split('.').all(is_label)
        && !last.bytes().all(|b| b.is_ascii_digit())
}

/// The candidate names and addresses of a coordinator.
#[derive(Clone, Debug, Default)]
pub struct NameCandidates {
    /// The names that the operator configured.
    pub configured: Vec<String>,
    /// The host of the public URL.
    pub public_host: Option<String>,
    /// This machine's host names.
    pub host_names: Vec<String>,
    /// The addresses of its interfaces.
    pub addresses: Vec<IpAddr>,
}

/// The names for a certificate.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ServerNames {
    /// Sorted and deduplicated.
    pub names: Vec<String>,
    /// The number of names omitted because of the limit.
    pub left_out: usize,
}

/// Chooses the names for a certificate. Above the limit, link-local addresses are omitted first,
/// then other addresses.
#[must_use]
pub fn choose(known: &NameCandidates) -> ServerNames {
    let is_of_link = |address: &IpAddr| match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    let mut addresses = known.addresses.clone();
    addresses.sort_by_key(|address| (is_of_link(address), *address));
    let loopback = ["localhost", "127.0.0.1", "::1"].map(str::to_owned);
    let all = loopback
        .into_iter()
        .chain(known.configured.iter().cloned())
        .chain(known.public_host.clone())
        .chain(known.host_names.iter().cloned())
        .chain(addresses.iter().map(IpAddr::to_string));
    let mut names: Vec<String> = Vec::new();
    let mut left_out = Vec::new();
    // Discovered names may be invalid, and are then ignored.
    for name in all.filter_map(|name| canonical(&name).ok()) {
        if names.contains(&name) || left_out.contains(&name) {
            continue;
        }
        if names.len() < NAMES_MAX {
            names.push(name);
        } else {
            left_out.push(name);
        }
    }
    names.sort();
    ServerNames {
        names,
        left_out: left_out.len(),
    }
}

/// The aliases of the hostnames in `own`, from the contents of `/etc/hosts`. They often include the
/// fully qualified name.
#[must_use]
pub fn aliases(hosts: &str, own: &[String]) -> Vec<String> {
    let mut aliases = Vec::new();
    for line in hosts.lines() {
        let line = line.split('#').next().unwrap_or_default();
        let names: Vec<&str> = line.split_whitespace().skip(1).collect();
        if names.iter().any(|name| own.iter().any(|own| own == name)) {
            aliases.extend(names.into_iter().map(str::to_owned));
        }
    }
    aliases
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_normalized() {
        for (text, name) in [
            ("mon.example.org", "mon.example.org"),
            (" Mon.Example.ORG. ", "mon.example.org"),
            ("büro.example", "xn--bro-hoa.example"),
            ("*.example.org", "*.example.org"),
            ("db_1", "db_1"),
            ("203.0.113.5", "203.0.113.5"),
            ("::ffff:203.0.113.5", "203.0.113.5"),
            ("[2001:DB8:0::5]", "2001:db8::5"),
            ("fe80::1%eth0", "fe80::1"),
        ] {
            assert_eq!(canonical(text).as_deref(), Ok(name), "{text}");
        }
    }

    #[test]
    fn invalid_names_are_rejected() {
        use InvalidName::{Malformed, NotAlone, Unspecified, Wildcard};
        let long = format!("{}.example", "a".repeat(64));
        for (text, why) in [
            ("https://mon.example.org", NotAlone),
            ("mon.example.org:8441", NotAlone),
            ("203.0.113.5:8441", NotAlone),
            ("0.0.0.0", Unspecified),
            ("[::]", Unspecified),
            ("*", Wildcard),
            ("*.org", Wildcard),
            ("*mon.example.org", Wildcard),
            ("mon.*.org", Malformed),
            ("", Malformed),
            ("-a.example", Malformed),
            ("a..example", Malformed),
            ("two words", Malformed),
            ("1.2.3", Malformed),
            (&long, Malformed),
        ] {
            assert_eq!(canonical(text), Err(why), "{text}");
        }
    }

    fn known(addresses: impl IntoIterator<Item = String>) -> NameCandidates {
        NameCandidates {
            addresses: addresses.into_iter().map(|a| a.parse().unwrap()).collect(),
            ..NameCandidates::default()
        }
    }

    #[test]
    fn every_name_appears_once_regardless_of_discovery_order() {
        let mut known = known(["10.0.0.5", "127.0.0.1", "fe80::1"].map(str::to_owned));
        known.configured = vec!["Mon.example.org".to_owned(), "10.0.0.5".to_owned()];
        known.public_host = Some("mon.example.org".to_owned());
        known.host_names = vec!["mon".to_owned(), "not a name".to_owned()];
        let chosen = choose(&known);
        let names = [
            "10.0.0.5",
            "127.0.0.1",
            "::1",
            "fe80::1",
            "localhost",
            "mon",
            "mon.example.org",
        ];
        assert_eq!(
            (&*chosen.names, chosen.left_out),
            (&names.map(str::to_owned)[..], 0)
        );
        known.addresses.reverse();
        assert_eq!(choose(&known), chosen);
    }

    #[test]
    fn configured_names_are_kept_above_the_limit() {
        let links = (0..90).map(|n| format!("fe80::{n:x}:1"));
        let mut known = known(links.chain((0..60).map(|n| format!("172.17.{n}.1"))));
        known.configured = (0..CONFIGURED_MAX)
            .map(|n| format!("n{n}.example"))
            .collect();
        let chosen = choose(&known);
        assert_eq!((chosen.names.len(), chosen.left_out), (NAMES_MAX, 103));
        assert!(
            known
                .configured
                .iter()
                .all(|name| chosen.names.contains(name))
        );
        assert!(!chosen.names.iter().any(|name| name.starts_with("fe80")));
    }

    #[test]
    fn the_hosts_file_provides_the_fully_qualified_name() {
        let hosts =
            "127.0.0.1 localhost\n127.0.1.1\tmon.example.org mon # ours\n10.0.0.9 other # mon\n";
        let own = ["mon".to_owned()];
        assert_eq!(aliases(hosts, &own), ["mon.example.org", "mon"]);
        assert!(aliases("", &own).is_empty());
    }
}

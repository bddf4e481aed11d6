//! The `--resolver` option: a DNS server that resolves a check's hostnames instead of the agent's
//! system resolver.

use std::fmt;
use std::net::SocketAddr;

use super::dns::{PORT, Transport};
use super::options::{self, IpFamily};
use crate::address::AddressPolicy;
use crate::problem::Problems;
use crate::redact;

/// The capability to resolve hostnames through a monitor's own DNS server.
pub(super) const CAPABILITY: &str = "resolver";

const FIELD: &str = "resolver";
const REMEDY: &str = "specify an IP address with an optional port (default: 53), such as \
    192.0.2.53 or tcp://192.0.2.53:5353";

/// The DNS server that resolves a check's hostnames.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct CustomResolver {
    pub address: SocketAddr,
    /// The transport of the query. A truncated UDP response is retried over TCP.
    pub transport: Transport,
}

impl CustomResolver {
    /// Parses `[udp://|tcp://]IP[:PORT]`. An empty value selects the system resolver.
    pub(super) fn check(
        input: Option<&str>,
        policy: Option<&AddressPolicy>,
        problems: &mut Problems,
    ) -> Option<Self> {
        let text = options::non_empty(input)?;
        let (scheme, server) = text.split_once("://").unwrap_or(("udp", text));
        let server = server.trim_end_matches('/').trim();
        // A URL that was entered by mistake can contain a password.
        let is_bare = !server.is_empty() && !server.contains(['@', '?']);
        let Some(transport) = scheme.parse::<Transport>().ok().filter(|_| is_bare) else {
            let shown = redact::url_like(text);
            let message = format!("`{shown}` is not the address of a UDP or TCP DNS server");
            problems.add(FIELD, message, REMEDY);
            return None;
        };
        // `--ip` selects the record type, not the family of the resolver's own address.
        let server = options::server(FIELD, REMEDY, Some(server), IpFamily::Any, policy, problems)?;
        Some(Self {
            address: SocketAddr::new(server.ip, server.port.unwrap_or(PORT)),
            transport,
        })
    }
}

impl fmt::Display for CustomResolver {
    /// Omits the default transport and port.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.transport == Transport::Tcp {
            f.write_str("tcp://")?;
        }
        match self.address.port() {
            PORT => self.address.ip().fmt(f),
            _ => self.address.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, policy: Option<&AddressPolicy>) -> Result<Option<String>, String> {
        let mut problems = Problems::none();
        let resolver = CustomResolver::check(Some(text), policy, &mut problems);
        let shown = resolver.map(|resolver| resolver.to_string());
        problems.or(shown).map_err(|problems| problems.to_string())
    }

    #[test]
    fn equivalent_spellings_have_one_canonical_form() {
        for (text, canonical) in [
            ("192.0.2.53", "192.0.2.53"),
            (" UDP://192.0.2.53:53/ ", "192.0.2.53"),
            ("tcp://192.0.2.53:5353", "tcp://192.0.2.53:5353"),
            ("tcp://[2001:db8::53]", "tcp://2001:db8::53"),
            ("[2001:db8::53]:5353", "[2001:db8::53]:5353"),
        ] {
            assert_eq!(check(text, None), Ok(Some(canonical.to_owned())));
            assert_eq!(check(canonical, None), Ok(Some(canonical.to_owned())));
        }
        assert_eq!(check(" ", None), Ok(None));
    }

    #[test]
    fn hostnames_other_schemes_and_denied_addresses_are_rejected() {
        for text in [
            "dns.example",
            "192.0.2.53:0",
            "tcp://",
            "tls://192.0.2.53",
            "udp://me:hunter2@192.0.2.53",
        ] {
            let error = check(text, None).unwrap_err();
            assert!(error.starts_with("resolver: "), "{error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
        let error = check("127.0.0.1", Some(&AddressPolicy::public_only())).unwrap_err();
        assert!(error.contains("not allowed to connect"), "{error}");
    }
}

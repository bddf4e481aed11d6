//! The address policy, which protects private networks against SSRF.
//!
//! It is enforced on the *resolved* address when connecting, including redirects, retries and IP
//! literals. Non-public addresses are denied unless the operator allows them. Link-local and
//! metadata addresses must be allowed individually, not by a range. IPv6 addresses that embed an
//! IPv4 address (mapped, NAT64, 6to4) are classified by that address.
//!
//! The agent's policy always applies. [`AddressPolicy::and`] can only restrict it further.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;

/// How an untrusted project can check a target that is not public.
pub const PUBLIC_ONLY_REMEDY: &str = "an untrusted project can reach only public addresses from \
    shared regions; use a public address, or select only the project's own regions";

/// The sources of an allow list. Each replaces the next, so a hint must ask to add to the list.
pub const ALLOW_LIST: &str = "--allow-net (VIGILMON_ALLOW_NET or `[addresses] allow`)";

/// What to keep when an allow list takes the place of the server setting. It omits the networks
/// that are allowed now, because viewers can read hints.
pub const REPLACES_SETTING: &str = "the flag replaces \"Allow private networks\", so if that is on, \
    also add private,127.0.0.0/8,::1/128,100.64.0.0/10";

/// Follows a hint to listen on another address, which ends the private access of a loopback-only `up`.
pub const KEEP_LOCAL_ACCESS: &str = "if `vigilmon up` must reach local targets or channels, also \
    add private,127.0.0.0/8,::1/128,100.64.0.0/10 to --allow-net";

/// Domains that are reserved for local networks (RFC 6761, 6762 and 8375, and ICANN's `internal`), and
/// `lan`, the default of many routers.
const LOCAL_DOMAINS: [&str; 6] = [
    "localhost",
    "localdomain",
    "local",
    "home.arpa",
    "internal",
    "lan",
];

/// The addresses to which connections are allowed.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct AddressPolicy {
    allow: Vec<IpNet>,
    /// Further allow lists, each of which must also allow an address.
    extra_allow_lists: Vec<Vec<IpNet>>,
    public_only: bool,
}

/// The class of a non-public address.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AddressClass {
    Loopback,
    /// A private or shared network.
    Private,
    LinkLocal,
    /// A cloud metadata service, which exposes credentials.
    Metadata,
    Multicast,
    /// `0.0.0.0` or `::`.
    Unspecified,
    /// Reserved for documentation, protocols or future use.
    Reserved,
}

/// An address that the policy denies.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{ip} is {}", .class.as_str())]
pub struct Denied {
    /// The address, or the IPv4 address inside it.
    pub ip: IpAddr,
    pub class: AddressClass,
}

impl Denied {
    /// How to allow the address for checks.
    #[must_use]
    pub fn remedy(&self) -> String {
        self.remedy_for("the agents")
    }

    /// How to allow the address in the given component, such as `the coordinator`.
    #[must_use]
    pub fn remedy_for(&self, component: &str) -> String {
        let network = IpNet::from(self.ip);
        if matches!(
            self.class,
            AddressClass::Multicast | AddressClass::Unspecified
        ) {
            return "use the address of a single host".to_owned();
        }
        if !self.is_covered_by_setting() {
            return format!("add {network} to {ALLOW_LIST} on {component}; {REPLACES_SETTING}");
        }
        let keyword = match PRIVATE.iter().any(|net| net.contains(&self.ip)) {
            true => " or `private`",
            false => "",
        };
        format!(
            "to allow it, select \"Allow private networks\" under Settings; if that is locked, or \
             for remote agents, add {network}{keyword} to {ALLOW_LIST} on {component}"
        )
    }

    /// Whether the server setting "Allow private networks" would allow the address.
    #[must_use]
    pub fn is_covered_by_setting(&self) -> bool {
        AddressPolicy::local().check(self.ip).is_ok()
    }
}

/// Parses one entry of an allow list: a CIDR range, an IP address or the keyword `private`. A blank
/// entry, such as the one after a trailing comma, contains no networks.
#[must_use]
pub fn parse_networks(entry: &str) -> Option<Vec<IpNet>> {
    // A quoted list is split at its commas, so an entry can have only one of the quotes.
    let entry = entry.trim_matches(|c: char| c.is_whitespace() || matches!(c, '"' | '\''));
    if entry.is_empty() {
        return Some(Vec::new());
    }
    if entry.eq_ignore_ascii_case("private") {
        return Some(PRIVATE.to_vec());
    }
    let address = entry.parse::<IpAddr>().map(IpNet::from);
    let network = address.or_else(|_| entry.parse()).ok()?;
    Some(vec![network])
}

/// Whether a hostname cannot exist in the public DNS: it is a single label, or in a local domain.
#[must_use]
pub fn is_local_name(host: &str) -> bool {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let is_below = |domain: &&str| {
        let prefix = host.strip_suffix(domain);
        prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
    };
    !host.contains('.') || LOCAL_DOMAINS.iter().any(is_below)
}

impl AddressClass {
    /// The class as a noun phrase for messages.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Loopback => "a loopback address",
            Self::Private => "a private address",
            Self::LinkLocal => "a link-local address",
            Self::Metadata => "a cloud metadata address",
            Self::Multicast => "a multicast address",
            Self::Unspecified => "an unspecified address",
            Self::Reserved => "a reserved address",
        }
    }

    /// Classifies an address. Returns `None` if it is public.
    #[must_use]
    pub fn of(ip: IpAddr) -> Option<Self> {
        if METADATA.contains(&ip) {
            return Some(Self::Metadata);
        }
        match ip {
            IpAddr::V4(v4) => class_v4(v4),
            IpAddr::V6(v6) => class_v6(v6),
        }
    }
}

impl fmt::Display for AddressClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl AddressPolicy {
    /// Public addresses, and those in `allow`.
    #[must_use]
    pub fn new(allow: Vec<IpNet>) -> Self {
        Self {
            allow,
            extra_allow_lists: Vec::new(),
            public_only: false,
        }
    }

    /// The policy for untrusted projects: public addresses, whatever else is allowed.
    #[must_use]
    pub const fn public_only() -> Self {
        Self {
            allow: Vec::new(),
            extra_allow_lists: Vec::new(),
            public_only: true,
        }
    }

    /// Whether this is the policy for untrusted projects. Errors must then reveal nothing about the
    /// operator's network, such as the address of a hostname.
    #[must_use]
    pub const fn is_public_only(&self) -> bool {
        self.public_only
    }

    /// How to check a target that this policy denies.
    #[must_use]
    pub fn remedy(&self, denied: &Denied) -> String {
        match self.public_only {
            true => PUBLIC_ONLY_REMEDY.to_owned(),
            false => denied.remedy(),
        }
    }

    /// Allows public, loopback and private addresses. `up` uses this policy while it listens only
    /// on loopback.
    #[must_use]
    pub fn local() -> Self {
        let v4 = |a, b, prefix| (IpAddr::from(Ipv4Addr::new(a, b, 0, 0)), prefix);
        let v6 = |first, last, prefix| (IpAddr::from([first, 0, 0, 0, 0, 0, 0, last]), prefix);
        let ranges = [
            v4(127, 0, 8),
            v4(10, 0, 8),
            v4(172, 16, 12),
            v4(192, 168, 16),
            v4(100, 64, 10),
            v6(0, 1, 128),
            v6(0xfc00, 0, 7),
        ];
        let net = |(ip, prefix)| {
            IpNet::new(ip, prefix).expect("the prefix lengths are valid for their address family")
        };
        Self::new(ranges.into_iter().map(net).collect())
    }

    /// Adds ranges to the allow list.
    #[must_use]
    pub fn with(mut self, allow: impl IntoIterator<Item = IpNet>) -> Self {
        for net in allow {
            if !self.allow.contains(&net) {
                self.allow.push(net);
            }
        }
        self
    }

    /// The intersection of two policies.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.extra_allow_lists.push(other.allow);
        self.extra_allow_lists.extend(other.extra_allow_lists);
        self.public_only |= other.public_only;
        self
    }

    /// The ranges allowed in addition to public addresses, for the startup log.
    #[must_use]
    pub fn allowed(&self) -> &[IpNet] {
        &self.allow
    }

    /// Checks an address against the policy.
    ///
    /// # Errors
    /// The address is neither public nor allowed.
    pub fn check(&self, ip: IpAddr) -> Result<(), Denied> {
        let ip = unwrap_ipv4(ip);
        let Some(class) = AddressClass::of(ip) else {
            return Ok(());
        };
        let mut layers = std::iter::once(&self.allow).chain(&self.extra_allow_lists);
        if !self.public_only
            && layers.all(|allow| allow.iter().any(|net| entry_allows(*net, ip, class)))
        {
            Ok(())
        } else {
            Err(Denied { ip, class })
        }
    }
}

/// Whether the allow list entry `net` permits `ip`.
fn entry_allows(net: IpNet, ip: IpAddr, class: AddressClass) -> bool {
    if !net.contains(&ip) {
        return false;
    }
    match class {
        AddressClass::Loopback | AddressClass::Private | AddressClass::Reserved => true,
        AddressClass::LinkLocal | AddressClass::Metadata => {
            net.prefix_len() == net.max_prefix_len()
        }
        AddressClass::Multicast | AddressClass::Unspecified => false,
    }
}

/// The networks of the keyword `private`: RFC 1918, and unique local addresses (RFC 4193).
const PRIVATE: [IpNet; 4] = [
    IpNet::new_assert(IpAddr::V4(Ipv4Addr::new(10, 0, 0, 0)), 8),
    IpNet::new_assert(IpAddr::V4(Ipv4Addr::new(172, 16, 0, 0)), 12),
    IpNet::new_assert(IpAddr::V4(Ipv4Addr::new(192, 168, 0, 0)), 16),
    IpNet::new_assert(IpAddr::V6(Ipv6Addr::new(0xfc00, 0, 0, 0, 0, 0, 0, 0)), 7),
];

/// Cloud metadata services. `169.254.169.254` is also link-local, but others are in private or even
/// public ranges.
const METADATA: [IpAddr; 8] = [
    IpAddr::V4(Ipv4Addr::new(169, 254, 169, 254)),
    IpAddr::V4(Ipv4Addr::new(169, 254, 170, 2)),
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    IpAddr::V4(Ipv4Addr::new(192, 0, 0, 192)),
    IpAddr::V4(Ipv4Addr::new(168, 63, 129, 16)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x23)),
    IpAddr::V6(Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254)),
];

/// The IPv4 address embedded in an IPv6 address, or else `ip` itself.
fn unwrap_ipv4(ip: IpAddr) -> IpAddr {
    let IpAddr::V6(v6) = ip else { return ip };
    let [a, b, c, d, e, f, g, h] = v6.segments();
    let v4 = |high: u16, low: u16| {
        let [a, b] = high.to_be_bytes();
        let [c, d] = low.to_be_bytes();
        IpAddr::V4(Ipv4Addr::new(a, b, c, d))
    };
    match (a, b, c, d, e, f) {
        // mapped, and the translated form of RFC 2765
        (0, 0, 0, 0, 0, 0xffff) | (0, 0, 0, 0, 0xffff, 0) => v4(g, h),
        // NAT64's well-known prefix
        (0x64, 0xff9b, 0, 0, 0, 0) => v4(g, h),
        // 6to4
        (0x2002, high, low, _, _, _) => v4(high, low),
        // the deprecated compatible form, but not `::` and `::1`
        (0, 0, 0, 0, 0, 0) if g != 0 => v4(g, h),
        // ISATAP. Packets are routed by the prefix, so a public IPv4 address must not hide it.
        (_, _, _, _, 0 | 0x0200, 0x5efe) if AddressClass::of(v4(g, h)).is_some() => v4(g, h),
        _ => ip,
    }
}

fn class_v4(ip: Ipv4Addr) -> Option<AddressClass> {
    let [a, b, c, _] = ip.octets();
    match (a, b, c) {
        (0, _, _) => Some(AddressClass::Unspecified),
        (127, _, _) => Some(AddressClass::Loopback),
        (10, _, _) | (172, 16..=31, _) | (192, 168, _) | (100, 64..=127, _) => {
            Some(AddressClass::Private)
        }
        (169, 254, _) => Some(AddressClass::LinkLocal),
        (224..=239, _, _) => Some(AddressClass::Multicast),
        (192, 0, 0 | 2) | (198, 51, 100) | (203, 0, 113) | (192, 88, 99) => {
            Some(AddressClass::Reserved)
        }
        (198, 18 | 19, _) | (240..=255, _, _) => Some(AddressClass::Reserved),
        _ => None,
    }
}

fn class_v6(ip: Ipv6Addr) -> Option<AddressClass> {
    let [a, b, c, ..] = ip.segments();
    match (a, b, c) {
        _ if ip.is_unspecified() => Some(AddressClass::Unspecified),
        _ if ip.is_loopback() => Some(AddressClass::Loopback),
        (0xfe80..=0xfebf, _, _) => Some(AddressClass::LinkLocal),
        // unique local; site local, long deprecated
        (0xfc00..=0xfdff | 0xfec0..=0xfeff, _, _) => Some(AddressClass::Private),
        // local-use NAT64, which can translate to any network
        (0x64, 0xff9b, 1) => Some(AddressClass::Private),
        (0xff00..=0xffff, _, _) => Some(AddressClass::Multicast),
        // protocol assignments with Teredo, documentation, segment routing
        (0x2001, 0..=0x1ff | 0xdb8, _) | (0x3fff, 0..=0xfff, _) | (0x5f00, _, _) => {
            Some(AddressClass::Reserved)
        }
        // all public addresses are in 2000::/3
        (0x2000..=0x3fff, _, _) => None,
        _ => Some(AddressClass::Reserved),
    }
}

#[cfg(test)]
mod tests;

//! The kinds of checks. Each answers for itself in a module of its own below this one; everybody
//! else asks [`Kind`], and only who carries out a check or sends it away looks which one it is.
//!
//! An older agent drops what it does not know without a word: it would make another check than the
//! one that was asked for, and report its result. So a monitor that needs a capability goes only to
//! agents that name it.

use std::net::IpAddr;
use std::ops::Deref;

use super::meaning::MeaningBytes;
use crate::address::AddressPolicy;
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::problem::Problems;

pub(super) mod address;
pub(super) mod certificates;
pub mod dns;
pub(super) mod escaped;
pub(super) mod grpc;
pub mod http;
pub mod options;
pub mod ping;
pub(super) mod tcp;
pub(super) mod tls;

pub use address::{HostName, HostPort};
pub use certificates::{ClientCertificate, OwnCertificates, OwnCertificatesDraft};
pub use dns::{DnsDraft, DnsSpec};
pub use escaped::Escaped;
pub use grpc::{GrpcDraft, GrpcSpec};
pub use http::{HttpDraft, HttpSpec};
pub use options::{Options, OptionsDraft};
pub use ping::{PingDraft, PingSpec};
pub use tcp::{TcpDraft, TcpSpec};
pub use tls::{TlsDraft, TlsSpec};

use http::DegradedLatency;

/// What the agents of this version can do.
pub const CAPABILITIES: &[&str] = &[
    "http",
    http::CONNECT_TO,
    http::OWN_CERTIFICATES,
    "tcp",
    "tls",
    ping::CAPABILITY,
    "dns",
    "grpc",
    PUBLIC_ONLY,
];

/// The capability to restrict a check to public addresses, for monitors of untrusted projects.
pub const PUBLIC_ONLY: &str = "public_only";

/// What is done to check a monitor.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Kind {
    /// An HTTP or HTTPS request with assertions on the answer.
    Http(Box<HttpSpec>),
    /// A connection, or a text that a server answers.
    Tcp(Box<TcpSpec>),
    /// A TLS handshake.
    Tls(Box<TlsSpec>),
    /// Echo requests to a host.
    Ping(Box<PingSpec>),
    /// A question to a name server.
    Dns(Box<DnsSpec>),
    /// A question by gRPC's health checking protocol.
    Grpc(Box<GrpcSpec>),
}

/// A kind of check as users give it, before anything was checked.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum KindDraft {
    /// The kind `http`.
    Http(Box<HttpDraft>),
    /// The kind `tcp`.
    Tcp(Box<TcpDraft>),
    /// The kind `tls`.
    Tls(Box<TlsDraft>),
    /// The kind `ping`.
    Ping(Box<PingDraft>),
    /// The kind `dns`.
    Dns(Box<DnsDraft>),
    /// The kind `grpc`.
    Grpc(Box<GrpcDraft>),
}

/// What every kind of check says of itself.
pub trait Check {
    /// The kind's word in JSON, YAML and tables.
    fn as_str(&self) -> &'static str;

    /// The host that it goes to, by which budgets and concurrency limits count.
    fn host(&self) -> &str;

    /// The address that it goes to, where that is known without a resolver.
    fn address(&self) -> Option<IpAddr>;

    /// The target as it may be shown: without anything secret.
    fn target(&self) -> String;

    /// The capabilities that an agent needs for it, without those of the first version.
    fn needs(&self) -> Vec<&'static str>;

    /// From which latency on an answer is Degraded.
    fn degraded_latency(&self) -> Option<DegradedLatency>;

    /// How long before the end of a certificate that it takes people are warned; `None`: never.
    fn expiry_warnings(&self) -> Option<&ExpiryWarnings>;

    /// The certificates that it brings along; `None` where it never speaks TLS.
    fn own_certificates(&self) -> Option<&OwnCertificates>;

    /// Writes what it asks and demands. Tags from 16 on are the kind's own, those from 100 on of the options that
    /// kinds share. What is not set adds nothing.
    fn meaning(&self, bytes: &mut MeaningBytes);

    /// Its fields by the names that users write, secrets marked as such.
    fn fields(&self) -> Vec<Field>;
}

impl Deref for Kind {
    type Target = dyn Check;

    fn deref(&self) -> &Self::Target {
        match self {
            Self::Http(http) => &**http,
            Self::Tcp(tcp) => &**tcp,
            Self::Tls(tls) => &**tls,
            Self::Ping(ping) => &**ping,
            Self::Dns(dns) => &**dns,
            Self::Grpc(grpc) => &**grpc,
        }
    }
}

impl Kind {
    /// The specification of an HTTP check, if it is one.
    #[must_use]
    pub fn http(&self) -> Option<&HttpSpec> {
        match self {
            Self::Http(http) => Some(http),
            Self::Tcp(_) | Self::Tls(_) | Self::Ping(_) | Self::Dns(_) | Self::Grpc(_) => None,
        }
    }

    /// The first capability that a check of this kind needs and that is not among these.
    #[must_use]
    pub fn lacks<T: AsRef<str>>(&self, capabilities: &[T]) -> Option<&'static str> {
        self.missing_capability(false, capabilities)
    }

    /// Like [`Self::lacks`], for a check that may be restricted to public addresses.
    #[must_use]
    pub fn missing_capability<T: AsRef<str>>(
        &self,
        public_only: bool,
        capabilities: &[T],
    ) -> Option<&'static str> {
        let is_known = |word: &str| capabilities.iter().any(|known| known.as_ref() == word);
        let restriction = public_only.then_some(PUBLIC_ONLY);
        let mut needs = restriction.into_iter().chain(self.needs());
        needs.find(|word| !is_known(word))
    }
}

/// Why a region whose agents lack this capability abstains, and what to do about it.
#[must_use]
pub fn lacking(capability: &str) -> String {
    match capability {
        ping::CAPABILITY => "the agents in this region cannot send ICMP pings; allow pings with \
             net.ipv4.ping_group_range or CAP_NET_RAW and restart the agents, or upgrade them if \
             they are too old"
            .to_owned(),
        PUBLIC_ONLY => "the agents in this region are too old to run checks for untrusted \
             projects; an operator must upgrade them"
            .to_owned(),
        _ => format!("the agents in this region are too old to support {capability}; upgrade them"),
    }
}

impl KindDraft {
    /// The kind's word: its fields are named below it.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Http(_) => "http",
            Self::Tcp(_) => "tcp",
            Self::Tls(_) => "tls",
            Self::Ping(_) => "ping",
            Self::Dns(_) => "dns",
            Self::Grpc(_) => "grpc",
        }
    }

    /// The certificates that it brings along; `None` where it never speaks TLS.
    pub fn own_certificates(&mut self) -> Option<&mut OwnCertificatesDraft> {
        match self {
            Self::Http(http) => Some(&mut http.own),
            Self::Tcp(tcp) => Some(&mut tcp.options.own),
            Self::Tls(tls) => Some(&mut tls.options.own),
            Self::Grpc(grpc) => Some(&mut grpc.options.own),
            Self::Ping(_) | Self::Dns(_) => None,
        }
    }

    /// Makes a specification, or says everything that is wrong, by the names below the kind.
    ///
    /// # Errors
    /// Something is malformed, out of bounds, or names an address that is denied.
    pub fn check(&self, addresses: Option<&AddressPolicy>) -> Result<Kind, Problems> {
        match self {
            Self::Http(http) => http.check(addresses).map(|http| Kind::Http(Box::new(http))),
            Self::Tcp(tcp) => tcp.check(addresses).map(|tcp| Kind::Tcp(Box::new(tcp))),
            Self::Tls(tls) => tls.check(addresses).map(|tls| Kind::Tls(Box::new(tls))),
            Self::Ping(ping) => ping.check(addresses).map(|ping| Kind::Ping(Box::new(ping))),
            Self::Dns(dns) => dns.check(addresses).map(|dns| Kind::Dns(Box::new(dns))),
            Self::Grpc(grpc) => grpc.check(addresses).map(|grpc| Kind::Grpc(Box::new(grpc))),
        }
    }
}

macro_rules! drafts {
    ($($case:ident: $draft:ty),*) => {$(
        impl From<$draft> for KindDraft {
            fn from(draft: $draft) -> Self {
                Self::$case(Box::new(draft))
            }
        }
    )*};
}

drafts!(
    Http: HttpDraft, Tcp: TcpDraft, Tls: TlsDraft, Ping: PingDraft, Dns: DnsDraft, Grpc: GrpcDraft
);

/// The `address` of a draft. With a backend named, nobody connects to the host itself.
fn address_of(
    given: Option<&str>,
    over_tls: bool,
    options: &OptionsDraft,
    policy: Option<&AddressPolicy>,
    problems: &mut Problems,
) -> Option<HostPort> {
    let policy = policy.filter(|_| !options.names_backend());
    HostPort::check(given, over_tls, policy, problems)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_monitor_with_a_newer_field_needs_a_newer_agent() {
        let mut http = HttpSpec::to("https://example.com/".parse().unwrap());
        let kind = |http: &HttpSpec| Kind::Http(Box::new(http.clone()));
        assert_eq!(kind(&http).lacks::<&str>(&[]), None);
        http.connect_to = Some("192.0.2.1".parse().unwrap());
        assert_eq!(kind(&http).lacks(&["http"]), Some("http.connect_to"));
        assert_eq!(kind(&http).lacks(CAPABILITIES), None);
    }

    #[test]
    fn a_public_only_check_needs_an_agent_that_enforces_it() {
        let http = HttpSpec::to("https://example.com/".parse().unwrap());
        let kind = Kind::Http(Box::new(http));
        assert_eq!(kind.missing_capability(true, &["http"]), Some(PUBLIC_ONLY));
        assert_eq!(kind.missing_capability(true, CAPABILITIES), None);
    }

    #[test]
    fn every_kind_but_the_first_needs_an_agent_that_names_it() {
        let address = || Some("db.example:5432".to_owned());
        let tcp = TcpDraft {
            address: address(),
            ..TcpDraft::default()
        };
        let tls = TlsDraft {
            address: address(),
            ..TlsDraft::default()
        };
        let grpc = GrpcDraft {
            address: address(),
            ..GrpcDraft::default()
        };
        let ping = PingDraft {
            host: Some("db.example".to_owned()),
            ..PingDraft::default()
        };
        let dns = DnsDraft {
            name: Some("db.example".to_owned()),
            ..DnsDraft::default()
        };
        let all: [KindDraft; 5] = [tcp.into(), tls.into(), ping.into(), dns.into(), grpc.into()];
        for draft in all {
            let kind = draft.check(None).unwrap();
            assert_eq!(
                kind.lacks(&["http", "http.connect_to"]),
                Some(kind.as_str())
            );
            assert_eq!(kind.lacks(CAPABILITIES), None);
            assert_eq!(kind.as_str(), draft.as_str());
        }
    }
}

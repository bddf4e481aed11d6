//! Check types. Each has a module below this one and a line in `check_types!`. Other code uses
//! [`Kind`], and only the agent and the wire conversion match on the type.
//!
//! An older agent ignores fields that it does not know, so it would run a different check and report
//! that result. A monitor that needs a capability is therefore assigned only to agents that have it.

use std::net::IpAddr;
use std::ops::Deref;

use super::check_hash::CheckHasher;
use super::destination::Destination;
use crate::address::AddressPolicy;
use crate::certificate::ExpiryWarnings;
use crate::difference::Field;
use crate::problem::Problems;

pub(super) mod address;
pub(super) mod certificates;
pub mod dns;
mod domain;
pub(super) mod escaped;
pub(super) mod grpc;
pub mod http;
mod mail;
mod min_validity;
pub mod mqtt;
pub mod multistep;
pub mod oauth;
pub mod options;
mod patterns;
pub mod ping;
mod proxy;
mod redis;
mod resolver;
pub mod script;
mod server;
mod server_url;
mod sql;
mod ssh;
pub(super) mod tcp;
pub(super) mod tls;
mod udp;
pub(super) mod web_url;
mod ws;

pub use address::HostPort;
pub use certificates::{ClientCertificate, CustomCertificates, CustomCertificatesDraft};
pub use dns::{DnsDraft, DnsSpec};
pub use domain::{DomainDraft, DomainSpec};
pub use escaped::Escaped;
pub use grpc::{GrpcDraft, GrpcSpec};
pub use http::{HttpDraft, HttpSpec};
pub use mail::{MailDraft, MailProtocol, MailSpec, MailTls};
pub use min_validity::MinValidity;
pub use mqtt::{MqttDraft, MqttSpec};
pub use multistep::{MultistepDraft, MultistepSpec};
pub use options::{Options, OptionsDraft};
pub use ping::{PingDraft, PingSpec};
pub use proxy::{CheckProxy, ProxyProtocol};
pub use redis::{RedisDraft, RedisSpec};
pub use resolver::CustomResolver;
pub use script::{ScriptDraft, ScriptSpec};
pub use server::ServerCheck;
pub use server_url::ServerUrl;
pub use sql::{SqlDraft, SqlProtocol, SqlSpec, SslMode};
pub use ssh::{SshDraft, SshSpec};
pub use tcp::{TcpDraft, TcpSpec};
pub use tls::{TlsDraft, TlsSpec};
pub use udp::{UdpDraft, UdpSpec};
pub use ws::{WsDraft, WsSpec};

use http::DegradedLatency;

/// The capability to restrict a check to public addresses, for monitors of untrusted projects.
pub const PUBLIC_ONLY: &str = "public_only";

/// The name of a draft's check type. A draft that serves several types has a `type_name` method.
macro_rules! type_name {
    ($draft:ident, $name:literal) => {{
        let _ = $draft;
        $name
    }};
    ($draft:ident, $($name:literal),+) => {
        $draft.type_name()
    };
}

/// Generates [`Kind`], [`KindDraft`], their dispatch and the capabilities.
macro_rules! check_types {
    (
        $($(#[$doc:meta])* $case:ident($draft:ty, $spec:ty) = $($name:literal)|+;)*
        @features: [$($feature:expr,)*]
    ) => {
        pub const CHECK_TYPES: &[&str] = &[$($($name,)+)*];

        /// The check types and optional features that agents of this version support.
        pub const CAPABILITIES: &[&str] = &[$($($name,)+)* $($feature,)*];

        /// A validated check of any type.
        #[derive(Clone, Debug, Eq, PartialEq)]
        pub enum Kind {
            $($(#[$doc])* $case(Box<$spec>),)*
        }

        /// A check of any type, before validation.
        #[derive(Clone, Debug, Eq, PartialEq)]
        pub enum KindDraft {
            $($(#[$doc])* $case(Box<$draft>),)*
        }

        impl Deref for Kind {
            type Target = dyn Check;

            fn deref(&self) -> &Self::Target {
                match self {
                    $(Self::$case(spec) => &**spec,)*
                }
            }
        }

        impl KindDraft {
            /// The name of the check type, which prefixes its fields in errors.
            #[must_use]
            pub const fn as_str(&self) -> &'static str {
                match self {
                    $(Self::$case(draft) => type_name!(draft, $($name),+),)*
                }
            }

            /// Validates the draft.
            ///
            /// # Errors
            /// Every field that is malformed, out of range, or a denied address.
            pub fn check(&self, addresses: Option<&AddressPolicy>) -> Result<Kind, Problems> {
                match self {
                    $(Self::$case(draft) => Ok(Kind::$case(Box::new(draft.check(addresses)?))),)*
                }
            }

        }

        $(impl From<$draft> for KindDraft {
            fn from(draft: $draft) -> Self {
                Self::$case(Box::new(draft))
            }
        })*
    };
}

check_types! {
    /// An HTTP or HTTPS request, with assertions on the response.
    Http(HttpDraft, HttpSpec) = "http";
    /// A WebSocket upgrade, optionally with a message and an expected reply.
    Ws(WsDraft, WsSpec) = "ws";
    /// A TCP connection, optionally with a request and an expected response.
    Tcp(TcpDraft, TcpSpec) = "tcp";
    /// A TLS handshake.
    Tls(TlsDraft, TlsSpec) = "tls";
    /// A datagram and the reply to it.
    Udp(UdpDraft, UdpSpec) = "udp";
    /// An exchange of SSH identification strings.
    Ssh(SshDraft, SshSpec) = "ssh";
    /// A session with a mail server.
    Mail(MailDraft, MailSpec) = "smtp" | "imap" | "pop3";
    /// ICMP echo requests.
    Ping(PingDraft, PingSpec) = "ping";
    /// A DNS query.
    Dns(DnsDraft, DnsSpec) = "dns";
    /// An RDAP lookup of a domain registration.
    Domain(DomainDraft, DomainSpec) = "domain";
    /// A call of the gRPC health checking service.
    Grpc(GrpcDraft, GrpcSpec) = "grpc";
    /// A login and a query on a PostgreSQL or MySQL server.
    Sql(SqlDraft, SqlSpec) = "postgres" | "mysql";
    /// A login and a `PING` on a Redis server.
    Redis(RedisDraft, RedisSpec) = "redis";
    /// A login to an MQTT broker, optionally with a subscription.
    Mqtt(MqttDraft, MqttSpec) = "mqtt";
    /// An executable from the agent's script directory.
    Script(ScriptDraft, ScriptSpec) = "script";
    /// A sequence of HTTP requests that share cookies and variables.
    Multistep(MultistepDraft, MultistepSpec) = "multistep";
    @features: [
        http::CONNECT_TO,
        http::OWN_CERTIFICATES,
        http::NOT_MATCHES,
        http::JSON_OPERATORS,
        grpc::METADATA,
        dns::SERVER_HOSTNAME,
        resolver::CAPABILITY,
        proxy::CAPABILITY,
        oauth::CAPABILITY,
        min_validity::CERTIFICATE_CAPABILITY,
        min_validity::DOMAIN_CAPABILITY,
        PUBLIC_ONLY,
        super::INVERT,
    ]
}

/// The properties of a validated check. Types that connect to one server implement [`ServerCheck`] instead.
pub trait Check {
    /// The name of the check type in JSON, YAML and tables.
    fn as_str(&self) -> &'static str;

    /// The target host, which is the key for budgets and concurrency limits.
    fn host(&self) -> &str;

    /// The target's IP address, if it is known without a DNS lookup.
    fn address(&self) -> Option<IpAddr>;

    /// The target with secrets redacted.
    fn target(&self) -> String;

    /// The required agent capabilities, excluding those of the first release.
    fn required_capabilities(&self) -> Vec<&'static str>;

    /// The latency thresholds for a Degraded outcome.
    fn degraded_latency(&self) -> Option<DegradedLatency>;

    /// How long before its certificate or domain expires to send warnings; `None` for never.
    fn expiry_warnings(&self) -> Option<&ExpiryWarnings>;

    /// How long the server's certificate must remain valid for the check to succeed.
    fn cert_min_validity(&self) -> Option<MinValidity> {
        None
    }

    /// The custom CA and client certificates. `None` if the check never uses TLS.
    fn custom_certificates(&self) -> Option<&CustomCertificates>;

    /// Writes the request and assertions to the check hash input. Type-specific tags start at 16,
    /// and those of shared options at 100. Unset fields write nothing.
    fn update_hash(&self, hasher: &mut CheckHasher);

    /// The fields by their user-facing names, with secrets marked.
    fn fields(&self) -> Vec<Field>;

    /// The settings that determine who receives its secrets.
    fn destination(&self) -> Destination {
        Destination::new(self.as_str(), self.host(), None)
    }

    /// Settings that are valid but probably do not work as intended, each with its fix.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

impl Kind {
    #[must_use]
    pub fn http(&self) -> Option<&HttpSpec> {
        let Self::Http(http) = self else {
            return None;
        };
        Some(http)
    }

    #[must_use]
    pub fn domain(&self) -> Option<&DomainSpec> {
        let Self::Domain(domain) = self else {
            return None;
        };
        Some(domain)
    }

    #[must_use]
    pub fn has_custom_resolver(&self) -> bool {
        self.required_capabilities().contains(&resolver::CAPABILITY)
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "only HTTP requests use a proxy"
    )]
    #[must_use]
    pub fn proxy(&self) -> Option<&CheckProxy> {
        let request = match self {
            Self::Multistep(steps) => &steps.base,
            Self::Ws(ws) => &ws.request,
            _ => self.http()?,
        };
        request.extras().proxy.as_ref()
    }

    /// The first required capability that is not in `capabilities`, for a check that may be restricted
    /// to public addresses.
    #[must_use]
    pub fn missing_capability<T: AsRef<str>>(
        &self,
        public_only: bool,
        capabilities: &[T],
    ) -> Option<&'static str> {
        let is_known = |capability: &str| {
            capabilities
                .iter()
                .any(|known| known.as_ref() == capability)
        };
        let restriction = public_only.then_some(PUBLIC_ONLY);
        let mut required_capabilities = restriction.into_iter().chain(self.required_capabilities());
        required_capabilities.find(|capability| !is_known(capability))
    }
}

/// Why a region whose agents lack this capability abstains, and what to do about it.
#[must_use]
pub fn missing_capability_reason(capability: &str) -> String {
    match capability {
        ping::CAPABILITY => "the agents in this region cannot send ICMP pings; allow pings with \
             net.ipv4.ping_group_range or CAP_NET_RAW and restart the agents, or upgrade them if \
             they are too old"
            .to_owned(),
        script::CAPABILITY => "the agents in this region do not run scripts; start them with \
             --scripts DIR, or upgrade them if they are too old"
            .to_owned(),
        PUBLIC_ONLY => "the agents in this region are too old to run checks for untrusted \
             projects; an operator must upgrade them"
            .to_owned(),
        _ => format!("the agents in this region are too old to support {capability}; upgrade them"),
    }
}

/// Validates a draft's `address`. The policy is skipped with `connect_to`, because the check then
/// does not connect to the host.
fn check_address(
    input: Option<&str>,
    usage: address::AddressUse,
    options: &OptionsDraft,
    policy: Option<&AddressPolicy>,
    problems: &mut Problems,
) -> Option<HostPort> {
    let policy = policy.filter(|_| !options.has_connect_to());
    HostPort::check(input, usage, policy, problems)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_monitor_with_a_newer_field_needs_a_newer_agent() {
        let mut http = HttpSpec::to("https://example.com/".parse().unwrap());
        let kind = |http: &HttpSpec| Kind::Http(Box::new(http.clone()));
        assert_eq!(kind(&http).missing_capability::<&str>(false, &[]), None);
        http.connect_to = Some("192.0.2.1".parse().unwrap());
        assert_eq!(
            kind(&http).missing_capability(false, &["http"]),
            Some("http.connect_to")
        );
        assert_eq!(kind(&http).missing_capability(false, CAPABILITIES), None);
    }

    #[test]
    fn a_public_only_check_needs_an_agent_that_enforces_it() {
        let http = HttpSpec::to("https://example.com/".parse().unwrap());
        let kind = Kind::Http(Box::new(http));
        assert_eq!(kind.missing_capability(true, &["http"]), Some(PUBLIC_ONLY));
        assert_eq!(kind.missing_capability(true, CAPABILITIES), None);
    }

    #[test]
    fn every_type_except_http_requires_an_agent_capability() {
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
                kind.missing_capability(false, &["http", "http.connect_to"]),
                Some(kind.as_str())
            );
            assert_eq!(kind.missing_capability(false, CAPABILITIES), None);
            assert_eq!(kind.as_str(), draft.as_str());
        }
    }
}

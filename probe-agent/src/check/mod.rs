//! Checks: asks a target what its monitor asks, and says what was seen and whose fault it was.
//!
//! One check opens one connection of its own: resolve, connect, handshake, request, answer. Each
//! phase is timed by itself, and a failure names its phase. What is *our* fault (no descriptors,
//! no route, no resolver) is inconclusive and never held against the target. The address policy
//! is enforced on every resolved address of every hop.
//!
//! | module      | what it does                                                    |
//! |-------------|-----------------------------------------------------------------|
//! | [`http`]    | one HTTP check: hops, timeout, judgement                        |
//! | [`oauth`]   | OAuth2 access tokens for HTTP and WebSocket checks              |
//! | [`driver`]  | connection, deadline and result for the protocols below         |
//! | [`tcp`]     | one check of a port, with or without TLS                        |
//! | [`udp`]     | a datagram and its reply                                        |
//! | [`ssh`]     | an exchange of SSH identification strings                       |
//! | [`mail`]    | an SMTP, IMAP or POP3 session                                   |
//! | [`websocket`] | a WebSocket upgrade and its messages                          |
//! | [`mqtt`]    | an MQTT login and subscription                                  |
//! | [`ping`]    | echo requests to a host, and their loss                         |
//! | [`dns`]     | one question to one name server                                 |
//! | [`domain`]  | a cached RDAP lookup of a domain registration                   |
//! | [`grpc`]    | one question by gRPC's health checking protocol                 |
//! | [`sql`]     | a login and a query on PostgreSQL or MySQL                      |
//! | [`redis`]   | a login and a `PING` on Redis                                   |
//! | [`resolve`] | names to addresses; a dead resolver told from a missing name    |
//! | [`connect`] | addresses to a connection, within the policy                    |
//! | [`proxy`]   | connections through an HTTP or SOCKS5 proxy                     |
//! | [`tls`]     | the handshake, with the certificate recorded whatever it is     |
//! | [`request`] | what is sent                                                    |
//! | [`exchange`]| one request and its answer on a connection                      |
//! | [`http1`]   | lenient reading of HTTP/1 responses                             |
//! | [`exchange_error`] | reasons for failed exchanges                             |
//! | [`protocol`]| which protocol a server's first bytes belong to                 |
//! | [`status_hint`] | hints for unexpected statuses                               |
//! | [`body`]    | a body as it comes: decoded and bounded                         |
//! | [`text`]    | what a body says, whatever its charset                          |
//! | [`redirect`]| where a hop leads                                               |
//! | [`cookies`] | what answers set for later hops                                 |
//! | [`references`] | whether silence is the target's, or the agent is blind       |
//! | [`pause`]   | whether this process stood still meanwhile                      |
//! | [`failure`] | errors of the system as outcomes                                |

mod body;
mod connect;
mod cookies;
mod dns;
mod domain;
mod driver;
mod exchange;
mod exchange_error;
mod failure;
mod grpc;
mod http;
mod http1;
mod mail;
mod mqtt;
mod oauth;
mod pause;
mod ping;
mod protocol;
mod proxy;
mod redirect;
mod redis;
pub mod references;
mod request;
mod resolve;
mod sockets;
mod sql;
mod ssh;
mod status_hint;
mod tcp;
mod text;
mod tls;
mod trace;
mod udp;
mod websocket;

use std::sync::Arc;
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::monitor::ping::CAPABILITY;
use vigilmon_common::monitor::{CAPABILITIES, Kind};
use vigilmon_common::name::Region;
use vigilmon_common::schedule::CheckSpec;
use vigilmon_runtime::clock::SystemClock;

use self::domain::Rdap;
use self::ping::Sockets;
use self::resolve::Resolver;
use self::tls::Tls;
use crate::probe::{Checked, Probe};

/// What a [`Checker`] is made of.
#[derive(Debug)]
pub struct Options {
    /// The region that the agent votes for; targets read it in the user agent.
    pub region: Region,
    /// Which addresses may be reached.
    pub addresses: AddressPolicy,
    /// Authorities trusted beside those of the system.
    pub extra_roots: Vec<CertificateDer<'static>>,
}

/// Runs checks. It is built once, and holds the trusted CAs, the resolver, the address policy, the
/// sockets for pings and the caches.
#[derive(Clone, Debug)]
pub struct Checker {
    addresses: AddressPolicy,
    resolver: Arc<Resolver>,
    tls: Arc<Tls>,
    pings: Arc<Sockets>,
    rdap: Arc<Rdap>,
    user_agent: Arc<str>,
    bounds: Bounds,
}

/// Bounds in time that a busy machine may break without a fault of the target. Tests of other
/// things have longer ones.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    /// How late a timer may fire before this process counts as having stood still.
    late: Duration,
    /// How long a body is read that nothing is demanded of.
    unneeded: Duration,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            late: pause::LATE_MAX,
            unneeded: exchange::UNNEEDED_TIME,
        }
    }
}

/// Why checks cannot be made at all.
#[derive(Debug, thiserror::Error)]
#[error("cannot set up TLS for checks: {0}")]
pub struct CheckerError(#[from] rustls::Error);

impl Checker {
    /// Reads the system's authorities and resolver configuration, and opens sockets for pings. To be called
    /// within the runtime that the checks run on.
    ///
    /// # Errors
    /// TLS cannot be set up.
    pub fn new(options: Options) -> Result<Self, CheckerError> {
        Ok(Self {
            addresses: options.addresses,
            resolver: Arc::new(Resolver::of_system()),
            tls: Arc::new(Tls::new(options.extra_roots)?),
            pings: Arc::new(Sockets::open()),
            rdap: Arc::default(),
            user_agent: user_agent(&options.region).into(),
            bounds: Bounds::default(),
        })
    }

    /// This checker, restricted to public addresses and public names.
    fn public_only(&self) -> Self {
        let mut restricted = self.clone();
        restricted.addresses = restricted.addresses.and(AddressPolicy::public_only());
        restricted
    }
}

impl Probe for Checker {
    async fn check(&self, spec: &CheckSpec, timeout: Duration) -> Checked {
        let restricted = spec.public_only.then(|| Box::new(self.public_only()));
        let checker = restricted.as_deref().unwrap_or(self);
        let checked = match &spec.kind {
            Kind::Http(http) => match &http.extras().oauth {
                Some(oauth) => http::check_with_token(checker, http, oauth, timeout).await,
                None => http::check(checker, http, timeout).await,
            },
            Kind::Ws(ws) => websocket::check(checker, ws, timeout).await,
            Kind::Tcp(tcp) => driver::check(checker, tcp.as_ref(), timeout).await,
            Kind::Tls(tls) => driver::check(checker, tls.as_ref(), timeout).await,
            Kind::Udp(udp) => driver::check(checker, udp.as_ref(), timeout).await,
            Kind::Ssh(ssh) => driver::check(checker, ssh.as_ref(), timeout).await,
            Kind::Mail(mail) => driver::check(checker, mail.as_ref(), timeout).await,
            Kind::Ping(ping) => ping::check(checker, ping, timeout).await,
            Kind::Dns(dns) => dns::check(checker, dns, timeout).await,
            Kind::Domain(domain) => {
                Box::pin(domain::check(checker, domain, spec.public_only, timeout)).await
            }
            Kind::Grpc(grpc) => driver::check(checker, grpc.as_ref(), timeout).await,
            Kind::Sql(sql) => driver::check(checker, sql.as_ref(), timeout).await,
            Kind::Redis(redis) => driver::check(checker, redis.as_ref(), timeout).await,
            Kind::Mqtt(mqtt) => driver::check(checker, mqtt.as_ref(), timeout).await,
        };
        match spec.kind.cert_min_validity() {
            Some(minimum) => checked.with_cert_min_validity(minimum, SystemClock::shared().now()),
            None => checked,
        }
    }

    fn capabilities(&self) -> Vec<&'static str> {
        let mut capabilities = CAPABILITIES.to_vec();
        capabilities.retain(|word| *word != CAPABILITY || self.pings.are_open());
        capabilities
    }
}

fn user_agent(region: &Region) -> String {
    format!(
        "Vigilmon/{} (region={region}; +https://vigilmon.org)",
        env!("CARGO_PKG_VERSION")
    )
}

#[cfg(test)]
mod tests;

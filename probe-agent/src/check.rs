//! Runs a single check against a target, and attributes failures to the target or the agent.
//!
//! Each check opens a new connection. Its phases (DNS, connect, TLS, first byte, transfer) are
//! timed separately, and a failure records its phase. Faults of the agent, such as a lack of
//! descriptors, routes or resolvers, are inconclusive and never count against the target. The
//! address policy is enforced on every resolved address of every hop.
//!
//! # Modules
//! | Module | Responsibility |
//! |---|---|
//! | [`protocols`] | One module per check type |
//! | [`driver`] | Connection, deadline and result for the check types that implement `Exchange` |
//! | [`transport`] | Name resolution, sockets, proxies and TLS |
//! | [`http_client`] | HTTP requests and responses, redirects, cookies and OAuth2 |
//! | [`evaluator`] | Costly evaluations, away from the threads that run checks |
//! | [`protocol`] | Protocol detection from a server's first bytes |
//! | [`addresses`] | Connections to every address of a target |
//! | `traceroute` | The network path to a target that does not respond |
//! | [`references`] | Reference targets, which detect the agent's own loss of connectivity |
//! | [`revocation`] | Downloads of certificate revocation lists |
//! | [`pause`] | Detection of process stalls during a check |
//! | [`failure`] | Classification of I/O errors |

pub(crate) mod addresses;
mod driver;
pub(crate) mod evaluator;
mod failure;
mod http_client;
mod pause;
mod protocol;
mod protocols;
pub mod references;
mod revocation;
mod trace;
#[cfg(target_os = "linux")]
mod traceroute;
mod transport;

use http_client::exchange;
use protocols::{dns, domain, http, multistep, ping, script, tcp, websocket};

use std::sync::Arc;
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::address_checks::ServerAttempts;
use vigilmon_model::monitor::{self, CAPABILITIES, Kind};
use vigilmon_model::name::Region;
use vigilmon_model::schedule::CheckSpec;
use vigilmon_runtime::clock::SystemClock;

use self::protocols::domain::Rdap;
use self::protocols::ping::Sockets;
pub(crate) use self::protocols::script::Scripts;
pub(crate) use self::revocation::Downloader;
use self::revocation::Revocations;
use self::transport::resolve::Resolver;
use self::transport::tls::Tls;
use crate::probe::{CheckOutput, Probe, RunContext};

/// The configuration of a [`Checker`].
#[derive(Debug)]
pub struct Options {
    /// The agent's region, which is included in the `User-Agent` header.
    pub region: Region,
    /// Which addresses may be reached.
    pub addresses: AddressPolicy,
    /// CAs to trust in addition to the system's.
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
    /// `None` if certificates are not looked up.
    revocations: Option<Arc<Revocations>>,
    /// Separate, so that an untrusted project cannot fill the other table.
    public_revocations: Option<Arc<Revocations>>,
    scripts: Option<Arc<Scripts>>,
    user_agent: Arc<str>,
    limits: TimeLimits,
}

/// Time limits that a busy machine can exceed through no fault of the target. Unrelated tests raise
/// them.
#[derive(Clone, Copy, Debug)]
struct TimeLimits {
    /// How late a timer may fire before the process counts as stalled.
    stall_threshold: Duration,
    /// The time limit for reading a body that no assertion needs.
    drain_timeout: Duration,
}

impl Default for TimeLimits {
    fn default() -> Self {
        Self {
            stall_threshold: pause::LATE_MAX,
            drain_timeout: exchange::DRAIN_TIMEOUT,
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot set up TLS for checks: {0}")]
pub struct CheckerError(#[from] rustls::Error);

impl Checker {
    /// Loads the system's CAs and resolver configuration, and detects which type of ICMP socket is
    /// permitted. Call this on the runtime that runs the checks.
    pub fn new(options: Options) -> Result<Self, CheckerError> {
        Ok(Self {
            addresses: options.addresses,
            resolver: Arc::new(Resolver::from_system()),
            tls: Arc::new(Tls::new(options.extra_roots)?),
            pings: Arc::new(Sockets::open()),
            rdap: Arc::default(),
            revocations: None,
            public_revocations: None,
            scripts: None,
            user_agent: user_agent(&options.region).into(),
            limits: TimeLimits::default(),
        })
    }

    pub(crate) fn with_scripts(self, scripts: Option<Arc<Scripts>>) -> Self {
        Self { scripts, ..self }
    }

    /// This checker, restricted to public addresses and public names.
    fn public_only(&self) -> Self {
        let mut restricted = self.clone();
        restricted.addresses = restricted.addresses.and(AddressPolicy::public_only());
        restricted.revocations.clone_from(&self.public_revocations);
        restricted
    }

    /// Enables revocation checks. Each downloader must run for as long as the checker is in use.
    pub(crate) fn check_revocations(&mut self) -> [Downloader; 2] {
        // An isolated network refuses the CA's name, and a shared record of that could make a failed
        // check inconclusive.
        let base = Self {
            resolver: Arc::new(Resolver::from_system()),
            ..self.without_revocation_checks()
        };
        let downloaders = [base.clone(), base.public_only()].map(Downloader::new);
        [self.revocations, self.public_revocations] =
            downloaders.each_ref().map(|it| Some(it.revocations()));
        downloaders
    }

    fn without_revocation_checks(&self) -> Self {
        Self {
            revocations: None,
            public_revocations: None,
            ..self.clone()
        }
    }

    /// The checker for a check that may do less than this one.
    fn restricted_for(&self, spec: &CheckSpec) -> Option<Box<Self>> {
        // A direct download would bypass the proxy.
        let proxied = spec.kind.proxy().map(|_| self.without_revocation_checks());
        let public_only = spec
            .public_only
            .then(|| proxied.as_ref().unwrap_or(self).public_only());
        public_only.or(proxied).map(Box::new)
    }
}

impl Probe for Checker {
    async fn check(
        &self,
        context: &RunContext,
        spec: &CheckSpec,
        timeout: Duration,
    ) -> CheckOutput {
        let restricted = self.restricted_for(spec);
        let checker = restricted.as_deref().unwrap_or(self);
        let checked = match &spec.kind {
            Kind::Http(http) => match &http.extras().oauth {
                Some(oauth) => http::check_with_token(checker, context, http, oauth, timeout).await,
                None => http::check(checker, context, http, timeout).await,
            },
            // Each step applies the minimum validity to its own certificate.
            Kind::Multistep(steps) => {
                return Box::pin(multistep::check(
                    checker,
                    &context.evaluator,
                    steps,
                    timeout,
                ))
                .await;
            }
            Kind::Ws(ws) => websocket::check(checker, ws, timeout).await,
            Kind::Tcp(tcp) => driver::check(checker, tcp.as_ref(), timeout).await,
            Kind::Tls(tls) => driver::check(checker, &tcp::TlsCheck(tls, context), timeout).await,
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
            Kind::Script(script) => {
                Box::pin(script::check(checker, script, spec.public_only, timeout)).await
            }
        };
        match spec.kind.cert_min_validity() {
            Some(minimum) => checked.with_cert_min_validity(minimum, SystemClock::shared().now()),
            None => checked,
        }
    }

    async fn check_addresses(&self, context: &RunContext, spec: &CheckSpec) -> Vec<ServerAttempts> {
        addresses::check(self, &spec.kind, context.servers(), spec.timeout).await
    }

    #[cfg(target_os = "linux")]
    async fn trace_path(
        &self,
        addresses: &[std::net::IpAddr],
        port: u16,
    ) -> Option<vigilmon_model::network_path::NetworkPath> {
        traceroute::trace(addresses, port).await
    }

    fn capabilities(&self) -> Vec<&'static str> {
        let mut capabilities = CAPABILITIES.to_vec();
        capabilities.retain(|capability| match *capability {
            monitor::ping::CAPABILITY => self.pings.are_open(),
            monitor::script::CAPABILITY => self.scripts.is_some(),
            _ => true,
        });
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

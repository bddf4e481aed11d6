//! Reference targets, which distinguish an unresponsive target from a *blind* agent that has lost
//! connectivity.
//!
//! A check that gets no response at all waits for a test of the references on the same [`Path`]. If
//! none of them responds either, the check is inconclusive. Only a test that starts after the
//! failure counts.
//!
//! The address policy does not apply, because the same operator configures both.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use vigilmon_model::address_checks::ServerAttempts;
use vigilmon_model::monitor::HostPort;
use vigilmon_model::monitor::http::IpFamily;
use vigilmon_model::network_path::NetworkPath;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::problem::Problems;
use vigilmon_model::schedule::CheckSpec;
use vigilmon_runtime::clock::{Stopwatch, tokio_now};
use vigilmon_runtime::settings::Sourced;

use super::Checker;
use super::addresses::is_public;
use super::failure::{self, SystemRoutes};
use super::trace::Phase;
use crate::probe::{CheckOutput, Probe, RunContext};

/// Limited, because a test connects to all references concurrently.
const REFERENCES_MAX: usize = 16;
/// The maximum number of addresses tried per hostname.
const ADDRESSES_MAX: usize = 4;
/// Tests of one path start at least this far apart, however many checks fail.
const SPACING: Duration = Duration::from_millis(250);
/// With `SPACING`, a check waits at most 2 s. This leaves time for one SYN retransmission.
const TIMEOUT: Duration = Duration::from_millis(1750);
const RETEST_EVERY: Duration = Duration::from_secs(5);
/// Hostnames are resolved in advance, so that a slow resolver is not mistaken for a network outage.
const LOOK_UP_EVERY: Duration = Duration::from_secs(60);
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// Parses the configured reference targets, ignoring blank entries.
pub fn read(configured: &[Sourced<String>], problems: &mut Problems) -> Vec<HostPort> {
    let configured = configured.iter().filter(|one| !one.value.trim().is_empty());
    if let Some(Sourced { value: _, place }) = configured.clone().nth(REFERENCES_MAX) {
        let message = format!(
            "too many reference targets ({}, limit {REFERENCES_MAX})",
            configured.clone().count()
        );
        problems.add(
            place.as_str(),
            message,
            "use fewer; two or three are enough",
        );
    }
    configured
        .filter_map(|one| HostPort::read(&one.place, &one.value, problems))
        .collect()
}

/// A part of the agent's connectivity that can fail independently.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Path {
    Dns,
    Network { ipv6: bool, private: bool },
}

impl Path {
    fn to(ip: IpAddr) -> Self {
        let ip = ip.to_canonical();
        Self::Network {
            ipv6: ip.is_ipv6(),
            private: !is_public(ip),
        }
    }

    /// The paths on which a check got no response.
    fn unanswered(checked: &CheckOutput) -> BTreeSet<Self> {
        let has_address = || {
            checked
                .observation
                .as_ref()
                .is_some_and(|seen| !seen.address.is_empty())
        };
        let phase = checked.trace.as_ref().and_then(|trace| trace.phase);
        match checked.outcome.reason().map(|reason| reason.code) {
            Some(ReasonCode::AgentResolver) => [Self::Dns].into(),
            Some(ReasonCode::DnsFailure) if !has_address() => [Self::Dns].into(),
            Some(ReasonCode::OauthToken) if phase == Some(Phase::Dns) => [Self::Dns].into(),
            // Many hosts lack a route for one IP version. They are blind only if the other fails
            // too.
            Some(ReasonCode::AgentRoute) => {
                let private = checked
                    .unanswered
                    .iter()
                    .map(|&ip| Self::to(ip).is_private());
                private
                    .flat_map(|private| [false, true].map(|ipv6| Self::Network { ipv6, private }))
                    .collect()
            }
            _ => checked.unanswered.iter().copied().map(Self::to).collect(),
        }
    }

    const fn is_private(self) -> bool {
        matches!(self, Self::Network { private: true, .. })
    }

    fn blind(self) -> Reason {
        let private = if self.is_private() { "private " } else { "" };
        let which = match self {
            Self::Dns => "hostname reference target".to_owned(),
            Self::Network { ipv6: false, .. } => format!("{private}IPv4 reference target"),
            Self::Network { ipv6: true, .. } => format!("{private}IPv6 reference target"),
        };
        Reason::new(
            ReasonCode::AgentBlind,
            format!("the agent is blind: no {which} responds"),
        )
    }
}

/// The result of probing references. Of several results, the greatest wins.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Reply {
    /// No reference is on the path, or the agent could not open a socket.
    NotTested,
    NoResponse,
    Responded,
}

/// Runs the probes concurrently until one gets a response.
async fn best(probes: impl Iterator<Item = impl Future<Output = Reply>>) -> Reply {
    let mut probes: FuturesUnordered<_> = probes.collect();
    let mut best = Reply::NotTested;
    while best != Reply::Responded
        && let Some(reply) = probes.next().await
    {
        best = best.max(reply);
    }
    best
}

/// A checker that tests the references when a check gets no response.
#[derive(Clone)]
pub(crate) struct WithReferences {
    checker: Arc<Checker>,
    references: Arc<[HostPort]>,
    tests: Arc<Mutex<Tests>>,
}

#[derive(Default)]
struct Tests {
    /// The start and the reply of each path's newest test.
    newest: BTreeMap<Path, (Instant, Arc<OnceCell<Reply>>)>,
    blind: BTreeSet<Path>,
    /// The last known addresses of each name.
    addresses: BTreeMap<String, Vec<IpAddr>>,
}

impl WithReferences {
    pub(crate) fn new(checker: Checker, references: Vec<HostPort>) -> Self {
        Self {
            checker: Arc::new(checker),
            references: references.into(),
            tests: Arc::default(),
        }
    }

    /// Runs the background lookups and retests. Never returns.
    pub(crate) async fn run(&self) {
        tokio::join!(self.look_up_names(), self.retest_while_blind());
    }

    async fn look_up_names(&self) {
        loop {
            for reference in self.references.iter() {
                let name = reference.host_str();
                if reference.ip().is_none()
                    && let Ok(ips) = self
                        .checker
                        .resolver
                        .resolve(name, IpFamily::Any, None, LOOK_UP_TIMEOUT)
                        .await
                {
                    self.tests.lock().addresses.insert(name.to_owned(), ips);
                }
            }
            sleep(LOOK_UP_EVERY).await;
        }
    }

    /// Needed because once targets respond again, no check triggers the test that clears the fault.
    async fn retest_while_blind(&self) {
        loop {
            sleep(RETEST_EVERY).await;
            let blind = self.tests.lock().blind.clone();
            for path in blind {
                if self.test(path).await != Reply::NoResponse {
                    self.tests.lock().blind.remove(&path);
                    tracing::info!(?path, "reference targets are reachable again");
                }
            }
        }
    }

    async fn mark_inconclusive_if_blind(&self, checked: &mut CheckOutput, paths: BTreeSet<Path>) {
        let mut tests = FuturesUnordered::new();
        for path in paths {
            tests.push(async move { (path, self.test(path).await) });
        }
        let mut silent = BTreeSet::new();
        while let Some((path, reply)) = tests.next().await {
            match reply {
                // An agent without IPv6 is not blind if the host also has an IPv4 address.
                Reply::Responded => return,
                Reply::NoResponse => silent.extend([path]),
                Reply::NotTested => {}
            }
        }
        // Report one path, IPv4 first. The other may never have worked, so its fault would never
        // clear.
        if let Some(&path) = silent.first() {
            checked.outcome = Outcome::Inconclusive(path.blind());
            if self.tests.lock().blind.insert(path) {
                let references: Vec<_> = self.references.iter().map(HostPort::to_string).collect();
                tracing::warn!(reason = %path.blind(), ?references, "no reference target is reachable");
            }
        }
    }

    /// Joins the path's test if it has not started yet, or else schedules a new one.
    async fn test(&self, path: Path) -> Reply {
        let now = tokio_now();
        let (start, reply) = {
            let mut tests = self.tests.lock();
            let newest = tests.newest.entry(path).or_insert((now, Arc::default()));
            if newest.0 < now {
                *newest = (now.max(newest.0 + SPACING), Arc::default());
            }
            newest.clone()
        };
        sleep_until(start).await;
        *reply.get_or_init(|| self.probe_all(path)).await
    }

    async fn probe_all(&self, path: Path) -> Reply {
        let deadline = tokio_now() + TIMEOUT;
        let on = |path| {
            let probes: Vec<_> = self
                .references
                .iter()
                .map(|one| self.probe(one, path, deadline))
                .collect();
            best(probes.into_iter())
        };
        match (on(path).await, path) {
            // Use private references for public targets only as a fallback, because a router
            // responds even if its uplink is down.
            (
                Reply::NotTested,
                Path::Network {
                    ipv6,
                    private: false,
                },
            ) => {
                on(Path::Network {
                    ipv6,
                    private: true,
                })
                .await
            }
            (reply, _) => reply,
        }
    }

    async fn probe(&self, reference: &HostPort, path: Path, deadline: Instant) -> Reply {
        let resolver = &self.checker.resolver;
        let left = deadline.saturating_duration_since(tokio_now());
        let known = self
            .tests
            .lock()
            .addresses
            .get(reference.host_str())
            .cloned();
        let mut ips = match (reference.ip(), known) {
            (Some(_), _) if path == Path::Dns => return Reply::NotTested,
            (Some(ip), _) => vec![ip],
            (None, Some(ips)) if path != Path::Dns => ips,
            (None, _) => match resolver
                .resolve(reference.host_str(), IpFamily::Any, None, left)
                .await
            {
                Ok(ips) => ips,
                // An unresolved name may or may not be private.
                Err(_) if path.is_private() => return Reply::NotTested,
                Err(failure) => return reply_of(&failure.outcome),
            },
        };
        ips.retain(|&ip| path == Path::Dns || path == Path::to(ip));
        ips.sort_by_key(IpAddr::is_ipv6);
        let port = reference.port();
        let ips = ips.into_iter().take(ADDRESSES_MAX);
        best(ips.map(move |ip| connect_to(SocketAddr::new(ip, port), deadline))).await
    }
}

async fn connect_to(address: SocketAddr, deadline: Instant) -> Reply {
    // References may use the reserved descriptors, because they matter most when all checks hang.
    match timeout_at(deadline, tokio::net::TcpStream::connect(address)).await {
        Ok(Ok(_)) => Reply::Responded,
        Ok(Err(error)) => reply_of(&failure::connect(&error, address, &SystemRoutes).outcome),
        Err(_) => Reply::NoResponse,
    }
}

/// A name that does not exist, such as a misspelled one, does not make the agent blind.
fn reply_of(failed: &Outcome) -> Reply {
    use ReasonCode::{
        AgentResolver, AgentRoute, DnsFailure, TcpRefused, TcpReset, TcpUnreachable, Timeout,
    };
    match failed.reason().map(|reason| reason.code) {
        Some(TcpRefused | TcpReset) => Reply::Responded,
        Some(Timeout | TcpUnreachable | AgentRoute | AgentResolver | DnsFailure) => {
            Reply::NoResponse
        }
        _ => Reply::NotTested,
    }
}

impl Probe for WithReferences {
    async fn check(
        &self,
        context: &RunContext,
        spec: &CheckSpec,
        timeout: Duration,
    ) -> CheckOutput {
        let watch = Stopwatch::start();
        let mut checked = self.checker.check(context, spec, timeout).await;
        let mut paths = Path::unanswered(&checked);
        // The references test the system resolver, which such a check does not use.
        paths.retain(|path| *path != Path::Dns || !spec.kind.has_custom_resolver());
        if !paths.is_empty() && !self.references.is_empty() {
            checked.duration.get_or_insert(watch.elapsed());
            // Boxed, so that it does not enlarge the futures of checks that get a response.
            Box::pin(self.mark_inconclusive_if_blind(&mut checked, paths)).await;
        }
        checked
    }

    async fn check_addresses(&self, context: &RunContext, spec: &CheckSpec) -> Vec<ServerAttempts> {
        self.checker.check_addresses(context, spec).await
    }

    async fn trace_path(&self, addresses: &[IpAddr], port: u16) -> Option<NetworkPath> {
        self.checker.trace_path(addresses, port).await
    }

    fn capabilities(&self) -> Vec<&'static str> {
        self.checker.capabilities()
    }

    fn faults(&self) -> Vec<Reason> {
        self.tests
            .lock()
            .blind
            .iter()
            .map(|path| path.blind())
            .collect()
    }
}

//! References: servers that tell a silent target from an agent that reaches nothing.
//!
//! A check that got no answer at all waits for a test of the references on the same [`Path`]. If none of them
//! answers either, it is inconclusive. Only a test that starts after the failure says anything about it.
//!
//! The address policy does not apply: who names references also sets that policy.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use vigilmon_common::address::AddressClass;
use vigilmon_common::monitor::HostPort;
use vigilmon_common::monitor::http::IpFamily;
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::problem::Problems;
use vigilmon_common::schedule::CheckSpec;
use vigilmon_runtime::clock::{Stopwatch, by_timers};
use vigilmon_runtime::settings::Given;

use super::Checker;
use super::failure::{self, SystemRoutes};
use super::trace::Phase;
use crate::probe::{Checked, Probe};

/// A test connects to all of them at once.
const REFERENCES_MAX: usize = 16;
/// Addresses of one name that are tried.
const ADDRESSES_MAX: usize = 4;
/// Tests of one path start at least this far apart, however many checks fail.
const SPACING: Duration = Duration::from_millis(250);
/// With the spacing a check waits 2 s at most. TCP repeats a lost SYN within it.
const TIMEOUT: Duration = Duration::from_millis(1750);
const RETEST_EVERY: Duration = Duration::from_secs(5);
/// Names are looked up ahead of need, so that a slow resolver does not pass for a cut line.
const LOOK_UP_EVERY: Duration = Duration::from_secs(60);
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads references as operators give them; blank entries are none.
pub fn read(given: &[Given<String>], problems: &mut Problems) -> Vec<HostPort> {
    let given = given.iter().filter(|one| !one.value.trim().is_empty());
    if let Some(Given { value: _, place }) = given.clone().nth(REFERENCES_MAX) {
        let message = format!(
            "too many reference targets ({}, limit {REFERENCES_MAX})",
            given.clone().count()
        );
        problems.add(
            place.as_str(),
            message,
            "use fewer; two or three are enough",
        );
    }
    given
        .filter_map(|one| HostPort::read(&one.place, &one.value, problems))
        .collect()
}

/// What may be broken for an agent while the rest works.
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
            private: !matches!(AddressClass::of(ip), None | Some(AddressClass::Reserved)),
        }
    }

    /// Those on which a check got no answer.
    fn unanswered(checked: &Checked) -> BTreeSet<Self> {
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
            // Many machines never had a route of one IP version. They are blind only if the other fails too.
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

/// What came of asking; of several the greatest counts.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Reply {
    /// No reference lies on the path, or the agent could not open a socket.
    NotAsked,
    Silent,
    Answered,
}

/// Asks side by side, until one answers.
async fn best(asked: impl Iterator<Item = impl Future<Output = Reply>>) -> Reply {
    let mut asked: FuturesUnordered<_> = asked.collect();
    let mut best = Reply::NotAsked;
    while best != Reply::Answered
        && let Some(reply) = asked.next().await
    {
        best = best.max(reply);
    }
    best
}

/// A checker whose unanswered checks are held against references.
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

    /// What it does between checks. Never ends.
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
                        .resolve(name, IpFamily::Any, LOOK_UP_TIMEOUT)
                        .await
                {
                    self.tests().addresses.insert(name.to_owned(), ips);
                }
            }
            sleep(LOOK_UP_EVERY).await;
        }
    }

    /// Once targets answer again, no check causes the test that would clear the fault.
    async fn retest_while_blind(&self) {
        loop {
            sleep(RETEST_EVERY).await;
            let blind = self.tests().blind.clone();
            for path in blind {
                if self.test(path).await != Reply::Silent {
                    self.tests().blind.remove(&path);
                    tracing::info!(?path, "reference targets are reachable again");
                }
            }
        }
    }

    async fn excuse_if_blind(&self, checked: &mut Checked, paths: BTreeSet<Path>) {
        let mut tests = FuturesUnordered::new();
        for path in paths {
            tests.push(async move { (path, self.test(path).await) });
        }
        let mut silent = BTreeSet::new();
        while let Some((path, reply)) = tests.next().await {
            match reply {
                // An agent without IPv6 is not blind towards a host that has IPv4 too.
                Reply::Answered => return,
                Reply::Silent => silent.extend([path]),
                Reply::NotAsked => {}
            }
        }
        // One path only, IPv4 first: the other may never have worked here, and its fault would stay.
        if let Some(&path) = silent.first() {
            checked.outcome = Outcome::Inconclusive(path.blind());
            if self.tests().blind.insert(path) {
                let references: Vec<_> = self.references.iter().map(HostPort::to_string).collect();
                tracing::warn!(reason = %path.blind(), ?references, "no reference target is reachable");
            }
        }
    }

    /// Joins the test of the path that has not started yet, or plans one.
    async fn test(&self, path: Path) -> Reply {
        let now = by_timers();
        let (start, reply) = {
            let mut tests = self.tests();
            let newest = tests.newest.entry(path).or_insert((now, Arc::default()));
            if newest.0 < now {
                *newest = (now.max(newest.0 + SPACING), Arc::default());
            }
            newest.clone()
        };
        sleep_until(start).await;
        *reply.get_or_init(|| self.ask_all(path)).await
    }

    async fn ask_all(&self, path: Path) -> Reply {
        let deadline = by_timers() + TIMEOUT;
        let on = |path| {
            let asked: Vec<_> = self
                .references
                .iter()
                .map(|one| self.ask(one, path, deadline))
                .collect();
            best(asked.into_iter())
        };
        match (on(path).await, path) {
            // Private references speak for public targets only where there are no others: the router answers
            // also when the line behind it is cut.
            (
                Reply::NotAsked,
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

    async fn ask(&self, reference: &HostPort, path: Path, deadline: Instant) -> Reply {
        let resolver = &self.checker.resolver;
        let left = deadline.saturating_duration_since(by_timers());
        let known = self.tests().addresses.get(reference.host_str()).cloned();
        let mut ips = match (reference.ip(), known) {
            (Some(_), _) if path == Path::Dns => return Reply::NotAsked,
            (Some(ip), _) => vec![ip],
            (None, Some(ips)) if path != Path::Dns => ips,
            (None, _) => match resolver
                .resolve(reference.host_str(), IpFamily::Any, left)
                .await
            {
                Ok(ips) => ips,
                // Nobody knows whether a name without an address is a private one.
                Err(_) if path.is_private() => return Reply::NotAsked,
                Err(failure) => return reply_of(&failure.outcome),
            },
        };
        ips.retain(|&ip| path == Path::Dns || path == Path::to(ip));
        ips.sort_by_key(IpAddr::is_ipv6);
        let port = reference.port();
        let ips = ips.into_iter().take(ADDRESSES_MAX);
        best(ips.map(move |ip| connect_to(SocketAddr::new(ip, port), deadline))).await
    }

    fn tests(&self) -> MutexGuard<'_, Tests> {
        self.tests.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn connect_to(address: SocketAddr, deadline: Instant) -> Reply {
    // References may use the reserved descriptors, because they matter most when all checks hang.
    match timeout_at(deadline, tokio::net::TcpStream::connect(address)).await {
        Ok(Ok(_)) => Reply::Answered,
        Ok(Err(error)) => reply_of(&failure::connect(&error, address, &SystemRoutes).outcome),
        Err(_) => Reply::Silent,
    }
}

/// A misspelt name, which does not exist, excuses nothing.
fn reply_of(failed: &Outcome) -> Reply {
    use ReasonCode::{
        AgentResolver, AgentRoute, DnsFailure, TcpRefused, TcpReset, TcpUnreachable, Timeout,
    };
    match failed.reason().map(|reason| reason.code) {
        Some(TcpRefused | TcpReset) => Reply::Answered,
        Some(Timeout | TcpUnreachable | AgentRoute | AgentResolver | DnsFailure) => Reply::Silent,
        _ => Reply::NotAsked,
    }
}

impl Probe for WithReferences {
    async fn check(&self, spec: &CheckSpec, timeout: Duration) -> Checked {
        let watch = Stopwatch::start();
        let mut checked = self.checker.check(spec, timeout).await;
        let mut paths = Path::unanswered(&checked);
        // The references test the system resolver, which such a check does not use.
        paths.retain(|path| *path != Path::Dns || !spec.kind.has_custom_resolver());
        if !paths.is_empty() && !self.references.is_empty() {
            checked.took.get_or_insert(watch.elapsed());
            // On the heap, so that it adds nothing to the checks that are answered.
            Box::pin(self.excuse_if_blind(&mut checked, paths)).await;
        }
        checked
    }

    fn capabilities(&self) -> Vec<&'static str> {
        self.checker.capabilities()
    }

    fn faults(&self) -> Vec<Reason> {
        self.tests().blind.iter().map(|path| path.blind()).collect()
    }
}

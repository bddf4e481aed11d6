//! Runs the built-in agents, and replaces them when their regions or their address policy change.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use vigilmon_agent::flags::CheckOptions;
use vigilmon_agent::{Agent, Coordinators, Threads};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::monitor::HostPort;
use vigilmon_common::name::{Name, Region};
use vigilmon_common::redact::Secret;
use vigilmon_common::schedule::Limits;
use vigilmon_coordinator::app::{App, Handle};
use vigilmon_runtime::clock::SharedClock;
use vigilmon_runtime::supervisor::Supervisor;

use super::regions;

/// The condition that readiness waits for.
pub(super) const READINESS: &str = "the built-in agents";
/// How long `apply` waits for the agents. Afterward, its warning about regions without agents is accurate.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The settings that all agents of the process share.
pub(super) struct AgentSettings {
    pub(super) references: Vec<HostPort>,
    pub(super) checks: CheckOptions,
    /// For all agents together.
    pub(super) limits: Limits,
    pub(super) threads: Threads,
    pub(super) clock: SharedClock,
    pub(super) tasks: Supervisor,
}

/// One running agent for each built-in region.
pub(super) struct Agents {
    pub(super) regions: Vec<Region>,
    pub(super) addresses: AddressPolicy,
    /// The token of each region.
    tokens: Vec<Secret>,
    running: Vec<Agent>,
}

/// Why the agents must be replaced.
pub(super) enum Change {
    Addresses,
    /// The engine of a later leadership term has other regions, or rejects a token.
    Regions(Box<Handle>),
}

impl Agents {
    /// Starts the agents for the regions of `engine`.
    pub(super) async fn start(
        app: &App,
        engine: &Handle,
        settings: &AgentSettings,
    ) -> anyhow::Result<Self> {
        let regions = engine.built_in_regions().to_vec();
        let tokens = regions::tokens(&app.data, &regions, engine).await?;
        Self::with_tokens(app, regions, tokens, settings)
    }

    /// Waits until the agents are outdated.
    pub(super) async fn next_change(&self, app: &App) -> Change {
        tokio::select! {
            () = app.addresses_changed(&self.addresses) => Change::Addresses,
            engine = app.regions_changed(&self.regions, &self.tokens) => Change::Regions(Box::new(engine)),
        }
    }

    pub(super) async fn replace(
        mut self,
        change: Change,
        app: &App,
        settings: &AgentSettings,
    ) -> anyhow::Result<Self> {
        self.stop().await;
        match change {
            Change::Addresses => Self::with_tokens(app, self.regions, self.tokens, settings),
            Change::Regions(engine) => Self::start(app, &engine, settings).await,
        }
    }

    /// Waits until every agent has a session. If one has stopped, its supervisor reports that.
    pub(super) async fn connected(&self) {
        for agent in &self.running {
            if agent.status().wait_for(|it| it.connected).await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Like [`Self::connected`], for a limited time.
    pub(super) async fn wait_briefly(&self) {
        let _ = tokio::time::timeout(CONNECT_TIMEOUT, self.connected()).await;
    }

    /// Stops the agents concurrently, so that their timeouts do not add up.
    pub(super) async fn stop(&mut self) {
        futures_util::future::join_all(self.running.drain(..).map(Agent::stop)).await;
    }

    fn with_tokens(
        app: &App,
        regions: Vec<Region>,
        tokens: Vec<Secret>,
        settings: &AgentSettings,
    ) -> anyhow::Result<Self> {
        let addresses = app.addresses();
        let limits = Limits {
            checks: settings.limits.checks / u32::try_from(regions.len())?,
            ..settings.limits
        };
        let start = |(region, token): (&Region, &Secret)| -> anyhow::Result<Agent> {
            let options = vigilmon_agent::Options {
                coordinators: Coordinators::parse(&[&format!("https://{}", reachable(app.grpc))])?,
                region: region.clone(),
                name: Name::parse(&format!("{region}-1"))?,
                token: token.clone(),
                ca: Some(app.ca.clone().into_bytes()),
                addresses: addresses.clone(),
                limits,
                references: settings.references.clone(),
            };
            let (checks, threads) = (settings.checks.clone(), settings.threads.clone());
            let clock = SharedClock::clone(&settings.clock);
            let agent = Agent::start(options, None, checks, threads, clock, &settings.tasks)?;
            Ok(agent)
        };
        let running = regions.iter().zip(&tokens).map(start);
        Ok(Self {
            running: running.collect::<anyhow::Result<_>>()?,
            regions,
            addresses,
            tokens,
        })
    }
}

/// The address for connecting to a listener from this machine.
pub(super) fn reachable(listen: SocketAddr) -> SocketAddr {
    let ip = match listen.ip() {
        ip if !ip.is_unspecified() => ip,
        IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
    };
    SocketAddr::new(ip, listen.port())
}

//! `vigilmon up`: runs a coordinator and one agent per region in a single process.
//!
//! The agents connect to the gRPC port over TLS and authenticate with tokens, using the same code
//! as in a distributed deployment.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::Args;
use tokio_util::sync::CancellationToken;
use vigilmon_agent::check::references;
use vigilmon_agent::flags::{CheckFlags, CheckOptions};
use vigilmon_agent::{Agent, Coordinators};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::monitor::HostPort;
use vigilmon_common::name::{Name, Region};
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;
use vigilmon_common::schedule::Limits;
use vigilmon_coordinator::app::{App, Coordinator, UpOptions};
use vigilmon_coordinator::health;
use vigilmon_coordinator::options::{DaemonFlags, Flags, Options, StorageFlags};
use vigilmon_runtime::clock::{SharedClock, SystemClock};
use vigilmon_runtime::settings::{Settings, all_over};
use vigilmon_runtime::signals::Signals;
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_runtime::telemetry;

use crate::client::Client;
use crate::configuration::{self, ParsedFiles};
use crate::context::{Context, secret};
use crate::failure::{Failure, exit};
use crate::output;

pub(super) mod daemons;
mod demo;
#[cfg(test)]
mod hints;
mod output_target;
mod regions;
mod setup;
mod welcome;

/// Run a coordinator and one agent per region in a single process
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  \
    vigilmon up\n  \
    vigilmon up --demo\n  \
    vigilmon up --data /var/lib/vigilmon -f vigilmon.yaml")]
pub(crate) struct UpArgs {
    #[command(flatten)]
    flags: Flags,
    /// Regions to run a local agent for (comma-separated) [default: those of the previous start;
    /// initially local, or us-east,eu-west,ap-southeast with --demo or --store]
    #[arg(
        long,
        value_name = "A,B,C",
        env = "VIGILMON_REGIONS",
        value_delimiter = ','
    )]
    regions: Vec<String>,
    /// Reference targets to test when a target does not respond (comma-separated). If none of them
    /// responds, the agent is blind and does not vote
    #[arg(
        long,
        env = "VIGILMON_REFERENCES",
        value_name = "HOST:PORT",
        value_delimiter = ','
    )]
    references: Vec<String>,
    #[command(flatten)]
    checks: CheckFlags,
    /// Run the demo: a sample site and job, their monitors, a status page, an inbox channel, and a
    /// page where you can break and fix the site
    #[arg(long, value_parser = vigilmon_common::scalar::parse_bool, env = "VIGILMON_DEMO")]
    demo: bool,
    /// Configuration files or directories to apply at startup, as with `vigilmon apply`
    #[arg(
        short = 'f',
        long = "file",
        value_name = "FILE|DIR",
        num_args = 1..,
        env = "VIGILMON_FILE"
    )]
    files: Vec<PathBuf>,
    /// Code for creating the first account in the browser; accepts @FILE or env:NAME [default: a
    /// random code, which is printed]
    #[arg(
        long,
        value_name = "CODE",
        env = "VIGILMON_SETUP_CODE",
        hide_env_values = true
    )]
    setup_code: Option<String>,
    /// Listen address for metrics without authentication [default: disabled]
    #[arg(long, value_name = "ADDR", env = "VIGILMON_METRICS")]
    metrics: Option<String>,
    /// Check that the server running with these settings is alive (exit code 0 if so, 1 if not)
    #[arg(long)]
    health: bool,
    #[command(flatten)]
    storage: StorageFlags,
}

/// Runs until a shutdown signal, and returns the exit code.
pub(crate) fn run(args: &UpArgs) -> anyhow::Result<u8> {
    let mut problems = Problems::none();
    let flags = DaemonFlags {
        flags: args.flags.clone(),
        regions: args.regions.clone(),
        metrics: args.metrics.clone(),
        ..DaemonFlags::default()
    };
    let checked = flags.check(&args.storage, args.health);
    let checked = checked.map_err(|found| problems.extend(found));
    let specified = all_over("--references", &args.references, Vec::new());
    let references = references::read(&specified, &mut problems);
    let checks = args.checks.check(&mut Settings::default(), &mut problems);
    let (mut options, logging) = match checked {
        Ok(checked) if problems.is_empty() => checked,
        _ => {
            output::problems(&problems);
            return Ok(exit::USAGE);
        }
    };
    if args.health {
        return check_health(&options).map(|()| exit::DONE);
    }
    if args.demo && !options.http.ip().is_loopback() {
        output::error(
            "--demo requires a loopback address because the demo page has no sign-in",
            "use 127.0.0.1 for --http (VIGILMON_HTTP) and --grpc (VIGILMON_GRPC), or remove --demo",
        );
        return Ok(exit::USAGE);
    }
    if let Err(error) = telemetry::init_queued(&logging.filter, logging.format) {
        output::error(&error.to_string(), "");
        return Ok(exit::USAGE);
    }
    let read = || {
        let code = args
            .setup_code
            .as_deref()
            .filter(|code| !code.trim().is_empty());
        let code = code.map(|code| secret("--setup-code", code)).transpose()?;
        Ok::<_, Failure>((read_configuration(&args.files)?, code))
    };
    let (desired, setup_code) = match read() {
        Ok(inputs) => inputs,
        Err(failure) => {
            output::failure(&failure);
            return Ok(failure.code);
        }
    };
    if args.regions.is_empty() {
        options.regions = regions::defaults(&options, args.demo)?;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    match runtime.block_on(serve(
        options,
        &references,
        checks,
        args.demo,
        setup_code,
        desired,
    ))? {
        None => Ok(exit::DONE),
        Some(failure) => {
            output::failure(&failure);
            Ok(failure.code)
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn check_health(options: &Options) -> anyhow::Result<()> {
    vigilmon_runtime::tls::install_provider();
    health::check(options).await
}

/// Reads the configuration files, so that their errors are reported before anything starts.
fn read_configuration(files: &[PathBuf]) -> Result<Option<ParsedFiles>, Failure> {
    if files.is_empty() {
        return Ok(None);
    }
    let read = configuration::read(files)?;
    if read.problems.is_empty() {
        Ok(Some(read))
    } else {
        Err(super::configuration::validation_failure(&read.problems))
    }
}

/// Applies the configuration over gRPC, like `vigilmon apply`.
async fn apply(desired: ParsedFiles, context: &Path) -> Result<(), Failure> {
    let client = Client::connect(&Context::of_file(context)?).await?;
    let lines = super::configuration::apply_at_start(desired, &client).await?;
    output::lines(&lines);
    Ok(())
}

/// Runs until a shutdown signal. Returns the failure if the configuration cannot be applied.
async fn serve(
    options: Options,
    references: &[HostPort],
    checks: CheckOptions,
    demo: bool,
    setup_code: Option<String>,
    mut desired: Option<ParsedFiles>,
) -> anyhow::Result<Option<Failure>> {
    let agents = Supervisor::new(CancellationToken::new());
    let stop = Signals::listen()?.watch(&agents);
    let clock = SystemClock::shared();
    let regions = options.regions.clone();
    let local = UpOptions {
        has_built_in_agents: true,
        probe_addresses: Some(probe_addresses(&options)),
        waits_for: regions.iter().map(agent_description).collect(),
        demo,
    };
    let limits = vigilmon_runtime::capacity::reserve_built_in(regions.len());
    let coordinator = Coordinator::start(options, local, SharedClock::clone(&clock)).await?;
    if let Some(context) = coordinator.wait_until_serving(&stop).await {
        // Apply now. Applying at failover would undo the edits made in the meantime.
        if let Some(desired) = desired.take()
            && let Err(failure) = apply(desired, &context).await
        {
            coordinator.shut_down().await?;
            return Ok(Some(failure));
        }
        output::lines(&[
            "Vigilmon is on standby. Its agents start when it becomes the leader.".to_owned(),
        ]);
    }
    let Some(app) = coordinator.once_leading(&stop).await? else {
        return Ok(None);
    };
    let tokens = regions::tokens(&app.data, &regions, &app.engine).await?;
    let threads = vigilmon_agent::Threads::of_runtime();
    let start_agents = |addresses: &AddressPolicy| -> anyhow::Result<Vec<Agent>> {
        let start = |region| {
            let options = agent_options(&app, region, &tokens, addresses, references, limits)?;
            let (checks, clock) = (checks.clone(), SharedClock::clone(&clock));
            let threads = threads.clone();
            let agent = Agent::start(options, None, checks, threads, clock, &agents)?;
            Ok(agent)
        };
        regions.iter().map(start).collect()
    };
    let mut addresses = app.addresses();
    let mut started = start_agents(&addresses)?;
    if let Some(demo) = &app.demo
        && let Some(job) = Box::pin(demo::prepare(&app, demo)).await?
    {
        let run = job.run(SharedClock::clone(&clock), agents.stop_token());
        agents.spawn("demo job", Policy::BestEffort, run);
    }
    let failure = match desired {
        Some(desired) => {
            wait_for_sessions(&started).await;
            apply(desired, &app.context).await.err()
        }
        None => None,
    };
    if failure.is_none() {
        let setup = setup::offer(&app, setup_code.as_deref());
        let ended = async || {
            tokio::select! {
                () = app.wait(&stop) => {}
                () = agents.failed_token().cancelled_owned() => {}
            }
        };
        tokio::select! {
            () = connected(&app, &regions, &started) => welcome::print(&app, &regions, &addresses, &setup),
            () = ended() => {}
        }
        loop {
            tokio::select! {
                () = ended() => break,
                () = app.addresses_changed(&addresses) => {}
            }
            stop_agents(started).await;
            addresses = app.addresses();
            started = start_agents(&addresses)?;
        }
    }
    stop_agents(started).await;
    let failed = agents.has_failed();
    app.shut_down().await?;
    anyhow::ensure!(!failed, "an agent failed");
    Ok(failure)
}

/// The default policy. If the servers listen only on loopback, checks and notifications may reach
/// this machine and private networks, because no remote user can configure them.
fn probe_addresses(options: &Options) -> AddressPolicy {
    let policy = match options.is_local() {
        true => AddressPolicy::local(),
        false => AddressPolicy::new(Vec::new()),
    };
    policy.with(options.allow_net.iter().copied())
}

fn agent_description(region: &Region) -> String {
    format!("the agent of {region}")
}

fn agent_options(
    app: &App,
    region: &Region,
    tokens: &BTreeMap<String, String>,
    addresses: &AddressPolicy,
    references: &[HostPort],
    limits: Limits,
) -> anyhow::Result<vigilmon_agent::Options> {
    Ok(vigilmon_agent::Options {
        coordinators: Coordinators::parse(&[&format!("https://{}", reachable(app.grpc))])?,
        region: region.clone(),
        name: Name::parse(&format!("{region}-1"))?,
        token: Secret::new(tokens.get(region.as_str()).cloned().unwrap_or_default()),
        ca: Some(app.ca.clone().into_bytes()),
        addresses: addresses.clone(),
        limits,
        references: references.to_vec(),
    })
}

/// Stops the agents concurrently, so that their timeouts do not add up.
async fn stop_agents(agents: Vec<Agent>) {
    futures_util::future::join_all(agents.into_iter().map(Agent::stop)).await;
}

/// Waits until every agent has a session.
async fn connected(app: &App, regions: &[Region], agents: &[Agent]) {
    for (region, agent) in regions.iter().zip(agents) {
        let mut status = agent.status();
        if status.wait_for(|status| status.connected).await.is_err() {
            // The agent has stopped, so the server never becomes ready.
            std::future::pending::<()>().await;
        }
        app.readiness.there(&agent_description(region));
    }
}

/// Gives the agents time to connect, so that `apply` does not warn about regions without agents.
async fn wait_for_sessions(agents: &[Agent]) {
    const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(3);
    let all = async {
        for agent in agents {
            // If the agent has ended, the supervisor reports it.
            let _ = agent.status().wait_for(|status| status.connected).await;
        }
    };
    // After the timeout, the warning is accurate.
    let _ = tokio::time::timeout(TIMEOUT, all).await;
}

/// The address for connecting to a listener from this machine.
fn reachable(listen: SocketAddr) -> SocketAddr {
    let ip = match listen.ip() {
        ip if !ip.is_unspecified() => ip,
        std::net::IpAddr::V4(_) => std::net::Ipv4Addr::LOCALHOST.into(),
        std::net::IpAddr::V6(_) => std::net::Ipv6Addr::LOCALHOST.into(),
    };
    SocketAddr::new(ip, listen.port())
}

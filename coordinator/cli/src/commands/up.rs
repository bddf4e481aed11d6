//! `vigilmon up`: runs a coordinator and one agent per region in a single process.
//!
//! The agents connect to the gRPC port over TLS and authenticate with tokens, using the same code
//! as in a distributed deployment.

use std::path::{Path, PathBuf};
use std::pin::pin;

use clap::Args;
use tokio_util::sync::CancellationToken;
use vigilmon_agent::check::references;
use vigilmon_agent::flags::{CheckFlags, CheckOptions};
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::fleet::configuration_rejected;
use vigilmon_common::monitor::HostPort;
use vigilmon_common::problem::Problems;
use vigilmon_coordinator::app::{Coordinator, Handle, UpOptions};
use vigilmon_coordinator::options::{DaemonFlags, Flags, Options, StorageFlags};
use vigilmon_coordinator::{agents_file, health};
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
use agents::{AgentSettings, Agents};

mod agents;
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
    /// Regions to run a local agent for (comma-separated) [default: those that it ran before;
    /// initially local, or us-east,eu-west,ap-southeast with --demo]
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
    let (options, logging) = match checked {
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
    let code = args.setup_code.as_deref();
    let code = code.filter(|code| !code.trim().is_empty());
    let setup_code = match code.map(|code| secret("--setup-code", code)).transpose() {
        Ok(code) => code,
        Err(failure) => {
            output::failure(&failure);
            return Ok(failure.code);
        }
    };
    let files = (!args.files.is_empty()).then(|| read_configuration(&args.files));
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    match runtime.block_on(serve(
        options, references, checks, args.demo, setup_code, files,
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

fn read_configuration(files: &[PathBuf]) -> Result<ParsedFiles, Failure> {
    let read = configuration::read_to_apply(files, false)?;
    if read.problems.is_empty() {
        Ok(read)
    } else {
        Err(super::configuration::validation_failure(&read.problems))
    }
}

/// Applies the configuration over gRPC, like `vigilmon apply`.
async fn apply(files: Result<ParsedFiles, Failure>, context: &Path) -> Result<(), Failure> {
    let files = files?;
    let client = Client::connect(&Context::of_file(context)?).await?;
    let lines = super::configuration::apply_at_start(files, &client).await?;
    output::lines(&lines);
    Ok(())
}

/// Runs until a shutdown signal. If the files cannot be applied, it returns their failure only where
/// exiting stops no check: on a standby, which halts a rolling update, and in an empty installation.
async fn serve(
    options: Options,
    references: Vec<HostPort>,
    checks: CheckOptions,
    demo: bool,
    setup_code: Option<String>,
    mut files: Option<Result<ParsedFiles, Failure>>,
) -> anyhow::Result<Option<Failure>> {
    let settings = AgentSettings {
        references,
        checks,
        limits: vigilmon_runtime::capacity::reserve_built_in(),
        threads: vigilmon_agent::Threads::of_runtime(),
        clock: SystemClock::shared(),
        tasks: Supervisor::new(CancellationToken::new()),
    };
    let AgentSettings { clock, tasks, .. } = &settings;
    let stop = Signals::listen()?.watch(tasks);
    let local = UpOptions {
        has_built_in_agents: true,
        previous_regions: agents_file::previous_regions(&agents_file::read(&options.data)?),
        probe_addresses: Some(probe_addresses(&options)),
        waits_for: vec![agents::READINESS.to_owned()],
        demo,
    };
    let coordinator = Coordinator::start(options, local, SharedClock::clone(clock)).await?;
    if let Some(context) = coordinator.wait_until_serving(&stop).await {
        // Apply now. Applying at failover would undo the edits made in the meantime.
        if let Some(files) = files.take()
            && let Err(failure) = apply(files, &context).await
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
    let mut agents = Agents::start(&app, &app.engine, &settings).await?;
    let was_empty = app.engine.is_installation_empty();
    if let Some(demo) = &app.demo
        && let Some(job) = Box::pin(demo::prepare(&app, demo)).await?
    {
        let run = job.run(SharedClock::clone(clock), tasks.stop_token());
        tasks.spawn("demo job", Policy::BestEffort, run);
    }
    let mut rejection = match files {
        Some(files) => {
            agents.wait_briefly().await;
            apply(files, &app.context).await.err()
        }
        None => None,
    };
    let failure = rejection.take_if(|_| was_empty);
    if failure.is_none() {
        let is_rejected = rejection.is_some();
        report_files(&app.engine, is_rejected).await;
        // A later term never reopens the incident, because another node may have applied corrected files.
        let mut resolving =
            pin!(app.for_each_term(async |engine| report_files(&engine, false).await));
        let setup = setup::offer(&app, setup_code.as_deref());
        let ended = async || {
            tokio::select! {
                () = app.wait(&stop) => {}
                () = tasks.failed_token().cancelled_owned() => {}
            }
        };
        tokio::select! {
            () = agents.connected() => {
                welcome::print(&app, &agents.regions, &agents.addresses, &setup);
                app.readiness.there(agents::READINESS);
            }
            () = ended() => {}
        }
        if let Some(rejection) = rejection {
            output::failure(&rejection);
            output::note(
                "note: the previous settings remain in effect; fix the files, and restart",
            );
        }
        loop {
            let change = tokio::select! {
                () = ended() => break,
                change = agents.next_change(&app) => change,
                never = &mut resolving, if !is_rejected => never,
            };
            agents = agents.replace(change, &app, &settings).await?;
        }
    }
    agents.stop().await;
    let failed = tasks.has_failed();
    app.shut_down().await?;
    anyhow::ensure!(!failed, "an agent failed");
    Ok(failure)
}

/// Opens or resolves the incident about rejected files.
async fn report_files(engine: &Handle, is_rejected: bool) {
    let stage = configuration_rejected::after_start(is_rejected);
    if let Err(error) = engine.set_stage(stage).await {
        output::error(
            &format!("cannot update the incident about the files: {error}"),
            "",
        );
    }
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

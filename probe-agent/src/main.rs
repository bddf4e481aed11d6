//! The `vigilmon-agent` binary: startup, reload and shutdown of a standalone agent.

use std::process::ExitCode;

use anyhow::Context as _;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio_util::sync::CancellationToken;
use tracing::error;
use vigilmon_agent::flags::{Environment, Flags, Plan};
use vigilmon_agent::{Agent, Control, Options, Threads, http};
use vigilmon_model::redact::contains_token;
use vigilmon_runtime::clock::SystemClock;
use vigilmon_runtime::signals::{Hangups, Signals};
use vigilmon_runtime::supervisor::Supervisor;
use vigilmon_runtime::telemetry::{self, Logs};
use vigilmon_runtime::terminal::{print_error, usage_error};
use vigilmon_runtime::{environment, proxy, service, settings};

fn main() -> ExitCode {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.any(|argument| contains_token(&argument.to_string_lossy())) {
        return usage_error(
            "error: a token cannot be passed as an argument, where other users could read it\n \
             hint: set VIGILMON_AGENT_TOKEN to the token, or specify a file with --token-file\n",
        );
    }
    let flags: Flags = environment::parse();
    let environment = Environment::of_process();
    let plan = match flags.check(&environment) {
        Ok(plan) => plan,
        Err(problems) => {
            return usage_error(&settings::settings_error("vigilmon-agent", &problems));
        }
    };
    if flags.check_config {
        return ExitCode::SUCCESS;
    }
    let logs = match telemetry::init_queued(&plan.log_filter, plan.log_format) {
        Ok(logs) => logs,
        Err(invalid) => return usage_error(&format!("error: {invalid}\n")),
    };
    // Checks move to additional threads only when this one is saturated.
    let runtime = Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(anyhow::Error::from);
    if flags.health {
        return match runtime.and_then(|runtime| runtime.block_on(check_health(&plan))) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                print_error(&format!("error: {error:#}\n"));
                ExitCode::FAILURE
            }
        };
    }
    let run = |runtime: Runtime| runtime.block_on(run(&flags, &environment, plan, &logs));
    let code = match runtime.and_then(run) {
        Ok(code) => code,
        Err(error) => {
            error!(error = format!("{error:#}"), "agent failed");
            ExitCode::FAILURE
        }
    };
    telemetry::flush();
    code
}

async fn check_health(plan: &Plan) -> anyhow::Result<()> {
    let listen = plan
        .metrics
        .context("--health requires the agent's listen address; set --metrics")?;
    http::check_liveness(listen).await
}

async fn run(
    flags: &Flags,
    environment: &Environment,
    plan: Plan,
    logs: &Logs,
) -> anyhow::Result<ExitCode> {
    let supervisor = Supervisor::new(CancellationToken::new());
    let stop = Signals::listen()?.watch(&supervisor);
    let mut hangups = Hangups::listen()?;
    let listener = match plan.metrics {
        Some(address) => Some(TcpListener::bind(address).await.with_context(|| {
            format!(
                "cannot listen on {address}; stop the process that uses this address, or \
                change --metrics"
            )
        })?),
        None => None,
    };
    proxy::log_settings(plan.options.coordinators.proxy(), "coordinator connection");
    let started_with = plan.options.clone();
    let clock = SystemClock::shared();
    let (options, threads) = (plan.options, Threads::up_to_cpu_count());
    let agent = Agent::start(options, plan.data, plan.checks, threads, clock, &supervisor)?;
    if let Some(listener) = listener {
        http::open(listener, &agent, &supervisor);
    }
    service::ready();
    let control = agent.control();
    service::keep_alive(&supervisor, move || {
        let control = control.clone();
        async move { control.is_responsive().await }
    });
    let control = agent.control();
    let leave_reason = loop {
        tokio::select! {
            leave_reason = agent.left() => break leave_reason,
            () = stop.cancelled() => break None,
            () = hangups.next() => reload(flags, environment, &started_with, &control, logs).await,
        }
    };
    service::stopping();
    agent.stop().await;
    if leave_reason.is_some() {
        // The cause and the fix have been logged.
        return Ok(ExitCode::FAILURE);
    }
    anyhow::ensure!(!supervisor.has_failed(), "a task failed");
    Ok(ExitCode::SUCCESS)
}

/// Rereads the settings and applies the reloadable ones. On error, keeps the current settings.
async fn reload(
    flags: &Flags,
    environment: &Environment,
    started_with: &Options,
    control: &Control,
    logs: &Logs,
) {
    service::reloading();
    let changed = async {
        let plan = flags.check(environment)?;
        let (old, new) = (started_with, &plan.options);
        // The coordinator would reject the new token, because region and name cannot be reloaded.
        anyhow::ensure!(
            new.token == old.token || (new.region == old.region && new.name == old.name),
            "the new token is for agent {} in region {}, but this is agent {} in region {}; \
             restart the agent to use it",
            new.name,
            new.region,
            old.name,
            old.region,
        );
        control.change(&plan.options).await?;
        logs.change(&plan.log_filter)?;
        anyhow::Ok(())
    };
    match changed.await {
        Ok(()) => tracing::info!("token, CA certificates and log filter reloaded"),
        Err(error) => tracing::error!(%error, "reload failed, keeping the current settings"),
    }
    service::ready();
}

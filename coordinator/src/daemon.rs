//! The entry point of the coordinator binary. Configures [`crate::app`] from flags, environment
//! variables and the config file.

use std::io::Write as _;
use std::process::ExitCode;

use tokio_util::sync::CancellationToken;
use vigilmon_common::problem::Problems;
use vigilmon_common::public_url;
use vigilmon_runtime::clock::SystemClock;
use vigilmon_runtime::signals::{Hangups, Signals};
use vigilmon_runtime::supervisor::Supervisor;
use vigilmon_runtime::telemetry::{self, Logs};
use vigilmon_runtime::terminal::{print_error, usage_error};
use vigilmon_runtime::{environment, service, settings};

use crate::app::{Coordinator, UpOptions};
use crate::arguments::{AdminCommand, Arguments};
use crate::init::Init;
use crate::options::Options;
use crate::{copy, health, restore};

pub fn main() -> ExitCode {
    let arguments: Arguments = environment::parse();
    match &arguments.instead {
        Some(AdminCommand::Init(args)) => {
            return match args.check() {
                Ok(checked) => exit_code(init(&checked)),
                Err(problems) => usage_error(&settings::settings_error_with_outcome(
                    "vigilmon-coordinator",
                    &problems,
                    "nothing was created",
                )),
            };
        }
        Some(AdminCommand::Restore(args)) => {
            return exit_code(restore::run(args).map(|summary| print_error(&summary)));
        }
        Some(AdminCommand::Copy(args)) => {
            return match args.check() {
                Ok(plan) => exit_code(copy(&plan)),
                Err(problems) => {
                    usage_error(&settings::settings_error("vigilmon-coordinator", &problems))
                }
            };
        }
        None => {}
    }
    let checked = arguments.daemon.check(&arguments.storage, arguments.health);
    let (options, logging) = match checked {
        Ok(checked) => checked,
        Err(problems) => {
            return usage_error(&settings::settings_error("vigilmon-coordinator", &problems));
        }
    };
    if arguments.check_config {
        let warnings = options.public_url.as_ref().map(public_url::url_warnings);
        for warning in warnings.iter().flat_map(Problems::as_slice) {
            print_error(&format!("warning: {warning}\n"));
        }
        return ExitCode::SUCCESS;
    }
    let result = if arguments.health {
        check_health(&options)
    } else {
        match telemetry::init_queued(&logging.filter, logging.format) {
            Ok(logs) => serve(&arguments, options, &logs),
            Err(error) => return usage_error(&format!("error: {error}\n")),
        }
    };
    telemetry::flush();
    exit_code(result)
}

fn exit_code(result: anyhow::Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            print_error(&format!("error: {error:#}\n"));
            ExitCode::FAILURE
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn init(init: &Init<'_>) -> anyhow::Result<()> {
    let report = init.run().await?;
    std::io::stdout().write_all(report.summary.as_bytes())?;
    for warning in &report.warnings {
        print_error(&format!("warning: {warning}\n"));
    }
    Ok(())
}

#[tokio::main]
async fn copy(plan: &copy::Plan) -> anyhow::Result<()> {
    let summary = plan.run(SystemClock::shared()).await?;
    Ok(std::io::stdout().write_all(summary.as_bytes())?)
}

#[tokio::main(flavor = "current_thread")]
async fn check_health(options: &Options) -> anyhow::Result<()> {
    vigilmon_runtime::tls::install_provider();
    health::check(options).await
}

#[tokio::main]
async fn serve(arguments: &Arguments, options: Options, logs: &Logs) -> anyhow::Result<()> {
    let tasks = Supervisor::new(CancellationToken::new());
    let stop = Signals::listen()?.watch(&tasks);
    let mut hangups = Hangups::listen()?;
    let app = Coordinator::start(options, UpOptions::default(), SystemClock::shared()).await?;
    service::ready();
    service::keep_alive(&tasks, app.liveness());
    loop {
        tokio::select! {
            () = app.wait(&stop) => break,
            () = hangups.next() => reload(arguments, &app, logs),
        }
    }
    service::stopping();
    app.shut_down().await
}

/// Rereads the settings and applies the reloadable ones. Any error keeps the current settings.
fn reload(arguments: &Arguments, app: &Coordinator, logs: &Logs) {
    service::reloading();
    let changed = arguments.daemon.check(&arguments.storage, true);
    let changed = changed
        .map_err(anyhow::Error::from)
        .and_then(|(options, logging)| {
            logs.change(&logging.filter)?;
            app.change(&options);
            Ok(())
        });
    match changed {
        Ok(()) => tracing::info!("certificates and log filter reloaded"),
        Err(error) => tracing::error!(%error, "reload failed, keeping the current settings"),
    }
    service::ready();
}

//! Vigilmon's probe agent: checks targets from one region and streams results to the coordinator.
//!
//! [`Agent::start`] runs one inside a process: the daemon `vigilmon-agent`, or `vigilmon up`.
#![cfg_attr(all(test, vigilmon_fuzz), no_main)]

pub mod check;
mod control;
pub mod flags;
pub mod http;
mod link;
mod metrics;
mod options;
pub mod probe;
mod runner;
mod storage;
mod threads;
mod time;

use std::path::PathBuf;
use std::sync::Arc;

use tokio::sync::{mpsc, watch};
use tracing::info;
use vigilmon_model::id::BootId;
use vigilmon_model::schedule::{SCRIPTS_DEFAULT, Scheduler};
use vigilmon_model::session::agent::{Limits as Retain, Settings};
use vigilmon_model::session::messages::CloseReason;
use vigilmon_runtime::clock::SharedClock;
use vigilmon_runtime::supervisor::{Policy, Supervisor};
use vigilmon_runtime::{random, tls};

pub use control::Control;
pub use link::InvalidLink;
pub use metrics::Metrics;
pub use options::{Coordinators, Options};
pub use runner::Status;
pub use threads::Threads;

use check::references::WithReferences;
use check::{Checker, CheckerError, Scripts};
use flags::{CheckOptions, ScriptOptions};
use link::Dialer;
use probe::Probe;
use runner::{Parts, Runner, SHUTDOWN_TIMEOUT};
use storage::Storage;
use time::AgentClock;

/// A running agent.
#[derive(Debug)]
pub struct Agent {
    status: watch::Receiver<Status>,
    metrics: Arc<Metrics>,
    control: Control,
    tasks: Supervisor,
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The connection settings are invalid.
    #[error(transparent)]
    Link(#[from] InvalidLink),
    #[error(transparent)]
    Checks(#[from] CheckerError),
}

impl Agent {
    /// Starts an agent under `supervisor`, with local storage in `data`, if given. An unusable directory
    /// only causes a warning. Stopping the supervisor shuts the agent down gracefully.
    ///
    /// # Errors
    /// The token or CAs are invalid, or the checker cannot be initialized.
    pub fn start(
        options: Options,
        data: Option<PathBuf>,
        checks: CheckOptions,
        threads: Threads,
        clock: SharedClock,
        supervisor: &Supervisor,
    ) -> Result<Self, StartError> {
        tls::install_provider();
        let script_limit = checks
            .scripts
            .as_ref()
            .map_or(SCRIPTS_DEFAULT, |it| it.limit);
        let scripts = checks.scripts.map(|ScriptOptions { directory, limit }| {
            info!(directory = %directory.display(), limit, "script checks enabled");
            Arc::new(Scripts::new(directory, options.region.clone()))
        });
        let checker = Checker::new(check::Options {
            region: options.region.clone(),
            addresses: options.addresses.clone(),
            extra_roots: Vec::new(),
        })?;
        let mut checker = checker.with_scripts(scripts.clone());
        let downloaders = (!checks.no_revocation_checks).then(|| checker.check_revocations());
        let probe = WithReferences::new(checker, options.references.clone());
        let agent = Self::launch(
            options,
            data,
            script_limit,
            threads,
            probe.clone(),
            clock,
            supervisor,
        )?;
        if let Some(scripts) = scripts {
            let stop = agent.tasks.stop_token();
            agent.tasks.spawn("scripts", Policy::Critical, async move {
                stop.cancelled().await;
                scripts.shut_down().await;
                Ok(())
            });
        }
        if let Some([trusted, public_only]) = downloaders {
            let stop = agent.tasks.stop_token();
            agent
                .tasks
                .spawn("revocations", Policy::BestEffort, async move {
                    let both = futures_util::future::join(trusted.run(), public_only.run());
                    stop.run_until_cancelled(both).await;
                    Ok(())
                });
        }
        let stop = agent.tasks.stop_token();
        agent
            .tasks
            .spawn("references", Policy::Critical, async move {
                stop.run_until_cancelled(probe.run()).await;
                Ok(())
            });
        Ok(agent)
    }

    /// Like [`Agent::start`], with `probe` running the checks, for tests.
    ///
    /// # Errors
    /// The token or CAs are invalid.
    pub fn start_with(
        options: Options,
        probe: impl Probe,
        clock: SharedClock,
        supervisor: &Supervisor,
    ) -> Result<Self, InvalidLink> {
        let threads = Threads::of_runtime();
        Self::launch(
            options,
            None,
            SCRIPTS_DEFAULT,
            threads,
            probe,
            clock,
            supervisor,
        )
    }

    fn launch(
        options: Options,
        data: Option<PathBuf>,
        script_limit: u32,
        threads: Threads,
        probe: impl Probe,
        clock: SharedClock,
        supervisor: &Supervisor,
    ) -> Result<Self, InvalidLink> {
        tls::install_provider();
        let dialer = Dialer::new(&options)?;
        let tasks = supervisor.child();
        let (sender, status) = watch::channel(Status::default());
        let (control, orders) = mpsc::channel(control::COMMANDS_MAX);
        let metrics = Arc::new(Metrics::new(options.region.as_str()));
        info!(agent = %options.name, region = %options.region, checks = options.limits.checks, "agent starting");
        let capabilities = probe.capabilities().into_iter();
        let clock = AgentClock::start(clock);
        let storage = data.and_then(|path| Storage::start(path, &options, clock.clone()));
        let runner = Runner::new(Parts {
            probe,
            clock,
            storage,
            dialer,
            settings: Settings {
                name: options.name,
                boot: BootId::from_bytes(random::bytes()),
                build: env!("CARGO_PKG_VERSION").to_owned(),
                capabilities: capabilities.map(str::to_owned).collect(),
                region: options.region,
                limits: Retain::DEFAULT,
            },
            scheduler: Scheduler::new(options.limits, script_limit),
            threads,
            addresses: options.addresses,
            supervisor: tasks.clone(),
            status: sender,
            metrics: Arc::clone(&metrics),
            commands: orders,
        });
        let stop = tasks.stop_token();
        tasks.spawn("agent", Policy::Critical, async move {
            Box::pin(runner.run(stop)).await;
            Ok(())
        });
        Ok(Self {
            status,
            metrics,
            control: Control::new(control),
            tasks,
        })
    }

    #[must_use]
    pub fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.metrics)
    }

    /// A handle for liveness checks and configuration reloads.
    #[must_use]
    pub fn control(&self) -> Control {
        self.control.clone()
    }

    /// Subscribes to the agent's status.
    #[must_use]
    pub fn status(&self) -> watch::Receiver<Status> {
        self.status.clone()
    }

    /// Waits until the agent stops reconnecting because it was replaced or revoked, and returns the
    /// reason. Returns `None` if it stopped for another reason.
    pub async fn left(&self) -> Option<CloseReason> {
        let mut status = self.status.clone();
        let status = status.wait_for(|status| status.left.is_some()).await;
        status.ok().and_then(|status| status.left)
    }

    /// Shuts down gracefully: stops starting checks, flushes results and closes the stream. Returns
    /// whether all tasks finished before the timeout.
    pub async fn stop(self) -> bool {
        self.tasks.shut_down(SHUTDOWN_TIMEOUT * 2).await
    }
}

#[cfg(test)]
mod tests;

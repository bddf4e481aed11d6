//! Script checks: runs a file from the operator's directory, and collects its status and output.
//!
//! The specification evaluates them, and the scheduler limits the number of concurrent scripts.

mod interpreter;
mod process;
mod survivors;

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rustix::io::Errno;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use vigilmon_model::monitor::ScriptSpec;
use vigilmon_model::monitor::script::{Exit, Output};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_model::result::Observation;
use vigilmon_runtime::clock::{self, Stopwatch};
use vigilmon_runtime::environment;

use self::process::{Process, StartError};
use crate::check::Checker;
use crate::check::failure::{self, Failure};
use crate::check::pause::{self, RunResult};
use crate::check::trace::Trace;
use crate::probe::CheckOutput;

/// The variables that a script inherits. Others can hold secrets, such as the agent token.
const INHERITED: [&str; 4] = ["PATH", "HOME", "LANG", "TZ"];

/// The scripts of one agent.
#[derive(Debug)]
pub(crate) struct Scripts {
    /// An absolute path.
    directory: PathBuf,
    region: Region,
    stopping: CancellationToken,
    /// The runs that may still have processes or temporary files.
    runs: TaskTracker,
}

impl Scripts {
    pub(crate) fn new(directory: PathBuf, region: Region) -> Self {
        Self {
            directory,
            region,
            stopping: CancellationToken::new(),
            runs: TaskTracker::new(),
        }
    }

    /// Interrupts all scripts, and waits until their processes have ended.
    pub(crate) async fn shut_down(&self) {
        self.stopping.cancel();
        self.runs.close();
        self.runs.wait().await;
    }

    async fn run(
        &self,
        spec: &ScriptSpec,
        timeout: Duration,
        output: &mut [Output; 2],
    ) -> Result<Exit, Failure> {
        let path = self.directory.join(spec.name());
        let inherited = INHERITED.map(|name| Some((name, environment::var_os(name)?)));
        let mut command = Command::new(&path);
        command
            .current_dir(&self.directory)
            .env_clear()
            .envs(inherited.into_iter().flatten())
            .envs(spec.environment(&self.region, timeout));
        let process = Process::start(command, self.runs.token()).await;
        let process = process.map_err(|error| start_failure(&error, &path))?;
        let exit = process.wait(output).await;
        let exit = exit.map_err(|it| unavailable(format!("cannot wait for the script: {it}")))?;
        if let Exit::Code(code @ 1..) = exit
            && let Some(cause) = interpreter::failed_to_start(&path, &self.directory, code)
        {
            return Err(cannot_run(&path, cause));
        }
        Ok(exit)
    }
}

pub(in crate::check) async fn check(
    checker: &Checker,
    spec: &ScriptSpec,
    public_only: bool,
    timeout: Duration,
) -> CheckOutput {
    if public_only {
        let text = "an untrusted project can run scripts only in its own regions";
        return failed(Failure::inconclusive(ReasonCode::AddressDenied, text));
    }
    let Some(scripts) = &checker.scripts else {
        let failure = unavailable("script checks are disabled on this agent".to_owned());
        return failed(failure.with_hint("start the agent with --scripts DIR"));
    };
    let (watch, deadline) = (Stopwatch::start(), clock::tokio_now() + timeout);
    let mut output = <[Output; 2]>::default();
    let running = Box::pin(scripts.run(spec, timeout, &mut output));
    let running = pause::until(deadline, checker.limits.stall_threshold, running);
    let Some(RunResult { done, paused }) = scripts.stopping.run_until_cancelled(running).await
    else {
        // An interrupted script has no result. The runner aborts this task.
        return std::future::pending().await;
    };
    let exit = match done.unwrap_or(Ok(Exit::Timeout(timeout))) {
        Ok(exit) => exit,
        Err(failure) => return failed(failure),
    };
    let (outcome, observation) = spec.evaluate(exit, watch.elapsed(), &output[0], &output[1]);
    // Whatever stalled the agent may also have delayed the script.
    let ran = RunResult {
        done: Some(Ok(())),
        paused: paused.filter(|_| outcome != Outcome::Up),
    };
    match Trace::begin().conclude(ran, timeout) {
        Ok(()) => CheckOutput {
            observation,
            ..CheckOutput::bare(outcome)
        },
        Err(stalled) => CheckOutput {
            trace: None,
            ..*stalled
        },
    }
}

fn failed(failure: Failure) -> CheckOutput {
    let observation = Observation {
        hint: failure.hint,
        ..Observation::default()
    };
    CheckOutput {
        observation: Some(Box::new(observation)),
        ..CheckOutput::bare(failure.outcome)
    }
}

fn unavailable(text: String) -> Failure {
    Failure::inconclusive(ReasonCode::ScriptUnavailable, text)
}

fn start_failure(error: &StartError, path: &Path) -> Failure {
    let (StartError::TemporaryDirectory(cause) | StartError::Spawn(cause)) = error;
    failure::exhausted(cause).unwrap_or_else(|| {
        let cause = match error {
            StartError::TemporaryDirectory(_) => (
                format!("cannot create its temporary directory: {cause}"),
                "set the agent's TMPDIR to a writable directory",
            ),
            StartError::Spawn(_) => diagnose(cause, path),
        };
        cannot_run(path, cause)
    })
}

fn cannot_run(path: &Path, (problem, hint): (String, &'static str)) -> Failure {
    unavailable(format!("cannot run {}: {problem}", path.display())).with_hint(hint)
}

/// The cause and the fix. The kernel returns the same errors for a file and for its interpreter.
fn diagnose(error: &io::Error, path: &Path) -> (String, &'static str) {
    let (problem, hint) = match (fs::metadata(path), error.kind()) {
        (Err(error), _) if error.kind() == ErrorKind::NotFound => (
            "the file does not exist",
            "add it to the agent's --scripts directory, or correct the monitor's script name",
        ),
        (Ok(file), _) if !file.is_file() => ("it is not a regular file", ""),
        (_, ErrorKind::PermissionDenied) => (
            "the agent has no execute permission",
            "run chmod a+rx on the file, and check its directory and its interpreter",
        ),
        (_, ErrorKind::NotFound) => return interpreter::missing(path),
        _ if Errno::from_io_error(error) == Some(Errno::NOEXEC) => (
            "it has no #! line and is not a binary for this machine",
            "start the file with a line such as #!/bin/sh",
        ),
        _ => return (error.to_string(), ""),
    };
    (problem.to_owned(), hint)
}

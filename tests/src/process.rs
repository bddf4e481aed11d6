//! Starts child processes that are killed when their test ends, and captures their logs.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::wait;

/// The number of log lines printed when a test fails.
const LOG_TAIL: usize = 60;
/// Part of the first line that Rust prints for a panic.
const PANIC_MARKER: &str = "panicked at";

/// The account for a server that must not run as root: `nobody`, if the tests run as root.
#[must_use]
pub fn unprivileged_account() -> Option<u32> {
    const NOBODY: u32 = 65534;
    rustix::process::getuid().is_root().then_some(NOBODY)
}

/// A builder for a child process.
pub struct ProcessBuilder {
    program: PathBuf,
    arguments: Vec<OsString>,
    environment: Vec<(OsString, OsString)>,
    directory: Option<PathBuf>,
    account: Option<u32>,
    prefix: Vec<OsString>,
}

impl ProcessBuilder {
    /// The program inherits the environment, except for `VIGILMON_*` and `*_PROXY`.
    pub fn new(program: impl Into<PathBuf>) -> Self {
        let program = program.into();
        Self {
            program,
            arguments: vec![],
            environment: vec![],
            directory: None,
            account: None,
            prefix: vec![],
        }
    }

    /// Uses a program from a system package.
    #[must_use]
    pub fn system(name: &str) -> Self {
        Self::new(crate::programs::system(name))
    }

    #[must_use]
    pub fn args<A: AsRef<OsStr>>(mut self, arguments: impl IntoIterator<Item = A>) -> Self {
        self.arguments
            .extend(arguments.into_iter().map(|a| a.as_ref().to_owned()));
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: impl AsRef<OsStr>, value: impl AsRef<OsStr>) -> Self {
        self.environment
            .push((name.as_ref().to_owned(), value.as_ref().to_owned()));
        self
    }

    /// Sets the working directory.
    #[must_use]
    pub fn directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.directory = Some(directory.into());
        self
    }

    /// Sets the user and group ID.
    #[must_use]
    pub fn account(mut self, account: Option<u32>) -> Self {
        self.account = account;
        self
    }

    /// Sets a command prefix, such as `nsenter`.
    #[must_use]
    pub fn within(mut self, prefix: &[OsString]) -> Self {
        self.prefix = prefix.to_vec();
        self
    }

    /// The command, wrapped so that the process ends with the thread that starts it.
    #[must_use]
    pub fn command(&self) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]);
        if let Some(account) = self.account {
            let account = account.to_string();
            command.args(["--reuid", &account, "--regid", &account, "--clear-groups"]);
        }
        command
            .arg("--")
            .args(&self.prefix)
            .arg(&self.program)
            .args(&self.arguments)
            .stdin(Stdio::null());
        for (name, _) in std::env::vars_os() {
            let upper = name.to_string_lossy().to_ascii_uppercase();
            if upper.starts_with("VIGILMON_") || upper.ends_with("_PROXY") {
                command.env_remove(name);
            }
        }
        // The disk of a test machine may be almost full.
        command.env("VIGILMON_MIN_FREE_SPACE", "0");
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        if let Some(directory) = &self.directory {
            command.current_dir(directory);
        }
        command
    }

    /// Starts the process and appends its output to `log`.
    #[must_use]
    pub fn start(&self, log: &Path) -> Process {
        let out = File::options().create(true).append(true).open(log);
        let out = out.unwrap_or_else(|e| panic!("{}: {e}", log.display()));
        let child = self
            .command()
            .stdout(out.try_clone().expect("a file can be shared"))
            .stderr(out)
            .spawn()
            .unwrap_or_else(|e| panic!("{} cannot be started: {e}", self.program.display()));
        let name = self
            .program
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        Process {
            name,
            child,
            log: log.to_owned(),
        }
    }
}

/// A running process, which is killed when it is dropped. A panic in the log of a Vigilmon binary
/// then fails the test, because the binaries survive the panics of most tasks.
pub struct Process {
    name: String,
    child: Child,
    log: PathBuf,
}

impl Process {
    pub fn signal(&self, signal: Signal) {
        let id = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw);
        // The process may have exited already.
        let _ = kill_process(id.expect("a child has an id"), signal);
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Waits for the process to exit.
    #[track_caller]
    pub fn wait(&mut self, timeout: Duration) -> ExitStatus {
        wait::until(&format!("{} exits", self.name), timeout, || self.ended())
    }

    /// The exit status, or `None` while the process runs.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child
            .try_wait()
            .expect("the child's status can be read")
    }

    /// Panics if the process has exited. Use it in polling loops to fail early.
    #[track_caller]
    pub fn must_run(&mut self) {
        if let Some(status) = self.ended() {
            panic!("{} ended ({status}):\n{}", self.name, self.log_tail());
        }
    }

    /// The PID.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The output so far.
    #[must_use]
    pub fn log(&self) -> String {
        let bytes = fs::read(&self.log).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn log_tail(&self) -> String {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(LOG_TAIL)..].join("\n")
    }

    fn assert_no_panic(&self) {
        // A log that is a device or a pipe has no end.
        if !self.name.starts_with("vigilmon") || !self.log.is_file() {
            return;
        }
        let log = self.log();
        let from_panic = log.lines().skip_while(|line| !line.contains(PANIC_MARKER));
        let lines: Vec<&str> = from_panic.take(LOG_TAIL).collect();
        assert!(
            lines.is_empty(),
            "{} logged a panic:\n{}",
            self.name,
            lines.join("\n")
        );
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            eprintln!(
                "---- the end of the log of {}:\n{}",
                self.name,
                self.log_tail()
            );
        } else {
            self.assert_no_panic();
        }
    }
}

//! Runs the `vigilmon` CLI as a user would.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

use crate::process::{Process, ProcessBuilder};
use crate::programs::Build;
use crate::{namespaces, programs};

/// The CLI, bound to a context file.
#[derive(Clone)]
pub struct Cli {
    build: Build,
    context: PathBuf,
    directory: PathBuf,
    within: Vec<OsString>,
    environment: Vec<(String, String)>,
}

/// Runs a command with no context file in its working or home directory.
#[must_use]
pub fn run_without_context(directory: &Path, arguments: &[&str]) -> Done {
    let output = ProcessBuilder::new(programs::vigilmon("vigilmon"))
        .args(arguments)
        .env("HOME", directory)
        .directory(directory)
        .within(&namespaces::without_installation(directory))
        .command()
        .output();
    Done::new(arguments, &output.expect("vigilmon can be started"))
}

/// The result of a finished command.
#[derive(Debug)]
pub struct Done {
    /// The command line.
    pub line: String,
    /// The exit code.
    pub code: i32,
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
}

impl Cli {
    /// Uses the coordinator in this context file.
    #[must_use]
    pub fn new(context: &Path, directory: &Path) -> Self {
        Self {
            build: Build::Current,
            context: context.to_owned(),
            directory: directory.to_owned(),
            within: vec![],
            environment: vec![],
        }
    }

    pub(crate) fn build(self, build: Build) -> Self {
        Self { build, ..self }
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Runs commands with a prefix, such as `nsenter`.
    #[must_use]
    pub fn within(self, prefix: &[OsString]) -> Self {
        Self {
            within: prefix.to_vec(),
            ..self
        }
    }

    #[must_use]
    pub fn run(&self, arguments: &[&str]) -> Done {
        let output = self.command(arguments).output();
        Done::new(arguments, &output.expect("vigilmon can be started"))
    }

    /// Builds a command, so that the caller can set its standard streams.
    #[must_use]
    pub fn command(&self, arguments: &[&str]) -> Command {
        let builder = ProcessBuilder::new(self.build.program("vigilmon"))
            .args(arguments)
            .env("VIGILMON_CONTEXT", &self.context)
            .env("TZ", "UTC")
            .directory(&self.directory)
            .within(&self.within);
        let set =
            |builder: ProcessBuilder, (name, value): &(String, String)| builder.env(name, value);
        self.environment.iter().fold(builder, set).command()
    }

    /// Starts a long-running command that writes its output to `out`.
    #[must_use]
    pub fn start(&self, arguments: &[&str], out: &Path) -> Process {
        ProcessBuilder::new(self.build.program("vigilmon"))
            .args(arguments)
            .env("VIGILMON_CONTEXT", &self.context)
            .env("TZ", "UTC")
            .directory(&self.directory)
            .within(&self.within)
            .start(out)
    }

    /// Runs a command that must succeed, and returns its stdout.
    #[track_caller]
    pub fn ok(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        assert_eq!(output.code, 0, "{output:#?}");
        output.out
    }

    /// Runs a command that must succeed with `-o json`, and parses its output.
    #[track_caller]
    #[must_use]
    pub fn json(&self, arguments: &[&str]) -> Value {
        let out = self.ok(&[arguments, &["-o", "json"]].concat());
        serde_json::from_str(&out).unwrap_or_else(|e| panic!("{arguments:?}: {e}: {out}"))
    }

    /// The rows of a list command.
    #[track_caller]
    #[must_use]
    pub fn rows(&self, arguments: &[&str]) -> Vec<Value> {
        match self.json(arguments) {
            Value::Array(rows) => rows,
            other => panic!("{arguments:?} prints an array, not {other}"),
        }
    }
}

impl Done {
    pub(crate) fn new(arguments: &[&str], output: &Output) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Self {
            line: arguments.join(" "),
            code: output.status.code().unwrap_or(-1),
            out: text(&output.stdout),
            err: text(&output.stderr),
        }
    }
}

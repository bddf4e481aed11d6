//! Runs `vigilmon up` or a standalone coordinator.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::cli::Cli;
use crate::database::Database;
use crate::process::{Process, ProcessBuilder};
use crate::programs::Build;
use crate::{background, ports, programs, wait};

/// The regions of the demo, which tests also get unless they specify others.
pub const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];

const START_TIMEOUT: Duration = Duration::from_secs(60);
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// Startup options.
#[derive(Clone)]
pub struct Options {
    build: Build,
    program: String,
    arguments: Vec<String>,
    environment: Vec<(String, String)>,
    within: Vec<OsString>,
    is_embedded: bool,
    has_default_region: bool,
}

impl Options {
    /// `vigilmon up`, with [`REGIONS`] in a new data directory.
    #[must_use]
    pub fn new() -> Self {
        let owners = std::env::var("VIGILMON_TEST_OWNERS");
        let owners = owners.map(|owners| ("VIGILMON_OWNERS".to_owned(), owners));
        Self {
            build: Build::Current,
            program: "vigilmon".to_owned(),
            arguments: vec![],
            environment: owners.into_iter().collect(),
            within: vec![],
            is_embedded: std::env::var("VIGILMON_TEST_STORE").as_deref() != Ok("postgres"),
            has_default_region: false,
        }
    }

    /// A standalone coordinator without agents. It may connect to loopback, where the tests'
    /// receivers are.
    #[must_use]
    pub fn coordinator() -> Self {
        let options = Self {
            program: "vigilmon-coordinator".to_owned(),
            ..Self::new()
        };
        options.args(&["--allow-net", "127.0.0.0/8"])
    }

    /// Selects the binaries, also those of its CLI and its agents.
    #[must_use]
    pub fn build(self, build: Build) -> Self {
        Self { build, ..self }
    }

    /// Uses the embedded stores even with `VIGILMON_TEST_STORE=postgres`.
    #[must_use]
    pub fn embedded(self) -> Self {
        Self {
            is_embedded: true,
            ..self
        }
    }

    /// Runs the region that a reader of the manual gets, instead of [`REGIONS`].
    #[must_use]
    pub fn default_region(self) -> Self {
        Self {
            has_default_region: true,
            ..self
        }
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// With an SMTP server that needs no login.
    #[must_use]
    pub fn smtp(self, mail: &crate::mail::MailServer) -> Self {
        self.env("VIGILMON_SMTP_URL", &mail.url())
            .env("VIGILMON_SMTP_FROM", "vigilmon@example.com")
    }

    /// Adds arguments.
    #[must_use]
    pub fn args(mut self, arguments: &[&str]) -> Self {
        self.arguments
            .extend(arguments.iter().map(|&argument| argument.to_owned()));
        self
    }

    /// Sets a command prefix, such as `nsenter`.
    #[must_use]
    pub fn within(self, prefix: &[OsString]) -> Self {
        Self {
            within: prefix.to_vec(),
            ..self
        }
    }

    /// Makes the process crash at this fault point.
    #[must_use]
    pub fn fault(mut self, point: &str) -> Self {
        self.program.push_str("-with-fault-points");
        self.env("VIGILMON_FAULT", point)
    }
}

impl Default for Options {
    fn default() -> Self {
        Self::new()
    }
}

/// A running `vigilmon up` or coordinator, with its own data directory.
pub struct Up {
    // Drop order: the process first, then the directory with its log.
    process: Process,
    database: Option<Database>,
    directory: TempDir,
    build: Build,
    http: u16,
    grpc: u16,
}

impl Up {
    /// Starts the process in an empty directory and waits until it is ready.
    #[must_use]
    pub fn start(options: &Options) -> Self {
        Self::start_in(
            TempDir::with_prefix("vigilmon-up-").expect("a temporary directory can be created"),
            options,
        )
    }

    /// Starts the process with `data` in this directory and waits until it is ready.
    #[must_use]
    pub fn start_in(directory: TempDir, options: &Options) -> Self {
        let (http, grpc) = (ports::free(), ports::free());
        let database = (!options.is_embedded).then(|| database_for(&data(directory.path())));
        let process = launch(directory.path(), http, grpc, options, database.as_ref());
        let mut up = Self {
            database,
            directory,
            build: options.build,
            http,
            grpc,
            process,
        };
        up.wait_until_ready();
        up
    }

    /// Starts a coordinator from a config file. `settings` builds the file from the HTTP and gRPC
    /// ports, and must set `data_dir` to `data`.
    #[must_use]
    pub fn start_from_file(settings: impl FnOnce(u16, u16) -> String) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-up-").expect("a temporary directory can be created");
        let (http, grpc) = (ports::free(), ports::free());
        let file = directory.path().join("coordinator.toml");
        std::fs::write(&file, settings(http, grpc)).expect("the file can be written");
        let process = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
            .args([OsString::from("--config"), file.into_os_string()])
            .directory("/")
            .start(&directory.path().join(format!("log-{http}")));
        let mut up = Self {
            process,
            database: None,
            directory,
            build: Build::Current,
            http,
            grpc,
        };
        up.wait_until_ready();
        up
    }

    /// Removes the demo's status page and the monitors that stay up when its site is broken.
    #[must_use]
    pub fn with_demo_site_only(self) -> Self {
        let cli = self.cli();
        for page in cli.rows(&["status-page", "list"]) {
            let name = page["name"].as_str().expect("a status page has a name");
            cli.ok(&["status-page", "remove", name]);
        }
        for name in ["demo-certificate", "demo-grpc", "demo-port"] {
            cli.ok(&["monitor", "remove", name]);
        }
        self
    }

    /// Restarts the process with the same data and ports, killing it first if necessary.
    pub fn start_again(&mut self, options: &Options) {
        self.process.kill();
        self.build = options.build;
        self.process = launch(
            self.directory.path(),
            self.http,
            self.grpc,
            options,
            self.database.as_ref(),
        );
        self.wait_until_ready();
    }

    /// Waits until `/health/ready` returns 200.
    #[track_caller]
    pub fn wait_until_ready(&mut self) {
        let url = format!("http://127.0.0.1:{}/health/ready", self.http);
        let process = &mut self.process;
        wait::until_true("the coordinator is ready", START_TIMEOUT, || {
            process.must_run();
            background::get(&url).is_some_and(|response| response.status == 200)
        });
    }

    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// Sends SIGTERM. Panics unless the process exits with 0 in time.
    #[track_caller]
    pub fn stop(&mut self) {
        self.process.signal(Signal::TERM);
        let status = self.process.wait(STOP_TIMEOUT);
        assert!(status.success(), "the process exited with {status}");
    }

    #[must_use]
    pub fn build(&self) -> Build {
        self.build
    }

    /// The working directory.
    #[must_use]
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// The data directory.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        data(self.directory.path())
    }

    /// The URL of a path on the HTTP port.
    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.http)
    }

    /// The address of its gRPC port.
    #[must_use]
    pub fn grpc(&self) -> String {
        format!("127.0.0.1:{}", self.grpc)
    }

    /// The parsed `context.toml`.
    #[must_use]
    pub fn context(&self) -> toml::Table {
        let text = std::fs::read_to_string(self.data().join("context.toml"));
        text.expect("context.toml is written at startup")
            .parse()
            .expect("context.toml is valid TOML")
    }

    /// The CA certificate file for the gRPC port.
    #[must_use]
    pub fn authority(&self) -> PathBuf {
        self.context()["ca_file"]
            .as_str()
            .expect("`ca_file` is a string")
            .into()
    }

    /// A CLI for this coordinator.
    #[must_use]
    pub fn cli(&self) -> Cli {
        Cli::new(&self.data().join("context.toml"), self.directory.path()).build(self.build)
    }
}

/// Creates a database, and copies the data directory's state into it if there is any.
fn database_for(data: &Path) -> Database {
    let database = Database::create();
    if data.join("state").exists() {
        let copy = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator")).args([
            "copy",
            "--to",
            &database.url(),
            "--from",
        ]);
        let output = copy
            .args([data])
            .command()
            .output()
            .expect("the command can be started");
        assert!(output.status.success(), "{output:?}");
    }
    database
}

fn data(directory: &Path) -> PathBuf {
    directory.join("data")
}

/// Starts a process with `data` in this directory, and does not wait until it is ready.
/// Port flags in `options` override the allocated ports.
#[must_use]
pub fn launch_in(directory: &Path, options: &Options) -> Process {
    launch(directory, ports::free(), ports::free(), options, None)
}

fn launch(
    directory: &Path,
    http: u16,
    grpc: u16,
    options: &Options,
    database: Option<&Database>,
) -> Process {
    let log = directory.join(format!("log-{http}"));
    let has_flag = |flag: &str| options.arguments.iter().any(|argument| argument == flag);
    let is_standalone = options.program.starts_with("vigilmon-coordinator");
    let all_in_one: &[&str] = if is_standalone { &[] } else { &["up"] };
    let mut builder = ProcessBuilder::new(options.build.program(&options.program))
        .args(all_in_one)
        .args(&options.arguments)
        .directory(directory)
        .within(&options.within);
    let is_new = !data(directory).join("agents.toml").exists();
    if !is_standalone && is_new && !options.has_default_region {
        // The flag and the variable in `options` override this.
        builder = builder.env("VIGILMON_REGIONS", REGIONS.join(","));
    }
    let http = format!("127.0.0.1:{http}");
    let grpc = format!("127.0.0.1:{grpc}");
    let data = data(directory).into_os_string();
    for (flag, value) in [
        ("--http", http.into()),
        ("--grpc", grpc.into()),
        ("--data", data),
    ] {
        if !has_flag(flag) {
            builder = builder.args([OsString::from(flag), value]);
        }
    }
    if let Some(database) = database {
        builder = builder.env("VIGILMON_STORE", database.url());
    }
    for (name, value) in &options.environment {
        builder = builder.env(name, value);
    }
    builder.start(&log)
}

//! Runs `vigilmon-agent` as a region's operator would.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::programs::Build;
use crate::up::Up;

const PROGRAM: &str = "vigilmon-agent";

/// An agent in its own process.
pub struct Agent {
    // Drop order: the process first, then the directory with its log.
    process: Process,
    directory: TempDir,
    build: Build,
    token: String,
    grpc: Vec<String>,
    ca_file: std::path::PathBuf,
    region: String,
    environment: Vec<(String, OsString)>,
}

impl Agent {
    /// Creates the region and a token, and starts an agent with it.
    #[must_use]
    pub fn start(up: &Up, region: &str) -> Self {
        Self::start_with(up, region, &[] as &[(&str, &str)])
    }

    /// Like [`Agent::start`], with environment variables.
    #[must_use]
    pub fn start_with(up: &Up, region: &str, environment: &[(&str, impl AsRef<OsStr>)]) -> Self {
        Self::start_build(up, up.build(), region, environment)
    }

    /// Like [`Agent::start_with`], but the build can differ from the coordinator's.
    #[must_use]
    pub fn start_build(
        up: &Up,
        build: Build,
        region: &str,
        environment: &[(&str, impl AsRef<OsStr>)],
    ) -> Self {
        let environment: Vec<(String, OsString)> = environment
            .iter()
            .map(|(name, value)| ((*name).to_owned(), value.as_ref().to_owned()))
            .collect();
        Self::enroll_build(&[up], build, "default", region, environment)
    }

    /// Starts an agent that tries several coordinators in this order.
    #[must_use]
    pub fn start_at(
        coordinators: &[&Up],
        region: &str,
        environment: Vec<(String, OsString)>,
    ) -> Self {
        Self::enroll(coordinators, "default", region, environment)
    }

    /// Starts an agent in a region of this project.
    #[must_use]
    pub fn start_in_project(up: &Up, project: &str, region: &str) -> Self {
        Self::enroll(&[up], project, region, Vec::new())
    }

    /// Starts an agent in a region of this project, with environment variables.
    #[must_use]
    pub fn enroll(
        coordinators: &[&Up],
        project: &str,
        region: &str,
        environment: Vec<(String, OsString)>,
    ) -> Self {
        let build = coordinators[0].build();
        Self::enroll_build(coordinators, build, project, region, environment)
    }

    fn enroll_build(
        coordinators: &[&Up],
        build: Build,
        project: &str,
        region: &str,
        environment: Vec<(String, OsString)>,
    ) -> Self {
        let up = coordinators[0];
        // Unlike one that a token creates, this region is a default region before its agent connects.
        // The command fails if the region exists.
        let _ = up
            .cli()
            .run(&["--project", project, "region", "add", region]);
        let add = [
            "--project",
            project,
            "agent",
            "token",
            "add",
            "--region",
            region,
        ];
        let created = up.cli().json(&add);
        let token = created["token"]
            .as_str()
            .expect("the token is printed once")
            .to_owned();
        let directory =
            TempDir::with_prefix("vigilmon-agent-").expect("a temporary directory can be created");
        let ca_file = up.authority();
        let grpc: Vec<String> = coordinators.iter().map(|up| up.grpc()).collect();
        let process = launch(
            ProcessBuilder::new(build.program(PROGRAM)),
            directory.path(),
            &grpc,
            &ca_file,
            region,
            &token,
            &environment,
        );
        Self {
            directory,
            build,
            token,
            grpc,
            ca_file,
            region: region.to_owned(),
            environment,
            process,
        }
    }

    /// Like [`Agent::start`], with a config file.
    #[must_use]
    pub fn start_from_file(up: &Up, region: &str) -> Self {
        let _ = up.cli().run(&["region", "add", region]);
        let created = up.cli().ok(&["agent", "token", "add", "--region", region]);
        let directory =
            TempDir::with_prefix("vigilmon-agent-").expect("a temporary directory can be created");
        let (file, token) = (
            directory.path().join("agent.toml"),
            created.trim().to_owned(),
        );
        let ca_file = up.authority();
        let settings = format!(
            "coordinator = [\"https://{}\"]\nregion = \"{region}\"\nname = \"{region}-1\"\n\
             ca_file = \"{}\"\ntoken_file = \"agent.token\"\n[addresses]\nallow = [\"127.0.0.0/8\"]\n",
            up.grpc(),
            ca_file.display()
        );
        std::fs::write(directory.path().join("agent.token"), &created)
            .expect("a file can be written");
        std::fs::write(&file, settings).expect("a file can be written");
        let process = ProcessBuilder::new(up.build().program(PROGRAM))
            .args([OsStr::new("--config"), file.as_os_str()])
            .directory("/")
            .start(&directory.path().join("log"));
        Self {
            process,
            directory,
            build: up.build(),
            token,
            grpc: vec![up.grpc()],
            ca_file,
            region: region.to_owned(),
            environment: vec![],
        }
    }

    /// Starts a second process with the same name and token.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-agent-").expect("a directory can be created");
        let process = launch(
            ProcessBuilder::new(self.build.program(PROGRAM)),
            directory.path(),
            &self.grpc,
            &self.ca_file,
            &self.region,
            &self.token,
            &self.environment,
        );
        Self {
            process,
            directory,
            build: self.build,
            token: self.token.clone(),
            grpc: self.grpc.clone(),
            ca_file: self.ca_file.clone(),
            region: self.region.clone(),
            environment: self.environment.clone(),
        }
    }

    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// Restarts the agent, killing it first if necessary.
    pub fn start_again(&mut self) {
        self.start_again_within(&[]);
    }

    /// Like [`Agent::start_again`], through a command such as `prlimit`.
    pub fn start_again_within(&mut self, prefix: &[OsString]) {
        self.process.kill();
        let directory = self.directory.path();
        self.process = launch(
            ProcessBuilder::new(self.build.program(PROGRAM)).within(prefix),
            directory,
            &self.grpc,
            &self.ca_file,
            &self.region,
            &self.token,
            &self.environment,
        );
    }
}

fn launch(
    builder: ProcessBuilder,
    directory: &Path,
    grpc: &[String],
    ca_file: &Path,
    region: &str,
    token: &str,
    environment: &[(String, OsString)],
) -> Process {
    let environment = environment.iter();
    environment
        .fold(builder, |builder, (name, value)| builder.env(name, value))
        .args(
            grpc.iter()
                .map(|one| format!("--coordinator=https://{one}")),
        )
        .args(["--region", region])
        .args(["--allow-net", "127.0.0.0/8", "--ca-file"])
        .args([ca_file])
        .env("VIGILMON_AGENT_TOKEN", token)
        .directory(directory)
        .start(&directory.join("log"))
}

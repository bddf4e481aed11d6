//! `vigilmon-agent`, as the operator of a region starts it.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use tempfile::TempDir;

use crate::process::{Plan, Process};
use crate::programs;
use crate::up::Up;

/// An agent of its own process.
pub struct Agent {
    // Dropped in this order: the process first, then the folder with its log.
    process: Process,
    folder: TempDir,
    token: String,
    grpc: Vec<String>,
    authority: std::path::PathBuf,
    region: String,
    environment: Vec<(String, OsString)>,
}

impl Agent {
    /// Asks for a token and starts an agent with it; its region comes to be by that.
    #[must_use]
    pub fn start(up: &Up, region: &str) -> Self {
        Self::start_with(up, region, &[] as &[(&str, &str)])
    }

    /// As [`Agent::start`], with variables of the environment.
    #[must_use]
    pub fn start_with(up: &Up, region: &str, environment: &[(&str, impl AsRef<OsStr>)]) -> Self {
        let environment: Vec<(String, OsString)> = environment
            .iter()
            .map(|(name, value)| ((*name).to_owned(), value.as_ref().to_owned()))
            .collect();
        Self::start_at(&[up], region, environment)
    }

    /// The same with several coordinators, which it tries in this order.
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

    fn enroll(
        coordinators: &[&Up],
        project: &str,
        region: &str,
        environment: Vec<(String, OsString)>,
    ) -> Self {
        let up = coordinators[0];
        let add = [
            "--project",
            project,
            "agent",
            "token",
            "add",
            "--region",
            region,
        ];
        let made = up.cli().json(&add);
        let token = made["token"]
            .as_str()
            .expect("the token is printed once")
            .to_owned();
        let folder = TempDir::with_prefix("vigilmon-agent-").expect("a folder can be made");
        let authority = up.authority();
        let grpc: Vec<String> = coordinators.iter().map(|up| up.grpc()).collect();
        let process = launch(
            folder.path(),
            &grpc,
            &authority,
            region,
            &token,
            &environment,
        );
        Self {
            folder,
            token,
            grpc,
            authority,
            region: region.to_owned(),
            environment,
            process,
        }
    }

    /// As [`Agent::start`], from a file of settings.
    #[must_use]
    pub fn start_from_file(up: &Up, region: &str) -> Self {
        let made = up.cli().ok(&["agent", "token", "add", "--region", region]);
        let folder = TempDir::with_prefix("vigilmon-agent-").expect("a folder can be made");
        let (file, token) = (folder.path().join("agent.toml"), made.trim().to_owned());
        let authority = up.authority();
        let settings = format!(
            "coordinator = [\"https://{}\"]\nregion = \"{region}\"\nname = \"{region}-1\"\n\
             ca_file = \"{}\"\ntoken_file = \"agent.token\"\n[addresses]\nallow = [\"127.0.0.0/8\"]\n",
            up.grpc(),
            authority.display()
        );
        std::fs::write(folder.path().join("agent.token"), &made).expect("a file can be written");
        std::fs::write(&file, settings).expect("a file can be written");
        let process = Plan::new(programs::vigilmon("vigilmon-agent"))
            .args([OsStr::new("--config"), file.as_os_str()])
            .folder("/")
            .start(&folder.path().join("log"));
        Self {
            process,
            folder,
            token,
            grpc: vec![up.grpc()],
            authority,
            region: region.to_owned(),
            environment: vec![],
        }
    }

    /// Starts a second process with the same name and token.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        let folder = TempDir::with_prefix("vigilmon-agent-").expect("a directory can be created");
        let process = launch(
            folder.path(),
            &self.grpc,
            &self.authority,
            &self.region,
            &self.token,
            &self.environment,
        );
        Self {
            process,
            folder,
            token: self.token.clone(),
            grpc: self.grpc.clone(),
            authority: self.authority.clone(),
            region: self.region.clone(),
            environment: self.environment.clone(),
        }
    }

    /// The process itself.
    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// Starts it again, after it has ended.
    pub fn start_again(&mut self) {
        self.process.kill();
        let folder = self.folder.path();
        self.process = launch(
            folder,
            &self.grpc,
            &self.authority,
            &self.region,
            &self.token,
            &self.environment,
        );
    }
}

fn launch(
    folder: &Path,
    grpc: &[String],
    authority: &Path,
    region: &str,
    token: &str,
    environment: &[(String, OsString)],
) -> Process {
    let plan = Plan::new(programs::vigilmon("vigilmon-agent"));
    let environment = environment.iter();
    environment
        .fold(plan, |plan, (name, value)| plan.env(name, value))
        .args(
            grpc.iter()
                .map(|one| format!("--coordinator=https://{one}")),
        )
        .args(["--region", region])
        .args(["--allow-net", "127.0.0.0/8", "--ca-file"])
        .args([authority])
        .env("VIGILMON_AGENT_TOKEN", token)
        .folder(folder)
        .start(&folder.join("log"))
}

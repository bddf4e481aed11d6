//! A user's Docker host: Podman behind a `docker` command, and the checks that the tests share.

use std::time::Duration;

use serde_json::Value;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::{docs, wait};

use super::podman::{Podman, finish, succeeded};

pub(super) const TIMEOUT: Duration = Duration::from_secs(90);
pub(super) const PAGE: &str = "operations/docker.md";

const DOCKER: &str = r#"if [ "$1" = compose ]; then shift; exec docker-compose "$@"; fi
exec podman "$@""#;

pub(super) struct Host {
    pub(super) podman: Podman,
}

impl Host {
    pub(super) fn start() -> Self {
        let podman = Podman::start();
        podman.install_script("docker", DOCKER);
        Self { podman }
    }

    /// Serves the Docker API, which Compose and discovery use.
    pub(super) fn start_api(&self) -> Process {
        let directory = self.podman.directory();
        let service = ["system", "service", "--time=0", &self.socket()];
        let service = self.podman.plan("podman").args(service);
        let mut service = service.start(&directory.join("api.log"));
        wait::until_true("Podman's API listens", TIMEOUT, || {
            service.must_run();
            directory.join("api.sock").exists()
        });
        service
    }

    fn socket(&self) -> String {
        format!("unix://{}/api.sock", self.podman.directory().display())
    }

    /// A shell script that runs in the host's directory.
    pub(super) fn script(&self, script: &str) -> ProcessBuilder {
        let directory = self.podman.directory();
        let path = std::env::var("PATH").unwrap();
        self.podman
            .plan("sh")
            .args(["-euc", script])
            .env("PATH", format!("{}/bin:{path}", directory.display()))
            .env("DOCKER_HOST", self.socket())
            .directory(directory)
    }

    /// Runs a shell script that must succeed, and returns its trimmed output.
    #[track_caller]
    pub(super) fn sh(&self, script: &str) -> String {
        succeeded(finish(self.script(script).command()))
    }

    /// Runs the image's health check once. Podman schedules it only under systemd.
    pub(super) fn is_healthy(&self, container: &str) -> bool {
        self.podman.run(&["healthcheck", "run", container]).code == 0
    }

    #[track_caller]
    pub(super) fn wait_until_healthy(&self, container: &str) {
        let what = format!("{container} is healthy");
        wait::until_true_slow(&what, TIMEOUT, || self.is_healthy(container));
    }

    /// Runs the CLI in a container, and returns the rows that it lists.
    #[track_caller]
    pub(super) fn rows(&self, container: &str, command: &str) -> Vec<Value> {
        let json = self.sh(&format!(
            "docker exec {container} vigilmon {command} -o json"
        ));
        serde_json::from_str(&json).unwrap()
    }

    /// One string field of every listed row, sorted.
    #[track_caller]
    pub(super) fn column(&self, container: &str, command: &str, field: &str) -> Vec<String> {
        let rows = self.rows(container, command);
        let text = |row: &Value| row[field].as_str().unwrap().to_owned();
        let mut values: Vec<String> = rows.iter().map(text).collect();
        values.sort();
        values
    }

    /// Waits until these agents are connected. Fails if any other agent is registered, such as an
    /// earlier identity of one of them.
    #[track_caller]
    pub(super) fn wait_for_agents(&self, container: &str, names: &[&str]) {
        wait::until_true_slow(&format!("{names:?} are connected"), TIMEOUT, || {
            let states = self.column(container, "agent list", "state");
            states.iter().filter(|state| *state == "connected").count() == names.len()
        });
        assert_eq!(self.column(container, "agent list", "name"), names);
    }

    /// Adds a monitor that checks the target every second in all regions.
    #[track_caller]
    pub(super) fn add_monitor(&self, container: &str, name: &str, target: &Target) {
        let url = self.podman.expose(&target.url());
        self.sh(&format!(
            "docker exec {container} vigilmon monitor add {name} --http {url} --every 1s --timeout 1s"
        ));
    }

    /// Adds a channel and a monitor, breaks the target, and waits for the alert and its resolution.
    #[track_caller]
    pub(super) fn assert_alerts(&self, container: &str, regions: &[&str]) {
        let (target, receiver) = (Target::start(), Receiver::start());
        let webhook = self.podman.expose(&receiver.url("alerts"));
        self.sh(&format!(
            "docker exec {container} vigilmon channel add alerts --webhook {webhook} --secret {SECRET}"
        ));
        self.add_monitor(container, "shop", &target);
        target.wait_for_hits(regions, 1, TIMEOUT);
        for (status, event) in [(503, "incident.opened"), (200, "incident.resolved")] {
            target.behave(Behaviour::status(status));
            receiver.wait_for("alerts", event, TIMEOUT, |delivery| {
                delivery.kind() == event && delivery.monitor() == "shop"
            });
        }
    }

    /// Follows a sign-in link as a browser on the host does, and returns the dashboard's HTML.
    #[track_caller]
    pub(super) fn sign_in(&self, link: &str) -> String {
        let (origin, _) = link.split_once("/sign-in/").expect("a sign-in link");
        self.sh(&format!(
            "curl -fsSL --cookie-jar cookies --header 'Origin: {origin}' --data to=%2F '{link}'"
        ))
    }

    #[track_caller]
    pub(super) fn assert_no_secrets_in_logs(&self) {
        for container in self.podman.containers() {
            let log = self.podman.logs(&container);
            for marker in ["vta_", "vtj_", "vtk_", "/sign-in/"] {
                // A hint may name a prefix, but no secret may follow it.
                let leaks = log.split(marker).skip(1).any(|rest| {
                    rest.starts_with(|next: char| {
                        next.is_ascii_alphanumeric() || "-_".contains(next)
                    })
                });
                assert!(!leaks, "the log of {container} contains {marker}");
            }
        }
    }
}

/// The first `sh` block below a heading of the Docker page.
#[track_caller]
pub(super) fn documented(heading: &str) -> String {
    let page = docs::page(PAGE);
    let (_, section) = page.split_once(&format!("# {heading}\n")).expect(heading);
    let section = section.split("\n#").next().unwrap();
    let (_, block) = section.split_once("```sh\n").expect(heading);
    block.split("```").next().unwrap().to_owned()
}

//! An agent that restarts while the coordinator is unavailable.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;
use vigilmon_tests::disk::SmallDisk;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{ports, programs, wait};

use crate::fixture::WAIT_TIMEOUT;

const REGION: &str = "eu-west";
const PASSWORD: &str = "hunter2";
const DISCARDING: &str = "discarding a saved file";
const CANNOT_USE: &str = "cannot use local storage";

/// An agent's installation: a join token and a data directory.
struct Host {
    directory: TempDir,
    data: PathBuf,
    metrics: u16,
    within: Vec<OsString>,
}

impl Host {
    fn new(up: &Up, region: &str) -> Self {
        let directory = TempDir::with_prefix("vigilmon-agent-").unwrap();
        let host = Self {
            data: directory.path().join("data"),
            directory,
            metrics: ports::free(),
            within: Vec::new(),
        };
        host.install_token(up, region);
        host
    }

    fn token_file(&self) -> PathBuf {
        self.directory.path().join("agent.token")
    }

    fn install_token(&self, up: &Up, region: &str) {
        let add = ["agent", "token", "add", "--region", region];
        let address = format!("https://{}", up.grpc());
        let join = ["--join", "--address", &address];
        let token = up.cli().ok(&[&add[..], &join].concat());
        fs::write(self.token_file(), token).unwrap();
    }

    fn plan(&self) -> ProcessBuilder {
        ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
            .env("VIGILMON_AGENT_TOKEN_FILE", self.token_file())
            .env("VIGILMON_NAME", "probe")
            .env("VIGILMON_ALLOW_NET", "127.0.0.0/8")
            .env("VIGILMON_METRICS", format!("127.0.0.1:{}", self.metrics))
            .env("STATE_DIRECTORY", &self.data)
            .within(&self.within)
    }

    /// Each process has its own log.
    fn run(&self, builder: &ProcessBuilder) -> Process {
        let log = self.directory.path().join("log");
        let _ = fs::remove_file(&log);
        builder.start(&log)
    }

    fn start(&self) -> Process {
        self.run(&self.plan())
    }

    #[track_caller]
    fn wait_for_file(&self, name: &str, exists: bool) {
        wait::until_true(&format!("{name} exists: {exists}"), WAIT_TIMEOUT, || {
            self.data.join(name).exists() == exists
        });
    }
}

#[track_caller]
fn wait_for_log(process: &Process, text: &str) {
    wait::until_true(text, WAIT_TIMEOUT, || process.log().contains(text));
}

#[track_caller]
fn stop(process: &mut Process) {
    process.signal(Signal::TERM);
    assert!(process.wait(WAIT_TIMEOUT).success(), "{}", process.log());
}

fn add_monitor(up: &Up) -> Target {
    let target = Target::start();
    let (url, header) = (target.url(), format!("Authorization: Bearer {PASSWORD}"));
    let add = ["monitor", "add", "site", "--http", &url];
    let options = ["--every", "1s", "--timeout", "1s", "--header", &header];
    // One slow response on a loaded machine must not open an incident.
    up.cli()
        .ok(&[&add[..], &options, &["--failures", "4"]].concat());
    target
}

/// A coordinator, and a connected agent that has saved its one monitor.
fn connected() -> (Up, Host, Target, Process) {
    let up = Up::start(&Options::coordinator());
    let host = Host::new(&up, REGION);
    let target = add_monitor(&up);
    let agent = host.start();
    host.wait_for_file("assignment", true);
    wait_for_log(&agent, "session established");
    (up, host, target, agent)
}

/// The slot and latency of each failed check, including timeouts, which replace the expected status
/// on a loaded machine. The start time is omitted: the coordinator derives it from the time of
/// delivery, so it varies by a few milliseconds if a result is delivered again.
fn failed_results(up: &Up) -> Vec<[Value; 2]> {
    let list = ["monitor", "results", "site", "--since", "1h"];
    let results = up.cli().rows(&list).into_iter();
    results
        .filter(|result| result["outcome"] == "down")
        .map(|result| ["slot_at", "latency_ms"].map(|field| result[field].clone()))
        .collect()
}

fn is_plaintext(file: &Path, text: &str) -> bool {
    String::from_utf8_lossy(&fs::read(file).unwrap()).contains(text)
}

#[test]
fn results_from_several_restarts_during_an_outage_are_stored_once_and_do_not_vote() {
    let (mut up, host, target, mut agent) = connected();
    stop(&mut agent);
    assert!(!is_plaintext(&host.data.join("assignment"), PASSWORD));
    up.process().kill();

    target.behave(Behaviour::status(503));
    let mut agent = host.start();
    target.wait_for_hits(&[REGION], 5, WAIT_TIMEOUT);
    stop(&mut agent);
    let hit = target.hits().pop().unwrap();
    assert_eq!(hit.headers["authorization"], format!("Bearer {PASSWORD}"));
    let saved = fs::read(host.data.join("results")).unwrap();

    target.behave(Behaviour::healthy());
    let mut agent = host.start();
    target.wait_for_hits(&[REGION], 1, WAIT_TIMEOUT);
    agent.kill();
    let mut agent = host.start();
    target.wait_for_hits(&[REGION], 1, WAIT_TIMEOUT);
    up.start_again(&Options::coordinator());
    host.wait_for_file("results", false);
    // The first check after a restart can repeat the slot of the last one before it.
    let failures = failed_results(&up);
    assert!(failures.len() >= 4, "{failures:?}");

    // As if the agent had crashed between delivering the results and deleting the file.
    stop(&mut agent);
    fs::write(host.data.join("results"), saved).unwrap();
    let agent = host.start();
    host.wait_for_file("results", false);
    assert!(!agent.log().contains(DISCARDING), "{}", agent.log());
    let mut stored = failed_results(&up);
    stored.retain(|result| failures.contains(result));
    assert_eq!(stored, failures);
    let incidents = up.cli().rows(&["incident", "list", "--monitor", "site"]);
    assert!(incidents.is_empty(), "{incidents:?}");
}

#[test]
fn a_killed_agent_restores_its_state_under_the_current_address_policy() {
    let (mut up, host, _target, mut agent) = connected();
    up.process().kill();
    host.wait_for_file("results", true);
    agent.kill();
    let agent = host.run(&host.plan().env("VIGILMON_ALLOW_NET", ""));
    wait_for_log(&agent, "monitor rejected");
    let log = agent.log();
    assert!(log.contains("checking saved monitors"), "{log}");
    assert!(
        log.contains("results=") && !log.contains("results=0"),
        "{log}"
    );
}

#[test]
fn a_token_that_was_revoked_while_the_agent_was_stopped_deletes_the_assignment() {
    let (up, host, _target, mut agent) = connected();
    stop(&mut agent);
    let tokens = up.cli().rows(&["agent", "token", "list"]);
    let id = tokens[0]["id"].as_str().unwrap();
    up.cli().ok(&["agent", "token", "revoke", id]);
    let agent = host.start();
    host.wait_for_file("assignment", false);
    wait_for_log(&agent, "coordinator rejected this agent");
    let log = agent.log();
    assert!(!log.contains("checking saved monitors"), "{log}");
}

#[test]
fn a_revoked_agent_logs_one_error_and_never_checks_its_saved_monitors() {
    let (up, host, _target, mut agent) = connected();
    let assignment = host.data.join("assignment");
    let saved = fs::read(&assignment).unwrap();
    up.cli().ok(&["agent", "revoke", "probe"]);
    assert_eq!(agent.wait(WAIT_TIMEOUT).code(), Some(1));
    let log = agent.log();
    let (_, end) = log.split_once("is closing the session").unwrap();
    assert_eq!(
        (end.matches("ERROR").count(), end.matches("WARN").count()),
        (1, 0),
        "{log}"
    );
    assert!(
        end.contains("was revoked") && end.contains("--join"),
        "{log}"
    );

    // As if the agent had been stopped during the revocation.
    fs::write(&assignment, saved).unwrap();
    let agent = host.start();
    host.wait_for_file("assignment", false);
    wait_for_log(&agent, "was revoked; start it with");
    let log = agent.log();
    assert!(!log.contains("checking saved monitors"), "{log}");
}

#[test]
fn saved_files_follow_a_reloaded_join_token_and_are_discarded_under_another_name() {
    let (mut up, host, target, mut agent) = connected();
    for flag in ["--check-config", "--health"] {
        let status = host.plan().args([flag]).command().status().unwrap();
        assert!(status.success(), "{flag}");
    }
    host.install_token(&up, "us-east");
    agent.signal(Signal::HUP);
    wait_for_log(&agent, "restart the agent to use it");
    host.install_token(&up, REGION);
    agent.signal(Signal::HUP);
    wait::until_true("a session with the new token", WAIT_TIMEOUT, || {
        agent.log().matches("session established").count() >= 2
    });
    target.wait_for_hits(&[REGION], 2, WAIT_TIMEOUT);
    stop(&mut agent);
    up.process().kill();

    let mut agent = host.start();
    wait_for_log(&agent, "checking saved monitors");
    agent.kill();
    let agent = host.run(&host.plan().env("VIGILMON_NAME", "other"));
    host.wait_for_file("assignment", false);
    wait_for_log(&agent, "another token or agent name");
}

#[test]
fn an_unusable_directory_causes_one_warning_and_does_not_stop_checks() {
    let up = Up::start(&Options::coordinator());
    let regions = ["owner", "shared", "file", "full"];
    let [owner, mut shared, file, mut full] = regions.map(|region| Host::new(&up, region));
    shared.data.clone_from(&owner.data);
    fs::write(&file.data, "").unwrap();
    fs::create_dir(&full.data).unwrap();
    let disk = SmallDisk::mount(&full.data, 1 << 16, &full.directory.path().join("disk.log"));
    disk.fill();
    full.within = disk.enter();
    let target = add_monitor(&up);
    let first = owner.start();
    wait_for_log(&first, "local storage loaded");
    let agents = [
        (shared.start(), "its own --data directory"),
        (file.start(), "is not a directory"),
        (full.start(), "free up space"),
    ];
    target.wait_for_hits(&regions, 2, WAIT_TIMEOUT);
    for (mut agent, fix) in agents {
        // Stopping attempts further writes.
        stop(&mut agent);
        let log = agent.log();
        assert_eq!(log.matches(CANNOT_USE).count(), 1, "{log}");
        assert!(log.contains(fix), "{log}");
    }
    assert!(!first.log().contains(CANNOT_USE));
}

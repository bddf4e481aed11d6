//! The error messages and shutdown of the `vigilmon-agent` binary.

use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::words;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::{programs, wait};

use crate::fixture::{Fixture, WAIT_TIMEOUT};

/// A graceful shutdown takes at most five seconds.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

fn start(directory: &TempDir, arguments: &[&str], token: Option<&str>) -> Process {
    let builder = ProcessBuilder::new(programs::vigilmon("vigilmon-agent")).args(arguments);
    let builder = match token {
        Some(token) => builder.env("VIGILMON_AGENT_TOKEN", token),
        None => builder,
    };
    builder.start(&directory.path().join("log"))
}

fn wait_for_log(process: &Process, text: &str) {
    wait::until_true(text, WAIT_TIMEOUT, || process.log().contains(text));
}

#[test]
fn all_invalid_agent_flags_are_reported_before_startup() {
    let directory = TempDir::with_prefix("vigilmon-agent-").unwrap();
    let flags = words("--coordinator=http://h --region=EU --name=p-1 --allow-net=fish --checks=0");
    let mut process = start(&directory, &flags, None);
    assert_eq!(process.wait(EXIT_TIMEOUT).code(), Some(2));
    let log = process.log();
    for flag in [
        "--coordinator",
        "--region",
        "--token-file",
        "--allow-net",
        "--checks",
    ] {
        assert!(log.contains(flag), "`{flag}` is missing in:\n{log}");
    }
}

#[test]
fn an_agent_logs_why_it_cannot_connect_and_retries() {
    let directory = TempDir::with_prefix("vigilmon-agent-").unwrap();
    let closed_port = format!(
        "--coordinator=https://127.0.0.1:{}",
        vigilmon_tests::ports::free()
    );
    let flags = [closed_port.as_str(), "--region=eu-west", "--name=p-1"];
    let mut process = start(&directory, &flags, Some("vta_hunter2"));
    wait_for_log(&process, "cannot reach the coordinator");
    process.must_run();
    assert!(!process.log().contains("hunter2"));
    process.signal(Signal::TERM);
    assert_eq!(process.wait(EXIT_TIMEOUT).code(), Some(0));
}

#[test]
fn a_rejected_token_is_logged_and_a_running_agent_stops_gracefully() {
    let fixture = Fixture::start();
    let directory = TempDir::with_prefix("vigilmon-agent-").unwrap();
    let coordinator = format!("--coordinator=https://{}", fixture.up.grpc());
    let ca_file = format!("--ca-file={}", fixture.up.data().join("ca.pem").display());
    let flags = [
        coordinator.as_str(),
        &ca_file,
        "--region=sa-east",
        "--name=p-1",
    ];
    let mut process = start(&directory, &flags, Some("vta_hunter2"));
    wait_for_log(&process, "coordinator rejected this agent");
    process.must_run();

    let mut agent = Agent::start(&fixture.up, "sa-east");
    wait_for_log(agent.process(), "session established");
    agent.process().signal(Signal::TERM);
    assert_eq!(agent.process().wait(EXIT_TIMEOUT).code(), Some(0));
}

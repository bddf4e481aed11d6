//! Each check type against a real server, and the helpers that those tests share.

mod addresses;
mod certificate_chains;
mod client_certificates;
mod databases;
mod dns;
mod domain;
mod dual_stack;
mod intermediaries;
mod invert;
mod keywords;
mod kinds;
mod mail;
mod mqtt;
mod multistep;
mod multistep_editing;
mod network_path;
mod oauth;
mod options;
pub(crate) mod ping;
mod renewals;
mod request_bodies;
mod resolution;
mod script;
mod script_recipes;
mod secrets;
mod ssh;
mod udp;
mod viewers;
mod websocket;

use std::time::Duration;

use serde_json::Value;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::wait;

use crate::fixture::Fixture;

const CONCURRENT_CASES: usize = 6;
const RESULT_TIMEOUT: Duration = Duration::from_secs(60);

/// Adds a monitor that is checked every second, and waits until it is up.
#[track_caller]
pub(crate) fn add_monitor(fixture: &Fixture, name: &str, flags: &[&str]) {
    let add = ["monitor", "add", name, "--every", "1s"];
    fixture.cli.ok(&[&add, flags].concat());
    fixture.wait_for_status(name, "up");
}

/// Runs `monitor check` in one region, and returns its result.
#[track_caller]
pub(crate) fn check(cli: &Cli, flags: &[&str]) -> Value {
    let command = ["monitor", "check", "-o", "json", "--regions", REGIONS[0]];
    let done = cli.run(&[&command, flags].concat());
    let rows: Vec<Value> = serde_json::from_str(&done.out).unwrap_or_default();
    assert_eq!(rows.len(), 1, "{done:#?}");
    rows[0].clone()
}

/// Whether the agent discarded the check because it was short of CPU, so that it must be repeated.
/// Panics if the check panicked or hung, which has the same reason code.
#[track_caller]
pub(crate) fn is_overloaded(result: &Value) -> bool {
    const INTERNAL_ERRORS: [&str; 2] = [
        "the check failed with an internal error",
        "the check did not finish and was aborted",
    ];
    let text = result["reason"]["text"].as_str().unwrap_or_default();
    assert!(!INTERNAL_ERRORS.contains(&text), "{result}");
    result["reason"]["code"] == "agent_overload"
}

/// The flags of a check and its expected result.
#[derive(Debug)]
pub(crate) struct Case {
    flags: Vec<String>,
    outcome: &'static str,
    code: Option<&'static str>,
    present: Vec<String>,
    absent: Vec<String>,
}

impl Case {
    pub(crate) fn up(flags: &[&str]) -> Self {
        Self::new(flags, "up", None)
    }

    pub(crate) fn down(flags: &[&str], code: &'static str) -> Self {
        Self::new(flags, "down", Some(code))
    }

    pub(crate) fn inconclusive(flags: &[&str], code: &'static str) -> Self {
        Self::new(flags, "inconclusive", Some(code))
    }

    fn new(flags: &[&str], outcome: &'static str, code: Option<&'static str>) -> Self {
        Self {
            flags: flags.iter().map(ToString::to_string).collect(),
            outcome,
            code,
            present: Vec::new(),
            absent: Vec::new(),
        }
    }

    /// Requires a text anywhere in the JSON result.
    pub(crate) fn containing(mut self, text: &str) -> Self {
        self.present.push(text.to_owned());
        self
    }

    /// Forbids a text anywhere in the JSON result.
    pub(crate) fn without(mut self, text: &str) -> Self {
        self.absent.push(text.to_owned());
        self
    }

    /// Runs the check, and describes its result if that is not the expected one.
    fn mismatch(&self, cli: &Cli) -> Option<String> {
        let flags: Vec<&str> = self.flags.iter().map(String::as_str).collect();
        let mut result = Value::Null;
        wait::until_true("the agent completes the check", RESULT_TIMEOUT, || {
            result = check(cli, &flags);
            !is_overloaded(&result)
        });
        let text = result.to_string();
        let is_expected = result["outcome"] == self.outcome
            && result["reason"]["code"].as_str() == self.code
            && self.present.iter().all(|part| text.contains(part))
            && !self.absent.iter().any(|part| text.contains(part));
        (!is_expected).then(|| format!("{self:?}\n  returned {text}"))
    }
}

/// Runs the cases concurrently, and reports all that fail.
#[track_caller]
pub(crate) fn assert_cases(cli: &Cli, cases: &[Case]) {
    let mut mismatches = Vec::new();
    for batch in cases.chunks(CONCURRENT_CASES) {
        std::thread::scope(|scope| {
            let running = batch
                .iter()
                .map(|case| scope.spawn(move || case.mismatch(cli)));
            for thread in running.collect::<Vec<_>>() {
                mismatches.extend(thread.join().expect("the check prints a result"));
            }
        });
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

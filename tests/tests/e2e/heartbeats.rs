//! Heartbeats: the notifications for jobs that ping, stop, fail, hang and recover.
//!
//! One task owns all heartbeats regardless of the number of monitor owners, so these tests use one
//! owner. `heartbeat_incidents` covers behavior across owners.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;
use vigilmon_common::time::Time;
use vigilmon_tests::background::{self, Response};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::receiver::{self, Delivery, Receiver};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::{HOOK, WAIT_TIMEOUT};

mod as_code;
mod cli_output;
mod crashes;
mod downtime;
mod failure_output;
mod fast;
mod form;
mod healthchecks;
mod heartbeat_incidents;
mod jobs;
mod promises;
mod reports;
mod schedules;
mod secrets;
mod snippet_retries;
mod snippets;
mod tokens;
mod urls;

/// A coordinator without agents, and a webhook channel that receives all notifications.
pub(crate) struct HeartbeatFixture {
    pub(crate) up: Up,
    pub(crate) cli: Cli,
    pub(crate) receiver: Receiver,
}

impl HeartbeatFixture {
    pub(crate) fn start() -> Self {
        Self::start_with(|options, _| options)
    }

    /// Starts the fixture. `more` adjusts the coordinator's options and receives its directory.
    pub(crate) fn start_with(more: impl FnOnce(Options, &Path) -> Options) -> Self {
        let directory = tempfile::tempdir().expect("a directory can be created");
        let options = more(Options::coordinator(), directory.path());
        let up = Up::start_in(directory, &options);
        let receiver = Receiver::start();
        let cli = up.cli();
        let hook = receiver.url(HOOK);
        let add = ["channel", "add", HOOK, "--webhook", &hook];
        cli.ok(&[&add[..], &["--secret", receiver::SECRET]].concat());
        Self { up, cli, receiver }
    }

    /// Adds a heartbeat and returns its ping URL.
    #[track_caller]
    pub(crate) fn add(&self, name: &str, more: &[&str]) -> String {
        let added = self.cli.ok(&[&["heartbeat", "add", name], more].concat());
        let url = added.trim();
        assert!(
            url.starts_with(&self.up.url("/ping/")) && !url.contains(char::is_whitespace),
            "the URL alone is on stdout: {added}"
        );
        url.to_owned()
    }

    /// A heartbeat as `heartbeat show` prints it.
    #[track_caller]
    pub(crate) fn show(&self, name: &str) -> Value {
        self.cli.json(&["heartbeat", "show", name])
    }

    /// Waits for a heartbeat's status.
    #[track_caller]
    pub(crate) fn wait_for_status(&self, name: &str, status: &str) {
        wait::until_true_slow(&format!("{name} is {status}"), WAIT_TIMEOUT, || {
            self.show(name)["status"] == status
        });
    }

    /// Waits for a webhook of this type about this heartbeat.
    #[track_caller]
    pub(crate) fn wait_for(&self, kind: &str, name: &str) -> Delivery {
        let what = format!("{kind} of {name}");
        self.receiver
            .wait_for(HOOK, &what, WAIT_TIMEOUT, |delivery| {
                delivery.kind() == kind && delivery.monitor() == name
            })
    }

    /// The event types of a heartbeat's webhooks, in order of arrival.
    #[track_caller]
    pub(crate) fn webhook_events(&self, name: &str) -> Vec<String> {
        let messages = self.receiver.messages(HOOK).into_iter();
        let matching = messages.filter(|delivery| delivery.monitor() == name);
        matching
            .map(|delivery| delivery.kind().to_owned())
            .collect()
    }
}

/// Sends a ping and asserts a `200 OK` response.
#[track_caller]
pub(crate) fn ping(url: &str) {
    let response = http_get(url);
    assert_eq!(
        (response.status, response.body.as_str()),
        (200, "OK"),
        "{url}"
    );
}

/// Sends a GET request. Panics if there is no response.
#[track_caller]
pub(crate) fn http_get(url: &str) -> Response {
    background::get(url).unwrap_or_else(|| panic!("no response from {url}"))
}

/// Waits until `time` has elapsed after `since`. Use only if there is no condition to wait for.
pub(crate) fn wait_elapsed(since: Instant, time: Duration) {
    wait::until_true("the duration has elapsed", time + WAIT_TIMEOUT, || {
        since.elapsed() >= time
    });
}

/// A heartbeat's last ten pings, the newest first.
#[track_caller]
pub(crate) fn pings(shown: &Value) -> Vec<Value> {
    let pings = shown["last_pings"].as_array();
    pings.unwrap_or_else(|| panic!("{shown:#}")).clone()
}

/// The signals of a heartbeat's last pings, newest first.
#[track_caller]
pub(crate) fn signals(shown: &Value) -> Vec<String> {
    let signal = |ping: &Value| ping["signal"].as_str().unwrap().to_owned();
    pings(shown).iter().map(signal).collect()
}

/// Parses a timestamp field of a JSON object.
#[track_caller]
pub(crate) fn time(shown: &Value, field: &str) -> Time {
    let text = shown[field].as_str();
    let text = text.unwrap_or_else(|| panic!("{field} of {shown:#}"));
    Time::parse_rfc3339(text).expect("times are RFC 3339")
}

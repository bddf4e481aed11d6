//! `doctor` reports the conditions in which an outage cannot alert.

use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, wait};

use crate::fixture::WAIT_TIMEOUT;

/// The texts of the warnings of one check.
fn warnings(cli: &Cli, check: &str) -> Vec<String> {
    let all: Vec<Value> = serde_json::from_str(&cli.run(&["doctor", "-o", "json"]).out).unwrap();
    let found = all
        .iter()
        .filter(|it| it["check"] == check && it["level"] == "warn");
    found
        .map(|it| it["text"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn heartbeats_that_miss_their_first_ping_are_listed() {
    let mut up = Up::start(&Options::coordinator());
    let cli = up.cli();
    let pinged = json(&cli, "heartbeat add pinged --every 1s");
    background::get(pinged["ping_url"].as_str().unwrap()).unwrap();
    for line in [
        "heartbeat add daily --every 24h",
        "heartbeat add paused --every 1s",
        "heartbeat pause paused",
        "project add acme",
        "--project acme heartbeat add foreign --every 1s",
        "heartbeat add forgotten --every 1s",
    ] {
        ok(&cli, line);
    }
    let expected = ["forgotten has never been pinged, so it cannot alert"];
    wait::until_a_command_says("the heartbeat is listed", WAIT_TIMEOUT, || {
        warnings(&cli, "heartbeats") == expected
    });
    up.start_again(&Options::coordinator());
    assert_eq!(warnings(&cli, "heartbeats"), expected);

    let heartbeat = |n| json!({ "name": format!("job-{n}"), "every": "1s" });
    let file = json!({ "heartbeats": Vec::from_iter((0..199).map(heartbeat)) });
    std::fs::write(up.folder().join("jobs.yaml"), file.to_string()).unwrap();
    ok(&cli, "apply -f jobs.yaml");
    wait::until_a_command_says("the list is limited", WAIT_TIMEOUT, || {
        warnings(&cli, "heartbeats")
            .get(50)
            .is_some_and(|it| it == "150 more findings not shown")
    });
}

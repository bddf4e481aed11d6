//! The `paused` key of monitors and heartbeats in configuration files and in the API.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const OBJECTS: [(&str, &str); 2] = [("monitor", "api"), ("heartbeat", "job")];

#[test]
fn the_key_pauses_and_resumes_and_its_absence_keeps_the_state() {
    let up = Up::start(&Options::new());
    let (cli, target) = (up.cli(), Target::start());
    let url = target.url();
    let apply_text = |text: &str| {
        fs::write(up.directory().join("paused.yaml"), text).unwrap();
        cli.ok(&["apply", "-f", "paused.yaml"])
    };
    // The `control` objects are never paused. Once they are evaluated, the others would be too.
    let apply = |key: &str| {
        apply_text(&format!(
            "monitors:
  - {{name: api, http: {{url: '{url}'}}, every: 1s{key}}}
  - {{name: control, http: {{url: '{url}'}}, every: 1s}}
heartbeats:
  - {{name: job, every: 1s, alarm_before_first_ping: true{key}}}
  - {{name: control-job, every: 1s, alarm_before_first_ping: true}}
"
        ))
    };
    let status = |kind: &str, name: &str| cli.json(&[kind, "show", name])["status"].clone();
    let wait_for_evaluation = |monitor: &str, heartbeat: &str| {
        wait::until_true_slow("both are evaluated", WAIT_TIMEOUT, || {
            !cli.rows(&["monitor", "results", monitor]).is_empty()
                && status("heartbeat", heartbeat) == "down"
        });
    };

    apply(", paused: true");
    wait_for_evaluation("control", "control-job");
    assert!(cli.rows(&["monitor", "results", "api"]).is_empty());
    for (kind, name) in OBJECTS {
        assert_eq!(status(kind, name), "paused");
    }
    assert_eq!(apply(", paused: true"), "no changes\n");
    assert_eq!(apply(""), "no changes\n");
    let exported = cli.ok(&["export"]);
    assert_eq!(exported.matches("paused: true").count(), 2, "{exported}");
    assert!(!exported.contains("paused: false"), "{exported}");
    assert_eq!(apply_text(&exported), "no changes\n");

    let resumed = apply(", paused: false");
    assert_eq!(resumed.matches("paused").count(), 2, "{resumed}");
    wait_for_evaluation("api", "job");
    assert_eq!(apply(""), "no changes\n");
    apply(", paused: true");
    let audit = cli.rows(&["audit"]);
    for (kind, name) in OBJECTS {
        assert_eq!(status(kind, name), "paused");
        for (action, expected) in [("pause", 1), ("resume", 1), ("update", 0)] {
            let action = format!("{kind}.{action}");
            let entries = audit.iter().filter(|row| row["action"] == action);
            assert_eq!(entries.count(), expected, "{action}");
        }
    }

    let rest = Rest::admin(&up);
    for (list, spec) in [
        (
            "/monitors",
            json!({ "http": { "url": url }, "paused": true }),
        ),
        (
            "/heartbeats",
            json!({ "every_seconds": 60, "paused": true }),
        ),
    ] {
        let name = format!("rest-{}", &list[1..]);
        let created = rest
            .post(list, &json!({ "name": name, "spec": spec }))
            .data(201);
        assert_eq!(created["paused"], true);
        let patch = |spec: Value| {
            rest.patch(&format!("{list}/{name}"), &json!({ "spec": spec }))
                .data(200)
        };
        assert_eq!(patch(json!({ "description": "edited" }))["paused"], true);
        assert_eq!(patch(json!({ "paused": false }))["paused"], false);
    }
}

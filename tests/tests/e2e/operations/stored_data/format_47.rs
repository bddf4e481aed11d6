//! The sample of format 47. Its `config.yaml` created the configuration. The coordinator was then restored
//! from an old backup, its SMTP server failed, and its last start had an invalid file.

use reqwest::Method;
use serde_json::Value;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::up::Up;
use vigilmon_tests::{background, wait};

use super::{
    assert_notifications, assert_only_grace_changes, assert_same_objects, assert_same_settings,
    directory_and_backup, load_state, recorded_output, sample, starting_at, unpacked,
};
use crate::fixture::WAIT_TIMEOUT;

/// Shortly after the sample's coordinator was stopped.
const STOPPED: &str = "2027-01-10T07:49:30Z";

/// Version 0.11.0 showed a username without a password in a plain export.
fn expected_output() -> Value {
    let mut output = recorded_output(47);
    let export = output["export"].as_str().unwrap();
    output["export"] = export.replace("basic: sample_key:", "basic: …:").into();
    output
}

/// Sends a failure ping to a heartbeat, and returns the ID of its incident.
fn report_failure(cli: &Cli, heartbeat: &str) -> String {
    let show = || cli.json(&["heartbeat", "show", heartbeat]);
    let url = format!("{}/fail", show()["ping_url"].as_str().unwrap());
    assert_eq!(background::get(&url).unwrap().status, 200);
    wait::until("the heartbeat has an incident", WAIT_TIMEOUT, || {
        show()["incident"].as_str().map(str::to_owned)
    })
}

#[test]
fn the_settings_projects_incidents_and_mailings_are_complete() {
    let recorded = expected_output();
    for directory in directory_and_backup(47) {
        // With a valid file, `configuration_rejected` would resolve.
        let options = starting_at(STOPPED).args(&["-f", "missing.yaml"]);
        let up = Up::start_in(directory, &options);
        let cli = up.cli();
        assert_same_settings(&recorded, &cli);
        assert_eq!(
            ok(&cli, "export --show-secrets"),
            recorded["export_with_secrets"]
        );
        assert_eq!(json(&cli, "project list"), recorded["projects"]);
        assert_eq!(
            json(&cli, "settings show")["footer"],
            recorded["settings"]["footer"]
        );
        assert_same_objects(&recorded["heartbeats"], &cli.rows(&["heartbeat", "list"]));
        assert_same_objects(&recorded["incidents"], &cli.rows(&["incident", "list"]));
        assert_eq!(
            json(&cli, "status-page show shop")["mailings"],
            recorded["status_page"]["mailings"]
        );
    }
    for directory in directory_and_backup(47) {
        assert_eq!(load_state(&directory).erasures.len(), 1);
    }
}

/// A backup has no pings.
#[test]
fn the_output_of_the_last_failure_is_retained_after_later_successes() {
    let up = Up::start_in(unpacked(47), &starting_at(STOPPED));
    let cli = up.cli();
    let pings = json(&cli, "heartbeat pings backup");
    assert_eq!(pings, recorded_output(47)["pings"]);
    let url = json(&cli, "heartbeat show backup")["ping_url"].take();
    background::send(Method::POST, url.as_str().unwrap(), "text/plain", b"done").unwrap();
    assert_eq!(ok(&cli, "heartbeat body backup 13"), "done");
    let output = "pg_dump: connection refused\nno dump was written\n";
    assert_eq!(ok(&cli, "heartbeat body backup 1"), output);
}

#[test]
fn the_restored_incident_alerts_again_and_the_project_can_be_resumed() {
    let recorded = recorded_output(47);
    for directory in directory_and_backup(47) {
        let up = Up::start_in(directory, &starting_at(STOPPED));
        let cli = up.cli();
        assert_notifications(&cli, &report_failure(&cli, "nightly"), 2);

        let acme = up.cli().env("VIGILMON_PROJECT", "acme");
        assert_eq!(ok(&acme, "export"), recorded["acme_export"]);
        ok(&cli, "project set acme --resume");
        let is_paused = |name| acme.json(&["heartbeat", "show", name])["paused"].take();
        assert_eq!(["nightly", "retired"].map(is_paused), [false, true]);
        let incident = report_failure(&acme, "nightly");
        assert_eq!(
            acme.json(&["incident", "show", &incident])["status"],
            "open"
        );
    }
}

#[test]
fn the_original_file_and_the_exports_change_only_the_default_grace_period() {
    let recorded = expected_output();
    let file = sample(47, "config.yaml");
    let options = starting_at(STOPPED).args(&["-f", file.to_str().unwrap()]);
    for directory in directory_and_backup(47) {
        let up = Up::start_in(directory, &options);
        let cli = up.cli();
        wait::until_true("configuration_rejected resolves", WAIT_TIMEOUT, || {
            let is_rejection = |it: &Value| it["reason"]["code"] == "configuration_rejected";
            let open = cli.rows(&["incident", "list", "--open"]);
            !open.iter().any(is_rejection)
        });
        assert_only_grace_changes(47, &up, &recorded);
    }
}

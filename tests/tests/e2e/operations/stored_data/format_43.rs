//! The sample of format 43. Its `config.yaml` created the configuration, and has values that new
//! input may not have, or that are masked. They must keep working, also in the unchanged file.

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::background;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::up::{Options, Up};

use super::{
    assert_only_grace_changes, assert_same_objects, assert_same_settings, directory_and_backup,
    recorded_output, sample, starting_at, unpacked,
};

/// Shortly after the sample's coordinator was stopped.
const STOPPED: &str = "2027-01-08T12:57:00Z";

/// The sample's email channel needs an SMTP server.
fn options(smtp: &MailServer) -> Options {
    starting_at(STOPPED).smtp(smtp)
}

/// Version 0.10.0 showed this body in a plain export.
fn with_masked_login(recorded: &Value) -> Value {
    let mut masked = recorded.clone();
    let export = recorded["export"].as_str().unwrap();
    masked["export"] = export.replace("body: pwd=Secret", "body: …").into();
    masked
}

#[test]
fn the_settings_projects_and_incidents_are_complete() {
    let (recorded, smtp) = (recorded_output(43), MailServer::start());
    for directory in directory_and_backup(43) {
        let up = Up::start_in(directory, &options(&smtp));
        let cli = up.cli();
        assert_same_settings(&with_masked_login(&recorded), &cli);
        assert_eq!(
            ok(&cli, "export --show-secrets"),
            recorded["export_with_secrets"]
        );
        assert_eq!(ok(&cli, "--project acme export"), recorded["acme_export"]);
        let mut projects = recorded["projects"].clone();
        for project in projects.as_array_mut().unwrap() {
            project["suspension_reason"] = serde_json::Value::Null;
        }
        assert_eq!(json(&cli, "project list"), projects);
        assert_same_objects(&recorded["heartbeats"], &cli.rows(&["heartbeat", "list"]));
        assert_same_objects(&recorded["incidents"], &cli.rows(&["incident", "list"]));
        ok(&cli, "channel test mail");
    }
    assert_eq!(smtp.subjects_to("ops@mail_relay.example").len(), 2);
}

/// Backups contain no pings.
#[test]
fn the_data_directory_keeps_a_failed_ping_and_its_output() {
    let up = Up::start_in(unpacked(43), &starting_at(STOPPED));
    let cli = up.cli();
    assert_eq!(
        json(&cli, "heartbeat pings backup"),
        recorded_output(43)["pings"]
    );
    let output = "pg_dump: connection refused\nno dump was written\n";
    assert_eq!(ok(&cli, "heartbeat body backup 1"), output);
}

#[test]
fn the_firing_alert_keeps_its_labels_and_source_and_resolves() {
    let (recorded, smtp) = (recorded_output(43), MailServer::start());
    let firing = &recorded["firing"];
    let url: reqwest::Url = recorded["incoming_url"].as_str().unwrap().parse().unwrap();
    let mut alert = recorded["alert"].clone();
    alert["status"] = "resolved".into();
    let body = json!({"alerts": [alert]}).to_string();
    for directory in directory_and_backup(43) {
        let up = Up::start_in(directory, &options(&smtp));
        let show = || -> Value {
            up.cli()
                .json(&["incident", "show", firing["id"].as_str().unwrap()])
        };
        assert_eq!(show()["status"], "open");
        assert_eq!(show()["monitor"], firing["monitor"]);
        let url = up.url(url.path());
        background::send(Method::POST, &url, "application/json", body.as_bytes()).unwrap();
        assert_eq!(show()["status"], "resolved");
    }
}

#[test]
fn the_original_file_and_the_exports_change_only_the_default_grace_period() {
    let (recorded, smtp) = (recorded_output(43), MailServer::start());
    let file = sample(43, "config.yaml");
    let options = options(&smtp).args(&["-f", file.to_str().unwrap()]);
    for directory in directory_and_backup(43) {
        let up = Up::start_in(directory, &options);
        let cli = up.cli();
        assert_only_grace_changes(43, &up, &with_masked_login(&recorded));
        let incidents = json(&cli, "incident list").to_string();
        assert!(!incidents.contains("configuration_rejected"), "{incidents}");
    }
}

//! The sample of format 41. Its `config.yaml` created the configuration, and has values that new
//! input may not have, or that are masked. They must keep working, also in the unchanged file.

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::command_line::{fails, json, ok};
use vigilmon_tests::up::Up;
use vigilmon_tests::{background, wait};

use super::{
    assert_only_grace_changes, assert_same_objects, assert_same_settings, directory_and_backup,
    recorded_output, sample, starting_at,
};
use crate::cli::restoration::applied;
use crate::cli::undo::{latest, undo};
use crate::fixture::WAIT_TIMEOUT;

/// Shortly after the sample's coordinator was stopped.
const STOPPED: &str = "2027-01-05T10:49:00Z";

/// The recorded output, with the changes that later versions make to the exports.
fn expected_output() -> Value {
    let mut output = recorded_output(41);
    let mut replace = |export: &str, before: &str, now: &str| {
        let text = output[export].as_str().unwrap();
        assert!(text.contains(before), "{before}");
        output[export] = text.replace(before, now).into();
    };
    for header_value in ["7f3a9c1e5b2d48a6b0c4e8f2", "0b8e6d4c2a1f3957e7d5c3b1"] {
        replace("export", header_value, "keep");
    }
    let body = r#""{\"user\": \"probe\", \"password\": \"correct-horse\"}""#;
    replace("export", body, "…");
    for export in ["export", "export_with_secrets"] {
        let labels = "      customer: acme\n- name: at-sign";
        replace(export, labels, &labels.replace("\n", "\n    only: false\n"));
    }
    output
}

fn posts(page: &Value) -> Vec<[Value; 5]> {
    let posts = page["posts"].as_array().unwrap().iter();
    let fields = ["number", "title", "status", "text", "at"];
    posts.map(|it| fields.map(|key| it[key].clone())).collect()
}

#[test]
fn the_settings_posts_and_incidents_are_complete() {
    let recorded = expected_output();
    for directory in directory_and_backup(41) {
        let up = Up::start_in(directory, &starting_at(STOPPED));
        let cli = up.cli();
        assert_same_settings(&recorded, &cli);
        assert_eq!(
            cli.ok(&["export", "--show-secrets"]),
            recorded["export_with_secrets"]
        );
        for (list, command) in [
            ("heartbeats", "heartbeat"),
            ("incidents", "incident"),
            ("maintenance", "maintenance"),
        ] {
            assert_same_objects(&recorded[list], &cli.rows(&[command, "list"]));
        }
        let stored = posts(&cli.json(&["status-page", "show", "acme"]));
        assert_eq!(stored.len(), 130);
        assert_eq!(stored, posts(&recorded["status_page"]));
    }
}

#[test]
fn the_firing_alert_resolves_and_the_muted_monitor_stays_muted() {
    let recorded = recorded_output(41);
    let mut incidents = recorded["incidents"].as_array().unwrap().iter();
    let firing = incidents.find(|it| it["status"] == "open").unwrap();
    let url: reqwest::Url = recorded["incoming_url"].as_str().unwrap().parse().unwrap();
    let labels = json!({"alertname": "DiskFull", "instance": "db-1:9100", "severity": "critical"});
    let body = json!({"alerts": [{"status": "resolved", "labels": labels}]}).to_string();
    for directory in directory_and_backup(41) {
        let up = Up::start_in(directory, &starting_at(STOPPED));
        let cli = up.cli();
        let status =
            || cli.json(&["incident", "show", firing["id"].as_str().unwrap()])["status"].clone();
        assert_eq!(status(), "open");
        let url = up.url(url.path());
        background::send(Method::POST, &url, "application/json", body.as_bytes()).unwrap();
        assert_eq!(status(), "resolved");

        // Both targets are gone, and have the same interval.
        let show = |name| cli.json(&["monitor", "show", name]);
        wait::until_true_slow("both monitors fail", WAIT_TIMEOUT, || {
            let muted = show("muted");
            let mut regions = muted["regions"].as_array().unwrap().iter();
            regions.all(|it| it["reason"].to_string().contains("refused"))
                && show("api")["incident"].is_string()
        });
        assert_eq!(show("muted")["incident"], Value::Null);
    }
}

#[test]
fn the_original_file_and_the_exports_change_only_the_default_grace_period() {
    let file = sample(41, "config.yaml");
    let options = starting_at(STOPPED).args(&["-f", file.to_str().unwrap()]);
    for directory in directory_and_backup(41) {
        let up = Up::start_in(directory, &options);
        let cli = up.cli();
        assert_only_grace_changes(41, &up, &expected_output());
        let incidents = json(&cli, "incident list").to_string();
        assert!(!incidents.contains("configuration_rejected"), "{incidents}");
    }
}

#[test]
fn a_label_key_that_ends_in_an_exclamation_mark_matches_as_before_and_stays_editable() {
    for directory in directory_and_backup(41) {
        let up = Up::start_in(directory, &starting_at(STOPPED));
        let cli = up.cli();
        // As the matcher `team!=shop`, both would match a monitor without `team`.
        let explained = json(&cli, "route explain api");
        assert_eq!(explained["scopes"][0]["passed"][0]["route"], "not-shop");
        assert!(!explained["silences"].to_string().contains("not-shop"));

        let labels = json!({"team!": "shop"});
        assert_eq!(
            json(&cli, "route edit not-shop --remind 1h")["labels"],
            labels
        );
        assert_eq!(
            json(&cli, "maintenance edit not-shop --for 2h")["labels"],
            labels
        );
        ok(&cli, "route edit not-shop --add-label env!=dev");
        assert_eq!(applied(&cli, &ok(&cli, "export"), "").out, "no changes\n");
        for change in [
            "route edit not-shop --label team!=shop",
            "route remove not-shop",
        ] {
            ok(&cli, change);
            undo(&cli, &latest(&cli));
        }
        assert_eq!(json(&cli, "route show not-shop")["labels"], labels);
        assert_eq!(
            json(&cli, "maintenance edit not-shop --for 3h")["labels"],
            labels
        );

        for command in ["route add new --to hook", "silence add --for 1h"] {
            let error = fails(&cli, &format!("{command} --label \"team!\"=shop"), 1);
            assert!(error.contains("ends in `!`"), "{error}");
        }
    }
}

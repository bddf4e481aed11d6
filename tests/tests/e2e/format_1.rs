//! What was stored by the first release, commit `827cbcb`, opens whole, and its commands still exist.
//!
//! `tests/samples/format-1` holds a data folder and a backup that its programs made, and what they
//! printed about them. Nobody listens at the addresses in it.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;
use vigilmon_tests::background;
use vigilmon_tests::cli::{Cli, run_without_context};
use vigilmon_tests::process::Plan;
use vigilmon_tests::programs;
use vigilmon_tests::up::{Options, Up};

/// Fields that change by themselves while the coordinator runs.
const LIVE: &[&str] = &[
    "deadline_at",
    "incident",
    "next_expected_at",
    "reason",
    "regions",
    "runs",
    "since",
    "status",
    "unobserved_at",
    "url",
];

fn sample(name: &str) -> PathBuf {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("samples/format-1");
    samples.join(name)
}

fn said() -> Value {
    let text = std::fs::read_to_string(sample("said.json")).expect("the sample is there");
    serde_json::from_str(&text).expect("it is JSON")
}

/// Whether what was said before is still so; later versions may add fields.
fn holds(before: &Value, now: &Value) -> bool {
    match before {
        Value::Object(fields) => fields.iter().all(|(name, value)| holds(value, &now[name])),
        other => other == now,
    }
}

/// Every object is there, and every field that stands still says the same.
#[track_caller]
fn same_objects(before: &Value, now: &[Value]) {
    for row in before.as_array().unwrap() {
        let found = now.iter().find(|one| one["id"] == row["id"]);
        let found = found.unwrap_or_else(|| panic!("{} is gone", row["id"]));
        for (field, value) in row.as_object().unwrap() {
            if !LIVE.contains(&field.as_str()) {
                assert!(holds(value, &found[field]), "{field} of {row}: {found}");
            }
        }
    }
}

#[track_caller]
fn same_settings(said: &Value, cli: &Cli) {
    assert_eq!(cli.ok(&["export"]), said["export"].as_str().unwrap());
    for (list, command) in [
        ("monitors", "monitor"),
        ("channels", "channel"),
        ("routes", "route"),
    ] {
        same_objects(&said[list], &cli.rows(&[command, "list"]));
    }
}

#[test]
fn a_data_folder_of_format_1_opens_whole() {
    let said = said();
    let folder = TempDir::with_prefix("vigilmon-up-").unwrap();
    let unpacked = Command::new("tar")
        .args(["xzf", sample("data.tar.gz").to_str().unwrap(), "-C"])
        .arg(folder.path())
        .status();
    assert!(unpacked.expect("tar is there").success());

    let up = Up::start_in(folder, &Options::new());
    let cli = up.cli();
    same_settings(&said, &cli);
    same_objects(&said["heartbeats"], &cli.rows(&["heartbeat", "list"]));
    same_objects(&said["incidents"], &cli.rows(&["incident", "list"]));
    // Nobody noted then what was observed: there are outages, and no figure.
    let day = ["--since", "2026-12-17", "--until", "2026-12-17 20:33"];
    let api = &cli.rows(&[&["uptime", "api"], &day[..]].concat())[0];
    assert_eq!(
        (&api["outages"], &api["uptime_percent"]),
        (&json!(2), &Value::Null)
    );
    for (incident, why) in said["why"].as_object().unwrap() {
        // The stored evidence is unchanged. The first release printed its labels in lower case.
        let why = why.as_str().unwrap().replace("  rule  ", "  Rule  ");
        let why = why.replace("  otherwise  ", "  Otherwise  ");
        assert_eq!(cli.ok(&["incident", "why", incident]), why);
    }
    let ping = said["ping"].as_str().unwrap();
    let (_, path) = ping.split_once("/ping/").unwrap();
    let answer = background::get(&up.url(&format!("/ping/{path}"))).unwrap();
    assert_eq!((answer.status, answer.body.as_str()), (200, "OK"));

    let export = up.folder().join("export.yaml");
    std::fs::write(&export, said["export"].as_str().unwrap()).unwrap();
    let applied = cli.ok(&["apply", "-f", export.to_str().unwrap()]);
    assert_eq!(applied, "no changes\n");
}

#[test]
fn a_backup_of_format_1_is_restored_whole() {
    let folder = TempDir::with_prefix("vigilmon-up-").unwrap();
    let data = folder.path().join("data");
    let keys = TempDir::new().unwrap();
    let unpacked = Command::new("tar")
        .args(["xzf", sample("data.tar.gz").to_str().unwrap(), "-C"])
        .arg(keys.path())
        .status();
    assert!(unpacked.expect("tar is there").success());
    let keys = keys.path().join("data");
    let restored = Plan::new(programs::vigilmon("vigilmon-coordinator"))
        .args([Path::new("restore"), Path::new("--data"), &data])
        .args([sample("backup").as_path(), Path::new("--keys"), &keys])
        .command()
        .output()
        .unwrap();
    assert!(restored.status.success(), "{restored:?}");
    std::fs::copy(keys.join("context.toml"), data.join("context.toml")).unwrap();

    let up = Up::start_in(folder, &Options::new());
    same_settings(&said(), &up.cli());
}

#[test]
fn every_flag_of_format_1_still_exists() {
    let said = said();
    let folder = TempDir::new().unwrap();
    for (command, help) in said["help"].as_object().unwrap() {
        let arguments: Vec<&str> = command.split(' ').chain(["--help"]).collect();
        let now = run_without_context(folder.path(), &arguments).out;
        let flags = |text: &str| -> Vec<String> {
            let words = text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '-'));
            let flags = words.filter(|word| word.starts_with("--") && word.len() > 2);
            flags.map(str::to_owned).collect()
        };
        let known = flags(&now);
        for flag in flags(help.as_str().unwrap()) {
            assert!(known.contains(&flag), "{command} {flag}: {now}");
        }
    }
}

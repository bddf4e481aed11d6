//! Data that a release stored opens completely, and the commands of the first release still exist.
//!
//! Each directory in `tests/samples` has a data directory and a backup that a release wrote, and what
//! that release printed about them: `format-1` is from commit `827cbcb`, `format-4` from `c44d56a`,
//! `format-12` from `0d6d98a`, `format-17` from `56c8854`, `format-22` from `82eaba6`, `format-26` from
//! `7cf6d0c`, `format-29` from `43885c5`, `format-33` from `68f9566`, `format-35` from `f0a2c6d`,
//! `format-36` from `eb842c0`, `format-37` from `cea7d0e`, `format-41` from `d1a0039`, `format-43` from
//! `adbfd92` and `format-47` from `24c669e`. `format-5` has agent tokens only, as a data directory and as a
//! PostgreSQL dump. Nothing listens at the addresses in them.

use std::collections::BTreeSet;
use std::fmt::{Debug, Display};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::str::FromStr;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::{Value, json};
use tempfile::TempDir;
use vigilmon_common::id::Epoch;
use vigilmon_common::incident::IncidentStatus;
use vigilmon_common::time::Time;
use vigilmon_common::warning::PartialFailure;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::{DataDir, HistoryStore, ResultQuery, State};
use vigilmon_tests::cli::{Cli, run_without_context};
use vigilmon_tests::command_line::words;
use vigilmon_tests::database::Database;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, programs, wait};

use super::hosts::zone_directory;
use crate::agents::join_tokens::{connected, start_named};
use crate::alerting::incident_context::without_context;
use crate::cli::restoration::applied;
use crate::fixture::WAIT_TIMEOUT;

mod format_41;
mod format_43;
mod format_47;

/// Fields that change by themselves while the coordinator runs.
const LIVE: &[&str] = &[
    "active",
    "alert_at",
    "certificate",
    "deadline_at",
    "incident",
    "next",
    "next_expected_at",
    "next_times",
    "on_call",
    "reason",
    "regions",
    "revocation",
    "runs",
    "since",
    "status",
    "unobserved_at",
    "uptime",
    "url",
];

/// Shortly after the coordinators of these samples were stopped.
const FORMAT_36_STOPPED: &str = "2027-01-04T04:02:00Z";
const FORMAT_37_STOPPED: &str = "2027-01-04T18:27:30Z";

fn sample(format: impl Display, name: &str) -> PathBuf {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("samples");
    samples.join(format!("format-{format}")).join(name)
}

fn recorded_output(format: u32) -> Value {
    let text =
        std::fs::read_to_string(sample(format, "output.json")).expect("the sample file exists");
    let mut output: Value = serde_json::from_str(&text).expect("the sample is JSON");
    for (name, value) in output.as_object_mut().expect("the sample is an object") {
        if let Some(export) = value.as_str().filter(|_| name.contains("export")) {
            *value = with_zero_grace(export).into();
        }
    }
    output
}

/// Adds the `grace: 0s` of heartbeats with an interval, which exports omitted before 0.12.0.
fn with_zero_grace(yaml: &str) -> String {
    let (mut lines, mut section, mut result) = (yaml.lines().peekable(), "", String::new());
    while let Some(line) = lines.next() {
        result += &format!("{line}\n");
        if !line.starts_with([' ', '-']) {
            section = line;
        }
        if let ("heartbeats:", Some((indent, _))) = (section, line.split_once("every: "))
            && !lines.peek().is_some_and(|it| it.contains("grace: "))
        {
            result += &format!("{indent}grace: 0s\n");
        }
    }
    result
}

/// Asserts that a sample's own files, which have heartbeats without `grace`, give them the default grace
/// period and change nothing else. `up` has applied `config.yaml` at its start.
#[track_caller]
fn assert_only_grace_changes(format: u32, up: &Up, expected: &Value) {
    let cli = up.cli();
    let original = std::fs::read_to_string(sample(format, "output.json")).unwrap();
    let original: Value = serde_json::from_str(&original).unwrap();
    let file = std::fs::read_to_string(sample(format, "config.yaml")).unwrap();
    for text in [
        &file,
        original["export"].as_str().unwrap(),
        original["export_with_secrets"].as_str().unwrap(),
        &cli.ok(&["export"]),
        &cli.ok(&["export", "--show-secrets"]),
    ] {
        assert_eq!(applied(&cli, text, "").out, "no changes\n", "{text}");
    }
    let mut expected = expected.clone();
    let export = expected["export"].as_str().unwrap();
    expected["export"] = export.replace("  grace: 0s\n", "  grace: 10m\n").into();
    assert_same_settings(&expected, &cli);
}

/// A new directory with the sample's data directory in it.
pub(super) fn unpacked(format: impl Display) -> TempDir {
    let directory = TempDir::with_prefix("vigilmon-up-").unwrap();
    let unpacked = Command::new("tar")
        .args(["xzf", sample(format, "data.tar.gz").to_str().unwrap(), "-C"])
        .arg(directory.path())
        .status();
    assert!(unpacked.expect("tar is installed").success());
    directory
}

/// Reads the state store without a coordinator, which would change it.
fn load_state(directory: &TempDir) -> State {
    let path = directory.path().join("data");
    let data = DataDir::open(&path).unwrap();
    let key = Arc::new(SecretKey::open(&path).unwrap());
    let opened = background::wait_for(vigilmon_store::open(&data, Epoch::default(), key));
    opened.unwrap().state
}

#[track_caller]
fn named<'a>(list: &'a Value, name: &str) -> &'a Value {
    let mut all = list.as_array().unwrap().iter();
    all.find(|it| it["name"] == name).unwrap()
}

#[track_caller]
fn parse_id<T: FromStr<Err: Debug>>(id: &Value) -> T {
    id.as_str().unwrap().parse().unwrap()
}

#[track_caller]
fn parse_time(time: &Value) -> Time {
    Time::parse_rfc3339(time.as_str().unwrap()).unwrap()
}

/// Whether `now` has all values of `before`. Later versions may add fields.
fn is_subset(before: &Value, now: &Value) -> bool {
    match before {
        Value::Object(fields) => fields
            .iter()
            .all(|(name, value)| is_subset(value, &now[name])),
        Value::Array(items) => now.as_array().is_some_and(|now| {
            items.len() == now.len() && items.iter().zip(now).all(|(a, b)| is_subset(a, b))
        }),
        other => other == now,
    }
}

/// Asserts that every object still exists and is unchanged, except for the `LIVE` fields.
#[track_caller]
fn assert_same_objects(before: &Value, now: &[Value]) {
    for row in before.as_array().unwrap() {
        let found = now.iter().find(|object| object["id"] == row["id"]);
        let found = found.unwrap_or_else(|| panic!("{} is gone", row["id"]));
        for (field, value) in row.as_object().unwrap() {
            if !LIVE.contains(&field.as_str()) {
                assert!(is_subset(value, &found[field]), "{field} of {row}: {found}");
            }
        }
    }
}

#[track_caller]
fn assert_same_settings(recorded: &Value, cli: &Cli) {
    // Older versions did not export `paused`.
    let exported = cli.json(&["export"]);
    for monitor in recorded["monitors"].as_array().unwrap() {
        let mut all = exported["monitors"].as_array().unwrap().iter();
        let now = all
            .find(|object| object["name"] == monitor["name"])
            .unwrap();
        assert_eq!(now["paused"] == true, monitor["status"] == "paused");
    }
    let without_paused = |export: &str| export.replace("  paused: true\n", "");
    let export = without_paused(&cli.ok(&["export"]));
    // Nor did they export silences and maintenance windows, which come last.
    let end = export
        .find("\nsilences:\n")
        .map_or(export.len(), |at| at + 1);
    let before = without_paused(recorded["export"].as_str().unwrap());
    match before.contains("\nsilences:\n") {
        true => assert_eq!(export, before),
        false => assert_eq!(&export[..end], before),
    }
    assert_eq!(
        end < export.len(),
        recorded["silences"].is_array(),
        "{export}"
    );
    for (list, command) in [
        ("monitors", "monitor"),
        ("channels", "channel"),
        ("routes", "route"),
    ] {
        assert_same_objects(&recorded[list], &cli.rows(&[command, "list"]));
    }
}

/// Starts the coordinator's clock at a time in the past.
fn starting_at(time: &str) -> Options {
    with_clock_at(Options::new(), time)
}

fn with_clock_at(options: Options, time: &str) -> Options {
    let now = UNIX_EPOCH.elapsed().unwrap();
    let behind = now - Time::parse_rfc3339(time).unwrap().since(Time::EPOCH);
    options
        .fault("none")
        .env("VIGILMON_FAULT_CLOCK_BEHIND", &behind.as_secs().to_string())
}

/// Opens the sample's data directory and compares what all formats have.
fn open_and_verify(format: u32, options: &Options) -> Up {
    let recorded = recorded_output(format);
    let up = Up::start_in(unpacked(format), options);
    let cli = up.cli();
    assert_same_settings(&recorded, &cli);
    assert_same_objects(&recorded["heartbeats"], &cli.rows(&["heartbeat", "list"]));
    assert_same_objects(&recorded["incidents"], &cli.rows(&["incident", "list"]));
    for (incident, why) in recorded["why"].as_object().unwrap() {
        // The stored evidence is unchanged. Releases before 0.2.0 printed its labels in lower case.
        let why = why.as_str().unwrap().replace("  rule  ", "  Rule  ");
        let why = why.replace("  otherwise  ", "  Otherwise  ");
        let printed = cli.ok(&["incident", "why", incident]);
        assert_eq!(without_context(&printed), without_context(&why));
    }
    let ping = recorded["ping"].as_str().unwrap();
    let (_, path) = ping.split_once("/ping/").unwrap();
    let response = background::get(&up.url(&format!("/ping/{path}"))).unwrap();
    assert_eq!((response.status, response.body.as_str()), (200, "OK"));

    let export = up.directory().join("export.yaml");
    std::fs::write(&export, recorded["export"].as_str().unwrap()).unwrap();
    let applied = cli.ok(&["apply", "-f", export.to_str().unwrap()]);
    assert_eq!(applied, "no changes\n");
    up
}

#[track_caller]
fn assert_same_silences_and_status_page(recorded: &Value, cli: &Cli) {
    assert_same_objects(&recorded["silences"], &cli.rows(&["silence", "list"]));
    let page = cli.json(&["status-page", "show", "acme"]);
    assert_same_objects(&json!([recorded["status_page"]]), &[page]);
}

#[test]
fn a_data_directory_of_format_1_opens_without_loss() {
    // On a later date, retention would delete the resolved outage.
    let up = open_and_verify(1, &starting_at("2026-12-18T12:00:00Z"));
    let cli = up.cli();
    // Format 1 did not record observed time, so there are outages but no uptime percentage.
    let day = ["--since", "2026-12-17", "--until", "2026-12-17 20:33"];
    let api = &cli.rows(&[&["uptime", "api"], &day[..]].concat())[0];
    assert_eq!(
        (&api["outages"], &api["uptime_percent"]),
        (&json!(2), &Value::Null)
    );
}

#[test]
fn a_data_directory_of_format_4_opens_without_loss() {
    assert_same_silences_and_status_page(
        &recorded_output(4),
        &open_and_verify(4, &Options::new()).cli(),
    );
}

#[test]
fn data_from_before_projects_belongs_to_default() {
    let mut up = Up::start_in(unpacked(4), &Options::new());
    up.cli().ok(&["project", "add", "acme"]);
    up.stop();
    up.start_again(&Options::new());
    let cli = up.cli();
    assert_same_settings(&recorded_output(4), &cli);
    for list in ["monitor", "heartbeat", "channel", "incident", "token"] {
        assert_ne!(cli.rows(&[list, "list"]).len(), 0, "{list}");
        assert_eq!(
            cli.rows(&["--project", "acme", list, "list"]).len(),
            0,
            "{list}"
        );
    }
}

#[track_caller]
fn agent_tokens_of_format_5_admit_any_name(up: &Up) {
    let recorded = recorded_output(5);
    let tokens = up.cli().rows(&["agent", "token", "list"]);
    assert_same_objects(&recorded["agent_tokens"], &tokens);
    assert!(tokens.iter().all(|token| token["agent_name"].is_null()));
    let _agent = start_named(up, recorded["agent_token"].as_str().unwrap(), "eu-1");
    connected(&up.cli(), 1);
}

#[test]
fn a_data_directory_of_format_5_keeps_its_agent_tokens() {
    agent_tokens_of_format_5_admit_any_name(&Up::start_in(unpacked(5), &Options::coordinator()));
}

#[test]
fn a_database_of_format_5_keeps_its_agent_tokens() {
    let database = Database::create();
    database.sql(&std::fs::read_to_string(sample(5, "postgres.sql")).unwrap());
    let original = unpacked(5);
    let keys = original.path().join("data");
    // `embedded` only keeps the harness from creating a database of its own.
    let options = Options::coordinator().embedded();
    let options = options.args(&["--store", &database.url(), "--keys", keys.to_str().unwrap()]);
    agent_tokens_of_format_5_admit_any_name(&Up::start(&options));
}

/// A new directory with a data directory that is restored from the sample's backup.
pub(super) fn restored(format: impl Display + Copy) -> TempDir {
    let directory = TempDir::with_prefix("vigilmon-up-").unwrap();
    let data = directory.path().join("data");
    let original = unpacked(format);
    let keys = original.path().join("data");
    // A restore must not depend on the host's time zones.
    let zones = zone_directory("Office");
    let restored = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
        .env("TZDIR", zones.path())
        .args([Path::new("restore"), Path::new("--data"), &data])
        .args([
            sample(format, "backup").as_path(),
            Path::new("--keys"),
            &keys,
        ])
        .command()
        .output()
        .unwrap();
    assert!(restored.status.success(), "{restored:?}");
    std::fs::copy(keys.join("context.toml"), data.join("context.toml")).unwrap();
    directory
}

fn directory_and_backup(format: u32) -> [TempDir; 2] {
    [unpacked(format), restored(format)]
}

/// Restores the sample's backup and compares its settings.
fn restore_and_verify(format: u32, options: &Options) -> Up {
    let up = Up::start_in(restored(format), options);
    assert_same_settings(&recorded_output(format), &up.cli());
    up
}

#[test]
fn a_backup_of_format_1_is_restored_without_loss() {
    restore_and_verify(1, &Options::new());
}

#[test]
fn a_backup_of_format_4_is_restored_without_loss() {
    assert_same_silences_and_status_page(
        &recorded_output(4),
        &restore_and_verify(4, &Options::new()).cli(),
    );
}

#[test]
fn data_directories_and_backups_of_formats_12_to_26_keep_all_projects() {
    for format in [12, 17, 22, 26] {
        for open in [open_and_verify, restore_and_verify] {
            let up = open(format, &Options::new());
            assert_eq!(
                up.cli().ok(&["--project", "acme", "export"]),
                recorded_output(format)["acme_export"]
            );
        }
    }
}

#[test]
fn a_data_directory_and_a_backup_of_format_26_keep_notices_and_system_incidents() {
    let mut recorded = recorded_output(26);
    // The URL contains the coordinator's port.
    let post = recorded["status_page"]["posts"][0].as_object_mut();
    post.unwrap().remove("url");
    for open in [open_and_verify, restore_and_verify] {
        let up = open(26, &Options::new());
        let page = up.cli().json(&["status-page", "show", "acme"]);
        assert_same_objects(&json!([recorded["status_page"]]), &[page]);

        let get = |path: &str| background::get(&up.url(path)).unwrap().body;
        let summary: Value = serde_json::from_str(&get("/status/acme/summary.json")).unwrap();
        let mut entries = summary["entries"].as_array().unwrap().iter();
        let affected = entries.find(|entry| entry["name"] == "Exports").unwrap();
        assert_eq!(affected["status"], "degraded");
        let feed = get("/status/acme/feed.atom");
        let edited_at = recorded["post_edited_at"].as_str().unwrap();
        assert!(feed.contains(edited_at), "{feed}");

        // The incident is open, so its other fields can change.
        let before = &recorded["system_incident"];
        let incidents = up.cli().rows(&["incident", "list"]);
        let now = incidents.iter().find(|it| it["id"] == before["id"]);
        for field in ["severity", "started_at"] {
            assert_eq!(now.unwrap()[field], before[field], "{field}");
        }
    }
}

/// The sample uses names such as `Asia/Calcutta`, which Debian 13 does not install.
#[test]
fn a_data_directory_and_a_backup_of_format_29_keep_their_schedules_on_a_host_without_their_zones() {
    let mut recorded = recorded_output(29);
    for post in recorded["status_page"]["posts"].as_array_mut().unwrap() {
        post.as_object_mut().unwrap().remove("url");
    }
    let zones = zone_directory("Office");
    let zones = zones.path().to_str().unwrap();
    for open in [open_and_verify, restore_and_verify] {
        let up = open(29, &starting_at("2027-01-01T06:00:00Z").env("TZDIR", zones));
        let cli = up.cli().env("TZDIR", zones);
        assert_same_silences_and_status_page(&recorded, &cli);
        assert_eq!(
            cli.ok(&["--project", "acme", "export"]),
            recorded["acme_export"]
        );
        for (command, field) in [
            ("heartbeat", "next_expected_at"),
            ("silence", "next"),
            ("channel", "on_call"),
        ] {
            let values = |rows: &[Value]| Vec::from_iter(rows.iter().map(|it| it[field].clone()));
            let before = recorded[format!("{command}s")].as_array().unwrap();
            assert_eq!(values(&cli.rows(&[command, "list"])), values(before));
        }

        // It is 11:30 in India, but before office hours in UTC.
        let (_, token) = recorded["ping"]
            .as_str()
            .unwrap()
            .split_once("/ping/")
            .unwrap();
        background::get(&up.url(&format!("/ping/{token}/7"))).unwrap();
        let incident = cli.json(&["heartbeat", "show", "nightly"])["incident"].clone();
        let is_alerted = |channel| {
            let deliveries = cli.json(&["channel", "deliveries", channel]).to_string();
            deliveries.contains(incident.as_str().unwrap())
        };
        wait::until_true_slow("the member on call is alerted", WAIT_TIMEOUT, || {
            is_alerted("day")
        });
        assert!(!is_alerted("night"));
    }
}

#[test]
fn a_data_directory_of_format_29_keeps_its_warning_and_its_relapsed_incident() {
    let (recorded, loaded) = (recorded_output(29), load_state(&unpacked(29)));
    let channel = |name| parse_id(&named(&recorded["channels"], name)["id"]);

    let balanced = parse_id(&named(&recorded["monitors"], "balanced")["id"]);
    let warning = &loaded.partial_warnings[&(balanced, PartialFailure::Intermittent)];
    assert_eq!(warning.notified, [channel("hook")]);
    let before = &recorded["relapsed_incident"];
    let incident = &loaded.incidents[&parse_id(&before["id"])];
    assert_eq!(
        incident.scheduled.handoffs.skipped,
        [channel("first")].into()
    );
    // The relapse followed the acknowledgment.
    assert_eq!(before["status"], "acknowledged");
    assert_eq!(incident.status, IncidentStatus::Open);
}

#[test]
fn a_data_directory_and_a_backup_of_format_33_keep_their_components_and_open_incidents() {
    let mut recorded = recorded_output(33);
    // The URL contains the coordinator's port.
    let post = recorded["status_page"]["posts"][0].as_object_mut();
    post.unwrap().remove("url");
    for open in [open_and_verify, restore_and_verify] {
        // The flapping hold of `sync` lasts until 05:22.
        let up = open(33, &starting_at("2027-01-01T05:05:00Z"));
        let cli = up.cli();
        assert_eq!(
            cli.ok(&["--project", "acme", "export"]),
            recorded["acme_export"]
        );

        let page = cli.json(&["status-page", "show", "acme"]);
        assert_same_objects(&json!([recorded["status_page"]]), &[page]);
        // Both members of `Exports` are up, so only the notice marks it as down.
        let summary = background::get(&up.url("/status/acme/summary.json")).unwrap();
        let summary: Value = serde_json::from_str(&summary.body).unwrap();
        let statuses = |summary: &Value| {
            let entries = summary["entries"].as_array().unwrap().iter();
            Vec::from_iter(entries.map(|it| json!([it["name"], it["status"]])))
        };
        assert_eq!(statuses(&summary), statuses(&recorded["summary"]));

        for (command, name, field) in [
            ("monitor", "api", "incident"),
            ("heartbeat", "import", "incident"),
            ("heartbeat", "sync", "incident"),
            ("heartbeat", "sync", "reason"),
            ("heartbeat", "nightly", "runs"),
        ] {
            let before = named(&recorded[format!("{command}s")], name);
            let now = cli.json(&[command, "show", name]);
            assert_eq!(now[field], before[field], "{field} of {name}");
        }
    }
}

/// The webhook of `pager` returned 500, and that of `archived` returned 410.
#[test]
fn a_data_directory_and_a_backup_of_format_33_keep_their_fallback_copy_and_undelivered_opening() {
    let recorded = recorded_output(33);
    let channel = |name| parse_id(&named(&recorded["channels"], name)["id"]);
    let incident = parse_id(&named(&recorded["monitors"], "api")["incident"]);
    for directory in directory_and_backup(33) {
        let loaded = load_state(&directory);
        let scheduled = &loaded.incidents[&incident].scheduled;
        assert_eq!(
            scheduled.handoffs.copies,
            [(channel("standby"), channel("pager"))].into()
        );
        let archived = [channel("archived")].into();
        assert_eq!(
            (
                &scheduled.handoffs.unopened,
                &scheduled.dependencies.undelivered
            ),
            (&archived, &archived)
        );
    }
}

/// `sync` and `import` each failed three times. `import` then relapsed just before the downtime.
#[test]
fn a_data_directory_and_a_backup_of_format_33_keep_their_flapping_heartbeats() {
    let recorded = recorded_output(33);
    let [sync, import] = ["sync", "import"].map(|name| named(&recorded["heartbeats"], name));
    let incidents = ["incidents", "open_incidents"].map(|list| recorded[list].as_array().unwrap());
    let of_sync = incidents
        .into_iter()
        .flatten()
        .filter(|it| it["monitor"]["id"] == sync["id"]);
    let mut failures = Vec::from_iter(of_sync.map(|it| parse_time(&it["decided_at"])));
    failures.sort();
    // The coordinator processes a ping a few milliseconds after it arrives.
    let follows = |at: Option<Time>, ping: &Value| {
        let ping = parse_time(ping);
        at.is_some_and(|at| (ping..ping + Duration::from_secs(1)).contains(&at))
    };
    for directory in directory_and_backup(33) {
        let loaded = load_state(&directory);
        let held = &loaded.disruptions[&parse_id(&sync["id"])].flapping;
        assert_eq!(held.changes, failures);
        assert_eq!(held.held_since, Some(parse_time(&sync["last_success_at"])));
        assert!(follows(held.notified_at, &sync["last_ping_at"]), "{held:?}");

        let relapsed = &loaded.disruptions[&parse_id(&import["id"])];
        assert!(
            follows(relapsed.relapsed_at, &import["last_ping_at"]),
            "{relapsed:?}"
        );
        // The notification waits for the next run, and then for the minute that a relapse must last.
        let until = parse_time(&recorded["downtime"]["to"]) + Duration::from_mins(2);
        assert_eq!(relapsed.postponed_until, Some(until));
    }
}

/// The coordinator was stopped for 40 seconds during a run of `nightly`.
#[test]
fn a_data_directory_and_a_backup_of_format_33_keep_their_excused_run() {
    let recorded = recorded_output(33);
    let nightly = named(&recorded["heartbeats"], "nightly");
    let id = parse_id(&nightly["id"]);
    let [from, to] = ["from", "to"].map(|end| parse_time(&recorded["downtime"][end]));
    let started = parse_time(&nightly["runs"][0]["started_at"]);
    for directory in directory_and_backup(33) {
        let loaded = load_state(&directory);
        let stored = &loaded.disruptions[&id];
        let downtime = stored.downtime.map(|it| (it.from, it.to));
        assert_eq!((downtime, stored.downtimes), (Some((from, to)), 1));
        let run = &loaded.heartbeat_durables[&id].runs[0];
        assert_eq!(
            (run.end_may_be_lost, run.extra_grace),
            (true, to.since(started))
        );
    }
}

#[test]
fn a_data_directory_and_a_backup_of_format_33_keep_their_address_warning() {
    let recorded = recorded_output(33);
    let shop = parse_id(&named(&recorded["monitors"], "shop")["id"]);
    let hook = parse_id(&named(&recorded["channels"], "hook")["id"]);
    for directory in directory_and_backup(33) {
        let loaded = load_state(&directory);
        let warning = &loaded.partial_warnings[&(shop, PartialFailure::Address)];
        assert_eq!(warning.notified, [hook]);
    }
}

/// Removal records and changes are decoded only when they are used. They expire after 30 days.
#[test]
fn a_data_directory_and_a_backup_of_format_35_keep_their_objectives_and_can_undo_their_changes() {
    let mut recorded = recorded_output(35);
    // A restoration changes the etag, and the URL contains the coordinator's port.
    let page = &mut recorded["removed_status_page"];
    page.as_object_mut().unwrap().remove("etag");
    page["posts"][0].as_object_mut().unwrap().remove("url");
    // Agents would add downtime.
    let options = with_clock_at(Options::coordinator(), "2027-01-03T00:48:00Z");
    for open in [open_and_verify, restore_and_verify] {
        let up = open(35, &options);
        let cli = up.cli();
        assert_same_silences_and_status_page(&recorded, &cli);
        assert_same_objects(&recorded["changes"], &cli.rows(&["changes"]));

        for name in ["monthly", "rolling"] {
            let before = named(&recorded["objectives"], name);
            let now = cli.json(&["objective", "show", name]);
            for field in ["id", "window", "time_zone", "down_seconds", "most_downtime"] {
                assert_eq!(now[field], before[field], "{field} of {name}");
            }
        }

        let pruned = "heartbeats: [{name: backup, every: 1d, grace: 0s, labels: {team: data}}]";
        applied(&cli, pruned, "");
        let (_, token) = recorded["pruned_ping"]
            .as_str()
            .unwrap()
            .split_once("/ping/")
            .unwrap();
        let ping = background::get(&up.url(&format!("/ping/{token}"))).unwrap();
        assert_eq!(ping.status, 200);

        // The edit of `api`, and the removals of an objective, a status page and a channel.
        for change in &recorded["changes"].as_array().unwrap()[..4] {
            cli.ok(&["undo", change["id"].as_str().unwrap()]);
        }
        assert_eq!(
            cli.ok(&["export", "--show-secrets"]),
            recorded["export_before_changes"]
        );
        let page = cli.json(&["status-page", "show", "staff"]);
        assert_same_objects(&json!([recorded["removed_status_page"]]), &[page]);
        let feed = up.url("/status/staff/feed.atom");
        assert_eq!(background::get(&feed).unwrap().status, 401);
        let with_password = feed.replace("//", "//reader:page-s3cret-page@");
        assert_eq!(background::get(&with_password).unwrap().status, 200);
    }
}

#[test]
fn a_prune_of_format_35_is_undone() {
    let recorded = recorded_output(35);
    let options = with_clock_at(Options::coordinator(), "2027-01-03T00:48:00Z");
    let up = Up::start_in(unpacked(35), &options);
    let cli = up.cli();
    let mut changes = recorded["changes"].as_array().unwrap().iter();
    let prune = changes.find(|it| it["steps"][0]["name"] == "backup");
    let url = recorded["pruned_ping"].as_str().unwrap();
    let url = up.url(&url[url.find("/ping/").unwrap()..]);
    assert_eq!(background::get(&url).unwrap().status, 404);
    cli.ok(&["undo", prune.unwrap()["id"].as_str().unwrap()]);
    assert_eq!(background::get(&url).unwrap().status, 200);
}

/// The recorded output of format 36, with the `^` in a monitor's URL encoded as later versions print it.
fn expected_output_of_format_36() -> Value {
    serde_json::from_str(&recorded_output(36).to_string().replace('^', "%5E")).unwrap()
}

#[test]
fn a_data_directory_and_a_backup_of_format_36_keep_their_channels_and_urls() {
    let expected = expected_output_of_format_36();
    // The record of the undone heartbeat expires.
    let options = with_clock_at(Options::coordinator(), FORMAT_36_STOPPED);
    for directory in directory_and_backup(36) {
        let up = Up::start_in(directory, &options);
        let cli = up.cli();
        assert_same_settings(&expected, &cli);
        assert_same_objects(&expected["heartbeats"], &cli.rows(&["heartbeat", "list"]));
        assert_eq!(
            cli.ok(&["export", "--show-secrets"]),
            expected["export_with_secrets"]
        );

        let get = |recorded: &str| {
            let url: reqwest::Url = expected[recorded].as_str().unwrap().parse().unwrap();
            background::get(&up.url(url.path())).unwrap()
        };
        assert!(get("calendar").body.contains("BEGIN:VEVENT"));
        assert_eq!((get("ping").status, get("undone_ping").status), (200, 404));
        applied(&cli, "heartbeats: [{name: backup, every: 1d}]", "");
        assert_eq!(get("undone_ping").status, 200);
    }
}

/// The encoded `^` changes the monitor's check hash, like an edit.
#[test]
fn a_data_directory_and_a_backup_of_format_36_keep_the_incident_of_a_url_with_a_caret() {
    let recorded = recorded_output(36);
    let incident = recorded["open_incident"]["id"].as_str().unwrap();
    for (directory, repeats) in [(unpacked(36), 0), (restored(36), 1)] {
        let up = Up::start_in(directory, &starting_at(FORMAT_36_STOPPED));
        let cli = up.cli();
        let file = recorded["export"].as_str().unwrap();
        assert!(file.contains('^'));
        assert_eq!(applied(&cli, file, "").out, "no changes\n");

        // The sample's target responded with 503.
        wait::until_true_slow("new checks update the incident", WAIT_TIMEOUT, || {
            cli.json(&["incident", "show", incident])["latest_reason"]["code"] == "tcp_refused"
        });
        let monitor = cli.json(&["monitor", "show", "caret"]);
        assert_eq!(monitor["incident"], incident);
        let shown = cli.json(&["incident", "show", incident]);
        assert_eq!(shown["transitions"].as_array().unwrap().len(), 1, "{shown}");
        assert_notifications(&cli, incident, 1 + repeats);

        // An export has a placeholder for each query value.
        let with_query = |value| file.replace("/health", &format!("/health?key={value}"));
        applied(&cli, &with_query("s3cret"), "");
        assert_eq!(applied(&cli, &with_query("…"), "").out, "no changes\n");
    }
}

#[test]
fn a_data_directory_and_a_backup_of_format_36_keep_their_revocation_warning() {
    let recorded = recorded_output(36);
    let shop = parse_id(&named(&recorded["monitors"], "shop")["id"]);
    let revoked_at = parse_time(&recorded["revocation"]["revoked_at"]);
    for directory in directory_and_backup(36) {
        let warned = &load_state(&directory).durables[&shop].warned;
        assert!(warned.has_warned(revoked_at, Duration::ZERO), "{warned:?}");
    }
}

#[test]
fn a_data_directory_and_a_backup_of_format_37_keep_their_notices_and_channels() {
    let recorded = recorded_output(37);
    let options = with_clock_at(Options::coordinator(), FORMAT_37_STOPPED);
    for directory in directory_and_backup(37) {
        let up = Up::start_in(directory, &options);
        let cli = up.cli();
        assert_same_settings(&recorded, &cli);
        assert_eq!(
            cli.ok(&["export", "--show-secrets"]),
            recorded["export_with_secrets"]
        );

        let posts = |page: &Value| {
            let posts = page["posts"].as_array().unwrap().iter();
            Vec::from_iter(posts.map(|it| ["text", "started_at", "at"].map(|key| it[key].clone())))
        };
        let page = cli.json(&["status-page", "show", "acme"]);
        assert_eq!(posts(&page), posts(&recorded["status_page"]));
        let feed = background::get(&up.url("/status/acme/feed.atom")).unwrap();
        assert!(feed.body.contains("The disk is now monitored."));
        assert!(!feed.body.contains("A disk was full."));
    }
}

#[test]
fn a_data_directory_and_a_backup_of_format_37_do_not_widen_a_total_outage_again() {
    let recorded = recorded_output(37);
    let incident = recorded["open_incident"]["id"].as_str().unwrap();
    for (directory, repeats) in [(unpacked(37), 0), (restored(37), 1)] {
        let up = Up::start_in(directory, &starting_at(FORMAT_37_STOPPED));
        let cli = up.cli();
        let show = || cli.json(&["incident", "show", incident]);
        // The sample's target responded with 503.
        wait::until_true_slow("new checks update the incident", WAIT_TIMEOUT, || {
            show()["latest_reason"]["code"] == "tcp_refused"
        });
        assert_eq!(cli.json(&["monitor", "show", "api"])["incident"], incident);
        let shown = show();
        let transitions = shown["transitions"].as_array().unwrap().iter();
        let kinds = Vec::from_iter(transitions.map(|it| it["kind"].as_str().unwrap()));
        assert_eq!(kinds, ["opened", "widened"]);
        assert_notifications(&cli, incident, 2 + repeats);
    }
}

/// Counts the notifications of `hook` about an incident. One from an old backup repeats its alert.
#[track_caller]
fn assert_notifications(cli: &Cli, incident: &str, expected: usize) {
    let keys = wait::until("the notifications are logged", WAIT_TIMEOUT, || {
        let mut rows = cli.rows(&["channel", "deliveries", "hook"]);
        rows.retain(|it| it["incident"] == incident);
        let keys = BTreeSet::from_iter(rows.iter().map(|it| it["key"].to_string()));
        (keys.len() >= expected).then_some(keys)
    });
    assert_eq!(keys.len(), expected, "{keys:?}");
}

/// The start time, region and agent of each matching result, sorted.
async fn stored_results(history: &HistoryStore, query: &ResultQuery) -> Vec<String> {
    let mut lines = Vec::new();
    for found in history.results(query).await.unwrap() {
        let (started, agent) = (found.result.started.to_rfc3339(), found.result.agent);
        lines.push(format!("{started} {} {agent}", found.region));
    }
    lines.sort();
    lines
}

/// The sample has the results of 19:00 in a day table and those of 20:00 in an hour table. This reads
/// the store, because a coordinator would expire the results.
fn assert_same_compacted_results(format: u32) {
    let recorded = recorded_output(format);
    let mut expected: Vec<String> =
        serde_json::from_value(recorded["sealed_results"].clone()).unwrap();
    expected.sort();
    let at = |time: &str| Time::parse_rfc3339(&format!("2026-12-30T{time}:00Z")).unwrap();
    let monitor = recorded["monitors"][0]["id"].as_str().unwrap();
    let query = ResultQuery {
        monitor: monitor.parse().unwrap(),
        region: None,
        from: at("19:00"),
        to: at("20:34"),
        limit: 1000,
    };
    let directory = unpacked(format);
    let path = directory.path().join("data");
    let data = DataDir::open(&path).unwrap();
    let key = Arc::new(SecretKey::open(&path).unwrap());
    background::wait_for(async {
        let opened = vigilmon_store::open(&data, Epoch::default(), key)
            .await
            .unwrap();
        let history = opened.stores.history.as_ref();
        assert_eq!(stored_results(history, &query).await, expected);

        // This merges the hour table into the day table.
        history
            .compact_results(history.last(), at("22:00"))
            .await
            .unwrap();
        assert_eq!(stored_results(history, &query).await, expected);
    });
}

/// The sample's catalog has the deleted keyspace of 19:00.
#[test]
fn a_data_directory_of_format_22_keeps_its_sealed_results() {
    assert_same_compacted_results(22);
}

/// The tables of 18:00 and 19:00 were dropped, so that later tables could reuse their keyspaces.
#[test]
fn a_data_directory_of_format_26_keeps_its_sealed_results() {
    assert_same_compacted_results(26);
}

#[test]
fn every_flag_of_format_1_still_exists() {
    let recorded = recorded_output(1);
    let directory = TempDir::new().unwrap();
    for (command, help) in recorded["help"].as_object().unwrap() {
        let arguments = [words(command), vec!["--help"]].concat();
        let now = run_without_context(directory.path(), &arguments).out;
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

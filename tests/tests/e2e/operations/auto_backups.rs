//! The daily backup, and the backup before an upgrade of the data format.

use std::fs;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use vigilmon_common::id::Epoch;
use vigilmon_common::time::Time;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::{DataDir, backup};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, ports, wait};

use super::backups::restore;
use super::stored_data::unpacked;
use crate::fixture::{HOOK, WAIT_TIMEOUT};

/// The first daily backup is attempted a minute after the start.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(120);
const BEFORE_UPGRADE: &str = "auto-backups/before-upgrade.backup";

/// The threshold is low enough for a nearly full test machine.
fn options() -> Options {
    Options::new().embedded().args(&["--min-free-space", "1MB"])
}

fn finding(up: &Up) -> Value {
    let report: Value = serde_json::from_str(&up.cli().run(&["doctor", "-o", "json"]).out).unwrap();
    let mut findings = report.as_array().unwrap().iter();
    findings
        .find(|it| it["check"] == "backups")
        .unwrap()
        .clone()
}

/// The value of `vigilmon_backup_failing`, if it is exported.
fn gauge(address: &str) -> Option<u8> {
    let text = background::get(&format!("http://{address}/metrics"))
        .unwrap()
        .body;
    let mut lines = text.lines();
    let line = lines.find(|it| it.starts_with("vigilmon_backup_failing"))?;
    Some(
        line.strip_prefix("vigilmon_backup_failing ")
            .unwrap()
            .parse()
            .unwrap(),
    )
}

fn open_incidents(up: &Up) -> usize {
    up.cli().rows(&["incident", "list", "--open"]).len()
}

fn wait_for_finding(up: &Up, text: &str) -> Value {
    wait::until_true_slow(text, BACKUP_TIMEOUT, || {
        finding(up)["text"].as_str().unwrap().contains(text)
    });
    finding(up)
}

#[test]
fn a_copy_of_the_daily_backups_restores_an_installation_after_a_new_one_was_copied_over_it() {
    let (target, receiver) = (Target::start(), Receiver::start());
    let mut up = Up::start(&options().args(&["--regions", "local"]));
    let _agent = Agent::start(&up, "remote");
    let (url, hook) = (target.url(), receiver.url(HOOK));
    ok(
        &up.cli(),
        &format!("channel add {HOOK} --webhook {hook} --secret {SECRET}"),
    );
    ok(
        &up.cli(),
        &format!("monitor add site --http {url} --every 2s --regions local,remote"),
    );
    let new = Up::start(&options().args(&["--regions", "local"]));
    ok(&new.cli(), "heartbeat add discovered --every 1h");
    assert_eq!(wait_for_finding(&up, "to another host")["level"], "ok");

    up.process().kill();
    let copy = up.directory().join("copy");
    fs::rename(up.data().join("auto-backups"), &copy).unwrap();
    fs::remove_dir_all(up.data()).unwrap();
    let mut files = fs::read_dir(&copy).unwrap().map(|it| it.unwrap().path());
    let file = files
        .find(|it| it.extension() == Some("backup".as_ref()))
        .unwrap();
    // A new installation's directory is copied over it on another day of the week.
    let file = {
        let earlier = copy.join("earlier.backup");
        fs::rename(file, &earlier).unwrap();
        earlier
    };
    wait_for_finding(&new, "to another host");
    let overwrite = Command::new("cp")
        .arg("-aT")
        .args([&new.data().join("auto-backups"), &copy])
        .status();
    assert!(overwrite.unwrap().success());
    let (code, stderr) = restore(&file, &up.data(), None);
    assert!(code == 0 && !stderr.contains("warning"), "{stderr}");
    let keys = format!("The matching keys are in {}", copy.join("keys-").display());
    assert!(stderr.contains(&keys), "{stderr}");
    // The remote agent trusts only the first CA.
    up.start_again(&options());
    target.behave(Behaviour::status(503));
    let opened = receiver.wait_for(HOOK, "the outage", WAIT_TIMEOUT * 2, |it| {
        it.kind() == "incident.opened"
    });
    assert_eq!(opened.regions("failing"), ["local", "remote"]);
}

#[test]
fn failing_backups_are_notified_once_across_a_restart_until_they_are_disabled() {
    let receiver = Receiver::start();
    let options = || options().args(&["--regions", "local"]);
    let mut up = Up::start(&options());
    fs::write(up.data().join("auto-backups"), "").unwrap();
    let hook = receiver.url(HOOK);
    ok(
        &up.cli(),
        &format!("channel add {HOOK} --webhook {hook} --secret {SECRET}"),
    );
    ok(&up.cli(), "heartbeat add job --every 1h");
    let opened = receiver.wait_for(HOOK, "the warning", BACKUP_TIMEOUT, |it| {
        it.kind() == "system.opened"
    });
    let data = &opened.body["data"];
    assert_eq!(data["reason"]["code"], "backup_failing");
    assert_eq!(data["incident"]["severity"], "warning");
    let summary = data["system"]["summary"].as_str().unwrap();
    for part in ["cannot create", "permissions", "after a restart"] {
        assert!(summary.contains(part), "{summary}");
    }

    up.stop();
    up.start_again(&options());
    wait_for_finding(&up, "the last backup failed");
    assert_eq!(open_incidents(&up), 1);

    up.stop();
    up.start_again(&options().args(&["--auto-backups", "false"]));
    receiver.wait_for(HOOK, "the resolution", WAIT_TIMEOUT, |it| {
        it.kind() == "system.resolved"
    });
    assert_eq!(open_incidents(&up), 0);
    let mut all = receiver.messages(HOOK);
    all.retain(|it| it.body["data"]["reason"]["code"] == "backup_failing");
    let kinds = Vec::from_iter(all.iter().map(|it| it.kind().to_owned()));
    assert_eq!(kinds, ["system.opened", "system.resolved"]);
}

#[test]
fn a_daily_backup_is_skipped_or_fails_visibly_until_it_succeeds() {
    let start = |flags: &[&str], has_heartbeat: bool| {
        let metrics = format!("127.0.0.1:{}", ports::free());
        let options = options()
            .args(&["--regions", "local", "--metrics", &metrics])
            .args(flags);
        let up = Up::start(&options);
        if has_heartbeat {
            ok(&up.cli(), "heartbeat add job --every 1h");
        }
        (up, options, metrics)
    };
    let (empty, disabled) = (start(&[], false), start(&["--auto-backups", "false"], true));
    let (mut failing, options, metrics) = start(&[], true);
    let is_shown = |visitor: Visitor| {
        visitor
            .get("/")
            .body
            .contains("The last daily backup failed")
    };
    let key = failing.data().join("secret.key");
    let moved = failing.directory().join("secret.key");
    fs::rename(&key, &moved).unwrap();
    assert_eq!(
        wait_for_finding(&failing, "secret.key is missing")["level"],
        "warn"
    );
    assert!(failing.process().log().contains("daily backup failed"));
    wait::until_true("the incident opens", WAIT_TIMEOUT, || {
        open_incidents(&failing) == 1
    });
    wait::until_true("the gauge is set", WAIT_TIMEOUT, || {
        gauge(&metrics) == Some(1)
    });
    assert!(is_shown(Visitor::operator(&failing)));
    let editor = json(&failing.cli(), "token add --role editor --label ci");
    assert!(!is_shown(Visitor::with_token(
        &failing,
        editor["token"].as_str().unwrap()
    )));
    for ((up, _, metrics), expected) in [(empty, Some(0)), (disabled, None)] {
        assert_eq!(finding(&up)["level"], "ok");
        assert!(!up.data().join("auto-backups").exists());
        assert_eq!(gauge(&metrics), expected);
    }

    failing.stop();
    fs::rename(moved, key).unwrap();
    failing.start_again(&options);
    wait_for_finding(&failing, "to another host");
    wait::until_true("the incident is resolved", WAIT_TIMEOUT, || {
        open_incidents(&failing) == 0
    });
    assert_eq!(gauge(&metrics), Some(0));
    assert!(!is_shown(Visitor::operator(&failing)));
}

#[test]
fn an_upgrade_first_saves_the_stored_entries_in_their_format() {
    for (format, flags) in [17_u32, 22, 26, 29]
        .into_iter()
        .flat_map(|it| [(it, &[][..]), (it, &["--recover"])])
    {
        let sample = unpacked(format);
        let data = DataDir::open(&sample.path().join("data")).unwrap();
        let key = SecretKey::open(data.path()).unwrap();
        let entries = tokio::runtime::Runtime::new().unwrap().block_on(async {
            let opened = vigilmon_store::open(&data, Epoch::default(), Arc::new(key.clone())).await;
            let stores = opened.unwrap().stores;
            let entries = stores.state.export().await.unwrap();
            stores.close().await.unwrap();
            entries
        });
        assert!(!data.path().join("auto-backups").exists());

        let up = Up::start_in(unpacked(format), &options().args(flags));
        let file = up.data().join(BEFORE_UPGRADE);
        backup::read(&file, &key).unwrap();
        // The format entry of `expected` is the current one, and its last 36 bytes end the file.
        let (written, expected) = (
            fs::read(file).unwrap(),
            backup::write(&entries, "", Time::EPOCH),
        );
        let marker = b"\x06format\x12\x04";
        let after_marker = |bytes: &[u8]| {
            let at = bytes
                .windows(marker.len())
                .position(|it| it == marker)
                .unwrap();
            bytes[at + marker.len()..bytes.len() - 36].to_vec()
        };
        let (written, expected) = (after_marker(&written), after_marker(&expected));
        assert_eq!(written[..4], format.to_be_bytes());
        assert!(
            written[4..].starts_with(&expected[4..]),
            "{format} {flags:?}"
        );
    }
}

#[test]
fn an_upgrade_starts_without_a_backup_if_none_can_be_written() {
    for (cause, flags) in [
        ("needed a repair", &["--allow-missing-history"][..]),
        ("previous attempt", &[]),
        ("Not a directory", &[]),
    ] {
        let sample = unpacked(29);
        let data = sample.path().join("data");
        match cause {
            "needed a repair" => fs::remove_dir_all(data.join("history")).unwrap(),
            "previous attempt" => {
                fs::create_dir(data.join("auto-backups")).unwrap();
                fs::write(data.join("auto-backups/before-upgrade.partial"), "").unwrap();
            }
            _ => fs::write(data.join("auto-backups"), "").unwrap(),
        }
        let mut up = Up::start_in(sample, &options().args(flags));
        let log = up.process().log();
        assert!(
            log.contains("without a backup") && log.contains(cause),
            "{log}"
        );
        assert!(!data.join(BEFORE_UPGRADE).exists());
    }
}

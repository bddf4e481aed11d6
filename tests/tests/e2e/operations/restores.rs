//! What `restore` prints, so that an operator chooses the right file and knows what does not alert.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::Path;
use std::time::{Duration, SystemTime};

use vigilmon_tests::command_line::{json, ok};
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{background, programs, wait};

use super::backups::restore;
use crate::fixture::{Fixture, HOOK, WAIT_TIMEOUT};

fn back_up(up: &Up, file: &Path) {
    ok(&up.cli(), &format!("backup {}", file.display()));
}

#[test]
fn the_incidents_that_do_not_alert_again_are_listed_and_can_be_made_to_alert() {
    let mut fixture = Fixture::start_with(|options, _| options.embedded());
    let (cli, target) = (&fixture.cli, Target::start());
    for name in ["shop", "known"] {
        fixture.add_monitor(name, &target.url(), &[]);
    }
    ok(cli, "project add acme");
    let [nightly, foreign] = ["default", "acme"].map(|project| {
        let added = json(
            cli,
            &format!("--project {project} heartbeat add nightly --every 1d"),
        );
        let (_, token) = added["ping_url"]
            .as_str()
            .unwrap()
            .split_once("/ping/")
            .unwrap();
        fixture.up.url(&format!("/ping/{token}"))
    });
    let fail = |url: &str| assert_eq!(background::get(&format!("{url}/fail")).unwrap().status, 200);
    target.behave(Behaviour::status(503));
    fail(&nightly);
    fail(&foreign);
    let [.., known] =
        ["shop", "nightly", "known"].map(|it| fixture.wait_for("incident.opened", it));
    ok(cli, &format!("incident ack {}", known.incident()));
    let (file, old) = (
        fixture.up.directory().join("backup"),
        fixture.up.directory().join("old"),
    );
    back_up(&fixture.up, &file);

    target.behave(Behaviour::healthy());
    background::get(&nightly).unwrap();
    for name in ["shop", "nightly", "known"] {
        fixture.wait_for("incident.resolved", name);
    }
    fixture.up.stop();
    fs::rename(fixture.up.data(), &old).unwrap();
    target.behave(Behaviour::status(503));
    let (code, stderr) = restore(&file, &fixture.up.data(), Some(&old));
    assert!(code == 0 && !stderr.contains("warning"), "{stderr}");
    let listed = "4 incidents were open in the backup (known, nightly, nightly in project acme, shop).\n\
                  They may not alert again";
    assert!(stderr.contains(listed), "{stderr}");
    assert!(
        stderr.trim_end().ends_with("its monitor or heartbeat."),
        "{stderr}"
    );

    fixture.up.start_again(&Options::new().embedded());
    let pages = || {
        ["shop", "nightly", "known"].map(|name| {
            let all = fixture.receiver.messages(HOOK).into_iter();
            let openings = all.filter(|it| it.kind() == "incident.opened" && it.monitor() == name);
            // The backup can contain the opening as a pending notification.
            BTreeSet::from_iter(openings.map(|it| it.incident().to_owned())).len()
        })
    };
    fail(&nightly);
    fixture.wait_for_checks(3);
    assert_eq!(pages(), [1, 1, 1]);
    for object in ["monitor % shop", "heartbeat % nightly"] {
        for action in ["pause", "resume"] {
            ok(&fixture.cli, &object.replace('%', action));
        }
    }
    fail(&nightly);
    wait::until_true("both page again", WAIT_TIMEOUT, || pages() == [2, 2, 1]);
    fixture.wait_for_checks(3);
    assert_eq!(pages(), [2, 2, 1]);
}

#[test]
fn an_unacknowledged_incident_from_an_old_backup_alerts_once_at_its_next_failure() {
    const NAMES: [&str; 5] = ["shop", "nightly", "silent", "known", "idle"];
    let mut fixture = Fixture::start_with(|options, _| {
        let options = options.embedded().fault("none");
        options.env("VIGILMON_FAULT_CLOCK_BEHIND", "32400")
    });
    fixture.receiver.set_clock_behind(Duration::from_hours(9));
    let (cli, target) = (fixture.cli.clone(), Target::start());
    for name in ["shop", "known"] {
        fixture.add_monitor(name, &target.url(), &[]);
    }
    let [nightly, idle] =
        ["nightly", "idle"].map(|name| ok(&cli, &format!("heartbeat add {name} --every 1d")));
    let fail = |url: &str| background::get(&format!("{}/fail", url.trim())).unwrap();
    target.behave(Behaviour::status(503));
    fail(&nightly);
    fail(&idle);
    ok(
        &cli,
        "heartbeat add silent --every 2s --alarm-before-first-ping",
    );
    let [.., known, _] = NAMES.map(|it| fixture.wait_for("incident.opened", it));
    ok(&cli, &format!("incident ack {}", known.incident()));
    // The backup must not contain the openings as pending notifications.
    fixture.wait_for("incident.updated", "known");
    fixture.wait_for_checks(2);
    let [file, old] = ["backup", "old"].map(|it| fixture.up.directory().join(it));
    back_up(&fixture.up, &file);
    fixture.up.stop();
    fs::rename(fixture.up.data(), &old).unwrap();
    let (_, stderr) = restore(&file, &fixture.up.data(), Some(&old));

    fixture.receiver.set_clock_behind(Duration::ZERO);
    let pages = |fixture: &Fixture| {
        let events = NAMES.map(|name| fixture.webhook_events(name));
        events.map(|all| all.iter().filter(|it| *it == "incident.opened").count())
    };
    for _ in 0..2 {
        fixture.up.start_again(&Options::new().embedded());
        fail(&nightly);
        wait::until_true("three page again", WAIT_TIMEOUT, || {
            pages(&fixture)[..3] == [2, 2, 2]
        });
        // Longer than the interval and the grace period of `silent`.
        fixture.wait_for_checks(6);
        assert_eq!(pages(&fixture), [2, 2, 2, 1, 1]);
    }
    assert!(
        stderr.contains("unacknowledged incidents also alert"),
        "{stderr}"
    );
}

#[test]
fn a_muted_monitor_is_listed_and_can_be_made_to_alert() {
    let mut fixture = Fixture::start_with(|options, _| options.embedded());
    let target = Target::start();
    fixture.add_monitor("shop", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    let dismissed = fixture.wait_for("incident.opened", "shop");
    ok(
        &fixture.cli,
        &format!("incident resolve {} --force", dismissed.incident()),
    );
    let [file, old] = ["backup", "old"].map(|it| fixture.up.directory().join(it));
    back_up(&fixture.up, &file);
    fixture.up.stop();
    fs::rename(fixture.up.data(), &old).unwrap();
    let (code, stderr) = restore(&file, &fixture.up.data(), Some(&old));
    let listed = "1 monitor was muted by a forced resolution in the backup (shop).\n\
                  It may not alert again";
    assert!(code == 0 && stderr.contains(listed), "{stderr}");

    fixture.up.start_again(&Options::new().embedded());
    ok(&fixture.cli, "monitor pause shop");
    ok(&fixture.cli, "monitor resume shop");
    wait::until_true("the monitor pages again", WAIT_TIMEOUT, || {
        let mut all = fixture.receiver.messages(HOOK).into_iter();
        all.any(|it| it.kind() == "incident.opened" && it.incident() != dismissed.incident())
    });
}

#[test]
fn backups_are_ordered_by_their_own_dates_and_none_is_chosen() {
    let up = Up::start(&Options::coordinator().embedded());
    let (copy, data) = (up.directory().join("copy"), up.directory().join("restored"));
    fs::create_dir(&copy).unwrap();
    let (code, stderr) = restore(&copy, &data, None);
    assert!(code == 1 && stderr.contains("without backups"), "{stderr}");

    fs::copy(up.data().join("secret.key"), copy.join("secret.key")).unwrap();
    let names = [
        "monday.backup",
        "friday.backup~",
        "sunday.backup",
        "daily.partial",
    ];
    let mut modified = SystemTime::now();
    for name in names {
        back_up(&up, &copy.join(name));
        modified -= Duration::from_hours(24);
        File::open(copy.join(name))
            .unwrap()
            .set_modified(modified)
            .unwrap();
    }
    fs::write(copy.join("empty.backup"), "").unwrap();
    let (code, stderr) = restore(&copy, &data, None);
    assert!(code == 1 && !data.exists(), "{stderr}");
    let rows: Vec<&str> = stderr.lines().skip(1).collect();
    let listed = rows.iter().map(|row| row.rsplit('/').next().unwrap());
    assert!(
        listed.eq([
            "sunday.backup",
            "friday.backup~",
            "monday.backup",
            "empty.backup"
        ]),
        "{stderr}"
    );
    assert!(rows[0].contains("Z ") && rows[0].contains(" kB ") && rows[3].contains("unreadable"));

    for (name, is_outdated) in [("monday.backup", true), ("sunday.backup", false)] {
        let (code, stderr) = restore(&copy.join(name), &data.join(name), None);
        let newer = format!(
            "\nA newer backup exists: {} (",
            copy.join("sunday.backup").display()
        );
        assert_eq!(
            (code, stderr.contains(&newer)),
            (0, is_outdated),
            "{stderr}"
        );
    }
}

#[test]
fn a_directory_with_backups_but_no_stores_is_rejected_with_the_advice_to_restore() {
    const ADVICE: &str = "move auto-backups out of it, and then restore";
    let up = Up::start(&Options::coordinator().embedded());
    let (data, file) = (
        up.directory().join("recovered"),
        up.directory().join("backup"),
    );
    back_up(&up, &file);
    fs::create_dir_all(data.join("auto-backups")).unwrap();
    fs::write(data.join("agents.toml"), "").unwrap();
    // A file backup can exclude only the stores.
    for _with_format_file in [false, true] {
        let (code, stderr) = restore(&file, &data, Some(&up.data()));
        assert!(code == 1 && stderr.contains(ADVICE), "{stderr}");
        let start = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
            .args([Path::new("--data"), &data])
            .args(["--http", "127.0.0.1:0", "--grpc", "127.0.0.1:0"]);
        let started = start.command().output().unwrap();
        let stderr = String::from_utf8_lossy(&started.stderr);
        assert!(
            !started.status.success() && stderr.contains(ADVICE),
            "{stderr}"
        );
        fs::write(data.join("vigilmon.format"), "35\n").unwrap();
    }

    fs::create_dir_all(up.data().join("auto-backups")).unwrap();
    let (_, stderr) = restore(&file, &up.data(), Some(&up.data()));
    assert!(
        stderr.contains("choose an empty or new directory"),
        "{stderr}"
    );
}

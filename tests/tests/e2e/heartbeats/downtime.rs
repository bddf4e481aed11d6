//! A missed ping causes an alert unless coordinator downtime could explain it.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use super::{HeartbeatFixture, ping, time, wait_elapsed};
use crate::fixture::{ALERT_WITHIN, HOOK, WAIT_TIMEOUT};
use crate::operations::backups::restore;

/// A shorter downtime postpones deadlines. A longer one marks due pings as unobserved.
const SHORT_DOWNTIME_MAX: Duration = Duration::from_secs(30);
/// The coordinator stores a liveness timestamp at least this often.
const ALIVE_MARK_INTERVAL: Duration = Duration::from_secs(5);

#[test]
fn a_ping_due_in_a_long_downtime_is_listed_without_an_alert_and_the_next_is_required() {
    let mut fixture = HeartbeatFixture::start();
    let every = Duration::from_secs(6);
    let silent = fixture.add("silent", &["--every", "1s", "--grace=0s"]);
    // Both are due during the downtime. Only `backup` is due again during the test.
    let due = [("reports", "20s"), ("backup", "6s")];
    let due = due.map(|(name, every)| fixture.add(name, &["--every", every, "--grace=0s"]));
    let later = fixture.add("later", &["--every", "1h"]);
    ping(&silent);
    let missed = fixture.wait_for("incident.opened", "silent");
    due.iter().chain([&later]).for_each(|url| ping(url));
    fixture.up.process().kill();
    wait_elapsed(Instant::now(), SHORT_DOWNTIME_MAX + Duration::from_secs(1));
    fixture.up.start_again(&Options::coordinator());
    let restarted = Instant::now();

    let system = fixture
        .receiver
        .wait_for(HOOK, "own_downtime", WAIT_TIMEOUT, |message| {
            message.kind() == "system.opened"
        });
    let content = system.body.to_string();
    assert_eq!(system.body["data"]["reason"]["code"], "own_downtime");
    assert!(
        content.contains("reports") && content.contains("backup"),
        "{content}"
    );
    assert!(
        !content.contains("later") && !content.contains("silent"),
        "{content}"
    );
    for command in ["show", "why"] {
        let text = fixture.cli.ok(&["incident", command, system.incident()]);
        assert!(
            text.lines().all(|line| line.chars().count() <= 80),
            "{text}"
        );
        let content = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let times = content.matches("could not receive pings from 20").count();
        assert_eq!(times, 1, "{text}");
        assert!(content.contains(" UTC ("), "{text}");
    }
    let shown = fixture.show("reports");
    assert_eq!(shown["status"], "up", "{shown:#}");
    assert!(shown["unobserved_at"].is_string(), "{shown:#}");

    // Only `reports` pings again, so `backup` misses its next deadline.
    ping(&due[0]);
    let opened = fixture.wait_for("incident.opened", "backup");
    let silent_for = opened.at.duration_since(restarted);
    assert!(silent_for >= every - ALIVE_MARK_INTERVAL, "{silent_for:?}");
    assert!(silent_for <= every + ALERT_WITHIN, "{silent_for:?}");
    ping(&due[0]);
    ping(&due[1]);
    fixture.wait_for("incident.resolved", "backup");
    fixture.receiver.wait_for(
        HOOK,
        "the system incident's resolution",
        WAIT_TIMEOUT,
        |message| message.kind() == "system.resolved" && message.incident() == system.incident(),
    );
    assert_eq!(fixture.webhook_events("reports"), [""; 0]);
    assert_eq!(fixture.webhook_events("later"), [""; 0]);
    assert_eq!(
        fixture.webhook_events("silent"),
        ["incident.opened"],
        "the earlier alert is not repeated"
    );
    ping(&silent);
    let resolved = fixture.wait_for("incident.resolved", "silent");
    assert_eq!(resolved.incident(), missed.incident());
}

#[test]
fn a_restore_does_not_report_downtime_from_before_the_backup_again() {
    let mut fixture = HeartbeatFixture::start();
    let url = fixture.add("reports", &["--every", "10s", "--grace=0s"]);
    ping(&url);
    fixture.up.process().kill();
    wait_elapsed(Instant::now(), SHORT_DOWNTIME_MAX + Duration::from_secs(1));
    fixture.up.start_again(&Options::coordinator());
    let of_system = |kind: &'static str| {
        fixture
            .receiver
            .wait_for(HOOK, kind, WAIT_TIMEOUT, |received| received.kind() == kind)
    };
    let opened = of_system("system.opened");
    ping(&url);
    assert_eq!(of_system("system.resolved").incident(), opened.incident());

    let into = tempfile::tempdir().unwrap();
    let file = into.path().join("backup");
    fixture.cli.ok(&["backup", file.to_str().unwrap()]);
    let (code, stderr) = restore(&file, &into.path().join("data"), Some(&fixture.up.data()));
    assert_eq!(code, 0, "{stderr}");
    fixture.up.stop();
    fixture.up = Up::start_in(into, &Options::coordinator());
    fixture.cli = fixture.up.cli();
    // A new miss is notified. A repeated downtime report would have arrived before it.
    fixture.wait_for("incident.opened", "reports");
    let received = fixture.receiver.messages(HOOK).into_iter();
    let received: Vec<_> = received
        .map(|received| received.kind().to_owned())
        .collect();
    let expected = ["system.opened", "system.resolved", "incident.opened"];
    assert_eq!(received, expected);
}

#[test]
fn a_short_downtime_moves_the_deadline_by_its_length() {
    let mut fixture = HeartbeatFixture::start();
    let every = Duration::from_secs(5);
    let url = fixture.add("job", &["--every", "5s", "--grace=0s"]);
    let down = Duration::from_secs(4);
    let before = Instant::now();
    ping(&url);
    fixture.up.process().kill();
    let killed = Instant::now();
    wait_elapsed(killed, down);
    fixture.up.start_again(&Options::coordinator());
    let downtime = killed.elapsed();
    let opened = fixture.wait_for("incident.opened", "job");
    let allowed = opened.at.duration_since(before);
    assert!(allowed >= every + down, "{allowed:?}");
    let latest = every + downtime + ALIVE_MARK_INTERVAL + ALERT_WITHIN;
    assert!(
        opened.at <= killed + latest,
        "allowed {allowed:?}, downtime {downtime:?}"
    );
    let system = system_incidents(&fixture);
    assert!(system.is_empty(), "no system incident opens: {system:#?}");
}

#[test]
fn no_ping_counts_as_missed_while_the_coordinator_is_frozen() {
    let mut fixture = HeartbeatFixture::start();
    let every = Duration::from_secs(5);
    let url = fixture.add("job", &["--every", "5s", "--grace=0s"]);
    // Freeze the coordinator in normal operation, not right after startup.
    ping(&url);
    fixture.wait_for("incident.opened", "job");
    ping(&url);
    fixture.wait_for("incident.resolved", "job");
    let pinged = Instant::now();
    fixture.up.process().signal(Signal::STOP);
    wait_elapsed(pinged, every * 3);
    fixture.up.process().signal(Signal::CONT);
    let shown = fixture.show("job");
    let deadline = time(&shown, "deadline_at").since(time(&shown, "last_ping_at"));
    assert!(deadline >= every * 3, "the deadline is extended: {shown:#}");
    ping(&url);
    assert_eq!(fixture.show("job")["status"], "up");
    let expected = ["incident.opened", "incident.resolved"];
    assert_eq!(
        fixture.webhook_events("job"),
        expected,
        "the freeze causes no alert"
    );
    // A ping that is missed after the freeze still alerts.
    wait::until_true("the missed ping opens an incident", WAIT_TIMEOUT, || {
        fixture.webhook_events("job").len() == 3
    });
    assert!(system_incidents(&fixture).is_empty());
}

#[test]
fn a_ping_that_is_queued_during_a_brief_freeze_is_not_missed() {
    let mut fixture = HeartbeatFixture::start();
    let every = Duration::from_secs(2);
    let url = fixture.add("job", &["--every", "2s", "--grace=0s"]);
    for stall in [600, 1_000, 1_700, 2_500, 3_100].map(Duration::from_millis) {
        ping(&url);
        let pinged = Instant::now();
        // The deadline falls in the middle of the freeze.
        wait_elapsed(pinged, every - stall / 2);
        fixture.up.process().signal(Signal::STOP);
        let stopped = Instant::now();
        let pinger = std::thread::spawn({
            let url = url.clone();
            move || ping(&url)
        });
        wait_elapsed(stopped, stall);
        fixture.up.process().signal(Signal::CONT);
        pinger.join().expect("the ping succeeds");
    }
    assert_eq!(
        fixture.webhook_events("job"),
        [""; 0],
        "the ping counts as on time"
    );
    // A ping that is never sent is still missed.
    fixture.up.process().signal(Signal::STOP);
    wait_elapsed(Instant::now(), every);
    fixture.up.process().signal(Signal::CONT);
    fixture.wait_for("incident.opened", "job");
}

fn system_incidents(fixture: &HeartbeatFixture) -> Vec<Value> {
    let incidents = fixture.cli.rows(&["incident", "list"]);
    let is_system = |incident: &Value| incident["scope"] == "system";
    incidents.into_iter().filter(is_system).collect()
}

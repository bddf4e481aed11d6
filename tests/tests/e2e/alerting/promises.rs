//! The alerting guarantees: what counts as a failure, how soon and how often channels are notified,
//! and what causes no alert.

use std::time::{Duration, Instant};

use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::REGIONS;

use crate::fixture::{
    ALERT_WITHIN, CHECK_INTERVAL, Fixture, HOOK, MAIL, WAIT_TIMEOUT, first_response_at,
    without_scheme,
};

/// Time limit from an outage to its alert, at a one-minute interval.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn a_non_2xx_response_or_a_timeout_is_a_failure() {
    let fixture = Fixture::with_email();
    let (broken, silent) = (Target::start(), Target::start());
    fixture.add_monitor("broken", &broken.url(), &[]);
    fixture.add_monitor("silent", &silent.url(), &[]);
    broken.behave(Behaviour::status(500));
    silent.behave(Behaviour::silent());
    for (monitor, code, text) in [
        ("broken", "http_status", "500 Internal Server Error"),
        ("silent", "timeout", "1s"),
    ] {
        let opened = fixture.wait_for("incident.opened", monitor);
        let reason = &opened.body["data"]["reason"];
        assert_eq!(reason["code"], code);
        assert!(reason["text"].as_str().unwrap().contains(text), "{reason}");
    }
}

#[test]
fn the_expected_status_can_be_a_code_a_list_or_a_range() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    let url = target.url();
    for (status, expected, code) in [
        (204, "2xx", 0),
        (204, "200", 1),
        (302, "302", 0),
        (302, "200,302", 0),
        (401, "400-404", 0),
        (410, "302,400-404", 1),
    ] {
        target.behave(Behaviour::status(status));
        let check = ["monitor", "check", &url, "--expect-status", expected];
        let done = fixture.cli.run(&check);
        assert_eq!(
            done.code, code,
            "{status} where {expected} is expected: {done:#?}"
        );
    }
}

#[test]
fn a_lasting_regional_failure_is_notified_if_a_route_matches() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.cli.ok(&["route", "add", "whole", "--to", HOOK]);
    let part = ["route", "add", "parts", "--scope", "regional", "--to", MAIL];
    fixture.cli.ok(&part);
    fixture.add_monitor("site", &target.url(), &["--regional-after", "2s"]);

    target.behave_in("us-east", Behaviour::status(503));
    let mail = fixture.wait_for_mail("REGIONAL: ", &without_scheme(&target.url()));
    let text = mail.text.unwrap();
    assert!(text.contains("US-East — 1 of 3"), "{text}");
    let doctor = fixture.cli.run(&["doctor", "-o", "json"]).out;
    assert!(doctor.contains("1 open, none long-running"), "{doctor}");
    assert_eq!(fixture.monitor("site")["status"], "up");
    target.behave(Behaviour::healthy());
    fixture.wait_for_mail("UP: ", &without_scheme(&target.url()));
    assert_eq!(
        fixture.webhook_events("site"),
        [""; 0],
        "the quorum never agreed"
    );
}

#[test]
fn consecutive_failures_are_confirmed_without_waiting_for_the_interval() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    slow_monitor(&fixture, &target, &["--every", "30s", "--failures", "3"]);

    target.behave(Behaviour::status(503));
    let opened = fixture
        .receiver
        .wait_for(HOOK, "the alert", WAIT_TIMEOUT * 2, |_| true);
    let first = first_response_at(&target, 503).unwrap();
    let duration = opened.at.duration_since(first);
    assert!(
        duration <= ALERT_WITHIN,
        "the alert took {duration:?} from the first failed response"
    );
    for region in opened.regions("failing") {
        let before = |hit: &vigilmon_tests::target::Hit| {
            hit.region == region && hit.status == 503 && hit.at <= opened.at
        };
        let failures = target.hits().into_iter().filter(before).count();
        assert!(failures >= 3, "{region} failed {failures} times");
    }
}

#[test]
fn a_one_minute_monitor_alerts_within_two_minutes_and_seconds_after_the_first_failure() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    slow_monitor(&fixture, &target, &["--every", "60s"]);

    let broken = Instant::now();
    target.behave(Behaviour::status(503));
    let opened = fixture
        .receiver
        .wait_for(HOOK, "the alert", DETECTION_TIMEOUT, |_| true);
    let latency = opened
        .at
        .duration_since(first_response_at(&target, 503).unwrap());
    assert!(
        latency <= ALERT_WITHIN,
        "the alert took {latency:?} from the first failed response"
    );
    // One of the three regions checks every 20 seconds.
    let duration = opened.at.duration_since(broken);
    let limit = Duration::from_secs(20) + ALERT_WITHIN;
    assert!(duration <= limit, "{duration:?} after the outage");
}

/// Adds a monitor with a long interval, and waits for a successful check in every region.
fn slow_monitor(fixture: &Fixture, target: &Target, flags: &[&str]) {
    let url = target.url();
    let add = ["monitor", "add", "slow", "--http", &url, "--timeout", "2s"];
    fixture.cli.ok(&[&add, flags].concat());
    fixture.wait_for_status("slow", "up");
    vigilmon_tests::wait::until_true("every region has checked", WAIT_TIMEOUT, || {
        REGIONS.iter().all(|region| target.hits_from(region) > 0)
    });
}

#[test]
fn sixty_failed_checks_send_one_notification_per_channel() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "site");

    target.wait_for_hits(&REGIONS, 20, CHECK_INTERVAL * 60);
    assert_eq!(fixture.webhook_events("site"), ["incident.opened"]);
    assert_eq!(
        fixture.email_subjects(&without_scheme(&target.url())).len(),
        1
    );
}

#[test]
fn a_slow_target_is_degraded_and_opens_no_incident() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    let limits = ["--degraded-latency", "200ms,800ms"];
    fixture.add_monitor("site", &target.url(), &limits);
    target.behave(Behaviour {
        after: Duration::from_millis(400),
        ..Behaviour::healthy()
    });
    fixture.wait_for_status("site", "degraded");
    let results = fixture
        .cli
        .rows(&["monitor", "results", "site", "--since", "1m"]);
    let slow = results.iter().find(|row| row["outcome"] == "degraded");
    assert_eq!(slow.unwrap()["reason"]["code"], "latency");
    target.behave(Behaviour::healthy());
    fixture.wait_for_status("site", "up");
    assert_eq!(fixture.webhook_events("site"), ["monitor.degraded"]);
    assert_eq!(fixture.cli.rows(&["incident", "list"]).len(), 0);
}

#[test]
fn a_route_selects_failure_or_recovery_notifications() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    for (route, event, to) in [("downs", "opened", HOOK), ("ups", "resolved", MAIL)] {
        fixture
            .cli
            .ok(&["route", "add", route, "--event", event, "--to", to]);
    }
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "site");
    target.behave(Behaviour::healthy());
    fixture.wait_for_mail("UP: ", &without_scheme(&target.url()));
    fixture.wait_for_checks(2);
    assert_eq!(fixture.webhook_events("site"), ["incident.opened"]);
    assert_eq!(
        fixture.email_subjects(&without_scheme(&target.url())).len(),
        1
    );
}

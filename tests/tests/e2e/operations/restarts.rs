//! Coordinator restarts and crashes at fault points lose nothing and duplicate no notification.

use std::fs;

use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::REGIONS;

use crate::fixture::{CHECK_INTERVAL, Fixture, WAIT_TIMEOUT};

/// Defines a test for each fault point between a result and its notification. A repository check
/// compares this list with the code.
///
/// Each number is how many hits of the point are skipped after the target fails. With 0, the crash
/// affects the first failed result. Otherwise it affects the confirmation round or a later step.
macro_rules! killed_at {
    ($($name:ident: $point:literal $passages:expr,)*) => {$(
        #[test]
        fn $name() {
            the_alert_arrives_once_despite_a_crash_at($point, &$passages);
        }
    )*};
}

killed_at! {
    killed_before_results_are_stored: "history-before-commit" [0, 2],
    killed_when_results_are_stored: "history-after-commit" [0, 2],
    killed_between_storing_and_evaluating: "after-history" [0, 2],
    killed_before_the_incident_is_committed: "before-commit" [0],
    killed_before_the_state_is_written: "state-before-commit" [0, 2],
    killed_when_the_state_is_written: "state-after-commit" [0, 2],
    killed_when_the_incident_is_committed: "after-commit" [0],
    killed_before_results_are_acknowledged: "before-ack" [0, 2],
    killed_before_a_message_is_sent: "before-send" [0, 1],
    killed_when_a_message_was_sent: "after-send" [0, 1],
}

#[test]
fn a_restart_with_all_monitors_up_sends_no_notification() {
    let mut fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);

    fixture.restart();
    fixture.wait_for_status("site", "up");
    fixture.wait_for_checks(5);

    assert_eq!(fixture.notification_count(), 0);
    assert_eq!(fixture.cli.rows(&["incident", "list"]).len(), 0);
}

#[test]
fn a_restart_during_an_incident_repeats_no_alert_and_the_recovery_is_notified() {
    let mut fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");

    fixture.restart();
    target.wait_for_hits(&REGIONS, 5, CHECK_INTERVAL * 40);
    assert_eq!(fixture.webhook_events("site"), ["incident.opened"]);
    assert_eq!(fixture.cli.rows(&["incident", "list", "--open"]).len(), 1);

    target.behave(Behaviour::healthy());
    let resolved = fixture.wait_for("incident.resolved", "site");
    assert_eq!(resolved.incident(), opened.incident());
    fixture.wait_for_checks(3);
    assert_eq!(
        fixture.webhook_events("site"),
        ["incident.opened", "incident.resolved"]
    );
}

#[test]
fn an_incidents_explanation_is_unchanged_by_a_restart_and_an_edit() {
    let mut fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    target.behave(Behaviour::healthy());
    fixture.wait_for("incident.resolved", "site");

    let before = fixture.cli.ok(&["incident", "why", opened.incident()]);
    for region in REGIONS {
        assert!(
            before.contains(region),
            "every assigned region is listed: {before}"
        );
    }
    fixture.cli.ok(&[
        "monitor", "edit", "site", "--quorum", "all", "--label", "team=web",
    ]);
    fixture.restart();
    assert_eq!(
        fixture.cli.ok(&["incident", "why", opened.incident()]),
        before
    );
}

fn the_alert_arrives_once_despite_a_crash_at(point: &str, passages: &[u32]) {
    for passages in passages {
        let fixture = &mut Fixture::with_email_and(|options, directory| {
            let armed = directory.join("armed");
            options.fault(&format!("{point}:{passages}@{}", armed.display()))
        });
        let target = Target::start();
        fixture.add_monitor("site", &target.url(), &[]);

        let armed = fixture.up.directory().join("armed");
        // Send points are reached only after the failure, so arm them first. All other points are
        // reached continuously.
        let is_send_point = point.ends_with("-send");
        if is_send_point {
            fs::write(&armed, "").unwrap();
        }
        target.behave(Behaviour::status(503));
        if !is_send_point {
            fs::write(&armed, "").unwrap();
        }
        let status = fixture.up.process().wait(WAIT_TIMEOUT);
        assert!(!status.success(), "{status}");

        fixture.restart();
        let opened = fixture.wait_for("incident.opened", "site");
        target.wait_for_hits(&REGIONS, 4, CHECK_INTERVAL * 30);
        target.behave(Behaviour::healthy());
        let resolved = fixture.wait_for("incident.resolved", "site");
        assert_eq!(resolved.incident(), opened.incident());
        fixture.wait_for_checks(3);
        assert_eq!(
            fixture.webhook_events("site"),
            ["incident.opened", "incident.resolved"]
        );
    }
}

//! Delivery to failing webhook receivers: every attempt has the same idempotency key and body, and
//! nothing is lost.

use std::time::Duration;

use serde_json::Value;

use vigilmon_tests::receiver::Manner;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::wait;

use crate::fixture::{
    CHECK_INTERVAL, Fixture, HOOK, MAIL, WAIT_TIMEOUT, first_response_at, wall_time,
};

#[test]
fn a_failed_delivery_is_retried_with_the_same_notification() {
    let fixture = Fixture::start();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    fixture.receiver.behave(HOOK, Manner::Status(500));

    target.behave(Behaviour::status(503));
    wait::until_true("the first delivery attempt", WAIT_TIMEOUT, || {
        !fixture.receiver.attempts(HOOK).is_empty()
    });
    fixture.receiver.behave(HOOK, Manner::Accept);
    let opened = fixture.wait_for("incident.opened", "site");

    let attempts = fixture.receiver.attempts(HOOK);
    assert!(attempts.len() >= 2);
    for attempt in &attempts {
        assert_eq!((&attempt.id, &attempt.raw), (&opened.id, &opened.raw));
    }
}

#[test]
fn a_redirect_is_not_followed() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    fixture.receiver.behave(HOOK, Manner::Redirect);

    target.behave(Behaviour::status(503));
    wait::until_true("the first delivery attempt", WAIT_TIMEOUT, || {
        !fixture.receiver.attempts(HOOK).is_empty()
    });
    fixture.wait_for_checks(3);
    assert!(fixture.receiver.attempts("elsewhere").is_empty());
}

#[test]
fn a_channel_that_hangs_does_not_hold_up_the_other() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    fixture.receiver.behave(HOOK, Manner::Hang);

    target.behave(Behaviour::status(503));
    let mail = fixture.wait_for_mail("DOWN: ", &crate::fixture::without_scheme(&target.url()));
    let broken = wall_time(first_response_at(&target, 503).unwrap());
    let duration = mail.received_at - broken.as_secs_f64();
    assert!(
        duration < (CHECK_INTERVAL * 8).as_secs_f64(),
        "{duration} s"
    );
}

#[test]
fn a_test_message_reaches_the_channel_and_opens_no_incident() {
    let fixture = Fixture::with_email();
    fixture.cli.ok(&["channel", "test", HOOK]);
    let message =
        fixture
            .receiver
            .wait_for(HOOK, "the test notification", WAIT_TIMEOUT, |delivery| {
                delivery.kind() == "test"
            });
    assert!(message.body["data"]["incident"].is_null());
    assert_eq!(fixture.cli.rows(&["incident", "list"]).len(), 0);
}

#[test]
fn retry_after_from_a_webhook_is_respected() {
    const WAIT: u64 = 12;
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    fixture.receiver.behave(HOOK, Manner::Busy(WAIT));

    target.behave(Behaviour::status(503));
    wait::until_true("the first delivery attempt", WAIT_TIMEOUT, || {
        !fixture.receiver.attempts(HOOK).is_empty()
    });
    fixture.receiver.behave(HOOK, Manner::Accept);
    let limit = Duration::from_secs(WAIT);
    fixture
        .receiver
        .wait_for(HOOK, "the notification", limit + WAIT_TIMEOUT, |delivery| {
            delivery.kind() == "incident.opened"
        });
    let attempts = fixture.receiver.attempts(HOOK);
    // This is longer than any backoff after a first failure.
    assert!(attempts[1].at - attempts[0].at >= limit, "{attempts:?}");
    assert_eq!(
        (&attempts[0].id, &attempts[0].raw),
        (&attempts[1].id, &attempts[1].raw)
    );
}

#[test]
fn a_webhook_that_is_gone_is_disabled_and_reported() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    fixture.receiver.behave(HOOK, Manner::Status(410));

    target.behave(Behaviour::status(503));
    wait::until_true_slow("the channel is disabled", WAIT_TIMEOUT, || {
        let state = fixture.cli.json(&["channel", "show", HOOK])["disabled"].to_string();
        state.contains("HTTP 410")
    });
    fixture.wait_for_mail("DOWN: ", &crate::fixture::without_scheme(&target.url()));
    target.behave(Behaviour::status(200));
    fixture.wait_for_mail("UP: ", &crate::fixture::without_scheme(&target.url()));
    assert_eq!(
        fixture.receiver.attempts(HOOK).len(),
        1,
        "nothing more is sent"
    );
    wait::until_true_slow("the resolution is suppressed", WAIT_TIMEOUT, || {
        let deliveries = fixture.cli.rows(&["channel", "deliveries", HOOK]);
        let results = deliveries.iter().map(|row| row["result"].as_str().unwrap());
        results.collect::<Vec<_>>() == ["suppressed", "dead"]
    });
}

#[test]
fn an_endless_response_is_evaluated_by_its_status() {
    let fixture = Fixture::with_email();
    fixture.receiver.behave(HOOK, Manner::Endless);
    let done = fixture.cli.ok(&["channel", "test", HOOK]);
    assert!(done.contains("200 OK"), "{done}");
    assert_eq!(fixture.receiver.attempts(HOOK).len(), 1);
}

#[test]
fn a_delivery_times_out_after_twenty_seconds() {
    let fixture = Fixture::with_email();
    fixture.receiver.behave(HOOK, Manner::Hang);
    let done = fixture.cli.run(&["channel", "test", HOOK]);
    assert_eq!(done.code, 1, "{done:#?}");
    assert!(done.err.contains("no response within 20s"), "{done:#?}");
}

#[test]
fn a_resent_notification_is_identical() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    target.behave(Behaviour::status(503));
    let opened = fixture.wait_for("incident.opened", "site");
    let delivery = wait_until_sent(&fixture, HOOK);
    assert_eq!(delivery["key"], opened.id);
    let place = crate::fixture::without_scheme(&target.url());
    assert!(
        delivery["subject"].as_str().unwrap().contains(&place),
        "{delivery:?}"
    );

    let resend = ["channel", "deliveries", HOOK, "--resend"];
    fixture
        .cli
        .ok(&[&resend[..], &[delivery["id"].as_str().unwrap()]].concat());
    fixture.cli.ok(&[&resend[..], &[&opened.id]].concat());
    let same = fixture.receiver.attempts(HOOK);
    let same: Vec<_> = same
        .iter()
        .filter(|attempt| attempt.id == opened.id)
        .collect();
    assert_eq!(same.len(), 3);
    assert!(same.iter().all(|attempt| attempt.raw == opened.raw));
    let mail = wait_until_sent(&fixture, MAIL);
    fixture.cli.ok(&[
        "channel",
        "deliveries",
        MAIL,
        "--resend",
        mail["id"].as_str().unwrap(),
    ]);
    let mails = fixture.mail().messages();
    let id = |mail: &vigilmon_tests::mail::Mail| mail.headers["Message-ID"].clone();
    let down: Vec<_> = mails
        .iter()
        .filter(|m| m.subject.starts_with("DOWN: "))
        .collect();
    assert_eq!(down.len(), 2, "{mails:?}");
    assert_eq!(id(down[0]), id(down[1]));
    let unknown = fixture.cli.run(&[&resend[..], &["nothing"]].concat());
    assert_eq!(unknown.code, 3, "{unknown:#?}");
}

/// Waits until the channel's newest delivery is sent, and returns it.
#[track_caller]
fn wait_until_sent(fixture: &Fixture, channel: &str) -> Value {
    let mut newest = Value::Null;
    let what = format!("the latest notification to {channel} is sent");
    wait::until_true_slow(&what, WAIT_TIMEOUT, || {
        let deliveries = fixture.cli.rows(&["channel", "deliveries", channel]);
        newest = deliveries.into_iter().next().unwrap_or_default();
        newest["result"] == "sent"
    });
    newest
}

#[test]
fn doctor_reports_a_channel_while_its_deliveries_fail() {
    let fixture = Fixture::with_email();
    let target = Target::start();
    fixture.add_monitor("site", &target.url(), &[]);
    let is_reported = || {
        let findings = fixture.cli.run(&["doctor", "-o", "json"]).out;
        findings.contains(&format!("{HOOK} has 1 undelivered notification"))
    };
    fixture.receiver.behave(HOOK, Manner::Status(500));
    target.behave(Behaviour::status(503));
    wait::until_true("doctor reports the channel", WAIT_TIMEOUT, is_reported);
    fixture.receiver.behave(HOOK, Manner::Accept);
    wait::until_true(
        "doctor no longer reports the channel",
        WAIT_TIMEOUT * 2,
        || !is_reported(),
    );
}

//! Retries that do not wait for their backoff.

use super::*;
use crate::notify::service::twilio_call::TWILIO_CALL;
use crate::notify::testkit::service_channel;

/// Yields the longest backoff once the limit is one hour.
const LONGEST: u64 = 3_595_000;

fn unreachable() -> DeliveryOutcome {
    DeliveryOutcome::Failed(Failure::unreachable("cannot connect"))
}

/// Ends every attempt with `outcome` for a period. Returns the seconds at which there were attempts.
fn run(fixture: &mut Fixture, seconds: u64, outcome: &DeliveryOutcome) -> Vec<u64> {
    let mut times = Vec::new();
    for second in 1..=seconds {
        let mut started = fixture.wait(1);
        while let Some(id) = started.pop() {
            times.push(second);
            started.extend(fixture.finish(id, outcome.clone()));
        }
    }
    times
}

/// Entries of different incidents, each of which has just failed and has the longest backoff.
fn failed(count: u8, outcome: &DeliveryOutcome) -> Fixture {
    let mut fixture = Fixture::new();
    fixture.random = LONGEST;
    let entry = |n: u8| OutboxEntry {
        attempts: 10,
        ..opened(n.into(), n, B)
    };
    for id in fixture.add((1..=count).map(entry).collect()) {
        assert_eq!(fixture.finish(id, outcome.clone()), NONE);
    }
    fixture
}

#[test]
fn an_unreachable_channel_gets_one_probe_at_a_time_also_after_a_restart() {
    let mut fixture = failed(5, &unreachable());
    for _ in 0..2 {
        assert_eq!(run(&mut fixture, 120, &unreachable()), [30, 60, 90, 120]);
        assert_eq!(fixture.restart(), NONE);
    }
    run(&mut fixture, 30, &DeliveryOutcome::Delivered);
    assert!(fixture.stored.is_empty());
}

#[test]
fn probes_do_not_lengthen_the_backoff_of_a_later_error() {
    let mut fixture = Fixture::new();
    fixture.random = LONGEST;
    for id in fixture.add(vec![opened(1, 1, B)]) {
        fixture.finish(id, unreachable());
    }
    run(&mut fixture, 900, &unreachable());
    let attempts = run(&mut fixture, 45, &DeliveryOutcome::of_status(502, None));
    assert!(attempts.len() >= 2, "{attempts:?}");
}

#[test]
fn server_errors_do_not_lengthen_the_backoff_of_a_later_rejection() {
    let error = DeliveryOutcome::of_status(502, None);
    let mut fixture = Fixture::new();
    fixture.random = LONGEST;
    for id in fixture.add(vec![opened(1, 1, B)]) {
        fixture.finish(id, error.clone());
    }
    run(&mut fixture, 900, &error);
    let attempts = run(&mut fixture, 200, &DeliveryOutcome::of_status(400, None));
    assert!(attempts.len() >= 2, "{attempts:?}");
}

#[test]
fn a_rejected_probe_does_not_delay_the_others() {
    let rejection = DeliveryOutcome::of_status(400, None);
    assert_eq!(
        run(&mut failed(2, &unreachable()), 600, &rejection),
        [30, 30]
    );
}

#[test]
fn a_probe_waits_for_retry_after() {
    let paused = unreachable().with_retry_after(Some(Duration::from_secs(300)));
    assert_eq!(run(&mut failed(1, &paused), 310, &unreachable()), [300]);
}

#[test]
fn a_new_entry_expedites_only_the_head_of_its_line_and_respects_retry_after() {
    for (pause, expected) in [(None, 5), (Some(Duration::from_secs(300)), 300)] {
        let error = unprobed_error().with_retry_after(pause);
        let mut fixture = failed(2, &error);
        assert_eq!(fixture.add(vec![resolved(3, 1, B)]), NONE);
        assert_eq!(run(&mut fixture, 310, &error), [expected]);
        assert_eq!(fixture.stored[&1].attempts, 12);
        assert_eq!(fixture.restart(), NONE);
    }
}

#[test]
fn a_server_error_is_probed_after_a_fifth_of_its_duration() {
    let error = DeliveryOutcome::of_status(502, None);
    let mut fixture = failed(5, &error);
    assert_eq!(
        run(&mut fixture, 300, &error),
        [30, 60, 90, 120, 150, 180, 216, 260]
    );
    run(&mut fixture, 600, &error);
    run(&mut fixture, 180, &DeliveryOutcome::Delivered);
    assert!(fixture.stored.is_empty());
}

#[test]
fn a_server_error_with_retry_after_is_not_probed() {
    let error = DeliveryOutcome::of_status(503, Some(Duration::from_secs(60)));
    assert_eq!(run(&mut failed(1, &error), 600, &error), NONE);
}

#[test]
fn temporary_rejections_are_probed_like_server_errors() {
    let http = [401, 403, 404, 429].map(|status| DeliveryOutcome::of_status(status, None));
    let pager = DeliveryOutcome::of_status(429, Some(Duration::from_secs(30)));
    let rejected_recipients = vec![RejectedRecipient {
        receiver: "ops@example.com".to_owned(),
        failure: Failure::new(FailureKind::ServerError, "451 try again later"),
    }];
    let smtp = DeliveryOutcome::ByReceiver {
        reached: false,
        rejected_recipients,
    };
    for error in http.into_iter().chain([pager, smtp]) {
        let mut fixture = failed(1, &error);
        run(&mut fixture, 900, &error);
        run(&mut fixture, 180, &DeliveryOutcome::Delivered);
        assert!(fixture.stored.is_empty(), "{error:?}");
    }
}

#[test]
fn timeouts_and_redirects_are_probed_like_server_errors() {
    let schedule = |error: &DeliveryOutcome| run(&mut failed(2, error), 2_700, error);
    let expected = schedule(&DeliveryOutcome::of_status(502, None));
    let http = [302, 408].map(|status| DeliveryOutcome::of_status(status, None));
    for error in http.into_iter().chain([timeout()]) {
        assert_eq!(schedule(&error), expected, "{error:?}");
    }
}

#[test]
fn rejected_content_and_a_long_retry_after_keep_their_backoff() {
    for (status, pause) in [(400, None), (408, Some(Duration::from_secs(60)))] {
        let error = DeliveryOutcome::of_status(status, pause);
        assert_eq!(run(&mut failed(1, &error), 600, &error), NONE, "{status}");
    }
}

#[test]
fn calls_that_time_out_are_probed_a_minute_apart() {
    let (mut fixture, channel) = (Fixture::new(), service_channel(B, &TWILIO_CALL));
    fixture
        .machine
        .configure_channel(channel.id, Some(&channel));
    fixture.random = LONGEST;
    let entry = OutboxEntry {
        attempts: 10,
        ..opened(1, 1, B)
    };
    for id in fixture.add(vec![entry]) {
        fixture.finish(id, timeout());
    }
    assert_eq!(run(&mut fixture, 250, &timeout()), [60, 120, 180, 240]);
}

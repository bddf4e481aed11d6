use std::assert_matches;

use super::*;

fn report(id: u64, channel: u8) -> OutboxEntry {
    let subject = OutboxEntrySubject::Report(id.to_string());
    crate::report::outbox_entry(id, subject, channel_id(channel), String::new(), START)
}

#[test]
fn a_failing_report_delays_no_alert() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.add(vec![report(1, B)]), [1]);
    let pause = Some(Duration::from_secs(600));
    fixture.finish(1, DeliveryOutcome::of_status(429, pause));
    assert_eq!(fixture.add(vec![opened(2, 2, B), opened(3, 3, B)]), [2, 3]);
    fixture.deliver(2);
    fixture.deliver(3);
    assert_eq!(fixture.wait(599), NONE);
    assert_eq!(fixture.wait(1), [1]);
    assert_eq!(fixture.add(vec![opened(4, 4, B)]), [4]);
    let is_failing = |it: &Report| matches!(it, Report::Failing { .. });
    assert!(!fixture.reports.iter().any(is_failing));
}

#[test]
fn reports_go_one_at_a_time_after_alerts_and_never_in_a_digest() {
    let mut fixture = Fixture::new();
    fixture.machine.set_takes_digests(channel_id(B), true);
    let mut entries: Vec<_> = (1..=8).map(|id| report(id, B)).collect();
    entries.push(opened(9, 9, B));
    assert_eq!(fixture.add(entries), [9]);
    assert_eq!(fixture.deliver(9), [1]);
    for id in 1..8 {
        assert_eq!(fixture.deliver(id), [id + 1]);
    }
    assert_eq!(fixture.add(vec![opened(10, 10, B)]), [10]);
    assert!(fixture.digests.is_empty());
}

#[test]
fn an_abandoned_report_makes_its_channel_failing_until_the_next_delivery() {
    let mut fixture = Fixture::new();
    fixture.add(vec![report(1, A)]);
    assert_eq!(fixture.finish(1, permanent_failure()), NONE);
    fixture.add(vec![report(2, A)]);
    fixture.deliver(2);
    assert_matches!(&fixture.reports[..],
        [Report::Failing { error, .. }, Report::Working { .. }] if error == "no such mailbox");
}

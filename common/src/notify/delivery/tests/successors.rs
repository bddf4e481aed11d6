//! A monitor that fails again while the resolution of its last incident is pending.

use super::*;
use crate::incident::{Scope, TransitionKind};
use crate::notify::body::Body;
use crate::notify::testkit::{incident, step};

const UP: u64 = 1;
const DOWN: u64 = 2;

fn about(monitor: &str, entry: OutboxEntry) -> OutboxEntry {
    let mut incident = incident(Scope::Global);
    step(&mut incident, TransitionKind::Opened);
    let mut body = Body::of_incident(&entry.event, &incident, "").unwrap();
    body.data.monitor.as_mut().unwrap().id = monitor.to_owned();
    OutboxEntry {
        body: body.to_json(),
        ..entry
    }
}

/// A resolution that has failed four times, and whose next retry is not due yet.
fn with_failed_resolution() -> Fixture {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.add(vec![about("api", resolved(UP, 1, B))]), [UP]);
    for _ in 0..3 {
        fixture.fail(UP);
        assert_eq!(fixture.wait(600), [UP]);
    }
    // A backoff of 65 seconds for the resolution, and of under 10 after a first failure.
    fixture.random = 60_000;
    fixture.fail(UP);
    assert_eq!(fixture.wait(RETRY_MIN.as_secs()), NONE);
    fixture
}

fn fail_again(fixture: &mut Fixture) -> Vec<u64> {
    fixture.add(vec![about("api", opened(DOWN, 2, B))])
}

#[test]
fn the_pending_resolution_is_delivered_before_the_next_opening() {
    let mut fixture = with_failed_resolution();
    assert_eq!(fail_again(&mut fixture), [UP]);
    assert_eq!(fixture.deliver(UP), [DOWN]);
}

#[test]
fn the_order_also_holds_for_retries_and_after_a_restart() {
    for restarts in [false, true] {
        let mut fixture = with_failed_resolution();
        assert_eq!(fail_again(&mut fixture), [UP]);
        assert_eq!(fixture.fail(UP), [DOWN]);
        assert_eq!(fixture.fail(DOWN), NONE);
        fixture.now = fixture.now + Duration::from_secs(10);
        let first = if restarts {
            fixture.restart()
        } else {
            fixture.wait(0)
        };
        assert_eq!(first, [UP]);
        assert_eq!(fixture.deliver(UP), [DOWN]);
    }
}

#[test]
fn a_whole_earlier_incident_goes_first() {
    let mut fixture = Fixture::new();
    let entries = [opened(1, 1, B), resolved(2, 1, B), opened(3, 2, B)];
    assert_eq!(
        fixture.add(entries.map(|it| about("api", it)).to_vec()),
        [1]
    );
    assert_eq!(fixture.deliver(1), [2]);
    assert_eq!(fixture.deliver(2), [3]);
}

#[test]
fn a_rejected_resolution_does_not_block_the_opening_and_is_dropped_for_people() {
    for is_read_by_people in [false, true] {
        let mut fixture = with_failed_resolution();
        fixture
            .machine
            .set_takes_digests(channel_id(B), is_read_by_people);
        assert_eq!(fail_again(&mut fixture), [UP]);
        assert_eq!(
            fixture.finish(UP, DeliveryOutcome::of_status(400, None)),
            [DOWN]
        );
        assert_eq!(fixture.deliver(DOWN), NONE);
        let is_superseded = matches!(fixture.state(UP), OutboxEntryState::Superseded(_));
        assert_eq!(is_superseded, is_read_by_people);
        assert_eq!(fixture.wait(3600) == [UP], !is_read_by_people);
    }
}

#[test]
fn a_hanging_resolution_delays_only_its_own_monitor_and_only_briefly() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.add(vec![about("api", resolved(UP, 1, B))]), [UP]);
    assert_eq!(fail_again(&mut fixture), NONE);
    assert_eq!(fixture.add(vec![about("db", opened(3, 3, B))]), [3]);
    assert_eq!(fixture.wait(29), NONE);
    assert_eq!(fixture.wait(1), [DOWN]);
}

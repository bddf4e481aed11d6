//! Tests that a deadline fires one second after its expiry is detected.

use super::*;

const BEGIN: Time = Time::from_secs(1_000);
const MILLI: Duration = Duration::from_millis(1);

fn id(n: u8) -> MonitorId {
    MonitorId::from_bytes([n; 16])
}

#[test]
fn the_earliest_of_many_deadlines_is_found() {
    let mut deadlines = Deadlines::new();
    assert_eq!(deadlines.first(), None);
    for n in 1..=9 {
        deadlines.set(id(n), Some(Time::from_secs(i64::from(100 - n))));
    }
    assert_eq!(deadlines.first(), Some(Time::from_secs(91)));
    deadlines.set(id(9), Some(Time::from_secs(500)));
    assert_eq!(deadlines.first(), Some(Time::from_secs(92)));
    deadlines.set(id(8), None);
    deadlines.set(id(8), None);
    assert_eq!(deadlines.first(), Some(Time::from_secs(93)));
}

#[test]
fn a_deadline_fires_a_second_after_detection_with_the_detection_time() {
    for late in [MILLI, secs(5), hours(3)] {
        let mut deadlines = Deadlines::new();
        deadlines.set(id(1), Some(BEGIN));
        assert_eq!(
            deadlines.due(BEGIN),
            None,
            "a deadline is not due at its exact millisecond"
        );
        let found = BEGIN + late;
        assert_eq!(deadlines.due(found), None);
        assert_eq!(deadlines.first(), Some(found + FIRES_AFTER));
        assert_eq!(deadlines.due(found + FIRES_AFTER), None);
        let read_by = found + FIRES_AFTER + MILLI;
        let due = Due {
            heartbeat: id(1),
            found,
            read_by,
        };
        assert_eq!(deadlines.due(read_by), Some(due));
        // Only pings received before `read_by` can postpone the deadline, so it stays fixed.
        deadlines.look_again(id(1), read_by + secs(1));
        assert_eq!(deadlines.due(read_by + secs(1)), None);
        assert_eq!(deadlines.due(read_by + secs(2)), Some(due));
        deadlines.set(id(1), Some(BEGIN + late + mins(1)));
        assert_eq!(
            deadlines.due(read_by + secs(2)),
            None,
            "the new deadline replaces the old one"
        );
    }
}

#[test]
fn forwarding_delays_a_deadline_by_two_seconds() {
    let mut deadlines = Deadlines::new();
    deadlines.set_forwarded(true);
    deadlines.set(id(1), Some(BEGIN));
    assert_eq!(deadlines.due(BEGIN + MILLI), None);
    assert_eq!(
        deadlines.first(),
        Some(BEGIN + MILLI + FIRES_AFTER + secs(2))
    );
}

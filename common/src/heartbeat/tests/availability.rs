//! Tests the detection of coordinator downtime from the clocks and the intake state.

use Intake::{Closed, Full, Open};

use super::*;

const START: Time = Time::from_secs(1_000_000);

fn downtime(from: Time, to: Time, stepped: Duration) -> Option<Gap> {
    Some(Gap::Downtime(Downtime { from, to, stepped }))
}

#[test]
fn a_gap_of_over_six_seconds_between_polls_is_downtime() {
    let mut clocks = Availability::new(None);
    assert_eq!(clocks.look(Open, START, secs(0)), None);
    assert_eq!(clocks.look(Open, START + secs(6), secs(6)), None);
    // The process was stopped: both clocks advanced.
    let (from, up) = (START + secs(6), START + secs(60));
    let stopped = downtime(from, up, Duration::ZERO);
    assert_eq!(clocks.look(Open, up, secs(60)), stopped);
    assert_eq!(clocks.look(Open, up, secs(60)), None);
    // The host was suspended or the clock was set forward: only the wall clock advanced.
    let later = up + hours(2);
    let stepped = downtime(up, later, hours(2) - secs(1));
    assert_eq!(clocks.look(Open, later, secs(61)), stepped);
    // The clock was set back and the process was stopped: both are detected.
    let back = later - hours(1) + secs(30);
    let set_back = Some(Gap::SetBack(hours(1)));
    assert_eq!(clocks.look(Open, back, secs(91)), set_back);
    let stopped = downtime(later - hours(1), back, Duration::ZERO);
    assert_eq!(clocks.look(Open, back, secs(91)), stopped);
    // Small backward steps are normal and ignored.
    let little = back - Duration::from_millis(900);
    assert_eq!(clocks.look(Open, little, secs(91)), None);
}

#[test]
fn a_restart_is_downtime_since_the_last_mark() {
    let mut clocks = Availability::new(Some(START - secs(2)));
    assert_eq!(clocks.look(Closed, START, secs(0)), None);
    let up = START + secs(1);
    let down = downtime(START - secs(2), up, Duration::ZERO);
    assert_eq!(clocks.look(Open, up, secs(1)), down);
    assert_eq!(clocks.look(Open, up, secs(1)), None);
    let mut clocks = Availability::new(Some(START + hours(1)));
    let set_back = Some(Gap::SetBack(hours(1)));
    assert_eq!(clocks.look(Open, START, secs(0)), set_back);
    assert_eq!(clocks.look(Open, START, secs(0)), None);
}

#[test]
fn the_connection_limit_counts_as_reached_until_connections_were_free_for_a_second() {
    let mut clocks = Availability::new(None);
    let mut look = |intake, millis| {
        let after = Duration::from_millis(millis);
        let gap = clocks.look(intake, START + after, after);
        (gap, clocks.intake(), clocks.last_open())
    };
    assert_eq!(look(Open, 0), (None, Open, START));
    assert_eq!(look(Full, 1_000), (None, Full, START));
    assert_eq!(look(Open, 1_999), (None, Full, START));
    let free = START + secs(2);
    assert_eq!(look(Open, 2_000), (None, Open, free));
    // A long period at the connection limit is reported as downtime when it ends.
    assert_eq!(look(Full, 3_000), (None, Full, free));
    assert_eq!(look(Full, 50_000), (None, Full, free));
    assert_eq!(look(Open, 50_500), (None, Full, free));
    let over = START + secs(51);
    let down = downtime(free, over, Duration::ZERO);
    assert_eq!(look(Open, 51_000), (down, Open, over));
}

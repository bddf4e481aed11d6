//! Periods that are open during a clock jump.

use super::*;
use crate::incident::Author;
use crate::maintenance::Exclusion;

fn jump(from: u64, to: u64) -> ClockJump {
    ClockJump {
        steady_since: at(from),
        from: at(from),
        to: at(to),
    }
}

fn opened(scope: Scope, second: u64) -> Incident {
    let mut opened = incident(scope, 1, at(second), at(second));
    opened.add(TransitionKind::Opened, Author::default(), None, at(second));
    opened
}

#[test]
fn only_a_step_of_over_two_minutes_is_a_jump() {
    for by_millis in [-120_000, 120_000] {
        assert_eq!(ClockJump::of_step(by_millis, at(1000)), None);
    }
    assert_eq!(ClockJump::of_step(121_000, at(1000)), Some(jump(879, 1000)));
    let to_1970 = ClockJump::of_step(-at(0).as_millis(), Time::EPOCH);
    assert_eq!(to_1970.map(|it| it.from), Some(at(0)));
}

#[test]
fn an_outage_can_end_before_its_published_start() {
    let mut incident = opened(Scope::Global, 9000);
    incident.split_at(jump(9010, 100));
    assert_eq!(spans(&incident), [(9000, Some(9010)), (100, None)]);
    incident.end(Resolution::Recovered, at(400), at(410));
    assert_eq!(incident.ended_at, Some(at(9000)));
    assert_eq!(spans(&incident), [(100, Some(400)), (9000, Some(9010))]);
}

#[test]
fn scope_changes_and_up_spans_apply_to_their_own_clock() {
    let mut incident = opened(Scope::Regional, 9000);
    incident.scope = Scope::Global;
    incident.add(TransitionKind::Widened, Author::default(), None, at(9100));
    incident.up_spans.begin(at(9200));
    incident.up_spans.end(at(9300));
    incident.up_spans.begin(at(9400));
    incident.split_at(jump(9500, 100));
    incident.up_spans.end(at(200));
    let before = [(9100, Some(9200)), (9300, Some(9400))];
    assert_eq!(spans(&incident), [before[0], before[1], (200, None)]);
}

#[test]
fn endless_jumps_keep_the_longest_outages() {
    let mut incident = opened(Scope::Global, 0);
    incident.split_at(jump(500, 1000));
    for round in 1..2000 {
        incident.split_at(jump(round * 1000 + 1, (round + 1) * 1000));
    }
    let spans = spans(&incident);
    assert_eq!((spans.len(), spans[0]), (513, (0, Some(500))));
}

#[test]
fn a_start_that_is_repeated_splits_an_incident_once() {
    for second_jump in [Some(jump(9060, 9900)), None] {
        let mut incident = opened(Scope::Global, 9000);
        assert!(incident.split_at_start(at(9060), Some(jump(9060, 100)), at(100)));
        assert!(incident.split_at_start(at(9060), second_jump, at(9900)));
        assert_eq!(spans(&incident), [(9000, Some(9060)), (9900, None)]);
    }
}

#[test]
fn a_relapse_after_the_clock_was_set_back_stays_due_across_further_jumps() {
    let mut incident = opened(Scope::Global, 9000);
    incident.split_at(jump(9010, 100));
    incident.up_spans.begin(at(110));
    incident.up_spans.relapse(at(300));
    assert_eq!(incident.unreported_until(), Some(at(900)));
    // The coordinator is down for some minutes, and its first start fails.
    for start in [600, 700] {
        incident.split_at_start(at(360), Some(jump(360, start)), at(start));
        assert_eq!(incident.unreported_until(), Some(at(start + 600)));
    }
    incident.split_at(jump(800, 50));
    assert_eq!(incident.unreported_until(), Some(at(650)));
}

#[test]
fn an_exclusion_omits_the_time_that_a_jump_skipped() {
    let mut incident = opened(Scope::Global, 100);
    incident.split_at(jump(110, 9000));
    incident.end(Resolution::Recovered, at(9010), at(9010));
    let parts = [(100, 110), (9000, 9010)].map(|(from, to)| Span {
        from: at(from),
        to: at(to),
    });
    assert_eq!(Exclusion::of(&incident).unwrap().parts, parts);
}

#[test]
fn an_outage_across_a_downtime_is_shown_as_one_period() {
    let mut log = UptimeLog::default();
    log.advance(
        &[log.running_mark(at(30)), UptimeMark::clock_reading(at(30))],
        at(30),
    );
    let mut incident = opened(Scope::Global, 30);
    incident.split_at(log.jump_at_start(at(4000)).unwrap());
    assert_eq!(spans(&incident).len(), 2);
    log.incident(&incident);
    log.advance(&[log.running_mark(at(4000))], at(4000));
    let uptime = log
        .at(at(4010))
        .of_component(&[(ID, at(0), Evaluable::Yes)], 1);
    let periods = uptime.unwrap().periods.into_iter();
    let periods: Vec<_> = periods.map(|it| (it.first.1.from, it.last.1.to)).collect();
    assert_eq!(periods, [(at(30), None)]);
}

#[test]
fn a_pause_just_before_a_downtime_is_not_observed_time() {
    let mut log = UptimeLog::default();
    log.take(&log.running_mark(at(30)));
    log.take(&UptimeMark::clock_reading(at(30)));
    let jump = log.jump_at_start(at(4000)).unwrap();
    log.jumped(&log.jump_marks(&HashMap::new(), jump), jump);
    let paused = Evaluable::NotSince(at(40));
    let all = HashMap::from([(ID, paused)]);
    log.marked(&log.marks(&all, at(4000)), &all, at(4000));
    let (from, to) = (at(30), at(4010));
    let [uptime] = log.at(to).of(ID, at(0), paused, [Span { from, to }]);
    assert_eq!(uptime.observed, secs(10));
}

#[test]
fn outages_count_for_a_monitor_that_was_created_in_the_future() {
    let mut log = UptimeLog::default();
    log.take(&log.running_mark(at(30)));
    log.incident(&opened(Scope::Global, 30));
    let (from, to) = (at(0), at(40));
    let [uptime] = log
        .at(to)
        .of(ID, at(9000), Evaluable::Yes, [Span { from, to }]);
    assert_eq!(uptime.down, secs(10));
}

#[test]
fn without_a_stored_reading_only_an_implausible_start_is_a_jump() {
    let mut log = UptimeLog::default();
    log.take(&log.running_mark(at(9025)));
    let jump = log.jump_at_start(at(100));
    assert_eq!(jump.map(|it| it.from), Some(at(9085)));
    log.take(&log.running_mark(at(30)));
    assert_eq!(log.jump_at_start(at(100)), None);
}

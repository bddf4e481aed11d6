//! Tests that coordinator downtime neither causes false alerts nor excuses unrelated misses.

use super::*;
use HeartbeatStatus::{Down, Late, Up};

const BEGIN: &str = "2026-11-25T10:00:00Z";

/// An hourly heartbeat with a 10-minute grace period, pinged at 10:00. The second half of its
/// allowed time starts at 10:35, and its deadline is 11:10.
fn hourly() -> World {
    let mut draft = every(hours(1));
    draft.grace = Some(mins(10));
    let mut world = World::begin(&draft, at(BEGIN));
    world.success();
    world
}

/// A daily 02:00 heartbeat with a 10-minute grace period. Its window is 01:55 to 02:10.
fn nightly() -> World {
    let mut world = World::begin(&cron("0 2 * * *", "UTC"), at("2026-11-25T02:00:00Z"));
    world.success();
    world
}

fn down_from(world: &mut World, from: Time, span: Duration) {
    world.advance_to(from);
    world.down_for(span);
}

/// Returns the deadline at which an incident opens without further pings, or `None` if an
/// unobserved miss is recorded first.
fn alert_time(mut world: World) -> Option<Time> {
    let tick = Duration::from_millis(1);
    while world.incidents.is_empty() {
        if world.state.durable().unobserved.is_some() {
            return None;
        }
        let wake = world.state.next_wake().unwrap();
        world.advance_to(wake + tick);
    }
    Some(world.now - tick)
}

#[test]
fn a_short_downtime_moves_the_deadline_by_its_length_wherever_it_lies() {
    for length in [secs(5), secs(30)] {
        for minute in [0, 1, 20, 34, 35, 50, 59, 60, 65, 69] {
            let mut world = hourly();
            down_from(&mut world, at(BEGIN) + mins(minute), length);
            let expected = at(BEGIN) + mins(70) + length;
            assert_eq!(
                alert_time(world),
                Some(expected),
                "{length:?} at minute {minute}"
            );
        }
        let mut world = hourly();
        down_from(&mut world, at(BEGIN) + mins(70), length);
        assert_eq!(
            alert_time(world),
            Some(at(BEGIN) + mins(70) + length),
            "the downtime starts exactly at the deadline"
        );
    }
}

#[test]
fn short_downtimes_add_up_until_the_next_ping() {
    let mut world = hourly();
    for _ in 0..4 {
        world.advance(mins(10));
        world.down_for(secs(20));
    }
    let mut silent = world.clone();
    silent.advance_to(at(BEGIN) + mins(70) + secs(80));
    assert!(silent.incidents.is_empty());
    world.success();
    let pinged = world.now;
    assert_eq!(world.state.view(pinged).deadline, Some(pinged + mins(70)));
}

#[test]
fn a_short_downtime_moves_a_cron_deadline_only_where_the_ping_was_due() {
    let due = at("2026-11-26T02:00:00Z");
    for (from, moves) in [
        (due - hours(8), false),
        (due - mins(6), false),
        (due - mins(5), true),
        (due, true),
        (due + mins(10), true),
    ] {
        let mut world = nightly();
        down_from(&mut world, from, secs(20));
        let moved = if moves { secs(20) } else { secs(0) };
        assert_eq!(alert_time(world), Some(due + mins(10) + moved), "{from}");
    }
}

#[test]
fn a_long_downtime_excuses_a_miss_if_it_overlaps_the_window() {
    for length in [secs(31), mins(20), hours(9)] {
        for (minute, excused) in [
            (0, 35),
            (20, 15),
            (34, 1),
            (35, 0),
            (50, 0),
            (60, 0),
            (70, 0),
        ] {
            let mut world = hourly();
            down_from(&mut world, at(BEGIN) + mins(minute), length);
            let to = world.now;
            let mut pinged = world.clone();
            let is_excused = length >= mins(excused);
            let alarmed = alert_time(world.clone());
            if !is_excused {
                assert_eq!(
                    alarmed,
                    Some(at(BEGIN) + mins(70)),
                    "{length:?} at {minute}"
                );
                continue;
            }
            assert_eq!(alarmed, None, "{length:?} at {minute}");
            // The next deadline counts from the end of the downtime.
            world.advance_to((to + mins(70)).max(at(BEGIN) + mins(70)));
            assert!(world.incidents.is_empty());
            let miss = world.state.view(world.now).unobserved.unwrap();
            assert_eq!((miss.due, miss.downtime.to), (at(BEGIN) + hours(1), to));
            world.advance(secs(1));
            assert_eq!(world.open().started_at, to + hours(1));
            assert_eq!(
                world.state.durable().unobserved,
                None,
                "the incident replaces the unobserved miss"
            );
            // A ping clears the unobserved miss.
            pinged.success();
            assert_eq!(pinged.state.durable().unobserved, None);
            assert_eq!(pinged.status(), Up);
            assert!(pinged.incidents.is_empty());
        }
    }
}

#[test]
fn a_long_downtime_excuses_a_cron_miss_only_in_its_span() {
    let due = at("2026-11-26T02:00:00Z");
    for (from, length, excused) in [
        (due - hours(8), hours(7), false),
        (due - mins(6), secs(59), false),
        (due - mins(6), secs(60), true),
        (due - mins(1), mins(5), true),
        (due + mins(9), mins(1), true),
        (due + mins(10), mins(1), true),
        (due - hours(8), hours(16), true),
    ] {
        let mut world = nightly();
        down_from(&mut world, from, length);
        assert_eq!(
            alert_time(world.clone()).is_none(),
            excused,
            "{from} for {length:?}"
        );
        if excused {
            world.advance_to(due + mins(11));
            let view = world.state.view(world.now);
            assert_eq!(view.due, Some(due + hours(24)), "{from} for {length:?}");
            assert!(
                view.reason.starts_with("pings could not be received"),
                "{}",
                view.reason
            );
            world.advance_to(due + hours(24) + mins(10));
            assert!(world.incidents.is_empty());
            world.advance(secs(1));
            assert_eq!(world.open().started_at, due + hours(24));
        }
    }
}

#[test]
fn a_miss_before_the_downtime_still_alerts() {
    for length in [secs(5), secs(31), hours(5)] {
        let mut world = hourly();
        // The coordinator goes down after the deadline, but before its tick.
        world.now = at(BEGIN) + mins(70) + secs(1);
        world.down_for(length);
        assert_eq!(world.status(), Down, "{length:?}");
        assert_eq!(world.open().started_at, at(BEGIN) + hours(1));
    }
}

#[test]
fn a_deadline_exactly_at_the_start_of_a_downtime_has_not_expired() {
    let mut world = hourly();
    world.now = at(BEGIN) + mins(70);
    world.down_for(hours(1));
    assert!(world.incidents.is_empty());
    assert!(world.state.durable().unobserved.is_some());
}

#[test]
fn consecutive_downtimes_excuse_consecutive_misses() {
    let mut world = hourly();
    down_from(&mut world, at(BEGIN) + mins(60), mins(30));
    assert!(world.state.durable().unobserved.is_some());
    let up_again = world.now;
    down_from(&mut world, up_again + mins(60), mins(30));
    let miss = world.state.durable().unobserved.unwrap();
    assert_eq!(miss.due, up_again + hours(1));
    world.advance(mins(70));
    assert!(world.incidents.is_empty());
    world.advance(secs(1));
    assert_eq!(world.incidents.len(), 1);
}

#[test]
fn recurring_downtime_excuses_two_misses_in_a_row() {
    for mut world in [hourly(), nightly()] {
        for _ in 0..2 {
            let known = world.incidents.len();
            for miss in 1..=3 {
                let due = world.state.view(world.now).due.unwrap();
                down_from(&mut world, due - mins(1), mins(2));
                world.advance(mins(10));
                assert_eq!(world.incidents.len() > known, miss == 3, "miss {miss}");
                world.restart();
            }
            world.success();
        }
    }
}

#[test]
fn a_clock_set_back_does_not_use_up_an_excuse() {
    let mut world = hourly();
    down_from(&mut world, at(BEGIN) + mins(60), mins(30));
    world.now = world.now - hours(3);
    world.apply(Input::SetBack(hours(3))).unwrap();
    world.advance(mins(60));
    world.down_for(mins(30));
    assert!(world.incidents.is_empty());
}

#[test]
fn a_crash_loop_of_the_coordinator_counts_as_one_downtime() {
    let mut world = World::begin(&every(mins(1)), at(BEGIN));
    world.success();
    for _ in 0..10 {
        world.advance(secs(5));
        world.down_for(mins(10));
    }
    assert!(world.incidents.is_empty());
}

#[test]
fn two_downtimes_with_no_tick_between_lose_neither() {
    let mut world = hourly();
    world.now = at(BEGIN) + mins(60);
    let first = Downtime {
        from: world.now,
        to: world.now + mins(5),
        stepped: Duration::ZERO,
    };
    world.now = first.to;
    world.apply(Input::Downtime(first)).unwrap();
    // The deadline passes without a tick, and a second long downtime follows.
    let second = Downtime {
        from: first.to + mins(30),
        to: first.to + hours(3),
        stepped: Duration::ZERO,
    };
    world.now = second.to;
    world.apply(Input::Downtime(second)).unwrap();
    world.apply(Input::Tick).unwrap();
    assert!(world.incidents.is_empty());
    let miss = world.state.durable().unobserved.unwrap();
    assert_eq!(miss.downtime, second);
    world.advance(mins(71));
    assert_eq!(world.incidents.len(), 1);
}

#[test]
fn a_run_limit_restarts_if_the_end_ping_may_be_lost() {
    let mut draft = every(hours(24));
    draft.max_run = Some(hours(2));
    let mut world = World::begin(&draft, at(BEGIN));
    world.send(Signal::Start);
    let mut short = world.clone();
    down_from(&mut short, at(BEGIN) + mins(30), secs(20));
    short.advance_to(at(BEGIN) + hours(2) + secs(20));
    assert!(short.incidents.is_empty());
    short.advance(secs(1));
    assert_eq!(short.open().reason.code, ReasonCode::HeartbeatOverrun);

    down_from(&mut world, at(BEGIN) + mins(30), mins(30));
    world.advance_to(at(BEGIN) + hours(3));
    assert_eq!(world.state.unobserved(), None);
    world.advance(secs(1));
    assert_eq!(world.state.unobserved().unwrap().due, at(BEGIN) + hours(3));
    assert!(world.incidents.is_empty());
}

#[test]
fn a_clock_set_back_does_not_lengthen_the_interval() {
    let mut world = hourly();
    world.advance(mins(30));
    world.now = world.now - hours(3);
    world.apply(Input::SetBack(hours(3))).unwrap();
    let now = world.now;
    assert_eq!(world.state.view(now).deadline, Some(now + mins(40)));
    // A new ping counts although its timestamp is before the previous one's.
    let mut pinged = world.clone();
    pinged.advance(mins(20));
    pinged.success();
    assert_eq!(
        pinged.state.view(pinged.now).deadline,
        Some(pinged.now + mins(70))
    );
    world.advance(mins(40));
    assert!(world.incidents.is_empty());
    world.advance(secs(1));
    assert_eq!(world.status(), Down);
}

#[test]
fn a_clock_set_forward_is_downtime() {
    let mut world = hourly();
    down_from(&mut world, at(BEGIN) + mins(40), hours(6));
    assert!(world.incidents.is_empty());
    assert!(world.state.durable().unobserved.is_some());
}

#[test]
fn a_downtime_makes_a_late_ping_less_late() {
    let mut world = hourly();
    world.advance_to(at(BEGIN) + mins(60) + secs(10));
    assert_eq!(world.status(), Late);
    world.down_for(secs(25));
    assert_eq!(world.status(), Late, "still ten seconds late");
    let reason = world.state.view(world.now).reason;
    assert_eq!(reason, "a ping is 10s overdue; alert at 11:10 UTC");
}

#[test]
fn a_clock_set_forward_early_in_an_interval_does_not_shorten_it() {
    let mut world = World::begin(&every(hours(4)), at(BEGIN));
    world.success();
    world.advance(mins(10));
    let from = world.now;
    world.now = world.now + hours(1);
    let downtime = Downtime {
        from,
        to: world.now,
        stepped: hours(1),
    };
    world.apply(Input::Downtime(downtime)).unwrap();
    world.advance(hours(3) + mins(50));
    assert_eq!(
        world.status(),
        HeartbeatStatus::Up,
        "the heartbeat is still up after four hours"
    );
    world.advance(secs(1));
    assert_eq!(world.status(), HeartbeatStatus::Down);
}

#[test]
fn pings_after_a_clock_is_set_back_also_count_in_a_replay() {
    let mut world = World::begin(&every(secs(60)), at(BEGIN));
    world.advance(hours(1));
    world.success();
    world.now = world.now - hours(1);
    world.apply(Input::SetBack(hours(1))).unwrap();
    world.advance(secs(50));
    world.success();
    world.advance(secs(5));
    world.restart();
    world.advance(secs(50));
    assert_eq!(world.status(), HeartbeatStatus::Up);
    world.advance(secs(10));
    assert_eq!(world.status(), HeartbeatStatus::Down);
}

#[test]
fn short_downtimes_in_quick_succession_count_as_one_while_a_ping_is_due() {
    for (minute, between, alarms) in [
        (60, 2, true),
        (60, 12, false),
        (60, 30, false),
        (60, 31, true),
        (50, 12, true),
    ] {
        let mut world = hourly();
        down_from(&mut world, at(BEGIN) + mins(minute), secs(25));
        world.advance(secs(between));
        world.down_for(secs(2));
        assert_eq!(alert_time(world).is_some(), alarms, "{between} s apart");
    }
}

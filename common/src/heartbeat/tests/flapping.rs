//! Tests the flapping hold of a job that keeps failing and recovering.

use super::*;
use crate::incident::IncidentStatus;
use crate::uptime::outages;

fn every_minute() -> World {
    let draft = HeartbeatDraft {
        grace: Some(secs(30)),
        max_run: Some(secs(40)),
        ..every(mins(1))
    };
    World::begin(&draft, at("2026-11-25T02:00:00Z"))
}

/// Flapping, and up for 55 seconds.
fn flapping() -> World {
    let mut world = every_minute();
    world.flap(3, mins(1));
    assert!(world.open().up_since().is_some());
    world
}

impl World {
    /// In each run, one host fails, and another succeeds five seconds later.
    fn flap(&mut self, runs: u32, period: Duration) {
        for _ in 0..runs {
            self.send(Signal::Exit(1));
            self.advance(secs(5));
            self.success();
            self.advance(period - secs(5));
        }
    }

    fn repeat(&mut self, signal: Signal, minutes: u32) {
        for _ in 0..minutes {
            self.send(signal);
            self.advance(mins(1));
        }
    }

    fn relapses(&self) -> usize {
        let transitions = self.incidents.iter().flat_map(|it| &it.transitions);
        transitions.filter(|it| it.is_relapse()).count()
    }

    fn operate(&mut self, action: ActionKind) -> Result<(), Rejection> {
        self.apply(Input::Action("admin".to_owned(), action))
    }
}

#[test]
fn thirty_failures_open_three_incidents_or_five_if_they_are_early() {
    for (period, incidents) in [(60_000, 3), (59_990, 5)] {
        let mut world = every_minute();
        world.flap(30, Duration::from_millis(period));
        world.repeat(Signal::Success, 20);
        assert_eq!((world.incidents.len(), world.relapses()), (incidents, 0));
        assert_eq!(world.status(), HeartbeatStatus::Up);
        let down = world.incidents.iter().flat_map(outages);
        assert_eq!(
            down.map(|it| it.to.unwrap().since(it.from))
                .sum::<Duration>(),
            secs(150)
        );
    }
}

#[test]
fn manual_tests_and_hourly_jobs_are_never_held() {
    for (interval, period) in [
        (secs(10), secs(6)),
        (hours(1), mins(2)),
        (hours(1), hours(1)),
    ] {
        let mut world = World::begin(&every(interval), at("2026-11-25T02:00:00Z"));
        world.flap(10, period);
        assert_eq!(
            (world.incidents.len(), world.status()),
            (10, HeartbeatStatus::Up)
        );
    }
}

#[test]
fn a_failure_a_miss_or_an_overrun_is_notified_a_minute_after_its_detection() {
    for (signal, detected_after, code) in [
        (Signal::Fail, 0, ReasonCode::HeartbeatFailed),
        (Signal::Success, 90, ReasonCode::HeartbeatMissed),
        (Signal::Start, 40, ReasonCode::HeartbeatOverrun),
    ] {
        let mut world = flapping();
        world.send(signal);
        world.advance(secs(detected_after + 59));
        world.restart();
        assert_eq!(world.relapses(), 0, "{code}");
        world.advance(secs(2));
        let reason = world.incidents[2].current_reason();
        assert!(
            reason.code == code && !reason.text.contains("exit code"),
            "{reason}"
        );
        world.advance(hours(3));
        assert_eq!(world.relapses(), 1, "{code}");
    }
}

#[test]
fn an_acknowledgment_covers_only_a_relapse_that_was_already_detected() {
    for (after, status) in [
        (80, IncidentStatus::Open),
        (100, IncidentStatus::Acknowledged),
    ] {
        let mut world = flapping();
        world.repeat(Signal::Fail, 2);
        world.success();
        world.advance(secs(after));
        world
            .operate(ActionKind::Acknowledge(String::new()))
            .unwrap();
        world.advance(secs(690 - after));
        assert_eq!(world.relapses(), 1);
        world.advance(secs(1));
        assert_eq!(world.open().status, status);
    }
}

#[test]
fn a_restart_during_the_hold_causes_no_relapse_and_hides_none() {
    for last in [Signal::Success, Signal::Start, Signal::Fail] {
        for (seconds, continues) in [(40, true), (200, true), (200, false)] {
            let mut world = flapping();
            world.send(last);
            world.restart();
            world.down_for(secs(seconds));
            world.advance(secs(50));
            match continues {
                true => world.flap(5, mins(1)),
                false => world.advance(mins(5)),
            }
            assert_eq!(
                world.relapses(),
                usize::from(!continues),
                "{last} {seconds}"
            );
        }
    }
}

#[test]
fn the_hold_ends_without_a_ping() {
    let mut world = World::begin(&every(mins(25)), at("2026-11-25T02:00:00Z"));
    world.flap(3, mins(25));
    let held = &world.incidents[2];
    assert_eq!(held.duration(), Some(secs(5)));
    assert_eq!(
        held.resolved_at
            .unwrap()
            .since(held.ended_at.unwrap())
            .as_secs(),
        1200
    );
}

#[test]
fn the_hold_can_be_ended_without_force_unless_the_job_is_failing() {
    let mut world = flapping();
    world.send(Signal::Fail);
    assert_eq!(
        world.operate(ActionKind::Resolve { force: false }),
        Err(Rejection::StillSilent)
    );
    world.success();
    world.operate(ActionKind::Resolve { force: false }).unwrap();
    assert_eq!(world.incidents[2].resolution, Some(Resolution::Recovered));
    assert_eq!(world.status(), HeartbeatStatus::Up);
}

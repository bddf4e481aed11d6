//! Tests the `down_after` delay before an incident opens.

use super::*;

const AFTER: Duration = Duration::from_secs(180);

/// A daily monitor that has just failed in all three regions, and the time of the first failure.
fn failing() -> (World, Time) {
    let mut world = World::up(monitor(3));
    world.save(|it| {
        it.spec.interval = secs(86_400);
        it.spec.down_after = AFTER;
        it.spec.regional_after = secs(10);
    });
    world.advance(secs(100));
    let began = world.now;
    world.report_all(&down());
    world.effects.clear();
    (world, began)
}

fn restart(world: &mut World) {
    let stored = world.state.durable.pending.as_mut().unwrap();
    **stored = PendingOutage::new(stored.started_at, stored.since, stored.has_quorum);
    world.restart();
    (0..3).for_each(|r| world.set_status(r, AgentStatus::Connected));
}

#[test]
fn fresh_checks_at_the_deadline_open_an_incident_that_counts_from_the_first_failure() {
    let (mut world, began) = failing();
    world.advance(AFTER - secs(10));
    world.report_all(&down());
    assert_eq!(
        world.state.view(world.now).reason,
        "alerting in 9s if it keeps failing"
    );
    assert_eq!(world.check_requests(), []);
    world.advance(secs(10));
    assert_eq!(world.check_requests(), [(0, 0, 1), (1, 0, 1), (2, 0, 1)]);
    world.report(0, &down());
    assert_eq!(world.scope(), None);
    world.report(1, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
    assert_eq!(world.last_incident().started_at, began);
    assert_eq!(world.state.durable().pending, None);
}

#[test]
fn repeated_short_outages_cause_no_incident_and_no_flapping() {
    let (mut world, _) = failing();
    for _ in 0..5 {
        world.advance(AFTER);
        world.report_all(&Outcome::Up);
        world.advance(AFTER);
        world.report_all(&down());
    }
    assert_eq!(world.transitions(), []);
    assert_eq!(world.state.durable().flapping, Flapping::default());
}

/// Checks every 5 s with a `down_after` of one minute. The target fails for 45 of every 50 seconds.
/// Returns the seconds until an incident opens. `each_cycle` runs while the target is up.
fn crash_loop(each_cycle: fn(&mut World)) -> Option<(u64, World)> {
    let mut world = World::up(monitor(3));
    world.save(|it| (it.spec.interval, it.spec.down_after) = (secs(5), secs(60)));
    for at in (0..3600).step_by(5) {
        let outcome = if at % 50 < 45 { down() } else { Outcome::Up };
        world.advance_with(secs(5), &vec![outcome; 3]);
        if world.scope().is_some() {
            return Some((at, world));
        }
        if at % 50 == 45 {
            each_cycle(&mut world);
        }
    }
    None
}

#[test]
fn a_crash_loop_opens_an_incident_at_three_times_down_after() {
    let (at, world) = crash_loop(|_| {}).unwrap();
    // Each cycle adds 40 s, so the fifth reaches 180 s after 20 s.
    assert_eq!(at, 220);
    let evidence = world.last_incident().transitions[0]
        .evidence
        .clone()
        .unwrap();
    assert!(
        evidence
            .rule
            .contains("repeatedly, for at least 3m in total"),
        "{}",
        evidence.rule
    );
}

#[test]
fn maintenance_a_changed_check_and_a_restart_reset_the_downtime_of_a_crash_loop() {
    let ways: [fn(&mut World); 3] = [
        |world| world.set_in_maintenance(true),
        |world| world.save(|it| it.spec.timeout += Duration::from_millis(1)),
        |world| {
            world.restart();
            (0..3).for_each(|r| world.set_status(r, AgentStatus::Connected));
        },
    ];
    assert!(ways.into_iter().all(|way| crash_loop(way).is_none()));
}

#[test]
fn an_unanswered_request_is_repeated() {
    let (mut world, _) = failing();
    world.advance(AFTER);
    world.report(0, &down());
    world.effects.clear();
    world.advance(secs(10));
    assert_eq!(world.check_requests(), [(1, 0, 1), (2, 0, 1)]);
}

#[test]
fn a_restart_keeps_the_deadline_even_if_a_healthy_region_reports_first() {
    let (mut world, began) = failing();
    world.advance(AFTER - secs(20));
    restart(&mut world);
    world.report(2, &Outcome::Up);
    for _ in 0..2 {
        assert_eq!(world.scope(), None);
        (0..2).for_each(|r| world.report(r, &down()));
        world.advance(secs(20));
    }
    assert_eq!(world.last_incident().started_at, began);
}

#[test]
fn a_recovery_while_the_coordinator_was_stopped_restarts_the_wait() {
    let (mut world, _) = failing();
    world.now = world.now + AFTER;
    restart(&mut world);
    let expected = world.now - secs(20) + AFTER;
    (0..3).for_each(|r| world.summary(r, &down(), 5, 2, 20, Some(40)));
    world.report_all(&down());
    assert_eq!(
        (world.scope(), world.state.down_at()),
        (None, Some(expected))
    );
}

#[test]
fn a_regional_incident_and_its_widening_both_wait() {
    let mut world = World::up(monitor(3));
    world.save(|it| (it.spec.down_after, it.spec.regional_after) = (AFTER, secs(10)));
    let steps = [
        (Outcome::Up, None, Scope::Regional),
        (down(), Some(Scope::Regional), Scope::Global),
    ];
    for (second, before, after) in steps {
        let outcomes = [down(), second, Outcome::Up];
        world.advance_with(AFTER, &outcomes);
        assert_eq!(world.scope(), before);
        world.advance_with(secs(1), &outcomes);
        assert_eq!(world.scope(), Some(after));
    }
}

#[test]
fn an_outage_without_a_quorum_waits_across_a_restart() {
    let mut world = World::without_results(monitor(3));
    world.save(|it| it.spec.down_after = AFTER);
    let deadline = world.now + AFTER;
    world.advance_with(AFTER / 2, &[down()]);
    restart(&mut world);
    world.advance_with(AFTER / 2, &[down()]);
    assert_eq!(world.state.view(world.now).down_at, Some(deadline));
    world.report(0, &down());
    assert_eq!(world.state.view(world.now).down_at, None);
}

#[test]
fn an_edit_or_a_clock_change_moves_the_deadline_and_a_pause_ends_the_wait() {
    let (mut world, _) = failing();
    let deadline = world.state.down_at().unwrap();
    world.save(|it| it.spec.down_after = AFTER * 2);
    world.state.clock_set(7000);
    assert_eq!(world.state.down_at(), Some(deadline + AFTER + secs(7)));
    world.save(|it| it.paused = true);
    assert_eq!(world.state.down_at(), None);
}

#[test]
fn a_region_that_failed_late_does_not_restart_the_wait_by_reconnecting_first() {
    let (mut world, _) = failing();
    let deadline = world.state.down_at();
    world.advance(AFTER - secs(20));
    restart(&mut world);
    for (r, failing_for) in [(0, 160), (2, 10), (1, 160)] {
        world.summary(r, &down(), 5, 2, failing_for, Some(failing_for + 30));
        world.report(r, &down());
        assert_eq!(world.state.down_at(), deadline);
    }
    world.advance(secs(20));
    world.report_all(&down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn short_outages_do_not_prolong_flapping() {
    let mut world = World::up(monitor(3));
    let cycle = |world: &mut World| {
        world.report_all(&down());
        world.advance_with(secs(120), &[Outcome::Up, Outcome::Up, Outcome::Up]);
    };
    (0..3).for_each(|_| cycle(&mut world));
    assert_eq!(world.scope(), Some(Scope::Global));
    world.save(|it| it.spec.down_after = AFTER);
    (0..10).for_each(|_| cycle(&mut world));
    assert_eq!(world.scope(), None);
}

#[test]
fn deadline_checks_are_requested_early_if_confirmation_checks_will_hang() {
    for (duration, expected) in [(5, 3), (1, 0)] {
        let mut world = World::up(monitor(3));
        world.save(|it| it.spec.down_after = secs(3));
        world.advance(secs(20));
        world.effects.clear();
        world.duration = secs(duration);
        let started = world.now - world.duration;
        world.report_run(agent(0, 0), started, Run::Slot(started), &down());
        let requests = world.check_requests().into_iter();
        assert_eq!(
            requests.filter(|(_, delay, _)| *delay > 3).count(),
            expected
        );
    }
}

#[test]
fn the_detection_time_does_not_change_during_the_wait() {
    let mut world = World::up(monitor(3));
    world.save(|it| it.spec.down_after = AFTER);
    let time = |world: &World| detection_time(&world.monitor.spec, &world.state.view(world.now));
    let before = time(&world);
    world.advance(secs(30));
    world.report_all(&down());
    assert!(world.state.down_at().is_some());
    assert_eq!(time(&world), before);
}

//! Tests total outages while the first region never passes.

use super::*;

const MINUTE: u64 = 60;
const BLOCKED: &str = "down up up";
const ALL_DOWN: &str = "down down down";

#[test]
fn a_quarantined_region_stays_outvoted_in_a_total_outage_but_not_without_other_votes() {
    for (is_quarantined, votes, expected) in [
        (true, ALL_DOWN, 1),
        (false, ALL_DOWN, 0),
        (true, "down down -", 0),
        (true, "up down down", 0),
    ] {
        let mut world = World::up(monitor(3));
        world.vote_for(2 * MINUTE, BLOCKED);
        if is_quarantined {
            world.on(Input::Quarantined(&[region(0)])).unwrap();
        }
        world.vote_for(7 * MINUTE, votes);
        assert_eq!(world.state.outvoted().len(), expected, "{votes}");
    }
}

fn set_global_only_recipient(world: &mut World, has_global_only_recipient: bool) {
    let feedback = Feedback {
        has_global_only_recipient,
        ..Feedback::default()
    };
    world.state.set_feedback(feedback, world.now);
}

/// An incident that has just narrowed to the blocked region.
fn narrowed(has_global_only_recipient: bool) -> World {
    let mut world = World::up(monitor(3));
    set_global_only_recipient(&mut world, has_global_only_recipient);
    world.vote_for(7 * MINUTE, ALL_DOWN);
    world.vote_for(MINUTE, BLOCKED);
    assert_eq!(world.transitions(), [Opened, Narrowed]);
    world
}

#[test]
fn a_narrowed_incident_is_replaced_after_ten_minutes_and_the_next_outage_pages() {
    let mut world = narrowed(true);
    world.vote_for(9 * MINUTE, BLOCKED);
    assert_eq!(world.transitions(), []);
    world.vote_for(MINUTE, BLOCKED);
    assert_eq!(world.transitions(), [Resolved, Opened]);
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![0])
    );
    assert_eq!(world.state.durable().flapping.changes.len(), 1);
    world.vote_for(30 * MINUTE, BLOCKED);
    assert_eq!(world.transitions(), []);
    world.vote_for(MINUTE, ALL_DOWN);
    assert_eq!(world.transitions(), [Widened]);
}

#[test]
fn a_narrowed_incident_stays_open_for_regional_routes_and_without_enough_passes() {
    for (has_global_only_recipient, votes) in [(false, BLOCKED), (true, "down up -")] {
        let mut world = narrowed(has_global_only_recipient);
        world.vote_for(60 * MINUTE, votes);
        assert_eq!(world.transitions(), [], "{votes}");
    }
}

#[test]
fn a_region_that_recovers_soon_after_the_narrowing_ends_the_incident_as_recovered() {
    let mut world = narrowed(true);
    world.vote_for(3 * MINUTE, BLOCKED);
    world.vote_for(MINUTE, "up up up");
    assert_eq!(
        world.last_incident().resolution,
        Some(Resolution::Recovered)
    );
}

#[test]
fn a_region_that_recovers_late_does_not_cause_flapping() {
    let late_recovery = [(3 * MINUTE, ALL_DOWN), (2 * MINUTE, BLOCKED)];
    let (healthy, outage) = ((MINUTE, "up up up"), (MINUTE, ALL_DOWN));
    for phases in [
        [&[(6 * MINUTE, BLOCKED)][..], &late_recovery].concat(),
        [&late_recovery[..], &[healthy, outage]].concat(),
    ] {
        let mut world = World::up(monitor(3));
        for &(seconds, votes) in &phases {
            world.vote_for(seconds, votes);
        }
        world.effects.clear();
        world.vote_for(30, "up up up");
        assert_eq!(world.transitions(), [Resolved], "{phases:?}");
    }
}

#[test]
fn only_the_third_outage_beside_a_blocked_region_is_held_and_only_once() {
    let mut world = World::up(monitor(3));
    set_global_only_recipient(&mut world, true);
    world.vote_for(120 * MINUTE, BLOCKED);
    for narrows_after in [MINUTE, MINUTE, 20 * MINUTE] {
        world.vote_for(2 * MINUTE, ALL_DOWN);
        world.vote_for(narrows_after - 30, BLOCKED);
        assert_eq!(world.scope(), Some(Scope::Global));
        world.effects.clear();
        world.vote_for(10 * MINUTE, BLOCKED);
        assert_eq!(world.transitions(), [Narrowed]);
        world.vote_for(MINUTE, BLOCKED);
        assert_eq!(world.transitions(), [Resolved, Opened]);
    }
}

/// Applies the votes within a silence, which then ends.
fn silenced(world: &mut World, phases: &[(u64, &str)]) {
    let feedback = Feedback {
        is_silenced: true,
        ..Feedback::default()
    };
    world.state.set_feedback(feedback, world.now);
    for &(seconds, votes) in phases {
        world.vote_for(seconds, votes);
    }
    assert_eq!(world.transitions(), []);
    world.state.set_feedback(Feedback::default(), world.now);
}

fn blocked_with_any() -> World {
    let mut world = acknowledged(with_quorum_any(monitor(3)), BLOCKED);
    world.vote_for(11 * MINUTE, BLOCKED);
    world
}

#[test]
fn a_total_outage_that_ends_within_a_silence_pages_only_if_it_returns() {
    let mut world = blocked_with_any();
    silenced(&mut world, &[(4 * MINUTE, ALL_DOWN)]);
    // The votes are still those of the outage.
    world.on(Input::Quarantined(&[])).unwrap();
    world.vote_for(2 * MINUTE, BLOCKED);
    assert_eq!(world.transitions(), []);
    world.vote_for(60 * MINUTE, ALL_DOWN);
    assert_eq!(world.transitions(), [Widened]);
}

#[test]
fn a_total_outage_that_outlasts_a_silence_pages_once_despite_restarts() {
    let mut world = blocked_with_any();
    silenced(&mut world, &[(4 * MINUTE, ALL_DOWN)]);
    world.restart();
    silenced(&mut world, &[(4 * MINUTE, ALL_DOWN)]);
    world.vote_for(MINUTE, ALL_DOWN);
    assert_eq!(world.transitions(), [Widened]);
    world.restart();
    world.vote_for(60 * MINUTE, ALL_DOWN);
    assert_eq!(world.transitions(), []);
}

/// A muted monitor whose incident had these votes.
fn forced(monitor: Monitor, votes: &str) -> World {
    let mut world = acknowledged(monitor, votes);
    world.act(ActionKind::Resolve { force: true });
    world.effects.clear();
    world
}

#[test]
fn each_total_outage_after_a_forced_resolution_pages_and_ends_once() {
    for (monitor, blocked) in [
        (with_quorum_any(monitor(3)), BLOCKED),
        (monitor(3), "down down up"),
    ] {
        let mut world = forced(monitor, blocked);
        for _ in 0..2 {
            world.vote_for(60 * MINUTE, blocked);
            let began = world.now;
            world.vote_for(7 * MINUTE, ALL_DOWN);
            assert_eq!(world.last_incident().started_at, began);
            assert_eq!(world.transitions(), [Opened]);
            let repaired = world.now;
            world.restart();
            world.vote_for(3 * MINUTE, blocked);
            let ended = world.last_incident();
            assert_eq!(
                (ended.resolution, ended.ended_at),
                (Some(Resolution::Refuted), Some(repaired))
            );
            assert_eq!(
                (world.transitions(), world.status()),
                (vec![Resolved], Status::Down)
            );
        }
    }
}

#[test]
fn a_dismissed_region_alerts_again_only_after_ten_minutes_of_passes() {
    type Phases = &'static [(u64, &'static str)];
    let cases: [(&str, Phases, usize); _] = [
        (
            ALL_DOWN,
            &[(30, BLOCKED), (MINUTE, ALL_DOWN), (9 * MINUTE, BLOCKED)],
            0,
        ),
        (ALL_DOWN, &[(11 * MINUTE, BLOCKED)], 1),
        (ALL_DOWN, &[(30 * MINUTE, "down down -")], 0),
        ("down down -", &[(30 * MINUTE, "down down -")], 0),
        (BLOCKED, &[(30 * MINUTE, "down down up")], 1),
    ];
    for (votes, phases, pages) in cases {
        let mut monitor = with_quorum_any(monitor(3));
        monitor.spec.failures = NonZeroU8::new(3).unwrap();
        let mut world = forced(monitor, votes);
        for &(seconds, votes) in phases {
            world.vote_for(seconds, votes);
        }
        assert_eq!(world.transitions(), [], "{phases:?}");
        world.restart();
        world.vote_for(60 * MINUTE, ALL_DOWN);
        assert_eq!(world.transitions(), vec![Opened; pages], "{phases:?}");
    }
}

#[test]
fn an_outage_that_outlasts_the_dismissed_regions_pages_once() {
    for (monitor, [dismissed, grown, moved, repaired]) in [
        (
            with_quorum_any(monitor(3)),
            [BLOCKED, "down down up", "up down up", "up up up"],
        ),
        (
            monitor(5),
            [
                "down down down up up",
                "down down down down up",
                "up down down down up",
                "up up up up up",
            ],
        ),
    ] {
        for has_restart in [false, true] {
            let mut world = forced(monitor.clone(), dismissed);
            world.vote_for(60 * MINUTE, dismissed);
            let grew = world.now;
            world.vote_for(5 * MINUTE, grown);
            world.vote_for(9 * MINUTE, moved);
            assert_eq!(world.transitions(), [], "{moved}");
            if has_restart {
                world.restart();
            }
            world.vote_for(12 * MINUTE, moved);
            assert!(world.last_incident().started_at >= grew, "{moved}");
            assert_eq!(world.transitions(), [Opened], "{moved}");
            assert_eq!(world.scope(), Some(Scope::Global));
            world.vote_for(60 * MINUTE, moved);
            assert_eq!(world.transitions(), [], "{moved}");
            world.vote_for(2 * MINUTE, repaired);
            assert_eq!(world.transitions(), [Resolved], "{moved}");
        }
    }
}

#[test]
fn a_mute_continues_while_the_remaining_dismissed_regions_meet_the_quorum() {
    let mut world = forced(with_quorum_any(monitor(3)), "down down up");
    world.vote_for(60 * MINUTE, "up down down");
    assert_eq!(world.transitions(), []);
}

#[test]
fn a_total_outage_lifts_a_mute_only_if_it_outlasts_the_silence() {
    let mut world = forced(with_quorum_any(monitor(3)), BLOCKED);
    silenced(&mut world, &[(4 * MINUTE, ALL_DOWN), (30, BLOCKED)]);
    world.vote_for(60 * MINUTE, BLOCKED);
    assert_eq!(world.transitions(), []);
    silenced(&mut world, &[(4 * MINUTE, ALL_DOWN)]);
    world.vote_for(2 * MINUTE, ALL_DOWN);
    assert_eq!(world.transitions(), [Opened]);
}

#[test]
fn a_failing_region_that_is_not_muted_keeps_the_incident_open() {
    let mut world = forced(monitor(5), "down down down up up");
    world.vote_for(7 * MINUTE, "down down down down down");
    world.vote_for(30 * MINUTE, "down down down up down");
    assert_eq!(world.transitions(), [Opened]);
    world.vote_for(3 * MINUTE, "down down down up up");
    assert_eq!(world.transitions(), [Resolved]);
}

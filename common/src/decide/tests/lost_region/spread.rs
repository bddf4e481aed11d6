//! Tests when a global incident pages again, because its outage has become total.

use super::*;
use crate::decide::tests::flapping::flapping;
use crate::incident::TransitionKind::{Acknowledged, Flapping};
use crate::uptime::{ClockJump, outages};

const MINUTE: u64 = 60;
const HOUR: u64 = 3600;
const ALL_DOWN: &str = "down down down";

fn any() -> Monitor {
    with_quorum_any(monitor(3))
}

/// An acknowledged incident with `any`, in which only the first region has failed for 11 minutes.
fn partial_outage(monitor: Monitor) -> World {
    let mut world = acknowledged(monitor, "down up up");
    world.vote_for(11 * MINUTE, "down up up");
    assert_eq!(world.transitions(), []);
    world
}

/// Asserts that these votes page exactly once in an hour.
#[track_caller]
fn assert_pages_once(world: &mut World, votes: &str) {
    world.vote_for(3 * MINUTE, votes);
    assert_eq!(world.transitions(), [Widened]);
    let incident = world.state.incident().unwrap();
    assert_eq!(
        (incident.scope, incident.status),
        (Scope::Global, IncidentStatus::Open)
    );
    world.vote_for(HOUR, votes);
    assert_eq!(world.transitions(), []);
}

#[test]
fn a_total_outage_pages_after_a_minute_and_continues_the_downtime() {
    let mut world = partial_outage(any());
    let (before, down_since) = (outages(world.state.incident().unwrap()), world.state.since);
    let began = world.now;
    world.vote_for(MINUTE, ALL_DOWN);
    assert_eq!(world.transitions(), []);
    assert_pages_once(&mut world, ALL_DOWN);

    let incident = world.state.incident().unwrap();
    let widening = incident.transitions.last().unwrap();
    assert_eq!(
        (widening.since, widening.at),
        (Some(began), began + secs(MINUTE))
    );
    assert_eq!(
        widening.evidence.as_ref().unwrap().rule,
        "ap-east, ap-southeast still passed 10m or more after the last alert, but no region votes \
         up now"
    );
    assert_eq!(outages(incident), before);

    // An edit makes the monitor briefly unknown.
    world.save(|it| it.spec.kind = kind("https://api.example.com/other"));
    world.vote_for(MINUTE, ALL_DOWN);
    assert_eq!(
        (world.status(), world.state.since),
        (Status::Down, down_since)
    );
}

#[test]
fn the_votes_over_time_decide_how_often_it_pages() {
    const PARTIAL: &str = "down up up";
    let majority = || monitor(3);
    type Phases = &'static [(u64, &'static str)];
    let cases: [(Monitor, Phases, usize); _] = [
        (
            any(),
            &[(0, ALL_DOWN), (11 * MINUTE, PARTIAL), (HOUR, ALL_DOWN)],
            1,
        ),
        (
            any(),
            &[(HOUR, PARTIAL), (40, ALL_DOWN), (3 * MINUTE, PARTIAL)],
            0,
        ),
        (
            any(),
            &[
                (HOUR, PARTIAL),
                (40, ALL_DOWN),
                (3 * MINUTE, PARTIAL),
                (HOUR, ALL_DOWN),
            ],
            1,
        ),
        (any(), &[(8 * MINUTE, PARTIAL), (HOUR, ALL_DOWN)], 0),
        (
            any(),
            &[
                (20 * MINUTE, PARTIAL),
                (20 * MINUTE, "down down up"),
                (30, ALL_DOWN),
                (HOUR, "down down up"),
            ],
            0,
        ),
        (any(), &[(HOUR, PARTIAL), (HOUR, "down - -")], 0),
        (
            any(),
            &[
                (HOUR, PARTIAL),
                (HOUR, "down down up"),
                (HOUR, "down down -"),
            ],
            1,
        ),
        (
            majority(),
            &[(11 * MINUTE, "down down up"), (HOUR, ALL_DOWN)],
            1,
        ),
        (
            majority(),
            &[
                (0, "down down up"),
                (11 * MINUTE, "- - up"),
                (HOUR, "- - down"),
                (HOUR, ALL_DOWN),
            ],
            1,
        ),
        (majority(), &[(HOUR, "down down -"), (HOUR, ALL_DOWN)], 0),
    ];
    for (monitor, phases, pages) in cases {
        let mut world = acknowledged(monitor, phases[0].1);
        for &(seconds, votes) in phases {
            world.vote_for(seconds, votes);
        }
        assert_eq!(world.transitions(), vec![Widened; pages], "{phases:?}");
    }
}

#[test]
fn single_passes_in_a_long_outage_do_not_page() {
    for (successes, minutes) in [(1, 3), (1, 15), (3, 3), (3, 15)] {
        let mut monitor = any();
        monitor.spec.successes = NonZeroU8::new(successes).unwrap();
        let mut world = acknowledged(monitor, ALL_DOWN);
        for _ in 0..10 {
            world.vote_for(minutes * MINUTE, ALL_DOWN);
            world.vote_for(30, "down down up");
        }
        assert_eq!(world.transitions(), [], "{successes}, {minutes}");
    }
}

#[test]
fn a_recurring_total_outage_pages_at_most_three_times_an_hour() {
    let mut world = acknowledged(with_quorum_any(monitor(2)), "down up");
    for _ in 0..12 {
        world.vote_for(12 * MINUTE, "down up");
        world.vote_for(3 * MINUTE, "down down");
    }
    let transitions = world.state.incident().unwrap().transitions.iter();
    let pages = Vec::from_iter(
        transitions
            .filter(|it| it.kind.sets_scope())
            .map(|it| it.at),
    );
    assert!(pages.len() > 3, "{pages:?}");
    assert!(
        pages.windows(4).all(|it| it[3] > it[0] + secs(HOUR)),
        "{pages:?}"
    );

    // Flapping only delays the page of a lasting outage.
    world.vote_for(12 * MINUTE, "down up");
    world.effects.clear();
    world.vote_for(11 * MINUTE, "down down");
    assert_eq!(world.transitions(), [Widened]);
}

#[test]
fn a_restart_before_or_during_the_total_outage_neither_loses_nor_repeats_the_page() {
    let restart = |world: &mut World| {
        world.restart();
        (0..3).for_each(|r| world.set_status(r, AgentStatus::Connected));
    };
    let mut world = partial_outage(any());
    restart(&mut world);
    world.vote_for(MINUTE, "down up up");
    assert_pages_once(&mut world, ALL_DOWN);

    let mut world = partial_outage(any());
    world.vote_for(30, ALL_DOWN);
    for (failing_for, expected) in [(30, &[Widened][..]), (30 + HOUR, &[])] {
        restart(&mut world);
        for r in 1..3 {
            world.summary(r, &down(), 1, 2, failing_for, Some(failing_for + 30));
        }
        world.vote_for(HOUR, ALL_DOWN);
        assert_eq!(world.transitions(), expected);
    }
}

#[test]
fn a_passing_region_that_reconnects_last_prevents_the_page() {
    let mut world = partial_outage(any());
    world.vote_for(20 * MINUTE, "down down up");
    world.restart();
    for r in 0..2 {
        world.set_status(r, AgentStatus::Connected);
        world.summary(r, &down(), 1, 40, 20 * MINUTE, Some(20 * MINUTE + 30));
    }
    world.vote_for(30, "down down -");
    world.vote_for(HOUR, "down down up");
    assert_eq!(world.transitions(), []);
}

#[test]
fn a_clock_that_was_set_back_does_not_block_the_page() {
    let mut world = partial_outage(any());
    world.vote_for(2 * HOUR, "down up up");
    assert_pages_once(&mut world, ALL_DOWN);
    let by_millis = -7_200_000;
    world.now = world.now.moved(by_millis);
    world
        .state
        .split_incident_at(ClockJump::of_step(by_millis, world.now).unwrap());
    world.state.clock_set(by_millis);
    world.vote_for(11 * MINUTE, "down up up");
    assert_pages_once(&mut world, ALL_DOWN);
}

#[test]
fn an_edit_that_causes_the_total_outage_pages() {
    let mut world = partial_outage(any());
    world.save(|it| it.spec.kind = kind("https://api.example.com/mistyped"));
    assert_pages_once(&mut world, ALL_DOWN);
}

#[test]
fn the_page_waits_for_down_after() {
    let mut world = partial_outage(any());
    world.save(|it| it.spec.down_after = secs(5 * MINUTE));
    world.vote_for(5 * MINUTE, ALL_DOWN);
    assert_eq!(world.transitions(), []);
    assert_pages_once(&mut world, ALL_DOWN);
}

#[test]
fn a_relapse_pages_once_and_its_acknowledgment_stays() {
    let mut world = flapping();
    world.vote_for(15 * MINUTE, "up up up");
    world.vote_for(2 * MINUTE, ALL_DOWN);
    world.act(ActionKind::Acknowledge(String::new()));
    world.vote_for(HOUR, ALL_DOWN);
    assert_eq!(world.transitions(), [Flapping, Acknowledged]);
}

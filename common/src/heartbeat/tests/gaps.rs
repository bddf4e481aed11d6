//! Which gaps between pings the history shows.

use super::*;
use crate::heartbeat::Signal::{Fail, Log, Start, Success};

/// A ping, and the minutes to wait after it.
type Step = (Signal, u64);

/// Runs the steps, then applies `finish`. Returns the minutes of each gap.
fn gaps(draft: &HeartbeatDraft, steps: &[Step], finish: fn(&mut World)) -> Vec<u64> {
    let mut world = World::begin(draft, at("2026-03-02T09:59:00Z"));
    world.advance(mins(1));
    let mut pings = Vec::new();
    for &(signal, minutes) in steps {
        world.send(signal);
        pings.insert(
            0,
            Ping {
                n: world.seq,
                ..ping(world.seq, world.now, signal)
            },
        );
        world.advance(mins(minutes));
    }
    finish(&mut world);
    let view = world.state.view(world.now);
    let marks = marks(&pings, &view.abandoned_starts);
    let found = ping_gaps(
        &world.heartbeat,
        &pings,
        &marks,
        &view.runs,
        &world.incidents,
        world.now,
    );
    let found = found.into_iter().rev().flatten();
    found.map(|gap| gap.length.as_secs() / 60).collect()
}

#[test]
fn a_gap_is_shown_if_it_outlasts_the_deadline_during_an_incident_and_no_run_spans_it() {
    let cases: [(&[Step], &[u64]); 6] = [
        (&[(Success, 5), (Fail, 50), (Success, 5)], &[]),
        (&[(Fail, 200), (Success, 1)], &[200]),
        (&[(Success, 90), (Success, 1), (Success, 80)], &[90, 80]),
        (&[(Fail, 100), (Log, 5), (Log, 90)], &[100, 90]),
        (&[(Fail, 1), (Start, 200), (Success, 1)], &[]),
        (&[(Fail, 1), (Start, 200)], &[]),
    ];
    for draft in [every(hours(1)), cron("0 * * * *", "UTC")] {
        for (steps, expected) in cases {
            assert_eq!(gaps(&draft, steps, |_| {}), expected, "{steps:?}");
        }
    }
}

#[test]
fn a_pause_or_an_edit_neither_adds_nor_removes_a_gap() {
    let hourly = every(hours(1));
    let pause = |world: &mut World| {
        world.save(|it| it.paused = true);
        world.advance(hours(5));
    };
    assert_eq!(gaps(&hourly, &[(Fail, 10)], pause), [0_u64; 0]);
    let edit = |world: &mut World| world.save(|it| it.spec = spec(&every(hours(24))));
    assert_eq!(gaps(&hourly, &[(Fail, 90), (Success, 1)], edit), [90]);
}

//! Tests body retention, run marks, slugs and memory use.

use super::*;

fn id(n: u8) -> MonitorId {
    MonitorId::from_bytes([n; 16])
}

#[test]
fn the_last_ten_bodies_of_the_retained_pings_are_kept() {
    let mut world = World::begin(&every(mins(5)), at("2026-11-25T10:00:00Z"));
    let mut dropped = Vec::new();
    for seq in 1..=130_u64 {
        let mut ping = ping(seq * 3, world.now, Signal::Success);
        // Every second ping of the first 35 has a body.
        ping.body_kept = if seq % 2 == 0 && seq <= 35 { 100 } else { 0 };
        world.state.number_anyway(&mut ping);
        dropped.extend(world.state.body_drops(&ping));
        world.apply(Input::Ping(&ping)).unwrap();
        let kept = world.state.durable().bodies;
        assert_eq!(kept.len() == 10, (20..116).contains(&seq), "after {seq}");
    }
    let kept: Vec<u64> = world.state.durable().bodies.iter().map(|b| b.n).collect();
    assert_eq!(kept, [32, 34]);
    let expected: Vec<u64> = (1..=15).map(|n| n * 2 * 3).collect();
    assert_eq!(dropped, expected);
    world.state.body_dropped(32 * 3);
    assert_eq!(world.state.durable().bodies.len(), 1);
}

#[test]
fn a_batch_keeps_only_its_last_ten_bodies() {
    let mut world = World::begin(&every(mins(5)), at("2026-11-25T10:00:00Z"));
    let mut group = Vec::new();
    let mut dropped = Vec::new();
    for seq in 1..=25 {
        let mut ping = ping(seq, world.now, Signal::Success);
        ping.body_kept = 10;
        assert!(world.state.number(&mut ping));
        dropped.extend(world.state.body_drops(&ping));
        group.push(ping);
    }
    assert_eq!(dropped, (1..=15).collect::<Vec<u64>>());
    let before = world.state.durable().bodies;
    for ping in &group {
        world.apply(Input::Ping(ping)).unwrap();
    }
    assert_eq!(world.state.durable().bodies, before);
}

#[test]
fn the_oldest_bodies_are_evicted_at_the_size_limit() {
    let mut bodies = Bodies::at_most(1_000);
    bodies.load(
        id(1),
        &[
            StoredBody {
                seq: 5,
                n: 1,
                size: 400,
                is_failure: false,
            },
            StoredBody {
                seq: 9,
                n: 2,
                size: 300,
                is_failure: false,
            },
        ],
    );
    assert!(bodies.keep(12, id(2), 300).is_empty());
    assert_eq!(bodies.total, 1_000);
    assert_eq!(bodies.keep(13, id(2), 500), [(id(1), 5), (id(1), 9)]);
    assert_eq!(bodies.total, 800);
    bodies.forget(12);
    bodies.forget(12);
    assert_eq!(bodies.total, 500);
}

#[test]
fn marks_pair_starts_with_their_ends() {
    let begin = at("2026-11-25T10:00:00Z");
    let signals = [
        (Signal::Success, None),
        (Signal::Start, None),
        (Signal::Log, None),
        (Signal::Start, Some("a")),
        (Signal::Exit(3), None),
        (Signal::Start, Some("a")),
        (Signal::Fail, Some("a")),
        (Signal::Success, None),
        (Signal::Start, None),
        (Signal::Start, Some("b")),
    ];
    let oldest_first = signals.iter().zip(0_u64..).map(|((signal, rid), n)| Ping {
        rid: rid.map(Into::into),
        n,
        ..ping(n, begin + mins(n), *signal)
    });
    let mut pings: Vec<Ping> = oldest_first.collect();
    pings.reverse();
    let mut marks = marks(&pings, &[3]);
    marks.reverse();
    let runs: Vec<Option<Duration>> = marks.iter().map(|mark| mark.run).collect();
    let (three, one) = (Some(mins(3)), Some(mins(1)));
    let expected = [None, None, None, None, three, None, one];
    assert_eq!(runs[..7], expected);
    assert_eq!(runs[7..], [None; 3]);
    let lost: Vec<usize> = (0..marks.len())
        .filter(|&n| marks[n].never_finished)
        .collect();
    assert_eq!(lost, [3]);
}

#[test]
fn slugs_are_lowercase_and_hyphenated() {
    for (name, expected) in [
        ("nightly_cleanup", "nightly-cleanup"),
        ("DB  Backup (eu)", "db-backup-eu"),
        ("a.b", "a-b"),
        ("-x-", "x"),
        ("___", ""),
        ("Ünï 9", "ünï-9"),
    ] {
        assert_eq!(slug(name), expected);
    }
}

#[test]
fn a_heartbeat_state_takes_at_most_1024_bytes() {
    let size = std::mem::size_of::<HeartbeatState>();
    assert!(size <= 1_024, "{size} bytes");
}

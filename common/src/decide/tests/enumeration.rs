//! Tests exhaustively that the scope depends only on the votes, once all regions have reported and
//! all timers have expired.
//!
//! Bit r of a vote set means that region r votes Down. The initial states are reached by histories
//! of such votes, which cover every scope, set of affected regions and path.

use super::*;

fn world(regions: usize, k: u8, regional: bool) -> World {
    let mut monitor = monitor(regions);
    monitor.spec.interval = secs(600);
    monitor.spec.quorum = Policy::AtLeast(NonZeroU8::new(k).unwrap());
    if !regional {
        monitor.spec.regional_after = secs(0);
    }
    World::up(monitor)
}

/// Reports results from every region, starting with `first`, until all timers have expired.
fn settle(world: &mut World, votes: usize, first: usize) {
    let regions = world.monitor.spec.regions.len();
    for wait in [0, 1, 299, 61, 61] {
        world.advance(secs(wait) + Duration::from_millis(1));
        for place in 0..regions {
            let r = (first + place) % regions;
            let outcome = if votes >> r & 1 == 1 {
                down()
            } else {
                Outcome::Up
            };
            world.report(r, &outcome);
        }
    }
    world.effects.clear();
}

/// At least `k` Down votes mean a global incident. Fewer, but not zero, mean a regional one if
/// those are enabled.
fn expected(votes: usize, k: u8, regional: bool) -> Option<Scope> {
    let down = votes.count_ones();
    if down >= u32::from(k) {
        Some(Scope::Global)
    } else if down > 0 && regional {
        Some(Scope::Regional)
    } else {
        None
    }
}

fn assert_settled(world: &World, votes: usize, k: u8, regional: bool, context: &str) {
    let scope = expected(votes, k, regional);
    assert_eq!(world.scope(), scope, "{context}");
    if let Some(incident) = world.state.incident() {
        let down = (0..7).filter(|r| votes >> r & 1 == 1);
        for r in down {
            assert!(
                incident.affected_regions.contains(&region(r)),
                "{context}: region {r} is not named"
            );
        }
    }
    let status = if scope == Some(Scope::Global) {
        Status::Down
    } else {
        Status::Up
    };
    assert_eq!(world.status(), status, "{context}");
}

/// Checks the transition from the votes `start` to each of `targets`.
fn walk(regions: usize, k: u8, regional: bool, start: usize, targets: impl Iterator<Item = usize>) {
    let mut initial = world(regions, k, regional);
    settle(&mut initial, start, 0);
    assert_settled(&initial, start, k, regional, &format!("start {start:b}"));
    for target in targets {
        let mut world = initial.clone();
        settle(&mut world, target, target % regions);
        let context = format!("S={regions} k={k} regional={regional}: {start:b} → {target:b}");
        assert_settled(&world, target, k, regional, &context);
    }
}

#[test]
fn the_scope_is_a_function_of_the_votes_alone_for_up_to_4_regions() {
    for regions in 1..=4 {
        for k in 1..=u8::try_from(regions).unwrap() {
            for start in 0..1 << regions {
                walk(regions, k, true, start, 0..1 << regions);
                walk(regions, k, false, start, 0..1 << regions);
            }
        }
    }
}

/// Regions are interchangeable (see `relabelling_regions_changes_no_decision`), so one case
/// suffices for each combination of the numbers of regions that vote Down before, after and both.
#[test]
fn the_scope_is_a_function_of_the_votes_alone_for_5_to_7_regions_in_a_long_run() {
    for regions in 5..=7_usize {
        for k in 1..=u8::try_from(regions).unwrap() {
            for before in 0..=regions {
                let start = (1 << before) - 1;
                let targets = (0..=before).flat_map(|stay| {
                    (0..=regions - before)
                        .map(move |new| ((1 << stay) - 1) | (((1 << new) - 1) << before))
                });
                walk(regions, k, true, start, targets.clone());
                walk(regions, k, false, start, targets);
            }
        }
    }
}

#[test]
fn the_path_to_the_initial_state_does_not_matter_in_a_long_run() {
    for k in 1..=3 {
        for [first, second, target] in triples(8) {
            let mut world = world(3, k, true);
            settle(&mut world, first, 0);
            settle(&mut world, second, 1);
            settle(&mut world, target, 2);
            let context = format!("k={k}: {first:b} → {second:b} → {target:b}");
            assert_settled(&world, target, k, true, &context);
        }
    }
}

fn triples(n: usize) -> impl Iterator<Item = [usize; 3]> {
    (0..n * n * n).map(move |i| [i / n / n, i / n % n, i % n])
}

#[test]
fn the_verdict_is_monotonic_in_the_votes() {
    let rank = |scope| match scope {
        None => 0,
        Some(Scope::Regional) => 1,
        Some(Scope::Global | Scope::System) => 2,
    };
    for k in 1..=4 {
        for votes in 0..16_usize {
            let mut before = world(4, k, true);
            settle(&mut before, 0b0110, 0);
            let mut after = before.clone();
            settle(&mut before, votes, 0);
            for r in (0..4).filter(|r| votes >> r & 1 == 1) {
                let mut fewer = after.clone();
                settle(&mut fewer, votes & !(1 << r), 0);
                assert!(
                    rank(fewer.scope()) <= rank(before.scope()),
                    "{votes:b} without {r}"
                );
            }
            settle(&mut after, 0, 0);
        }
    }
}

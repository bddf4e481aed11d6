//! Scheduling of on-demand checks.

use super::*;

fn request(nonce: u64, target: Target, count: u32) -> CheckRequest {
    CheckRequest {
        nonce,
        target,
        count,
        spacing: secs(1),
        delay: Duration::ZERO,
        timeout: None,
        result_only: false,
    }
}

fn runs_of(world: &World, nonce: u64) -> Vec<(u32, Duration)> {
    let runs = world.starts.iter().filter_map(|start| match start.run {
        Run::OnDemand { nonce: of, n } if of == nonce => Some((n, start.at)),
        Run::OnDemand { .. } | Run::Slot(_) => None,
    });
    runs.collect()
}

#[test]
fn on_demand_runs_start_immediately_and_keep_their_spacing() {
    let mut world = World::new(Limits::default());
    world.assign(vec![assignment(1, secs(60))]);
    world.advance(secs(1));
    let now = world.now.monotonic;
    world.on(Input::Request(request(9, Target::Assigned(id(1)), 3)));
    world.advance(secs(10));
    let runs = runs_of(&world, 9);
    assert_eq!(runs, [(0, now), (1, now + secs(1)), (2, now + secs(2))]);
}

#[test]
fn runs_of_one_request_never_overlap() {
    let mut world = World::new(Limits::default());
    world.check_duration = secs(4);
    world.assign(vec![assignment(1, secs(60))]);
    world.advance(secs(10));
    let now = world.now.monotonic;
    world.on(Input::Request(request(9, Target::Assigned(id(1)), 2)));
    world.advance(secs(10));
    assert_eq!(runs_of(&world, 9), [(0, now), (1, now + secs(4))]);
}

#[test]
fn the_delay_applies_and_a_duplicate_request_is_ignored() {
    let mut world = World::new(Limits::default());
    world.assign(vec![assignment(1, secs(60))]);
    let now = world.now.monotonic;
    let mut late = request(9, Target::Assigned(id(1)), 1);
    late.delay = secs(1);
    world.on(Input::Request(late.clone()));
    world.on(Input::Request(late));
    world.advance(secs(5));
    assert_eq!(runs_of(&world, 9), [(0, now + secs(1))]);
}

#[test]
fn an_inline_request_needs_no_assignment() {
    let mut world = World::new(Limits::default());
    let mut inline = request(9, Target::Inline(check("inline.example.org")), 1);
    inline.result_only = true;
    world.on(Input::Request(inline));
    assert_eq!(runs_of(&world, 9).len(), 1);
    assert_eq!(world.starts[0].monitor, NO_MONITOR);
    world.advance(secs(10));
    assert_eq!(world.scheduler.take_load().running, 0);
}

#[test]
fn requests_for_unassigned_monitors_or_over_the_limit_are_rejected() {
    let mut world = World::new(Limits::default());
    world.on(Input::Request(request(1, Target::Assigned(id(1)), 1)));
    assert_eq!(world.rejected, [(1, Rejection::NotAssigned)]);
    world.assign(vec![assignment(1, secs(60))]);
    for nonce in 2..=6 {
        world.on(Input::Request(request(nonce, Target::Assigned(id(1)), 1)));
    }
    assert_eq!(world.rejected[1..], [(6, Rejection::TooMany)]);
}

#[test]
fn unassigning_a_monitor_cancels_its_requests() {
    let mut world = World::new(Limits::default());
    world.assign(vec![assignment(1, secs(60))]);
    world.on(Input::Request(request(9, Target::Assigned(id(1)), 5)));
    world.advance(millis(1500));
    world.on(Input::Unassign(vec![id(1)]));
    world.advance(secs(20));
    assert_eq!(runs_of(&world, 9).len(), 2);
    assert!(world.scheduler.requests.is_empty());
}

#[test]
fn on_demand_runs_get_a_permit_while_scheduled_runs_hang() {
    let limits = Limits {
        checks: 10,
        per_destination: 10,
    };
    let mut world = World::new(limits);
    world.check_duration = secs(10);
    world.assign((0..40).map(|n| assignment(n, secs(30))).collect());
    world.advance(secs(5));
    assert_eq!(world.peak, 8);
    world.on(Input::Request(request(9, Target::Assigned(id(39)), 1)));
    assert_eq!(runs_of(&world, 9).len(), 1);
}

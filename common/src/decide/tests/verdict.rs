//! Tests how the quorum determines a monitor's status.

use super::*;

fn announced(world: &mut World) -> Vec<(Status, Status)> {
    let all = world.effects.drain(..).filter_map(|effect| match effect {
        Effect::Status { from, to } => Some((from, to)),
        Effect::CheckNow(_) | Effect::Transition(_) | Effect::Warning(_) | Effect::Save => None,
    });
    all.collect()
}

#[test]
fn a_new_monitor_is_unknown_until_it_has_votes() {
    let world = World::without_results(monitor(3));
    let view = world.state.view(world.now);
    assert_eq!(
        (view.status, view.reason.as_str()),
        (Status::Unknown, "no votes yet")
    );
}

/// Fails all checks until an incident opens, and asserts that the monitor is unknown until then.
fn assert_unknown_until_down(world: &mut World) {
    world.effects.clear();
    for _ in 0..100 {
        for r in 0..world.monitor.spec.regions.len() {
            assert_eq!(world.status(), Status::Unknown);
            world.report(r, &down());
            if world.scope().is_some() {
                let changes = announced(world);
                assert!(changes.iter().all(|(_, to)| *to != Status::Up));
                return assert_eq!(world.status(), Status::Down);
            }
        }
        world.advance(secs(6));
    }
    panic!("no incident opened");
}

#[test]
fn failed_checks_alone_never_make_a_monitor_up() {
    let edit = |it: &mut Monitor| it.spec.timeout = secs(4);
    for (regions, failures, down_after) in [
        (1, 1, 0),
        (3, 1, 0),
        (1, 4, 0),
        (3, 4, 0),
        (1, 1, 180),
        (3, 1, 180),
    ] {
        let mut monitor = monitor(regions);
        monitor.spec.failures = NonZeroU8::new(failures).unwrap();
        monitor.spec.down_after = secs(down_after);
        assert_unknown_until_down(&mut World::without_results(monitor.clone()));

        let mut edited = World::up(monitor.clone());
        edited.save(edit);
        assert_unknown_until_down(&mut edited);

        let mut resumed = World::up(monitor.clone());
        resumed.save(|it| it.paused = true);
        resumed.save(|it| it.paused = false);
        assert_unknown_until_down(&mut resumed);

        let mut restarted = World::up(monitor);
        restarted.restart();
        (0..regions).for_each(|r| restarted.set_status(r, AgentStatus::Connected));
        restarted.save(edit);
        assert_unknown_until_down(&mut restarted);
    }
}

#[test]
fn an_unconfirmed_failure_keeps_the_previous_status_across_a_restart() {
    for (mut world, status) in [
        (World::up(monitor(1)), Status::Up),
        (World::without_results(monitor(1)), Status::Unknown),
    ] {
        world.advance(secs(30));
        world.report(0, &down());
        assert_eq!(world.status(), status);
        world.restart();
        world.set_status(0, AgentStatus::Connected);
        world.report(0, &down());
        assert_eq!(world.status(), status);
        world.advance(secs(1));
        world.report(0, &Outcome::Up);
        assert_eq!(world.status(), Status::Up);
    }
}

#[test]
fn unconfirmed_first_failures_are_not_reported_as_missing_votes() {
    use crate::fleet::unevaluated::outages::Condition;
    use crate::fleet::unevaluated::{Unevaluated, Watch, lacks_agents};

    let mut world = World::without_results(monitor(3));
    (0..2).for_each(|r| world.report(r, &down()));
    let view = world.state.view(world.now);
    assert_eq!(view.status, Status::Unknown);
    assert!(view.reason.starts_with("2 of 3 regions failing since"));
    let has_agent = |it: &Region| *it != region(2);
    assert!(!lacks_agents(&view, has_agent));
    assert_eq!(Unevaluated::find("api", secs(30), &view, has_agent), None);
    let outages = Watch::new(world.now).outages;
    assert_eq!(
        outages.condition(&view, &[region(0), region(1)].into(), world.now),
        Condition::Undetermined
    );
}

#[test]
fn too_few_votes_are_reported_as_unknown_with_their_count() {
    let mut world = World::without_results(monitor(3));
    world.report(0, &Outcome::Up);
    let view = world.state.view(world.now);
    assert_eq!(view.status, Status::Unknown);
    assert_eq!(view.reason, "1 of 3 regions reporting; 2 required");
    world.report(1, &Outcome::Up);
    assert_eq!(world.status(), Status::Up);
}

#[test]
fn both_up_and_down_votes_count_as_reporting() {
    let mut world = World::without_results(monitor(3));
    world.report(0, &down());
    world.report(1, &Outcome::Up);
    assert_eq!(world.status(), Status::Up);
}

#[test]
fn the_number_of_regions_never_shrinks_because_agents_die() {
    let mut world = World::up(monitor(3));
    world.set_status(1, AgentStatus::Revoked);
    world.set_status(2, AgentStatus::Revoked);
    for _ in 0..20 {
        world.advance(secs(2));
        world.report(0, &down());
    }
    assert_eq!((world.scope(), world.status()), (None, Status::Unknown));
}

#[test]
fn too_few_votes_leave_the_incident_open_and_the_status_unknown() {
    let mut world = World::up(monitor(3));
    world.report_all(&down());
    assert_eq!(world.status(), Status::Down);
    world.advance(secs(3600));
    assert_eq!(
        (world.scope(), world.status()),
        (Some(Scope::Global), Status::Unknown)
    );
    world.report(0, &Outcome::Up);
    assert_eq!(
        world.scope(),
        Some(Scope::Global),
        "one Up vote of three does not resolve the incident"
    );
    assert_eq!(world.status(), Status::Unknown);
}

#[test]
fn entering_or_leaving_degraded_requires_two_consecutive_results() {
    let mut world = World::up(monitor(3));
    let seen = [
        ([true, true, false], Status::Up),
        ([true, true, false], Status::Degraded),
        ([false, true, false], Status::Degraded),
        ([true, true, false], Status::Degraded),
        ([false, true, false], Status::Degraded),
        ([false, true, false], Status::Up),
    ];
    for (regions, status) in seen {
        world.advance(secs(30));
        for (r, slow) in regions.into_iter().enumerate() {
            let outcome = if slow { degraded() } else { Outcome::Up };
            world.report(r, &outcome);
        }
        assert_eq!(world.status(), status, "{regions:?}");
    }
}

#[test]
fn a_degraded_monitor_shows_its_reason() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(120), &[degraded(), degraded(), degraded()]);
    let view = world.state.view(world.now);
    assert_eq!(
        (view.status, view.reason.as_str()),
        (Status::Degraded, "took 1.2 s")
    );
}

#[test]
fn fewer_than_k_degraded_regions_leave_the_monitor_up() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(300), &[degraded(), Outcome::Up, Outcome::Up]);
    assert_eq!(world.status(), Status::Up);
}

#[test]
fn unknown_is_not_announced_in_the_first_90_s_yet_it_is_shown() {
    let mut world = World::without_results(monitor(3));
    world.report_all(&Outcome::Up);
    assert_eq!(announced(&mut world), [(Status::Unknown, Status::Up)]);
    for r in 0..3 {
        world.set_status(r, AgentStatus::Revoked);
    }
    assert_eq!(world.status(), Status::Unknown);
    assert_eq!(announced(&mut world), []);
    world.advance(secs(89));
    assert_eq!(announced(&mut world), []);
    world.advance(secs(1));
    assert_eq!(announced(&mut world), [(Status::Up, Status::Unknown)]);
}

#[test]
fn unknown_that_passes_within_90_s_is_never_announced() {
    let mut world = World::up(monitor(3));
    for r in 0..3 {
        world.set_status(r, AgentStatus::Lost(world.now - secs(60)));
    }
    assert_eq!(world.status(), Status::Unknown);
    for r in 0..3 {
        world.set_status(r, AgentStatus::Connected);
    }
    world.advance(secs(60));
    assert_eq!(
        (world.status(), announced(&mut world)),
        (Status::Up, vec![])
    );
}

#[test]
fn unknown_is_announced_immediately_after_the_warm_up() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(120), &[Outcome::Up, Outcome::Up, Outcome::Up]);
    world.effects.clear();
    for r in 0..3 {
        world.set_status(r, AgentStatus::Lost(world.now - secs(60)));
    }
    assert_eq!(announced(&mut world), [(Status::Up, Status::Unknown)]);
}

#[test]
fn the_view_shows_the_failing_regions_the_start_time_and_the_quorum() {
    let mut world = World::up(monitor(4));
    world.advance(secs(30));
    world.report(1, &down());
    let since = world.now;
    world.advance(secs(90));
    for r in [0, 2, 3] {
        world.report(r, &Outcome::Up);
    }
    world.report(1, &down());
    let view = world.state.view(world.now);
    let clock = &since.to_rfc3339()[11..16];
    let text = format!("1 of 4 regions failing since {clock} (ap-east); 3 required");
    assert_eq!(view.reason, text);
    assert_eq!((view.failing_since, view.required), (Some(since), 3));
    world.advance(secs(1));
    world.report(1, &Outcome::Up);
    assert_eq!(world.state.view(world.now).failing_since, None);
}

#[test]
fn the_view_shows_every_assigned_region_and_why_it_has_no_vote() {
    use crate::incident::VoteState;

    let mut world = World::without_results(monitor(4));
    world.report(1, &down());
    world.advance(secs(70));
    world.report(0, &Outcome::Up);
    world.report(2, &inconclusive());
    world.advance(secs(5));
    let view = world.state.view(world.now);
    let shown: Vec<_> = view
        .regions
        .iter()
        .map(|r| (r.vote_state, r.no_vote_reason.as_str()))
        .collect();
    assert_eq!(
        shown,
        [
            (VoteState::Passing, ""),
            (
                VoteState::Stale,
                "its latest result is 1m15s old (limit: 1m15s)"
            ),
            (VoteState::Abstaining, "inconclusive: too many checks"),
            (VoteState::Abstaining, "no vote yet"),
        ]
    );
    assert_eq!(view.regions[0].age, Some(secs(5)));
    assert_eq!(view.regions[1].reason, down().reason().cloned());
}

//! Tests the effects of edits, pauses and removals on votes and open incidents.

use super::*;

const UP: Outcome = Outcome::Up;

fn all_regions_down() -> World {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    world.effects.clear();
    world
}

#[test]
fn a_pause_closes_the_incident_as_paused() {
    let mut world = all_regions_down();
    world.save(|monitor| monitor.paused = true);
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Paused));
    assert_eq!(incident.ended_at, Some(world.now));
    assert_eq!((world.scope(), world.status()), (None, Status::Paused));
    world.advance(secs(5));
    world.report(0, &down());
    assert_eq!((world.votes(), world.status()), ((0, 0), Status::Paused));
}

#[test]
fn a_pause_interrupted_by_a_crash_completes_after_the_restart() {
    let mut world = all_regions_down();
    world.monitor.paused = true;
    world.restart();
    assert_eq!(world.status(), Status::Paused);
    world.save(|_| {});
    assert_eq!(world.last_incident().resolution, Some(Resolution::Paused));
    assert_eq!(world.scope(), None);
}

#[test]
fn a_resumed_monitor_is_unknown_until_it_has_votes() {
    let mut world = all_regions_down();
    world.save(|monitor| monitor.paused = true);
    world.save(|monitor| monitor.paused = false);
    let view = world.state.view(world.now);
    assert_eq!(
        (view.status, view.reason.as_str()),
        (Status::Unknown, "no votes yet")
    );
    world.advance(secs(1));
    world.report_all(&down());
    assert_eq!(
        world.scope(),
        None,
        "without an earlier Up result, the failure needs confirmation"
    );
    world.advance(secs(1));
    world.report_all(&down());
    assert_eq!(
        world.scope(),
        Some(Scope::Global),
        "the continuing failure opens a new incident"
    );
}

#[test]
fn a_removal_closes_the_incident_and_ignores_later_results() {
    let mut world = all_regions_down();
    world.on(Input::Removed).unwrap();
    assert_eq!(world.last_incident().resolution, Some(Resolution::Removed));
    world.advance(secs(5));
    world.report_all(&down());
    world.advance(secs(3600));
    assert_eq!(world.scope(), None);
    assert_eq!(world.state.next_wake(), None);
}

#[test]
fn a_new_check_hash_discards_all_votes() {
    let mut world = World::up(monitor(3));
    world.save(|monitor| monitor.spec.timeout = secs(4));
    let view = world.state.view(world.now);
    assert_eq!(
        (view.status, view.reason.as_str()),
        (Status::Unknown, "no votes yet")
    );
    assert!(world.state.round.is_none());
}

#[test]
fn an_incident_survives_a_new_check_hash_until_all_affected_regions_vote_up() {
    let mut world = all_regions_down();
    world.save(|monitor| monitor.spec.kind = kind("https://api.example.com/health/live"));
    assert_eq!(
        (world.scope(), world.status()),
        (Some(Scope::Global), Status::Unknown)
    );
    assert_eq!(world.transitions(), []);
    world.advance(secs(1));
    let recovered_at = world.now;
    world.report(0, &UP);
    world.report(1, &UP);
    assert_eq!(
        world.scope(),
        Some(Scope::Global),
        "two of the three named regions"
    );
    world.report(2, &UP);
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Recovered));
    assert_eq!(incident.ended_at, Some(recovered_at));
}

#[test]
fn an_outage_does_not_alert_again_under_a_new_check_hash() {
    let mut world = all_regions_down();
    world.save(|monitor| monitor.spec.timeout = secs(4));
    world.advance(secs(1));
    world.advance_with(secs(300), &[down(), down(), down()]);
    assert_eq!(
        (world.transitions(), world.scope()),
        (vec![], Some(Scope::Global))
    );
}

#[test]
fn the_check_hash_excludes_name_labels_severity_interval_regions_and_quorum() {
    let mut world = World::up(monitor(3));
    world.save(|monitor| {
        monitor.spec.name = Name::parse("web").unwrap();
        monitor.spec.severity = Severity::Info;
        monitor.spec.interval = secs(60);
        monitor.spec.quorum = Policy::All;
        monitor.spec.regions = (0..4).map(region).collect();
    });
    assert_eq!(world.votes(), (0, 3));
}

#[test]
fn an_open_incident_takes_the_new_name() {
    let mut world = all_regions_down();
    world.save(|monitor| monitor.spec.name = Name::parse("web").unwrap());
    let incident = world.state.incident().unwrap();
    let crate::incident::Subject::Monitor(details) = &incident.subject else {
        panic!()
    };
    assert_eq!(details.name, "web");
    assert_eq!(details.target, "https://api.example.com/health");
}

#[test]
fn an_incident_closes_when_all_affected_regions_are_unassigned() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.report(1, &down());
    world.report(2, &UP);
    world.effects.clear();
    world.save(|monitor| monitor.spec.regions = vec![region(2)]);
    assert_eq!(
        world.last_incident().resolution,
        Some(Resolution::Reassigned)
    );
    assert_eq!((world.scope(), world.status()), (None, Status::Up));
}

#[test]
fn an_unassigned_region_does_not_delay_the_resolution() {
    let mut world = World::up(monitor(4));
    world.advance(secs(30));
    for r in 0..3 {
        world.report(r, &down());
    }
    world.report(3, &UP);
    world.advance(secs(1));
    world.report(1, &UP);
    world.report(2, &UP);
    assert_eq!(world.scope(), Some(Scope::Global));
    world.effects.clear();
    world.save(|monitor| monitor.spec.regions = vec![region(1), region(2), region(3)]);
    assert_eq!(
        world.last_incident().resolution,
        Some(Resolution::Recovered)
    );
}

#[test]
fn lowering_the_quorum_can_open_an_incident() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(60), &[down(), UP, UP]);
    world.save(|monitor| monitor.spec.quorum = Policy::Any);
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn raising_the_quorum_can_narrow_an_incident() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.report(1, &down());
    world.report(2, &UP);
    world.save(|monitor| monitor.spec.quorum = Policy::All);
    world.advance(secs(30));
    world.advance_with(secs(60), &[down(), down(), UP]);
    assert_eq!(
        (world.scope(), world.affected()),
        (Some(Scope::Regional), vec![0, 1])
    );
}

#[test]
fn a_new_region_counts_with_its_first_result() {
    let mut world = World::up(monitor(3));
    world.save(|monitor| monitor.spec.regions = (0..4).map(region).collect());
    world.set_status(3, AgentStatus::Connected);
    assert_eq!(world.votes(), (0, 3));
    world.report(3, &UP);
    assert_eq!(world.votes(), (0, 4));
}

/// Regression: reassigning a region opened an incident based on results from before it was
/// unassigned.
#[test]
fn a_reassigned_region_starts_without_a_vote() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(30), &[down(), UP, UP]);
    world.save(|monitor| monitor.spec.regions = vec![region(1), region(2)]);
    world.save(|monitor| monitor.spec.regions = (0..3).map(region).collect());
    assert_eq!(world.votes(), (0, 2));
}

#[test]
fn a_new_check_hash_or_a_pause_clears_the_mute_of_a_manual_resolution() {
    let edits: [fn(&mut Monitor); 2] = [
        |monitor| monitor.spec.timeout = secs(4),
        |monitor| monitor.paused = true,
    ];
    for edit in edits {
        let mut world = all_regions_down();
        world
            .on(Input::Action(
                "ann".into(),
                ActionKind::Resolve { force: true },
            ))
            .unwrap();
        world.effects.clear();
        world.save(edit);
        assert!(!world.state.durable().muted_until_not_down);
        assert!(world.effects.contains(&Effect::Save));
    }
}

#[test]
fn a_monitor_that_is_created_paused_stores_the_time_of_the_pause_once() {
    let paused = Monitor {
        paused: true,
        ..monitor(3)
    };
    let created = Time::from_secs(BEGIN);
    let mut durable = Durable::default();
    for (now, saves) in [(created, true), (created + secs(60), false)] {
        let (mut state, mut effects) = (new_state(&paused, durable, epoch(), now), Vec::new());
        state.on(Input::Saved(&paused), now, &mut effects).unwrap();
        assert_eq!(effects.iter().any(|it| matches!(it, Effect::Save)), saves);
        assert_eq!(state.status_summary().since, created);
        durable = state.durable();
    }
}

#[test]
fn an_edit_interrupted_by_a_crash_discards_the_recoveries_of_the_old_target() {
    let mut world = all_regions_down();
    world.advance(secs(1));
    world.report(2, &UP);
    world.monitor.spec.interval = secs(20);
    world.restart();
    assert_eq!(world.state.durable().recovered, [region(2)]);
    world.monitor.spec.kind = kind("https://api.example.com/health/live");
    world.restart();
    world.advance(secs(1));
    for r in 0..3 {
        world.set_status(r, AgentStatus::Connected);
    }
    world.report(0, &UP);
    world.report(1, &UP);
    assert_eq!(world.scope(), Some(Scope::Global));
    world.report(2, &UP);
    assert_eq!(world.scope(), None);
}

#[test]
fn monitors_share_their_rules_until_an_edit_changes_them() {
    let with_interval = |seconds| {
        let mut monitor = monitor(3);
        monitor.spec.interval = secs(seconds);
        monitor
    };
    let (kept, mut edited) = (
        World::up(with_interval(4711)),
        World::up(with_interval(4711)),
    );
    assert!(Arc::ptr_eq(&kept.state.rules, &edited.state.rules));
    let (saved, now) = (with_interval(4712), edited.now);
    let outcome = edited.state.on(Input::Saved(&saved), now, &mut Vec::new());
    assert!(outcome.is_ok());
    assert_eq!(kept.state.rules.interval, secs(4711));
    assert_eq!(edited.state.rules.interval, secs(4712));
}

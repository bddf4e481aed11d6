//! Tests acknowledgments, comments, manual checks and manual resolutions.

use super::*;

const UP: Outcome = Outcome::Up;

fn resolve(force: bool) -> Input<'static> {
    Input::Action("ann".to_owned(), ActionKind::Resolve { force })
}

fn all_regions_down() -> World {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    world.effects.clear();
    world
}

#[test]
fn resolving_is_rejected_while_regions_vote_down() {
    let mut world = all_regions_down();
    let rejection = Rejection::StillDown {
        failing: 3,
        assigned: 3,
    };
    assert_eq!(world.on(resolve(false)), Err(rejection));
    assert_eq!(
        (world.effects.len(), world.scope()),
        (0, Some(Scope::Global))
    );
}

#[test]
fn resolving_a_regional_incident_is_rejected_while_its_region_votes_down() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(330), &[down(), UP, UP]);
    let rejection = Rejection::StillDown {
        failing: 1,
        assigned: 3,
    };
    assert_eq!(world.on(resolve(false)), Err(rejection));
}

#[test]
fn a_rejection_counts_regions_only_if_there_are_several() {
    let text = |failing, assigned| Rejection::StillDown { failing, assigned }.to_string();
    assert_eq!(text(1, 1), "the monitor is still down");
    assert_eq!(
        text(1, 3),
        "the monitor is still down (failing regions: 1 of 3)"
    );
}

#[test]
fn actions_are_rejected_without_an_open_incident() {
    let mut world = World::up(monitor(3));
    let (by, note) = ("ann".to_owned(), "on it".to_owned());
    assert_eq!(world.on(resolve(true)), Err(Rejection::NotOpen));
    let acknowledge = Input::Action(by.clone(), ActionKind::Acknowledge(note.clone()));
    assert_eq!(world.on(acknowledge), Err(Rejection::NotOpen));
    assert_eq!(
        world.on(Input::Action(by, ActionKind::Comment(note))),
        Err(Rejection::NotOpen)
    );
}

#[test]
fn a_forced_resolution_mutes_the_monitor_until_it_leaves_the_down_state() {
    let mut world = all_regions_down();
    world.on(resolve(true)).unwrap();
    let incident = world.last_incident();
    assert_eq!(incident.resolution, Some(Resolution::Forced));
    let last = incident.transitions.last().unwrap();
    assert_eq!(last.by.as_deref(), Some("ann"));
    assert!(world.state.durable().muted_until_not_down);
    world.advance_with(secs(1200), &[down(), down(), down()]);
    assert_eq!(world.scope(), None);
    world.report(0, &UP);
    world.report(1, &UP);
    assert!(!world.state.durable().muted_until_not_down);
    assert!(world.effects.contains(&Effect::Save));
    world.advance(secs(30));
    world.report_all(&down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn the_evidence_of_a_forced_resolution_mentions_the_mute_of_the_monitor() {
    for (mut world, is_muted) in [(all_regions_down(), true), (World::regional(), false)] {
        world.on(resolve(true)).unwrap();
        let resolved = world.last_incident().transitions.pop().unwrap();
        let evidence = resolved.evidence.unwrap();
        let mentions_mute = evidence
            .rule
            .contains("; alerts again if the outage recurs");
        assert_eq!(mentions_mute, is_muted, "{}", evidence.rule);
    }
}

#[test]
fn an_unknown_status_does_not_lift_the_mute() {
    let mut world = all_regions_down();
    world.on(resolve(true)).unwrap();
    world.advance(secs(600));
    assert_eq!(world.status(), Status::Unknown);
    assert!(world.state.durable().muted_until_not_down);
    world.report_all(&down());
    world.advance(secs(20));
    assert_eq!(world.scope(), None);
}

#[test]
fn the_mute_survives_a_restart() {
    let mut world = all_regions_down();
    world.on(resolve(true)).unwrap();
    world.restart();
    for r in 0..3 {
        world.set_status(r, AgentStatus::Connected);
        world.summary(r, &down(), 1, 3, 70, None);
    }
    world.advance(secs(2));
    world.advance_with(secs(600), &[down(), down(), down()]);
    assert_eq!(world.scope(), None);
}

#[test]
fn a_forced_regional_resolution_does_not_mute_global_incidents() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(330), &[down(), UP, UP]);
    world.on(resolve(true)).unwrap();
    assert_eq!(world.state.durable().muted_regions, [region(0)]);
    world.advance_with(secs(900), &[down(), UP, UP]);
    assert_eq!(world.scope(), None, "a muted region opens no incident");
    world.report(1, &down());
    world.advance(secs(1));
    world.report(0, &down());
    world.report(1, &down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn a_muted_region_can_alert_again_after_voting_up() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(330), &[down(), UP, UP]);
    world.on(resolve(true)).unwrap();
    world.advance(secs(1));
    world.report(0, &UP);
    assert!(world.state.durable().muted_regions.is_empty());
    world.advance(secs(1));
    world.advance_with(secs(360), &[down(), UP, UP]);
    assert_eq!(world.scope(), Some(Scope::Regional));
}

#[test]
fn an_incident_without_down_votes_can_be_resolved_manually() {
    let mut world = all_regions_down();
    world.advance(secs(3600));
    assert_eq!(world.votes(), (0, 0));
    world.on(resolve(false)).unwrap();
    assert_eq!(world.last_incident().resolution, Some(Resolution::Forced));
    assert!(!world.state.durable().muted_until_not_down);
}

#[test]
fn an_acknowledgment_records_the_latest_user() {
    let mut world = all_regions_down();
    for by in ["ann", "bob"] {
        let note = "on it".to_owned();
        world
            .on(Input::Action(by.to_owned(), ActionKind::Acknowledge(note)))
            .unwrap();
        let incident = world.state.incident().unwrap();
        assert_eq!(incident.status, IncidentStatus::Acknowledged);
        assert_eq!(incident.acknowledged_by.as_deref(), Some(by));
        let last = incident.transitions.last().unwrap();
        assert_eq!(
            (last.by.as_deref(), last.note.as_str()),
            (Some(by), "on it")
        );
    }
    assert_eq!(world.transitions().len(), 2);
}

#[test]
fn a_comment_leaves_the_incident_as_it_was() {
    let mut world = all_regions_down();
    let (by, note) = ("ann".to_owned(), "the database".to_owned());
    world
        .on(Input::Action(by, ActionKind::Comment(note)))
        .unwrap();
    let incident = world.state.incident().unwrap();
    assert_eq!(incident.status, IncidentStatus::Open);
    assert_eq!(
        incident.transitions.last().unwrap().kind,
        TransitionKind::Commented
    );
}

#[test]
fn the_open_incident_keeps_its_notified_channels() {
    let mut world = all_regions_down();
    let notified = vec![NotifiedChannel {
        channel: vigilmon_model::id::ChannelId::from_bytes([3; 16]),
        events: Vec::new(),
        opened: true,
    }];
    let mut committed = world.state.incident().unwrap().clone();
    committed.notified.clone_from(&notified);
    let mut another = committed.clone();
    another.id = vigilmon_model::id::IncidentId::from_bytes([0; 16]);
    world.state.merge_committed(&another);
    assert!(
        world.state.incident().unwrap().notified.is_empty(),
        "data from another incident is ignored"
    );
    world.state.merge_committed(&committed);
    world.advance(secs(30));
    world.report_all(&UP);
    assert_eq!(world.last_incident().notified, notified);
}

#[test]
fn a_forced_resolution_mutes_even_without_votes() {
    let mut world = all_regions_down();
    world.advance(secs(3600));
    assert_eq!(world.votes(), (0, 0));
    world.on(resolve(true)).unwrap();
    for _ in 0..3 {
        world.advance(secs(2));
        world.report_all(&down());
    }
    assert_eq!(
        world.scope(),
        None,
        "the same failure does not reopen a manually resolved incident"
    );
    world.report_all(&UP);
    world.advance(secs(30));
    world.report_all(&down());
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[test]
fn a_manual_check_triggers_checks_only_where_it_disagrees() {
    use vigilmon_model::outcome::OutcomeKind::{Degraded, Down, Inconclusive, Up};
    let mut world = World::global();
    let cases = [
        (0, Down, None),
        (0, Up, Some(1)),
        (2, Up, None),
        (2, Down, Some(1)),
        (2, Degraded, Some(2)),
        (2, Inconclusive, None),
    ];
    for (r, seen, count) in cases {
        world.effects = world.state.reconcile(&region(r), seen, world.now);
        assert_eq!(
            world.check_requests(),
            Vec::from_iter(count.map(|count| (r, 0, count)))
        );
    }
}

#[test]
fn a_forced_resolution_survives_a_restart_and_still_looks_for_the_recovery() {
    let mut world = World::global();
    world.save(|it| it.spec.interval = secs(86_400));
    world
        .on(Input::Action(
            String::new(),
            ActionKind::Resolve { force: true },
        ))
        .unwrap();
    world.advance(secs(1));
    world.restart();
    for (r, outcome) in [(0, down()), (2, Outcome::Up), (1, down())] {
        world.set_status(r, AgentStatus::Connected);
        world.report(r, &outcome);
        assert_ne!(world.status(), Status::Up);
    }
    world.effects.clear();
    world.advance(secs(60));
    assert_eq!(world.check_requests(), [(0, 0, 1), (1, 0, 1)]);
}

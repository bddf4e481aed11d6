//! Tests manual actions, edits, pauses, removal and evidence.

use super::*;
use HeartbeatStatus::{Down, Late, New, Up};

const BEGIN: &str = "2026-11-25T10:00:00Z";

fn missed() -> World {
    let mut world = World::begin(&every(hours(25)), at(BEGIN));
    world.success();
    world.advance(hours(25) + secs(1));
    assert_eq!(world.status(), Down);
    world
}

fn resolve(world: &mut World, force: bool) -> Result<(), Rejection> {
    world.apply(Input::Action(
        "ada".to_owned(),
        ActionKind::Resolve { force },
    ))
}

#[test]
fn an_incident_can_be_acknowledged_and_commented_on() {
    let mut world = missed();
    let (by, note) = ("ada".to_owned(), "looking".to_owned());
    world
        .apply(Input::Action(
            by.clone(),
            ActionKind::Acknowledge(note.clone()),
        ))
        .unwrap();
    assert_eq!(world.open().acknowledged_by.as_deref(), Some("ada"));
    world
        .apply(Input::Action(by.clone(), ActionKind::Comment(note)))
        .unwrap();
    assert_eq!(world.open().transitions.len(), 3);
    world.success();
    let kinds: Vec<TransitionKind> = world.incidents[0]
        .transitions
        .iter()
        .map(|t| t.kind)
        .collect();
    use TransitionKind::{Acknowledged, Commented, Opened, Resolved};
    assert_eq!(kinds, [Opened, Acknowledged, Commented, Resolved]);
    let note = String::new();
    assert_eq!(
        world.apply(Input::Action(by, ActionKind::Comment(note))),
        Err(Rejection::NotOpen)
    );
    assert_eq!(resolve(&mut world, true), Err(Rejection::NotOpen));
}

#[test]
fn the_next_missed_run_alerts_once_after_a_forced_resolution() {
    let mut world = missed();
    assert_eq!(resolve(&mut world, false), Err(Rejection::StillSilent));
    assert_eq!(world.status(), Down);
    resolve(&mut world, true).unwrap();
    assert_eq!(world.incidents[0].resolution, Some(Resolution::Forced));
    world.advance(hours(25));
    assert_eq!((world.status(), world.incidents.len()), (Down, 1));
    world.advance(secs(1));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatMissed);
    world.advance(hours(1000));
    assert_eq!(world.incidents.len(), 2);
}

#[test]
fn a_frequent_job_alerts_an_hour_after_a_forced_resolution_unless_it_has_pinged() {
    for mut draft in [every(mins(1)), cron("* * * * *", "UTC")] {
        draft.grace = Some(secs(30));
        let mut world = World::begin(&draft, at(BEGIN));
        world.success();
        world.advance(mins(10));
        resolve(&mut world, true).unwrap();
        let mut pinged = world.clone();

        world.advance(mins(30));
        world.restart();
        world.advance(mins(30));
        assert_eq!((world.status(), world.incidents.len()), (Down, 1));
        world.advance(secs(1));
        assert_eq!(world.incidents.len(), 2);

        pinged.advance(mins(1));
        pinged.success();
        assert_eq!(pinged.status(), Up);
        pinged.advance(mins(5));
        assert_eq!(pinged.incidents.len(), 2);
    }
}

#[test]
fn a_manually_resolved_failure_does_not_mute_the_next_miss() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.send(Signal::Fail);
    resolve(&mut world, true).unwrap();
    assert_eq!(world.status(), Up);
    world.advance(hours(1) + secs(1));
    assert_eq!(world.open().reason.code, ReasonCode::HeartbeatMissed);
}

#[test]
fn editing_the_schedule_restarts_the_deadline() {
    let mut world = World::begin(&every(hours(25)), at(BEGIN));
    world.success();
    world.advance(hours(10));
    world.save(|h| h.spec.schedule = Schedule::Every(hours(1)));
    assert_eq!(world.status(), Up);
    world.advance(hours(1));
    assert!(world.incidents.is_empty());
    world.restart();
    assert_eq!(world.status(), Up);
    world.advance(secs(1));
    assert_eq!(world.status(), Down);
    world.save(|h| h.spec.schedule = Schedule::Every(hours(2)));
    assert_eq!(
        world.status(),
        Down,
        "the heartbeat stays down until a successful ping"
    );
    world.success();
    assert_eq!(world.status(), Up);
    // A heartbeat that was never pinged keeps waiting for its first ping.
    let mut world = World::begin(&every(hours(25)), at(BEGIN));
    world.save(|h| h.spec.schedule = Schedule::Every(hours(1)));
    world.advance(hours(100));
    assert_eq!(world.status(), New);
    world.save(|h| h.spec.alarm_before_first_ping = true);
    world.advance(hours(1) + secs(1));
    assert_eq!(world.status(), Down);
}

#[test]
fn editing_the_grace_or_labels_does_not_restart_the_schedule() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.success();
    world.advance(mins(30));
    world.save(|h| h.spec.grace = mins(10));
    world.save(|h| drop(h.spec.labels.insert("team".to_owned(), "db".to_owned())));
    world.advance_to(at(BEGIN) + mins(70));
    assert_eq!((world.status(), world.incidents.len()), (Late, 0));
    world.advance(secs(1));
    assert_eq!(world.status(), Down);
}

#[test]
fn a_new_run_limit_does_not_alert_on_old_runs() {
    let mut world = World::begin(&every(hours(25)), at(BEGIN));
    world.send(Signal::Start);
    world.advance(hours(3));
    world.save(|h| h.spec.max_run = Some(hours(1)));
    world.advance(hours(1));
    assert!(world.incidents.is_empty());
}

#[test]
fn removing_the_run_limit_does_not_alert() {
    let mut draft = every(hours(1));
    draft.grace = Some(mins(5));
    draft.max_run = Some(hours(6));
    let mut begun = World::begin(&draft, at(BEGIN));
    begun.send(Signal::Start);
    let take_away = |world: &mut World| world.save(|h| h.spec.max_run = None);
    // If the deadline has not passed, it counts from the start of the run, as if there had been no
    // limit.
    let mut world = begun.clone();
    world.advance(mins(30));
    take_away(&mut world);
    world.advance_to(at(BEGIN) + mins(65));
    assert!(world.incidents.is_empty());
    world.advance(secs(1));
    assert_eq!(world.open().started_at, at(BEGIN) + hours(1));
    // If that deadline has already passed, it counts from the edit.
    for shorter in [None, Some(hours(2))] {
        let mut world = begun.clone();
        world.advance(hours(3));
        let edited = world.now;
        world.save(|h| h.spec.max_run = shorter);
        assert_eq!(world.status(), Up);
        world.advance_to(edited + mins(65));
        assert!(world.incidents.is_empty(), "{shorter:?}");
        world.advance(secs(1));
        assert_eq!(world.open().started_at, edited + hours(1), "{shorter:?}");
        let mut world = begun.clone();
        world.advance(hours(3));
        world.save(|h| h.spec.max_run = shorter);
        world.restart();
        world.advance(mins(30));
        world.success();
        assert_eq!((world.status(), world.incidents.len()), (Up, 0));
    }
    let mut draft = cron("0 2 * * *", "UTC");
    draft.max_run = Some(hours(60));
    let mut world = World::begin(&draft, at("2026-11-25T02:00:00Z"));
    world.send(Signal::Start);
    world.advance(hours(30));
    take_away(&mut world);
    world.advance_to(at("2026-11-27T02:10:00Z"));
    assert!(
        world.incidents.is_empty(),
        "the deadline is based on the next scheduled time"
    );
    world.advance(secs(1));
    assert_eq!(world.open().started_at, at("2026-11-27T02:00:00Z"));
}

#[test]
fn removal_closes_the_incident() {
    let mut world = missed();
    world.apply(Input::Removed).unwrap();
    assert_eq!(world.incidents[0].resolution, Some(Resolution::Removed));
    assert_eq!(world.state.next_wake(), None);
}

#[test]
fn pauses_and_removals_clear_an_unobserved_miss() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.success();
    world.advance(mins(50));
    world.down_for(hours(1));
    assert!(world.state.view(world.now).unobserved.is_some());
    world.save(|h| h.paused = true);
    assert!(world.effects.contains(&Effect::Unobserved));
    assert_eq!(world.state.view(world.now).unobserved, None);
}

#[test]
fn evidence_includes_the_rule_and_the_deadline() {
    let world = missed();
    let evidence = world.open().transitions[0].evidence.as_ref().unwrap();
    assert_eq!(
        evidence.rule,
        "no ping for 25h since 2026-11-25 10:00 UTC: expected every 25h"
    );
    assert_eq!(
        evidence.counterfactual,
        "a ping by 2026-11-26 11:00 UTC would have been on time"
    );
    let details = evidence.heartbeat.as_ref().unwrap();
    assert_eq!(details.due_at, Some(at(BEGIN) + hours(25)));
    assert_eq!(details.state, Down);
    assert!(evidence.regions.is_empty() && evidence.policy.is_empty());

    let mut world = World::begin(
        &cron("0 2 * * *", "Europe/Berlin"),
        at("2026-11-25T01:00:00Z"),
    );
    world.success();
    world.advance(hours(25));
    let evidence = world.open().transitions[0].evidence.clone().unwrap();
    assert_eq!(
        evidence.rule,
        "no ping for 24h10m since 2026-11-25 01:00 UTC: expected at 2026-11-26 01:00 UTC (`0 2 * \
         * *` in Europe/Berlin), grace period 10m"
    );
    world.success();
    let end = world.incidents[0]
        .transitions
        .last()
        .unwrap()
        .evidence
        .clone()
        .unwrap();
    assert_eq!(end.rule, "success ping received at 2026-11-26 02:00 UTC");
    let details = end.heartbeat.unwrap();
    assert_eq!((details.state, details.late), (Up, Some(hours(1))));
}

#[test]
fn the_forced_resolution_of_a_failure_does_not_report_the_job_as_up() {
    let mut world = World::begin(&every(hours(1)), at(BEGIN));
    world.send(Signal::Fail);
    world.advance(secs(1));
    resolve(&mut world, true).unwrap();
    let resolution = world.incidents[0].transitions.last().unwrap();
    let details = resolution.evidence.as_ref().unwrap().heartbeat.as_ref();
    assert_eq!((details.unwrap().state, world.status()), (Down, Down));
}

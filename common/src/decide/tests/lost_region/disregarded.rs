//! Tests how long missing votes keep an incident global.

use super::*;
use crate::incident::TransitionKind::Flapping;
use crate::uptime::outages;

const HOUR: u64 = 3600;

fn any(regions: usize) -> Monitor {
    with_quorum_any(monitor(regions))
}

/// Asserts that the only new transition closed the incident as unobserved, and returns that incident.
#[track_caller]
fn closed(world: &mut World) -> Incident {
    let incident = world.last_incident();
    assert_eq!(world.transitions(), [Resolved]);
    assert_eq!(incident.resolution, Some(Resolution::Unobserved));
    incident
}

#[track_caller]
fn assert_stays_global(world: &mut World) {
    assert_eq!(world.transitions(), []);
    assert_eq!(world.scope(), Some(Scope::Global));
}

#[track_caller]
fn assert_pages(world: &mut World, votes: &str, transition: TransitionKind) {
    world.vote_for(60, votes);
    let incident = world.last_incident();
    assert_eq!(world.transitions(), [transition]);
    assert_eq!(
        (incident.scope, incident.status),
        (Scope::Global, IncidentStatus::Open)
    );
}

fn rule(incident: &Incident) -> &str {
    &incident.current_evidence().unwrap().rule
}

#[test]
fn a_repair_closes_the_incident_after_a_minute_and_the_next_outage_pages() {
    let mut world = acknowledged(any(3), "down down down");
    world.vote_for(120, "- down down");
    let repaired = world.now;
    world.vote_for(30, "- up up");
    assert_stays_global(&mut world);
    world.vote_for(30, "- up up");
    let incident = closed(&mut world);
    assert_eq!(incident.ended_at, Some(repaired));
    assert_eq!(
        rule(&incident),
        "2 of 3 voted up for 1m, and the incident no longer waits for a vote from af-south, so \
         the quorum of 1 is not met"
    );
    assert_eq!(world.status(), Status::Up);
    assert_pages(&mut world, "- down down", Opened);
}

#[test]
fn a_stored_incident_waits_for_the_warm_up_before_a_repair_closes_it() {
    let mut world = acknowledged(any(2), "down down");
    world.restart();
    let restarted = world.now;
    world.vote_for(120, "- up");
    assert_stays_global(&mut world);
    world.vote_for(30, "- up");
    assert_eq!(closed(&mut world).ended_at, Some(restarted + WARM_UP));
}

#[test]
fn the_only_failing_region_holds_the_incident_for_ten_minutes_after_its_loss() {
    let mut world = acknowledged(any(3), "down up up");
    world.vote_for(570, "- up up");
    assert_eq!(
        world.state.view(world.now).reason,
        "the incident waits for a vote from af-south"
    );
    world.vote_for(60, "- up up");
    assert_stays_global(&mut world);
    world.vote_for(90, "- up up");
    closed(&mut world);
    assert_pages(&mut world, "- down down", Opened);
}

fn quarantine(world: &mut World) {
    world.on(Input::Quarantined(&[region(0)])).unwrap();
}

#[test]
fn a_quarantine_keeps_an_incident_global_while_an_affected_region_fails() {
    for (monitor, votes) in [(any(3), "down up up"), (monitor(3), "down down up")] {
        let mut world = acknowledged(monitor, votes);
        quarantine(&mut world);
        world.vote_for(HOUR, votes);
        assert_stays_global(&mut world);
        world.vote_for(HOUR, "down down down");
        assert_eq!(world.transitions(), [Widened]);
    }
}

#[test]
fn passes_or_the_loss_of_a_quarantined_region_end_its_incident() {
    for votes in ["up up up", "- up up"] {
        let mut world = acknowledged(any(3), "down up up");
        quarantine(&mut world);
        world.vote_for(HOUR, "down up up");
        world.vote_for(660, votes);
        assert_eq!(world.transitions(), [Resolved], "{votes}");
        assert_pages(&mut world, &votes.replace("up", "down"), Opened);
    }
}

#[test]
fn a_quarantine_keeps_a_regional_incident_open_while_its_region_fails() {
    let mut world = World::regional();
    quarantine(&mut world);
    world.vote_for(HOUR, "down up up");
    assert_eq!(world.transitions(), []);
    world.vote_for(630, "- up up");
    closed(&mut world);
}

#[test]
fn a_region_that_was_quarantined_before_the_incident_does_not_hold_it() {
    let mut world = World::up(monitor(3));
    quarantine(&mut world);
    world.vote_for(HOUR, "down down down");
    world.vote_for(120, "down down up");
    assert_eq!(world.transitions(), [Opened, Narrowed]);
}

#[test]
fn a_region_that_keeps_failing_after_the_repair_narrows_the_incident() {
    let mut world = acknowledged(monitor(3), "down down down");
    world.vote_for(120, "- down down");
    world.vote_for(60, "- down up");
    assert_eq!(
        rule(&world.last_incident()),
        "1 of 3 voted up for 1m, and the incident no longer waits for a vote from af-south, so \
         the quorum of 2 is not met; still voting down: ap-east"
    );
    assert_eq!(world.transitions(), [Narrowed]);
    assert_eq!(world.affected(), [0, 1]);
    assert_pages(&mut world, "- down down", Widened);
}

#[test]
fn without_regional_incidents_such_an_incident_closes_instead_of_being_refuted() {
    let mut monitor = monitor(3);
    monitor.spec.regional_after = secs(0);
    let mut world = acknowledged(monitor, "down down down");
    world.vote_for(120, "- down down");
    world.vote_for(60, "- down up");
    closed(&mut world);
    assert_pages(&mut world, "- down down", Opened);
}

#[test]
fn a_repair_closes_the_incident_of_an_unknown_monitor() {
    // Agents that cannot check are still connected, so they are awaited for longer.
    for (missing, seconds) in [("- -", 60), ("blind blind", 600)] {
        let mut world = acknowledged(monitor(3), "down down down");
        world.vote_for(90, &format!("{missing} down"));
        world.vote_for(seconds - 30, &format!("{missing} up"));
        assert_stays_global(&mut world);
        world.vote_for(30, &format!("{missing} up"));
        closed(&mut world);
        assert_eq!(world.status(), Status::Unknown);
        world.vote_for(150, &format!("{missing} down"));
        assert_eq!(world.state.unreported(world.now), Some(Unreported::Outage));
    }
}

#[test]
fn the_passes_of_a_region_that_never_failed_are_not_a_repair() {
    let mut world = acknowledged(monitor(3), "down down up");
    world.vote_for(HOUR, "- - up");
    assert_stays_global(&mut world);
    assert_eq!(
        world.state.view(world.now).reason,
        "1 of 3 regions reporting; 2 required; the incident waits for a vote from af-south, ap-east"
    );
    world.restart();
    world.vote_for(HOUR, "- - up");
    assert_stays_global(&mut world);
}

#[test]
fn a_recovery_while_the_lost_regions_kept_failing_is_not_a_repair() {
    let mut world = acknowledged(monitor(3), "down down down");
    world.vote_for(60, "down down up");
    world.vote_for(HOUR, "- - up");
    assert_stays_global(&mut world);
}

#[test]
fn a_lost_response_or_a_restarted_agent_in_the_passing_region_is_not_a_repair() {
    for is_restart in [false, true] {
        let mut world = acknowledged(monitor(3), "down down down");
        world.vote_for(60, "down down up");
        world.vote_for(300, "- - up");
        match is_restart {
            true => world.summary(2, &UP, 0, 1, 0, None),
            false => world.report(2, &down()),
        }
        world.advance(secs(1));
        world.vote_for(HOUR, "- - up");
        assert_stays_global(&mut world);
        // The recovery from a confirmed failure is one.
        world.vote_for(60, "- - down");
        world.vote_for(60, "- - up");
        closed(&mut world);
    }
}

#[test]
fn nothing_ends_without_a_pass() {
    for votes in ["- - -", "- - down"] {
        let mut world = acknowledged(any(3), "down down down");
        world.vote_for(HOUR, votes);
        assert_stays_global(&mut world);
    }
}

#[test]
fn a_failing_region_that_returns_within_ten_minutes_does_not_page_again() {
    let mut world = acknowledged(any(2), "down down");
    world.vote_for(60, "down up");
    let since = world.now;
    for _ in 0..18 {
        world.vote_for(30, "- up");
        assert_ne!(world.state.checks_since(since), Checks::Passing);
    }
    world.vote_for(HOUR, "down up");
    assert_stays_global(&mut world);
}

#[test]
fn a_failing_agent_may_reconnect_late_in_the_warm_up() {
    let mut world = acknowledged(any(2), "down down");
    world.vote_for(60, "down up");
    world.restart();
    world.vote_for(60, "- up");
    world.advance(secs(20));
    world.vote_for(HOUR, "down up");
    assert_stays_global(&mut world);
}

#[test]
fn a_region_that_fails_again_after_an_edit_is_awaited_until_it_votes() {
    let mut monitor = any(2);
    monitor.spec.interval = secs(300);
    monitor.spec.failures = NonZeroU8::new(5).unwrap();
    let mut world = acknowledged(monitor, "down down");
    world.vote_for(600, "down up");
    world.save(|it| {
        if let Kind::Http(http) = &mut it.spec.kind {
            http.follow_redirects = 1;
        }
        it.spec.timeout = secs(6);
    });
    assert_eq!(world.votes(), (0, 0));
    world.vote_for(HOUR, "down up");
    assert_stays_global(&mut world);
}

#[test]
fn a_long_interval_extends_the_silence_to_the_vote_window() {
    let mut monitor = any(2);
    monitor.spec.interval = secs(HOUR);
    let mut world = acknowledged(monitor, "down up");
    let vote_expired = world.now + secs(60);
    world.vote_for(3 * HOUR, "- up");
    let silence_ended = vote_expired + world.state.rules.window();
    let incident = closed(&mut world);
    assert_eq!(
        (incident.ended_at, incident.resolved_at),
        (Some(silence_ended), Some(silence_ended + secs(60)))
    );
}

#[test]
fn a_flapping_incident_is_up_for_now_and_its_relapse_pages() {
    let mut world = World::up(any(2));
    for votes in ["down down", "up up", "down down", "up up", "down down"] {
        world.vote_for(60, votes);
    }
    world.act(ActionKind::Acknowledge(String::new()));
    world.effects.clear();
    world.vote_for(300, "- up");
    let incident = world.last_incident();
    assert_eq!(world.transitions(), [Flapping]);
    assert_eq!(world.state.view(world.now).reason, "");
    let note = &incident.transitions.last().unwrap().note;
    assert!(note.contains("for now; the incident closes if"), "{note}");
    world.vote_for(30, "- down");
    assert_pages(&mut world, "- down", Flapping);
    world.vote_for(HOUR, "- up");
    closed(&mut world);
}

#[test]
fn a_declining_or_redundant_region_is_never_disregarded() {
    // Two of three eligible regions keep failing, so one more region would rule out the quorum.
    for is_redundant in [false, true] {
        let mut world = World::without_results(monitor(4));
        match is_redundant {
            true => world.state.set_built_in(&[region(0), region(1)].into()),
            false => {
                let why = Some(Decline::Unsupported);
                world.state.set_declining(agent(1, 0), &region(1), why);
            }
        }
        let mut vote_for = |seconds, [a, b, c]: [Outcome; 3]| {
            world.advance_with_regions(secs(seconds), &[(0, a), (2, b), (3, c)]);
        };
        vote_for(30, [UP, UP, UP]);
        vote_for(60, [down(), down(), down()]);
        vote_for(HOUR, [down(), down(), UP]);
        assert_eq!(world.state.rules.quorum.assigned(), 3);
        assert_eq!(world.transitions(), [Opened]);
    }
}

#[test]
fn the_time_between_a_narrowing_and_a_widening_is_not_downtime() {
    for (absence, has_kept_checking) in [(HOUR, false), (HOUR, true), (180, false)] {
        let mut world = acknowledged(monitor(3), "down down down");
        world.vote_for(absence, "- down up");
        assert_eq!(world.transitions(), [Narrowed]);
        let returned = world.now;
        if has_kept_checking {
            world.set_status(0, AgentStatus::Connected);
            world.summary(0, &down(), 1, 122, HOUR + 60, Some(HOUR + 61));
        }
        assert_pages(&mut world, "down down up", Widened);
        let [before, after] = &outages(world.state.incident().unwrap())[..] else {
            panic!("two outages are expected");
        };
        // An agent that kept checking has observed the outage, but no time may count twice.
        let expected = if has_kept_checking {
            before.to
        } else {
            Some(returned)
        };
        assert_eq!(Some(after.from), expected);
    }
}

//! Tests that evidence records the basis of each decision and what would have changed it.

use super::*;
use crate::incident::{Evidence, VoteState};

const UP: Outcome = Outcome::Up;

fn last_evidence(world: &World) -> Evidence {
    world
        .last_incident()
        .transitions
        .last()
        .unwrap()
        .evidence
        .clone()
        .unwrap()
}

#[test]
fn evidence_lists_every_region_with_its_vote_age_and_result() {
    let mut world = World::without_results(monitor(4));
    world.report_all(&UP);
    world.set_status(3, AgentStatus::Revoked);
    world.advance(secs(30));
    let first = world.now;
    for r in [0, 1] {
        world.report(r, &down());
        world.advance(secs(2));
    }
    world.report(2, &down());
    let evidence = last_evidence(&world);
    assert_eq!(
        (evidence.policy.as_str(), evidence.required),
        ("majority", 3)
    );
    let regions: Vec<_> = evidence
        .regions
        .iter()
        .map(|r| (r.region.as_str(), r.vote_state, r.confirmed))
        .collect();
    assert_eq!(
        regions,
        [
            ("af-south", VoteState::Failing, true),
            ("ap-east", VoteState::Failing, true),
            ("ap-southeast", VoteState::Failing, true),
            ("eu-north", VoteState::Abstaining, false),
        ]
    );
    assert_eq!(
        evidence.regions[3].no_vote_reason,
        "no agent is checking the monitor"
    );
    let agent = &evidence.regions[0].agents[0];
    assert_eq!(
        (agent.age, agent.streak_length, agent.streak_started_at),
        (secs(4), 1, Some(first))
    );
    assert_eq!(agent.reason.as_ref().unwrap().status_code, Some(503));
    assert_eq!(
        evidence.rule,
        "af-south, ap-east, ap-southeast voted down (3 confirmed); quorum is 3 of 4 (majority)"
    );
    assert_eq!(
        evidence.counterfactual,
        "with 1 fewer confirmed down vote, no incident would have opened"
    );
}

#[test]
fn the_counterfactual_accounts_for_surplus_votes() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(330), &[down(), UP, UP]);
    world.advance(secs(1));
    world.report(0, &down());
    world.report(1, &down());
    world.effects.clear();
    world.report(2, &down());
    let evidence = last_evidence(&world);
    assert_eq!(
        evidence.counterfactual,
        "with 2 fewer confirmed down votes, the incident would have stayed regional"
    );
}

#[test]
fn each_decision_has_distinct_wording() {
    let mut world = World::up(monitor(3));
    world.without_flap_hold();
    let mut rules = Vec::new();
    let mut note = |world: &mut World, kind| {
        let evidence = last_evidence(world);
        assert_eq!(world.last_incident().transitions.last().unwrap().kind, kind);
        world.effects.clear();
        rules.push((evidence.rule, evidence.counterfactual));
    };
    world.advance_with(secs(300), &[down(), UP, UP]);
    world.report(0, &down());
    note(&mut world, TransitionKind::Opened);
    world.advance(secs(1));
    world.report(1, &down());
    world.advance(secs(1));
    world.report(0, &down());
    world.report(1, &down());
    note(&mut world, TransitionKind::Widened);
    world.report(2, &UP);
    world.advance(secs(1));
    world.report(1, &UP);
    world.advance(secs(60));
    note(&mut world, TransitionKind::Narrowed);
    world.report(0, &UP);
    note(&mut world, TransitionKind::Resolved);
    let expected = [
        (
            "af-south failed continuously for at least 5m, with 3 of 3 reporting (2 required)",
            "with one different result from there within 5m, no incident would have opened; with \
             1 more confirmed down vote, it would have been global",
        ),
        (
            "af-south, ap-east voted down (2 confirmed); quorum is 2 of 3 (majority)",
            "with 1 fewer confirmed down vote, the incident would have stayed regional",
        ),
        (
            "2 of 3 voted up for 1m, so the remaining regions cannot reach the quorum of 2",
            "with 1 fewer up vote, the incident would have stayed global",
        ),
        (
            "no down votes, 3 of 3 voting up (2 required), and every affected region has voted up \
             since its last down vote",
            "with one down vote, or fewer than 2 up votes, the incident would have stayed open",
        ),
    ];
    for ((rule, counterfactual), expected) in rules.iter().zip(expected) {
        assert_eq!((rule.as_str(), counterfactual.as_str()), expected);
    }
}

#[test]
fn an_unobserved_resolution_states_that_no_recovery_was_seen() {
    let mut world = World::up(monitor(3));
    world.advance_with(secs(330), &[down(), UP, UP]);
    world.set_status(0, AgentStatus::Revoked);
    while world.scope().is_some() {
        world.advance(secs(30));
        world.report(1, &UP);
        world.report(2, &UP);
    }
    let evidence = last_evidence(&world);
    assert_eq!(
        evidence.rule,
        "no down votes, 2 of 3 voting up (2 required), and no results from af-south for at least \
         10m, so recovery was not observed there"
    );
}

#[test]
fn later_edits_do_not_change_evidence() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report_all(&down());
    let before = world.state.incident().unwrap().transitions.clone();
    world.save(|monitor| monitor.spec.quorum = Policy::All);
    world.restart();
    assert_eq!(world.state.incident().unwrap().transitions, before);
}

#[test]
fn a_disconnected_region_is_recorded_as_stale() {
    use crate::incident::VoteState;

    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.set_status(2, AgentStatus::Lost(world.now));
    world.advance(secs(12));
    world.report(0, &down());
    world.report(1, &down());
    let incident = world.last_incident();
    let evidence = incident.transitions[0].evidence.as_ref().unwrap();
    let gone = &evidence.regions[2];
    assert_eq!(
        (gone.vote_state, gone.no_vote_reason.as_str()),
        (VoteState::Stale, "its agent has been disconnected for 12s")
    );
}

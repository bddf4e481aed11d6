//! Tests every combination of incident state and input.

use super::*;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Event {
    Up,
    Degraded,
    Down,
    Inconclusive,
    SummaryDown,
    SummaryUp,
    Connected,
    Lost,
    Unassigned,
    Revoked,
    SavedUnchanged,
    Paused,
    NewCheckHash,
    AffectedUnassigned,
    Removed,
    Resolve,
    Force,
    Acknowledge,
    Comment,
    Tick,
}

/// The effect of an input on the incident.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Reaction {
    Nothing,
    Refused,
    /// A region was added to the affected regions.
    Named,
    Moved(TransitionKind),
    Closed(Resolution),
}

use Reaction::{Closed, Moved, Named, Nothing, Refused};
use Resolution::{Forced, Paused, Reassigned, Recovered, Removed};
use TransitionKind::{Acknowledged, Commented, Opened};

/// The expected reaction with no incident, a global one and a regional one. Acknowledged incidents
/// behave like open ones. Down events apply to the healthy region 2, and all other results and
/// statuses to the failing region 0.
const TABLE: &[(Event, [Reaction; 3])] = &[
    (Event::Up, [Nothing, Nothing, Closed(Recovered)]),
    (Event::Degraded, [Nothing, Nothing, Closed(Recovered)]),
    (Event::Down, [Moved(Opened), Named, Nothing]),
    (Event::Inconclusive, [Nothing, Nothing, Nothing]),
    (Event::SummaryDown, [Nothing, Nothing, Nothing]),
    (Event::SummaryUp, [Nothing, Nothing, Nothing]),
    (Event::Connected, [Nothing, Nothing, Nothing]),
    (Event::Lost, [Nothing, Nothing, Nothing]),
    (Event::Unassigned, [Nothing, Nothing, Nothing]),
    (Event::Revoked, [Nothing, Nothing, Nothing]),
    (Event::SavedUnchanged, [Nothing, Nothing, Nothing]),
    (Event::Paused, [Nothing, Closed(Paused), Closed(Paused)]),
    (Event::NewCheckHash, [Nothing, Nothing, Nothing]),
    (
        Event::AffectedUnassigned,
        [Nothing, Closed(Reassigned), Closed(Reassigned)],
    ),
    (Event::Removed, [Nothing, Closed(Removed), Closed(Removed)]),
    (Event::Resolve, [Refused, Refused, Refused]),
    (Event::Force, [Refused, Closed(Forced), Closed(Forced)]),
    (
        Event::Acknowledge,
        [Refused, Moved(Acknowledged), Moved(Acknowledged)],
    ),
    (
        Event::Comment,
        [Refused, Moved(Commented), Moved(Commented)],
    ),
    (Event::Tick, [Nothing, Nothing, Nothing]),
];

/// Applies the event and returns whether it was rejected.
fn apply_event(world: &mut World, event: Event) -> bool {
    let by_hand = |action| Input::Action("bob".to_owned(), action);
    let note = "a note".to_owned();
    match event {
        Event::Up => world.report(0, &Outcome::Up),
        Event::Degraded => world.report(0, &degraded()),
        Event::Down => world.report(2, &down()),
        Event::Inconclusive => world.report(0, &inconclusive()),
        Event::SummaryDown => world.summary(2, &down(), 1, 2, 3, Some(60)),
        Event::SummaryUp => world.summary(0, &Outcome::Up, 1, 2, 3, Some(60)),
        Event::Connected => world.set_status(0, AgentStatus::Connected),
        Event::Lost => world.set_status(0, AgentStatus::Lost(world.now)),
        Event::Unassigned => world.set_status(0, AgentStatus::Unassigned),
        Event::Revoked => world.set_status(0, AgentStatus::Revoked),
        Event::SavedUnchanged => world.save(|_| {}),
        Event::Paused => world.save(|monitor| monitor.paused = true),
        Event::NewCheckHash => world.save(|monitor| monitor.spec.timeout = secs(3)),
        Event::AffectedUnassigned => {
            world.save(|monitor| monitor.spec.regions = vec![region(2), region(3)]);
        }
        Event::Removed => world.on(Input::Removed).unwrap(),
        Event::Resolve => {
            return world
                .on(by_hand(ActionKind::Resolve { force: false }))
                .is_err();
        }
        Event::Force => {
            return world
                .on(by_hand(ActionKind::Resolve { force: true }))
                .is_err();
        }
        Event::Acknowledge => return world.on(by_hand(ActionKind::Acknowledge(note))).is_err(),
        Event::Comment => return world.on(by_hand(ActionKind::Comment(note))).is_err(),
        Event::Tick => world.on(Input::Tick).unwrap(),
    }
    false
}

fn reaction_to(mut world: World, event: Event) -> Reaction {
    world.advance(secs(2));
    world.effects.clear();
    let before = world.state.durable();
    if apply_event(&mut world, event) {
        assert_eq!((world.effects.len(), world.state.durable()), (0, before));
        return Refused;
    }
    let changed = world
        .effects
        .iter()
        .any(|e| matches!(e, Effect::Transition(_)));
    if !changed {
        let affected_regions = |durable: &Durable| {
            durable
                .incidents
                .open
                .as_ref()
                .map(|i| i.affected_regions.len())
        };
        let after = world.state.durable();
        let saved = world.effects.contains(&Effect::Save);
        assert_eq!(
            saved,
            before != after,
            "a save is requested exactly when the durable state changes"
        );
        return match affected_regions(&before) == affected_regions(&after) {
            true => Nothing,
            false => Named,
        };
    }
    let incident = world.last_incident();
    assert_eq!(world.transitions().len(), 1);
    match incident.resolution {
        Some(resolution) => Closed(resolution),
        None => Moved(incident.transitions.last().unwrap().kind),
    }
}

#[test]
fn every_pair_of_state_and_input_is_covered() {
    let acknowledged = |mut world: World| {
        assert!(!apply_event(&mut world, Event::Acknowledge));
        world
    };
    for &(event, [none, global, regional]) in TABLE {
        let mut quiet = World::up(monitor(3));
        quiet.advance(secs(30));
        quiet.report(0, &down());
        let worlds = [
            (none, quiet, "no incident"),
            (global, World::global(), "global, open"),
            (
                global,
                acknowledged(World::global()),
                "global, acknowledged",
            ),
            (regional, World::regional(), "regional, open"),
            (
                regional,
                acknowledged(World::regional()),
                "regional, acknowledged",
            ),
        ];
        for (expected, world, state) in worlds {
            assert_eq!(
                reaction_to(world, event),
                expected,
                "{event:?} with {state}"
            );
        }
    }
}

#[test]
fn inputs_have_no_effect_after_a_removal() {
    for &(event, _) in TABLE {
        let mut world = World::global();
        world.on(Input::Removed).unwrap();
        let expected = match event {
            Event::Resolve | Event::Force | Event::Acknowledge | Event::Comment => Refused,
            Event::Up
            | Event::Degraded
            | Event::Down
            | Event::Inconclusive
            | Event::SummaryDown
            | Event::SummaryUp
            | Event::Connected
            | Event::Lost
            | Event::Unassigned
            | Event::Revoked
            | Event::SavedUnchanged
            | Event::Paused
            | Event::NewCheckHash
            | Event::AffectedUnassigned
            | Event::Removed
            | Event::Tick => Nothing,
        };
        assert_eq!(reaction_to(world, event), expected, "{event:?}");
    }
}

use std::collections::BTreeMap;
use std::time::Duration;

use super::*;
use crate::incident::TransitionKind::{Acknowledged, Narrowed, Opened};
use crate::incident::{Scope, TransitionKind};
use crate::notify::channel::Route;
use crate::notify::plan::plan;
use crate::notify::testkit::{START, add_rotation, incident, route, routing, step};
use crate::silence::tests::silence_from_flags;

fn planned(kinds: &[TransitionKind], routing: &Routing) -> Incident {
    let mut incident = incident(Scope::Global);
    for kind in kinds {
        step(&mut incident, *kind);
        plan(&mut incident, &[], routing, START, &mut || 1);
    }
    incident
}

fn of_both_scopes(to: u8) -> Route {
    Route {
        scopes: vec![Scope::Global, Scope::Regional],
        ..route(9, &[to])
    }
}

#[test]
fn only_a_notified_channel_without_a_regional_route_awaits_the_resolution() {
    for (routes, expected) in [
        (vec![], true),
        (vec![of_both_scopes(1)], false),
        (vec![of_both_scopes(1), route(1, &[2])], true),
    ] {
        let routing = routing(&[1, 2], routes);
        let awaits = |kinds| has_global_only_recipient(&planned(kinds, &routing), &routing);
        assert_eq!(awaits(&[Opened, Narrowed]), expected);
        assert!(!awaits(&[Opened]));
    }
}

#[test]
fn a_member_of_a_regional_route_awaits_no_resolution_after_a_handoff() {
    let mut routing = routing(&[1, 2], vec![of_both_scopes(3)]);
    add_rotation(&mut routing, 3, &[1, 2]);
    let incident = planned(&[Opened, Narrowed], &routing);
    routing.set_on_call(&BTreeMap::new(), START + Duration::from_hours(1));
    assert!(!has_global_only_recipient(&incident, &routing));
}

#[test]
fn a_silence_defers_a_page_unless_it_holds_one_already() {
    let mut routing = routing(&[1], Vec::new());
    let notified = planned(&[Opened], &routing);
    let outage = MatchInput::of(&notified);
    assert!(!defers_page(&outage, Some(&notified), &routing, START));

    routing
        .silences
        .push(silence_from_flags("for=1h", START).unwrap());
    let held = planned(&[Opened], &routing);
    let acknowledged = planned(&[Opened, Acknowledged], &routing);
    let open = [None, Some(&notified), Some(&held), Some(&acknowledged)];
    let defers = open.map(|it| defers_page(&outage, it, &routing, START));
    assert_eq!(defers, [true, true, false, true]);
}

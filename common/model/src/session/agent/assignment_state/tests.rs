//! The monitor limit, and the upserts of a change.

use super::*;
use crate::session::testing::{assigned, delta, monitor, position};

fn load(state: &mut AssignmentState, revision: u64, monitors: &[Assigned]) -> Change {
    let count = u32::try_from(monitors.len()).unwrap();
    state.begin(position(revision, monitors), count);
    state.part(monitors.to_vec()).unwrap();
    let change = state.end().unwrap();
    state.rejected(change.rejects.clone());
    change
}

/// An agent with a limit of 2, and monitors 1 to 4 at revision 10.
fn over_limit() -> (AssignmentState, [Assigned; 4]) {
    let (mut state, all) = (
        AssignmentState::new(2),
        [1, 2, 3, 4].map(|n| assigned(n, 1)),
    );
    load(&mut state, 10, &all);
    assert_eq!(rejected(&state), [monitor(3), monitor(4)]);
    (state, all)
}

fn rejected(state: &AssignmentState) -> Vec<MonitorId> {
    state.rejects().iter().map(|it| it.monitor).collect()
}

fn started(change: &Change) -> Vec<MonitorId> {
    change
        .upserts
        .iter()
        .map(CompactAssignment::monitor)
        .collect()
}

#[test]
fn a_removal_starts_a_rejected_monitor_in_its_latest_version() {
    let (mut state, mut all) = over_limit();
    all[2] = assigned(3, 2);
    let edit = state.delta(delta(10, &all[2..3], &[], &all));
    assert!(edit.unwrap().unwrap().upserts.is_empty());
    let change = state.delta(delta(11, &[], &[1], &all[1..]));
    let change = change.unwrap().unwrap();
    assert_eq!(started(&change), [monitor(3)]);
    assert_eq!(change.upserts[0].spec_hash(), 2);
    assert_eq!(rejected(&state), [monitor(4)]);
}

#[test]
fn a_removed_monitor_is_not_started_later() {
    let (mut state, all) = over_limit();
    let after = [all[1].clone(), all[3].clone()];
    let change = state.delta(delta(10, &[], &[1, 3], &after));
    assert_eq!(started(&change.unwrap().unwrap()), [monitor(4)]);
    assert!(rejected(&state).is_empty());
}

#[test]
fn an_edit_does_not_stop_a_running_monitor() {
    let (mut state, mut all) = over_limit();
    all[0] = assigned(1, 2);
    let change = state.delta(delta(10, &all[..1], &[], &all));
    let change = change.unwrap().unwrap();
    assert_eq!(started(&change), [monitor(1)]);
    assert!(change.rejects.is_empty() && change.removes.is_empty());
}

#[test]
fn a_smaller_snapshot_starts_the_rejected_monitors() {
    let (mut state, all) = over_limit();
    let change = load(&mut state, 11, &all[2..]);
    assert_eq!(started(&change), [monitor(3), monitor(4)]);
    assert!(rejected(&state).is_empty());
}

#[test]
fn thousands_of_rejections_are_reported_in_part_and_stay_in_the_digest() {
    let numbered = |n: u128| {
        let Assigned::Known(mut assignment) = assigned(0, 1) else {
            panic!("the fixture is readable");
        };
        assignment.monitor = MonitorId::from_bytes(n.to_be_bytes());
        Assigned::from(assignment)
    };
    let all: Vec<_> = (0..5000).map(numbered).collect();
    let mut state = AssignmentState::new(2);
    assert_eq!(load(&mut state, 10, &all).rejects.len(), 4998);
    assert_eq!(state.rejects().len(), REJECTS_MAX);
    let change = state.delta(delta(10, &[], &[0], &all[1..]));
    assert_eq!(started(&change.unwrap().unwrap()), [all[2].monitor()]);
}

#[test]
fn upserts_omit_unchanged_monitors() {
    let mut state = AssignmentState::new(2);
    load(&mut state, 10, &[assigned(1, 1), assigned(2, 1)]);
    let change = load(&mut state, 11, &[assigned(1, 1), assigned(2, 2)]);
    let upserts = change.upserts.into_iter();
    let upserts: Vec<_> = upserts.map(|it| Assigned::Known(it.into())).collect();
    assert_eq!(upserts, [assigned(2, 2)]);
}

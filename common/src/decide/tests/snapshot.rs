//! Which votes the region comparison of an incident is based on.

use vigilmon_model::trace::CheckTrace;

use super::*;

/// The sizes of the failing and the healthy group, if the regions disagree.
fn groups(incident: &Incident) -> Option<Vec<usize>> {
    let groups = incident.comparison()?.groups;
    Some(groups.iter().map(|group| group.regions.len()).collect())
}

fn current(world: &World) -> Option<Vec<usize>> {
    groups(world.state.incident().unwrap())
}

#[test]
fn a_region_that_responds_after_the_incident_opened_is_added_and_saved() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.report(0, &down());
    world.report(1, &down());
    assert_eq!(current(&world), None);
    world.effects.clear();
    world.report(2, &Outcome::Up);
    assert_eq!(current(&world), Some(vec![2, 1]));
    assert!(world.effects.contains(&Effect::Save));
    assert!(world.state.take_reason_change());

    world.advance(secs(1));
    world.report(2, &down());
    assert_eq!(current(&world), None);
}

#[test]
fn a_recovery_neither_creates_nor_replaces_a_comparison() {
    for (third, expected) in [(down(), None), (Outcome::Up, Some(vec![2, 1]))] {
        let mut world = World::up(monitor(3));
        world.advance(secs(30));
        world.advance_with(secs(60), &[down(), down(), third]);
        world.report(0, &Outcome::Up);
        world.advance(secs(1));
        world.report(1, &down());
        world.advance(secs(1));
        world.report_all(&Outcome::Up);
        let incident = world.last_incident();
        assert!(!incident.is_open());
        assert_eq!(groups(&incident), expected);
    }
}

#[test]
fn a_lasting_partial_recovery_is_recorded() {
    let mut world = World::up(monitor(3));
    world.advance(secs(30));
    world.advance_with(secs(60), &[down(), down(), down()]);
    world.advance_with(secs(90), &[down(), down(), Outcome::Up]);
    assert_eq!(current(&world), Some(vec![2, 1]));
}

#[test]
fn a_region_whose_failure_keeps_changing_causes_few_commits() {
    let mut world = World::global();
    for code in [ReasonCode::TcpRefused, ReasonCode::TlsHandshake].repeat(20) {
        let third = Outcome::Down(Reason::new(code, code.to_string()));
        world.advance_with(secs(90), &[down(), down(), third]);
        let comparison = world.state.incident().unwrap().comparison().unwrap();
        assert_eq!(comparison.rows[0].cells[1].values[0].text, code.to_string());
    }
    let saves = world.effects.iter().filter(|it| **it == Effect::Save);
    let saves = saves.count();
    assert!((10..20).contains(&saves), "{saves} commits in an hour");
}

#[test]
fn the_comparison_of_a_regional_incident_is_kept_when_all_regions_fail() {
    let mut world = World::regional();
    world.advance(secs(1));
    world.advance_with(secs(90), &[down(), down(), down()]);
    let comparison = world.state.incident().unwrap().comparison().unwrap();
    assert!(comparison.is_superseded);
    assert_eq!(comparison.groups[0].regions, [region(0)]);
}

#[test]
fn the_latest_trace_of_a_steadily_healthy_region_is_compared() {
    let mut world = World::up(monitor(3));
    for status in [201, 202] {
        world.advance(secs(1));
        let mut result = world.result(agent(2, 0), world.now, Run::Slot(world.now), &Outcome::Up);
        result.trace = Some(Arc::new(CheckTrace {
            status: Some(status),
            ..CheckTrace::default()
        }));
        world.on(Input::Result(&result)).unwrap();
    }
    world.report(0, &down());
    world.report(1, &down());
    let comparison = world.state.incident().unwrap().comparison().unwrap();
    let status = comparison
        .rows
        .iter()
        .find(|it| it.fact.label() == "Status");
    assert_eq!(status.unwrap().cells[1].values[0].text, "202");
}

//! Tests the warning about a failing address.

use vigilmon_model::monitor::Kind;
use vigilmon_model::monitor::http::IpFamily;
use vigilmon_model::phrase::split_notes;
use vigilmon_model::session::messages::AddressReport;

use super::*;
use crate::warning::Warning;

const TEXT: &str = "example.com at 192.0.2.7 fails: certificate expired";

fn report(world: &World) -> AddressReport {
    AddressReport {
        monitor: world.monitor.id,
        check_hash: world.state.check_hash,
        reason: Reason::new(ReasonCode::AddressFailing, TEXT),
    }
}

/// All regions check with `outcome`, and the first `reporting` ones send a report every 5 minutes.
fn run(world: &mut World, minutes: u64, reporting: usize, outcome: &Outcome) -> Vec<Warning> {
    for _ in 0..minutes / 5 {
        world.advance_with(secs(300), &vec![outcome.clone(); 3]);
        let report = report(world);
        for r in 0..reporting {
            world
                .state
                .report_address(agent(r, 0), &report, world.now, &mut world.effects);
        }
    }
    world.warnings()
}

fn warned() -> (World, Warning) {
    let mut world = World::up(monitor(3));
    let [raised] = run(&mut world, 5, 2, &Outcome::Up).try_into().unwrap();
    (world, raised)
}

#[test]
fn a_quorum_warns_once_and_a_minority_does_not_keep_the_warning_open() {
    let (mut world, raised) = warned();
    assert_eq!(
        (raised.reason.text.as_str(), raised.severity),
        (TEXT, Severity::Warning)
    );
    assert_eq!(run(&mut world, 600, 3, &Outcome::Up), []);
    let view = world.state.view(world.now);
    assert_eq!(
        (view.status, split_notes(&view.reason)),
        (Status::Up, ("an address fails", TEXT))
    );
    let listed = world
        .state
        .status_notes()
        .unwrap()
        .apply_to(world.state.status_summary());
    assert_eq!((listed.status, listed.since), (Status::Degraded, raised.at));

    assert_eq!(run(&mut world, 70, 1, &Outcome::Up), []);
    let [cleared] = run(&mut world, 10, 1, &Outcome::Up).try_into().unwrap();
    assert_eq!((cleared.id, cleared.seq), (raised.id, 2));
    assert_eq!(run(&mut world, 20, 0, &Outcome::Up), []);
    assert!(world.state.partial.address.is_none() && world.state.status_notes().is_none());
}

#[test]
fn an_outage_and_maintenance_delay_the_warning() {
    let mut world = World::up(monitor(3));
    assert_eq!(run(&mut world, 60, 3, &down()), []);
    world.set_in_maintenance(true);
    assert_eq!(run(&mut world, 60, 3, &Outcome::Up), []);
    world.set_in_maintenance(false);
    assert_eq!(run(&mut world, 5, 3, &Outcome::Up).len(), 1);
}

#[test]
fn outdated_reports_and_those_of_other_agents_are_ignored() {
    let mut world = World::up(monitor(1));
    let outdated = report(&world);
    world.save(|it| it.spec.timeout = secs(4));
    for (agent, report, expected) in [
        (agent(0, 0), outdated, 0),
        (agent(0, 1), report(&world), 0),
        (agent(0, 0), report(&world), 1),
    ] {
        world
            .state
            .report_address(agent, &report, world.now, &mut world.effects);
        assert_eq!(world.warnings().len(), expected);
    }
}

#[test]
fn interruptions_neither_repeat_the_warning_nor_clear_it_early() {
    let interruptions: [fn(&mut World); 4] = [
        |world| {
            world.restart();
            world.advance(secs(86_400));
            (0..3).for_each(|r| world.set_status(r, AgentStatus::Connected));
        },
        |world| assert_eq!(run(world, 300, 0, &down()), []),
        |world| world.save(|it| it.spec.timeout = secs(4)),
        |world| {
            world.state.clock_set(86_400_000);
            world.now = world.now.moved(86_400_000);
        },
    ];
    for (n, interrupt) in interruptions.into_iter().enumerate() {
        let (mut world, raised) = warned();
        interrupt(&mut world);
        assert_eq!(run(&mut world, 50, 0, &Outcome::Up), [], "{n}");
        assert_eq!(run(&mut world.clone(), 120, 3, &Outcome::Up), [], "{n}");
        let [cleared] = run(&mut world, 30, 0, &Outcome::Up).try_into().unwrap();
        assert_eq!(cleared.id, raised.id, "{n}");
    }
}

#[test]
fn a_latency_warning_does_not_hide_it_and_a_pause_clears_both() {
    let mut world = World::up(warnings::latency_monitor());
    let raised = run(&mut world, 60, 3, &degraded());
    let codes = Vec::from_iter(raised.iter().map(|it| it.reason.code));
    assert_eq!(codes, [ReasonCode::Latency, ReasonCode::AddressFailing]);
    world.save(|it| it.paused = true);
    let cleared = world.warnings();
    assert!(
        cleared
            .iter()
            .map(|it| it.id)
            .eq(raised.iter().map(|it| it.id))
    );
}

#[test]
fn a_longer_interval_extends_the_warning_and_another_family_clears_it() {
    let (mut world, _) = warned();
    world.save(|it| it.spec.interval = secs(7200));
    world.advance_with(secs(4 * 7200), &vec![Outcome::Up; 3]);
    assert_eq!(world.warnings(), []);
    let mut http = world.monitor.spec.kind.http().unwrap().clone();
    http.ip = IpFamily::V6;
    world.save(|it| it.spec.kind = Kind::Http(Box::new(http)));
    assert_eq!(world.warnings()[0].reason.code, ReasonCode::TargetChanged);
}

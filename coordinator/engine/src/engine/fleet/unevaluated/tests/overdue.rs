//! The `monitors_unjudged` incidents.

use vigilmon_common::fleet::unevaluated::groups;
use vigilmon_common::incident::Subject;

use super::*;

/// These monitors are inconclusive, and the others are up.
pub(super) fn unable(code: ReasonCode, names: &[&str]) -> impl Fn(&str) -> Outcome {
    move |name| match names.contains(&name) {
        true => Outcome::Inconclusive(Reason::new(code, "")),
        false => Outcome::Up,
    }
}

pub(super) fn no_resolver(names: &[&str]) -> impl Fn(&str) -> Outcome {
    unable(ReasonCode::AgentResolver, names)
}

/// The monitors of each incident, oldest first. Resolved ones are in parentheses.
pub(super) fn reports(world: &World) -> Vec<String> {
    let all = world.fixture.engine.incidents(false).into_iter().rev();
    let describe = |incident: Arc<Incident>| match &incident.subject {
        Subject::System(details) if incident.is_open() => details.affected.join(" "),
        Subject::System(details) => format!("({})", details.affected.join(" ")),
        Subject::Monitor(_) => unreachable!(),
    };
    all.filter(|it| groups::is_group(it))
        .map(describe)
        .collect()
}

pub(super) async fn healthy(regions_without_agent: &[&str]) -> World {
    let mut world = World::with_regions(regions_without_agent).await;
    world.run(&[]).await;
    world
}

#[tokio::test]
async fn an_overload_is_reported_within_the_bound() {
    let mut world = healthy(&[]).await;
    world
        .report(105, unable(ReasonCode::AgentOverload, &["api"]))
        .await;
    assert!(reports(&world).is_empty());
    world
        .report(20, unable(ReasonCode::AgentOverload, &["api"]))
        .await;
    assert_eq!(reports(&world), ["api"]);
    world.run(&[]).await;
    assert_eq!(reports(&world), ["(api)"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn later_monitors_share_a_further_incident_and_a_restart_repeats_neither() {
    let mut world = healthy(&[]).await;
    world.report(80, no_resolver(&["db"])).await;
    assert_eq!(reports(&world), ["db"]);
    world.report(80, no_resolver(&MONITORS)).await;
    assert_eq!(reports(&world), ["db", "api web"]);
    let mut world = world.restart().await;
    world.report(300, no_resolver(&MONITORS)).await;
    assert_eq!(reports(&world), ["db", "api web"]);
    world.report(20, no_resolver(&["web"])).await;
    assert_eq!(reports(&world), ["(db)", "web"]);
    // The resolution has the title of the alert.
    let summary = &world.fixture.engine.incidents(true)[0].reason.text;
    assert!(summary.starts_with("2 monitors"), "{summary}");
    world.fixture.stop().await;
}

#[tokio::test]
async fn an_open_incident_does_not_absorb_a_monitor_that_failed_just_before_a_restart() {
    let mut world = healthy(&[]).await;
    world.report(80, no_resolver(&["db"])).await;
    world.report(30, no_resolver(&["api", "db"])).await;
    let mut world = world.restart().await;
    world.report(120, no_resolver(&["api", "db"])).await;
    assert_eq!(reports(&world), ["db", "api"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_forced_resolution_lasts_until_the_monitor_can_be_evaluated() {
    let mut world = healthy(&[]).await;
    world.report(80, no_resolver(&["db"])).await;
    let id = world.fixture.engine.incidents(true)[0].id;
    world.fixture.engine.resolve(by(), id, true).await.unwrap();
    world.report(200, no_resolver(&["db"])).await;
    let mut world = world.restart().await;
    world.report(200, no_resolver(&["db"])).await;
    assert_eq!(reports(&world), ["(db)"]);
    world.run(&[]).await;
    world.report(80, no_resolver(&["db"])).await;
    assert_eq!(reports(&world), ["(db)", "db"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_silenced_monitor_is_reported_a_minute_after_the_silence_ends() {
    let mut world = healthy(&[]).await;
    let silence = SilenceDraft {
        reason: "deployment".to_owned(),
        monitors: vec!["api".to_owned()],
        span: Some(secs(300)),
        ..SilenceDraft::default()
    };
    world
        .fixture
        .engine
        .create_silence(by(), silence)
        .await
        .unwrap();
    world.report(290, no_resolver(&["api", "db"])).await;
    assert_eq!(reports(&world), ["db"]);
    world.report(60, no_resolver(&["api", "db"])).await;
    assert_eq!(reports(&world), ["db"]);
    world.report(20, no_resolver(&["api", "db"])).await;
    assert_eq!(reports(&world), ["db", "api"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn lost_regions_do_not_hide_a_new_fault_of_the_remaining_one() {
    let mut world = healthy(&["b", "c"]).await;
    assert!(reports(&world).is_empty());
    world.report(125, no_resolver(&["api"])).await;
    assert_eq!(reports(&world), ["api"]);
    // The backstop's wait restarts, and outlasts the warm-up.
    let mut world = world.restart().await;
    world.report(200, no_resolver(&["api"])).await;
    assert_eq!(reports(&world), ["api"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_lost_region_is_the_only_notification_also_while_its_agent_returns() {
    let world = healthy(&[]).await;
    let session = SessionId::from_bytes([2; 16]);
    world.fixture.engine.disconnect(world.agent, session).await;
    let engine = world.fixture.engine.clone();
    for _ in 0..60 {
        world.fixture.clock.advance(secs(5));
        engine.views(None).await.unwrap();
        engine.review_unevaluated().await;
    }
    let codes = engine.incidents(false).into_iter().map(|it| it.reason.code);
    assert_eq!(codes.collect::<Vec<_>>(), [ReasonCode::RegionLost]);
    let mut world = World::connect(world.fixture, world.token).await;
    world
        .report(110, unable(ReasonCode::AgentOverload, &MONITORS))
        .await;
    assert!(reports(&world).is_empty());
    world
        .report(20, unable(ReasonCode::AgentOverload, &["api"]))
        .await;
    assert_eq!(reports(&world), ["api"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_reported_monitor_that_kept_passing_is_reported_again_when_it_is_overdue() {
    let mut world = World::with_regions(&[]).await;
    let engine = world.fixture.engine.clone();
    // A second region has an agent that never sends a result.
    let _silent = world.add_agent("b").await;
    for name in MONITORS {
        engine
            .remove_monitor(by(), name, None, Vec::new())
            .await
            .unwrap();
        engine.create_monitor(by(), draft(name)).await.unwrap();
    }
    world.report(420, no_resolver(&[])).await;
    assert_eq!(reports(&world), ["api db web"]);
    world.report(300, no_resolver(&["db"])).await;
    assert_eq!(reports(&world), ["api db web", "db"]);
    world.run(&[]).await;
    assert_eq!(reports(&world), ["api db web", "(db)"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn monitors_that_a_fault_reaches_at_different_times_share_one_incident() {
    let mut world = healthy(&[]).await;
    world.report(40, no_resolver(&["db"])).await;
    world.report(200, no_resolver(&MONITORS)).await;
    assert_eq!(reports(&world), ["api db web"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn resolved_incidents_delay_only_the_monitor_that_caused_them() {
    let mut world = healthy(&[]).await;
    while reports(&world).len() < 4 {
        let count = reports(&world).len();
        while reports(&world).len() == count {
            world.report(10, no_resolver(&["db"])).await;
        }
        world.report(20, no_resolver(&[])).await;
    }
    world.report(120, no_resolver(&["db"])).await;
    assert_eq!(reports(&world), ["(db)"; 4]);
    world.report(80, no_resolver(&MONITORS)).await;
    assert_eq!(reports(&world)[4..], ["api db web"]);
    world.fixture.stop().await;
}

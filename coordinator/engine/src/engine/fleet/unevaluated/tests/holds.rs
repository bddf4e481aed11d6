//! The decisions not to alert also apply to monitors that cannot be evaluated.

use super::audiences::received;
use super::overdue::{healthy, no_resolver, reports};
use super::*;

/// `db` is down, and the others cannot be checked.
fn resolver_is_down(name: &str) -> Outcome {
    match name {
        "db" => Outcome::Down(Reason::new(ReasonCode::TcpRefused, "refused")),
        _ => no_resolver(&MONITORS)(name),
    }
}

async fn depend_on_db(world: &World, name: &str, change: impl FnOnce(&mut MonitorDraft)) {
    let edit = |it: &mut MonitorDraft| {
        it.depends_on = Some(vec!["db".to_owned()]);
        change(it);
    };
    world.edit(name, edit).await;
}

#[tokio::test]
async fn no_monitor_is_reported_before_its_down_after() {
    let mut world = healthy(&[]).await;
    world.edit("db", |it| it.down_after = Some(secs(600))).await;
    world.report(600, no_resolver(&["api", "db"])).await;
    assert_eq!(reports(&world), ["api"]);
    world.report(80, no_resolver(&["api", "db"])).await;
    assert_eq!(reports(&world), ["api", "db"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn an_ancestor_replaces_the_report_until_a_minute_after_its_recovery() {
    for recover in [true, false] {
        let mut world = healthy(&[]).await;
        for name in ["api", "web"] {
            depend_on_db(&world, name, |_| {}).await;
        }
        world.report(480, resolver_is_down).await;
        world.report(50, no_resolver(&["api", "web"])).await;
        assert!(reports(&world).is_empty());
        world
            .report(40, no_resolver(if recover { &[] } else { &["web"] }))
            .await;
        let expected = ["incident.opened", "incident.resolved", "system.opened"];
        assert_eq!(
            world.fixture.notifications(),
            expected[..if recover { 2 } else { 3 }]
        );
        world.fixture.stop().await;
    }
}

#[tokio::test]
async fn an_ancestor_that_notifies_another_team_or_is_less_severe_hides_nothing() {
    let mut world = healthy(&[]).await;
    world.fixture.channel("team").await;
    let to = |name: &str| Some(vec![name.to_owned()]);
    let warning = || Some("warning".to_owned());
    world
        .edit("db", |it| (it.notify, it.severity) = (to("ops"), warning()))
        .await;
    depend_on_db(&world, "api", |it| {
        (it.notify, it.severity) = (to("team"), warning())
    })
    .await;
    depend_on_db(&world, "web", |it| it.notify = to("ops")).await;
    world.report(80, resolver_is_down).await;
    assert_eq!(received(&world, "team"), ["opened: api"]);
    assert_eq!(received(&world, "ops"), ["opened: web"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn an_earlier_outage_of_an_ancestor_hides_nothing() {
    for fails_once in [false, true] {
        let mut world = healthy(&[]).await;
        depend_on_db(&world, "api", |_| {}).await;
        world.run(&["db"]).await;
        if fails_once {
            let failure = ("api".to_owned(), resolver_is_down("db"));
            world.send("a", world.agent, vec![failure]).await;
            world.idle(5).await;
        }
        world.report(80, resolver_is_down).await;
        assert_eq!(reports(&world), ["api web"]);
        world.fixture.stop().await;
    }
}

#[tokio::test]
async fn a_monitor_whose_outage_has_alerted_is_not_reported_again() {
    let mut world = healthy(&[]).await;
    world.run(&["db"]).await;
    world.report(300, no_resolver(&["db"])).await;
    assert_eq!(world.fixture.notifications(), ["incident.opened"]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn the_ancestors_are_checked_when_a_monitor_becomes_unknown() {
    let mut world = healthy(&[]).await;
    depend_on_db(&world, "api", |_| {}).await;
    let mut requested = Vec::new();
    for _ in 0..2 {
        let fault = ("api".to_owned(), resolver_is_down("api"));
        requested.extend(world.idle(5).await);
        world.send("a", world.agent, vec![fault]).await;
    }
    requested.extend(world.idle(5).await);
    assert!(requested.contains(&world.fixture.engine.monitor("db").unwrap().id));
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_monitor_is_checked_when_its_maintenance_window_ends() {
    let mut world = healthy(&[]).await;
    for name in ["api", "web"] {
        world
            .fixture
            .engine
            .remove_monitor(by(), name, None, Vec::new())
            .await
            .unwrap();
    }
    world.edit("db", |it| it.every = Some(secs(3600))).await;
    let window = SilenceDraft {
        maintenance: Some("dns".to_owned()),
        span: Some(secs(300)),
        ..SilenceDraft::default()
    };
    world
        .fixture
        .engine
        .create_silence(by(), window)
        .await
        .unwrap();
    world.report(280, no_resolver(&["db"])).await;
    assert!(world.idle(15).await.is_empty());
    let db = world.fixture.engine.monitor("db").unwrap().id;
    assert_eq!(world.idle(20).await, [db]);
    world
        .send("a", world.agent, vec![("db".to_owned(), Outcome::Up)])
        .await;
    world.idle(120).await;
    assert!(reports(&world).is_empty());
    world.fixture.stop().await;
}

#[tokio::test]
async fn moving_monitors_from_a_lost_region_reports_nothing() {
    let mut world = healthy(&["lost"]).await;
    let move_to =
        |name: &'static str| move |it: &mut MonitorDraft| it.regions = Some(vec![name.to_owned()]);
    for name in MONITORS {
        world.edit(name, move_to("lost")).await;
    }
    world.idle(600).await;
    for name in MONITORS {
        world.edit(name, move_to("a")).await;
    }
    world.idle(30).await;
    world.run(&[]).await;
    assert!(reports(&world).is_empty());
    world.fixture.stop().await;
}

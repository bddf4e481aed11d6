//! Expiry warnings that are raised while no channel would receive them.

use vigilmon_common::certificate::Validity;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::route::RouteDraft;

use super::*;

const DAY: Duration = Duration::from_hours(24);

/// A monitor whose certificate expires in five days, and the date of that expiry.
async fn expiring() -> (World, Time) {
    let world = World::start(MonitorDraft::default()).await;
    let expires_at = world.fixture.now() + DAY * 5;
    (world, expires_at)
}

/// Every region reports the certificate twice.
async fn check(world: &World, not_after: Time) {
    let not_before = not_after - DAY * 365;
    let validity = Validity {
        not_after,
        not_before,
    };
    for agent in [0, 1, 2, 0, 1, 2] {
        world.fixture.clock.advance(secs(10));
        let result = CheckResult {
            certificate: Some(validity.into()),
            ..world.result(agent, &UP)
        };
        let engine = &world.fixture.engine;
        let stored = engine.results(&world.agents[agent].region, vec![result]);
        stored.await.unwrap().durable().await.unwrap();
    }
    // The reply follows the publication of the last result.
    world.status().await;
}

fn warnings(world: &World, channel: &Channel) -> usize {
    let events = world.fixture.queued_for(channel);
    events
        .iter()
        .filter(|it| *it == "monitor.certificate_expiring")
        .count()
}

async fn add_route(world: &World, name: &str, team: &str) {
    let route = RouteDraft {
        name: name.to_owned(),
        labels: [("team".to_owned(), team.to_owned())].into(),
        to: vec!["ops".to_owned()],
        ..RouteDraft::default()
    };
    world
        .fixture
        .engine
        .save_route(by(), route, None)
        .await
        .unwrap();
}

#[tokio::test]
async fn the_first_channel_receives_an_earlier_expiry_warning_once() {
    for has_restart in [false, true] {
        let (mut world, expires_at) = expiring().await;
        check(&world, expires_at).await;
        if has_restart {
            world = world.restart().await;
        }
        let first = world.fixture.channel("ops").await;
        check(&world, expires_at).await;
        let second = world.fixture.channel("chat").await;
        check(&world, expires_at).await;
        world = world.restart().await;
        check(&world, expires_at).await;
        assert_eq!([&first, &second].map(|it| warnings(&world, it)), [1, 0]);
    }
}

#[tokio::test]
async fn the_replacement_of_a_removed_channel_receives_the_expiry_warning_once() {
    let (world, expires_at) = expiring().await;
    world.fixture.channel("typo").await;
    check(&world, expires_at).await;
    let replacement = world.fixture.channel("ops").await;
    check(&world, expires_at).await;
    assert_eq!(warnings(&world, &replacement), 0);
    let engine = &world.fixture.engine;
    engine.remove_channel(by(), "typo").await.unwrap();
    check(&world, expires_at).await;
    check(&world, expires_at).await;
    assert_eq!(warnings(&world, &replacement), 1);
}

#[tokio::test]
async fn an_edit_that_matches_a_route_repeats_only_an_expiry_warning_without_a_recipient() {
    let (world, expires_at) = expiring().await;
    let (engine, channel) = (&world.fixture.engine, world.fixture.channel("ops").await);
    add_route(&world, "other", "db").await;
    add_route(&world, "own", "web").await;
    check(&world, expires_at).await;
    assert_eq!(warnings(&world, &channel), 0);

    let http = HttpDraft {
        url: Some("https://api.example.com/health".to_owned()),
        ..HttpDraft::default()
    };
    let draft = MonitorDraft {
        name: Some("api".to_owned()),
        kind: Some(http.into()),
        labels: Some([("team".to_owned(), "web".to_owned())].into()),
        ..MonitorDraft::default()
    };
    let edited = engine.update_monitor(by(), "api", None, |_| Ok(draft));
    edited.await.unwrap();
    check(&world, expires_at).await;
    assert_eq!(warnings(&world, &channel), 1);

    engine.remove_route(by(), "own").await.unwrap();
    check(&world, expires_at).await;
    add_route(&world, "own", "web").await;
    check(&world, expires_at).await;
    assert_eq!(warnings(&world, &channel), 1);
}

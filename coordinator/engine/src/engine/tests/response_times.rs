//! The response times of status pages on the whole engine.

use vigilmon_common::decide::Readings;
use vigilmon_common::status_page::response_times::ResponseTimes;
use vigilmon_common::status_page::{StatusPage, StatusPageDraft};

use super::*;
use crate::engine::response_times::sample;
use crate::engine::testkit::every;

async fn start() -> World {
    let world = World::start(MonitorDraft::default()).await;
    world.fixture.create("job", every(3600)).await;
    world
}

async fn save(world: &World, slug: &str, entries: &str, is_shown: bool) -> StatusPage {
    let engine = &world.fixture.engine;
    let draft = StatusPageDraft {
        slug: slug.to_owned(),
        title: "Acme".to_owned(),
        monitors: entries.split(',').map(str::to_owned).collect(),
        response_times: Some(is_shown),
        ..StatusPageDraft::default()
    };
    let replaces = engine.status_page(slug).ok().map(|it| (it.page.id, None));
    let saved = engine.save_status_page(by(), draft, replaces);
    saved.await.unwrap()
}

#[tokio::test]
async fn a_day_with_an_outage_and_a_clock_step_has_96_points_and_one_gap() {
    let world = start().await;
    let page = save(&world, "acme", "api,job", true).await;
    let plain = save(&world, "plain", "api", false).await;
    let (engine, clock) = (&world.fixture.engine, &world.fixture.clock);
    let changes = engine.changes();
    // Nothing is awaited, so the owner cannot replace the readings.
    for minute in 0..25 * 60 {
        let is_down = (600..660).contains(&minute);
        let readings = Readings {
            response_time: (!is_down).then_some(Duration::from_millis(200)),
            certificate_expires_at: None,
            domain_expires_at: None,
        };
        engine.readings().put([(world.monitor, readings)]);
        if minute == 900 {
            clock.step(7_200_000);
        }
        clock.advance(secs(60));
        sample(&engine.context);
    }
    let shown = engine.response_times(&page);
    let line = shown[0].line.as_ref().unwrap();
    let mut expected = [Some(200); 96];
    expected[36..40].fill(None);
    assert_eq!(line.points, expected);
    assert_eq!(line.period, Duration::from_hours(24));
    assert_eq!(shown[1], ResponseTimes::default());
    assert_eq!(engine.response_times(&plain), [ResponseTimes::default()]);
    assert!(!changes.has_changed().unwrap());
    world.fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn each_minute_samples_published_monitors_and_frees_the_samples_of_others() {
    let world = start().await;
    let engine = &world.fixture.engine;
    for (entries, is_shown, sampled) in [
        ("api,job", true, 1),
        ("api,job", false, 0),
        ("api,job", true, 1),
        ("job", true, 0),
    ] {
        save(&world, "acme", entries, is_shown).await;
        tokio::time::sleep(secs(61)).await;
        assert_eq!(engine.project.response_samples.lock().len(), sampled);
    }
    world.fixture.stop().await;
}

//! A wrong clock changes uptime only for the minutes that it displays.

use super::*;

const DAY_MILLIS: i64 = 86_400_000;
/// Shortly after the start of 1970, half a year back, just before the history, and ahead.
const OFFSETS: [i64; 5] = [
    -1_780_000_000_000,
    -180 * DAY_MILLIS,
    -3_600_000,
    1_200_000,
    730 * DAY_MILLIS,
];

#[derive(Clone, Copy, Debug)]
enum By {
    Step,
    Restart,
}

/// Each offset, with each way to set the clock and to correct it.
fn cases() -> impl Iterator<Item = (i64, By, By)> {
    let ways = [By::Step, By::Restart];
    let pairs = ways.into_iter().flat_map(move |a| ways.map(|b| (a, b)));
    pairs.flat_map(|(set, corrected)| OFFSETS.map(|offset| (offset, set, corrected)))
}

async fn jump(fixture: Fixture, by_millis: i64, by: By) -> Fixture {
    let fixture = match by {
        By::Restart => fixture.restart_stepped(by_millis).await,
        By::Step => {
            fixture.clock.step(by_millis);
            fixture
        }
    };
    fixture.engine.views(None).await.unwrap();
    fixture.settle().await;
    fixture
}

/// The observed time and the downtime.
async fn figures(fixture: &Fixture, name: &str, from: Time, to: Time) -> (Duration, Duration) {
    let watched = [fixture.engine.watched(name).unwrap()];
    let uptime = fixture.engine.uptime(&watched, Span { from, to }).await;
    let uptime = uptime.unwrap()[0];
    (uptime.observed, uptime.down)
}

/// Marks each of the next minutes.
async fn run(fixture: &Fixture, minutes: u32) {
    for _ in 0..minutes {
        fixture.settle().await;
        mark(&fixture.engine.context).await.unwrap();
        fixture.clock.advance(secs(60));
    }
    mark(&fixture.engine.context).await.unwrap();
}

impl World {
    async fn jump(mut self, by_millis: i64, by: By) -> Self {
        self.fixture = jump(self.fixture, by_millis, by).await;
        if matches!(by, By::Restart) {
            for (agent, region) in self.agents.iter_mut().zip(REGIONS) {
                *agent = connect(&self.fixture, region, 1).await;
            }
        }
        self.fixture.clock.advance(secs(1));
        self
    }

    async fn since(&self, from: Time) -> (Duration, Duration) {
        figures(&self.fixture, "api", from, self.fixture.now()).await
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_under_a_wrong_clock_alerts_and_counts_only_after_the_correction() {
    for case @ (offset, set, corrected) in cases() {
        let world = World::start(MonitorDraft::default()).await;
        let from = world.fixture.now();
        world.observe(secs(600), &[UP, UP, UP]).await;
        let to = world.fixture.now();

        let world = world.jump(offset, set).await;
        world.observe(secs(90), &[down(), down(), down()]).await;
        let opened = world.fixture.only_incident();
        assert!(opened.is_open(), "{case:?}");

        let world = world.jump(-offset, corrected).await;
        let corrected_at = world.fixture.now();
        world.observe(secs(300), &[down(), down(), down()]).await;
        assert_eq!(world.since(corrected_at).await.1, secs(300), "{case:?}");
        world.observe(secs(300), &[UP, UP, UP]).await;
        let resolved = world.fixture.only_incident();
        assert!(!resolved.is_open(), "{case:?}");
        assert_eq!(resolved.started_at, opened.started_at, "{case:?}");

        world.mark().await;
        let end = world.fixture.now();
        let world = world.restart_after(secs(5)).await;
        let past = figures(&world.fixture, "api", from, to).await;
        assert_eq!(past, (secs(600), secs(0)), "{case:?}");
        let after = figures(&world.fixture, "api", corrected_at, end).await;
        assert_eq!(after, (secs(600), secs(300)), "{case:?}");
        world.fixture.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_that_ends_under_a_wrong_clock_keeps_its_past_and_has_no_future() {
    for case @ (offset, set, corrected) in cases() {
        let world = World::start(MonitorDraft::default()).await;
        let from = world.fixture.now();
        world.observe(secs(300), &[UP, UP, UP]).await;
        world.observe(secs(300), &[down(), down(), down()]).await;
        let to = world.fixture.now();

        let world = world.jump(offset, set).await;
        world.observe(secs(60), &[down(), down(), down()]).await;
        world.observe(secs(90), &[UP, UP, UP]).await;
        assert!(!world.fixture.only_incident().is_open(), "{case:?}");

        let world = world.jump(-offset, corrected).await;
        let corrected_at = world.fixture.now();
        world.observe(secs(300), &[UP, UP, UP]).await;
        let past = figures(&world.fixture, "api", from, to).await;
        assert_eq!(past, (secs(600), secs(300)), "{case:?}");
        let after = world.since(corrected_at).await;
        assert_eq!(after, (secs(300), secs(0)), "{case:?}");
        world.fixture.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_monitor_without_votes_under_a_wrong_clock_keeps_its_observed_time() {
    for case @ (offset, _, corrected) in cases() {
        let world = World::start(MonitorDraft::default()).await;
        let from = world.fixture.now();
        world.observe(secs(600), &[UP, UP, UP]).await;
        let to = world.fixture.now();

        let world = world.jump(offset, By::Restart).await;
        world.observe(secs(180), &[]).await;
        let world = world.jump(-offset, corrected).await;
        world.observe(secs(60), &[]).await;
        let resumed = world.fixture.now();
        world.observe(secs(300), &[UP, UP, UP]).await;

        world.mark().await;
        let end = world.fixture.now();
        let world = world.restart_after(secs(5)).await;
        let past = figures(&world.fixture, "api", from, to).await;
        assert_eq!(past, (secs(600), secs(0)), "{case:?}");
        let after = figures(&world.fixture, "api", resumed, end).await;
        assert_eq!(after, (secs(300), secs(0)), "{case:?}");
        world.fixture.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn heartbeats_stay_down_and_unevaluated_across_repeated_jumps() {
    for case @ (offset, set, corrected) in cases() {
        let mut fixture = Fixture::start().await;
        let from = fixture.now();
        let job = fixture.create("job", every(86_400)).await;
        fixture.create("idle", every(86_400)).await;
        fixture.ping(job, Signal::Success).await;
        run(&fixture, 5).await;
        fixture.ping(job, Signal::Fail).await;
        run(&fixture, 5).await;
        let to = fixture.now();
        for _ in 0..2 {
            fixture = jump(fixture, offset, set).await;
            run(&fixture, 1).await;
            fixture = jump(fixture, -offset, corrected).await;
            run(&fixture, 1).await;
        }
        let corrected_at = fixture.now();
        run(&fixture, 2).await;
        fixture.ping(job, Signal::Success).await;
        run(&fixture, 2).await;

        let end = fixture.now();
        let fixture = fixture.restart(secs(5)).await;
        let past = figures(&fixture, "job", from, to).await;
        assert_eq!(past, (secs(600), secs(300)), "{case:?}");
        let after = figures(&fixture, "job", corrected_at, end).await;
        assert_eq!(after, (secs(240), secs(120)), "{case:?}");
        let idle = figures(&fixture, "idle", from, to).await;
        assert_eq!(idle.0, secs(0), "{case:?}");
        let idle = figures(&fixture, "idle", corrected_at, end).await;
        assert_eq!(idle.0, secs(0), "{case:?}");
        fixture.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_down_after_that_began_in_1970_does_not_cover_the_history() {
    let draft = MonitorDraft {
        down_after: Some(secs(600)),
        ..MonitorDraft::default()
    };
    let world = World::start(draft).await;
    let from = world.fixture.now();
    world.observe(secs(600), &[UP, UP, UP]).await;
    let to = world.fixture.now();
    let world = world.jump(OFFSETS[0], By::Restart).await;
    world.observe(secs(120), &[down(), down(), down()]).await;
    let world = world.jump(-OFFSETS[0], By::Restart).await;
    let corrected_at = world.fixture.now();
    world.observe(secs(900), &[down(), down(), down()]).await;
    let past = figures(&world.fixture, "api", from, to).await;
    assert_eq!(past, (secs(600), secs(0)));
    assert_eq!(world.since(corrected_at).await.1, secs(900));
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_restored_backup_keeps_the_split_outages_and_detects_a_jump() {
    let directory = tempfile::tempdir().unwrap();
    let data = DataDir::open(&directory.path().join("original")).unwrap();
    let fixture = Fixture::start_on(&data).await;
    let from = fixture.now();
    let job = fixture.create("job", every(86_400)).await;
    fixture.ping(job, Signal::Success).await;
    run(&fixture, 5).await;
    let to = fixture.now();
    let fixture = jump(fixture, OFFSETS[0], By::Restart).await;
    fixture.ping(job, Signal::Fail).await;
    run(&fixture, 1).await;

    let correction = Duration::from_millis(OFFSETS[0].unsigned_abs());
    let fixture = fixture.restored(directory.path(), correction).await;
    let corrected_at = fixture.now();
    run(&fixture, 2).await;
    let end = fixture.now();
    let fixture = fixture.restart(secs(5)).await;
    let past = figures(&fixture, "job", from, to).await;
    assert_eq!(past, (secs(300), secs(0)));
    let after = figures(&fixture, "job", corrected_at, end).await;
    assert_eq!(after, (secs(120), secs(120)));
    fixture.stop().await;
}

//! Uptime on the whole engine: derived from incidents, excluding unobserved time.

use vigilmon_common::heartbeat::Signal;
use vigilmon_common::status_page::PublicStatus;
use vigilmon_common::uptime::{MarkState, Span, Uptime, UptimeMark, next_mark};
use vigilmon_store::DataDir;

use super::*;
use crate::engine::testkit::every;
use crate::engine::uptime::mark;

mod clock_jumps;

const STEP: Duration = secs(30);

impl World {
    /// Advances the clock by `span`. Every 30 s, the agents report and an uptime mark is stored.
    pub(super) async fn observe(&self, span: Duration, outcomes: &[Outcome]) {
        let until = self.fixture.now() + span;
        while self.fixture.now() < until {
            for (agent, outcome) in outcomes.iter().enumerate() {
                self.report(agent, outcome).await;
            }
            self.mark().await;
            self.fixture.clock.advance(STEP);
        }
    }

    async fn mark(&self) {
        let engine = &self.fixture.engine;
        mark(&engine.context).await.unwrap();
    }

    /// The uptime since the monitor was created.
    pub(super) async fn uptime(&self) -> Uptime {
        let span = Span {
            from: Time::EPOCH,
            to: self.fixture.now(),
        };
        let watched = self.fixture.engine.watched("api").unwrap();
        let uptimes = self.fixture.engine.uptime(&[watched], span).await;
        uptimes.unwrap()[0]
    }

    /// Restarts the coordinator after a downtime of `span`.
    async fn restart_after(self, span: Duration) -> Self {
        let fixture = self.fixture.restart(span).await;
        let mut agents = Vec::new();
        for region in REGIONS {
            agents.push(connect(&fixture, region, 1).await);
        }
        Self {
            fixture,
            agents,
            ..self
        }
    }
}

fn minute(time: Time) -> Time {
    Time::from_millis(time.as_millis() - time.as_millis() % 60_000)
}

#[tokio::test]
async fn downtime_equals_the_incident_duration_and_a_restart_leaves_a_gap() {
    let world = World::start(MonitorDraft::default()).await;
    let created_at = world.fixture.now();
    world.observe(secs(600), &[UP, UP, UP]).await;
    world.observe(secs(300), &[down(), down(), down()]).await;
    world.observe(secs(60), &[UP, UP, UP]).await;
    let lasted = world.fixture.only_incident().duration().unwrap();
    let uptime = world.uptime().await;
    assert_eq!(uptime.span.from, created_at);
    assert_eq!((uptime.observed, uptime.down), (secs(960), lasted));
    assert_eq!(uptime.coverage().unwrap().to_string(), "100%");

    world.observe(secs(60), &[down(), down(), down()]).await;
    let last_mark = world.fixture.now() - STEP;
    let world = world.restart_after(secs(3600)).await;
    let gap = minute(world.fixture.now()).since(minute(last_mark) + secs(60));
    world.observe(secs(60), &[down(), down(), down()]).await;
    world.observe(secs(60), &[UP, UP, UP]).await;
    let second = world.fixture.engine.incidents(false)[0].duration().unwrap();
    assert!(
        second > secs(3600),
        "the incident's duration includes the unobserved time"
    );
    let uptime = world.uptime().await;
    assert_eq!(uptime.span.length() - uptime.observed, gap);
    assert_eq!(uptime.down, lasted + second - gap);
    assert_eq!(uptime.outages, 2);
    world.fixture.stop().await;
}

#[tokio::test]
async fn an_outage_is_unobserved_from_its_forced_resolution_until_the_recovery() {
    let (world, failing) = (
        World::start(MonitorDraft::default()).await,
        [down(), down(), down()],
    );
    world.observe(secs(600), &[UP, UP, UP]).await;
    world.observe(secs(300), &failing).await;
    let id = world.fixture.only_incident().id;
    world.fixture.engine.resolve(by(), id, true).await.unwrap();
    let observed_and_down = async |world: &World| {
        let uptime = world.uptime().await;
        (uptime.observed, uptime.down)
    };
    let at_resolution = (secs(900), secs(300));
    world.fixture.clock.advance(secs(20));
    assert_eq!(observed_and_down(&world).await, at_resolution);
    world.observe(secs(600), &failing).await;
    let world = world.restart_after(secs(5)).await;
    world.observe(secs(600), &failing).await;
    assert_eq!(observed_and_down(&world).await, at_resolution);

    // An unobserved period ends with its last mark.
    world.observe(secs(120), &[UP, UP, UP]).await;
    assert_eq!(
        observed_and_down(&world).await,
        (secs(1020) + STEP, secs(300))
    );
    world.fixture.stop().await;
}

#[tokio::test]
async fn the_wait_for_down_after_is_downtime_even_if_the_monitor_was_never_up() {
    let draft = MonitorDraft {
        down_after: Some(secs(600)),
        ..MonitorDraft::default()
    };
    let world = World::start(draft).await;
    world.observe(secs(300), &[down(), down(), down()]).await;
    assert_eq!(world.uptime().await.uptime(), None);
    world.observe(secs(600), &[down(), down(), down()]).await;
    let uptime = world.uptime().await;
    assert_eq!((uptime.observed, uptime.down), (secs(900), secs(900)));
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_restart_keeps_an_outage_that_followed_a_mark_without_votes() {
    let world = World::start(MonitorDraft::default()).await;
    let now = world.fixture.now();
    world.fixture.clock.advance(next_mark(now).since(now));
    assert_eq!(world.status().await.0, Status::Unknown);
    world.mark().await;
    for outcome in [UP, down(), down(), UP, UP] {
        world.fixture.clock.advance(secs(5));
        for agent in 0..REGIONS.len() {
            world.report(agent, &outcome).await;
        }
    }
    assert_eq!(world.status().await.0, Status::Up);
    let lasted = world.fixture.only_incident().duration().unwrap();
    assert!(!lasted.is_zero());
    assert_eq!(world.uptime().await.down, lasted);

    let world = world.restart_after(secs(300)).await;
    world.observe(secs(60), &[UP, UP, UP]).await;
    assert_eq!(world.uptime().await.down, lasted);
    world.fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_graceful_restart_stores_no_unevaluated_periods() {
    for returning_agents in [3, 2] {
        let marks = marks_after_a_graceful_restart(returning_agents).await;
        assert_eq!(marks, [MarkState::Running], "{returning_agents} agents");
    }
}

async fn marks_after_a_graceful_restart(returning_agents: usize) -> Vec<MarkState> {
    let mut world = World::start(MonitorDraft::default()).await;
    world.observe(secs(60), &[UP, UP, UP]).await;
    let (engine, session) = (&world.fixture.engine, SessionId::from_bytes([1; 16]));
    for agent in &world.agents {
        engine.disconnect(agent.id, session).await;
    }
    tokio::time::sleep(secs(1)).await;
    world.fixture = world.fixture.restart(secs(60)).await;
    let restarted = world.fixture.now();

    tokio::time::sleep(secs(2)).await;
    for agent in &mut world.agents[..returning_agents] {
        *agent = connect_with(&world.fixture, agent.token, agent.region.clone(), 1).await;
    }
    tokio::time::sleep(secs(2)).await;
    world.report_for(secs(1), &vec![UP; returning_agents]).await;
    tokio::time::sleep(secs(2)).await;

    let mut marks = world.fixture.stores.history.marks(restarted).await.unwrap();
    marks.retain(|mark| *mark != UptimeMark::clock_reading(mark.from));
    marks.retain(|mark| mark.to.is_none_or(|to| to > restarted));
    world.fixture.stop().await;
    marks.iter().map(|mark| mark.state).collect()
}

#[tokio::test]
async fn a_period_keeps_its_figures_after_it_has_left_memory() {
    let world = World::start(MonitorDraft::default()).await;
    world.observe(secs(600), &[UP, UP, UP]).await;
    world.observe(secs(300), &[down(), down(), down()]).await;
    world.observe(secs(120), &[UP, UP, UP]).await;
    let before = world.uptime().await;
    assert_eq!(before.outages, 1);
    world.observe(secs(120), &[UP, UP, UP]).await;

    let world = world.restart_after(Duration::from_hours(120 * 24)).await;
    world.observe(secs(60), &[UP, UP, UP]).await;
    let engine = &world.fixture.engine;
    let watched = engine.watched("api").unwrap();
    let after = engine.uptime(&[watched], before.span).await.unwrap();
    assert_eq!(after, [before]);
    world.fixture.stop().await;
}

#[tokio::test]
async fn the_commit_that_creates_a_monitor_is_not_observed_time() {
    let world = World::start(MonitorDraft::default()).await;
    let engine = &world.fixture.engine;
    world.mark().await;
    world.fixture.state.commit_takes(3);
    let http = HttpDraft {
        url: Some("https://web.example.com/".to_owned()),
        ..HttpDraft::default()
    };
    let draft = MonitorDraft {
        name: Some("web".to_owned()),
        kind: Some(http.into()),
        ..MonitorDraft::default()
    };
    let id = engine.create_monitor(by(), draft).await.unwrap().id;
    world.fixture.state.commit_takes(0);
    let views = engine.views(Some(&[id])).await.unwrap();
    assert_eq!(views[&id].status, Status::Unknown);
    world.fixture.clock.advance(secs(1));
    let [uptime, ..] = engine.recent_uptimes(&[id])[&id];
    assert!(uptime.span.length() >= secs(4), "{uptime:?}");
    assert_eq!(uptime.observed, Duration::ZERO);
    world.fixture.stop().await;
}

#[tokio::test]
async fn paused_time_is_not_observed_time() {
    let world = World::start(MonitorDraft::default()).await;
    world.observe(secs(300), &[UP, UP, UP]).await;
    let pause = async |paused| {
        let paused = world.fixture.engine.pause_monitor(by(), "api", paused);
        paused.await.unwrap();
        // The owner has published the new status once it responds.
        world.status().await
    };
    pause(true).await;
    world.observe(secs(600), &[]).await;
    assert_eq!(world.uptime().await.observed, secs(300));
    pause(false).await;
    assert_eq!(
        world.uptime().await.observed,
        secs(300),
        "time without votes is not counted as observed"
    );
    world.observe(secs(300), &[UP, UP, UP]).await;
    let uptime = world.uptime().await;
    assert_eq!(
        uptime.observed,
        secs(600) + STEP,
        "observed time is counted from the last mark"
    );
    assert_eq!(uptime.uptime().unwrap().to_string(), "100%");
    let recent = world.fixture.engine.recent_uptimes(&[world.monitor]);
    assert_eq!(recent[&world.monitor], [uptime; 4]);
    world.fixture.stop().await;
}

/// Otherwise a concurrent reader, such as a status page, could cache the status without the outage.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_outage_is_known_before_its_monitor_is_shown_as_down() {
    let world = World::start(MonitorDraft::default()).await;
    world.report_for(secs(60), &[UP, UP, UP]).await;
    let (engine, monitor) = (world.fixture.engine.clone(), world.monitor);
    let is_down = move || {
        let status = engine
            .project
            .public_statuses(&[monitor], engine.context.clock.now())[0];
        status.is_some_and(|one| one.status == PublicStatus::Down)
    };
    let (engine, is_shown) = (world.fixture.engine.clone(), is_down.clone());
    let (held, is_held) = std::sync::mpsc::channel();
    let reader = std::thread::spawn(move || {
        let _no_outage_can_be_entered = engine.context.uptime.read();
        held.send(()).unwrap();
        (0..100).any(|_| {
            std::thread::sleep(Duration::from_millis(3));
            is_shown()
        })
    });
    is_held.recv().unwrap();
    world.report_for(secs(120), &[down(), down(), down()]).await;
    assert!(!reader.join().unwrap());
    assert!(is_down());
    world.fixture.stop().await;
}

#[tokio::test]
async fn a_restore_keeps_the_uptime_up_to_the_moment_of_the_backup() {
    let directory = tempfile::tempdir().unwrap();
    let data = DataDir::open(&directory.path().join("original")).unwrap();
    let fixture = Fixture::start_on(&data).await;
    let job = fixture.create("job", every(86_400)).await;
    fixture.settle().await;
    fixture
        .clock
        .advance(next_mark(fixture.now()).since(fixture.now()));
    let from = fixture.now();
    // At the only mark, the heartbeat has no ping yet and cannot be evaluated.
    mark(&fixture.engine.context).await.unwrap();
    for signal in [Signal::Success, Signal::Fail, Signal::Success] {
        fixture.ping(job, signal).await;
        fixture.settle().await;
        fixture.clock.advance(secs(10));
    }
    let span = Span {
        from,
        to: fixture.now(),
    };
    let figures = async |fixture: &Fixture| {
        let job = fixture.engine.watched("job").unwrap();
        let uptime = fixture.engine.uptime(&[job], span).await.unwrap()[0];
        (uptime.observed, uptime.down)
    };
    assert_eq!(figures(&fixture).await, (secs(30), secs(10)));
    let fixture = fixture.restored(directory.path(), secs(600)).await;
    mark(&fixture.engine.context).await.unwrap();
    assert_eq!(figures(&fixture).await, (secs(30), secs(10)));
    fixture.stop().await;
}

#[tokio::test]
async fn a_change_between_idle_minutes_is_marked_and_stored() {
    let fixture = Fixture::start().await;
    let job = fixture.create("job", every(86_400)).await;
    fixture.settle().await;
    let (created, from) = (fixture.now(), next_mark(fixture.now()));
    fixture.clock.advance(from.since(created));
    for minute in 0..7 {
        mark(&fixture.engine.context).await.unwrap();
        if minute == 3 {
            fixture.ping(job, Signal::Success).await;
            fixture.settle().await;
        }
        fixture.clock.advance(secs(60));
    }
    let to = fixture.now();
    let fixture = fixture.crash_and_restart(secs(600)).await;
    let watched = [fixture.engine.watched("job").unwrap()];
    let uptime = fixture.engine.uptime(&watched, Span { from, to }).await;
    assert_eq!(uptime.unwrap()[0].observed, secs(4 * 60));
    fixture.stop().await;
}

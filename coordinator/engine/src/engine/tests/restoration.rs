//! Restores removed monitors and heartbeats, and keeps removal records and changes within their limits.

use std::assert_matches;
use std::sync::Arc;

use vigilmon_common::heartbeat::{HeartbeatDraft, HeartbeatStatus, Signal};
use vigilmon_common::id::ProjectId;
use vigilmon_common::problem::Problems;
use vigilmon_common::project::{Project, ProjectName};
use vigilmon_store::DataDir;
use vigilmon_store::undo::{Action, ChangeId, ChangeRecord, RETENTION, Restoration};

use super::*;
use crate::engine::changes::{Limits, expire};
use crate::engine::testkit::{Desired, every, token_of};
use crate::engine::{CommandError, Handle, Plan, PlanExtras};

/// What happens after the removal and after the restoration.
#[derive(Clone, Copy, Debug)]
enum Interruption {
    None,
    Restart,
    Crash,
    Backup,
}

impl Interruption {
    const ALL: [Self; 4] = [Self::None, Self::Restart, Self::Crash, Self::Backup];

    async fn apply(self, fixture: Fixture, directories: &mut Vec<tempfile::TempDir>) -> Fixture {
        match self {
            Self::None => fixture,
            Self::Restart => fixture.restart(Duration::ZERO).await,
            Self::Crash => fixture.crash_and_restart(Duration::ZERO).await,
            Self::Backup => {
                directories.push(tempfile::tempdir().unwrap());
                fixture
                    .restored(directories.last().unwrap().path(), Duration::ZERO)
                    .await
            }
        }
    }

    /// A backup requires stores on disk.
    async fn start(self, directories: &mut Vec<tempfile::TempDir>) -> Fixture {
        if !matches!(self, Self::Backup) {
            return Fixture::start().await;
        }
        directories.push(tempfile::tempdir().unwrap());
        Fixture::start_on(&DataDir::open(directories[0].path()).unwrap()).await
    }
}

fn http(name: &str, description: String) -> MonitorDraft {
    let http = HttpDraft {
        url: Some("https://api.example.com/health".to_owned()),
        ..HttpDraft::default()
    };
    let mut draft = MonitorDraft {
        name: Some(name.to_owned()),
        kind: Some(http.into()),
        ..MonitorDraft::default()
    };
    draft.annotations.description = Some(description);
    draft
}

fn plan(engine: &Handle, desired: &Desired, extras: &PlanExtras) -> Plan {
    let current = engine.configuration();
    let (desired, monitors) = desired.split();
    let plan = engine.plan(
        &current,
        &desired,
        &monitors,
        extras,
        Problems::none(),
        &|| token_of("new"),
    );
    plan.unwrap()
}

async fn apply(engine: &Handle, desired: &Desired, extras: PlanExtras) {
    let plan = plan(engine, desired, &extras);
    engine.apply(by(), plan, extras).await.unwrap();
}

fn restoring(fixture: &Fixture, name: &str) -> PlanExtras {
    let directory = fixture.engine.project.directory.read();
    let record = directory
        .removals()
        .named(&Name::parse(name).unwrap(), fixture.now())
        .next();
    let record = Arc::clone(record.expect("the removal has a record"));
    let removed = record.decode(&*fixture.engine.encryption()).unwrap();
    let mut extras = PlanExtras::default();
    extras.restore(Restoration { record, removed });
    extras
}

async fn changes(engine: &Handle) -> Vec<ChangeRecord> {
    let all = engine.find_changes(ChangeId(0)..ChangeId::END, usize::MAX, Box::new(|_| true));
    all.await.unwrap()
}

impl World {
    async fn interrupt(
        self,
        interruption: Interruption,
        directories: &mut Vec<tempfile::TempDir>,
    ) -> Self {
        let fixture = interruption.apply(self.fixture, directories).await;
        let mut agents = Vec::new();
        for agent in self.agents {
            agents.push(connect_with(&fixture, agent.token, agent.region, 1).await);
        }
        Self {
            fixture,
            agents,
            ..self
        }
    }
}

#[tokio::test]
async fn a_restored_monitor_keeps_its_outage_and_its_absence_is_unobserved() {
    for interruption in Interruption::ALL {
        let mut directories = Vec::new();
        let world = World::start_on(
            interruption.start(&mut directories).await,
            MonitorDraft::default(),
        )
        .await;
        world.observe(secs(300), &[UP, UP, UP]).await;
        world.observe(secs(120), &[down(), down(), down()]).await;
        world.observe(secs(120), &[UP, UP, UP]).await;
        let (first, before) = (world.fixture.only_incident(), world.uptime().await);

        world
            .fixture
            .engine
            .remove_monitor(by(), "api", None, Vec::new())
            .await
            .unwrap();
        let world = world.interrupt(interruption, &mut directories).await;
        world.observe(secs(600), &[]).await;
        let desired = Desired {
            monitors: vec![http("api", String::new())],
            ..Desired::default()
        };
        apply(
            &world.fixture.engine,
            &desired,
            restoring(&world.fixture, "api"),
        )
        .await;
        let world = world.interrupt(interruption, &mut directories).await;
        world.observe(secs(120), &[UP, UP, UP]).await;

        let uptime = world.uptime().await;
        assert_eq!(
            (uptime.down, uptime.outages),
            (before.down, 1),
            "{interruption:?}"
        );
        // Marks are 30 seconds apart here.
        let unobserved = uptime.span.length() - uptime.observed;
        assert!(
            (secs(570)..=secs(630)).contains(&unobserved),
            "{interruption:?}: {unobserved:?}"
        );
        world.observe(secs(120), &[down(), down(), down()]).await;
        let open = world.fixture.engine.incidents(true);
        let open = Vec::from_iter(open.iter().filter(|it| it.scope == Scope::Global));
        assert_matches!(open[..], [it] if it.id != first.id, "{interruption:?}");
        assert_eq!(
            world
                .fixture
                .engine
                .project
                .directory
                .read()
                .removals()
                .iter()
                .count(),
            0
        );
        world.fixture.stop().await;
    }
}

#[tokio::test]
async fn a_restored_heartbeat_alerts_one_interval_after_its_restoration() {
    for (interruption, has_pinged) in Interruption::ALL
        .into_iter()
        .flat_map(|it| [(it, true), (it, false)])
    {
        let (case, mut directories) = (
            format!("{interruption:?}, pinged: {has_pinged}"),
            Vec::new(),
        );
        let fixture = interruption.start(&mut directories).await;
        let draft = HeartbeatDraft {
            name: Some("job".to_owned()),
            grace: Some(secs(10)),
            alarm_before_first_ping: Some(!has_pinged),
            ..every(60)
        };
        let job = fixture.create("job", draft.clone()).await;
        if has_pinged {
            fixture.ping(job, Signal::Success).await;
        }
        fixture.pass(secs(80)).await;
        let first = fixture.only_incident().id;

        fixture
            .engine
            .remove_heartbeat(by(), "job", None, Vec::new())
            .await
            .unwrap();
        let fixture = interruption.apply(fixture, &mut directories).await;
        fixture.pass(secs(120)).await;
        let desired = Desired {
            heartbeats: vec![draft],
            ..Desired::default()
        };
        apply(&fixture.engine, &desired, restoring(&fixture, "job")).await;
        let fixture = interruption.apply(fixture, &mut directories).await;
        let restored = fixture
            .engine
            .configuration()
            .heartbeats
            .into_values()
            .next()
            .unwrap();
        assert!(
            restored.id == job && restored.is_current_token(&token_of("job")),
            "{case}"
        );

        assert_eq!(fixture.status(job).await, HeartbeatStatus::New, "{case}");
        fixture.pass(secs(69)).await;
        assert!(fixture.engine.incidents(true).is_empty(), "{case}");
        fixture.pass(secs(5)).await;
        assert_eq!(fixture.status(job).await, HeartbeatStatus::Down, "{case}");
        assert_ne!(fixture.engine.incidents(true)[0].id, first, "{case}");
        fixture.stop().await;
    }
}

#[tokio::test]
async fn a_plan_conflicts_if_its_removal_record_has_expired() {
    let world = World::start(MonitorDraft::default()).await;
    let engine = &world.fixture.engine;
    engine
        .remove_monitor(by(), "api", None, Vec::new())
        .await
        .unwrap();
    let desired = Desired {
        monitors: vec![http("api", String::new())],
        ..Desired::default()
    };
    let extras = restoring(&world.fixture, "api");
    let plan = plan(engine, &desired, &extras);
    world.fixture.clock.advance(RETENTION);
    let applied = engine.apply(by(), plan, extras).await;
    assert_matches!(applied, Err(CommandError::Conflict { .. }));
    world.fixture.stop().await;
}

async fn untrusted(fixture: &Fixture) -> Handle {
    connect(fixture, "eu-west", 1).await;
    let project = Project {
        id: ProjectId::from_bytes([1; 16]),
        name: ProjectName::parse("acme").unwrap(),
        trusted: false,
        ..Project::default_project()
    };
    fixture.engine.create_project(by(), project).await.unwrap();
    fixture.engine.in_project("acme").unwrap()
}

fn removals_size(engine: &Handle) -> u64 {
    engine
        .project
        .directory
        .read()
        .removals()
        .iter()
        .map(|it| it.size())
        .sum()
}

#[tokio::test]
async fn a_large_change_loses_its_versions_but_never_its_own_removal_records() {
    let fixture = Fixture::start().await;
    let acme = untrusted(&fixture).await;
    let monitors = |text: &str| Desired {
        monitors: Vec::from_iter((0..2000).map(|n| http(&format!("m{n}"), text.repeat(500)))),
        ..Desired::default()
    };
    for text in ["a", "b", "b"] {
        apply(&acme, &monitors(text), PlanExtras::default()).await;
    }
    let [edit, _creation] = &changes(&acme).await[..] else {
        panic!("an apply without changes is not recorded");
    };
    assert!(edit.is_too_large && edit.objects.len() == 2000);
    assert!(
        edit.objects
            .iter()
            .all(|it| it.action == Action::Edit(None))
    );

    let mut extras = PlanExtras::default();
    extras.removals = acme.configuration().watched_names().into_keys().collect();
    apply(&acme, &Desired::default(), extras).await;
    let limit = Limits::of(&acme.project).removals;
    assert_eq!(
        acme.project.directory.read().removals().iter().count(),
        2000
    );
    assert!(removals_size(&acme) > limit);
    acme.create_monitor(by(), http("last", String::new()))
        .await
        .unwrap();
    acme.remove_monitor(by(), "last", None, Vec::new())
        .await
        .unwrap();
    assert!((limit - 2000..=limit).contains(&removals_size(&acme)));

    acme.remove_project(by(), true).await.unwrap();
    assert_eq!(fixture.stores.state.load().await.unwrap().removals, []);
    fixture.stop().await;
}

/// Every minute, a CI job edits a monitor. Every ten, discovery replaces one with another name.
#[tokio::test]
async fn a_month_of_churn_stays_within_the_limits_in_a_long_run() {
    const MINUTES: u64 = 32 * 24 * 60;
    let fixture = Fixture::start().await;
    let acme = untrusted(&fixture).await;
    let (context, engines) = (&fixture.engine.context, [&fixture.engine, &acme]);
    for minute in 0..MINUTES {
        let pod = minute / 10;
        let desired = Desired {
            monitors: vec![
                http("api", format!("build {minute}")),
                http(&format!("pod-{pod}"), String::new()),
            ],
            ..Desired::default()
        };
        for engine in engines {
            apply(engine, &desired, PlanExtras::default()).await;
            if minute % 10 == 9 {
                engine
                    .remove_monitor(by(), &format!("pod-{pod}"), None, Vec::new())
                    .await
                    .unwrap();
            }
        }
        fixture.clock.advance(secs(60));
        context.stores.settle().await.unwrap();
        // The hourly pass scans all changes, so it runs only daily here.
        expire(context, (minute + 1) % (24 * 60) == 0, fixture.now())
            .await
            .unwrap();
    }
    for engine in engines {
        let (limits, changes) = (Limits::of(&engine.project), changes(engine).await);
        let stored: usize = changes.iter().map(ChangeRecord::stored_size).sum();
        assert!(stored as u64 <= limits.changes, "{stored} bytes");
        assert!(removals_size(engine) <= limits.removals);
    }
    // The trusted project is limited only by age.
    let per_day = 24 * 6;
    assert_eq!(
        fixture
            .engine
            .project
            .directory
            .read()
            .removals()
            .iter()
            .count(),
        30 * per_day
    );
    let stored = fixture.stores.state.load().await.unwrap().removals.len();
    assert_eq!(
        stored,
        30 * per_day + acme.project.directory.read().removals().iter().count()
    );
    fixture
        .clock
        .step(-i64::try_from(RETENTION.as_millis()).unwrap());
    assert_eq!(changes(&fixture.engine).await.len(), 30 * per_day * 11);
    fixture.stop().await;
}

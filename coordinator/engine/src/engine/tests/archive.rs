//! Resolved incidents beyond the number that stays in the state.

use std::collections::HashSet;
use std::sync::Arc;

use futures_util::FutureExt as _;
use vigilmon_common::fleet::stages::ThresholdStatus;
use vigilmon_common::heartbeat::{HeartbeatDraft, Signal};
use vigilmon_common::id::{IncidentId, ProjectId};
use vigilmon_common::incident::{Incident, IncidentFilter, IncidentStatus};
use vigilmon_common::project::{Project, ProjectName};
use vigilmon_common::storage::Snapshot;
use vigilmon_common::storage::disk::Level;
use vigilmon_common::storage::retention::INCIDENTS_RECENT;
use vigilmon_store::DataDir;

use super::*;
use crate::engine::archive::{RESOLVED_MAX, UNTRUSTED_RESOLVED_MAX, archive};
use crate::engine::testkit::{CrashPoint, every, request, token_of};
use crate::engine::uptime::mark;
use crate::engine::{Handle, IncidentCursor};

const JOBS: usize = 60;

/// Resolves more than `limit` incidents of new heartbeats, and returns their number. Many have the
/// same timestamps.
async fn resolve_more_than(limit: usize, fixture: &Fixture, engine: &Handle) -> usize {
    let mut jobs = Vec::new();
    for number in 0..JOBS {
        let name = format!("{}-{number}", engine.project().name);
        let draft = HeartbeatDraft {
            name: Some(name.clone()),
            ..every(86_400)
        };
        let job = engine.create_heartbeat(by(), draft, token_of(&name)).await;
        jobs.push(job.unwrap().id);
    }
    let rounds = limit / JOBS + 2;
    for signal in [Signal::Fail, Signal::Success].repeat(rounds) {
        fixture.clock.advance(Duration::from_millis(1));
        let ping = |id: &MonitorId| engine.ping(engine.begin_ping(*id), request(signal));
        let pings = futures_util::future::try_join_all(jobs.iter().map(ping));
        pings.await.unwrap();
    }
    fixture.settle().await;
    rounds * JOBS
}

async fn archive_now(engine: &Handle) {
    let now = engine.clock().now();
    let archived = archive(engine.stores(), &engine.project, now).await;
    archived.unwrap();
}

impl Fixture {
    /// Displaces all resolved incidents that the engine does not need.
    pub(super) async fn displace_incidents(&self) -> usize {
        let count = resolve_more_than(RESOLVED_MAX, self, &self.engine).await;
        archive_now(&self.engine).await;
        count
    }
}

/// Follows the pages of a list to its end.
async fn list(engine: &Handle, filter: &IncidentFilter, page_size: usize) -> Vec<Arc<Incident>> {
    let mut all: Vec<Arc<Incident>> = Vec::new();
    loop {
        let place = all.last().map(|it| IncidentCursor::of(it));
        let page = engine.find_incidents(filter, place, page_size).await;
        let page = page.unwrap();
        if page.is_empty() {
            return all;
        }
        all.extend(page);
    }
}

async fn ids(engine: &Handle) -> Vec<IncidentId> {
    let all = list(engine, &IncidentFilter::default(), 470).await;
    let ids: Vec<_> = all.iter().map(|it| it.id).collect();
    assert_eq!(ids.iter().collect::<HashSet<_>>().len(), ids.len());
    ids
}

async fn stored_count(fixture: &Fixture) -> usize {
    fixture.stores.state.load().await.unwrap().incidents.len()
}

/// Resolves one incident of a new heartbeat.
async fn resolve_one(fixture: &Fixture, name: &str) -> (MonitorId, Arc<Incident>) {
    let job = fixture.create(name, every(86_400)).await;
    for signal in [Signal::Success, Signal::Fail, Signal::Success] {
        mark(&fixture.engine.context).await.unwrap();
        fixture.ping(job, signal).await;
        fixture.pass(secs(1)).await;
    }
    (job, fixture.engine.incidents(false).remove(0))
}

#[tokio::test]
async fn many_resolutions_are_archived_without_waiting_for_a_sweep() {
    let fixture = Fixture::start().await;
    let engine = &fixture.engine;
    let total = resolve_more_than(RESOLVED_MAX * 3 / 2, &fixture, engine).await;
    let is_archived = || engine.incidents(false).len() < total;
    fixture.until("archiving starts", is_archived).await;
    assert_eq!(ids(engine).await.len(), total);
    fixture.stop().await;
}

#[tokio::test]
async fn an_untrusted_project_has_a_lower_limit_and_its_own_archive() {
    let fixture = Fixture::start().await;
    let project = Project {
        id: ProjectId::from_bytes([1; 16]),
        name: ProjectName::parse("acme").unwrap(),
        trusted: false,
        ..Project::default_project()
    };
    fixture.engine.create_project(by(), project).await.unwrap();
    let acme = fixture.engine.in_project("acme").unwrap();
    let total = resolve_more_than(UNTRUSTED_RESOLVED_MAX, &fixture, &acme).await;
    archive_now(&acme).await;
    assert_eq!(acme.incidents(false).len(), UNTRUSTED_RESOLVED_MAX);
    let all = ids(&acme).await;
    assert_eq!(all.len(), total);
    assert!(acme.incident_ever(all[total - 1]).await.is_ok());
    assert!(fixture.engine.incident_ever(all[total - 1]).await.is_err());
    assert_eq!(ids(&fixture.engine).await, []);
    fixture.stop().await;
}

#[tokio::test]
async fn lookups_filters_and_actions_find_an_archived_incident() {
    let directory = tempfile::tempdir().unwrap();
    let data = DataDir::open(directory.path()).unwrap();
    let fixture = Fixture::start_on(&data).await;
    fixture.channel("ops").await;
    let (job, first) = resolve_one(&fixture, "first").await;
    let engine = &fixture.engine;
    let id = first.id;
    let comment = || engine.comment(by(), id, "note".to_owned());
    let first = Arc::new(comment().await.unwrap());
    let total = 1 + fixture.displace_incidents().await;
    assert_eq!(stored_count(&fixture).await, RESOLVED_MAX);
    assert!(engine.incident(first.id).is_err());

    let found = engine.incident_ever(first.id).await.unwrap();
    assert_eq!(found.transitions, first.transitions);
    let rejected = comment().await.unwrap_err().to_string();
    assert!(rejected.contains("is archived"), "{rejected}");
    let outages = || {
        engine
            .combined_uptime([[job]], 1)
            .remove(0)
            .unwrap()
            .daily
            .outages
            .len()
    };
    for (excluded, expected) in [(true, 0), (true, 0), (false, 1)] {
        let changed = engine.set_excluded(by(), Arc::clone(&found), excluded);
        changed.await.unwrap();
        assert_eq!(
            (engine.is_excluded(&found), outages()),
            (excluded, expected)
        );
    }
    let text = first.id.to_string();
    for length in [8, 9, 35] {
        let found = engine.incidents_beginning(&text[..length]).await;
        assert_eq!(found.unwrap(), [first.id]);
    }
    for invalid in ["wxyz", "ééééé", &"a".repeat(40)] {
        assert_eq!(engine.incidents_beginning(invalid).await.unwrap(), []);
    }

    let all = list(engine, &IncidentFilter::default(), 5000).await;
    assert_eq!(all.len(), total);
    let filters = [
        IncidentFilter {
            monitor: Some(job),
            ..IncidentFilter::default()
        },
        IncidentFilter {
            statuses: vec![IncidentStatus::Resolved],
            until: Some(all[RESOLVED_MAX - JOBS].started_at),
            ..IncidentFilter::default()
        },
    ];
    for filter in filters {
        let mut expected = all.clone();
        expected.retain(|it| filter.matches(it));
        assert!(expected.iter().any(|it| it.id == first.id));
        assert!(list(engine, &filter, 37).await == expected);
    }

    // The incident was open when a database failover began, but has not been lost.
    let before = Snapshot {
        incidents: vec![Arc::clone(&first)],
        ..Snapshot::default()
    };
    let reported = engine.report_lost_commits(fixture.now(), Some(&before));
    reported.await.unwrap();
    assert!(engine.incident(first.id).is_err());
    let entries = fixture.stores.state.outbox().await.unwrap();
    assert!(entries.iter().any(|entry| entry.body.contains(&text)));
    fixture.stop().await;
}

#[tokio::test]
async fn a_short_prefix_is_ambiguous_if_a_recent_archived_incident_has_it_too() {
    let fixture = Fixture::start().await;
    let (_, first) = resolve_one(&fixture, "first").await;
    let mut bytes = *first.id.as_bytes();
    bytes[2] ^= 0xff;
    let twin = Incident {
        id: IncidentId::from_bytes(bytes),
        ..Incident::clone(&first)
    };
    let record = vigilmon_store::HistoryRecord::Incident(Box::new(twin));
    fixture.stores.history.record(vec![record]).await.unwrap();
    let prefix = &first.id.to_string()[..4];
    let found = fixture.engine.incidents_beginning(prefix).await;
    assert_eq!(found.unwrap().len(), 2);
    fixture.stop().await;
}

#[tokio::test]
async fn a_crash_while_archiving_and_a_restore_keep_each_incident_and_outage_once() {
    let [data, backup] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let data = DataDir::open(data.path()).unwrap();
    let mut fixture = Fixture::start_on(&data).await;
    let (job, first) = resolve_one(&fixture, "first").await;
    let total = 1 + resolve_more_than(RESOLVED_MAX, &fixture, &fixture.engine).await;
    let outages = |fixture: &Fixture| {
        fixture
            .engine
            .combined_uptime([[job]], 1)
            .remove(0)
            .unwrap()
            .daily
            .outages
    };
    let expected = (ids(&fixture.engine).await, outages(&fixture));
    assert_eq!((expected.0.len(), expected.1.len()), (total, 1));

    // The history is written, but the incidents stay in the state.
    fixture.state.crash_at(CrashPoint::Now);
    let (engine, later) = (&fixture.engine, fixture.now() + INCIDENTS_RECENT * 2);
    let archived = archive(engine.stores(), &engine.project, later).await;
    assert!(archived.is_err());
    fixture = fixture.crash_and_restart_on(&data).await;
    assert_eq!((ids(&fixture.engine).await, outages(&fixture)), expected);
    let is_archived = || fixture.engine.incident(first.id).is_err();
    fixture.until("the first sweep", is_archived).await;

    fixture = fixture.restored(backup.path(), secs(1)).await;
    assert_eq!((ids(&fixture.engine).await, outages(&fixture)), expected);
    assert_eq!(stored_count(&fixture).await, RESOLVED_MAX);
    fixture.stop().await;
}

#[tokio::test]
async fn system_incidents_and_the_latest_of_an_ancestor_stay_until_they_are_old() {
    let fixture = Fixture::start().await;
    let engine = &fixture.engine;
    for level in [Level::Low("low".to_owned()), Level::Sufficient] {
        let stage = ThresholdStatus {
            code: ReasonCode::StoreFailing,
            resource: "disk".to_owned(),
            level,
        };
        engine.set_stage(stage).await.unwrap();
    }
    let system = fixture.only_incident();
    let (_, ancestor) = resolve_one(&fixture, "ancestor").await;
    let dependent = HeartbeatDraft {
        depends_on: Some(vec!["ancestor".to_owned()]),
        ..every(86_400)
    };
    fixture.create("dependent", dependent).await;
    let total = 2 + fixture.displace_incidents().await;
    assert_eq!(engine.incidents(false).len(), RESOLVED_MAX + 2);
    assert!(engine.incident(system.id).is_ok() && engine.incident(ancestor.id).is_ok());

    let later = fixture.now() + INCIDENTS_RECENT * 2;
    let archived = archive(engine.stores(), &engine.project, later).await;
    archived.unwrap();
    assert_eq!(stored_count(&fixture).await, 0);
    assert_eq!(ids(engine).await.len(), total);
    fixture.stop().await;
}

#[tokio::test]
async fn a_comment_on_a_resolved_incident_changes_only_its_timeline() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let (_, resolved) = resolve_one(&fixture, "job").await;
    let engine = &fixture.engine;
    let entries = async || fixture.stores.state.outbox().await.unwrap().len();
    let before = (engine.context.events.now(), entries().await);
    let commented = engine.comment(by(), resolved.id, "note".to_owned()).await;
    let mut commented = commented.unwrap();
    assert_eq!((engine.context.events.now(), entries().await), before);
    assert_eq!(commented.transitions.pop().unwrap().note, "note");
    assert_eq!(commented, *resolved);
    fixture.stop().await;
}

#[tokio::test]
async fn a_concurrent_archive_pass_keeps_a_comment_or_causes_its_rejection() {
    let fixture = Fixture::start().await;
    let engine = &fixture.engine;
    for is_comment_first in [true, false] {
        let (_, incident) = resolve_one(&fixture, &format!("job-{is_comment_first}")).await;
        let later = fixture.now() + INCIDENTS_RECENT * 2;
        let mut comment = Box::pin(engine.comment(by(), incident.id, "note".to_owned()));
        let mut pass = Box::pin(archive(engine.stores(), &engine.project, later));
        // Both read the incident, and then wait for the lock in the order of their first poll.
        let guard = engine.project.archiving.lock().await;
        if is_comment_first {
            assert!(comment.as_mut().now_or_never().is_none());
        }
        assert!(pass.as_mut().now_or_never().is_none());
        assert!(comment.as_mut().now_or_never().is_none());
        drop(guard);
        let (commented, archived) = tokio::join!(comment, pass);
        archived.unwrap();
        assert_eq!(commented.is_ok(), is_comment_first);
        assert_eq!(stored_count(&fixture).await, 0);
        let found = engine.incident_ever(incident.id).await.unwrap();
        assert_eq!(found.seq(), incident.seq() + u32::from(is_comment_first));
    }
    fixture.stop().await;
}

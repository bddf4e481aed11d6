//! User commands on heartbeats and manual actions on their incidents.

use std::assert_matches;

use vigilmon_common::heartbeat::HeartbeatDraft;
use vigilmon_common::id::ProjectId;
use vigilmon_common::incident::Subject;
use vigilmon_common::monitor::draft::{HttpDraft, MonitorDraft};
use vigilmon_common::name::Region;
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_store::{PendingId, PingKeyRecord, token};

use super::*;
use crate::engine::testkit::{Fixture, by, every, secs, token_of};
use crate::engine::{
    Actor, CREATED_BY, CREATED_BY_SLUG_MAX, CommandError, OVERLAP_MAX, Object, PingTarget,
};

fn named(name: &str) -> HeartbeatDraft {
    HeartbeatDraft {
        name: Some(name.to_owned()),
        ..every(60)
    }
}

#[tokio::test(start_paused = true)]
async fn monitors_and_heartbeats_share_one_namespace() {
    let fixture = Fixture::start().await;
    let region = Region::parse("us-east").unwrap();
    fixture.engine.add_region(by(), region).await.unwrap();
    let monitor = |name: &str| MonitorDraft {
        name: Some(name.to_owned()),
        kind: Some(
            HttpDraft {
                url: Some("https://example.com/".to_owned()),
                ..HttpDraft::default()
            }
            .into(),
        ),
        ..MonitorDraft::default()
    };
    let api = monitor("api");
    fixture.engine.create_monitor(by(), api).await.unwrap();
    fixture.create("nightly", every(60)).await;
    let taken = |error: CommandError| match error {
        CommandError::Exists { object, .. } => object,
        other => panic!("{other}"),
    };
    let rejected = fixture.try_create("api", every(60)).await.unwrap_err();
    assert_eq!(rejected.to_string(), "monitor `api` already exists");
    assert_eq!(taken(rejected), Object::Monitor);
    let rejected = fixture.try_create("nightly", every(60)).await.unwrap_err();
    assert_eq!(taken(rejected), Object::Heartbeat);
    let nightly = monitor("nightly");
    let rejected = fixture.engine.create_monitor(by(), nightly.clone()).await;
    assert_eq!(taken(rejected.unwrap_err()), Object::Heartbeat);
    let rejected = fixture
        .engine
        .update_monitor(by(), "api", None, |_| Ok(nightly))
        .await;
    assert_eq!(taken(rejected.unwrap_err()), Object::Heartbeat);
    let rejected = fixture
        .engine
        .update_heartbeat(by(), "nightly", None, |_| Ok(named("api")), None, None)
        .await;
    assert_eq!(taken(rejected.unwrap_err()), Object::Monitor);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_rename_keeps_everything_but_the_name() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(30)).await;
    let first = fixture
        .engine
        .update_heartbeat(
            by(),
            "nightly",
            Some(1),
            |_| Ok(named("weekly")),
            None,
            None,
        )
        .await;
    assert_eq!(first.unwrap().version, 2);
    assert!(fixture.engine.heartbeat("nightly").is_err());
    let stale = fixture
        .engine
        .update_heartbeat(by(), "weekly", Some(1), |_| Ok(named("x")), None, None)
        .await;
    assert_matches!(stale.unwrap_err(), CommandError::Conflict { .. });
    fixture.pass(secs(32)).await;
    let Subject::Monitor(details) = &fixture.only_incident().subject else {
        panic!("expected a heartbeat incident")
    };
    assert_eq!(
        (details.name.as_str(), details.kind.as_str()),
        ("weekly", "heartbeat")
    );
    assert_eq!(details.id, job);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pausing_resolves_the_incident_and_resuming_restarts_the_deadline() {
    let fixture = Fixture::start().await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(62)).await;
    assert!(fixture.only_incident().is_open());
    fixture
        .engine
        .pause_heartbeat(by(), "nightly", true)
        .await
        .unwrap();
    fixture.settle().await;
    assert_eq!(fixture.only_incident().resolution, Some(Resolution::Paused));
    fixture.pass(secs(120)).await;
    assert_eq!(fixture.status(job).await, HeartbeatStatus::Paused);
    fixture.ping(job, Signal::Success).await;
    assert_eq!(
        fixture.status(job).await,
        HeartbeatStatus::Paused,
        "a ping does not resume the heartbeat"
    );
    let fixture = fixture.restart(secs(1)).await;
    assert_eq!(fixture.status(job).await, HeartbeatStatus::Paused);
    fixture
        .engine
        .pause_heartbeat(by(), "nightly", false)
        .await
        .unwrap();
    fixture.pass(secs(60)).await;
    assert!(fixture.engine.incidents(true).is_empty());
    fixture.fire_deadline().await;
    assert_eq!(fixture.engine.incidents(true).len(), 1);
    let audit = fixture
        .stores
        .audit(
            ProjectId::DEFAULT,
            (vigilmon_common::time::Time::FAR_FUTURE, PendingId::START),
            10,
        )
        .await;
    let actions: Vec<_> = audit.unwrap().into_iter().map(|e| e.action).collect();
    assert_eq!(
        actions,
        ["heartbeat.resume", "heartbeat.pause", "heartbeat.create"]
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_incident_can_be_acknowledged_but_resolving_it_requires_force() {
    let fixture = Fixture::start().await;
    fixture.channel("ops").await;
    let job = fixture.create("nightly", every(60)).await;
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(62)).await;
    let id = fixture.only_incident().id;
    let acknowledged = fixture
        .engine
        .acknowledge(by(), id, "looking".to_owned())
        .await;
    assert_eq!(
        acknowledged.unwrap().acknowledged_by.as_deref(),
        Some("tester")
    );
    fixture
        .engine
        .comment(by(), id, "the disk".to_owned())
        .await
        .unwrap();
    let rejected = fixture.engine.resolve(by(), id, false).await.unwrap_err();
    assert!(
        rejected
            .to_string()
            .contains("`nightly` cannot be resolved"),
        "{rejected}"
    );
    let closed = fixture.engine.resolve(by(), id, true).await.unwrap();
    assert_eq!(closed.resolution, Some(Resolution::Forced));
    fixture.pass(secs(300)).await;
    assert_eq!(
        fixture.engine.incidents(true).len(),
        0,
        "no incident reopens after a forced resolution"
    );
    fixture.ping(job, Signal::Success).await;
    fixture.pass(secs(62)).await;
    assert_eq!(fixture.engine.incidents(true).len(), 1);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_replaced_token_stays_valid_for_its_overlap_despite_another_rotation() {
    let fixture = Fixture::start().await;
    let id = fixture.create("nightly", every(60)).await;
    let target = Some(PingTarget {
        id,
        post_only: false,
    });
    let rotate = async |text: &str, overlap| {
        let token = token_of(text);
        fixture
            .engine
            .rotate_ping_token(by(), "nightly", token, overlap)
            .await
    };
    let found = |text: &str| fixture.engine.find_ping(text) == target;
    assert!(found("nightly"));
    rotate("second", Some(secs(10))).await.unwrap();
    assert!(found("nightly") && found("second"));
    let rejected = rotate("third", None).await.unwrap_err();
    let CommandError::Rejected { message, hint } = rejected else {
        panic!("{rejected}");
    };
    assert!(message.contains("is still valid until 20"), "{message}");
    assert!(hint.contains("--overlap 0s"), "{hint}");
    assert!(found("nightly") && found("second") && !found("third"));
    fixture.pass(secs(10)).await;
    assert!(!found("nightly"));
    rotate("third", None).await.unwrap();
    assert!(found("second") && found("third"));
    rotate("fifth", Some(Duration::ZERO)).await.unwrap();
    assert!(
        !found("second") && !found("third"),
        "both previous tokens expire immediately"
    );
    let stored = fixture.engine.heartbeat("nightly").unwrap();
    assert_eq!(stored.tokens.len(), 1);
    let long = rotate("sixth", Some(OVERLAP_MAX + secs(1))).await;
    assert_matches!(long.unwrap_err(), CommandError::Invalid(_));
    let fixture = fixture.restart(secs(1)).await;
    assert_eq!(fixture.engine.find_ping("fifth"), target);
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_requests_for_the_first_ping_key_get_the_same_key() {
    let fixture = Fixture::start().await;
    let request_key = |text: &str| {
        let key = PingKeyRecord {
            digest: token::digest(text),
            sealed: text.as_bytes().to_vec(),
            project: Default::default(),
        };
        fixture.engine.first_ping_key(by(), key)
    };
    let (one, other) = tokio::join!(request_key("pk_1"), request_key("pk_2"));
    let kept = one.unwrap();
    assert_eq!(other.unwrap(), kept);
    assert_eq!(fixture.engine.ping_key(), Some(kept));
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn slug_pings_create_a_limited_number_of_heartbeats() {
    let fixture = Fixture::start().await;
    let (label, value) = CREATED_BY;
    let create = async |by: Actor, n: usize| {
        let mut draft = every(60);
        draft.name = Some(format!("job-{n}"));
        draft.labels = Some([(label.to_owned(), value.to_owned())].into());
        let token = token_of(&format!("token-{n}"));
        fixture.engine.create_heartbeat(by, draft, token).await
    };
    for n in 0..CREATED_BY_SLUG_MAX {
        create(Actor::slug_ping(), n).await.unwrap();
    }
    let rejected = create(Actor::slug_ping(), 500).await.unwrap_err();
    assert_matches!(rejected, CommandError::Rejected { .. }, "{rejected}");
    create(by(), 500).await.unwrap();
    for name in ["job-0", "job-1"] {
        fixture
            .engine
            .remove_heartbeat(by(), name, None, Vec::new())
            .await
            .unwrap();
    }
    create(Actor::slug_ping(), 501).await.unwrap();
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn routes_and_notify_apply_to_heartbeats_and_prevent_channel_removal() {
    let fixture = Fixture::start().await;
    let ops = fixture.channel("ops").await;
    fixture.channel("dev").await;
    let own = fixture.channel("own").await;
    let mut draft = every(60);
    draft.notify = Some(vec!["own".to_owned()]);
    let job = fixture.create("nightly", draft).await;
    let other = fixture.create("other", every(60)).await;
    let route = RouteDraft {
        name: "jobs".to_owned(),
        monitors: vec!["nightly".to_owned()],
        to: vec!["ops".to_owned()],
        ..RouteDraft::default()
    };
    fixture.engine.save_route(by(), route, None).await.unwrap();
    let rejected = fixture
        .engine
        .remove_channel(by(), "own")
        .await
        .unwrap_err();
    assert!(
        rejected.to_string().contains("heartbeat `nightly`"),
        "{rejected}"
    );
    fixture.ping(other, Signal::Fail).await;
    assert!(
        fixture.outbox().is_empty(),
        "the only route does not match this heartbeat"
    );
    fixture.ping(job, Signal::Fail).await;
    let mut to: Vec<_> = fixture.outbox().iter().map(|entry| entry.channel).collect();
    to.sort();
    let mut expected = [ops.id, own.id];
    expected.sort();
    assert_eq!(to, expected);
    fixture.stop().await;
}

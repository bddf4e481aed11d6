//! Pings by slug, including those that create their heartbeat.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::heartbeat::Schedule;
use vigilmon_common::name::Name;
use vigilmon_engine::engine::{Actor, CREATED_BY, CREATED_BY_SLUG_MAX};
use vigilmon_store::token;

use crate::http::testkit::Fixture;

async fn project_key(fixture: &Fixture) -> String {
    let (text, record) = token::project_key(&fixture.key);
    let set = fixture.engine.set_ping_key(Actor::coordinator(), record);
    set.await.unwrap();
    text
}

#[tokio::test]
async fn a_slug_leads_to_the_heartbeat_of_that_name() {
    let fixture = Fixture::start().await;
    let created = fixture.heartbeat("Nightly Cleanup").await;
    let key = project_key(&fixture).await;
    let path = format!("/ping/s/{key}/nightly-cleanup");
    assert_eq!(fixture.request("GET", &path).await.status, 200);
    assert_eq!(
        fixture
            .request("PUT", &format!("{path}/7/?rid=a"))
            .await
            .status,
        200
    );
    let signals: Vec<String> = fixture
        .pings(created.id)
        .await
        .iter()
        .map(|p| p.signal.to_string())
        .collect();
    assert_eq!(signals, ["success", "exit 7"]);
    let unknown = fixture
        .request("GET", &format!("/ping/s/{key}/other"))
        .await;
    assert_eq!(unknown.status, 404);
    assert!(unknown.body.contains("create=1"), "{unknown:?}");

    // Two heartbeats with the same slug, which older versions allowed.
    let mut same = (*fixture.stored("Nightly Cleanup")).clone();
    same.id = fixture.heartbeat("other").await.id;
    same.spec.name = Name::parse("nightly.cleanup").unwrap();
    let directory = fixture.engine.directory();
    directory.write().put_heartbeat(Arc::new(same));
    let ambiguous = fixture.request("GET", &path).await;
    assert_eq!(ambiguous.status, 409);
    assert!(!ambiguous.body.contains(&key), "{ambiguous:?}");

    let newer = project_key(&fixture).await;
    assert_eq!(
        fixture
            .request("GET", &format!("/ping/s/{key}/other"))
            .await
            .body,
        "not found"
    );
    let known = fixture
        .request("GET", &format!("/ping/s/{newer}/nightly-cleanup"))
        .await;
    assert_eq!(known.status, 409);
    fixture.stop().await;
}

#[tokio::test]
async fn a_ping_creates_its_heartbeat_on_request() {
    let fixture = Fixture::start().await;
    let key = project_key(&fixture).await;
    let path = format!("/ping/s/{key}/backup-2/start?create=1&rid=a");
    let created = fixture.request("POST", &path).await;
    assert_eq!((created.status, &*created.body), (201, "Created"));
    let again = fixture.request("POST", &path).await;
    assert_eq!((again.status, &*again.body), (200, "OK"));
    let stored = fixture.stored("backup-2");
    let day = Duration::from_secs(24 * 3600);
    assert_eq!(stored.spec.schedule, Schedule::Every(day));
    assert_eq!(stored.spec.grace, day / 24);
    assert_eq!(
        stored.spec.labels.get(CREATED_BY.0).map(String::as_str),
        Some(CREATED_BY.1)
    );
    assert_eq!(fixture.pings(stored.id).await.len(), 2);
    for (bad, status) in [
        ("Backup_2?create=1", 200),
        ("--?create=1", 400),
        ("new/nonsense?create=1", 400),
        ("new?create=0", 404),
    ] {
        let response = fixture
            .request("GET", &format!("/ping/s/{key}/{bad}"))
            .await;
        assert_eq!(response.status, status, "{bad}");
    }
    assert_eq!(fixture.engine.directory().read().heartbeats().count(), 1);
    fixture.stop().await;
}

#[tokio::test]
async fn heartbeat_creation_by_ping_is_limited() {
    let fixture = Fixture::start().await;
    let key = project_key(&fixture).await;
    let make = async |n: usize| {
        let path = format!("/ping/s/{key}/job-{n}?create=1");
        fixture.request("GET", &path).await
    };
    for n in 0..CREATED_BY_SLUG_MAX {
        assert_eq!(make(n).await.status, 201, "{n}");
    }
    let rejected = make(CREATED_BY_SLUG_MAX).await;
    assert_eq!(rejected.status, 403);
    assert!(rejected.body.contains("100 heartbeats"), "{rejected:?}");
    assert_eq!(
        make(7).await.status,
        200,
        "existing heartbeats still accept pings"
    );
    let actor = Actor::coordinator();
    fixture
        .engine
        .remove_heartbeat(actor, "job-7", None, Vec::new())
        .await
        .unwrap();
    assert_eq!(
        make(CREATED_BY_SLUG_MAX).await.status,
        201,
        "deleting a heartbeat frees capacity"
    );
    fixture.stop().await;
}

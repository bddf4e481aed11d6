//! Status page subscribers on the whole engine: restarts, expiry and the removal of their owners.

use std::time::Duration;

use vigilmon_common::account::Email;
use vigilmon_common::heartbeat::HeartbeatDraft;
use vigilmon_common::id::{ProjectId, StatusPageId};
use vigilmon_common::project::{Project, ProjectName};
use vigilmon_common::status_page::StatusPageDraft;
use vigilmon_common::status_page::mailing::Outcome;
use vigilmon_common::status_page::subscriber::PENDING_LIFETIME;

use crate::engine::Handle;
use crate::engine::mailings::EmailResult;
use crate::engine::testkit::{Fixture, by, every, token_of};

mod page_edits;

fn email(name: &str) -> Email {
    Email::parse(&format!("{name}@example.com")).unwrap()
}

async fn start() -> (Fixture, StatusPageId) {
    let fixture = Fixture::start().await;
    let page = add_page(&fixture.engine).await;
    (fixture, page)
}

fn page_draft() -> StatusPageDraft {
    StatusPageDraft {
        slug: "acme".to_owned(),
        title: "Acme".to_owned(),
        monitors: vec!["job".to_owned()],
        subscriptions: true,
        ..StatusPageDraft::default()
    }
}

/// Adds a page with the confirmed subscriber 1 and the pending subscriber 2.
async fn add_page(engine: &Handle) -> StatusPageId {
    let job = HeartbeatDraft {
        name: Some("job".to_owned()),
        ..every(3600)
    };
    let created = engine.create_heartbeat(by(), job, token_of("job")).await;
    created.unwrap();
    let page = engine.save_status_page(by(), page_draft(), None).await;
    let page = page.unwrap().id;
    for name in ["first", "second"] {
        engine.subscribe(page, email(name)).await.unwrap();
    }
    engine.confirm_subscriber(page, 1).await.unwrap();
    page
}

fn numbers(fixture: &Fixture, page: StatusPageId) -> Vec<u64> {
    let directory = fixture.engine.directory().read();
    let subscribers = directory.subscribers(page).sorted_after("");
    subscribers.map(|it| it.number).collect()
}

#[tokio::test]
async fn the_hourly_limit_and_the_numbering_survive_unsubscribing_and_a_restart() {
    let (fixture, page) = start().await;
    fixture.engine.drop_subscriber(page, 2).await.unwrap();
    let fixture = fixture.restart(Duration::from_mins(59)).await;
    fixture
        .engine
        .subscribe(page, email("second"))
        .await
        .unwrap();
    assert_eq!(numbers(&fixture, page), [1]);

    fixture.clock.advance(Duration::from_mins(1));
    fixture
        .engine
        .subscribe(page, email("second"))
        .await
        .unwrap();
    assert_eq!(numbers(&fixture, page), [1, 3]);
}

#[tokio::test]
async fn an_email_that_was_deferred_while_the_clock_was_ahead_is_retried() {
    let (fixture, _) = start().await;
    // Less than the lifetime of a pending address.
    let (engine, ahead) = (&fixture.engine, 3_600_000);
    let next = async || {
        fixture.dispatch_due().await;
        engine.next_subscriber_email().await.unwrap()
    };
    fixture.clock.step(ahead);
    let (email, deferred) = (next().await.unwrap(), Outcome::Deferred);
    let result = EmailResult::Responded(deferred, String::new());
    engine.finish_subscriber_email(email, result).await;
    assert!(next().await.is_none());
    fixture.clock.step(-ahead);
    assert!(next().await.is_none());
    fixture.clock.advance(Duration::from_secs(5));
    assert!(next().await.is_some());
}

#[tokio::test]
async fn an_expired_pending_address_is_deleted_from_the_store() {
    let (fixture, page) = start().await;
    let fixture = fixture.restart(PENDING_LIFETIME).await;
    let is_pruned = || numbers(&fixture, page) == [1];
    fixture.until("the address is deleted", is_pruned).await;
    let stored = fixture.stores.state.load().await.unwrap();
    assert_eq!(stored.subscribers[&page].sorted_after("").count(), 1);
}

#[tokio::test]
async fn removing_a_page_deletes_all_subscriber_records() {
    let (fixture, page) = start().await;
    let removed = fixture.engine.remove_status_page(by(), "acme", None).await;
    removed.unwrap();
    assert!(fixture.engine.subscribe(page, email("late")).await.is_err());
    assert!(numbers(&fixture, page).is_empty());
    let stored = fixture.stores.state.load().await.unwrap();
    assert!(stored.subscribers.is_empty());
}

#[tokio::test]
async fn removing_a_project_deletes_all_subscriber_records() {
    let fixture = Fixture::start().await;
    let project = Project {
        id: ProjectId::from_bytes([1; 16]),
        name: ProjectName::parse("team").unwrap(),
        ..Project::default_project()
    };
    fixture.engine.create_project(by(), project).await.unwrap();
    let team = fixture.engine.in_project("team").unwrap();
    add_page(&team).await;
    assert_eq!(
        fixture.stores.state.load().await.unwrap().subscribers.len(),
        1
    );
    team.remove_project(by(), true).await.unwrap();
    let stored = fixture.stores.state.load().await.unwrap();
    assert!(stored.subscribers.is_empty());
}

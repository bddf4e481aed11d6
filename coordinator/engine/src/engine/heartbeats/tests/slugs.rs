//! Resolution and uniqueness of heartbeat slugs.

use std::assert_matches;

use vigilmon_common::heartbeat::HeartbeatDraft;
use vigilmon_common::name::Name;
use vigilmon_store::{Change, PingKeyRecord, token};

use crate::engine::testkit::{Fixture, by, every, secs, token_of};
use crate::engine::{CommandError, SlugRejection};

fn named(name: &str) -> HeartbeatDraft {
    HeartbeatDraft {
        name: Some(name.to_owned()),
        ..every(60)
    }
}

#[tokio::test(start_paused = true)]
async fn slugs_require_the_ping_key_and_resolve_to_one_heartbeat() {
    let fixture = Fixture::start().await;
    let find = |key: &str, slug: &str| fixture.engine.find_slug(key, slug);
    assert_eq!(find("pk_1", "nightly-job"), Err(SlugRejection::UnknownKey));
    let key = |text: &str| PingKeyRecord {
        digest: token::digest(text),
        sealed: text.as_bytes().to_vec(),
        project: Default::default(),
    };
    fixture
        .engine
        .set_ping_key(by(), key("pk_1"))
        .await
        .unwrap();
    let id = fixture.create("Nightly job", every(60)).await;
    assert_eq!(find("pk_1", "nightly-job").unwrap().id, id);
    assert_eq!(find("pk_1", "weekly"), Err(SlugRejection::Unknown));
    fixture
        .engine
        .set_ping_key(by(), key("pk_2"))
        .await
        .unwrap();
    assert_eq!(find("pk_1", "nightly-job"), Err(SlugRejection::UnknownKey));
    let fixture = fixture.restart(secs(1)).await;
    assert_eq!(fixture.engine.ping_key(), Some(key("pk_2")));
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn no_heartbeat_takes_the_slug_of_another() {
    let fixture = Fixture::start().await;
    let rename = async |fixture: &Fixture, from: &str, to: &str| {
        let draft = named(to);
        let saved = fixture
            .engine
            .update_heartbeat(by(), from, None, |_| Ok(draft), None, None);
        saved.await.map(|saved| saved.spec.name.to_string())
    };
    fixture.create("db backup", every(60)).await;
    fixture.create("web", every(60)).await;
    let draft = HeartbeatDraft {
        severity: Some("foo".to_owned()),
        ..named("DB.backup")
    };
    let token = token_of("another");
    let added = fixture.engine.create_heartbeat(by(), draft, token).await;
    assert_eq!(
        added.unwrap_err().to_string().lines().collect::<Vec<_>>(),
        [
            "severity: `foo` is not a valid severity; use critical, warning or info",
            "name: `DB.backup` has the same ping URL slug (`db-backup`) as heartbeat `db \
             backup`; choose a name that differs in more than case, spaces and punctuation",
        ],
        "the slug conflict is reported with the other problems"
    );
    let edited = rename(&fixture, "web", "db_backup").await.unwrap_err();
    assert!(
        edited.to_string().contains("heartbeat `db backup`"),
        "{edited}"
    );
    let same = rename(&fixture, "web", "db backup").await.unwrap_err();
    assert_matches!(same, CommandError::Exists { .. }, "{same}");
    assert_eq!(
        rename(&fixture, "db backup", "db.backup").await.unwrap(),
        "db.backup",
        "a heartbeat does not conflict with its own slug"
    );
    rename(&fixture, "db.backup", "db dump").await.unwrap();
    assert_eq!(
        rename(&fixture, "web", "db.backup").await.unwrap(),
        "db.backup",
        "the slug is available again"
    );
    fixture.stop().await;
}

#[tokio::test(start_paused = true)]
async fn existing_duplicate_slugs_remain_until_one_is_renamed() {
    let fixture = Fixture::start().await;
    let key = PingKeyRecord {
        digest: token::digest("pk_1"),
        sealed: Vec::new(),
        project: Default::default(),
    };
    fixture.engine.set_ping_key(by(), key).await.unwrap();
    let first = fixture.create("db backup", every(60)).await;
    let other = fixture.create("other", every(60)).await;
    let mut stored = (*fixture.engine.heartbeat("other").unwrap()).clone();
    stored.spec.name = Name::parse("db.backup").unwrap();
    let before = vec![Change::PutHeartbeat(Box::new(stored))];
    fixture.stores.state.commit(before).await.unwrap();
    let fixture = fixture.restart(secs(1)).await;
    let find = || fixture.engine.find_slug("pk_1", "db-backup");
    assert_eq!(find(), Err(SlugRejection::Ambiguous));
    let update = async |draft: HeartbeatDraft| {
        let saved =
            fixture
                .engine
                .update_heartbeat(by(), "db.backup", None, |_| Ok(draft), None, None);
        saved.await.unwrap()
    };
    let slower = HeartbeatDraft {
        every: Some(secs(90)),
        ..named("db.backup")
    };
    update(slower).await;
    assert_eq!(find(), Err(SlugRejection::Ambiguous));
    let renamed = update(named("db dump"));
    assert_eq!(renamed.await.id, other);
    assert_eq!(find().unwrap().id, first);
    fixture.stop().await;
}

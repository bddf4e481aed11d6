//! Tests of write fencing in PostgreSQL, which must not depend on the leaders' clocks.

use vigilmon_common::cluster::Member;
use vigilmon_tests::database::Database;

use super::fixture::Leader;
use super::samples::{self, DAY_START, EPOCH};
use crate::{Change, HistoryNo, StoreError};

/// An SQL condition that selects the state store's newest claim.
const NEWEST: &str = "line = 0 AND no = (SELECT max(no) FROM vigilmon.claim WHERE line = 0)";

async fn take_over(database: &Database, name: &str) -> Leader {
    database.sql("UPDATE vigilmon.leader SET until = 'epoch'");
    Leader::start(database, name).await
}

async fn set(leader: &Leader, revision: u64) -> Result<u64, StoreError> {
    let commit = leader
        .stores
        .state
        .commit(vec![Change::SetRevision(revision)]);
    Ok(commit.await?.0)
}

#[tokio::test]
async fn a_former_leader_cannot_write_even_if_its_lease_looks_valid() {
    let database = Database::create();
    let first = Leader::start(&database, "a").await;
    let commit = set(&first, 1).await.unwrap();
    let second = take_over(&database, "b").await;
    assert!(set(&first, 2).await.is_err());
    take_over(&database, "c").await;
    assert!(
        second
            .stores
            .history
            .append(&[samples::up(1, 1, DAY_START)])
            .await
            .is_err()
    );

    let last = take_over(&database, "d").await;
    let state = last.stores.state.load().await.unwrap();
    assert_eq!(
        (state.revision, state.commit.0, state.epoch),
        (1, commit, EPOCH)
    );
    assert_eq!(last.stores.history.last(), HistoryNo(0));
}

#[tokio::test]
async fn a_write_whose_response_was_lost_counts_as_committed() {
    let database = Database::create();
    let leader = Leader::start(&database, "a").await;
    // Simulate a first attempt that committed before its connection broke.
    database.sql(&format!(
        "INSERT INTO vigilmon.claim SELECT line, no + 1, term, upto + 1 FROM vigilmon.claim WHERE {NEWEST};
         SELECT pg_terminate_backend(pid) FROM pg_stat_activity
          WHERE datname = current_database() AND application_name = 'vigilmon'"
    ));
    assert_eq!(set(&leader, 1).await, Ok(1));
    assert_eq!(
        leader.stores.state.load().await.unwrap().revision,
        0,
        "the commit is not written again"
    );
    assert_eq!(set(&leader, 2).await, Ok(2));
}

#[tokio::test]
async fn a_lost_commit_that_only_the_former_leader_knows_begins_one_new_epoch() {
    let database = Database::create();
    let first = Leader::start(&database, "a").await;
    set(&first, 1).await.unwrap();
    database.sql(&format!("DELETE FROM vigilmon.claim WHERE {NEWEST}"));
    let second = take_over(&database, "b").await;
    assert!(
        set(&first, 2).await.is_err(),
        "the same commit number from another term is rejected"
    );

    assert_eq!(first.membership.read().await.unwrap().lease.holder, None);
    let third = Leader::start(&database, "c").await;
    assert_ne!(third.stores.state.load().await.unwrap().epoch, EPOCH);
    for former in [first, second] {
        assert!(
            former
                .membership
                .read()
                .await
                .unwrap()
                .lease
                .holder
                .is_some()
        );
    }
}

#[tokio::test]
async fn a_lease_and_members_from_a_clock_that_was_ahead_expire_normally() {
    let database = Database::create();
    let leader = Leader::start(&database, "a").await;
    let membership = &leader.membership;
    let announce = async |name: &str| {
        let mut member = Member::default();
        member.identity.name = name.to_owned();
        membership.announce(&member, DAY_START).await.unwrap();
    };
    let shift = |by: &str| {
        database.sql(&format!(
            "UPDATE vigilmon.leader SET until = until + interval '{by}';
             UPDATE vigilmon.member SET seen = seen + interval '{by}'"
        ))
    };
    announce("a").await;
    shift("2 years");
    announce("b").await;
    let is_kept = "SELECT count(*) FROM vigilmon.leader l JOIN vigilmon.member m USING (name)
         WHERE l.until > m.seen";
    assert_eq!(database.sql(is_kept), "1", "a running leader can renew");

    shift("-1 minute");
    let cluster = membership.read().await.unwrap();
    assert_eq!((cluster.lease.holder, cluster.running), (None, 0));
}

#[tokio::test]
async fn claims_and_connections_are_bounded() {
    let database = Database::create();
    let leader = Leader::start(&database, "a").await;
    let result = [samples::up(1, 1, DAY_START)];
    for _ in 0..2100 {
        leader.stores.history.append(&result).await.unwrap();
    }
    let sizes = (0..50).map(|_| leader.stores.history.size());
    futures_util::future::try_join_all(sizes).await.unwrap();
    assert_eq!(
        database.sql("SELECT min(no) FROM vigilmon.claim WHERE line = 1"),
        "1000"
    );
    let connections = "SELECT count(*) <= 8 FROM pg_stat_activity
        WHERE datname = current_database() AND application_name = 'vigilmon'";
    assert_eq!(database.sql(connections), "t");

    // Replay reads pages from the database, then the groups in memory.
    let next = take_over(&database, "b").await;
    next.stores.history.append(&result).await.unwrap();
    let groups = next
        .stores
        .history
        .replay(HistoryNo(0), usize::MAX)
        .await
        .unwrap();
    assert!(groups.iter().map(|group| group.no.0).eq(1..=2101));
}

//! Conformance tests of stored heartbeat pings.

use std::time::Duration;

use vigilmon_common::heartbeat::Ping;

use super::super::fixture::Fixture;
use super::super::samples;
use super::on_every_engine;
use crate::{StoreError, StoredPing};

on_every_engine! {
    pings_are_replayed_in_order_from_the_middle_of_a_group
    the_last_pings_of_a_heartbeat_are_read_newest_first
    the_ring_keeps_100_pings_even_if_one_group_wraps_around
    bodies_are_kept_until_they_are_dropped
    a_group_without_pings_drops_bodies
    log_truncation_removes_whole_groups_and_keeps_the_newest
    pings_of_a_removed_heartbeat_are_gone
    concurrent_pings_and_results_are_all_stored
    a_closed_store_rejects_pings
}

/// Appends a group of pings for one heartbeat. `numbers` are both their global and per-heartbeat
/// numbers.
async fn append(fixture: &Fixture, heartbeat: u64, numbers: std::ops::RangeInclusive<u64>) {
    let pings = numbers.map(|n| samples::stored_ping(heartbeat, n, n));
    let stored = fixture.stores.history.append_pings(pings.collect(), vec![]);
    stored.await.unwrap();
}

async fn pings_of(fixture: &Fixture, heartbeat: u64) -> Vec<Ping> {
    let history = &fixture.stores.history;
    let read = history.pings(samples::monitor_id(heartbeat), usize::MAX);
    read.await.unwrap()
}

async fn replayed(fixture: &Fixture, after: u64, limit: usize) -> Vec<u64> {
    let pings = fixture
        .stores
        .history
        .replay_pings(after, limit)
        .await
        .unwrap();
    pings.iter().map(|ping| ping.seq).collect()
}

async fn body(fixture: &Fixture, seq: u64) -> Option<String> {
    let body = fixture.stores.history.ping_body(seq).await.unwrap();
    body.map(|body| String::from_utf8(body.to_vec()).unwrap())
}

async fn pings_are_replayed_in_order_from_the_middle_of_a_group(fixture: &mut Fixture) {
    assert_eq!(fixture.stores.history.last_ping(), 0);
    assert!(replayed(fixture, 0, 9).await.is_empty());
    for numbers in [1..=3, 4..=4, 5..=9] {
        append(fixture, 1, numbers).await;
    }
    assert_eq!(fixture.stores.history.last_ping(), 9);
    fixture.reopen().await;
    assert_eq!(fixture.stores.history.last_ping(), 9);
    let all = (1..=9).collect::<Vec<_>>();
    assert_eq!(replayed(fixture, 0, usize::MAX).await, all);
    for after in 0..=10 {
        let later: Vec<_> = (after + 1..=9).collect();
        assert_eq!(replayed(fixture, after, usize::MAX).await, later);
        let two: Vec<_> = later.into_iter().take(2).collect();
        assert_eq!(replayed(fixture, after, 2).await, two);
    }
    assert!(replayed(fixture, 0, 0).await.is_empty());
    assert!(replayed(fixture, u64::MAX, 1).await.is_empty());
    let history = &fixture.stores.history;
    let expected: Vec<_> = (1..=9).map(|n| samples::ping(1, n, n)).collect();
    assert_eq!(history.replay_pings(0, 9).await.unwrap(), expected);
}

async fn the_last_pings_of_a_heartbeat_are_read_newest_first(fixture: &mut Fixture) {
    let mixed = (1..=20).map(|seq| samples::stored_ping(seq % 2, seq, seq.div_ceil(2)));
    let stored = fixture.stores.history.append_pings(mixed.collect(), vec![]);
    stored.await.unwrap();
    for _ in 0..2 {
        let odd: Vec<_> = (1..=20).rev().filter(|seq| seq % 2 == 1).collect();
        let odd = odd
            .iter()
            .map(|seq| samples::ping(1, *seq, seq.div_ceil(2)));
        let odd: Vec<_> = odd.collect();
        assert_eq!(pings_of(fixture, 1).await, odd);
        let history = &fixture.stores.history;
        let three = history.pings(samples::monitor_id(1), 3).await.unwrap();
        assert_eq!(three, odd[..3]);
        assert_eq!(pings_of(fixture, 0).await.len(), 10);
        assert!(pings_of(fixture, 2).await.is_empty());
        fixture.reopen().await;
    }
}

async fn the_ring_keeps_100_pings_even_if_one_group_wraps_around(fixture: &mut Fixture) {
    append(fixture, 1, 1..=70).await;
    append(fixture, 2, 71..=71).await;
    append(fixture, 1, 72..=150).await;
    let newest: Vec<_> = (72..=150).rev().collect();
    let numbers = |pings: Vec<Ping>| pings.iter().map(|p| p.n).collect::<Vec<_>>();
    let expected: Vec<_> = newest.into_iter().chain((51..=70).rev()).collect();
    assert_eq!(
        numbers(pings_of(fixture, 1).await),
        expected,
        "ping 71 belongs to another heartbeat"
    );
    append(fixture, 1, 151..=600).await;
    for _ in 0..2 {
        let last: Vec<_> = (501..=600).rev().collect();
        assert_eq!(numbers(pings_of(fixture, 1).await), last);
        assert_eq!(numbers(pings_of(fixture, 2).await), [71]);
        fixture.reopen().await;
    }
    assert_eq!(
        replayed(fixture, 0, usize::MAX).await.len(),
        600,
        "the log contains all pings"
    );
}

async fn bodies_are_kept_until_they_are_dropped(fixture: &mut Fixture) {
    append(fixture, 1, 1..=3).await;
    let mut pings: Vec<_> = (4..=6).map(|n| samples::stored_ping(1, n, n)).collect();
    pings[1].body = None;
    pings[2].body = Some(bytes::Bytes::new());
    // Drop an earlier body and one that is added by the same call.
    let history = &fixture.stores.history;
    history.append_pings(pings, vec![2, 4, 99]).await.unwrap();
    for _ in 0..2 {
        assert_eq!(body(fixture, 1).await.as_deref(), Some("1"));
        assert_eq!(body(fixture, 2).await, None);
        assert_eq!(body(fixture, 3).await.as_deref(), Some("3"));
        assert_eq!(body(fixture, 4).await, None);
        assert_eq!(body(fixture, 5).await, None);
        assert_eq!(body(fixture, 6).await.as_deref(), Some(""));
        fixture.reopen().await;
    }
    assert_eq!(
        pings_of(fixture, 1).await.len(),
        6,
        "the pings are retained"
    );
}

async fn a_group_without_pings_drops_bodies(fixture: &mut Fixture) {
    append(fixture, 1, 1..=3).await;
    let history = &fixture.stores.history;
    history.append_pings(vec![], vec![1, 2]).await.unwrap();
    history.append_pings(vec![], vec![]).await.unwrap();
    assert_eq!(history.last_ping(), 3);
    fixture.reopen().await;
    assert_eq!(body(fixture, 2).await, None);
    assert_eq!(body(fixture, 3).await.as_deref(), Some("3"));
    assert_eq!(replayed(fixture, 0, 9).await, [1, 2, 3]);
}

async fn log_truncation_removes_whole_groups_and_keeps_the_newest(fixture: &mut Fixture) {
    for numbers in [1..=3, 4..=6, 7..=9, 12..=14] {
        append(fixture, 1, numbers).await;
    }
    let forget = async |fixture: &Fixture, up_to| {
        fixture.stores.history.forget_pings(up_to).await.unwrap();
        replayed(fixture, 0, usize::MAX).await
    };
    assert_eq!(forget(fixture, 0).await.first(), Some(&1));
    assert_eq!(
        forget(fixture, 2).await.first(),
        Some(&1),
        "ping 3 is still needed"
    );
    assert_eq!(forget(fixture, 7).await, [7, 8, 9, 12, 13, 14]);
    fixture.reopen().await;
    assert_eq!(replayed(fixture, 7, 2).await, [8, 9]);
    assert_eq!(forget(fixture, 10).await, [12, 13, 14]);
    assert_eq!(forget(fixture, u64::MAX).await, [12, 13, 14]);
    fixture.reopen().await;
    assert_eq!(
        fixture.stores.history.last_ping(),
        14,
        "the last sequence number is retained"
    );
    assert_eq!(replayed(fixture, 13, 9).await, [14]);
    append(fixture, 1, 15..=15).await;
    assert_eq!(forget(fixture, 14).await, [15]);
    assert_eq!(
        pings_of(fixture, 1).await.len(),
        13,
        "the heartbeat keeps its recent pings"
    );
    assert_eq!(body(fixture, 1).await.as_deref(), Some("1"));
}

async fn pings_of_a_removed_heartbeat_are_gone(fixture: &mut Fixture) {
    append(fixture, 1, 1..=120).await;
    append(fixture, 2, 121..=130).await;
    let first = samples::monitor_id(1);
    let history = &fixture.stores.history;
    history.remove_pings(first, vec![119, 120]).await.unwrap();
    history.remove_pings(first, vec![]).await.unwrap();
    for _ in 0..2 {
        assert!(pings_of(fixture, 1).await.is_empty());
        assert_eq!(body(fixture, 120).await, None);
        assert_eq!(body(fixture, 121).await.as_deref(), Some("121"));
        assert_eq!(pings_of(fixture, 2).await.len(), 10);
        fixture.reopen().await;
    }
    assert_eq!(
        replayed(fixture, 118, 2).await,
        [119, 120],
        "the log is unchanged"
    );
    append(fixture, 1, 131..=131).await;
    assert_eq!(pings_of(fixture, 1).await, [samples::ping(1, 131, 131)]);
}

async fn concurrent_pings_and_results_are_all_stored(fixture: &mut Fixture) {
    let history = &fixture.stores.history;
    let results = (0..100).map(|n| {
        let at = samples::DAY_START + Duration::from_secs(n);
        let history = history.clone();
        async move { history.append(&[samples::up(n, 1, at)]).await }
    });
    let pings = async {
        for n in 1..=100 {
            let ping: Vec<StoredPing> = vec![samples::stored_ping(n % 7, n, n)];
            history.append_pings(ping, vec![]).await.unwrap();
            history.forget_pings(n / 2).await.unwrap();
        }
    };
    let (numbers, ()) = tokio::join!(futures_util::future::try_join_all(results), pings);
    assert_eq!(numbers.unwrap().len(), 100);
    fixture.reopen().await;
    assert_eq!(fixture.stores.history.last().0, 100);
    let left: Vec<_> = (51..=100).collect();
    assert_eq!(replayed(fixture, 0, usize::MAX).await, left);
}

async fn a_closed_store_rejects_pings(fixture: &mut Fixture) {
    fixture.stores.close().await.unwrap();
    let closed = StoreError::Closed { store: "history" };
    let history = &fixture.stores.history;
    let pings = vec![samples::stored_ping(1, 1, 1)];
    assert_eq!(
        history.append_pings(pings, vec![]).await,
        Err(closed.clone())
    );
    assert_eq!(history.forget_pings(1).await, Err(closed.clone()));
    let first = samples::monitor_id(1);
    assert_eq!(history.pings(first, 1).await, Err(closed.clone()));
    assert_eq!(history.remove_pings(first, vec![]).await, Err(closed));
}

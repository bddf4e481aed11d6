//! Conformance tests of the state store.

use std::assert_matches;
use std::collections::BTreeSet;

use vigilmon_common::heartbeat;
use vigilmon_common::id::{Epoch, ProjectId, StatusPageId};
use vigilmon_common::maintenance::LogChange;
use vigilmon_common::project::quota::EmailCount;
use vigilmon_common::status_page::notice::{Impact, PageDetails, PostDetails};
use vigilmon_common::status_page::subscriber::Subscribers;

use super::super::fixture::Fixture;
use super::super::samples::{self, EPOCH};
use super::on_every_engine;
use crate::{Change, CommitNo, HistoryNo, StoreError};

on_every_engine! {
    a_new_store_is_empty_and_has_its_epoch
    records_persist_until_removed
    a_commit_is_atomic_and_its_last_write_wins
    an_email_count_is_removed_with_its_project
    subscribers_are_stored_per_page_until_they_are_cleared
    commits_are_numbered_over_reopens
    concurrent_commits_are_all_stored
    a_large_record_grows_and_shrinks
    an_open_incident_is_stored_once_and_loaded_with_its_monitor
    heartbeat_records_persist_until_removed
    an_open_incident_is_loaded_with_its_heartbeat
}

async fn a_new_store_is_empty_and_has_its_epoch(fixture: &mut Fixture) {
    let state = fixture.state().await;
    assert_eq!(state.epoch, EPOCH);
    assert_eq!(state.commit, CommitNo(0));
    assert!(state.monitors.is_empty());
    assert_eq!(fixture.stores.history.last(), HistoryNo(0));
    let replayed = fixture
        .stores
        .history
        .replay(HistoryNo(0), 10)
        .await
        .unwrap();
    assert!(replayed.is_empty());
}

async fn records_persist_until_removed(fixture: &mut Fixture) {
    let incident = samples::incident(1, 10);
    let [revision, identity] = samples::maintenance_records();
    let post = PostDetails {
        notice: 1,
        title: Some("Orders".to_owned()),
        impacts: (1..=3).map(samples::monitor_id).zip(Impact::ALL).collect(),
        is_follow_up: true,
        edited_at: Some(incident.started_at),
        started_at: Some(incident.started_at.moved(-1)),
    };
    let details = PageDetails {
        website: "https://example.com".to_owned(),
        footer: "Support".to_owned(),
        response_times: true,
        posts: [(2, post)].into(),
    };
    let puts = vec![
        Change::PutMonitor(Box::new(samples::monitor(1))),
        Change::PutMonitor(Box::new(samples::monitor(2))),
        Change::PutDurable(
            samples::monitor_id(1),
            Box::new(samples::durable(1, Some(incident.clone()))),
        ),
        Change::PutIncident(Box::new(incident.clone())),
        Change::PutOutboxEntry(Box::new(samples::outbox_entry(1))),
        Change::PutChannel(Box::new(samples::channel(1))),
        Change::PutRoute(Box::new(samples::route(1))),
        Change::PutSilence(Box::new(samples::silence(1))),
        Change::Maintenance(LogChange::Put(revision.clone())),
        Change::Maintenance(LogChange::Put(identity.clone())),
        Change::PutStatusPage(Box::new(samples::status_page(1))),
        Change::PutPageDetails(samples::status_page(1).id, Box::new(details.clone())),
        Change::PutPost(samples::status_page(1).id, Box::new(samples::post(1))),
        Change::PutPost(samples::status_page(1).id, Box::new(samples::post(2))),
        Change::PutRegion(samples::region_record(1)),
        Change::PutAgent(samples::agent(1)),
        Change::PutAgentToken(samples::agent_token(1)),
        Change::PutApiToken(samples::api_token(1)),
        Change::PutGeneration("region_lost:us-east".to_owned(), 3),
        Change::SetRevision(12),
        Change::SetApplied(HistoryNo(0)),
    ];
    fixture.stores.state.commit(puts).await.unwrap();
    fixture.reopen().await;
    let state = fixture.state().await;
    assert_eq!(
        state.monitors[&samples::monitor_id(1)].expand(),
        samples::monitor(1)
    );
    assert_eq!(
        state.monitors[&samples::monitor_id(2)].expand(),
        samples::monitor(2)
    );
    let durable = samples::durable(1, Some(incident.clone()));
    assert_eq!(state.durables[&samples::monitor_id(1)], durable);
    assert_eq!(state.incidents[&incident.id], incident);
    assert_eq!(state.outbox[&1], samples::outbox_entry(1));
    let channel = samples::channel(1);
    assert_eq!(state.channels[&channel.id], channel);
    let route = samples::route(1);
    assert_eq!(state.routes[&route.id], route);
    let silence = samples::silence(1);
    assert_eq!(state.silences[&silence.id], silence);
    assert!(state.maintenance.values().eq([&revision, &identity]));
    let page = samples::status_page(1);
    assert_eq!(state.status_pages[&page.id], page);
    assert_eq!(state.page_details[&page.id], details);
    assert_eq!(state.posts[&(page.id, 2)], samples::post(2));
    assert_eq!(
        state.regions[&samples::region(1)],
        samples::region_record(1)
    );
    assert_eq!(state.agents[&samples::agent_id(1)], samples::agent(1));
    let (agent_token, api_token) = (samples::agent_token(1), samples::api_token(1));
    assert_eq!(state.agent_tokens[&agent_token.id], agent_token);
    assert_eq!(state.api_tokens[&api_token.id], api_token);
    assert_eq!(state.generations["region_lost:us-east"], 3);
    assert_eq!(state.revision, 12);

    let removals = vec![
        Change::RemoveMonitor(samples::monitor_id(1)),
        Change::RemoveIncident(incident.id),
        Change::RemoveOutboxEntry(1),
        Change::RemoveChannel(channel.id),
        Change::RemoveRoute(route.id),
        Change::RemoveSilence(silence.id),
        Change::Maintenance(LogChange::Remove(revision.key())),
        Change::RemovePost(page.id, 1),
        Change::RemoveStatusPage(page.id),
        Change::RemoveRegion(samples::region(1)),
        Change::RemoveAgent(samples::agent_id(1)),
        Change::RemoveAgentToken(agent_token.id),
        Change::RemoveApiToken(api_token.id),
        Change::SetEpoch(Epoch::from_bytes([1; 16])),
    ];
    fixture.stores.state.commit(removals).await.unwrap();
    fixture.reopen().await;
    let state = fixture.state().await;
    assert_eq!(state.monitors.len(), 1);
    assert!(state.durables.is_empty() && state.incidents.is_empty() && state.outbox.is_empty());
    assert!(state.channels.is_empty() && state.routes.is_empty() && state.regions.is_empty());
    assert!(state.silences.is_empty() && state.status_pages.is_empty());
    assert!(state.page_details.is_empty());
    assert!(state.maintenance.values().eq([&identity]));
    assert_eq!(
        state.posts.len(),
        1,
        "the other post stays until it is removed"
    );
    assert!(state.agents.is_empty() && state.agent_tokens.is_empty());
    assert!(state.api_tokens.is_empty());
    assert_eq!(state.epoch, Epoch::from_bytes([1; 16]));
}

async fn subscribers_are_stored_per_page_until_they_are_cleared(fixture: &mut Fixture) {
    let now = samples::DAY_START;
    let mut subscribers = Subscribers::new();
    for (n, address) in (1..).zip(["a@example.com", "büro+x@bücher.example"]) {
        let changes = subscribers.subscribe(address.parse().unwrap(), [n; 16], now);
        for change in changes.unwrap() {
            subscribers.apply(change);
        }
    }
    for change in subscribers.confirm(2, now) {
        subscribers.apply(change);
    }
    let [first, second] = [1, 2].map(|n| StatusPageId::from_bytes([n; 16]));
    for page in [first, second] {
        let changes = subscribers.clone().into_changes();
        let changes = changes.map(|it| Change::Subscriber(page, it)).collect();
        fixture.stores.state.commit(changes).await.unwrap();
    }
    let removals = subscribers.clear().map(|it| Change::Subscriber(first, it));
    let removals = removals.collect();
    fixture.stores.state.commit(removals).await.unwrap();
    fixture.reopen().await;
    let stored = Vec::from_iter(fixture.state().await.subscribers);
    assert_eq!(stored, [(second, subscribers)]);
}

async fn a_commit_is_atomic_and_its_last_write_wins(fixture: &mut Fixture) {
    let mut second = samples::outbox_entry(1);
    second.attempts = 99;
    let changes = vec![
        Change::PutOutboxEntry(Box::new(samples::outbox_entry(1))),
        Change::PutOutboxEntry(Box::new(samples::outbox_entry(2))),
        Change::PutOutboxEntry(Box::new(second.clone())),
        Change::RemoveOutboxEntry(2),
    ];
    fixture.stores.state.commit(changes).await.unwrap();
    fixture.reopen().await;
    let entries = fixture.state().await.outbox;
    let entries: Vec<_> = entries.into_values().collect();
    assert_eq!(entries, [second]);
    assert_eq!(fixture.stores.state.outbox().await.unwrap(), entries);
}

async fn an_email_count_is_removed_with_its_project(fixture: &mut Fixture) {
    let [kept, removed] = [1, 2].map(|n| ProjectId::from_bytes([n; 16]));
    let count = EmailCount {
        day: samples::DAY_START,
        sent: 7,
    };
    let puts = [kept, removed].map(|id| Change::PutEmailCount(id, count));
    fixture.stores.state.commit(puts.into()).await.unwrap();
    let removal = vec![Change::RemoveProject(removed)];
    fixture.stores.state.commit(removal).await.unwrap();
    fixture.reopen().await;
    assert_eq!(fixture.state().await.email_counts, [(kept, count)].into());
}

async fn commits_are_numbered_over_reopens(fixture: &mut Fixture) {
    for expected in 1..=4 {
        let no = fixture.stores.state.commit(Vec::new()).await.unwrap();
        assert_eq!(no, CommitNo(expected));
        fixture.reopen().await;
        assert_eq!(fixture.state().await.commit, no);
    }
}

async fn concurrent_commits_are_all_stored(fixture: &mut Fixture) {
    let commit = |n| {
        let state = fixture.stores.state.clone();
        async move {
            state
                .commit(vec![Change::PutOutboxEntry(Box::new(
                    samples::outbox_entry(n),
                ))])
                .await
        }
    };
    let numbers = futures_util::future::try_join_all((0..300).map(commit))
        .await
        .unwrap();
    let distinct: BTreeSet<_> = numbers.into_iter().collect();
    assert_eq!(distinct, (1..=300).map(CommitNo).collect());
    fixture.reopen().await;
    assert_eq!(fixture.state().await.outbox.len(), 300);
}

async fn a_large_record_grows_and_shrinks(fixture: &mut Fixture) {
    for size in [10, 100_000, 40_000, 16 * 1024, 200_000, 5] {
        let incident = samples::incident(1, size);
        let put = Change::PutIncident(Box::new(incident.clone()));
        fixture.stores.state.commit(vec![put]).await.unwrap();
        assert_eq!(fixture.state().await.incidents[&incident.id], incident);
        fixture.reopen().await;
        assert_eq!(fixture.state().await.incidents[&incident.id], incident);
    }
    let big = Change::PutIncident(Box::new(samples::incident(1, 100_000)));
    fixture.stores.state.commit(vec![big]).await.unwrap();
    let removal = Change::RemoveIncident(samples::incident_id(1));
    fixture.stores.state.commit(vec![removal]).await.unwrap();
    fixture.reopen().await;
    assert!(fixture.state().await.incidents.is_empty());
}

async fn an_open_incident_is_stored_once_and_loaded_with_its_monitor(fixture: &mut Fixture) {
    let first = samples::incident(1, 1);
    let durable = samples::durable(1, Some(first.clone()));
    let changes = vec![
        Change::PutDurable(samples::monitor_id(1), Box::new(durable)),
        Change::PutIncident(Box::new(first)),
    ];
    fixture.stores.state.commit(changes).await.unwrap();
    let changed = samples::incident(1, 50);
    let change = Change::PutIncident(Box::new(changed.clone()));
    fixture.stores.state.commit(vec![change]).await.unwrap();
    fixture.reopen().await;
    let state = fixture.state().await;
    assert_eq!(
        state.durables[&samples::monitor_id(1)].incidents.open,
        Some(changed)
    );

    let removal = Change::RemoveIncident(samples::incident_id(1));
    fixture.stores.state.commit(vec![removal]).await.unwrap();
    let error = fixture.stores.state.load().await.unwrap_err();
    assert_matches!(error, StoreError::Unreadable { .. });
}

async fn heartbeat_records_persist_until_removed(fixture: &mut Fixture) {
    let state = fixture.state().await;
    assert_eq!(
        (
            state.last_applied_ping,
            state.intake_available_at,
            state.ping_key
        ),
        (0, None, None)
    );
    // The checkpoints must refer to stored pings.
    let pings = vec![samples::stored_ping(1, 77, 1)];
    fixture
        .stores
        .history
        .append_pings(pings, vec![])
        .await
        .unwrap();
    let puts = vec![
        Change::PutHeartbeat(Box::new(samples::heartbeat(1))),
        Change::PutHeartbeat(Box::new(samples::heartbeat(2))),
        Change::PutHeartbeatDurable(
            samples::monitor_id(1),
            Box::new(samples::heartbeat_durable(1, None)),
        ),
        Change::PutHeartbeatDurable(samples::monitor_id(2), Box::default()),
        Change::PutMonitor(Box::new(samples::monitor(3))),
        Change::SetPinged(77),
        Change::SetAlive(samples::DAY_START),
        Change::PutPingKey(samples::ping_key()),
    ];
    fixture.stores.state.commit(puts).await.unwrap();
    fixture.reopen().await;
    let state = fixture.state().await;
    let (first, second) = (samples::monitor_id(1), samples::monitor_id(2));
    assert_eq!(state.heartbeats[&first], samples::heartbeat(1));
    assert_eq!(state.heartbeats[&second], samples::heartbeat(2));
    let durable = samples::heartbeat_durable(1, None);
    assert_eq!(state.heartbeat_durables[&first], durable);
    let empty = heartbeat::Durable::default();
    assert_eq!(state.heartbeat_durables[&second], empty);
    assert_eq!(state.last_applied_ping, 77);
    assert_eq!(state.intake_available_at, Some(samples::DAY_START));
    assert_eq!(state.ping_key, Some(samples::ping_key()));
    assert_eq!(state.monitors.len(), 1);

    let removal = vec![Change::RemoveHeartbeat(first)];
    fixture.stores.state.commit(removal).await.unwrap();
    fixture.reopen().await;
    let state = fixture.state().await;
    let left: Vec<_> = state.heartbeats.into_keys().collect();
    assert_eq!(left, [second]);
    let left: Vec<_> = state.heartbeat_durables.into_keys().collect();
    assert_eq!(left, [second]);
    assert_eq!(state.monitors.len(), 1, "the monitor is not removed");
}

async fn an_open_incident_is_loaded_with_its_heartbeat(fixture: &mut Fixture) {
    // The heartbeat's durable state must not be ahead of the stored pings.
    let pings = vec![samples::stored_ping(1, 5, 1)];
    fixture
        .stores
        .history
        .append_pings(pings, vec![])
        .await
        .unwrap();
    let first = samples::incident(1, 1);
    let durable = samples::heartbeat_durable(1, Some(first.clone()));
    let changes = vec![
        Change::PutHeartbeatDurable(samples::monitor_id(1), Box::new(durable.clone())),
        Change::PutIncident(Box::new(first)),
    ];
    fixture.stores.state.commit(changes).await.unwrap();
    let changed = samples::incident(1, 50);
    let change = Change::PutIncident(Box::new(changed.clone()));
    fixture.stores.state.commit(vec![change]).await.unwrap();
    fixture.reopen().await;
    let state = fixture.state().await;
    let mut expected = durable;
    expected.incidents.open = Some(changed);
    assert_eq!(state.heartbeat_durables[&samples::monitor_id(1)], expected);

    let removal = Change::RemoveIncident(samples::incident_id(1));
    fixture.stores.state.commit(vec![removal]).await.unwrap();
    let error = fixture.stores.state.load().await.unwrap_err();
    assert_matches!(error, StoreError::Unreadable { .. });
}

//! Tests of creating backups from either backend, restoring them, and rejecting corrupt ones.

use std::fs;
use std::path::Path;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use vigilmon_common::fleet::system::{self, Cause};
use vigilmon_common::id::{Epoch, ProjectId};
use vigilmon_common::incident::{IncidentLog, Resolution, Subject};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::fixture::{Fixture, open_directory};
use super::samples;
use crate::backup::RestoreError;
use crate::{Change, Entry, HistoryNo, HistoryRecord, PendingId, Plain, State, Stores, backup};

const NEW_EPOCH: Epoch = Epoch::from_bytes([9; 16]);
const SECOND: Duration = Duration::from_secs(1);

pub(super) async fn backup_of(stores: &Stores, now: Time, pings_until: Time) -> Vec<u8> {
    let stream = backup::stream(stores.clone(), now, pings_until).await;
    stream.unwrap().try_concat().await.unwrap()
}

/// Commits one record of each type, writes a backup to `path`, and returns the state.
async fn write_sample_backup(fixture: &Fixture, path: &Path) -> State {
    let incident = samples::incident(1, 40_000);
    let durable = samples::durable(1, Some(incident.clone()));
    let heartbeat_state = samples::heartbeat_durable(2, Some(incident.clone()));
    let puts = vec![
        Change::PutMonitor(Box::new(samples::monitor(1))),
        Change::PutIncident(Box::new(incident)),
        Change::PutDurable(samples::monitor_id(1), Box::new(durable)),
        Change::PutHeartbeat(Box::new(samples::heartbeat(1))),
        Change::PutHeartbeat(Box::new(samples::heartbeat(2))),
        Change::PutHeartbeatDurable(samples::monitor_id(2), Box::new(heartbeat_state)),
        Change::SetPinged(2),
        Change::SetAlive(samples::DAY_START),
        Change::PutPingKey(samples::ping_key()),
        Change::PutOutboxEntry(Box::new(samples::outbox_entry(1))),
        Change::PutChannel(Box::new(samples::channel(1))),
        Change::PutRoute(Box::new(samples::route(1))),
        Change::PutSilence(Box::new(samples::silence(1))),
        Change::PutStatusPage(Box::new(samples::status_page(1))),
        Change::PutPost(samples::status_page(1).id, Box::new(samples::post(1))),
        Change::PutRegion(samples::region_record(1)),
        Change::PutAgent(samples::agent(1)),
        Change::PutAgentToken(samples::agent_token(1)),
        Change::PutApiToken(samples::api_token(1)),
        Change::PutGeneration("region_lost:us-east".to_owned(), 3),
        Change::SetRevision(12),
        Change::Record(HistoryRecord::Audit(samples::audit(1))),
    ];
    fixture.stores.state.commit(puts).await.unwrap();
    fixture
        .stores
        .state
        .commit(samples::accounts())
        .await
        .unwrap();
    let now = Time::from_secs(1000);
    let entries = fixture.stores.state.export().await.unwrap();
    fs::write(path, backup::write(&entries, "1.2.3", now)).unwrap();
    fixture.state().await
}

#[tokio::test]
async fn a_backup_of_either_backend_is_restored_with_a_new_epoch() {
    for fixture in [Fixture::memory().await, Fixture::disk().await] {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("backup");
        let original = write_sample_backup(&fixture, &file).await;
        let read = backup::read(&file, &Plain).unwrap();
        assert_eq!(
            (read.version.as_str(), read.created_at),
            ("1.2.3", Time::from_secs(1000))
        );
        assert_eq!(read.state, original);
        let into = directory.path().join("data");
        let keys = [("secret.key", b"key".to_vec())];
        read.restore(&into, &keys, NEW_EPOCH).unwrap();
        assert_eq!(fs::read(into.join("secret.key")).unwrap(), b"key");

        let (_data, opened) = open_directory(&into).await;
        let opened = opened.unwrap();
        let mut expected = State {
            epoch: NEW_EPOCH,
            applied: HistoryNo(0),
            last_applied_ping: 0,
            // Pings received shortly before the backup may be missing from it.
            intake_available_at: Some(samples::DAY_START - Duration::from_secs(120)),
            ..original
        };
        // Pings are not backed up, so their numbering restarts at 1.
        let heartbeat_state = expected.heartbeat_durables.values_mut().next().unwrap();
        assert!(heartbeat_state.seq > 0 && !heartbeat_state.bodies.is_empty());
        heartbeat_state.seq = 0;
        heartbeat_state.bodies.clear();
        assert_eq!(opened.state, expected);
        let audit = opened
            .stores
            .audit(ProjectId::DEFAULT, (Time::FAR_FUTURE, PendingId::START), 9)
            .await
            .unwrap();
        assert!(audit.is_empty(), "a backup excludes the history");
        opened.stores.close().await.unwrap();
        let again = backup::read(&file, &Plain).unwrap();
        let error = again.restore(&into, &[], NEW_EPOCH).unwrap_err();
        assert!(matches!(error, RestoreError::NotEmpty { .. }), "{error}");
    }
}

#[tokio::test]
async fn verification_rejects_the_same_damaged_records_as_a_restore() {
    let (fixture, directory) = (Fixture::disk().await, tempfile::tempdir().unwrap());
    let file = directory.path().join("backup");
    write_sample_backup(&fixture, &file).await;
    let entries = fixture.stores.state.export().await.unwrap();
    let damages: [fn(&mut Vec<Entry>, usize); 6] = [
        |all, at| drop(all.remove(at)),
        |all, at| all[at].0[5] = u8::MAX,
        |all, at| all[at].0.truncate(7),
        |all, at| all[at].1.clear(),
        |all, at| all[at].1.truncate(3),
        |all, at| all[at].1.push(u8::MAX),
    ];
    for damage in damages {
        let mut rejected = 0;
        for at in 0..entries.len() {
            let mut damaged = entries.clone();
            damage(&mut damaged, at);
            fs::write(&file, backup::write(&damaged, "1", Time::EPOCH)).unwrap();
            let expected = backup::read(&file, &Plain).err().map(|it| it.to_string());
            let verified = backup::verify(&file, &Plain, |_| {});
            assert_eq!(verified.err().map(|it| it.to_string()), expected);
            rejected += usize::from(expected.is_some());
        }
        // Removing a record matters only for the epoch and the open incident.
        assert!(rejected >= 2, "{rejected}");
    }
}

#[tokio::test]
async fn a_large_state_is_streamed_in_several_pieces() {
    let (fixture, directory) = (Fixture::memory().await, tempfile::tempdir().unwrap());
    let puts = (1..=100).map(|n| Change::PutIncident(Box::new(samples::incident(n, 40_000))));
    fixture.stores.state.commit(puts.collect()).await.unwrap();
    let stream = backup::stream(fixture.stores.clone(), Time::EPOCH, Time::EPOCH);
    let pieces: Vec<Vec<u8>> = stream.await.unwrap().try_collect().await.unwrap();
    assert!(pieces.len() > 1);
    let file = directory.path().join("backup");
    fs::write(&file, pieces.concat()).unwrap();
    let read = backup::read(&file, &Plain).unwrap();
    assert_eq!(read.state, fixture.state().await);
}

#[tokio::test]
async fn restore_uses_the_backups_ping_cutoff_as_the_alive_time() {
    let fixture = Fixture::memory().await;
    let directory = tempfile::tempdir().unwrap();
    let alive = samples::DAY_START;
    let changes = vec![Change::SetAlive(alive)];
    fixture.stores.state.commit(changes).await.unwrap();
    for (name, ping_cutoff, expected) in [
        ("before the mark", alive - SECOND, alive - SECOND),
        ("after the mark", alive + SECOND, alive),
    ] {
        let bytes = backup_of(&fixture.stores, alive, ping_cutoff).await;
        let file = directory.path().join("backup");
        fs::write(&file, bytes).unwrap();
        let into = directory.path().join(name);
        let read = backup::read(&file, &Plain).unwrap();
        read.restore(&into, &[], NEW_EPOCH).unwrap();
        let (_data, opened) = open_directory(&into).await;
        assert_eq!(
            opened.unwrap().state.intake_available_at,
            Some(expected),
            "{name}"
        );
    }
}

#[tokio::test]
async fn a_ping_missed_during_a_resolved_downtime_is_not_restored() {
    let fixture = Fixture::memory().await;
    let directory = tempfile::tempdir().unwrap();
    let missed = samples::heartbeat_durable(2, None);
    let miss = missed.unobserved.unwrap();
    let cause = Cause {
        code: ReasonCode::CoordinatorDowntime,
        resource: "coordinator".to_owned(),
        summary: "no ping could be heard".to_owned(),
        affected: vec!["nightly".to_owned()],
        since: miss.downtime.from,
        project: samples::heartbeat(2).project,
    };
    let open = *system::open(
        &mut IncidentLog::default(),
        cause,
        NEW_EPOCH,
        miss.downtime.to,
    );
    let [mut recovered, mut forced] = [open.clone(), open.clone()];
    let ended = miss.downtime.to + SECOND;
    recovered.end(Resolution::Recovered, ended, ended);
    forced.end(Resolution::Forced, ended, ended);
    let mut foreign = recovered.clone();
    if let Subject::System(details) = &mut foreign.subject {
        details.project = ProjectId::from_bytes([77; 16]);
    }
    for (name, incident, expected) in [
        ("open", open, Some(miss)),
        ("over in another project", foreign, Some(miss)),
        ("over", recovered, None),
        ("by hand", forced, Some(miss)),
    ] {
        let durable = Box::new(missed.clone());
        let changes = vec![
            Change::PutHeartbeat(Box::new(samples::heartbeat(2))),
            Change::PutHeartbeatDurable(samples::monitor_id(2), durable),
            Change::PutIncident(Box::new(incident)),
        ];
        fixture.stores.state.commit(changes).await.unwrap();
        let entries = fixture.stores.state.export().await.unwrap();
        let file = directory.path().join("backup");
        fs::write(&file, backup::write(&entries, "1", miss.downtime.to)).unwrap();
        let into = directory.path().join(name);
        let read = backup::read(&file, &Plain).unwrap();
        read.restore(&into, &[], NEW_EPOCH).unwrap();
        let (_data, opened) = open_directory(&into).await;
        let durables = opened.unwrap().state.heartbeat_durables;
        let restored = &durables[&samples::monitor_id(2)];
        assert_eq!(restored.unobserved, expected, "{name}");
        let counted_from = expected.map_or(Some(miss.downtime.to), |_| missed.anchor);
        assert_eq!(restored.anchor, counted_from, "{name}");
    }
}

#[tokio::test]
async fn a_truncated_or_modified_backup_is_rejected() {
    let fixture = Fixture::memory().await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    write_sample_backup(&fixture, &file).await;
    let intact = fs::read(&file).unwrap();
    let steps = (0..intact.len()).step_by(intact.len() / 97);
    for at in steps.chain([intact.len() - 1]) {
        fs::write(&file, &intact[..at]).unwrap();
        assert!(backup::read(&file, &Plain).is_err(), "cut at {at}");
        let mut flipped = intact.clone();
        flipped[at] ^= 0x10;
        fs::write(&file, &flipped).unwrap();
        assert!(backup::read(&file, &Plain).is_err(), "changed at {at}");
    }
    fs::write(&file, [&intact[..], b"more"].concat()).unwrap();
    let longer = backup::read(&file, &Plain);
    assert!(matches!(longer, Err(RestoreError::Damaged { .. })));
    fs::write(&file, "something else").unwrap();
    let other = backup::read(&file, &Plain);
    assert!(matches!(other, Err(RestoreError::Foreign(_))));
    let missing = backup::read(&directory.path().join("none"), &Plain);
    assert!(matches!(missing, Err(RestoreError::File { .. })));
}

#[tokio::test]
async fn a_backup_of_a_running_store_is_a_consistent_snapshot() {
    let fixture = Fixture::disk().await;
    let writing = async {
        for n in 1..200 {
            let changes = vec![
                Change::SetRevision(n),
                Change::PutGeneration("cause".to_owned(), n),
            ];
            fixture.stores.state.commit(changes).await.unwrap();
        }
    };
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    let reading = async {
        for _ in 0..40 {
            let bytes = backup_of(&fixture.stores, Time::EPOCH, Time::EPOCH).await;
            fs::write(&file, bytes).unwrap();
            let state = backup::read(&file, &Plain).unwrap().state;
            let generation = state.generations.get("cause").copied().unwrap_or(0);
            assert_eq!((state.revision, state.commit.0), (generation, generation));
        }
    };
    tokio::join!(writing, reading);
}

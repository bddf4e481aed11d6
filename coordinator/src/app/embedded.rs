//! Runs a standalone coordinator on the embedded stores. It is the leader for its whole lifetime.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use async_trait::async_trait;
use vigilmon_common::cluster::{CoordinatorRecord, Identity, Member};
use vigilmon_common::id::Epoch;
use vigilmon_common::storage::outage::{AlertState, StoreOutage};
use vigilmon_common::storage::timers::StallTimer;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::notify::SendersSlot;
use vigilmon_runtime::clock::SharedClock;
use vigilmon_runtime::random;
use vigilmon_store as store;
use vigilmon_store::backup::automatic::AutoBackups;
use vigilmon_store::key_trial::KeyTrial;
use vigilmon_store::keys::Keys;
use vigilmon_store::{DataDir, OpenError, Opened, Seal, StoreError};

use super::disk::{self, OutageMarker};
use super::listeners::Listeners;
use super::outage_alert::{OutageAlert, Recipients};
use super::process::Process;
use super::stalls::StallDetector;
use super::term::Term;
use crate::context;
use crate::grpc::Coordinators;

const MARKER_UNUSABLE: &str = "cannot access the outage-marker file in the data directory";
/// How long the notification of a store failure may delay the exit.
const SEND_TIMEOUT: Duration = Duration::from_secs(8);

/// The only term of this process.
pub(super) struct Started {
    term: Term,
    engine: Handle,
    senders: SendersSlot,
}

/// Starts the term, and then the servers.
pub(super) async fn start(process: &Arc<Process>, listeners: Listeners) -> anyhow::Result<Started> {
    process.data_dir.check_embedded()?;
    let has_stores = DataDir::has_stores(process.data_dir.path());
    process.data_dir.check_no_backups_await_restore()?;
    let keys = match &process.options.keys {
        // New keys could not decrypt the stored secrets, and no agent would trust them.
        Some(key_directory) if has_stores => Keys::required(key_directory)?,
        None if has_stores => Keys::reopen(process.data_dir.path())?,
        _ => Keys::open(process.keys_dir())?,
    };
    let (directory, min) = (process.data_dir.path(), process.options.min_free_space);
    if process.options.auto_backups {
        let new = || AutoBackups::new(directory, &keys, min, Arc::clone(&process.clock));
        let backups = process.backups.get_or_init(new);
        process.data_dir.back_up_before_upgrade(Arc::clone(backups));
    }
    let since = process.clock.now();
    let epoch = Epoch::new(since, random::bytes());
    let Opened { stores, state } = open_stores(process, epoch, &keys).await?;
    let term = Term::new(Arc::clone(process), stores);
    let engine = term.start(state, &keys, None).await?;
    let marker = OutageMarker(process.data_dir.path());
    if let Some(outage) = marker.get().context(MARKER_UNUSABLE)? {
        engine.record_outage(outage).await?;
    }
    marker.reset().context(MARKER_UNUSABLE)?;
    let token = context::token(process.data_dir.path(), &engine).await?;
    process.write_context(&keys, &token)?;
    let standalone = Standalone {
        me: process.member(process.grpc.ip()),
        since,
        clock: Arc::clone(&process.clock),
    };
    term.serve(engine.clone(), &keys, Arc::new(standalone))
        .await?;
    term.spawn(
        "disk space",
        disk::watch(directory.to_owned(), min, engine.clone()),
    );
    process.serve_grpc(listeners.grpc, &keys)?;
    process.serve_http(listeners.http, listeners.metrics)?;
    let senders = term.senders()?;
    Ok(Started {
        term,
        engine,
        senders,
    })
}

async fn open_stores(process: &Process, epoch: Epoch, keys: &Keys) -> anyhow::Result<Opened> {
    let trial = Arc::new(KeyTrial::new(keys.secret.clone()));
    let opened = match open_or_recover(process, epoch, trial.clone()).await {
        Err(OpenError::Unreadable(_)) if trial.is_wrong_key() => {
            return Err(keys.wrong_secret_error());
        }
        opened => opened?,
    };
    keys.save_new_secret()?;
    Ok(opened)
}

async fn open_or_recover(
    process: &Process,
    epoch: Epoch,
    seal: Arc<dyn Seal>,
) -> Result<Opened, OpenError> {
    let data = &process.data_dir;
    if process.options.recover {
        store::recover(data, epoch, seal.clone()).await?;
    }
    if process.options.allow_missing_history {
        store::open_allowing_missing_history(data, epoch, seal).await
    } else {
        store::open(data, epoch, seal).await
    }
}

/// Runs until the process stops or a critical task fails.
pub(super) async fn run(process: Arc<Process>, started: Started) -> anyhow::Result<()> {
    let Started {
        term,
        engine,
        senders,
    } = started;
    let mut alert = OutageAlert::new(Arc::clone(&process));
    // In a restart loop, the channels have already been notified.
    if let Some(outage) = engine.open_outage() {
        alert.set(outage, AlertState::Notified);
    }
    let timer = StallTimer::settled(process.options.store_alert_after);
    let mut stalls = StallDetector::new(&engine, senders.clone(), timer);
    loop {
        tokio::select! {
            () = term.wait() => break,
            _ = stalls.tick(&mut alert) => {}
        }
    }
    drop(stalls);
    process.servers.stop_token().cancel();
    // Concurrently, because closing a store can hang on a faulty disk.
    let (ended, ()) = tokio::join!(term.shut_down(), notify_failure(alert, &engine, &senders));
    ended
}

/// If a store has failed, notifies the channels that monitoring has stopped.
async fn notify_failure(mut alert: OutageAlert, engine: &Handle, senders: &SendersSlot) {
    let Some(failure @ StoreError::Failed { .. }) = engine.stores().failure() else {
        return;
    };
    alert.end_if_resolved(engine);
    // The alert about a stall that preceded the failure may be undelivered.
    alert.set_stopped(true);
    if !alert.is_notified() {
        let (now, routing, senders) = (
            engine.clock().now(),
            engine.outage_routing(),
            senders.current(),
        );
        let opened =
            StoreOutage::new(now.as_millis(), now).open(&failure.to_string(), &routing, now);
        alert.notify(opened, Recipients { routing, senders }, SEND_TIMEOUT);
    }
    if tokio::time::timeout(SEND_TIMEOUT, alert.flush())
        .await
        .is_err()
    {
        tracing::error!("reporting the store failure timed out");
    }
}

struct Standalone {
    me: Member,
    since: Time,
    clock: SharedClock,
}

#[async_trait]
impl Coordinators for Standalone {
    async fn list(&self) -> anyhow::Result<Vec<CoordinatorRecord>> {
        Ok(vec![CoordinatorRecord {
            member: self.me.clone(),
            leads: true,
            since: self.since,
            last_seen: self.clock.now(),
            silent_for: Duration::ZERO,
            clock_off: Duration::ZERO,
        }])
    }

    async fn reach(&self, _: &Identity) -> anyhow::Result<()> {
        Ok(())
    }
}

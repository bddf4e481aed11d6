//! A coordinator on the embedded stores: it is the only one, and leads from its start to its end.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use vigilmon_common::cluster::{Identity, Listed, Member};
use vigilmon_common::id::Epoch;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SharedClock;
use vigilmon_runtime::random;

use super::listeners::Listeners;
use super::process::Process;
use super::term::Term;
use crate::context;
use crate::grpc::Coordinators;
use crate::keys::Keys;
use crate::store::{self, DataDir, OpenError, Stores};

/// Starts its one term, and then the servers.
pub(super) async fn start(process: &Arc<Process>, listeners: Listeners) -> anyhow::Result<Term> {
    process.folder.check_embedded()?;
    let has_stores = DataDir::has_stores(process.folder.path());
    let keys = match &process.options.keys {
        // New keys would open no secret, and no agent would trust them.
        Some(folder) if has_stores => Keys::required(folder)?,
        None if has_stores => Keys::reopen(process.folder.path())?,
        _ => Keys::open(process.keys_folder())?,
    };
    let since = process.clock.now();
    let epoch = Epoch::new(since, random::bytes());
    let stores = open_stores(process, epoch, &keys).await?;
    let term = Term::new(Arc::clone(process), stores);
    let engine = term.start(&keys, None).await?;
    let token = context::token(process.folder.path(), &engine).await?;
    process.write_context(&keys, &token)?;
    let alone = Alone {
        me: process.member(process.grpc.ip()),
        since,
        clock: Arc::clone(&process.clock),
    };
    term.serve(engine, &keys, Arc::new(alone)).await?;
    process.serve_grpc(listeners.grpc, &keys)?;
    process.serve_http(listeners.http, listeners.metrics)?;
    Ok(term)
}

async fn open_stores(process: &Process, epoch: Epoch, keys: &Keys) -> Result<Stores, OpenError> {
    let (data, seal) = (&process.folder, Arc::new(keys.secret.clone()));
    let opened = if process.options.allow_missing_history {
        store::open_allowing_missing_history(data, epoch, seal).await?
    } else {
        store::open(data, epoch, seal).await?
    };
    Ok(opened.stores)
}

/// Runs until the process stops or a part fails.
pub(super) async fn run(process: Arc<Process>, term: Term) -> anyhow::Result<()> {
    term.wait().await;
    process.servers.stop_token().cancel();
    term.shut_down().await
}

struct Alone {
    me: Member,
    since: Time,
    clock: SharedClock,
}

#[async_trait]
impl Coordinators for Alone {
    async fn list(&self) -> anyhow::Result<Vec<Listed>> {
        Ok(vec![Listed {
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

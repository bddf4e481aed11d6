//! Copies both stores between a data directory and PostgreSQL, byte for byte. All functions block.

use std::ops::ControlFlow::Continue;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use super::error::Cause;
use super::fjall_tables::FjallTables;
use super::open::create_atomically;
use super::owner::catch_panic;
use super::postgres::{PostgresTables, PostgresTree, Session};
use super::record::state::{Write, commit_key, read_agent_tokens, read_number};
use super::state_store::Tree;
use super::tables::{END, Tables};
use super::{AgentTokenRecord, CommitNo, DataDir, Entry, sled_state};

/// The approximate size of a write batch.
pub(super) const BATCH_BYTES: usize = 2 << 20;

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct CopyError(String);

/// A summary of the source or destination, used to verify a copy.
#[derive(Debug, Eq, PartialEq)]
pub struct Contents {
    /// The number of state records.
    pub state: usize,
    /// The number of history records. A block of results counts as one.
    pub history: usize,
    pub bytes: usize,
    /// SHA-256 of all tables, keys and values, in hexadecimal.
    pub digest: String,
}

/// Replaces the contents of a database with those of a data directory whose stores are closed.
/// Returns summaries of the source and the destination, in that order.
pub fn into_database(dir: &DataDir, session: &Arc<Session>) -> Result<[Contents; 2], CopyError> {
    let copied = catch_panic(|| {
        let (state, history) = open_directory(dir)?;
        // An earlier copy may have been interrupted.
        let (leftover, tables) = open_database(session)?;
        tables
            .all()
            .into_iter()
            .try_for_each(|table| tables.drop_table(table))?;
        copy_history(&history, &tables)?;
        let commit = state.iter().find(|(key, _)| *key == commit_key());
        let commit = commit.map(|(_, value)| read_number(value)).transpose();
        let commit = CommitNo(commit.map_err(Cause::new)?.unwrap_or(0));
        let removed = leftover.into_iter().map(|(key, _)| (key, None));
        PostgresTree(Arc::clone(session))
            .commit(removed.chain(writes(&state)).collect(), commit)?;
        let copy = open_database(session)?;
        Ok([contents(&state, &history)?, contents(&copy.0, &copy.1)?])
    });
    copied.map_err(|cause| CopyError(cause.to_string()))
}

/// Copies a database into an empty data directory. Returns summaries of the source and the
/// destination, in that order.
pub fn into_directory(session: &Arc<Session>, dir: &DataDir) -> Result<[Contents; 2], CopyError> {
    let copied = catch_panic(|| {
        let (state, history) = open_database(session)?;
        dir.record_format()?;
        create_atomically(&dir.history(), |at| {
            copy_history(&history, &FjallTables::open(at)?)
        })?;
        create_atomically(&dir.state(), |at| {
            sled_state::create_with(at, writes(&state).collect())
        })?;
        let copy = open_directory(dir)?;
        Ok([contents(&state, &history)?, contents(&copy.0, &copy.1)?])
    });
    copied.map_err(|cause| CopyError(cause.to_string()))
}

/// The agent tokens in a database.
pub fn agent_tokens(session: &Arc<Session>) -> Result<Vec<AgentTokenRecord>, CopyError> {
    let tokens = catch_panic(|| {
        let state = PostgresTree(Arc::clone(session)).entries()?;
        read_agent_tokens(&state).map_err(Cause::new)
    });
    tokens.map_err(|cause| CopyError(cause.to_string()))
}

fn open_directory(dir: &DataDir) -> Result<(Vec<Entry>, FjallTables), Cause> {
    Ok((
        sled_state::entries(&dir.state())?,
        FjallTables::open(&dir.history())?,
    ))
}

fn open_database(session: &Arc<Session>) -> Result<(Vec<Entry>, PostgresTables), Cause> {
    Ok((
        PostgresTree(Arc::clone(session)).entries()?,
        PostgresTables::open(Arc::clone(session))?,
    ))
}

fn writes(state: &[Entry]) -> impl Iterator<Item = Write> {
    state.iter().cloned().map(|(key, value)| (key, Some(value)))
}

fn copy_history(from: &dyn Tables, to: &dyn Tables) -> Result<(), Cause> {
    for table in from.all() {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        from.scan(table, (&[], END), false, |key, value| {
            if bytes >= BATCH_BYTES {
                to.load(table, std::mem::take(&mut batch))?;
                bytes = 0;
            }
            batch.push((key.to_vec(), value.to_vec()));
            bytes += key.len() + value.len();
            Ok(Continue(()))
        })?;
        to.load(table, batch)?;
    }
    to.write(Vec::new(), true)
}

fn contents(state: &[Entry], history: &dyn Tables) -> Result<Contents, Cause> {
    let (mut digest, mut records, mut bytes) = (Sha256::new(), 0, 0);
    let mut add = |table: &str, key: &[u8], value: &[u8]| {
        for part in [table.as_bytes(), key, value] {
            digest.update((part.len() as u64).to_be_bytes());
            digest.update(part);
        }
        records += 1;
        bytes += key.len() + value.len();
    };
    for (key, value) in state {
        add("state", key, value);
    }
    for table in history.all() {
        let name = table.name();
        history.scan(table, (&[], END), false, |key, value| {
            add(&name, key, value);
            Ok(Continue(()))
        })?;
    }
    let digest = HEXLOWER.encode(&digest.finalize());
    Ok(Contents {
        state: state.len(),
        history: records - state.len(),
        bytes,
        digest,
    })
}

//! Both stores in PostgreSQL, shared by several coordinators of which one writes.
//!
//! Keys and values are the bytes that the embedded stores hold, so one code reads both. `membership` says
//! who may try to write; `session` keeps everybody else from writing.
//!
//! No advisory locks, LISTEN, named statements or settings of a session: poolers refuse or mix them.

use std::sync::Arc;

use vigilmon_common::id::Epoch;

use super::disk_state::Tree;
use super::error::Cause;
use super::owner::Failure;
use super::record::state::first_write;
use super::{DiskHistory, DiskState, Seal, StoreError, Stores};

mod connection;
mod lease;
mod membership;
mod schema;
mod session;
mod state;
mod tables;
mod tls;
mod url;

pub use connection::DatabaseError;
pub use lease::Lease;
pub use membership::{Cluster, Membership, Status};
pub use session::Session;
pub(super) use state::PostgresTree;
pub(super) use tables::PostgresTables;
pub use url::DatabaseUrl;

/// Opens both stores for a term; `fresh` is the epoch of new ones.
///
/// # Errors
/// The term ended meanwhile, or the history cannot be read.
pub async fn open(
    session: Arc<Session>,
    fresh: Epoch,
    seal: Arc<dyn Seal>,
) -> Result<Stores, StoreError> {
    let open = move || {
        let mut tree = PostgresTree(Arc::clone(&session));
        let commit = tree.last_commit();
        let (epoch_key, _) = first_write(fresh);
        let first = tree.get(&epoch_key)?.is_none().then_some(fresh);
        if let Some(epoch) = session.lease().epoch.or(first) {
            tree.commit(vec![first_write(epoch)], commit)?;
        }
        let tables = Arc::new(PostgresTables::open(session)?);
        let history = DiskHistory::on(tables, None, Failure::in_database("history"))?;
        history.number_above(tree.applied()?);
        let state = DiskState::on(Box::new(tree), commit, seal, Failure::in_database("state"))?;
        Ok(Stores::new(Arc::new(state), Arc::new(history)))
    };
    let opened = tokio::task::spawn_blocking(open).await;
    let opened = opened.unwrap_or_else(|error| Err(Cause::new(error)));
    opened.map_err(|cause: Cause| StoreError::Database(cause.to_string()))
}

//! Both stores in PostgreSQL, shared by several coordinators. Only the leader writes.
//!
//! Keys and values are the same bytes as in the embedded stores, so the same code reads both.
//! `membership` elects the leader, and `session` fences off all other writers.
//!
//! Advisory locks, LISTEN, named statements and session settings are avoided, because connection
//! poolers reject them or mix them up between clients.

use std::sync::Arc;

use vigilmon_common::id::Epoch;

use super::error::Cause;
use super::owner::Failure;
use super::record::state::first_write;
use super::state_store::Tree;
use super::{HistoryStore, Seal, StoreError, Stores, TreeStateStore};

mod connection;
mod credentials;
mod lease;
mod membership;
mod records;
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

/// Opens both stores for a leadership term. New stores get the epoch `fresh`.
///
/// # Errors
/// The term has ended, or the history cannot be read.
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
        let history = HistoryStore::with_tables(tables, None, Failure::in_database("history"))?;
        history.number_above(tree.applied()?);
        let state =
            TreeStateStore::with_tree(Box::new(tree), commit, seal, Failure::in_database("state"))?;
        Ok(Stores::new(Arc::new(state), Arc::new(history)))
    };
    let opened = tokio::task::spawn_blocking(open).await;
    let opened = opened.unwrap_or_else(|error| Err(Cause::new(error)));
    opened.map_err(|cause: Cause| StoreError::Database(cause.to_string()))
}

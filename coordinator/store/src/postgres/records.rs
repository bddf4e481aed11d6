//! Reads state records without the lease, on the membership's connection.

use super::Membership;
use super::connection::Value::List;
use super::connection::{DatabaseError, Row};
use super::session::TIMEOUT_MAX;
use crate::record::state::{read_in_parallel, routing_prefixes};
use crate::tables::END;
use crate::{Entry, Seal, State, StoreError};

/// Encoded records from one snapshot of the state.
pub struct Records(Vec<Entry>);

impl Records {
    /// Returns `None` if no leader has stored a state yet.
    ///
    /// # Errors
    /// This version cannot read a record.
    pub fn decode(self, seal: &dyn Seal) -> Result<Option<State>, StoreError> {
        read_in_parallel(self.0, seal)
    }
}

impl Membership {
    /// The entire state.
    pub async fn all_records(&self) -> Result<Records, DatabaseError> {
        let mut connection = self.connection.lock().await;
        let rows = connection
            .query("SELECT k, v FROM vigilmon.state", &[], TIMEOUT_MAX)
            .await?;
        Ok(Records(entries(rows)))
    }

    /// The server settings, and what determines the channels of a system incident.
    pub async fn routing_records(&self) -> Result<Records, DatabaseError> {
        let sql = "SELECT k, v FROM unnest($1, $2) AS r (first, last), LATERAL
                   (SELECT k, v FROM vigilmon.state WHERE k >= first AND k < last ORDER BY k) AS found";
        let starts = routing_prefixes();
        let ends = starts.each_ref().map(|it| [it, END].concat());
        let values = [&starts, &ends].map(|keys| List(keys.iter().map(Vec::as_slice).collect()));
        Ok(Records(entries(self.query(sql, &values).await?)))
    }
}

pub(super) fn entries(rows: Vec<Row>) -> Vec<Entry> {
    let entry = |row: Row| (row.bytes("k").to_vec(), row.bytes("v").to_vec());
    rows.into_iter().map(entry).collect()
}

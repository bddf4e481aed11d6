//! The connections of one leadership term, and write fencing.
//!
//! Every write is a single statement, so a suspended process holds no lock. Along with the data, it
//! inserts a *claim*: the next sequence number of a log. A new leader claims the next number before
//! it reads. A write has four outcomes:
//! - A row is returned: the write was committed.
//! - This term has the number: the write was committed before the connection broke.
//! - Another term has the number: there is a new leader, and nothing was written.
//! - No row is returned: the database lost the previous claim.
//!
//! Claims are inserted rows, not a counter, because each update of a row gets slower while
//! `pg_dump` runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::{Mutex, Semaphore};
use vigilmon_common::cluster::HOLD;
use vigilmon_runtime::clock::Stopwatch;

use super::Lease;
use super::connection::Value::{Bytes, Int, List, Text};
use super::connection::{Connection, Database, DatabaseError, Row, UNIQUE_VIOLATION, Value};
use crate::error::Cause;

/// The number of read connections. With one per claim log and one for the lease, the total is
/// eight.
const READERS: usize = 4;
/// The initial statement timeout, which detects a dead server. It doubles with each attempt, so
/// that large statements can finish.
const TIMEOUT_FIRST: Duration = Duration::from_secs(5);
pub(super) const TIMEOUT_MAX: Duration = Duration::from_secs(40);
pub(super) const RETRY_AFTER: Duration = Duration::from_millis(200);
/// The minimum number of claims retained per log.
const CLAIMS_KEPT: i64 = 1000;

/// An independent sequence of claims (`line` in SQL). Writes to different logs run concurrently.
#[derive(Clone, Copy)]
pub(super) enum ClaimLog {
    State,
    History,
    /// Compaction and summarizing, whose writes are large and not latency-sensitive.
    Background,
}

#[derive(Clone, Copy, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Claim {
    pub(super) term: i64,
    pub(super) no: i64,
}

/// The newest claim of each log that this process has written or read.
#[derive(Clone, Default)]
pub(super) struct SeenClaims(Arc<parking_lot::Mutex<[Claim; 3]>>);

impl SeenClaims {
    pub(super) fn record(&self, line: usize, claim: Claim) {
        let mut all = self.0.lock();
        all[line] = all[line].max(claim);
    }

    pub(super) fn all(&self) -> [Claim; 3] {
        *self.0.lock()
    }
}

/// One table's new values by key, where `None` deletes. A map, because `ON CONFLICT` rejects
/// duplicate keys.
pub(super) type Changes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// The database connections of one leadership term.
pub struct Session {
    lease: Arc<Lease>,
    writers: [Mutex<Writer>; 3],
    readers: [Mutex<Connection>; READERS],
    free_readers: Semaphore,
    seen: SeenClaims,
    runtime: Handle,
}

struct Writer {
    connection: Connection,
    /// The number of the last claim.
    no: i64,
    /// The commit number stored with that claim.
    upto: i64,
}

impl Session {
    /// Claims the next number of each log, after which no former leader can write.
    pub(super) async fn acquire(
        database: &Arc<Database>,
        lease: Arc<Lease>,
        seen: SeenClaims,
    ) -> Result<Self, DatabaseError> {
        let writer = |_| {
            Mutex::new(Writer {
                connection: database.connection(),
                no: 0,
                upto: 0,
            })
        };
        let session = Self {
            lease,
            writers: std::array::from_fn(writer),
            readers: std::array::from_fn(|_| Mutex::new(database.connection())),
            free_readers: Semaphore::new(READERS),
            seen,
            runtime: Handle::current(),
        };
        let sql = "INSERT INTO vigilmon.claim SELECT line, no + 1, $2, upto
              FROM (SELECT * FROM vigilmon.claim WHERE line = $1 ORDER BY no DESC LIMIT 1) AS newest
             WHERE term <= $2 RETURNING no, upto";
        for (line, writer) in (0..).zip(&session.writers) {
            let mut writer = writer.lock().await;
            let values = [Int(line), Int(session.lease.term)];
            let rows = loop {
                match session
                    .query_with_retry(&mut writer.connection, sql, &values)
                    .await
                {
                    // The former leader has written once more.
                    Err(error) if error.has_code(UNIQUE_VIOLATION) => {}
                    other => break other.map_err(|error| session.fail(error))?,
                }
            };
            let row = rows
                .first()
                .ok_or_else(|| session.fail(DatabaseError::TermOver))?;
            (writer.no, writer.upto) = (row.int("no"), row.int("upto"));
        }
        Ok(session)
    }

    pub(super) fn lease(&self) -> &Lease {
        &self.lease
    }

    /// Ends the term: memory may be ahead of the database.
    pub(super) fn fail(&self, error: DatabaseError) -> DatabaseError {
        self.lease.record_error(&error);
        self.lease.end();
        error
    }

    /// Blocks a store thread on `call`. A failure ends the term.
    pub(super) fn wait<T>(
        &self,
        call: impl Future<Output = Result<T, DatabaseError>>,
    ) -> Result<T, Cause> {
        self.runtime
            .block_on(call)
            .map_err(|error| Cause::new(self.fail(error)))
    }

    /// Runs a statement that needs no fencing and may run twice.
    pub(super) async fn query(
        &self,
        sql: &str,
        values: &[Value<'_>],
    ) -> Result<Vec<Row>, DatabaseError> {
        let _permit = self.free_readers.acquire().await;
        // Use the first free connection, so that the others connect only under load.
        let free = self
            .readers
            .iter()
            .find_map(|reader| reader.try_lock().ok());
        if let Some(mut free) = free
            && self.lease.holds()
            && free.connect().await.is_ok()
        {
            return self.query_with_retry(&mut free, sql, values).await;
        }
        // The role's connection limit may not allow all readers.
        self.query_with_retry(&mut *self.readers[0].lock().await, sql, values)
            .await
    }

    /// The size in bytes of the tables whose names start with `prefix`. Blocks.
    pub(super) fn size(&self, prefix: &str) -> Result<u64, Cause> {
        let sql = "SELECT coalesce(pg_total_relation_size(oid), 0) AS size FROM pg_class
             WHERE relnamespace = 'vigilmon'::regnamespace AND relkind = 'r' AND starts_with(relname, $1)";
        let rows = self.wait(self.query(sql, &[Text(prefix)]))?;
        Ok(rows.iter().map(|row| row.int("size").unsigned_abs()).sum())
    }

    /// A single value. Blocks.
    pub(super) fn get(&self, table: &str, key: &[u8]) -> Result<Option<Vec<u8>>, Cause> {
        let sql = format!("SELECT v FROM vigilmon.{table} WHERE k = $1");
        let rows = self.wait(self.query(&sql, &[Bytes(key)]))?;
        Ok(rows.first().map(|row| row.bytes("v").to_vec()))
    }

    /// The commit number stored with a log's last claim. Blocks.
    pub(super) fn upto(&self, line: ClaimLog) -> i64 {
        self.writers[line as usize].blocking_lock().upto
    }

    /// Applies the changes atomically, unless another coordinator has become the leader.
    pub(super) async fn write(
        &self,
        line: ClaimLog,
        upto: i64,
        tables: &[(String, &Changes)],
    ) -> Result<(), DatabaseError> {
        let mut writer = self.writers[line as usize].lock().await;
        let claim = Claim {
            term: self.lease.term,
            no: writer.no + 1,
        };
        let mut values = vec![Int(line as i64), Int(claim.no), Int(claim.term), Int(upto)];
        let sql = statement(tables, &mut values);
        let claimed = match self
            .query_with_retry(&mut writer.connection, &sql, &values)
            .await
        {
            Err(error) if error.has_code(UNIQUE_VIOLATION) => {
                let ours = "SELECT FROM vigilmon.claim WHERE line = $1 AND no = $2 AND term = $3";
                self.query_with_retry(&mut writer.connection, ours, &values[..3])
                    .await?
            }
            other => other?,
        };
        if claimed.is_empty() {
            return Err(DatabaseError::TermOver);
        }
        (writer.no, writer.upto) = (claim.no, upto);
        self.seen.record(line as usize, claim);
        if claim.no % CLAIMS_KEPT == 0 {
            let prune = "DELETE FROM vigilmon.claim WHERE line = $1 AND no < $2";
            let values = [Int(line as i64), Int(claim.no - CLAIMS_KEPT)];
            self.query_with_retry(&mut writer.connection, prune, &values)
                .await?;
        }
        Ok(())
    }

    /// Retries a statement until the server responds. Ends the term if the retries are exhausted.
    async fn query_with_retry(
        &self,
        connection: &mut Connection,
        sql: &str,
        values: &[Value<'_>],
    ) -> Result<Vec<Row>, DatabaseError> {
        let mut time_limit = TIMEOUT_FIRST;
        let mut failing = None;
        loop {
            let response = tokio::select! {
                biased;
                () = self.lease.over() => return Err(DatabaseError::TermOver),
                response = connection.query(sql, values, time_limit) => response,
            };
            match response {
                Ok(_) | Err(DatabaseError::Statement { .. }) => return response,
                Err(DatabaseError::Timeout) if time_limit < TIMEOUT_MAX => time_limit *= 2,
                Err(DatabaseError::Unavailable(_))
                    if failing.get_or_insert_with(Stopwatch::start).elapsed() < HOLD =>
                {
                    tokio::time::sleep(RETRY_AFTER).await;
                }
                Err(error) => return Err(self.fail(error)),
            }
        }
    }
}

/// Builds a fenced write. `values` must hold the claim's log, number, term and `upto`. The data is
/// appended to it.
fn statement<'a>(tables: &[(String, &'a Changes)], values: &mut Vec<Value<'a>>) -> String {
    let mut sql =
        "WITH claimed AS (INSERT INTO vigilmon.claim SELECT line, $2, term, $4 FROM vigilmon.claim
         WHERE line = $1 AND no = $2 - 1 AND term = $3 RETURNING no)"
            .to_owned();
    let mut bind = |value| {
        values.push(value);
        format!("${}", values.len())
    };
    for (table, changes) in tables {
        let (mut keys, mut new, mut removed) = (Vec::new(), Vec::new(), Vec::new());
        for (key, value) in *changes {
            match value {
                Some(value) => {
                    keys.push(key.as_slice());
                    new.push(value.as_slice());
                }
                None => removed.push(key.as_slice()),
            }
        }
        if !keys.is_empty() {
            let rows = match keys[..] {
                // The most common write is one result group, and PostgreSQL plans this form faster.
                [key] => format!("{}, {} FROM claimed", bind(Bytes(key)), bind(Bytes(new[0]))),
                _ => format!(
                    "unnest({}), unnest({}) FROM claimed",
                    bind(List(keys)),
                    bind(List(new))
                ),
            };
            sql += &format!(
                ", put_{table} AS (INSERT INTO vigilmon.{table} SELECT {rows}
                    ON CONFLICT (k) DO UPDATE SET v = excluded.v)"
            );
        }
        if !removed.is_empty() {
            let keys = bind(List(removed));
            sql += &format!(
                ", remove_{table} AS (DELETE FROM vigilmon.{table} USING claimed WHERE k = ANY({keys}))"
            );
        }
    }
    sql + " SELECT FROM claimed"
}

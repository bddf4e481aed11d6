//! Cluster membership, leader election, and detection of lost commits.
//!
//! These use a dedicated connection, so that large writes cannot delay a lease renewal.
//!
//! # Lost commits
//!
//! A promoted asynchronous standby may lack acknowledged commits. Each coordinator remembers the
//! newest claims (fencing records) that it has seen. If one is missing, the coordinator ends the
//! term and sets a new epoch for the next. Agents then resend their recent results, and no cursor
//! or idempotency key is reused.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::sleep;
use vigilmon_common::cluster::{
    CoordinatorRecord, GONE_AFTER, Identity, LEASE, Member, RENEW_EVERY, StoredLease,
};
use vigilmon_common::id::Epoch;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::SharedClock;
use vigilmon_runtime::random;

use super::connection::Value::{Bytes, Int, Ints, Text};
use super::connection::{Connection, Database, DatabaseError, Row, Value};
use super::lease::{Lease, moment};
use super::session::{Claim, RETRY_AFTER, SeenClaims, Session};
use super::{DatabaseUrl, schema};

/// The statement timeout, short enough to retry a hung renewal before the lease expires.
const TIMEOUT: Duration = Duration::from_secs(2);
const MEMBERS: &str = "SELECT m.name, m.address, version, m.format, settings, since_ms, clock_ms,
           (m.name, m.address) = (l.name, l.address) AS leads,
           (extract(epoch FROM seen) * 1000)::bigint AS seen_ms,
           (extract(epoch FROM now()) * 1000)::bigint AS now_ms
      FROM vigilmon.member m, vigilmon.leader l WHERE l.id = 1 ORDER BY 1, 2";

/// The cluster state stored in the database.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub lease: StoredLease,
    pub status: Status,
    /// The fingerprint of the cluster's keys. Empty until it is set.
    pub keys: Vec<u8>,
    /// The encrypted token of `context.toml`. Empty before the first leader.
    pub context: Vec<u8>,
    /// The number of recently seen coordinators.
    pub running: i64,
    /// Whether commits were found missing, and no term has begun since.
    pub has_lost_commits: bool,
    /// The time since the last renewal of the lease, or zero if it was released.
    pub abandoned_for: Duration,
}

vigilmon_common::keyword_enum! {
    /// Whether coordinators may use a database.
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub enum Status {
        Open = "open";
        /// A copy into the database is in progress or was interrupted.
        Copying = "copying";
        /// The data was moved to a data directory.
        Moved = "moved";
    }
}

/// This coordinator's membership in the cluster. Calls return database errors without retrying.
pub struct Membership {
    database: Arc<Database>,
    pub(super) connection: Mutex<Connection>,
    seen: SeenClaims,
    clock: SharedClock,
}

impl Membership {
    #[must_use]
    pub fn new(url: DatabaseUrl, clock: SharedClock) -> Self {
        let database = Database::new(url);
        Self {
            connection: Mutex::new(database.connection().cancelling()),
            database,
            seen: SeenClaims::default(),
            clock,
        }
    }

    /// Creates the tables if necessary. Returns the local IP address of the database connection.
    pub async fn prepare(&self) -> Result<IpAddr, DatabaseError> {
        let mut connection = self.connection.lock().await;
        schema::prepare(&mut connection).await?;
        connection.connect().await
    }

    /// Whether the tables exist.
    pub async fn is_prepared(&self) -> Result<bool, DatabaseError> {
        schema::exists(&mut *self.connection.lock().await).await
    }

    /// Whether a coordinator or a copy has stored a state.
    pub async fn has_state(&self) -> Result<bool, DatabaseError> {
        let rows = self
            .query("SELECT FROM vigilmon.state LIMIT 1", &[])
            .await?;
        Ok(!rows.is_empty())
    }

    /// Checks for lost commits and reads the cluster state.
    pub async fn read(&self) -> Result<Cluster, DatabaseError> {
        self.report_lost_commits().await?;
        let sql = "SELECT l.term, name, address, until > now() AS held, format, status, keys, context,
                   (SELECT count(*) FROM vigilmon.member WHERE seen > now() - $1 * interval '1 s') AS running,
                   l.term < epoch_since AS lost,
                   CASE name WHEN '' THEN 0 ELSE extract(epoch FROM now() - until)::bigint + $2 END AS idle,
                   c.no, c.term AS claimed_in
              FROM vigilmon.leader l, generate_series(0, 2) AS n, LATERAL
                   (SELECT no, term FROM vigilmon.claim WHERE line = n ORDER BY no DESC LIMIT 1) c
             WHERE id = 1 ORDER BY n";
        let rows = self
            .query(sql, &[seconds(GONE_AFTER), seconds(LEASE)])
            .await?;
        let [row, _, _] = &rows[..] else {
            let text = "rows are missing from vigilmon.leader or vigilmon.claim; restore the entire \
                 schema";
            return Err(DatabaseError::Rejected(text.to_owned()));
        };
        for (line, row) in rows.iter().enumerate() {
            self.seen.record(
                line,
                Claim {
                    term: row.int("claimed_in"),
                    no: row.int("no"),
                },
            );
        }
        Ok(Cluster {
            lease: StoredLease {
                term: row.int("term"),
                holder: row.flag("held").then(|| identity(row)),
                format: format(row),
            },
            status: Status::from_name(row.text("status")).unwrap_or(Status::Moved),
            keys: row.bytes("keys").to_vec(),
            context: row.bytes("context").to_vec(),
            running: row.int("running"),
            has_lost_commits: row.flag("lost"),
            abandoned_for: Duration::from_secs(row.int("idle").try_into().unwrap_or(0)),
        })
    }

    /// Like [`Session::members`], in any role.
    pub async fn members(&self) -> Result<Vec<CoordinatorRecord>, DatabaseError> {
        Ok(self.query(MEMBERS, &[]).await?.iter().map(listed).collect())
    }

    async fn report_lost_commits(&self) -> Result<(), DatabaseError> {
        // A claim below all remaining ones was pruned, not lost. Losses before the current epoch
        // were already handled.
        let sql = "UPDATE vigilmon.leader
               SET epoch = $1, epoch_since = greatest(term, $4) + 1, name = '', until = 'epoch'
             WHERE id = 1 AND EXISTS (
                   SELECT FROM unnest($2, $3) WITH ORDINALITY AS seen (no, term, n), LATERAL
                          (SELECT no, term FROM vigilmon.claim
                            WHERE line = n - 1 AND no <= seen.no ORDER BY no DESC LIMIT 1) c
                    WHERE seen.term >= epoch_since AND (c.no, c.term) <> (seen.no, seen.term))
         RETURNING id";
        let seen = self.seen.all();
        let (numbers, terms): (Vec<_>, Vec<_>) =
            seen.iter().map(|claim| (claim.no, claim.term)).unzip();
        let newest = terms.iter().copied().max().unwrap_or_default();
        let epoch = Epoch::new(self.clock.now(), random::bytes());
        let values = [
            Bytes(epoch.as_bytes()),
            Ints(numbers),
            Ints(terms),
            Int(newest),
        ];
        if !self.query(sql, &values).await?.is_empty() {
            tracing::error!(%epoch, "the database has lost commits; agents will resend their recent results");
        }
        Ok(())
    }

    /// Registers this coordinator as running, in its current role since `since`. Removes members
    /// not seen for a day.
    ///
    /// If the database's clock was set back, this also moves the lease and the other members to the
    /// present. Otherwise, a coordinator that died meanwhile would hold the lease until that date.
    pub async fn announce(&self, me: &Member, since: Time) -> Result<(), DatabaseError> {
        let sql = "WITH forgotten AS (DELETE FROM vigilmon.member
                    WHERE seen < now() - interval '1 day' AND (name, address) <> ($1, $2)),
                 redated AS (UPDATE vigilmon.member SET seen = now() WHERE (name, address) IN (
                    SELECT name, address FROM vigilmon.member
                     WHERE seen > now() + $8 * interval '1 s' AND (name, address) <> ($1, $2)
                       FOR UPDATE SKIP LOCKED)),
                 shortened AS (UPDATE vigilmon.leader SET until = now() + $8 * interval '1 s'
                    WHERE until > now() + 2 * $8 * interval '1 s')
            INSERT INTO vigilmon.member VALUES ($1, $2, $3, $4, $5, $6, $7, now())
            ON CONFLICT (name, address) DO UPDATE
               SET (version, format, settings, since_ms, clock_ms, seen) = ($3, $4, $5, $6, $7, now())";
        let settings = serde_json::json!(me.settings).to_string();
        let mut connection = self.connection.lock().await;
        // Connect first, so that the connection time does not count as clock skew.
        connection.connect().await?;
        let values = [
            Text(&me.identity.name),
            Text(&me.identity.address),
            Text(&me.version),
            Int(me.format.into()),
            Text(&settings),
            Int(since.as_millis()),
            Int(self.clock.now().as_millis()),
            seconds(LEASE),
        ];
        connection.query(sql, &values, TIMEOUT).await.map(drop)
    }

    /// Deregisters this coordinator after a graceful shutdown.
    pub async fn leave(&self, me: &Identity) -> Result<(), DatabaseError> {
        let sql = "DELETE FROM vigilmon.member WHERE name = $1 AND address = $2";
        self.query(sql, &[Text(&me.name), Text(&me.address)])
            .await
            .map(drop)
    }

    /// Stores the key fingerprint, unless the database already has one.
    pub async fn offer_keys(&self, fingerprint: &[u8]) -> Result<(), DatabaseError> {
        let sql = "UPDATE vigilmon.leader SET keys = $1 WHERE keys = ''";
        self.query(sql, &[Bytes(fingerprint)]).await.map(drop)
    }

    /// Acquires the lease, unless another coordinator has done so since `read`. Call [`Self::keep`]
    /// immediately afterwards.
    pub async fn take(
        &self,
        me: &Member,
        read: &Cluster,
    ) -> Result<Option<Arc<Lease>>, DatabaseError> {
        // Terms are timestamps, so that a term in lost commits is not reused.
        let sql = "UPDATE vigilmon.leader
               SET term = greatest(term + 1, epoch_since, (extract(epoch FROM now()) * 1000)::bigint),
                   name = $1, address = $2, format = $3, until = now() + $4 * interval '1 s'
             WHERE term = $5 AND status = $6 AND format <= $3 AND (until < now() OR (name, address) = ($1, $2))
         RETURNING term, epoch, epoch_since > $5 AS lost";
        let values = [
            Text(&me.identity.name),
            Text(&me.identity.address),
            Int(me.format.into()),
            seconds(LEASE),
            Int(read.lease.term),
            Text(read.status.as_str()),
        ];
        let sent = moment(&self.clock);
        let rows = self.query(sql, &values).await?;
        Ok(rows.first().map(|row| {
            let epoch = row.bytes("epoch").try_into().ok().map(Epoch::from_bytes);
            let mut lease = Lease::new(row.int("term"), epoch, sent, Arc::clone(&self.clock));
            lease.follows_lost_commits = row.flag("lost");
            Arc::new(lease)
        }))
    }

    /// Renews a lease until it ends.
    pub async fn keep(&self, lease: &Lease) {
        let sql = "UPDATE vigilmon.leader SET until = now() + $2 * interval '1 s'
                    WHERE term = $1 AND name <> '' RETURNING id";
        let renew = async {
            let mut pause = RENEW_EVERY;
            loop {
                sleep(pause).await;
                let sent = moment(&self.clock);
                match self.query(sql, &[Int(lease.term), seconds(LEASE)]).await {
                    Ok(rows) if rows.is_empty() => return lease.end(),
                    Ok(_) => {
                        lease.renewed(sent);
                        pause =
                            (sent.monotonic + RENEW_EVERY).saturating_sub(self.clock.monotonic());
                    }
                    Err(error) => {
                        lease.record_error(&error);
                        if pause != RETRY_AFTER {
                            tracing::warn!(%error, "cannot renew the lease");
                        }
                        pause = RETRY_AFTER;
                    }
                }
            }
        };
        tokio::select! {
            biased;
            () = lease.over() => {}
            () = renew => {}
        }
    }

    /// Ends a term, so that another coordinator need not wait for its lease.
    pub async fn release(&self, lease: &Lease) -> Result<(), DatabaseError> {
        lease.end();
        self.report_lost_commits().await?;
        let sql = "UPDATE vigilmon.leader SET name = '', until = 'epoch' WHERE term = $1";
        self.query(sql, &[Int(lease.term)]).await.map(drop)
    }

    /// Ends a term like [`Self::release`], but reserves the lease for `successor` until it would expire.
    /// The successor still has to [take](Self::take) it, which starts a new term.
    pub async fn hand_over(
        &self,
        lease: &Lease,
        successor: &Identity,
    ) -> Result<(), DatabaseError> {
        lease.end();
        self.report_lost_commits().await?;
        let sql = "UPDATE vigilmon.leader SET name = $2, address = $3, until = now() + $4 * interval '1 s'
                    WHERE term = $1 AND name <> ''";
        let values = [
            Int(lease.term),
            Text(&successor.name),
            Text(&successor.address),
            seconds(LEASE),
        ];
        self.query(sql, &values).await.map(drop)
    }

    /// Fences off former leaders, and returns the session for this term.
    pub async fn session(&self, lease: Arc<Lease>) -> Result<Arc<Session>, DatabaseError> {
        Session::acquire(&self.database, lease, self.seen.clone())
            .await
            .map(Arc::new)
    }

    pub(super) async fn query(
        &self,
        sql: &str,
        values: &[Value<'_>],
    ) -> Result<Vec<Row>, DatabaseError> {
        self.connection
            .lock()
            .await
            .query(sql, values, TIMEOUT)
            .await
    }
}

/// Operations that only the leader performs.
impl Session {
    /// All coordinators, by name and address.
    pub async fn members(&self) -> Result<Vec<CoordinatorRecord>, DatabaseError> {
        Ok(self.query(MEMBERS, &[]).await?.iter().map(listed).collect())
    }

    /// Stores the encrypted token of `context.toml` for the other coordinators.
    pub async fn share_context(&self, sealed: &[u8]) -> Result<(), DatabaseError> {
        self.set("context", Bytes(sealed)).await
    }

    pub async fn set_status(&self, status: Status) -> Result<(), DatabaseError> {
        self.set("status", Text(status.as_str())).await
    }

    /// Replaces the stored key fingerprint.
    pub async fn set_keys(&self, fingerprint: &[u8]) -> Result<(), DatabaseError> {
        self.set("keys", Bytes(fingerprint)).await
    }

    async fn set(&self, column: &str, value: Value<'_>) -> Result<(), DatabaseError> {
        let sql = format!("UPDATE vigilmon.leader SET {column} = $2 WHERE term = $1 RETURNING id");
        let rows = self.query(&sql, &[Int(self.lease().term), value]).await?;
        if rows.is_empty() {
            return Err(self.fail(DatabaseError::TermOver));
        }
        Ok(())
    }
}

fn listed(row: &Row) -> CoordinatorRecord {
    let time = |column| Time::from_millis(row.int(column));
    CoordinatorRecord {
        member: Member {
            identity: identity(row),
            version: row.text("version").to_owned(),
            format: format(row),
            settings: serde_json::from_str(row.text("settings")).unwrap_or_default(),
        },
        leads: row.flag("leads"),
        since: time("since_ms"),
        last_seen: time("seen_ms"),
        silent_for: time("now_ms").since(time("seen_ms")),
        clock_off: Duration::from_millis(row.int("clock_ms").abs_diff(row.int("seen_ms"))),
    }
}

fn identity(row: &Row) -> Identity {
    Identity {
        name: row.text("name").to_owned(),
        address: row.text("address").to_owned(),
    }
}

fn format(row: &Row) -> u32 {
    u32::try_from(row.int("format")).unwrap_or(u32::MAX)
}

fn seconds(span: Duration) -> Value<'static> {
    Int(span.as_secs().cast_signed())
}

//! The SQL that creates, scans and drops the tables of the `vigilmon` schema. History tables are
//! created on first write.

use std::time::Duration;

use super::connection::{Connection, DatabaseError};

const TIMEOUT: Duration = Duration::from_secs(10);

/// A single statement, so that it is atomic.
const CREATE: &str = "DO $$ BEGIN
    IF to_regnamespace('vigilmon') IS NULL THEN CREATE SCHEMA vigilmon; END IF;
    IF to_regclass('vigilmon.leader') IS NOT NULL THEN RETURN; END IF;
    CREATE TABLE vigilmon.leader (
        id smallint PRIMARY KEY CHECK (id = 1),
        term bigint NOT NULL DEFAULT 0,
        name text NOT NULL DEFAULT '',
        address text NOT NULL DEFAULT '',
        until timestamptz NOT NULL DEFAULT 'epoch',
        format bigint NOT NULL DEFAULT 0,
        status text NOT NULL DEFAULT 'open',
        keys bytea NOT NULL DEFAULT '',
        context bytea NOT NULL DEFAULT '',
        epoch bytea NOT NULL DEFAULT '',
        epoch_since bigint NOT NULL DEFAULT 0);
    CREATE TABLE vigilmon.claim (
        line bigint, no bigint, term bigint NOT NULL, upto bigint NOT NULL, PRIMARY KEY (line, no));
    CREATE TABLE vigilmon.member (
        name text, address text, version text NOT NULL, format bigint NOT NULL, settings text NOT NULL,
        since_ms bigint NOT NULL, clock_ms bigint NOT NULL, seen timestamptz NOT NULL,
        PRIMARY KEY (name, address));
    CREATE TABLE vigilmon.state (k bytea PRIMARY KEY, v bytea NOT NULL);
    INSERT INTO vigilmon.leader (id) VALUES (1);
    INSERT INTO vigilmon.claim VALUES (0, 0, 0, 0), (1, 0, 0, 0), (2, 0, 0, 0);
EXCEPTION WHEN unique_violation OR duplicate_schema OR duplicate_table OR duplicate_object THEN
    -- Another coordinator was faster.
    NULL;
END $$";

/// Selects the statements that would grant this role its missing privileges. The role must own the
/// tables to drop expired days.
const MISSING_PRIVILEGES: &str = "
    SELECT format('GRANT USAGE, CREATE ON SCHEMA vigilmon TO %I;', current_user) AS remedy
      FROM pg_namespace WHERE nspname = 'vigilmon'
       AND NOT (has_schema_privilege(oid, 'USAGE') AND has_schema_privilege(oid, 'CREATE'))
    UNION ALL
    SELECT format('ALTER TABLE vigilmon.%I OWNER TO %I;', tablename, current_user)
      FROM pg_tables WHERE schemaname = 'vigilmon' AND NOT pg_has_role(tableowner, 'USAGE')";

/// Checks the privileges, and creates the tables if necessary.
pub(super) async fn prepare(connection: &mut Connection) -> Result<(), DatabaseError> {
    let missing = connection.query(MISSING_PRIVILEGES, &[], TIMEOUT).await?;
    if !missing.is_empty() {
        let remedies: Vec<&str> = missing.iter().map(|row| row.text("remedy")).collect();
        let remedies = remedies.join("\n  ");
        return Err(DatabaseError::Rejected(format!(
            "this role is missing privileges in the vigilmon schema; run:\n  {remedies}"
        )));
    }
    connection.query(CREATE, &[], TIMEOUT).await.map(drop)
}

pub(super) async fn exists(connection: &mut Connection) -> Result<bool, DatabaseError> {
    let sql = "SELECT FROM pg_tables WHERE schemaname = 'vigilmon' AND tablename = 'leader'";
    Ok(!connection.query(sql, &[], TIMEOUT).await?.is_empty())
}

/// Disables compression: values are already compact, so it would cost CPU for little gain.
pub(super) fn create_history(table: &str) -> String {
    format!(
        "DO $$ BEGIN
            CREATE TABLE vigilmon.{table} (k bytea PRIMARY KEY, v bytea NOT NULL) WITH (toast_tuple_target = 8160);
            ALTER TABLE vigilmon.{table} ALTER v SET STORAGE EXTERNAL;
        EXCEPTION WHEN unique_violation OR duplicate_table OR duplicate_object THEN NULL;
        END $$"
    )
}

/// Selects the first `$3` rows with keys from `$1` up to but excluding `$2`.
///
/// The subquery hides the limit from the planner, which then reads the index in order. With a known
/// limit and missing or outdated statistics, it would sort the entire range for every page.
pub(super) fn select_range(table: &str, is_reverse: bool) -> String {
    let order = if is_reverse { "DESC" } else { "ASC" };
    format!(
        "SELECT k, v FROM vigilmon.{table} WHERE k >= $1 AND k < $2 ORDER BY k {order} LIMIT (SELECT $3)"
    )
}

/// Selects any `$3` rows with keys in the ranges that the arrays `$1` and `$2` delimit.
pub(super) fn select_ranges(table: &str) -> String {
    format!(
        "SELECT k, v FROM unnest($1, $2) AS r (first, last), LATERAL (
            SELECT k, v FROM vigilmon.{table} WHERE k >= first AND k < last ORDER BY k LIMIT (SELECT $3)
        ) AS found LIMIT $3"
    )
}

/// Uses a short lock timeout, because a `DROP` that waits for `pg_dump` blocks all readers.
pub(super) fn drop_history(table: &str) -> String {
    format!(
        "DO $$ BEGIN SET LOCAL lock_timeout = '2s'; DROP TABLE IF EXISTS vigilmon.{table}; END $$"
    )
}

#[cfg(test)]
mod with_postgres {
    use vigilmon_tests::database::Database;

    use super::*;

    #[test]
    fn a_page_is_read_without_sorting_when_statistics_are_missing() {
        let database = Database::create();
        database.sql(&format!(
            "{CREATE}; {};
             ALTER TABLE vigilmon.sample SET (autovacuum_enabled = off);
             INSERT INTO vigilmon.sample SELECT int8send(n), '' FROM generate_series(1, 20000) n",
            create_history("sample")
        ));
        for is_reverse in [false, true] {
            let plan = database.sql(&format!(
                "PREPARE page (bytea, bytea, bigint) AS {};
                 EXPLAIN EXECUTE page ('', '\\xff', 2048)",
                select_range("sample", is_reverse)
            ));
            assert!(plan.contains("Index Scan"), "{plan}");
            assert!(!plan.contains("Sort"), "{plan}");
        }
    }
}

//! The CPU time for storing results in PostgreSQL, compared with the embedded stores and with plain
//! `INSERT` statements.

use std::fs;
use std::process::Command;
use std::time::Duration;

use vigilmon_tests::background::wait_for;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::up::{Options, Up};

use crate::results::Agent;
use crate::usage::{cpu, cpu_with_children};

const RESULTS_PER_SECOND: u64 = 10_000;
const SPAN: Duration = Duration::from_secs(10);

/// Starts a server that syncs its commits, unlike that of the tests.
pub(crate) fn start() -> Postgres {
    Postgres::start_with(|_| "fsync = on".to_owned())
}

pub(crate) fn print() {
    println!("\na coordinator on PostgreSQL:");
    let postgres = start();
    let options = [
        Options::coordinator(),
        Options::coordinator().args(&["--store", &postgres.url()]),
    ];
    let [(embedded, _), (shared, database_cpu)] = options.map(|options| {
        let mut up = Up::start(&options);
        let mut agent = wait_for(Agent::start(&up));
        let before = (cpu(up.process().id()), cpu_with_children(postgres.id()));
        let acked = wait_for(agent.run(RESULTS_PER_SECOND, SPAN)) as f64;
        (
            acked / (cpu(up.process().id()) - before.0),
            cpu_with_children(postgres.id()) - before.1,
        )
    });
    let ratio = shared / embedded;
    println!(
        "  results per CPU-second at {RESULTS_PER_SECOND}/s: {shared:.0}, embedded {embedded:.0}: {ratio:.2}   (target >= 0.8)"
    );

    // Reference: the same number of median-size rows at the same rate, also with unnamed statements.
    let groups: u64 = postgres
        .sql("SELECT count(*) FROM vigilmon.history_log")
        .parse()
        .expect("the value is a number");
    let group = postgres.sql(&format!(
        "SELECT v FROM vigilmon.history_log ORDER BY length(v) OFFSET {} LIMIT 1",
        groups / 2
    ));
    postgres.sql("CREATE TABLE bare (k bigserial PRIMARY KEY, v bytea)");
    let script = tempfile::NamedTempFile::new().expect("a temporary file can be created");
    fs::write(&script, "INSERT INTO bare (v) VALUES (:v)").expect("the script can be written");
    let before = cpu_with_children(postgres.id());
    let mut pgbench = Command::new(vigilmon_tests::programs::postgres("pgbench"));
    pgbench.args([
        "-nMextended",
        &format!("-t{groups}"),
        &format!("-R{}", groups / SPAN.as_secs()),
        &format!("-Dv={group}"),
        "-f",
    ]);
    let output = pgbench
        .arg(script.path())
        .arg(postgres.url())
        .output()
        .expect("pgbench can be started");
    assert!(output.status.success(), "{output:?}");
    let bare = cpu_with_children(postgres.id()) - before;
    let ratio = database_cpu / bare;
    println!(
        "  CPU of the database for {groups} groups: {database_cpu:.2} s, bare INSERTs {bare:.2} s: {ratio:.2}   (target <= 2)"
    );
}

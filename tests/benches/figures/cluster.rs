//! Compares PostgreSQL with the embedded stores and forwarded pings with direct ones, and measures
//! the failover time.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up, launch_in};
use vigilmon_tests::{background, ports, wait};

use crate::alerts;
use crate::installation::{self, APPLY};
use crate::results::Agent;
use crate::timing::median;
use crate::usage::{cpu, cpu_with_children};

const RESULTS_PER_SECOND: u64 = 10_000;
const SPAN: Duration = Duration::from_secs(10);
const PINGS: u32 = 4_000;
const MONITORS: usize = 10_000;
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn print() {
    println!("\ncoordinators on PostgreSQL:");
    results();
    pings();
    failover();
    let postgres = database();
    let [shared, _] = alerts::measure(&Options::new().args(&["--store", &postgres.url()]));
    let (shared, embedded) = (median(&shared), median(&alerts::embedded()[0]));
    let ratio = shared.div_duration_f64(embedded);
    println!(
        "  first failed check to webhook, median: {shared:.1?}, embedded {embedded:.1?}: {ratio:.2}   (target <= 2)"
    );
}

fn database() -> Postgres {
    Postgres::start_with(|_| "fsync = on".to_owned())
}

fn results() {
    let postgres = database();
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

    // Baseline: the same number of median-size rows at the same rate, also with unnamed statements.
    let groups: u64 = postgres
        .sql("SELECT count(*) FROM vigilmon.history_log")
        .parse()
        .expect("it is a number");
    let group = postgres.sql(&format!(
        "SELECT v FROM vigilmon.history_log ORDER BY length(v) OFFSET {} LIMIT 1",
        groups / 2
    ));
    postgres.sql("CREATE TABLE bare (k bigserial PRIMARY KEY, v bytea)");
    let script = tempfile::NamedTempFile::new().expect("a file can be made");
    fs::write(&script, "INSERT INTO bare (v) VALUES (:v)").expect("the file is ours");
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

/// Each ping uses a new connection and a full handshake, with 32 in parallel.
fn pings() {
    let (postgres, shared) = (
        database(),
        tempfile::tempdir().expect("a folder can be made"),
    );
    let [cert, key] = Authority::new()
        .issue(shared.path(), |_| {})
        .map(|file| file.display().to_string());
    let nodes = [(); 2].map(|()| {
        let directory = tempfile::tempdir().expect("a folder can be made");
        let [http, metrics] = [(); 2].map(|()| format!("127.0.0.1:{}", ports::free()));
        let options = Options::coordinator()
            .args(&[
                "--store",
                &postgres.url(),
                "--keys",
                &shared.path().to_string_lossy(),
            ])
            .args(&[
                "--http",
                &http,
                "--metrics",
                &metrics,
                "--http-tls-cert-file",
                &cert,
                "--http-tls-key-file",
                &key,
            ]);
        let process = launch_in(directory.path(), &options);
        wait::until_true("it is ready", WAIT_TIMEOUT, || {
            background::get(&format!("http://{metrics}/health/ready"))
                .is_some_and(|response| response.status == 200)
        });
        (process, http, directory)
    });
    let (leader, leader_address, directory) = &nodes[0];
    let cli = vigilmon_tests::cli::Cli::new(
        &directory.path().join("data/context.toml"),
        directory.path(),
    );
    let url = cli.ok(&["heartbeat", "add", "job", "--every", "1h"]);
    let [direct, forwarded] = nodes.each_ref().map(|(_, http, _)| {
        let before = cpu(leader.id());
        let mut curl = Command::new("curl");
        curl.args([
            "-skZ",
            "--parallel-max",
            "32",
            "--parallel-immediate",
            "--http1.1",
            "--no-sessionid",
            "-HConnection: close",
        ]);
        let output = curl
            .arg(format!(
                "{}?n=[1-{PINGS}]",
                url.trim().replace(leader_address, http)
            ))
            .output();
        assert!(output.expect("curl can be started").stdout == b"OK".repeat(PINGS as usize));
        (cpu(leader.id()) - before) * 1e6 / f64::from(PINGS)
    });
    let ratio = forwarded / direct;
    println!(
        "  CPU of the leader for an HTTPS ping: forwarded {forwarded:.0} µs, direct {direct:.0} µs: {ratio:.2}   (target <= 0.5)"
    );
}

/// Measures the time from the signal until all agents are connected to a new leader.
fn failover() {
    let (postgres, target) = (database(), Target::start());
    let mut cluster = Cluster::start(&postgres.url(), 3);
    let agents = cluster.agents();
    let monitors = (0..MONITORS).map(|n| installation::monitor(n, &target.url(), "1h"));
    installation::write_monitors(&cluster.nodes[0], monitors);
    ok(&cluster.nodes[0].cli(), APPLY);
    let mut leader = 0;
    for (name, signal, aim) in
        [("SIGKILL", Signal::KILL, 12), ("SIGTERM", Signal::TERM, 3)].repeat(2)
    {
        let (former, start) = (leader, Instant::now());
        cluster.nodes[former].process().signal(signal);
        leader = cluster.leader_among(&cluster.others(former));
        let served = start.elapsed();
        wait::until_a_command_says("all agents are back", WAIT_TIMEOUT, || {
            let all = cluster.nodes[leader].cli().rows(&["agent", "list"]);
            all.iter()
                .filter(|agent| agent["state"] == "connected")
                .count()
                == agents.len()
        });
        println!(
            "  {name}, {MONITORS} monitors: served after {served:.1?}, all agents back after {:.1?}   (aim {aim} s)",
            start.elapsed()
        );
        cluster.start_again(former);
    }
}

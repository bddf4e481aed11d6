//! The coordinator's memory and the time of incident lookups as resolved incidents accumulate.
//!
//! The incidents are those of jobs that report a failure and a success in turn.
//! `VIGILMON_BENCH_INCIDENTS` sets their final number.

use std::thread;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{Options, Up};

use crate::timing::{median, repeat};
use crate::usage::anonymous;
use crate::{api, env_number, heartbeats};

const INCIDENTS: u64 = 200_000;
const JOBS: usize = 1000;
const JOBS_PER_CONNECTION: usize = 4;
/// The time for the coordinator to archive the latest incidents, and to release free memory.
const PAUSE: Duration = Duration::from_secs(15);
const LOOKUPS: usize = 5;
const LOOKUP_BUDGET: Duration = Duration::from_secs(1);

pub(crate) fn print() {
    let total = env_number("VIGILMON_BENCH_INCIDENTS", INCIDENTS) as usize;
    let steps = [total / 10, total / 2, total];
    println!("\nresolved incidents of {JOBS} heartbeats (memory excludes mapped files):");
    println!(
        "  {:<22} {:>9} {:>8} {:>14} {:>9} {:>12} {:>12}",
        "", "incidents", "memory", "after restart", "list", "of one job", "show oldest"
    );
    let embedded = Options::coordinator().embedded();
    measure("embedded", &embedded, &steps);
    let postgres = Postgres::start();
    let shared = embedded.clone().args(&["--store", &postgres.url()]);
    measure("PostgreSQL", &shared, &steps);
    if let Some(build) = Build::baseline() {
        let label = format!("embedded, {build}");
        measure(&label, &embedded.build(build), &steps[..1]);
    }
}

/// Prints a row for each number of incidents. Only the last is followed by a restart, so that the
/// others show the memory of one long run.
fn measure(label: &str, options: &Options, steps: &[usize]) {
    let mut up = Up::start(options);
    let jobs = (0..JOBS).map(|n| (format!("job-{n}"), heartbeats::every_day()));
    let paths =
        wait_for(async { heartbeats::add(api::connect(&up).await, &api::token(&up), jobs).await });
    wait_for(fail_and_recover(up.url(""), &paths, 1));
    let first = up.cli().rows(&["incident", "list"]).remove(0);
    let oldest = first["id"].as_str().expect("an incident has an ID");
    let mut rounds = 1;
    for step in steps {
        let more = (step / JOBS).saturating_sub(rounds);
        wait_for(fail_and_recover(up.url(""), &paths, more));
        rounds += more;
        thread::sleep(PAUSE);
        let memory = format!("{:.0} MB", anonymous(up.process().id()));
        let list = time(&up, &["incident", "list"]);
        let of_job = time(&up, &["incident", "list", "--monitor", "job-0"]);
        let show = time(&up, &["incident", "show", oldest]);
        let mut restarted = String::new();
        if Some(step) == steps.last() {
            up.stop();
            up.start_again(options);
            thread::sleep(PAUSE);
            restarted = format!("{:.0} MB", anonymous(up.process().id()));
        }
        println!(
            "  {label:<22} {:>9} {memory:>8} {restarted:>14} {list:>9.0?} {of_job:>12.0?} {show:>12.0?}",
            rounds * JOBS
        );
    }
}

fn time(up: &Up, command: &[&str]) -> Duration {
    let cli = up.cli();
    median(&repeat(LOOKUPS, LOOKUP_BUDGET, || {
        cli.ok(command);
    }))
}

/// Opens and resolves `rounds` incidents of each job.
async fn fail_and_recover(url: String, paths: &[String], rounds: usize) {
    let server = url.trim_start_matches("http://");
    let mut connections = JoinSet::new();
    for paths in paths.chunks(JOBS_PER_CONNECTION) {
        let request =
            |path, signal| format!("GET {path}{signal} HTTP/1.1\r\nhost: {server}\r\n\r\n");
        let signals = ["/fail", ""].into_iter();
        let round = signals.flat_map(|signal| paths.iter().map(move |path| request(path, signal)));
        let round: Vec<String> = round.collect();
        let mut stream = TcpStream::connect(server)
            .await
            .expect("the server accepts the connection");
        connections.spawn(async move {
            for _ in 0..rounds {
                for request in &round {
                    ping(&mut stream, request).await;
                }
            }
        });
    }
    connections.join_all().await;
}

async fn ping(stream: &mut TcpStream, request: &str) {
    let sent = stream.write_all(request.as_bytes()).await;
    sent.expect("the connection is open");
    let mut response = Vec::with_capacity(1024);
    while !response.trim_ascii_end().ends_with(b"\r\n\r\nOK") {
        let read = stream.read_buf(&mut response).await;
        assert!(read.is_ok_and(|bytes| bytes > 0), "the connection is open");
        assert!(
            response.starts_with(b"HTTP/1.1 200"),
            "the ping is accepted"
        );
    }
}

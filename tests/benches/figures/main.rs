//! Benchmarks of the built binaries. Most use only the interfaces that users and agents use.
//!
//! Each prints its results next to their targets. A missed target does not fail the run, but a
//! benchmark that cannot complete does. With `tests/run bench --baseline`, some also measure another
//! commit.

mod aged;
mod alerts;
mod api;
mod baseline;
mod burst;
mod checks;
mod cores;
mod decisions;
mod dependencies;
mod discover;
mod failover;
mod heartbeats;
mod incident_page;
mod incidents;
mod installation;
mod metrics;
mod outage;
mod pages;
mod postgres;
mod projects;
mod reconnect;
mod rest;
mod results;
mod rotations;
mod scale;
mod sign_in;
mod simulate;
mod site;
mod small;
mod soak;
mod starved;
mod status_page;
mod storage;
mod storms;
mod subscribers;
mod timing;
mod uptime;
mod usage;
mod wrk;

use std::process::ExitCode;
use std::thread;
use std::time::Instant;

type Benchmark = (&'static str, fn());

const DEFAULT: &[Benchmark] = &[
    ("checks", checks::print),
    ("outage", outage::print),
    ("scale", scale::print),
    ("small", small::print),
    ("cores", cores::print),
    ("incidents", incidents::print),
    ("incident-page", incident_page::print),
    ("heartbeats", heartbeats::print),
    ("alerts", alerts::print),
    ("results", results::print),
    ("decisions", decisions::print),
    ("uptime", uptime::print),
    ("status", status_page::print),
    ("storms", storms::print),
    ("dependencies", dependencies::print),
    ("rotations", rotations::print),
    ("simulate", simulate::print),
    ("rest", rest::print),
    ("postgres", postgres::print),
    ("sign-in", sign_in::print),
    ("reconnect", reconnect::print),
];
/// In a complete run, these run one after another while `outage` waits for its alerts. They measure
/// sizes, times that other load can only lengthen, or two installations under the same load.
const DURING_OUTAGE: &[Benchmark] = &[
    ("discover", discover::print),
    ("projects", projects::print),
    ("failover", failover::print),
    ("subscribers", subscribers::print),
];
/// These run only if they are named.
const OPTIONAL: &[Benchmark] = &[
    ("aged", aged::print),
    ("soak", soak::print),
    ("starved", starved::print),
    (checks::ping::NAME, checks::ping::print),
    ("storage", storage::print),
    ("storage-postgres", storage::print_postgres),
];

fn main() -> ExitCode {
    let mut selected = Vec::new();
    // `cargo bench` also passes flags that are meant for other harnesses.
    for word in std::env::args().skip(1).filter(|it| !it.starts_with('-')) {
        let all = || DEFAULT.iter().chain(DURING_OUTAGE).chain(OPTIONAL);
        let Some(benchmark) = all().find(|(name, _)| *name == word) else {
            let names: Vec<&str> = all().map(|(name, _)| *name).collect();
            eprintln!("unknown benchmark `{word}`; use {}", names.join(", "));
            return ExitCode::from(2);
        };
        selected.push(*benchmark);
    }
    let failed = match selected.is_empty() {
        true => run_all(),
        false => run_each(&selected),
    };
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    eprintln!("\nfailed benchmarks: {}", failed.join(", "));
    ExitCode::FAILURE
}

/// Returns the names of the benchmarks that failed.
fn run_all() -> Vec<&'static str> {
    let mut failed = Vec::new();
    for &benchmark in DEFAULT {
        let others = (benchmark.0 == "outage").then(|| thread::spawn(|| run_each(DURING_OUTAGE)));
        failed.extend(run_each(&[benchmark]));
        if let Some(others) = others {
            failed.extend(others.join().expect("`run` contains panics"));
        }
    }
    failed
}

/// Returns the names of the benchmarks that failed.
fn run_each(benchmarks: &[Benchmark]) -> Vec<&'static str> {
    let failed = benchmarks.iter().filter(|&&benchmark| !run(benchmark));
    failed.map(|&(name, _)| name).collect()
}

/// Returns whether the benchmark completed. Its own thread contains a panic.
fn run((name, print): Benchmark) -> bool {
    let start = Instant::now();
    let thread = thread::Builder::new().name(name.to_owned()).spawn(print);
    let completed = thread.expect("a thread can be started").join().is_ok();
    let outcome = if completed { "took" } else { "FAILED after" };
    println!("[{name} {outcome} {} s]", start.elapsed().as_secs());
    completed
}

/// Reads a number from an environment variable.
fn env_number(variable: &str, fallback: u64) -> u64 {
    let text = std::env::var(variable).ok();
    text.map_or(fallback, |text| {
        text.parse().expect("the value is a number")
    })
}

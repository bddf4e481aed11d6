//! The time from a large outage to its last webhook, relative to the detection time that `monitor show` prints.
//!
//! Monitors and agents have default settings. Each situation includes one unrelated monitor on its own
//! host, which starts to hang while the others do. The situations run in two concurrent batches, because
//! all together would come close to saturating two vCPUs.

mod hosts;

use std::ffi::OsString;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant};

use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::programs::Build;
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, REGIONS, Up};

use crate::installation::{self, APPLY};
use crate::{metrics, usage};
pub(crate) use hosts::Hosts;

/// The default interval.
const EVERY: Duration = Duration::from_secs(30);
const UNRELATED_AFTER: Duration = EVERY;
/// Longer than a vote is valid, and long enough for twice the detection time of the unrelated outage.
const INTERVALS: u32 = 5;

#[derive(Clone, Copy)]
struct Situation {
    name: &'static str,
    hanging: usize,
    healthy: usize,
    hosts: u32,
    response_time: Duration,
    setup: Setup,
}

#[derive(Clone, Copy, PartialEq)]
enum Setup {
    Up,
    FewDescriptors,
    SeparateAgents,
}

const fn situation(name: &'static str, hanging: usize, healthy: usize, hosts: u32) -> Situation {
    Situation {
        name,
        hanging,
        healthy,
        hosts,
        response_time: Duration::ZERO,
        setup: Setup::Up,
    }
}

pub(crate) fn print() {
    let _ = vigilmon_runtime::descriptors::raise();
    let small = [
        situation("200 of 200 hang", 200, 0, 1),
        situation("100 of 200 hang", 100, 100, 1),
        Situation {
            response_time: Duration::from_secs(1),
            ..situation("400 take 1 s", 0, 400, 1)
        },
        Situation {
            setup: Setup::FewDescriptors,
            ..situation("400, 256 fds", 400, 0, 1)
        },
        Situation {
            setup: Setup::FewDescriptors,
            ..situation("400 hosts, 256 fds", 400, 0, 400)
        },
    ];
    let wide = situation("2400 of 4000 hang", 2400, 1600, 1000);
    let largest = Situation {
        setup: Setup::SeparateAgents,
        ..situation("10000 hang", 10_000, 0, 100)
    };
    let small = small.iter().flat_map(|&it| [(it, 1), (it, 3)]);
    let first: Vec<_> = small.chain([(largest, 1)]).collect();
    let mut rows = Vec::new();
    for batch in [first, vec![(wide, 1), (wide, 3)]] {
        for build in Build::compared() {
            let start = |&(it, regions)| thread::spawn(move || run(build, it, regions));
            let running: Vec<_> = batch.iter().map(start).collect();
            rows.extend(running.into_iter().map(|it| it.join().ok()));
        }
    }

    // Other benchmarks can print at the same time.
    let _stdout = std::io::stdout().lock();
    println!(
        "\noutage: goals are 1.00x (2.00x for the unrelated one with 256 fds), 98% of checks, 0 unknown, 200 MB:"
    );
    println!(
        "     build situation          regions promise reported        last   unrelated checks unknown overload  peak"
    );
    for row in &rows {
        println!("  {}", row.as_deref().unwrap_or("FAILED"));
    }
    assert!(rows.iter().all(Option::is_some), "a situation failed");
}

fn start(build: Build, setup: Setup, regions: &[&str]) -> (Up, Vec<Agent>) {
    let options = Options::new().args(&["--regions", &regions.join(",")]);
    let limit = ["prlimit", "--nofile=256:256", "--"].map(OsString::from);
    let options = match setup {
        Setup::Up => options,
        Setup::FewDescriptors => options.within(&limit),
        Setup::SeparateAgents => Options::coordinator(),
    };
    let up = Up::start(&options.build(build));
    let separate = regions.iter().filter(|_| setup == Setup::SeparateAgents);
    let agents = separate.map(|region| Agent::start(&up, region)).collect();
    (up, agents)
}

fn add_monitors(up: &Up, situation: Situation, hosts: &Hosts) {
    let (unrelated, shared) = hosts
        .addresses
        .split_first()
        .expect("there is at least one host");
    let count = situation.hanging + situation.healthy;
    let monitors = (0..count).map(|n| {
        let path = if n < situation.hanging {
            "hanging"
        } else {
            "healthy"
        };
        format!(
            "- {{name: {path}-{n}, http: {{url: 'http://{}/{path}'}}}}\n",
            shared[n % shared.len()]
        )
    });
    installation::write_monitors(up, monitors);
    ok(&up.cli(), APPLY);
    ok(
        &up.cli(),
        &format!("monitor add unrelated --http http://{unrelated}/unrelated"),
    );
    // The detection time applies once every region has voted.
    thread::sleep(EVERY);
    metrics::wait_until_up(up, count as u64 + 1);
}

/// Returns a row of the table.
fn run(build: Build, situation: Situation, regions: usize) -> String {
    let (hosts, receiver) = (
        Hosts::start(situation.hosts + 1, situation.response_time),
        Receiver::start(),
    );
    let (mut up, mut agents) = start(build, situation.setup, &REGIONS[..regions]);
    ok(
        &up.cli(),
        &format!(
            "channel add hook --webhook {} --secret {SECRET}",
            receiver.url("hook")
        ),
    );
    add_monitors(&up, situation, &hosts);
    let promise =
        Rest::admin(&up).get("/monitors/unrelated").data(200)["told_within_seconds"].as_f64();
    let promise = promise.expect("an active monitor has a detection time");

    let (state, began, mut unknown) = (&hosts.state, Instant::now(), 0);
    state.healthy_checks.store(0, Relaxed);
    state.hanging.store(true, Relaxed);
    for elapsed in (1..=(EVERY * INTERVALS).as_secs()).map(Duration::from_secs) {
        unknown = unknown.max(metrics::monitors_unknown(&up));
        thread::sleep(elapsed.saturating_sub(began.elapsed()));
        state.unrelated.store(elapsed >= UNRELATED_AFTER, Relaxed);
    }
    let checks = match situation.healthy * regions * INTERVALS as usize {
        0 => "-".to_owned(),
        expected => format!(
            "{:.1}%",
            100.0 * state.healthy_checks.load(Relaxed) as f64 / expected as f64
        ),
    };

    let messages = receiver.messages("hook");
    let alerts = |prefix: &'static str| {
        let opened = messages.iter().filter(|it| it.kind() == "incident.opened");
        opened
            .filter(move |it| it.monitor().starts_with(prefix))
            .map(|it| it.at)
    };
    assert_eq!(alerts("healthy").count(), 0, "false alerts");
    let latest =
        |prefix, since: Instant| match alerts(prefix).max().map(|at| (at - since).as_secs_f64()) {
            Some(duration) => format!("{duration:.0} s {:.2}x", duration / promise),
            None => "-".to_owned(),
        };
    let overload = messages
        .iter()
        .any(|it| it.body["data"]["reason"]["code"] == "agent_overload");
    let process = agents.first_mut().map_or(up.process(), Agent::process).id();
    format!(
        "{build:>8} {:18} {regions:7} {promise:5} s {:8} {:>11} {:>11} {checks:>6} {unknown:7} {:>8} {:3.0} MB",
        situation.name,
        alerts("hanging").count(),
        latest("hanging", began),
        latest("unrelated", began + UNRELATED_AFTER),
        if overload { "reported" } else { "-" },
        usage::peak(process),
    )
}

//! Checks and alerts of an agent that has too little CPU time for its monitors. This needs root.
//!
//! Each situation first measures the CPU time that its process needs for all checks. A quota then allows
//! only a fraction of that. After a minute, some targets start to fail. The speed of a virtual machine
//! changes within minutes, so the capacity is derived from a process that just keeps up at the same time.
//! The settings are the defaults, apart from a few latency limits.

mod quota;

use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant};

use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::{ok, words};
use vigilmon_tests::programs::Build;
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::up::{Options, REGIONS, Up};

use crate::checks::{Chain, HttpsSite};
use crate::installation::{self, APPLY};
use crate::metrics;
use crate::outage::Hosts;
use crate::site::Site;
use crate::usage::CpuClock;
use quota::Quota;

/// The checks per interval, which the regions share.
const CHECKS: usize = 1800;
/// The default interval.
const EVERY: Duration = Duration::from_secs(30);
/// The monitors of each failing target.
const FAILING: usize = 10;
/// One in this many monitors has a latency limit, which throttling alone would exceed.
const LIMITED: usize = 50;
const SETTLE: Duration = Duration::from_secs(60);
/// Long enough for every monitor to have a turn at the highest load.
const SPAN: Duration = Duration::from_secs(330);
/// Longer than a check that is still running, and the delivery of its result.
const DRAIN: Duration = Duration::from_secs(20);

#[derive(Clone, Copy)]
struct Setup {
    name: &'static str,
    is_up: bool,
    regions: usize,
    /// The quota at startup, which determines the number of threads.
    cpus: f64,
}

/// Starts with one CPU, like a container with a limit, so it uses one thread for checks.
const AGENT: Setup = Setup {
    name: "agent",
    is_up: false,
    regions: 1,
    cpus: 1.0,
};
const UP: Setup = Setup {
    name: "up",
    is_up: true,
    ..AGENT
};
/// A burstable VM, whose CPUs are throttled later.
const AGENT_VM: Setup = Setup {
    name: "agent, 2 CPUs",
    cpus: 2.0,
    ..AGENT
};
const UP_VM: Setup = Setup {
    name: "up, 2 CPUs, 3 regions",
    regions: 3,
    cpus: 2.0,
    ..UP
};

/// Setups that run concurrently, each at these intended multiples of its capacity. The first load is the
/// reference. More than eight installations would saturate the target.
const ROUNDS: [([Setup; 2], &[f64]); 2] = [
    ([AGENT, UP], &[1.0, 1.3, 2.0, 3.5]),
    ([AGENT_VM, UP_VM], &[1.0, 2.0]),
];

struct Row {
    /// The quota, and how much of a core the process used.
    cores: f64,
    used_cores: f64,
    /// The checks that counted, as a share of those that were due.
    useful: f64,
    /// The remaining columns.
    alerts: String,
}

pub(crate) fn print() {
    println!(
        "\nstarved: goals are 67% useful (40% at 3.5), 0 false, and all pages within 120 s at 2.0:"
    );
    println!(
        "     build process               load  quota useful false      503 paged  hanging paged"
    );
    let site = HttpsSite::start(Chain::Ecdsa);
    for build in Build::compared() {
        for (setups, loads) in ROUNDS {
            thread::scope(|scope| {
                for setup in setups {
                    let site = &site;
                    scope.spawn(move || print_setup(build, setup, loads, site));
                }
            });
        }
    }
}

fn print_setup(build: Build, setup: Setup, loads: &[f64], site: &HttpsSite) {
    let rows: Vec<Row> = thread::scope(|scope| {
        let start = |&load| scope.spawn(move || run(build, setup, load, site));
        let running = Vec::from_iter(loads.iter().map(start));
        let rows = running.into_iter().map(|row| row.join());
        rows.map(|row| row.expect("the situation completes"))
            .collect()
    });
    let reference_cores = rows[0].used_cores / rows[0].useful;
    let lines = rows.iter().map(|row| {
        let load = reference_cores / row.cores;
        format!(
            "  {build:>8} {:21} {load:4.1} {:5.1}% {:5.0}% {}",
            setup.name,
            100.0 * row.cores,
            100.0 * row.useful * load,
            row.alerts
        )
    });
    println!("{}", Vec::from_iter(lines).join("\n"));
}

fn run(build: Build, setup: Setup, load: f64, site: &HttpsSite) -> Row {
    let Setup { name, regions, .. } = setup;
    let quota = Quota::new(&format!("{name} at {load}"));
    quota.set(setup.cpus);
    let ca_file = site.ca_file();
    let ca_file = ca_file.to_str().expect("the path is UTF-8");
    let options = match setup.is_up {
        true => Options::new()
            .args(&["--regions", &REGIONS[..regions].join(",")])
            .within(&quota.prefix()),
        false => Options::coordinator(),
    };
    let mut up = Up::start(&options.build(build).env("SSL_CERT_FILE", ca_file));
    let mut agent = (!setup.is_up).then(|| {
        let mut agent = Agent::start_with(&up, REGIONS[0], &[("SSL_CERT_FILE", ca_file)]);
        agent.start_again_within(&quota.prefix());
        agent
    });
    let process = agent.as_mut().map_or(up.process(), Agent::process).id();
    let (hanging, erring, receiver) = (
        Hosts::start(1, Duration::ZERO),
        Site::start(1),
        Receiver::start(),
    );
    ok(
        &up.cli(),
        &format!(
            "channel add hook --webhook {} --secret {SECRET}",
            receiver.url("hook")
        ),
    );
    let monitors = CHECKS / regions;
    let lines = (0..monitors).map(|n| {
        let url = match n / FAILING {
            0 => format!("http://{}/hanging", hanging.addresses[0]),
            1 => erring.url(0),
            _ => format!("https://{}/", site.address(n)),
        };
        let limit = if n % LIMITED == LIMITED - 1 {
            ", max_latency: 200ms"
        } else {
            ""
        };
        format!(
            "- {{name: {}, http: {{url: '{url}'{limit}}}}}\n",
            monitor_name(n)
        )
    });
    installation::write_monitors(&up, lines);
    ok(&up.cli(), APPLY);
    metrics::wait_until_up(&up, monitors as u64);
    // First checks cost more than later ones.
    thread::sleep(EVERY);

    let cores = needed_cores(&up, process, &quota) / load;
    // Until now, the busy target could really exceed the latency limits.
    let (down_before, limited_at) = (metrics::failed_checks(&up), Instant::now());
    quota.set(cores);
    thread::sleep(SETTLE);

    let counted = || REGIONS.map(|region| metrics::conclusive_checks(&up, region));
    let (before, began) = (counted(), Instant::now());
    hanging.state.hanging.store(true, Relaxed);
    erring.set_failing(0, true);
    let [cpu] = CpuClock::measure([process], SPAN);
    // Regions share the capacity, so the one with the fewest checks determines the figure.
    let by_region = counted()
        .into_iter()
        .zip(before)
        .take(regions)
        .map(|(after, before)| after - before);
    let useful = by_region.min().unwrap_or(0) as f64 * regions as f64;
    let due = CHECKS as f64 * began.elapsed().div_duration_f64(EVERY);
    let messages = receiver.messages("hook");
    let paged = |prefix: &str| {
        let opened = messages.iter().filter(|it| it.kind() == "incident.opened");
        let times = opened
            .filter(|it| it.monitor().starts_with(prefix))
            .map(|it| it.at - began);
        let last = times.clone().max().unwrap_or_default().as_secs();
        format!("{}/{FAILING} by {last:3} s", times.count())
    };

    hanging.state.hanging.store(false, Relaxed);
    erring.set_failing(0, false);
    thread::sleep(DRAIN);
    // Count before the quota ends, because all situations then catch up on one target.
    let down = metrics::failed_checks(&up) - down_before;
    quota.set(setup.cpus);
    let alerts = format!(
        "{:5} {:>14} {:>14}",
        down.saturating_sub(correct_down_results(&up, limited_at)),
        paged("erring"),
        paged("hanging"),
    );
    Row {
        cores,
        used_cores: cpu / SPAN.as_secs_f64(),
        useful: useful / due,
        alerts,
    }
}

/// The smallest quota at which the process completes all checks. A throttled process works in bursts,
/// which makes each check cheaper, so the cost is measured again under ever tighter quotas.
fn needed_cores(up: &Up, process: u32, quota: &Quota) -> f64 {
    let [mut least] = CpuClock::measure([process], EVERY);
    for _ in 0..2 {
        quota.set(0.8 * least / EVERY.as_secs_f64());
        let before = metrics::successful_checks(up);
        let [cpu] = CpuClock::measure([process], EVERY * 2);
        least = least.min(cpu * CHECKS as f64 / (metrics::successful_checks(up) - before) as f64);
    }
    least / EVERY.as_secs_f64()
}

fn monitor_name(n: usize) -> String {
    let prefix = ["hanging", "erring"].get(n / FAILING).unwrap_or(&"healthy");
    format!("{prefix}-{n}")
}

/// The down results since this time of the monitors whose targets failed.
fn correct_down_results(up: &Up, since: Instant) -> u64 {
    let of_failing = (0..2 * FAILING).flat_map(|n| {
        let seconds = since.elapsed().as_secs();
        let list = format!("monitor results {} --since {seconds}s", monitor_name(n));
        up.cli().rows(&words(&list))
    });
    of_failing.filter(|it| it["outcome"] == "down").count() as u64
}

//! An unchanged pass of `discover kubernetes` with 5,000 Ingresses, compared with 500.

use std::time::Duration;

use serde_json::json;
use vigilmon_tests::command_line::{ok, words};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;
use vigilmon_tests::workloads::{Workloads, ingress};

use crate::usage;

/// Enough for the smaller pass to be measurable in clock ticks.
const PASSES: usize = 5;
const TIMEOUT: Duration = Duration::from_mins(3);

struct Pass {
    /// The CPU-seconds of `discover`.
    cpu: f64,
    coordinator_cpu: f64,
    /// The peak memory of `discover`, in MB.
    peak: f64,
    /// The part of it that is mapped from the binary and its libraries.
    mapped: f64,
}

pub(crate) fn print() {
    let (small, large) = (measure(500), measure(5_000));
    println!(
        "\n{:40} {:>8} {:>8}",
        "unchanged discovery pass", 500, 5_000
    );
    for (label, small, large, target) in [
        ("CPU-seconds:", small.cpu, large.cpu, "(target < 2)"),
        ("peak MB:", small.peak, large.peak, "(target < 100)"),
        ("  of which mapped files:", small.mapped, large.mapped, ""),
        (
            "coordinator CPU-seconds:",
            small.coordinator_cpu,
            large.coordinator_cpu,
            "",
        ),
    ] {
        println!("{label:40} {small:>8.2} {large:>8.2}   {target}");
    }
    let ratio = large.cpu / small.cpu;
    println!("{:49} {ratio:>8.1}   (target <= 12)", "CPU ratio:");
}

/// The coordinator has no agents, so the monitors are never checked.
fn measure(objects: usize) -> Pass {
    let mut up = Up::start(&Options::coordinator());
    let (cli, api) = (up.cli(), Workloads::start());
    ok(&cli, "region add eu");
    let object = |n: usize| {
        let annotations = json!({
            "vigilmon.every": "1m",
            "vigilmon.path": "/health",
            "vigilmon.labels.team": format!("team-{}", n % 50),
            "vigilmon.http.expect_status": "[2xx, 401]",
            "kubectl.kubernetes.io/last-applied-configuration": "x".repeat(1000),
        });
        ingress(&format!("app-{n}"), &format!("app-{n}.test"), &annotations)
    };
    api.set("ingresses", &(0..objects).map(object).collect::<Vec<_>>());
    let line = format!("discover kubernetes --source prod --api-url {}", api.url());
    let created = ok(&cli, &format!("{line} --once"));
    assert!(created.contains(&format!("applied: {objects} new")));

    let log = up.directory().join("discover.log");
    let process = cli.start(&words(&format!("{line} --every 2s")), &log);
    let ids = [process.id(), up.process().id()];
    let cpu_at_listing = |count: usize| {
        wait::until_true("a pass starts", TIMEOUT, || api.listings() >= count);
        ids.map(usage::cpu)
    };
    // The first listing was that of `--once`, and the second pass created discovery's heartbeat.
    cpu_at_listing(3);
    let audit = cli.rows(&["audit"]);
    let (before, after) = (cpu_at_listing(4), cpu_at_listing(4 + PASSES));
    assert_eq!(cli.rows(&["audit"]), audit, "an unchanged pass wrote");
    assert!(!process.log().contains("error"), "{}", process.log());
    Pass {
        cpu: (after[0] - before[0]) / PASSES as f64,
        coordinator_cpu: (after[1] - before[1]) / PASSES as f64,
        peak: usage::peak(ids[0]),
        mapped: usage::resident(ids[0]) - usage::anonymous(ids[0]),
    }
}

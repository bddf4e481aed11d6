//! How many cores one agent uses when its checks need more than one.
//!
//! The agent, its target and the coordinator share the machine, so each check evaluates expensive
//! JSON assertions on a static file. More checks are due than two cores can run, and a low `--checks`
//! makes the rest wait, so the rate is the agent's capacity.

use std::fs::{self, Permissions};
use std::ops::Range;
use std::os::unix::fs::PermissionsExt;
use std::thread;
use std::time::Duration;

use tempfile::TempDir;
use vigilmon_proto::v1;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::background::wait_for;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{Options, Up};

use crate::api;
use crate::metrics::{failed_checks, successful_checks};
use crate::usage::CpuClock;

const REGION: &str = "load";
/// Each monitor is due once per second.
const LOADS: [(&str, Range<usize>); 2] = [("light", 0..20), ("heavy", 20..1500)];
const CONCURRENT_CHECKS: &str = "32";
/// The body stays under 64 KiB, above which every version evaluates it on another thread.
const ITEMS: usize = 2000;
const ASSERTIONS: usize = 8;
const WARMUP: Duration = Duration::from_secs(2);
const SPAN: Duration = Duration::from_secs(6);

pub(crate) fn print() {
    let cpus = thread::available_parallelism().map_or(1, usize::from);
    println!("\ncores: one agent with CPU-heavy checks, on {cpus} CPUs shared with its target:");
    let directory = TempDir::with_prefix("vigilmon-cores-").expect("a directory can be created");
    // nginx runs as another user.
    fs::set_permissions(directory.path(), Permissions::from_mode(0o755))
        .expect("the permissions can be set");
    let items = (0..ITEMS).map(|id| serde_json::json!({"id": id, "state": "ok"}));
    let body = serde_json::Value::from_iter(items).to_string();
    fs::write(directory.path().join("items.json"), body).expect("the directory is writable");
    let (port, root) = (ports::free(), directory.path().display());
    let _nginx = Nginx::start(port, &format!("root {root};\ngzip off;\nsendfile on;\n"));
    for build in Build::compared() {
        measure(build, &format!("http://127.0.0.1:{port}/items.json"));
    }
}

fn measure(build: Build, url: &str) {
    let up = Up::start(&Options::coordinator());
    let limit = [("VIGILMON_CHECKS", CONCURRENT_CHECKS)];
    let mut agent = Agent::start_build(&up, build, REGION, &limit);
    let process = agent.process().id();
    for (load, numbers) in LOADS {
        let due = numbers.end;
        wait_for(async {
            let specs = numbers.map(|n| (format!("load-{n}"), spec(url)));
            api::add_monitors(api::connect(&up).await, &api::token(&up), specs).await;
        });
        thread::sleep(WARMUP);
        let before = successful_checks(&up);
        let [cpu] = CpuClock::measure([process], SPAN);
        let checks = (successful_checks(&up) - before) as f64;
        let threads =
            fs::read_dir(format!("/proc/{process}/task")).expect("the process is running");
        println!(
            "  {build:>8} {load}: {:>4.0} of {due:>4} checks per second, {:.2} cores, {} threads, \
             {} down results",
            checks / SPAN.as_secs_f64(),
            cpu / SPAN.as_secs_f64(),
            threads.count(),
            failed_checks(&up),
        );
    }
}

fn spec(url: &str) -> v1::MonitorSpec {
    let assertion = |id| format!("$[?@.id == {id}].state == \"ok\"");
    v1::MonitorSpec {
        interval: Some(prost_types::Duration {
            seconds: 1,
            nanos: 0,
        }),
        regions: vec![REGION.to_owned()],
        kind: Some(v1::monitor_spec::Kind::Http(v1::HttpSpec {
            url: url.to_owned(),
            json: (0..ASSERTIONS).map(assertion).collect(),
            ..Default::default()
        })),
        ..Default::default()
    }
}

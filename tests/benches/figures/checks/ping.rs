//! The CPU cost of ping checks, with each type of socket.
//!
//! Each agent runs in its own network namespace, which determines the type and keeps the replies of
//! others from its raw sockets. The builds run at the same time, and so at the same machine speed.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::thread;

use vigilmon_proto::v1;
use vigilmon_tests::namespaces;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::programs::Build;

use super::{Workload, agent, span};

/// The benchmark that runs only this part of `checks`.
pub(crate) const NAME: &str = "ping";
const MONITORS: u32 = 5000;
const HOSTS: u8 = 250;
const RATE: u32 = 1000;
/// Set in the namespace, to the build that is measured there.
const BUILD: &str = "VIGILMON_BENCH_PING_BUILD";
/// Precedes the result in the output from the namespace.
const RESULT: &str = "per CPU-second: ";

pub(crate) fn print() {
    if let Ok(name) = std::env::var(BUILD) {
        let mut builds = Build::compared().into_iter();
        let build = builds.find(|build| build.to_string() == name);
        return println!("{RESULT}{}", measure(build.expect("the build exists")));
    }
    println!("  ping: {MONITORS} monitors on {HOSTS} hosts, 3 packets, checks per CPU-second");
    let allow = "echo '0 0' >/proc/sys/net/ipv4/ping_group_range";
    for (sockets, setup) in [("datagram sockets", allow), ("raw sockets", "true")] {
        let running = Build::compared()
            .into_iter()
            .map(|build| thread::spawn(move || (build, measure_in_namespace(build, setup))));
        let results = Vec::from_iter(running).into_iter().map(|it| it.join());
        let results = Vec::from_iter(results.map(|it| it.expect("the agent is measured")));
        print!("    {sockets:<17}");
        for (build, per_cpu) in &results {
            print!("  {build} {per_cpu:>6.0}");
        }
        if let [(_, current), (_, baseline)] = results[..] {
            print!("  ratio {:.2}   (goal >= 0.8)", current / baseline);
        }
        println!();
    }
}

/// `setup` is a shell command.
fn measure_in_namespace(build: Build, setup: &str) -> f64 {
    let script = format!("ip link set lo up; {setup}; exec \"$@\"");
    let mut within = namespaces::unshare(&["--net"]);
    within.extend(["sh", "-ec", &script, "sh"].map(OsString::from));
    let builder = ProcessBuilder::new(std::env::current_exe().expect("the benchmark has a path"))
        .args([NAME])
        .env(BUILD, build.to_string())
        .within(&within);
    let settings = std::env::vars().filter(|(name, _)| {
        name.starts_with("VIGILMON_TEST_") || name.starts_with("VIGILMON_BENCH_")
    });
    let done = builder.command().envs(settings).output();
    let done = done.expect("unshare can be started");
    let [out, err] = [&done.stdout, &done.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(done.status.success(), "{out}{err}");
    let result = out
        .lines()
        .find_map(|it| it.strip_prefix(RESULT)?.parse().ok());
    result.expect("the result is printed")
}

fn measure(build: Build) -> f64 {
    let addresses = (1..=HOSTS).map(|n| SocketAddr::from(([127, 0, 1, n], 0)));
    let workload = Workload {
        https: None,
        addresses: addresses.collect(),
        monitors: MONITORS,
        rate: RATE,
    };
    let kind = |n| {
        let ping = v1::PingCheck {
            host: workload.address(n).ip().to_string(),
            ..Default::default()
        };
        v1::monitor_spec::Kind::Check(v1::CheckKind {
            kind: Some(v1::check_kind::Kind::Ping(ping)),
            ..Default::default()
        })
    };
    agent::check(&workload, build, span(), kind).cost.per_cpu()
}

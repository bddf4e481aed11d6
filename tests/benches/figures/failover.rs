//! The time from a signal to the leader until all agents are connected to a new one.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::target::Target;
use vigilmon_tests::wait;

use crate::installation::{self, APPLY};
use crate::postgres;

const MONITORS: usize = 10_000;
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn print() {
    println!("\nfailover, three coordinators on PostgreSQL:");
    let (postgres, target) = (postgres::start(), Target::start());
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
        wait::until_true_slow("all agents are back", WAIT_TIMEOUT, || {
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

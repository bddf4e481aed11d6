//! The time from readiness until all known agents have reconnected, on a fast and a slow disk.
//!
//! Sessions are counted in the agents' logs, because the coordinator also counts connection attempts
//! that an agent has abandoned.

use std::time::{Duration, Instant};

use vigilmon_tests::agent::Agent;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::syncs::Syncs;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::wait;

use crate::installation::{self, APPLY};

const AGENTS: usize = 150;
const MONITORS: usize = 60;
const SYNC_DELAY: Duration = Duration::from_millis(120);
/// The slow disk may double the time or add this much, whichever is longer.
const TOLERANCE: Duration = Duration::from_secs(5);
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) fn print() {
    println!("\nreconnection of {AGENTS} agents after a restart, from readiness:");
    let (syncs, target) = (Syncs::compile(), Target::start());
    let options = syncs.preload(Options::coordinator());
    let mut up = Up::start(&options);
    let start_agent = |n: usize| {
        let name = [("VIGILMON_NAME", format!("agent-{n}"))];
        Agent::start_with(&up, REGIONS[n % REGIONS.len()], &name)
    };
    let mut agents: Vec<Agent> = (0..AGENTS).map(start_agent).collect();
    wait_for_new_sessions(&mut agents, &[0; AGENTS]);
    let monitors = (0..MONITORS).map(|n| installation::monitor(n, &target.url(), "1m"));
    installation::write_monitors(&up, monitors);
    ok(&up.cli(), APPLY);

    let [fast, slow] = [Duration::ZERO, SYNC_DELAY].map(|delay| {
        up.stop();
        let before: Vec<usize> = agents.iter_mut().map(sessions).collect();
        syncs.delay(delay);
        up.start_again(&options);
        let ready = Instant::now();
        wait_for_new_sessions(&mut agents, &before);
        ready.elapsed()
    });
    let (ratio, aim) = (slow.div_duration_f64(fast), fast + fast.max(TOLERANCE));
    println!("  without a delay: {fast:.1?}");
    println!(
        "  with syncs of {SYNC_DELAY:?}: {slow:.1?}, {ratio:.2}×   (aim {aim:.1?}: 2×, or {TOLERANCE:?} longer)"
    );
}

fn sessions(agent: &mut Agent) -> usize {
    agent.process().log().matches("session established").count()
}

fn wait_for_new_sessions(agents: &mut [Agent], before: &[usize]) {
    wait::until_true("every agent has a new session", WAIT_TIMEOUT, || {
        let mut each = agents.iter_mut().zip(before);
        each.all(|(agent, &before)| sessions(agent) > before)
    });
}

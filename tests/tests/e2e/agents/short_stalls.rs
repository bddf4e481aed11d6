//! An agent that is stopped for 50 ms in every 125 ms, as on an overcommitted host.

use std::thread;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::json;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use crate::cli::restoration::applied;

#[test]
fn a_slow_response_keeps_its_vote() {
    let up = Up::start(&Options::coordinator());
    let mut agent = Agent::start(&up, "us-east");
    let (cli, fast, slow) = (up.cli(), Target::start(), Target::start());
    slow.behave(Behaviour {
        after: Duration::from_secs(1),
        ..Behaviour::healthy()
    });
    let others = (0..200)
        .map(|n| json!({"name": format!("m{n}"), "http": {"url": fast.url()}, "every": "10s"}));
    let slow_monitor = json!({
        "name": "slow", "http": {"url": slow.url(), "degraded_latency": "300ms"}, "every": "3s", "timeout": "3s",
    });
    let monitors = Vec::from_iter(others.chain([slow_monitor]));
    applied(&cli, &json!({ "monitors": monitors }).to_string(), "");

    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(30) {
        for (signal, millis) in [(Signal::STOP, 50), (Signal::CONT, 75)] {
            agent.process().signal(signal);
            thread::sleep(Duration::from_millis(millis));
        }
    }
    let results = cli.rows(&["monitor", "results", "slow"]);
    let outcomes = Vec::from_iter(results.iter().filter_map(|it| it["outcome"].as_str()));
    assert!(
        !outcomes.contains(&"inconclusive") && outcomes.contains(&"up"),
        "{outcomes:?}"
    );
}

//! A parent and all of its dependents fail together, compared with a single monitor in the same run.
//!
//! `VIGILMON_BENCH_DEPENDENTS` sets the number of dependents.

use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::time::Duration;
use std::{fs, thread};

use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::wait;

use crate::alerts::{self, HOOK};
use crate::{env_number, metrics, timing};

const DEPENDENTS: u64 = 1_000;
/// Agents limit the concurrent checks of one host. On the dependents' address, the parent's checks
/// would wait in their queue, which the single monitor's never do.
const PARENT_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// Each parent fails once, because repeated outages would count as flapping.
const RUNS: usize = 3;
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// The result of one outage.
struct Outage {
    notifications: usize,
    /// From the parent's first failing response to its webhook.
    latency: Duration,
}

pub(crate) fn print() {
    let dependents = env_number("VIGILMON_BENCH_DEPENDENTS", DEPENDENTS) as usize;
    // Concurrent runs can only delay each other, and those of a single monitor are almost idle.
    let [single, parent] = [0, dependents].map(|dependents| {
        let runs = [(); RUNS].map(|()| thread::spawn(move || measure(dependents)));
        runs.map(|run| run.join().expect("the measurement succeeds"))
    });
    println!("\ndependencies, a parent with {dependents} dependents, 10 s, three regions:");
    let notifications = parent.iter().map(|it| it.notifications).max();
    println!(
        "  notifications, most of {RUNS} runs: {}   (target 1)",
        notifications.unwrap_or_default()
    );
    let [single, parent] = [single, parent].map(|runs| timing::median(&runs.map(|it| it.latency)));
    println!(
        "  first failing response to webhook: {parent:.1?}, single monitor {single:.1?}: {:.2} x   (target <= 2)",
        parent.div_duration_f64(single)
    );
}

fn measure(dependents: usize) -> Outage {
    let (up, receiver) = (Up::start(&Options::new()), Receiver::start());
    let (parent, others) = (Target::start_at(PARENT_ADDRESS), Target::start());
    let cli = up.cli();
    alerts::add_webhook(&cli, &receiver);
    let text = monitors(&parent.url(), &others.url(), dependents);
    fs::write(up.directory().join("all.yaml"), text).expect("the file can be written");
    cli.ok(&["apply", "-f", "all.yaml"]);
    let all = dependents as u64 + 1;
    metrics::wait_until_up(&up, all);

    parent.behave(Behaviour::status(503));
    others.behave(Behaviour::status(503));
    let alert = receiver.wait_for(HOOK, "the parent's alert", WAIT_TIMEOUT, |delivery| {
        delivery.monitor() == "parent"
    });
    let hits = parent.hits();
    let first = hits.iter().find(|hit| hit.status == 503);
    let first = first.expect("the parent has failed").at;
    wait::until_true_slow("all monitors are down", WAIT_TIMEOUT, || {
        metrics::monitors_down(&up) == all
    });
    // This gives any further notification time to arrive.
    cli.ok(&["channel", "test", HOOK]);
    let messages = receiver.messages(HOOK);
    Outage {
        notifications: messages.iter().filter(|it| it.kind() != "test").count(),
        latency: alert.at.duration_since(first),
    }
}

fn monitors(parent: &str, others: &str, dependents: usize) -> String {
    let mut text = format!("monitors:\n- name: parent\n  http:\n    url: {parent}\n  every: 10s\n");
    for n in 0..dependents {
        let _ = write!(
            text,
            "- name: service-{n}\n  http:\n    url: {others}?service={n}\n  every: 10s\n  \
             depends_on: [parent]\n"
        );
    }
    text
}

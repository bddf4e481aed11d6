//! The time from the first failed check to the webhook: three regions, and 50 monitors at 30 s whose
//! targets fail one after another.

use std::net::Ipv4Addr;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::wait;

use crate::timing::{median, percentile};

/// The name of the channel, and of its inbox in the receiver.
pub(crate) const HOOK: &str = "hook";
const TARGETS: usize = 50;
/// Well within an agent's budget of 20 confirmation checks per second.
const FAILURE_SPACING: Duration = Duration::from_millis(250);
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// For each monitor, the time to its webhook from the first failed check and from the confirming one.
type Latencies = [Vec<Duration>; 2];

pub(crate) fn print() {
    let [first, confirming] = embedded();
    println!("\nalerts, {TARGETS} monitors at 30 s, three regions:");
    line("first failed check to webhook", first, "");
    line(
        "confirming check to webhook",
        confirming,
        "   (target p99 < 250 ms)",
    );
}

/// The latencies on the embedded stores. They are measured once, because `cluster` also uses them.
pub(crate) fn embedded() -> &'static Latencies {
    static LATENCIES: OnceLock<Latencies> = OnceLock::new();
    LATENCIES.get_or_init(|| measure(&Options::new()))
}

pub(crate) fn measure(options: &Options) -> Latencies {
    let (up, receiver) = (Up::start(options), Receiver::start());
    let cli = up.cli();
    add_webhook(&cli, &receiver);
    let targets = targets(TARGETS);
    for (n, target) in targets.iter().enumerate() {
        let url = target.url();
        ok(
            &cli,
            &format!("monitor add load-{n} --http {url} --every 30s"),
        );
    }
    fail(&targets, &receiver)
}

pub(crate) fn add_webhook(cli: &Cli, receiver: &Receiver) {
    let (url, secret) = (receiver.url(HOOK), receiver::SECRET);
    ok(
        cli,
        &format!("channel add {HOOK} --webhook {url} --secret {secret}"),
    );
}

/// Each target has its own address, because agents also limit the confirmation checks per host.
pub(crate) fn targets(count: usize) -> Vec<Target> {
    let addresses = (1..=u8::MAX).map(|n| Ipv4Addr::new(127, 0, 4, n));
    addresses.take(count).map(Target::start_at).collect()
}

/// Makes the targets fail and waits for the alerts. The monitor of target N is `load-N`.
pub(crate) fn fail(targets: &[Target], receiver: &Receiver) -> Latencies {
    for target in targets {
        wait::until_true("every region has checked", WAIT_TIMEOUT, || {
            REGIONS.iter().all(|region| target.hits_from(region) > 0)
        });
    }
    for target in targets {
        target.behave(Behaviour::status(503));
        std::thread::sleep(FAILURE_SPACING);
    }
    let (mut first, mut confirming) = (Vec::new(), Vec::new());
    for (n, target) in targets.iter().enumerate() {
        let monitor = format!("load-{n}");
        let alert = receiver.wait_for(HOOK, &monitor, WAIT_TIMEOUT, |delivery| {
            delivery.kind() == "incident.opened" && delivery.monitor() == monitor
        });
        let failing = failing(target);
        first.push(alert.at.duration_since(failing[0]));
        confirming.push(alert.at.saturating_duration_since(failing[1]));
    }
    [first, confirming]
}

/// The time of each region's first failed check, in ascending order.
fn failing(target: &Target) -> Vec<Instant> {
    let hits = target.hits();
    let first = |region: &&str| {
        hits.iter()
            .find(|hit| hit.region == **region && hit.status == 503)
            .map(|hit| hit.at)
    };
    let mut times: Vec<Instant> = REGIONS.iter().filter_map(first).collect();
    times.sort();
    times
}

fn line(label: &str, times: &[Duration], target: &str) {
    println!(
        "  {label:<38} p50 {:>7.1?}  p99 {:>7.1?}{target}",
        median(times),
        percentile(times, 99)
    );
}

//! Ping latency and alert delay during a burst of password sign-in attempts, against the same
//! measurements without the burst.
//!
//! Every attempt uses another address, so that the throttle per address does not prevent the hashing.
//! `VIGILMON_BENCH_ALERTS` changes the number of samples.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::json;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, wait};

use crate::alerts::{HOOK, add_webhook};
use crate::{env_number, timing};

const ALERTS: u64 = 100;
const PINGS_PER_ALERT: usize = 10;
/// Clients that send one attempt after another.
const CLIENTS: usize = 64;
/// The pause between pings, which spreads the samples over the burst.
const PACE: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn print() {
    let alerts = env_number("VIGILMON_BENCH_ALERTS", ALERTS);
    let up = Up::start(&Options::coordinator().args(&["--api-rate", "0"]));
    let _operator = Visitor::set_up(&up, "operator@example.com");
    let receiver = Receiver::start();
    add_webhook(&up.cli(), &receiver);
    let [quiet_jobs, burst_jobs] = ["quiet", "burst"].map(|prefix| jobs(&up, prefix, alerts));

    let quiet = measure(&receiver, &quiet_jobs);
    let started = Instant::now();
    let (burst, statuses) = during_burst(&up, || measure(&receiver, &burst_jobs));

    println!(
        "\nsign-in: {CLIENTS} clients sent {} attempts in {:.1?} (by HTTP status: {statuses:?}):",
        statuses.values().sum::<u64>(),
        started.elapsed()
    );
    compare("ping latency", &quiet.pings, &burst.pings);
    compare("failure ping to webhook", &quiet.alerts, &burst.alerts);
}

/// A heartbeat.
struct Job {
    name: String,
    ping_url: String,
}

#[derive(Default)]
struct Samples {
    pings: Vec<Duration>,
    alerts: Vec<Duration>,
}

fn jobs(up: &Up, prefix: &str, count: u64) -> Vec<Job> {
    let rest = Rest::admin(up);
    let create = |n| {
        let name = format!("{prefix}-{n}");
        let heartbeat = json!({"name": name, "spec": {"every_seconds": 3600}});
        let created = rest.post("/heartbeats", &heartbeat).data(201);
        let ping_url = created["ping_url"].as_str().expect("the field is a string");
        Job {
            ping_url: ping_url.to_owned(),
            name,
        }
    };
    (0..count).map(create).collect()
}

/// Each job succeeds several times and then fails.
fn measure(receiver: &Receiver, jobs: &[Job]) -> Samples {
    let mut samples = Samples::default();
    let mut failed_at = Vec::new();
    for job in jobs {
        for _ in 0..PINGS_PER_ALERT {
            samples.pings.push(ping(&job.ping_url).elapsed());
            thread::sleep(PACE);
        }
        failed_at.push(ping(&format!("{}/fail", job.ping_url)));
    }
    for (job, failed_at) in jobs.iter().zip(failed_at) {
        let alert = receiver.wait_for(HOOK, &job.name, TIMEOUT, |delivery| {
            delivery.kind() == "incident.opened" && delivery.monitor() == job.name
        });
        samples.alerts.push(alert.at.duration_since(failed_at));
    }
    samples
}

/// Returns the time at which the ping was sent.
fn ping(url: &str) -> Instant {
    let sent_at = Instant::now();
    assert_eq!(background::get(url).map(|it| it.status), Some(200));
    sent_at
}

/// Runs `work` during a burst. Also returns the number of sign-in responses by HTTP status.
fn during_burst<T: Send>(up: &Up, work: impl FnOnce() -> T + Send) -> (T, BTreeMap<u16, u64>) {
    let (url, done, attempts) = (up.url(""), AtomicBool::new(false), AtomicU64::new(0));
    let client = || {
        let (visitor, mut statuses) = (Visitor::at(&url), Vec::new());
        while !done.load(Ordering::Relaxed) {
            let number = attempts.fetch_add(1, Ordering::Relaxed);
            let email = format!("user-{number}@example.com");
            let form = [("email", email.as_str()), ("password", "a wrong password")];
            statuses.push(visitor.post("/sign-in", &form).status);
        }
        statuses
    };
    thread::scope(|scope| {
        let clients: Vec<_> = (0..CLIENTS).map(|_| scope.spawn(client)).collect();
        // On its own thread, so that the clients also stop if it panics.
        let result = scope.spawn(|| {
            wait::until_true("every client is sending", TIMEOUT, || {
                attempts.load(Ordering::Relaxed) > CLIENTS as u64
            });
            work()
        });
        let result = result.join();
        done.store(true, Ordering::Relaxed);
        let mut by_status = BTreeMap::new();
        for client in clients {
            for status in client.join().expect("every attempt gets a response") {
                *by_status.entry(status).or_default() += 1;
            }
        }
        (result.expect("the measurement succeeds"), by_status)
    })
}

fn compare(what: &str, quiet: &[Duration], burst: &[Duration]) {
    for percentile in [50, 99] {
        let [quiet, burst] = [quiet, burst].map(|all| timing::percentile(all, percentile));
        println!(
            "  {what:<24} p{percentile}: {quiet:>7.1?} without, {burst:>7.1?} during the burst, ratio {:.2}",
            burst.div_duration_f64(quiet)
        );
    }
}

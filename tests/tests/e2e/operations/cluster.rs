//! Several coordinators on one PostgreSQL: any of them, or the database, may fail.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::mem::DropGuard;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::words;
use vigilmon_tests::receiver::{self, Delivery, Receiver};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, REGIONS};
use vigilmon_tests::{namespaces, wait};

use crate::fixture::{HOOK, WAIT_TIMEOUT};

mod built_in;
mod connecting;
mod copying;
mod database_faults;
mod failed_takeover;
mod forwarding;
mod handover;
mod reports;
mod restoration;
mod rotations;
mod storage_alerts;
mod take_over;

/// A cluster with agents, the monitors `site` (which tests break) and `calm` (which stays up), and
/// the heartbeat `job`.
struct ClusterFixture {
    cluster: Cluster,
    _agents: Vec<Agent>,
    receiver: Receiver,
    site: Target,
    calm: Target,
    /// The path at which `job` pings.
    ping: String,
}

impl ClusterFixture {
    fn with_cluster(cluster: Cluster) -> Self {
        let agents = cluster.agents();
        let cli = cluster.nodes.last().unwrap().cli();
        let (receiver, site, calm) = (add_hook(&cli), Target::start(), Target::start());
        wait::until_true_slow("all agents are connected", WAIT_TIMEOUT, || {
            cli.rows(&["agent", "list"]).len() == REGIONS.len()
        });
        for (name, target) in [("site", &site), ("calm", &calm)] {
            cli.ok(&[
                "monitor",
                "add",
                name,
                "--http",
                &target.url(),
                "--every",
                "2s",
                "--timeout",
                "2s",
            ]);
        }
        calm.wait_for_hits(&REGIONS, 1, WAIT_TIMEOUT);
        let ping = add_job(&cli, "job", "10m");
        Self {
            cluster,
            _agents: agents,
            receiver,
            site,
            calm,
            ping,
        }
    }

    fn cli(&self, node: usize) -> Cli {
        self.cluster.nodes[node].cli()
    }

    /// Waits for the nth notification, counted from 1.
    #[track_caller]
    fn message(&self, count: usize) -> Delivery {
        wait::until(
            &format!("notification {count} arrives"),
            WAIT_TIMEOUT,
            || self.notifications().into_iter().nth(count - 1),
        )
    }

    /// The notifications about monitors and heartbeats, without system events.
    fn notifications(&self) -> Vec<Delivery> {
        let mut all = self.receiver.messages(HOOK);
        all.retain(|message| !message.monitor().is_empty());
        all
    }

    /// Waits for the nth outage of `site` to be notified, then fixes the target. Asserts that the
    /// only notifications are one opening and one resolution per outage.
    #[track_caller]
    fn end_outage(&self, nth: usize) {
        let opened = self.message(2 * nth - 1);
        self.site.behave(Behaviour::healthy());
        assert_eq!(self.message(2 * nth).incident(), opened.incident());
        self.calm.wait_for_hits(&REGIONS, 2, WAIT_TIMEOUT);
        let events = self.notifications();
        let events: Vec<_> = events
            .iter()
            .map(|delivery| (delivery.monitor(), delivery.kind()))
            .collect();
        assert_eq!(
            events,
            [("site", "incident.opened"), ("site", "incident.resolved")].repeat(nth)
        );
    }

    /// Waits until every request that `calm` has seen so far is a stored result.
    #[track_caller]
    fn assert_results_stored(&self, node: usize) {
        let seen = REGIONS.map(|region| self.calm.hits_from(region));
        // Later results must not hide lost ones. Agents send times as ages, so allow one second of
        // error.
        let until = crate::fixture::wall_time(std::time::Instant::now()) + Duration::from_secs(1);
        let is_early = |row: &&Value| {
            u128::try_from(crate::heartbeats::time(row, "started_at").as_millis()).unwrap()
                <= until.as_millis()
        };
        wait::until_true_slow(
            &format!("{seen:?} results are stored"),
            WAIT_TIMEOUT,
            || {
                let rows = self
                    .cli(node)
                    .rows(&["monitor", "results", "calm", "--limit", "1000"]);
                let stored = |region| {
                    rows.iter()
                        .filter(is_early)
                        .filter(|row| row["region"] == region)
                        .count()
                };
                REGIONS
                    .into_iter()
                    .zip(seen)
                    .all(|(region, seen)| stored(region) >= seen)
            },
        );
    }

    /// Asserts that the acknowledged pings are stored.
    #[track_caller]
    fn assert_pings_stored(&self, node: usize, pings: &[PingAttempt]) {
        let rows = self.cli(node).rows(&["heartbeat", "pings", "job"]);
        let stored: BTreeSet<&str> = rows
            .iter()
            .map(|row| row["rid"].as_str().unwrap())
            .collect();
        let acknowledged: Vec<_> = pings.iter().filter(|ping| ping.response == "OK").collect();
        assert!(!acknowledged.is_empty(), "{pings:?}");
        // Only 100 pings are retained, and some are stored twice.
        for ping in acknowledged.into_iter().rev().take(90) {
            assert!(
                stored.contains(ping.rid.as_str()),
                "{ping:?} is not among {stored:?}"
            );
        }
    }
}

/// Adds the channel [`HOOK`].
fn add_hook(cli: &Cli) -> Receiver {
    add_hook_at(cli, "127.0.0.1")
}

/// Adds a channel that each coordinator reaches only as [`with_hosts`] allows.
fn add_named_hook(cli: &Cli) -> Receiver {
    add_hook_at(cli, "receiver.test")
}

fn add_hook_at(cli: &Cli, host: &str) -> Receiver {
    let receiver = Receiver::start();
    let url = receiver.url(HOOK).replace("127.0.0.1", host);
    cli.ok(&words(&format!(
        "channel add {HOOK} --webhook {url} --secret {}",
        receiver::SECRET
    )));
    receiver
}

/// Gives a coordinator its own `/etc/hosts`, with a working or a dead address for [`add_named_hook`].
fn with_hosts(options: Options, directory: &TempDir, reaches_receiver: bool) -> Options {
    let address = if reaches_receiver {
        "127.0.0.1"
    } else {
        "127.0.0.2"
    };
    let file = directory.path().join(address);
    std::fs::write(&file, format!("{address} receiver.test\n")).unwrap();
    let mut within = namespaces::unshare(&["--mount"]);
    within.extend(["sh", "-c", r#"mount --bind "$0" /etc/hosts && exec "$@""#].map(OsString::from));
    within.push(file.into());
    options.within(&within)
}

/// Adds a heartbeat and returns the path of its ping URL.
fn add_job(cli: &Cli, name: &str, every: &str) -> String {
    let url = cli.ok(&["heartbeat", "add", name, "--every", every, "--grace=0s"]);
    url[url.find("/ping/").unwrap()..].trim().to_owned()
}

#[derive(Debug)]
struct PingAttempt {
    rid: String,
    response: String,
}

/// Pings with `curl -m 10` about three times per second while `meanwhile` runs, and once
/// afterwards.
fn ping_during(url: &str, meanwhile: impl FnOnce()) -> Vec<PingAttempt> {
    let is_done = AtomicBool::new(false);
    let ping = || {
        let rid = crate::fixture::wall_time(std::time::Instant::now())
            .as_micros()
            .to_string();
        PingAttempt {
            response: curl(&[&format!("{url}?rid={rid}")]),
            rid,
        }
    };
    thread::scope(|scope| {
        let job = scope.spawn(|| {
            let mut pings = Vec::new();
            while !is_done.load(Ordering::Relaxed) {
                pings.push(ping());
                thread::sleep(Duration::from_millis(300));
            }
            pings.push(ping());
            pings
        });
        // Stops the pings even if the test panics.
        let done = DropGuard::new((), |()| is_done.store(true, Ordering::Relaxed));
        meanwhile();
        drop(done);
        job.join().unwrap()
    })
}

/// Runs curl and returns its standard output and standard error.
fn curl(arguments: &[&str]) -> String {
    let done = Command::new(vigilmon_tests::programs::system("curl"))
        .args(["-sS", "-m", "10", "--noproxy", "*"])
        .args(arguments)
        .output()
        .unwrap();
    String::from_utf8([done.stdout, done.stderr].concat()).unwrap()
}

#[track_caller]
fn assert_contains_all(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is not in: {text}");
    }
}

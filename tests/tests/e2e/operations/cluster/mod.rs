//! Several coordinators on one PostgreSQL: any of them, or the database, may fail.

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::Value;
use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::receiver::{self, Delivery, Receiver};
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::wait;

use crate::scene::{HOOK, SOON};

mod connecting;
mod copying;
mod database_faults;
mod forwarding;
mod storage_alerts;
mod take_over;

/// Coordinators and agents that watch `site`, which tests break, `calm`, which stays up, and `job`.
struct Scene {
    cluster: Cluster,
    _agents: Vec<Agent>,
    receiver: Receiver,
    site: Target,
    calm: Target,
    /// The path at which `job` pings.
    ping: String,
}

impl Scene {
    fn around(cluster: Cluster) -> Self {
        let agents = cluster.agents();
        let (receiver, site, calm) = (Receiver::start(), Target::start(), Target::start());
        let cli = cluster.nodes.last().unwrap().cli();
        cli.ok(&[
            "channel",
            "add",
            HOOK,
            "--webhook",
            &receiver.url(HOOK),
            "--secret",
            receiver::SECRET,
        ]);
        wait::until_a_command_says("all agents are there", SOON, || {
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
        calm.wait_for_hits(&REGIONS, 1, SOON);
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

    /// Waits until so many messages have come; the last of them.
    #[track_caller]
    fn message(&self, count: usize) -> Delivery {
        wait::until(&format!("message {count} comes"), SOON, || {
            self.told().into_iter().nth(count - 1)
        })
    }

    /// Messages about monitors and jobs.
    fn told(&self) -> Vec<Delivery> {
        let mut all = self.receiver.messages(HOOK);
        all.retain(|message| !message.monitor().is_empty());
        all
    }

    /// Waits for the message about the nth outage of `site`, mends it, and fails unless each outage was one
    /// incident with two messages and nothing else was told.
    #[track_caller]
    fn end_outage(&self, nth: usize) {
        let opened = self.message(2 * nth - 1);
        self.site.behave(Behaviour::well());
        assert_eq!(self.message(2 * nth).incident(), opened.incident());
        self.calm.wait_for_hits(&REGIONS, 2, SOON);
        let told = self.told();
        let told: Vec<_> = told.iter().map(|one| (one.monitor(), one.kind())).collect();
        assert_eq!(
            told,
            [("site", "incident.opened"), ("site", "incident.resolved")].repeat(nth)
        );
    }

    /// Waits until every request that `calm` has seen so far is a stored result.
    #[track_caller]
    fn no_result_is_missing(&self, node: usize) {
        let seen = REGIONS.map(|region| self.calm.hits_from(region));
        // Later results must not make up for lost ones; the slack is for times that travel as ages.
        let until = crate::scene::wall(std::time::Instant::now()) + Duration::from_secs(1);
        let is_early = |row: &&Value| {
            u128::try_from(crate::heartbeats::time(row, "started_at").as_millis()).unwrap()
                <= until.as_millis()
        };
        wait::until_a_command_says(&format!("{seen:?} results are stored"), SOON, || {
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
        });
    }

    /// Fails unless each ping that was answered is stored.
    #[track_caller]
    fn no_ping_is_missing(&self, node: usize, pings: &[Pinged]) {
        let rows = self.cli(node).rows(&["heartbeat", "pings", "job"]);
        let stored: BTreeSet<&str> = rows
            .iter()
            .map(|row| row["rid"].as_str().unwrap())
            .collect();
        let answered: Vec<_> = pings.iter().filter(|ping| ping.answer == "OK").collect();
        assert!(!answered.is_empty(), "{pings:?}");
        // A hundred are kept, and some count twice.
        for ping in answered.into_iter().rev().take(90) {
            assert!(
                stored.contains(ping.rid.as_str()),
                "{ping:?} is not among {stored:?}"
            );
        }
    }
}

/// Adds a heartbeat; the path of its URL.
fn add_job(cli: &Cli, name: &str, every: &str) -> String {
    let url = cli.ok(&["heartbeat", "add", name, "--every", every]);
    url[url.find("/ping/").unwrap()..].trim().to_owned()
}

#[derive(Debug)]
struct Pinged {
    rid: String,
    answer: String,
}

/// Pings by plain `curl -m 10`, three times a second, while something else is done and once after it.
fn pinging(url: &str, meanwhile: impl FnOnce()) -> Vec<Pinged> {
    /// Ends the pings also where the test fails.
    struct Done<'a>(&'a AtomicBool);
    impl Drop for Done<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let is_done = AtomicBool::new(false);
    let ping = || {
        let rid = crate::scene::wall(std::time::Instant::now())
            .as_micros()
            .to_string();
        Pinged {
            answer: curl(&[&format!("{url}?rid={rid}")]),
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
        let done = Done(&is_done);
        meanwhile();
        drop(done);
        job.join().unwrap()
    })
}

/// All that `curl` prints.
fn curl(arguments: &[&str]) -> String {
    let done = Command::new(vigilmon_tests::programs::system("curl"))
        .args(["-sS", "-m", "10", "--noproxy", "*"])
        .args(arguments)
        .output()
        .unwrap();
    String::from_utf8([done.stdout, done.stderr].concat()).unwrap()
}

/// Fails unless a text has all these parts.
#[track_caller]
fn says(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is not in: {text}");
    }
}

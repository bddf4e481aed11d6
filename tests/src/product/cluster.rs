//! Runs a high-availability cluster of coordinators.

use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;

use crate::agent::Agent;
use crate::up::{Options, REGIONS, Up};
use crate::{background, ports, wait};

/// The guaranteed failover time, from the leader's crash until the others serve again.
pub const TAKE_OVER_WITHIN: Duration = Duration::from_secs(15);

/// Coordinators that share one PostgreSQL database.
pub struct Cluster {
    pub nodes: Vec<Up>,
    metrics: Vec<u16>,
    /// The database URL of the nodes that start next.
    pub url: String,
    directory: TempDir,
}

impl Cluster {
    /// Starts coordinators sequentially, so that the first becomes the leader.
    #[must_use]
    pub fn start(url: &str, count: usize) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-keys-").expect("a temporary directory can be created");
        let mut cluster = Self {
            nodes: vec![],
            metrics: vec![],
            url: url.to_owned(),
            directory,
        };
        for _ in 0..count {
            cluster.add(|options| options);
        }
        cluster
    }

    /// Starts another node with customized options.
    pub fn add(&mut self, more: impl FnOnce(Options) -> Options) {
        self.metrics.push(ports::free());
        self.nodes
            .push(Up::start(&more(self.options(self.nodes.len()))));
    }

    /// The shared key directory.
    #[must_use]
    pub fn keys(&self) -> PathBuf {
        self.directory.path().join("keys")
    }

    /// The options that a node starts with.
    #[must_use]
    pub fn options(&self, node: usize) -> Options {
        Options::coordinator()
            .args(&[
                "--store",
                &self.url,
                "--keys",
                &self.keys().to_string_lossy(),
            ])
            .args(&["--metrics", &format!("127.0.0.1:{}", self.metrics[node])])
            .env("VIGILMON_PUBLIC_URL", "http://vigilmon.test")
            // Tests break one site repeatedly and count its incidents.
            .args(&["--flap-hold", "0s"])
    }

    /// Restarts a node.
    pub fn start_again(&mut self, node: usize) {
        let options = self.options(node);
        self.nodes[node].start_again(&options);
    }

    /// Starts one agent per region. Each knows all coordinators and tries a different one first.
    #[must_use]
    pub fn agents(&self) -> Vec<Agent> {
        let start = |(first, region)| {
            let order = self.nodes.iter().cycle().skip(first).take(self.nodes.len());
            Agent::start_at(&order.collect::<Vec<_>>(), region, Vec::new())
        };
        REGIONS.into_iter().enumerate().map(start).collect()
    }

    /// Whether a node's metrics report it as the leader. `None` if they are unavailable.
    #[must_use]
    pub fn leads(&self, node: usize) -> Option<bool> {
        Some(self.gauge(node, "vigilmon_coordinator_leads")? == 1)
    }

    /// The value of a node's metric without labels.
    #[must_use]
    pub fn gauge(&self, node: usize, name: &str) -> Option<u32> {
        let page =
            background::get(&format!("http://127.0.0.1:{}/metrics", self.metrics[node]))?.body;
        page.lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
    }

    /// Waits until all these nodes are ready and one leads. Returns the leader.
    #[track_caller]
    pub fn leader_among(&self, nodes: &[usize]) -> usize {
        let is_ready = |&node: &usize| {
            background::get(&self.nodes[node].url("/health/ready"))
                .is_some_and(|response| response.status == 200)
        };
        wait::until(
            "one node is the leader and all nodes are ready",
            TAKE_OVER_WITHIN,
            || {
                let leader = nodes
                    .iter()
                    .copied()
                    .find(|&node| self.leads(node) == Some(true));
                leader.filter(|_| nodes.iter().all(is_ready))
            },
        )
    }

    /// All nodes except one.
    #[must_use]
    pub fn others(&self, excluded: usize) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|node| *node != excluded)
            .collect()
    }
}

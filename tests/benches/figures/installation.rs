//! A coordinator and one agent per region as separate processes, and configuration files for it.

use std::fs;

use vigilmon_tests::agent::Agent;
use vigilmon_tests::programs::Build;
use vigilmon_tests::up::{Options, REGIONS, Up};

/// The number of values of the label `team`.
pub(crate) const TEAMS: usize = 20;

pub(crate) struct Installation {
    pub(crate) agents: [Agent; REGIONS.len()],
    pub(crate) coordinator: Up,
}

impl Installation {
    pub(crate) fn start(build: Build) -> Self {
        let coordinator = Up::start(&Self::options(build));
        Self {
            agents: REGIONS.map(|region| Agent::start(&coordinator, region)),
            coordinator,
        }
    }

    pub(crate) fn options(build: Build) -> Options {
        Options::coordinator()
            .build(build)
            .args(&["--api-rate", "0"])
    }

    pub(crate) fn coordinator_id(&mut self) -> u32 {
        self.coordinator.process().id()
    }

    pub(crate) fn agent_ids(&mut self) -> [u32; REGIONS.len()] {
        self.agents.each_mut().map(|agent| agent.process().id())
    }
}

/// The monitor `load-N` as a line of YAML. It is short enough for 100,000 of them to stay within the
/// 10 MiB that `apply` reads.
pub(crate) fn monitor(n: usize, url: &str, every: &str) -> String {
    let team = n % TEAMS;
    format!(
        "- {{name: load-{n}, http: {{url: \"{url}\"}}, every: {every}, labels: {{team: t{team}}}}}\n"
    )
}

/// Writes monitors to `monitors.yaml` in the directory in which the CLI runs.
pub(crate) fn write_monitors(up: &Up, monitors: impl Iterator<Item = String>) {
    let text = format!("monitors:\n{}", monitors.collect::<String>());
    fs::write(up.directory().join("monitors.yaml"), text).expect("the directory is writable");
}

/// The command that applies the file of [`write_monitors`].
pub(crate) const APPLY: &str = "apply -f monitors.yaml";

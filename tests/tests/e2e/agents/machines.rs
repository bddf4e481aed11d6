//! A coordinator and its agents on separate machines, with the shipped settings.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::network::Network;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::up::REGIONS;
use vigilmon_tests::{programs, wait};

use crate::fixture::WAIT_TIMEOUT;

const COORDINATOR: &str = "coordinator";

fn shipped(name: &str) -> String {
    let file = programs::tests().parent().unwrap();
    let file = file.join("deploy/config").join(name);
    fs::read_to_string(&file).unwrap_or_else(|e| panic!("{}: {e}", file.display()))
}

/// A coordinator installed as described in `docs/operations/deployment.md`, except for the data
/// directory.
struct Coordinator {
    directory: TempDir,
    within: Vec<OsString>,
}

impl Coordinator {
    fn install(network: &Network) -> Self {
        let directory = TempDir::with_prefix("vigilmon-machines-").unwrap();
        let settings = shipped("coordinator.toml");
        fs::write(directory.path().join("coordinator.toml"), settings).unwrap();
        let within = network.enter(COORDINATOR);
        Self { directory, within }
    }

    fn data(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    fn start(&self, run: &str) -> Process {
        let mut process = ProcessBuilder::new(programs::vigilmon("vigilmon-coordinator"))
            .args([
                Path::new("--config"),
                &self.directory.path().join("coordinator.toml"),
            ])
            .env("VIGILMON_DATA", self.data())
            .directory("/")
            .within(&self.within)
            .start(&self.directory.path().join(run));
        wait::until_true("the coordinator has started", WAIT_TIMEOUT, || {
            process.must_run();
            process.log().contains("coordinator started")
        });
        process
    }

    fn cli(&self) -> Cli {
        let context = self.data().join("context.toml");
        Cli::new(&context, self.directory.path()).within(&self.within)
    }
}

/// An agent on its region's machine, installed as described in `docs/operations/deployment.md`.
struct Agent {
    process: Process,
    _directory: TempDir,
}

impl Agent {
    fn start(network: &Network, coordinator: &Coordinator, region: &str, address: &str) -> Self {
        let directory = TempDir::with_prefix("vigilmon-machines-").unwrap();
        let at = |name: &str| directory.path().join(name);
        let token = coordinator
            .cli()
            .ok(&["agent", "token", "add", "--region", region]);
        fs::write(at("agent.token"), token).unwrap();
        fs::copy(coordinator.data().join("ca.pem"), at("ca.pem")).unwrap();
        let settings = shipped("agent.toml")
            .replace("#coordinator =", "coordinator =")
            .replace("#ca_file =", "ca_file =")
            .replace("coordinator.example.org", address)
            .replace("#region = \"frankfurt\"", &format!("region = \"{region}\""));
        assert!(settings.contains(address) && settings.contains(region));
        fs::write(at("agent.toml"), settings).unwrap();
        let process = ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
            .args([Path::new("--config"), &at("agent.toml")])
            .directory("/")
            .within(&network.enter(region))
            .start(&at("log"));
        Self {
            process,
            _directory: directory,
        }
    }
}

fn connected_regions(cli: &Cli) -> Vec<String> {
    let agents = cli.rows(&["agent", "list"]).into_iter();
    let agents = agents.filter(|agent| agent["state"] == "connected");
    let mut regions: Vec<_> = agents
        .map(|agent| agent["region"].as_str().unwrap().to_owned())
        .collect();
    regions.sort();
    regions
}

#[test]
fn remote_agents_connect_by_ip_address_with_the_shipped_settings() {
    let directory = TempDir::with_prefix("vigilmon-machines-").unwrap();
    let [first, second, third] = REGIONS;
    let late = "sa-east";
    let machines = [COORDINATOR, first, second, third, late];
    let network = Network::of(&machines, &directory.path().join("log"));
    let coordinator = Coordinator::install(&network);
    let mut process = coordinator.start("first");
    let cli = coordinator.cli();
    let _agents = [
        Agent::start(&network, &coordinator, first, "10.77.0.1"),
        Agent::start(&network, &coordinator, second, "10.77.0.1"),
        Agent::start(&network, &coordinator, third, "10.77.0.1"),
    ];
    let mut all = REGIONS.map(str::to_owned).to_vec();
    all.sort();
    wait::until_true_slow("three regions are connected", WAIT_TIMEOUT, || {
        connected_regions(&cli) == all
    });

    // An address added after startup is not in the certificate, so the agent logs the fix.
    network.add_address(COORDINATOR, "10.77.0.99/24");
    let agent = Agent::start(&network, &coordinator, late, "10.77.0.99");
    wait::until_true(
        "the agent logs how to fix the certificate",
        WAIT_TIMEOUT,
        || {
            let log = agent.process.log();
            log.contains("is not valid for 10.77.0.99") && log.contains("VIGILMON_GRPC_NAMES")
        },
    );
    let certificate = || fs::read(coordinator.data().join("server.pem")).unwrap();
    let previous = certificate();
    process.kill();
    let mut process = coordinator.start("second");
    all.push(late.to_owned());
    all.sort();
    wait::until_true_slow(
        "all agents connect with the reissued certificate",
        WAIT_TIMEOUT,
        || connected_regions(&cli) == all,
    );
    let changed = certificate();
    assert_ne!(changed, previous);
    process.kill();
    let _process = coordinator.start("third");
    assert_eq!(
        certificate(),
        changed,
        "the certificate is reused if no address changed"
    );
    wait::until_true_slow("the agents reconnect", WAIT_TIMEOUT, || {
        connected_regions(&cli) == all
    });
}

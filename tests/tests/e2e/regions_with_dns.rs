//! A coordinator and separate agents, each with its own dnsmasq as the system resolver.
//!
//! The resolvers need port 53, so a test must first call `namespaces::enter_network_with(SITE)`. That
//! network has no route out, and no IPv6 route.

use std::ffi::OsString;
use std::fs;
use std::net::Ipv4Addr;

use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::{namespaces, programs, wait};

use crate::fixture::WAIT_TIMEOUT;

/// The address of the target, which the agents allow. It stands for a public one.
pub(crate) const SITE: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 10);

pub(crate) struct RegionsWithDns {
    // Drop order: the agents before the directory with their logs.
    _agents: Vec<Process>,
    _up: Up,
    /// In the order of the regions.
    pub(crate) resolvers: Vec<Dnsmasq>,
    pub(crate) cli: Cli,
    /// A healthy site at [`SITE`].
    pub(crate) target: Target,
}

impl RegionsWithDns {
    /// Starts one agent per region, and waits until all are connected. The resolvers get these
    /// dnsmasq options. Script checks are enabled, but no script exists.
    pub(crate) fn start(regions: &[&str], dns_options: &[&str]) -> Self {
        let up = Up::start(&Options::coordinator());
        let cli = up.cli();
        let (mut agents, mut resolvers) = (Vec::new(), Vec::new());
        for (number, region) in (1..).zip(regions) {
            let resolver = Ipv4Addr::new(127, 0, 53, number);
            resolvers.push(Dnsmasq::start_at((resolver, 53).into(), dns_options));
            agents.push(start_agent(&up, region, resolver));
        }
        wait::until_true_slow("all agents are connected", WAIT_TIMEOUT, || {
            agents.iter_mut().for_each(Process::must_run);
            cli.rows(&["agent", "list"]).len() == regions.len()
        });
        Self {
            _agents: agents,
            _up: up,
            resolvers,
            cli,
            target: Target::start_at(SITE),
        }
    }

    /// The URL of the target under a hostname.
    pub(crate) fn url(&self, host: &str) -> String {
        self.target.url().replace(&SITE.to_string(), host)
    }
}

fn start_agent(up: &Up, region: &str, resolver: Ipv4Addr) -> Process {
    let directory = up.directory().join(region);
    fs::create_dir_all(directory.join("scripts")).unwrap();
    fs::write(
        directory.join("resolv.conf"),
        format!("nameserver {resolver}\n"),
    )
    .unwrap();
    let script = "mount --bind resolv.conf /etc/resolv.conf && exec \"$@\"";
    let mut within = namespaces::unshare(&["--mount"]);
    within.extend(["sh", "-c", script, "sh"].map(OsString::from));
    let token = ok(
        &up.cli(),
        &format!("agent token add --region {region} --join"),
    );
    ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
        .args(["--allow-net", &SITE.to_string(), "--scripts", "scripts"])
        // Stands for a public resolver in `--resolver`.
        .args(["--allow-net", &resolver.to_string()])
        .env("VIGILMON_AGENT_TOKEN", token.trim())
        .within(&within)
        .directory(&directory)
        .start(&directory.join("log"))
}

//! Ping checks between network namespaces: ICMP permissions and packet loss.

mod isolation;

use std::ffi::OsString;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::network::Network;
use vigilmon_tests::process::Process;
use vigilmon_tests::up::{Options, launch_in};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const REGION: &str = "us-east";
/// The network namespaces of Vigilmon and of the ping target.
pub(crate) const MACHINES: [&str; 2] = ["vigilmon", "host"];
pub(crate) const HOST: &str = "10.77.0.2";
const NO_RAW_SOCKETS: [&str; 4] = [
    "setpriv",
    "--bounding-set=-net_raw",
    "--inh-caps=-net_raw",
    "--",
];
/// Allows them for group 0. The test user is root in the namespace.
pub(super) const ALLOW_DATAGRAM_SOCKETS: &str = "echo '0 0' >/proc/sys/net/ipv4/ping_group_range";

/// `vigilmon up` in its own network namespace.
pub(crate) struct Machine {
    // Declared first, so that the process stops before its directory is removed.
    process: Process,
    directory: TempDir,
    within: Vec<OsString>,
}

impl Machine {
    /// Starts `vigilmon up`, wrapped in the command `limits` unless that is empty.
    pub(crate) fn start(network: &Network, limits: &[&str]) -> Self {
        let directory = TempDir::with_prefix("vigilmon-ping-").unwrap();
        let within = network.enter(MACHINES[0]);
        let limited: Vec<OsString> = within
            .iter()
            .cloned()
            .chain(limits.iter().map(OsString::from))
            .collect();
        let options = Options::new().args(&["--regions", REGION]).within(&limited);
        let mut process = launch_in(directory.path(), &options);
        let context = directory.path().join("data/context.toml");
        wait::until_true("the context file is created", WAIT_TIMEOUT, || {
            process.must_run();
            context.exists()
        });
        let machine = Self {
            process,
            directory,
            within,
        };
        wait::until_true_slow("the region's agent is connected", WAIT_TIMEOUT, || {
            let done = machine.cli().run(&["agent", "list", "-o", "json"]);
            done.out.contains("\"connected\"")
        });
        machine
    }

    pub(crate) fn cli(&self) -> Cli {
        let context = self.directory.path().join("data/context.toml");
        Cli::new(&context, self.directory.path()).within(&self.within)
    }

    /// Runs an on-demand check. Returns the outcome, reason code and reason text.
    #[track_caller]
    pub(crate) fn check(&self, flags: &[&str]) -> (String, String, String) {
        let done = self
            .cli()
            .run(&[&["monitor", "check", "-o", "json"], flags].concat());
        let rows: Value =
            serde_json::from_str(&done.out).unwrap_or_else(|e| panic!("{e}: {done:#?}"));
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let reason = &rows[0]["reason"];
        (
            text(&rows[0]["outcome"]),
            text(&reason["code"]),
            text(&reason["text"]),
        )
    }
}

/// Runs a command on a machine.
#[track_caller]
pub(super) fn run(network: &Network, machine: &str, command: &[&str]) {
    let words = network.enter(machine);
    let done = Command::new(&words[0])
        .args(&words[1..])
        .args(command)
        .output();
    let done = done.unwrap();
    assert!(done.status.success(), "{command:?}: {done:?}");
}

/// Makes the target drop only the echo requests that match an nftables expression.
#[track_caller]
fn drop_requests(network: &Network, filter: &str) {
    let rules = format!(
        "flush ruleset
         table inet loss {{
             chain input {{
                 type filter hook input priority 0;
                 icmp type echo-request {filter} drop
             }}
         }}"
    );
    run(
        network,
        MACHINES[1],
        &["sh", "-c", &format!("echo '{rules}' | nft -f -")],
    );
}

#[test]
fn a_host_is_down_when_more_packets_are_lost_than_allowed() {
    let directory = TempDir::with_prefix("vigilmon-ping-").unwrap();
    let network = Network::of(&MACHINES, &directory.path().join("log"));
    let machine = Machine::start(&network, &[]);
    let ping = ["--ping", HOST, "--timeout", "2s"];
    assert_eq!(machine.check(&ping).0, "up");

    // Drops exactly one of any three consecutive packets.
    drop_requests(&network, "numgen inc mod 3 0");
    assert_eq!(machine.check(&ping).0, "up");
    let strict = [&ping[..], &["--max-loss", "30%"]].concat();
    let lost = |text: &str| ("down".to_owned(), "ping_loss".to_owned(), text.to_owned());
    assert_eq!(machine.check(&strict), lost("1 of 3 packets lost"));
    drop_requests(&network, "numgen inc mod 3 < 2");
    assert_eq!(machine.check(&ping), lost("2 of 3 packets lost"));
    assert_eq!(
        machine
            .check(&[&ping[..], &["--max-loss", "67%"]].concat())
            .0,
        "up"
    );
    drop_requests(&network, "");
    let (_, code, text) = machine.check(&ping);
    assert_eq!(
        (code.as_str(), text.as_str()),
        ("timeout", "timeout after 2s without a reply to 3 packets")
    );

    // The same check as a saved monitor, applied from a file.
    let cli = machine.cli();
    let file = directory.path().join("ping.yaml");
    let monitor = format!(
        "monitors:\n  - {{name: host, every: 1s, ping: {{host: {HOST}, packets: 2, max_loss: 0}}}}\n"
    );
    std::fs::write(&file, monitor).unwrap();
    let apply = ["apply", "-f", file.to_str().unwrap()];
    cli.ok(&apply);
    assert_eq!(cli.ok(&apply).trim(), "no changes");
    let wait_for = |status: &str| {
        wait::until_true_slow(&format!("the host is {status}"), WAIT_TIMEOUT, || {
            cli.json(&["monitor", "show", "host"])["status"] == status
        });
    };
    wait_for("down");
    run(&network, MACHINES[1], &["nft", "flush", "ruleset"]);
    wait_for("up");
}

#[test]
fn ping_checks_require_raw_or_datagram_icmp_sockets() {
    let directory = TempDir::with_prefix("vigilmon-ping-").unwrap();
    let network = Network::of(&MACHINES, &directory.path().join("log"));
    let loopback_pings = [["--ping", "127.0.0.1"], ["--ping", "::1"]];

    let machine = Machine::start(&network, &NO_RAW_SOCKETS);
    let cli = machine.cli();
    let added = cli.run(&["monitor", "add", "host", "--ping", HOST]);
    assert_eq!(added.code, 0, "{added:#?}");
    assert!(added.err.contains(REGION), "{added:#?}");
    wait::until_true_slow("the region abstains", WAIT_TIMEOUT, || {
        let host = cli.json(&["monitor", "show", "host"]);
        host["regions"][0]["reason"]["code"] == "agent_capability"
    });
    for ping in loopback_pings {
        assert_ne!(machine.check(&ping).0, "down");
    }
    drop(machine);

    // With raw sockets.
    let machine = Machine::start(&network, &[]);
    for ping in loopback_pings {
        assert_eq!(machine.check(&ping).0, "up", "{ping:?}");
    }
    drop(machine);

    // With datagram sockets.
    run(&network, MACHINES[0], &["sh", "-c", ALLOW_DATAGRAM_SOCKETS]);
    let machine = Machine::start(&network, &NO_RAW_SOCKETS);
    for ping in loopback_pings {
        assert_eq!(machine.check(&ping).0, "up", "{ping:?}");
    }
}

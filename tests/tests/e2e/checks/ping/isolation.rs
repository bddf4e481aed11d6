//! A ping check is not affected by earlier checks or by those of other hosts.

use std::fs;

use tempfile::TempDir;
use vigilmon_tests::network::Network;
use vigilmon_tests::wait;

use super::{ALLOW_DATAGRAM_SOCKETS, HOST, MACHINES, Machine, NO_RAW_SOCKETS, run};
use crate::fixture::WAIT_TIMEOUT;

const AGENT: &str = MACHINES[0];
/// Keeps the packets for unused addresses queued for ARP until the test ends.
const SLOW_ARP: &str = "echo 600000 >/proc/sys/net/ipv4/neigh/eth0/retrans_time_ms";

#[derive(Clone, Copy)]
enum Sockets {
    Datagram,
    Raw,
}

struct Lan {
    network: Network,
    directory: TempDir,
}

impl Lan {
    fn of(machines: &[&str]) -> Self {
        let directory = TempDir::with_prefix("vigilmon-ping-").unwrap();
        let network = Network::of(machines, &directory.path().join("log"));
        Self { network, directory }
    }

    #[track_caller]
    fn run(&self, machine: &str, script: &str) {
        run(&self.network, machine, &["sh", "-ec", script]);
    }

    fn start(&self, sockets: Sockets) -> Machine {
        match sockets {
            Sockets::Raw => Machine::start(&self.network, &[]),
            Sockets::Datagram => {
                self.run(AGENT, ALLOW_DATAGRAM_SOCKETS);
                Machine::start(&self.network, &NO_RAW_SOCKETS)
            }
        }
    }

    /// Returns the file's path.
    fn write(&self, name: &str, content: &str) -> String {
        let path = self.directory.path().join(name);
        fs::write(&path, content).unwrap();
        path.to_str().unwrap().to_owned()
    }

    /// Adds a monitor for each of these settings.
    fn apply(&self, machine: &Machine, settings: impl Iterator<Item = String>) {
        let monitors: String = settings
            .enumerate()
            .map(|(n, settings)| format!("- {{name: m{n}, {settings}}}\n"))
            .collect();
        let file = self.write("monitors.yaml", &format!("monitors:\n{monitors}"));
        machine.cli().ok(&["apply", "-f", &file]);
    }
}

fn recovers_behind_nat(sockets: Sockets) {
    const MASQUERADE: &str = "nft add rule nat outgoing ip saddr 10.77.0.1 masquerade";
    let lan = Lan::of(&[AGENT, "router", "server"]);
    lan.run(AGENT, "ip route add 10.78.0.0/24 via 10.77.0.2");
    // The server has no route to the agent, so it can reply only through NAT.
    lan.run(
        "server",
        "ip -4 address flush dev eth0; ip address add 10.78.0.2/24 dev eth0",
    );
    // As on any firewall, a stateful rule keeps connections tracked while NAT is missing.
    lan.run(
        "router",
        "ip address add 10.78.0.1/24 dev eth0
         cd /proc/sys/net/ipv4
         echo 1 >ip_forward
         echo 0 | tee conf/all/send_redirects conf/eth0/send_redirects
         nft add table nat
         nft 'add chain nat outgoing { type nat hook postrouting priority srcnat; }'
         nft 'add chain nat firewall { type filter hook forward priority filter; }'
         nft add rule nat firewall ct state invalid drop",
    );
    lan.run("router", MASQUERADE);
    let machine = lan.start(sockets);
    let ping = || machine.check(&["--ping", "10.78.0.2", "--timeout", "2s"]).0;
    assert_eq!(ping(), "up");

    lan.run("router", "nft flush chain nat outgoing; conntrack -F");
    assert_eq!(ping(), "down");
    lan.run("router", MASQUERADE);
    assert_eq!(ping(), "up");
}

#[test]
fn the_first_check_after_nat_returns_passes_with_datagram_sockets() {
    recovers_behind_nat(Sockets::Datagram);
}

#[test]
fn the_first_check_after_nat_returns_passes_with_raw_sockets() {
    recovers_behind_nat(Sockets::Raw);
}

/// Each round queues 1,200 packets, which is about twice as many as fit into one send buffer.
fn tolerates_dead_hosts(sockets: Sockets) {
    let lan = Lan::of(&MACHINES);
    lan.run(AGENT, SLOW_ARP);
    let machine = lan.start(sockets);
    let dead = |n| format!("every: 2s, timeout: 1s, ping: {{host: 10.77.0.{n}, packets: 20}}");
    lan.apply(&machine, (100..160).map(dead));
    wait::until_true_slow("every dead host is down", WAIT_TIMEOUT, || {
        let monitors = machine.cli().json(&["monitor", "list"]);
        let mut monitors = monitors.as_array().unwrap().iter();
        monitors.all(|monitor| monitor["status"] == "down")
    });
    let healthy = machine.check(&["--ping", HOST, "--max-loss", "0%"]);
    assert_eq!(healthy.0, "up", "{healthy:?}");
}

#[test]
fn dead_hosts_do_not_affect_a_healthy_one_with_datagram_sockets() {
    tolerates_dead_hosts(Sockets::Datagram);
}

#[test]
fn dead_hosts_do_not_affect_a_healthy_one_with_raw_sockets() {
    tolerates_dead_hosts(Sockets::Raw);
}

#[test]
fn a_check_that_may_not_open_its_socket_is_inconclusive() {
    let lan = Lan::of(&MACHINES);
    lan.run(AGENT, ALLOW_DATAGRAM_SOCKETS);
    // Raw sockets are allowed too, and must not be the fallback.
    let machine = Machine::start(&lan.network, &[]);
    lan.run(AGENT, "echo '1 0' >/proc/sys/net/ipv4/ping_group_range");
    let (outcome, code, _) = machine.check(&["--ping", HOST]);
    assert_eq!([outcome, code], ["inconclusive", "agent_capability"]);
    lan.run(AGENT, ALLOW_DATAGRAM_SOCKETS);
    assert_eq!(machine.check(&["--ping", HOST]).0, "up");
}

/// The descriptor numbers of a process's ICMP datagram sockets.
fn ping_descriptors(process: u32) -> Vec<u32> {
    const INODE_COLUMN: usize = 9;
    let table = fs::read_to_string(format!("/proc/{process}/net/icmp")).unwrap();
    let sockets: Vec<String> = table
        .lines()
        .filter_map(|row| row.split_whitespace().nth(INODE_COLUMN))
        .map(|inode| format!("socket:[{inode}]"))
        .collect();
    let descriptors = fs::read_dir(format!("/proc/{process}/fd")).unwrap();
    let pings = descriptors.flatten().filter(|entry| {
        let target = fs::read_link(entry.path()).unwrap_or_default();
        sockets.contains(&target.display().to_string())
    });
    pings
        .map(|entry| entry.file_name().to_str().unwrap().parse().unwrap())
        .collect()
}

/// The scheduler allows for one socket per check, but these checks try 16 addresses each.
#[test]
fn ping_checks_leave_the_reserved_descriptors_free() {
    /// Three quarters of the limit.
    const FIRST_RESERVED: u32 = 96;
    let lan = Lan::of(&MACHINES);
    lan.run(AGENT, SLOW_ARP);
    lan.run(AGENT, ALLOW_DATAGRAM_SOCKETS);
    let hosts: String = (100..116).map(|n| format!("10.77.0.{n} dead\n")).collect();
    let hosts = lan.write("hosts", &hosts);
    let script = "mount --bind \"$0\" /etc/hosts && exec prlimit --nofile=128:128 \"$@\"";
    let limits = ["unshare", "--mount", "sh", "-c", script, &hosts];
    let machine = Machine::start(&lan.network, &limits);
    let dead = |_| "every: 10s, timeout: 8s, ping: {host: dead}".to_owned();
    lan.apply(&machine, (0..20).map(dead));

    let mut open = Vec::new();
    wait::until_true_slow("a check lacks descriptors", WAIT_TIMEOUT, || {
        let monitors = machine.cli().json(&["monitor", "list"]);
        open.extend(ping_descriptors(machine.process.id()));
        monitors.to_string().contains("agent_descriptors")
    });
    let highest = open.into_iter().max().unwrap();
    assert!(highest < FIRST_RESERVED, "{highest}");
}

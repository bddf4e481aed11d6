//! The network path of an incident, through three routers.

use tempfile::TempDir;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::network::Network;
use vigilmon_tests::wait;

use super::ping::{ALLOW_DATAGRAM_SOCKETS, MACHINES, Machine, run};
use crate::fixture::WAIT_TIMEOUT;

const CHAIN: [&str; 4] = [MACHINES[0], "router1", "router2", "router3"];
const NO_CAPABILITIES: [&str; 4] = ["setpriv", "--bounding-set=-all", "--inh-caps=-all", "--"];

/// Machine N is 10.77.0.N and fd00::N, and routes all other networks to the next one. The second router
/// filters ports 81 and 82, and the third drops everything.
fn routers(directory: &TempDir) -> Network {
    let network = Network::of(&CHAIN, &directory.path().join("log"));
    for (index, machine) in CHAIN.into_iter().enumerate() {
        let (own, next) = (index + 1, index + 2);
        let rules = [
            ALLOW_DATAGRAM_SOCKETS,
            "",
            "drop='nft add rule inet f forward tcp dport'; $drop 81 drop; $drop 82 reject with icmpx admin-prohibited",
            "nft add rule inet f forward drop",
        ][index];
        let script = format!(
            "ip address add fd00::{own}/64 dev eth0 nodad
             ip route add default via 10.77.0.{next}
             ip -6 route add default via fd00::{next}
             cd /proc/sys/net
             echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding
             echo 0 | tee ipv4/conf/*/send_redirects
             echo 0 >ipv6/icmp/ratelimit
             nft add table inet f
             nft 'add chain inet f forward {{ type filter hook forward priority 0; }}'
             {rules}"
        );
        run(&network, machine, &["sh", "-ec", &script]);
    }
    network
}

#[test]
fn an_agent_without_capabilities_reports_the_last_router_before_a_filter() {
    let directory = TempDir::new().unwrap();
    let network = routers(&directory);
    let machine = Machine::start(&network, &NO_CAPABILITIES);
    let cli = machine.cli();
    let add = |name: &str, flags: &str| {
        ok(
            &cli,
            &format!("monitor add {name} --every 3s --timeout 1s {flags}"),
        )
    };
    add("udp", "--udp 10.99.0.1:80 --send x");
    add(
        "proxied",
        "--http http://10.99.0.2/ --proxy http://10.99.0.1:80",
    );
    let cases = [
        (
            "--http http://10.99.0.1:81/",
            "hop 1 10.77.0.2\n  hop 2 10.77.0.3\n  then no reply",
        ),
        (
            "--tcp [fd99::1]:81",
            "hop 1 fd00::2\n  hop 2 fd00::3\n  then no reply",
        ),
        ("--tcp 10.99.0.1:80", "hop 3 10.77.0.4\n  then no reply"),
        ("--ping 10.99.0.1", "hop 3 10.77.0.4\n  then no reply"),
        ("--ping fd99::1", "hop 3 fd00::4\n  then no reply"),
        (
            "--tcp 10.99.0.1:82",
            "then prohibited (reported by 10.77.0.3)",
        ),
        (
            "--tcp [fd99::1]:82",
            "then prohibited (reported by fd00::3)",
        ),
    ];
    for (index, (flags, expected)) in cases.into_iter().enumerate() {
        let name = format!("m{index}");
        add(&name, flags);
        let mut why = String::new();
        wait::until_true_slow(&format!("{flags} has a path"), WAIT_TIMEOUT, || {
            if let Some(id) = cli.json(&["monitor", "show", &name])["incident"].as_str() {
                why = cli.ok(&["incident", "why", id]);
            }
            why.contains("path to ")
        });
        assert!(why.contains(expected), "{why}");
    }
    for name in ["udp", "proxied"] {
        let results = cli.rows(&["monitor", "results", name]);
        assert!(!results[0].to_string().contains("path to "), "{name}");
    }
}

//! An agent whose IPv6 uplink drops everything, in a network namespace with real routes.

use std::net::Ipv6Addr;

use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::Options;
use vigilmon_tests::{namespaces, ports};

use crate::fixture::Fixture;
use crate::regions_with_dns::SITE;

/// The agent is 2001:db8:1::2. Of the other networks, only 2001:db8:9::/64 responds.
const ROUTES: &str = "
    ip link add uplink type veth peer name router
    ip link set router up
    ip link set uplink up
    ip address add 2001:db8:1::2/64 dev uplink nodad
    ip neighbor add 2001:db8:1::1 lladdr 02:00:00:00:00:01 dev uplink
    ip route add default via 2001:db8:1::1
    ip route add local 2001:db8:9::/64 dev lo";

#[test]
fn the_agents_broken_ipv6_hides_no_refusal_and_causes_no_warning() {
    if !namespaces::enter_network_with(SITE) {
        return;
    }
    let routes = ProcessBuilder::system("sh")
        .args(["-ec", ROUTES])
        .command()
        .status();
    assert!(routes.unwrap().success());
    let target = Target::start_at(std::net::IpAddr::from(Ipv6Addr::UNSPECIFIED));
    let dns = Dnsmasq::start(&[
        "host-record=dual.test,192.0.2.10,2001:db8:7::1",
        "host-record=dns64.test,192.0.2.10,64:ff9b::c000:20a",
        "host-record=lan.test,192.0.2.10,2001:db8:1::2",
        "host-record=remote.test,2001:db8:9::1",
    ]);
    let options = Options::new()
        .fault("none")
        .env("VIGILMON_FAULT_ADDRESS_CHECK_SPEED", "1000")
        .args(&["--allow-net", "192.0.2.0/24,2001:db8::/32"]);
    let fixture = Fixture::start_with(|_, _| options);
    let resolver = dns.address().to_string();
    let add = |name: &str| {
        let url = target.url().replace("[::]", &format!("{name}.test"));
        fixture.add_monitor(name, &url, &["--resolver", &resolver]);
    };

    ["lan", "dual", "dns64"].into_iter().for_each(add);
    // That is over three hours of address checks.
    fixture.wait_for_checks(12);
    assert_eq!(fixture.webhook_events("dual"), [""; 0]);

    add("remote");
    let warning = fixture
        .wait_for("monitor.degraded", "dual")
        .body
        .to_string();
    assert!(
        warning.contains("dual.test at [2001:db8:7::1]:"),
        "{warning}"
    );
    fixture.wait_for_checks(8);
    assert_eq!(fixture.webhook_events("dns64"), [""; 0]);

    let closed = ports::free();
    let address = format!("dual.test:{closed}");
    let check = [
        "monitor",
        "check",
        "--tcp",
        &address,
        "--timeout=1s",
        "--resolver",
        &resolver,
    ];
    let output = fixture.cli.run(&[&check[..], &["-o", "json"]].concat()).out;
    let reason = format!("timeout after 1s connecting; 192.0.2.10:{closed} refused the connection");
    assert!(output.contains(&reason), "{output}");
}

#[test]
fn a_handshake_that_a_proxy_closes_on_port_443_suggests_its_routing() {
    if !namespaces::enter_network_with(SITE) {
        return;
    }
    let fixture = Fixture::start();
    for (port, expected) in [(443, "route and backend"), (8443, "use http://")] {
        let listener = std::net::TcpListener::bind(("127.0.0.1", port)).unwrap();
        std::thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let _ = std::io::Read::read(&mut client, &mut [0; 8192]);
            }
        });
        let url = format!("https://127.0.0.1:{port}/");
        let output = fixture
            .cli
            .run(&["monitor", "check", "--http", &url, "-o", "json"])
            .out;
        assert!(output.contains(expected), "{output}");
    }
}

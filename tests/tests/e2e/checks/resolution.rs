//! Name resolution through a forwarding dnsmasq whose upstream server is slow or ignores a domain.

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use vigilmon_tests::dnsmasq::Dnsmasq;
use vigilmon_tests::namespaces;
use vigilmon_tests::up::REGIONS;

use super::{Case, assert_cases, check};
use crate::regions_with_dns::{RegionsWithDns, SITE};

const UPSTREAM: &str = "127.0.53.100:53";
const FORWARD_TO_UPSTREAM: &str = "server=127.0.53.100";
/// The default of dnsmasq's `--dns-forward-max`.
const FORWARD_MAX: u16 = 150;

/// A query for the A record of a name.
fn query(id: u16, name: &str) -> Vec<u8> {
    let mut query = [&id.to_be_bytes()[..], &[1, 0, 0, 1, 0, 0, 0, 0, 0, 0]].concat();
    for label in name.split('.') {
        query.push(u8::try_from(label.len()).unwrap());
        query.extend(label.as_bytes());
    }
    query.extend([0, 0, 1, 0, 1]);
    query
}

/// Sends more queries for `shop.test` than dnsmasq forwards concurrently.
fn fill_queue(resolver: SocketAddr) {
    let client = UdpSocket::bind("127.0.0.1:0").unwrap();
    for id in 0..FORWARD_MAX + 20 {
        client
            .send_to(&query(id, &format!("host{id}.shop.test")), resolver)
            .unwrap();
    }
}

/// The flags of a check for each way to query the first region's resolver.
fn checks_of(regions: &RegionsWithDns, host: &str) -> [Vec<String>; 3] {
    let custom = format!("--resolver={}", regions.resolvers[0].address());
    let (dns, http) = (
        format!("--dns={host}"),
        format!("--http={}", regions.url(host)),
    );
    [vec![dns], vec![http.clone(), custom], vec![http]]
        .map(|flags| [flags, vec!["--timeout=5s".to_owned()]].concat())
}

fn cases_of(regions: &RegionsWithDns, host: &str, case: &dyn Fn(&[&str]) -> Case) -> [Case; 3] {
    checks_of(regions, host)
        .map(|flags| case(&flags.iter().map(String::as_str).collect::<Vec<_>>()))
}

fn down(flags: &[&str]) -> Case {
    Case::down(flags, "dns_failure").containing("its DNS servers did not respond")
}

fn inconclusive(flags: &[&str]) -> Case {
    Case::inconclusive(flags, "agent_resolver")
}

#[test]
fn an_unresponsive_domain_is_down_if_the_resolver_always_refuses_the_root_query() {
    if !namespaces::enter_network_with(SITE) {
        return;
    }
    let _never_read = UdpSocket::bind(UPSTREAM).unwrap();
    let regions = RegionsWithDns::start(&REGIONS[..1], &["server=/shop.test/127.0.53.100"]);
    assert_cases(&regions.cli, &cases_of(&regions, "www.shop.test", &down));
}

#[test]
fn a_timeout_is_inconclusive_if_the_resolver_refuses_the_root_query_and_other_lookups() {
    if !namespaces::enter_network_with(SITE) {
        return;
    }
    // Like a forwarder whose upstream server is down: the queries that it has accepted time out, and
    // it refuses all others because its queue is full.
    let _never_read = UdpSocket::bind(UPSTREAM).unwrap();
    let regions = RegionsWithDns::start(&REGIONS[..1], &["server=/shop.test/127.0.53.100"]);
    for host in ["www.other.test", "www.shop.test"] {
        assert_cases(&regions.cli, &cases_of(&regions, host, &inconclusive));
    }
}

#[test]
fn an_unresponsive_domain_is_down_and_other_domains_are_not() {
    if !namespaces::enter_network_with(SITE) {
        return;
    }
    let _never_read = UdpSocket::bind("127.0.53.200:53").unwrap();
    let upstream = Dnsmasq::start_at(
        UPSTREAM.parse().unwrap(),
        &[
            "server=/shop.test/127.0.53.200",
            "dns-forward-max=5000",
            "local=/#/",
            &format!("host-record=www.other.test,{SITE}"),
        ],
    );
    let regions = RegionsWithDns::start(&REGIONS[..1], &[FORWARD_TO_UPSTREAM]);
    let (cli, resolver) = (&regions.cli, regions.resolvers[0].address());
    let cases = |host, case: &dyn Fn(&[&str]) -> Case| cases_of(&regions, host, case);
    assert_cases(cli, &cases("www.other.test", &Case::up));
    assert_cases(cli, &cases("www.shop.test", &down));

    upstream.stop_responding();
    assert_cases(cli, &cases("www.other.test", &inconclusive));
    upstream.resume_responding();

    // While its queue is full, dnsmasq refuses queries for every domain.
    fill_queue(resolver);
    for flags in checks_of(&regions, "www.other.test") {
        let result = check(cli, &flags.iter().map(String::as_str).collect::<Vec<_>>());
        assert_ne!(result["outcome"], "down", "{result}");
    }
}

/// Relays queries to `server`, and delays those for A records.
fn relay_with_late_ipv4(socket: &UdpSocket, server: &str) {
    const HEADER: usize = 12;
    let mut buffer = [0; 1500];
    std::thread::scope(|scope| {
        while let Ok((length, client)) = socket.recv_from(&mut buffer) {
            let query = buffer[..length].to_vec();
            scope.spawn(move || {
                let mut after_name = query[HEADER..].iter().skip_while(|&&byte| byte != 0);
                if after_name.nth(2) == Some(&1) {
                    std::thread::sleep(Duration::from_millis(150));
                }
                let (relay, mut response) = (UdpSocket::bind("127.0.0.1:0").unwrap(), [0; 1500]);
                relay.send_to(&query, server).unwrap();
                let length = relay.recv(&mut response).unwrap();
                socket.send_to(&response[..length], client).unwrap();
            });
        }
    });
}

#[test]
fn an_agent_without_an_ipv6_route_waits_for_a_late_ipv4_address() {
    const ZONE: &str = "127.0.53.101:53";
    /// Public, so that the policy allows it. The test's network has no route to it.
    const UNROUTED: &str = "3000::1";
    if !namespaces::enter_network_with(SITE) {
        return;
    }
    let _zone = Dnsmasq::start_at(
        ZONE.parse().unwrap(),
        &[
            &format!("host-record=unrouted.test,{SITE},{UNROUTED}"),
            &format!("host-record=denied.test,{SITE},2001:db8::1"),
        ],
    );
    let socket = UdpSocket::bind(UPSTREAM).unwrap();
    std::thread::spawn(move || relay_with_late_ipv4(&socket, ZONE));
    let regions = RegionsWithDns::start(&REGIONS[..1], &[FORWARD_TO_UPSTREAM]);
    let resolver = regions.resolvers[0].address().to_string();
    for url in ["unrouted.test", "denied.test"].map(|host| regions.url(host)) {
        assert_cases(
            &regions.cli,
            &[
                Case::up(&["--http", &url]),
                Case::up(&["--http", &url, "--resolver", &resolver]),
            ],
        );
    }
}

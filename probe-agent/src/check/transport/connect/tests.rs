use std::io;
use std::net::TcpListener;

use tokio::net::TcpSocket;

use super::*;

fn ips(list: &[&str]) -> Vec<IpAddr> {
    list.iter().map(|ip| ip.parse().unwrap()).collect()
}

fn local(listener: &TcpListener) -> SocketAddr {
    listener.local_addr().unwrap()
}

/// Reserves a port without listening on it.
fn closed_port() -> (TcpSocket, SocketAddr) {
    let reserved = TcpSocket::new_v4().unwrap();
    reserved.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = reserved.local_addr().unwrap();
    (reserved, address)
}

#[tokio::test]
async fn the_next_address_is_tried_immediately_after_a_failure() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (_reserved, closed) = closed_port();
    let (_, address) = race(closed, [local(&listener)].into(), open).await.unwrap();
    assert_eq!(address, local(&listener));
}

#[tokio::test]
async fn the_first_failure_is_reported_when_every_address_fails() {
    let ((_reserved, first), (_also_reserved, second)) = (closed_port(), closed_port());
    let failure = race(first, [second].into(), open).await.unwrap_err();
    let text = format!("{first} refused the connection");
    assert_eq!(failure, Failure::down(ReasonCode::TcpRefused, text));
}

#[test]
fn address_families_alternate_starting_with_the_first() {
    let order = interleaved(ips(&["::1", "::2", "::3", "1.1.1.1", "2.2.2.2"]), 80);
    let hosts: Vec<IpAddr> = order.iter().map(SocketAddr::ip).collect();
    assert_eq!(hosts, ips(&["::1", "1.1.1.1", "::2", "2.2.2.2", "::3"]));
    let order = interleaved(ips(&["127.0.0.1", "::1"]), 80);
    assert!(order[0].is_ipv4());
    let many: Vec<IpAddr> = (0..100_u8).map(|n| [10, 0, 0, n].into()).collect();
    assert!(interleaved(many, 80).len() <= ADDRESSES_MAX + 1);
}

#[test]
fn denied_addresses_are_skipped_and_fail_only_if_none_remain() {
    let policy = AddressPolicy::default();
    let mixed = permitted(ips(&["10.0.0.1", "1.1.1.1"]), &policy).unwrap();
    assert_eq!(mixed, ips(&["1.1.1.1"]));
    let denied = permitted(ips(&["10.0.0.1", "::1"]), &policy).unwrap_err();
    assert!(!denied.outcome.is_conclusive());
    let reason = denied.outcome.reason().unwrap();
    assert_eq!(reason.code, ReasonCode::AddressDenied);
    assert_eq!(
        reason.text,
        "10.0.0.1 is a private address, which this agent is not allowed to connect to"
    );
    assert!(denied.hint.contains("add 10.0.0.1/32"));
}

#[test]
fn the_most_significant_failure_is_kept() {
    let address: SocketAddr = "127.0.0.1:1".parse().unwrap();
    let failed = |errno| {
        let error = io::Error::from_raw_os_error(errno);
        failure::connect(&error, address, &SystemRoutes)
    };
    let refused = failure::connect(
        &io::ErrorKind::ConnectionRefused.into(),
        address,
        &SystemRoutes,
    );
    let (descriptors, no_route) = (
        failed(24),
        Failure::inconclusive(ReasonCode::AgentRoute, ""),
    );
    assert_eq!(
        more_significant(Some(no_route.clone()), refused.clone()),
        refused
    );
    assert_eq!(more_significant(Some(refused.clone()), no_route), refused);
    assert_eq!(
        more_significant(Some(refused), descriptors.clone()),
        descriptors
    );
}

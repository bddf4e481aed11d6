use std::io;
use std::net::TcpListener;

use tokio::net::TcpSocket;

use super::*;
use crate::check::pause;
use crate::probe::CheckOutput;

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
    let (_, address) = race(closed, [local(&listener)].into(), open, &mut Vec::new())
        .await
        .unwrap();
    assert_eq!(address, local(&listener));
}

#[tokio::test]
async fn the_first_failure_is_reported_when_every_address_fails() {
    let ((_reserved, first), (_also_reserved, second)) = (closed_port(), closed_port());
    let failure = race(first, [second].into(), open, &mut Vec::new())
        .await
        .unwrap_err();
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

/// A check whose attempts end as `ends` specifies: `r` is refused, `u` is unreachable and `d` is dropped.
/// The first address is IPv6, and the others are IPv4.
async fn dual_stack(ends: &str) -> CheckOutput {
    let all = ips(&["2001:db8::9", "192.0.2.9", "192.0.2.10"][..ends.len()]);
    let attempt = async |address: SocketAddr| -> Result<(), Failure> {
        let index = all.iter().position(|it| *it == address.ip()).unwrap();
        let (code, text) = match ends.as_bytes()[index] {
            b'r' => (ReasonCode::TcpRefused, "refused the connection"),
            b'u' => (ReasonCode::TcpUnreachable, "is unreachable"),
            _ => std::future::pending().await,
        };
        Err(Failure::down(code, format!("{address} {text}")))
    };
    let policy = AddressPolicy::new(
        ["2001:db8::/32", "192.0.2.0/24"]
            .map(|it| it.parse().unwrap())
            .into(),
    );
    let (mut trace, timeout) = (Trace::begin(), Duration::from_secs(3));
    trace.enter(Phase::Connect);
    let connecting = Box::pin(first(all.clone(), 443, &policy, attempt, &mut trace));
    let ran = pause::until(clock::tokio_now() + timeout, timeout, connecting).await;
    *trace.conclude(ran, timeout).unwrap_err()
}

#[tokio::test(start_paused = true)]
async fn a_failure_includes_the_refusal_of_all_ipv4_addresses() {
    use ReasonCode::{TcpRefused, TcpUnreachable, Timeout};
    let (unreachable, timeout) = (
        "[2001:db8::9]:443 is unreachable",
        "timeout after 3s connecting",
    );
    for (ends, code, start, has_refusal) in [
        ("ur", TcpUnreachable, unreachable, true),
        ("drr", Timeout, timeout, true),
        ("drd", Timeout, timeout, false),
        ("uru", TcpUnreachable, unreachable, false),
        (
            "rr",
            TcpRefused,
            "[2001:db8::9]:443 refused the connection",
            false,
        ),
    ] {
        let checked = dual_stack(ends).await;
        let refusal = "; 192.0.2.9:443 refused the connection";
        let text = format!("{start}{}", if has_refusal { refusal } else { "" });
        let reason = checked.outcome.reason().unwrap();
        assert_eq!((reason.code, &reason.text), (code, &text), "{ends}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_path_prefers_an_ipv4_address_that_did_not_refuse() {
    for (ends, expected) in [
        ("ud", "192.0.2.9"),
        ("dr", "2001:db8::9"),
        ("drd", "192.0.2.10"),
    ] {
        let unanswered = dual_stack(ends).await.unanswered;
        assert_eq!(unanswered.len(), ends.len());
        assert_eq!(unanswered[0].to_string(), expected, "{ends}");
    }
}

use super::*;

/// A routing table with routes to `reachable` only, and optionally a public route.
#[derive(Default)]
struct FakeRoutes {
    reachable: Vec<IpAddr>,
    has_public_route: bool,
}

impl Routes for FakeRoutes {
    fn lead_to(&self, address: SocketAddr) -> bool {
        self.reachable.contains(&address.ip())
    }

    fn lead_out(&self, _: IpAddr) -> bool {
        self.has_public_route
    }
}

fn reason(failure: &Failure) -> (bool, ReasonCode) {
    let reason = failure.outcome.reason().unwrap();
    (failure.outcome.is_down(), reason.code)
}

fn target() -> SocketAddr {
    "192.0.2.1:80".parse().unwrap()
}

fn connecting(error: impl Into<io::Error>, routes: &FakeRoutes) -> (bool, ReasonCode) {
    reason(&connect(&error.into(), target(), routes))
}

#[test]
fn descriptor_or_memory_exhaustion_is_always_inconclusive() {
    for (errno, code) in [
        (23, ReasonCode::AgentDescriptors),
        (24, ReasonCode::AgentDescriptors),
        (12, ReasonCode::AgentOverload),
        (105, ReasonCode::AgentOverload),
    ] {
        let error = io::Error::from_raw_os_error(errno);
        let connecting = connect(&error, target(), &FakeRoutes::default());
        for failure in [connecting, broken(&error, "before a response was received")] {
            assert_eq!(reason(&failure), (false, code), "{errno}");
            assert!(!failure.hint.is_empty());
        }
    }
}

#[test]
fn a_local_firewall_block_is_inconclusive() {
    for errno in [1, 13] {
        let error = io::Error::from_raw_os_error(errno);
        let failure = connect(&error, target(), &FakeRoutes::default());
        assert_eq!(reason(&failure), (false, ReasonCode::AgentRoute));
        assert!(failure.hint.contains("firewall"), "{}", failure.hint);
    }
}

#[test]
fn only_a_remote_ipv6_firewall_makes_a_denied_connection_down() {
    let address: SocketAddr = "[2001:db8::1]:80".parse().unwrap();
    let (unrouted, routed) = (
        FakeRoutes::default(),
        FakeRoutes {
            reachable: vec![address.ip()],
            has_public_route: true,
        },
    );
    let denied = |error: io::Error, routes| reason(&connect(&error, address, routes));
    let local = (false, ReasonCode::AgentRoute);
    assert_eq!(
        denied(Errno::ACCESS.into(), &routed),
        (true, ReasonCode::TcpUnreachable)
    );
    assert_eq!(denied(Errno::ACCESS.into(), &unrouted), local);
    assert_eq!(denied(Errno::PERM.into(), &routed), local);
    assert_eq!(
        denied(io::ErrorKind::PermissionDenied.into(), &routed),
        local
    );
}

#[test]
fn a_lack_of_ports_or_source_addresses_is_inconclusive() {
    let error = io::ErrorKind::AddrNotAvailable;
    let routed = FakeRoutes {
        reachable: vec![target().ip()],
        has_public_route: true,
    };
    assert_eq!(connecting(error, &routed), (false, ReasonCode::AgentPorts));
    for out in [false, true] {
        let routes = FakeRoutes {
            has_public_route: out,
            ..FakeRoutes::default()
        };
        assert_eq!(connecting(error, &routes), (false, ReasonCode::AgentRoute));
    }
}

#[test]
fn network_errors_count_against_the_target() {
    for (error, code) in [
        (io::ErrorKind::ConnectionRefused, ReasonCode::TcpRefused),
        (io::ErrorKind::ConnectionReset, ReasonCode::TcpReset),
        (io::ErrorKind::HostUnreachable, ReasonCode::TcpUnreachable),
        (io::ErrorKind::TimedOut, ReasonCode::Timeout),
    ] {
        assert_eq!(connecting(error, &FakeRoutes::default()), (true, code));
    }
}

#[test]
fn an_unreachable_network_is_down_only_if_the_agent_has_a_public_route() {
    for (out, expected) in [
        (true, (true, ReasonCode::TcpUnreachable)),
        (false, (false, ReasonCode::AgentRoute)),
    ] {
        let routes = FakeRoutes {
            has_public_route: out,
            ..FakeRoutes::default()
        };
        let error = io::ErrorKind::NetworkUnreachable;
        assert_eq!(connecting(error, &routes), expected);
    }
}

#[test]
fn os_error_numbers_are_omitted() {
    let error = io::Error::from_raw_os_error(113);
    let failure = connect(&error, target(), &FakeRoutes::default());
    assert!(!failure.outcome.reason().unwrap().text.contains("os error"));
}

#[test]
fn a_broken_connection_does_not_quote_a_library() {
    let alert = rustls::Error::AlertReceived(rustls::AlertDescription::InternalError);
    for (error, text) in [
        (
            io::Error::other(alert),
            "the server aborted the connection early (TLS alert 80)",
        ),
        (
            io::Error::other(rustls::Error::DecryptError),
            "the server sent invalid TLS data early",
        ),
        (
            io::Error::other("state Foo { bar }"),
            "connection failed early",
        ),
    ] {
        assert_eq!(broken(&error, "early").outcome.reason().unwrap().text, text);
    }
}

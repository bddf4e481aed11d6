//! Classifies I/O errors as faults of the target (down) or of the agent (inconclusive).
//!
//! A lack of descriptors, memory, ports or routes on the agent's host, or a block by its firewall,
//! proves nothing about the target. An unreachable network counts against the target only if the
//! agent has a public route in that address family.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use rustix::io::Errno;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::trace::address_text;

use crate::check::transport::tls;

/// Why a check ended without a response to evaluate.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Failure {
    pub(super) outcome: Outcome,
    pub(super) hint: String,
}

impl Failure {
    /// A fault of the target or of the network path.
    pub(super) fn down(code: ReasonCode, text: impl Into<String>) -> Self {
        Self {
            outcome: Outcome::Down(Reason::new(code, text)),
            hint: String::new(),
        }
    }

    /// A fault of the agent.
    pub(super) fn inconclusive(code: ReasonCode, text: impl Into<String>) -> Self {
        Self {
            outcome: Outcome::Inconclusive(Reason::new(code, text)),
            hint: String::new(),
        }
    }

    /// Whether this is a failure that [`exhausted`] returns.
    pub(super) fn is_exhaustion(&self) -> bool {
        let codes = [ReasonCode::AgentDescriptors, ReasonCode::AgentOverload];
        self.outcome
            .reason()
            .is_some_and(|it| codes.contains(&it.code))
    }

    pub(super) fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = hint.into();
        self
    }
}

/// The failure for an error that indicates resource exhaustion on the agent's host.
pub(super) fn exhausted(error: &io::Error) -> Option<Failure> {
    match Errno::from_io_error(error) {
        Some(Errno::MFILE | Errno::NFILE) => {
            let text = "the agent ran out of file descriptors";
            let failure = Failure::inconclusive(ReasonCode::AgentDescriptors, text);
            Some(failure.with_hint("raise the agent's open file limit (LimitNOFILE, ulimit -n)"))
        }
        Some(Errno::NOBUFS) => Some(no_memory()),
        _ if error.kind() == io::ErrorKind::OutOfMemory => Some(no_memory()),
        _ => None,
    }
}

fn no_memory() -> Failure {
    let text = "the agent's host ran out of memory for connections";
    Failure::inconclusive(ReasonCode::AgentOverload, text).with_hint(
        "add memory, or reduce the number of concurrent checks (--checks of vigilmon-agent)",
    )
}

/// The host's routing table, injected so that tests do not depend on the network.
pub(super) trait Routes {
    /// Whether there is a route to this address.
    fn lead_to(&self, address: SocketAddr) -> bool;

    /// Whether there is a route to public addresses of this family.
    fn lead_out(&self, ip: IpAddr) -> bool {
        /// Well-known public addresses. Nothing is sent to them.
        const V4: Ipv4Addr = Ipv4Addr::new(1, 1, 1, 1);
        const V6: Ipv6Addr = Ipv6Addr::new(0x2606, 0x4700, 0x4700, 0, 0, 0, 0, 0x1111);
        /// The discard port.
        const PORT: u16 = 9;
        match ip {
            IpAddr::V4(_) => self.lead_to((V4, PORT).into()),
            IpAddr::V6(_) => self.lead_to((V6, PORT).into()),
        }
    }
}

/// The system's routing table.
pub(super) struct SystemRoutes;

impl Routes for SystemRoutes {
    fn lead_to(&self, address: SocketAddr) -> bool {
        source_address(address).is_some()
    }
}

/// The local address for packets to `address`, if there is a route. Connecting a UDP socket looks it up
/// without sending anything.
pub(super) fn source_address(address: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr = match address {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(address).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

pub(super) fn connect(error: &io::Error, address: SocketAddr, routes: &impl Routes) -> Failure {
    use io::ErrorKind as Kind;
    if let Some(failure) = exhausted(error) {
        return failure;
    }
    let family = if address.is_ipv4() { "IPv4" } else { "IPv6" };
    let shown = address_text(address);
    match error.kind() {
        Kind::ConnectionRefused => Failure::down(
            ReasonCode::TcpRefused,
            format!("{shown} refused the connection"),
        ),
        Kind::ConnectionReset | Kind::ConnectionAborted => Failure::down(
            ReasonCode::TcpReset,
            format!("{shown} reset the connection"),
        ),
        Kind::TimedOut => Failure::down(
            ReasonCode::Timeout,
            format!("connection to {shown} timed out"),
        ),
        // This is how Linux reports ICMPv6 "administratively prohibited". A local `prohibit` route has the same code.
        Kind::PermissionDenied
            if address.is_ipv6()
                && Errno::from_io_error(error) == Some(Errno::ACCESS)
                && routes.lead_to(address) =>
        {
            Failure::down(
                ReasonCode::TcpUnreachable,
                format!("{shown} is unreachable: prohibited by a firewall"),
            )
        }
        Kind::PermissionDenied => {
            let text = format!("the agent's host blocked the connection to {shown}");
            Failure::inconclusive(ReasonCode::AgentRoute, text)
                .with_hint("allow the connection in the firewall or sandbox on the agent's host")
        }
        // The kernel returns this both for port exhaustion and for a missing source address.
        Kind::AddrNotAvailable if routes.lead_to(address) => {
            let text = format!("the agent ran out of local ports for connections to {shown}");
            Failure::inconclusive(ReasonCode::AgentPorts, text)
                .with_hint("increase the check interval, or widen net.ipv4.ip_local_port_range")
        }
        Kind::AddrNotAvailable => no_route(family),
        Kind::NetworkUnreachable | Kind::NetworkDown
            if address.ip().is_loopback() || !routes.lead_out(address.ip()) =>
        {
            no_route(family)
        }
        // A kernel that was booted with `ipv6.disable=1` cannot create the socket.
        _ if Errno::from_io_error(error) == Some(Errno::AFNOSUPPORT) => no_route(family),
        _ => Failure::down(
            ReasonCode::TcpUnreachable,
            format!("{shown} is unreachable: {}", os_message(error)),
        ),
    }
}

fn no_route(family: &str) -> Failure {
    let text = format!("the agent has no {family} route");
    Failure::inconclusive(ReasonCode::AgentRoute, text)
}

/// Classifies an error on an established connection.
pub(super) fn broken(error: &io::Error, doing: &str) -> Failure {
    use io::ErrorKind as Kind;
    if let Some(failure) = exhausted(error).or_else(|| tls::client_certificate_alert(error)) {
        return failure;
    }
    match error.kind() {
        Kind::ConnectionReset | Kind::ConnectionAborted | Kind::BrokenPipe => {
            Failure::down(ReasonCode::TcpReset, format!("connection reset {doing}"))
        }
        Kind::UnexpectedEof => Failure::down(
            ReasonCode::HttpProtocol,
            format!("connection closed {doing}"),
        ),
        Kind::TimedOut => Failure::down(ReasonCode::Timeout, format!("connection lost {doing}")),
        _ => Failure::down(ReasonCode::HttpProtocol, other(error, doing)),
    }
}

/// Describes an error without quoting a library. Only the operating system's text is repeated.
fn other(error: &io::Error, doing: &str) -> String {
    match error
        .get_ref()
        .and_then(|inner| inner.downcast_ref::<rustls::Error>())
    {
        Some(rustls::Error::AlertReceived(alert)) => {
            format!(
                "the server aborted the connection {doing} (TLS alert {})",
                u8::from(*alert)
            )
        }
        Some(_) => format!("the server sent invalid TLS data {doing}"),
        None if error.raw_os_error().is_some() => {
            format!("connection failed {doing}: {}", os_message(error))
        }
        None => format!("connection failed {doing}"),
    }
}

/// The operating system's error message without the error number.
fn os_message(error: &io::Error) -> String {
    let text = error.to_string();
    match text.split_once(" (os error") {
        Some((words, _)) => words.to_lowercase(),
        None => text,
    }
}

#[cfg(test)]
mod tests;

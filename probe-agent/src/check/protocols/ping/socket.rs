//! Selects and opens the ICMP sockets of ping checks.
//!
//! If `net.ipv4.ping_group_range` allows datagram sockets, each check opens its own, and the kernel
//! assigns its identifier. Otherwise, checks share a [raw socket](super::raw), which requires
//! `CAP_NET_RAW`. An agent that can open neither at startup does not offer ping checks, instead of
//! reporting hosts as down.

use std::io;
use std::net::{IpAddr, SocketAddr};

use socket2::{Domain, Protocol, SockRef, Type};
use tokio::net::UdpSocket;
use tracing::{debug, info};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_runtime::clock;
use vigilmon_runtime::descriptors::admit_check_socket;

use super::packet::{self, Response};
use super::raw::{RawSocket, Subscription};
use crate::check::failure::{self, Failure};

/// How the agent sends pings in each address family.
#[derive(Debug)]
pub(crate) struct Sockets {
    v4: Option<Access>,
    v6: Option<Access>,
}

#[derive(Debug)]
enum Access {
    Datagram,
    Raw(RawSocket),
}

impl Sockets {
    /// Finds the permitted sockets. Call this on the runtime that runs the checks.
    pub(crate) fn open() -> Self {
        let access = |domain| {
            let log_error =
                |error: &io::Error| debug!(?domain, %error, "cannot open an ICMP socket");
            let datagram = open(domain, Type::DGRAM).map(|_| Access::Datagram);
            let access = datagram.or_else(|_| RawSocket::open(domain).map(Access::Raw));
            access.inspect_err(log_error).ok()
        };
        let sockets = Self {
            v4: access(Domain::IPV4),
            v6: access(Domain::IPV6),
        };
        if !sockets.are_open() {
            info!(
                "ping checks are disabled: they require net.ipv4.ping_group_range or CAP_NET_RAW"
            );
        }
        sockets
    }

    /// Whether the agent can ping in at least one family.
    pub(crate) const fn are_open(&self) -> bool {
        self.v4.is_some() || self.v6.is_some()
    }

    /// Every failure is inconclusive.
    pub(super) fn for_check(&self, ip: IpAddr) -> Result<Socket<'_>, Failure> {
        let (access, domain, family) = match ip {
            IpAddr::V4(_) => (&self.v4, Domain::IPV4, "IPv4"),
            IpAddr::V6(_) => (&self.v6, Domain::IPV6, "IPv6"),
        };
        match access {
            Some(Access::Datagram) => open(domain, Type::DGRAM)
                .and_then(admit_check_socket)
                .and_then(UdpSocket::from_std)
                .map(Socket::Datagram)
                .map_err(|error| cannot_open(&error)),
            Some(Access::Raw(raw)) => Ok(Socket::Raw(raw.subscribe(ip))),
            None => {
                let text = format!("the agent cannot send pings over {family}");
                Err(Failure::inconclusive(ReasonCode::AgentRoute, text))
            }
        }
    }
}

fn cannot_open(error: &io::Error) -> Failure {
    failure::exhausted(error).unwrap_or_else(|| {
        let text = format!("the agent cannot open an ICMP socket: {error}");
        Failure::inconclusive(ReasonCode::AgentCapability, text)
            .with_hint("add the agent's group to net.ipv4.ping_group_range")
    })
}

/// Sends and receives the packets of one check.
pub(super) enum Socket<'a> {
    Datagram(UdpSocket),
    Raw(Subscription<'a>),
}

impl Socket<'_> {
    pub(super) fn send(&self, ip: IpAddr, sequence: u16) -> io::Result<()> {
        match self {
            // The kernel replaces the identifier.
            Self::Datagram(socket) => send(socket.into(), &packet::request(ip, 0, sequence), ip),
            Self::Raw(subscription) => subscription.send(sequence),
        }
    }

    /// Cancel-safe.
    pub(super) async fn receive(&mut self) -> io::Result<Response> {
        match self {
            Self::Datagram(socket) => receive(socket).await,
            Self::Raw(subscription) => subscription.receive().await,
        }
    }
}

/// A non-blocking ICMP socket, which has the same interface as a UDP socket.
pub(super) fn open(domain: Domain, kind: Type) -> io::Result<std::net::UdpSocket> {
    let protocol = match domain {
        Domain::IPV4 => Protocol::ICMPV4,
        _ => Protocol::ICMPV6,
    };
    let socket = std::net::UdpSocket::from(socket2::Socket::new(domain, kind, Some(protocol))?);
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Never waits for buffer space, which would count as round-trip time.
pub(super) fn send(socket: SockRef<'_>, packet: &[u8], ip: IpAddr) -> io::Result<()> {
    let address = SocketAddr::new(ip, 0).into();
    socket.send_to(packet, &address).map(drop)
}

pub(super) async fn receive(socket: &UdpSocket) -> io::Result<Response> {
    let mut buffer = [0; packet::RESPONSE_MAX];
    loop {
        let (length, from) = socket.recv_from(&mut buffer).await?;
        if let Some(response) = packet::parse(&buffer[..length], from.ip(), clock::tokio_now()) {
            return Ok(response);
        }
    }
}

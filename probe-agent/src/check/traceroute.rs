//! Traces the path to a TCP port or a pinged host, without privileges.
//!
//! Each hop has an ordinary socket with a hop limit. With `IP_RECVERR`, Linux puts the router's ICMP error
//! in that socket's error queue. See <https://man7.org/linux/man-pages/man7/ip.7.html>.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use nix::libc;
use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg, setsockopt, sockopt};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::Interest;
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::{MissedTickBehavior, interval, timeout};
use vigilmon_model::network_path::{NetworkPath, Reply};
use vigilmon_runtime::descriptors::admit_check_socket;

use super::failure::{Routes, SystemRoutes};
use super::protocols::ping::packet;

const HOPS_MAX: u32 = 30;
const HOP_INTERVAL: Duration = Duration::from_millis(100);
/// Routers limit their replies, typically to one per second. This allows for a repeated packet.
const HOP_TIMEOUT: Duration = Duration::from_millis(2500);
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// Traces the first address to which this host has a route. Port 0 selects pings.
pub(super) async fn trace(addresses: &[IpAddr], port: u16) -> Option<NetworkPath> {
    let target = addresses
        .iter()
        .map(|it| SocketAddr::new(it.to_canonical(), port))
        .find(|it| SystemRoutes.lead_to(*it))?;
    let (mut replies, mut pending, mut limits) =
        (BTreeMap::new(), FuturesUnordered::new(), 1..=HOPS_MAX);
    let mut ticks = interval(HOP_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let continues =
            !limits.is_empty() && replies.values().all(|it| matches!(it, Reply::Hop(_)));
        tokio::select! {
            _ = ticks.tick(), if continues => {
                let limit = limits.next()?;
                pending.push(async move { (limit, timeout(HOP_TIMEOUT, probe(target, limit)).await) });
            }
            Some((limit, probed)) = pending.next() => {
                // A packet that this host could not send must not look like a silent router.
                let reply = probed.unwrap_or(Ok(None)).ok()?;
                replies.extend(reply.map(|it| (limit, it)));
            }
            else => return Some(NetworkPath { target, replies }),
        }
    }
}

async fn probe(target: SocketAddr, hop_limit: u32) -> io::Result<Option<Reply>> {
    let socket = connect(target, hop_limit)?;
    match target.port() {
        0 => ping(&UdpSocket::from_std(socket.into())?, target.ip()).await,
        _ => handshake(&TcpStream::from_std(socket.into())?).await,
    }
}

fn connect(target: SocketAddr, hop_limit: u32) -> io::Result<Socket> {
    let (kind, protocol) = match (target.port(), target) {
        (0, SocketAddr::V4(_)) => (Type::DGRAM, Protocol::ICMPV4),
        (0, SocketAddr::V6(_)) => (Type::DGRAM, Protocol::ICMPV6),
        _ => (Type::STREAM, Protocol::TCP),
    };
    let socket = admit_check_socket(Socket::new(
        Domain::for_address(target),
        kind.nonblocking(),
        Some(protocol),
    )?)?;
    if target.is_ipv4() {
        socket.set_ttl_v4(hop_limit)?;
        setsockopt(&socket, sockopt::Ipv4RecvErr, &true)?;
    } else {
        socket.set_unicast_hops_v6(hop_limit)?;
        setsockopt(&socket, sockopt::Ipv6RecvErr, &true)?;
    }
    match socket.connect(&target.into()) {
        Err(error) if error.raw_os_error() != Some(libc::EINPROGRESS) => Err(error),
        _ => Ok(socket),
    }
}

/// Waits for any reply to the SYN, which the kernel resends.
async fn handshake(socket: &TcpStream) -> io::Result<Option<Reply>> {
    socket.ready(Interest::WRITABLE | Interest::ERROR).await?;
    let is_refused = socket
        .take_error()?
        .is_some_and(|it| it.kind() == io::ErrorKind::ConnectionRefused);
    let is_reached = is_refused || socket.peer_addr().is_ok();
    Ok(icmp_error(socket).or(is_reached.then_some(Reply::Reached)))
}

/// Pings until any reply arrives.
async fn ping(socket: &UdpSocket, target: IpAddr) -> io::Result<Option<Reply>> {
    loop {
        socket.send(&packet::request(target, 0, 1)).await?;
        if timeout(
            PING_INTERVAL,
            socket.ready(Interest::READABLE | Interest::ERROR),
        )
        .await
        .is_ok()
        {
            let is_reached = socket.try_recv(&mut [0]).is_ok();
            return Ok(icmp_error(socket).or(is_reached.then_some(Reply::Reached)));
        }
    }
}

fn icmp_error(socket: &impl AsRawFd) -> Option<Reply> {
    let (mut data, mut control) = (
        [],
        nix::cmsg_space!(libc::sock_extended_err, libc::sockaddr_in6),
    );
    let message = recvmsg::<()>(
        socket.as_raw_fd(),
        &mut data,
        Some(&mut control),
        MsgFlags::MSG_ERRQUEUE,
    )
    .ok()?;
    message.cmsgs().ok()?.find_map(|it| {
        let (error, from) = match it {
            ControlMessageOwned::Ipv4RecvErr(error, from) => {
                (error, from?.sin_addr.s_addr.to_ne_bytes().into())
            }
            ControlMessageOwned::Ipv6RecvErr(error, from) => {
                (error, from?.sin6_addr.s6_addr.into())
            }
            _ => return None,
        };
        Reply::of_icmp(from, error.ee_type, error.ee_code)
    })
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[tokio::test]
    async fn a_trace_ends_at_an_open_or_a_closed_port_and_sends_no_data() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        for host in [1, 2] {
            let path = trace(&[[127, 0, 0, host].into()], port).await.unwrap();
            assert_eq!(path.replies[&1], Reply::Reached);
            assert!(!path.replies.contains_key(&HOPS_MAX));
        }
        assert_eq!(listener.accept().unwrap().0.read(&mut [0]).unwrap(), 0);
    }
}

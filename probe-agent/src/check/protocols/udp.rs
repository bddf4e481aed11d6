//! UDP checks: a datagram, and a reply to it. Without a reply, an open port looks like a filtered one.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use tokio::io::Interest;
use tokio::net::UdpSocket;
use tokio::time::timeout;
use vigilmon_model::duration;
use vigilmon_model::monitor::UdpSpec;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::trace::address_text;

use crate::check::driver::{Exchange, Session, Target};
use crate::check::failure::{Failure, SystemRoutes};
use crate::check::trace::Phase;
use crate::check::transport::connect;
use crate::check::{failure, protocol};

/// How often the datagram is sent, because it or its reply may be lost.
const ATTEMPTS: u32 = 3;
const DATAGRAM_MAX: usize = 64 * 1024;
/// How many replies are searched for the expected text.
const REPLIES_MAX: usize = 16;

impl Exchange for UdpSpec {
    fn target(&self) -> Target<'_> {
        Target::new(&self.address, &self.options, ReasonCode::ReplyMismatch)
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        let (checker, deadline, trace) = (session.checker, session.deadline, &mut session.trace);
        let host = self.address.host();
        let ips = connect::addresses(host, &self.options, checker, deadline, trace).await?;
        session.waiting_for("a reply");
        session.trace.enter(Phase::FirstByte);
        let interval = session.remaining() / ATTEMPTS;
        let attempt = |server| async move {
            let replied = first_reply(server, self.send.as_bytes(), interval).await;
            replied.map_err(|error| failed(&error, server))
        };
        let (port, trace) = (self.address.port(), &mut session.trace);
        let (socket, reply) = connect::first(ips, port, &checker.addresses, attempt, trace).await?;
        session.trace.leave();
        match self.expect.as_ref().map(|expect| expect.as_bytes()) {
            Some(expect) if !protocol::contains(&reply, expect) => {
                search_further(&socket, expect, &reply, session).await
            }
            Some(_) | None => Ok(()),
        }
    }

    fn hint(&self, code: ReasonCode, _: &Session<'_>) -> Option<&'static str> {
        (code == ReasonCode::Timeout).then_some(
            "UDP servers ignore invalid requests; check --send, and that firewalls allow the port",
        )
    }
}

/// A socket that receives only the datagrams of `server`, and the ICMP errors for its port.
pub(crate) async fn connected_socket(server: SocketAddr) -> io::Result<UdpSocket> {
    let any: IpAddr = match server {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = crate::check::transport::sockets::bind_udp((any, 0).into()).await?;
    socket.connect(server).await?;
    Ok(socket)
}

async fn first_reply(
    server: SocketAddr,
    request: &[u8],
    interval: Duration,
) -> io::Result<(UdpSocket, Vec<u8>)> {
    let socket = connected_socket(server).await?;
    for _ in 1..ATTEMPTS {
        socket.send(request).await?;
        if let Ok(reply) = timeout(interval, receive(&socket)).await {
            return Ok((socket, reply?));
        }
    }
    socket.send(request).await?;
    let reply = receive(&socket).await?;
    Ok((socket, reply))
}

async fn receive(socket: &UdpSocket) -> io::Result<Vec<u8>> {
    // A check that waits needs no buffer.
    socket.ready(Interest::READABLE | Interest::ERROR).await?;
    let mut datagram = vec![0; DATAGRAM_MAX];
    let length = socket.recv(&mut datagram).await?;
    datagram.truncate(length);
    Ok(datagram)
}

/// Searches the datagrams that follow the first, because a response may consist of several.
async fn search_further(
    socket: &UdpSocket,
    expect: &[u8],
    first: &[u8],
    session: &mut Session<'_>,
) -> Result<(), Failure> {
    let mismatch = |within: String| {
        Failure::down(
            ReasonCode::ReplyMismatch,
            protocol::not_found(expect, &within, first),
        )
    };
    session.on_timeout(mismatch(format!(
        "within {}",
        duration::format(session.timeout)
    )));
    for _ in 1..REPLIES_MAX {
        if receive(socket)
            .await
            .is_ok_and(|reply| protocol::contains(&reply, expect))
        {
            return Ok(());
        }
    }
    Err(mismatch(format!("in the first {REPLIES_MAX} replies")))
}

fn failed(error: &io::Error, server: SocketAddr) -> Failure {
    if error.kind() != io::ErrorKind::ConnectionRefused {
        return failure::connect(error, server, &SystemRoutes);
    }
    let text = format!(
        "{} refused the datagram (ICMP port unreachable)",
        address_text(server)
    );
    Failure::down(ReasonCode::UdpRefused, text)
}

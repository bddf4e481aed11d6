//! Ping checks: sends ICMP echo requests to one address and evaluates the replies.
//!
//! The agent uses ICMP datagram sockets if `net.ipv4.ping_group_range` allows them, and otherwise
//! raw sockets, which require `CAP_NET_RAW`. They are opened once at startup. An agent that can
//! open neither does not offer ping checks, instead of reporting hosts as down.
//!
//! All checks share the sockets and one sequence counter. The kernel chooses the identifier of a
//! datagram socket, so two monitors of one host could otherwise receive each other's replies.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use surge_ping::{Client, Config, ICMP, IcmpPacket, PingIdentifier, PingSequence, SurgeError};
use tokio::time::Instant;
use tracing::{debug, info};
use vigilmon_model::duration;
use vigilmon_model::monitor::{PingSpec, ping};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::plural::counted;
use vigilmon_model::result::Phases;
use vigilmon_runtime::{clock, random};

use crate::check::failure::{Failure, SystemRoutes};
use crate::check::pause::RunResult;
use crate::check::trace::Trace;
use crate::check::transport::connect;
use crate::check::{Checker, failure, pause};
use crate::probe::Checked;

/// The time between two packets: the shortest that `ping` allows ordinary users.
const GAP: Duration = Duration::from_millis(200);
/// The minimum wait for outstanding replies after the last packet, once any reply has arrived. As
/// in `ping`, it grows with the round-trip time.
const LAST_WAIT: Duration = Duration::from_secs(1);
/// The same payload size as `ping`, which firewalls expect.
const PAYLOAD: [u8; 56] = [0; 56];

pub(crate) struct Sockets {
    v4: Option<Client>,
    v6: Option<Client>,
    /// Distinguishes this process's replies from those of others on a raw socket.
    identifier: PingIdentifier,
    next: AtomicU16,
}

impl Sockets {
    /// Opens the permitted sockets. Call this on the runtime that runs the checks.
    pub(crate) fn open() -> Self {
        let open = |kind| {
            let client = Client::new(&Config::builder().kind(kind).build());
            let log_error =
                |error: &std::io::Error| debug!(?kind, %error, "cannot open an ICMP socket");
            client.inspect_err(log_error).ok()
        };
        let sockets = Self {
            v4: open(ICMP::V4),
            v6: open(ICMP::V6),
            identifier: PingIdentifier(u16::from_be_bytes(random::bytes())),
            next: AtomicU16::new(0),
        };
        if !sockets.are_open() {
            info!(
                "ping checks are disabled: they require net.ipv4.ping_group_range or CAP_NET_RAW"
            );
        }
        sockets
    }

    /// Whether at least one socket is open.
    pub(crate) const fn are_open(&self) -> bool {
        self.v4.is_some() || self.v6.is_some()
    }

    /// Sends one packet and waits for its reply, without a timeout.
    async fn round_trip(&self, ip: IpAddr) -> Result<Duration, Failure> {
        /// Longer than any check.
        const FOREVER: Duration = Duration::from_secs(31 * 86_400);
        let (client, family) = match ip {
            IpAddr::V4(_) => (&self.v4, "IPv4"),
            IpAddr::V6(_) => (&self.v6, "IPv6"),
        };
        let Some(client) = client else {
            let text = format!("the agent cannot send pings over {family}");
            return Err(Failure::inconclusive(ReasonCode::AgentRoute, text));
        };
        let mut pinger = client.pinger(ip, self.identifier).await;
        pinger.timeout(FOREVER);
        loop {
            let sequence = PingSequence(self.next.fetch_add(1, Ordering::Relaxed));
            return match pinger.ping(sequence, &PAYLOAD).await {
                Ok((packet, took)) if is_reply(&packet) => Ok(took),
                Ok(_) => {
                    let text = format!("a router reported that {ip} is unreachable");
                    Err(Failure::down(ReasonCode::TcpUnreachable, text))
                }
                // The sequence number wrapped around, and an earlier request with it is still
                // pending.
                Err(SurgeError::IdenticalRequests { .. }) => continue,
                Err(SurgeError::IOError(error)) => {
                    let address = SocketAddr::new(ip, 0);
                    Err(failure::connect(&error, address, &SystemRoutes))
                }
                Err(error) => {
                    let text = format!("the agent could not send a ping: {error}");
                    Err(Failure::inconclusive(ReasonCode::AgentOverload, text))
                }
            };
        }
    }
}

impl fmt::Debug for Sockets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sockets")
            .field("v4", &self.v4.is_some())
            .field("v6", &self.v6.is_some())
            .finish_non_exhaustive()
    }
}

/// Whether the packet is an echo reply, as opposed to a router's error message.
fn is_reply(packet: &IcmpPacket) -> bool {
    /// The types of echo replies (RFC 792; RFC 4443, section 4.2).
    const V4: u8 = 0;
    const V6: u8 = 129;
    match packet {
        IcmpPacket::V4(packet) => packet.get_icmp_type().0 == V4,
        IcmpPacket::V6(packet) => packet.get_icmpv6_type().0 == V6,
    }
}

pub(crate) async fn check(checker: &Checker, spec: &PingSpec, timeout: Duration) -> Checked {
    let deadline = clock::by_timers() + timeout;
    let mut trace = Trace::begin();
    // Outside the future, so that received replies still count after a timeout.
    let mut round_trips = Vec::with_capacity(spec.packets.into());
    let pings = Box::pin(send_pings(
        checker,
        spec,
        deadline,
        &mut trace,
        &mut round_trips,
    ));
    let ran = pause::until(deadline, checker.limits.stall_threshold, pings).await;
    let on_timeout = || match (&round_trips[..], trace.address) {
        ([], None) => None,
        ([], Some(_)) => {
            let (timeout, packets) = (duration::format(timeout), counted(spec.packets, "packet"));
            let text = format!("timeout after {timeout} without a reply to {packets}");
            Some(Err(Failure::down(ReasonCode::Timeout, text)))
        }
        ([_, ..], _) => Some(Ok(())),
    };
    let ran = RunResult {
        done: ran.done.or_else(on_timeout),
        ..ran
    };
    match trace.conclude(ran, timeout) {
        Ok(()) => Checked {
            took: Some(ping::mean(&round_trips)),
            // A ping has no phases.
            phases: Phases::default(),
            ..trace.to_checked(spec.judge(&round_trips))
        },
        Err(checked) => *checked,
    }
}

/// Sends the packets and records the round-trip times. Multiple addresses are raced like
/// connections, and the first to reply is used.
async fn send_pings(
    checker: &Checker,
    spec: &PingSpec,
    deadline: Instant,
    trace: &mut Trace,
    round_trips: &mut Vec<Duration>,
) -> Result<(), Failure> {
    let left = deadline.saturating_duration_since(clock::by_timers());
    // Send all packets in the first half of the timeout, to leave time for the last reply.
    let gap = GAP.min(left / 2 / u32::from(spec.packets));
    let ips = connect::addresses(spec.host.host(), &spec.options, checker, deadline, trace).await?;
    let pings = |address: SocketAddr| async move {
        // Each address has its own start time.
        let last_sent = clock::by_timers() + gap * u32::from(spec.packets - 1);
        let ping = move |index: u8| async move {
            tokio::time::sleep(gap * u32::from(index)).await;
            checker.pings.round_trip(address.ip()).await
        };
        let mut pings: FuturesUnordered<_> = (0..spec.packets).map(ping).collect();
        let mut ended = pings.next().await;
        while let Some(Err(_)) = ended
            && !pings.is_empty()
        {
            ended = pings.next().await;
        }
        ended
            .expect("at least one packet is sent")
            .map(|took| (pings, took, last_sent))
    };
    let (mut pings, first, last_sent) =
        connect::first(ips, 0, &checker.addresses, pings, trace).await?;
    round_trips.push(first);
    loop {
        let longest = round_trips.iter().max().copied().unwrap_or_default();
        let end = last_sent + LAST_WAIT.max(2 * longest);
        match tokio::time::timeout_at(end, pings.next()).await {
            Ok(Some(Ok(took))) => round_trips.push(took),
            // That packet is lost.
            Ok(Some(Err(_))) => {}
            Ok(None) | Err(_) => return Ok(()),
        }
    }
}

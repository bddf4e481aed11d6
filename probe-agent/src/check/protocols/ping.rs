//! Ping checks: sends ICMP echo requests to one address and evaluates the replies.
//!
//! Each check has its own ICMP identifier, so a router's stale NAT entry does not outlive it.

pub(crate) mod packet;
mod raw;
mod socket;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use vigilmon_model::duration;
use vigilmon_model::monitor::{PingSpec, ping};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::plural::pluralize;
use vigilmon_model::result::Phases;
use vigilmon_runtime::{clock, random};

use self::socket::Socket;
pub(crate) use self::socket::Sockets;
use crate::check::failure::{Failure, SystemRoutes};
use crate::check::pause::RunResult;
use crate::check::trace::Trace;
use crate::check::transport::connect;
use crate::check::{Checker, failure, pause};
use crate::probe::CheckOutput;

/// The time between two packets: the shortest that `ping` allows ordinary users.
const GAP: Duration = Duration::from_millis(200);
/// The minimum wait for outstanding replies after the last packet, once any reply has arrived. As
/// in `ping`, it grows with the round-trip time.
const LAST_WAIT: Duration = Duration::from_secs(1);

pub(crate) async fn check(checker: &Checker, spec: &PingSpec, timeout: Duration) -> CheckOutput {
    let deadline = clock::tokio_now() + timeout;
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
            let (timeout, packets) = (duration::format(timeout), pluralize(spec.packets, "packet"));
            let text = format!("timeout after {timeout} without a reply to {packets}");
            Some(Err(Failure::down(ReasonCode::Timeout, text)))
        }
        ([_, ..], _) => Some(Ok(())),
    };
    let mut ran = RunResult {
        done: ran.done.or_else(on_timeout),
        ..ran
    };
    let stall = ran.take_stall_of_response();
    let checked = match trace.conclude(ran, timeout) {
        Ok(()) => CheckOutput {
            duration: Some(ping::mean(&round_trips)),
            // A ping has no phases.
            phases: Phases::default(),
            ..trace.to_checked(spec.evaluate(&round_trips))
        },
        Err(checked) => *checked,
    };
    trace.unless_stalled(checked, stall)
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
    let left = deadline.saturating_duration_since(clock::tokio_now());
    // Send all packets in the first half of the timeout, to leave time for the last reply.
    let gap = GAP.min(left / 2 / u32::from(spec.packets));
    let ips = connect::addresses(spec.host.host(), &spec.options, checker, deadline, trace).await?;
    let attempt = |address: SocketAddr| async move {
        let mut series = Series::new(&checker.pings, address.ip(), spec.packets, gap)?;
        match series.next_reply().await? {
            Some(duration) => Ok((series, duration)),
            None => Err(series.last_error.expect("at least one packet has failed")),
        }
    };
    let (mut series, first) = connect::first(ips, 0, &checker.addresses, attempt, trace).await?;
    round_trips.push(first);
    let last_sent = series.due(series.packets - 1);
    loop {
        let longest = round_trips.iter().max().copied().unwrap_or_default();
        let end = last_sent + LAST_WAIT.max(2 * longest);
        let reply = timeout_at(end, series.next_reply()).await;
        match reply.unwrap_or(Ok(None))? {
            Some(duration) => round_trips.push(duration),
            None => return Ok(()),
        }
    }
}

/// The packets of one check to one address.
struct Series<'a> {
    socket: Socket<'a>,
    ip: IpAddr,
    packets: usize,
    start: Instant,
    gap: Duration,
    /// Random, so that a late reply to the previous owner of the identifier does not count.
    first_sequence: u16,
    /// When each packet was sent, until it is answered or fails.
    pending: Vec<Option<Instant>>,
    last_error: Option<Failure>,
}

impl<'a> Series<'a> {
    fn new(sockets: &'a Sockets, ip: IpAddr, packets: u8, gap: Duration) -> Result<Self, Failure> {
        Ok(Self {
            socket: sockets.for_check(ip)?,
            ip,
            packets: packets.into(),
            start: clock::tokio_now(),
            gap,
            first_sequence: u16::from_be_bytes(random::bytes()),
            pending: Vec::with_capacity(packets.into()),
            last_error: None,
        })
    }

    fn due(&self, index: usize) -> Instant {
        self.start + self.gap * index as u32
    }

    /// Sends packets as they become due, and returns the next round-trip time, or `None` once no
    /// packet is left. It fails only through a fault of the agent, and is cancel-safe.
    async fn next_reply(&mut self) -> Result<Option<Duration>, Failure> {
        loop {
            let sent = self.pending.len();
            let response = match (sent < self.packets).then(|| self.due(sent)) {
                Some(due) if due <= clock::tokio_now() => {
                    self.send()?;
                    continue;
                }
                Some(due) => match timeout_at(due, self.socket.receive()).await {
                    Ok(response) => response,
                    Err(_) => continue,
                },
                None if self.pending.iter().all(Option::is_none) => return Ok(None),
                None => self.socket.receive().await,
            };
            let response = response.map_err(|error| agent_fault("receive", &error))?;
            let index = usize::from(response.sequence.wrapping_sub(self.first_sequence));
            let pending = self.pending.get_mut(index);
            let pending = pending.filter(|_| response.target == self.ip);
            match pending.and_then(Option::take) {
                Some(sent_at) if response.is_reply => return Ok(Some(response.at - sent_at)),
                Some(_) => {
                    let text = format!("a router reported that {} is unreachable", self.ip);
                    self.last_error = Some(Failure::down(ReasonCode::TcpUnreachable, text));
                }
                // A duplicate, or a response to another check.
                None => {}
            }
        }
    }

    /// A packet that the agent's host could not send is no evidence of packet loss.
    fn send(&mut self) -> Result<(), Failure> {
        let sequence = self.first_sequence.wrapping_add(self.pending.len() as u16);
        let now = clock::tokio_now();
        let sent = self.socket.send(self.ip, sequence);
        self.pending.push(sent.is_ok().then_some(now));
        let failure = match sent {
            Ok(()) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => agent_fault("send", &error),
            Err(error) => failure::connect(&error, SocketAddr::new(self.ip, 0), &SystemRoutes),
        };
        if !failure.outcome.is_down() {
            return Err(failure);
        }
        self.last_error = Some(failure);
        Ok(())
    }
}

fn agent_fault(verb: &str, error: &io::Error) -> Failure {
    let text = format!("the agent could not {verb} a ping: {error}");
    Failure::inconclusive(ReasonCode::AgentOverload, text)
}

//! The event loop of one agent session, which drives [`CoordinatorEnd`].
//!
//! `select` waits for the next event. `apply` passes it to the state machine and performs the
//! effects. Batches are submitted to the engine in order, several can be in flight, and one
//! acknowledgment covers all that have become durable.

use std::future::ready;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{BoxFuture, Either, FutureExt};
use futures_util::stream::{FuturesOrdered, StreamExt};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};
use vigilmon_api::api::access::agent::{
    AgentAccess, AgentTokenRecord, CommandError, ConnectingAgent, SESSION_QUEUE, ToAgent,
};
use vigilmon_common::fleet::skew::Reading;
use vigilmon_common::id::{AgentId, SessionId};
use vigilmon_common::name::Region;
use vigilmon_common::result::CheckResult;
use vigilmon_common::session::admission;
use vigilmon_common::session::assignment::Snapshot;
use vigilmon_common::session::coordinator::{
    Admitted, Closed, CoordinatorEnd, Effect, Input, ResultValidator,
};
use vigilmon_common::session::messages::{
    AgentMessage, CloseReason, CoordinatorMessage, Gap, Hello,
};
use vigilmon_proto::convert::session::{agent_message_from_wire, coordinator_message_to_wire};
use vigilmon_proto::v1;
use vigilmon_runtime::clock::{ClockSteps, SharedClock};
use vigilmon_runtime::{fault, random};

use super::{LiveSession, Service, first_message, malformed, rejection_status};
use crate::grpc::error;

/// Maximum number of unstored batches per agent. At the limit, the stream is not read.
const IN_FLIGHT_BATCHES_MAX: usize = 64;
/// How long a write may block before the agent counts as disconnected.
const WRITE_WAIT: Duration = Duration::from_secs(10);
/// How long shutdown waits to acknowledge the results already received.
const DRAIN_WAIT: Duration = Duration::from_secs(2);
/// The minimum time between a session's warnings about gaps. A stalled agent reports one gap per monitor.
const GAP_WARNING_INTERVAL: Duration = Duration::from_secs(60);

type Outbound = mpsc::Sender<Result<v1::CoordinatorMessage, Status>>;
type InFlightBatch = Either<std::future::Ready<Stored>, BoxFuture<'static, Stored>>;
/// The sequence number of the last result of a stored batch.
type Stored = Result<u64, CommandError>;

/// Serves one session until it ends, and reports any error to the agent.
pub(super) async fn serve(
    service: Arc<Service>,
    token: AgentTokenRecord,
    peer: Option<IpAddr>,
    is_remote: bool,
    mut inbound: Streaming<v1::AgentMessage>,
    out: Outbound,
) {
    let served = async {
        let hello = hello(&service, &mut inbound).await?;
        let (session, effects) =
            Session::open(&service, &token, peer, hello, inbound, out.clone()).await?;
        let (agent, id) = (session.agent, session.id);
        let access = session.access.clone();
        let ended = session.run(effects, is_remote).await;
        service.live.lock().remove(&id);
        access.disconnect(agent, id).await;
        ended
    };
    if let Err(status) = served.await {
        let peer = peer.map(tracing::field::display);
        tracing::info!(region = %token.region, peer, error = status.message(), "agent session ended");
        // Fails if the agent has disconnected.
        let _ = out.try_send(Err(status));
    }
}

async fn hello(
    service: &Service,
    inbound: &mut Streaming<v1::AgentMessage>,
) -> Result<Hello, Status> {
    let wire = first_message(inbound, "Hello").await?;
    let now = service.access.clock().now();
    let placeholder_id = AgentId::from_bytes([0; 16]);
    match agent_message_from_wire(wire, placeholder_id, now) {
        Ok(AgentMessage::Hello(hello)) => Ok(hello),
        Ok(_) => Err(Status::invalid_argument("the first message must be Hello")),
        Err(invalid) => Err(malformed(&invalid)),
    }
}

struct Session {
    service: Arc<Service>,
    /// Bound to the agent's project.
    access: AgentAccess,
    agent: AgentId,
    id: SessionId,
    region: Region,
    end: CoordinatorEnd,
    steps: ClockSteps,
    inbound: Streaming<v1::AgentMessage>,
    out: Outbound,
    from_engine: mpsc::Receiver<ToAgent>,
    validator_requests: mpsc::Receiver<oneshot::Sender<ResultValidator>>,
    in_flight: FuturesOrdered<InFlightBatch>,
    snapshot: Option<BoxFuture<'static, Result<Snapshot, CommandError>>>,
    stop: CancellationToken,
    /// The monotonic time since which no new input is accepted.
    draining: Option<Duration>,
    gap_log: GapLog,
}

#[expect(
    clippy::large_enum_variant,
    reason = "a box would add an allocation to every message"
)]
enum Event {
    Message(Result<Option<v1::AgentMessage>, Status>),
    Engine(Option<ToAgent>),
    Stored(Stored),
    Snapshot(Result<Snapshot, CommandError>),
    ValidatorRequest(oneshot::Sender<ResultValidator>),
    Time,
    Stop,
    Disconnected,
}

impl Session {
    async fn open(
        service: &Arc<Service>,
        token: &AgentTokenRecord,
        peer: Option<IpAddr>,
        hello: Hello,
        inbound: Streaming<v1::AgentMessage>,
        out: Outbound,
    ) -> Result<(Self, Vec<Effect>), Status> {
        let protocol = admission::check(&hello, &token.region).map_err(|r| rejection_status(&r))?;
        admission::check_name(&hello.name, token.agent_name.as_ref())
            .map_err(|r| rejection_status(&r))?;
        let clock = service.access.clock();
        let steps = ClockSteps::new(Arc::clone(clock));
        let (at, bytes) = random::for_id(clock.now());
        let connecting = ConnectingAgent {
            token: token.id,
            name: hello.name.clone(),
            region: hello.region.clone(),
            boot: hello.boot,
            build: hello.build.clone(),
            capabilities: hello.capabilities.clone(),
            session: SessionId::new(at, bytes),
        };
        let (agent, id) = (connecting.agent(), connecting.session);
        let admitted = service.fences.lock().admit(agent, hello.boot);
        admitted.map_err(|r| rejection_status(&r))?;
        let (to_session, from_engine) = mpsc::channel(SESSION_QUEUE);
        let access = service.access.for_token(token);
        let assignment = tokio::select! {
            connected = access.connect(connecting, peer, to_session) => connected,
            () = out.closed() => {
                drop(from_engine);
                // The engine may already be opening the session.
                access.disconnect(agent, id).await;
                return Err(Status::cancelled("the agent stopped waiting for its session"));
            }
        };
        let assignment = assignment.map_err(|failure| match failure {
            // The agent or its token was revoked. Agents log only the message, not the hint.
            CommandError::Rejected { message, hint } => {
                error::denied(format!("{message}; {hint}"), "")
            }
            other => error::status(other),
        })?;
        service.access.forget_removed(&mut service.fences.lock());
        let (validator_sender, validator_requests) = mpsc::channel(1);
        let live = LiveSession {
            agent,
            token: token.id,
            validator_requests: validator_sender,
        };
        service.live.lock().insert(id, live);
        let mut effects = Vec::new();
        let admitted = Admitted {
            agent,
            session: id,
            protocol,
            assignment,
        };
        let end = CoordinatorEnd::open(&hello, admitted, clock.now(), &mut effects);
        let session = Self {
            service: Arc::clone(service),
            access,
            agent,
            id,
            region: hello.region,
            end,
            steps,
            inbound,
            out,
            from_engine,
            validator_requests,
            in_flight: FuturesOrdered::new(),
            snapshot: None,
            stop: service.tasks.stop_token(),
            draining: None,
            gap_log: GapLog::default(),
        };
        Ok((session, effects))
    }

    fn clock(&self) -> &SharedClock {
        self.service.access.clock()
    }

    async fn run(mut self, mut effects: Vec<Effect>, is_remote: bool) -> Result<(), Status> {
        if self.perform(&mut effects).await?.is_break() {
            return Ok(());
        }
        loop {
            let event = self.select().await;
            if is_remote && matches!(event, Event::Message(Ok(Some(_)))) {
                self.service.remote_messages.fetch_add(1, Ordering::Relaxed);
            }
            if self.apply(event, &mut effects).await?.is_break() {
                return Ok(());
            }
        }
    }

    async fn select(&mut self) -> Event {
        let is_accepting = self.draining.is_none();
        let reads = is_accepting && self.in_flight.len() < IN_FLIGHT_BATCHES_MAX;
        let wait = self.next_wake();
        tokio::select! {
            // Engine messages come first: once the engine has closed the session, the agent's
            // queued messages must be ignored.
            biased;
            message = self.from_engine.recv(), if is_accepting => Event::Engine(message),
            Some(stored) = self.in_flight.next() => Event::Stored(stored),
            message = self.inbound.message(), if reads => Event::Message(message),
            fetched = fetched(&mut self.snapshot) => Event::Snapshot(fetched),
            Some(reply) = self.validator_requests.recv() => Event::ValidatorRequest(reply),
            () = self.stop.cancelled(), if is_accepting => Event::Stop,
            () = self.out.closed() => Event::Disconnected,
            () = tokio::time::sleep(wait) => Event::Time,
        }
    }

    fn next_wake(&self) -> Duration {
        let now = self.clock().now();
        let due = self.end.next_wake().map_or(WRITE_WAIT, |at| at.since(now));
        let drained = self.draining.map(|since| {
            let over = since + DRAIN_WAIT;
            over.saturating_sub(self.clock().monotonic())
        });
        drained.map_or(due, |left| left.min(due))
    }

    async fn apply(
        &mut self,
        event: Event,
        effects: &mut Vec<Effect>,
    ) -> Result<ControlFlow<()>, Status> {
        let (now, stepped) = self.steps.now();
        if let Some(by_millis) = stepped {
            self.end.clock_stepped(by_millis);
        }
        let input = match event {
            Event::Message(Ok(Some(wire))) => {
                let message = agent_message_from_wire(wire, self.agent, now);
                let message = message.map_err(|invalid| malformed(&invalid))?;
                if let AgentMessage::Keepalive(keepalive) = &message {
                    let reading = Reading::of(keepalive, now);
                    self.access.record_agent_clock(self.agent, reading);
                }
                Input::Received(message)
            }
            Event::Message(Ok(None)) | Event::Disconnected => return Ok(ControlFlow::Break(())),
            Event::Message(Err(status)) => return Err(status),
            Event::Engine(Some(to_agent)) => self.input_from_engine(to_agent),
            Event::Engine(None) => {
                return Err(Status::aborted(
                    "this session was replaced by a newer one, or was too slow",
                ));
            }
            Event::Stored(stored) => self.durable(stored)?,
            Event::Snapshot(snapshot) => {
                self.snapshot = None;
                Input::Snapshot(snapshot.map_err(error::status)?)
            }
            Event::ValidatorRequest(request) => {
                // The backfill may have ended.
                let _ = request.send(self.end.validator().clone());
                return Ok(ControlFlow::Continue(()));
            }
            Event::Stop => self.drain(),
            Event::Time => Input::Tick,
        };
        self.end.on(input, now, effects);
        if self.perform(effects).await?.is_break() || self.is_drained() {
            return Ok(ControlFlow::Break(()));
        }
        Ok(ControlFlow::Continue(()))
    }

    fn input_from_engine(&mut self, to_agent: ToAgent) -> Input {
        match to_agent {
            ToAgent::Delta(delta) => Input::Delta(delta),
            ToAgent::CheckNow(request) => Input::CheckNow(request),
            ToAgent::RequestSummary(monitors) => Input::RequestSummary(monitors),
            ToAgent::Close(CloseReason::Drain) => self.drain(),
            ToAgent::Close(cause) => Input::Leave(cause),
        }
    }

    /// Coalesces the acknowledgment of this batch with those of later stored batches.
    fn durable(&mut self, stored: Stored) -> Result<Input, Status> {
        let mut seq = stored.map_err(error::status)?;
        while let Some(Some(next)) = self.in_flight.next().now_or_never() {
            seq = next.map_err(error::status)?;
        }
        fault::point("before-ack");
        Ok(Input::Durable(seq))
    }

    fn drain(&mut self) -> Input {
        self.draining.get_or_insert(self.clock().monotonic());
        Input::Leave(CloseReason::Drain)
    }

    fn is_drained(&self) -> bool {
        self.draining.is_some_and(|since| {
            self.end.is_settled() || self.clock().monotonic() >= since + DRAIN_WAIT
        })
    }

    async fn perform(&mut self, effects: &mut Vec<Effect>) -> Result<ControlFlow<()>, Status> {
        let access = &self.access;
        for effect in effects.drain(..) {
            match effect {
                Effect::Send(message) => send(&self.out, &message).await?,
                Effect::Results { results, seq } => {
                    let pending = submit_results(&self.service, &self.region, results, seq).await?;
                    self.in_flight.push_back(pending);
                }
                Effect::Summary(entries) => {
                    let submitted = access.summary(self.agent, entries).await;
                    submitted.map_err(error::status)?;
                }
                Effect::AddressReport(report) => {
                    let submitted = access.report_address(self.agent, report).await;
                    submitted.map_err(error::status)?;
                }
                Effect::Rejected(rejects) => {
                    access.record_agent_status(self.agent, None, Some(rejects))
                }
                Effect::Health(health) => {
                    access.record_agent_status(self.agent, Some(health), None)
                }
                Effect::Gap(gap) => {
                    let now = self.clock().monotonic();
                    self.gap_log.log(self.agent, &gap, now);
                }
                Effect::CheckResponse { nonce, response } => {
                    access.deliver_result(nonce, response.map(|r| *r))
                }
                Effect::WantSnapshot => {
                    let (access, agent) = (access.clone(), self.agent);
                    let fetch = async move { access.snapshot(agent).await };
                    self.snapshot = Some(fetch.boxed());
                }
                Effect::ClockOff(Some(by_millis)) => {
                    tracing::warn!(agent = %self.agent, by_millis, "agent clock is skewed");
                }
                Effect::ClockOff(None) => {
                    tracing::info!(agent = %self.agent, "agent clock is back in sync");
                }
                Effect::Close(cause) => return closed(cause),
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

#[derive(Default)]
struct GapLog {
    /// The monotonic time before which gaps are logged only at `debug`.
    next_warning: Duration,
}

impl GapLog {
    fn log(&mut self, agent: AgentId, gap: &Gap, now: Duration) {
        if self.warning_due(now) {
            tracing::warn!(
                %agent, monitor = %gap.monitor, reason = gap.reason.as_str(),
                from = %gap.from, to = %gap.to, count = gap.count, "scheduled checks have no result"
            );
        } else {
            tracing::debug!(
                %agent, monitor = %gap.monitor, reason = gap.reason.as_str(),
                from = %gap.from, to = %gap.to, count = gap.count, "scheduled checks have no result"
            );
        }
    }

    /// Returns whether a warning is due, and if so schedules the next.
    fn warning_due(&mut self, now: Duration) -> bool {
        let due = self.next_warning <= now;
        if due {
            self.next_warning = now + GAP_WARNING_INTERVAL;
        }
        due
    }
}

/// Submits results to the engine. The returned future completes when they are durable.
async fn submit_results(
    service: &Service,
    region: &Region,
    results: Vec<CheckResult>,
    seq: u64,
) -> Result<InFlightBatch, Status> {
    if results.is_empty() {
        return Ok(Either::Left(ready(Ok(seq))));
    }
    let pending = service.access.results(region, results).await;
    let pending = pending.map_err(error::status)?;
    let durable = async move { pending.durable().await.map(|()| seq) };
    Ok(Either::Right(durable.boxed()))
}

async fn send(out: &Outbound, message: &CoordinatorMessage) -> Result<(), Status> {
    let wire = coordinator_message_to_wire(message);
    let sent = tokio::time::timeout(WRITE_WAIT, out.send(Ok(wire))).await;
    match sent {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) => Err(Status::cancelled("the agent disconnected")),
        Err(_) => Err(Status::deadline_exceeded(
            "the agent is not reading from the stream",
        )),
    }
}

/// Waits for the snapshot that is being fetched, or forever if there is none.
async fn fetched(
    snapshot: &mut Option<BoxFuture<'static, Result<Snapshot, CommandError>>>,
) -> Result<Snapshot, CommandError> {
    match snapshot {
        Some(fetch) => fetch.await,
        None => std::future::pending().await,
    }
}

fn closed(cause: Closed) -> Result<ControlFlow<()>, Status> {
    match cause {
        // `GoAway` has already given the reason.
        Closed::Left(_) => Ok(ControlFlow::Break(())),
        Closed::Silent => Err(Status::deadline_exceeded(cause.to_string())),
        Closed::OutOfOrder { .. } | Closed::BeyondCredits | Closed::SecondHello => {
            Err(Status::invalid_argument(cause.to_string()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grpc::agent::{MONITORS_MAX, SESSION_OUT_QUEUE, SNAPSHOT_PART};

    #[tokio::test(start_paused = true)]
    async fn the_largest_snapshot_is_queued_without_waiting_for_the_agent() {
        let (out, _unread) = mpsc::channel(SESSION_OUT_QUEUE);
        let part = CoordinatorMessage::SnapshotPart(Vec::new());
        // `Welcome`, `SnapshotBegin` and `SnapshotEnd` also take one slot each.
        for _ in 0..MONITORS_MAX.div_ceil(SNAPSHOT_PART) + 3 {
            send(&out, &part).await.unwrap();
        }
    }

    #[test]
    fn one_gap_per_minute_is_a_warning() {
        let mut log = GapLog::default();
        let due = [0, 0, 59, 60, 61].map(|second| log.warning_due(Duration::from_secs(second)));
        assert_eq!(due, [true, false, false, true, false]);
    }
}

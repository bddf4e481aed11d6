//! Runs the session and backfill streams, each in a task that ends when its handle is dropped.

use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};
use vigilmon_model::id::SessionId;
use vigilmon_model::session::coordinator::CREDITS;
use vigilmon_model::session::messages::{Ack, CoordinatorMessage};
use vigilmon_proto::convert::session::{ack_from_wire, coordinator_message_from_wire};
use vigilmon_proto::proxy::ProxyError;
use vigilmon_proto::v1;
use vigilmon_proto::v1::agent_service_client::AgentServiceClient;
use vigilmon_runtime::supervisor::{Policy, Supervisor};

use super::dial::DialTarget;

/// The capacity of the send queue. Half is for results, because each credit can be one message. The rest
/// holds the gaps in flight and the largest vote summary. A stream whose queue fills up is broken.
const OUTBOUND_MAX: usize = 2 * CREDITS as usize;

/// A stream event for the runner.
#[derive(Debug)]
pub(crate) struct Event {
    /// The stream's number.
    pub(crate) stream: u64,
    pub(crate) kind: StreamEventKind,
}

#[derive(Debug)]
pub(crate) enum StreamEventKind {
    /// The coordinator was reached; the session may begin.
    Opened(AgentServiceClient<Channel>),
    Received(Box<CoordinatorMessage>),
    /// The session's stream ended.
    Ended {
        /// Decides how soon to retry, and whether to keep the saved assignment.
        cause: Cause,
        /// A human-readable description.
        error: String,
    },
    /// The coordinator acknowledged backfilled results.
    BackfillAcked(Ack),
    /// The backfill stream ended with this error.
    BackfillEnded(String),
}

/// Why a stream ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Cause {
    /// The connection failed or was closed.
    Connection,
    /// The server cannot process this agent's messages, which says nothing about the token.
    Protocol,
    /// The token is invalid, or does not permit this agent.
    Token,
}

/// The session stream. Dropping it cancels the stream immediately.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) stream: u64,
    pub(crate) coordinator: String,
    target: DialTarget,
    client: Option<AgentServiceClient<Channel>>,
    outbound: Option<mpsc::Sender<v1::AgentMessage>>,
    end: CancellationToken,
    _cancel_on_drop: DropGuard,
}

/// The backfill stream. Dropping it cancels the stream immediately.
#[derive(Debug)]
pub(crate) struct Backfill {
    pub(crate) stream: u64,
    outbound: mpsc::Sender<v1::BackfillMessage>,
    end: DropGuard,
}

/// The send queue is full, so the stream is considered broken.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct QueueFull;

impl Connection {
    /// Spawns a task that connects and runs the session stream.
    pub(crate) fn open(
        stream: u64,
        target: DialTarget,
        events: mpsc::Sender<Event>,
        supervisor: &Supervisor,
    ) -> Self {
        let (outbound, messages) = mpsc::channel(OUTBOUND_MAX);
        let cancel = CancellationToken::new();
        let connection = Self {
            stream,
            coordinator: target.name(),
            target: target.clone(),
            client: None,
            outbound: Some(outbound),
            end: cancel.clone(),
            _cancel_on_drop: cancel.clone().drop_guard(),
        };
        supervisor.spawn("agent session", Policy::BestEffort, async move {
            let reporter = Reporter { stream, events };
            let ran = cancel.run_until_cancelled(session(&target, messages, &reporter));
            if let Some(End { cause, error }) = ran.await {
                reporter.send(StreamEventKind::Ended { cause, error }).await;
            }
            Ok(())
        });
        connection
    }

    pub(crate) fn opened(&mut self, client: AgentServiceClient<Channel>) {
        self.client = Some(client);
    }

    pub(crate) fn send(&self, message: v1::AgentMessage) -> Result<(), QueueFull> {
        match &self.outbound {
            Some(outbound) => enqueue(outbound, message),
            None => Ok(()),
        }
    }

    /// Closes the sending side. Queued messages are still sent.
    pub(crate) fn finish(&mut self) {
        self.outbound = None;
    }

    /// Opens the backfill stream on the same connection.
    pub(crate) fn backfill(
        &self,
        stream: u64,
        session: SessionId,
        events: mpsc::Sender<Event>,
        supervisor: &Supervisor,
    ) -> Option<Backfill> {
        let client = self.client.clone()?;
        let target = self.target.clone();
        let (outbound, messages) = mpsc::channel(OUTBOUND_MAX);
        let cancel = self.end.child_token();
        let backfill = Backfill {
            stream,
            outbound,
            end: cancel.clone().drop_guard(),
        };
        let open = v1::BackfillOpen {
            session: session.as_bytes().to_vec().into(),
        };
        backfill
            .put(v1::backfill_message::Message::Open(open))
            .expect("an empty queue has capacity");
        supervisor.spawn("agent backfill", Policy::BestEffort, async move {
            let reporter = Reporter { stream, events };
            let ran =
                cancel.run_until_cancelled(run_backfill(&target, client, messages, &reporter));
            if let Some(End { error, .. }) = ran.await {
                reporter.send(StreamEventKind::BackfillEnded(error)).await;
            }
            Ok(())
        });
        Some(backfill)
    }
}

impl Backfill {
    pub(crate) fn send(&self, batch: v1::ResultBatch) -> Result<(), QueueFull> {
        self.put(v1::backfill_message::Message::Results(batch))
    }

    /// Closes the sending side, and lets the stream finish without canceling it.
    pub(crate) fn close(self) {
        let _ = self.end.disarm();
    }

    fn put(&self, message: v1::backfill_message::Message) -> Result<(), QueueFull> {
        let message = v1::BackfillMessage {
            message: Some(message),
        };
        enqueue(&self.outbound, message)
    }
}

/// A closed queue is not an error: the stream has ended, and its task reports the actual cause.
fn enqueue<T>(outbound: &mpsc::Sender<T>, message: T) -> Result<(), QueueFull> {
    match outbound.try_send(message) {
        Ok(()) | Err(TrySendError::Closed(_)) => Ok(()),
        Err(TrySendError::Full(_)) => Err(QueueFull),
    }
}

/// Sends one stream's events to the runner.
struct Reporter {
    stream: u64,
    events: mpsc::Sender<Event>,
}

impl Reporter {
    async fn send(&self, kind: StreamEventKind) {
        let stream = self.stream;
        // Sending fails only if the runner has stopped.
        let _ = self.events.send(Event { stream, kind }).await;
    }
}

/// How a stream ended.
struct End {
    cause: Cause,
    error: String,
}

impl End {
    fn connection_error(error: impl Into<String>) -> Self {
        Self {
            cause: Cause::Connection,
            error: error.into(),
        }
    }
}

impl From<Status> for End {
    fn from(status: Status) -> Self {
        // The coordinator did not see this request, so it has not rejected the agent.
        if let Some(error) = ProxyError::from_status(&status) {
            return Self::connection_error(format!("{error}; {}", error.hint()));
        }
        // The codes documented in agent.proto, plus `Unimplemented` from a server without the agent
        // service.
        let cause = match status.code() {
            Code::Unauthenticated | Code::PermissionDenied => Cause::Token,
            Code::FailedPrecondition | Code::InvalidArgument | Code::Unimplemented => {
                Cause::Protocol
            }
            _ => Cause::Connection,
        };
        let error = match status.message() {
            "" => status.code().description().to_owned(),
            message => message.to_owned(),
        };
        Self { cause, error }
    }
}

async fn session(
    target: &DialTarget,
    messages: mpsc::Receiver<v1::AgentMessage>,
    reporter: &Reporter,
) -> End {
    let mut client = match target.open().await {
        Ok(client) => client,
        Err(error) => return End::connection_error(error),
    };
    // Report this first, because the coordinator may not respond until it receives Hello.
    reporter.send(StreamEventKind::Opened(client.clone())).await;
    let request = target.request(ReceiverStream::new(messages));
    let mut inbound = match client.session(request).await {
        Ok(response) => response.into_inner(),
        Err(status) => return status.into(),
    };
    loop {
        let wire = match next(&mut inbound).await {
            Ok(wire) => wire,
            Err(end) => return end,
        };
        match coordinator_message_from_wire(wire) {
            Ok(message) => {
                reporter
                    .send(StreamEventKind::Received(Box::new(message)))
                    .await
            }
            Err(invalid) => return End::connection_error(invalid.to_string()),
        }
    }
}

async fn run_backfill(
    target: &DialTarget,
    mut client: AgentServiceClient<Channel>,
    messages: mpsc::Receiver<v1::BackfillMessage>,
    reporter: &Reporter,
) -> End {
    let request = target.request(ReceiverStream::new(messages));
    let mut acks = match client.backfill(request).await {
        Ok(response) => response.into_inner(),
        Err(status) => return status.into(),
    };
    loop {
        let wire = match next(&mut acks).await {
            Ok(wire) => wire,
            Err(end) => return end,
        };
        match ack_from_wire(wire) {
            Ok(ack) => reporter.send(StreamEventKind::BackfillAcked(ack)).await,
            Err(invalid) => return End::connection_error(invalid.to_string()),
        }
    }
}

async fn next<T>(inbound: &mut Streaming<T>) -> Result<T, End> {
    match inbound.message().await {
        Ok(Some(wire)) => Ok(wire),
        Ok(None) => Err(End::connection_error("the coordinator closed the stream")),
        Err(status) => Err(status.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_http_error_from_a_proxy_is_not_a_rejection() {
        let page = Status::internal(
            "protocol error: received message with invalid compression flag: 60 (valid flags are \
             0 and 1) while receiving response with status: 502 Bad Gateway",
        );
        let empty =
            Status::unimplemented("grpc-status header missing, mapped from HTTP status code 404");
        for (status, expected) in [
            (page, "HTTP 502 Bad Gateway"),
            (empty, "HTTP 404 Not Found"),
        ] {
            let End { cause, error } = status.into();
            assert_eq!(cause, Cause::Connection, "{error}");
            assert!(
                error.starts_with("a proxy") && error.contains(expected),
                "{error}"
            );
        }
    }

    #[test]
    fn only_authentication_and_permission_errors_concern_the_token() {
        for (code, expected) in [
            (Code::Unauthenticated, Cause::Token),
            (Code::PermissionDenied, Cause::Token),
            (Code::FailedPrecondition, Cause::Protocol),
            (Code::InvalidArgument, Cause::Protocol),
            (Code::Unimplemented, Cause::Protocol),
            (Code::Unavailable, Cause::Connection),
        ] {
            assert_eq!(End::from(Status::new(code, "")).cause, expected, "{code}");
        }
    }

    #[test]
    fn a_closed_queue_is_not_reported_as_full() {
        let (outbound, messages) = mpsc::channel(1);
        assert_eq!(enqueue(&outbound, 1), Ok(()));
        assert_eq!(enqueue(&outbound, 2), Err(QueueFull));
        drop(messages);
        assert_eq!(enqueue(&outbound, 3), Ok(()));
    }
}

//! The gRPC agent service, which connects session and backfill streams to the engine.
//!
//! Calls require `authorization: Bearer vta_…`. The token is looked up by its digest, and the
//! agent's ID is derived from its token and name. `stream` drives the protocol logic of
//! [`vigilmon_common::session::coordinator`]. `backfill` writes results only to the history, so
//! they never vote.
//!
//! Response headers are sent without waiting for `Hello`, because both sides would otherwise wait
//! for each other. A rejection is reported as the stream's status.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, Streaming};
use vigilmon_api::api::access::agent::{AgentAccess, AgentTokenRecord};
use vigilmon_common::id::{AgentId, SessionId, TokenId};
use vigilmon_common::session::admission::{Fences, Rejection};
use vigilmon_common::session::agent::MONITORS_MAX;
use vigilmon_common::session::coordinator::{ResultValidator, SNAPSHOT_PART};
use vigilmon_proto::convert::InvalidMessage;
use vigilmon_proto::v1;
use vigilmon_proto::v1::agent_service_server::AgentService;
use vigilmon_runtime::supervisor::{Policy, Supervisor};

use self::rejections::RejectionLog;
use super::error;

mod backfill;
mod rejections;
mod stream;

/// The capacity of a stream's outgoing queue for acknowledgments and other small messages.
const OUT_QUEUE: usize = 256;
/// A session's queue also holds the largest snapshot. A session reads nothing while a write blocks, and
/// on a narrow link the HTTP/2 window can stay closed for longer than the write timeout.
const SESSION_OUT_QUEUE: usize = OUT_QUEUE + MONITORS_MAX.div_ceil(SNAPSHOT_PART);
/// How long the first message of a stream may take.
const FIRST_MESSAGE_WAIT: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub struct AgentSessions {
    inner: Arc<Service>,
}

struct Service {
    access: AgentAccess,
    tasks: Supervisor,
    fences: Mutex<Fences>,
    live: Mutex<HashMap<SessionId, LiveSession>>,
    rejections: RejectionLog,
    remote_messages: AtomicU64,
}

/// The parts of a live session that a backfill needs.
#[derive(Clone)]
struct LiveSession {
    agent: AgentId,
    token: TokenId,
    /// Requests the session's result validator.
    validator_requests: mpsc::Sender<oneshot::Sender<ResultValidator>>,
}

impl AgentSessions {
    /// Creates the service. Sessions run on `tasks`. When those stop, sessions acknowledge the
    /// received results and end.
    #[must_use]
    pub fn new(engine: impl Into<AgentAccess>, tasks: Supervisor) -> Self {
        Self {
            inner: Arc::new(Service {
                access: engine.into(),
                tasks,
                fences: Mutex::default(),
                live: Mutex::default(),
                rejections: RejectionLog::default(),
                remote_messages: AtomicU64::new(0),
            }),
        }
    }

    /// The number of messages that have arrived from other hosts.
    pub(crate) fn remote_messages(&self) -> u64 {
        self.inner.remote_messages.load(Ordering::Relaxed)
    }
}

impl Service {
    fn authenticate<T>(&self, request: &Request<T>) -> Result<AgentTokenRecord, Status> {
        self.token(request.metadata()).inspect_err(|status| {
            let now = self.access.clock().monotonic();
            self.rejections.record(peer(request), status.message(), now);
        })
    }

    fn token(&self, metadata: &MetadataMap) -> Result<AgentTokenRecord, Status> {
        let header = metadata.get("authorization").ok_or_else(|| {
            error::unauthenticated("this call requires `authorization: Bearer vta_…`")
        })?;
        header
            .to_str()
            .ok()
            .and_then(|text| text.split_once(' '))
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"))
            .and_then(|(_, token)| self.access.agent_token(token.trim()))
            .ok_or_else(|| {
                error::unauthenticated(
                    "this agent token is unknown, expired or revoked; if it is not waiting to be \
                     provisioned, create a new one with \
                     `vigilmon agent token add --region R --join`",
                )
            })
    }
}

#[tonic::async_trait]
impl AgentService for AgentSessions {
    type SessionStream = ReceiverStream<Result<v1::CoordinatorMessage, Status>>;
    type BackfillStream = ReceiverStream<Result<v1::Ack, Status>>;

    async fn session(
        &self,
        request: Request<Streaming<v1::AgentMessage>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let token = self.inner.authenticate(&request)?;
        let (out, messages) = mpsc::channel(SESSION_OUT_QUEUE);
        let local = request.local_addr().map(|it| it.ip().to_canonical());
        let (peer, inbound) = (peer(&request), request.into_inner());
        let is_remote = peer != local && peer.is_some_and(|it| !it.is_loopback());
        let serve = stream::serve(
            Arc::clone(&self.inner),
            token,
            peer,
            is_remote,
            inbound,
            out,
        );
        let tasks = &self.inner.tasks;
        tasks.spawn("agent session", Policy::BestEffort, async move {
            serve.await;
            Ok(())
        });
        Ok(Response::new(ReceiverStream::new(messages)))
    }

    async fn backfill(
        &self,
        request: Request<Streaming<v1::BackfillMessage>>,
    ) -> Result<Response<Self::BackfillStream>, Status> {
        let token = self.inner.authenticate(&request)?;
        let (out, acks) = mpsc::channel(OUT_QUEUE);
        let serve = backfill::serve(Arc::clone(&self.inner), token, request.into_inner(), out);
        let tasks = &self.inner.tasks;
        tasks.spawn("agent backfill", Policy::BestEffort, async move {
            serve.await;
            Ok(())
        });
        Ok(Response::new(ReceiverStream::new(acks)))
    }
}

/// The address of the TCP peer. Forwarding headers are ignored, because any client can set them.
fn peer<T>(request: &Request<T>) -> Option<IpAddr> {
    Some(request.remote_addr()?.ip().to_canonical())
}

async fn first_message<T>(inbound: &mut Streaming<T>, expected: &str) -> Result<T, Status> {
    match tokio::time::timeout(FIRST_MESSAGE_WAIT, inbound.message()).await {
        Ok(Ok(Some(message))) => Ok(message),
        Ok(Ok(None)) => Err(Status::cancelled(
            "the stream ended before its first message",
        )),
        Ok(Err(status)) => Err(status),
        Err(_) => Err(Status::deadline_exceeded(format!(
            "{expected} was not received within {}s",
            FIRST_MESSAGE_WAIT.as_secs()
        ))),
    }
}

fn rejection_status(rejection: &Rejection) -> Status {
    match rejection {
        Rejection::WrongRegion { .. } | Rejection::WrongName { .. } => {
            error::denied(rejection.to_string(), "")
        }
        Rejection::NoCommonProtocol { .. } | Rejection::Replaced => {
            Status::failed_precondition(rejection.to_string())
        }
    }
}

fn malformed(invalid: &InvalidMessage) -> Status {
    Status::invalid_argument(invalid.to_string())
}

#[cfg(test)]
mod tests;

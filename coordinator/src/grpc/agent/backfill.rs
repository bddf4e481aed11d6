//! Receives the results that were unacknowledged when a session broke. They are stored and
//! acknowledged but do not vote, because the vote summary already gives the current state.
//!
//! Batches are processed one at a time, so that live results take priority.

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use tonic::{Status, Streaming};
use vigilmon_api::api::access::agent::AgentTokenRecord;
use vigilmon_common::id::SessionId;
use vigilmon_common::name::Region;
use vigilmon_common::session::coordinator::{CREDITS, ResultValidator};
use vigilmon_common::session::messages::{Ack, FIRST_SEQ};
use vigilmon_proto::convert::session::{ack_to_wire, batch_from_wire};
use vigilmon_proto::v1;
use vigilmon_proto::v1::backfill_message::Message;
use vigilmon_runtime::fault;

use super::{Service, first_message, malformed};
use crate::grpc::error;

type Outbound = mpsc::Sender<Result<v1::Ack, Status>>;

/// Serves one backfill until the agent has sent everything, or its session ends.
pub(super) async fn serve(
    service: Arc<Service>,
    token: AgentTokenRecord,
    mut inbound: Streaming<v1::BackfillMessage>,
    out: Outbound,
) {
    if let Err(status) = receive(&service, &token, &mut inbound, &out).await {
        tracing::info!(region = %token.region, error = status.message(), "backfill ended");
        // Fails if the agent has disconnected.
        let _ = out.try_send(Err(status));
    }
}

async fn receive(
    service: &Service,
    token: &AgentTokenRecord,
    inbound: &mut Streaming<v1::BackfillMessage>,
    out: &Outbound,
) -> Result<(), Status> {
    let Some(Message::Open(open)) = first_message(inbound, "BackfillOpen").await?.message else {
        return Err(Status::invalid_argument("the first message must be `open`"));
    };
    let session = open.session.as_ref().try_into().map(SessionId::from_bytes);
    let session = session.map_err(|_| Status::invalid_argument("session: must be 16 bytes"))?;
    let validator = fetch_validator(service, token, session).await?;
    let stop = service.tasks.stop_token();
    let mut next_seq = FIRST_SEQ;
    loop {
        let message = tokio::select! {
            message = inbound.message() => message?,
            () = stop.cancelled() => return Err(Status::unavailable("the coordinator is stopping")),
        };
        let Some(message) = message else {
            return Ok(());
        };
        let Some(Message::Results(batch)) = message.message else {
            return Err(Status::invalid_argument(
                "every message after `open` must be `results`",
            ));
        };
        if !service.access.is_live(validator.agent, session) {
            return Err(session_ended());
        }
        let received = batch.first_seq;
        if received != next_seq {
            let text = format!("expected sequence number {next_seq}, received {received}");
            return Err(Status::invalid_argument(text));
        }
        let ack = store(service, &token.region, &validator, batch).await?;
        next_seq = ack.seq + 1;
        fault::point("before-ack");
        if out.send(Ok(ack_to_wire(&ack))).await.is_err() {
            return Ok(());
        }
    }
}

/// Fetches the result validator from the live session.
async fn fetch_validator(
    service: &Service,
    token: &AgentTokenRecord,
    session: SessionId,
) -> Result<ResultValidator, Status> {
    let live = service
        .live
        .lock()
        .get(&session)
        .cloned()
        .ok_or_else(session_ended)?;
    if live.token != token.id || !service.access.is_live(live.agent, session) {
        return Err(session_ended());
    }
    let (reply, response) = oneshot::channel();
    live.validator_requests
        .send(reply)
        .await
        .map_err(|_| session_ended())?;
    response.await.map_err(|_| session_ended())
}

async fn store(
    service: &Service,
    region: &Region,
    validator: &ResultValidator,
    wire: v1::ResultBatch,
) -> Result<Ack, Status> {
    let now = service.access.clock().now();
    let batch = batch_from_wire(wire, validator.agent, now);
    let batch = batch.map_err(|invalid| malformed(&invalid))?;
    let seq = batch.end_seq() - 1;
    let mut refused = Vec::new();
    let accepts = |monitor| service.access.is_checked_from(monitor, region);
    let usable = validator.usable_for(accepts, batch, now, &mut refused);
    if !usable.is_empty() {
        let stored = service.access.backfill(region, usable).await;
        stored.map_err(error::status)?;
    }
    Ok(Ack {
        seq,
        refused,
        credits: CREDITS,
    })
}

fn session_ended() -> Status {
    Status::failed_precondition("the session for this backfill has ended")
}

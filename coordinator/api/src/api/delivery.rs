//! A channel's deliveries: the delivery log, test notifications and resending.

use std::time::Duration;

use futures_util::future::try_join_all;
use vigilmon_common::incident::Subject;
use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::outbox::{OutboxEntrySubject, Purpose};
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_engine::engine::PendingNotification;
use vigilmon_proto::convert::{duration, timestamp};
use vigilmon_proto::v1;
use vigilmon_store::{DeliveryCursor, DeliveryRecord, DeliveryResult, RejectedRecipientRecord};

use super::{Editor, Object, Result, Viewer, channel, error, page};

/// How long a caller waits for a first attempt: slightly longer than the timeout of a webhook or of
/// one SMTP command.
const FIRST_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(32);
/// The polling interval for that attempt.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How many of a channel's newest deliveries are searched for a new attempt.
const POLL_LIMIT: usize = 50;
/// How many of a channel's newest deliveries are searched for one to resend.
const RESEND_SEARCH_LIMIT: usize = 10_000;
/// The batch size of that search.
const RESEND_SEARCH_BATCH: usize = 500;

/// The result of a first attempt, as responses report it.
struct FirstAttempt {
    delivered: bool,
    detail: String,
}

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListDeliveriesRequest,
) -> Result<v1::ListDeliveriesResponse> {
    let size = page::size(request.page_size)?;
    let position = page::token(&request.page_token, decode_page_token)?;
    let channel = &channel::find(ctx, &request.r#ref)?;
    let waiting = match position {
        None => pending(ctx, channel).await?,
        Some(_) => Vec::new(),
    };
    let before = position.unwrap_or(DeliveryCursor::END);
    let found = ctx.deliveries(channel, before, size + 1).await?;
    let (deliveries, next_page_token) =
        page::fill_with_token(size, &found, attempt_to_wire, encode_page_token);
    Ok(v1::ListDeliveriesResponse {
        deliveries,
        next_page_token,
        waiting: waiting.iter().map(waiting_to_wire).collect(),
    })
}

/// The notifications that a channel is still to receive.
pub async fn pending(ctx: &Viewer, channel: &Channel) -> Result<Vec<PendingNotification>> {
    let outbox = ctx.pending_deliveries(channel).await?.into_iter();
    Ok(outbox.filter_map(|one| listed(ctx, one)).collect())
}

/// Adds the monitor's name to a reminder, which has no rendered message yet. Hides the reminder of
/// a resolved incident, which stays in the outbox until it is due.
fn listed(ctx: &Viewer, mut waiting: PendingNotification) -> Option<PendingNotification> {
    let entry = &waiting.entry;
    if let (Purpose::Reminder(_), OutboxEntrySubject::Incident(id)) =
        (entry.purpose, &entry.subject)
        && entry.is_waiting()
    {
        let incident = ctx.incident(*id).ok().filter(|it| it.is_open())?;
        if let Subject::Monitor(monitor) = &incident.subject {
            waiting.subject = format!("{}: {}", waiting.subject, monitor.name);
        }
    }
    Some(waiting)
}

pub(crate) async fn test(
    ctx: &Editor,
    request: v1::TestChannelRequest,
) -> Result<v1::TestChannelResponse> {
    test_within(ctx, request, FIRST_ATTEMPT_TIMEOUT).await
}

/// Sends a test notification, and waits up to `timeout` for its first attempt.
pub async fn test_within(
    ctx: &Editor,
    request: v1::TestChannelRequest,
    timeout: Duration,
) -> Result<v1::TestChannelResponse> {
    let channel = channel::find(ctx, &request.r#ref)?;
    let kind = match (request.report, request.critical) {
        (false, false) => TestKind::Normal,
        (false, true) => TestKind::Critical,
        (true, false) => TestKind::Report,
        (true, true) => {
            let mut problems = Problems::none();
            problems.add(
                "critical",
                "cannot be combined with `report`",
                "set only one of them",
            );
            return Err(problems.into());
        }
    };
    ctx.admit_on_demand()?;
    match channel.kind.is_rotation() && !request.report {
        true => test_rotation(ctx, &channel, kind, timeout).await,
        false => test_channel(ctx, &channel, kind, timeout).await,
    }
}

#[derive(Clone, Copy)]
enum TestKind {
    Normal,
    Critical,
    Report,
}

/// Tests each channel on duty. The key is that of the first.
async fn test_rotation(
    ctx: &Editor,
    rotation: &Channel,
    kind: TestKind,
    timeout: Duration,
) -> Result<v1::TestChannelResponse> {
    let mut channels = Vec::new();
    for id in ctx.routing().expand(&[rotation.id]) {
        channels.push(channel::find(ctx, &id.to_string())?);
    }
    let mut tests = Vec::new();
    for channel in &channels {
        tests.push(test_channel(ctx, channel, kind, timeout));
    }
    let results = try_join_all(tests).await?;
    let details = channels.iter().zip(&results);
    let details = details.map(|(channel, result)| format!("{}: {}", channel.name, result.detail));
    Ok(v1::TestChannelResponse {
        delivered: !results.is_empty() && results.iter().all(|it| it.delivered),
        detail: details.collect::<Vec<_>>().join("; "),
        key: results.first().map(|it| it.key.clone()).unwrap_or_default(),
    })
}

async fn test_channel(
    ctx: &Editor,
    channel: &Channel,
    kind: TestKind,
    timeout: Duration,
) -> Result<v1::TestChannelResponse> {
    let id = channel.id.to_string();
    let key = match kind {
        TestKind::Normal => ctx.test_channel(&id).await?,
        TestKind::Critical => ctx.test_channel_as_critical(&id).await?,
        TestKind::Report => ctx.test_report(&id).await?,
    };
    let first = first_attempt(ctx, channel, timeout, |one| one.key == key).await?;
    Ok(v1::TestChannelResponse {
        delivered: first.delivered,
        detail: first.detail,
        key,
    })
}

pub(crate) async fn resend(
    ctx: &Editor,
    request: v1::ResendDeliveryRequest,
) -> Result<v1::ResendDeliveryResponse> {
    resend_within(ctx, request, FIRST_ATTEMPT_TIMEOUT).await
}

/// Whether a delivery announced an incident that is still open, and can be resent.
pub fn is_current_opening(ctx: &Viewer, record: &DeliveryRecord) -> bool {
    let is_open = |id| ctx.incident(id).is_ok_and(|it| it.is_open());
    record.result == DeliveryResult::Sent
        && record.message.is_some()
        && matches!(record.event.as_str(), "incident.opened" | "system.opened")
        && record.incident.is_some_and(is_open)
}

/// Queues a finished delivery again, and waits up to `timeout` for its first attempt.
pub async fn resend_within(
    ctx: &Editor,
    request: v1::ResendDeliveryRequest,
    timeout: Duration,
) -> Result<v1::ResendDeliveryResponse> {
    if request.delivery.is_empty() {
        return Err(error::absent("delivery"));
    }
    let channel = &channel::find(ctx, &request.r#ref)?;
    ctx.admit_on_demand()?;
    reject_pending(ctx, channel, &request.delivery).await?;
    let record = settled(ctx, channel, &request.delivery).await?;
    reject_stale_alert(ctx, &channel.kind, &record)?;
    let key = record.key.clone();
    reject_pending(ctx, channel, &key).await?;
    let id = ctx.resend_delivery(&channel.id.to_string(), record).await?;
    let first = first_attempt(ctx, channel, timeout, |one| one.entry_id == id).await?;
    Ok(v1::ResendDeliveryResponse {
        delivered: first.delivered,
        detail: first.detail,
        key,
        id: id.to_string(),
    })
}

/// Waits up to `timeout` for the first attempt to deliver a notification.
async fn first_attempt(
    ctx: &Viewer,
    channel: &Channel,
    timeout: Duration,
    is_match: impl Fn(&DeliveryRecord) -> bool,
) -> Result<FirstAttempt> {
    let attempt = async {
        let mut tick = tokio::time::interval(POLL_INTERVAL);
        loop {
            tick.tick().await;
            if let Some(attempt) = newest(ctx, channel, &is_match).await? {
                return Result::<_>::Ok(attempt);
            }
        }
    };
    let attempt = match tokio::time::timeout(timeout, attempt).await {
        Ok(attempt) => Some(attempt?),
        // The attempt may have been recorded during a slow query.
        Err(_) => newest(ctx, channel, &is_match).await?,
    };
    Ok(match attempt {
        Some(attempt) => FirstAttempt {
            delivered: attempt.result == DeliveryResult::Sent,
            detail: attempt.detail,
        },
        None => FirstAttempt {
            delivered: false,
            detail: "no response yet".to_owned(),
        },
    })
}

/// Searches a channel's newest deliveries.
async fn newest(
    ctx: &Viewer,
    channel: &Channel,
    is_match: impl Fn(&DeliveryRecord) -> bool,
) -> Result<Option<DeliveryRecord>> {
    let attempts = ctx
        .deliveries(channel, DeliveryCursor::END, POLL_LIMIT)
        .await?;
    Ok(attempts.into_iter().find(is_match))
}

/// A pager would open a new alert, and nothing would ever resolve it.
fn reject_stale_alert(ctx: &Viewer, kind: &ChannelKind, record: &DeliveryRecord) -> Result<()> {
    let body = record
        .message
        .as_ref()
        .and_then(|it| Body::from_json(&it.body).ok());
    let is_open = |id| ctx.incident(id).is_ok_and(|it| it.is_open());
    if body.is_some_and(|body| kind.opens_alert(&body)) && !record.incident.is_some_and(is_open) {
        return Err(error::rejected(
            "the incident is resolved, so resending would open an alert that is never \
                 closed",
            "run `vigilmon channel test` to open and resolve a test alert",
        ));
    }
    Ok(())
}

/// Fails if the notification is still being retried.
async fn reject_pending(ctx: &Viewer, channel: &Channel, reference: &str) -> Result<()> {
    let waiting = ctx.pending_deliveries(channel).await?;
    let is_match =
        |w: &&PendingNotification| w.entry.key == reference || w.entry.id.to_string() == reference;
    let Some(found) = waiting.iter().find(is_match) else {
        return Ok(());
    };
    let next = match found.in_flight {
        true => "an attempt is in progress".to_owned(),
        false if found.entry.is_held_by_dependency() => format!("it is {}", found.entry.last_error),
        false => format!(
            "the next attempt is at {}",
            found.entry.next_at.to_rfc3339()
        ),
    };
    Err(error::rejected(
        format!("delivery `{reference}` is still pending: {next}"),
        "it is retried automatically for 24 hours",
    ))
}

/// The newest delivery with this ID or idempotency key that has a final outcome.
async fn settled(ctx: &Viewer, channel: &Channel, reference: &str) -> Result<DeliveryRecord> {
    let id = reference.parse::<u64>().ok();
    let mut before = DeliveryCursor::END;
    for _ in 0..RESEND_SEARCH_LIMIT / RESEND_SEARCH_BATCH {
        let attempts = ctx.deliveries(channel, before, RESEND_SEARCH_BATCH).await?;
        let Some(last) = attempts.last() else {
            break;
        };
        before = last.cursor();
        let is_it = |one: &DeliveryRecord| Some(one.entry_id) == id || one.key == reference;
        let settled = |one: &DeliveryRecord| one.result != DeliveryResult::Failed;
        if let Some(found) = attempts.into_iter().find(|one| is_it(one) && settled(one)) {
            return Ok(found);
        }
    }
    Err(error::not_found(Object::Delivery, reference))
}

fn attempt_to_wire(record: &DeliveryRecord) -> v1::Delivery {
    let result = match record.result {
        DeliveryResult::Sent => v1::DeliveryResult::Sent,
        DeliveryResult::Failed => v1::DeliveryResult::Failed,
        DeliveryResult::Dead => v1::DeliveryResult::Dead,
        DeliveryResult::Suppressed => v1::DeliveryResult::Suppressed,
        DeliveryResult::Superseded => v1::DeliveryResult::Superseded,
    };
    v1::Delivery {
        id: record.entry_id.to_string(),
        key: record.key.clone(),
        event: record.event.clone(),
        subject: record.subject.clone(),
        incident: record.incident.map(|id| id.to_string()).unwrap_or_default(),
        attempt: record.attempt,
        result: result.into(),
        detail: record.detail.clone(),
        time: Some(timestamp(record.at)),
        took: Some(duration(record.duration)),
        next_attempt_time: None,
        can_resend: record.message.is_some(),
        receiver: record.receiver.clone().unwrap_or_default(),
        refusals: rejections_to_wire(record),
    }
}

fn waiting_to_wire(waiting: &PendingNotification) -> v1::Delivery {
    let entry = &waiting.entry;
    let result = match waiting.in_flight {
        true => v1::DeliveryResult::Sending,
        false => v1::DeliveryResult::Waiting,
    };
    v1::Delivery {
        id: entry.id.to_string(),
        key: entry.key.clone(),
        event: entry.event.clone(),
        subject: waiting.subject.clone(),
        incident: match &entry.subject {
            OutboxEntrySubject::Incident(id) => id.to_string(),
            OutboxEntrySubject::Warning(_)
            | OutboxEntrySubject::Test(_)
            | OutboxEntrySubject::Report(_)
            | OutboxEntrySubject::Shift(_) => String::new(),
        },
        attempt: entry.attempts,
        result: result.into(),
        detail: entry.last_error.clone(),
        time: Some(timestamp(entry.created_at)),
        took: None,
        // The time at which an ancestor recovers is unknown.
        next_attempt_time: (!entry.is_held_by_dependency()).then(|| timestamp(entry.next_at)),
        can_resend: false,
        receiver: entry.recipients.only.clone().unwrap_or_default(),
        // Rejections are listed with the attempt that received them.
        refusals: Vec::new(),
    }
}

fn rejections_to_wire(record: &DeliveryRecord) -> Vec<v1::DeliveryRefusal> {
    // Tests and abandoned deliveries are not retried.
    let is_last = record.is_test() || record.result == DeliveryResult::Dead;
    let to_wire = |rejection: &RejectedRecipientRecord| v1::DeliveryRefusal {
        receiver: rejection.receiver.clone(),
        detail: rejection.detail.clone(),
        r#final: rejection.is_final || is_last,
    };
    record.rejected_recipients.iter().map(to_wire).collect()
}

fn encode_page_token(record: &DeliveryRecord) -> String {
    let position = record.cursor();
    format!(
        "d:{}:{}:{}",
        position.at.as_millis(),
        position.entry_id,
        position.attempt
    )
}

fn decode_page_token(token: &str) -> Option<DeliveryCursor> {
    let mut parts = token.strip_prefix("d:")?.split(':');
    let position = DeliveryCursor {
        at: Time::from_millis(parts.next()?.parse().ok()?),
        entry_id: parts.next()?.parse().ok()?,
        attempt: parts.next()?.parse().ok()?,
    };
    parts.next().is_none().then_some(position)
}

#[cfg(test)]
mod tests {
    use vigilmon_common::id::ChannelId;

    use super::*;

    #[test]
    fn a_rejection_is_temporary_only_if_a_retry_follows() {
        let is_final = |event: &str, result| {
            let rejection = RejectedRecipientRecord {
                receiver: "full@example.com".to_owned(),
                detail: "452 4.2.2 Mailbox full".to_owned(),
                is_final: false,
            };
            let record = DeliveryRecord {
                entry_id: 1,
                key: "msg_1".to_owned(),
                channel: ChannelId::from_bytes([1; 16]),
                incident: None,
                event: event.to_owned(),
                attempt: 1,
                at: Time::EPOCH,
                duration: Duration::ZERO,
                result,
                detail: String::new(),
                subject: String::new(),
                message: None,
                receiver: None,
                rejected_recipients: vec![rejection],
            };
            attempt_to_wire(&record).refusals[0].r#final
        };
        for event in ["incident.opened", "monitor.degraded"] {
            assert!(!is_final(event, DeliveryResult::Sent));
            assert!(!is_final(event, DeliveryResult::Failed));
            assert!(is_final(event, DeliveryResult::Dead));
        }
        assert!(
            is_final("test", DeliveryResult::Sent),
            "a test notification is attempted only once"
        );
    }
}

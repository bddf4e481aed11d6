//! Builds the delivery log's records. An entry's final record also contains the data needed to
//! resend it.

use std::time::Duration;

use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::delivery::{Change, DeliveryOutcome, RejectedRecipient};
use vigilmon_common::notify::message::Message;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose};
use vigilmon_common::report;
use vigilmon_common::time::Time;
use vigilmon_store::{DeliveryRecord, DeliveryResult, RejectedRecipientRecord, StoredMessage};

use super::worker::Finished;

/// The maximum length of a stored subject, in characters.
const SUBJECT_MAX: usize = 200;
/// The maximum size of a stored body, in bytes. A typical one has about 1,000.
const BODY_MAX: usize = 16 * 1024;
/// The same for a report, which lists up to 200 monitors.
const REPORT_BODY_MAX: usize = 256 * 1024;

/// The records for a commit: the finished attempt, and entries that reached a final state without
/// one.
pub(super) fn records(
    changes: &[Change],
    finished: Option<&Finished>,
    now: Time,
) -> Vec<DeliveryRecord> {
    let of_change = |change: &Change| {
        let entry = match change {
            Change::Save(entry) | Change::Settle(entry) => entry,
            Change::Forget(_) => return None,
        };
        let tried = finished.filter(|f| f.entries.contains(&entry.id));
        let (result, detail) = match &entry.state {
            OutboxEntryState::Pending => (DeliveryResult::Failed, tried?.attempted.detail.clone()),
            OutboxEntryState::Sent(_) => (DeliveryResult::Sent, tried?.attempted.detail.clone()),
            OutboxEntryState::Dead(why) => (DeliveryResult::Dead, why.clone()),
            OutboxEntryState::Suppressed(why) => (DeliveryResult::Suppressed, why.clone()),
            OutboxEntryState::Superseded(by) => {
                (DeliveryResult::Superseded, format!("superseded by {by}"))
            }
        };
        let was_tried = tried.is_some_and(|f| {
            !matches!(
                f.attempted.outcome,
                DeliveryOutcome::Withheld(_) | DeliveryOutcome::Skipped(_)
            )
        });
        Some(DeliveryRecord {
            entry_id: entry.id,
            key: entry.key.clone(),
            channel: entry.channel,
            incident: match &entry.subject {
                OutboxEntrySubject::Incident(incident) => Some(*incident),
                OutboxEntrySubject::Warning(_)
                | OutboxEntrySubject::Test(_)
                | OutboxEntrySubject::Report(_)
                | OutboxEntrySubject::Shift(_) => None,
            },
            event: entry.event.clone(),
            attempt: if was_tried { entry.attempts } else { 0 },
            at: tried.map_or(now, |f| f.at),
            duration: tried.map_or(Duration::ZERO, |f| f.duration),
            result,
            detail,
            subject: subject(entry),
            message: message_for_resend(entry),
            receiver: entry.recipients.only.clone(),
            rejected_recipients: tried
                .map_or_default(|f| rejected_recipients(&f.attempted.outcome)),
        })
    };
    changes.iter().filter_map(of_change).collect()
}

fn rejected_recipients(outcome: &DeliveryOutcome) -> Vec<RejectedRecipientRecord> {
    let rejected_recipients = match outcome {
        DeliveryOutcome::ByReceiver {
            rejected_recipients,
            ..
        } => rejected_recipients.as_slice(),
        DeliveryOutcome::Delivered
        | DeliveryOutcome::Failed(_)
        | DeliveryOutcome::Withheld(_)
        | DeliveryOutcome::Skipped(_) => &[],
    };
    let record = |rejection: &RejectedRecipient| RejectedRecipientRecord {
        receiver: rejection.receiver.clone(),
        detail: rejection.failure.text.clone(),
        is_final: rejection.is_final(),
    };
    rejected_recipients.iter().map(record).collect()
}

/// The title of an entry's notification.
pub(super) fn subject(entry: &OutboxEntry) -> String {
    if entry.body.is_empty() {
        // The notification is built when it is due, from the incident's state at that time.
        return match entry.purpose {
            Purpose::Reminder(n) => format!("reminder {n}"),
            _ => "escalation step".to_owned(),
        };
    }
    let body = Body::from_json(&entry.body).ok();
    let message = body.map(|body| Message::render(&body, &entry.region_names, None));
    let title = message.map(|message| message.title).unwrap_or_default();
    title.chars().take(SUBJECT_MAX).collect()
}

fn message_for_resend(entry: &OutboxEntry) -> Option<StoredMessage> {
    let has_message = entry.state != OutboxEntryState::Pending && !entry.body.is_empty();
    let limit = match entry.event.as_str() {
        report::EVENT => REPORT_BODY_MAX,
        _ => BODY_MAX,
    };
    (has_message && entry.body.len() <= limit).then(|| StoredMessage {
        seq: entry.seq,
        copy_of: match entry.purpose {
            Purpose::Fallback(of) => Some(of),
            _ => None,
        },
        body: entry.body.clone(),
        region_names: entry.region_names.clone(),
    })
}

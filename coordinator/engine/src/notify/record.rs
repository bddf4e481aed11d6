//! Builds the delivery log's records. An entry's final record also contains the data needed to
//! resend it.

use std::time::Duration;

use vigilmon_common::notify::body::Body;
use vigilmon_common::notify::delivery::{Change, DeliveryOutcome, Refusal};
use vigilmon_common::notify::message::Message;
use vigilmon_common::notify::row::{OutboxEntry, Purpose, RowState, RowSubject};
use vigilmon_common::report;
use vigilmon_common::time::Time;
use vigilmon_store::{DeliveryRecord, DeliveryResult, KeptMessage, RefusalRecord};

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
            RowState::Pending => (DeliveryResult::Failed, tried?.outcome.detail.clone()),
            RowState::Sent(_) => (DeliveryResult::Sent, tried?.outcome.detail.clone()),
            RowState::Dead(why) => (DeliveryResult::Dead, why.clone()),
            RowState::Suppressed(why) => (DeliveryResult::Suppressed, why.clone()),
            RowState::Superseded(by) => (DeliveryResult::Superseded, format!("superseded by {by}")),
        };
        let was_tried = tried.is_some_and(|f| {
            !matches!(
                f.outcome.answer,
                DeliveryOutcome::Withheld(_) | DeliveryOutcome::Skipped(_)
            )
        });
        Some(DeliveryRecord {
            row: entry.id,
            key: entry.key.clone(),
            channel: entry.channel,
            incident: match &entry.subject {
                RowSubject::Incident(incident) => Some(*incident),
                RowSubject::Warning(_)
                | RowSubject::Test(_)
                | RowSubject::Report(_)
                | RowSubject::Shift(_) => None,
            },
            event: entry.event.clone(),
            attempt: if was_tried { entry.attempts } else { 0 },
            at: tried.map_or(now, |f| f.at),
            took: tried.map_or(Duration::ZERO, |f| f.took),
            result,
            detail,
            subject: subject(entry),
            message: message_for_resend(entry),
            receiver: entry.recipients.only.clone(),
            refusals: tried.map_or_else(Vec::new, |f| refusals(&f.outcome.answer)),
        })
    };
    changes.iter().filter_map(of_change).collect()
}

fn refusals(outcome: &DeliveryOutcome) -> Vec<RefusalRecord> {
    let refusals = match outcome {
        DeliveryOutcome::ByReceiver { refusals, .. } => refusals.as_slice(),
        DeliveryOutcome::Delivered
        | DeliveryOutcome::Failed(_)
        | DeliveryOutcome::Withheld(_)
        | DeliveryOutcome::Skipped(_) => &[],
    };
    let record = |rejection: &Refusal| RefusalRecord {
        receiver: rejection.receiver.clone(),
        detail: rejection.failure.text.clone(),
        is_final: rejection.is_final(),
    };
    refusals.iter().map(record).collect()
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

fn message_for_resend(entry: &OutboxEntry) -> Option<KeptMessage> {
    let has_message = entry.state != RowState::Pending && !entry.body.is_empty();
    let limit = match entry.event.as_str() {
        report::EVENT => REPORT_BODY_MAX,
        _ => BODY_MAX,
    };
    (has_message && entry.body.len() <= limit).then(|| KeptMessage {
        seq: entry.seq,
        copy_of: match entry.purpose {
            Purpose::Fallback(of) => Some(of),
            _ => None,
        },
        body: entry.body.clone(),
        region_names: entry.region_names.clone(),
    })
}

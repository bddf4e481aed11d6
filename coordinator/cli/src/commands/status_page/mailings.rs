//! The pending subscriber emails in `status-page show`.

use serde_json::{Value, json};
use vigilmon_common::plural::pluralize;
use vigilmon_proto::v1;

use crate::format;

/// The most mailings in text output.
const MAILINGS_SHOWN: usize = 5;

pub(super) fn lines(queue: &v1::MailingQueue) -> Vec<String> {
    let mut pending = Vec::new();
    if queue.confirmations > 0 {
        pending.push(pluralize(queue.confirmations, "confirmation"));
    }
    pending.extend(queue.pending.iter().take(MAILINGS_SHOWN).map(|it| {
        let recipients = pluralize(it.recipients, "recipient");
        format!("{}: {} of {recipients} left", it.event, it.remaining)
    }));
    let more = queue.pending.len().saturating_sub(MAILINGS_SHOWN);
    if more > 0 {
        pending.push(pluralize(more, "more mailing"));
    }
    if pending.is_empty() {
        pending.push("empty".to_owned());
    }
    let mut lines = Vec::new();
    for (index, text) in pending.iter().enumerate() {
        let label = if index == 0 { "Email queue" } else { "" };
        lines.extend(format::wrapped_field(label, text));
    }
    if !queue.last_error.is_empty() {
        lines.extend(format::wrapped_field("Last error", &queue.last_error));
    }
    lines
}

pub(super) fn to_json(queue: &v1::MailingQueue) -> Value {
    let mailing = |it: &v1::Mailing| {
        json!({
            "event": it.event,
            "at": format::time_json(it.event_time.as_ref()),
            "recipients": it.recipients,
            "remaining": it.remaining,
        })
    };
    json!({
        "pending": queue.pending.iter().map(mailing).collect::<Value>(),
        "confirmations": queue.confirmations,
        "last_error": format::text(&queue.last_error),
    })
}

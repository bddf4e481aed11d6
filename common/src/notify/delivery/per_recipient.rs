//! Per-recipient retries, for when only some recipients of a channel accept a notification.

use vigilmon_model::identity::receiver_key;

use super::{Context, Delivery, Entry, Recipients, Refusal, RowSubject, backoff, fresh_copy};
use crate::notify::row::Row;

impl Delivery {
    /// Applies per-recipient outcomes. If any recipient accepted, the entry is delivered, and
    /// temporarily rejected recipients get separate entries, except in a `channel test`. Otherwise
    /// the entry is retried without the permanently rejected recipients.
    pub(super) fn apply_recipient_outcomes(
        &mut self,
        mut row: Row,
        reached: bool,
        rejections: Vec<Refusal>,
        random: u64,
        cx: &mut Context<'_>,
    ) {
        if !reached {
            let rejected = rejections.iter().filter(|rejection| rejection.is_final());
            let rejected = rejected.map(|rejection| rejection.receiver.clone());
            row.recipients.without.extend(rejected);
            self.failed(row, Refusal::joined(&rejections), random, cx);
            return;
        }
        let is_test = matches!(row.subject, RowSubject::Test(_));
        let retryable = rejections
            .into_iter()
            .filter(|rejection| !rejection.is_final());
        for Refusal { receiver, failure } in retryable.filter(|_| !is_test) {
            let apart = Row {
                attempts: 1,
                next_at: cx.now + backoff(1, random),
                first_failed_at: Some(cx.now),
                last_error: failure.text,
                ..recipient_entry(&row, receiver, cx)
            };
            cx.save(apart.clone());
            self.enqueue(apart, cx);
        }
        self.delivered(row, cx);
    }

    /// Before an attempt, creates separate entries for recipients with an earlier notification of
    /// the same subject pending, to preserve their order.
    pub(super) fn split(&mut self, id: u64, cx: &mut Context<'_>) {
        let Some(Entry { row, .. }) = self.entries.get(&id) else {
            return;
        };
        if row.recipients.only.is_some() {
            return;
        }
        let mut row = row.clone();
        let mut waiting = self.queues.split_recipients(&row.subject, row.channel);
        waiting.retain(|receiver| !row.recipients.without.contains(receiver));
        if waiting.is_empty() {
            return;
        }
        for receiver in waiting {
            let apart = recipient_entry(&row, receiver.clone(), cx);
            row.recipients.without.push(receiver);
            cx.save(apart.clone());
            self.enqueue(apart, cx);
        }
        self.update(row.clone());
        cx.save(row);
    }
}

/// Creates an entry for one recipient. It has no fallback, because the channel reaches the others.
fn recipient_entry(row: &Row, receiver: String, cx: &mut Context<'_>) -> Row {
    Row {
        recipients: Recipients {
            only: Some(receiver.clone()),
            without: Vec::new(),
        },
        ..fresh_copy(row, receiver_key(&row.key, &receiver), cx)
    }
}

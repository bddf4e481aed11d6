//! Per-recipient retries, for when only some recipients of a channel accept a notification.

use vigilmon_model::identity::receiver_key;

use super::{
    Context, Delivery, OutboxEntrySubject, Queued, Recipients, RejectedRecipient, backoff,
    fresh_copy,
};
use crate::notify::outbox::OutboxEntry;

impl Delivery {
    /// Applies per-recipient outcomes. If any recipient accepted, the entry is delivered, and
    /// temporarily rejected recipients get separate entries, except in a `channel test`. Otherwise
    /// the entry is retried without the permanently rejected recipients.
    pub(super) fn apply_recipient_outcomes(
        &mut self,
        mut entry: OutboxEntry,
        reached: bool,
        rejections: Vec<RejectedRecipient>,
        random: u64,
        cx: &mut Context<'_>,
    ) {
        if !reached {
            let rejected = rejections.iter().filter(|rejection| rejection.is_final());
            let rejected = rejected.map(|rejection| rejection.receiver.clone());
            entry.recipients.without.extend(rejected);
            self.failed(entry, RejectedRecipient::joined(&rejections), random, cx);
            return;
        }
        let is_test = matches!(entry.subject, OutboxEntrySubject::Test(_));
        let retryable = rejections
            .into_iter()
            .filter(|rejection| !rejection.is_final());
        for RejectedRecipient { receiver, failure } in retryable.filter(|_| !is_test) {
            let apart = OutboxEntry {
                attempts: 1,
                next_at: cx.now + backoff(1, random),
                first_failed_at: Some(cx.now),
                last_error: failure.text,
                ..recipient_entry(&entry, receiver, cx)
            };
            let id = apart.id;
            cx.save(apart.clone());
            self.enqueue(apart, cx);
            if let Some(queued) = self.entries.get_mut(&id) {
                queued.tried_at = Some(cx.now);
            }
        }
        self.delivered(entry, cx);
    }

    /// Before an attempt, creates separate entries for recipients with an earlier notification of
    /// the same subject pending, to preserve their order.
    pub(super) fn split(&mut self, id: u64, cx: &mut Context<'_>) {
        let Some(Queued { entry, .. }) = self.entries.get(&id) else {
            return;
        };
        if entry.recipients.only.is_some() {
            return;
        }
        let mut entry = entry.clone();
        let mut waiting = self.queues.split_recipients(&entry.subject, entry.channel);
        waiting.retain(|receiver| !entry.recipients.without.contains(receiver));
        if waiting.is_empty() {
            return;
        }
        for receiver in waiting {
            let apart = recipient_entry(&entry, receiver.clone(), cx);
            entry.recipients.without.push(receiver);
            cx.save(apart.clone());
            self.enqueue(apart, cx);
        }
        self.update(entry.clone());
        cx.save(entry);
    }
}

/// Creates an entry for one recipient. It has no fallback, because the channel reaches the others.
fn recipient_entry(entry: &OutboxEntry, receiver: String, cx: &mut Context<'_>) -> OutboxEntry {
    OutboxEntry {
        recipients: Recipients {
            only: Some(receiver.clone()),
            without: Vec::new(),
        },
        ..fresh_copy(entry, receiver_key(&entry.key, &receiver), cx)
    }
}

//! Copies undeliverable notifications to the fallback channel.

use vigilmon_model::id::ChannelId;
use vigilmon_model::identity::copy_key;

use super::channel_failures::is_channel_failure;
use super::{COPY_AFTER, COPY_MEMORY, Context, Delivery, Queued, fresh_copy};
use crate::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose};

impl Delivery {
    /// Copies an entry and all later ones in its line, so that the fallback channel also receives
    /// the resolution.
    pub(super) fn copy(&mut self, id: u64, cx: &mut Context<'_>) {
        let Some(queued) = self.entries.get(&id) else {
            return;
        };
        let (subject, channel) = (queued.entry.subject.clone(), queued.entry.channel);
        let line = self.queues.line_of(&subject, channel);
        let behind = line.into_iter().skip_while(|other| *other != id);
        for id in behind {
            self.copy_one(id, cx);
        }
    }

    fn copy_one(&mut self, id: u64, cx: &mut Context<'_>) {
        let Some(queued) = self.entries.get_mut(&id) else {
            return;
        };
        let entry = &mut queued.entry;
        let Some(to) = entry.fallback.filter(|_| !entry.fell_back) else {
            return;
        };
        entry.fell_back = true;
        self.copy_due.remove(&(entry.created_at + COPY_AFTER, id));
        cx.save(entry.clone());
        let entry = entry.clone();
        if self.has_transition(&entry.subject, entry.seq, to) {
            return;
        }
        let copy = OutboxEntry {
            channel: to,
            purpose: Purpose::Fallback(entry.channel),
            created_at: cx.now,
            ..fresh_copy(&entry, copy_key(&entry.key, to), cx)
        };
        cx.save(copy.clone());
        self.enqueue(copy, cx);
    }

    /// Whether a channel has received or will receive a transition, directly or as another
    /// channel's fallback. A later transition also counts, because Down after Up would be
    /// misleading.
    fn has_transition(&self, subject: &OutboxEntrySubject, seq: u32, channel: ChannelId) -> bool {
        let waiting = self.queues.line_of(subject, channel);
        let mut waiting = waiting.iter().filter_map(|id| self.entries.get(id));
        let delivered = self.retained.get(subject);
        let tried = |e: &Queued| e.in_flight || e.entry.attempts > 0;
        waiting.any(|e| e.entry.seq == seq || (e.entry.seq > seq && tried(e)))
            || delivered.is_some_and(|entries| {
                // Another channel's copy must not revive a superseded `channel_failing` line.
                let counts = |entry: &&OutboxEntry| {
                    let is_superseded = matches!(entry.state, OutboxEntryState::Superseded(_));
                    matches!(entry.state, OutboxEntryState::Sent(_))
                        || (is_superseded && is_channel_failure(entry))
                };
                let mut to_channel = entries
                    .iter()
                    .filter(counts)
                    .filter(|r| r.channel == channel);
                to_channel.any(|entry| entry.seq >= seq)
            })
    }

    /// Whether `to` has a pending or delivered copy about this subject as the fallback of
    /// `channel`.
    pub(super) fn has_fallback_copy(
        &self,
        subject: &OutboxEntrySubject,
        channel: ChannelId,
        to: ChannelId,
    ) -> bool {
        let is_it = |entry: &OutboxEntry| {
            entry.channel == to && entry.purpose == Purpose::Fallback(channel)
        };
        let waiting = self.queues.line_of(subject, to);
        let delivered = self.retained.get(subject);
        waiting
            .iter()
            .filter_map(|id| self.entries.get(id))
            .any(|queued| is_it(&queued.entry))
            || delivered.is_some_and(|entries| entries.iter().any(is_it))
    }

    /// Supersedes the copy of a delivered entry, unless any copy about the subject was already
    /// attempted.
    pub(super) fn supersede_copy(&mut self, entry: &OutboxEntry, cx: &mut Context<'_>) {
        let Some(to) = entry.fallback.filter(|_| entry.fell_back) else {
            return;
        };
        let of_entry = Purpose::Fallback(entry.channel);
        let is_matching_copy =
            |known: &OutboxEntry| known.channel == to && known.purpose == of_entry;
        if let Some(delivered) = self.retained.get(&entry.subject)
            && delivered.iter().any(is_matching_copy)
        {
            return;
        }
        let mut untried = None;
        for id in self.queues.line_of(&entry.subject, to) {
            let Some(queued) = self.entries.get(&id).filter(|e| is_matching_copy(&e.entry)) else {
                continue;
            };
            if queued.in_flight || queued.entry.attempts > 0 {
                return;
            }
            if queued.entry.seq == entry.seq {
                untried = Some(id);
            }
        }
        if let Some(id) = untried {
            self.settle(id, OutboxEntryState::Superseded(entry.key.clone()), cx);
        }
    }

    pub(super) fn retain_settled(&mut self, entry: OutboxEntry) {
        let entries = self.retained.entry(entry.subject.clone());
        entries.or_default().push(entry);
    }

    pub(super) fn forget(&mut self, subject: &OutboxEntrySubject, cx: &mut Context<'_>) {
        for entry in self.retained.remove(subject).unwrap_or_default() {
            cx.forget(entry);
        }
    }

    /// Expires retained entries. An incident may stay open forever, or its channels may not
    /// subscribe to resolutions.
    pub(super) fn forget_old(&mut self, cx: &mut Context<'_>) {
        let now = cx.now;
        let old = |entry: &OutboxEntry| entry.created_at + COPY_MEMORY <= now;
        let forgotten: Vec<OutboxEntrySubject> = self
            .retained
            .iter()
            .filter(|(_, entries)| entries.iter().all(old))
            .map(|(subject, _)| subject.clone())
            .collect();
        for subject in forgotten {
            self.forget(&subject, cx);
        }
    }
}

//! Copies undeliverable notifications to the fallback channel.

use vigilmon_model::id::ChannelId;
use vigilmon_model::identity::copy_key;

use super::{COPY_AFTER, COPY_MEMORY, Context, Delivery, Entry, fresh_copy};
use crate::notify::row::{Purpose, Row, RowState, RowSubject};

impl Delivery {
    /// Copies an entry and all later ones in its line, so that the fallback channel also receives
    /// the resolution.
    pub(super) fn copy(&mut self, id: u64, cx: &mut Context<'_>) {
        let Some(entry) = self.entries.get(&id) else {
            return;
        };
        let (subject, channel) = (entry.row.subject.clone(), entry.row.channel);
        let line = self.queues.line_of(&subject, channel);
        let behind = line.into_iter().skip_while(|other| *other != id);
        for id in behind {
            self.copy_one(id, cx);
        }
    }

    fn copy_one(&mut self, id: u64, cx: &mut Context<'_>) {
        let Some(entry) = self.entries.get_mut(&id) else {
            return;
        };
        let row = &mut entry.row;
        let Some(to) = row.fallback.filter(|_| !row.fell_back) else {
            return;
        };
        row.fell_back = true;
        self.copy_due.remove(&(row.created_at + COPY_AFTER, id));
        cx.save(row.clone());
        let row = row.clone();
        if self.has_transition(&row.subject, row.seq, to) {
            return;
        }
        let copy = Row {
            channel: to,
            purpose: Purpose::Fallback(row.channel),
            created_at: cx.now,
            ..fresh_copy(&row, copy_key(&row.key, to), cx)
        };
        cx.save(copy.clone());
        self.enqueue(copy, cx);
    }

    /// Whether a channel has received or will receive a transition, directly or as another
    /// channel's fallback. A later transition also counts, because Down after Up would be
    /// misleading.
    fn has_transition(&self, subject: &RowSubject, seq: u32, channel: ChannelId) -> bool {
        let waiting = self.queues.line_of(subject, channel);
        let mut waiting = waiting.iter().filter_map(|id| self.entries.get(id));
        let delivered = self.retained.get(subject);
        let tried = |e: &Entry| e.in_flight || e.row.attempts > 0;
        waiting.any(|e| e.row.seq == seq || (e.row.seq > seq && tried(e)))
            || delivered.is_some_and(|rows| {
                let sent = |row: &&Row| matches!(row.state, RowState::Sent(_));
                let mut to_channel = rows.iter().filter(sent).filter(|r| r.channel == channel);
                to_channel.any(|row| row.seq >= seq)
            })
    }

    /// Whether `to` has a pending or delivered copy about this subject as the fallback of
    /// `channel`.
    pub(super) fn has_fallback_copy(
        &self,
        subject: &RowSubject,
        channel: ChannelId,
        to: ChannelId,
    ) -> bool {
        let is_it = |row: &Row| row.channel == to && row.purpose == Purpose::Fallback(channel);
        let waiting = self.queues.line_of(subject, to);
        let delivered = self.retained.get(subject);
        waiting
            .iter()
            .filter_map(|id| self.entries.get(id))
            .any(|entry| is_it(&entry.row))
            || delivered.is_some_and(|rows| rows.iter().any(is_it))
    }

    /// Supersedes the copy of a delivered entry, unless any copy about the subject was already
    /// attempted.
    pub(super) fn supersede_copy(&mut self, row: &Row, cx: &mut Context<'_>) {
        let Some(to) = row.fallback.filter(|_| row.fell_back) else {
            return;
        };
        let of_row = Purpose::Fallback(row.channel);
        let told = |known: &Row| known.channel == to && known.purpose == of_row;
        if let Some(delivered) = self.retained.get(&row.subject)
            && delivered.iter().any(told)
        {
            return;
        }
        let mut untried = None;
        for id in self.queues.line_of(&row.subject, to) {
            let Some(entry) = self.entries.get(&id).filter(|e| told(&e.row)) else {
                continue;
            };
            if entry.in_flight || entry.row.attempts > 0 {
                return;
            }
            if entry.row.seq == row.seq {
                untried = Some(id);
            }
        }
        if let Some(id) = untried {
            self.settle(id, RowState::Superseded(row.key.clone()), cx);
        }
    }

    pub(super) fn retain_settled(&mut self, row: Row) {
        let rows = self.retained.entry(row.subject.clone());
        rows.or_default().push(row);
    }

    pub(super) fn forget(&mut self, subject: &RowSubject, cx: &mut Context<'_>) {
        for row in self.retained.remove(subject).unwrap_or_default() {
            cx.forget(row);
        }
    }

    /// Expires retained entries. An incident may stay open forever, or its channels may not
    /// subscribe to resolutions.
    pub(super) fn forget_old(&mut self, cx: &mut Context<'_>) {
        let now = cx.now;
        let old = |row: &Row| row.created_at + COPY_MEMORY <= now;
        let forgotten: Vec<RowSubject> = self
            .retained
            .iter()
            .filter(|(_, rows)| rows.iter().all(old))
            .map(|(subject, _)| subject.clone())
            .collect();
        for subject in forgotten {
            self.forget(&subject, cx);
        }
    }
}

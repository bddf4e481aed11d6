//! Orders the notifications of a monitor's open incident after those of its resolved incidents, so
//! that a late Up is not the last notification of an outage.
//!
//! Before each attempt, an entry of the open incident yields: the earlier lines are retried first.
//! It proceeds when they are settled, when one of them fails or after [`YIELD_MAX`], so that a
//! notification that is always rejected cannot block an alert.
//!
//! If the entry is then delivered first, a channel with digests no longer gets the earlier
//! ones. Other channels still do, because they track each incident and need its resolution.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{Context, Delivery, Destination, is_final_notification, next_at};
use crate::notify::body::Body;
use crate::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject};

/// Covers the shortest retry delay and the timeout of one HTTP request.
pub(super) const YIELD_MAX: Duration = Duration::from_secs(30);

impl Delivery {
    /// Defers an entry that was just dequeued, if earlier lines go first. Returns whether it did.
    pub(super) fn yield_to_earlier(&mut self, id: u64, now: Time) -> bool {
        let Some(queued) = self.entries.get(&id).filter(|it| !it.has_yielded) else {
            return false;
        };
        let (entry, to) = (queued.entry.clone(), Destination::of(&queued.entry));
        let mut earlier = self.earlier_lines(id);
        earlier.retain(|(destination, _)| *destination == to);
        if earlier.is_empty() {
            return false;
        }
        for head in earlier.iter().filter_map(|(_, line)| line.first()) {
            self.retry_soon(*head, now);
        }
        if let Some(queued) = self.entries.get_mut(&id) {
            queued.has_yielded = true;
            queued.entry.next_at = now + YIELD_MAX;
        }
        self.queues.finish_attempt(&entry, next_at(&self.entries));
        true
    }

    /// The pending entries about the same monitor for the same channel.
    pub(super) fn of_same_monitor(&self, id: u64) -> Vec<u64> {
        let Some(queued) = self.entries.get(&id) else {
            return Vec::new();
        };
        let Some(monitor) = &queued.monitor else {
            return Vec::new();
        };
        let key = |id| (monitor.clone(), queued.entry.channel, id);
        let all = self.by_monitor.range(key(0)..=key(u64::MAX));
        all.map(|(.., id)| *id)
            .filter(|other| *other != id)
            .collect()
    }

    /// Ends the wait of these entries if an earlier one has failed, or if none remains.
    pub(super) fn resume(&mut self, ids: Vec<u64>, has_failed: bool, now: Time) {
        for id in ids {
            let Some(queued) = self.entries.get(&id).filter(|it| it.has_yielded) else {
                continue;
            };
            let to = Destination::of(&queued.entry);
            if has_failed || self.earlier_lines(id).iter().all(|(it, _)| *it != to) {
                self.retry_soon(id, now);
            }
        }
    }

    /// Supersedes the earlier lines that a delivered entry has overtaken. Call before settling it.
    pub(super) fn supersede_earlier(&mut self, entry: &OutboxEntry, cx: &mut Context<'_>) {
        if !self.takes_digests.contains(&entry.channel) {
            return;
        }
        let to = Destination::of(entry);
        for (destination, line) in self.earlier_lines(entry.id) {
            let is_in_flight = |id: &u64| self.entries.get(id).is_some_and(|it| it.in_flight);
            if (to.recipient.is_none() || destination == to) && !line.iter().any(is_in_flight) {
                for id in line {
                    self.settle(id, OutboxEntryState::Superseded(entry.key.clone()), cx);
                }
            }
        }
    }

    /// The lines of the monitor's resolved incidents. Empty if the entry's own incident is resolved.
    fn earlier_lines(&self, id: u64) -> Vec<(Destination, Vec<u64>)> {
        let entry_of = |id: u64| self.entries.get(&id).map(|it| &it.entry);
        let Some(own) = entry_of(id).filter(|entry| !is_final_notification(entry)) else {
            return Vec::new();
        };
        let others = self.of_same_monitor(id).into_iter().filter_map(entry_of);
        let resolutions: Vec<&OutboxEntry> = others
            .filter(|entry| is_final_notification(entry))
            .collect();
        if resolutions.iter().any(|entry| entry.subject == own.subject) {
            return Vec::new();
        }
        let line = |entry: &OutboxEntry| (Destination::of(entry), self.queues.line(entry));
        resolutions.into_iter().map(line).collect()
    }
}

/// The ID of the monitor or heartbeat whose incident an entry reports.
pub(super) fn monitor_of(entry: &OutboxEntry) -> Option<String> {
    match entry.subject {
        OutboxEntrySubject::Incident(_) => {
            Some(Body::from_json(&entry.body).ok()?.data.monitor?.id)
        }
        OutboxEntrySubject::Warning(_)
        | OutboxEntrySubject::Test(_)
        | OutboxEntrySubject::Report(_)
        | OutboxEntrySubject::Shift(_) => None,
    }
}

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
use crate::notify::row::{Row, RowState, RowSubject};

/// Covers the shortest retry delay and the timeout of one HTTP request.
pub(super) const YIELD_MAX: Duration = Duration::from_secs(30);

impl Delivery {
    /// Defers an entry that was just dequeued, if earlier lines go first. Returns whether it did.
    pub(super) fn yield_to_earlier(&mut self, id: u64, now: Time) -> bool {
        let Some(entry) = self.entries.get(&id).filter(|it| !it.has_yielded) else {
            return false;
        };
        let (row, to) = (entry.row.clone(), Destination::of(&entry.row));
        let mut earlier = self.earlier_lines(id);
        earlier.retain(|(destination, _)| *destination == to);
        if earlier.is_empty() {
            return false;
        }
        for head in earlier.iter().filter_map(|(_, line)| line.first()) {
            self.retry_soon(*head, now);
        }
        if let Some(entry) = self.entries.get_mut(&id) {
            entry.has_yielded = true;
            entry.row.next_at = now + YIELD_MAX;
        }
        self.queues.finish_attempt(&row, next_at(&self.entries));
        true
    }

    /// The pending entries about the same monitor for the same channel.
    pub(super) fn of_same_monitor(&self, id: u64) -> Vec<u64> {
        let Some(entry) = self.entries.get(&id) else {
            return Vec::new();
        };
        let Some(monitor) = &entry.monitor else {
            return Vec::new();
        };
        let key = |id| (monitor.clone(), entry.row.channel, id);
        let all = self.by_monitor.range(key(0)..=key(u64::MAX));
        all.map(|(.., id)| *id)
            .filter(|other| *other != id)
            .collect()
    }

    /// Ends the wait of these entries if an earlier one has failed, or if none remains.
    pub(super) fn resume(&mut self, ids: Vec<u64>, has_failed: bool, now: Time) {
        for id in ids {
            let Some(entry) = self.entries.get(&id).filter(|it| it.has_yielded) else {
                continue;
            };
            let to = Destination::of(&entry.row);
            if has_failed || self.earlier_lines(id).iter().all(|(it, _)| *it != to) {
                self.retry_soon(id, now);
            }
        }
    }

    /// Supersedes the earlier lines that a delivered entry has overtaken. Call before settling it.
    pub(super) fn supersede_earlier(&mut self, row: &Row, cx: &mut Context<'_>) {
        if !self.takes_digests.contains(&row.channel) {
            return;
        }
        let to = Destination::of(row);
        for (destination, line) in self.earlier_lines(row.id) {
            let is_in_flight = |id: &u64| self.entries.get(id).is_some_and(|it| it.in_flight);
            if (to.recipient.is_none() || destination == to) && !line.iter().any(is_in_flight) {
                for id in line {
                    self.settle(id, RowState::Superseded(row.key.clone()), cx);
                }
            }
        }
    }

    /// The lines of the monitor's resolved incidents. Empty if the entry's own incident is resolved.
    fn earlier_lines(&self, id: u64) -> Vec<(Destination, Vec<u64>)> {
        let row_of = |id: u64| self.entries.get(&id).map(|it| &it.row);
        let Some(own) = row_of(id).filter(|row| !is_final_notification(row)) else {
            return Vec::new();
        };
        let others = self.of_same_monitor(id).into_iter().filter_map(row_of);
        let resolutions: Vec<&Row> = others.filter(|row| is_final_notification(row)).collect();
        if resolutions.iter().any(|row| row.subject == own.subject) {
            return Vec::new();
        }
        let line = |row: &Row| (Destination::of(row), self.queues.line(row));
        resolutions.into_iter().map(line).collect()
    }
}

/// The ID of the monitor or heartbeat whose incident an entry reports.
pub(super) fn monitor_of(row: &Row) -> Option<String> {
    match row.subject {
        RowSubject::Incident(_) => Some(Body::from_json(&row.body).ok()?.data.monitor?.id),
        RowSubject::Warning(_) | RowSubject::Test(_) => None,
    }
}

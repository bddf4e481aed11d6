//! Keeps deferred entries (escalation steps, reminders and held notifications) out of the delivery
//! queues until the incident's owner has evaluated them.
//!
//! A due entry is dispatched to the owner once. Until the owner stores and returns it, it must not
//! be changed or settled here.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use super::{Context, Delivery};
use crate::notify::row::{Purpose, Row, RowState, RowSubject};

#[derive(Debug)]
struct Deferred {
    row: Row,
    /// When to dispatch the entry to its owner.
    due: Time,
    is_dispatched: bool,
}

/// The deferred entries.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    rows: BTreeMap<u64, Deferred>,
    due: BTreeSet<(Time, u64)>,
    /// The newest entry for each subject and channel.
    newest: BTreeMap<Line, u64>,
}

/// Subject, channel, and whether the entry is a reminder. Reminders supersede only other reminders.
type Line = (RowSubject, ChannelId, bool);

fn line_of(row: &Row) -> Line {
    (
        row.subject.clone(),
        row.channel,
        matches!(row.purpose, Purpose::Reminder(_)),
    )
}

impl Waiting {
    pub(super) fn contains(&self, id: u64) -> bool {
        self.rows.contains_key(&id)
    }

    /// Adds an entry. If its line already has one, keeps the newer and returns the older with the
    /// newer one's key. A dispatched entry is never superseded.
    fn put(&mut self, row: Row) -> Option<(Row, String)> {
        let line = line_of(&row);
        let before = self.newest.get(&line).and_then(|id| self.rows.get(id));
        if let Some(newer) = before.filter(|before| before.row.id > row.id) {
            let key = newer.row.key.clone();
            return Some((row, key));
        }
        let replaced = before
            .filter(|held| !held.is_dispatched)
            .map(|held| held.row.id);
        let replaced = replaced.and_then(|id| self.remove(id));
        let key = row.key.clone();
        self.newest.insert(line, row.id);
        self.due.insert((row.next_at, row.id));
        self.rows.insert(
            row.id,
            Deferred {
                due: row.next_at,
                row,
                is_dispatched: false,
            },
        );
        replaced.map(|row| (row, key))
    }

    fn remove(&mut self, id: u64) -> Option<Row> {
        let Deferred { row, due, .. } = self.rows.remove(&id)?;
        self.due.remove(&(due, id));
        let line = line_of(&row);
        if self.newest.get(&line) == Some(&id) {
            self.newest.remove(&line);
        }
        Some(row)
    }

    /// Shifts due times after a wall clock jump, except for dispatched entries.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            rows,
            due: schedule,
            newest: _,
        } = self;
        schedule.clear();
        for (&id, deferred) in rows {
            let Deferred {
                row,
                due,
                is_dispatched,
            } = deferred;
            if !*is_dispatched {
                // A deferred entry has had no attempt, and its release sets `created_at`.
                row.next_at = row.next_at.moved(by_millis);
                *due = row.next_at;
                schedule.insert((*due, id));
            }
        }
    }

    /// Makes the selected entries due, if a silence or a dependency holds them.
    pub(super) fn reevaluate_held(&mut self, now: Time, is_selected: impl Fn(&Row) -> bool) {
        for (&id, held) in &mut self.rows {
            if held.row.is_held() && is_selected(&held.row) && self.due.remove(&(held.due, id)) {
                held.due = now;
                self.due.insert((now, id));
            }
        }
    }

    /// The entries that have not been dispatched to their owner.
    pub(super) fn undispatched(&self) -> impl Iterator<Item = &Row> {
        let held = self.rows.values().filter(|held| !held.is_dispatched);
        held.map(|held| &held.row)
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values().map(|held| &held.row)
    }

    /// When the next entry is due.
    pub(super) fn next(&self) -> Option<Time> {
        self.due.first().map(|(at, _)| *at)
    }

    /// Marks the due entries as dispatched and returns them.
    pub(super) fn take_due(&mut self, now: Time) -> Vec<Row> {
        let mut due = Vec::new();
        while let Some((at, id)) = self.due.first().copied()
            && at <= now
        {
            self.due.remove(&(at, id));
            if let Some(held) = self.rows.get_mut(&id) {
                held.is_dispatched = true;
                due.push(held.row.clone());
            }
        }
        due
    }
}

impl Delivery {
    /// Adds a deferred entry, which supersedes an older one for the same incident and channel.
    pub(super) fn defer(&mut self, row: Row, cx: &mut Context<'_>) {
        if let Some((mut row, by)) = self.waiting.put(row) {
            self.settled.insert(row.id);
            row.state = RowState::Superseded(by);
            cx.settle(row);
        }
    }

    /// Applies the owner's decision. The entry may also be unchanged, if it was reloaded from the
    /// store in the meantime.
    pub(super) fn apply_owner_decision(&mut self, row: Row, cx: &mut Context<'_>) {
        if row.is_waiting() {
            let known = self.waiting.rows.get(&row.id);
            if known.is_some_and(|held| held.row.next_at != row.next_at) {
                self.waiting.remove(row.id);
                self.defer(row, cx);
            }
            return;
        }
        self.waiting.remove(row.id);
        if row.state == RowState::Pending {
            self.enqueue(row, cx);
        } else {
            self.withdrawn(row, cx);
        }
    }

    /// Settles an entry that its owner decided not to send.
    pub(super) fn withdrawn(&mut self, row: Row, cx: &mut Context<'_>) {
        self.settled.insert(row.id);
        cx.settle(row);
    }
}

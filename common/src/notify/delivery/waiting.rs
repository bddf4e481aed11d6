//! Keeps deferred entries (escalation steps, reminders and held notifications) out of the delivery
//! queues until the incident's owner has evaluated them.
//!
//! A due entry is dispatched to the owner once. Until the owner stores and returns it, it must not
//! be changed or settled here.

use std::collections::{BTreeMap, BTreeSet};

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use super::{Context, Delivery};
use crate::notify::outbox::{OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose};

#[derive(Debug)]
struct Deferred {
    entry: OutboxEntry,
    /// When to dispatch the entry to its owner.
    due: Time,
    is_dispatched: bool,
}

/// The deferred entries.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    entries: BTreeMap<u64, Deferred>,
    due: BTreeSet<(Time, u64)>,
    /// The newest entry for each subject and channel.
    newest: BTreeMap<Line, u64>,
}

/// Subject, channel, and whether the entry is a reminder. Reminders supersede only other reminders.
type Line = (OutboxEntrySubject, ChannelId, bool);

fn line_of(entry: &OutboxEntry) -> Line {
    (
        entry.subject.clone(),
        entry.channel,
        matches!(entry.purpose, Purpose::Reminder(_)),
    )
}

impl Waiting {
    pub(super) fn contains(&self, id: u64) -> bool {
        self.entries.contains_key(&id)
    }

    /// Adds an entry. If its line already has one, keeps the newer and returns the older with the
    /// newer one's key. A dispatched entry is never superseded.
    fn put(&mut self, entry: OutboxEntry) -> Option<(OutboxEntry, String)> {
        let line = line_of(&entry);
        let before = self.newest.get(&line).and_then(|id| self.entries.get(id));
        if let Some(newer) = before.filter(|before| before.entry.id > entry.id) {
            let key = newer.entry.key.clone();
            return Some((entry, key));
        }
        let replaced = before
            .filter(|held| !held.is_dispatched)
            .map(|held| held.entry.id);
        let replaced = replaced.and_then(|id| self.remove(id));
        let key = entry.key.clone();
        self.newest.insert(line, entry.id);
        self.due.insert((entry.next_at, entry.id));
        self.entries.insert(
            entry.id,
            Deferred {
                due: entry.next_at,
                entry,
                is_dispatched: false,
            },
        );
        replaced.map(|entry| (entry, key))
    }

    fn remove(&mut self, id: u64) -> Option<OutboxEntry> {
        let Deferred { entry, due, .. } = self.entries.remove(&id)?;
        self.due.remove(&(due, id));
        let line = line_of(&entry);
        if self.newest.get(&line) == Some(&id) {
            self.newest.remove(&line);
        }
        Some(entry)
    }

    /// Shifts due times after a wall clock jump, except for dispatched entries.
    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            entries,
            due: schedule,
            newest: _,
        } = self;
        schedule.clear();
        for (&id, deferred) in entries {
            let Deferred {
                entry,
                due,
                is_dispatched,
            } = deferred;
            if !*is_dispatched {
                // A deferred entry has had no attempt, so these are its only times.
                entry.created_at = entry.created_at.moved(by_millis);
                entry.next_at = entry.next_at.moved(by_millis);
                *due = entry.next_at;
                schedule.insert((*due, id));
            }
        }
    }

    /// Makes the selected entries due, if a silence or a dependency holds them.
    pub(super) fn reevaluate_held(
        &mut self,
        now: Time,
        is_selected: impl Fn(&OutboxEntry) -> bool,
    ) {
        for (&id, held) in &mut self.entries {
            if held.entry.is_held() && is_selected(&held.entry) && self.due.remove(&(held.due, id))
            {
                held.due = now;
                self.due.insert((now, id));
            }
        }
    }

    /// The entries that have not been dispatched to their owner.
    pub(super) fn undispatched(&self) -> impl Iterator<Item = &OutboxEntry> {
        let held = self.entries.values().filter(|held| !held.is_dispatched);
        held.map(|held| &held.entry)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &OutboxEntry> {
        self.entries.values().map(|held| &held.entry)
    }

    /// The newest entry of a subject for each channel, other than reminders.
    pub(super) fn of(&self, subject: &OutboxEntrySubject) -> impl Iterator<Item = &OutboxEntry> {
        let line = |byte| (subject.clone(), ChannelId::from_bytes([byte; 16]), false);
        let ids = self.newest.range(line(0)..=line(u8::MAX));
        let ids = ids.filter(|((.., is_reminder), _)| !is_reminder);
        ids.filter_map(|(_, id)| Some(&self.entries.get(id)?.entry))
    }

    /// When the next entry is due.
    pub(super) fn next(&self) -> Option<Time> {
        self.due.first().map(|(at, _)| *at)
    }

    /// Marks the due entries as dispatched and returns them.
    pub(super) fn take_due(&mut self, now: Time) -> Vec<OutboxEntry> {
        let mut due = Vec::new();
        while let Some((at, id)) = self.due.first().copied()
            && at <= now
        {
            self.due.remove(&(at, id));
            if let Some(held) = self.entries.get_mut(&id) {
                held.is_dispatched = true;
                due.push(held.entry.clone());
            }
        }
        due
    }
}

impl Delivery {
    /// Adds a deferred entry, which supersedes an older one for the same incident and channel.
    pub(super) fn defer(&mut self, mut entry: OutboxEntry, cx: &mut Context<'_>) {
        // The clock was set back undetected, by an unknown amount, so the delay starts again.
        if entry.created_at > cx.now {
            entry.next_at = cx.now + entry.next_at.since(entry.created_at);
            entry.created_at = cx.now;
            cx.save(entry.clone());
        }
        if let Some((mut entry, by)) = self.waiting.put(entry) {
            self.settled.insert(entry.id);
            entry.state = OutboxEntryState::Superseded(by);
            cx.settle(entry);
        }
    }

    /// Applies the owner's decision. The entry may also be unchanged, if it was reloaded from the
    /// store in the meantime.
    pub(super) fn apply_owner_decision(&mut self, entry: OutboxEntry, cx: &mut Context<'_>) {
        if entry.is_waiting() {
            let known = self.waiting.entries.get(&entry.id);
            if known.is_some_and(|held| held.entry.next_at != entry.next_at) {
                self.waiting.remove(entry.id);
                self.defer(entry, cx);
            }
            return;
        }
        self.waiting.remove(entry.id);
        if entry.state == OutboxEntryState::Pending {
            self.enqueue(entry, cx);
        } else {
            self.withdrawn(entry, cx);
        }
    }

    /// Settles an entry that its owner decided not to send.
    pub(super) fn withdrawn(&mut self, entry: OutboxEntry, cx: &mut Context<'_>) {
        self.settled.insert(entry.id);
        cx.settle(entry);
    }
}

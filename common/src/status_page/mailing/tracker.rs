//! Derives events by comparing a page with what was already announced.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::outages::{self, EntryStatus, TrackedOutage};
use super::{Announcement, Event, WindowChange};
use crate::maintenance::LISTED_AHEAD;
use crate::silence::Window;
use crate::status_page::Post;

/// The current state of a page.
#[derive(Clone, Copy, Debug)]
pub struct Observation<'a> {
    /// Whether it has at least one confirmed subscriber.
    pub has_subscribers: bool,
    /// How long an outage must last to be announced.
    pub notify_after: Duration,
    /// Its posts, oldest first. Those that need no email can be omitted.
    pub posts: &'a [Post],
    /// The status of each entry.
    pub entries: &'a [EntryStatus],
    /// The maintenance windows that affect it and have not ended, with their creation times.
    pub windows: &'a [(Time, Announcement)],
}

/// What was already announced to the subscribers of a page.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Tracker {
    /// When subscriptions were enabled.
    pub enabled_at: Time,
    /// False until the first review, which records the older maintenance windows without an event.
    pub is_reviewed: bool,
    /// The number of the newest post that needs no further email.
    pub last_post_number: u64,
    /// At most one for each entry.
    pub outages: Vec<TrackedOutage>,
    /// The announced windows that have not ended.
    pub windows: Vec<Announcement>,
}

impl Tracker {
    pub(super) const fn new(posted: u64, now: Time) -> Self {
        Self {
            enabled_at: now,
            is_reviewed: false,
            last_post_number: posted,
            outages: Vec::new(),
            windows: Vec::new(),
        }
    }

    /// Returns the new events with their times, and marks them as announced.
    pub(super) fn review(&mut self, page: &Observation<'_>, now: Time) -> Vec<(Time, Event)> {
        let mut events = Vec::new();
        for post in page.posts {
            if post.number > self.last_post_number {
                self.last_post_number = post.number;
                events.push((post.at, Event::Post(post.number)));
            }
        }
        let windows = self.review_windows(page.windows, now);
        let outages = outages::review(&mut self.outages, page, self.enabled_at, now);
        events.extend(windows.into_iter().chain(outages).map(|it| (now, it)));
        self.is_reviewed = true;
        events
    }

    fn review_windows(&mut self, current: &[(Time, Announcement)], now: Time) -> Vec<Event> {
        let known = std::mem::take(&mut self.windows);
        let is_gone = |old: &&Announcement| current.iter().all(|(_, new)| new.id != old.id);
        let gone = known.iter().filter(is_gone);
        let mut events: Vec<Event> = gone.filter_map(|old| removal(old, now)).collect();
        for (created_at, new) in current.iter().filter(|(_, it)| !it.text.is_empty()) {
            let change = match known.iter().find(|old| old.id == new.id) {
                Some(old) => differs(old, new, now).then_some(WindowChange::Updated),
                // The page does not list it yet.
                None if new.window.starts_at > now + LISTED_AHEAD => continue,
                None if !self.is_reviewed && *created_at < self.enabled_at => None,
                None => Some(WindowChange::Scheduled),
            };
            events.extend(change.map(|change| Event::Maintenance(change, new.clone())));
            self.windows.push(new.clone());
        }
        events
    }
}

/// The event for a window that is no longer on the page, unless it ended as planned.
fn removal(old: &Announcement, now: Time) -> Option<Event> {
    let mut announcement = old.clone();
    let change = if !old.recurrence.is_empty() || now < old.window.starts_at {
        WindowChange::Canceled
    } else if now < old.window.ends_at {
        announcement.window.ends_at = now;
        WindowChange::EndedEarly
    } else {
        return None;
    };
    Some(Event::Maintenance(change, announcement))
}

/// Whether the text or the schedule changed. Moving on to the next occurrence is not a change.
fn differs(old: &Announcement, new: &Announcement, now: Time) -> bool {
    let remainder = |window: Window| (window.starts_at.max(now), window.ends_at);
    let is_moved = now < old.window.ends_at && remainder(old.window) != remainder(new.window);
    is_moved || old.text != new.text || old.recurrence != new.recurrence
}

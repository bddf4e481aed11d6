//! Mailings: the emails that the subscribers of a status page receive.
//!
//! [`Tracker`] compares a page with what was already announced, and derives [`Event`]s. Each event
//! becomes one [`Job`] in [`Mailings`]. [`Progress`] is the cursor that selects the next email. It is
//! a separate record, because it is stored after every email.
//!
//! This module does not write or send emails.

use vigilmon_model::id::{MonitorId, SilenceId};
use vigilmon_model::time::Time;

use crate::silence::Window;

use super::{Post, StatusPage};

mod components;
mod outages;
mod progress;
mod retry;
mod tracker;

pub use outages::{EntryStatus, TrackedOutage};
pub use progress::{DEFERRED_MAX, Deferred, Delivery, FailedEmails, Progress};
pub use retry::{Confirmations, Next, Outcome, Retry};
pub use tracker::{Observation, Tracker};

/// The maximum number of pending mailings of one page.
pub const JOBS_MAX: usize = 100;

/// What a mailing is about. Public names and the text of a post are looked up when an email is sent,
/// so that it contains nothing that was removed from the page in the meantime.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Event {
    /// The post with this number was published.
    Post(u64),
    /// These outages started together.
    OutagesStarted(Vec<Outage>),
    /// These outages ended together.
    OutagesEnded(Vec<Outage>),
    /// A maintenance window was created or changed.
    Maintenance(WindowChange, Announcement),
}

impl Event {
    /// Its identifier in APIs and logs.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Post(_) => "post",
            Self::OutagesStarted(_) => "outage",
            Self::OutagesEnded(_) => "resolution",
            Self::Maintenance(..) => "maintenance",
        }
    }

    /// False if the post was deleted, or if all entries of the outages were removed from the page.
    #[must_use]
    pub fn is_shown(&self, page: &StatusPage, posts: &[Post]) -> bool {
        match self {
            Self::Post(number) => posts.iter().any(|post| post.number == *number),
            Self::OutagesStarted(outages) | Self::OutagesEnded(outages) => {
                let mut keys = page.components().into_iter().flat_map(|it| it.keys);
                keys.any(|key| outages.iter().any(|it| it.watched == key))
            }
            Self::Maintenance(..) => true,
        }
    }
}

/// An outage of one entry.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Outage {
    /// The entry's monitor or heartbeat.
    pub watched: MonitorId,
    /// When the page began to show the entry as down.
    pub since: Time,
    /// When the entry worked again.
    pub ended_at: Option<Time>,
}

/// The public part of a maintenance window.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Announcement {
    pub id: SilenceId,
    /// The text of `--announce`. A window without one is not announced.
    pub text: String,
    /// The current or next occurrence.
    pub window: Window,
    /// Identifies the schedule of a recurring window, and is empty otherwise. It is never displayed.
    pub recurrence: String,
    /// The monitors and heartbeats on the page that the window applies to.
    pub affected: Vec<MonitorId>,
}

/// What happened to a maintenance window.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum WindowChange {
    /// It was announced for the first time.
    Scheduled,
    /// Its time or text changed.
    Updated,
    /// It was removed before it began, or it was recurring.
    Canceled,
    /// It was removed while it was in progress.
    EndedEarly,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Job {
    /// Ascending within the page, from 1.
    pub number: u64,
    /// When the event happened. Only subscribers who confirmed earlier receive it.
    pub at: Time,
    pub event: Event,
}

/// The mailings of a page that has subscriptions enabled. An event is marked as announced in the same
/// record that holds its job, so a restart neither repeats nor loses it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Mailings {
    /// What was already announced.
    pub tracker: Tracker,
    /// The pending jobs, oldest first.
    pub jobs: Vec<Job>,
    /// The number of the newest job that was ever created.
    pub last_job: u64,
}

impl Mailings {
    /// The state at the moment at which subscriptions are enabled. `posted` is the number of the
    /// page's newest post.
    #[must_use]
    pub fn new(posted: u64, now: Time) -> Self {
        Self {
            tracker: Tracker::new(posted, now),
            jobs: Vec::new(),
            last_job: 0,
        }
    }

    /// Adds a job for each new event. Returns how many jobs were dropped to stay within [`JOBS_MAX`]:
    /// the oldest ones, except the one that is being sent.
    pub fn review(&mut self, page: &Observation<'_>, progress: &Progress, now: Time) -> usize {
        let events = self.tracker.review(page, now);
        if !page.has_subscribers {
            return 0;
        }
        for (at, event) in events {
            self.last_job += 1;
            let number = self.last_job;
            self.jobs.push(Job { number, at, event });
        }
        let dropped = self.jobs.len().saturating_sub(JOBS_MAX);
        let mut excess = dropped;
        self.jobs.retain(|job| {
            let is_dropped = excess > 0 && job.number != progress.job;
            excess -= usize::from(is_dropped);
            !is_dropped
        });
        dropped
    }
}

#[cfg(test)]
mod tests;

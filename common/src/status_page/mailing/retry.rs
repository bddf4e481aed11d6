//! Retries of emails that the SMTP server rejected temporarily.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::time::Time;

use crate::status_page::subscriber::Subscribers;

/// The delay after each temporary rejection. They add up to almost eight hours.
const DELAYS: [Duration; 8] = [
    Duration::from_secs(5),
    Duration::from_secs(30),
    Duration::from_mins(2),
    Duration::from_mins(10),
    Duration::from_mins(30),
    Duration::from_hours(1),
    Duration::from_hours(2),
    Duration::from_hours(4),
];

/// The SMTP server's response to one email. An unavailable server has no outcome, so it skips nobody.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// The email was accepted.
    Sent,
    /// The email was rejected permanently.
    Rejected,
    /// The email was rejected temporarily.
    Deferred,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Next<T> {
    Send(T),
    /// Wait for the earliest retry.
    WaitUntil(Time),
    /// No email is pending.
    Done,
}

/// When an email is attempted again.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Retry {
    /// The number of temporary rejections so far.
    pub failures: u32,
    /// The earliest time of the next attempt.
    pub at: Time,
}

impl Retry {
    /// The retry that follows an attempt, or `None` if the outcome is final.
    pub(super) fn after(self, outcome: Outcome, now: Time) -> Option<Self> {
        let delay = DELAYS.get(self.failures as usize)?;
        (outcome == Outcome::Deferred).then(|| Self {
            failures: self.failures + 1,
            at: now + *delay,
        })
    }

    /// Limits the remaining wait to the whole delay, in case the clock was set back.
    pub(super) fn limit_wait(&mut self, now: Time) {
        let index = (self.failures.saturating_sub(1) as usize).min(DELAYS.len() - 1);
        self.at = self.at.min(now + DELAYS[index]);
    }
}

/// The retries of a page's confirmation emails, by subscriber number. They are not stored: each
/// subscriber record shows whether its confirmation is due.
#[derive(Clone, Debug, Default)]
pub struct Confirmations(BTreeMap<u64, Retry>);

impl Confirmations {
    /// The number of the subscriber whose confirmation email is next.
    pub fn next(&mut self, subscribers: &Subscribers, now: Time) -> Next<u64> {
        let is_due = |number| {
            subscribers
                .get(number)
                .is_some_and(|it| it.confirmation_due)
        };
        self.0.retain(|number, _| is_due(*number));
        self.0.values_mut().for_each(|retry| retry.limit_wait(now));
        let mut numbers = subscribers.confirmations_due().map(|it| it.number);
        let ready = numbers.find(|number| self.0.get(number).is_none_or(|it| it.at <= now));
        let earliest = || self.0.values().map(|it| it.at).min();
        ready.map_or_else(
            || earliest().map_or(Next::Done, Next::WaitUntil),
            Next::Send,
        )
    }

    /// Records an attempt. Returns whether the email will be retried.
    pub fn record(&mut self, subscriber: u64, outcome: Outcome, now: Time) -> bool {
        let previous = self.0.remove(&subscriber).unwrap_or_default();
        let retry = previous.after(outcome, now);
        self.0.extend(retry.map(|retry| (subscriber, retry)));
        retry.is_some()
    }
}

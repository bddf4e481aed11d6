//! Schedules the retries and fallback copies of notifications that bypass the outbox.
//!
//! It retries the same failures as [`super::Delivery`]. The process may have only seconds left, so the
//! first retry is sooner, and one failed attempt causes the copy. Only the caller knows when the outage
//! ends, so it also ends the retries.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::identity::{notification_key, receiver_key};

use super::probes::probe_interval;
use super::{
    CONFIG_ERROR_RETRY, COPY_AFTER, DeliveryOutcome, Failure, FailureKind, RETRY_MAX,
    RejectedRecipient,
};
use crate::incident::Incident;
use crate::notify::outbox::{OutboxEntry, Purpose, Recipients};
use crate::notify::routing::Routing;
use crate::notify::steps;

const FIRST_BACKOFF: Duration = Duration::from_secs(1);

/// An attempt to make.
#[derive(Debug)]
pub struct NextAttempt {
    pub entry: OutboxEntry,
    pub delay: Duration,
}

impl NextAttempt {
    #[must_use]
    pub const fn immediate(entry: OutboxEntry) -> Self {
        let delay = Duration::ZERO;
        Self { entry, delay }
    }
}

/// The delivery of one set of notifications.
#[derive(Debug)]
pub struct UnstoredDelivery {
    /// The copies that may still be needed, by the idempotency key of their original.
    copies: BTreeMap<String, OutboxEntry>,
}

impl UnstoredDelivery {
    /// The caller makes the first attempt of each entry.
    #[must_use]
    pub fn new(entries: &[OutboxEntry], routing: &Routing) -> Self {
        let copy = |entry: &OutboxEntry| {
            let (to, subject) = (entry.fallback?, &entry.subject);
            let copy = OutboxEntry {
                // Every coordinator must use the same key, whichever channel fails first.
                key: notification_key(routing.epoch, subject, entry.seq, to, Purpose::Notice, 0),
                channel: to,
                purpose: Purpose::Fallback(entry.channel),
                fallback: None,
                ..entry.clone()
            };
            Some((entry.key.clone(), copy))
        };
        let copies = entries.iter().filter_map(copy).collect();
        Self { copies }
    }

    /// Returns the attempts that follow an outcome. `elapsed` is the time since the delivery began.
    pub fn finished(
        &mut self,
        mut entry: OutboxEntry,
        outcome: DeliveryOutcome,
        elapsed: Duration,
    ) -> Vec<NextAttempt> {
        let copy = self.copies.remove(&entry.key);
        let retry = match outcome {
            DeliveryOutcome::Delivered | DeliveryOutcome::Skipped(_) => return Vec::new(),
            DeliveryOutcome::ByReceiver {
                reached: true,
                rejected_recipients,
            } => {
                let retry_separately = |RejectedRecipient { receiver, failure }| {
                    retry(recipient_entry(&entry, receiver), &failure, elapsed)
                };
                return rejected_recipients
                    .into_iter()
                    .filter_map(retry_separately)
                    .collect();
            }
            DeliveryOutcome::ByReceiver {
                reached: false,
                rejected_recipients,
            } => {
                let rejected = rejected_recipients.iter().filter(|it| it.is_final());
                let rejected = rejected.map(|it| it.receiver.clone());
                entry.recipients.without.extend(rejected);
                retry(
                    entry,
                    &RejectedRecipient::joined(&rejected_recipients),
                    elapsed,
                )
            }
            DeliveryOutcome::Failed(failure) => retry(entry, &failure, elapsed),
            DeliveryOutcome::Withheld(_) => None,
        };
        let copy = copy.map(|it| self.start_copy(it));
        copy.into_iter().chain(retry).collect()
    }

    /// Returns the copies of the entries whose first attempt has not finished. Call this after
    /// [`copy_after`].
    pub fn copy_unfinished(&mut self) -> Vec<NextAttempt> {
        let mut attempts = Vec::new();
        while let Some((_, copy)) = self.copies.pop_first() {
            attempts.push(self.start_copy(copy));
        }
        attempts
    }

    /// Channels that share a fallback cause one copy.
    fn start_copy(&mut self, copy: OutboxEntry) -> NextAttempt {
        self.copies.retain(|_, other| other.key != copy.key);
        NextAttempt::immediate(copy)
    }
}

/// How long a first attempt may hang before it is copied, if the whole delivery ends after `limit`.
#[must_use]
pub fn copy_after(limit: Duration) -> Duration {
    COPY_AFTER.min(limit / 2)
}

/// Makes the fallback channels of these entries recipients of the resolution. The coordinator that
/// resolves the incident cannot know which of them were sent a copy.
pub(crate) fn mark_fallbacks(incident: &mut Incident, entries: &[OutboxEntry]) {
    for fallback in entries.iter().filter_map(|it| it.fallback) {
        steps::mark_notified(incident, fallback, Vec::new());
    }
}

fn recipient_entry(entry: &OutboxEntry, receiver: String) -> OutboxEntry {
    OutboxEntry {
        key: receiver_key(&entry.key, &receiver),
        recipients: Recipients {
            only: Some(receiver),
            without: Vec::new(),
        },
        ..entry.clone()
    }
}

fn retry(entry: OutboxEntry, failure: &Failure, elapsed: Duration) -> Option<NextAttempt> {
    // This doubles the delay. Counting attempts instead would make one timeout after many probes
    // delay the next attempt by an hour.
    let backoff = elapsed.clamp(FIRST_BACKOFF, RETRY_MAX);
    let delay = probe_interval(failure, elapsed).map_or(backoff, |it| it.min(backoff));
    let delay = delay.max(failure.retry_after.unwrap_or_default());
    let is_retried = match failure.kind {
        FailureKind::Permanent | FailureKind::Gone => false,
        FailureKind::ConfigError => elapsed.saturating_add(delay) <= CONFIG_ERROR_RETRY,
        FailureKind::Transient
        | FailureKind::ServerError
        | FailureKind::Unreachable
        | FailureKind::Rejected => true,
    };
    is_retried.then_some(NextAttempt { entry, delay })
}

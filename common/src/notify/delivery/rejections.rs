//! Backs off a whole channel whose service keeps responding with HTTP 4xx.
//!
//! A wrong key makes a service reject every notification, and some services block clients that
//! keep trying. But 4xx can also concern the content of a few notifications on a healthy channel.
//! Two rules keep those from delaying other alerts:
//!
//! - Only rejections of different notifications, with no delivery in between, start the backoff.
//! - A notification that was never rejected goes first, and does not wait for the retries of
//!   rejected ones. The newest and the oldest take turns, so that new ones cannot starve old ones.
//!
//! The state is not stored. After a restart, the next rejections start the backoff again.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_model::time::Time;

use super::{
    Context, Delivery, DeliveryOutcome, Destination, EXPIRY, Failure, FailureKind, OutboxEntry,
    OutboxEntrySubject,
};

/// Rejections of this many different notifications start the backoff.
const THRESHOLD: usize = 3;
/// The first delay. It doubles with each rejection that follows a delay.
const DELAY_MIN: Duration = Duration::from_secs(10);
/// The longest delay, and thus the longest time until a service that has recovered is noticed.
const DELAY_MAX: Duration = Duration::from_secs(300);
/// The longest delay between notifications that were never rejected.
const FRESH_DELAY_MAX: Duration = Duration::from_secs(30);

/// The due time and ID of an outbox entry.
type Due = (Time, u64);

#[derive(Debug, Default)]
pub(super) struct Rejections {
    /// Pending entries that were rejected at least once.
    entries: BTreeSet<u64>,
    /// Up to [`THRESHOLD`] entries that were rejected since the last delivery.
    streak: BTreeSet<u64>,
    backoff: Option<Backoff>,
}

#[derive(Debug)]
struct Backoff {
    delay: Duration,
    /// Earliest attempt of an entry that was rejected before.
    retry_at: Time,
    /// Earliest attempt of any other entry.
    fresh_at: Time,
    /// Whether the oldest of those other entries goes next, instead of the newest.
    oldest_next: bool,
}

impl Rejections {
    /// Counts one rejected request, which carried `first` and, in a digest, `others`.
    fn record(&mut self, first: u64, others: &[u64], now: Time) {
        let was_fresh = self.entries.insert(first);
        self.entries.extend(others);
        if self.streak.len() < THRESHOLD {
            self.streak.insert(first);
        }
        if self.streak.len() < THRESHOLD {
            return;
        }
        let backoff = self.backoff.get_or_insert(Backoff {
            delay: DELAY_MIN,
            retry_at: now + DELAY_MIN,
            fresh_at: now,
            oldest_next: false,
        });
        // Requests that were already in flight do not increase the delay.
        if now >= backoff.retry_at {
            backoff.delay = (backoff.delay * 2).min(DELAY_MAX);
            backoff.retry_at = now + backoff.delay;
        }
        if was_fresh {
            backoff.fresh_at = now + backoff.delay.min(FRESH_DELAY_MAX);
        }
    }

    pub(super) fn end_backoff(&mut self) {
        self.streak.clear();
        self.backoff = None;
    }

    pub(super) fn forget(&mut self, id: u64) {
        self.entries.remove(&id);
    }

    /// The earliest attempt of an entry during a backoff.
    pub(super) fn not_before(&self, id: u64) -> Option<Time> {
        let backoff = self.backoff.as_ref()?;
        Some(if self.entries.contains(&id) {
            backoff.retry_at
        } else {
            backoff.fresh_at
        })
    }

    /// When the first waiting entry can start.
    pub(super) fn next_start(&self, due: &BTreeSet<Due>) -> Option<Time> {
        let Some(backoff) = &self.backoff else {
            return due.first().map(|(at, _)| *at);
        };
        let floor = backoff.fresh_at.min(backoff.retry_at);
        let mut earliest = self.start(*due.first()?);
        for entry in due {
            // Entries are sorted by due time, so none of the rest can start earlier.
            if entry.0.max(floor) >= earliest {
                break;
            }
            earliest = earliest.min(self.start(*entry));
        }
        Some(earliest)
    }

    /// Chooses the waiting entry to start now.
    pub(super) fn pick(&mut self, due: &BTreeSet<Due>, now: Time) -> Option<Due> {
        let Some(backoff) = &self.backoff else {
            return due.first().copied();
        };
        let mut ready = due
            .iter()
            .copied()
            .filter(|entry| self.start(*entry) <= now);
        let fresh = ready.clone().filter(|(_, id)| !self.entries.contains(id));
        let fresh = if backoff.oldest_next {
            fresh.min_by_key(|(_, id)| *id)
        } else {
            fresh.max_by_key(|(_, id)| *id)
        };
        if fresh.is_none() {
            return ready.next();
        }
        if let Some(backoff) = &mut self.backoff {
            backoff.oldest_next = !backoff.oldest_next;
        }
        fresh
    }

    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let Self {
            entries: _,
            streak: _,
            backoff,
        } = self;
        if let Some(Backoff {
            delay: _,
            retry_at,
            fresh_at,
            oldest_next: _,
        }) = backoff
        {
            for at in [retry_at, fresh_at] {
                *at = at.moved(by_millis);
            }
        }
    }

    fn start(&self, (at, id): Due) -> Time {
        self.not_before(id).map_or(at, |limit| limit.max(at))
    }
}

impl Delivery {
    /// Updates the channel's backoff with the outcome of one request.
    pub(super) fn count_rejection(
        &mut self,
        first: &OutboxEntry,
        others: &[u64],
        outcome: &DeliveryOutcome,
        now: Time,
    ) {
        let rejections = &mut self.queues.queue(&Destination::of(first)).rejections;
        match outcome {
            DeliveryOutcome::Failed(failure) => {
                // A service that specifies a pause gets exactly that pause.
                let counts = failure.is_client_error
                    && failure.retry_after.is_none()
                    && failure.kind != FailureKind::Gone;
                if counts && !matches!(first.subject, OutboxEntrySubject::Test(_)) {
                    rejections.record(first.id, others, now);
                }
            }
            // `Withheld` means that the channel is disabled or removed, so no requests follow.
            DeliveryOutcome::Delivered
            | DeliveryOutcome::ByReceiver { .. }
            | DeliveryOutcome::Withheld(_) => rejections.end_backoff(),
            DeliveryOutcome::Skipped(_) => {}
        }
    }

    /// Gives up on expired entries during a backoff, where their last attempt could be days away.
    pub(super) fn expire_backed_off(&mut self, to: &Destination, cx: &mut Context<'_>) {
        let queue = self.queues.queue(to);
        if queue.rejections.backoff.is_none() {
            return;
        }
        let failure = Failure::transient(queue.last_error.clone());
        let mut heads = self.queues.waiting(to);
        while let Some(id) = heads.pop() {
            let queued = self.entries.get(&id).filter(|queued| !queued.in_flight);
            let Some(queued) = queued.filter(|queued| queued.entry.created_at + EXPIRY <= cx.now)
            else {
                continue;
            };
            let entry = queued.entry.clone();
            heads.extend(self.queues.line(&entry).get(1));
            self.give_up(entry, failure.clone(), cx);
        }
    }
}

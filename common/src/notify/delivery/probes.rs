//! Notices soon when an unreachable service becomes reachable again.
//!
//! While attempts fail before anything is sent, one entry of the queue is retried after at most
//! [`PROBE_AFTER`]. The others keep their backoff until a delivery expedites them. The earlier time is
//! saved with the entry, so probing continues after a restart.
//!
//! HTTP 5xx without `Retry-After` is probed too. That interval grows with the duration of the
//! failure, because a service that acts and then returns an error gets a duplicate from each probe.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{
    Context, Delivery, DeliveryOutcome, Destination, Failure, FailureKind, OutboxEntry, RowSubject,
    next_at,
};

/// Together with a connect timeout, this stays below one minute.
const PROBE_AFTER: Duration = Duration::from_secs(30);
/// After HTTP 5xx, the interval is the duration of the failure divided by this.
const SERVER_ERROR_DIVISOR: u32 = 5;

impl Delivery {
    /// Starts, continues or ends the probing of a destination after an attempt.
    pub(super) fn note_reachability(
        &mut self,
        entry: &OutboxEntry,
        outcome: &DeliveryOutcome,
        now: Time,
    ) {
        let failure = match outcome {
            DeliveryOutcome::Failed(_) if matches!(entry.subject, RowSubject::Test(_)) => return,
            DeliveryOutcome::Skipped(_) | DeliveryOutcome::Withheld(_) => return,
            DeliveryOutcome::Failed(failure) => Some(failure),
            DeliveryOutcome::Delivered | DeliveryOutcome::ByReceiver { .. } => None,
        };
        let to = Destination::of(entry);
        let queue = self.queues.queue(&to);
        let failing_for = now.since(queue.failing_since.unwrap_or(now));
        let next = failure
            .and_then(|it| probe_interval(it, failing_for))
            .map(|interval| now + interval);
        let was_probing = std::mem::replace(&mut queue.probe_at, next).is_some();
        // The service is back, and may have rejected only this notification.
        if was_probing
            && matches!(
                failure.map(|it| it.kind),
                None | Some(FailureKind::Rejected | FailureKind::Permanent)
            )
        {
            self.expedite_retries(&to, now);
        }
    }

    /// The attempts that determine the backoff after a failure. Once the failure changes, the probes
    /// no longer count, or one error after a long interruption would delay the entry by up to an hour.
    pub(super) fn counted_attempts(&mut self, entry: &OutboxEntry, failure: &Failure) -> u32 {
        let Some(queued) = self.entries.get_mut(&entry.id) else {
            return entry.attempts;
        };
        let discounted = if failure.kind == FailureKind::Unreachable {
            queued.probes += 1;
            0
        } else if failure.kind == FailureKind::ServerError && failure.retry_after.is_none() {
            queued.server_errors += 1;
            queued.probes
        } else {
            queued.probes + queued.server_errors
        };
        entry.attempts.saturating_sub(discounted)
    }

    /// Moves the next retry of each unreachable destination forward to the time of its probe.
    pub(super) fn schedule_probes(&mut self, cx: &mut Context<'_>) {
        for (id, at) in self.queues.late_probes(cx.now) {
            let queued = self.entries.get_mut(&id);
            let Some(queued) = queued.filter(|it| it.entry.attempts > 0 && !it.has_yielded) else {
                continue;
            };
            queued.entry.next_at = at;
            let entry = queued.entry.clone();
            self.queues.rearm(&entry, next_at(&self.entries));
            cx.save(entry);
        }
    }
}

/// `None` if only the backoff applies.
fn probe_interval(failure: &Failure, failing_for: Duration) -> Option<Duration> {
    match failure.kind {
        FailureKind::Unreachable => Some(PROBE_AFTER),
        FailureKind::ServerError if failure.retry_after.is_none() => {
            Some(PROBE_AFTER.max(failing_for / SERVER_ERROR_DIVISOR))
        }
        FailureKind::ServerError
        | FailureKind::Transient
        | FailureKind::Rejected
        | FailureKind::Doubtful
        | FailureKind::Permanent
        | FailureKind::Gone => None,
    }
}

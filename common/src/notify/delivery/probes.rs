//! Notices soon when an unreachable service becomes reachable again.
//!
//! While attempts fail before anything is sent, one entry of the queue is retried after at most
//! [`PROBE_AFTER`]. The others keep their backoff until a delivery expedites them. The earlier time is
//! saved with the entry, so probing continues after a restart.
//!
//! A service that times out or responds with a temporary error is probed too. That interval grows with the
//! duration of the failure, because a service that acts and then fails gets a duplicate from each probe.

use std::time::Duration;

use vigilmon_model::time::Time;

use super::{
    Context, Delivery, DeliveryOutcome, Destination, Failure, FailureKind, OutboxEntry,
    OutboxEntrySubject, RejectedRecipient, next_at,
};

/// Together with a connect timeout, this stays below one minute.
const PROBE_AFTER: Duration = Duration::from_secs(30);
/// After a temporary error, the interval is the duration of the failure divided by this.
const ERROR_DIVISOR: u32 = 5;

impl Delivery {
    /// Starts, continues or ends the probing of a destination after an attempt.
    pub(super) fn note_reachability(
        &mut self,
        entry: &OutboxEntry,
        outcome: &DeliveryOutcome,
        now: Time,
    ) {
        let failure = match outcome {
            DeliveryOutcome::Failed(_) if matches!(entry.subject, OutboxEntrySubject::Test(_)) => {
                return;
            }
            DeliveryOutcome::Skipped(_) | DeliveryOutcome::Withheld(_) => return,
            DeliveryOutcome::Failed(failure) => Some(failure.clone()),
            DeliveryOutcome::ByReceiver {
                reached: false,
                rejected_recipients,
            } => Some(RejectedRecipient::joined(rejected_recipients)),
            DeliveryOutcome::Delivered | DeliveryOutcome::ByReceiver { .. } => None,
        };
        let to = Destination::of(entry);
        let queue = self.queues.queue(&to);
        let failing_for = now.since(queue.failing_since.unwrap_or(now));
        let next = failure
            .as_ref()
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
        } else if is_temporary_error(failure) {
            queued.temporary_errors += 1;
            queued.probes
        } else {
            queued.probes + queued.temporary_errors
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
pub(super) fn probe_interval(failure: &Failure, failing_for: Duration) -> Option<Duration> {
    if failure.kind == FailureKind::Unreachable {
        return Some(PROBE_AFTER);
    }
    is_temporary_error(failure).then(|| PROBE_AFTER.max(failing_for / ERROR_DIVISOR))
}

/// Whether a failure may end without an edit, and the service has not specified when to retry.
fn is_temporary_error(failure: &Failure) -> bool {
    match failure.kind {
        FailureKind::ServerError => failure.retry_after.is_none(),
        // Vigilmon itself adds a short pause to the 429 of a paging service.
        FailureKind::Transient => failure.retry_after <= Some(PROBE_AFTER),
        FailureKind::Unreachable
        | FailureKind::Rejected
        | FailureKind::ConfigError
        | FailureKind::Permanent
        | FailureKind::Gone => false,
    }
}

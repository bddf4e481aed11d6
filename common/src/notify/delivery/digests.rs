//! Groups outbox entries into digests during an alert storm, and when the alerts of resolved
//! incidents are late.

use std::time::Duration;

use super::pace::BURST;
use super::rate_limit::connection_limit;
use super::{
    ChannelId, Context, Delivery, DeliveryOutcome, Destination, FailureKind, OutboxEntry,
    OutboxEntrySubject, Throttle, Time, is_final_notification, is_opening, next_at,
};
use crate::notify::channel::{Channel, ChannelKind};

/// Limits the entries per digest, because they are settled in one commit. The rest follow
/// immediately.
pub(super) const DIGEST_MAX: usize = 5_000;
/// The age after which the opening of a resolved incident no longer justifies a page.
const STALE_AFTER: Duration = Duration::from_secs(120);

impl Delivery {
    /// Applies the digest and rate limit rules of a channel's type. `None` means that it was removed.
    pub fn configure_channel(&mut self, id: ChannelId, channel: Option<&Channel>) {
        self.queues.set_project(id, channel.map(|it| it.project));
        // Notifications for a disabled channel go to its fallback without waiting for a digest.
        let enabled = channel.filter(|it| it.disabled.is_none());
        self.set_takes_digests(id, enabled.is_some_and(|it| it.kind.uses_digests()));
        let is_read_by_people =
            enabled.is_some_and(|it| !matches!(it.kind, ChannelKind::Webhook { .. }));
        self.set_is_read_by_people(id, is_read_by_people);
        let connections = enabled.and_then(|it| connection_limit(&it.kind));
        let interval = enabled.and_then(|it| it.kind.min_interval());
        self.queues.set_service_limits(id, connections, interval);
        let limit = enabled.and_then(|it| it.kind.rate_limit());
        if limit != self.throttles.get(&id).map(|it| it.limit) {
            match limit {
                Some(limit) => self.throttles.insert(id, Throttle::new(limit)),
                None => self.throttles.remove(&id),
            };
        }
    }

    /// Enables or disables digests for a channel. They are disabled by default.
    pub fn set_takes_digests(&mut self, channel: ChannelId, takes_digests: bool) {
        if takes_digests {
            self.takes_digests.insert(channel);
        } else if self.takes_digests.remove(&channel) {
            for to in self.queues.destinations(channel) {
                for lane in &mut self.queues.queue(&to).lanes {
                    lane.pace = Default::default();
                }
            }
        }
    }

    /// The earliest attempt of an entry, including the wait for a digest and the channel's backoff.
    #[must_use]
    pub fn next_attempt(&self, entry: &OutboxEntry) -> Time {
        let digest = self.queues.next_digest(entry);
        let digest = digest.filter(|_| self.is_paced(entry));
        let held = digest
            .max(self.queues.backed_off_until(entry))
            .max(self.hold_end(entry));
        held.map_or(entry.next_at, |at| at.max(entry.next_at))
    }

    fn is_paced(&self, entry: &OutboxEntry) -> bool {
        self.takes_digests.contains(&entry.channel)
            && !matches!(
                entry.subject,
                OutboxEntrySubject::Test(_) | OutboxEntrySubject::Report(_)
            )
    }

    /// Collects the entries that share an attempt with `first`.
    pub(super) fn gather(&mut self, first: OutboxEntry, cx: &mut Context<'_>) -> Vec<OutboxEntry> {
        let throttle = self.throttles.get_mut(&first.channel);
        let is_near_limit = throttle.is_some_and(|it| it.record(cx.now));
        if !self.is_paced(&first) {
            return vec![first];
        }
        let (to, index) = (Destination::of(&first), self.queues.lane_of(&first));
        let queue = self.queues.queue(&to);
        // A failed digest is retried as a digest, however long its backoff is.
        let is_retry = first.attempts > 0 || queue.failing_since.is_some();
        let has_waited = |next| is_retry || first.next_at <= next;
        let lane = &queue.lanes[index];
        let is_storm = lane.pace.next_digest().is_some_and(has_waited);
        // The retries of a few alerts are not a storm, in which open incidents would lose their details.
        let is_exempt = !is_storm
            && first.attempts > 0
            && queue.failing_since.is_some()
            && lane.due.len() < BURST;
        let lines = self.lines_to_gather(&first, is_storm, cx.now);
        let mut entries = vec![first];
        let is_complete = self.add_lines(&mut entries, lines, cx);
        if !is_storm || is_complete {
            let own = entries.iter().filter(|it| self.queues.lane_of(it) == index);
            let count = if is_storm { own.count() } else { 1 };
            let queue = self.queues.queue(&to);
            // A digest of stale lines must not revive a past storm, which would delay open incidents.
            if !is_exempt {
                queue.lanes[index].pace.sent(count, cx.now);
            }
            queue.shares_digest = is_near_limit;
            if is_near_limit {
                for lane in &mut queue.lanes {
                    lane.pace.slow_down(cx.now);
                }
            }
        }
        entries
    }

    /// Ends the wait that an attempt started on a call channel, if it has certainly made no call. A
    /// recovery or a warning would otherwise delay the next call.
    pub(super) fn release_unused_slot(
        &mut self,
        first: &OutboxEntry,
        outcome: &DeliveryOutcome,
        now: Time,
    ) {
        let is_unused = match outcome {
            DeliveryOutcome::Skipped(_) => true,
            // After a timeout or a server error, the service may have accepted the request.
            DeliveryOutcome::Failed(failure) => {
                failure.is_client_error
                    || !matches!(
                        failure.kind,
                        FailureKind::Transient | FailureKind::ServerError
                    )
            }
            DeliveryOutcome::Delivered
            | DeliveryOutcome::ByReceiver { .. }
            | DeliveryOutcome::Withheld(_) => false,
        };
        let throttle = self.throttles.get(&first.channel);
        if is_unused && self.is_paced(first) && throttle.is_some_and(Throttle::paces_every_attempt)
        {
            for lane in &mut self.queues.queue(&Destination::of(first)).lanes {
                lane.pace.release(now);
            }
        }
    }

    /// All waiting lines in a storm. Otherwise the stale ones, if the line of `first` is stale.
    fn lines_to_gather(&self, first: &OutboxEntry, is_storm: bool, now: Time) -> Vec<Vec<u64>> {
        let joins = |head: &OutboxEntry| is_storm || self.is_stale(head, now);
        if !joins(first) {
            return Vec::new();
        }
        let heads = [first.id]
            .into_iter()
            .chain(self.queues.waiting_with(first));
        heads
            .filter_map(|id| self.entries.get(&id))
            .filter(|head| joins(&head.entry))
            .map(|head| self.queues.line(&head.entry))
            .collect()
    }

    fn is_stale(&self, head: &OutboxEntry, now: Time) -> bool {
        is_opening(head) && head.created_at + STALE_AFTER < now && self.is_resolution_queued(head)
    }

    pub(super) fn is_resolution_queued(&self, entry: &OutboxEntry) -> bool {
        let last = self.queues.line(entry).pop();
        last.and_then(|id| self.entries.get(&id))
            .is_some_and(|it| is_final_notification(&it.entry))
    }

    /// Adds entire lines, so that a resolution does not wait another minute behind its opening.
    /// Returns whether all due entries fit: a digest has a size limit and a single recipient list.
    fn add_lines(
        &mut self,
        entries: &mut Vec<OutboxEntry>,
        lines: Vec<Vec<u64>>,
        cx: &mut Context<'_>,
    ) -> bool {
        let mut is_complete = true;
        for line in lines {
            for id in line {
                self.split(id, cx);
                let Some(queued) = self.entries.get_mut(&id).filter(|e| !e.in_flight) else {
                    continue;
                };
                if entries.len() == DIGEST_MAX || queued.entry.recipients != entries[0].recipients {
                    // An entry that awaits its own retry must not suspend pacing until then.
                    is_complete &= queued.entry.next_at > cx.now;
                    break;
                }
                queued.in_flight = true;
                let entry = queued.entry.clone();
                self.queues
                    .set_in_flight(&entry, true, next_at(&self.entries));
                entries.push(entry);
            }
        }
        is_complete
    }
}

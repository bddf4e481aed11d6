//! Limits the pages about other failing channels.
//!
//! A lost uplink makes every channel fail, and queues each `channel_failing` incident for all the
//! others. These incidents are still open when the uplink returns. A channel that people read
//! therefore gets only the oldest opening, and the other lines are held. [`GRACE`] after that opening
//! is settled or rejected, or after any other delivery, the resolved lines are superseded and the
//! rest are sent.
//!
//! The oldest is never dropped, because only a delivery ends the channel's own failure. Other
//! incidents are not held, and held entries are still copied to the fallback channel. Holds are
//! rebuilt from the pending entries after a restart.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::time::Time;

use super::{Context, Delivery, is_opening, next_at};
use crate::notify::body::Body;
use crate::notify::outbox::{OutboxEntry, OutboxEntryState};

/// The time for the other channels to recover from a connection failure. Must exceed its probe interval
/// and the digest interval, and stay below [`super::COPY_AFTER`]. Probes after HTTP 5xx can take longer.
const GRACE: Duration = Duration::from_secs(90);

/// The `channel_failing` openings of one channel.
#[derive(Debug)]
pub(super) struct Hold {
    oldest_id: u64,
    oldest_key: String,
    /// The openings that wait. None of them was attempted.
    held: BTreeSet<u64>,
    /// The end of the grace period, once it has started.
    pub(super) until: Option<Time>,
}

impl Delivery {
    /// Enables or disables the limit on pages about failing channels. It is disabled by default.
    /// Call this before adding the channel's entries.
    pub fn set_is_read_by_people(&mut self, channel: ChannelId, is_read_by_people: bool) {
        if is_read_by_people {
            self.read_by_people.insert(channel);
        } else {
            self.read_by_people.remove(&channel);
        }
    }

    /// Holds an entry that has just joined its line, if it is a further `channel_failing` opening.
    pub(super) fn hold_channel_failure(&mut self, entry: &OutboxEntry) {
        let applies = self.read_by_people.contains(&entry.channel)
            && entry.recipients.only.is_none()
            && is_opening(entry)
            && is_channel_failure(entry);
        if !applies {
            return;
        }
        let may_have_received = self.may_have_received(entry);
        let hold = self.holds.entry(entry.channel).or_insert_with(|| Hold {
            oldest_id: entry.id,
            oldest_key: entry.key.clone(),
            held: BTreeSet::new(),
            until: None,
        });
        if hold.oldest_id != entry.id && !may_have_received {
            hold.held.insert(entry.id);
            self.queues.set_held(entry, true, next_at(&self.entries));
        }
    }

    /// Whether the channel may already have this incident, and therefore needs its resolution.
    fn may_have_received(&self, entry: &OutboxEntry) -> bool {
        let was_released = entry.next_at > entry.created_at;
        let mut retained = self.retained.get(&entry.subject).into_iter().flatten();
        entry.attempts > 0
            || was_released
            || self.queues.line(entry).len() > 1
            || retained.any(|it| it.channel == entry.channel)
    }

    /// Updates the channel's hold after an entry was settled or rejected.
    pub(super) fn advance_hold(&mut self, entry: &OutboxEntry, now: Time) {
        let Some(hold) = self.holds.get_mut(&entry.channel) else {
            return;
        };
        // Any delivery counts, so that an opening that always fails cannot block a working channel.
        if entry.id == hold.oldest_id || matches!(entry.state, OutboxEntryState::Sent(_)) {
            hold.until.get_or_insert(now + GRACE);
        }
        if hold.held.remove(&entry.id) {
            self.queues.set_held(entry, false, next_at(&self.entries));
        }
    }

    /// When a held entry is released, if that is known.
    pub(super) fn hold_end(&self, entry: &OutboxEntry) -> Option<Time> {
        let hold = self.holds.get(&entry.channel)?;
        hold.until.filter(|_| hold.held.contains(&entry.id))
    }

    /// Ends the holds that are due, and those of channels to which the limit no longer applies.
    pub(super) fn end_holds(&mut self, cx: &mut Context<'_>) {
        for (channel, hold) in std::mem::take(&mut self.holds) {
            let applies = self.read_by_people.contains(&channel);
            if applies && hold.until.is_none_or(|at| cx.now < at) {
                self.holds.insert(channel, hold);
                continue;
            }
            for id in hold.held {
                let Some(queued) = self.entries.get_mut(&id) else {
                    continue;
                };
                // The saved time marks the release, in case a crash loses the attempt's outcome.
                queued.entry.next_at = cx.now;
                let entry = queued.entry.clone();
                self.queues.set_held(&entry, false, next_at(&self.entries));
                if applies && self.is_resolution_queued(&entry) {
                    for id in self.queues.line(&entry) {
                        self.settle(
                            id,
                            OutboxEntryState::Superseded(hold.oldest_key.clone()),
                            cx,
                        );
                    }
                } else {
                    cx.save(entry);
                }
            }
        }
    }
}

/// Whether an entry is about a `channel_failing` incident.
pub(super) fn is_channel_failure(entry: &OutboxEntry) -> bool {
    if !entry.event.starts_with("system.") {
        return false;
    }
    let body = Body::from_json(&entry.body).ok();
    body.and_then(|it| it.data.reason)
        .is_some_and(|it| it.code == ReasonCode::ChannelFailing.as_str())
}

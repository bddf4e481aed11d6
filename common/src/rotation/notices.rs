//! Decides which channels are notified that their shift has started.
//!
//! A channel's shift lasts for as long as it is on duty without a break, even across turns and
//! overrides. Routes, silences and fallback channels do not apply.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::{ChannelId, Epoch};
use vigilmon_model::identity::notification_key;
use vigilmon_model::time::Time;

use super::{Calendar, MEMBERS_MAX, Overrides, PERIOD_MAX};
use crate::notify::body::ShiftPart;
use crate::notify::channel::Channel;
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};

/// How far the clock can move back without undoing a handoff, as in a failover to a host whose
/// clock is behind. After a larger step, the previous member is on call long enough to be notified.
const CLOCK_TOLERANCE: Duration = Duration::from_mins(5);
/// Limits the search for the end of a shift, which a channel that all members share does not have.
const HANDOFFS_MAX: usize = 2 * MEMBERS_MAX;

/// The stored record of a rotation with `notify_shifts`. No other rotation has one.
///
/// It starts empty, so enabling the setting notifies the channels that are on duty.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ShiftNotices {
    /// The notified channels that are on duty, with the end of their shift. After downtime, the end
    /// distinguishes a channel's next shift from the notified one.
    pub notified: BTreeMap<ChannelId, Option<Time>>,
    /// When `notified` last changed.
    pub changed_at: Option<Time>,
}

/// The result of comparing a record with the schedule.
#[derive(Debug)]
pub struct ShiftReview {
    /// The record to store with the notifications.
    pub record: ShiftNotices,
    /// The channels to notify, with the end of their shift.
    pub started: Vec<(ChannelId, Option<Time>)>,
    /// When to review again, unless the configuration changes first.
    pub next: Option<Time>,
}

impl ShiftNotices {
    /// Finds the channels whose shift has started. Shifts that are already over are skipped, and a
    /// disabled channel is notified once it is enabled.
    #[must_use]
    pub fn review(
        &self,
        rotation: ChannelId,
        channels: &BTreeMap<ChannelId, Channel>,
        overrides: &BTreeMap<ChannelId, Overrides>,
        now: Time,
    ) -> ShiftReview {
        let recent = self.changed_at.filter(|it| *it <= now + CLOCK_TOLERANCE);
        let at = recent.map_or(now, |it| it.max(now));
        let calendar = Calendar::new(channels, overrides);
        let duty = calendar.on_duty(rotation, at);
        let (mut notified, mut started) = (BTreeMap::new(), Vec::new());
        for id in duty.channels {
            let known = self.notified.get(&id);
            let continues = known.is_some_and(|end| end.is_none_or(|end| at < end));
            if !continues && channels.get(&id).is_none_or(|it| it.disabled.is_some()) {
                continue;
            }
            let end = shift_end(&calendar, rotation, id, at);
            notified.insert(id, end);
            if !continues {
                started.push((id, end));
            }
        }
        let changed_at = match notified == self.notified {
            true => self.changed_at,
            false => Some(at),
        };
        ShiftReview {
            record: Self {
                notified,
                changed_at,
            },
            started,
            next: duty.next,
        }
    }
}

/// When a channel goes off duty, or `None` if that is not in sight.
fn shift_end(
    calendar: &Calendar<'_>,
    rotation: ChannelId,
    channel: ChannelId,
    from: Time,
) -> Option<Time> {
    let mut at = from;
    for _ in 0..HANDOFFS_MAX {
        let duty = calendar.on_duty(rotation, at);
        if !duty.channels.contains(&channel) {
            return Some(at);
        }
        at = duty.next.filter(|_| at <= from + PERIOD_MAX)?;
    }
    None
}

/// The outbox entry for an element of [`ShiftReview::started`].
#[must_use]
pub fn shift_entry(
    id: u64,
    rotation: &Channel,
    (channel, ends_at): (ChannelId, Option<Time>),
    public_url: &str,
    now: Time,
) -> OutboxEntry {
    let base = public_url.trim_end_matches('/');
    let shift = ShiftPart {
        rotation: rotation.name.to_string(),
        ends_at,
        tz: rotation.time_zone.name().unwrap_or("UTC").to_owned(),
        url: format!("{base}/alerts/channels/{}", rotation.id),
    };
    let subject = OutboxEntrySubject::Shift(format!("{} {}", rotation.id, now.as_millis()));
    let key = notification_key(Epoch::default(), &subject, 1, channel, Purpose::Notice, 0);
    OutboxEntry {
        event: ShiftPart::EVENT.to_owned(),
        body: shift.into_body(now).to_json(),
        ..OutboxEntry::new(id, key, (subject, 1), channel, now)
    }
}

#[cfg(test)]
mod tests;

//! Keepalive notifications, for services that disable a destination that receives nothing.
//!
//! The coordinator stores one time per channel, and consults the delivery log only when that time is too
//! old. Routes, silences and fallbacks do not apply.

use std::time::Duration;

use vigilmon_model::id::ChannelId;
use vigilmon_model::time::Time;

use super::body::{Body, Data};
use super::channel::{Channel, ChannelKind};
use super::outbox::{OutboxEntry, OutboxEntrySubject};
use crate::report;

/// The event type.
pub const EVENT: &str = "keepalive";

/// Whether a channel needs keepalives.
#[must_use]
pub fn is_needed(channel: &Channel) -> bool {
    interval(channel).is_some()
}

/// If a keepalive may be due, returns the time after which a delivery makes it unnecessary. `stored` is the
/// channel's last known delivery or keepalive.
#[must_use]
pub fn due_since(channel: &Channel, stored: Option<Time>, now: Time) -> Option<Time> {
    // A time in the future comes from a clock that was wrong.
    let last = stored.filter(|at| *at <= now).unwrap_or(channel.created_at);
    Some(now - interval(channel)?).filter(|cutoff| last <= *cutoff)
}

fn interval(channel: &Channel) -> Option<Duration> {
    let ChannelKind::Post { service, .. } = &channel.kind else {
        return None;
    };
    service.keepalive.filter(|_| channel.disabled.is_none())
}

/// The outbox entry. Like a report, it opens `channel_failing` only after a day of retries.
#[must_use]
pub fn entry(id: u64, channel: ChannelId, now: Time) -> OutboxEntry {
    let subject = OutboxEntrySubject::Report(format!("{EVENT} {}", now.to_date()));
    let body = Body {
        event: EVENT.to_owned(),
        timestamp: now,
        data: Data::default(),
    };
    OutboxEntry {
        event: EVENT.to_owned(),
        ..report::outbox_entry(id, subject, channel, body.to_json(), now)
    }
}

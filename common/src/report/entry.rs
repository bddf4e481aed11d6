//! Creates the outbox entries of reports. Routes, silences and fallback channels do not apply.

use vigilmon_model::id::{ChannelId, Epoch};
use vigilmon_model::identity::notification_key;
use vigilmon_model::time::Time;

use super::{EVENT, Summary};
use crate::notify::body::{Body, Data};
use crate::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};

impl Summary {
    #[must_use]
    pub fn into_body(self, now: Time) -> Body {
        Body {
            event: EVENT.to_owned(),
            timestamp: now,
            data: Data {
                report: Some(Box::new(self)),
                ..Data::default()
            },
        }
    }
}

/// The entry that delivers a serialized report. Its idempotency key depends only on the subject and
/// the channel, so a receiver can recognize a report that is repeated after a restore.
#[must_use]
pub fn outbox_entry(
    id: u64,
    subject: OutboxEntrySubject,
    channel: ChannelId,
    body: String,
    now: Time,
) -> OutboxEntry {
    let key = notification_key(Epoch::default(), &subject, 1, channel, Purpose::Notice, 0);
    OutboxEntry {
        event: EVENT.to_owned(),
        body,
        ..OutboxEntry::new(id, key, (subject, 1), channel, now)
    }
}

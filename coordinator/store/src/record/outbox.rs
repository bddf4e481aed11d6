//! Storage encoding of outbox entries.

use vigilmon_common::id::{ChannelId, IncidentId, WarningId};
use vigilmon_common::notify::outbox::{
    OutboxEntry, OutboxEntryState, OutboxEntrySubject, Purpose, Recipients,
};

use super::pb::row::{Settled, Subject};
use super::{Invalid, Stored, id, millis, pb, raw, region, required, time};

impl Stored for OutboxEntry {
    type Message = pb::Row;
    const NAME: &'static str = "outbox row";

    fn to_message(&self) -> pb::Row {
        let subject = match &self.subject {
            OutboxEntrySubject::Incident(id) => Subject::Incident(raw(id.as_bytes())),
            OutboxEntrySubject::Warning(id) => Subject::Warning(raw(id.as_bytes())),
            OutboxEntrySubject::Test(text) => Subject::Test(text.clone()),
            OutboxEntrySubject::Report(text) => Subject::Report(text.clone()),
            OutboxEntrySubject::Shift(text) => Subject::Shift(text.clone()),
        };
        let settled = match &self.state {
            OutboxEntryState::Pending => None,
            OutboxEntryState::Sent(at) => Some(Settled::SentMs(at.as_millis())),
            OutboxEntryState::Suppressed(reason) => Some(Settled::Suppressed(reason.clone())),
            OutboxEntryState::Superseded(by) => Some(Settled::Superseded(by.clone())),
            OutboxEntryState::Dead(reason) => Some(Settled::Dead(reason.clone())),
        };
        let region_names = self.region_names.iter();
        pb::Row {
            id: self.id,
            key: self.key.clone(),
            subject: Some(subject),
            seq: self.seq,
            channel: raw(self.channel.as_bytes()),
            fallback_of: match self.purpose {
                Purpose::Notice | Purpose::Step | Purpose::Held | Purpose::Reminder(_) => None,
                Purpose::Fallback(original) => Some(raw(original.as_bytes())),
            },
            step: self.purpose == Purpose::Step,
            held: self.purpose == Purpose::Held,
            reminder: if let Purpose::Reminder(n) = self.purpose {
                n
            } else {
                0
            },
            event: self.event.clone(),
            body: self.body.clone(),
            region_names: region_names
                .map(|(region, name)| (region.to_string(), name.clone()))
                .collect(),
            created_ms: self.created_at.as_millis(),
            attempts: self.attempts,
            next_ms: self.next_at.as_millis(),
            settled,
            fallback: self.fallback.map(|c| raw(c.as_bytes())),
            fell_back: self.fell_back,
            first_failed_ms: millis(self.first_failed_at),
            last_error: self.last_error.clone(),
            receiver: self.recipients.only.clone(),
            without_receivers: self.recipients.without.clone(),
        }
    }

    fn from_message(m: pb::Row) -> Result<Self, Invalid> {
        let subject = match required(m.subject, "subject")? {
            Subject::Incident(bytes) => {
                OutboxEntrySubject::Incident(id(&bytes, IncidentId::from_bytes)?)
            }
            Subject::Warning(bytes) => {
                OutboxEntrySubject::Warning(id(&bytes, WarningId::from_bytes)?)
            }
            Subject::Test(text) => OutboxEntrySubject::Test(text),
            Subject::Report(text) => OutboxEntrySubject::Report(text),
            Subject::Shift(text) => OutboxEntrySubject::Shift(text),
        };
        let state = match m.settled {
            None => OutboxEntryState::Pending,
            Some(Settled::SentMs(at)) => OutboxEntryState::Sent(time(at)),
            Some(Settled::Suppressed(reason)) => OutboxEntryState::Suppressed(reason),
            Some(Settled::Superseded(by)) => OutboxEntryState::Superseded(by),
            Some(Settled::Dead(reason)) => OutboxEntryState::Dead(reason),
        };
        let channel = |bytes: &bytes::Bytes| id(bytes, ChannelId::from_bytes);
        let fallback_of = m.fallback_of.as_ref().map(channel).transpose()?;
        let region_names = m.region_names.into_iter();
        Ok(Self {
            id: m.id,
            key: m.key,
            subject,
            seq: m.seq,
            channel: channel(&m.channel)?,
            purpose: match fallback_of {
                Some(original) => Purpose::Fallback(original),
                None if m.step => Purpose::Step,
                None if m.held => Purpose::Held,
                None if m.reminder > 0 => Purpose::Reminder(m.reminder),
                None => Purpose::Notice,
            },
            event: m.event,
            body: m.body,
            region_names: region_names
                .map(|(id, name)| Ok((region(&id)?, name)))
                .collect::<Result<_, Invalid>>()?,
            created_at: time(m.created_ms),
            attempts: m.attempts,
            next_at: time(m.next_ms),
            state,
            fallback: m.fallback.as_ref().map(channel).transpose()?,
            fell_back: m.fell_back,
            first_failed_at: m.first_failed_ms.map(time),
            last_error: m.last_error,
            recipients: Recipients {
                only: m.receiver,
                without: m.without_receivers,
            },
        })
    }
}

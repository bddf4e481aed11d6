//! Storage encoding of rotations, their overrides and shift notices, and the handoffs of incidents.
//! Decoding applies none of the limits on input.

use std::collections::BTreeSet;

use bytes::Bytes;
use vigilmon_common::id::ChannelId;
use vigilmon_common::incident::Handoffs;
use vigilmon_common::rotation::{Hours, Override, Overrides, Rotation, ShiftNotices};
use vigilmon_common::time::Time;

use super::{Invalid, Stored, id, ids, parse_field, pb, period, raw, time};

impl Stored for Rotation {
    type Message = pb::Rotation;
    const NAME: &'static str = "rotation";

    fn to_message(&self) -> pb::Rotation {
        let members = self.members.iter().map(|it| pb::rotation::Member {
            channels: raw_ids(it),
        });
        pb::Rotation {
            members: members.collect(),
            start: self.start.map(|it| it.to_string()),
            shift_ms: u64::try_from(self.shift.as_millis()).unwrap_or(u64::MAX),
            hours: self.hours.iter().map(ToString::to_string).collect(),
            otherwise: self.otherwise.map(|it| raw(it.as_bytes())),
        }
    }

    fn from_message(m: pb::Rotation) -> Result<Self, Invalid> {
        let members = m
            .members
            .iter()
            .map(|it| ids(&it.channels, ChannelId::from_bytes));
        let hours = m
            .hours
            .iter()
            .map(|it| Hours::parse(it).map_err(Invalid::new));
        let otherwise = m.otherwise.map(|it| id(&it, ChannelId::from_bytes));
        Ok(Self {
            members: members.collect::<Result<_, _>>()?,
            start: m.start.as_deref().map(parse_field).transpose()?,
            shift: period(m.shift_ms)?,
            hours: hours.collect::<Result<_, _>>()?,
            otherwise: otherwise.transpose()?,
        })
    }
}

impl Stored for Overrides {
    type Message = pb::Overrides;
    const NAME: &'static str = "override";

    fn to_message(&self) -> pb::Overrides {
        let entry = |it: &Override| pb::overrides::Entry {
            id: it.id,
            to: raw_ids(&it.to),
            from_ms: it.from.as_millis(),
            until_ms: it.until.as_millis(),
        };
        pb::Overrides {
            issued: self.issued,
            list: self.list.iter().map(entry).collect(),
        }
    }

    fn from_message(m: pb::Overrides) -> Result<Self, Invalid> {
        let entry = |it: &pb::overrides::Entry| -> Result<Override, Invalid> {
            Ok(Override {
                id: it.id,
                to: ids(&it.to, ChannelId::from_bytes)?,
                from: time(it.from_ms),
                until: time(it.until_ms),
            })
        };
        Ok(Self {
            issued: m.issued,
            list: m.list.iter().map(entry).collect::<Result<_, _>>()?,
        })
    }
}

impl Stored for ShiftNotices {
    type Message = pb::ShiftNotices;
    const NAME: &'static str = "shift notice";

    fn to_message(&self) -> pb::ShiftNotices {
        let notified = self.notified.iter();
        let notified = notified.map(|(channel, until)| pb::shift_notices::Entry {
            channel: raw(channel.as_bytes()),
            until_ms: until.map(Time::as_millis),
        });
        pb::ShiftNotices {
            notified: notified.collect(),
            changed_ms: self.changed_at.map(Time::as_millis),
        }
    }

    fn from_message(m: pb::ShiftNotices) -> Result<Self, Invalid> {
        let entry = |it: &pb::shift_notices::Entry| {
            id(&it.channel, ChannelId::from_bytes).map(|id| (id, it.until_ms.map(time)))
        };
        Ok(Self {
            notified: m.notified.iter().map(entry).collect::<Result<_, _>>()?,
            changed_at: m.changed_ms.map(time),
        })
    }
}

pub(super) fn handoffs_message(handoffs: &Handoffs) -> Option<pb::Handoffs> {
    let copy = |(fallback, primary): &(ChannelId, ChannelId)| pb::FallbackCopy {
        fallback: raw(fallback.as_bytes()),
        primary: raw(primary.as_bytes()),
    };
    (*handoffs != Handoffs::default()).then(|| pb::Handoffs {
        escalated: raw_ids(&handoffs.escalated),
        relieved: raw_ids(&handoffs.relieved),
        returning: raw_ids(&handoffs.returning),
        skipped: raw_ids(&handoffs.skipped),
        unopened: raw_ids(&handoffs.unopened),
        copies: handoffs.copies.iter().map(copy).collect(),
    })
}

pub(super) fn handoffs(m: &pb::Handoffs) -> Result<Handoffs, Invalid> {
    let set = |list: &[Bytes]| ids(list, ChannelId::from_bytes).map(BTreeSet::from_iter);
    let channel = |bytes| id(bytes, ChannelId::from_bytes);
    let copies = m
        .copies
        .iter()
        .map(|it| Ok((channel(&it.fallback)?, channel(&it.primary)?)));
    Ok(Handoffs {
        escalated: set(&m.escalated)?,
        relieved: set(&m.relieved)?,
        returning: set(&m.returning)?,
        skipped: set(&m.skipped)?,
        unopened: set(&m.unopened)?,
        copies: copies.collect::<Result<_, Invalid>>()?,
    })
}

fn raw_ids<'a>(channels: impl IntoIterator<Item = &'a ChannelId>) -> Vec<Bytes> {
    channels.into_iter().map(|it| raw(it.as_bytes())).collect()
}

//! The stored form of an incident's dependency holds.

use std::collections::BTreeSet;

use bytes::Bytes;
use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::incident::{Confirmation, Dependencies, Hold, HoldPhase};

use super::pb::dependency_hold::Phase;
use super::{Invalid, id, pb, raw, time};

pub(super) fn to_message(record: &Dependencies) -> Option<pb::IncidentDependencies> {
    let confirmation = record.confirmation.as_ref();
    (*record != Dependencies::default()).then(|| pb::IncidentDependencies {
        dependents: record.dependents,
        confirmed_seq: record.confirmed_seq,
        confirming_since_ms: confirmation.map(|it| it.since.as_millis()),
        confirming_name: confirmation.map(|it| it.name.clone()).unwrap_or_default(),
        holds: record.holds.iter().map(hold_message).collect(),
        undelivered: ids(&record.undelivered),
    })
}

pub(super) fn from_message(m: pb::IncidentDependencies) -> Result<Dependencies, Invalid> {
    Ok(Dependencies {
        dependents: m.dependents,
        confirmed_seq: m.confirmed_seq,
        confirmation: m.confirming_since_ms.map(|since| Confirmation {
            since: time(since),
            name: m.confirming_name,
        }),
        holds: m.holds.into_iter().map(hold).collect::<Result<_, _>>()?,
        undelivered: channels(&m.undelivered)?,
    })
}

fn hold_message(hold: &Hold) -> pb::DependencyHold {
    pb::DependencyHold {
        ancestor: raw(hold.ancestor.as_bytes()),
        name: hold.name.clone(),
        channels: ids(&hold.channels),
        escalation: ids(&hold.escalation),
        interruptions: hold.interruptions,
        phase: match hold.phase {
            HoldPhase::Down => None,
            HoldPhase::Grace(until) => Some(Phase::GraceUntil(until.as_millis())),
            HoldPhase::Recheck(since) => Some(Phase::RecheckSince(since.as_millis())),
            HoldPhase::Released(at) => Some(Phase::Released(at.as_millis())),
        },
    }
}

fn hold(m: pb::DependencyHold) -> Result<Hold, Invalid> {
    Ok(Hold {
        ancestor: id(&m.ancestor, MonitorId::from_bytes)?,
        name: m.name,
        channels: channels(&m.channels)?,
        escalation: channels(&m.escalation)?,
        interruptions: m.interruptions,
        phase: match m.phase {
            None => HoldPhase::Down,
            Some(Phase::GraceUntil(until)) => HoldPhase::Grace(time(until)),
            Some(Phase::RecheckSince(since)) => HoldPhase::Recheck(time(since)),
            Some(Phase::Released(at)) => HoldPhase::Released(time(at)),
        },
    })
}

fn ids(channels: &BTreeSet<ChannelId>) -> Vec<Bytes> {
    channels.iter().map(|it| raw(it.as_bytes())).collect()
}

fn channels(ids: &[Bytes]) -> Result<BTreeSet<ChannelId>, Invalid> {
    ids.iter().map(|it| id(it, ChannelId::from_bytes)).collect()
}

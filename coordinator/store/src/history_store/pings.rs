//! Stores heartbeat pings.
//!
//! A group of pings is one value in the log, keyed by its first and last sequence numbers, and is
//! replayed after a crash. Each ping is also written to its heartbeat's ring buffer, and its body
//! is keyed by sequence number. A group is written in one batch. The log's keys are kept in memory,
//! so appending and truncating need no reads.

use std::cmp::Reverse;
use std::collections::{HashSet, VecDeque};
use std::ops::ControlFlow::{Break, Continue};

use bytes::Bytes;
use vigilmon_common::heartbeat::{PINGS_KEPT, Ping};
use vigilmon_common::id::MonitorId;

use super::key;
use super::read::unreadable;
use crate::error::Cause;
use crate::history::ring_index;
use crate::record::{Stored, pings};
use crate::tables::{Put, Table, Tables};
use crate::{StoredPing, record};

/// The numbers of a group's first and last ping.
pub(super) type Span = (u64, u64);

/// The groups of the log, oldest first.
#[derive(Default)]
pub(super) struct Groups(VecDeque<Span>);

impl Groups {
    pub(super) fn load(tables: &dyn Tables) -> Result<Self, Cause> {
        let mut groups = VecDeque::new();
        tables.scan(Table::PingLog, (&[], key::END), false, |key, _| {
            groups.push_back(span(key)?);
            Ok(Continue(()))
        })?;
        Ok(Self(groups))
    }

    /// The number of the newest ping.
    pub(super) fn last(&self) -> u64 {
        self.0.back().map_or(0, |(_, last)| *last)
    }

    pub(super) fn push(&mut self, group: Span) {
        self.0.push_back(group);
    }

    /// Removes the groups with no ping above `up_to`, except the newest, and returns the writes
    /// that delete them.
    pub(super) fn forget(&mut self, up_to: u64) -> Vec<Put> {
        let mut puts = Vec::new();
        while let Some(oldest) = self.0.front()
            && oldest.1 <= up_to
            && self.0.len() > 1
        {
            puts.push((Table::PingLog, key::ping_group(*oldest), None));
            self.0.pop_front();
        }
        puts
    }
}

fn span(key: &[u8]) -> Result<Span, Cause> {
    key::ping_span(key).ok_or_else(|| Cause::new("a ping group has no sequence numbers"))
}

/// Returns the writes that store a group, and its sequence range unless it is empty.
pub(super) fn append_puts(all: &[StoredPing], drop_bodies: Vec<u64>) -> (Vec<Put>, Option<Span>) {
    let mut puts = Vec::with_capacity(all.len() + drop_bodies.len() + 1);
    let dropped: HashSet<u64> = drop_bodies.iter().copied().collect();
    let mut group = pings::Group::with_capacity(all.len());
    for StoredPing { ping, body } in all {
        let record = group.push(ping);
        let ring_key = key::ping(ping.heartbeat, ring_index(ping));
        puts.push((Table::Pings, ring_key, Some(record)));
        // Skip a body that this same call deletes.
        if let Some(body) = body.as_ref().filter(|_| !dropped.contains(&ping.seq)) {
            let value = pings::encode_body(body);
            puts.push((Table::PingBodies, key::ping_body(ping.seq), Some(value)));
        }
    }
    puts.extend(bodies_dropped(drop_bodies));
    let (Some(first), Some(last)) = (all.first(), all.last()) else {
        return (puts, None);
    };
    let numbers = (first.ping.seq, last.ping.seq);
    puts.push((Table::PingLog, key::ping_group(numbers), Some(group.done())));
    (puts, Some(numbers))
}

fn bodies_dropped(bodies: Vec<u64>) -> impl Iterator<Item = Put> {
    let body = |seq| (Table::PingBodies, key::ping_body(seq), None);
    bodies.into_iter().map(body)
}

pub(super) fn removal_puts(
    tables: &dyn Tables,
    heartbeat: MonitorId,
    bodies: Vec<u64>,
) -> Result<Vec<Put>, Cause> {
    let mut puts: Vec<Put> = bodies_dropped(bodies).collect();
    let prefix = key::monitor(heartbeat);
    let range = (prefix.as_slice(), &*key::prefix_end(&prefix));
    tables.scan(Table::Pings, range, false, |key, _| {
        puts.push((Table::Pings, key.to_vec(), None));
        Ok(Continue(()))
    })?;
    Ok(puts)
}

/// Logged pings with sequence numbers above `after`.
pub(super) fn replay(tables: &dyn Tables, after: u64, limit: usize) -> Result<Vec<Ping>, Cause> {
    let first = after.saturating_add(1);
    // The group that contains `first` may start earlier.
    let mut from = key::ping_group((first, 0));
    let before = (&[][..], &*key::ping_group((first, u64::MAX)));
    tables.scan(Table::PingLog, before, true, |key, _| {
        from = key.to_vec();
        Ok(Break(()))
    })?;
    let mut found = Vec::new();
    tables.scan(Table::PingLog, (&from, key::END), false, |_, value| {
        if found.len() >= limit {
            return Ok(Break(()));
        }
        let group = pings::decode(value).map_err(unreadable("ping group"))?;
        found.extend(group.into_iter().filter(|ping| ping.seq > after));
        Ok(Continue(()))
    })?;
    found.truncate(limit);
    Ok(found)
}

/// A heartbeat's last pings, newest first.
pub(super) fn recent(
    tables: &dyn Tables,
    heartbeat: MonitorId,
    limit: usize,
) -> Result<Vec<Ping>, Cause> {
    let mut found: Vec<Ping> = Vec::with_capacity(PINGS_KEPT);
    let prefix = key::monitor(heartbeat);
    let range = (prefix.as_slice(), &*key::prefix_end(&prefix));
    tables.scan(Table::Pings, range, false, |_, value| {
        found.push(record::decode(value).map_err(unreadable(Ping::NAME))?);
        Ok(Continue(()))
    })?;
    found.sort_by_key(|ping| Reverse(ping.n));
    found.truncate(limit);
    Ok(found)
}

/// The retained part of a ping's body.
pub(super) fn body(tables: &dyn Tables, seq: u64) -> Result<Option<Bytes>, Cause> {
    let value = tables.get(Table::PingBodies, &key::ping_body(seq))?;
    let body = value.map(pings::decode_body).transpose();
    body.map_err(unreadable("ping body"))
}

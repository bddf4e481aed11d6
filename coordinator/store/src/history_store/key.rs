//! Key encoding for the history store. Keys are big-endian tuples, so byte order matches tuple
//! order.

use vigilmon_common::id::{AgentId, ChannelId, IncidentId, MonitorId, ProjectId};
use vigilmon_common::identity;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{MarkState, UptimeMark};

use crate::history::{hour_of_day, index_time};
pub(super) use crate::tables::END;
use crate::{DeliveryCursor, HistoryNo, PendingId};

/// The length of a shard and a monitor ID.
pub(super) const MONITOR_BYTES: usize = 17;

pub(super) struct Key(Vec<u8>);

impl Key {
    pub(super) fn new() -> Self {
        Self(Vec::with_capacity(48))
    }

    pub(super) fn bytes(mut self, bytes: &[u8]) -> Self {
        self.0.extend(bytes);
        self
    }

    pub(super) fn number(self, number: u64) -> Self {
        self.bytes(&number.to_be_bytes())
    }

    /// Times before the epoch sort before those after it.
    pub(super) fn time(self, time: Time) -> Self {
        self.number(time.as_millis().cast_unsigned() ^ 1 << 63)
    }

    /// Appends the monitor's shard, then its ID.
    pub(super) fn monitor(self, monitor: MonitorId) -> Self {
        let shard = identity::shard(monitor);
        self.bytes(&[shard]).bytes(monitor.as_bytes())
    }

    pub(super) fn done(self) -> Vec<u8> {
        self.0
    }
}

/// The smallest key greater than all keys that start with `prefix`.
pub(super) fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while end.pop_if(|byte| *byte == u8::MAX).is_some() {}
    if let Some(last) = end.last_mut() {
        *last += 1;
    }
    end
}

pub(super) fn chunk(no: HistoryNo) -> Vec<u8> {
    Key::new().number(no.0).done()
}

pub(super) fn chunk_after(no: HistoryNo) -> Vec<u8> {
    chunk(HistoryNo(no.0.saturating_add(1)))
}

pub(super) fn chunk_no(key: &[u8]) -> Option<HistoryNo> {
    Some(HistoryNo(u64::from_be_bytes(key.try_into().ok()?)))
}

/// The key of a block in the table of an hour. `first` is the first group of its pass.
pub(super) fn block(monitor: MonitorId, first: HistoryNo, back_filled: bool) -> Vec<u8> {
    let key = Key::new().monitor(monitor).number(first.0);
    key.bytes(&[back_filled.into()]).done()
}

/// Whether a key in the table of an hour is that of backfilled results.
pub(super) fn is_back_filled(block: &[u8]) -> bool {
    block.ends_with(&[1])
}

/// The key of a block in the table of a day. The last byte keeps a late block from replacing a merged
/// one.
pub(super) fn day_block(hour: Time, block: &[u8], is_merged: bool) -> Vec<u8> {
    [&[hour_of_day(hour)], block, &[is_merged.into()]].concat()
}

pub(super) fn monitor(monitor: MonitorId) -> Vec<u8> {
    Key::new().monitor(monitor).done()
}

/// The monitor at the start of a key.
pub(super) fn monitor_of(key: &[u8]) -> Option<MonitorId> {
    Some(MonitorId::from_bytes(
        key.get(1..MONITOR_BYTES)?.try_into().ok()?,
    ))
}

pub(super) fn summary(monitor: MonitorId, hour: Time) -> Vec<u8> {
    Key::new().monitor(monitor).time(hour).done()
}

/// The hour in a summary's key.
pub(super) fn summary_hour(key: &[u8]) -> Option<Time> {
    time_of(key.get(17..25)?)
}

/// Marks an hour as not yet summarized.
pub(super) fn unsummarised(hour: Time) -> Vec<u8> {
    Key::new().time(hour).done()
}

/// Marks one monitor's hour as needing a new summary.
pub(super) fn unsummarised_of(hour: Time, monitor: MonitorId) -> Vec<u8> {
    Key::new().time(hour).monitor(monitor).done()
}

/// Decodes such a marker into its hour and monitor. No monitor means all monitors.
pub(super) fn unsummarised_parts(key: &[u8]) -> Option<(Time, Option<MonitorId>)> {
    let (hour, monitor) = key.split_at_checked(8)?;
    let monitor = monitor.get(1..17).map(<[u8; 16]>::try_from);
    let monitor = monitor.transpose().ok()?.map(MonitorId::from_bytes);
    Some((time_of(hour)?, monitor))
}

/// The inverse of [`Key::time`].
pub(super) fn time_of(bytes: &[u8]) -> Option<Time> {
    let number = u64::from_be_bytes(bytes.try_into().ok()?) ^ 1 << 63;
    Some(Time::from_millis(number.cast_signed()))
}

/// The prefix of a project's audit entries and incidents, so that a query reads only its own range.
/// `default` has none. The other prefixes sort before every timestamp.
pub(super) fn project(project: ProjectId) -> Vec<u8> {
    match project.is_default() {
        true => Vec::new(),
        false => Key::new().bytes(&[0]).bytes(project.as_bytes()).done(),
    }
}

/// The start of a project's range.
pub(super) fn project_start(id: ProjectId) -> Vec<u8> {
    if id.is_default() {
        vec![1]
    } else {
        project(id)
    }
}

pub(super) fn audit(owner: ProjectId, at: Time, position: PendingId) -> Vec<u8> {
    Key(project(owner)).time(at).bytes(&event(position)).done()
}

pub(super) fn deliveries(channel: ChannelId, at: Time) -> Vec<u8> {
    Key::new().bytes(channel.as_bytes()).time(at).done()
}

pub(super) fn delivery(channel: ChannelId, position: DeliveryCursor) -> Vec<u8> {
    let prefix = Key::new().bytes(&deliveries(channel, position.at));
    let attempt = position.attempt.to_be_bytes();
    prefix.number(position.entry_id).bytes(&attempt).done()
}

pub(super) fn span(monitor: MonitorId, from: Time, agent: AgentId) -> Vec<u8> {
    let from = Key::new().monitor(monitor).time(from);
    from.bytes(agent.as_bytes()).done()
}

/// The key of a position in a heartbeat's ring buffer of pings.
pub(super) fn ping(heartbeat: MonitorId, position: u8) -> Vec<u8> {
    Key::new().monitor(heartbeat).bytes(&[position]).done()
}

/// The key of a ping group: its first and last sequence numbers.
pub(super) fn ping_group((first, last): (u64, u64)) -> Vec<u8> {
    Key::new().number(first).number(last).done()
}

/// The inverse of `ping_group`.
pub(super) fn ping_span(key: &[u8]) -> Option<(u64, u64)> {
    let (first, last) = key.split_at_checked(8)?;
    let number = |bytes: &[u8]| Some(u64::from_be_bytes(bytes.try_into().ok()?));
    Some((number(first)?, number(last)?))
}

pub(super) fn ping_body(seq: u64) -> Vec<u8> {
    Key::new().number(seq).done()
}

pub(super) fn event(cursor: PendingId) -> Vec<u8> {
    let prefix = Key::new().number(cursor.commit.0);
    prefix.bytes(&cursor.place.to_be_bytes()).done()
}

pub(super) fn incidents(owner: ProjectId, at: Time) -> Vec<u8> {
    Key(project(owner)).time(at).done()
}

pub(super) fn incident(owner: ProjectId, at: Time, id: IncidentId) -> Vec<u8> {
    Key(project(owner)).time(at).bytes(id.as_bytes()).done()
}

pub(super) fn incidents_of(monitor: MonitorId, at: Time) -> Vec<u8> {
    Key::new().monitor(monitor).time(at).done()
}

pub(super) fn incident_of(monitor: MonitorId, at: Time, id: IncidentId) -> Vec<u8> {
    let prefix = Key::new().bytes(&incidents_of(monitor, at));
    prefix.bytes(id.as_bytes()).done()
}

/// The lower bound for the keys of marks indexed at or after `time`.
pub(super) fn marks(time: Time) -> Vec<u8> {
    Key::new().time(time).done()
}

pub(super) fn mark(mark: &UptimeMark) -> Vec<u8> {
    let key = Key::new().time(index_time(mark));
    match mark.state {
        MarkState::Running => key.bytes(&[0]),
        MarkState::Unevaluated(monitor) => key.bytes(&[1]).bytes(monitor.as_bytes()),
        MarkState::Down(monitor, incident) => {
            let prefix = key.bytes(&[2]).bytes(monitor.as_bytes());
            prefix.bytes(incident.as_bytes())
        }
    }
    .done()
}

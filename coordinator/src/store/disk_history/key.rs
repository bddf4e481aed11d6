//! Keys of the history: big-endian tuples, so that the bytes sort as their parts do.

use vigilmon_common::id::{AgentId, ChannelId, IncidentId, MonitorId, ProjectId};
use vigilmon_common::identity;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Mark, Marked};

use crate::store::history::kept_under;
pub(super) use crate::store::tables::END;
use crate::store::{DeliveryPlace, HistoryNo, PendingId};

/// Collects the parts of a key.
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

    /// A monitor behind its shard.
    pub(super) fn monitor(self, monitor: MonitorId) -> Self {
        let shard = identity::shard(monitor);
        self.bytes(&[shard]).bytes(monitor.as_bytes())
    }

    pub(super) fn done(self) -> Vec<u8> {
        self.0
    }
}

/// The first key behind all that begin with `prefix`.
pub(super) fn behind(prefix: &[u8]) -> Vec<u8> {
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

pub(super) fn chunk_no(key: &[u8]) -> Option<HistoryNo> {
    Some(HistoryNo(u64::from_be_bytes(key.try_into().ok()?)))
}

/// A block: what an agent saw of a monitor in an hour of the day, as far as one sealing took it.
pub(super) fn block(monitor: MonitorId, hour: u8, agent: AgentId, first: HistoryNo) -> Vec<u8> {
    let hour_of = Key::new().monitor(monitor).bytes(&[hour]);
    hour_of.bytes(agent.as_bytes()).number(first.0).done()
}

/// Like [`block`], for the results that arrived by a backfill.
pub(super) fn back_filled_block(
    monitor: MonitorId,
    hour: u8,
    agent: AgentId,
    first: HistoryNo,
) -> Vec<u8> {
    Key(block(monitor, hour, agent, first)).bytes(&[1]).done()
}

/// The hour in a block's key.
pub(super) fn block_hour(key: &[u8]) -> Option<u8> {
    key.get(17).copied()
}

/// What all keys of a monitor's blocks of an hour of the day begin with.
pub(super) fn blocks_of_hour(monitor: MonitorId, hour: u8) -> Vec<u8> {
    Key::new().monitor(monitor).bytes(&[hour]).done()
}

/// Where the monitor that a key of a day or a month begins with is followed by the next.
pub(super) fn next_monitor(key: &[u8]) -> Option<(MonitorId, Vec<u8>)> {
    let monitor = key.get(1..17)?.try_into().ok()?;
    Some((MonitorId::from_bytes(monitor), behind(&key[..17])))
}

/// The summaries of an hour.
pub(super) fn summary(monitor: MonitorId, hour: Time) -> Vec<u8> {
    Key::new().monitor(monitor).time(hour).done()
}

/// The hour in a summary's key.
pub(super) fn summary_hour(key: &[u8]) -> Option<Time> {
    time_of(key.get(17..25)?)
}

/// That an hour is to be summarised.
pub(super) fn unsummarised(hour: Time) -> Vec<u8> {
    Key::new().time(hour).done()
}

/// That an hour of one monitor is to be summarised again.
pub(super) fn unsummarised_of(hour: Time, monitor: MonitorId) -> Vec<u8> {
    Key::new().time(hour).monitor(monitor).done()
}

/// What is to be summarised: an hour, and of which monitor if not of all.
pub(super) fn unsummarised_parts(key: &[u8]) -> Option<(Time, Option<MonitorId>)> {
    let (hour, monitor) = key.split_at_checked(8)?;
    let monitor = monitor.get(1..17).map(<[u8; 16]>::try_from);
    let monitor = monitor.transpose().ok()?.map(MonitorId::from_bytes);
    Some((time_of(hour)?, monitor))
}

/// The time that [`Key::time`] wrote.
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

pub(super) fn audit(owner: ProjectId, at: Time, place: PendingId) -> Vec<u8> {
    Key(project(owner)).time(at).bytes(&event(place)).done()
}

pub(super) fn deliveries(channel: ChannelId, at: Time) -> Vec<u8> {
    Key::new().bytes(channel.as_bytes()).time(at).done()
}

pub(super) fn delivery(channel: ChannelId, place: DeliveryPlace) -> Vec<u8> {
    let of_row = Key::new().bytes(&deliveries(channel, place.at));
    let attempt = place.attempt.to_be_bytes();
    of_row.number(place.row).bytes(&attempt).done()
}

pub(super) fn spans(monitor: MonitorId) -> Vec<u8> {
    Key::new().monitor(monitor).done()
}

pub(super) fn span(monitor: MonitorId, from: Time, agent: AgentId) -> Vec<u8> {
    let from = Key::new().monitor(monitor).time(from);
    from.bytes(agent.as_bytes()).done()
}

/// What all keys of a heartbeat's pings begin with.
pub(super) fn pings(heartbeat: MonitorId) -> Vec<u8> {
    Key::new().monitor(heartbeat).done()
}

/// A ping by its place in its heartbeat's ring.
pub(super) fn ping(heartbeat: MonitorId, place: u8) -> Vec<u8> {
    Key::new().monitor(heartbeat).bytes(&[place]).done()
}

/// A group of pings by the numbers of its first and last.
pub(super) fn ping_group((first, last): (u64, u64)) -> Vec<u8> {
    Key::new().number(first).number(last).done()
}

/// The numbers in a group's key.
pub(super) fn ping_span(key: &[u8]) -> Option<(u64, u64)> {
    let (first, last) = key.split_at_checked(8)?;
    let number = |bytes: &[u8]| Some(u64::from_be_bytes(bytes.try_into().ok()?));
    Some((number(first)?, number(last)?))
}

pub(super) fn ping_body(seq: u64) -> Vec<u8> {
    Key::new().number(seq).done()
}

pub(super) fn event(cursor: PendingId) -> Vec<u8> {
    let of_commit = Key::new().number(cursor.commit.0);
    of_commit.bytes(&cursor.place.to_be_bytes()).done()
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
    let of_monitor = Key::new().bytes(&incidents_of(monitor, at));
    of_monitor.bytes(id.as_bytes()).done()
}

/// What the keys of marks that are kept under this time or a later one are not before.
pub(super) fn marks(time: Time) -> Vec<u8> {
    Key::new().time(time).done()
}

pub(super) fn mark(mark: &Mark) -> Vec<u8> {
    let key = Key::new().time(kept_under(mark));
    match mark.what {
        Marked::Running => key.bytes(&[0]),
        Marked::Unjudged(monitor) => key.bytes(&[1]).bytes(monitor.as_bytes()),
        Marked::Down(monitor, incident) => {
            let of = key.bytes(&[2]).bytes(monitor.as_bytes());
            of.bytes(incident.as_bytes())
        }
    }
    .done()
}

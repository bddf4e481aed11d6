//! Maps the state to the keys and values of one ordered tree.
//!
//! A key consists of the shard, [`KEY_SPACE`], the table and the ID, all big-endian, so that each
//! shard is a contiguous range. Records that belong to no monitor are in the fleet shard. Storage
//! engines write the output of [`Writes::new`] and pass their entries to [`read`].

mod parallel;
mod verification;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::account::{AccountChange, Email};
use vigilmon_common::fleet::system;
use vigilmon_common::id::{ChannelId, Epoch, IncidentId, MonitorId, ProjectId, StatusPageId};
use vigilmon_common::identity::{self, MONITOR_SHARDS};
use vigilmon_common::maintenance::{LogChange, Record};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::project::quota::EmailCount;
use vigilmon_common::status_page::subscriber::SubscriberChange;
use vigilmon_common::time::Time;
use vigilmon_common::warning::PartialFailure;

pub(crate) use self::parallel::read_in_parallel;
pub(crate) use self::verification::Verification;
use super::{
    Invalid, Seal, Stored, decode, encode, frame, heartbeat, id, mailing, monitor, packs, pb, raw,
    status_page, time, unframe,
};
use crate::change::missing_incident_error;
use crate::{
    Change, CommitNo, Entry, HistoryNo, HistoryRecord, PendingId, PendingRecord, PingKeyRecord,
    State, StoreError,
};

/// The shard of everything that belongs to no monitor.
const FLEET_SHARD: u8 = MONITOR_SHARDS;

/// The second part of every key. Records store their project, because deletions know only IDs.
const KEY_SPACE: u32 = 1;

/// The third part of a key.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
enum Table {
    Mark = 1,
    Monitor = 2,
    Durable = 3,
    Incident = 4,
    Outbox = 5,
    Channel = 6,
    Route = 7,
    Region = 8,
    Agent = 9,
    AgentToken = 10,
    ApiToken = 11,
    Generation = 12,
    Pending = 13,
    Heartbeat = 14,
    HeartbeatDurable = 15,
    StatusPage = 16,
    Post = 17,
    Silence = 18,
    Maintenance = 30,
    /// Earlier formats reject this table, so they cannot mix the projects of a store.
    Project = 19,
    PingKey = 20,
    Account = 21,
    Member = 22,
    Session = 23,
    Link = 24,
    Subscriber = 25,
    SubscriberLedger = 26,
    Mailings = 27,
    MailingProgress = 28,
    PageDetails = 31,
    Report = 29,
    Overrides = 32,
    ShiftNotices = 33,
    IntermittentWarning = 34,
    Disruptions = 35,
    AddressWarning = 36,
    Removal = 37,
    Objective = 38,
    IncomingKey = 39,
    Erasure = 40,
}

impl Table {
    const ALL: [Self; 40] = [
        Self::Mark,
        Self::Monitor,
        Self::Durable,
        Self::Incident,
        Self::Outbox,
        Self::Channel,
        Self::Route,
        Self::Region,
        Self::Agent,
        Self::AgentToken,
        Self::ApiToken,
        Self::Generation,
        Self::Pending,
        Self::Heartbeat,
        Self::HeartbeatDurable,
        Self::StatusPage,
        Self::Post,
        Self::Silence,
        Self::Maintenance,
        Self::Project,
        Self::PingKey,
        Self::Account,
        Self::Member,
        Self::Session,
        Self::Link,
        Self::Subscriber,
        Self::SubscriberLedger,
        Self::Mailings,
        Self::MailingProgress,
        Self::PageDetails,
        Self::Report,
        Self::Overrides,
        Self::ShiftNotices,
        Self::IntermittentWarning,
        Self::Disruptions,
        Self::AddressWarning,
        Self::Removal,
        Self::Objective,
        Self::IncomingKey,
        Self::Erasure,
    ];

    const fn of_warning(kind: PartialFailure) -> Self {
        match kind {
            PartialFailure::Intermittent => Self::IntermittentWarning,
            PartialFailure::Address => Self::AddressWarning,
        }
    }
}

const EPOCH: &[u8] = b"epoch";
const COMMIT: &[u8] = b"commit";
const APPLIED: &[u8] = b"applied";
const PINGED: &[u8] = b"pinged";
const ALIVE: &[u8] = b"alive";
const PING_KEY: &[u8] = b"ping-key";
const SETTINGS: &[u8] = b"settings";
const REVISION: &[u8] = b"revision";
const REDO: &[u8] = b"redo";
/// Followed by the project's ID.
const EMAILS: &[u8] = b"emails/";

fn key(shard: u8, table: Table, id: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(6 + id.len());
    key.push(shard);
    key.extend(KEY_SPACE.to_be_bytes());
    key.push(table as u8);
    key.extend(id);
    key
}

fn fleet(table: Table, id: &[u8]) -> Vec<u8> {
    key(FLEET_SHARD, table, id)
}

/// The key prefixes of the records that a standby needs to notify the channels.
pub(crate) fn routing_prefixes() -> [Vec<u8>; 6] {
    [
        fleet(Table::Mark, EPOCH),
        fleet(Table::Mark, SETTINGS),
        fleet(Table::Channel, &[]),
        fleet(Table::Route, &[]),
        fleet(Table::Report, &[]),
        fleet(Table::Overrides, &[]),
    ]
}

fn monitor_key(table: Table, monitor: MonitorId) -> Vec<u8> {
    key(identity::shard(monitor), table, monitor.as_bytes())
}

pub(crate) fn number(value: u64) -> Vec<u8> {
    frame(&pb::Number { value })
}

/// A key and its new value. `None` deletes the key.
pub(crate) type Write = (Vec<u8>, Option<Vec<u8>>);

/// The encoded changes of a commit that has no number yet.
pub(crate) struct Writes {
    writes: Vec<Write>,
    /// Pending history records, each with its index among the changes.
    pending: packs::Packer,
}

impl Writes {
    pub(crate) fn new(changes: impl IntoIterator<Item = Change>, seal: &dyn Seal) -> Self {
        let changes = changes.into_iter();
        let mut all = Self {
            writes: Vec::with_capacity(changes.size_hint().0 + 1),
            pending: packs::Packer::default(),
        };
        for (place, change) in (0..).zip(changes) {
            all.add(place, change, seal);
        }
        all
    }

    /// The writes of the commit with this number, in order.
    pub(crate) fn numbered(self, commit: CommitNo) -> Vec<Write> {
        let mut writes = self.writes;
        for (place, record) in self.pending.finish() {
            let id = PendingId { commit, place };
            writes.push((pending_key(id), Some(record)));
        }
        writes.push((fleet(Table::Mark, COMMIT), Some(number(commit.0))));
        writes
    }

    fn put<T: Stored>(&mut self, key: Vec<u8>, record: &T) {
        self.writes.push((key, Some(encode(record))));
    }

    fn remove(&mut self, key: Vec<u8>) {
        self.writes.push((key, None));
    }

    fn mark(&mut self, name: &[u8], value: Vec<u8>) {
        self.writes.push((fleet(Table::Mark, name), Some(value)));
    }

    fn add_account(&mut self, change: AccountChange) {
        let account = |email: &Email| fleet(Table::Account, email.as_str().as_bytes());
        let member = |project: ProjectId, email: &Email| {
            let mut key = fleet(Table::Member, project.as_bytes());
            key.extend(email.as_str().as_bytes());
            key
        };
        match change {
            AccountChange::PutAccount(it) => self.put(account(&it.email), &*it),
            AccountChange::RemoveAccount(email) => self.remove(account(&email)),
            AccountChange::PutMember(it) => self.put(member(it.project, &it.email), &it),
            AccountChange::RemoveMember(project, email) => self.remove(member(project, &email)),
            AccountChange::PutSession(it) => self.put(fleet(Table::Session, &it.digest), &it),
            AccountChange::RemoveSession(digest) => self.remove(fleet(Table::Session, &digest)),
            AccountChange::PutLink(it) => self.put(fleet(Table::Link, &it.digest), &it),
            AccountChange::RemoveLink(digest) => self.remove(fleet(Table::Link, &digest)),
        }
    }

    fn add_subscriber(&mut self, page: StatusPageId, change: SubscriberChange) {
        let subscriber = |number| numbered_key(Table::Subscriber, page, number);
        let ledger = fleet(Table::SubscriberLedger, page.as_bytes());
        match change {
            SubscriberChange::Put(it) => self.put(subscriber(it.number), &(page, it)),
            SubscriberChange::Remove(number) => self.remove(subscriber(number)),
            SubscriberChange::PutLedger(it) => self.put(ledger, &(page, it)),
            SubscriberChange::RemoveLedger => self.remove(ledger),
        }
    }

    fn add(&mut self, place: u32, change: Change, seal: &dyn Seal) {
        use Table::{
            Agent, AgentToken, ApiToken, Channel, Durable, Heartbeat, HeartbeatDurable, Monitor,
            Outbox, Region, Route, Silence, StatusPage,
        };
        match change {
            Change::PutMonitor(m) => {
                let value = monitor::encode(&m, seal);
                self.writes.push((monitor_key(Monitor, m.id), Some(value)));
            }
            Change::RemoveMonitor(id) => {
                self.remove(monitor_key(Monitor, id));
                self.remove(monitor_key(Durable, id));
                for kind in PartialFailure::ALL {
                    self.remove(monitor_key(Table::of_warning(kind), id));
                }
            }
            Change::PutPartialWarning(id, kind, it) => {
                self.put(monitor_key(Table::of_warning(kind), id), &*it);
            }
            Change::RemovePartialWarning(id, kind) => {
                self.remove(monitor_key(Table::of_warning(kind), id));
            }
            Change::PutDurable(id, durable) => {
                let value = frame(&monitor::durable_message(&durable));
                self.writes.push((monitor_key(Durable, id), Some(value)));
            }
            Change::PutHeartbeat(h) => self.put(monitor_key(Heartbeat, h.id), &*h),
            Change::RemoveHeartbeat(id) => {
                self.remove(monitor_key(Heartbeat, id));
                self.remove(monitor_key(HeartbeatDurable, id));
                self.remove(monitor_key(Table::Disruptions, id));
            }
            Change::PutDisruptions(id, it) => self.put(monitor_key(Table::Disruptions, id), &*it),
            Change::PutHeartbeatDurable(id, durable) => {
                let value = frame(&heartbeat::durable_message(&durable));
                self.writes
                    .push((monitor_key(HeartbeatDurable, id), Some(value)));
            }
            Change::PutIncident(incident) => self.put(incident_key(incident.id), &*incident),
            Change::RemoveIncident(id) => self.remove(incident_key(id)),
            Change::PutOutboxEntry(entry) => {
                self.put(fleet(Outbox, &entry.id.to_be_bytes()), &*entry)
            }
            Change::RemoveOutboxEntry(id) => self.remove(fleet(Outbox, &id.to_be_bytes())),
            Change::PutChannel(c) => self.put(fleet(Channel, c.id.as_bytes()), &*c),
            Change::RemoveChannel(id) => {
                self.remove(fleet(Channel, id.as_bytes()));
                self.remove(fleet(Table::Report, id.as_bytes()));
                self.remove(fleet(Table::Overrides, id.as_bytes()));
                self.remove(fleet(Table::ShiftNotices, id.as_bytes()));
                self.remove(generation_key(&crate::keepalive_key(id)));
            }
            Change::PutReport(id, it) => self.put(fleet(Table::Report, id.as_bytes()), &*it),
            Change::RemoveReport(id) => self.remove(fleet(Table::Report, id.as_bytes())),
            Change::PutOverrides(id, it) => self.put(fleet(Table::Overrides, id.as_bytes()), &*it),
            Change::RemoveOverrides(id) => self.remove(fleet(Table::Overrides, id.as_bytes())),
            Change::PutShiftNotices(id, it) => {
                self.put(fleet(Table::ShiftNotices, id.as_bytes()), &*it);
            }
            Change::RemoveShiftNotices(id) => {
                self.remove(fleet(Table::ShiftNotices, id.as_bytes()))
            }
            Change::PutRoute(r) => self.put(fleet(Route, r.id.as_bytes()), &*r),
            Change::RemoveRoute(id) => self.remove(fleet(Route, id.as_bytes())),
            Change::PutObjective(it) => self.put(fleet(Table::Objective, it.id.as_bytes()), &*it),
            Change::RemoveObjective(id) => self.remove(fleet(Table::Objective, id.as_bytes())),
            Change::PutSilence(s) => self.put(fleet(Silence, s.id.as_bytes()), &*s),
            Change::RemoveSilence(id) => self.remove(fleet(Silence, id.as_bytes())),
            Change::Maintenance(LogChange::Put(it)) => {
                self.put(
                    fleet(Table::Maintenance, &super::maintenance::key(it.key())),
                    &it,
                );
            }
            Change::Maintenance(LogChange::Remove(key)) => {
                self.remove(fleet(Table::Maintenance, &super::maintenance::key(key)));
            }
            Change::PutStatusPage(p) => self.put(fleet(StatusPage, p.id.as_bytes()), &*p),
            Change::RemoveStatusPage(id) => {
                self.remove(fleet(StatusPage, id.as_bytes()));
                self.remove(fleet(Table::PageDetails, id.as_bytes()));
            }
            Change::PutPageDetails(id, it) => {
                self.put(fleet(Table::PageDetails, id.as_bytes()), &(id, *it));
            }
            Change::PutPost(page, post) => {
                let value = frame(&status_page::post_message(page, &post));
                let key = numbered_key(Table::Post, page, post.number);
                self.writes.push((key, Some(value)));
            }
            Change::RemovePost(page, number) => {
                self.remove(numbered_key(Table::Post, page, number))
            }
            Change::Subscriber(page, change) => self.add_subscriber(page, change),
            Change::PutMailings(page, it) => {
                self.put(fleet(Table::Mailings, page.as_bytes()), &*it)
            }
            Change::PutMailingProgress(page, it) => {
                self.put(fleet(Table::MailingProgress, page.as_bytes()), &*it);
            }
            Change::RemoveMailings(page) => {
                self.remove(fleet(Table::Mailings, page.as_bytes()));
                self.remove(fleet(Table::MailingProgress, page.as_bytes()));
            }
            Change::PutRemoval(it) => self.put(fleet(Table::Removal, &it.id), &*it),
            Change::DeleteRemoval(id) => self.remove(fleet(Table::Removal, &id)),
            Change::PutRegion(r) => self.put(fleet(Region, r.region.as_str().as_bytes()), &r),
            Change::RemoveRegion(r) => self.remove(fleet(Region, r.as_str().as_bytes())),
            Change::PutAgent(a) => self.put(fleet(Agent, a.id.as_bytes()), &a),
            Change::RemoveAgent(id) => self.remove(fleet(Agent, id.as_bytes())),
            Change::PutAgentToken(t) => self.put(fleet(AgentToken, t.id.as_bytes()), &t),
            Change::RemoveAgentToken(id) => self.remove(fleet(AgentToken, id.as_bytes())),
            Change::PutApiToken(t) => self.put(fleet(ApiToken, t.id.as_bytes()), &t),
            Change::RemoveApiToken(id) => self.remove(fleet(ApiToken, id.as_bytes())),
            Change::PutGeneration(cause, generation) => {
                let key = generation_key(&cause);
                let value = frame(&pb::Generation { cause, generation });
                self.writes.push((key, Some(value)));
            }
            Change::RemoveGeneration(cause) => self.remove(generation_key(&cause)),
            Change::SetRevision(revision) => self.mark(REVISION, number(revision)),
            Change::SetApplied(applied) => self.mark(APPLIED, number(applied.0)),
            Change::SetPinged(seq) => self.mark(PINGED, number(seq)),
            Change::SetAlive(at) => self.mark(ALIVE, number(at.as_millis().cast_unsigned())),
            Change::PutPingKey(key) => self.put(ping_key_of(key.project), &key),
            Change::RemovePingKey(project) => self.remove(ping_key_of(project)),
            Change::PutProject(p) => self.put(fleet(Table::Project, p.id.as_bytes()), &p),
            Change::PutIncomingKey(it) => {
                self.put(fleet(Table::IncomingKey, it.project.as_bytes()), &it)
            }
            Change::RemoveProject(id) => {
                self.remove(fleet(Table::IncomingKey, id.as_bytes()));
                self.remove(fleet(Table::Project, id.as_bytes()));
                self.remove(emails_key(id));
            }
            Change::PutErasure(it) => self.put(fleet(Table::Erasure, it.project().as_bytes()), &it),
            Change::RemoveErasure(id) => self.remove(fleet(Table::Erasure, id.as_bytes())),
            Change::PutEmailCount(id, count) => self.put(emails_key(id), &(id, count)),
            Change::PutSettings(settings) => self.put(fleet(Table::Mark, SETTINGS), &*settings),
            Change::Account(change) => self.add_account(change),
            Change::SetEpoch(epoch) => self.mark(EPOCH, epoch_value(epoch)),
            Change::Record(record) => self.pending.push(place, encode(&record)),
            Change::Settled(id) => self.remove(pending_key(id)),
        }
    }
}

/// The write that initializes an empty store with its epoch.
pub(crate) fn first_write(epoch: Epoch) -> Write {
    (fleet(Table::Mark, EPOCH), Some(epoch_value(epoch)))
}

fn epoch_value(epoch: Epoch) -> Vec<u8> {
    frame(&pb::Epoch {
        epoch: raw(epoch.as_bytes()),
    })
}

/// A cause can be long, so the key contains its digest.
fn generation_key(cause: &str) -> Vec<u8> {
    fleet(
        Table::Generation,
        &identity::h(cause.as_bytes()).to_be_bytes(),
    )
}

fn incident_key(id: IncidentId) -> Vec<u8> {
    fleet(Table::Incident, id.as_bytes())
}

fn ping_key_of(project: ProjectId) -> Vec<u8> {
    match project.is_default() {
        true => fleet(Table::Mark, PING_KEY),
        false => fleet(Table::PingKey, project.as_bytes()),
    }
}

fn emails_key(project: ProjectId) -> Vec<u8> {
    fleet(
        Table::Mark,
        &[EMAILS, project.as_bytes().as_slice()].concat(),
    )
}

/// The key of a record that is numbered within its status page.
fn numbered_key(table: Table, page: StatusPageId, number: u64) -> Vec<u8> {
    let mut key = fleet(table, page.as_bytes());
    key.extend(number.to_be_bytes());
    key
}

fn pending_key(id: PendingId) -> Vec<u8> {
    let mut place = id.commit.0.to_be_bytes().to_vec();
    place.extend(id.place.to_be_bytes());
    fleet(Table::Pending, &place)
}

/// The key prefix of pending history records.
pub(crate) fn pending_prefix() -> Vec<u8> {
    fleet(Table::Pending, &[])
}

/// The prefix of the keys of the outbox.
pub(crate) fn outbox_prefix() -> Vec<u8> {
    fleet(Table::Outbox, &[])
}

/// Decodes a record, and names its type in the error.
pub(crate) fn read_record<T: Stored>(value: &[u8]) -> Result<T, StoreError> {
    decode(value).map_err(|e| unreadable(T::NAME, &e))
}

/// Compacts the monitor immediately, because the full ones would take five times the memory.
fn read_monitor(value: &[u8], seal: &dyn Seal) -> Result<Arc<CompactMonitor>, StoreError> {
    let monitor = monitor::decode(value, seal).map_err(|e| unreadable("monitor", &e))?;
    Ok(CompactMonitor::shared(&monitor))
}

/// Whether the key belongs to a pending history record.
pub(crate) fn is_pending(key: &[u8]) -> bool {
    key.starts_with(&pending_prefix())
}

/// How far the heartbeat state can lag behind the `ALIVE` timestamp in a backup that does not
/// record which pings it covers. Pings since the last checkpoint exist only in the history, and a
/// checkpoint is at most a minute old when the next one starts.
const HEARTBEATS_BEHIND_MAX: Duration = Duration::from_secs(120);

/// The writes that restore `entries` under a new epoch with an empty history, so that results and
/// pings are numbered from 1 again. Pings after `pings_until` are treated as never received.
/// `state` is the decoded form of `entries`.
pub(crate) fn restored(
    entries: Vec<Entry>,
    epoch: Epoch,
    pings_until: Option<Time>,
    state: &State,
) -> Vec<Write> {
    let recoveries = downtime_recoveries(state);
    let mark = |name| (fleet(Table::Mark, name), Some(number(0)));
    let replacement = [first_write(epoch), mark(APPLIED), mark(PINGED)];
    let alive = fleet(Table::Mark, ALIVE);
    let kept = entries
        .into_iter()
        .filter(|(key, _)| !is_pending(key) && replacement.iter().all(|(new, _)| new != key));
    let kept = kept.map(|(key, value)| match key.get(5) {
        Some(&table) if table == Table::HeartbeatDurable as u8 => {
            let recovered_at = recoveries.get(&key[6..]).copied();
            let replacement = heartbeat::without_pings(&value, recovered_at).unwrap_or(value);
            (key, Some(replacement))
        }
        _ if key == alive => {
            let replacement = rewind_alive(&value, pings_until).unwrap_or(value);
            (key, Some(replacement))
        }
        _ => (key, Some(value)),
    });
    let mut writes: Vec<Write> = kept.collect();
    writes.extend(replacement.clone());
    writes
}

/// Sets `is_restored` in the records of these incidents.
pub(crate) fn mark_restored(entries: &mut [Entry], incidents: &[IncidentId]) {
    let keys = BTreeSet::from_iter(
        incidents
            .iter()
            .map(|id| fleet(Table::Incident, id.as_bytes())),
    );
    for (_, value) in entries.iter_mut().filter(|(key, _)| keys.contains(key)) {
        if let Ok(mut incident) = unframe::<pb::Incident>(value) {
            incident.is_restored = true;
            *value = frame(&incident);
        }
    }
}

/// The entries that join a state to a history from another moment, given the last commit and the
/// last group of results that the history has seen.
pub(crate) fn rejoined(
    state: &State,
    epoch: Epoch,
    witnessed: CommitNo,
    last: HistoryNo,
) -> Vec<Entry> {
    let mut entries = vec![
        // Lost commits may have used idempotency keys and assignment revisions.
        (fleet(Table::Mark, EPOCH), epoch_value(epoch)),
        // Events are stored under their commit number, so no number may be used twice.
        (commit_key(), number(state.commit.max(witnessed).0)),
        (applied_key(), number(state.applied.min(last).0)),
    ];
    // Pings after the last checkpoint may be lost, which must not count as a missed deadline.
    entries.extend(state.intake_available_at.map(|alive| {
        let millis = (alive - HEARTBEATS_BEHIND_MAX).as_millis();
        (fleet(Table::Mark, ALIVE), number(millis.cast_unsigned()))
    }));
    entries
}

/// By heartbeat ID, when the last `own_downtime` incident of the heartbeat's project recovered.
fn downtime_recoveries(state: &State) -> BTreeMap<&[u8], Time> {
    let code = ReasonCode::CoordinatorDowntime;
    let mut by_project: BTreeMap<ProjectId, Vec<_>> = BTreeMap::new();
    for incident in state.incidents.values().filter(|it| it.reason.code == code) {
        by_project
            .entry(incident.project())
            .or_default()
            .push(incident);
    }
    let recoveries = state.heartbeats.iter().filter_map(|(id, heartbeat)| {
        let incidents = by_project.get(&heartbeat.project)?.iter().copied();
        Some((
            id.as_bytes().as_slice(),
            system::last_recovery(incidents, code)?,
        ))
    });
    recoveries.collect()
}

/// Moves the `ALIVE` timestamp back to before any pings that the backup may lack.
fn rewind_alive(alive: &[u8], pings_until: Option<Time>) -> Result<Vec<u8>, StoreError> {
    let alive = time(read_number(alive)?.cast_signed());
    let at = pings_until.map_or(alive - HEARTBEATS_BEHIND_MAX, |pings_until| {
        pings_until.min(alive)
    });
    Ok(number(at.as_millis().cast_unsigned()))
}

/// The pending records that are stored under a key.
pub(crate) fn pending(key: &[u8], value: &[u8]) -> Result<Vec<PendingRecord>, StoreError> {
    let place = key.get(6..).and_then(|id| id.split_at_checked(8));
    let place = place.and_then(|(commit, place)| {
        Some(PendingId {
            commit: CommitNo(u64::from_be_bytes(commit.try_into().ok()?)),
            place: u32::from_be_bytes(place.try_into().ok()?),
        })
    });
    let place = place.ok_or_else(|| Invalid::new("its key is malformed"));
    let records = place.and_then(|id| {
        let record = |(place, bytes)| {
            Ok(PendingRecord {
                id: PendingId { place, ..id },
                record: decode(bytes)?,
            })
        };
        packs::unpack(id.place, value)?
            .into_iter()
            .map(record)
            .collect()
    });
    records.map_err(|e| unreadable(HistoryRecord::NAME, &e))
}

/// The key of the newest commit number.
pub(crate) fn commit_key() -> Vec<u8> {
    fleet(Table::Mark, COMMIT)
}

/// The key that exists while a commit is partly written. [`read`] rejects it, in every version.
pub(crate) fn redo_key() -> Vec<u8> {
    fleet(Table::Mark, REDO)
}

/// The key of the number of the last applied result group.
pub(crate) fn applied_key() -> Vec<u8> {
    fleet(Table::Mark, APPLIED)
}

pub(crate) fn read_number(value: &[u8]) -> Result<u64, StoreError> {
    let number = unframe::<pb::Number>(value);
    number
        .map(|n| n.value)
        .map_err(|e| unreadable("number", &e))
}

pub(super) fn unreadable(record: &'static str, cause: &Invalid) -> StoreError {
    StoreError::Unreadable {
        store: "state",
        record,
        cause: cause.to_string(),
    }
}

/// Decodes the state from a tree's entries. Returns `None` if the tree has no epoch, and so was
/// never initialized.
pub(crate) fn read<K: AsRef<[u8]>, V: AsRef<[u8]>>(
    entries: impl Iterator<Item = (K, V)>,
    seal: &dyn Seal,
) -> Result<Option<State>, StoreError> {
    let mut state = State::new(Epoch::from_bytes([0; 16]));
    let mut has_epoch = false;
    let mut open = OpenIncidents::default();
    for (key, value) in entries {
        let (table, id) = split_key(key.as_ref())?;
        has_epoch |= is_epoch(table, id);
        load_entry(&mut state, &mut open, table, id, value.as_ref(), seal)?;
    }
    open.join(&mut state)?;
    Ok(has_epoch.then_some(state))
}

/// The table and the ID of a key.
fn split_key(key: &[u8]) -> Result<(Table, &[u8]), StoreError> {
    let table = Table::ALL
        .into_iter()
        .find(|t| key.get(5) == Some(&(*t as u8)));
    let unknown = || unreadable("record", &Invalid::new("its table is unknown"));
    table.zip(key.get(6..)).ok_or_else(unknown)
}

fn is_epoch(table: Table, id: &[u8]) -> bool {
    table == Table::Mark && id == EPOCH
}

/// Decodes the agent tokens among a tree's entries.
pub(crate) fn read_agent_tokens(
    entries: &[Entry],
) -> Result<Vec<crate::AgentTokenRecord>, StoreError> {
    let prefix = fleet(Table::AgentToken, &[]);
    let tokens = entries.iter().filter(|(key, _)| key.starts_with(&prefix));
    tokens.map(|(_, value)| read_record(value)).collect()
}

/// Decodes a record whose key is the ID of its monitor or heartbeat.
fn read_by_monitor<T: Stored>(key: &[u8], value: &[u8]) -> Result<(MonitorId, T), StoreError> {
    let monitor = id(key, MonitorId::from_bytes).map_err(|e| unreadable(T::NAME, &e))?;
    Ok((monitor, read_record(value)?))
}

/// Decodes a record whose key is the ID of its channel.
fn read_by_channel<T: Stored>(key: &[u8], value: &[u8]) -> Result<(ChannelId, T), StoreError> {
    let channel = id(key, ChannelId::from_bytes).map_err(|e| unreadable(T::NAME, &e))?;
    Ok((channel, read_record(value)?))
}

/// The IDs of the open incidents of monitors and heartbeats.
#[derive(Default)]
struct OpenIncidents {
    monitors: Vec<(MonitorId, IncidentId)>,
    heartbeats: Vec<(MonitorId, IncidentId)>,
}

impl OpenIncidents {
    /// Copies each open incident into the durable state of its monitor or heartbeat.
    fn join(self, state: &mut State) -> Result<(), StoreError> {
        let incidents = &state.incidents;
        let stored = |monitor, incident| {
            let stored = incidents.get(&incident).cloned();
            stored.ok_or_else(|| missing_incident_error("state", monitor, incident))
        };
        for (id, incident) in self.monitors {
            if let Some(durable) = state.durables.get_mut(&id) {
                durable.incidents.open = Some(stored(id, incident)?);
            }
        }
        for (id, incident) in self.heartbeats {
            if let Some(durable) = state.heartbeat_durables.get_mut(&id) {
                durable.incidents.open = Some(stored(id, incident)?);
            }
        }
        Ok(())
    }
}

fn load_entry(
    state: &mut State,
    open: &mut OpenIncidents,
    table: Table,
    key: &[u8],
    value: &[u8],
    seal: &dyn Seal,
) -> Result<(), StoreError> {
    macro_rules! put {
        ($map:ident, $id:ident) => {{
            let record = read_record(value)?;
            insert(&mut state.$map, record, |r| r.$id.clone());
        }};
    }
    match table {
        Table::Mark => mark(state, key, value)?,
        Table::Monitor => {
            let monitor = read_monitor(value, seal)?;
            state.monitors.insert(monitor.id, monitor);
        }
        Table::Durable => {
            let (id, durable, incident) =
                monitor::durable(key, value).map_err(|e| unreadable("monitor state", &e))?;
            open.monitors
                .extend(incident.map(|incident| (id, incident)));
            state.durables.insert(id, durable);
        }
        Table::Disruptions => state.disruptions.extend([read_by_monitor(key, value)?]),
        Table::IntermittentWarning => {
            load_warning(state, PartialFailure::Intermittent, key, value)?
        }
        Table::AddressWarning => load_warning(state, PartialFailure::Address, key, value)?,
        Table::Heartbeat => put!(heartbeats, id),
        Table::HeartbeatDurable => {
            let (id, durable, incident) =
                heartbeat::durable(key, value).map_err(|e| unreadable("heartbeat state", &e))?;
            open.heartbeats
                .extend(incident.map(|incident| (id, incident)));
            state.heartbeat_durables.insert(id, durable);
        }
        Table::Incident => put!(incidents, id),
        Table::Outbox => put!(outbox, id),
        Table::Channel => put!(channels, id),
        Table::Report => state.reports.extend([read_by_channel(key, value)?]),
        Table::Overrides => state.overrides.extend([read_by_channel(key, value)?]),
        Table::ShiftNotices => state.shift_notices.extend([read_by_channel(key, value)?]),
        Table::Route => put!(routes, id),
        Table::Silence => put!(silences, id),
        Table::Maintenance => insert(&mut state.maintenance, read_record(value)?, Record::key),
        Table::StatusPage => put!(status_pages, id),
        Table::PageDetails => {
            let (page, details) = read_record(value)?;
            state.page_details.insert(page, details);
        }
        Table::Post => {
            let (page, post) = status_page::post(value).map_err(|e| unreadable("post", &e))?;
            state.posts.insert((page, post.number), post);
        }
        Table::Subscriber => {
            let (page, subscriber) = read_record(value)?;
            state.change_subscribers(page, SubscriberChange::Put(subscriber));
        }
        Table::Mailings => {
            let (page, it) =
                mailing::decode_with_page(key, value).map_err(|e| unreadable("mailings", &e))?;
            state.mailings.insert(page, it);
        }
        Table::MailingProgress => {
            let read = mailing::decode_with_page(key, value);
            let (page, it) = read.map_err(|e| unreadable("mailing progress", &e))?;
            state.mailing_progress.insert(page, it);
        }
        Table::SubscriberLedger => {
            let (page, ledger) = read_record(value)?;
            state.change_subscribers(page, SubscriberChange::PutLedger(ledger));
        }
        Table::Region => put!(regions, region),
        Table::Agent => put!(agents, id),
        Table::AgentToken => put!(agent_tokens, id),
        Table::ApiToken => put!(api_tokens, id),
        Table::Generation => {
            let m: pb::Generation = unframe(value).map_err(|e| unreadable("cause", &e))?;
            state.generations.insert(m.cause, m.generation);
        }
        Table::Project => put!(projects, id),
        Table::PingKey => state.put_ping_key(read_record(value)?),
        Table::Account => state
            .accounts
            .apply(AccountChange::PutAccount(Box::new(read_record(value)?))),
        Table::Member => state
            .accounts
            .apply(AccountChange::PutMember(read_record(value)?)),
        Table::Session => state
            .accounts
            .apply(AccountChange::PutSession(read_record(value)?)),
        Table::Link => state
            .accounts
            .apply(AccountChange::PutLink(read_record(value)?)),
        Table::Removal => state.removals.push(read_record(value)?),
        Table::Objective => state.objectives.push(read_record(value)?),
        Table::IncomingKey => state.incoming_keys.push(read_record(value)?),
        Table::Erasure => state.erasures.push(read_record(value)?),
        Table::Pending => {}
    }
    Ok(())
}

fn load_warning(
    state: &mut State,
    kind: PartialFailure,
    key: &[u8],
    value: &[u8],
) -> Result<(), StoreError> {
    let (monitor, warning) = read_by_monitor(key, value)?;
    state.partial_warnings.insert((monitor, kind), warning);
    Ok(())
}

fn insert<K: Ord, T>(map: &mut std::collections::BTreeMap<K, T>, record: T, key: impl Fn(&T) -> K) {
    map.insert(key(&record), record);
}

fn mark(state: &mut State, name: &[u8], value: &[u8]) -> Result<(), StoreError> {
    match name {
        EPOCH => {
            let epoch = unframe(value).and_then(|m: pb::Epoch| id(&m.epoch, Epoch::from_bytes));
            state.epoch = epoch.map_err(|e| unreadable("epoch", &e))?;
        }
        COMMIT => state.commit = CommitNo(read_number(value)?),
        APPLIED => state.applied = HistoryNo(read_number(value)?),
        PINGED => state.last_applied_ping = read_number(value)?,
        ALIVE => state.intake_available_at = Some(time(read_number(value)?.cast_signed())),
        PING_KEY => {
            let key = decode(value).map_err(|e| unreadable(PingKeyRecord::NAME, &e))?;
            state.put_ping_key(key);
        }
        SETTINGS => state.settings = read_record(value)?,
        REVISION => state.revision = read_number(value)?,
        _ if name.starts_with(EMAILS) => {
            let (project, count): (ProjectId, EmailCount) =
                decode(value).map_err(|e| unreadable("email count", &e))?;
            state.email_counts.insert(project, count);
        }
        _ => return Err(unreadable("mark", &Invalid::new("its name is unknown"))),
    }
    Ok(())
}

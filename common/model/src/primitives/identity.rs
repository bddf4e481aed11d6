//! Derives the hashes, IDs and keys that must be stable across processes, versions and crashes.
//!
//! All functions are pure and based on SHA-256. Golden values in the tests pin the results.
//! Changing one changes the protocol and the storage format, and alters the check phases, IDs and
//! idempotency keys of existing installations.
//!
//! These values are predictable, so never use them as secrets or randomness. For new IDs, see
//! [`crate::id`].

use std::fmt;
use std::time::Duration;

use sha2::{Digest, Sha256};

use crate::id::{AgentId, ChannelId, Epoch, IncidentId, MonitorId, ProjectId, TokenId, WarningId};
use crate::monitor::CheckHash;
use crate::time::Time;

/// The number of monitor shards, independent of the number of shard owners.
pub const MONITOR_SHARDS: u8 = 64;

/// `h(x)`: the first 8 bytes, big-endian, of SHA-256.
#[must_use]
pub fn h(bytes: &[u8]) -> u64 {
    first_u64(&Sha256::digest(bytes).into())
}

/// The shard of a monitor, below [`MONITOR_SHARDS`].
#[must_use]
pub fn shard(monitor: MonitorId) -> u8 {
    // The remainder is below 64, so the cast is lossless.
    (h(monitor.as_bytes()) % u64::from(MONITOR_SHARDS)) as u8
}

/// An agent's placement for a monitor: the index of its region in the monitor's sorted list, and
/// its own index among the region's agents.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Place {
    rank: u16,
    regions: u16,
    replica: u16,
    replicas: u16,
}

/// A placement with an index out of range.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error(
    "invalid placement: region {rank} of {regions}, replica {replica} of {replicas} (zero-based)"
)]
pub struct InvalidPlace {
    rank: u16,
    regions: u16,
    replica: u16,
    replicas: u16,
}

impl Place {
    /// The only agent in the only region.
    pub const ALONE: Self = Self {
        rank: 0,
        regions: 1,
        replica: 0,
        replicas: 1,
    };

    /// Creates a placement from zero-based indexes and their totals.
    pub const fn new(
        rank: u16,
        regions: u16,
        replica: u16,
        replicas: u16,
    ) -> Result<Self, InvalidPlace> {
        if rank < regions && replica < replicas {
            Ok(Self {
                rank,
                regions,
                replica,
                replicas,
            })
        } else {
            Err(InvalidPlace {
                rank,
                regions,
                replica,
                replicas,
            })
        }
    }

    /// The region's index in the monitor's sorted list.
    #[must_use]
    pub const fn rank(self) -> u16 {
        self.rank
    }

    /// How many regions the monitor has.
    #[must_use]
    pub const fn regions(self) -> u16 {
        self.regions
    }

    /// The agent's index within its region.
    #[must_use]
    pub const fn replica(self) -> u16 {
        self.replica
    }

    /// How many agents of the region check the monitor.
    #[must_use]
    pub const fn replicas(self) -> u16 {
        self.replicas
    }
}

/// The offset of an agent's scheduled checks within `interval`, in whole milliseconds. It spreads
/// monitors over the interval, spaces a monitor's regions evenly, and spaces a region's replicas
/// evenly between two regions. Zero for an interval below a millisecond.
#[must_use]
pub fn phase(monitor: MonitorId, interval: Duration, place: Place) -> Duration {
    let interval = interval.as_millis();
    if interval == 0 {
        return Duration::ZERO;
    }
    let regions = u128::from(place.regions);
    let region = u128::from(place.rank) * interval / regions;
    let replica = u128::from(place.replica) * interval / (regions * u128::from(place.replicas));
    let offset = (u128::from(h(monitor.as_bytes())) + region + replica) % interval;
    Duration::from_millis(u64::try_from(offset).unwrap_or(u64::MAX))
}

/// The hash of one assignment, for the digest. `check_hash` covers the type, target, request,
/// assertions and timeout. The other arguments determine the schedule.
#[must_use]
pub fn spec_hash(
    check_hash: CheckHash,
    interval: Duration,
    timeout: Duration,
    place: Place,
) -> u64 {
    let millis = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
    let hash = Hash::of("assignment")
        .number(check_hash.0)
        .number(millis(interval))
        .number(millis(timeout));
    let place = [place.rank, place.regions, place.replica, place.replicas];
    let digest = place
        .into_iter()
        .fold(hash, |hash, part| hash.number(u64::from(part)))
        .finish();
    first_u64(&digest)
}

/// The hash of an assignment that is restricted to public addresses, given its [`spec_hash`].
#[must_use]
pub(crate) fn public_only_hash(spec_hash: u64) -> u64 {
    first_u64(&Hash::of("public only").number(spec_hash).finish())
}

/// The digest of an assignment: the XOR of `h(monitor id ‖ spec hash)` over its monitors. It is
/// order-independent and can be updated incrementally.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct AssignmentDigest(u64);

impl AssignmentDigest {
    /// The digest of an empty assignment.
    pub const EMPTY: Self = Self(0);

    /// Converts from the wire format.
    #[must_use]
    pub const fn from_u64(value: u64) -> Self {
        Self(value)
    }

    /// Converts to the wire format.
    #[must_use]
    pub const fn as_u64(self) -> u64 {
        self.0
    }

    pub fn add(&mut self, monitor: MonitorId, spec_hash: u64) {
        self.0 ^= Self::item(monitor, spec_hash);
    }

    /// Removes a monitor that was added with the same hash.
    pub fn remove(&mut self, monitor: MonitorId, spec_hash: u64) {
        self.0 ^= Self::item(monitor, spec_hash);
    }

    fn item(monitor: MonitorId, spec_hash: u64) -> u64 {
        let mut bytes = [0; 24];
        bytes[..16].copy_from_slice(monitor.as_bytes());
        bytes[16..].copy_from_slice(&spec_hash.to_be_bytes());
        h(&bytes)
    }
}

impl fmt::Display for AssignmentDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Derives an agent's ID from its token and name, so that it survives restarts without storage.
#[must_use]
pub fn agent_id(token: TokenId, name: &str) -> AgentId {
    let digest = Hash::of("agent")
        .bytes(token.as_bytes())
        .text(name)
        .finish();
    AgentId::from_digest(first_16(&digest))
}

/// Derives the epoch of the IDs and idempotency keys that an engine creates after this start.
///
/// A copy of a store has the same epoch and counters, so the store's epoch alone would repeat the
/// IDs that were issued after the copy. Unlike a random value, the time keeps the simulator
/// deterministic.
#[must_use]
pub fn start_epoch(store: Epoch, started_at: Time) -> Epoch {
    let digest = Hash::of("start")
        .bytes(store.as_bytes())
        .number(started_at.as_millis().cast_unsigned())
        .finish();
    Epoch::from_digest(first_16(&digest))
}

/// Derives the ID of a monitor's incident, which differs between epochs.
#[must_use]
pub fn incident_id(epoch: Epoch, monitor: MonitorId, generation: u64) -> IncidentId {
    let digest = Hash::of("incident")
        .bytes(epoch.as_bytes())
        .bytes(monitor.as_bytes())
        .number(generation)
        .finish();
    IncidentId::from_digest(first_16(&digest))
}

/// Derives the ID that stands for an incoming alert in its incidents. `labels` must be sorted.
#[must_use]
pub fn incoming_alert_id<'a>(
    project: ProjectId,
    fingerprint: &str,
    labels: impl Iterator<Item = (&'a str, &'a str)>,
) -> MonitorId {
    let hash = Hash::of("incoming alert")
        .bytes(project.as_bytes())
        .text(fingerprint);
    let hash = labels.fold(hash, |hash, (key, value)| hash.text(key).text(value));
    MonitorId::from_digest(first_16(&hash.finish()))
}

/// Derives the ID of a system incident from its cause, such as `region_lost:us-east`.
#[must_use]
pub fn system_incident_id(epoch: Epoch, cause: &str, generation: u64) -> IncidentId {
    let digest = Hash::of("system incident")
        .bytes(epoch.as_bytes())
        .text(cause)
        .number(generation)
        .finish();
    IncidentId::from_digest(first_16(&digest))
}

/// Derives a warning's ID. `at` is the start of the slow responses, or the expiry time to which
/// `threshold` applies.
#[must_use]
pub fn warning_id(
    epoch: Epoch,
    monitor: MonitorId,
    subject: &str,
    at: Time,
    threshold: Duration,
) -> WarningId {
    let digest = Hash::of("warning")
        .bytes(epoch.as_bytes())
        .bytes(monitor.as_bytes())
        .text(subject)
        .number(at.as_millis().cast_unsigned())
        .number(threshold.as_secs())
        .finish();
    WarningId::from_digest(first_16(&digest))
}

/// The ID under which a warning notification is resent. It differs from the original's, so that
/// neither delivery waits for the other.
#[must_use]
pub fn resent_warning_id(key: &str) -> WarningId {
    WarningId::from_digest(first_16(&Hash::of("resent warning").text(key).finish()))
}

/// The nonce of a `CheckNow`. `counter` distinguishes a monitor's requests within one millisecond.
/// Deterministic for the simulator, and never zero, which means absent on the wire.
#[must_use]
pub fn nonce(monitor: MonitorId, now: Time, counter: u64) -> u64 {
    let digest = Hash::of("nonce")
        .bytes(monitor.as_bytes())
        .number(now.as_millis().cast_unsigned())
        .number(counter)
        .finish();
    first_u64(&digest).max(1)
}

/// The subject of an outbox entry.
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum OutboxEntrySubject {
    /// An incident's transition.
    Incident(IncidentId),
    Warning(WarningId),
    /// A `channel test`, identified by a nonce.
    Test(String),
    /// A scheduled uptime report, identified by its period.
    Report(String),
    /// The start of an on-call shift, identified by its rotation and time.
    Shift(String),
}

/// Why an outbox entry is sent.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Purpose {
    /// The transition itself.
    Notice,
    /// A copy of what this channel could not deliver.
    Fallback(ChannelId),
    /// An escalation step.
    Step,
    /// A notice that a silence or a dependency holds back.
    Held,
    /// The nth reminder, from 1.
    Reminder(u32),
}

/// A notification's idempotency key, as in `webhook-id`: stable across attempts and unique per
/// outbox entry. `n` distinguishes repetitions such as reminders. The epoch prevents reuse when a
/// restore rewinds an incident or a warning to an earlier transition.
#[must_use]
pub fn notification_key(
    epoch: Epoch,
    subject: &OutboxEntrySubject,
    seq: u32,
    channel: ChannelId,
    purpose: Purpose,
    n: u32,
) -> String {
    let hash = match subject {
        OutboxEntrySubject::Incident(id) => Hash::of("notification")
            .text("incident")
            .bytes(epoch.as_bytes())
            .bytes(id.as_bytes()),
        OutboxEntrySubject::Warning(id) => Hash::of("notification")
            .text("warning")
            .bytes(epoch.as_bytes())
            .bytes(id.as_bytes()),
        OutboxEntrySubject::Test(text) => Hash::of("notification").text("test").text(text),
        OutboxEntrySubject::Report(text) => Hash::of("notification").text("report").text(text),
        OutboxEntrySubject::Shift(text) => Hash::of("notification").text("shift").text(text),
    };
    let hash = hash.number(u64::from(seq)).bytes(channel.as_bytes());
    let hash = match purpose {
        Purpose::Notice | Purpose::Held => hash.text("notice"),
        Purpose::Fallback(of) => hash.text("fallback").bytes(of.as_bytes()),
        Purpose::Step => hash.text("step"),
        Purpose::Reminder(_) => hash.text("reminder"),
    };
    let digest = first_16(&hash.number(u64::from(n)).finish());
    format!("msg_{:032x}", u128::from_be_bytes(digest))
}

/// The idempotency key of a fallback channel's copy of an undeliverable outbox entry.
#[must_use]
pub fn copy_key(entry_key: &str, to: ChannelId) -> String {
    let digest = first_16(
        &Hash::of("copy")
            .text(entry_key)
            .bytes(to.as_bytes())
            .finish(),
    );
    format!("msg_{:032x}", u128::from_be_bytes(digest))
}

/// The idempotency key of an outbox entry's copy for a single recipient of the same channel.
#[must_use]
pub fn receiver_key(entry_key: &str, recipient: &str) -> String {
    let digest = first_16(
        &Hash::of("receiver")
            .text(entry_key)
            .text(recipient)
            .finish(),
    );
    format!("msg_{:032x}", u128::from_be_bytes(digest))
}

/// The idempotency key of a digest, independent of the order of its outbox entries.
#[must_use]
pub fn digest_key(mut entry_keys: Vec<&str>) -> String {
    entry_keys.sort_unstable();
    let hash = entry_keys.into_iter().fold(Hash::of("digest"), Hash::text);
    format!("msg_{:032x}", u128::from_be_bytes(first_16(&hash.finish())))
}

/// SHA-256 over length-prefixed parts. The first part is a domain separator.
struct Hash(Sha256);

impl Hash {
    fn of(purpose: &str) -> Self {
        Self(Sha256::new()).text(purpose)
    }

    fn bytes(mut self, part: &[u8]) -> Self {
        self.0.update((part.len() as u64).to_be_bytes());
        self.0.update(part);
        self
    }

    fn text(self, part: &str) -> Self {
        self.bytes(part.as_bytes())
    }

    fn number(self, part: u64) -> Self {
        self.bytes(&part.to_be_bytes())
    }

    fn finish(self) -> [u8; 32] {
        self.0.finalize().into()
    }
}

fn first_u64(digest: &[u8; 32]) -> u64 {
    let mut first = [0; 8];
    first.copy_from_slice(&digest[..8]);
    u64::from_be_bytes(first)
}

fn first_16(digest: &[u8; 32]) -> [u8; 16] {
    let mut first = [0; 16];
    first.copy_from_slice(&digest[..16]);
    first
}

#[cfg(test)]
mod tests;

//! Outbox entries and their delivery state.

use std::collections::BTreeMap;

use vigilmon_model::id::ChannelId;
use vigilmon_model::identity::digest_key;
use vigilmon_model::name::Region;
use vigilmon_model::time::Time;

use crate::notify::dependencies::HELD_BY;
pub use vigilmon_model::identity::{OutboxEntrySubject, Purpose};

/// The `seq` of a critical test. A test has no transitions, and its payload must not change.
const CRITICAL_TEST_SEQ: u32 = 2;

/// An outbox entry: one notification about one transition for one channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OutboxEntry {
    /// Orders the entries, and is their key in the store.
    pub id: u64,
    /// The idempotency key: unique to this entry, and the same in every attempt.
    pub key: String,
    pub subject: OutboxEntrySubject,
    /// The transition's number within its subject.
    pub seq: u32,
    pub channel: ChannelId,
    pub purpose: Purpose,
    /// The event's type, such as `incident.opened`.
    pub event: String,
    /// The webhook payload as JSON, from which other channel types also render. Empty while an
    /// escalation step waits, because it describes the incident at the due time.
    pub body: String,
    /// The custom region display names at creation. Rendering needs only these and the body.
    pub region_names: BTreeMap<Region, String>,
    pub created_at: Time,
    pub attempts: u32,
    pub next_at: Time,
    pub state: OutboxEntryState,
    /// The channel that gets a copy if delivery fails. Also `None` if that channel has its own
    /// entry for the transition.
    pub fallback: Option<ChannelId>,
    /// Whether the entry was copied to the fallback channel.
    pub fell_back: bool,
    pub first_failed_at: Option<Time>,
    /// The error of the last attempt, or empty. For a waiting entry, the silence or dependency that
    /// holds it.
    pub last_error: String,
    pub recipients: Recipients,
}

/// Restricts an entry to some recipients of an email channel. The default is all of them.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Recipients {
    /// The only recipient, who is retried separately after a temporary rejection.
    pub only: Option<String>,
    /// Excluded recipients, who were rejected permanently or have separate entries.
    pub without: Vec<String>,
}

impl OutboxEntry {
    /// A pending `Notice` that is due now and has no event or body yet.
    #[must_use]
    pub fn new(
        id: u64,
        key: String,
        (subject, seq): (OutboxEntrySubject, u32),
        channel: ChannelId,
        now: Time,
    ) -> Self {
        Self {
            id,
            key,
            subject,
            seq,
            channel,
            purpose: Purpose::Notice,
            event: String::new(),
            body: String::new(),
            region_names: BTreeMap::new(),
            created_at: now,
            attempts: 0,
            next_at: now,
            state: OutboxEntryState::Pending,
            fallback: None,
            fell_back: false,
            first_failed_at: None,
            last_error: String::new(),
            recipients: Recipients::default(),
        }
    }

    /// Makes a `channel test` critical.
    #[must_use]
    pub fn into_critical_test(self) -> Self {
        let seq = CRITICAL_TEST_SEQ;
        Self { seq, ..self }
    }

    #[must_use]
    pub fn is_critical_test(&self) -> bool {
        self.event == "test" && self.seq == CRITICAL_TEST_SEQ
    }

    /// Whether the entry is deferred. It is not attempted until it is due and its subject's owner
    /// has evaluated it.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        let waits = match self.purpose {
            Purpose::Held => true,
            Purpose::Step | Purpose::Reminder(_) => self.body.is_empty(),
            Purpose::Notice | Purpose::Fallback(_) => false,
        };
        waits && self.state == OutboxEntryState::Pending
    }

    /// Whether it waits because of a silence or a dependency.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.is_waiting() && !self.last_error.is_empty()
    }

    /// Whether it waits because of a silence.
    #[must_use]
    pub fn is_silenced(&self) -> bool {
        self.is_held() && !self.is_held_by_dependency()
    }

    /// Whether it waits because of an ancestor of its monitor.
    #[must_use]
    pub fn is_held_by_dependency(&self) -> bool {
        self.is_waiting() && self.last_error.starts_with(HELD_BY)
    }
}

/// The delivery state of an outbox entry. All states except `Pending` are final ("settled").
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum OutboxEntryState {
    Pending,
    /// Delivered at this time.
    Sent(Time),
    /// Deliberately not sent, for this reason.
    Suppressed(String),
    /// Replaced by the entry with this idempotency key.
    Superseded(String),
    /// Delivery was abandoned, for this reason.
    Dead(String),
}

/// The idempotency key of the notification that carries `entries`. A digest that is retried with
/// other entries gets a new key, so that a recipient does not discard it as a duplicate.
#[must_use]
pub fn message_key(entries: &[OutboxEntry]) -> String {
    match entries {
        [entry] => entry.key.clone(),
        _ => digest_key(entries.iter().map(|entry| entry.key.as_str()).collect()),
    }
}

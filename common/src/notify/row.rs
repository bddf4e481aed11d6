//! Outbox rows: one message about one transition to one channel, until it is settled.

use std::collections::BTreeMap;

use crate::id::{ChannelId, IncidentId, WarningId};
use crate::identity::digest_key;
pub use crate::identity::{Purpose, RowSubject};
use crate::name::Region;
use crate::notify::dependencies::HELD_BY;
use crate::time::Time;

/// One message about one transition to one channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Row {
    /// Orders rows; the key of the row in the store.
    pub id: u64,
    /// The idempotency key: the same on every attempt, never shared by two rows.
    pub key: String,
    /// What it is about.
    pub subject: RowSubject,
    /// The transition's number within its subject.
    pub seq: u32,
    /// Where it goes.
    pub channel: ChannelId,
    /// Why it is sent.
    pub purpose: Purpose,
    /// The event's type, such as `incident.opened`.
    pub event: String,
    /// The webhook body, frozen: JSON as receivers rely on it. Other channels render from it.
    /// Empty while a step waits: it says how the incident stands when it is due.
    pub body: String,
    /// Display names of regions that the operator had set when it was made: with the body, all
    /// that a message to people is rendered from.
    pub region_names: BTreeMap<Region, String>,
    /// When it was made.
    pub created_at: Time,
    /// Attempts so far.
    pub attempts: u32,
    /// When the next attempt is due.
    pub next_at: Time,
    /// Where it stands.
    pub state: RowState,
    /// Who gets a copy when this cannot be delivered. `None` also where that channel is told of the
    /// transition by a row of its own.
    pub fallback: Option<ChannelId>,
    /// Whether the fallback has got its copy.
    pub fell_back: bool,
    /// When the first of its attempts failed.
    pub first_failed_at: Option<Time>,
    /// What the last attempt met; empty before the first. For a waiting row, the silence
    /// or dependency that holds it.
    pub last_error: String,
    /// Which of the channel's receivers it goes to.
    pub recipients: Recipients,
}

/// Which of its channel's receivers a row goes to: by default all of them. Mail channels alone have
/// several.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Recipients {
    /// Only this one: it refused the message for a while, the others have it.
    pub only: Option<String>,
    /// Not these: they refused the message for good, or get it by rows of their own.
    pub without: Vec<String>,
}

impl Row {
    /// A notice that nobody has tried yet, due now, without its text.
    #[must_use]
    pub fn new(
        id: u64,
        key: String,
        (subject, seq): (RowSubject, u32),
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
            state: RowState::Pending,
            fallback: None,
            fell_back: false,
            first_failed_at: None,
            last_error: String::new(),
            recipients: Recipients::default(),
        }
    }

    /// Whether its time has not come: it is not tried, the owner of its subject decides on it when it is due.
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        let waits = match self.purpose {
            Purpose::Held => true,
            Purpose::Step | Purpose::Reminder(_) => self.body.is_empty(),
            Purpose::Notice | Purpose::Fallback(_) => false,
        };
        waits && self.state == RowState::Pending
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

/// Where a row stands. All but `Pending` are settled.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum RowState {
    /// Not yet delivered.
    Pending,
    /// The receiver took it.
    Sent(Time),
    /// Not sent, and why.
    Suppressed(String),
    /// A later row says it; its key.
    Superseded(String),
    /// Given up, and why.
    Dead(String),
}

/// The idempotency key of the message that carries `rows`. A digest that is retried with other rows
/// gets a new key, so that a recipient does not discard it as a duplicate.
#[must_use]
pub fn message_key(rows: &[Row]) -> String {
    match rows {
        [row] => row.key.clone(),
        _ => digest_key(rows.iter().map(|row| row.key.as_str()).collect()),
    }
}

//! What goes into a monitor's state, what comes out of it, and what lasts.

use std::time::Duration;

use super::flapping::Flapping;
use super::pending::PendingOutage;
use super::view::Status;
use crate::id::AgentId;
use crate::incident::{ActionKind, Incident, IncidentLogOf};
use crate::monitor::Monitor;
use crate::name::Region;
use crate::result::CheckResult;
use crate::time::Time;
use crate::vote::SummaryEntry;
use crate::warning::{Warned, Warning};

/// What happened.
#[derive(Clone, Debug)]
pub enum Input<'a> {
    /// A live result, already stored; duplicates and old ones are ignored here.
    Result(&'a CheckResult),
    /// What an agent's vote summary says about this monitor.
    Summary {
        /// Whose summary.
        agent: AgentId,
        /// What it says.
        entry: SummaryEntry,
    },
    /// An agent's status to this monitor changed.
    Agent {
        /// Which agent.
        agent: AgentId,
        /// Where it votes.
        region: Region,
        /// How it stands now.
        status: AgentStatus,
    },
    /// A result from before a start. Nothing is decided until [`Self::Replayed`].
    Replay(&'a CheckResult),
    /// The last [`Self::Replay`] has come: decide on them.
    Replayed,
    /// These regions are quarantined now, and no others.
    Quarantined(&'a [Region]),
    /// The monitor was saved: its specification, pause or labels may have changed.
    Saved(&'a Monitor),
    /// The monitor is being removed; closes what is open.
    Removed,
    /// The person of this name does something to the open incident.
    Action(String, ActionKind),
    /// Requests checks from all agents, unless a verification has started at this time or later.
    /// [`super::MonitorState::verified_at`] advances once their results have been evaluated.
    Verify(Time),
    /// Time has passed; due timers fire.
    Tick,
}

/// How an agent stands to a monitor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AgentStatus {
    /// Assigned, with a session.
    Connected,
    /// Assigned, without a session since then.
    Lost(Time),
    /// No longer assigned; counts until its successor's first vote.
    Unassigned,
    /// Revoked: counts no more, from now on.
    Revoked,
}

/// What must follow.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Ask an agent for checks outside its slots. The fleet's budgets may refuse.
    CheckNow(CheckNow),
    /// The open incident changed by its last transition: commit it, tell who must be told.
    /// It is carried as it was right after that transition; a later one of the same input is not
    /// in it, nor whom the earlier one told.
    Transition(Box<Incident>),
    /// The status changed; for pages, events and metrics. A change to Unknown is not said in the
    /// first 90 s, so `from` is what was said last.
    Status {
        /// Before.
        from: Status,
        /// After.
        to: Status,
    },
    /// People are to hear of something that is no outage yet: tell who must be told, and commit it with
    /// what [`super::MonitorState::durable`] returns.
    Warning(Box<Warning>),
    /// What [`super::MonitorState::durable`] returns changed without a transition: commit it.
    Save,
}

/// A request for checks outside the slots.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CheckNow {
    /// The agent asked.
    pub agent: AgentId,
    /// Tells the answers apart; unique per monitor and round.
    pub nonce: u64,
    /// How many runs.
    pub count: u32,
    /// Time between two starts.
    pub spacing: Duration,
    /// Time from now to the first start.
    pub delay: Duration,
}

/// What lasts beyond a restart, beside the monitor itself. Votes do not: agents bring them back.
pub type Durable = DurableOf<Incident>;

/// A [`Durable`] that holds its open incident as `I`, which is `Incident` or `Box<Incident>`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DurableOf<I> {
    /// The open incident, and what is left of those before it.
    pub incidents: IncidentLogOf<I>,
    /// Closed by hand while Down: none opens until it was not Down once.
    pub muted_until_not_down: bool,
    /// Named regions of the open incident that have voted Up since their last Down; sorted.
    pub recovered: Vec<Region>,
    /// The status that was said last, so that a start changes neither it nor its time.
    pub said: Option<Said>,
    /// Regions whose failing was closed by hand with a regional incident; sorted. None opens a
    /// regional incident again until it voted Up once. A global one opens all the same.
    pub muted_regions: Vec<Region>,
    /// What people were warned of.
    pub warned: Warned,
    /// How often it changed of late.
    pub flapping: Flapping,
    /// The outage that waits for `down_after`.
    #[doc(hidden)]
    pub pending: Option<Box<PendingOutage>>,
}

impl Default for Durable {
    fn default() -> Self {
        Self {
            incidents: IncidentLogOf::default(),
            muted_until_not_down: false,
            recovered: Vec::new(),
            said: None,
            muted_regions: Vec::new(),
            warned: Warned::default(),
            flapping: Flapping::default(),
            pending: None,
        }
    }
}

impl<I> DurableOf<I> {
    pub(super) fn map_incident<J>(self, convert: impl FnOnce(I) -> J) -> DurableOf<J> {
        DurableOf {
            incidents: IncidentLogOf {
                generation: self.incidents.generation,
                open: self.incidents.open.map(convert),
                last_ended_at: self.incidents.last_ended_at,
            },
            muted_until_not_down: self.muted_until_not_down,
            recovered: self.recovered,
            said: self.said,
            muted_regions: self.muted_regions,
            warned: self.warned,
            flapping: self.flapping,
            pending: self.pending,
        }
    }
}

/// A status and since when it holds.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Said {
    /// Which.
    pub status: Status,
    /// Since when.
    pub since: Time,
}

/// What the latest checks of a monitor show about its open incident.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Checks {
    /// They confirm the outage. Also used for subjects that cannot be checked.
    Failing,
    /// The incident is open only because of flapping, or is about to become regional.
    Passing,
    /// They are too old to justify a notification.
    Outdated,
}

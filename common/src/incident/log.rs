//! The incidents of one monitor, heartbeat or system cause: at most one is open.
//!
//! Every change of the open incident is a transition, and returns the incident as it was right
//! after it, to be committed with its messages. What opens an incident, and when it may be closed,
//! its owner decides.

use std::borrow::BorrowMut;

use vigilmon_model::time::Time;

use super::{Author, Evidence, Incident, IncidentStatus, Resolution, TransitionKind};

/// See the module.
pub type IncidentLog = IncidentLogOf<Incident>;

/// An [`IncidentLog`] that holds its open incident as `I`, which is `Incident` or `Box<Incident>`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct IncidentLogOf<I> {
    /// Incidents opened so far; part of the next one's id.
    pub generation: u64,
    /// The open incident.
    pub open: Option<I>,
    /// When the previous incident ended; the next one starts no earlier.
    pub last_ended_at: Option<Time>,
}

/// What a person does to an open incident.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ActionKind {
    /// Takes it, with a note.
    Acknowledge(String),
    /// Closes it.
    Resolve {
        /// Although it is still down.
        force: bool,
    },
    /// Says something about it.
    Comment(String),
}

impl ActionKind {
    /// Whether it would add nothing to this incident.
    #[doc(hidden)]
    #[must_use]
    pub fn is_redundant(&self, incident: &Incident) -> bool {
        incident.status == IncidentStatus::Acknowledged
            && matches!(self, Self::Acknowledge(note) if note.is_empty())
    }

    /// Its word in the audit log.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Acknowledge(_) => "incident.acknowledge",
            Self::Resolve { .. } => "incident.resolve",
            Self::Comment(_) => "incident.comment",
        }
    }
}

/// Why an action was refused. Nothing changed then.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Refusal {
    /// There is no open incident.
    #[error("there is no open incident")]
    NotOpen,
    /// The monitor is still down.
    #[error("the monitor is still down (failing regions: {failing} of {assigned})")]
    StillDown {
        /// Regions that vote Down.
        failing: u8,
        /// Regions assigned.
        assigned: u8,
    },
    /// The heartbeat has had no success since.
    #[error("the job has not reported success since the incident opened")]
    StillSilent,
}

impl<I> Default for IncidentLogOf<I> {
    fn default() -> Self {
        Self {
            generation: 0,
            open: None,
            last_ended_at: None,
        }
    }
}

impl<I: BorrowMut<Incident> + From<Incident> + Into<Box<Incident>>> IncidentLogOf<I> {
    fn open_mut(&mut self) -> Option<&mut Incident> {
        self.open.as_mut().map(I::borrow_mut)
    }

    /// The number of the next incident.
    #[must_use]
    pub const fn next_generation(&self) -> u64 {
        self.generation.saturating_add(1)
    }

    /// Opens an incident, the next generation's.
    pub fn begin(
        &mut self,
        incident: Incident,
        evidence: Option<Evidence>,
        now: Time,
    ) -> Box<Incident> {
        self.generation = self.next_generation();
        let open: &mut Incident = self.open.insert(incident.into()).borrow_mut();
        open.add(TransitionKind::Opened, Author::default(), evidence, now);
        Box::new(open.clone())
    }

    /// Adds a transition to the open incident. Status, scope and whatever else it changes are set
    /// before.
    pub fn transition(
        &mut self,
        kind: TransitionKind,
        author: Author,
        evidence: Option<Evidence>,
        now: Time,
    ) -> Option<Box<Incident>> {
        let open = self.open_mut()?;
        open.add(kind, author, evidence, now);
        Some(Box::new(open.clone()))
    }

    /// Adds a transition of the open incident to another scope, the condition for which began at
    /// `since`.
    pub fn rescoped(
        &mut self,
        kind: TransitionKind,
        since: Time,
        evidence: Option<Evidence>,
        now: Time,
    ) -> Option<Box<Incident>> {
        let open = self.open_mut()?;
        open.add(kind, Author::default(), evidence, now);
        open.transitions.last_mut()?.since = Some(since);
        Some(Box::new(open.clone()))
    }

    /// Ends the open incident.
    pub fn close(
        &mut self,
        resolution: Resolution,
        ended_at: Time,
        author: Author,
        evidence: Option<Evidence>,
        now: Time,
    ) -> Option<Box<Incident>> {
        let mut closed: Box<Incident> = self.open.take()?.into();
        closed.end(resolution, ended_at, now);
        closed.add(TransitionKind::Resolved, author, evidence, now);
        // Where the clock was set back, the incident started in what is the future now.
        self.last_ended_at = closed.ended_at.map(|at| at.min(now));
        Some(closed)
    }

    /// Does to the open incident what a person wants. Whether it may be closed is checked before.
    pub fn act(&mut self, by: String, action: ActionKind, now: Time) -> Option<Box<Incident>> {
        let (kind, note) = match action {
            ActionKind::Acknowledge(note) => {
                let open = self.open_mut()?;
                open.status = IncidentStatus::Acknowledged;
                open.acknowledged_by = Some(by.clone());
                (TransitionKind::Acknowledged, note)
            }
            ActionKind::Comment(note) => (TransitionKind::Commented, note),
            ActionKind::Resolve { .. } => {
                return self.close(Resolution::Forced, now, Author::of(by, ""), None, now);
            }
        };
        self.transition(kind, Author::of(by, note), None, now)
    }

    /// Takes over what was added to the last transition before it was committed: its completed
    /// evidence, and which channels were told. Later transitions carry both.
    pub fn complete(&mut self, committed: &Incident) {
        let open = self.open_mut().filter(|open| open.id == committed.id);
        let Some((open, last)) = open.zip(committed.transitions.last()) else {
            return;
        };
        open.told.clone_from(&committed.told);
        open.scheduled.clone_from(&committed.scheduled);
        let mut here = open.transitions.iter_mut().rev();
        if let Some(here) = here.find(|here| here.seq == last.seq) {
            here.evidence.clone_from(&last.evidence);
        }
    }
}

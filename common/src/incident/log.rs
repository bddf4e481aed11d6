//! Records the incidents of one monitor, heartbeat or system cause. At most one is open.
//!
//! Each transition returns a copy of the updated incident, to be committed with its notifications.
//! The caller decides when an incident opens and whether it may close.

use std::borrow::BorrowMut;

use vigilmon_model::time::Time;

use super::{Author, Evidence, Incident, IncidentStatus, Resolution, TransitionKind};

/// A subject's open incident, and the bookkeeping for earlier ones.
pub type IncidentLog = IncidentLogOf<Incident>;

/// An [`IncidentLog`] that holds its open incident as `I`, which is `Incident` or `Box<Incident>`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct IncidentLogOf<I> {
    /// The number of incidents opened so far, from which the next ID is derived.
    pub generation: u64,
    pub open: Option<I>,
    /// When the previous incident ended; the next one starts no earlier.
    pub last_ended_at: Option<Time>,
}

/// A manual action on an open incident.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ActionKind {
    /// Acknowledges the incident, with a note.
    Acknowledge(String),
    Resolve {
        /// Resolve even if the subject is still down.
        force: bool,
    },
    Comment(String),
}

impl ActionKind {
    /// Whether the action would leave this incident unchanged.
    #[must_use]
    pub fn is_redundant(&self, incident: &Incident) -> bool {
        incident.status == IncidentStatus::Acknowledged
            && incident.unreported_until().is_none()
            && matches!(self, Self::Acknowledge(note) if note.is_empty())
    }

    /// The action's name in the audit log.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Acknowledge(_) => "incident.acknowledge",
            Self::Resolve { .. } => "incident.resolve",
            Self::Comment(_) => "incident.comment",
        }
    }
}

/// Why an action was rejected. A rejected action changes nothing.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Rejection {
    #[error("there is no open incident")]
    NotOpen,
    /// The monitor is still down.
    #[error("the monitor is still down{}", failing_regions(*.failing, *.assigned))]
    StillDown {
        /// The number of regions that vote Down.
        failing: u8,
        /// The number of assigned regions.
        assigned: u8,
    },
    /// The heartbeat has had no success ping since the incident opened.
    #[error("the job has not reported success since the incident opened")]
    StillSilent,
}

/// With one region, the count adds nothing.
fn failing_regions(failing: u8, assigned: u8) -> String {
    match assigned {
        1 => String::new(),
        _ => format!(" (failing regions: {failing} of {assigned})"),
    }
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

    /// Opens an incident and increments the generation.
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

    /// Adds a transition to the open incident. Set its new status, scope and other fields first.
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

    /// Adds "up for now" or a relapse, depending on the evidence.
    pub(crate) fn flapped(
        &mut self,
        note: String,
        evidence: Evidence,
        now: Time,
    ) -> Option<Box<Incident>> {
        let open = self.open_mut()?;
        open.add(
            TransitionKind::Flapping,
            Author { by: None, note },
            Some(evidence),
            now,
        );
        open.clear_outdated_acknowledgment();
        Some(Box::new(open.clone()))
    }

    /// Adds a scope transition whose condition began at `since`.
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
        // The end can be in the future if the clock was set back.
        self.last_ended_at = closed.ended_at.map(|at| at.min(now));
        Some(closed)
    }

    /// Applies a manual action. The caller must check first that a resolution is allowed.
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

    /// Merges the completed evidence and the notified channels from the committed copy of the last
    /// transition, so that later transitions include them.
    pub fn merge_committed(&mut self, committed: &Incident) {
        let open = self.open_mut().filter(|open| open.id == committed.id);
        let Some((open, last)) = open.zip(committed.transitions.last()) else {
            return;
        };
        open.notified.clone_from(&committed.notified);
        open.scheduled.clone_from(&committed.scheduled);
        if open.latest.jumps.is_none() {
            open.latest.jumps.clone_from(&committed.latest.jumps);
        }
        let mut own = open.transitions.iter_mut().rev();
        if let Some(own) = own.find(|own| own.seq == last.seq) {
            own.evidence.clone_from(&last.evidence);
        }
    }
}

//! The stored records of the maintenance log.

use std::collections::BTreeMap;

use vigilmon_model::id::{IncidentId, MonitorId, ProjectId, SilenceId};
use vigilmon_model::monitor::{CompactMonitor, Monitor};
use vigilmon_model::name::{Name, has_labels};
use vigilmon_model::time::Time;

use super::Exclusion;
use crate::heartbeat::Heartbeat;
use crate::silence::{Schedule, Silence, Window};
use crate::uptime::Span;

/// A change to the log. Commit it, then pass it to [`super::MaintenanceLog::apply`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum LogChange {
    /// Adds a record, or replaces the one with the same key.
    Put(Record),
    /// Deletes a record.
    Remove(RecordKey),
}

/// A record of the log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Record {
    /// One version of a window.
    Revision(Box<Revision>),
    /// The name and labels of a monitor or heartbeat before a change.
    Identity(FormerIdentity),
    /// An incident that is excluded from uptime.
    Exclusion(Exclusion),
}

/// Identifies a [`Record`].
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum RecordKey {
    /// The window, and the start of the revision.
    Revision(SilenceId, Time),
    /// The monitor or heartbeat, and the time of the change.
    Identity(MonitorId, Time),
    /// The monitor or heartbeat, and its incident.
    Exclusion(MonitorId, IncidentId),
}

impl Record {
    #[must_use]
    pub fn key(&self) -> RecordKey {
        match self {
            Self::Revision(revision) => revision.key(),
            Self::Identity(former) => former.key(),
            Self::Exclusion(exclusion) => exclusion.key(),
        }
    }

    #[must_use]
    pub fn project(&self) -> ProjectId {
        match self {
            Self::Revision(revision) => revision.window.project,
            Self::Identity(former) => former.project,
            Self::Exclusion(exclusion) => exclusion.project,
        }
    }
}

/// One version of a maintenance window.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Revision {
    /// When this version took effect.
    pub from: Time,
    /// The definition. `ended_at` is when this version was replaced or removed. `created_at` is when
    /// its schedule was announced, which an edit that keeps the start time does not change.
    pub window: Silence,
}

impl Revision {
    pub(super) fn new(silence: &Silence, replaced: Option<&Self>, from: Time) -> Self {
        let next_start = |it: &Silence| Some(it.schedule.windows_after(from).next()?.starts_at);
        let continued = replaced.filter(|it| next_start(&it.window) == next_start(silence));
        let window = Silence {
            created_at: continued.map_or(from, |it| it.window.created_at),
            ended_at: None,
            reason: String::new(),
            created_by: String::new(),
            ..silence.clone()
        };
        Self { from, window }
    }

    pub(super) const fn key(&self) -> RecordKey {
        RecordKey::Revision(self.window.id, self.from)
    }

    pub(super) fn has_same_effect(&self, other: &Self) -> bool {
        let (own, other) = (&self.window, &other.window);
        own.schedule == other.schedule
            && own.monitors == other.monitors
            && own.labels == other.labels
            && own.announcement == other.announcement
    }

    /// The time after which it has no effect.
    pub(super) fn end(&self) -> Time {
        let scheduled = match self.window.schedule {
            Schedule::Once(window) => window.ends_at,
            Schedule::Repeated { .. } => Time::FAR_FUTURE,
        };
        self.window.ended_at.unwrap_or(scheduled).min(scheduled)
    }

    /// The change that ends it. A revision that never applied is deleted.
    pub(super) fn ended(&self, now: Time) -> LogChange {
        let mut ended = self.clone();
        ended.window.ended_at = Some(now);
        let has_applied = ended.scheduled(self.from, now).next().is_some();
        match has_applied {
            true => LogChange::Put(Record::Revision(Box::new(ended))),
            false => LogChange::Remove(self.key()),
        }
    }

    /// The occurrences in which it applies after `time` and that start by `until`, with their
    /// scheduled start and end.
    pub(super) fn scheduled(&self, time: Time, until: Time) -> impl Iterator<Item = Window> {
        let (time, end) = (time.max(self.from), self.end());
        let (schedule, until) = (&self.window.schedule, until.min(end.moved(-1)));
        let windows = (time < end).then(|| schedule.windows_between(time, until));
        windows.into_iter().flatten()
    }

    /// When it applies, in the occurrences that end after `time` and have started by `now`.
    pub(super) fn started_spans(&self, time: Time, now: Time) -> impl Iterator<Item = Span> {
        self.scheduled(time, now).map(|window| Span {
            from: window.starts_at.max(self.from),
            to: window.ends_at.min(self.end()),
        })
    }

    pub(super) fn matches(&self, identity: Identity<'_>) -> bool {
        let names = &self.window.monitors;
        (names.is_empty() || names.contains(identity.name))
            && has_labels(identity.labels, &self.window.labels)
    }
}

/// The name and labels that a monitor or heartbeat had until a change.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FormerIdentity {
    /// The monitor or heartbeat.
    pub monitor: MonitorId,
    /// The time of the change.
    pub until: Time,
    pub name: Name,
    pub labels: BTreeMap<String, String>,
    pub project: ProjectId,
}

impl FormerIdentity {
    pub(super) fn new(target: Target<'_>, until: Time) -> Self {
        Self {
            monitor: target.id,
            until,
            name: target.identity.name.clone(),
            labels: target.identity.labels.clone(),
            project: target.project,
        }
    }

    pub(super) const fn key(&self) -> RecordKey {
        RecordKey::Identity(self.monitor, self.until)
    }

    pub(super) const fn identity(&self) -> Identity<'_> {
        Identity {
            name: &self.name,
            labels: &self.labels,
        }
    }
}

/// The attributes by which a window matches a monitor or heartbeat.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Identity<'a> {
    pub name: &'a Name,
    pub labels: &'a BTreeMap<String, String>,
}

/// A monitor or heartbeat as it is configured now.
#[derive(Clone, Copy, Debug)]
pub struct Target<'a> {
    pub id: MonitorId,
    pub identity: Identity<'a>,
    /// No window applies before this time.
    pub created_at: Time,
    pub project: ProjectId,
}

macro_rules! target_from {
    ($($type:ty),*) => {$(
        impl<'a> From<&'a $type> for Target<'a> {
            fn from(it: &'a $type) -> Self {
                Self {
                    id: it.id,
                    identity: Identity { name: &it.spec.name, labels: &it.spec.labels },
                    created_at: it.created_at,
                    project: it.project,
                }
            }
        }
    )*};
}
target_from!(Monitor, CompactMonitor, Heartbeat);

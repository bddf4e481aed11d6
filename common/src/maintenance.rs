//! The maintenance log: when each monitor and heartbeat was under maintenance.
//!
//! The current configuration cannot answer that, because windows are edited and evicted, and monitors
//! are renamed and relabeled. The log therefore keeps a [`Record`] of each version of a window, and of
//! the name and labels that a monitor had before a change. Both are committed with the change. Nothing
//! is written when a window starts or ends, and nothing is written for each monitor that it matches.
//!
//! Only windows that are [planned downtime](Silence::is_planned_downtime) are logged. This module does
//! not decide which notifications they hold. The log also has the incidents that are excluded from uptime.

use std::collections::{BTreeMap, HashMap};

use vigilmon_model::id::{IncidentId, MonitorId, SilenceId};
use vigilmon_model::time::Time;

use crate::silence::Silence;
use crate::uptime::report::RETENTION;
use crate::uptime::{Span, Spans};

mod announcements;
mod exclusion;
mod index;
mod public;
mod record;

pub use exclusion::Exclusion;
use index::SpanIndex;
pub use public::{LISTED_AHEAD, PublicWindow};
pub use record::{FormerIdentity, Identity, LogChange, Record, RecordKey, Revision, Target};

/// The number of records in a project's log at which new windows are rejected.
pub const RECORDS_MAX: usize = 50_000;

/// The maintenance log of one project.
#[derive(Clone, Debug, Default)]
pub struct MaintenanceLog {
    revisions: BTreeMap<(SilenceId, Time), Revision>,
    /// By monitor, and by the time of the change.
    identities: HashMap<MonitorId, BTreeMap<Time, FormerIdentity>>,
    exclusions: BTreeMap<(MonitorId, IncidentId), Exclusion>,
    /// The expanded schedules up to a time, so that a query only expands the rest.
    cache: Option<(Time, SpanIndex)>,
}

impl MaintenanceLog {
    /// The changes that record a saved silence. A new one applies from its creation, and any other
    /// change from `now`.
    #[must_use]
    pub fn window_saved(&self, silence: &Silence, is_new: bool, now: Time) -> Vec<LogChange> {
        let from = if is_new { silence.created_at } else { now };
        let current = self.current(silence.id, now);
        let applies = silence.is_planned_downtime() && !silence.is_over(from);
        let next = applies.then(|| Revision::new(silence, current, from));
        if current
            .zip(next.as_ref())
            .is_some_and(|(current, next)| current.has_same_effect(next))
        {
            return Vec::new();
        }
        let ended = current.map(|current| current.ended(now));
        let started = next.map(|next| LogChange::Put(Record::Revision(Box::new(next))));
        ended.into_iter().chain(started).collect()
    }

    /// The change that records the removal of a silence.
    #[must_use]
    pub fn window_removed(&self, id: SilenceId, now: Time) -> Option<LogChange> {
        Some(self.current(id, now)?.ended(now))
    }

    /// Applies a change after it was committed.
    pub fn apply(&mut self, change: LogChange) {
        match change {
            LogChange::Put(Record::Revision(revision)) => {
                let changed_at = revision.window.ended_at.unwrap_or(revision.from);
                // The clock was set back, or the cache advanced during the commit.
                self.cache.take_if(|(until, _)| changed_at < *until);
                let key = (revision.window.id, revision.from);
                self.revisions.insert(key, *revision);
            }
            LogChange::Put(Record::Identity(former)) => {
                let all = self.identities.entry(former.monitor).or_default();
                all.insert(former.until, former);
            }
            LogChange::Put(Record::Exclusion(it)) => {
                self.exclusions.insert((it.monitor, it.incident), it);
            }
            LogChange::Remove(RecordKey::Exclusion(monitor, incident)) => {
                self.exclusions.remove(&(monitor, incident));
            }
            LogChange::Remove(RecordKey::Revision(id, from)) => {
                self.revisions.remove(&(id, from));
            }
            LogChange::Remove(RecordKey::Identity(id, until)) => {
                if let Some(all) = self.identities.get_mut(&id) {
                    all.remove(&until);
                    if all.is_empty() {
                        self.identities.remove(&id);
                    }
                }
            }
        }
    }

    /// Expands the schedules up to `now`. This only makes queries faster.
    pub fn advance(&mut self, now: Time) {
        let cache = self.cache.take().filter(|(until, _)| *until <= now);
        let (from, mut index) = cache.unwrap_or_else(|| (Time::EPOCH, SpanIndex::default()));
        let from = from.max(now - RETENTION);
        for revision in self.revisions.values() {
            let spans = revision.started_spans(from, now);
            index.add(revision, spans.map(|it| it.clipped(Span { from, to: now })));
        }
        index.forget_before(now - RETENTION);
        self.cache = Some((now, index));
    }

    /// The records that have no effect after `time`.
    #[must_use]
    pub fn expired(&self, time: Time) -> Vec<RecordKey> {
        let revisions = self.revisions.values().filter(|it| it.end() <= time);
        let identities = self.identities.values().flat_map(BTreeMap::values);
        let identities = identities.filter(|it| it.until <= time);
        let exclusions = self.exclusions.values().filter(|it| it.period.to <= time);
        revisions
            .map(Revision::key)
            .chain(identities.map(FormerIdentity::key))
            .chain(exclusions.map(Exclusion::key))
            .collect()
    }

    /// Whether the log has reached [`RECORDS_MAX`].
    #[must_use]
    pub fn is_full(&self) -> bool {
        let identities: usize = self.identities.values().map(BTreeMap::len).sum();
        self.revisions.len() + identities + self.exclusions.len() >= RECORDS_MAX
    }

    /// Prepares queries as of `now`.
    #[must_use]
    pub fn at(&self, now: Time) -> MaintenanceAt<'_> {
        let cache = self.cache.as_ref().filter(|(until, _)| *until <= now);
        let from = cache.map_or(now - RETENTION, |(until, _)| *until);
        let mut latest = SpanIndex::default();
        for revision in self.revisions.values() {
            latest.add(revision, revision.started_spans(from, now));
        }
        MaintenanceAt {
            log: self,
            cached: cache.map(|(_, index)| index),
            latest,
            now,
        }
    }

    /// The revision that is in effect, unless the window is over.
    fn current(&self, id: SilenceId, now: Time) -> Option<&Revision> {
        let all = self
            .revisions
            .range((id, Time::EPOCH)..=(id, Time::FAR_FUTURE));
        all.map(|(_, revision)| revision)
            .rfind(|it| it.window.ended_at.is_none() && it.end() > now)
    }

    /// The identities of a target since its creation, oldest first.
    fn identities<'a>(&'a self, target: Target<'a>) -> impl Iterator<Item = (Span, Identity<'a>)> {
        let former = self.identities.get(&target.id).into_iter().flatten();
        let former = former.map(|(until, former)| (*until, former.identity()));
        let mut from = target.created_at;
        former
            .chain([(Time::FAR_FUTURE, target.identity)])
            .map(move |(to, identity)| {
                let span = Span { from, to };
                from = from.max(to);
                (span, identity)
            })
    }
}

/// A [`MaintenanceLog`] as of a moment.
pub struct MaintenanceAt<'a> {
    log: &'a MaintenanceLog,
    cached: Option<&'a SpanIndex>,
    latest: SpanIndex,
    now: Time,
}

impl MaintenanceAt<'_> {
    /// When a monitor or heartbeat was under maintenance within a period. A window that is in progress
    /// is included up to its scheduled end, and so is each incident that is excluded from uptime.
    #[must_use]
    pub fn spans(&self, target: Target<'_>, period: Span) -> Spans {
        let identities = self.log.identities(target);
        let excluded = self.log.excluded(target.id).map(|it| it.clipped(period));
        identities
            .flat_map(|(valid, identity)| self.matching(identity, valid.clipped(period)))
            .chain(excluded)
            .collect()
    }

    /// The change that keeps the past of `former` when its name or labels change now. There is none
    /// if the same windows matched both identities.
    #[must_use]
    pub fn identity_changed(&self, former: Target<'_>, new: Identity<'_>) -> Option<LogChange> {
        let (valid, _) = self.log.identities(former).last()?;
        let elapsed = Span {
            from: valid.from,
            to: self.now,
        };
        let differs = self.matching(former.identity, elapsed) != self.matching(new, elapsed);
        differs.then(|| LogChange::Put(Record::Identity(FormerIdentity::new(former, self.now))))
    }

    fn matching(&self, identity: Identity<'_>, period: Span) -> Spans {
        let indexes = self.cached.into_iter().chain([&self.latest]);
        indexes
            .flat_map(|index| index.matching(identity))
            .flat_map(|spans| spans.within(period))
            .collect()
    }
}

#[cfg(test)]
pub(crate) mod tests;

//! Heartbeats whose ping may be missing through our own downtime: what the system incident
//! `own_downtime` lists.
//!
//! After a downtime they are listed when their ping is due. Where the connection limit stays
//! reached there may be no end of it, and alarms are silent meanwhile: so once it has lasted for
//! longer than a short downtime, those whose deadline is over are listed at once.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_common::heartbeat::{DOWNTIME_SHORT_MAX, Downtime, Intake, Unobserved};
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::time::Time;

use super::owner::Owner;

/// How often it is looked at who is due while the connection limit is reached.
const FULL_EVERY: Duration = Duration::from_secs(1);

/// The listed heartbeats of each project that has any.
pub(crate) type OwnDowntimes = BTreeMap<ProjectId, OwnDowntime>;

/// The listed heartbeats of one project.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct OwnDowntime {
    /// Their names, sorted.
    pub(crate) names: Vec<String>,
    /// The newest downtime that one of them is about.
    pub(crate) downtime: Option<Downtime>,
    /// When the newest of them joined.
    pub(crate) joined: Option<Time>,
    /// Whether the connection limit is reached now, and has been for long.
    pub(crate) is_full: bool,
}

#[derive(Clone, Debug)]
struct Listed {
    downtime: Downtime,
    joined: Time,
    /// The deadline that was over while the connection limit was reached. It is another one once
    /// the job pings, or that downtime is told to the heartbeat.
    waits: Option<Time>,
}

/// Which heartbeats are listed, and whether that has changed since it was last told.
#[derive(Debug)]
pub(super) struct UnobservedPings {
    listed: BTreeMap<MonitorId, Listed>,
    is_full: bool,
    full_noted: Duration,
    changed: bool,
}

impl UnobservedPings {
    /// Nothing is listed; that was not told yet.
    pub(super) const fn new(now: Duration) -> Self {
        Self {
            listed: BTreeMap::new(),
            is_full: false,
            full_noted: now,
            changed: true,
        }
    }

    /// A heartbeat stands so now; a miss that was listed before a start joins as of when the ping
    /// was due.
    pub(super) fn note(&mut self, id: MonitorId, miss: Option<&Unobserved>, now: Option<Time>) {
        let listed = miss.map(|miss| Listed {
            downtime: miss.downtime,
            joined: now.unwrap_or(miss.due),
            waits: None,
        });
        let former = match listed {
            Some(listed) => self.listed.insert(id, listed),
            None => self.listed.remove(&id),
        };
        self.changed |= miss.is_some() || former.is_some();
    }

    /// A heartbeat may have got another name.
    pub(super) fn renamed(&mut self, id: MonitorId) {
        self.changed |= self.listed.contains_key(&id);
    }

    /// What is to be told, if it has changed since.
    pub(super) fn take(
        &mut self,
        name: impl Fn(MonitorId) -> Option<(ProjectId, String)>,
    ) -> Option<OwnDowntimes> {
        if !std::mem::take(&mut self.changed) {
            return None;
        }
        let mut all = OwnDowntimes::new();
        for (&id, listed) in &self.listed {
            let Some((project, name)) = name(id) else {
                continue;
            };
            let known = all.entry(project).or_default();
            known.names.push(name);
            if known.downtime.is_none_or(|it| it.to <= listed.downtime.to) {
                known.downtime = Some(listed.downtime);
            }
            known.joined = known.joined.max(Some(listed.joined));
            known.is_full = self.is_full;
        }
        all.values_mut().for_each(|known| known.names.sort());
        Some(all)
    }
}

impl Owner {
    /// While the connection limit has been reached for long: whose ping is due, and may wait.
    pub(super) fn note_full(&mut self) {
        let clock = &self.context.clock;
        let (now, monotonic) = (clock.now(), clock.monotonic());
        let unobserved = &mut self.unobserved;
        if monotonic.saturating_sub(unobserved.full_noted) < FULL_EVERY {
            return;
        }
        unobserved.full_noted = monotonic;
        let alarm = |id: &MonitorId| self.kept.get(id).and_then(|kept| kept.state.alarm_at());
        let before = (unobserved.is_full, unobserved.listed.len());
        let listed = &mut unobserved.listed;
        listed.retain(|id, listed| listed.waits.is_none() || listed.waits == alarm(id));
        unobserved.changed |= listed.len() != before.1;

        let from = self.availability.last_open();
        let is_full = self.availability.intake() == Intake::Full;
        unobserved.is_full = is_full && now.since(from) > DOWNTIME_SHORT_MAX;
        unobserved.changed |= unobserved.is_full != before.0;
        if !unobserved.is_full {
            return;
        }
        let downtime = Downtime {
            from,
            to: now,
            stepped: Duration::ZERO,
        };
        for id in self.kept.keys() {
            let waits = alarm(id).filter(|at| *at < now);
            if waits.is_none() {
                continue;
            }
            let listed = unobserved.listed.entry(*id).or_insert_with(|| {
                unobserved.changed = true;
                Listed {
                    downtime,
                    joined: now,
                    waits,
                }
            });
            listed.downtime = downtime;
        }
    }
}

//! Tracks the heartbeats whose ping may have been lost to coordinator downtime, for the
//! `own_downtime` system incident.
//!
//! After a downtime, a heartbeat is listed when its ping is due. A server can stay at its
//! connection limit indefinitely, which suppresses alerts. Once that outlasts a short downtime,
//! overdue heartbeats are therefore listed immediately.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_common::heartbeat::{DOWNTIME_SHORT_MAX, Downtime, Intake, Unobserved};
use vigilmon_common::id::{MonitorId, ProjectId};
use vigilmon_common::time::Time;

use super::owner::Owner;

/// How often to scan for overdue heartbeats while at the connection limit.
const OVERDUE_SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// The listed heartbeats of each project that has any.
pub(crate) type CoordinatorDowntimes = BTreeMap<ProjectId, CoordinatorDowntime>;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct CoordinatorDowntime {
    /// Their names, sorted.
    pub(crate) names: Vec<String>,
    /// The latest downtime that affects any of them.
    pub(crate) downtime: Option<Downtime>,
    /// When a heartbeat was last added.
    pub(crate) joined: Option<Time>,
    /// Whether a server has been at its connection limit for longer than a short downtime.
    pub(crate) is_full: bool,
}

#[derive(Clone, Debug)]
struct Listed {
    downtime: Downtime,
    joined: Time,
    /// The deadline that passed while at the connection limit. The heartbeat's deadline changes
    /// once the job pings or the downtime is applied.
    missed_deadline: Option<Time>,
}

/// The listed heartbeats, and whether they changed since the last report.
#[derive(Debug)]
pub(super) struct UnobservedPings {
    listed: BTreeMap<MonitorId, Listed>,
    is_full: bool,
    scanned_at: Duration,
    changed: bool,
}

impl UnobservedPings {
    /// Starts as changed, so that the empty list is reported.
    pub(super) const fn new(now: Duration) -> Self {
        Self {
            listed: BTreeMap::new(),
            is_full: false,
            scanned_at: now,
            changed: true,
        }
    }

    /// Lists a heartbeat, or unlists it if `miss` is `None`. Without `now`, as for a miss loaded at
    /// startup, it counts as added when its ping was due.
    pub(super) fn update(&mut self, id: MonitorId, miss: Option<&Unobserved>, now: Option<Time>) {
        let listed = miss.map(|miss| Listed {
            downtime: miss.downtime,
            joined: now.unwrap_or(miss.due),
            missed_deadline: None,
        });
        let former = match listed {
            Some(listed) => self.listed.insert(id, listed),
            None => self.listed.remove(&id),
        };
        self.changed |= miss.is_some() || former.is_some();
    }

    /// Triggers a new report if the heartbeat is listed, because its name may have changed.
    pub(super) fn renamed(&mut self, id: MonitorId) {
        self.changed |= self.listed.contains_key(&id);
    }

    /// The listed heartbeats, if they changed since the last call.
    pub(super) fn take(
        &mut self,
        name: impl Fn(MonitorId) -> Option<(ProjectId, String)>,
    ) -> Option<CoordinatorDowntimes> {
        if !std::mem::take(&mut self.changed) {
            return None;
        }
        let mut all = CoordinatorDowntimes::new();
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
    /// Lists the overdue heartbeats during a prolonged period at the connection limit.
    pub(super) fn list_overdue_at_limit(&mut self) {
        let clock = &self.context.clock;
        let (now, monotonic) = (clock.now(), clock.monotonic());
        let unobserved = &mut self.unobserved;
        if monotonic.saturating_sub(unobserved.scanned_at) < OVERDUE_SCAN_INTERVAL {
            return;
        }
        unobserved.scanned_at = monotonic;
        let alarm = |id: &MonitorId| {
            self.heartbeats
                .get(id)
                .and_then(|heartbeat| heartbeat.state.alarm_at())
        };
        let before = (unobserved.is_full, unobserved.listed.len());
        let listed = &mut unobserved.listed;
        listed.retain(|id, listed| {
            listed.missed_deadline.is_none() || listed.missed_deadline == alarm(id)
        });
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
        for id in self.heartbeats.keys() {
            let missed_deadline = alarm(id).filter(|at| *at < now);
            if missed_deadline.is_none() {
                continue;
            }
            let listed = unobserved.listed.entry(*id).or_insert_with(|| {
                unobserved.changed = true;
                Listed {
                    downtime,
                    joined: now,
                    missed_deadline,
                }
            });
            listed.downtime = downtime;
        }
    }
}

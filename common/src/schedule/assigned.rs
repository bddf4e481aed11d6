//! The monitors assigned to this agent, and where each stands in the schedule.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use super::assignment::{Assignment, CheckSpec};
use super::concurrency::{Class, Destination, Permit};
use super::exchange::{DueRun, Now};
use super::first::{self, Fresh};
use super::grid::Grid;
use super::scheduler::Scheduler;
use super::timers::Ref;
use crate::id::MonitorId;
use crate::identity;
use crate::result::Run;
use crate::time::Time;

/// The most concurrent planned runs of one monitor: a slot and a first check.
const PLANNED_MAX: u8 = 2;
/// After this many consecutive failures, a failure is confirmed and the monitor yields to others.
const CONFIRMED_FAILURES: u8 = 2;

/// One monitor in the schedule.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) assignment: Assignment,
    pub(super) grid: Grid,
    pub(super) destination: Destination,
    /// Told from others that had its place before.
    pub(super) born: u32,
    /// The state that is armed or waits; references with another are stale.
    pub(super) stamp: u32,
    /// The slot that is armed or waits, by the wall clock.
    pub(super) slot: Time,
    /// Its time, by the monotonic clock.
    pub(super) due: Duration,
    /// It is a first run, outside the grid.
    pub(super) first: bool,
    /// The previous run was a first check, which this run may overlap.
    pub(super) follows_first: bool,
    /// It is due and waits.
    pub(super) waiting: bool,
    /// It waits for the monitor's own former run, not for a permit.
    pub(super) blocked: bool,
    /// Planned runs under way.
    pub(super) running: u8,
    /// Consecutive checks that did not pass.
    pub(super) failures: u8,
    /// The monotonic start time of the latest scheduled or confirmation check.
    pub(super) last_started: Duration,
}

impl Entry {
    pub(super) fn reference(&self, index: u32) -> Ref {
        Ref {
            index,
            stamp: self.stamp,
            asked: false,
        }
    }

    pub(super) const fn permit(&self) -> Permit {
        let class = match self.failures {
            ..CONFIRMED_FAILURES => Class::Scheduled,
            _ => Class::Failing,
        };
        Permit {
            destination: self.destination,
            class,
        }
    }

    pub(super) fn may_start(&self) -> bool {
        self.running == 0 || ((self.first || self.follows_first) && self.running < PLANNED_MAX)
    }

    /// How long a due run waits before it ends as overload.
    pub(super) fn patience(&self) -> Duration {
        if self.first {
            self.grid.interval()
        } else {
            self.grid.interval() / 2
        }
    }

    pub(super) fn due_run(&self, lateness: Duration) -> DueRun {
        DueRun {
            monitor: self.assignment.monitor,
            meaning: self.assignment.meaning,
            run: Run::Slot(self.slot),
            check: self.assignment.check.clone(),
            timeout: self.assignment.check.timeout,
            lateness,
            answer_only: false,
        }
    }
}

/// The monitors by place and by id.
#[derive(Debug, Default)]
pub(super) struct AssignedMonitors {
    entries: Vec<Option<Entry>>,
    free: Vec<u32>,
    places: HashMap<MonitorId, u32>,
}

impl AssignedMonitors {
    pub(super) fn len(&self) -> usize {
        self.places.len()
    }

    pub(super) fn find(&self, monitor: MonitorId) -> Option<&Assignment> {
        let index = *self.places.get(&monitor)?;
        self.get(index).map(|entry| &entry.assignment)
    }

    pub(super) fn find_mut(&mut self, monitor: MonitorId) -> Option<&mut Entry> {
        self.get_mut(*self.places.get(&monitor)?)
    }

    pub(super) fn get(&self, index: u32) -> Option<&Entry> {
        self.entries.get(index as usize)?.as_ref()
    }

    pub(super) fn get_mut(&mut self, index: u32) -> Option<&mut Entry> {
        self.entries.get_mut(index as usize)?.as_mut()
    }

    pub(super) fn is_live(&self, what: Ref) -> bool {
        self.get(what.index)
            .is_some_and(|entry| entry.stamp == what.stamp)
    }

    /// The entry that a reference means, unless it is stale.
    pub(super) fn live_mut(&mut self, what: Ref) -> Option<&mut Entry> {
        self.get_mut(what.index)
            .filter(|entry| entry.stamp == what.stamp)
    }

    fn insert(&mut self, entry: Entry) -> u32 {
        let monitor = entry.assignment.monitor;
        let index = if let Some(index) = self.free.pop() {
            self.entries[index as usize] = Some(entry);
            index
        } else {
            self.entries.push(Some(entry));
            u32::try_from(self.entries.len() - 1).expect("fewer than 2^32 monitors fit memory")
        };
        self.places.insert(monitor, index);
        index
    }

    fn remove(&mut self, monitor: MonitorId) -> Option<Entry> {
        let index = self.places.remove(&monitor)?;
        self.free.push(index);
        self.entries.get_mut(index as usize)?.take()
    }
}

impl Scheduler {
    pub(super) fn assign(&mut self, list: Vec<Assignment>, now: Now) {
        let mut fresh = Vec::new();
        let waiting = OnceCell::new();
        for assignment in list {
            let index = self.upsert(assignment, &waiting, now);
            let entry = index.and_then(|index| Some((index, self.assigned.get(index)?)));
            fresh.extend(entry.map(|(index, entry)| Fresh {
                monitor: entry.assignment.monitor,
                what: entry.reference(index),
                host: entry.destination.host,
            }));
        }
        self.advance_distant_slots(&mut fresh, now);
        self.first.add(fresh);
    }

    /// Schedules a first check for new monitors that would otherwise stay unknown for a long time.
    fn advance_distant_slots(&mut self, batch: &mut [Fresh], now: Now) {
        let has_long_interval = |fresh: &&mut Fresh| {
            let entry = self.assigned.get(fresh.what.index);
            entry.is_some_and(|entry| entry.grid.interval() > first::LONG_INTERVAL)
        };
        for (fresh, delay) in first::spread(batch.iter_mut().filter(has_long_interval).collect()) {
            let (index, due) = (fresh.what.index, now.monotonic + delay);
            if self
                .assigned
                .get(index)
                .is_some_and(|entry| due < entry.due)
            {
                self.arm_at(index, now.wall + delay, due, true);
            }
            if let Some(entry) = self.assigned.get(index) {
                fresh.what = entry.reference(index);
            }
        }
    }

    pub(super) fn unassign(&mut self, list: &[MonitorId]) {
        for monitor in list {
            if let Some(entry) = self.assigned.remove(*monitor)
                && entry.waiting
            {
                self.load.waiting = self.load.waiting.saturating_sub(1);
            }
        }
    }

    pub(super) fn swap(&mut self, list: Vec<Assignment>, now: Now) {
        let kept: HashSet<_> = list.iter().map(|a| a.monitor).collect();
        let gone: Vec<_> = self
            .assigned
            .places
            .keys()
            .filter(|monitor| !kept.contains(monitor))
            .copied()
            .collect();
        self.unassign(&gone);
        self.assign(list, now);
    }

    /// Takes a monitor in and arms its slot; returns its place when it is new or means something
    /// else than before.
    fn upsert(
        &mut self,
        assignment: Assignment,
        waiting: &OnceCell<HashSet<Ref>>,
        now: Now,
    ) -> Option<u32> {
        let interval = assignment.interval;
        let phase = identity::phase(assignment.monitor, interval, assignment.place);
        let grid = Grid::new(interval, phase);
        let destination = destination(assignment.project, &assignment.check);
        let Some(&index) = self.assigned.places.get(&assignment.monitor) else {
            let stamp = self.stamp();
            let index = self.assigned.insert(Entry {
                assignment,
                grid,
                destination,
                born: stamp,
                stamp,
                slot: now.wall,
                due: now.monotonic,
                first: false,
                follows_first: false,
                waiting: false,
                blocked: false,
                running: 0,
                failures: 0,
                last_started: Duration::ZERO,
            });
            self.arm(index, grid.at_or_after(now.wall), now);
            return Some(index);
        };
        let entry = self.assigned.get_mut(index)?;
        let re_meant = entry.assignment.meaning != assignment.meaning;
        let moved = entry.grid != grid;
        let same_interval = entry.grid.interval() == interval;
        // Another slot makes a place in the queue of first checks void.
        let waits = moved
            && waiting
                .get_or_init(|| self.first.waiting())
                .contains(&entry.reference(index));
        entry.assignment = assignment;
        entry.grid = grid;
        entry.destination = destination;
        if re_meant {
            entry.failures = 0;
        }
        if moved && (!entry.first || grid.after(now.wall) < entry.slot) {
            let (armed, due, next) = (entry.slot, entry.due, grid.after(now.wall));
            // A new phase must not postpone the next check, so an earlier slot still runs once.
            if same_interval && armed < next {
                self.arm_at(index, armed, due, true);
            } else {
                self.arm(index, next, now);
            }
        }
        (re_meant || waits).then_some(index)
    }
}

pub(super) fn destination(project: u32, check: &CheckSpec) -> Destination {
    let host = identity::h(check.kind.host().as_bytes()) as u32;
    Destination { project, host }
}

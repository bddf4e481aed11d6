//! The monitors assigned to this agent, and their scheduling state.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use super::assignment::CheckSpec;
use super::compact::CompactAssignment;
use super::concurrency::{Class, Destination, Permit, Pool};
use super::events::{DueRun, Now};
use super::first::{self, PendingCheck};
use super::grid::Grid;
use super::scheduler::Scheduler;
use super::timers::RunRef;
use crate::id::MonitorId;
use crate::identity;
use crate::monitor::Kind;
use crate::result::Run;
use crate::time::Time;

/// The maximum number of concurrent scheduled runs of a monitor: a slot and a first check.
const SCHEDULED_RUNS_MAX: u8 = 2;
/// After this many consecutive failures, a failure is confirmed and the monitor yields to others.
const CONFIRMED_FAILURES: u8 = 2;
/// How far a responsive monitor moves ahead in the queue. The limit lets all others have a turn.
pub(super) const HEAD_START: Duration = Duration::from_secs(300);
/// A run stops waiting this long before the next slot, so that a late timer does not miss that slot.
const NEXT_SLOT_MARGIN: Duration = Duration::from_millis(50);

/// One monitor in the schedule.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) assignment: CompactAssignment,
    pub(super) grid: Grid,
    pub(super) destination: Destination,
    /// The generation at creation. Distinguishes entries that reuse an index.
    pub(super) initial_generation: u32,
    /// References with a different generation are stale.
    pub(super) generation: u32,
    /// The wall-clock time of the next run.
    pub(super) slot: Time,
    /// The monotonic time of the next run.
    pub(super) due: Duration,
    /// Whether the next run is a first check, outside the grid.
    pub(super) first: bool,
    /// The previous run was a first check, which this run may overlap.
    pub(super) follows_first: bool,
    /// Whether the next run is due but has not started.
    pub(super) waiting: bool,
    /// Whether it is waiting for the monitor's previous run rather than for a permit.
    pub(super) blocked: bool,
    /// The number of scheduled runs in progress.
    pub(super) running: u8,
    /// Consecutive checks that did not pass.
    pub(super) failures: u8,
    /// The monotonic start time of the latest scheduled or confirmation check. Before the first one,
    /// it is when the monitor began to wait, so that a large batch joins the end of the queue.
    /// Zero moves a new monitor to the front.
    pub(super) last_turn: Option<Duration>,
    /// Whether its latest passing check was quick during an overload. Such a target is not part of
    /// the outage, so its failure would be a new one.
    pub(super) responsive: bool,
}

impl Entry {
    pub(super) fn reference(&self, index: u32) -> RunRef {
        RunRef {
            index,
            generation: self.generation,
            on_demand: false,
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

    /// The queue position of a check that has had no turn since `since`. A lower one goes first.
    pub(super) fn queue_position(&self, since: Duration) -> Duration {
        match self.responsive && self.failures < CONFIRMED_FAILURES {
            true => since,
            false => since + HEAD_START,
        }
    }

    pub(super) fn may_start(&self) -> bool {
        self.running == 0
            || ((self.first || self.follows_first) && self.running < SCHEDULED_RUNS_MAX)
    }

    /// How long a due run may wait before it is reported as overloaded.
    ///
    /// Checks that hang together release their permits in bursts, which are up to `longest_hold`
    /// apart. A shorter wait could fall between the bursts every time.
    pub(super) fn max_wait(&self, longest_hold: Duration) -> Duration {
        let interval = self.grid.interval();
        if self.first {
            interval
        } else if self.blocked {
            interval / 2
        } else {
            let until_next_slot = interval.saturating_sub(NEXT_SLOT_MARGIN);
            longest_hold.min(until_next_slot).max(interval / 2)
        }
    }

    pub(super) fn due_run(&self, lateness: Duration) -> DueRun {
        let check = self.assignment.check();
        DueRun {
            monitor: self.assignment.monitor(),
            check_hash: self.assignment.check_hash(),
            run: Run::Slot(self.slot),
            timeout: check.timeout,
            check,
            lateness,
            result_only: false,
            project: self.assignment.project(),
        }
    }
}

/// A slab of entries, accessible by index and by monitor ID.
#[derive(Debug, Default)]
pub(super) struct AssignedMonitors {
    entries: Vec<Option<Entry>>,
    free: Vec<u32>,
    index_by_id: HashMap<MonitorId, u32>,
}

impl AssignedMonitors {
    pub(super) fn len(&self) -> usize {
        self.index_by_id.len()
    }

    pub(super) fn find(&self, monitor: MonitorId) -> Option<&CompactAssignment> {
        let index = *self.index_by_id.get(&monitor)?;
        self.get(index).map(|entry| &entry.assignment)
    }

    pub(super) fn find_mut(&mut self, monitor: MonitorId) -> Option<&mut Entry> {
        self.get_mut(*self.index_by_id.get(&monitor)?)
    }

    pub(super) fn get(&self, index: u32) -> Option<&Entry> {
        self.entries.get(index as usize)?.as_ref()
    }

    pub(super) fn get_mut(&mut self, index: u32) -> Option<&mut Entry> {
        self.entries.get_mut(index as usize)?.as_mut()
    }

    pub(super) fn is_live(&self, run_ref: RunRef) -> bool {
        self.get(run_ref.index)
            .is_some_and(|entry| entry.generation == run_ref.generation)
    }

    /// The referenced entry, unless the reference is stale.
    pub(super) fn live_mut(&mut self, run_ref: RunRef) -> Option<&mut Entry> {
        self.get_mut(run_ref.index)
            .filter(|entry| entry.generation == run_ref.generation)
    }

    fn insert(&mut self, entry: Entry) -> u32 {
        let monitor = entry.assignment.monitor();
        let index = if let Some(index) = self.free.pop() {
            self.entries[index as usize] = Some(entry);
            index
        } else {
            self.entries.push(Some(entry));
            u32::try_from(self.entries.len() - 1).expect("there are fewer than 2^32 monitors")
        };
        self.index_by_id.insert(monitor, index);
        index
    }

    fn remove(&mut self, monitor: MonitorId) -> Option<Entry> {
        let index = self.index_by_id.remove(&monitor)?;
        self.free.push(index);
        self.entries.get_mut(index as usize)?.take()
    }
}

impl Scheduler {
    pub(super) fn assign(&mut self, list: Vec<CompactAssignment>, now: Now) {
        let mut pending = Vec::new();
        let waiting = OnceCell::new();
        for assignment in list {
            let index = self.upsert(assignment, &waiting, now);
            let entry = index.and_then(|index| Some((index, self.assigned.get(index)?)));
            pending.extend(entry.map(|(index, entry)| PendingCheck {
                monitor: entry.assignment.monitor(),
                run_ref: entry.reference(index),
                host: entry.destination.host,
            }));
        }
        // A user may be waiting for a few results, so they go to the front of the queue.
        if pending.len() <= first::BURST as usize {
            for check in &pending {
                if let Some(entry) = self.assigned.get_mut(check.run_ref.index) {
                    entry.last_turn.get_or_insert(Duration::ZERO);
                }
            }
        }
        self.advance_distant_slots(&mut pending, now);
        self.first.add(pending);
    }

    /// Schedules a first check for new monitors that would otherwise stay unknown for a long time.
    fn advance_distant_slots(&mut self, batch: &mut [PendingCheck], now: Now) {
        let has_long_interval = |pending: &&mut PendingCheck| {
            let entry = self.assigned.get(pending.run_ref.index);
            entry.is_some_and(|entry| entry.grid.interval() > first::LONG_INTERVAL)
        };
        for (pending, delay) in first::spread(batch.iter_mut().filter(has_long_interval).collect())
        {
            let (index, due) = (pending.run_ref.index, now.monotonic + delay);
            if self
                .assigned
                .get(index)
                .is_some_and(|entry| due < entry.due)
            {
                self.arm_at(index, now.wall + delay, due, true);
            }
            if let Some(entry) = self.assigned.get(index) {
                pending.run_ref = entry.reference(index);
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

    /// Inserts or updates a monitor and arms its timer. Returns its index if it needs a first
    /// check.
    fn upsert(
        &mut self,
        assignment: CompactAssignment,
        waiting: &OnceCell<HashSet<RunRef>>,
        now: Now,
    ) -> Option<u32> {
        let interval = assignment.interval();
        let phase = identity::phase(assignment.monitor(), interval, assignment.place());
        let grid = Grid::new(interval, phase);
        let destination = destination(assignment.project(), &assignment.check());
        let Some(&index) = self.assigned.index_by_id.get(&assignment.monitor()) else {
            let generation = self.next_generation();
            let index = self.assigned.insert(Entry {
                assignment,
                grid,
                destination,
                initial_generation: generation,
                generation,
                slot: now.wall,
                due: now.monotonic,
                first: false,
                follows_first: false,
                waiting: false,
                blocked: false,
                running: 0,
                failures: 0,
                last_turn: None,
                responsive: false,
            });
            self.arm(index, grid.at_or_after(now.wall), now);
            return Some(index);
        };
        let entry = self.assigned.get_mut(index)?;
        let hash_changed = entry.assignment.check_hash() != assignment.check_hash();
        let moved = entry.grid != grid;
        let same_interval = entry.grid.interval() == interval;
        // Rescheduling invalidates the monitor's entry in the first-check queue.
        let needs_requeue = moved
            && waiting
                .get_or_init(|| self.first.waiting())
                .contains(&entry.reference(index));
        entry.assignment = assignment;
        entry.grid = grid;
        entry.destination = destination;
        if hash_changed {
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
        (hash_changed || needs_requeue).then_some(index)
    }
}

pub(super) fn destination(project: u32, check: &CheckSpec) -> Destination {
    let host = identity::h(check.kind.host().as_bytes()) as u32;
    let pool = match matches!(check.kind, Kind::Script(_)) {
        true => Pool::Scripts,
        false => Pool::Network,
    };
    Destination {
        project,
        host,
        pool,
    }
}

//! The state machine that starts checks according to the assignment and the concurrency limits.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use super::assigned::{AssignedMonitors, Entry};
use super::concurrency::{ByPool, ConcurrencyLimits, Limits, POOLS, Permit, Pool};
use super::events::{Completion, Effect, Input, Load, Now, Ticket};
use super::first::FirstChecks;
use super::on_demand::RequestState;
use super::overload::{DELAY_MIN, Overload};
use super::timers::{RunRef, TimerQueue};
use crate::id::MonitorId;
use crate::outcome::{Reason, ReasonCode};
use crate::time::Time;

/// Maximum number of concurrent requests for checks that belong to no assigned monitor.
pub(super) const REQUESTS_MAX: usize = 1024;
/// Maximum number of concurrent requests for one monitor, which limits how many of its checks
/// overlap: a confirmation round, a manual check, and two verifications for its dependencies. A
/// verification can start while slower agents still run the previous one.
pub const REQUESTS_PER_MONITOR: usize = 4;

/// How long the capacity stays reduced after the agent ran out of file descriptors.
const REDUCED_FOR: Duration = Duration::from_secs(60);
/// A timer that fires this late indicates that the process was suspended. Missed slots are skipped.
const SUSPEND_THRESHOLD: Duration = Duration::from_secs(1);
/// A larger difference between a slot and the wall clock indicates a clock step.
const CLOCK_STEP_THRESHOLD: Duration = Duration::from_secs(1);
/// Scheduled starts are rounded up to a multiple of this, which must divide a second. Coalescing
/// timers saves wake-ups, a significant part of a check's cost. A longer step would inflate
/// response times, because checks that start together delay each other.
pub(super) const START_STEP: Duration = Duration::from_millis(5);

/// Decides when each monitor is checked. See the module documentation for the rules.
#[derive(Debug)]
pub struct Scheduler {
    pub(super) assigned: AssignedMonitors,
    pub(super) first: FirstChecks,
    pub(super) requests: HashMap<u32, RequestState>,
    /// The monitor and the nonce of each entry in `requests`.
    pub(super) nonces: BTreeSet<(MonitorId, u64)>,
    pub(super) timers: TimerQueue,
    pub(super) concurrency: ByPool<ConcurrencyLimits>,
    pub(super) load: Load,
    overload: ByPool<Overload>,
    cpu_shortage: Overload,
    reduced_until: ByPool<Duration>,
    last_generation: u32,
}

impl Scheduler {
    /// `scripts` limits the concurrent script checks.
    #[must_use]
    pub fn new(limits: Limits, scripts: u32) -> Self {
        let scripts = Limits {
            checks: scripts,
            ..limits
        };
        Self {
            assigned: AssignedMonitors::default(),
            first: FirstChecks::default(),
            requests: HashMap::new(),
            timers: TimerQueue::default(),
            concurrency: [limits, scripts].map(ConcurrencyLimits::new),
            load: Load::default(),
            nonces: BTreeSet::new(),
            overload: ByPool::default(),
            cpu_shortage: Overload::default(),
            reduced_until: ByPool::default(),
            last_generation: 0,
        }
    }

    /// Handles an input and all due timers, and appends the resulting actions to `effects`.
    pub fn on(&mut self, input: Input, now: Now, effects: &mut Vec<Effect>) {
        // Fire timers first, so that a run that has waited too long cannot start.
        self.fire_due_timers(now, effects);
        match input {
            Input::Assign(list) => self.assign(list, now),
            Input::Unassign(list) => self.unassign(&list),
            Input::Request(request) => self.add_request(request, now, effects),
            Input::Finished(ticket) => self.finished(ticket, now, effects),
            Input::Tick => {}
        }
        self.begin_first_checks(now);
        self.fire_due_timers(now, effects);
        for pool in POOLS {
            self.start_waiting(pool as usize, now, effects);
        }
        let (assigned, requests) = (&self.assigned, &self.requests);
        self.timers
            .clean(assigned.len() + requests.len(), |run_ref| {
                is_live(assigned, requests, run_ref)
            });
    }

    /// Like [`Self::on`], but starts at most `allowance` checks other than scripts, and returns how
    /// many of those it started.
    pub fn on_limited(
        &mut self,
        allowance: u32,
        input: Input,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> u32 {
        self.concurrency[Pool::Network as usize].set_allowance(allowance);
        self.on(input, now, effects);
        allowance
            - self.concurrency[Pool::Network as usize]
                .allowance()
                .unwrap_or(allowance)
    }

    /// Whether checks wait for an input with a new allowance.
    #[must_use]
    pub fn awaits_allowance(&self) -> bool {
        self.concurrency[Pool::Network as usize].awaits_allowance()
    }

    /// The monotonic deadline for the next input, such as [`Input::Tick`].
    #[must_use]
    pub fn next_wake(&self) -> Option<Duration> {
        let first = self.first.next_at();
        self.timers.next().into_iter().chain(first).min()
    }

    /// How many monitors are assigned.
    #[must_use]
    pub fn monitors(&self) -> usize {
        self.assigned.len()
    }

    #[must_use]
    pub fn is_assigned(&self, monitor: crate::id::MonitorId) -> bool {
        self.assigned.find(monitor).is_some()
    }

    /// Returns the statistics and resets the counters.
    pub fn take_load(&mut self) -> Load {
        let fresh = Load {
            waiting: self.load.waiting,
            ..Load::default()
        };
        Load {
            running: self
                .concurrency
                .iter()
                .map(ConcurrencyLimits::running)
                .sum(),
            ..std::mem::replace(&mut self.load, fresh)
        }
    }

    /// Records that a check was late or could not be evaluated because the agent's threads were saturated.
    pub fn record_cpu_shortage(&mut self, now: Now) {
        self.cpu_shortage.record_delay(now.monotonic);
    }

    /// The fault to report while checks keep being late or unevaluated for lack of capacity.
    #[must_use]
    pub fn overload(&self, now: Now) -> Option<Reason> {
        if self.cpu_shortage.is_active(now.monotonic) {
            let text = "checks are late or inconclusive, or slow responses count as up, because its CPUs are saturated";
            return Some(Reason::new(ReasonCode::AgentOverload, text));
        }
        let is_overloaded = |pool: &Pool| self.overload[*pool as usize].is_active(now.monotonic);
        let pool = POOLS.into_iter().find(is_overloaded)?;
        let limit = self.concurrency[pool as usize].capacity();
        let unit = match pool {
            Pool::Network => "checks",
            Pool::Scripts => "scripts (--max-scripts)",
        };
        let text = format!("checks are late or skipped at its limit of {limit} concurrent {unit}");
        Some(Reason::new(ReasonCode::AgentOverload, text))
    }

    pub(super) fn next_generation(&mut self) -> u32 {
        self.last_generation = self.last_generation.wrapping_add(1);
        self.last_generation
    }

    /// Schedules the first checks that the rate limits allow now.
    fn begin_first_checks(&mut self, now: Now) {
        let assigned = &self.assigned;
        let due = self
            .first
            .take_due(now.monotonic, |run_ref| assigned.is_live(run_ref));
        for run_ref in due {
            self.arm_at(run_ref.index, now.wall, now.monotonic, true);
        }
    }

    fn fire_due_timers(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let late = self
            .timers
            .next()
            .map_or(Duration::ZERO, |due| now.monotonic.saturating_sub(due));
        let was_suspended = late > SUSPEND_THRESHOLD;
        while let Some(run_ref) = self.timers.pop_due(now.monotonic) {
            if run_ref.on_demand {
                self.on_demand_due(run_ref, now, effects);
            } else {
                self.scheduled_due(run_ref, was_suspended, now, effects);
            }
        }
    }

    /// Gives free permits to waiting checks.
    fn start_waiting(&mut self, pool: usize, now: Now, effects: &mut Vec<Effect>) {
        if now.monotonic >= self.reduced_until[pool] {
            self.concurrency[pool].restore_capacity();
        }
        while let Some((run_ref, permit)) = self.concurrency[pool].next() {
            match (
                is_live(&self.assigned, &self.requests, run_ref),
                run_ref.on_demand,
            ) {
                (false, _) => {}
                (true, true) => self.start_on_demand(run_ref, permit, now, effects),
                (true, false) => {
                    let entry = self.assigned.get(run_ref.index);
                    if entry.is_some_and(|entry| now.monotonic >= entry.due + DELAY_MIN) {
                        self.record_delay(pool, now);
                    }
                    self.start_scheduled(run_ref, permit, now, effects);
                }
            }
        }
    }

    fn finished(&mut self, ticket: Ticket, now: Now, effects: &mut Vec<Effect>) {
        let pool = ticket.permit.pool();
        self.concurrency[pool].release(ticket.permit, ticket.started, now.monotonic);
        match (ticket.completion, self.assigned.find_mut(ticket.monitor)) {
            (Some(Completion::OutOfDescriptors), _) => {
                // A check that predates the last reduction reports the same shortage.
                if ticket.started + REDUCED_FOR >= self.reduced_until[pool] {
                    self.concurrency[pool].reduce_capacity();
                    self.reduced_until[pool] = now.monotonic + REDUCED_FOR;
                }
                self.overload[pool].record_delay(now.monotonic);
            }
            (Some(Completion::Passed), Some(entry)) => {
                entry.failures = 0;
                entry.responsive =
                    self.concurrency[pool].is_quick_in_overload(ticket.started, now.monotonic);
            }
            (Some(Completion::Failed), Some(entry)) => {
                entry.failures = entry.failures.saturating_add(1)
            }
            (None, _) | (_, None) => {}
        }
        if ticket.run_ref.on_demand {
            self.on_demand_finished(&ticket, now);
            return;
        }
        let Some(entry) = self.assigned.get_mut(ticket.run_ref.index) else {
            return;
        };
        if entry.initial_generation != ticket.initial_generation {
            return;
        }
        entry.running = entry.running.saturating_sub(1);
        if entry.blocked && entry.may_start() {
            entry.blocked = false;
            let run_ref = entry.reference(ticket.run_ref.index);
            self.start_or_wait(run_ref, now, effects);
        }
    }

    /// Handles a monitor's timer: its run is due, or has waited too long.
    fn scheduled_due(
        &mut self,
        run_ref: RunRef,
        was_suspended: bool,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let Some(entry) = self.assigned.live_mut(run_ref) else {
            return;
        };
        if entry.waiting {
            // While the CPU is short, a monitor stays in the queue until its turn. Reporting each skipped
            // check would use the time that the other checks need.
            match !entry.blocked && self.concurrency[entry.permit().pool()].is_short_of_cpu() {
                true => self
                    .timers
                    .push(now.monotonic + entry.grid.interval(), run_ref),
                false => self.skip_scheduled(run_ref, now, effects),
            }
            return;
        }
        if !entry.first
            && entry.slot > now.wall
            && entry.slot.since(now.wall) <= CLOCK_STEP_THRESHOLD
        {
            // The clock was set back slightly, so the slot is still in the future.
            entry.due = now.monotonic + entry.slot.since(now.wall);
            self.timers.push(round_up(entry.due), run_ref);
            return;
        }
        realign_slot(entry, now, &mut self.load, effects);
        if was_suspended && !entry.first {
            let next = entry.grid.after(now.wall);
            report_missed(entry, next, &mut self.load, effects);
            self.arm(run_ref.index, next, now);
        } else {
            self.start_or_wait(run_ref, now, effects);
        }
    }

    fn start_or_wait(&mut self, run_ref: RunRef, now: Now, effects: &mut Vec<Effect>) {
        let Some(entry) = self.assigned.live_mut(run_ref) else {
            return;
        };
        let (may_start, permit) = (entry.may_start(), entry.permit());
        if may_start && self.concurrency[permit.pool()].is_free(permit) {
            self.start_scheduled(run_ref, permit, now, effects);
            return;
        }
        entry.blocked = !may_start;
        if !entry.waiting {
            entry.waiting = true;
            self.load.waiting += 1;
            let max_wait = entry.max_wait(self.concurrency[permit.pool()].longest_hold());
            self.timers.push(entry.due + max_wait, run_ref);
        }
        if may_start {
            let since = *entry.last_turn.get_or_insert(entry.due);
            let position = entry.queue_position(since);
            self.concurrency[permit.pool()].wait(permit, run_ref, position);
        }
    }

    /// Starts a scheduled run whose permit is free, and schedules the next.
    fn start_scheduled(
        &mut self,
        run_ref: RunRef,
        permit: Permit,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let Some(entry) = self.assigned.get_mut(run_ref.index) else {
            return;
        };
        self.concurrency[permit.pool()].take(permit, now.monotonic);
        entry.running += 1;
        entry.last_turn = Some(now.monotonic);
        realign_slot(entry, now, &mut self.load, effects);
        let lateness = now.monotonic.saturating_sub(entry.due);
        let ticket = Ticket {
            run_ref,
            initial_generation: entry.initial_generation,
            monitor: entry.assignment.monitor(),
            permit,
            started: now.monotonic,
            completion: None,
        };
        effects.push(Effect::Start(entry.due_run(lateness), ticket));
        self.load.started += 1;
        self.load.lateness_max = self.load.lateness_max.max(lateness);
        // Slots start at least half an interval apart. A first check does not replace the next
        // slot, because the detection time depends on every slot.
        let earliest = match entry.first {
            true => now.wall,
            false => now.wall + entry.grid.interval() / 2,
        };
        entry.follows_first = entry.first;
        let next = entry
            .grid
            .at_or_after(earliest.max(entry.slot + Duration::from_millis(1)));
        if !entry.first || entry.waiting {
            entry.slot = entry.grid.after(entry.slot);
            report_missed(entry, next, &mut self.load, effects);
        }
        self.arm(run_ref.index, next, now);
    }

    fn skip_scheduled(&mut self, run_ref: RunRef, now: Now, effects: &mut Vec<Effect>) {
        let Some(entry) = self.assigned.get_mut(run_ref.index) else {
            return;
        };
        realign_slot(entry, now, &mut self.load, effects);
        let lateness = now.monotonic.saturating_sub(entry.due);
        effects.push(Effect::Overloaded(entry.due_run(lateness)));
        self.load.skipped += 1;
        let full_pool = (!entry.blocked).then(|| entry.permit().pool());
        let next = entry.grid.after(entry.slot.max(now.wall));
        entry.slot = entry.grid.after(entry.slot);
        report_missed(entry, next, &mut self.load, effects);
        self.arm(run_ref.index, next, now);
        if let Some(pool) = full_pool {
            self.overload[pool].record_delay(now.monotonic);
        }
    }

    /// Records that a scheduled check waited too long for its turn.
    fn record_delay(&mut self, pool: usize, now: Now) {
        match self.concurrency[pool].is_short_of_cpu() {
            true => self.record_cpu_shortage(now),
            false => self.overload[pool].record_delay(now.monotonic),
        }
    }

    /// Schedules an entry's next run, canceling any pending one.
    pub(super) fn arm(&mut self, index: u32, slot: Time, now: Now) {
        let due = now.monotonic + slot.since(now.wall);
        self.arm_at(index, slot, due, false);
    }

    /// Like [`Self::arm`], with an explicit monotonic time. `first` marks a run outside the grid.
    pub(super) fn arm_at(&mut self, index: u32, slot: Time, due: Duration, first: bool) {
        let generation = self.next_generation();
        let Some(entry) = self.assigned.get_mut(index) else {
            return;
        };
        if entry.waiting {
            self.load.waiting = self.load.waiting.saturating_sub(1);
        }
        entry.generation = generation;
        entry.slot = slot;
        entry.due = due;
        entry.first = first;
        entry.waiting = false;
        entry.blocked = false;
        // First checks are not coalesced, because a user is waiting for the result.
        let fires_at = if first { due } else { round_up(due) };
        self.timers.push(fires_at, entry.reference(index));
    }
}

/// The first multiple of [`START_STEP`] that is not before this time.
fn round_up(due: Duration) -> Duration {
    match due.subsec_nanos() % START_STEP.subsec_nanos() {
        0 => due,
        over => due + START_STEP - Duration::from_nanos(over.into()),
    }
}

/// Whether a reference has the current generation.
fn is_live(
    assigned: &AssignedMonitors,
    requests: &HashMap<u32, RequestState>,
    run_ref: RunRef,
) -> bool {
    if run_ref.on_demand {
        requests
            .get(&run_ref.index)
            .is_some_and(|request| request.generation == run_ref.generation)
    } else {
        assigned.is_live(run_ref)
    }
}

/// After a wall clock step, moves a due run to the matching slot on the new clock, never a future
/// one. Reports the skipped slots.
fn realign_slot(entry: &mut Entry, now: Now, load: &mut Load, effects: &mut Vec<Effect>) {
    let expected = now.wall - now.monotonic.saturating_sub(entry.due);
    if entry.slot <= now.wall && abs_diff(expected, entry.slot) <= CLOCK_STEP_THRESHOLD {
        return;
    }
    if entry.first {
        entry.slot = expected;
    } else {
        let realigned = entry.grid.at_or_before(expected);
        report_missed(entry, realigned, load, effects);
        entry.slot = realigned;
    }
}

/// Reports the slots in `entry.slot..until` as missed.
fn report_missed(entry: &Entry, until: Time, load: &mut Load, effects: &mut Vec<Effect>) {
    let count = entry.grid.count(entry.slot, until);
    if count > 0 {
        load.skipped += count;
        effects.push(Effect::Missed {
            monitor: entry.assignment.monitor(),
            first: entry.slot,
            last: until - entry.grid.interval(),
            count,
        });
    }
}

fn abs_diff(one: Time, other: Time) -> Duration {
    one.since(other).max(other.since(one))
}

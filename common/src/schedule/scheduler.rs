//! The scheduler: the machine between the assignment and the checks.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use super::asks::AskState;
use super::assigned::{AssignedMonitors, Entry};
use super::concurrency::{ConcurrencyLimits, Limits, Permit};
use super::exchange::{Effect, Ending, Input, Load, Now, Ticket};
use super::first::FirstChecks;
use super::overload::{DELAY_MIN, Overload};
use super::timers::{Ref, TimerQueue};
use crate::id::MonitorId;
use crate::outcome::{Reason, ReasonCode};
use crate::time::Time;

/// Maximum number of concurrent requests for checks that belong to no assigned monitor.
pub const ASKS_MAX: usize = 1024;
/// Maximum number of concurrent requests for one monitor, which limits how many of its checks
/// overlap: a confirmation round, a manual check, and two verifications for its dependencies. A
/// verification can start while slower agents still run the previous one.
pub const ASKS_PER_MONITOR: usize = 4;

/// How long the capacity stays reduced after the agent ran out of file descriptors.
const REDUCED_FOR: Duration = Duration::from_secs(60);
/// A timer that rings this late means that the process slept: slots missed by then are skipped.
const SLEPT_MIN: Duration = Duration::from_secs(1);
/// A slot's time that is further than this from the wall clock means that the clock was stepped.
const STEP_MIN: Duration = Duration::from_secs(1);
/// Planned runs start at multiples of this, which divides a second: late, never early. Those that are
/// due in between share the wake-ups of the process (timer coalescing), a good part of what a check
/// costs. It is not longer, since checks that start together wait for each other while they are timed.
pub(super) const START_STEP: Duration = Duration::from_millis(5);

/// Decides when which monitor is checked. See the module for the rules.
#[derive(Debug)]
pub struct Scheduler {
    pub(super) assigned: AssignedMonitors,
    pub(super) first: FirstChecks,
    pub(super) asks: HashMap<u32, AskState>,
    /// The monitor and the nonce of each entry in `asks`.
    pub(super) nonces: BTreeSet<(MonitorId, u64)>,
    pub(super) timers: TimerQueue,
    pub(super) concurrency: ConcurrencyLimits,
    pub(super) load: Load,
    overload: Overload,
    reduced_until: Duration,
    stamps: u32,
}

impl Scheduler {
    /// Without any monitor.
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        Self {
            assigned: AssignedMonitors::default(),
            first: FirstChecks::default(),
            asks: HashMap::new(),
            timers: TimerQueue::default(),
            concurrency: ConcurrencyLimits::new(limits),
            load: Load::default(),
            nonces: BTreeSet::new(),
            overload: Overload::default(),
            reduced_until: Duration::ZERO,
            stamps: 0,
        }
    }

    /// Takes what happened, and whatever has become due; what must follow is pushed on `effects`.
    pub fn on(&mut self, input: Input, now: Now, effects: &mut Vec<Effect>) {
        // First what was due before: a run whose patience has ended starts no more.
        self.ring(now, effects);
        match input {
            Input::Assign(list) => self.assign(list, now),
            Input::Unassign(list) => self.unassign(&list),
            Input::Swap(list) => self.swap(list, now),
            Input::Ask(ask) => self.ask(ask, now, effects),
            Input::Finished(ticket) => self.finished(ticket, now, effects),
            Input::Tick => {}
        }
        self.begin_first_checks(now);
        self.ring(now, effects);
        self.pump(now, effects);
        let (assigned, asks) = (&self.assigned, &self.asks);
        self.timers.clean(assigned.len() + asks.len(), |what| {
            is_live(assigned, asks, what)
        });
    }

    /// When the next input is wanted at the latest, by the monotonic clock; [`Input::Tick`] will do.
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

    /// How it fares; the counters begin anew.
    pub fn take_load(&mut self) -> Load {
        let fresh = Load {
            waiting: self.load.waiting,
            ..Load::default()
        };
        Load {
            running: self.concurrency.running(),
            ..std::mem::replace(&mut self.load, fresh)
        }
    }

    /// The fault to report while scheduled checks keep starting late for lack of capacity.
    #[doc(hidden)]
    #[must_use]
    pub fn overload(&self, now: Now) -> Option<Reason> {
        self.overload.is_active(now.monotonic).then(|| {
            let limit = self.concurrency.capacity();
            let text =
                format!("checks are late or skipped at its limit of {limit} concurrent checks");
            Reason::new(ReasonCode::AgentOverload, text)
        })
    }

    /// A stamp that no state had before.
    pub(super) fn stamp(&mut self) -> u32 {
        self.stamps = self.stamps.wrapping_add(1);
        self.stamps
    }

    /// Makes the first checks due for which it is time.
    fn begin_first_checks(&mut self, now: Now) {
        let assigned = &self.assigned;
        let due = self
            .first
            .take_due(now.monotonic, |what| assigned.is_live(what));
        for what in due {
            self.arm_at(what.index, now.wall, now.monotonic, true);
        }
    }

    /// Lets everything happen that is due.
    fn ring(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let late = self
            .timers
            .next()
            .map_or(Duration::ZERO, |due| now.monotonic.saturating_sub(due));
        let slept = late > SLEPT_MIN;
        while let Some(what) = self.timers.pop_due(now.monotonic) {
            if what.asked {
                self.ask_due(what, now, effects);
            } else {
                self.planned_due(what, slept, now, effects);
            }
        }
    }

    /// Gives free permits to waiting checks.
    fn pump(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if now.monotonic >= self.reduced_until {
            self.concurrency.restore_capacity();
        }
        while let Some((what, permit)) = self.concurrency.next() {
            match (is_live(&self.assigned, &self.asks, what), what.asked) {
                (false, _) => {}
                (true, true) => self.start_asked(what, permit, now, effects),
                (true, false) => {
                    let entry = self.assigned.get(what.index);
                    if entry.is_some_and(|entry| now.monotonic >= entry.due + DELAY_MIN) {
                        self.overload.record_delay(now.monotonic);
                    }
                    self.start_planned(what, permit, now, effects);
                }
            }
        }
    }

    fn finished(&mut self, ticket: Ticket, now: Now, effects: &mut Vec<Effect>) {
        self.concurrency.release(ticket.permit);
        match (ticket.ending, self.assigned.find_mut(ticket.monitor)) {
            (Some(Ending::OutOfDescriptors), _) => {
                self.concurrency.reduce_capacity();
                self.reduced_until = now.monotonic + REDUCED_FOR;
                self.overload.record_delay(now.monotonic);
            }
            (Some(Ending::Passed), Some(entry)) => entry.failures = 0,
            (Some(Ending::Failed), Some(entry)) => {
                entry.failures = entry.failures.saturating_add(1)
            }
            (None, _) | (_, None) => {}
        }
        if ticket.of.asked {
            self.asked_finished(&ticket, now);
            return;
        }
        let Some(entry) = self.assigned.get_mut(ticket.of.index) else {
            return;
        };
        if entry.born != ticket.born {
            return;
        }
        entry.running = entry.running.saturating_sub(1);
        if entry.blocked && entry.may_start() {
            entry.blocked = false;
            let what = entry.reference(ticket.of.index);
            self.start_or_wait(what, now, effects);
        }
    }

    /// A planned run's time has come, or its patience has ended.
    fn planned_due(&mut self, what: Ref, slept: bool, now: Now, effects: &mut Vec<Effect>) {
        let Some(entry) = self.assigned.live_mut(what) else {
            return;
        };
        if entry.waiting {
            self.give_up_planned(what, now, effects);
            return;
        }
        if !entry.first && entry.slot > now.wall && entry.slot.since(now.wall) <= STEP_MIN {
            // The clock was put back a little: the slot has not come yet.
            entry.due = now.monotonic + entry.slot.since(now.wall);
            self.timers.push(round_up(entry.due), what);
            return;
        }
        rename(entry, now, &mut self.load, effects);
        if slept && !entry.first {
            let next = entry.grid.after(now.wall);
            report_missed(entry, next, &mut self.load, effects);
            self.arm(what.index, next, now);
        } else {
            self.start_or_wait(what, now, effects);
        }
    }

    fn start_or_wait(&mut self, what: Ref, now: Now, effects: &mut Vec<Effect>) {
        let Some(entry) = self.assigned.live_mut(what) else {
            return;
        };
        let (may_start, permit) = (entry.may_start(), entry.permit());
        if may_start && self.concurrency.is_free(permit) {
            self.start_planned(what, permit, now, effects);
            return;
        }
        entry.blocked = !may_start;
        if !entry.waiting {
            entry.waiting = true;
            self.load.waiting += 1;
            self.timers.push(entry.due + entry.patience(), what);
        }
        if may_start {
            self.concurrency.wait(permit, what, entry.last_started);
        }
    }

    /// Starts a planned run whose permit is free, and arms the next.
    fn start_planned(&mut self, what: Ref, permit: Permit, now: Now, effects: &mut Vec<Effect>) {
        let Some(entry) = self.assigned.get_mut(what.index) else {
            return;
        };
        self.concurrency.take(permit);
        entry.running += 1;
        entry.last_started = now.monotonic;
        rename(entry, now, &mut self.load, effects);
        let lateness = now.monotonic.saturating_sub(entry.due);
        let ticket = Ticket {
            of: what,
            born: entry.born,
            monitor: entry.assignment.monitor,
            permit,
            ending: None,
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
        if !entry.first {
            entry.slot = entry.grid.after(entry.slot);
            report_missed(entry, next, &mut self.load, effects);
        }
        self.arm(what.index, next, now);
    }

    fn give_up_planned(&mut self, what: Ref, now: Now, effects: &mut Vec<Effect>) {
        let Some(entry) = self.assigned.get_mut(what.index) else {
            return;
        };
        rename(entry, now, &mut self.load, effects);
        let lateness = now.monotonic.saturating_sub(entry.due);
        effects.push(Effect::Overloaded(entry.due_run(lateness)));
        self.load.skipped += 1;
        if !entry.blocked {
            self.overload.record_delay(now.monotonic);
        }
        let next = entry.grid.after(entry.slot.max(now.wall));
        if !entry.first {
            entry.slot = entry.grid.after(entry.slot);
            report_missed(entry, next, &mut self.load, effects);
        }
        self.arm(what.index, next, now);
    }

    /// Sets the next planned run of an entry; whatever was armed or waiting before is void.
    pub(super) fn arm(&mut self, index: u32, slot: Time, now: Now) {
        let due = now.monotonic + slot.since(now.wall);
        self.arm_at(index, slot, due, false);
    }

    /// As [`Self::arm`], at a monotonic time of its own; `first` for a run outside the grid.
    pub(super) fn arm_at(&mut self, index: u32, slot: Time, due: Duration, first: bool) {
        let stamp = self.stamp();
        let Some(entry) = self.assigned.get_mut(index) else {
            return;
        };
        if entry.waiting {
            self.load.waiting = self.load.waiting.saturating_sub(1);
        }
        entry.stamp = stamp;
        entry.slot = slot;
        entry.due = due;
        entry.first = first;
        entry.waiting = false;
        entry.blocked = false;
        // Somebody waits for the first result.
        let rings = if first { due } else { round_up(due) };
        self.timers.push(rings, entry.reference(index));
    }
}

/// The first multiple of [`START_STEP`] that is not before this time.
fn round_up(due: Duration) -> Duration {
    match due.subsec_nanos() % START_STEP.subsec_nanos() {
        0 => due,
        over => due + START_STEP - Duration::from_nanos(over.into()),
    }
}

/// Whether a reference still means something.
fn is_live(assigned: &AssignedMonitors, asks: &HashMap<u32, AskState>, what: Ref) -> bool {
    if what.asked {
        asks.get(&what.index)
            .is_some_and(|ask| ask.stamp == what.stamp)
    } else {
        assigned.is_live(what)
    }
}

/// Calls a due run by the present clock when that was stepped since it was armed: by the slot that
/// stands where its time is now, and never by one in the future. Slots that were stepped over are
/// reported.
fn rename(entry: &mut Entry, now: Now, load: &mut Load, effects: &mut Vec<Effect>) {
    let expected = now.wall - now.monotonic.saturating_sub(entry.due);
    if entry.slot <= now.wall && apart(expected, entry.slot) <= STEP_MIN {
        return;
    }
    if entry.first {
        entry.slot = expected;
    } else {
        let named = entry.grid.at_or_before(expected);
        report_missed(entry, named, load, effects);
        entry.slot = named;
    }
}

/// Reports the slots from the entry's own up to `until`, without that.
fn report_missed(entry: &Entry, until: Time, load: &mut Load, effects: &mut Vec<Effect>) {
    let count = entry.grid.count(entry.slot, until);
    if count > 0 {
        load.skipped += count;
        effects.push(Effect::Missed {
            monitor: entry.assignment.monitor,
            first: entry.slot,
            last: until - entry.grid.interval(),
            count,
        });
    }
}

fn apart(one: Time, other: Time) -> Duration {
    one.since(other).max(other.since(one))
}

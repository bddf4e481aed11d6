//! Limits the number of concurrent checks, and shares that capacity when it runs out.
//!
//! A running check is never canceled, and one that hangs holds its permit until its timeout. Each
//! [`Class`] may therefore use only a part of the capacity. Within a class, a free permit goes to the
//! project with the fewest running checks, then to the host with the fewest, and then to the monitor
//! that was checked least recently. A monitor that responds quickly during an overload has a head start.
//!
//! While checks wait for the [`Pace`](super::Pace) instead, a running check delays no other. The classes
//! then share the starts, and within a class, the monitor that was checked least recently goes first.
//!
//! Each [`Pool`] has its own instance of these limits.
//!
//! Only the scheduler knows whether a waiting check is still wanted. It drops the stale ones that
//! [`ConcurrencyLimits::next`] returns.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::iter::successors;
use std::time::Duration;

use super::timers::RunRef;

/// The default limit on concurrent scripts, each of which can be a browser.
pub const SCRIPTS_DEFAULT: u32 = 16;

/// Manual checks have no schedule that would spread them.
const MANUAL_PER_HOST: u32 = 10;
/// A check is quick if the running checks have held their permits this many times as long.
const QUICK_FACTOR: u32 = 10;

/// Limits on concurrent checks.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Limits {
    /// In total, apart from scripts.
    pub checks: u32,
    /// For one project and host. Unlimited by default, because it would delay scheduled checks.
    pub per_destination: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            checks: 512,
            per_destination: u32::MAX,
        }
    }
}

/// Checks that share a capacity. A check never waits for those of another pool.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub(super) enum Pool {
    #[default]
    Network,
    /// Processes cost far more than sockets.
    Scripts,
}

pub(super) const POOLS: [Pool; 2] = [Pool::Network, Pool::Scripts];

/// A value for each [`Pool`].
pub(super) type ByPool<T> = [T; POOLS.len()];

/// The hashes of a project and a target host. Two that collide only share their turns.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub(super) struct Destination {
    pub(super) project: u32,
    pub(super) host: u32,
    pub(super) pool: Pool,
}

/// Why a check runs, in order of priority.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Class {
    Manual,
    Confirmation,
    Scheduled,
    /// A scheduled check of a monitor that keeps failing.
    Failing,
}

const CLASSES: [Class; 4] = [
    Class::Manual,
    Class::Confirmation,
    Class::Scheduled,
    Class::Failing,
];

/// A value for each [`Class`].
type ByClass<T> = [T; CLASSES.len()];

/// Identifies the concurrency limits that apply to a check.
#[derive(Clone, Copy, Debug)]
pub(super) struct Permit {
    pub(super) destination: Destination,
    pub(super) class: Class,
}

impl Permit {
    /// The index in a [`ByPool`].
    pub(super) const fn pool(self) -> usize {
        self.destination.pool as usize
    }
}

/// The checks of one class for one destination.
#[derive(Debug, Default)]
struct Queue {
    running: u32,
    /// By queue position and index, so that a monitor has one entry however often it has to wait.
    waiting: BTreeMap<(Duration, u32), RunRef>,
}

/// Orders the queues of a project: by running checks, then by the position of the first entry.
type Rank = (u32, Duration, Destination);

impl Queue {
    fn rank(&self, destination: Destination) -> Option<Rank> {
        let (&(position, _), _) = self.waiting.first_key_value()?;
        Some((self.running, position, destination))
    }
}

#[derive(Debug)]
pub(super) struct ConcurrencyLimits {
    limits: Limits,
    /// At most `limits.checks`.
    capacity: u32,
    /// How many more checks the CPU allows to start. `None` in a pool that is not paced.
    allowance: Option<u32>,
    /// Whether checks were still waiting when the previous allowance ran out.
    is_short_of_cpu: bool,
    /// The number of started checks, which wraps.
    starts: u32,
    running: ByClass<u32>,
    /// The sum of the start times of the running checks.
    started_sum: Duration,
    longest_hold: Duration,
    running_by_project: BTreeMap<u32, u32>,
    queues: HashMap<Destination, ByClass<Queue>>,
    /// The queues that have waiting checks, by project.
    backlog: ByClass<BTreeMap<u32, BTreeSet<Rank>>>,
}

impl ConcurrencyLimits {
    pub(super) fn new(limits: Limits) -> Self {
        let limits = Limits {
            checks: limits.checks.max(1),
            per_destination: limits.per_destination.max(1),
        };
        Self {
            limits,
            capacity: limits.checks,
            allowance: None,
            is_short_of_cpu: false,
            starts: 0,
            running: ByClass::default(),
            started_sum: Duration::ZERO,
            longest_hold: Duration::ZERO,
            running_by_project: BTreeMap::new(),
            queues: HashMap::new(),
            backlog: ByClass::default(),
        }
    }

    pub(super) fn running(&self) -> u32 {
        self.running.iter().sum()
    }

    pub(super) const fn capacity(&self) -> u32 {
        self.capacity
    }

    /// The duration of the slowest check that has finished since checks began to wait.
    pub(super) const fn longest_hold(&self) -> Duration {
        self.longest_hold
    }

    /// Adapts to checks that need several sockets each, as when a name has many addresses that hang.
    pub(super) fn reduce_capacity(&mut self) {
        let reduced = (self.running() * 3 / 4).max(self.limits.checks.div_ceil(16));
        self.capacity = self.capacity.min(reduced);
    }

    pub(super) const fn restore_capacity(&mut self) {
        self.capacity = self.limits.checks;
    }

    pub(super) const fn allowance(&self) -> Option<u32> {
        self.allowance
    }

    pub(super) fn set_allowance(&mut self, allowance: u32) {
        self.is_short_of_cpu = self.awaits_allowance();
        self.allowance = Some(allowance);
    }

    pub(super) fn awaits_allowance(&self) -> bool {
        self.allowance == Some(0) && self.has_backlog()
    }

    /// Whether checks wait for the CPU, and not for permits.
    pub(super) const fn is_short_of_cpu(&self) -> bool {
        self.is_short_of_cpu
    }

    /// Whether a check may start without waiting for its turn.
    pub(super) fn is_free(&self, permit: Permit) -> bool {
        let queues = self.queues.get(&permit.destination);
        let on_host = queues.map_or(0, |queues| queues[permit.class as usize].running);
        self.allowance != Some(0)
            && !self.has_backlog()
            && self.has_room(permit.class, on_host)
            && self.is_below_host_limit(permit.destination)
    }

    pub(super) fn take(&mut self, permit: Permit, now: Duration) {
        self.allowance = self.allowance.map(|left| left - 1);
        self.starts = self.starts.wrapping_add(1);
        self.started_sum += now;
        self.count(permit, 1);
    }

    pub(super) fn release(&mut self, permit: Permit, started: Duration, now: Duration) {
        self.longest_hold = match self.has_backlog() {
            true => self.longest_hold.max(now.saturating_sub(started)),
            false => Duration::ZERO,
        };
        self.started_sum = self.started_sum.saturating_sub(started);
        self.count(permit, -1);
    }

    /// Whether checks are waiting for permits, and a check that ran from `started` until `now` was quick.
    pub(super) fn is_quick_in_overload(&self, started: Duration, now: Duration) -> bool {
        let mean_start = self.started_sum.checked_div(self.running());
        self.has_backlog()
            && !self.is_short_of_cpu
            && mean_start.is_some_and(|mean| {
                now.saturating_sub(started) * QUICK_FACTOR < now.saturating_sub(mean)
            })
    }

    /// Queues a check. A lower `position` goes first.
    pub(super) fn wait(&mut self, permit: Permit, run: RunRef, position: Duration) {
        self.update(permit, |queue| {
            queue.waiting.insert((position, run.index), run)
        });
    }

    /// Removes and returns the next waiting check that may take its permit.
    pub(super) fn next(&mut self) -> Option<(RunRef, Permit)> {
        if self.allowance == Some(0) {
            return None;
        }
        // Without a share of their own, failing monitors might never be seen to recover. Scheduled checks
        // need one too, because requests that finish quickly never reach their limit on permits.
        let is_starved = self.running[Class::Failing as usize] < (self.capacity - 1).div_ceil(10);
        let preferred = match self.is_short_of_cpu {
            true if self.starts.is_multiple_of(10) => Some(Class::Failing),
            true => self.starts.is_multiple_of(2).then_some(Class::Scheduled),
            false => is_starved.then_some(Class::Failing),
        };
        let mut classes = preferred.into_iter().chain(CLASSES);
        let permit = classes.find_map(|class| self.next_in(class))?;
        let (_, run) = self.update(permit, |queue| queue.waiting.pop_first())?;
        Some((run, permit))
    }

    fn has_backlog(&self) -> bool {
        !self.backlog.iter().all(BTreeMap::is_empty)
    }

    fn next_in(&self, class: Class) -> Option<Permit> {
        let candidates = self.backlog[class as usize]
            .iter()
            .filter_map(|(project, ranks)| {
                // The first queue that may start a check, of those with at least this many running.
                let first = |running| {
                    ranks
                        .range((running, Duration::ZERO, Destination::default())..)
                        .take_while(|(on_host, ..)| self.has_room(class, *on_host))
                        .find(|(.., destination)| self.is_below_host_limit(*destination))
                };
                match self.is_short_of_cpu {
                    true => successors(first(0), |(running, ..)| first(running + 1))
                        .map(|&(_, position, destination)| (None, (0, position, destination)))
                        .min(),
                    false => Some((self.running_by_project.get(project), *first(0)?)),
                }
            });
        let (_, (.., destination)) = candidates.min()?;
        Some(Permit { destination, class })
    }

    /// `on_host` is the number of running checks of this class for the same destination.
    fn has_room(&self, class: Class, on_host: u32) -> bool {
        // A few hanging hosts cannot take the last tenth.
        let capacity = match on_host {
            0 => self.capacity,
            _ => self.capacity - self.capacity / 10,
        };
        let [manual, confirmation, scheduled, failing] = self.running;
        let may_request = manual + confirmation < capacity.div_ceil(2);
        let may_schedule = scheduled + failing < capacity - capacity / 5;
        self.running() < capacity
            && match class {
                Class::Manual => may_request && on_host < MANUAL_PER_HOST,
                Class::Confirmation => may_request,
                Class::Scheduled => may_schedule,
                Class::Failing => may_schedule && failing < self.capacity - self.capacity / 5 * 2,
            }
    }

    fn is_below_host_limit(&self, destination: Destination) -> bool {
        let queues = self.queues.get(&destination).into_iter().flatten();
        queues.map(|queue| queue.running).sum::<u32>() < self.limits.per_destination
    }

    fn count(&mut self, permit: Permit, change: i32) {
        let apply = |count: &mut u32| *count = count.saturating_add_signed(change);
        apply(&mut self.running[permit.class as usize]);
        self.update(permit, |queue| apply(&mut queue.running));
        let project = permit.destination.project;
        let of_project = self.running_by_project.entry(project).or_default();
        apply(of_project);
        if *of_project == 0 {
            self.running_by_project.remove(&project);
        }
    }

    /// Changes a queue, and keeps the backlog in order.
    fn update<T>(&mut self, permit: Permit, change: impl FnOnce(&mut Queue) -> T) -> T {
        let Permit { destination, class } = permit;
        let queues = self.queues.entry(destination).or_default();
        let queue = &mut queues[class as usize];
        let before = queue.rank(destination);
        let result = change(queue);
        let after = queue.rank(destination);
        if before != after {
            let backlog = &mut self.backlog[class as usize];
            let ranks = backlog.entry(destination.project).or_default();
            if let Some(before) = before {
                ranks.remove(&before);
            }
            ranks.extend(after);
            if ranks.is_empty() {
                backlog.remove(&destination.project);
            }
        }
        if queues
            .iter()
            .all(|it| it.running == 0 && it.waiting.is_empty())
        {
            self.queues.remove(&destination);
        }
        result
    }
}

//! First checks: when a monitor that is new here, or means something else than before, is checked
//! outside its slots.
//!
//! Somebody who adds a monitor waits for its first result, so it is checked at once. Many together
//! (an `apply`, a new agent, a restart) would be a burst, which a site with an ordinary rate limit
//! answers with 429. So the slots of a new monitor count from the start, which checks all within
//! one interval at the steady rate, and first checks beside them are few:
//!
//! | first checks | at once | then one in |
//! |--------------|---------|-------------|
//! | of one host  | [`AT_ONCE`] | [`HOST_SPACING`] |
//! | in all       | [`AT_ONCE`] | [`SPACING`], since many names may lead to one server |
//!
//! A host that is checked every two seconds or more often thus gets at most twice its steady rate,
//! after the first three.
//!
//! At this rate, a large batch with long intervals would stay unknown for minutes, so its first
//! checks are also [`spread`] over less than a minute.
//!
//! The newest batch goes first: a monitor that is added while hundreds wait is checked at once.
//! Within a batch the order is that of the ids, which is the same on all agents, so that a monitor
//! gets the votes of its regions together.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use super::timers::Ref;
use crate::id::MonitorId;

/// First checks that need not wait: what a person adds by hand. Three regions behind one address
/// send nine requests then, which usual rate limits let pass.
pub(super) const AT_ONCE: u32 = 3;
/// The time between further first checks of one host.
pub(super) const HOST_SPACING: Duration = Duration::from_secs(2);
/// The time between further first checks, whatever their host.
pub(super) const SPACING: Duration = Duration::from_millis(500);

/// Monitors with a longer interval do not wait for their first slot.
pub(super) const LONG_INTERVAL: Duration = Duration::from_secs(60);
const SPREAD_OVER: Duration = Duration::from_secs(50);
/// A batch takes longer than [`SPREAD_OVER`] rather than exceed these rates.
const SPREAD_SPACING_MIN: Duration = Duration::from_millis(10);
const SPREAD_HOST_SPACING_MIN: Duration = Duration::from_millis(100);

/// Pairs each monitor with the delay of its first check, which is the same on all agents.
pub(super) fn spread(mut batch: Vec<&mut Fresh>) -> impl Iterator<Item = (&mut Fresh, Duration)> {
    batch.sort_unstable_by_key(|fresh| fresh.monitor);
    let count = u32::try_from(batch.len()).unwrap_or(u32::MAX);
    let spacing = (SPREAD_OVER / count.max(1)).max(SPREAD_SPACING_MIN);
    let mut latest: HashMap<u32, Duration> = HashMap::new();
    batch.into_iter().zip(1..).map(move |(fresh, position)| {
        let delay = latest.entry(fresh.host).or_default();
        *delay = (*delay + SPREAD_HOST_SPACING_MIN).max(spacing * position);
        (fresh, *delay)
    })
}

/// How fast first checks may follow each other.
#[derive(Clone, Copy, Debug)]
struct Pace {
    spacing: Duration,
    /// From when on [`AT_ONCE`] may start together again.
    rested_at: Duration,
}

impl Pace {
    const fn new(spacing: Duration) -> Self {
        Self {
            spacing,
            rested_at: Duration::ZERO,
        }
    }

    /// When the next one may start.
    fn free_at(&self) -> Duration {
        self.rested_at.saturating_sub(self.spacing * (AT_ONCE - 1))
    }

    fn start(&mut self, now: Duration) {
        self.rested_at = self.rested_at.max(now) + self.spacing;
    }
}

/// A monitor that waits for its first check, while its slot is armed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fresh {
    pub(super) monitor: MonitorId,
    pub(super) what: Ref,
    pub(super) host: u32,
}

/// The monitors that wait for a first check.
#[derive(Debug)]
pub(super) struct FirstChecks {
    all: Pace,
    /// Of the hosts that had a first check of late.
    hosts: HashMap<u32, Pace>,
    /// The next one last.
    waiting: Vec<Fresh>,
    next_at: Duration,
}

impl Default for FirstChecks {
    fn default() -> Self {
        Self {
            all: Pace::new(SPACING),
            hosts: HashMap::new(),
            waiting: Vec::new(),
            next_at: Duration::ZERO,
        }
    }
}

impl FirstChecks {
    /// These are to be checked as soon as the pace allows.
    pub(super) fn add(&mut self, mut batch: Vec<Fresh>) {
        if batch.is_empty() {
            return;
        }
        // One place for each monitor, however often it is edited.
        let again: HashSet<_> = batch.iter().map(|fresh| fresh.monitor).collect();
        self.waiting.retain(|fresh| !again.contains(&fresh.monitor));
        batch.sort_unstable_by_key(|fresh| Reverse(fresh.monitor));
        self.waiting.append(&mut batch);
        self.next_at = Duration::ZERO;
    }

    /// The monitors that wait for a first check.
    pub(super) fn waiting(&self) -> HashSet<Ref> {
        self.waiting.iter().map(|fresh| fresh.what).collect()
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    /// When [`Self::take_due`] may return something.
    pub(super) fn next_at(&self) -> Option<Duration> {
        (!self.waiting.is_empty()).then_some(self.next_at)
    }

    /// Those whose first check starts now. Whoever is not live any more was checked in its slot
    /// meanwhile, or is gone.
    pub(super) fn take_due(&mut self, now: Duration, is_live: impl Fn(Ref) -> bool) -> Vec<Ref> {
        let mut due = Vec::new();
        if self.next_at().is_none_or(|at| at > now) {
            return due;
        }
        self.waiting.retain(|fresh| is_live(fresh.what));
        self.waiting.shrink_to(2 * self.waiting.len());
        self.hosts.retain(|_, pace| pace.rested_at > now);
        while self.all.free_at() <= now {
            let is_free = |fresh: &Fresh| self.host_free_at(fresh.host) <= now;
            let Some(at) = self.waiting.iter().rposition(is_free) else {
                break;
            };
            let fresh = self.waiting.remove(at);
            self.all.start(now);
            let host = self.hosts.entry(fresh.host);
            host.or_insert(Pace::new(HOST_SPACING)).start(now);
            due.push(fresh.what);
        }
        let waiting = self.waiting.iter();
        let host = waiting.map(|fresh| self.host_free_at(fresh.host)).min();
        self.next_at = host.unwrap_or_default().max(self.all.free_at());
        due
    }

    fn host_free_at(&self, host: u32) -> Duration {
        let pace = self.hosts.get(&host);
        pace.map_or(Duration::ZERO, Pace::free_at)
    }
}

//! Rate limiting of first checks: the extra check of a monitor that is newly assigned or has a new
//! check hash.
//!
//! A user who adds a monitor waits for its first result, so it is checked immediately. For many
//! monitors (an `apply`, a new agent, a restart), that burst would trigger HTTP 429 responses. The
//! regular slots already cover all new monitors within one interval, so first checks are limited:
//!
//! | Scope | Burst | Then one per |
//! |---|---|---|
//! | One host | [`BURST`] | [`HOST_SPACING`] |
//! | All hosts | [`BURST`] | [`SPACING`], because many names may share one server |
//!
//! After the burst, a host that is checked at least every two seconds gets at most twice its steady
//! rate.
//!
//! At this rate, a large batch with long intervals would stay unknown for minutes, so its first
//! checks are also [`spread`] over less than a minute.
//!
//! The newest batch goes first, so a new monitor does not queue behind hundreds of others. A batch
//! is ordered by ID on all agents, so that a monitor's votes arrive together.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

use super::timers::RunRef;
use crate::id::MonitorId;

/// The number of first checks that start without delay, enough for manual additions. Three regions
/// behind one address then send nine requests, which is within common rate limits.
pub(super) const BURST: u32 = 3;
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
pub(super) fn spread(
    mut batch: Vec<&mut PendingCheck>,
) -> impl Iterator<Item = (&mut PendingCheck, Duration)> {
    batch.sort_unstable_by_key(|pending| pending.monitor);
    let count = u32::try_from(batch.len()).unwrap_or(u32::MAX);
    let spacing = (SPREAD_OVER / count.max(1)).max(SPREAD_SPACING_MIN);
    let mut latest: HashMap<u32, Duration> = HashMap::new();
    batch.into_iter().zip(1..).map(move |(pending, position)| {
        let delay = latest.entry(pending.host).or_default();
        *delay = (*delay + SPREAD_HOST_SPACING_MIN).max(spacing * position);
        (pending, *delay)
    })
}

/// A rate limiter for first checks.
#[derive(Clone, Copy, Debug)]
struct BurstLimiter {
    spacing: Duration,
    /// When a full [`BURST`] is available again.
    refilled_at: Duration,
}

impl BurstLimiter {
    const fn new(spacing: Duration) -> Self {
        Self {
            spacing,
            refilled_at: Duration::ZERO,
        }
    }

    /// When the next check may start.
    fn free_at(&self) -> Duration {
        self.refilled_at.saturating_sub(self.spacing * (BURST - 1))
    }

    fn start(&mut self, now: Duration) {
        self.refilled_at = self.refilled_at.max(now) + self.spacing;
    }
}

/// A monitor that is waiting for its first check. Its regular slot is also scheduled.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingCheck {
    pub(super) monitor: MonitorId,
    pub(super) run_ref: RunRef,
    pub(super) host: u32,
}

/// The monitors that wait for a first check.
#[derive(Debug)]
pub(super) struct FirstChecks {
    all: BurstLimiter,
    /// The limiters of hosts with a recent first check.
    hosts: HashMap<u32, BurstLimiter>,
    /// The last element is next.
    waiting: Vec<PendingCheck>,
    next_at: Duration,
}

impl Default for FirstChecks {
    fn default() -> Self {
        Self {
            all: BurstLimiter::new(SPACING),
            hosts: HashMap::new(),
            waiting: Vec::new(),
            next_at: Duration::ZERO,
        }
    }
}

impl FirstChecks {
    /// Queues a batch ahead of all earlier ones.
    pub(super) fn add(&mut self, mut batch: Vec<PendingCheck>) {
        if batch.is_empty() {
            return;
        }
        // Keep one entry per monitor, however often it is edited.
        let requeued: HashSet<_> = batch.iter().map(|pending| pending.monitor).collect();
        self.waiting
            .retain(|pending| !requeued.contains(&pending.monitor));
        batch.sort_unstable_by_key(|pending| Reverse(pending.monitor));
        self.waiting.append(&mut batch);
        self.next_at = Duration::ZERO;
    }

    /// The monitors that wait for a first check.
    pub(super) fn waiting(&self) -> HashSet<RunRef> {
        self.waiting.iter().map(|pending| pending.run_ref).collect()
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    /// When [`Self::take_due`] may return something.
    pub(super) fn next_at(&self) -> Option<Duration> {
        (!self.waiting.is_empty()).then_some(self.next_at)
    }

    /// Dequeues the first checks that start now. Drops stale entries, whose monitor was removed or
    /// has been checked in its slot.
    pub(super) fn take_due(
        &mut self,
        now: Duration,
        is_live: impl Fn(RunRef) -> bool,
    ) -> Vec<RunRef> {
        let mut due = Vec::new();
        if self.next_at().is_none_or(|at| at > now) {
            return due;
        }
        self.waiting.retain(|pending| is_live(pending.run_ref));
        self.waiting.shrink_to(2 * self.waiting.len());
        self.hosts.retain(|_, limiter| limiter.refilled_at > now);
        while self.all.free_at() <= now {
            let is_free = |pending: &PendingCheck| self.host_free_at(pending.host) <= now;
            let Some(at) = self.waiting.iter().rposition(is_free) else {
                break;
            };
            let pending = self.waiting.remove(at);
            self.all.start(now);
            let host = self.hosts.entry(pending.host);
            host.or_insert(BurstLimiter::new(HOST_SPACING)).start(now);
            due.push(pending.run_ref);
        }
        let waiting = self.waiting.iter();
        let host = waiting.map(|pending| self.host_free_at(pending.host)).min();
        self.next_at = host.unwrap_or_default().max(self.all.free_at());
        due
    }

    fn host_free_at(&self, host: u32) -> Duration {
        let limiter = self.hosts.get(&host);
        limiter.map_or(Duration::ZERO, BurstLimiter::free_at)
    }
}

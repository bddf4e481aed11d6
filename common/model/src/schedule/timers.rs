//! The timer queue for all monitors: a heap ordered by monotonic due time.
//!
//! Timers are canceled lazily. A change gives the entry a new generation, and stale references are
//! dropped when they fire, or in bulk once they are the majority.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

/// A generational reference to a scheduled run or an on-demand request.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub(super) struct RunRef {
    /// The key of the monitor entry or request.
    pub(super) index: u32,
    /// The reference is stale if its target has another generation.
    pub(super) generation: u32,
    pub(super) on_demand: bool,
}

#[derive(Debug, Default)]
pub(super) struct TimerQueue {
    heap: BinaryHeap<Reverse<(Duration, RunRef)>>,
}

/// The number of extra references that is tolerated before a cleanup.
const CLEAN_MIN: usize = 1024;

impl TimerQueue {
    pub(super) fn push(&mut self, due: Duration, run_ref: RunRef) {
        self.heap.push(Reverse((due, run_ref)));
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.heap.len()
    }

    /// The earliest due time, including stale timers.
    pub(super) fn next(&self) -> Option<Duration> {
        self.heap.peek().map(|Reverse((due, _))| *due)
    }

    pub(super) fn pop_due(&mut self, now: Duration) -> Option<RunRef> {
        if self.next()? > now {
            return None;
        }
        self.heap.pop().map(|Reverse((_, run_ref))| run_ref)
    }

    /// Drops the stale references once they are the majority.
    pub(super) fn clean(&mut self, live: usize, is_live: impl Fn(RunRef) -> bool) {
        if self.heap.len() > CLEAN_MIN + 2 * live {
            self.heap.retain(|Reverse((_, run_ref))| is_live(*run_ref));
        }
    }
}

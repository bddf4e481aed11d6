//! Shared flags through which the servers report to the heartbeat owner whether pings can be
//! received.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use vigilmon_common::heartbeat::Intake;

/// Whether the servers accept pings. Open by default, and cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct IntakeStatus(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    is_closed: AtomicBool,
    /// The number of listeners at their connection limit.
    full: AtomicUsize,
    /// Whether any listener was at its limit since the last read.
    was_full: AtomicBool,
    is_forwarded: AtomicBool,
}

impl IntakeStatus {
    /// The startup state, which is closed until [`Self::open`].
    #[must_use]
    pub fn closed() -> Self {
        let status = Self::default();
        status.close();
        status
    }

    /// Records that the servers accept pings.
    pub fn open(&self) {
        self.0.is_closed.store(false, Ordering::SeqCst);
    }

    /// Records that the servers no longer accept pings.
    pub fn close(&self) {
        self.0.is_closed.store(true, Ordering::SeqCst);
    }

    /// Marks a listener as being at its connection limit until the guard is dropped.
    #[must_use]
    pub fn limit_reached(&self) -> LimitReached {
        self.0.full.fetch_add(1, Ordering::SeqCst);
        LimitReached(Arc::clone(&self.0))
    }

    /// Sets whether pings may also arrive through other coordinators.
    pub fn set_forwarded(&self, is_forwarded: bool) {
        self.0.is_forwarded.store(is_forwarded, Ordering::Relaxed);
    }

    pub(crate) fn is_forwarded(&self) -> bool {
        self.0.is_forwarded.load(Ordering::Relaxed)
    }

    /// The current state. It is also `Full` if the limit was reached at any time since the last
    /// call.
    pub fn take(&self) -> Intake {
        let was_full = self.0.was_full.swap(false, Ordering::SeqCst);
        if self.0.is_closed.load(Ordering::SeqCst) {
            Intake::Closed
        } else if was_full || self.0.full.load(Ordering::SeqCst) > 0 {
            Intake::Full
        } else {
            Intake::Open
        }
    }
}

/// A guard that is held while a listener is at its connection limit.
#[derive(Debug)]
pub struct LimitReached(Arc<Inner>);

impl Drop for LimitReached {
    fn drop(&mut self) {
        // In this order, a concurrent reader sees at least one of the two.
        self.0.was_full.store(true, Ordering::SeqCst);
        self.0.full.fetch_sub(1, Ordering::SeqCst);
    }
}

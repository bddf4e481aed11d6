//! What the servers tell the owner of heartbeats: whether pings can come in.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use vigilmon_common::heartbeat::Intake;

/// See the module. Cheap to clone; open by default.
#[derive(Clone, Debug, Default)]
pub struct IntakeStatus(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    is_closed: AtomicBool,
    /// Listeners whose connection limit is reached.
    full: AtomicUsize,
    /// Whether one's was reached since this was last read.
    was_full: AtomicBool,
    is_forwarded: AtomicBool,
}

impl IntakeStatus {
    /// Of a start: until [`Self::open`].
    #[must_use]
    pub fn closed() -> Self {
        let status = Self::default();
        status.close();
        status
    }

    /// The servers open now.
    pub fn open(&self) {
        self.0.is_closed.store(false, Ordering::SeqCst);
    }

    /// The servers close from now on.
    pub fn close(&self) {
        self.0.is_closed.store(true, Ordering::SeqCst);
    }

    /// A listener takes no more connections, until what this returns is dropped.
    #[must_use]
    pub fn limit_reached(&self) -> LimitReached {
        self.0.full.fetch_add(1, Ordering::SeqCst);
        LimitReached(Arc::clone(&self.0))
    }

    /// Says whether pings may also come through other coordinators.
    pub(crate) fn set_forwarded(&self, is_forwarded: bool) {
        self.0.is_forwarded.store(is_forwarded, Ordering::Relaxed);
    }

    pub(crate) fn is_forwarded(&self) -> bool {
        self.0.is_forwarded.load(Ordering::Relaxed)
    }

    /// How it was since this was last asked.
    pub(crate) fn take(&self) -> Intake {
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

/// A listener that takes no more connections.
#[derive(Debug)]
pub struct LimitReached(Arc<Inner>);

impl Drop for LimitReached {
    fn drop(&mut self) {
        // In this order: who looks between the two finds either.
        self.0.was_full.store(true, Ordering::SeqCst);
        self.0.full.fetch_sub(1, Ordering::SeqCst);
    }
}

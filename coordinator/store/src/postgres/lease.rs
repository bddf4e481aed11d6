//! Tracks whether the leader's lease is still valid, for all tasks and threads that depend on it.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use vigilmon_common::cluster::{ClockReading, Hold};
use vigilmon_common::id::Epoch;
use vigilmon_runtime::clock::SharedClock;

use super::DatabaseError;

/// The lease of one leadership term.
pub struct Lease {
    pub term: i64,
    /// The epoch that began when the database last lost commits, if it ever did.
    pub(super) epoch: Option<Epoch>,
    /// Whether this is the first term after the database lost commits.
    pub follows_lost_commits: bool,
    hold: Mutex<Hold>,
    clock: SharedClock,
    ended: CancellationToken,
    error: Mutex<Option<String>>,
}

pub(super) fn moment(clock: &SharedClock) -> ClockReading {
    ClockReading {
        wall: clock.now(),
        monotonic: clock.monotonic(),
    }
}

impl Lease {
    pub fn new(term: i64, epoch: Option<Epoch>, sent: ClockReading, clock: SharedClock) -> Self {
        Self {
            term,
            epoch,
            follows_lost_commits: false,
            hold: Mutex::new(Hold::taken(sent)),
            clock,
            ended: CancellationToken::new(),
            error: Mutex::default(),
        }
    }

    /// Whether the lease is valid. Reads the clocks, so it is correct even right after the process
    /// resumes from suspension.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.remaining().is_some()
    }

    /// Runs a task only while the lease holds, if there is one. The lease is checked before each step,
    /// because the process may have been suspended since the previous one.
    pub fn fence<F: Future>(lease: Option<Arc<Self>>, task: F) -> impl Future<Output = F::Output> {
        let mut task = Box::pin(task);
        poll_fn(move |context| match &lease {
            Some(lease) if !lease.holds() => Poll::Pending,
            _ => task.as_mut().poll(context),
        })
    }

    /// Waits until the lease expires or ends.
    pub async fn over(&self) {
        while let Some(left) = self.remaining() {
            self.ended
                .run_until_cancelled(tokio::time::sleep(left))
                .await;
        }
        self.end();
    }

    /// The database's first error since the last renewal, which explains a lost lease.
    #[must_use]
    pub fn first_error(&self) -> Option<String> {
        self.error.lock().clone()
    }

    pub(super) fn record_error(&self, error: &DatabaseError) {
        if !matches!(error, DatabaseError::TermOver) {
            self.error.lock().get_or_insert_with(|| error.to_string());
        }
    }

    pub(super) fn end(&self) {
        self.ended.cancel();
    }

    pub(super) fn renewed(&self, sent: ClockReading) {
        self.hold.lock().renewed(sent, moment(&self.clock));
        self.error.lock().take_if(|_| self.holds());
    }

    fn remaining(&self) -> Option<Duration> {
        let left = self.hold.lock().left(moment(&self.clock));
        left.filter(|_| !self.ended.is_cancelled())
    }
}

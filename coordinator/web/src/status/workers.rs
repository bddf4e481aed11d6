//! Runs the expensive work for status pages on blocking threads, so that no ping or alert waits for it.
//!
//! Each page has at most one running job. Its thread holds the page's lock until it has stored
//! its result, so a visitor who disconnects neither cancels nor repeats it.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::{JoinError, spawn_blocking};
use vigilmon_common::id::StatusPageId;

/// The limit for all pages together, because the history store uses the same thread pool.
const THREADS_MAX: usize = 2;

type PageLock = tokio::sync::Mutex<()>;

pub(super) struct Workers {
    locks: Mutex<HashMap<StatusPageId, Weak<PageLock>>>,
    threads: Arc<Semaphore>,
}

impl Workers {
    pub(super) fn new() -> Self {
        Self {
            locks: Mutex::default(),
            threads: Arc::new(Semaphore::new(THREADS_MAX)),
        }
    }

    /// Returns the result of `work`, unless `cached` has one before or after the wait for the page.
    pub(super) async fn cached_or_run<T: Send + 'static>(
        &self,
        page: StatusPageId,
        cached: impl Fn() -> Option<T>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> T {
        if let Some(found) = cached() {
            return found;
        }
        let guard = self.lock_of(page).lock_owned().await;
        if let Some(found) = cached() {
            return found;
        }
        let permit = Arc::clone(&self.threads).acquire_owned().await;
        let permit = permit.expect("the semaphore is never closed");
        let thread = spawn_blocking(move || {
            let _held = (guard, permit);
            work()
        });
        match thread.await.map_err(JoinError::try_into_panic) {
            Ok(result) => result,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down, and drops this task too.
            Err(Err(_)) => std::future::pending().await,
        }
    }

    fn lock_of(&self, page: StatusPageId) -> Arc<PageLock> {
        let mut locks = self.locks.lock();
        if let Some(lock) = locks.get(&page).and_then(Weak::upgrade) {
            return lock;
        }
        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = Arc::new(PageLock::new(()));
        locks.insert(page, Arc::downgrade(&lock));
        lock
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{OnceLock, mpsc};

    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;

    fn page(n: u8) -> StatusPageId {
        StatusPageId::from_bytes([n; 16])
    }

    /// Starts work for a visitor who then disconnects. It stores 1 when the sender is dropped.
    fn stall(workers: &Workers, n: u8) -> (mpsc::Sender<()>, Arc<OnceLock<u8>>) {
        let (release, stalled) = mpsc::channel();
        let cache = Arc::new(OnceLock::new());
        let own = Arc::clone(&cache);
        let work = move || {
            stalled.recv().unwrap_err();
            *own.get_or_init(|| 1)
        };
        let visit = workers.cached_or_run(page(n), || None, work);
        assert_eq!(visit.now_or_never(), None);
        (release, cache)
    }

    #[tokio::test]
    async fn waiting_visitors_share_the_work_of_one_who_disconnected_and_delay_no_other_page() {
        let workers = Workers::new();
        let (release, cache) = stall(&workers, 1);
        let visit = |_| workers.cached_or_run(page(1), || cache.get().copied(), || 2);
        let mut waiting = Box::pin(join_all((0..16).map(visit)));
        assert_eq!(waiting.as_mut().now_or_never(), None);
        assert_eq!(workers.cached_or_run(page(2), || None, || 3).await, 3);
        drop(release);
        assert_eq!(waiting.await, [1; 16]);
    }

    #[tokio::test]
    async fn a_cached_result_needs_neither_the_lock_nor_a_thread() {
        let workers = Workers::new();
        let _stalled = [1, 2].map(|n| stall(&workers, n));
        assert_eq!(workers.threads.available_permits(), 0);
        let visit = workers.cached_or_run(page(1), || Some(2), || 3);
        assert_eq!(visit.now_or_never(), Some(2));
    }
}

//! Selects the threads that run checks.
//!
//! Checks run on the runner's own runtime, because waking another thread costs more CPU time than a
//! light load saves. When that runtime is saturated, new checks go to worker threads, which are
//! started then. The runner's thread is thereby free for scheduling and for the session. Under a CPU
//! quota, they stay where they are, because the workers would share the quota and spend more of it.
//!
//! Workers that are no longer needed stay parked, because shared DNS connections may live on them.

mod load;
mod pace;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::{Builder, Handle, Runtime};
use tracing::{info, warn};

pub(crate) use load::{Load, ThreadTime};
pub(crate) use pace::{SharedPace, record_late_timer};

/// More workers would complete checks faster than the runner can process them.
const WORKERS_MAX: usize = 16;
/// The backlog at which checks move to the workers. A short burst does not reach it.
const BACKLOG_MAX: Duration = Duration::from_millis(200);
/// Checks move back after a period of this length in which they needed less than half a thread.
const PERIOD: Duration = Duration::from_secs(10);

/// The threads that an agent may use. Agents on the same runtime and clock use clones of one value.
#[derive(Clone, Debug)]
pub struct Threads {
    runtime: Arc<Load>,
    workers: usize,
}

impl Threads {
    /// Only the threads of the current runtime.
    #[must_use]
    pub fn of_runtime() -> Self {
        let threads = Handle::current().metrics().num_workers();
        Self {
            runtime: Arc::new(Load::new(threads, SharedPace::default())),
            workers: 0,
        }
    }

    /// Also a worker for each CPU that the affinity mask and the cgroup's quota allow.
    #[must_use]
    pub fn up_to_cpu_count() -> Self {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            workers: cpus.min(WORKERS_MAX),
            ..Self::of_runtime()
        }
    }
}

/// Decides for one runner where each check starts.
pub(crate) struct Balancer {
    threads: Threads,
    workers: Option<Workers>,
    /// The start of the current period, while checks go to the workers.
    period: Option<Duration>,
    /// The thread time of the checks that finished in that period.
    busy: Duration,
}

impl Balancer {
    pub(crate) const fn new(threads: Threads) -> Self {
        Self {
            threads,
            workers: None,
            period: None,
            busy: Duration::ZERO,
        }
    }

    /// The runtime for a new check, or `None` for the runner's, and the load of that runtime.
    pub(crate) fn select(&mut self, now: Duration) -> (Option<&Handle>, Arc<Load>) {
        self.update(now);
        match self.workers.as_ref().filter(|_| self.period.is_some()) {
            Some(workers) => (
                workers.runtime.as_ref().map(Runtime::handle),
                Arc::clone(&workers.load),
            ),
            None => (None, Arc::clone(&self.threads.runtime)),
        }
    }

    pub(crate) fn pace(&self) -> &SharedPace {
        &self.threads.runtime.pace
    }

    pub(crate) fn record(&mut self, time: ThreadTime) {
        self.busy += time.busy;
    }

    fn update(&mut self, now: Duration) {
        let needs_workers = match self.period.map(|start| now.saturating_sub(start)) {
            Some(elapsed) if elapsed < PERIOD => return,
            Some(elapsed) => self.busy > elapsed / 2,
            // The pace keeps the backlog short, so checks that wait for it also count.
            None if self.threads.workers > 1 => {
                let pace = self.pace().lock();
                let is_behind =
                    self.threads.runtime.backlog(now) >= BACKLOG_MAX || pace.allowance(now) == 0;
                is_behind && !pace.is_throttled()
            }
            None => false,
        };
        self.period = needs_workers.then_some(now);
        self.busy = Duration::ZERO;
        if needs_workers && self.workers.is_none() {
            let threads = self.threads.workers;
            self.workers = Workers::start(threads, self.pace().clone())
                .inspect(|_| info!(threads, "worker threads started"))
                .inspect_err(|error| warn!(%error, "cannot start worker threads"))
                .ok();
        }
    }
}

struct Workers {
    /// `None` only while it is dropped.
    runtime: Option<Runtime>,
    load: Arc<Load>,
}

impl Workers {
    fn start(threads: usize, pace: SharedPace) -> std::io::Result<Self> {
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(threads).thread_name("checks");
        // Tokio panics if it cannot create a thread.
        let runtime = catch_unwind(AssertUnwindSafe(|| builder.enable_all().build()))
            .map_err(|_| std::io::Error::other("the thread limit has been reached"))??;
        Ok(Self {
            runtime: Some(runtime),
            load: Arc::new(Load::new(threads, pace)),
        })
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        // Dropping a runtime blocks, which a task must not do.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests;

//! Runs the costly parts of a check on the blocking thread pool, so that they do not delay other checks.
//!
//! A regular expression can take seconds on a small body. The checks of an untrusted project therefore
//! evaluate all of theirs here, one at a time, which limits the project to one CPU.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinError;
use vigilmon_runtime::clock::Stopwatch;

/// The evaluations of one check.
#[derive(Debug, Default)]
pub(crate) struct Evaluator {
    /// Shared by the checks of an untrusted project. `None` for other checks.
    permit: Option<Arc<Semaphore>>,
    excluded: Mutex<Duration>,
}

/// The permit of each untrusted project, by its hash.
#[derive(Debug, Default)]
pub(crate) struct Tenants(HashMap<u32, Arc<Semaphore>>);

impl Tenants {
    pub(crate) fn evaluator(&mut self, project: u32) -> Evaluator {
        if !self.0.contains_key(&project) {
            self.0.retain(|_, permit| Arc::strong_count(permit) > 1);
        }
        let permit = self
            .0
            .entry(project)
            .or_insert_with(|| Arc::new(Semaphore::new(1)));
        Evaluator {
            permit: Some(Arc::clone(permit)),
            ..Evaluator::default()
        }
    }
}

impl Evaluator {
    /// Whether work with these regular expressions must be passed to [`Self::run`].
    pub(super) fn isolates(&self, mut patterns: impl Iterator) -> bool {
        self.permit.is_some() && patterns.next().is_some()
    }

    /// Fails if `work` panics.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        let Some(permit) = &self.permit else {
            return tokio::task::spawn_blocking(work).await;
        };
        let watch = Stopwatch::start();
        let permit = Arc::clone(permit).acquire_owned().await;
        // The work continues if its check is aborted, so it holds the permit.
        let done = tokio::task::spawn_blocking(move || (work(), drop(permit)).0).await;
        *self.excluded.lock() += watch.elapsed();
        done
    }

    /// The time that an untrusted project's check has spent here. It counts toward neither the
    /// target's latency nor the timeout.
    pub(crate) fn excluded(&self) -> Duration {
        *self.excluded.lock()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn an_abandoned_evaluation_blocks_only_its_own_project_until_it_ends() {
        let mut tenants = Tenants::default();
        let (finish, finished) = mpsc::channel::<()>();
        let first = tenants.evaluator(1);
        assert!(first.run(move || finished.recv()).now_or_never().is_none());
        drop(first);

        assert_eq!(tenants.evaluator(2).run(|| 2).await.unwrap(), 2);
        let second = tenants.evaluator(1);
        assert_eq!(second.permit.as_ref().unwrap().available_permits(), 0);
        drop(finish);
        assert_eq!(second.run(|| 1).await.unwrap(), 1);
        assert!(second.excluded() > Duration::ZERO);
    }

    #[test]
    fn a_new_project_removes_the_permits_of_projects_without_checks() {
        let mut tenants = Tenants::default();
        let (_running, finished) = (tenants.evaluator(1), tenants.evaluator(2));
        drop(finished);
        tenants.evaluator(3);
        assert_eq!(
            [1, 2, 3].map(|project| tenants.0.contains_key(&project)),
            [true, false, true]
        );
    }
}

//! Spawns named tasks, applies their failure policies and shuts them down.
#![expect(
    clippy::disallowed_methods,
    reason = "this module provides the replacement"
)]

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// How a task's failure affects the process.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Policy {
    /// An error or panic stops all tasks.
    Critical,
    /// An error or panic is only logged.
    BestEffort,
}

/// Spawns tasks, stops them together and waits for them to finish.
#[derive(Clone, Debug)]
pub struct Supervisor {
    tasks: TaskTracker,
    stop: CancellationToken,
    failed: CancellationToken,
}

impl Supervisor {
    /// A supervisor whose tasks stop when `stop` is cancelled.
    #[must_use]
    pub fn new(stop: CancellationToken) -> Self {
        Self {
            tasks: TaskTracker::new(),
            stop,
            failed: CancellationToken::new(),
        }
    }

    /// Cancelled when the tasks should stop.
    #[must_use]
    pub fn stop_token(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// A supervisor that stops with this one, and can also be stopped earlier on its own.
    #[must_use]
    pub fn child(&self) -> Self {
        Self {
            tasks: TaskTracker::new(),
            stop: self.stop.child_token(),
            failed: self.failed.clone(),
        }
    }

    /// A supervisor that stops independently, so that components can shut down in order. Both share
    /// the failure token.
    #[must_use]
    pub fn sibling(&self) -> Self {
        Self {
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
            failed: self.failed.clone(),
        }
    }

    /// Cancelled once a critical task has failed.
    #[must_use]
    pub fn failed_token(&self) -> CancellationToken {
        self.failed.clone()
    }

    /// Spawns a named task. A panic counts as a failure.
    pub fn spawn<F>(&self, name: &'static str, policy: Policy, task: F)
    where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        self.spawn_boxed(name, policy, Box::pin(task));
    }

    fn spawn_boxed(
        &self,
        name: &'static str,
        policy: Policy,
        task: Pin<Box<dyn Future<Output = anyhow::Result<()>> + Send>>,
    ) {
        let supervisor = self.clone();
        self.tasks.spawn(async move {
            let error = match tokio::spawn(task).await {
                Ok(Ok(())) => return,
                Ok(Err(error)) => format!("{error:#}"),
                Err(end) if end.is_cancelled() => return,
                Err(panicked) => format!("{panicked}"),
            };
            match policy {
                Policy::Critical => {
                    tracing::error!(task = name, error, "critical task failed");
                    supervisor.failed.cancel();
                    supervisor.stop.cancel();
                }
                Policy::BestEffort => tracing::warn!(task = name, error, "task failed"),
            }
        });
    }

    /// Whether a critical task has failed.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.failed.is_cancelled()
    }

    /// Signals all tasks to stop, and returns whether they finished within `max_wait`.
    pub async fn shut_down(&self, max_wait: Duration) -> bool {
        self.stop.cancel();
        self.tasks.close();
        tokio::time::timeout(max_wait, self.tasks.wait())
            .await
            .is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_critical_task_that_panics_stops_the_others() {
        let supervisor = Supervisor::new(CancellationToken::new());
        let stop = supervisor.stop_token();
        supervisor.spawn("bystander", Policy::BestEffort, async move {
            stop.cancelled().await;
            Ok(())
        });
        supervisor.spawn("doomed", Policy::Critical, async { panic!("on purpose") });
        supervisor.stop_token().cancelled().await;
        assert!(supervisor.has_failed());
        assert!(supervisor.shut_down(Duration::from_secs(5)).await);
    }

    #[tokio::test]
    async fn a_best_effort_task_that_fails_stops_nothing() {
        let supervisor = Supervisor::new(CancellationToken::new());
        supervisor.spawn("weak", Policy::BestEffort, async {
            anyhow::bail!("on purpose")
        });
        assert!(supervisor.shut_down(Duration::from_secs(5)).await);
        assert!(!supervisor.has_failed());
    }
}

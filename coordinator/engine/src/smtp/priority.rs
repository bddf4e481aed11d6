//! Gives alerts and account emails priority over bulk emails.
//!
//! Some SMTP servers accept only one connection per client. The bulk sender therefore closes its
//! connection between two emails as soon as another session is needed, and waits until it has ended.

use std::time::Duration;

use tokio::sync::watch;

/// How long a regular session waits for the bulk session to end before it connects anyway.
const HANDOVER_MAX: Duration = Duration::from_millis(300);
/// How long bulk emails pause after a failed connection that they may have caused. This covers the
/// first retries of an alert.
const PAUSE_AFTER_CONFLICT: Duration = Duration::from_secs(10);

/// Shared by all sessions with one SMTP server. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(super) struct Priority(watch::Sender<Usage>);

#[derive(Debug, Default)]
struct Usage {
    regular: usize,
    bulk: usize,
    has_conflict: bool,
}

/// Counts as one session until it is dropped.
pub(super) struct Claim<'a> {
    priority: &'a Priority,
    is_bulk: bool,
    /// Whether a bulk session was still open when this one began.
    overlaps: bool,
}

impl Priority {
    pub(super) async fn regular(&self) -> Claim<'_> {
        let mut claim = self.claim(false);
        let handover = self.until(|usage| usage.bulk == 0);
        claim.overlaps = tokio::time::timeout(HANDOVER_MAX, handover).await.is_err();
        claim
    }

    pub(super) async fn bulk(&self) -> Claim<'_> {
        loop {
            self.until(|usage| usage.regular == 0).await;
            if !self.0.borrow().has_conflict {
                return self.claim(true);
            }
            self.0.send_modify(|usage| usage.has_conflict = false);
            tokio::time::sleep(PAUSE_AFTER_CONFLICT).await;
        }
    }

    /// Whether the bulk session must be closed before its next email.
    pub(super) fn is_bulk_preempted(&self) -> bool {
        let usage = self.0.borrow();
        usage.regular > 0 || usage.has_conflict
    }

    fn claim(&self, is_bulk: bool) -> Claim<'_> {
        self.0.send_modify(|usage| *usage.count(is_bulk) += 1);
        Claim {
            priority: self,
            is_bulk,
            overlaps: false,
        }
    }

    async fn until(&self, condition: impl FnMut(&Usage) -> bool) {
        // Fails only without a sender, and `self` is one.
        let _ = self.0.subscribe().wait_for(condition).await;
    }
}

impl Usage {
    const fn count(&mut self, is_bulk: bool) -> &mut usize {
        match is_bulk {
            true => &mut self.bulk,
            false => &mut self.regular,
        }
    }
}

impl Claim<'_> {
    pub(super) fn connection_failed(&self) {
        let usage = &self.priority.0;
        usage.send_modify(|usage| usage.has_conflict |= self.overlaps);
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        let usage = &self.priority.0;
        usage.send_modify(|usage| *usage.count(self.is_bulk) -= 1);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_regular_session_preempts_the_bulk_session() {
        let priority = Priority::default();
        let bulk = priority.bulk().await;
        let mut regular = Box::pin(priority.regular());
        assert!((&mut regular).now_or_never().is_none());
        assert!(priority.is_bulk_preempted());
        drop(bulk);
        let regular = regular.now_or_never().unwrap();
        // The bulk session had ended, so it did not cause this failure.
        regular.connection_failed();
        assert!(priority.bulk().now_or_never().is_none());
        drop(regular);
        assert!(priority.bulk().now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn bulk_emails_pause_after_they_may_have_blocked_a_connection() {
        let priority = Priority::default();
        let bulk = priority.bulk().await;
        priority.regular().await.connection_failed();
        assert!(priority.is_bulk_preempted());
        drop(bulk);
        let mut next = Box::pin(priority.bulk());
        assert!(timeout(PAUSE_AFTER_CONFLICT / 2, &mut next).await.is_err());
        assert!(timeout(PAUSE_AFTER_CONFLICT, &mut next).await.is_ok());
    }
}

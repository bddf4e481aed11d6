//! Detects that the process stalled during a check, because it was stopped or its host was
//! suspended, migrated or overloaded.
//!
//! During a stall, deadlines pass and servers disconnect through no fault of the target. A stall
//! shows as a timer that fires late. A timer only at the deadline would miss earlier stalls, so one
//! fires every [`TICK`]. Most checks finish before the first.

use std::pin::Pin;
use std::time::Duration;

use tokio::time::Instant;
use vigilmon_model::outcome::{Outcome, ReasonCode};
use vigilmon_runtime::clock;

use crate::threads;

/// How late a timer may fire. Load causes delays of a few milliseconds, and the check schedule
/// tolerates this much.
pub(super) const LATE_MAX: Duration = Duration::from_millis(250);
/// The time between two timers of a check.
const TICK: Duration = Duration::from_millis(250);

/// A stall is short if it took at most this fraction of the timeout. A timeout or a pass then still
/// counts, or a busy machine would discard most checks. A longer stall distorts the response time too much.
const TIMEOUT_SHARE_DIVISOR: u32 = 5;

/// The result of running a future with a deadline.
#[derive(Debug)]
pub(super) struct RunResult<T> {
    /// The future's output, or `None` if the deadline passed.
    pub(super) done: Option<T>,
    /// The stall of the process, if significant.
    pub(super) paused: Option<Stall>,
}

/// The total time that the process stalled during a check.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stall {
    pub(super) length: Duration,
    is_short: bool,
}

impl<T, E> RunResult<Result<T, E>> {
    /// Removes the stall if a response arrived, so that the caller can evaluate it first.
    pub(super) fn take_stall_of_response(&mut self) -> Option<Stall> {
        let has_response = matches!(self.done, Some(Ok(_)));
        self.paused.take_if(|_| has_response)
    }
}

impl Stall {
    /// Whether an outcome is in doubt. A stall can cause any failure except an unexpected 5xx status,
    /// because it can truncate a body or let a login expire. A pass is in doubt only after a long stall.
    pub(super) const fn discards(self, outcome: &Outcome) -> bool {
        // WebSocket and gRPC checks report an unexpected status with the latter two codes.
        use ReasonCode::{HttpProtocol, HttpStatus, WsHandshake};
        match outcome {
            Outcome::Up => !self.is_short,
            Outcome::Down(reason) => !matches!(
                (reason.code, reason.status_code),
                (HttpStatus | WsHandshake | HttpProtocol, Some(500..600))
            ),
            Outcome::Degraded(_) | Outcome::Inconclusive(_) => true,
        }
    }
}

/// Runs a future until it completes or the deadline passes. A timer that is more than
/// `stall_threshold` late counts as a stall. At half of that, it already counts for the pace.
pub(super) async fn until<F: Future + ?Sized>(
    deadline: Instant,
    stall_threshold: Duration,
    mut future: Pin<Box<F>>,
) -> RunResult<F::Output> {
    let timeout = deadline.saturating_duration_since(clock::tokio_now());
    let mut length = Duration::ZERO;
    loop {
        let due = deadline.min(clock::tokio_now() + TICK);
        let done = tokio::time::timeout_at(due, future.as_mut()).await.ok();
        let now = clock::tokio_now();
        if now > due + stall_threshold / 2 {
            threads::record_late_timer();
        }
        if now > due + stall_threshold {
            length += now - due;
        }
        if done.is_some() || now >= deadline {
            let is_short = length <= timeout / TIMEOUT_SHARE_DIVISOR;
            let is_significant = !is_short || (done.is_some() && !length.is_zero());
            let paused = is_significant.then_some(Stall { length, is_short });
            return RunResult { done, paused };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Advances time without firing timers in between, as in a suspended process.
    async fn simulate_pause() {
        tokio::time::advance(2 * (LATE_MAX + TICK)).await;
    }

    fn after(span: Duration) -> Instant {
        clock::tokio_now() + span
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_long_before_the_deadline_is_detected() {
        let slow = Box::pin(async {
            simulate_pause().await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        });
        let ran = until(after(Duration::from_secs(60)), LATE_MAX, slow).await;
        assert!(
            ran.done.is_some() && ran.paused.is_some_and(|stall| stall.length > LATE_MAX),
            "{ran:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_that_outlasts_the_deadline_is_detected() {
        let slow = Box::pin(async {
            simulate_pause().await;
            std::future::pending::<()>().await;
        });
        let ran = until(after(TICK / 2), LATE_MAX, slow).await;
        assert!(
            ran.done.is_none() && ran.paused.is_some_and(|stall| stall.length > LATE_MAX),
            "{ran:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_is_detected_when_the_response_arrives_as_it_ends() {
        let ran = until(
            after(Duration::from_secs(60)),
            LATE_MAX,
            Box::pin(simulate_pause()),
        )
        .await;
        assert!(
            ran.done.is_some() && ran.paused.is_some_and(|stall| stall.length > LATE_MAX),
            "{ran:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_counts_unless_pauses_took_much_of_it() {
        for (pauses, is_excused) in [(1, false), (4, true)] {
            let hanging = Box::pin(async {
                for _ in 0..pauses {
                    simulate_pause().await;
                    tokio::time::sleep(TICK).await;
                }
                std::future::pending::<()>().await;
            });
            let ran = until(after(Duration::from_secs(10)), LATE_MAX, hanging).await;
            assert_eq!(ran.paused.is_some(), is_excused, "{ran:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_future_is_not_a_pause() {
        let slow = || Box::pin(tokio::time::sleep(Duration::from_secs(5)));
        let ran = until(after(Duration::from_secs(60)), LATE_MAX, slow()).await;
        assert!(ran.done.is_some() && ran.paused.is_none(), "{ran:?}");
        let ran = until(after(Duration::from_secs(2)), LATE_MAX, slow()).await;
        assert!(ran.done.is_none() && ran.paused.is_none(), "{ran:?}");
    }
}

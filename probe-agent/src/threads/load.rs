//! Measures how busy checks keep a runtime, and how long a check may have waited for a thread.
//!
//! `check::pause` detects a single long stall. On saturated threads, every step of a check waits a
//! little instead, which adds up to a slow response or a timeout that the target did not cause.
//!
//! The load is a leaky bucket. Running a check fills it, and it drains at three quarters of the
//! threads' capacity. The last quarter is for work that is not measured, such as the runner's.
//! While the bucket shows saturation, the time from waking a check to running it counts as its delay.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use vigilmon_model::duration;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};

use super::SharedPace;
use crate::probe::CheckOutput;
use crate::time::AgentClock;

/// With this backlog, the threads count as saturated.
const SATURATED: Duration = Duration::from_millis(100);
/// The bucket is empty after at most this much idle time.
const DRAIN_MAX: Duration = Duration::from_millis(300);
/// Eight round trips, each delayed by the most that does not count as a stall. With this limit, a
/// saturated agent still reports the default timeout of 10 seconds.
const DELAY_MAX: Duration = Duration::from_secs(2);
/// A failure still counts if the delay is at most this fraction of the check's duration.
const DELAY_SHARE_DIVISOR: u32 = 5;

/// The load that checks put on one runtime.
#[derive(Debug)]
pub(crate) struct Load {
    threads: u32,
    pub(super) pace: SharedPace,
    /// The monotonic time at which the bucket is empty, in nanoseconds.
    drained_at: AtomicU64,
}

/// The use of threads by one check.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ThreadTime {
    /// How long it occupied a thread.
    pub(super) busy: Duration,
    /// How long it waited for saturated threads after it had started.
    pub(crate) delay: Duration,
}

/// A waker that records when its task became ready to run.
struct TimedWaker {
    task: Waker,
    clock: AgentClock,
    woken_at: OnceLock<Duration>,
}

impl Wake for TimedWaker {
    fn wake(self: Arc<Self>) {
        self.woken_at.get_or_init(|| self.clock.monotonic());
        self.task.wake_by_ref();
    }
}

impl Load {
    pub(super) fn new(threads: usize, pace: SharedPace) -> Self {
        Self {
            threads: u32::try_from(threads).unwrap_or(1).max(1),
            pace,
            drained_at: AtomicU64::new(0),
        }
    }

    /// Approximately how long all threads have been busy without a break.
    pub(super) fn backlog(&self, now: Duration) -> Duration {
        let drained_at = Duration::from_nanos(self.drained_at.load(Ordering::Relaxed));
        drained_at.saturating_sub(now) * 3
    }

    fn add(&self, start: Duration, end: Duration) {
        let nanos = |span: Duration| u64::try_from(span.as_nanos()).unwrap_or(u64::MAX);
        let added = nanos(end.saturating_sub(start)) / u64::from(self.threads) * 4 / 3;
        let (start, full) = (nanos(start), nanos(end + DRAIN_MAX));
        let fill = |at: u64| Some((at.max(start) + added).min(full));
        // It fails only if `fill` returns `None`.
        let _ = self
            .drained_at
            .try_update(Ordering::Relaxed, Ordering::Relaxed, fill);
    }

    /// Runs a check and adds it to the load and to the pace.
    pub(crate) async fn measure<F: Future>(
        &self,
        clock: &AgentClock,
        mut check: Pin<&mut F>,
    ) -> (F::Output, ThreadTime) {
        let (mut time, mut suspended_at) = (ThreadTime::default(), None);
        let mut timed: Option<Arc<TimedWaker>> = None;
        let measured = poll_fn(|context| {
            let start = clock.monotonic();
            let of_others = self.backlog(start).saturating_sub(time.busy);
            let woken_at = timed.take().and_then(|it| it.woken_at.get().copied());
            let poll = if of_others < SATURATED {
                check.as_mut().poll(context)
            } else {
                // If saturation began after the previous poll, the time of the wakeup is unknown.
                if let Some(ready_at) = woken_at.or(suspended_at) {
                    time.delay += of_others.min(start.saturating_sub(ready_at));
                }
                let waker = timed.insert(Arc::new(TimedWaker {
                    task: context.waker().clone(),
                    clock: clock.clone(),
                    woken_at: OnceLock::new(),
                }));
                let waker = Waker::from(Arc::clone(waker));
                check.as_mut().poll(&mut Context::from_waker(&waker))
            };
            let end = clock.monotonic();
            self.add(start, end);
            time.busy += end.saturating_sub(start);
            suspended_at = Some(end);
            poll.map(|output| (output, time))
        });
        let (output, time) = self.pace.scope(clock, measured).await;
        self.pace.lock().record_cost(time.busy, self.threads);
        (output, time)
    }
}

impl ThreadTime {
    /// Adds the recent stalls of the process to the delay of a slow response. They do not excuse a
    /// timeout, or no hanging target would be down under a CPU quota.
    pub(crate) fn add_stalls(&mut self, stalls: Duration, outcome: &Outcome) {
        if outcome.reason().map(|it| it.code) == Some(ReasonCode::Latency) {
            self.delay += stalls;
        }
    }

    /// Makes a failure inconclusive, and a slow pass up, if the delay may have caused it.
    pub(crate) fn discard_if_delayed(self, checked: &mut CheckOutput, duration: Duration) {
        use ReasonCode::{DnsFailure, Latency, OauthToken, PingLoss, Timeout};
        let delay = self.delay.min(DELAY_MAX);
        if let Outcome::Down(reason) | Outcome::Degraded(reason) = &checked.outcome
            && [Timeout, Latency, PingLoss, DnsFailure, OauthToken].contains(&reason.code)
            && delay * DELAY_SHARE_DIVISOR > duration
        {
            checked.excuse_slowness();
            if checked.is_slowness_excused {
                return;
            }
            let delay = duration::rounded(delay);
            let text = format!("CPU saturation on the agent delayed the check by up to {delay}");
            checked.outcome = Outcome::Inconclusive(Reason::new(ReasonCode::AgentOverload, text));
        }
    }
}

//! Saturation on a manual clock, which a check advances to simulate work.

use std::pin::pin;
use std::thread;

use futures_util::FutureExt;
use parking_lot::Mutex;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::schedule::Pace;
use vigilmon_model::time::Time;
use vigilmon_runtime::clock::Clock;

use super::*;
use crate::probe::CheckOutput;
use crate::time::AgentClock;

#[derive(Default)]
struct ManualClock(Mutex<Duration>);

impl Clock for ManualClock {
    fn now(&self) -> Time {
        Time::EPOCH
    }

    fn monotonic(&self) -> Duration {
        *self.0.lock()
    }
}

struct Fixture {
    clock: Arc<ManualClock>,
    balancer: Balancer,
}

impl Fixture {
    fn new(threads: usize, workers: usize) -> Self {
        let runtime = Arc::new(Load::new(threads, SharedPace::default()));
        Self {
            clock: Arc::default(),
            balancer: Balancer::new(Threads { runtime, workers }),
        }
    }

    /// Runs a check every 100 ms that occupies a thread for `percent` of that time.
    fn run(&mut self, percent: u64, millis: u64) {
        let clock = AgentClock::start(self.clock.clone());
        let advance = |millis| *self.clock.0.lock() += Duration::from_millis(millis);
        for _ in 0..millis / 100 {
            let (_, load) = self.balancer.select(clock.monotonic());
            let check = pin!(async { advance(percent) });
            let ((), time) = load.measure(&clock, check).now_or_never().unwrap();
            self.balancer.record(time);
            advance(100 - percent);
        }
    }

    async fn uses_workers(&mut self) -> bool {
        let (runtime, _) = self.balancer.select(self.clock.monotonic());
        let runtime = runtime.cloned().unwrap_or_else(Handle::current);
        let check = runtime.spawn(async { thread::current().id() });
        check.await.unwrap() != thread::current().id()
    }

    /// Whether a failure counts if other checks caused this load while its check was waiting.
    async fn is_down(&mut self, code: ReasonCode, percent: u64, millis: u64) -> bool {
        let clock = AgentClock::start(self.clock.clone());
        let (_, load) = self.balancer.select(clock.monotonic());
        let (respond, response) = tokio::sync::oneshot::channel();
        let check = pin!(response);
        let mut check = pin!(load.measure(&clock, check));
        for _ in 0..millis / 200 {
            assert!(check.as_mut().now_or_never().is_none());
            self.run(percent, 200);
        }
        respond.send(Outcome::Down(Reason::new(code, ""))).unwrap();
        let (outcome, time) = check.await;
        let mut checked = CheckOutput::bare(outcome.unwrap());
        time.discard_if_delayed(&mut checked, Duration::from_millis(millis));
        checked.outcome.is_down()
    }
}

#[tokio::test]
async fn workers_start_at_saturation_and_are_used_until_the_load_falls() {
    let mut fixture = Fixture::new(1, 2);
    fixture.run(70, 60_000);
    assert!(fixture.balancer.workers.is_none());
    fixture.run(100, 300);
    assert!(fixture.uses_workers().await);
    fixture.run(60, 60_000);
    assert!(fixture.uses_workers().await);
    fixture.run(40, 20_000);
    assert!(!fixture.uses_workers().await);
    fixture.run(100, 300);
    assert!(fixture.uses_workers().await);
}

#[tokio::test]
async fn late_timers_limit_starts_and_workers_start_once_checks_wait() {
    let mut fixture = Fixture::new(1, 2);
    fixture.run(10, 60_000);
    let (clock, pace) = (
        AgentClock::start(fixture.clock.clone()),
        fixture.balancer.pace().clone(),
    );
    let now = clock.monotonic();
    let (_, load) = fixture.balancer.select(now);
    pace.lock().record_late_timer(now - Duration::from_secs(1));
    load.measure(&clock, pin!(async { record_late_timer() }))
        .await;
    assert_eq!(pace.lock().allowance(now), 2);
    assert!(!fixture.uses_workers().await);
    pace.lock().record_starts(2, now);
    assert!(fixture.uses_workers().await);
}

#[tokio::test]
async fn a_throttled_agent_starts_no_workers() {
    let mut fixture = Fixture::new(1, 2);
    let (now, pace) = (fixture.clock.monotonic(), fixture.balancer.pace().clone());
    for period in 1..=500 {
        let due = now + Duration::from_millis(100) * period;
        pace.lock()
            .record_wakeup(due, due + Duration::from_millis(95));
        pace.lock().record_cost(Duration::from_millis(5), 1);
    }
    let later = now + Duration::from_secs(1);
    pace.lock().record_late_timer(now);
    pace.lock().record_late_timer(later);
    pace.lock().record_starts(1000, later);
    assert_eq!(pace.lock().allowance(now), 0);
    assert!(!fixture.uses_workers().await);
}

#[tokio::test]
async fn an_agent_with_one_cpu_starts_no_workers() {
    let mut fixture = Fixture::new(1, 1);
    fixture.run(100, 60_000);
    assert!(fixture.balancer.workers.is_none());
}

#[tokio::test]
async fn saturation_discards_only_the_failures_that_it_may_have_caused() {
    use ReasonCode::{HttpStatus, Latency, Timeout};
    for case @ (threads, percent, code, millis, is_down) in [
        (1, 100, Latency, 200, false),
        (1, 100, Timeout, 5000, false),
        (1, 100, Timeout, 10_000, true),
        (1, 100, HttpStatus, 200, true),
        (1, 70, Latency, 200, true),
        (1, 70, Timeout, 5000, true),
        (2, 100, Timeout, 5000, true),
    ] {
        let mut fixture = Fixture::new(threads, 0);
        let counts = fixture.is_down(code, percent, millis).await;
        assert_eq!(counts, is_down, "{case:?}");
    }
}

#[tokio::test]
async fn only_the_time_since_a_wakeup_is_a_delay() {
    for waited in [0, 300] {
        let mut fixture = Fixture::new(1, 0);
        fixture.run(100, 2000);
        let clock = AgentClock::start(fixture.clock.clone());
        let (_, load) = fixture.balancer.select(clock.monotonic());
        let (respond, response) = tokio::sync::oneshot::channel();
        let check = pin!(response);
        let mut check = pin!(load.measure(&clock, check));
        assert!(check.as_mut().now_or_never().is_none());
        fixture.run(100, 2000);
        respond.send(()).unwrap();
        fixture.run(100, waited);
        assert_eq!(check.await.1.delay, Duration::from_millis(waited));
    }
}

/// Whether a failure after 700 ms counts at this monotonic time.
fn counts(code: ReasonCode, pace: &Pace, now: Duration) -> bool {
    let mut time = ThreadTime::default();
    let mut checked = CheckOutput::bare(Outcome::Down(Reason::new(code, "")));
    time.add_stalls(pace.recent_stalls(now), &checked.outcome);
    time.discard_if_delayed(&mut checked, Duration::from_millis(700));
    checked.outcome.is_down()
}

#[test]
fn a_delay_makes_a_slow_pass_up_and_an_exceeded_latency_limit_inconclusive() {
    let slow = || Reason::new(ReasonCode::Latency, "");
    let after = |delay: u64, outcome| {
        let mut checked = CheckOutput::bare(outcome);
        let delay = Duration::from_millis(delay);
        let time = ThreadTime {
            delay,
            ..ThreadTime::default()
        };
        time.discard_if_delayed(&mut checked, Duration::from_secs(1));
        (checked.outcome.kind().as_str(), checked.is_slowness_excused)
    };
    assert_eq!(after(100, Outcome::Degraded(slow())), ("degraded", false));
    assert_eq!(after(300, Outcome::Degraded(slow())), ("up", true));
    assert_eq!(after(300, Outcome::Down(slow())), ("inconclusive", false));
}

#[test]
fn a_slow_response_is_inconclusive_only_while_the_process_is_throttled() {
    let (millis, mut pace) = (Duration::from_millis, Pace::default());
    (1..=5000).for_each(|n| pace.record_wakeup(millis(2 * n - 2), millis(2 * n)));
    assert!(counts(ReasonCode::Latency, &pace, millis(10_000)));
    // The runner observes only half of every other period.
    (51..=100).for_each(|n| pace.record_wakeup(millis(200 * n - 50), millis(200 * n)));
    assert!(!counts(ReasonCode::Latency, &pace, millis(20_500)));
    assert!(counts(ReasonCode::Timeout, &pace, millis(20_500)));
    assert!(counts(ReasonCode::Latency, &pace, millis(30_000)));
}

#[test]
fn a_slow_response_counts_again_soon_after_a_suspension() {
    let (secs, mut pace) = (Duration::from_secs, Pace::default());
    pace.record_wakeup(secs(1), secs(3600));
    assert!(!counts(ReasonCode::Latency, &pace, secs(3601)));
    assert!(counts(ReasonCode::Latency, &pace, secs(3615)));
    assert!(counts(ReasonCode::Latency, &pace, secs(100_000_000)));
}

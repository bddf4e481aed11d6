//! The current response time, and what enters the recent history.

use super::*;
use crate::recent_history::SegmentState::{Degraded, Down, Failing, NoData, Paused, Up};
use crate::recent_history::{RecentHistory, SEGMENTS, SegmentState};

struct Recorded {
    world: World,
    history: RecentHistory,
}

impl Recorded {
    fn new(world: World) -> Self {
        let history = RecentHistory::new(secs(30), world.now);
        let mut recorded = Self { world, history };
        recorded.update(None);
        recorded
    }

    fn update(&mut self, result: Option<&CheckResult>) {
        let World { state, now, .. } = &self.world;
        let response_time = state.readings(*now).response_time;
        state.update_history(&mut self.history, result, response_time, *now);
    }

    fn check(&mut self, region: usize, outcome: &Outcome, age: u64) {
        let started = self.world.now - secs(age);
        let (agent, run) = (agent(region, 0), Run::Slot(started));
        let result = self.world.result(agent, started, run, outcome);
        self.world.on(Input::Result(&result)).unwrap();
        self.update(Some(&result));
    }

    /// Checks from all regions in the next interval.
    fn round(&mut self, outcomes: [Outcome; 3]) {
        self.world.advance(secs(30));
        for (region, outcome) in outcomes.iter().enumerate() {
            self.check(region, outcome, 0);
        }
    }

    fn last(&self, count: usize) -> Vec<SegmentState> {
        let segments = self.history.segments(self.world.now);
        let last = &segments[SEGMENTS - count..];
        last.iter().map(|it| it.state).collect()
    }
}

#[test]
fn the_response_time_is_the_median_of_the_passing_regions() {
    let mut world = World::without_results(monitor(3));
    let millis = |world: &World| {
        let time = world.state.readings(world.now).response_time;
        time.map(|time| time.as_millis())
    };
    assert_eq!(millis(&world), None);
    for (region, duration) in [900, 10, 30].into_iter().enumerate() {
        world.duration = Duration::from_millis(duration);
        world.report(region, &Outcome::Up);
    }
    assert_eq!(millis(&world), Some(30));
    world.advance(secs(30));
    world.report(0, &down());
    assert_eq!(millis(&world), Some(20));
    world.report(1, &down());
    assert_eq!((world.status(), millis(&world)), (Status::Down, None));
}

#[test]
fn a_single_bad_check_is_visible_even_if_it_changes_no_vote() {
    let mut tolerant = monitor(3);
    tolerant.spec.failures = NonZeroU8::new(3).unwrap();
    let mut recorded = Recorded::new(World::up(tolerant));
    recorded.round([down(), Outcome::Up, Outcome::Up]);
    recorded.round([Outcome::Up, inconclusive(), Outcome::Up]);
    recorded.round([Outcome::Up, Outcome::Up, degraded()]);
    assert_eq!(recorded.world.status(), Status::Up);
    assert_eq!(recorded.last(4), [Up, Failing, Up, Degraded]);
    recorded.check(1, &down(), 90);
    assert_eq!(recorded.last(4), [Failing, Failing, Up, Degraded]);
}

#[test]
fn an_outage_lists_its_regions_and_a_pause_ignores_results() {
    let mut recorded = Recorded::new(World::up(monitor(3)));
    recorded.round([down(), down(), Outcome::Up]);
    let segment = recorded.history.segments(recorded.world.now).pop().unwrap();
    let causes = segment.causes.as_slice();
    let regions: Vec<_> = causes.iter().map(|it| it.region.clone()).collect();
    assert_eq!(regions, [region(0), region(1)]);
    assert_eq!(causes[0].reason.as_deref(), Some("503 Service Unavailable"));
    recorded.world.save(|monitor| monitor.paused = true);
    recorded.update(None);
    recorded.round([down(), down(), down()]);
    assert_eq!(recorded.last(3), [Up, Down, Paused]);
}

#[test]
fn a_passed_check_without_a_quorum_is_no_data() {
    let mut recorded = Recorded::new(World::without_results(monitor(3)));
    recorded.check(0, &Outcome::Up, 0);
    assert_eq!(recorded.last(1), [NoData]);
    recorded.check(1, &Outcome::Up, 0);
    assert_eq!(recorded.last(1), [Up]);
}

#[test]
fn a_declined_local_name_is_no_failure_in_the_history() {
    let mut monitor = monitor(3);
    monitor.spec.kind = kind("http://nas.lan");
    let missing = Outcome::Down(Reason::new(ReasonCode::DnsNxdomain, "does not exist"));
    let mut recorded = Recorded::new(World::without_results(monitor));
    for _ in 0..2 {
        recorded.round([Outcome::Up, missing.clone(), missing.clone()]);
    }
    assert_eq!(recorded.last(1), [Up]);
}

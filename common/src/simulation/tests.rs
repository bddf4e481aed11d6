use std::num::NonZeroU8;

use vigilmon_model::id::{IncidentId, MonitorId, ProjectId};
use vigilmon_model::monitor::draft::HttpDraft;
use vigilmon_model::monitor::{MonitorDraft, Severity, ValidationContext};
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::quorum::Policy;
use vigilmon_model::result::{Phases, Run};

use super::*;
use crate::incident::{Resolution, Scope, Subject, SystemDetails};
use crate::notify::testkit::{route, routing};

const REGIONS: [&str; 3] = ["ap", "eu", "us"];
const DAY: u64 = 86_400;

/// Seconds since the monitor was created, at midnight.
fn at(seconds: u64) -> Time {
    Time::from_secs(1_772_323_200) + Duration::from_secs(seconds)
}

fn region(index: u8) -> Region {
    Region::parse(REGIONS[usize::from(index) % 3]).unwrap()
}

/// The history of a monitor with a 10 s interval. Agent `n` is in region `n % 3`, and checks `n`
/// seconds into each interval.
struct History {
    monitor: Monitor,
    results: Vec<RecordedResult>,
    assignments: Vec<Assignment>,
    incidents: Vec<Arc<Incident>>,
    routing: Routing,
    constants: Constants,
    until: u64,
}

impl History {
    fn new(until: u64, is_down: impl Fn(u8, u64) -> bool) -> Self {
        Self::with_agents(3, until, is_down)
    }

    fn with_agents(agents: u8, until: u64, is_down: impl Fn(u8, u64) -> bool) -> Self {
        let http = HttpDraft {
            url: Some("https://api.example.com/".to_owned()),
            ..HttpDraft::default()
        };
        let draft = MonitorDraft {
            name: Some("api".to_owned()),
            kind: Some(http.into()),
            every: Some(Duration::from_secs(10)),
            regions: Some(REGIONS.map(str::to_owned).into()),
            ..MonitorDraft::default()
        };
        let spec = draft.check(&ValidationContext::default()).unwrap();
        let monitor = Monitor::new(MonitorId::from_bytes([7; 16]), spec, at(0));
        let check_hash = monitor.spec.check_hash();
        let mut results = Vec::new();
        for agent in 0..agents {
            for second in (u64::from(agent)..until).step_by(10) {
                let outcome = match is_down(agent, second) {
                    true => Outcome::Down(Reason::new(ReasonCode::TcpRefused, "refused")),
                    false => Outcome::Up,
                };
                results.push(RecordedResult {
                    region: region(agent),
                    backfilled: false,
                    result: CheckResult {
                        monitor: monitor.id,
                        agent: AgentId::from_bytes([agent; 16]),
                        run: Run::Slot(at(second)),
                        check_hash,
                        started: at(second),
                        duration: Duration::ZERO,
                        lateness: Duration::ZERO,
                        outcome,
                        phases: Phases::default(),
                        observation: None,
                        certificate: None,
                        trace: None,
                    },
                });
            }
        }
        Self {
            monitor,
            results,
            assignments: Vec::new(),
            incidents: Vec::new(),
            routing: Routing::default(),
            constants: Constants::default(),
            until,
        }
    }

    fn between(&mut self, from: u64, to: u64) -> impl Iterator<Item = &mut RecordedResult> {
        let all = self.results.iter_mut();
        all.filter(move |one| (at(from)..at(to)).contains(&one.result.started))
    }

    fn assign(&mut self, agent: u8, from: u64, until: Option<u64>) {
        self.assignments.push(Assignment {
            agent: AgentId::from_bytes([agent; 16]),
            region: region(agent),
            interval: self.monitor.spec.interval,
            from: at(from),
            until: until.map(at),
        });
    }

    fn simulate_since(&self, from: Time, propose: impl FnOnce(&mut MonitorSpec)) -> Report {
        let mut proposed = self.monitor.spec.clone();
        propose(&mut proposed);
        let mut simulation = Simulation::new(Scenario {
            monitor: &self.monitor,
            proposed,
            period: Span {
                from,
                to: at(self.until),
            },
            retained_since: at(0) - PERIOD_DEFAULT,
            assignments: &self.assignments,
            incidents: &self.incidents,
            routing: &self.routing,
            constants: Arc::new(self.constants),
        });
        while let Some(Span { from, to }) = simulation.next_batch() {
            let all = self.results.iter().rev();
            let batch = all.filter(|one| (from..to).contains(&one.result.started));
            simulation.replay(batch.cloned().collect());
        }
        simulation.finish()
    }

    fn simulate(&self, propose: impl FnOnce(&mut MonitorSpec)) -> Report {
        self.simulate_since(at(0), propose)
    }

    fn current(&self) -> Vec<Seen> {
        seen(&self.simulate(|_| {}).current)
    }
}

/// An incident's scope, start, decision and end.
type Seen = (Scope, u64, u64, Option<u64>);

fn seen(outcome: &PolicyOutcome) -> Vec<Seen> {
    let second = |time: Time| time.since(at(0)).as_secs();
    let describe = |one: &SimulatedIncident| {
        let (start, decision) = (second(one.started_at), second(one.decided_at));
        (one.scope, start, decision, one.ended_at.map(second))
    };
    outcome.incidents.iter().map(describe).collect()
}

#[test]
fn more_failures_are_decided_by_scheduled_checks_and_skip_short_outages() {
    let history = History::new(2000, |_, t| {
        (100..120).contains(&t) || (900..1000).contains(&t)
    });
    let report = history.simulate(|spec| spec.failures = NonZeroU8::new(3).unwrap());
    let short = (Scope::Global, 100, 101, Some(120));
    let long = |decided| (Scope::Global, 900, decided, Some(1000));
    assert_eq!(seen(&report.current), [short, long(901)]);
    assert_eq!(seen(&report.proposed), [long(921)]);
    assert_eq!(
        report.comparison(),
        "Incidents 2 → 1, notifications 4 → 2, mean delay 1s → 21s."
    );
    let notes = report.notes().concat();
    for note in ["upper bounds", "short outages", "assume one channel"] {
        assert!(notes.contains(note), "{notes}");
    }
}

#[test]
fn a_smaller_quorum_or_delay_finds_the_incidents_that_it_would_have_opened() {
    let history = History::new(600, |agent, t| agent == 0 && (100..200).contains(&t));
    assert_eq!(history.current(), []);
    let any = history.simulate(|spec| spec.quorum = Policy::Any).proposed;
    assert_eq!(seen(&any), [(Scope::Global, 100, 110, Some(200))]);
    let sooner = history.simulate(|spec| spec.regional_after = Duration::from_secs(30));
    assert_eq!(
        seen(&sooner.proposed),
        [(Scope::Regional, 100, 130, Some(200))]
    );
    assert_eq!(sooner.proposed.notifications, 0);
}

#[test]
fn a_narrowed_incident_is_replaced_unless_its_channel_receives_regional_incidents() {
    // All regions fail for 90 seconds, and one for another 14 minutes.
    let mut history = History::new(1030, |agent, t| t >= 100 && (agent == 0 || t < 190));
    let mut simulate = |routes| {
        history.routing = routing(&[1], routes);
        let incidents = history.simulate(|_| {}).current.incidents;
        let describe =
            |it: &SimulatedIncident| (it.was_global, it.ended_at.is_some(), it.notifications);
        incidents.iter().map(describe).collect::<Vec<_>>()
    };
    // The channel is notified of the opening, the narrowing and the resolution.
    let (resolved, regional) = ((true, true, 3), (false, false, 0));
    assert_eq!(simulate(Vec::new()), [resolved, regional]);

    let mut both_scopes = route(1, &[1]);
    both_scopes.scopes = vec![Scope::Global, Scope::Regional];
    let still_open = (true, false, 2);
    assert_eq!(simulate(vec![both_scopes]), [still_open]);
}

#[test]
fn a_region_with_two_agents_is_down_only_if_both_fail() {
    let outage = |failing: u8| {
        History::with_agents(6, 300, move |agent, t| agent < failing && t >= 100).current()
    };
    assert_eq!(outage(3), []);
    assert_eq!(outage(6), [(Scope::Global, 100, 104, None)]);
}

#[test]
fn an_incident_that_is_open_at_the_start_keeps_its_start_but_not_its_notification() {
    let history = History::new(2000, |_, t| {
        (100..200).contains(&t) || (900..1500).contains(&t)
    });
    let report = history.simulate_since(at(1000), |_| {});
    assert_eq!(
        seen(&report.current),
        [(Scope::Global, 900, 901, Some(1500))]
    );
    assert_eq!((report.period.from, report.is_shortened), (at(1000), false));
    assert_eq!(
        report.comparison(),
        "No difference: 1 incident and 1 notification with either policy."
    );
}

#[test]
fn the_period_starts_at_the_first_stored_result() {
    let mut history = History::new(600, |_, _| false);
    history.results.retain(|one| one.result.started >= at(300));
    let report = history.simulate_since(Time::EPOCH, |_| {});
    assert_eq!((report.period.from, report.results), (at(300), 90));
    assert!(report.notes()[0].contains("first stored result"));
    history.results.clear();
    assert!(history.simulate(|_| {}).notes()[0].starts_with("No check results"));
}

#[test]
fn results_are_applied_when_their_checks_end_even_in_the_next_batch() {
    let first_batch = 13 * 3600;
    let end = at(2 * first_batch).floor(Duration::from_secs(first_batch));
    let start = end.since(at(0)).as_secs() - 10;
    let mut history = History::new(start + 100, |_, t| t >= start);
    for one in history.between(start, start + 100) {
        one.result.duration = Duration::from_millis(9500);
    }
    assert_eq!(
        history.current(),
        [(Scope::Global, start, start + 10, None)]
    );
}

#[test]
fn backfilled_results_open_no_incident_but_date_an_ongoing_one() {
    let mut history = History::new(2000, |_, t| {
        (200..300).contains(&t) || (900..1200).contains(&t)
    });
    history
        .between(100, 1000)
        .for_each(|one| one.backfilled = true);
    assert_eq!(history.current(), [(Scope::Global, 900, 1001, Some(1200))]);
}

#[test]
fn inconclusive_results_are_no_failures() {
    let mut history = History::new(600, |_, _| false);
    for one in history.between(100, 500) {
        one.result.outcome = Outcome::Inconclusive(Reason::new(ReasonCode::AgentBlind, "blind"));
    }
    assert_eq!(history.current(), []);
}

#[test]
fn results_from_before_an_edit_of_the_check_count_until_the_edit() {
    let mut history = History::new(900, |_, t| {
        (100..200).contains(&t) || (480..520).contains(&t)
    });
    history.monitor.spec.failures = NonZeroU8::new(3).unwrap();
    history
        .between(0, 500)
        .for_each(|one| one.result.check_hash = CheckHash(1));
    // The edit splits the four failures of the second outage.
    assert_eq!(history.current(), [(Scope::Global, 100, 121, Some(200))]);
}

#[test]
fn a_pause_ends_the_open_incident() {
    let mut history = History::new(900, |_, t| (100..600).contains(&t));
    history
        .results
        .retain(|one| !(at(205)..at(500)).contains(&one.result.started));
    history.monitor.updated_at = at(500);
    for agent in 0..3 {
        history.assign(agent, 0, Some(205));
        history.assign(agent, 500, None);
    }
    let before = (Scope::Global, 100, 101, Some(205));
    let after = (Scope::Global, 500, 511, Some(600));
    assert_eq!(history.current(), [before, after]);
}

#[test]
fn the_quorum_applies_to_the_regions_that_the_monitor_had_at_the_time() {
    let mut history = History::new(900, |agent, t| {
        agent == 0 && (100..200).contains(&(t % 500))
    });
    let is_assigned =
        |one: &RecordedResult| one.region == region(0) || one.result.started >= at(400);
    history.results.retain(is_assigned);
    history.monitor.updated_at = at(400);
    for (agent, from) in [(0, 0), (1, 400), (2, 400)] {
        history.assign(agent, from, None);
    }
    let report = history.simulate(|spec| spec.quorum = "3".parse().unwrap());
    for outcome in [report.current, report.proposed] {
        assert_eq!(seen(&outcome), [(Scope::Global, 100, 110, Some(200))]);
    }
}

#[test]
fn a_quarantined_region_opens_no_regional_incident() {
    let mut history = History::new(2000, |agent, t| agent == 0 && (100..900).contains(&t));
    assert_eq!(history.current(), [(Scope::Regional, 100, 400, Some(900))]);
    let subject = Subject::System(SystemDetails {
        resource: region(0).to_string(),
        summary: String::new(),
        affected: Vec::new(),
        project: ProjectId::DEFAULT,
    });
    let id = IncidentId::from_bytes([1; 16]);
    let reason = Reason::new(ReasonCode::RegionQuarantined, "quarantined");
    let (scope, severity) = (Scope::System, Severity::Critical);
    let mut quarantine = Incident::new(id, scope, severity, subject, reason, at(100), at(130));
    quarantine.affected_regions = vec![region(0)];
    quarantine.end(Resolution::Recovered, at(1200), at(1200));
    history.incidents.push(Arc::new(quarantine));
    assert_eq!(history.current(), []);
}

#[test]
fn only_the_latest_incidents_are_listed_but_all_are_counted() {
    let mut history = History::new(DAY / 2, |_, t| t % 40 >= 20);
    history.constants.flap_hold = Duration::ZERO;
    let outcome = history.simulate(|_| {}).current;
    assert_eq!(
        (outcome.incident_count, outcome.notifications),
        (1080, 2159)
    );
    assert_eq!(outcome.incidents.len(), INCIDENTS_MAX);
    assert_eq!(outcome.incidents.back().unwrap().ended_at, None);
}

#[test]
fn deadlines_between_the_same_two_checks_are_reported_as_different() {
    let mut history = History::new(600, |_, t| (100..300).contains(&t));
    history.monitor.spec.down_after = Duration::from_secs(26);
    for (seconds, shift) in [(24, "2s earlier"), (27, "1s later")] {
        let report = history.simulate(|it| it.down_after = Duration::from_secs(seconds));
        assert_eq!(seen(&report.current), seen(&report.proposed));
        assert_eq!(
            report.comparison(),
            format!(
                "1 incident and 2 notifications with either policy, but the proposed policy alerts \
                 up to {shift}."
            )
        );
        assert!(
            report
                .notes()
                .iter()
                .any(|it| it.contains("proposed deadline"))
        );
    }
}

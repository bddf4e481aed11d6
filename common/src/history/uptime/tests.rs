//! Uptime calculation, including a comparison of random histories with a per-second reference
//! model.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use proptest::prelude::*;
use vigilmon_model::monitor::Severity;
use vigilmon_model::outcome::{Reason, ReasonCode};

use super::*;
use crate::incident::{
    ActionKind, Incident, IncidentLog, MonitorDetails, Resolution, Scope, Subject, SystemDetails,
    TransitionKind,
};

mod components;
mod jumps;
mod windows;

use windows::{WindowEvent, Windows, window_event};

const ID: MonitorId = MonitorId::from_bytes([1; 16]);
/// The first second: 85 s before European clocks go forward, on 2026-03-29 at 01:00 UTC.
const BEGIN: u64 = 1_774_746_000 - CLOCK_CHANGE;
const CLOCK_CHANGE: u64 = 85;

fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

fn at(second: u64) -> Time {
    Time::EPOCH + secs(BEGIN + second)
}

fn incident(scope: Scope, number: u64, started: Time, now: Time) -> Incident {
    let mut id = [0; 16];
    id[..8].copy_from_slice(&number.to_be_bytes());
    Incident::new(
        IncidentId::from_bytes(id),
        scope,
        Severity::Critical,
        Subject::Monitor(MonitorDetails {
            id: ID,
            name: "api".to_owned(),
            kind: "http".to_owned(),
            target: String::new(),
            invert: false,
            labels: BTreeMap::new(),
            project: Default::default(),
            annotations: Default::default(),
        }),
        Reason::new(ReasonCode::HttpStatus, "503"),
        started,
        now,
    )
}

/// The outages of an incident, in seconds since `BEGIN`.
fn spans(incident: &Incident) -> Vec<(i64, Option<i64>)> {
    let second = |time: Time| (time.as_millis() - at(0).as_millis()) / 1000;
    let outages = outages(incident).into_iter();
    outages
        .map(|one| (second(one.from), one.to.map(second)))
        .collect()
}

#[test]
fn a_monitor_whose_commit_spanned_a_mark_is_unevaluated_since_its_creation() {
    let mut log = UptimeLog::default();
    let marks = log.marks(&HashMap::new(), at(85));
    log.marked(&marks, &HashMap::new(), at(85));
    for (since, expected) in [(82, 82), (90, 90), (20, 85)] {
        let mark = log.change(ID, Evaluable::NotSince(at(since)), at(100));
        assert_eq!(mark.unwrap().from, at(expected));
    }
}

#[test]
fn only_the_global_periods_of_an_incident_are_downtime() {
    let mut log = IncidentLog::default();
    log.begin(incident(Scope::Regional, 1, at(10), at(310)), None, at(310));
    assert_eq!(spans(log.open.as_ref().unwrap()), []);
    log.rescoped(TransitionKind::Widened, at(400), None, at(405));
    log.act(
        "ann".to_owned(),
        ActionKind::Acknowledge(String::new()),
        at(410),
    );
    assert_eq!(spans(log.open.as_ref().unwrap()), [(400, None)]);
    log.rescoped(TransitionKind::Narrowed, at(500), None, at(560));
    log.rescoped(TransitionKind::Widened, at(700), None, at(701));
    let closed = log.close(
        Resolution::Recovered,
        at(800),
        Default::default(),
        None,
        at(805),
    );
    let mut closed = *closed.unwrap();
    assert_eq!(spans(&closed), [(400, Some(500)), (700, Some(800))]);

    for transition in &mut closed.transitions {
        transition.since = None;
    }
    let known = [(405, Some(500)), (701, Some(800))];
    assert_eq!(
        spans(&closed),
        known,
        "transitions stored without `since` are supported"
    );
}

#[test]
fn a_system_incident_is_no_outage() {
    let mut system = incident(Scope::Global, 1, at(0), at(0));
    system.subject = Subject::System(SystemDetails {
        resource: "us-east".to_owned(),
        summary: String::new(),
        affected: Vec::new(),
        project: Default::default(),
    });
    system.add(TransitionKind::Opened, Default::default(), None, at(0));
    assert_eq!(spans(&system), []);
}

#[test]
fn without_marks_there_is_no_uptime_but_incidents_are_counted() {
    let mut incidents = IncidentLog::default();
    incidents.begin(incident(Scope::Global, 1, at(0), at(5)), None, at(5));
    let mut log = UptimeLog::default();
    log.incident(incidents.open.as_ref().unwrap());
    let span = Span {
        from: at(0),
        to: at(3600),
    };
    let [uptime] = log.at(at(3600)).of(ID, at(0), Evaluable::Yes, [span]);
    assert_eq!((uptime.uptime(), uptime.outages), (None, 1));
    assert_eq!(uptime.coverage().unwrap().to_string(), "0.00%");
}

#[test]
fn an_outage_of_a_monitor_added_while_marks_are_stored_is_kept() {
    let mut log = UptimeLog::default();
    let nothing = HashMap::new();
    let marks = log.marks(&nothing, at(0));
    let mut incidents = IncidentLog::default();
    incidents.begin(incident(Scope::Global, 1, at(0), at(0)), None, at(0));
    log.incident(incidents.open.as_ref().unwrap());
    log.marked(&marks, &nothing, at(0));
    let span = Span {
        from: at(0),
        to: at(30),
    };
    let [uptime] = log.at(at(30)).of(ID, at(0), Evaluable::Yes, [span]);
    assert_eq!((uptime.down, uptime.outages), (span.length(), 1));
}

#[test]
fn a_monitor_that_was_never_evaluated_has_no_uptime() {
    let mut log = UptimeLog::default();
    let nothing = HashMap::new();
    log.marked(&log.marks(&nothing, at(0)), &nothing, at(0));
    let new = HashMap::from([(ID, Evaluable::NotSince(at(7)))]);
    for second in [8, 50, 110, 200] {
        let span = Span {
            from: at(0),
            to: at(second),
        };
        let [uptime] = log.at(at(second)).of(ID, at(7), new[&ID], [span]);
        assert_eq!((uptime.span.from, uptime.uptime()), (at(7), None));
        log.marked(&log.marks(&new, at(second)), &new, at(second));
    }
}

#[test]
fn the_time_between_creation_and_the_first_status_is_not_observed() {
    let figure = |unknown_after: Duration| {
        let mut log = UptimeLog::default();
        let nothing = HashMap::new();
        log.marked(&log.marks(&nothing, at(0)), &nothing, at(0));
        let span = Span {
            from: at(0),
            to: at(20),
        };
        let evaluable = Evaluable::NotSince(at(7) + unknown_after);
        let [uptime] = log.at(at(20)).of(ID, at(7), evaluable, [span]);
        uptime.uptime()
    };
    assert_eq!(figure(Duration::from_millis(2)), None);
    assert_eq!(figure(Duration::from_millis(900)), None);
    assert!(figure(secs(5)).is_some(), "it was up for five seconds");
}

#[test]
fn a_new_monitor_has_no_uptime_in_the_millisecond_of_its_first_status() {
    let mut log = UptimeLog::default();
    let nothing = HashMap::new();
    log.marked(&log.marks(&nothing, at(0)), &nothing, at(0));
    let now = at(7) + Duration::from_millis(2);
    let span = Span {
        from: at(0),
        to: now,
    };
    let [uptime] = log.at(now).of(ID, at(7), Evaluable::NotSince(now), [span]);
    assert_eq!(uptime.uptime(), None);
}

#[test]
fn only_an_outage_that_reaches_the_last_mark_ends_an_unevaluated_period_early() {
    for (outage_end, expected) in [(Some(105), 600), (Some(620), 100), (None, 100)] {
        let paused = HashMap::from([(ID, Evaluable::NotSince(at(0)))]);
        let mut log = UptimeLog::default();
        for second in [10, 600] {
            log.marked(&log.marks(&paused, at(second)), &paused, at(second));
        }
        let mut outage = incident(Scope::Global, 1, at(100), at(103));
        outage.add(TransitionKind::Opened, Default::default(), None, at(103));
        outage.ended_at = outage_end.map(at);
        log.incident(&outage);
        let mark = log.change(ID, Evaluable::Yes, at(630)).unwrap();
        assert_eq!(mark.to, Some(at(expected)), "{outage_end:?}");
    }
}

#[test]
fn paused_monitors_are_marked_only_once() {
    let id = |n: u16| {
        let mut bytes = [0; 16];
        bytes[..2].copy_from_slice(&n.to_be_bytes());
        MonitorId::from_bytes(bytes)
    };
    let mut all: HashMap<_, _> = (0..10_000)
        .map(|n| (id(n), Evaluable::NotSince(at(0))))
        .collect();
    let mut log = UptimeLog::default();
    let mut mark = |all: &HashMap<_, _>, second| {
        let marks = log.marks(all, at(second));
        log.marked(&marks, all, at(second));
        (marks.len(), log.histories.len())
    };
    assert_eq!(mark(&all, 10), (10_001, 10_000));
    assert_eq!(mark(&all, 70), (1, 10_000));
    all.retain(|one, _| *one == id(7));
    assert_eq!(
        mark(&all, 130),
        (10_000, 1),
        "histories of removed monitors are dropped"
    );
    assert_eq!(mark(&all, 190), (1, 1));
}

/// An event that affects a monitor or its coordinator.
#[derive(Clone, Debug)]
enum Event {
    /// Advances time by this many seconds.
    Pass(u64),
    /// Sets whether the monitor can be evaluated.
    Evaluate(bool),
    /// Opens a global (`true`) or regional incident that started this many seconds ago.
    Open(bool, u64),
    /// The incident widens or narrows.
    Rescope(u64),
    Close(u64),
    /// The seconds that the coordinator is down, and the seconds that it then waits for its agents.
    Restart(u64, u64),
    Window(WindowEvent),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        8 => prop_oneof![1..90_u64, 1..900_u64].prop_map(Event::Pass),
        2 => any::<bool>().prop_map(Event::Evaluate),
        3 => (prop::bool::weighted(0.7), 0..20_u64).prop_map(|(global, ago)| Event::Open(global, ago)),
        2 => (0..70_u64).prop_map(Event::Rescope),
        3 => (0..20_u64).prop_map(Event::Close),
        2 => (prop_oneof![0..20_u64, 20..400_u64], 0..90_u64)
            .prop_map(|(away, waits)| Event::Restart(away, waits)),
        5 => window_event().prop_map(Event::Window),
    ]
}

/// The uptime log and the reference model, driven by the same events.
#[derive(Default)]
struct World {
    log: UptimeLog,
    windows: Windows,
    stored: Vec<UptimeMark>,
    incidents: IncidentLog,
    /// Resolved incidents that are still in the state store.
    closed: Vec<Incident>,
    now: u64,
    evaluable: bool,
    unevaluated_since: u64,
    /// The number of coordinator restarts.
    starts: u32,
    marks_from: u64,
    marked_minute: Option<u64>,

    /// The time of each mark, and the value of `starts` at that time.
    marks: Vec<(u64, u32)>,
    /// The periods in which the monitor could not be evaluated. The last one may be open.
    unevaluated_periods: Vec<(u64, Option<u64>)>,
    down: Vec<(u64, Option<u64>)>,
    /// When each of `down` was detected.
    detected: Vec<u64>,
    /// When the end of each was detected.
    end_detected: Vec<u64>,
    /// No event is backdated to before this second.
    settled: u64,
}

impl World {
    fn at(&self, second: u64) -> Time {
        self.windows.at(second)
    }

    fn minute(second: u64) -> u64 {
        (BEGIN + second) / 60
    }

    fn evaluation_state(&self) -> Evaluable {
        match self.evaluable {
            true => Evaluable::Yes,
            false => Evaluable::NotSince(self.at(self.unevaluated_since)),
        }
    }

    fn set_evaluated(&mut self, evaluable: bool) {
        if evaluable == self.evaluable {
            return;
        }
        self.evaluable = evaluable;
        self.unevaluated_since = self.now;
        match evaluable {
            true => self.unevaluated_periods.last_mut().unwrap().1 = Some(self.now),
            false => self.unevaluated_periods.push((self.now, None)),
        }
    }

    /// Simulates one second with the coordinator running.
    fn second(&mut self) {
        let minute = Self::minute(self.now);
        if self.now >= self.marks_from && self.marked_minute != Some(minute) {
            self.marked_minute = Some(minute);
            self.marks.push((self.now, self.starts));
            let (now, all) = (
                self.at(self.now),
                HashMap::from([(ID, self.evaluation_state())]),
            );
            let marks = self.log.marks(&all, now);
            for mark in &marks {
                // An open-ended mark is replaced when it ends.
                self.stored
                    .retain(|one| one.state != mark.state || one.to.is_some());
                self.stored.push(*mark);
            }
            self.log.marked(&marks, &all, now);
            self.windows.sweep(self.now);
        }
        self.windows.pass(self.now..self.now + 1);
        self.now += 1;
    }

    fn log_open_incident(&mut self) {
        let open = self.incidents.open.iter();
        open.for_each(|incident| self.log.incident(incident));
    }

    fn apply(&mut self, event: &Event) {
        // The start time of a change that is detected now.
        let since = |world: &Self, ago: u64| world.now.saturating_sub(ago).max(world.settled);
        let now = self.at(self.now);
        match *event {
            Event::Pass(seconds) => (0..seconds).for_each(|_| self.second()),
            Event::Evaluate(evaluable) => self.set_evaluated(evaluable),
            Event::Open(global, ago) if self.incidents.open.is_none() => {
                let began = since(self, ago);
                let scope = if global {
                    Scope::Global
                } else {
                    Scope::Regional
                };
                let number = self.incidents.next_generation();
                let opened = incident(scope, number, self.at(began), now);
                self.incidents.begin(opened, None, now);
                self.down.extend(global.then_some((began, None)));
                self.detected.extend(global.then_some(self.now));
                self.settled = began;
                self.log_open_incident();
            }
            Event::Rescope(ago) if self.incidents.open.is_some() => {
                let since = since(self, ago);
                let open = self.incidents.open.as_mut().unwrap();
                let kind = match open.scope {
                    Scope::Global => {
                        open.scope = Scope::Regional;
                        self.down.last_mut().unwrap().1 = Some(since);
                        self.end_detected.push(self.now);
                        TransitionKind::Narrowed
                    }
                    Scope::Regional | Scope::System => {
                        open.scope = Scope::Global;
                        self.down.push((since, None));
                        self.detected.push(self.now);
                        TransitionKind::Widened
                    }
                };
                self.incidents.rescoped(kind, self.at(since), None, now);
                self.settled = since;
                self.log_open_incident();
            }
            Event::Close(ago) if self.incidents.open.is_some() => {
                let ended = since(self, ago);
                let author = Default::default();
                let closed =
                    self.incidents
                        .close(Resolution::Recovered, self.at(ended), author, None, now);
                let closed = *closed.unwrap();
                if closed.scope == Scope::Global {
                    self.down.last_mut().unwrap().1 = Some(ended);
                    self.end_detected.push(self.now);
                }
                self.settled = ended;
                self.log.incident(&closed);
                self.closed.push(closed);
            }
            Event::Open(..) | Event::Rescope(_) | Event::Close(_) => {}
            Event::Restart(downtime, waits) => self.restart(downtime, waits),
            Event::Window(event) => self.windows.apply(event, self.now),
        }
    }

    fn restart(&mut self, downtime: u64, waits: u64) {
        self.windows.pass(self.now..self.now + downtime);
        self.windows.restart();
        self.now += downtime;
        self.starts += 1;
        self.marks_from = self.now + waits;
        self.marked_minute = None;
        self.log = UptimeLog::default();
        self.stored.iter().for_each(|mark| self.log.take(mark));
        // Half of the resolved incidents have been removed from the state store.
        let left = self.closed.len() / 2;
        for incident in self.closed.drain(..left) {
            let outages = outages(&incident);
            outages.iter().for_each(|outage| self.log.take(outage));
            self.stored.extend(outages);
        }
        let log = &mut self.log;
        self.closed.iter().for_each(|closed| log.incident(closed));
        self.log_open_incident();
        // No agent has reported yet.
        self.set_evaluated(false);
    }

    /// The seconds that count as observed according to the specification.
    fn observed(&self) -> Vec<u64> {
        let minutes: BTreeSet<u64> = self.marks.iter().map(|(at, _)| Self::minute(*at)).collect();
        let merged = self.merged_periods().into_iter();
        let unevaluated: Vec<_> = merged.map(|one| self.unevaluated(one)).collect();
        let is_observed = |second: &u64| {
            minutes.contains(&Self::minute(*second))
                && !self.windows.covered.contains(second)
                && !unevaluated.iter().any(|period| period.contains(second))
        };
        (0..self.now).filter(is_observed).collect()
    }

    fn has_mark(&self, from: u64, to: Option<u64>) -> bool {
        let to = to.unwrap_or(self.now);
        self.marks.iter().any(|(at, _)| (from..to).contains(at))
    }

    /// The unevaluated periods, merged where no mark falls in the gap between two.
    fn merged_periods(&self) -> Vec<(u64, Option<u64>)> {
        let mut merged: Vec<(u64, Option<u64>)> = Vec::new();
        for &(from, to) in &self.unevaluated_periods {
            match merged.last_mut() {
                Some(last)
                    if self.has_mark(last.0, last.1)
                        && !self.has_mark(last.1.unwrap(), Some(from)) =>
                {
                    last.1 = to;
                }
                _ => merged.push((from, to)),
            }
        }
        merged
    }

    /// The part of an unevaluated period that marks recorded.
    fn unevaluated(&self, (from, to): (u64, Option<u64>)) -> std::ops::Range<u64> {
        let Some(to) = to else { return from..self.now };
        let mut met = self.marks.iter().rev();
        let Some(last) = met.find(|(at, _)| (from..to).contains(at)) else {
            return from..from;
        };
        let next = self.marks.iter().find(|(at, _)| *at >= to).copied();
        let next = next.unwrap_or((self.now, self.starts));
        // After a restart, the time of the previous mark is unknown.
        let marked = from..if next.1 == last.1 { last.0 } else { next.0 };
        // An outage that is known by then ends the period at its first failure, unless it is known to be over.
        let mut outages = self.down.iter().enumerate();
        let outage = outages.find(|&(index, &(began, ended))| {
            let is_over =
                ended.is_some_and(|it| it < marked.end && self.end_detected[index] <= next.0);
            marked.contains(&began) && self.detected[index] <= next.0 && !is_over
        });
        from..outage.map_or(marked.end, |(_, (began, _))| *began)
    }

    fn is_down(&self, second: u64) -> bool {
        let mut down = self.down.iter();
        !self.windows.covered.contains(&second)
            && down.any(|(from, to)| (*from..to.unwrap_or(self.now)).contains(&second))
    }
}

proptest! {
    #[test]
    fn uptime_matches_a_per_second_reference_model(
        events in prop::collection::vec(event(), 1..40),
        cut in 0.0..1.0_f64,
        is_autumn in any::<bool>(),
    ) {
        let mut world = World { evaluable: true, windows: Windows::new(is_autumn), ..World::default() };
        events.iter().for_each(|event| world.apply(event));
        let now = world.now;
        let all = world.observed();
        let maintenance = |_: MonitorId| world.windows.logged(now);
        let log = world.log.at(world.at(now)).excluding(&maintenance);
        let daily = log.of_component(&[(ID, world.at(0), world.evaluation_state())], 2).unwrap().daily;
        let down = |parts: &mut dyn Iterator<Item = Duration>| parts.sum::<Duration>();
        prop_assert_eq!(down(&mut daily.days.iter().map(|day| day.down)), daily.whole.down);
        let real = (0..now).filter(|second| world.is_down(*second)).count();
        prop_assert_eq!(down(&mut daily.outages.iter().map(|one| one.down)), secs(real as u64));
        prop_assert_eq!(daily.outages.len(), daily.whole.outages);
        prop_assert_eq!(daily.uptime(2), daily.whole.uptime());
        prop_assert_eq!(daily.uptime(1), daily.days[1].uptime());
        let [whole] = log.of(ID, world.at(0), world.evaluation_state(), [daily.whole.span]);
        prop_assert_eq!(whole, daily.whole);
        for from in [0, (now as f64 * cut) as u64] {
            let span = Span { from: world.at(from), to: world.at(now) };
            let [uptime] = log.of(ID, world.at(0), world.evaluation_state(), [span]);
            let observed = all.iter().filter(|second| **second >= from);
            let down = observed.clone().filter(|second| world.is_down(**second));
            let reported = (uptime.observed, uptime.down);
            let real = (secs(observed.count() as u64), secs(down.count() as u64));
            prop_assert_eq!(reported, real, "{}..{}", from, now);
            let listed = log.counted_outages(ID, world.at(0), world.evaluation_state(), span);
            let listed = (listed.len(), listed.iter().map(|one| one.down).sum::<Duration>());
            prop_assert_eq!(listed, (uptime.outages, uptime.down), "{}..{}", from, now);
            let covered = world.windows.covered.range(from..).count();
            prop_assert_eq!(uptime.maintenance, secs(covered as u64), "{}..{}", from, now);
        }
    }
}

#[test]
fn a_mark_that_is_stored_in_the_next_minute_does_not_skip_that_minute() {
    let wait = |marked, now| until_next_mark(Time::from_millis(marked), Time::from_millis(now));
    assert_eq!(wait(60_000, 60_250), Duration::from_millis(59_750));
    assert_eq!(wait(119_900, 120_100), Duration::ZERO);
    // The clock was set back while the mark was stored.
    assert_eq!(wait(600_000, 90_000), Duration::from_secs(30));
}

use std::collections::BTreeMap;

use proptest::prelude::*;
use serde_json::json;
use vigilmon_model::id::ProjectId;

use super::*;
use crate::incident::IncidentStatus;
use crate::incoming::Request;

const START: Time = Time::from_secs(1_772_359_200);

fn minute(number: u32) -> Time {
    START + Duration::from_mins(number.into())
}

/// One alert, with a clock that advances by whole minutes.
struct World {
    state: AlertState,
    constants: Constants,
    minute: u32,
    /// The committed incidents, oldest first.
    stored: BTreeMap<IncidentId, Incident>,
    /// The minute of each opening and notified relapse.
    pages: Vec<u32>,
}

impl World {
    fn new() -> Self {
        let now = Now {
            wall: START,
            steady: START,
        };
        Self {
            state: AlertState::new(Severity::Critical, now),
            constants: Constants::default(),
            minute: 0,
            stored: BTreeMap::new(),
            pages: Vec::new(),
        }
    }

    fn now(&self) -> Now {
        let time = minute(self.minute);
        Now {
            wall: time,
            steady: time,
        }
    }

    fn commit(&mut self, effects: impl IntoIterator<Item = Effect>) {
        for effect in effects {
            let incident = match effect {
                Effect::Transition(incident) => {
                    let is_page = incident
                        .last_page()
                        .is_some_and(|it| it.seq == incident.seq());
                    self.pages.extend(is_page.then_some(self.minute));
                    *incident
                }
                Effect::Held | Effect::Relapsed => self.state.incident().unwrap().clone(),
                Effect::Text => continue,
            };
            self.stored.insert(incident.id, incident);
        }
    }

    fn send(&mut self, status: &str, start: Option<u32>, end: Option<u32>) {
        let [start, end] = [start, end].map(|it| it.map(|it| minute(it).to_rfc3339()));
        self.receive(&json!({"status": status, "startsAt": start, "endsAt": end}));
    }

    fn receive(&mut self, alert: &serde_json::Value) {
        let body = json!({"alerts": [alert]});
        let now = self.now();
        let alerts = Request::parse(&body, ProjectId::DEFAULT, now.wall)
            .unwrap()
            .alerts;
        let id = IncidentId::from_bytes((self.stored.len() as u128).to_be_bytes());
        let effects = self.state.receive(&alerts[0], || id, &self.constants, now);
        self.commit(effects);
    }

    fn fire(&mut self, start: u32) {
        self.send("firing", Some(start), None);
    }

    fn resolve(&mut self) {
        self.send("Resolved", None, Some(self.minute));
    }

    fn acknowledge(&mut self) {
        let effect = self.state.act(
            "admin".to_owned(),
            ActionKind::Acknowledge(String::new()),
            self.now(),
        );
        self.commit(effect);
    }

    fn wait(&mut self, minutes: u32) {
        for _ in 0..minutes {
            self.minute += 1;
            let effect = self.state.tick(&self.constants, self.now());
            self.commit(effect);
            if self.state.is_obsolete(self.now()) {
                self.state = AlertState::new(Severity::Critical, self.now());
            }
        }
    }

    fn restart(&mut self) {
        let now = self.now();
        self.state = AlertState::new(Severity::Critical, now);
        for incident in self
            .stored
            .values()
            .filter(|it| AlertState::is_relevant(it, now.wall))
        {
            self.state.adopt(incident, &self.constants, now);
        }
    }

    /// Fires and resolves three times, which begins a hold at minute 5.
    fn held() -> Self {
        let mut world = Self::new();
        for start in [0, 2, 4] {
            world.wait(start - world.minute);
            world.fire(start);
            world.wait(1);
            world.resolve();
        }
        assert_eq!(world.pages, [0, 2, 4]);
        world
    }

    fn resolutions(&self) -> Vec<Option<Resolution>> {
        self.stored.values().map(|it| it.resolution).collect()
    }
}

#[test]
fn repeats_and_restarts_page_once_until_the_sender_stops() {
    let mut world = World::new();
    for _ in 0..3 {
        world.fire(0);
        world.wait(240);
        world.restart();
    }
    world.wait(25 * 60 - 1);
    assert_eq!(world.resolutions(), [None]);
    world.wait(1);
    assert_eq!(
        (world.resolutions(), world.pages),
        (vec![Some(Resolution::Unobserved)], vec![0])
    );
}

#[test]
fn a_new_start_pages_and_a_late_resolution_is_ignored() {
    let mut world = World::new();
    world.fire(0);
    world.wait(10);
    world.fire(2);
    world.fire(9);
    world.send("resolved", Some(0), Some(8));
    assert_eq!(world.resolutions(), [Some(Resolution::Unobserved), None]);
    // Alertmanager resolves falsely while Prometheus is unreachable.
    world.wait(120);
    world.resolve();
    world.fire(9);
    assert_eq!(world.pages, [0, 10, 130]);
}

#[test]
fn a_missing_start_is_new_after_a_pause_or_a_restart() {
    let mut world = World::new();
    for pause in [19, 19, 20, 90] {
        world.send("firing", None, None);
        world.wait(pause);
    }
    world.send("firing", None, None);
    world.restart();
    world.send("firing", None, None);
    assert_eq!(world.pages, [0, 58, 148, 148]);
}

#[test]
fn a_flapping_alert_resolves_after_the_hold_also_across_a_restart() {
    let mut world = World::held();
    assert!(
        world.state.incident().unwrap().transitions[0]
            .note
            .starts_with("flapping")
    );
    world.wait(10);
    world.restart();
    world.wait(9);
    assert!(world.state.incident().is_some());
    world.wait(1);
    let last = world.stored.values().last().unwrap();
    assert_eq!(
        (last.resolution, last.ended_at),
        (Some(Resolution::Recovered), Some(minute(5)))
    );
}

#[test]
fn a_resolution_with_a_state_reason_is_not_a_recovery() {
    let paused = json!({"status": "resolved", "annotations": {"grafana_state_reason": "Paused"}});
    let assert_unobserved = |world: &World| {
        let last = world.stored.values().last().unwrap();
        assert_eq!(last.resolution, Some(Resolution::Unobserved));
        assert!(last.transitions.last().unwrap().note.contains("Paused"));
    };
    let mut world = World::new();
    world.fire(0);
    world.receive(&paused);
    assert_unobserved(&world);

    for recovers in [false, true] {
        let mut world = World::held();
        world.fire(5);
        world.receive(&paused);
        assert!(world.state.incident().unwrap().up_since().is_some());
        if recovers {
            world.fire(5);
            world.resolve();
        }
        world.wait(20);
        match recovers {
            true => assert_eq!(world.resolutions()[2], Some(Resolution::Recovered)),
            false => assert_unobserved(&world),
        }
    }
}

#[test]
fn a_lasting_relapse_pages_unless_it_was_acknowledged() {
    for (is_acknowledged, restarts) in [(false, false), (false, true), (true, false), (true, true)]
    {
        let mut world = World::held();
        world.acknowledge();
        world.wait(5);
        world.fire(10);
        world.wait(5);
        if is_acknowledged {
            world.acknowledge();
        }
        if restarts {
            world.restart();
        }
        world.wait(60);
        let (pages, status) = match is_acknowledged {
            true => (&[][..], IncidentStatus::Acknowledged),
            false => (&[30][..], IncidentStatus::Open),
        };
        assert_eq!(
            (&world.pages[3..], world.state.incident().unwrap().status),
            (pages, status)
        );
    }
}

/// What a sender, the network or a responder does after a pause.
#[derive(Clone, Copy, Debug)]
enum Step {
    Toggle {
        is_lost: bool,
    },
    Repeat,
    /// Delivers an earlier request again.
    Replay(usize),
    Acknowledge,
    Restart,
}

fn steps() -> impl Strategy<Value = Vec<(u32, Step)>> {
    let step = prop_oneof![
        6 => prop::bool::weighted(0.2).prop_map(|is_lost| Step::Toggle { is_lost }),
        2 => Just(Step::Repeat),
        2 => (0..100_usize).prop_map(Step::Replay),
        1 => Just(Step::Acknowledge),
        1 => Just(Step::Restart),
    ];
    prop::collection::vec((prop_oneof![3 => 0..4_u32, 2 => 0..30_u32], step), 0..60)
}

proptest! {
    #[test]
    fn pages_are_limited_and_a_lasting_firing_always_pages(steps in steps(), restarts: bool, has_times: bool) {
        let mut world = World::new();
        let mut sent: Vec<(&str, Option<u32>, Option<u32>)> = Vec::new();
        for (pause, step) in steps {
            for _ in 0..pause {
                world.wait(1);
                let overdue = world.state.firing().filter(|it| it.unreported_until().is_some());
                let began = overdue.map(|it| it.up_spans.ended.last().unwrap().1);
                prop_assert!(began.is_none_or(|at| world.now().wall < at + RELAPSE_DELAY_MAX));
            }
            let now = has_times.then_some(world.minute);
            let request = match step {
                Step::Toggle { is_lost } => {
                    sent.push(match sent.last() {
                        Some(&("firing", start, _)) => ("resolved", start, now),
                        Some(_) | None => ("firing", now, None),
                    });
                    sent.last().filter(|_| !is_lost)
                }
                Step::Repeat => sent.last(),
                Step::Replay(index) => sent.get(index % sent.len().max(1)),
                // Nobody acknowledges a relapse in the millisecond in which it began.
                Step::Acknowledge => { world.wait(1); world.acknowledge(); None }
                Step::Restart if restarts => { world.restart(); None }
                Step::Restart => None,
            };
            if let Some(&(status, start, end)) = request {
                world.send(status, start, end);
            }
        }
        world.wait(3);
        // A start within two minutes of a page would not be new.
        if world.pages.last().is_some_and(|at| at + 3 > world.minute) {
            world.wait(3);
        }
        let (before, start) = (world.pages.len(), world.minute);
        for _ in 0..4 {
            world.fire(start);
            world.wait(5);
        }
        prop_assert!(world.pages.len() > before, "{:?}", world.state);
        for six in world.pages.windows(6).filter(|_| !restarts) {
            prop_assert!(six[5] - six[0] >= 60, "{six:?}");
        }
    }
}

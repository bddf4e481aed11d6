//! The test fixture for one heartbeat: a virtual clock that stops at every deadline, simulated
//! pings and coordinator downtime, and invariant checks after every input.

use std::time::Duration;

use vigilmon_model::id::Epoch;
use vigilmon_model::outcome::ReasonCode;

use super::*;
use crate::incident::{ActionKind, Incident, Rejection, Resolution, TransitionKind};

mod actions;
mod availability;
mod basics;
mod clocks;
mod cron;
mod current;
mod daylight;
mod deadlines;
mod downtime;
mod flapping;
mod gaps;
mod group;
mod lost_results;
mod model_job;
mod parts;
mod properties;
mod runs;
mod starts;

fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

fn mins(n: u64) -> Duration {
    secs(60 * n)
}

fn hours(n: u64) -> Duration {
    secs(3600 * n)
}

/// Parses an RFC 3339 time.
fn at(text: &str) -> Time {
    Time::parse_rfc3339(text).unwrap()
}

fn epoch() -> Epoch {
    Epoch::from_bytes([1; 16])
}

fn every(span: Duration) -> HeartbeatDraft {
    HeartbeatDraft {
        name: Some("nightly_cleanup".to_owned()),
        every: Some(span),
        grace: Some(Duration::ZERO),
        ..HeartbeatDraft::default()
    }
}

fn cron(expression: &str, time_zone: &str) -> HeartbeatDraft {
    HeartbeatDraft {
        name: Some("nightly_cleanup".to_owned()),
        cron: Some(expression.to_owned()),
        tz: Some(time_zone.to_owned()),
        ..HeartbeatDraft::default()
    }
}

fn spec(draft: &HeartbeatDraft) -> HeartbeatSpec {
    let known = vigilmon_model::monitor::draft::ValidationContext::default();
    draft.check(&known).unwrap()
}

fn heartbeat(draft: &HeartbeatDraft, now: Time) -> Heartbeat {
    Heartbeat {
        id: MonitorId::from_bytes([7; 16]),
        spec: spec(draft),
        paused: false,
        created_at: now,
        updated_at: now,
        version: 1,
        tokens: Vec::new(),
        project: Default::default(),
    }
}

/// A heartbeat's state and its simulated environment.
#[derive(Clone)]
struct World {
    now: Time,
    heartbeat: Heartbeat,
    state: HeartbeatState,
    seq: u64,
    /// Every incident as of its latest transition, oldest first.
    incidents: Vec<Incident>,
    /// The effects of the last input.
    effects: Vec<Effect>,
    statuses: Vec<HeartbeatStatus>,
    saves: usize,
    /// The last committed state. It survives a crash, as do the later pings in `log`.
    committed: Durable,
    disruptions: Option<Disruptions>,
    log: Vec<Ping>,
}

impl World {
    fn begin(draft: &HeartbeatDraft, now: Time) -> Self {
        let heartbeat = heartbeat(draft, now);
        let state = HeartbeatState::new(
            &heartbeat,
            (Durable::default(), None),
            epoch(),
            &Default::default(),
            now,
        );
        Self {
            now,
            heartbeat,
            state,
            seq: 0,
            incidents: Vec::new(),
            effects: Vec::new(),
            statuses: Vec::new(),
            saves: 0,
            committed: Durable::default(),
            disruptions: None,
            log: Vec::new(),
        }
    }

    fn apply(&mut self, input: Input<'_>) -> Result<(), Rejection> {
        self.effects.clear();
        let result = self.state.on(input, self.now, &mut self.effects);
        self.record_effects();
        result
    }

    /// Records the effects and checks the invariants.
    fn record_effects(&mut self) {
        let mut commits = false;
        for effect in &self.effects {
            match effect {
                Effect::Transition(incident) => {
                    commits = true;
                    match self.incidents.iter_mut().find(|i| i.id == incident.id) {
                        Some(known) => *known = (**incident).clone(),
                        None => self.incidents.push((**incident).clone()),
                    }
                }
                Effect::Status { from, to } => {
                    assert_ne!(from, to);
                    assert_eq!(self.statuses.last().unwrap_or(from), from);
                    self.statuses.push(*to);
                }
                Effect::Save => {
                    commits = true;
                    self.saves += 1;
                }
                Effect::Unobserved => {}
            }
        }
        if commits {
            self.committed = self.state.durable();
            self.disruptions = self.state.disruptions().cloned();
            self.log.clear();
        }
        self.check();
    }

    fn check(&self) {
        for pair in self.incidents.windows(2) {
            let ended = pair[0].ended_at.expect("at most one incident is open");
            assert!(ended <= pair[1].started_at, "incidents overlap");
        }
        for incident in &self.incidents {
            let numbers: Vec<u32> = incident.transitions.iter().map(|t| t.seq).collect();
            let expected: Vec<u32> = (1..=u32::try_from(numbers.len()).unwrap()).collect();
            assert_eq!(numbers, expected);
            assert_eq!(incident.transitions[0].kind, TransitionKind::Opened);
            assert!(
                incident
                    .ended_at
                    .is_none_or(|end| end >= incident.started_at)
            );
        }
        let open = self.incidents.iter().filter(|i| i.is_open()).count();
        assert_eq!(open, usize::from(self.state.incident().is_some()));
        let status = self.state.status_summary().status;
        // A forced resolution can leave it down until the next ping.
        let pinged_at = self.state.durable().last_ping.map(|ping| ping.at);
        let is_dismissed = self.incidents.last().is_some_and(|it| {
            it.resolution == Some(Resolution::Forced) && it.resolved_at >= pinged_at
        });
        if !is_dismissed {
            assert_eq!(open == 1, status == HeartbeatStatus::Down);
        }
        let view = self.state.view(self.now);
        assert_eq!(view.status, status);
        assert!(!view.reason.contains('\n'));
    }

    /// Advances time, firing each deadline one millisecond after it expires.
    fn advance_to(&mut self, to: Time) {
        while let Some(wake) = self.state.next_wake().filter(|wake| *wake < to) {
            self.now = self.now.max(wake + Duration::from_millis(1));
            self.apply(Input::Tick).unwrap();
            let next = self.state.next_wake();
            assert!(
                next.is_none_or(|next| next > wake),
                "a tick advances the wake time"
            );
        }
        self.now = self.now.max(to);
        self.apply(Input::Tick).unwrap();
    }

    fn advance(&mut self, span: Duration) {
        self.advance_to(self.now + span);
    }

    fn send(&mut self, signal: Signal) {
        self.send_for_run(signal, None);
    }

    fn send_for_run(&mut self, signal: Signal, rid: Option<&str>) {
        self.ping_read_at(self.now, signal, rid);
    }

    /// Applies a ping now that was received at `at`.
    fn ping_read_at(&mut self, at: Time, signal: Signal, rid: Option<&str>) {
        self.seq += 1;
        let mut ping = ping(self.seq, at, signal);
        ping.rid = rid.map(Into::into);
        assert!(self.state.number(&mut ping));
        self.log.push(ping.clone());
        self.apply(Input::Ping(&ping)).unwrap();
    }

    fn success(&mut self) {
        self.send(Signal::Success);
    }

    /// Simulates a coordinator downtime of `span`, and advances the clock to its end.
    fn down_for(&mut self, span: Duration) {
        let from = self.now;
        self.now = self.now + span;
        self.apply(Input::Downtime(Downtime {
            from,
            to: self.now,
            stepped: Duration::ZERO,
        }))
        .unwrap();
        self.apply(Input::Tick).unwrap();
    }

    fn save(&mut self, change: impl FnOnce(&mut Heartbeat)) {
        change(&mut self.heartbeat);
        self.heartbeat.updated_at = self.now;
        self.heartbeat.version += 1;
        let saved = self.heartbeat.clone();
        self.apply(Input::Saved(&saved)).unwrap();
    }

    /// Simulates a crash: reloads the committed state and replays the pings stored since.
    fn restart(&mut self) {
        let committed = (self.committed.clone(), self.disruptions.clone());
        self.state = HeartbeatState::new(
            &self.heartbeat,
            committed,
            epoch(),
            &Default::default(),
            self.now,
        );
        for ping in self.log.clone() {
            self.effects.clear();
            self.state
                .on(Input::Ping(&ping), self.now, &mut self.effects)
                .unwrap();
        }
        self.effects.clear();
        self.statuses.clear();
        self.check();
    }

    fn status(&self) -> HeartbeatStatus {
        self.state.status_summary().status
    }

    fn open(&self) -> &Incident {
        self.state.incident().expect("an incident is open")
    }
}

fn ping(seq: u64, at: Time, signal: Signal) -> Ping {
    Ping {
        heartbeat: MonitorId::from_bytes([7; 16]),
        seq,
        n: 0,
        total: 0,
        at,
        signal,
        rid: None,
        method: Method::Get,
        from: None,
        agent: "".into(),
        count: 1,
        shared: false,
        body_kept: 0,
        body_size: 0,
        message: None,
    }
}

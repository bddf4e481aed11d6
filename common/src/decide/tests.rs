//! The test fixture for one monitor: regions with agents, a virtual clock that fires timers, and
//! invariant checks after every input.

use std::num::NonZeroU8;
use std::time::Duration;

use vigilmon_model::certificate::{Expiry, Revocation, Validity};
use vigilmon_model::id::MonitorId;
use vigilmon_model::monitor::{Kind, Monitor, MonitorSpec, Severity};
use vigilmon_model::name::Name;
use vigilmon_model::outcome::{Reason, ReasonCode};
use vigilmon_model::quorum::Policy;
use vigilmon_model::result::{Phases, Run};
use vigilmon_model::vote::SummaryEntry;

use super::*;
use crate::incident::{
    ActionKind, IncidentStatus, NotifiedChannel, Resolution, Scope, TransitionKind,
};

mod addresses;
mod backstop;
mod built_in;
mod clock;
mod confirmation;
mod current;
mod declined;
mod edits;
mod endings;
mod enumeration;
mod evidence;
mod examples;
mod flapping;
mod handover;
mod inconclusive;
mod intermittent;
mod invariants;
mod last_pass;
mod local_name;
mod lost_region;
mod manual;
mod opening;
mod pairs;
mod pending;
mod properties;
mod readings;
mod relapses;
mod rounds;
mod scenarios;
mod scope;
mod snapshot;
mod summaries;
mod times;
mod verdict;
mod verification;
mod votes;
mod warnings;

/// Region names, sorted as in a monitor specification.
const REGIONS: [&str; 7] = [
    "af-south",
    "ap-east",
    "ap-southeast",
    "eu-north",
    "eu-west",
    "us-east",
    "us-west",
];
/// The initial time, in seconds since the Unix epoch.
const BEGIN: i64 = 1_800_000_000;

fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

fn region(r: usize) -> Region {
    Region::parse(REGIONS[r]).unwrap()
}

fn agent(r: usize, replica: usize) -> AgentId {
    let mut bytes = [0; 16];
    bytes[0] = u8::try_from(r + 1).unwrap();
    bytes[1] = u8::try_from(replica).unwrap();
    AgentId::from_bytes(bytes)
}

fn region_of(agent: AgentId) -> usize {
    usize::from(agent.as_bytes()[0]) - 1
}

fn down() -> Outcome {
    let reason = Reason::new(ReasonCode::HttpStatus, "503 Service Unavailable");
    Outcome::Down(reason.with_status(503))
}

fn degraded() -> Outcome {
    Outcome::Degraded(Reason::new(ReasonCode::Latency, "took 1.2 s"))
}

fn inconclusive() -> Outcome {
    Outcome::Inconclusive(Reason::new(ReasonCode::AgentOverload, "too many checks"))
}

fn unable(code: ReasonCode) -> Outcome {
    Outcome::Inconclusive(Reason::new(code, ""))
}

/// A monitor with the given number of regions, a 30 s interval and a 5 s timeout.
fn monitor(regions: usize) -> Monitor {
    let mut spec = MonitorSpec::new(
        Name::parse("api").unwrap(),
        kind("https://api.example.com/health"),
        (0..regions).map(region).collect(),
    );
    spec.timeout = secs(5);
    Monitor {
        id: MonitorId::from_bytes([7; 16]),
        spec,
        paused: false,
        created_at: Time::from_secs(BEGIN),
        updated_at: Time::from_secs(BEGIN),
        version: 1,
        project: Default::default(),
    }
}

fn new_state(monitor: &Monitor, durable: Durable, epoch: Epoch, now: Time) -> MonitorState {
    MonitorState::new(
        &CompactMonitor::shared(monitor),
        durable,
        epoch,
        Arc::default(),
        now,
    )
}

fn kind(url: &str) -> Kind {
    Kind::Http(Box::new(vigilmon_model::monitor::HttpSpec::to(
        url.parse().unwrap(),
    )))
}

fn epoch() -> Epoch {
    Epoch::from_bytes([1; 16])
}

fn on_demand_run(nonce: u64, n: u32) -> Run {
    Run::OnDemand { nonce, n }
}

/// A monitor's state and its simulated environment.
#[derive(Clone)]
struct World {
    state: MonitorState,
    monitor: Monitor,
    now: Time,
    /// The effects emitted since they were last drained.
    effects: Vec<Effect>,
    /// The duration reported for every check.
    duration: Duration,
    certificate: Option<Validity>,
    revoked_at: Option<Time>,
    domain_expires_at: Option<Time>,
}

impl World {
    fn set_in_maintenance(&mut self, is_in_maintenance: bool) {
        let feedback = Feedback {
            is_in_maintenance,
            ..Feedback::default()
        };
        self.state.set_feedback(feedback, self.now);
    }

    /// One connected agent per region, and no results yet.
    fn without_results(monitor: Monitor) -> Self {
        let mut world = Self::without_agents(monitor, Durable::default());
        for r in 0..world.monitor.spec.regions.len() {
            world.set_status(r, AgentStatus::Connected);
        }
        world
    }

    /// One connected agent per region, each with one Up result.
    fn up(monitor: Monitor) -> Self {
        let mut world = Self::without_results(monitor);
        world.report_all(&Outcome::Up);
        world.effects.clear();
        world
    }

    /// Three regions, with a regional incident that affects region 0.
    fn regional() -> Self {
        let mut world = Self::up(monitor(3));
        world.advance_with(secs(330), &[down(), Outcome::Up, Outcome::Up]);
        world.report(0, &down());
        assert_eq!(
            (world.scope(), world.affected()),
            (Some(Scope::Regional), vec![0])
        );
        world.effects.clear();
        world
    }

    /// Three regions, with a global incident that affects regions 0 and 1.
    fn global() -> Self {
        let mut world = Self::up(monitor(3));
        world.advance(secs(30));
        world.report(0, &down());
        world.report(1, &down());
        world.report(2, &Outcome::Up);
        assert_eq!(
            (world.scope(), world.affected()),
            (Some(Scope::Global), vec![0, 1])
        );
        world.effects.clear();
        world
    }

    fn without_agents(monitor: Monitor, durable: Durable) -> Self {
        let now = Time::from_secs(BEGIN);
        Self {
            state: new_state(&monitor, durable, epoch(), now),
            monitor,
            now,
            effects: Vec::new(),
            duration: Duration::ZERO,
            certificate: None,
            revoked_at: None,
            domain_expires_at: None,
        }
    }

    /// Simulates a coordinator restart, which keeps only the durable state.
    fn restart(&mut self) {
        let durable = self.state.durable();
        let restarted = new_state(&self.monitor, durable, epoch(), self.now);
        for (kind, open) in std::mem::replace(&mut self.state, restarted).partial_warnings() {
            self.state.restore_partial_warning(kind, open.clone());
        }
        self.effects.clear();
    }

    fn on(&mut self, input: Input<'_>) -> Result<(), Rejection> {
        let before = self.effects.len();
        let open_before = self.state.incident().cloned();
        let result = self.state.on(input, self.now, &mut self.effects);
        invariants::check(
            &self.state,
            open_before.as_ref(),
            &self.effects[before..],
            self.now,
        );
        result
    }

    fn without_flap_hold(&mut self) {
        let rules = Arc::make_mut(&mut self.state.rules);
        Arc::make_mut(&mut rules.constants).flap_hold = Duration::ZERO;
    }

    fn set_status(&mut self, r: usize, status: AgentStatus) {
        self.set_agent_status(agent(r, 0), status);
    }

    fn set_agent_status(&mut self, agent: AgentId, status: AgentStatus) {
        let region = region(region_of(agent));
        self.on(Input::Agent {
            agent,
            region,
            status,
        })
        .unwrap();
    }

    /// Reports a result from the first agent of region `r`, for a check that starts now.
    fn report(&mut self, r: usize, outcome: &Outcome) {
        self.report_from(agent(r, 0), outcome);
    }

    fn report_from(&mut self, agent: AgentId, outcome: &Outcome) {
        self.report_run(agent, self.now, Run::Slot(self.now), outcome);
    }

    fn report_run(&mut self, agent: AgentId, started: Time, run: Run, outcome: &Outcome) {
        let result = self.result(agent, started, run, outcome);
        self.on(Input::Result(&result)).unwrap();
    }

    fn result(&self, agent: AgentId, started: Time, run: Run, outcome: &Outcome) -> CheckResult {
        let revocation = self.revoked_at.map(|at| Revocation::new(at, "example.com"));
        CheckResult {
            monitor: self.monitor.id,
            agent,
            run,
            check_hash: self.state.check_hash,
            started,
            duration: self.duration,
            lateness: secs(0),
            outcome: outcome.clone(),
            phases: Phases::default(),
            observation: None,
            certificate: self
                .certificate
                .map(|it| Expiry::from(it).with_revocation(revocation.as_ref()))
                .or(self.domain_expires_at.map(Expiry::of_domain)),
            trace: None,
        }
    }

    /// Reports one result from the first agent of each region, 10 ms apart.
    fn report_all(&mut self, outcome: &Outcome) {
        for r in 0..self.monitor.spec.regions.len() {
            self.report(r, outcome);
            self.advance(Duration::from_millis(10));
        }
    }

    /// Advances time, firing timers when they are due.
    fn advance(&mut self, span: Duration) {
        let until = self.now + span;
        while let Some(wake) = self.state.next_wake().filter(|&wake| wake <= until) {
            self.now = self.now.max(wake);
            self.on(Input::Tick).unwrap();
        }
        self.now = until;
    }

    /// Advances time while region `r` reports `outcomes[r]` at every interval.
    fn advance_with(&mut self, span: Duration, outcomes: &[Outcome]) {
        let until = self.now + span;
        while self.now < until {
            for (r, outcome) in outcomes.iter().enumerate() {
                self.report(r, outcome);
            }
            self.advance(self.monitor.spec.interval);
        }
    }

    /// Advances time while only the listed regions report their outcome at every interval.
    fn advance_with_regions(&mut self, span: Duration, outcomes: &[(usize, Outcome)]) {
        let until = self.now + span;
        while self.now < until {
            for (r, outcome) in outcomes {
                self.report(*r, outcome);
            }
            self.advance(self.monitor.spec.interval);
        }
    }

    fn save(&mut self, change: impl FnOnce(&mut Monitor)) {
        change(&mut self.monitor);
        let monitor = self.monitor.clone();
        self.on(Input::Saved(&monitor)).unwrap();
    }

    fn summary(
        &mut self,
        r: usize,
        outcome: &Outcome,
        age: u64,
        length: u32,
        run: u64,
        other: Option<u64>,
    ) {
        let entry = SummaryEntry {
            monitor: self.monitor.id,
            check_hash: self.state.check_hash,
            outcome: outcome.clone(),
            age: secs(age),
            streak_length: length,
            run_age: secs(run),
            other_age: other.map(secs),
        };
        self.on(Input::Summary {
            agent: agent(r, 0),
            entry,
        })
        .unwrap();
    }

    /// Drains all effects and returns the check requests as (region, delay in seconds, count).
    fn check_requests(&mut self) -> Vec<(usize, u64, u32)> {
        let checks = self.effects.drain(..).filter_map(|effect| match effect {
            Effect::CheckNow(check) => {
                Some((region_of(check.agent), check.delay.as_secs(), check.count))
            }
            Effect::Transition(_) | Effect::Warning(_) | Effect::Status { .. } | Effect::Save => {
                None
            }
        });
        checks.collect()
    }

    /// Drains all effects and returns the incident transitions.
    fn transitions(&mut self) -> Vec<TransitionKind> {
        let incidents = self.effects.drain(..).filter_map(|effect| match effect {
            Effect::Transition(incident) => Some(incident.transitions.last().unwrap().kind),
            Effect::CheckNow(_) | Effect::Warning(_) | Effect::Status { .. } | Effect::Save => None,
        });
        incidents.collect()
    }

    /// Returns the incident of the latest transition in `effects`.
    fn last_incident(&self) -> Incident {
        let mut incidents = self.effects.iter().filter_map(|effect| match effect {
            Effect::Transition(incident) => Some(incident),
            Effect::CheckNow(_) | Effect::Warning(_) | Effect::Status { .. } | Effect::Save => None,
        });
        *incidents.next_back().unwrap().clone()
    }

    /// Returns the numbers of regions that vote Down and Up.
    fn votes(&self) -> (u8, u8) {
        (self.state.count.down, self.state.count.up)
    }

    fn status(&self) -> Status {
        self.state.view(self.now).status
    }

    fn scope(&self) -> Option<Scope> {
        self.state.incident().map(|incident| incident.scope)
    }

    fn affected(&self) -> Vec<usize> {
        let affected_regions = &self.state.incident().unwrap().affected_regions;
        let place = |region: &Region| REGIONS.iter().position(|&r| r == region.as_str()).unwrap();
        affected_regions.iter().map(place).collect()
    }
}

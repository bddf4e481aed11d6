//! A simulated agent: the product's `Scheduler` and `AgentEnd`, with check outcomes determined by
//! the active faults.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout_at;
use vigilmon_common::id::{AgentId, BootId};
use vigilmon_common::name::Name;
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::result::{CheckResult, Phases};
use vigilmon_common::schedule::{
    self, CheckRequest, CompactAssignment, DueRun, Now, SCRIPTS_DEFAULT, Scheduler, Target, Ticket,
};
use vigilmon_common::session::agent::{AgentEnd, Effect, Input, Limits, OnDemandTarget, Settings};
use vigilmon_common::session::assignment::{MonitorRejectionReason, Reject};
use vigilmon_common::session::messages::AgentMessage;
use vigilmon_common::time::Time;
use vigilmon_proto::convert::session::{agent_message_to_wire, batch_to_wire};

use crate::faults::{FOREVER, Kind, Link, Obstacle};
use crate::link::{self, Receiver, Sender};
use crate::mutants::Defect;
use crate::oracle::{Check, Load, Observed};
use crate::rng::Rng;
use crate::session::{self, Upstream};
use crate::simulation::Sim;
use crate::world::{BEGIN, millis, secs};

/// The longest graceful shutdown, as in the product's runner.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = secs(5);
/// How long shutdown waits for running checks.
const CHECK_DRAIN_TIMEOUT: Duration = secs(3);

struct Agent {
    sim: Arc<Sim>,
    number: usize,
    region: usize,
    rng: Rng,
    /// The agent's wall clock at the start of the simulation.
    clock: Time,
    scheduler: Scheduler,
    session: AgentEnd,
    effects: VecDeque<Effect>,
    link: Option<(Sender<Upstream>, Receiver<Input>)>,
    running: Vec<RunningCheck>,
    is_blind: bool,
    is_stopping: bool,
    load: Load,
}

struct RunningCheck {
    run: DueRun,
    ticket: Ticket,
    started: Duration,
    ends: Duration,
    observed: Observed,
}

/// Runs an agent, and starts it again after each kill or shutdown.
pub(crate) async fn supervise(sim: Arc<Sim>, agent: usize) {
    let mut rng = Rng(sim.world.seed.rotate_left(16) ^ agent as u64);
    let (killed, stopped) = (Kind::AgentKilled { agent }, Kind::AgentStopped { agent });
    let faults = sim.world.faults.iter();
    for end in faults.filter(|fault| fault.kind == killed || fault.kind == stopped) {
        if sim.now() < end.at {
            let mut process = Agent::new(&sim, agent, &mut rng);
            let _ = timeout_at(sim.instant(end.at), process.run()).await;
            // A frozen process cannot handle the signal, so it is killed.
            if end.kind == stopped && !sim.is_active(Kind::AgentFrozen { agent }) {
                process.shut_down().await;
            }
        }
        sim.sleep_until(end.until).await;
    }
    let mut process = Agent::new(&sim, agent, &mut rng);
    tokio::select! {
        biased;
        () = sim.stop_signals[agent].notified() => {}
        () = process.run() => {}
    }
    if sim.is_active(stopped) {
        process.shut_down().await;
    }
}

impl Agent {
    fn new(sim: &Arc<Sim>, number: usize, rng: &mut Rng) -> Self {
        let region = sim.world.agents[number];
        // Clock skew shifts the schedule. These offsets are whole intervals, so regions stay evenly
        // staggered.
        let clock = BEGIN.moved(rng.pick(&[0, 0, 0, -7_200_000, 3_600_000]));
        let settings = Settings {
            name: Name::parse(&format!("a{number}")).unwrap(),
            boot: BootId::from_bytes(rng.id()),
            build: String::new(),
            capabilities: Vec::new(),
            region: sim.world.regions[region].clone(),
            limits: Limits::DEFAULT,
        };
        let mut limits = schedule::Limits::default();
        if sim.has(Defect::TenChecksPerHost) {
            limits.per_destination = 10;
        }
        sim.record().agents[number].assigned.clear();
        Self {
            sim: sim.clone(),
            number,
            region,
            rng: Rng(rng.number()),
            clock,
            scheduler: Scheduler::new(limits, SCRIPTS_DEFAULT),
            session: AgentEnd::new(settings, clock + sim.now()),
            effects: VecDeque::new(),
            link: None,
            running: Vec::new(),
            is_blind: false,
            is_stopping: false,
            load: Load::default(),
        }
    }

    async fn run(&mut self) {
        let (sim, agent) = (self.sim.clone(), self.number);
        for fault in sim
            .world
            .faults
            .iter()
            .filter(|fault| fault.at >= sim.now())
        {
            if fault.kind == (Kind::AgentFrozen { agent }) {
                self.work_until(fault.at).await;
                self.running
                    .iter_mut()
                    .for_each(|check| check.observed = Observed::Nothing);
                sim.sleep_until(fault.until).await;
            } else if fault.kind
                == (Kind::Link {
                    agent,
                    how: Link::Reset,
                })
            {
                self.work_until(fault.at).await;
                self.disconnect();
            }
        }
        self.work_until(FOREVER).await;
    }

    /// Follows the product's runner: starts no more checks, and waits for running checks and acknowledgements.
    async fn shut_down(&mut self) {
        let began = self.sim.now();
        self.sim.trace(format_args!("a{} shuts down", self.number));
        self.sim.count("graceful shutdowns");
        self.is_stopping = true;
        self.session.stop(self.wall());
        while !self.running.is_empty() && self.sim.now() < began + CHECK_DRAIN_TIMEOUT {
            self.step(began + CHECK_DRAIN_TIMEOUT).await;
        }
        while self.session.is_connected()
            && self.session.unacked() > 0
            && self.sim.now() < began + SHUTDOWN_TIMEOUT
        {
            self.step(began + SHUTDOWN_TIMEOUT).await;
        }
    }

    async fn work_until(&mut self, end: Duration) {
        while self.sim.now() < end {
            self.step(end).await;
        }
    }

    /// Handles the next message or timer, and returns by `end`. Cancel-safe.
    async fn step(&mut self, end: Duration) {
        let session = self.session.next_wake().map(|at| at.since(self.clock));
        let checks = self.running.iter().map(|check| check.ends);
        let wake = checks
            .chain(session)
            .chain(self.scheduler.next_wake().filter(|_| !self.is_stopping))
            .fold(end, Duration::min);
        let message = async {
            match &mut self.link {
                Some((_, inbound)) => inbound.receive().await,
                None => std::future::pending().await,
            }
        };
        match timeout_at(self.sim.instant(wake), message).await {
            Ok(Some((input, _))) => self.session(input),
            Ok(None) => self.disconnect(),
            Err(_) => {
                self.finish_checks();
                self.schedule(schedule::Input::Tick);
                self.session(Input::Tick);
            }
        }
    }

    fn wall(&self) -> Time {
        self.clock + self.sim.now()
    }

    fn session(&mut self, input: Input) {
        let mut effects = Vec::new();
        self.session.on(input, self.wall(), &mut effects);
        self.effects.extend(effects);
        while let Some(effect) = self.effects.pop_front() {
            self.perform(effect);
        }
    }

    fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Connect => self.connect(),
            Effect::Disconnect => self.disconnect(),
            Effect::Send(mut message) => {
                if let AgentMessage::Keepalive(keepalive) = &mut message {
                    self.is_blind = self.is_blind
                        && self.sim.is_active(Kind::Blind {
                            region: self.region,
                        });
                    keepalive.health.faults.extend(
                        self.is_blind
                            .then(|| Reason::new(ReasonCode::AgentBlind, "")),
                    );
                }
                self.send(Upstream::Session(Box::new(agent_message_to_wire(
                    &message,
                    self.wall(),
                ))));
            }
            Effect::SendBackfill(batch) => self.send(Upstream::Backfill(batch_to_wire(&batch))),
            Effect::Apply(change) => {
                // A check that is due in this millisecond still belongs to the previous assignment.
                self.schedule(schedule::Input::Unassign(change.removes.clone()));
                self.load.assigned(&self.sim, self.number, &change);
                let upserts = change.upserts.into_iter();
                let world = &self.sim.world;
                let (denied, accepted): (Vec<_>, Vec<_>) = upserts.partition(|it| {
                    let host = world.host(world.monitor(it.monitor()));
                    world.rejects_assignments()
                        && (world.declines(self.region, it.check().kind.host())
                            || self.obstacle(host) == Some(Obstacle::AddressDenied))
                });
                let mut rejects = change.rejects;
                rejects.extend(denied.iter().map(|it| Reject {
                    monitor: it.monitor(),
                    reason: MonitorRejectionReason::AddressDenied,
                    text: String::new(),
                }));
                let denied = denied.iter().map(CompactAssignment::monitor).collect();
                self.schedule(schedule::Input::Unassign(denied));
                self.schedule(schedule::Input::Assign(accepted));
                if let Some(position) = change.position {
                    self.session(Input::Applied { position, rejects });
                }
            }
            Effect::Run(run) => self.schedule(schedule::Input::Request(CheckRequest {
                nonce: run.nonce,
                target: match run.target {
                    OnDemandTarget::Monitor(assignment) => Target::Assigned(assignment.monitor),
                    OnDemandTarget::Inline(spec) => Target::Inline(spec),
                },
                count: run.count,
                spacing: run.spacing,
                delay: run.first_at.since(self.wall()),
                timeout: Some(run.timeout),
                result_only: run.returns_results,
            })),
            Effect::OpenBackfill(_) | Effect::CloseBackfill | Effect::Stop(_) => {}
        }
    }

    fn connect(&mut self) {
        let agent = self.number;
        let cuts = [Link::Cut, Link::CutToAgent, Link::CutToCoordinator];
        let is_cut = self.sim.is_active(Kind::UplinkLost)
            || cuts
                .into_iter()
                .any(|how| self.sim.is_active(Kind::Link { agent, how }));
        let Some(coordinator) = self.sim.coordinator().filter(|_| !is_cut) else {
            return self.disconnect();
        };
        let (up, from_agent) = link::open(&self.sim, agent, Link::CutToCoordinator);
        let (to_agent, down) = link::open(&self.sim, agent, Link::CutToAgent);
        coordinator.spawn(session::serve(
            coordinator.clone(),
            agent,
            from_agent,
            to_agent,
        ));
        self.link = Some((up, down));
        self.session(Input::Connected);
    }

    fn disconnect(&mut self) {
        self.link = None;
        let jitter = self.rng.span(secs(1)).as_secs_f64();
        let refused = self.sim.record().agents[self.number].revoked_at.is_some();
        self.session(Input::Disconnected { refused, jitter });
    }

    fn send(&self, message: Upstream) {
        if let Some((outbound, _)) = &self.link {
            outbound.send(message);
        }
    }

    fn schedule(&mut self, input: schedule::Input) {
        if self.is_stopping {
            return;
        }
        let (started, mut effects) = (self.sim.now(), Vec::new());
        self.scheduler.on(
            input,
            Now {
                wall: self.clock + started,
                monotonic: started,
            },
            &mut effects,
        );
        for effect in effects {
            if let schedule::Effect::Start(run, ticket) = effect {
                let overlapping = self
                    .running
                    .iter()
                    .filter(|other| other.run.monitor == run.monitor);
                self.load.started(&self.sim, &run, overlapping.count());
                let (observed, duration) = self.simulate_check(&run);
                self.running.push(RunningCheck {
                    run,
                    ticket,
                    started,
                    ends: started + duration,
                    observed,
                });
            }
        }
    }

    fn obstacle(&self, host: usize) -> Option<Obstacle> {
        let mut faults = self.sim.active().into_iter();
        faults.find_map(|it| it.kind.obstacle(&self.sim.world, self.number, host))
    }

    /// The outcome and duration of a check that starts now in this region.
    fn simulate_check(&mut self, run: &DueRun) -> (Observed, Duration) {
        let (sim, own_region) = (&self.sim, self.region);
        let target = sim.world.host(sim.world.monitor(run.monitor));
        let latency = self.rng.span(millis(150));
        if sim.world.declines(own_region, run.check.kind.host()) {
            return (Observed::Denied, latency);
        }
        match self.obstacle(target) {
            Some(Obstacle::DeadResolver) => return (Observed::Unresolved, run.timeout),
            Some(Obstacle::Overload) => return (Observed::Nothing, latency),
            Some(Obstacle::AddressDenied) => return (Observed::Denied, latency),
            None => {}
        }
        let mut result = (Observed::Up, latency);
        for fault in sim.active() {
            result = match fault.kind {
                Kind::Blind { region } if region == own_region && sim.world.has_references => {
                    return (Observed::Blind, run.timeout + secs(2));
                }
                Kind::Blind { region } if region == own_region => {
                    return (Observed::Down, run.timeout);
                }
                Kind::Broken { region } if region == own_region => (Observed::Down, latency),
                Kind::LostResponses { region, percent }
                    if region == own_region && self.rng.percent(percent) =>
                {
                    (Observed::Down, run.timeout)
                }
                Kind::Outage {
                    host,
                    region,
                    silent,
                } if host == target && region.is_none_or(|it| it == own_region) => {
                    (Observed::Down, if silent { run.timeout } else { latency })
                }
                Kind::Flapping { host, period }
                    if host == target
                        && (sim.now() - fault.at).div_duration_f64(period).fract() < 0.5 =>
                {
                    (Observed::Down, latency)
                }
                Kind::CrashLoop { host, down, up }
                    if host == target
                        && (sim.now() - fault.at).as_millis() % (down + up).as_millis()
                            < down.as_millis() =>
                {
                    (Observed::Down, latency)
                }
                Kind::BrokenBackend { host, backends }
                    if host == target && self.rng.below(backends) == 0 =>
                {
                    (Observed::Down, latency)
                }
                _ => continue,
            };
        }
        result
    }

    fn finish_checks(&mut self) {
        let now = self.sim.now();
        while let Some(index) = self.running.iter().position(|check| check.ends <= now) {
            let RunningCheck {
                run,
                mut ticket,
                started,
                ends,
                observed,
            } = self.running.remove(index);
            // Only the network causes timeouts.
            let has_connected =
                ends < started + run.timeout && !self.sim.has(Defect::ConnectionsNotReported);
            let (agent, monitor) = (self.number, self.sim.world.monitor(run.monitor));
            self.sim.trace(format_args!(
                "m{monitor} a{agent} saw {observed:?} at {started:?}"
            ));
            self.sim.record().monitors[monitor].checks[agent]
                .push(Check::new(&run, started, now, observed));
            self.sim.changed.notify_waiters();
            self.is_blind |= observed == Observed::Blind;
            let outcome = match observed {
                Observed::Up => Outcome::Up,
                Observed::Blind if !self.sim.has(Defect::ReferencesIgnored) => {
                    Outcome::Inconclusive(Reason::new(ReasonCode::AgentBlind, ""))
                }
                Observed::Down | Observed::Blind => {
                    Outcome::Down(Reason::new(ReasonCode::Timeout, ""))
                }
                Observed::Nothing => {
                    Outcome::Inconclusive(Reason::new(ReasonCode::AgentOverload, ""))
                }
                Observed::Unresolved => {
                    Outcome::Inconclusive(Reason::new(ReasonCode::AgentResolver, ""))
                }
                Observed::Denied => {
                    Outcome::Inconclusive(Reason::new(ReasonCode::AddressDenied, ""))
                }
            };
            ticket.record(&outcome);
            self.session(Input::Produced(CheckResult {
                monitor: run.monitor,
                agent: AgentId::from_bytes([0; 16]),
                run: run.run,
                check_hash: run.check_hash,
                started: self.clock + started,
                duration: now - started,
                lateness: run.lateness,
                outcome,
                phases: Phases {
                    connect: has_connected.then_some(Duration::ZERO),
                    ..Phases::default()
                },
                observation: None,
                certificate: None,
                trace: None,
            }));
            self.schedule(schedule::Input::Finished(ticket));
        }
    }
}

//! Simulates a scenario's agents, their connections to the coordinator, and the faults of both.

use super::*;

/// A scheduled simulation event.
#[derive(Clone, Debug)]
pub(super) enum Event {
    /// An agent's scheduled check is due.
    Slot(usize),
    /// An on-demand check is due, with `more` runs to follow.
    Run {
        at: usize,
        nonce: u64,
        n: u32,
        more: u32,
    },
    /// A result reaches the coordinator, unless its session has ended.
    Arrive {
        at: usize,
        session: u32,
        result: Box<CheckResult>,
    },
    /// An agent's vote summary reaches the coordinator.
    Summary { at: usize, session: u32 },
    /// A disconnected agent reconnects.
    Reconnect(usize),
}

/// The local state of an agent.
#[derive(Clone, Debug)]
pub(super) struct SimAgent {
    pub(super) id: AgentId,
    pub(super) connected: bool,
    session: u32,
    /// Conclusive results with the current check hash, as (start time, is down).
    seen: Vec<(Time, bool)>,
}

impl SimAgent {
    pub(super) fn new(id: AgentId) -> Self {
        Self {
            id,
            connected: false,
            session: 0,
            seen: Vec::new(),
        }
    }

    pub(super) fn region(&self) -> usize {
        region_of(self.id)
    }

    fn summary(&self, world: &World) -> Option<SummaryEntry> {
        let &(newest, is_down) = self.seen.last()?;
        let run: Vec<_> = self
            .seen
            .iter()
            .rev()
            .take_while(|seen| seen.1 == is_down)
            .collect();
        let other = self.seen.iter().rev().find(|seen| seen.1 != is_down);
        Some(SummaryEntry {
            monitor: world.monitor.id,
            check_hash: world.state.check_hash,
            outcome: if is_down { down() } else { Outcome::Up },
            age: world.now.since(newest),
            streak_length: u32::try_from(run.len()).unwrap(),
            run_age: world.now.since(run.last().unwrap().0),
            other_age: other.map(|seen| world.now.since(seen.0)),
        })
    }
}

impl Sim {
    pub(super) fn handle_event(&mut self, event: Event) {
        match event {
            Event::Slot(at) => {
                let _ = self.check(at, Run::Slot(self.world.now));
                self.schedule(self.world.monitor.spec.interval, Event::Slot(at));
            }
            Event::Run { at, nonce, n, more } => {
                // The next run starts after 1 s or when this one ends, whichever is later.
                let duration = self.check(at, on_demand_run(nonce, n));
                if more > 0 {
                    let next = Event::Run {
                        at,
                        nonce,
                        n: n + 1,
                        more: more - 1,
                    };
                    self.schedule(duration.max(secs(1)), next);
                }
            }
            Event::Arrive {
                at,
                session,
                result,
            } => self.arrive(at, session, &result),
            Event::Summary { at, session } => {
                let agent = &self.agents[at];
                if let Some(entry) = agent
                    .summary(&self.world)
                    .filter(|_| session == agent.session)
                {
                    let agent = agent.id;
                    let before = self.world.votes().0;
                    self.oracle.record_summary(agent);
                    self.apply(Input::Summary { agent, entry });
                    if self.world.votes().0 > before {
                        self.coverage.record("a summary turned a vote down");
                    }
                }
            }
            Event::Reconnect(at) => self.connect(at),
        }
    }

    fn arrive(&mut self, at: usize, session: u32, result: &CheckResult) {
        let agent = &self.agents[at];
        if !agent.connected || session != agent.session {
            self.coverage
                .record("a result of a broken session was lost");
            return;
        }
        let known = self.world.state.voter_of(result.agent).and_then(|voter| {
            self.world.state.voters[voter]
                .streak
                .as_ref()
                .map(|streak| streak.started)
        });
        if known.is_some_and(|newest| newest > result.started) {
            self.coverage.record("a result came after a newer one");
        }
        // Due timers fire before the result is applied, so run them before the oracle records it.
        if self
            .world
            .state
            .next_wake()
            .is_some_and(|wake| wake <= self.world.now)
        {
            self.apply(Input::Tick);
        }
        let assigned = &self.world.monitor.spec.regions;
        if !assigned.contains(&region(region_of(result.agent))) {
            return self.apply(Input::Result(result));
        }
        self.oracle
            .record_result(result, self.world.state.check_hash);
        self.apply(Input::Result(result));
    }

    /// Runs a check, schedules the arrival of its result, and returns its duration.
    fn check(&mut self, at: usize, run: Run) -> Duration {
        let started = self.world.now;
        let agent = &mut self.agents[at];
        // Two runs of one agent with the same start time would count as one.
        if self.world.monitor.paused || agent.seen.last().is_some_and(|seen| seen.0 == started) {
            return secs(0);
        }
        let spurious = !self.healed && self.faults == FaultMode::All && self.rng.one_in(40);
        let is_down = self.target_down[agent.region()] != spurious;
        let is_inconclusive = !self.healed && self.rng.one_in(30);
        let outcome = match (is_inconclusive, is_down) {
            (true, _) => inconclusive(),
            (false, true) => down(),
            (false, false) => Outcome::Up,
        };
        if outcome.is_conclusive() {
            agent.seen.push((started, is_down));
        }
        let (id, session, connected) = (agent.id, agent.session, agent.connected);
        let timeout = u64::try_from(self.world.monitor.spec.timeout.as_millis()).unwrap();
        let duration = match is_down && self.rng.one_in(2) {
            true => timeout,
            false => 20 + self.rng.below(200),
        };
        let duration = Duration::from_millis(duration);
        if !connected {
            return duration;
        }
        // While faults are active, some results are delayed enough to arrive out of order.
        let latency = match (self.healed, self.rng.one_in(20)) {
            (true, _) => 20,
            (false, true) => self.rng.below(20_000),
            (false, false) => 5 + self.rng.below(100),
        };
        let result = Box::new(self.world.result(id, started, run, &outcome));
        self.schedule(
            duration + Duration::from_millis(latency),
            Event::Arrive {
                at,
                session,
                result,
            },
        );
        duration
    }

    pub(super) fn handle_request(&mut self, check: &CheckNow) {
        let at = self
            .agents
            .iter()
            .position(|agent| agent.id == check.agent)
            .unwrap();
        assert!(
            self.agents[at].connected,
            "a check was requested from a disconnected agent"
        );
        // Simulate a request that a budget rejects. Scheduled checks must then suffice.
        if !self.healed && self.rng.one_in(10) {
            return;
        }
        let wait = check.delay + Duration::from_millis(5 + self.rng.below(100));
        let (nonce, more) = (check.nonce, check.count - 1);
        self.schedule(
            wait,
            Event::Run {
                at,
                nonce,
                n: 0,
                more,
            },
        );
    }

    pub(super) fn connect(&mut self, at: usize) {
        let agent = &mut self.agents[at];
        if agent.connected {
            return;
        }
        agent.connected = true;
        agent.session += 1;
        let (id, session) = (agent.id, agent.session);
        let region = region(region_of(id));
        self.apply(Input::Agent {
            agent: id,
            region,
            status: AgentStatus::Connected,
        });
        let wait = Duration::from_millis(self.rng.below(500));
        self.schedule(wait, Event::Summary { at, session });
    }

    pub(super) fn disconnect(&mut self, at: usize) {
        let agent = &mut self.agents[at];
        if !agent.connected {
            return;
        }
        agent.connected = false;
        let (id, now) = (agent.id, self.world.now);
        let region = region(region_of(id));
        self.apply(Input::Agent {
            agent: id,
            region,
            status: AgentStatus::Lost(now),
        });
    }

    /// Restarts the coordinator, which keeps only the durable state.
    fn restart(&mut self) {
        if self.world.state.incident().is_some() {
            self.coverage.record("a start with an incident open");
        }
        if self.world.state.round.is_some() {
            self.coverage.record("a start while a round ran");
        }
        self.world.restart();
        self.oracle.forget();
        for at in 0..self.agents.len() {
            let was_connected = std::mem::take(&mut self.agents[at].connected);
            if was_connected {
                let wait = Duration::from_millis(self.rng.below(5000));
                self.schedule(wait, Event::Reconnect(at));
            }
        }
    }

    fn save(&mut self, change: impl FnOnce(&mut Monitor)) {
        change(&mut self.world.monitor);
        let monitor = self.world.monitor.clone();
        let before = (self.world.state.check_hash, self.world.state.activity);
        self.apply(Input::Saved(&monitor));
        if before != (self.world.state.check_hash, self.world.state.activity) {
            self.oracle.forget();
            self.agents.iter_mut().for_each(|agent| agent.seen.clear());
        }
        self.oracle.keep(&monitor.spec.regions);
    }

    /// Applies a random fault, recovery, edit or operator action.
    pub(super) fn inject_any_fault(&mut self) {
        let regions = self.target_down.len();
        let r = usize::try_from(self.rng.below(regions as u64)).unwrap();
        let at = usize::try_from(self.rng.below(self.agents.len() as u64)).unwrap();
        let by = "ann".to_owned();
        match self.rng.below(22) {
            0..3 => self.target_down[r] = !self.target_down[r],
            3 | 4 => self.target_down.fill(true),
            5..8 => self.target_down.fill(false),
            8..11 => self.disconnect(at),
            11..14 => self.connect(at),
            14 => self.restart(),
            15 => {
                let force = self.rng.one_in(2);
                self.apply(Input::Action(by, ActionKind::Resolve { force }));
            }
            16 => self.apply(Input::Action(by, ActionKind::Acknowledge(String::new()))),
            17 => {
                let paused = !self.world.monitor.paused && self.rng.one_in(2);
                self.save(|monitor| monitor.paused = paused);
            }
            18 => {
                let timeout = secs(2 + self.rng.below(8));
                self.save(|monitor| monitor.spec.timeout = timeout);
            }
            19 => {
                let keep = self.rng.next_u64();
                self.save(|monitor| {
                    let regions = (0..regions).filter(|r| keep >> r & 1 == 1 || *r == 0);
                    monitor.spec.regions = regions.map(region).collect();
                });
            }
            20 => {
                // A region fails alone, and then loses its agents.
                self.target_down.fill(false);
                self.target_down[r] = true;
                self.run(secs(400));
                for at in 0..self.agents.len() {
                    if self.agents[at].region() == r {
                        self.disconnect(at);
                    }
                }
            }
            _ => {
                let policy = self
                    .rng
                    .choose(&[Policy::Majority, Policy::All, Policy::Any]);
                self.save(|monitor| monitor.spec.quorum = policy);
            }
        }
    }

    /// Toggles the false failure of region 0, disconnects or reconnects an agent, or restarts the
    /// coordinator.
    pub(super) fn inject_false_failure(&mut self) {
        let at = usize::try_from(self.rng.below(self.agents.len() as u64)).unwrap();
        match self.rng.below(10) {
            0..4 => self.target_down[0] = !self.target_down[0],
            4..6 => self.disconnect(at),
            6..9 => self.connect(at),
            _ => self.restart(),
        }
    }

    /// Stops all faults and brings the target up.
    pub(super) fn heal(&mut self) {
        self.healed = true;
        self.target_down.fill(false);
        for at in 0..self.agents.len() {
            self.connect(at);
        }
        let regions = 0..self.target_down.len();
        self.save(|monitor| {
            monitor.paused = false;
            monitor.spec.regions = regions.map(region).collect();
        });
    }
}

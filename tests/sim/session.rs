//! The coordinator's side of an agent's connection: the product's `CoordinatorEnd` between a link and the engine.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use vigilmon_common::id::{AgentId, MonitorId, SessionId};
use vigilmon_common::name::Region;
use vigilmon_common::outcome::Outcome;
use vigilmon_common::result::{CheckResult, Run};
use vigilmon_common::session::agent;
use vigilmon_common::session::coordinator::{
    Admitted, CREDITS, Closed, CoordinatorEnd, Effect, Input,
};
use vigilmon_common::session::messages::{Ack, AgentMessage, CoordinatorMessage};
use vigilmon_engine::engine::{ConnectingAgent, SESSION_QUEUE, ToAgent};
use vigilmon_proto::convert::session::{agent_message_from_wire, batch_from_wire};
use vigilmon_proto::v1;
use vigilmon_runtime::clock::ClockSteps;

use crate::coordinator::{Coordinator, token};
use crate::faults::{Kind, Link};
use crate::link::{Receiver, Sender};
use crate::mutants::Defect;
use crate::simulation::Sim;
use crate::world::{millis, secs};

/// An agent's message in wire form, in which times are ages.
pub(crate) enum Upstream {
    Session(Box<v1::AgentMessage>),
    Backfill(v1::ResultBatch),
}

struct Session<'a> {
    sim: &'a Sim,
    coordinator: &'a Coordinator,
    agent: usize,
    id: AgentId,
    region: Region,
    end: CoordinatorEnd,
    effects: Vec<Effect>,
    outbound: Sender<agent::Input>,
    /// The transit times of recent keepalives. The coordinator cannot detect a delay that they all
    /// share.
    keepalive_delays: VecDeque<Duration>,
    /// The transit time of the last message.
    delay: Duration,
    reported_monitors: BTreeSet<MonitorId>,
}

/// Here and below, `None` ends the session.
pub(crate) async fn serve(
    coordinator: Arc<Coordinator>,
    agent: usize,
    mut inbound: Receiver<Upstream>,
    outbound: Sender<agent::Input>,
) -> Option<()> {
    let (sim, engine) = (&*coordinator.sim, &coordinator.engine);
    let (Upstream::Session(wire), delay) = inbound.receive().await? else {
        panic!("the session began with a backfill instead of Hello")
    };
    let Ok(AgentMessage::Hello(hello)) =
        agent_message_from_wire(*wire, AgentId::from_bytes([0; 16]), sim.wall())
    else {
        panic!("the session did not begin with Hello")
    };
    let sent = sim.now() - delay;
    let connecting = ConnectingAgent {
        token: token(sim.world.agents[agent]),
        name: hello.name.clone(),
        region: hello.region.clone(),
        boot: hello.boot,
        build: String::new(),
        capabilities: Vec::new(),
        session: SessionId::from_bytes(sent.as_millis().to_be_bytes()),
    };
    let (id, session_id) = (connecting.agent(), connecting.session);
    coordinator
        .fences
        .lock()
        .unwrap()
        .admit(id, hello.boot)
        .ok()?;
    sim.record().connecting(agent);
    let unnoticed = coordinator.unnoticed.lock().unwrap().remove(&agent);
    let (assignment, mut from_engine) = match unnoticed {
        Some(from_engine) => (engine.snapshot(id).await.ok()?, from_engine),
        None => {
            let (sender, from_engine) = mpsc::channel(SESSION_QUEUE);
            (
                engine.connect(connecting, None, sender).await.ok()?,
                from_engine,
            )
        }
    };
    sim.record().connected(sim, agent, id, session_id);
    let mut effects = Vec::new();
    let admitted = Admitted {
        agent: id,
        session: session_id,
        protocol: 1,
        assignment,
    };
    let mut session = Session {
        sim,
        coordinator: &coordinator,
        agent,
        id,
        end: CoordinatorEnd::open(&hello, admitted, sim.wall(), &mut effects),
        region: hello.region,
        effects,
        outbound,
        keepalive_delays: [sim.now() - sent].into(),
        delay,
        reported_monitors: BTreeSet::new(),
    };
    session.run(&mut inbound, &mut from_engine).await;
    if sim.has(Defect::ReconnectUnnoticed)
        && sim.is_active(Kind::Link {
            agent,
            how: Link::Slow,
        })
    {
        coordinator
            .unnoticed
            .lock()
            .unwrap()
            .insert(agent, from_engine);
    } else if sim.has(Defect::DepartureNoticedLate) && sim.now() > sim.world.fault_phase {
        sim.record().disconnected(sim, agent, session_id);
        tokio::time::sleep(secs(60)).await;
        engine.disconnect(id, session_id).await;
    } else {
        engine.disconnect(id, session_id).await;
        sim.record().disconnected(sim, agent, session_id);
    }
    None
}

impl Session<'_> {
    async fn run(
        &mut self,
        inbound: &mut Receiver<Upstream>,
        from_engine: &mut mpsc::Receiver<ToAgent>,
    ) -> Option<()> {
        let mut steps = ClockSteps::new(self.coordinator.engine.clock().clone());
        let mut inputs = VecDeque::new();
        loop {
            for effect in std::mem::take(&mut self.effects) {
                self.perform(effect, &mut inputs).await?;
            }
            let mut received = None;
            if inputs.is_empty() {
                let wait = self.end.next_wake()?.since(self.sim.wall());
                tokio::select! {
                    biased;
                    message = from_engine.recv() => inputs.push_back(self.engine_input(message?)),
                    message = inbound.receive() => received = Some(message?),
                    () = tokio::time::sleep(wait) => {}
                }
            }
            let (now, stepped) = steps.now();
            if let Some(by_millis) = stepped {
                self.end.clock_stepped(by_millis);
            }
            let input = match received {
                None => inputs.pop_front().unwrap_or(Input::Tick),
                Some((Upstream::Session(wire), delay)) => {
                    self.delay = delay;
                    Input::Received(agent_message_from_wire(*wire, self.id, now).unwrap())
                }
                Some((Upstream::Backfill(wire), _)) => {
                    self.backfill(wire).await?;
                    continue;
                }
            };
            self.end.on(input, now, &mut self.effects);
        }
    }

    fn engine_input(&self, command: ToAgent) -> Input {
        match command {
            ToAgent::CheckNow(request)
                if request.count > 10 && self.sim.has(Defect::LongRechecksDropped) =>
            {
                Input::Tick
            }
            ToAgent::CheckNow(request) => {
                self.sim
                    .record()
                    .check_requested(self.sim, self.agent, &request);
                Input::CheckNow(request)
            }
            ToAgent::Delta(delta) => Input::Delta(delta),
            ToAgent::RequestSummary(monitors) => Input::RequestSummary(monitors),
            ToAgent::Close(why) => Input::Leave(why),
        }
    }

    async fn perform(&mut self, effect: Effect, inputs: &mut VecDeque<Input>) -> Option<()> {
        let (sim, agent, engine) = (self.sim, self.agent, &self.coordinator.engine);
        let hidden_delay = self
            .keepalive_delays
            .iter()
            .copied()
            .fold(self.delay, Duration::min);
        match effect {
            Effect::Send(CoordinatorMessage::Delta(_))
                if sim.is_active(Kind::Link {
                    agent,
                    how: Link::LosesDeltas,
                }) => {}
            Effect::Send(message) => self.outbound.send(agent::Input::Received(message)),
            Effect::Results { seq, .. }
                if sim.has(Defect::ReplacementIgnored)
                    && sim.world.spare_agents.contains(&agent) =>
            {
                inputs.push_back(Input::Durable(seq));
            }
            Effect::Results { results, seq } => {
                let places = sim.record().handed_over(sim, agent, &results, hidden_delay);
                let results = self.with_invented_ups(results);
                engine
                    .results(&self.region, results)
                    .await
                    .ok()?
                    .durable()
                    .await
                    .ok()?;
                sim.record().decided(agent, &places);
                inputs.push_back(Input::Durable(seq));
            }
            Effect::Summary(mut entries) => {
                sim.record()
                    .summarized(agent, sim.now() - self.delay, hidden_delay);
                for entry in &mut entries {
                    self.reported_monitors.insert(entry.monitor);
                    if sim.has(Defect::SummaryInventsAnUp)
                        && entry.outcome.is_down()
                        && entry.other_age.is_none()
                    {
                        (entry.run_age, entry.other_age) = (entry.age, Some(entry.age + secs(1)));
                    }
                    sim.record().summary_delivered(sim, entry);
                }
                engine.summary(self.id, entries).await.ok()?;
            }
            Effect::Health(health) => {
                self.keepalive_delays.truncate(7);
                self.keepalive_delays.push_front(self.delay);
                engine.record_agent_status(self.id, Some(health), None);
            }
            Effect::WantSnapshot => {
                inputs.push_back(Input::Snapshot(engine.snapshot(self.id).await.ok()?))
            }
            Effect::Close(why) => {
                sim.require(
                    matches!(why, Closed::Silent | Closed::Left(_)),
                    "an agent sends in order and within its credits",
                    why,
                );
                return None;
            }
            Effect::Rejected(rejects) if !sim.has(Defect::RejectsIgnored) => {
                engine.record_agent_status(self.id, None, Some(rejects))
            }
            Effect::Rejected(_)
            | Effect::Gap(_)
            | Effect::CheckResponse { .. }
            | Effect::ClockOff(_)
            | Effect::AddressReport(_) => {}
        }
        Some(())
    }

    /// For a mutant: fabricates an Up result just before a new agent's first result.
    fn with_invented_ups(&mut self, mut results: Vec<CheckResult>) -> Vec<CheckResult> {
        if self.sim.has(Defect::NewAgentInventsAnUp)
            && let Some(first) = results.first()
            && self.reported_monitors.insert(first.monitor)
            && self.sim.record().monitors[self.sim.world.monitor(first.monitor)]
                .open
                .is_none()
        {
            let started = first.started - millis(1);
            results.insert(
                0,
                CheckResult {
                    started,
                    run: Run::Slot(started),
                    outcome: Outcome::Up,
                    ..first.clone()
                },
            );
        }
        results
    }

    async fn backfill(&self, wire: v1::ResultBatch) -> Option<()> {
        let (now, mut refused) = (self.sim.wall(), Vec::new());
        let batch = batch_from_wire(wire, self.id, now).unwrap();
        let seq = batch.end_seq() - 1;
        let engine = &self.coordinator.engine;
        let accepts = |monitor| engine.is_checked_from(monitor, &self.region);
        let results = self
            .end
            .validator()
            .usable_for(accepts, batch, now, &mut refused);
        self.coordinator
            .engine
            .backfill(&self.region, results.clone())
            .await
            .ok()?;
        self.sim
            .record()
            .back_filled(self.sim, self.agent, &results);
        self.outbound.send(agent::Input::BackfillAcked(Ack {
            seq,
            refused,
            credits: CREDITS,
        }));
        Some(())
    }
}

//! Invariants about sessions, assignments and the load on targets.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_common::id::{AgentId, MonitorId, SessionId};
use vigilmon_common::identity::{AssignmentDigest, phase};
use vigilmon_common::result::Run;
use vigilmon_common::schedule::{Assignment, DueRun};
use vigilmon_common::session::agent::Change;
use vigilmon_common::session::messages::{CheckNow, Target};

use super::{LAG, Record};
use crate::simulation::Sim;
use crate::world::secs;

impl Record {
    pub(crate) fn connected(&mut self, sim: &Sim, number: usize, id: AgentId, session: SessionId) {
        sim.trace(format_args!("a{number} connects"));
        let agent = &mut self.agents[number];
        if let (Some(former), Some(coordinator)) =
            (agent.session.replace(session), sim.coordinator())
        {
            let is_live = |session| coordinator.engine.is_live(id, session);
            sim.require(
                !(is_live(former) && is_live(session)),
                "an agent has one live session",
                number,
            );
        }
        sim.require(
            agent.revoked_at.is_none_or(|at| sim.now() < at + LAG),
            "a revoked agent cannot reconnect",
            number,
        );
        (agent.id, agent.connected_at, agent.lost_at) = (Some(id), sim.now(), None);
        agent.is_connecting = false;
    }

    pub(crate) fn connecting(&mut self, agent: usize) {
        let agent = &mut self.agents[agent];
        (agent.lost_at, agent.is_connecting) = (None, true);
    }

    pub(crate) fn disconnected(&mut self, sim: &Sim, agent: usize, session: SessionId) {
        if self.agents[agent].session == Some(session) {
            sim.trace(format_args!("a{agent} is lost"));
            self.agents[agent].lost_at = Some(sim.now());
            sim.changed.notify_waiters();
        }
    }

    /// A host's budget is ten checks and two per second, and a longer request takes all of it. Each of its monitors adds
    /// four requests, and one per interval or minute. The checks of ancestors and dependents are exempt, and so are
    /// those after a maintenance window.
    pub(crate) fn check_requested(&mut self, sim: &Sim, agent: usize, request: &CheckNow) {
        let Target::Monitor { monitor, .. } = request.target else {
            return;
        };
        let (now, monitor) = (sim.now(), sim.world.monitor(monitor));
        sim.trace(format_args!(
            "m{monitor} a{agent} is asked for {}",
            request.count
        ));
        let follows_window = self
            .last_window_end(sim)
            .is_some_and(|at| now < at + secs(600));
        if sim.world.graph.has_edge_at(monitor)
            || (follows_window && self.monitors[monitor].open.is_some())
        {
            return;
        }
        let host = sim.world.host(monitor);
        if self.is_renewal(now, agent, monitor) {
            self.spend(
                sim,
                agent,
                (host, true),
                request.count,
                (request.count.max(10), 2.0),
            );
        }
        let (mut burst, mut per_second) = (request.count.max(10), 2.0);
        for other in self.monitors.iter().skip(host).step_by(sim.world.hosts) {
            let checks = other.spec.failures.max(other.spec.successes).get();
            burst += 4 * u32::from(checks);
            per_second += f64::from(checks) / other.spec.interval.min(secs(60)).as_secs_f64();
        }
        self.spend(
            sim,
            agent,
            (host, false),
            request.count,
            (burst, per_second),
        );
    }

    /// Whether only a reconnection can have caused a request. Those may use the host's budget alone.
    fn is_renewal(&self, now: Duration, agent: usize, monitor: usize) -> bool {
        let monitor = &self.monitors[monitor];
        // From 30 s after a restart, a timer requests the votes of agents that have not reported since.
        let is_vote_missing = self.started_at.last().is_some_and(|&start| {
            let mut checks = monitor.checks[agent].iter();
            now >= start + secs(30) && checks.all(|it| it.handed_at < Some(start))
        });
        let has_timer = monitor.spec.interval > secs(60)
            || !monitor.spec.down_after.is_zero()
            || is_vote_missing;
        let mut handed_over = monitor
            .checks
            .iter()
            .flatten()
            .filter_map(|it| it.handed_at);
        monitor.open.is_some()
            && !has_timer
            && now < self.agents[agent].connected_at + secs(1)
            && handed_over.all(|at| at + LAG < now)
    }

    fn spend(
        &mut self,
        sim: &Sim,
        agent: usize,
        budget: (usize, bool),
        checks: u32,
        (burst, per_second): (u32, f64),
    ) {
        let now = sim.now();
        let (used, at) = self.agents[agent].budget_used.entry(budget).or_default();
        *used = (*used - (now - *at).as_secs_f64() * per_second).max(0.0) + f64::from(checks);
        *at = now;
        sim.require(
            *used <= f64::from(burst) + LAG.as_secs_f64() * per_second,
            "re-checks stay within their budget",
            agent,
        );
    }
}

/// The start times of one agent process's scheduled checks, per assignment.
#[derive(Default)]
pub(crate) struct Load(BTreeMap<MonitorId, (Assignment, Vec<Duration>)>);

impl Load {
    pub(crate) fn assigned(&mut self, sim: &Sim, agent: usize, change: &Change) {
        self.0
            .retain(|monitor, _| !change.removes.contains(monitor));
        for upsert in &change.upserts {
            self.0
                .insert(upsert.monitor(), (upsert.clone().into(), Vec::new()));
        }
        let held = self.0.values().map(|(assignment, _)| assignment);
        let mut digest = AssignmentDigest::EMPTY;
        held.clone()
            .for_each(|it| digest.add(it.monitor, it.spec_hash));
        sim.require(
            change.position.is_none_or(|it| it.digest == digest),
            "an agent holds a whole assignment, never a part",
            agent,
        );
        sim.record().agents[agent].assigned = held
            .map(|it| (sim.world.monitor(it.monitor), it.clone()))
            .collect();
    }

    pub(crate) fn started(&mut self, sim: &Sim, run: &DueRun, overlapping: usize) {
        sim.require(
            overlapping < 6,
            "a monitor has at most two scheduled and four requested checks at a time",
            run.monitor,
        );
        let Run::Slot(slot) = run.run else { return };
        let Some((assignment, starts)) = self.0.get_mut(&run.monitor) else {
            return sim.require(false, "only assigned monitors are checked", run.monitor);
        };
        // One of the first two is a new monitor's immediate check.
        if let [_, .., last] = starts[..] {
            let interval = assignment.interval;
            sim.require(
                sim.now() >= last + interval / 2,
                "planned checks are half an interval apart",
                run.monitor,
            );
            let is_in_phase =
                slot.since(slot.floor(interval)) == phase(run.monitor, interval, assignment.place);
            sim.require(
                is_in_phase,
                "scheduled checks keep their offset within the interval",
                run.monitor,
            );
        }
        starts.push(sim.now());
    }
}

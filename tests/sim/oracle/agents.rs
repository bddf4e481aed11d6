//! Promises about sessions, assignments and the load on targets.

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
use crate::world::millis;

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
            "a revoked agent stays out",
            number,
        );
        (agent.id, agent.connected_at, agent.lost_at) = (Some(id), sim.now(), None);
    }

    pub(crate) fn disconnected(&mut self, sim: &Sim, agent: usize, session: SessionId) {
        if self.agents[agent].session == Some(session) {
            sim.trace(format_args!("a{agent} is lost"));
            self.agents[agent].lost_at = Some(sim.now());
            sim.changed.notify_waiters();
        }
    }

    /// Ten runs at once and two a second; a longer request takes a full budget. The checks of ancestors and dependents
    /// are exempt.
    pub(crate) fn asked(&mut self, sim: &Sim, agent: usize, ask: &CheckNow) {
        const RUN: Duration = millis(500);
        let Target::Monitor { monitor, .. } = ask.what else {
            return;
        };
        let (now, monitor) = (sim.now(), sim.world.monitor(monitor));
        sim.trace(format_args!(
            "m{monitor} a{agent} is asked for {}",
            ask.count
        ));
        if sim.world.graph.has_edge_at(monitor) {
            return;
        }
        let full_at = self.agents[agent]
            .budget_full_at
            .entry(sim.world.host(monitor))
            .or_default();
        *full_at = now.max(*full_at) + RUN * ask.count;
        sim.require(
            *full_at <= now + RUN * ask.count.max(10) + LAG,
            "re-checks stay within their budget",
            agent,
        );
    }
}

/// What one process of an agent has started of each assignment.
#[derive(Default)]
pub(crate) struct Load(BTreeMap<MonitorId, (Assignment, Vec<Duration>)>);

impl Load {
    pub(crate) fn assigned(&mut self, sim: &Sim, agent: usize, change: &Change) {
        self.0
            .retain(|monitor, _| !change.removes.contains(monitor));
        for upsert in &change.upserts {
            self.0.insert(
                upsert.assignment.monitor,
                (upsert.assignment.clone(), Vec::new()),
            );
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

    pub(crate) fn started(&mut self, sim: &Sim, run: &DueRun, others_on_host: usize) {
        sim.require(
            others_on_host < 10,
            "a host gets ten checks at once at most",
            run.monitor,
        );
        let Run::Slot(slot) = run.run else { return };
        let Some((assignment, starts)) = self.0.get_mut(&run.monitor) else {
            return sim.require(false, "only assigned monitors are checked", run.monitor);
        };
        // One of the first two is the check that a new monitor gets at once.
        if let [_, .., last] = starts[..] {
            let interval = assignment.interval;
            sim.require(
                sim.now() >= last + interval / 2,
                "planned checks are half an interval apart",
                run.monitor,
            );
            let is_in_phase =
                slot.since(slot.floor(interval)) == phase(run.monitor, interval, assignment.place);
            sim.require(is_in_phase, "slots keep their phase", run.monitor);
        }
        starts.push(sim.now());
    }
}

//! A test oracle that validates each opened incident against the raw results.
//!
//! It keeps every live result and checks the necessary conditions for an incident, without using
//! the state machine's rounds, regions or voters. Incidents must not overlap, and must have unique
//! IDs.

use vigilmon_model::id::IncidentId;

use super::*;

#[derive(Clone, Debug)]
struct LiveResult {
    started: Time,
    outcome: Outcome,
}

/// The live results since the last restart, the regions that recovered before it, and past
/// incidents.
#[derive(Debug, Default)]
pub(super) struct Oracle {
    live: BTreeMap<AgentId, Vec<LiveResult>>,
    /// Agents that sent a summary. Their streak may include results that the oracle did not see.
    summarized: BTreeSet<AgentId>,
    recovered: BTreeSet<usize>,
    ids: BTreeSet<IncidentId>,
    last_end: Option<Time>,
}

impl Oracle {
    pub(super) fn forget(&mut self) {
        for (&agent, live) in &self.live {
            if live.iter().any(|observed| !observed.outcome.is_down()) {
                self.recovered.insert(region_of(agent));
            }
        }
        self.live.clear();
        self.summarized.clear();
    }

    /// Discards the results of all other regions.
    pub(super) fn keep(&mut self, regions: &[Region]) {
        self.live
            .retain(|&agent, _| regions.contains(&region(region_of(agent))));
    }

    pub(super) fn record_summary(&mut self, agent: AgentId) {
        self.summarized.insert(agent);
    }

    pub(super) fn record_result(
        &mut self,
        result: &CheckResult,
        check_hash: vigilmon_model::monitor::CheckHash,
    ) {
        let live = self.live.entry(result.agent).or_default();
        let newer = live.last().is_none_or(|last| last.started < result.started);
        if newer && result.check_hash == check_hash && result.outcome.is_conclusive() {
            let (started, outcome) = (result.started, result.outcome.clone());
            live.push(LiveResult { started, outcome });
        }
    }

    pub(super) fn verify(&mut self, world: &World, agents: &[SimAgent], incident: &Incident) {
        let last = incident.transitions.last().unwrap();
        match last.kind {
            TransitionKind::Opened => {
                assert!(self.ids.insert(incident.id), "duplicate incident ID");
                let after = self.last_end.is_none_or(|end| incident.started_at >= end);
                assert!(after, "incidents overlap");
                self.verify_votes(world, agents, incident);
            }
            TransitionKind::Widened => self.verify_votes(world, agents, incident),
            TransitionKind::Resolved => {
                self.last_end = incident.ended_at;
                if incident.resolution == Some(Resolution::Recovered) {
                    self.verify_recovery(world, agents, incident);
                }
            }
            TransitionKind::Narrowed
            | TransitionKind::Acknowledged
            | TransitionKind::Commented
            | TransitionKind::Flapping => {}
        }
    }

    /// Asserts that enough regions have an agent whose newest live result is Down and fresh. A
    /// region that fails alone must have failed twice.
    fn verify_votes(&self, world: &World, agents: &[SimAgent], incident: &Incident) {
        let rules = &world.state.rules;
        let fails = |agent: &&SimAgent| {
            let newest = self.live.get(&agent.id).and_then(|live| live.last());
            newest.is_some_and(|observed| {
                observed.outcome.is_down() && world.now.since(observed.started) < rules.window()
            })
        };
        let failing: Vec<&SimAgent> = agents.iter().filter(fails).collect();
        let regions: BTreeSet<usize> = failing.iter().map(|agent| agent.region()).collect();
        // An outage that becomes total needs no quorum, but no region may pass.
        let was_global =
            matches!(&incident.transitions[..], [.., it, _] if it.scope == Scope::Global);
        assert!(!was_global || world.votes().1 == 0, "a region still passes");
        let needed = match incident.scope {
            Scope::Global if !was_global => usize::from(rules.quorum.required()),
            Scope::Global | Scope::Regional | Scope::System => 1,
        };
        assert!(
            regions.len() >= needed,
            "{} regions fail, {needed} needed: {:#?}",
            regions.len(),
            incident.transitions.last(),
        );
        if regions.len() == 1 {
            let twice = failing.iter().any(|agent| self.seen_twice(agent.id));
            assert!(twice, "one lost packet opened an incident");
        }
    }

    fn seen_twice(&self, agent: AgentId) -> bool {
        let live = &self.live[&agent];
        let run = live
            .iter()
            .rev()
            .take_while(|observed| observed.outcome.is_down());
        let first = run.last().map(|observed| observed.started);
        let newest = live.last().map(|observed| observed.started);
        newest >= first.map(|at| at + secs(1)) || self.summarized.contains(&agent)
    }

    /// Asserts that every affected region that is still assigned reported a live Up result.
    fn verify_recovery(&self, world: &World, agents: &[SimAgent], incident: &Incident) {
        for affected in &incident.affected_regions {
            if !world.monitor.spec.regions.contains(affected) {
                continue;
            }
            let here = agents
                .iter()
                .filter(|agent| region(agent.region()) == *affected);
            let up = here.filter(|agent| {
                let live = self.live.get(&agent.id);
                live.is_some_and(|live| live.iter().any(|observed| !observed.outcome.is_down()))
            });
            let before = self.recovered.iter().any(|&r| region(r) == *affected);
            assert!(before || up.count() > 0, "{affected} never reported Up");
        }
    }
}

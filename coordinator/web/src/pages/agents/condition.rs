//! The state of an agent, and its problems with their fixes.

use std::collections::BTreeMap;

use vigilmon_api::api::{AgentView, Resources, Viewer};
use vigilmon_common::fleet::{outdated, quarantine};
use vigilmon_common::id::IncidentId;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::plural::pluralize;
use vigilmon_common::time::Time;

use crate::pages::components::code_spans::CodeSpans;

/// The most monitors that are listed for an agent that cannot check them.
const REJECTED_MAX: usize = 5;

/// Ordered as in the list: the most severe problem first.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum AgentState {
    Disconnected,
    Blind,
    Quarantined,
    Degraded,
    Outdated,
    Connected,
    Revoked,
}

impl AgentState {
    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Disconnected => "disconnected",
            Self::Blind => "blind",
            Self::Quarantined => "quarantined",
            Self::Degraded => "degraded",
            Self::Outdated => "outdated",
            Self::Connected => "connected",
            Self::Revoked => "revoked",
        }
    }

    pub(super) const fn class(self) -> &'static str {
        match self {
            Self::Disconnected => "lost",
            _ => self.label(),
        }
    }
}

pub(super) struct Problem {
    pub(super) state: AgentState,
    pub(super) cause: String,
    pub(super) fix: Option<CodeSpans>,
    pub(super) incident: Option<IncidentId>,
}

impl Problem {
    fn new(state: AgentState, cause: impl Into<String>, fix: &str) -> Self {
        Self {
            state,
            cause: cause.into(),
            fix: (!fix.is_empty()).then(|| CodeSpans::new(fix)),
            incident: None,
        }
    }
}

/// The quarantined regions, each with its incident.
pub(super) type Quarantines = BTreeMap<Region, IncidentId>;

pub(super) fn quarantines(ctx: &Viewer) -> Quarantines {
    let open = ctx.incidents(true).into_iter();
    open.filter_map(|incident| Some((quarantine::quarantined_region(&incident)?, incident.id)))
        .collect()
}

/// An agent's problems, the most severe first.
pub(super) fn problems(
    agent: &AgentView,
    resources: &Resources,
    quarantines: &Quarantines,
    now: Time,
) -> Vec<Problem> {
    let record = &agent.record;
    if record.revoked_at.is_some() {
        let fix = "To use its host again, add an agent with a new token.";
        return vec![Problem::new(
            AgentState::Revoked,
            "It cannot connect anymore.",
            fix,
        )];
    }
    let mut problems = match agent.session {
        Some(_) => reported(agent, resources),
        None => vec![Problem::new(
            AgentState::Disconnected,
            "It has no connection to the coordinator.",
            "Check that it is running, and read its log. If you no longer need it, revoke it.",
        )],
    };
    if let Some(incident) = quarantines.get(&record.region) {
        let cause = "Many monitors fail only in its region, so the region does not vote.";
        let fix = "Check the region's network. The quarantine ends when the failures stop, or \
                   when you resolve its incident.";
        problems.push(Problem {
            incident: Some(*incident),
            ..Problem::new(AgentState::Quarantined, cause, fix)
        });
    }
    if agent.takeovers.duplicate_seen_at(now).is_some() {
        problems.push(Problem::new(
            AgentState::Degraded,
            "Several processes use its name and token, and keep disconnecting each other.",
            "Stop the duplicate, or add it as a separate agent.",
        ));
    }
    let version = env!("CARGO_PKG_VERSION");
    if let Some(cause) = outdated::cause(&record.build, &record.capabilities, version) {
        let fix = format!("Upgrade it to version {version}. It keeps its token.");
        let cause = format!("It {cause}.");
        problems.push(Problem::new(AgentState::Outdated, cause, &fix));
    }
    problems.sort_by_key(|problem| problem.state);
    problems
}

/// The problems that a connected agent reports itself.
fn reported(agent: &AgentView, resources: &Resources) -> Vec<Problem> {
    let faults = agent.health.iter().flat_map(|health| &health.faults);
    let mut problems: Vec<Problem> = faults
        .map(|fault| match fault.code {
            ReasonCode::AgentBlind => Problem::new(
                AgentState::Blind,
                "It cannot reach its reference targets, so it does not report unresponsive \
                 targets as down.",
                "Check its network and its `--references` setting.",
            ),
            ReasonCode::AgentOverload => Problem::new(
                AgentState::Degraded,
                format!("It is overloaded: {}.", fault.text),
                &format!(
                    "To keep alerts on time, {}.",
                    vigilmon_common::fleet::overload::REMEDY
                ),
            ),
            _ => Problem::new(
                AgentState::Degraded,
                format!("It reports a fault: {fault}."),
                "Read its log. The affected checks do not vote until the fault clears.",
            ),
        })
        .collect();
    let rejected = resources.rejected_by(agent);
    // The text of a rejection includes its fix.
    let mut add = |cause| problems.push(Problem::new(AgentState::Degraded, cause, ""));
    for reject in rejected.iter().take(REJECTED_MAX) {
        let name = resources.watched_name(reject.monitor);
        let name = name.map_or_else(|| reject.monitor.to_string(), |name| name.to_string());
        add(format!("It cannot check {name}: {}.", reject.text));
    }
    if rejected.len() > REJECTED_MAX {
        let more = pluralize(rejected.len() - REJECTED_MAX, "more monitor");
        add(format!("It cannot check {more}."));
    }
    problems
}

#[cfg(test)]
mod tests;

//! Opens and resolves the `agent_overload` system incident in the project that owns the agents.

use vigilmon_common::fleet::presence::{LOST_AFTER, WARM_UP};
use vigilmon_common::fleet::{overload, system};
use vigilmon_common::incident::Subject;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Failure, ProjectFleet};
use crate::engine::AgentView;

impl ProjectFleet<'_> {
    pub(super) async fn review_overload(&mut self, now: Time) -> Result<(), Failure> {
        let key = system::project_key(self.project.id, ReasonCode::AgentOverload, overload::ABOUT);
        let open = self.system.get(&key).and_then(|log| log.open.as_ref());
        let is_listed = |agent: &AgentView| matches!(open.map(|it| &it.subject), Some(Subject::System(details)) if details.affected.contains(&agent.record.name.to_string()));
        let (mut overloaded, mut is_uncertain) = (Vec::new(), false);
        for agent in self.directory.read().agents().values() {
            // An agent needs time to report its overload again after a restart.
            is_uncertain |= is_listed(agent) && now.since(agent.since) < WARM_UP;
            if is_overloaded(agent)
                && (agent.session.is_some() || now.since(agent.since) < LOST_AFTER)
            {
                overloaded.push(agent.record.name.to_string());
            }
        }
        match overload::cause(overloaded, self.project.id, now) {
            Some(cause) => {
                let since = *self.health().overloaded_since.get_or_insert(now);
                self.upsert_system(cause, Some(since), now).await
            }
            None if is_uncertain => Ok(()),
            None => {
                self.health().overloaded_since = None;
                self.resolve_cause(ReasonCode::AgentOverload, overload::ABOUT, now)
                    .await
            }
        }
    }
}

fn is_overloaded(agent: &AgentView) -> bool {
    let mut faults = agent.health.iter().flat_map(|health| &health.faults);
    faults.any(|fault| fault.code == ReasonCode::AgentOverload)
}

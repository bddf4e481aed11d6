//! Validates the dependency graph that a plan leaves behind. Intermediate states do not matter, so
//! one configuration can reverse a dependency.

use vigilmon_common::dependency::{Candidates, Graph, check_parents};
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Name;
use vigilmon_common::problem::Problems;

use super::{Planner, Watched};
use crate::engine::configuration::DesiredConfiguration;

impl Planner<'_> {
    /// Reads the drafts again, so that one with other problems is still part of the graph, which it
    /// returns.
    pub(super) fn dependencies(
        &mut self,
        desired: &DesiredConfiguration,
        watched: &Watched,
    ) -> Graph {
        let current = self.input.current;
        let monitors = current.monitors.values();
        let monitors = monitors.map(|one| (one.id, one.spec.depends_on.as_slice()));
        let heartbeats = current.heartbeats.values();
        let heartbeats = heartbeats.map(|one| (one.id, one.spec.depends_on.as_slice()));
        let mut graph: Graph = monitors.chain(heartbeats).collect();
        for id in self.out.removed_names().keys() {
            graph.remove(*id);
        }

        let monitors = self.input.monitors.outlines.iter().enumerate();
        let monitors = monitors.map(|(index, it)| ("monitors", index, &it.name, &it.depends_on));
        let heartbeats = desired.heartbeats.iter().enumerate();
        let heartbeats =
            heartbeats.map(|(index, it)| ("heartbeats", index, &it.name, &it.depends_on));
        let mut changed = Vec::new();
        for (list, index, name, depends_on) in monitors.chain(heartbeats) {
            let name = name.as_deref().and_then(|name| Name::parse(name).ok());
            let id = name.as_ref().and_then(|name| watched.id(name));
            let (Some(id), Some(depends_on)) = (id, depends_on) else {
                continue;
            };
            let scope = Some(watched.dependency_scope());
            // The draft's own validation reports these problems.
            let parents = check_parents(depends_on, name.as_ref(), scope, &mut Problems::none());
            if graph.parents(id) != parents.as_slice() {
                graph.set(id, &parents);
                changed.push((id, list, index));
            }
        }

        let ids: Vec<MonitorId> = changed.iter().map(|(id, ..)| *id).collect();
        let mut violations = graph.violations(&ids);
        let name = |id| {
            watched
                .name(id)
                .map(|it| it.to_string())
                .unwrap_or_default()
        };
        for (id, list, index) in changed {
            if let Some(violation) = violations.remove(&id) {
                self.add_nested_problems(
                    &format!("{list}[{index}]"),
                    violation.problem(name).into(),
                );
            }
        }
        graph
    }
}

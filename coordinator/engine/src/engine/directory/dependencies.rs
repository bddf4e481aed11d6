//! The dependency graph of a project's monitors and heartbeats.

use std::sync::Arc;

use vigilmon_common::dependency::{Candidates, Graph, Scope};
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Name;

use super::Directory;

impl Directory {
    /// The current graph. A clone of the `Arc` is a snapshot.
    #[must_use]
    pub const fn dependencies(&self) -> &Arc<Graph> {
        &self.dependencies
    }

    /// The names of those of `ids` that exist, in the same order.
    #[must_use]
    pub fn names_of(&self, ids: &[MonitorId]) -> Vec<String> {
        let names = ids.iter().filter_map(|id| self.watched_name(*id));
        names.map(|name| name.to_string()).collect()
    }

    /// What the parents of a new or edited monitor or heartbeat are validated against.
    pub(crate) fn dependency_scope(&self, replaces: Option<MonitorId>) -> Scope<'_> {
        Scope {
            candidates: self,
            graph: Some(&self.dependencies),
            replaces,
        }
    }

    pub(super) fn set_parents(&mut self, id: MonitorId, parents: &[MonitorId]) {
        if self.dependencies.parents(id) != parents {
            Arc::make_mut(&mut self.dependencies).set(id, parents);
        }
    }

    pub(super) fn remove_dependencies(&mut self, id: MonitorId) {
        self.set_parents(id, &[]);
        if self.dependencies.children(id).next().is_some() {
            Arc::make_mut(&mut self.dependencies).remove(id);
        }
    }
}

impl Candidates for Directory {
    fn find(&self, reference: &str) -> Option<MonitorId> {
        Some(self.find_watched(reference)?.0)
    }

    fn name(&self, id: MonitorId) -> Option<Name> {
        self.watched_name(id)
    }

    fn suggestions(&self) -> Vec<&Name> {
        let heartbeats = self.heartbeats().map(|one| &one.spec.name);
        self.names.keys().chain(heartbeats).collect()
    }
}

//! Dependencies between the monitors and heartbeats of one project.
//!
//! This module holds the graph and validates changes to it. It does not decide which notifications
//! are held.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::MonitorId;

mod draft;
mod rules;

pub use draft::{Candidates, Scope, check_parents};
pub use rules::Violation;

/// The key in drafts and problems.
pub const FIELD: &str = "depends_on";
/// The maximum number of direct parents of a monitor or heartbeat.
pub const PARENTS_MAX: usize = 10;
/// The maximum length of a dependency chain, including both ends.
pub const LEVELS_MAX: usize = 8;

/// Which monitors and heartbeats depend on which. It stores only those that have an edge.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Graph {
    parents: BTreeMap<MonitorId, Vec<MonitorId>>,
    children: BTreeMap<MonitorId, BTreeSet<MonitorId>>,
}

impl Graph {
    /// Replaces the parents of `id`, without validating them.
    pub fn set(&mut self, id: MonitorId, parents: &[MonitorId]) {
        for former in self.parents.remove(&id).unwrap_or_default() {
            if let Some(children) = self.children.get_mut(&former) {
                children.remove(&id);
                if children.is_empty() {
                    self.children.remove(&former);
                }
            }
        }
        for parent in parents {
            self.children.entry(*parent).or_default().insert(id);
        }
        if !parents.is_empty() {
            self.parents.insert(id, parents.to_vec());
        }
    }

    /// Removes all edges from and to `id`.
    pub fn remove(&mut self, id: MonitorId) {
        self.set(id, &[]);
        for child in self.children.remove(&id).unwrap_or_default() {
            let mut parents = self.parents(child).to_vec();
            parents.retain(|parent| *parent != id);
            self.set(child, &parents);
        }
    }

    /// Whether the graph has no edges.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.parents.is_empty()
    }

    /// The direct dependencies of `id`, in the configured order.
    #[must_use]
    pub fn parents(&self, id: MonitorId) -> &[MonitorId] {
        self.parents.get(&id).map_or(&[], Vec::as_slice)
    }

    /// The direct dependents of `id`, ordered by ID.
    pub fn children(&self, id: MonitorId) -> impl Iterator<Item = MonitorId> {
        self.children.get(&id).into_iter().flatten().copied()
    }

    /// The direct and indirect dependencies of `id`, nearest first.
    #[must_use]
    pub fn ancestors(&self, id: MonitorId) -> Vec<MonitorId> {
        reachable(id, |node| self.parents(node).iter().copied())
    }

    /// The direct and indirect dependents of `id`, nearest first.
    #[must_use]
    pub fn dependents(&self, id: MonitorId) -> Vec<MonitorId> {
        reachable(id, |node| self.children(node))
    }

    /// The length of [`Self::dependents`]. It is on the path of every alert, and visits no dependent
    /// if all of them are direct.
    #[must_use]
    pub fn dependent_count(&self, id: MonitorId) -> usize {
        let Some(children) = self.children.get(&id) else {
            return 0;
        };
        let is_parent = |child| self.children.contains_key(child);
        let has_indirect = match children.len() < self.children.len() {
            true => children.iter().any(is_parent),
            false => self.children.keys().any(|it| children.contains(it)),
        };
        match has_indirect {
            true => self.dependents(id).len(),
            false => children.len(),
        }
    }

    /// The root cause of each of `ids` that has an ancestor that is down. A root cause is down while
    /// none of its own ancestors is. Of several, the one behind the earliest parent is chosen.
    pub fn root_causes(
        &self,
        ids: impl IntoIterator<Item = MonitorId>,
        is_down: &dyn Fn(MonitorId) -> bool,
    ) -> BTreeMap<MonitorId, MonitorId> {
        let mut known = BTreeMap::new();
        let cause = |id| Some((id, self.root_cause(id, is_down, &mut known)?));
        ids.into_iter().filter_map(cause).collect()
    }

    /// Recurses at most [`LEVELS_MAX`] deep in a valid graph.
    fn root_cause(
        &self,
        id: MonitorId,
        is_down: &dyn Fn(MonitorId) -> bool,
        known: &mut BTreeMap<MonitorId, Option<MonitorId>>,
    ) -> Option<MonitorId> {
        if let Some(cause) = known.get(&id) {
            return *cause;
        }
        let cause = self.parents(id).iter().find_map(|&parent| {
            let above = self.root_cause(parent, is_down, known);
            above.or_else(|| is_down(parent).then_some(parent))
        });
        known.insert(id, cause);
        cause
    }
}

impl<'a> FromIterator<(MonitorId, &'a [MonitorId])> for Graph {
    fn from_iter<I: IntoIterator<Item = (MonitorId, &'a [MonitorId])>>(nodes: I) -> Self {
        let mut graph = Self::default();
        for (id, parents) in nodes {
            graph.set(id, parents);
        }
        graph
    }
}

/// Breadth-first search. The result excludes `start`.
fn reachable<I: Iterator<Item = MonitorId>>(
    start: MonitorId,
    neighbors: impl Fn(MonitorId) -> I,
) -> Vec<MonitorId> {
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    let (mut current, mut visited) = (Some(start), 0);
    while let Some(node) = current {
        found.extend(neighbors(node).filter(|next| *next != start && seen.insert(*next)));
        current = found.get(visited).copied();
        visited += 1;
    }
    found
}

#[cfg(test)]
mod tests;

//! Finds cycles and overlong chains, in time proportional to the number of edges.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use super::{FIELD, Graph, LEVELS_MAX};
use crate::id::MonitorId;
use crate::problem::Problem;

/// The maximum number of names that a message lists for a cycle.
const NAMES_SHOWN_MAX: usize = 20;

/// A rule that a graph breaks. In both lists, each entry depends on the next.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Violation {
    /// A cycle, whose last entry depends on the first.
    Cycle(Vec<MonitorId>),
    /// A chain of one more than [`LEVELS_MAX`] entries.
    TooDeep(Vec<MonitorId>),
}

impl Violation {
    /// Describes the violation for users.
    pub fn problem(&self, name: impl Fn(MonitorId) -> String) -> Problem {
        let (Self::Cycle(path) | Self::TooDeep(path)) = self;
        let shown = path.iter().take(NAMES_SHOWN_MAX);
        let mut names: Vec<String> = shown.map(|id| name(*id)).collect();
        if path.len() > NAMES_SHOWN_MAX {
            names.push(format!("({} more)", path.len() - NAMES_SHOWN_MAX));
        }
        match self {
            Self::Cycle(_) => cycle_problem(&names),
            Self::TooDeep(_) => problem(
                format!(
                    "more than {LEVELS_MAX} levels of dependencies: {}",
                    names.join(" -> ")
                ),
                "remove a dependency from this chain",
            ),
        }
    }
}

pub(super) fn cycle_problem(names: &[String]) -> Problem {
    let closed = [names, &names[..1]].concat();
    let remedy = match names.len() {
        1 => "a monitor or heartbeat cannot depend on itself",
        _ => "remove one of these dependencies",
    };
    problem(format!("dependency cycle: {}", closed.join(" -> ")), remedy)
}

fn problem(message: String, remedy: &str) -> Problem {
    Problem {
        field: FIELD.to_owned(),
        message,
        remedy: remedy.to_owned(),
        dangling: false,
    }
}

impl Graph {
    /// The violation that replacing the parents of `id` would cause in this valid graph.
    #[must_use]
    pub fn check_edit(&self, id: MonitorId, parents: &[MonitorId]) -> Option<Violation> {
        let current = self.parents(id);
        if parents.iter().all(|parent| current.contains(parent)) {
            return None;
        }
        // Only paths through `id` can be new, so the rest of the graph is not copied.
        let ancestors = parents.iter().flat_map(|parent| self.ancestors(*parent));
        let related: BTreeSet<MonitorId> = ancestors
            .chain(parents.iter().copied())
            .chain(self.dependents(id))
            .collect();
        let related = related.into_iter().map(|node| (node, self.parents(node)));
        let edited: Self = related.chain([(id, parents)]).collect();
        edited.violations(&[id]).remove(&id)
    }

    /// The violations in a graph that was valid until the parents of `changed` were replaced. Each is
    /// attributed to a changed entry. Of cycles that overlap, only one is reported.
    #[must_use]
    pub fn violations(&self, changed: &[MonitorId]) -> BTreeMap<MonitorId, Violation> {
        let mut search = Search::default();
        for start in changed.iter().chain(self.parents.keys()) {
            search.visit(self, *start);
        }
        let changed: BTreeSet<MonitorId> = changed.iter().copied().collect();
        let first_changed = |path: &[MonitorId]| path.iter().position(|id| changed.contains(id));
        let level = |id: MonitorId| match search.marks.get(&id) {
            Some(Mark::Level(level)) => Some(*level),
            Some(Mark::OnPath(_) | Mark::Cyclic) | None => None,
        };
        let deepest_parent = |id: &MonitorId| {
            let parents = self.parents(*id).iter().copied();
            parents.max_by_key(|parent| level(*parent))
        };

        let mut found = BTreeMap::new();
        for mut cycle in search.cycles {
            let first = first_changed(&cycle).unwrap_or_default();
            cycle.rotate_left(first);
            found.insert(cycle[0], Violation::Cycle(cycle));
        }
        let nodes = self.parents.keys().copied();
        for lowest in nodes.filter(|id| level(*id) == Some(LEVELS_MAX + 1)) {
            let chain: Vec<MonitorId> = iter::successors(Some(lowest), deepest_parent).collect();
            let culprit = chain[first_changed(&chain).unwrap_or_default()];
            found.entry(culprit).or_insert(Violation::TooDeep(chain));
        }
        found
    }
}

/// A depth-first search along parent edges. It has its own stack, because a submitted configuration
/// can contain a chain of any length.
#[derive(Default)]
struct Search {
    marks: BTreeMap<MonitorId, Mark>,
    cycles: Vec<Vec<MonitorId>>,
}

#[derive(Clone, Copy)]
enum Mark {
    /// Being visited, at this index of the path.
    OnPath(usize),
    /// The length of the longest chain that starts here.
    Level(usize),
    /// Part of a cycle, or dependent on one.
    Cyclic,
}

struct Frame {
    id: MonitorId,
    next_parent: usize,
    /// The path from this index up to this frame is not part of a reported cycle.
    unreported_from: usize,
}

impl Search {
    fn visit(&mut self, graph: &Graph, start: MonitorId) {
        let mut path = Vec::new();
        self.follow(start, &mut path);
        while let Some(frame) = path.last_mut() {
            let (id, parents) = (frame.id, graph.parents(frame.id));
            if let Some(parent) = parents.get(frame.next_parent) {
                frame.next_parent += 1;
                self.follow(*parent, &mut path);
            } else {
                self.marks.insert(id, self.mark_below(parents));
                path.pop();
            }
        }
    }

    /// Extends the path by `id`, or records the cycle that it closes.
    fn follow(&mut self, id: MonitorId, path: &mut Vec<Frame>) {
        let unreported_from = path.last().map_or(0, |frame| frame.unreported_from);
        match self.marks.get(&id).copied() {
            None => {
                self.marks.insert(id, Mark::OnPath(path.len()));
                path.push(Frame {
                    id,
                    next_parent: 0,
                    unreported_from,
                });
            }
            Some(Mark::OnPath(start)) if start >= unreported_from => {
                let cycle = path[start..].iter().map(|frame| frame.id);
                self.cycles.push(cycle.collect());
                for (index, frame) in path.iter_mut().enumerate().skip(start) {
                    frame.unreported_from = index + 1;
                }
            }
            Some(Mark::OnPath(_) | Mark::Level(_) | Mark::Cyclic) => {}
        }
    }

    fn mark_below(&self, parents: &[MonitorId]) -> Mark {
        let mut deepest = 0;
        for parent in parents {
            let Some(Mark::Level(level)) = self.marks.get(parent) else {
                return Mark::Cyclic;
            };
            deepest = deepest.max(*level);
        }
        Mark::Level(deepest + 1)
    }
}

//! Dependency graphs, independent of the product's implementation.
//!
//! A *node* is a monitor or a job. Monitors keep their numbers, and jobs follow them.

use std::collections::BTreeSet;

use crate::rng::Rng;

/// Only this many nodes have dependents, which keeps every chain within the product's limit.
const ANCESTORS_MAX: usize = 6;

#[derive(Clone, Default)]
pub(crate) struct Graph {
    /// The direct parents of each node.
    pub(crate) parents: Vec<Vec<usize>>,
}

#[derive(Clone, Copy)]
enum Shape {
    Chain,
    Star,
    Diamonds,
}

impl Graph {
    pub(crate) fn without_edges(nodes: usize) -> Self {
        Self {
            parents: vec![Vec::new(); nodes],
        }
    }

    /// An acyclic graph with at least one edge, if there are two nodes.
    pub(crate) fn generate(nodes: usize, rng: &mut Rng) -> Self {
        let mut order: Vec<usize> = (0..nodes).collect();
        for index in 1..nodes {
            order.swap(index, rng.below(index + 1));
        }
        let shape = rng.pick(&[Shape::Chain, Shape::Star, Shape::Diamonds, Shape::Diamonds]);
        let mut graph = Self::without_edges(nodes);
        for (index, &node) in order.iter().enumerate().skip(1) {
            if index > 1 && rng.percent(15) {
                continue;
            }
            let candidates = &order[..index.min(ANCESTORS_MAX)];
            graph.parents[node] = match shape {
                Shape::Chain => vec![candidates[candidates.len() - 1]],
                Shape::Star => vec![candidates[0]],
                Shape::Diamonds => vec![rng.pick(candidates), rng.pick(candidates)],
            };
            graph.parents[node].dedup();
        }
        graph
    }

    pub(crate) fn ancestors(&self, node: usize) -> BTreeSet<usize> {
        let (mut found, mut pending) = (BTreeSet::new(), self.parents[node].clone());
        while let Some(next) = pending.pop() {
            if found.insert(next) {
                pending.extend(&self.parents[next]);
            }
        }
        found
    }

    /// The direct and indirect dependents of a node.
    pub(crate) fn dependents(&self, node: usize) -> Vec<usize> {
        (0..self.parents.len())
            .filter(|&other| self.ancestors(other).contains(&node))
            .collect()
    }

    pub(crate) fn has_edge_at(&self, node: usize) -> bool {
        !self.parents[node].is_empty() || self.parents.iter().flatten().any(|&it| it == node)
    }
}

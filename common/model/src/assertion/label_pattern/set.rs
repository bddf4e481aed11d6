//! Finds the matches among many expressions without testing each.
//!
//! An expression is indexed by the pairs of one clause: the one that other expressions share least.

use super::{FILTER_BITS, LabelPattern, LabelValue, Pattern, pairs};
use crate::assertion::pattern_cost;

/// The [cost](pattern_cost()) of case folding up to which the unindexed expressions are also compiled together.
const FOLDING_MAX: usize = 32;

/// An index of expressions.
pub struct LabelPatternSet<'a> {
    patterns: Vec<&'a LabelPattern>,
    /// The indexes of the expressions that a value with each pair may match.
    by_pair: Vec<Vec<usize>>,
    /// The indexes of the expressions without a clause.
    unindexed: Vec<usize>,
    /// Their alternation, which rejects a value in one search. `None` if it is too large or too slow
    /// to compile.
    any_unindexed: Option<Pattern>,
}

impl<'a> LabelPatternSet<'a> {
    #[must_use]
    pub fn new(patterns: Vec<&'a LabelPattern>) -> Self {
        let mut uses = [0_usize; FILTER_BITS as usize];
        for &(pair, _) in patterns.iter().flat_map(|it| &it.required) {
            uses[usize::from(pair)] += 1;
        }
        let (mut by_pair, mut unindexed) = (vec![Vec::new(); uses.len()], Vec::new());
        for (index, pattern) in patterns.iter().enumerate() {
            let clauses = pattern.required.split_inclusive(|&(_, is_last)| is_last);
            let clauses = clauses.map(|it| it.iter().map(|&(pair, _)| usize::from(pair)));
            match clauses.min_by_key(|it| it.clone().map(|pair| uses[pair]).sum::<usize>()) {
                Some(clause) => clause.for_each(|pair| by_pair[pair].push(index)),
                None => unindexed.push(index),
            }
        }
        let sources = Vec::from_iter(unindexed.iter().map(|&it| patterns[it].pattern.as_str()));
        let folding: usize = sources.iter().map(|it| pattern_cost(it) - 1).sum();
        let compile = || Pattern::compile("", &sources.join("|")).ok();
        Self {
            any_unindexed: (folding <= FOLDING_MAX).then(compile).flatten(),
            patterns,
            by_pair,
            unindexed,
        }
    }

    /// The indexes of the expressions that match, in ascending order.
    #[must_use]
    pub fn matches(&self, value: &LabelValue<'_>) -> Vec<usize> {
        let indexed = pairs(value.text.as_bytes()).flat_map(|it| &self.by_pair[usize::from(it)]);
        let any = self.any_unindexed.as_ref();
        let unindexed = match any.is_none_or(|it| it.is_match(&value.text)) {
            true => &self.unindexed[..],
            false => &[],
        };
        let candidates = indexed.chain(unindexed).copied();
        let mut found = Vec::from_iter(candidates.filter(|&it| self.patterns[it].is_match(value)));
        found.sort_unstable();
        found.dedup();
        found
    }
}

//! Maps the label matchers of a route to its two API fields.

use std::collections::HashMap;

use vigilmon_common::matcher::{Matcher, Operator};

use super::Field;

/// The fields of [`ValueType::Matchers`](super::ValueType::Matchers).
pub struct MatcherFields<M> {
    /// The equalities.
    pub labels: Field<M, HashMap<String, String>>,
    /// The other matchers, as text.
    pub others: Field<M, Vec<String>>,
}

impl<M> MatcherFields<M> {
    /// The paths in an update mask.
    #[must_use]
    pub const fn paths(&self) -> [&'static str; 2] {
        [self.labels.path, self.others.path]
    }

    /// Whether a map can represent all matchers.
    #[must_use]
    pub fn has_only_equalities(&self, message: &M) -> bool {
        let mut others = (self.others.get)(message).into_iter().flatten();
        others.all(String::is_empty)
    }

    /// The matchers of both fields, sorted.
    #[must_use]
    pub fn texts(&self, message: &M) -> Vec<String> {
        let labels = (self.labels.get)(message).into_iter().flatten();
        let labels = labels.map(|(key, value)| Matcher::equal(key, value).to_string());
        let others = (self.others.get)(message).into_iter().flatten();
        let mut texts = Vec::from_iter(labels.chain(others.filter(|it| !it.is_empty()).cloned()));
        texts.sort();
        texts
    }

    /// Sets both fields. A second value for a key is not dropped, so that validation can reject it.
    pub fn set(&self, message: &mut M, matchers: Vec<Matcher>) {
        let (mut labels, mut others) = (HashMap::new(), Vec::new());
        for matcher in matchers {
            if matcher.operator == Operator::Equal && !labels.contains_key(&matcher.key) {
                labels.insert(matcher.key, matcher.value);
            } else {
                others.push(matcher.to_string());
            }
        }
        (self.labels.set)(message, labels);
        (self.others.set)(message, others);
    }
}

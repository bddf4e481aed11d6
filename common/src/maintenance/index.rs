//! Expanded windows, indexed by what they match.

use std::collections::{BTreeMap, HashMap};

use vigilmon_model::name::{Name, has_labels};
use vigilmon_model::time::Time;

use super::{Identity, Revision};
use crate::uptime::{Span, Spans};

/// Spans by the labels that a monitor must have.
type ByLabels = BTreeMap<BTreeMap<String, String>, Spans>;

/// Windows with the same matchers share one entry, and a lookup skips those that list other names.
#[derive(Clone, Debug, Default)]
pub(super) struct SpanIndex {
    any_name: ByLabels,
    by_name: HashMap<Name, ByLabels>,
}

impl SpanIndex {
    pub(super) fn add(&mut self, revision: &Revision, spans: impl Iterator<Item = Span>) {
        let spans: Spans = spans.collect();
        if spans.is_empty() {
            return;
        }
        let window = &revision.window;
        let add = |by_labels: &mut ByLabels| {
            let entry = by_labels.entry(window.labels.clone()).or_default();
            entry.extend(spans.iter());
        };
        if window.monitors.is_empty() {
            add(&mut self.any_name);
        }
        for name in &window.monitors {
            add(self.by_name.entry(name.clone()).or_default());
        }
    }

    pub(super) fn matching(&self, identity: Identity<'_>) -> impl Iterator<Item = &Spans> {
        let named = self.by_name.get(identity.name).into_iter().flatten();
        named
            .chain(&self.any_name)
            .filter(move |(required, _)| has_labels(identity.labels, *required))
            .map(|(_, spans)| spans)
    }

    pub(super) fn forget_before(&mut self, time: Time) {
        for by_labels in self.by_name.values_mut().chain([&mut self.any_name]) {
            by_labels.retain(|_, spans| {
                spans.forget_before(time);
                !spans.is_empty()
            });
        }
        self.by_name.retain(|_, by_labels| !by_labels.is_empty());
    }
}

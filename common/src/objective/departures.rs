//! Notes about the members that a change takes out of objectives.
//!
//! Figures use the current members, so such a change also alters past months.

use std::collections::BTreeMap;

use vigilmon_model::name::{Name, has_labels};

use super::Objective;
use crate::notify::unrouted::Watched;
use crate::references::name_list;

/// The labels of a monitor or heartbeat before and after a change.
pub struct Relabeling<'a> {
    name: &'a Name,
    before: &'a BTreeMap<String, String>,
    /// `None` after a removal.
    after: Option<&'a BTreeMap<String, String>>,
}

impl<'a> Relabeling<'a> {
    pub fn new(
        before: impl Into<Watched<'a>>,
        after: Option<&'a BTreeMap<String, String>>,
    ) -> Self {
        let Watched { name, labels, .. } = before.into();
        Self {
            name,
            before: labels,
            after,
        }
    }
}

/// One note for each objective that loses members. `objectives` has the versions before and after the change.
pub fn departure_notes<'a>(
    objectives: impl IntoIterator<Item = (&'a Objective, &'a Objective)>,
    changes: &[Relabeling<'_>],
) -> Vec<String> {
    let note = |(before, after): (&Objective, &Objective)| {
        let departures = changes.iter().filter(|it| {
            has_labels(it.before, &before.labels)
                && !it
                    .after
                    .is_some_and(|labels| has_labels(labels, &after.labels))
        });
        let names = name_list(&Vec::from_iter(departures.map(|it| it.name)));
        let objective = &after.name;
        (!names.is_empty())
            .then(|| format!("objective {objective} no longer counts {names}, also in past months"))
    };
    objectives.into_iter().filter_map(note).collect()
}

//! The notes and warnings of a plan about objectives.

use std::collections::HashMap;

use vigilmon_common::objective::{Objective, Relabeling, departure_notes};
use vigilmon_engine::engine::{Configuration, PlanExtras};
use vigilmon_proto::v1;

use crate::api::Object;
use crate::api::warnings::add_warning;

/// Adds the warnings about each saved objective to its step. `after` is the configuration after the plan.
pub(super) fn warn(steps: &mut [v1::ConfigStep], extras: &PlanExtras, after: &Configuration) {
    let steps = steps
        .iter_mut()
        .filter(|it| it.object == Object::Objective.as_str());
    for (step, save) in steps.zip(&extras.objectives) {
        for warning in save.after.warnings(after.watched().map(|it| it.labels)) {
            add_warning(&mut step.advice, &warning);
        }
    }
}

/// Describes the `stored` objectives that lose members, through the members' labels or their own.
pub(super) fn notes(
    stored: &[Objective],
    extras: &PlanExtras,
    (before, after): (&Configuration, &Configuration),
) -> Vec<String> {
    if stored.is_empty() {
        return Vec::new();
    }
    let saved = |id| extras.objectives.iter().find(|it| it.after.id == id);
    let versions = stored
        .iter()
        .map(|it| (it, saved(it.id).map_or(it, |save| &save.after)));
    let has_new_selector = versions.clone().any(|(old, new)| old.labels != new.labels);
    let labels: HashMap<_, _> = after.watched().map(|it| (it.id, it.labels)).collect();
    let changes = before.watched().filter_map(|watched| {
        let after = labels.get(&watched.id).copied();
        (has_new_selector || after != Some(watched.labels)).then(|| Relabeling::new(watched, after))
    });
    departure_notes(versions, &Vec::from_iter(changes))
}

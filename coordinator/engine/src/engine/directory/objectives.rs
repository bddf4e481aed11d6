//! The objectives of a project.

use std::collections::BTreeMap;

use vigilmon_common::id::ObjectiveId;
use vigilmon_common::objective::Objective;

use super::{Directory, by_reference};

impl Directory {
    /// An objective by ID or name.
    #[must_use]
    pub fn objective(&self, reference: &str) -> Option<&Objective> {
        by_reference(
            reference,
            |id| self.objectives.get(&id),
            |name| self.objectives.values().find(|it| it.name == *name),
        )
    }

    #[must_use]
    pub const fn objectives(&self) -> &BTreeMap<ObjectiveId, Objective> {
        &self.objectives
    }

    pub(crate) fn put_objective(&mut self, objective: Objective) {
        self.objectives.insert(objective.id, objective);
    }

    pub(crate) fn remove_objective(&mut self, id: ObjectiveId) {
        self.objectives.remove(&id);
    }
}

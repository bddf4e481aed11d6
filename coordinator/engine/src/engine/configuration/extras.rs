//! The inputs that both planning and applying need.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use vigilmon_common::id::MonitorId;
use vigilmon_common::objective::Objective;
use vigilmon_common::project::Project;
use vigilmon_common::removal::Cause;
use vigilmon_store::undo::{ObjectKind, Removal, Removed, Restoration};

use super::Save;

/// Pass the same value to planning and to applying.
#[derive(Clone, Debug, Default)]
pub struct PlanExtras {
    /// The monitors and heartbeats to remove, in addition to the pruned ones.
    pub removals: BTreeSet<MonitorId>,
    /// The cause that the removal records keep.
    pub removal_cause: Cause,
    /// The `removals` whose cause is [`Cause::UndoneRestoration`] instead.
    pub undone_restorations: BTreeSet<MonitorId>,
    /// Whether the desired objects are earlier versions, whose labels were accepted when they were saved.
    pub is_undo: bool,
    /// The result of [`Self::plan_objectives`].
    pub objectives: Vec<Save<Objective>>,
    /// The new settings of the project, if its suspension changes.
    pub(crate) project: Option<Project>,
    /// Records that replace those of the same removed objects.
    pub(crate) edited_removals: Vec<Arc<Removal>>,
    restorations: BTreeMap<ObjectKind, BTreeMap<String, Restoration>>,
}

impl PlanExtras {
    /// Whether the plan reverts a change, and so submits versions that were stored.
    #[must_use]
    pub fn is_undo(&self) -> bool {
        self.removal_cause == Cause::UndoneCreation
    }

    /// Restores an object in place of creating one. The configuration must define its name, and no
    /// object may have that name.
    pub fn restore(&mut self, restoration: Restoration) {
        let of_kind = self
            .restorations
            .entry(restoration.record.kind)
            .or_default();
        of_kind.insert(restoration.record.name.clone(), restoration);
    }

    /// What is restored under this name.
    #[must_use]
    pub fn restored(&self, kind: ObjectKind, name: &str) -> Option<&Removed> {
        Some(&self.restorations.get(&kind)?.get(name)?.removed)
    }

    pub fn restorations(&self) -> impl Iterator<Item = &Restoration> {
        self.restorations.values().flat_map(BTreeMap::values)
    }
}

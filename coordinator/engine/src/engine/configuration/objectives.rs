//! Plans the saves of objectives. Nothing refers to them, so they are planned on their own.

use std::collections::BTreeSet;

use vigilmon_common::id::{ObjectiveId, ProjectId};
use vigilmon_common::name::Name;
use vigilmon_common::objective::{Objective, ObjectiveDraft, check_count};
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::undo::{ObjectKind, Version};

use super::{PlanExtras, Save};

impl PlanExtras {
    /// Adds the saves that `desired` requires, and returns the number of objectives that need none.
    /// `stored` must belong to the snapshot of the plan.
    pub fn plan_objectives(
        &mut self,
        desired: &[ObjectiveDraft],
        stored: &[Objective],
        project: ProjectId,
        now: Time,
        problems: &mut Problems,
    ) -> usize {
        let (mut names, mut unchanged) = (BTreeSet::new(), 0);
        for (index, draft) in desired.iter().enumerate() {
            let (path, (at, random)) = (format!("objectives[{index}]"), random::for_id(now));
            let name = Name::parse(&draft.name).ok();
            let former = stored.iter().find(|it| Some(&it.name) == name.as_ref());
            let objective =
                match draft.check_over(former, ObjectiveId::new(at, random), project, now) {
                    Ok(objective) => objective,
                    Err(nested) => {
                        problems.extend_with_prefix(&path, nested);
                        continue;
                    }
                };
            if !names.insert(objective.name.clone()) {
                let message = format!("duplicate name `{}`", objective.name);
                problems.add(format!("{path}.name"), message, "use each name only once");
                continue;
            }
            let now = match former.or(self.restored_objective(objective.name.as_str())) {
                Some(previous) => objective.succeeding(previous),
                None => objective,
            };
            if former.is_some_and(|it| now.repeats(it)) {
                unchanged += 1;
            } else {
                let former = former.cloned();
                self.objectives.push(Save {
                    before: former,
                    after: now,
                });
            }
        }
        let added = self.objectives.iter().filter(|it| it.before.is_none());
        problems.extend(check_count(stored.len() + added.count()));
        unchanged
    }

    fn restored_objective(&self, name: &str) -> Option<&Objective> {
        match &self.restored(ObjectKind::Objective, name)?.version {
            Version::Objective(it) => Some(it),
            _ => None,
        }
    }
}

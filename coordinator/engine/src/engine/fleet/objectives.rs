//! Commands that save and remove objectives.

use vigilmon_common::id::ObjectiveId;
use vigilmon_common::objective::{Objective, ObjectiveDraft, check_count};
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::Change;
use vigilmon_store::undo::{Removed, Version};

use super::apply::action;
use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, check_etag, not_found};
use crate::engine::configuration::Save;

impl ProjectFleet<'_> {
    pub(crate) async fn save_objective(
        &mut self,
        by: &Actor,
        draft: &ObjectiveDraft,
        replaces: Option<(ObjectiveId, Option<u64>)>,
    ) -> Result<Objective, Failure> {
        let now = self.context.clock.now();
        let former = replaces.map(|(id, etag)| self.find_objective(&id.to_string(), etag));
        let former = former.transpose()?;
        let (at, random) = random::for_id(now);
        let mut objective = draft.check(ObjectiveId::new(at, random), self.project.id, now)?;
        match &former {
            Some(former) => objective = objective.succeeding(former),
            None => check_count(self.directory.read().objectives().len() + 1).or(())?,
        }
        let name = objective.name.to_string();
        let owner = self.directory.read().objective(&name).map(|it| it.id);
        if owner.is_some_and(|id| id != objective.id) {
            let object = Object::Objective;
            return Err(CommandError::Exists { object, name }.into());
        }
        let record = self.record_save(by, &Version::Objective(Box::new(objective.clone())));
        let save = Save {
            before: former,
            after: objective,
        };
        let changes = save_changes(by, &save, "", now).into_iter().chain(record);
        self.commit(changes.collect()).await?;
        self.directory.write().put_objective(save.after.clone());
        self.project.notify_pages();
        Ok(save.after)
    }

    pub(crate) async fn remove_objective(
        &mut self,
        by: &Actor,
        reference: &str,
        etag: Option<u64>,
    ) -> Result<(), Failure> {
        let objective = self.find_objective(reference, etag)?;
        let (id, now) = (objective.id, self.context.clock.now());
        let entry = audit_entry(by, "remove", &objective, "", now);
        let removed = Removed::of(Version::Objective(Box::new(objective)));
        let changes = vec![Change::RemoveObjective(id), entry];
        self.commit_removal(by, &removed, changes, |it| it.remove_objective(id))
            .await?;
        self.project.notify_pages();
        Ok(())
    }

    fn find_objective(
        &self,
        reference: &str,
        etag: Option<u64>,
    ) -> Result<Objective, CommandError> {
        let found = self.directory.read().objective(reference).cloned();
        let found = found.ok_or_else(|| not_found(Object::Objective, reference))?;
        check_etag(etag, found.version, Object::Objective, found.name.as_str())?;
        Ok(found)
    }
}

/// The changes that store an objective and its audit entry.
pub(super) fn save_changes(
    by: &Actor,
    save: &Save<Objective>,
    detail: &str,
    now: Time,
) -> [Change; 2] {
    [
        Change::PutObjective(Box::new(save.after.clone())),
        audit_entry(by, action(save), &save.after, detail, now),
    ]
}

fn audit_entry(by: &Actor, verb: &str, objective: &Objective, detail: &str, now: Time) -> Change {
    let (action, object) = (
        format!("objective.{verb}"),
        format!("objective {}", objective.id),
    );
    audit::entry(by, &action, &object, objective.name.as_str(), detail, now)
}

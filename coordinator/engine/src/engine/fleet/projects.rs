//! Commands that create and update projects.

use std::sync::Arc;

use vigilmon_common::duration;
use vigilmon_common::problem::Problems;
use vigilmon_common::project::Project;
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object};

impl ProjectFleet<'_> {
    pub(crate) async fn create_project(
        &mut self,
        by: &Actor,
        project: Project,
    ) -> Result<Arc<Project>, Failure> {
        self.create_project_with(by, project, Vec::new()).await
    }

    /// Creates a project in one commit with `changes`, whose audit entries are already assigned.
    pub(super) async fn create_project_with(
        &mut self,
        by: &Actor,
        project: Project,
        changes: Vec<Change>,
    ) -> Result<Arc<Project>, Failure> {
        let name = project.name.as_str();
        if self.context.projects.named(name).is_some() {
            return Err(CommandError::Exists {
                object: Object::Project,
                name: name.to_owned(),
            }
            .into());
        }
        let (object, now) = (format!("project {}", project.id), self.context.clock.now());
        let detail = describe(&project);
        let mut creation = vec![
            Change::PutProject(project.clone()),
            audit::entry(by, "project.create", &object, name, &detail, now),
        ];
        audit::assign(&mut creation, self.project.id);
        creation.extend(changes);
        self.fleet.commit(creation).await?;
        Ok(self.context.projects.add(project).settings())
    }

    pub(crate) async fn update_project(
        &mut self,
        by: &Actor,
        edit: impl FnOnce(&Project) -> Result<Project, Problems> + Send,
    ) -> Result<(), Failure> {
        let former = self.project.settings();
        let project = edit(&former)?;
        let changes = self.project_changes(by, &project)?;
        if changes.is_empty() {
            return Ok(());
        }
        self.fleet.commit(changes).await?;
        let trust_changed = project.trusted != former.trusted;
        self.project.set_settings(project);
        if trust_changed {
            self.context.projects.publish_failing(&self.project);
            self.reassign_monitors(self.context.clock.now()).await?;
        }
        Ok(())
    }

    /// The changes that save the project's new settings, with assigned audit entries. Empty if the settings
    /// are the same.
    pub(super) fn project_changes(
        &self,
        by: &Actor,
        project: &Project,
    ) -> Result<Vec<Change>, CommandError> {
        let mut allowed = Project::default_project();
        allowed.overrides.mails = project.overrides.mails;
        if project.id.is_default() && *project != allowed {
            return Err(CommandError::Rejected {
                message: "the `default` project cannot be changed, except for its email limit"
                    .to_owned(),
                hint: "create another project instead".to_owned(),
            });
        }
        if *project == *self.project.settings() {
            return Ok(Vec::new());
        }
        let (object, now) = (format!("project {}", project.id), self.context.clock.now());
        let (name, detail) = (project.name.as_str(), describe(project));
        let entry = audit::entry(by, "project.update", &object, name, &detail, now);
        // Both the project's admins and the operators see the change in their audit log.
        let mut changes = vec![Change::PutProject(project.clone()), entry.clone()];
        audit::assign(&mut changes, project.id);
        if !project.id.is_default() {
            changes.push(entry);
        }
        Ok(changes)
    }

    /// Sends the agents new assignments for the project's monitors, whose address policy has changed.
    async fn reassign_monitors(&mut self, now: Time) -> Result<(), Failure> {
        let monitors: Vec<_> = self.directory.read().monitors().cloned().collect();
        let reassigned = self.assignments.reassign(&monitors, &[], now);
        if !reassigned.changes.is_empty() {
            self.commit(reassigned.changes.clone()).await?;
        }
        self.announce(reassigned).await;
        Ok(())
    }
}

/// A project's settings, for the audit log.
fn describe(project: &Project) -> String {
    let (overrides, plan) = (project.overrides, project.plan);
    let trust = if project.trusted {
        "trusted"
    } else {
        "untrusted"
    };
    let parts = [
        Some(format!("plan {plan}, {trust}")),
        overrides.monitors.map(|max| format!("max monitors {max}")),
        overrides
            .min_every
            .map(|min| format!("min interval {}", duration::format(min))),
        overrides.mails.map(|max| format!("max emails {max}")),
        project
            .suspension
            .as_ref()
            .map(|it| format!("suspended: {}", it.reason)),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

//! Commands on projects.

use std::sync::Arc;

use vigilmon_common::project::Project;

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object};
use crate::store::Change;

impl ProjectFleet<'_> {
    pub(crate) async fn create_project(
        &mut self,
        by: &Actor,
        project: Project,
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
        let detail = format!("plan {}", project.plan);
        let changes = vec![
            Change::PutProject(project.clone()),
            audit::entry(by, "project.create", &object, name, &detail, now),
        ];
        self.commit(changes).await?;
        Ok(self.context.projects.add(project).settings())
    }
}

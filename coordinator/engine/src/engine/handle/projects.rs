//! Selects the project that a handle acts on, and manages projects.

use std::sync::Arc;

use vigilmon_common::id::ProjectId;
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_common::project::Project;
use vigilmon_store::token;

use super::Handle;
use crate::engine::command::{Actor, CommandError};
use crate::engine::directory::Key;
use crate::engine::projects::ProjectState;

impl Handle {
    /// The settings of this handle's project.
    #[must_use]
    pub fn project(&self) -> Arc<Project> {
        self.project.settings()
    }

    #[must_use]
    pub fn project_by_id(&self, id: ProjectId) -> Option<Arc<Project>> {
        Some(self.context.projects.find(id)?.settings())
    }

    /// A handle for the project with this name, if it exists.
    #[must_use]
    pub fn in_project(&self, name: &str) -> Option<Self> {
        Some(self.bound_to(self.context.projects.named(name)?))
    }

    /// A handle for the project with this ID. If the project was removed, it is empty and rejects
    /// all commands.
    pub fn in_project_of(&self, id: ProjectId) -> Self {
        self.bound_to(self.context.projects.get(id))
    }

    /// A handle for the only project that can have the key. See
    /// [`Projects::owner`](crate::engine::projects::Projects::owner).
    pub fn in_owner_of(&self, key: &Key) -> Self {
        self.bound_to(self.context.projects.owner(key))
    }

    /// The only project that can have this token or ping key, and the secret's digest.
    pub(super) fn secret_owner(&self, secret: &str) -> (Arc<ProjectState>, [u8; 32]) {
        let digest = token::digest(secret);
        (self.context.projects.owner(&Key::Secret(digest)), digest)
    }

    /// The settings of all projects, sorted by name.
    pub fn all_projects(&self) -> Vec<Arc<Project>> {
        let all = self.context.projects.all();
        all.iter().map(|project| project.settings()).collect()
    }

    /// Whether another project owns the region.
    pub fn is_foreign_region(&self, region: &Region) -> bool {
        let owner = self.context.projects.region_owner(region);
        owner.is_some_and(|owner| owner != self.project.id)
    }

    pub fn is_removed(&self) -> bool {
        self.context.projects.find(self.project.id).is_none()
    }

    fn bound_to(&self, project: Arc<ProjectState>) -> Self {
        Self {
            directory: project.directory.clone(),
            project,
            ..self.clone()
        }
    }
}

fleet_commands! {
    /// Creates an empty project.
    ///
    /// # Errors
    /// The name is taken.
    pub fn create_project(by: Actor, project: Project) -> Arc<Project>
        = create_project(&by, project);

    /// Changes the settings of this handle's project.
    pub fn update_project(
        by: Actor,
        edit: impl FnOnce(&Project) -> Result<Project, Problems> + Send + 'static
    ) -> () = update_project(&by, edit);

    /// Removes this handle's project. Without `force`, it must be empty.
    pub fn remove_project(by: Actor, force: bool) -> () = remove_project(&by, force);
}

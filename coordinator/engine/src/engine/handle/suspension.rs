//! Suspends and resumes a project.

use super::Handle;
use crate::engine::command::{Actor, CommandError};

impl Handle {
    /// Suspends this handle's project, and pauses its monitors and heartbeats.
    ///
    /// # Errors
    /// The project is `default`.
    pub async fn suspend_project(&self, by: Actor, reason: String) -> Result<(), CommandError> {
        let _applying = self.lock_applies().await;
        // A request that began before the suspension may activate another one.
        loop {
            self.set_suspension(by.clone(), Some(reason.clone()))
                .await?;
            if self.directory.read().active_watched().is_empty() {
                return Ok(());
            }
        }
    }

    /// Resumes what the suspension paused, and ends it.
    pub async fn resume_project(&self, by: Actor) -> Result<(), CommandError> {
        let _applying = self.lock_applies().await;
        self.set_suspension(by, None).await
    }
}

fleet_commands! {
    fn set_suspension(by: Actor, reason: Option<String>) -> () = set_suspension(&by, reason);
}

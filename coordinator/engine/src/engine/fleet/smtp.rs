//! Opens and resolves the `smtp_failing` system incident. The rules are in
//! [`vigilmon_common::fleet::smtp_failing`].

use vigilmon_common::id::ProjectId;

use crate::engine::Handle;

impl Handle {
    /// Records the result of a project's email. It does not wait for the commit, so that the fleet owner
    /// cannot delay deliveries.
    pub async fn record_smtp_result(&self, project: ProjectId, result: Result<(), String>) {
        // The lock is held while sending, so that the stages arrive in order.
        let mut failures = self.context.smtp_failures.lock().await;
        let Some(stage) = failures.record(project, result, self.context.clock.monotonic()) else {
            return;
        };
        let default = self.context.projects.default_project();
        let (command, _) = super::command(default, move |fleet| Box::pin(fleet.set_stage(stage)));
        // Sending fails only while the engine is stopping.
        let _ = self.fleet.send(command).await;
    }
}

//! Suspends and resumes a project. Each pause is an ordinary command, so that the fleet owner serves other
//! projects in between. Repeating a call completes one that was interrupted.

use vigilmon_common::id::MonitorId;
use vigilmon_common::project::Project;

use super::Handle;
use crate::engine::command::{Actor, CommandError};

impl Handle {
    /// Suspends this handle's project, and pauses its monitors and heartbeats.
    ///
    /// # Errors
    /// The project is `default`.
    pub async fn suspend_project(&self, by: Actor, reason: String) -> Result<(), CommandError> {
        let _applying = self.lock_applies().await;
        let mut active = self.active_watched();
        // A request that began before the suspension may activate another one.
        loop {
            let (reason, paused) = (reason.clone(), active.clone());
            let suspend = move |stored: &Project| {
                let mut project = stored.clone();
                let suspension = project.suspension.get_or_insert_default();
                suspension.reason = reason;
                suspension.paused.extend(paused);
                Ok(project)
            };
            self.update_project(by.clone(), suspend).await?;
            self.set_paused(&by, active, true).await?;
            active = self.active_watched();
            if active.is_empty() {
                return Ok(());
            }
        }
    }

    /// Resumes what the suspension paused, and ends it.
    pub async fn resume_project(&self, by: Actor) -> Result<(), CommandError> {
        let _applying = self.lock_applies().await;
        if let Some(suspension) = &self.project().suspension {
            let paused = suspension.paused.iter().copied().collect();
            self.set_paused(&by, paused, false).await?;
        }
        let resume = |stored: &Project| {
            Ok(Project {
                suspension: None,
                ..stored.clone()
            })
        };
        self.update_project(by, resume).await?;
        // This sends the withheld openings of incidents that are still open.
        for channel in self.project.routing().channels.values() {
            self.context.notifier.channel_changed(channel);
        }
        Ok(())
    }

    fn active_watched(&self) -> Vec<MonitorId> {
        let directory = self.directory.read();
        let monitors = directory.monitors().map(|it| (it.id, it.paused));
        let all = monitors.chain(directory.heartbeats().map(|it| (it.id, it.paused)));
        all.filter(|(_, paused)| !paused)
            .map(|(id, _)| id)
            .collect()
    }

    /// Skips those that no longer exist.
    async fn set_paused(
        &self,
        by: &Actor,
        ids: Vec<MonitorId>,
        paused: bool,
    ) -> Result<(), CommandError> {
        for id in ids {
            let (by, reference) = (by.clone(), id.to_string());
            let is_monitor = self.directory.read().monitor_by_id(id).is_some();
            let changed = match is_monitor {
                true => self.pause_monitor(by, &reference, paused).await.map(drop),
                false => self.pause_heartbeat(by, &reference, paused).await.map(drop),
            };
            if !matches!(changed, Err(CommandError::NotFound { .. })) {
                changed?;
            }
        }
        Ok(())
    }
}

//! Keeps the maintenance log in step with the configuration. Every commit passes through here, so no
//! change of the configuration can change the past.

use vigilmon_common::maintenance::{LogChange, RECORDS_MAX, Target};
use vigilmon_common::silence::Silence;
use vigilmon_common::uptime::DAY;
use vigilmon_common::uptime::report::RETENTION;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::command::CommandError;
use crate::engine::maintenance::target;

impl Fleet {
    /// Logs the windows that a version without the log stored. They apply from now on.
    pub(super) async fn log_stored_windows(&self) -> Result<(), Failure> {
        let now = self.context.clock.now();
        for project in self.context.projects.all() {
            let missing: Vec<LogChange> = {
                let (directory, log) = (project.directory.read(), project.maintenance.read());
                let silences = directory.silences().iter();
                silences
                    .flat_map(|it| log.window_saved(it, false, now))
                    .collect()
            };
            if !missing.is_empty() {
                let changes = missing.iter().cloned().map(Change::Maintenance);
                self.commit(changes.collect()).await?;
                project.maintenance.apply(missing);
            }
        }
        Ok(())
    }
}

impl ProjectFleet<'_> {
    /// The log changes to commit with `changes`, which the directory must not contain yet.
    pub(super) fn maintenance_changes(&self, changes: &[Change]) -> Vec<LogChange> {
        let (directory, log) = (self.directory.read(), self.project.maintenance.read());
        let now = self.context.clock.now();
        let mut logged = Vec::new();
        let mut saved: Vec<Target<'_>> = Vec::new();
        for change in changes {
            match change {
                Change::PutSilence(silence) => {
                    let is_new = directory.silences().iter().all(|it| it.id != silence.id);
                    logged.extend(log.window_saved(silence, is_new, now));
                }
                Change::RemoveSilence(id) => logged.extend(log.window_removed(*id, now)),
                Change::PutMonitor(monitor) => saved.push(Target::from(&**monitor)),
                Change::PutHeartbeat(heartbeat) => saved.push(Target::from(&**heartbeat)),
                _ => {}
            }
        }
        let mut elapsed = None;
        for new in saved {
            let former = target(&directory, new.id).filter(|it| it.identity != new.identity);
            if let Some(former) = former {
                let elapsed = elapsed.get_or_insert_with(|| log.at(now));
                logged.extend(elapsed.identity_changed(former, new.identity));
            }
        }
        logged
    }

    /// Rejects new windows while the log is full. Dropping old records instead would change the past.
    pub(super) fn check_maintenance_limit<'a>(
        &self,
        mut saved: impl Iterator<Item = &'a Silence>,
    ) -> Result<(), CommandError> {
        let adds_record = saved.any(|it| it.is_planned_downtime() && it.ended_at.is_none());
        if !adds_record || !self.project.maintenance.read().is_full() {
            return Ok(());
        }
        let days = RETENTION.as_secs() / DAY.as_secs();
        Err(CommandError::Rejected {
            message: format!(
                "the limit of {RECORDS_MAX} changes to maintenance windows in {days} days has been \
                 reached"
            ),
            hint: "use a silence until older windows expire".to_owned(),
        })
    }
}

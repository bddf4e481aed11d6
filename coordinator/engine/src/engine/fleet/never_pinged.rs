//! The `never_pinged` system incident of each project. [`never_pinged`] decides what it lists.

use std::time::Duration;

use vigilmon_common::fleet::never_pinged::{self, ABOUT};
use vigilmon_common::fleet::system::project_key;
use vigilmon_common::heartbeat::HeartbeatStatus;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Failure, Fleet, ProjectFleet};

/// Also delays the first review, so that the stored pings have been replayed.
pub(super) const REVIEW_INTERVAL: Duration = Duration::from_mins(1);

impl Fleet {
    pub(super) async fn review_never_pinged(&mut self) -> Result<(), Failure> {
        let now = self.context.clock.now();
        for project in self.context.projects.all() {
            self.in_project(project).report_never_pinged(now).await?;
        }
        Ok(())
    }
}

impl ProjectFleet<'_> {
    async fn report_never_pinged(&mut self, now: Time) -> Result<(), Failure> {
        let (project, missed) = (self.project.id, self.missed_first_deadlines(now));
        let key = project_key(project, ReasonCode::NeverPinged, ABOUT);
        let open = self.system.get(&key).and_then(|log| log.open.as_ref());
        let opened_at = open.map_or(now, |it| it.decided_at);
        let new = never_pinged::cause(&missed, now, project);
        let is_replaced = new.is_some_and(|it| never_pinged::replaces(&it, opened_at, now));
        if is_replaced {
            self.close_as_replaced(&key, now).await?;
        }
        match never_pinged::cause(&missed, if is_replaced { now } else { opened_at }, project) {
            Some(cause) => {
                let joined = Some(cause.since);
                self.upsert_system(cause, joined, now).await
            }
            None => self.close_system(&key, now).await,
        }
    }

    fn missed_first_deadlines(&self, now: Time) -> Vec<(Time, String)> {
        let statuses = &self.project.heartbeat_statuses;
        if statuses.count(HeartbeatStatus::New) == 0 {
            return Vec::new();
        }
        let directory = self.directory.read();
        let statuses = statuses.read();
        let missed = statuses.iter().filter_map(|(id, state)| {
            let spec = &directory.heartbeat_by_id(*id)?.spec;
            let deadline = never_pinged::missed_deadline(spec, state, now)?;
            Some((deadline, spec.name.to_string()))
        });
        missed.collect()
    }
}

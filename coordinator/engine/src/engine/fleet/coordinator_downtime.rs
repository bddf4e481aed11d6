//! The `own_downtime` system incident of each project. It is open while it lists a heartbeat whose ping
//! may have been lost during a coordinator downtime. Further heartbeats are added without a notification.

use vigilmon_common::duration;
use vigilmon_common::fleet::system::Cause;
use vigilmon_common::id::ProjectId;
use vigilmon_common::incident::AFFECTED_MAX;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Failure, Fleet};
use crate::engine::heartbeats::{CoordinatorDowntime, CoordinatorDowntimes};

/// The incident's subject.
const ABOUT: &str = "coordinator";

impl Fleet {
    /// Applies a change of the listed heartbeats.
    pub(super) async fn coordinator_downtime(
        &mut self,
        all: CoordinatorDowntimes,
    ) -> Result<(), Failure> {
        let now = self.context.clock.now();
        for project in self.context.projects.all() {
            let known = all.get(&project.id);
            let cause = known.and_then(|known| cause(project.id, known));
            let mut fleet = self.in_project(project);
            match cause {
                Some(cause) => {
                    let joined = known.and_then(|known| known.joined);
                    fleet.upsert_system(cause, joined, now).await?;
                }
                None => {
                    fleet
                        .resolve_cause(ReasonCode::CoordinatorDowntime, ABOUT, now)
                        .await?
                }
            }
        }
        Ok(())
    }
}

fn cause(project: ProjectId, known: &CoordinatorDowntime) -> Option<Cause> {
    let downtime = known.downtime?;
    let (from, to) = (downtime.from, downtime.to);
    // The summary has no count, because the list omits the heartbeats that have pinged again.
    let mut summary = match known.is_full {
        true => format!(
            "pings may be lost: the HTTP server has been at its connection limit since {} UTC; \
             heartbeats that were due since then triggered no alert",
            format_time(from),
        ),
        false => format!(
            "the coordinator could not receive pings from {} to {} UTC ({}); heartbeats that were \
             due in that period triggered no alert",
            format_time(from),
            format_time(to),
            duration::format(truncate_to_seconds(to).since(truncate_to_seconds(from))),
        ),
    };
    if known.names.len() > AFFECTED_MAX {
        summary += &format!("; only {AFFECTED_MAX} are listed");
    }
    Some(Cause {
        code: ReasonCode::CoordinatorDowntime,
        resource: ABOUT.to_owned(),
        summary,
        affected: known.names.clone(),
        since: from,
        project,
    })
}

/// Formats a time as `2026-03-01 10:02:03`.
fn format_time(at: Time) -> String {
    let text = at.to_rfc3339();
    text.get(..19)
        .map_or(text.clone(), |cut| cut.replace('T', " "))
}

fn truncate_to_seconds(time: Time) -> Time {
    Time::from_secs(time.as_millis().div_euclid(1000))
}

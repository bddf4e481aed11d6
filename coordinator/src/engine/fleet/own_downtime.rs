//! The system incident of our own downtime: open while heartbeats are listed whose ping may be missing
//! through it. Who joins is added without a message of its own.

use vigilmon_common::duration;
use vigilmon_common::fleet::system::{Cause, cause_key};
use vigilmon_common::id::ProjectId;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Failure, ProjectFleet};
use crate::engine::heartbeats::OwnDowntime;

/// What the incident is about.
const ABOUT: &str = "coordinator";

impl ProjectFleet<'_> {
    /// What is listed has changed.
    pub(super) async fn own_downtime(&mut self, known: OwnDowntime) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let key = cause_key(ReasonCode::OwnDowntime, ABOUT);
        let Some(cause) = cause(&known) else {
            return self.close_system(&key, now).await;
        };
        self.keep_system(cause, known.joined, now).await
    }
}

fn cause(known: &OwnDowntime) -> Option<Cause> {
    let downtime = known.downtime?;
    let (from, to) = (downtime.from, downtime.to);
    let count = match known.names.len() {
        1 => "1 heartbeat was".to_owned(),
        count => format!("{count} heartbeats were"),
    };
    let summary = match known.is_full {
        true => format!(
            "pings may be lost: the HTTP server has been at its connection limit since {} UTC; \
             {count} due since then and triggered no alert",
            moment(from),
        ),
        false => format!(
            "the coordinator could not receive pings from {} to {} UTC ({}); {count} due in that \
             period and triggered no alert",
            moment(from),
            moment(to),
            duration::format(seconds(to).since(seconds(from))),
        ),
    };
    Some(Cause {
        code: ReasonCode::OwnDowntime,
        about: ABOUT.to_owned(),
        summary,
        affected: known.names.clone(),
        since: from,
        project: ProjectId::DEFAULT,
    })
}

/// `2026-03-01 10:02:03`.
fn moment(at: Time) -> String {
    let text = at.to_rfc3339();
    text.get(..19)
        .map_or(text.clone(), |cut| cut.replace('T', " "))
}

/// People need no more.
fn seconds(time: Time) -> Time {
    Time::from_secs(time.as_millis().div_euclid(1000))
}

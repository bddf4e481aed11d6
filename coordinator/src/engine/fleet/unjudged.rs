//! The system incident of monitors that nobody can judge: open while one is listed. Who joins is
//! added without a message of its own.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use vigilmon_common::decide::{Status, View};
use vigilmon_common::fleet::system::cause_key;
use vigilmon_common::fleet::unjudged::{ABOUT, Report, Unjudged, is_blind_in};
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Region;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::time::Time;

use super::{Failure, ProjectFleet};
use crate::engine::owner::views;

mod outages;
#[cfg(test)]
mod tests;

/// How often monitors without a verdict are looked at: seldom beside the minutes that one must last.
const LOOK_EVERY: Duration = Duration::from_secs(15);

impl ProjectFleet<'_> {
    pub(super) async fn look_for_unjudged(&mut self, now: Time) -> Result<(), Failure> {
        self.review_outages(now).await?;
        if now.since(self.looked_at) < LOOK_EVERY {
            return Ok(());
        }
        self.looked_at = now;
        let Some(found) = self.unjudged_now(now).await else {
            return Ok(());
        };
        match self.unjudged.on(&found, now) {
            Report::Same => Ok(()),
            Report::This { cause, joined } => self.keep_system(cause, Some(joined), now).await,
            Report::Nothing => {
                let key = cause_key(ReasonCode::MonitorsUnjudged, ABOUT);
                self.close_system(&key, now).await
            }
        }
    }

    async fn unjudged_now(&self, now: Time) -> Option<BTreeMap<MonitorId, Unjudged>> {
        let unknown: Vec<_> = {
            let statuses = self.project.statuses.read();
            let unknown = statuses.iter().filter(|(_, b)| b.status == Status::Unknown);
            unknown.map(|(&id, _)| id).collect()
        };
        if unknown.is_empty() {
            return Some(BTreeMap::new());
        }
        let views = self.views(Some(&unknown)).await?;
        let directory = self.directory.read();
        let with_agents = directory.regions_with_agents(now);
        let found = views.iter().filter_map(|(&id, view)| {
            // What blindness leaves unknown, the region's own incident explains.
            let is_explained =
                |region: &Region| self.quarantine.is_told(region) && is_blind_in(view, region);
            let has_agent = |region: &Region| with_agents.contains(region) && !is_explained(region);
            let spec = &directory.monitor_by_id(id)?.spec;
            let one = Unjudged::find(spec.name.as_str(), spec.interval, view, has_agent)?;
            Some((id, one))
        });
        Some(found.collect())
    }

    /// How some monitors stand, or all; `None` while the engine stops.
    pub(super) async fn views(&self, of: Option<&[MonitorId]>) -> Option<HashMap<MonitorId, View>> {
        views(&self.owners, &self.directory, of).await.ok()
    }
}

//! Starts or ends the suspension of a project, in one commit with its pauses.
//!
//! The suspension lists what it paused. Nothing edits that list in between, so the end also resumes an
//! object that was paused again, for example by applying an export.

use std::collections::BTreeSet;
use std::sync::Arc;

use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::{CompactMonitor, Monitor};
use vigilmon_common::project::Project;
use vigilmon_store::undo::{Removal, Version};

use super::{Failure, ProjectFleet};
use crate::engine::command::Actor;
use crate::engine::configuration::{Plan, PlanExtras, Save};

impl ProjectFleet<'_> {
    /// Suspends the project for a reason, or resumes it if there is none.
    pub(crate) async fn set_suspension(
        &mut self,
        by: &Actor,
        reason: Option<String>,
    ) -> Result<(), Failure> {
        let mut project = Project::clone(&self.project.settings());
        let mut extras = PlanExtras::default();
        let is_resumed = reason.is_none();
        let plan = match reason {
            Some(reason) => {
                let active = self.directory.read().active_watched();
                let suspension = project.suspension.get_or_insert_default();
                suspension.reason = reason;
                suspension.paused.extend(&active);
                self.plan_pauses(&active, true)
            }
            None => {
                let paused = project.suspension.take().map_or_default(|it| it.paused);
                extras.edited_removals = self.resumed_removals(&paused);
                self.plan_pauses(&paused, false)
            }
        };
        extras.project = Some(project);
        self.apply_plan(by, plan, extras).await?;
        if is_resumed {
            // This sends the withheld openings of incidents that are still open.
            for channel in self.project.routing().channels.values() {
                self.context.notifier.channel_changed(channel);
            }
        }
        Ok(())
    }

    /// The plan that pauses or resumes those of these monitors and heartbeats that exist.
    fn plan_pauses(&self, ids: &BTreeSet<MonitorId>, paused: bool) -> Plan {
        let (directory, now) = (self.directory.read(), self.context.clock.now());
        let monitors = directory
            .monitors()
            .filter(|it| ids.contains(&it.id) && it.paused != paused);
        let heartbeats = directory
            .heartbeats()
            .filter(|it| ids.contains(&it.id) && it.paused != paused);
        let monitors = monitors.map(|former| Save {
            after: CompactMonitor::shared(&Monitor {
                paused,
                ..former.expand().saved_again(now)
            }),
            before: Some(Arc::clone(former)),
        });
        let heartbeats = heartbeats.map(|former| Save {
            after: Arc::new(Heartbeat {
                paused,
                ..former.saved_again(now)
            }),
            before: Some(Arc::clone(former)),
        });
        Plan {
            etag: directory.configuration_etag(),
            monitors: monitors.collect(),
            heartbeats: heartbeats.collect(),
            audit_detail: Some("suspension".to_owned()),
            ..Plan::default()
        }
    }

    /// The records of those of these monitors and heartbeats that were removed, without their pause.
    fn resumed_removals(&self, ids: &BTreeSet<MonitorId>) -> Vec<Arc<Removal>> {
        let (directory, now) = (self.directory.read(), self.context.clock.now());
        let seal = self.context.stores.state.encryption();
        let resume = |id: &MonitorId| {
            let record = directory.removals().get(id.as_bytes(), now)?;
            // An unreadable record cannot be restored either.
            let mut removed = record.decode(&*seal).ok()?;
            match &mut removed.version {
                Version::Monitor(it) => {
                    *it = CompactMonitor::shared(&Monitor {
                        paused: false,
                        ..it.expand()
                    })
                }
                Version::Heartbeat(it) => Arc::make_mut(it).paused = false,
                _ => return None,
            }
            Some(Arc::new(record.with_contents(&removed, &*seal)))
        };
        ids.iter().filter_map(resume).collect()
    }
}

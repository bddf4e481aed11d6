//! Applies a configuration plan atomically, in one commit.

use std::sync::Arc;

use tokio::sync::oneshot;
use vigilmon_common::heartbeat::Heartbeat;
use vigilmon_common::id::{ChannelId, MonitorId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::problem::Problems;
use vigilmon_common::project::Limits;
use vigilmon_common::report::ChannelReport;
use vigilmon_common::rotation::{ShiftNotices, check_conversion};
use vigilmon_common::time::Time;
use vigilmon_store::Change;
use vigilmon_store::undo::KeptState;

use super::channels::report_change;
use super::recorder::RemovalUpdates;
use super::references::reference_changes;
use super::restorations::Restorations;
use super::shift_notices::notify_shifts_change;
use super::{Changes, Failure, ProjectFleet, objectives};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object};
use crate::engine::configuration::{Plan, PlanExtras, Save};
use crate::engine::heartbeats::HeartbeatMessage;
use crate::engine::owner::ShardMessage;

/// The new report of each channel whose report changes.
pub(super) type Reports = Vec<(ChannelId, Option<ChannelReport>)>;

impl ProjectFleet<'_> {
    /// Drafts are not validated again, because a matching etag shows that the plan is still
    /// current.
    pub(crate) async fn apply_plan(
        &mut self,
        by: &Actor,
        mut plan: Plan,
        extras: PlanExtras,
    ) -> Result<(), Failure> {
        if self.directory.read().configuration_etag() != plan.etag || !self.has_records(&extras) {
            return Err(CommandError::Conflict {
                object: Object::Configuration,
                reference: self.project_name(),
            }
            .into());
        }
        let project_changes = match &extras.project {
            Some(project) => self.project_changes(by, project)?,
            None => Vec::new(),
        };
        if plan.is_empty() && extras.objectives.is_empty() && project_changes.is_empty() {
            return Ok(());
        }
        for save in &plan.regions {
            self.context
                .projects
                .check_region_id(self.project.id, &save.after.region)?;
        }
        for save in &plan.status_pages {
            self.context.projects.check_unique(&save.after)?;
        }
        // The etag does not cover other projects, which may have taken a token since.
        for token in plan.heartbeats.iter().flat_map(|save| &save.after.tokens) {
            let projects = &self.context.projects;
            projects
                .check_ping_token(self.project.id, &token.digest)
                .map_err(Problems::from)?;
        }
        self.check_conversions(&plan)?;
        for save in plan
            .silences
            .iter_mut()
            .filter(|save| save.before.is_none())
        {
            save.after.created_by.clone_from(&by.name);
        }
        let restorations = Restorations {
            extras: &extras,
            last_ping: self.context.stores.history.last_ping(),
        };
        self.keep_posts(&mut plan);
        restorations.keep_posts(&mut plan);
        let began = self.context.clock.now();
        if self.project.settings().limits() != Limits::default() {
            self.check_quotas(&plan_changes(by, &plan, began).collect::<Vec<_>>())?;
        }
        self.check_maintenance_limit(plan.silences.iter().map(|save| &save.after))?;
        let mut states = self.close_monitors(&plan.removed_monitors).await?;
        let closed = self.close_heartbeats(&plan.removed_heartbeats).await?;
        states.extend(closed.iter().map(|it| it.state.clone()));
        let now = self.context.clock.now();
        let to_remove: Vec<MonitorId> = plan.removed_monitors.iter().map(|m| m.id).collect();
        let saved = plan.monitors.iter().map(|save| &save.after);
        let mut reassigned = self.assignments.reassign(saved, &to_remove, now);
        let spans = std::mem::take(&mut reassigned.changes);
        let reports = self.planned_reports(&plan, now);
        let report_changes = reports.clone().into_iter();
        let mut recorder = self.recorder(by);
        self.record_saves(&mut recorder, &plan, &extras, &reports);
        self.record_removals(&mut recorder, &plan, &extras, states);
        let restored = extras.restorations().map(|it| it.record.id);
        let (record, mut removals) = self.finish(recorder, restored.collect());
        removals
            .added
            .extend(extras.edited_removals.iter().cloned());
        let identities = self.restored_identities(&plan, &extras);
        let objectives = each(&extras.objectives, |save| {
            objectives::save_changes(by, save, audit_detail(&plan), began).into()
        });
        let changes = plan_changes(by, &plan, began)
            .chain(objectives)
            .chain(report_changes.map(|(id, it)| report_change(id, it)))
            .chain(spans)
            .chain(restorations.changes(&plan))
            .chain(identities.iter().cloned().map(Change::Maintenance))
            .chain(removals.changes())
            .chain(record);
        self.commit_iter(Box::new(changes), project_changes).await?;
        if let Some(project) = &extras.project {
            self.project.set_settings(project.clone());
        }
        self.log_maintenance(identities);
        for Save { after: saved, .. } in &plan.heartbeats {
            let message = match restorations.heartbeat_state(saved) {
                Some(state) => HeartbeatMessage::Restored(Arc::clone(saved), state),
                None => HeartbeatMessage::Saved(Arc::clone(saved)),
            };
            self.send_to_heartbeat_owner(message).await;
        }
        self.apply_to_directory(&plan, reports, &restorations, removals);
        if plan.silences.iter().any(|save| save.before.is_some()) {
            // An edit can release held notifications.
            self.context.notifier.silence_ended();
        }
        self.delete_pings(closed).await?;
        for save in &plan.channels {
            self.context.notifier.channel_changed(&save.after);
        }
        for Save { after: saved, .. } in &plan.monitors {
            let message = match restorations.monitor_state(saved) {
                Some(state) => ShardMessage::Restored(Arc::clone(saved), state),
                None => ShardMessage::Saved(Arc::clone(saved)),
            };
            self.send_to_owner(saved.id, message).await;
        }
        self.update_dependents(&plan.references).await;
        let saved = plan
            .monitors
            .iter()
            .map(|save| (Some(&*save.after), save.before.as_deref()));
        let to_remove = plan
            .removed_monitors
            .iter()
            .map(|to_remove| (None, Some(&**to_remove)));
        self.count_monitors(saved.chain(to_remove), now).await?;
        self.announce(reassigned).await;
        Ok(())
    }

    pub(crate) async fn audit_secret_export(&mut self, by: &Actor) -> Result<(), Failure> {
        let (action, now) = ("configuration.export", self.context.clock.now());
        let entry = audit::entry(
            by,
            action,
            "configuration",
            &self.project_name(),
            "with secrets",
            now,
        );
        self.commit(vec![entry]).await
    }

    /// Resolves the open incidents of monitors that are about to be removed, and returns their
    /// final states.
    pub(super) async fn close_monitors(
        &self,
        to_remove: &[Arc<CompactMonitor>],
    ) -> Result<Vec<KeptState>, Failure> {
        let mut waiting = Vec::with_capacity(to_remove.len());
        for monitor in to_remove {
            let (done, closed) = oneshot::channel();
            let removed = ShardMessage::Removed {
                monitor: monitor.id,
                done,
            };
            self.send_to_owner(monitor.id, removed).await;
            waiting.push(closed);
        }
        let mut states = Vec::with_capacity(waiting.len());
        for closed in waiting {
            states.push(closed.await.map_err(|_| CommandError::stopping())?);
        }
        Ok(states)
    }

    /// The etag does not cover overrides, so a channel that becomes a rotation may be in one by now.
    fn check_conversions(&self, plan: &Plan) -> Result<(), Problems> {
        if plan.converted_channels().next().is_none() {
            return Ok(());
        }
        let after = self.directory.read().configuration().with(plan);
        let (channels, overrides) = (&after.channels, &after.overrides);
        let (now, mut problems) = (self.context.clock.now(), Problems::none());
        for channel in plan.converted_channels() {
            problems.extend(check_conversion(
                channel.id,
                channels,
                overrides,
                &after.silences,
                now,
            ));
        }
        problems.or(())
    }

    fn planned_reports(&self, plan: &Plan, now: Time) -> Reports {
        let channels = plan.channels.iter().map(|save| &save.after);
        let reports = channels.filter_map(|channel| {
            let update = plan.reports.get(&channel.id)?;
            Some((channel.id, self.report_after(channel, update, now)))
        });
        reports.collect()
    }

    fn apply_to_directory(
        &self,
        plan: &Plan,
        reports: Reports,
        restorations: &Restorations<'_>,
        removals: RemovalUpdates,
    ) {
        let mut directory = self.directory.write();
        removals.apply(&mut directory);
        restorations.apply(plan, &mut directory);
        for save in &plan.regions {
            directory.put_region(save.after.clone());
        }
        for save in &plan.channels {
            directory.put_channel(save.after.clone());
        }
        for (channel, report) in reports {
            directory.set_report(channel, report);
        }
        for (rotation, is_enabled) in &plan.notify_shifts {
            directory.set_shift_notices(*rotation, is_enabled.then(ShiftNotices::default));
        }
        for save in &plan.routes {
            directory.put_route(save.after.clone());
        }
        for save in &restorations.extras.objectives {
            directory.put_objective(save.after.clone());
        }
        for save in &plan.status_pages {
            directory.put_status_page(save.after.clone());
        }
        for (id, save) in &plan.page_details {
            directory.put_page_details(*id, save.after.clone());
        }
        for to_remove in &plan.removed_monitors {
            directory.remove_monitor(to_remove.id);
        }
        for save in &plan.monitors {
            directory.put_monitor(Arc::clone(&save.after));
        }
        for to_remove in &plan.removed_heartbeats {
            directory.remove_heartbeat(to_remove.id);
        }
        for save in &plan.heartbeats {
            directory.put_heartbeat(Arc::clone(&save.after));
        }
        for id in &plan.evicted_silences {
            directory.remove_silence(*id);
        }
        for save in &plan.silences {
            directory.put_silence(save.after.clone());
        }
        directory.put_references(&plan.references);
        drop(directory);
        match plan.regions.is_empty() {
            true => self.publish_directory(),
            false => self.publish_regions(),
        }
    }
}

/// The plan's store changes, each object with its audit entries.
pub(crate) fn plan_changes<'a>(by: &'a Actor, plan: &'a Plan, now: Time) -> Changes<'a> {
    let detail = audit_detail(plan);
    let audited = move |change: Change, kind: &str, action: &str, id: String, name: &str| {
        let (action, object) = (format!("{kind}.{action}"), format!("{kind} {id}"));
        vec![
            change,
            audit::entry(by, &action, &object, name, detail, now),
        ]
    };
    let lists: [Changes<'a>; 11] = [
        each(&plan.regions, move |save| {
            let id = save.after.region.to_string();
            let verb = if save.before.is_some() { "set" } else { "add" };
            let change = Change::PutRegion(save.after.clone());
            audited(change, "region", verb, id.clone(), &id)
        }),
        each(&plan.channels, move |save| {
            let (id, name) = (save.after.id.to_string(), save.after.name.as_str());
            let change = Change::PutChannel(Box::new(save.after.clone()));
            let mut changes = audited(change, "channel", action(save), id, name);
            let notify_shifts = plan.notify_shifts.get(&save.after.id);
            changes.extend(notify_shifts.map(|it| notify_shifts_change(save.after.id, *it)));
            changes
        }),
        each(&plan.routes, move |save| {
            let (id, name) = (save.after.id.to_string(), save.after.name.as_str());
            let change = Change::PutRoute(Box::new(save.after.clone()));
            audited(change, "route", action(save), id, name)
        }),
        each(&plan.monitors, move |save| {
            let former = save.before.as_deref().map(CompactMonitor::expand);
            let monitor = save.after.expand();
            let mut changes = audit::of_monitor(by, former.as_ref(), &monitor, detail, now);
            changes.insert(0, Change::PutMonitor(Box::new(monitor)));
            changes
        }),
        each(&plan.removed_monitors, move |to_remove| {
            let (id, name) = (to_remove.id.to_string(), to_remove.spec.name.as_str());
            let change = Change::RemoveMonitor(to_remove.id);
            audited(change, "monitor", "remove", id, name)
        }),
        each(&plan.heartbeats, move |save| {
            let mut changes = vec![Change::PutHeartbeat(Box::new(Heartbeat::clone(
                &save.after,
            )))];
            changes.extend(audit::of_heartbeat(
                by,
                save.before.as_deref(),
                &save.after,
                detail,
                now,
            ));
            changes
        }),
        each(&plan.removed_heartbeats, move |to_remove| {
            let (id, name) = (to_remove.id.to_string(), to_remove.spec.name.as_str());
            let change = Change::RemoveHeartbeat(to_remove.id);
            audited(change, "heartbeat", "remove", id, name)
        }),
        each(&plan.status_pages, move |save| {
            let (id, name) = (save.after.id.to_string(), save.after.slug.as_str());
            let change = Change::PutStatusPage(Box::new(save.after.clone()));
            let mut changes = audited(change, "status_page", action(save), id, name);
            if let Some(details) = plan.page_details.get(&save.after.id) {
                let details = Box::new(details.after.clone());
                changes.push(Change::PutPageDetails(save.after.id, details));
            }
            changes
        }),
        each(&plan.silences, move |save| {
            let (id, name) = (save.after.id.to_string(), save.after.name());
            let change = Change::PutSilence(Box::new(save.after.clone()));
            audited(change, save.after.kind(), action(save), id, &name)
        }),
        each(&plan.evicted_silences, |id| {
            vec![Change::RemoveSilence(*id)]
        }),
        Box::new(reference_changes(by, &plan.references, detail, now).into_iter()),
    ];
    Box::new(lists.into_iter().flatten())
}

fn audit_detail(plan: &Plan) -> &str {
    plan.audit_detail.as_deref().unwrap_or("apply")
}

fn each<'a, T: Sync>(
    objects: &'a [T],
    changes: impl Fn(&T) -> Vec<Change> + Send + 'a,
) -> Changes<'a> {
    Box::new(objects.iter().flat_map(changes))
}

pub(super) fn action<T>(save: &Save<T>) -> &'static str {
    if save.before.is_some() {
        "update"
    } else {
        "create"
    }
}

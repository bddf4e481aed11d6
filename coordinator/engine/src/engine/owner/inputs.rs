//! Handles a shard owner's messages other than live results. Their effects are collected for the
//! batch's commit.

use std::collections::BTreeSet;
use std::sync::Arc;

use vigilmon_common::decide::{Durable, Effect, Input, Status};
use vigilmon_common::id::{AgentId, MonitorId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::notify::warnings;
use vigilmon_common::time::Time;
use vigilmon_common::vote::SummaryEntry;
use vigilmon_store::undo::KeptState;
use vigilmon_store::{Change, RegionResult};

use super::dependencies::Recheck;
use super::{AgentStatusChange, Budget, Owner, STEPS_WARM_UP, ShardMessage};
use crate::engine::command::{IncidentMessage, OperatorAction};
use crate::engine::pending_commit::{PendingCommit, views};
use crate::engine::reroutes::{POSTPONE, has_current_routes};

impl Owner {
    /// Step 2 for everything that is not a live result.
    pub(super) fn handle_message(
        &mut self,
        message: ShardMessage,
        now: Time,
        out: &mut PendingCommit,
    ) {
        match message {
            ShardMessage::Results { .. } => {}
            ShardMessage::Replay(results) => {
                for RegionResult { result, .. } in &results {
                    let watched = self.monitors.get(&result.monitor);
                    if watched.is_some_and(|watched| result.started > watched.applied_until) {
                        let _ = self.decide(result.monitor, Input::Replay(result), now, out);
                    }
                }
            }
            ShardMessage::Replayed => self.decide_all(&Input::Replayed, now, out),
            ShardMessage::Summary { agent, entries } => self.summary(agent, entries, now, out),
            ShardMessage::AddressReport(agent, report) => {
                if let Some(watched) = self.monitors.get_mut(&report.monitor) {
                    watched.apply_routing(&self.context, now);
                    watched
                        .state
                        .report_address(agent, &report, now, &mut self.effects);
                    let _ = self.decide(report.monitor, Input::Tick, now, out);
                }
            }
            ShardMessage::AgentStatus(changes) => {
                for change in changes {
                    self.agent_status(change, now, out);
                }
            }
            ShardMessage::Declines {
                agent,
                region,
                monitors,
                why,
            } => {
                for id in monitors {
                    if let Some(watched) = self.monitors.get_mut(&id) {
                        watched.state.set_declining(agent, &region, why);
                        let _ = self.decide(id, Input::Tick, now, out);
                    }
                }
            }
            ShardMessage::ManualCheck(id, region, seen) => {
                let watched = self.monitors.get_mut(&id).into_iter();
                for effect in watched.flat_map(|it| it.state.reconcile(&region, seen, now)) {
                    if let Effect::CheckNow(check) = effect {
                        self.checks.push((id, check, Budget::Allowance));
                    }
                }
            }
            ShardMessage::Recheck(id) => self.rechecks.add(id, Recheck::AllAgents),
            ShardMessage::AgentsRemoved(agents) => {
                self.summary_requested
                    .retain(|agent| !agents.contains(agent));
            }
            ShardMessage::Quarantined(regions) if regions == self.quarantined => {}
            ShardMessage::Quarantined(regions) => {
                self.decide_all(&Input::Quarantined(&regions), now, out);
                self.quarantined = regions;
            }
            ShardMessage::Saved(monitor) => self.saved(monitor, now, out),
            ShardMessage::Restored(monitor, durable) => {
                self.add(&monitor, *durable, now, now, out);
                self.saved(monitor, now, out);
            }
            ShardMessage::Removed { monitor, done } => {
                let state = self.removed(monitor, now, out);
                // The caller may have stopped waiting.
                out.replies.push(Box::new(move || drop(done.send(state))));
            }
            ShardMessage::Incident(message) => match message {
                IncidentMessage::OperatorAction(action) => self.action(action, now, out),
                IncidentMessage::StepDue(id, entry) => self.step_due(id, *entry, now, out),
                IncidentMessage::Receipt(id, entry) => self.receipt(id, &entry, out),
            },
            ShardMessage::Views { of, reply } => {
                let views = views(&self.monitors, of, |watched| watched.state.view(now));
                out.replies.push(Box::new(move || drop(reply.send(views))));
            }
            ShardMessage::AgentIssues { of, reply } => {
                let mut issues: Vec<(_, Vec<_>)> = views(&self.monitors, Some(of), |it| {
                    it.state.agent_issues(now).collect()
                });
                issues.retain(|(_, issues)| !issues.is_empty());
                out.replies.push(Box::new(move || drop(reply.send(issues))));
            }
            ShardMessage::Expiring { of, reply } => {
                let found = views(&self.monitors, Some(of), |it| it.state.is_expiry_near(now));
                out.replies.push(Box::new(move || drop(reply.send(found))));
            }
            ShardMessage::Histories { of, reply } => {
                let histories = views(&self.monitors, Some(of), |it| it.history.clone());
                out.replies
                    .push(Box::new(move || drop(reply.send(histories))));
            }
        }
    }

    fn decide_all(&mut self, input: &Input<'_>, now: Time, out: &mut PendingCommit) {
        let ids: BTreeSet<MonitorId> = self.monitors.keys().copied().collect();
        for id in ids {
            let _ = self.decide(id, input.clone(), now, out);
        }
    }

    fn summary(
        &mut self,
        agent: AgentId,
        entries: Vec<SummaryEntry>,
        now: Time,
        out: &mut PendingCommit,
    ) {
        let mut open = Vec::new();
        for entry in entries {
            let monitor = entry.monitor;
            let _ = self.decide(monitor, Input::Summary { agent, entry }, now, out);
            if self
                .monitors
                .get(&monitor)
                .is_some_and(|w| w.state.incident().is_some())
            {
                open.push(monitor);
            }
        }
        // Once per start, request another summary from each agent for the open incidents.
        if !open.is_empty() && self.summary_requested.insert(agent) {
            self.context.dispatch.request_summary(agent, open);
        }
    }

    fn agent_status(&mut self, change: AgentStatusChange, now: Time, out: &mut PendingCommit) {
        let AgentStatusChange {
            monitor,
            agent,
            region,
            status,
        } = change;
        let _ = self.decide(
            monitor,
            Input::Agent {
                agent,
                region,
                status,
            },
            now,
            out,
        );
    }

    /// Adopts a monitor whose status has been unknown `since` that time.
    fn add(
        &mut self,
        monitor: &Arc<CompactMonitor>,
        durable: Durable,
        since: Time,
        now: Time,
        out: &mut PendingCommit,
    ) {
        let state = self.context.monitor_state(monitor, durable, since);
        self.adopt(Arc::clone(monitor), state);
        // Pages omit a monitor without a status, and may have been rendered since its creation.
        out.changed(monitor.project);
        let regions = self.quarantined.clone();
        let _ = self.decide(monitor.id, Input::Quarantined(&regions), now, out);
    }

    /// Resolves the open incident, and returns the final state. This owner commits the resolution, and
    /// the fleet owner deletes the monitor's record.
    fn removed(&mut self, id: MonitorId, now: Time, out: &mut PendingCommit) -> KeptState {
        let _ = self.decide(id, Input::Removed, now, out);
        self.summaries.retain(|(of, _)| *of != id);
        self.expiry_warnings.removed(id);
        out.save.remove(&id);
        let Some(removed) = self.monitors.remove(&id) else {
            return KeptState::default();
        };
        let project = self.context.projects.get(removed.monitor.project);
        self.unpublished.push((project.id, id));
        project.statuses.remove(id);
        project.readings.remove(id);
        project.status_notes.remove(id);
        let durable = removed.state.durable();
        let state = KeptState::of_monitor(&durable);
        out.changes.push(Change::PutDurable(id, Box::new(durable)));
        state
    }

    fn saved(&mut self, monitor: Arc<CompactMonitor>, now: Time, out: &mut PendingCommit) {
        if let Some(watched) = self.monitors.get_mut(&monitor.id) {
            watched.monitor = Arc::clone(&monitor);
        } else {
            // It has been unknown since its creation, which is seconds ago after a large commit.
            self.add(
                &monitor,
                Durable::default(),
                monitor.created_at.min(now),
                now,
                out,
            );
        }
        let _ = self.decide(monitor.id, Input::Saved(&monitor.expand()), now, out);
        let Some(watched) = self.monitors.get_mut(&monitor.id) else {
            return;
        };
        watched.state.share_monitor(&monitor);
        self.expiry_warnings.edited(monitor.id);
        if watched.state.incident().is_some() {
            self.reroutes.add(monitor.id);
            out.incident_edited(monitor.project);
        }
    }

    fn action(&mut self, action: OperatorAction, now: Time, out: &mut PendingCommit) {
        let id = action.monitor;
        let open = self.monitors.get(&id).and_then(|watched| {
            let name = watched.monitor.spec.name.clone();
            Some((watched.state.incident()?.clone(), name))
        });
        out.action(action, open, now, |by, kind, out| {
            self.decide(id, Input::Action(by, kind), now, out)
        });
    }

    fn step_due(
        &mut self,
        monitor: MonitorId,
        entry: OutboxEntry,
        now: Time,
        out: &mut PendingCommit,
    ) {
        let is_early = now < self.started + STEPS_WARM_UP;
        let Some(watched) = self.monitors.get_mut(&monitor) else {
            out.step(&self.context, entry, None, &[], now);
            return;
        };
        let is_warning = matches!(entry.subject, OutboxEntrySubject::Warning(_));
        let open = watched.state.incident();
        let is_for_open =
            open.is_some_and(|open| entry.subject == OutboxEntrySubject::Incident(open.id));
        let is_unknown = watched.state.status_summary().status == Status::Unknown;
        let is_current = {
            let project = self.context.projects.get(watched.monitor.project);
            let directory = project.directory.read();
            watched.is_current(&directory) && has_current_routes(&project.routing(), &directory)
        };
        if !is_current
            || (is_for_open && watched.awaits_results(self.started, now))
            || (is_warning && is_early && is_unknown)
        {
            let next_at = now + POSTPONE;
            out.add_entry(OutboxEntry { next_at, ..entry });
            return;
        }
        if is_warning {
            let routing = out.routing(&self.context, watched.monitor.project);
            out.add_entry(warnings::fire(
                entry,
                &watched.monitor.spec.expand(),
                &mut watched.state,
                &routing,
                now,
            ));
            out.save.insert(monitor);
            return;
        }
        if is_for_open && watched.await_checks(&self.context, &entry, now, out) {
            return;
        }
        watched.state.refresh_incident(now);
        let open = watched.state.incident();
        if let Some(committed) = out.step(
            &self.context,
            entry,
            open,
            &watched.monitor.spec.notify,
            now,
        ) {
            watched.state.merge_committed(committed);
        }
    }
}

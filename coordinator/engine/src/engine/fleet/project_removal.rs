//! Removal of a project with everything that it owns.
//!
//! The owners of its monitors, heartbeats and incoming alerts release them first, so that no other task writes
//! the project's records afterwards. One commit then deletes all records. A crash before that commit leaves
//! the project intact, except that its open incidents were closed and must open again. The janitor
//! [erases its history](crate::engine::erasures) later.

use std::sync::Arc;

use vigilmon_common::id::{AgentId, ChannelId};
use vigilmon_common::maintenance::LogChange;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::plural::pluralize;
use vigilmon_common::session::messages::CloseReason;
use vigilmon_common::time::Time;
use vigilmon_store::undo::ObjectKind;
use vigilmon_store::{Change, Erasure};

use super::system::counter_key;
use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError};
use crate::engine::directory::Directory;
use crate::engine::owner::ShardMessage;

impl ProjectFleet<'_> {
    pub(crate) async fn remove_project(&mut self, by: &Actor, force: bool) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let contents = self.removable_contents(force, now)?;
        let (monitors, heartbeats, channels, agents) = {
            let directory = self.directory.read();
            let monitors: Vec<_> = directory.monitors().cloned().collect();
            let heartbeats: Vec<_> = directory.heartbeats().cloned().collect();
            let channels: Vec<Channel> = directory.channels().values().cloned().collect();
            let agents: Vec<AgentId> = directory.agents().keys().copied().collect();
            (monitors, heartbeats, channels, agents)
        };

        // Without channels, closing the incidents notifies nobody.
        let silent = Routing {
            public_url: self.project.routing().public_url.clone(),
            epoch: self.context.projects.start_epoch(),
            ..Routing::default()
        };
        self.context.projects.publish(&self.project, silent);
        self.close_monitors(&monitors).await?;
        let closed = self.close_heartbeats(&heartbeats).await?;
        self.close_incoming_alerts().await?;
        let uncounted: Vec<_> = monitors
            .iter()
            .map(|it| (None, Some(Arc::as_ref(it))))
            .collect();
        self.count_monitors(uncounted, now).await?;

        let ids: Vec<_> = monitors.iter().map(|monitor| monitor.id).collect();
        let reassigned = self.assignments.reassign([], &ids, now);
        let mut changes = deletions(&self.directory.read());
        let erasure = erasure(&self.directory.read(), now);
        changes.extend(erasure.clone().map(Change::PutErasure));
        let members = self.context.accounts.read().remove_project(self.project.id);
        changes.extend(members.iter().cloned().map(Change::Account));
        changes.extend(self.take_incidents());
        changes.extend(self.mark_removals());
        let records = self.project.maintenance.read().expired(Time::FAR_FUTURE);
        let removals = records.into_iter().map(LogChange::Remove);
        changes.extend(removals.map(Change::Maintenance));
        changes.extend(reassigned.changes.iter().cloned());
        let (object, name) = (format!("project {}", self.project.id), self.project_name());
        // Not assigned to the project, so this entry is in the audit log of `default`.
        changes.push(audit::entry(
            by,
            "project.remove",
            &object,
            &name,
            &contents,
            now,
        ));
        self.fleet.commit(changes).await?;

        self.context.projects.remove(&self.project);
        self.context.accounts.apply(members);
        if let Some(erasure) = erasure {
            self.context.erasures.add(erasure);
        }
        self.announce(reassigned).await;
        for &agent in &agents {
            self.context.dispatch.close(agent, CloseReason::Revoked);
            self.assignments.remove(agent);
        }
        self.context.dispatch.forget(&agents);
        for owner in self.owners.iter() {
            // Sending fails only while the engine is stopping.
            let _ = owner
                .send(ShardMessage::AgentsRemoved(agents.clone()))
                .await;
        }
        // The notifier then attempts the pending notifications, and drops those without a channel.
        for channel in &channels {
            self.context.notifier.channel_changed(channel);
        }
        self.context.notifier.silence_ended();
        tracing::info!(project = name, "project removed");
        self.delete_pings(closed).await
    }

    /// Describes what the project contains, or fails if that prevents its removal.
    fn removable_contents(&self, force: bool, now: Time) -> Result<String, CommandError> {
        if self.project.id.is_default() {
            return Err(CommandError::Rejected {
                message: "the `default` project cannot be removed".to_owned(),
                hint: String::new(),
            });
        }
        let members = self
            .context
            .accounts
            .read()
            .member_count(self.project.id, now);
        let directory = self.directory.read();
        let tokens = directory.api_tokens();
        let counts = [
            (directory.monitor_count(), "monitor"),
            (directory.heartbeats().count(), "heartbeat"),
            (directory.channels().len(), "channel"),
            (directory.routes().len(), "route"),
            (directory.silences().len(), "silence"),
            (directory.status_pages().len(), "status page"),
            (directory.objectives().len(), "objective"),
            (directory.regions().len(), "region"),
            (members, "member"),
            (
                tokens.iter().filter(|it| it.is_valid(now)).count(),
                "API token",
            ),
        ];
        let present = counts.into_iter().filter(|(count, _)| *count > 0);
        let contents: Vec<String> = present
            .map(|(count, noun)| pluralize(count, noun))
            .collect();
        let contents = contents.join(", ");
        if force || contents.is_empty() {
            return Ok(contents);
        }
        Err(CommandError::Rejected {
            message: format!(
                "project `{}` is not empty: it has {contents}",
                self.project_name()
            ),
            hint: "to delete all of this, remove it with --force".to_owned(),
        })
    }

    /// Forgets the project's system incidents, and returns the deletions of all its incidents.
    fn take_incidents(&mut self) -> Vec<Change> {
        let prefix = counter_key(self.project.id);
        let causes = self
            .system
            .extract_if(.., |cause, _| cause.starts_with(&prefix));
        let mut changes: Vec<Change> = causes
            .map(|(cause, _)| Change::RemoveGeneration(cause))
            .collect();
        let incidents = self.project.incidents.all();
        changes.extend(incidents.iter().map(|it| Change::RemoveIncident(it.id)));
        changes
    }
}

fn erasure(directory: &Directory, now: Time) -> Option<Erasure> {
    let removed = directory
        .removals()
        .iter()
        .filter(|it| it.kind == ObjectKind::Channel);
    let removed = removed.map(|it| ChannelId::from_bytes(it.id));
    let channels = directory.channels().keys().copied().chain(removed);
    Erasure::new(directory.project(), channels.collect(), now)
}

/// The changes that delete a project and all resources in its directory.
fn deletions(directory: &Directory) -> Vec<Change> {
    let project = directory.project();
    let mut changes = vec![
        Change::RemoveProject(project),
        Change::RemovePingKey(project),
    ];
    changes.extend(directory.monitors().map(|it| Change::RemoveMonitor(it.id)));
    changes.extend(
        directory
            .heartbeats()
            .map(|it| Change::RemoveHeartbeat(it.id)),
    );
    changes.extend(
        directory
            .channels()
            .keys()
            .map(|id| Change::RemoveChannel(*id)),
    );
    changes.extend(
        directory
            .removals()
            .iter()
            .map(|it| Change::DeleteRemoval(it.id)),
    );
    changes.extend(directory.routes().keys().map(|id| Change::RemoveRoute(*id)));
    let objectives = directory.objectives().keys();
    changes.extend(objectives.copied().map(Change::RemoveObjective));
    changes.extend(
        directory
            .silences()
            .iter()
            .map(|it| Change::RemoveSilence(it.id)),
    );
    for (&id, page) in directory.status_pages() {
        changes.extend(
            page.posts
                .iter()
                .map(|it| Change::RemovePost(id, it.number)),
        );
        changes.extend(directory.subscriber_deletions(id));
        changes.push(Change::RemoveStatusPage(id));
    }
    changes.extend(
        directory
            .regions()
            .keys()
            .cloned()
            .map(Change::RemoveRegion),
    );
    changes.extend(directory.agents().keys().map(|id| Change::RemoveAgent(*id)));
    changes.extend(
        directory
            .agent_tokens()
            .iter()
            .map(|it| Change::RemoveAgentToken(it.id)),
    );
    changes.extend(
        directory
            .api_tokens()
            .iter()
            .map(|it| Change::RemoveApiToken(it.id)),
    );
    changes
}

//! Opens and resolves `channel_failing` incidents, and publishes which channels are failing, so that
//! rotations add another member.
//!
//! A channel is failing from its incident until it delivers. The outbox reports each of the two once,
//! so [`FailingChannels`] must remember a failure whose incident ends earlier.

use vigilmon_common::fleet::system::Cause;
use vigilmon_common::id::ChannelId;
use vigilmon_common::incident::Incident;
use vigilmon_common::name::Name;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::references::override_users;
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet, Repair};
use crate::engine::projects::{FailingChannels, failing_name};

impl Fleet {
    /// Opens the incident of each report-only channel that has received a role in alerting since it
    /// failed.
    pub(super) async fn review_withheld_failures(&mut self) -> Result<(), Failure> {
        for project in self.context.projects.all() {
            if !std::mem::take(&mut project.failing().needs_review) {
                continue;
            }
            let withheld = project.failing().withheld.clone();
            let mut fleet = self.in_project(project);
            for (channel, error) in withheld {
                fleet.channel_failing(channel, Some(error)).await?;
            }
        }
        Ok(())
    }
}

impl ProjectFleet<'_> {
    /// Records a channel's error, or its recovery if there is none.
    pub(crate) async fn channel_failing(
        &mut self,
        channel: ChannelId,
        error: Option<String>,
    ) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let name = {
            let directory = self.directory.read();
            let found = directory.channels().get(&channel);
            // A late failure can concern a channel that has since become a rotation.
            let found = found.filter(|it| error.is_none() || !it.kind.is_rotation());
            found.map(|it| it.name.clone())
        };
        let Some(name) = name else { return Ok(()) };
        match error {
            None => self.record_recovery(channel, &name, now).await,
            Some(error) if self.receives_only_reports(channel, now) => {
                // The address usually belongs to a customer, so this is no reason to page anyone.
                self.project.failing().withheld.insert(channel, error);
                Ok(())
            }
            Some(error) => self.record_failure(channel, &name, &error, now).await,
        }
    }

    async fn record_failure(
        &mut self,
        channel: ChannelId,
        name: &Name,
        error: &str,
        now: Time,
    ) -> Result<(), Failure> {
        // The monitors and heartbeats that are unrouted until the channel recovers.
        let configuration = self.directory.read().configuration();
        let silenced = configuration.silenced_without(channel).names;
        let cause = Cause {
            code: ReasonCode::ChannelFailing,
            summary: format!("channel {name} is failing: {error}"),
            resource: name.to_string(),
            affected: silenced.iter().map(ToString::to_string).collect(),
            since: now,
            project: self.project.id,
        };
        self.open_system(cause, now).await?;
        self.project.failing().withheld.remove(&channel);
        self.project.failing().reported.insert(channel);
        // Also reroutes the system incidents that this was the last reachable channel of.
        self.rerouted = None;
        self.context.projects.publish_failing(&self.project);
        Ok(())
    }

    async fn record_recovery(
        &mut self,
        channel: ChannelId,
        name: &Name,
        now: Time,
    ) -> Result<(), Failure> {
        self.project.failing().withheld.remove(&channel);
        self.resend_openings(channel, Repair::Recovered).await?;
        if self.is_failing(channel) {
            let removal = FailingChannels::remove_mark(channel);
            self.commit(vec![removal]).await?;
        }
        self.resolve_channel_failing(name, now).await?;
        self.project.failing().reported.remove(&channel);
        self.context.projects.publish_failing(&self.project);
        Ok(())
    }

    /// Also call this for a name that is no longer used, and so cannot recover.
    pub(super) async fn resolve_channel_failing(
        &mut self,
        name: &Name,
        now: Time,
    ) -> Result<(), Failure> {
        self.resolve_cause(ReasonCode::ChannelFailing, name.as_str(), now)
            .await
    }

    /// A rename resolves the channel's incident, but does not repair the channel.
    pub(super) async fn mark_before_rename(&self, channel: ChannelId) -> Result<(), Failure> {
        if self.is_failing(channel) {
            let mark = FailingChannels::put_mark(channel);
            self.commit(vec![mark]).await?;
        }
        Ok(())
    }

    /// The change to commit with the forced resolution of a system incident.
    pub(super) fn mark_after_resolution(&self, incident: &Incident) -> Option<Change> {
        let channel = self.directory.read().channel(failing_name(incident)?)?.id;
        self.is_failing(channel)
            .then(|| FailingChannels::put_mark(channel))
    }

    /// The changes to commit with the removal of the project.
    pub(super) fn mark_removals(&self) -> Vec<Change> {
        let failing = self.project.failing();
        let channels = failing.reported.iter().copied();
        channels.map(FailingChannels::remove_mark).collect()
    }

    /// Adds the removal of the mark of each channel that `changes` remove or turn into a rotation,
    /// and schedules [`Fleet::review_withheld_failures`].
    pub(super) fn update_failing(&self, changes: &mut Vec<Change>) {
        let mut failing = self.project.failing();
        failing.needs_review = !failing.withheld.is_empty();
        let ended = changes.iter().filter_map(|change| match change {
            Change::RemoveChannel(id) => Some(*id),
            Change::PutChannel(channel) if channel.kind.is_rotation() => Some(channel.id),
            _ => None,
        });
        let ended = ended.filter(|id| failing.reported.contains(id));
        let removals: Vec<Change> = ended.map(FailingChannels::remove_mark).collect();
        changes.extend(removals);
    }

    fn is_failing(&self, channel: ChannelId) -> bool {
        self.project.failing().reported.contains(&channel)
    }

    /// Whether a channel is report-only, and nothing lists it as a recipient of alerts.
    fn receives_only_reports(&self, channel: ChannelId, now: Time) -> bool {
        let directory = self.directory.read();
        let (channels, overrides) = (directory.channels(), directory.overrides());
        self.project.routing().report_only.contains(&channel)
            && directory.users_of_channel(channel).is_empty()
            && override_users(channel, channels, overrides, now).is_empty()
    }
}

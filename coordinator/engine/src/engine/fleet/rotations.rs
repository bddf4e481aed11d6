//! Validates the references of rotations, manages their overrides, and publishes handoffs.
//!
//! A handoff is not stored. It is a change of the routing, which makes each owner reroute its open
//! incidents, as after any other change and after a start.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_common::id::ChannelId;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::problem::Problems;
use vigilmon_common::rotation::{
    Override, OverrideDraft, Overrides, check_conversion, check_links, check_options, member_text,
};
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::agents::log_rejection;
use super::{Failure, Fleet, ProjectFleet, TICK};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, not_found};

impl Fleet {
    /// Publishes who is on duty, if a shift boundary or a clock step has changed that, and notifies
    /// the channels whose shift has started.
    pub(super) async fn follow_rotations(&mut self) -> anyhow::Result<()> {
        let now = self.context.clock.now();
        if self.context.projects.publish_handoffs(now) {
            log_rejection(self.reroute_system(now).await)?;
        }
        log_rejection(self.notify_shifts(now).await)
    }

    /// The time until the next boundary, if it can come before the next tick.
    pub(super) fn imminent_handoff(&self) -> Option<Duration> {
        let next = self.context.projects.next_handoff()?;
        Some(next.since(self.context.clock.now())).filter(|delay| *delay <= TICK)
    }
}

/// Sleeps for `delay`. Without one, it never ends and registers no timer.
pub(super) async fn wait(delay: Option<Duration>) {
    match delay {
        Some(delay) => tokio::time::sleep(delay).await,
        None => std::future::pending().await,
    }
}

impl ProjectFleet<'_> {
    /// Validates a rotation that is about to be saved. The caller resolved its names earlier, so
    /// other commands may have removed or changed the channels since.
    pub(super) fn check_rotation(
        &self,
        channel: &Channel,
        has_report: bool,
        now: Time,
    ) -> Result<(), Problems> {
        let Some(rotation) = channel.kind.rotation() else {
            return Ok(());
        };
        let directory = self.directory.read();
        let channels = directory.channels();
        let mut problems = check_links(channel.id, rotation, channels);
        let members = rotation
            .member_channels()
            .map(|id| ("rotation.members", id));
        let otherwise = rotation.otherwise.map(|id| ("rotation.otherwise", id));
        for (field, id) in members.chain(otherwise).collect::<BTreeSet<_>>() {
            if !channels.contains_key(&id) {
                let message = format!("no channel has the ID {id}");
                problems.add_dangling(field, message, "choose an existing channel");
            }
        }
        problems.extend(check_options(channel.fallback.is_some(), has_report));
        if channels
            .get(&channel.id)
            .is_some_and(|it| !it.kind.is_rotation())
        {
            let (overrides, silences) = (directory.overrides(), directory.silences());
            problems.extend(check_conversion(
                channel.id, channels, overrides, silences, now,
            ));
        }
        problems.or(())
    }

    /// Adds the removal of the overrides of each rotation that `changes` turn into another type.
    pub(super) fn remove_orphaned_overrides(&self, changes: &mut Vec<Change>) {
        let mut removals = Vec::new();
        for change in &*changes {
            if let Change::PutChannel(channel) = change
                && !channel.kind.is_rotation()
                && self.directory.read().overrides().contains_key(&channel.id)
            {
                removals.push(Change::RemoveOverrides(channel.id));
            }
        }
        changes.extend(removals);
    }

    pub(crate) async fn create_override(
        &mut self,
        by: &Actor,
        rotation: ChannelId,
        to: Vec<ChannelId>,
        from: Time,
        until: Time,
    ) -> Result<Override, Failure> {
        let now = self.context.clock.now();
        let (name, mut overrides) = self.find_overrides(rotation)?;
        let draft = OverrideDraft {
            to: to.iter().map(ToString::to_string).collect(),
            from: Some(from),
            until: Some(until),
        };
        let id = {
            let directory = self.directory.read();
            let find = |reference: &str| directory.channel(reference).map(|it| it.id);
            overrides.add(&draft, &find, directory.channels(), now)?
        };
        let created = Override {
            id,
            to,
            from,
            until,
        };
        let entry = self.override_entry(by, "override.create", (rotation, &name), &created);
        self.save_overrides(rotation, overrides, entry).await?;
        Ok(created)
    }

    pub(crate) async fn delete_override(
        &mut self,
        by: &Actor,
        rotation: ChannelId,
        id: u64,
    ) -> Result<(), Failure> {
        let (name, mut overrides) = self.find_overrides(rotation)?;
        let removed = overrides.remove(id);
        let removed = removed.ok_or_else(|| not_found(Object::Override, &id.to_string()))?;
        let entry = self.override_entry(by, "override.remove", (rotation, &name), &removed);
        self.save_overrides(rotation, overrides, entry).await
    }

    /// A rotation's name and a copy of its overrides.
    fn find_overrides(&self, rotation: ChannelId) -> Result<(Name, Overrides), CommandError> {
        let directory = self.directory.read();
        let channel = directory.channels().get(&rotation);
        let channel = channel.ok_or_else(|| not_found(Object::Channel, &rotation.to_string()))?;
        if !channel.kind.is_rotation() {
            return Err(CommandError::Rejected {
                message: format!("channel `{}` is not a rotation", channel.name),
                hint: "list the rotations with `vigilmon on-call list`".to_owned(),
            });
        }
        let overrides = directory.overrides().get(&rotation).cloned();
        Ok((channel.name.clone(), overrides.unwrap_or_default()))
    }

    fn override_entry(
        &self,
        by: &Actor,
        action: &str,
        (rotation, name): (ChannelId, &Name),
        changed: &Override,
    ) -> Change {
        let detail = format!(
            "override {}: {} from {} until {}",
            changed.id,
            member_text(&changed.to, self.directory.read().channels()),
            changed.from.to_rfc3339(),
            changed.until.to_rfc3339(),
        );
        let (object, now) = (format!("channel {rotation}"), self.context.clock.now());
        audit::entry(by, action, &object, name.as_str(), &detail, now)
    }

    async fn save_overrides(
        &mut self,
        rotation: ChannelId,
        overrides: Overrides,
        audit_entry: Change,
    ) -> Result<(), Failure> {
        let put = Change::PutOverrides(rotation, Box::new(overrides.clone()));
        self.commit(vec![put, audit_entry]).await?;
        self.directory.write().put_overrides(rotation, overrides);
        self.publish_directory();
        Ok(())
    }
}

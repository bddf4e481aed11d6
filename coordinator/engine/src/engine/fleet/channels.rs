//! Commands that manage and test channels, and resend their notifications.

use vigilmon_common::id::ChannelId;
use vigilmon_common::identity::resent_warning_id;
use vigilmon_common::name::Name;
use vigilmon_common::notify::body::ShiftPart;
use vigilmon_common::notify::channel::{Channel, ChannelKind, ChannelOptions};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose, Recipients};
use vigilmon_common::notify::plan::channel_test_entry;
use vigilmon_common::notify::{exclusion, keepalive};
use vigilmon_common::references::restore::RemovedReferences;
use vigilmon_common::references::{Edit, override_users};
use vigilmon_common::report::{ChannelReport, ReportUpdate, check_channel_type};
use vigilmon_common::rotation::ShiftNotices;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::undo::{ChannelVersion, ObjectKind, Removed, Version};
use vigilmon_store::{Change, DeliveryRecord};

use super::shift_notices::notify_shifts_change;
use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, check_etag, not_found};

/// A new outbox entry that repeats a finished delivery with the same idempotency key and body. It
/// sends no fallback copy.
fn resend_entry(record: DeliveryRecord, id: u64, now: Time) -> Option<OutboxEntry> {
    let is_test = record.is_test();
    let message = record.message?;
    let subject = match record.incident {
        Some(incident) => OutboxEntrySubject::Incident(incident),
        None if is_test => OutboxEntrySubject::Test(record.key.clone()),
        None if [vigilmon_common::report::EVENT, keepalive::EVENT].contains(&&*record.event) => {
            OutboxEntrySubject::Report(record.key.clone())
        }
        None if record.event == ShiftPart::EVENT => OutboxEntrySubject::Shift(record.key.clone()),
        None => OutboxEntrySubject::Warning(resent_warning_id(&record.key)),
    };
    Some(OutboxEntry {
        purpose: message.copy_of.map_or(Purpose::Notice, Purpose::Fallback),
        event: record.event,
        body: message.body,
        region_names: message.region_names,
        recipients: Recipients {
            only: record.receiver,
            without: Vec::new(),
        },
        ..OutboxEntry::new(id, record.key, (subject, message.seq), record.channel, now)
    })
}

pub(super) fn report_change(channel: ChannelId, report: Option<ChannelReport>) -> Change {
    match report {
        Some(report) => Change::PutReport(channel, Box::new(report)),
        None => Change::RemoveReport(channel),
    }
}

impl ProjectFleet<'_> {
    pub(crate) async fn create_channel(
        &mut self,
        by: &Actor,
        name: Name,
        kind: ChannelKind,
        options: ChannelOptions,
    ) -> Result<Channel, Failure> {
        self.check_channel_name_available(&name, None)?;
        let now = self.context.clock.now();
        let (at, random) = random::for_id(now);
        let id = ChannelId::new(at, random);
        let fallback = self
            .directory
            .read()
            .find_fallback(id, options.fallback.as_deref())?;
        let channel = Channel {
            id,
            name,
            kind,
            fallback,
            time_zone: options.time_zone.clone().unwrap_or_default(),
            disabled: None,
            created_at: now,
            version: 1,
            project: self.project.id,
        };
        self.save_channel(by, "channel.create", channel, &options)
            .await
    }

    pub(crate) async fn update_channel(
        &mut self,
        by: &Actor,
        reference: &str,
        name: Option<Name>,
        kind: Option<ChannelKind>,
        options: ChannelOptions,
        etag: Option<u64>,
    ) -> Result<Channel, Failure> {
        let mut channel = self.find_channel(reference)?;
        let former = channel.name.clone();
        check_etag(etag, channel.version, Object::Channel, reference)?;
        if let Some(name) = name {
            self.check_channel_name_available(&name, Some(channel.id))?;
            channel.name = name;
        }
        if let Some(kind) = kind {
            channel.kind = kind;
        }
        if let Some(time_zone) = &options.time_zone {
            channel.time_zone = time_zone.clone();
        }
        if let Some(fallback) = &options.fallback {
            let fallback_ref = Some(fallback.as_str()).filter(|f| !f.is_empty());
            channel.fallback = self
                .directory
                .read()
                .find_fallback(channel.id, fallback_ref)?;
        }
        if channel.name != former {
            self.mark_before_rename(channel.id).await?;
        }
        channel.disabled = None;
        channel.version += 1;
        let saved = self
            .save_channel(by, "channel.update", channel, &options)
            .await?;
        if saved.name != former {
            self.resolve_channel_failing(&former, self.context.clock.now())
                .await?;
        }
        Ok(saved)
    }

    pub(crate) async fn remove_channel(
        &mut self,
        by: &Actor,
        reference: &str,
    ) -> Result<(), Failure> {
        let channel = self.find_channel(reference)?;
        let now = self.context.clock.now();
        let users = {
            let directory = self.directory.read();
            let mut users = directory.users_of_channel(channel.id);
            let (channels, overrides) = (directory.channels(), directory.overrides());
            users.extend(override_users(channel.id, channels, overrides, now));
            users
        };
        if !users.is_empty() {
            return Err(CommandError::Rejected {
                message: format!("channel `{}` is used by {}", channel.name, users.join(", ")),
                hint: "remove these references first".to_owned(),
            }
            .into());
        }
        let object = format!("channel {}", channel.id);
        let mut changes = vec![
            Change::RemoveChannel(channel.id),
            audit::entry(
                by,
                "channel.remove",
                &object,
                channel.name.as_str(),
                "",
                now,
            ),
        ];
        let updates = self.follow(by, &Edit::RemoveChannel(channel.id), &mut changes, now);
        let lost = RemovedReferences::of_channel(
            &self.directory.read().stored_versions(&updates),
            &updates,
        );
        let removed = Removed {
            lost,
            ..Removed::of(self.stored_version(ObjectKind::Channel, channel.id.as_bytes()))
        };
        self.commit_removal(by, &removed, changes, |it| it.remove_channel(channel.id))
            .await?;
        self.publish_references(&updates);
        // The notifier then drops the channel's pending notifications and its queue.
        self.context.notifier.channel_changed(&channel);
        self.resolve_channel_failing(&channel.name, now).await
    }

    pub(crate) async fn test_channel(
        &mut self,
        by: &Actor,
        reference: &str,
        is_critical: bool,
    ) -> Result<String, Failure> {
        let channel = self.find_channel(reference)?;
        let now = self.context.clock.now();
        let nonce = format!("{:016x}", random::number());
        let recipients = self.project.routing().expand(&[channel.id]);
        let entry = |to| match channel_test_entry(to, &nonce, self.context.outbox_ids.next(), now) {
            entry if is_critical => entry.into_critical_test(),
            entry => entry,
        };
        let entries: Vec<OutboxEntry> = recipients.into_iter().map(entry).collect();
        let Some(key) = entries.first().map(|it| it.key.clone()) else {
            return Err(CommandError::Rejected {
                message: format!("rotation `{}` has no channel on duty", channel.name),
                hint: "set its members with `vigilmon channel edit`".to_owned(),
            }
            .into());
        };
        let object = format!("channel {}", channel.id);
        let mut changes: Vec<_> = entries
            .iter()
            .cloned()
            .map(Box::new)
            .map(Change::PutOutboxEntry)
            .collect();
        changes.push(audit::entry(
            by,
            "channel.test",
            &object,
            channel.name.as_str(),
            "",
            now,
        ));
        self.commit(changes).await?;
        self.context.notifier.added(entries);
        Ok(key)
    }

    /// Queues a finished delivery again, with the same idempotency key.
    pub(crate) async fn resend_delivery(
        &mut self,
        by: &Actor,
        reference: &str,
        record: DeliveryRecord,
    ) -> Result<u64, Failure> {
        let channel = self.find_channel(reference)?;
        let now = self.context.clock.now();
        let id = self.context.outbox_ids.next();
        let Some(entry) = resend_entry(record, id, now) else {
            return Err(CommandError::Rejected {
                message: "the content of this notification is not stored".to_owned(),
                hint: "run `vigilmon incident show` to see what happened".to_owned(),
            }
            .into());
        };
        let object = format!("channel {}", channel.id);
        let name = channel.name.as_str();
        let changes = vec![
            Change::PutOutboxEntry(Box::new(entry.clone())),
            audit::entry(by, "channel.resend", &object, name, &entry.key, now),
        ];
        self.commit(changes).await?;
        self.context.notifier.added(vec![entry]);
        Ok(id)
    }

    pub(crate) async fn disable_channel(
        &mut self,
        id: ChannelId,
        why: String,
    ) -> Result<(), Failure> {
        let found = self.directory.read().channels().get(&id).cloned();
        // A late report can concern a channel that has since become a rotation.
        let found = found.filter(|c| !c.kind.is_rotation());
        let Some(mut channel) = found.filter(|c| c.disabled.is_none()) else {
            return Ok(());
        };
        tracing::warn!(channel = %channel.name, reason = why, "channel disabled");
        channel.disabled = Some(why);
        channel.version += 1;
        self.save_channel(
            &Actor::coordinator(),
            "channel.disable",
            channel,
            &ChannelOptions::default(),
        )
        .await?;
        Ok(())
    }

    async fn save_channel(
        &mut self,
        by: &Actor,
        action: &str,
        channel: Channel,
        options: &ChannelOptions,
    ) -> Result<Channel, Failure> {
        let now = self.context.clock.now();
        let report = self.report_after(&channel, &options.report, now);
        self.check_rotation(&channel, report.is_some(), now)?;
        if report.is_some() {
            check_channel_type(&channel.kind)?;
        }
        let object = format!("channel {}", channel.id);
        let kind = channel.kind.as_str();
        let mut changes = vec![
            Change::PutChannel(Box::new(channel.clone())),
            report_change(channel.id, report.clone()),
            audit::entry(by, action, &object, channel.name.as_str(), kind, now),
        ];
        let notified = self.directory.read().notifies_shifts(channel.id);
        let notifies = channel.kind.is_rotation() && options.notify_shifts.unwrap_or(notified);
        if notifies != notified {
            changes.push(notify_shifts_change(channel.id, notifies));
        }
        let version = Version::Channel(Box::new(ChannelVersion {
            channel: channel.clone(),
            report: report.clone(),
            notify_shifts: notifies,
        }));
        changes.extend(self.record_save(by, &version));
        self.commit(changes).await?;
        {
            let mut directory = self.directory.write();
            directory.put_channel(channel.clone());
            directory.set_report(channel.id, report);
            if notifies != notified {
                directory.set_shift_notices(channel.id, notifies.then(ShiftNotices::default));
            }
        }
        self.publish_directory();
        self.context.notifier.channel_changed(&channel);
        Ok(channel)
    }

    /// The channel's report after an update. Only the owner knows the current reported date, which
    /// changes without an etag.
    pub(super) fn report_after(
        &self,
        channel: &Channel,
        update: &ReportUpdate,
        now: Time,
    ) -> Option<ChannelReport> {
        let directory = self.directory.read();
        let former = directory.reports().get(&channel.id);
        let settings = update.over(former.map(|it| &it.settings))?.clone();
        Some(ChannelReport::saved(
            settings,
            former,
            &channel.time_zone,
            now,
        ))
    }

    fn find_channel(&self, reference: &str) -> Result<Channel, CommandError> {
        let directory = self.directory.read();
        let found = directory.channel(reference).cloned();
        found.ok_or_else(|| not_found(Object::Channel, reference))
    }

    fn check_channel_name_available(
        &self,
        name: &Name,
        own: Option<ChannelId>,
    ) -> Result<(), CommandError> {
        let directory = self.directory.read();
        let taken = directory
            .channels()
            .values()
            .any(|c| c.name == *name && Some(c.id) != own);
        if taken {
            let name = name.as_str().to_owned();
            return Err(CommandError::Exists {
                object: Object::Channel,
                name,
            });
        }
        let problem = exclusion::name_problem(name.as_str(), directory.routes().values());
        Ok(problem.or(())?)
    }
}

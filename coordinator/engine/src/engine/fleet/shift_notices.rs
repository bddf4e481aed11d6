//! Queues `shift.started` for the rotations with `notify_shifts`.
//!
//! The notifications are committed with the record of who was notified, so neither a restart nor a
//! failover repeats or loses one.

use vigilmon_common::id::ChannelId;
use vigilmon_common::rotation::{ShiftNotices, shift_entry};
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};

/// The change that enables or disables a rotation's `notify_shifts`.
pub(super) fn notify_shifts_change(rotation: ChannelId, is_enabled: bool) -> Change {
    match is_enabled {
        true => Change::PutShiftNotices(rotation, Box::default()),
        false => Change::RemoveShiftNotices(rotation),
    }
}

impl Fleet {
    /// This runs before every command, so it reads the schedules only after a boundary, a clock
    /// step or a change of the configuration.
    pub(super) async fn notify_shifts(&mut self, now: Time) -> Result<(), Failure> {
        let version = self.context.projects.routing_version();
        let notified = self.shifts_notified.as_ref();
        if notified.is_some_and(|(seen, period)| *seen == version && period.contains(&now)) {
            return Ok(());
        }
        let mut next = Time::FAR_FUTURE;
        for project in self.context.projects.all() {
            next = next.min(self.in_project(project).review_shifts(now).await?);
        }
        self.shifts_notified = Some((version, now..next));
        Ok(())
    }
}

impl ProjectFleet<'_> {
    /// Returns the time of the next review.
    async fn review_shifts(&mut self, now: Time) -> Result<Time, Failure> {
        let routing = self.project.routing();
        let (mut records, mut entries, mut next) = (Vec::new(), Vec::new(), Time::FAR_FUTURE);
        {
            let directory = self.directory.read();
            let (channels, overrides) = (directory.channels(), directory.overrides());
            for (id, stored) in directory.shift_notices() {
                let Some(rotation) = channels.get(id) else {
                    continue;
                };
                let review = stored.review(*id, channels, overrides, now);
                next = review.next.map_or(next, |it| it.min(next));
                entries.extend(review.started.into_iter().map(|shift| {
                    let id = self.context.outbox_ids.next();
                    shift_entry(id, rotation, shift, &routing.public_url, now)
                }));
                if review.record != *stored {
                    records.push((*id, review.record));
                }
            }
        }
        if records.is_empty() {
            return Ok(next);
        }
        let put = |(id, it): (ChannelId, ShiftNotices)| Change::PutShiftNotices(id, Box::new(it));
        let mut changes: Vec<_> = records.iter().cloned().map(put).collect();
        changes.extend(
            entries
                .iter()
                .cloned()
                .map(Box::new)
                .map(Change::PutOutboxEntry),
        );
        self.commit(changes).await?;
        for (id, record) in records {
            self.directory.write().set_shift_notices(id, Some(record));
        }
        self.context.notifier.added(entries);
        Ok(next)
    }
}

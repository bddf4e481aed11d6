//! Commits the uptime reports that [`crate::engine::reports`] has computed.

use vigilmon_common::notify::outbox::OutboxEntrySubject;
use vigilmon_common::report::{ChannelReport, Date, Period, outbox_entry};
use vigilmon_runtime::random;
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object};
use crate::engine::reports::{ReportInputs, scheduled_channels};

impl Fleet {
    pub(super) fn wake_reports(&self) {
        let projects = self.context.projects.all();
        if projects
            .iter()
            .any(|it| scheduled_channels(&it.directory.read()).next().is_some())
        {
            self.context.has_reports.notify_one();
        }
    }
}

impl ProjectFleet<'_> {
    /// Stores the reported date and the report's outbox entry in one commit. A stale report is
    /// discarded, and computed again if it is still due.
    pub(in crate::engine) async fn advance_report(
        &mut self,
        basis: ReportInputs,
        reported_until: Date,
        report: Option<(Period, String)>,
    ) -> Result<(), Failure> {
        if !self.is_current(&basis) {
            return Ok(());
        }
        let (channel, now) = (basis.channel, self.context.clock.now());
        let entry = report.map(|(period, body)| {
            let subject = OutboxEntrySubject::Report(period.to_string());
            outbox_entry(self.context.outbox_ids.next(), subject, channel, body, now)
        });
        let record = ChannelReport {
            reported_until,
            ..basis.report
        };
        let mut changes = vec![Change::PutReport(channel, Box::new(record.clone()))];
        changes.extend(entry.clone().map(Box::new).map(Change::PutOutboxEntry));
        self.commit(changes).await?;
        self.directory.write().set_report(channel, Some(record));
        if let Some(entry) = entry {
            self.context.notifier.added(vec![entry]);
        }
        Ok(())
    }

    pub(in crate::engine) async fn test_report(
        &mut self,
        by: &Actor,
        basis: &ReportInputs,
        body: String,
    ) -> Result<String, Failure> {
        let channel = self
            .directory
            .read()
            .channels()
            .get(&basis.channel)
            .cloned();
        let Some(channel) = channel.filter(|_| self.is_current(basis)) else {
            return Err(Failure::Rejected(CommandError::Conflict {
                object: Object::Channel,
                reference: basis.channel.to_string(),
            }));
        };
        let (id, now) = (self.context.outbox_ids.next(), self.context.clock.now());
        let subject = OutboxEntrySubject::Test(format!("{:016x}", random::number()));
        let entry = outbox_entry(id, subject, channel.id, body, now);
        let (key, name) = (entry.key.clone(), channel.name.as_str());
        let object = format!("channel {}", channel.id);
        let changes = vec![
            Change::PutOutboxEntry(Box::new(entry.clone())),
            audit::entry(by, "channel.test", &object, name, "report", now),
        ];
        self.commit(changes).await?;
        self.context.notifier.added(vec![entry]);
        Ok(key)
    }

    fn is_current(&self, basis: &ReportInputs) -> bool {
        ReportInputs::read(&self.directory.read(), basis.channel).as_ref() == Some(basis)
    }
}

//! Decides when the undelivered openings of a channel are [sent again](vigilmon_common::notify::resend):
//! after an edit, a change of the server settings or a start, and once after a recovery.

use vigilmon_common::fleet::system::key_of;
use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::notify::{receipts, resend};
use vigilmon_store::Change;

use super::{Failure, Fleet, ProjectFleet};

/// Why a channel may now accept a notification that it did not accept before.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Repair {
    /// Its settings or those of the coordinator may have changed.
    Reconfigured,
    /// It accepted another notification.
    Recovered,
}

impl Fleet {
    /// Call at startup, because the config file may have changed.
    pub(super) async fn resend_all_openings(&mut self) -> Result<(), Failure> {
        for project in self.context.projects.all() {
            let routing = project.routing();
            let mut fleet = self.in_project(project);
            for channel in routing.channels.keys() {
                fleet
                    .resend_openings(*channel, Repair::Reconfigured)
                    .await?;
            }
        }
        Ok(())
    }
}

impl ProjectFleet<'_> {
    pub(crate) async fn resend_openings(
        &mut self,
        channel: ChannelId,
        repair: Repair,
    ) -> Result<(), Failure> {
        let mut open = self.project.incidents.open();
        open.retain(|incident| resend::is_undelivered(incident, channel));
        if open.is_empty() {
            return Ok(());
        }
        if repair == Repair::Recovered {
            // A service may reject just this notification. Each rejection notifies the other
            // channels, so two such channels would otherwise trigger each other forever.
            let Fleet {
                context, resent, ..
            } = &mut *self.fleet;
            resent.retain(|(project, id, _)| {
                let incident = context
                    .projects
                    .find(*project)
                    .and_then(|it| it.incidents.get(*id));
                incident.is_some_and(|it| it.is_open())
            });
            open.retain(|incident| resent.insert((incident.project(), incident.id, channel)));
        }
        let (routing, now) = (self.project.routing(), self.context.clock.now());
        let oldest_first = open.iter().rev();
        let entries: Vec<OutboxEntry> = oldest_first
            .filter_map(|it| {
                resend::entry(it, channel, &routing, now, &mut || {
                    self.context.outbox_ids.next()
                })
            })
            .collect();
        self.enqueue(entries).await
    }

    async fn enqueue(&mut self, entries: Vec<OutboxEntry>) -> Result<(), Failure> {
        if !entries.is_empty() {
            let changes = entries
                .iter()
                .cloned()
                .map(Box::new)
                .map(Change::PutOutboxEntry)
                .collect();
            self.commit(changes).await?;
            self.context.notifier.added(entries);
        }
        Ok(())
    }

    /// Applies [`receipts::record`] to an outbox entry of a system incident.
    pub(crate) async fn system_receipt(&mut self, entry: &OutboxEntry) -> Result<(), Failure> {
        let mut open = self.system.values().filter_map(|log| log.open.as_ref());
        let Some((before, incident)) = open.find_map(|it| Some((it, receipts::record(it, entry)?)))
        else {
            return Ok(());
        };
        let (routing, now) = (self.project.routing(), self.context.clock.now());
        let mut ids = || self.context.outbox_ids.next();
        let late = receipts::late_acknowledgment(before, entry, &routing, now, &mut ids);
        self.enqueue(Vec::from_iter(late)).await?;
        if let Some(log) = key_of(&incident).and_then(|key| self.system.get_mut(&key)) {
            log.merge_committed(&incident);
        }
        self.save_revised(incident).await
    }
}

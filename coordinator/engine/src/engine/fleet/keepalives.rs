//! Commits the keepalives that [`crate::engine::keepalives`] finds due.

use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::keepalive;
use vigilmon_common::time::Time;
use vigilmon_store::{Change, keepalive_key};

use super::{Failure, ProjectFleet};
use crate::engine::keepalives::due_since;

impl ProjectFleet<'_> {
    /// Stores the time of a recent delivery, or else the current time together with a keepalive.
    pub(in crate::engine) async fn advance_keepalive(
        &mut self,
        channel: ChannelId,
        sent: Option<Time>,
    ) -> Result<(), Failure> {
        let now = self.context.clock.now();
        if due_since(&self.project, channel, now).is_none() {
            return Ok(());
        }
        let at = sent.unwrap_or(now);
        let entry = sent
            .is_none()
            .then(|| keepalive::entry(self.context.outbox_ids.next(), channel, now));
        let stored = Change::PutGeneration(keepalive_key(channel), at.as_millis().cast_unsigned());
        let queued = entry.clone().map(Box::new).map(Change::PutOutboxEntry);
        self.commit([stored].into_iter().chain(queued).collect())
            .await?;
        let (directory, mut times) = (self.directory.read(), self.project.keepalives.lock());
        times.retain(|id, _| directory.channels().contains_key(id));
        times.insert(channel, at);
        if let Some(entry) = entry {
            self.context.notifier.added(vec![entry]);
        }
        Ok(())
    }
}

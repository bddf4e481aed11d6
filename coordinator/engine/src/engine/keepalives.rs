//! Sends the [keepalives](keepalive) of quiet channels. The task in [`super::reports`] reads the delivery
//! log, and the fleet owner commits the result.

use std::collections::BTreeMap;

use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::keepalive;
use vigilmon_common::time::Time;
use vigilmon_store::{DeliveryCursor, DeliveryResult, StoreError, keepalive_key};

use super::command::CommandError;
use super::handle::Handle;
use super::projects::ProjectState;

/// How many deliveries are read at a time.
const PAGE_SIZE: usize = 100;

/// Loads the stored times of a project's channels.
pub(super) fn load(project: &ProjectState, generations: &BTreeMap<String, u64>) {
    let stored = |id: &ChannelId| {
        let millis = generations.get(&keepalive_key(*id))?;
        Some((*id, Time::from_millis(millis.cast_signed())))
    };
    let directory = project.directory.read();
    *project.keepalives.lock() = directory.channels().keys().filter_map(stored).collect();
}

/// [`keepalive::due_since`] for a stored channel.
pub(super) fn due_since(project: &ProjectState, channel: ChannelId, now: Time) -> Option<Time> {
    let stored = project.keepalives.lock().get(&channel).copied();
    let cutoff = keepalive::due_since(
        project.directory.read().channels().get(&channel)?,
        stored,
        now,
    );
    cutoff.filter(|_| project.settings().suspension.is_none())
}

impl Handle {
    /// Queues a keepalive if the channel has accepted nothing for too long.
    pub(super) async fn keep_alive(&self, channel: ChannelId) -> Result<(), CommandError> {
        let now = self.context.clock.now();
        let Some(cutoff) = due_since(&self.project, channel, now) else {
            return Ok(());
        };
        let sent = self.last_sent(channel, cutoff, now).await;
        let sent = sent.map_err(|error| CommandError::Unavailable(error.to_string()))?;
        self.fleet(move |fleet| Box::pin(fleet.advance_keepalive(channel, sent)))
            .await
    }

    /// The time of the channel's newest successful delivery between `after` and `now`.
    async fn last_sent(
        &self,
        channel: ChannelId,
        after: Time,
        now: Time,
    ) -> Result<Option<Time>, StoreError> {
        self.stores().settle().await?;
        let mut before = DeliveryCursor {
            at: now.moved(1),
            ..DeliveryCursor::END
        };
        loop {
            let page = self.stores().history.deliveries(channel, before, PAGE_SIZE);
            let page = page.await?;
            let mut recent = page.iter().take_while(|it| it.at > after);
            let sent = recent.find(|it| it.result == DeliveryResult::Sent);
            match (sent, page.last()) {
                (None, Some(last)) if last.at > after => before = last.cursor(),
                _ => return Ok(sent.map(|it| it.at)),
            }
        }
    }
}

//! Best-effort delivery that bypasses the outbox, for use while the store is unavailable.
//! [`UnstoredDelivery`] decides the retries and the fallback copies.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::delivery::unstored::{NextAttempt, UnstoredDelivery, copy_after};
use vigilmon_common::notify::delivery::{Attempted, DeliveryOutcome};
use vigilmon_common::notify::outbox::{OutboxEntry, Purpose};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::{self, SharedClock};

use super::attempt::{Attempt, Senders, Untrusted};

impl Senders {
    /// Sends all entries concurrently, copies those that fail to their fallback channels, and retries
    /// temporary failures until `limit` has passed. Failures are only logged.
    ///
    /// An attempt that is due waits until `is_current` is true.
    pub async fn send_unstored(
        &self,
        is_current: &watch::Receiver<bool>,
        entries: &[OutboxEntry],
        routing: &Routing,
        clock: &SharedClock,
        limit: Duration,
    ) {
        let started = clock::tokio_now();
        let start = |NextAttempt { entry, delay }| async move {
            let channel = routing.channels.get(&entry.channel)?;
            let attempt = async {
                sleep(delay).await;
                is_current.clone().wait_for(|it| *it).await.ok()?;
                Some(self.attempt(channel, &entry, routing, clock.now()).await)
            };
            let Ok(outcome) = timeout(limit.saturating_sub(started.elapsed()), attempt).await
            else {
                tracing::error!(channel = %channel.name, "unstored notification timed out");
                return None;
            };
            Some((entry, outcome?))
        };
        let mut delivery = UnstoredDelivery::new(entries, routing);
        let first = entries.iter().cloned().map(NextAttempt::immediate);
        let mut attempts: FuturesUnordered<_> = first.map(start).collect();
        let mut copy_timer = std::pin::pin!(sleep(copy_after(limit)).fuse());
        while !attempts.is_empty() {
            let next = tokio::select! {
                finished = attempts.next() => match finished.flatten() {
                    Some((entry, outcome)) => delivery.finished(entry, outcome, started.elapsed()),
                    None => Vec::new(),
                },
                () = &mut copy_timer => delivery.copy_unfinished(),
            };
            attempts.extend(next.into_iter().map(start));
        }
    }

    async fn attempt(
        &self,
        channel: &Channel,
        entry: &OutboxEntry,
        routing: &Routing,
        now: Time,
    ) -> DeliveryOutcome {
        let primary = match entry.purpose {
            Purpose::Fallback(of) => routing.channels.get(&of),
            _ => None,
        };
        let attempt = Attempt {
            entries: std::slice::from_ref(entry),
            at: now,
            // Only `default` is known to be trusted without the engine.
            untrusted: (!channel.project.is_default()).then(Untrusted::default),
            copy_of: primary.map(|it| it.name.to_string()),
            down_now: None,
        };
        let Attempted { outcome, detail } = match &channel.disabled {
            Some(why) => Attempted::withheld(format!("the channel is disabled: {why}")),
            None => self.send(channel, &attempt, now).await,
        };
        let name = &channel.name;
        match outcome {
            DeliveryOutcome::Failed(_) | DeliveryOutcome::ByReceiver { .. } => {
                tracing::warn!(channel = %name, error = detail, "unstored notification failed");
            }
            DeliveryOutcome::Delivered
            | DeliveryOutcome::Skipped(_)
            | DeliveryOutcome::Withheld(_) => {
                tracing::info!(channel = %name, detail, "unstored notification attempted");
            }
        }
        outcome
    }
}

#[cfg(test)]
mod tests;

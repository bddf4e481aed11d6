//! Best-effort delivery that bypasses the outbox, for use while the store is unavailable.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use vigilmon_common::notify::channel::Channel;
use vigilmon_common::notify::delivery::{DeliveryOutcome, FailureKind};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::row::OutboxEntry;
use vigilmon_runtime::clock::SharedClock;

use super::attempt::{Attempt, Senders, Untrusted};

const FIRST_BACKOFF: Duration = Duration::from_secs(1);

impl Senders {
    /// Sends all entries concurrently, and retries transient failures until `limit` has passed.
    /// Failures are only logged.
    pub async fn send_unstored(
        &self,
        entries: &[OutboxEntry],
        routing: &Routing,
        clock: &SharedClock,
        limit: Duration,
    ) {
        let deliveries = entries.iter().filter_map(|entry| {
            let channel = routing.channels.get(&entry.channel)?;
            channel.disabled.is_none().then_some(async move {
                if timeout(limit, self.deliver(channel, entry, clock))
                    .await
                    .is_err()
                {
                    tracing::error!(channel = %channel.name, "unstored notification timed out");
                }
            })
        });
        let deliveries: Vec<_> = deliveries.collect();
        join_all(deliveries).await;
    }

    async fn deliver(&self, channel: &Channel, entry: &OutboxEntry, clock: &SharedClock) {
        let attempt = Attempt {
            entries: std::slice::from_ref(entry),
            // Only `default` is known to be trusted without the engine.
            untrusted: (!channel.project.is_default()).then(Untrusted::default),
            copy_of: None,
            down_now: None,
        };
        let mut backoff = FIRST_BACKOFF;
        loop {
            let attempted = self.send(channel, &attempt, clock.now()).await;
            let (name, detail) = (&channel.name, attempted.detail);
            let DeliveryOutcome::Failed(failure) = attempted.answer else {
                tracing::info!(channel = %name, detail, "unstored notification attempted");
                return;
            };
            tracing::warn!(channel = %name, error = failure.text, "unstored notification failed");
            if !matches!(
                failure.kind,
                FailureKind::Transient | FailureKind::ServerError | FailureKind::Unreachable
            ) {
                return;
            }
            sleep(backoff.max(failure.retry_after.unwrap_or_default())).await;
            backoff *= 2;
        }
    }
}

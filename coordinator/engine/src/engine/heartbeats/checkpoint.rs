//! Periodically commits the heartbeat state that pings changed, in slices. This keeps the ping log
//! and its replay at startup short.

use std::time::Duration;

use tokio::sync::oneshot;
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::owner::Owner;

/// The checkpoint interval while pings arrive.
const INTERVAL: Duration = Duration::from_secs(60);
/// This many pings trigger an early checkpoint, which limits the replay at startup.
const PINGS_MAX: usize = 200_000;
/// Heartbeats per commit. Pings wait during each commit.
pub(super) const SLICE: usize = 1000;
/// The delay between slices while the owner is otherwise idle.
const PAUSE: Duration = Duration::from_millis(10);

/// The progress of the current checkpoint, and the changes for the next one.
pub(super) struct Checkpoint {
    /// Heartbeats that pings changed since the last checkpoint began.
    pub(super) dirty: Vec<MonitorId>,
    /// The number of those pings.
    pub(super) pings: usize,
    /// Callers that requested an immediate checkpoint.
    pub(super) requests: Vec<oneshot::Sender<Time>>,
    began_at: Duration,
    running: Option<RunningCheckpoint>,
}

struct RunningCheckpoint {
    /// The sequence number of the last ping that the checkpoint covers.
    up_to: u64,
    left: Vec<MonitorId>,
    /// The waiting callers, each with the time up to which all pings are covered.
    waiting: Vec<(oneshot::Sender<Time>, Time)>,
}

impl Checkpoint {
    /// `now` is monotonic.
    pub(super) const fn new(now: Duration) -> Self {
        Self {
            dirty: Vec::new(),
            pings: 0,
            requests: Vec::new(),
            began_at: now,
            running: None,
        }
    }

    /// The delay until the next slice, if a checkpoint is running.
    pub(super) fn pause(&self) -> Option<Duration> {
        self.running.is_some().then_some(PAUSE)
    }

    fn is_due(&self, now: Duration) -> bool {
        let aged = now.saturating_sub(self.began_at) >= INTERVAL;
        self.running.is_none() && self.pings > 0 && (aged || self.pings >= PINGS_MAX)
    }

    /// Starts a checkpoint that covers all pings up to number `up_to`, including all that were read
    /// before `read_by`.
    fn begin(&mut self, up_to: u64, read_by: Time, now: Duration) {
        self.began_at = now;
        self.pings = 0;
        let mut left = std::mem::take(&mut self.dirty);
        let requests = self.requests.drain(..);
        let mut waiting: Vec<_> = requests.map(|done| (done, read_by)).collect();
        if let Some(former) = self.running.take() {
            // Take over the remaining work of a running checkpoint.
            left.extend(former.left);
            waiting.extend(former.waiting);
        }
        self.running = Some(RunningCheckpoint {
            up_to,
            left,
            waiting,
        });
    }
}

impl Owner {
    /// Starts a checkpoint if one is due or requested, and commits the next slice.
    pub(super) async fn advance_checkpoint(&mut self) -> anyhow::Result<()> {
        let now = self.context.clock.monotonic();
        if self.checkpoint.is_due(now) || !self.checkpoint.requests.is_empty() {
            self.checkpoint.begin(self.seq, self.applied_until(), now);
        }
        self.commit_slice().await
    }

    /// All pings that were read before this time are applied.
    fn applied_until(&self) -> Time {
        // Read the clock first, so that any ping that `oldest` misses is later than `now`.
        let now = self.context.clock.now();
        self.in_flight
            .oldest()
            .map_or(now, |oldest| now.min(oldest))
    }

    async fn commit_slice(&mut self) -> anyhow::Result<()> {
        // A requested checkpoint includes a current liveness mark.
        let is_waited_for = |running: &RunningCheckpoint| !running.waiting.is_empty();
        let is_requested = self.checkpoint.running.as_ref().is_some_and(is_waited_for);
        let mark = match is_requested {
            true => self.mark_older_than(Duration::ZERO),
            false => None,
        };
        let Some(running) = &mut self.checkpoint.running else {
            return Ok(());
        };
        let rest = running.left.len().saturating_sub(SLICE);
        let ids = running.left.split_off(rest);
        let finished = running.left.is_empty().then_some(running.up_to);
        let mut changes = Vec::with_capacity(ids.len() + 1);
        for id in ids {
            let entry = self.heartbeats.get_mut(&id);
            // Skip heartbeats that have since been committed with an incident.
            if let Some(entry) = entry.filter(|entry| entry.dirty) {
                entry.dirty = false;
                let durable = Box::new(entry.state.durable());
                changes.push(Change::PutHeartbeatDurable(id, durable));
            }
        }
        changes.extend(finished.map(Change::SetPinged));
        changes.extend(finished.and(mark));
        if !changes.is_empty() {
            self.context.stores.state.commit(changes).await?;
        }
        if let Some(up_to) = finished {
            self.context.stores.history.forget_pings(up_to).await?;
            let done = self.checkpoint.running.take();
            for (done, read_by) in done.into_iter().flat_map(|done| done.waiting) {
                // The caller may have stopped waiting.
                let _ = done.send(read_by);
            }
        }
        Ok(())
    }

    /// Writes a final checkpoint and liveness mark at graceful shutdown, so that the next start has
    /// nothing to replay.
    pub(super) async fn final_checkpoint(&mut self) -> anyhow::Result<()> {
        if let Some(mark) = self.mark_older_than(Duration::ZERO) {
            // Commit the mark first, because the rest may hit the shutdown timeout.
            self.context.stores.state.commit(vec![mark]).await?;
        }
        let now = self.context.clock.monotonic();
        if self.checkpoint.pings > 0 || self.checkpoint.running.is_some() {
            self.checkpoint.begin(self.seq, self.applied_until(), now);
        }
        while self.checkpoint.running.is_some() {
            self.commit_slice().await?;
        }
        Ok(())
    }
}

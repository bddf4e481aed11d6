//! Detects coordinator downtime from the clocks, and applies it to all heartbeats before any
//! deadline fires. The last time at which pings could be received is stored as a liveness mark, so
//! that downtime is also detected across restarts.

use std::collections::VecDeque;
use std::time::Duration;

use vigilmon_common::heartbeat::{Availability, GAP_MAX, Gap, Input};
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;
use vigilmon_store::Change;

use super::checkpoint::SLICE;
use super::owner::Owner;
use crate::engine::pending_commit::PendingCommit;

/// The number of pings per read during replay.
const REPLAY_STEP: usize = 4096;

impl Owner {
    /// Recovers at startup, before any deadline fires: replays the pings after the checkpoint,
    /// reapplies pauses, and applies the downtime since the last liveness mark.
    pub(crate) async fn recover(&mut self, pinged: u64, alive: Option<Time>) -> anyhow::Result<()> {
        self.seq = self.context.stores.history.last_ping().max(pinged);
        let mut last_open = alive;
        let mut after = pinged;
        let mut count = 0;
        loop {
            let history = &self.context.stores.history;
            let pings = history.replay_pings(after, REPLAY_STEP).await?;
            let Some(last) = pings.last() else { break };
            after = last.seq;
            count += pings.len();
            // A ping proves that the coordinator was available, unless it is far later than the
            // mark. Then the clock was set back, or pings were stored while marks were not.
            let times = pings.iter().map(|ping| ping.at);
            let proven = times.filter(|at| alive.is_none_or(|alive| *at <= alive + GAP_MAX));
            last_open = last_open.max(proven.max());
            let mut out = PendingCommit::default();
            self.apply_pings(&pings, &mut out);
            self.commit(&mut out).await?;
            self.publish(out);
        }
        if count > 0 {
            tracing::info!(pings = count, "stored pings replayed");
        }
        let now = self.context.clock.now();
        let mut out = PendingCommit::default();
        let mut ids: Vec<MonitorId> = self.heartbeats.keys().copied().collect();
        ids.sort_unstable();
        for id in ids {
            let Some(entry) = self.heartbeats.get(&id) else {
                continue;
            };
            self.bodies.load(id, entry.state.bodies());
            if entry.state.heartbeat().paused {
                // A crash may have occurred between the pause and its effects.
                let heartbeat = entry.state.heartbeat().clone();
                let _ = self.decide(id, Input::Saved(&heartbeat), now, &mut out);
            }
        }
        self.forget_evicted_bodies().await?;
        self.availability = Availability::new(last_open);
        self.marked_at = alive.unwrap_or(Time::EPOCH);
        self.detect_gaps(&mut out).await?;
        self.commit(&mut out).await?;
        self.publish(out);
        if self.heartbeats.is_empty() {
            // Without heartbeats, no timer wakes the owner.
            self.report_downtime();
        }
        Ok(())
    }

    /// Drops references to bodies that were evicted after their heartbeat's last commit. These are
    /// older than all remaining bodies.
    async fn forget_evicted_bodies(&mut self) -> anyhow::Result<()> {
        while let Some((id, seq)) = self.bodies.oldest() {
            if self.context.stores.history.ping_body(seq).await?.is_some() {
                break;
            }
            self.bodies.forget(seq);
            if let Some(entry) = self.heartbeats.get_mut(&id) {
                entry.state.body_dropped(seq);
            }
        }
        Ok(())
    }

    /// Checks for downtime and backward clock steps. If it finds any, it commits `out` and then
    /// applies them to all heartbeats. A clock jump also splits the outages of open incidents.
    pub(super) async fn detect_gaps(&mut self, out: &mut PendingCommit) -> anyhow::Result<()> {
        if let Some(jump) = self.jumps.detect() {
            for (id, entry) in &mut self.heartbeats {
                if entry.state.split_incident_at(jump) {
                    out.save.insert(*id);
                }
            }
        }
        if self.heartbeats.is_empty() {
            return Ok(());
        }
        let mut gaps = VecDeque::from_iter(self.find_gap());
        if gaps.is_empty() {
            return Ok(());
        }
        self.commit(out).await?;
        self.publish(std::mem::take(out));
        while let Some(gap) = gaps.pop_front() {
            match gap {
                Gap::Downtime(downtime) => {
                    let (from, to) = (downtime.from.to_rfc3339(), downtime.to.to_rfc3339());
                    tracing::warn!(
                        from,
                        to,
                        "coordinator downtime: pings could not be received"
                    );
                    let input = || Input::Downtime(downtime);
                    self.apply_to_all(&input, &mut gaps).await?;
                }
                Gap::SetBack(by) => {
                    let elapsed_ms = by.as_millis();
                    tracing::warn!(elapsed_ms, "system clock moved backward");
                    self.apply_to_all(&|| Input::SetBack(by), &mut gaps).await?;
                }
            }
        }
        // Advance the mark last, so that the gap is applied again after an earlier crash.
        out.changes.push(self.mark());
        Ok(())
    }

    fn find_gap(&mut self) -> Option<Gap> {
        let clock = &self.context.clock;
        let (intake, now, monotonic) = (self.intake.take(), clock.now(), clock.monotonic());
        self.availability.look(intake, now, monotonic)
    }

    /// Applies an input to every heartbeat, committing in slices. The clocks are checked after each
    /// slice, so that this slow work does not count as downtime. New gaps are added to `gaps`.
    async fn apply_to_all(
        &mut self,
        input: &(dyn Fn() -> Input<'static> + Sync),
        gaps: &mut VecDeque<Gap>,
    ) -> anyhow::Result<()> {
        let mut ids: Vec<MonitorId> = self.heartbeats.keys().copied().collect();
        ids.sort_unstable();
        for slice in ids.chunks(SLICE) {
            let now = self.context.clock.now();
            let mut out = PendingCommit::default();
            for id in slice {
                let _ = self.decide(*id, input(), now, &mut out);
            }
            self.commit(&mut out).await?;
            self.publish(out);
            gaps.extend(self.find_gap());
        }
        Ok(())
    }

    /// The change that stores the last time at which pings could be received.
    pub(super) fn mark(&mut self) -> Change {
        self.marked_at = self.availability.last_open();
        Change::SetAlive(self.marked_at)
    }

    /// Like `mark`, but only if the stored mark lags by at least `age`.
    pub(super) fn mark_older_than(&mut self, age: Duration) -> Option<Change> {
        let is_due = self.availability.last_open().since(self.marked_at) >= age;
        (is_due && !self.heartbeats.is_empty()).then(|| self.mark())
    }
}

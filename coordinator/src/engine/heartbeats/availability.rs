//! Own downtime: it is found by looking at the clocks, and told to all heartbeats before any
//! deadline fires. Marks of when pings could last come in are stored, so that a start finds it too.

use std::collections::VecDeque;
use std::time::Duration;

use vigilmon_common::heartbeat::{Availability, GAP_MAX, Gap, Input};
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;

use super::checkpoint::SLICE;
use super::owner::Owner;
use crate::engine::pending_commit::PendingCommit;
use crate::store::Change;

/// Pings that are read at once when they are applied again.
const REPLAY_STEP: usize = 4096;

impl Owner {
    /// Makes good what happened up to the start: pings above the checkpoint are applied again, then
    /// each heartbeat is as it was saved, and the downtime since the last mark is told. Deadlines
    /// fire only later.
    pub(crate) async fn begin(&mut self, pinged: u64, alive: Option<Time>) -> anyhow::Result<()> {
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
            // Pings could come in when one did. One far above the mark proves nothing: the clock was
            // set back since, or marks were not stored although pings were.
            let times = pings.iter().map(|ping| ping.at);
            let proven = times.filter(|at| alive.is_none_or(|alive| *at <= alive + GAP_MAX));
            last_open = last_open.max(proven.max());
            let mut out = PendingCommit::default();
            self.apply_pings(&pings, &mut out);
            self.commit(&mut out).await?;
            self.hand_over(out);
        }
        if count > 0 {
            tracing::info!(pings = count, "stored pings replayed");
        }
        let now = self.context.clock.now();
        let mut out = PendingCommit::default();
        let mut ids: Vec<MonitorId> = self.kept.keys().copied().collect();
        ids.sort_unstable();
        for id in ids {
            let Some(kept) = self.kept.get(&id) else {
                continue;
            };
            self.bodies.load(id, kept.state.bodies());
            if kept.state.heartbeat().paused {
                // A crash may have come between the pause and what follows from it.
                let heartbeat = kept.state.heartbeat().clone();
                let _ = self.decide(id, Input::Saved(&heartbeat), now, &mut out);
            }
        }
        self.forget_gone_bodies().await?;
        self.availability = Availability::new(last_open);
        self.marked_at = alive.unwrap_or(Time::EPOCH);
        self.look(&mut out).await?;
        self.commit(&mut out).await?;
        self.hand_over(out);
        if self.kept.is_empty() {
            // Nothing wakes the owner then.
            self.tell();
        }
        Ok(())
    }

    /// Bodies that went for want of room after their heartbeats were last committed are still noted
    /// there. They are older than any that is left.
    async fn forget_gone_bodies(&mut self) -> anyhow::Result<()> {
        while let Some((id, seq)) = self.bodies.oldest() {
            if self.context.stores.history.ping_body(seq).await?.is_some() {
                break;
            }
            self.bodies.forget(seq);
            if let Some(kept) = self.kept.get_mut(&id) {
                kept.state.body_dropped(seq);
            }
        }
        Ok(())
    }

    /// Looks at the clocks; what is gathered is committed before heartbeats are told what was
    /// found.
    pub(super) async fn look(&mut self, out: &mut PendingCommit) -> anyhow::Result<()> {
        if self.kept.is_empty() {
            return Ok(());
        }
        let mut untold = VecDeque::from_iter(self.find_gap());
        if untold.is_empty() {
            return Ok(());
        }
        self.commit(out).await?;
        self.hand_over(std::mem::take(out));
        while let Some(gap) = untold.pop_front() {
            match gap {
                Gap::Downtime(downtime) => {
                    let (from, to) = (downtime.from.to_rfc3339(), downtime.to.to_rfc3339());
                    tracing::warn!(
                        from,
                        to,
                        "coordinator downtime: pings could not be received"
                    );
                    let input = || Input::Downtime(downtime);
                    self.put_to_all(&input, &mut untold).await?;
                }
                Gap::SetBack(by) => {
                    let elapsed_ms = by.as_millis();
                    tracing::warn!(elapsed_ms, "system clock moved backward");
                    self.put_to_all(&|| Input::SetBack(by), &mut untold).await?;
                }
            }
        }
        // Only now: a start after a crash before this tells everybody again.
        out.changes.push(self.mark());
        Ok(())
    }

    fn find_gap(&mut self) -> Option<Gap> {
        let clock = &self.context.clock;
        let (intake, now, monotonic) = (self.intake.take(), clock.now(), clock.monotonic());
        self.availability.look(intake, now, monotonic)
    }

    /// Puts the same to every heartbeat, committed in slices. What is found meanwhile is to be told
    /// next. Telling many takes long, but is no downtime itself: each slice has a look of its own.
    async fn put_to_all(
        &mut self,
        input: &(dyn Fn() -> Input<'static> + Sync),
        untold: &mut VecDeque<Gap>,
    ) -> anyhow::Result<()> {
        let mut ids: Vec<MonitorId> = self.kept.keys().copied().collect();
        ids.sort_unstable();
        for slice in ids.chunks(SLICE) {
            let now = self.context.clock.now();
            let mut out = PendingCommit::default();
            for id in slice {
                let _ = self.decide(*id, input(), now, &mut out);
            }
            self.commit(&mut out).await?;
            self.hand_over(out);
            untold.extend(self.find_gap());
        }
        Ok(())
    }

    /// What the next start is to know: when pings could last come in.
    pub(super) fn mark(&mut self) -> Change {
        self.marked_at = self.availability.last_open();
        Change::SetAlive(self.marked_at)
    }

    /// The same, if what is stored is older by `age`.
    pub(super) fn mark_older_than(&mut self, age: Duration) -> Option<Change> {
        let is_due = self.availability.last_open().since(self.marked_at) >= age;
        (is_due && !self.kept.is_empty()).then(|| self.mark())
    }
}

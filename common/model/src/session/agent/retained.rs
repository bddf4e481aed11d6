//! The agent's result buffer. Results are kept for a while after their acknowledgment, in case the
//! coordinator is restored from a backup.
//!
//! The buffer is limited by count and bytes. On overflow it drops acknowledged results, then the
//! oldest successes, then the oldest others. Dropped unacknowledged results are reported as a
//! [`Gap`]. Results in flight are limited by credits and never dropped.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::acked::AckedResult;
use super::result_queue::{NeverSent, ResultQueue};
use crate::id::MonitorId;
use crate::outcome::OutcomeKind;
use crate::result::{CheckResult, Observation, Run};
use crate::session::messages::{Ack, Gap, GapReason, Waiting};
use crate::time::Time;

/// The limits of the result buffer.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Limits {
    /// Results, acked or not.
    pub count: usize,
    /// Their size in memory.
    pub bytes: usize,
}

impl Limits {
    /// Six minutes of 5 000 monitors at 30 s, in a fifth of the memory that an agent may use.
    pub const DEFAULT: Self = Self {
        count: 65_536,
        bytes: 16 * 1024 * 1024,
    };
}

/// How long acked results are kept.
const KEEP_ACKED: Duration = Duration::from_secs(5 * 60);
/// Shedding scans the whole buffer, so it frees `1 / SHED_DIVISOR` of the limit each time.
const SHED_DIVISOR: usize = 16;
/// Each gap is one message, and every monitor can have one. Sent together, they would overflow the
/// send queue of every new session.
pub(super) const GAPS_IN_FLIGHT_MAX: usize = 512;

/// Buffered results and unreported gaps.
#[derive(Debug)]
pub(super) struct Retained {
    limits: Limits,
    /// Results from the current session, for the session stream.
    pub(super) live: ResultQueue,
    /// Results from before the current session, for the Backfill stream.
    pub(super) backlog: ResultQueue,
    acked: VecDeque<AckedResult>,
    bytes: usize,
    gaps: BTreeMap<(MonitorId, GapReason), Gap>,
    /// Gaps in flight, each with the sequence number of the next result. The stream is ordered, so
    /// that result's acknowledgment also covers the gap.
    gaps_sent: Vec<(u64, Gap)>,
    dropped: u64,
}

impl Retained {
    pub(super) const fn new(limits: Limits) -> Self {
        Self {
            limits,
            live: ResultQueue::new(),
            backlog: ResultQueue::new(),
            acked: VecDeque::new(),
            bytes: 0,
            gaps: BTreeMap::new(),
            gaps_sent: Vec::new(),
            dropped: 0,
        }
    }

    /// How many results were dropped unacked, since the process started.
    pub(super) const fn dropped(&self) -> u64 {
        self.dropped
    }

    pub(super) fn unacked(&self) -> usize {
        self.live.len() + self.backlog.len()
    }

    /// The limit per stream. Results in flight cannot be dropped, so both streams together must
    /// stay well below the buffer limit.
    pub(super) const fn max_in_flight(&self) -> usize {
        self.limits.count / 4
    }

    /// The backlog statistics for Hello.
    pub(super) fn waiting(&self, now: Time) -> Waiting {
        let oldest = self.backlog.oldest().or_else(|| self.live.oldest());
        Waiting {
            results: self.unacked() as u64,
            bytes: self.bytes as u64,
            oldest_age: oldest.map_or(Duration::ZERO, |r| now.since(r.started)),
        }
    }

    /// Queues a result for the session stream, or for Backfill if there is no session.
    pub(super) fn keep(&mut self, mut result: CheckResult, in_session: bool, now: Time) {
        // Backfilled results do not vote, so their traces would only shorten the buffer.
        result.trace = result.trace.filter(|_| in_session);
        self.bytes += weight(&result);
        if in_session {
            self.live.push(result);
        } else {
            self.backlog.push(result);
        }
        self.forget_acked(now);
        if self.exceeds_limits(0) {
            self.shed();
        }
    }

    /// Records a gap, merging it with a pending one of the same monitor and reason.
    pub(super) fn record_gap(&mut self, gap: Gap) {
        let key = (gap.monitor, gap.reason);
        match self.gaps.get_mut(&key) {
            Some(known) => {
                known.from = known.from.min(gap.from);
                known.to = known.to.max(gap.to);
                known.count = known.count.saturating_add(gap.count);
            }
            None => {
                self.gaps.insert(key, gap);
            }
        }
    }

    /// The gaps to send before the next result.
    pub(super) fn send_gaps(&mut self) -> Vec<Gap> {
        let seq = self.live.next_seq();
        let room = GAPS_IN_FLIGHT_MAX - self.gaps_sent.len();
        let pending = std::iter::from_fn(|| self.gaps.pop_first());
        let gaps: Vec<Gap> = pending.take(room).map(|(_, gap)| gap).collect();
        self.gaps_sent.extend(gaps.iter().map(|g| (seq, g.clone())));
        gaps
    }

    pub(super) fn can_send_gaps(&self) -> bool {
        !self.gaps.is_empty() && self.gaps_sent.len() < GAPS_IN_FLIGHT_MAX
    }

    /// Applies an acknowledgment from the session stream.
    pub(super) fn ack_live(&mut self, ack: &Ack, now: Time) -> Result<(), NeverSent> {
        self.gaps_sent.retain(|(seq, _)| *seq > ack.seq);
        let (acked, bytes) = (&mut self.acked, &mut self.bytes);
        let settle = |result, refused| settle(acked, bytes, result, refused, now);
        self.live.ack(ack, settle)?;
        self.forget_acked(now);
        Ok(())
    }

    /// Applies an acknowledgment from the Backfill stream.
    pub(super) fn ack_backlog(&mut self, ack: &Ack, now: Time) -> Result<(), NeverSent> {
        let (acked, bytes) = (&mut self.acked, &mut self.bytes);
        let settle = |result, refused| settle(acked, bytes, result, refused, now);
        self.backlog.ack(ack, settle)?;
        self.forget_acked(now);
        Ok(())
    }

    /// Queues all unacknowledged results for Backfill.
    pub(super) fn disconnected(&mut self) {
        self.backlog.reset();
        for result in self.live.take_all() {
            self.backlog.push(result);
        }
        for (_, gap) in std::mem::take(&mut self.gaps_sent) {
            self.record_gap(gap);
        }
    }

    /// Requeues acknowledged results after an epoch change, because the store may have lost them.
    pub(super) fn resend_acked(&mut self) {
        let acked = std::mem::take(&mut self.acked);
        self.backlog
            .prepend(acked.into_iter().map(AckedResult::into_result));
    }

    fn forget_acked(&mut self, now: Time) {
        while let Some(oldest) = self.acked.front() {
            if now.since(oldest.acked_at) < KEEP_ACKED && !self.exceeds_limits(0) {
                break;
            }
            if let Some(oldest) = self.acked.pop_front() {
                self.bytes -= weight(&oldest.into_result());
            }
        }
    }

    fn exceeds_limits(&self, headroom_steps: usize) -> bool {
        let count = self.unacked() + self.acked.len();
        count > self.limits.count - self.limits.count / SHED_DIVISOR * headroom_steps
            || self.bytes > self.limits.bytes - self.limits.bytes / SHED_DIVISOR * headroom_steps
    }

    /// Drops unsent results until there is headroom: the oldest successes first, then the others.
    fn shed(&mut self) {
        let batch_size = (self.limits.count / SHED_DIVISOR).max(1);
        let success = |result: &CheckResult| result.outcome.kind() == OutcomeKind::Up;
        while self.exceeds_limits(1) {
            let mut evicted = Vec::new();
            let mut left = batch_size;
            for drop_successes in [true, false] {
                for queue in [&mut self.backlog, &mut self.live] {
                    left -= queue.shed(left, |r| success(r) == drop_successes, |r| evicted.push(r));
                }
                if left < batch_size {
                    break;
                }
            }
            if evicted.is_empty() {
                break;
            }
            for result in evicted {
                self.bytes -= weight(&result);
                self.dropped += 1;
                self.record_gap(overflow_gap(&result));
            }
        }
    }
}

fn settle(
    acked: &mut VecDeque<AckedResult>,
    bytes: &mut usize,
    mut result: CheckResult,
    refused: bool,
    now: Time,
) {
    *bytes -= weight(&result);
    if !refused {
        // It can only be sent again as backfill, which needs no trace.
        result.trace = None;
        *bytes += weight(&result);
        acked.push_back(AckedResult::new(result, now));
    }
}

fn overflow_gap(result: &CheckResult) -> Gap {
    let at = match result.run {
        Run::Slot(slot) => slot,
        Run::OnDemand { .. } => result.started,
    };
    Gap {
        monitor: result.monitor,
        from: at,
        to: at,
        count: 1,
        reason: GapReason::Overflow,
    }
}

/// The approximate size of a result in memory, in bytes.
fn weight(result: &CheckResult) -> usize {
    let reason = result.outcome.reason().map_or(0, |r| r.text.len());
    let observation = result.observation.as_deref().map_or(0, |o| {
        let texts = o.assertions.iter().chain(&o.redirects);
        let steps = o.steps.iter().map(|it| size_of_val(it) + it.name.len());
        size_of::<Observation>()
            + o.address.len()
            + o.body_excerpt.len()
            + o.hint.len()
            + steps.sum::<usize>()
            + texts.map(|t| t.len() + size_of::<String>()).sum::<usize>()
    });
    let name = result.certificate.as_ref().and_then(|expiry| expiry.name());
    let trace = result.trace.as_deref().map_or(0, |trace| {
        let certificate = trace.certificate.as_ref();
        size_of_val(trace) + certificate.map_or(0, |it| it.subject.len() + it.issuer.len())
    });
    size_of::<CheckResult>() + reason + observation + name.map_or(0, str::len) + trace
}

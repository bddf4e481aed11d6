//! The send queue of one result stream, with sequence numbers and cumulative acknowledgments.

use std::collections::VecDeque;

use crate::result::CheckResult;
use crate::session::messages::{Ack, FIRST_SEQ};

/// The most results with response details in one batch. This keeps it within the message size limit.
const OBSERVATIONS_MAX: usize = 64;

/// An ack for something that was never sent.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct NeverSent;

/// The first `sent` results are in flight, numbered from `front_seq`.
#[derive(Debug)]
pub(super) struct ResultQueue {
    items: VecDeque<CheckResult>,
    sent: usize,
    front_seq: u64,
}

impl ResultQueue {
    pub(super) const fn new() -> Self {
        Self {
            items: VecDeque::new(),
            sent: 0,
            front_seq: FIRST_SEQ,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// The number of results that are sent but not acknowledged.
    pub(super) const fn in_flight(&self) -> usize {
        self.sent
    }

    pub(super) fn unsent(&self) -> usize {
        self.items.len() - self.sent
    }

    /// The sequence number of the next result to send.
    pub(super) fn next_seq(&self) -> u64 {
        self.front_seq + self.sent as u64
    }

    pub(super) const fn is_acked(&self, seq: u64) -> bool {
        seq < self.front_seq
    }

    pub(super) fn oldest(&self) -> Option<&CheckResult> {
        self.items.front()
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = &CheckResult> {
        self.items.iter()
    }

    pub(super) fn push(&mut self, result: CheckResult) {
        self.items.push_back(result);
    }

    /// Must not be called while results are in flight.
    pub(super) fn prepend(&mut self, results: impl DoubleEndedIterator<Item = CheckResult>) {
        debug_assert_eq!(
            self.sent, 0,
            "sequence numbers of sent results must not change"
        );
        for result in results.rev() {
            self.items.push_front(result);
        }
    }

    /// Marks up to `limit` results as sent, subject to [`OBSERVATIONS_MAX`]. Returns the first
    /// sequence number and copies of the results.
    pub(super) fn send(&mut self, limit: usize) -> Option<(u64, Vec<CheckResult>)> {
        let mut observations = 0;
        let fits = |result: &&CheckResult| {
            observations += usize::from(result.observation.is_some());
            observations <= OBSERVATIONS_MAX
        };
        let unsent = self.items.range(self.sent..);
        let count = unsent.take(limit).take_while(fits).count();
        if count == 0 {
            return None;
        }
        let first = self.next_seq();
        let range = self.sent..self.sent + count;
        let results = self.items.range(range).cloned().collect();
        self.sent += count;
        Some((first, results))
    }

    /// Removes the acknowledged results. Calls `each` with every result and whether it was
    /// rejected.
    pub(super) fn ack(
        &mut self,
        ack: &Ack,
        mut each: impl FnMut(CheckResult, bool),
    ) -> Result<(), NeverSent> {
        if ack.seq >= self.next_seq() {
            return Err(NeverSent);
        }
        let mut rejected = ack.refused.iter().map(|r| r.seq).peekable();
        while self.sent > 0 && self.front_seq <= ack.seq {
            while rejected.next_if(|&seq| seq < self.front_seq).is_some() {}
            let is_rejected = rejected.next_if_eq(&self.front_seq).is_some();
            let Some(result) = self.items.pop_front() else {
                break;
            };
            self.front_seq += 1;
            self.sent -= 1;
            each(result, is_rejected);
        }
        Ok(())
    }

    /// Marks all results as unsent and restarts the numbering, for a new stream.
    pub(super) fn reset(&mut self) {
        self.sent = 0;
        self.front_seq = FIRST_SEQ;
    }

    /// Empties the queue.
    pub(super) fn take_all(&mut self) -> VecDeque<CheckResult> {
        self.reset();
        std::mem::take(&mut self.items)
    }

    /// Drops up to `limit` unsent results that match the predicate, oldest first.
    pub(super) fn shed(
        &mut self,
        limit: usize,
        which: impl Fn(&CheckResult) -> bool,
        mut dropped: impl FnMut(CheckResult),
    ) -> usize {
        let mut left = limit;
        let mut kept = VecDeque::with_capacity(self.items.len());
        for (at, result) in std::mem::take(&mut self.items).into_iter().enumerate() {
            if at >= self.sent && left > 0 && which(&result) {
                left -= 1;
                dropped(result);
            } else {
                kept.push_back(result);
            }
        }
        self.items = kept;
        limit - left
    }
}

//! Tracks the watermark of applied result batches across concurrent owners.
//!
//! The watermark stays below every batch that is stored but not yet applied. A lagging watermark is
//! harmless, because applying a result is idempotent.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use vigilmon_store::HistoryNo;

#[derive(Debug, Default)]
struct State {
    /// For each in-flight batch, a history number known to be below it.
    floors: BTreeMap<u64, HistoryNo>,
    next: u64,
    newest: HistoryNo,
    stored: HistoryNo,
}

/// The history number up to which all results are applied.
#[derive(Clone, Debug, Default)]
pub(crate) struct AppliedWatermark(Arc<Mutex<State>>);

/// An in-flight batch. If dropped without [`Ticket::applied`], it blocks the watermark permanently,
/// so that the batch is replayed after the restart.
pub(crate) struct Ticket {
    watermark: AppliedWatermark,
    number: u64,
    no: HistoryNo,
}

impl AppliedWatermark {
    /// Starts from the stored watermark.
    pub(crate) fn new(mark: HistoryNo) -> Self {
        let state = State {
            newest: mark,
            stored: mark,
            ..State::default()
        };
        Self(Arc::new(Mutex::new(state)))
    }

    /// Registers a batch before it is stored. `last` is the highest number assigned so far.
    pub(crate) fn begin(&self, last: HistoryNo) -> Ticket {
        let mut state = self.0.lock();
        let number = state.next;
        state.next += 1;
        state.floors.insert(number, last);
        Ticket {
            watermark: self.clone(),
            number,
            no: last,
        }
    }

    /// Records that the batches up to `last`, which were stored before startup, are applied.
    pub(crate) fn replayed(&self, last: HistoryNo) {
        let mut state = self.0.lock();
        state.newest = state.newest.max(last);
    }

    /// The watermark, if it has advanced since it was last stored.
    pub(crate) fn to_store(&self) -> Option<HistoryNo> {
        let mut state = self.0.lock();
        let floor = state.floors.values().copied().min();
        let mark = floor.unwrap_or(state.newest).min(state.newest);
        (mark > state.stored).then(|| {
            state.stored = mark;
            mark
        })
    }

    pub(crate) fn stored(&self) -> HistoryNo {
        self.0.lock().stored
    }
}

impl Ticket {
    /// Records the history number assigned to the batch.
    pub(crate) fn stored(&mut self, no: HistoryNo) {
        self.no = no;
    }

    /// Records that the batch is applied and its effects are committed.
    pub(crate) fn applied(self) {
        let mut state = self.watermark.0.lock();
        state.floors.remove(&self.number);
        state.newest = state.newest.max(self.no);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watermark_stays_below_every_in_flight_batch() {
        let applied = AppliedWatermark::new(HistoryNo(5));
        let mut slow = applied.begin(HistoryNo(5));
        let mut quick = applied.begin(HistoryNo(5));
        slow.stored(HistoryNo(6));
        quick.stored(HistoryNo(7));
        quick.applied();
        assert_eq!(applied.to_store(), None, "group 6 is not applied yet");
        slow.applied();
        assert_eq!(applied.to_store(), Some(HistoryNo(7)));
        assert_eq!(
            applied.to_store(),
            None,
            "no group was applied since the last call"
        );
    }

    #[test]
    fn a_failed_batch_blocks_the_watermark() {
        let applied = AppliedWatermark::new(HistoryNo(5));
        let mut failed = applied.begin(HistoryNo(5));
        failed.stored(HistoryNo(6));
        drop(failed);
        let mut later = applied.begin(HistoryNo(6));
        later.stored(HistoryNo(7));
        later.applied();
        assert_eq!(applied.to_store(), None);
    }
}

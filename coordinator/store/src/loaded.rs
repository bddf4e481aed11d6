//! The state in the form from which the engine starts.
//!
//! Decoding the monitors takes most of the time of a large start, so it uses several threads. Each
//! monitor is compacted immediately, because the full ones would take five times the memory.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread;

use vigilmon_common::heartbeat::Disruptions;
use vigilmon_common::id::{ChannelId, MonitorId, StatusPageId};
use vigilmon_common::monitor::CompactMonitor;
use vigilmon_common::objective::Objective;
use vigilmon_common::report::ChannelReport;
use vigilmon_common::rotation::{Overrides, ShiftNotices};
use vigilmon_common::status_page::notice::PageDetails;
use vigilmon_common::warning::{DegradedWarning, PartialFailure};

use super::record::state::{
    is_monitor, read, read_disruptions, read_incoming_keys, read_monitor, read_objectives,
    read_overrides, read_page_details, read_partial_warnings, read_removals, read_reports,
    read_shift_notices, without_shard,
};
use super::undo::Removal;
use super::{Entry, IncomingKey, Seal, State, StoreError};

const THREADS_MAX: usize = 8;
/// Fewer monitors are not worth another thread.
const MONITORS_PER_THREAD_MIN: usize = 1000;

/// The contents of the state store, with compact monitors.
#[derive(Debug)]
pub struct Loaded {
    /// Everything except the monitors.
    pub state: State,
    /// Ordered by ID.
    pub monitors: Vec<Arc<CompactMonitor>>,
    pub reports: BTreeMap<ChannelId, ChannelReport>,
    pub page_details: BTreeMap<StatusPageId, PageDetails>,
    pub overrides: BTreeMap<ChannelId, Overrides>,
    pub shift_notices: BTreeMap<ChannelId, ShiftNotices>,
    pub partial_warnings: BTreeMap<(MonitorId, PartialFailure), DegradedWarning>,
    pub disruptions: BTreeMap<MonitorId, Disruptions>,
    pub removals: Vec<Removal>,
    pub objectives: Vec<Objective>,
    pub incoming_keys: Vec<IncomingKey>,
}

impl Loaded {
    /// Decodes a tree's entries. Returns `None` if the tree was never initialized.
    pub(super) fn read(
        mut entries: Vec<Entry>,
        seal: &dyn Seal,
    ) -> Result<Option<Self>, StoreError> {
        // Sorted by table and ID, records are allocated in the order in which the engine scans them,
        // and each map insertion appends.
        entries.sort_by(|a, b| without_shard(&a.0).cmp(without_shard(&b.0)));
        let (encoded, others): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|(key, _)| is_monitor(key));
        let reports = read_reports(&others)?;
        let page_details = read_page_details(&others)?;
        let overrides = read_overrides(&others)?;
        let shift_notices = read_shift_notices(&others)?;
        let disruptions = read_disruptions(&others)?;
        let partial_warnings = read_partial_warnings(&others)?;
        let removals = read_removals(&others)?;
        let objectives = read_objectives(&others)?;
        let incoming_keys = read_incoming_keys(&others)?;
        let decode = |entries: &[Entry]| -> Result<Vec<_>, StoreError> {
            let monitors = entries.iter().map(|(_, value)| read_monitor(value, seal));
            monitors
                .map(|it| Ok(CompactMonitor::shared(&it?)))
                .collect()
        };
        let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let per_thread = encoded.len().div_ceil(threads.min(THREADS_MAX));
        let parts = encoded.chunks(per_thread.max(MONITORS_PER_THREAD_MIN));
        thread::scope(|scope| {
            let decoding: Vec<_> = parts.map(|it| scope.spawn(move || decode(it))).collect();
            let state = read(others.into_iter(), seal);
            let mut monitors = Vec::with_capacity(encoded.len());
            for part in decoding {
                monitors.extend(part.join().unwrap_or_else(|it| resume_unwind(it))?);
            }
            Ok(state?.map(|state| Self {
                state,
                monitors,
                reports,
                page_details,
                overrides,
                shift_notices,
                partial_warnings,
                disruptions,
                removals,
                objectives,
                incoming_keys,
            }))
        })
    }

    pub(super) fn into_state(self) -> State {
        let monitors = self.monitors.into_iter().map(|it| (it.id, it.expand()));
        State {
            monitors: monitors.collect(),
            ..self.state
        }
    }
}

impl From<State> for Loaded {
    fn from(mut state: State) -> Self {
        let monitors = std::mem::take(&mut state.monitors).into_values();
        let monitors = monitors.map(|it| CompactMonitor::shared(&it)).collect();
        Self {
            state,
            monitors,
            reports: BTreeMap::new(),
            page_details: BTreeMap::new(),
            overrides: BTreeMap::new(),
            shift_notices: BTreeMap::new(),
            partial_warnings: BTreeMap::new(),
            disruptions: BTreeMap::new(),
            removals: Vec::new(),
            objectives: Vec::new(),
            incoming_keys: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use vigilmon_common::id::Epoch;

    use super::*;
    use crate::record::state::{Writes, first_write};
    use crate::tests::samples;
    use crate::{Change, CommitNo, Plain};

    #[test]
    fn monitors_that_several_threads_decode_are_complete_and_ordered() {
        let count = 2 * MONITORS_PER_THREAD_MIN as u64 + 1;
        let changes = (1..=count).map(|n| Change::PutMonitor(Box::new(samples::monitor(n))));
        let mut writes = Writes::new(changes, &Plain).numbered(CommitNo(1));
        writes.push(first_write(Epoch::from_bytes([1; 16])));
        writes.sort();
        let entries = writes.into_iter().map(|(key, it)| (key, it.unwrap()));
        let mut entries: Vec<Entry> = entries.collect();

        let expected = read(entries.clone().into_iter(), &Plain).unwrap().unwrap();
        let loaded = Loaded::read(entries.clone(), &Plain).unwrap().unwrap();
        let ids = loaded.monitors.iter().map(|it| &it.id);
        assert!(ids.eq(expected.monitors.keys()));
        assert_eq!(loaded.into_state(), expected);

        entries[0].1.clear();
        let unreadable = Loaded::read(entries, &Plain).unwrap_err();
        assert!(matches!(unreadable, StoreError::Unreadable { .. }));
    }
}

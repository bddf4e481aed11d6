//! Decodes the monitors on several threads, because they take most of the time of a large start.

use std::num::NonZeroUsize;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread;

use vigilmon_common::monitor::CompactMonitor;

use super::{Seal, Table, read, read_monitor};
use crate::{Entry, State, StoreError};

const THREADS_MAX: usize = 8;
/// Fewer monitors are not worth another thread.
const MONITORS_PER_THREAD_MIN: usize = 1000;

/// Like [`read`], for entries in any order.
pub(crate) fn read_in_parallel(
    mut entries: Vec<Entry>,
    seal: &dyn Seal,
) -> Result<Option<State>, StoreError> {
    // Sorted by table and ID, records are allocated in the order in which the engine scans them,
    // and each map insertion appends.
    entries.sort_by(|a, b| without_shard(&a.0).cmp(without_shard(&b.0)));
    let (encoded, others): (Vec<_>, Vec<_>) =
        entries.into_iter().partition(|(key, _)| is_monitor(key));
    let decode = |entries: &[Entry]| -> Result<Vec<_>, StoreError> {
        let monitors = entries.iter().map(|(_, value)| read_monitor(value, seal));
        monitors.collect()
    };
    let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let per_thread = encoded.len().div_ceil(threads.min(THREADS_MAX));
    let parts = encoded.chunks(per_thread.max(MONITORS_PER_THREAD_MIN));
    let (state, monitors) = thread::scope(|scope| {
        let decoding: Vec<_> = parts.map(|it| scope.spawn(move || decode(it))).collect();
        let state = read(others.into_iter(), seal);
        let mut monitors: Vec<Arc<CompactMonitor>> = Vec::with_capacity(encoded.len());
        for part in decoding {
            monitors.extend(part.join().unwrap_or_else(|it| resume_unwind(it))?);
        }
        state.map(|state| (state, monitors))
    })?;
    // Building the map must not add to the peak memory.
    drop(encoded);
    let monitors = monitors.into_iter().map(|it| (it.id, it)).collect();
    Ok(state.map(|state| State { monitors, ..state }))
}

/// The table and the ID in a key.
fn without_shard(key: &[u8]) -> &[u8] {
    key.get(5..).unwrap_or_default()
}

fn is_monitor(key: &[u8]) -> bool {
    without_shard(key).starts_with(&[Table::Monitor as u8])
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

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
        let loaded = read_in_parallel(entries.clone(), &Plain).unwrap().unwrap();
        let ids = loaded.monitors.values().map(|it| &it.id);
        assert!(ids.eq(expected.monitors.keys()));
        assert_eq!(loaded, expected);

        entries[0].1.clear();
        let unreadable = read_in_parallel(entries, &Plain).unwrap_err();
        assert_matches!(unreadable, StoreError::Unreadable { .. });
    }
}

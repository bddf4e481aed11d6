//! An in-memory index of the result log by monitor.
//!
//! The log has the last minutes of results of all monitors, so scanning it for one monitor takes
//! longer the more monitors there are. The index spends four bytes per result to select the groups
//! that may contain a monitor. Groups that it does not cover, such as those from before the store was
//! opened, are always scanned.

use std::collections::VecDeque;
use std::ops::ControlFlow::Continue;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use vigilmon_common::id::MonitorId;

use super::key;
use super::read::unreadable;
use crate::HistoryNo;
use crate::error::Cause;
use crate::record::results;
use crate::tables::{Table, Tables};

/// An entry is the hash of a monitor, followed by this many bits for the group's offset in its segment.
const OFFSET_BITS: u32 = 12;
const OFFSET_MASK: u32 = (1 << OFFSET_BITS) - 1;
/// A full segment is sorted, which takes less than a millisecond. It then has a false match for one
/// monitor in 32.
const SEGMENT_ENTRIES: usize = 32_768;
/// Limits the index to about 32 MB if compaction falls behind.
const SEGMENTS_MAX: usize = 256;
/// Reading this many unrelated groups costs about as much as starting another scan.
const GAP_MAX: u64 = 4;

/// The part of an entry that identifies a monitor.
#[derive(Clone, Copy)]
pub(super) struct MonitorHash(u32);

impl MonitorHash {
    pub(super) fn of(monitor: MonitorId) -> Self {
        let id = u128::from_be_bytes(*monitor.as_bytes());
        let mixed = (id as u64 ^ (id >> 64) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        Self((mixed >> 32) as u32 & !OFFSET_MASK)
    }
}

/// Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct LogIndex(Arc<Mutex<Segments>>);

#[derive(Default)]
struct Segments {
    /// Oldest first. The entries of all but the last one are sorted.
    all: VecDeque<Segment>,
    /// The groups before this one are compacted.
    start: u64,
}

/// The entries of consecutive groups.
struct Segment {
    groups: Range<u64>,
    entries: Vec<u32>,
}

impl LogIndex {
    /// Adds a group. Its number must be higher than those of all previous groups.
    pub(super) fn add(&self, HistoryNo(no): HistoryNo, monitors: &[MonitorHash]) {
        let all = &mut self.0.lock().all;
        let mut segment = match all.pop_back() {
            Some(last) if last.accepts(no) => last,
            last => {
                all.extend(last.map(Segment::sorted));
                Segment {
                    groups: no..no,
                    entries: Vec::new(),
                }
            }
        };
        let offset = (no - segment.groups.start) as u32;
        let entries = monitors.iter().map(|hash| hash.0 | offset);
        segment.entries.extend(entries);
        segment.groups.end = no + 1;
        all.push_back(segment);
        all.retain_back(SEGMENTS_MAX);
    }

    /// Removes the groups up to `compacted`.
    pub(super) fn remove_through(&self, HistoryNo(compacted): HistoryNo) {
        let mut segments = self.0.lock();
        segments.start = compacted + 1;
        segments.all.retain(|it| it.groups.end > compacted + 1);
    }

    /// Visits the groups that contain a monitor, oldest first, without the results of other monitors.
    pub(super) fn scan(
        &self,
        tables: &dyn Tables,
        monitor: MonitorId,
        mut visit: impl FnMut(&[u8]) -> Result<(), Cause>,
    ) -> Result<(), Cause> {
        for range in self.candidates(monitor) {
            let [from, to] = [range.start, range.end].map(|no| key::chunk(HistoryNo(no)));
            tables.scan(Table::Log, (&from, &to), false, |_, group| {
                let own = results::only_monitor(group, monitor);
                if let Some(own) = own.map_err(unreadable("result group"))? {
                    visit(&own)?;
                }
                Ok(Continue(()))
            })?;
        }
        Ok(())
    }

    fn candidates(&self, monitor: MonitorId) -> Vec<Range<u64>> {
        let MonitorHash(hash) = MonitorHash::of(monitor);
        let segments = self.0.lock();
        let mut ranges: Vec<Range<u64>> = Vec::new();
        let mut add = |range: Range<u64>| match ranges.last_mut() {
            _ if range.is_empty() || range.end <= segments.start => {}
            Some(last) if range.start <= last.end + GAP_MAX => last.end = range.end,
            _ => ranges.push(range.start.max(segments.start)..range.end),
        };
        let mut uncovered = segments.start;
        for (position, Segment { groups, entries }) in segments.all.iter().enumerate() {
            add(uncovered..groups.start);
            let mut entries = entries.as_slice();
            if position + 1 < segments.all.len() {
                entries = &entries[entries.partition_point(|it| *it < hash)..];
                entries = &entries[..entries.partition_point(|it| *it <= hash | OFFSET_MASK)];
            }
            for entry in entries.iter().filter(|it| *it & !OFFSET_MASK == hash) {
                let no = groups.start + u64::from(entry & OFFSET_MASK);
                add(no..no + 1);
            }
            uncovered = groups.end;
        }
        add(uncovered..u64::MAX);
        ranges
    }
}

impl Segment {
    fn accepts(&self, no: u64) -> bool {
        no == self.groups.end
            && no - self.groups.start <= u64::from(OFFSET_MASK)
            && self.entries.len() < SEGMENT_ENTRIES
    }

    fn sorted(mut self) -> Self {
        self.entries.sort_unstable();
        self.entries.dedup();
        self.entries.shrink_to_fit();
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn monitor(number: u64) -> MonitorId {
        MonitorId::from_bytes(u128::from(number).to_be_bytes())
    }

    /// Each group has `size` consecutive monitors, out of `size` times 1,000.
    fn index(groups: impl Iterator<Item = u64>, size: u64) -> LogIndex {
        let index = LogIndex::default();
        for no in groups {
            let numbers = (0..size).map(|n| no % 1000 * size + n);
            let hashes: Vec<_> = numbers.map(|n| MonitorHash::of(monitor(n))).collect();
            index.add(HistoryNo(no), &hashes);
        }
        index
    }

    #[test]
    fn a_monitor_selects_its_groups_and_those_that_are_not_indexed() {
        // Segments end at the group limit for the first size, and at the entry limit for the second.
        for size in [1, 30] {
            let index = index((100..5500).chain(5600..7000), size);
            let mut expected = vec![0..100, 250..251];
            expected.extend([1250, 2250, 3250, 4250, 5250].map(|no| no..no + 1));
            expected.extend([5500..5600, 6250..6251, 7000..u64::MAX]);
            assert_eq!(index.candidates(monitor(250 * size)), expected);
        }
    }

    #[test]
    fn nearby_groups_are_read_in_one_scan() {
        let index = index(3..1000, 1);
        assert_eq!(index.candidates(monitor(5)), [0..6, 1000..u64::MAX]);
    }

    #[test]
    fn sealed_groups_are_removed() {
        let index = index(1..6000, 1);
        index.remove_through(HistoryNo(4500));
        assert_eq!(index.0.lock().all.len(), 1);
        assert_eq!(index.candidates(monitor(250)), [5250..5251, 6000..u64::MAX]);
    }

    #[test]
    fn groups_beyond_the_size_limit_are_scanned() {
        let index = index((1..=SEGMENTS_MAX as u64 + 10).map(|n| n * 2), 1);
        assert_eq!(index.0.lock().all.len(), SEGMENTS_MAX);
        let ranges = index.candidates(monitor(2));
        assert!(ranges.iter().any(|range| range.contains(&2)));
    }
}

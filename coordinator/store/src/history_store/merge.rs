//! Merges the small blocks of a finished hour, moves them to the table of their day, and drops the
//! table of the hour.
//!
//! A merged block is keyed by its first small block, so a merge that is repeated after a crash
//! overwrites its earlier output.

use std::mem::take;
use std::ops::ControlFlow::Continue;
use std::time::Duration;

use vigilmon_common::response_times::HOUR;
use vigilmon_common::time::Time;

use super::compaction::encode_block;
use super::key::{self, Key, MONITOR_BYTES};
use super::read::unreadable;
use crate::Entry;
use crate::error::Cause;
use crate::history::day_of;
use crate::record::results;
use crate::tables::{Table, Tables};

/// The time after the end of an hour by which its results are normally compacted: `COMPACTION_AGE`, the
/// interval between two compactions, and a margin.
const MERGE_AGE: Duration = Duration::from_mins(14);
/// The size limit for the input of one merged block. Only very short intervals and long outages reach it.
const BLOCK_BYTES: usize = 64 * 1024;
/// The amount of new blocks that is held in memory.
pub(super) const LOAD_BYTES: usize = 8 * 1024 * 1024;

/// The metadata key that marks the table of an hour as merged, until the table is dropped. A
/// PostgreSQL backup can delay that.
fn merged_key(hour: Time) -> Vec<u8> {
    Key::new().bytes(b"merged").time(hour).done()
}

fn is_merged(tables: &dyn Tables, hour: Time) -> Result<bool, Cause> {
    Ok(tables.get(Table::Meta, &merged_key(hour))?.is_some())
}

fn is_finished(hour: Time, now: Time) -> bool {
    hour + HOUR + MERGE_AGE <= now
}

/// Whether the table of an hour accepts blocks. Otherwise it is dropped, or is about to be.
pub(super) fn is_open(tables: &dyn Tables, hour: Time, now: Time) -> Result<bool, Cause> {
    Ok(!is_finished(hour, now) && !is_merged(tables, hour)?)
}

pub(super) fn finished_hours(tables: &dyn Tables, now: Time) -> Result<(), Cause> {
    for table in tables.all() {
        let Table::Hour(hour) = table else { continue };
        if !is_finished(hour, now) {
            break;
        }
        let mark = |value| tables.write(vec![(Table::Meta, merged_key(hour), value)], true);
        if !is_merged(tables, hour)? {
            merge_hour(tables, hour)?;
            mark(Some(Vec::new()))?;
        }
        tables.drop_table(table)?;
        if !tables.all().contains(&table) {
            // This write also makes fjall's sequence numbers continue after the drop on a restart.
            mark(None)?;
        }
    }
    Ok(())
}

fn merge_hour(tables: &dyn Tables, hour: Time) -> Result<(), Cause> {
    let (mut small, mut merged) = (Blocks::default(), Blocks::default());
    let load = |mut blocks: Blocks| {
        blocks.entries.sort_unstable();
        tables.load(Table::Day(day_of(hour)), blocks.entries)
    };
    tables.scan(Table::Hour(hour), (&[], key::END), false, |key, block| {
        let is_other_monitor =
            |(first, _): &Entry| first.get(..MONITOR_BYTES) != key.get(..MONITOR_BYTES);
        if small.bytes >= BLOCK_BYTES || small.entries.first().is_some_and(is_other_monitor) {
            merge(hour, &take(&mut small).entries, &mut merged)?;
        }
        if merged.bytes >= LOAD_BYTES {
            load(take(&mut merged))?;
        }
        small.push(key.to_vec(), block.to_vec());
        Ok(Continue(()))
    })?;
    merge(hour, &small.entries, &mut merged)?;
    load(merged)
}

#[derive(Default)]
struct Blocks {
    entries: Vec<Entry>,
    bytes: usize,
}

impl Blocks {
    fn push(&mut self, key: Vec<u8>, block: Vec<u8>) {
        self.bytes += block.len();
        self.entries.push((key, block));
    }
}

/// Merges blocks of one monitor into one of live and one of backfilled results.
fn merge(hour: Time, small: &[Entry], merged: &mut Blocks) -> Result<(), Cause> {
    for back_filled in [false, true] {
        let mut own = small
            .iter()
            .filter(|(key, _)| key::is_back_filled(key) == back_filled)
            .peekable();
        let Some((first, _)) = own.peek() else {
            continue;
        };
        let key = key::day_block(hour, first, true);
        let mut all = Vec::new();
        for (_, block) in own {
            all.extend(results::decode(block).map_err(unreadable("result block"))?);
        }
        merged.push(key, encode_block(all, back_filled));
    }
    Ok(())
}

//! Compaction: groups of results become blocks of one monitor and hour.
//!
//! A pass partitions the results of the oldest groups by monitor, writes their blocks, and finally
//! trims the log. After an interruption, the next pass starts with the same group and overwrites the
//! same blocks. Blocks go to the table of their hour, or to that of their day if they are late.
//! Backfilled results get separate blocks, because a policy simulation must not count them as votes.

use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::id::MonitorId;
use vigilmon_common::identity::{self, MONITOR_SHARDS};
use vigilmon_common::response_times::HOUR;
use vigilmon_common::time::Time;

use super::read::unreadable;
use super::{LAST_COMPACTED, key, merge, summaries};
use crate::error::Cause;
use crate::history::{day_of, is_too_recent};
use crate::record::results;
use crate::tables::{Table, Tables};
use crate::{Entry, HistoryNo, RegionResult};

/// A pass ends at this many results, or once its groups have [`PASS_BYTES`].
const PASS_RESULTS: usize = 1_000_000;
const PASS_BYTES: usize = 48 * 1024 * 1024;
/// The number of results that a partition encodes together.
const CHUNK_RESULTS: usize = 64;

/// The number of the last compacted group. Readers must skip the log up to it.
pub(super) fn last_compacted(tables: &dyn Tables) -> Result<HistoryNo, Cause> {
    let value = tables.get(Table::Meta, LAST_COMPACTED)?;
    Ok(value.and_then(|no| key::chunk_no(&no)).unwrap_or_default())
}

/// Compacts the groups up to `applied` whose results are old enough. Returns the number of results.
pub(super) fn compact(tables: &dyn Tables, applied: HistoryNo, now: Time) -> Result<usize, Cause> {
    let mut total = 0;
    loop {
        let first = HistoryNo(last_compacted(tables)?.0 + 1);
        let pass = choose(tables, first, applied, now)?;
        let Some(last) = pass.last else {
            return Ok(total);
        };
        let (mut hours, mut bytes) = (BTreeMap::new(), 0);
        let mut shards = partition(tables, first, last)?.into_iter().peekable();
        while let Some([live, back_filled]) = shards.next() {
            bytes += add_blocks(live.decode()?, false, first, &mut hours);
            bytes += add_blocks(back_filled.decode()?, true, first, &mut hours);
            if bytes >= merge::LOAD_BYTES || shards.peek().is_none() {
                bytes = 0;
                for (hour, blocks) in std::mem::take(&mut hours) {
                    write_blocks(tables, hour, blocks, now)?;
                }
            }
        }
        let end = (Table::Meta, LAST_COMPACTED.to_vec(), Some(key::chunk(last)));
        tables.write(vec![end], true)?;
        tables.trim(Table::Log, &key::chunk_after(last))?;
        total += pass.results;
    }
}

/// The groups of one pass.
#[derive(Default)]
struct Pass {
    last: Option<HistoryNo>,
    results: usize,
    bytes: usize,
}

fn choose(
    tables: &dyn Tables,
    first: HistoryNo,
    applied: HistoryNo,
    now: Time,
) -> Result<Pass, Cause> {
    let mut pass = Pass::default();
    let range = (&*key::chunk(first), &*key::chunk_after(applied));
    tables.scan(Table::Log, range, false, |key, value| {
        let head = results::Header::read(value).map_err(unreadable("result group"))?;
        let is_full = pass.results >= PASS_RESULTS || pass.bytes >= PASS_BYTES;
        if is_too_recent(head.latest, now) || is_full {
            return Ok(Break(()));
        }
        pass.last = key::chunk_no(key);
        pass.results += head.count;
        pass.bytes += value.len();
        Ok(Continue(()))
    })?;
    Ok(pass)
}

/// The results of some monitors. They are kept encoded, which takes a fraction of the memory.
#[derive(Clone, Default)]
struct Partition {
    chunks: Vec<Vec<u8>>,
    rest: Vec<RegionResult>,
}

impl Partition {
    fn push(&mut self, result: RegionResult) {
        self.rest.push(result);
        if self.rest.len() == CHUNK_RESULTS {
            self.chunks.push(results::encode(self.rest.iter()));
            self.rest.clear();
        }
    }

    fn decode(self) -> Result<Vec<RegionResult>, Cause> {
        let mut all = Vec::with_capacity(self.chunks.len() * CHUNK_RESULTS + self.rest.len());
        for chunk in self.chunks {
            all.extend(results::decode(&chunk).map_err(unreadable("result group"))?);
        }
        all.extend(self.rest);
        Ok(all)
    }
}

/// Returns the live and the backfilled results of each shard.
fn partition(
    tables: &dyn Tables,
    first: HistoryNo,
    last: HistoryNo,
) -> Result<Vec<[Partition; 2]>, Cause> {
    let mut partitions = vec![<[Partition; 2]>::default(); MONITOR_SHARDS.into()];
    // Computing a shard takes a SHA-256 hash.
    let mut shards = HashMap::new();
    let range = (&*key::chunk(first), &*key::chunk_after(last));
    tables.scan(Table::Log, range, false, |_, value| {
        let head = results::Header::read(value).map_err(unreadable("result group"))?;
        for one in results::decode(value).map_err(unreadable("result group"))? {
            let shard = shards
                .entry(one.result.monitor)
                .or_insert_with_key(|monitor| identity::shard(*monitor));
            partitions[usize::from(*shard)][usize::from(head.back_filled)].push(one);
        }
        Ok(Continue(()))
    })?;
    Ok(partitions)
}

/// Sorts the results of one monitor, removes duplicates, and encodes them.
pub(super) fn encode_block(mut all: Vec<RegionResult>, back_filled: bool) -> Vec<u8> {
    all.sort_by_key(|r| (r.result.agent, r.result.run, r.result.started));
    all.dedup_by_key(|r| r.natural_key());
    results::encode_block(&all, back_filled)
}

/// Returns the size of the new blocks.
fn add_blocks(
    all: Vec<RegionResult>,
    back_filled: bool,
    first: HistoryNo,
    hours: &mut BTreeMap<Time, Vec<Entry>>,
) -> usize {
    let mut blocks: BTreeMap<(Time, MonitorId), Vec<RegionResult>> = BTreeMap::new();
    for one in all {
        let block = (one.result.started.floor(HOUR), one.result.monitor);
        blocks.entry(block).or_default().push(one);
    }
    let mut bytes = 0;
    for ((hour, monitor), results) in blocks {
        let key = key::block(monitor, first, back_filled);
        let block = encode_block(results, back_filled);
        bytes += block.len();
        hours.entry(hour).or_default().push((key, block));
    }
    bytes
}

fn write_blocks(
    tables: &dyn Tables,
    hour: Time,
    mut blocks: Vec<Entry>,
    now: Time,
) -> Result<(), Cause> {
    blocks.sort_unstable();
    let monitors = blocks.iter().filter_map(|(key, _)| key::monitor_of(key));
    tables.write(summaries::markers(tables, hour, monitors, now)?, false)?;
    if merge::is_open(tables, hour, now)? {
        return tables.load(Table::Hour(hour), blocks);
    }
    for (key, _) in &mut blocks {
        *key = key::day_block(hour, key, false);
    }
    tables.load(Table::Day(day_of(hour)), blocks)
}

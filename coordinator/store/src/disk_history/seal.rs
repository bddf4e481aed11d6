//! Compaction ("sealing"): groups of results become blocks of one monitor, hour and agent.
//!
//! A pass partitions the results of the oldest groups by monitor. It then sorts each
//! partition, writes its blocks, and finally deletes the groups from the log. After an interruption, the
//! next pass starts with the same group and overwrites the same blocks.
//! Backfilled results get separate blocks, because a policy simulation must not count them as votes.

use std::ops::ControlFlow::{Break, Continue};

use vigilmon_common::response_times::HOUR;
use vigilmon_common::time::Time;

use super::read::unreadable;
use super::{SEALED, key, summaries};
use crate::error::Cause;
use crate::history::{day_of, hour_of_day};
use crate::record::results;
use crate::tables::{Put, Table, Tables};
use crate::{HistoryNo, RegionResult, SEAL_AGE};

/// A pass ends at this many results, or once its groups have [`PASS_BYTES`].
const PASS_RESULTS: usize = 1_000_000;
const PASS_BYTES: usize = 48 * 1024 * 1024;
/// The approximate number of results in a partition.
const PARTITION_RESULTS: usize = 4096;
/// The number of results that a partition encodes together.
const CHUNK_RESULTS: usize = 64;

/// The number of the last sealed group. Readers must skip the log up to it.
pub(super) fn sealed(tables: &dyn Tables) -> Result<HistoryNo, Cause> {
    let value = tables.get(Table::Meta, SEALED)?;
    Ok(value.and_then(|no| key::chunk_no(&no)).unwrap_or_default())
}

/// Seals the groups up to `applied` whose results are old enough. Returns the number of results.
pub(super) fn seal(tables: &dyn Tables, applied: HistoryNo, now: Time) -> Result<usize, Cause> {
    let mut total = 0;
    loop {
        let first = HistoryNo(sealed(tables)?.0 + 1);
        let pass = choose(tables, first, applied, now)?;
        let Some(last) = pass.last else {
            return Ok(total);
        };
        let count = pass.results.div_ceil(PARTITION_RESULTS).clamp(1, 256);
        for [live, back_filled] in partition(tables, first, last, count)? {
            write_blocks(tables, live.decode()?, false, first, now)?;
            write_blocks(tables, back_filled.decode()?, true, first, now)?;
        }
        let end = (Table::Meta, SEALED.to_vec(), Some(key::chunk(last)));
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
        if head.latest + SEAL_AGE > now || is_full {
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

/// Divides the monitors into `count` sets, and returns the live and the backfilled results of each.
fn partition(
    tables: &dyn Tables,
    first: HistoryNo,
    last: HistoryNo,
    count: usize,
) -> Result<Vec<[Partition; 2]>, Cause> {
    let mut partitions = vec![<[Partition; 2]>::default(); count];
    let range = (&*key::chunk(first), &*key::chunk_after(last));
    tables.scan(Table::Log, range, false, |_, value| {
        let head = results::Header::read(value).map_err(unreadable("result group"))?;
        for one in results::decode(value).map_err(unreadable("result group"))? {
            // The last byte of an ID is random.
            let index = usize::from(one.result.monitor.as_bytes()[15]) % count;
            partitions[index][usize::from(head.back_filled)].push(one);
        }
        Ok(Continue(()))
    })?;
    Ok(partitions)
}

fn write_blocks(
    tables: &dyn Tables,
    mut all: Vec<RegionResult>,
    back_filled: bool,
    first: HistoryNo,
    now: Time,
) -> Result<(), Cause> {
    if all.is_empty() {
        return Ok(());
    }
    let hour = |r: &RegionResult| r.result.started.floor(HOUR);
    let block = |r: &RegionResult| (hour(r), r.result.monitor, r.result.agent);
    all.sort_by_cached_key(|r| (block(r), r.result.run, r.result.started));
    all.dedup_by_key(|r| r.natural_key());
    let mut puts: Vec<Put> = Vec::new();
    for same in all.chunk_by(|a, b| block(a) == block(b)) {
        let (hour, monitor, agent) = block(&same[0]);
        let day = Table::Day(day_of(hour));
        let hour = hour_of_day(hour);
        let (key, value) = match back_filled {
            true => (
                key::back_filled_block(monitor, hour, agent, first),
                results::encode_back_filled(same.iter()),
            ),
            false => (
                key::block(monitor, hour, agent, first),
                results::encode(same.iter()),
            ),
        };
        puts.push((day, key, Some(value)));
    }
    for same in all.chunk_by(|a, b| hour(a) == hour(b)) {
        let by_monitor = same.chunk_by(|a, b| a.result.monitor == b.result.monitor);
        let monitors = by_monitor.map(|results| results[0].result.monitor);
        puts.extend(summaries::markers(tables, hour(&same[0]), monitors, now)?);
    }
    tables.write(puts, false)
}

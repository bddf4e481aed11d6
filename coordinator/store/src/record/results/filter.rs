//! Reduces an encoded group to the results of one monitor.
//!
//! Groups grow with the number of monitors. Skipping the other values of a column is much faster
//! than decoding them.

use vigilmon_common::id::MonitorId;

use crate::record::{Invalid, frame, halves, pb, unframe};

/// The size of a `fixed64` value.
const FIXED_BYTES: usize = 8;

/// [`pb::Results`] with encoded columns. A packed field has the same wire format as `bytes`.
#[derive(prost::Message)]
struct Packed {
    #[prost(uint32, tag = "1")]
    count: u32,
    #[prost(bytes = "vec", tag = "2")]
    monitor_high: Vec<u8>,
    #[prost(bytes = "vec", tag = "3")]
    monitor_low: Vec<u8>,
    #[prost(sint64, tag = "4")]
    earliest_ms: i64,
    #[prost(sint64, tag = "5")]
    latest_ms: i64,
    #[prost(message, repeated, tag = "6")]
    sources: Vec<pb::Source>,
    #[prost(bytes = "vec", tag = "7")]
    source: Vec<u8>,
    #[prost(bytes = "vec", tag = "8")]
    check_hash: Vec<u8>,
    #[prost(bytes = "vec", tag = "9")]
    started_after_ms: Vec<u8>,
    #[prost(bytes = "vec", tag = "10")]
    slot_before_ms: Vec<u8>,
    #[prost(bytes = "vec", tag = "11")]
    took_us: Vec<u8>,
    #[prost(bytes = "vec", tag = "12")]
    late_us: Vec<u8>,
    #[prost(bytes = "vec", tag = "13")]
    outcome: Vec<u8>,
    #[prost(bytes = "vec", tag = "14")]
    dns_us1: Vec<u8>,
    #[prost(bytes = "vec", tag = "15")]
    connect_us1: Vec<u8>,
    #[prost(bytes = "vec", tag = "16")]
    tls_us1: Vec<u8>,
    #[prost(bytes = "vec", tag = "17")]
    first_byte_us1: Vec<u8>,
    #[prost(bytes = "vec", tag = "18")]
    transfer_us1: Vec<u8>,
    #[prost(message, repeated, tag = "19")]
    asked: Vec<pb::Asked>,
    #[prost(message, repeated, tag = "20")]
    details: Vec<pb::Detail>,
    #[prost(bool, tag = "21")]
    back_filled: bool,
}

/// A group with only the results of `monitor`, or `None` if there are none. Its header keeps the
/// time range of the original group.
pub(crate) fn only_monitor(bytes: &[u8], monitor: MonitorId) -> Result<Option<Vec<u8>>, Invalid> {
    let mut m: Packed = unframe(bytes)?;
    let rows = rows_of(&m, monitor)?;
    if rows.is_empty() {
        return Ok(None);
    }
    for column in [&mut m.monitor_high, &mut m.monitor_low, &mut m.check_hash] {
        *column = select(column.chunks(FIXED_BYTES), &rows)?;
    }
    for column in [
        &mut m.source,
        &mut m.started_after_ms,
        &mut m.slot_before_ms,
        &mut m.took_us,
        &mut m.late_us,
        &mut m.outcome,
        &mut m.dns_us1,
        &mut m.connect_us1,
        &mut m.tls_us1,
        &mut m.first_byte_us1,
        &mut m.transfer_us1,
    ] {
        // The last byte of a varint has no continuation bit.
        let varints = column.split_inclusive(|byte| *byte < 0x80);
        *column = select(varints, &rows)?;
    }
    m.asked.retain_mut(|it| renumber(&mut it.index, &rows));
    m.details.retain_mut(|it| renumber(&mut it.index, &rows));
    m.count = rows.len() as u32;
    Ok(Some(frame(&m)))
}

/// The positions of a monitor's results, in ascending order.
fn rows_of(m: &Packed, monitor: MonitorId) -> Result<Vec<usize>, Invalid> {
    let count = m.count as usize;
    let (highs, _) = m.monitor_high.as_chunks::<FIXED_BYTES>();
    let (lows, _) = m.monitor_low.as_chunks::<FIXED_BYTES>();
    let is_complete = |len: usize| len == 1 || len == count;
    if !is_complete(highs.len()) || !is_complete(lows.len()) {
        return Err(Invalid::new("a monitor column has the wrong length"));
    }
    let at = |column: &[[u8; FIXED_BYTES]], row: usize| {
        u64::from_le_bytes(column[row.min(column.len() - 1)])
    };
    let (high, low) = halves(monitor);
    let is_own = |row: &usize| at(lows, *row) == low && at(highs, *row) == high;
    Ok((0..count).filter(is_own).collect())
}

/// The encoded values of `rows`. A single value applies to all rows, and is kept.
fn select<'a>(
    mut values: impl Iterator<Item = &'a [u8]> + Clone,
    rows: &[usize],
) -> Result<Vec<u8>, Invalid> {
    if values.clone().nth(1).is_none() {
        return Ok(values.flatten().copied().collect());
    }
    let too_short = || Invalid::new("a result column is too short");
    let (mut selected, mut next) = (Vec::new(), 0_usize);
    for &row in rows {
        selected.extend_from_slice(values.nth(row - next).ok_or_else(too_short)?);
        next = row + 1;
    }
    Ok(selected)
}

/// Replaces a row number with its position in `rows`. Returns whether it has one.
fn renumber(index: &mut u32, rows: &[usize]) -> bool {
    let Ok(position) = rows.binary_search(&(*index as usize)) else {
        return false;
    };
    *index = position as u32;
    true
}

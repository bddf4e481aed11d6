//! Storage encoding of hourly response time summaries.
//!
//! One summary per monitor, region and hour is kept for more than a year. To save space, a
//! monitor's regions share a record, and a sketch bucket usually takes one byte.

use vigilmon_common::name::Region;
use vigilmon_common::response_times::{PhaseSum, Sketch, Summary};

use super::{Invalid, frame, pb, region, unframe};

/// Encodes one monitor's summaries of an hour, by region.
pub(crate) fn encode<'a>(regions: impl Iterator<Item = (&'a Region, &'a Summary)>) -> Vec<u8> {
    let regions = regions.map(|(region, summary)| message(region, summary));
    frame(&pb::Summaries {
        regions: regions.collect(),
    })
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Vec<(Region, Summary)>, Invalid> {
    let record: pb::Summaries = unframe(bytes)?;
    record.regions.into_iter().map(summary).collect()
}

fn message(region: &Region, summary: &Summary) -> pb::Summary {
    let phases = [
        summary.dns,
        summary.connect,
        summary.tls,
        summary.first_byte,
        summary.transfer,
    ];
    pb::Summary {
        region: region.to_string(),
        up: summary.up,
        degraded: summary.degraded,
        down: summary.down,
        inconclusive: summary.inconclusive,
        took: buckets_column(&summary.duration),
        phase_checks: phases.iter().map(|phase| phase.checks).collect(),
        phase_us: phases.iter().map(|phase| phase.micros).collect(),
    }
}

fn summary(m: pb::Summary) -> Result<(Region, Summary), Invalid> {
    let phases = |at: usize| PhaseSum {
        checks: m.phase_checks.get(at).copied().unwrap_or_default(),
        micros: m.phase_us.get(at).copied().unwrap_or_default(),
    };
    let summary = Summary {
        up: m.up,
        degraded: m.degraded,
        down: m.down,
        inconclusive: m.inconclusive,
        duration: sketch(&m.took)?,
        dns: phases(0),
        connect: phases(1),
        tls: phases(2),
        first_byte: phases(3),
        transfer: phases(4),
    };
    Ok((region(&m.region)?, summary))
}

fn buckets_column(sketch: &Sketch) -> Vec<u64> {
    let mut column = Vec::with_capacity(sketch.buckets().len() + 8);
    let mut next = 0;
    for &(bucket, count) in sketch.buckets() {
        if bucket > next {
            column.push(u64::from(bucket - next) << 1 | 1);
        }
        column.push(u64::from(count) << 1);
        next = bucket + 1;
    }
    column
}

fn sketch(column: &[u64]) -> Result<Sketch, Invalid> {
    let refused = || Invalid::new("a latency histogram has an invalid bucket");
    let mut buckets = Vec::with_capacity(column.len());
    let mut next = 0_u64;
    for number in column {
        if number & 1 == 1 {
            next = next.saturating_add(number >> 1);
            continue;
        }
        let bucket = u16::try_from(next).map_err(|_| refused())?;
        let count = u32::try_from(number >> 1).map_err(|_| refused())?;
        buckets.push((bucket, count));
        next += 1;
    }
    Sketch::new(buckets).map_err(Invalid::new)
}

//! A mergeable histogram of durations with logarithmic buckets.
//!
//! This is a DDSketch (Masson, Rim and Lee, 2019) with 32 linearly interpolated buckets per power
//! of two. The relative error of a percentile is at most 1/64, even after merging. The usual
//! library needs a kilobyte per sketch and does not expose its buckets, whereas an hour of checks
//! has about 30 buckets that are stored in a byte each.

use std::time::Duration;

use super::micros;

/// Each power of two has `2^BITS` buckets.
const BITS: u32 = 5;
/// The bucket of the longest duration.
const LAST: u16 = ((u64::BITS - BITS) << BITS) as u16 + (1 << BITS) - 1;

/// A sparse histogram for estimating percentiles.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Sketch {
    /// The index and count of each non-empty bucket, in ascending order.
    buckets: Vec<(u16, u32)>,
}

/// A bucket is out of order, empty or out of range.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("invalid sketch bucket: {0}")]
pub struct InvalidSketch(pub u16);

impl Sketch {
    /// Restores a sketch from the output of [`Self::buckets`].
    ///
    /// # Errors
    /// A bucket is invalid.
    pub fn new(buckets: Vec<(u16, u32)>) -> Result<Self, InvalidSketch> {
        let mut next = 0;
        for &(bucket, count) in &buckets {
            if bucket < next || bucket > LAST || count == 0 {
                return Err(InvalidSketch(bucket));
            }
            next = bucket + 1;
        }
        Ok(Self { buckets })
    }

    /// The index and count of each non-empty bucket, in ascending order.
    #[must_use]
    pub fn buckets(&self) -> &[(u16, u32)] {
        &self.buckets
    }

    pub fn add(&mut self, span: Duration) {
        self.put(bucket_of(micros(span)), 1);
    }

    pub fn merge(&mut self, other: &Self) {
        for &(bucket, count) in &other.buckets {
            self.put(bucket, count);
        }
    }

    fn put(&mut self, bucket: u16, count: u32) {
        match self.buckets.binary_search_by_key(&bucket, |(at, _)| *at) {
            Ok(at) => self.buckets[at].1 = self.buckets[at].1.saturating_add(count),
            Err(at) => self.buckets.insert(at, (bucket, count)),
        }
    }

    #[must_use]
    pub fn count(&self) -> u64 {
        self.buckets
            .iter()
            .map(|(_, count)| u64::from(*count))
            .sum()
    }

    /// The nearest-rank percentile, or `None` if the sketch is empty.
    #[must_use]
    pub fn percentile(&self, percent: u64) -> Option<Duration> {
        let rank = (self.count() * percent).div_ceil(100).max(1);
        let mut seen = 0;
        let found = self.buckets.iter().find(|(_, count)| {
            seen += u64::from(*count);
            seen >= rank
        });
        found.map(|(bucket, _)| Duration::from_micros(middle_of(*bucket)))
    }
}

/// The bucket index of a duration. Values below 64 µs are exact.
fn bucket_of(micros: u64) -> u16 {
    let shift = micros.max(1).ilog2().saturating_sub(BITS);
    let bucket = (u64::from(shift) << BITS) + (micros >> shift);
    u16::try_from(bucket).unwrap_or(LAST)
}

/// The middle of a bucket, in microseconds.
fn middle_of(bucket: u16) -> u64 {
    let bucket = u64::from(bucket);
    let shift = (bucket >> BITS).saturating_sub(1);
    let first = (bucket - (shift << BITS)) << shift;
    first + (1 << shift) / 2
}

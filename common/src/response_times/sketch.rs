//! How durations are spread, in buckets whose width grows with the duration.
//!
//! This is a DDSketch (Masson, Rim and Lee, 2019) with linearly interpolated buckets: 32 for each power
//! of two. A percentile is off by 1/64 of itself at most, however many sketches were merged. It is
//! written here because the usual library keeps a kilobyte for each sketch and does not show its buckets,
//! while an hour of checks has some thirty of them that are stored in a byte each.

use std::time::Duration;

use super::micros;

/// Each power of two has two to the power of this many buckets.
const BITS: u32 = 5;
/// The bucket of the longest duration.
const LAST: u16 = ((u64::BITS - BITS) << BITS) as u16 + (1 << BITS) - 1;

/// See the module.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Sketch {
    /// Buckets that are not empty, in ascending order, and how many durations each has.
    buckets: Vec<(u16, u32)>,
}

/// Buckets that no sketch has: out of order, empty, or beyond the longest duration.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("invalid sketch bucket: {0}")]
pub struct InvalidSketch(pub u16);

impl Sketch {
    /// Of its buckets, as [`Self::buckets`] gives them.
    ///
    /// # Errors
    /// They are no buckets of a sketch.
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

    /// The buckets that are not empty, in ascending order, and how many durations each has.
    #[must_use]
    pub fn buckets(&self) -> &[(u16, u32)] {
        &self.buckets
    }

    /// Adds a duration.
    pub fn add(&mut self, span: Duration) {
        self.put(bucket_of(micros(span)), 1);
    }

    /// Adds all durations of another sketch.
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

    /// How many durations there are.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.buckets
            .iter()
            .map(|(_, count)| u64::from(*count))
            .sum()
    }

    /// The shortest duration that so many of a hundred do not exceed; `None` without any.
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

/// The bucket of a duration in microseconds; below 64 each has its own.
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

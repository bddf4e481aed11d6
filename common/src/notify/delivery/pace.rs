//! Paces notifications to channels that people read.
//!
//! An initial burst is sent immediately and starts a storm, during which pending notifications are
//! sent as periodic digests. The state is not stored, so a restart allows another burst.

use std::time::Duration;

use vigilmon_model::time::Time;

/// The number of notifications within [`SHORT_GAP`] that are sent immediately.
pub(super) const BURST: usize = 5;
/// The digest interval during the first [`LONG_GAP`] of a storm.
const SHORT_GAP: Duration = Duration::from_secs(10);
/// The later digest interval. Must be well below [`super::COPY_AFTER`], or waiting would trigger
/// the fallback.
pub(super) const LONG_GAP: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) enum Pace {
    /// The send times within the last [`SHORT_GAP`].
    Immediate(Vec<Time>),
    Grouping {
        since: Time,
        next: Time,
    },
}

impl Default for Pace {
    fn default() -> Self {
        Self::Immediate(Vec::new())
    }
}

impl Pace {
    /// The earliest time of the next digest, during a storm.
    pub(super) const fn next_digest(&self) -> Option<Time> {
        match self {
            Self::Immediate(_) => None,
            Self::Grouping { next, .. } => Some(*next),
        }
    }

    /// Records a notification and its number of entries. A single-entry notification ends a storm.
    pub(super) fn sent(&mut self, entries: usize, now: Time) {
        match self {
            Self::Grouping { since, next } if entries > 1 => {
                let is_young = now < *since + LONG_GAP;
                *next = now + if is_young { SHORT_GAP } else { LONG_GAP };
            }
            Self::Grouping { .. } => *self = Self::Immediate(vec![now]),
            Self::Immediate(recent) => {
                recent.retain(|at| now < *at + SHORT_GAP);
                recent.push(now);
                if recent.len() >= BURST {
                    *self = Self::Grouping {
                        since: now,
                        next: now + SHORT_GAP,
                    };
                }
            }
        }
    }

    /// Holds further messages for a digest that is due after [`LONG_GAP`].
    pub(super) fn slow_down(&mut self, now: Time) {
        let since = match self {
            Self::Immediate(_) => now,
            Self::Grouping { since, .. } => *since,
        };
        let next = now + LONG_GAP;
        *self = Self::Grouping { since, next };
    }

    /// Makes the next digest due now.
    pub(super) fn release(&mut self, now: Time) {
        if let Self::Grouping { next, .. } = self {
            *next = now.min(*next);
        }
    }

    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let shift = |at: &mut Time| *at = at.moved(by_millis);
        match self {
            Self::Immediate(recent) => recent.iter_mut().for_each(shift),
            Self::Grouping { since, next } => [since, next].into_iter().for_each(shift),
        }
    }
}

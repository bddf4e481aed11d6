//! How often a channel that people read gets a message.
//!
//! A burst goes out at once. It begins a storm, in which everything that waits goes out together at
//! fixed times. The pace is not stored: a restart allows one more burst.

use std::time::Duration;

use crate::time::Time;

/// So many messages within [`SHORT_GAP`] go at once.
const BURST: usize = 5;
/// Between digests in the first [`LONG_GAP`] of a storm.
const SHORT_GAP: Duration = Duration::from_secs(10);
/// Between later digests. Well below [`super::COPY_AFTER`], or waiting would set off the fallback.
pub(super) const LONG_GAP: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) enum Pace {
    /// When the messages of the last [`SHORT_GAP`] left.
    Calm(Vec<Time>),
    Storm {
        since: Time,
        next: Time,
    },
}

impl Default for Pace {
    fn default() -> Self {
        Self::Calm(Vec::new())
    }
}

impl Pace {
    /// When the next digest may leave, in a storm.
    pub(super) const fn next_digest(&self) -> Option<Time> {
        match self {
            Self::Calm(_) => None,
            Self::Storm { next, .. } => Some(*next),
        }
    }

    /// A message with so many rows leaves. One that had nothing to take along ends a storm.
    pub(super) fn sent(&mut self, rows: usize, now: Time) {
        match self {
            Self::Storm { since, next } if rows > 1 => {
                let is_young = now < *since + LONG_GAP;
                *next = now + if is_young { SHORT_GAP } else { LONG_GAP };
            }
            Self::Storm { .. } => *self = Self::Calm(vec![now]),
            Self::Calm(recent) => {
                recent.retain(|at| now < *at + SHORT_GAP);
                recent.push(now);
                if recent.len() >= BURST {
                    *self = Self::Storm {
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
            Self::Calm(_) => now,
            Self::Storm { since, .. } => *since,
        };
        let next = now + LONG_GAP;
        *self = Self::Storm { since, next };
    }

    pub(super) fn clock_set(&mut self, by_millis: i64) {
        let shift = |at: &mut Time| *at = at.moved(by_millis);
        match self {
            Self::Calm(recent) => recent.iter_mut().for_each(shift),
            Self::Storm { since, next } => [since, next].into_iter().for_each(shift),
        }
    }
}

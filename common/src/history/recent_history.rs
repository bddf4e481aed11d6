//! The recent history of a monitor: the worst state in each of its last [`SEGMENTS`] check intervals.
//!
//! A history has two inputs. The monitor's current state lasts until it is replaced, so a check that
//! slips into the next interval leaves no gap. A single result raises only the segment in which it
//! started, so a failure that never became a vote is still visible.
//!
//! Nothing here is stored. [`RecentHistory::backfill`] derives the time before a start from the uptime log.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::name::Region;
use vigilmon_model::time::Time;

use crate::uptime::Span;

#[cfg(test)]
mod tests;

/// The number of segments in a history.
pub const SEGMENTS: usize = 30;
/// Longer reasons are truncated to this many bytes.
const REASON_MAX: usize = 160;
/// A segment keeps this many different reasons. Further regions are listed without one.
const REASONS_PER_SEGMENT: usize = 3;

/// The state of a monitor in one interval. If several apply, the last in this order is kept.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub enum SegmentState {
    /// Too few regions reported, or the coordinator was not running.
    #[default]
    NoData,
    /// Checks were suspended.
    Paused,
    /// No check failed.
    Up,
    /// A check passed with a warning, such as a slow response.
    Degraded,
    /// A check failed, but no quorum confirmed an outage.
    Failing,
    /// A global incident was open.
    Down,
}

impl SegmentState {
    const fn is_failure(self) -> bool {
        matches!(self, Self::Failing | Self::Down)
    }
}

/// Why the checks of one region failed or were degraded.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Cause {
    pub region: Region,
    /// `None` if the segment has too many different reasons.
    pub reason: Option<Arc<str>>,
}

/// One check interval of a history.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Segment {
    pub span: Span,
    /// The worst state in the interval.
    pub state: SegmentState,
    /// The last response time in the interval. `None` while down.
    pub response_time: Option<Duration>,
    /// The regions that caused the state, sorted.
    pub causes: Causes,
}

/// The causes of a state. Equal lists share one allocation, and an empty list has none.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Causes(Option<Arc<[Cause]>>);

impl Causes {
    /// One cause per region, sorted by region.
    #[must_use]
    pub fn as_slice(&self) -> &[Cause] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Sets the reason of a region.
    pub fn set(&mut self, region: &Region, reason: &str) {
        self.insert(region, Some(&truncate(reason, REASON_MAX)));
    }

    fn insert(&mut self, region: &Region, reason: Option<&str>) {
        let known = self.as_slice();
        let is_same = |cause: &Cause| cause.region == *region && cause.reason.as_deref() == reason;
        if known.iter().any(is_same) {
            return;
        }
        let mut causes = known.to_vec();
        causes.retain(|cause| cause.region != *region);
        let mut reasons: Vec<&Arc<str>> = causes.iter().flat_map(|it| &it.reason).collect();
        reasons.sort_unstable();
        reasons.dedup();
        let reason = reason.and_then(|text| {
            let shared = reasons.iter().find(|other| other.as_ref() == text);
            let new = || (reasons.len() < REASONS_PER_SEGMENT).then(|| Arc::from(text));
            shared.map(|other| Arc::clone(other)).or_else(new)
        });
        let index = causes.partition_point(|cause| cause.region < *region);
        let region = region.clone();
        causes.insert(index, Cause { region, reason });
        self.0 = Some(causes.into());
    }

    fn merge(&mut self, newer: &Self) {
        if self.0.is_none() {
            self.clone_from(newer);
            return;
        }
        for cause in newer.as_slice() {
            self.insert(&cause.region, cause.reason.as_deref());
        }
    }
}

/// Shortens a reason to at most `max` bytes, including an ellipsis.
#[must_use]
pub fn truncate(reason: &str, max: usize) -> Cow<'_, str> {
    vigilmon_model::text::truncate(reason, max)
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[repr(C, packed)] // 5 bytes instead of 8, for each segment of each monitor.
struct Slot {
    state: SegmentState,
    /// The response time. It saturates at 71 minutes; zero means none.
    micros: u32,
}

/// The last segments of one monitor, and its current state.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RecentHistory {
    interval: Duration,
    /// The start of the last slot, a multiple of the interval.
    newest: Time,
    /// When recording began.
    since: Time,
    /// Oldest first.
    slots: [Slot; SEGMENTS],
    /// Parallel to `slots`. Allocated only while a slot has causes.
    causes: Option<Box<[Causes; SEGMENTS]>>,
    current: SegmentState,
    current_causes: Causes,
}

impl RecentHistory {
    /// An empty history that records from `now` on.
    #[must_use]
    pub fn new(interval: Duration, now: Time) -> Self {
        Self {
            interval,
            newest: now.floor(interval),
            since: now,
            slots: [Slot::default(); SEGMENTS],
            causes: None,
            current: SegmentState::NoData,
            current_causes: Causes::default(),
        }
    }

    /// Sets the state that applies from `now` until the next call.
    pub fn set_current(&mut self, state: SegmentState, causes: Causes, now: Time) {
        self.advance(now);
        self.raise(SEGMENTS - 1, state, &causes);
        self.current = state;
        if self.current_causes != causes {
            self.current_causes = causes;
        }
    }

    /// Adds a check to the segment in which it started. A check older than all segments is ignored.
    pub fn record(
        &mut self,
        started: Time,
        state: SegmentState,
        causes: &Causes,
        response_time: Option<Duration>,
        now: Time,
    ) {
        self.advance(now);
        let age = self.intervals_between(started.floor(self.interval), self.newest);
        let Some(index) = (SEGMENTS - 1).checked_sub(age) else {
            return;
        };
        self.raise(index, state, causes);
        if let Some(time) = response_time {
            self.slots[index].micros = u32::try_from(time.as_micros()).unwrap_or(u32::MAX).max(1);
        }
    }

    /// Changes the length of the segments.
    ///
    /// Segments are merged into longer ones. They cannot be split, because that would stretch one failed
    /// check over many intervals, so with a shorter interval the past is left to [`Self::backfill`].
    pub fn set_interval(&mut self, interval: Duration, now: Time) {
        if interval == self.interval {
            return;
        }
        let mut changed = Self::new(interval, now);
        if interval > self.interval {
            let segments = self.segments(now);
            changed.since = self.since.max(segments[0].span.from);
            for it in segments {
                changed.record(it.span.from, it.state, &it.causes, it.response_time, now);
            }
        }
        changed.set_current(self.current, self.current_causes.clone(), now);
        *self = changed;
    }

    /// Moves all segments with a step of the wall clock (backward if negative).
    pub fn clock_set(&mut self, by_millis: i64) {
        let Self {
            interval,
            newest,
            since,
            slots: _,
            causes: _,
            current: _,
            current_causes: _,
        } = self;
        *newest = newest.moved(by_millis).floor(*interval);
        *since = since.moved(by_millis);
    }

    /// Fills in the time before recording began. `state_in` returns the state in a span of that time.
    pub fn backfill(
        &mut self,
        now: Time,
        mut state_in: impl FnMut(Span) -> (SegmentState, Causes),
    ) {
        self.advance(now);
        for index in 0..SEGMENTS {
            let Span { from, to } = self.span(index);
            if from >= self.since {
                return;
            }
            let to = to.min(self.since);
            let (state, causes) = state_in(Span { from, to });
            self.raise(index, state, &causes);
        }
    }

    /// The part of the segments at `now` that needs [`Self::backfill`].
    #[must_use]
    pub fn unrecorded(&self, now: Time) -> Option<Span> {
        let from = now.floor(self.interval).max(self.newest) - self.length_of(SEGMENTS - 1);
        let to = self.since;
        (from < to).then_some(Span { from, to })
    }

    /// All [`SEGMENTS`] segments, oldest first. The last one is still in progress.
    #[must_use]
    pub fn segments(&self, now: Time) -> Vec<Segment> {
        let mut history = self.clone();
        history.advance(now);
        let segment = |(index, slot): (usize, &Slot)| Segment {
            span: history.span(index),
            state: slot.state,
            response_time: (slot.micros > 0 && slot.state != SegmentState::Down)
                .then(|| Duration::from_micros(slot.micros.into())),
            causes: (history.causes.as_ref()).map_or_default(|it| it[index].clone()),
        };
        history.slots.iter().enumerate().map(segment).collect()
    }

    fn span(&self, index: usize) -> Span {
        let from = self.newest - self.length_of(SEGMENTS - 1 - index);
        let to = from + self.interval;
        Span { from, to }
    }

    fn length_of(&self, segments: usize) -> Duration {
        self.interval * u32::try_from(segments).unwrap_or(u32::MAX)
    }

    fn intervals_between(&self, from: Time, to: Time) -> usize {
        let count = to.since(from).as_millis() / self.interval.as_millis().max(1);
        usize::try_from(count).unwrap_or(usize::MAX)
    }

    /// Appends the segments up to `now`, in the current state.
    fn advance(&mut self, now: Time) {
        if now < self.newest + self.interval {
            return;
        }
        let added = self.intervals_between(self.newest, now).min(SEGMENTS);
        self.newest = now.floor(self.interval);
        let kept = SEGMENTS - added;
        self.slots.rotate_left(added);
        self.slots[kept..].fill(Slot {
            state: self.current,
            micros: 0,
        });
        if self.causes.is_some() || self.current_causes.0.is_some() {
            let causes = self.causes.get_or_insert_default();
            causes.rotate_left(added);
            causes[kept..].fill(self.current_causes.clone());
            self.causes
                .take_if(|causes| causes.iter().all(|it| it.0.is_none()));
        }
    }

    fn raise(&mut self, index: usize, state: SegmentState, causes: &Causes) {
        let before = self.slots[index].state;
        self.slots[index].state = before.max(state);
        let is_same_kind = state == before || (state.is_failure() && before.is_failure());
        if is_same_kind {
            if causes.0.is_some() {
                self.causes.get_or_insert_default()[index].merge(causes);
            }
        } else if state > before && (causes.0.is_some() || self.causes.is_some()) {
            self.causes.get_or_insert_default()[index].clone_from(causes);
        }
    }
}

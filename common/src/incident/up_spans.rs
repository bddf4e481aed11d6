//! Tracks the periods in which a monitor was up while flapping kept its incident open.

use std::time::Duration;

use vigilmon_model::time::Time;

/// Above this limit, the two closest spans are merged, preserving their total duration.
const SPANS_MAX: usize = 256;

/// The periods in which a flapping monitor was up during an incident.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct UpSpans {
    /// The start and end of each completed span, in order.
    pub ended: Vec<(Time, Time)>,
    /// The start of the current span, if the monitor is up.
    pub since: Option<Time>,
}

impl UpSpans {
    #[must_use]
    pub const fn is_up(&self) -> bool {
        self.since.is_some()
    }

    pub(crate) fn begin(&mut self, at: Time) {
        self.since = Some(self.ended.last().map_or(at, |&(_, to)| at.max(to)));
    }

    /// Like [`Self::end`], but always leaves a span, whose end is the only record of the new failure.
    pub(crate) fn relapse(&mut self, at: Time) {
        self.end(self.since.map_or(at, |since| at.max(since.moved(1))));
    }

    pub(crate) fn end(&mut self, at: Time) {
        let spans = &mut self.ended;
        spans.extend(
            self.since
                .take()
                .filter(|&from| from < at)
                .map(|from| (from, at)),
        );
        // The last span is exempt, because its end dates the current failure.
        if spans.len() > SPANS_MAX
            && let Some(later) =
                (1..spans.len() - 1).min_by_key(|&i| spans[i].0.since(spans[i - 1].1))
        {
            let (from, to) = spans.remove(later);
            spans[later - 1].1 = spans[later - 1].1 + to.since(from);
        }
    }

    /// Removes what lies in the future after the clock was set back to `now`.
    pub(super) fn forget_after(&mut self, now: Time) {
        self.ended.retain(|&(_, to)| to <= now);
        self.since = self.since.map(|since| since.min(now));
    }

    fn all(&self) -> impl Iterator<Item = (Time, Time)> {
        let last = self.since.map(|from| (from, Time::FAR_FUTURE));
        self.ended.iter().copied().chain(last)
    }

    /// The total duration before `end`, or `None` if there are no spans.
    pub(crate) fn total(&self, end: Time) -> Option<Duration> {
        self.all()
            .map(|(from, to)| to.min(end).since(from))
            .reduce(|a, b| a + b)
    }

    /// Subtracts the up spans from a period. A period without an end is ongoing.
    pub(crate) fn cut_from(
        &self,
        (mut from, to): (Time, Option<Time>),
    ) -> Vec<(Time, Option<Time>)> {
        let end = to.unwrap_or(Time::FAR_FUTURE);
        let mut left = Vec::new();
        for (up, down) in self.all().take_while(|&(up, _)| up < end) {
            if from < up {
                left.push((from, Some(up)));
            }
            if down >= end {
                return left;
            }
            from = from.max(down);
        }
        left.push((from, to));
        left
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endless_flapping_is_bounded_and_its_downtime_stays_exact() {
        let at = Time::from_secs;
        let mut spans = UpSpans::default();
        for round in 0..1000 {
            spans.begin(at(round * 10 + 1 + round % 2));
            spans.end(at(round * 10 + 10));
        }
        assert_eq!(spans.ended.len(), SPANS_MAX);
        assert_eq!(spans.total(at(10_000)), Some(Duration::from_secs(8500)));
        let down = spans.cut_from((at(0), Some(at(10_000)))).into_iter();
        let down: Duration = down.map(|(from, to)| to.unwrap().since(from)).sum();
        assert_eq!(down, Duration::from_secs(1500));
    }
}

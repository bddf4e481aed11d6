//! Time intervals and interval sets, with millisecond precision.

use std::time::Duration;

use vigilmon_model::time::Time;

/// The half-open interval `from..to`.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Span {
    pub from: Time,
    pub to: Time,
}

impl Span {
    /// Zero if `to` is before `from`.
    #[must_use]
    pub fn length(self) -> Duration {
        self.to.since(self.from)
    }

    pub(crate) fn clipped(self, window: Self) -> Self {
        Self {
            from: self.from.max(window.from),
            to: self.to.min(window.to),
        }
    }
}

/// An interval set: sorted spans that neither overlap nor touch.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Spans(Vec<Span>);

impl Spans {
    /// Inserts a span, merging it with overlapping and adjacent ones.
    pub fn add(&mut self, mut span: Span) {
        if span.to <= span.from {
            return;
        }
        let first = self.0.partition_point(|existing| existing.to < span.from);
        let end = self.0.partition_point(|existing| existing.from <= span.to);
        for existing in &self.0[first..end] {
            span.from = span.from.min(existing.from);
            span.to = span.to.max(existing.to);
        }
        if self.0.is_empty() {
            // Most monitors have only one span: the time before their first check.
            self.0.reserve_exact(1);
        }
        self.0.splice(first..end, [span]);
    }

    /// The intersection with `window`.
    pub fn within(&self, window: Span) -> impl Iterator<Item = Span> {
        let first = self
            .0
            .partition_point(|existing| existing.to <= window.from);
        let rest = self.0[first..].iter();
        let overlapping = rest.take_while(move |existing| existing.from < window.to);
        overlapping.map(move |existing| existing.clipped(window))
    }

    /// All spans, in order.
    pub fn iter(&self) -> impl Iterator<Item = Span> {
        self.0.iter().copied()
    }

    /// The parts of `window` that the set does not cover.
    pub fn gaps(&self, window: Span) -> impl Iterator<Item = Span> {
        let end = Span {
            from: window.to,
            to: window.to,
        };
        let mut from = window.from;
        let gaps = self.within(window).chain([end]).map(move |covered| Span {
            from: std::mem::replace(&mut from, covered.to),
            to: covered.from,
        });
        gaps.filter(|gap| gap.from < gap.to)
    }

    #[must_use]
    pub fn length(&self) -> Duration {
        self.0.iter().copied().map(Span::length).sum()
    }

    /// The length of the intersection with `window`.
    #[must_use]
    pub fn covered(&self, window: Span) -> Duration {
        self.within(window).map(Span::length).sum()
    }

    /// The span that contains `time` or ends at it.
    #[must_use]
    pub fn at(&self, time: Time) -> Option<Span> {
        let index = self.0.partition_point(|existing| existing.to < time);
        self.0
            .get(index)
            .copied()
            .filter(|existing| existing.from <= time)
    }

    pub fn forget_before(&mut self, time: Time) {
        let past = self.0.partition_point(|existing| existing.to <= time);
        self.0.drain(..past);
        if let Some(first) = self.0.first_mut() {
            first.from = first.from.max(time);
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Extend<Span> for Spans {
    fn extend<I: IntoIterator<Item = Span>>(&mut self, spans: I) {
        spans.into_iter().for_each(|span| self.add(span));
    }
}

impl FromIterator<Span> for Spans {
    fn from_iter<I: IntoIterator<Item = Span>>(spans: I) -> Self {
        let mut all: Vec<Span> = spans.into_iter().filter(|it| it.from < it.to).collect();
        // The stable sort merges sorted runs in linear time.
        all.sort();
        all.dedup_by(|later, earlier| {
            let touches = later.from <= earlier.to;
            if touches {
                earlier.to = earlier.to.max(later.to);
            }
            touches
        });
        Self(all)
    }
}

impl IntoIterator for Spans {
    type Item = Span;
    type IntoIter = std::vec::IntoIter<Span>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn span(from: i64, to: i64) -> Span {
        Span {
            from: Time::from_millis(from),
            to: Time::from_millis(to),
        }
    }

    #[test]
    fn adjacent_spans_are_merged() {
        let mut spans = Spans::default();
        for (from, to) in [(10, 20), (40, 50), (20, 30), (5, 5), (9, 3)] {
            spans.add(span(from, to));
        }
        assert_eq!(spans.0, [span(10, 30), span(40, 50)]);
        assert_eq!(spans.at(Time::from_millis(30)), Some(span(10, 30)));
        assert_eq!(spans.at(Time::from_millis(31)), None);
    }

    proptest! {
        #[test]
        fn the_set_is_the_union_of_the_added_spans(
            added in proptest::collection::vec((0_i64..60, 0_i64..60), 0..12),
            (from, to) in (0_i64..60, 0_i64..60),
            forgotten in 0_i64..60,
        ) {
            let mut spans = Spans::default();
            for &(from, to) in &added {
                spans.add(span(from, to));
            }
            let collected: Spans = added.iter().map(|&(from, to)| span(from, to)).collect();
            prop_assert_eq!(&collected, &spans);
            let holds = |at: &i64| added.iter().any(|(from, to)| (*from..*to).contains(at));
            let millis = |span: Duration| usize::try_from(span.as_millis()).unwrap();
            prop_assert_eq!(millis(spans.covered(span(from, to))), (from..to).filter(holds).count());
            prop_assert!(spans.0.windows(2).all(|pair| pair[0].to < pair[1].from), "{:?}", spans);
            spans.forget_before(Time::from_millis(forgotten));
            let left = millis(spans.covered(span(0, 60)));
            prop_assert_eq!(left, (forgotten..60).filter(holds).count());
        }
    }
}

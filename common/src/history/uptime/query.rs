//! Calculates uptime and lists outages from an [`UptimeLog`].

use std::borrow::Cow;
use std::collections::HashMap;
use std::time::Duration;

use vigilmon_model::id::{IncidentId, MonitorId};
use vigilmon_model::time::Time;

use super::jump::JUMP_MIN;
use super::{
    CountedOutage, DAY, Daily, Evaluable, MARK_EVERY, Outage, OutagePeriod, Span, Spans, Timeline,
    Uptime, UptimeLog, UptimeMark,
};

pub(super) mod components;
pub(super) mod members;

/// A new monitor gets its first status only after it is stored. If it cannot be evaluated within this
/// time of its creation, the gap does not count as observed, which would report 100% uptime.
const CREATION_MAX: Duration = Duration::from_secs(1);

/// An [`UptimeLog`] as of a moment.
pub struct UptimeAt<'a> {
    log: &'a UptimeLog,
    ran: Cow<'a, Spans>,
    now: Time,
    maintenance: Option<&'a dyn Fn(MonitorId) -> Spans>,
}

impl<'a> UptimeAt<'a> {
    pub(super) const fn new(log: &'a UptimeLog, ran: Cow<'a, Spans>, now: Time) -> Self {
        Self {
            log,
            ran,
            now,
            maintenance: None,
        }
    }

    /// Excludes the maintenance of each monitor and heartbeat from its observed time and its outages.
    #[must_use]
    pub fn excluding(self, maintenance: &'a dyn Fn(MonitorId) -> Spans) -> Self {
        Self {
            maintenance: Some(maintenance),
            ..self
        }
    }

    /// The uptime of a monitor or heartbeat in each span, given its current evaluation state. Spans
    /// are clipped to the time between `created` and now.
    pub fn of<const N: usize>(
        &self,
        id: MonitorId,
        created: Time,
        evaluation: Evaluable,
        spans: [Span; N],
    ) -> [Uptime; N] {
        let view = self.monitor_view(id, created, evaluation);
        spans.map(|span| view.measure(&self.ran, span))
    }

    /// The outages that [`Self::of`] counts in a span, oldest first. They add up to its downtime.
    #[must_use]
    pub fn counted_outages(
        &self,
        id: MonitorId,
        created: Time,
        evaluation: Evaluable,
        span: Span,
    ) -> Vec<CountedOutage> {
        let view = self.monitor_view(id, created, evaluation);
        let span = view.clip_to_lifetime(span);
        let mut down: HashMap<IncidentId, Duration> = HashMap::new();
        // Time in which two incidents overlap counts once, for the earlier one.
        let mut counted = Spans::default();
        for (incident, period) in view.spans().filter(|(_, it)| overlaps(*it, span)) {
            let period = period.clipped(span);
            let ran = counted.gaps(period).flat_map(|it| self.ran.within(it));
            let observed = ran.map(|it| it.length() - view.unevaluated.covered(it));
            *down.entry(incident).or_default() += observed.sum::<Duration>();
            counted.add(period);
        }
        let outages = view.outages(span).into_iter().rev();
        outages
            .map(|outage| CountedOutage {
                from: outage.from,
                monitor: id,
                to: outage.to,
                down: down.get(&outage.incident).copied().unwrap_or_default(),
            })
            .collect()
    }

    /// When a monitor or heartbeat was up, down or unobserved within a window.
    #[must_use]
    pub fn timeline(
        &self,
        id: MonitorId,
        created: Time,
        evaluation: Evaluable,
        window: Span,
    ) -> Timeline {
        let view = self.monitor_view(id, created, evaluation);
        let window = view.clip_to_lifetime(window);
        let mut ran = Spans::default();
        self.ran.within(window).for_each(|span| ran.add(span));
        let outages = view.spans().filter(|(_, span)| overlaps(*span, window));
        Timeline {
            ran,
            outages: outages.collect(),
            unevaluated: view.unevaluated,
        }
    }

    fn monitor_view(&self, id: MonitorId, created: Time, evaluation: Evaluable) -> MonitorView {
        let now = self.now;
        // The clock was ahead at the creation, or is behind now. Outages must count in either case.
        let created = if created > now + JUMP_MIN {
            Time::EPOCH
        } else {
            created
        };
        let history = self.log.histories.get(&id);
        let mut unevaluated = history
            .map(|history| history.unevaluated.clone())
            .unwrap_or_default();
        let since = history.and_then(|history| history.unevaluated_since);
        let open = since.map(|from| Span { from, to: now });
        let change = self.log.change(id, evaluation, now);
        let change = change.map(|UptimeMark { from, to, .. }| Span {
            from,
            to: to.unwrap_or(now),
        });
        let current = change.or(open);
        current.into_iter().for_each(|span| unevaluated.add(span));
        if let Some(UptimeMark {
            from, to: Some(to), ..
        }) = self.log.unmarked_before_jump(id, evaluation)
        {
            unevaluated.add(Span { from, to });
        }
        let creation = Span {
            from: created,
            to: created + CREATION_MAX,
        };
        let first = unevaluated.within(creation).next();
        // In the millisecond of the first status, the current span is still empty.
        if let Some(first) = first.or(current.filter(|span| span.from < creation.to)) {
            unevaluated.add(Span {
                from: created,
                to: first.to,
            });
        }
        let maintenance = self.maintenance.map(|of| of(id)).unwrap_or_default();
        let mut periods = Vec::new();
        for (from, incident, to) in history.into_iter().flat_map(|it| it.outages.iter()) {
            if from > now && to.is_some() {
                // Recorded while the clock was ahead.
                continue;
            }
            let period = OutagePeriod {
                incident,
                number: 0,
                from,
                to,
                is_interrupted: false,
            };
            periods.extend(outside_maintenance(period, &maintenance, now));
        }
        periods.dedup_by(|later, earlier| {
            let is_one = self.is_split_by_downtime(earlier, later, &maintenance);
            if is_one {
                (earlier.to, earlier.is_interrupted) = (later.to, later.is_interrupted);
            }
            is_one
        });
        MonitorView {
            now,
            created,
            unevaluated: unevaluated.into_iter().chain(maintenance.iter()).collect(),
            maintenance,
            down: periods.iter().map(|it| span_of(it, now)).collect(),
            periods,
        }
    }

    /// Whether only a downtime of the coordinator separates two periods. They are shown as one,
    /// because nothing recovered in between.
    fn is_split_by_downtime(
        &self,
        earlier: &OutagePeriod,
        later: &OutagePeriod,
        maintenance: &Spans,
    ) -> bool {
        let to = later.from;
        earlier.incident == later.incident
            && earlier.to.is_some_and(|from| {
                let gap = Span { from, to };
                from < to
                    && [from, to].iter().all(|at| at.floor(MARK_EVERY) == *at)
                    && self.ran.covered(gap).is_zero()
                    && maintenance.covered(gap).is_zero()
            })
    }
}

/// These UTC days, including today so far.
fn last_days(now: Time, days: u32) -> Span {
    Span {
        from: now.floor(DAY) - DAY * days.saturating_sub(1),
        to: now,
    }
}

fn span_of(period: &OutagePeriod, now: Time) -> Span {
    Span {
        from: period.from,
        to: period.to.unwrap_or(now),
    }
}

/// The parts of an outage period that are not in a maintenance window.
fn outside_maintenance(
    period: OutagePeriod,
    maintenance: &Spans,
    now: Time,
) -> impl Iterator<Item = OutagePeriod> {
    // An ongoing period includes the current millisecond, and an instantaneous one its own.
    let end = period.to.unwrap_or(now.moved(1));
    let whole = Span {
        from: period.from,
        to: end.max(period.from.moved(1)),
    };
    maintenance.gaps(whole).map(move |part| {
        let is_interrupted = part.to < whole.to;
        OutagePeriod {
            from: part.from,
            to: is_interrupted.then_some(part.to).or(period.to),
            is_interrupted,
            ..period
        }
    })
}

/// A monitor's or heartbeat's history as of the query time.
struct MonitorView {
    now: Time,
    created: Time,
    /// Includes `maintenance`.
    unevaluated: Spans,
    maintenance: Spans,
    down: Spans,
    /// Oldest first, and not yet numbered.
    periods: Vec<OutagePeriod>,
}

impl MonitorView {
    fn daily(&self, ran: &Spans, days: u32) -> Daily {
        let today = self.now.floor(DAY);
        let day = |back: u32| Span {
            from: today - DAY * back,
            to: today - DAY * back + DAY,
        };
        let whole = last_days(self.now, days);
        Daily {
            whole: self.measure(ran, whole),
            days: (0..days)
                .rev()
                .map(|back| self.measure(ran, day(back)))
                .collect(),
            outages: self.outages(whole),
        }
    }

    /// `ran` is when the engine ran.
    fn measure(&self, ran: &Spans, span: Span) -> Uptime {
        let span = self.clip_to_lifetime(span);
        let count = count(self.spans(), span);
        Uptime::measure(
            span,
            ran,
            &self.unevaluated,
            &self.maintenance,
            &self.down,
            count,
        )
    }

    /// Clips a span to the time between the monitor's creation and now.
    fn clip_to_lifetime(&self, span: Span) -> Span {
        let to = span.to.min(self.now);
        let from = span.from.max(self.created).min(to);
        Span { from, to }
    }

    /// The outage periods with their incidents.
    fn spans(&self) -> impl Iterator<Item = (IncidentId, Span)> {
        let periods = self.periods.iter();
        periods.map(|period| (period.incident, span_of(period, self.now)))
    }

    /// The outage periods that overlap a span, oldest first.
    fn periods(&self, span: Span) -> Vec<OutagePeriod> {
        let mut counts: HashMap<IncidentId, usize> = HashMap::new();
        let numbered = self.periods.iter().map(|period| {
            let number = counts.entry(period.incident).or_default();
            *number += 1;
            OutagePeriod {
                number: *number,
                ..*period
            }
        });
        numbered
            .filter(|period| period.to.is_none_or(|to| to >= span.from))
            .collect()
    }

    /// The outages that overlap a span, newest first.
    fn outages(&self, span: Span) -> Vec<Outage> {
        let span = self.clip_to_lifetime(span);
        let mut incidents: HashMap<IncidentId, (Time, Option<Time>, Spans)> = HashMap::new();
        for period in &self.periods {
            let (incident, from, to) = (period.incident, period.from, period.to);
            let one = span_of(period, self.now);
            if !overlaps(one, span) {
                continue;
            }
            let (start, end, down) =
                incidents
                    .entry(incident)
                    .or_insert((from, to, Spans::default()));
            *start = from.min(*start);
            *end = end.zip(to).map(|(end, to)| end.max(to));
            down.add(one);
        }
        let outage = |(incident, (from, to, down)): (_, (_, _, Spans))| Outage {
            incident,
            from,
            to,
            down: down.length(),
        };
        let mut outages: Vec<Outage> = incidents.into_iter().map(outage).collect();
        outages.sort_by_key(|one| std::cmp::Reverse((one.from, one.incident)));
        outages
    }
}

/// The number of distinct incidents that were global within a span.
fn count(outages: impl Iterator<Item = (IncidentId, Span)>, span: Span) -> usize {
    let overlapping = outages.filter(|(_, one)| overlaps(*one, span));
    let mut incidents: Vec<IncidentId> = overlapping.map(|(incident, _)| incident).collect();
    incidents.sort_unstable();
    incidents.dedup();
    incidents.len()
}

/// Also true for a zero-length outage within the span.
fn overlaps(outage: Span, span: Span) -> bool {
    outage.from < span.to && (outage.to > span.from || outage.from >= span.from)
}

//! The log of marks and outages in memory: made of what is stored, and asked for figures.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use super::{
    DAY, Daily, IN_MEMORY, MARK_EVERY, Mark, Marked, Outage, OutagePeriod, RUNNING_MAX, Span,
    Spans, Timeline, Uptime, outages,
};
use crate::id::{IncidentId, MonitorId};
use crate::incident::{Incident, Subject};
use crate::time::Time;

/// A new monitor gets its first status only after it is stored. If it cannot be evaluated within this
/// time of its creation, the gap does not count as observed, which would report 100% uptime.
const CREATION_MAX: Duration = Duration::from_secs(1);

/// See the module.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct UptimeLog {
    /// When the engine ran.
    ran: Spans,
    pub(super) past: HashMap<MonitorId, Past>,
    /// When a minute was last marked since the start.
    last: Option<Time>,
}

/// What is known of a monitor or heartbeat.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Past {
    unjudged: Spans,
    /// Since when it cannot be judged.
    unjudged_since: Option<Time>,
    /// Their ends, by their begins: those of a site that goes up and down all the time are many.
    outages: BTreeMap<(Time, IncidentId), Option<Time>>,
}

/// Whether a monitor or heartbeat can be judged now.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Judged {
    /// It can.
    Yes,
    /// It cannot, since then.
    NotSince(Time),
}

impl UptimeLog {
    /// Takes a mark that is stored. Taken twice it changes nothing.
    pub fn take(&mut self, mark: &Mark) {
        let Mark { what, from, to } = *mark;
        let span = to.map(|to| Span { from, to });
        match what {
            Marked::Running => span.into_iter().for_each(|span| self.ran.add(span)),
            Marked::Unjudged(id) => {
                let past = self.past.entry(id).or_default();
                match span {
                    None => past.unjudged_since = Some(from),
                    Some(span) => {
                        past.unjudged.add(span);
                        past.unjudged_since = past.unjudged_since.filter(|since| *since != from);
                    }
                }
            }
            Marked::Down(id, incident) => {
                let past = self.past.entry(id).or_default();
                past.outages.insert((from, incident), to);
            }
        }
    }

    /// An incident stands so now.
    pub fn incident(&mut self, incident: &Incident) {
        let Subject::Monitor(facts) = &incident.subject else {
            return;
        };
        if let Some(past) = self.past.get_mut(&facts.id) {
            past.outages.retain(|(_, id), _| *id != incident.id);
        }
        for outage in outages(incident) {
            self.take(&outage);
        }
    }

    /// What the present minute adds: to be stored, and then given to [`Self::marked`]. `all` has
    /// every monitor and heartbeat that exists.
    #[must_use]
    pub fn marks(&self, all: &HashMap<MonitorId, Judged>, now: Time) -> Vec<Mark> {
        let mut marks = vec![self.running(minute(now))];
        marks.extend(
            all.iter()
                .filter_map(|(id, judged)| self.change(*id, *judged, now)),
        );
        let gone = self.past.keys().filter(|id| !all.contains_key(id));
        marks.extend(gone.filter_map(|id| self.change(*id, Judged::Yes, now)));
        marks
    }

    /// The marks to store at shutdown: the end of each unevaluated period that ended after the
    /// last mark.
    #[must_use]
    pub fn closing_marks(&self, all: &HashMap<MonitorId, Judged>) -> Vec<Mark> {
        let Some(last) = self.last else {
            return Vec::new();
        };
        let evaluated = all.iter().filter(|(_, judged)| **judged == Judged::Yes);
        evaluated
            .filter_map(|(id, judged)| self.change(*id, *judged, last))
            .collect()
    }

    /// What [`Self::marks`] gave is stored. What is gone, or older than is asked for, is forgotten.
    pub fn marked(&mut self, marks: &[Mark], all: &HashMap<MonitorId, Judged>, now: Time) {
        for mark in marks {
            self.take(mark);
        }
        self.last = Some(now);
        let oldest = now - IN_MEMORY;
        self.ran.forget_before(oldest);
        self.past.retain(|id, past| {
            past.unjudged.forget_before(oldest);
            past.outages.retain(|_, to| to.is_none_or(|to| to > oldest));
            // What is new may have gone down while the marks were stored.
            let is_known = all.contains_key(id) || past.outages.values().any(Option::is_none);
            is_known && !past.is_empty()
        });
    }

    /// The mark of an hour with this minute in it.
    fn running(&self, minute: Time) -> Mark {
        let mut ran = Span {
            from: minute,
            to: minute + MARK_EVERY,
        };
        if let Some(before) = self.ran.at(minute) {
            let hour = minute.floor(RUNNING_MAX);
            ran.from = before.from.max(hour);
            ran.to = before.to.min(hour + RUNNING_MAX).max(ran.to);
        }
        Mark {
            what: Marked::Running,
            from: ran.from,
            to: Some(ran.to),
        }
    }

    /// What is to be marked of a monitor or heartbeat that stands so: that it cannot be judged any
    /// more, or can be again.
    fn change(&self, id: MonitorId, judged: Judged, now: Time) -> Option<Mark> {
        let known = self.past.get(&id).and_then(|past| past.unjudged_since);
        let (from, to) = match (known, judged) {
            (Some(since), Judged::Yes) => {
                // At some time since the last mark; what was down right then must not be missed.
                let last = self.last.filter(|last| *last <= now).unwrap_or(now);
                (since, Some(last.max(since)))
            }
            (None, Judged::NotSince(since)) => {
                // At the last mark it could be judged, or was not there.
                let last = self.last.unwrap_or(since);
                (since.max(last).min(now), None)
            }
            (Some(_), Judged::NotSince(_)) | (None, Judged::Yes) => return None,
        };
        let what = Marked::Unjudged(id);
        Some(Mark { what, from, to })
    }

    /// The same with marks from further back.
    #[must_use]
    pub fn with(&self, older: &[Mark]) -> Self {
        let mut log = self.clone();
        older.iter().for_each(|mark| log.take(mark));
        log
    }

    /// To be asked for figures as of now.
    #[must_use]
    pub fn at(&self, now: Time) -> UptimeAt<'_> {
        let mut ran = Cow::Borrowed(&self.ran);
        let present = minute(now);
        // A minute begins a moment before it is marked.
        if self.last.is_some_and(|last| next_mark(last) == present) {
            ran.to_mut().add(Span {
                from: present,
                to: present + MARK_EVERY,
            });
        }
        UptimeAt {
            log: self,
            ran,
            now,
        }
    }
}

impl Past {
    fn is_empty(&self) -> bool {
        self.unjudged.is_empty() && self.unjudged_since.is_none() && self.outages.is_empty()
    }
}

/// An [`UptimeLog`] as of a moment.
pub struct UptimeAt<'a> {
    log: &'a UptimeLog,
    ran: Cow<'a, Spans>,
    now: Time,
}

impl UptimeAt<'_> {
    /// The figures of a monitor or heartbeat that exists since `created` and stands so now, one for
    /// each of the spans. A span that began earlier begins with it, since nothing was promised of it
    /// before; and none goes beyond now.
    pub fn of<const N: usize>(
        &self,
        id: MonitorId,
        created: Time,
        judged: Judged,
        spans: [Span; N],
    ) -> [Uptime; N] {
        let known = self.known(id, created, judged);
        spans.map(|span| known.measure(span))
    }

    /// How it fared on each of the last so many days, as [`Self::of`] has it; the last one is today.
    #[must_use]
    pub fn daily(&self, id: MonitorId, created: Time, judged: Judged, days: u32) -> Daily {
        let known = self.known(id, created, judged);
        let today = self.now.floor(DAY);
        let day = |back: u32| Span {
            from: today - DAY * back,
            to: today - DAY * back + DAY,
        };
        let whole = Span {
            from: day(days.saturating_sub(1)).from,
            to: self.now,
        };
        Daily {
            whole: known.measure(whole),
            days: (0..days)
                .rev()
                .map(|back| known.measure(day(back)))
                .collect(),
            outages: known.outages(whole),
            periods: known.periods(whole),
        }
    }

    /// When a monitor or heartbeat was up, down or unobserved within a window.
    #[must_use]
    pub fn timeline(&self, id: MonitorId, created: Time, judged: Judged, window: Span) -> Timeline {
        let known = self.known(id, created, judged);
        let window = known.promised(window);
        let mut ran = Spans::default();
        self.ran.within(window).for_each(|span| ran.add(span));
        let outages = known.spans().filter(|(_, span)| is_met(*span, window));
        Timeline {
            ran,
            outages: outages.collect(),
            unjudged: known.unjudged,
        }
    }

    fn known(&self, id: MonitorId, created: Time, judged: Judged) -> Known<'_> {
        let now = self.now;
        let past = self.log.past.get(&id);
        let mut unjudged = past.map(|past| past.unjudged.clone()).unwrap_or_default();
        let since = past.and_then(|past| past.unjudged_since);
        let open = since.map(|from| Span { from, to: now });
        let change = self.log.change(id, judged, now);
        let change = change.map(|Mark { from, to, .. }| Span {
            from,
            to: to.unwrap_or(now),
        });
        let current = change.or(open);
        current.into_iter().for_each(|span| unjudged.add(span));
        let creation = Span {
            from: created,
            to: created + CREATION_MAX,
        };
        let first = unjudged.within(creation).next();
        // In the millisecond of the first status, the current span is still empty.
        if let Some(first) = first.or(current.filter(|span| span.from < creation.to)) {
            unjudged.add(Span {
                from: created,
                to: first.to,
            });
        }
        let mut down = Spans::default();
        let outages = past.into_iter().flat_map(|past| &past.outages);
        outages.for_each(|(&(from, _), to)| {
            let to = to.unwrap_or(now);
            down.add(Span { from, to });
        });
        Known {
            at: self,
            created,
            past,
            unjudged,
            down,
        }
    }
}

/// What is known of a monitor or heartbeat as of a moment.
struct Known<'a> {
    at: &'a UptimeAt<'a>,
    created: Time,
    past: Option<&'a Past>,
    unjudged: Spans,
    down: Spans,
}

impl Known<'_> {
    fn measure(&self, span: Span) -> Uptime {
        let span = self.promised(span);
        let count = count(self.spans(), span);
        Uptime::measure(span, &self.at.ran, &self.unjudged, &self.down, count)
    }

    /// What of a span anything can be said of.
    fn promised(&self, span: Span) -> Span {
        let to = span.to.min(self.at.now);
        let from = span.from.max(self.created).min(to);
        Span { from, to }
    }

    /// When it was down, and by which incident.
    fn spans(&self) -> impl Iterator<Item = (IncidentId, Span)> {
        let now = self.at.now;
        let outages = self.past.into_iter().flat_map(|past| &past.outages);
        outages.map(move |(&(from, incident), to)| {
            let to = to.unwrap_or(now);
            (incident, Span { from, to })
        })
    }

    /// The outage periods that overlap a span, oldest first.
    fn periods(&self, span: Span) -> Vec<OutagePeriod> {
        let mut counts: HashMap<IncidentId, usize> = HashMap::new();
        let all = self.past.into_iter().flat_map(|past| &past.outages);
        let numbered = all.map(|(&(from, incident), &to)| {
            let number = counts.entry(incident).or_default();
            *number += 1;
            OutagePeriod {
                incident,
                number: *number,
                from,
                to,
            }
        });
        numbered
            .filter(|period| period.to.is_none_or(|to| to >= span.from))
            .collect()
    }

    /// The outages that met a span, the newest first.
    fn outages(&self, span: Span) -> Vec<Outage> {
        let span = self.promised(span);
        let mut incidents: HashMap<IncidentId, (Time, Option<Time>, Spans)> = HashMap::new();
        for (&(from, incident), &to) in self.past.into_iter().flat_map(|past| &past.outages) {
            let one = Span {
                from,
                to: to.unwrap_or(self.at.now),
            };
            if !is_met(one, span) {
                continue;
            }
            let (begin, end, down) =
                incidents
                    .entry(incident)
                    .or_insert((from, to, Spans::default()));
            *begin = from.min(*begin);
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

/// How many incidents were global in a span: one that narrowed and widened again is one.
fn count(outages: impl Iterator<Item = (IncidentId, Span)>, span: Span) -> usize {
    let met = outages.filter(|(_, one)| is_met(*one, span));
    let mut incidents: Vec<IncidentId> = met.map(|(incident, _)| incident).collect();
    incidents.sort_unstable();
    incidents.dedup();
    incidents.len()
}

/// Whether an outage was in a span, also one that was over at once.
fn is_met(outage: Span, span: Span) -> bool {
    outage.from < span.to && (outage.to > span.from || outage.from >= span.from)
}

/// When the next minute is to be marked.
#[must_use]
pub fn next_mark(now: Time) -> Time {
    minute(now) + MARK_EVERY
}

/// How long to wait after the mark for the time `marked` was stored.
///
/// Storing can finish in the next minute, which is then due immediately. The wait is at most a minute,
/// even if the clock was set back.
#[must_use]
pub fn until_next_mark(marked: Time, now: Time) -> Duration {
    next_mark(marked.min(now)).since(now)
}

fn minute(time: Time) -> Time {
    time.floor(MARK_EVERY)
}

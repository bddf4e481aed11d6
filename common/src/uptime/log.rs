//! The log of marks and outages in memory: made of what is stored, and asked for figures.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use super::{IN_MEMORY, MARK_EVERY, Mark, Marked, RUNNING_MAX, Span, Spans, UptimeAt, outages};
use crate::id::{IncidentId, MonitorId};
use crate::incident::{Incident, Subject};
use crate::time::Time;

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
    pub(super) unjudged: Spans,
    /// Since when it cannot be judged.
    pub(super) unjudged_since: Option<Time>,
    /// Their ends, by their begins: those of a site that goes up and down all the time are many.
    pub(super) outages: BTreeMap<(Time, IncidentId), Option<Time>>,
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
    pub(super) fn change(&self, id: MonitorId, judged: Judged, now: Time) -> Option<Mark> {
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

    /// A copy that contains only these monitors and heartbeats.
    #[must_use]
    pub fn excerpt(&self, ids: &[MonitorId]) -> Self {
        let past = |id: &MonitorId| Some((*id, self.past.get(id)?.clone()));
        Self {
            ran: self.ran.clone(),
            past: ids.iter().filter_map(past).collect(),
            last: self.last,
        }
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
        UptimeAt::new(self, ran, now)
    }
}

impl Past {
    fn is_empty(&self) -> bool {
        self.unjudged.is_empty() && self.unjudged_since.is_none() && self.outages.is_empty()
    }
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

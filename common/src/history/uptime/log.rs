//! The in-memory uptime log, built from stored marks and incidents. It also computes each minute's
//! new marks.

use std::borrow::Cow;
use std::collections::HashMap;
use std::time::Duration;

use vigilmon_model::id::MonitorId;
use vigilmon_model::time::Time;

use super::jump::{ClockJump, JUMP_MIN, is_jump};
use super::outage_list::OutageList;
use super::{
    DAY, IN_MEMORY, MARK_EVERY, MarkState, RUNNING_MAX, Span, Spans, UptimeAt, UptimeMark, outages,
};
use crate::incident::{Incident, Subject};

const MILLISECOND: Duration = Duration::from_millis(1);

/// When the engine ran, and when each monitor was down or could not be evaluated.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct UptimeLog {
    /// When the engine ran.
    ran: Spans,
    pub(super) histories: HashMap<MonitorId, MonitorHistory>,
    /// The time of the latest mark since startup.
    last: Option<Time>,
    /// The stored reading of the clock.
    clock_reading: Option<Time>,
    /// The latest jump since startup, until the next mark.
    jump: Option<ClockJump>,
}

/// The uptime history of one monitor or heartbeat.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct MonitorHistory {
    pub(super) unevaluated: Spans,
    /// The start of the ongoing unevaluated period.
    pub(super) unevaluated_since: Option<Time>,
    pub(super) outages: OutageList,
}

/// Whether a monitor or heartbeat can currently be evaluated.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Evaluable {
    Yes,
    /// Not evaluated since this time.
    NotSince(Time),
}

impl UptimeLog {
    /// Applies a stored mark. Idempotent.
    pub fn take(&mut self, mark: &UptimeMark) {
        let UptimeMark { state, from, to } = *mark;
        let span = to.map(|to| Span { from, to });
        match state {
            MarkState::Running => match span {
                Some(span) => self.ran.add(span),
                None => self.clock_reading = Some(from),
            },
            MarkState::Unevaluated(id) => {
                let history = self.histories.entry(id).or_default();
                match span {
                    None => history.unevaluated_since = Some(from),
                    Some(span) => {
                        history.unevaluated.add(span);
                        history.unevaluated_since =
                            history.unevaluated_since.filter(|since| *since != from);
                    }
                }
            }
            MarkState::Down(id, incident) => {
                let history = self.histories.entry(id).or_default();
                history.outages.insert(from, incident, to);
            }
        }
    }

    /// Replaces an incident's outages with those of its current state.
    pub fn incident(&mut self, incident: &Incident) {
        let Subject::Monitor(details) = &incident.subject else {
            return;
        };
        if let Some(history) = self.histories.get_mut(&details.id) {
            history.outages.remove(incident.id);
        }
        for outage in outages(incident) {
            self.take(&outage);
        }
    }

    /// The marks for the current minute. Store them, then pass them to [`Self::marked`]. `all` must
    /// contain every existing monitor and heartbeat.
    #[must_use]
    pub fn marks(&self, all: &HashMap<MonitorId, Evaluable>, now: Time) -> Vec<UptimeMark> {
        let mut marks = vec![self.running_mark(now)];
        marks.extend(
            all.iter()
                .filter_map(|(id, evaluation)| self.unmarked_before_jump(*id, *evaluation)),
        );
        marks.extend(
            all.iter()
                .filter_map(|(id, evaluation)| self.change(*id, *evaluation, now)),
        );
        let removed = self.histories.keys().filter(|id| !all.contains_key(id));
        marks.extend(removed.filter_map(|id| self.change(*id, Evaluable::Yes, now)));
        marks
    }

    /// Where the periods that the previous run left open end, if a jump follows.
    #[must_use]
    pub fn recorded_until(&self, now: Time) -> Option<Time> {
        self.previous_reading(now).map(next_mark)
    }

    /// The last reading of the clock before a start at `now`. Older formats do not store it. Their
    /// newest mark is used if it is in the future, unless recent marks show that `now` is plausible.
    fn previous_reading(&self, now: Time) -> Option<Time> {
        self.clock_reading.or_else(|| {
            let newest = self.ran.iter().last()?.to - MARK_EVERY;
            let (from, to) = (now - DAY, now);
            (newest > now && self.ran.covered(Span { from, to }).is_zero()).then_some(newest)
        })
    }

    /// The jump between the stored reading of the clock and a start at `now`, if any.
    #[must_use]
    pub fn jump_at_start(&self, now: Time) -> Option<ClockJump> {
        let last = self.previous_reading(now).filter(|it| is_jump(*it, now))?;
        Some(ClockJump {
            steady_since: self.ran.at(last).map_or(last, |ran| ran.from),
            from: next_mark(last),
            to: self.resumption(now),
        })
    }

    /// The marks that split every unevaluated period at a jump. Store them, then pass them to
    /// [`Self::jumped`]. A period does not continue if `all` shows that it is over.
    #[must_use]
    pub fn jump_marks(
        &self,
        all: &HashMap<MonitorId, Evaluable>,
        jump: ClockJump,
    ) -> Vec<UptimeMark> {
        let mut marks = Vec::new();
        for (id, history) in &self.histories {
            let Some(since) = history.unevaluated_since else {
                continue;
            };
            if self.last.is_some() && all.get(id) == Some(&Evaluable::Yes) {
                marks.extend(self.change(*id, Evaluable::Yes, jump.from));
                continue;
            }
            let state = MarkState::Unevaluated(*id);
            let mark = |from, to| UptimeMark { state, from, to };
            marks.extend([
                mark(since, Some(jump.from)),
                // The rest of that minute is marked as running. This is a mark of its own, because
                // the store identifies a mark by its end, which two jumps in one minute would share.
                mark(jump.from, Some(next_mark(jump.from - MILLISECOND))),
                mark(self.resumption(jump.to), None),
            ]);
        }
        // The same order in every run.
        marks.sort_by_key(|mark| mark.state);
        marks.push(UptimeMark::clock_reading(jump.to));
        marks
    }

    /// Applies the stored result of [`Self::jump_marks`].
    pub fn jumped(&mut self, marks: &[UptimeMark], jump: ClockJump) {
        marks.iter().for_each(|mark| self.take(mark));
        self.last = self.last.map(|_| jump.to);
        self.jump = Some(jump);
    }

    /// Where a period continues after a jump to `now`. The whole minute is about to be marked as
    /// running, so the period must cover it, unless it is recorded already.
    fn resumption(&self, now: Time) -> Time {
        let (from, to) = (minute(now), next_mark(now));
        if self.ran.covered(Span { from, to }).is_zero() {
            from
        } else {
            now
        }
    }

    /// The part before the last jump of an unevaluated period that began too late to be marked.
    pub(super) fn unmarked_before_jump(
        &self,
        id: MonitorId,
        evaluation: Evaluable,
    ) -> Option<UptimeMark> {
        let (jump, Evaluable::NotSince(from)) = (self.jump?, evaluation) else {
            return None;
        };
        let history = self.histories.get(&id);
        let is_marked = history.is_some_and(|it| it.unevaluated_since.is_some());
        let is_recent = (jump.from - JUMP_MIN..jump.from).contains(&from);
        (is_recent && !is_marked).then_some(UptimeMark {
            state: MarkState::Unevaluated(id),
            from,
            to: Some(jump.from),
        })
    }

    /// The marks to store at shutdown: the end of each unevaluated period that ended after the
    /// last mark.
    #[must_use]
    pub fn closing_marks(&self, all: &HashMap<MonitorId, Evaluable>) -> Vec<UptimeMark> {
        let Some(last) = self.last else {
            return Vec::new();
        };
        let evaluated = all
            .iter()
            .filter(|(_, evaluation)| **evaluation == Evaluable::Yes);
        evaluated
            .filter_map(|(id, evaluation)| self.change(*id, *evaluation, last))
            .collect()
    }

    /// Applies the stored result of [`Self::marks`], and prunes removed monitors and expired
    /// history.
    pub fn marked(&mut self, marks: &[UptimeMark], all: &HashMap<MonitorId, Evaluable>, now: Time) {
        self.advance(marks, now);
        let oldest = now - IN_MEMORY;
        self.histories.retain(|id, history| {
            history.unevaluated.forget_before(oldest);
            history.outages.forget_before(oldest);
            // A monitor may have been added and gone down while the marks were being stored.
            let is_down = || history.outages.iter().any(|(.., to)| to.is_none());
            let is_known = all.contains_key(id) || is_down();
            is_known && !history.is_empty()
        });
    }

    /// Like [`Self::marked`], but does not prune the histories of monitors.
    pub fn advance(&mut self, marks: &[UptimeMark], now: Time) {
        for mark in marks {
            self.take(mark);
        }
        self.last = Some(now);
        self.jump = None;
        self.ran.forget_before(now - IN_MEMORY);
    }

    /// The current hour's `Running` mark, extended to include the current minute. It is the only
    /// result of [`Self::marks`] if `all` has not changed since the last call.
    #[must_use]
    pub fn running_mark(&self, now: Time) -> UptimeMark {
        let minute = minute(now);
        let mut ran = Span {
            from: minute,
            to: minute + MARK_EVERY,
        };
        if let Some(before) = self.ran.at(minute) {
            let hour = minute.floor(RUNNING_MAX);
            ran.from = before.from.max(hour);
            ran.to = before.to.min(hour + RUNNING_MAX).max(ran.to);
        }
        UptimeMark {
            state: MarkState::Running,
            from: ran.from,
            to: Some(ran.to),
        }
    }

    /// The mark that starts or ends an unevaluated period, if the monitor's state has changed.
    pub(super) fn change(
        &self,
        id: MonitorId,
        evaluation: Evaluable,
        now: Time,
    ) -> Option<UptimeMark> {
        let history = self.histories.get(&id);
        let known = history.and_then(|history| history.unevaluated_since);
        let (from, to) = match (known, evaluation) {
            (Some(since), Evaluable::Yes) => {
                // Evaluation resumed after the last mark. Assume the earliest time, so that no
                // downtime is missed.
                let last = self.last.filter(|last| *last <= now).unwrap_or(now);
                // An outage counts from its first failure, also if it was confirmed much later.
                let outages = history.into_iter().flat_map(|it| it.outages.iter());
                // One that ended before the last mark belongs to a brief resumption between two marks.
                let outages = outages.filter(|(.., to)| to.is_none_or(|to| to >= last));
                let mut starts = outages.map(|(from, ..)| from);
                let start = starts.find(|from| (since..last).contains(from));
                (since, Some(start.unwrap_or(last.max(since))))
            }
            (None, Evaluable::NotSince(since)) => {
                // At the last mark, the monitor was evaluated or did not exist.
                // A stored status can be older than that, and date from another clock.
                let before_start = self.clock_reading.map(|at| at - JUMP_MIN);
                let last = self.last.or(self.jump.map(|it| it.to)).or(before_start);
                // The commit of a new monitor can have been in progress during the last mark.
                let may_be_new = history.is_none() && self.jump.is_none();
                let is_recent = |mark: Time| may_be_new && since > mark - MARK_EVERY;
                let last = last
                    .filter(|_| !self.last.is_some_and(is_recent))
                    .unwrap_or(since);
                (since.max(last).min(now), None)
            }
            (Some(_), Evaluable::NotSince(_)) | (None, Evaluable::Yes) => return None,
        };
        let state = MarkState::Unevaluated(id);
        Some(UptimeMark { state, from, to })
    }

    /// A copy that contains only these monitors and heartbeats.
    #[must_use]
    pub fn excerpt(&self, ids: &[MonitorId]) -> Self {
        let history = |id: &MonitorId| Some((*id, self.histories.get(id)?.clone()));
        Self {
            ran: self.ran.clone(),
            histories: ids.iter().filter_map(history).collect(),
            ..*self
        }
    }

    /// A copy that also includes older marks.
    #[must_use]
    pub fn with(&self, older: &[UptimeMark]) -> Self {
        let mut log = self.clone();
        older.iter().for_each(|mark| log.take(mark));
        log
    }

    /// A view for queries as of `now`.
    #[must_use]
    pub fn at(&self, now: Time) -> UptimeAt<'_> {
        let mut ran = Cow::Borrowed(&self.ran);
        let present = minute(now);
        // The current minute may not be marked yet.
        if self.last.is_some_and(|last| next_mark(last) == present) {
            ran.to_mut().add(Span {
                from: present,
                to: present + MARK_EVERY,
            });
        }
        UptimeAt::new(self, ran, now)
    }
}

impl MonitorHistory {
    fn is_empty(&self) -> bool {
        self.unevaluated.is_empty() && self.unevaluated_since.is_none() && self.outages.is_empty()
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

//! What an agent last knew of its monitors: enough to restore its votes after a restart of the
//! coordinator, whatever happened to the results on the way.

use std::collections::BTreeMap;

use super::compact_outcome::CompactOutcome;
use crate::id::MonitorId;
use crate::monitor::Meaning;
use crate::outcome::{Outcome, OutcomeKind, ReasonCode};
use crate::result::CheckResult;
use crate::time::Time;
use crate::vote::SummaryEntry;

/// The state of all votes of an agent.
#[derive(Debug, Default)]
pub(super) struct Summaries {
    known: BTreeMap<MonitorId, Known>,
}

#[derive(Debug)]
struct Known {
    meaning: Meaning,
    last: (OutcomeKind, Option<ReasonCode>),
    /// The number of consecutive Up results.
    ups: u16,
    newest: Option<Newest>,
}

/// How soon the coordinator needs a result.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Urgency {
    /// It differs from the previous result, or is a first result that is not Up.
    Changed,
    Repeated,
    /// It is Up, after so many Up results that it is not expected to change a vote.
    Steady,
}

/// The newest conclusive result and its run of like ones.
#[derive(Debug)]
struct Newest {
    outcome: CompactOutcome,
    started: Time,
    run_length: u32,
    run_started: Time,
    other_started: Option<Time>,
}

impl Summaries {
    /// Records a result.
    pub(super) fn note(&mut self, result: &CheckResult) -> Urgency {
        let said = (
            result.outcome.kind(),
            result.outcome.reason().map(|r| r.code),
        );
        let known = self.known.entry(result.monitor).or_insert(Known {
            meaning: result.meaning,
            last: (OutcomeKind::Up, None),
            ups: 0,
            newest: None,
        });
        if known.meaning != result.meaning {
            known.meaning = result.meaning;
            known.ups = 0;
            known.newest = None;
        }
        let changed = known.last != said;
        known.last = said;
        if result.outcome.is_conclusive() {
            known.count(result);
        }
        known.ups = match result.outcome {
            Outcome::Up => known.ups.saturating_add(1),
            Outcome::Degraded(_) | Outcome::Down(_) | Outcome::Inconclusive(_) => 0,
        };
        match changed {
            true => Urgency::Changed,
            false if known.is_steady() => Urgency::Steady,
            false => Urgency::Repeated,
        }
    }

    /// Monitors that are checked here no longer.
    pub(super) fn forget(&mut self, monitors: &[MonitorId]) {
        for monitor in monitors {
            self.known.remove(monitor);
        }
    }

    /// What is known of `monitors`, or of all when there are none.
    pub(super) fn entries(&self, monitors: &[MonitorId], now: Time) -> Vec<SummaryEntry> {
        if monitors.is_empty() {
            let all = self.known.iter();
            return all
                .filter_map(|(&id, known)| known.entry(id, now))
                .collect();
        }
        let asked = monitors.iter();
        asked
            .filter_map(|&id| self.known.get(&id)?.entry(id, now))
            .collect()
    }
}

impl Known {
    /// Leaving the degraded state takes two results. A recovery takes the monitor's `successes`, of
    /// which the agent knows only the maximum.
    fn is_steady(&self) -> bool {
        let has_failed = self
            .newest
            .as_ref()
            .is_some_and(|it| it.other_started.is_some());
        self.ups > if has_failed { u8::MAX.into() } else { 2 }
    }

    fn count(&mut self, result: &CheckResult) {
        let started = result.started;
        let Some(newest) = &mut self.newest else {
            self.newest = Some(Newest {
                outcome: CompactOutcome::new(result.outcome.clone()),
                started,
                run_length: 1,
                run_started: started,
                other_started: None,
            });
            return;
        };
        if started <= newest.started {
            return;
        }
        if newest.outcome.get().is_down() == result.outcome.is_down() {
            newest.run_length = newest.run_length.saturating_add(1);
        } else {
            newest.other_started = Some(newest.started);
            newest.run_length = 1;
            newest.run_started = started;
        }
        newest.started = started;
        newest.outcome = CompactOutcome::new(result.outcome.clone());
    }

    fn entry(&self, monitor: MonitorId, now: Time) -> Option<SummaryEntry> {
        let newest = self.newest.as_ref()?;
        Some(SummaryEntry {
            monitor,
            meaning: self.meaning,
            outcome: newest.outcome.get().clone(),
            age: now.since(newest.started),
            run_length: newest.run_length,
            run_age: now.since(newest.run_started),
            other_age: newest.other_started.map(|at| now.since(at)),
        })
    }
}

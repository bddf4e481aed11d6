//! Tracks each monitor's latest outcome and streak. These vote summaries restore the agent's votes
//! after a coordinator restart, even if results were lost.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use super::compact_outcome::CompactOutcome;
use crate::id::MonitorId;
use crate::monitor::CheckHash;
use crate::outcome::{Outcome, OutcomeKind, ReasonCode};
use crate::result::CheckResult;
use crate::time::Time;
use crate::vote::{ABSENCE_MIN, SummaryEntry};

/// With a long interval, an absence must also outlast the coordinator's vote window.
const ABSENCE_INTERVALS: u32 = 3;

/// The state of all votes of an agent.
#[derive(Debug, Default)]
pub(super) struct Summaries {
    by_monitor: BTreeMap<MonitorId, MonitorSummary>,
}

#[derive(Debug)]
struct MonitorSummary {
    check_hash: CheckHash,
    last: (OutcomeKind, Option<ReasonCode>),
    /// The number of consecutive Up results.
    ups: u16,
    newest: Option<Streak>,
}

/// How soon the coordinator needs a result.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Urgency {
    /// It differs from the previous result, or is a first result that is not Up. Results that report an
    /// overload do not count as a change.
    Changed,
    Repeated,
    /// It is Up, after so many Up results that it is not expected to change a vote.
    Steady,
}

/// The latest conclusive result, and its streak of failures or successes.
#[derive(Debug)]
struct Streak {
    outcome: CompactOutcome,
    started: Time,
    streak_length: u32,
    streak_started_at: Time,
    other_started: Option<Time>,
}

impl Summaries {
    pub(super) fn record(&mut self, result: &CheckResult) -> Urgency {
        let outcome = (
            result.outcome.kind(),
            result.outcome.reason().map(|r| r.code),
        );
        let summary = self
            .by_monitor
            .entry(result.monitor)
            .or_insert(MonitorSummary {
                check_hash: result.check_hash,
                last: (OutcomeKind::Up, None),
                ups: 0,
                newest: None,
            });
        if summary.check_hash != result.check_hash {
            summary.check_hash = result.check_hash;
            summary.ups = 0;
            summary.newest = None;
        }
        // An overloaded agent alternates between results and skipped or discarded checks, which change no
        // vote. Sending each immediately would use the CPU time that its checks need.
        let changed = outcome.1 != Some(ReasonCode::AgentOverload)
            && mem::replace(&mut summary.last, outcome) != outcome;
        if result.outcome.is_conclusive() {
            summary.extend_streak(result);
        }
        summary.ups = match result.outcome {
            Outcome::Up => summary.ups.saturating_add(1),
            Outcome::Degraded(_) | Outcome::Down(_) | Outcome::Inconclusive(_) => 0,
        };
        match changed {
            true => Urgency::Changed,
            false if summary.is_steady() => Urgency::Steady,
            false => Urgency::Repeated,
        }
    }

    /// Discards a failure streak that an absence has interrupted, such as a suspension of the machine. Call it
    /// before recording a result. The coordinator cannot see such a gap in a summary.
    pub(super) fn end_streak_after_absence(&mut self, result: &CheckResult, interval: Duration) {
        let absence = ABSENCE_MIN.max(interval * ABSENCE_INTERVALS);
        if result.outcome.is_down()
            && let Some(summary) = self.by_monitor.get_mut(&result.monitor)
        {
            summary
                .newest
                .take_if(|it| it.outcome.get().is_down() && result.started >= it.started + absence);
        }
    }

    /// Removes monitors that are no longer assigned.
    pub(super) fn forget(&mut self, monitors: &[MonitorId]) {
        for monitor in monitors {
            self.by_monitor.remove(monitor);
        }
    }

    /// The summaries of `monitors`, or of all monitors if it is empty.
    pub(super) fn entries(&self, monitors: &[MonitorId], now: Time) -> Vec<SummaryEntry> {
        if monitors.is_empty() {
            let all = self.by_monitor.iter();
            return all
                .filter_map(|(&id, summary)| summary.entry(id, now))
                .collect();
        }
        let requested = monitors.iter();
        requested
            .filter_map(|&id| self.by_monitor.get(&id)?.entry(id, now))
            .collect()
    }
}

impl MonitorSummary {
    /// Leaving the degraded state takes two results. A recovery takes the monitor's `successes`, of
    /// which the agent knows only the maximum.
    fn is_steady(&self) -> bool {
        let has_failed = self
            .newest
            .as_ref()
            .is_some_and(|it| it.other_started.is_some());
        self.ups > if has_failed { u8::MAX.into() } else { 2 }
    }

    fn extend_streak(&mut self, result: &CheckResult) {
        let started = result.started;
        let Some(newest) = &mut self.newest else {
            self.newest = Some(Streak {
                outcome: CompactOutcome::new(result.outcome.clone()),
                started,
                streak_length: 1,
                streak_started_at: started,
                other_started: None,
            });
            return;
        };
        if started <= newest.started {
            return;
        }
        if newest.outcome.get().is_down() == result.outcome.is_down() {
            newest.streak_length = newest.streak_length.saturating_add(1);
        } else {
            newest.other_started = Some(newest.started);
            newest.streak_length = 1;
            newest.streak_started_at = started;
        }
        newest.started = started;
        newest.outcome = CompactOutcome::new(result.outcome.clone());
    }

    fn entry(&self, monitor: MonitorId, now: Time) -> Option<SummaryEntry> {
        let newest = self.newest.as_ref()?;
        Some(SummaryEntry {
            monitor,
            check_hash: self.check_hash,
            outcome: newest.outcome.get().clone(),
            age: now.since(newest.started),
            streak_length: newest.streak_length,
            run_age: now.since(newest.streak_started_at),
            other_age: newest.other_started.map(|at| now.since(at)),
        })
    }
}

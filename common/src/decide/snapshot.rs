//! Keeps the votes that the open incident's region comparison is based on up to date.
//!
//! An incident opens before all regions have responded, so new failures and late responses are
//! recorded immediately. Any other change is recorded only once every region has confirmed it with
//! another check. Otherwise, each recovery would replace the comparison with its own last seconds,
//! in which regions disagree only because they check at different times.

use vigilmon_model::time::Time;

use super::MonitorState;
use super::voter::Streak;
use crate::incident::Snapshot;
use crate::incident::snapshot::{self, Cause, Sample};

/// A change that waits for confirmation.
#[derive(Clone, Debug)]
pub(super) struct PendingChange {
    causes: Vec<Cause>,
    since: Time,
}

impl PendingChange {
    pub(super) const fn time(&mut self) -> &mut Time {
        let Self { causes: _, since } = self;
        since
    }
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Change {
    None,
    Immediate,
    Unconfirmed,
}

impl MonitorState {
    pub(super) fn update_snapshot(&mut self, now: Time) {
        let pending = self.pending_change.take();
        let Some(incident) = self.incident().filter(|_| self.count.down > 0) else {
            return;
        };
        let snapshot = Snapshot {
            at: now,
            regions: self.region_votes(now),
        };
        let current = snapshot.votes().samples();
        let recorded = incident.failing_votes().map(|votes| votes.samples());
        let recorded = recorded.unwrap_or_default();
        let is_relevant = snapshot::disagree(&current) || snapshot::disagree(&recorded);
        // Votes that were restored after a restart have no traces, and must not replace any.
        let is_complete = recorded.iter().all(|before| {
            let after = current.iter().find(|it| it.region == before.region);
            before.agent.trace.is_none() || after.is_none_or(|it| !self.is_restored(it))
        });
        if !is_relevant || !is_complete || !current.iter().any(Sample::is_failing) {
            return;
        }
        let changes = current.iter().map(|sample| {
            let before = recorded.iter().find(|it| it.region == sample.region);
            self.change(before, sample, incident.started_at)
        });
        let change = changes.max().unwrap_or(Change::None);
        let has_lost_region = recorded
            .iter()
            .any(|before| current.iter().all(|it| it.region != before.region));
        if change == Change::None {
            return;
        }
        if change == Change::Unconfirmed || has_lost_region {
            let causes: Vec<Cause> = current.iter().map(|sample| sample.cause).collect();
            let pending = pending.filter(|pending| pending.causes == causes);
            let pending = pending.unwrap_or_else(|| Box::new(PendingChange { causes, since: now }));
            if current.iter().any(|it| it.started <= pending.since) {
                self.pending_change = Some(pending);
                return;
            }
        }
        if let Some(incident) = &mut self.durable.incidents.open {
            incident.latest.snapshot = Some(snapshot);
            // The first responses of all regions are committed immediately. Later changes can recur
            // for as long as the incident lasts.
            match now < incident.decided_at + self.rules.window() {
                true => self.unsaved = true,
                false => self.reason_changes.is_unsaved = true,
            }
            self.reason_changes.is_unpublished = true;
        }
    }

    fn change(&self, before: Option<&Sample<'_>>, current: &Sample<'_>, began: Time) -> Change {
        let is_first_report = match before {
            Some(before) if before.cause.matches(current.cause) => {
                return match before.agent.trace.is_none() && current.agent.trace.is_some() {
                    true => Change::Immediate,
                    false => Change::None,
                };
            }
            Some(before) if before.is_failing() => false,
            Some(_) | None if current.is_failing() => {
                current.agent.streak_length <= self.rules.failures
            }
            Some(_) | None => self
                .streak_of(current)
                .is_some_and(|streak| streak.last_opposite < Some(began)),
        };
        match is_first_report {
            true => Change::Immediate,
            false => Change::Unconfirmed,
        }
    }

    fn is_restored(&self, sample: &Sample<'_>) -> bool {
        self.streak_of(sample)
            .is_some_and(|it| it.duration.is_none())
    }

    fn streak_of(&self, sample: &Sample<'_>) -> Option<&Streak> {
        self.voters[self.voter_of(sample.agent.agent)?]
            .streak
            .as_ref()
    }
}

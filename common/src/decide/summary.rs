//! Restores votes from an agent's vote summary after a coordinator restart or a reconnect.
//!
//! A restored vote counts as reporting, but cannot open or resolve an incident until a live result
//! renews it. A new failure starts a confirmation round, which produces that result.
//! While an incident is open or a region is failing, a check is requested for every restored vote.

use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::time::Time;
use vigilmon_model::vote::SummaryEntry;

use super::voter::Vote;
use super::{Activity, Effect, MonitorState};

/// Transit time makes a summary's latest result appear slightly newer than it is.
const AGE_SLACK: Duration = Duration::from_secs(1);

impl MonitorState {
    pub(super) fn on_summary(
        &mut self,
        agent: AgentId,
        entry: &SummaryEntry,
        now: Time,
        effects: &mut Vec<Effect>,
    ) {
        let usable = self.activity == Activity::Active
            && entry.check_hash == self.check_hash
            && entry.outcome.is_conclusive();
        let Some(voter) = self.voter_of(agent).filter(|_| usable) else {
            return;
        };
        if self.voters[voter].region_index().is_none() {
            return;
        }
        let passed_age = match entry.outcome.is_down() {
            true => entry.other_age,
            false => Some(entry.age),
        };
        if let Some(age) = passed_age {
            self.note_pass(now - age);
        }
        let window = self.rules.window();
        let was_down = self.voters[voter].is_failing(now, window);
        if !self.is_known(voter, entry, now) {
            self.end_streak_after_absence(voter, &entry.outcome, now - entry.age);
            self.voters[voter].discard_missing_name(&entry.outcome);
            self.note_conclusive(voter, &entry.outcome);
            let presumed = self.presumed_vote(voter);
            self.voters[voter].restore(entry, now, &self.rules, presumed);
            self.last_checked_at = self.last_checked_at.max(Some(now - entry.age));
        } else if self.voters[voter].renewed {
            return;
        }
        let is_down = self.voters[voter].is_failing(now, window);
        // As with a live result, the first failure starts a round, even if the vote needs several.
        let streak = self.voters[voter].streak.as_ref();
        let has_failed = streak.is_some_and(|it| it.is_down() && now < it.started + window);
        let turned = (is_down || has_failed) && !was_down;
        if turned && !self.is_known_down() {
            self.confirm_failure(voter, now - entry.age, None, now, effects);
        }
        // If a region is failing, an incident may open before the next scheduled check, and
        // resolving it requires live votes.
        let needed = is_down || self.failing_since.is_some();
        if self.durable.incidents.open.is_some() || (needed && !turned) {
            self.request_renewal(voter, now, effects);
        }
        self.evaluate(now, effects);
    }

    /// Whether the summary adds nothing to the recorded results.
    fn is_known(&self, voter: usize, entry: &SummaryEntry, now: Time) -> bool {
        let (started, voter) = (now - entry.age, &self.voters[voter]);
        voter.streak.as_ref().is_some_and(|streak| {
            if streak.is_down() != entry.outcome.is_down() {
                return started <= streak.started;
            }
            // A replay has only the end of a streak, which may be too short for a Down vote.
            let completes_streak = streak.is_down()
                && voter.vote.is_none()
                && entry.streak_length >= self.rules.failures
                && started + AGE_SLACK >= streak.started;
            started <= streak.started + AGE_SLACK && !completes_streak
        })
    }

    /// The vote to assume if an agent's previous one is unknown: the vote that leaves the incident
    /// unchanged.
    pub(super) fn presumed_vote(&self, voter: usize) -> Vote {
        let region = &self.voters[voter].region;
        let incident = self.durable.incidents.open.as_ref();
        let affected_regions =
            incident.is_some_and(|i| i.affected_regions.binary_search(region).is_ok());
        if affected_regions {
            Vote::Down
        } else {
            Vote::Up
        }
    }
}

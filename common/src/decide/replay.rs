//! Replays stored results at startup, because a crash may have left them unevaluated.
//!
//! Earlier votes are missing, so evaluating after each result could find quorums that never
//! existed. The monitor is evaluated once, after the last result. These votes then decide nothing
//! until they are renewed.

use vigilmon_model::result::CheckResult;
use vigilmon_model::time::Time;

use super::voter::Vote;
use super::{Effect, MonitorState};

impl MonitorState {
    pub(super) fn replay(&mut self, result: &CheckResult, now: Time, effects: &mut Vec<Effect>) {
        // The clock was set back since. The result would hide the live results that precede its time.
        if result.started > now {
            return;
        }
        self.is_replaying = true;
        self.wake = Time::FAR_FUTURE;
        let without_vote = self
            .voter_of(result.agent)
            .filter(|&index| self.voters[index].vote.is_none());
        self.on_result(result, now, effects);
        // A single success during an outage is not a recovery if `successes` requires several.
        if let Some(index) = without_vote
            && self.presumed_vote(index) == Vote::Down
        {
            let voter = &mut self.voters[index];
            let has_recovered = self.durable.recovered.contains(&voter.region);
            if voter.vote == Some(Vote::Up) && self.rules.successes > 1 && !has_recovered {
                (voter.vote, voter.down_since, voter.renewed) =
                    (Some(Vote::Down), result.started, false);
            }
        }
    }

    pub(super) fn replayed(&mut self, now: Time, effects: &mut Vec<Effect>) {
        if std::mem::take(&mut self.is_replaying) {
            self.evaluate(now, effects);
            self.voters
                .iter_mut()
                .for_each(|voter| voter.renewed = false);
            self.evaluate(now, effects);
        }
    }
}

//! Manual actions: checks, and acknowledging, commenting on and resolving an open incident.
//!
//! Resolving is rejected while any region votes Down, because the incident would either reopen
//! immediately or leave the outage hidden. A forced resolution [mutes](super::mute) the failing regions.

use std::time::Duration;

use vigilmon_model::name::Region;
use vigilmon_model::outcome::OutcomeKind;
use vigilmon_model::time::Time;

use super::rounds::check_now;
use super::{Effect, MonitorState};
use crate::incident::{ActionKind, Author, Rejection, Resolution};

impl MonitorState {
    /// Requests checks that count as votes, from a region's agents that disagree with a manual check.
    pub fn reconcile(&mut self, region: &Region, seen: OutcomeKind, now: Time) -> Vec<Effect> {
        let nonce = self.next_nonce(now);
        let voters = self
            .voters
            .iter()
            .filter(|it| it.region == *region && it.is_available());
        let requests = voters.filter_map(|voter| {
            let latest = voter
                .streak
                .as_ref()
                .filter(|_| voter.counts(now, self.rules.window()));
            let count = match (latest.map(|streak| streak.kind), seen) {
                (_, OutcomeKind::Inconclusive) => return None,
                (Some(kind), _) if kind == seen => return None,
                // The result starts a round, which requests any further checks.
                (_, OutcomeKind::Down) => 1,
                (Some(OutcomeKind::Down), _) => self.rules.successes,
                (None, OutcomeKind::Up) => 1,
                // It takes two results to become degraded, or to stop being so.
                _ => 2,
            };
            Some(check_now(voter.agent, nonce, count, Duration::ZERO))
        });
        requests.collect()
    }

    pub(super) fn apply_action(
        &mut self,
        by: String,
        action: ActionKind,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        if let ActionKind::Resolve { force } = action {
            return self.resolve(by, force, now, effects);
        }
        let changed = self.durable.incidents.act(by, action, now);
        self.transition(changed.ok_or(Rejection::NotOpen)?, effects);
        Ok(())
    }

    fn resolve(
        &mut self,
        by: String,
        force: bool,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Rejection> {
        self.incident().ok_or(Rejection::NotOpen)?;
        let failing = self.count.down;
        if failing > 0 && !force {
            return Err(Rejection::StillDown {
                failing,
                assigned: self.rules.quorum.assigned(),
            });
        }
        // Also mute if no region is reporting: missing results are not a recovery.
        if force && !self.all_up() {
            self.mute();
        }
        // Resolving during the flap hold only skips the wait: the monitor has recovered.
        let has_recovered = self.all_up() && self.all_affected(|region| region.recovered);
        let (resolution, ended_at) = match has_recovered {
            true => (Resolution::Recovered, self.up_since(now)),
            false => (Resolution::Forced, now),
        };
        self.close(resolution, ended_at, Author::of(by, ""), now, effects);
        self.evaluate(now, effects);
        Ok(())
    }
}

//! Manual actions: checks, and acknowledging, commenting on and resolving an open incident.
//!
//! Closing is refused while any region votes Down, since the incident would come back at once, or
//! worse, would not. Forced, it closes and stays closed, also while nobody is heard: no incident
//! opens until the monitor was not Down once. A forced end of a *regional* incident keeps only
//! those regions from opening another one, each until it voted Up: that one region fails is known,
//! that the quorum fails would be news.

use std::time::Duration;

use super::rounds::check_now;
use super::{Effect, MonitorState};
use crate::incident::{ActionKind, Author, Refusal, Resolution, Scope};
use crate::name::Region;
use crate::outcome::OutcomeKind;
use crate::time::Time;

impl MonitorState {
    /// Requests checks that count as votes, from a region's agents that disagree with a manual check.
    #[doc(hidden)]
    pub fn reconcile(&mut self, region: &Region, seen: OutcomeKind, now: Time) -> Vec<Effect> {
        let nonce = self.next_nonce(now);
        let voters = self
            .voters
            .iter()
            .filter(|it| it.region == *region && it.can_be_asked());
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

    pub(super) fn act(
        &mut self,
        by: String,
        action: ActionKind,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if let ActionKind::Resolve { force } = action {
            return self.resolve(by, force, now, effects);
        }
        let changed = self.durable.incidents.act(by, action, now);
        self.transition(changed.ok_or(Refusal::NotOpen)?, effects);
        Ok(())
    }

    fn resolve(
        &mut self,
        by: String,
        force: bool,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let incident = self
            .durable
            .incidents
            .open
            .as_ref()
            .ok_or(Refusal::NotOpen)?;
        let failing = self.count.down;
        if failing > 0 && !force {
            return Err(Refusal::StillDown {
                failing,
                assigned: self.rules.quorum.assigned(),
            });
        }
        // Also where nobody is heard: what fails then is not over because nobody looked.
        if force && !self.all_up() {
            let named = |region: &_| incident.named.binary_search(region).is_ok();
            let unwell = self
                .regions
                .iter()
                .filter(|region| region.is_down() || (named(&region.name) && !region.recovered));
            self.durable.muted_regions = unwell.map(|region| region.name.clone()).collect();
            self.durable.muted_until_not_down =
                incident.scope == Scope::Global && !self.is_not_down();
        }
        // Resolving during the flap hold only skips the wait: the monitor has recovered.
        let is_well = self.all_up() && self.named_all(|region| region.recovered);
        let (resolution, ended_at) = match is_well {
            true => (Resolution::Recovered, self.up_since(now)),
            false => (Resolution::Forced, now),
        };
        self.close(resolution, ended_at, Author::of(by, ""), now, effects);
        self.judge(now, effects);
        Ok(())
    }
}

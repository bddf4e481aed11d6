//! Records when passes have ruled out the quorum of a global incident. Its earlier notifications and
//! acknowledgments do not cover a later failure, however few regions report.

use std::time::Duration;

use vigilmon_common::incident::{Incident, Scope};

use super::{LAG, Record};
use crate::simulation::Sim;
use crate::world::secs;

/// How long the passes must last.
const NARROW_AFTER: Duration = secs(60);

#[derive(Clone, Copy, Default)]
pub(super) struct Refutation {
    /// Since when the quorum has surely been ruled out.
    since: Option<Duration>,
    /// The latest time at which that had lasted long enough.
    ended_outage_at: Option<Duration>,
}

impl Record {
    /// Call this at least once per second.
    pub(super) fn record_refutations(&mut self, sim: &Sim) {
        let now = sim.now();
        for monitor in 0..self.monitors.len() {
            let open = self.monitors[monitor].open.as_ref();
            let applies = open.is_some_and(|it| it.scope == Scope::Global)
                && !self.ages_unknown
                && self.killed_at.len() == self.started_at.len();
            let voted_at = applies.then(|| self.votes(sim, monitor).surely_refuted_since());
            let refutation = &mut self.monitors[monitor].refutation;
            let observed_at = refutation.since.unwrap_or(now);
            refutation.since = voted_at.flatten().map(|at| at.max(observed_at));
            if refutation
                .since
                .is_some_and(|at| now > at + NARROW_AFTER + LAG)
            {
                refutation.ended_outage_at = Some(now);
            }
        }
    }

    /// Whether the outage that a monitor's open incident last reported has ended.
    pub(super) fn is_refuted(&self, monitor: usize, open: &Incident) -> bool {
        let reported_at = self.alerts[&open.id].scoped_at;
        let failed_at = reported_at.max(self.failure_committed_at(open));
        self.monitors[monitor].refutation.ended_outage_at > Some(failed_at)
    }
}

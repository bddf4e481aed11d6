//! A shard owner's part in dependencies: it verifies ancestors and dependents, keeps the holds of
//! open incidents current, and publishes the state of its monitors to the other owners.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_common::decide::{Effect, Input};
use vigilmon_common::id::MonitorId;
use vigilmon_common::notify::hold::Checks;
use vigilmon_common::notify::outbox::OutboxEntry;
use vigilmon_common::time::Time;

use super::{Budget, Owner};
use crate::engine::dependencies::{self, Changed, Verified};
use crate::engine::pending_commit::PendingCommit;

/// How many monitors are checked per [`RECHECK_INTERVAL`]. These checks bypass the budgets, and a
/// burst of thousands would overflow the queues of the agents.
const RECHECKS_MAX: usize = 50;
const RECHECK_INTERVAL: Duration = Duration::from_millis(100);

/// How a monitor is checked after its hold has ended.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Recheck {
    /// Until the results confirm or end its incident.
    Verify,
    /// Once by each agent. A verification would skip those with inconclusive results.
    AllAgents,
}

/// The monitors that are waiting to be checked.
#[derive(Default)]
pub(super) struct Rechecks {
    queue: BTreeSet<(MonitorId, Recheck)>,
    /// Monotonic.
    not_before: Duration,
}

impl Rechecks {
    /// The time until the next ones are due, if there are any.
    pub(super) fn pause(&self, now: Duration) -> Option<Duration> {
        (!self.queue.is_empty()).then(|| self.not_before.saturating_sub(now))
    }

    pub(super) fn add(&mut self, id: MonitorId, how: Recheck) {
        self.queue.insert((id, how));
    }

    fn take_due(&mut self, now: Duration) -> Vec<(MonitorId, Recheck)> {
        if self.pause(now) != Some(Duration::ZERO) {
            return Vec::new();
        }
        self.not_before = now + RECHECK_INTERVAL;
        let due = std::iter::from_fn(|| self.queue.pop_first());
        due.take(RECHECKS_MAX).collect()
    }
}

impl Owner {
    /// Updates the holds that are due, and starts the checks that they or other owners need.
    pub(super) fn update_dependencies(&mut self, now: Time, out: &mut PendingCommit) {
        let monotonic = self.context.clock.monotonic();
        let monitors = &self.monitors;
        let has_incident = |id: MonitorId| {
            monitors
                .get(&id)
                .is_some_and(|it| it.state.incident().is_some())
        };
        for id in self.dependents.take_due(out, monotonic, has_incident) {
            let Some(watched) = self.monitors.get_mut(&id) else {
                continue;
            };
            let since =
                out.dependencies
                    .last_silence_end(&self.context, watched.monitor.project, now);
            if watched.state.checks_since(since) == Checks::Outdated {
                out.dependencies.rechecks.push(id);
            }
            out.dependencies
                .passed_at
                .insert(id, watched.state.passed_at(&watched.monitor));
            if let Some(changed) = out.update_holds(&self.context, watched.state.incident(), now) {
                watched.state.merge_committed(changed);
            }
        }
        for id in std::mem::take(&mut out.dependencies.rechecks) {
            // The request is repeated if the running verification turns out to be too old.
            if self
                .monitors
                .get(&id)
                .is_some_and(|it| !it.state.is_verifying())
            {
                self.rechecks.add(id, Recheck::Verify);
            }
        }
        for (id, how) in self.rechecks.take_due(monotonic) {
            match how {
                Recheck::Verify => drop(self.decide(id, Input::Verify(now), now, out)),
                Recheck::AllAgents => self.check_with_all_agents(id, now),
            }
        }
        for (id, since) in self.dependents.take_requests() {
            let _ = self.decide(id, Input::Verify(since), now, out);
        }
    }

    fn check_with_all_agents(&mut self, id: MonitorId, now: Time) {
        if let Some(watched) = self.monitors.get_mut(&id) {
            watched.state.request_checks(now, &mut self.effects);
        }
        for effect in self.effects.drain(..) {
            if let Effect::CheckNow(check) = effect {
                self.checks.push((id, check, Budget::Allowance));
            }
        }
    }

    pub(super) fn receipt(&mut self, id: MonitorId, entry: &OutboxEntry, out: &mut PendingCommit) {
        if let Some(watched) = self.monitors.get_mut(&id)
            && let Some(changed) = out.receipt(watched.state.incident(), entry)
        {
            watched.state.merge_committed(changed);
        }
    }

    /// Publishes committed incidents, and the monitors in [`Owner::unpublished`].
    pub(super) fn publish_ancestors(&mut self, mut changed: Changed) {
        for (project, id) in self.unpublished.drain(..) {
            changed.entry((project, id)).or_default();
            // Its own hold may have been waiting for the verification.
            self.dependents.add(id);
        }
        dependencies::publish(&self.context, changed, |id| {
            Some(Verified::of(&self.monitors.get(&id)?.state))
        });
    }
}

//! The invariant that a monitor without passes is reported to a working channel that its own routing selects.
//!
//! It uses the deliveries, and the time limits of [`super::silence`]. The only exceptions are an operator's decisions,
//! the incidents of all its regions, and that no selected channel works.

use std::time::Duration;

use vigilmon_common::incident::{IncidentStatus, Scope};

use super::Record;
use super::duty::HANDOFF;
use crate::faults::Receiver;
use crate::outbox::RETRY_AFTER;
use crate::simulation::Sim;
use crate::world::{HOOK, MAIL, secs};

/// How long deliveries fail before a rotation also notifies its next member.
const FAILING_AFTER: Duration = secs(300);
/// The longest time between two digests.
const DIGEST_INTERVAL: Duration = secs(60);
const BACKOFF_MAX: Duration = secs(3600);

impl Record {
    /// Call this after [`Self::check_silence`].
    pub(super) fn check_reach(&mut self, sim: &Sim) {
        let now = sim.now();
        if self.killed_at.len() > self.started_at.len() {
            return;
        }
        for monitor in 0..self.monitors.len() {
            let is_due = self.monitors[monitor].is_active
                && self.backstop.waits[monitor].is_exceeded(now)
                && !self.monitors[monitor].mutes.is_muted()
                && !self.is_settled(sim, monitor);
            for role in [HOOK, MAIL] {
                let delay = is_due.then(|| self.delivery_delay(sim, monitor, role));
                let wait = &mut self.backstop.waits[monitor];
                let Some(delay) = delay.flatten() else {
                    wait.unreached_at[role] = None;
                    continue;
                };
                let since = *wait.unreached_at[role].get_or_insert(now);
                let invariant = match delay > FAILING_AFTER {
                    true => "a monitor without passes reaches a working member of its rotation",
                    false => "a monitor without passes reaches a working channel of its own",
                };
                sim.require(
                    now <= wait.deadline(since) + delay,
                    invariant,
                    format_args!("m{monitor}, expected since {since:?}"),
                );
            }
        }
    }

    /// Whether a channel of the monitor has been notified of its current failure, or need not be.
    fn is_settled(&self, sim: &Sim, monitor: usize) -> bool {
        let own = self.monitors[monitor].open.iter();
        let reports = self.backstop.reports_of(monitor);
        own.filter(|it| it.scope == Scope::Global && it.up_since().is_none())
            .chain(reports.map(|id| &self.incidents[&id]))
            .any(|incident| {
                // A held opening also reports a widening from global to global that precedes its release.
                let newest_first = incident.transitions.iter().rev();
                let in_scope = newest_first.take_while(|it| it.scope == incident.scope);
                let since = (
                    in_scope.last().unwrap().seq,
                    self.failure_committed_at(incident),
                );
                let has_it = |to| self.messages.has_reached(incident.id, since, to);
                self.needs_no_notification(sim, incident)
                    || (sim.world.receivers())
                        .any(|it| sim.world.is_routed(monitor, it) && has_it(it))
            })
    }

    /// How long the delivery to a role may take, or `None` if none is expected.
    fn delivery_delay(&self, sim: &Sim, monitor: usize, role: usize) -> Option<Duration> {
        let since = self.backstop.waits[monitor].passed_at;
        let members = || sim.world.in_role(role);
        let failing = members().filter(|&it| has_failed(sim, it, since)).count();
        let is_expected = sim.world.is_routed(monitor, role)
            && failing < members().count()
            && !members().any(|it| self.is_held(sim, monitor, it))
            && !self.awaits_ancestors(monitor, role);
        let digests = if role == MAIL {
            DIGEST_INTERVAL
        } else {
            Duration::ZERO
        };
        is_expected.then(|| digests + (FAILING_AFTER + HANDOFF) * failing as u32)
    }

    /// Whether the opening of a dependent's own incident is held. [`super::deadlines`] limits that.
    fn awaits_ancestors(&self, monitor: usize, role: usize) -> bool {
        let open = self.monitors[monitor].open.as_ref();
        !self.graph.parents[monitor].is_empty()
            && open.is_some_and(|it| {
                it.scope == Scope::Global
                    && it.status == IncidentStatus::Open
                    && self.notified_at(it.id, role).is_none()
            })
    }
}

/// Whether a receiver has had a fault since this time, and may still await the retry.
fn has_failed(sim: &Sim, receiver: usize, since: Duration) -> bool {
    sim.world.faults.iter().any(|fault| {
        let retry_within = match fault.kind.receiver_fault(receiver) {
            None => return false,
            Some(Receiver::Fails | Receiver::Unreachable) => RETRY_AFTER.max(fault.until / 5),
            Some(Receiver::LimitsRate | Receiver::AcceptsThenResets) => BACKOFF_MAX,
        };
        // A fault includes the pause that the receiver requests.
        (fault.at..fault.until + retry_within).contains(&sim.now())
            && since < fault.until + RETRY_AFTER
    })
}

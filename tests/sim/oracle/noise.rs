//! The invariants that a system incident about a monitor without passes follows that monitor's settings.
//!
//! It has the monitor's severity, respects its windows and `down_after`, and reaches only the channels that its routing
//! or the `system` route selects. Default channels are the exception, while no selected channel works.

use std::collections::BTreeSet;

use vigilmon_common::fleet::unevaluated::outages;
use vigilmon_common::incident::Incident;
use vigilmon_common::monitor::Severity;
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};

use super::silence::listed;
use super::{LAG, Record};
use crate::coordinator::receiver;
use crate::faults::Receiver;
use crate::simulation::Sim;
use crate::world::{CHANNELS, HOOK, MAIL, OPS, World};

impl Record {
    /// Call this when an outage without a quorum or a `monitors_unjudged` incident opens.
    pub(super) fn check_report(&mut self, sim: &Sim, incident: &Incident) {
        let mut unpassed = BTreeSet::new();
        for monitor in listed(&sim.world, incident) {
            let (spec, wait) = (&self.monitors[monitor].spec, &self.backstop.waits[monitor]);
            let age = sim.now() - wait.passed_at;
            // During the commit of an edit, either version may apply.
            if age < wait.limit - spec.down_after || sim.now() < self.edited_at(monitor) + LAG {
                continue;
            }
            sim.require(
                incident.severity == spec.severity,
                "a report has the severity of its monitors",
                &spec.name,
            );
            // The reported condition may have begun while other regions still passed.
            let has_lasted = match outages::monitors_of(incident) {
                Some(_) => self.votes(sim, monitor).has_down_vote_for(spec.down_after),
                None => wait
                    .unknown_since
                    .is_some_and(|at| at + spec.down_after <= sim.now()),
            };
            sim.require(
                age + LAG >= spec.down_after || has_lasted,
                "a report waits for `down_after`",
                &spec.name,
            );
            if spec.severity != Severity::Critical {
                sim.count("reports of minor monitors");
            }
            unpassed.insert(monitor);
        }
        self.unpassed.insert(incident.id, unpassed);
    }

    /// The monitors without passes that a notification reports as failing.
    fn reported_by(&self, sim: &Sim, entry: &OutboxEntry) -> BTreeSet<usize> {
        match &entry.subject {
            OutboxEntrySubject::Incident(id) if entry.event != "system.resolved" => {
                let unpassed = self.unpassed.get(id);
                unpassed.map(|it| it & &listed(&sim.world, &self.incidents[id]))
            }
            _ => None,
        }
        .unwrap_or_default()
    }

    /// Checks a notification that has just become ready to be sent. A window does not recall a queued one.
    pub(super) fn check_report_silences(&self, sim: &Sim, entry: &OutboxEntry) {
        let (OutboxEntrySubject::Incident(id), to) = (&entry.subject, receiver(entry.channel))
        else {
            return;
        };
        let is_silenced = |monitor| self.is_surely_silenced(sim, monitor, to);
        let monitors = self.reported_by(sim, entry);
        if monitors.into_iter().any(is_silenced) {
            // A window that begins later cannot remove a monitor from its incident.
            let incident = &self.incidents[id];
            let is_opening = sim.wall() < incident.decided_at + LAG;
            sim.require(
                !is_opening && !listed(&sim.world, incident).into_iter().all(is_silenced),
                "no report is sent inside a maintenance window",
                format_args!("{id} to {}", CHANNELS[to]),
            );
        }
    }

    /// Call this for each delivery attempt.
    pub(crate) fn attempted(
        &mut self,
        sim: &Sim,
        entries: &[OutboxEntry],
        fault: Option<Receiver>,
    ) {
        if !self.messages.attempted(sim, entries, fault) {
            return;
        }
        self.check_pages(sim, entries);
        for entry in entries {
            let to = receiver(entry.channel);
            for monitor in self.reported_by(sim, entry) {
                sim.require(
                    to == OPS
                        || sim.world.is_routed(monitor, to)
                        || self.had_no_channel(sim, monitor),
                    "a monitor without passes reaches only its own channels and the `system` route",
                    format_args!("m{monitor} to {}", CHANNELS[to]),
                );
            }
        }
    }

    /// Whether all channels that a monitor's report selects have been reported as failing. The channel of the
    /// `system` route never fails.
    fn had_no_channel(&self, sim: &Sim, monitor: usize) -> bool {
        let has_failed = |to: usize| self.failing_until[to].is_some();
        let roles = [HOOK, MAIL].into_iter();
        !World::has_audiences(sim.world.seed)
            && roles
                .filter(|&role| sim.world.is_routed(monitor, role))
                .all(|role| sim.world.in_role(role).all(has_failed))
    }
}

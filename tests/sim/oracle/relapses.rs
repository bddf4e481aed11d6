//! Records when the current failure of an incident began. Earlier notifications and acknowledgments do not cover it.

use std::time::Duration;

use vigilmon_common::incident::{Incident, IncidentStatus, Transition, TransitionKind};
use vigilmon_common::notify::outbox::{OutboxEntryState, OutboxEntrySubject};
use vigilmon_store::Change;

use super::Record;
use crate::coordinator::channel;
use crate::simulation::Sim;
use crate::world::{CHANNELS, HOOK, World, secs};

/// How long a relapse that follows no "up for now" lasts before it is notified.
const LASTING: Duration = secs(600);
/// The engine ignores clock steps up to this size when it compares the times of an incident.
const SMALL_STEP: Duration = secs(120);

/// A failure that followed a recovery within one incident.
#[derive(Clone, Copy)]
pub(super) struct Relapse {
    committed_at: Duration,
    /// Whether an opening, a scope change, a notified relapse or an acknowledgment has followed its start.
    is_covered: bool,
    is_acknowledged: bool,
}

impl Record {
    /// Call this for each committed incident, with its previous version.
    pub(super) fn record_relapse(&mut self, sim: &Sim, before: &Incident, incident: &Incident) {
        let began = incident.up_spans.ended.last().map(|span| span.1);
        // One commit can contain both a recovery and the next failure.
        let has_new_span = incident.up_spans.ended.len() > before.up_spans.ended.len()
            && incident.latest.jumps == before.latest.jumps;
        if incident.up_since().is_none() && (before.up_since().is_some() || has_new_span) {
            // An operator can acknowledge a failure before it is confirmed.
            let is_acknowledged = before.transitions.iter().any(|it| {
                it.kind == TransitionKind::Acknowledged
                    && Some(it.at) >= began
                    && it.at <= sim.wall()
            });
            let relapse = Relapse {
                committed_at: sim.now(),
                is_covered: is_acknowledged,
                is_acknowledged,
            };
            self.relapses.insert(incident.id, relapse);
        }
        for transition in incident.transitions.iter().skip(before.transitions.len()) {
            if transition.kind == TransitionKind::Flapping && incident.up_since().is_none() {
                self.check_relapse_is_due(sim, incident, transition);
                if before.status == IncidentStatus::Acknowledged {
                    sim.count("relapses after an acknowledgment");
                }
            }
            if let Some(relapse) = self.relapses.get_mut(&incident.id) {
                relapse.is_covered = true;
                relapse.is_acknowledged |= transition.kind == TransitionKind::Acknowledged;
            }
        }
    }

    fn check_relapse_is_due(&self, sim: &Sim, incident: &Incident, transition: &Transition) {
        sim.count("relapses");
        let is_new = self
            .relapses
            .get(&incident.id)
            .is_some_and(|it| !it.is_covered);
        let began = incident.up_spans.ended.last().map(|span| span.1);
        let has_lasted = began.is_some_and(|at| at + LASTING <= transition.at);
        sim.require(
            self.follows_up_for_now(incident, transition.seq)
                || (is_new && has_lasted)
                || self.ages_unknown,
            "a relapse is notified once, after \"up for now\" or after ten minutes",
            incident.id,
        );
    }

    /// Call this for each new transition, before the notifications of its commit are recorded.
    pub(super) fn check_page_recipients(
        &self,
        sim: &Sim,
        incident: &Incident,
        transition: &Transition,
        commit: &[Change],
    ) {
        let situation = match transition.kind {
            TransitionKind::Widened => "widenings despite an event filter",
            TransitionKind::Flapping if incident.up_since().is_none() => {
                "relapses despite an event filter"
            }
            _ => return,
        };
        let notified = sim.world.receivers();
        for to in notified.filter(|&it| self.receiver_notified_at(incident.id, it).is_some()) {
            if World::has_event_filter(sim.world.seed) && sim.world.role(to) != HOOK {
                sim.count(situation);
            }
            let has_entry = commit.iter().any(|change| {
                matches!(change, Change::PutOutboxEntry(entry)
                    if entry.subject == OutboxEntrySubject::Incident(incident.id)
                        && (entry.seq, entry.channel) == (transition.seq, channel(to))
                        && (entry.event.as_str(), &entry.state) == ("incident.updated", &OutboxEntryState::Pending))
            });
            let skipped = &incident.scheduled.handoffs.skipped;
            sim.require(
                has_entry || (sim.world.is_member(to) && skipped.contains(&channel(to))),
                "a widening or notified relapse reaches every receiver of the opening",
                format_args!("{} to {}", incident.id, CHANNELS[to]),
            );
        }
    }

    fn follows_up_for_now(&self, incident: &Incident, seq: u32) -> bool {
        let mut transitions = incident.transitions.iter();
        let previous = transitions.rfind(|it| it.seq < seq && it.by.is_none());
        previous.is_some_and(|it| self.backstop.is_up_for_now(incident.id, it.seq))
    }

    /// A notification reports the current failure only if it entered the outbox at this time or later.
    pub(super) fn failure_committed_at(&self, incident: &Incident) -> Duration {
        self.relapses
            .get(&incident.id)
            .map_or(Duration::ZERO, |it| it.committed_at)
    }

    /// Whether the current failure is acknowledged, or is a relapse that is not due yet.
    pub(super) fn needs_no_notification(&self, sim: &Sim, incident: &Incident) -> bool {
        let is_acknowledged = incident.status == IncidentStatus::Acknowledged;
        let Some(relapse) = self.relapses.get(&incident.id) else {
            return is_acknowledged;
        };
        // The wait starts again after a clock jump, which includes a long downtime.
        let jumped_at = incident.latest.jumps.as_ref().map(|_| self.last_start());
        let restarted_at = jumped_at.max(self.clock_set_at.map(|at| at + SMALL_STEP));
        let due_at = relapse.committed_at.max(restarted_at.unwrap_or_default()) + LASTING;
        let may_wait = !relapse.is_covered && !self.follows_up_for_now(incident, u32::MAX);
        (is_acknowledged && relapse.is_acknowledged) || (may_wait && sim.now() < due_at)
    }
}

//! Invariants about which notifications of a monitor or job may enter the outbox. [`super::deadlines`] covers those
//! that must, and [`super::messages`] their delivery.

use std::time::Duration;

use vigilmon_common::heartbeat::FIRES_AFTER;
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{Incident, Subject, Transition, TransitionKind};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::time::Time;

use super::ancestors::{GRACE, PROPAGATION};
use super::deadlines::{Deadline, Delay};
use super::{LAG, Record};
use crate::coordinator::receiver;
use crate::simulation::Sim;
use crate::world::{CHANNELS, HOOK};

/// The notifications of one incident. The arrays have an entry for each receiver.
#[derive(Default)]
pub(super) struct Alert {
    node: usize,
    opened_at: Duration,
    /// When it opened or last changed its scope.
    pub(super) scoped_at: Duration,
    /// When the opening entered the outbox.
    pub(super) notified_at: [Option<Duration>; CHANNELS.len()],
    has_resolution: [bool; CHANNELS.len()],
    pub(super) deadlines: [Deadline; CHANNELS.len()],
    graces: Vec<Grace>,
}

/// A grace period in which a receiver must not be notified.
struct Grace {
    receiver: usize,
    from: Duration,
    ancestor: usize,
    /// The number of the ancestor's outages so far. Another one replaces the grace period.
    outages: usize,
    /// A failure of the dependent that begins at this time or later may be its own, which ends the grace period.
    related_until: Time,
}

impl Record {
    /// When the first receiver in a role was notified.
    pub(crate) fn notified_at(&self, incident: IncidentId, role: usize) -> Option<Duration> {
        let receivers = (0..self.roles.len()).filter(|&it| self.roles[it] == role);
        receivers
            .filter_map(|it| self.receiver_notified_at(incident, it))
            .min()
    }

    pub(crate) fn receiver_notified_at(
        &self,
        incident: IncidentId,
        receiver: usize,
    ) -> Option<Duration> {
        self.alerts.get(&incident)?.notified_at[receiver]
    }

    pub(super) fn record_alert(
        &mut self,
        sim: &Sim,
        incident: &Incident,
        new_transitions: &[Transition],
    ) {
        let Subject::Monitor(details) = &incident.subject else {
            return;
        };
        let (now, node) = (sim.now(), sim.world.node(details.id));
        let alert = self.alerts.entry(incident.id).or_default();
        for transition in new_transitions.iter().filter(|it| it.kind.sets_scope()) {
            alert.scoped_at = now;
            if transition.kind == TransitionKind::Opened {
                (alert.node, alert.opened_at) = (node, now);
                self.nodes[node].incident = Some(incident.id);
            }
        }
    }

    /// Call this when an ancestor recovers, before its state is updated.
    pub(super) fn begin_grace(&mut self, sim: &Sim, ancestor: usize) {
        for node in self.graph.dependents(ancestor) {
            let Some(id) = self.open_incident(node).map(|it| it.id) else {
                continue;
            };
            for receiver in sim.world.receivers() {
                if self.must_hold(sim, ancestor, (node, self.alerts[&id].opened_at), receiver) {
                    let related_until = self.related_until(ancestor);
                    self.alerts.get_mut(&id).unwrap().graces.push(Grace {
                        receiver,
                        from: sim.now(),
                        ancestor,
                        outages: self.nodes[ancestor].outages.len(),
                        related_until,
                    });
                }
            }
        }
    }

    /// Call this after the graph has changed. Removing a dependency ends its grace period.
    pub(super) fn end_removed_graces(&mut self) {
        for alert in self.alerts.values_mut() {
            let ancestors = self.graph.ancestors(alert.node);
            alert.graces.retain(|it| ancestors.contains(&it.ancestor));
        }
    }

    /// Checks a notification that has just become ready to be sent.
    pub(super) fn queued(&mut self, sim: &Sim, entry: &OutboxEntry) {
        let OutboxEntrySubject::Incident(id) = entry.subject else {
            return;
        };
        let Some(alert) = self.alerts.get(&id) else {
            return;
        };
        let to = receiver(entry.channel);
        let about = format!(
            "{} to {}{}",
            sim.world.name(alert.node),
            CHANNELS[to],
            self.describe_duty(sim, id)
        );
        let is_opening = entry.event == "incident.opened";
        sim.require(
            is_opening == alert.notified_at[to].is_none(),
            "a receiver gets one opening, before any other notification",
            &about,
        );
        let mut transitions = self.incidents[&id].transitions.iter();
        let transition = transitions.find(|it| it.seq == entry.seq);
        let is_relief = transition.is_some_and(|it| {
            matches!(
                it.kind,
                TransitionKind::Acknowledged | TransitionKind::Resolved
            )
        });
        // A missed ping is committed up to `FIRES_AFTER` later than it is detected.
        let was_missed_earlier = alert.node >= self.monitors.len()
            && transition.is_some_and(|it| {
                sim.wall() <= it.at + FIRES_AFTER + LAG && !self.is_silenced(alert.node, to, it.at)
            });
        sim.require(
            is_relief || was_missed_earlier || !self.is_surely_silenced(sim, alert.node, to),
            "no alert is sent inside a maintenance window",
            &about,
        );
        if is_opening {
            self.check_opening(sim, alert, to, &about);
        }
        let alert = self.alerts.get_mut(&id).unwrap();
        alert.notified_at[to].get_or_insert(sim.now());
        alert.has_resolution[to] |= entry.event == "incident.resolved";
    }

    fn check_opening(&self, sim: &Sim, alert: &Alert, to: usize, about: &str) {
        let role = sim.world.role(to);
        let is_first = sim
            .world
            .in_role(role)
            .all(|it| alert.notified_at[it].is_none());
        for ancestor in self.graph.ancestors(alert.node) {
            sim.require(
                !self.must_hold(sim, ancestor, (alert.node, alert.opened_at), to),
                "a receiver of an ancestor's outage is not notified of its dependents",
                format_args!("{about}, during {}", sim.world.name(ancestor)),
            );
            let holds = |it| self.must_hold(sim, ancestor, (alert.node, alert.opened_at), it);
            sim.require(
                !(is_first && role == HOOK && sim.world.in_role(role).any(holds)),
                "a handoff releases no dependent",
                format_args!("{about}, during {}", sim.world.name(ancestor)),
            );
            if self.must_hold(sim, ancestor, (alert.node, alert.opened_at), HOOK) {
                sim.count("receivers that an ancestor does not cover");
            }
        }
        let is_running = |grace: &Grace| {
            // A crash can lose the start of a grace period.
            let start = grace.from..grace.from + PROPAGATION;
            grace.receiver == to
                && self.clock_set_forward_at < Some(grace.from)
                && sim.now() + LAG < grace.from + GRACE
                && self.nodes[grace.ancestor].outages.len() == grace.outages
                && self.latest_change(alert.node) < grace.related_until
                && !self.killed_at.iter().any(|at| start.contains(at))
        };
        sim.require(
            self.ages_unknown || !alert.graces.iter().any(is_running),
            "a dependent is not notified during its grace period",
            about,
        );
        match alert.deadlines[to].cause {
            Delay::Ancestor if to == HOOK => sim.count("outages that outlast an ancestor's"),
            Delay::Window if to == HOOK => sim.count("outages that outlast a window"),
            _ => {}
        }
    }

    /// Call this after the notifications of the commit that resolves an incident.
    pub(super) fn check_resolution(&self, sim: &Sim, incident: IncidentId) {
        let Some(alert) = self.alerts.get(&incident) else {
            return;
        };
        sim.require(
            alert.notified_at.map(|at| at.is_some()) == alert.has_resolution,
            "every opening is followed by a resolution",
            sim.world.name(alert.node),
        );
        match (alert.notified_at[HOOK], alert.deadlines[HOOK].cause) {
            (None, Delay::Ancestor) => sim.count("outages suppressed by an ancestor"),
            (None, Delay::Window) => sim.count("outages suppressed by a window"),
            _ => {}
        }
    }
}

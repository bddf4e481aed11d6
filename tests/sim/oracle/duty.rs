//! The world's record of who is on duty, and the invariants about the members of a rotation.
//!
//! [`super::deadlines`] verifies that the incidents of monitors and jobs reach the current member.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{Incident, Scope};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject, Purpose};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::rotation::Override;

use super::Record;
use super::ancestors::WARM_UP;
use super::silence::followed_monitors;
use crate::coordinator::receiver;
use crate::outbox::SLEEP_MAX;
use crate::simulation::Sim;
use crate::world::{BEGIN, CHANNELS, ESCALATE_AFTER, PAGER, secs};

/// The time for the engine to act on a handoff, including one poll of this oracle.
pub(super) const HANDOFF: Duration = secs(5);
/// The time within which an outage without a quorum evaluates a postponed notification again.
const REEVALUATION: Duration = secs(10);

#[derive(Default)]
pub(super) struct Duty {
    /// The committed overrides, oldest first.
    overrides: Vec<Override>,
    member: Option<usize>,
    pub(super) since: Duration,
    /// When each earlier member was last relieved.
    relieved_at: BTreeMap<usize, Duration>,
    incidents: BTreeMap<IncidentId, Reach>,
}

/// The members that one incident has outbox entries for.
#[derive(Default)]
struct Reach {
    opened: BTreeSet<usize>,
    resolved: BTreeSet<usize>,
    /// These had a waiting entry, which an acknowledgment cancels.
    held: BTreeSet<usize>,
    is_escalated: bool,
    /// For a system incident: when the current member must have been notified.
    deadline: Duration,
}

impl Record {
    /// Call this at least once per second, and before and after the clock or the overrides change.
    pub(crate) fn update_duty(&mut self, sim: &Sim) {
        let Some(plan) = &sim.world.rotation else {
            return;
        };
        let (now, wall) = (sim.now(), sim.wall());
        let mut overrides = self.duty.overrides.iter();
        let newest = overrides.rfind(|it| (it.from..it.until).contains(&wall));
        let member = newest.map_or_else(|| plan.scheduled(wall), |it| receiver(it.to[0]));
        let outgoing = self.duty.member.replace(member);
        let Some(outgoing) = outgoing.filter(|&it| it != member) else {
            return;
        };
        sim.trace(format_args!("{} is on duty", CHANNELS[member]));
        self.duty.since = now;
        self.duty.relieved_at.insert(outgoing, now);
        if self.incidents.values().any(Incident::is_open) {
            sim.count("handoffs during an incident");
        }
        if self.killed_at.len() > self.started_at.len() {
            sim.count("handoffs during downtime");
        }
        if self.clock_set_at == Some(now) {
            sim.count("handoffs by a clock step");
        }
    }

    pub(super) fn overrides_saved(&mut self, sim: &Sim, overrides: &[Override]) {
        self.duty.overrides = overrides.to_vec();
        self.update_duty(sim);
    }

    /// The receiver that currently has a role.
    pub(super) fn holder(&self, sim: &Sim, role: usize) -> usize {
        let member = self.duty.member.filter(|&it| sim.world.role(it) == role);
        member.unwrap_or(role)
    }

    /// Whether the engine may consider a receiver to be on duty. Only members are ever off duty.
    pub(super) fn may_be_on_duty(&self, sim: &Sim, receiver: usize) -> bool {
        let now = sim.now();
        let lag = match self.clock_set_at {
            Some(at) if now <= at + SLEEP_MAX + HANDOFF => now - at + HANDOFF,
            _ => HANDOFF,
        };
        let relieved_at = self.duty.relieved_at.get(&receiver);
        self.holder(sim, sim.world.role(receiver)) == receiver
            || relieved_at.is_some_and(|&at| now <= at + lag)
    }

    /// Whether the engine may have replaced the member on duty, whose channel is reported as failing.
    fn may_be_replaced(&self, sim: &Sim) -> bool {
        let members = sim.world.receivers().filter(|&it| sim.world.is_member(it));
        members
            .filter(|&it| self.may_be_on_duty(sim, it))
            .any(|it| self.may_be_failing(sim, it))
    }

    /// Whether a channel is reported as failing, or was until a moment ago.
    pub(super) fn may_be_failing(&self, sim: &Sim, receiver: usize) -> bool {
        self.failing_until[receiver].is_some_and(|at| sim.now() <= at + HANDOFF)
    }

    /// Whether a member must be notified because an earlier one was, even after an acknowledgment.
    pub(super) fn inherits(&self, sim: &Sim, incident: &Incident, member: usize) -> bool {
        let reach = self.duty.incidents.get(&incident.id);
        sim.world.is_member(member) && reach.is_some_and(|it| !it.opened.is_empty())
    }

    /// Who is on duty, for the description of a violation. Empty without a rotation.
    pub(super) fn describe_duty(&self, sim: &Sim, incident: IncidentId) -> String {
        let Some(member) = self.duty.member else {
            return String::new();
        };
        let reach = self.duty.incidents.get(&incident);
        format!(
            "; incident {incident} is {:?}, clock at {:?}, {} (receiver {member}) on duty since {:?}, relieved {:?}, \
             members (notified, held) {:?}",
            self.incidents
                .get(&incident)
                .map(|it| (it.status, it.scope)),
            sim.wall().since(BEGIN),
            CHANNELS[member],
            self.duty.since,
            self.duty.relieved_at,
            reach.map(|it| (&it.opened, &it.held)),
        )
    }

    /// Call this for every stored outbox entry. `is_queued` is true when it has just become ready to be sent.
    pub(super) fn member_entry_stored(&mut self, sim: &Sim, entry: &OutboxEntry, is_queued: bool) {
        let to = receiver(entry.channel);
        sim.require(
            to < CHANNELS.len(),
            "the outbox contains no rotation",
            &entry.key,
        );
        let OutboxEntrySubject::Incident(id) = entry.subject else {
            return;
        };
        // A member is not notified of their own failure, even while on duty.
        let incident = self.incidents.get(&id);
        let Some(incident) = incident
            .filter(|it| sim.world.is_member(to) && it.reason.code != ReasonCode::ChannelFailing)
        else {
            return;
        };
        let is_opening = is_queued && entry.event.ends_with(".opened");
        if is_opening {
            let about = format!("to {}{}", CHANNELS[to], self.describe_duty(sim, id));
            if !self.may_be_on_duty(sim, to) {
                sim.count("failing members replaced");
                sim.require(
                    self.may_be_replaced(sim),
                    "only the member on duty receives an opening, unless their channel is failing",
                    &about,
                );
            }
            let reach = self.duty.incidents.get(&id);
            sim.require(
                reach.is_none_or(|it| !it.opened.contains(&to)),
                "a member receives one opening",
                &about,
            );
            if reach.is_some_and(|it| !it.opened.is_empty()) {
                sim.count(match incident.scope {
                    Scope::System => "system incidents handed over",
                    _ => "incidents handed over",
                });
            }
        }
        let reach = self.duty.incidents.entry(id).or_default();
        if is_opening {
            reach.opened.insert(to);
            reach.is_escalated |= entry.purpose == Purpose::Step;
        } else if entry.event.ends_with(".resolved") {
            reach.resolved.insert(to);
        } else if entry.is_waiting() {
            reach.held.insert(to);
        }
    }

    /// Call this after the notifications of the commit that resolves an incident.
    pub(super) fn check_members_resolved(&mut self, sim: &Sim, id: IncidentId) {
        let Some(reach) = self.duty.incidents.get(&id) else {
            return;
        };
        sim.require(
            reach.opened.is_subset(&reach.resolved),
            "every notified member receives the resolution",
            format_args!("only {:?}{}", reach.resolved, self.describe_duty(sim, id)),
        );
        self.duty.incidents.remove(&id);
    }

    /// A system incident that has reached a member must also reach the current one.
    pub(super) fn check_system_handoffs(&mut self, sim: &Sim) {
        let Some(member) = self.duty.member else {
            return;
        };
        let ids: Vec<IncidentId> = self.duty.incidents.keys().copied().collect();
        for id in ids {
            let incident = &self.incidents[&id];
            if incident.scope != Scope::System
                || !incident.is_open()
                || self.duty.incidents[&id].opened.contains(&member)
            {
                continue;
            }
            let latest = self.system_deadline(sim, incident, member);
            let reach = self.duty.incidents.get_mut(&id).unwrap();
            reach.deadline = reach.deadline.max(latest);
            if sim.now() > reach.deadline {
                let code = self.incidents[&id].reason.code;
                sim.require(
                    false,
                    "a system incident reaches the member on duty",
                    format_args!("{code:?}{}", self.describe_duty(sim, id)),
                );
            }
        }
    }

    /// The latest deadline that the current state justifies.
    fn system_deadline(&self, sim: &Sim, incident: &Incident, member: usize) -> Duration {
        let (now, world) = (sim.now(), &sim.world);
        let is_step = world.role(member) == PAGER;
        let is_held = followed_monitors(incident).is_some_and(|names| {
            let is_due = |monitor: usize| {
                names.contains(&world.name(monitor))
                    && world.is_routed(monitor, member)
                    && self.is_past_limit(sim, monitor)
                    && !self.is_silenced(monitor, member, sim.wall())
            };
            (is_step && !self.duty.incidents[&incident.id].is_escalated)
                || !(0..self.monitors.len()).any(is_due)
        });
        let is_stopped = self.killed_at.len() > self.started_at.len();
        let is_excused = is_stopped || is_held || !self.inherits(sim, incident, member);
        let reasons = [
            Some(self.duty.since),
            is_excused.then_some(now + REEVALUATION),
            self.started_at.last().map(|&at| at + WARM_UP),
            self.clock_set_at.map(|at| at + SLEEP_MAX),
        ];
        let escalation = if is_step {
            ESCALATE_AFTER
        } else {
            Duration::ZERO
        };
        reasons.into_iter().flatten().max().unwrap() + escalation + HANDOFF
    }
}

//! Invariants about incidents, checked at each commit.

use std::collections::BTreeSet;
use std::time::Duration;

use vigilmon_common::incident::TransitionKind::{
    Acknowledged, Flapping, Narrowed, Opened, Resolved, Widened,
};
use vigilmon_common::incident::{Incident, Resolution, Scope, Subject, Transition, VoteState};
use vigilmon_common::notify::outbox::OutboxEntrySubject;
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::uptime::outages;
use vigilmon_store::Change;

use super::silence::followed_monitors;
use super::{LAG, Record, required};
use crate::coordinator::receiver;
use crate::faults::{FOREVER, Kind};
use crate::simulation::Sim;
use crate::world::{CHANNELS, HOOK, OPS, secs};

const HOUR: Duration = secs(3600);

impl Record {
    pub(super) fn incident_committed(&mut self, sim: &Sim, incident: &Incident, commit: &[Change]) {
        let before = self.incidents.insert(incident.id, incident.clone());
        if let Some(before) = &before {
            self.record_relapse(sim, before, incident);
        }
        let before = before.as_ref().map_or(&[][..], |it| &it.transitions);
        let Some(new_transitions) = incident.transitions.strip_prefix(before) else {
            return sim.require(
                false,
                "a stored incident's history is append-only",
                incident.id,
            );
        };
        check_structure(sim, incident);
        self.record_alert(sim, incident, new_transitions);
        self.record_reports(sim, incident, new_transitions);
        self.uptime_changed_at = sim.now();
        for transition in new_transitions {
            self.messages.transition(sim, incident, transition);
            self.check_page_recipients(sim, incident, transition, commit);
            let has_entry = commit.iter().any(|change| {
                matches!(change, Change::PutOutboxEntry(entry)
                    if entry.subject == OutboxEntrySubject::Incident(incident.id)
                        && entry.seq == transition.seq
                        && matches!(sim.world.role(receiver(entry.channel)), HOOK | OPS))
            });
            if transition.kind == Opened && self.is_silenced_outage(sim, incident) {
                self.silenced_outages.insert(incident.id);
            }
            let needs_no_notification = incident.scope == Scope::System
                && (transition.kind == Acknowledged
                    || self.silenced_outages.contains(&incident.id)
                    || incident.reason.code == ReasonCode::ChannelFailing);
            // While the opening is held, only a change of scope has an outbox entry, which is held
            // too.
            let is_held = sim.world.has_holds()
                && incident.scope != Scope::System
                && (!transition.kind.sets_scope() || stays_global(incident, transition))
                && self.notified_at(incident.id, HOOK).is_none();
            let is_unrouted = !sim.world.routes_scope(transition.scope, HOOK)
                && self.notified_at(incident.id, HOOK).is_none();
            sim.require(
                has_entry || needs_no_notification || is_held || is_unrouted,
                "a transition and its notifications are committed atomically",
                format_args!(
                    "{} of {}{}",
                    transition.kind,
                    incident.id,
                    self.describe_duty(sim, incident.id)
                ),
            );
        }
        match &incident.subject {
            Subject::Monitor(details) if details.is_heartbeat() => {
                sim.trace(format_args!("{} {}", details.name, incident.status));
                let job = &mut self.jobs[sim
                    .world
                    .jobs
                    .iter()
                    .position(|id| *id == details.id)
                    .unwrap()];
                // A missed ping is reported late if the coordinator was down.
                let since = self
                    .killed_at
                    .first()
                    .copied()
                    .unwrap_or(sim.now())
                    .saturating_sub(secs(90));
                let is_down = incident.is_open() && incident.up_since().is_none();
                let is_held = !is_down && *incident.up_spans != Default::default();
                sim.require(
                    job.is_down || is_held || self.ages_unknown || job.skipped_at >= Some(since),
                    "a job that pings raises no alarm",
                    &details.name,
                );
                if !is_down && (job.is_down || !is_held) {
                    job.skipped_at = None;
                }
                job.is_down = is_down;
            }
            Subject::Monitor(details) => self.check_monitor_incident(
                sim,
                sim.world.monitor(details.id),
                incident,
                new_transitions,
            ),
            Subject::System(details) => {
                sim.trace(format_args!("{}: {}", incident.status, details.summary));
                if incident.reason.code == ReasonCode::RegionQuarantined {
                    self.check_region_incident(sim, sim.world.region(&details.resource), incident);
                } else if incident.reason.code == ReasonCode::ChannelFailing {
                    let channel = CHANNELS
                        .iter()
                        .position(|it| *it == details.resource)
                        .unwrap();
                    let until = if incident.is_open() {
                        FOREVER
                    } else {
                        sim.now()
                    };
                    self.failing_until[channel] = Some(until);
                }
            }
        }
    }

    fn is_silenced_outage(&self, sim: &Sim, incident: &Incident) -> bool {
        followed_monitors(incident).is_some_and(|names| {
            let is_silenced = |to: usize| {
                (0..self.monitors.len())
                    .filter(|&node| names.contains(&sim.world.name(node)))
                    .all(|node| self.is_silenced(node, to, incident.decided_at))
            };
            sim.world
                .in_role(HOOK)
                .any(|it| self.may_be_on_duty(sim, it) && is_silenced(it))
        })
    }

    fn check_monitor_incident(
        &mut self,
        sim: &Sim,
        number: usize,
        incident: &Incident,
        new_transitions: &[Transition],
    ) {
        let (now, name) = (sim.now(), &sim.world.monitors[number].spec.name);
        let monitor = &self.monitors[number];
        sim.require(
            monitor
                .open
                .as_ref()
                .is_none_or(|open| open.id == incident.id),
            "a monitor has one open incident at most",
            name,
        );
        sim.require(
            incident.started_at >= monitor.last_end || self.clock_set_at.is_some(),
            "incidents do not overlap",
            name,
        );
        for transition in new_transitions {
            sim.trace(format_args!(
                "{name} {} {} {:?} {:?} {}",
                transition.kind,
                transition.scope,
                incident.resolution,
                incident.affected_regions,
                incident.id
            ));
            self.check_decision(sim, number, incident, transition);
            self.check_flapping(sim, number, incident, transition);
            let monitor = &mut self.monitors[number];
            monitor
                .changes
                .extend(transition.kind.sets_scope().then_some(now));
            if transition.kind == Resolved {
                monitor.resolved_at = Some(now);
            }
            if transition.kind == Opened {
                monitor.opened_at = now;
            }
            if transition.kind == Narrowed
                || replaces_narrowed(monitor.resolved_at, transition, now)
            {
                monitor.uncounted_changes.push(now);
            }
            monitor.has_operator_action |= transition.by.is_some();
            if transition.kind == Resolved && transition.by.is_some() {
                sim.count("manual resolutions");
                monitor.mutes.resolved(now);
            }
        }
        let is_planned = self.may_be_in_maintenance(sim, number);
        let (monitor, outages) = (&mut self.monitors[number], outages(incident));
        if monitor.is_down() != outages.iter().any(|outage| outage.to.is_none()) {
            monitor.status_flips.push(now);
            sim.trace(format_args!("{name} counts as down: {}", monitor.is_down()));
            if monitor.is_down() && monitor.changes.last() != Some(&now) {
                monitor.changes.push(now);
            }
        }
        if is_planned {
            monitor.uncounted_changes.push(now);
        }
        monitor.open = incident.is_open().then(|| incident.clone());
        if let Some(end) = incident.ended_at {
            monitor.last_end = end;
            monitor.downtime += outages
                .iter()
                .map(|outage| outage.to.unwrap().since(outage.from))
                .sum::<Duration>();
        }
    }

    fn check_decision(
        &self,
        sim: &Sim,
        number: usize,
        incident: &Incident,
        transition: &Transition,
    ) {
        let (now, monitor, votes) = (sim.now(), &self.monitors[number], self.votes(sim, number));
        // During the commit of an edit, either version may apply.
        if now < monitor.edited_at + LAG {
            return;
        }
        let spec = &self.for_smallest_quorum(sim, number);
        let needed = required(spec);
        let refuting = spec.regions.len() - needed + 1;
        let require = |holds, invariant| sim.require(holds, invariant, &spec.name);
        let affected_regions = incident
            .affected_regions
            .iter()
            .filter(|region| monitor.spec.regions.contains(region));
        let mut affected_regions = affected_regions.map(|region| sim.world.region(region.as_str()));
        let counts = |region: &usize| spec.regions.contains(&sim.world.regions[*region]);
        match (transition.kind, incident.resolution) {
            (Widened, _) if stays_global(incident, transition) => {
                sim.count("widenings from global to global");
                require(
                    votes.confirmed_down() > 0 && !votes.has_sure_up_vote(),
                    "a global incident widens only if a region fails and none passes",
                );
                let mut earlier = incident
                    .transitions
                    .iter()
                    .filter(|it| it.seq < transition.seq);
                require(
                    self.clock_set_at.is_some()
                        || earlier
                            .all(|it| !it.kind.sets_scope() || it.at + secs(600) <= transition.at),
                    "a global incident widens at most every ten minutes",
                );
            }
            (Opened | Widened, _) if transition.scope == Scope::Global => {
                sim.count(if transition.kind == Opened {
                    "global incidents"
                } else {
                    "widenings"
                });
                require(
                    votes.confirmed_down() >= needed,
                    "a global incident needs a quorum of confirmed, fresh, live Down votes",
                );
                // The wait may have begun while a region declined.
                let declined = |region| self.may_decline(sim, number, region);
                let needed_then = required(&self.for_quorum(sim, number, declined));
                require(
                    votes.failed_before(spec.down_after) >= needed_then.min(needed)
                        || monitor.edited_at > Duration::ZERO,
                    "a global incident waits for `down_after`",
                );
                let shown = transition
                    .evidence
                    .iter()
                    .flat_map(|evidence| &evidence.regions);
                require(
                    shown
                        .filter(|it| it.vote_state == VoteState::Failing && it.confirmed)
                        .count()
                        >= needed,
                    "an incident stores the votes that prove it",
                );
            }
            (Opened, _) => {
                sim.count("regional incidents");
                let lasts = |region| {
                    votes.down_votes(region).iter().any(|vote| {
                        self.ages_unknown || vote.lasts >= spec.regional_after.max(spec.down_after)
                    })
                };
                let is_due = affected_regions
                    .filter(counts)
                    .any(|region| lasts(region) && !votes.is_quarantined(region));
                require(
                    is_due && required(&monitor.spec) > 1 && !spec.regional_after.is_zero(),
                    "a regional incident needs a sustained failure in a trusted region",
                );
                require(
                    votes.reporting_regions() >= needed,
                    "no incident opens while too few regions report",
                );
            }
            (Narrowed, _) | (Resolved, Some(Resolution::Refuted | Resolution::Unobserved))
                if transition.kind == Narrowed || transition.scope == Scope::Global =>
            {
                let resolution = incident.resolution.filter(|_| transition.kind == Resolved);
                if resolution == Some(Resolution::Unobserved) {
                    sim.count("global incidents closed as unobserved");
                } else {
                    sim.count("refuted incidents");
                    if votes.reporting_regions() < needed {
                        sim.count("refuted incidents without a quorum");
                    }
                }
                match resolution {
                    Some(Resolution::Refuted) => require(
                        votes.up()
                            >= if monitor.mutes.is_muted() {
                                1
                            } else {
                                refuting
                            },
                        "only live Up votes dismiss a suspected outage",
                    ),
                    _ => require(
                        votes.may_refute(),
                        "only a live Up vote, with other Up or missing votes, ends a global outage",
                    ),
                }
                require(
                    monitor
                        .changes
                        .last()
                        .is_some_and(|&at| now >= at + secs(60)),
                    "an incident stays global for a minute before it becomes regional",
                );
                require(
                    !affected_regions.all(|region| votes.has_surely_recovered(region))
                        || transition.kind == Resolved,
                    "a recovered region does not delay the resolution",
                );
            }
            (Resolved, Some(Resolution::Refuted)) => {
                sim.count("narrowed incidents resolved");
                let narrowing = incident.last_scoped().filter(|it| it.kind == Narrowed);
                require(
                    narrowing.is_some_and(|it| {
                        it.at + secs(600) <= transition.at || self.clock_set_at.is_some()
                    }) && votes.up() >= refuting,
                    "a failing regional incident ends only ten minutes after a narrowing, on live Up votes",
                );
                let is_global_only = |to: usize| {
                    !sim.world.routes_scope(Scope::Regional, to)
                        && self.receiver_notified_at(incident.id, to).is_some()
                };
                require(
                    sim.world.receivers().any(is_global_only),
                    "a narrowed incident ends early only for a receiver without a regional route",
                );
            }
            (Resolved, Some(Resolution::Recovered)) => {
                require(
                    votes.up() >= needed.min(refuting),
                    "a recovery needs live Up votes that reach or rule out the quorum",
                );
                require(
                    affected_regions
                        .filter(counts)
                        .all(|region| votes.was_seen_up(region)),
                    "every affected region recovered before the resolution",
                );
            }
            (Resolved, Some(Resolution::Unobserved)) => {
                sim.count("unobserved ends");
                let is_silent = |region| {
                    !votes.has_surely_recovered(region)
                        && votes
                            .last_voted_down(region)
                            .is_none_or(|at| now >= at + secs(600))
                };
                require(
                    votes.up() >= needed.min(refuting) && affected_regions.any(is_silent),
                    "a region is excluded only after ten minutes without results",
                );
            }
            _ => {}
        }
    }

    fn check_flapping(
        &mut self,
        sim: &Sim,
        number: usize,
        incident: &Incident,
        transition: &Transition,
    ) {
        use Resolution::{Paused, Reassigned, Recovered, Removed};
        let (now, hold) = (sim.now(), sim.world.flap_hold);
        let require = |holds, invariant| {
            sim.require(
                holds || self.ages_unknown,
                invariant,
                &sim.world.monitors[number].spec.name,
            )
        };
        let monitor = &self.monitors[number];
        if matches!(incident.resolution, Some(Paused | Removed | Reassigned)) {
            self.monitors[number].notified_at.clear();
            return;
        }
        let mut counted = monitor.changes.clone();
        // One commit can both open and resolve an incident, before the opening is recorded as planned.
        let planned_now = self.may_be_in_maintenance(sim, number).then_some(now);
        counted.retain(|at| !monitor.uncounted_changes.contains(at) && Some(*at) != planned_now);
        if let ([.., first, _, last], Resolved | Narrowed) = (&counted[..], transition.kind)
            && now < *first + HOUR
            && transition.by.is_none()
        {
            let votes = self.votes(sim, number);
            let redundant = self.redundant_regions(sim, number);
            let down = sim
                .world
                .regions_of(&monitor.spec)
                .into_iter()
                .filter(|region| !redundant.contains(region))
                .filter_map(|region| votes.last_voted_down(region));
            let since = down
                .filter(|_| {
                    incident.resolution == Some(Recovered) && monitor.spec.down_after.is_zero()
                })
                .fold(*last, Duration::max);
            require(
                now >= since + hold,
                "a flapping incident resolves only after the hold period",
            );
        }
        // The replacement of a narrowed incident counts once, as its resolution.
        let is_notified = transition.by.is_none()
            && !self.may_be_in_maintenance(sim, number)
            && !replaces_narrowed(monitor.resolved_at, transition, now);
        let monitor = &mut self.monitors[number];
        if transition.kind == Flapping && incident.up_since().is_some() {
            sim.count("flapping monitors");
            require(
                monitor
                    .flapping_notified_at
                    .replace(now)
                    .is_none_or(|at| now >= at + HOUR),
                "\"up for now\" is notified once an hour at most",
            );
        }
        monitor.notified_at.retain(|&at| now < at + HOUR);
        monitor.notified_at.extend(is_notified.then_some(now));
        require(
            monitor.notified_at.len() <= 12 || hold < secs(1200),
            "a monitor causes 12 messages an hour at most",
        );
    }

    fn check_region_incident(&mut self, sim: &Sim, region: usize, incident: &Incident) {
        let (now, world, previous) = (sim.now(), &sim.world, &self.regions[region]);
        let is_quarantined = incident.is_open() && !incident.affected_regions.is_empty();
        let active = || (0..self.monitors.len()).filter(|&number| self.monitors[number].is_active);
        let regions: BTreeSet<_> = active()
            .flat_map(|number| world.regions_of(&self.monitors[number].spec))
            .collect();
        let others = self
            .regions
            .iter()
            .enumerate()
            .filter(|(other, it)| *other != region && it.quarantined_at.is_some());
        let has_room = others.count() < regions.len() / 3 && regions.contains(&region);
        match previous.quarantined_at {
            None if is_quarantined => {
                sim.count("quarantines");
                let here = || {
                    active().filter(|&number| {
                        self.monitors[number]
                            .spec
                            .regions
                            .contains(&world.regions[region])
                    })
                };
                let failing: Vec<_> = here()
                    .filter(|&number| self.votes(sim, number).fails_alone(region))
                    .collect();
                let hosts: BTreeSet<_> = failing.iter().map(|&number| world.host(number)).collect();
                let are_many = failing.len() >= 5
                    && hosts.len() >= 3
                    && failing.len() * 10 > here().count() * 3;
                sim.require(
                    are_many,
                    "a quarantine needs failures of 30 % of the monitors, at least 5 on 3 hosts, that pass elsewhere",
                    region,
                );
                sim.require(
                    has_room,
                    "a third of the regions is quarantined at most",
                    region,
                );
            }
            Some(since) if !is_quarantined => sim.require(
                now >= since + secs(300) || !has_room,
                "a quarantine lasts five minutes at least",
                region,
            ),
            None if !previous.is_reported => {
                sim.count("blind regions");
                // The last keepalive may be 15 s old.
                let faults = sim.faults.lock().unwrap();
                let was_blind = |at| {
                    faults.iter().any(|it| {
                        it.kind == Kind::Blind { region } && it.at <= at && at < it.until + secs(30)
                    })
                };
                sim.require(
                    was_blind(now) && was_blind(now.saturating_sub(secs(60))),
                    "a region is marked blind only after a minute without connectivity",
                    region,
                );
            }
            _ => {}
        }
        self.regions[region] = super::RegionRecord {
            is_reported: incident.is_open(),
            quarantined_at: is_quarantined.then(|| previous.quarantined_at.unwrap_or(now)),
            was_quarantined: previous.was_quarantined || is_quarantined,
        };
    }

    /// Outages in the fault phase must also be detected, at least by scheduled checks, if the
    /// coordinator was running and enough regions had healthy agents. Clock steps are no exception.
    pub(crate) fn check_outages_detected(&self, sim: &Sim) {
        let world = &sim.world;
        for (number, monitor) in self
            .monitors
            .iter()
            .enumerate()
            .filter(|(_, it)| it.is_active)
        {
            let spec = &monitor.spec;
            for outage in &world.faults {
                let due = outage.at
                    + spec.down_after
                    + spec.interval * (u32::from(spec.failures.get()) + 1)
                    + (spec.timeout + secs(4)) * (u32::from(spec.failures.get()) + 1);
                let touches =
                    |from: Duration, until: Duration| from < due && outage.at < until + secs(20);
                let is_healthy = |&region: &usize| {
                    let disturbs = |fault: &crate::faults::Fault| match fault.kind {
                        Kind::AgentRevoked { agent } => world.agents[agent] == region,
                        Kind::Link { agent, .. }
                        | Kind::AgentKilled { agent }
                        | Kind::AgentStopped { agent }
                        | Kind::AgentFrozen { agent } => {
                            world.agents[agent] == region && touches(fault.at, fault.until)
                        }
                        Kind::CannotCheck { .. } => {
                            let mut agents = world.agents_in(region);
                            agents.any(|it| {
                                fault.kind.obstacle(world, it, world.host(number)).is_some()
                            }) && touches(fault.at, fault.until)
                        }
                        kind => kind == Kind::Blind { region } && touches(fault.at, fault.until),
                    };
                    !self.regions[region].was_quarantined
                        && (!world.is_built_in(region) || region <= world.regions_of(spec)[0])
                        && !world.declines(region, spec.kind.host())
                        && !world.faults.iter().any(disturbs)
                };
                if matches!(outage.kind, Kind::Outage { host, region: None, .. } if host == world.host(number))
                    && due < outage.until
                    && monitor.edited_at < outage.at
                    && !monitor.mutes.touches(outage.at, due)
                    && !self
                        .killed_at
                        .iter()
                        .zip(&self.started_at)
                        .any(|(&from, &until)| touches(from, until))
                    && world
                        .regions_of(spec)
                        .into_iter()
                        .filter(is_healthy)
                        .count()
                        >= required(spec)
                {
                    let was_down =
                        monitor.status_flips.iter().filter(|&&at| at <= due).count() % 2 == 1;
                    sim.require(
                        was_down,
                        "an outage is also notified during the faults",
                        format_args!("{} by {due:?}", spec.name),
                    );
                }
            }
        }
    }
}

/// Whether a regional incident opens in the instant in which the previous incident was resolved.
fn replaces_narrowed(
    resolved_at: Option<Duration>,
    transition: &Transition,
    now: Duration,
) -> bool {
    (transition.kind, transition.scope, resolved_at) == (Opened, Scope::Regional, Some(now))
}

/// Whether a transition widens an incident that was already global.
fn stays_global(incident: &Incident, transition: &Transition) -> bool {
    let previous = incident
        .transitions
        .iter()
        .rfind(|it| it.seq < transition.seq);
    transition.kind == Widened && previous.is_some_and(|it| it.scope == Scope::Global)
}

fn check_structure(sim: &Sim, incident: &Incident) {
    let follows = |pair: &[Transition]| {
        let scopes = (pair[0].scope, pair[1].scope);
        let is_allowed = match pair[1].kind {
            Opened => false,
            Widened => matches!(scopes, (Scope::Regional | Scope::Global, Scope::Global)),
            Narrowed => scopes == (Scope::Global, Scope::Regional),
            _ => scopes.0 == scopes.1,
        };
        is_allowed && pair[0].kind != Resolved && pair[1].seq == pair[0].seq + 1
    };
    let transitions = &incident.transitions;
    sim.require(
        transitions[0].kind == Opened && transitions.windows(2).all(follows),
        "transitions follow the state graph",
        incident.id,
    );
    let mut later = incident.ended_at.into_iter().chain([incident.decided_at]);
    sim.require(
        later.all(|at| at >= incident.started_at),
        "an incident starts before it is decided or ends",
        incident.id,
    );
}

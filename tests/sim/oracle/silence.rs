//! The general rule: a monitor that no agent has passed for too long is reported, whatever the reason.
//!
//! This oracle compares the results that reached the engine with the outbox. It ignores votes and faults, so its only
//! exceptions are an operator's choices. It also checks the converse, that timely passes never trigger the rule.
//! [`super::reach`] verifies that the notifications arrive, and [`super::noise`] that nobody else receives them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_common::decide::{Status, detection_bound};
use vigilmon_common::fleet::unevaluated::outages::monitors_of;
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::{
    AFFECTED_MAX, Incident, IncidentStatus, Resolution, Scope, Subject, Transition, TransitionKind,
};
use vigilmon_common::monitor::{CheckHash, Monitor, MonitorSpec, Severity};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::outcome::{Outcome, ReasonCode};
use vigilmon_common::result::CheckResult;
use vigilmon_common::vote::SummaryEntry;

use super::ancestors::{GRACE, WARM_UP};
use super::{LAG, Record};
use crate::coordinator::receiver;
use crate::simulation::Sim;
use crate::world::{HOOK, MAIL, World, secs};

/// The time from the request for a check until the monitor is overdue.
const BACKSTOP_DELAY: Duration = secs(60);
const SLACK: Duration = secs(15);
/// The time from the end of a hold until the monitor is reported: one review, and the wait for its check.
const RECHECK: Duration = secs(70);
/// The time between two groups of outages without a quorum.
const OUTAGE_SPACING: Duration = secs(30);
/// The time between two `monitors_unjudged` incidents of an audience doubles from this to an hour.
const UNEVALUATED_SPACING: Duration = secs(60);
const HOUR: Duration = secs(3600);

#[derive(Default)]
pub(super) struct Backstop {
    pub(super) waits: Vec<Wait>,
    /// The open system incidents whose opening has entered the outbox.
    reports: BTreeMap<IncidentId, Report>,
    /// The transitions that report a flapping monitor as up for now.
    up_for_now: BTreeSet<(IncidentId, u32)>,
    next_outage_group: Duration,
    /// When each audience's latest `monitors_unjudged` incident opened, and how long the next must wait.
    unevaluated: BTreeMap<Audience, (Duration, Duration)>,
    /// The audience of each open `monitors_unjudged` incident.
    open: BTreeMap<IncidentId, Audience>,
}

/// The severity of monitors, and whether they notify more than the webhook. `None` for monitors that still pass.
type Audience = Option<(Severity, bool)>;

/// How long one monitor has gone without a passed check.
pub(super) struct Wait {
    check_hash: CheckHash,
    /// How long it may do so before a check is requested.
    pub(super) limit: Duration,
    restarted_at: Duration,
    /// When the incidents of its regions last covered it. The wait may restart then too.
    covered_at: Duration,
    /// Since when its committed status has been unknown. `None` while it has a verdict.
    pub(super) unknown_since: Option<Duration>,
    /// The start of the latest passed check that reached the engine.
    pub(super) passed_at: Duration,
    /// The same for live results that arrived within the limit.
    timely_pass_at: Duration,
    /// Since when the limit has been exceeded without a report.
    exceeded_at: Option<Duration>,
    /// When a window or an ancestor last held its notifications.
    held_at: Duration,
    /// When it last had to wait for the next group.
    grouped_at: Duration,
    /// When a `monitors_unjudged` incident last reported it to its audience.
    reported_at: Option<Duration>,
    /// For the webhook and for email, since when [`super::reach`] expects a delivery.
    pub(super) unreached_at: [Option<Duration>; 2],
    /// The incident and time of the webhook's latest notification, if that reports a global failure.
    alert: Option<(IncidentId, Duration)>,
    /// The reason of the latest result, if that was inconclusive.
    obstacle: Option<ReasonCode>,
}

/// What a system incident has notified.
enum Report {
    /// The monitors that were listed in the opening, and still are.
    Outage(BTreeSet<usize>),
    Unevaluated(BTreeSet<usize>),
    /// The region is lost or blind, unless the incident names it as quarantined.
    Region(usize),
}

impl Backstop {
    pub(super) fn new(world: &World) -> Self {
        let waits = world.monitors.iter().map(|monitor| Wait {
            check_hash: monitor.spec.check_hash(),
            limit: limit(&monitor.spec),
            restarted_at: Duration::ZERO,
            covered_at: Duration::ZERO,
            unknown_since: Some(Duration::ZERO),
            passed_at: Duration::ZERO,
            timely_pass_at: Duration::ZERO,
            exceeded_at: None,
            held_at: Duration::ZERO,
            grouped_at: Duration::ZERO,
            reported_at: None,
            unreached_at: [None; 2],
            alert: None,
            obstacle: None,
        });
        Self {
            waits: waits.collect(),
            ..Self::default()
        }
    }

    pub(super) fn restart(&mut self, now: Duration) {
        self.waits.iter_mut().for_each(|wait| wait.restart(now));
        self.unevaluated.clear();
    }

    pub(super) fn status_stored(&mut self, monitor: usize, status: Option<Status>, now: Duration) {
        let since = &mut self.waits[monitor].unknown_since;
        let has_verdict = matches!(status, Some(Status::Up | Status::Degraded | Status::Down));
        *since = (!has_verdict).then(|| since.unwrap_or(now));
    }

    pub(super) fn is_up_for_now(&self, incident: IncidentId, seq: u32) -> bool {
        self.up_for_now.contains(&(incident, seq))
    }

    /// The open system incidents that have reported a monitor.
    pub(super) fn reports_of(&self, monitor: usize) -> impl Iterator<Item = IncidentId> {
        self.reports
            .iter()
            .filter_map(move |(id, report)| match report {
                Report::Outage(all) | Report::Unevaluated(all) => {
                    all.contains(&monitor).then_some(*id)
                }
                Report::Region(_) => None,
            })
    }
}

impl Wait {
    fn passed(&mut self, now: Duration, age: Duration) {
        let started = now.saturating_sub(age);
        if started > self.passed_at.max(self.restarted_at) {
            (self.exceeded_at, self.unreached_at) = (None, [None; 2]);
        }
        self.passed_at = self.passed_at.max(started);
    }

    fn restart(&mut self, now: Duration) {
        (self.restarted_at, self.exceeded_at, self.unreached_at) = (now, None, [None; 2]);
    }

    /// Whether the limit has been exceeded, and not only while the incidents of its regions covered the monitor.
    pub(super) fn is_exceeded(&self, now: Duration) -> bool {
        now >= self.passed_at.max(self.restarted_at).max(self.covered_at) + self.limit
    }

    /// When the monitor must have been reported, if it has been due for a check since this time.
    pub(super) fn deadline(&self, since: Duration) -> Duration {
        let overdue_at = since + BACKSTOP_DELAY;
        overdue_at.max(self.held_at + RECHECK).max(self.grouped_at) + SLACK
    }
}

/// The monitors whose routes, windows and checks apply to a system incident.
pub(super) fn followed_monitors(incident: &Incident) -> Option<&[String]> {
    match &incident.subject {
        Subject::System(details) if incident.scheduled.has_audience => Some(&details.affected),
        _ => None,
    }
}

fn limit(spec: &MonitorSpec) -> Duration {
    detection_bound(spec, 1)
}

/// The monitors that a system incident lists.
pub(super) fn listed(world: &World, incident: &Incident) -> BTreeSet<usize> {
    let Subject::System(details) = &incident.subject else {
        return BTreeSet::new();
    };
    let monitors = 0..world.monitors.len();
    monitors
        .filter(|&it| details.affected.contains(&world.name(it)))
        .collect()
}

impl Record {
    pub(super) fn result_delivered(&mut self, sim: &Sim, result: &CheckResult) {
        let wait = &mut self.backstop.waits[sim.world.monitor(result.monitor)];
        if result.check_hash != wait.check_hash {
            return;
        }
        wait.obstacle = None;
        let age = sim.wall().since(result.started);
        match &result.outcome {
            Outcome::Up | Outcome::Degraded(_) => {
                wait.passed(sim.now(), age);
                if age + LAG < wait.limit {
                    wait.timely_pass_at = wait.timely_pass_at.max(sim.now().saturating_sub(age));
                }
            }
            Outcome::Down(_) => {}
            Outcome::Inconclusive(reason) => wait.obstacle = Some(reason.code),
        }
    }

    pub(crate) fn summary_delivered(&mut self, sim: &Sim, entry: &SummaryEntry) {
        let wait = &mut self.backstop.waits[sim.world.monitor(entry.monitor)];
        let age = match entry.outcome {
            Outcome::Up | Outcome::Degraded(_) => Some(entry.age),
            Outcome::Down(_) => entry.other_age,
            Outcome::Inconclusive(_) => None,
        };
        if let Some(age) = age.filter(|_| entry.check_hash == wait.check_hash) {
            wait.passed(sim.now(), age);
        }
    }

    /// Excludes a suspension of the coordinator from all waits. Call this when it begins.
    pub(crate) fn suspended(&mut self, duration: Duration) {
        for wait in &mut self.backstop.waits {
            let times = [
                &mut wait.restarted_at,
                &mut wait.covered_at,
                &mut wait.passed_at,
                &mut wait.timely_pass_at,
            ];
            let unreached = wait.unreached_at.iter_mut().flatten();
            for at in times
                .into_iter()
                .chain(&mut wait.exceeded_at)
                .chain(unreached)
            {
                *at += duration;
            }
        }
    }

    /// Call this before the monitor's record is updated.
    pub(super) fn update_wait(&mut self, sim: &Sim, saved: &Monitor) {
        let number = sim.world.monitor(saved.id);
        let wait = &mut self.backstop.waits[number];
        let before = &self.monitors[number];
        let mut regions = saved.spec.regions.iter();
        let has_new_region = regions.any(|it| !before.spec.regions.contains(it));
        if wait.check_hash != saved.spec.check_hash() || has_new_region || !before.is_active {
            wait.restart(sim.now());
        }
        // A shorter limit applies from the edit, unless the previous one ends earlier.
        let shortened_by = wait.limit.saturating_sub(limit(&saved.spec));
        if !shortened_by.is_zero() && wait.exceeded_at.is_none() {
            let since = wait.passed_at.max(wait.restarted_at);
            wait.restart(sim.now().min(since + shortened_by));
        }
        (wait.check_hash, wait.limit) = (saved.spec.check_hash(), limit(&saved.spec));
    }

    pub(super) fn record_reports(&mut self, sim: &Sim, incident: &Incident, new: &[Transition]) {
        let (now, backstop) = (sim.now(), &mut self.backstop);
        for transition in new.iter().filter(|it| it.kind == TransitionKind::Flapping) {
            if incident.up_since().is_some() {
                backstop.up_for_now.insert((incident.id, transition.seq));
            }
        }
        // An outage without a quorum that an operator has resolved covers its monitors until they recover.
        let is_muted = incident.resolution == Some(Resolution::Forced)
            && monitors_of(incident).is_some_and(|it| !it.is_empty());
        if !incident.is_open() && !is_muted {
            backstop.reports.remove(&incident.id);
            backstop.open.remove(&incident.id);
        }
        if let Some(Report::Outage(monitors) | Report::Unevaluated(monitors)) =
            backstop.reports.get_mut(&incident.id)
        {
            let listed = listed(&sim.world, incident);
            if listed.len() < AFFECTED_MAX {
                monitors.retain(|it| listed.contains(it));
            }
        }
        if new.iter().all(|it| it.kind != TransitionKind::Opened) {
            return;
        }
        if monitors_of(incident).is_some() {
            sim.count("outages without a quorum");
            backstop.next_outage_group = now + OUTAGE_SPACING;
        } else if incident.reason.code == ReasonCode::MonitorsUnjudged {
            sim.count("reports of unevaluated monitors");
            self.record_unevaluated(sim, incident);
        } else {
            return;
        }
        for monitor in listed(&sim.world, incident) {
            self.check_report_is_due(sim, monitor);
        }
        self.check_report(sim, incident);
    }

    fn record_unevaluated(&mut self, sim: &Sim, incident: &Incident) {
        let (now, mut monitors) = (sim.now(), listed(&sim.world, incident));
        monitors.retain(|_| followed_monitors(incident).is_some());
        let audience = monitors.first().and_then(|&it| self.audience(sim, it));
        let backstop = &mut self.backstop;
        let spacing = match backstop.unevaluated.get(&audience) {
            Some(&(at, spacing)) if now < at + HOUR + LAG || spacing == HOUR => {
                HOUR.min(spacing * 2)
            }
            _ => UNEVALUATED_SPACING,
        };
        backstop.unevaluated.insert(audience, (now, spacing));
        backstop.open.insert(incident.id, audience);
        for monitor in monitors {
            backstop.waits[monitor].reported_at = Some(now);
        }
    }

    fn audience(&self, sim: &Sim, monitor: usize) -> Audience {
        let severity = self.monitors[monitor].spec.severity;
        Some((severity, sim.world.is_routed(monitor, MAIL)))
    }

    /// When both types of report may be sent for a monitor.
    fn next_group(&self, sim: &Sim, monitor: usize) -> Duration {
        let (backstop, audience) = (&self.backstop, self.audience(sim, monitor));
        let reported_at = backstop.waits[monitor].reported_at;
        let is_noisy = reported_at.is_some_and(|at| sim.now() < at + HOUR)
            || backstop.open.values().any(|it| *it == audience);
        let unevaluated = backstop.unevaluated.get(&audience);
        let unevaluated = unevaluated.map(|&(at, spacing)| {
            at + if is_noisy {
                spacing
            } else {
                UNEVALUATED_SPACING
            }
        });
        backstop
            .next_outage_group
            .max(unevaluated.unwrap_or_default())
    }

    /// A monitor that has a verdict is listed in a system incident only if it is overdue.
    fn check_report_is_due(&self, sim: &Sim, monitor: usize) {
        let (now, wait) = (sim.now(), &self.backstop.waits[monitor]);
        let edited_at = self.edited_at(monitor);
        // The unknown status is not committed during the warm-up.
        if wait.unknown_since.is_some() || now < self.last_start().max(edited_at) + WARM_UP + LAG {
            return;
        }
        sim.count("overdue monitors with a verdict");
        // An earlier pass may have exceeded the limit that applied before the edit.
        let since = wait.timely_pass_at.max(wait.restarted_at);
        sim.require(
            since < edited_at || now + LAG >= since + wait.limit + BACKSTOP_DELAY,
            "timely passes never trigger the backstop",
            sim.world.name(monitor),
        );
    }

    /// Records a notification that has just become ready to be sent.
    pub(super) fn record_notification(&mut self, sim: &Sim, entry: &OutboxEntry) {
        let OutboxEntrySubject::Incident(id) = entry.subject else {
            return;
        };
        let (world, incident) = (&sim.world, &self.incidents[&id]);
        match &incident.subject {
            Subject::Monitor(details)
                if !details.is_heartbeat() && world.role(receiver(entry.channel)) == HOOK =>
            {
                let mut transitions = incident.transitions.iter();
                if transitions.any(|it| it.seq == entry.seq && it.by.is_none()) {
                    let is_failure = incident.scope == Scope::Global
                        && !self.backstop.is_up_for_now(id, entry.seq);
                    self.backstop.waits[world.monitor(details.id)].alert =
                        is_failure.then_some((id, sim.now()));
                }
            }
            Subject::System(details) if incident.is_open() && entry.event.ends_with(".opened") => {
                let mut monitors = listed(world, incident);
                let report = match incident.reason.code {
                    _ if monitors_of(incident).is_some() => Report::Outage(monitors),
                    ReasonCode::MonitorsUnjudged => {
                        // The summary counts the monitors that do not fit in the list.
                        if monitors.len() == AFFECTED_MAX {
                            monitors.extend(0..world.monitors.len());
                        }
                        Report::Unevaluated(monitors)
                    }
                    ReasonCode::RegionLost | ReasonCode::RegionQuarantined => {
                        Report::Region(world.region(&details.resource))
                    }
                    _ => return,
                };
                self.backstop.reports.entry(id).or_insert(report);
            }
            _ => {}
        }
    }

    /// Whether a monitor's own incident has reported its current failure, or need not.
    fn has_alerted(&self, sim: &Sim, monitor: usize) -> bool {
        let open = self.monitors[monitor].open.as_ref();
        let Some(open) = open.filter(|it| it.scope == Scope::Global && it.up_since().is_none())
        else {
            return false;
        };
        if self.is_refuted(monitor, open) {
            return false;
        }
        // The deadlines of held openings have their own oracle, until an acknowledgment cancels them.
        let is_held = || {
            let mut ancestors = self.graph.ancestors(monitor).into_iter();
            (open.status == IncidentStatus::Open && self.notified_at(open.id, HOOK).is_none())
                || ancestors.any(|it| self.may_hold(sim, it, self.holder(sim, HOOK), GRACE))
        };
        let is_current = |(id, at)| id == open.id && at >= self.failure_committed_at(open);
        self.needs_no_notification(sim, open)
            || self.backstop.waits[monitor].alert.is_some_and(is_current)
            || is_held()
    }

    /// Whether an active monitor has gone without a passed check for its detection time.
    pub(super) fn is_past_limit(&self, sim: &Sim, monitor: usize) -> bool {
        let wait = &self.backstop.waits[monitor];
        self.monitors[monitor].is_active
            && sim.now() >= wait.passed_at.max(wait.restarted_at) + wait.limit
    }

    /// Whether a notified outage without a quorum lists the monitor.
    pub(crate) fn is_in_outage_report(&self, monitor: usize) -> bool {
        let mut reports = self.backstop.reports.values();
        reports.any(|it| matches!(it, Report::Outage(monitors) if monitors.contains(&monitor)))
    }

    pub(crate) fn is_in_unevaluated_report(&self, monitor: usize) -> bool {
        let mut reports = self.backstop.reports.values();
        reports.any(|it| matches!(it, Report::Unevaluated(monitors) if monitors.contains(&monitor)))
    }

    /// Whether each region that could check the monitor is reported as lost or blind.
    fn are_regions_reported(&self, sim: &Sim, monitor: usize) -> bool {
        let is_reported = |region: usize| {
            self.backstop.reports.iter().any(|(id, report)| {
                matches!(report, Report::Region(it) if *it == region)
                    && self.incidents[id].affected_regions.is_empty()
            })
        };
        if self.backstop.reports.is_empty() {
            return false;
        }
        let regions = sim.world.regions_of(&self.monitors[monitor].spec);
        // A blind region that never checks the monitor explains nothing.
        let declines = |region: usize| {
            let mut agents = sim.world.agents_in(region).map(|it| &self.agents[it]);
            sim.world
                .declines(region, self.monitors[monitor].spec.kind.host())
                && agents.all(|it| it.lost_at.or(it.revoked_at).is_none())
        };
        regions.iter().any(|&it| is_reported(it) && !declines(it))
            && (regions.iter()).all(|&it| is_reported(it) || self.may_decline(sim, monitor, it))
    }

    /// The longest time from now until a monitor without further passes must be reported.
    pub(crate) fn report_bound(&self, sim: &Sim, monitor: usize) -> Duration {
        let passing = self.backstop.unevaluated.get(&None);
        let passing = passing.map_or(Duration::ZERO, |&(at, spacing)| at + spacing);
        let grouping = passing.max(self.next_group(sim, monitor));
        let grouping = grouping.saturating_sub(sim.now());
        grouping.max(self.backstop.waits[monitor].limit + BACKSTOP_DELAY) + SLACK
    }

    pub(super) fn check_silence(&mut self, sim: &Sim) {
        let now = sim.now();
        if self.killed_at.len() > self.started_at.len() {
            return;
        }
        for monitor in (0..self.monitors.len()).filter(|&it| self.monitors[it].is_active) {
            let is_covered = self.are_regions_reported(sim, monitor);
            let wait = &mut self.backstop.waits[monitor];
            if is_covered {
                wait.covered_at = now;
            }
            if !wait.is_exceeded(now) {
                wait.exceeded_at = None;
                continue;
            }
            let is_reported = self.has_alerted(sim, monitor)
                || self.monitors[monitor].mutes.is_muted()
                || self.backstop.reports_of(monitor).next().is_some();
            let is_held = self.is_held(sim, monitor, self.holder(sim, HOOK));
            let next_group = self.next_group(sim, monitor);
            let wait = &mut self.backstop.waits[monitor];
            if is_held {
                wait.held_at = now;
            }
            wait.grouped_at = wait.grouped_at.max(next_group.min(now));
            if is_reported {
                wait.exceeded_at = None;
                continue;
            }
            let since = *wait.exceeded_at.get_or_insert(now);
            if now > wait.deadline(since) {
                let about = format!("m{monitor}, past its limit since {since:?}");
                sim.require(false, self.silence_invariant(monitor), about);
            }
        }
    }

    /// Whether a window or an ancestor is a valid reason not to notify a receiver of a monitor.
    pub(super) fn is_held(&self, sim: &Sim, monitor: usize, receiver: usize) -> bool {
        let mut ancestors = self.graph.ancestors(monitor).into_iter();
        self.is_silenced(monitor, receiver, sim.wall())
            || ancestors.any(|it| self.may_hold(sim, it, receiver, Duration::ZERO))
    }

    /// Names the likely cause of a violation, so that each mutant must be caught in its own scenario.
    fn silence_invariant(&self, monitor: usize) -> &'static str {
        let mut reports = self.backstop.reports.values();
        let is_absorbed = reports.any(|it| matches!(it, Report::Unevaluated(_)));
        let open = self.monitors[monitor].open.as_ref();
        match self.backstop.waits[monitor].obstacle {
            _ if open
                .is_some_and(|it| it.scope == Scope::Global && self.is_refuted(monitor, it)) =>
            {
                "no outage stays silent behind a lost region"
            }
            _ if open.is_some_and(|it| it.status == IncidentStatus::Acknowledged) => {
                "no outage stays silent after an acknowledgment"
            }
            _ if is_absorbed => "no outage stays silent behind an open system incident",
            Some(ReasonCode::AddressDenied) => "no outage stays silent when an address is denied",
            Some(_) => "no outage stays silent when checks are inconclusive",
            None if open.is_some_and(|it| it.scope == Scope::Global) => {
                "no outage stays silent after flapping"
            }
            None => "no outage stays silent",
        }
    }
}

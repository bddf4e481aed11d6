//! Reports monitors that cannot be evaluated although their agents are connected, for example
//! because of an unresponsive resolver, a denied address or an unsupported check type. An outage of
//! such a monitor would otherwise go unnoticed.
//!
//! A monitor is reported once it has lacked a verdict for some minutes, or as soon as the backstop
//! finds it [overdue](crate::decide::Unreported), unless it is on [`hold`]. [`groups`] assigns it to a
//! system incident. A monitor whose regions are lost or blind is left to their incidents, unless another region has a fault. If
//! it is down in the regions that do report, [`outages`] reports it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vigilmon_model::id::{MonitorId, ProjectId};
use vigilmon_model::monitor::{CompactMonitor, CompactSpec};
use vigilmon_model::name::Region;
use vigilmon_model::outcome::{OutcomeKind, Reason, ReasonCode};
use vigilmon_model::plural::pluralize;
use vigilmon_model::rdap;
use vigilmon_model::session::assignment::{MonitorRejectionReason, Reject};
use vigilmon_model::text::{abbreviated_to, truncate_after};
use vigilmon_model::time::Time;

use super::presence::WARM_UP;
use super::system::Cause;
use crate::decide::{RegionView, View, is_fault};
use crate::incident::VoteState;

pub mod groups;
pub mod hold;
pub mod outages;

/// How long a monitor may lack a verdict before it is reported.
pub const REPORT_DELAY: Duration = Duration::from_secs(5 * 60);
/// The same delay if the cause is a fault, which the retries have not overcome by then.
const FAULT_REPORTED_AFTER: Duration = Duration::from_secs(60);
/// The subject of the first incident.
pub const ABOUT: &str = "monitors";
/// The maximum number of distinct reasons in the summary.
const REASONS_MAX: usize = 3;
/// The maximum number of monitor names per reason.
const NAMES_MAX: usize = 5;
/// The maximum length of a reason in characters, so that chat services show the whole summary.
const REASON_MAX: usize = 160;

/// Whether a monitor lacks a verdict only because regions have no agent.
#[must_use]
pub fn lacks_agents(view: &View, has_agent: impl Fn(&Region) -> bool) -> bool {
    let could_vote = |r: &&RegionView| has_vote(r) || !has_agent(&r.region);
    view.lacks_votes()
        && view.regions.iter().filter(could_vote).count() >= usize::from(view.required)
}

/// Whether a region has no vote on a monitor because its agents lack connectivity.
#[must_use]
pub fn is_blind_in(view: &View, region: &Region) -> bool {
    let region_view = view.regions.iter().find(|r| r.region == *region);
    region_view
        .and_then(|r| r.reason.as_ref())
        .is_some_and(|reason| reason.code == ReasonCode::AgentBlind)
}

/// Shows an agent's rejection of the monitor as the reason, if its region has no vote.
pub fn note_reject(view: &mut View, region: &Region, reject: &Reject) {
    let mut regions = view.regions.iter_mut();
    if let Some(region_view) = regions.find(|r| r.region == *region && !has_vote(r)) {
        let code = match reject.reason {
            MonitorRejectionReason::AddressDenied => ReasonCode::AddressDenied,
            MonitorRejectionReason::Limit => ReasonCode::AgentOverload,
            MonitorRejectionReason::Unsupported | MonitorRejectionReason::Invalid => {
                ReasonCode::AgentCapability
            }
        };
        region_view.reason = Some(Reason::new(code, reject.text.as_str()));
        region_view.is_inconclusive = true;
        region_view.no_vote_reason = rejection_text(reject);
    }
}

/// Describes an agent's rejection of a monitor.
#[must_use]
pub fn rejection_text(reject: &Reject) -> String {
    format!("its agent cannot run this check: {}", reject.text)
}

fn has_vote(region: &RegionView) -> bool {
    matches!(region.vote_state, VoteState::Failing | VoteState::Passing)
}

/// The start of a monitor's last passed check, unless its region has failed since.
fn last_pass(view: &View, now: Time) -> Option<Time> {
    let regions = view.regions.iter();
    let passed = regions.filter(|it| it.outcome != Some(OutcomeKind::Down));
    passed.filter_map(|it| it.age).min().map(|age| now - age)
}

/// When a monitor without a verdict last passed. If the results no longer show that, it presumably did in the interval
/// before it became unknown. The epoch if it has not passed since its last edit.
#[must_use]
pub fn passed_at(monitor: &CompactMonitor, view: &View, now: Time) -> Time {
    let presumed = Some(view.since - monitor.spec.interval).filter(|at| *at >= monitor.updated_at);
    last_pass(view, now).or(presumed).unwrap_or(Time::EPOCH)
}

/// A monitor that currently cannot be evaluated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Unevaluated {
    pub name: String,
    /// Why a region with an agent has no vote.
    pub reason: String,
    /// The delay before the monitor is reported.
    pub report_delay: Duration,
}

impl Unevaluated {
    /// Classifies a monitor. Returns `None` if it has a verdict, or only lacks agents. The incident of
    /// a lost region may be weeks old, so it does not cover a fault in another region.
    #[must_use]
    pub fn find(
        name: &str,
        interval: Duration,
        view: &View,
        has_agent: impl Fn(&Region) -> bool,
    ) -> Option<Self> {
        if !view.lacks_votes() {
            return None;
        }
        let without_vote = view.regions.iter().filter(|r| !has_vote(r));
        let without_vote: Vec<_> = without_vote
            .filter(|r| has_agent(&r.region) && !is_redundant(r))
            .collect();
        let fault = without_vote.iter().find_map(|r| fault_of(r));
        if fault.is_none() && lacks_agents(view, &has_agent) {
            return None;
        }
        let known = fault.or_else(|| without_vote.iter().find_map(|r| inconclusive_reason(r)));
        Some(Self {
            name: name.to_owned(),
            reason: match known {
                Some(reason) => reason.to_string(),
                None => without_vote
                    .first()
                    .map(|r| r.no_vote_reason.clone())
                    .unwrap_or_default(),
            },
            // Without a known reason, the next scheduled result may simply be outstanding.
            report_delay: match known {
                // The agent waits before it retries a failed lookup.
                Some(reason) if reason.code == ReasonCode::DomainUnknown => {
                    REPORT_DELAY + rdap::RETRY_AFTER + interval
                }
                Some(_) if fault.is_some() => FAULT_REPORTED_AFTER,
                Some(_) => REPORT_DELAY,
                None => REPORT_DELAY + interval * 2,
            },
        })
    }

    /// Like [`Self::find`], and also waits for the monitor's `down_after`.
    #[must_use]
    pub fn of(
        spec: &CompactSpec,
        view: &View,
        has_agent: impl Fn(&Region) -> bool,
    ) -> Option<Self> {
        let mut found = Self::find(spec.name.as_str(), spec.interval, view, has_agent)?;
        found.report_delay += spec.down_after;
        Some(found)
    }

    /// Whether [`Self::overdue`] has described the monitor.
    #[must_use]
    pub const fn is_overdue(&self) -> bool {
        self.report_delay.is_zero()
    }

    /// Whether the monitor is about to be reported: a fault prevents its verdict, and it has no `down_after`.
    #[must_use]
    pub fn is_imminent(&self) -> bool {
        self.report_delay == FAULT_REPORTED_AFTER
    }

    /// Describes an overdue monitor, which is reported without delay.
    #[must_use]
    pub fn overdue(name: &str, view: &View) -> Self {
        let fault = view.regions.iter().find_map(fault_of);
        let known = fault.or_else(|| view.regions.iter().find_map(inconclusive_reason));
        Self {
            name: name.to_owned(),
            reason: known.map_or_else(
                || "no recent check has passed".to_owned(),
                Reason::to_string,
            ),
            report_delay: Duration::ZERO,
        }
    }
}

/// Whether another built-in region votes in its place.
const fn is_redundant(region: &RegionView) -> bool {
    region.declines && region.reason.is_none()
}

/// The fault that prevents a region's vote. Blindness is omitted, because it has its own incident.
fn fault_of(region: &RegionView) -> Option<&Reason> {
    let reason = inconclusive_reason(region)?;
    (!region.declines && is_fault(reason) && reason.code != ReasonCode::AgentBlind)
        .then_some(reason)
}

/// Whether every region that can check a monitor is unavailable. One such region is not enough: its
/// incident may be weeks old, and must not hide a new fault of the others.
#[must_use]
pub fn is_covered(view: &View, is_unavailable: impl Fn(&Region) -> bool) -> bool {
    let mut eligible = view.regions.iter().filter(|r| !r.declines).peekable();
    eligible.peek().is_some() && eligible.all(|r| is_unavailable(&r.region))
}

fn inconclusive_reason(region: &RegionView) -> Option<&Reason> {
    region.reason.as_ref().filter(|_| region.is_inconclusive)
}

/// Tracks how long monitors have lacked a verdict.
#[derive(Debug)]
pub struct Watch {
    /// The monitors that lack agents for a quorum and are down in their other regions.
    pub outages: outages::Outages,
    pub groups: groups::Groups,
    started: Time,
    lacking: BTreeMap<MonitorId, MissingVerdict>,
    /// For each set of regions that were lost or blind together, when one of them last returned.
    returned: BTreeMap<BTreeSet<Region>, Time>,
}

#[derive(Clone, Copy, Debug)]
struct MissingVerdict {
    since: Time,
    /// Whether the reporting delay has elapsed. The monitor then stays listed until it has a verdict,
    /// even if its agent reconnects and has not yet repeated the reason.
    is_listed: bool,
    hold: hold::Hold,
    recovery: hold::Hold,
}

impl Watch {
    #[must_use]
    pub const fn new(now: Time) -> Self {
        Self {
            outages: outages::Outages::new(now),
            groups: groups::Groups::new(),
            started: now,
            lacking: BTreeMap::new(),
            returned: BTreeMap::new(),
        }
    }

    /// Shifts all timestamps after a wall clock step.
    pub fn clock_set(&mut self, by_millis: i64) {
        let Self {
            outages,
            groups,
            started,
            lacking,
            returned,
        } = self;
        outages.clock_set(by_millis);
        groups.clock_set(by_millis);
        for at in returned.values_mut().chain([started]) {
            *at = at.moved(by_millis);
        }
        for MissingVerdict {
            since,
            is_listed: _,
            hold,
            recovery,
        } in lacking.values_mut()
        {
            for at in [since]
                .into_iter()
                .chain(&mut hold.released_at)
                .chain(&mut recovery.released_at)
            {
                *at = at.moved(by_millis);
            }
        }
    }

    /// Whether agents may still be reconnecting after the start.
    #[must_use]
    pub fn is_starting(&self, now: Time) -> bool {
        now < self.started + WARM_UP
    }

    /// Records that one of these regions has returned, all of which were reported as lost or blind.
    pub fn region_returned(&mut self, unavailable: BTreeSet<Region>, now: Time) {
        self.returned
            .retain(|regions, _| !regions.is_subset(&unavailable));
        self.returned.insert(unavailable, now);
    }

    /// When the monitor was last [covered](is_covered) by the incidents of its regions, if that has ended.
    #[must_use]
    pub fn covered_until(&self, view: &View) -> Option<Time> {
        let covering = self
            .returned
            .iter()
            .filter(|(regions, _)| is_covered(view, |it| regions.contains(it)));
        covering.map(|(_, at)| *at).max()
    }

    /// Records the complete set of monitors that lack a verdict, and returns those whose delay has elapsed.
    pub fn due(&mut self, found: &BTreeMap<MonitorId, Unevaluated>, now: Time) -> Vec<MonitorId> {
        self.lacking
            .retain(|monitor, _| found.contains_key(monitor));
        let mut due = Vec::new();
        for (&monitor, entry) in found {
            let fresh = MissingVerdict {
                since: now,
                is_listed: false,
                hold: hold::Hold::default(),
                recovery: hold::Hold::default(),
            };
            let lacking = self.lacking.entry(monitor).or_insert(fresh);
            lacking.is_listed |= lacking.since + entry.report_delay <= now;
            due.extend(lacking.is_listed.then_some(monitor));
        }
        due
    }

    /// Records what holds the report of a monitor that was passed to [`Self::due`].
    pub fn hold(&mut self, id: MonitorId, holder: Option<hold::Holder>, now: Time) -> hold::Next {
        let lacking = self.lacking.get_mut(&id);
        lacking.map_or(hold::Next::Wait, |it| it.hold.advance(holder, now))
    }

    /// Like [`Self::hold`], for the report that a region still passes. `is_down` means that none does, and that the
    /// monitor's own incident has alerted. The first pass after that can precede the recovery of the other regions.
    pub fn hold_recovery(&mut self, id: MonitorId, is_down: bool, now: Time) -> hold::Next {
        let (lacking, holder) = (
            self.lacking.get_mut(&id),
            is_down.then_some(hold::Holder::Report),
        );
        lacking.map_or(hold::Next::Wait, |it| it.recovery.advance(holder, now))
    }

    /// Whether a region still passes a monitor that was passed to [`Self::due`]. `None` while only earlier passes
    /// vote: regions check at different times, so the fault may just not have reached them yet.
    #[must_use]
    pub fn still_passes(
        &self,
        id: MonitorId,
        spec: &CompactSpec,
        view: &View,
        now: Time,
    ) -> Option<bool> {
        let recent = last_pass(view, now).filter(|at| now <= *at + spec.interval + spec.timeout);
        let votes_up = || {
            view.regions
                .iter()
                .any(|it| it.vote_state == VoteState::Passing)
        };
        match recent >= Some(self.lacking.get(&id)?.since) {
            true => Some(true),
            false => (!votes_up()).then_some(false),
        }
    }

    /// Describes some of the monitors that were passed to [`Self::due`].
    #[must_use]
    pub fn cause(
        &self,
        monitors: &[MonitorId],
        found: &BTreeMap<MonitorId, Unevaluated>,
        now: Time,
    ) -> Cause {
        let entries = monitors.iter().filter_map(|id| found.get(id));
        let mut affected: Vec<_> = entries.clone().map(|it| it.name.clone()).collect();
        affected.sort_unstable();
        let since = monitors
            .iter()
            .filter_map(|id| self.lacking.get(id))
            .map(|it| it.since);
        Cause {
            code: ReasonCode::MonitorsUnjudged,
            resource: ABOUT.to_owned(),
            summary: summary(entries),
            affected,
            since: since.min().unwrap_or(now),
            project: ProjectId::DEFAULT,
        }
    }
}

/// `2 monitors cannot be evaluated although agents are connected: no answer from the resolver (api, web)`.
fn summary<'a>(reportable: impl Iterator<Item = &'a Unevaluated>) -> String {
    let mut reasons: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for entry in reportable {
        reasons.entry(&entry.reason).or_default().push(&entry.name);
    }
    let mut reasons: Vec<_> = reasons.into_iter().collect();
    reasons.sort_by_key(|(_, names)| std::cmp::Reverse(names.len()));
    let count: usize = reasons.iter().map(|(_, names)| names.len()).sum();
    let mut parts: Vec<_> = reasons.iter().take(REASONS_MAX).map(with_names).collect();
    if let Some(others) = reasons.get(REASONS_MAX..).filter(|rest| !rest.is_empty()) {
        let monitors: usize = others.iter().map(|(_, names)| names.len()).sum();
        parts.push(format!("other reasons ({monitors} more)"));
    }
    format!(
        "{} cannot be evaluated although agents are connected: {}",
        pluralize(count, "monitor"),
        parts.join("; ")
    )
}

fn with_names((reason, names): &(&str, Vec<&str>)) -> String {
    let shown = truncate_after(reason, REASON_MAX);
    let mut names = names.clone();
    names.sort_unstable();
    format!("{shown} ({})", abbreviated_to(names, NAMES_MAX))
}

#[cfg(test)]
mod tests;

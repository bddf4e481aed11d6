//! Policy simulation: replays a monitor's stored results through [`crate::decide`], under its current
//! policy and under a proposed one.
//!
//! ```text
//! results ──┐                          ┌─► replay (current policy) ──┐
//!           ├─► inputs, in time order ─┤                             ├─► report
//! timeline ─┘                          └─► replay (proposed policy) ─┘
//! ```
//!
//! This module reconstructs the inputs that the engine received. Everything except the policy is as
//! it was at the time, so an unchanged policy reproduces the stored incidents. Requests for
//! confirmation checks are discarded: only the checks that really ran are replayed.
//!
//! It does not read a store. The caller supplies the results in batches, which limits memory use.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_model::id::AgentId;
use vigilmon_model::monitor::{CheckHash, Monitor, MonitorSpec};
use vigilmon_model::name::Region;
use vigilmon_model::result::CheckResult;
use vigilmon_model::time::Time;

use crate::decide::{AgentStatus, Constants, Input};
use crate::fleet::assignment::REPLICAS;
use crate::incident::{Incident, IncidentFilter};
use crate::notify::routing::Routing;
use crate::uptime::Span;

mod agent;
mod notifications;
mod replay;
mod report;
mod timeline;

#[cfg(test)]
mod tests;

pub use report::{INCIDENTS_MAX, PolicyOutcome, Report, SimulatedIncident};
pub use timeline::Assignment;

use agent::Agent;
use notifications::Recipients;
use replay::Replay;
use timeline::{Change, Timeline};

/// All settings that a simulation can change.
pub const SIMULATED_KEYS: [&str; 5] = [
    "quorum",
    "failures",
    "successes",
    "regional_after",
    "down_after",
];
/// The length of the simulated period if the caller specifies none.
pub const PERIOD_DEFAULT: Duration = Duration::from_hours(7 * 24);

/// The approximate maximum number of scheduled results in one batch.
const BATCH_RESULTS: u32 = 30_000;
/// Flapping depends on the incidents of up to two hours before.
const FLAPPING_LOOKBACK: Duration = Duration::from_hours(2);
/// How long an agent may continue with outdated settings, or with a withdrawn monitor.
const PROPAGATION_MAX: Duration = Duration::from_secs(10);
/// Limits how long a result with an implausible duration is buffered, unless the timeout is longer.
const CHECK_DURATION_MAX: Duration = Duration::from_mins(10);
const HOUR: Duration = Duration::from_hours(1);

/// A stored check result.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RecordedResult {
    pub region: Region,
    pub result: CheckResult,
    /// Whether the agent delivered it only after a reconnection, so that it never was a vote.
    pub backfilled: bool,
}

/// Everything that a simulation needs except the results.
#[derive(Debug)]
pub struct Scenario<'a> {
    /// The monitor, with its current policy.
    pub monitor: &'a Monitor,
    /// The monitor's settings with the proposed policy.
    pub proposed: MonitorSpec,
    /// The period to report on.
    pub period: Span,
    /// No results are stored from before this time.
    pub retained_since: Time,
    /// The monitor's assignments to agents, in any order.
    pub assignments: &'a [Assignment],
    /// Stored incidents. Only those of the monitor and those about quarantined regions are used.
    pub incidents: &'a [Arc<Incident>],
    /// The project's current channels and routes.
    pub routing: &'a Routing,
    /// The coordinator's decision constants.
    pub constants: Arc<Constants>,
}

/// A simulation in progress. Call [`Self::replay`] with the results of each [`Self::next_batch`], and
/// then [`Self::finish`].
#[derive(Debug)]
pub struct Simulation {
    /// The current policy, then the proposed one.
    replays: [Replay; 2],
    recipients: Recipients,
    timeline: Timeline,
    agents: BTreeMap<AgentId, Agent>,
    period: Span,
    retained_since: Time,
    created_at: Time,
    /// The start of the next batch.
    cursor: Time,
    batch_length: Duration,
    /// Results of checks that were still running at the end of the last batch.
    running: Vec<RecordedResult>,
    check_duration_max: Duration,
    /// The hash of today's check. Results of earlier checks are replayed under it.
    check_hash: CheckHash,
    /// The hash of the check at the simulated time, and the start of its first result.
    active_check: Option<(CheckHash, Time)>,
    first_result_at: Option<Time>,
    results_in_period: u64,
}

impl Simulation {
    /// Starts early enough to know the votes, the flapping state and the open incident at the start
    /// of the period.
    #[must_use]
    pub fn new(scenario: Scenario<'_>) -> Self {
        let start = warm_up_start(&scenario);
        let (monitor, period) = (scenario.monitor, scenario.period);
        let replay = |spec| Replay::new(monitor, spec, &scenario.constants, start, period.from);
        Self {
            replays: [monitor.spec.clone(), scenario.proposed.clone()].map(replay),
            recipients: Recipients::new(monitor, scenario.routing),
            timeline: Timeline::new(monitor, scenario.assignments, scenario.incidents),
            agents: BTreeMap::new(),
            period,
            retained_since: scenario.retained_since,
            created_at: monitor.created_at,
            cursor: start,
            batch_length: batch_length(&scenario, start),
            running: Vec::new(),
            check_duration_max: monitor.spec.timeout.max(CHECK_DURATION_MAX),
            check_hash: monitor.spec.check_hash(),
            active_check: None,
            first_result_at: None,
            results_in_period: 0,
        }
    }

    /// Leaves a region out of the quorum for the whole period. Past rejections are not stored.
    pub fn decline(&mut self, region: &Region) {
        self.for_both(|replay, to| replay.decline(region, to));
    }

    /// The start times of the results to replay next. `None` once the period is complete.
    #[must_use]
    pub fn next_batch(&self) -> Option<Span> {
        let end = (self.cursor + self.batch_length).floor(self.batch_length);
        (self.cursor < self.period.to).then(|| Span {
            from: self.cursor,
            // The time before the monitor existed needs only one read.
            to: end.max(self.created_at).min(self.period.to),
        })
    }

    /// Replays the results of [`Self::next_batch`], which can be in any order.
    pub fn replay(&mut self, mut results: Vec<RecordedResult>) {
        let Some(batch) = self.next_batch() else {
            return;
        };
        self.cursor = batch.to;
        results.append(&mut self.running);
        // The engine receives a result when its check ends.
        let (limit, until) = (self.check_duration_max, self.period.to);
        let arrival = |recorded: &RecordedResult| {
            recorded.result.started + recorded.result.duration.min(limit)
        };
        results.sort_by_cached_key(|recorded| {
            (
                arrival(recorded),
                recorded.result.started,
                recorded.result.agent,
            )
        });
        if batch.to < until {
            let ended = results.partition_point(|recorded| arrival(recorded) < batch.to);
            self.running = results.split_off(ended);
        }
        for recorded in &mut results {
            let at = arrival(recorded).min(until);
            self.advance(at);
            self.receive(recorded);
        }
    }

    /// Runs the timers up to the end of the period, and returns the outcome of both policies.
    #[must_use]
    pub fn finish(mut self) -> Report {
        self.advance(self.period.to);
        let earliest = self.created_at.max(self.retained_since);
        let first = self.first_result_at.unwrap_or(earliest);
        let [current, proposed] = self.replays.map(Replay::finish);
        Report {
            period: Span {
                from: self.period.from.max(first).min(self.period.to),
                to: self.period.to,
            },
            is_shortened: first > self.period.from,
            results: self.results_in_period,
            is_routed: self.recipients.is_routed(),
            current,
            proposed,
        }
    }

    /// Applies the timeline's changes and the timers that are due by `now`.
    fn advance(&mut self, now: Time) {
        while let Some((at, change)) = self.timeline.pop_due(now) {
            self.run_timers(at);
            match change {
                Change::Assigned(agent, region) => self.assign(agent, region),
                Change::Unassigned(agent) => self.unassign(agent, at),
                Change::Quarantined(regions) => self.apply(&Input::Quarantined(&regions)),
                Change::Edited(settings) => self.for_both(|replay, to| replay.edit(&settings, to)),
            }
        }
        self.run_timers(now);
    }

    fn receive(&mut self, recorded: &mut RecordedResult) {
        let (id, started) = (recorded.result.agent, recorded.result.started);
        self.first_result_at = Some(self.first_result_at.unwrap_or(started).min(started));
        self.results_in_period += u64::from(started >= self.period.from);

        // The assignment records can be incomplete, for example after a restore.
        let lacks_assignment = self.agents.get(&id).is_none_or(|agent| {
            let has_continued = |at: Time| !recorded.backfilled && started > at + PROPAGATION_MAX;
            agent.unassigned_at.is_some_and(has_continued)
        });
        if lacks_assignment {
            self.for_both(Replay::resume);
            self.assign(id, recorded.region.clone());
        }
        if !self.follow_check_edits(recorded) {
            return;
        }
        recorded.result.check_hash = self.check_hash;

        let now = self.replays[0].now();
        let Some(agent) = self.agents.get_mut(&id) else {
            return;
        };
        for input in agent.receive(recorded, now) {
            self.apply(&input);
        }
        if !recorded.backfilled {
            self.apply(&Input::Result(&recorded.result));
        }
    }

    /// Discards all votes at the first result of an edited check, as the edit did. Returns false for a
    /// late result of the check before the edit.
    fn follow_check_edits(&mut self, recorded: &RecordedResult) -> bool {
        let result = &recorded.result;
        let (check_hash, started) = (result.check_hash, result.started);
        let (active, since) = *self.active_check.get_or_insert((check_hash, started));
        let Some(agent) = self.agents.get_mut(&result.agent) else {
            return false;
        };
        let is_edit = check_hash != active;
        let may_lag = agent.check_hash != Some(active) && started < since + PROPAGATION_MAX;
        if is_edit && (recorded.backfilled || may_lag || started < since) {
            return false;
        }
        agent.check_hash = Some(check_hash);
        if is_edit {
            self.active_check = Some((check_hash, started));
            self.agents.values_mut().for_each(Agent::forget_results);
            self.for_both(Replay::discard_votes);
        }
        true
    }

    fn assign(&mut self, id: AgentId, region: Region) {
        let is_same = |agent: &Agent| agent.unassigned_at.is_none() && agent.region == region;
        if !self.agents.get(&id).is_some_and(is_same) {
            let agent = Agent::new(id, region);
            self.apply(&agent.status(AgentStatus::Connected));
            self.agents.insert(id, agent);
        }
    }

    fn unassign(&mut self, id: AgentId, at: Time) {
        if let Some(agent) = self.agents.get_mut(&id) {
            agent.unassigned_at = Some(at);
            let input = agent.status(AgentStatus::Unassigned);
            self.apply(&input);
        }
    }

    fn run_timers(&mut self, until: Time) {
        self.for_both(|replay, to| replay.advance(until, to));
    }

    fn apply(&mut self, input: &Input<'_>) {
        self.for_both(|replay, to| replay.apply(input.clone(), to));
    }

    fn for_both(&mut self, step: impl Fn(&mut Replay, &Recipients)) {
        for replay in &mut self.replays {
            step(replay, &self.recipients);
        }
    }
}

fn warm_up_start(scenario: &Scenario<'_>) -> Time {
    let time_to_decide = |spec: &MonitorSpec| {
        let checks = u32::from(spec.failures.max(spec.successes).get()) + 2;
        (spec.interval * checks).saturating_add(spec.regional_after.max(spec.down_after))
    };
    let lead = time_to_decide(&scenario.monitor.spec)
        .max(time_to_decide(&scenario.proposed))
        .saturating_add(FLAPPING_LOOKBACK + scenario.constants.flap_hold);
    let start = scenario.period.from - lead;
    let filter = IncidentFilter {
        monitor: Some(scenario.monitor.id),
        since: Some(start),
        ..Default::default()
    };
    let ongoing = scenario.incidents.iter().filter(|one| filter.matches(one));
    let starts = ongoing.map(|incident| incident.started_at - lead);
    starts.fold(start, Time::min).max(scenario.retained_since)
}

/// The time that one batch covers. Results are stored by the hour, so it is whole hours if possible.
fn batch_length(scenario: &Scenario<'_>, start: Time) -> Duration {
    let spec = &scenario.monitor.spec;
    let (mut interval, mut regions) = (spec.interval, spec.regions.iter().collect::<Vec<_>>());
    let is_recent = |one: &&Assignment| one.until.is_none_or(|until| until > start);
    for assignment in scenario.assignments.iter().filter(is_recent) {
        interval = interval.min(assignment.interval);
        if !regions.contains(&&assignment.region) {
            regions.push(&assignment.region);
        }
    }
    let agents = u32::try_from(regions.len() * REPLICAS).unwrap_or(u32::MAX);
    let length = interval * BATCH_RESULTS / agents.max(1);
    match length.as_secs() / HOUR.as_secs() {
        0 => length.max(Duration::from_mins(1)),
        hours => Duration::from_hours(hours.min(24)),
    }
}

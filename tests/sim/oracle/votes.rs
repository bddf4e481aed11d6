//! Records what agents observed and which results reached the engine, and derives the votes that
//! the engine *may* hold. Ambiguous cases are resolved in the engine's favor.

use std::ops::RangeInclusive;
use std::time::Duration;

use vigilmon_common::monitor::{CheckHash, MonitorSpec};
use vigilmon_common::quorum::Policy;
use vigilmon_common::result::{CheckResult, Run};
use vigilmon_common::schedule::DueRun;

use super::{LAG, MonitorRecord, Record};
use crate::simulation::Sim;
use crate::world::secs;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Observed {
    Up,
    Down,
    Blind,
    Denied,
    Unresolved,
    Nothing,
}

impl Observed {
    fn is_conclusive(self) -> bool {
        matches!(self, Self::Up | Self::Down)
    }
}

#[derive(Clone)]
pub(crate) struct Check {
    pub(crate) run: Run,
    pub(crate) observed: Observed,
    check_hash: CheckHash,
    pub(crate) started: Duration,
    ended: Duration,
    /// The latest start time that the coordinator may infer, given a delay that it cannot measure.
    latest_start: Duration,
    /// When the engine got it as a live result.
    pub(super) handed_at: Option<Duration>,
    is_summarized: bool,
    /// The engine evaluated the result, and no newer one had superseded it.
    is_counted: bool,
    pub(crate) is_acknowledged: bool,
}

impl Check {
    pub(crate) fn new(
        run: &DueRun,
        started: Duration,
        ended: Duration,
        observed: Observed,
    ) -> Self {
        Self {
            run: run.run,
            observed,
            check_hash: run.check_hash,
            started,
            ended,
            latest_start: started,
            handed_at: None,
            is_summarized: false,
            is_counted: false,
            is_acknowledged: false,
        }
    }
}

pub(crate) fn required(spec: &MonitorSpec) -> usize {
    match spec.quorum {
        Policy::Majority => spec.regions.len() / 2 + 1,
        Policy::Any => 1,
        Policy::All => spec.regions.len(),
        Policy::AtLeast(regions) => regions.get().into(),
    }
}

/// How long a result counts as a vote.
pub(crate) fn window(spec: &MonitorSpec) -> Duration {
    spec.interval * 2 + spec.timeout + secs(10)
}

/// A monitor, and the index of a check among those of its agent.
type CheckIndex = (usize, usize);

impl Record {
    fn check_index(&self, sim: &Sim, agent: usize, result: &CheckResult) -> CheckIndex {
        let monitor = sim.world.monitor(result.monitor);
        let mut checks = self.monitors[monitor].checks[agent].iter();
        let index = checks
            .rposition(|check| (check.run, check.check_hash) == (result.run, result.check_hash));
        (monitor, index.expect("this agent made the check"))
    }

    pub(crate) fn handed_over(
        &mut self,
        sim: &Sim,
        agent: usize,
        results: &[CheckResult],
        hidden_delay: Duration,
    ) -> Vec<CheckIndex> {
        let indexes: Vec<_> = results
            .iter()
            .map(|result| self.check_index(sim, agent, result))
            .collect();
        for result in results {
            self.result_delivered(sim, result);
        }
        for &(monitor, index) in &indexes {
            let monitor = &mut self.monitors[monitor];
            let is_assigned = monitor
                .spec
                .regions
                .contains(&sim.world.regions[sim.world.agents[agent]]);
            sim.require(
                is_assigned || sim.now() < monitor.edited_at + LAG,
                "results are accepted only from assigned regions",
                agent,
            );
            let check = &mut monitor.checks[agent][index];
            check.handed_at = Some(sim.now());
            check.latest_start = check.latest_start.max(check.started + hidden_delay);
        }
        indexes
    }

    pub(crate) fn decided(&mut self, agent: usize, indexes: &[CheckIndex]) {
        for &(monitor, index) in indexes {
            let (check, before) = self.monitors[monitor].checks[agent][..=index]
                .split_last_mut()
                .unwrap();
            let mut recent = before
                .iter()
                .rev()
                .take_while(|other| other.ended + secs(20) > check.started);
            check.is_counted = recent.all(|other| other.latest_start < check.started);
            check.is_acknowledged = true;
        }
    }

    pub(crate) fn summarized(&mut self, agent: usize, sent: Duration, hidden_delay: Duration) {
        let checks = self
            .monitors
            .iter_mut()
            .flat_map(|monitor| &mut monitor.checks[agent]);
        for check in checks.filter(|check| check.ended <= sent) {
            check.is_summarized = true;
            check.latest_start = check.latest_start.max(check.started + hidden_delay);
        }
    }

    pub(crate) fn back_filled(&mut self, sim: &Sim, agent: usize, results: &[CheckResult]) {
        sim.count("back-fills");
        for result in results {
            let (monitor, index) = self.check_index(sim, agent, result);
            self.monitors[monitor].checks[agent][index].is_acknowledged = true;
        }
    }

    pub(super) fn votes<'a>(&'a self, sim: &'a Sim, monitor: usize) -> Votes<'a> {
        let redundant = self.redundant_regions(sim, monitor);
        let number = monitor;
        let monitor = &self.monitors[monitor];
        Votes {
            number,
            redundant,
            sim,
            record: self,
            monitor,
            spec: &monitor.spec,
            check_hash: monitor.spec.check_hash(),
            now: sim.now(),
        }
    }
}

/// The current votes on one monitor.
pub(super) struct Votes<'a> {
    sim: &'a Sim,
    record: &'a Record,
    number: usize,
    monitor: &'a MonitorRecord,
    /// The built-in regions that do not vote.
    redundant: Vec<usize>,
    spec: &'a MonitorSpec,
    check_hash: CheckHash,
    now: Duration,
}

pub(super) struct DownVote {
    /// The time from the first to the latest consecutive failure.
    pub(super) lasts: Duration,
    /// The earliest possible start of the vote.
    earliest: Duration,
    /// When the vote may have turned Down. `None` if the agent never saw the target up.
    turned: Option<RangeInclusive<Duration>>,
}

impl Votes<'_> {
    /// The agents of a region, without replacements that have not connected yet.
    fn agents_in(&self, region: usize) -> impl Iterator<Item = usize> {
        let world = &self.sim.world;
        world
            .agents_in(region)
            .filter(|&agent| agent < world.initial_agents || self.record.agents[agent].id.is_some())
    }

    /// The checks with the current check hash that the engine has received, live or in a summary.
    fn known(&self, agent: usize) -> impl DoubleEndedIterator<Item = &Check> {
        let checks = self.monitor.checks[agent].iter();
        checks.filter(|check| {
            check.check_hash == self.check_hash
                && (check.handed_at.is_some() || check.is_summarized)
        })
    }

    fn observed(&self, agent: usize, outcome: Observed) -> impl DoubleEndedIterator<Item = &Check> {
        self.known(agent)
            .filter(move |check| check.observed == outcome)
    }

    fn is_fresh(&self, check: &Check) -> bool {
        self.record.ages_unknown || self.now < check.latest_start + window(self.spec) + LAG
    }

    fn is_reporting(&self, number: usize) -> bool {
        let agent = &self.record.agents[number];
        let gone_at = agent
            .lost_at
            .map(|at| at + secs(60))
            .into_iter()
            .chain(agent.revoked_at)
            .min();
        let mut conclusive = self
            .known(number)
            .filter(|check| check.observed.is_conclusive());
        gone_at.is_none_or(|at| self.now < at + LAG) && conclusive.any(|check| self.is_fresh(check))
    }

    /// Whether the engine has counted a blind or denied check, or two failed lookups, since the agent's last
    /// conclusive result.
    fn is_suspended(&self, agent: usize) -> bool {
        let since = self.record.agents[agent]
            .connected_at
            .max(self.monitor.edited_at);
        let run = self
            .known(agent)
            .rev()
            .take_while(|it| !it.observed.is_conclusive());
        let counted = run.filter(|it| it.is_counted && it.handed_at > Some(since));
        let weights = counted.map(|check| match check.observed {
            Observed::Blind | Observed::Denied => 2,
            Observed::Unresolved => 1,
            Observed::Up | Observed::Down | Observed::Nothing => 0,
        });
        weights.sum::<usize>() >= 2
    }

    pub(super) fn has_passed(&self, region: usize) -> bool {
        self.agents_in(region)
            .any(|agent| self.observed(agent, Observed::Up).next().is_some())
    }

    /// Whether the latest result of one of a region's connected agents is conclusive and was counted.
    pub(super) fn surely_checks(&self, region: usize) -> bool {
        self.agents_in(region).any(|number| {
            let agent = &self.record.agents[number];
            let latest = self.known(number).next_back();
            agent.lost_at.or(agent.revoked_at).is_none()
                && latest.is_some_and(|it| {
                    it.observed.is_conclusive()
                        && it.handed_at > Some(agent.connected_at.max(self.monitor.edited_at))
                })
        })
    }

    /// The latest live result with this outcome since the agent last connected, unless its vote is suspended.
    fn live(&self, agent: usize, outcome: Observed) -> Option<&Check> {
        let connected_at = self.record.agents[agent].connected_at;
        let is_live = |at| at + LAG >= connected_at || self.now < connected_at + LAG;
        let live = self
            .observed(agent, outcome)
            .filter(|check| check.handed_at.is_some_and(is_live));
        live.max_by_key(|check| check.latest_start)
            .filter(|_| self.is_reporting(agent) && !self.is_suspended(agent))
    }

    fn down_vote(&self, agent: usize) -> Option<DownVote> {
        let newest = self
            .live(agent, Observed::Down)
            .filter(|check| self.is_fresh(check))?;
        let last_up = self
            .observed(agent, Observed::Up)
            .rfind(|check| check.is_counted)
            .map(|check| check.started);
        let run: Vec<_> = self
            .observed(agent, Observed::Down)
            .filter(|check| Some(check.latest_start) >= last_up)
            .collect();
        let first = run.iter().map(|check| check.started).min()?;
        let failures = usize::from(self.spec.failures.get());
        // If voting Up takes several successes, an older Down vote may persist. An agent that
        // joined during an incident has inherited its region's vote.
        let inherited = last_up.is_none()
            && failures > 1
            && self
                .monitor
                .status_flips
                .iter()
                .filter(|&&at| at <= first)
                .count()
                % 2
                == 1;
        let may_persist = self.spec.successes.get() > 1 || inherited;
        if Some(newest.latest_start) < last_up || (run.len() < failures && !may_persist) {
            return None;
        }
        let earliest = if may_persist { Duration::ZERO } else { first };
        let turned = self
            .observed(agent, Observed::Up)
            .map(|check| check.latest_start)
            .max()
            .map(|up| {
                let mut since = run
                    .iter()
                    .filter(|check| check.is_counted && check.started > up);
                earliest
                    ..=since
                        .nth(failures - 1)
                        .map_or(self.now, |check| check.latest_start)
            });
        Some(DownVote {
            lasts: newest.latest_start - first,
            earliest,
            turned,
        })
    }

    fn may_vote_up(&self, agent: usize) -> bool {
        self.live(agent, Observed::Up).is_some_and(|up| {
            let since = self
                .observed(agent, Observed::Down)
                .filter(|check| check.is_counted && check.started > up.latest_start);
            since.count() < self.spec.failures.get().into()
        })
    }

    /// Since when an agent's last results, enough for a vote, are all Up and were counted.
    fn surely_up_since(&self, agent: usize) -> Option<Duration> {
        let is_up = |check: &&Check| {
            check.observed == Observed::Up
                && check.is_counted
                && check.started > self.monitor.edited_at + LAG
        };
        let mut ups = self.known(agent).rev().take_while(is_up);
        Some(ups.nth(usize::from(self.spec.successes.get()) - 1)?.started)
    }

    /// The Down votes of a region's agents. Empty if one of exactly two agents certainly votes Up.
    pub(super) fn down_votes(&self, region: usize) -> Vec<DownVote> {
        let agents: Vec<usize> = self.agents_in(region).collect();
        let objects = |&number: &usize| {
            let agent = &self.record.agents[number];
            let is_recent =
                |since| since > agent.connected_at && self.now < since + window(self.spec);
            agent.lost_at.or(agent.revoked_at).is_none()
                && !agent.is_connecting
                && self.surely_up_since(number).is_some_and(is_recent)
        };
        if agents.len() == 2 && agents.iter().any(objects) {
            return Vec::new();
        }
        agents
            .into_iter()
            .filter_map(|agent| self.down_vote(agent))
            .collect()
    }

    pub(super) fn is_quarantined(&self, region: usize) -> bool {
        self.record.regions[region]
            .quarantined_at
            .is_some_and(|at| at + LAG < self.now)
    }

    /// Excludes quarantined regions if the others can reach the quorum.
    fn voting_regions(&self) -> Vec<usize> {
        let mut regions = self.sim.world.regions_of(self.spec);
        regions.retain(|region| !self.redundant.contains(region));
        let trusted = regions
            .iter()
            .filter(|&&region| !self.record.may_decline(self.sim, self.number, region))
            .filter(|&&region| self.record.regions[region].quarantined_at.is_none());
        if trusted.count() >= required(&self.record.for_quorum(self.sim, self.number, |_| false)) {
            regions.retain(|&region| !self.is_quarantined(region));
        }
        regions
    }

    fn regions_where(&self, holds: impl Fn(usize) -> bool) -> usize {
        self.voting_regions()
            .into_iter()
            .filter(|&region| self.sim.world.agents_in(region).any(&holds))
            .count()
    }

    pub(super) fn reporting_regions(&self) -> usize {
        self.regions_where(|agent| self.is_reporting(agent))
    }

    pub(super) fn up(&self) -> usize {
        self.regions_where(|agent| self.may_vote_up(agent))
    }

    /// Whether a region may vote Up, and too few surely vote Down for a quorum.
    pub(super) fn may_refute(&self) -> bool {
        let spec = self.record.for_smallest_quorum(self.sim, self.number);
        let eligible = self.sim.world.regions_of(&spec);
        let regions = self.sim.world.regions_of(self.spec).into_iter();
        let up_or_missing = regions.filter(|region| {
            let may_vote_up = self.agents_in(*region).any(|it| self.may_vote_up(it));
            let may_be_missing = eligible.contains(region) && !self.surely_votes(*region);
            !self.redundant.contains(region) && (may_vote_up || may_be_missing)
        });
        self.up() > 0 && up_or_missing.count() > spec.regions.len() - required(&spec)
    }

    /// Whether a connected agent of a trusted region has enough fresh results for a vote of either kind.
    fn surely_votes(&self, region: usize) -> bool {
        let has_vote = |number: usize| {
            let agent = &self.record.agents[number];
            let not_before = agent.connected_at.max(self.monitor.edited_at) + LAG;
            let failures = usize::from(self.spec.failures.get());
            let latest: Vec<&Check> = self.known(number).rev().take(failures).collect();
            let is_valid = |it: &&Check| {
                it.observed.is_conclusive() && it.is_counted && it.started > not_before
            };
            agent.lost_at.or(agent.revoked_at).is_none()
                && !agent.is_connecting
                && latest.len() == failures
                && latest.iter().all(is_valid)
                && self.now < latest[0].started + window(self.spec)
        };
        !self.record.regions[region].was_quarantined && self.agents_in(region).any(has_vote)
    }

    /// For each region that surely votes Up, since when.
    fn sure_up_votes(&self) -> Vec<Duration> {
        let agents = self.voting_regions().into_iter();
        let agents = agents.filter_map(|region| self.only_agent(region));
        agents.filter_map(|it| self.live_up_since(it)).collect()
    }

    pub(super) fn has_sure_up_vote(&self) -> bool {
        !self.sure_up_votes().is_empty()
    }

    /// Since when so many regions have surely voted Up that the others cannot reach the quorum.
    pub(super) fn surely_refuted_since(&self) -> Option<Duration> {
        let mut since = self.sure_up_votes();
        since.sort_unstable();
        since
            .get(self.spec.regions.len() - required(self.spec))
            .copied()
    }

    /// When the engine received the result that made a connected agent's current vote a live Up vote.
    fn live_up_since(&self, number: usize) -> Option<Duration> {
        let agent = &self.record.agents[number];
        let not_before = agent.connected_at.max(self.monitor.edited_at) + LAG;
        let passes = self.known(number).rev();
        let passes = passes.take_while(|it| it.observed == Observed::Up && it.started > not_before);
        let newest_first: Vec<&Check> = passes.filter(|it| it.is_counted).collect();
        let is_live = agent.lost_at.or(agent.revoked_at).is_none()
            && !agent.is_connecting
            && self.now < newest_first.first()?.started + window(self.spec);
        let deciding = newest_first
            .len()
            .checked_sub(self.spec.successes.get().into())?;
        newest_first[deciding].handed_at.filter(|_| is_live)
    }

    /// Regions that failed twice, a second apart, or turned Down together with another.
    pub(super) fn confirmed_down(&self) -> usize {
        let votes: Vec<_> = self
            .voting_regions()
            .into_iter()
            .map(|region| self.down_votes(region))
            .collect();
        let near = window(self.spec).min(secs(600));
        let together = |a: &DownVote, b: &DownVote| {
            let both = a.turned.as_ref().zip(b.turned.as_ref());
            both.is_some_and(|(a, b)| {
                *a.start() <= *b.end() + near && *b.start() <= *a.end() + near
            })
        };
        let is_confirmed = |&region: &usize| {
            let others = || votes[..region].iter().chain(&votes[region + 1..]).flatten();
            votes[region]
                .iter()
                .any(|vote| vote.lasts >= secs(1) || others().any(|other| together(vote, other)))
        };
        (0..votes.len()).filter(is_confirmed).count()
    }

    /// Whether a region votes Down, and its consecutive failures span at least this long.
    pub(super) fn has_down_vote_for(&self, duration: Duration) -> bool {
        let regions = self.voting_regions().into_iter();
        let mut votes = regions.flat_map(|region| self.down_votes(region));
        votes.any(|vote| vote.lasts >= duration)
    }

    /// The regions that had failed at least once by this long ago.
    pub(super) fn failed_before(&self, ago: Duration) -> usize {
        let failed = |agent| {
            let mut checks = self.observed(agent, Observed::Down);
            self.record.ages_unknown || checks.any(|check| check.started + ago <= self.now + LAG)
        };
        let regions = 0..self.sim.world.regions.len();
        regions
            .filter(|&region| self.agents_in(region).any(failed))
            .count()
    }

    /// Whether a region votes Down, and another saw it up after that had begun.
    pub(super) fn fails_alone(&self, region: usize) -> bool {
        let agents = 0..self.sim.world.agents.len();
        let others = agents.filter(|&agent| self.sim.world.agents[agent] != region);
        let last_up = others
            .flat_map(|agent| self.observed(agent, Observed::Up))
            .map(|check| check.latest_start)
            .max();
        self.down_votes(region)
            .iter()
            .any(|vote| Some(vote.earliest) < last_up)
    }

    /// Whether a live Up result came from a region since the incident opened.
    pub(super) fn was_seen_up(&self, region: usize) -> bool {
        let mut ups = self
            .sim
            .world
            .agents_in(region)
            .flat_map(|agent| self.observed(agent, Observed::Up));
        ups.any(|check| {
            check
                .handed_at
                .is_some_and(|at| at + LAG >= self.monitor.opened_at)
        })
    }

    /// The agent whose results alone determine a region's vote, if any.
    fn only_agent(&self, region: usize) -> Option<usize> {
        let mut agents = self.agents_in(region);
        agents
            .next()
            .filter(|_| agents.next().is_none() && !self.record.regions[region].was_quarantined)
    }

    pub(super) fn has_surely_recovered(&self, region: usize) -> bool {
        self.only_agent(region)
            .and_then(|agent| self.surely_up_since(agent))
            .is_some()
    }

    /// When a region surely voted Down for the last time.
    pub(super) fn last_voted_down(&self, region: usize) -> Option<Duration> {
        let agent = self
            .only_agent(region)
            .filter(|_| self.spec.failures.get() == 1)?;
        let not_before = self
            .monitor
            .edited_at
            .max(self.record.started_at.last().copied().unwrap_or_default());
        let last = self
            .observed(agent, Observed::Down)
            .rfind(|check| check.is_counted)?;
        (last.started > not_before + LAG).then_some(last.started)
    }
}

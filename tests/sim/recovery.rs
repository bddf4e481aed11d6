//! The recovery phase, the second part of a run. All faults have ended, but dead agents stay dead.
//!
//! It verifies that open incidents resolve in time, that isolated faults are then notified in time,
//! that a last outage still pages someone, and finally that nothing was lost.

mod ambiguous;
mod block;
mod dependencies;
mod detection;
mod drill;
mod intermittent;
mod lost_regions;
mod rollout;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use vigilmon_common::decide::detection_bound;
use vigilmon_common::monitor::MonitorSpec;
use vigilmon_common::time::Time;
use vigilmon_store::{ResultQuery, Stores};

use crate::faults::{FOREVER, Fault, Kind};
use crate::oracle::{Observed, Record, audit_uptime, required, window};
use crate::rng::Rng;
use crate::simulation::Sim;
use crate::world::{JOB_EVERY, JOB_GRACE, World, secs};

/// A dead session is noticed within 15 s, and its agent keeps its monitors and votes for 60 s.
const SETTLING: Duration = secs(90);
const HOUR: Duration = secs(3600);

struct Recovery<'a> {
    sim: &'a Arc<Sim>,
    rng: Rng,
    /// The running agents of each region.
    agents: Vec<Vec<usize>>,
    /// The monitors that are neither paused nor removed.
    monitors: Vec<(usize, MonitorSpec)>,
}

pub(crate) async fn run(sim: &Arc<Sim>, stores: &Stores) {
    sleep(SETTLING).await;
    sim.record().check_outages_detected(sim);
    let mut recovery = Recovery::new(sim);
    recovery.agents_have_their_monitors();
    match sim.world.blocked_region {
        Some(_) => recovery.outages_beside_a_block(stores).await,
        None => isolated_faults(&mut recovery, stores).await,
    }
    recovery.drain_outbox().await;
    recovery.results_are_stored().await;
    if World::has_windows(sim.world.seed) {
        audit_uptime(sim).await;
    }
}

/// The scenarios that assume that all faults have ended.
async fn isolated_faults(recovery: &mut Recovery<'_>, stores: &Stores) {
    let sim = recovery.sim;
    recovery.missing_votes_had_their_limits();
    recovery.incidents_end().await;
    recovery.downtime_ended_with_the_repair();
    recovery.outages().await;
    if World::has_dependencies(sim.world.seed) {
        recovery.dependent_outage().await;
    }
    match recovery.rng.below(4) {
        0 => recovery.blind_region().await,
        1 => recovery.stopped_job().await,
        _ => recovery.broken_region().await,
    }
    if World::has_down_after(sim.world.seed) {
        recovery.delayed_alert(stores).await;
    } else if World::is_crowded(sim.world.seed)
        || (sim.world.seed % 10 == 3 && !sim.world.has_holds())
    {
        recovery.hanging_host(stores).await;
    }
    recovery.ambiguous_faults(stores).await;
    if !sim.world.spare_agents.is_empty() {
        recovery.rollout().await;
    } else if World::has_broken_backend(sim.world.seed) {
        recovery.broken_backend(stores).await;
    }
    recovery.drain_outbox().await;
    recovery.drill().await;
}

/// The maximum time to detect a recovery.
fn recovery_bound(spec: &MonitorSpec) -> Duration {
    spec.interval
        + spec.timeout * 2
        + (spec.timeout + secs(1)) * spec.successes.get().into()
        + secs(5)
}

/// The same with only scheduled checks, because the confirmation budgets may be exhausted.
fn scheduled_recovery_bound(spec: &MonitorSpec) -> Duration {
    spec.interval * spec.successes.get().into() + spec.timeout
}

impl<'a> Recovery<'a> {
    fn new(sim: &'a Arc<Sim>) -> Self {
        let (world, record) = (&sim.world, sim.record());
        let lives = |&agent: &usize| {
            (agent < world.initial_agents || sim.is_active(Kind::AgentAdded { agent }))
                && !sim.is_active(Kind::AgentKilled { agent })
                && !sim.is_active(Kind::AgentStopped { agent })
                && record.agents[agent].revoked_at.is_none()
        };
        let active = record
            .monitors
            .iter()
            .enumerate()
            .filter(|(_, monitor)| monitor.is_active);
        Self {
            sim,
            rng: Rng(!world.seed),
            agents: (0..world.regions.len())
                .map(|region| world.agents_in(region).filter(lives).collect())
                .collect(),
            monitors: active
                .map(|(number, monitor)| (number, monitor.spec.clone()))
                .collect(),
        }
    }

    async fn within(
        &self,
        bound: Duration,
        invariant: &'static str,
        about: impl Display,
        holds: impl Fn(&Record) -> bool,
    ) {
        self.sim.require(
            self.wait_until(bound, holds).await,
            invariant,
            format_args!("{about}, within {bound:?}"),
        );
    }

    /// Returns `false` if the time ran out.
    async fn wait_until(&self, bound: Duration, holds: impl Fn(&Record) -> bool) -> bool {
        let waiting = async {
            while !holds(&self.sim.record()) {
                self.sim.changed.notified().await;
            }
        };
        timeout(bound, waiting).await.is_ok()
    }

    async fn drain_outbox(&self) {
        self.within(
            HOUR,
            "every stored message is delivered",
            "the outbox",
            |record| record.messages.are_delivered(),
        )
        .await;
    }

    fn inject(&self, kind: Kind) {
        self.sim.trace(format_args!("begins: {kind:?}"));
        self.sim.faults.lock().unwrap().push(Fault {
            at: self.sim.now(),
            until: FOREVER,
            kind,
        });
    }

    fn end_fault(&self, kind: Kind) {
        self.sim.trace(format_args!("ends: {kind:?}"));
        let mut faults = self.sim.faults.lock().unwrap();
        let is_ongoing = |it: &&mut Fault| it.kind == kind && it.until == FOREVER;
        faults.iter_mut().rfind(is_ongoing).unwrap().until = self.sim.now();
    }

    fn end_last_fault(&self) {
        self.sim.trace(format_args!("mended"));
        self.sim.faults.lock().unwrap().last_mut().unwrap().until = self.sim.now();
    }

    /// The regions of a monitor that have a running agent and can check it.
    fn checking_regions(&self, spec: &MonitorSpec) -> Vec<usize> {
        let mut regions = self.sim.world.regions_of(spec);
        regions.retain(|&region| !self.agents[region].is_empty());
        regions.retain(|&region| !self.sim.world.declines(region, spec.kind.host()));
        regions
    }

    /// Those of them that vote.
    fn voting_regions(&self, spec: &MonitorSpec) -> Vec<usize> {
        let redundant = self
            .sim
            .record()
            .redundant_regions(self.sim, self.number(spec));
        let mut regions = self.checking_regions(spec);
        regions.retain(|region| !redundant.contains(region));
        regions
    }

    fn number(&self, spec: &MonitorSpec) -> usize {
        let mut monitors = self.monitors.iter();
        monitors.find(|it| it.1.name == spec.name).unwrap().0
    }

    /// The monitor as its quorum applies.
    fn for_quorum(&self, spec: &MonitorSpec) -> MonitorSpec {
        let declining = |region: usize| {
            self.sim.world.declines(region, spec.kind.host()) && !self.agents[region].is_empty()
        };
        self.sim
            .record()
            .for_quorum(self.sim, self.number(spec), declining)
    }

    /// Whether a monitor has no incident, and enough regions to open one.
    fn can_alert(&self, monitor: usize, spec: &MonitorSpec) -> bool {
        self.voting_regions(spec).len() >= required(&self.for_quorum(spec))
            && self.sim.record().monitors[monitor].open.is_none()
    }

    fn agents_have_their_monitors(&self) {
        let (sim, record) = (self.sim, self.sim.record());
        for (number, monitor) in record.monitors.iter().enumerate() {
            let spec = &monitor.spec;
            sim.require(
                monitor.is_active || monitor.open.is_none(),
                "pausing and removing leave no incident open",
                &spec.name,
            );
            for (region, agents) in self.agents.iter().enumerate() {
                let is_expected = monitor.is_active && sim.world.regions_of(spec).contains(&region);
                let expected = vec![
                    (spec.check_hash(), spec.interval);
                    if is_expected { agents.len().min(2) } else { 0 }
                ];
                let held = agents
                    .iter()
                    .filter_map(|&agent| record.agents[agent].assigned.get(&number));
                sim.require(
                    held.map(|it| (it.check_hash, it.interval)).eq(expected),
                    "assignments converge to the configuration",
                    &spec.name,
                );
            }
        }
    }

    fn slowest_scheduled_recovery(&self) -> Duration {
        self.monitors
            .iter()
            .map(|(_, spec)| scheduled_recovery_bound(spec))
            .max()
            .unwrap_or_default()
    }

    /// The longest time from a repair until the incident ends.
    fn resolution_bound(&self, spec: &MonitorSpec, awaits_lost_region: bool) -> Duration {
        let hold = self.sim.world.flap_hold;
        let silence = match awaits_lost_region {
            true => secs(60) + window(spec).max(secs(600)) + hold,
            false => Duration::ZERO,
        };
        scheduled_recovery_bound(spec) + hold + silence
    }

    async fn incidents_end(&self) {
        let sim = self.sim;
        let slowest = self.slowest_scheduled_recovery();
        let settled = sim.now() + slowest;
        self.regions_are_trusted(slowest + secs(302) * 2).await;
        let began = sim.now();
        for (monitor, assigned) in &self.monitors {
            let spec = &self.for_quorum(assigned);
            let (watching, needed) = (self.voting_regions(spec), required(spec));
            let Some(open) = sim.record().monitors[*monitor].open.clone() else {
                continue;
            };
            // An incident also waits for a lost region that became redundant after it had failed.
            let mut affected_regions = open.affected_regions.iter().filter(|region| {
                let is_lost = self.agents[sim.world.region(region.as_str())].is_empty();
                spec.regions.contains(region) || (is_lost && assigned.regions.contains(region))
            });
            let all_named_live = affected_regions
                .all(|region| watching.contains(&sim.world.region(region.as_str())));
            let bound = self.resolution_bound(spec, !all_named_live);
            let rules_out_quorum = watching.len() > spec.regions.len() - needed;
            if rules_out_quorum || watching.len() >= needed {
                let left = (began + bound).saturating_sub(sim.now());
                self.within(
                    left,
                    "incidents resolve after the faults end",
                    &spec.name,
                    |record| record.monitors[*monitor].open.is_none(),
                )
                .await;
            }
        }
        sim.sleep_until(settled).await;
    }

    async fn regions_are_trusted(&self, bound: Duration) {
        self.within(
            bound,
            "a healthy region leaves quarantine",
            "all regions",
            |record| {
                let mut regions = record.regions.iter().zip(&self.agents);
                regions.all(|(region, agents)| !region.is_reported || agents.is_empty())
            },
        )
        .await;
    }

    /// The first of [`Self::monitors_to_time`] whose notifications wait for no ancestor.
    fn monitor_to_time(&self) -> Option<(usize, MonitorSpec)> {
        let mut monitors = self.monitors_to_time().into_iter();
        monitors.find(|(monitor, _)| self.sim.record().graph.parents[*monitor].is_empty())
    }

    /// The monitors without an incident that can reach their quorum and share their host, and so its budget, with no
    /// other.
    fn monitors_to_time(&self) -> Vec<(usize, MonitorSpec)> {
        let sim = self.sim;
        let eligible = self.monitors.iter().filter(|(monitor, spec)| {
            let on_its_host = self
                .monitors
                .iter()
                .filter(|(other, _)| sim.world.host(*other) == sim.world.host(*monitor));
            on_its_host.count() == 1 && self.can_alert(*monitor, spec)
        });
        eligible.cloned().collect()
    }

    /// One or several outages of one monitor.
    async fn outages(&mut self) {
        let sim = self.sim;
        let Some((monitor, spec)) = self.monitor_to_time() else {
            return;
        };
        let (host, watching, name) = (
            sim.world.host(monitor),
            self.voting_regions(&spec),
            &spec.name,
        );
        let downtime = || sim.record().monitors[monitor].downtime;
        let (before, mut truly_down, outages) =
            (downtime(), Duration::ZERO, self.rng.pick(&[1, 1, 2, 4]));
        let mut recovered_at = sim.now();
        for _ in 0..outages {
            sleep(secs(6) + self.rng.span(spec.interval)).await;
            if spec.failures.get() <= 3 && self.rng.percent(30) {
                self.one_failed_check(monitor, &spec, watching[0]).await;
            }
            sim.count("outages timed");
            if required(&self.for_quorum(&spec)) < required(&spec)
                && !World::has_built_in_regions(sim.world.seed)
            {
                sim.count("outages timed with a declining region");
            }
            let began = sim.now();
            let silent = self.rng.percent(50);
            self.inject(Kind::Outage {
                host,
                region: None,
                silent,
            });
            let bound = detection_bound(&spec, watching.len());
            self.within(
                bound,
                "an outage is notified within the time that `monitor show` prints",
                name,
                |record| record.monitors[monitor].is_down() && record.is_hook_notified(monitor),
            )
            .await;
            sleep(secs(6) + self.rng.span(secs(30))).await;
            self.end_last_fault();
            recovered_at = sim.now();
            truly_down += recovered_at - began;
            self.within(
                recovery_bound(&spec),
                "a recovery is detected in time",
                name,
                |record| !record.monitors[monitor].is_down(),
            )
            .await;
        }
        let may_flap = sim.record().monitors[monitor].changes.len() >= 3;
        let hold = if may_flap {
            sim.world.flap_hold
        } else {
            Duration::ZERO
        };
        self.within(
            (recovered_at + recovery_bound(&spec) + hold).saturating_sub(sim.now()),
            "only flapping delays a resolution, by at most the hold period",
            name,
            |record| record.monitors[monitor].open.is_none(),
        )
        .await;
        let counted = downtime() - before;
        let is_near =
            counted.abs_diff(truly_down) <= (spec.interval + spec.timeout + secs(2)) * outages;
        sim.require(
            is_near,
            "reported downtime matches the outage",
            format_args!("{name}: {counted:?} for {truly_down:?}"),
        );
    }

    /// Fails a single check, so that the outage begins during a confirmation round that found no
    /// failure.
    async fn one_failed_check(&mut self, monitor: usize, spec: &MonitorSpec, region: usize) {
        let began = self.sim.now();
        self.inject(Kind::Outage {
            host: self.sim.world.host(monitor),
            region: Some(region),
            silent: false,
        });
        self.within(
            spec.interval + secs(1),
            "each region checks once an interval",
            &spec.name,
            |record| {
                let mut newest = record.monitors[monitor]
                    .checks
                    .iter()
                    .filter_map(|checks| checks.last());
                newest.any(|check| check.observed == Observed::Down && check.started >= began)
            },
        )
        .await;
        self.end_last_fault();
        sleep(secs(2) + self.rng.span(spec.timeout)).await;
    }

    async fn blind_region(&mut self) {
        let region = self.rng.below(self.agents.len());
        let in_region = self
            .monitors
            .iter()
            .filter(|(_, spec)| self.checking_regions(spec).contains(&region));
        let Some(noticed) = in_region
            .map(|(_, spec)| spec.interval + spec.timeout)
            .max()
        else {
            return;
        };
        if self.sim.world.has_references {
            self.inject(Kind::Blind { region });
            self.within(
                noticed + secs(70),
                "a blind region causes a notification",
                region,
                |record| record.regions[region].is_reported,
            )
            .await;
            self.end_last_fault();
            self.regions_are_trusted(secs(10)).await;
        }
    }

    async fn broken_region(&mut self) {
        let world = &self.sim.world;
        let region = self.rng.below(self.agents.len());
        // These fail within one minute, and all regions can refute them.
        let quick = self.monitors.iter().filter(|(_, spec)| {
            spec.interval <= secs(30)
                && spec.failures.get() == 1
                && self.voting_regions(spec).len() == world.regions.len()
        });
        let hosts: BTreeSet<usize> = quick
            .clone()
            .map(|(monitor, _)| world.host(*monitor))
            .collect();
        if world.regions.len() >= 3
            && quick.count() >= (self.monitors.len() * 3 / 10 + 1).max(5)
            && hosts.len() >= 3
        {
            self.inject(Kind::Broken { region });
            self.within(
                secs(65),
                "a broken region is quarantined",
                region,
                |record| record.regions[region].quarantined_at.is_some(),
            )
            .await;
            // Long enough for regional incidents.
            let since = self.sim.record().regions[region].quarantined_at;
            sleep(secs(330)).await;
            self.end_last_fault();
            sleep(secs(299)).await;
            let lasts = self.sim.record().regions[region].quarantined_at == since;
            self.sim.require(
                lasts,
                "a quarantine outlasts its cause by five minutes",
                region,
            );
            self.regions_are_trusted(secs(3) + self.slowest_scheduled_recovery())
                .await;
        }
    }

    async fn stopped_job(&self) {
        if !self.sim.world.jobs.is_empty() {
            self.inject(Kind::JobStops { job: 0 });
            self.within(
                JOB_EVERY + JOB_GRACE + secs(3),
                "a missed heartbeat causes a notification",
                "job0",
                |record| record.jobs[0].is_down,
            )
            .await;
            self.end_last_fault();
            self.within(
                JOB_EVERY + secs(1),
                "a ping resolves its heartbeat's incident",
                "job0",
                |record| !record.jobs[0].is_down,
            )
            .await;
        }
    }

    async fn results_are_stored(&self) {
        let sim = self.sim;
        let history = sim.coordinator().unwrap().engine.stores().history.clone();
        for (monitor, spec) in &self.monitors {
            let query = ResultQuery {
                monitor: sim.world.monitors[*monitor].id,
                region: None,
                from: Time::EPOCH,
                to: Time::FAR_FUTURE,
                limit: usize::MAX,
            };
            let stored = history.results(&query).await.unwrap();
            let keys: BTreeSet<_> = stored
                .iter()
                .map(|one| (Some(one.result.agent), one.result.run))
                .collect();
            sim.require(
                keys.len() == stored.len(),
                "a result is stored once",
                &spec.name,
            );
            let record = sim.record();
            for (agent, checks) in record.agents.iter().zip(&record.monitors[*monitor].checks) {
                let mut acknowledged = checks.iter().filter(|check| check.is_acknowledged);
                sim.require(
                    acknowledged.all(|check| keys.contains(&(agent.id, check.run))),
                    "an acknowledged result is never lost",
                    &spec.name,
                );
            }
        }
    }
}

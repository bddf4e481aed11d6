//! Ambiguous faults in the recovery phase. Their own rules are faster than the general rule, or apply while some checks
//! still pass, so they need their own time limits.

use std::time::Duration;

use tokio::time::sleep;
use vigilmon_common::decide::detection_bound;
use vigilmon_common::monitor::MonitorSpec;
use vigilmon_common::quorum::Policy;
use vigilmon_store::Stores;

use super::detection::REFILL;
use super::{Recovery, recovery_bound};
use crate::coordinator::Coordinator;
use crate::faults::{Agents, Kind, Obstacle};
use crate::oracle::{Record, WARM_UP, required};
use crate::world::{World, secs};

/// The delay before an inconclusive check is first retried.
const RETRY_AFTER: Duration = secs(10);
/// An outage without a quorum must last for ten seconds, and is reviewed every five.
const REVIEWS: Duration = secs(15);
/// A crash loop opens an incident when its net downtime reaches this multiple of `down_after`.
const DOWN_AFTER_FACTOR: u32 = 3;

impl Recovery<'_> {
    pub(super) async fn ambiguous_faults(&mut self, stores: &Stores) {
        let seed = self.sim.world.seed;
        if World::has_crash_loops(seed) {
            self.crash_loop().await;
        } else if World::has_suspension(seed) {
            self.suspension().await;
        } else if World::has_built_in_regions(seed) {
            self.one_sided_outages().await;
        } else if World::has_obstacles(seed) {
            sleep(REFILL).await;
            match self.rng.below(3) {
                0 => self.outage_with_dead_resolvers().await,
                1 => self.denials_after_passes(stores).await,
                _ => self.successive_obstacles().await,
            }
        } else {
            return;
        }
        sleep(self.slowest_scheduled_recovery() + REFILL).await;
    }

    fn begin(&self, kind: Kind) -> Kind {
        self.inject(kind);
        kind
    }

    fn obstruct(&self, agents: Agents, monitor: usize, why: Obstacle) -> Kind {
        let host = Some(self.sim.world.host(monitor));
        self.begin(Kind::CannotCheck { agents, host, why })
    }

    /// Only one agent, or one region, can still check when the target fails.
    async fn outage_with_dead_resolvers(&mut self) {
        let sim = self.sim;
        let Some((monitor, spec)) = self.monitor_to_time() else {
            return;
        };
        let region = self.rng.pick(&self.voting_regions(&spec));
        let mut assigned = self.agents[region].clone();
        assigned.retain(|&it| sim.record().agents[it].assigned.contains_key(&monitor));
        let mut broken = vec![Agents::Outside(region)];
        broken.extend(assigned.get(1).copied().map(Agents::One));
        let obstruct = |agents| self.obstruct(agents, monitor, Obstacle::DeadResolver);
        let mut faults: Vec<Kind> = broken.into_iter().map(obstruct).collect();
        sleep(spec.interval + spec.timeout * 2 + RETRY_AFTER + secs(1)).await;
        faults.push(self.begin(Kind::Outage {
            host: sim.world.host(monitor),
            region: None,
            silent: false,
        }));
        sim.count("outages timed with dead resolvers");
        let has_quorum = required(&self.for_quorum(&spec)) == 1;
        let reviews = if has_quorum { Duration::ZERO } else { REVIEWS };
        self.within(
            detection_bound(&spec, 1) + reviews,
            "inconclusive checks delay an alert no longer than a disconnected agent",
            &spec.name,
            |record| match has_quorum {
                true => record.monitors[monitor].is_down(),
                false => record.is_in_outage_report(monitor),
            },
        )
        .await;
        faults.into_iter().for_each(|it| self.end_fault(it));
    }

    /// All regions but one are denied an address that they have passed, as with split-horizon DNS.
    async fn denials_after_passes(&mut self, stores: &Stores) {
        let sim = self.sim;
        let Some((monitor, spec)) = self.monitor_to_time().filter(|it| required(&it.1) > 1) else {
            return;
        };
        let region = self.rng.pick(&self.voting_regions(&spec));
        let denial = self.obstruct(Agents::Outside(region), monitor, Obstacle::AddressDenied);
        sleep(spec.interval + secs(1)).await;
        if self.rng.percent(50) {
            sim.coordinator().unwrap().kill().await;
            Coordinator::start(sim, stores).await;
            sleep(WARM_UP).await;
        }
        sim.count("denials timed after a pass");
        let bound = sim.record().report_bound(sim, monitor);
        self.within(
            bound.max(secs(315)),
            "denials after a pass do not lower the quorum, and are reported",
            &spec.name,
            |record| record.is_in_unevaluated_report(monitor),
        )
        .await;
        self.end_fault(denial);
    }

    /// No agent can check one host, and later another. The oracle of the general rule sets the time limits.
    async fn successive_obstacles(&mut self) {
        let (sim, mut faults) = (self.sim, Vec::new());
        for (monitor, _) in self.monitors.clone().into_iter().take(2) {
            let why = self.rng.pick(&[
                Obstacle::DeadResolver,
                Obstacle::Overload,
                Obstacle::AddressDenied,
            ]);
            faults.push(self.obstruct(Agents::All, monitor, why));
            let bound = sim.record().report_bound(sim, monitor);
            sleep(bound + secs(2)).await;
        }
        faults.into_iter().for_each(|it| self.end_fault(it));
    }

    /// Each failure is shorter than `down_after`, and each recovery is just long enough to be seen.
    async fn crash_loop(&mut self) {
        let sim = self.sim;
        let Some((monitor, spec)) = self.monitor_to_time() else {
            return;
        };
        // Confirmation checks may be exhausted, so only scheduled ones count.
        let to_fail = spec.interval * u32::from(spec.failures.get()) + secs(3);
        let up = spec.interval * u32::from(spec.successes.get()) + secs(1);
        let down = spec.down_after - secs(2);
        let gain = down.saturating_sub(up + to_fail * 2);
        let limit = spec.down_after * DOWN_AFTER_FACTOR;
        if gain < limit / 30 {
            return;
        }
        // Earlier failures must no longer count.
        sleep(limit).await;
        let (began, host) = (sim.now(), sim.world.host(monitor));
        let crash_loop = self.begin(Kind::CrashLoop { host, down, up });
        sim.count("crash loops timed");
        self.within(
            (down + up) * (limit.div_duration_f64(gain) as u32 + 1) + to_fail,
            "a crash loop opens an incident despite `down_after`",
            &spec.name,
            |record| record.monitors[monitor].is_down(),
        )
        .await;
        sim.require(
            sim.now() >= began + limit,
            "interrupted outages wait for three times `down_after`",
            &spec.name,
        );
        self.end_fault(crash_loop);
    }

    /// All processes stop for some time, as on a suspended machine.
    async fn suspension(&mut self) {
        let sim = self.sim;
        sleep(REFILL).await;
        let mut healthy = self.monitors.clone();
        healthy.retain(|(monitor, spec)| self.can_alert(*monitor, spec));
        let duration = secs(self.rng.pick(&[120, 600, 3600]));
        sim.trace(format_args!("suspended for {duration:?}"));
        sim.count("suspensions");
        sim.record().suspended(duration);
        sim.record().pages.unlisted_faults += 1;
        tokio::time::advance(duration).await;
        for _ in 0..REFILL.as_secs() {
            sleep(secs(1)).await;
            for (monitor, spec) in &healthy {
                sim.require(
                    !sim.record().is_in_unevaluated_report(*monitor),
                    "a suspension causes no report of healthy monitors",
                    &spec.name,
                );
            }
        }
    }

    /// The target fails in all built-in regions, and later in all the others.
    async fn one_sided_outages(&mut self) {
        let (sim, world) = (self.sim, &self.sim.world);
        sleep(REFILL).await;
        let is_eligible = |(_, spec): &(usize, MonitorSpec)| {
            let regions = world.regions_of(spec);
            spec.quorum == Policy::Majority
                && regions.iter().all(|&it| !self.agents[it].is_empty())
                && regions.iter().filter(|&&it| !world.is_built_in(it)).count() >= 2
        };
        let Some((monitor, spec)) = self.monitors_to_time().into_iter().find(is_eligible) else {
            return;
        };
        let fail = |is_local: bool| -> Vec<Kind> {
            let regions = (0..world.regions.len()).filter(|&it| world.is_built_in(it) == is_local);
            let outages = regions.map(|region| Kind::Outage {
                host: world.host(monitor),
                region: Some(region),
                silent: false,
            });
            outages.map(|it| self.begin(it)).collect()
        };
        let is_down = |record: &Record| record.monitors[monitor].is_down();
        let bound = detection_bound(&spec, 1);
        sim.count("outages timed with built-in regions");

        let outages = fail(true);
        sleep(bound).await;
        sim.require(
            !is_down(&sim.record()),
            "built-in regions do not outvote the others",
            &spec.name,
        );
        outages.into_iter().for_each(|it| self.end_fault(it));
        sleep(recovery_bound(&spec) + REFILL).await;

        let outages = fail(false);
        let invariant = "built-in regions do not veto the others";
        self.within(bound, invariant, &spec.name, is_down).await;
        outages.into_iter().for_each(|it| self.end_fault(it));
    }
}

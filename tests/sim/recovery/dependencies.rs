//! Outages of a dependent in the recovery phase. No other fault is active, so the oracles can require a single alert
//! and exact time limits.

use std::time::Duration;

use tokio::time::sleep;
use vigilmon_common::decide::detection_bound;
use vigilmon_common::id::IncidentId;
use vigilmon_common::monitor::MonitorSpec;

use super::{Recovery, recovery_bound};
use crate::faults::Kind;
use crate::oracle::{GRACE, verification_bound};
use crate::world::{ESCALATE_AFTER, HOOK, PAGER, secs};

/// The time for checks of healthy ancestors, which respond immediately.
const CONFIRMATION: Duration = secs(3);

type Monitor = (usize, MonitorSpec);

impl Recovery<'_> {
    pub(super) async fn dependent_outage(&mut self) {
        let sim = self.sim;
        // The budgets for confirmation checks must have refilled.
        sleep(secs(15)).await;
        let pairs = self.measurable_dependents();
        if pairs.is_empty() {
            return;
        }
        let (dependent, ancestor) = &pairs[self.rng.below(pairs.len())];
        if self.rng.percent(25) {
            self.fail_alone(dependent).await;
        } else {
            self.fail_together(dependent, ancestor).await;
        }
        self.wait_until_resolved(dependent).await;
        self.wait_until_resolved(ancestor).await;
        sim.count("outages timed with dependencies");
    }

    /// Pairs of a dependent, none of whose ancestors has an incident, and one of these ancestors.
    fn measurable_dependents(&self) -> Vec<(Monitor, Monitor)> {
        let candidates = self.monitors_to_time();
        let record = self.sim.record();
        let mut pairs = Vec::new();
        for dependent in &candidates {
            let ancestors = record.graph.ancestors(dependent.0);
            if ancestors
                .iter()
                .all(|&it| record.open_incident(it).is_none())
            {
                let ancestors = candidates.iter().filter(|it| ancestors.contains(&it.0));
                pairs.extend(ancestors.map(|it| (dependent.clone(), it.clone())));
            }
        }
        pairs
    }

    async fn fail_alone(&mut self, dependent: &Monitor) {
        let outage = self.begin_outage(dependent);
        let incident = self.wait_until_down(dependent).await;
        // After the clock was set back, a past recovery of an ancestor can seem recent again.
        let bound = match self.sim.record().clock_was_set_back {
            true => CONFIRMATION + GRACE + verification_bound(&dependent.1),
            false => CONFIRMATION,
        };
        self.within(
            bound,
            "healthy ancestors delay an alert only for their checks",
            &dependent.1.name,
            |record| record.notified_at(incident, HOOK).is_some(),
        )
        .await;
        sleep(secs(6)).await;
        self.end_fault(outage);
    }

    async fn fail_together(&mut self, dependent: &Monitor, ancestor: &Monitor) {
        let (sim, name) = (self.sim, &dependent.1.name);
        let (cause, effect) = (self.begin_outage(ancestor), self.begin_outage(dependent));
        let root_cause = self.wait_until_down(ancestor).await;
        let incident = self.wait_until_down(dependent).await;
        let is_notified = |receiver| sim.record().notified_at(incident, receiver).is_some();
        sleep(secs(6) + self.rng.span(secs(70))).await;
        sim.require(
            !is_notified(HOOK),
            "a dependent does not alert before its ancestor",
            name,
        );
        self.end_fault(cause);
        self.within(
            recovery_bound(&ancestor.1),
            "a recovery is detected in time",
            &ancestor.1.name,
            |record| !record.monitors[ancestor.0].is_down(),
        )
        .await;
        let pager_was_held =
            sim.record().notified_at(root_cause, PAGER).is_some() && !is_notified(PAGER);
        if self.rng.percent(50) {
            sleep(self.rng.span(GRACE - secs(1))).await;
            self.end_fault(effect);
            self.wait_until_resolved(dependent).await;
            return sim.require(
                !is_notified(HOOK),
                "an outage that ends within the grace period is not notified",
                name,
            );
        }
        // Every living agent responds to the check after the grace period, at the latest with its timeout.
        self.within(
            GRACE + dependent.1.timeout * 2 + CONFIRMATION,
            "a dependent is notified right after its grace period",
            name,
            |record| record.notified_at(incident, HOOK).is_some(),
        )
        .await;
        sleep(ESCALATE_AFTER - secs(1)).await;
        sim.require(
            !is_notified(PAGER) || !pager_was_held,
            "escalation to a receiver of the root cause starts when a dependent is notified",
            name,
        );
        sleep(secs(3)).await;
        sim.require(
            is_notified(PAGER) == sim.world.is_routed(dependent.0, PAGER),
            "a dependent escalates after its hold",
            name,
        );
        self.end_fault(effect);
    }

    fn begin_outage(&mut self, (monitor, _): &Monitor) -> Kind {
        let outage = Kind::Outage {
            host: self.sim.world.host(*monitor),
            region: None,
            silent: self.rng.percent(50),
        };
        self.inject(outage);
        outage
    }

    async fn wait_until_down(&self, (monitor, spec): &Monitor) -> IncidentId {
        self.within(
            detection_bound(spec, self.checking_regions(spec).len()),
            "dependencies do not delay an incident",
            &spec.name,
            |record| record.monitors[*monitor].is_down(),
        )
        .await;
        let open = self.sim.record().open_incident(*monitor).map(|it| it.id);
        match open {
            Some(incident) => incident,
            // The violation above ends the simulation.
            None => std::future::pending().await,
        }
    }

    async fn wait_until_resolved(&self, (monitor, spec): &Monitor) {
        self.within(
            recovery_bound(spec) + self.sim.world.flap_hold,
            "dependencies do not delay a resolution",
            &spec.name,
            |record| record.monitors[*monitor].open.is_none(),
        )
        .await;
    }
}

//! The detection time when all monitors of a host hang, and with `down_after`.

use std::time::Duration;

use tokio::time::sleep;
use vigilmon_common::decide::detection_bound;
use vigilmon_store::Stores;

use super::Recovery;
use crate::coordinator::Coordinator;
use crate::fault_phase;
use crate::faults::{Fault, Kind};
use crate::oracle::Record;
use crate::world::{World, secs};

/// The time in which a monitor regains its whole allowance of confirmation checks.
pub(super) const REFILL: Duration = secs(240);
/// A restart happens this long before the deadline, so that the agents are back in time.
const RESTART_LEAD: Duration = secs(30);

impl Recovery<'_> {
    pub(super) async fn hanging_host(&mut self, stores: &Stores) {
        let sim = self.sim;
        sleep(REFILL).await;
        if sim.world.seed % 100 == 53 {
            // The votes from before the change must not hide the results after it.
            let (at, kind) = (sim.now(), Kind::ClockSet { seconds: -3600 });
            sim.record().pages.unlisted_faults += 1;
            fault_phase::operate(
                sim.clone(),
                Fault {
                    at,
                    until: at,
                    kind,
                },
            )
            .await;
            sleep(secs(20)).await;
        }
        let mut deadlines = Vec::new();
        for (monitor, spec) in &self.monitors {
            if sim.world.host(*monitor) == 0 && self.can_alert(*monitor, spec) {
                deadlines.push((
                    sim.now() + detection_bound(spec, self.voting_regions(spec).len()),
                    *monitor,
                ));
            }
        }
        deadlines.sort_unstable();
        self.inject(Kind::Outage {
            host: 0,
            region: None,
            silent: true,
        });
        for (deadline, monitor) in deadlines {
            sim.count("outages timed on a hanging host");
            self.await_incident(
                monitor,
                deadline,
                "every monitor of a hanging host is reported in time",
            )
            .await;
        }
        if World::is_crowded(sim.world.seed) {
            // Renewing the votes of all these incidents must not flood the host.
            sim.coordinator().unwrap().kill().await;
            Coordinator::start(sim, stores).await;
            sleep(RESTART_LEAD).await;
        }
        self.end_last_fault();
        sleep(self.slowest_scheduled_recovery()).await;
    }

    /// An outage that is just too short, and then a lasting one with a restart during the wait.
    pub(super) async fn delayed_alert(&mut self, stores: &Stores) {
        let sim = self.sim;
        sleep(REFILL).await;
        let Some((monitor, spec)) = self.monitor_to_time() else {
            return;
        };
        let outage = Kind::Outage {
            host: sim.world.host(monitor),
            region: None,
            silent: self.rng.percent(50),
        };
        let changes = || sim.record().monitors[monitor].changes.len();
        let before = changes();
        self.inject(outage);
        sleep(spec.down_after - secs(1)).await;
        self.end_last_fault();
        sleep(spec.down_after + self.slowest_scheduled_recovery() + REFILL).await;
        sim.count("short outages ignored");
        sim.require(
            changes() == before,
            "an outage shorter than `down_after` opens no incident",
            &spec.name,
        );

        let deadline = sim.now() + detection_bound(&spec, self.voting_regions(&spec).len());
        self.inject(outage);
        if let Some(wait) = spec.down_after.checked_sub(RESTART_LEAD) {
            sleep(wait).await;
            sim.count("outages timed through a restart");
            sim.coordinator().unwrap().kill().await;
            Coordinator::start(sim, stores).await;
        }
        self.await_incident(monitor, deadline, "a restart does not prolong `down_after`")
            .await;
        self.end_last_fault();
        sleep(self.slowest_scheduled_recovery() + REFILL).await;
    }

    async fn await_incident(&self, monitor: usize, deadline: Duration, invariant: &'static str) {
        let left = deadline.saturating_sub(self.sim.now());
        let is_down = |record: &Record| record.monitors[monitor].is_down();
        self.within(left, invariant, self.sim.world.name(monitor), is_down)
            .await;
    }
}

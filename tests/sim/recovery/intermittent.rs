//! A target that fails a share of its requests.

use tokio::time::sleep;
use vigilmon_store::Stores;

use super::Recovery;
use crate::coordinator::Coordinator;
use crate::faults::Kind;
use crate::oracle::Record;
use crate::world::secs;

impl Recovery<'_> {
    /// Requires an incident or a warning. A warning must outlast a restart, and clear after the repair.
    pub(super) async fn broken_backend(&mut self, stores: &Stores) {
        let sim = self.sim;
        let Some((monitor, spec)) = self.monitor_to_time() else {
            return;
        };
        let regions = self.voting_regions(&spec).len() as u32;
        let period = (spec.interval * 8 / regions).max(secs(120)) + spec.interval;
        let (id, name) = (sim.world.id(monitor), &spec.name);
        let is_warned = |record: &Record| record.messages.is_hook_warned(sim, id);
        let backends = self.rng.pick(&[2, 3, 4]);
        self.inject(Kind::BrokenBackend {
            host: sim.world.host(monitor),
            backends,
        });
        let is_notified = |record: &Record| {
            is_warned(record)
                || record.monitors[monitor].is_down() && record.is_hook_notified(monitor)
        };
        self.within(
            period * 24,
            "a broken backend causes a notification",
            name,
            is_notified,
        )
        .await;
        if !is_warned(&sim.record()) {
            return self.end_last_fault();
        }
        sim.count("broken backends with a warning");
        sim.coordinator().unwrap().kill().await;
        Coordinator::start(sim, stores).await;
        sleep(period * 12).await;
        self.end_last_fault();
        sleep(secs(45 * 60)).await;
        sim.require(
            is_warned(&sim.record()),
            "a warning does not clear early",
            name,
        );
        let bound = period * 34 + sim.world.flap_hold - secs(45 * 60);
        self.within(bound, "a warning clears after the repair", name, |it| {
            !is_warned(it)
        })
        .await;
    }
}

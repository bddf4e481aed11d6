//! An operator who creates and removes the maintenance windows of a world.

use vigilmon_common::silence::SilenceDraft;

use crate::fault_phase::operator;
use crate::faults::{Fault, Kind};
use crate::oracle::audit_uptime;
use crate::simulation::Sim;
use crate::world::RECEIVERS;

/// Creates the window of a fault, and removes it when the fault ends. Returns `None` if a command fails.
pub(crate) async fn operate(sim: &Sim, fault: Fault) -> Option<()> {
    let Kind::Maintenance {
        node,
        receiver,
        starts_in,
        lasts,
    } = fault.kind
    else {
        return None;
    };
    let draft = SilenceDraft {
        maintenance: Some(name(&fault)),
        monitors: Vec::from_iter(node.map(|it| sim.world.name(it))),
        channels: Vec::from_iter(receiver.map(|it| RECEIVERS[it].to_owned())),
        at: sim.wall().moved(starts_in * 1000).to_rfc3339(),
        span: Some(lasts),
        ..SilenceDraft::default()
    };
    let engine = sim.coordinator()?.engine.clone();
    engine.create_silence(operator(), draft).await.ok()?;
    if fault.until > fault.at {
        sim.sleep_until(fault.until).await;
        remove(sim, &fault).await?;
        audit_uptime(sim).await;
    }
    Some(())
}

/// Removes the windows that are not over, which includes past ones if the clock was set back.
pub(crate) async fn remove_all(sim: &Sim) {
    for fault in &sim.world.faults {
        if matches!(fault.kind, Kind::Maintenance { .. }) {
            remove(sim, fault).await;
        }
    }
}

async fn remove(sim: &Sim, fault: &Fault) -> Option<()> {
    let engine = sim.coordinator()?.engine.clone();
    let removed = engine.remove_silence(operator(), name(fault)).await;
    removed.ok().map(drop)
}

fn name(fault: &Fault) -> String {
    format!("w{}", fault.at.as_millis())
}

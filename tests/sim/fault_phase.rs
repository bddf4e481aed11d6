//! The fault phase, the first part of a run: starts all components and injects the world's faults.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::{sleep, timeout};
use vigilmon_common::fleet::unevaluated::outages::monitors_of;
use vigilmon_common::heartbeat::{Method, Signal};
use vigilmon_common::incident::Subject;
use vigilmon_engine::engine::{Actor, PingRequest};
use vigilmon_store::memory;

use crate::coordinator::{Coordinator, STORE_EPOCH, configured_stores};
use crate::faults::{Fault, KillPoint, Kind};
use crate::mutants::Defect;
use crate::oracle::watch_deadlines;
use crate::rng::Rng;
use crate::rotation::{self, Selector};
use crate::simulation::Sim;
use crate::world::{JOB_EVERY, secs};
use crate::{agent, maintenance};

/// Returns the coordinator's stores.
pub(crate) async fn run(sim: &Arc<Sim>) -> vigilmon_store::Stores {
    let world = &sim.world;
    let mut stores = configured_stores(world).await;
    let mut coordinator = Coordinator::start(sim, &stores).await;
    for agent in 0..world.initial_agents {
        tokio::spawn(agent::supervise(sim.clone(), agent));
    }
    for job in 0..world.jobs.len() {
        tokio::spawn(ping(sim.clone(), job));
    }
    tokio::spawn(watch_deadlines(sim.clone()));
    for &fault in &world.faults {
        tokio::spawn(operate(sim.clone(), fault));
    }
    for fault in &world.faults {
        let Kind::CoordinatorKilled(moment) = fault.kind else {
            continue;
        };
        sim.sleep_until(fault.at).await;
        if moment != KillPoint::Now {
            *coordinator.state.dies_at.lock().unwrap() = Some(moment);
            // There may be no incident.
            let _ = timeout(secs(90), coordinator.state.killed.cancelled()).await;
        }
        coordinator.kill().await;
        if sim.has(Defect::HistoryNotSynced) {
            stores.history = memory::stores(STORE_EPOCH).history;
        }
        sleep(secs(1).max(fault.until - fault.at)).await;
        coordinator = Coordinator::start(sim, &stores).await;
    }
    sim.sleep_until(world.fault_phase).await;
    maintenance::remove_all(sim).await;
    stores
}

pub(crate) fn operator() -> Actor {
    Actor {
        name: "operator".to_owned(),
    }
}

/// Performs an operator's action. Commands may be rejected or lost in a crash, so the oracles rely
/// only on what was committed.
pub(crate) async fn operate(sim: Arc<Sim>, fault: Fault) -> Option<()> {
    sim.sleep_until(fault.at).await;
    let engine = || Some(sim.coordinator()?.engine.clone());
    match fault.kind {
        Kind::ClockSet { seconds } => {
            sim.record().update_duty(&sim);
            sim.clock_ahead.fetch_add(seconds * 1000, Ordering::Relaxed);
            sim.trace(format_args!("the clock is moved by {seconds} s"));
            sim.record().clock_set_at = Some(sim.now());
            sim.record().update_duty(&sim);
            sim.record().clock_was_set_back |= seconds < 0;
            if seconds > 0 {
                sim.record().clock_set_forward_at = Some(sim.now());
            }
        }
        Kind::Edit {
            monitor,
            new_check_hash,
        } => {
            let seed = fault.at.as_millis() as u64;
            let url = sim.record().monitors[monitor].spec.kind.target();
            let path = if new_check_hash {
                seed
            } else {
                url.rsplit('/').next()?.parse().unwrap()
            };
            let (engine, mut rng) = (engine()?, Rng(seed));
            let mut draft = sim.world.draft(monitor, path, &mut rng);
            // Most parents stay, unless they were removed.
            let parents = sim.world.graph.parents[monitor].iter();
            let parents = parents.map(|&parent| sim.world.name(parent));
            let parents = parents.filter(|name| engine.watched(name).is_some() && rng.percent(70));
            draft.depends_on = Some(parents.collect());
            if sim.world.selects_rotation_by(Selector::Notify) {
                draft.notify = Some(vec![rotation::NAME.to_owned()]);
            }
            engine
                .update_monitor(operator(), &format!("m{monitor}"), None, |_| Ok(draft))
                .await
                .ok()?;
        }
        Kind::Pause { monitor } => {
            let name = format!("m{monitor}");
            engine()?
                .pause_monitor(operator(), &name, true)
                .await
                .ok()?;
            sim.sleep_until(fault.until).await;
            engine()?
                .pause_monitor(operator(), &name, false)
                .await
                .ok()?;
        }
        Kind::Remove { monitor } => engine()?
            .remove_monitor(operator(), &format!("m{monitor}"), None, Vec::new())
            .await
            .ok()?,
        Kind::AgentRevoked { agent } => {
            engine()?
                .revoke_agent(operator(), &format!("a{agent}"))
                .await
                .ok()?;
        }
        Kind::AgentAdded { agent } => agent::supervise(sim.clone(), agent).await,
        Kind::Maintenance { .. } => maintenance::operate(&sim, fault).await?,
        Kind::Override { .. } => rotation::operate(&sim, fault).await?,
        Kind::Acknowledge => {
            for incident in engine()?.incidents(true) {
                engine()?
                    .acknowledge(operator(), incident.id, String::new())
                    .await
                    .ok()?;
            }
        }
        Kind::Resolve { force } => {
            for incident in engine()?.incidents(true) {
                let is_of_monitor =
                    matches!(&incident.subject, Subject::Monitor(it) if !it.is_heartbeat());
                if is_of_monitor || monitors_of(&incident).is_some() {
                    // Without `force`, it is rejected while a region votes Down.
                    let _ = engine()?.resolve(operator(), incident.id, force).await;
                }
            }
        }
        _ => {}
    }
    None
}

/// A job that pings as documented, with `curl --retry 5`.
async fn ping(sim: Arc<Sim>, job: usize) {
    for run in 0..u32::MAX {
        sim.sleep_until(JOB_EVERY * run + secs(7)).await;
        if sim.is_active(Kind::JobStops { job }) {
            sim.record().jobs[job].skipped_at = Some(sim.now());
            continue;
        }
        for wait in [0, 1, 2, 4, 8, 16] {
            sleep(secs(wait)).await;
            if (sim.has(Defect::PingsDropped) && run == 3) || try_ping(&sim, job).await.is_some() {
                break;
            }
        }
    }
}

async fn try_ping(sim: &Sim, job: usize) -> Option<()> {
    let request = PingRequest {
        signal: Signal::Success,
        rid: None,
        method: Method::Get,
        from: None,
        agent: "job".into(),
        body: None,
        body_size: 0,
        message: None,
    };
    let engine = &sim.coordinator()?.engine;
    engine
        .ping(engine.begin_ping(sim.world.jobs[job]), request)
        .await
        .ok()
}

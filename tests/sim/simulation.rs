//! Runs one world on a single thread in tokio's paused time, and holds the state that its tasks
//! share.

use std::collections::BTreeMap;
use std::fmt::Arguments;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;
use vigilmon_common::time::Time;
use vigilmon_runtime::clock::Clock;

use crate::coordinator::Coordinator;
use crate::faults::{Fault, Kind, Receiver};
use crate::mutants::{Defect, Mutant};
use crate::oracle::Record;
use crate::world::{BEGIN, World};
use crate::{fault_phase, recovery};

pub(crate) struct Sim {
    pub(crate) world: World,
    pub(crate) mutant: Option<Mutant>,
    /// The world's faults, and those that the recovery phase adds.
    pub(crate) faults: Mutex<Vec<Fault>>,
    /// By how many milliseconds the coordinator's wall clock is ahead.
    pub(crate) clock_ahead: AtomicI64,
    pub(crate) coordinator: Mutex<Option<Arc<Coordinator>>>,
    /// Notified after each check, each commit and the end of each session.
    pub(crate) changed: Notify,
    /// One per agent. Ends its process for good in the recovery phase.
    pub(crate) stop_signals: Vec<Notify>,
    begin: Instant,
    record: Mutex<Record>,
    prints: bool,
    trace: Mutex<DefaultHasher>,
    counts: Mutex<Counts>,
    violation: OnceLock<Violation>,
    violated: Notify,
}

/// How often situations were reached.
pub(crate) type Counts = BTreeMap<&'static str, u64>;

#[derive(Clone)]
pub(crate) struct Violation {
    pub(crate) at: Duration,
    pub(crate) invariant: &'static str,
    pub(crate) about: String,
}

pub(crate) struct Report {
    pub(crate) simulated: Duration,
    pub(crate) hash: u64,
    pub(crate) counts: Counts,
    pub(crate) violation: Option<Violation>,
}

pub(crate) fn run(world: &World, mutant: Option<Mutant>, prints: bool) -> Report {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(async {
            let sim = Arc::new(Sim {
                world: world.clone(),
                mutant,
                faults: Mutex::new(world.faults.clone()),
                clock_ahead: AtomicI64::new(0),
                coordinator: Mutex::default(),
                changed: Notify::new(),
                stop_signals: world.agents.iter().map(|_| Notify::new()).collect(),
                begin: Instant::now(),
                record: Mutex::new(Record::new(world)),
                prints,
                trace: Mutex::default(),
                counts: Mutex::default(),
                violation: OnceLock::new(),
                violated: Notify::new(),
            });
            tokio::select! {
                biased;
                () = sim.violated.notified() => {}
                () = async { recovery::run(&sim, &fault_phase::run(&sim).await).await } => {}
            }
            // Break the reference cycle between the coordinator and the simulation.
            sim.coordinator.lock().unwrap().take();
            Report {
                simulated: sim.now(),
                hash: sim.trace.lock().unwrap().finish(),
                counts: sim.counts.lock().unwrap().clone(),
                violation: sim.violation.get().cloned(),
            }
        })
}

impl Sim {
    /// The true time since the start of the simulation.
    pub(crate) fn now(&self) -> Duration {
        self.begin.elapsed()
    }

    pub(crate) fn instant(&self, at: Duration) -> Instant {
        self.begin + at
    }

    pub(crate) async fn sleep_until(&self, at: Duration) {
        tokio::time::sleep_until(self.instant(at)).await;
    }

    /// The coordinator's wall clock.
    pub(crate) fn wall(&self) -> Time {
        (BEGIN + self.now()).moved(self.clock_ahead.load(Ordering::Relaxed))
    }

    pub(crate) fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap()
    }

    /// The coordinator, while it runs.
    pub(crate) fn coordinator(&self) -> Option<Arc<Coordinator>> {
        self.coordinator.lock().unwrap().clone()
    }

    pub(crate) fn has(&self, defect: Defect) -> bool {
        matches!(self.mutant, Some(Mutant::Part(broken)) if broken == defect)
    }

    /// The currently active faults.
    pub(crate) fn active(&self) -> Vec<Fault> {
        let (now, faults) = (self.now(), self.faults.lock().unwrap());
        faults
            .iter()
            .filter(|fault| fault.at <= now && now < fault.until)
            .copied()
            .collect()
    }

    pub(crate) fn is_active(&self, kind: Kind) -> bool {
        self.active().iter().any(|fault| fault.kind == kind)
    }

    /// How a receiver currently fails.
    pub(crate) fn receiver_fault(&self, receiver: usize) -> Option<Receiver> {
        let mut faults = self.active().into_iter();
        faults.find_map(|fault| fault.kind.receiver_fault(receiver))
    }

    pub(crate) fn trace(&self, event: Arguments<'_>) {
        (self.now(), event.to_string()).hash(&mut *self.trace.lock().unwrap());
        if self.prints {
            println!("{:11.3} {event}", self.now().as_secs_f64());
        }
    }

    pub(crate) fn count(&self, situation: &'static str) {
        *self.counts.lock().unwrap().entry(situation).or_default() += 1;
    }

    /// Ends the run unless the invariant holds.
    pub(crate) fn require(
        &self,
        holds: bool,
        invariant: &'static str,
        about: impl std::fmt::Display,
    ) {
        if !holds {
            self.violation.get_or_init(|| Violation {
                at: self.now(),
                invariant,
                about: about.to_string(),
            });
            self.violated.notify_one();
        }
    }
}

pub(crate) struct CoordinatorClock(pub(crate) Arc<Sim>);

impl Clock for CoordinatorClock {
    fn now(&self) -> Time {
        self.0.wall()
    }

    fn monotonic(&self) -> Duration {
        match self.0.has(Defect::MonotonicClockSteps) {
            true => self.0.wall().since(Time::EPOCH),
            false => self.0.now(),
        }
    }
}

//! A harness that drives the scheduler with simulated clocks and check durations, and asserts its
//! invariants at every start.

mod clocks;
mod first;
mod load;
mod on_demand;
mod outages;
mod pace;
mod properties;
mod scheduled;
mod scripts;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::id::MonitorId;
use crate::identity::{self, Place};
use crate::monitor::{CheckHash, HttpSpec, Kind};
use crate::outcome::{Outcome, Reason, ReasonCode};
use crate::result::Run;
use crate::time::Time;

pub(super) const HANG: Duration = secs(10);

pub(super) const fn secs(n: u64) -> Duration {
    Duration::from_secs(n)
}

pub(super) const fn millis(n: u64) -> Duration {
    Duration::from_millis(n)
}

pub(super) fn id(n: u16) -> MonitorId {
    let mut bytes = [0; 16];
    bytes[..2].copy_from_slice(&n.to_be_bytes());
    MonitorId::from_bytes(bytes)
}

pub(super) fn check(host: &str) -> Arc<CheckSpec> {
    let url = format!("http://{host}/health").parse().unwrap();
    Arc::new(CheckSpec {
        kind: Kind::Http(Box::new(HttpSpec::to(url))),
        timeout: secs(1),
        public_only: false,
        invert: false,
    })
}

/// Assigns monitor `n` with a unique host.
pub(super) fn assignment(n: u16, interval: Duration) -> Assignment {
    on_host(n, interval, &format!("host-{n}.example.org"))
}

pub(super) fn on_host(n: u16, interval: Duration, host: &str) -> Assignment {
    Assignment {
        project: 0,
        monitor: id(n),
        check_hash: CheckHash(1),
        spec_hash: 0,
        interval,
        place: Place::ALONE,
        check: check(host),
    }
}

pub(super) fn grid(n: u16, interval: Duration) -> Grid {
    Grid::new(interval, identity::phase(id(n), interval, Place::ALONE))
}

/// A recorded start of a check.
#[derive(Clone, Copy, Debug)]
pub(super) struct Started {
    pub(super) monitor: MonitorId,
    pub(super) run: Run,
    pub(super) at: Duration,
    pub(super) wall: Time,
    pub(super) lateness: Duration,
    pub(super) check_hash: CheckHash,
}

pub(super) struct World {
    pub(super) scheduler: Scheduler,
    pub(super) now: Now,
    /// How long every check lasts.
    pub(super) check_duration: Duration,
    /// The monitors with a lower number instead fail after [`HANG`].
    pub(super) hanging_below: u16,
    pub(super) pace: Pace,
    /// Whether every input follows a late timer, which keeps the pace from fading.
    pub(super) has_late_timers: bool,
    pub(super) starts: Vec<Started>,
    pub(super) overloaded: Vec<DueRun>,
    pub(super) missed: Vec<(MonitorId, Time, Time, u64)>,
    pub(super) rejected: Vec<(u64, Rejection)>,
    pub(super) peak: usize,
    /// The highest number of concurrent checks of one monitor.
    pub(super) overlap: usize,
    running: BTreeMap<(Duration, u64), (Ticket, MonitorId)>,
    counter: u64,
}

impl World {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            scheduler: Scheduler::new(limits, SCRIPTS_DEFAULT),
            now: Now {
                wall: Time::from_millis(1_772_359_323_004),
                monotonic: secs(100),
            },
            check_duration: millis(50),
            hanging_below: 0,
            pace: Pace::default(),
            has_late_timers: false,
            starts: Vec::new(),
            overloaded: Vec::new(),
            missed: Vec::new(),
            rejected: Vec::new(),
            peak: 0,
            overlap: 0,
            running: BTreeMap::new(),
            counter: 0,
        }
    }

    pub(super) fn assign(&mut self, list: Vec<Assignment>) {
        self.on(Input::Assign(list.into_iter().map(Into::into).collect()));
    }

    pub(super) fn on(&mut self, input: Input) {
        let mut effects = Vec::new();
        let now = self.now.monotonic;
        if self.has_late_timers {
            self.pace.record_late_timer(now);
        }
        let allowance = self.pace.allowance(now);
        let started = self
            .scheduler
            .on_limited(allowance, input, self.now, &mut effects);
        self.pace.record_starts(started, now);
        for effect in effects {
            match effect {
                Effect::Start(run, ticket) => self.start(&run, ticket),
                Effect::Overloaded(run) => self.overloaded.push(run),
                Effect::Missed {
                    monitor,
                    first,
                    last,
                    count,
                } => self.missed.push((monitor, first, last, count)),
                Effect::Rejected {
                    nonce, rejection, ..
                } => self.rejected.push((nonce, rejection)),
            }
        }
    }

    fn start(&mut self, run: &DueRun, mut ticket: Ticket) {
        if let Run::Slot(slot) = run.run {
            assert!(slot <= self.now.wall, "slot {slot} is in the future");
        }
        self.counter += 1;
        let (outcome, lasts) = match run.monitor < id(self.hanging_below) {
            true => (Outcome::Down(Reason::new(ReasonCode::Timeout, "")), HANG),
            false => (Outcome::Up, self.check_duration),
        };
        ticket.record(&outcome);
        let end = (self.now.monotonic + lasts, self.counter);
        self.running.insert(end, (ticket, run.monitor));
        self.peak = self.peak.max(self.running.len());
        let of_monitor = self.running.values().filter(|(_, m)| *m == run.monitor);
        self.overlap = self.overlap.max(of_monitor.count());
        self.starts.push(Started {
            monitor: run.monitor,
            run: run.run,
            at: self.now.monotonic,
            wall: self.now.wall,
            lateness: run.lateness,
            check_hash: run.check_hash,
        });
    }

    /// Simulates process suspension: advances both clocks without calling the scheduler.
    pub(super) fn sleep(&mut self, span: Duration) {
        self.now.monotonic += span;
        self.now.wall = self.now.wall + span;
    }

    pub(super) fn step_wall(&mut self, millis: i64) {
        self.now.wall = Time::from_millis(self.now.wall.as_millis() + millis);
    }

    /// Advances time by `span`, firing timers and finishing checks when they are due.
    pub(super) fn advance(&mut self, span: Duration) {
        let until = self.now.monotonic + span;
        loop {
            let ends = self.running.keys().next().map(|(end, _)| *end);
            let paced = self
                .scheduler
                .awaits_allowance()
                .then(|| self.pace.next_start());
            let next = [ends, paced, self.scheduler.next_wake()]
                .into_iter()
                .flatten()
                .min();
            let Some(next) = next.filter(|next| *next <= until) else {
                break;
            };
            // Like an OS timer, round up to whole milliseconds.
            let late = next.saturating_sub(self.now.monotonic);
            let whole = u64::try_from(late.as_nanos().div_ceil(1_000_000)).unwrap();
            self.sleep(millis(whole));
            let done = self.running.range(..=(self.now.monotonic, u64::MAX));
            let done: Vec<_> = done.map(|(key, _)| *key).collect();
            for key in done {
                let (ticket, _) = self.running.remove(&key).unwrap();
                self.on(Input::Finished(ticket));
            }
            self.on(Input::Tick);
        }
        let left = until.saturating_sub(self.now.monotonic);
        self.sleep(left);
    }

    pub(super) fn starts_of(&self, n: u16) -> Vec<Started> {
        let of = self.starts.iter().filter(|start| start.monitor == id(n));
        of.copied().collect()
    }

    /// Counts the starts in `from..to`.
    pub(super) fn starts_between(&self, from: Duration, to: Duration) -> usize {
        let within = |start: &&Started| start.at >= from && start.at < to;
        self.starts.iter().filter(within).count()
    }

    pub(super) fn planned_slots(&self) -> HashMap<MonitorId, HashSet<Time>> {
        let mut slots: HashMap<_, HashSet<_>> = HashMap::new();
        for start in &self.starts {
            if let Run::Slot(slot) = start.run {
                slots.entry(start.monitor).or_default().insert(slot);
            }
        }
        slots
    }
}

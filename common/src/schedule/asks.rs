//! On-demand checks that a `CheckNow` requests.
//!
//! The checks of one request never overlap. Each starts when its spacing has passed and the previous
//! one has ended, as the coordinator's deadline for a round assumes.

use std::sync::Arc;
use std::time::Duration;

use super::assigned::destination;
use super::assignment::CheckSpec;
use super::concurrency::{Class, Permit};
use super::exchange::{Ask, DueRun, Effect, NO_MONITOR, Now, Refusal, Target, Ticket};
use super::scheduler::{ASKS_MAX, ASKS_PER_MONITOR, Scheduler};
use super::timers::Ref;
use crate::id::MonitorId;
use crate::monitor::Meaning;
use crate::result::Run;

/// The state of an active on-demand check request.
#[derive(Debug)]
pub(super) struct AskState {
    ask: Ask,
    /// The index of the run that is scheduled, waiting or running.
    n: u32,
    /// The monotonic time at which that run is due.
    due: Duration,
    /// Whether the run is due and waiting for a permit.
    waiting: bool,
    pub(super) stamp: u32,
}

/// The target of a request, resolved when a run is due.
struct Subject {
    monitor: MonitorId,
    project: u32,
    meaning: Meaning,
    check: Arc<CheckSpec>,
}

impl AskState {
    fn due_run(&self, target: Subject, lateness: Duration) -> DueRun {
        DueRun {
            monitor: target.monitor,
            meaning: target.meaning,
            run: Run::Asked {
                nonce: self.ask.nonce,
                n: self.n,
            },
            timeout: self.ask.timeout.unwrap_or(target.check.timeout),
            check: target.check,
            lateness,
            answer_only: self.ask.answer_only,
        }
    }
}

impl Scheduler {
    pub(super) fn ask(&mut self, request: Ask, now: Now, effects: &mut Vec<Effect>) {
        let rejection = match &request.target {
            Target::Assigned(monitor) if self.assigned.find(*monitor).is_none() => {
                Some(Refusal::NotAssigned)
            }
            Target::Assigned(_) | Target::Inline(_) => self.no_room_for(&request),
        };
        if let Some(rejection) = rejection {
            effects.push(Effect::Refused {
                nonce: request.nonce,
                answer_only: request.answer_only,
                refusal: rejection,
            });
            return;
        }
        if request.count == 0 || !self.nonces.insert(key(&request)) {
            return;
        }
        let index = self.stamp();
        let due = now.monotonic + request.delay;
        let state = AskState {
            ask: request,
            n: 0,
            due,
            waiting: false,
            stamp: index,
        };
        self.asks.insert(index, state);
        self.arm_ask(index, due);
    }

    fn no_room_for(&self, request: &Ask) -> Option<Refusal> {
        let limit = match request.target {
            Target::Assigned(_) => ASKS_PER_MONITOR,
            Target::Inline(_) => ASKS_MAX,
        };
        let (monitor, nonce) = key(request);
        let monitor_requests = self.nonces.range((monitor, 0)..=(monitor, u64::MAX));
        let others = monitor_requests.filter(|(_, other)| *other != nonce);
        (others.count() >= limit).then_some(Refusal::TooMany)
    }

    /// Returns `None` if the monitor is no longer assigned.
    fn subject(&self, index: u32) -> Option<Subject> {
        match &self.asks.get(&index)?.ask.target {
            Target::Assigned(monitor) => {
                let assignment = self.assigned.find(*monitor)?;
                Some(Subject {
                    monitor: *monitor,
                    project: assignment.project,
                    meaning: assignment.meaning,
                    check: assignment.check.clone(),
                })
            }
            Target::Inline(check) => Some(Subject {
                monitor: NO_MONITOR,
                project: 0,
                meaning: Meaning(0),
                check: check.clone(),
            }),
        }
    }

    /// Handles a request's timer: a run is due, or has waited too long for a permit.
    pub(super) fn ask_due(&mut self, run_ref: Ref, now: Now, effects: &mut Vec<Effect>) {
        let Some(target) = self.subject(run_ref.index) else {
            self.drop_ask(run_ref.index);
            return;
        };
        let Some(state) = self.asks.get_mut(&run_ref.index) else {
            return;
        };
        if state.stamp != run_ref.stamp {
            return;
        }
        if state.waiting {
            let lateness = now.monotonic.saturating_sub(state.due);
            effects.push(Effect::Overloaded(state.due_run(target, lateness)));
            self.load.skipped += 1;
            self.next_of_ask(run_ref.index, now.monotonic);
            return;
        }
        let permit = Permit {
            destination: destination(target.project, &target.check),
            class: match state.ask.answer_only {
                true => Class::Manual,
                false => Class::Confirmation,
            },
        };
        if self.concurrency.is_free(permit) {
            self.start_asked(run_ref, permit, now, effects);
            return;
        }
        state.waiting = true;
        self.load.waiting += 1;
        let max_wait = state.ask.timeout.unwrap_or(target.check.timeout);
        self.timers.push(state.due + max_wait, run_ref);
        // A region's first failure adds a vote, so it goes before a repeated one.
        let entry = self.assigned.find_mut(target.monitor);
        let seniority = match entry.is_some_and(|entry| entry.failures > 0) {
            true => state.due + target.check.timeout,
            false => state.due,
        };
        self.concurrency.wait(permit, run_ref, seniority);
    }

    /// Starts an on-demand check whose permit is free.
    pub(super) fn start_asked(
        &mut self,
        run_ref: Ref,
        permit: Permit,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let target = self.subject(run_ref.index);
        let generation = self.stamp();
        let Some(state) = self.asks.get_mut(&run_ref.index) else {
            return;
        };
        let Some(target) = target else {
            self.drop_ask(run_ref.index);
            return;
        };
        if state.waiting {
            state.waiting = false;
            self.load.waiting = self.load.waiting.saturating_sub(1);
        }
        let lateness = now.monotonic.saturating_sub(state.due);
        // The new generation cancels pending timers. The spacing counts from this start.
        state.stamp = generation;
        state.due = now.monotonic;
        self.concurrency.take(permit);
        if let Some(entry) = self.assigned.find_mut(target.monitor)
            && permit.class == Class::Confirmation
        {
            entry.last_started = now.monotonic;
        }
        let ticket = Ticket {
            of: run_ref,
            born: run_ref.index,
            monitor: target.monitor,
            permit,
            ending: None,
        };
        effects.push(Effect::Start(state.due_run(target, lateness), ticket));
        self.load.started += 1;
        self.load.lateness_max = self.load.lateness_max.max(lateness);
    }

    pub(super) fn asked_finished(&mut self, ticket: &Ticket, now: Now) {
        self.next_of_ask(ticket.of.index, now.monotonic);
    }

    /// Schedules the next run of a request, or removes the request after its last run.
    fn next_of_ask(&mut self, index: u32, now: Duration) {
        let Some(state) = self.asks.get_mut(&index) else {
            return;
        };
        if state.waiting {
            state.waiting = false;
            self.load.waiting = self.load.waiting.saturating_sub(1);
        }
        state.n += 1;
        if state.n < state.ask.count {
            let due = now.max(state.due + state.ask.spacing);
            self.arm_ask(index, due);
        } else {
            self.drop_ask(index);
        }
    }

    fn arm_ask(&mut self, index: u32, due: Duration) {
        let generation = self.stamp();
        if let Some(state) = self.asks.get_mut(&index) {
            state.stamp = generation;
            state.due = due;
            let run_ref = Ref {
                index,
                stamp: generation,
                asked: true,
            };
            self.timers.push(due, run_ref);
        }
    }

    fn drop_ask(&mut self, index: u32) {
        if let Some(state) = self.asks.remove(&index) {
            self.nonces.remove(&key(&state.ask));
            self.load.waiting = self.load.waiting.saturating_sub(state.waiting.into());
        }
    }
}

/// Identifies a request, which may be sent twice.
const fn key(request: &Ask) -> (MonitorId, u64) {
    match request.target {
        Target::Assigned(monitor) => (monitor, request.nonce),
        Target::Inline(_) => (NO_MONITOR, request.nonce),
    }
}

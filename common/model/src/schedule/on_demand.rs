//! On-demand checks that a `CheckNow` requests.
//!
//! The checks of one request never overlap. Each starts when its spacing has passed and the previous
//! one has ended, as the coordinator's deadline for a round assumes.

use std::sync::Arc;
use std::time::Duration;

use super::assigned::{HEAD_START, destination};
use super::assignment::CheckSpec;
use super::concurrency::{Class, Permit};
use super::events::{CheckRequest, DueRun, Effect, NO_MONITOR, Now, Rejection, Target, Ticket};
use super::scheduler::{REQUESTS_MAX, REQUESTS_PER_MONITOR, Scheduler};
use super::timers::RunRef;
use crate::id::MonitorId;
use crate::monitor::CheckHash;
use crate::result::Run;

/// The time without a check after which a monitor is behind its schedule. It must be shorter than the
/// detection time, after which the coordinator requests a check.
#[must_use]
pub fn behind_after(interval: Duration, timeout: Duration) -> Duration {
    interval + timeout * 2
}

/// The state of an active on-demand check request.
#[derive(Debug)]
pub(super) struct RequestState {
    request: CheckRequest,
    /// The index of the run that is scheduled, waiting or running.
    run_index: u32,
    /// The monotonic time at which that run is due.
    due: Duration,
    /// Whether the run is due and waiting for a permit.
    waiting: bool,
    pub(super) generation: u32,
}

/// The target of a request, resolved when a run is due.
struct ResolvedTarget {
    monitor: MonitorId,
    project: u32,
    check_hash: CheckHash,
    check: Arc<CheckSpec>,
}

impl RequestState {
    fn due_run(&self, target: ResolvedTarget, lateness: Duration) -> DueRun {
        DueRun {
            monitor: target.monitor,
            check_hash: target.check_hash,
            run: Run::OnDemand {
                nonce: self.request.nonce,
                n: self.run_index,
            },
            timeout: self.request.timeout.unwrap_or(target.check.timeout),
            check: target.check,
            lateness,
            result_only: self.request.result_only,
            project: target.project,
        }
    }
}

impl Scheduler {
    pub(super) fn add_request(
        &mut self,
        request: CheckRequest,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let rejection = match &request.target {
            Target::Assigned(monitor) if self.assigned.find(*monitor).is_none() => {
                Some(Rejection::NotAssigned)
            }
            Target::Assigned(_) | Target::Inline(_) => self.check_request_limit(&request),
        };
        if let Some(rejection) = rejection {
            effects.push(Effect::Rejected {
                nonce: request.nonce,
                result_only: request.result_only,
                rejection,
            });
            return;
        }
        if request.count == 0 || !self.nonces.insert(key(&request)) {
            return;
        }
        let index = self.next_generation();
        let due = now.monotonic + request.delay;
        let state = RequestState {
            request,
            run_index: 0,
            due,
            waiting: false,
            generation: index,
        };
        self.requests.insert(index, state);
        self.arm_request(index, due);
    }

    fn check_request_limit(&self, request: &CheckRequest) -> Option<Rejection> {
        let limit = match request.target {
            Target::Assigned(_) => REQUESTS_PER_MONITOR,
            Target::Inline(_) => REQUESTS_MAX,
        };
        let (monitor, nonce) = key(request);
        let monitor_requests = self.nonces.range((monitor, 0)..=(monitor, u64::MAX));
        let others = monitor_requests.filter(|(_, other)| *other != nonce);
        (others.count() >= limit).then_some(Rejection::TooMany)
    }

    /// Returns `None` if the monitor is no longer assigned.
    fn resolve_target(&self, index: u32) -> Option<ResolvedTarget> {
        match &self.requests.get(&index)?.request.target {
            Target::Assigned(monitor) => {
                let assignment = self.assigned.find(*monitor)?;
                Some(ResolvedTarget {
                    monitor: *monitor,
                    project: assignment.project(),
                    check_hash: assignment.check_hash(),
                    check: assignment.check(),
                })
            }
            Target::Inline(check) => Some(ResolvedTarget {
                monitor: NO_MONITOR,
                project: 0,
                check_hash: CheckHash(0),
                check: check.clone(),
            }),
        }
    }

    /// Handles a request's timer: a run is due, or has waited too long for a permit.
    pub(super) fn on_demand_due(&mut self, run_ref: RunRef, now: Now, effects: &mut Vec<Effect>) {
        let Some(target) = self.resolve_target(run_ref.index) else {
            self.remove_request(run_ref.index);
            return;
        };
        let Some(state) = self.requests.get_mut(&run_ref.index) else {
            return;
        };
        if state.generation != run_ref.generation {
            return;
        }
        if state.waiting {
            let lateness = now.monotonic.saturating_sub(state.due);
            effects.push(Effect::Overloaded(state.due_run(target, lateness)));
            self.load.skipped += 1;
            self.advance_request(run_ref.index, now.monotonic);
            return;
        }
        let destination = destination(target.project, &target.check);
        let class = match state.request.result_only {
            true => Class::Manual,
            false => Class::Confirmation,
        };
        // An agent that is short of CPU receives requests for most monitors, because they have no recent
        // result. Their scheduled checks are near the front of the queue and serve the same purpose, so
        // these requests would only displace confirmation checks.
        let is_behind = self.concurrency[destination.pool as usize].is_short_of_cpu()
            && self.assigned.find_mut(target.monitor).is_some_and(|entry| {
                let limit = behind_after(entry.grid.interval(), target.check.timeout);
                entry.waiting
                    && entry.failures == 0
                    && entry
                        .last_turn
                        .is_some_and(|at| at + limit <= now.monotonic)
            });
        if is_behind && class == Class::Confirmation {
            self.remove_request(run_ref.index);
            return;
        }
        let permit = Permit { destination, class };
        if self.concurrency[permit.pool()].is_free(permit) {
            self.start_on_demand(run_ref, permit, now, effects);
            return;
        }
        state.waiting = true;
        self.load.waiting += 1;
        let max_wait = state.request.timeout.unwrap_or(target.check.timeout);
        self.timers.push(state.due + max_wait, run_ref);
        let position = match self.assigned.find_mut(target.monitor) {
            // A region's first failure adds a vote, so it goes before a repeated one.
            Some(entry) if entry.failures > 0 => {
                entry.queue_position(state.due + target.check.timeout)
            }
            Some(entry) => entry.queue_position(entry.last_turn.unwrap_or_default()),
            None => state.due + HEAD_START,
        };
        self.concurrency[permit.pool()].wait(permit, run_ref, position);
    }

    /// Starts an on-demand check whose permit is free.
    pub(super) fn start_on_demand(
        &mut self,
        run_ref: RunRef,
        permit: Permit,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let target = self.resolve_target(run_ref.index);
        let generation = self.next_generation();
        let Some(state) = self.requests.get_mut(&run_ref.index) else {
            return;
        };
        let Some(target) = target else {
            self.remove_request(run_ref.index);
            return;
        };
        if state.waiting {
            state.waiting = false;
            self.load.waiting = self.load.waiting.saturating_sub(1);
        }
        let lateness = now.monotonic.saturating_sub(state.due);
        // The new generation cancels pending timers. The spacing counts from this start.
        state.generation = generation;
        state.due = now.monotonic;
        self.concurrency[permit.pool()].take(permit, now.monotonic);
        if let Some(entry) = self.assigned.find_mut(target.monitor)
            && permit.class != Class::Manual
        {
            entry.last_turn = Some(now.monotonic);
        }
        let ticket = Ticket {
            run_ref,
            initial_generation: run_ref.index,
            monitor: target.monitor,
            permit,
            started: now.monotonic,
            completion: None,
        };
        effects.push(Effect::Start(state.due_run(target, lateness), ticket));
        self.load.started += 1;
        self.load.lateness_max = self.load.lateness_max.max(lateness);
    }

    pub(super) fn on_demand_finished(&mut self, ticket: &Ticket, now: Now) {
        self.advance_request(ticket.run_ref.index, now.monotonic);
    }

    /// Schedules the next run of a request, or removes the request after its last run.
    fn advance_request(&mut self, index: u32, now: Duration) {
        let Some(state) = self.requests.get_mut(&index) else {
            return;
        };
        if state.waiting {
            state.waiting = false;
            self.load.waiting = self.load.waiting.saturating_sub(1);
        }
        state.run_index += 1;
        if state.run_index < state.request.count {
            let due = now.max(state.due + state.request.spacing);
            self.arm_request(index, due);
        } else {
            self.remove_request(index);
        }
    }

    fn arm_request(&mut self, index: u32, due: Duration) {
        let generation = self.next_generation();
        if let Some(state) = self.requests.get_mut(&index) {
            state.generation = generation;
            state.due = due;
            let run_ref = RunRef {
                index,
                generation,
                on_demand: true,
            };
            self.timers.push(due, run_ref);
        }
    }

    fn remove_request(&mut self, index: u32) {
        if let Some(state) = self.requests.remove(&index) {
            self.nonces.remove(&key(&state.request));
            self.load.waiting = self.load.waiting.saturating_sub(state.waiting.into());
        }
    }
}

/// Identifies a request, which may be sent twice.
const fn key(request: &CheckRequest) -> (MonitorId, u64) {
    match request.target {
        Target::Assigned(monitor) => (monitor, request.nonce),
        Target::Inline(_) => (NO_MONITOR, request.nonce),
    }
}

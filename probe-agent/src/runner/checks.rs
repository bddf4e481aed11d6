//! Starts the checks that the scheduler requests, and converts their output to results.

use std::pin::pin;
use std::time::Duration;

use tokio::task::{AbortHandle, Id, JoinError};
use tracing::error;
use vigilmon_model::id::AgentId;
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_model::result::{CheckResult, Run};
use vigilmon_model::schedule;
use vigilmon_model::schedule::{DueRun, Effect, Now, Ticket};
use vigilmon_model::session::agent;
use vigilmon_model::session::messages::{Gap, GapReason};
use vigilmon_model::time::Time;
use vigilmon_runtime::clock;

use super::Runner;
use crate::probe::{CheckOutput, Probe, RunContext};
use crate::threads::ThreadTime;

/// A probe needs at most its timeout plus a test of the reference servers. A check that exceeds its
/// timeout by this much is considered hung.
const OVERDUE_GRACE: Duration = Duration::from_secs(3);
/// The interval of the scan for hung checks. This timer also makes check timers cheap: tokio makes
/// a system call whenever a new timer is the earliest, and this one expires before theirs.
pub(super) const OVERDUE_SCAN_INTERVAL: Duration = Duration::from_millis(200);

/// A placeholder. The coordinator fills in the agent's ID.
const NO_AGENT: AgentId = AgentId::from_bytes([0; 16]);

#[derive(Debug)]
pub(super) struct RunningCheck {
    run: DueRun,
    ticket: Ticket,
    spawned_at: Now,
    task: AbortHandle,
}

/// A finished check. Its own task measures the duration, which therefore excludes waiting for a
/// thread and for the runner.
#[derive(Debug)]
pub(super) struct FinishedCheck {
    checked: CheckOutput,
    context: RunContext,
    started: Now,
    duration: Duration,
    time: ThreadTime,
}

/// How the task of a check ended.
pub(super) type CheckTaskResult = Result<(Id, FinishedCheck), JoinError>;

impl<P: Probe> Runner<P> {
    /// Passes an input to the scheduler and performs the resulting effects.
    pub(super) fn schedule(&mut self, input: schedule::Input) {
        let now = self.clock.now();
        if self.stopping.is_some() {
            return;
        }
        let mut effects = Vec::new();
        let pace = self.balancer.pace();
        let allowance = pace.lock().allowance(now.monotonic);
        let started = self
            .scheduler
            .on_limited(allowance, input, now, &mut effects);
        if started > 0 {
            pace.lock().record_starts(started, now.monotonic);
        }
        for effect in effects {
            match effect {
                Effect::Start(run, ticket) => self.start(run, ticket, now),
                Effect::Overloaded(run) => {
                    let text = "the agent is overloaded: the check could not start in time";
                    let reason = Reason::new(ReasonCode::AgentOverload, text);
                    let checked = CheckOutput::bare(Outcome::Inconclusive(reason));
                    self.report_result(&run, now.wall, Duration::ZERO, checked);
                }
                Effect::Missed {
                    monitor,
                    first,
                    last,
                    count,
                } => self.session(agent::Input::Missed(Gap {
                    monitor,
                    from: first,
                    to: last,
                    count,
                    reason: GapReason::Missed,
                })),
                Effect::Rejected {
                    nonce,
                    result_only: true,
                    rejection,
                } => {
                    let text = rejection.to_string();
                    let response = Err(Reason::new(ReasonCode::AgentOverload, text));
                    self.session(agent::Input::CheckFinished { nonce, response });
                }
                // No response is needed: the confirmation round ends at its deadline.
                Effect::Rejected { .. } => {}
            }
        }
    }

    fn start(&mut self, run: DueRun, ticket: Ticket, spawned_at: Now) {
        let (probe, clock) = (self.probe.clone(), self.clock.clone());
        let (spec, timeout) = (run.check.clone(), run.timeout);
        let (runtime, load) = self.balancer.select(spawned_at.monotonic);
        let evaluator = spec
            .public_only
            .then(|| self.tenants.evaluator(run.project));
        let context = RunContext::new(run.result_only, evaluator.unwrap_or_default());
        let check = async move {
            let started = clock.now();
            let (checked, time) = {
                let check = pin!(probe.check(&context, &spec, timeout));
                load.measure(&clock, check).await
            };
            let began = started.monotonic + context.evaluator.excluded();
            let duration = clock.monotonic().saturating_sub(began);
            FinishedCheck {
                checked,
                context,
                started,
                duration,
                time,
            }
        };
        let task = match runtime {
            Some(workers) => self.checks.spawn_on(check, workers),
            None => self.checks.spawn(check),
        };
        let running = RunningCheck {
            run,
            ticket,
            spawned_at,
            task,
        };
        self.running.insert(running.task.id(), running);
    }

    /// Aborts hung checks.
    pub(super) fn abort_overdue(&mut self) {
        let next = clock::tokio_now() + OVERDUE_SCAN_INTERVAL;
        self.overdue.as_mut().reset(next);
        let now = self.clock.now().monotonic;
        for running in self.running.values() {
            let DueRun { check, timeout, .. } = &running.run;
            // An untrusted project's check can spend a second timeout in its `Evaluator`.
            let limit = *timeout * (1 + u32::from(check.public_only));
            if now >= running.spawned_at.monotonic + limit + OVERDUE_GRACE {
                running.task.abort();
            }
        }
    }

    /// Handles a check task that finished, panicked or was aborted.
    pub(super) fn on_check_finished(&mut self, ended: CheckTaskResult) {
        let id = match &ended {
            Ok((id, _)) => *id,
            Err(error) => error.id(),
        };
        let Some(mut running) = self.running.remove(&id) else {
            return;
        };
        let mut finished = ended.map(|(_, finished)| finished).unwrap_or_else(|error| {
            let text = if error.is_cancelled() {
                "the check did not finish and was aborted"
            } else {
                error!(monitor = %running.run.monitor, "check failed with an internal error");
                "the check failed with an internal error"
            };
            let now = self.clock.now().monotonic;
            FinishedCheck {
                checked: CheckOutput::bare(Outcome::Inconclusive(internal_failure(text))),
                context: RunContext::default(),
                started: running.spawned_at,
                duration: now.saturating_sub(running.spawned_at.monotonic),
                time: ThreadTime::default(),
            }
        });
        self.account_for_thread_time(&mut finished);
        let waited = finished
            .started
            .monotonic
            .saturating_sub(running.spawned_at.monotonic);
        running.run.lateness += waited;
        let duration = finished.checked.duration.unwrap_or(finished.duration);
        running.ticket.record(&finished.checked.outcome);
        self.follow_up_addresses(
            &running.run,
            finished.context,
            &mut finished.checked,
            finished.started,
        );
        self.follow_up_path(&running.run, &mut finished.checked);
        // After the probe, so that a blind agent's timeout is already inconclusive.
        let checked = match running.run.check.invert {
            true => finished.checked.inverted(&running.run.check.kind),
            false => finished.checked,
        };
        self.report_result(&running.run, finished.started.wall, duration, checked);
        self.schedule(schedule::Input::Finished(running.ticket));
    }

    fn account_for_thread_time(&mut self, finished: &mut FinishedCheck) {
        let (mut time, checked) = (finished.time, &mut finished.checked);
        self.balancer.record(time);
        let now = self.clock.monotonic();
        time.add_stalls(
            self.balancer.pace().lock().recent_stalls(now),
            &checked.outcome,
        );
        time.discard_if_delayed(checked, finished.duration);
        let is_discarded =
            checked.outcome.reason().map(|it| it.code) == Some(ReasonCode::AgentOverload);
        if checked.is_slowness_excused || (is_discarded && !time.delay.is_zero()) {
            self.scheduler.record_cpu_shortage(self.clock.now());
        }
    }

    /// Passes a check's result to the session.
    fn report_result(
        &mut self,
        run: &DueRun,
        started: Time,
        duration: Duration,
        checked: CheckOutput,
    ) {
        self.metrics.record_check(checked.outcome.kind().as_str());
        let result = CheckResult {
            monitor: run.monitor,
            agent: NO_AGENT,
            run: run.run,
            check_hash: run.check_hash,
            started,
            duration,
            lateness: run.lateness,
            outcome: checked.outcome,
            phases: checked.phases,
            observation: checked.observation,
            certificate: checked.certificate,
            trace: checked.trace,
        };
        let input = match run.run {
            Run::OnDemand { nonce, .. } if run.result_only => agent::Input::CheckFinished {
                nonce,
                response: Ok(Box::new(result)),
            },
            Run::OnDemand { .. } | Run::Slot(_) => agent::Input::Produced(result),
        };
        self.session(input);
    }
}

fn internal_failure(text: &str) -> Reason {
    Reason::new(ReasonCode::AgentOverload, text)
}

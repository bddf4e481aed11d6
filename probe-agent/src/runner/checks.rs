//! From the schedule to checks, and from checks to results.

use std::time::Duration;

use tokio::task::{AbortHandle, Id, JoinError};
use tracing::error;
use vigilmon_common::id::AgentId;
use vigilmon_common::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_common::result::{CheckResult, Run};
use vigilmon_common::schedule::{self, DueRun, Effect, Now, Ticket};
use vigilmon_common::session::agent;
use vigilmon_common::session::messages::{Gap, GapReason};
use vigilmon_common::time::Time;
use vigilmon_runtime::clock;

use super::Runner;
use crate::probe::{Checked, Probe};

/// A probe ends by itself within its timeout and a test of the references; one that has not by so much more
/// never will.
const OVERTIME: Duration = Duration::from_secs(3);
/// How often such checks are looked for. This timer also keeps those of checks cheap: tokio makes a
/// system call for each timer that is earlier than all that it had, and theirs are later than this.
pub(super) const OVERDUE_EVERY: Duration = Duration::from_millis(200);

/// The coordinator knows who speaks; it fills this in.
const NO_AGENT: AgentId = AgentId::from_bytes([0; 16]);

/// A check under way.
#[derive(Debug)]
pub(super) struct Underway {
    run: DueRun,
    ticket: Ticket,
    /// When it was told to start.
    told: Now,
    task: AbortHandle,
}

/// A check that was made, timed by its own task: neither waiting for a thread before it nor for
/// the runner after it is part of how long it took.
#[derive(Debug)]
pub(super) struct Made {
    checked: Checked,
    started: Now,
    took: Duration,
}

/// How the task of a check ended.
pub(super) type Ended = Result<(Id, Made), JoinError>;

impl<P: Probe> Runner<P> {
    /// Tells the scheduler, and does what it wants.
    pub(super) fn schedule(&mut self, input: schedule::Input) {
        let now = self.clock.now();
        if self.stopping.is_some() {
            return;
        }
        let mut effects = Vec::new();
        self.scheduler.on(input, now, &mut effects);
        for effect in effects {
            match effect {
                Effect::Start(run, ticket) => self.start(run, ticket, now),
                Effect::Overloaded(run) => {
                    let waited = run.lateness.as_millis();
                    let text = format!(
                        "the agent is overloaded: the check could not start \
                        within {waited}ms"
                    );
                    let reason = Reason::new(ReasonCode::AgentOverload, text);
                    let checked = Checked::bare(Outcome::Inconclusive(reason));
                    self.tell(&run, now.wall, Duration::ZERO, checked);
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
                    why: GapReason::Missed,
                })),
                Effect::Refused {
                    nonce,
                    answer_only: true,
                    refusal,
                } => {
                    let text = refusal.to_string();
                    let answer = Err(Reason::new(ReasonCode::AgentOverload, text));
                    self.session(agent::Input::Answered { nonce, answer });
                }
                // Nobody waits: the round ends by its own deadline.
                Effect::Refused { .. } => {}
            }
        }
    }

    fn start(&mut self, run: DueRun, ticket: Ticket, told: Now) {
        let (probe, clock) = (self.probe.clone(), self.clock.clone());
        let (spec, timeout) = (run.check.clone(), run.timeout);
        let task = self.checks.spawn(async move {
            let started = clock.now();
            let checked = probe.check(&spec, timeout).await;
            let took = clock.now().monotonic.saturating_sub(started.monotonic);
            Made {
                checked,
                started,
                took,
            }
        });
        let underway = Underway {
            run,
            ticket,
            told,
            task,
        };
        self.underway.insert(underway.task.id(), underway);
    }

    /// Ends checks that did not end by themselves long after they should have.
    pub(super) fn end_overdue(&mut self) {
        let next = clock::by_timers() + OVERDUE_EVERY;
        self.overdue.as_mut().reset(next);
        let now = self.clock.now().monotonic;
        for underway in self.underway.values() {
            if now >= underway.told.monotonic + underway.run.timeout + OVERTIME {
                underway.task.abort();
            }
        }
    }

    /// A check has ended, or its task broke or was ended.
    pub(super) fn checked(&mut self, ended: Ended) {
        let id = match &ended {
            Ok((id, _)) => *id,
            Err(error) => error.id(),
        };
        let Some(mut underway) = self.underway.remove(&id) else {
            return;
        };
        let made = ended.map(|(_, made)| made).unwrap_or_else(|error| {
            let text = if error.is_cancelled() {
                "the check did not finish and was aborted"
            } else {
                error!(monitor = %underway.run.monitor, "check failed with an internal error");
                "the check failed with an internal error"
            };
            let now = self.clock.now().monotonic;
            Made {
                checked: Checked::bare(Outcome::Inconclusive(broken(text))),
                started: underway.told,
                took: now.saturating_sub(underway.told.monotonic),
            }
        });
        let waited = made
            .started
            .monotonic
            .saturating_sub(underway.told.monotonic);
        underway.run.lateness += waited;
        let took = made.checked.took.unwrap_or(made.took);
        underway.ticket.record(&made.checked.outcome);
        // After the probe, so that a blind agent's timeout is already inconclusive.
        let checked = match underway.run.check.invert {
            true => made.checked.inverted(),
            false => made.checked,
        };
        self.tell(&underway.run, made.started.wall, took, checked);
        self.schedule(schedule::Input::Finished(underway.ticket));
    }

    /// Hands what was seen to the session.
    fn tell(&mut self, run: &DueRun, started: Time, took: Duration, checked: Checked) {
        self.metrics.checked(checked.outcome.kind().as_str());
        let result = CheckResult {
            monitor: run.monitor,
            agent: NO_AGENT,
            run: run.run,
            meaning: run.meaning,
            started,
            took,
            lateness: run.lateness,
            outcome: checked.outcome,
            phases: checked.phases,
            observation: checked.observation,
            certificate: checked.certificate,
            trace: checked.trace,
        };
        let input = match run.run {
            Run::Asked { nonce, .. } if run.answer_only => agent::Input::Answered {
                nonce,
                answer: Ok(Box::new(result)),
            },
            Run::Asked { .. } | Run::Slot(_) => agent::Input::Produced(result),
        };
        self.session(input);
    }
}

fn broken(text: &str) -> Reason {
    Reason::new(ReasonCode::AgentOverload, text)
}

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

/// An ask under way.
#[derive(Debug)]
pub(super) struct AskState {
    ask: Ask,
    /// The run that is armed, waits or is under way.
    n: u32,
    /// Its time.
    due: Duration,
    /// It is due and waits.
    waiting: bool,
    pub(super) stamp: u32,
}

/// What an ask is about, as it stands when a run is due.
struct Subject {
    monitor: MonitorId,
    project: u32,
    meaning: Meaning,
    check: Arc<CheckSpec>,
}

impl AskState {
    fn due_run(&self, subject: Subject, lateness: Duration) -> DueRun {
        DueRun {
            monitor: subject.monitor,
            meaning: subject.meaning,
            run: Run::Asked {
                nonce: self.ask.nonce,
                n: self.n,
            },
            timeout: self.ask.timeout.unwrap_or(subject.check.timeout),
            check: subject.check,
            lateness,
            answer_only: self.ask.answer_only,
        }
    }
}

impl Scheduler {
    pub(super) fn ask(&mut self, ask: Ask, now: Now, effects: &mut Vec<Effect>) {
        let refusal = match &ask.target {
            Target::Assigned(monitor) if self.assigned.find(*monitor).is_none() => {
                Some(Refusal::NotAssigned)
            }
            Target::Assigned(_) | Target::Inline(_) => self.no_room_for(&ask),
        };
        if let Some(refusal) = refusal {
            effects.push(Effect::Refused {
                nonce: ask.nonce,
                answer_only: ask.answer_only,
                refusal,
            });
            return;
        }
        if ask.count == 0 || !self.nonces.insert(key(&ask)) {
            return;
        }
        let index = self.stamp();
        let due = now.monotonic + ask.delay;
        let state = AskState {
            ask,
            n: 0,
            due,
            waiting: false,
            stamp: index,
        };
        self.asks.insert(index, state);
        self.arm_ask(index, due);
    }

    fn no_room_for(&self, ask: &Ask) -> Option<Refusal> {
        let limit = match ask.target {
            Target::Assigned(_) => ASKS_PER_MONITOR,
            Target::Inline(_) => ASKS_MAX,
        };
        let (monitor, nonce) = key(ask);
        let of_monitor = self.nonces.range((monitor, 0)..=(monitor, u64::MAX));
        let others = of_monitor.filter(|(_, other)| *other != nonce);
        (others.count() >= limit).then_some(Refusal::TooMany)
    }

    /// What an ask is about, as it stands now; `None` when that is no longer assigned.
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

    /// A run asked for is due, or its patience has ended.
    pub(super) fn ask_due(&mut self, what: Ref, now: Now, effects: &mut Vec<Effect>) {
        let Some(subject) = self.subject(what.index) else {
            self.drop_ask(what.index);
            return;
        };
        let Some(state) = self.asks.get_mut(&what.index) else {
            return;
        };
        if state.stamp != what.stamp {
            return;
        }
        if state.waiting {
            let lateness = now.monotonic.saturating_sub(state.due);
            effects.push(Effect::Overloaded(state.due_run(subject, lateness)));
            self.load.skipped += 1;
            self.next_of_ask(what.index, now.monotonic);
            return;
        }
        let permit = Permit {
            destination: destination(subject.project, &subject.check),
            class: match state.ask.answer_only {
                true => Class::Manual,
                false => Class::Confirmation,
            },
        };
        if self.concurrency.is_free(permit) {
            self.start_asked(what, permit, now, effects);
            return;
        }
        state.waiting = true;
        self.load.waiting += 1;
        let patience = state.ask.timeout.unwrap_or(subject.check.timeout);
        self.timers.push(state.due + patience, what);
        // A region's first failure adds a vote, so it goes before a repeated one.
        let entry = self.assigned.find_mut(subject.monitor);
        let seniority = match entry.is_some_and(|entry| entry.failures > 0) {
            true => state.due + subject.check.timeout,
            false => state.due,
        };
        self.concurrency.wait(permit, what, seniority);
    }

    /// Starts an on-demand check whose permit is free.
    pub(super) fn start_asked(
        &mut self,
        what: Ref,
        permit: Permit,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let subject = self.subject(what.index);
        let stamp = self.stamp();
        let Some(state) = self.asks.get_mut(&what.index) else {
            return;
        };
        let Some(subject) = subject else {
            self.drop_ask(what.index);
            return;
        };
        if state.waiting {
            state.waiting = false;
            self.load.waiting = self.load.waiting.saturating_sub(1);
        }
        let lateness = now.monotonic.saturating_sub(state.due);
        // Neither armed nor waiting until it has ended; spacing counts from its start.
        state.stamp = stamp;
        state.due = now.monotonic;
        self.concurrency.take(permit);
        if let Some(entry) = self.assigned.find_mut(subject.monitor)
            && permit.class == Class::Confirmation
        {
            entry.last_started = now.monotonic;
        }
        let ticket = Ticket {
            of: what,
            born: what.index,
            monitor: subject.monitor,
            permit,
            ending: None,
        };
        effects.push(Effect::Start(state.due_run(subject, lateness), ticket));
        self.load.started += 1;
        self.load.lateness_max = self.load.lateness_max.max(lateness);
    }

    pub(super) fn asked_finished(&mut self, ticket: &Ticket, now: Now) {
        self.next_of_ask(ticket.of.index, now.monotonic);
    }

    /// Goes on to the next run of an ask, if there is one.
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
        let stamp = self.stamp();
        if let Some(state) = self.asks.get_mut(&index) {
            state.stamp = stamp;
            state.due = due;
            let what = Ref {
                index,
                stamp,
                asked: true,
            };
            self.timers.push(due, what);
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
const fn key(ask: &Ask) -> (MonitorId, u64) {
    match ask.target {
        Target::Assigned(monitor) => (monitor, ask.nonce),
        Target::Inline(_) => (NO_MONITOR, ask.nonce),
    }
}

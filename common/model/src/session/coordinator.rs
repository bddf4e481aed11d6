//! The coordinator's session state machine: assignment sync, result validation, acknowledgments and
//! keepalives.
//!
//! | Event | Action |
//! |---|---|
//! | Hello with the current epoch, revision and digest | Welcome, resume |
//! | Any other Hello | Welcome, snapshot |
//! | A delta that is out of sequence or too large | Fetch a snapshot, once none is in transit |
//! | A keepalive with the current revision but another digest | Fetch a snapshot |
//! | Two consecutive keepalives with an older revision | Fetch a snapshot |
//! | An outdated keepalive while a snapshot is in transit | Ignore its position, for five minutes |
//! | Valid results | Pass to the engine, acknowledge once durable |
//! | An unusable result | Acknowledge with the reason |
//! | Exceeded credits, or a wrong sequence number | Close |
//! | No message for three keepalive periods | Close |
//! | Replaced or revoked | GoAway, close, ignore further input |
//!
//! Authentication, the choice of assignments, storage and verdicts are left to the caller.

use std::collections::VecDeque;
use std::time::Duration;

use crate::id::{AgentId, MonitorId, SessionId};
use crate::outcome::Reason;
use crate::result::CheckResult;
use crate::session::agent::{ASSIGNMENT_TTL, KEEPALIVES_MISSED};
use crate::session::assignment::{Assigned, Delta, Position, Reject, Snapshot};
use crate::session::clock::Offset;
use crate::session::messages::{
    Ack, AddressReport, AgentMessage, Batch, CheckNow, CloseReason, CoordinatorMessage, FIRST_SEQ,
    Gap, Health, Hello, Keepalive, RejectedResult, Sync, Welcome,
};
use crate::time::Time;
use crate::vote::SummaryEntry;

mod sync;
mod validation;

pub use sync::SNAPSHOT_PART;
pub use validation::{KEPT_FOR, ResultValidator};

use sync::{InTransit, Transfer};

/// The most unacknowledged results per agent. At a round trip of 10 ms, this allows 400,000 per second.
pub const CREDITS: u32 = 4096;
/// The keepalive interval.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);
/// The window in which agents reconnect after a GoAway.
pub const DRAIN_WINDOW: Duration = Duration::from_secs(3);

#[derive(Clone, Debug)]
pub enum Input {
    Received(AgentMessage),
    /// The agent's assignment changed.
    Delta(Delta),
    /// The snapshot that [`Effect::WantSnapshot`] asked for.
    Snapshot(Snapshot),
    /// The engine requests an on-demand check.
    CheckNow(CheckNow),
    /// The engine requests a vote summary for these monitors.
    RequestSummary(Vec<MonitorId>),
    /// Results up to this number are durable.
    Durable(u64),
    /// The session has to end.
    Leave(CloseReason),
    /// Time has passed.
    Tick,
}

/// An action for the caller. Effects must be performed in order.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    Send(CoordinatorMessage),
    /// Store and evaluate the results, then report [`Input::Durable`] with `seq`. If the list is
    /// empty, report it once all earlier results are durable.
    Results {
        /// The valid results, with start times on the coordinator's clock.
        results: Vec<CheckResult>,
        /// The sequence number of the last result received.
        seq: u64,
    },
    /// The agent's vote summary.
    Summary(Vec<SummaryEntry>),
    /// All monitors that the agent cannot check.
    Rejected(Vec<Reject>),
    /// The agent's load and faults.
    Health(Health),
    /// Slots without results.
    Gap(Gap),
    /// The result of an on-demand check that a caller is waiting for.
    CheckResponse {
        nonce: u64,
        /// The result, or why the check did not run.
        response: Result<Box<CheckResult>, Reason>,
    },
    /// Fetch the whole assignment.
    WantSnapshot,
    /// The agent's clock skew in milliseconds, or `None` once it is within the tolerance again.
    ClockOff(Option<i64>),
    /// Close the stream. This is the last effect.
    Close(Closed),
    AddressReport(AddressReport),
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Closed {
    #[error("no keepalive received for {KEEPALIVES_MISSED} intervals")]
    Silent,
    #[error("results out of order: received number {came}, expected {expected}")]
    OutOfOrder {
        /// The sequence number received.
        came: u64,
        expected: u64,
    },
    #[error("more than {CREDITS} results were sent without waiting for an acknowledgment")]
    BeyondCredits,
    #[error("received a second Hello on the same stream")]
    SecondHello,
    /// The agent was replaced or revoked.
    #[error("the session has ended: {0:?}")]
    Left(CloseReason),
}

/// The parameters of an admitted session.
#[derive(Clone, Debug)]
pub struct Admitted {
    pub agent: AgentId,
    pub session: SessionId,
    /// The negotiated protocol version.
    pub protocol: u32,
    pub assignment: Snapshot,
}

#[derive(Debug)]
pub struct CoordinatorEnd {
    validator: ResultValidator,
    position: Position,
    snapshot: Transfer,
    in_transit: Option<InTransit>,
    /// The position of the latest delta that could not be sent.
    skipped: Option<Position>,
    stale_keepalives: u32,
    next_seq: u64,
    durable: u64,
    refused: VecDeque<RejectedResult>,
    summary_requests: u64,
    last_received: Time,
    next_keepalive: Time,
    clock_skewed: bool,
    closed: bool,
}

impl CoordinatorEnd {
    /// Starts a session: sends Welcome, and a snapshot unless the agent can resume.
    #[must_use]
    pub fn open(hello: &Hello, admitted: Admitted, now: Time, out: &mut Vec<Effect>) -> Self {
        let mut offset = Offset::default();
        offset.note(hello.clock, now);
        let position = admitted.assignment.position;
        let resumes = hello.have == Some(position);
        out.push(Effect::Send(CoordinatorMessage::Welcome(Welcome {
            session: admitted.session,
            agent: admitted.agent,
            protocol: admitted.protocol,
            credits: CREDITS,
            keepalive_interval: KEEPALIVE_INTERVAL,
            epoch: position.epoch,
            sync: if resumes {
                Sync::Resume
            } else {
                Sync::Snapshot
            },
            scope: position.scope,
            assignment_ttl: ASSIGNMENT_TTL,
            clock: now,
        })));
        let monitors = admitted.assignment.monitors.iter();
        let mut end = Self {
            validator: ResultValidator {
                agent: admitted.agent,
                assigned: monitors.map(Assigned::monitor).collect(),
                offset,
            },
            position,
            snapshot: Transfer::Done,
            in_transit: None,
            skipped: None,
            stale_keepalives: 0,
            next_seq: FIRST_SEQ,
            durable: FIRST_SEQ - 1,
            refused: VecDeque::new(),
            summary_requests: 0,
            last_received: now,
            next_keepalive: now + KEEPALIVE_INTERVAL,
            clock_skewed: false,
            closed: false,
        };
        if !resumes {
            end.send_snapshot(admitted.assignment, out);
        }
        end
    }

    /// Handles an input and appends the resulting actions to `out`.
    pub fn on(&mut self, input: Input, now: Time, out: &mut Vec<Effect>) {
        if self.closed {
            return;
        }
        match input {
            Input::Received(message) => {
                self.last_received = now;
                self.received(message, now, out);
            }
            Input::Delta(delta) => self.delta(delta, out),
            Input::Snapshot(snapshot) => self.on_snapshot(snapshot, out),
            Input::CheckNow(request) => {
                out.push(Effect::Send(CoordinatorMessage::CheckNow(request)))
            }
            Input::RequestSummary(monitors) => self.request_summary(monitors, out),
            Input::Durable(seq) => self.durable(seq, out),
            Input::Leave(reason) => self.close_with(reason, out),
            Input::Tick => {}
        }
        self.run_timers(now, out);
    }

    /// Shifts all deadlines after a wall clock step (backward if negative), so that the remaining
    /// times are unchanged.
    pub fn clock_stepped(&mut self, by_millis: i64) {
        let Self {
            validator,
            position: _,
            snapshot: _,
            in_transit: _,
            skipped: _,
            stale_keepalives: _,
            next_seq: _,
            durable: _,
            refused: _,
            summary_requests: _,
            last_received,
            next_keepalive,
            clock_skewed: _,
            closed: _,
        } = self;
        for at in [last_received, next_keepalive] {
            *at = at.moved(by_millis);
        }
        let ResultValidator {
            agent: _,
            assigned: _,
            offset,
        } = validator;
        offset.stepped(by_millis);
    }

    /// When the next [`Input::Tick`] is due.
    #[must_use]
    pub fn next_wake(&self) -> Option<Time> {
        (!self.closed).then(|| self.next_keepalive.min(self.idle_deadline()))
    }

    /// The validator for this agent's results, which Backfill also uses.
    #[must_use]
    pub const fn validator(&self) -> &ResultValidator {
        &self.validator
    }

    /// Whether all received results are acknowledged.
    #[must_use]
    pub const fn is_settled(&self) -> bool {
        self.durable + 1 == self.next_seq
    }

    fn received(&mut self, message: AgentMessage, now: Time, out: &mut Vec<Effect>) {
        match message {
            AgentMessage::Hello(_) => self.close(Closed::SecondHello, out),
            AgentMessage::Summary { entries, .. } => self.summary(entries, out),
            AgentMessage::Results(batch) => self.results(batch, now, out),
            AgentMessage::Keepalive(keepalive) => self.on_keepalive(keepalive, now, out),
            AgentMessage::AssignmentAck { applied, rejects } => {
                self.confirm_snapshot(applied);
                if applied == self.position {
                    self.finish_transfer();
                    self.stale_keepalives = 0;
                }
                out.push(Effect::Rejected(rejects));
                self.catch_up(out);
            }
            AgentMessage::Gap(gap) => out.push(Effect::Gap(gap)),
            AgentMessage::CheckResponse {
                nonce,
                mut response,
            } => {
                if let Ok(result) = &mut response {
                    result.agent = self.validator.agent;
                }
                out.push(Effect::CheckResponse { nonce, response });
            }
            AgentMessage::AddressReport(report) => {
                if self.validator.assigned.contains(&report.monitor) {
                    out.push(Effect::AddressReport(report));
                }
            }
            AgentMessage::RequestSnapshot => self.request_snapshot(out),
        }
    }

    fn results(&mut self, batch: Batch, now: Time, out: &mut Vec<Effect>) {
        if batch.first_seq != self.next_seq {
            let (came, expected) = (batch.first_seq, self.next_seq);
            self.close(Closed::OutOfOrder { came, expected }, out);
            return;
        }
        let end = batch.end_seq();
        if end == batch.first_seq {
            return;
        }
        if end - 1 - self.durable > u64::from(CREDITS) {
            self.close(Closed::BeyondCredits, out);
            return;
        }
        self.next_seq = end;
        let mut refused = Vec::new();
        let results = self.validator.usable(batch, now, &mut refused);
        self.refused.extend(refused);
        let seq = end - 1;
        out.push(Effect::Results { results, seq });
    }

    fn durable(&mut self, seq: u64, out: &mut Vec<Effect>) {
        if seq <= self.durable || seq >= self.next_seq {
            return;
        }
        self.durable = seq;
        let covered = self.refused.iter().take_while(|r| r.seq <= seq).count();
        out.push(Effect::Send(CoordinatorMessage::Ack(Ack {
            seq,
            refused: self.refused.drain(..covered).collect(),
            credits: CREDITS,
        })));
    }

    fn summary(&mut self, mut entries: Vec<SummaryEntry>, out: &mut Vec<Effect>) {
        entries.retain(|entry| self.validator.assigned.contains(&entry.monitor));
        if !entries.is_empty() {
            out.push(Effect::Summary(entries));
        }
    }

    fn request_summary(&mut self, monitors: Vec<MonitorId>, out: &mut Vec<Effect>) {
        self.summary_requests += 1;
        let request_id = self.summary_requests;
        out.push(Effect::Send(CoordinatorMessage::RequestSummary {
            request_id,
            monitors,
        }));
    }

    fn on_keepalive(&mut self, keepalive: Keepalive, now: Time, out: &mut Vec<Effect>) {
        self.validator.offset.note(keepalive.clock, now);
        let skew = self.validator.offset.off_by();
        if skew.is_some() != self.clock_skewed {
            self.clock_skewed = skew.is_some();
            out.push(Effect::ClockOff(skew));
        }
        out.push(Effect::Health(keepalive.health));
        self.check_position(keepalive.have, out);
        self.catch_up(out);
    }

    fn close_with(&mut self, reason: CloseReason, out: &mut Vec<Effect>) {
        let window = match reason {
            CloseReason::Drain => DRAIN_WINDOW,
            CloseReason::Replaced | CloseReason::Revoked => Duration::ZERO,
        };
        out.push(Effect::Send(CoordinatorMessage::GoAway {
            window,
            why: reason,
        }));
        if reason != CloseReason::Drain {
            self.close(Closed::Left(reason), out);
        }
    }

    fn run_timers(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.closed {
            return;
        }
        if self.idle_deadline() <= now {
            self.close(Closed::Silent, out);
        } else if self.next_keepalive <= now {
            self.next_keepalive = now + KEEPALIVE_INTERVAL;
            out.push(Effect::Send(CoordinatorMessage::Keepalive { clock: now }));
        }
    }

    fn idle_deadline(&self) -> Time {
        self.last_received + KEEPALIVE_INTERVAL * KEEPALIVES_MISSED
    }

    fn close(&mut self, reason: Closed, out: &mut Vec<Effect>) {
        self.closed = true;
        out.push(Effect::Close(reason));
    }
}

#[cfg(test)]
mod tests;

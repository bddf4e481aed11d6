//! Sends the agent's results: batching, flow control and backfill.

use super::held::Held;
use super::link::{BACKFILL_BATCHES_MAX, BACKFILL_RETRY, Backfill, Link, Up};
use super::reconnect::fraction_of;
use super::result_queue::ResultQueue;
use super::summaries::Urgency;
use super::{AgentEnd, BATCH_MAX, BATCH_WAIT, DisconnectReason, Effect, STEADY_WAIT};
use crate::result::{CheckResult, Run};
use crate::session::messages::{Ack, AgentMessage, Batch, Gap};
use crate::time::Time;

impl Up {
    fn flush_by(&mut self, deadline: Time) {
        self.flush_at = Some(self.flush_at.map_or(deadline, |at| at.min(deadline)));
    }
}

impl AgentEnd {
    /// Stops collecting results into batches, because the agent is shutting down.
    pub fn stop(&mut self, now: Time) {
        self.is_stopping = true;
        if let Link::Up(up) = &mut self.link {
            up.flush_by(now);
        }
    }

    pub(super) fn missed(&mut self, gap: Gap, now: Time) {
        self.retained.record_gap(gap);
        if let Link::Up(up) = &mut self.link {
            up.flush_by(now + BATCH_WAIT);
        }
    }

    pub(super) fn produced(&mut self, result: CheckResult, now: Time, out: &mut Vec<Effect>) {
        // Discard the result if its monitor was unassigned during the check.
        let Some(assigned) = self.assignment.get(result.monitor) else {
            return;
        };
        if let Held::Known(it) = assigned {
            self.summaries
                .end_streak_after_absence(&result, it.interval());
        }
        let urgency = self.summaries.record(&result);
        let wait = match (urgency, assigned) {
            (Urgency::Steady, Held::Known(it)) => {
                (it.interval() / 4).clamp(BATCH_WAIT, STEADY_WAIT)
            }
            _ => BATCH_WAIT,
        };
        let urgent = urgency == Urgency::Changed || matches!(result.run, Run::OnDemand { .. });
        let in_session = self.is_connected();
        self.retained.keep(result, in_session, now);
        if let Link::Up(up) = &mut self.link {
            up.urgent |= urgent || self.is_stopping;
            up.flush_by(now + wait);
        }
        self.flush(now, out);
    }

    pub(super) fn acked(&mut self, ack: &Ack, now: Time, out: &mut Vec<Effect>) {
        if self.retained.ack_live(ack, now).is_err() {
            self.disconnect(DisconnectReason::UnexpectedMessage, out);
            return;
        }
        if let Link::Up(up) = &mut self.link {
            up.credits = usize::try_from(ack.credits).unwrap_or(usize::MAX);
        }
        self.flush(now, out);
    }

    /// Sends results within the credit limit. A partial batch is sent only if it is urgent or its
    /// deadline has passed.
    pub(super) fn flush(&mut self, now: Time, out: &mut Vec<Effect>) {
        let Link::Up(up) = &mut self.link else {
            return;
        };
        let flush_all = up.urgent || up.flush_at.is_some_and(|at| at <= now);
        if flush_all && self.retained.can_send_gaps() {
            let gaps = self.retained.send_gaps();
            out.extend(gaps.into_iter().map(|g| Effect::Send(AgentMessage::Gap(g))));
        }
        let credits = up.credits.min(self.retained.max_in_flight());
        loop {
            let queue = &mut self.retained.live;
            let room = credits.saturating_sub(queue.in_flight()).min(BATCH_MAX);
            if !flush_all && queue.unsent() < BATCH_MAX {
                break;
            }
            let Some((first_seq, results)) = queue.send(room) else {
                break;
            };
            out.push(Effect::Send(AgentMessage::Results(Batch {
                first_seq,
                sent: now,
                agent_clock: Some(now),
                results,
                unreadable: Vec::new(),
            })));
        }
        if self.retained.live.unsent() == 0 && !self.retained.can_send_gaps() {
            up.urgent = false;
            up.flush_at = None;
        } else if flush_all {
            // Out of credits. The next acknowledgment resumes sending.
            up.urgent = true;
            up.flush_at = None;
        }
    }

    pub(super) fn backfill_acked(&mut self, ack: &Ack, now: Time, out: &mut Vec<Effect>) {
        let Link::Up(up) = &mut self.link else {
            return;
        };
        let Backfill::Open { credits, .. } = &mut up.backfill else {
            return;
        };
        *credits = usize::try_from(ack.credits).unwrap_or(usize::MAX);
        if self.retained.ack_backlog(ack, now).is_err() {
            self.disconnect(DisconnectReason::UnexpectedMessage, out);
        }
    }

    pub(super) fn backfill_ended(&mut self, jitter: f64, now: Time) {
        if let Link::Up(up) = &mut self.link
            && matches!(up.backfill, Backfill::Open { .. })
        {
            self.retained.backlog.reset();
            let retry_at = now + BACKFILL_RETRY + fraction_of(BACKFILL_RETRY, jitter);
            up.backfill = Backfill::Failed { retry_at };
        }
    }

    pub(super) fn drive_backfill(&mut self, now: Time, out: &mut Vec<Effect>) {
        let Link::Up(up) = &mut self.link else {
            return;
        };
        let max_in_flight = self.retained.max_in_flight();
        let backlog = &mut self.retained.backlog;
        match up.backfill {
            Backfill::Idle if !backlog.is_empty() => {}
            Backfill::Failed { retry_at } if retry_at <= now => {}
            Backfill::Open { .. } if backlog.is_empty() => {
                up.backfill = Backfill::Idle;
                out.push(Effect::CloseBackfill);
                return;
            }
            Backfill::Open {
                credits,
                ref mut batches,
            } => {
                return send_backfill(backlog, batches, credits.min(max_in_flight), now, out);
            }
            Backfill::Idle | Backfill::Failed { .. } => return,
        }
        backlog.reset();
        let credits = up.credits;
        let mut batches = [0; BACKFILL_BATCHES_MAX];
        out.push(Effect::OpenBackfill(up.session));
        send_backfill(backlog, &mut batches, credits.min(max_in_flight), now, out);
        up.backfill = Backfill::Open { credits, batches };
    }
}

fn send_backfill(
    backlog: &mut ResultQueue,
    batches: &mut [u64; BACKFILL_BATCHES_MAX],
    credits: usize,
    now: Time,
    out: &mut Vec<Effect>,
) {
    for last_seq in batches {
        if !backlog.is_acked(*last_seq) {
            continue;
        }
        let room = credits.saturating_sub(backlog.in_flight()).min(BATCH_MAX);
        let Some((first_seq, results)) = backlog.send(room) else {
            return;
        };
        *last_seq = backlog.next_seq() - 1;
        out.push(Effect::SendBackfill(Batch {
            first_seq,
            sent: now,
            agent_clock: Some(now),
            results,
            unreadable: Vec::new(),
        }));
    }
}

//! Performs the effects of the session state machine.

use tracing::{error, info, warn};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::schedule;
use vigilmon_model::schedule::{CheckRequest, CompactAssignment, Target};
use vigilmon_model::session::agent;
use vigilmon_model::session::agent::{Change, Effect, OnDemandTarget, RunNow};
use vigilmon_model::session::assignment::{MonitorRejectionReason, Reject};
use vigilmon_model::session::messages::{AgentMessage, ClockReport, CloseReason, Health};
use vigilmon_proto::convert::session::{agent_message_to_wire, batch_to_wire};
use vigilmon_runtime::random;

use super::Runner;
use crate::link::{Cause, Connection, QueueFull};
use crate::probe::Probe;

impl<P: Probe> Runner<P> {
    /// Passes an input to the session and performs the resulting effects in order.
    pub(super) fn session(&mut self, input: agent::Input) {
        let now = self.clock.now().wall;
        let mut effects = Vec::new();
        self.session.on(input, now, &mut effects);
        self.pending_effects.extend(effects);
        while let Some(effect) = self.pending_effects.pop_front() {
            self.perform(effect);
        }
    }

    fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Connect => self.connect(),
            Effect::Disconnect if self.is_leaving() => {
                self.connection = None;
                self.backfill = None;
            }
            Effect::Disconnect => {
                let reason = self.session.disconnect_reason();
                let reason = reason.map(|it| it.to_string()).unwrap_or_default();
                self.on_disconnect(Cause::Connection, &reason);
            }
            Effect::Send(message) => self.send(message),
            Effect::Apply(change) => self.apply_assignment_change(change),
            Effect::Run(run) => self.run_now(*run),
            Effect::OpenBackfill(session) => {
                self.last_stream_id += 1;
                let connection = self.connection.as_ref();
                self.backfill = connection.and_then(|connection| {
                    let event_sender = self.event_sender.clone();
                    connection.backfill(
                        self.last_stream_id,
                        session,
                        event_sender,
                        &self.supervisor,
                    )
                });
            }
            Effect::SendBackfill(batch) => {
                let Some(backfill) = &self.backfill else {
                    return;
                };
                if backfill.send(batch_to_wire(&batch)) == Err(QueueFull) {
                    self.backfill = None;
                    let jitter = random::fraction();
                    self.session(agent::Input::BackfillEnded { jitter });
                }
            }
            Effect::CloseBackfill => {
                if let Some(backfill) = self.backfill.take() {
                    backfill.close();
                }
            }
            Effect::Stop(reason) => self.leave(reason),
        }
    }

    fn connect(&mut self) {
        self.last_stream_id += 1;
        let endpoint = self.dialer.next();
        let event_sender = self.event_sender.clone();
        self.connection = Some(Connection::open(
            self.last_stream_id,
            endpoint,
            event_sender,
            &self.supervisor,
        ));
    }

    pub(super) fn send(&mut self, mut message: AgentMessage) {
        if let AgentMessage::Keepalive(keepalive) = &mut message {
            let load = self.scheduler.take_load();
            let mut faults = self.probe.faults();
            faults.extend(self.scheduler.overload(self.clock.now()));
            keepalive.health = Health {
                running: load.running,
                waiting: load.waiting,
                started: load.started,
                skipped: load.skipped,
                lateness_max: load.lateness_max,
                faults,
                clock: Some(ClockReport {
                    system_time: self.clock.system_time(),
                    lead_millis: self.clock_lead_millis,
                }),
                ..std::mem::take(&mut keepalive.health)
            };
        }
        let Some(connection) = &self.connection else {
            return;
        };
        let sent = self.clock.now().wall;
        if connection.send(agent_message_to_wire(&message, sent)) == Err(QueueFull) {
            self.on_disconnect(
                Cause::Connection,
                "the send queue to the coordinator is full",
            );
        }
    }

    fn apply_assignment_change(&mut self, change: Change) {
        if change.is_restored() {
            let monitors = change.upserts.len();
            info!(
                monitors,
                "checking saved monitors until the coordinator is reachable"
            );
        }
        let mut rejects = change.rejects;
        let mut upserts = Vec::with_capacity(change.upserts.len());
        let mut removes = change.removes;
        for upsert in change.upserts {
            // Beyond that, the coordinator learns of the denied address from each check's result.
            let can_be_listed = rejects.len() < self.session.room_for_rejects();
            match denied(&upsert, &self.addresses).filter(|_| can_be_listed) {
                None => upserts.push(upsert),
                Some(reject) => {
                    warn!(monitor = %reject.monitor, reason = reject.text, "monitor rejected");
                    removes.push(reject.monitor);
                    rejects.push(reject);
                }
            }
        }
        self.address_checks.forget(&removes);
        self.paths.reassign(&upserts, &removes);
        self.cancel_discarded_trace();
        self.schedule(schedule::Input::Unassign(removes));
        self.schedule(schedule::Input::Assign(upserts));
        if let Some(position) = change.position {
            self.session(agent::Input::Applied { position, rejects });
        } else if !self.is_leaving() {
            warn!("monitor assignments expired or were withdrawn, all checks stopped");
        }
    }

    fn run_now(&mut self, run: RunNow) {
        let delay = run.first_at.since(self.clock.now().wall);
        let target = match run.target {
            OnDemandTarget::Monitor(assignment) => Target::Assigned(assignment.monitor),
            OnDemandTarget::Inline(spec) => Target::Inline(spec),
        };
        self.schedule(schedule::Input::Request(CheckRequest {
            nonce: run.nonce,
            target,
            count: run.count,
            spacing: run.spacing,
            delay,
            timeout: Some(run.timeout),
            result_only: run.returns_results,
        }));
    }

    /// Whether the current effects end with [`Effect::Stop`], which logs their common cause.
    fn is_leaving(&self) -> bool {
        matches!(self.pending_effects.back(), Some(Effect::Stop(_)))
    }

    fn leave(&mut self, reason: CloseReason) {
        match reason {
            CloseReason::Drain => info!("coordinator is draining"),
            CloseReason::Replaced => error!(
                "replaced by a newer process of the same agent; if both should run, give each a \
                 unique --name"
            ),
            CloseReason::Revoked => error!(
                "this agent or its token was revoked; to reconnect, start it with a new token from \
                 `vigilmon agent token add --region R --join`"
            ),
        }
        self.status.send_modify(|status| status.left = Some(reason));
    }
}

/// Rejects a monitor whose target is an IP address that the policy denies. Host names are checked
/// when connecting, after they are resolved.
fn denied(assignment: &CompactAssignment, policy: &AddressPolicy) -> Option<Reject> {
    let check = assignment.check();
    let ip = check.kind.address()?;
    let public_only = AddressPolicy::public_only();
    let policy = match check.public_only {
        true => &public_only,
        false => policy,
    };
    let denied = policy.check(ip).err()?;
    Some(Reject {
        monitor: assignment.monitor(),
        reason: MonitorRejectionReason::AddressDenied,
        text: format!("{denied}; {}", policy.remedy(&denied)),
    })
}

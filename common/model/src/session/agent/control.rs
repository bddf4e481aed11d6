//! The agent's handling of control messages: handshake, assignment, on-demand checks, vote
//! summaries and `GoAway`.

use std::time::Duration;

use super::assignment_state::{Change, Mismatch};
use super::link::{Link, Up};
use super::on_demand::RequestAction;
use super::reconnect::fraction_of;
use super::saved::Contact;
use super::{AgentEnd, DisconnectReason, Effect, SUMMARY_MAX, WELCOME_WAIT};
use crate::id::MonitorId;
use crate::session::assignment::Position;
use crate::session::messages::{
    ADDRESS_REPORTS_SINCE, AgentMessage, CloseReason, CoordinatorMessage, Health, Hello, Keepalive,
    PROTOCOLS, Sync, Welcome,
};
use crate::time::Time;

impl AgentEnd {
    pub(super) fn connected(&mut self, now: Time, out: &mut Vec<Effect>) {
        if !matches!(self.link, Link::Opening) {
            return;
        }
        self.link = Link::Handshaking { since: now };
        out.push(Effect::Send(AgentMessage::Hello(Hello {
            name: self.settings.name.clone(),
            boot: self.settings.boot,
            build: self.settings.build.clone(),
            protocols: PROTOCOLS,
            capabilities: self.settings.capabilities.clone(),
            region: self.settings.region.clone(),
            have: self.assignment.reported(),
            waiting: self.retained.waiting(now),
            clock: now,
        })));
    }

    pub(super) fn disconnected(&mut self, refused: bool, jitter: f64, now: Time) {
        let window = match &self.link {
            Link::Stopped => return,
            Link::Up(up) => up.drain_window,
            Link::Down { .. } | Link::Opening | Link::Handshaking { .. } | Link::Closing => None,
        };
        let wait = match window {
            Some(window) => fraction_of(window, jitter),
            None => self.reconnect.next_delay(refused, jitter),
        };
        self.link = Link::Down {
            retry_at: now + wait,
        };
        self.disconnected_since.get_or_insert(now);
        if self.contact == Contact::Expected {
            self.contact = Contact::Failed;
        }
        self.retained.disconnected();
        self.assignment.disconnected();
        self.deferred.clear();
    }

    pub(super) fn received(
        &mut self,
        message: CoordinatorMessage,
        now: Time,
        out: &mut Vec<Effect>,
    ) {
        match (&mut self.link, message) {
            (Link::Handshaking { .. }, CoordinatorMessage::Welcome(welcome)) => {
                self.on_welcome(&welcome, now, out);
            }
            (Link::Up(up), message) => {
                up.last_received = now;
                self.on_session_message(message, now, out);
            }
            (Link::Handshaking { .. }, _) => {
                self.disconnect(DisconnectReason::UnexpectedMessage, out);
            }
            (Link::Down { .. } | Link::Opening | Link::Closing | Link::Stopped, _) => {}
        }
    }

    fn on_welcome(&mut self, welcome: &Welcome, now: Time, out: &mut Vec<Effect>) {
        self.link = Link::Up(Up::new(welcome, now));
        self.reconnect.reset();
        self.disconnected_since = None;
        self.contact = Contact::Expected;
        self.ttl = welcome.assignment_ttl;
        if self.epoch.is_some_and(|known| known != welcome.epoch) {
            self.retained.resend_acked();
        }
        self.epoch = Some(welcome.epoch);
        match (welcome.sync, self.assignment.reported()) {
            (Sync::Resume, Some(applied)) => self.acknowledge(applied, out),
            (Sync::Resume, None) => self.request_snapshot(out),
            (Sync::Snapshot, _) => self.assignment.await_snapshot(),
        }
        self.send_summary(0, &[], now, out);
    }

    fn on_session_message(
        &mut self,
        message: CoordinatorMessage,
        now: Time,
        out: &mut Vec<Effect>,
    ) {
        match message {
            CoordinatorMessage::Welcome(_) => {
                self.disconnect(DisconnectReason::UnexpectedMessage, out);
            }
            CoordinatorMessage::SnapshotBegin { position, monitors } => {
                self.assignment.begin(position, monitors);
            }
            CoordinatorMessage::SnapshotPart(monitors) => {
                if self.assignment.part(monitors) == Err(Mismatch) {
                    self.request_snapshot(out);
                }
            }
            CoordinatorMessage::SnapshotEnd => {
                let change = self.assignment.end().map(Some);
                self.on_assignment_change(change, now, out);
            }
            CoordinatorMessage::Delta(delta) => {
                let change = self.assignment.delta(delta);
                self.on_assignment_change(change, now, out);
            }
            CoordinatorMessage::CheckNow(request) => {
                let action = self.deferred.submit(request, &self.assignment, now);
                self.run(action, out);
            }
            CoordinatorMessage::Ack(ack) => self.acked(&ack, now, out),
            CoordinatorMessage::Keepalive { .. } => {}
            CoordinatorMessage::RequestSummary {
                request_id,
                monitors,
            } => {
                self.send_summary(request_id, &monitors, now, out);
            }
            CoordinatorMessage::GoAway {
                window,
                why: reason,
            } => self.go_away(window, reason, out),
        }
    }

    fn on_assignment_change(
        &mut self,
        change: Result<Option<Change>, Mismatch>,
        now: Time,
        out: &mut Vec<Effect>,
    ) {
        match change {
            Err(Mismatch) => self.request_snapshot(out),
            Ok(None) => {}
            Ok(Some(change)) => {
                self.summaries.forget(&change.removes);
                out.push(Effect::Apply(change));
                let ready = self.deferred.ready(&self.assignment, now);
                self.run(ready, out);
            }
        }
    }

    fn run(&self, action: impl IntoIterator<Item = RequestAction>, out: &mut Vec<Effect>) {
        for action in action {
            match action {
                RequestAction::Run(run) => out.push(Effect::Run(run)),
                RequestAction::Reject { nonce, reason } => {
                    let response = Err(reason);
                    self.send(AgentMessage::CheckResponse { nonce, response }, out);
                }
            }
        }
    }

    /// Whether the current coordinator understands [`AgentMessage::AddressReport`].
    #[must_use]
    pub const fn can_report_addresses(&self) -> bool {
        matches!(&self.link, Link::Up(up) if up.protocol >= ADDRESS_REPORTS_SINCE)
    }

    /// How many more rejected monitors an acknowledgment can list.
    #[must_use]
    pub fn room_for_rejects(&self) -> usize {
        self.assignment.room_for_rejects()
    }

    pub(super) fn acknowledge(&self, applied: Position, out: &mut Vec<Effect>) {
        let rejects = self.assignment.rejects();
        self.send(AgentMessage::AssignmentAck { applied, rejects }, out);
    }

    fn request_snapshot(&mut self, out: &mut Vec<Effect>) {
        self.assignment.await_snapshot();
        self.send(AgentMessage::RequestSnapshot, out);
    }

    fn send_summary(
        &self,
        request_id: u64,
        monitors: &[MonitorId],
        now: Time,
        out: &mut Vec<Effect>,
    ) {
        let mut rest = self.summaries.entries(monitors, now).into_iter();
        loop {
            let entries = rest.by_ref().take(SUMMARY_MAX).collect();
            let last = rest.len() == 0;
            self.send(
                AgentMessage::Summary {
                    entries,
                    last,
                    request_id,
                },
                out,
            );
            if last {
                return;
            }
        }
    }

    fn go_away(&mut self, window: Duration, reason: CloseReason, out: &mut Vec<Effect>) {
        match reason {
            CloseReason::Drain => {
                if let Link::Up(up) = &mut self.link {
                    up.drain_window = Some(window);
                    up.urgent = true;
                }
            }
            CloseReason::Replaced | CloseReason::Revoked => {
                self.link = Link::Stopped;
                self.contact = Contact::Rejected;
                self.expire_assignment(out);
                out.push(Effect::Disconnect);
                out.push(Effect::Stop(reason));
            }
        }
    }

    /// Handles reconnects, timeouts, keepalives, batching delays and assignment expiry.
    pub(super) fn run_timers(&mut self, now: Time, out: &mut Vec<Effect>) {
        match &mut self.link {
            Link::Down { retry_at } if *retry_at <= now => {
                self.link = Link::Opening;
                out.push(Effect::Connect);
            }
            Link::Handshaking { since } if now.since(*since) >= WELCOME_WAIT => {
                self.disconnect(DisconnectReason::HandshakeTimeout, out);
            }
            Link::Up(up) if up.idle_deadline() <= now => {
                self.disconnect(DisconnectReason::KeepaliveTimeout, out);
            }
            Link::Up(up) => {
                let keepalive_due = up.keepalive_due(now);
                if keepalive_due {
                    self.send_keepalive(now, out);
                }
                self.flush(now, out);
                self.drive_backfill(now, out);
            }
            Link::Down { .. } | Link::Opening | Link::Handshaking { .. } | Link::Closing => {}
            Link::Stopped => {}
        }
        let expired = self
            .disconnected_since
            .is_some_and(|at| now.since(at) >= self.ttl);
        if expired && self.assignment.position().is_some() {
            self.expire_assignment(out);
        }
    }

    /// Stops all checks.
    pub(super) fn expire_assignment(&mut self, out: &mut Vec<Effect>) {
        let change = self.assignment.expire();
        self.summaries.forget(&change.removes);
        out.push(Effect::Apply(change));
    }

    fn send_keepalive(&self, now: Time, out: &mut Vec<Effect>) {
        let unacked = self.retained.unacked() as u64;
        self.send(
            AgentMessage::Keepalive(Keepalive {
                clock: now,
                have: self.assignment.reported(),
                health: Health {
                    unacked,
                    ..Health::default()
                },
            }),
            out,
        );
    }
}

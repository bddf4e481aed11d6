//! Numbers pings, stores them as one batch, and applies them in order.

use bytes::Bytes;
use tokio::sync::oneshot;
use vigilmon_common::heartbeat::{Input, Ping, PingGroup};
use vigilmon_common::id::MonitorId;
use vigilmon_common::time::Time;
use vigilmon_runtime::fault;
use vigilmon_store::StoredPing;

use super::in_flight::InFlightPing;
use super::message::{PingMessage, PingRejection, PingRequest};
use super::owner::Owner;
use crate::engine::pending_commit::PendingCommit;

type PingReply = oneshot::Sender<Result<(), PingRejection>>;

/// Pings that are stored together, with their reply channels.
#[derive(Default)]
struct PingBatch {
    group: PingGroup<Option<Bytes>>,
    waiting: Vec<PingReply>,
    in_flight: Vec<InFlightPing>,
}

impl Owner {
    /// Stores and applies pings, and returns their reply channels.
    pub(super) async fn process_pings(
        &mut self,
        messages: Vec<PingMessage>,
        out: &mut PendingCommit,
    ) -> anyhow::Result<Vec<PingReply>> {
        if messages.is_empty() {
            return Ok(Vec::new());
        }
        let mut batch = PingBatch::default();
        for message in messages {
            self.add_to_batch(message, &mut batch);
        }
        let PingBatch {
            group,
            waiting,
            in_flight,
        } = batch;
        let thinned = group.sharing();
        let mut stored = Vec::new();
        let mut drop_bodies = Vec::new();
        for (ping, body) in group.rows(self.seq) {
            self.track_ping(&ping, &mut drop_bodies);
            stored.push(StoredPing { ping, body });
        }
        let pings: Vec<Ping> = stored.iter().map(|stored| stored.ping.clone()).collect();
        if !pings.is_empty() {
            let history = &self.context.stores.history;
            history.append_pings(stored, drop_bodies).await?;
            fault::point("after-pings");
        }
        let total = u64::try_from(waiting.len()).unwrap_or(u64::MAX);
        let counters = &self.context.metrics.heartbeats.pings;
        counters.accepted.inc_by(total.saturating_sub(thinned));
        counters.thinned.inc_by(thinned);
        self.apply_pings(&pings, out);
        // The pings are applied, so deadlines no longer need to wait for them.
        drop(in_flight);
        Ok(waiting)
    }

    fn add_to_batch(&mut self, message: PingMessage, batch: &mut PingBatch) {
        let PingMessage {
            ping: in_flight,
            request,
            done,
        } = message;
        let id = in_flight.heartbeat();
        let Some(entry) = self.heartbeats.get_mut(&id) else {
            let _ = done.send(Err(PingRejection::Gone));
            return;
        };
        // The clock, and with it all tracked times, may have been set back since the ping was read.
        let at = in_flight.at().min(self.context.clock.now());
        let (ping, body) = ping((id, at), request);
        batch.waiting.push(done);
        batch.in_flight.push(in_flight);
        batch.group.enter(&mut entry.state, ping, body);
    }

    /// Records a ping that is about to be stored, and collects the bodies that it evicts.
    fn track_ping(&mut self, ping: &Ping, drop_bodies: &mut Vec<u64>) {
        self.seq = ping.seq;
        if let Some(entry) = self.heartbeats.get_mut(&ping.heartbeat) {
            for seq in entry.state.body_drops(ping) {
                self.bodies.forget(seq);
                drop_bodies.push(seq);
            }
        }
        if ping.body_kept > 0 {
            self.keep_body(ping, drop_bodies);
        }
    }

    /// Accounts for a body, and evicts others to stay within the total limit.
    fn keep_body(&mut self, ping: &Ping, drop_bodies: &mut Vec<u64>) {
        for (id, seq) in self.bodies.keep(ping.seq, ping.heartbeat, ping.body_kept) {
            drop_bodies.push(seq);
            self.context.metrics.heartbeats.bodies_dropped.inc();
            if let Some(entry) = self.heartbeats.get_mut(&id) {
                entry.state.body_dropped(seq);
            }
        }
    }

    /// Applies stored pings to their heartbeats.
    pub(super) fn apply_pings(&mut self, pings: &[Ping], out: &mut PendingCommit) {
        let now = self.context.clock.now();
        for ping in pings {
            self.seq = self.seq.max(ping.seq);
            let id = ping.heartbeat;
            let _ = self.decide(id, Input::Ping(ping), now, out);
            if let Some(entry) = self.heartbeats.get_mut(&id)
                && !std::mem::replace(&mut entry.dirty, true)
            {
                self.checkpoint.dirty.push(id);
            }
        }
        self.checkpoint.pings += pings.len();
    }
}

/// Converts a request to an unnumbered ping and the body to store.
fn ping((heartbeat, at): (MonitorId, Time), request: PingRequest) -> (Ping, Option<Bytes>) {
    let body = request.body.filter(|body| !body.is_empty());
    let stored_len = body.as_ref().map_or(0, Bytes::len);
    let ping = Ping {
        heartbeat,
        seq: 0,
        n: 0,
        total: 0,
        at,
        signal: request.signal,
        rid: request.rid,
        method: request.method,
        from: request.from,
        agent: request.agent,
        count: 1,
        shared: false,
        body_kept: u32::try_from(stored_len).unwrap_or(u32::MAX),
        body_size: request.body_size,
        message: request.message,
    };
    (ping, body)
}

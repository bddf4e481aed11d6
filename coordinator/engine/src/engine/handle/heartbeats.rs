//! Handle methods that manage heartbeats and process their pings.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::oneshot;
use vigilmon_common::heartbeat::{
    Heartbeat, HeartbeatDraft, HeartbeatSpec, PINGS_KEPT, Ping, PingToken, View,
};
use vigilmon_common::id::MonitorId;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::time::Time;
use vigilmon_store::{PingKeyRecord, StoreError};

use super::Handle;
use crate::engine::command::{Actor, CommandError, Object, not_found, send};
use crate::engine::directory::{Key, PingTarget, SlugRejection};
use crate::engine::heartbeats::{
    HeartbeatMessage, InFlightPing, IntakeStatus, PingMessage, PingRejection, PingRequest,
};
use crate::engine::statuses::HeartbeatStatuses;

impl Handle {
    // ---- pings

    /// Whether pings can be received, as reported by the servers.
    #[must_use]
    pub const fn intake(&self) -> &IntakeStatus {
        &self.heartbeats.intake
    }

    /// Resolves the token of a ping URL.
    #[must_use]
    pub fn find_ping(&self, token: &str) -> Option<PingTarget> {
        let digest = vigilmon_store::token::digest(token);
        let project = self.context.projects.owner(&Key::PingToken(digest));
        let now = self.context.clock.now();
        project.directory.read().ping_target(&digest, now)
    }

    /// The heartbeat of this project that has the ping token with this digest, if any. Fails if
    /// another project uses the token, or if this project has tried too many.
    pub fn ping_token_holder(&self, digest: &[u8; 32]) -> Result<Option<MonitorId>, Problem> {
        let holder = self.directory.read().ping_token_holder(digest);
        if holder.is_none() {
            self.admit_ping_token()?;
            self.context
                .projects
                .check_ping_token(self.project.id, digest)?;
        }
        Ok(holder)
    }

    /// Resolves the key and slug of a ping URL.
    ///
    /// # Errors
    /// The key is unknown, or the slug does not match exactly one heartbeat.
    pub fn find_slug(&self, key: &str, slug: &str) -> Result<PingTarget, SlugRejection> {
        let (project, digest) = self.secret_owner(key);
        project.directory.read().slug_target(&digest, slug)
    }

    /// Timestamps a ping whose request headers were just read. Later deadlines of the heartbeat do
    /// not fire until the ping is applied or dropped.
    #[must_use]
    pub fn begin_ping(&self, heartbeat: MonitorId) -> InFlightPing {
        self.heartbeats
            .in_flight
            .begin(heartbeat, &self.context.clock)
    }

    /// Submits a ping, and waits until it is stored and applied.
    ///
    /// # Errors
    /// The heartbeat was removed, too many pings are queued, or the engine is stopping.
    pub async fn ping(
        &self,
        ping: InFlightPing,
        request: PingRequest,
    ) -> Result<(), PingRejection> {
        let (done, response) = oneshot::channel();
        let message = Box::new(PingMessage {
            ping,
            request,
            done,
        });
        let sent = self
            .heartbeats
            .mailbox
            .try_send(HeartbeatMessage::Ping(message));
        match sent {
            Ok(()) => response.await.unwrap_or(Err(PingRejection::Stopping)),
            Err(TrySendError::Full(_)) => Err(PingRejection::Overloaded),
            Err(TrySendError::Closed(_)) => Err(PingRejection::Stopping),
        }
    }

    /// The latest pings of a heartbeat, newest first.
    pub async fn pings(
        &self,
        heartbeat: MonitorId,
        limit: usize,
    ) -> Result<Vec<Ping>, CommandError> {
        if self.directory.read().heartbeat_by_id(heartbeat).is_none() {
            return Ok(Vec::new());
        }
        let pings = self.stores().history.pings(heartbeat, limit).await;
        pings.map_err(unavailable)
    }

    /// The stored body, if any, of the ping with this per-heartbeat number.
    pub async fn ping_body(
        &self,
        heartbeat: MonitorId,
        number: u64,
    ) -> Result<Option<Bytes>, CommandError> {
        let pings = self.pings(heartbeat, PINGS_KEPT).await?;
        let Some(ping) = pings.iter().find(|ping| ping.n == number) else {
            return Ok(None);
        };
        let body = self.stores().history.ping_body(ping.seq).await;
        body.map_err(unavailable)
    }

    // ---- heartbeats

    /// Saves a new heartbeat with this ping token.
    ///
    /// # Errors
    /// The draft is invalid, or its name is taken by a monitor or another heartbeat.
    pub async fn create_heartbeat(
        &self,
        by: Actor,
        draft: HeartbeatDraft,
        token: PingToken,
    ) -> Result<Arc<Heartbeat>, CommandError> {
        self.add_heartbeat(by, draft, token, false).await
    }

    /// The project's key for slug ping URLs.
    #[must_use]
    pub fn ping_key(&self) -> Option<PingKeyRecord> {
        self.directory.read().ping_key().cloned()
    }

    /// A heartbeat by ID or name.
    ///
    /// # Errors
    /// The heartbeat does not exist.
    pub fn heartbeat(&self, reference: &str) -> Result<Arc<Heartbeat>, CommandError> {
        let found = self.directory.read().heartbeat(reference).cloned();
        found.ok_or_else(|| not_found(Object::Heartbeat, reference))
    }

    /// The current state of these heartbeats, or of all if `None`.
    pub async fn heartbeat_views(
        &self,
        of: Option<Vec<MonitorId>>,
    ) -> Result<HashMap<MonitorId, View>, CommandError> {
        let of = {
            let directory = self.directory.read();
            let all = || directory.heartbeats().map(|it| it.id).collect();
            let mut ids = of.unwrap_or_else(all);
            ids.retain(|id| directory.heartbeat_by_id(*id).is_some());
            Some(ids)
        };
        let (reply, response) = oneshot::channel();
        let message = HeartbeatMessage::Views { of, reply };
        send(&self.heartbeats.mailbox, message).await?;
        let views = response.await.map_err(|_| CommandError::stopping())?;
        Ok(views.into_iter().collect())
    }

    /// Stores the state of all heartbeats for a backup. Returns the time up to which it includes
    /// pings.
    pub async fn checkpoint_heartbeats(&self) -> Result<Time, CommandError> {
        let (done, response) = oneshot::channel();
        let message = HeartbeatMessage::Checkpoint { done };
        send(&self.heartbeats.mailbox, message).await?;
        response.await.map_err(|_| CommandError::stopping())
    }

    /// The cached status of each heartbeat, for sorting and counting in lists.
    #[must_use]
    pub fn heartbeat_statuses(&self) -> &HeartbeatStatuses {
        &self.project.heartbeat_statuses
    }
}

fn unavailable(error: StoreError) -> CommandError {
    CommandError::Unavailable(error.to_string())
}

fleet_commands! {
    /// Saves a new heartbeat that may be paused from the start.
    pub fn add_heartbeat(
        by: Actor, draft: HeartbeatDraft, token: PingToken, paused: bool
    ) -> Arc<Heartbeat> = create_heartbeat(&by, draft, token, paused);

    /// Replaces a heartbeat's settings with the draft that `edit` returns. Can also set the paused
    /// state and the ping token in the same commit.
    ///
    /// # Errors
    /// The heartbeat does not exist, the draft is invalid, or `etag` is set and stale.
    pub fn update_heartbeat(
        by: Actor, reference: &str, etag: Option<u64>,
        edit: impl FnOnce(&HeartbeatSpec) -> Result<HeartbeatDraft, Problems> + Send + 'static,
        paused: Option<bool>,
        token: Option<PingToken>
    ) -> Arc<Heartbeat>
        = update_heartbeat(&by, &reference, etag, edit, paused, token), cloning reference;

    /// Pauses or resumes a heartbeat's alerts. Idempotent.
    ///
    /// # Errors
    /// There is no such heartbeat.
    pub fn pause_heartbeat(by: Actor, reference: &str, paused: bool) -> Arc<Heartbeat>
        = pause_heartbeat(&by, &reference, paused), cloning reference;

    /// Removes a heartbeat and its pings, and resolves its open incident.
    /// Its labels with one of the `keys` are recorded as the reason for pruning it.
    ///
    /// # Errors
    /// The heartbeat does not exist, or `etag` is set and stale.
    pub fn remove_heartbeat(by: Actor, reference: &str, etag: Option<u64>, keys: Vec<String>) -> ()
        = remove_heartbeat(&by, &reference, etag, &keys), cloning reference;

    /// Replaces a heartbeat's ping token. The old one stays valid for `overlap`, by default a day.
    ///
    /// # Errors
    /// The heartbeat does not exist, the overlap is too long, or it is nonzero while the previous
    /// rotation's overlap has not ended.
    pub fn rotate_ping_token(
        by: Actor, reference: &str, token: PingToken, overlap: Option<Duration>
    ) -> Arc<Heartbeat> = rotate(&by, &reference, token, overlap), cloning reference;

    /// Creates or replaces the project's key for slug ping URLs.
    pub fn set_ping_key(by: Actor, key: PingKeyRecord) -> () = set_ping_key(&by, key);

    /// Sets the ping key unless the project has one, and returns the stored key.
    pub fn first_ping_key(by: Actor, key: PingKeyRecord) -> PingKeyRecord
        = first_ping_key(&by, key);
}

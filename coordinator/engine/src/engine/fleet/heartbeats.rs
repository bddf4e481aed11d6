//! Commands that manage heartbeats. A committed heartbeat is sent to the heartbeat owner before it
//! is added to the directory, so that no ping can arrive ahead of it.

use std::sync::Arc;

use tokio::sync::oneshot;
use vigilmon_common::heartbeat::{
    Heartbeat, HeartbeatDraft, HeartbeatSpec, PingToken, ping_token_taken,
};
use vigilmon_common::id::MonitorId;
use vigilmon_common::name::Name;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::Change;
use vigilmon_store::undo::{KeptState, Version};

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, check_etag, not_found};
use crate::engine::heartbeats::HeartbeatMessage;

/// Maximum number of heartbeats that slug pings may create, so that a ping key cannot fill the
/// store.
pub const CREATED_BY_SLUG_MAX: usize = 100;

impl ProjectFleet<'_> {
    pub(crate) async fn create_heartbeat(
        &mut self,
        by: &Actor,
        draft: HeartbeatDraft,
        token: PingToken,
        paused: bool,
    ) -> Result<Arc<Heartbeat>, Failure> {
        let spec = self.directory.read().check_heartbeat(&draft, None)?;
        self.check_name_available(&spec.name, None)?;
        self.check_ping_token(&token, None)?;
        let by_slug = self.directory.read().created_by_slug();
        if *by == Actor::slug_ping() && by_slug >= CREATED_BY_SLUG_MAX {
            return Err(CommandError::Rejected {
                message: format!(
                    "the limit of {CREATED_BY_SLUG_MAX} heartbeats created by slug pings has \
                     been reached"
                ),
                hint: "remove some, or add this one with `vigilmon heartbeat add`".to_owned(),
            }
            .into());
        }
        let now = self.context.clock.now();
        let (at, random) = random::for_id(now);
        let heartbeat = Heartbeat {
            paused,
            project: self.project.id,
            ..Heartbeat::new(MonitorId::new(at, random), spec, token, now)
        };
        self.save_heartbeat(by, None, heartbeat, now).await
    }

    pub(crate) async fn update_heartbeat(
        &mut self,
        by: &Actor,
        reference: &str,
        etag: Option<u64>,
        edit: impl FnOnce(&HeartbeatSpec) -> Result<HeartbeatDraft, Problems> + Send,
        paused: Option<bool>,
        token: Option<PingToken>,
    ) -> Result<Arc<Heartbeat>, Failure> {
        let former = self.find_heartbeat(reference, etag)?;
        let draft = edit(&former.spec)?;
        let spec = self
            .directory
            .read()
            .check_heartbeat(&draft, Some(&former))?;
        self.check_name_available(&spec.name, Some(former.id))?;
        if let Some(token) = &token {
            self.check_ping_token(token, Some(former.id))?;
        }
        let now = self.context.clock.now();
        let Some(heartbeat) = former.edited(spec, paused, token, now) else {
            return Ok(former);
        };
        self.save_heartbeat(by, Some(&former), heartbeat, now).await
    }

    pub(crate) async fn pause_heartbeat(
        &mut self,
        by: &Actor,
        reference: &str,
        paused: bool,
    ) -> Result<Arc<Heartbeat>, Failure> {
        let former = self.find_heartbeat(reference, None)?;
        if former.paused == paused {
            return Ok(former);
        }
        let now = self.context.clock.now();
        let heartbeat = Heartbeat {
            paused,
            ..former.saved_again(now)
        };
        self.save_heartbeat(by, Some(&former), heartbeat, now).await
    }

    pub(crate) async fn remove_heartbeat(
        &mut self,
        by: &Actor,
        reference: &str,
        etag: Option<u64>,
        prune_keys: &[String],
    ) -> Result<(), Failure> {
        let former = self.find_heartbeat(reference, etag)?;
        // As for monitors, resolve the open incident first.
        let closed = self.close_heartbeats(std::slice::from_ref(&former)).await?;
        let now = self.context.clock.now();
        let object = format!("heartbeat {}", former.id);
        let name = former.spec.name.as_str();
        let changes = vec![
            Change::RemoveHeartbeat(former.id),
            audit::entry(by, "heartbeat.remove", &object, name, "", now),
        ];
        let kept = (Version::Heartbeat(former), closed[0].state.clone());
        self.commit_watched_removal(by, kept, prune_keys, changes)
            .await?;
        self.delete_pings(closed).await?;
        self.changed();
        Ok(())
    }

    /// Resolves the open incidents of heartbeats that are about to be removed. Pass the result to
    /// [`Self::delete_pings`] once the removal is committed.
    pub(super) async fn close_heartbeats(
        &self,
        heartbeats: &[Arc<Heartbeat>],
    ) -> Result<Vec<ClosedHeartbeat>, Failure> {
        let mut waiting = Vec::with_capacity(heartbeats.len());
        for heartbeat in heartbeats {
            let (done, closed) = oneshot::channel();
            let heartbeat = heartbeat.id;
            self.send_to_heartbeat_owner(HeartbeatMessage::Removed { heartbeat, done })
                .await;
            waiting.push((heartbeat, closed));
        }
        let mut all = Vec::with_capacity(waiting.len());
        for (heartbeat, closed) in waiting {
            let durable = closed.await.map_err(|_| CommandError::stopping())?;
            all.push(ClosedHeartbeat {
                heartbeat,
                bodies: durable.bodies.iter().map(|body| body.seq).collect(),
                state: KeptState::of_heartbeat(&durable),
            });
        }
        Ok(all)
    }

    /// Deletes the pings of removed heartbeats.
    pub(super) async fn delete_pings(
        &self,
        heartbeats: Vec<ClosedHeartbeat>,
    ) -> Result<(), Failure> {
        for ClosedHeartbeat {
            heartbeat, bodies, ..
        } in heartbeats
        {
            let removed = self.context.stores.history.remove_pings(heartbeat, bodies);
            removed.await.map_err(|e| Failure::Store(e.into()))?;
        }
        Ok(())
    }

    pub(super) async fn send_to_heartbeat_owner(&self, message: HeartbeatMessage) {
        // Sending fails only while the engine is stopping.
        let _ = self.heartbeats.send(message).await;
    }

    async fn save_heartbeat(
        &mut self,
        by: &Actor,
        former: Option<&Heartbeat>,
        heartbeat: Heartbeat,
        now: Time,
    ) -> Result<Arc<Heartbeat>, Failure> {
        let record = self.record_save(by, &Version::Heartbeat(Arc::new(heartbeat.clone())));
        self.commit_heartbeat(by, former, heartbeat, record, now)
            .await
    }

    /// Commits a heartbeat, and updates its owner, the directory and references to it.
    pub(super) async fn commit_heartbeat(
        &mut self,
        by: &Actor,
        former: Option<&Heartbeat>,
        heartbeat: Heartbeat,
        record: Option<Change>,
        now: Time,
    ) -> Result<Arc<Heartbeat>, Failure> {
        let mut changes = vec![Change::PutHeartbeat(Box::new(heartbeat.clone()))];
        changes.extend(record);
        changes.extend(audit::of_heartbeat(by, former, &heartbeat, "", now));
        let names = (former.map(|former| &former.spec.name), &heartbeat.spec.name);
        let renamed = self.follow_rename(by, names, &mut changes, now);
        self.commit(changes).await?;
        let heartbeat = Arc::new(heartbeat);
        if let Some(updates) = &renamed {
            self.match_both_names(updates);
        }
        self.send_to_heartbeat_owner(HeartbeatMessage::Saved(Arc::clone(&heartbeat)))
            .await;
        self.directory.write().put_heartbeat(Arc::clone(&heartbeat));
        if let Some(updates) = &renamed {
            self.finish_rename(updates).await;
        }
        self.changed();
        Ok(heartbeat)
    }

    /// Fails if a heartbeat other than `own` has the token, in any project.
    fn check_ping_token(&self, token: &PingToken, own: Option<MonitorId>) -> Result<(), Problems> {
        let holder = self.directory.read().ping_token_holder(&token.digest);
        if holder.is_some() && holder != own {
            return Err(ping_token_taken().into());
        }
        let projects = &self.context.projects;
        projects
            .check_ping_token(self.project.id, &token.digest)
            .map_err(Problems::from)
    }

    /// Monitors and heartbeats share one namespace.
    pub(super) fn check_name_available(
        &self,
        name: &Name,
        own: Option<MonitorId>,
    ) -> Result<(), CommandError> {
        match self.directory.read().taken(name, own) {
            None => Ok(()),
            Some(object) => Err(CommandError::Exists {
                object,
                name: name.as_str().to_owned(),
            }),
        }
    }

    pub(super) fn find_heartbeat(
        &self,
        reference: &str,
        etag: Option<u64>,
    ) -> Result<Arc<Heartbeat>, CommandError> {
        let found = self.directory.read().heartbeat(reference).cloned();
        let found = found.ok_or_else(|| not_found(Object::Heartbeat, reference))?;
        check_etag(etag, found.version, Object::Heartbeat, reference)?;
        Ok(found)
    }
}

/// A heartbeat that its owner has released for removal.
pub(super) struct ClosedHeartbeat {
    heartbeat: MonitorId,
    /// The pings whose bodies are stored.
    bodies: Vec<u64>,
    pub(super) state: KeptState,
}

//! The key for incoming alerts, and the system incidents about lost ones.

use tokio::sync::oneshot;
use vigilmon_common::incoming::{self, Loss, Losses};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_store::{Change, IncomingKey};

use super::{Failure, Fleet, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, send};
use crate::engine::incoming::IncomingMessage;

impl Fleet {
    pub(super) async fn report_lost_alerts(&mut self, losses: &Losses) -> Result<(), Failure> {
        let now = self.context.clock.now();
        for project in self.context.projects.all() {
            let (id, mut fleet) = (project.id, self.in_project(project));
            for loss in Loss::ALL {
                match losses.cause(id, loss) {
                    Some(cause) => {
                        let (key, joined) = (cause.key(), Some(cause.since));
                        let open = fleet.system.get(&key).and_then(|log| log.open.as_ref());
                        if open.is_some_and(|it| incoming::replaces(&cause, it, now)) {
                            fleet.close_as_replaced(&key, now).await?;
                            fleet.open_system(cause, now).await?;
                        } else {
                            fleet.upsert_system(cause, joined, now).await?;
                        }
                    }
                    None => {
                        fleet
                            .resolve_cause(ReasonCode::AlertsUnreported, loss.resource(), now)
                            .await?
                    }
                }
            }
        }
        Ok(())
    }
}

impl ProjectFleet<'_> {
    pub(crate) async fn set_incoming_key(
        &mut self,
        by: &Actor,
        key: IncomingKey,
        rotates: bool,
    ) -> Result<IncomingKey, Failure> {
        let former = self.directory.read().incoming_key().cloned();
        let action = match former {
            Some(former) if !rotates => return Ok(former),
            Some(_) => "incoming_key.rotate",
            None => "incoming_key.create",
        };
        let key = IncomingKey {
            project: self.project.id,
            previous_digest: former.map(|it| it.digest),
            ..key
        };
        let (name, now) = (self.project_name(), self.context.clock.now());
        let entry = audit::entry(by, action, &format!("project {name}"), &name, "", now);
        self.commit(vec![Change::PutIncomingKey(key.clone()), entry])
            .await?;
        self.directory.write().put_incoming_key(key.clone());
        Ok(key)
    }

    /// Waits until the incoming owner writes no more records of the project.
    pub(super) async fn close_incoming_alerts(&self) -> Result<(), CommandError> {
        let (done, response) = oneshot::channel();
        send(
            &self.incoming,
            IncomingMessage::ProjectRemoved(self.project.id, done),
        )
        .await?;
        response.await.map_err(|_| CommandError::stopping())
    }
}

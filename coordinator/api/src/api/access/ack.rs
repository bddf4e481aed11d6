//! Access for holders of an acknowledgement link. The signed token in the link is the credential.

use std::sync::Arc;

use vigilmon_common::incident::Incident;
use vigilmon_common::notify::ack;
use vigilmon_engine::engine::{Actor, CommandError, Handle, Key};
use vigilmon_store::secret::SecretKey;

use crate::api::Viewer;

/// Reads and acknowledges the one incident that a link refers to.
#[derive(Clone)]
pub struct AckAccess {
    engine: Handle,
    key: SecretKey,
}

/// A verified link to an open incident.
pub struct AckLink {
    incident: Arc<Incident>,
    actor: Actor,
}

impl AckLink {
    pub fn incident(&self) -> &Incident {
        &self.incident
    }
}

pub enum InvalidLink {
    /// The token is invalid, or its channel was deleted.
    Unknown,
    Resolved,
}

impl AckAccess {
    pub const fn new(engine: Handle, key: SecretKey) -> Self {
        Self { engine, key }
    }

    pub fn verify(&self, token: &str) -> Result<AckLink, InvalidLink> {
        let ids = ack::verify(token, |text| self.key.derive(text));
        let (incident, channel) = ids.ok_or(InvalidLink::Unknown)?;
        let engine = self.engine.in_owner_of(&Key::Channel(channel));
        let channel = engine.directory().read().channels().get(&channel).cloned();
        let incident = engine.incident(incident).ok();
        let incident = incident.filter(|it| it.is_open());
        let incident = incident.ok_or(InvalidLink::Resolved)?;
        let name = format!("link in {}", channel.ok_or(InvalidLink::Unknown)?.name);
        let actor = Actor { name };
        Ok(AckLink { incident, actor })
    }

    /// The prefix of the dashboard pages of an incident's project.
    pub fn dashboard_path(&self, incident: &Incident) -> String {
        let engine = self.engine.in_project_of(incident.project());
        engine.project().dashboard_path()
    }

    /// Records `user` if they can access the incident's project, and otherwise the link. Their role
    /// is irrelevant, because the link grants the permission.
    pub async fn acknowledge(
        &self,
        link: AckLink,
        user: Option<Viewer>,
    ) -> Result<Incident, CommandError> {
        let id = link.incident.id;
        let engine = self.engine.in_project_of(link.incident.project());
        let by = user
            .and_then(|user| user.in_project(engine.project().name.as_str()).ok())
            .map_or(link.actor, |member| Actor {
                name: member.name(),
            });
        engine.acknowledge(by, id, String::new()).await
    }
}

//! Access for holders of an acknowledgment link. The signed token in the link is the credential.

use std::sync::Arc;

use futures_util::StreamExt;
use vigilmon_common::id::{ChannelId, IncidentId};
use vigilmon_common::incident::{Incident, IncidentStatus};
use vigilmon_common::notify::ack::{self, DigestLink};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{Actor, CommandError, Handle, Key};
use vigilmon_store::StoreError;
use vigilmon_store::secret::SecretKey;

use crate::api::{ApiError, Viewer};

/// Concurrent acknowledgments of one link. They share commits.
const CONCURRENCY: usize = 64;

/// Reads and acknowledges the incidents that a link covers.
#[derive(Clone)]
pub struct AckAccess {
    engine: Handle,
    key: SecretKey,
}

/// A verified link that covers at least one open incident.
pub struct AckLink {
    incidents: Vec<Arc<Incident>>,
    is_digest: bool,
    /// Bound to the channel's project.
    engine: Handle,
    actor: Actor,
}

impl AckLink {
    /// Never empty.
    pub fn incidents(&self) -> &[Arc<Incident>] {
        &self.incidents
    }

    pub fn unacknowledged(&self) -> impl Iterator<Item = &Arc<Incident>> {
        let incidents = self.incidents.iter();
        incidents.filter(|it| it.status == IncidentStatus::Open)
    }

    pub const fn is_digest(&self) -> bool {
        self.is_digest
    }

    /// The prefix of the dashboard pages of the project.
    pub fn dashboard_path(&self) -> String {
        self.engine.project().dashboard_path()
    }

    /// Acknowledges the incidents that have not failed again after `seen_at`. Records `user` if they
    /// can access the project, and otherwise the link. Their role is irrelevant, because the link
    /// grants the permission.
    ///
    /// # Errors
    /// The engine is unavailable. An incident that has changed since the verification is no error.
    pub async fn acknowledge(&self, user: Option<Viewer>, seen_at: Time) -> Result<(), LinkError> {
        let project = self.engine.project();
        let member = user.and_then(|user| user.in_project(project.name.as_str()).ok());
        let by = member.map_or_else(|| self.actor.clone(), |it| Actor { name: it.name() });
        let mut commands = Vec::new();
        for incident in self.unacknowledged() {
            // The incident can relapse between the verification and the command.
            let seen_at = match self.is_digest {
                true => seen_at.min(incident.failed_at()),
                false => seen_at,
            };
            if incident.failed_at() <= seen_at {
                commands.push(
                    self.engine
                        .acknowledge_as_of(by.clone(), incident.id, seen_at),
                );
            }
        }
        let mut results = futures_util::stream::iter(commands).buffer_unordered(CONCURRENCY);
        while let Some(result) = results.next().await {
            match result {
                Ok(_) | Err(CommandError::Rejected { .. } | CommandError::NotFound { .. }) => {}
                Err(error) => return Err(LinkError::Unavailable(error.into())),
            }
        }
        Ok(())
    }
}

pub enum LinkError {
    InvalidToken,
    ChannelDeleted,
    /// The incident of an alert's link is resolved.
    Resolved,
    /// A digest's link covers no incident.
    Outdated,
    Unavailable(ApiError),
}

impl From<StoreError> for LinkError {
    fn from(error: StoreError) -> Self {
        Self::Unavailable(error.into())
    }
}

impl AckAccess {
    pub const fn new(engine: Handle, key: SecretKey) -> Self {
        Self { engine, key }
    }

    pub async fn verify(&self, token: &str) -> Result<AckLink, LinkError> {
        let sign = |text: &[u8]| self.key.derive(text);
        match (ack::verify(token, sign), DigestLink::verify(token, sign)) {
            (Some((incident, channel)), _) => self.of_alert(incident, channel),
            (None, Some(digest)) => self.of_digest(digest).await,
            (None, None) => Err(LinkError::InvalidToken),
        }
    }

    fn of_alert(&self, incident: IncidentId, channel: ChannelId) -> Result<AckLink, LinkError> {
        let engine = self.engine.in_owner_of(&Key::Channel(channel));
        let incident = engine.incident(incident).ok().filter(|it| it.is_open());
        Ok(AckLink {
            incidents: vec![incident.ok_or(LinkError::Resolved)?],
            is_digest: false,
            actor: actor(&engine, channel)?,
            engine,
        })
    }

    async fn of_digest(&self, link: DigestLink) -> Result<AckLink, LinkError> {
        let engine = self.engine.in_owner_of(&Key::Channel(link.channel));
        let actor = actor(&engine, link.channel)?;
        // Attempts are committed with the outbox and move to the history from there.
        engine.stores().settle().await?;
        let incidents = engine.covered_incidents(link).await?;
        if incidents.is_empty() {
            return Err(LinkError::Outdated);
        }
        Ok(AckLink {
            incidents,
            is_digest: true,
            engine,
            actor,
        })
    }
}

fn actor(engine: &Handle, channel: ChannelId) -> Result<Actor, LinkError> {
    let directory = engine.directory().read();
    let channel = directory.channels().get(&channel);
    let name = format!("link in {}", channel.ok_or(LinkError::ChannelDeleted)?.name);
    Ok(Actor { name })
}

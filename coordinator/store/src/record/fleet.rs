//! Storage encoding of regions, agents and tokens.

use vigilmon_common::id::{AgentId, TokenId};
use vigilmon_common::name::composed;

use super::{Invalid, Stored, digest, id, millis, name, pb, project, raw, region, time};
use crate::{AgentRecord, AgentTokenRecord, ApiTokenRecord, RegionRecord, Role};

impl Stored for RegionRecord {
    type Message = pb::Region;
    const NAME: &'static str = "region";

    fn to_message(&self) -> pb::Region {
        pb::Region {
            project: project::field(self.project),
            private: self.private,
            region: self.region.to_string(),
            display_name: self.display_name.clone(),
            created_ms: self.created_at.as_millis(),
        }
    }

    fn from_message(m: pb::Region) -> Result<Self, Invalid> {
        Ok(Self {
            project: project::read(&m.project)?,
            private: m.private,
            region: region(&m.region)?,
            display_name: m.display_name.map(|name| composed(&name).into_owned()),
            created_at: time(m.created_ms),
        })
    }
}

impl Stored for AgentRecord {
    type Message = pb::Agent;
    const NAME: &'static str = "agent";

    fn to_message(&self) -> pb::Agent {
        pb::Agent {
            project: project::field(self.project),
            id: raw(self.id.as_bytes()),
            name: self.name.to_string(),
            region: self.region.to_string(),
            token: raw(self.token.as_bytes()),
            first_seen_ms: self.first_seen.as_millis(),
            last_seen_ms: self.last_seen.as_millis(),
            build: self.build.clone(),
            revision: self.revision,
            revoked_ms: millis(self.revoked_at),
            lost_ms: millis(self.lost_at),
            capabilities: self.capabilities.clone(),
        }
    }

    fn from_message(m: pb::Agent) -> Result<Self, Invalid> {
        Ok(Self {
            project: project::read(&m.project)?,
            id: id(&m.id, AgentId::from_bytes)?,
            name: name(&m.name)?,
            region: region(&m.region)?,
            token: id(&m.token, TokenId::from_bytes)?,
            first_seen: time(m.first_seen_ms),
            last_seen: time(m.last_seen_ms),
            build: m.build,
            capabilities: m.capabilities,
            revision: m.revision,
            revoked_at: m.revoked_ms.map(time),
            lost_at: m.lost_ms.map(time),
        })
    }
}

impl Stored for AgentTokenRecord {
    type Message = pb::AgentToken;
    const NAME: &'static str = "agent token";

    fn to_message(&self) -> pb::AgentToken {
        pb::AgentToken {
            project: project::field(self.project),
            id: raw(self.id.as_bytes()),
            digest: self.digest.to_vec().into(),
            region: self.region.to_string(),
            agent_name: self.agent_name.as_ref().map(ToString::to_string),
            label: self.label.clone(),
            created_ms: self.created_at.as_millis(),
            expires_ms: millis(self.expires_at),
            revoked_ms: millis(self.revoked_at),
        }
    }

    fn from_message(m: pb::AgentToken) -> Result<Self, Invalid> {
        Ok(Self {
            project: project::read(&m.project)?,
            id: id(&m.id, TokenId::from_bytes)?,
            digest: digest(&m.digest)?,
            region: region(&m.region)?,
            agent_name: m.agent_name.as_deref().map(name).transpose()?,
            label: m.label,
            created_at: time(m.created_ms),
            expires_at: m.expires_ms.map(time),
            revoked_at: m.revoked_ms.map(time),
        })
    }
}

impl Stored for ApiTokenRecord {
    type Message = pb::ApiToken;
    const NAME: &'static str = "API token";

    fn to_message(&self) -> pb::ApiToken {
        pb::ApiToken {
            id: raw(self.id.as_bytes()),
            digest: self.digest.to_vec().into(),
            role: self.role.as_str().to_owned(),
            project: self.project.clone(),
            label: self.label.clone(),
            created_ms: self.created_at.as_millis(),
            expires_ms: millis(self.expires_at),
            revoked_ms: millis(self.revoked_at),
            created_by: self.created_by.clone(),
        }
    }

    fn from_message(m: pb::ApiToken) -> Result<Self, Invalid> {
        let role = Role::from_name(&m.role);
        Ok(Self {
            id: id(&m.id, TokenId::from_bytes)?,
            digest: digest(&m.digest)?,
            role: role.ok_or_else(|| Invalid(format!("`{}` is not a valid role", m.role)))?,
            project: m.project,
            label: m.label,
            created_by: m.created_by,
            created_at: time(m.created_ms),
            expires_at: m.expires_ms.map(time),
            revoked_at: m.revoked_ms.map(time),
        })
    }
}

//! Registration of provisioned tokens.
//!
//! A token that is already on record is never changed. Revoked tokens therefore stay revoked, which
//! relies on their records being kept forever. A region is created only together with a new token.
//! Removing a region requires revoking its tokens, so a removed region does not come back either.

use vigilmon_common::id::TokenId;
use vigilmon_common::join_token::JoinToken;
use vigilmon_common::name::Region;
use vigilmon_runtime::random;
use vigilmon_store::provision::{Registration, TokenFile, TokenKind};
use vigilmon_store::{AgentTokenRecord, ApiTokenRecord, Role};

use super::{Failure, ProjectFleet};
use crate::engine::command::Actor;

impl ProjectFleet<'_> {
    pub(crate) async fn provision(&mut self, file: &TokenFile) -> Result<Registration, Failure> {
        match &file.kind {
            TokenKind::Admin => self.provision_admin(file).await,
            TokenKind::Agent(region) => self.provision_agent(file, region).await,
            TokenKind::Join(token) => self.provision_agent(file, token.region()).await,
        }
    }

    async fn provision_admin(&mut self, file: &TokenFile) -> Result<Registration, Failure> {
        let now = self.context.clock.now();
        let all = self.directory.read().api_tokens();
        if let Some(known) = all.iter().find(|token| token.digest == file.digest) {
            return Ok(existing(known.is_valid(now), known.role == Role::Admin));
        }
        // The token that a replaced file contained stays valid and keeps its name.
        let (mut label, mut number) = (file.name.clone(), 1);
        while self.check_label_available(&label, now).is_err() {
            number += 1;
            label = format!("{}-{number}", file.name);
        }
        let (at, bytes) = random::for_id(now);
        let record = ApiTokenRecord {
            id: TokenId::new(at, bytes),
            digest: file.digest,
            role: Role::Admin,
            project: self.project_name(),
            label,
            created_at: now,
            expires_at: None,
            revoked_at: None,
            created_by: Actor::coordinator().name,
        };
        let by = Actor::coordinator();
        self.save_api_token(&by, "token.create", &record, "role admin", now)
            .await?;
        Ok(Registration::Added)
    }

    async fn provision_agent(
        &mut self,
        file: &TokenFile,
        region: &Region,
    ) -> Result<Registration, Failure> {
        let now = self.context.clock.now();
        let all = self.directory.read().agent_tokens();
        if let Some(known) = all.iter().find(|token| token.digest == file.digest) {
            return Ok(existing(known.is_valid(now), known.region == *region));
        }
        let (at, bytes) = random::for_id(now);
        let mut record = AgentTokenRecord {
            project: self.project.id,
            id: TokenId::new(at, bytes),
            digest: file.digest,
            region: region.clone(),
            agent_name: file.join_token().and_then(JoinToken::name).cloned(),
            label: file.name.clone(),
            created_at: now,
            expires_at: None,
            revoked_at: None,
        };
        // Provisioned agents start together with the first monitors, in any order.
        let (awaits_agent, private) = (false, false);
        self.add_agent_token(&Actor::coordinator(), &mut record, awaits_agent, private)
            .await?;
        Ok(Registration::Added)
    }
}

const fn existing(is_valid: bool, has_same_scope: bool) -> Registration {
    match (is_valid, has_same_scope) {
        (false, _) => Registration::Revoked,
        (true, false) => Registration::OtherScope,
        (true, true) => Registration::Exists,
    }
}

//! Commands that create and revoke API tokens.
//!
//! The audit log and incidents identify a token by its label, so labels are unique among valid
//! tokens. The last valid admin token of `default` cannot be revoked, because it is needed to
//! administer the coordinator.

use std::time::Duration;

use vigilmon_common::id::TokenId;
use vigilmon_common::name::is_same;
use vigilmon_common::time::Time;
use vigilmon_runtime::random;
use vigilmon_store::{ApiTokenRecord, Change, Role, token};

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError, Object, not_found};

#[derive(Clone, Debug)]
pub struct NewApiToken {
    pub role: Role,
    /// The token's name. May be empty.
    pub label: String,
    /// The lifetime, or `None` for no expiry.
    pub ttl: Option<Duration>,
}

impl NewApiToken {
    /// An admin token that does not expire.
    #[must_use]
    pub fn admin(label: &str) -> Self {
        Self {
            role: Role::Admin,
            label: label.to_owned(),
            ttl: None,
        }
    }
}

impl ProjectFleet<'_> {
    pub(crate) async fn create_api_token(
        &mut self,
        by: &Actor,
        new: NewApiToken,
    ) -> Result<(ApiTokenRecord, String), Failure> {
        let now = self.context.clock.now();
        // The coordinator's own tokens replace those whose secret was lost, so they may reuse a
        // label.
        if *by != Actor::coordinator() {
            self.check_label_available(&new.label, now)?;
        }
        let secret = random::token(token::API_PREFIX);
        let (at, bytes) = random::for_id(now);
        let record = ApiTokenRecord {
            id: TokenId::new(at, bytes),
            digest: token::digest(&secret),
            role: new.role,
            project: self.project_name(),
            label: new.label,
            created_at: now,
            expires_at: new.ttl.map(|ttl| now + ttl),
            revoked_at: None,
            created_by: by.name.clone(),
        };
        let detail = format!("role {}", record.role.as_str());
        self.save_api_token(by, "token.create", &record, &detail, now)
            .await?;
        Ok((record, secret))
    }

    pub(crate) async fn revoke_api_token(
        &mut self,
        by: &Actor,
        reference: &str,
    ) -> Result<ApiTokenRecord, Failure> {
        let now = self.context.clock.now();
        let all = self.directory.read().api_tokens();
        let mut record = find(&all, reference, now)?;
        if record.revoked_at.is_some() {
            return Ok(record);
        }
        let is_admin = |t: &&ApiTokenRecord| t.role == Role::Admin && t.is_valid(now);
        let others = all.iter().filter(is_admin).filter(|t| t.id != record.id);
        // Operators can always administer the other projects.
        if self.project.id.is_default()
            && record.role == Role::Admin
            && record.is_valid(now)
            && others.count() == 0
        {
            return Err(CommandError::Rejected {
                message: format!(
                    "token {} is the last valid admin token and is required to administer this \
                     coordinator",
                    display_name(&record)
                ),
                hint: "create another one first with `vigilmon token add --role admin`".to_owned(),
            }
            .into());
        }
        record.revoked_at = Some(now);
        self.save_api_token(by, "token.revoke", &record, "", now)
            .await?;
        Ok(record)
    }

    pub(super) async fn save_api_token(
        &mut self,
        by: &Actor,
        action: &str,
        record: &ApiTokenRecord,
        detail: &str,
        now: Time,
    ) -> Result<(), Failure> {
        let changes = token_changes(by, action, record, detail, now);
        self.commit(changes.into()).await?;
        self.directory.write().put_api_token(record.clone());
        self.remove_surplus().await
    }

    pub(super) fn check_label_available(&self, label: &str, now: Time) -> Result<(), CommandError> {
        // The audit log must distinguish tokens from the built-in actors.
        let built_in = [Actor::coordinator(), Actor::slug_ping()];
        let is_reserved = built_in.iter().any(|actor| actor.name == label);
        let all = self.directory.read().api_tokens();
        let mut valid = all.iter().filter(|t| t.is_valid(now));
        if is_reserved || (!label.is_empty() && valid.any(|t| is_same(&t.label, label))) {
            return Err(CommandError::Exists {
                object: Object::Token,
                name: label.to_owned(),
            });
        }
        Ok(())
    }
}

/// The changes that store a token and its audit entry.
pub(super) fn token_changes(
    by: &Actor,
    action: &str,
    record: &ApiTokenRecord,
    detail: &str,
    now: Time,
) -> [Change; 2] {
    let object = format!("token {}", record.id);
    [
        Change::PutApiToken(record.clone()),
        audit::entry(by, action, &object, &record.label, detail, now),
    ]
}

/// Finds a token by ID or label. A valid token takes precedence over others with the same label.
fn find(
    all: &[ApiTokenRecord],
    reference: &str,
    now: Time,
) -> Result<ApiTokenRecord, CommandError> {
    if let Ok(id) = reference.parse::<TokenId>()
        && let Some(found) = all.iter().find(|t| t.id == id)
    {
        return Ok(found.clone());
    }
    let named: Vec<_> = all
        .iter()
        .filter(|t| !t.label.is_empty() && is_same(&t.label, reference))
        .collect();
    let valid: Vec<_> = named.iter().filter(|t| t.is_valid(now)).collect();
    match (valid.as_slice(), named.as_slice()) {
        ([only], _) => Ok((**only).clone()),
        ([], [only]) => Ok((*only).clone()),
        ([], []) => Err(not_found(Object::Token, reference)),
        _ => Err(CommandError::Rejected {
            message: format!("{} tokens are named `{reference}`", named.len()),
            hint: "specify the token by its ID (see `vigilmon token list`)".to_owned(),
        }),
    }
}

fn display_name(record: &ApiTokenRecord) -> String {
    match record.label.is_empty() {
        true => record.id.to_string(),
        false => format!("`{}`", record.label),
    }
}

//! The API methods that create, list and revoke API tokens.

use std::time::Duration;

use vigilmon_common::problem::Problems;
use vigilmon_common::redact::reject_token;
use vigilmon_engine::engine::NewApiToken;
use vigilmon_proto::convert::{span, timestamp};
use vigilmon_proto::v1;
use vigilmon_store::{ApiTokenRecord, Role};

use super::{Admin, Result};

/// The maximum length of a label, in characters.
const LABEL_MAX: usize = 100;
/// The longest lifetime of a token that expires.
const TTL_MAX: Duration = Duration::from_secs(10 * 366 * 24 * 3600);
/// The shortest lifetime of a token.
const TTL_MIN: Duration = Duration::from_secs(1);

pub async fn create(
    ctx: &Admin,
    request: v1::CreateTokenRequest,
) -> Result<v1::CreateTokenResponse> {
    let (record, secret) = ctx.create_api_token(new_token(&request)?).await?;
    Ok(v1::CreateTokenResponse {
        token: Some(to_wire(&record)),
        secret,
    })
}

pub async fn validate_create(_: &Admin, request: v1::CreateTokenRequest) -> Result<()> {
    new_token(&request).map(drop)
}

pub async fn list(ctx: &Admin, _: v1::ListTokensRequest) -> Result<v1::ListTokensResponse> {
    let tokens = ctx.directory().api_tokens();
    let tokens = tokens.iter().map(to_wire).collect();
    Ok(v1::ListTokensResponse { tokens })
}

pub async fn revoke(ctx: &Admin, request: v1::RevokeTokenRequest) -> Result<v1::Token> {
    Ok(to_wire(&ctx.revoke_api_token(&request.r#ref).await?))
}

fn new_token(request: &v1::CreateTokenRequest) -> Result<NewApiToken> {
    let mut problems = Problems::none();
    let token = NewApiToken {
        role: role(request.role(), &mut problems),
        label: label(&request.label, &mut problems),
        ttl: ttl(request.ttl.as_ref(), &mut problems),
    };
    Ok(problems.or(token)?)
}

pub(super) fn label(text: &str, problems: &mut Problems) -> String {
    let label = text.trim();
    let is_invalid = label.chars().count() > LABEL_MAX || label.chars().any(char::is_control);
    if !reject_token("label", label, problems) && is_invalid {
        let remedy = format!("use at most {LABEL_MAX} characters on one line");
        problems.add("label", "is not a valid label", remedy);
    }
    label.to_owned()
}

pub(super) fn ttl(
    wire: Option<&prost_types::Duration>,
    problems: &mut Problems,
) -> Option<Duration> {
    let ttl = span(wire?).filter(|ttl| (TTL_MIN..=TTL_MAX).contains(ttl));
    if ttl.is_none() {
        problems.add("ttl", "is out of range", "use 1s to 10 years, or omit it");
    }
    ttl
}

fn role(wire: v1::Role, problems: &mut Problems) -> Role {
    match wire {
        v1::Role::Admin => Role::Admin,
        v1::Role::Editor => Role::Editor,
        v1::Role::Viewer => Role::Viewer,
        v1::Role::Unspecified => {
            problems.add("role", "must be set", "use admin, editor or viewer");
            Role::Viewer
        }
    }
}

fn to_wire(token: &ApiTokenRecord) -> v1::Token {
    let role = match token.role {
        Role::Admin => v1::Role::Admin,
        Role::Editor => v1::Role::Editor,
        Role::Viewer => v1::Role::Viewer,
        // This version does not create ingest tokens.
        Role::Ingest => v1::Role::Unspecified,
    };
    v1::Token {
        id: token.id.to_string(),
        project: token.project.clone(),
        role: role.into(),
        label: token.label.clone(),
        create_time: Some(timestamp(token.created_at)),
        expire_time: token.expires_at.map(timestamp),
        revoke_time: token.revoked_at.map(timestamp),
        created_by: token.created_by.clone(),
    }
}

//! Revoking agents and agent tokens, and the consequences that the confirmation states.

use axum::Form;
use axum::extract::Path;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::fleet::BUILT_IN_LABEL;
use vigilmon_api::api::{Admin, AgentView};
use vigilmon_common::plural::pluralize;

use super::AgentToken;
use crate::pages::components::code_spans::CodeSpans;
use crate::pages::{PageResult, see_other};

/// The agents and monitors of one region.
pub(super) struct RegionUse<'a> {
    /// Its agents that are not revoked.
    pub(super) agents: Vec<&'a AgentView>,
    /// The number of the project's active monitors that use it.
    pub(super) monitors: usize,
}

pub(super) struct Confirmation {
    /// Empty if the region has another connected agent.
    pub(super) last_agent: String,
    pub(super) consequence: CodeSpans,
    /// Whether the token is always revoked too, because it serves only this agent.
    pub(super) includes_token: bool,
    /// The label of the checkbox that also revokes the token, if there is a choice.
    pub(super) revoke_token: Option<String>,
}

impl Confirmation {
    /// `token` is the agent's token, if it is still valid.
    pub(super) fn of(agent: &AgentView, region: &RegionUse, token: Option<&AgentToken>) -> Self {
        let record = &agent.record;
        let others = region.agents.iter().filter(|it| it.record.id != record.id);
        let name = &record.region;
        // Monitors of other projects can also use a shared region.
        let last_agent = match region.monitors.max(agent.monitors) {
            _ if others.clone().any(|it| it.session.is_some()) => String::new(),
            0 => format!("No other agent is connected in {name}. No monitor uses that region."),
            count => format!(
                "No other agent is connected in {name}. Until one connects, that region cannot \
                 check or vote on its {}.",
                pluralize(count, "monitor")
            ),
        };
        let sharing = others.filter(|it| it.record.token == record.token).count();
        let (includes_token, consequence) = match token {
            None => (
                false,
                "This cannot be undone. Its token is no longer valid, so it cannot enroll again.",
            ),
            Some(token) if token.label == BUILT_IN_LABEL && sharing == 0 => (
                true,
                "It is a built-in agent, and its token is revoked too. To get it back, restart \
                 `vigilmon up`. To keep it off, remove its region from `--regions`.",
            ),
            Some(token) if token.agent_name.is_empty() => (
                false,
                "This cannot be undone. Unless you also revoke its token, the token can enroll an \
                 agent under another name.",
            ),
            Some(_) => (
                true,
                "This cannot be undone. Its token is bound to this name and is revoked too.",
            ),
        };
        Self {
            last_agent,
            consequence: CodeSpans::new(consequence),
            includes_token,
            revoke_token: token.filter(|_| !includes_token).map(|_| match sharing {
                0 => "Also revoke its token".to_owned(),
                count => format!(
                    "Also revoke its token, and with it {}",
                    pluralize(count, "other agent")
                ),
            }),
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Input {
    /// Not empty if the token is revoked too.
    revoke_token: String,
}

pub(crate) async fn agent(
    ctx: Admin,
    Path(r#ref): Path<String>,
    Form(input): Form<Input>,
) -> PageResult {
    let agent = api::fleet::revoke_agent(&ctx, request!(RevokeAgentRequest { r#ref })).await?;
    match input.revoke_token.is_empty() {
        true => Ok(see_other("/agents")),
        false => token(ctx, Path(agent.token)).await,
    }
}

pub(crate) async fn token(ctx: Admin, Path(r#ref): Path<String>) -> PageResult {
    api::fleet::revoke_agent_token(&ctx, request!(RevokeAgentTokenRequest { r#ref })).await?;
    Ok(see_other("/agents"))
}

//! `vigilmon agent`: lists, shows and revokes agents and their tokens.

use std::collections::HashSet;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_common::plural::pluralize;
use vigilmon_common::shell;
use vigilmon_proto::v1;

use super::done;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

mod token_add;

#[derive(Debug, Subcommand)]
pub(crate) enum AgentCommand {
    /// List agents by region
    List(ListArgs),
    /// Show the details of an agent
    Show(Named),
    /// Revoke an agent: disconnect it and prevent it from reconnecting
    Revoke(Named),
    /// Manage agent tokens
    #[command(subcommand)]
    Token(TokenCommand),
}

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// List only agents in this region
    #[arg(long, value_name = "REGION", value_parser = crate::flags::non_empty)]
    region: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Agent name, ID or unique ID prefix
    name: String,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create an agent token, and its region if it does not exist
    #[command(after_help = "Examples:\n  \
        vigilmon agent token add --region frankfurt --join\n  \
        vigilmon agent token add --region eu --join --address 10.0.0.5 --name eu-1\n  \
        vigilmon agent token add --region tokyo --ttl 90d --label rack-2")]
    Add(token_add::TokenAddArgs),
    /// List agent tokens, newest first
    List,
    /// Revoke an agent token and disconnect the agents that use it
    Revoke(TokenId),
}

#[derive(Args, Debug)]
pub(crate) struct TokenId {
    /// Agent token ID
    id: String,
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    command: &AgentCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        AgentCommand::List(args) => {
            let region = args.region.clone().unwrap_or_default();
            let request = v1::ListAgentsRequest {
                project: client.project.clone(),
                region,
            };
            let agents = client
                .fleet()
                .list_agents(request)
                .await?
                .into_inner()
                .agents;
            match format {
                Format::Json | Format::Yaml => {
                    output::data(format, &agents.iter().map(agent_json).collect::<Value>())
                }
                Format::Table => print(&agents),
            }
            if agents.is_empty() && format == Format::Table {
                let region = shell::shell_word(args.region.as_deref().unwrap_or("REGION"));
                output::note(&format!(
                    "hint: to add an agent, run `vigilmon agent token add --region {region} --join`"
                ));
            }
            Ok(exit::DONE)
        }
        AgentCommand::Show(Named { name }) => {
            let request = v1::GetAgentRequest {
                project: client.project.clone(),
                r#ref: name.clone(),
            };
            let agent = client.fleet().get_agent(request).await?.into_inner();
            match format {
                Format::Json | Format::Yaml => output::data(format, &agent_json(&agent)),
                Format::Table => output::lines(&agent_lines(&agent)),
            }
            Ok(exit::DONE)
        }
        AgentCommand::Revoke(Named { name }) => {
            let request = v1::RevokeAgentRequest {
                project: client.project.clone(),
                r#ref: name.clone(),
            };
            let agent = client.fleet().revoke_agent(request).await?.into_inner();
            let text = format!("revoked {} in region {}", agent.name, agent.region);
            let code = done(format, &text, &agent_json(&agent));
            warn(&agent.warning);
            note_valid_token(&agent, client).await;
            Ok(code)
        }
        AgentCommand::Token(command) => token(command, client, format).await,
    }
}

async fn token(command: &TokenCommand, client: &Client, format: Format) -> Result<u8, Failure> {
    match command {
        TokenCommand::Add(args) => token_add::run(args, client, format).await,
        TokenCommand::List => {
            let request = v1::ListAgentTokensRequest {
                project: client.project.clone(),
            };
            let tokens = client
                .fleet()
                .list_agent_tokens(request)
                .await?
                .into_inner()
                .tokens;
            match format {
                Format::Json | Format::Yaml => {
                    output::data(format, &tokens.iter().map(token_json).collect::<Value>())
                }
                Format::Table => print_tokens(&tokens),
            }
            Ok(exit::DONE)
        }
        TokenCommand::Revoke(TokenId { id }) => {
            let request = v1::RevokeAgentTokenRequest {
                project: client.project.clone(),
                r#ref: id.clone(),
            };
            let token = client
                .fleet()
                .revoke_agent_token(request)
                .await?
                .into_inner();
            let code = done(
                format,
                &format!("revoked {}", token.id),
                &token_json(&token),
            );
            if !token.disconnected_agents.is_empty() {
                output::note(&format!(
                    "note: disconnected {} that used this token: {}",
                    pluralize(token.disconnected_agents.len(), "agent"),
                    token.disconnected_agents.join(", ")
                ));
            }
            warn(&token.warning);
            Ok(code)
        }
    }
}

/// Points out that revoking an agent leaves its token valid.
async fn note_valid_token(agent: &v1::Agent, client: &Client) {
    let request = v1::ListAgentTokensRequest {
        project: client.project.clone(),
    };
    // The agent is already revoked, so a failure here must not fail the command.
    let Ok(response) = client.fleet().list_agent_tokens(request).await else {
        return;
    };
    let tokens = response.into_inner().tokens;
    let token = tokens.iter().find(|token| token.id == agent.token);
    let Some(token) = token.filter(|token| token_state(token) == "good") else {
        return;
    };
    let revoke = format!("vigilmon agent token revoke {}", token.id);
    if token.agent_name.is_empty() {
        warn("the agent's token is still valid, so it can be used under another name");
        output::note(&format!(
            "hint: to revoke the token and every agent that uses it, run `{revoke}`"
        ));
    } else {
        output::note("the agent's token is still valid, but no other agent name can use it");
        output::note(&format!("hint: to revoke the token too, run `{revoke}`"));
    }
}

fn warn(warning: &str) {
    if !warning.is_empty() {
        output::note(&format!("warning: {warning}"));
    }
}

fn state(agent: &v1::Agent) -> String {
    let state = v1::AgentState::try_from(agent.state).unwrap_or_default();
    format::word(state.as_str_name(), "AGENT_STATE_")
}

/// Prints agents, with an ID column if their names are not unique.
fn print(agents: &[v1::Agent]) {
    let names: HashSet<&str> = agents.iter().map(|agent| agent.name.as_str()).collect();
    if names.len() == agents.len() {
        return output::table(HEADERS, agents.iter().map(agent_row).collect());
    }
    let id_length =
        format::unique_prefix_len(agents.iter().map(|agent| agent.id.as_str()).collect());
    let with_id = |agent: &v1::Agent| {
        let [name, region, state, _, monitors] = agent_row(agent);
        let id = agent.id.chars().take(id_length).collect();
        let since = format::minute_text(agent.since.as_ref());
        [id, name, region, state, since, monitors]
    };
    let [name, region, state, since, monitors] = HEADERS;
    output::table(
        ["ID", name, region, state, since, monitors],
        agents.iter().map(with_id).collect(),
    );
}

const HEADERS: [&str; 5] = ["NAME…", "REGION…", "STATE", "SINCE ({zone})", "MONITORS"];

fn agent_row(agent: &v1::Agent) -> [String; 5] {
    [
        agent.name.clone(),
        agent.region.clone(),
        state(agent),
        format::time_text(agent.since.as_ref()),
        agent.monitors.to_string(),
    ]
}

fn agent_lines(agent: &v1::Agent) -> Vec<String> {
    let since = format::zoned_text(agent.since.as_ref());
    let mut lines = vec![
        format!("{} ({})", agent.name, agent.id),
        format::field("Region", &agent.region),
        format::field("State", &format!("{} since {since}", state(agent))),
        format::field("Build", &agent.build),
        format::field("Monitors", &agent.monitors.to_string()),
        format::field("Token ID", &agent.token),
    ];
    if !agent.peer_address.is_empty() {
        lines.push(format::field("Address", &agent.peer_address));
    }
    for rejected in &agent.rejected {
        // The name is empty if the monitor was removed or the coordinator is older.
        let monitor = match rejected.name.as_str() {
            "" => &rejected.monitor,
            name => name,
        };
        let text = format!("cannot check {monitor}: {}", rejected.text);
        lines.extend(format::wrapped("  ", &text));
    }
    let more = rejected_total(agent) - agent.rejected.len();
    if more > 0 {
        lines.push(format!(
            "  cannot check {}",
            pluralize(more, "more monitor")
        ));
    }
    for fault in &agent.faults {
        let text = format::reason_text(Some(fault));
        lines.extend(format::wrapped_field("Fault", &text));
    }
    lines
}

/// The number of monitors that the agent cannot check. Older coordinators send only the list.
fn rejected_total(agent: &v1::Agent) -> usize {
    let total = usize::try_from(agent.rejected_total).unwrap_or(usize::MAX);
    total.max(agent.rejected.len())
}

fn agent_json(agent: &v1::Agent) -> Value {
    let rejected = |r: &v1::RejectedMonitor| json!({ "monitor": r.monitor, "name": format::text(&r.name), "text": r.text });
    let fault = |fault: &v1::Reason| json!({ "code": fault.code, "text": fault.text });
    json!({
        "id": agent.id,
        "name": agent.name,
        "region": agent.region,
        "state": state(agent),
        "since": format::time_json(agent.since.as_ref()),
        "build": agent.build,
        "monitors": agent.monitors,
        "rejected": agent.rejected.iter().map(rejected).collect::<Value>(),
        "rejected_total": rejected_total(agent),
        "faults": agent.faults.iter().map(fault).collect::<Value>(),
        "token_id": agent.token,
        "peer_address": format::text(&agent.peer_address),
    })
}

/// The token's state according to the local clock.
fn token_state(token: &v1::AgentToken) -> &'static str {
    let (revoked, expires) = (token.revoke_time.as_ref(), token.expire_time.as_ref());
    format::token_state(revoked, expires, format::now())
}

/// Prints tokens, with a column of agent names if any token is bound to one.
fn print_tokens(tokens: &[v1::AgentToken]) {
    let headers = ["ID", "REGION…", "STATE", "EXPIRES", "LABEL…"];
    if tokens.iter().all(|token| token.agent_name.is_empty()) {
        return output::table(headers, tokens.iter().map(token_row).collect());
    }
    let with_agent = |token: &v1::AgentToken| {
        let [id, region, state, expires, label] = token_row(token);
        let agent = match token.agent_name.as_str() {
            "" => "-",
            name => name,
        };
        [id, region, agent.to_owned(), state, expires, label]
    };
    let [id, region, state, expires, label] = headers;
    output::table(
        [id, region, "AGENT…", state, expires, label],
        tokens.iter().map(with_agent).collect(),
    );
}

fn token_row(token: &v1::AgentToken) -> [String; 5] {
    let until = token.revoke_time.as_ref().or(token.expire_time.as_ref());
    [
        token.id.clone(),
        token.region.clone(),
        format::token_state_text(token_state(token)),
        format::day_text(until),
        token.label.clone(),
    ]
}

fn token_json(token: &v1::AgentToken) -> Value {
    json!({
        "id": token.id,
        "region": token.region,
        "agent_name": format::text(&token.agent_name),
        "label": token.label,
        "state": token_state(token),
        "expires_at": format::time_json(token.expire_time.as_ref()),
        "created_at": format::time_json(token.create_time.as_ref()),
        "revoked_at": format::time_json(token.revoke_time.as_ref()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_includes_the_faults_of_an_agent() {
        let fault = v1::Reason {
            code: "agent_clock".to_owned(),
            text: "the clock is 4s off".to_owned(),
            status_code: None,
        };
        let agent = v1::Agent {
            faults: vec![fault],
            ..Default::default()
        };
        let output = agent_json(&agent);
        let expected = json!([{ "code": "agent_clock", "text": "the clock is 4s off" }]);
        assert_eq!(output["faults"], expected);
        assert_eq!(agent_json(&v1::Agent::default())["faults"], json!([]));
    }

    #[test]
    fn monitors_that_an_agent_cannot_check_are_named_and_counted() {
        let rejected = v1::RejectedMonitor {
            monitor: "m-1".to_owned(),
            name: "api".to_owned(),
            text: "10.0.0.1 is a private address; start the agents with --allow-net".to_owned(),
            ..Default::default()
        };
        let agent = v1::Agent {
            rejected: vec![rejected],
            rejected_total: 8,
            ..Default::default()
        };
        let lines = agent_lines(&agent);
        assert!(lines.iter().all(|line| line.len() <= 80), "{lines:#?}");
        let text = lines.join("\n");
        assert!(text.contains("cannot check api: 10.0.0.1"), "{text}");
        assert!(text.contains("cannot check 7 more monitors"), "{text}");
    }

    #[test]
    fn an_expired_agent_token_is_shown_with_its_expiration_date() {
        let token = v1::AgentToken {
            id: "t-1".to_owned(),
            region: "eu-west".to_owned(),
            expire_time: Some(prost_types::Timestamp {
                seconds: 1_772_359_323,
                nanos: 0,
            }),
            ..Default::default()
        };
        let row = token_row(&token);
        assert_eq!(row[2..4], ["expired", "2026-03-01"]);
        assert_eq!(token_json(&token)["state"], "expired");
        let non_expiring = v1::AgentToken {
            expire_time: None,
            ..token
        };
        assert_eq!(token_row(&non_expiring)[2..4], ["valid", "-"]);
        assert_eq!(token_json(&non_expiring)["state"], "good");
    }
}

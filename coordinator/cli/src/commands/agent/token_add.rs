//! `vigilmon agent token add`: creates an agent or join token, and prints how to use it.

use clap::Args;
use serde_json::json;
use vigilmon_common::join_token::StartCommand;
use vigilmon_proto::v1;

use super::{token_json, warn};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};

/// The maximum number of existing regions that are listed next to a new one.
const LISTED_REGIONS_MAX: usize = 5;

#[derive(Args, Debug)]
pub(crate) struct TokenAddArgs {
    /// Region of the agents that will use the token
    #[arg(long, value_name = "REGION")]
    region: String,
    /// Print a join token, which also contains the coordinator's addresses and CA certificate
    #[arg(long)]
    join: bool,
    /// Address at which agents reach the coordinator's gRPC port: HOST, HOST:PORT or an https URL.
    /// Repeatable [default: chosen by the coordinator]
    #[arg(long, value_name = "ADDRESS", requires = "join")]
    address: Vec<String>,
    /// Make agents trust their system's CAs instead of the coordinator's, for a proxy with a public
    /// certificate
    #[arg(long, requires_all = ["join", "address"])]
    system_ca: bool,
    /// Allow only the agent with this name to use the token [default: any name]
    #[arg(long, value_name = "NAME", value_parser = crate::flags::non_empty)]
    name: Option<String>,
    /// Lifetime of the token, such as 90d [default: no expiry]
    #[arg(long, value_name = "DURATION", value_parser = vigilmon_common::duration::parse)]
    ttl: Option<std::time::Duration>,
    /// Description of the token
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    label: String,
}

pub(super) async fn run(
    args: &TokenAddArgs,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let mut fleet = client.fleet();
    let known = fleet
        .list_regions(v1::ListRegionsRequest {
            project: client.project.clone(),
        })
        .await?;
    let known = known.into_inner().regions;
    let request = v1::CreateAgentTokenRequest {
        project: client.project.clone(),
        region: args.region.clone(),
        label: args.label.clone(),
        ttl: args.ttl.map(vigilmon_proto::convert::duration),
        agent_name: args.name.clone().unwrap_or_default(),
        join: args.join,
        addresses: args.address.clone(),
        caller_endpoint: client.endpoint.clone(),
        system_ca: args.system_ca,
    };
    let created = fleet.create_agent_token(request.clone()).await;
    let created = created.map_err(with_flag_names)?.into_inner();
    let (token, join) = (created.token.unwrap_or_default(), created.join_token);
    let ignored = ignored_flags(&request, &token, join.as_ref());
    if !ignored.is_empty() {
        let request = v1::RevokeAgentTokenRequest {
            project: client.project.clone(),
            r#ref: token.id,
        };
        fleet.revoke_agent_token(request).await?;
        return Err(Failure::new(
            exit::FAILED,
            format!("the coordinator is too old for {}", ignored.join(" and ")),
            "upgrade the coordinator, or omit the unsupported options",
        ));
    }
    let secret = join.as_ref().map_or(&created.secret, |join| &join.secret);
    match format {
        Format::Table => {
            output::lines(std::slice::from_ref(secret));
            print_next_step(&token, join.as_ref());
        }
        Format::Json | Format::Yaml => {
            let mut value = token_json(&token);
            value["token"] = json!(secret);
            value["addresses"] = json!(join.as_ref().map(|join| &join.addresses));
            output::data(format, &value);
        }
    }
    if args.ttl.is_some() {
        output::note(
            "agents need a valid token for every reconnection, such as after a coordinator \
             restart; replace this token before it expires",
        );
    }
    let known: Vec<&str> = known.iter().map(|region| region.id.as_str()).collect();
    for line in new_region(&token, &known) {
        output::note(&line);
    }
    warn(&token.warning);
    warn(&join.unwrap_or_default().warning);
    Ok(exit::DONE)
}

/// The flags that had no effect. An older coordinator ignores the fields that it does not know.
fn ignored_flags(
    request: &v1::CreateAgentTokenRequest,
    token: &v1::AgentToken,
    join: Option<&v1::JoinToken>,
) -> Vec<&'static str> {
    let has_system_ca = join.is_some_and(|join| join.system_ca);
    [
        ("--join", request.join && join.is_none()),
        (
            "--name",
            !request.agent_name.is_empty() && token.agent_name.is_empty(),
        ),
        ("--system-ca", request.system_ca && !has_system_ca),
    ]
    .into_iter()
    .filter_map(|(flag, is_ignored)| is_ignored.then_some(flag))
    .collect()
}

/// Replaces the names of request fields that differ from their flags.
fn with_flag_names(status: tonic::Status) -> Failure {
    let mut failure = Failure::from(status);
    for message in &mut failure.messages {
        for (field, flag) in [("--agent-name:", "--name:"), ("--addresses:", "--address:")] {
            if message.starts_with(field) {
                message.replace_range(..field.len(), flag);
            }
        }
    }
    failure
}

fn print_next_step(token: &v1::AgentToken, join: Option<&v1::JoinToken>) {
    let Some(join) = join else {
        output::note("the token is shown only once; set it as VIGILMON_AGENT_TOKEN on the agent");
        return output::note(
            "hint: with --join, the token also contains the address and the CA certificate",
        );
    };
    output::note(&format!(
        "agents will connect to {}",
        join.addresses.join(", ")
    ));
    output::note("the token is shown only once; start an agent with it:");
    // The secret goes only to stdout, because stderr often ends up in a log.
    let start = StartCommand {
        token: "TOKEN",
        region: &token.region,
        has_name: !token.agent_name.is_empty(),
        addresses: &join.addresses,
        allow_private: false,
    };
    output::note(&format!("  {}", start.shell()));
    output::note("or with Docker:");
    for line in start.docker().lines() {
        output::note(&format!("  {line}"));
    }
}

/// The notes for a token that created its region. A mistyped region would vote on every new monitor.
fn new_region(token: &v1::AgentToken, known: &[&str]) -> Vec<String> {
    let region = token.region.as_str();
    if known.contains(&region) {
        return Vec::new();
    }
    let others = match known {
        [] => String::new(),
        few if few.len() <= LISTED_REGIONS_MAX => format!(" (in addition to {})", few.join(", ")),
        many => format!(" (in addition to {} others)", many.len()),
    };
    vec![
        format!(
            "created region {region}{others}; new monitors will use it once its agent has connected"
        ),
        format!(
            "hint: to undo this, run `vigilmon agent token revoke {}`, then `vigilmon region remove {region}`",
            token.id
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flags_that_an_older_coordinator_ignored_are_listed() {
        let request = v1::CreateAgentTokenRequest {
            join: true,
            agent_name: "eu-1".to_owned(),
            system_ca: true,
            ..Default::default()
        };
        let (mut token, mut join) = (v1::AgentToken::default(), v1::JoinToken::default());
        assert!(ignored_flags(&Default::default(), &token, None).is_empty());
        assert_eq!(
            ignored_flags(&request, &token, None),
            ["--join", "--name", "--system-ca"]
        );
        token.agent_name = "eu-1".to_owned();
        assert_eq!(
            ignored_flags(&request, &token, Some(&join)),
            ["--system-ca"]
        );
        join.system_ca = true;
        assert!(ignored_flags(&request, &token, Some(&join)).is_empty());
    }

    #[test]
    fn a_newly_created_region_is_reported_with_the_commands_to_remove_it() {
        let of = |region: &str| {
            let token = v1::AgentToken {
                id: "t-1".to_owned(),
                region: region.to_owned(),
                ..Default::default()
            };
            new_region(&token, &["eu-west", "us-east"]).join("\n")
        };
        assert_eq!(of("eu-west"), "");
        let typo = of("eu-wset");
        assert!(
            typo.contains("created region eu-wset (in addition to eu-west, us-east); "),
            "{typo}"
        );
        assert!(
            typo.contains("token revoke t-1`, then `vigilmon region remove eu-wset`"),
            "{typo}"
        );
    }
}

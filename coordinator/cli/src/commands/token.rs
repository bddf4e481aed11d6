//! `vigilmon token`: creates, lists and revokes API tokens.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};
use vigilmon_proto::v1;

use super::done;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create an API token and print it (it is shown only once)
    #[command(after_help = "Examples:\n  \
        vigilmon token add --role editor --label ci\n  \
        vigilmon token add --role viewer --label wallboard --ttl 90d")]
    Add(AddArgs),
    /// List API tokens, newest first
    List,
    /// Revoke an API token immediately
    Revoke(Named),
}

#[derive(Args, Debug)]
pub(crate) struct AddArgs {
    /// Role of the token: admin (full access), editor (manage monitoring and alerting, but not
    /// tokens or agents) or viewer (read-only)
    #[arg(
        long,
        value_enum,
        hide_possible_values = true,
        value_name = "admin|editor|viewer"
    )]
    role: Role,
    /// Lifetime of the token, such as 90d [default: no expiry]
    #[arg(long, value_name = "DURATION", value_parser = vigilmon_common::duration::parse)]
    ttl: Option<Duration>,
    /// Name of the token, which identifies it in the audit log
    #[arg(
        long,
        value_name = "NAME",
        default_value = "",
        hide_default_value = true
    )]
    label: String,
}

/// The role of a token or a member.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Role {
    Admin,
    Editor,
    Viewer,
}

impl From<Role> for v1::Role {
    fn from(role: Role) -> Self {
        match role {
            Role::Admin => Self::Admin,
            Role::Editor => Self::Editor,
            Role::Viewer => Self::Viewer,
        }
    }
}

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// Token name or ID
    name: String,
}

/// Returns the exit code.
pub(crate) async fn run(
    command: &TokenCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        TokenCommand::Add(args) => add(args, client, format).await,
        TokenCommand::List => {
            let request = v1::ListTokensRequest {
                project: client.project.clone(),
            };
            let response = client.tokens().list_tokens(request).await?;
            let tokens = response.into_inner().tokens;
            match format {
                Format::Json | Format::Yaml => {
                    output::data(format, &tokens.iter().map(to_json).collect::<Value>());
                }
                Format::Table => output::table(
                    ["ID", "NAME", "ROLE", "STATE", "CREATOR", "EXPIRES ({zone})"],
                    tokens.iter().map(row).collect(),
                ),
            }
            Ok(exit::DONE)
        }
        TokenCommand::Revoke(Named { name }) => {
            let request = v1::RevokeTokenRequest {
                project: client.project.clone(),
                r#ref: name.clone(),
            };
            let token = client.tokens().revoke_token(request).await?.into_inner();
            let text = format!("revoked {}", label_or_id(&token));
            Ok(done(format, &text, &to_json(&token)))
        }
    }
}

async fn add(args: &AddArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let request = v1::CreateTokenRequest {
        project: client.project.clone(),
        role: v1::Role::from(args.role).into(),
        label: args.label.clone(),
        ttl: args.ttl.map(vigilmon_proto::convert::duration),
    };
    let created = client.tokens().create_token(request).await?.into_inner();
    let mut value = to_json(&created.token.unwrap_or_default());
    value["token"] = json!(created.secret);
    done(format, &created.secret, &value);
    if format == Format::Table {
        output::note("the token is shown only once; to use it, set VIGILMON_TOKEN");
    }
    Ok(exit::DONE)
}

fn label_or_id(token: &v1::Token) -> &str {
    match token.label.as_str() {
        "" => &token.id,
        label => label,
    }
}

pub(super) fn role(role: v1::Role) -> String {
    format::word(role.as_str_name(), "ROLE_")
}

/// The token's state according to the local clock.
fn state(token: &v1::Token) -> &'static str {
    let (revoked, expires) = (token.revoke_time.as_ref(), token.expire_time.as_ref());
    format::token_state(revoked, expires, format::now())
}

fn row(token: &v1::Token) -> [String; 6] {
    let until = token.revoke_time.as_ref().or(token.expire_time.as_ref());
    [
        token.id.clone(),
        token.label.clone(),
        role(token.role()),
        format::token_state_text(state(token)),
        token.created_by.clone(),
        format::minute_text(until),
    ]
}

fn to_json(token: &v1::Token) -> Value {
    json!({
        "id": token.id,
        "name": format::text(&token.label),
        "project": token.project,
        "role": role(token.role()),
        "state": state(token),
        "created_at": format::time_json(token.create_time.as_ref()),
        "created_by": format::text(&token.created_by),
        "expires_at": format::time_json(token.expire_time.as_ref()),
        "revoked_at": format::time_json(token.revoke_time.as_ref()),
    })
}

//! `vigilmon token`: creates, lists and revokes API tokens.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};
use tonic::Code;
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
    /// Name of the token, which identifies it in the audit log. Start the label with a member's address to
    /// revoke the token when that member is removed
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
    /// Token name, ID or unique ID prefix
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
            let tokens = all(client).await?;
            match format {
                Format::Json | Format::Yaml => {
                    output::data(format, &tokens.iter().map(to_json).collect::<Value>());
                }
                Format::Table => print_table(&tokens),
            }
            Ok(exit::DONE)
        }
        TokenCommand::Revoke(Named { name }) => {
            let token = revoke(name, client).await?;
            let text = format!("revoked {}", label_or_id(&token));
            Ok(done(format, &text, &to_json(&token)))
        }
    }
}

async fn all(client: &Client) -> Result<Vec<v1::Token>, Failure> {
    let request = v1::ListTokensRequest {
        project: client.project.clone(),
    };
    let response = client.tokens().list_tokens(request).await?;
    Ok(response.into_inner().tokens)
}

/// The API accepts a name or a full ID, so the prefixes that `token list` shows are resolved here.
async fn revoke(reference: &str, client: &Client) -> Result<v1::Token, Failure> {
    let send = async |reference: &str| {
        let request = v1::RevokeTokenRequest {
            project: client.project.clone(),
            r#ref: reference.to_owned(),
        };
        client.tokens().revoke_token(request).await
    };
    let can_be_prefix = reference.len() >= format::ID_SHOWN_MIN;
    let not_found = match send(reference).await {
        Err(status) if status.code() == Code::NotFound && can_be_prefix => status,
        response => return Ok(response?.into_inner()),
    };
    let mut matching = all(client).await?;
    matching.retain(|token| token.id.starts_with(reference));
    match matching.as_slice() {
        [] => Err(not_found.into()),
        [token] => Ok(send(&token.id).await?.into_inner()),
        several => Err(Failure::new(
            exit::FAILED,
            format!("{} token IDs start with `{reference}`", several.len()),
            "run `vigilmon token list` for a longer prefix",
        )),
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

fn print_table(tokens: &[v1::Token]) {
    let length = format::unique_prefix_len(tokens.iter().map(|it| it.id.as_str()).collect());
    let shown_id = |token: &v1::Token| {
        let prefix: String = token.id.chars().take(length).collect();
        // In `token revoke`, a name takes precedence over a prefix.
        let is_name = tokens
            .iter()
            .any(|it| it.label.eq_ignore_ascii_case(&prefix));
        if is_name { token.id.clone() } else { prefix }
    };
    output::table(
        [
            "ID",
            "NAME…",
            "ROLE",
            "STATE",
            "CREATOR…",
            "EXPIRES ({zone})",
        ],
        tokens.iter().map(|it| row(it, shown_id(it))).collect(),
    );
}

fn row(token: &v1::Token, id: String) -> [String; 6] {
    let until = token.revoke_time.as_ref().or(token.expire_time.as_ref());
    [
        id,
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

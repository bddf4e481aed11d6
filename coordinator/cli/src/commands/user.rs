//! `vigilmon user`: lists, resets and removes accounts.

use clap::Subcommand;
use serde_json::{Value, json};
use vigilmon_proto::v1;

use super::done;
use super::member::{Address, removed, warn};
use super::token::role;
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};
use crate::{format, pages};

#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// List accounts with their projects and sign-in methods
    List,
    /// Reset an account and print a link that sets a new password or identity
    ///
    /// Clears the password, two-factor authentication and the single sign-on identity, and ends
    /// all sessions. The link is valid for one hour and is not emailed.
    Reset(Address),
    /// Delete an account and remove it from all projects
    Remove(Address),
}

/// Runs the command, and returns the exit code.
pub(crate) async fn run(
    command: &UserCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let result = execute(command, client, format).await;
    result.map_err(|failure| failure.rename_field("email", "email"))
}

async fn execute(command: &UserCommand, client: &Client, format: Format) -> Result<u8, Failure> {
    match command {
        UserCommand::List => list(client, format).await,
        UserCommand::Reset(Address { email }) => {
            let request = v1::ResetUserRequest {
                email: email.clone(),
            };
            let url = client.users().reset_user(request).await?.into_inner().url;
            done(format, &url, &json!({ "url": url }));
            if format == Format::Table {
                output::note("the link is valid for one hour; send it to the user");
            }
            Ok(exit::DONE)
        }
        UserCommand::Remove(Address { email }) => {
            let request = v1::DeleteUserRequest {
                email: email.clone(),
            };
            let response = client.users().delete_user(request).await?;
            let code = removed(email, format);
            warn(&response.into_inner().warnings);
            Ok(code)
        }
    }
}

async fn list(client: &Client, format: Format) -> Result<u8, Failure> {
    let users = pages::all(async |page_token| {
        let request = v1::ListUsersRequest {
            page_size: pages::LARGEST,
            page_token,
        };
        let page = client.users().list_users(request).await?.into_inner();
        Ok((page.users, page.next_page_token))
    })
    .await?;
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &users.iter().map(to_json).collect::<Value>());
        }
        Format::Table => output::table(
            ["EMAIL", "SIGN-IN", "PROJECTS…"],
            users.iter().map(row).collect(),
        ),
    }
    Ok(exit::DONE)
}

fn row(user: &v1::User) -> [String; 3] {
    let methods = [
        user.has_password.then_some("password"),
        user.totp.then_some("TOTP"),
        user.sso.then_some("SSO"),
    ];
    let methods: Vec<_> = methods.into_iter().flatten().collect();
    let project = |it: &v1::Membership| format!("{} ({})", it.project, role(it.role()));
    let projects: Vec<_> = user.projects.iter().map(project).collect();
    [user.email.clone(), methods.join(", "), projects.join(", ")]
}

fn to_json(user: &v1::User) -> Value {
    let project = |it: &v1::Membership| json!({ "project": it.project, "role": role(it.role()) });
    json!({
        "email": user.email,
        "projects": user.projects.iter().map(project).collect::<Value>(),
        "has_password": user.has_password,
        "totp": user.totp,
        "sso": user.sso,
        "email_verified": user.email_verified,
        "created_at": format::time_json(user.create_time.as_ref()),
    })
}

//! `vigilmon member`: manages a project's members and invitations.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use vigilmon_common::account::Email;
use vigilmon_proto::v1;

use super::done;
use super::token::{Role, role};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::output::{self, Format};
use crate::{format, pages};

#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    /// Invite an email address to the project and print the invitation link
    ///
    /// The link is valid for 7 days, and is also emailed if an SMTP server is configured. For admins
    /// of an untrusted project, it is only emailed. Inviting the address again replaces the link.
    #[command(after_help = "Examples:\n  \
        vigilmon member invite dev@example.com --role editor\n  \
        vigilmon --project acme member invite owner@example.com --role admin")]
    Invite(RoleArgs),
    /// List members and pending invitations
    List,
    /// Change the role of a member or a pending invitation
    Set(RoleArgs),
    /// Remove a member or cancel an invitation
    Remove(Address),
}

#[derive(Args, Debug)]
pub(crate) struct RoleArgs {
    /// Email address
    email: String,
    /// Role in the project: admin (full access), editor (manage monitoring and alerting) or viewer
    /// (read-only)
    #[arg(
        long,
        value_enum,
        ignore_case = true,
        hide_possible_values = true,
        value_name = "admin|editor|viewer"
    )]
    role: Role,
}

#[derive(Args, Debug)]
pub(crate) struct Address {
    /// Email address
    pub(super) email: String,
}

/// Runs the command, and returns the exit code.
pub(crate) async fn run(
    command: &MemberCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let result = execute(command, client, format).await;
    result.map_err(|failure| failure.rename_field("email", "email"))
}

async fn execute(command: &MemberCommand, client: &Client, format: Format) -> Result<u8, Failure> {
    match command {
        MemberCommand::Invite(args) => invite(args, client, format).await,
        MemberCommand::List => list(client, format).await,
        MemberCommand::Set(args) => {
            let request = v1::UpdateMemberRequest {
                project: client.project.clone(),
                email: args.email.clone(),
                role: v1::Role::from(args.role).into(),
            };
            let member = client.members().update_member(request).await?.into_inner();
            let (email, granted) = (&member.email, role(member.role()));
            let text = match member.state() {
                v1::MemberState::Invited => {
                    format!("the invitation for {email} now grants the {granted} role")
                }
                _ => format!("{email} now has the {granted} role"),
            };
            let code = done(format, &text, &to_json(&member));
            warn(&member.warnings);
            Ok(code)
        }
        MemberCommand::Remove(Address { email }) => {
            let request = v1::DeleteMemberRequest {
                project: client.project.clone(),
                email: email.clone(),
            };
            let response = client.members().delete_member(request).await?;
            let code = removed(email, format);
            warn(&response.into_inner().warnings);
            Ok(code)
        }
    }
}

async fn invite(args: &RoleArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let request = v1::CreateInvitationRequest {
        project: client.project.clone(),
        email: args.email.clone(),
        role: v1::Role::from(args.role).into(),
    };
    let invitation = client.members().create_invitation(request).await?;
    let invitation = invitation.into_inner();
    let email = &invitation.email;
    let value = json!({ "email": email, "role": role(invitation.role()), "url": invitation.url, "emailed": invitation.emailed });
    let invited = format!("invited {email}");
    done(format, invitation.url.as_ref().unwrap_or(&invited), &value);
    if format == Format::Table {
        output::note(&match (invitation.emailed, &invitation.url) {
            (true, _) => format!("the link is valid for 7 days and is being emailed to {email}"),
            (false, Some(_)) => format!("the link is valid for 7 days; send it to {email}"),
            (false, None) => format!(
                "the email to {email} could not be sent; check the address, or ask an operator to check the SMTP server"
            ),
        });
    }
    Ok(exit::DONE)
}

pub(super) fn warn(warnings: &[String]) {
    for warning in warnings {
        output::note(&format!("warning: {warning}"));
    }
}

async fn all(client: &Client) -> Result<Vec<v1::Member>, Failure> {
    pages::all(async |page_token| {
        let request = v1::ListMembersRequest {
            project: client.project.clone(),
            page_size: pages::LARGEST,
            page_token,
        };
        let page = client.members().list_members(request).await?.into_inner();
        Ok((page.members, page.next_page_token))
    })
    .await
}

async fn list(client: &Client, format: Format) -> Result<u8, Failure> {
    let members = all(client).await?;
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &members.iter().map(to_json).collect::<Value>());
        }
        Format::Table => {
            let row = |it: &v1::Member| [it.email.clone(), role(it.role()), state(it)];
            output::table(
                ["EMAIL", "ROLE", "STATE"],
                members.iter().map(row).collect(),
            );
        }
    }
    Ok(exit::DONE)
}

/// Reports the removal of a member, a user or a subscriber.
pub(super) fn removed(email: &str, format: Format) -> u8 {
    // The stored form, as lists print it.
    let email = Email::parse(email).map_or_else(|_| email.to_owned(), |email| email.to_string());
    let value = json!({ "email": email, "removed": true });
    done(format, &format!("removed {email}"), &value)
}

fn state(member: &v1::Member) -> String {
    format::word(member.state().as_str_name(), "MEMBER_STATE_")
}

fn to_json(member: &v1::Member) -> Value {
    json!({ "email": member.email, "role": role(member.role()), "state": state(member) })
}

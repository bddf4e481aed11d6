//! The members of a project. No response reveals whether an address has an account.

use vigilmon_common::account::{Email, Member, MemberRole, link_url};
use vigilmon_common::problem::Problems;
use vigilmon_engine::engine::NewInvitation;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

pub use super::created_access::revocation_preview;
use super::created_access::{CreatedAccess, Loss};
use super::{Admin, Result, error, page};

pub async fn invite(ctx: &Admin, request: v1::CreateInvitationRequest) -> Result<v1::Invitation> {
    let (email, role) = email_and_role(&request.email, request.role())?;
    let (project, mailer) = (ctx.project_settings(), ctx.mailer());
    // An untrusted project may email its members, so they must prove that the address is theirs.
    let shows_link = project.trusted || ctx.is_operator();
    if !shows_link && mailer.is_none() {
        return Err(error::rejected(
            "this project's invitations are sent only by email, and no SMTP server is configured",
            "ask an operator to invite the member or to configure SMTP",
        ));
    }
    let invitation = NewInvitation {
        email: email.clone(),
        role,
        verifies_email: !shows_link || ctx.is_operator(),
        emailed: mailer.is_some(),
    };
    let (secret, expires_at) = ctx.invite_member(invitation).await?;
    Ok(v1::Invitation {
        email: email.to_string(),
        role: role_to_wire(role),
        url: shows_link.then(|| link_url(ctx.public_url(), &secret)),
        expire_time: Some(timestamp(expires_at)),
        emailed: match mailer {
            Some(it) => it.send_invitation(email, &project.name, role, secret).await,
            None => false,
        },
    })
}

pub(crate) async fn validate_invite(_: &Admin, request: v1::CreateInvitationRequest) -> Result<()> {
    email_and_role(&request.email, request.role()).map(drop)
}

pub async fn list(ctx: &Admin, request: v1::ListMembersRequest) -> Result<v1::ListMembersResponse> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let members = ctx.members_after(page.after(), page.limit());
    let (members, next_page_token) = page.fill(members.iter().map(to_wire), |it| &it.email);
    Ok(v1::ListMembersResponse {
        members,
        next_page_token,
    })
}

pub async fn update(ctx: &Admin, request: v1::UpdateMemberRequest) -> Result<v1::Member> {
    let (email, role) = email_and_role(&request.email, request.role())?;
    // Roles are ordered from the most privileged one.
    let created = match ctx.member_role(&email) {
        Some(old) if old < role => CreatedAccess::find(ctx, &email, Loss::Role).await,
        _ => CreatedAccess::default(),
    };
    let changed = ctx.set_member_role(email.clone(), role, ctx.is_operator(), created.revocable());
    let (member, revoked) = changed.await?;
    Ok(v1::Member {
        warnings: created.warnings(&email, &revoked),
        ..to_wire(&member)
    })
}

/// Describes each API token that [`update`] would revoke.
#[must_use]
pub fn revoked_by_update(ctx: &Admin, request: &v1::UpdateMemberRequest) -> Vec<String> {
    let parsed = email_and_role(&request.email, request.role());
    parsed.map_or_default(|(email, role)| revocation_preview(ctx)(&email, Some(role)))
}

pub(crate) async fn validate_update(_: &Admin, request: v1::UpdateMemberRequest) -> Result<()> {
    email_and_role(&request.email, request.role()).map(drop)
}

pub async fn delete(
    ctx: &Admin,
    request: v1::DeleteMemberRequest,
) -> Result<v1::DeleteMemberResponse> {
    let email = email(&request.email)?;
    let mut warnings = ctx.removal_warnings(&email);
    let created = CreatedAccess::find(ctx, &email, Loss::Role).await;
    let revoked = ctx
        .remove_member(email.clone(), ctx.is_operator(), created.revocable())
        .await?;
    warnings.extend(created.warnings(&email, &revoked));
    Ok(v1::DeleteMemberResponse { warnings })
}

pub(super) fn email(text: &str) -> Result<Email, Problems> {
    Email::parse(text).map_err(|invalid| {
        let mut problems = Problems::none();
        problems.add("email", "is not a valid email address", invalid.to_string());
        problems
    })
}

fn email_and_role(text: &str, role: v1::Role) -> Result<(Email, MemberRole)> {
    let role = match role {
        v1::Role::Admin => Some(MemberRole::Admin),
        v1::Role::Editor => Some(MemberRole::Editor),
        v1::Role::Viewer => Some(MemberRole::Viewer),
        v1::Role::Unspecified => None,
    };
    let mut problems = match (email(text), role) {
        (Ok(email), Some(role)) => return Ok((email, role)),
        (email, _) => email.err().unwrap_or_else(Problems::none),
    };
    if role.is_none() {
        problems.add("role", "must be set", "use admin, editor or viewer");
    }
    Err(problems.into())
}

pub(super) fn role_to_wire(role: MemberRole) -> i32 {
    let role = match role {
        MemberRole::Admin => v1::Role::Admin,
        MemberRole::Editor => v1::Role::Editor,
        MemberRole::Viewer => v1::Role::Viewer,
    };
    role.into()
}

fn to_wire(member: &Member) -> v1::Member {
    let state = match member.is_active() {
        true => v1::MemberState::Active,
        false => v1::MemberState::Invited,
    };
    v1::Member {
        warnings: Vec::new(),
        email: member.email.to_string(),
        role: role_to_wire(member.role),
        state: state.into(),
    }
}

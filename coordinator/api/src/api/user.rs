//! The accounts of the installation, for operators.

use vigilmon_common::account::{Account, LINK_LIFETIME, link_url};
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use super::created_access::{CreatedAccess, Loss};
use super::member::{email, role_to_wire};
use super::{Operator, Result, page};

pub(crate) async fn list(
    ctx: &Operator,
    request: v1::ListUsersRequest,
) -> Result<v1::ListUsersResponse> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let accounts = ctx.accounts_after(page.after(), page.limit());
    let users = accounts.iter().map(|account| to_wire(ctx, account));
    let (users, next_page_token) = page.fill(users, |it| &it.email);
    Ok(v1::ListUsersResponse {
        users,
        next_page_token,
    })
}

pub(crate) async fn reset(
    ctx: &Operator,
    request: v1::ResetUserRequest,
) -> Result<v1::ResetUserResponse> {
    let (secret, created_at) = ctx.reset_account(email(&request.email)?).await?;
    Ok(v1::ResetUserResponse {
        url: link_url(ctx.public_url(), &secret),
        expire_time: Some(timestamp(created_at + LINK_LIFETIME)),
    })
}

pub(crate) async fn delete(
    ctx: &Operator,
    request: v1::DeleteUserRequest,
) -> Result<v1::DeleteUserResponse> {
    let email = email(&request.email)?;
    let mut warnings = ctx.account_removal_warnings(&email);
    let created = CreatedAccess::find(ctx, &email, Loss::Account).await;
    let revoked = ctx
        .remove_account(email.clone(), created.revocable())
        .await?;
    warnings.extend(created.warnings(&email, &revoked));
    Ok(v1::DeleteUserResponse { warnings })
}

fn to_wire(ctx: &Operator, account: &Account) -> v1::User {
    let memberships = ctx.memberships(&account.email).into_iter();
    let projects = memberships.map(|(project, role)| v1::Membership {
        project: project.name.to_string(),
        role: role_to_wire(role),
    });
    v1::User {
        email: account.email.to_string(),
        projects: projects.collect(),
        has_password: account.password_hash.is_some(),
        totp: account.totp.is_some(),
        sso: account.identity.is_some(),
        email_verified: account.email_verified,
        create_time: Some(timestamp(account.created_at)),
    }
}

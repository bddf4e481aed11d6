//! Changes the signed-in user's password.

use axum::Form;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use serde::Deserialize;
use vigilmon_api::api::access::account::{Rejections, SignedIn};

use super::form::{AccountForm, Input, Link, message};
use crate::pages::{Pages, see_other};

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    password: String,
    new: String,
}

pub(super) async fn page(State(pages): State<Pages>, user: SignedIn) -> Response {
    form(&pages, &user, Rejections::default())
}

pub(super) async fn submit(
    State(pages): State<Pages>,
    user: SignedIn,
    Form(Fields { password, new }): Form<Fields>,
) -> Response {
    match pages.accounts.change_password(&user, &password, &new).await {
        Ok(()) => see_other("/account?changed=password"),
        Err(rejections) => form(&pages, &user, rejections),
    }
}

fn form(pages: &Pages, user: &SignedIn, rejections: Rejections) -> Response {
    if user.account.password_hash.is_none() {
        return no_password(pages, user, &rejections);
    }
    let text = "Enter your current password and a new one. Your other sessions will end.";
    let inputs = [Input::CurrentPassword, Input::NewPassword("new")];
    AccountForm::new(
        pages,
        "/account/password",
        &inputs,
        "Change password",
        rejections,
    )
    .username(user.account.email.as_str())
    .page(
        "Change password",
        text,
        &[Link::new("/account", "Back to account")],
    )
}

/// Replaces a form that requires the current password, for an account that has none.
pub(super) fn no_password(pages: &Pages, user: &SignedIn, rejections: &Rejections) -> Response {
    let mut links = vec![Link::new("/account", "Back to account")];
    let remedy = if pages.accounts.offers_reset(&user.account, pages.has_sso()) {
        links.push(Link::new("/account/forgot", "Request a reset link"));
        "request a password reset link"
    } else {
        "ask an operator for a link from `vigilmon user reset`"
    };
    let text = format!(
        "You sign in with single sign-on, so your identity provider manages your password and \
         two-factor authentication. To also sign in with a password, {remedy}."
    );
    let mut response = message(pages, "This account has no password", &text, &links);
    if !rejections.as_slice().is_empty() {
        *response.status_mut() = StatusCode::UNPROCESSABLE_ENTITY;
    }
    response
}

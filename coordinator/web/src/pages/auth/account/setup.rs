//! Creates the installation's first account, which is an operator. The visitor is either signed in
//! with an operator's token, or has the setup code (see `first_run`).

use axum::Form;
use axum::extract::{ConnectInfo, FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use vigilmon_api::api::access::account::Rejections;
use vigilmon_api::api::{Operator, Viewer};

use super::first_run::{self, Fields};
use super::form::{AccountForm, Input, Link};
use crate::hosts::Peer;
use crate::pages::auth::{guard, sign_in};
use crate::pages::{Pages, error_page};

/// A visitor of an installation that has no account yet. `None` is one who needs the setup code.
pub(super) struct FirstOperator(Option<Operator>);

impl FromRequestParts<Pages> for FirstOperator {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, pages: &Pages) -> Result<Self, Response> {
        if pages.accounts.has_accounts() {
            return Err(already_set_up());
        }
        if pages.gateway.offers_setup() && guard::user(pages, &parts.headers).is_none() {
            return Ok(Self(None));
        }
        let viewer = Viewer::from_request_parts(parts, pages).await?;
        let operator = Operator::try_from(&viewer).map_err(|_| {
            let text = "Only an operator can create the first account.";
            let hint = "Sign in with an admin token of the `default` project, or with a link from \
                        `vigilmon sign-in`.";
            error_page(StatusCode::FORBIDDEN, "Permission denied", text, hint)
        })?;
        Ok(Self(Some(operator)))
    }
}

pub(super) async fn page(
    State(pages): State<Pages>,
    FirstOperator(operator): FirstOperator,
    headers: HeaderMap,
) -> Response {
    match (operator, pages.gateway.server_settings()) {
        (None, Some(settings)) => first_run::page(&pages, settings, &headers),
        _ => form(&pages, "", Rejections::default()),
    }
}

pub(super) async fn submit(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    FirstOperator(operator): FirstOperator,
    headers: HeaderMap,
    Form(fields): Form<Fields>,
) -> Response {
    let Some(operator) = operator else {
        return match pages.gateway.server_settings() {
            Some(settings) => first_run::submit(&pages, settings, peer, &headers, fields).await,
            None => already_set_up(),
        };
    };
    let Fields {
        email, password, ..
    } = fields;
    match pages.accounts.set_up(&operator, &email, &password).await {
        Ok(secret) => sign_in::signed_in(&pages, &headers, &secret, "/"),
        Err(rejections) => form(&pages, &email, rejections),
    }
}

fn already_set_up() -> Response {
    let text = "The first account has already been created.";
    let hint = "To get an account, ask an admin of your project for an invitation. An operator \
                can run `vigilmon member invite EMAIL --role admin`.";
    error_page(StatusCode::NOT_FOUND, "Setup is complete", text, hint)
}

fn form(pages: &Pages, email: &str, rejections: Rejections) -> Response {
    let text = "This account will be an operator, with full access to every project. You can then \
                invite other users. API tokens and sign-in links keep working.";
    let inputs = [Input::Email(email), Input::NewPassword("password")];
    AccountForm::new(
        pages,
        "/account/setup",
        &inputs,
        "Create account",
        rejections,
    )
    .page(
        "Create the first account",
        text,
        &[Link::new("/", "Back to overview")],
    )
}

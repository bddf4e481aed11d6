//! Creates the installation's first account, which is an operator.

use axum::Form;
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::Deserialize;
use vigilmon_api::api::access::account::Rejections;
use vigilmon_api::api::{Operator, Viewer};

use super::form::{AccountForm, Input, Link};
use crate::pages::auth::sign_in;
use crate::pages::{Pages, error_page};

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    email: String,
    password: String,
}

/// An operator of an installation that has no account yet.
pub(super) struct FirstOperator(Operator);

impl FromRequestParts<Pages> for FirstOperator {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, pages: &Pages) -> Result<Self, Response> {
        if pages.accounts.has_accounts() {
            let text = "The first account has already been created.";
            let hint = "To get an account, ask an admin of your project for an invitation. An \
                        operator can run `vigilmon member invite EMAIL --role admin`.";
            return Err(error_page(
                StatusCode::NOT_FOUND,
                "Setup is complete",
                text,
                hint,
            ));
        }
        let viewer = Viewer::from_request_parts(parts, pages).await?;
        Operator::try_from(&viewer).map(Self).map_err(|_| {
            let text = "Only an operator can create the first account.";
            let hint = "Sign in with an admin token of the `default` project, or with a link from \
                        `vigilmon sign-in`.";
            error_page(StatusCode::FORBIDDEN, "Permission denied", text, hint)
        })
    }
}

pub(super) async fn page(State(pages): State<Pages>, _: FirstOperator) -> Response {
    form(&pages, "", Rejections::default())
}

pub(super) async fn submit(
    State(pages): State<Pages>,
    FirstOperator(operator): FirstOperator,
    headers: HeaderMap,
    Form(Fields { email, password }): Form<Fields>,
) -> Response {
    match pages.accounts.set_up(&operator, &email, &password).await {
        Ok(secret) => sign_in::signed_in(&pages, &headers, &secret, "/"),
        Err(rejections) => form(&pages, &email, rejections),
    }
}

fn form(pages: &Pages, email: &str, rejections: Rejections) -> Response {
    let text = "This account will be an operator, with full access to every project. You can then \
                invite other users. API tokens and sign-in links keep working.";
    let inputs = [Input::Email(email), Input::NewPassword("password")];
    AccountForm::new(
        &pages.base,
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

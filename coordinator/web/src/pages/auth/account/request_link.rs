//! Sign-up and password reset: the forms that request a link by email. The response is the same for
//! every valid address.

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Form};
use serde::Deserialize;
use vigilmon_api::api::access::account::{LinkRequest, Rejections};

use super::form::{AccountForm, Input, Link, message};
use crate::pages::{Pages, error_page};
use crate::response::CloseWhenBusy;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    email: String,
}

struct LinkPage {
    request: LinkRequest,
    path: &'static str,
    title: &'static str,
    text: &'static str,
    submit: &'static str,
    sent: &'static str,
    disabled: &'static str,
    alternative: &'static str,
}

const SIGN_UP: LinkPage = LinkPage {
    request: LinkRequest::SignUp,
    path: "/account/sign-up",
    title: "Sign up",
    text: "Enter your email address. You will receive a link to choose a password and create a project.",
    submit: "Sign up",
    sent: "A sign-up link is being sent, unless this address already has an account.",
    disabled: "Sign-up is disabled on this installation.",
    alternative: "To get an account, ask an admin of your project for an invitation.",
};

const FORGOT: LinkPage = LinkPage {
    request: LinkRequest::PasswordReset,
    path: "/account/forgot",
    title: "Reset your password",
    text: "Enter the email address of your account. You will receive a link to choose a new password.",
    submit: "Send reset link",
    sent: "If this address has an account, a password reset link is being sent.",
    disabled: "Password reset by email requires an SMTP server, and this installation has none.",
    alternative: "Ask an operator for a link from `vigilmon user reset EMAIL`.",
};

pub(super) async fn sign_up(State(pages): State<Pages>) -> Response {
    SIGN_UP.form(&pages, "", Rejections::default())
}

pub(super) async fn send_sign_up(State(pages): State<Pages>, Form(form): Form<Fields>) -> Response {
    SIGN_UP.send(&pages, &form.email)
}

pub(super) async fn forgot(State(pages): State<Pages>) -> Response {
    FORGOT.form(&pages, "", Rejections::default())
}

pub(super) async fn send_reset(State(pages): State<Pages>, Form(form): Form<Fields>) -> Response {
    FORGOT.send(&pages, &form.email)
}

impl LinkPage {
    fn form(&self, pages: &Pages, email: &str, rejections: Rejections) -> Response {
        if !pages.accounts.offers(self.request) {
            return self.not_found();
        }
        let back = Link::new("/sign-in", "Back to sign-in");
        AccountForm::new(
            pages,
            self.path,
            &[Input::Email(email)],
            self.submit,
            rejections,
        )
        .page(self.title, self.text, &[back])
    }

    fn send(&self, pages: &Pages, email: &str) -> Response {
        if !pages.accounts.offers(self.request) {
            return self.not_found();
        }
        let has_sso = pages.has_sso();
        if let Err(rejections) = pages.accounts.request_link(self.request, email, has_sso) {
            return self.form(pages, email, rejections);
        }
        let exception = match self.request {
            LinkRequest::PasswordReset if has_sso => {
                " Accounts that use only single sign-on receive no link. To recover one, ask an \
                 operator."
            }
            _ => "",
        };
        let text = format!(
            "{} The link is valid for one hour. An address receives at most one such email per \
             hour, so check your spam folder if it does not arrive.{exception}",
            self.sent
        );
        let back = Link::new("/sign-in", "Back to sign-in");
        let page = message(pages, "Check your email", &text, &[back]);
        (Extension(CloseWhenBusy), page).into_response()
    }

    fn not_found(&self) -> Response {
        error_page(
            StatusCode::NOT_FOUND,
            "Not found",
            self.disabled,
            self.alternative,
        )
    }
}

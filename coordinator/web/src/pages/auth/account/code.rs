//! The second step of a sign-in: the TOTP code. A cookie holds the proof of the first step.

use std::time::Duration;

use axum::http::HeaderMap;
use axum::response::Response;
use vigilmon_api::api::access::account::{CHALLENGE_LIFETIME, NextStep, Rejection, Rejections};

use super::form::{AccountForm, Input, Link};
use crate::pages::Pages;
use crate::pages::auth::guard::sign_in_path;
use crate::pages::auth::{cookie, sign_in};

const COOKIE: &str = "_challenge";

/// Signs the user in, or asks for the code.
pub(crate) fn proceed(pages: &Pages, headers: &HeaderMap, step: NextStep, to: &str) -> Response {
    match step {
        NextStep::Session(secret) => sign_in::signed_in(pages, headers, &secret, to),
        NextStep::Code(challenge) => {
            let page = form(pages, to, Rejections::default());
            cookie::set(page, pages, headers, COOKIE, &challenge, CHALLENGE_LIFETIME)
        }
    }
}

pub(crate) async fn submit(pages: &Pages, headers: &HeaderMap, code: &str, to: &str) -> Response {
    // Browsers send the cookie with the most specific path first.
    let challenge = cookie::get(pages, headers, COOKIE).next();
    let entered = pages
        .accounts
        .enter_code(challenge.unwrap_or_default(), code);
    match entered.await {
        Ok(secret) => {
            let response = sign_in::signed_in(pages, headers, &secret, to);
            cookie::set(response, pages, headers, COOKIE, "", Duration::ZERO)
        }
        Err(rejections) => match rejections.as_slice() {
            [Rejection::ChallengeExpired] => sign_in::form(pages, to, "", rejections, ""),
            _ => form(pages, to, rejections),
        },
    }
}

fn form(pages: &Pages, to: &str, rejections: Rejections) -> Response {
    let text = "Enter the 6-digit code from your authenticator app. If you have lost access to it, \
                ask the operator of this installation to reset your account.";
    let back = Link::new(&sign_in_path(to), "Back to sign-in");
    AccountForm::new(pages, "/sign-in", &[Input::Code], "Sign in", rejections)
        .hidden("to", to)
        .page("Two-factor authentication", text, &[back])
}

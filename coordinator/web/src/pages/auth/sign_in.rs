//! Signing in with a password, a token or a single-use link, and signing out.
//!
//! Opening a link only shows a button, which the page's script presses. Otherwise, link scanners in
//! email and chat would consume it. Any tenant can create a link, so the script does not replace an
//! existing session with one for a project other than `default`.

use std::net::IpAddr;
use std::time::Duration;

use askama::Template;
use axum::Form;
use axum::extract::{ConnectInfo, Path, Query, State};
use axum::http::header::RETRY_AFTER;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use vigilmon_api::api::access::account::{LinkRequest, Rejection, Rejections};
use vigilmon_api::api::access::session::TokenRejected;
use vigilmon_api::markdown::Markdown;
use vigilmon_common::public_url::BasePath;
use vigilmon_common::web_session::{LinkRejection, SESSION_FOR};

use super::account::form::{AccountForm, Input, Link, render};
use super::account::{self, code};
use super::cookie;
use super::guard::{cookies, safe_redirect_path, sign_in_path, user};
use crate::hosts::Peer;
use crate::pages::{Pages, error_page, see_other};

const NEW_LINK_HINT: &str =
    "Run `vigilmon sign-in` to get a new link, or sign in with an API token.";

/// The redirect target after sign-in.
#[derive(Deserialize)]
pub(crate) struct ReturnTo {
    #[serde(default)]
    to: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Fields {
    token: String,
    email: String,
    password: String,
    code: Option<String>,
    to: String,
}

#[derive(Template)]
#[template(path = "pages/auth/sign_in.html")]
struct TokenPage<'a> {
    base: &'a BasePath,
    footer: Markdown,
    to: &'a str,
    problem: &'a str,
}

#[derive(Template)]
#[template(path = "pages/auth/account/sign_in.html")]
struct AccountPage<'a> {
    base: &'a BasePath,
    footer: Markdown,
    to: &'a str,
    problem: &'a str,
    form: &'a AccountForm<'a>,
    /// `None` without single sign-on.
    sso_query: Option<String>,
    offers_sign_up: bool,
    offers_reset: bool,
}

#[derive(Template)]
#[template(path = "pages/auth/enter.html")]
struct EnterPage<'a> {
    base: &'a BasePath,
    to: &'a str,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    Query(back): Query<ReturnTo>,
    headers: HeaderMap,
) -> Response {
    let to = safe_redirect_path(&back.to);
    if has_session(&pages, &headers) {
        return see_other(to);
    }
    form(&pages, to, "", Rejections::default(), "")
}

/// Handles the token form, the password form and the code form.
pub(crate) async fn submit(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    headers: HeaderMap,
    Form(fields): Form<Fields>,
) -> Response {
    let to = safe_redirect_path(&fields.to);
    if !fields.token.is_empty() || !offers_accounts(&pages) {
        return by_token(&pages, peer, &headers, &fields.token, to);
    }
    if let Some(code) = fields.code.as_ref().filter(|_| fields.password.is_empty()) {
        return code::submit(&pages, &headers, code, to).await;
    }
    match pages
        .accounts
        .sign_in(&fields.email, &fields.password)
        .await
    {
        Ok(step) => code::proceed(&pages, &headers, step, to),
        Err(rejections) => {
            // The address is not logged, because users sometimes type their password into it.
            if matches!(rejections.as_slice(), [Rejection::WrongCredentials]) {
                tracing::info!(%peer, "sign-in rejected: wrong email address or password");
            }
            form(&pages, to, &fields.email, rejections, "")
        }
    }
}

fn by_token(pages: &Pages, peer: IpAddr, headers: &HeaderMap, token: &str, to: &str) -> Response {
    let rejected = |problem| {
        let page = form(pages, to, "", Rejections::default(), problem);
        (StatusCode::UNPROCESSABLE_ENTITY, page).into_response()
    };
    match pages.sessions.sign_in(token.trim()) {
        Ok((token, secret)) => {
            tracing::info!(%peer, %token, "signed in with a token");
            signed_in(pages, headers, &secret, to)
        }
        Err(TokenRejected::Unknown) => not_signed_in(pages, peer, || {
            tracing::info!(%peer, "sign-in rejected: unknown token");
            rejected("This token is unknown, expired or revoked.")
        }),
        Err(TokenRejected::IngestOnly) => {
            rejected("This token can only send heartbeat pings. It cannot be used to sign in.")
        }
    }
}

/// Shows the sign-in button for a valid link, without consuming the link.
pub(crate) async fn link(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    Path(link): Path<String>,
    Query(back): Query<ReturnTo>,
    headers: HeaderMap,
) -> Response {
    if let Err(why) = pages.sessions.check_link(&link) {
        return not_signed_in(&pages, peer, || bad_link(why));
    }
    let to = safe_redirect_path(&back.to);
    let base = &pages.base;
    let project = pages.sessions.link_project(&link);
    let Some(project) = project.filter(|it| !it.id.is_default() && has_session(&pages, &headers))
    else {
        return render(&EnterPage { base, to });
    };
    let text = format!(
        "This link replaces your current session with one for project {}. Continue only if you \
         expected the link.",
        project.name
    );
    let action = format!("/sign-in/{link}");
    AccountForm::new(&pages, &action, &[], "Sign in", Rejections::default())
        .hidden("to", to)
        .page("Sign in", &text, &[Link::new("/", "Cancel")])
}

fn has_session(pages: &Pages, headers: &HeaderMap) -> bool {
    user(pages, headers).is_some() || account::signed_in(pages, headers).is_some()
}

/// Consumes a sign-in link and starts a session.
pub(crate) async fn by_link(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    Path(link): Path<String>,
    headers: HeaderMap,
    Form(back): Form<ReturnTo>,
) -> Response {
    match pages.sessions.follow_link(&link) {
        Ok(secret) => {
            tracing::info!(%peer, "signed in with a link");
            signed_in(&pages, &headers, &secret, safe_redirect_path(&back.to))
        }
        Err(why) => not_signed_in(&pages, peer, || bad_link(why)),
    }
}

pub(crate) async fn sign_out(
    State(pages): State<Pages>,
    Query(back): Query<ReturnTo>,
    headers: HeaderMap,
) -> Response {
    let secrets: Vec<&str> = cookies(&headers, &pages.public_url).collect();
    for secret in secrets {
        pages.sessions.sign_out(secret);
        if pages.accounts.sign_out(secret).await.is_err() {
            let text = "The session could not be ended, so you are still signed in.";
            let status = StatusCode::SERVICE_UNAVAILABLE;
            return error_page(
                status,
                "Service unavailable",
                text,
                "Try again in a moment.",
            );
        }
    }
    let response = see_other(&sign_in_path(safe_redirect_path(&back.to)));
    cookie::set(
        response,
        &pages,
        &headers,
        cookie::SESSION,
        "",
        Duration::ZERO,
    )
}

/// Sets the session cookie and redirects to a local path.
pub(crate) fn signed_in(pages: &Pages, headers: &HeaderMap, secret: &str, to: &str) -> Response {
    cookie::set(
        see_other(to),
        pages,
        headers,
        cookie::SESSION,
        secret,
        SESSION_FOR,
    )
}

/// Counts a failed sign-in, and responds with the reason unless the peer is rate-limited.
fn not_signed_in(pages: &Pages, peer: IpAddr, why: impl FnOnce() -> Response) -> Response {
    match pages.sessions.count_failure(peer) {
        Ok(()) => why(),
        Err(wait) => rate_limited(wait),
    }
}

/// Whether anyone has an account or can get one. If not, the page asks only for a token.
fn offers_accounts(pages: &Pages) -> bool {
    pages.accounts.has_accounts() || pages.accounts.offers(LinkRequest::SignUp) || pages.has_sso()
}

/// The sign-in page. `rejections` belong to the password form, and `problem` to the token form.
pub(crate) fn form(
    pages: &Pages,
    to: &str,
    email: &str,
    rejections: Rejections,
    problem: &str,
) -> Response {
    let base = &pages.base;
    if !offers_accounts(pages) {
        return render(&TokenPage {
            base,
            footer: pages.footer(),
            to,
            problem,
        });
    }
    let inputs = [Input::Email(email), Input::CurrentPassword];
    let form = AccountForm::new(pages, "/sign-in", &inputs, "Sign in", rejections)
        .hidden("to", to)
        .autofocus(problem.is_empty());
    form.respond(&AccountPage {
        base,
        footer: pages.footer(),
        to,
        problem,
        form: &form,
        sso_query: pages.has_sso().then(|| return_query(to)),
        offers_sign_up: pages.accounts.offers(LinkRequest::SignUp),
        offers_reset: pages.accounts.offers(LinkRequest::PasswordReset),
    })
}

/// The query string, with its `?`, that leads back to a local path. Empty for `/`.
pub(crate) fn return_query(to: &str) -> String {
    sign_in_path(to).replacen("/sign-in", "", 1)
}

fn bad_link(why: LinkRejection) -> Response {
    let (title, text) = match why {
        LinkRejection::Used => (
            "This link has already been used",
            "A sign-in link works only once. If you did not use it, someone else is signed in. \
             Run `vigilmon token revoke` to end all sessions tied to the token.",
        ),
        LinkRejection::Expired => (
            "This link has expired",
            "A sign-in link is valid for 10 minutes.",
        ),
        LinkRejection::Unknown => (
            "This link is not valid",
            "This coordinator did not issue the link, or has restarted since issuing it.",
        ),
    };
    error_page(StatusCode::GONE, title, text, NEW_LINK_HINT)
}

fn rate_limited(wait: Duration) -> Response {
    let mut response = error_page(
        StatusCode::TOO_MANY_REQUESTS,
        "Too many attempts",
        "There were too many failed sign-in attempts from your IP address.",
        "Wait a few seconds, then try again.",
    );
    response
        .headers_mut()
        .insert(RETRY_AFTER, HeaderValue::from(wait.as_secs()));
    response
}

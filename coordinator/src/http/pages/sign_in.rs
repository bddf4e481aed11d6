//! Signing in, by a token or by a link that works once, and signing out.
//!
//! Opening a link only shows a button, which the page's script presses: programs that look at
//! links in mails and chats would use it up otherwise.

use std::net::IpAddr;
use std::time::Duration;

use askama::Template;
use axum::Form;
use axum::extract::{ConnectInfo, Path, Query, State};
use axum::http::header::RETRY_AFTER;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use serde::Deserialize;
use vigilmon_common::public_url::BasePath;
use vigilmon_common::web_session::{LinkRefused, SESSION_FOR};

use super::guard::{cookies, own_path, user};
use super::{Pages, cookie, failed, refused, see_other};
use crate::api::access::session::TokenRejected;
use crate::http::Peer;

/// How another link is made.
const ANOTHER: &str = "Run `vigilmon sign-in` to get a new link, or sign in with an API token.";

/// Where to go after the sign-in.
#[derive(Deserialize)]
pub(super) struct Back {
    #[serde(default)]
    to: String,
}

/// What the form sends.
#[derive(Deserialize)]
pub(super) struct Given {
    #[serde(default)]
    token: String,
    #[serde(default)]
    to: String,
}

#[derive(Template)]
#[template(path = "pages/sign_in.html")]
struct SignInPage<'a> {
    base: &'a BasePath,
    to: &'a str,
    problem: &'a str,
}

#[derive(Template)]
#[template(path = "pages/enter.html")]
struct EnterPage<'a> {
    base: &'a BasePath,
    to: &'a str,
}

/// The form for a token.
pub(super) async fn page(
    State(pages): State<Pages>,
    Query(back): Query<Back>,
    headers: HeaderMap,
) -> Response {
    let to = own_path(&back.to);
    if user(&pages, &headers).is_some() {
        return see_other(to);
    }
    form(&pages, StatusCode::OK, to, "")
}

/// Signs in with a token.
pub(super) async fn by_token(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    headers: HeaderMap,
    Form(given): Form<Given>,
) -> Response {
    let to = own_path(&given.to);
    let rejected = |problem| form(&pages, StatusCode::UNPROCESSABLE_ENTITY, to, problem);
    match pages.sessions.sign_in(given.token.trim()) {
        Ok((token, secret)) => {
            tracing::info!(%peer, %token, "signed in with a token");
            signed_in(&pages, &headers, &secret, to)
        }
        Err(TokenRejected::Unknown) => not_signed_in(&pages, peer, || {
            tracing::info!(%peer, "sign-in rejected: unknown token");
            rejected("This token is unknown, expired or revoked.")
        }),
        Err(TokenRejected::IngestOnly) => {
            rejected("This token can only send heartbeat pings. It cannot be used to sign in.")
        }
    }
}

/// Shows the button that follows a link, if the link is good.
pub(super) async fn link(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    Path(link): Path<String>,
    Query(back): Query<Back>,
) -> Response {
    if let Err(why) = pages.sessions.check_link(&link) {
        return not_signed_in(&pages, peer, || bad_link(why));
    }
    let to = own_path(&back.to);
    let base = &pages.base;
    match (EnterPage { base, to }).render() {
        Ok(page) => Html(page).into_response(),
        Err(_) => failed(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    }
}

/// Follows a link.
pub(super) async fn by_link(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    Path(link): Path<String>,
    headers: HeaderMap,
    Form(back): Form<Back>,
) -> Response {
    match pages.sessions.follow_link(&link) {
        Ok(secret) => {
            tracing::info!(%peer, "signed in with a link");
            signed_in(&pages, &headers, &secret, own_path(&back.to))
        }
        Err(why) => not_signed_in(&pages, peer, || bad_link(why)),
    }
}

/// Signs out.
pub(super) async fn out(State(pages): State<Pages>, headers: HeaderMap) -> Response {
    for secret in cookies(&headers, &pages.public_url) {
        pages.sessions.sign_out(secret);
    }
    let response = see_other("/sign-in");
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
pub(super) fn signed_in(pages: &Pages, headers: &HeaderMap, secret: &str, to: &str) -> Response {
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
        Err(wait) => too_often(wait),
    }
}

fn form(pages: &Pages, status: StatusCode, to: &str, problem: &str) -> Response {
    let base = &pages.base;
    match (SignInPage { base, to, problem }).render() {
        Ok(page) => (status, Html(page)).into_response(),
        Err(_) => failed(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    }
}

fn bad_link(why: LinkRefused) -> Response {
    let (title, text) = match why {
        LinkRefused::Used => (
            "This link has already been used",
            "A sign-in link works only once. If you did not use it, someone else is signed in. \
             Run `vigilmon token revoke` to end all sessions tied to the token.",
        ),
        LinkRefused::Expired => (
            "This link has expired",
            "A sign-in link is valid for 10 minutes.",
        ),
        LinkRefused::Unknown => (
            "This link is not valid",
            "This coordinator did not issue the link, or has restarted since issuing it.",
        ),
    };
    refused(StatusCode::GONE, title, text, ANOTHER)
}

fn too_often(wait: Duration) -> Response {
    let mut response = refused(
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

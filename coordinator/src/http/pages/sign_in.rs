//! Signing in, by a token or by a link that works once, and signing out.
//!
//! Opening a link only shows a button, which the page's script presses: programs that look at
//! links in mails and chats would use it up otherwise.

use std::net::IpAddr;

use askama::Template;
use axum::Form;
use axum::extract::{ConnectInfo, Path, Query, State};
use axum::http::header::{RETRY_AFTER, SET_COOKIE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use serde::Deserialize;
use vigilmon_common::public_url::BasePath;
use vigilmon_common::time::Time;
use vigilmon_common::web_session::{LinkRefused, SESSION_FOR};

use super::guard::{cookie_name, cookies, is_cookie_secure, own_path, user};
use super::{Pages, failed, refused, see_other};
use crate::http::{Peer, Site};
use crate::store::Role;
use crate::web_sessions::Permissions;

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
    let site = &pages.site;
    let now = site.engine.clock().now();
    let to = own_path(&given.to);
    let Some(token) = site.engine.api_token(given.token.trim()) else {
        return not_signed_in(site, peer, now, || {
            tracing::info!(%peer, "sign-in rejected: unknown token");
            let problem = "This token is unknown, expired or revoked.";
            form(&pages, StatusCode::UNPROCESSABLE_ENTITY, to, problem)
        });
    };
    if token.role == Role::Ingest {
        let problem = "This token can only send heartbeat pings. It cannot be used to sign in.";
        return form(&pages, StatusCode::UNPROCESSABLE_ENTITY, to, problem);
    }
    let secret = site
        .web_sessions
        .begin(Permissions::of(&token, token.role), now);
    tracing::info!(%peer, token = %token.id, "signed in with a token");
    signed_in(&pages, &headers, &secret, to)
}

/// Shows the button that follows a link, if the link is good.
pub(super) async fn link(
    State(pages): State<Pages>,
    ConnectInfo(Peer(peer)): ConnectInfo<Peer>,
    Path(link): Path<String>,
    Query(back): Query<Back>,
) -> Response {
    let site = &pages.site;
    let now = site.engine.clock().now();
    if let Err(why) = site.web_sessions.look(&link, now) {
        return not_signed_in(site, peer, now, || bad_link(why));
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
    let site = &pages.site;
    let now = site.engine.clock().now();
    match site.web_sessions.follow(&link, now) {
        Ok(secret) => {
            tracing::info!(%peer, "signed in with a link");
            signed_in(&pages, &headers, &secret, own_path(&back.to))
        }
        Err(why) => not_signed_in(site, peer, now, || bad_link(why)),
    }
}

/// Signs out.
pub(super) async fn out(State(pages): State<Pages>, headers: HeaderMap) -> Response {
    let site = &pages.site;
    for secret in cookies(&headers, &site.public_url) {
        site.web_sessions.end(secret);
    }
    with_cookie(see_other("/sign-in"), &pages, &headers, "", 0)
}

fn signed_in(pages: &Pages, headers: &HeaderMap, secret: &str, to: &str) -> Response {
    with_cookie(see_other(to), pages, headers, secret, SESSION_FOR.as_secs())
}

/// Counts a sign-in that failed, and answers why; who failed too often is only told to wait.
fn not_signed_in(site: &Site, peer: IpAddr, now: Time, why: impl FnOnce() -> Response) -> Response {
    match site.web_sessions.may_try(peer, now) {
        Err(wait) => too_often(wait),
        Ok(()) => {
            site.web_sessions.failed(peer, now);
            why()
        }
    }
}

fn with_cookie(
    mut response: Response,
    pages: &Pages,
    headers: &HeaderMap,
    secret: &str,
    seconds: u64,
) -> Response {
    let public_url = &pages.site.public_url;
    let name = cookie_name(public_url);
    // Lax: a link in a message must find the session.
    let path = pages.base.link("/");
    let mut line =
        format!("{name}={secret}; Path={path}; HttpOnly; SameSite=Lax; Max-Age={seconds}");
    if is_cookie_secure(headers, public_url) {
        line.push_str("; Secure");
    }
    if let Ok(line) = HeaderValue::from_str(&line) {
        response.headers_mut().insert(SET_COOKIE, line);
    }
    response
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

fn too_often(wait: std::time::Duration) -> Response {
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

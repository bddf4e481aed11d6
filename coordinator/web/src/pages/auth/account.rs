//! The pages under `/account`. They belong to no project, so they have no navigation bar.

use askama::Template;
use axum::Router;
use axum::extract::{FromRequestParts, Query, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Response;
use axum::routing::get;
use serde::Deserialize;
use vigilmon_api::api::access::account::SignedIn;
use vigilmon_api::markdown::Markdown;
use vigilmon_common::account::MemberRole;
use vigilmon_common::public_url::BasePath;

use self::form::{Link, render};
use super::guard::{cookies, sign_in_path, user};
use crate::erased::erase;
use crate::pages::{Pages, error_page, see_other};

pub(crate) mod code;
mod first_run;
pub(crate) mod form;
mod join;
mod password;
mod request_link;
mod setup;
mod totp;

pub(crate) fn routes() -> Router<Pages> {
    use request_link::{forgot, send_reset, send_sign_up, sign_up};
    Router::new()
        .route("/account", get(erase(overview)))
        .route(
            "/account/setup",
            get(erase(setup::page)).post(erase(setup::submit)),
        )
        .route(
            "/account/join/{link}",
            get(erase(join::page)).post(erase(join::submit)),
        )
        .route(
            "/account/sign-up",
            get(erase(sign_up)).post(erase(send_sign_up)),
        )
        .route(
            "/account/forgot",
            get(erase(forgot)).post(erase(send_reset)),
        )
        .route(
            "/account/password",
            get(erase(password::page)).post(erase(password::submit)),
        )
        .route(
            "/account/totp",
            get(erase(totp::page)).post(erase(totp::submit)),
        )
}

/// The account session of a request.
pub(crate) fn signed_in(pages: &Pages, headers: &HeaderMap) -> Option<SignedIn> {
    cookies(headers, &pages.public_url).find_map(|secret| pages.accounts.session(secret))
}

impl FromRequestParts<Pages> for SignedIn {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, pages: &Pages) -> Result<Self, Response> {
        signed_in(pages, &parts.headers).ok_or_else(|| {
            if user(pages, &parts.headers).is_some() {
                let text = "You are signed in with an API token or a sign-in link.";
                let hint = "Sign out, then sign in with your email address.";
                return error_page(StatusCode::FORBIDDEN, "Account required", text, hint);
            }
            if parts.method == Method::POST {
                let text = "Your session has ended. Sign in, then try again.";
                return error_page(StatusCode::UNAUTHORIZED, "Sign-in required", text, "");
            }
            see_other(&sign_in_path(parts.uri.path()))
        })
    }
}

#[derive(Deserialize)]
struct Changed {
    #[serde(default)]
    changed: String,
}

#[derive(Template)]
#[template(path = "pages/auth/account/overview.html")]
struct OverviewPage<'a> {
    base: &'a BasePath,
    footer: Markdown,
    email: &'a str,
    notice: &'a str,
    projects: Vec<(Link, &'static str)>,
    is_operator: bool,
    has_password: bool,
    has_totp: bool,
    offers_sso: bool,
    has_identity: bool,
}

async fn overview(
    State(pages): State<Pages>,
    user: SignedIn,
    Query(query): Query<Changed>,
) -> Response {
    let account = &user.account;
    let memberships = pages.accounts.memberships(&user);
    let is_operator = memberships
        .iter()
        .any(|(project, role)| project.id.is_default() && *role == MemberRole::Admin);
    let projects = memberships.into_iter().map(|(project, role)| {
        let path = format!("{}/", project.dashboard_path());
        (Link::new(&path, project.name.as_str()), role.as_str())
    });
    let is_current = |identity| pages.oidc.as_ref().is_none_or(|it| it.is_current(identity));
    let page = OverviewPage {
        base: &pages.base,
        footer: pages.footer(),
        email: account.email.as_str(),
        notice: match (query.changed.as_str(), account.totp.is_some()) {
            ("password", _) => "Password changed. Your other sessions have ended.",
            ("totp", true) => "Two-factor authentication is enabled.",
            ("totp", false) => "Two-factor authentication is disabled.",
            _ => "",
        },
        projects: projects.collect(),
        is_operator,
        has_password: account.password_hash.is_some(),
        has_totp: account.totp.is_some(),
        offers_sso: pages.has_sso(),
        has_identity: account.identity.as_ref().is_some_and(is_current),
    };
    render(&page)
}

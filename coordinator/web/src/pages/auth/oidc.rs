//! Single sign-on: `/account/oidc` leads to the provider, which returns to the callback.
//!
//! Pages link to `/account/oidc`, because `form-action 'self'` blocks a form's redirect to the
//! provider. Other sites can link to it too. A request that would attach an identity to an account
//! is therefore redirected only if it comes from an account page. Otherwise, the user must click the
//! provider's URL, which no other site can read.

use std::time::Duration;

use askama::Template;
use axum::extract::{ConnectInfo, Query, State};
use axum::http::header::{HOST, LOCATION, REFERER, UPGRADE_INSECURE_REQUESTS};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use serde::Deserialize;
use url::{Position, Url};
use vigilmon_api::api::access::oidc::SsoError;
use vigilmon_api::oidc::{Intent, OidcError, PENDING_LIFETIME};
use vigilmon_common::account::AccountError;
use vigilmon_common::public_url::BasePath;

use super::guard::safe_redirect_path;
use super::{account, cookie, sign_in};
use crate::hosts::Peer;
use crate::pages::{Pages, error_page, plain_error, see_other};

/// One cookie for each sign-in that a browser can have in progress, such as one per tab.
const COOKIE_SUFFIXES: [&str; 8] = [
    "_oidc", "_oidc1", "_oidc2", "_oidc3", "_oidc4", "_oidc5", "_oidc6", "_oidc7",
];
const FAILED: &str = "Single sign-on failed";
/// Characters of a provider's error that are shown.
const ERROR_MAX: usize = 300;

#[derive(Deserialize)]
pub(crate) struct Start {
    to: Option<String>,
    invitation: Option<String>,
    reset: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Callback {
    state: String,
    code: String,
    error: String,
    error_description: String,
}

#[derive(Template)]
#[template(path = "pages/auth/oidc.html")]
struct ContinuePage<'a> {
    base: &'a BasePath,
    text: &'a str,
    provider: ProviderLink<'a>,
}

struct ProviderLink<'a> {
    url: &'a str,
    host: &'a str,
}

pub(crate) async fn start(
    State(pages): State<Pages>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Query(Start {
        to,
        invitation,
        reset,
    }): Query<Start>,
    headers: HeaderMap,
) -> Response {
    let Some(oidc) = &pages.oidc else {
        return disabled();
    };
    let (intent, text) = match (invitation, reset, account::signed_in(&pages, &headers)) {
        (Some(secret), ..) => (
            Intent::Invitation { secret },
            "Continue only if you want to accept an invitation. Your identity at the provider will \
             be linked to the invited account."
                .to_owned(),
        ),
        (None, Some(secret), _) => (
            Intent::Reset { secret },
            "Continue only if an operator has reset your account. Your identity at the provider \
             will be linked to it."
                .to_owned(),
        ),
        (None, None, Some(current)) if to.is_none() => {
            // A provider's app tile opens this path, with or without an `iss` parameter.
            let identity = current.account.identity.as_ref();
            if identity.is_some_and(|identity| oidc.is_current(identity)) {
                return see_other("/");
            }
            let email = current.account.email.to_string();
            let text = format!("Continue to link your identity at the provider to {email}.");
            (Intent::Link { email }, text)
        }
        (None, None, _) => {
            let to = safe_redirect_path(to.as_deref().unwrap_or_default()).to_owned();
            (Intent::SignIn { to }, "Sign in at the provider.".to_owned())
        }
    };
    let should_redirect = matches!(intent, Intent::SignIn { .. })
        || is_from_account_page(&headers, &pages.public_url);
    let (url, pending) = match oidc.start(intent).await {
        Ok(started) => started,
        Err(error) => return sign_in_error(&error, peer),
    };
    let page = ContinuePage {
        base: &pages.base,
        text: &text,
        provider: ProviderLink {
            url: url.as_str(),
            host: url.host_str().unwrap_or_default(),
        },
    };
    let response = match page.render() {
        Ok(page) if should_redirect => (
            StatusCode::SEE_OTHER,
            [(LOCATION, url.as_str())],
            Html(page),
        )
            .into_response(),
        Ok(page) => Html(page).into_response(),
        Err(_) => plain_error(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    };
    cookie::set(
        response,
        &pages,
        &headers,
        free_cookie(&pages, &headers, &pending),
        &pending,
        PENDING_LIFETIME,
    )
}

pub(crate) async fn callback(
    State(pages): State<Pages>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Query(callback): Query<Callback>,
    headers: HeaderMap,
) -> Response {
    let Some(oidc) = &pages.oidc else {
        return disabled();
    };
    let pending = COOKIE_SUFFIXES.into_iter().find_map(|suffix| {
        let mut cookies = cookie::get(&pages, &headers, suffix);
        let pending = cookies.find_map(|cookie| oidc.pending(cookie, &callback.state));
        Some((suffix, pending?))
    });
    // The cookies are kept, so that a forged callback cannot cancel a sign-in.
    let Some((suffix, pending)) = pending else {
        if account::signed_in(&pages, &headers).is_some() {
            return see_other("/");
        }
        let text = "This sign-in has expired, was already completed, or was started in another \
                    browser or at another hostname.";
        let hint = format!("Allow cookies, and start again at {}", pages.public_url);
        return error_page(StatusCode::BAD_REQUEST, FAILED, text, &hint);
    };
    let response = if callback.error.is_empty() && !callback.code.is_empty() {
        let current = account::signed_in(&pages, &headers);
        let account = current.as_ref().map(|current| &*current.account);
        match oidc.complete(&pending, &callback.code, account).await {
            Ok(done) => {
                tracing::info!(peer = %peer.0, user = %done.email, "signed in with single sign-on");
                match done.session {
                    Some(session) => sign_in::signed_in(&pages, &headers, &session, &done.to),
                    None => see_other(&done.to),
                }
            }
            Err(error) => sign_in_error(&error, peer),
        }
    } else {
        declined(&callback)
    };
    cookie::set(response, &pages, &headers, suffix, "", Duration::ZERO)
}

/// The suffix of a cookie that is not in use, or else of any. The search starts at a position that
/// depends on the random `value`, because tabs that open together send the same cookies.
fn free_cookie(pages: &Pages, headers: &HeaderMap, value: &str) -> &'static str {
    let mut suffixes = COOKIE_SUFFIXES;
    suffixes.rotate_left(value.bytes().map(usize::from).sum::<usize>() % COOKIE_SUFFIXES.len());
    let is_free = |suffix: &&str| cookie::get(pages, headers, suffix).next().is_none();
    suffixes.into_iter().find(is_free).unwrap_or(suffixes[0])
}

/// Whether the user followed a link on the account page or an invitation page.
fn is_from_account_page(headers: &HeaderMap, public_url: &Url) -> bool {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let is_same_origin = text("sec-fetch-site").map(|site| site == "same-origin");
    let Some(referrer) = text(REFERER.as_str()).and_then(|it| Url::parse(it).ok()) else {
        // Browsers omit `Sec-Fetch-Site` for plain HTTP, but send this header when they navigate.
        // Other clients are not subject to CSRF.
        return is_same_origin.unwrap_or(!headers.contains_key(UPGRADE_INSECURE_REQUESTS));
    };
    let authority = &referrer[Position::BeforeHost..Position::AfterPort];
    let is_own = referrer.origin() == public_url.origin() || text(HOST.as_str()) == Some(authority);
    // The sign-in page is excluded, because another site can choose where it redirects to.
    let path = BasePath::of(public_url).inside(referrer.path());
    is_same_origin.unwrap_or(is_own) && (path == "/account" || path.starts_with("/account/join/"))
}

fn disabled() -> Response {
    error_page(
        StatusCode::NOT_FOUND,
        "Not found",
        "Single sign-on is not configured.",
        "An operator can enable it with --oidc-issuer.",
    )
}

/// The callback has an error instead of a code.
fn declined(callback: &Callback) -> Response {
    let reason = match (callback.error.as_str(), callback.error_description.as_str()) {
        ("", _) => "no authorization code".to_owned(),
        (error, "") => error.to_owned(),
        (error, description) => format!("{error} ({description})"),
    };
    let reason: String = reason.chars().take(ERROR_MAX).collect();
    error_page(
        StatusCode::FORBIDDEN,
        FAILED,
        &format!("The provider returned {reason}."),
        "Try again, or ask the provider's administrator for access.",
    )
}

fn sign_in_error(error: &SsoError, Peer(peer): Peer) -> Response {
    let status = match error {
        SsoError::Oidc(OidcError::Provider { .. } | OidcError::Timeout) => StatusCode::BAD_GATEWAY,
        SsoError::Oidc(OidcError::CodeRejected) => StatusCode::BAD_REQUEST,
        SsoError::Account(AccountError::InvalidLink) => StatusCode::GONE,
        SsoError::Account(AccountError::Unavailable(_)) => StatusCode::SERVICE_UNAVAILABLE,
        SsoError::Oidc(OidcError::Algorithm | OidcError::Signature | OidcError::Claims(_))
        | SsoError::Account(_)
        | SsoError::Rejected(_)
        | SsoError::UnknownAddress(_)
        | SsoError::NoVerificationClaim(_)
        | SsoError::SessionEnded
        | SsoError::UnknownProject(_) => StatusCode::FORBIDDEN,
    };
    if status.is_server_error() {
        tracing::warn!(%peer, %error, "single sign-on failed");
    } else {
        tracing::info!(%peer, %error, "single sign-on rejected");
    }
    let mut text = format!("{error}.");
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    error_page(status, FAILED, &text, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_link_on_an_account_page_redirects_without_confirmation() {
        let public_url = Url::parse("https://example.org/ops/").unwrap();
        let redirects = |site: &str, referrer: &str| {
            let mut headers = HeaderMap::new();
            for (name, value) in [
                ("upgrade-insecure-requests", "1"),
                ("host", "10.0.0.5:8440"),
                ("sec-fetch-site", site),
                ("referer", referrer),
            ] {
                if !value.is_empty() {
                    headers.insert(name, value.parse().unwrap());
                }
            }
            is_from_account_page(&headers, &public_url)
        };
        assert!(is_from_account_page(&HeaderMap::new(), &public_url));
        for (site, referrer, expected) in [
            ("same-origin", "https://example.org/ops/account", true),
            (
                "same-origin",
                "https://example.org/ops/account/join/secret",
                true,
            ),
            ("same-origin", "", true),
            ("", "http://10.0.0.5:8440/ops/account", true),
            (
                "same-origin",
                "https://example.org/ops/sign-in?to=/account/oidc",
                false,
            ),
            ("cross-site", "", false),
            ("same-site", "https://other.example.org/ops/account", false),
            ("none", "", false),
            ("", "http://10.0.0.5:9000/ops/account", false),
            ("", "", false),
        ] {
            assert_eq!(redirects(site, referrer), expected, "{site} {referrer}");
        }
    }
}

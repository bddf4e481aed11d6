//! The password check of private pages: the form, the session cookie and HTTP Basic authentication.

use std::time::Duration;

use axum::extract::Request;
use axum::http::header::{
    AUTHORIZATION, LOCATION, ORIGIN, RETRY_AFTER, SET_COOKIE, USER_AGENT, WWW_AUTHENTICATE,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use url::Url;
use vigilmon_api::api::access::page_password::{Denial, PagePasswordAccess, SESSION_LIFETIME};
use vigilmon_api::texts::Texts;
use vigilmon_common::public_url::BasePath;

use super::PATH_PREFIX;
use super::request::{Mount, PageRequest};
use super::simple_page::{Field, SimpleForm, SimplePage, form_value};
use crate::pages::auth::cookie;

const FIELD: &str = "password";
const RETRY_WHEN_BUSY: Duration = Duration::from_secs(5);

pub(super) struct PasswordGate {
    access: PagePasswordAccess,
    base: BasePath,
    is_https: bool,
}

impl PasswordGate {
    pub(super) fn new(access: PagePasswordAccess, public_url: &str) -> Self {
        let url = Url::parse(public_url).ok();
        Self {
            access,
            base: url.as_ref().map(BasePath::of).unwrap_or_default(),
            is_https: url.is_some_and(|url| url.scheme() == "https"),
        }
    }

    /// The response to a request without valid credentials, or `None` if it may proceed.
    pub(super) async fn reject(
        &self,
        visit: &PageRequest,
        headers: &HeaderMap,
    ) -> Option<Response> {
        let page = &visit.public.page;
        let is_valid = |session: &str| self.access.is_valid_session(page, session);
        if cookie::values(headers, cookie_name(visit)).any(is_valid) {
            return None;
        }
        let is_prompted = wants_challenge(visit, headers);
        let denial = match basic_credentials(headers) {
            Some((user, password)) => {
                let (access, client) = (&self.access, visit.client);
                let verdict = access.check_basic(page, client, &user, &password, is_prompted);
                Some(verdict.await.err()?)
            }
            None => None,
        };
        Some(match is_prompted {
            true => challenge(visit, denial),
            // The credentials may be those of a reverse proxy, and the visitor has typed nothing.
            false => form(visit, denial, None),
        })
    }

    pub(super) async fn sign_in(&self, visit: &PageRequest, request: Request) -> Response {
        let secure = match self.is_secure(request.headers()) {
            true => "; Secure",
            false => "",
        };
        let password = form_value(request, FIELD).await;
        let Some(password) = password.filter(|password| !password.is_empty()) else {
            return rejected_form(visit, Denial::WrongPassword);
        };
        let page = &visit.public.page;
        let session = match self.access.sign_in(page, visit.client, &password).await {
            Ok(session) => session,
            Err(denial) => return rejected_form(visit, denial),
        };
        // The request may have used the page's ID or omitted the path prefix. The redirect leads to
        // the path for which the cookie is valid.
        let path = match visit.mount {
            Mount::Path => self.base.link(&format!("{PATH_PREFIX}{}", page.slug)),
            Mount::CustomDomain => "/".to_owned(),
        };
        // Lax, so that a link in an email opens the page without the form.
        let cookie = format!(
            "{}={session}; Path={path}; HttpOnly; SameSite=Lax; Max-Age={}{secure}",
            cookie_name(visit),
            SESSION_LIFETIME.as_secs()
        );
        let location = match visit.html_path().filter(|it| !it.is_empty()) {
            Some(below) => format!("{}/{below}", path.trim_end_matches('/')),
            None => path,
        };
        let headers = [(SET_COOKIE, cookie), (LOCATION, location)];
        (StatusCode::SEE_OTHER, headers).into_response()
    }

    /// Whether the visitor uses HTTPS. A custom domain need not have the scheme of the public URL,
    /// and browsers discard a `Secure` cookie from a plain HTTP page.
    fn is_secure(&self, headers: &HeaderMap) -> bool {
        match header(headers, ORIGIN.as_str()).split_once("://") {
            Some((scheme, _)) => scheme == "https",
            None => self.is_https || header(headers, "x-forwarded-proto") == "https",
        }
    }
}

fn cookie_name(visit: &PageRequest) -> String {
    format!("vigilmon_status_{}", visit.public.page.id)
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    let value = headers.get(name).and_then(|value| value.to_str().ok());
    value.unwrap_or_default()
}

/// The user name and password, unless the password is empty.
fn basic_credentials(headers: &HeaderMap) -> Option<(String, String)> {
    let (scheme, encoded) = header(headers, AUTHORIZATION.as_str()).split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let bytes = STANDARD_NO_PAD.decode(encoded.trim().trim_end_matches('='));
    // Some clients, such as Python's `requests`, send Latin-1.
    let text = String::from_utf8(bytes.ok()?)
        .unwrap_or_else(|error| error.into_bytes().into_iter().map(char::from).collect());
    let (user, password) = text.split_once(':')?;
    (!password.is_empty()).then(|| (user.to_owned(), password.to_owned()))
}

/// A challenge makes a browser show its own dialog. That must not happen for the page, or for the
/// requests that an open page makes.
fn wants_challenge(visit: &PageRequest, headers: &HeaderMap) -> bool {
    match visit.path.as_str() {
        "live" | "logo" => !header(headers, USER_AGENT.as_str()).starts_with("Mozilla/"),
        _ => visit.is_for_machines(),
    }
}

fn challenge(visit: &PageRequest, denial: Option<Denial>) -> Response {
    let (status, retry_after) = status(denial);
    let text = match denial {
        None | Some(Denial::WrongPassword) => {
            "this status page is private; send its password with HTTP Basic authentication and any \
             user name\n"
        }
        Some(Denial::Throttled(_)) => "too many wrong passwords; try again in a minute\n",
        Some(Denial::Busy) => "the server is busy; try again in a few seconds\n",
    };
    let slug = &visit.public.page.slug;
    let realm = format!("Basic realm=\"Status page {slug}\", charset=\"UTF-8\"");
    let challenge = (status == StatusCode::UNAUTHORIZED).then_some([(WWW_AUTHENTICATE, realm)]);
    (status, challenge, retry_after, text).into_response()
}

fn rejected_form(visit: &PageRequest, denial: Denial) -> Response {
    let texts = Texts::of(visit.public.page.language);
    let error = match denial {
        Denial::WrongPassword => texts.password_wrong.as_str(),
        Denial::Throttled(_) => texts.password_throttled.as_str(),
        Denial::Busy => texts.password_busy.as_str(),
    };
    form(visit, Some(denial), Some(error))
}

fn form(visit: &PageRequest, denial: Option<Denial>, error: Option<&str>) -> Response {
    let texts = Texts::of(visit.public.page.language);
    let action = match visit.html_path().filter(|it| !it.is_empty()) {
        Some(below) => visit.link(&below),
        None => visit.page_link(),
    };
    let page = SimplePage {
        heading: &texts.private_heading,
        text: &texts.private_text,
        form: Some(SimpleForm {
            action: &action,
            field: Some(Field {
                name: FIELD,
                kind: "password",
                label: &texts.password,
                autocomplete: "current-password",
                value: "",
                error,
            }),
            button: &texts.password_submit,
        }),
        back: false,
    };
    let (status, retry_after) = status(denial);
    (retry_after, page.respond(visit, status)).into_response()
}

/// The status code of a rejection, and its `Retry-After` header if it has one.
fn status(denial: Option<Denial>) -> (StatusCode, HeaderMap) {
    let (status, wait) = match denial {
        None | Some(Denial::WrongPassword) => return (StatusCode::UNAUTHORIZED, HeaderMap::new()),
        Some(Denial::Throttled(wait)) => (StatusCode::TOO_MANY_REQUESTS, wait),
        Some(Denial::Busy) => (StatusCode::SERVICE_UNAVAILABLE, RETRY_WHEN_BUSY),
    };
    let seconds = HeaderValue::from(wait.as_secs() + u64::from(wait.subsec_nanos() > 0));
    (status, HeaderMap::from_iter([(RETRY_AFTER, seconds)]))
}

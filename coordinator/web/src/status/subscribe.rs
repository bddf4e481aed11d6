//! The pages on which visitors subscribe to a status page, confirm and unsubscribe.
//!
//! A GET request never changes anything, because email scanners open links. A POST request to a link
//! needs no cookie, `Origin` or particular body, so that one-click unsubscribe (RFC 8058) works.

use axum::extract::Request;
use axum::http::header::{ALLOW, REFERRER_POLICY};
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use vigilmon_api::api::access::status_page::StatusPageAccess;
use vigilmon_api::texts::Texts;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::subscriber::{
    LinkPurpose, LinkToken, SubscriberState, parse_address,
};

use super::request::PageRequest;
use super::simple_page::{Field, SimpleForm, SimplePage, form_value};

/// The longest rejected input that is shown again for correction, in bytes.
const ECHO_MAX: usize = 254;

/// What the visitor is shown.
#[derive(Clone, Copy)]
enum Step<'a> {
    Form,
    /// The form with the rejected input.
    InvalidAddress(&'a str),
    SubscriptionsOff,
    /// The response to every well-formed address, whatever became of the request.
    CheckInbox,
    ConfirmButton,
    Confirmed,
    UnsubscribeButton,
    Unsubscribed,
    InvalidLink,
    ExpiredLink,
    Unavailable,
}

pub(super) async fn form(
    access: &StatusPageAccess,
    visit: &PageRequest,
    request: Request,
) -> Response {
    if let Some(rejection) = reject_method(request.method()) {
        return rejection;
    }
    if !visit.public.page.subscriptions {
        return Step::SubscriptionsOff.respond(visit);
    }
    if request.method() != Method::POST {
        return Step::Form.respond(visit);
    }
    let input = form_value(request, "email").await.unwrap_or_default();
    let step = match parse_address(&input) {
        Some(email) => match access.subscribe(&visit.public, email).await {
            Ok(()) => Step::CheckInbox,
            Err(_) => Step::Unavailable,
        },
        None if input.len() > ECHO_MAX || input.contains(char::is_control) => {
            Step::InvalidAddress("")
        }
        None => Step::InvalidAddress(&input),
    };
    step.respond(visit)
}

/// Serves a confirmation or unsubscribe link. The token is the only credential that it requires.
pub(super) async fn link(
    access: &StatusPageAccess,
    visit: &PageRequest,
    method: &Method,
    (purpose, token): (LinkPurpose, &str),
) -> Response {
    if let Some(rejection) = reject_method(method) {
        return rejection;
    }
    let token = LinkToken::parse(purpose, token);
    let step = match token.filter(|token| token.page() == visit.public.page.id) {
        Some(token) => follow(access, visit, method, purpose, &token).await,
        None => Step::InvalidLink,
    };
    let mut response = step.respond(visit);
    let no_referrer = HeaderValue::from_static("no-referrer");
    response.headers_mut().insert(REFERRER_POLICY, no_referrer);
    response
}

/// The page that the link at this path was issued for. Links in old emails outlive a rename.
pub(super) fn linked_page(path: &str) -> Option<StatusPageId> {
    let (purpose, token) = LinkPurpose::split_path(path)?;
    Some(LinkToken::parse(purpose, token)?.page())
}

async fn follow(
    access: &StatusPageAccess,
    visit: &PageRequest,
    method: &Method,
    purpose: LinkPurpose,
    token: &LinkToken,
) -> Step<'static> {
    let public = &visit.public;
    if method == Method::POST && access.use_link(public, purpose, token).await.is_err() {
        return Step::Unavailable;
    }
    match (purpose, access.subscription_state(public, token)) {
        (LinkPurpose::Confirm, Some(SubscriberState::Pending)) => Step::ConfirmButton,
        (LinkPurpose::Confirm, Some(SubscriberState::Confirmed)) => Step::Confirmed,
        (LinkPurpose::Confirm, None) => Step::ExpiredLink,
        (LinkPurpose::Unsubscribe, Some(_)) => Step::UnsubscribeButton,
        (LinkPurpose::Unsubscribe, None) => Step::Unsubscribed,
    }
}

fn reject_method(method: &Method) -> Option<Response> {
    let is_allowed = matches!(*method, Method::GET | Method::HEAD | Method::POST);
    let allowed = [(ALLOW, "GET, HEAD, POST")];
    (!is_allowed).then(|| (StatusCode::METHOD_NOT_ALLOWED, allowed).into_response())
}

impl<'a> Step<'a> {
    fn respond(self, visit: &PageRequest) -> Response {
        let texts = Texts::of(visit.public.page.language);
        let (heading, text) = self.message(texts);
        let page = SimplePage {
            heading,
            text,
            form: self.form(texts),
            back: true,
        };
        page.respond(visit, self.status())
    }

    const fn status(self) -> StatusCode {
        match self {
            Self::Form
            | Self::CheckInbox
            | Self::ConfirmButton
            | Self::Confirmed
            | Self::UnsubscribeButton
            | Self::Unsubscribed => StatusCode::OK,
            Self::InvalidAddress(_) => StatusCode::BAD_REQUEST,
            Self::SubscriptionsOff | Self::InvalidLink => StatusCode::NOT_FOUND,
            Self::ExpiredLink => StatusCode::GONE,
            Self::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    /// The heading and the text.
    fn message(self, texts: &'static Texts) -> (&'static str, &'static str) {
        match self {
            Self::Form | Self::InvalidAddress(_) => {
                (&texts.subscribe_heading, &texts.subscribe_text)
            }
            Self::SubscriptionsOff => (&texts.subscribe_heading, &texts.subscribe_off),
            Self::CheckInbox => (&texts.inbox_heading, &texts.inbox_text),
            Self::ConfirmButton => (&texts.confirm_heading, &texts.confirm_text),
            Self::Confirmed => (&texts.confirmed_heading, &texts.confirmed_text),
            Self::UnsubscribeButton => (&texts.unsubscribe_heading, &texts.unsubscribe_text),
            Self::Unsubscribed => (&texts.unsubscribed_heading, &texts.unsubscribed_text),
            Self::InvalidLink => (&texts.link_invalid_heading, &texts.link_invalid_text),
            Self::ExpiredLink => (&texts.link_expired_heading, &texts.link_expired_text),
            Self::Unavailable => (&texts.unavailable_heading, &texts.unavailable_text),
        }
    }

    fn form(self, texts: &'static Texts) -> Option<SimpleForm<'a>> {
        let email = |value: &'a str, error: Option<&'a str>| Field {
            name: "email",
            kind: "email",
            label: &texts.subscribe_label,
            autocomplete: "email",
            value,
            error,
        };
        let (field, button) = match self {
            Self::Form => (Some(email("", None)), &texts.subscribe_button),
            Self::InvalidAddress(input) => {
                let field = email(input, Some(&texts.subscribe_invalid));
                (Some(field), &texts.subscribe_button)
            }
            Self::ConfirmButton => (None, &texts.confirm_button),
            Self::UnsubscribeButton => (None, &texts.unsubscribe_button),
            _ => return None,
        };
        Some(SimpleForm {
            action: "",
            field,
            button,
        })
    }
}

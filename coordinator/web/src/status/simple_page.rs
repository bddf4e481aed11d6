//! Short pages in the look of a status page: a heading, a text and optionally a form.

use askama::Template;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::response::{Html, IntoResponse, Response};
use vigilmon_api::texts::Texts;
use vigilmon_common::form_data;

use super::page::{hash, style};
use super::request::PageRequest;

/// The size limit of a submitted form, in bytes.
const FORM_MAX: usize = 16 * 1024;
const STYLE: &str = include_str!("../../assets/status/simple.css");

/// The caller supplies all texts in the page's language.
pub(super) struct SimplePage<'a> {
    pub(super) heading: &'a str,
    pub(super) text: &'a str,
    pub(super) form: Option<SimpleForm<'a>>,
    /// Whether to link to the status page.
    pub(super) back: bool,
}

pub(super) struct SimpleForm<'a> {
    /// A relative URL. If empty, the form posts to the requested URL.
    pub(super) action: &'a str,
    pub(super) field: Option<Field<'a>>,
    pub(super) button: &'a str,
}

/// A required input.
pub(super) struct Field<'a> {
    pub(super) name: &'a str,
    /// The `type` attribute.
    pub(super) kind: &'a str,
    pub(super) label: &'a str,
    pub(super) autocomplete: &'a str,
    pub(super) value: &'a str,
    pub(super) error: Option<&'a str>,
}

#[derive(Template)]
#[template(path = "status/simple.html")]
struct Layout<'a> {
    lang: &'static str,
    texts: &'static Texts,
    style: &'a str,
    /// Absent until the visitor of a private page has entered the password.
    title: Option<&'a str>,
    logo: Option<String>,
    website: Option<&'a str>,
    has_accent: bool,
    page_link: String,
    content: &'a SimplePage<'a>,
}

impl SimplePage<'_> {
    pub(super) fn respond(&self, visit: &PageRequest, status: StatusCode) -> Response {
        let page = &visit.public.page;
        let style = style(page) + STYLE;
        let layout = Layout {
            lang: page.language.as_str(),
            texts: Texts::of(page.language),
            style: &style,
            title: (!visit.is_locked).then_some(page.title.as_str()),
            logo: page.logo.as_ref().map(|_| visit.link("logo")),
            website: visit.website.as_deref(),
            has_accent: page.accent.is_some(),
            page_link: visit.page_link(),
            content: self,
        };
        let policy = format!(
            "default-src 'none'; style-src {}; img-src 'self' data:; base-uri 'none'; \
             form-action 'self'; frame-ancestors 'self'",
            hash(&style)
        );
        let headers = [
            (CONTENT_SECURITY_POLICY, policy.as_str()),
            (CACHE_CONTROL, "private, no-store"),
            (X_CONTENT_TYPE_OPTIONS, "nosniff"),
            // With `no-referrer`, browsers would submit the form with `Origin: null`.
            (REFERRER_POLICY, "same-origin"),
        ];
        (status, headers, Html(layout.render().unwrap_or_default())).into_response()
    }
}

/// A field of the submitted form. `None` if it is missing, or if the body is too large or incomplete.
pub(super) async fn form_value(request: Request, name: &str) -> Option<String> {
    let body = axum::body::to_bytes(request.into_body(), FORM_MAX).await;
    form_data::value(&String::from_utf8_lossy(&body.ok()?), name)
}

//! The forms of the sign-in and account pages, and how they show rejected input.

use std::time::Duration;

use askama::Template;
use axum::http::header::RETRY_AFTER;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use vigilmon_api::api::access::account::{Rejection, Rejections};
use vigilmon_api::markdown::Markdown;
use vigilmon_common::account::AccountError;
use vigilmon_common::public_url::BasePath;
use vigilmon_common::sign_in::password::{LENGTH_MAX, LENGTH_MIN};

use crate::pages::{Pages, plain_error};
use crate::response::CloseWhenBusy;

const BUSY_RETRY_AFTER: Duration = Duration::from_secs(5);

/// A link to a local page.
pub(crate) struct Link {
    pub(super) path: String,
    pub(super) label: String,
}

impl Link {
    pub(crate) fn new(path: &str, label: &str) -> Self {
        Self {
            path: path.to_owned(),
            label: label.to_owned(),
        }
    }

    /// Such a link needs the full referrer to skip the confirmation that protects against other sites.
    pub(super) fn starts_single_sign_on(&self) -> bool {
        self.path.starts_with("/account/oidc")
    }
}

/// A form field. Passwords and codes have no value, so they are never sent back.
#[derive(Clone, Copy)]
pub(crate) enum Input<'a> {
    Email(&'a str),
    CurrentPassword,
    /// Holds the field's name.
    NewPassword(&'static str),
    Code,
    Project(&'a str),
    SetupCode(&'a str),
    PublicUrl(&'a str),
    PrivateNetworks(bool),
}

impl Input<'_> {
    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::Email(_) => "email",
            Self::CurrentPassword => "password",
            Self::NewPassword(name) => name,
            Self::Code => "code",
            Self::Project(_) => "project",
            Self::SetupCode(_) => "setup_code",
            Self::PublicUrl(_) => "public_url",
            Self::PrivateNetworks(_) => "private_networks",
        }
    }

    const fn label(&self) -> &'static str {
        match self {
            Self::Email(_) => "Email",
            Self::CurrentPassword => "Password",
            Self::NewPassword(_) => "New password",
            Self::Code => "Authentication code",
            Self::Project(_) => "Project name",
            Self::SetupCode(_) => "Setup code",
            Self::PublicUrl(_) => "Public URL",
            Self::PrivateNetworks(_) => "Allow private networks",
        }
    }

    /// HTML attributes for keyboards and password managers.
    const fn attributes(&self) -> &'static str {
        match self {
            Self::Email(_) => r#"type="email" autocomplete="username""#,
            Self::CurrentPassword => r#"type="password" autocomplete="current-password""#,
            Self::NewPassword(_) => r#"type="password" autocomplete="new-password""#,
            Self::Code => r#"type="text" inputmode="numeric" autocomplete="one-time-code""#,
            Self::Project(_) => r#"type="text" autocomplete="off" autocapitalize="none""#,
            Self::SetupCode(_) => r#"type="text" autocomplete="off" autocapitalize="characters""#,
            Self::PublicUrl(_) => r#"type="url" autocomplete="off""#,
            Self::PrivateNetworks(true) => r#"type="checkbox" checked"#,
            Self::PrivateNetworks(false) => r#"type="checkbox""#,
        }
    }

    const fn value(&self) -> &str {
        match self {
            Self::Email(value)
            | Self::Project(value)
            | Self::SetupCode(value)
            | Self::PublicUrl(value) => value,
            Self::PrivateNetworks(_) => "true",
            Self::CurrentPassword | Self::NewPassword(_) | Self::Code => "",
        }
    }

    fn hint(&self) -> String {
        match self {
            Self::NewPassword(_) => format!("{LENGTH_MIN} to {LENGTH_MAX} characters."),
            Self::Project(_) => "Lowercase letters, digits and hyphens, such as my-team. It \
                                 appears in URLs and cannot be changed."
                .to_owned(),
            Self::SetupCode(_) => "The server prints it when it starts. In Docker, run \
                                   \"docker logs vigilmon\". If you set VIGILMON_SETUP_CODE, use that."
                .to_owned(),
            Self::PublicUrl(_) => "Ping URLs and the links in notifications begin with this URL. \
                                   If you leave it unchanged, the address in your browser is used."
                .to_owned(),
            Self::PrivateNetworks(_) => "Lets the built-in agents and the channels reach this \
                                         machine and your LAN."
                .to_owned(),
            Self::Email(_) | Self::CurrentPassword | Self::Code => String::new(),
        }
    }

    const fn caused(&self, rejection: &Rejection) -> bool {
        use Rejection as R;
        match self {
            Self::Email(_) => matches!(rejection, R::InvalidEmail(_)),
            Self::CurrentPassword => matches!(rejection, R::WrongPassword | R::WrongCredentials),
            Self::NewPassword(_) => matches!(rejection, R::InvalidPassword(_)),
            Self::Code => matches!(rejection, R::WrongCode | R::Account(AccountError::CodeUsed)),
            Self::SetupCode(_) => matches!(rejection, R::WrongSetupCode),
            Self::PublicUrl(_) => matches!(rejection, R::InvalidSettings(_)),
            Self::PrivateNetworks(_) => false,
            Self::Project(_) => matches!(
                rejection,
                R::InvalidProject(_) | R::Account(AccountError::ProjectExists)
            ),
        }
    }
}

#[derive(Template)]
#[template(path = "pages/auth/account/form.html")]
pub(crate) struct AccountForm<'a> {
    pages: &'a Pages,
    action: &'a str,
    inputs: Vec<Input<'a>>,
    submit: &'a str,
    hidden: Option<(&'static str, &'a str)>,
    /// Lets password managers match the form to an account.
    username: &'a str,
    autofocus: bool,
    rejections: Rejections,
}

impl<'a> AccountForm<'a> {
    pub(crate) fn new(
        pages: &'a Pages,
        action: &'a str,
        inputs: &[Input<'a>],
        submit: &'a str,
        rejections: Rejections,
    ) -> Self {
        Self {
            pages,
            action,
            inputs: inputs.to_vec(),
            submit,
            hidden: None,
            username: "",
            autofocus: true,
            rejections,
        }
    }

    pub(crate) fn hidden(mut self, name: &'static str, value: &'a str) -> Self {
        self.hidden = Some((name, value));
        self
    }

    pub(crate) fn username(mut self, username: &'a str) -> Self {
        self.username = username;
        self
    }

    pub(crate) fn autofocus(mut self, autofocus: bool) -> Self {
        self.autofocus = autofocus;
        self
    }

    /// Renders a page that contains this form, with the status code of its rejections.
    pub(crate) fn respond(&self, page: &impl Template) -> Response {
        let mut response = render(page);
        let first = self.rejections.as_slice().first();
        let Some(rejection) = first.filter(|_| response.status().is_success()) else {
            return response;
        };
        let wait = match rejection {
            Rejection::Throttled(wait)
            | Rejection::SetupThrottled(wait)
            | Rejection::TooManySignUps(wait) => Some(*wait),
            Rejection::Busy => Some(BUSY_RETRY_AFTER),
            _ => None,
        };
        *response.status_mut() = match rejection {
            _ if wait.is_some() => StatusCode::TOO_MANY_REQUESTS,
            Rejection::UnreadableSecret(_) => StatusCode::INTERNAL_SERVER_ERROR,
            Rejection::Account(AccountError::Unavailable(_)) => StatusCode::SERVICE_UNAVAILABLE,
            Rejection::Account(AccountError::InvalidLink) => StatusCode::GONE,
            Rejection::Account(AccountError::WrongAccount) => StatusCode::FORBIDDEN,
            _ => StatusCode::UNPROCESSABLE_ENTITY,
        };
        if let Some(wait) = wait {
            let seconds = wait.as_secs() + u64::from(wait.subsec_nanos() > 0);
            let headers = response.headers_mut();
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        response.extensions_mut().insert(CloseWhenBusy);
        response
    }

    /// Renders a page that consists of this form, a paragraph above it and links below it.
    pub(crate) fn page(&self, title: &str, text: &str, links: &[Link]) -> Response {
        self.respond(&SimplePage {
            base: &self.pages.base,
            footer: self.pages.footer(),
            title,
            text,
            form: Some(self),
            links,
        })
    }

    fn problems(&self) -> Vec<String> {
        let rejections = self.rejections.as_slice().iter();
        rejections.map(|it| sentence(&it.to_string())).collect()
    }

    fn is_invalid(&self, input: &Input<'_>) -> bool {
        self.rejections.as_slice().iter().any(|it| input.caused(it))
    }

    /// The first invalid input gets the focus, or else the first input.
    fn has_focus(&self, input: &Input<'_>) -> bool {
        let invalid = self.inputs.iter().find(|input| self.is_invalid(input));
        let focused = invalid.or(self.inputs.first());
        self.autofocus && focused.is_some_and(|focused| focused.name() == input.name())
    }
}

#[derive(Template)]
#[template(path = "pages/auth/account/simple.html")]
struct SimplePage<'a> {
    base: &'a BasePath,
    footer: Markdown,
    title: &'a str,
    text: &'a str,
    form: Option<&'a AccountForm<'a>>,
    links: &'a [Link],
}

/// A page without a form.
pub(super) fn message(pages: &Pages, title: &str, text: &str, links: &[Link]) -> Response {
    render(&SimplePage {
        base: &pages.base,
        footer: pages.footer(),
        title,
        text,
        form: None,
        links,
    })
}

pub(crate) fn render(page: &impl Template) -> Response {
    match page.render() {
        Ok(page) => Html(page).into_response(),
        Err(_) => plain_error(StatusCode::INTERNAL_SERVER_ERROR, "cannot render this page"),
    }
}

/// Adds the capital letter and the period that an error message lacks.
fn sentence(message: &str) -> String {
    let mut text = format!("{}.", message.trim_end_matches('.').replace('`', "\""));
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}

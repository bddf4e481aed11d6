//! A dashboard user without JavaScript: an HTTP client that keeps cookies and submits forms.

mod form;

use std::collections::BTreeMap;

use http::{HeaderMap, header};
use reqwest::{Method, Url};

use crate::authenticator::Authenticator;
use crate::background::{self, Response, Shared};
use crate::mail::MailServer;
use crate::up::Up;
pub use form::{fields, value};

/// The password of the accounts that this module creates.
pub const PASSWORD: &str = "canary horse battery";
const REDIRECTS_MAX: usize = 10;

/// One browser profile. It follows redirects only on request.
pub struct Visitor {
    base: String,
    cookies: Shared<BTreeMap<String, String>>,
}

/// A response.
#[derive(Clone, Debug)]
pub struct Page {
    /// The requested URL.
    pub url: Url,
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
}

impl Page {
    /// The first value of a response header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// The target of a redirect.
    #[must_use]
    pub fn location(&self) -> Option<&str> {
        self.header("location")
    }

    /// Asserts the status code.
    #[track_caller]
    pub fn expect(self, status: u16) -> Self {
        assert_eq!(self.status, status, "{}: {}", self.url, self.body);
        self
    }

    /// Asserts that a dashboard form was saved: the response redirects, or first lists warnings.
    #[track_caller]
    pub fn assert_saved(&self) {
        let has_warnings = self.status == 200 && self.body.contains("\">Continue");
        assert!(self.status == 303 || has_warnings, "{self:?}");
    }

    /// Asserts that the body contains a text.
    #[track_caller]
    pub fn shows(self, text: &str) -> Self {
        let Self { url, body, .. } = &self;
        assert!(body.contains(text), "{url} lacks `{text}`: {body}");
        self
    }
}

impl Visitor {
    /// A visitor who is not signed in.
    #[must_use]
    pub fn new(up: &Up) -> Self {
        Self::at(&up.url(""))
    }

    /// A visitor of the dashboard at this URL, which can include a path.
    #[must_use]
    pub fn at(base: &str) -> Self {
        Self {
            base: base.trim_end_matches('/').to_owned(),
            cookies: Shared::default(),
        }
    }

    /// Signs in with an API token.
    #[track_caller]
    #[must_use]
    pub fn with_token(up: &Up, token: &str) -> Self {
        Self::new(up).submit("/sign-in", &[("token", token)])
    }

    /// Signs in with a new token that has this role, which is also its label.
    #[track_caller]
    #[must_use]
    pub fn with_role(up: &Up, role: &str) -> Self {
        let token = up
            .cli()
            .ok(&["token", "add", "--role", role, "--label", role]);
        Self::with_token(up, token.trim())
    }

    /// Signs in with a link from `vigilmon sign-in`.
    #[track_caller]
    #[must_use]
    pub fn operator(up: &Up) -> Self {
        let link = up.cli().ok(&["sign-in"]);
        Self::new(up).submit(link.trim(), &[])
    }

    /// Creates the first account with [`PASSWORD`], and is signed in to it.
    #[track_caller]
    pub fn set_up(up: &Up, email: &str) -> Self {
        let fields = [("email", email), ("password", PASSWORD)];
        Self::operator(up).submit("/account/setup", &fields)
    }

    /// Signs in to an account without TOTP.
    #[track_caller]
    pub fn sign_in(up: &Up, email: &str, password: &str) -> Self {
        Self::new(up).submit("/sign-in", &[("email", email), ("password", password)])
    }

    /// Uses an invitation or reset link to set [`PASSWORD`], and is signed in.
    #[track_caller]
    pub fn join(up: &Up, link: &str) -> Self {
        Self::new(up).submit(link, &[("password", PASSWORD)])
    }

    /// Signs up with [`PASSWORD`], and is signed in.
    #[track_caller]
    pub fn sign_up(up: &Up, mail: &MailServer, email: &str, project: &str) -> Self {
        let visitor = Self::new(up);
        let earlier = mail.links_to(email).len();
        let requested = visitor.post("/account/sign-up", &[("email", email)]);
        requested.expect(200);
        let fields = [("password", PASSWORD), ("project", project)];
        visitor.submit(&mail.link_to(email, earlier), &fields)
    }

    /// Enables TOTP for the signed-in account, whose password is [`PASSWORD`]. This uses code 0.
    #[track_caller]
    pub fn enable_totp(&self) -> Authenticator {
        let app = Authenticator::scan(&self.get("/account/totp").body);
        let code = app.code(0);
        let enabled = self.post("/account/totp", &[("code", &code), ("password", PASSWORD)]);
        enabled.expect(303);
        app
    }

    /// Requests a path below the base URL, or a full URL.
    #[track_caller]
    pub fn get(&self, path: &str) -> Page {
        let url = self.url(path);
        let cookies = self.cookie_header();
        let response = background::request(Method::GET, url.as_str(), &[("cookie", &cookies)]);
        self.receive(url, response)
    }

    /// Submits a form from the same origin.
    #[track_caller]
    pub fn post(&self, path: &str, fields: &[(&str, &str)]) -> Page {
        let url = self.url(path);
        let mut encoded = url.clone();
        encoded.query_pairs_mut().clear().extend_pairs(fields);
        let mut headers = HeaderMap::new();
        for (name, value) in [
            (header::COOKIE, self.cookie_header().as_str()),
            (header::ORIGIN, url.origin().ascii_serialization().as_str()),
            (header::CONTENT_TYPE, "application/x-www-form-urlencoded"),
        ] {
            headers.insert(name, value.parse().expect("a valid header value"));
        }
        let body = encoded.query().unwrap_or_default();
        let response = background::post(url.as_str(), &headers, body.as_bytes());
        self.receive(url, response)
    }

    /// Submits a page's form with its prefilled values, except for `overrides`.
    #[track_caller]
    pub fn submit_form(&self, path: &str, page: &Page, overrides: &[(&str, &str)]) -> Page {
        let prefilled = fields(&page.body);
        let prefilled = prefilled.iter().map(|(name, value)| (&**name, &**value));
        let kept = prefilled.filter(|(name, _)| overrides.iter().all(|it| it.0 != *name));
        self.post(path, &Vec::from_iter(kept.chain(overrides.iter().copied())))
    }

    /// Like [`Self::post`], but gives the confirmation if the response asks for one.
    #[track_caller]
    pub fn post_confirmed(&self, path: &str, fields: &[(&str, &str)]) -> Page {
        let page = self.post(path, fields);
        let Some((_, rest)) = page.body.split_once("name=\"confirmed\" value=\"") else {
            return page;
        };
        let (sentence, _) = rest.split_once('"').expect("the attribute ends");
        self.post(path, &[fields, &[("confirmed", sentence)]].concat())
    }

    /// Follows redirects, and returns the final page.
    #[track_caller]
    pub fn follow(&self, mut page: Page) -> Page {
        for _ in 0..REDIRECTS_MAX {
            let Some(location) = page.location() else {
                return page;
            };
            let next = page.url.join(location).expect("a valid redirect");
            page = self.get(next.as_str());
        }
        panic!("redirect loop at {}", page.url);
    }

    /// Requests a page and follows redirects.
    #[track_caller]
    pub fn open(&self, path: &str) -> Page {
        self.follow(self.get(path))
    }

    /// The value of the `Cookie` header that the next request will have.
    #[must_use]
    pub fn cookie_header(&self) -> String {
        let cookies = self.cookies.lock();
        let pairs = cookies
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        pairs.collect::<Vec<_>>().join("; ")
    }

    /// Submits a form that must succeed with a redirect.
    #[track_caller]
    fn submit(self, path: &str, fields: &[(&str, &str)]) -> Self {
        self.post(path, fields).expect(303);
        self
    }

    #[track_caller]
    fn url(&self, path: &str) -> Url {
        let base = if path.starts_with('/') {
            self.base.as_str()
        } else {
            ""
        };
        Url::parse(&format!("{base}{path}")).expect("a path or a URL")
    }

    #[track_caller]
    fn receive(&self, url: Url, response: Option<Response>) -> Page {
        let response = response.unwrap_or_else(|| panic!("no response from {url}"));
        for line in response.headers.get_all(header::SET_COOKIE) {
            let line = line.to_str().expect("an ASCII cookie");
            let pair = line.split(';').next().and_then(|pair| pair.split_once('='));
            match pair.expect("a cookie has a name and a value") {
                (name, "") => self.cookies.lock().remove(name),
                (name, value) => self.cookies.lock().insert(name.into(), value.into()),
            };
        }
        Page {
            url,
            status: response.status,
            headers: response.headers,
            body: response.body,
        }
    }
}

//! Validates the URLs of HTTP requests and WebSocket connections. Errors quote no credentials.

use url::Url;

use crate::monitor::web_login_defect;
use crate::problem::Problems;
use crate::redact;
use crate::text::{Lookalike, is_paste_artifact};

/// Maximum length of a new URL after percent-encoding, in bytes.
pub(in crate::monitor) const URL_MAX: usize = 4096;
/// Maximum length of a URL that is parsed. Earlier versions applied [`URL_MAX`] only to the input.
/// Percent-encoding can triple its length, and Punycode can lengthen a hostname further.
pub(super) const PARSED_MAX: usize = 8 * URL_MAX;

/// The two schemes that a setting accepts.
pub(super) struct Schemes {
    plain: &'static str,
    secure: &'static str,
    /// For the error "… is not DESCRIPTION".
    description: &'static str,
    example: &'static str,
}

pub(super) const HTTP_SCHEMES: Schemes = Schemes {
    plain: "http",
    secure: "https",
    description: "an HTTP or HTTPS URL",
    example: "https://example.com/health",
};

pub(super) const TOKEN_SCHEMES: Schemes = Schemes {
    example: "https://login.example.com/oauth/token",
    ..HTTP_SCHEMES
};

pub(super) const WS_SCHEMES: Schemes = Schemes {
    plain: "ws",
    secure: "wss",
    description: "a WebSocket URL",
    example: "wss://example.com/live",
};

/// Returns the URL without its fragment. The caller applies the address policy.
pub(super) fn check(
    field: &str,
    input: Option<&str>,
    schemes: &Schemes,
    problems: &mut Problems,
) -> Option<Url> {
    let text = input.unwrap_or_default().trim();
    let parsed = schemes.parse(text);
    let parsed = parsed.map_err(|(message, remedy)| problems.add(field, message, remedy));
    let mut url = parsed.ok()?;
    if url.port() == Some(0) {
        let message = format!("`{}` specifies port 0", redact::url_like(text));
        problems.add(field, message, "use a port from 1 to 65535");
    }
    url.set_fragment(None);
    Some(url)
}

impl Schemes {
    fn accepts(&self, url: &Url) -> bool {
        [self.plain, self.secure].contains(&url.scheme())
    }

    /// The error is a message and its remedy.
    fn parse(&self, text: &str) -> Result<Url, (String, String)> {
        let example = || format!("use a URL such as {}", self.example);
        if text.is_empty() {
            return Err(("the URL is missing".to_owned(), example()));
        }
        if text.len() > PARSED_MAX {
            let message = format!("the URL is too long ({} bytes)", text.len());
            return Err((message, format!("use at most {URL_MAX} bytes")));
        }
        if let Some((at, unseen)) = Lookalike::first_invisible(text) {
            // It would be percent-encoded, so the check would request a different page.
            let message = format!("the URL contains {unseen} at position {}", at + 1);
            return Err((message, unseen.remedy()));
        }
        let parsed = match Url::parse(text) {
            Ok(url) if self.accepts(&url) => return Ok(url),
            rejected => rejected,
        };
        let shown = redact::url_like(text);
        let bare = text.trim_matches(|c| is_paste_artifact(c) || matches!(c, '<' | '>'));
        let address = || redact::url_like(self.without_scheme(bare));
        let Self { plain, secure, .. } = self;
        Err(match parsed {
            Err(_) if Url::parse(bare).is_ok_and(|url| self.accepts(&url)) => (
                format!("`{shown}` has extra characters around the URL"),
                format!("use {}", redact::url_like(bare)),
            ),
            Ok(url) if text.contains("://") => (
                format!("`{shown}` is not {}", self.description),
                match (url.scheme(), shown.split_once("://")) {
                    ("http", Some((_, rest))) => format!("use {plain}://{rest}"),
                    ("https", Some((_, rest))) => format!("use {secure}://{rest}"),
                    _ => example(),
                },
            ),
            // `example.com:8080/x` is parsed with a scheme of `example.com`.
            Ok(_) | Err(url::ParseError::RelativeUrlWithoutBase) => (
                format!("`{shown}` is not a valid URL"),
                format!(
                    "use {secure}://{0}, or {plain}://{0} without TLS",
                    address()
                ),
            ),
            Err(error) => match web_login_defect(text) {
                Some((message, remedy)) => (format!("the URL {message}"), remedy),
                None => (format!("`{shown}` is not a valid URL: {error}"), example()),
            },
        })
    }

    /// What follows a mistyped scheme such as `http//` or `https:`, or follows `//`.
    fn without_scheme<'a>(&self, text: &'a str) -> &'a str {
        let after = |scheme: &str| {
            let (start, rest) = text.split_at_checked(scheme.len())?;
            (start.eq_ignore_ascii_case(scheme) && rest.starts_with([':', '/'])).then_some(rest)
        };
        let rest = after(self.secure).or_else(|| after(self.plain));
        rest.unwrap_or(text).trim_start_matches([':', '/'])
    }
}

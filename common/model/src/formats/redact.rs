//! Redaction of credentials in URLs, headers and other user input.
//!
//! Outside the agent, targets are always displayed without user info and query values. A [`Secret`]
//! prints as `…`, and reading it requires a call to `expose`.

use std::fmt;
use std::net::Ipv6Addr;

use url::Url;

mod body;
mod echo;
mod passwords;
mod tokens;
mod unescape;

pub use body::is_masked_body;
pub(crate) use body::json_members;
pub use echo::SentSecrets;
pub use tokens::{contains_token, mask_tokens, reject_token};

/// A string that is never printed, such as a password, token or credential header.
#[derive(Clone, Default, Eq, Hash, PartialEq)]
pub struct Secret(String);

impl Secret {
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// The plaintext, for use in a request, transmission to an agent, or encryption.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl From<&str> for Secret {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

// Do not extend the word lists in this module. They only keep likely credentials out of the screens and
// exports of editors. Viewers get no body, login or custom header, whatever its name.

/// Words that suggest a credential wherever they occur in a name.
const CREDENTIAL_WORDS: [&str; 5] = ["passw", "secret", "token", "apikey", "api_key"];
/// Words that suggest a credential only as a whole part of a name.
const CREDENTIAL_PARTS: &str = "auth authorization code cookie credential credentials jwt key pass pin \
                                pw pwd session sig signature";

/// Whether the name of a parameter or field suggests a credential, as `api_key`, `apiKey` and `PINCode` do.
pub(crate) fn is_credential(name: &str) -> bool {
    is_credential_without(name, None)
}

/// Like [`is_credential`], but ignores one of the [`CREDENTIAL_PARTS`].
fn is_credential_without(name: &str, ignored: Option<&str>) -> bool {
    let is_lower = |at: usize| name.as_bytes().get(at).is_some_and(u8::is_ascii_lowercase);
    let mut parts = String::new();
    for (at, character) in name.char_indices() {
        if character.is_ascii_uppercase() && at > 0 && (is_lower(at - 1) || is_lower(at + 1)) {
            parts.push('_');
        }
        parts.push(character.to_ascii_lowercase());
    }
    let mut parts = parts.split(|character: char| !character.is_ascii_alphabetic());
    parts.any(|part| Some(part) != ignored && CREDENTIAL_PARTS.split(' ').any(|word| word == part))
        || credential_words(name).next().is_some()
}

/// The [`CREDENTIAL_WORDS`] in a text, in any case, and with `-` read as `_`.
fn credential_words(text: &str) -> impl Iterator<Item = &'static str> + use<> {
    let text = text.to_ascii_lowercase().replace('-', "_");
    let all = CREDENTIAL_WORDS.into_iter();
    all.filter(move |word| text.contains(word))
}

/// Words in a header's name that make its value a secret.
const SECRET_HEADER_WORDS: [&str; 9] = [
    "authorization",
    "cookie",
    "token",
    "secret",
    "password",
    "api-key",
    "apikey",
    "auth",
    "session",
];

/// Values of at least this many characters are masked under most names, because gateways and firewalls
/// choose their own. Masking shorter ones would erase words such as `prod` from every excerpt.
const MASKED_VALUE_MIN: usize = 16;
/// Standard request headers whose long values are not credentials.
const VISIBLE_HEADERS: [&str; 6] = [
    "cache-control",
    "host",
    "origin",
    "range",
    "referer",
    "user-agent",
];
const VISIBLE_HEADER_PREFIXES: [&str; 2] = ["accept", "content-"];

/// Whether a header's name suggests that its value is a credential. The names cannot be extended,
/// because stored steps are validated against them.
#[must_use]
pub fn is_secret_header(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.ends_with("-key") || SECRET_HEADER_WORDS.iter().any(|word| name.contains(word))
}

/// Whether a request header is a credential, which does not follow a redirect to another origin. This
/// covers more names than [`is_secret_header`].
#[must_use]
pub fn is_credential_header(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    is_secret_header(&name)
        || name.ends_with("key")
        || ["jwt", "passw", "credential"]
            .iter()
            .any(|word| name.contains(word))
}

/// Whether a request header's value is hidden wherever it is shown: it is a credential, or is long enough
/// to be one.
#[must_use]
pub fn is_masked_header(name: &str, value: &str) -> bool {
    is_credential_header(name)
        || (!is_visible_header(name) && value.chars().count() >= MASKED_VALUE_MIN)
}

/// Whether this is a standard request header, which even viewers can read.
#[must_use]
pub fn is_visible_header(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    VISIBLE_HEADERS.contains(&name.as_str())
        || VISIBLE_HEADER_PREFIXES
            .iter()
            .any(|it| name.starts_with(it))
}

/// Redacts a URL: removes the user info and fragment, and replaces query values with `…`.
#[must_use]
pub fn url(url: &Url) -> String {
    let mut shown = format!("{}://{}", url.scheme(), host_and_port(url));
    shown.push_str(url.path());
    if let Some(query) = url.query() {
        shown.push('?');
        push_query(&mut shown, query);
    }
    shown
}

/// Replaces the query values with `…` in a URL that has no user info.
#[must_use]
pub fn url_query(url: &str) -> String {
    let Some((base, query)) = url.split_once('?') else {
        return url.to_owned();
    };
    let mut shown = format!("{base}?");
    push_query(&mut shown, query);
    shown
}

/// Redacts and truncates a malformed URL for an error message.
#[must_use]
pub fn url_like(text: &str) -> String {
    /// The maximum number of characters that an error quotes.
    const SHOWN_MAX: usize = 100;
    if contains_token(text) {
        return "…".to_owned();
    }
    let (head, query) = match text.split_once(['?', '#']) {
        Some((head, _)) => (head, "?…"),
        None => (text, ""),
    };
    let (scheme, rest) = match head.split_once("://") {
        Some((scheme, rest)) => (format!("{scheme}://"), rest),
        None => (String::new(), head),
    };
    // An unencoded `?` or `#` may be inside a password.
    if rest.contains(':') && text[head.len()..].contains('@') {
        return "…".to_owned();
    }
    let rest = match rest.rsplit_once('@') {
        Some((_, rest)) => format!("…@{rest}"),
        None => match user_without_host(rest).filter(|_| !scheme.is_empty()) {
            Some(user) => format!("{user}:…"),
            None => rest.to_owned(),
        },
    };
    let whole = format!("{scheme}{rest}{query}");
    let mut shown: String = whole
        .chars()
        .filter(|c| !c.is_control())
        .take(SHOWN_MAX)
        .collect();
    if shown.len() < whole.len() {
        shown.push('…');
    }
    shown
}

/// The user in `USER:PASSWORD`, which has the form of `HOST:PORT` except that no number follows.
fn user_without_host(rest: &str) -> Option<&str> {
    let authority = rest.split('/').next()?;
    let (user, port) = authority.split_once(':')?;
    let port = port.trim_matches(|c: char| !c.is_alphanumeric());
    let is_address = port.bytes().all(|byte| byte.is_ascii_digit())
        || user.starts_with('[')
        || authority.parse::<Ipv6Addr>().is_ok();
    (!is_address).then_some(user)
}

fn host_and_port(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default();
    match url.port() {
        Some(port) => format!("{host}:{port}"),
        None => host.to_owned(),
    }
}

fn push_query(shown: &mut String, query: &str) {
    for (index, pair) in query.split('&').enumerate() {
        if index > 0 {
            shown.push('&');
        }
        match pair.split_once('=') {
            Some((key, _)) => {
                shown.push_str(key);
                shown.push_str("=…");
            }
            // A query without `=` may be a token as a whole.
            None => shown.push('…'),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        url(&Url::parse(text).unwrap())
    }

    #[test]
    fn a_redacted_url_has_neither_user_info_nor_query_values() {
        assert_eq!(
            shown("https://u:pw@api.example.com:8443/health?token=abc&v=1#x"),
            "https://api.example.com:8443/health?token=…&v=…"
        );
        assert_eq!(shown("http://a.example/?abc"), "http://a.example/?…");
        assert_eq!(shown("http://[::1]:80/x"), "http://[::1]/x");
    }

    #[test]
    fn a_broken_url_is_repeated_without_its_credentials() {
        assert_eq!(url_like("htp://u:pw@host/x?token=abc"), "htp://…@host/x?…");
        assert_eq!(url_like("api.example.com/health"), "api.example.com/health");
        assert!(url_like(&"x".repeat(500)).ends_with('…'));
    }

    #[test]
    fn a_login_without_a_host_is_repeated_without_its_password() {
        assert_eq!(url_like("smtp://me:hunter2"), "smtp://me:…");
        assert_eq!(url_like("redis://:1:hunter/2"), "redis://:…");
        for address in [
            "<http://a:80>",
            "tcp://[::1]:53",
            "tcp://fe80::a",
            "ws://a/b:c",
        ] {
            assert_eq!(url_like(address), address);
        }
    }

    #[test]
    fn a_token_given_in_place_of_a_url_is_not_repeated() {
        assert_eq!(url_like(&format!(" \"vta_{}\"", "0".repeat(64))), "…");
    }

    #[test]
    fn a_secret_does_not_print() {
        assert_eq!(format!("{:?}", Some(Secret::new("hunter2"))), "Some(…)");
    }

    #[test]
    fn headers_that_carry_credentials_are_known_by_name() {
        for name in [
            "Authorization",
            "Cookie",
            "Set-Cookie",
            "X-API-Key",
            "X-Auth-Token",
        ] {
            assert!(is_secret_header(name), "{name}");
        }
        for name in ["Accept", "Content-Type", "X-Request-Id"] {
            assert!(!is_secret_header(name), "{name}");
            assert!(!is_credential_header(name), "{name}");
        }
        for name in [
            "X_API_KEY",
            "AccessKey",
            "X-Jwt-Assertion",
            "Passwd",
            "Credentials",
        ] {
            assert!(
                is_credential_header(name) && !is_secret_header(name),
                "{name}"
            );
        }
    }
}

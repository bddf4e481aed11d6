//! RDAP, the protocol that registries publish domain registrations with: response parsing
//! (RFC 7480 and 9083), server discovery (RFC 9224) and caching rules. The agent makes the requests.

mod bootstrap;
mod cache;
mod registration;

use std::time::Duration;

use serde_json::Value;

pub use self::bootstrap::{BOOTSTRAP_URL, Bootstrap, has_known_service};
pub use self::cache::RateLimit;
pub use self::cache::{Cached, Current, Entries, RETRY_AFTER, Resource};
pub use self::registration::AUTO_RENEWED;
pub use self::registration::{FRESH_FOR, Registration};
use crate::outcome::{Reason, ReasonCode};
use crate::text;
use crate::time::{Time, retry_after};

/// Maximum number of characters that a reason quotes from a response.
const QUOTE_MAX: usize = 120;

/// The final HTTP response to a request, after redirects.
#[derive(Clone, Copy, Debug)]
pub struct Response<'a> {
    pub status: u16,
    /// The value of the `Retry-After` header.
    pub retry_after: Option<&'a str>,
    /// The decoded body.
    pub body: &'a [u8],
    /// Whether the body exceeded the read limit.
    pub truncated: bool,
}

/// Why a lookup has no usable response. This makes a check inconclusive.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LookupError {
    /// The reason that checks report.
    pub reason: Reason,
    /// How to fix it. May be empty.
    pub hint: String,
    /// The delay before the next request, if it differs from [`RETRY_AFTER`].
    pub retry_after: Option<Duration>,
    /// The timeout of the check that made the request, if the request timed out.
    pub timeout: Option<Duration>,
}

impl LookupError {
    /// An error with the reason `domain_unknown`.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self {
            reason: Reason::new(ReasonCode::DomainUnknown, text),
            hint: String::new(),
            retry_after: None,
            timeout: None,
        }
    }

    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = hint.into();
        self
    }
}

impl Response<'_> {
    /// The JSON body of a successful response. `server` is the subject of error messages.
    fn json(&self, server: &str, now: Time) -> Result<Value, LookupError> {
        let parse = |text: &str| serde_json::from_str::<Value>(text).ok();
        let json = text::decode(self.body).ok().and_then(|text| parse(&text));
        // Some registries send contact details in a legacy encoding.
        let json = json.or_else(|| parse(&String::from_utf8_lossy(self.body)));
        if !(200..300).contains(&self.status) {
            return Err(self.error(server, self.status, json.as_ref(), now));
        }
        if self.truncated {
            let text = format!("the response of {server} is too large");
            return Err(LookupError::new(text));
        }
        json.ok_or_else(|| {
            let start = &self.body[..self.body.len().min(QUOTE_MAX * 4)];
            let start = quote(&String::from_utf8_lossy(start));
            LookupError::new(format!("the response of {server} is not JSON: {start}"))
        })
    }

    /// The error for a status code, with the message of the error body (RFC 9083, section 6).
    fn error(&self, server: &str, status: u16, body: Option<&Value>, now: Time) -> LookupError {
        let mut text = format!("{server} returned HTTP {status}");
        if status == 429 {
            text.push_str(" (rate limit exceeded)");
        }
        if let Some(message) = body.and_then(error_message) {
            text = format!("{text}: {message}");
        }
        let mut error = LookupError::new(text);
        error.reason = error.reason.with_status(status);
        error.retry_after = self.retry_after.and_then(|value| retry_after(value, now));
        error
    }
}

/// The quoted title and description of an RDAP error body.
fn error_message(body: &Value) -> Option<String> {
    let mut parts: Vec<&str> = strings(&body["title"])
        .chain(strings(&body["description"]))
        .collect();
    parts.dedup();
    (!parts.is_empty()).then(|| quote(&parts.join(": ")))
}

/// The elements of an array. Any other value counts as an array of one.
fn elements(value: &Value) -> impl Iterator<Item = &Value> {
    let single = std::slice::from_ref(value);
    value.as_array().map_or(single, Vec::as_slice).iter()
}

fn strings(value: &Value) -> impl Iterator<Item = &str> {
    elements(value).filter_map(Value::as_str)
}

/// A server's text as one bounded line in backticks.
fn quote(text: &str) -> String {
    let start = text::truncate_after(text.trim(), QUOTE_MAX);
    format!("`{}`", start.replace(char::is_control, " "))
}

#[cfg(test)]
mod tests;

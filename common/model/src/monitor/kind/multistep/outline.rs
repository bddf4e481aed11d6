//! What a failed step may report about a response that it was meant to capture from.
//!
//! Such a response usually contains a credential. Masking knows only the values that were captured,
//! which excludes a renamed token and the refresh token next to it.

use serde_json::Value;

use super::Step;
use crate::assertion::JsonAssertion;
use crate::redact::{SentSecrets, is_credential};

/// The minimum length of a token under a key that suggests a credential, and under any other key,
/// in bytes. Shorter values are usually states or error codes, which a reason should quote.
const NAMED_TOKEN_MIN: usize = 8;
const TOKEN_MIN: usize = 16;
/// Limits the work of masking, which searches for each token separately.
const TOKENS_MAX: usize = 64;

impl Step {
    /// Whether a result shows only the [`Outline`] of a response with this status.
    #[must_use]
    pub fn withholds_values(&self, status: u16) -> bool {
        !self.captures.is_empty() && (200..400).contains(&status)
    }
}

/// The structure of a response body. Empty unless the body is a JSON object or array.
#[derive(Default)]
pub struct Outline {
    /// The top-level keys, without values.
    text: String,
    tokens: Vec<String>,
}

impl Outline {
    /// The outline of a decoded body.
    #[must_use]
    pub fn of(body: &str) -> Self {
        let document = JsonAssertion::document(body).unwrap_or_default();
        let text = match &document {
            Value::Object(entries) => {
                let entry = |key: &String| format!("{}: …", Value::from(key.as_str()));
                let entries: Vec<String> = entries.keys().map(entry).collect();
                format!("{{{}}}", entries.join(", "))
            }
            Value::Array(_) => "[…]".to_owned(),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => String::new(),
        };
        let mut found = Vec::new();
        find_tokens(&document, false, &mut found);
        found.sort_by_key(|&(is_named, _)| !is_named);
        let tokens = found.iter().take(TOKENS_MAX).map(|it| it.1.to_owned());
        Self {
            text,
            tokens: tokens.collect(),
        }
    }

    /// The body excerpt.
    #[must_use]
    pub fn excerpt(&self, secrets: &SentSecrets) -> String {
        secrets.excerpt(&self.text, false)
    }

    /// The strings that look like credentials, which a failed assertion could quote.
    #[must_use]
    pub fn tokens(&self) -> &[String] {
        &self.tokens
    }
}

/// Collects each token, and whether its key suggests a credential.
fn find_tokens<'a>(value: &'a Value, is_named: bool, found: &mut Vec<(bool, &'a str)>) {
    match value {
        Value::Object(entries) => {
            for (key, child) in entries {
                find_tokens(child, is_credential(key), found);
            }
        }
        Value::Array(elements) => {
            for element in elements {
                find_tokens(element, is_named, found);
            }
        }
        Value::String(text) => {
            let is_token = match is_named {
                true => text.len() >= NAMED_TOKEN_MIN,
                false => {
                    text.len() >= TOKEN_MIN
                        && !text.contains(' ')
                        && text.contains(|c: char| c.is_ascii_digit())
                }
            };
            if is_token {
                found.push((is_named, text.as_str()));
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

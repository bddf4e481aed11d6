//! Finds the credentials in a request body.

use serde_json::Value;
use url::form_urlencoded;

use super::{credential_words, is_credential_without};
use crate::form_data;

/// Whether a request body may contain a credential, and is therefore hidden wherever it is shown. Its text
/// is searched too, for XML, GraphQL and malformed JSON.
#[must_use]
pub fn is_masked_body(body: &str) -> bool {
    // Valid JSON often has options such as `max_tokens`.
    let is_json = parse_json(body).is_some();
    credential_words(body).any(|word| word != "token" || !is_json)
        || !credentials(body).is_empty()
        || (!is_json && names(body).any(is_credential_field))
}

/// The words that precede `>`, `:` or `="`, as the names in XML, YAML and malformed JSON do.
fn names(text: &str) -> impl Iterator<Item = &str> {
    let signs = text.match_indices(['>', ':', '=']);
    signs
        .filter(|(at, sign)| *sign != "=" || text[at + 1..].starts_with(['"', '\'']))
        .filter_map(|(at, _)| {
            let before = text[..at].trim_end_matches([' ', '"', '\'']);
            before
                .rsplit(|it: char| !it.is_ascii_alphanumeric() && !"_-".contains(it))
                .next()
        })
}

/// Fields such as `country_code` are common.
fn is_credential_field(name: &str) -> bool {
    is_credential_without(name, Some("code"))
}

/// The names and values of the JSON strings and form fields that are credentials.
pub(super) fn credentials(body: &str) -> Vec<(String, String)> {
    let mut fields: Vec<(String, String)> = match parse_json(body) {
        Some(document) => json_members(&document)
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value.as_str()?.to_owned())))
            .collect(),
        None => {
            let body = trimmed(body);
            let parts = form_data::parts(body).map(|(name, it)| (name.into(), it.trim().into()));
            let pairs = form_urlencoded::parse(body.as_bytes()).into_owned();
            let pairs = pairs.filter(|(name, _)| !name.contains(char::is_whitespace));
            pairs.chain(parts).collect()
        }
    };
    // The padding of base64 data is no value.
    fields.retain(|(name, value)| !matches!(value.as_str(), "" | "=") && is_credential_field(name));
    fields
}

fn parse_json(body: &str) -> Option<Value> {
    serde_json::from_str(trimmed(body)).ok()
}

fn trimmed(body: &str) -> &str {
    body.trim_start_matches('\u{feff}').trim()
}

/// Each string and number in a document, with its nearest key.
pub(crate) fn json_members(document: &Value) -> Vec<(&str, &Value)> {
    let (mut members, mut pending) = (Vec::new(), vec![("", document)]);
    while let Some((key, value)) = pending.pop() {
        match value {
            Value::Object(map) => pending.extend(map.iter().map(|(key, it)| (key.as_str(), it))),
            Value::Array(items) => pending.extend(items.iter().map(|it| (key, it))),
            Value::String(_) | Value::Number(_) => members.push((key, value)),
            Value::Bool(_) | Value::Null => {}
        }
    }
    members
}

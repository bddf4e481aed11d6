//! Finds the credentials in a JSON or URL-encoded request body. Other formats are not searched.

use serde_json::Value;
use url::form_urlencoded;

/// Words in a field's name that make its value a credential.
const CREDENTIAL_WORDS: [&str; 5] = ["passw", "secret", "token", "apikey", "api_key"];

/// Whether a request body contains a credential, and is therefore hidden wherever it is shown.
#[must_use]
pub fn is_masked_body(body: &str) -> bool {
    !credentials(body).is_empty()
}

/// The names and values of the credentials. A number is an option, such as `max_tokens`.
pub(super) fn credentials(body: &str) -> Vec<(String, String)> {
    let body = body.trim_start_matches('\u{feff}').trim();
    let mut fields: Vec<(String, String)> = match serde_json::from_str::<Value>(body) {
        Ok(document) => json_members(&document)
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value.as_str()?.to_owned())))
            .collect(),
        Err(_) => form_urlencoded::parse(body.as_bytes())
            .into_owned()
            .filter(|(name, _)| !name.contains(char::is_whitespace))
            .collect(),
    };
    fields.retain(|(name, value)| {
        let name = name.to_ascii_lowercase().replace('-', "_");
        !value.is_empty() && CREDENTIAL_WORDS.iter().any(|word| name.contains(word))
    });
    fields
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

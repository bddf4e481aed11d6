//! Finds credentials that are written in a step instead of in `secret`.

use std::collections::BTreeSet;

use serde_json::Value;
use url::form_urlencoded;

use super::StepDraft;
use super::template::{Encoding, Substitution, is_name};
use crate::redact::{is_credential, is_credential_header, json_members};
use crate::text::excerpt;

/// Replaces each variable. A number is valid JSON both inside and outside a string.
const VARIABLE: &str = "7305918264073";

impl StepDraft {
    /// The headers, form fields, query parameters and JSON keys with a credential's name and no variable.
    pub(super) fn literal_credentials(&self) -> BTreeSet<String> {
        let marked = |text: &str| {
            let marked = Substitution::new(&|_| Some(VARIABLE)).apply(text, Encoding::Verbatim);
            marked.unwrap_or_default()
        };
        let decoded = |text: &str| {
            let pairs = form_urlencoded::parse(text.as_bytes());
            pairs.into_owned().collect::<Vec<_>>()
        };
        let url = marked(self.url().split('#').next().unwrap_or_default());
        let mut pairs = decoded(url.split_once('?').unwrap_or_default().1);
        pairs.extend(self.form.iter().map(|it| (it.0.clone(), marked(&it.1))));
        let body = marked(self.request.body.as_deref().unwrap_or_default());
        match serde_json::from_str::<Value>(&body) {
            Ok(document) => {
                for (key, value) in json_members(&document) {
                    let text = value
                        .as_str()
                        .map_or_else(|| value.to_string(), str::to_owned);
                    pairs.push((key.to_owned(), text));
                }
            }
            // In a body of another format, the text before `=` could contain the credential.
            Err(_) => pairs.extend(decoded(&body).into_iter().filter(|it| is_field(&it.0))),
        }
        // A number of tokens is an option, such as `max_tokens`.
        let is_count = |name: &str, value: &str| {
            name.to_ascii_lowercase().contains("tokens") && value.parse::<f64>().is_ok()
        };
        pairs.retain(|(name, value)| is_credential(name) && !is_count(name, value));
        for line in self.request.header.iter().flatten() {
            let header = line.split_once(':').filter(|it| is_credential_header(it.0));
            pairs.extend(header.map(|(name, value)| (name.to_owned(), marked(value.trim()))));
        }
        pairs.retain(|(_, value)| !value.is_empty() && !value.contains(VARIABLE));
        pairs.iter().map(|(name, _)| excerpt(name)).collect()
    }
}

fn is_field(name: &str) -> bool {
    is_name(&name.replace(['[', ']', '.', '-'], "_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_header_without_a_variable_is_a_literal_credential() {
        let mut step = StepDraft::default();
        let headers = ["api_key: abc", "x-jwt: {{jwt}}", "accept: text/plain"];
        step.request.header = Some(headers.map(str::to_owned).into());
        assert_eq!(Vec::from_iter(step.literal_credentials()), ["api_key"]);
    }

    #[test]
    fn a_number_of_tokens_is_no_credential() {
        let mut step = StepDraft::default();
        step.request.body = Some(r#"{"max_tokens": 5, "pin": 1234, "clientsecret": "a"}"#.into());
        let found = Vec::from_iter(step.literal_credentials());
        assert_eq!(found, ["clientsecret", "pin"]);
    }
}

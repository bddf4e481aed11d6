//! Finds the secret in the text of a field. A form shows [`MASK`] instead of a stored secret.

use vigilmon_common::monitor::ServerUrl;
use vigilmon_common::redact::{is_masked_body, is_masked_header, url_like};
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::{Key, Syntax, ValueType};

/// Redacts a value for the list of changes, which shows only that a secret is new.
pub(super) fn without_secret<M>(key: &Key<M>, text: String) -> String {
    let is_server_url = matches!(key.value, ValueType::Text(_)) && key.syntax == Syntax::ServerUrl;
    if is_server_url && ServerUrl::contains_password(&text) {
        return url_like(&text);
    }
    match split_at_secret(key, &text) {
        None | Some((_, MASK)) => text,
        Some((name, _)) => format!("{name}new value"),
    }
}

/// Removes whitespace around the placeholder, which would turn it into a new secret. Other secrets keep theirs.
pub(super) fn trim_mask<M>(key: &Key<M>, text: &mut String) {
    if let Some((name, secret)) = split_at_secret(key, text)
        && secret.trim() == MASK
    {
        *text = format!("{name}{MASK}");
    }
}

/// Whether a new secret was entered next to the placeholder, instead of replacing it. In a URL, the
/// character may be meant literally, so it counts only at the start or end of a secret.
pub(super) fn has_leftover_mask<M>(key: &Key<M>, text: &str) -> bool {
    let is_joined = |it: &str| it.trim() != MASK && (it.starts_with(MASK) || it.ends_with(MASK));
    let query = text
        .split_once('?')
        .filter(|_| key.syntax == Syntax::WebUrl);
    let is_in_secret = |(_, secret): (&str, &str)| secret != MASK && secret.contains(MASK);
    let is_body = matches!(key.value, ValueType::Body(_) | ValueType::SecretBody(_));
    (!is_body && split_at_secret(key, text).is_some_and(is_in_secret))
        || query.is_some_and(|(_, query)| query.split(['&', '=']).any(is_joined))
}

/// The text before the secret, and the secret.
fn split_at_secret<'a, M>(key: &Key<M>, text: &'a str) -> Option<(&'a str, &'a str)> {
    let after = |separator| Some(text.split_at(text.find(separator).map_or(0, |at| at + 1)));
    match &key.value {
        ValueType::SecretBody(_) | ValueType::Secret(_) | ValueType::PrivateKey(_) => {
            Some(("", text))
        }
        ValueType::Secrets(_) => after('='),
        // Without a password, the username is the secret.
        ValueType::Basic(_) => after(':').map(|it| if it.1.is_empty() { ("", text) } else { it }),
        ValueType::RequestHeaders(_) => {
            let (name, value) = text.split_once(':')?;
            let value = value.trim_start();
            let is_secret = value.contains(MASK) || is_masked_header(name.trim(), value);
            is_secret.then(|| text.split_at(text.len() - value.len()))
        }
        ValueType::Body(_) if key.syntax == Syntax::RequestBody => {
            let is_secret =
                text.trim_start().starts_with(MASK) || is_masked_body(text.trim_end_matches(MASK));
            is_secret.then_some(("", text))
        }
        _ => None,
    }
}

//! Validates an object as `apply` would, so that one bad object cannot invalidate the output.

use vigilmon_common::time::Time;

use super::names::Taken;
use super::text::variables;
use super::{Document, Object, Text};
use crate::configuration::{self, Invalid};

/// Keys that are removed if they are invalid. Any other invalid key causes the object to be skipped.
const DISPENSABLE: [&str; 10] = [
    "accent",
    "announce",
    "description",
    "host",
    "labels",
    "language",
    "logo",
    "reason",
    "runbook_url",
    "token",
];
/// Keys that refer to files.
const FILES: [&str; 4] = ["tls_ca", "client_cert", "client_key", "logo"];
/// Keys whose values can include credentials that an error message would quote.
const ADDRESSES: [&str; 6] = ["url", "address", "host", "name", "server", "resolver"];
/// The settings of a channel that a variable cannot replace.
const STRUCTURED: [&str; 2] = ["template", "header"];

/// Replaces each unusable URL, token or recipient of a channel with a new variable, so that the
/// references to the channel survive. `taken` has the variables that are in use.
pub(super) fn replace_unusable(channel: &mut Object, taken: &mut Taken, now: Time) {
    // A service can report its problems one at a time.
    while let Some((key, message)) = first_unusable(channel, now) {
        let name = variable_name(channel, &key);
        let name = taken.reserve(&name, |number| format!("{name}_{number}"));
        channel.options.set(&key, Text::variable(&name));
        channel.warn(format!(
            "set the variable {name}, because `{key}` {message}"
        ));
    }
}

/// The key of a setting that a variable can replace, and its problem.
fn first_unusable(channel: &Object, now: Time) -> Option<(String, String)> {
    let mut options = channel.options.0.iter();
    let empty = options.find(|(_, value)| *value == Document::from(""));
    if let Some((key, _)) = empty.filter(|(key, _)| !STRUCTURED.contains(&key.as_str())) {
        return Some((key.clone(), "is empty".to_owned()));
    }
    let prefix = format!("{}.", channel.type_name?);
    problems(channel, now).0.iter().find_map(|invalid| {
        let key = invalid.field.strip_prefix(&prefix)?;
        let is_plain = key.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        (is_plain && !STRUCTURED.contains(&key)).then(|| (key.to_owned(), message(invalid, key)))
    })
}

/// Such as `OPS_DISCORD_URL`. The service stands in for a name that has no use in a variable.
fn variable_name(channel: &Object, key: &str) -> String {
    let owner = match channel.name.starts_with(|c: char| c.is_ascii_alphabetic()) {
        true => channel.name.as_str(),
        false => channel.type_name.unwrap_or_default(),
    };
    let words = owner.split(|c: char| !c.is_ascii_alphanumeric());
    let words: Vec<_> = words.filter(|it| !it.is_empty()).chain([key]).collect();
    words.join("_").to_ascii_uppercase()
}

/// The problems of the settings that contain no variables, and the warnings about the address.
fn problems(object: &Object, now: Time) -> (Vec<Invalid>, Vec<String>) {
    let mut document = object.document();
    let mut variable_keys = Vec::new();
    replace_variables(&mut document, object.type_name, &mut variable_keys);
    let list = (object.kind.list().to_owned(), vec![document].into());
    let mut warnings = Vec::new();
    let mut problems = configuration::validate(&Document::Map(vec![list]), now, &mut warnings);
    problems.retain(|invalid| {
        let in_step = invalid.field.find("steps[").map(|at| &invalid.field[at..]);
        let key = in_step.unwrap_or_else(|| last_key(invalid));
        variable_keys.iter().all(|it| it != key)
    });
    if variable_keys
        .iter()
        .any(|it| ADDRESSES.contains(&it.as_str()))
    {
        warnings.clear();
    }
    (problems, warnings)
}

fn last_key(invalid: &Invalid) -> &str {
    invalid.field.rsplit('.').next().unwrap_or_default()
}

/// Removes invalid settings that the object can do without, or marks it as skipped.
pub(super) fn validate(object: &mut Object, now: Time) {
    let mut reasons = Vec::new();
    let (problems, warnings) = problems(object, now);
    for warning in warnings {
        // The importer may have reported the same cause with its own remedy.
        let cause = warning.split(';').next().unwrap_or_default();
        if !object.warnings.iter().any(|it| it.starts_with(cause)) {
            object.warn(warning);
        }
    }
    for invalid in problems {
        let key = last_key(&invalid);
        let (field, message) = (&invalid.field, message(&invalid, key));
        if DISPENSABLE.contains(&field.as_str()) {
            object.fields.remove(field);
            object.warn(format!("`{field}` is not imported: {message}"));
        } else {
            reasons.push(format!("{field}: {message}"));
        }
    }
    if !reasons.is_empty() {
        object.skipped = Some(reasons.join("; "));
    }
}

fn message(invalid: &Invalid, key: &str) -> String {
    if !ADDRESSES.contains(&key) {
        return invalid.message.clone();
    }
    let parts = invalid.message.split('`').enumerate();
    // A single character is the subject of the message, not an address.
    let masked = parts.map(|(at, part)| {
        match at % 2 == 1 && part.len() > 1 && part.contains(['@', '?', '=', '/']) {
            true => "…",
            false => part,
        }
    });
    masked.collect::<Vec<_>>().join("`")
}

fn has_variables(value: &Document) -> bool {
    matches!(value, Document::Text(text) if variables(text).next().is_some())
}

/// Replaces the values that contain variables, so that the other values can be validated. Collects
/// the keys that cannot be validated as a result.
fn replace_variables(map: &mut Document, type_name: Option<&str>, keys: &mut Vec<String>) {
    let Document::Map(entries) = map else {
        return;
    };
    entries.retain_mut(|(key, value)| match value {
        Document::Map(_) => {
            replace_variables(value, type_name, keys);
            true
        }
        Document::List(steps) if key == "steps" => {
            for (index, step) in steps.iter_mut().enumerate() {
                let mut own = Vec::new();
                replace_variables(step, type_name, &mut own);
                keys.extend(own.iter().map(|key| format!("steps[{index}].{key}")));
            }
            true
        }
        Document::List(items) if items.iter().any(has_variables) => {
            items.retain(|item| !has_variables(item));
            if items.is_empty() {
                keys.push(key.clone());
            }
            !items.is_empty()
        }
        Document::Text(text) if variables(text).next().is_some() => {
            keys.push(key.clone());
            if key == "client_cert" || key == "client_key" {
                keys.extend(["client_cert".to_owned(), "client_key".to_owned()]);
            }
            *text = stand_in(key, text, type_name);
            !FILES.contains(&key.as_str())
        }
        _ => true,
    });
}

/// A value that does not conflict with the object's other settings.
fn stand_in(key: &str, text: &str, type_name: Option<&str>) -> String {
    let value = match key {
        "url" => {
            let scheme = match (text.split_once("://"), type_name) {
                (Some((scheme, _)), _) if !scheme.contains('$') => scheme,
                (_, Some("ws")) => "wss",
                (_, Some("redis")) => "rediss",
                (_, Some("mqtt")) => "mqtts",
                (_, Some(database @ ("postgres" | "mysql"))) => database,
                _ => "https",
            };
            return format!("{scheme}://example.com/path");
        }
        "oauth_token_url" | "proxy" => "http://example.com",
        "address" => "example.com:443",
        "host" | "name" => "example.com",
        "server" | "resolver" => "192.0.2.1",
        "basic" | "oauth_client" => "user:password",
        "method" => "POST",
        "every" => "1d",
        "timeout" => "100ms",
        "for" => "1m",
        "cron" => "0 0 * * *",
        "tz" => "UTC",
        _ => "1",
    };
    value.to_owned()
}

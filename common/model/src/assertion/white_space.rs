//! Detects keywords that differ from a JSON body only in whitespace, such as `"status":"ok"` and
//! `"status": "ok"`.
//!
//! `contains` matches exactly, so the check fails. The hint suggests an equivalent JSON assertion,
//! which ignores whitespace.

use serde_json::Value;

use crate::redact::SentSecrets;

/// In an edit, `--json` would replace the other assertions and keep the keyword.
const EDIT_NOTE: &str = "(in an edit, use --add-json and --remove-contains)";

/// Whether `text` contains `keyword`, ignoring whitespace in both.
pub(super) fn contains_ignoring_whitespace(text: &str, keyword: &str) -> bool {
    let bare = |text: &str| -> String { text.chars().filter(|c| !c.is_whitespace()).collect() };
    let keyword = bare(keyword);
    !keyword.is_empty() && bare(text).contains(&keyword)
}

/// Suggests a JSON assertion to replace `keyword`.
pub(super) fn hint(document: &Value, keyword: &str, secrets: &SentSecrets) -> String {
    let pair = pair(keyword);
    let path = pair.as_ref().and_then(|(key, value)| {
        let parent = path_to(document, key, value, "$".to_owned())?;
        // These keys come from the response, and a masked path would not work.
        (secrets.mask(&parent) == parent).then(|| parent + &step(key))
    });
    match (path, pair) {
        (Some(path), Some((_, value))) => format!(
            "the keyword and the body differ in whitespace; use --json '{}' instead {EDIT_NOTE}",
            format!("{path} == {value}").replace('\'', r"'\''")
        ),
        _ => {
            format!(
                "the keyword and the body differ in whitespace; use --json, which ignores it {EDIT_NOTE}"
            )
        }
    }
}

/// Extracts the suggested JSON assertion from a whitespace hint.
#[must_use]
pub fn suggested(hint: &str) -> Option<String> {
    let (_, quoted) = hint.split_once("use --json '")?;
    let (quoted, _) = quoted.rsplit_once("' instead")?;
    Some(quoted.replace(r"'\''", "'"))
}

/// Whether a suggested JSON assertion is the replacement for `keyword`.
#[must_use]
pub fn replaces(assertion: &str, keyword: &str) -> bool {
    let demand = |(key, value): (String, Value)| format!("{} == {value}", step(&key));
    pair(keyword).is_some_and(|pair| assertion.ends_with(&demand(pair)))
}

/// Parses a keyword such as `"status":"ok"`, with or without braces, into its key and value.
fn pair(keyword: &str) -> Option<(String, Value)> {
    let trimmed = keyword.trim().trim_end_matches(',');
    let braced = [trimmed.to_owned(), format!("{{{trimmed}}}")];
    let object = braced
        .iter()
        .find_map(|text| match serde_json::from_str(text) {
            Ok(Value::Object(object)) if object.len() == 1 => Some(object),
            _ => None,
        })?;
    object.into_iter().next()
}

/// The path to the first object in which `key` has `value`. The parser's depth limit bounds the
/// recursion.
fn path_to(document: &Value, key: &str, value: &Value, path: String) -> Option<String> {
    if let Value::Array(elements) = document {
        let mut indexed = elements.iter().enumerate();
        return indexed.find_map(|(n, next)| path_to(next, key, value, format!("{path}[{n}]")));
    }
    let Value::Object(entries) = document else {
        return None;
    };
    if entries.get(key) == Some(value) {
        return Some(path);
    }
    let mut entries = entries.iter();
    entries.find_map(|(name, next)| path_to(next, key, value, format!("{path}{}", step(name))))
}

/// The segment of a JSONPath that selects `key`.
pub(super) fn step(key: &str) -> String {
    let letter = |c: char| c.is_ascii_alphabetic() || c == '_';
    let plain = key.chars().all(|c| letter(c) || c.is_ascii_digit());
    if plain && key.starts_with(letter) {
        format!(".{key}")
    } else {
        format!("[{}]", Value::from(key))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_suggested_assertion_can_replace_the_keyword() {
        let document = json!({ "status": "ok", "checks": [{ "it's": "Ana's" }] });
        for (keyword, assertion) in [
            (r#""status": "ok""#, r#"$.status == "ok""#),
            (r#"{"status" : "ok"}"#, r#"$.status == "ok""#),
            (r#""it's" : "Ana's","#, r#"$.checks[0]["it's"] == "Ana's""#),
        ] {
            let found = suggested(&hint(&document, keyword, &SentSecrets::default()));
            assert_eq!(found.as_deref(), Some(assertion));
            assert!(replaces(assertion, keyword));
            assert!(!replaces(assertion, r#""state": "ok""#));
        }
        assert_eq!(
            suggested(&hint(&document, "all is well", &SentSecrets::default())),
            None
        );
        assert_eq!(suggested("use --json"), None);
    }
}

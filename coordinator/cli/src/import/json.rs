//! Parses embedded JSON, and builds assertions for tools that compare JSON values as text.

use super::{Text, pattern};
use crate::configuration::tree;

/// Parses the JSON in a setting. Returns `None` if it is invalid or exceeds the limit on values.
pub(crate) fn parse(text: &str) -> Option<serde_json::Value> {
    tree::check_size(text).ok()?;
    text.parse().ok()
}

/// A step of a path into a JSON document.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Step {
    Key(String),
    Index(usize),
}

/// The JSONPath of the steps, such as `$.a['b-c'][0]`.
pub(crate) fn path(steps: &[Step]) -> String {
    let is_identifier = |key: &str| {
        key.starts_with(|c: char| !c.is_ascii_digit())
            && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    let mut path = "$".to_owned();
    for step in steps {
        path.push_str(&match step {
            Step::Index(index) => format!("[{index}]"),
            Step::Key(key) if is_identifier(key) => format!(".{key}"),
            Step::Key(key) if key.contains(|c: char| c.is_control() || "'\\".contains(c)) => {
                format!("[\"{}\"]", escape(key))
            }
            Step::Key(key) => format!("['{key}']"),
        });
    }
    path
}

/// Parses a path of keys and indexes, such as `a.b-c[0]["d.e"]`. An empty path is the root.
pub(crate) fn steps(dotted: &str) -> Option<Vec<Step>> {
    let (mut steps, mut rest) = (Vec::new(), dotted.trim_prefix('.'));
    while !rest.is_empty() {
        let (step, after) = first_step(rest)?;
        steps.push(step);
        rest = match after.strip_prefix('.') {
            Some("") => return None,
            Some(rest) => rest,
            None if after.is_empty() || after.starts_with('[') => after,
            None => return None,
        };
    }
    Some(steps)
}

/// Splits the first step from a path. A quoted key has no escapes.
fn first_step(path: &str) -> Option<(Step, &str)> {
    let Some(accessor) = path.strip_prefix('[') else {
        let (key, rest) = path.split_at(path.find(['.', '[']).unwrap_or(path.len()));
        let is_key = !key.is_empty() && !key.contains(['*', ']']);
        return is_key.then(|| (Step::Key(key.to_owned()), rest));
    };
    if let quote @ ('"' | '\'') = accessor.chars().next()? {
        let (key, rest) = accessor[1..].split_once(quote)?;
        return Some((Step::Key(key.to_owned()), rest.strip_prefix(']')?));
    }
    let (index, rest) = accessor.split_once(']')?;
    Some((Step::Index(index.parse().ok()?), rest))
}

/// Passes if the value, converted to text, is one of the texts: `3` matches both `3` and `"3"`.
pub(crate) fn equals_text(path: &str, any_of: &[Text]) -> Text {
    let mut values = Vec::new();
    for text in any_of {
        if text.literal().is_some_and(is_number_or_boolean) {
            values.push(text.clone());
        }
        values.push(string(text));
    }
    if let [value] = values.as_slice() {
        return Text::from(format!("{path} == ")).then(value);
    }
    let mut assertion = Text::from(format!("{path} in ["));
    for (index, value) in values.into_iter().enumerate() {
        assertion = assertion
            .then(if index == 0 { "" } else { ", " })
            .then(value);
    }
    assertion.then("]")
}

/// Passes if the value differs from the text. It fails if the value is missing or of another type.
pub(crate) fn differs_from_text(path: &str, value: &Text) -> Text {
    let assertion = Text::from(format!("{path} != "));
    match value.literal() {
        Some("true" | "false") => assertion.then(value),
        _ => assertion.then(string(value)),
    }
}

/// Whether the text is a number in a notation that the other tools never print, such as `5.0`. They
/// match it only with a string, whereas `==` also matches the number 5.
pub(crate) fn is_unprinted_number(text: &str) -> bool {
    let number = text.parse::<f64>().ok().filter(|it| it.is_finite());
    number.is_some_and(|it| it.to_string() != text) && !text.contains("e-") && !text.contains("e+")
}

/// Passes only if the value is this string.
pub(crate) fn equals_string(path: &str, text: &str) -> Text {
    let regex = format!("^{}$", pattern::escape(text));
    Text::from(format!("{path} matches ")).then(string(&regex.into()))
}

/// A JSON string, including its quotes.
pub(crate) fn string(text: &Text) -> Text {
    Text::from("\"").then(text.map_literals(escape)).then("\"")
}

fn escape(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

fn is_number_or_boolean(text: &str) -> bool {
    let is_number = text.trim() == text && text.parse::<serde_json::Number>().is_ok();
    is_number || text == "true" || text == "false"
}

#[cfg(test)]
mod tests {
    use vigilmon_common::assertion::JsonAssertion;

    use super::*;

    #[test]
    fn embedded_json_is_limited() {
        let list = format!("[{}1]", "1,".repeat(2_000_000));
        assert!(parse(&list).is_none() && parse("[1,1]").is_some());
        assert!(crate::import::Value::from_json(&list).is_err());
    }

    #[test]
    fn paths_are_quoted_and_values_are_compared_as_text() {
        for (dotted, value, expected) in [
            ("a.b-c[0]", "ok", r#"$.a['b-c'][0] == "ok""#),
            ("[1][2].it's", "3", r#"$[1][2]["it's"] in [3, "3"]"#),
            (
                r#"a["b.c"]['d]'][0].e"#,
                "ok",
                r#"$.a['b.c']['d]'][0].e == "ok""#,
            ),
            (r#"["it's"].a"#, "ok", r#"$["it's"].a == "ok""#),
            (".2fa", "true", r#"$['2fa'] in [true, "true"]"#),
            ("", "007 \"x\"", r#"$ == "007 \"x\"""#),
        ] {
            let assertion = equals_text(&path(&steps(dotted).unwrap()), &[value.into()]);
            assert_eq!(assertion.to_string(), expected);
            JsonAssertion::parse(expected).unwrap();
        }
        for unsupported in [
            "a..b", "a[*]", "a.*", "a[0", "a[0]b", "a.", "a['b]", "a['b'c]", "a['b']c",
        ] {
            assert_eq!(steps(unsupported), None, "{unsupported}");
        }
    }
}

//! Converts JSONata queries that are plain paths to JSON assertions. Uptime Kuma compares the result
//! as text, and fails if it is missing or null.

use serde_json::Number;

use super::tables::Row;
use crate::import::json::{self, Step};
use crate::import::{Import, Object, Text, pattern};

/// Adds the assertions, or returns the reason to skip the monitor.
pub(super) fn convert(row: &Row, monitor: &mut Object, import: &mut Import) -> Result<(), String> {
    let [query, operator, expected] = &parts(row);
    if row.flag("retry_only_on_status_code_failure") && row.flag("maxretries") {
        monitor.warn("a failed JSON assertion is now retried like any other failure");
    }
    let imported = match query.strip_circumfix("$count(", ')') {
        Some(array) => count(array.trim(), operator, expected, monitor),
        None => compare(query, operator, expected, monitor),
    };
    if imported.is_none() {
        if row.flag("upside_down") {
            return Err("its JSON query has no equivalent JSON assertion".to_owned());
        }
        monitor.drop_assertion(
            &original(row),
            "its JSON query is not a plain path with a supported comparison, so only the status \
             is checked; add a `json` assertion",
        );
    }
    import.note(
        "unlike in JSONata, a path into a response that is an array must start with an index, as \
         in `$[0].name`",
    );
    Ok(())
}

/// The query, the operator and the expected value.
fn parts(row: &Row) -> [String; 3] {
    [
        row.trimmed("json_path").unwrap_or_default(),
        row.trimmed("json_path_operator")
            .unwrap_or_else(|| "==".to_owned()),
        row.text("expected_value").unwrap_or_default().into_owned(),
    ]
}

/// The comparison as Uptime Kuma shows it.
pub(super) fn original(row: &Row) -> String {
    parts(row).join(" ")
}

fn compare(query: &str, operator: &str, expected: &str, monitor: &mut Object) -> Option<()> {
    let steps = steps(query)?;
    let path = json::path(&steps);
    let text = Text::from(expected);
    let assertion = match operator {
        // Without a path, the response need not be JSON.
        "==" if steps.is_empty() => {
            let expected = pattern::escape(expected);
            let regex = format!(r#"\A\s*(?:{expected}|"{expected}")\s*\z"#);
            monitor.options.push("matches", regex);
            return Some(());
        }
        "contains" if steps.is_empty() => {
            monitor.options.push("contains", expected);
            return Some(());
        }
        "==" if json::is_unprinted_number(expected) => json::equals_string(&path, expected),
        // A string also equals the same number, but the number 1.1 would equal the version "1.10".
        "==" if expected.parse::<Number>().is_ok() => {
            Text::from(format!("{path} == ")).then(json::string(&text))
        }
        "==" => json::equals_text(&path, &[text]),
        // A comparison with a boolean would fail for the strings "true" and "false".
        "!=" if expected == "true" => json::equals_text(&path, &["false".into()]),
        "!=" if expected == "false" => json::equals_text(&path, &["true".into()]),
        // Uptime Kuma fails for null before it compares.
        "!=" if expected == "null" => format!("{path} != null").into(),
        "!=" => {
            if expected.parse::<Number>().is_err() {
                monitor.warn("its `!=` comparison now fails if the value is not a string");
            }
            if json::is_unprinted_number(expected) {
                monitor.warn("its `!=` compares numbers by value, so 5.0 no longer differs from 5");
            }
            // Unlike any other comparison, this one passes for null.
            monitor.options.push("json", format!("{path} != null"));
            json::differs_from_text(&path, &text)
        }
        "contains" => {
            if expected.parse::<f64>().is_ok() || matches!(expected, "true" | "false") {
                monitor.warn("its `contains` comparison now fails if the value is not a string");
            }
            let regex = json::string(&pattern::escape(expected).into());
            Text::from(format!("{path} matches ")).then(regex)
        }
        "<" | "<=" | ">" | ">=" => {
            let number: Number = expected.trim().parse().ok()?;
            format!("{path} {operator} {number}").into()
        }
        _ => return None,
    };
    monitor.options.push("json", assertion);
    if steps
        .windows(2)
        .any(|it| matches!(it, [Step::Key(_), Step::Key(_)]))
    {
        monitor.warn(
            "its JSON path fails at an array without an index, whereas JSONata searches the \
             elements; for an array, write `$.items[0].name` or `$.items[*].name`",
        );
    }
    Some(())
}

fn count(array: &str, operator: &str, expected: &str, monitor: &mut Object) -> Option<()> {
    let path = json::path(&steps(array)?);
    let length: u32 = expected.trim().parse().ok()?;
    if !matches!(operator, "==" | "!=" | "<" | "<=" | ">" | ">=") {
        return None;
    }
    let assertion = format!("{path} length {operator} {length}");
    monitor.options.push("json", assertion);
    monitor.warn(
        "`$count` is imported as `length`, which differs if the value is missing or is not an \
         array; review the `json` assertion",
    );
    Some(())
}

/// Parses a JSONata path of field names and indexes, such as ``$.nodes[0].`disk-free` ``.
fn steps(query: &str) -> Option<Vec<Step>> {
    let mut steps = Vec::new();
    let mut rest = match query.strip_prefix('$') {
        Some(rest) => rest,
        None if query.is_empty() => query,
        // On their own, these are literals instead of field names.
        None if matches!(query, "true" | "false" | "null") => return None,
        None => {
            let (key, rest) = field(query)?;
            if query.starts_with(['"', '\'']) && !rest.starts_with('.') {
                return None;
            }
            steps.push(Step::Key(key.to_owned()));
            rest
        }
    };
    while !rest.is_empty() {
        if let Some(index) = rest.strip_prefix('[') {
            let (index, tail) = index.split_once(']')?;
            steps.push(Step::Index(index.trim().parse().ok()?));
            rest = tail;
        } else {
            let (key, tail) = field(rest.strip_prefix('.')?)?;
            steps.push(Step::Key(key.to_owned()));
            rest = tail;
        }
    }
    Some(steps)
}

/// Splits a leading field name from the rest of a path.
fn field(path: &str) -> Option<(&str, &str)> {
    let first = path.chars().next()?;
    if matches!(first, '`' | '"' | '\'') {
        let quoted = path[1..].split_once(first);
        return quoted.filter(|(name, _)| !name.contains('\\'));
    }
    let end = path.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
    (first.is_alphabetic() || first == '_').then(|| path.split_at(end.unwrap_or(path.len())))
}

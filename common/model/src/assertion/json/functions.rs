//! Replaces the JSONPath functions `match` and `search`. Those of `serde_json_path` compile their
//! regular expression again for each element, which takes seconds for a long array.

use std::cell::RefCell;

use regex::Regex;
use serde_json::Value;
use serde_json_path::JsonPath;
use serde_json_path::functions::{LogicalType, ValueType};

/// Expressions can come from the document, so their number must be limited.
const CACHED_MAX: usize = 4;

thread_local! {
    /// The expressions of the current evaluation. `None` marks an invalid one.
    static COMPILED: RefCell<Vec<(String, Option<Regex>)>> = const { RefCell::new(Vec::new()) };
}

/// The nodes that a path selects.
pub(super) fn select<'a>(path: &JsonPath, document: &'a Value) -> Vec<&'a Value> {
    let nodes = path.query(document).all();
    // A compiled expression can take megabytes.
    COMPILED.with_borrow_mut(Vec::clear);
    nodes
}

#[serde_json_path::function(name = "match")]
fn match_whole(text: ValueType, pattern: ValueType) -> LogicalType {
    is_match(&text, &pattern, |it| format!("(?R)^({it})$")).into()
}

#[serde_json_path::function]
fn search(text: ValueType, pattern: ValueType) -> LogicalType {
    is_match(&text, &pattern, |it| format!("(?R)({it})")).into()
}

/// As RFC 9535 requires, an invalid expression or an argument that is not a string matches nothing.
fn is_match(text: &ValueType<'_>, pattern: &ValueType<'_>, wrap: fn(&str) -> String) -> bool {
    let (Some(Value::String(text)), Some(Value::String(pattern))) =
        (text.as_value(), pattern.as_value())
    else {
        return false;
    };
    let source = wrap(pattern);
    COMPILED.with_borrow_mut(|compiled| {
        let cached = compiled.iter().position(|(known, _)| *known == source);
        let index = cached.unwrap_or_else(|| {
            // Replacing the oldest would miss every time in a filter with one expression too many.
            compiled.truncate(CACHED_MAX - 1);
            let regex = Regex::new(&source).ok();
            compiled.push((source, regex));
            compiled.len() - 1
        });
        compiled[index]
            .1
            .as_ref()
            .is_some_and(|it| it.is_match(text))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn cached() -> usize {
        COMPILED.with_borrow(Vec::len)
    }

    #[test]
    fn each_expression_is_compiled_once_and_dropped_after_the_evaluation() {
        let path = JsonPath::parse("$[?search(@, 'a.') && !match(@, 'a.')]").unwrap();
        let document = json!(["ab", "cab", "a\r", "b", 1]);
        assert_eq!((path.query(&document).len(), cached()), (1, 2));
        assert_eq!(select(&path, &document), [&json!("cab")]);
        assert_eq!(cached(), 0);
    }

    #[test]
    fn expressions_from_the_document_do_not_grow_the_cache() {
        let path = JsonPath::parse("$[?match(@[0], @[1])]").unwrap();
        let patterns = ["a", "(", "b", "c", "a|b", "d", ".", "a"];
        let document = json!(patterns.map(|pattern| ["a", pattern]));
        assert_eq!((path.query(&document).len(), cached()), (4, CACHED_MAX));
    }
}

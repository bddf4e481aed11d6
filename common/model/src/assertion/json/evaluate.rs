//! Applies an assertion to a document, and describes which value failed and why.

use serde_json::Value;

use super::compare::{self, Mismatch, Operand};
use super::functions::select;
use super::number::Decimal;
use super::{JsonAssertion, JsonOp, cut_masked};
use crate::assertion::white_space::step;
use crate::redact::SentSecrets;

/// Keys whose value identifies an element of an array better than its index does.
const NAME_KEYS: [&str; 2] = ["name", "id"];

/// Why an assertion failed.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct Violation {
    /// For example `got false at $.checks[1].up`.
    pub(in crate::assertion) text: String,
    /// Empty if there is no advice.
    pub(in crate::assertion) hint: &'static str,
}

impl JsonAssertion {
    /// Evaluates the assertion against a document, and describes a failure with `secrets` masked.
    pub(crate) fn violation(&self, document: &Value, secrets: &SentSecrets) -> Option<Violation> {
        let nodes = select(&self.path, document);
        if nodes.is_empty() && self.op != JsonOp::Missing {
            return Some(Violation {
                text: "path not found".to_owned(),
                hint: self.not_found_hint(),
            });
        }
        let mut failures = self.failures(&nodes);
        let (node, mismatch) = failures.next()?;
        let mut text = match compare::length(node).ok().filter(|_| self.is_length) {
            Some(length) => format!("got length {length}"),
            None => format!("got {}", cut_masked(&node.to_string(), secrets)),
        };
        let path = self.path_text();
        let is_indefinite = path.contains(['*', '?', ':', ',']) || path.contains("..");
        if is_indefinite && let Some(location) = locate(document, node) {
            text += &format!(
                " at {}",
                cut_masked(&format!("${}", location.path), secrets)
            );
            if let Some((key, name)) = location.name {
                text += &format!(" ({key} {})", cut_masked(&name.to_string(), secrets));
            }
        }
        if let Some(mismatch) = mismatch {
            text += &format!(", {}", mismatch.describe());
        }
        let others = failures.count();
        if others > 0 {
            text += &format!("; {} of {} values failed", others + 1, nodes.len());
        }
        let hint = mismatch.map_or("", |_| self.mismatch_hint(node));
        Some(Violation { text, hint })
    }

    fn failures<'a>(
        &'a self,
        nodes: &'a [&'a Value],
    ) -> impl Iterator<Item = (&'a Value, Option<Mismatch>)> {
        let literal = self.literal_text();
        // `value` has rounded an integer that exceeds 64 bits.
        let integer = Decimal::parse(literal).filter(|_| !literal.contains(['.', 'e', 'E']));
        let expected = integer.map_or_else(|| Operand::of(&self.value), Operand::Number);
        nodes
            .iter()
            .filter_map(move |&node| match compare::holds(self, node, &expected) {
                Ok(true) => None,
                Ok(false) => Some((node, None)),
                Err(mismatch) => Some((node, Some(mismatch))),
            })
    }

    fn not_found_hint(&self) -> &'static str {
        let path = self.path_text();
        if path.ends_with(".length") {
            "JSONPath has no `length` property; replace the dot with a space, as in '$.items length >= 3'"
        } else if path.contains("[?") {
            "check the filter against the response; inside a filter, types must match, so 3 does not equal \"3\""
        } else {
            ""
        }
    }

    fn mismatch_hint(&self, node: &Value) -> &'static str {
        let is_search = self.op == JsonOp::Contains;
        match (node, &self.value) {
            _ if self.is_length => "",
            (Value::Bool(_) | Value::Number(_), _) if self.op == JsonOp::Matches => {
                "use a comparison or `in` for a value that is not a string"
            }
            (Value::String(_) | Value::Object(_), _) if is_search => {
                "put the value of the assertion in double quotes"
            }
            _ if is_search => "use == to compare the whole value",
            (Value::String(text), Value::Bool(_)) if text.parse::<bool>().is_ok() => {
                "put the value of the assertion in double quotes"
            }
            (Value::Bool(_), Value::String(text)) if text.parse::<bool>().is_ok() => {
                "remove the quotes from the value of the assertion"
            }
            (Value::Array(_), Value::Bool(_) | Value::Number(_) | Value::String(_)) => {
                "append [*] to the path to compare every element, or an index to compare one"
            }
            _ => "",
        }
    }
}

struct Location<'a> {
    /// Without the leading `$`.
    path: String,
    /// The key and value that identify the innermost array element on the path.
    name: Option<(&'static str, &'a Value)>,
}

/// Finds a node by identity. A located query would allocate a path for every selected node.
fn locate<'a>(parent: &'a Value, node: &Value) -> Option<Location<'a>> {
    if std::ptr::eq(parent, node) {
        return Some(Location {
            path: String::new(),
            name: None,
        });
    }
    if let Some(entries) = parent.as_object() {
        return entries.iter().find_map(|(key, child)| {
            let below = locate(child, node)?;
            Some(Location {
                path: step(key) + &below.path,
                ..below
            })
        });
    }
    parent
        .as_array()?
        .iter()
        .enumerate()
        .find_map(|(index, element)| {
            let below = locate(element, node)?;
            let name = NAME_KEYS.into_iter().find_map(|key| {
                let name = element
                    .get(key)
                    .filter(|name| name.is_string() || name.is_number())?;
                (!std::ptr::eq(name, node)).then_some((key, name))
            });
            Some(Location {
                path: format!("[{index}]{}", below.path),
                name: below.name.or(name),
            })
        })
}

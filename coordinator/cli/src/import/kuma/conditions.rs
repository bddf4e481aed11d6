//! Reads the conditions of DNS, MQTT and database monitors.

use serde_json::Value;

use super::tables::Row;

pub(super) enum Conditions {
    None,
    /// The value of the only condition, which has the requested variable and operator.
    One(String),
    Unsupported,
}

impl Conditions {
    pub(super) fn of(row: &Row, variable: &str, operator: &str) -> Self {
        let Some(Value::Array(tree)) = row.json("conditions") else {
            return Self::None;
        };
        let mut found = Vec::new();
        collect(&tree, &mut found);
        match found[..] {
            [] => Self::None,
            [only] if only["variable"] == variable && only["operator"] == operator => {
                match &only["value"] {
                    Value::String(value) if !value.is_empty() => Self::One(value.clone()),
                    Value::Number(value) => Self::One(value.to_string()),
                    _ => Self::Unsupported,
                }
            }
            _ => Self::Unsupported,
        }
    }
}

/// The conditions as Uptime Kuma shows them. Empty if there are none.
pub(super) fn original(row: &Row) -> String {
    row.json("conditions")
        .map_or_default(|tree| tree.as_array().map_or_default(|it| describe(it)))
}

fn describe(tree: &[Value]) -> String {
    let mut words = Vec::new();
    for node in tree {
        let word = |key: &str| node[key].as_str().unwrap_or_default().to_owned();
        if !words.is_empty() {
            words.push(node["andOr"].as_str().unwrap_or("and").to_owned());
        }
        words.push(match node["children"].as_array() {
            Some(children) => format!("({})", describe(children)),
            None => format!(
                "{} {} {}",
                word("variable"),
                word("operator"),
                node["value"]
            ),
        });
    }
    words.join(" ")
}

fn collect<'a>(tree: &'a [Value], found: &mut Vec<&'a Value>) {
    for node in tree {
        match node["children"].as_array() {
            Some(children) => collect(children, found),
            None => found.push(node),
        }
    }
}

//! Parsed YAML or JSON of another tool. Scalars keep their text, and the importer decides their type.

use std::fmt;
use std::str::FromStr;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::configuration::{parse_foreign, tree};

/// A parsed input file.
pub(crate) struct Source {
    /// Its name in messages.
    pub(crate) name: String,
    pub(crate) documents: Vec<Value>,
}

impl Source {
    /// Whether it has nothing but whitespace and comments.
    pub(super) fn is_empty(&self) -> bool {
        self.documents.iter().all(Value::is_null)
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Value {
    #[default]
    Null,
    Text(String),
    List(Vec<Value>),
    /// In the order of the file.
    Map(Vec<(String, Value)>),
}

impl Value {
    /// Parses all documents, and resolves their aliases and merge keys.
    pub(crate) fn parse_yaml(text: &str) -> Result<Vec<Self>, String> {
        let documents = parse_foreign(text)?;
        Ok(documents.iter().map(|node| Self::of(node)).collect())
    }

    pub(crate) fn from_json(text: &str) -> Result<Self, String> {
        tree::check_size(text)?;
        serde_json::from_str(text).map_err(|error| format!("invalid JSON: {error}"))
    }

    fn of(node: &tree::Node) -> Self {
        match &node.value {
            tree::Value::Null => Self::Null,
            tree::Value::Scalar { text, .. } => Self::Text(text.clone()),
            tree::Value::List(items) => Self::List(items.iter().map(|it| Self::of(it)).collect()),
            tree::Value::Map(entries) => {
                let entry = |entry: &tree::Entry| (entry.key.clone(), Self::of(&entry.value));
                Self::Map(entries.iter().map(entry).collect())
            }
        }
    }

    /// The value of a key. It is null if the key is absent or this is not a map.
    pub(crate) fn get(&self, key: &str) -> &Self {
        static NULL: Value = Value::Null;
        let found = self.entries().iter().rfind(|(name, _)| name == key);
        found.map_or(&NULL, |(_, value)| value)
    }

    /// A map with only the entries whose key satisfies `is_selected`.
    pub(crate) fn select(&self, is_selected: impl Fn(&str) -> bool) -> Self {
        let entries = self.entries().iter().filter(|(key, _)| is_selected(key));
        Self::Map(entries.cloned().collect())
    }

    /// Adds an entry to a map.
    pub(crate) fn with(mut self, key: &str, value: Self) -> Self {
        if let Self::Map(entries) = &mut self {
            entries.push((key.to_owned(), value));
        }
        self
    }

    pub(crate) const fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Null | Self::List(_) | Self::Map(_) => None,
        }
    }

    /// Accepts the booleans of YAML 1.1, and 1 and 0.
    pub(crate) fn boolean(&self) -> Option<bool> {
        match self.text()?.trim().to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" | "y" | "1" => Some(true),
            "false" | "no" | "off" | "n" | "0" => Some(false),
            _ => None,
        }
    }

    pub(crate) fn number<T: FromStr>(&self) -> Option<T> {
        self.text()?.trim().parse().ok()
    }

    /// The items of a list. Null has none, and any other value is a single item.
    pub(crate) fn items(&self) -> &[Self] {
        match self {
            Self::Null => &[],
            Self::List(items) => items,
            Self::Text(_) | Self::Map(_) => std::slice::from_ref(self),
        }
    }

    pub(crate) fn entries(&self) -> &[(String, Self)] {
        match self {
            Self::Map(entries) => entries,
            Self::Null | Self::Text(_) | Self::List(_) => &[],
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

macro_rules! visit_as_text {
    ($($method:ident: $type:ty),*) => {$(
        fn $method<E: Error>(self, value: $type) -> Result<Value, E> {
            Ok(Value::Text(value.to_string()))
        }
    )*};
}

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    visit_as_text!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_f64: f64, visit_str: &str);

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element()? {
            items.push(item);
        }
        Ok(Value::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = access.next_entry()? {
            entries.push(entry);
        }
        Ok(Value::Map(entries))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn yaml_keeps_variables_and_accepts_tags_merges_and_duplicate_keys() {
        let text = "base: &base {a: 1, b: 2}\nuse:\n  <<: *base\n  b: !secret ${X:-3}\n  \
                    c: first\n  c: last\n---\nsecond: ~\n";
        let documents = Value::parse_yaml(text).unwrap();
        let merged = documents[0].get("use");
        assert_eq!(merged.get("a").number(), Some(1));
        assert_eq!(merged.get("b").text(), Some("${X:-3}"));
        assert_eq!(merged.get("c").text(), Some("last"));
        assert_eq!(merged.entries().len(), 3);
        assert!(documents[1].get("second").get("deeper").is_null());
    }

    #[test]
    fn a_syntax_error_has_its_position() {
        let error = Value::parse_yaml("a: 1\nb: \"open").unwrap_err();
        assert!(error.starts_with("line 2:"), "{error}");
    }

    #[test]
    fn json_keeps_the_order_of_keys() {
        let value = Value::from_json(r#"{"z": 1.5, "a": [true, null]}"#).unwrap();
        assert_eq!(value.entries()[0].0, "z");
        assert_eq!(value.get("z").text(), Some("1.5"));
        assert_eq!(value.get("a").items()[0].boolean(), Some(true));
    }
}

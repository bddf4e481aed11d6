//! The settings of an imported object.

use super::{Document, Text};

const HEADER: &str = "header";

/// An ordered map of settings.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Fields(pub(super) Vec<(String, Document)>);

impl Fields {
    pub(crate) fn set(&mut self, key: &str, value: impl Into<Document>) {
        match self.get_mut(key) {
            Some(existing) => *existing = value.into(),
            None => self.0.push((key.to_owned(), value.into())),
        }
    }

    /// Appends a value to a list, unless the list already contains it.
    pub(crate) fn push(&mut self, key: &str, value: impl Into<Document>) {
        let value = value.into();
        match self.get_mut(key) {
            Some(Document::List(items)) if items.contains(&value) => {}
            Some(Document::List(items)) => items.push(value),
            Some(single) if *single == value => {}
            Some(single) => *single = Document::List(vec![single.clone(), value]),
            None => self.set(key, vec![value]),
        }
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Document> {
        let found = self.0.iter().find(|(name, _)| name == key);
        found.map(|(_, value)| value)
    }

    fn get_mut(&mut self, key: &str) -> Option<&mut Document> {
        let found = self.0.iter_mut().find(|(name, _)| name == key);
        found.map(|(_, value)| value)
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    pub(crate) fn remove(&mut self, key: &str) {
        self.0.retain(|(name, _)| name != key);
    }

    /// Edits a nested map, and creates it if necessary.
    pub(super) fn edit_map(&mut self, key: &str, edit: impl FnOnce(&mut Self)) {
        let mut map = match self.get_mut(key) {
            Some(Document::Map(entries)) => Self(std::mem::take(entries)),
            Some(_) | None => Self::default(),
        };
        edit(&mut map);
        self.set(key, map);
    }

    /// Sets a request header, replacing one whose name differs at most in case.
    pub(crate) fn header(&mut self, name: &str, value: impl Into<Text>) {
        self.edit_map(HEADER, |headers| {
            headers.0.retain(|(it, _)| !it.eq_ignore_ascii_case(name));
            headers.set(name, value.into());
        });
    }

    /// Adds `Name: value` lines, which turns the headers into a list. Call it after setting the other headers.
    pub(crate) fn add_header_lines(&mut self, lines: Vec<Text>) {
        if lines.is_empty() {
            return;
        }
        let mut all = Vec::new();
        if let Some(Document::Map(headers)) = self.get(HEADER) {
            for (name, value) in headers {
                if let Document::Text(value) = value {
                    all.push(Document::Text(format!("{name}: {value}")));
                }
            }
        }
        all.extend(lines.into_iter().map(Document::from));
        self.set(HEADER, all);
    }

    pub(crate) fn has_header(&self, name: &str) -> bool {
        let Some(Document::Map(headers)) = self.get(HEADER) else {
            return false;
        };
        headers.iter().any(|(it, _)| it.eq_ignore_ascii_case(name))
    }
}

impl From<Fields> for Document {
    fn from(fields: Fields) -> Self {
        Self::Map(fields.0)
    }
}

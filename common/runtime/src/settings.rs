//! Reads a daemon's TOML config file key by key, and collects all errors with their line numbers.
//!
//! Flags and environment variables override the file. Each value records its source, so that an
//! error points to the right place. Keys that are still unread when the file is
//! [finished](Settings::finish) are rejected, so that a typo cannot silently select a default.
//!
//! The daemons define the keys and their valid values.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};

use toml::de::{DeTable, DeValue};
use vigilmon_model::plural::pluralize;
use vigilmon_model::problem::Problems;
use vigilmon_model::{redact, scalar, text};

use crate::files;

/// The size limit of a config file, which is typically a few kilobytes.
const FILE_MAX: u64 = 1024 * 1024;

/// A setting's value and its source: a flag or a line of the config file.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sourced<T> {
    pub value: T,
    /// The source, such as `--http` or `/etc/x.toml:12: http.listen`.
    pub place: String,
}

impl<T> Sourced<T> {
    /// A value from a flag or its environment variable.
    pub fn flag(flag: &str, value: T) -> Self {
        let place = flag.to_owned();
        Self { value, place }
    }
}

/// The flag's values if there are any, otherwise the file's.
pub fn all_over(
    flag: &str,
    flag_values: &[String],
    file: Vec<Sourced<String>>,
) -> Vec<Sourced<String>> {
    match flag_values {
        [] => file,
        flag_values => flag_values
            .iter()
            .map(|text| Sourced::flag(flag, text.clone()))
            .collect(),
    }
}

/// The error message that a daemon prints before it exits because of invalid settings.
#[must_use]
pub fn settings_error(program: &str, problems: &Problems) -> String {
    settings_error_with_outcome(program, problems, "not starting")
}

/// Like [`settings_error`], for a command that does not start a daemon. Tokens are masked.
#[must_use]
pub fn settings_error_with_outcome(program: &str, problems: &Problems, outcome: &str) -> String {
    let mut text = format!("{program}: invalid configuration\n");
    for problem in problems.as_slice() {
        text.push_str(&format!(
            "  {}\n",
            redact::mask_tokens(&problem.to_string())
        ));
    }
    let count = pluralize(problems.as_slice().len(), "problem");
    text + &format!("found {count}; {outcome}\n")
}

/// A parsed config file. Empty if there is no file.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    path: PathBuf,
    /// The unread values by key, such as `http.listen` or `regions[0].name`.
    values: BTreeMap<String, Entry>,
    /// The line number of each section header, by key.
    sections: BTreeMap<String, usize>,
    /// The keys that the daemon has looked up.
    known: BTreeSet<String>,
    problems: Problems,
}

#[derive(Clone, Debug)]
struct Entry {
    line: usize,
    value: Value,
}

#[derive(Clone, Debug)]
enum Value {
    Text(String),
    Number(i64),
    Bool(bool),
    List(Vec<Entry>),
    /// A type that no setting accepts: a date, a float, or a table inside a list.
    Other(&'static str),
}

impl Settings {
    /// Reads and parses a file. A read error is recorded as the only problem.
    #[must_use]
    pub fn read(path: &Path) -> Self {
        match files::text(path, FILE_MAX) {
            Ok(text) => Self::parse(path, &text),
            Err(error) => {
                let mut settings = Self::default();
                let remedy = "specify a readable TOML file";
                let field = path.display().to_string();
                settings
                    .problems
                    .add(field, format!("cannot read the file: {error}"), remedy);
                settings
            }
        }
    }

    /// Parses TOML. `path` appears in errors and is the base of relative paths.
    #[must_use]
    pub fn parse(path: &Path, text: &str) -> Self {
        let mut settings = Self {
            path: path.to_owned(),
            ..Self::default()
        };
        let (table, errors) = DeTable::parse_recoverable(text);
        let lines = Lines(text);
        for error in errors {
            let line = lines.of(error.span().unwrap_or_default());
            let field = format!("{}:{line}", path.display());
            let found = text.lines().nth(line - 1).and_then(text::Lookalike::first);
            let remedy = found.map(|(at, lookalike)| {
                format!(
                    "character {} of the line is {lookalike}: {}",
                    at + 1,
                    lookalike.remedy()
                )
            });
            settings
                .problems
                .add(field, error.message(), remedy.unwrap_or_default());
        }
        settings.flatten_table("", table.get_ref(), &lines);
        settings
    }

    /// Reads a string.
    pub fn text(&mut self, key: &str) -> Option<Sourced<String>> {
        self.take(key, "a quoted string", |value| match value {
            Value::Text(text) => Some(text),
            _ => None,
        })
    }

    /// Reads a path, relative to the config file's directory.
    pub fn path(&mut self, key: &str) -> Option<Sourced<PathBuf>> {
        let text = self.text(key)?;
        let directory = self.path.parent().unwrap_or(Path::new(""));
        Some(Sourced {
            value: directory.join(text.value),
            place: text.place,
        })
    }

    /// Reads a string that `flag` overrides.
    pub fn text_under(
        &mut self,
        flag: &str,
        flag_value: &Option<String>,
        key: &str,
    ) -> Option<Sourced<String>> {
        let file_value = self.text(key);
        flag_or_file(flag, flag_value, file_value)
    }

    /// Reads a path that `flag` overrides.
    pub fn path_under(
        &mut self,
        flag: &str,
        flag_value: &Option<PathBuf>,
        key: &str,
    ) -> Option<Sourced<PathBuf>> {
        let file_value = self.path(key);
        flag_or_file(flag, flag_value, file_value)
    }

    /// Reads an integer and returns it as a string, like a flag's value.
    pub fn number(&mut self, key: &str) -> Option<Sourced<String>> {
        self.take(key, "an integer", |value| match value {
            Value::Number(number) => Some(number.to_string()),
            // Templates quote numbers and booleans.
            Value::Text(text) => scalar::count(&text).map(|number| number.to_string()),
            _ => None,
        })
    }

    /// Reads a boolean.
    pub fn boolean(&mut self, key: &str) -> Option<Sourced<bool>> {
        self.take(key, "true or false", |value| match value {
            Value::Bool(boolean) => Some(boolean),
            Value::Text(text) => scalar::parse_bool(&text).ok(),
            _ => None,
        })
    }

    /// Reads a list of strings, each with its own line number. A single string is accepted too.
    pub fn texts(&mut self, key: &str) -> Vec<Sourced<String>> {
        let expected = "a list of strings, such as [\"a\", \"b\"]";
        let line = self.values.get(key).map_or(1, |entry| entry.line);
        let list = self.take(key, expected, |value| match value {
            Value::List(list) => {
                let texts = list.into_iter().map(|entry| match entry.value {
                    Value::Text(text) => Some((entry.line, text)),
                    _ => None,
                });
                texts.collect::<Option<Vec<_>>>()
            }
            Value::Text(text) => Some(vec![(line, text)]),
            _ => None,
        });
        let texts = list.map(|list| list.value).unwrap_or_default();
        let values = texts.into_iter().map(|(line, value)| Sourced {
            value,
            place: self.place(line, key),
        });
        values.collect()
    }

    /// The keys of a list of sections, `[[key]]`, in the file's order: `key[0]`, `key[1]` ….
    pub fn each(&mut self, key: &str) -> Vec<String> {
        self.known.insert(format!("{key}[]"));
        let keys = (0..).map(|i| format!("{key}[{i}]"));
        keys.take_while(|key| self.sections.contains_key(key))
            .collect()
    }

    /// The location of a section's header.
    #[must_use]
    pub fn head(&self, key: &str) -> String {
        self.place(self.sections.get(key).copied().unwrap_or(1), key)
    }

    /// Returns all problems in the file, including unknown keys. Call it after reading every
    /// setting.
    #[must_use]
    pub fn finish(mut self) -> Problems {
        let mut unknown: BTreeMap<usize, (String, String)> = BTreeMap::new();
        let is_section = |key: &str| {
            let prefix = format!("{key}.");
            let array_key = format!("{key}[]");
            self.known
                .iter()
                .any(|known| known.starts_with(&prefix) || *known == array_key)
        };
        for (key, line) in &self.sections {
            if !is_section(key) && !self.known.contains(&without_index(key)) {
                let remedy =
                    "check the spelling of the section name, or remove the section".to_owned();
                unknown.insert(*line, (key.clone(), remedy));
            }
        }
        let unknown_sections: Vec<String> =
            unknown.values().map(|(key, _)| format!("{key}.")).collect();
        for (key, entry) in &self.values {
            if unknown_sections
                .iter()
                .any(|section| key.starts_with(section.as_str()))
            {
                continue;
            }
            let remedy = if is_section(key) {
                format!("this is a section: add a [{key}] header and put its keys below it")
            } else {
                self.valid_keys_hint(key)
            };
            unknown.insert(entry.line, (key.clone(), remedy));
        }
        for (line, (key, remedy)) in unknown {
            let field = self.place(line, &key);
            self.problems.add(field, "unknown setting", remedy);
        }
        self.problems
    }

    /// A hint that lists the valid keys in the section of `key`.
    fn valid_keys_hint(&self, key: &str) -> String {
        let section = key.rsplit_once('.').map_or("", |(section, _)| section);
        let siblings = self.known.iter().filter_map(|known| {
            let name = match section {
                "" => Some(known.as_str()),
                section => known.strip_prefix(section)?.strip_prefix('.'),
            };
            name.filter(|name| !name.contains(['.', '[']))
        });
        let names: Vec<&str> = siblings.collect();
        format!("valid keys: {}", names.join(", "))
    }

    fn take<T>(
        &mut self,
        key: &str,
        expected: &str,
        read: impl FnOnce(Value) -> Option<T>,
    ) -> Option<Sourced<T>> {
        self.known.insert(key.to_owned());
        if let Some(line) = self.sections.get(key) {
            let field = self.place(*line, key);
            self.problems
                .add(field, "unexpected section", format!("use {expected}"));
            return None;
        }
        let Entry { line, value } = self.values.remove(key)?;
        let place = self.place(line, key);
        let type_name = value.type_name();
        let value = read(value);
        if value.is_none() {
            let message = format!("found {type_name}");
            self.problems
                .add(place.as_str(), message, format!("use {expected}"));
        }
        value.map(|value| Sourced { value, place })
    }

    fn place(&self, line: usize, key: &str) -> String {
        format!("{}:{line}: {key}", self.path.display())
    }

    fn flatten_table(&mut self, prefix: &str, table: &DeTable<'_>, lines: &Lines<'_>) {
        for (name, value) in table {
            let key = match prefix {
                "" => name.get_ref().to_string(),
                prefix => format!("{prefix}.{}", name.get_ref()),
            };
            // An entry has the line of its key. List elements have their own lines.
            let line = lines.of(name.span());
            match value.get_ref() {
                DeValue::Table(table) => {
                    self.sections.insert(key.clone(), line);
                    self.flatten_table(&key, table, lines);
                }
                DeValue::Array(list)
                    if !list.is_empty() && list.iter().all(|v| v.get_ref().is_table()) =>
                {
                    for (i, item) in list.iter().enumerate() {
                        let key = format!("{key}[{i}]");
                        self.sections.insert(key.clone(), lines.of(item.span()));
                        if let Some(table) = item.get_ref().as_table() {
                            self.flatten_table(&key, table, lines);
                        }
                    }
                }
                other => {
                    let value = Value::of(other, lines);
                    self.values.insert(key, Entry { line, value });
                }
            }
        }
    }
}

impl Value {
    fn of(value: &DeValue<'_>, lines: &Lines<'_>) -> Self {
        match value {
            DeValue::String(text) => Self::Text(text.to_string()),
            DeValue::Boolean(boolean) => Self::Bool(*boolean),
            DeValue::Integer(number) => {
                let parsed = i64::from_str_radix(number.as_str(), number.radix());
                parsed.map_or(Self::Other("an integer that is out of range"), Self::Number)
            }
            DeValue::Array(list) => Self::List(
                list.iter()
                    .map(|item| Entry {
                        line: lines.of(item.span()),
                        value: Self::of(item.get_ref(), lines),
                    })
                    .collect(),
            ),
            DeValue::Float(_) => Self::Other("a floating-point number"),
            DeValue::Datetime(_) => Self::Other("a date"),
            DeValue::Table(_) => Self::Other("a section"),
        }
    }

    const fn type_name(&self) -> &'static str {
        match self {
            Self::Text(_) => "a string",
            Self::Number(_) => "an integer",
            Self::Bool(_) => "a boolean",
            Self::List(_) => "a list",
            Self::Other(type_name) => type_name,
        }
    }
}

fn flag_or_file<T: Clone>(
    flag: &str,
    flag_value: &Option<T>,
    file_value: Option<Sourced<T>>,
) -> Option<Sourced<T>> {
    match flag_value {
        Some(value) => Some(Sourced::flag(flag, value.clone())),
        None => file_value,
    }
}

fn without_index(key: &str) -> String {
    match key.split_once('[') {
        Some((list, _)) => format!("{list}[]"),
        None => key.to_owned(),
    }
}

/// Converts byte offsets to 1-based line numbers.
struct Lines<'a>(&'a str);

impl Lines<'_> {
    fn of(&self, span: Range<usize>) -> usize {
        let before = self
            .0
            .as_bytes()
            .get(..span.start)
            .unwrap_or(self.0.as_bytes());
        1 + before.iter().filter(|byte| **byte == b'\n').count()
    }
}

#[cfg(test)]
mod tests;

//! Validates a document against the key tables. Reports all unknown keys, type mismatches and
//! conflicting keys.

use std::rc::Rc;

use vigilmon_common::matcher::{Matcher, parse_labels};
use vigilmon_common::monitor::multistep::step_label;
use vigilmon_common::notify::channel::event;
use vigilmon_common::rotation::{SHIFT_PATH, parse_shift};
use vigilmon_common::text::excerpt;
use vigilmon_common::text::{self, InvalidValue};
use vigilmon_common::{duration, scalar};
use vigilmon_proto::keys::{HTTP_STEP, Key, LISTS, OneOf, STEP, Table, ValueType};

use crate::problems::Problems;
use crate::tree::{Entry, Location, Node, Value};

/// Top-level keys with this prefix are ignored, so they can hold YAML anchors.
pub const EXTENSION_PREFIX: &str = "x-";
/// The key in which `vigilmon import` lists the assertions that it could not convert. It is never valid.
pub const UNCONVERTED: &str = "unconverted";

/// The errors in one object: their locations and messages, and the affected key paths.
#[derive(Default)]
pub struct ObjectErrors {
    pub problems: Vec<(Location, String)>,
    pub paths: Vec<String>,
}

/// Validates the top level of a document. Each object is validated when it is converted.
pub fn document(root: &Node, problems: &mut Problems) {
    let lists = LISTS.map(|(name, _)| name);
    let entries = match &root.value {
        Value::Null => return,
        Value::Map(entries) => entries,
        Value::Scalar { .. } | Value::List(_) => {
            let message = format!("expected a map with the keys {}", lists.join(", "));
            problems.add(root.location, message);
            return;
        }
    };
    for entry in entries
        .iter()
        .filter(|entry| !entry.key.starts_with(EXTENSION_PREFIX))
    {
        if !lists.contains(&entry.key.as_str()) {
            let message = unknown("top-level", &lists, &entry.key);
            problems.add(entry.location, message);
            continue;
        }
        match &entry.value.value {
            Value::Null | Value::List(_) => {}
            Value::Map(_) if entry.value.is_item() => {}
            Value::Map(_) => {
                let message = "expected a list; start each item with `- name:`";
                problems.add(entry.value.location, format!("{}: {message}", entry.key));
            }
            Value::Scalar { .. } => {
                let message = format!("{}: expected a list", entry.key);
                problems.add(entry.value.location, message);
            }
        }
    }
}

/// Validates one object against its table. `problems` is used only to format locations.
pub fn object<M>(node: &Node, table: &Table<M>, problems: &Problems) -> ObjectErrors {
    let mut validator = Validator::new(problems);
    validator.map(node, table, "");
    validator.found
}

/// Validates a document that is the list of steps of a multi-step check.
pub fn http_steps(node: &Node, problems: &Problems) -> ObjectErrors {
    let mut validator = Validator::new(problems);
    validator.http_steps(node, "steps");
    validator.found
}

/// Validates the value of one key, and returns the first error.
pub fn value<M>(node: &Rc<Node>, key: &Key<M>, path: &str) -> Result<(), String> {
    let entry = Entry {
        key: String::new(),
        location: node.location,
        value: Rc::clone(node),
    };
    let problems = Problems::of(Vec::new());
    let mut validator = Validator::new(&problems);
    validator.value(&entry, key, path);
    let first = validator.found.problems.into_iter().next();
    first.map_or(Ok(()), |(_, message)| Err(message))
}

struct Validator<'a> {
    problems: &'a Problems,
    found: ObjectErrors,
    /// Precedes each message while a step is validated.
    prefix: String,
}

impl<'a> Validator<'a> {
    fn new(problems: &'a Problems) -> Self {
        Self {
            problems,
            found: ObjectErrors::default(),
            prefix: String::new(),
        }
    }

    fn http_steps(&mut self, node: &Node, path: &str) {
        let Value::List(items) = &node.value else {
            let message = "expected a list; start each step with `- url:`";
            return self.report(node.location, path, message);
        };
        for (index, item) in items.iter().enumerate() {
            let name = item.get("name").and_then(|name| name.text());
            self.prefix = step_label(index, name.unwrap_or_default()) + ": ";
            self.map(item, &HTTP_STEP, &format!("{path}[{index}]"));
        }
        self.prefix.clear();
    }

    fn report(&mut self, place: Location, path: &str, message: impl std::fmt::Display) {
        let text = match path {
            "" => message.to_string(),
            path => format!("{path}: {}{message}", self.prefix),
        };
        self.found.problems.push((place, text));
        self.found.paths.push(path.to_owned());
    }

    fn map<M>(&mut self, node: &Node, table: &Table<M>, path: &str) {
        let entries = match &node.value {
            Value::Map(entries) => entries,
            // A map that has no keys may be written as null.
            Value::Null if table.keys.is_empty() => return,
            Value::Null | Value::Scalar { .. } | Value::List(_) => {
                return self.report(node.location, path, expected("a map", node));
            }
        };
        let mut seen: Vec<&'static str> = Vec::new();
        for entry in entries {
            let at = child_path(path, &entry.key);
            let Some(key) = table.key(&entry.key) else {
                let message = unknown(table.noun(), &table.names(), &entry.key);
                self.report(entry.location, &at, message);
                continue;
            };
            if seen.contains(&key.name) {
                let other = format!(
                    "duplicate key: `{}` is already specified under another name",
                    key.name
                );
                self.report(entry.location, &at, other);
            }
            seen.push(key.name);
            self.value(entry, key, &at);
        }
        for key in table.keys.iter().filter(|key| key.required) {
            if !seen.contains(&key.name) {
                let at = child_path(path, key.name);
                self.report(
                    node.location,
                    &at,
                    format!("is required for {}", table.noun),
                );
            }
        }
        if let Some(rule) = &table.one_of {
            self.one_of(node, entries, table, rule, path);
        }
    }

    fn one_of<M>(
        &mut self,
        node: &Node,
        entries: &[Entry],
        table: &Table<M>,
        rule: &OneOf,
        path: &str,
    ) {
        let (what, noun) = (table.noun, rule.noun);
        let present: Vec<&Entry> = entries
            .iter()
            .filter(|entry| {
                table
                    .key(&entry.key)
                    .is_some_and(|key| rule.keys.contains(&key.name))
            })
            .collect();
        if let [first, second, ..] = present[..] {
            let (key, at) = (&first.key, self.problems.at(first.location));
            let remedy = rule.remedy;
            let message = format!(
                "{what} can have only one {noun}, and `{key}` is already specified at {at}; {remedy}"
            );
            self.report(second.location, &child_path(path, &second.key), message);
        }
        if present.is_empty() {
            // Do not report a misspelled key as missing too.
            let misspelled = |entry: &Entry| {
                table.key(&entry.key).is_none()
                    && nearest(&table.names(), &entry.key)
                        .is_some_and(|key| rule.keys.contains(&key))
            };
            if entries.iter().any(misspelled) {
                return;
            }
            let message = format!("{what} needs a {noun}: {}", rule.keys.join(", "));
            return self.report(node.location, path, message);
        }
        for (part, of) in rule.parts {
            let part = entries.iter().find(|entry| entry.key == *part);
            if let Some(part) = part.filter(|_| present.iter().all(|entry| entry.key != *of)) {
                let message = format!("requires `{of}`; remove it or specify `{of}`");
                self.report(part.location, &child_path(path, &part.key), message);
            } else if let Some(part) = part
                && part.value.text().is_some_and(|text| text.trim().is_empty())
            {
                let message = "is empty; specify a value or remove the key";
                self.report(part.location, &child_path(path, &part.key), message);
            }
        }
    }

    fn value<M>(&mut self, entry: &Entry, key: &Key<M>, path: &str) {
        let node = &*entry.value;
        let wrong = match (&key.value, &node.value) {
            (ValueType::Map(table) | ValueType::Kind(table, _), _) => {
                return self.map(node, table, path);
            }
            (ValueType::HttpSteps(_), _) => return self.http_steps(node, path),
            (ValueType::Steps(_), Value::List(items)) => {
                for (index, item) in items.iter().enumerate() {
                    self.map(item, &STEP, &format!("{path}[{index}]"));
                }
                return;
            }
            (ValueType::Steps(_), Value::Map(_)) if node.is_item() => {
                return self.map(node, &STEP, path);
            }
            (_, Value::Null) if key.name == "accent" => Some(
                "is empty: `#` starts a comment in YAML; quote the value as '#RRGGBB'".to_owned(),
            ),
            // An empty filter, as a template may produce, would report on every customer's monitors.
            (ValueType::Labels(_), _) if path == "report.labels" && is_empty_collection(node) => {
                Some(
                    "is empty; specify a label, or remove the key to report on all monitors"
                        .to_owned(),
                )
            }
            (_, Value::Null) if key.required => Some("is empty; specify a value".to_owned()),
            (_, Value::Null) => Some("is empty; specify a value or remove the key".to_owned()),
            (value, Value::List(items)) if value.is_pairs() || value.is_list() => {
                for item in items {
                    let wrong = match value.is_pairs() {
                        true => pair_error(item, key),
                        false => scalar_error(item, value),
                    };
                    if let Some(wrong) = wrong {
                        self.report(item.location, path, wrong);
                    }
                }
                return;
            }
            (value, _) if value.is_pairs() => pair_error(node, key),
            (value, _) => scalar_error(node, value),
        };
        if let Some(wrong) = wrong {
            self.report(node.location, path, wrong);
        }
    }
}

fn is_empty_collection(node: &Node) -> bool {
    match &node.value {
        Value::Map(entries) => entries.is_empty(),
        Value::List(items) => items.iter().all(|item| is_empty_collection(item)),
        Value::Null | Value::Scalar { .. } => false,
    }
}

fn scalar_error<M>(node: &Node, value: &ValueType<M>) -> Option<String> {
    let Value::Scalar { text, expanded } = &node.value else {
        let expected_type = match value {
            ValueType::Duration(_) | ValueType::Durations(_) => "a duration such as 30s",
            ValueType::Count(_) => "a whole number",
            ValueType::Boolean(_) => "true or false",
            ValueType::Steps(_) => "a list",
            ValueType::Names(field) if field.path == "rotation.members" => {
                "members such as `phone` or `phone+mail`"
            }
            value if value.is_list() => "a string or a list of strings",
            _ => "a string",
        };
        return Some(expected(expected_type, node));
    };
    let no_word = |words: &[&str]| {
        scalar::word(text, words)
            .is_none()
            .then(|| format!("`{}` is not one of {}", excerpt(text), words.join(", ")))
    };
    match value {
        ValueType::Duration(field) if field.path == SHIFT_PATH => parse_shift(text).err(),
        ValueType::Duration(_) | ValueType::Durations(_) => {
            duration::parse(text).err().map(|error| error.to_string())
        }
        ValueType::Count(_) => scalar::count(text)
            .is_none()
            .then(|| expected("a whole number", node)),
        ValueType::Boolean(_) => scalar::parse_bool(text)
            .is_err()
            .then(|| expected("true or false", node)),
        ValueType::Word(words, _) | ValueType::Words(words, _) => no_word(&words.list()),
        ValueType::Events(_) => no_word(&event::ALL),
        // Errors must not quote the secret.
        ValueType::Secret(_) | ValueType::Basic(_) => match text::value(text) {
            Err(InvalidValue::Empty) if *expanded => {
                Some("the environment variable is empty; set it or remove the key".to_owned())
            }
            Err(error @ InvalidValue::Lines) => Some(error.to_string()),
            Ok(_) | Err(InvalidValue::Empty) => None,
        },
        _ => None,
    }
}

/// Returns the error in a key-value pair, which must be a map of strings or a string with a
/// separator.
fn pair_error<M>(node: &Node, key: &Key<M>) -> Option<String> {
    let value = &key.value;
    let (separator, example) = match value {
        ValueType::Labels(_) | ValueType::Pairs(_) | ValueType::Secrets(_) => {
            ('=', "key: value or key=value")
        }
        _ => (':', "'Name: value'"),
    };
    match &node.value {
        Value::Map(entries) => entries.iter().find_map(|entry| match &entry.value.value {
            Value::Scalar { .. } => None,
            // In `{name:value}`, the value is part of the key.
            _ if matches!(value, ValueType::Secrets(_)) => {
                Some("a secret has no string value; use `name: value`".to_owned())
            }
            // YAML reads `{team!="shop"}` as a map.
            _ if key.has_label_text() && Matcher::parse_list(&entry.key).is_ok() => Some(format!(
                "`{}` is a key without a value; quote the whole label text, including its braces",
                excerpt(&entry.key)
            )),
            _ => Some(format!(
                "`{}`: {}",
                excerpt(&entry.key),
                expected("a string", &entry.value)
            )),
        }),
        Value::Scalar { text, .. } if matches!(value, ValueType::Matchers(_)) => {
            Matcher::parse_list(text)
                .err()
                .map(|error| error.to_string())
        }
        Value::Scalar { text, .. } if key.has_label_text() => {
            parse_labels(text).err().map(|error| error.to_string())
        }
        Value::Scalar { text, .. } if !text.contains(separator) => {
            // Do not quote the value, which may be a secret.
            Some(format!("the value has no `{separator}`; use {example}"))
        }
        Value::Scalar { .. } => None,
        Value::Null | Value::List(_) => Some(expected("a map of strings", node)),
    }
}

fn expected(expected_type: &str, node: &Node) -> String {
    let found = match &node.value {
        Value::Null => "nothing".to_owned(),
        // A string in place of a map may be one of the map's values, and thus a secret.
        Value::Scalar { .. } if expected_type.starts_with("a map") => "a string".to_owned(),
        Value::Scalar { text, .. } => format!("`{}`", excerpt(text)),
        Value::List(_) => "a list".to_owned(),
        Value::Map(_) => "a map".to_owned(),
    };
    format!("expected {expected_type}, found {found}")
}

pub fn unknown(noun: &str, names: &[&'static str], key: &str) -> String {
    if key == UNCONVERTED {
        return "the import could not convert this assertion; add an equivalent or accept its loss, and \
                then delete this line"
            .to_owned();
    }
    let shown = excerpt(key);
    if let Some(known) = nearest(names, key) {
        return format!("unknown {noun} key `{shown}`; did you mean `{known}`?");
    }
    match names {
        [] => format!("unknown {noun} key `{shown}`; no keys are allowed here"),
        _ => format!(
            "unknown {noun} key `{shown}`; valid keys are {}",
            names.join(", ")
        ),
    }
}

/// The known name that is most similar to `name`, if any is close enough.
fn nearest(names: &[&'static str], name: &str) -> Option<&'static str> {
    let similarity = |known: &&'static str| (strsim::jaro_winkler(name, known), *known);
    let best = names
        .iter()
        .map(similarity)
        .max_by(|a, b| a.0.total_cmp(&b.0))?;
    (best.0 > 0.8).then_some(best.1)
}

fn child_path(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}

//! Collects configuration errors, maps them to source locations, and formats them in file order.

use std::rc::Rc;

use vigilmon_common::heartbeat::SuggestedSchedule;
use vigilmon_common::monitor::multistep::placeholders;
use vigilmon_common::phrase::{
    NEEDS_CHANNEL_TYPE, NEEDS_CHECK_TYPE, NEEDS_SCHEDULE, NO_STORED_VALUE,
};
use vigilmon_common::plural::pluralize;
use vigilmon_common::status_page::EntryParts;
use vigilmon_common::text::Lookalike;
use vigilmon_proto::v1;

use crate::tree::{Location, Node, Value};

/// The maximum number of problems to print.
const SHOWN_MAX: usize = 1000;
/// The number of lines before a syntax error that are searched for its cause.
const LOOKBACK_LINES: usize = 3;

struct Problem {
    location: Option<Location>,
    text: String,
    /// The YAML parser may report a syntax error some lines after its cause.
    is_syntax: bool,
}

/// A source file, kept for error messages.
pub struct Source {
    pub name: String,
    pub text: Rc<str>,
}

/// Why a file cannot be read.
pub struct Unreadable {
    /// The line and column, if the error has a location.
    pub location: Option<(usize, usize)>,
    pub message: String,
}

impl Unreadable {
    pub fn without_location(message: String) -> Self {
        Self {
            location: None,
            message,
        }
    }
}

/// An object of the desired configuration, with its source node.
struct Object {
    node: Rc<Node>,
    label: String,
    /// The key paths that failed local validation.
    invalid_paths: Vec<String>,
}

/// All errors in the configuration files.
pub struct Problems {
    files: Vec<Source>,
    problems: Vec<Problem>,
    /// Whether objects may be missing because a file was not read completely.
    is_partial: bool,
    /// The objects of each list, in the order of the request.
    objects: Vec<(&'static str, Vec<Object>)>,
}

impl Problems {
    pub fn of(files: Vec<Source>) -> Self {
        Self {
            files,
            problems: Vec::new(),
            is_partial: false,
            objects: Vec::new(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.problems.is_empty()
    }

    pub fn len(&self) -> usize {
        self.problems.len()
    }

    /// The messages without locations, in the order in which they were found.
    pub fn messages(&self) -> impl Iterator<Item = &str> {
        self.problems.iter().map(|problem| problem.text.as_str())
    }

    pub fn add(&mut self, location: Location, message: impl Into<String>) {
        self.problems.push(Problem {
            location: Some(location),
            text: message.into(),
            is_syntax: false,
        });
    }

    /// Records a syntax error. The rest of the file is not parsed.
    pub fn add_syntax(&mut self, location: Location, message: impl Into<String>) {
        self.is_partial = true;
        self.problems.push(Problem {
            location: Some(location),
            text: message.into(),
            is_syntax: true,
        });
    }

    pub fn add_unreadable(&mut self, file: usize, error: &Unreadable) {
        self.is_partial = true;
        match error.location {
            Some((line, column)) => {
                let location = Location { file, line, column };
                self.add(location, error.message.as_str());
            }
            None => self.add_for_file(file, &error.message),
        }
    }

    /// Records an error about an entire file.
    pub fn add_for_file(&mut self, file: usize, message: &str) {
        let name = self.files.get(file).map_or("", |file| &file.name);
        self.add_general(format!("{name}: {message}"));
    }

    /// Records an error without a location.
    pub fn add_general(&mut self, text: String) {
        self.problems.push(Problem {
            location: None,
            text,
            is_syntax: false,
        });
    }

    /// Formats a location as `FILE:LINE:COLUMN`.
    pub fn at(&self, location: Location) -> String {
        let file = self.files.get(location.file).map_or("", |file| &file.name);
        format!("{file}:{}:{}", location.line, location.column)
    }

    /// Registers the next object of a list in the request, with its invalid key paths.
    pub fn object(
        &mut self,
        list: &'static str,
        node: &Rc<Node>,
        label: String,
        invalid_paths: Vec<String>,
    ) {
        let object = Object {
            node: Rc::clone(node),
            label,
            invalid_paths,
        };
        match self.objects.iter_mut().find(|(name, _)| *name == list) {
            Some((_, objects)) => objects.push(object),
            None => self.objects.push((list, vec![object])),
        }
    }

    /// Adds the coordinator's errors, except those caused by errors that were found locally.
    pub fn add_from_coordinator(&mut self, problems: Vec<v1::ConfigProblem>) {
        for problem in problems {
            // The missing object may be defined in a part that was not read.
            let is_missing = |phrase: &str| problem.message.contains(phrase);
            if self.is_partial
                && ["does not exist", "there is no "]
                    .into_iter()
                    .any(is_missing)
            {
                continue;
            }
            let text = match (
                problem.remedy.as_str(),
                SuggestedSchedule::of_remedy(&problem.remedy),
            ) {
                ("", _) => problem.message.clone(),
                // Convert a suggested schedule from flags to keys, so that it can be pasted.
                (_, Some(spelling)) => format!("{}; use {}", problem.message, spelling.keys()),
                (remedy, None) => format!("{}; {remedy}", problem.message),
            };
            // Files use `keep` instead of the API's secret mask.
            let mut text = match problem.field.ends_with("http.url") {
                true => text,
                false => text.replace("`…`", "`keep`"),
            };
            if problem.message.contains(NO_STORED_VALUE) {
                text += ", or export the file again with `vigilmon export --show-secrets`";
            }
            let problem = match self.find(&problem.field) {
                None => Problem {
                    location: None,
                    text: match problem.field.as_str() {
                        "" => text,
                        field => format!("{field}: {text}"),
                    },
                    is_syntax: false,
                },
                Some((object, _)) if object.explains(&problem.field, &problem.message) => continue,
                Some((object, field)) if lacks_variable(&object.node, field, &problem.message) => {
                    continue;
                }
                Some((object, field)) => Problem {
                    location: Some(location_of(&object.node, field, &problem.message)),
                    text: format!("{}: {field}: {text}", object.label),
                    is_syntax: false,
                },
            };
            self.problems.push(problem);
        }
    }

    /// Splits a path such as `monitors[3].http.url` into the object and the path within it.
    fn find<'a>(&self, path: &'a str) -> Option<(&Object, &'a str)> {
        let (list, rest) = path.split_once('[')?;
        let (index, field) = rest.split_once(']')?;
        let (_, objects) = self.objects.iter().find(|(name, _)| *name == list)?;
        let object = objects.get(index.parse::<usize>().ok()?)?;
        Some((object, field.trim_start_matches('.')))
    }

    /// The line and message of the first `limit` errors, if there is only one file.
    pub(crate) fn by_line(&self, limit: usize) -> Vec<(usize, String)> {
        let lines: Vec<&str> = self.files.iter().flat_map(|it| it.text.lines()).collect();
        let located = self
            .problems
            .iter()
            .filter_map(|it| Some((it.location?, it)));
        let mut located: Vec<(Location, &Problem)> = located.collect();
        located.sort_by_key(|(location, _)| *location);
        let error = |(location, problem): (Location, &Problem)| {
            let line = lines.get(location.line.saturating_sub(1));
            let has_variable = line.is_some_and(|line| code(line).contains("{{"));
            let cause = match problem.lookalike(location, &lines) {
                Some(cause) => cause,
                None if problem.is_syntax && has_variable => {
                    "; quote the value if it has a variable, as in \"{{name}}\"".to_owned()
                }
                None => String::new(),
            };
            (location.line, format!("{}{cause}", problem.text))
        };
        located.into_iter().take(limit).map(error).collect()
    }

    /// One line per error, in file order.
    pub fn lines(&self) -> Vec<String> {
        let mut sorted: Vec<&Problem> = self.problems.iter().collect();
        sorted.sort_by_key(|problem| problem.location);
        let texts: Vec<Vec<&str>> = self
            .files
            .iter()
            .map(|f| f.text.lines().collect())
            .collect();
        let line = |problem: &&Problem| match problem.location {
            Some(location) => {
                let lines = texts.get(location.file).map_or(&[][..], Vec::as_slice);
                let cause = problem.template(location, lines);
                let cause = cause.or_else(|| problem.lookalike(location, lines));
                let cause = cause.unwrap_or_default();
                format!("{}: {}{cause}", self.at(location), problem.text)
            }
            None => problem.text.clone(),
        };
        let mut lines: Vec<String> = sorted.iter().map(line).collect();
        // Report an error only once, even if aliases repeat it.
        lines.dedup();
        if lines.len() > SHOWN_MAX {
            let more = lines.len() - SHOWN_MAX;
            lines.truncate(SHOWN_MAX);
            lines.push(format!("{} not shown", pluralize(more, "more problem")));
        }
        lines
    }
}

impl Problem {
    /// A hint if the likely cause is an unrendered template.
    fn template(&self, location: Location, lines: &[&str]) -> Option<String> {
        // The steps of a multi-step check have their own placeholders.
        if self.text.contains("steps[") {
            return None;
        }
        let is_template = |line: usize| {
            let text = lines.get(line.checked_sub(1)?).map(|line| code(line))?;
            let marks = ["{{", "{%", "<%"];
            marks.iter().any(|mark| text.contains(mark)).then_some(line)
        };
        let first = match self.is_syntax {
            true => location.line.saturating_sub(LOOKBACK_LINES),
            false => location.line,
        };
        let line = (first..=location.line).rev().find_map(is_template)?;
        Some(format!(
            "; line {line} looks like an unrendered template: render it first, or quote the \
             value if it has a variable of a multi-step check"
        ))
    }

    /// A hint if the likely cause is a lookalike or invisible character.
    fn lookalike(&self, location: Location, lines: &[&str]) -> Option<String> {
        // Some messages already identify the character.
        if self.text.contains("(U+") {
            return None;
        }
        let found = |line: usize, from: usize| {
            let text = code(lines.get(line.checked_sub(1)?)?);
            let (at, one) = Lookalike::first(text.get(from..)?)?;
            if self.text.contains(&format!("`{}`", one.character)) {
                return None;
            }
            Some((line, text[..from].chars().count() + at + 1, one))
        };
        let (line, column, one) = if self.is_syntax {
            let first = location.line.saturating_sub(LOOKBACK_LINES);
            (first..=location.line)
                .rev()
                .find_map(|line| found(line, 0))?
        } else {
            let mut characters = lines.get(location.line.checked_sub(1)?)?.char_indices();
            let (from, _) = characters.nth(location.column.checked_sub(1)?)?;
            found(location.line, from)?
        };
        let remedy = one.remedy();
        Some(format!("; found {one} at {line}:{column}: {remedy}"))
    }
}

/// Strips the comment from a line.
fn code(line: &str) -> &str {
    if line.trim_start().starts_with('#') {
        return "";
    }
    line.split_once(" #").map_or(line, |(code, _)| code)
}

impl Object {
    /// Whether a local error is the cause of this error from the coordinator.
    fn explains(&self, path: &str, message: &str) -> bool {
        let field = path.split_once("].").map_or("", |(_, field)| field);
        let below = |a: &str, b: &str| a == b || a.starts_with(&format!("{b}."));
        // The coordinator reports a misspelled type or schedule as missing.
        let kind_missing = [NEEDS_CHECK_TYPE, NEEDS_CHANNEL_TYPE, NEEDS_SCHEDULE]
            .iter()
            .any(|missing| message.contains(missing));
        self.invalid_paths
            .iter()
            .any(|invalid| below(field, invalid) || below(invalid, field) || kind_missing)
    }
}

/// Whether a field contains an unset variable, which has already been reported.
fn lacks_variable(object: &Rc<Node>, path: &str, message: &str) -> bool {
    matches!(
        &node_of(object, path, message).value,
        Value::Scalar { text, expanded: false } if text.contains("${")
    )
}

pub fn location_of(object: &Rc<Node>, path: &str, message: &str) -> Location {
    node_of(object, path, message).location
}

/// The deepest node on `path`. For a list, returns the item that `message` quotes.
fn node_of<'a>(object: &'a Rc<Node>, path: &str, message: &str) -> &'a Node {
    let mut node = object;
    for part in path.split(['.', '[']).filter(|part| !part.is_empty()) {
        let index = part
            .strip_suffix(']')
            .and_then(|it| it.parse::<usize>().ok());
        if let (Value::List(items), Some(index)) = (&node.value, index) {
            node = items.get(index).unwrap_or(node);
            continue;
        }
        let Value::Map(entries) = &node.value else {
            break;
        };
        let named = |node: &'_ [crate::tree::Entry]| {
            node.iter().position(|entry| {
                entry.key == part
                    || format!("{}s", entry.key) == part
                    || entry.key == format!("{part}s")
                    || (entry.key == "interval" && part == "every")
            })
        };
        match named(entries) {
            Some(at) => node = &entries[at].value,
            // Route matchers are nested under `match`, which the coordinator's paths omit.
            None => match entries.iter().find(|entry| entry.key == "match") {
                Some(matcher) => {
                    node = &matcher.value;
                    if let Value::Map(entries) = &node.value
                        && let Some(at) = named(entries)
                    {
                        node = &entries[at].value;
                    }
                }
                None => break,
            },
        }
    }
    if (path.starts_with('[') || path.starts_with("multistep."))
        && let Some(found) = find_variable(node, message)
    {
        return found;
    }
    match &node.value {
        Value::List(items) => {
            let whole = items.iter().find_map(|item| find_quoted(item, message));
            whole.or_else(|| {
                items
                    .iter()
                    .map(Rc::as_ref)
                    .find(|item| is_quoted_entry(item, message))
            })
        }
        Value::Null | Value::Scalar { .. } | Value::Map(_) => None,
    }
    .unwrap_or(node)
}

/// Finds the value that uses or defines a variable or header that `message` quotes.
fn find_variable<'a>(node: &'a Node, message: &str) -> Option<&'a Node> {
    let message = message.split("; ").next().unwrap_or_default();
    let is_quoted = |name: &str| {
        let mut quoted = message.split('`').skip(1).step_by(2);
        quoted.any(|it| it.eq_ignore_ascii_case(name))
    };
    match &node.value {
        Value::Scalar { text, .. } => placeholders(text).any(|it| is_quoted(it.1)).then_some(node),
        Value::List(items) => items.iter().find_map(|item| find_variable(item, message)),
        Value::Map(entries) => {
            let mut values = entries.iter().map(|entry| &entry.value);
            let named = || entries.iter().find(|entry| is_quoted(&entry.key));
            let used = values.find_map(|value| find_variable(value, message));
            used.or_else(|| named().map(|entry| &*entry.value))
        }
        Value::Null => None,
    }
}

/// Whether `item` is a status page entry whose name `message` quotes.
fn is_quoted_entry(item: &Node, message: &str) -> bool {
    let parts = EntryParts::of(item.text().unwrap_or_default());
    let mut names = [Some(parts.name), parts.public].into_iter().flatten();
    names.any(|name| !name.is_empty() && message.contains(&format!("`{name}`")))
}

/// Finds the scalar that `message` quotes.
fn find_quoted<'a>(node: &'a Node, message: &str) -> Option<&'a Node> {
    match &node.value {
        Value::Scalar { text, .. } => message.contains(&format!("`{text}`")).then_some(node),
        Value::List(items) => items.iter().find_map(|item| find_quoted(item, message)),
        Value::Map(entries) => entries
            .iter()
            .find_map(|entry| find_quoted(&entry.value, message)),
        Value::Null => None,
    }
}

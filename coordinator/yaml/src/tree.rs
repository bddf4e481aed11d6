//! Parses YAML into a tree with source locations.
//!
//! Scalars remain strings, because the key determines the type of `200` or `30s`. Aliases share
//! their nodes but count as copies, so even a small file is rejected if it expands beyond the
//! limits. Variables are expanded here, after parsing.

use std::cell::Cell;
use std::collections::HashMap;
use std::rc::Rc;

use granit_parser::{Event, Options, Parser, ScalarStyle, Span};

use crate::environment::expand;
use crate::export::Document;
use crate::problems::Problems;

/// The maximum nesting depth of maps and lists.
const DEPTH_MAX: usize = 32;
/// The maximum number of values in a document, after expanding aliases.
pub const NODES_MAX: u64 = 2_000_000;
/// Limit on the size of all files after expanding aliases and variables. It is four times the largest
/// request, because keys and `NODE_BYTES` count here.
const EXPANDED_BYTES_MAX: usize = 4 * vigilmon_proto::limits::CONFIGURATION_MAX;
/// Counted for each value in addition to its text, because empty values use memory too.
const NODE_BYTES: usize = 16;
/// The unquoted spellings of null.
const NULLS: [&str; 5] = ["", "~", "null", "Null", "NULL"];
/// The YAML merge key.
const MERGE: &str = "<<";

/// The parsing rules for a file.
#[derive(Clone, Copy)]
pub enum Dialect<'a> {
    /// Variables are expanded with this function. Tags and duplicate keys are errors.
    Vigilmon(&'a dyn Fn(&str) -> Option<String>),
    /// Another tool's: variables are left as they are, tags are ignored, and the last duplicate key
    /// applies.
    Foreign,
    /// Text from a form: variables are left as they are. Aliases, tags and duplicate keys are errors.
    Literal,
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Location {
    /// The index of the file.
    pub file: usize,
    /// 1-based.
    pub line: usize,
    /// 1-based.
    pub column: usize,
}

#[derive(Debug)]
pub struct Node {
    pub location: Location,
    pub value: Value,
    /// The number of values after expanding aliases.
    weight: u64,
    /// Its size after expanding aliases and variables.
    bytes: usize,
}

/// The expanded size of everything parsed so far, across all documents and files.
#[derive(Default)]
pub struct ExpandedSize(Cell<usize>);

impl ExpandedSize {
    pub fn exceeds_limit(&self) -> bool {
        self.0.get() > EXPANDED_BYTES_MAX
    }

    fn add(&self, bytes: usize) -> Result<(), String> {
        self.0.set(self.0.get().saturating_add(bytes));
        if self.exceeds_limit() {
            return Err(format!(
                "the configuration expands to more than {} MiB; use fewer aliases and variables, \
                 or shorter values",
                EXPANDED_BYTES_MAX / 1024 / 1024
            ));
        }
        Ok(())
    }
}

#[derive(Debug)]
pub enum Value {
    /// `key:`, `~` or `null`.
    Null,
    /// `expanded` is set if variables were substituted.
    Scalar {
        text: String,
        expanded: bool,
    },
    List(Vec<Rc<Node>>),
    /// Ordered, with unique keys.
    Map(Vec<Entry>),
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub key: String,
    pub location: Location,
    pub value: Rc<Node>,
}

impl Node {
    /// The tree that parsing a document would produce, without locations or variables.
    pub fn of(document: &Document) -> Rc<Self> {
        match document {
            Document::Text(text) => {
                let unescaped = expand(text, &|_| None).ok().flatten();
                Self::scalar(unescaped.as_ref().unwrap_or(text))
            }
            Document::Number(number) => Self::scalar(&number.to_string()),
            Document::Bool(boolean) => Self::scalar(&boolean.to_string()),
            Document::List(items) => Self::new(Value::List(items.iter().map(Self::of).collect())),
            Document::Map(entries) => {
                Self::map(entries.iter().map(|(key, it)| (&**key, Self::of(it))))
            }
        }
    }

    /// A literal string.
    pub fn scalar(text: &str) -> Rc<Self> {
        Self::new(Value::Scalar {
            text: text.to_owned(),
            expanded: false,
        })
    }

    pub fn map<'a>(entries: impl IntoIterator<Item = (&'a str, Rc<Self>)>) -> Rc<Self> {
        let entry = |(key, value): (&str, Rc<Self>)| Entry {
            key: key.to_owned(),
            location: value.location,
            value,
        };
        Self::new(Value::Map(entries.into_iter().map(entry).collect()))
    }

    fn new(value: Value) -> Rc<Self> {
        let location = Location {
            file: 0,
            line: 1,
            column: 1,
        };
        Rc::new(Self {
            location,
            value,
            weight: 0,
            bytes: 0,
        })
    }

    pub fn get(&self, key: &str) -> Option<&Rc<Node>> {
        let Value::Map(entries) = &self.value else {
            return None;
        };
        let found = entries.iter().find(|entry| entry.key == key);
        found.map(|entry| &entry.value)
    }

    /// Whether this map is a single item in place of a list. Items have a name, a destination or a
    /// start time.
    pub fn is_item(&self) -> bool {
        ["name", "to", "at", "cron"]
            .iter()
            .any(|key| self.get(key).is_some())
    }

    pub fn text(&self) -> Option<&str> {
        match &self.value {
            Value::Scalar { text, .. } => Some(text),
            Value::Null | Value::List(_) | Value::Map(_) => None,
        }
    }
}

/// Rejects text with too many values in JSON syntax, before a parser allocates memory for them. The
/// YAML parser buffers such a list as a whole. Strings count too, because they can contain JSON.
pub fn check_size(text: &str) -> Result<(), String> {
    let mut starts = [',', '[', '{'].into_iter().flat_map(|it| text.matches(it));
    match starts.nth(NODES_MAX as usize) {
        Some(_) => Err(format!("has more than {NODES_MAX} values; split the file")),
        None => Ok(()),
    }
}

/// Parses a file into documents, and records errors in `problems`. Stops at a syntax error.
pub fn parse(
    file: usize,
    text: &str,
    dialect: Dialect<'_>,
    size: &ExpandedSize,
    problems: &mut Problems,
) -> Vec<Rc<Node>> {
    if let Err(message) = check_size(text) {
        let (line, column) = (1, 1);
        problems.add_syntax(Location { file, line, column }, message);
        return Vec::new();
    }
    let mut builder = Builder {
        file,
        dialect,
        size,
        problems,
        open: Vec::new(),
        anchors: HashMap::new(),
        documents: Vec::new(),
        weight: 0,
    };
    for event in Parser::new_from_str_with_options(text, Options::default()) {
        let (event, span) = match event {
            Ok(event) => event,
            Err(error) => {
                let location = Location {
                    file,
                    line: error.marker().line(),
                    column: error.marker().col() + 1,
                };
                builder
                    .problems
                    .add_syntax(location, format!("invalid YAML: {}", error.info()));
                break;
            }
        };
        let location = builder.location(&span);
        if let Err(message) = builder.on(event, location) {
            builder.problems.add_syntax(location, message);
            break;
        }
    }
    builder.documents
}

/// A list or map that is not closed yet.
enum Open {
    List {
        place: Location,
        anchor: usize,
        items: Vec<Rc<Node>>,
    },
    Map {
        place: Location,
        anchor: usize,
        entries: Vec<Entry>,
        key: Option<(String, Location)>,
    },
}

struct Builder<'a> {
    file: usize,
    dialect: Dialect<'a>,
    size: &'a ExpandedSize,
    problems: &'a mut Problems,
    open: Vec<Open>,
    anchors: HashMap<usize, Rc<Node>>,
    documents: Vec<Rc<Node>>,
    weight: u64,
}

impl Builder<'_> {
    fn location(&self, span: &Span) -> Location {
        Location {
            file: self.file,
            line: span.start.line(),
            column: span.start.col() + 1,
        }
    }

    fn on(&mut self, event: Event<'_>, location: Location) -> Result<(), String> {
        match event {
            Event::DocumentStart { .. } => {
                self.anchors.clear();
                self.weight = 0;
            }
            Event::Scalar {
                value,
                style,
                anchor_id,
                tag,
                ..
            } => {
                if tag.is_some() && !matches!(self.dialect, Dialect::Foreign) {
                    self.problems
                        .add(location, "YAML tags are not supported; remove the tag, or quote a value that starts with `!`");
                }
                self.scalar(&value, style, anchor_id, location)?;
            }
            Event::Alias { .. } if matches!(self.dialect, Dialect::Literal) => {
                return Err("YAML aliases are not supported here; repeat the value".to_owned());
            }
            Event::Alias { anchor_id, .. } => {
                let node = self.anchors.get(&anchor_id).cloned();
                let node = node.ok_or("an alias cannot refer to a node that contains it")?;
                self.size.add(node.bytes)?;
                let weight = node.weight;
                self.attach(node, weight)?;
            }
            Event::SequenceStart {
                anchor_id: anchor, ..
            } => self.open(Open::List {
                place: location,
                anchor,
                items: Vec::new(),
            })?,
            Event::MappingStart {
                anchor_id: anchor, ..
            } => self.open(Open::Map {
                place: location,
                anchor,
                entries: Vec::new(),
                key: None,
            })?,
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => self.close()?,
            _ => {}
        }
        Ok(())
    }

    fn scalar(
        &mut self,
        text: &str,
        style: ScalarStyle,
        anchor: usize,
        location: Location,
    ) -> Result<(), String> {
        self.size.add(text.len())?;
        if let Some(Open::Map { key, .. }) = self.open.last_mut()
            && key.is_none()
        {
            *key = Some((text.to_owned(), location));
            return Ok(());
        }
        let is_null = matches!(style, ScalarStyle::Plain { .. }) && NULLS.contains(&text);
        let expanded = match self.dialect {
            // Counted during expansion, because a single string can repeat a variable many times.
            Dialect::Vigilmon(env) => expand(text, &|name| {
                env(name).filter(|value| self.size.add(value.len()).is_ok())
            }),
            Dialect::Foreign | Dialect::Literal => Ok(None),
        };
        // Report the limit, not an unset variable, if that is what stopped the expansion.
        self.size.add(0)?;
        let value = match expanded {
            _ if is_null => Value::Null,
            Ok(Some(text)) => Value::Scalar {
                text,
                expanded: true,
            },
            Ok(None) => Value::Scalar {
                text: text.to_owned(),
                expanded: false,
            },
            Err(message) => {
                self.problems.add(location, message);
                Value::Scalar {
                    text: text.to_owned(),
                    expanded: false,
                }
            }
        };
        self.finish(location, anchor, value, 1)
    }

    fn open(&mut self, one: Open) -> Result<(), String> {
        if self.open.len() >= DEPTH_MAX {
            return Err(format!("is nested more than {DEPTH_MAX} levels deep"));
        }
        if let Some(Open::Map { key: None, .. }) = self.open.last() {
            return Err("a key must be a string".to_owned());
        }
        self.open.push(one);
        Ok(())
    }

    fn close(&mut self) -> Result<(), String> {
        match self.open.pop() {
            Some(Open::List {
                place: location,
                anchor,
                items,
            }) => {
                let weight = items
                    .iter()
                    .fold(1, |sum: u64, item| sum.saturating_add(item.weight));
                self.finish(location, anchor, Value::List(items), weight)
            }
            Some(Open::Map {
                place: location,
                anchor,
                entries,
                ..
            }) => {
                let entries = self.merged(entries);
                let weight = |sum: u64, entry: &Entry| sum.saturating_add(entry.value.weight + 1);
                let weight = entries.iter().fold(1, weight);
                self.finish(location, anchor, Value::Map(entries), weight)
            }
            None => Ok(()),
        }
    }

    fn finish(
        &mut self,
        location: Location,
        anchor: usize,
        value: Value,
        weight: u64,
    ) -> Result<(), String> {
        self.size.add(NODE_BYTES)?;
        let content = match &value {
            Value::Null => 0,
            Value::Scalar { text, .. } => text.len(),
            Value::List(items) => items.iter().map(|item| item.bytes).sum(),
            Value::Map(entries) => entries
                .iter()
                .map(|entry| entry.key.len() + entry.value.bytes)
                .sum(),
        };
        let node = Rc::new(Node {
            location,
            value,
            weight,
            bytes: NODE_BYTES + content,
        });
        if anchor > 0 {
            self.anchors.insert(anchor, Rc::clone(&node));
        }
        // The children were counted when they were attached.
        self.attach(node, 1)
    }

    fn attach(&mut self, node: Rc<Node>, weight: u64) -> Result<(), String> {
        self.weight = self.weight.saturating_add(weight);
        if self.weight > NODES_MAX {
            return Err(format!(
                "expands to more than {NODES_MAX} values; use fewer aliases or split the file"
            ));
        }
        match self.open.last_mut() {
            Some(Open::List { items, .. }) => items.push(node),
            Some(Open::Map { entries, key, .. }) => match key.take() {
                Some((key, location)) => entries.push(Entry {
                    key,
                    location,
                    value: node,
                }),
                None => return Err("a key must be a string".to_owned()),
            },
            None => self.documents.push(node),
        }
        Ok(())
    }

    /// Removes duplicate keys and resolves `<<`. Explicit keys override merged ones.
    fn merged(&mut self, explicit: Vec<Entry>) -> Vec<Entry> {
        let mut entries: Vec<Entry> = Vec::with_capacity(explicit.len());
        let mut positions: HashMap<String, usize> = HashMap::new();
        let mut inherited = Vec::new();
        for entry in explicit {
            if entry.key == MERGE {
                match &entry.value.value {
                    Value::Map(more) => inherited.extend(more.iter().cloned()),
                    Value::List(maps) => {
                        for map in maps {
                            if let Value::Map(more) = &map.value {
                                inherited.extend(more.iter().cloned());
                            }
                        }
                    }
                    Value::Null | Value::Scalar { .. } => {
                        self.problems.add(
                            entry.location,
                            "the merge key `<<` requires a map or an alias of a map",
                        );
                    }
                }
                continue;
            }
            match positions.get(&entry.key) {
                Some(&first) if matches!(self.dialect, Dialect::Foreign) => entries[first] = entry,
                Some(&first) => {
                    let message = format!(
                        "duplicate key `{}`; first defined on line {}",
                        entry.key, entries[first].location.line
                    );
                    self.problems.add(entry.location, message);
                }
                None => {
                    positions.insert(entry.key.clone(), entries.len());
                    entries.push(entry);
                }
            }
        }
        for entry in inherited {
            if positions.insert(entry.key.clone(), entries.len()).is_none() {
                entries.push(entry);
            }
        }
        entries
    }
}

//! The keys of a discovered monitor or heartbeat, from annotations and from the defaults file.
//!
//! Anyone who deploys a workload controls its annotations and its host. Annotations therefore cannot
//! refer to variables, files, scripts or stored secrets, and defaults cannot contain secrets.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;

use vigilmon_common::redact::{is_credential_header, is_secret_header};
use vigilmon_proto::convert::spec::{MASK, is_request_placeholder};
use vigilmon_proto::keys::{HEARTBEAT, Key, MONITOR, Syntax, Table, ValueType};
use vigilmon_proto::v1;
use vigilmon_yaml::values::{self, KEEP};

use super::tree::{Node, Value};
use super::{check, parse_foreign};
use crate::pem;

/// The label with the name of the source that manages a monitor.
pub(crate) const SOURCE_LABEL: &str = "discovery";
/// The label with the object from which a monitor is derived.
pub(crate) const OBJECT_LABEL: &str = "discovery_object";

/// The check type, which is empty for a top-level key, and the key's name.
type KeyPath = (&'static str, &'static str);

/// Values that have the right types. The coordinator validates them further. Errors start with the
/// path of the key.
#[derive(Clone)]
pub(crate) struct Keys<M: 'static> {
    table: &'static Table<M>,
    values: BTreeMap<KeyPath, (&'static Key<M>, Rc<Node>)>,
}

#[derive(Clone, Copy)]
enum Origin<'a> {
    Annotation,
    /// The defaults file in this directory.
    Defaults(&'a Path),
}

pub(crate) struct Defaults {
    pub(crate) monitor: Keys<v1::MonitorSpec>,
    pub(crate) heartbeat: Keys<v1::HeartbeatSpec>,
}

impl Defaults {
    /// Parses a defaults file. Relative paths are resolved against `directory`.
    pub(crate) fn parse(text: &str, directory: &Path) -> Result<Self, String> {
        let (mut monitor, mut heartbeat) = (Keys::new(&MONITOR), Keys::new(&HEARTBEAT));
        let origin = Origin::Defaults(directory);
        for root in parse_foreign(text)? {
            for (name, node) in entries(&root)? {
                let added = match name {
                    "monitor" => monitor.add_map(&MONITOR, "", node, origin),
                    "heartbeat" => heartbeat.add_map(&HEARTBEAT, "", node, origin),
                    _ => Err(check::unknown("top-level", &["monitor", "heartbeat"], name)),
                };
                added.map_err(|error| format!("{name}: {error}"))?;
            }
        }
        Ok(Self { monitor, heartbeat })
    }
}

impl<M: Clone + Default> Keys<M> {
    const fn new(table: &'static Table<M>) -> Self {
        let values = BTreeMap::new();
        Self { table, values }
    }

    /// Parses literal values at paths such as `http.contains`.
    pub(crate) fn parse<'a>(
        table: &'static Table<M>,
        annotations: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, String> {
        let mut keys = Self::new(table);
        for (path, text) in annotations {
            keys.add(table, "", path, &Node::scalar(text), Origin::Annotation)?;
        }
        let Some((first, rule)) = keys.choice().zip(table.one_of.as_ref()) else {
            return Ok(keys);
        };
        let second = keys.choices().find(|other| *other != first);
        match second {
            Some(second) => Err(format!(
                "{second}: {} can have only one {}, and `{first}` is already specified",
                table.noun, rule.noun
            )),
            None => Ok(keys),
        }
    }

    /// Overrides key by key. If `other` has a check type or schedule, the keys of others are dropped.
    pub(crate) fn with(&self, other: &Self) -> Self {
        let mut keys = self.clone();
        if let Some(choice) = other.choice() {
            let applies = |path: &KeyPath| self.choice_of(*path).is_none_or(|it| it == choice);
            keys.values.retain(|path, _| applies(path));
        }
        for ((kind, _), (key, node)) in &other.values {
            keys.put(kind, key, Rc::clone(node));
        }
        keys
    }

    /// The check type or the type of schedule.
    pub(crate) fn choice(&self) -> Option<&'static str> {
        self.choices().next()
    }

    /// The values of the required keys, such as a URL or an address.
    pub(crate) fn target(&self) -> String {
        let required = self.values.values().filter(|(key, _)| key.required);
        let texts: Vec<&str> = required.filter_map(|(_, node)| node.text()).collect();
        texts.join(" ")
    }

    pub(crate) fn message(&self) -> M {
        let mut message = M::default();
        let choice = self.choice().unwrap_or_default();
        if let Some(ValueType::Kind(_, case)) = self.table.key(choice).map(|key| &key.value) {
            (case.choose)(&mut message);
        }
        let parts = self.table.one_of.iter().flat_map(|rule| rule.parts);
        for (key, node) in self.values.values() {
            let mut parts = parts.clone();
            match (&key.value, node.text()) {
                _ if parts.any(|(part, of)| *part == key.name && *of != choice) => {}
                (ValueType::Certificates(field), Some(pem)) => {
                    (field.set)(&mut message, pem.to_owned());
                }
                _ => values::read_value(node, key, &mut message),
            }
        }
        message
    }

    fn choices(&self) -> impl Iterator<Item = &'static str> {
        self.values.keys().filter_map(|path| self.choice_of(*path))
    }

    fn choice_of(&self, (kind, name): KeyPath) -> Option<&'static str> {
        let top = if kind.is_empty() { name } else { kind };
        let rule = self.table.one_of.as_ref()?;
        rule.keys.contains(&top).then_some(top)
    }

    fn add_map(
        &mut self,
        table: &'static Table<M>,
        kind: &'static str,
        map: &Node,
        origin: Origin<'_>,
    ) -> Result<(), String> {
        let mut entries = entries(map).map_err(|error| at(kind, &error))?.into_iter();
        entries.try_for_each(|(path, node)| self.add(table, kind, path, node, origin))
    }

    /// Adds the value at `path` in `table`, which has the keys of `kind`.
    fn add(
        &mut self,
        table: &'static Table<M>,
        kind: &'static str,
        path: &str,
        node: &Rc<Node>,
        origin: Origin<'_>,
    ) -> Result<(), String> {
        let full = match kind {
            "" => path.to_owned(),
            kind => format!("{kind}.{path}"),
        };
        let split = path.split_once('.');
        let (name, rest) = split.map_or((path, None), |(name, rest)| (name, Some(rest)));
        let Some(key) = table.key(name) else {
            let unknown = match kind {
                "" if HEARTBEAT.key(name).is_some() => "applies only to heartbeats".to_owned(),
                "" if MONITOR.key(name).is_some() => "applies only to monitors".to_owned(),
                _ => check::unknown(table.noun(), &table.names(), name),
            };
            return Err(at(&full, &unknown));
        };
        if kind.is_empty() && ["script", "token"].contains(&key.name) {
            return Err(at(&full, "is not allowed in discovery"));
        }
        let mut node = match (&key.value, rest) {
            (ValueType::Kind(table, _), Some(rest)) => {
                return self.add(table, key.name, rest, node, origin);
            }
            (ValueType::Kind(table, _), None) if node.text().is_some() => {
                let target = table.keys.first().map_or("", |key| key.name);
                let error = format!("is not a complete key; use a key such as `{name}.{target}`");
                return Err(at(&full, &error));
            }
            (ValueType::Kind(table, _), None) => {
                return self.add_map(table, key.name, node, origin);
            }
            (value, Some(rest)) if value.is_pairs() => Node::map([(rest, Rc::clone(node))]),
            (_, Some(_)) => return Err(at(&full, &format!("`{name}` has no keys below it"))),
            (value, None) => match origin {
                Origin::Annotation => list_in(node, value).unwrap_or_else(|| Rc::clone(node)),
                Origin::Defaults(_) => Rc::clone(node),
            },
        };
        check::value(&node, key, &full)?;
        if key.value.is_pairs() {
            let pairs = values::key_pairs(&node, key);
            node = Node::map(pairs.iter().map(|(name, it)| (&**name, Node::scalar(it))));
        }
        if let Some(reason) = forbidden(key, &node, origin) {
            return Err(at(&full, reason));
        }
        if let (ValueType::Certificates(_), Origin::Defaults(directory)) = (&key.value, origin) {
            let pem = pem::read(node.text().unwrap_or_default(), directory);
            node = Node::scalar(&pem.map_err(|error| at(&full, &error))?);
        }
        self.put(kind, key, node);
        Ok(())
    }

    /// Replaces a value. Labels and headers are replaced by name.
    fn put(&mut self, kind: &'static str, key: &'static Key<M>, mut node: Rc<Node>) {
        if let Some((_, earlier)) = self.values.get(&(kind, key.name))
            && let (Value::Map(earlier), Value::Map(later)) = (&earlier.value, &node.value)
        {
            let is_same = |a: &str, b: &str| a == b || is_headers(key) && a.eq_ignore_ascii_case(b);
            let kept = earlier
                .iter()
                .filter(|entry| !later.iter().any(|it| is_same(&it.key, &entry.key)));
            node = Node::map(kept.chain(later).map(|it| (&*it.key, Rc::clone(&it.value))));
        }
        self.values.insert((kind, key.name), (key, node));
    }
}

fn at(path: &str, error: &str) -> String {
    match path {
        "" => error.to_owned(),
        path => format!("{path}: {error}"),
    }
}

fn entries(node: &Node) -> Result<Vec<(&str, &Rc<Node>)>, String> {
    match &node.value {
        Value::Map(entries) => Ok(entries.iter().map(|it| (&*it.key, &it.value)).collect()),
        Value::Null => Ok(Vec::new()),
        Value::Scalar { .. } | Value::List(_) => Err("expected a map".to_owned()),
    }
}

const fn is_headers<M>(key: &Key<M>) -> bool {
    matches!(
        key.value,
        ValueType::RequestHeaders(_) | ValueType::ResponseHeaders(_)
    )
}

/// The list that an annotation contains. Other text, such as the pattern `[a-z]+`, is one value.
fn list_in<M>(node: &Node, value: &ValueType<M>) -> Option<Rc<Node>> {
    let text = node.text()?.trim();
    let is_bracketed = text.starts_with('[') && text.ends_with(']');
    let is_steps = matches!(value, ValueType::HttpSteps(_));
    if !(is_steps || is_bracketed && (value.is_list() || value.is_pairs())) {
        return None;
    }
    let [list] = <[_; 1]>::try_from(parse_foreign(text).ok()?).ok()?;
    matches!(list.value, Value::List(_)).then_some(list)
}

/// Why discovery does not accept this value.
fn forbidden<M>(key: &Key<M>, node: &Node, origin: Origin<'_>) -> Option<&'static str> {
    let is_reserved = |name: &str| node.get(name).is_some();
    if key.has_label_text() && [SOURCE_LABEL, OBJECT_LABEL].into_iter().any(is_reserved) {
        return Some("the labels `discovery` and `discovery_object` are reserved");
    }
    match (origin, &key.value) {
        (Origin::Annotation, ValueType::Certificates(_) | ValueType::PrivateKey(_)) => {
            Some("cannot be set here, because it refers to a file")
        }
        (Origin::Annotation, _) => {
            let reason = "cannot refer to a stored secret; specify the value";
            secrets(key, node, is_credential_header)
                .into_iter()
                .any(is_placeholder)
                .then_some(reason)
        }
        (Origin::Defaults(_), _) if key.required || key.name == "cron" => {
            Some("differs between objects, so it cannot have a default")
        }
        (Origin::Defaults(_), _) => {
            let reason = "cannot contain a secret, because every discovered host would receive it";
            (!secrets(key, node, is_secret_header).is_empty()).then_some(reason)
        }
    }
}

/// The parts of a value that the coordinator treats as secrets, or as references to stored ones.
fn secrets<'a, M>(key: &Key<M>, node: &'a Node, header_filter: fn(&str) -> bool) -> Vec<&'a str> {
    let text = node.text().unwrap_or_default();
    let named = |is_secret: fn(&str) -> bool| -> Vec<&'a str> {
        let entries = entries(node).unwrap_or_default().into_iter();
        let pairs = entries.filter_map(|(name, node)| Some((name, node.text()?)));
        let secret = pairs.filter(|(name, value)| is_secret(name) || is_request_placeholder(value));
        secret.map(|(_, value)| value).collect()
    };
    let is_url = matches!(key.syntax, Syntax::WebUrl | Syntax::ServerUrl);
    match &key.value {
        ValueType::Secret(_) | ValueType::SecretBody(_) | ValueType::PrivateKey(_) => vec![text],
        ValueType::Basic(_) => vec![text.split_once(':').map_or(text, |(_, it)| it)],
        ValueType::Secrets(_) => named(|_| true),
        ValueType::RequestHeaders(_) => named(header_filter),
        ValueType::Body(_) if key.syntax == Syntax::RequestBody && is_request_placeholder(text) => {
            vec![text]
        }
        _ if key.syntax == Syntax::Payload && text.trim() == MASK => vec![text],
        _ if is_url && text.contains(['?', '@']) => vec![text],
        _ => Vec::new(),
    }
}

fn is_placeholder(text: &str) -> bool {
    text.contains(MASK) || vigilmon_common::text::value(text).is_ok_and(|text| text == KEEP)
}

//! Copies the values of a YAML tree into API messages. Values that [`crate::check`] rejects are omitted.

use std::rc::Rc;

use vigilmon_common::matcher::{Matcher, Operator};
use vigilmon_common::{duration, scalar, text};
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::{Field, HTTP_STEP, Key, STEP, Syntax, Table, ValueType};
use vigilmon_proto::{convert, v1};

use crate::tree::{Entry, Node, Value};

/// The placeholder that keeps a stored secret.
pub const KEEP: &str = convert::spec::KEEP;

/// The items of a list. A single map counts as a list of one.
pub fn items(list: Option<&Rc<Node>>) -> &[Rc<Node>] {
    let Some(node) = list else {
        return &[];
    };
    match &node.value {
        Value::List(items) => items,
        Value::Map(_) if node.is_item() => std::slice::from_ref(node),
        Value::Null | Value::Scalar { .. } | Value::Map(_) => &[],
    }
}

/// Copies the values of a map into a message. If two types are specified, which validation rejects,
/// the first in the table applies. A key is ignored if the key that it requires is missing.
pub fn read<M>(map: &Node, table: &Table<M>, message: &mut M) {
    let mut has_kind = false;
    let parts = table.one_of.as_ref().map_or(&[][..], |rule| rule.parts);
    for key in table.keys {
        let alias = || map.get(key.also?);
        let Some(node) = map.get(key.name).or_else(alias) else {
            continue;
        };
        let lacks = |(part, of): &(&str, &str)| *part == key.name && map.get(of).is_none();
        if parts.iter().any(lacks) {
            continue;
        }
        match &key.value {
            ValueType::Kind(..) if has_kind => {}
            ValueType::Kind(table, case) => {
                (case.choose)(message);
                read(node, table, message);
                has_kind = true;
            }
            ValueType::Map(table) => read(node, table, message),
            _ => read_value(node, key, message),
        }
    }
}

pub fn read_value<M>(node: &Rc<Node>, key: &Key<M>, message: &mut M) {
    let text = node.text();
    match &key.value {
        ValueType::Text(field) | ValueType::Body(field) | ValueType::TimeZone(field) => {
            set(field, message, text.map(str::to_owned));
        }
        ValueType::Secret(field) if key.syntax == Syntax::Password => {
            set(field, message, text.map(password).map(str::to_owned));
        }
        ValueType::Secret(field) => set(field, message, text.map(secret)),
        ValueType::SecretBody(field) => {
            set(field, message, text.map(|it| keep_to_mask(it).to_owned()))
        }
        ValueType::Basic(field) => set(field, message, text.and_then(basic)),
        ValueType::Word(words, field) => {
            set(field, message, text.and_then(|text| words.number(text)));
        }
        ValueType::Words(words, field) => {
            let numbers = texts(node).into_iter();
            let numbers = numbers.filter_map(|text| words.number(text));
            set(field, message, Some(numbers.collect()));
        }
        ValueType::Events(field) => {
            // Event names are case-insensitive.
            let events = texts(node).into_iter();
            let events = events.map(|text| text.trim().to_ascii_lowercase());
            set(field, message, Some(events.collect()));
        }
        ValueType::Duration(field) => set(field, message, text.and_then(span)),
        ValueType::Durations(field) => {
            let spans = texts(node).into_iter().filter_map(span);
            set(field, message, Some(spans.collect()));
        }
        ValueType::Count(field) => set(field, message, text.and_then(scalar::count)),
        ValueType::Boolean(field) => {
            set(
                field,
                message,
                text.and_then(|text| scalar::parse_bool(text).ok()),
            );
        }
        ValueType::Texts(field) | ValueType::Names(field) | ValueType::Regions(field) => {
            let texts = texts(node).into_iter().map(str::to_owned);
            set(field, message, Some(texts.collect()));
        }
        ValueType::Joined(field) => set(field, message, Some(texts(node).join(","))),
        ValueType::Labels(field) => {
            set(
                field,
                message,
                Some(key_pairs(node, key).into_iter().collect()),
            );
        }
        ValueType::Matchers(fields) => fields.set(message, matchers(node)),
        ValueType::RequestHeaders(field) => set(field, message, Some(headers(node, true))),
        ValueType::ResponseHeaders(field) => set(field, message, Some(headers(node, false))),
        ValueType::Steps(field) => {
            let step = |node: &Rc<Node>| {
                let mut step = v1::RouteStep::default();
                read(node, &STEP, &mut step);
                step
            };
            let steps = items(Some(node)).iter().map(step);
            set(field, message, Some(steps.collect()));
        }
        ValueType::Pairs(field) => set(field, message, Some(named_values(node, |text| text))),
        ValueType::Secrets(field) => set(field, message, Some(named_values(node, password))),
        ValueType::HttpSteps(field) => set(field, message, Some(http_steps(node))),
        // The caller handles the name and files, and `read` handles nested maps.
        ValueType::Name
        | ValueType::Image(_)
        | ValueType::Certificates(_)
        | ValueType::PrivateKey(_)
        | ValueType::Map(_)
        | ValueType::Kind(..) => {}
    }
}

/// An item that is not a map becomes an empty step, so that the others keep their numbers.
pub fn http_steps(node: &Node) -> Vec<v1::HttpStep> {
    let Value::List(items) = &node.value else {
        return Vec::new();
    };
    let step = |node: &Rc<Node>| {
        let mut step = v1::HttpStep::default();
        read(node, &HTTP_STEP, &mut step);
        if let Some(list) = node.get("header") {
            // A step has no stored secret that `keep` could refer to.
            step.headers = headers(list, false);
        }
        step
    };
    items.iter().map(step).collect()
}

fn named_values(node: &Node, convert: fn(&str) -> &str) -> Vec<v1::NamedValue> {
    let pair = |(name, value): (String, String)| v1::NamedValue {
        name,
        value: convert(&value).to_owned(),
    };
    pairs(node, '=').into_iter().map(pair).collect()
}

/// Strips the newline that variables often add. Spaces and quotes are significant.
fn password(text: &str) -> &str {
    keep_to_mask(text.trim_end_matches(['\r', '\n']))
}

fn set<M, T>(field: &Field<M, T>, message: &mut M, value: Option<T>) {
    if let Some(value) = value {
        (field.set)(message, value);
    }
}

/// A value without `:` is still sent, so that the coordinator reports the missing password.
fn basic(text: &str) -> Option<v1::BasicAuth> {
    let (user, password) = text.split_once(':').unwrap_or((text, ""));
    (!text.is_empty()).then(|| v1::BasicAuth {
        user: user.to_owned(),
        password: keep_to_mask(password).to_owned(),
    })
}

/// Strips the newline or quotes that variables often add to a URL or token.
fn secret(input: &str) -> String {
    keep_to_mask(text::value(input).unwrap_or(input)).to_owned()
}

/// Replaces `keep` with the API's secret mask.
fn keep_to_mask(text: &str) -> &str {
    if text == KEEP { MASK } else { text }
}

/// Accepts a list of strings or a single string.
fn texts(node: &Node) -> Vec<&str> {
    match &node.value {
        Value::Scalar { text, .. } => vec![text.as_str()],
        Value::List(items) => items.iter().filter_map(|item| item.text()).collect(),
        Value::Null | Value::Map(_) => Vec::new(),
    }
}

fn span(text: &str) -> Option<prost_types::Duration> {
    duration::parse(text).ok().map(convert::duration)
}

/// If the headers `have_secrets`, `keep` refers to the stored value.
fn headers(node: &Node, have_secrets: bool) -> Vec<v1::Header> {
    let header = |(name, value): (String, String)| {
        // Variables often end with a newline, which is invalid in a header.
        let value = value.trim();
        let value = if have_secrets {
            keep_to_mask(value)
        } else {
            value
        };
        v1::Header {
            name,
            value: value.to_owned(),
        }
    };
    pairs(node, ':').into_iter().map(header).collect()
}

/// The pairs of a key whose value is a map, label text or a list of headers.
pub fn key_pairs<M>(node: &Node, key: &Key<M>) -> Vec<(String, String)> {
    match key.value {
        ValueType::RequestHeaders(_) | ValueType::ResponseHeaders(_) => pairs(node, ':'),
        _ if key.has_label_text() => {
            let matchers = matchers(node).into_iter();
            let equalities = matchers.filter(|it| it.operator == Operator::Equal);
            equalities.map(|it| (it.key, it.value)).collect()
        }
        _ => pairs(node, '='),
    }
}

/// Accepts a map, whose entries are literal, label text, or a list of either.
fn matchers(node: &Node) -> Vec<Matcher> {
    match &node.value {
        Value::Scalar { text, .. } => Matcher::parse_list(text).unwrap_or_default(),
        Value::List(items) => items.iter().flat_map(|item| matchers(item)).collect(),
        Value::Map(_) | Value::Null => {
            let entries = pairs(node, '=').into_iter();
            entries
                .map(|(key, value)| Matcher::equal(key, value))
                .collect()
        }
    }
}

/// Accepts a map, a string with `separator`, or a list of either.
fn pairs(node: &Node, separator: char) -> Vec<(String, String)> {
    let split = |text: &str| {
        let (key, value) = text.split_once(separator)?;
        Some((key.trim().to_owned(), value.trim().to_owned()))
    };
    match &node.value {
        Value::Scalar { text, .. } => split(text).into_iter().collect(),
        Value::Map(entries) => {
            let pair = |entry: &Entry| Some((entry.key.clone(), entry.value.text()?.to_owned()));
            entries.iter().filter_map(pair).collect()
        }
        Value::List(items) => items
            .iter()
            .flat_map(|item| pairs(item, separator))
            .collect(),
        Value::Null => Vec::new(),
    }
}

//! Converts JSON values and URL parameters to encoded messages, and reports every invalid key.
//!
//! A problem never repeats a value, because any value could be a secret.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost::Message as _;
use serde_json::Value;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::mask_tokens;
use vigilmon_common::text::excerpt;
use vigilmon_common::{dependency, scalar};

use super::Object;
use super::tables::{Field, Kind, Message};
use super::wire::{put_bytes, put_varint};

/// Limits the size of an error response and the time spent on suggestions.
pub(super) const PROBLEMS_MAX: usize = 100;

/// The longest protobuf duration, 10,000 years.
pub(super) const SECONDS_MAX: u64 = 315_576_000_000;

impl Message {
    /// Encodes a JSON object as this message. Invalid keys are reported and left out, so that the
    /// caller can still validate the others.
    pub fn read(self, value: &Value, problems: &mut Problems) -> Vec<u8> {
        read_object(self, value, Path::Root, problems)
    }

    /// Reports a top-level key that this message does not have. The suggested keys include `aliases`.
    pub fn unknown_key(self, key: &str, aliases: &[&str], problems: &mut Problems) {
        unknown_key(
            self,
            key,
            aliases,
            Path::Object(&Path::Root, self),
            problems,
        );
    }

    /// The update mask for a PATCH body: the protobuf paths of the keys that are present, even if
    /// they are null. Output-only keys and `etag` are left out, and so is a null member of a `oneof`,
    /// which has no default to restore.
    #[must_use]
    pub fn mask(self, value: &Value) -> Vec<String> {
        let mut paths = Vec::new();
        for field in self.fields() {
            let Some(provided) = value.get(field.json_name) else {
                continue;
            };
            let is_unselected = provided.is_null() && field.alternatives().next().is_some();
            if field.is_output_only() || field.name == "etag" || is_unselected {
                continue;
            }
            match field.maskable() {
                Some(message) if provided.is_object() => {
                    let below = message.mask(provided).into_iter();
                    paths.extend(below.map(|path| format!("{}.{path}", field.name)));
                }
                _ => paths.push(field.name.to_owned()),
            }
        }
        paths
    }

    /// Converts a protobuf path such as `then[1].after` to its JSON form. Unknown parts are kept.
    #[must_use]
    pub fn json_path(self, path: &str) -> String {
        let mut message = Some(self);
        let parts = path.split('.').map(|part| {
            let (name, index) = part.split_at(part.find('[').unwrap_or(part.len()));
            let field = message.and_then(|message| message.field(name));
            message = field.and_then(Field::message);
            format!("{}{index}", field.map_or(name, |field| field.json_name))
        });
        parts.collect::<Vec<_>>().join(".")
    }
}

impl Field {
    /// Appends an encoded message to `out` as the value of this field.
    pub fn wrap(&self, message: &[u8], out: &mut Vec<u8>) {
        put_bytes(self.number, message, out);
    }

    /// Appends a JSON value to `out` as this field, and reports problems under `path`.
    pub fn read(&self, value: &Value, path: &str, out: &mut Vec<u8>, problems: &mut Problems) {
        read_field(self, value, Path::Key(&Path::Root, path), out, problems);
    }

    /// Appends a path or query parameter to `out` as this field. For a list or a map, `text` is one
    /// element or one `key=value` pair.
    pub fn read_parameter(&self, text: &str, out: &mut Vec<u8>, problems: &mut Problems) {
        let path = Path::Key(&Path::Root, self.json_name);
        let trimmed = text.trim();
        let parsed = match self.kind {
            Kind::Bool => scalar::parse_bool(trimmed).ok().map(Value::from),
            Kind::Integer { .. } | Kind::Double | Kind::Duration => {
                trimmed.parse().ok().map(Value::Number)
            }
            // An unescaped `+` before the UTC offset arrives as a space.
            Kind::Timestamp => trimmed
                .split_at_checked("2026-01-01T".len())
                .map(|(date, time)| format!("{date}{}", time.replace(' ', "+")).into()),
            Kind::Map => {
                let Some((key, value)) = text.split_once('=') else {
                    let remedy = format!("use `{}=KEY=VALUE`", self.json_name);
                    return report(path, "must be a key and a value", &remedy, problems);
                };
                return put_entry(self, key.trim(), value.trim(), out);
            }
            _ => None,
        };
        let value = parsed.unwrap_or_else(|| text.into());
        read_value(self, &value, path, out, problems);
    }
}

/// The location of a value, which is formatted only if the value is invalid.
#[derive(Clone, Copy)]
enum Path<'a> {
    Root,
    Key(&'a Path<'a>, &'a str),
    Index(&'a Path<'a>, usize),
    /// The same location, which holds this message.
    Object(&'a Path<'a>, Message),
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Path::Root => f.write_str("body"),
            Path::Object(path, _) => path.fmt(f),
            Path::Key(Path::Root | Path::Object(Path::Root, _), key) => {
                f.write_str(&excerpt(&mask_tokens(key)))
            }
            Path::Key(parent, key) => write!(f, "{parent}.{}", excerpt(&mask_tokens(key))),
            Path::Index(parent, index) => write!(f, "{parent}[{index}]"),
        }
    }
}

fn is_full(problems: &Problems) -> bool {
    problems.as_slice().len() >= PROBLEMS_MAX
}

fn report(path: Path<'_>, message: &str, remedy: &str, problems: &mut Problems) {
    if !is_full(problems) {
        problems.add(path.to_string(), message, remedy);
    }
}

fn unknown_key(
    message: Message,
    key: &str,
    aliases: &[&str],
    parent: Path<'_>,
    problems: &mut Problems,
) {
    if is_full(problems) {
        return;
    }
    let mut names = writable_keys(message);
    names.extend(aliases);
    let provided = excerpt(&mask_tokens(key)).to_lowercase();
    let scores = names
        .iter()
        .map(|name| (similarity(&provided, name), *name));
    let similar = scores.max_by(|a, b| a.0.total_cmp(&b.0));
    let similar = similar.filter(|(score, _)| *score > 0.8);
    let remedy = match at_another_level(key, parent).or(similar.map(|(_, name)| name.to_owned())) {
        Some(path) => format!("did you mean `{path}`?"),
        None if key == "data" => "send only the contents of a response's `data`".to_owned(),
        None if names.is_empty() => "remove it".to_owned(),
        None => format!("valid keys are {}", names.join(", ")),
    };
    report(Path::Key(&parent, key), "unknown key", &remedy, problems);
}

fn writable_keys(message: Message) -> Vec<&'static str> {
    let fields = message.fields().iter().filter(|it| !it.is_output_only());
    fields.map(|field| field.json_name).collect()
}

/// A score from 0 to 1. It ignores the suffix that all durations share.
fn similarity(provided: &str, name: &str) -> f64 {
    match [provided, name].map(|key| key.trim_end_matches("_seconds")) {
        ["interval", "every"] | ["every", "interval"] => 1.0,
        [provided, name] => strsim::jaro_winkler(provided, name),
    }
}

/// The path of the closest field named `key` at any level. The search does not enter or leave a list.
fn at_another_level(key: &str, path: Path<'_>) -> Option<String> {
    fn search(message: Message, key: &str, path: Path<'_>, found: &mut Vec<String>) {
        for field in message.fields().iter().filter(|it| !it.is_output_only()) {
            let path = Path::Key(&path, field.json_name);
            if field.json_name == key {
                found.push(path.to_string());
            } else if let Some(inner) = field.message().filter(|_| !field.repeated) {
                search(inner, key, path, found);
            }
        }
    }
    let (mut outermost, mut found) = (path, Vec::new());
    while let Path::Object(Path::Key(parent, _), _) = outermost {
        outermost = **parent;
    }
    if let Path::Object(_, message) = outermost {
        search(message, key, outermost, &mut found);
    }
    // `spec.check.tcp.insecure` is closer to `spec.check.insecure` than to `spec.http.insecure`.
    let provided = path.to_string();
    found.into_iter().min_by_key(|it| {
        let shared = it
            .split('.')
            .zip(provided.split('.'))
            .take_while(|(a, b)| a == b);
        it.split('.').count() - shared.count()
    })
}

fn read_object(
    message: Message,
    value: &Value,
    path: Path<'_>,
    problems: &mut Problems,
) -> Vec<u8> {
    let mut out = Vec::new();
    let Some(object) = value.as_object() else {
        wrong_type(Kind::Message(message), value, path, problems);
        return out;
    };
    let path = Path::Object(&path, message);
    for (key, value) in object {
        if message.table().ignored.contains(&key.as_str()) {
            continue;
        }
        let Some(field) = message.fields().iter().find(|field| field.json_name == key) else {
            unknown_key(message, key, &[], path, problems);
            continue;
        };
        let path = Path::Key(&path, key);
        if let Some(other) = earlier_alternative(field, object)
            && !value.is_null()
        {
            let text = format!("cannot be combined with `{}`", other.json_name);
            report(path, &text, "remove one of them", problems);
            // Only the problems of the second member are of interest.
            read_field(field, value, path, &mut Vec::new(), problems);
        } else {
            read_field(field, value, path, &mut out, problems);
        }
    }
    out
}

/// A member of the same `oneof` that has a lower number and is set in `object`.
fn earlier_alternative(field: &Field, object: &Object) -> Option<&'static Field> {
    field.alternatives().find(|other| {
        let value = object.get(other.json_name).unwrap_or(&Value::Null);
        other.number < field.number && !other.is_output_only() && !value.is_null()
    })
}

fn read_field(
    field: &Field,
    value: &Value,
    path: Path<'_>,
    out: &mut Vec<u8>,
    problems: &mut Problems,
) {
    match value {
        Value::Null => {}
        // Unlike protobuf, JSON can tell an empty list from an absent one. See `convert::dependencies`.
        Value::Array(elements) if elements.is_empty() && field.name == dependency::FIELD => {
            put_bytes(field.number, b"", out);
        }
        Value::Array(elements) if field.repeated => {
            for (index, element) in elements.iter().enumerate() {
                read_value(field, element, Path::Index(&path, index), out, problems);
            }
        }
        _ if field.repeated => {
            let remedy = format!("each element must be {}", expectation(field.kind));
            report(path, "must be an array", &remedy, problems);
        }
        _ => read_value(field, value, path, out, problems),
    }
}

/// Reads a singular field, a map or one element of a list.
fn read_value(
    field: &Field,
    value: &Value,
    path: Path<'_>,
    out: &mut Vec<u8>,
    problems: &mut Problems,
) {
    match (field.kind, value) {
        // An invalid element becomes an empty message, so that later ones keep their indexes.
        (Kind::Message(message), _) if value.is_object() || field.repeated => {
            field.wrap(&read_object(message, value, path, problems), out);
        }
        (Kind::Map, Value::Object(entries)) => {
            for (key, value) in entries {
                match value.as_str() {
                    Some(value) => put_entry(field, key, value, out),
                    None => wrong_type(Kind::String, value, Path::Key(&path, key), problems),
                }
            }
        }
        _ => {
            if put_scalar(field, value, out).is_none() {
                wrong_type(field.kind, value, path, problems);
            }
        }
    }
}

fn put_entry(field: &Field, key: &str, value: &str, out: &mut Vec<u8>) {
    let mut entry = Vec::new();
    put_bytes(1, key.as_bytes(), &mut entry);
    put_bytes(2, value.as_bytes(), &mut entry);
    field.wrap(&entry, out);
}

/// Returns `None` and writes nothing if the value is invalid.
fn put_scalar(field: &Field, value: &Value, out: &mut Vec<u8>) -> Option<()> {
    let number = field.number;
    match field.kind {
        Kind::Bool => put_varint(number, value.as_bool()?.into(), out),
        Kind::Integer { min, max } => {
            let range = i128::from(min)..=i128::from(max);
            let integer = integer(value).filter(|integer| range.contains(integer))?;
            // Negative integers are encoded in two's complement.
            put_varint(number, integer as u64, out);
        }
        Kind::Double => prost::encoding::double::encode(number, &value.as_f64()?, out),
        Kind::String => field.wrap(value.as_str()?.as_bytes(), out),
        Kind::Bytes => field.wrap(&BASE64_STANDARD.decode(value.as_str()?.trim()).ok()?, out),
        Kind::Duration => {
            let range = 0.0..=SECONDS_MAX as f64;
            let seconds = value.as_f64().filter(|seconds| range.contains(seconds))?;
            // Finer digits are floating-point noise. A positive value must not become 0, which
            // often means "disabled".
            let micros = ((seconds * 1e6).round() as u64).max(u64::from(seconds > 0.0));
            let duration = crate::convert::duration(std::time::Duration::from_micros(micros));
            field.wrap(&duration.encode_to_vec(), out);
        }
        Kind::Timestamp => {
            let time: jiff::Timestamp = value.as_str()?.trim().parse().ok()?;
            let mut timestamp = prost_types::Timestamp {
                seconds: time.as_second(),
                nanos: time.subsec_nanosecond(),
            };
            timestamp.normalize();
            field.wrap(&timestamp.encode_to_vec(), out);
        }
        Kind::Enum(table) => {
            let (name, mut values) = (value.as_str()?.trim(), table.values.iter());
            let value = values.find(|value| value.json_name.eq_ignore_ascii_case(name))?;
            put_varint(number, value.number, out);
        }
        Kind::Message(_) | Kind::Map => return None,
    }
    Some(())
}

/// Also accepts `60.0`, which JSON does not distinguish from `60`.
fn integer(value: &Value) -> Option<i128> {
    let number = value.as_number()?;
    let whole = || number.as_f64().filter(|float| float.fract() == 0.0);
    number.as_i128().or_else(|| Some(whole()? as i128))
}

fn wrong_type(kind: Kind, value: &Value, path: Path<'_>, problems: &mut Problems) {
    let remedy = match (kind, value) {
        _ if is_full(problems) => return,
        (Kind::String, Value::Number(_) | Value::Bool(_)) => "put the value in quotes",
        (Kind::Duration, Value::Number(_)) if value.as_f64() < Some(0.0) => "it cannot be negative",
        (Kind::Duration, Value::Number(_)) => "it is too large",
        _ => "",
    };
    report(
        path,
        &format!("must be {}", expectation(kind)),
        remedy,
        problems,
    );
}

/// Describes the valid values of a type.
fn expectation(kind: Kind) -> String {
    match kind {
        Kind::Bool => "true or false".into(),
        Kind::Integer { min, max } => format!("an integer from {min} to {max}"),
        Kind::Double => "a number".into(),
        Kind::String => "a string".into(),
        Kind::Bytes => "a base64 string".into(),
        Kind::Duration => "a number of seconds, such as 60 or 2.5".into(),
        Kind::Timestamp => "an RFC 3339 timestamp, such as 2027-03-28T02:30:00Z".into(),
        Kind::Enum(table) => {
            let names: Vec<_> = table.values.iter().map(|it| it.json_name).collect();
            format!("one of \"{}\"", names.join("\", \""))
        }
        Kind::Map => "an object with string values".into(),
        Kind::Message(message) => format!("an object: {{{}}}", writable_keys(message).join(", ")),
    }
}

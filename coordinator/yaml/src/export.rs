//! Converts API messages to the document that `export` writes.
//!
//! Default values are omitted, except for regions, so that an exported monitor keeps its regions
//! when others are added. Masked secrets are written as `keep`.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Serialize;
use serde::ser::SerializeMap;
use vigilmon_common::duration;
use vigilmon_common::name::Region;
use vigilmon_proto::convert::spec::MASK;
use vigilmon_proto::keys::{
    CHANNEL, HEARTBEAT, HTTP_STEP, Key, LISTS, MAINTENANCE, MONITOR, MatcherFields, OBJECTIVE,
    REGION, ROUTE, SILENCE, STATUS_PAGE, STEP, Table, ValueType,
};
use vigilmon_proto::{convert, v1};

use crate::environment::expand;
use crate::values::KEEP;

/// A document value. Maps preserve their order.
#[derive(Clone, Debug, PartialEq)]
pub enum Document {
    Text(String),
    Number(u32),
    Bool(bool),
    List(Vec<Document>),
    Map(Vec<(String, Document)>),
}

impl From<&str> for Document {
    fn from(literal: &str) -> Self {
        Self::Text(literal.replace("${", "$${"))
    }
}

impl From<String> for Document {
    fn from(literal: String) -> Self {
        literal.as_str().into()
    }
}

impl From<&String> for Document {
    fn from(literal: &String) -> Self {
        literal.as_str().into()
    }
}

impl From<u32> for Document {
    fn from(number: u32) -> Self {
        Self::Number(number)
    }
}

impl From<bool> for Document {
    fn from(value: bool) -> Self {
        Self::Bool(value)
    }
}

impl From<Duration> for Document {
    fn from(span: Duration) -> Self {
        Self::Text(duration::format(span))
    }
}

impl<T: Into<Self>> From<Vec<T>> for Document {
    fn from(items: Vec<T>) -> Self {
        Self::List(items.into_iter().map(Into::into).collect())
    }
}

impl Document {
    /// The document for a reader that does not expand variables.
    pub(crate) fn unescaped(self) -> Self {
        match self {
            Self::Text(text) => Self::Text(expand(&text, &|_| None).ok().flatten().unwrap_or(text)),
            Self::List(items) => Self::List(items.into_iter().map(Self::unescaped).collect()),
            Self::Map(entries) => {
                let entries = entries.into_iter().map(|(key, it)| (key, it.unescaped()));
                Self::Map(entries.collect())
            }
            Self::Number(_) | Self::Bool(_) => self,
        }
    }
}

impl Serialize for Document {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Text(text) => serializer.serialize_str(text),
            Self::Number(number) => serializer.serialize_u32(*number),
            Self::Bool(boolean) => serializer.serialize_bool(*boolean),
            Self::List(items) => serializer.collect_seq(items),
            Self::Map(entries) => {
                let mut map = serializer.serialize_map(Some(entries.len()))?;
                for (key, value) in entries {
                    map.serialize_entry(key, value)?;
                }
                map.end()
            }
        }
    }
}

/// Converts a configuration to a document that `apply` accepts.
pub fn document(configuration: &v1::Configuration) -> Document {
    let regions = configuration.regions.iter().map(region);
    let channels = configuration.channels.iter();
    let channels = channels.map(|it| object(&it.name, &CHANNEL, Some(it)));
    let routes = configuration.routes.iter();
    let routes = routes.map(|it| object(&it.name, &ROUTE, Some(it)));
    let monitors = configuration.monitors.iter();
    let monitors = monitors.map(|it| {
        let paused = Some(it.paused);
        let spec = it
            .spec
            .clone()
            .map(|spec| v1::MonitorSpec { paused, ..spec });
        object(&it.name, &MONITOR, spec.as_ref())
    });
    let heartbeats = configuration.heartbeats.iter();
    let heartbeats = heartbeats.map(|it| {
        let paused = Some(it.paused);
        let spec = it
            .spec
            .clone()
            .map(|spec| v1::HeartbeatSpec { paused, ..spec });
        object(&it.name, &HEARTBEAT, spec.as_ref())
    });
    let pages = configuration.status_pages.iter();
    let pages = pages.map(|it| object(&it.name, &STATUS_PAGE, Some(it)));
    let silences = configuration.silences.iter();
    let silences = silences.map(|it| object(&it.name, &SILENCE, Some(it)));
    let maintenance = configuration.maintenance.iter();
    let maintenance = maintenance.map(|it| object(&it.name, &MAINTENANCE, Some(it)));
    let objectives = configuration.objectives.iter();
    let objectives = objectives.map(|it| object(&it.name, &OBJECTIVE, Some(it)));
    let lists: [Vec<Document>; LISTS.len()] = [
        regions.collect(),
        channels.collect(),
        routes.collect(),
        monitors.collect(),
        heartbeats.collect(),
        pages.collect(),
        silences.collect(),
        maintenance.collect(),
        objectives.collect(),
    ];
    let lists = LISTS
        .iter()
        .zip(lists)
        .filter(|(_, items)| !items.is_empty());
    let mut written: Vec<_> = lists
        .map(|((name, _), items)| ((*name).to_owned(), Document::List(items)))
        .collect();
    if written.is_empty() {
        // `apply` treats an empty document as the output of a failed command.
        written.push(("monitors".to_owned(), Document::List(Vec::new())));
    }
    Document::Map(written)
}

/// Omits a display name that is derived from the ID.
fn region(region: &v1::Region) -> Document {
    let is_derived =
        Region::parse(&region.id).is_ok_and(|id| id.display_name() == region.display_name);
    let mut region = region.clone();
    if is_derived {
        region.display_name.clear();
    }
    object(&region.id, &REGION, Some(&region))
}

fn object<M>(name: &str, table: &Table<M>, message: Option<&M>) -> Document {
    let mut entries = vec![("name".to_owned(), text_of(name))];
    entries.extend(message.into_iter().flat_map(|message| map(table, message)));
    Document::Map(entries)
}

/// The entries whose values differ from their defaults.
fn map<M>(table: &Table<M>, message: &M) -> Vec<(String, Document)> {
    let entry = |key: &Key<M>| Some((key.name.to_owned(), value(key, message)?));
    table.keys.iter().filter_map(entry).collect()
}

fn value<M>(key: &Key<M>, message: &M) -> Option<Document> {
    let default = (key.default)(message);
    let text = |text: &str| (!text.is_empty() && text != default).then(|| text_of(text));
    match &key.value {
        ValueType::Text(field)
        | ValueType::Image(field)
        | ValueType::Certificates(field)
        | ValueType::Body(field)
        | ValueType::TimeZone(field)
        | ValueType::Joined(field) => text((field.get)(message)?),
        ValueType::Secret(field) | ValueType::SecretBody(field) | ValueType::PrivateKey(field) => {
            text(mask_to_keep((field.get)(message)?))
        }
        ValueType::Basic(field) => {
            let basic = (field.get)(message)?;
            text(&format!("{}:{}", basic.user, mask_to_keep(&basic.password)))
        }
        ValueType::Word(words, field) => text(words.word(*(field.get)(message)?)),
        ValueType::Words(words, field) => {
            let numbers = (field.get)(message)?.iter();
            list(numbers.map(|number| words.word(*number)))
        }
        ValueType::Duration(field) => text(&span((field.get)(message)?)?),
        ValueType::Durations(field) => list((field.get)(message)?.iter().filter_map(span)),
        ValueType::Count(field) => {
            let count = (field.get)(message)?;
            (count.to_string() != default).then_some(Document::Number(*count))
        }
        ValueType::Boolean(field) => {
            let boolean = *(field.get)(message)?;
            (!key.omits(boolean, message)).then_some(Document::Bool(boolean))
        }
        // An empty name only marks a list as cleared.
        ValueType::Names(field) => list((field.get)(message)?.iter().filter(|it| !it.is_empty())),
        ValueType::Texts(field) | ValueType::Regions(field) | ValueType::Events(field) => {
            list((field.get)(message)?)
        }
        ValueType::Matchers(fields) if !fields.has_only_equalities(message) => {
            list(fields.texts(message))
        }
        ValueType::Labels(field) | ValueType::Matchers(MatcherFields { labels: field, .. }) => {
            let labels = (field.get)(message)?.iter();
            let mut labels: Vec<_> = labels
                .map(|(key, value)| (key.clone(), text_of(value)))
                .collect();
            labels.sort_by(|a, b| a.0.cmp(&b.0));
            (!labels.is_empty()).then_some(Document::Map(labels))
        }
        ValueType::RequestHeaders(field) | ValueType::ResponseHeaders(field) => {
            let headers = (field.get)(message)?.iter();
            list(headers.map(|header| format!("{}: {}", header.name, mask_to_keep(&header.value))))
        }
        ValueType::Pairs(field) => pairs((field.get)(message)?, |text| text),
        ValueType::Secrets(field) => pairs((field.get)(message)?, mask_to_keep),
        ValueType::HttpSteps(field) => Some(http_steps((field.get)(message)?)),
        ValueType::Steps(field) => {
            let steps = (field.get)(message)?.iter();
            let steps: Vec<_> = steps.map(|step| Document::Map(map(&STEP, step))).collect();
            (!steps.is_empty()).then_some(Document::List(steps))
        }
        ValueType::Map(table) => {
            let entries = map(table, message);
            (!entries.is_empty()).then_some(Document::Map(entries))
        }
        ValueType::Kind(table, case) => {
            (case.is)(message).then(|| Document::Map(map(table, message)))
        }
        // `object` writes the name first.
        ValueType::Name => None,
    }
}

pub(crate) fn http_steps(steps: &[v1::HttpStep]) -> Document {
    let step = |step: &v1::HttpStep| Document::Map(map(&HTTP_STEP, step));
    Document::List(steps.iter().map(step).collect())
}

/// A map, or a list of maps if a name is repeated.
fn pairs(all: &[v1::NamedValue], convert: fn(&str) -> &str) -> Option<Document> {
    let entry = |one: &v1::NamedValue| (one.name.clone(), text_of(convert(&one.value)));
    let entries = all.iter().map(entry);
    let names: BTreeSet<&str> = all.iter().map(|one| one.name.as_str()).collect();
    (!all.is_empty()).then(|| match names.len() == all.len() {
        true => Document::Map(entries.collect()),
        false => Document::List(entries.map(|it| Document::Map(vec![it])).collect()),
    })
}

fn list<T: AsRef<str>>(texts: impl IntoIterator<Item = T>) -> Option<Document> {
    let texts = texts.into_iter();
    let texts: Vec<_> = texts.map(|text| text_of(text.as_ref())).collect();
    (!texts.is_empty()).then_some(Document::List(texts))
}

/// Escapes `${`, so that the string is not expanded when it is read back.
fn text_of(text: &str) -> Document {
    Document::Text(text.replace("${", "$${"))
}

fn span(span: &prost_types::Duration) -> Option<String> {
    convert::span(span).map(duration::format)
}

/// Replaces the API's secret mask with `keep`.
fn mask_to_keep(text: &str) -> &str {
    if text == MASK { KEEP } else { text }
}

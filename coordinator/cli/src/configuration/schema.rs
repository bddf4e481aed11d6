//! Generates the JSON Schema of configuration files from the key tables, for completion and
//! validation in editors.

use serde_json::{Map, Value, json};
use vigilmon_common::notify::channel::event;
use vigilmon_proto::keys::{
    CHANNEL, HEARTBEAT, HTTP_STEP, Key, LISTS, MAINTENANCE, MONITOR, OBJECTIVE, REGION, ROUTE,
    SILENCE, STATUS_PAGE, STEP, Table, ValueType,
};

use super::check::EXTENSION_PREFIX;

pub(crate) fn schema() -> Value {
    let items = [
        table(&REGION),
        table(&CHANNEL),
        table(&ROUTE),
        table(&MONITOR),
        table(&HEARTBEAT),
        table(&STATUS_PAGE),
        table(&SILENCE),
        table(&MAINTENANCE),
        table(&OBJECTIVE),
    ];
    let lists = LISTS.iter().zip(items).map(|((name, help), items)| {
        let mut schema = list(items);
        schema["description"] = json!(help);
        ((*name).to_owned(), schema)
    });
    json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Vigilmon configuration",
        "type": "object",
        "properties": Value::Object(lists.collect()),
        "additionalProperties": false,
        // Extension keys are ignored, so they can hold YAML anchors.
        "patternProperties": { format!("^{EXTENSION_PREFIX}"): true },
    })
}

fn list(items: Value) -> Value {
    json!({ "type": ["array", "null"], "items": items })
}

fn table<M: Default>(table: &Table<M>) -> Value {
    let mut properties = Map::new();
    for key in table.keys {
        for name in std::iter::once(key.name).chain(key.also) {
            properties.insert(name.to_owned(), property(key));
        }
    }
    let needed = table.keys.iter().filter(|key| key.required);
    let required: Vec<&str> = needed.map(|key| key.name).collect();
    let mut schema = json!({
        "type": "object",
        "properties": properties,
        "additionalProperties": false,
    });
    if !required.is_empty() {
        schema["required"] = json!(required);
    }
    if let Some(rule) = &table.one_of {
        let keys = rule.keys.iter().filter_map(|name| table.key(name));
        let names = keys.flat_map(|key| std::iter::once(key.name).chain(key.also));
        schema["oneOf"] = names.map(|name| json!({ "required": [name] })).collect();
        let parts = rule.parts.iter();
        let parts: Map<_, _> = parts
            .map(|(key, of)| ((*key).to_owned(), json!([of])))
            .collect();
        if !parts.is_empty() {
            schema["dependentRequired"] = Value::Object(parts);
        }
    }
    schema
}

fn property<M: Default>(key: &Key<M>) -> Value {
    let mut schema = value(&key.value);
    schema["description"] = match key.documented_default() {
        Some(default) => json!(format!("{} (default: {default})", key.help)),
        None => json!(key.help),
    };
    schema
}

fn value<M: Default>(value: &ValueType<M>) -> Value {
    // An unquoted number or boolean is accepted as a string.
    let text = || json!({ "type": ["string", "number", "boolean"] });
    let duration = || json!({ "type": "string", "pattern": DURATION });
    let variable = || json!({ "type": "string", "pattern": VARIABLE });
    let word = |words: &[&str]| json!({ "anyOf": [words_of(words), variable()] });
    let or_list = |one: Value| json!({ "anyOf": [one, { "type": "array", "items": one }] });
    let map = || json!({ "type": "object", "additionalProperties": text() });
    match value {
        ValueType::Name
        | ValueType::Text(_)
        | ValueType::Image(_)
        | ValueType::Certificates(_)
        | ValueType::PrivateKey(_)
        | ValueType::Body(_)
        | ValueType::SecretBody(_)
        | ValueType::TimeZone(_)
        | ValueType::Secret(_)
        | ValueType::Basic(_) => text(),
        ValueType::Word(words, _) => word(&words.list()),
        ValueType::Words(words, _) => or_list(word(&words.list())),
        ValueType::Events(_) => or_list(word(&event::ALL)),
        ValueType::Duration(_) => duration(),
        ValueType::Durations(_) => or_list(duration()),
        ValueType::Count(_) => {
            json!({ "anyOf": [{ "type": "integer", "minimum": 0 }, variable()] })
        }
        ValueType::Boolean(_) => json!({ "anyOf": [{ "type": "boolean" }, variable()] }),
        ValueType::Texts(_)
        | ValueType::Names(_)
        | ValueType::Regions(_)
        | ValueType::Joined(_) => or_list(text()),
        ValueType::Labels(_)
        | ValueType::Matchers(_)
        | ValueType::RequestHeaders(_)
        | ValueType::ResponseHeaders(_)
        | ValueType::Pairs(_)
        | ValueType::Secrets(_) => {
            json!({ "anyOf": [
                map(),
                text(),
                { "type": "array", "items": { "anyOf": [map(), text()] } },
            ]})
        }
        ValueType::Map(inner) | ValueType::Kind(inner, _) => {
            let mut schema = table(inner);
            if inner.keys.is_empty() {
                schema["type"] = json!(["object", "null"]);
            }
            schema
        }
        ValueType::Steps(_) => list(table(&STEP)),
        ValueType::HttpSteps(_) => json!({ "type": "array", "items": table(&HTTP_STEP) }),
    }
}

/// An enum schema. Numeric choices are also valid without quotes.
fn words_of(words: &[&str]) -> Value {
    let mut values: Vec<Value> = words.iter().map(|word| json!(word)).collect();
    values.extend(
        words
            .iter()
            .filter_map(|w| Some(json!(w.parse::<u32>().ok()?))),
    );
    json!({ "enum": values })
}

/// Matches a duration or a variable.
const DURATION: &str = r"^(0|([0-9]+(ms|s|m|h|d))+)$|\$\{";
const VARIABLE: &str = r"\$\{";

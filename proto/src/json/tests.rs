//! Tests of the JSON mapping, its errors and its schemas.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};
use prost::Message as _;
use prost_reflect::DynamicMessage;
use serde_json::{Value, json};
use vigilmon_common::problem::Problems;

use super::decode::PROBLEMS_MAX;
use super::tables::Kind;
use super::*;
use crate::v1;

fn message(name: &str) -> Message {
    Message::find(name).unwrap()
}

fn written(message: Message, bytes: &[u8]) -> Value {
    let mut out = Vec::new();
    message.write(bytes, &[], &mut out).unwrap();
    serde_json::from_slice(&out).unwrap()
}

fn lines(problems: &Problems) -> Vec<String> {
    let mut lines: Vec<_> = problems
        .as_slice()
        .iter()
        .map(ToString::to_string)
        .collect();
    lines.sort();
    lines
}

fn pick<T: Clone>(rng: &mut TestRng, choices: &[T]) -> T {
    choices[rng.next_u32() as usize % choices.len()].clone()
}

/// An object with all fields set, including one member of each `oneof`.
fn populated(message: Message, rng: &mut TestRng) -> Value {
    let mut object = Object::new();
    for field in message.fields() {
        let mut others = field.alternatives();
        let is_taken = others.any(|other| object.contains_key(other.json_name));
        let has_later = field
            .alternatives()
            .any(|other| other.number > field.number);
        if is_taken || (has_later && pick(rng, &[true, false])) {
            continue;
        }
        let mut value = sample(field.kind, rng);
        if field.repeated {
            value = json!([value, sample(field.kind, rng)]);
        }
        object.insert(field.json_name.into(), value);
    }
    object.into()
}

fn sample(kind: Kind, rng: &mut TestRng) -> Value {
    let choices = match kind {
        Kind::Bool => json!([true, false]),
        Kind::Integer { min, max } => json!([min, max, 0, 300]),
        Kind::Double => json!([0.0, 99.95]),
        Kind::String => json!(["", "{", "a\"b", "a\\b", "\n\u{0}", "größe …"]),
        Kind::Bytes => json!(["", "/+8="]),
        Kind::Duration => json!([0, 60, 2.5, 0.001, 2_678_400.1]),
        Kind::Timestamp => json!(["1970-01-01T00:00:00Z", "1969-12-31T23:59:59.250Z"]),
        Kind::Enum(table) => table.values.iter().map(|value| value.json_name).collect(),
        Kind::Message(message) => return populated(message, rng),
        Kind::Map => json!([{}, {"team": "web", "a\"": ""}]),
    };
    pick(rng, choices.as_array().unwrap())
}

/// Like `Message::read`, but keeps output-only fields.
fn encoded(message: Message, value: &Value) -> Vec<u8> {
    let (mut out, mut problems) = (Vec::new(), Problems::none());
    for field in message.fields() {
        match (field.message(), &value[field.json_name]) {
            (Some(inner), Value::Array(all)) => {
                for element in all {
                    field.wrap(&encoded(inner, element), &mut out);
                }
            }
            (Some(inner), one @ Value::Object(_)) => field.wrap(&encoded(inner, one), &mut out),
            (_, value) => field.read(value, field.json_name, &mut out, &mut problems),
        }
    }
    assert_eq!(problems, Problems::none());
    out
}

/// Decodes and encodes with prost-reflect, which drops zero values and packs lists as prost does.
fn canonical(message: Message, bytes: &[u8]) -> Vec<u8> {
    let mut all = crate::DESCRIPTORS.all_messages();
    let descriptor = all.find(|known| known.name() == message.name()).unwrap();
    let decoded = DynamicMessage::decode(descriptor, bytes).unwrap();
    decoded.encode_to_vec()
}

/// Validates a value against the structural keywords of a schema.
fn conforms(value: &Value, schema: &Value, schemas: &Schemas) -> bool {
    let list = |key: &str| schema[key].as_array().cloned().unwrap_or_default();
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.strip_prefix("#/components/schemas/").unwrap();
        return conforms(value, &schemas.components[name], schemas);
    }
    if schema["anyOf"].is_array() {
        return list("anyOf").iter().any(|s| conforms(value, s, schemas));
    }
    let is = |name: &str| schema["type"] == name || list("type").contains(&name.into());
    match value {
        _ if schema["type"].is_null() => schema["readOnly"] == true,
        Value::Null => is("null"),
        Value::Bool(_) => is("boolean"),
        Value::Number(number) => is("number") || (is("integer") && !number.is_f64()),
        Value::String(_) => {
            is("string") && (list("enum").is_empty() || list("enum").contains(value))
        }
        Value::Array(all) => {
            is("array") && all.iter().all(|v| conforms(v, &schema["items"], schemas))
        }
        Value::Object(object) => {
            let has = |key: &Value| object.contains_key(key.as_str().unwrap());
            let is_valid = |(key, value): (&String, &Value)| {
                let property = schema["properties"].get(key);
                conforms(
                    value,
                    property.unwrap_or(&schema["additionalProperties"]),
                    schemas,
                )
            };
            is("object") && list("required").iter().all(has) && object.iter().all(is_valid)
        }
    }
}

#[test]
fn every_message_survives_a_round_trip_and_matches_its_schemas() {
    let mut rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[7; 32]);
    let mut schemas = Schemas::default();
    assert!(Message::all().count() > 150);
    for message in Message::all() {
        let output = message.schema(Direction::Output, &mut schemas);
        let input = message.schema(Direction::Input, &mut schemas);
        let empty = written(message, &[]);
        assert!(conforms(&empty, &output, &schemas), "{message:?}: {empty}");
        for _ in 0..4 {
            let value = populated(message, &mut rng);
            let bytes = canonical(message, &encoded(message, &value));
            assert_eq!(written(message, &bytes), value, "{message:?}");
            assert!(conforms(&value, &output, &schemas), "{message:?}: {value}");
            assert!(conforms(&value, &input, &schemas), "{message:?}: {value}");
            let mut problems = Problems::none();
            message.read(&value, &mut problems);
            assert_eq!(problems, Problems::none(), "{message:?}");
        }
    }
}

#[test]
fn names_are_unique_and_descriptions_use_json_terms() {
    let mut schemas = Schemas::default();
    for message in Message::all() {
        let names: BTreeSet<_> = message.fields().iter().map(|f| f.json_name).collect();
        assert_eq!(names.len(), message.fields().len(), "{message:?}");
        assert!(!message.name().ends_with("Input") && !message.name().ends_with("Patch"));
        for field in message.fields() {
            assert!(
                !field.description().is_empty() || message.name() == "FieldMask",
                "{field:?}"
            );
        }
        message.schema(Direction::Output, &mut schemas);
    }
    let mut text = Value::from(schemas.components).to_string();
    text.extend(Rpc::all().iter().map(Rpc::description));
    for value in tables::enum_values() {
        assert!(!text.contains(value.name), "{}", value.name);
        let suffix = format!("_{}", value.json_name.to_uppercase());
        assert!(value.name.ends_with(&suffix), "{}", value.name);
    }
    assert!(!text.contains("ABORTED") && !text.contains("google.rpc"));
    let comment = "Required. Up to `interval`, or `ABORTED`.\tSee `HeartbeatSpec.max_run`.";
    assert_eq!(
        describe(comment, Some(message("MonitorSpec"))),
        "Up to `interval_seconds`, or status 409.\n\nSee `HeartbeatSpec.max_run_seconds`."
    );
}

#[test]
fn maps_contain_only_strings() {
    let messages = crate::DESCRIPTORS.all_messages();
    for entry in messages.filter(|message| message.is_map_entry()) {
        let mut kinds = entry.fields().map(|field| field.kind());
        assert!(
            kinds.all(|kind| kind == prost_reflect::Kind::String),
            "{entry:?}"
        );
    }
}

#[test]
fn output_has_zero_values_but_no_absent_or_unspecified_ones() {
    let ping = v1::Ping {
        number: u64::MAX,
        time: Some(prost_types::Timestamp {
            seconds: 1_800_000_000,
            nanos: 120_000_000,
        }),
        run: Some(prost_types::Duration {
            seconds: 2,
            nanos: 50_000_000,
        }),
        ..Default::default()
    };
    let expected = json!({
        "number": u64::MAX, "time": "2027-01-15T08:00:00.120Z", "signal": "", "rid": "", "method": "",
        "from": "", "user_agent": "", "count": 0, "body_size": 0, "body_kept": 0, "run_seconds": 2.05,
        "never_finished": false,
    });
    assert_eq!(written(message("Ping"), &ping.encode_to_vec()), expected);
    let expected = json!({"name": "", "server": "", "answers": [], "rcode": "noerror"});
    assert_eq!(written(message("DnsCheck"), &[]), expected);
}

#[test]
fn unknown_enum_numbers_and_non_finite_numbers_are_omitted() {
    let matchers = v1::SilenceMatch {
        severities: vec![99, 3, 0, 1],
        ..Default::default()
    };
    let value = written(message("SilenceMatch"), &matchers.encode_to_vec());
    assert_eq!(value["severities"], json!(["critical", "info"]));
    let uptime = v1::RecentUptime {
        uptime_percent: Some(f64::NAN),
        ..Default::default()
    };
    let value = written(message("RecentUptime"), &uptime.encode_to_vec());
    assert_eq!(value, json!({"span": ""}));
}

#[test]
fn a_hook_changes_the_messages_in_a_list_that_is_written_separately() {
    let hooks = [Hook {
        message: message("Region"),
        replaces: &["display_name", "agents_connected", "agents_lost", "private"],
        write: |region, members| {
            members.object("agents", |agents| {
                agents.boolean("any", region.varint(3) > 0)
            });
            members.timestamp("seen", None);
        },
    }];
    let region = v1::Region {
        id: "eu".into(),
        agents_connected: 2,
        ..Default::default()
    };
    let bytes = v1::ListRegionsResponse {
        regions: vec![region],
    }
    .encode_to_vec();
    let (list, mut out) = (message("ListRegionsResponse"), Vec::new());
    let field = list.field("regions").unwrap();
    list.write_selected(field, Selection::ALL, &bytes, &hooks, &mut out)
        .unwrap();
    list.write_except(field, &bytes, &hooks, &mut out).unwrap();
    let expected = r#"[{"id":"eu","agents":{"any":true},"seen":null}]{}"#;
    assert_eq!(String::from_utf8(out).unwrap(), expected);
}

#[test]
fn all_problems_are_reported_and_the_valid_fields_are_kept() {
    let body = json!({"name": "api", "id": 5, "etag": null, "spec": {
        "interval": 60, "timeout_seconds": -1, "regions": ["eu", 2], "failures": 3.0, "successes": 1.5,
        "severity": "fatal", "labels": {"team": 1}, "notify": "mail",
        "http": {"bearer": ["secret"]}, "check": {},
    }});
    let mut problems = Problems::none();
    let bytes = message("Monitor").read(&body, &mut problems);
    let expected = [
        "spec.check: cannot be combined with `http`; remove one of them",
        "spec.http.bearer: must be a string",
        "spec.interval: unknown key; did you mean `interval_seconds`?",
        "spec.labels.team: must be a string; put the value in quotes",
        "spec.notify: must be an array; each element must be a string",
        "spec.regions[1]: must be a string; put the value in quotes",
        r#"spec.severity: must be one of "info", "warning", "critical""#,
        "spec.successes: must be an integer from 0 to 4294967295",
        "spec.timeout_seconds: must be a number of seconds, such as 60 or 2.5; it cannot be negative",
    ];
    assert_eq!(lines(&problems), expected);
    let monitor = v1::Monitor::decode(&*bytes).unwrap();
    assert_eq!((&*monitor.name, &*monitor.id), ("api", ""));
    assert_eq!(monitor.spec.unwrap().failures, Some(3));
}

#[test]
fn problems_suggest_the_intended_key_or_shape() {
    #[rustfmt::skip]
    let cases = [
        ("Heartbeat", r#"{"spec": {"interval_seconds": 1}}"#, "mean `every_seconds`?"),
        ("Heartbeat", r#"{"spec": {"cron": "@daily"}}"#, "an object: {expression, time_zone}"),
        ("HttpSpec", r#"{"headers": {}}"#, "each element must be an object: {name, value}"),
        ("Monitor", r#"{"labels": {}}"#, "mean `spec.labels`?"),
        ("Monitor", r#"{"spec": {"tcp": {}}}"#, "mean `spec.check.tcp`?"),
        ("Monitor", r#"{"spec": {"name": "a"}}"#, "mean `name`?"),
        ("Monitor", r#"{"spec": {"check": {"tcp": {"ip": "4"}}}}"#, "mean `spec.check.ip`?"),
        ("Monitor", r#"{"data": {}}"#, "the contents of a response's `data`"),
        ("ApplyRequest", r#"{"monitors": []}"#, "mean `configuration.monitors`?"),
        ("Configuration", r#"{"monitors": [{"quorum": "1"}]}"#, "mean `monitors[0].spec.quorum`?"),
    ];
    for (name, body, expected) in cases {
        let mut problems = Problems::none();
        message(name).read(&body.parse().unwrap(), &mut problems);
        assert!(problems.to_string().ends_with(expected), "{problems}");
    }
    // The search for a key would not end if a request contained itself.
    for rpc in Rpc::all() {
        let mut problems = Problems::none();
        rpc.input.read(&json!({"?": 1}), &mut problems);
        assert_eq!(lines(&problems).len(), 1);
    }
}

#[test]
fn the_number_and_length_of_problems_are_limited() {
    let keys = (0..500).map(|index| (format!("{index}{}", "é".repeat(500)), Value::Null));
    let mut problems = Problems::none();
    message("Monitor").read(&keys.collect::<Value>(), &mut problems);
    assert_eq!(problems.as_slice().len(), PROBLEMS_MAX);
    assert!(lines(&problems).iter().all(|line| line.len() < 300));
}

#[test]
fn a_region_from_a_response_is_accepted_as_a_request() {
    let (region, mut problems) = (written(message("Region"), &[]), Problems::none());
    message("UpdateRegionRequest").read(&region, &mut problems);
    assert_eq!(problems, Problems::none());
}

#[test]
fn an_exported_inbox_channel_keeps_its_type() {
    let bytes = message("Channel").read(&json!({"inbox": {}}), &mut Problems::none());
    let kind = v1::Channel::decode(&*bytes).unwrap().kind;
    assert_eq!(kind, Some(v1::channel::Kind::Inbox(v1::InboxChannel {})));
}

#[test]
fn parameters_are_parsed_by_the_type_of_their_field() {
    let parse = |name: &str, parameters: &[(&str, &str)]| {
        let (request, mut out, mut problems) = (message(name), Vec::new(), Problems::none());
        for (key, text) in parameters {
            request
                .field(key)
                .unwrap()
                .read_parameter(text, &mut out, &mut problems);
        }
        (written(request, &out), lines(&problems))
    };
    let valid = [
        ("statuses", "down"),
        ("statuses", "PAUSED"),
        ("labels", "a=b=c"),
        ("page_size", " 5"),
    ];
    let (value, problems) = parse("ListMonitorsRequest", &valid);
    assert_eq!(problems, [""; 0]);
    assert_eq!(value["statuses"], json!(["down", "paused"]));
    assert_eq!(value["labels"], json!({"a": "b=c"}));
    assert_eq!(value["page_size"], 5);
    let invalid = [
        ("statuses", "off"),
        ("labels", "a"),
        ("page_size", "3000000000"),
    ];
    assert_eq!(parse("ListMonitorsRequest", &invalid).1.len(), 3);
    let (value, _) = parse(
        "Ping",
        &[
            ("time", "2027-01-15T09:00:00 01:00"),
            ("never_finished", "true"),
        ],
    );
    assert_eq!(value["time"], "2027-01-15T08:00:00Z");
    assert_eq!(value["never_finished"], true);
    assert_eq!(
        parse("Ping", &[("time", "2027-01-15"), ("run", "1e99")])
            .1
            .len(),
        2
    );
    assert_eq!(
        parse("PingBody", &[("data", "%")]).1,
        ["data: must be a base64 string"]
    );
}

#[test]
fn a_mask_nests_only_below_spec() {
    let mask = |name: &str, body: Value| message(name).mask(&body);
    let spec =
        json!({"timeout_seconds": null, "labels": {"a": "b"}, "http": {"basic": {"user": "u"}}});
    assert_eq!(
        mask(
            "Monitor",
            json!({"id": "1", "etag": "2", "name": "a", "spec": spec})
        ),
        ["name", "spec.timeout", "spec.labels", "spec.http.basic"]
    );
    let spec = json!({"every_seconds": null, "cron": {"expression": "@daily"}});
    assert_eq!(
        mask("Heartbeat", json!({"spec": spec})),
        ["spec.cron.expression"]
    );
    assert_eq!(mask("Channel", json!({"slack": null})), [""; 0]);
    assert_eq!(
        mask("Channel", json!({"webhook": {"url": "u"}})),
        ["webhook"]
    );
    assert_eq!(
        message("Route").json_path("then[1].after"),
        "then[1].after_seconds"
    );
}

#[test]
fn only_input_schemas_require_the_marked_keys() {
    let mut schemas = Schemas::default();
    for name in ["Monitor", "Channel"] {
        message(name).schema(Direction::Input, &mut schemas);
        message(name).schema(Direction::Patch, &mut schemas);
    }
    let required = |name: &str| &schemas.components[name]["required"];
    assert_eq!(required("MonitorInput"), &json!(["name", "spec"]));
    assert_eq!(required("HttpSpecInput"), &json!(["url"]));
    assert!(required("HttpSpecPatch").is_null());
    assert!(!schemas.components.contains_key("WebhookChannelPatch"));
}

proptest! {
    #[test]
    fn damaged_messages_give_an_error_or_valid_json(seed: [u8; 32], damage: [(usize, u8); 2]) {
        let (monitor, mut out) = (message("Monitor"), Vec::new());
        let mut rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed);
        let mut bytes = encoded(monitor, &populated(monitor, &mut rng));
        for (position, byte) in damage {
            let position = position % bytes.len();
            bytes[position] = byte;
        }
        if monitor.write(&bytes, &[], &mut out).is_ok() {
            serde_json::from_slice::<Value>(&out).unwrap();
        }
    }

    #[test]
    fn values_of_any_type_give_a_decodable_message(seed: [u8; 32], text: String, number: f64) {
        let mut rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed);
        let message = pick(&mut rng, &Message::all().collect::<Vec<_>>());
        let values = [json!(text), json!(number), json!([text, null]), json!({&text: number})];
        let (mut body, mut out, mut problems) = (Object::new(), Vec::new(), Problems::none());
        for field in message.fields() {
            body.insert(field.json_name.into(), pick(&mut rng, &values));
            field.read_parameter(&text, &mut out, &mut problems);
        }
        out.extend(message.read(&body.into(), &mut problems));
        written(message, &canonical(message, &out));
    }
}

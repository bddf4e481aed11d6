//! Copies a configuration that sets every key, and compares the two coordinators through the API.
//! The manual's section on exporting lists each difference that is allowed here.

use std::{fs, slice};

use serde_json::Value;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};

use super::{apply, run};

/// Only the demo has an inbox, ping URLs are omitted, and a silence rejects an announcement.
const NEVER_EXPORTED: [&str; 3] = [".channels.inbox", ".heartbeats.token", ".silences.announce"];

/// The keys of `schema` that none of `values` sets.
fn unset_keys(schema: &Value, values: &[&Value], path: &str) -> Vec<String> {
    let Some(keys) = schema.get("items").unwrap_or(schema)["properties"].as_object() else {
        return Vec::new();
    };
    let objects: Vec<&Value> = values
        .iter()
        .flat_map(|&it| it.as_array().map_or(slice::from_ref(it), Vec::as_slice))
        .collect();
    let mut unset = Vec::new();
    for (key, inner) in keys {
        // A key and its alias have the same schema, including the description.
        let spellings = keys.iter().filter(|(_, other)| *other == inner);
        let set: Vec<&Value> = spellings
            .flat_map(|(name, _)| objects.iter().filter_map(move |it| it.get(name)))
            .collect();
        let path = format!("{path}.{key}");
        if set.is_empty() {
            unset.push(path);
        } else {
            unset.extend(unset_keys(inner, &set, &path));
        }
    }
    unset
}

/// The objects of a collection, without the fields that each coordinator generates.
fn definitions(up: &Up, path: &str) -> Vec<Value> {
    let data = Rest::admin(up).get(path).data(200);
    let mut objects = data.as_array().unwrap().clone();
    // A region has no name, and no generated fields.
    for object in objects.iter_mut().filter(|it| it["name"].is_string()) {
        for field in ["id", "create_time", "update_time", "state", "url"] {
            object.as_object_mut().unwrap().remove(field);
        }
        // A window that is active starts when its silence was created.
        if let Some(Value::Object(window)) = object.pointer_mut("/next/0") {
            window.remove("start_time");
        }
    }
    objects.sort_by_key(|it| it["name"].to_string());
    objects
}

#[test]
fn a_copy_differs_only_as_documented() {
    let (sink, mail, authority) = (Target::start(), MailServer::start(), Authority::new());
    let sample = include_str!("every_key.yaml").replace("${SINK}", &sink.url());
    let options = Options::coordinator().smtp(&mail);
    let (original, copy) = (Up::start(&options), Up::start(&options));
    authority.issue(original.directory(), |_| {});
    fs::write(original.directory().join("ca.pem"), authority.pem()).unwrap();
    let applied = apply(&original, &sample);
    assert_eq!(applied.code, 0, "{applied:#?}");

    let schema: Value = serde_json::from_str(&run(&original, "schema").out).unwrap();
    let exported = original.cli().json(&["export", "--show-secrets"]);
    let mut unset = unset_keys(&schema, &[&exported], "");
    unset.sort();
    assert_eq!(unset, NEVER_EXPORTED, "set each new key in every_key.yaml");

    let text = run(&original, "export --show-secrets").out;
    let text = text.replace("password: keep", "password: correct-horse-battery");
    let applied = apply(&copy, &text);
    assert_eq!(applied.code, 0, "{applied:#?}");
    let mut compared = 0;
    for path in [
        "/regions",
        "/channels?page_size=100",
        "/routes",
        "/monitors?page_size=100",
        "/heartbeats",
        "/status-pages",
        "/silences",
        "/objectives",
    ] {
        let expected = definitions(&original, path);
        assert_eq!(definitions(&copy, path), expected, "{path}");
        compared += expected.len();
    }
    let lists = exported.as_object().unwrap().values();
    let total: usize = lists.filter_map(Value::as_array).map(Vec::len).sum();
    assert_eq!(compared, total);

    // The API masks secrets, but a plan compares them.
    let file = original.directory().join("input.yaml");
    let plan = copy
        .cli()
        .ok(&["apply", "--dry-run", "-f", file.to_str().unwrap()]);
    assert!(
        plan.starts_with("~ heartbeat nightly: token changed\nplan: 0 new, 1 changed"),
        "{plan}"
    );
}

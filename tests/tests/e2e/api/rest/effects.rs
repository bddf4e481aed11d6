//! A successful request has the effect that it specifies.

use std::thread;

use serde_json::{Value, json};
use vigilmon_tests::target::Target;

use super::{heartbeat, http_monitor, start, text};

#[test]
fn replace_resets_omitted_settings_but_keeps_secrets_and_the_paused_state() {
    let (_up, rest) = start();
    let site = Target::start();
    let mut bare = json!({
        "monitors": [{ "name": "a", "spec": { "http": { "url": site.url(), "bearer": "hunter2" } } }],
        "heartbeats": [heartbeat("job"), heartbeat("parent")],
        "channels": [{ "name": "hook", "webhook": { "url": site.url() } }],
        "status_pages": [{ "name": "page", "title": "Acme", "monitors": ["a"] }],
        "maintenance": [{ "name": "weekly", "cron": "0 4 * * sat", "duration_seconds": 60 }],
    });
    let mut full = bare.clone();
    for list in ["monitors", "heartbeats"] {
        let spec = &mut full[list][0]["spec"];
        spec["depends_on"] = json!(["parent"]);
        spec["description"] = json!("Restart it");
        spec["paused"] = json!(true);
    }
    let spec = &mut full["monitors"][0]["spec"];
    spec["invert"] = json!(true);
    spec["down_after_seconds"] = json!(3600);
    spec["http"]["not_matches"] = json!(["error"]);
    full["status_pages"][0]["notify_after_seconds"] = json!(9);
    full["status_pages"][0]["response_times"] = json!(true);
    full["status_pages"][0]["password"] = json!("a long password");
    full["maintenance"][0]["announce"] = json!("Upgrade");
    let send = |path: &str, configuration: &Value, replace: bool| {
        let body = json!({ "configuration": configuration, "replace": replace });
        rest.post(path, &body).data(200)
    };
    send("/config/apply", &full, true);
    let ping_url = rest.get("/heartbeats/job/ping-url").data(200);

    bare["monitors"][0]["spec"]["http"]["bearer"] = json!("…");
    assert_eq!(send("/config/apply", &bare, false)["steps"], json!([]));
    let planned = send("/config/plan", &bare, true)["steps"].clone();
    let steps = planned.as_array().unwrap().iter();
    let names: Vec<_> = steps.map(|step| step["name"].clone()).collect();
    assert_eq!(names, ["a", "job", "page", "weekly"]);
    send("/config/apply", &bare, true);
    assert_eq!(send("/config/plan", &bare, true)["steps"], json!([]));

    for (path, pointer, expected) in [
        ("/monitors/a", "/spec/invert", json!(false)),
        ("/monitors/a", "/spec/down_after_seconds", json!(0)),
        ("/monitors/a", "/spec/depends_on", json!([])),
        ("/monitors/a", "/spec/http/not_matches", json!([])),
        ("/monitors/a", "/spec/http/bearer", json!("…")),
        ("/monitors/a", "/paused", json!(true)),
        ("/heartbeats/job", "/spec/depends_on", json!([])),
        ("/heartbeats/job", "/paused", json!(true)),
        ("/status-pages/page", "/notify_after_seconds", json!(300)),
        ("/status-pages/page", "/response_times", json!(false)),
        ("/status-pages/page", "/password", json!("…")),
        ("/silences", "/0/announce", json!("")),
    ] {
        let data = rest.get(path).data(200);
        assert_eq!(data.pointer(pointer), Some(&expected), "{path} {pointer}");
    }
    assert_eq!(rest.get("/heartbeats/job/ping-url").data(200), ping_url);
}

#[test]
fn concurrent_applies_without_an_etag_all_succeed() {
    let (_up, rest) = start();
    thread::scope(|scope| {
        for client in 0..10 {
            let rest = &rest;
            scope.spawn(move || {
                for number in 0..4 {
                    let job = heartbeat(&format!("job-{client}-{number}"));
                    let body = json!({ "configuration": { "heartbeats": [job] } });
                    rest.post("/config/apply", &body).data(200);
                }
            });
        }
    });
    assert_eq!(rest.get("/heartbeats").json["meta"]["total_size"], 40);
}

#[test]
fn paused_sets_the_state_unless_it_comes_from_a_response() {
    let (_up, rest) = start();
    let site = Target::start();
    for (list, mut body) in [
        ("monitors", http_monitor("a", &site.url())),
        ("heartbeats", heartbeat("b")),
    ] {
        body["paused"] = json!(true);
        let created = rest.post(&format!("/{list}"), &body).data(201);
        assert_eq!(created["paused"], true, "{list}");
        let path = format!("/{list}/{}", text(&body["name"]));
        for (patch, expected) in [
            (json!({ "paused": false, "id": created["id"] }), true),
            (json!({ "paused": false, "spec": { "paused": true } }), true),
            (json!({ "paused": false }), false),
            (json!({ "paused": true, "spec": { "labels": {} } }), true),
            (json!({ "paused": null }), true),
            (json!({ "paused": false }), false),
            (json!({ "paused": null }), false),
        ] {
            let patched = rest.patch(&path, &patch).data(200);
            assert_eq!(patched["paused"], expected, "{list} {patch}");
        }
        let quoted = rest.patch(&path, &json!({ "paused": "true" }));
        assert_eq!(quoted.invalid_keys(), ["paused"]);

        let (mut new, mut explicit) = (created.clone(), body.clone());
        new.as_object_mut()
            .unwrap()
            .retain(|key, _| ["id", "paused", "spec"].contains(&key.as_str()));
        new["name"] = json!(format!("new-{list}"));
        explicit["name"] = json!(format!("explicit-{list}"));
        explicit["spec"]["paused"] = json!(false);
        let objects = [(body, false), (new, true), (explicit, false)];
        for (object, expected) in objects {
            let apply = json!({ "configuration": { list: [object] } });
            rest.post("/config/apply", &apply).data(200);
            let stored = rest.get(&format!("/{list}/{}", text(&object["name"])));
            assert_eq!(stored.data(200)["paused"], expected, "{object}");
        }
    }
    let both = json!({ "paused": true, "is_active": true });
    assert_eq!(rest.patch("/monitors/a", &both).data(200)["paused"], false);
}

#[test]
fn other_keys_take_effect_or_are_rejected() {
    let (_up, rest) = start();
    let site = Target::start();
    let default = rest.get("/settings").data(200);
    let settings = json!({
        "public_url": "http://127.0.0.1:9", "smtp_url": "smtp://127.0.0.1:9",
        "smtp_from": "vigilmon@example.com", "sign_up": true,
    });
    assert_ne!(rest.patch("/settings", &settings).data(200), default);
    let nulls = json!({ "public_url": null, "smtp_url": null, "smtp_from": null, "sign_up": null });
    assert_eq!(rest.patch("/settings", &nulls).data(200), default);
    rest.patch("/settings", &default).error(422);

    let hook = json!({ "name": "hook", "webhook": { "url": site.url() } });
    rest.post("/channels", &hook).data(201);
    rest.post("/heartbeats", &heartbeat("job")).data(201);
    let monitor = http_monitor("a", &site.url());
    rest.post("/monitors", &monitor).data(201);
    for (path, key, value) in [
        ("/settings", "private_networks", Value::Null),
        ("/monitors/a", "target", json!(site.url())),
        ("/monitors/a", "current_status", json!("paused")),
        ("/monitors/a", "name", json!("")),
        ("/heartbeats/job", "name", Value::Null),
        ("/heartbeats/job", "slug", json!("other")),
        ("/channels/hook", "disabled", json!(true)),
    ] {
        let response = rest.patch(path, &json!({ key: value }));
        assert_eq!(response.invalid_keys(), [key], "{path}");
    }
    let tcp = json!({ "name": "b", "spec": { "check": { "tcp": { "address": "127.0.0.1:9" } } } });
    rest.post("/monitors", &tcp).data(201);
    for (path, spec, key) in [
        ("/monitors/a", json!({ "check": {} }), "spec.check"),
        (
            "/monitors/a",
            json!({ "check": { "tls": {} } }),
            "spec.check.tls",
        ),
        (
            "/monitors/b",
            json!({ "check": { "tls": {} } }),
            "spec.check.tls",
        ),
        ("/monitors/b", json!({ "http": {} }), "spec.http"),
        ("/heartbeats/job", json!({ "cron": {} }), "spec.cron"),
    ] {
        let response = rest.patch(path, &json!({ "spec": spec }));
        assert_eq!(response.invalid_keys(), [key], "{path}");
    }
    let same_type = json!({ "spec": { "check": { "tcp": {} } } });
    rest.patch("/monitors/b", &same_type).data(200);
    let mut response = rest.get("/monitors/a").data(200);
    response.as_object_mut().unwrap().remove("id");
    rest.patch("/monitors/a", &response).data(200);

    rest.post("/regions", &json!({ "id": "lab" })).data(201);
    let region = json!({ "id": "lab", "private": true });
    let apply = json!({ "configuration": { "regions": [region] } });
    assert_eq!(
        rest.post("/config/apply", &apply).invalid_keys(),
        ["configuration.regions[0].private"]
    );
    rest.patch("/regions/lab", &json!({ "private": true }))
        .data(200);
    rest.post("/config/apply", &apply).data(200);
}

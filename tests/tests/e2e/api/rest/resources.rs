//! The lifecycle of every collection.

use serde_json::{Value, json};
use vigilmon_tests::command_line::ok;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::{background, wait};

use super::{heartbeat, http_monitor, start, text};
use crate::fixture::WAIT_TIMEOUT;

/// Creates a resource and checks what all collections with PATCH have in common. Returns its path.
#[track_caller]
fn create(rest: &Rest, collection: &str, body: &Value) -> String {
    let created = rest.post(collection, body).data(201);
    assert_eq!(rest.post(collection, body).invalid_keys(), ["name"]);
    let path = format!("{collection}/{}", text(&created["id"]));
    let list = rest.get(collection);
    assert_eq!(list.json["meta"]["next_page_token"], "", "{collection}");
    assert!(list.data(200).to_string().contains(text(&created["id"])));

    let config = || rest.get("/config?show_secrets=true").data(200);
    let (before, mut current) = (config(), rest.get(&path).data(200));
    assert_eq!(
        rest.patch(&path, &json!({})).data(200)["etag"],
        current["etag"]
    );
    current = rest.patch(&path, &current).data(200);
    assert_eq!(without_etags(config()), without_etags(before), "{path}");

    let renamed = json!({ "name": "renamed", "etag": current["etag"] });
    assert_eq!(rest.patch(&path, &renamed).data(200)["name"], "renamed");
    let mut stale = json!({ "etag": current["etag"] });
    rest.patch(&path, &stale).error(409);
    stale["name"] = body["name"].clone();
    rest.patch(&path, &stale).error(409);
    let stale_delete = format!("{path}?etag={}", text(&current["etag"]));
    rest.delete(&stale_delete).error(409);
    rest.patch(&path, &json!({ "name": body["name"] }))
        .data(200);
    path
}

fn without_etags(mut config: Value) -> Value {
    let lists = config.as_object_mut().unwrap().values_mut();
    for resource in lists.filter_map(Value::as_array_mut).flatten() {
        if let Some(resource) = resource.as_object_mut() {
            resource.retain(|key, _| key != "etag" && key != "update_time");
        }
    }
    config
}

#[test]
fn every_collection_can_be_managed() {
    let (up, rest) = start();
    let (site, receiver) = (Target::start(), Receiver::start());
    let none = json!({});

    let webhook = json!({ "url": receiver.url("hook"), "secret": receiver::SECRET });
    let channel = create(
        &rest,
        "/channels",
        &json!({ "name": "hook", "webhook": webhook }),
    );
    assert_eq!(rest.get(&channel).data(200)["webhook"]["secret"], "…");
    let tested = rest.post("/channels/hook/test", &none).data(200);
    assert_eq!(tested["delivered"], true);
    let deliveries = rest.get("/channels/hook/deliveries");
    assert_eq!(deliveries.data(200)[0]["result"], "sent");
    assert!(deliveries.json["meta"]["waiting"].is_array());

    let route = json!({ "name": "all", "to": ["hook"], "remind_seconds": 600 });
    let route = create(&rest, "/routes", &route);
    let changed = rest
        .patch(&route, &json!({ "remind_seconds": null }))
        .data(200);
    assert_eq!(
        (changed.get("remind_seconds"), &changed["to"]),
        (None, &json!(["hook"]))
    );

    let mut body = http_monitor("Büro 1", &site.url());
    body["spec"]["http"]["bearer"] = "hunter2".into();
    body["spec"]["labels"] = json!({ "team": "web", "tier": "1" });
    let monitor = create(&rest, "/monitors", &body);
    let change = json!({ "spec": { "timeout_seconds": 0.9, "labels": { "team": "a=b" } } });
    let spec = &rest.patch("/monitors/B%C3%BCro%201", &change).data(200)["spec"];
    assert_eq!(
        (&spec["timeout_seconds"], &spec["interval_seconds"]),
        (&json!(0.9), &json!(1))
    );
    assert_eq!(
        (&spec["labels"], &spec["http"]["bearer"]),
        (&json!({ "team": "a=b" }), &json!("…"))
    );
    let missing = rest.get("/monitors/a%2Fb%25+c").error(404);
    assert!(missing.contains("`a/b%+c`"), "{missing}");
    let count = |query: &str| rest.get(query).data(200).as_array().unwrap().len();
    assert_eq!(count("/monitors/?labels=team=a=b"), 1);
    assert_eq!(count("/monitors?labels=team=web"), 0);

    let unsaved = json!({ "spec": { "http": { "url": site.url() } } });
    wait::until_true("an agent runs the check", WAIT_TIMEOUT, || {
        rest.post("/checks", &unsaved).json["data"][0]["outcome"] == "up"
    });
    let checked = rest.post(&format!("{monitor}/check"), &none).data(200);
    assert_eq!(checked[0]["region"], "eu-west");
    site.behave(Behaviour::status(503));
    let incident = wait::until("an incident opens", WAIT_TIMEOUT, || {
        let incidents = rest.get(&format!("{monitor}/incidents")).data(200);
        incidents[0]["id"]
            .as_str()
            .map(|id| format!("/incidents/{id}"))
    });
    let acknowledged = rest.post(
        &format!("{incident}/acknowledge"),
        &json!({ "note": "mine" }),
    );
    assert_eq!(acknowledged.data(200)["status"], "acknowledged");
    rest.post(
        &format!("{incident}/comment"),
        &json!({ "text": "restarting" }),
    )
    .data(200);
    let why = rest.get(&format!("{incident}/why")).data(200);
    assert!(why.to_string().contains("restarting"), "{why}");
    let still_down = rest.post(&format!("{incident}/resolve"), &none).error(409);
    assert!(still_down.contains("\"force\": true"), "{still_down}");
    rest.post(&format!("{incident}/resolve"), &json!({ "force": true }))
        .data(200);
    assert_eq!(rest.get(&incident).data(200)["resolution"], "forced");
    for part in ["state", "results?page_size=1", "response-times", "routing"] {
        rest.get(&format!("{monitor}/{part}")).data(200);
    }
    assert_eq!(
        rest.post(&format!("{monitor}/pause"), &none).data(200)["paused"],
        true
    );
    assert_eq!(count("/monitors?statuses=up&statuses=paused"), 1);
    assert_eq!(
        rest.post(&format!("{monitor}/resume"), &none).data(200)["paused"],
        false
    );

    let job = create(&rest, "/heartbeats", &heartbeat("job"));
    let rotated = rest
        .post("/heartbeats/job/rotate", &json!({ "overlap_seconds": 0 }))
        .data(200);
    assert_eq!(
        rest.get("/heartbeats/job/ping-url").data(200)["url"],
        rotated["ping_url"]
    );
    let post = http::Method::POST;
    background::send(post, text(&rotated["ping_url"]), "text/plain", b"done").unwrap();
    let number = wait::until("the ping is listed", WAIT_TIMEOUT, || {
        rest.get("/heartbeats/job/pings").data(200)[0]["number"].as_u64()
    });
    let ping_body = rest.get(&format!("/heartbeats/job/pings/{number}/body"));
    assert_eq!(ping_body.data(200)["data"], "ZG9uZQ==");
    assert_eq!(count("/heartbeats/job/incidents"), 0);
    let cron = json!({ "spec": { "cron": { "expression": "0 2 * * *" } } });
    assert_eq!(
        rest.patch(&job, &cron).data(200)["spec"].get("every_seconds"),
        None
    );
    let key = rest.post("/ping-key/rotate", &none).data(200);
    let url = rest.post("/incoming-url/rotate", &none).data(200);
    assert_eq!(rest.get("/incoming-url").data(200), url);
    assert_eq!(rest.get("/ping-key").data(200), key);

    let page = json!({ "name": "public", "title": "Acme", "monitors": ["job"], "language": "de" });
    let page = create(&rest, "/status-pages", &page);
    let post = json!({ "status": "investigating", "text": "Slow responses" });
    let post = rest.post(&format!("{page}/posts"), &post).data(201);
    assert_eq!(rest.get(&page).data(200)["posts"], json!([post]));
    rest.delete(&format!("{page}/posts/{}", post["number"]))
        .data(200);

    let silence = json!({ "match": { "monitors": ["job"] }, "duration_seconds": 3600 });
    let silence = rest.post("/silences", &silence).data(201);
    assert_eq!(count("/silences"), 1);
    rest.delete(&format!("/silences/{}", text(&silence["id"])))
        .data(200);
    assert_eq!(
        (count("/silences"), count("/silences?show_over=true")),
        (0, 1)
    );

    let region = json!({ "id": "lab", "display_name": "Laboratory" });
    let mut region = rest.post("/regions", &region).data(201);
    region["display_name"] = "Basement".into();
    assert_eq!(rest.patch("/regions/lab", &region).data(200), region);
    assert_eq!(
        rest.patch("/regions/lab", &none).invalid_keys(),
        ["display_name"]
    );
    let reset = rest
        .patch("/regions/lab", &json!({ "display_name": null }))
        .data(200);
    assert_eq!(reset["display_name"], "Lab");
    let reassign = json!({ "old_region": "eu-west", "new_region": "lab", "dry_run": true });
    let reassigned = rest.post("/config/reassign-region", &reassign).data(200);
    assert_eq!(reassigned["steps"][0]["name"], "Büro 1");
    let token = rest
        .post("/agent-tokens", &json!({ "region": "lab" }))
        .data(201);
    let revoked = rest.delete(&format!("/agent-tokens/{}", text(&token["token"]["id"])));
    assert!(revoked.data(200)["revoke_time"].is_string());
    rest.delete("/regions/lab").data(200);
    let agent = &rest.get("/agents").data(200)[0];
    let agent = rest
        .get(&format!("/agents/{}", text(&agent["id"])))
        .data(200);
    assert_eq!(agent["state"], "connected");

    let mut config = rest.get("/config").data(200);
    config["heartbeats"]
        .as_array_mut()
        .unwrap()
        .push(heartbeat("second"));
    let plan = rest
        .post("/config/plan", &json!({ "configuration": config }))
        .data(200);
    assert_eq!(plan["steps"].as_array().unwrap().len(), 1, "{plan}");
    let apply = json!({ "configuration": config, "etag": plan["etag"] });
    assert_eq!(
        rest.post("/config/apply", &apply).data(200)["steps"][0]["action"],
        "create"
    );
    rest.post("/config/apply", &apply).error(409);
    assert_eq!(up.cli().rows(&["heartbeat", "list"]).len(), 2);
    let id = job.rsplit('/').next().unwrap();
    rest.get(&format!("/config/preview-removal/{id}")).data(200);

    assert_eq!(count("/uptime?refs=job&refs=second"), 2);
    assert_eq!(count("/uptime?labels=customer=nobody"), 0);
    for path in [
        "/audit",
        "/coordinators",
        "/doctor",
        "/agent-tokens",
        "/tokens",
        "/incidents",
    ] {
        rest.get(path).data(200);
    }
    assert!(text(&rest.post("/sign-in-links", &none).data(201)["url"]).contains("/sign-in"));
    rest.post("/demo/break", &none).error(404);

    for path in [page, job, monitor, route, channel] {
        let etag = rest.get(&path).data(200)["etag"].clone();
        rest.delete(&format!("{path}?etag={}", text(&etag)))
            .data(200);
        rest.get(&path).error(404);
    }
}

#[test]
fn an_export_has_all_channels_regardless_of_all_channels() {
    let (up, rest) = start();
    let account = "AC0123456789abcdef0123456789abcdef";
    let pushover = "--pushover apptoken --user-key userkey --priority 2";
    for channel in [
        format!(
            "call --twilio-call {account} --access-token t --from +15551234567 --to +15557654321"
        ),
        format!("push {pushover}"),
        format!("push-app {pushover} --acknowledge app"),
    ] {
        ok(&up.cli(), &format!("channel add {channel}"));
    }
    for query in ["", "?all_channels=false"] {
        let config = rest.get(&format!("/config{query}")).data(200);
        let channels = config["channels"].as_array().unwrap().iter();
        let names = Vec::from_iter(channels.map(|it| it["name"].as_str().unwrap()));
        assert_eq!(names, ["call", "push", "push-app"], "{query}");
    }
    let file = ok(&up.cli(), "export");
    assert!(
        file.contains("twilio_call:") && file.contains("acknowledge: app"),
        "{file}"
    );
}
